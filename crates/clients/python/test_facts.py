"""Checks the reasons in explanations, and the disk writes that they show.

    python3 test_facts.py PATH_OF_WHITEWATER [CLASS...]

A debug build of Whitewater also verifies every fact of these explanations against its run.
"""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from raft import Raft
from whitewater import Entry, Snapshot, play


class KeepsLowTerm(Raft):
    """Learns a term only from a leader, and so never lets a node with a higher one rejoin."""

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if kind == "request_vote" and 0 < self.term < term:
            self.send(sender, "request_vote_reply", granted=False)
        elif kind != "append_entries_reply" or term <= self.term:
            super().message(sender, kind, term, fields)


class CountsStaleAcks(Raft):
    """Commits once both followers have acked, so a leader needs no fsync. Ignores their terms, and shows no matchIndex."""

    def started(self) -> None:
        self.acks: dict[int, int] = {}
        super().started()

    def sync(self) -> None:
        if self.role != "leader":
            super().sync()

    def append_entries_reply(
        self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0
    ) -> None:
        if self.role == "leader" and granted:
            self.acks[sender] = acknowledged
            self.commit(min(self.acks.get(peer, 0) for peer in self.peers))


class DeposesLeaders(Raft):
    """n3 ignores every leader."""

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if self.id != 3 or kind.startswith("request_vote"):
            super().message(sender, kind, term, fields)


class LeadsWithoutElection(Raft):
    def stand_for_election(self) -> None:
        if self.vote in (None, self.id):
            return super().stand_for_election()
        self.votes = {self.id, *self.peers}
        return self.count_votes()


class SendsNegativeTerm(Raft):
    def send(self, to: int, kind: str, **fields: Any) -> None:
        if kind == "request_vote":
            fields["last_log_term"] -= 1
        super().send(to, kind, **fields)


class EmptiesStateFile(Raft):
    def stand_for_election(self) -> None:
        self.write(term=0)
        self.sync()
        super().stand_for_election()


class InstallsInTwoSteps(Raft):
    def started(self) -> None:
        assert int(self.stored_values.get("first", "0")) <= self.last_index(), "the log has a gap"
        super().started()

    def install_snapshot(self, sender: int, term: int, prev_log_index: int, prev_log_term: int, state: str) -> None:
        self.write(values={"first": str(prev_log_index)})
        self.sync()
        super().install_snapshot(sender, term, prev_log_index, prev_log_term, state)


class InstallLeavesIndexes(Raft):
    def install_snapshot(self, sender: int, term: int, prev_log_index: int, prev_log_term: int, state: str) -> None:
        indexes = self.commit_index, self.last_applied
        super().install_snapshot(sender, term, prev_log_index, prev_log_term, state)
        self.commit_index, self.last_applied = indexes

    def commit(self, index: int) -> None:
        if self.last_applied >= self.snapshot.last_index:
            super().commit(index)


class StoresWrongTerm(Raft):
    def install_snapshot(self, sender: int, term: int, prev_log_index: int, prev_log_term: int, state: str) -> None:
        super().install_snapshot(sender, term, prev_log_index, prev_log_term + 1, state)


class SendsWrongTerm(Raft):
    def send(self, to: int, kind: str, **fields: Any) -> None:
        if kind == "install_snapshot":
            fields["prev_log_term"] += 1
        super().send(to, kind, **fields)


class StoresWrongIndex(Raft):
    def install_snapshot(self, sender: int, term: int, prev_log_index: int, prev_log_term: int, state: str) -> None:
        super().install_snapshot(sender, term, prev_log_index - 1, prev_log_term, state)


class StoresOldSnapshot(Raft):
    def install_snapshot(self, sender: int, term: int, prev_log_index: int, prev_log_term: int, state: str) -> None:
        if prev_log_index < self.snapshot.last_index:
            self.write(snapshot=Snapshot(prev_log_index, prev_log_term, state), first=prev_log_index + 1, entries=[])
        super().install_snapshot(sender, term, prev_log_index, prev_log_term, state)


