"""Checks that interleaving runs changes no result, even if the process fails meanwhile.

    python3 test_slots.py PATH_OF_WHITEWATER

The program is this file. It declares `slots`, and passes the events of each slot to a `raft.py` of its own.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent


def play(mode: str) -> None:
    children: dict[int, subprocess.Popen[str]] = {}
    for line in sys.stdin:
        event = json.loads(line)
        [(name, fields)] = event.items()
        slot, more = fields.pop("slot", 0), fields.pop("more", False)
        if slot == 1 and name == "request":
            Path("interleaved").touch()
            if mode == "exits":
                return
            if mode == "chatters":
                print("{}")
        if mode == "mixes":
            slot = 0
        if slot not in children:
            command = [sys.executable, str(HERE / "raft.py")]
            children[slot] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        child = children[slot]
        assert child.stdin and child.stdout
        print(json.dumps(event), file=child.stdin, flush=True)
        response = json.loads(child.stdout.readline())
        if name == "hello" and mode != "alone":
            response["slots"] = 3
        print(json.dumps(response), flush=not more)


def fuzz(whitewater: Path, mode: str) -> tuple[bool, bool, Any]:
    """Returns whether runs were interleaved, whether there was a warning about that, and the report."""
    program = f'"{sys.executable}" "{Path(__file__).resolve()}" --play {mode}'
    command = [str(whitewater), "fuzz", "campaign/small", "--seeds", "8", "--set", "run_for=1s", "-j1", "--no-shrink"]
    with tempfile.TemporaryDirectory() as folder:
        command += ["--format", "json", "-q", "--program", program]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        return Path(folder, "interleaved").exists(), "during interleaved runs" in done.stderr, json.loads(done.stdout)


def main(whitewater: Path) -> None:
    _, _, alone = fuzz(whitewater, "alone")
    assert alone["exit"] == 0, alone["result"]
    for mode in ("interleaves", "exits", "chatters"):
        was_interleaved, warned, report = fuzz(whitewater, mode)
        assert warned == (mode != "interleaves"), mode
        assert was_interleaved and report["exit"] == 0, (mode, report["result"])
        assert report["scenarios"][0]["digest"] == alone["scenarios"][0]["digest"], mode
        print(f"ok   a program that {mode} has the same digest")
    _, _, mixed = fuzz(whitewater, "mixes")
    assert mixed["exit"] != 0 or mixed["scenarios"][0]["digest"] == alone["scenarios"][0]["digest"], mixed["result"]
    print("ok   a program that mixes up its slots gets no false pass")


if __name__ == "__main__":
    if sys.argv[1] == "--play":
        play(sys.argv[2])
    else:
        main(Path(sys.argv[1]).resolve())
