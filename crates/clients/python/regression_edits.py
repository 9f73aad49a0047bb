"""Checks that regression tests survive unrelated edits of raft.py, and pass once the bug is fixed.

For each bug, `whitewater test` saves its first failure in the scenarios with a given word. After each harmless edit,
`whitewater test --regressions` must still fail. With the same edit and without the bug, it must pass.
"""

from __future__ import annotations

import argparse
import json
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).parent


class Edit(NamedTuple):
    name: str
    old: str
    new: str
    scenarios: str = "small"

    def apply(self, source: str) -> str:
        if self.old not in source:
            sys.exit(f"{self.name}: raft.py does not contain `{self.old}`")
        return source.replace(self.old, self.new)


def before(name: str, line: str, added: str) -> Edit:
    return Edit(name, line, f"{added}\n        {line}")


BUGS = [
    Edit("vote not persisted", "self.write(term=self.term, vote=self.vote)", "self.write(term=self.term)"),
    Edit("logs not compared", " and is_up_to_date", ""),
    Edit("figure 8", "self.term_at(index) == self.term and self.is_majority(copies)", "self.is_majority(copies)"),
    Edit("matching entries truncated", "if index > self.last_index() or ", "if True or "),
    Edit(
        "candidate sets no timer",
        "self.set_election_timer()\n        self.sync()\n        last",
        "self.sync()\n        last",
    ),
    Edit("no heartbeat timer", "        self.set_interval_timer(self.heartbeat)\n", ""),
    Edit("votes twice", " and self.vote in (None, sender)", ""),
    Edit("previous term not checked", "self.term_at(prev_log_index) != prev_log_term", "False"),
    Edit("entries not synced", "                break\n        self.sync()\n", "                break\n"),
    Edit("snapshot clears the log", "self.entries_from(prev_log_index + 1) if has_last else []", "[]", "suite/"),
]

HARMLESS = [
    Edit("extra sync", "self.write(term=term)", "self.write(term=term)\n        self.sync()"),
    Edit(
        "extra message",
        '            self.send(peer, "request_vote",',
        '            self.send(peer, "Ping")\n            self.send(peer, "request_vote",',
    ),
    Edit("peers in reverse order", "for peer in self.peers:", "for peer in reversed(self.peers):"),
    before("faster heartbeats", "if self.snapshot.last_index > 0:", "self.heartbeat = self.heartbeat * 4 // 5"),
]

OWN_TIMERS = Edit(
    "own timers",
    "    def timer(self, timer: str | int) -> None:\n",
    """    def set_election_timer(self) -> None:
        self.set_timer(0, self.random.randint(*self.election_timeout))

    def timer(self, timer: str | int) -> None:
        timer = "election" if timer == 0 else timer
""",
)

EXTRA_DRAW = before("extra random draw", "self.set_timer(0,", "self.random.random()")


class Result(NamedTuple):
    still_fails: bool
    passes_when_fixed: bool


def check(whitewater: Path, correct: str, bug: Edit, edits: list[Edit], *options: str) -> list[Result]:
    """Saves the regressions of one bug, and runs them after each edit, with and without the bug."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.copy(HERE / "whitewater.py", folder)
        program = json.dumps(shlex.join([sys.executable, "raft.py"]))
        (folder / "whitewater.toml").write_text(f"program = {program}\n", encoding="utf-8")

        def test(source: str, *arguments: str) -> tuple[int, list[str]]:
            """Returns the exit code, and the evidence of each failed regression."""
            (folder / "raft.py").write_text(source, encoding="utf-8")
            command = [str(whitewater), "test", "-j1", "--format", "json", *arguments]
            ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=600)
            if ended.returncode not in (0, 1, 3):
                sys.exit(f"{bug.name}: exit {ended.returncode}\n{ended.stderr}")
            results = json.loads(ended.stdout)["regressions"]["results"]
            return ended.returncode, [result["evidence"] for result in results if result["status"] == "failed"]

        if test(bug.apply(correct), "--fail-fast", "--only", bug.scenarios, *options)[0] == 0:
            sys.exit(f"{bug.name}: `whitewater test` does not find the bug")
        for file in (folder / "whitewater-regressions").iterdir():
            if any(path in file.read_text(encoding="utf-8") for path in (name, sys.executable)):
                sys.exit(f"{bug.name}: {file.name} contains a path of this machine")
        outcomes = []
        for edit in edits:
            code, failures = test(edit.apply(bug.apply(correct)), "--regressions")
            result = Result(code != 0 and bool(failures), test(edit.apply(correct), "--regressions")[0] == 0)
            evidence = failures[0] if failures else "passes with the bug"
            fixed = "" if result.passes_when_fixed else "; fails after the fix"
            print(f"{'ok  ' if all(result) else 'FAIL'} {bug.name}, {edit.name}: {evidence}{fixed}", flush=True)
            outcomes.append(result)
        return outcomes


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("whitewater", type=Path, help="the path of the whitewater command")
    parser.add_argument("--sample", action="store_true", help="check one of the fifty cases, without shrinking")
    arguments = parser.parse_args()
    whitewater = arguments.whitewater.resolve()
    correct = (HERE / "raft.py").read_text(encoding="utf-8")
    own_timers = OWN_TIMERS.apply(correct)
    if arguments.sample:
        cases = [(own_timers, BUGS[1], [EXTRA_DRAW])]
    else:
        cases = [(own_timers, bug, [EXTRA_DRAW]) for bug in BUGS] + [(correct, bug, HARMLESS) for bug in BUGS]
    options = ["--no-shrink"] if arguments.sample else []
    with ThreadPoolExecutor(2) as pool:
        futures = [pool.submit(check, whitewater, *case, *options) for case in cases]
    results = [result for future in futures for result in future.result()]
    failing = sum(result.still_fails for result in results)
    passing = sum(result.passes_when_fixed for result in results)
    print(f"{failing} of {len(results)} still fail after a harmless edit; {passing} pass after the fix")
    return 0 if failing == passing == len(results) else 1


if __name__ == "__main__":
    sys.exit(main())