class SendsSnapshotOnce(Raft):
    has_sent_snapshot = False

    def send(self, to: int, kind: str, **fields: Any) -> None:
        if kind == "install_snapshot" and self.has_sent_snapshot:
            kind, fields = "append_entries", {"prev_log_index": 0, "prev_log_term": 0, "entries": [], "commit_index": 0}
        self.has_sent_snapshot |= kind == "install_snapshot"
        super().send(to, kind, **fields)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if (kind, sender) != ("append_entries_reply", 3):
            super().message(sender, kind, term, fields)


class SetsGrantedOnRequests(Raft):
    def send(self, to: int, kind: str, **fields: Any) -> None:
        super().send(to, kind, **({"granted": False} if kind == "append_entries" else {}), **fields)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if kind == "append_entries":
            del fields["granted"]
        super().message(sender, kind, term, fields)


class TruncatesWithStrayField(SetsGrantedOnRequests):
    def append_entries(
        self, sender: int, term: int, prev_log_index: int, prev_log_term: int, entries: list[Entry], commit_index: int
    ) -> None:
        if entries and prev_log_index + len(entries) < self.last_index():
            self.replace_from(prev_log_index + 1, entries)
        super().append_entries(sender, term, prev_log_index, prev_log_term, entries, commit_index)


class IgnoresEarlierTerms(Raft):
    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if term >= self.term:
            super().message(sender, kind, term, fields)


class TakesOwnVoteBack(Raft):
    """n2 gives up its election before its vote requests have left."""

    def send(self, to: int, kind: str, **fields: Any) -> None:
        if (self.id, kind) == (2, "request_vote"):
            self.set_timer(1, 10_000_000)
            self.set_timer(0, 40_000_000)
        else:
            super().send(to, kind, **fields)

    def timer(self, timer: str | int) -> None:
        if timer == 0:
            super().send(3, "request_vote", last_log_index=0, last_log_term=0)
        elif timer == 1:
            self.role, self.vote = "follower", None
            self.write(term=self.term)
            self.sync()
        super().timer(timer)


class KeepsPreVoteAcrossTerms(Raft):
    def timer(self, timer: str | int) -> None:
        if timer == "election" and self.id == 2:
            self.send(3, "PreVote")
        else:
            super().timer(timer)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if kind == "PreVote":
            self.send(sender, "PreVoteReply", granted=True)
        elif kind == "PreVoteReply":
            self.stand_for_election()
        else:
            super().message(sender, kind, term, fields)


class SendsUncappedHeartbeats(Raft):
    def send_entries(self, peer: int) -> None:
        if (self.id, peer) == (2, 1):
            self.send(peer, "Heartbeat", commit_index=self.commit_index)
        else:
            super().send_entries(peer)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        super().message(sender, kind, term, fields)
        if kind == "Heartbeat":
            self.follow(sender)
            self.sync()
            self.commit(min(fields["commit_index"], self.last_index()))


class RepliesEarly(Raft):
    def request(self, command: str, read_only: bool) -> None:
        super().request(command, read_only)
        if self.role == "leader" and self.last_applied > 0:
            self.reply(command, self.last_index())


class StepsDownWithoutTimer(Raft):
    def enter_term(self, term: int) -> None:
        self.role = "follower"
        super().enter_term(term)


class AnswersReplacedEntry(Raft):
    pending: tuple[str, int] | None = None

    def request(self, command: str, read_only: bool) -> None:
        super().request(command, read_only)
        if self.role == "leader":
            self.pending = command, self.last_index()

    def commit(self, index: int) -> None:
        super().commit(index)
        if self.role != "leader" and self.pending and self.pending[1] <= index:
            self.reply(*self.pending)
            self.pending = None


class OverwritesOnlyInMemory(Raft):
    def replace_from(self, index: int, entries: list[Entry]) -> None:
        if index + len(entries) - 1 == self.last_index():
            self.log[index - self.snapshot.last_index :] = entries
        else:
            super().replace_from(index, entries)


class KeepsMatchIndex(Raft):
    def count_votes(self) -> None:
        kept = dict(self.match_index)
        super().count_votes()
        self.match_index.update(kept)


def at(millis: int, action: str, lasts: int = 0, **fields: object) -> dict[str, object]:
    return {"at": f"{millis}ms", "do": {action: fields}, **({"for": f"{lasts}ms"} if lasts else {})}


