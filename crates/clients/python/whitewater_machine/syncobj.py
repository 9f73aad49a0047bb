"""Drives a real `SyncObj` without Raft. Proposals and entries take the library's own code paths.

The log holds `(method, arguments, keywords)`, where the library's holds a method's number. Saved commands then
outlive new methods. The numbers are checked when a new version restores the snapshot of an old one.

A test compares the calls with those of a running node of PySyncObj 0.3.17.
"""

from __future__ import annotations

import copy
import functools
import inspect
import os
import pickle
import tempfile
import time
from typing import Any

from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer
from pysyncobj.batteries import ReplLockManager
from pysyncobj.config import SERIALIZER_STATE
from pysyncobj.syncobj import _RAFT_STATE
from pysyncobj.transport import Transport

from .commands import encode
from .errors import UsageError
from .shapes import Attributes, attributes

Command = tuple[str, tuple[Any, ...], dict[str, Any]]

_REGULAR, _NO_OP, _VERSION = b"\x00", b"\x01", b"\x03"
_SET_VERSION = "setCodeVersion"
_PICKLE_PROTOCOL = 2


class _Proposed(BaseException):
    """Leaves a replicated method before it waits for its result."""


def disconnect() -> None:
    """Makes every `SyncObj` of this process start without a network, a thread or a journal.

    It never ticks, so it never touches its dump file either.
    """
    initialise = SyncObj.__init__
    signature = inspect.signature(initialise)

    def initialise_offline(*arguments: Any, **named: Any) -> None:
        given = signature.bind(*arguments, **named).arguments
        conf = copy.copy(given.get("conf") or SyncObjConf())
        conf.autoTick, conf.appendEntriesUseBatch, conf.journalFile = False, True, None
        initialise(**{**given, "conf": conf, "transport": Transport(None, None, None)})
        # A constructor may call `waitReady`.
        given["self"]._SyncObj__onReadyCalled = True

    SyncObj.__init__ = initialise_offline


def library_attributes() -> frozenset[str]:
    return frozenset([*vars(SyncObj(None, [])), *vars(SyncObjConsumer())])


def describe(command: Command) -> str:
    method, arguments, named = command
    shown = [*map(encode, arguments), *(f"{name}={encode(value)}" for name, value in named.items())]
    return f"{method.removesuffix('_v0')}({', '.join(shown)})"


