"""Plants a bug behind each allowance of the liveness check, beside the correct design that the allowance is for.
Also checks that a wrong response is blamed on the request that misled it.

    python3 test_allowances.py PATH_OF_WHITEWATER
"""

from __future__ import annotations

import json
import sys
from typing import Any

import test_verdicts
from raft import Raft
from test_verdicts import (
    BUSY,
    ELECT,
    SCENARIOS,
    WRITE,
    HeartbeatsAreNoOps,
    HibernatesEarly,
    NoInitialEntry,
    check,
)
from whitewater import Entry, Members, play


class Operated(Raft):
    """Adds the removal of a voter, which takes effect on append, and leadership transfer."""

    def started(self) -> None:
        self.adopt(self.log)
        super().started()

    def adopt(self, entries: list[Entry]) -> None:
        self.members = next((e.members for e in reversed(entries) if e.members), {"voters": [*range(1, self.voters + 1)]})
        self.current = set(self.members["voters"])
        self.peers = sorted(self.current - {self.id})

    def replace_from(self, index: int, entries: list[Entry]) -> None:
        super().replace_from(index, entries)
        self.adopt(self.log)

    def is_majority(self, count: int) -> bool:
        return 2 * count > len(self.current)

    def stand_for_election(self) -> None:
        if self.id in self.current:
            super().stand_for_election()

    def count_copies(self) -> None:
        matches = sorted({**self.match_index, self.id: self.last_index()}[voter] for voter in self.current)
        index = matches[(len(matches) - 1) // 2]
        if self.term_at(index) == self.term:
            self.commit(index)
        if self.id not in self.current and self.commit_index == self.last_index():
            self.role = "follower"

    def change_members(self, members: Members) -> None:
        if self.role != "leader" or self.commit_index < self.last_index() or len(members["voters"]) >= len(self.current):
            self.change_refused()
            return
        self.replace_from(self.last_index() + 1, [Entry(self.term, None, members)])
        self.send_to_all()

    def transfer(self, to: int) -> None:
        if self.match_index.get(to) == self.last_index():
            self.send(to, "TimeoutNow")

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        super().message(sender, kind, term, fields)
        if kind == "TimeoutNow" and term == self.term:
            self.stand_for_election()


class RestartsWithOldConfiguration(Operated):
    def started(self) -> None:
        super().started()
        self.adopt([])


class WaitsForRemovedNode(Operated):
    def change_members(self, members: Members) -> None:
        if all(match == self.last_index() for match in self.match_index.values()):
            super().change_members(members)


class LosesTransfers(Operated):
    def transfer(self, to: int) -> None:
        pass


class NeedsEveryNode(Raft):
    def is_majority(self, count: int) -> bool:
        return count == self.voters


class FollowersNeverCommit(Raft):
    def commit(self, index: int) -> None:
        if self.role == "leader":
            super().commit(index)


class NoOpsNeverReachFollowers(FollowersNeverCommit, HeartbeatsAreNoOps):
    pass


class CommitsOnlyWhenIdle(Raft):
    """Each request postpones the commit, which an overloaded disk would also explain."""

    requested_at = 0

    def request(self, command: str, read_only: bool) -> None:
        self.requested_at = self.now
        super().request(command, read_only)

    def count_copies(self) -> None:
        if self.now - self.requested_at > 4 * self.election_timeout[1]:
            super().count_copies()


class LeaderStopsApplying(CommitsOnlyWhenIdle):
    def count_copies(self) -> None:
        Raft.count_copies(self)

    def commit(self, index: int) -> None:
        if self.role == "leader" and self.requested_at:
            self.commit_index = index
        else:
            super().commit(index)


class VotesOnlyAfterRequest(Raft):
    """Unlike a cluster that hibernates, it keeps holding elections."""

    has_request = False

    def request(self, command: str, read_only: bool) -> None:
        self.has_request = True
        super().request(command, read_only)

    def request_vote(self, sender: int, term: int, last_log_index: int, last_log_term: int) -> None:
        if self.has_request or term == 1:
            super().request_vote(sender, term, last_log_index, last_log_term)


class ResumesWithoutReplay(Raft):
    """A lone voter resumes its term, and applies its log only with the next write."""

    def started(self) -> None:
        super().started()
        if self.term:
            self.role = "leader"


class SkipsNoOpAfterFirstTerm(NoInitialEntry):
    def replace_from(self, index: int, entries: list[Entry]) -> None:
        (Raft if self.term == 1 else NoInitialEntry).replace_from(self, index, entries)


class ForwardsRequests(Raft):
    def request(self, command: str, read_only: bool) -> None:
        if self.role == "follower" and self.leader:
            self.send(self.leader, "Forward", command=command)
        else:
            super().request(command, read_only)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        super().message(sender, kind, term, fields)
        if kind == "Forward":
            super().request(fields["command"], False)


class ForwardsOneAtATime(ForwardsRequests):
    """Drops a request that arrives just after another one of its kind."""

    def started(self) -> None:
        self.forwarded_at = {True: 0, False: 0}
        super().started()

    def request(self, command: str, read_only: bool) -> None:
        if self.role == "leader" or self.now - self.forwarded_at[read_only] > self.heartbeat:
            self.forwarded_at[read_only] = self.now
            super().request(command, read_only)


class IgnoresRequestsAsFollower(Raft):
    def refuse(self, command: str, leader: int | None = None) -> None:
        pass


class RepliesOncePerStep(Raft):
    replied_at = 0

    def reply(self, command: str, index: int) -> None:
        if self.replied_at != self.now:
            super().reply(command, index)
        self.replied_at = self.now


class LosesSomeReplies(Raft):
    def reply(self, command: str, index: int) -> None:
        if index % 20:
            super().reply(command, index)


class NeverReplies(Operated):
    """Also compacts its log at once, so that a lone voter's configuration entry is never seen in it."""

    def adopt(self, entries: list[Entry]) -> None:
        if self.snapshot.last_index == 0 or any(entry.members for entry in entries):
            super().adopt(entries)

    def commit(self, index: int) -> None:
        super().commit(index)
        if not self.peers:
            self.snapshot_requested()

    def reply(self, command: str, index: int) -> None:
        pass


class RejectsWhenBusy(Raft):
    def request(self, command: str, read_only: bool) -> None:
        if self.last_index() - self.commit_index < 8:
            super().request(command, read_only)
        else:
            self.refuse(command)


class DropsWhenBusy(RejectsWhenBusy, IgnoresRequestsAsFollower):
    pass


class ReadsWaitForLatestEntry(Raft):
    def started(self) -> None:
        self.reads: dict[str, int] = {}
        super().started()

    def request(self, command: str, read_only: bool) -> None:
        if read_only and self.role == "leader":
            self.reads[command] = 0
        super().request(command, read_only)

    def reply(self, command: str, index: int) -> None:
        if command in self.reads:
            self.reads[command] = index
        else:
            super().reply(command, index)

    def commit(self, index: int) -> None:
        super().commit(index)
        if self.commit_index == self.last_index():
            for command in [command for command, applied_at in self.reads.items() if applied_at]:
                super().reply(command, self.reads.pop(command))


class FollowersCommitOnHeartbeats(Raft):
    def append_entries(self, sender: int, term: int, *arguments: Any, **fields: Any) -> None:
        if fields["entries"]:
            fields["commit_index"] = 0
        super().append_entries(sender, term, *arguments, **fields)


class WakesOnlyOnWrites(HibernatesEarly):
    def request(self, command: str, read_only: bool) -> None:
        (Raft if read_only else HibernatesEarly).request(self, command, read_only)


class MisstatesSnapshotTerm(Raft):
    def send(self, to: int, kind: str, **fields: Any) -> None:
        term = self.term
        self.term = self.snapshot.last_term if kind == "install_snapshot" else term
        super().send(to, kind, **fields)
        self.term = term


class WrongHint(Raft):
    def reject(self, sender: int, try_from: int) -> None:
        self.sync()
        self.send(sender, "append_entries_reply", granted=False, try_from=61, log_position=[60, 0])

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        fields.pop("log_position", None)
        super().message(sender, kind, term, fields)


class MisstatesLastTerm(Raft):
    field = "last_log_term"

    def send(self, to: int, kind: str, **fields: Any) -> None:
        super().send(to, kind, **{name: 0 if name == self.field else value for name, value in fields.items()})


class MisstatesPreviousTerm(MisstatesLastTerm):
    field = "prev_log_term"


class DeniesEqualLogs(Raft):
    def request_vote(self, sender: int, term: int, last_log_index: int, last_log_term: int) -> None:
        super().request_vote(sender, term, max(last_log_index - 1, 0), last_log_term)


class HidesLastTerm(DeniesEqualLogs):
    def send(self, to: int, kind: str, **fields: Any) -> None:
        super().send(to, kind, **{name: float(v) if name == "last_log_term" else v for name, v in fields.items()})


class DenialsResetTimer(Raft):
    def request_vote(self, sender: int, term: int, last_log_index: int, last_log_term: int) -> None:
        self.set_election_timer()
        super().request_vote(sender, term, last_log_index, last_log_term)


class HastyWithoutDrift(DenialsResetTimer):
    """n3 has a short timeout of its own, so bad timing excuses nothing."""

    def set_election_timer(self) -> None:
        if self.id == 3:
            self.set_timer(0, 140_000_000)
        else:
            super().set_election_timer()

    def timer(self, timer: str | int) -> None:
        super().timer("election" if timer == 0 else timer)


class RetriesEveryRejection(Raft):
    def append_entries(self, sender: int, term: int, *arguments: Any, **fields: Any) -> None:
        self.asked: int = fields["prev_log_index"]
        super().append_entries(sender, term, *arguments, **fields)

    def reject(self, sender: int, try_from: int) -> None:
        super().reject(sender, self.asked)

    def append_entries_reply(self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0) -> None:
        if granted or try_from < self.next_index[sender]:
            super().append_entries_reply(sender, term, granted, acknowledged, try_from)
        else:
            self.send_entries(sender)


class ForgetsVote(Raft):
    def started(self) -> None:
        self.vote = None
        super().started()


class LeadsWithoutQuorum(Raft):
    """Declares a CheckQuorum limit that is longer than any fault of a built-in scenario, and never steps down."""

    def started(self) -> None:
        self.leads_unheard = 8_000_000_000
        super().started()


class ResignsAlone(LeadsWithoutQuorum):
    """Counts only its peers for CheckQuorum."""

    def timer(self, timer: str | int) -> None:
        if self.role == "leader" and not self.peers:
            self.role = "follower"
            self.set_election_timer()
        else:
            super().timer(timer)


class AbortsMostTransfers(Operated):
    requests = 0

    def transfer(self, to: int) -> None:
        self.requests += 1
        if self.requests < 8:
            self.transferred(to, "gave_up")
        else:
            super().transfer(to)


def lasting(action: str, **fields: Any) -> dict[str, Any]:
    return {"at": "90ms", "do": {action: fields}, "standing": True}


def restart(node: str) -> dict[str, Any]:
    return {"at": "500ms", "do": {"crash": {"node": node}}, "for": "10ms"}


def remove(node: str, time: str) -> dict[str, Any]:
    return {"at": time, "do": {"remove": {"node": node, "ask": "n1"}}}


TRANSFER = {"at": "101ms", "do": {"transfer": {"node": "n1", "to": "n2"}}}
MEMBERS = {"options": ["members"]}
SCENARIOS |= {
    "lost": {"timeline": [ELECT, lasting("crash", node="n3"), WRITE]},
    "readers": {"clients": [{"count": 1, "every": "100ms", "reads": 1}]},
    "steady": {"clients": [{**BUSY[0], "every": "100ms", "reads": 0.5}], "network": {"loss": 0.05}},
    "hurried": {"run_for": "300ms", "disk": {"sync": "100us"}, "clients": [{"count": 1, "every": "4ms", "reads": 0, "timeout": "50ms"}]},
    "buried": {"disk": {"sync": "40ms"}, "timeline": [ELECT, {"at": "900ms", "do": {"request": {"node": "n1", "count": 400}}}]},
    "burst": {"timeline": [ELECT, {"at": "100ms", "do": {"request": {"node": "n1", "count": 20}}}]},
    "compacting": {"system": {"program": {"snapshot_every": 1}}, "clients": [{**BUSY[0], "every": "100ms", "reads": 0.5}], "network": {"loss": 0.05}},
    "lone": {"nodes": 1, "timeline": [ELECT, WRITE, restart("n1")]},
    "shrinks": {"nodes": 2, "system": {"program": {"members": 2}},
                "timeline": [ELECT, remove("n1", "60ms"), lasting("crash", node="n1"), restart("n2")]},
    "degraded": {"system": {"program": {"members": 3}},
                 "timeline": [ELECT, lasting("crash", node="n3"), WRITE, remove("n3", "101ms")]},
    "dwindles": {"system": {"program": {"members": 3}}, "timeline": [ELECT, remove("n3", "100ms"), remove("n2", "200ms")]},
    "compacted": {"timeline": [ELECT, {"at": "50ms", "do": {"crash": {"node": "n3"}}, "for": "200ms"}, WRITE,
                               {"at": "180ms", "do": {"snapshot": {"node": ["n1", "n2"]}}},
                               {"at": "200ms", "do": {"timeout": {"node": "n2"}}}]},
    "re-elected": {"timeline": [ELECT, {"at": "50ms", "do": {"crash": {"node": "n3"}}, "for": "600ms"}, WRITE,
                                {"at": "180ms", "do": {"snapshot": {"node": "n1"}}}, {**lasting("crash", node="n2"), "at": "200ms"},
                                restart("n1")]},
    "one-way": {"timeline": [ELECT, lasting("drop", **{"from": "n3"}), WRITE, TRANSFER]},
    "far": {"network": {"latency": "30ms"}, "timeline": [ELECT, WRITE, TRANSFER]},
    "hasty": {"start": [{"node": ["n1", "n2"], "term": 1, "log": [1]}],
              "timeline": [{**lasting("drift", node="n3", rate=3), "at": "0ms"}, {**ELECT, "do": {"timeout": {"node": "n3"}}}]},
    "stale": {"start": [{"node": ["n1", "n2"], "term": 1, "log": [1]}]},
    "conflict": {"network": {"latency": "1ms", "duplicate": 0.2}, "timeline": [ELECT],
                 "start": [{"node": ["n1", "n2"], "term": 2, "entries": 60}, {"node": "n3", "term": 1, "entries": 60}]},
}

# The allowance, the scenario, a correct design, the bug, and what its failure says.
HIDDEN_BUGS = [
    ("InjectedFault", "lost", "Raft", "NeedsEveryNode", "does not commit"),
    ("NoLoad", "readers", "Raft", "FollowersNeverCommit", "is idle but"),
    ("Overload", "overloaded", "Raft", "CommitsOnlyWhenIdle", "commits nothing while clients keep writing"),
    ("Overload", "hurried", "Raft", "CommitsOnlyWhenIdle", "commits nothing while clients keep writing"),
    ("Overload", "steady", "Raft", "LeaderStopsApplying", "applies nothing while clients keep writing"),
    ("LongQueue", "buried", "Raft", "FollowersNeverCommit", "did not catch up"),
    ("ElectsOnDemand", "restarted", "Hibernates", "VotesOnlyAfterRequest", "there is no leader"),
    ("Hibernation", "lone", "Raft", "ResumesWithoutReplay", "idle leader n1 does not commit"),
    ("NoInitialEntry", "lone", "NoInitialEntry", "SkipsNoOpAfterFirstTerm", "idle leader n1 does not commit"),
    ("EndlessNoOps", "behind", "HeartbeatsAreNoOps", "NoOpsNeverReachFollowers", "did not catch up"),
    ("LateConfiguration", "shrinks", "Operated", "RestartsWithOldConfiguration", "there is no leader, although n2 is up"),
    ("SilentFollower", "steady", "IgnoresRequestsAsFollower", "ForwardsOneAtATime", "request got no response: follower"),
    ("SkippedWrites", "compacting", "ForwardsRequests", "ForwardsOneAtATime", "request got no response: follower"),
    ("LoadShedding", "burst", "RejectsWhenBusy", "RepliesOncePerStep", "request got no response: leader"),
    ("BlockedRequests", "one-way", "Operated", "LosesTransfers", "leadership transfer did not complete"),
    ("DegradedCluster", "degraded", "Operated", "WaitsForRemovedNode", "membership change did not complete"),
]


def check_allowances() -> None:
    for allowance, scenario, correct, faulty, symptom in HIDDEN_BUGS:
        hello = {"options": ["members", "snapshot_every"], "hibernates": allowance == "Hibernation"}
        # This Raft sleeps through the scenario's forced election, which leaves that fault undecided.
        code, undecided = (3, ["started no election", "1 item undecided"]) if correct == "Hibernates" else (0, [])
        output = check(correct, f"run {scenario}.json --seeds 3", code, "3 runs passed, 0 failed", *undecided, hello=hello)
        lacks_spare_node = scenario in ("lost", "one-way", "degraded")
        assert ("partly checked" in output) == (lacks_spare_node or allowance in ("ElectsOnDemand", "LongQueue")), output
        if lacks_spare_node:
            check(correct, f"run {scenario}.json", 0, "the leader was not crashed", hello=hello)
        # The waiver leaves each bug to the liveness check.
        check(faulty, f"run {scenario}.json --waive members_from_log", 3, symptom, hello=hello)
    check("RestartsWithOldConfiguration", "run shrinks.json", 1, "members_from_log", "at startup breaks", hello=MEMBERS)
    # SlowRoundTrips: a lost transfer cannot be told from an aborted one, so the pass names the gap.
    assert "partly checked" not in check("Operated", "run far.json", 0)
    check("LosesTransfers", "run far.json", 0, "leadership transfer did not complete")


def check_requests() -> None:
    check("ResignsAlone", "run lone.json", 3, "leaders kept stepping down", "on its timer, although it can reach a quorum")
    check("AbortsMostTransfers", "run far.json --set network.latency=2ms", 3, "the leader aborted 6 transfers")
    check("LosesSomeReplies", "run steady.json --set run_for=3s", 3, "request got no response: leader")
    check("ForwardsRequests", "run steady.json --seeds 6", 0)
    check("RepliesOncePerStep", "run steady.json --seeds 6", 3, "request got no response: leader", "but does not answer it")


def check_load() -> None:
    check("DropsWhenBusy", "fuzz burst.json --seeds 2", 0, "in 2 runs", "some requests of a large burst without a response")
    assert "partly checked" not in check("Raft", "run suite/sustained-load", 0)
    check("ReadsWaitForLatestEntry", "run suite/sustained-load", 3, "not answered under load", "only after the clients have stopped")
    check("FollowersCommitOnHeartbeats", "run suite/sustained-load", 3, "follower did not catch up under load")
    check("WakesOnlyOnWrites", "run suite/idle-failover", 0, "elected no leader until a client wrote")
    assert "elected no leader" not in check("HibernatesEarly", "run suite/idle-failover", 0, hello={"hibernates": True})


def check_blame() -> None:
    for variant, scenario, blamed in [
        ("MisstatesLastTerm", "restarted", "and lastLogTerm 0, but its log ends"),
        ("MisstatesPreviousTerm", "behind", "sends prevLogTerm 0 for entry 1"),
        ("WrongHint", "conflict", "rejects prevLogIndex 60, but suggests prevLogIndex 60"),
        ("DeniesEqualLogs", "restarted", "although it has cast no other vote"),
        ("HastyWithoutDrift", "stale", "resets its election timer on n3's RequestVote"),
        ("RetriesEveryRejection", "conflict", "each rejection causes a retry"),
    ]:
        output = check(variant, f"run {scenario}.json", 3, blamed)
        assert output.count(" breaks ") == output.count(blamed), output
    # The control run ends the drift, and the cluster recovers, so the pass must name the gap and the habit.
    check("DenialsResetTimer", "run hasty.json", 0, "RECOVERY NEVER CHECKED", "resets its election timer when it refuses a vote")
    check("MisstatesSnapshotTerm", "run compacted.json", 1, "sends InstallSnapshot (term 1, index 4) to n3, although it does not lead")
    # If the sender itself has led the misstated term, a waiver leaves the bug to the liveness check.
    check("MisstatesSnapshotTerm", "run re-elected.json --waive elected_by_a_quorum", 3, "every later InstallSnapshot with an earlier term (1)")
    assert " breaks " not in check("HidesLastTerm", "run restarted.json", 3, "log_position")
    check("NeverReplies", "run dwindles.json", 3, "but never answers it", "breaks §5.3", hello=MEMBERS)
    check("FollowersNeverCommit", "run behind.json", 3, "commitIndex 0 and lastApplied 0; its log ends at entry 4")


def check_suite() -> None:
    check("ForgetsVote", "check", 1, "failure with votes across restarts")
    check("LeadsWithoutQuorum", "fuzz suite/outages --seeds 4 --no-shrink --waive stays_with_leader", 1, "steps_down_in_time")


if __name__ == "__main__":
    if sys.argv[1] == "--play":
        play((vars(test_verdicts) | globals())[sys.argv[2]], **json.loads(sys.argv[3]))
    else:
        for group in [check_allowances, check_requests, check_load, check_blame, check_suite]:
            group()
