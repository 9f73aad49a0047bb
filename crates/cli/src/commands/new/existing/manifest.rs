//! Reads and extends the manifest of a Rust package.

use std::fs;
use std::path::Path;
use toml_edit::{Array, DocumentMut, InlineTable, Item, Value};

/// Cargo also accepts the second spelling, but ignores that table if there is one with the first.
const DEV_TABLES: [&str; 2] = ["dev-dependencies", "dev_dependencies"];

pub(super) fn read_document(file: &Path) -> Option<DocumentMut> {
    fs::read_to_string(file).ok()?.parse().ok()
}

/// Each declaration of a package in the dependency tables of `parent`, with its name there.
pub(super) fn declarations<'a>(parent: &'a Item, package: &str) -> Vec<(&'a str, &'a Item)> {
    let targets =
        parent.get("target").and_then(Item::as_table_like).into_iter().flat_map(|table| table.iter());
    let parents = [parent].into_iter().chain(targets.map(|(_, target)| target));
    let tables = parents.flat_map(|parent| [parent.get(dev_table(parent)), parent.get("dependencies")]);
    let entries = tables.flatten().filter_map(Item::as_table_like).flat_map(|table| table.iter());
    entries
        .filter(|(name, item)| item.get("package").and_then(Item::as_str).unwrap_or(name) == package)
        .collect()
}

fn dev_table(parent: &Item) -> &'static str {
    DEV_TABLES.into_iter().find(|name| parent.get(name).is_some()).unwrap_or(DEV_TABLES[0])
}

pub(super) struct Manifest {
    text: String,
    pub(super) document: DocumentMut,
}

impl Manifest {
    pub(super) fn read(file: &Path) -> Result<Self, String> {
        let text = fs::read_to_string(file).map_err(|error| error.to_string())?;
        let document = text.parse::<DocumentMut>().map_err(|error| error.to_string())?;
        if !document.contains_key("package") && !document.contains_key("project") {
            return Err("it has no [package], so Cargo would not build a test in this folder".to_owned());
        }
        Ok(Self { text, document })
    }

    /// Lets the tests use a package with a feature. Returns its name in code, and the manifest's text if it changes.
    pub(super) fn with_dev_dependency(
        &self,
        package: &str,
        source: &str,
        feature: Option<&str>,
    ) -> Result<(String, Option<String>), String> {
        // Cargo wants one name and one source for a package, so an existing declaration is the model.
        let existing = declarations(self.document.as_item(), package).first().copied();
        let name = existing.map_or(package, |(name, _)| name);
        let (code_name, table_name) = (name.replace('-', "_"), dev_table(self.document.as_item()));
        let is_sufficient = |table: &str| {
            let item = self.document.get(table).and_then(|table| table.get(name));
            item.is_some_and(|item| item.get("optional").is_none() && has_feature(item, feature))
        };
        if is_sufficient(table_name) || is_sufficient("dependencies") {
            return Ok((code_name, None));
        }
        let mut document = self.document.clone();
        let table = document.entry(table_name).or_insert_with(toml_edit::table).as_table_like_mut();
        let table = table.ok_or_else(|| format!("`{table_name}` is not a table"))?;
        let item = match existing {
            Some((_, item)) => item.clone(),
            None => {
                Item::Value(format!("{{ {source} }}").parse().map_err(|_| "the source is not valid TOML")?)
            }
        };
        let mut item = as_inline_table(item).ok_or_else(|| format!("`{name}` is not a dependency"))?;
        item.remove("optional");
        if let Some(feature) = feature {
            let features = item.entry("features").or_insert(Value::Array(Array::new())).as_array_mut();
            let features = features.ok_or("`features` is not a list")?;
            if features.iter().all(|other| other.as_str() != Some(feature)) {
                features.push(feature);
            }
        }
        item.fmt();
        table.insert(name, Item::Value(Value::InlineTable(item).decorated(" ", "")));
        Ok((code_name, Some(self.with_original_line_ends(&document.to_string()))))
    }

    /// The parser drops carriage returns and a byte order mark.
    fn with_original_line_ends(&self, new_text: &str) -> String {
        let old_text = self.text.trim_start_matches('\u{feff}');
        let newline = if old_text.contains("\r\n") { "\r\n" } else { "\n" };
        let mut result = self.text[..self.text.len() - old_text.len()].to_owned();
        let mut old_lines = old_text.split_inclusive('\n');
        for line in new_text.trim_start_matches('\u{feff}').lines() {
            let mut later_lines = old_lines.clone();
            // A blank line may be new, and must not skip the old lines up to the next blank one.
            let reach = if line.is_empty() { 1 } else { usize::MAX };
            match later_lines.by_ref().take(reach).find(|old| old.ends_with('\n') && old.lines().eq([line])) {
                Some(old_line) => {
                    result += old_line;
                    old_lines = later_lines;
                }
                None => result.extend([line, newline]),
            }
        }
        result
    }
}

fn has_feature(dependency: &Item, feature: Option<&str>) -> bool {
    let mut features = dependency.get("features").and_then(Item::as_array).into_iter().flatten();
    feature.is_none() || features.any(|other| other.as_str() == feature)
}

fn as_inline_table(dependency: Item) -> Option<InlineTable> {
    let value = dependency.into_value().ok()?;
    let mut table = match value.as_str() {
        Some(version) => InlineTable::from_iter([("version", version)]),
        None => value.as_inline_table()?.clone(),
    };
    table.set_dotted(false);
    Some(table)
}
