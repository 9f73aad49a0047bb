//! A test has one baseline and one set of regressions, however it is started.

use crate::common::{cli_command, stderr, stdout};
use crate::component::{ComponentProject, assert_contains};
use serde_json::Value;
use std::fs;
use std::process::Command;

const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/python");
const BASELINE: &str = "whitewater-baseline.json";
const ID: &str = "tests/test_raft.py::RaftTest::test_raft";
const RECORD: &str = "-k baseline-calm-three --record-baseline";
const FIND_BUG: &str = "-k first-leader --budget 1000 --no-shrink";

const TEST: &str = "import unittest\nfrom raft import Raft\nfrom whitewater_testing import assert_raft\n\n\
    class RaftTest(unittest.TestCase):\n    def test_raft(self):\n        assert_raft(Raft)\n";

/// A repository with a Raft in Python that never syncs while the file `broken` exists.
struct Repository(ComponentProject);

impl Repository {
    fn new(name: &str) -> Self {
        let project = ComponentProject::new(&format!("identity-{name}"));
        for folder in ["tests", "ci"] {
            fs::create_dir(project.path().join(folder)).unwrap();
        }
        let raft = fs::read_to_string(format!("{CLIENTS}/raft.py")).unwrap();
        let condition = format!(
            "None if __import__('os').path.exists({:?}) else self.sync()",
            project.path().join("broken")
        );
        for file in ["raft.py", "other.py"] {
            project.write(file, &raft.replace("self.sync()", &condition));
        }
        project.write("tests/test_raft.py", TEST);
        assert!(
            Command::new("git").args(["init", "-q"]).current_dir(project.path()).status().unwrap().success()
        );
        Self(project)
    }

    /// Runs `whitewater test` in a folder. The arguments are quoted as for a shell.
    #[track_caller]
    fn test(&self, folder: &str, args: &str, expected_exit: i32) -> String {
        let mut command = cli_command(&["test", "-j1"]);
        command.args(shlex::split(args).unwrap()).current_dir(self.0.path().join(folder));
        command.env("PYTHONPATH", format!("{}:{CLIENTS}", self.0.path().display()));
        let output = command.env("PYTHONDONTWRITEBYTECODE", "1").output().unwrap();
        assert_eq!(
            output.status.code(),
            Some(expected_exit),
            "{args}\n{}{}",
            stderr(&output),
            stdout(&output)
        );
        stdout(&output)
    }

    /// Records a baseline, and then a regression that fails.
    fn record(&self, folder: &str, args: &str) {
        _ = fs::remove_file(self.0.path().join("broken"));
        self.test(folder, &format!("{args} {RECORD}"), 0);
        self.0.write("broken", "");
        self.test(folder, &format!("{args} {FIND_BUG}"), 1);
    }

    /// Checks whether this start of the test runs the regression, and compares with the baseline.
    #[track_caller]
    fn assert_uses_records(&self, folder: &str, args: &str, is_expected: bool) {
        self.0.write("broken", "");
        self.test(folder, &format!("{args} --regressions"), if is_expected { 1 } else { 4 });
        // The scenarios of a baseline exist only with one. The bug makes them fail at once.
        self.test(
            folder,
            &format!("{args} -k baseline-calm-three --fail-fast --no-shrink --shard 1/20"),
            if is_expected { 1 } else { 4 },
        );
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.0.path().join(from), self.0.path().join(to)).unwrap();
    }

    fn baseline_keys(&self) -> Vec<String> {
        let file: Value = serde_json::from_str(&self.0.read(BASELINE)).unwrap();
        file["systems"].as_object().unwrap().keys().cloned().collect()
    }
}

#[test]
#[ignore = "slow"]
fn runner_test_has_the_same_records_however_it_is_started() {
    let repository = Repository::new("runner");
    let project = &repository.0;
    project.write(".gitignore", "*.*/\n");
    repository.record("", &format!("--program {ID}"));
    let status =
        Command::new("git").args(["status", "-uall", "--porcelain"]).current_dir(project.path()).output();
    assert_contains(
        &stdout(&status.unwrap()),
        "whitewater-regressions/by-test/tests.test_raft.RaftTest.test_raft/",
    );

    repository.assert_uses_records("tests", "--program test_raft.py::RaftTest::test_raft", true);
    project.write("ci/raft.toml", &format!("program = '../{ID}'\n"));
    repository.assert_uses_records("", "--project ci/raft.toml", true);
    project.write("whitewater.toml", &format!("program = './ci/../{ID}'\n"));
    repository.assert_uses_records("ci", "", true);
    repository.record("", "");
    assert_eq!(repository.baseline_keys().len(), 1);
    project.write("whitewater.toml", "program = 'python3 raft.py'\n");
    repository.assert_uses_records("", "", true);

    // Another test has none of them, but the successor of a renamed one has.
    project.write("tests/test_other.py", TEST);
    repository.assert_uses_records("", "--program tests/test_other.py::RaftTest::test_raft", false);
    fs::remove_file(project.path().join("whitewater.toml")).unwrap();
    project.write("tests/test_raft.py", &TEST.replace("def test_raft", "def test_raft_2"));
    repository.assert_uses_records("", &format!("--program {ID}_2"), true);
}

