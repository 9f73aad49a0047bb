"""Checks `whitewater test` on variants of raft.py, with a one-line project file.

    python3 test_suite.py PATH_OF_WHITEWATER
"""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).parent


def check(old: str, new: str, scenario: str, code: int, expected: str, *flags: str) -> None:
    """Edits raft.py, runs one scenario of the suite, and checks the exit code and the output."""
    source = (HERE / "raft.py").read_text(encoding="utf-8")
    assert old in source, old
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(HERE / "whitewater.py", folder)
        Path(folder, "raft.py").write_text(source.replace(old, new), encoding="utf-8")
        program = json.dumps(shlex.join([sys.executable, "raft.py"]))
        Path(folder, "whitewater.toml").write_text(f"program = {program}\n", encoding="utf-8")
        command = [str(Path(sys.argv[1]).resolve()), "test", "-k", scenario, "--fail-fast", "--no-shrink"]
        command += flags
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
    assert ended.returncode == code and expected in ended.stdout, ended
    print(f"ok   test: {expected}")


DROPS_READS = """handle = Raft.request
    Raft.request = lambda self, command, read_only: None if read_only else handle(self, command, read_only)
    play(Raft"""

if __name__ == "__main__":
    # The bug of figure 8 needs small batches, so this fails only if the option is drawn.
    check("self.term_at(index) == self.term and self.is_majority", "self.is_majority", "small", 1, "older term")
    check('options=["', 'options=["cache_size", "', "reads", 0, "not tested: other values of cache_size;", "-v")
    check("play(Raft", "play(Raft", "calm-idle", 0, "declare `detects_empty_disk` (in Python, to `play`)", "-v")
    check("play(Raft", DROPS_READS, "reads", 3, "read did not complete")
    check("play(Raft", DROPS_READS, "reads", 3, "no run passed the recovery check", "--waive", "progress")