class Replica:
    def __init__(self, machine: Any) -> None:
        if isinstance(machine, ReplLockManager):
            # This ends the thread that prolongs its locks.
            machine.destroy()
        if not isinstance(machine, (SyncObj, SyncObjConsumer)) and hasattr(machine, "_consumer"):
            machine = machine._consumer()
        if not isinstance(machine, (SyncObj, SyncObjConsumer)):
            raise UsageError(f"new: {type(machine).__name__} is not a SyncObjConsumer or a SyncObj; use serve for it")
        self.machine = machine
        self._node = machine if isinstance(machine, SyncObj) else machine._syncObj or SyncObj(None, [], None, [machine])
        self._consumers = self._node._SyncObj__consumers
        owners = {id(value): name for name, value in self.state().items()}
        self._methods = [self._name(method, owners) for _, method in sorted(self._node._idToMethod.items())]

    def _name(self, method: Any, owners: dict[int, str]) -> str:
        """Returns a name such as `add_v0`, `queue.put_v0` or `consumers[1].add_v0`."""
        if method.__self__ is self.machine:
            return str(method.__name__)
        return f"{owners.get(id(method.__self__), 'node')}.{method.__name__}"

    def state(self) -> Attributes:
        found = attributes(self.machine)
        held = {id(value) for value in found.values()} | {id(self.machine)}
        found.update({f"consumers[{n}]": c for n, c in enumerate(self._consumers) if id(c) not in held})
        return found

    def propose(self, command: Any) -> Command:
        """Makes the call as a client does, and returns what the library would append to its log."""
        call = command if callable(command) else self._bind(command)

        def intercept(data: bytes, callback: object, kind: int) -> None:
            raise _Proposed(bytes([kind]), pickle.loads(data))

        self._node._applyCommand = intercept
        try:
            call()
        except _Proposed as proposed:
            kind, payload = proposed.args
        else:
            raise UsageError(f"command: {command!r} replicated nothing; choose a method that has @replicated")
        finally:
            del self._node._applyCommand
        if kind == _VERSION:
            return _SET_VERSION, (payload,), {}
        if kind != _REGULAR:
            raise UsageError(f"command: {command!r} changes the membership; choose a method that has @replicated")
        number, *rest = payload if isinstance(payload, tuple) else (payload,)
        return self._methods[number], rest[0] if rest else (), rest[1] if len(rest) > 1 else {}

    def _bind(self, command: Any) -> Any:
        parts = (command,) if isinstance(command, str) else command
        if not (isinstance(parts, (tuple, list)) and parts and isinstance(parts[0], str)):
            raise UsageError(f"command: got {command!r}; return a method's name and its arguments, as in ('add', 5)")
        path, *arguments = parts
        try:
            method = functools.reduce(getattr, path.split("."), self._node if path == _SET_VERSION else self.machine)
        except AttributeError as error:
            raise UsageError(f"command: {error}; choose a method that has @replicated") from None
        return functools.partial(method, *arguments)

    def apply(self, command: Command, entry: dict[str, Any]) -> Any:
        method, arguments, named = command
        if method == _SET_VERSION:
            data = _VERSION + pickle.dumps(arguments[0], _PICKLE_PROTOCOL)
        elif method in self._methods:
            data = _REGULAR + pickle.dumps((self._methods.index(method), arguments, named), _PICKLE_PROTOCOL)
        else:
            raise UsageError(f"the log calls {method}, which this version lacks; keep every old replicated method")
        self._node._SyncObj__raftLastApplied = entry["index"] - 1
        result = self._node._SyncObj__doApplyCommand(data)
        self._node._SyncObj__raftLastApplied = entry["index"]
        return result

    def lead(self, is_leader: bool) -> None:
        self._node._SyncObj__raftLeader = self._node.selfNode if is_leader else None
        self._node._SyncObj__setState(_RAFT_STATE.LEADER if is_leader else _RAFT_STATE.FOLLOWER)

    def snapshot(self) -> tuple[list[str], bytes] | Exception:
        """Follows `SyncObj.__tryLogCompaction`, which needs a journal."""
        checker = self._node.conf.serializeChecker
        if checker and checker() != SERIALIZER_STATE.NOT_SERIALIZING:
            return RuntimeError("serializeChecker did not return NOT_SERIALIZING")
        if self._node.conf.serializer:
            return self._methods, self._custom_snapshot()
        excluded = self._node._SyncObj__properies
        own = {name: value for name, value in vars(self._node).items() if name not in excluded}
        parts = [own, *(consumer._serialize() for consumer in self._consumers)]
        return self._methods, pickle.dumps(parts, _PICKLE_PROTOCOL)

    def restore(self, snapshot: tuple[list[str], bytes], request: dict[str, Any]) -> None:
        """Follows `SyncObj.__loadDumpFile`, which would hide exceptions."""
        methods, data = snapshot
        self._check_numbers(methods)
        if self._node.conf.deserializer:
            self._custom_restore(data, request["index"])
        else:
            own, *parts = pickle.loads(data)
            vars(self._node).update(own)
            for number, consumer in enumerate(self._consumers):
                consumer._deserialize(parts[number])
        self._node._SyncObj__raftLastApplied = request["index"]
        self._node._SyncObj__onSetCodeVersion(0)

    def _check_numbers(self, old_methods: list[str]) -> None:
        for number, (old, new) in enumerate(zip(old_methods, self._methods)):
            if old != new:
                raise UsageError(
                    f"PySyncObj logs methods by number, and {number} was {old} but is now {new}; "
                    "keep the old methods, and give new ones a higher version with @replicated(ver=...)"
                )

    def _custom_snapshot(self) -> bytes:
        conf, index = self._node.conf, self._node.raftLastApplied
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "dump")
            conf.serializer(f"{path}.tmp", (*_last_entries(index), set()))
            # The library does not wait for an asynchronous serializer here.
            if not os.path.exists(f"{path}.tmp"):
                raise UsageError("serializer: PySyncObj renames the file as soon as this returns; create it before")
            os.replace(f"{path}.tmp", path)
            while conf.serializeChecker and conf.serializeChecker() == SERIALIZER_STATE.SERIALIZING:
                time.sleep(0.001)
            with open(path, "rb") as file:
                return file.read()

    def _custom_restore(self, data: bytes, index: int) -> None:
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "dump")
            with open(path, "wb") as file:
                file.write(data)
            returned = self._node.conf.deserializer(path)
        # The library starts its journal with these entries. If that fails, it only logs the error.
        size = 3 if self._node.conf.dynamicMembershipChange else 2
        is_tuple = isinstance(returned, tuple) and len(returned) >= size
        if not is_tuple or [_as_entry(entry) for entry in returned[:2]] != _last_entries(index):
            raise UsageError(
                f"deserializer: got {returned!r}; return the tuple that the serializer was given, "
                "from which PySyncObj learns the snapshot's index"
            )


def _last_entries(index: int) -> list[tuple[bytes, int, int]]:
    return [(_NO_OP, index, 1), (_NO_OP, index - 1, 1)]


def _as_entry(value: object) -> object:
    """A serializer may turn a tuple into a list, and the journal turns text into bytes."""
    if not isinstance(value, (tuple, list)):
        return value
    return tuple(part.encode() if isinstance(part, str) else part for part in value)
