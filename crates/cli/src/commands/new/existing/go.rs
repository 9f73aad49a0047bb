//! Adds a test to a Go package. It changes neither `go.mod` nor `vendor`.

use super::go_inspect::Package;
use super::go_names::{avoid_clashes, declared_names};
use super::go_raft::{self, LAB, NET_RPC};
use super::names::{fill, has_word, identifier, unused_name};
use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, path_segments};
use crate::commands::new::write::{display, path_argument};
use crate::error::CliError;
use crate::files::read;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, walk_folders};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use whitewater_clients::{GO_LAB, GO_LAUNCHER};
use whitewater_report::subject::shell_quote;

/// The files that the launcher runs, as its source has it.
const LAUNCHER_PATTERN: &str = "\"whitewater_*_test.go\"";

const HASHICORP: &str = "hashicorp/raft";
const DRAGONBOAT: &str = "dragonboat";

/// Returns false for a file that Go ignores. It may be a program, with another name than the package.
pub(super) fn is_built(file: &SourceFile) -> bool {
    let is_ignore = |line: &str| ["//go:build ignore", "// +build ignore"].contains(&line.trim_end());
    let is_hidden = file.path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(['_', '.']));
    !is_hidden && !file.text.lines().take_while(|line| !line.starts_with("package ")).any(is_ignore)
}

fn package_name(text: &str) -> &str {
    // A line of a block comment can start with the same word.
    let mut clauses = text.lines().filter_map(|line| line.strip_prefix("package ")?.split(['/', ';']).next());
    clauses.find_map(|name| Some(name.trim()).filter(|name| identifier(name) == *name)).unwrap_or("main")
}

pub(super) fn find_subjects(files: &[SourceFile]) -> Vec<Subject<'_>> {
    // The methods of a type can be in any file of its package.
    let mut types = BTreeMap::new();
    for file in files {
        for (receiver, signature) in
            file.text.lines().filter_map(|line| line.strip_prefix("func (")?.split_once(") "))
        {
            let name = identifier(receiver.rsplit([' ', '*']).next().unwrap_or_default());
            types.entry((file.folder(), name)).or_insert((file, Vec::new())).1.push(signature);
        }
    }
    let subjects = types.into_iter().flat_map(|((_, name), (file, signatures))| {
        let has = |start: &str, part: &str| {
            signatures.iter().any(|text| text.starts_with(start) && text.contains(part))
        };
        let mut roles = Vec::new();
        roles.extend(
            (has("Apply(", ".Log)") && has("Restore(", "")).then_some((Kind::Machine, Some(HASHICORP))),
        );
        roles.extend(
            (has("Update(", "") && has("RecoverFromSnapshot(", ""))
                .then_some((Kind::Machine, Some(DRAGONBOAT))),
        );
        roles.extend(has("StoreLogs(", ".Log)").then_some((Kind::Store, Some(HASHICORP))));
        if roles.is_empty() {
            let methods = Vec::from_iter(signatures.iter().map(|signature| identifier(signature)));
            roles.extend(guess_kind(name, &methods).map(|kind| (kind, None)));
        }
        roles.into_iter().map(move |(kind, library)| Subject { kind, library, file, type_name: Some(name) })
    });
    subjects.chain(go_raft::find_rafts(files)).collect()
}

