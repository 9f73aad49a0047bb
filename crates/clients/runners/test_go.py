import shutil
import sys

import pytest

# What the adapter needs of hashicorp/raft cannot be downloaded in every CI, so these machines use no library.
COUNTER = """package store

import "example.test/one"

type counter struct{ total byte }

func newCounter() *counter { return &counter{} }

func (c *counter) Apply()              { c.total += one.Value }
func (c *counter) Snapshot() []byte    { return []byte{c.total} }
func (c *counter) Restore(data []byte) { c.total = data[0] }
"""
BUG = ("c.total = data[0]", "c.total += data[0]")
TEST = "lib/store/whitewater_machine_test.go"
USES_ONE = "require example.test/one v0.0.0\n\nreplace example.test/one => ../one\n"
IGNORE = "//go:build ignore\n\n"


@pytest.fixture
def module(repository, require):
    require("go")
    repository.env.update(GOPROXY="off")
    # This language version has no generics, which the client needs.
    repository.write("one/go.mod", "module example.test/one\n\ngo 1.16\n")
    repository.write("one/one.go", "package one\n\nconst Value = 1\n")
    repository.write("lib/go.mod", "module example.test/lib\n\ngo 1.16\n\n" + USES_ONE)
    return repository


@pytest.fixture
def counter(module):
    module.write("lib/store/counter.go", COUNTER)
    module.changes()
    assert "cd lib && go test ./store" in module.run("whitewater new .")
    assert module.changes() == ["lib/.gitignore", TEST, "lib/store/whitewater_test.go", "lib/whitewater.toml"]
    module.complete(
        TEST,
        'return []byte("whitewater/add")',
        "for range entries { m.Apply(); respond(nil) }",
        "d := m.Snapshot(); return machine.Snapshot{Persist: func(w io.Writer) error { _, e := w.Write(d); return e }}, nil",
        "d, err := io.ReadAll(data); if err == nil { m.Restore(d) }; return err",
    )
    module.changes()
    return module


@pytest.mark.parametrize("layout", ["go mod tidy", "go mod vendor", "go work init . ../one"])
def test_bug_fails_go_test_after_a_pass(counter, layout):
    counter.run(layout, folder="lib")
    counter.changes()
    assert "PASSED state machine" in counter.run("go test -v ./...", folder="lib")
    assert counter.changes() == []
    # The linker drops this method from the launcher's executable, so Go would reuse the cached result.
    counter.edit("lib/store/counter.go", *BUG)
    report = counter.run("go test -v ./...", 1, folder="lib")
    assert ": whitewater/add" in counter.run(counter.replay_command(report), 1, folder="lib")
    assert "the saved steps still fail" in counter.run("go test ./...", 1, "lib", WHITEWATER_ARGS="--regressions")


def test_module_and_its_importers_work_as_before(counter):
    shutil.copytree(f"{sys.prefix}/share", counter.folder / "lib/venv/share")
    counter.write("lib/venv/.gitignore", "*")
    for command in ("go mod tidy", "go vet ./...", "go install ./..."):
        counter.run(command, folder="lib")
    assert counter.changes() == []
    counter.write("app/go.mod", "module example.test/app\n\ngo 1.19\n\n" + USES_ONE + USES_ONE.replace("one", "lib"))
    counter.write("app/main.go", 'package main\n\nimport _ "example.test/lib/store"\n\nfunc main() {}\n')
    for command in ("go mod tidy", "go mod vendor", "go install ."):
        counter.run(command, folder="app", GOBIN=str(counter.folder / "bin"))


def test_missing_command_and_second_call_fail(counter):
    assert "install Whitewater's wheel" in counter.run("go test ./...", 1, "lib", WHITEWATER="missing")
    counter.edit(TEST, "(t *testing.T) {", "(t *testing.T) { serve(t); serve(t) }\nfunc serve(t *testing.T) {")
    assert "calls Whitewater twice" in counter.run("go test ./...", 1, "lib")


def test_delve_stops_in_the_machine(counter, require):
    require("dlv")
    counter.edit("lib/store/counter.go", *BUG)
    replay = counter.replay_command(counter.run("go test ./...", 1, "lib"))
    typed = "break counter.go:11\ncontinue\nprint len(data) + 41\nquit\n"
    assert "(dlv) 42" in counter.run(f"{replay} --debugger dlv", 1, "lib", typed, TERM="dumb")


