//! `whitewater new FOLDER`, and the manual. `crates/clients/runners` runs the tests that it writes.

mod cargo;
#[cfg(unix)]
mod changes;
mod go_raft;
mod java;
mod names;

use crate::component::{ComponentProject, assert_contains};
use std::collections::BTreeMap;
use std::path::PathBuf;

const FSM: &str = "package kv\n\nfunc (f *fsm) Apply(l *raft.Log) any {}\nfunc (f *fsm) Restore(r io.ReadCloser) error {}\n";
const MANIFEST: &str = "[package]\r\nname = \"a\" # Ours.\r\n";
const MACHINE_RS: &str = "impl Kv {\n    fn apply() {}\n    fn restore() {}\n}\n";

/// Every file and folder, with its content.
fn files_of(project: &ComponentProject) -> BTreeMap<PathBuf, Option<String>> {
    let (mut files, mut paths) = (BTreeMap::new(), vec![project.path().to_owned()]);
    while let Some(path) = paths.pop() {
        paths.extend(path.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()));
        files.insert(path.clone(), std::fs::read_to_string(path).ok());
    }
    files
}

fn repository(name: &str, files: &[(&str, &str)]) -> ComponentProject {
    let project = ComponentProject::new(&format!("existing-{name}"));
    for (file, text) in files.iter().chain(&[
        (".git", ""),
        ("go.mod", ""),
        ("Cargo.toml", MANIFEST),
        ("pom.xml", "<project>junit</project>"),
    ]) {
        std::fs::create_dir_all(project.path().join(file).parent().unwrap()).unwrap();
        project.write(file, text);
    }
    project
}

#[test]
fn raft_in_rust_is_sent_to_the_adapter() {
    let raft = ("src/node.rs", "struct Node { voted_for: u64 }\nenum Message { RequestVote }\n");
    for (files, code) in [(&[raft][..], 2), (&[raft, ("src/lib.rs", MACHINE_RS)], 0)] {
        let output = repository("sans-io", files).run(&["new", ".", "--git", "https://example.org/a"], code);
        assert_contains(&output, "src/node.rs looks like a Raft");
        assert_contains(&output, "--language rust");
    }
}

#[test]
fn asyncio_raft_is_preferred_to_its_storage_and_machine() {
    let raft = "import asyncio
class Storage:
  def save(self, term, voted_for): ...
class Machine:
  def apply(self): ...
class Node:
  async def elect(self): self.term, self.votedFor, self.leader = 1, self.id, None
";
    let unusual = "import asyncio\nclass Node: ...\n";
    for (text, args) in
        [(raft, &["new", "."][..]), (unusual, &["new", ".", "--kit", "raft", "--type", "Node"])]
    {
        let project = repository("asyncio", &[("a.py", text)]);
        assert_contains(&project.run(args, 0), "found the asyncio Raft `Node`");
        let test = std::fs::read_to_string(project.path().join("test_whitewater_raft.py")).unwrap();
        assert_contains(&test, "from a import Node\n\n\nclass Check(Adapter):");
    }
}

#[test]
fn subpackage_without_init_is_imported_through_its_package() {
    let machine = "class Machine:\n  def apply(self): ...\n";
    let project = repository("subpackage", &[("app/__init__.py", ""), ("app/parts/app.py", machine)]);
    project.run(&["new", "."], 0);
    let test = std::fs::read_to_string(project.path().join("test_whitewater_machine.py")).unwrap();
    assert_contains(&test, "from app.parts.app import Machine");
}

