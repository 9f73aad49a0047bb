//! Adds a test, and one development dependency, to a Rust package.

use super::manifest::Manifest;
use super::names::{fill, identifier, replace_words, words};
use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind};
use super::{cargo_test, openraft};
use crate::args::DependencyArgs;
use crate::commands::new::write::display;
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
        Some(Subject { kind, library: is_openraft.then(|| library(file)), file, type_name: Some(type_name) })
    });
    subjects.collect()
}

/// The longest file that runs elections itself. A user of a library names none of their state.
pub(super) fn find_raft(files: &[SourceFile]) -> Option<&SourceFile> {
    let runs_elections = |file: &&SourceFile| {
        let text = file.text.to_lowercase().replace('_', "");
        let has_any = |words: &[&str]| words.iter().any(|word| text.contains(word));
        has_any(&["votedfor", "candidate"])
            && has_any(&["requestvote", "voterequest", "votes", "electiontime"])
            && !has_any(&["openraft"])
    };
    files.iter().filter(runs_elections).max_by_key(|file| file.text.len())
}

fn library(file: &SourceFile) -> &'static str {
    match openraft::version(file).and_then(|version| openraft::series(&version)) {
        Some((0, 9)) => OPENRAFT_0_9,
        Some((0, 10)) => OPENRAFT_0_10,
        Some(_) => "openraft",
        // A manifest may name only a Git revision. Then the signatures are the only evidence.
        None if ["EntryResponder", "ApplyResponder", "IOFlushed"]
            .iter()
            .any(|name| file.text.contains(name)) =>
        {
            OPENRAFT_0_10
        }
        None => OPENRAFT_0_9,
    }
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
    let unsupported = subject
        .library
        .and_then(|_| openraft::version(subject.file))
        .filter(|version| !openraft::is_supported(version));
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
            return Err(CliError::usage("a Raft in Rust is tested from a crate of its own").with_help(
                "run `whitewater new NAME --language rust`, and add your crate to its dependencies",
            ));
        }
    };
    let (file, key) = (subject.file, subject.kind.key());
    let root = file.root(&["Cargo.toml"]).unwrap_or(file.folder());
    let (manifest_path, source) = (root.join("Cargo.toml"), dependency_source(source, key)?);
    let invalid = |reason: String| {
        CliError::usage(format!("{}: {reason}", display(&manifest_path)))
            .with_help("correct it; nothing was changed")
    };
    let manifest = Manifest::read(&manifest_path).map_err(invalid)?;
    let (crate_name, manifest_text) =
        manifest.with_dev_dependency(&format!("whitewater-{key}"), &source, feature).map_err(invalid)?;
    let is_unpublished = |(_, item): (_, toml_edit::Item)| item.get("git").or(item.get("path")).is_some();
    if feature.is_some() && openraft::dependency(file).is_some_and(is_unpublished) {
        notes.push(
            "repeat your source of openraft under [patch.crates-io], so that the adapter uses it too"
                .to_owned(),
        );
    }
    if manifest_text.as_ref().is_some_and(|text| text.contains(&source)) && source.starts_with("path") {
        notes.push("the dependency is a path on this machine, so Cargo fails on others; before you commit, replace it with `git = URL`, as --git does".to_owned());
    }
    // The adapter for 0.9 has the same names, at the root of its crate.
    let mut template = fill(template, &[(&format!("whitewater_{key}"), &crate_name)]);
    if feature == Some("openraft") {
        template = template.replace("openraft_0_10::", "");
    }
    let mut addition = test_module(subject, &with_imports(subject, &template, root, &manifest, &crate_name))?;
    let options = cargo_test::options(file, root, &manifest.document).map_err(|reason| {
        CliError::usage(format!("Cargo would not run a test of {}, because {reason}", display(&file.path)))
            .with_help("correct that, or name another file; nothing was changed")
    })?;
    if !options.is_empty() {
        notes.push(format!("`cargo test` may run this test only with{options}"));
    } else if manifest.document.contains_key("features") {
        notes.push(
            "if a feature enables this code, pass --features; otherwise Cargo runs 0 tests and says ok"
                .to_owned(),
        );
    }
    addition.command = (root.to_owned(), format!("cargo test{options} whitewater"));
    // The dependency goes first, because the module does not compile without it.
    addition.extended.splice(..0, manifest_text.map(|text| (manifest_path.clone(), text)));
    addition.notes.extend(notes);
    Ok(addition)
}

