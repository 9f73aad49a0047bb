"""Checks that `why` blames the step in which a program misbehaved. The program logs those steps.

    python3 test_explanations.py PATH_OF_WHITEWATER [CASE...]
"""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from raft import Raft
from whitewater import Entry, Members, Snapshot, play

MARK = "misbehaves"
OTHER_NAMES = {"PreVote": "RequestPreVote", "PreVoteReply": "RequestPreVoteResponse"}


def bug(name: str) -> bool:
    """A case is named `BUG` or `BUG/VARIANT`."""
    is_planted = sys.argv[2].split("/")[0] == name
    if is_planted:
        print(MARK)
    return is_planted


class Extended(Raft):
    """Adds follower reads, transfer and PreVote, as far as three nodes need them in the scenario below."""

    def started(self) -> None:
        self.requests: list[tuple[int, str, int]] = []
        self.reads: list[tuple[str, int]] = []
        self.is_polling = False
        self.newest_read = ""
        super().started()

    def request(self, command: str, read_only: bool) -> None:
        if self.role == "leader" and bug("clients-rejected"):
            self.refuse(command, None)
        elif not read_only or self.leader in (None, self.id):
            super().request(command, read_only)
        elif self.leader and not bug("read-not-forwarded"):
            self.newest_read = command
            self.send(self.leader, "ReadIndex", command=command)

    def transfer(self, to: int) -> None:
        if self.match_index[to] < self.last_index():
            self.transferred(to, "refused")
        elif not bug("no-timeout-now"):
            self.send(to, "TimeoutNow")

    def timer(self, timer: str | int) -> None:
        if timer != "election":
            super().timer(timer)
            return
        self.is_polling, self.leader = True, None
        if bug("pre-vote-clears-vote"):
            self.vote = None
        self.set_election_timer()
        for peer in self.peers:
            if not bug("pre-vote-not-sent"):
                self.send(peer, "PreVote", log_position=(self.last_index(), self.term_at(self.last_index())))

    def send_entries(self, peer: int) -> None:
        super().send_entries(peer)
        if self.next_index[peer] <= self.snapshot.last_index and bug("snapshot-assumed-delivered"):
            self.match_index[peer] = self.snapshot.last_index
            self.next_index[peer] = self.snapshot.last_index + 1

    def send(self, to: int, kind: str, **fields: Any) -> None:
        super().send(to, OTHER_NAMES.get(kind, kind) if sys.argv[2].endswith("other-names") else kind, **fields)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        kind = {other: usual for usual, other in OTHER_NAMES.items()}.get(kind, kind)
        if kind == "request_vote" and bug("vote-ignored"):
            return
        if kind == "install_snapshot" and bug("snapshot-ignored"):
            self.follow(sender)
            return
        if kind == "install_snapshot" and bug("snapshot-rejected"):
            self.follow(sender)
            self.reject(sender, 0)
            return
        if kind == "PreVote":
            if self.term > 0 and bug("pre-vote-clears-vote"):
                self.write(term=self.term, vote=self.vote)
            self.sync()
            self.send(sender, "PreVoteReply", granted=self.leader is None and not bug("pre-vote-denied"))
            return
        super().message(sender, kind, term, fields)
        if kind == "PreVoteReply" and fields["granted"] and self.is_polling and not bug("quorum-unused"):
            self.is_polling = False
            self.stand_for_election()
        elif kind == "TimeoutNow" and not bug("timeout-now-ignored"):
            self.stand_for_election()
        elif kind == "ReadIndex" and not bug("read-dropped"):
            self.send(sender, "Ping", command=fields["command"], index=self.commit_index)
        elif kind == "Ping":
            self.send(sender, "Pong", **fields)
        elif kind == "Pong":
            self.requests.append((sender, fields["command"], fields["index"]))
        elif kind == "ReadIndexReply" and not bug("read-index-ignored"):
            is_early = self.leader == 1 and bug("follower-does-not-wait")
            self.reads.append((fields["command"], 0 if is_early else fields["index"]))
            if self.newest_read != fields["command"] and bug("read-index-shared"):
                self.reads.append((self.newest_read, fields["index"]))
        self.serve()

    def commit(self, index: int) -> None:
        if self.role != "leader" and index > self.commit_index and bug("never-applies"):
            self.commit_index = index
        else:
            super().commit(index)

    def serve(self) -> None:
        while self.requests and self.term_at(self.commit_index) == self.term:
            follower, command, old = self.requests.pop(0)
            index = old if old < self.commit_index and bug("old-read-index") else self.commit_index
            self.send(follower, "ReadIndexReply", command=command, index=index)
        while self.reads and self.reads[0][1] <= self.last_applied:
            self.answer(self.reads.pop(0)[0])


