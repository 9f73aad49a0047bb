"""Checks that `why` blames the step in which a program misbehaved. The program logs those steps.

    python3 test_explanations.py PATH_OF_WHITEWATER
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
from whitewater import play

MARK = "misbehaves"


def bug(name: str) -> bool:
    is_planted = sys.argv[2] == name
    if is_planted:
        print(MARK)
    return is_planted


class Extended(Raft):
    """Adds follower reads, transfer and PreVote, as far as three nodes need them in the scenario below."""

    def started(self) -> None:
        self.requests: list[tuple[int, str, int]] = []
        self.reads: list[tuple[str, int]] = []
        self.is_polling = False
        super().started()

    def request(self, command: str, read_only: bool) -> None:
        if self.role == "leader" and bug("clients-rejected"):
            self.refuse(command, None)
        elif not read_only or self.leader in (None, self.id):
            super().request(command, read_only)
        elif self.leader and not bug("read-not-forwarded"):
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
        self.set_election_timer()
        for peer in self.peers:
            self.send(peer, "PreVote")

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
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
            self.requests.append((sender, fields["command"], self.commit_index))
        elif kind == "ReadIndexReply" and not bug("read-index-ignored"):
            is_early = self.leader == 1 and bug("follower-does-not-wait")
            self.reads.append((fields["command"], 0 if is_early else fields["index"]))
        self.serve()

    def serve(self) -> None:
        while self.requests and self.term_at(self.commit_index) == self.term:
            follower, command, old = self.requests.pop(0)
            index = old if old < self.commit_index and bug("old-read-index") else self.commit_index
            self.send(follower, "ReadIndexReply", command=command, index=index)
        while self.reads and self.reads[0][1] <= self.last_applied:
            self.answer(self.reads.pop(0)[0])


def at(millis: int, action: str, **fields: object) -> dict[str, object]:
    return {"at": f"{millis}ms", "do": {action: fields}}


WRITE = [at(5, "timeout", node="n1"), at(70, "request", node="n1", client=1, what={"put": 0})]
READ = [at(85, "request", node="n3", client=2, what={"get": 0})]
TRANSFER = [at(77, "transfer", to="n2")]
SLOW_ACKS = [{**at(78, "delay", kind="append_entries_reply", takes="9ms"), "for": "20ms"}]
LAGGING = [{**at(1, "isolate", node="n3"), "for": "100ms"}]
CASES = {
    "old-read-index": TRANSFER + SLOW_ACKS + READ,
    "follower-does-not-wait": READ,
    "read-not-forwarded": READ,
    "read-dropped": READ,
    "read-index-ignored": READ,
    "no-timeout-now": TRANSFER,
    "timeout-now-ignored": TRANSFER,
    "pre-vote-denied": [],
    "quorum-unused": [],
    "vote-ignored": [],
    "clients-rejected": [],
    "snapshot-ignored": LAGGING,
    "snapshot-rejected": LAGGING,
}


def is_explained(whitewater: Path, name: str, folder: Path) -> bool:
    scenario = {
        "version": 1,
        "name": name,
        "about": "Triggers one bug.",
        "nodes": 3,
        "seed": 1,
        "run_for": "200ms",
        "network": {"latency": "1ms"},
        "disk": {"sync": "100us"},
        "system": {"program": {"read_index": 1, "snapshot_every": int(name.startswith("snapshot"))}},
        "timeline": WRITE + CASES[name],
    }
    (folder / "case.json").write_text(json.dumps(scenario))
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--bug", name])

    def run(*command: str) -> bytes:
        arguments = [str(whitewater), *command, "case.json", "--program", program]
        return subprocess.run(arguments, cwd=folder, stdout=subprocess.PIPE, check=False).stdout

    events = map(json.loads, run("export", "ndjson").splitlines())
    marked = {event["step"] for event in events if MARK in event.get("log_lines", [])}
    blamed = {line["step"] for line in json.loads(run("why", "--format", "json"))["why"] if line["broken"]}
    if blamed and blamed <= marked:
        return True
    print(f"{name} misbehaves in steps {sorted(marked)[:10]}:\n{run('why').decode()}")
    return False


def main() -> None:
    if sys.argv[1] == "--bug":
        play(Extended, options=["read_index", "snapshot_every"])
        return
    with tempfile.TemporaryDirectory() as folder:
        wrong = [name for name in CASES if not is_explained(Path(sys.argv[1]).resolve(), name, Path(folder))]
    assert not wrong, wrong


if __name__ == "__main__":
    main()
