"""Checks the verdicts on variants of raft.py that are easy to misjudge: bugs that the end of a step or the recovery
check would hide, correct designs that look stuck, and programs that report too little.

    python3 test_verdicts.py PATH_OF_WHITEWATER

Whitewater starts this file again with `--play NAME` to run one variant.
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
from whitewater import Entry, play


class CommitsBeforeSync(Raft):
    """Counts its own copy before it is durable, which only a sole voter's commit depends on."""

    def send_to_all(self) -> None:
        self.count_copies()
        super().send_to_all()


class IgnoresKnownSnapshots(Raft):
    """Does not answer a snapshot that it has. In a busy cluster, the next snapshot hides that."""

    def install_snapshot(self, sender: int, term: int, prev_log_index: int, prev_log_term: int, state: str) -> None:
        if term < self.term or prev_log_index > self.commit_index:
            super().install_snapshot(sender, term, prev_log_index, prev_log_term, state)
        else:
            self.follow(sender)


class RequestsPostponeElections(Raft):
    """Resets its election timer for every client request, so a busy cluster elects no leader."""

    def request(self, command: str, read_only: bool) -> None:
        if self.role != "leader":
            self.set_election_timer()
            self.leader = None  # Without a hint, clients ask every node in turn.
        super().request(command, read_only)


class RepairsOnlyOnWrites(Raft):
    """Sends missing entries only after a request, never after a heartbeat."""

    has_request = False

    def request(self, command: str, read_only: bool) -> None:
        self.has_request = True
        super().request(command, read_only)

    def timer(self, timer: str | int) -> None:
        self.has_request = False
        super().timer(timer)

    def entries_from(self, index: int) -> list[Entry]:
        is_repair = self.role == "leader" and index <= self.commit_index and not self.has_request
        return [] if is_repair else super().entries_from(index)


class SendsOneEntryPerHeartbeat(Raft):
    """Is correct, but replicates far more slowly than busy clients write."""

    is_due = False

    def timer(self, timer: str | int) -> None:
        self.is_due, self.options = True, {"entries_per_append": 1}
        super().timer(timer)
        self.is_due = False

    def request(self, command: str, read_only: bool) -> None:
        if self.role != "leader":
            super().request(command, read_only)
            return
        self.replace_from(self.last_index() + 1, [Entry(self.term, command)])

    def send_entries(self, peer: int) -> None:
        if self.is_due:
            super().send_entries(peer)


class HeartbeatsAreNoOps(Raft):
    """Appends a no-op for every heartbeat, so followers never apply their whole logs."""

    def timer(self, timer: str | int) -> None:
        if timer == "interval" and self.role == "leader":
            self.replace_from(self.last_index() + 1, [Entry(self.term)])
        super().timer(timer)


class Hibernates(Raft):
    """Starts no election until a client or a peer asks it for something."""

    is_awake = False

    def timer(self, timer: str | int) -> None:
        if self.is_awake:
            super().timer(timer)

    def request(self, command: str, read_only: bool) -> None:
        if not self.is_awake:
            self.set_election_timer()
        self.is_awake = True
        super().request(command, read_only)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        self.is_awake = True
        super().message(sender, kind, term, fields)


class HibernatesEarly(Hibernates):
    """Hibernates as soon as the leader's log is committed, even if a follower is behind."""

    def started(self) -> None:
        self.is_awake = self.term == 0
        super().started()

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        super().message(sender, kind, term, fields)
        self.is_awake = self.commit_index < self.last_index() if self.role == "leader" else self.leader is None

    def commit(self, index: int) -> None:
        super().commit(index)
        if self.role == "leader":
            for peer in self.peers:
                self.send_entries(peer)


class NeverCommits(SendsOneEntryPerHeartbeat):
    """Appends every request, and commits nothing."""

    def count_copies(self) -> None:
        pass


class NoInitialEntry(Raft):
    """Appends no no-op, so a new leader commits nothing until it gets a write."""

    def replace_from(self, index: int, entries: list[Entry]) -> None:
        if self.role != "leader" or entries[0].command is not None:
            super().replace_from(index, entries)


class WaitsBeforeElections(Raft):
    """Lets 50 election timeouts pass before each election."""

    timeouts = 0

    def stand_for_election(self) -> None:
        self.timeouts += 1
        self.set_election_timer()
        if self.timeouts % 50 == 0:
            super().stand_for_election()


class HalfCommits(Raft):
    """Commits with half of an even number of voters, and elects with a majority."""

    def count_copies(self) -> None:
        for index in range(self.last_index(), self.commit_index, -1):
            copies = 1 + sum(match >= index for match in self.match_index.values())
            if self.term_at(index) == self.term and 2 * copies >= self.voters:
                self.commit(index)
                break


class LeaderAloneCommits(Raft):
    """Counts no follower."""

    def count_copies(self) -> None:
        self.commit(self.last_index())


