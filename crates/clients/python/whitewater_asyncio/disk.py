"""A node's key-value storage and its files, and the versions of them that the simulated disk refers to.

The files are real, in a folder of the node's own, so that any library can use them. Every start rebuilds the
folder from the version that has survived on the simulated disk.
"""

from __future__ import annotations

import os
import pickle
import shutil
import time
from collections.abc import Iterator, MutableMapping
from pathlib import Path
from typing import Any

_PAGE = 4096
Changes = dict[tuple[str, str], list[bytes] | None]
"""The pages of each "value", "file", "folder" or file's "time" that has changed, by kind and name. None is a deletion."""


class Storage(MutableMapping[str, Any]):
    def __init__(self, disk: Disk) -> None:
        self._disk = disk

    def __getitem__(self, key: str) -> Any:
        return pickle.loads(self._disk.values[key])

    def __setitem__(self, key: str, value: Any) -> None:
        data = self._disk.values[key] = pickle.dumps(value)
        self._disk.changes["value", key] = self._disk.split(data)

    def __delitem__(self, key: str) -> None:
        del self._disk.values[key]
        self._disk.changes["value", key] = None

    def __iter__(self) -> Iterator[str]:
        return iter(self._disk.values)

    def __len__(self) -> int:
        return len(self._disk.values)

    def __bool__(self) -> bool:
        return True  # `storage or {}` must not discard an empty one.


class Disk:
    def __init__(self, folder: str, versions: list[Changes]) -> None:
        self.folder = folder
        self.versions = versions or [{}]
        self.changes: Changes = {}
        self.values: dict[str, bytes] = {}
        self.storage = Storage(self)
        self.uses_files = False
        self._paths: dict[tuple[str, str], int] = {}
        self._times: dict[str, int] = {}
        """The simulated time of each file's last write. Any other modification time shows a new write."""
        self._pages: dict[bytes, bytes] = {}
        self._restore()

    def has_changes(self) -> bool:
        if self.uses_files:
            paths: dict[tuple[str, str], int] = {}
            self._scan(self.folder, paths)
            self.changes.update(dict.fromkeys(self._paths.keys() - paths.keys()))
            self._paths = paths
        return bool(self.changes)

    def save(self, *, as_new_version: bool) -> None:
        if as_new_version:
            self.versions.append(self.changes)
        else:
            self.versions[-1].update(self.changes)
        self.changes = {}

    def split(self, data: bytes) -> list[bytes]:
        """Versions share their pages, because many Rafts rewrite their whole log for each entry."""
        if len(data) <= _PAGE:
            return [data]
        pages = (data[start : start + _PAGE] for start in range(0, len(data), _PAGE))
        return [self._pages.setdefault(page, page) for page in pages]

    def _scan(self, folder: str, paths: dict[tuple[str, str], int]) -> None:
        for entry in list(os.scandir(folder)):
            key = ("folder" if entry.is_dir() else "file", entry.path)
            paths[key] = entry.inode()
            is_new = paths[key] != self._paths.get(key)
            if entry.is_dir():
                if is_new:
                    self.changes[key] = []
                self._scan(entry.path, paths)
            # SQLite rebuilds its shared memory from the other files.
            elif not entry.name.endswith("-shm"):
                is_written = entry.stat().st_mtime_ns != self._times.get(entry.path)
                if is_new or is_written:
                    with open(entry.path, "rb", buffering=0) as file:
                        self.changes[key] = self.split(file.read())
                if is_written:
                    now = time.time_ns() // 1000 * 1000  # Some file systems store no nanoseconds.
                    self.changes["time", entry.path] = [b"%d" % now]
                    self._set_time(entry.path, now)

    def _set_time(self, path: str, nanoseconds: int) -> None:
        self._times[path] = nanoseconds
        os.utime(path, ns=(nanoseconds, nanoseconds))

    def _restore(self) -> None:
        os.makedirs(self.folder, exist_ok=True)
        for path in Path(self.folder).iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()
        latest = {key: pages for version in self.versions for key, pages in version.items()}
        for (kind, name), pages in latest.items():
            if pages is None or kind == "time":
                continue
            if kind == "value":
                self.values[name] = b"".join(pages)
                continue
            self.uses_files = True
            # The first scan must notice if the Raft has already deleted it.
            self._paths[kind, name] = 0
            os.makedirs(name if kind == "folder" else os.path.dirname(name), exist_ok=True)
            if kind == "file":
                Path(name).write_bytes(b"".join(pages))
                self._set_time(name, int(b"".join(latest["time", name] or [])))
