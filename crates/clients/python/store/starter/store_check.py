"""The test of the log store. Run it with `whitewater test`, or with `pytest store_check.py`."""

from __future__ import annotations

from whitewater_store import UNLIMITED, Entry, Snapshot, State, Store
from whitewater_testing import assert_store

from wal import Wal


class WalCheck(Store):
    """Omit the methods of any part that your store does not keep: the vote, the log or the snapshot."""

    name = "wal"
    atomic = True
    retries = True
    # If your store has limits, declare them: `Limits(max_entry_bytes=65535, binary=False)`.
    limits = UNLIMITED

    def open(self, folder: str) -> State:
        self.wal = wal = Wal(folder)
        snapshot = Snapshot(*wal.snapshot[:2], wal.snapshot[2].encode("latin-1")) if wal.snapshot else None
        log = [Entry(index, term, data.encode("latin-1")) for index, term, data in wal.entries]
        return State(wal.term, wal.vote, snapshot, log)

    def vote(self, term: int, vote: int | None) -> None:
        self.wal.write(term=term, vote=vote)

    def append(self, entries: list[Entry]) -> None:
        self.wal.write(entries=[(index, term, data.decode("latin-1")) for index, term, data in entries])

    def truncate(self, index: int) -> None:
        """Does nothing, because the `append` that follows replaces the entries."""

    def snapshot(self, snapshot: Snapshot) -> None:
        self.wal.write(snapshot=(snapshot.index, snapshot.term, snapshot.data.decode("latin-1")))

    def compact(self, index: int, term: int) -> None:
        self.wal.compact(index)

    def read_back(self, first: int, last: int) -> list[Entry]:
        wanted = (entry for entry in self.wal.entries if first <= entry[0] <= last)
        return [Entry(index, term, data.encode("latin-1")) for index, term, data in wanted]

    def sync(self) -> None:
        self.wal.sync()

    def close(self) -> None:
        self.wal.close()


def test_store() -> None:
    assert_store(WalCheck)


if __name__ == "__main__":
    test_store()
