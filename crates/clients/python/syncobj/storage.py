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
from whitewater import Entry, LibraryNode, Snapshot, StoredEntry, StoredSnapshot

INDEX_OFFSET = 1
"""Every node creates a no-op of term 0 at index 1, so the first replicated entry has index 2."""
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


def encode(index: int, entry: Entry | StoredEntry) -> JournalEntry:
    data = NO_OP if entry.command is None else REGULAR + pickle.dumps((METHOD_ID, (entry.command,)))
    return data, index, entry.term


class _TemporaryFile(io.BytesIO):
    def close(self) -> None:
        """Keeps the contents for the rename that follows."""


class Storage(MemoryJournal):
    """Replaces `FileJournal` and the file operations of `Serializer` for one node."""

    def __init__(self, node: LibraryNode) -> None:
        super().__init__()
        self.node = node
        self.dump = (node.stored_snapshot.payload if node.stored_snapshot else None) or ""
        self.commit_index = self.stored_commit_index = int(node.stored_values.get("commit_index", INDEX_OFFSET))
        self.temporary_files: dict[str, _TemporaryFile] = {}
        self.pending: dict[str, Any] = {}
        """The arguments of the next `write`."""
        self.changed_from: int | None = None
        """The lowest journal index that has changed since the last `flush`."""
        super().setCurrentTerm(node.term, node.vote)
        # A scenario's initial log lacks the library's first entry, which only a dump can replace.
        retained = {INDEX_OFFSET: Entry(0)} if node.stored_log and not self.dump else node.retained_entries
        entries: dict[int, Entry | StoredEntry] = {**retained, **node.stored_log}
        for index, entry in sorted(entries.items()):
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
        if self.commit_index != self.stored_commit_index:
            self.stored_commit_index = self.commit_index
            self.pending["values"] = {"commit_index": str(self.commit_index)}

    # ---- The dump: a state handle and the last two applied entries, stored as the snapshot's payload ----

    def open(self, name: str, mode: str) -> io.BytesIO:
        if mode == "rb":
            return io.BytesIO(self.dump.encode())
        self.temporary_files[name] = _TemporaryFile()
        return self.temporary_files[name]

    def rename(self, temporary: str, _name: str) -> None:
        self.dump = self.temporary_files.pop(temporary).getvalue().decode()
        state, index, last, _previous = json.loads(self.dump)
        self.node.snapshot = Snapshot(index, Entry(*last).term, state)
        self.pending["snapshot"] = StoredSnapshot(*self.node.snapshot, payload=self.dump)

    def serialize(self, name: str, data: tuple[JournalEntry, JournalEntry, object]) -> None:
        last, previous, _members = data
        self.flush()
        dump = [self.node.capture(), last[1], decode(last), decode(previous)]
        self.open(name, "wb").write(json.dumps(dump).encode())

    def deserialize(self, _name: str) -> tuple[JournalEntry, JournalEntry, object]:
        state, index, last, previous = json.loads(self.dump)
        self.node.restore(Snapshot(index, Entry(*last).term, state))
        # The library reads the third item, the members, only with `dynamicMembershipChange`.
        return encode(index, Entry(*last)), encode(index - 1, Entry(*previous)), None
