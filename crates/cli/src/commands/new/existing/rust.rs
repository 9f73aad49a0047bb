//! Adds a test, and one development dependency, to a Rust package.

use super::manifest::{add_dev_dependency, documents, is_supported, openraft_dependency, openraft_version};
use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, identifier, path_segments};
use crate::args::DependencyArgs;
use crate::error::CliError;
use crate::source::dependency_source;
use std::fs;
use std::path::Path;

const OPENRAFT_0_9: &str = "openraft 0.9";
const OPENRAFT_0_10: &str = "openraft 0.10";

pub(super) fn find_subjects(files: &[SourceFile]) -> Vec<Subject<'_>> {
    let blocks = files.iter().flat_map(|file| impl_blocks(&file.text).map(move |block| (file, block)));
    let subjects = blocks.filter_map(|(file, ImplBlock { trait_name, type_name, body, .. })| {
        let methods = Vec::from_iter(body.split("fn ").skip(1).map(identifier));
        let (kind, is_openraft) = match trait_name {
            _ if trait_name.contains("RaftStateMachine<") => (Kind::Machine, true),
            _ if trait_name.contains("RaftLogStorage<") => (Kind::Store, true),
            _ if trait_name.contains("RaftStorage<") && file.text.contains("openraft") => {
                (Kind::Machine, true)
            }
            _ => (guess_kind(type_name, &methods)?, false),
        };
        // A manifest may name only a Git revision, but the signatures always show the version.
        let is_new = ["EntryResponder", "IOFlushed"].iter().any(|name| file.text.contains(name));
        let library = is_openraft.then_some(if is_new { OPENRAFT_0_10 } else { OPENRAFT_0_9 });
        Some(Subject { kind, library, file, type_name: Some(type_name) })
    });
    subjects.collect()
}

struct ImplBlock<'a> {
    /// All between `impl` and the type: generic parameters, and any trait.
    trait_name: &'a str,
    type_name: &'a str,
    body: &'a str,
    /// The inline module around it.
    module: Option<&'a str>,
}

fn impl_blocks(text: &str) -> impl Iterator<Item = ImplBlock<'_>> {
    let text = text.split("mod tests {").next().unwrap_or(text);
    text.match_indices("impl").filter_map(move |(at, keyword)| {
        let indent = text[..at].rsplit('\n').next().filter(|indent| indent.trim().is_empty())?;
        let (header, rest) = text[at + keyword.len()..].split_once('{')?;
        let header = header.split("where").next()?.trim();
        let (trait_name, type_name) =
            header.rsplit_once(" for ").or_else(|| header.rsplit_once("> ")).unwrap_or(("", header));
        let body = rest.split(&format!("\n{indent}}}")).next()?;
        let outer_item = text[..at]
            .lines()
            .rfind(|line| line.starts_with(char::is_alphabetic))
            .filter(|_| !indent.is_empty());
        let module = outer_item.and_then(|line| line.split_once("mod ")).map(|(_, rest)| identifier(rest));
        Some(ImplBlock { trait_name, type_name, body, module })
    })
}

pub(super) fn addition(subject: &Subject<'_>, source: &DependencyArgs) -> Result<Addition, CliError> {
    let mut notes = Vec::new();
    // The adapter's requirement could make Cargo refuse to build the user's package at all.
    let unsupported =
        subject.library.and_then(|_| openraft_version(subject.file)).filter(|version| !is_supported(version));
    notes.extend(unsupported.iter().map(|version| {
        format!("there is no adapter for openraft {version}, so the test must make the calls itself")
    }));
    let (template, feature) = match (subject.kind, subject.library.filter(|_| unsupported.is_none())) {
        (Kind::Machine, Some(OPENRAFT_0_9)) => (template!("openraft-machine.rs"), Some("openraft")),
        (Kind::Machine, Some(_)) => (template!("openraft-machine.rs"), Some("openraft-0-10")),
        (Kind::Machine, None) => (template!("machine.rs.txt"), None),
        (Kind::Store, Some(OPENRAFT_0_9)) => (template!("openraft-store.rs"), Some("openraft")),
        (Kind::Store, Some(_)) => (template!("openraft-store.rs"), Some("openraft-0-10")),
        (Kind::Store, None) => (template!("store.rs.txt"), None),
        (Kind::Raft, _) => {
            return Err(CliError::usage("a Raft in Rust is tested from a crate of its own")
                .with_help("run `whitewater init NAME`, and add your crate to its dependencies"));
        }
    };
    let (file, key) = (subject.file, subject.kind.key());
    let root = file.root(&["Cargo.toml"]).unwrap_or(file.folder());
    let (manifest_path, source) = (root.join("Cargo.toml"), dependency_source(source, key)?);
    let features = feature.map(|name| format!(", features = [\"{name}\"]")).unwrap_or_default();
    let manifest = add_dev_dependency(
        &manifest_path,
        &format!("whitewater-{key}"),
        &format!("{{ {source}{features} }}"),
    )
    .map_err(|reason| {
        CliError::usage(format!("{}: {reason}", manifest_path.display()))
            .with_help("correct it; nothing was changed")
    })?;
    if feature.is_some()
        && openraft_dependency(file).is_some_and(|item| item.get("git").or(item.get("path")).is_some())
    {
        notes.push(
            "repeat your source of openraft under [patch.crates-io], so that the adapter uses it too"
                .to_owned(),
        );
    }
    if source.starts_with("path") {
        notes.push("the dependency is a path on this machine, so Cargo fails on others; before you commit, replace it with `git = URL`, as --git does".to_owned());
    }
    // The adapter for 0.9 has the same names, at the root of its crate.
    let template = if feature == Some("openraft") {
        template.replace("openraft_0_10::", "")
    } else {
        template.to_owned()
    };
    let mut addition = test_module(subject, &template, root);
    addition.extended.extend(manifest.map(|text| (manifest_path, text)));
    addition.notes.extend(notes);
    Ok(addition)
}

