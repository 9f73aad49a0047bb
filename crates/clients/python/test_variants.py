"""Checks that correct variants of raft.py pass as external programs, and that each one really deviates.

    python3 test_variants.py PATH_OF_WHITEWATER

Whitewater starts this file again with `--play NAME` to run one variant.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from raft import Raft
from whitewater import Entry, play

EVIDENCE = Path("deviated")


class CommitsWhenAllStore(Raft):
    """Commits an entry from an earlier term once every node stores it."""

    def count_copies(self) -> None:
        super().count_copies()
        everywhere = min(self.match_index[peer] for peer in self.peers)
        if everywhere > self.commit_index:
            EVIDENCE.touch()
            self.commit(everywhere)


class EarlyVoteRequest(Raft):
    """Requests votes first, and syncs its own vote before it counts any."""

    is_requesting = False

    def stand_for_election(self) -> None:
        self.is_requesting = True
        super().stand_for_election()

    def sync(self) -> None:
        if self.is_requesting:
            EVIDENCE.touch()
        else:
            super().sync()

    def count_votes(self) -> None:
        self.is_requesting = False
        self.sync()
        super().count_votes()


class NeverSyncs(Raft):
    """Relies on the page cache, which survives a process crash but not a power loss."""

    def sync(self) -> None:
        pass

    def started(self) -> None:
        if self.snapshot.last_index > 0:
            EVIDENCE.touch()
        super().started()


class LowersMatchIndex(Raft):
    """Starts over with a follower that rejects entries which it had acknowledged."""

    def append_entries_reply(
        self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0
    ) -> None:
        if self.role == "leader" and term == self.term and 1 <= try_from <= self.match_index[sender]:
            EVIDENCE.touch()
            self.match_index[sender] = 0
        super().append_entries_reply(sender, term, granted, acknowledged, try_from)


class NoInitialEntry(Raft):
    """Appends no no-op after an election."""

    def replace_from(self, index: int, entries: list[Entry]) -> None:
        if self.role == "leader" and entries[0].command is None:
            EVIDENCE.touch()
        else:
            super().replace_from(index, entries)


# Late heartbeats depose leaders even after the settle phase has made its write.
JITTER = {
    "version": 1,
    "name": "jitter",
    "about": "Latency varies by more than an election timeout.",
    "nodes": 3,
    "run_for": "1ms",
    "network": {"latency": {"uniform": ["1ms", "160ms"]}},
}
WIPE = {
    "version": 1,
    "name": "wipe",
    "about": "A follower returns with an empty disk.",
    "nodes": 3,
    "run_for": "1s",
    "beyond_raft": True,
    "timeline": [
        {"at": "1ms", "do": {"timeout": {"node": "n1"}}},
        {"at": "300ms", "do": {"wipe": {"node": "n2"}}},
        {"at": "350ms", "do": {"restart": {"node": "n2"}}},
    ],
}
SMALL = ["campaign/small", "--seeds", "12", "--set", 'system={"program":{"entries_per_append":1}}']
SNAPSHOTS = ["campaign/snapshots", "--seeds", "6", "--set", 'system={"program":{"snapshot_every":3}}']

# Each case is a variant, the arguments of `fuzz` and the expected exit code.
CASES: list[tuple[type[Raft], list[str], int]] = [
    (CommitsWhenAllStore, SMALL, 0),
    (EarlyVoteRequest, SMALL, 0),
    (NeverSyncs, [*SNAPSHOTS, "--set", "disk.crash_leaves=all"], 0),
    (NeverSyncs, [*SNAPSHOTS, "--fail-fast"], 1),
    (LowersMatchIndex, ["wipe.json", "--seeds", "2"], 0),
    (NoInitialEntry, ["jitter.json", "--seeds", "5"], 0),
]


def main(whitewater: Path) -> int:
    failures = 0
    for variant, arguments, code in CASES:
        program = f'"{sys.executable}" "{Path(__file__).resolve()}" --play {variant.__name__}'
        command = [str(whitewater), "fuzz", *arguments, "-j1", "--no-shrink", "--program", program]
        with tempfile.TemporaryDirectory() as folder:
            for scenario in (JITTER, WIPE):
                Path(folder, f"{scenario['name']}.json").write_text(json.dumps(scenario), encoding="utf-8")
            ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
            deviated = Path(folder, EVIDENCE).exists()
        passed = ended.returncode == code and (deviated or code != 0)
        print(f"{'ok  ' if passed else 'FAIL'} {variant.__name__} exits with {code}")
        if not passed:
            failures += 1
            print(f"deviated: {deviated}\n{ended.stdout}{ended.stderr}")
    return min(failures, 1)


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--play":
        variants = {variant.__name__: variant for variant, _, _ in CASES}
        play(variants[sys.argv[2]], options=["entries_per_append", "snapshot_every"])
    else:
        sys.exit(main(Path(sys.argv[1]).resolve()) if len(sys.argv) == 2 else __doc__)
