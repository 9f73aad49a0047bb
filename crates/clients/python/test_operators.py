"""Tests operator actions on a program: snapshots on request, new options, and the detection of lost state.

With the path of the `whitewater` command, it runs the tests. With `--play FLAW`, it is the program under test.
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

FLAW = sys.argv[2] if sys.argv[1:2] == ["--play"] else ""


class Guarded(Raft):
    """Stamps each write with the time.

    A message has the sender's last stamp, and the last one that it has seen from each incarnation of the receiver.
    """

    def started(self) -> None:
        self.is_empty = self.has_replacement_disk and not self.kept and FLAW != "ignores-empty-disk"
        self.stamp_at_start = int(self.kept or 0)
        self.started_at, self.stamp = self.now, self.stamp_at_start
        self.seen_stamps: dict[int, dict[int, int]] = {peer: {} for peer in self.peers}
        if not self.is_empty:
            super().started()

    def write(self, **record: Any) -> None:
        self.stamp = self.now
        self.keep(str(self.stamp))
        super().write(**record)

    def send(self, to: int, kind: str, **fields: Any) -> None:
        self.sync()
        stamps = [self.started_at, self.stamp, list(self.seen_stamps[to].values())]
        super().send(to, kind, stamps=stamps, **fields)

    def timer(self, timer: str | int) -> None:
        if not self.is_empty:
            super().timer(timer)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        incarnation, sender_stamp, own_stamps = fields.pop("stamps")
        is_outdated = any(self.stamp_at_start < stamp < self.started_at for stamp in own_stamps)
        is_false_alarm = FLAW == "halts-on-snapshot" and kind == "install_snapshot"
        if self.is_empty or is_false_alarm or (is_outdated and FLAW != "ignores-witness"):
            self.halt()
        else:
            seen = self.seen_stamps[sender]
            seen[incarnation] = max(seen.get(incarnation, 0), sender_stamp)
            super().message(sender, kind, term, fields)


def whitewater(*arguments: str, flaw: str = "none", status: int = 0) -> str:
    program = f"{sys.executable} {Path(__file__).resolve()} --play {flaw}"
    command = [sys.argv[1], *arguments, "--program", program]
    result = subprocess.run(command, cwd=FOLDER, capture_output=True, text=True, check=False)
    assert result.returncode == status, f"{command}: exit {result.returncode}\n{result.stdout}{result.stderr}"
    return " ".join((result.stdout + result.stderr).split())


def scenario(*actions: dict[str, Any], **fields: Any) -> str:
    timeline = [{"at": f"{number}s", "do": action} for number, action in enumerate(actions, 1)]
    header = {"version": 1, "name": "operators", "about": "Operators.", "nodes": 3, "seed": 1, "run_for": "4s"}
    clients = [{"count": 1, "every": "50ms", "timeout": "200ms"}]
    path = Path(FOLDER, "operators.json")
    path.write_text(json.dumps({**header, "system": "program", "clients": clients, "timeline": timeline, **fields}))
    return str(path)


def test_snapshot_on_request() -> None:
    whitewater("run", "replication/snapshot-on-demand")
    whitewater("run", scenario({"snapshot": {"node": "leader"}}, expect=[{"sometimes": "snapshot_taken"}]))


def test_restart_with_options() -> None:
    restart = {"restart": {"node": "n2", "options": {"snapshot_every": 5}}}
    whitewater("run", scenario(restart, expect=[{"sometimes": "snapshot_taken"}]), "--twice")
    unknown_option = scenario({"restart": {"node": "n2", "options": {"pre_vote": True}}})
    assert "`pre_vote`" in whitewater("run", unknown_option, status=2)


def test_campaign_passes_and_finds_each_flaw() -> None:
    whitewater("fuzz", "suite/operations", "--seeds", "30")
    for flaw, heading in [
        ("ignores-empty-disk", "voter kept running after losing its disk"),
        ("ignores-witness", "node kept running with an outdated disk"),
        ("halts-on-snapshot", "node halted although its disk is intact"),
    ]:
        output = whitewater("fuzz", "suite/operations", "--seeds", "8", "--no-shrink", flaw=flaw, status=1)
        assert heading in output, output


if __name__ == "__main__":
    if FLAW:
        options = ["entries_per_append", "snapshot_every"]
        play(Guarded, options=options, detects_empty_disk=True, detects_outdated_disk=True)
    else:
        with tempfile.TemporaryDirectory() as FOLDER:
            test_snapshot_on_request()
            test_restart_with_options()
            test_campaign_passes_and_finds_each_flaw()
        print("operators: passed")
