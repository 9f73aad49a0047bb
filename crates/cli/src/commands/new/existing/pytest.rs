//! Reads the settings that decide which files pytest collects.

use crate::files::read;
use std::path::Path;

const CONFIG_FILES: [&str; 6] =
    ["pytest.toml", "pytest.ini", ".pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg"];

/// The items of a list, such as `testpaths`, in INI or TOML. Empty if it is not set.
pub(super) fn setting(root: &Path, key: &str) -> Vec<String> {
    let items = |text: String| {
        let lines = text.lines().map(|line| line.split('#').next().unwrap_or(line));
        let is_key = |line: &str| line.split_once('=').is_some_and(|(name, _)| name.trim() == key);
        let mut lines = lines.skip_while(|line| !is_key(line));
        let first = lines.next()?.split_once('=')?.1;
        let rest = lines.take_while(|line| !line.contains('=') && !line.starts_with('['));
        let items = [first]
            .into_iter()
            .chain(rest)
            .flat_map(|line| line.split([' ', '\t', ',', '[', ']', '"', '\'']));
        Some(items.filter(|item| !item.is_empty()).map(str::to_owned).collect())
    };
    CONFIG_FILES.iter().find_map(|name| items(read(&root.join(name)).ok()?)).unwrap_or_default()
}

/// The name of a test file that pytest collects. `label` is like `whitewater_machine`.
pub(super) fn file_name(patterns: &[String], label: &str) -> String {
    let usual = format!("test_{label}.py");
    let ends = patterns.iter().filter_map(|pattern| pattern.split_once('*'));
    let ends = Vec::from_iter(ends.filter(|(start, end)| ![*start, *end].concat().contains(['*', '/', '?'])));
    if ends.iter().any(|(start, end)| usual.starts_with(start) && usual.ends_with(end)) {
        return usual;
    }
    ends.first().map_or(usual, |(start, end)| format!("{start}{label}{end}"))
}
