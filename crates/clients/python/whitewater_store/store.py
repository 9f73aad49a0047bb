"""The class that a test implements, and the values that it exchanges."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple


class Entry(NamedTuple):
    """A log entry. `data` is ASCII, and can be empty or contain any control character."""

    index: int  # type: ignore[assignment]
    term: int
    data: bytes


class Snapshot(NamedTuple):
    """A snapshot of the entries up to `index`."""

    index: int  # type: ignore[assignment]
    term: int
    data: bytes


class State(NamedTuple):
    """What a store has loaded. `log` may include entries that were compacted."""

    term: int = 0
    vote: int | None = None
    snapshot: Snapshot | None = None
    log: Iterable[Entry] = ()


class Store:
    """Connects a log store to Whitewater. Each folder gets a new instance.

    Define `open`, and the methods of the parts that the store keeps: `vote`; `append` and `truncate`; `snapshot`.
    No write needs to be durable before `sync` returns. To report an I/O error, or to refuse to open, raise an exception.
    """

    name: str = ""
    """Appears in reports. The default is the name of the class."""

    atomic: bool = False
    """True if a crash loses only whole writes, and only the newest. A `truncate` and its `append` are one write."""

    retries: bool = False
    """True if the node continues after an error. A request that fails is then repeated a few times."""

    detects_corruption: bool = False
    """True if the store must refuse to open, or load correctly, after a bit of its files is flipped."""

    def open(self, folder: str) -> State:
        """Creates the store or recovers it. The folder exists, and must hold all of the store's files."""
        raise NotImplementedError

    def vote(self, term: int, vote: int | None) -> None:
        """Stores the current term and the vote in it, which is a node from 1 to 3, or None."""
        raise NotImplementedError

    def append(self, entries: list[Entry]) -> None:
        """Appends entries. The first follows the last entry or the compacted index, whichever is higher."""
        raise NotImplementedError

    def truncate(self, index: int) -> None:
        """Deletes the entries from `index` on. An `append` at that index always follows."""
        raise NotImplementedError

    def snapshot(self, snapshot: Snapshot) -> None:
        """Stores a snapshot, which replaces the previous one."""
        raise NotImplementedError

    def compact(self, index: int, term: int) -> None:
        """May delete the entries up to `index`, which can be past the end of the log, or be repeated after `open`."""

    def sync(self) -> None:
        """Returns once everything that was loaded or written is durable. Omit it if every other method does so."""

    def close(self) -> None:
        """Releases files and stops threads. It is also called if `open` fails, and its exception is then ignored."""
