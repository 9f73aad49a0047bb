//! A command deletes or replaces only what Whitewater wrote. Each command runs once to show where it writes.

use crate::common::FAULT_FREE_JSON;
use crate::component::{ComponentProject, assert_contains};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

const FOREIGN_TEXT: &str = "2027 was my year\n";

/// Several of these resemble Whitewater's own names.
const FOREIGN_NAMES: [&str; 6] =
    ["notes.txt", "2027-01", "2027-01.md", "a.4194305.part", "q3/results.csv", ".keep"];

const FAILING_TEST: &str = "test -j1 -k small --budget 300000 --bug votes-twice --no-shrink --fail-fast";

/// The commands of one case are separated by semicolons.
const CLUSTER_CASES: [&str; 9] = [
    "fuzz calm --seeds 2 -j1 --resume; fuzz no-such-scenario",
    "fuzz campaign/small --seeds 4 -j1 --bug reads-locally --no-shrink; fuzz calm --seeds 1 -j1",
    "fuzz campaign/small --seeds 4 -j1 --bug reads-locally --no-shrink --report-dir shard; merge shard",
    "test -j1 -k first-leader --budget 1000 --bug forgets-vote",
    "shrink campaign/small --seed 1 -j1 --bug reads-locally --budget 1000; report calm",
    "zoo --bug reads-locally --campaigns 1 --seeds 4 -j1 --report-dir zoo",
    "new mine; new py --language python; refresh",
    "test -j1 -k baseline-failover --record-baseline --no-shrink",
    FAILING_TEST,
];

const COMPONENT_CASES: [&str; 2] = [
    "test -j1 -k replicas --budget 1000 --no-shrink --test-name mine --machine ./broken-machine",
    "test -j1 -k store/crash --budget 100 --no-shrink --fail-fast --store ./broken-store",
];

type Files = BTreeMap<PathBuf, Vec<u8>>;

fn project(name: &str) -> ComponentProject {
    let project = ComponentProject::new(name);
    fs::create_dir(project.path().join("scenarios")).unwrap();
    project.write("scenarios/calm.json", FAULT_FREE_JSON);
    project.write("whitewater.toml", "system = \"whitewater\"\n");
    project
}

/// Python's templates, each with a bug.
fn component_project(name: &str) -> ComponentProject {
    let project = ComponentProject::new(name);
    project.write("whitewater.toml", "");
    for kit in ["machine", "store"] {
        project.run(&["new", kit, "--kit", kit, "--language", "python"], 0);
        let script = format!("broken-{kit}");
        project.write(&script, &format!("#!/bin/sh\ncd {kit} && exec python3 -B broken.py\n"));
        fs::set_permissions(project.path().join(script), Permissions::from_mode(0o755)).unwrap();
    }
    project.write(
        "store/broken.py",
        "import os, runpy\nos.fsync = os.fdatasync = lambda _: None\n\
        runpy.run_path('store_check.py', run_name='__main__')\n",
    );
    project.write(
        "machine/broken.py",
        "import bank, runpy\nbank.Bank.restore = lambda *_: None\n\
        runpy.run_path('machine_check.py', run_name='__main__')\n",
    );
    project
}

fn list_files(root: &Path) -> Files {
    let mut files = Files::new();
    for path in fs::read_dir(root).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            files.extend(list_files(&path));
            files.insert(path.join("."), Vec::new());
        } else {
            files.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    files
}

