"""Runs PySyncObj, unmodified, on Whitewater's network, disk and clock.

Every message is delivered in the library's own encoding, and state is reported as the library holds it. The
differences from a deployment are these, and those in `storage.py`:

- Peers always appear connected. The library therefore keeps sending to an unreachable peer, and an isolated node
  keeps starting elections, as it does until a connection times out.
- A node ticks after every message, whereas the library's thread first handles all that have arrived.
- An exception ends the run, whereas that thread logs it and continues.
- Reads go through the log. The library's local reads can be stale by design.
"""

from __future__ import annotations

import sys
from base64 import b64decode, b64encode
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

sys.path.append(str(Path(__file__).resolve().parent.parent))

import simulated
from pysyncobj import (
    FAIL_REASON,
    SyncObj,
    SyncObjConf,
    pickle,
    replicated,
    serializer,
    syncobj,
)
from pysyncobj.node import Node as Peer
from pysyncobj.transport import Transport
from whitewater import Role, play

from storage import INDEX_OFFSET, Storage

ROLES: tuple[Role, ...] = ("follower", "candidate", "leader")
MIN_BATCH_BYTES = 40
"""Larger than any entry. The library would split a larger entry over several messages."""


class StateMachine(SyncObj):
    @replicated
    def execute(self, command: str) -> int:
        """Applies a command, and returns its index as the caller's result."""
        index: int = self.raftLastApplied + 1
        current().storage.flush()
        current().apply(index, [command])
        return index


class PySyncObj(simulated.SimulatedLibraryNode):
    def started(self) -> None:
        self.storage = Storage(self)
        self.transport = Transport(None, None, None)
        self.transport.send = self.transmit
        self.raft = StateMachine(self.id, self.peers, self.settings(), nodeClass=Peer, transport=self.transport)
        for peer in self.peers:
            self.transport._onNodeConnected(Peer(peer))
        self.tick()

    def settings(self) -> SyncObjConf:
        """The scenario's timing and options, adjusted to what `SyncObjConf.validate` accepts."""
        shortest, longest = (timeout / simulated.SECOND for timeout in self.election_timeout)
        conf = SyncObjConf(
            autoTick=False,
            raftMinTimeout=shortest,
            raftMaxTimeout=max(longest, shortest * 1.001),
            connectionTimeout=2 * longest,
            appendEntriesPeriod=min(self.heartbeat / simulated.SECOND, shortest / 3.1),
            fullDumpFile="dump",
            serializer=self.storage.serialize,
            deserializer=self.storage.deserialize,
        )
        if entries := self.options.get("snapshot_every"):
            conf.logCompactionMinEntries = entries + 1  # Compaction keeps two entries, and starts above this.
        if size := self.options.get("batch_bytes"):
            conf.appendEntriesBatchSizeBytes = max(size, MIN_BATCH_BYTES)
        if size := self.options.get("chunk_bytes"):
            conf.logCompactionBatchSize = size
        return conf

    def timer(self, timer: str | int) -> None:
        if timer == "election":
            self.raft._SyncObj__raftElectionDeadline = -1
        self.tick()

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        self.transport._onMessageReceived(Peer(sender), pickle.loads(b64decode(fields["body"])))
        self.tick()

    def request(self, command: str, read_only: bool) -> None:
        def done(index: int, error: int) -> None:
            if error == FAIL_REASON.SUCCESS:
                self.reply(command, index)
            elif error == FAIL_REASON.NOT_LEADER:
                self.refuse(command)
            # After any other error, the client times out and retries.

        self.raft.execute(command, callback=done)
        self.tick()

    def transfer(self, to: int) -> None:
        def done(_result: None, error: int) -> None:
            if error != FAIL_REASON.SUCCESS:  # Success only means that TimeoutNow was sent.
                self.transferred(to, "refused")

        self.raft.transferLeadership(to, done)
        self.tick()

    def tick(self) -> None:
        """Does what the library's thread does after each event, or after half a heartbeat without one."""
        self.raft.doTick()
        self.storage.flush()
        self.set_interval_timer(round(self.raft.conf.appendEntriesPeriod * simulated.SECOND / 2) + 1)

    def update_state(self) -> None:
        raft = self.raft
        self.role = ROLES[raft._SyncObj__raftState]
        self.commit_index, self.last_applied = raft.raftCommitIndex, raft.raftLastApplied
        if self.role == "leader":
            self.match_index = {peer.id: index for peer, index in raft._SyncObj__raftMatchIndex.items()}
            self.next_index = {peer.id: index for peer, index in raft._SyncObj__raftNextIndex.items()}

    def transmit(self, peer: Peer, message: dict[str, Any]) -> bool:
        self.storage.flush()
        kind, metadata = self.describe(message)
        self.send_encoded(peer.id, kind, b64encode(pickle.dumps(message)).decode(), **metadata)
        if "serialized" in message and message["serialized"] is None:
            # While its dump is not ready, the leader repeats this message until a heartbeat period has passed.
            simulated.sleep(self.raft.conf.appendEntriesPeriod * 1.001)
        return True

    def describe(self, message: dict[str, Any]) -> tuple[str, dict[str, Any]]:
        """Returns a message's kind and the fields that the checks read.

        `next_node_idx` answers both entries and snapshots. It has no term, so the term in a trace is the sender's,
        which the receiver does not see. `install_snapshot` includes the empty message that `transmit` describes.
        """
        kind = message["type"]
        if kind == "request_vote":
            return kind, {}
        if kind == "response_vote":  # The library does not send refusals.
            return "request_vote_reply", {"granted": True}
        if kind == "next_node_idx":
            acknowledged = {"acknowledged": message["next_node_idx"] - 1} if message["success"] else {}
            return "append_entries_reply", {"granted": message["success"], **acknowledged}
        if kind == "append_entries":
            fields = {"commit_index": message["commit_index"]}
            if "serialized" in message:
                return "install_snapshot", {**fields, "prev_log_index": self.snapshot.last_index}
            if message["prevLogIdx"] is not None:
                fields["prev_log_index"] = message["prevLogIdx"]
            return kind, {**fields, "entries": len(message["entries"])}
        return kind.title().replace("_", ""), {}  # TimeoutNow, ApplyCommand and ApplyCommandResponse.


def current() -> PySyncObj:
    return cast(PySyncObj, simulated.current())


def redirect_io() -> None:
    """Replaces what the library offers no setting for: its clock, randomness, poller and files."""
    simulated.install(syncobj)
    syncobj.monotonicTime = simulated.monotonic
    syncobj.createPoller = lambda _kind: SimpleNamespace(poll=lambda _timeout: None)
    syncobj.createJournal = lambda _name: current().storage
    syncobj.os = SimpleNamespace(path=SimpleNamespace(isfile=lambda _name: bool(current().storage.dump)))
    serializer.open = lambda name, mode: current().storage.open(name, mode)
    serializer.atomicReplace = lambda temporary, name: current().storage.rename(temporary, name)


if __name__ == "__main__":
    redirect_io()
    play(
        PySyncObj,
        version=syncobj.VERSION,
        options=["snapshot_every", "batch_bytes", "chunk_bytes"],
        election_timer="own",
        index_offset=INDEX_OFFSET,
        skips_no_ops=True,
        untested=[
            "power failures",
            "a kill during a journal update",
            "read-only nodes",
            "forked dumps",
            "disconnect notifications",
        ],
    )
