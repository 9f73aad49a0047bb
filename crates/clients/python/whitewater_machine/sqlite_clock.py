"""Gives SQLite the simulated clock, for `date('now')`, `CURRENT_TIMESTAMP` and the like."""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from types import ModuleType
from typing import Any

_UNIX_EPOCH_IN_JULIAN_MS = 210_866_760_000_000

_CurrentTime = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.POINTER(ctypes.c_int64))


class _Vfs(ctypes.Structure):
    """Version 2 of `sqlite3_vfs`, through which SQLite calls the operating system."""

    _fields_ = (
        ("version", ctypes.c_int),
        ("sizes", ctypes.c_int * 2),
        ("next", ctypes.c_void_p),
        ("other_pointers", ctypes.c_void_p * 14),
        ("current_time", _CurrentTime),
    )


def install(module: ModuleType, nanoseconds: Callable[[], int]) -> object:
    """Returns the callback, which the caller must keep. Raises if the extension `module` hides SQLite's symbols."""

    def current_time(_: object, result: Any) -> int:
        result[0] = _UNIX_EPOCH_IN_JULIAN_MS + nanoseconds() // 1_000_000
        return 0

    find = ctypes.CDLL(getattr(module, "__file__", None)).sqlite3_vfs_find
    find.restype = ctypes.c_void_p
    callback, address = _CurrentTime(current_time), find(None)
    while address:
        vfs = _Vfs.from_address(address)
        if vfs.version >= 2:
            vfs.current_time = callback
        address = vfs.next
    return callback
