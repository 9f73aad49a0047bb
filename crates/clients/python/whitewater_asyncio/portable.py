"""A node of a portable run, which tests an upgrade. Its peers and its own earlier starts may be in another process.

It therefore shares nothing, even with the nodes in its own process. Its files are values on the simulated disk, and
what the kit has learned of the run travels with each message and each write. `wire.py` has the transports.
"""

from __future__ import annotations

import ast
import json
import os
from base64 import b64decode, b64encode
from dataclasses import astuple, dataclass
from itertools import count, zip_longest
from typing import Any

from whitewater import Entry, _encode

from .disk import Changes, Disk
from .messages import Packet
from .node import AsyncioNode, Run
from .state import History, Persistent, State, View, common_prefix, name_of
from .wire import Wire, WireCalls, WireLoop

_ATTEMPT_DIGITS = 6


@dataclass
class PortableHistory(History):
    """The prefix of a token has a number for the attempt, and then three digits for each character of the command."""

    attempt: int = 0

    def _new_prefix(self, command: str) -> str:
        self.attempt = (self.attempt + 1) % 10**_ATTEMPT_DIGITS
        return f"ww{self.attempt:0{_ATTEMPT_DIGITS}}{''.join(f'{ord(letter):03}' for letter in command)}_"

    def _prefixes_in(self, text: str) -> list[str]:
        prefixes = super()._prefixes_in(text)
        for prefix in prefixes:
            if prefix not in self.commands and (digits := prefix[len("ww") + _ATTEMPT_DIGITS : -1]):
                self.commands[prefix] = "".join(chr(int(digits[at : at + 3])) for at in range(0, len(digits), 3))
        return prefixes

    def export(self, known: int) -> list[Any]:
        """The names of the nodes, and the committed entries after index `known`, which a snapshot would not show."""
        entries = []
        for index in count(known + 1):
            if not (entry := self.committed.get(index)):
                break
            entries.append(entry[:2])
        return [self.candidates, known, entries]

    def learn(self, candidates: dict[str, int | None], known: int, entries: list[Any]) -> None:
        self.candidates = candidates | self.candidates
        for index, entry in enumerate(entries, known + 1):
            if index not in self.committed:
                self.committed[index] = Entry(*entry)


class PortableDisk(Disk):
    """Each page is a named value. The name starts with a rank, because `storage` iterates in order of insertion."""

    def __init__(self, folder: str, values: dict[str, str]) -> None:
        self._stored: dict[tuple[str, str], tuple[int, list[bytes]]] = {}
        for (rank, kind, name, _), text in sorted((ast.literal_eval(name), text) for name, text in values.items()):
            key = kind, name if kind == "value" else os.path.join(folder, name)
            self._stored.setdefault(key, (rank, []))[1].append(b64decode(text))
        self._ranks = count(1 + max((rank for rank, _ in self._stored.values()), default=0))
        durable: Changes = {key: pages for key, (_, pages) in self._stored.items()}
        super().__init__(folder, [durable])

    def changed_values(self) -> dict[str, str | None]:
        """Returns the pages that differ from those of the last call. None is a deletion."""
        values = {}
        for (kind, name), pages in sorted(self.changes.items(), key=lambda it: "" if it[0][0] == "value" else it[0][1]):
            rank, old = self._stored.pop((kind, name), (next(self._ranks), []))
            new = [] if pages is None else pages or [b""]
            if new:
                self._stored[kind, name] = rank, new
            path = name if kind == "value" else os.path.relpath(name, self.folder)
            for number, (before, page) in enumerate(zip_longest(old, new)):
                if page != before:
                    values[ascii((rank, kind, path, number))] = None if page is None else b64encode(page).decode()
        return values


@dataclass
class Promises:
    """What the node has told others in a term. The rest of its memory may not have been part of its last write."""

    term: int = 0
    vote: int | None = None
    last_index: int = 0


