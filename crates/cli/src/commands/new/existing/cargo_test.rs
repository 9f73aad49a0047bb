//! Works out the command with which Cargo runs the tests of a source file.

use super::names::{has_word, identifier};
use super::subject::{SourceFile, path_segments};
use crate::files::read;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, walk_files};
use std::collections::BTreeSet;
use std::path::Path;
use toml_edit::{DocumentMut, Item, Table};
use whitewater_report::subject::shell_quote;

/// The kinds of target. Cargo finds programs of each in its folder.
const TARGET_KINDS: [(&str, &str); 4] =
    [("bin", "src/bin"), ("example", "examples"), ("bench", "benches"), ("test", "tests")];

/// The options that `cargo test` needs, each after a space. The error says why it cannot run such a test.
pub(super) fn options(file: &SourceFile, root: &Path, manifest: &DocumentMut) -> Result<String, String> {
    let path = path_segments(&file.path, root).join("/");
    let (kind, target) = target_of(&path, root, manifest);
    let is_off = |key| target.and_then(|target| target.get(key)?.as_bool()) == Some(false);
    if is_off("harness") {
        return Err("its target has `harness = false`".to_owned());
    }
    let sources = walk_files(root, MAX_DIR_ENTRIES_TO_SCAN).map(|source| source.path);
    let sources = sources.filter(|source| source.extension().is_some_and(|extension| extension == "rs"));
    let sources = Vec::from_iter(sources.filter_map(|source| read(&source).ok()));
    if is_orphan(&path, root, manifest, &sources) {
        return Err("no `mod` line includes it in the crate".to_owned());
    }
    let mut options = match kind {
        "lib" if is_off("test") => " --lib".to_owned(),
        "bin" if is_off("test") => " --bins".to_owned(),
        "example" => " --examples".to_owned(),
        "bench" => " --benches".to_owned(),
        _ => String::new(),
    };
    let required =
        target.and_then(|target| target.get("required-features")?.as_array()).into_iter().flatten();
    let mut features = BTreeSet::from_iter(required.filter_map(|feature| feature.as_str()));
    features.extend(file.text.lines().filter(|line| line.starts_with("#![")).flat_map(features_of));
    for name in path.trim_end_matches(".rs").split('/') {
        features.extend(
            sources.iter().filter_map(|text| attributes_of(text, name)).flatten().flat_map(features_of),
        );
    }
    // A package in a subfolder can have a module of the same name.
    features.retain(|name| manifest.get("features").is_some_and(|table| table.get(name).is_some()));
    if !features.is_empty() {
        options += &format!(" --features {}", shell_quote(&Vec::from_iter(features).join(" ")));
    }
    Ok(options)
}

/// The kind of the target that a file belongs to, and its table if the manifest has one.
fn target_of<'a>(path: &str, root: &Path, manifest: &'a DocumentMut) -> (&'static str, Option<&'a Table>) {
    let is_in_main =
        path == "src/main.rs" || !root.join("src/lib.rs").exists() && !manifest.contains_key("lib");
    let package = manifest.get("package").and_then(|package| package.get("name")?.as_str());
    for (kind, folder) in TARGET_KINDS {
        let program =
            path.strip_prefix(folder).and_then(|rest| rest.strip_prefix('/')?.split(['/', '.']).next());
        let name = program.or(package.filter(|_| kind == "bin" && is_in_main && path.starts_with("src/")));
        let mut targets = manifest.get(kind).and_then(Item::as_array_of_tables).into_iter().flatten();
        let target = targets.find(|target| match target.get("path").and_then(Item::as_str) {
            Some(other) => other == path || other == "src/main.rs" && name.is_some() && program.is_none(),
            None => name.is_some() && target.get("name").and_then(Item::as_str) == name,
        });
        if target.is_some() || name.is_some() {
            return (kind, target);
        }
    }
    ("lib", manifest.get("lib").and_then(Item::as_table))
}

/// Returns true if the package has a crate, but nothing in it refers to the file.
fn is_orphan(path: &str, root: &Path, manifest: &DocumentMut, sources: &[String]) -> bool {
    let roots = ["src/lib.rs", "src/main.rs"];
    let is_program = TARGET_KINDS
        .iter()
        .filter_map(|(_, folder)| path.strip_prefix(folder))
        .any(|rest| rest.matches('/').count() == 1 || rest.ends_with("/main.rs"));
    let mut names = path.trim_end_matches(".rs").trim_end_matches("/mod").rsplit('/');
    let name = names.next().unwrap_or_default();
    // A path may be in `#[path]`, `include!` or the manifest, and the crate automod declares whole folders.
    let file_name = format!("{}\"", path.rsplit('/').next().unwrap_or_default());
    let refers = |text: &String| {
        attributes_of(text, name).is_some() || text.contains(&file_name) || has_word(text, "automod")
    };
    !roots.contains(&path)
        && !is_program
        && roots.iter().any(|file| root.join(file).exists())
        && !refers(&manifest.to_string().replace('\'', "\""))
        && !sources.iter().any(refers)
}

/// If a text declares the module, returns the lines with its attributes.
fn attributes_of<'a>(text: &'a str, module: &str) -> Option<Vec<&'a str>> {
    let lines = Vec::from_iter(text.lines().map(str::trim).filter(|line| !line.starts_with("//")));
    let declares = |line: &&str| {
        line.split("mod ").skip(1).any(|rest| identifier(rest.trim_start_matches("r#")) == module)
    };
    let at = lines.iter().position(declares)?;
    let above = lines[..at].iter().rev().take_while(|line| line.starts_with("#[") && line.ends_with(']'));
    Some(above.chain([&lines[at]]).copied().collect())
}

/// The features that satisfy a `cfg` attribute.
fn features_of(attribute: &str) -> Vec<&str> {
    let is_plain = attribute.contains("[cfg(") && !attribute.contains("not(");
    let names = attribute.split("feature").skip(1).filter_map(|rest| rest.split('"').nth(1));
    names.filter(|_| is_plain).take(if attribute.contains("any(") { 1 } else { usize::MAX }).collect()
}
