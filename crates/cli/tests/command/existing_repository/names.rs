//! Choosing a type, and the user's names that clash with a test's or need quoting.

use super::{FSM, MACHINE_RS, repository};
use crate::component::assert_contains;

const MACHINE_PY: &str = "class Kv:\n  def apply(self): ...\n  def restore(self): ...\n";

#[test]
fn store_with_files_is_preferred_and_any_can_be_named() {
    let python = |name, more| format!("class {name}:\n  def append(s): {more}\n  def truncate(s): ...\n");
    let go =
        |name, more| format!("package a\nfunc (s *{name}) StoreLogs(l []*raft.Log) error {{\n\t{more}\n}}\n");
    let rust = |name, more| format!("impl {name} {{\n  fn append() {{ {more} }}\n  fn truncate() {{}}\n}}\n");
    for (file, text, other) in [
        ("a.py", python("MemoryStorage", "...") + &python("Real", "..."), "MemoryStorage"),
        ("a.py", python("Items", "...") + &python("Real", "sqlite3.connect(p)"), "Items"),
        ("a.go", go("InmemStore", "") + &go("Real", ""), "InmemStore"),
        ("src/lib.rs", rust("Items", "") + &rust("Real", "File::create(p)"), "Items"),
    ] {
        let project = repository("stores", &[(file, &text)]);
        let output = project.run(&["new", file, "--kit", "store"], 0);
        assert!(
            output.starts_with("found the") && output.lines().next().unwrap().contains("`Real`"),
            "{output}"
        );
        let command = output.lines().find_map(|line| line.split_once("for its test: whitewater ")).unwrap().1;
        let args = Vec::from_iter(command.split(' '));
        assert_contains(project.run(&args, 0).lines().next().unwrap(), other);
        assert_contains(&project.run(&args, 2), "already exists");
        assert_contains(&project.run(&["new", file, "--type", "Missing"], 2), "no type `Missing`");
    }
}

#[test]
fn go_test_always_has_one_launcher() {
    let own_test = "package kv\n\nfunc TestWhitewater(t *testing.T) {}\n\nvar (\n\tverbose, debug bool\n)\n";
    let second = "package kv\n\ntype machine struct{}\n\nfunc (m *machine) Restore(r io.Reader) error {}\n";
    let files = [
        ("a.go", FSM),
        ("b.go", second),
        ("c.go", "package kv\n\nfunc (m *machine) Apply(l *raft.Log) any {}\n"),
        ("whitewater_test.go", own_test),
    ];
    let project = repository("launcher", &files);
    assert_contains(&project.run(&["new", "a.go"], 0), "wrote whitewater2_test.go");
    assert_eq!(project.read("whitewater_test.go"), own_test);
    let launcher = project.read("whitewater2_test.go");
    for expected in ["func TestWhitewater2(", "debug2 \"runtime/debug\"", "debug2.ReadBuildInfo"] {
        assert_contains(&launcher, expected);
    }
    assert!(!project.run(&["new", "b.go"], 0).contains("needs no edits"));
    assert_contains(&project.read("whitewater_machine_machine_test.go"), "(t, machine2.Spec[*machine]{");
    project.write("whitewater_helpers_test.go", "package kv");
    assert_contains(
        &project.run(&["new", ".", "--kit", "store"], 2),
        "whitewater_helpers_test.go has a name",
    );
}

#[test]
fn launcher_that_would_hide_a_failure_is_bypassed() {
    let launcher = "//go:build slow\n\npackage kv\n\nconst whitewaterTests = \"whitewater_*_test.go\"\n\
        func TestWhitewater(t *testing.T) {}\n";
    let project = repository("hidden-launcher", &[("a.go", FSM), ("whitewater_test.go", launcher)]);
    assert_contains(&project.run(&["new", "."], 0), "test --machine whitewater_machine_test.go");
}

#[test]
fn any_python_file_is_imported() {
    for (file, expected) in [
        ("state-machine.py", "Kv = importlib.import_module(\"state-machine\").Kv"),
        ("async.py", "import_module(\"async\")"),
        ("2pc.py", "import_module(\"2pc\")"),
        ("kv.v2.py", "parent / \"kv.v2.py\""),
        ("kv.py", "from kv import Kv\n"),
    ] {
        let project = repository("python-import", &[(&format!("a b/{file}"), MACHINE_PY)]);
        assert_contains(&project.run(&["new", "."], 0), "-m pytest 'a b/test_whitewater_machine.py'\n");
        assert_contains(&project.read("a b/test_whitewater_machine.py"), expected);
    }
}

#[test]
fn folder_with_relative_imports_is_a_package() {
    let project =
        repository("python-namespace", &[("shop/kv.py", &format!("from .keys import KEYS\n{MACHINE_PY}"))]);
    project.run(&["new", "."], 0);
    assert_contains(&project.read("test_whitewater_machine.py"), "from shop.kv import Kv");
}

#[test]
fn python_test_goes_where_pytest_looks() {
    let config =
        "[tool.pytest.ini_options]\ntestpaths = [\n  \"checks\",\n]\npython_files = \"*_check.py\"\n";
    let project =
        repository("pytest", &[("kv.py", MACHINE_PY), ("checks/a", ""), ("pyproject.toml", config)]);
    assert_contains(&project.run(&["new", "."], 0), "pytest checks/whitewater_machine_check.py\n");
    let files = [("app/kv.py", MACHINE_PY), ("pytest.ini", "[pytest]\ntestpaths = checks\n")];
    assert_contains(&repository("pytest", &files).run(&["new", "."], 0), "to pytest's `testpaths`");
}

#[test]
fn template_does_not_hide_the_tested_type() {
    let project = repository(
        "hidden",
        &[("a.py", "class Store: ..."), ("src/lib.rs", &MACHINE_RS.replace("Kv", "Machine"))],
    );
    project.run(&["new", ".", "--type", "Store", "--kit", "store"], 0);
    assert_contains(&project.read("test_whitewater_store.py"), "from a import Store as YourStore\n");
    project.run(&["new", "."], 0);
    assert_contains(&project.read("src/whitewater_machine_test.rs"), "struct Check(super::Machine);");
    assert_contains(&project.run(&["new", "."], 2), "already exists");
}
