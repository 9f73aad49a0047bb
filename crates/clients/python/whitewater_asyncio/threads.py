"""Executors. A function runs on a real thread while the loop waits, and the seed decides when."""

from __future__ import annotations

import _thread
import asyncio
from collections.abc import Callable
from functools import cache, partial
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .loop import Scheduler
    from .node import AsyncioNode
    from .state import Persistent


class Threads:
    def __init__(self, node: AsyncioNode) -> None:
        self._node = node
        self.default_executor: object = None
        self._last_calls: dict[object, asyncio.Future[Any]] = {}
        """For each executor with one worker, whose calls end in order."""
        self._late_call: tuple[Persistent, Persistent | None] | None = None
        """The states in which a late call of this step was made, and was run."""
        self._outputs_before_late_call = 0
        self._has_run_in_step = False

    def submit(self, executor: object, function: Callable[..., Any], arguments: Any) -> asyncio.Future[Any]:
        executor = executor or self.default_executor
        if getattr(executor, "_shutdown", False):
            raise RuntimeError("cannot schedule new futures after shutdown")
        call = self._node.loop.create_task(self._run(partial(function, *arguments), self._last_calls.get(executor)))
        if getattr(executor, "_max_workers", 0) == 1:
            self._last_calls[executor] = call
        return call

    async def _run(self, function: Callable[[], Any], previous: asyncio.Future[Any] | None) -> Any:
        node, loop = self._node, self._node.loop
        # The writes of a step are atomic, so a save that takes several calls can be late only as a whole.
        # An assignment to the storage on the loop is complete by itself.
        is_saving = (self._has_run_in_step or node.disk.uses_files) and node.disk.has_changes()
        if not is_saving and (delay := node.choices.delay("late_threads", 1 / 2, loop.now)):
            # The caller may have copied its state for the function, and the state can change meanwhile.
            state, save_count = node.persistent_state(), node.save_count
            await _timer(loop, delay)
            # After a later save, a write that loses something is the Raft's bug, which the next restart shows.
            if state and save_count == node.save_count:
                self._late_call = state, node.persistent_state()
                self._outputs_before_late_call = node.output_count()
        if previous and not previous.done():
            await asyncio.wait([previous])
        if node.output_count() > self._outputs_before_late_call:
            self._late_call = None  # That save is over, and this one has the current state.
        self._has_run_in_step = True
        began = loop.now
        result, error = _call_on_worker(function)
        if slept := loop.now - began:
            loop.now = began  # A sleep in the function does not block the loop.
            await _timer(loop, slept)
        if error:
            raise error
        return result

    def end_step(self) -> Persistent | None:
        """Returns the state that the step has saved, if that is older than the one in memory."""
        call, view = self._late_call, self._node.view
        self._late_call = None
        self._has_run_in_step = False
        # If the memory has changed after the call, the Raft writes ahead of it.
        return call[0] if call and call[1] == (view.term, view.vote, view.log) else None


def _timer(loop: Scheduler, delay: float) -> asyncio.Future[Any]:
    future = loop.create_future()
    loop.call_outside(delay, lambda: None if future.done() else future.set_result(None))
    return future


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
