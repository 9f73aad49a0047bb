"""PySyncObj's batteries, and subclasses of `SyncObj`.

    python3 consumers.py NAME
"""

from __future__ import annotations

import pickle
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer, batteries, replicated, replicated_sync
from whitewater_machine import Random, serve_consumer

ADDRESS = "127.0.0.1:0"


class Batteries(SyncObj):
    """Holds every battery, so that one test covers them all."""

    def __init__(self) -> None:
        self.counter, self.items, self.table = batteries.ReplCounter(), batteries.ReplList(), batteries.ReplDict()
        self.members, self.queue, self.heap = batteries.ReplSet(), batteries.ReplQueue(3), batteries.ReplPriorityQueue()
        super().__init__(ADDRESS, [], consumers=list(vars(self).values()))
        self.waitReady()
        self.notes: list[str] = []

    @replicated_sync
    def note(self, text: str) -> None:
        self.notes.append(text)


def word(random: Random) -> str:
    return random.choice(["ant", "bee", "cat", "dog", "eel"])


def any_battery(random: Random, node: Batteries) -> object:
    key = word(random)
    commands: list[object] = [("note", key), ("setCodeVersion", 1), "counter.inc", ("counter.sub", 2)]
    commands += [("items.append", key), ("items.insert", 0, key), lambda: node.items.sort(reverse=True)]
    commands += [("table.set", key, [1]), ("table.pop", key), ("table.setdefault", key, 2), "table.clear"]
    commands += [("members.add", key), ("members.discard", key), ("members.update", {key, "fox"})]
    commands += [("queue.put", key), "queue.get", ("heap.put", key), "heap.get"]
    return random.choice(commands + [("items.pop", 0)] * bool(node.items))


def lock(random: Random, locks: object) -> object:
    name, client, now = word(random), random.choice("xy"), random.randrange(20)
    return random.choice([("acquire", name, client, now), ("prolongate", client, now), ("release", name, client)])


def add_or_pop(add: str) -> Callable[[Random, Any], object]:
    return lambda random, items: random.choice([(add, word(random))] * 2 + [("pop",)] * bool(items))


class Total(SyncObjConsumer):
    def __init__(self) -> None:
        super().__init__()
        self.total = 0

    @replicated
    def plus(self, amount: int) -> None:
        self.total += amount


class EarlyAttribute(Total):
    """The library leaves out of its snapshots whatever is set before its own constructor runs."""

    def __init__(self) -> None:
        self.total = 0
        super().__init__()


class Renumbered(Total):
    @replicated
    def clear(self) -> None:
        self.total = 0


class Versioned(Total):
    @replicated(ver=1)
    def clear(self) -> None:
        self.total = 0


class CustomSerializer(SyncObj):
    def __init__(self) -> None:
        super().__init__(ADDRESS, [], SyncObjConf(fullDumpFile="dump", serializer=self.save, deserializer=self.load))
        self.total = 0

    @replicated
    def plus(self, amount: int) -> None:
        self.total += amount

    def save(self, path: str, metadata: object) -> None:
        Path(path).write_bytes(pickle.dumps((self.total, metadata)))

    def load(self, path: str) -> object:
        self.total, metadata = pickle.loads(Path(path).read_bytes())
        return metadata


class DropsMetadata(CustomSerializer):
    def load(self, path: str) -> None:
        super().load(path)


class LeaderRounds(Total):
    @replicated
    def plus(self, amount: int) -> None:
        self.total += amount + self._syncObj._isLeader()


SPECIAL: dict[str, Callable[[], None]] = {
    "Batteries": lambda: serve_consumer(Batteries, any_battery),
    "Locks": lambda: serve_consumer(lambda: batteries.ReplLockManager(5), lock),
    "SetPop": lambda: serve_consumer(batteries.ReplSet, add_or_pop("add")),
    "ListPop": lambda: serve_consumer(batteries.ReplList, add_or_pop("append")),
}

if __name__ == "__main__":
    name = sys.argv[1]
    SPECIAL.get(name, lambda: serve_consumer(globals()[name], lambda random, _: ("plus", random.randint(1, 9))))()
