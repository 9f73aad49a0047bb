//! Tests that `new --language rust` creates a crate and never overwrites existing files. The generated
//! crate is tested in `crates/whitewater`, and against the packaged crates by `make packages`.

use crate::common::{cli_command, stderr, stdout, temp_dir};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

const REPO_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

fn run_new(folder: &Path, args: &[&str]) -> Output {
    cli_command(&["new", "--language", "rust"])
        .args(args)
        .current_dir(folder)
        .output()
        .expect("the command starts")
}

/// Lists the files under `folder`, recursively.
fn list_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("the folder is there");
    let entries = entries.map(|entry| entry.expect("it can be read").path());
    entries.flat_map(|path| if path.is_dir() { list_files(&path) } else { vec![path] }).collect()
}

#[test]
fn new_creates_the_named_crate_and_prints_the_next_steps() {
    let folder = temp_dir("rust-crate");
    let output = run_new(&folder, &["etcd-test"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).ends_with("\n\n  cd etcd-test\n  cargo test\n"), "{}", stdout(&output));
    let file_contents: Vec<String> =
        list_files(&folder.join("etcd-test")).iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    assert_eq!(file_contents.len(), 7);
    let read_file = |file: &str| fs::read_to_string(folder.join("etcd-test").join(file)).unwrap();
    assert!(read_file("whitewater.toml").contains("\nsystem = \"etcd-test\"\n"));
    assert_eq!(read_file(".gitignore"), "/target\n/reports\n");
    assert!(file_contents.iter().all(|text| !text.contains("my-raft") && !text.contains("SOURCE")));
    assert!(file_contents.iter().any(|text| text.contains("\"system\": \"etcd-test\"")));
}

#[test]
fn raft_is_the_default_kit() {
    let created_by = |args: &[&str]| {
        let folder = temp_dir("rust-crate-kit");
        let output =
            cli_command(args).args(["--git", "https://example.com/w"]).current_dir(&folder).output().unwrap();
        let mut files =
            Vec::from_iter(list_files(&folder).into_iter().map(|file| (fs::read(&file).unwrap(), file)));
        files.sort();
        (output.status.code(), stdout(&output), files)
    };
    for name in ["mine", "build", "9lives"] {
        let expected = created_by(&["new", name, "--language", "rust"]);
        assert_eq!(created_by(&["new", name, "--language", "rust", "--kit", "raft"]), expected);
    }
}

#[test]
fn new_uses_the_given_git_or_path_dependency() {
    let folder = temp_dir("rust-crate-source");
    let dependency_line = |crate_name: &str, args: &[&str]| {
        let output = run_new(&folder, &[&[crate_name], args].concat());
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        let manifest = fs::read_to_string(folder.join(crate_name).join("Cargo.toml")).unwrap();
        manifest.lines().find(|line| line.starts_with("whitewater = ")).unwrap().to_owned()
    };
    let url = "https://example.com/whitewater";
    let git_dependency = format!("whitewater = {{ git = \"{url}\", features = [\"command\"] }}");
    assert_eq!(dependency_line("git", &["--git", url]), git_dependency);
    let repo_root = fs::canonicalize(REPO_ROOT).unwrap();
    let line_from_repo_path = dependency_line("root", &["--path", repo_root.to_str().unwrap()]);
    let line_from_crate_path =
        dependency_line("crate", &["--path", repo_root.join("crates/whitewater").to_str().unwrap()]);
    assert_eq!(line_from_repo_path, line_from_crate_path);
    assert!(
        line_from_repo_path.contains(&format!("path = {:?}", repo_root.join("crates/whitewater"))),
        "{line_from_repo_path}"
    );
}

#[test]
fn new_rejects_existing_or_invalid_names_and_writes_nothing() {
    let folder = temp_dir("rust-crate-refused");
    fs::create_dir(folder.join("mine")).unwrap();
    fs::write(folder.join("file"), "").unwrap();
    for (args, expected_code, message) in [
        (&["mine"][..], 2, "error: mine already exists; choose another name"),
        (&["file"], 2, "error: file already exists"),
        (&["9lives"], 2, "use a to z, 0 to 9 and dashes, beginning with a letter"),
        (&["../up"], 2, "a path must exist"),
        (&["build"], 2, "Cargo reserves this name; choose another name"),
        (&["whitewater"], 2, "names that start with `whitewater` are reserved; choose another name"),
        (&["new", "--path", "mine"], 2, "error: mine does not contain the crate whitewater; pass a checkout"),
    ] {
        let output = run_new(&folder, args);
        assert_eq!(output.status.code(), Some(expected_code), "{args:?}");
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
    }
    assert_eq!(list_files(&folder), [folder.join("file")]);
}

#[test]
#[cfg(target_os = "linux")]
fn new_in_an_unwritable_folder_exits_with_74() {
    let output = run_new(Path::new("/proc"), &["mine"]);
    assert_eq!(output.status.code(), Some(74));
    assert!(stderr(&output).starts_with("error: cannot create the folder mine: "), "{}", stderr(&output));
    assert!(stderr(&output).ends_with("; run the command in a writable folder\n"));
}
