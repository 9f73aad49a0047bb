"""Checks that the claims a program makes about transfers, snapshot chunks and leases reach the checkers.

    python3 test_claims.py PATH_OF_WHITEWATER

With `--node` instead, this file is the program under test.
"""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

from raft import Raft
from whitewater import Snapshot, play


class Claimant(Raft):
    """Makes the claims that its options select, true or not."""

    def started(self) -> None:
        self.strict_lease = "strict_lease" in self.options
        self.leads_unheard = self.options.get("leads_unheard")
        super().started()

    def transfer(self, to: int) -> None:
        self.role = "follower"
        self.transferred(to, "elected" if "elected" in self.options else "done")

    def restore(self, snapshot: Snapshot) -> None:
        for number in range(1, self.options["chunks"] + 1):
            self.store_chunk(snapshot.last_index, number, 3)
        super().restore(snapshot)

    def request(self, command: str, read_only: bool) -> None:
        if read_only:
            self.answer(command)
        else:
            super().request(command, read_only)


def check(options: dict[str, int], timeline: list[object], violated: str | None) -> None:
    """Runs the timeline after electing n1, and expects exactly the given violation."""
    scenario = {
        "version": 1,
        "name": "claims",
        "about": "A node makes a claim for the checkers to verify.",
        "nodes": 3,
        "run_for": "600ms",
        "settle": False,
        "network": {"latency": "1ms"},
        "system": {"program": options},
        "timeline": [{"at": "10ms", "do": {"timeout": {"node": "n1"}}}, *timeline],
        "expect": [{"violates": violated}] if violated else [],
    }
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--node"])
    command = [str(Path(sys.argv[1]).resolve()), "run", "claims.json", "--seed", "1", "--program", program]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "claims.json").write_text(json.dumps(scenario), encoding="utf-8")
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=60)
    assert ended.returncode == 0, ended
    print(f"ok   claims: {options}: {violated or 'passes'}")


def main() -> None:
    transfer = {"at": "100ms", "do": {"transfer": {"node": "n1", "to": "n2"}}}
    check({}, [transfer], None)
    check({"elected": 1}, [transfer], "transfer_by_the_rule")

    lag = {"at": "1ms", "do": {"isolate": {"node": "n3"}}, "for": "100ms"}
    check({"snapshot_every": 1, "chunks": 3}, [lag], None)
    check({"snapshot_every": 1, "chunks": 2}, [lag], "state_machine_safety")

    silence = {"at": "100ms", "do": {"drop": {}}}
    read = {"at": "500ms", "do": {"request": {"node": "n1", "client": 1, "what": {"get": 0}}}}
    check({"lease_reads": 1}, [silence, read], None)
    check({"lease_reads": 1, "strict_lease": 1}, [silence, read], "fresh_reads")

    # Only a lease obliges a restarted node to refuse votes.
    restart = {"at": "100ms", "do": {"crash": {"node": "n2"}}, "for": "1ms"}
    rival = [{"at": "100ms", "do": {"isolate": {"node": "n1"}}}, {"at": "110ms", "do": {"timeout": {"node": "n3"}}}]
    check({"leads_unheard": 10**10}, [restart, *rival], None)
    check({"leads_unheard": 10**10, "lease_reads": 1}, [restart, *rival], "stays_with_leader")
    check({"leads_unheard": 200_000_000}, [silence], "steps_down_in_time")


if __name__ == "__main__":
    if sys.argv[1] == "--node":
        names = ["snapshot_every", "lease_reads", "strict_lease", "leads_unheard", "elected", "chunks"]
        play(Claimant, options=names, leases=True)
    else:
        main()