class Reconfigurable(Raft):
    """Adds changes to the membership of n3 and n4. It is always faulty: each scenario triggers one bug."""

    def started(self) -> None:
        self.members = {"voters": [1, 2, 3]}
        self.is_transferring, self.strict_lease = False, True
        if bug("members-learner-heard"):
            self.leads_unheard = self.election_timeout[1]
        elif self.options.get("lease_reads"):
            self.leads_unheard = 10 * self.election_timeout[1]
        super().started()

    def replace_from(self, index: int, entries: list[Entry]) -> None:
        super().replace_from(index, entries)
        for entry in entries:
            self.members = entry.members or self.members

    def commit(self, index: int) -> None:
        is_pending = self.id == 2 and self.members != {"voters": [1, 2, 3]} and self.last_applied < self.last_index()
        if is_pending and self.now > 60_000_000 and bug("members-snapshot-reverts"):
            self.take_snapshot()
            self.members = {"voters": [1, 2, 3]}
        elif self.id != 2 or index < 2 or sys.argv[2] != "members-snapshot-reverts":
            super().commit(index)

    def timer(self, timer: str | int) -> None:
        if self.id == 1:
            super().timer(timer)
        else:
            self.set_election_timer()

    def count_copies(self) -> None:
        before = self.commit_index
        self.commit(self.match_index[2])
        for entry in self.log[before + 1 : self.commit_index + 1]:
            if entry.members:
                self.members_changed(entry.members)

    def change_members(self, members: Members) -> None:
        if self.role != "leader" or self.commit_index < self.last_index():
            self.change_refused()
            return
        self.replace_from(self.last_index() + 1, [Entry(self.term, None, members)])
        self.send_to_all()

    def transfer(self, to: int) -> None:
        self.is_transferring = bug("members-target-removed")
        if not self.is_transferring:
            self.send(to, "TimeoutNow")
            self.transferred(to, "gave_up")

    def request(self, command: str, read_only: bool) -> None:
        if self.is_transferring:
            self.refuse(command)
        elif read_only and self.role == "leader" and not bug("members-stale-match"):
            self.answer(command)
        else:
            super().request(command, read_only)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        super().message(sender, kind, term, fields)
        if kind == "TimeoutNow" and bug("members-learner-elected"):
            self.stand_for_election()


class RepliesLate(Raft):
    """A follower answers each request when the next arrives, which is correct. A leader ignores rejections."""

    held_reply: tuple[int, dict[str, Any]] | None = None

    def send(self, to: int, kind: str, **fields: Any) -> None:
        if kind != "append_entries_reply":
            super().send(to, kind, **fields)
            return
        if self.held_reply and self.held_reply[0] == self.term:
            super().send(to, kind, **self.held_reply[1])
        self.held_reply = (self.term, fields)

    def send_entries(self, peer: int) -> None:
        """Adds a heartbeat that matches every log, as etcd's does."""
        super().send_entries(peer)
        self.send(peer, "append_entries", prev_log_index=0, prev_log_term=0, entries=[], commit_index=0)

    def append_entries_reply(
        self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0
    ) -> None:
        if granted:
            super().append_entries_reply(sender, term, granted, acknowledged)


