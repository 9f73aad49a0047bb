//! Renames what a Go template imports or declares, if the user's package has the same name at its top level.

use super::names::{identifier, replace_words, unused_name};
use std::collections::BTreeSet;

/// The names that a file declares at the level of its package.
pub(super) fn declared_names(text: &str) -> Vec<&str> {
    let (mut names, mut is_in_group) = (Vec::new(), false);
    for line in text.lines() {
        let keyword = ["func ", "type ", "var ", "const "].iter().find_map(|word| line.strip_prefix(word));
        let declaration = match keyword {
            Some(rest) => {
                is_in_group = rest.starts_with('(') && !line.starts_with("func") && !rest.contains(')');
                rest
            }
            None if is_in_group => {
                is_in_group = !line.starts_with(')');
                line.trim_start()
            }
            None => continue,
        };
        // As in `var a, b int`.
        for item in declaration.split(", ") {
            names.push(identifier(item));
            if identifier(item) != item {
                break;
            }
        }
    }
    names
}

pub(super) fn avoid_clashes(template: &str, taken: &BTreeSet<&str>) -> String {
    let new_name = |name: &str| unused_name(name, |name| taken.contains(name));
    let (mut text, mut imports) = (String::new(), Vec::new());
    for line in template.split_inclusive('\n') {
        match import_of(line).filter(|(name, _)| taken.contains(name)) {
            Some((name, path)) => {
                imports.push(name);
                text += &format!("\t{} \"{path}\"\n", new_name(name));
            }
            None => text += line,
        }
    }
    let declared = declared_names(template);
    replace_words(&text, |before, word, after| {
        let is_qualifier = after.strip_prefix('.').is_some_and(|name| name.starts_with(char::is_uppercase));
        let is_ours = declared.contains(&word) || imports.contains(&word) && is_qualifier;
        (is_ours && !before.ends_with('.')).then(|| new_name(word))
    })
}

/// The name and the path of the package, for a line of the block `import`.
fn import_of(line: &str) -> Option<(&str, &str)> {
    let (alias, path) = line.strip_prefix('\t')?.trim_end().strip_suffix('"')?.split_once('"')?;
    let name = if alias.is_empty() { path.rsplit('/').next()? } else { alias.trim_end() };
    (identifier(name) == name).then_some((name, path))
}
