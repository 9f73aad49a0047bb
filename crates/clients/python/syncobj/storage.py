"""PySyncObj's journal and dump file, stored on the simulated disk.

The library does not call fsync while it runs, so its files survive a killed process but not a power failure.
To model the former, `flush` makes all changes durable before a node sends, applies or ends a step.

They form one atomic record, so a kill between two file operations is not tested. In particular, `FileJournal` trims
itself by clearing the file and appending the remaining entries again, and a kill in between would lose them.
"""

from __future__ import annotations

import io
import json
from functools import lru_cache
from typing import Any

from pysyncobj import pickle
from pysyncobj.journal import MemoryJournal
from whitewater import Entry, Node, Snapshot

INDEX_OFFSET = 1
"""Every node creates a no-op of term 0 at index 1, so the first replicated entry has index 2."""
DUMP = "dump"
REGULAR, NO_OP = b"\x00", b"\x01"
METHOD_ID = 0
"""The library's number for the only replicated method."""

JournalEntry = tuple[bytes, int, int]
"""The encoded command, the index and the term."""


@lru_cache(maxsize=4096)
def decode(entry: JournalEntry) -> Entry:
    data, _index, term = entry
    if data == NO_OP:
        return Entry(term)
    _method, (command,) = pickle.loads(data[1:])
    return Entry(term, command)


def encode(index: int, entry: Entry) -> JournalEntry:
    data = NO_OP if entry.command is None else REGULAR + pickle.dumps((METHOD_ID, (entry.command,)))
    return data, index, entry.term


class _TemporaryFile(io.BytesIO):
    def close(self) -> None:
        """Keeps the contents for the rename that follows."""


class Storage(MemoryJournal):
    """Replaces `FileJournal` and the file operations of `Serializer` for one node."""

    def __init__(self, node: Node) -> None:
        super().__init__()
        self.node = node
        self.values = {"commit_index": str(INDEX_OFFSET), **node.stored_values}
        self.commit_index = int(self.values["commit_index"])
        self.temporary_files: dict[str, _TemporaryFile] = {}
        self.pending: dict[str, Any] = {}
        """The arguments of the next `write`."""
        self.changed_from: int | None = None
        """The lowest journal index that has changed since the last `flush`."""
        super().setCurrentTerm(node.term, node.vote)
        log = list(enumerate(node.log[1:], node.snapshot.last_index + 1))
        retained = node.retained_entries
        if log and not self.exists(DUMP):
            # A scenario's initial log lacks the library's first entry, which only a dump can replace.
            retained = {INDEX_OFFSET: Entry(0)}
        for index, entry in [*sorted(retained.items()), *log]:
            super().add(*encode(index, entry))

    def flush(self) -> None:
        """Writes all changes as one record, and syncs it."""
        if self.changed_from is None and not self.pending:
            return
        if self.changed_from is not None:
            first = max(self.changed_from, self.node.snapshot.last_index + 1)
            self.pending.update(first=first, entries=[decode(entry) for entry in self[self._position(first) :]])
        retained = self._retained()
        if retained != self.node.retained_entries:
            self.pending["retained"] = self.node.retained_entries = retained
        self.node.write(**self.pending)
        self.node.sync()
        self.pending, self.changed_from = {}, None

    def _retained(self) -> dict[int, Entry]:
        """The journal's entries that the snapshot covers."""
        return {entry[1]: decode(entry) for entry in self[: self._position(self.node.snapshot.last_index + 1)]}

    def _position(self, index: int) -> int:
        return max(0, index - int(self[0][1])) if len(self) else 0

    def _changed(self, index: int) -> None:
        self.changed_from = index if self.changed_from is None else min(self.changed_from, index)

    def _set_value(self, name: str, value: str) -> None:
        if self.values.get(name) != value:
            self.values[name] = self.pending.setdefault("values", {})[name] = value

    # ---- The journal ----

    def add(self, command: bytes, index: int, term: int) -> None:
        super().add(command, index, term)
        self._changed(index)

    def clear(self) -> None:
        super().clear()
        self._changed(0)

    def deleteEntriesFrom(self, position: int) -> None:
        self._changed(self[position][1])
        super().deleteEntriesFrom(position)

    def deleteEntriesTo(self, position: int) -> None:
        super().deleteEntriesTo(position)
        self.pending["retained"] = self.node.retained_entries = self._retained()
        if not len(self):
            self._changed(0)

    def setCurrentTerm(self, term: int, vote: int | None) -> None:
        super().setCurrentTerm(term, vote)
        self.node.term, self.node.vote = term, vote
        self.pending.update(term=term, vote=vote)
        self.onOneSecondTimer()  # FileJournal keeps the commit index in the same file.

    def setRaftCommitIndex(self, index: int) -> None:
        self.commit_index = index

    def getRaftCommitIndex(self) -> int:
        return self.commit_index

    def onOneSecondTimer(self) -> None:
        self._set_value("commit_index", str(self.commit_index))

    # ---- The dump: a state handle and the last two applied entries ----

    def exists(self, name: str) -> bool:
        return name in self.values

    def open(self, name: str, mode: str) -> io.BytesIO:
        if mode == "rb":
            return io.BytesIO(self.values[name].encode())
        self.temporary_files[name] = _TemporaryFile()
        return self.temporary_files[name]

    def rename(self, temporary: str, name: str) -> None:
        self._set_value(name, self.temporary_files.pop(temporary).getvalue().decode())
        state, index, last, _previous = json.loads(self.values[name])
        self.pending["snapshot"] = self.node.snapshot = Snapshot(index, Entry(*last).term, state)

    def serialize(self, name: str, data: tuple[JournalEntry, JournalEntry, object]) -> None:
        last, previous, _members = data
        self.flush()
        dump = [self.node.capture(), last[1], decode(last), decode(previous)]
        self.open(name, "wb").write(json.dumps(dump).encode())

    def deserialize(self, name: str) -> tuple[JournalEntry, JournalEntry, object]:
        state, index, last, previous = json.loads(self.values[name])
        self.node.restore(Snapshot(index, Entry(*last).term, state))
        # The library reads the third item, the members, only with `dynamicMembershipChange`.
        return encode(index, Entry(*last)), encode(index - 1, Entry(*previous)), None
