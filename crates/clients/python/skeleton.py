"""A Raft skeleton. It runs, but does nothing until you fill in the TODOs.

Their numbers are the chapters of the tutorial (docs/kits/python-tutorial.md in the `whitewater` crate):
1 elections, 2 persistence, 3 replication, 4 safety. To see what still fails, run in this folder:

    whitewater run election/first-leader
    whitewater test

Names follow figure 2 of the extended paper, https://raft.github.io/raft.pdf.
`whitewater.py` documents the node API: `write`, `sync`, `send` and so on.
"""

from __future__ import annotations

from typing import Any

from whitewater import Entry, Node, play


class Raft(Node):
    # Persistent state: `term`, `vote` and `log` are loaded at startup. Call `write` after changing them.
    # `log[i]` is entry i. `log[0]` is a sentinel with term 0.

    # Volatile state. `Node` also provides `role`, `commit_index`, `next_index` and `match_index`.
    leader: int | None = None
    votes: set[int]

    def last_index(self) -> int:
        return len(self.log) - 1

    # ---- Events ----

    def started(self) -> None:
        """Called at first boot and after every crash."""
        # TODO 1: start the election timer: `self.set_election_timer()`.

    def timer(self, timer: str | int) -> None:
        if timer == "election" and self.role != "leader":
            self.stand_for_election()
        elif timer == "interval" and self.role == "leader":
            self.send_to_all()

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        """Dispatches a message by kind. `fields` are the keyword arguments passed to `send`."""
        if term > self.term:
            self.enter_term(term)
        if kind == "request_vote":
            self.request_vote(sender, term, **fields)
        elif kind == "request_vote_reply":
            self.request_vote_reply(sender, term, **fields)
        elif kind == "append_entries":
            self.append_entries(sender, term, **fields)
        elif kind == "append_entries_reply":
            self.append_entries_reply(sender, term, **fields)

    def request(self, command: str, read_only: bool) -> None:
        """Handles a client request."""
        # TODO 3: a leader appends `Entry(self.term, command)`, writes it, syncs and replicates it.
        # Any other node redirects the client: `self.refuse(command, self.leader)`.

    # ---- Elections (§5.2) ----

    def enter_term(self, term: int) -> None:
        """Becomes a follower in a newer term."""
        # TODO 1: update `term`, `vote`, `role` and `leader`. A former leader must restart its election timer.
        # TODO 2: write the term and sync. Every message carries the term, even a rejection.

    def stand_for_election(self) -> None:
        # TODO 1: increment the term, become a candidate, vote for yourself and reset the election timer.
        # Ask each of `self.peers`: `self.send(peer, "request_vote", last_log_index=..., last_log_term=...)`.
        # TODO 2: write the term and vote, and sync, before sending.
        pass

    def request_vote(self, sender: int, term: int, last_log_index: int, last_log_term: int) -> None:
        # TODO 1: grant at most one vote per term: `self.send(sender, "request_vote_reply", granted=...)`.
        # Reset the election timer when granting a vote.
        # TODO 2: write the term and vote, and sync, before replying.
        # TODO 4: reject a candidate whose log is less up to date than yours (§5.4.1).
        pass

    def request_vote_reply(self, sender: int, term: int, granted: bool) -> None:
        # TODO 1: a candidate counts votes from the current term. With a majority of `self.voters` it becomes
        # leader, cancels its election timer and calls `send_to_all` to announce itself.
        # TODO 3: a new leader sets `next_index` and `match_index` for each peer, and appends a no-op,
        # `Entry(self.term)`.
        pass

    # ---- Replication (§5.3) ----

    def send_to_all(self) -> None:
        """Sends each peer its missing entries, if any. Also serves as the heartbeat."""
        # TODO 1: call `self.set_interval_timer(self.heartbeat)` and send each peer `append_entries`, for now
        # with no entries and 0 in the other fields.
        # TODO 3: send each peer the entries starting at its `next_index`, at most
        # `self.options.get("entries_per_append", 64)` per message.

    def append_entries(
        self, sender: int, term: int, prev_log_index: int, prev_log_term: int, entries: list[Entry], commit_index: int
    ) -> None:
        # TODO 1: unless `term` is stale, `sender` is the leader: follow it and reset the election timer.
        # TODO 3: implement the five receiver rules of figure 2. Write and sync, then reply:
        # `self.send(sender, "append_entries_reply", granted=..., acknowledged=...)`.
        # `acknowledged` is the highest index at which your log is known to match the leader's.
        pass

    def append_entries_reply(self, sender: int, term: int, granted: bool, acknowledged: int) -> None:
        # TODO 3: a leader updates `match_index` and `next_index`, and retries after a rejection.
        # Commit the entries stored on a majority, counting the leader.
        # TODO 4: count replicas only for entries from the current term. Earlier entries are committed
        # indirectly (§5.4.2).
        pass

    # ---- Commitment (§5.3, §5.4.2) ----

    def commit(self, index: int) -> None:
        """Commits all entries up to `index`."""
        # TODO 3: apply each entry once, in order: `self.apply(first_index, commands)`. A leader also replies
        # to the client: `self.reply(command, index)`. Update `commit_index` and `last_applied`.


if __name__ == "__main__":
    play(Raft, options=["entries_per_append"])
