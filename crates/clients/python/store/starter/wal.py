"""A Raft log store in one file. Replace it with your own.

Each line of the file is one write, with a checksum. Recovery stops at the first line that a crash has torn.
"""

from __future__ import annotations

import json
import os
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

Item = tuple[int, int, str]
"""The index, term and data of an entry or a snapshot."""


class Wal:
    def __init__(self, folder: str) -> None:
        self.term = 0
        self.vote: int | None = None
        self.snapshot: Item | None = None
        self.entries: list[Item] = []
        self._path = Path(folder, "wal")
        for line in self._path.read_bytes().split(b"\n") if self._path.exists() else []:
            if line[:8] != _checksum(line[9:]):
                break
            self._apply(json.loads(line[9:]))
        # This drops a torn tail, and makes durable what a killed process had not yet synced.
        self._rewrite()

    def write(self, **record: Any) -> None:
        """Stores `term` and `vote`, a `snapshot`, or `entries`, which replace those from their first index on."""
        with self._closing_on_error():
            self._file.write(_encode(record))
        self._apply(record)

    def compact(self, index: int) -> None:
        self.entries = [entry for entry in self.entries if entry[0] > index]
        self._file.close()
        self._rewrite()

    def sync(self) -> None:
        with self._closing_on_error():
            self._file.flush()
            os.fsync(self._file.fileno())

    def close(self) -> None:
        self._file.close()

    @contextmanager
    def _closing_on_error(self) -> Iterator[None]:
        try:
            yield
        except OSError:
            # The file may now end in half a line, and a second fsync could succeed without storing the data.
            self._file.close()
            raise

    def _apply(self, record: dict[str, Any]) -> None:
        self.term = record.get("term", self.term)
        self.vote = record.get("vote", self.vote)
        self.snapshot = record.get("snapshot", self.snapshot)
        if entries := record.get("entries"):
            self.entries = [entry for entry in self.entries if entry[0] < entries[0][0]] + entries

    def _rewrite(self) -> None:
        """Replaces the file atomically with one that holds only the current state."""
        state = {"term": self.term, "vote": self.vote, "snapshot": self.snapshot, "entries": self.entries}
        temporary = self._path.with_suffix(".tmp")
        with temporary.open("wb") as file:
            file.write(_encode(state))
            file.flush()
            # To see a failure, delete the next line and run `whitewater test`.
            os.fsync(file.fileno())
        temporary.replace(self._path)
        _sync_folder(self._path.parent)
        self._file = self._path.open("ab")


def _checksum(text: bytes) -> bytes:
    return b"%08x" % zlib.crc32(text)


def _encode(record: dict[str, Any]) -> bytes:
    text = json.dumps(record).encode()
    return b"%s %s\n" % (_checksum(text), text)


def _sync_folder(path: Path) -> None:
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