def write(millis: int) -> dict[str, object]:
    return at(millis, "request", node="n1")


LAGGING = [at(1, "isolate", 100, node="n3"), write(30), write(40)]
# For each class: a timeline, a line that its explanation must have, and text that it must not.
CASES: dict[type[Raft], tuple[list[dict[str, object]], str, str]] = {
    KeepsLowTerm: (
        [at(20, "isolate", 30, node="n3"), write(30), at(45, "timeout", node="n3")],
        "its log ends at entry 2 (term 1), n3's ends at entry 1 (term 1); it stays in term 1",
        "no leader",
    ),
    CountsStaleAcks: (
        [
            at(0, "hold", to="n1", kind="append_entries_reply", term=1),
            at(0, "drop", to="n2", kind="append_entries", term=1),
            at(0, "drop", to="n3", kind="append_entries", term=2),
            at(20, "crash", 5, node="n1"),
            at(30, "timeout", node="n1"),
            {"at": "40ms", "do": "release"},
        ],
        "it counts either that copy or n3's stale ack breaks",
        "acks (n2) breaks",
    ),
    DeposesLeaders: ([], "leaders in that way since the faults ended", "no leader"),
    LeadsWithoutElection: (
        [at(50, "timeout", node="n2")],
        "never started an election for that term; it was a follower in it, and had voted for n1 breaks",
        "votes: n2",
    ),
    EmptiesStateFile: (
        [at(50, "crash", 5, node="n2", after_effects=3), at(50, "timeout", node="n2")],
        "n2 persists term 0 after term 1 on an election timeout breaks",
        "metadata",
    ),
    InstallsInTwoSteps: (
        [
            *LAGGING,
            at(100, "drop", 100, kind="append_entries", to="n3"),
            at(100, "crash", 80, node="n3", after_effects=5),
        ],
        "n3 writes term 1 and value `first` on n1's InstallSnapshot (term 1, index 3), and a crash interrupts the step; all of",
        "breaks",
    ),
    InstallLeavesIndexes: (LAGGING, "but leaves commitIndex at 0 and lastApplied at 0", "has all of"),
    StoresWrongTerm: (
        LAGGING,
        "n3 installs n1's snapshot at index 3 with term 2, but entry 3 is from term 1; n1 sent lastIncludedTerm 1 breaks",
        "n1 sends",
    ),
    SendsWrongTerm: (LAGGING, "n1 sends n3 its snapshot at index 3 with term 2, not 1 breaks", "term 1 breaks"),
    StoresWrongIndex: (LAGGING, "n3 installs n1's snapshot at index 2, although n1 sent index 3 breaks", "labelled"),
    StoresOldSnapshot: (
        [
            *LAGGING,
            at(90, "duplicate", kind="install_snapshot", to="n3", nth=2, takes="80ms"),
            write(160),
            at(230, "crash", 5, node="n3"),
        ],
        "in place of its newer one at index 4 breaks",
        "takes a snapshot at index 3 breaks",
    ),
    SendsSnapshotOnce: (
        LAGGING,
        "to n3, which never receives it\nn1 sends n3 heartbeats from here on, but no entries or snapshot",
        "which receives it",
    ),
    TruncatesWithStrayField: (
        [
            at(29, "duplicate", kind="append_entries", nth=1, takes="20ms"),
            write(30),
            write(40),
            at(45, "crash", node="n3"),
        ],
        "on n1's AppendEntries (term 1, entry 2), although nothing conflicts breaks",
        "heartbeat",
    ),
    IgnoresEarlierTerms: (
        [{**at(20, "drop", kind="request_vote"), "standing": True}, at(20, "isolate", 20, node="n3"), write(25), at(30, "timeout", node="n3")],
        "nor later ones; a rejection would tell n1 of that term breaks",
        "replies neither",
    ),
    TakesOwnVoteBack: (
        [at(1, "drop", kind="append_entries"), at(1, "delay", kind="request_vote", to="n2", takes="20ms"), at(5, "timeout", node="n2")],
        "n2 votes for itself in term 1\nn2 clears its vote for itself",
        "timer fires",
    ),
    KeepsPreVoteAcrossTerms: (
        [at(1, "drop", kind="append_entries"), at(2, "delay", kind="PreVoteReply", takes="9ms"), at(3, "timeout", node="n2")],
        "n2 enters term 1 on n1's RequestVote (term 1), which ends its pre-vote for term 1",
        "without a pre-vote breaks",
    ),
    SendsUncappedHeartbeats: (
        [at(20, "isolate", 60, node="n1"), write(30), at(40, "timeout", node="n2")],
        "n2 sends n1 a heartbeat with commit index 2, although n1 has not acknowledged entry 2",
        "learns from",
    ),
    StepsDownWithoutTimer: (
        [
            at(20, "isolate", 20, node="n3"),
            write(25),
            {**at(40, "crash", node="n2"), "standing": True},
            at(45, "timeout", node="n3"),
        ],
        "n1 does not set its election timer as follower in term 2 breaks",
        "n3 does not",
    ),
    AnswersReplacedEntry: (
        [at(20, "isolate", 60, node="n1"), write(30), at(40, "timeout", node="n2")],
        "at index 2, where its log has entry 2 (term 2, no-op) breaks",
        "before entry",
    ),
    OverwritesOnlyInMemory: (
        [at(20, "isolate", 22, node="n1"), write(30), at(40, "timeout", node="n2"), at(150, "timeout", node="n1")],
        "entry 2 (term 2), which n1 has acked but not written",
        "misled",
    ),
    KeepsMatchIndex: (
        [at(40, "timeout", node="n2"), at(80, "timeout", node="n1")],
        "'s ack (term 1, index 1)",
        "on n2's RequestVote reply",
    ),
    SendsNegativeTerm: ([], "sent a wrong last log entry", "breaks"),
}


