"""Checks that `check` names bugs of an adapter, and that the suite's short scenarios find those that need a late message.

    python3 test_check.py PATH_OF_WHITEWATER

With `--node CLASS` instead, this file is the program under test.
"""

from __future__ import annotations

import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

from raft import Raft
from whitewater import Entry, Snapshot, play

last_started: dict[int, Raft] = {}


class IgnoresPreloadedDisk(Raft):
    def started(self) -> None:
        if self.now == 0:
            self.term, self.log = 0, [Entry(0)]
        super().started()


class NeverRestores(Raft):
    def restore(self, snapshot: Snapshot) -> None:
        pass


class SharesNodes(Raft):
    """Finds its node in a global variable, which is correct only without interleaving."""

    def started(self) -> None:
        last_started[self.id] = self
        super().started()

    def timer(self, timer: str | int) -> None:
        if last_started[self.id] is self:
            super().timer(timer)


class AnswersEveryReply(Raft):
    """Has no flow control: each reply causes two more messages."""

    def append_entries_reply(self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0) -> None:
        super().append_entries_reply(sender, term, granted, acknowledged, try_from)
        for _ in range(2 if self.role == "leader" else 0):
            self.send_entries(sender)


class RepeatsEntries(Raft):
    def send_entries(self, peer: int) -> None:
        for _ in range(8):
            super().send_entries(peer)


class TicksInMilliseconds(Raft):
    def set_interval_timer(self, delay: int) -> None:
        super().set_interval_timer(delay // 1_000_000)


class IgnoresPreVote(Raft):
    """Its program declares the option."""


class RaisesOnRequest(Raft):
    def request(self, command: str, read_only: bool) -> None:
        raise RuntimeError("no request is expected")


class CountsStaleReplies(Raft):
    def append_entries_reply(self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0) -> None:
        if acknowledged <= self.last_index():
            super().append_entries_reply(sender, self.term, granted, acknowledged, try_from)


class ClearsLogAfterRestart(Raft):
    """Takes an AppendEntries from before its snapshot for a conflict, if that is the first since its start."""

    has_heard_leader = False

    def append_entries(
        self, sender: int, term: int, prev_log_index: int, prev_log_term: int, entries: list[Entry], commit_index: int
    ) -> None:
        if term == self.term and not self.has_heard_leader and prev_log_index < self.snapshot.last_index:
            self.replace_from(self.snapshot.last_index + 1, [])
        self.has_heard_leader = True
        super().append_entries(sender, term, prev_log_index, prev_log_term, entries, commit_index)


def expect(node: type[Raft], arguments: str, status: int, *texts: str) -> None:
    """Runs Whitewater on a node class, and verifies the exit status and the output."""
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--node", node.__name__])
    command = [str(Path(sys.argv[1]).resolve()), *arguments.split(), "--program", program]
    with tempfile.TemporaryDirectory() as folder:
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
    output = " ".join((ended.stdout + ended.stderr).split())
    assert ended.returncode == status and all(text in output for text in texts), (ended.returncode, output[-3000:])
    print(f"ok   check: {node.__name__}: {arguments}")


def main() -> None:
    expect(Raft, "check", 0, "ok interleaved runs", "a preloaded disk, snapshots")
    expect(IgnoresPreloadedDisk, "check", 1, "ignores `term` and `log`", "run suite/check-preloaded-disk --seed 1")
    expect(NeverRestores, "check", 1, "failure with snapshots")
    expect(SharesNodes, "check", 6, "keep all state per `slot`")
    expect(RepeatsEntries, "check", 0, "warning: message amplification")
    expect(AnswersEveryReply, "run suite/check-load --seed 1", 3, "FAIL message storm", "flow control")
    expect(AnswersEveryReply, "check", 1, "keep one in flight for each follower")
    expect(TicksInMilliseconds, "check", 1, "delays are in nanoseconds")
    expect(IgnoresPreVote, "check", 0, "not tested: PreVote requests")
    expect(RaisesOnRequest, "check", 2, "no request is expected", "run campaign/small --seed 1")
    test = "test --profile ci --no-shrink --budget 400_000 -k"
    expect(CountsStaleReplies, f"{test} earlier-term", 1, "reply from term 1")
    expect(ClearsLogAfterRestart, f"{test} replays", 1, "commit_durability")


if __name__ == "__main__":
    if sys.argv[1] == "--node":
        node_class = globals()[sys.argv[2]]
        play(node_class, options=["pre_vote" if node_class is IgnoresPreVote else "snapshot_every"], interleave_runs=True)
    else:
        main()