def test_store(module):
    module.edit("lib/go.mod", "1.16", "1.19")
    module.copy("go/store/starter/wal.go", "lib/wal.go")
    module.run("whitewater new lib --kit store")
    module.copy("go/store/starter/store_test.go", "lib/whitewater_store_test.go")
    module.edit("lib/whitewater_store_test.go", "package wal", IGNORE + "package wal")
    module.write("lib/whitewater.toml", "profile.default.store_runs = 4")
    module.env["WHITEWATER_ARGS"] = "--only store/crash --no-shrink"
    assert "PASSED log store wal" in module.run("go test -v", folder="lib")
    module.edit("lib/whitewater_store_test.go", "// Truncate does", "func (check) Sync() error { return nil }\n//")
    assert "power failure" in module.run("go test", 1, "lib")


def test_new_project_is_not_skipped(module):
    module.run("whitewater new starter --kit store --language go")
    assert "PASSED log store" in module.run("go test -v", 0, "starter", WHITEWATER_ARGS="--budget 1 -k store/crash")


def test_raft(module):
    module.write("lib/go.mod", "module starter\n\ngo 1.25\n")
    module.write("lib/main.go", "package main\n\nfunc main() {}\n")
    for name in ("raft", "election", "replication"):
        module.copy(f"go/starter/raft/{name}.go", f"lib/raft/{name}.go")
    module.run("whitewater new lib/main.go --kit raft")
    module.env["WHITEWATER_ARGS"] = "--only small --budget 100000 --no-shrink"
    assert "TODO: start a node" in module.run("go test", 1, "lib")
    shutil.rmtree(module.folder / "lib/whitewater-regressions", ignore_errors=True)
    test = "lib/whitewater_raft_test.go"
    module.copy("go/starter/main.go", test)
    module.edit(test, "package main", f'\n{IGNORE}package main\n\nimport "testing"')
    module.edit(test, "func main()", "func TestRaft(*testing.T)")
    assert "PASSED" in module.run("go test -v", folder="lib")
    module.edit(test, "Vote: state.VotedFor, ", "")
    module.run(module.replay_command(module.run("go test", 1, "lib")), 1, "lib")


def test_net_rpc_raft_streams_its_progress_before_the_report(module):
    module.write("lib/go.mod", "module example\n\ngo 1.25\n")
    for name in ("raft", "election", "replication"):
        module.copy(f"go/starter/raft/{name}.go", f"lib/{name}.go")
    for name in ("server", "disk"):
        module.copy(f"go/netrpc/example/{name}.go", f"lib/{name}.go")
    assert "found the net/rpc Raft `Node`" in module.run("whitewater new ./lib")
    module.complete(
        "lib/whitewater_raft_test.go",
        "s, _ := Serve(node.Index+1, node.Addresses, node.Storage, netrpc.ApplyChannel[string](node)); return s.node",
        "rf.Propose(command)",
    )
    module.env["WHITEWATER_ARGS"] = "--only small --budget 20000 --no-shrink"
    assert "PASSED" in module.run("go test -v", folder="lib")
    module.edit("lib/disk.go", ", state.VotedFor)", ", 0)")
    streamed, report = module.run("go test -v", 1, "lib").split("paths start at")
    # The command announces failures on the same stream, but not in a campaign as short as this.
    assert "Testing program" in streamed
    assert "votedFor is none" in report


def test_build_tags_and_soft_errors_are_not_lost(counter):
    counter.write("lib/store/slow.go", "package store\n\nvar isFast bool\n")
    counter.write("lib/store/fast.go", "//go:build fast\n\npackage store\n\nfunc init() { isFast = true }\n")
    counter.edit(TEST, "m.Apply();", 'm.Apply(); if isFast { t.Error("too fast") };')
    assert "SKIP" in counter.run("go test -v ./...", 0, "lib", WHITEWATER_ARGS="--regressions")
    report = counter.run("go test -tags fast ./...", 1, "lib")
    assert "too fast" in counter.run(f"env {counter.replay_command(report)}", 1, "lib")


@pytest.mark.parametrize(
    "flags",
    [
        "-args -mode -test.x -mode \"it's fast\" -test.v",
        "-count=1 -test-mode=fast",
        "-ldflags '-X \"example.test/lib/store.linked=so fast\"'",
    ],
)
def test_own_flags_reach_the_children_and_the_replay(counter, flags):
    variables = 'var mode, testMode, linked = flag.String("mode", "", ""), flag.String("test-mode", "", ""), ""'
    counter.write("lib/store/flags_test.go", f'package store\n\nimport "flag"\n\n{variables}\n')
    is_set = '*mode == "it\'s fast" || *testMode == "fast" || linked == "so fast"'
    counter.edit(TEST, "m.Apply();", f'm.Apply(); if {is_set} {{ panic("too fast") }};')
    report = counter.run(f"go test ./store {flags}", 1, "lib")
    assert "too fast" in counter.run(f"env {counter.replay_command(report)}", 1, "lib")
