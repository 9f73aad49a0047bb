"""Plants common student bugs in raft.py and checks that Whitewater finds and explains each one.

    python3 test_mistakes.py PATH_OF_WHITEWATER

The correct `raft.py` must pass 200 seeds of the same campaign.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).parent


class Mistake(NamedTuple):
    name: str
    right: str
    """The text to replace in `raft.py`."""
    wrong: str
    explained: str
    """Text expected in the blamed step of the explanation."""
    options: tuple[str, ...] = ()


# With one entry per message, entries from an earlier term are replicated alone, as in figure 8.
ONE_ENTRY = ("--set", 'system={"program":{"entries_per_append":1}}')

MISTAKES = [
    Mistake(
        "the vote is not stored",
        "self.write(term=self.term, vote=self.vote)",
        "self.write(term=self.term)",
        "without persisting the vote",
    ),
    Mistake(
        "the log is not compared in an election",
        " and is_up_to_date",
        "",
        "although its own log is more up-to-date",
    ),
    Mistake(
        "entries of earlier terms are committed by counting",
        "self.term_at(index) == self.term and self.is_majority(copies)",
        "self.is_majority(copies)",
        "by counting replicas",
        ONE_ENTRY,
    ),
    Mistake(
        "matching entries are truncated",
        "if index > self.last_index() or self.term_at(index) != entries[index - prev_log_index - 1].term:",
        "if True:",
        "although nothing conflicts",
    ),
    Mistake(
        "the election timer is not set again",
        "        self.write(term=self.term, vote=self.vote)\n        self.set_election_timer()\n        self.sync()\n        last",
        "        self.write(term=self.term, vote=self.vote)\n        self.sync()\n        last",
        "its election timer as candidate",
    ),
    Mistake(
        "the timer for heartbeats is not set again",
        "        self.set_interval_timer(self.heartbeat)\n",
        "",
        "its heartbeat timer as leader",
    ),
    Mistake(
        "the timer for heartbeats sends none",
        'self.role == "leader":\n            self.send_to_all()',
        'self.role == "leader":\n            self.set_interval_timer(self.heartbeat)',
        "timer fires, but it sends no heartbeat",
    ),
]


def fuzz(whitewater: Path, program: str, *options: str) -> tuple[int, str, list[str]]:
    """Runs a campaign. Returns its exit code, its output and the steps blamed for its worst failure."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(HERE / "whitewater.py", folder)
        (Path(folder) / "raft.py").write_text(program, encoding="utf-8")

        def run(*arguments: str) -> subprocess.CompletedProcess[str]:
            command = [str(whitewater), *arguments, "--program", f'"{sys.executable}" raft.py']
            return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)

        ended = run("fuzz", "campaign/small", *options)
        # The worst failure is printed last.
        capsules = re.findall(r"reports/failures/\S+\.json", ended.stdout)
        steps = json.loads(run("why", capsules[-1], "--format", "json").stdout)["why"] if capsules else []
    return ended.returncode, ended.stdout + ended.stderr, [step["text"] for step in steps if step["broken"]]


def main() -> int:
    whitewater = Path(sys.argv[1]).resolve()
    correct = (HERE / "raft.py").read_text(encoding="utf-8")
    failures = 0

    began = time.monotonic()
    code, output, _ = fuzz(whitewater, correct, "--seeds", "200")
    print(f"{'ok  ' if code == 0 else 'FAIL'} the correct raft.py passes 200 seeds ({time.monotonic() - began:.0f} s)")
    if code != 0:
        failures += 1
        print(output)

    for mistake in MISTAKES:
        if mistake.right not in correct:
            sys.exit(f"{mistake.name}: raft.py does not contain `{mistake.right}`")
        began = time.monotonic()
        wrong = correct.replace(mistake.right, mistake.wrong)
        _, output, blamed = fuzz(whitewater, wrong, "--seeds", "40", "--no-shrink", *mistake.options)
        found = [text for text in blamed if mistake.explained in text]
        print(f"{'ok  ' if found else 'FAIL'} {mistake.name} ({time.monotonic() - began:.0f} s)")
        print(f"       {found[0]}" if found else output)
        failures += not found
    return min(failures, 1)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main())
