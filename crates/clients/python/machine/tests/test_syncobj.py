"""Gives the same events to a running node of PySyncObj, without a network, and to the adapter."""

from __future__ import annotations

import logging
import os
import pickle
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from whitewater_machine.errors import UsageError

try:
    from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer, replicated
    from pysyncobj.transport import Transport
    from whitewater_machine.syncobj import Replica
except ModuleNotFoundError:
    raise unittest.SkipTest("pysyncobj is not installed") from None

calls: list[object] = []


class Recorder(SyncObjConsumer):
    def __init__(self) -> None:
        super().__init__()
        self.total = 0

    @replicated
    def plus(self, amount: int, times: int = 1) -> None:
        calls.append(("plus", amount, times, self._syncObj._isLeader()))
        self.total += amount * times

    def _serialize(self) -> object:
        calls.append("_serialize")
        return super()._serialize()

    def _deserialize(self, data: object) -> None:
        calls.append(("_deserialize", data))
        super()._deserialize(data)


def serializer(convert: Callable[[Any], object]) -> dict[str, object]:
    def save(path: str, metadata: tuple[object, ...]) -> None:
        calls.append(("serializer", Path(path).name, type(metadata), len(metadata)))
        Path(path).write_bytes(pickle.dumps(metadata))

    def load(path: str) -> object:
        calls.append(("deserializer", Path(path).name))
        return convert(pickle.loads(Path(path).read_bytes()))

    return {"serializer": save, "deserializer": load}


def start(folder: str, options: dict[str, object], timeout: float = 3600) -> tuple[Any, Recorder]:
    """The node elects itself after `timeout` seconds."""
    conf = SyncObjConf(autoTick=False, useFork=False, fullDumpFile=os.path.join(folder, "dump"), **options)
    conf.appendEntriesPeriod, conf.raftMinTimeout = 0.001, timeout
    conf.raftMaxTimeout = conf.connectionTimeout = 2 * timeout
    consumer = Recorder()
    return SyncObj("127.0.0.1:1", [], conf, [consumer], transport=Transport(None, None, None)), consumer


def tick_until(node: Any, is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not is_done() and time.monotonic() < deadline:
        node.doTick(0.001)


def run_library(options: dict[str, object]) -> tuple[list[object], bool]:
    """Returns the calls, and whether a restarted node knows the index of its snapshot."""
    calls.clear()
    with tempfile.TemporaryDirectory() as folder:
        node, consumer = start(folder, options, timeout=0.004)
        tick_until(node, node._isLeader)
        consumer.plus(2, times=3)
        tick_until(node, lambda: consumer.total)
        node.forceLogCompaction()
        tick_until(node, Path(folder, "dump").exists)
        restarted, _ = start(folder, options)
        restarted.doTick(0)
        return list(calls), restarted.raftLastApplied == node.raftLastApplied


def run_adapter(options: dict[str, object]) -> tuple[list[object], bool]:
    calls.clear()
    replica = Replica(start("unused", options)[1])
    replica.lead(True)
    replica.apply(replica.propose(lambda: replica.machine.plus(2, times=3)), {"index": 3})
    snapshot = replica.snapshot()
    assert isinstance(snapshot, tuple)
    try:
        Replica(start("unused", options)[1]).restore(snapshot, {"index": 3})
    except UsageError:
        return list(calls), False
    return list(calls), True


class LibraryTest(unittest.TestCase):
    def test_calls_and_outcomes_are_those_of_the_library(self) -> None:
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        for name, is_restored, options in [
            ("default", True, {}),
            ("custom", True, serializer(lambda metadata: metadata)),
            ("entries as lists", True, serializer(lambda metadata: (list(metadata[0]), list(metadata[1])))),
            ("nothing", False, serializer(lambda _: None)),
            ("list", False, serializer(list)),
            ("swapped", False, serializer(lambda metadata: (metadata[1], metadata[0], metadata[2]))),
        ]:
            with self.subTest(name):
                expected = run_library(options)
                self.assertEqual(run_adapter(options), expected)
                self.assertEqual(expected[1], is_restored)