fn restore(root: &Path, files: &Files) {
    for path in list_files(root).into_keys().rev().filter(|path| !files.contains_key(path)) {
        let path = PathBuf::from_iter(path.components());
        _ = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
    }
    for (path, bytes) in files.iter().filter(|(path, _)| !path.is_dir()) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

fn run_case(project: &ComponentProject, case: &str) -> Vec<(i32, String)> {
    case.split(';').map(|line| project.try_run(&Vec::from_iter(line.split_whitespace()))).collect()
}

fn exit_codes(results: &[(i32, String)]) -> Vec<i32> {
    results.iter().map(|(exit, _)| *exit).collect()
}

/// Returns the names of the files that the case writes.
fn check_case(project: &ComponentProject, case: &str) -> BTreeSet<String> {
    let root = project.path();
    let before = list_files(root);
    run_case(project, case);
    let after = list_files(root);
    let written = after.keys().filter(|path| !before.contains_key(*path));
    let (folders, files): (Vec<_>, Vec<_>) = written.partition(|path| path.is_dir());
    assert!(!files.is_empty(), "{case} wrote nothing");
    let usual_codes = exit_codes(&run_case(project, case));

    // Files beside Whitewater's change nothing, and its own keep their mode.
    restore(root, &after);
    let neighbours =
        Vec::from_iter(folders.iter().flat_map(|folder| FOREIGN_NAMES.map(|name| folder.join(name))));
    for file in &neighbours {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, FOREIGN_TEXT).unwrap();
    }
    for file in &files {
        fs::set_permissions(file, Permissions::from_mode(0o600)).unwrap();
    }
    assert_eq!(exit_codes(&run_case(project, case)), usual_codes, "{case}");
    let count_foreign =
        || list_files(root).values().filter(|bytes| *bytes == FOREIGN_TEXT.as_bytes()).count();
    assert_eq!(count_foreign(), neighbours.len(), "{case} lost a file beside its own");
    // A crashed folder that the user has changed is set aside, and a capsule's copy goes with its report.
    let is_lasting = |file: &&&PathBuf| !file.iter().any(|part| part == "crashed" || part == "failures");
    for file in files.iter().filter(is_lasting) {
        assert_eq!(
            file.metadata().unwrap().permissions().mode() & 0o777,
            0o600,
            "{case}: {}",
            file.display()
        );
    }

    // Two files stand for the many of one kind, such as capsules or the files of a client.
    let mut counts = BTreeMap::new();
    for file in &files {
        let count = counts.entry((file.parent(), file.extension())).or_insert(0);
        *count += 1;
        if *count > 2 {
            continue;
        }
        restore(root, &after);
        fs::write(file, FOREIGN_TEXT).unwrap();
        let results = run_case(project, case);
        assert_eq!(count_foreign(), 1, "{case} lost {}", file.display());
        // Later commands of the case may only suffer from the first refusal.
        if let Some(((exit, text), _)) =
            results.iter().zip(&usual_codes).find(|((exit, _), usual)| exit != *usual)
        {
            let name = file.file_name().unwrap().to_string_lossy();
            let says_why =
                text.contains(&*name) && (!text.contains("in the way") || text.contains("--report-dir"));
            assert!([2, 3].contains(exit) && says_why, "{case}, {name}: {exit}\n{text}");
        }
    }
    restore(root, &before);
    files.iter().map(|file| file.strip_prefix(root).unwrap().display().to_string()).collect()
}

#[track_caller]
fn assert_covered(written: &BTreeSet<String>, places: &[&str]) {
    for place in places {
        assert!(written.iter().any(|file| file.starts_with(place)), "no case wrote {place}: {written:?}");
    }
}

