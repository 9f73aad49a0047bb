//! `check` notices outdated copies of the clients, and `refresh` replaces them without losing the user's work.

use crate::component::{ComponentProject, assert_contains};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const MEMBERS: &str = "app/whitewater/members.go";
const OLD_MEMBERS: &str = include_str!("old-members.go.txt");
const REMOVED_FILE: (&str, &str) =
    ("app/whitewater/machine/stdout_other.go", include_str!("old-stdout_other.go.txt"));
const WARNING: &str =
    "warning: the Go client in app/whitewater is older than this Whitewater; run `whitewater refresh`";

/// A project with a current Go client in its subfolder `app`.
fn go_project(name: &str) -> ComponentProject {
    let project = ComponentProject::new(&format!("refresh-{name}"));
    project.run(&["new", "app", "--language", "go", "--kit", "machine"], 0);
    project.write("whitewater.toml", "");
    project
}

fn files_below(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = |path: PathBuf| match path.is_dir() {
        true => files_below(&path),
        false => BTreeMap::from([(path.clone(), fs::read(path).unwrap())]),
    };
    paths.flat_map(files).collect()
}

#[test]
fn outdated_client_is_reported_and_replaced_and_other_files_stay() {
    let project = go_project("outdated");
    project.write("app/fsm.go", "package mine");
    project.write("app/whitewater/mine.go", "package whitewater");
    let current_files = files_below(project.path());
    assert!(!project.run(&["check"], 0).contains("client"));

    project.write(MEMBERS, &format!("\u{feff}{}", OLD_MEMBERS.replace('\n', "\r\n")));
    project.write(REMOVED_FILE.0, REMOVED_FILE.1);
    fs::remove_dir_all(project.path().join("app/whitewater/machine/internal")).unwrap();
    assert_contains(&project.run(&["check"], 0), WARNING);
    assert_contains(&project.run(&["refresh"], 0), "refreshed the Go client in app/whitewater (10 files)");
    assert!(files_below(project.path()) == current_files);
    assert_contains(&project.run(&["refresh"], 0), "the Go client in app/whitewater is current");
}

#[test]
fn outdated_client_is_reported_even_if_the_build_fails() {
    let project = go_project("broken-build");
    project.write(MEMBERS, OLD_MEMBERS);
    project.write("whitewater.toml", "build = 'exit 1'\nmachine = './machine'");
    assert_contains(&project.run(&["check"], 2), WARNING);
    project.run(&["refresh"], 0);
    assert_ne!(project.read(MEMBERS), OLD_MEMBERS);
}

#[test]
fn edited_client_is_replaced_only_by_force_and_with_a_backup() {
    let (project, edited) = (go_project("edited"), "app/whitewater/node.go");
    let current_text = project.read(edited);
    project.write(edited, "// mine");
    assert_contains(&project.run(&["check"], 0), "app/whitewater/node.go was edited, or is newer");
    project.write(MEMBERS, OLD_MEMBERS);
    project.write("app/whitewater/node.go.orig", "// earlier backup");
    let files = files_below(project.path());
    assert_contains(&project.run(&["refresh"], 2), "`whitewater refresh --force` replaces it");
    assert!(files_below(project.path()) == files);

    project.run(&["refresh", "--force"], 0);
    let texts = ["", ".orig", ".2.orig"].map(|suffix| project.read(&format!("{edited}{suffix}")));
    assert_eq!(texts, [&current_text, "// earlier backup", "// mine"]);
    assert_ne!(project.read(MEMBERS), OLD_MEMBERS);
}

#[test]
fn removed_parts_and_module_file_are_not_added_back() {
    let project = go_project("parts");
    for folder in ["store", "machine/hashicorp", "simbuild"] {
        fs::remove_dir_all(project.path().join("app/whitewater").join(folder)).unwrap();
    }
    fs::remove_file(project.path().join("app/whitewater/go.mod")).unwrap();
    let files = files_below(project.path());
    project.write(MEMBERS, OLD_MEMBERS);
    project.run(&["refresh"], 0);
    assert!(files_below(project.path()) == files);
}

#[test]
fn every_client_that_new_writes_is_recognised() {
    let project = ComponentProject::new("refresh-all");
    let kits = [
        ("python", "raft"),
        ("python", "machine"),
        ("python", "store"),
        ("go", "store"),
        ("java", "raft"),
        ("java", "machine"),
    ];
    for (language, kit) in kits {
        let name = format!("{language}-{kit}");
        let kit_args = if kit == "raft" { &[][..] } else { &["--kit", kit] };
        project.run(&[&["new", &name, "--language", language], kit_args].concat(), 0);
        let text = project.run(&["refresh", "--quiet", "--project", &name], 0);
        // These projects also have `whitewater_testing`.
        let count = if language == "python" && kit != "raft" { 2 } else { 1 };
        assert!(
            text.lines().count() == count && text.lines().all(|line| line.ends_with(" is current")),
            "{name}: {text}"
        );
    }
}

#[test]
fn users_files_with_the_names_of_a_client_are_left_alone() {
    let project = ComponentProject::new("refresh-namesakes");
    fs::create_dir(project.path().join("whitewater")).unwrap();
    for file in ["whitewater.toml", "whitewater.py", "simulated.py", "whitewater/config.go"] {
        project.write(file, "# mine");
    }
    assert_contains(&project.run(&["refresh", "--force"], 0), "no copied client was found");
    assert_eq!(project.read("simulated.py"), "# mine");
}

#[test]
fn edited_client_of_one_file_is_recognised() {
    let project = ComponentProject::new("refresh-one-file");
    project.run(&["new", "raft", "--language", "python"], 0);
    project.write("raft/whitewater.py", &(project.read("raft/whitewater.py") + "# mine"));
    assert_contains(&project.run(&["refresh", "--project", "raft"], 2), "raft/whitewater.py was edited");
}

#[test]
fn client_is_unchanged_if_one_of_its_folders_cannot_be_created() {
    let project = go_project("blocked");
    project.write(MEMBERS, OLD_MEMBERS);
    fs::remove_file(project.path().join("app/whitewater/chunks.go")).unwrap();
    // Unlike permissions, a file in place of the folder also stops root.
    fs::remove_dir_all(project.path().join("app/whitewater/simbuild")).unwrap();
    project.write("app/whitewater/simbuild", "");
    let files = files_below(project.path());
    assert_contains(&project.run(&["refresh"], 74), "is unchanged");
    assert!(files_below(project.path()) == files);
}

#[test]
fn vendored_go_client_is_left_to_go() {
    let project = go_project("vendor");
    fs::create_dir_all(project.path().join("app/vendor/whitewater")).unwrap();
    project.write("app/vendor/modules.txt", "");
    project.write("app/vendor/whitewater/members.go", OLD_MEMBERS);
    assert_contains(&project.run(&["check"], 0), "app/vendor/whitewater is older");
    assert_contains(&project.run(&["refresh"], 0), "run `go mod vendor`");
    assert_eq!(project.read("app/vendor/whitewater/members.go"), OLD_MEMBERS);
}
