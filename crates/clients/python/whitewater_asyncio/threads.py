"""Executors. A function runs on a real thread while the loop waits, and the seed decides when its result arrives."""

from __future__ import annotations

import _thread
import asyncio
from collections.abc import Callable
from functools import cache, partial
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .node import AsyncioNode


class Threads:
    def __init__(self, node: AsyncioNode) -> None:
        self._node = node
        self.default_executor: object = None
        self._last_calls: dict[object, asyncio.Future[Any]] = {}
        """For each executor with one worker, whose calls end in order."""

    def submit(self, executor: object, function: Callable[..., Any], arguments: Any) -> asyncio.Future[Any]:
        executor = executor or self.default_executor
        if getattr(executor, "_shutdown", False):
            raise RuntimeError("cannot schedule new futures after shutdown")
        call = self._node.loop.create_task(self._run(partial(function, *arguments), self._last_calls.get(executor)))
        if getattr(executor, "_max_workers", 0) == 1:
            self._last_calls[executor] = call
        return call

    async def _run(self, function: Callable[[], Any], previous: asyncio.Future[Any] | None) -> Any:
        # The function runs at once, because a write is assumed to save what is in memory at that moment.
        node, loop = self._node, self._node.loop
        began = loop.now
        result, error = _call_on_worker(function)
        delay = loop.now - began + node.choices.delay("late_threads", 1 / 2, began)
        loop.now = began  # A sleep in the function does not block the loop.
        has_written = node.disk.has_changes()
        if delay:
            finished = loop.create_future()
            loop.call_outside(delay, lambda: None if finished.done() else finished.set_result(None))
            await finished
        if previous and not previous.done():
            await asyncio.wait([previous])
        if has_written and loop.now > began:
            node.has_written_ahead = True
        if error:
            raise error
        return result


def _call_on_worker(function: Callable[[], Any]) -> tuple[Any, BaseException | None]:
    """On another thread, asyncio and SQLite refuse what they would in a real executor."""
    calls, results = _start_worker()
    calls.put(function)
    return results.get()


@cache
def _start_worker() -> tuple[SimpleQueue[Callable[[], Any]], SimpleQueue[tuple[Any, BaseException | None]]]:
    calls: SimpleQueue[Callable[[], Any]] = SimpleQueue()
    results: SimpleQueue[tuple[Any, BaseException | None]] = SimpleQueue()

    def call(function: Callable[[], Any]) -> tuple[Any, BaseException | None]:
        try:
            return function(), None
        except BaseException as error:  # noqa: BLE001
            return None, error

    def work() -> None:
        # It keeps no reference while it waits, or an object's finalizer could run beside the loop.
        outcome: list[tuple[Any, BaseException | None]] = []
        while True:
            outcome.append(call(calls.get()))
            results.put(outcome.pop())

    _thread.start_new_thread(work, ())
    return calls, results
