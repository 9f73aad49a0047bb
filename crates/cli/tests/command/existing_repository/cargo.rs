//! Manifests, lock files and the layouts of crates.

use super::{MACHINE_RS, files_of, repository};
use crate::component::assert_contains;

const PACKAGE: &str = "[package]\nname = 'a'\nedition = '2021'\n";
const OPENRAFT_RS: &str = "impl RaftStateMachine<C> for Kv {\n}\n";

#[test]
fn dependency_joins_the_table_that_cargo_reads() {
    let added = "whitewater-machine = { git = \"url\", features = [\"openraft\"] }\n";
    for (before, after) in [
        ("[dev_dependencies]\nserde = '1'\n", format!("[dev_dependencies]\nserde = '1'\n{added}")),
        (
            "[dev_dependencies.a]\npath = 'a'\n",
            format!("[dev_dependencies]\n{added}[dev_dependencies.a]\npath = 'a'\n"),
        ),
        (
            "[dev-dependencies]\n[dev_dependencies]\n",
            format!("[dev-dependencies]\n{added}[dev_dependencies]\n"),
        ),
        ("[dev-dependencies]\nwhitewater-machine.git = \"url\"\n", format!("[dev-dependencies]\n{added}")),
        (
            "[dependencies]\nww = { package = 'whitewater-machine', optional = true }\n",
            "[dev-dependencies]\nww = { package = 'whitewater-machine', features = [\"openraft\"] }"
                .to_owned(),
        ),
    ] {
        let project = repository("tables", &[("src/lib.rs", OPENRAFT_RS)]);
        project.write("Cargo.toml", &format!("{PACKAGE}{before}"));
        project.run(&["new", ".", "--git", "url"], 0);
        let manifest = project.read("Cargo.toml");
        assert_contains(&manifest, &after);
        assert_eq!(manifest.contains("[dev-dependencies]"), after.contains("[dev-dependencies]"));
        let is_renamed = project.read("src/whitewater_machine_test.rs").contains("use ww::");
        assert_eq!(is_renamed, before.contains("ww"));
    }
}

#[test]
fn manifest_keeps_its_byte_order_mark_and_line_ends() {
    let project = repository("line-ends", &[("src/lib.rs", MACHINE_RS)]);
    let text = "\u{feff}[package]\r\nname = 'a'\n\n# Tests.\r\n[dev-dependencies]\n";
    project.write("Cargo.toml", &format!("{text}\r\n[features]\n"));
    project.run(&["new", ".", "--git", "url"], 0);
    let expected = format!("{text}whitewater-machine = {{ git = \"url\" }}\r\n\r\n[features]\n");
    assert_eq!(project.read("Cargo.toml"), expected);
}

#[test]
fn openraft_has_the_version_of_the_manifest_or_the_lock_file() {
    let locked = |version| format!("[[package]]\nname = 'openraft'\nversion = '{version}'\n");
    let uses_0_10 = "[[package]]\nname = 'a'\ndependencies = ['openraft 0.10.2']\n";
    for (dependencies, lock, expected) in [
        ("[dependencies]\nopenraft = '0.10.2'", String::new(), "0.10"),
        ("[dependencies.raft]\npackage = 'openraft'\nversion = '0.10.*'", String::new(), "0.10"),
        ("[target.'cfg(unix)'.dependencies]\nopenraft = '~0.10'", String::new(), "0.10"),
        ("[dependencies]\nopenraft.workspace = true", String::new(), "0.10"),
        ("[dependencies]\nopenraft.path = '../fork'", String::new(), "0.10"),
        ("[dependencies]\nopenraft = '0.10'", locked("0.9.25"), "0.10"),
        ("[dependencies]\nopenraft = '>=0.9'", locked("0.10.2"), "0.10"),
        ("[dependencies]\nopenraft.git = 'url'", locked("0.9.25") + &locked("0.10.2") + uses_0_10, "0.10"),
        ("[dependencies]\nopenraft = '0.9'", locked("0.10.2") + &locked("0.9.25"), "0.9"),
    ] {
        let manifest = format!("{PACKAGE}{dependencies}");
        let files = [
            ("a/src/lib.rs", OPENRAFT_RS),
            ("a/Cargo.toml", &manifest),
            ("fork/Cargo.toml", "package.version.workspace = true"),
            ("Cargo.lock", &lock),
        ];
        let project = repository("openraft", &files);
        project
            .write("Cargo.toml", "[workspace]\ndependencies.openraft = '0.10'\npackage.version = '0.10.1'");
        assert_contains(&project.run(&["new", "."], 0), &format!("the openraft {expected} state machine"));
        assert_eq!(project.read("a/Cargo.toml").contains("openraft-0-10"), expected == "0.10");
    }
}

#[test]
fn printed_command_reaches_the_test() {
    let gated = "#[cfg(feature = \"raft\")]\npub mod kv;\n";
    for (file, root, settings, options) in [
        ("src/kv/mod.rs", gated, "[features]\nraft = []", " --features raft"),
        ("src/kv.rs", "mod kv;", "[lib]\ntest = false", " --lib"),
        (
            "src/bin/b.rs",
            "",
            "[[bin]]\nname = 'b'\nrequired-features = ['x']\n[features]\nx = []",
            " --features x",
        ),
        ("benches/b.rs", "", "", " --benches"),
        ("src/kv.rs", "#[path = \"kv.rs\"]\nmod other;", "", ""),
    ] {
        let project = repository("targets", &[(file, MACHINE_RS), ("src/lib.rs", root)]);
        project.write("Cargo.toml", &format!("{PACKAGE}{settings}"));
        assert_contains(&project.run(&["new", "."], 0), &format!("\n  cargo test{options} whitewater\n"));
    }
}

#[test]
fn test_that_cargo_would_not_run_is_refused() {
    for (root, manifest, expected) in [
        ("// mod kv;", PACKAGE.to_owned(), "no `mod` line"),
        ("mod kv;", format!("{PACKAGE}[lib]\nharness = false"), "harness = false"),
        ("mod kv;", "[workspace]".to_owned(), "no [package]"),
    ] {
        let project = repository("unreached", &[("src/kv.rs", MACHINE_RS), ("src/lib.rs", root)]);
        project.write("Cargo.toml", &manifest);
        let before = files_of(&project);
        assert_contains(&project.run(&["new", "."], 2), expected);
        assert_eq!(files_of(&project), before);
    }
}