/// As a child of the type's module, the test sees its imports and its private fields, also in a binary crate.
fn test_module(subject: &Subject<'_>, template: &str, root: &Path) -> Addition {
    let (file, module, mut notes) =
        (subject.file, format!("whitewater_{}_test", subject.kind.key()), Vec::new());
    let block = impl_blocks(&file.text).find(|block| Some(block.type_name) == subject.type_name);
    let (type_name, config) = type_and_config(subject);
    if block.as_ref().is_some_and(|block| block.trait_name.starts_with('<')) {
        notes.push(format!("`{type_name}` is generic; in the test, replace its parameters with types"));
    }
    if documents(file, "Cargo.toml").next().is_some_and(|manifest| manifest.contains_key("features")) {
        notes.push(
            "if a feature enables this code, pass --features; otherwise Cargo runs 0 tests and says ok"
                .to_owned(),
        );
    }
    let inline_module =
        block.and_then(|block| block.module).map(|name| format!("{name}::")).unwrap_or_default();
    let is_no_std = fs::read_to_string(root.join("src/lib.rs")).is_ok_and(|text| text.contains("no_std"));
    let prelude = if is_no_std { "extern crate std;\nuse std::{prelude::v1::*, vec};\n" } else { "" };
    // A crate may deny warnings, and the module may have its own `Result`.
    let header = format!("#![allow(unused)]\n\n{prelude}use super::{inline_module}*;\nuse ");
    let test = template.replacen("\nuse ", &header, 1).replace("-> Result<", "-> std::result::Result<");
    // Whether Rust looks beside a file or in its folder depends on how that file was included. Beside a file of
    // `src/bin` or `examples`, the test would be one more program.
    let (path, attribute) = match file.path.file_stem().unwrap_or_default().to_string_lossy() {
        stem if ["lib", "main", "mod"].contains(&&*stem) && !file.folder().ends_with("bin") => {
            (format!("{module}.rs"), String::new())
        }
        stem => (format!("{stem}/{module}.rs"), format!("#[path = \"{stem}/{module}.rs\"]\n")),
    };
    let newline = if file.text.contains("\r\n") { "\r\n" } else { "\n" };
    let declaration = format!("\n#[cfg(test)]\n{attribute}mod {module};\n").replace('\n', newline);
    let original =
        fs::read_to_string(&file.path).ok().filter(|text| !text.contains(&format!("mod {module};")));
    let targets = if path_segments(&file.path, root).starts_with(&["examples"]) { " --examples" } else { "" };
    Addition {
        test: (file.folder().join(path), test.replace("CONFIG", config).replace("TYPE", &type_name)),
        extended: Vec::from_iter(original.map(|text| (file.path.clone(), text + &declaration))),
        notes,
        command: (root.to_owned(), format!("cargo test{targets} whitewater")),
        ..Addition::default()
    }
}

/// The type to test and its `RaftTypeConfig`, as the subject's module names them.
fn type_and_config<'a>(subject: &Subject<'a>) -> (String, &'a str) {
    let Some(type_name) = subject.type_name else { return ("() /* TODO: your type */".to_owned(), "") };
    let traits = impl_blocks(&subject.file.text).filter(|block| block.type_name == type_name);
    let traits = Vec::from_iter(traits.map(|block| block.trait_name.trim_end()));
    let config_of = |name| traits.iter().find_map(|text| text.split_once(name)?.1.strip_suffix('>'));
    match (config_of("RaftStateMachine<").or(config_of("RaftLogStorage<")), config_of("RaftStorage<")) {
        (None, Some(config)) if subject.library.is_some() => {
            (format!("openraft::storage::Adaptor<{config}, {type_name}>"), config)
        }
        (config, _) => (type_name.to_owned(), config.unwrap_or_default()),
    }
}
