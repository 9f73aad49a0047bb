//! Reads and extends the manifest of a Rust package.

use super::subject::SourceFile;
use std::fs;
use std::path::Path;
use toml_edit::{DocumentMut, Item, Value};

/// The files of this name around a source file, nearest first.
pub(super) fn documents<'a>(file: &'a SourceFile, name: &'a str) -> impl Iterator<Item = DocumentMut> + 'a {
    file.folder()
        .ancestors()
        .filter_map(move |folder| fs::read_to_string(folder.join(name)).ok()?.parse().ok())
}

pub(super) fn openraft_dependency(file: &SourceFile) -> Option<Item> {
    documents(file, "Cargo.toml").find_map(|manifest| {
        let tables = [Some(manifest.as_item()), manifest.get("workspace")].into_iter().flatten();
        let mut dependencies = tables.filter_map(|table| table.get("dependencies")?.get("openraft"));
        dependencies.find(|item| item.get("workspace").is_none()).cloned()
    })
}

/// The locked version, or else the required one.
pub(super) fn openraft_version(file: &SourceFile) -> Option<String> {
    let locked = documents(file, "Cargo.lock").next().and_then(|lock| {
        let mut packages = lock.get("package")?.as_array_of_tables()?.iter();
        packages
            .find(|package| package.get("name").and_then(Item::as_str) == Some("openraft"))?
            .get("version")
            .cloned()
    });
    let item = locked.or_else(|| openraft_dependency(file))?;
    Some(item.get("version").unwrap_or(&item).as_str()?.trim_start_matches(['=', '^', '~', ' ']).to_owned())
}

pub(super) fn is_supported(version: &str) -> bool {
    const FIRST_SUPPORTED_ALPHA: u32 = 33;
    match version.strip_prefix("0.10.0-alpha.") {
        Some(alpha) => alpha.parse().is_ok_and(|alpha: u32| alpha >= FIRST_SUPPORTED_ALPHA),
        None => version.starts_with("0.9") || version.starts_with("0.10"),
    }
}

/// Returns the manifest's new text, or `None` if it has the dependency.
pub(super) fn add_dev_dependency(
    manifest: &Path,
    name: &str,
    source: &str,
) -> Result<Option<String>, String> {
    let text = fs::read_to_string(manifest).map_err(|error| error.to_string())?;
    let mut document = text.parse::<DocumentMut>().map_err(|error| error.to_string())?;
    let has_dependency = |table| document.get(table).is_some_and(|table| table.get(name).is_some());
    if has_dependency("dependencies") || has_dependency("dev-dependencies") {
        return Ok(None);
    }
    let table = document.entry("dev-dependencies").or_insert_with(toml_edit::table).as_table_like_mut();
    let source = source.parse::<Value>().map_err(|error| error.to_string())?.decorated(" ", "");
    table.ok_or("`dev-dependencies` is not a table")?.insert(name, Item::Value(source));
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    Ok(Some(document.to_string().replace("\r\n", "\n").replace('\n', newline)))
}
