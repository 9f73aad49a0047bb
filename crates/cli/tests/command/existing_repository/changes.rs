//! `new` makes all of its changes or none, and leaves an edited file the same file.

use super::{MACHINE_RS, MANIFEST, files_of, repository};
use crate::common::{command_with_ulimit, stderr};
use crate::component::assert_contains;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};

#[test]
fn read_only_file_or_folder_changes_nothing() {
    for path in ["Cargo.toml", "src/kv.rs", "src"] {
        let project = repository("read-only", &[("src/lib.rs", "mod kv;"), ("src/kv.rs", MACHINE_RS)]);
        let before = files_of(&project);
        let set_mode = |mode| fs::set_permissions(project.path().join(path), Permissions::from_mode(mode));
        set_mode(0o555).unwrap();
        let (exit, text) = project.try_run(&["new", "."]);
        set_mode(0o755).unwrap();
        assert!(exit == 74 && text.contains("read-only"), "{path}: {text}");
        assert_eq!(files_of(&project), before);
        project.run(&["new", "."], 0);
    }
}

#[test]
fn full_disk_changes_nothing() {
    let long_source = format!("{MACHINE_RS}{}", "\n".repeat(2_040 - MACHINE_RS.len()));
    // The limits, in KiB, stop the manifest, the test, the `mod` line and a file of a client.
    for (limit, args) in [
        ("-f 0", &["new", "src/short.rs"][..]),
        ("-f 1", &["new", "src/short.rs"]),
        ("-f 2", &["new", "src/long.rs"]),
        ("-f 4", &["new", "mine", "--language", "go"]),
    ] {
        let project = repository("full", &[("src/short.rs", MACHINE_RS), ("src/long.rs", &long_source)]);
        let before = files_of(&project);
        let output = command_with_ulimit(limit, args).current_dir(project.path()).output().unwrap();
        assert_eq!(output.status.code(), Some(74), "{limit}");
        assert_contains(&stderr(&output), "nothing was changed");
        assert_eq!(files_of(&project), before, "{limit}");
        project.run(args, 0);
    }
}

#[test]
fn edited_files_keep_their_owner_mode_and_links() {
    let project = repository("links", &[("src/lib.rs", MACHINE_RS), ("shared.toml", MANIFEST)]);
    let path = |name: &str| project.path().join(name);
    fs::remove_file(path("Cargo.toml")).unwrap();
    symlink("shared.toml", path("Cargo.toml")).unwrap();
    fs::hard_link(path("src/lib.rs"), path("lib.txt")).unwrap();
    fs::set_permissions(path("src/lib.rs"), Permissions::from_mode(0o640)).unwrap();
    // Only root can do this.
    for name in ["src", "src/lib.rs"] {
        _ = chown(path(name), Some(1_234), Some(1_234));
    }
    let owner = |name| path(name).metadata().map(|data| (data.uid(), data.gid())).unwrap();
    let owner_before = owner("src/lib.rs");
    project.run(&["new", "."], 0);
    assert_contains(&project.read("lib.txt"), "mod whitewater_machine_test;");
    assert_contains(&project.read("shared.toml"), "whitewater-machine");
    assert_eq!(path("src/lib.rs").metadata().unwrap().mode() & 0o777, 0o640);
    assert_eq!([owner("src/lib.rs"), owner("src/whitewater_machine_test.rs")], [owner_before; 2]);
}

#[test]
fn existing_test_gets_what_runs_it() {
    let project = repository("half", &[("src/lib.rs", MACHINE_RS)]);
    project.run(&["new", "."], 0);
    project.write("src/whitewater_machine_test.rs", "whitewater: my Kv");
    project.write("src/lib.rs", &format!("{MACHINE_RS}// mod whitewater_machine_test;\n"));
    assert_contains(&project.run(&["new", "."], 0), "kept src/whitewater_machine_test.rs");
    assert!(project.read("src/lib.rs").ends_with("\nmod whitewater_machine_test;\n"));
    assert_eq!(project.read("src/whitewater_machine_test.rs"), "whitewater: my Kv");
}
