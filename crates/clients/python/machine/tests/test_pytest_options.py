"""Checks that the user's own options of pytest have the same values in Whitewater's child processes.

The variable WHITEWATER holds the path of the command.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CLIENT = Path(__file__).resolve().parents[2]
CONFTEST = """
def pytest_addoption(parser):
    for name in "--log-store --cache-mode --timeout --reruns --data --input --offset --from-file --from-ini".split():
        parser.addoption(name)
    parser.addoption("--trace-calls", "-T", action="store_true")
    parser.addoption("--pair", nargs=2)
    parser.addoption("--sizes", nargs="+")
"""
# The machine fails with the values that its process has.
TEST = """
import pathlib
from whitewater_testing import assert_machine

class Machine:
    def apply(self, command): pass
    def snapshot(self): return b""
    def restore(self, data): pass

def test_options(pytestconfig):
    def new():
        names = "log_store cache_mode timeout reruns data offset from_file from_ini trace_calls pair sizes".split()
        values = [*map(pytestconfig.getoption, names), pathlib.Path(pytestconfig.getoption("input")).read_text()]
        pathlib.Path(__file__).with_name("seen").write_text(repr(values))
        raise ValueError("started")
    assert_machine(new, lambda random, _: 1)
"""
ARGUMENTS = (
    "--log-store=disk --cache-mode off -vk options -T --timeout 5 --reruns 2 --data unit --input=../input --offset -1 "
    "@arguments --tb short --pair a unit unit --sizes 1 2 --deselect other"
)
VALUES = ["disk", "off", "5", "2", "unit", "-1", "a b", "top", True, ["a", "unit"], ["1", "2"], "text"]


@unittest.skipUnless(shutil.which("pytest"), "pytest is not installed")
class OptionsTest(unittest.TestCase):
    def test_options_reach_the_children_and_the_replay(self) -> None:
        files = {
            ".git/HEAD": "",
            "pytest.ini": "[pytest]\naddopts = --from-ini=top",
            "conftest.py": CONFTEST,
            "input": "text",
            "tests/arguments": "--from-file\na b\n",
            "tests/unit/pytest.ini": "",
            "tests/unit/test_options.py": TEST,
        }
        env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        env.update(PYTHONPATH=str(CLIENT), WHITEWATER_ARGS="-j 1 --budget 450 --no-shrink --only replicas")
        # An installed plugin could own `--timeout`.
        env.update(PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
        with tempfile.TemporaryDirectory() as folder:
            for name, text in files.items():
                Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
                Path(folder, name).write_text(text)
            seen = Path(folder, "tests/unit/seen")
            # With `.`, the parent takes the configuration at the top.
            command = ["pytest", *shlex.split(ARGUMENTS), "."]
            done = subprocess.run(command, cwd=f"{folder}/tests", env=env, capture_output=True, text=True, check=False)
            self.assertEqual(seen.read_text() if seen.exists() else done.stdout + done.stderr, repr(VALUES))

            seen.unlink()
            replay = [line for line in done.stdout.splitlines() if " replay " in line][-1]
            env["WHITEWATER_PYTHON"] = str(Path(str(shutil.which("pytest"))).with_name("python3"))
            env["PATH"] = os.pathsep.join([os.path.dirname(env["WHITEWATER"]), env["PATH"]])
            subprocess.run(["env", *shlex.split(replay)], cwd=folder, env=env, capture_output=True, check=False)
            self.assertEqual(seen.read_text(), repr(VALUES))
