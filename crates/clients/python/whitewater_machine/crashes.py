"""Finds the crash points of a durable machine, without changes to its code.

Python writes files only through C functions. Before each call of one, the folder is compared with how it last
looked, and every change is a crash point. Data in a buffer of the process is lost, as it is in a real crash.
"""

from __future__ import annotations

import os
import shutil
import sys
import zlib
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType, ModuleType
from typing import Any

_MAX_HASHED_BYTES = 1 << 20
_PURE_TYPES = frozenset({bytearray, bytes, defaultdict, deque, dict, int, list, OrderedDict, set, str, tuple})
_PURE_MODULES = frozenset({"builtins", "math", "sys", "_abc", "_heapq", "_json", "_struct", "binascii", "zlib"})


class CrashPoints:
    """Counts the crash points of one call. At the chosen one, copies the folder to `target`, or calls `target`."""

    def __init__(self, folder: str, at: int, target: str | Callable[[], None]) -> None:
        self.crashed = False
        self._folder, self._remaining, self._target = folder, at, target
        self._seen = _fingerprint(folder)
        self._checking = False

    @contextmanager
    def watching(self) -> Iterator[None]:
        previous = sys.getprofile()
        sys.setprofile(self._on_event)
        try:
            yield
        finally:
            sys.setprofile(previous)
        self.check()

    def check(self, even_if_unchanged: bool = False) -> None:
        # A check calls C functions itself.
        if self.crashed or self._checking:
            return
        self._checking = True
        try:
            current = _fingerprint(self._folder)
            if even_if_unchanged or current != self._seen:
                self._seen = current
                self._remaining -= 1
                if isinstance(self._target, str):
                    self.crashed = self._remaining <= 0 and self._copy_folder(self._target)
                elif self._remaining == 0:
                    self._target()
        finally:
            self._checking = False

    def _on_event(self, frame: FrameType, event: str, function: Any) -> None:
        if self._checking or not event.startswith("c_"):
            return
        if event == "c_call" and not self.crashed and _may_write(function):
            self.check()
        if function.__name__ == "executescript":
            # One call commits several statements. SQLite reports the start of each.
            connection = getattr(function.__self__, "connection", function.__self__)
            connection.set_trace_callback((lambda _: self.check()) if event == "c_call" else None)

    def _copy_folder(self, copy: str) -> bool:
        try:
            shutil.copytree(self._folder, copy, symlinks=True, copy_function=_copy_file, dirs_exist_ok=True)
        except shutil.Error:
            if _fingerprint(self._folder) == self._seen:
                raise
        if _fingerprint(self._folder) == self._seen:
            return True
        # Another thread wrote meanwhile, so no crash could have left this copy. The next point is used instead.
        shutil.rmtree(copy)
        return False


def _may_write(function: Any) -> bool:
    owner = getattr(function, "__self__", None)
    if isinstance(owner, ModuleType):
        return owner.__name__ not in _PURE_MODULES or function.__name__ == "print"
    return type(owner) not in _PURE_TYPES


def _copy_file(source: str, target: str) -> None:
    try:
        shutil.copy2(source, target)
    except PermissionError:
        if sys.platform != "win32":
            raise
        # Windows cannot read a locked range. Such files hold locks, or an index that SQLite rebuilds.
        with open(target, "wb"):
            pass


def _fingerprint(folder: str) -> dict[str, object]:
    found: dict[str, object] = {}
    with os.scandir(folder) as entries:
        for entry in entries:
            # Reading an SQLite database changes its shared memory file.
            if entry.name.endswith("-shm"):
                continue
            try:
                if entry.is_dir(follow_symlinks=False):
                    found[entry.name] = _fingerprint(entry.path)
                else:
                    found[entry.name] = os.readlink(entry.path) if entry.is_symlink() else _content(entry)
            except OSError:
                # The file is locked, or another thread has just removed it.
                found[entry.name] = None
    return found


def _content(entry: os.DirEntry[str]) -> object:
    """Identifies the content. Modification times are too coarse to tell two writes apart."""
    if not entry.is_file():
        return None
    with open(entry.path, "rb", buffering=0) as file:
        status = os.fstat(file.fileno())
        checksum = zlib.crc32(file.read(min(status.st_size, _MAX_HASHED_BYTES)))
    return status.st_size, checksum, status.st_mtime_ns if status.st_size > _MAX_HASHED_BYTES else None