#[test]
#[ignore = "slow"]
fn records_of_a_project_in_another_folder_belong_to_its_test() {
    let repository = Repository::new("elsewhere");
    repository.0.write("ci/whitewater.toml", &format!("program = '../{ID}'\n"));
    repository.record("ci", "");
    repository.assert_uses_records("", &format!("--program {ID}"), true);
}

#[test]
#[ignore = "slow"]
fn each_project_file_has_its_own_records_and_keeps_them_after_an_edit() {
    let repository = Repository::new("projects");
    let project = &repository.0;
    project.write("a.toml", "program = 'python3 raft.py'\n");
    project.write("b.toml", "program = 'python3 other.py'\n");
    repository.record("", "--project a.toml");
    repository.assert_uses_records("", "--project b.toml", false);
    repository.assert_uses_records("", "--program 'python3 ./other.py'", false);
    repository.assert_uses_records("ci", "--program 'python3 ../raft.py'", true);
    project.write("a.toml", "\u{feff}# Edited.\r\nprogram = \"python3 -u ./raft.py\"\r\n");
    repository.assert_uses_records("ci", "--project ../a.toml", true);
    repository.rename("a.toml", "whitewater.toml");
    repository.assert_uses_records("", "", true);
    repository.rename("whitewater.toml", "a.toml");
    let baseline: Value = serde_json::from_str(&project.read(BASELINE)).unwrap();
    repository.record("", "--project b.toml");
    let both: Value = serde_json::from_str(&project.read(BASELINE)).unwrap();
    assert_eq!(repository.baseline_keys(), ["b.toml:program", "program"]);
    assert_eq!(both["systems"]["program"], baseline["systems"]["program"]);
}

#[test]
#[ignore = "slow"]
fn records_of_the_last_release_are_found() {
    let repository = Repository::new("released");
    let project = &repository.0;
    project.write("whitewater.toml", "program = 'python3 raft.py'\n");
    repository.record("", "");
    // That release kept a project's regressions at the top, and its baseline under `program` without an owner.
    let mut baseline: Value = serde_json::from_str(&project.read(BASELINE)).unwrap();
    baseline.as_object_mut().unwrap().remove("projects").unwrap();
    project.write(BASELINE, &baseline.to_string());
    project.write("whitewater.toml", &format!("program = '{ID}'\n"));
    repository.assert_uses_records("", &format!("--program {ID}"), true);

    // It named a test as it was typed.
    let name = "test_raft.RaftTest.test_raft";
    repository.rename("whitewater-regressions", "moved");
    fs::create_dir_all(project.path().join("whitewater-regressions/by-test")).unwrap();
    repository.rename("moved", &format!("whitewater-regressions/by-test/{name}"));
    project.write(BASELINE, &baseline.to_string().replace("\"program\":", &format!("\"{name}\":")));
    repository.assert_uses_records("", "", true);
}

#[test]
fn test_that_would_leave_out_the_users_code_is_an_error() {
    let repository = Repository::new("unnamed");
    let project = &repository.0;
    let quick = "-k first-leader --budget 1000";
    repository.test("", quick, 2);
    project.write("whitewater.toml", "# program = 'python3 raft.py'\n");
    repository.test("", quick, 2);
    project.run(&["fuzz", "first-leader", "--seeds", "1"], 2);
    for flag in ["--no-project", "--system whitewater"] {
        repository.test("", &format!("{quick} {flag}"), 0);
    }
    for line in ["regressions = 'tests/regresions'", "scenarios = ['senarios']"] {
        project.write("whitewater.toml", &format!("system = 'whitewater'\n{line}\n"));
        repository.test("", quick, 2);
        project.run(&["check"], 2);
    }
}

#[test]
fn new_names_its_test_in_the_project_file() {
    let project = ComponentProject::new("identity-new");
    project.write(".git", "");
    project.write("bank.py", "class Machine:\n  def apply(self): ...\n");
    project.run(&["new", "."], 0);
    project.write("whitewater.toml", &(project.read("whitewater.toml") + "[profile.ci]\nbudget = 1\n"));
    project.run(&["new", ".", "--kit", "raft"], 0);
    let text = project.read("whitewater.toml");
    let (keys, _) = text.split_once("[profile.ci]").unwrap();
    assert_contains(keys, "machine = \"test_whitewater_machine.py::test_machine\"\n");
    assert_contains(keys, "program = \"test_whitewater_raft.py::test_raft\"\n");
    assert_eq!(project.read(".gitignore"), "/reports\n");
}
