"""Correct state machines, and variants with one planted bug each.

    python3 machines.py NAME
"""

from __future__ import annotations

import json
import os
import sqlite3
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from time import time
from typing import Any
from uuid import uuid4

from whitewater_machine import Env, Random, serve

Command = dict[str, Any]


def command(random: Random, machine: object) -> Command:
    return {
        "op": random.choice(["add", "add", "take"]),
        "key": random.choice(["ant", "bee", "cat", "dog", "eel"]),
        "id": (random.client, random.serial),
    }


class Shelf:
    def __init__(self, env: Env) -> None:
        self.node = env.node
        self.lock = threading.Lock()
        self.items: dict[str, Any] = {}
        self.taken = 0

    def apply(self, command: Command) -> object:
        if command["op"] == "add":
            self.items[command["key"]] = self.label(command)
            return len(self.items)
        if not self.items:
            return KeyError("the shelf is empty")
        self.taken += 1
        return self.items.pop(self.pick())

    def label(self, command: Command) -> object:
        return list(command["id"])

    def pick(self) -> str:
        return min(self.items)

    def snapshot(self) -> Any:
        return json.dumps([self.items, self.taken])

    def restore(self, data: Any) -> None:
        self.items, self.taken = json.loads(data)


class SetOrder(Shelf):
    def pick(self) -> str:
        return next(iter(set(self.items)))


class Clock(Shelf):
    def label(self, command: Command) -> object:
        return time()


class NodeId(Shelf):
    def label(self, command: Command) -> object:
        return self.node


class Uuid(Shelf):
    def label(self, command: Command) -> object:
        return str(uuid4())


class OmittedField(Shelf):
    def restore(self, data: Any) -> None:
        self.items, _ = json.loads(data)


class IntegerKeys(Shelf):
    def label(self, command: Command) -> object:
        return {1: command["key"]}


class MergingRestore(Shelf):
    def restore(self, data: Any) -> None:
        items, self.taken = json.loads(data)
        self.items.update(items)


class LatePersist(Shelf):
    def snapshot(self) -> Any:
        return super().snapshot


class Background(Shelf):
    def snapshot(self) -> Any:
        frozen = [dict(self.items), self.taken]
        return lambda: json.dumps(frozen)


class ChangedRule(Shelf):
    def pick(self) -> str:
        return max(self.items)


class Files:
    """Stores the count and the applied index in one atomic write."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.count, self.index = self.load()

    def read(self, name: str, default: object) -> Any:
        path = self.folder / name
        return json.loads(path.read_text()) if path.exists() else default

    def write(self, name: str, value: object) -> None:
        with open(self.folder / "new", "w") as file:
            json.dump(value, file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(self.folder / "new", self.folder / name)

    def load(self) -> Any:
        return self.read("state", [0, 0])

    def save(self) -> None:
        self.write("state", [self.count, self.index])

    def apply(self, command: Command, index: int) -> None:
        self.restore(self.count + 1, index)

    def snapshot(self) -> object:
        return self.count

    def restore(self, count: int, index: int) -> None:
        self.count, self.index = count, index
        self.save()


class TwoFiles(Files):
    def load(self) -> Any:
        return self.read("count", 0), self.read("index", 0)

    def save(self) -> None:
        self.write("count", self.count)
        self.write("index", self.index)


class Database:
    def __init__(self, env: Env) -> None:
        self.db = sqlite3.connect(env.dir / "state.db")
        self.db.executescript("""
            BEGIN;
            CREATE TABLE IF NOT EXISTS counts (key TEXT PRIMARY KEY, count INTEGER);
            CREATE TABLE IF NOT EXISTS applied (entry INTEGER);
            COMMIT;
        """)

    def apply(self, command: Command, index: int) -> None:
        increment = "INSERT INTO counts VALUES (?, 1) ON CONFLICT (key) DO UPDATE SET count = count + 1"
        self.db.execute(increment, [command["key"]])
        self.commit(index)

    def commit(self, index: int) -> None:
        self.db.execute("INSERT OR REPLACE INTO applied (rowid, entry) VALUES (1, ?)", [index])
        self.db.commit()

    def applied(self) -> object:
        return self.db.execute("SELECT max(entry) FROM applied").fetchone()[0]

    def snapshot(self) -> object:
        return self.db.execute("SELECT * FROM counts ORDER BY key").fetchall(), self.applied() or 0

    def restore(self, data: Any) -> None:
        self.db.execute("DELETE FROM counts")
        self.db.executemany("INSERT INTO counts VALUES (?, ?)", data[0])
        self.commit(data[1])

    def close(self) -> None:
        self.db.close()


class TwoTransactions(Database):
    def commit(self, index: int) -> None:
        self.db.commit()
        super().commit(index)


class UnsyncedDatabase(Database):
    def __init__(self, env: Env) -> None:
        super().__init__(env)
        self.db.execute("PRAGMA synchronous = OFF")


class DatedDatabase(Database):
    def apply(self, command: Command, index: int) -> None:
        super().apply({"key": self.db.execute("SELECT date('now')").fetchone()[0]}, index)


class LostIndex(Database):
    def apply(self, command: Command, index: int) -> None:
        self.db.execute("CREATE INDEX IF NOT EXISTS by_count ON counts (count)")
        super().apply(command, index)


class CommitsOnClose(Database):
    stopping = False

    def stop(self) -> None:
        self.stopping = True

    def commit(self, index: int) -> None:
        if self.stopping:
            raise KeyboardInterrupt
        super().commit(index)

    def close(self) -> None:
        self.db.commit()
        super().close()


def serve_database(kind: type[Database], **options: Any) -> None:
    serve(kind, command, durable=True, applied=Database.applied, **options)


def serve_files(kind: type[Files], applied: Callable[[Any], int] | None) -> None:
    serve(lambda env: kind(env.dir), command, durable=True, applied=applied, omit=["index"])


SPECIAL: dict[str, Callable[[], None]] = {
    "Retry": lambda: serve(Shelf, command, deduplicates=True),
    "Invariant": lambda: serve(Shelf, command, invariant=lambda shelf: shelf.taken < 2 or "two items were taken"),
    "Files": lambda: serve_files(Files, lambda files: int(files.index)),
    "NoIndex": lambda: serve_files(Files, None),
    "TwoFiles": lambda: serve_files(TwoFiles, lambda files: int(files.index)),
    "Database": lambda: serve_database(Database, interrupt=lambda _: sys.exit()),
    "TwoTransactions": lambda: serve_database(TwoTransactions),
    "UnsyncedDatabase": lambda: serve_database(UnsyncedDatabase, excludes=["restore_at_start", "full_disk"]),
    "DatedDatabase": lambda: serve_database(DatedDatabase),
    "LostIndex": lambda: serve_database(LostIndex),
    "CommitsOnClose": lambda: serve_database(CommitsOnClose, interrupt=CommitsOnClose.stop),
    "LeaderClears": lambda: serve(Shelf, command, lead=lambda shelf, _: shelf.items.clear()),
}

if __name__ == "__main__":
    SPECIAL.get(sys.argv[1], lambda: serve(globals()[sys.argv[1]], command))()
