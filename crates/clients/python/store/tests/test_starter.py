"""Checks that the command passes the starter, and fails it after each edit that plants a bug.

The variable WHITEWATER holds the path of the command.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

RUNS = 4


@unittest.skipUnless(sys.platform == "linux", "recording file operations needs Linux")
class StarterTest(unittest.TestCase):
    def check(self, code: int, *flags: str, old: str = "", new: str = "", buffering: int = -1) -> str:
        """Replaces `old` in wal.py, expects the exit code, and returns the report."""
        with tempfile.TemporaryDirectory() as folder:
            project = create_project(folder)
            source = project / "wal.py"
            self.assertIn(old, source.read_text())
            self.assertIn('.open("ab")', source.read_text())
            source.write_text(source.read_text().replace(old, new).replace('.open("ab")', f'.open("ab", {buffering})'))
            with (project / "whitewater.toml").open("a") as config:
                config.write(f"\n[profile.short]\nstore_runs = {RUNS}\n")
            command = [os.environ["WHITEWATER"], "test", "--profile", "short", *flags]
            done = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def test_starter_passes(self) -> None:
        self.check(0)

    def test_starter_fails_as_its_comment_says(self) -> None:
        self.check(1, "--only", "store/crash", old="os.fsync(file.fileno())")

    def test_missing_flush_is_found(self) -> None:
        self.check(1, "--only", "store/crash", old="self._file.flush()")

    def test_going_on_after_an_error_is_found(self) -> None:
        # A buffer keeps the rest of a failed write, so only a record that is larger than the buffer is torn.
        old = "self._file.close()\n            raise"
        report = self.check(1, "--only", "store/full-disk", old=old, new="raise", buffering=4096)
        self.assertIn("the store continues after an error", report)

    def test_refusal_names_the_line(self) -> None:
        report = self.check(1, "--only", "store/crash", old="line[:8] != _checksum(line[9:])", new="not line")
        self.assertRegex(report, r"at wal.py:\d+ in __init__")


def create_project(folder: str) -> Path:
    new = [os.environ["WHITEWATER"], "new", "wal", "--language", "python", "--kit", "store"]
    subprocess.run(new, cwd=folder, check=True, capture_output=True)
    return Path(folder, "wal")