#[test]
#[ignore = "slow"]
fn foreign_files_survive_the_commands_for_a_cluster() {
    let project = project("foreign-cluster");
    let written = BTreeSet::from_iter(CLUSTER_CASES.iter().flat_map(|case| check_case(&project, case)));
    let places = ["failures/", "latest/failures/", "latest/junit.xml", "progress", "replaced/", "shrunk/"];
    assert_covered(&written, &places.map(|place| format!("reports/{place}")).each_ref().map(String::as_str));
    assert_covered(
        &written,
        &["whitewater-baseline.json", "whitewater-regressions/", "zoo/zoo.md", "calm.html"],
    );
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow"]
fn foreign_files_survive_the_commands_for_components() {
    let project = component_project("foreign-components");
    let written = BTreeSet::from_iter(COMPONENT_CASES.iter().flat_map(|case| check_case(&project, case)));
    assert_covered(&written, &[".whitewater/.gitignore", ".whitewater/mine/latest/", "reports/crashed/"]);
}

#[test]
#[ignore = "slow"]
fn no_result_replaces_a_file_that_the_user_maintains() {
    let project = project("foreign-output");
    run_case(&project, FAILING_TEST);
    run_case(&project, "test -j1 -k baseline-failover --record-baseline --no-shrink");
    project.write("raft.py", "print()\n");
    project.write("settings", "system = \"whitewater\"\n");
    project.write("raft", "\x7fELF\0\0\0");
    project.write("README.md", "# My Raft\n\nTested with whitewater.\n");
    project.write("package.json", r#"{ "name": "raft", "scripts": { "test": "whitewater test" } }"#);
    project.write("ci.yml", "on: push\n");
    symlink("whitewater.toml", project.path().join("link.txt")).unwrap();
    let regression = project.regressions().remove(0);
    let files = ["whitewater.toml", "whitewater-baseline.json", "scenarios/calm.json", &regression];
    for file in files.into_iter().chain([
        "raft.py",
        "settings",
        "raft",
        "link.txt",
        "README.md",
        "package.json",
        "ci.yml",
    ]) {
        let text = project.read(file);
        for command in [
            "test -k first-leader --budget 1000 -o",
            "fuzz first-leader --seeds 1 -o",
            "run first-leader -o",
            "run first-leader --events",
            "report first-leader -o",
            "export svg first-leader -o",
            "shrink campaign/small --seed 1 --bug reads-locally --budget 1000 -o",
            "list faults -o",
            "schema -o",
        ] {
            let args = Vec::from_iter(command.split(' ').chain([file]));
            assert_contains(&project.run(&args, 2), "refusing to overwrite");
            assert_eq!(project.read(file), text, "{args:?}");
        }
    }
}

#[test]
fn result_in_any_format_can_be_written_again() {
    let project = project("foreign-again");
    let formats = ["human", "json", "ndjson", "junit", "csv", "markdown"];
    let runs = formats.map(|format| format!("run calm --vary nodes=3,5 --seeds 1 --format {format}"));
    let others = ["fuzz calm --seeds 1 --format json", "report calm", "export svg calm", "schema", "check"];
    let exports = ["export chrome-trace calm", "export ndjson calm", "export mermaid calm"];
    let documents = [
        "list faults --format json",
        "check --format json",
        "why calm --format json",
        "schema program --format json",
        "schema --format markdown",
        "schema program --format markdown",
        "schema machine",
        "schema store",
    ];
    for command in
        runs.iter().map(String::as_str).chain(others).chain(exports).chain(documents).chain(["list faults"])
    {
        project.run(&Vec::from_iter(command.split(' ').chain(["-o", "result"])), 0);
    }
}

#[test]
fn shrinking_a_regression_keeps_its_original() {
    let project = project("foreign-shrink");
    run_case(&project, FAILING_TEST);
    let file = project.regressions().remove(0);
    let text = project.read(&file);
    let original = file.replace(".json", ".original.json");
    project.write(&original, FOREIGN_TEXT);
    assert_contains(&project.run(&["shrink", &file, "-j1", "--budget", "20000"], 2), "cannot be kept");
    assert_eq!([project.read(&file), project.read(&original)], [&text, FOREIGN_TEXT]);
    fs::remove_file(project.path().join(&original)).unwrap();
    for _ in 0..2 {
        project.run(&["shrink", &file, "-j1", "--budget", "20000"], 0);
        assert_ne!(project.read(&file), text);
        assert_eq!(project.read(&original), text);
    }
    project.run(&["test", "-j1", "--regressions", "--bug", "votes-twice"], 1);
    project.run(&["test", "-j1", "--regressions"], 0);
}

#[test]
fn recording_keeps_the_mode_and_a_link() {
    let project = project("foreign-mode");
    let [link, file] = ["whitewater.toml", "real.toml"].map(|name| project.path().join(name));
    project.write("real.toml", "system = \"whitewater\"\n[profile.default]\nbudget = 1000\n");
    fs::remove_file(&link).unwrap();
    symlink(&file, &link).unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o600)).unwrap();
    let old_inode = file.metadata().unwrap().ino();
    project.try_run(&["test", "-j1", "--record-known-failures"]);
    assert_ne!(file.metadata().unwrap().ino(), old_inode, "the file was not written");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert!(link.is_symlink());
}
