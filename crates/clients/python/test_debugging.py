"""Checks that log output reaches its step, and that `--pause-at` stops in pdb with the timeouts off.

    python3 test_debugging.py PATH_OF_WHITEWATER
"""

from __future__ import annotations

import json
import os
import pty
import select
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PROGRAM = """
import logging
from raft import Raft
from whitewater import play

class Noisy(Raft):
    def started(self):
        logging.warning("starting %d", self.id)
        print("no newline", end="")
        super().started()

play(Noisy)
"""
RUN = ["election/first-leader", "--set", "nodes=3", "--program", f'"{sys.executable}" noisy.py']

LONGER_THAN_TIMEOUTS = 5.7
"""In seconds. The client allows a step 4, and Whitewater 5."""


def check_log_lines(whitewater: str) -> None:
    output = subprocess.check_output([whitewater, "export", "ndjson", *RUN])
    events = [json.loads(line) for line in output.splitlines()]
    assert any("log_lines" in event for event in events)
    for event in events:
        is_start = event.get("what") == "started"
        expected = [f"WARNING:root:starting {event['node'][1:]}", "no newline"] if is_start else None
        assert event.get("log_lines") == expected, event


def read_until(terminal: int, expected: str) -> str:
    output = ""
    while expected not in output:
        try:
            chunk = os.read(terminal, 4096) if select.select([terminal], [], [], 60)[0] else b""
        except OSError:
            chunk = b""
        assert chunk, f"expected {expected!r} in {output!r}"
        output += chunk.decode(errors="replace")
    return output


def check_pdb(whitewater: str, step: int, handler: str, wait: float, command: bytes) -> None:
    process, terminal = pty.fork()
    if process == 0:
        os.execv(whitewater, [whitewater, "replay", *RUN, "--pause-at", str(step)])
    output = read_until(terminal, "(Pdb) ")
    assert f"{handler}()" in output, output
    os.write(terminal, b"p f'Paused before step %d: n{self.id}'\n" % step)
    assert read_until(terminal, "(Pdb) ").split("'")[-2] in output, output
    time.sleep(wait)
    os.write(terminal, command)
    output += read_until(terminal, "no violation")
    assert output.count("Paused before") == 1 and "starting 3" in output, output
    assert os.waitpid(process, 0)[1] == 0
    os.close(terminal)


def main() -> None:
    whitewater = str(Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory() as folder:
        for name in ("whitewater.py", "raft.py"):
            shutil.copy(Path(__file__).with_name(name), folder)
        os.chdir(folder)
        Path("noisy.py").write_text(PROGRAM, encoding="utf-8")
        check_log_lines(whitewater)
        check_pdb(whitewater, 2, "started", LONGER_THAN_TIMEOUTS, b"c\n")
        check_pdb(whitewater, 12, "message", 0, b"q\n")
    print("ok   log lines and pdb")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main()
