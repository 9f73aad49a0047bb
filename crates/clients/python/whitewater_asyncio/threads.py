"""Executors. A function runs on a real thread while the loop waits, and the seed decides when."""

from __future__ import annotations

import _thread
import asyncio
from collections.abc import Callable
from concurrent.futures.thread import BrokenThreadPool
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
        self._open_calls: dict[object, list[asyncio.Future[Any]]] = {}
        """For each executor with one worker, whose calls end in order."""
        self._own_workers: dict[object, tuple[_Worker, BaseException | None]] = {}
        self._late_call: tuple[Persistent, Persistent | None] | None = None
        """The states in which a late call of this step was made, and was run."""
        self._outputs_before_late_call = 0
        self._has_run_in_step = False

    def submit(self, executor: object, function: Callable[..., Any], arguments: Any) -> asyncio.Future[Any]:
        executor = executor or self.default_executor
        if getattr(executor, "_shutdown", False):
            raise RuntimeError("cannot schedule new futures after shutdown")
        # A cancelled call ends before its turn, so waiting for the latest one is not enough.
        earlier = [call for call in self._open_calls.get(executor, []) if not call.done()]
        call = self._node.loop.create_task(self._run(executor, partial(function, *arguments), earlier))
        if getattr(executor, "_max_workers", 0) == 1:
            self._open_calls[executor] = [*earlier, call]
        return call

    def _worker_of(self, executor: object) -> _Worker:
        """An initializer usually fills a `threading.local`, which other nodes must not see, so it gets its own thread."""
        # Since Python 3.14, a context object has the initializer.
        create_context = getattr(executor, "_create_worker_context", None)
        owner, prefix = (create_context(), "") if create_context else (executor, "_")
        initializer = getattr(owner, f"{prefix}initializer", None)
        if not initializer:
            return _shared_worker()
        if executor not in self._own_workers:
            worker = _idle_workers.pop() if _idle_workers else _Worker()
            _, error = worker.call(partial(initializer, *getattr(owner, f"{prefix}initargs")))
            self._own_workers[executor] = worker, error
        worker, error = self._own_workers[executor]
        if error:
            raise BrokenThreadPool("the executor's initializer failed") from error
        return worker

    def release_workers(self) -> None:
        """A thread that ended would finalize its objects beside the loop, so later runs use it again."""
        _idle_workers.extend(worker for worker, _ in self._own_workers.values())
        self._own_workers.clear()

    async def _run(self, executor: object, function: Callable[[], Any], earlier: list[asyncio.Future[Any]]) -> Any:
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
        while earlier:
            if not (previous := earlier.pop()).done():
                await asyncio.wait([previous])
        if node.output_count() > self._outputs_before_late_call:
            self._late_call = None  # That save is over, and this one has the current state.
        self._has_run_in_step = True
        began = loop.now
        result, error = self._worker_of(executor).call(function)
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


class _Worker:
    """On another thread, asyncio and SQLite refuse what they would in a real executor."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], Any]] = SimpleQueue()
        self._results: SimpleQueue[tuple[Any, BaseException | None]] = SimpleQueue()
        _thread.start_new_thread(self._work, ())

    def call(self, function: Callable[[], Any]) -> tuple[Any, BaseException | None]:
        self._calls.put(function)
        return self._results.get()

    def _work(self) -> None:
        # It keeps no reference while it waits, or an object's finalizer could run beside the loop.
        outcome: list[tuple[Any, BaseException | None]] = []
        while True:
            outcome.append(_outcome_of(self._calls.get()))
            self._results.put(outcome.pop())


def _outcome_of(function: Callable[[], Any]) -> tuple[Any, BaseException | None]:
    try:
        return function(), None
    except BaseException as error:  # noqa: BLE001
        return None, error


_shared_worker = cache(_Worker)
_idle_workers: list[_Worker] = []
