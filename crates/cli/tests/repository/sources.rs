//! Reads the Rust sources of the workspace.

use crate::REPO_ROOT;
use std::fs;
use std::path::Path;

/// Returns the path (relative to the crates folder) and the contents of every Rust file. The
/// repository tests are left out, because they quote the code patterns that they forbid.
pub(crate) fn rust_files() -> Vec<(String, String)> {
    let root = Path::new(REPO_ROOT).join("crates");
    let (mut folders, mut files) = (vec![root.clone()], Vec::new());
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() && !path.ends_with("target") && !path.ends_with("tests/repository") {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let relative_path = path.strip_prefix(&root).unwrap().to_str().unwrap().replace('\\', "/");
                files.push((relative_path, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    assert!(files.len() > 300, "only {} files were read", files.len());
    files.sort();
    files
}

/// Returns the lines of `text` that satisfy `is_match`, each prefixed with `path` and its line
/// number.
pub(crate) fn matching_lines(path: &str, text: &str, is_match: impl Fn(&str) -> bool) -> Vec<String> {
    let lines = (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| is_match(line));
    lines.map(|(line_number, line)| format!("{path}:{line_number}: {line}")).collect()
}