class TruncatesOnRequest(Raft):
    """Looks like a node that dropped an entry as a follower, and saves that only with its next write."""

    def request(self, command: str, read_only: bool) -> None:
        if self.role == "leader" and self.term > 1:
            self.write(first=1, entries=[])
        else:
            super().request(command, read_only)


class OwnPreVote(Raft):
    """Announces its elections with a pre-vote request, which wrongly resets the receiver's election timer."""

    name = "RequestPreVote"

    def stand_for_election(self) -> None:
        self.sync()
        for peer in self.peers:
            self.send(peer, self.name)
        super().stand_for_election()

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if kind != self.name:
            super().message(sender, kind, term, fields)
        elif self.role != "leader":
            self.set_election_timer()


class UnknownPreVote(OwnPreVote):
    name = "Canvass"


class HidesAcknowledgements(Raft):
    """Names the acknowledged index in a field of its own."""

    def send(self, to: int, kind: str, **fields: Any) -> None:
        if "acknowledged" in fields:
            fields["stored"] = fields.pop("acknowledged")
        super().send(to, kind, **fields)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if "stored" in fields:
            fields["acknowledged"] = fields.pop("stored")
        super().message(sender, kind, term, fields)


ELECT = {"at": "1ms", "do": {"timeout": {"node": "n1"}}}
WRITE = {"at": "100ms", "do": {"request": {"node": "n1", "count": 3}}}
BUSY = [{"count": 6, "every": "20ms", "reads": 0, "timeout": "30ms"}]
SCENARIOS: dict[str, dict[str, Any]] = {
    "alone": {"nodes": 1, "timeline": [ELECT, WRITE]},
    "busy": {"clients": BUSY, "timeline": [ELECT, {"at": "500ms", "do": {"crash": {"node": "n1"}}, "for": "10ms"}]},
    "behind": {"timeline": [ELECT, {"at": "50ms", "do": {"crash": {"node": "n3"}}, "for": "200ms"}, WRITE]},
    "restarted": {"timeline": [ELECT, WRITE, {"at": "500ms", "do": {"crash": {"node": "all"}}, "for": "10ms"}]},
    "overloaded": {"disk": {"sync": "20ms"}, "clients": [{"count": 1, "every": "4ms", "reads": 0, "timeout": "60s"}]},
    "backlog": {
        "run_for": "2s",
        "clients": [{"count": 1, "every": "10ms", "reads": 0, "timeout": "60s"}],
        "timeline": [ELECT, {"at": "1900ms", "do": {"crash": {"node": "all"}}, "for": "10ms"},
                     {"at": "1920ms", "do": {"timeout": {"node": "n1"}}}],
        "settle_within": "2m",
    },
    "flooded": {"clients": [{"count": 1, "every": "2ms", "reads": 0, "timeout": "10m"}], "settle_within": "2m"},
    "even": {"nodes": 4, "timeline": [ELECT, {"at": "50ms", "do": {"crash": {"node": ["n3", "n4"]}}}, WRITE]},
}
HALF = {"voters": 4, "election": 3, "commit": 2}


def check(variant: str, line: str, code: int, *expected: str, hello: Any = None, project: str = "") -> str:
    """Runs a command in a project for one variant, and checks the exit code and the output."""
    with tempfile.TemporaryDirectory() as folder:
        for name, fields in SCENARIOS.items():
            scenario = {"version": 1, "name": name, "about": "A test.", "nodes": 3, "run_for": "1s", **fields}
            Path(folder, f"{name}.json").write_text(json.dumps(scenario), encoding="utf-8")
        program = [sys.executable, str(Path(sys.argv[0]).resolve()), "--play", variant, json.dumps(hello or {})]
        text = f"program = {json.dumps(shlex.join(program))}\n{project}"
        Path(folder, "whitewater.toml").write_text(text, encoding="utf-8")
        command = [str(Path(sys.argv[1]).resolve()), *shlex.split(line)]
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
    output = " ".join((ended.stdout + ended.stderr).split())
    assert ended.returncode == code and all(text in output for text in expected), (variant, line, ended)
    print(f"ok   {variant}: {line}: exit {code}")
    return output


def check_effects() -> None:
    check("CommitsBeforeSync", "run alone.json", 1, "acknowledged_means_kept")
    check("CommitsBeforeSync", "test -k one-node --no-shrink", 1, "acknowledged_means_kept")
    check("Raft", "test -k one-node", 0)