fn own_block<'a>(subject: &Subject<'a>) -> Option<ImplBlock<'a>> {
    impl_blocks(&subject.file.text).find(|block| Some(block.type_name) == subject.type_name)
}

/// Completes a template. As a child of the type's module, the test sees its imports and its private fields, also in a
/// binary crate.
fn with_imports(
    subject: &Subject<'_>,
    template: &str,
    root: &Path,
    manifest: &Manifest,
    crate_name: &str,
) -> String {
    let inline_module = own_block(subject).and_then(|block| block.module).map(|name| format!("{name}::"));
    let parent = format!("super::{}", inline_module.unwrap_or_default());
    let is_no_std = fs::read_to_string(root.join("src/lib.rs")).is_ok_and(|text| text.contains("no_std"));
    let mut prelude =
        if is_no_std { "extern crate std;\nuse std::{prelude::v1::*, vec};\n" } else { "" }.to_owned();
    let edition = manifest.document.get("package").and_then(|package| package.get("edition"));
    // The template's own names hide those of the parent.
    let own_lines = template.lines().filter(|line| line.starts_with("use ") || line.starts_with("struct "));
    let own_names = own_lines.flat_map(words).filter(|word| word.starts_with(char::is_uppercase));
    let own_names = Vec::from_iter(own_names);
    let qualify = |path: &str| {
        replace_words(path, |before, word, _| {
            (own_names.contains(&word) && !before.ends_with(':')).then(|| format!("{parent}{word}"))
        })
    };
    let (type_name, config) = type_and_config(subject);
    let mut test = fill(template, &[("CONFIG", &qualify(config)), ("TYPE", &qualify(&type_name))]);
    if edition.is_none_or(|edition| edition.as_str() == Some("2015")) {
        prelude += &format!("extern crate {crate_name};\n");
        test = test.replace(&format!("use {crate_name}::"), &format!("use self::{crate_name}::"));
    }
    // A crate may deny warnings, and the module may have its own `Result`.
    let header = format!("#![allow(unused)]\n\n{prelude}use {parent}*;\nuse ");
    test.replacen("\nuse ", &header, 1).replace("-> Result<", "-> std::result::Result<")
}

fn test_module(subject: &Subject<'_>, test: &str) -> Result<Addition, CliError> {
    let file = subject.file;
    // Whether Rust looks beside a file or in its folder depends on how that file was included. Beside a file of
    // `src/bin` or `examples`, the test would be one more program.
    let stem = file.path.file_stem().unwrap_or_default().to_string_lossy();
    let is_among_programs = ["bin", "examples", "benches"].iter().any(|name| file.folder().ends_with(name));
    let is_beside = ["lib", "main", "mod"].contains(&&*stem) && !is_among_programs;
    let subfolder = if is_beside { String::new() } else { format!("{stem}/") };
    let test_path = |label: &str| file.folder().join(format!("{subfolder}whitewater_{label}_test.rs"));
    let qualified = format!("super::{}", subject.type_name.unwrap_or_default());
    let label = subject.test_label(test_path, |old| !test.contains(&qualified) || old.contains(&qualified));
    let module = format!("whitewater_{label}_test");
    let attribute = if is_beside {
        String::new()
    } else {
        format!("#[path = {:?}]\n", subfolder.clone() + &module + ".rs")
    };
    let original = fs::read_to_string(&file.path).map_err(|error| {
        CliError::usage(format!("cannot read {}: {error}", display(&file.path)))
            .with_help("nothing was changed")
    })?;
    let newline = if original.contains("\r\n") { "\r\n" } else { "\n" };
    let declaration = format!("\n#[cfg(test)]\n{attribute}mod {module};\n").replace('\n', newline);
    let code = original.lines().filter_map(|line| line.split("//").next());
    let is_declared = String::from_iter(code).contains(&format!("mod {module};"));
    let is_generic = own_block(subject).is_some_and(|block| block.trait_name.starts_with('<'));
    let note = subject
        .type_name
        .filter(|_| is_generic)
        .map(|name| format!("`{name}` is generic; in the test, replace its parameters with types"));
    Ok(Addition {
        test: (test_path(&label), test.to_owned()),
        extended: Vec::from_iter((!is_declared).then(|| (file.path.clone(), original + &declaration))),
        notes: Vec::from_iter(note),
        ..Addition::default()
    })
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
