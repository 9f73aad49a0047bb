"""Checks that the command finds each planted bug with the right likely cause, and passes each correct machine.

The variable WHITEWATER holds the path of the command.
"""

from __future__ import annotations

import importlib.util
import json
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
STEPS_PER_RUN = 450
RUNS = 30

CLOCK = "depends on the local clock"
RANDOM = "map order or random numbers"
NOT_PRESERVED = "do not preserve the state"
NOT_ATOMIC = "not stored atomically"
APPLY_FAILS = "apply fails on a command"


class CommandCase(unittest.TestCase):
    script = HERE / "machines.py"

    def check(self, name: str, cause: str | None = None, old: str | None = None) -> None:
        """Expects a failure whose likely cause contains `cause`, or a pass if there is none."""
        command = [os.environ["WHITEWATER"], "test", "--format", "json", "--budget", str(RUNS * STEPS_PER_RUN)]
        for flag, machine in (("--machine", name), ("--old-machine", old)):
            if machine:
                command += [flag, shlex.join([sys.executable, str(self.script), machine])]
        env = {**os.environ, "PYTHONPATH": str(HERE.parents[1])}
        with self.subTest(name), tempfile.TemporaryDirectory() as folder:
            done = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 1 if cause else 0, done.stdout + done.stderr)
            if cause:
                causes = [failure["cause"] for failure in json.loads(done.stdout)["machine"]["failures"]]
                self.assertIn(cause, str(causes))


class PlainTest(CommandCase):
    def test_correct_machines_pass(self) -> None:
        for name in ("Background", "Files", "Database"):
            self.check(name)

    def test_nondeterminism_is_found(self) -> None:
        self.check("SetOrder", "order")
        self.check("Clock", CLOCK)
        self.check("NodeId", "the node's identity")
        self.check("Uuid", RANDOM)

    def test_snapshot_bugs_are_found(self) -> None:
        self.check("OmittedField", NOT_PRESERVED)
        self.check("IntegerKeys", NOT_PRESERVED)
        self.check("MergingRestore", "restore keeps state")
        self.check("LatePersist", "changes while later entries are applied")

    def test_durability_bugs_are_found(self) -> None:
        self.check("NoIndex", "applied twice")
        self.check("TwoFiles", NOT_ATOMIC)
        self.check("TwoTransactions", NOT_ATOMIC)

    def test_bugs_in_sqlite_machines_are_found(self) -> None:
        self.check("UnsyncedDatabase", "fsync is missing")
        self.check("DatedDatabase", CLOCK)
        self.check("LostIndex", NOT_PRESERVED)

    def test_shutdowns_and_leadership_are_checked(self) -> None:
        self.check("CommitsOnClose", "a shutdown inside a call")
        self.check("LeaderClears", "which node leads")

    def test_retry_and_invariant_are_checked(self) -> None:
        self.check("Retry", "a retry takes effect again")
        self.check("Invariant", "breaks the invariant")

    def test_upgrade_that_changes_a_rule_is_found(self) -> None:
        self.check("ChangedRule", "applies an old entry differently", old="Shelf")


class AsyncTest(CommandCase):
    script = HERE / "sessions.py"

    def test_async_machine_passes(self) -> None:
        self.check("Sessions")


class StarterTest(unittest.TestCase):
    def test_new_project_passes_and_fails_as_its_comment_says(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            new = [os.environ["WHITEWATER"], "new", "bank", "--language", "python", "--kit", "machine"]
            subprocess.run(new, cwd=folder, capture_output=True, check=True)
            source = Path(folder, "bank", "bank.py")
            test = [os.environ["WHITEWATER"], "test", "--budget", str(RUNS * STEPS_PER_RUN)]
            self.assertEqual(subprocess.run(test, cwd=source.parent, capture_output=True, check=False).returncode, 0)
            source.write_text(source.read_text().replace('self.deposited = saved["deposited"]', ""))
            self.assertEqual(subprocess.run(test, cwd=source.parent, capture_output=True, check=False).returncode, 1)


@unittest.skipUnless(importlib.util.find_spec("pysyncobj"), "pysyncobj is not installed")
class ConsumerTest(CommandCase):
    script = HERE / "consumers.py"

    def test_correct_consumers_pass(self) -> None:
        for name in ("Batteries", "Locks", "CustomSerializer"):
            self.check(name)

    def test_bugs_in_the_batteries_are_found(self) -> None:
        self.check("SetPop", "order")
        self.check("ListPop", APPLY_FAILS)

    def test_attribute_outside_the_snapshot_is_found(self) -> None:
        self.check("EarlyAttribute", NOT_PRESERVED)

    def test_deserializer_must_return_the_metadata(self) -> None:
        self.check("DropsMetadata", "restore fails")

    def test_dependence_on_the_leader_is_found(self) -> None:
        self.check("LeaderRounds", "which node leads")

    def test_new_method_needs_a_new_version(self) -> None:
        self.check("Versioned", old="Total")
        self.check("Renumbered", "the old build's snapshot", old="Total")
