"""Measures log store tests on the example's write-ahead log, and prints a report in Markdown.

Usage: stores.py path/to/whitewater path/to/wal
"""

from __future__ import annotations

import ctypes
import json
import os
import platform
import re
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

REPEATS = 5
PR_SET_CHILD_SUBREAPER = 36
BUGS_FILE = Path(__file__).resolve().parents[2] / "store/examples/wal/bugs.rs"


@dataclass(frozen=True)
class Measurement:
    results: dict[str, Any]
    cpu_seconds: float
    seconds: float


def measure(whitewater: str, store: str, *options: str) -> Measurement:
    with tempfile.TemporaryDirectory() as folder:
        command = [whitewater, "test", "--no-project", "--store", store, "--format", "json", *options]
        before, start = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
        output = subprocess.run(command, cwd=folder, capture_output=True, check=False).stdout
        seconds = time.monotonic() - start
        reap_orphans()
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu_seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return Measurement(json.loads(output)["store"], cpu_seconds, seconds)


def reap_orphans() -> None:
    try:
        while True:
            os.wait()
    except ChildProcessError:
        pass


def bug_row(whitewater: str, wal: str, bug: str) -> str:
    measurement = measure(whitewater, f"{wal} {bug}")
    results = measurement.results
    failed_runs = sum(scenario["failed"] for scenario in results["scenarios"])
    if results["failures"]:
        failure = max(results["failures"], key=lambda failure: failure["runs"])
        outcome, steps = failure["heading"], failure["steps"]
    else:
        outcome, steps = "; ".join(f"warning: {text}" for text in results["evidence"]["warnings"]) or "NOT FOUND", ""
    return f"| `{bug}` | {outcome} | {failed_runs} | {steps} | {measurement.seconds:.1f} |"


def main() -> None:
    whitewater, wal = (os.path.abspath(path) for path in sys.argv[1:3])
    # A store process that is killed with its shell would otherwise be reaped by init, and its CPU time not counted.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    runs = [measure(whitewater, wal, "-j", "1") for _ in range(REPEATS)]
    states = runs[0].results["evidence"]["crash_states"]
    rates = [states / run.cpu_seconds for run in runs]
    print(f"""# Log store tests

`make bench-stores` runs the default profile on [a write-ahead log](../crates/store/examples/wal), in `dist` builds on {os.cpu_count()} cores of {platform.machine()}.

The correct log passes {states:,} crash states, at **{statistics.median(rates):,.0f} per CPU second** (median of {REPEATS} measurements with `-j 1`, from
{min(rates):,.0f} to {max(rates):,.0f}). The CPU time is that of the command and the store together, and includes recording. Each state is written to tmpfs, opened,
written to, and opened again.

## Planted bugs

The time is one measurement of the whole command, with shrinking. The failure shown is the most frequent one. The bugs and the log were written together with
the test, so [findings in public stores](found/log-stores.md) are better evidence.

| bug | failure | failed runs | steps after shrinking | seconds |
|---|---|--:|--:|--:|""")
    for bug in re.findall(r'^    "([a-z-]+)",$', BUGS_FILE.read_text(), re.MULTILINE):
        print(bug_row(whitewater, wal, bug))


if __name__ == "__main__":
    main()
