"""Tests a program in scenarios with `capacity`: the declaration of flow control, sizes, and background snapshots.

With the path of the `whitewater` command, it runs the tests. With `--play VARIANT`, it is the program under test.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from raft import Raft
from whitewater import Snapshot, play

VARIANT = sys.argv[2] if sys.argv[1:2] == ["--play"] else ""
PAYLOAD_SIZES = {"compresses": 100, "wraps": 2**64 - 1}
SNAPSHOT_TIMER = 3
SNAPSHOT_TIME = 200_000_000
SCENARIO = {
    "version": 1,
    "name": "slow-link",
    "about": "A follower needs a snapshot that takes a second to send.",
    "nodes": 3,
    "seed": 1,
    "run_for": "2s",
    "system": {"program": {"snapshot_every": 5}},
    "capacity": {"overtaking": False, "command_size": "100B", "state_size": "1MB", "link_rate": "1MB/s", "link_buffer": "64MB", "snapshot_time": "200ms"},
    "clients": [{"count": 1, "every": "50ms", "reads": 0.0, "timeout": "1s"}],
    "timeline": [{"when": "leader elected", "do": {"crash": {"node": "follower"}}}],
    "expect": [{"sometimes": "snapshot_taken"}],
}


class Sized(Raft):
    """Takes snapshots in the background. Like its base class, it resends a snapshot with every heartbeat."""

    pending: tuple[Snapshot, int] | None = None

    def started(self) -> None:
        # Older C clients reject a field that they do not know.
        assert (self.entry_size, self.state_size) == ((0, 0) if VARIANT == "undeclared" else (116, 1_000_000))
        super().started()

    def send(self, to: int, kind: str, **fields: Any) -> None:
        if kind == "install_snapshot" and VARIANT in PAYLOAD_SIZES:
            self.set_payload_size(PAYLOAD_SIZES[VARIANT])
        super().send(to, kind, **fields)

    def take_snapshot(self) -> None:
        if not self.pending:
            index = self.last_applied
            self.pending = Snapshot(index, self.term_at(index), self.capture_in_background(SNAPSHOT_TIMER)), self.now

    def timer(self, timer: str | int) -> None:
        if timer == SNAPSHOT_TIMER and self.pending:
            (snapshot, began), self.pending = self.pending, None
            if self.now - began >= SNAPSHOT_TIME and self.last_applied > snapshot.last_index:
                print("applied entries during a snapshot")
            if snapshot.last_index > self.snapshot.last_index:
                self.begin_log_with(snapshot, self.entries_from(snapshot.last_index + 1))
        super().timer(timer)


class RepairsWiped(Raft):
    """Resends acknowledged entries to a follower that has lost them, which Raft does not require."""

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if self.role == "leader" and fields.get("try_from") == 1:
            self.match_index[sender] = 0
        super().message(sender, kind, term, fields)


def check_wiped_follower() -> None:
    wipe = [{"at": "10ms", "do": {"timeout": {"node": "n1"}}}, {"at": "1900ms", "do": {"wipe": {"node": "n3"}}}]
    settings = [f"timeline={json.dumps(wipe)}", "beyond_raft=true", "snapshot_every=0", "expect=[]", "network.latency=10ms"]
    flags = [f"--set={setting}" for setting in settings]
    check("repairs-wiped", 0, "a wiped follower was still behind", *flags, "--set=entries_per_append=1")
    assert "partly checked" not in check("repairs-wiped", 0, "PASSED", *flags)


def check(variant: str, status: int, expected: str, *flags: str) -> str:
    program = f"{sys.executable} {Path(__file__).resolve()} --play {variant}"
    command = [sys.argv[1], "run", "slow-link.json", *flags, "--program", program]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "slow-link.json").write_text(json.dumps(SCENARIO))
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    output = " ".join((result.stdout + result.stderr).split())
    assert result.returncode == status and expected in output, f"{command}: exit {result.returncode}\n{output}"
    return output


if __name__ == "__main__":
    if VARIANT:
        node_class = RepairsWiped if VARIANT == "repairs-wiped" else Sized
        play(node_class, options=["snapshot_every", "entries_per_append"], flow_control=VARIANT != "undeclared")
    else:
        check("undeclared", 0, "flow control")
        check("declared", 3, "sent one snapshot")
        assert "partly checked" not in check("compresses", 0, "applied entries during a snapshot", "--trace", "full")
        check("wraps", 1, "`set_payload_size` is 18446744073709551615")
        check_wiped_follower()
        print("capacity: passed")
