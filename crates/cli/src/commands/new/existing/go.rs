//! Adds a test to a Go package. It changes neither `go.mod` nor `vendor`.

use super::subject::{Addition, Kind, SourceFile, Subject, guess_kind, identifier, path_segments};
use std::collections::BTreeMap;
use whitewater_clients::internal::GO_LAUNCHER;

const HASHICORP: &str = "hashicorp/raft";
const DRAGONBOAT: &str = "dragonboat";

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
    subjects.collect()
}

pub(super) fn addition(subject: &Subject<'_>) -> Addition {
    let template = match (subject.kind, subject.library) {
        (Kind::Machine, Some(HASHICORP)) => template!("hashicorp-machine.go.txt"),
        (Kind::Machine, Some(_)) => template!("dragonboat-machine.go.txt"),
        (Kind::Machine, None) => template!("machine.go.txt"),
        (Kind::Store, Some(_)) => template!("hashicorp-store.go.txt"),
        (Kind::Store, None) => template!("store.go.txt"),
        (Kind::Raft, _) => template!("raft.go.txt"),
    };
    let (text, folder) = (&subject.file.text, subject.file.folder());
    let package = text.lines().find_map(|line| line.strip_prefix("package ")).map_or("main", identifier);
    let type_name = subject.type_name.unwrap_or("YourType");
    let plain_signature = format!("() *{type_name} {{");
    let constructors =
        text.lines().filter_map(|line| line.strip_prefix("func ")?.split_once(&plain_signature));
    let constructor = constructors.map(|(name, _)| name).find(|name| name.to_lowercase().starts_with("new"));
    let constructor = constructor.map_or_else(
        || r#"panic("TODO: start an empty machine")"#.to_owned(),
        |name| format!("return {name}()"),
    );
    let test =
        template.replace("PACKAGE", package).replace("TYPE", type_name).replace("CONSTRUCTOR", &constructor);
    let root = subject.file.root(&["go.mod"]).unwrap_or(folder);
    let package_path = [&["."], &path_segments(folder, root)[..]].concat().join("/");
    Addition {
        test: (subject.test_path(|word| folder.join(format!("whitewater_{word}_test.go"))), test),
        support: vec![(folder.join("whitewater_test.go"), GO_LAUNCHER.replacen("launcher", package, 1))],
        command: (root.to_owned(), format!("go test {package_path} -run TestWhitewater -v")),
        ..Addition::default()
    }
}
