//! Recognises a Raft in Go, and the kit that fits it.

use super::go_inspect::Package;
use super::subject::{Kind, SourceFile, Subject};
use crate::files::read;
use std::collections::BTreeMap;

pub(super) const LAB: &str = "MIT lab";
pub(super) const NET_RPC: &str = "net/rpc";

/// Returns at most one Raft for each package.
pub(super) fn find_rafts(files: &[SourceFile]) -> Vec<Subject<'_>> {
    let mut packages = BTreeMap::<_, Vec<_>>::new();
    for file in files {
        packages.entry(file.folder()).or_default().push(file);
    }
    // The transport may be a package of its own.
    let uses_net_rpc = uses_net_rpc(files);
    let rafts = packages.values().filter_map(|files| {
        let package = Package::new(files.iter().copied());
        let (name, library) = match package.file_of("Raft") {
            Some(file) if is_lab(file, files) => ("Raft", Some(LAB)),
            _ => (package.raft_type()?, uses_net_rpc.then_some(NET_RPC)),
        };
        Some(Subject { kind: Kind::Raft, library, file: package.file_of(name)?, type_name: Some(name) })
    });
    rafts.collect()
}

pub(super) fn uses_net_rpc(files: &[SourceFile]) -> bool {
    files.iter().any(|file| file.text.contains("\"net/rpc"))
}

fn is_lab(file: &SourceFile, package: &[&SourceFile]) -> bool {
    let has = |text: &str| package.iter().any(|file| file.text.contains(text));
    let module = file.root(&["go.mod"]).and_then(|root| read(&root.join("go.mod")).ok()).unwrap_or_default();
    let is_course = module.lines().any(|line| ["module 6.824", "module 6.5840"].contains(&line.trim()));
    has("labrpc.ClientEnd") && has("func Make(") || is_course && !has("\"net/rpc")
}

/// Returns true if the service must call `CondInstallSnapshot`. Solutions of later years often keep the method,
/// so the course's tester decides if it is there.
pub(super) fn installs_conditionally(package: &[&SourceFile]) -> bool {
    let has = |file: &SourceFile, text: &str| {
        file.text.lines().any(|line| line.contains(text) && !line.trim_start().starts_with("//"))
    };
    let tester = package.iter().find(|file| has(file, "func make_config(") || has(file, ") applierSnap("));
    package.iter().any(|file| has(file, ") CondInstallSnapshot("))
        && tester.is_none_or(|file| has(file, ".CondInstallSnapshot("))
}
