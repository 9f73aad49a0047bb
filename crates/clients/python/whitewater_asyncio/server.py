"""Declares the kit to Whitewater, and creates its nodes."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from types import CodeType
from typing import Any

from whitewater import play
from whitewater_machine.lazy_imports import resolve_lazy_imports

from .adapter import Adapter
from .choices import CHOICES
from .node import AsyncioNode, Run
from .portable import PortableNode
from .sandbox import Sandbox
from .shared_state import warn_of_shared_state

_KIT_LIMITS = (
    "a missing fsync, or a crash between consecutive writes, even awaited ones",
    "your state machine, the contents of snapshots, and full TCP buffers",
    "a commitIndex that falls",
)
_UNCHECKED_REPLIES = "the Raft's own replies; call acknowledged() in the adapter"


def _new_node(node_class: type[AsyncioNode], start: dict[str, Any]) -> AsyncioNode:
    return PortableNode(start) if start.get("portable") else object.__new__(node_class)


def _acknowledges(adapter_class: type[Adapter]) -> bool:
    """Reads the adapter's code, because the limits are declared before any of it runs."""

    def has_call(code: object) -> bool:
        return isinstance(code, CodeType) and ("acknowledged" in code.co_names or any(map(has_call, code.co_consts)))

    methods = inspect.getmembers(adapter_class, inspect.isfunction)
    return any(has_call(method.__code__) for name, method in methods if name != "acknowledged")


def serve(
    adapter_class: type[Adapter],
    *,
    max_election_timeout: float,
    min_nodes: int = 1,
    no_persistence: bool = False,
    waives: Mapping[str, str] | None = None,
    version: str = "",
    new_run: Callable[[], object] = lambda: None,
) -> None:
    """Runs all nodes until Whitewater closes stdin.

    `max_election_timeout` is the Raft's own, in seconds. A built-in scenario scales the clock to fit it.
    The other arguments are those of `whitewater.play`.
    """
    if not 0 < max_election_timeout < 100:
        raise ValueError(f"max_election_timeout is {max_election_timeout}; pass seconds, above 0 and below 100")
    # A module that the nodes share must not come to refer to one that the first of them has loaded for itself.
    resolve_lazy_imports()
    warn_of_shared_state(adapter_class)
    AsyncioNode.adapter_class = adapter_class
    AsyncioNode.max_election_timeout = max_election_timeout
    AsyncioNode.no_persistence = no_persistence
    AsyncioNode.sandbox = Sandbox()
    AsyncioNode.run = Run()

    def reset() -> None:
        AsyncioNode.run.packets.clear()
        for process in AsyncioNode.run.processes:
            process.loop.threads.release_workers()
        AsyncioNode.sandbox.reset(AsyncioNode.run.processes)
        AsyncioNode.run = Run()
        new_run()

    play(
        type(adapter_class.__name__, (AsyncioNode,), {"__new__": _new_node}),
        version=version,
        waives=waives,
        new_run=reset,
        options=CHOICES,
        election_timer="own",
        own_timeout=round(max_election_timeout * 1e9),
        message_references=True,
        portable=True,
        min_nodes=min_nodes,
        no_persistence=no_persistence,
        no_preloading=True,
        stacks=AsyncioNode.stacks,
        kit_limits=_KIT_LIMITS if _acknowledges(adapter_class) else (*_KIT_LIMITS, _UNCHECKED_REPLIES),
    )