def check_recovery() -> None:
    check("RequestsPostponeElections", "run busy.json --seeds 4", 3, "while clients keep writing", "0 runs passed")
    check("RepairsOnlyOnWrites", "run behind.json --seeds 6", 3, "is idle but n3 did not catch up", "0 runs passed")
    recovers = "run busy.json behind.json restarted.json --seeds 4"
    for variant in ["Raft", "HeartbeatsAreNoOps", "NoInitialEntry"]:
        check(variant, recovers, 0)
    # It recovers too, but sleeps through each scenario's forced election.
    check("Hibernates", recovers, 3, "12 runs passed, 0 failed", "started no election", "3 items undecided")
    check("IgnoresKnownSnapshots", "test -k lost-snapshot-reply --budget 1 --no-shrink", 3, "still sends snapshots",
          hello={"options": ["snapshot_every"]})
    check("Raft", "run overloaded.json --seeds 2", 0)
    assert "partly checked" not in check("SendsOneEntryPerHeartbeat", "run backlog.json", 0)
    check("HibernatesEarly", "run behind.json --seeds 6", 3, "0 runs passed", "declare `hibernates`")
    check("HibernatesEarly", "fuzz behind.json --seeds 6", 3, "note: recovery partly checked in 3 runs", "idle leader fell silent",
          hello={"hibernates": True})
    # The load would add 60,000 entries before the limit, so it is throttled.
    check("NeverCommits", "run flooded.json", 3, "commits nothing while clients keep writing", "ends at entry 1947")
    # A longer deadline is suggested if no step breaks a rule, or if a design may break that rule on purpose.
    check("SendsOneEntryPerHeartbeat", "run backlog.json --set settle_within=1ms", 3, "raise settle_within")
    output = check("WaitsBeforeElections", "run restarted.json", 3, "breaks §5.2", "if it waits by design")
    assert output.count("settle_within") == 1
    check("TruncatesOnRequest", "run busy.json", 1, "from its own log while leader", "`ShowLog`")
    check("WaitsBeforeElections", "run restarted.json", 3, "1 run passed, 0 failed; 1 item undecided",
          "started no election", project='settle_within = "2m"')


def check_causes() -> None:
    """One entry covers a bug in every scenario, and no other bug."""
    cause = "follower lacks entries; leader sends no entries; follower accepts"
    entry = f'[[known_failure]]\nproperty = "progress"\ncause = "{cause}"\nreason = "not fixed"'
    check("RepairsOnlyOnWrites", "run behind.json", 0, "KNOWN: progress", project=entry)
    check("RepairsOnlyOnWrites", "run behind.json --set name=other", 0, "KNOWN: progress", project=entry)
    check("WaitsBeforeElections", "run restarted.json -v", 3, "no node that could win requests votes", project=entry)
    earlier = entry.replace(cause, "node does not catch up in behind")
    check("RepairsOnlyOnWrites", "run behind.json", 0, "1 unbounded known failure", project=earlier)


def check_quorums() -> None:
    check("HalfCommits", "run even.json", 1, "acknowledged_means_kept")
    check("HalfCommits", "run even.json --seeds 4", 0, hello={"quorums": [HALF]})
    check("HalfCommits", "run suite/small --seeds 3 --set nodes=4", 0, hello={"quorums": [HALF]})
    check("LeaderAloneCommits", "run even.json", 1, "durable on 1 of 4 voters", hello={"quorums": [HALF]})
    check("LeaderAloneCommits", "run even.json", 2, "commit with at least 2", hello={"quorums": [HALF | {"commit": 1}]})


def check_coverage() -> None:
    features, test = {"options": ["pre_vote", "check_quorum"]}, "test -k lost-links --budget 100000 --no-shrink"
    check("OwnPreVote", test, 1, "pre_vote_changes_nothing", hello=features)
    output = check("UnknownPreVote", f"{test} -v", 0, "not tested: PreVote", "leads_unheard", hello=features)
    assert "pre_vote=0..1" not in output, output
    whole = "test --budget 1 --no-shrink"
    # This Raft declares CheckQuorum without having it, which these two scenarios would show.
    skip = 'profile.default.skip = ["eager-rival", "deaf-leader"]'
    undecided = ["UNDECIDED feature PreVote", "UNDECIDED feature CheckQuorum"]
    check("UnknownPreVote", whole, 3, *undecided, hello=features, project=skip)
    check("UnknownPreVote", whole, 0, hello=features | {"untested": ["PreVote", "CheckQuorum"]}, project=skip)
    waived = "pre_vote_changes_nothing,pre_vote_by_the_rule,steps_down_in_time,stays_with_leader"
    check("UnknownPreVote", f"{whole} --waive {waived}", 0, hello=features, project=skip)
    gap = "not tested: durability of acknowledged entries"
    for line in ["check", "test -v -k reads"]:
        check("HidesAcknowledgements", line, 0, gap)
        assert gap not in check("Raft", line, 0)


if __name__ == "__main__":
    if sys.argv[1] == "--play":
        play(globals()[sys.argv[2]], **json.loads(sys.argv[3]))
    else:
        for group in [check_effects, check_recovery, check_causes, check_quorums, check_coverage]:
            group()