class Plain(Raft):
    """Has bugs in applying and storing entries, and can omit optional message fields."""

    skips_sync = False

    def send(self, to: int, kind: str, **fields: Any) -> None:
        if kind == "append_entries_reply" and sys.argv[2] == "plain-early-ack":
            super().send(to, kind, granted=fields["granted"], hidden=fields)
        elif kind == "request_vote_reply" and sys.argv[2] == "plain-commits-alone":
            super().send(to, kind, hidden=fields)
        else:
            super().send(to, kind, **fields)

    def timer(self, timer: str | int) -> None:
        if not (timer == "election" and self.now > 600_000_000 and bug("plain-failover")):
            super().timer(timer)

    def reject(self, sender: int, try_from: int) -> None:
        """Sends each rejection three times, so that a single mismatch shows as several."""
        for _ in range(3):
            super().reject(sender, try_from)

    def sync(self) -> None:
        if not (self.skips_sync and self.last_index() > 1 and bug("plain-early-ack")):
            super().sync()

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        self.skips_sync = kind == "append_entries"
        super().message(sender, kind, term, fields.get("hidden", fields))
        self.skips_sync = False

    def replace_from(self, index: int, entries: list[Entry]) -> None:
        if self.id == 3 and any(entry.command for entry in entries) and bug("plain-witness"):
            entries = [Entry(entry.term) for entry in entries]
        super().replace_from(index, entries)

    def commit(self, index: int) -> None:
        if self.id == 3 and self.commit_index == 1 < index and bug("plain-skips-entry"):
            self.commit_index = self.last_applied = 2
        elif self.id == 3 and self.commit_index == 2 < index and bug("plain-applies-again"):
            self.last_applied = 1
        elif self.id == 3 and self.commit_index > 0 and sys.argv[2] == "plain-backlog":
            self.commit_index = max(self.commit_index, index)
            self.set_timer(0, self.heartbeat)
            for _ in range(900):
                self.write(term=self.term, vote=self.vote)
                self.sync()
            return
        super().commit(index)

    def apply(self, first: int, commands: Iterable[str | None]) -> None:
        super().apply(first, commands)
        if sys.argv[2] == "plain-named-values":
            self.write(values={"index": str(first)})
            self.write(values={"state": self.capture()})

    def started(self) -> None:
        super().started()
        if "index" in self.stored_values and sys.argv[2] == "plain-named-values":
            index = int(self.stored_values["index"])
            self.restore(Snapshot(index, self.term_at(index), self.stored_values["state"]))
            self.commit_index = self.last_applied = index

    def is_majority(self, count: int) -> bool:
        return count >= 2 if self.role == "leader" and "flexible" in sys.argv[2] else super().is_majority(count)

    def send_to_all(self) -> None:
        if self.last_index() > 1 and bug("plain-replies-early"):
            self.commit(self.last_index())
        super().send_to_all()

    def append_entries_reply(
        self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0
    ) -> None:
        if not granted:
            bug("plain-wipe-ignored")
        super().append_entries_reply(sender, term, granted, acknowledged, try_from)

    def count_copies(self) -> None:
        if self.last_index() > 1 and bug("plain-commits-alone"):
            self.commit(self.last_index())
        super().count_copies()


def at(millis: int, action: str, **fields: object) -> dict[str, object]:
    return {"at": f"{millis}ms", "do": {action: fields}}


WRITE = [at(5, "timeout", node="n1"), at(70, "request", node="n1", client=1, what={"put": 0})]
READ = [at(85, "request", node="n3", client=2, what={"get": 0})]
TRANSFER = [at(77, "transfer", to="n2")]
SLOW_ACKS = [{**at(78, "delay", kind="append_entries_reply", takes="9ms"), "for": "20ms"}]
LAGGING = [{**at(1, "isolate", node="n3"), "for": "100ms"}]
LATER_WRITE = [at(130, "request", node="n1", client=2, what={"put": 1})]
CASES = {
    "old-read-index": TRANSFER + SLOW_ACKS + READ,
    "follower-does-not-wait": READ,
    "read-not-forwarded": READ,
    "read-dropped": READ,
    "read-index-ignored": READ,
    "no-timeout-now": TRANSFER,
    "timeout-now-ignored": TRANSFER,
    "pre-vote-denied": [],
    "pre-vote-denied/other-names": [],
    "quorum-unused": [],
    "vote-ignored": [],
    "clients-rejected": [],
    "never-applies": [],
    "snapshot-ignored": LAGGING,
    "snapshot-rejected": LAGGING,
    "snapshot-assumed-delivered": LAGGING,
    "pre-vote-not-sent": [],
    "plain-skips-entry": LATER_WRITE,
    "plain-skips-entry/last": [],
    "plain-skips-entry/flexible-quorums": LATER_WRITE,
    "plain-applies-again": LATER_WRITE,
    "plain-early-ack": [],
    "plain-commits-alone": [],
    "plain-replies-early": [],
    "plain-wipe-ignored": [at(130, "wipe", node="n3"), at(140, "restart", node="n3")],
}
LEARNER = [at(40, "add", node="n4", learner=True)]
NO_QUORUM = [*LEARNER, {**at(80, "cut_quorum", node="n1"), "for": "500ms"}]
LEADER_READ = [at(500, "request", node="n1", client=2, what={"get": 0})]
SLOW_READ = [at(61, "request", node="n3", client=3, what={"get": 0}), at(64, "delay", to="n3", takes="30ms")]
# For each bug: a timeline, text that the explanation must contain, and text that it must not.
WORDING = {
    "read-index-shared": (SLOW_READ + READ, "which was sent before the read arrived", "locally"),
    "pre-vote-clears-vote": (
        [at(1, "drop", kind="append_entries", to="n2"), at(80, "timeout", node="n2"), at(90, "timeout", node="n3")],
        "n2 starts a pre-vote, which must not clear its vote for n1",
        "n2 persists term",
    ),
    "members-learner-heard": (NO_QUORUM, "hearing from only n4", "no other node"),
    "members-learner-elected": ([*LEARNER, at(80, "transfer", to="n4")], "n4 is a learner", "removal"),
    "members-unconfirmed-read": (NO_QUORUM + LEADER_READ, "without confirming its leadership", "hears from n4"),
    "members-lease-expired": (NO_QUORUM + LEADER_READ, "hears from n4 again", "confirmations"),
    "members-lease-after-transfer": (TRANSFER + LEADER_READ, "aborts the transfer to n2", "locally"),
    "members-stale-match": ([at(80, "replace_disk", node="n3")], "n1 adds n3 again", "n4 is not a voter"),
    "members-target-removed": (
        [at(80, "transfer", to="n3"), at(90, "remove", node="n3")],
        "removes transfer target n3",
        "is not a voter",
    ),
    "members-snapshot-reverts": (LEARNER, "after writing a snapshot at index 1", "not in its log"),
    "plain-failover": (
        [at(1, "crash", node="n3"), at(200, "crash", node="n1"), at(210, "restart", node="n1"), at(220, "timeout", node="n1")],
        "is crashed by the recovery check while leader",
        "rejects",
    ),
    "late-rejection": (
        [at(1, "crash", node="n3"), at(200, "crash", node="n1"), at(210, "restart", node="n1"), at(220, "timeout", node="n1")],
        "n3 rejects n1's AppendEntries",
        ", although it",
    ),
    "plain-witness": ([], "n3 stores entry 2 (term 1, no-op)", "breaks"),
    "plain-backlog": ([], "events queued behind it", "breaks"),
    "plain-named-values": (
        [at(100, "request", node="n1", client=2, what={"put": 1}), {**at(160, "crash", node="n2"), "for": "1ms"}],
        "kept: value `index`; lost: value `state`",
        "term 0",
    ),
}


