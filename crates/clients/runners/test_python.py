import sys

import pytest

TEST = "tests/test_whitewater_machine.py"
BUG = ("self.deposited = saved", "_ = saved")


@pytest.fixture
def bank(repository):
    repository.write("pyproject.toml", "")
    repository.write("tests/__init__.py", "")
    repository.write("shop/__init__.py", "")
    repository.copy("python/machine/starter/bank.py", "shop/bank.py")
    repository.changes()
    assert "`Bank` in shop/bank.py" in repository.run("python -m whitewater new .")
    assert repository.changes() == [".gitignore", TEST, "whitewater.toml"]
    repository.complete(TEST, 'return {"op": "deposit", "account": random.choice("ab"), "amount": 1}')
    repository.changes()
    return repository


def test_failure_is_shrunk_saved_and_replayed(bank):
    assert "PASSED state machine Bank" in bank.run("pytest -s", folder="tests")
    assert bank.changes() == []
    bank.edit("shop/bank.py", *BUG)
    report = bank.run("pytest", 1)
    assert "a snapshot and a restore do not preserve the state" in report
    assert "the saved steps still fail" in bank.run("whitewater test --regressions", 1, "shop")
    assert "deposited" in bank.run(bank.replay_command(report), 1)
    assert "the saved steps still fail" in bank.run("pytest", 1, WHITEWATER_ARGS="--regressions")
    bank.edit("shop/bank.py", *reversed(BUG))
    assert "1 regression" in bank.run("pytest -s")


def test_pdb_stops_in_the_machine_without_a_timeout(bank):
    bank.edit("shop/bank.py", *BUG)
    replay = bank.replay_command(bank.run("pytest", 1))
    typed = "break Bank.restore\ncontinue\np __import__('select').select([], [], [], 1.5) and 6 * 7\nclear 1\ncontinue\n"
    session = bank.run(f"{replay} --step-timeout 1s --debugger pdb", 1, typed=typed)
    assert "restore()" in session
    assert "(Pdb) 42" in session


def test_missing_command_fails_with_advice(bank):
    assert "install Whitewater's wheel" in bank.run("pytest", 1, WHITEWATER="missing")


def test_each_parameter_has_its_own_machine_and_regressions(bank):
    bank.write("pyproject.toml", "[tool.pytest.ini_options]\naddopts = '-n 1 --cov=shop --timeout 300 -m fast'")
    setup = (
        'import pytest\n@pytest.mark.parametrize("variant", ["a b", "a/b"])\n'
        "def test_machine(variant, monkeypatch, capfd):\n"
        '    if variant == "a/b": monkeypatch.setattr(Bank, "restore", lambda self, data: None)'
    )
    bank.edit(TEST, "def test_machine():", setup)
    for _ in range(2):
        assert "1 failed, 1 passed" in bank.run("pytest -m ''", 1)


def test_second_call_is_refused(bank):
    bank.edit(TEST, "assert_machine(Bank", "for _ in range(2): assert_machine(Bank")
    assert "calls Whitewater twice" in bank.run("pytest", 1)


def test_unittest_needs_no_pytest(bank):
    bank.write("pytest.py", "raise ModuleNotFoundError")
    bank.edit(TEST, "def test_machine():", "import unittest\nclass Case(unittest.TestCase):\n  def test_machine(self):")
    assert "PASSED" in bank.run("python -m unittest")
    check = "def check(bank):\n      with self.subTest(): self.assertEqual(bank.deposited, 0)\n    "
    bank.edit(TEST, "assert_machine(Bank, command", check + "assert_machine(Bank, command, invariant=check")
    assert "1 != 0" in bank.run("python -m unittest", 1)


def test_serve_at_import_does_not_abort_pytest(repository):
    repository.write("test_old.py", "from whitewater_machine import serve\nserve(dict, lambda random, _: 1)")
    assert "call whitewater_testing.assert_machine" in repository.run("pytest", 2)


def test_raft(repository):
    repository.copy("python/raft.py", "raft.py")
    imports = "from raft import Raft\nfrom whitewater_testing import assert_raft\n"
    repository.write("test_raft.py", imports + "def test_raft(): assert_raft(Raft)")
    repository.env["WHITEWATER_ARGS"] = "--only small --budget 100000 --no-shrink"
    assert "PASSED" in repository.run("pytest -s")
    repository.edit("raft.py", "self.sync()", "pass")
    report = repository.run("pytest", 1)
    assert "acknowledged_means_kept" in report
    repository.run(repository.replay_command(report), 1)