class PortableNode(AsyncioNode):
    loop_class = WireLoop
    network_class = Wire
    calls_class = WireCalls
    disk: PortableDisk

    def __init__(self, start: dict[str, Any]) -> None:
        self._history = PortableHistory(attempt=start["luck"] + start["now"])
        self.run = Run(self._history, processes=AsyncioNode.run.processes)
        self._promises = Promises()
        self._highest_term_heard = 0
        self._known: dict[int, int] = {}
        """How many committed entries each peer last said that it had on its disk."""
        super().__init__(start)
        if self.kept:
            history, self._history.has_bootstrap_entry, promises, self._highest_term_heard = json.loads(self.kept)
            self._history.learn(*history)
            self._promises = Promises(*promises)
        self._highest_term_on_disk = max(self.term, self._highest_term_heard)

    @property
    def _wire(self) -> Wire:
        assert isinstance(self.loop.network, Wire), "`_start` creates it from `network_class`"
        return self.loop.network

    def _end_old_connections(self) -> None:
        """The peers do it, when `Wire.announce_start` tells them."""

    def _durable_commits(self) -> int:
        """A crash cannot take these entries from the node's log, so it need not be told of them."""
        saved = len(self.view.log) if self._unsaved_from is None else self._unsaved_from - 1
        return min(self.commit_index, saved)

    # ---- Messages ----

    def _pack(self, packet: Packet, metadata: str) -> str:
        self._note_promise(packet.to, json.loads(f"{{{metadata}}}"))
        history = self._history.export(self._known.get(packet.to, 0))
        return _encode({**self._wire.pack(packet), "history": history, "known": self._durable_commits()})

    def _receive(self, sender: int, message: Any) -> None:
        if packet := self._wire.unpack(sender, message):
            self._history.learn(*message["history"])
            self._known[sender] = message["known"]
            self._highest_term_heard = max(self._highest_term_heard, packet.sender_term, packet.term)
            self.arrivals.receive(packet)

    def _report(self) -> None:
        super()._report()
        while self._wire.owed_acks:
            peer, acks = self._wire.owed_acks.popitem()
            self._do("send", {"to": peer, "kind": "TcpAck", "message": {"acks": acks}})

    def _note_promise(self, peer: int, metadata: dict[str, Any]) -> None:
        if metadata.get("term") != self.view.term:
            return
        if self._promises.term != self.view.term:
            self._promises = Promises(self.view.term)
        if metadata["kind"] == "request_vote":
            self._promises.vote = self.id
        elif metadata["kind"] == "request_vote_reply" and metadata["granted"]:
            self._promises.vote = peer
        self._promises.last_index = max(self._promises.last_index, metadata.get("acknowledged", 0))

    # ---- The disk ----

    def _open_disk(self, folder: str) -> Disk:
        return PortableDisk(folder, self.stored_values)

    def _text_to_keep(self) -> str:
        history = self._history.export(self._durable_commits())
        return _encode([history, self._history.has_bootstrap_entry, astuple(self._promises), self._highest_term_heard])

    def _save(self, position: int, state: Persistent | None = None) -> None:
        values, save_count = self.disk.changed_values(), self.save_count
        super()._save(position, state)
        effects: list[object] = [{"set_value": value} for value in values.items()]
        # A write that changes nothing in memory needs a record too, unless it has changed only a file's time.
        if self.save_count == save_count and any(ast.literal_eval(name)[1] != "time" for name in values):
            effects += [{"keep": self._text_to_keep()}, {"write": {}}, "sync"]
        self._effects[position:position] = map(_encode, effects)

    def _recover(self, *, is_due: bool) -> None:
        names = self._history.candidates.copy()
        super()._recover(is_due=is_due)
        if self._is_recovering:
            self._history.candidates = names  # A misread disk must not teach the other nodes a wrong name.

    def _finish_recovery(self, state: State, loaded: View) -> None:
        """Fails at once for a state that no correct Raft recovers, without waiting for a run in which it does harm."""
        promises, saved = self._promises, self.view.log
        if loaded.term > self._highest_term_on_disk and self._is_vote_for_another(state.voted_for):
            raise AssertionError(
                f"after a restart, (term, vote) is {loaded.term, state.voted_for}, but was {self.term, self.vote} at "
                f"the last write, and the node had not heard of term {loaded.term}"
            )
        # The Raft may have written a later term, and truncated its log for it, ahead of its memory.
        if promises.term == self.term and (loaded.term == self.term or loaded.role != "follower"):
            if loaded.term == self.term and promises.vote and promises.vote == self.vote != loaded.vote:
                raise AssertionError(
                    f"after a restart, voted_for is {state.voted_for!r}, but the node had persisted and sent a vote for "
                    f"node {self.vote} in term {self.term}; if a release renames the nodes, undo that in inspect()"
                )
            if (same := common_prefix(saved, loaded.log)) < min(promises.last_index, len(saved)):
                found = loaded.log[same][:2] if same < len(loaded.log) else "missing"
                raise AssertionError(
                    f"after a restart, entry {same + 1} is {found}, but the node had persisted and acknowledged "
                    f"{saved[same][:2]}"
                )
        super()._finish_recovery(state, loaded)

    def _is_vote_for_another(self, voted_for: object) -> bool:
        candidates, name = self._history.candidates, name_of(voted_for)
        if name in candidates:
            return candidates[name] not in (None, self.id)
        # A new name may be this node's own, if it has saved its first campaign ahead of its memory.
        return voted_for is not None and self.id in candidates.values()
