"""What a replica knows about where it runs."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from .errors import UsageError


class NodeId(int):
    """An `int` that is recognisable in an attribute, so that a machine may remember its own ID."""

    def __reduce__(self) -> tuple[type[int], tuple[int]]:
        return int, (int(self),)


class Env:
    """The argument of `new`, if it takes one."""

    def __init__(self, node: int, folder: str | None, crash_point: Callable[[], None]) -> None:
        self.node: int = NodeId(node)
        """The replica's ID, from 1 to 3."""
        self._folder = folder
        self._crash_point = crash_point

    @property
    def dir(self) -> Path:
        """The folder that survives restarts."""
        if self._folder is None:
            raise UsageError("env.dir: only a durable machine has a folder; pass durable=True to serve")
        return Path(self._folder)

    def crash_point(self) -> None:
        """Marks a moment at which the process may be killed. Changes to `dir` are found without it."""
        self._crash_point()