def is_explained(whitewater: Path, name: str, folder: Path) -> bool:
    options = {"read_index": 1, "snapshot_every": int(name.startswith("snapshot"))}
    if name.startswith("members"):
        options.update(members=3, lease_reads=int("lease" in name))
    if "wipe" in name:
        options.update(recover_wiped=1)
    scenario = {
        "version": 1,
        "name": name,
        "about": "Triggers one bug.",
        "nodes": 4 if "members" in options or "flexible" in name else 1 if name == "plain-replies-early" else 3,
        "seed": 1,
        "beyond_raft": "wipe" in name,
        "run_for": "600ms" if name in WORDING else "200ms",
        "network": {"latency": "1ms"},
        "disk": {"sync": "100us"},
        "system": {"program": options},
        "timeline": WRITE + (WORDING[name][0] if name in WORDING else CASES[name]),
    }
    (folder / "case.json").write_text(json.dumps(scenario))
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--bug", name])

    def run(*command: str) -> bytes:
        arguments = [str(whitewater), *command, "case.json", "--program", program]
        return subprocess.run(arguments, cwd=folder, stdout=subprocess.PIPE, check=False).stdout

    if name in WORDING:
        _, required, forbidden = WORDING[name]
        lines = json.loads(run("why", "--format", "json"))["why"]
        text = "\n".join(line["text"] + " breaks" * line["broken"] for line in lines)
        if required in text and forbidden not in text:
            return True
        print(f"{name} must say `{required}` and not `{forbidden}`:\n{text}")
        return False
    events = map(json.loads, run("export", "ndjson").splitlines())
    marked = {event["step"] for event in events if MARK in event.get("log_lines", [])}
    blamed = {line["step"] for line in json.loads(run("why", "--format", "json"))["why"] if line["broken"]}
    if blamed and blamed <= marked:
        return True
    print(f"{name} misbehaves in steps {sorted(marked)[:10]}:\n{run('why').decode()}")
    return False


def main() -> None:
    if sys.argv[1] == "--bug":
        node = {"members": Reconfigurable, "plain": Plain, "late": RepliesLate}.get(sys.argv[2].split("-")[0], Extended)
        options = ["read_index", "snapshot_every", "members", "lease_reads", "recover_wiped"]
        quorums = [{"voters": 4, "election": 3, "commit": 2}] if "flexible" in sys.argv[2] else []
        play(node, options=options, leases="lease" in sys.argv[2], quorums=quorums)
        return
    with tempfile.TemporaryDirectory() as folder:
        names = sys.argv[2:] or [*CASES, *WORDING]
        wrong = [name for name in names if not is_explained(Path(sys.argv[1]).resolve(), name, Path(folder))]
    assert not wrong, wrong


if __name__ == "__main__":
    main()