def test_old_release_imports_its_own_checkout(repository):
    imports = "from raft import Raft\nfrom whitewater_testing import assert_raft\n"
    for root in ("", "old/"):
        repository.copy("python/raft.py", f"{root}src/raft.py")
        repository.write(f"{root}pyproject.toml", "")
        repository.write(f"{root}tests/test_raft.py", imports + "def test_raft(): assert_raft(Raft)")
    repository.write("whitewater.toml", 'old_program = "old/tests/test_raft.py::test_raft"')
    repository.env.update(WHITEWATER_ARGS="--only upgrade-mixed --budget 200000 --no-shrink", PYTHONPATH="src")
    assert "PASSED" in repository.run("pytest -s tests")
    repository.edit("src/raft.py", "try_from", "hint")
    assert "the upgrade matters" in repository.run("pytest tests", 1)


@pytest.mark.skipif(sys.platform != "linux", reason="the recorder needs Linux")
def test_store(repository):
    repository.copy("python/store/starter/wal.py", "wal.py")
    repository.copy("python/store/starter/store_check.py", "test_store.py")
    repository.write("whitewater.toml", "profile.default.store_runs = 4")
    repository.env["WHITEWATER_ARGS"] = "--only store/crash --no-shrink"
    assert "PASSED log store wal" in repository.run("pytest -s")
    repository.edit("wal.py", "os.fsync(", "id(")
    assert "power failure" in repository.run("pytest", 1)


def test_options_reach_the_children_and_the_replay(bank):
    bank.write("conftest.py", "def pytest_addoption(parser): parser.addoption('--variant')")
    setup = '(request):\n    if request.config.getoption("variant"): Bank.restore = lambda self, data: None'
    bank.edit(TEST, "():", setup)
    report = bank.run("pytest -v --variant broken tests -n 1", 1)
    bank.run(f"env {bank.replay_command(report)}", 1)


def test_interpreter_options_reach_the_children(bank):
    bank.edit(TEST, "():", "():\n    if not __debug__: Bank.restore = lambda self, data: None")
    assert "PYTHONOPTIMIZE=1" in bank.run("python -O -m pytest", 1)
    # pytest itself does not start with this option.
    settings = "import whitewater_testing; print(whitewater_testing._interpreter_settings())"
    assert "'PYTHON_LAZY_IMPORTS': 'all'" in bank.run(f"python -X lazy_imports=all -c '{settings}'")
    assert "not tested: setup that reads the value of -k" in bank.run("pytest -s -k machine")


def test_known_failure_belongs_to_one_test(bank):
    bank.write("whitewater.toml", "profile.default = { machine_runs = 20, skip = ['machine/long-log', 'machine/clock'] }")
    bank.edit(TEST, "def test_machine():", "def test_other(): test_machine()\ndef test_machine():")
    assert "2 skipped" in bank.run("pytest", WHITEWATER_ARGS="--regressions")
    bank.edit("shop/bank.py", *BUG)
    bank.run("pytest -k other", WHITEWATER_ARGS="--record-known-failures -j 1")
    assert "1 failed, 1 passed" in bank.run("pytest", 1, WHITEWATER_ARGS="--no-shrink -j 1")


def test_asyncio_raft_reports_its_failure_while_it_runs(repository):
    repository.copy("python/aio/udp_raft.py", "udp_raft.py")
    repository.copy("../cli/templates/tests/asyncio-raft.py.txt", "test_raft.py")
    repository.edit("test_raft.py", "IMPORT", "from udp_raft import Raft")
    repository.complete(
        "test_raft.py",
        "self.raft = Raft(self.id, self.peers, self.storage, self.applied); await self.raft.listen(self.address)",
        "self.raft.propose(command)",
        "it = self.raft; return State(it.term, it.role, it.voted_for, it.log, it.commit_index)",
        "assert_asyncio_raft(Check, max_election_timeout=3)",
    )
    repository.env["WHITEWATER_ARGS"] = "--only small --budget 100000 --no-shrink -j 1 -v"
    assert "not tested: a missing fsync" in repository.run("pytest -s")
    repository.edit("udp_raft.py", " and is_up_to_date", "")
    live, _, summary = repository.run("pytest -s", 1).partition("= FAILURES =")
    assert "leader_completeness" in live
    repository.run(repository.replay_command(live), 1)
    assert "leader_completeness" in summary
    assert repository.replay_command(live) not in summary
