"""The class that a test implements, and the values that it exchanges."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

_CONFIGURATION_PERIOD = 5


class Entry(NamedTuple):
    """A log entry. `data` can be empty, and can have any bytes."""

    index: int  # type: ignore[assignment]
    term: int
    data: bytes

    @property
    def kind(self) -> int:
        """For a store that keeps a kind with each entry: 0 for a command, 1 for a no-op, or 2 for a configuration."""
        if (self.index + self.term) % _CONFIGURATION_PERIOD == 0:
            return 2 if self.data else 0
        return 0 if self.data else 1

    def loaded_as(self, kind: int) -> Entry:
        """Checks the kind that the store has loaded. A wrong one is reported as corruption."""
        if kind == self.kind:
            return self
        return self._replace(data=f"(kind {kind} instead of {self.kind}) ".encode() + self.data)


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


class Limits(NamedTuple):
    """What a store accepts. Workloads stay within these limits, and an error within them is a failure.

    Where a size, the term, `binary` or `conflicts` is None, Whitewater first tries it on a new store. It takes an error
    for a limit, and reports the rest as not tested.
    """

    max_entry_bytes: int | None = None
    max_snapshot_bytes: int | None = None
    max_entries: int | None = None
    """The number of entries that one workload appends, for a store with a fixed capacity."""
    max_index: int | None = None
    max_term: int | None = None
    binary: bool | None = None
    """False if the data must be ASCII."""
    conflicts: bool | None = None
    """False if a snapshot never has another term than the log's entry at its index."""


UNLIMITED = Limits(max_entry_bytes=2**40, max_snapshot_bytes=2**40, max_term=2**40, binary=True, conflicts=True)
"""The store accepts every workload."""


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

    limits: Limits = Limits()
    """What the store accepts."""

    discards_conflicts: bool = False
    """True if the store itself deletes the entries behind a conflicting snapshot. Otherwise `truncate` follows."""

    compacts_after_open: bool | None = None
    """Whether the node compacts at startup if no entry follows its snapshot. With None, only if that was not synced."""

    late_compactions: bool | None = None
    """Whether the node can compact up to a lower index than before. Unless it is False, the store must ignore that."""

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

    def read_back(self, first: int, last: int) -> Iterable[Entry]:
        """Optional. Returns the synced entries from `first` to `last`, as the running node reads them."""
        raise NotImplementedError

    def sync(self) -> None:
        """Returns once everything that was loaded or written is durable. Omit it if every other method does so."""

    def close(self) -> None:
        """Releases files and stops threads. It is also called if `open` fails, and its exception is then ignored."""
