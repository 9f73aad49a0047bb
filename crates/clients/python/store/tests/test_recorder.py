"""Checks the recorder on system calls that safe Rust cannot make. WHITEWATER holds the path of the command."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

# The variant, a scenario, `store_runs`, the exit code, and a part of the report.
CASES = [
    ("mapped", "failed-fsync", 1, 0, "PASSED"),
    ("repeats_msync", "failed-fsync", 1, 1, "is lost after a failed fsync"),
    ("clears_mapping", "crash", 1, 1, "is lost after a kill"),
    ("repeats_synchronous_write", "failed-fsync", 1, 0, "PASSED"),
    ("has_fallbacks", "crash", 1, 0, "not tested: io_uring"),
    ("has_fallbacks", "full-disk", 1, 0, "1 run passed"),
    ("overrides_append", "crash", 1, 0, "PASSED"),
    ("waits_for_pipe", "crash", 1, 0, "PASSED"),
    ("trusts_reservation", "full-disk", 18, 0, "PASSED"),
    ("syncs_other_file_system", "crash", 1, 1, "is lost after a power failure"),
]


@unittest.skipUnless(sys.platform == "linux", "recording file operations needs Linux")
class RecorderTest(unittest.TestCase):
    def test_only_broken_stores_fail(self) -> None:
        for variant, scenario, runs, code, text in CASES:
            store = shlex.join([sys.executable, str(Path(__file__).resolve().with_name("unusual_store.py")), variant])
            command = [os.environ["WHITEWATER"], "test", "-v", "-k", f"store/{scenario}", "--store", store, "--no-shrink"]
            with self.subTest(variant), tempfile.TemporaryDirectory() as folder:
                Path(folder, "whitewater.toml").write_text(f"[profile.default]\nstore_runs = {runs}\n")
                done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
                self.assertEqual(done.returncode, code, done.stdout + done.stderr)
                self.assertIn(text, done.stdout)
