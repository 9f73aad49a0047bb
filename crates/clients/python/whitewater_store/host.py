"""Answers the requests of the log store protocol. It hosts one store at a time."""

from __future__ import annotations

import contextlib
from typing import Any

from .errors import UsageError, describe
from .store import Entry, Limits, Snapshot, State, Store

Message = dict[str, Any]

_PROTOCOL = 1
_REVISION = 2
_METHODS_OF_PART = {"vote": ("vote",), "log": ("append", "truncate"), "snapshot": ("snapshot",)}
_UPDATE = "update the folder whitewater_store"


class Host:
    def __init__(self, store_class: type[Store]) -> None:
        self._class = store_class
        self._store: Store | None = None

    def handle(self, request: Message) -> Message:
        try:
            fields = self._dispatch(request)
        # A store may call `sys.exit` when it refuses to start.
        except (Exception, SystemExit) as error:  # noqa: BLE001
            fields = {"error": describe(error)}
        return {"reply": request["call"], **fields}

    def discard(self) -> None:
        """Ignores failures: the store may belong to an earlier run, so a replay would not reproduce them."""
        with contextlib.suppress(Exception, SystemExit):
            self._close()

    def _dispatch(self, request: Message) -> Message:
        call = request["call"]
        if call == "hello":
            return self._hello(request["protocol"])
        if call == "open":
            return self._open(request["dir"])
        if call == "close":
            self._close()
        elif self._store is None:
            raise UsageError(f"received `{call}`, but the store is not open")
        elif call == "read":
            entries = self._store.read_back(request["first"], request["last"])
            return {"log": [_encode_record("an entry", entry, "read_back") for entry in entries]}
        else:
            _write(self._store, request)
        return {}

    def _hello(self, protocol: int) -> Message:
        if protocol != _PROTOCOL:
            raise UsageError(f"this client speaks protocol {_PROTOCOL}, not {protocol}; {_UPDATE}")
        parts = _parts(self._class)
        limits = self._class.limits
        if not isinstance(limits, Limits):
            raise UsageError(f"`limits` is {type(limits).__name__}; set it to a `Limits`")
        return {
            "name": self._class.name or self._class.__name__,
            "parts": parts,
            "atomic": self._class.atomic,
            "retries": self._class.retries,
            "detects_corruption": self._class.detects_corruption,
            "revision": _REVISION,
            "reads": self._class.read_back is not Store.read_back,
            "late_compactions": self._class.late_compactions,
            "discards_conflicts": self._class.discards_conflicts,
            "compacts_after_open": self._class.compacts_after_open,
            "limits": {name: limit for name, limit in limits._asdict().items() if limit is not None},
        }

    def _open(self, folder: str) -> Message:
        self.discard()
        self._store = self._class()
        try:
            return _encode_state(self._store.open(folder))
        except BaseException:
            # One process opens thousands of folders, so a store that refuses must not keep its files open.
            self.discard()
            raise

    def _close(self) -> None:
        store, self._store = self._store, None
        if store is not None:
            store.close()


def _parts(store_class: type[Store]) -> list[str]:
    """Returns the parts whose methods the class defines."""
    if not (isinstance(store_class, type) and issubclass(store_class, Store)):
        raise UsageError(f"`serve` received {store_class!r}; pass it a subclass of `Store`, not an instance")
    name = store_class.__name__

    def defines(method: str) -> bool:
        return getattr(store_class, method) is not getattr(Store, method)

    if not defines("open"):
        raise UsageError(f"{name} has no method `open`; define it, and return a `State`")
    if any(map(defines, ("append", "truncate", "compact"))):
        for method in _METHODS_OF_PART["log"]:
            if not defines(method):
                raise UsageError(f"{name} has no method `{method}`; a log needs both `append` and `truncate`")
    parts = [part for part, methods in _METHODS_OF_PART.items() if all(map(defines, methods))]
    if not parts:
        raise UsageError(f"{name} stores nothing; define `vote`, `snapshot`, or `append` and `truncate`")
    return parts


def _write(store: Store, request: Message) -> None:
    call = request["call"]
    if call == "vote":
        store.vote(request["term"], request["vote"] or None)
    elif call == "append":
        store.append([Entry(*_decode_record(entry)) for entry in request["entries"]])
    elif call == "truncate":
        store.truncate(request["index"])
    elif call == "snapshot":
        store.snapshot(Snapshot(*_decode_record(request["snapshot"])))
    elif call == "compact":
        store.compact(request["index"], request["term"])
    elif call == "sync":
        store.sync()
    else:
        raise UsageError(f"unknown call `{call}`; {_UPDATE}")


def _decode_record(record: Message) -> tuple[int, int, bytes]:
    return record["index"], record["term"], record["data"].encode("latin-1")


def _encode_state(state: State) -> Message:
    if not isinstance(state, State):
        raise UsageError(f"`open` returned {type(state).__name__}; return a `State`, which is `State()` if empty")
    return {
        "term": _integer("the term", state.term),
        "vote": _integer("the vote", 0 if state.vote is None else state.vote),
        "log": [_encode_record("an entry", entry) for entry in state.log],
        **({} if state.snapshot is None else {"snapshot": _encode_record("the snapshot", state.snapshot)}),
    }


def _encode_record(what: str, record: Entry | Snapshot, method: str = "open") -> Message:
    if not isinstance(record, (Entry, Snapshot)):
        raise UsageError(f"`{method}` returned {type(record).__name__} as {what}; return an `Entry` or a `Snapshot`")
    if not isinstance(record.data, (bytes, bytearray, memoryview)):
        raise UsageError(f"`{method}` returned {type(record.data).__name__} as the data of {what}; return bytes")
    return {
        "index": _integer(f"the index of {what}", record.index),
        "term": _integer(f"the term of {what}", record.term),
        # The protocol has one character for each byte.
        "data": str(record.data, "latin-1"),
    }


def _integer(what: str, value: object) -> int:
    if not isinstance(value, int):
        raise UsageError(f"the store returned {type(value).__name__} as {what}; return an int")
    # Damage can produce a number that the protocol cannot carry. It stays wrong, but becomes one that it can.
    return int(value) if 0 <= value < 2**64 else 2**64 - 1