#[test]
fn library_and_type_are_recognized() {
    let dragonboat = "package kv\nfunc (KV) Update(e sm.Entry) {}\nfunc (*KV) RecoverFromSnapshot(\n";
    let log_store = "package kv\r\nfunc (w *WAL) StoreLogs(logs []*raft.Log) error {\r\n";
    let consumer =
        "class A(SyncObj):\n  def __init__(self, me, peers: dict[str, int], n=f(1, 2)): ...\n  @replicated\n";
    let openraft = "impl RaftStateMachine<Types> for Arc<Kv> {\n}\n";
    let new_openraft = "impl RaftLogStorage<Types> for Log {\n    fn append(_: IOFlushed) {}\n}\n";
    let microraft = "package a.b;\nclass Kv {\npublic Object runOperation(\npublic void installSnapshot(\n";
    for (file, text, test, expected) in [
        ("kv/a.go", FSM, "kv/whitewater_machine_test.go", "hashicorp.Serve(t, machine.Spec[*fsm]"),
        ("a.go", dragonboat, "whitewater_machine_test.go", "dragonboat.Serve(t, machine.Spec[*KV]"),
        ("a.go", log_store, "whitewater_store_test.go", "hashicorp.Spec[*WAL]"),
        (
            "app/a.py",
            consumer,
            "app/test_whitewater_machine.py",
            "assert_consumer(lambda: A(me=TODO, peers=TODO),",
        ),
        (
            "src/kv.rs",
            openraft,
            "src/kv/whitewater_machine_test.rs",
            "Types;\n    type StateMachine = Arc<Kv>;",
        ),
        ("src/lib.rs", openraft, "src/whitewater_machine_test.rs", "whitewater_machine::{Openraft,"),
        ("src/lib.rs", new_openraft, "src/whitewater_store_test.rs", "whitewater_store::openraft_0_10"),
        (
            "src/main/java/Kv.java",
            microraft,
            "src/test/java/a/b/WhitewaterMachineTest.java",
            "org.junit.Test;",
        ),
    ] {
        let project = repository("kinds", &[(file, text), ("vendor/a.go", FSM), ("a_test.go", FSM)]);
        assert!(!project.run(&["new", "."], 0).contains("also found"));
        assert_contains(&project.read(test), expected);
        assert!(project.read(file).starts_with(text) && project.read("Cargo.toml").starts_with(MANIFEST));

        project.write(test, "mine");
        assert_contains(&project.run(&["new", "."], 2), "already exists");
        assert_eq!(project.read(test), "mine");
        // Whether or not a project file can name the test, the built-in Raft does not pass in its place.
        _ = std::fs::remove_file(project.path().join("whitewater.toml"));
        assert_contains(&project.run(&["test"], 2), "would not run");
    }
}

#[test]
fn subfolder_selects_one_of_several() {
    let project =
        repository("several", &[("example/a.go", FSM), ("kv/a.go", FSM), ("docs/a.go", "package docs")]);
    assert_contains(&project.run(&["new", "."], 0), "whitewater new example/a.go --kit machine");
    assert_contains(&project.run(&["new", "example/a.go", "--kit", "machine"], 0), "go test ./example");
    assert_contains(&project.run(&["new", "./docs"], 2), "--kit machine");
    assert_contains(&project.run(&["new", "./missing"], 2), "neither a valid name nor a folder");
    // A plain name still makes a scenario.
    assert_contains(&project.run(&["new", "kv"], 0), "whitewater new ./kv");
    assert_contains(&project.read("kv.json"), "\"kv\"");
}

#[test]
fn broken_manifest_changes_nothing() {
    let project = repository("broken", &[("src/lib.rs", "")]);
    project.write("Cargo.toml", "[package");
    assert_contains(&project.run(&["new", ".", "--kit", "machine"], 2), "Cargo.toml");
    assert_eq!(std::fs::read_dir(project.path().join("src")).unwrap().count(), 1);
}

#[test]
fn second_machine_of_a_package_gets_a_second_test() {
    let project = repository("second", &[("a.go", FSM), ("b.go", &FSM.replace("fsm", "locks"))]);
    assert_contains(&project.run(&["new", "."], 0), "whitewater new b.go --kit machine");
    project.run(&["new", "b.go", "--kit", "machine"], 0);
    assert_contains(&project.read("whitewater_machine_locks_test.go"), "Spec[*locks]");
}

#[test]
fn unsupported_openraft_gets_no_conflicting_dependency() {
    let lock = "[[package]]\nname = 'openraft'\nversion = '0.10.0-alpha.9'";
    let project =
        repository("alpha", &[("src/lib.rs", "impl RaftStateMachine<C> for Kv {\n}"), ("Cargo.lock", lock)]);
    assert_contains(&project.run(&["new", "."], 0), "no adapter for openraft 0.10.0-alpha.9");
    assert!(!project.read("Cargo.toml").contains("features"));
}

#[test]
fn java_client_is_not_copied_where_it_would_not_compile() {
    let project = repository("java", &[("src/main/java/Kv.java", "class Kv {}")]);
    let pom =
        |more| format!("<project><properties><java.version>1.8</java.version>{more}</properties></project>");
    project.write("pom.xml", &pom(""));
    assert_contains(&project.run(&["new", ".", "--kit", "machine"], 2), "for Java 8");
    project.write("pom.xml", &pom("<maven.compiler.testRelease>17</maven.compiler.testRelease>"));
    project.run(&["new", ".", "--kit", "machine"], 0);
}
