"""Tests what an unfinished Raft can declare, and the notes that suggest a declaration.

With the path of the `whitewater` command, it runs the tests. With `--play TRAIT...`, it is the program under test.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from raft import Raft
from whitewater import play

TRAITS = sys.argv[2:] if sys.argv[1:2] == ["--play"] else []


class Unfinished(Raft):
    def started(self) -> None:
        assert "no_persistence" not in TRAITS or (self.term, self.last_index()) == (0, 0), "restarted"
        assert "needs-three" not in TRAITS or self.voters >= 3, "too few nodes"
        super().started()

    def write(self, **record: Any) -> None:
        if "term" not in record or "volatile" not in TRAITS:
            super().write(**record)

    def sync(self) -> None:
        if "volatile" not in TRAITS:
            super().sync()

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if kind == "request_vote" and "votes-twice" in TRAITS:
            self.vote = None
        if kind == "append_entries_reply" and "commits-alone" in TRAITS:
            fields.update(granted=True, acknowledged=self.last_index())
        super().message(sender, kind, term, fields)
        if kind == "append_entries" and "truncates" in TRAITS and term == self.term:
            last_new = fields["prev_log_index"] + len(fields["entries"])
            if self.commit_index <= last_new < self.last_index():
                self.replace_from(last_new + 1, [])


def whitewater(arguments: str, traits: str, status: int = 0) -> str:
    program = f"{sys.executable} {Path(__file__).resolve()} --play {traits}"
    command = [sys.argv[1], *arguments.split(), "--program", program]
    with tempfile.TemporaryDirectory() as folder:
        header = {"version": 1, "about": "A crash.", "nodes": 3, "run_for": "2s"}
        crash = {"at": "1s", "do": {"crash": {"node": "leader"}}}
        for name, action in {"stop": crash, "bounce": {**crash, "for": "100ms"}}.items():
            Path(folder, f"{name}.json").write_text(json.dumps({**header, "name": name, "timeline": [action]}))
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert result.returncode == status, f"{command}: exit {result.returncode}\n{result.stdout}{result.stderr}"
    return " ".join((result.stdout + result.stderr).split())


def test_missing_persistence_is_named() -> None:
    assert "declare `no_persistence`" in whitewater("run first-leader", "volatile", 1)
    assert "declare" not in whitewater("run split-vote --seeds 20", "votes-twice", 1)


def test_nodes_without_persistence_never_restart() -> None:
    for command in ("run stop.json", "fuzz campaign/default --seeds 10", "test -v -k corners -k snapshots --budget 60000"):
        assert "not tested: restarts" in whitewater(command, "volatile no_persistence")
    assert "not tested: restarts" in whitewater("run stop.json --vary nodes=3,5 --seeds 1", "volatile no_persistence")
    assert "whose test needs persistence" in whitewater("check", "volatile no_persistence no_preloading")
    assert "declares no persistence" in whitewater("run bounce.json", "volatile no_persistence", 2)


def test_declaration_hides_no_other_bug() -> None:
    assert "voted twice" in whitewater("fuzz suite/small --seeds 20", "volatile no_persistence votes-twice", 1)
    text = whitewater("fuzz suite/small --seeds 10 --no-shrink", "volatile no_persistence commits-alone", 1)
    assert "fsync" not in text, text
    text = whitewater("fuzz suite/fading-leader --seeds 6 --no-shrink", "volatile no_persistence truncates", 1)
    assert "nothing conflicts" in text and "persisting" not in text, text


def test_minimum_size_holds_in_every_scenario() -> None:
    text = whitewater("run suite/one-node --seed 1", "needs-three", 1)
    assert "a cluster of 1 voter" in text and "`min_nodes` of 3" in text, text
    for command in ("test -v -k corners -k sizes -k one-node --budget 60000", "fuzz campaign/sizes --seeds 8"):
        assert "not tested: clusters of fewer than 3 voters" in whitewater(command, "needs-three min_nodes")
    assert "at least 3 voters" in whitewater("run stop.json --set nodes=2", "needs-three min_nodes", 2)


def test_prepared_disks_are_left_out() -> None:
    assert "cannot read the disks" in whitewater("run figure-7", "no_preloading", 2)
    assert "prepared logs" in whitewater("test -v -k aged -k first-leader --budget 20000", "no_preloading")


def test_omissions_of_an_adapter_are_named() -> None:
    command = "test -v -k first-leader --budget 20000"
    assert "not tested: late applying, small windows" in whitewater(command, "untested")
    assert "the adapter leaves these out" not in whitewater(command, "no_preloading")


if TRAITS:
    play(
        Unfinished,
        options=["snapshot_every"],
        no_persistence="no_persistence" in TRAITS,
        no_preloading="no_preloading" in TRAITS,
        min_nodes=3 if "min_nodes" in TRAITS else 1,
        untested=["late applying", "small\nwindows"] if "untested" in TRAITS else [],
    )
else:
    for test in [value for name, value in globals().items() if name.startswith("test_")]:
        test()
        print(f"passed: {test.__name__}")
