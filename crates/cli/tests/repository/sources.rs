//! Reads the Rust sources of the workspace.

use crate::ROOT;
use std::fs;
use std::path::Path;

/// Every Rust file, with its path below `crates`. The repository tests are left out, because they quote what they forbid.
pub(crate) fn rust_files() -> Vec<(String, String)> {
    let root = Path::new(ROOT).join("crates");
    let (mut folders, mut files) = (vec![root.clone()], Vec::new());
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() && !path.ends_with("target") && !path.ends_with("tests/repository") {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(&root).unwrap().to_str().unwrap().replace('\\', "/");
                files.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    assert!(files.len() > 300, "only {} files were read", files.len());
    files.sort();
    files
}

/// The lines that match, each with its file and line number.
pub(crate) fn matching_lines(path: &str, text: &str, is_match: impl Fn(&str) -> bool) -> Vec<String> {
    let lines = (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| is_match(line));
    lines.map(|(number, line)| format!("{path}:{number}: {line}")).collect()
}
