"""Checks that interleaving runs changes no result, and hides no failure of the process.

    python3 test_slots.py PATH_OF_WHITEWATER

The first program is this file. It declares `slots`, and passes the events of each slot to a `raft.py` of its own.
The others are edited copies of `raft.py`, whose client interleaves runs itself.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
NONDETERMINISTIC = 6
TIMEOUT_NOTE = "repeated one at a time"


def play(mode: str) -> None:
    children: dict[int, subprocess.Popen[str]] = {}
    for line in sys.stdin:
        event = json.loads(line)
        [(name, fields)] = event.items()
        slot, more = fields.pop("slot", 0), fields.pop("more", False)
        if slot == 1 and name == "request":
            Path("interleaved").touch()
            if mode == "exits in one slot":
                sys.exit("heap corrupted")
            if mode == "chatters in one slot":
                print("{}")
            if mode == "is slow in one slot":
                time.sleep(60)
        if name == "start" and fields["luck"] % 8 == 0 and mode.startswith("exits on some seeds"):
            sys.exit("unlucky")
        if mode == "mixes":
            slot = 0
        if slot not in children:
            command = [sys.executable, str(HERE / "raft.py")]
            children[slot] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        child = children[slot]
        assert child.stdin and child.stdout
        print(json.dumps(event), file=child.stdin, flush=True)
        response = json.loads(child.stdout.readline())
        if name == "hello":
            response["slots"] = 0 if mode.endswith("alone") else 3
        print(json.dumps(response), flush=not more)


def fuzz(whitewater: Path, mode: str) -> tuple[bool, bool, Any]:
    """Returns whether runs were interleaved, whether there was a note about a timeout, and the report."""
    program = f'"{sys.executable}" "{Path(__file__).resolve()}" --play "{mode}"'
    command = [str(whitewater), "fuzz", "campaign/small", "--seeds", "8", "--set", "run_for=1s", "-j1", "--no-shrink"]
    with tempfile.TemporaryDirectory() as folder:
        command += ["--format", "json", "-q", "--program", program]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        return Path(folder, "interleaved").exists(), TIMEOUT_NOTE in done.stderr, json.loads(done.stdout)


def fuzz_edited(
    whitewater: Path, edits: dict[str, str], *arguments: str, subcommand: str = "fuzz"
) -> tuple[Any, list[str]]:
    """Returns the report and the shrunk capsules of a campaign on a copy of `raft.py`."""
    source = (HERE / "raft.py").read_text(encoding="utf-8")
    for old, new in edits.items():
        assert old in source, old
        source = source.replace(old, new)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "raft.py").write_text(source, encoding="utf-8")
        shutil.copy(HERE / "whitewater.py", folder)
        common = ["--format", "json", "-q", "--program", f'"{sys.executable}" raft.py']
        no_shrink = [] if subcommand == "run" else ["--no-shrink"]
        command = [str(whitewater), subcommand, *no_shrink, *common, *arguments]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        assert TIMEOUT_NOTE not in done.stderr, done.stderr
        report = json.loads(done.stdout)
        del report["env"]
        capsules = sorted(Path(folder).glob("reports/failures/*"))
        for capsule in capsules if report["exit"] == 1 else []:
            # A small budget ends the search, not the time limit that a campaign sets for programs.
            command = [str(whitewater), "shrink", str(capsule), "--budget", "15000", *common]
            subprocess.run(command, cwd=folder, capture_output=True, check=True)
        return report, [capsule.read_text(encoding="utf-8") for capsule in capsules]


def check_client(whitewater: Path) -> None:
    alone = {"interleave_runs=True": "interleave_runs=False"}
    snapshots = ["campaign/small", "--seeds", "40", "--set", 'system={"program":{"snapshot_every":3}}']
    interleaved = fuzz_edited(whitewater, {}, *snapshots, "-j1")
    assert interleaved[0]["exit"] == 0 and interleaved == fuzz_edited(whitewater, alone, *snapshots, "-j2")
    print("ok   the client keeps the nodes and snapshots of each slot apart")

    bug = {" and is_up_to_date": ""}
    for options in (["--fail-fast"], []):
        interleaved = fuzz_edited(whitewater, bug, "campaign/small", "--seeds", "16", *options, "-j1")
        assert interleaved[0]["exit"] == 1 and "shrunk_from" in interleaved[1][0], interleaved[0]["result"]
        assert interleaved == fuzz_edited(whitewater, bug | alone, "campaign/small", "--seeds", "16", *options, "-j2")
    print("ok   interleaving changes neither the first failure nor the shrunk one")

    shared = {"import Any": "import Any\nimport random", "(self.heartbeat)": "(self.heartbeat - random.randrange(999))"}
    assert fuzz_edited(whitewater, shared | alone, "campaign/small", "--seeds", "4", "-j1")[0]["exit"] == 0
    assert fuzz_edited(whitewater, shared, "campaign/small", "--seeds", "4", "-j1")[0]["exit"] == NONDETERMINISTIC
    print("ok   state that slots share is reported as nondeterminism")

    by_process = {"import Any": "import Any\nimport os", "(self.heartbeat)": "(self.heartbeat - os.getpid() % 999)"}
    report = fuzz_edited(whitewater, by_process, "-k", "calm", "--budget", "1", "-j1", subcommand="test")[0]
    assert report["exit"] == NONDETERMINISTIC, report["result"]
    for edits in (by_process, by_process | alone):
        report = fuzz_edited(whitewater, edits, "suite/calm-idle", "--seed", "1", "--twice", subcommand="run")[0]
        assert report["exit"] == NONDETERMINISTIC, report["result"]
    print("ok   a difference between processes is reported as nondeterminism")


def main(whitewater: Path) -> None:
    check_client(whitewater)
    _, _, alone = fuzz(whitewater, "alone")
    assert alone["exit"] == 0, alone["result"]
    for mode in ("interleaves", "is slow in one slot"):
        was_interleaved, noted, report = fuzz(whitewater, mode)
        assert noted == (mode != "interleaves"), mode
        assert was_interleaved and report["exit"] == 0, (mode, report["result"])
        assert report["scenarios"][0]["digest"] == alone["scenarios"][0]["digest"], mode
        print(f"ok   a program that {mode} has the same digest")
    for mode, evidence in {"exits in one slot": "heap corrupted", "chatters in one slot": "panicked"}.items():
        _, _, report = fuzz(whitewater, mode)
        assert report["exit"] == NONDETERMINISTIC and evidence in json.dumps(report), (mode, report["result"])
        print(f"ok   a program that {mode} fails, although no run does alone")
    first, second = (fuzz(whitewater, mode)[2] for mode in ("exits on some seeds", "exits on some seeds, alone"))
    assert first["exit"] == second["exit"] == 1, (first["result"], second["result"])
    assert first["scenarios"][0]["digest"] == second["scenarios"][0]["digest"]
    print("ok   an exit is blamed on the same seeds as without slots")
    _, _, mixed = fuzz(whitewater, "mixes")
    assert mixed["exit"] != 0 or mixed["scenarios"][0]["digest"] == alone["scenarios"][0]["digest"], mixed["result"]
    print("ok   a program that mixes up its slots gets no false pass")


if __name__ == "__main__":
    if sys.argv[1] == "--play":
        play(sys.argv[2])
    else:
        main(Path(sys.argv[1]).resolve())