pub(super) fn addition(subject: &Subject<'_>, program: &str) -> Result<Addition, CliError> {
    let template = template_for(subject);
    let (text, folder) = (&subject.file.text, subject.file.folder());
    let package = package_name(text);
    let type_name = subject.type_name.unwrap_or("YourType");
    let plain_signature = format!("() *{type_name} {{");
    let constructors =
        text.lines().filter_map(|line| line.strip_prefix("func ")?.split_once(&plain_signature));
    let constructor = constructors.map(|(name, _)| name).find(|name| name.to_lowercase().starts_with("new"));
    let constructor = constructor.map_or_else(
        || r#"panic("TODO: start an empty machine")"#.to_owned(),
        |name| format!("return {name}()"),
    );
    let paths = walk_folders(folder, MAX_DIR_ENTRIES_TO_SCAN, |_| false).map(|file| file.path);
    let paths = paths.filter(|path| path.extension().is_some_and(|extension| extension == "go"));
    let files = Vec::from_iter(paths.filter_map(|path| Some(SourceFile { text: read(&path).ok()?, path })));
    let built = Vec::from_iter(files.iter().filter(|file| is_built(file)));
    let own = built.iter().filter(|file| package_name(&file.text) == package);
    let taken = BTreeSet::from_iter(own.flat_map(|file| declared_names(&file.text)));
    let mut support = Vec::new();
    let launcher = built
        .iter()
        .find(|file| file.text.contains(LAUNCHER_PATTERN) && file.text.contains("func TestWhitewater"));
    // A launcher would add a campaign to every run of the course's own tests.
    if subject.library != Some(LAB) && launcher.is_none() {
        let path = |name: &str| folder.join(format!("{name}_test.go"));
        let name = unused_name("whitewater", |name| path(name).symlink_metadata().is_ok());
        support.push((path(&name), avoid_clashes(GO_LAUNCHER, &taken).replacen("launcher", package, 1)));
    }
    files.iter().try_for_each(|file| check_file_name(&file.path))?;
    let code = Package::new(built.iter().copied());
    let inspect = code.inspect_body(type_name, subject.library == Some(LAB));
    let is_conditional = go_raft::installs_conditionally(&built).to_string();
    let values = [
        ("PACKAGE", package),
        ("TYPE", type_name),
        ("CONSTRUCTOR", &constructor),
        ("INSPECT", &inspect),
        ("IS_CONDITIONAL", &is_conditional),
    ];
    let test_path = |label: &str| folder.join(format!("whitewater_{label}_test.go"));
    let is_own = |test: &str| {
        !has_word(template, type_name)
            || ["]", " "].iter().any(|end| test.contains(&format!("*{type_name}{end}")))
    };
    let root = subject.file.root(&["go.mod"]).unwrap_or(folder);
    let package_path = shell_quote(&[&["."], &path_segments(folder, root)[..]].concat().join("/"));
    let test_path = test_path(&subject.test_label(test_path, is_own));
    let test_id = path_segments(&test_path, root).join("/");
    // `go test` cannot build the labs that have no module, and stops a long campaign after ten minutes.
    let command = if matches!(subject.library, Some(LAB | NET_RPC))
        || launcher.is_some_and(|file| has_build_tag(file))
    {
        let option = subject.kind.project_key();
        format!("{program} test --{option} {}", path_argument(&test_id))
    } else {
        format!("go test {package_path} -run TestWhitewater -v")
    };
    // Only the lab's kit can build without a module.
    let needs_module = subject.library == Some(NET_RPC) && !root.join("go.mod").exists();
    let command = if needs_module { format!("go mod init raft && {command}") } else { command };
    Ok(Addition {
        test: (test_path, fill(&avoid_clashes(template, &taken), &values)),
        support,
        test_id: Some(test_id),
        command: (root.to_owned(), command),
        ..Addition::default()
    })
}

fn template_for(subject: &Subject<'_>) -> &'static str {
    match (subject.kind, subject.library) {
        (Kind::Machine, Some(HASHICORP)) => template!("hashicorp-machine.go.txt"),
        (Kind::Machine, Some(_)) => template!("dragonboat-machine.go.txt"),
        (Kind::Machine, None) => template!("machine.go.txt"),
        (Kind::Store, Some(_)) => template!("hashicorp-store.go.txt"),
        (Kind::Store, None) => template!("store.go.txt"),
        (Kind::Raft, Some(LAB)) => GO_LAB[0].1,
        (Kind::Raft, Some(NET_RPC)) => template!("net-rpc-raft.go.txt"),
        (Kind::Raft, _) => template!("raft.go.txt"),
    }
}

/// A plain `go test` may pass without running such a file.
fn has_build_tag(file: &SourceFile) -> bool {
    file.text.lines().any(|line| line.starts_with("//go:build ") || line.starts_with("// +build "))
}

/// The launcher would take one of the user's own tests for Whitewater's, and fail.
fn check_file_name(path: &Path) -> Result<(), CliError> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let label = name.strip_prefix("whitewater_").and_then(|rest| rest.strip_suffix("_test.go"));
    match label.and_then(|label| label.split('_').next()) {
        Some(word) if Kind::ALL.iter().all(|kind| kind.key() != word) => Err(CliError::usage(format!(
            "{} has a name that is reserved for Whitewater's tests",
            display(path)
        ))
        .with_help("rename it, and run this again; nothing was changed")),
        Some(_) | None => Ok(()),
    }
}