def run(node: type[Raft], folder: str, *arguments: str) -> str:
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--node", node.__name__])
    command = [str(Path(sys.argv[1]).resolve()), *arguments, "--program", program]
    ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
    return ended.stdout if "json" in arguments else ended.stdout + ended.stderr


def is_explained(node: type[Raft], folder: str) -> bool:
    timeline, required, forbidden = CASES[node]
    scenario = {
        "version": 1,
        "name": "case",
        "about": "Triggers one bug.",
        "nodes": 3,
        "seed": 1,
        "run_for": "250ms",
        "network": {"latency": "1ms"},
        "disk": {"sync": "100us", "crash_leaves": "nothing"},
        "system": {"program": {"snapshot_every": int(LAGGING[0] in timeline)}},
        "timeline": [at(5, "timeout", node="n1"), *timeline],
    }
    Path(folder, "case.json").write_text(json.dumps(scenario))
    result = json.loads(run(node, folder, "why", "case.json", "--format", "json"))
    text = "\n".join([*result["facts"], *(line["text"] + " breaks" * line["broken"] for line in result["why"])])
    # The text is the same if the heartbeat timer is blamed, which fires later.
    is_blame_late = node is StepsDownWithoutTimer and any(line["broken"] and int(line["time_ns"]) > 50_000_000 for line in result["why"])
    if required in text and forbidden not in text and not is_blame_late:
        return True
    print(f"{node.__name__} must say `{required}` and not `{forbidden}`:\n{text}")
    return False


def check_advice(folder: str) -> None:
    """Runs after the case of `KeepsLowTerm`, whose explanation blames a step."""
    output = run(KeepsLowTerm, folder, "run", "case.json")
    assert "breaks" in output and "settle_within" not in output, output
    output = run(RepliesEarly, folder, "check")
    assert "is committed" in output and "likely bug" not in output, output
    output = run(SetsGrantedOnRequests, folder, "check")
    assert "`granted` does not apply to `append_entries`" in output, output


def main() -> None:
    if sys.argv[1] == "--node":
        play(globals()[sys.argv[2]], options=["snapshot_every"])
        return
    with tempfile.TemporaryDirectory() as folder:
        nodes = [node for node in reversed(CASES) if node.__name__ in sys.argv[2:] or not sys.argv[2:]]
        wrong = [node.__name__ for node in nodes if not is_explained(node, folder)]
        assert not wrong, wrong
        if KeepsLowTerm in nodes:
            check_advice(folder)


if __name__ == "__main__":
    main()
