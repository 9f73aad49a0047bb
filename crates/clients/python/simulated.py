"""A simulated clock and seeded randomness for libraries that call `time` and `random` themselves.

Derive the adapter from `SimulatedLibraryNode`, and name the library's modules once, after importing them:

    simulated.install(library.election, library.replication)

Those modules then use the clock and random numbers of the node that is handling the current event. All other
code keeps the real ones. `datetime`, `uuid`, `secrets`, `os.urandom`, threads and asyncio are not simulated.
"""

from __future__ import annotations

import contextlib
import random
import time
from collections.abc import Callable
from types import LazyImportType, ModuleType, SimpleNamespace
from typing import Any

from whitewater import LibraryNode, Node

SECOND = 1_000_000_000
EPOCH = 1_700_000_000 * SECOND
"""The wall-clock time at which a node's clock reads zero."""


class SimulatedNode(Node):
    """A node that is `current()` while it handles an event."""

    _current: SimulatedNode | None = None
    _busy_until = 0

    def __init__(self, start: dict[str, Any]) -> None:
        super().__init__(start)
        # A real process does not repeat its random numbers, such as session IDs, after a restart.
        self.random.seed(f"{start['luck']} {start['now']}")

    def send_encoded(self, to: int, kind: str, body: str, **metadata: int) -> None:
        """Sends a message that the library has encoded. The receiver gets it as `fields["body"]`.

        `metadata` is only for the checks. Unlike in `send`, `entries` is the number of entries.
        """
        message = [kind, self.term, {"body": body}]
        self._do("send", {"to": to, "kind": kind, "term": self.term, **metadata, "message": message})

    def _step(self, event: str, fields: dict[str, Any]) -> None:
        SimulatedNode._current = self
        try:
            super()._step(event, fields)
        finally:
            SimulatedNode._current = None


class SimulatedLibraryNode(SimulatedNode, LibraryNode):
    """A `SimulatedNode` with the helpers of `LibraryNode`. It is also `current()` in tasks and in `update_state`."""


def current() -> SimulatedNode:
    """Returns the node that is handling the current event."""
    if SimulatedNode._current is None:
        raise RuntimeError(
            "the simulated clock or randomness was used outside an event; derive the adapter from "
            "SimulatedNode, create the library's objects in started(), and disable the library's threads"
        )
    return SimulatedNode._current


def monotonic_ns() -> int:
    """Returns the current node's time. Within a step, only `sleep` advances it."""
    node = current()
    return max(node.now, node._busy_until)


def monotonic() -> float:
    """Returns the current node's time in seconds."""
    return monotonic_ns() / SECOND


def sleep(seconds: float) -> None:
    """Advances the current node's clock and returns at once, so that a loop that waits for a deadline ends.

    The node's effects are not delayed. Its clock then stands still until simulated time has caught up.
    """
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    current()._busy_until = monotonic_ns() + max(1, round(seconds * SECOND))


class _SeededRandom(random.Random):
    """A generator whose default seed comes from the current node instead of the operating system."""

    def seed(self, a: Any = None, version: int = 2) -> None:
        super().seed(current().random.getrandbits(64) if a is None else a, version)


def _seed(a: Any = None, version: int = 2) -> None:
    if a is not None:  # Without an argument, `random.seed` would ask the operating system.
        current().random.seed(a, version)


def _random_function(name: str) -> Callable[..., Any]:
    return lambda *arguments, **named: getattr(current().random, name)(*arguments, **named)


_REPLACEMENTS: dict[ModuleType, dict[str, object]] = {
    time: {
        "monotonic": monotonic,
        "monotonic_ns": monotonic_ns,
        "perf_counter": monotonic,
        "perf_counter_ns": monotonic_ns,
        "time": lambda: (EPOCH + monotonic_ns()) / SECOND,
        "time_ns": lambda: EPOCH + monotonic_ns(),
        "sleep": sleep,
    },
    random: {
        **{name: _random_function(name) for name in random.__all__},
        "seed": _seed,
        "Random": _SeededRandom,
        "SystemRandom": _SeededRandom,
    },
}


def install(*modules: ModuleType) -> None:
    """Replaces every global of `modules` that is `time`, `random` or one of their functions, under any name.

    If a library has a clock function of its own, assign to it: `library.now = simulated.monotonic`.
    """
    # A lazy import shows what it stands for only once it is loaded. The library may never use one that fails.
    for module in modules:
        for name in [name for name, value in vars(module).items() if type(value) is LazyImportType]:
            with contextlib.suppress(Exception, SystemExit):
                getattr(module, name)
    substitutes: dict[int, object] = {}
    for real, functions in _REPLACEMENTS.items():
        substitutes[id(real)] = SimpleNamespace(**{**vars(real), **functions})
        substitutes.update({id(getattr(real, name)): function for name, function in functions.items()})
    for module in modules:
        names = vars(module)
        found = {name: substitutes[id(value)] for name, value in names.items() if id(value) in substitutes}
        if not found:
            raise ValueError(
                f"{module.__name__} has no global from `time` or `random`; "
                "pass the submodule that imports them, and pass it only once"
            )
        names.update(found)
