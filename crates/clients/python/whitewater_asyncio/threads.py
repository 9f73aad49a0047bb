"""Executors. A function runs on a real thread while the loop waits, and the seed decides when."""

from __future__ import annotations

import _thread
import asyncio
import itertools
from collections import deque
from collections.abc import Callable
from concurrent.futures.thread import BrokenThreadPool
from dataclasses import dataclass
from functools import cache, partial
from math import inf
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .node import AsyncioNode
    from .state import Persistent

Outcome = tuple[Any, BaseException | None]

# The default size of a pool depends on the machine, and is at least this. A run must not, so such a pool never queues.
_MIN_DEFAULT_THREADS = 5
# A Raft may create an executor for each call, so its threads are mapped to this many real ones.
_SHARED_WORKERS = 32


@dataclass(eq=False)
class _Call:
    function: Callable[[], Any]
    future: asyncio.Future[Any]
    submitted_at: float
    thread: int | None = None
    """None while it is queued."""
    is_due: bool = False
    """Whether it only waits for a thread."""
    outcome: Outcome | None = None
    returns_at: float = 0

    def is_withdrawn(self) -> bool:
        """A cancellation stops only a call that has no thread yet."""
        return self.thread is None and self.future.cancelled()


class _Pool:
    """The threads of one executor. A call occupies one from its turn until it returns."""

    def __init__(self, executor: object, new_thread: Callable[[], int]) -> None:
        self.executor = executor
        self.calls: list[_Call] = []
        """Those that have not returned, in the order of submission."""
        size = getattr(executor, "_max_workers", inf)
        self._spare_threads = size if size < _MIN_DEFAULT_THREADS else inf
        self._new_thread = new_thread
        self._idle: deque[int] = deque()

    def add(self, call: _Call) -> None:
        self.calls.append(call)
        if self._idle:
            call.thread = self._idle.popleft()
        elif self._spare_threads:
            self._spare_threads -= 1
            call.thread = self._new_thread()

    def remove(self, call: _Call) -> _Call | None:
        """Frees the call's thread, and returns the queued call that gets it."""
        assert call.thread is not None
        self.calls = [it for it in self.calls if it is not call and not it.is_withdrawn()]
        successor = next((it for it in self.calls if it.thread is None), None)
        if successor:
            successor.thread = call.thread
        else:
            self._idle.append(call.thread)
        return successor


class Threads:
    def __init__(self, node: AsyncioNode) -> None:
        self._node = node
        self.default_executor: object = None
        self._pools: dict[object, _Pool] = {}
        self._thread_numbers = itertools.count()
        self._own_workers: dict[int, tuple[_Worker, BaseException | None]] = {}
        self._late_call: tuple[Persistent, Persistent | None] | None = None
        """The states in which a late call of this step was made, and was run."""
        self._outputs_before_late_call = 0
        self._has_run_in_step = False

    def submit(self, executor: object, function: Callable[..., Any], arguments: Any) -> asyncio.Future[Any]:
        executor, loop = executor or self.default_executor, self._node.loop
        if getattr(executor, "_shutdown", False):
            raise RuntimeError("cannot schedule new futures after shutdown")
        if executor not in self._pools:
            self._pools[executor] = _Pool(executor, self._thread_numbers.__next__)
        pool, call = self._pools[executor], _Call(partial(function, *arguments), loop.create_future(), loop.now)
        loop.report_unretrieved_error(call.future)
        pool.add(call)
        loop.call_soon(self._begin, pool, call)
        return call.future

    def shut_down(self, executor: object, *, wait: bool, cancel_futures: bool) -> None:
        """Does to the open calls what `ThreadPoolExecutor.shutdown` does. Waiting blocks the caller."""
        if not (pool := self._pools.get(executor)):
            return
        for call in pool.calls if cancel_futures else ():
            if call.thread is None:
                call.future.cancel()
        while wait and pool.calls:
            call = pool.calls[0]
            if not call.outcome:
                self._execute(pool, call)
            self._node.loop.now = max(self._node.loop.now, call.returns_at)
            self._finish(pool, call)

    def _begin(self, pool: _Pool, call: _Call) -> None:
        node, loop = self._node, self._node.loop
        # The writes of a step are atomic, so a save that takes several calls can be late only as a whole.
        # An assignment to the storage on the loop is complete by itself.
        is_saving = (self._has_run_in_step or node.disk.uses_files) and node.disk.has_changes()
        if call.outcome or is_saving or not (delay := node.choices.delay("late_threads", 1 / 2, loop.now)):
            self._run(pool, call)
        elif call.future.cancelled() and call.submitted_at == loop.now and call.thread is not None:
            # Only an immediate cancellation can come before an idle thread has taken the call.
            self._finish(pool, call)
        else:
            # The caller may have copied its state for the function, and the state can change meanwhile.
            state = node.persistent_state()
            loop.call_outside(delay, loop.call_soon, self._run_late, pool, call, state, node.save_count)

    def _run_late(self, pool: _Pool, call: _Call, state: Persistent | None, save_count: int) -> None:
        node = self._node
        # After a later save, a write that loses something is the Raft's bug, which the next restart shows.
        if state and save_count == node.save_count and not (call.outcome or call.is_withdrawn()):
            self._late_call = state, node.persistent_state()
            self._outputs_before_late_call = node.output_count()
        self._run(pool, call)

    def _run(self, pool: _Pool, call: _Call) -> None:
        call.is_due = True
        # A shutdown may have run it already.
        if call.thread is None or call.outcome:
            return
        self._execute(pool, call)
        loop = self._node.loop
        if call.returns_at > loop.now:
            loop.call_outside(call.returns_at - loop.now, loop.call_soon, self._finish, pool, call)
        else:
            self._finish(pool, call)

    def _execute(self, pool: _Pool, call: _Call) -> None:
        assert call.thread is not None
        node, began = self._node, self._node.loop.now
        if node.output_count() > self._outputs_before_late_call:
            self._late_call = None  # That save is over, and this one has the current state.
        self._has_run_in_step = True
        # This outcome stays only if the function shuts down its own executor, and so waits for itself.
        call.outcome = None, RuntimeError("cannot join current thread")
        worker, error = self._worker_of(pool.executor, call.thread)
        call.outcome = (None, error) if error else worker.call(call.function)
        call.returns_at = node.loop.now
        node.loop.now = began  # A sleep in the function does not block the loop.

    def _finish(self, pool: _Pool, call: _Call) -> None:
        if call not in pool.calls:
            return  # A shutdown has finished it.
        if call.outcome and not call.future.done():
            result, error = call.outcome
            if isinstance(error, StopIteration):
                error = RuntimeError("the function raised StopIteration, which a future cannot hold")
            if error:
                call.future.set_exception(error)
            else:
                call.future.set_result(result)
        if (successor := pool.remove(call)) and successor.is_due:
            self._node.loop.call_soon(self._run, pool, successor)

    def _worker_of(self, executor: object, thread: int) -> tuple[_Worker, BaseException | None]:
        """An initializer usually fills a `threading.local`, which other nodes must not see, so it gets its own thread."""
        # A pool of threads keeps its initializer in a context object, and a pool of processes keeps it itself.
        create_context = getattr(executor, "_create_worker_context", None)
        owner, prefix = (create_context(), "") if create_context else (executor, "_")
        initializer = getattr(owner, f"{prefix}initializer", None)
        if not initializer:
            return _shared_worker(thread % _SHARED_WORKERS), None
        if thread not in self._own_workers:
            worker = _idle_workers.pop() if _idle_workers else _Worker()
            _, error = worker.call(partial(initializer, *getattr(owner, f"{prefix}initargs")))
            self._own_workers[thread] = worker, error
        worker, cause = self._own_workers[thread]
        if not cause:
            return worker, None
        broken = BrokenThreadPool("the executor's initializer failed")
        broken.__cause__ = cause
        return worker, broken

    def release_workers(self) -> None:
        """A thread that ended would finalize its objects beside the loop, so later runs use it again."""
        _idle_workers.extend(worker for worker, _ in self._own_workers.values())
        self._own_workers.clear()

    def end_step(self) -> Persistent | None:
        """Returns the state that the step has saved, if that is older than the one in memory."""
        call, view = self._late_call, self._node.view
        self._late_call = None
        self._has_run_in_step = False
        # If the memory has changed after the call, the Raft writes ahead of it.
        return call[0] if call and call[1] == (view.term, view.vote, view.log) else None


class _Worker:
    """On another thread, asyncio and SQLite refuse what they would in a real executor."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], Any]] = SimpleQueue()
        self._results: SimpleQueue[Outcome] = SimpleQueue()
        self._id = _thread.start_new_thread(self._work, ())

    def call(self, function: Callable[[], Any]) -> Outcome:
        # A function that shuts down another executor runs its calls, whose threads may map to this worker.
        if _thread.get_ident() == self._id:
            return _outcome_of(function)
        self._calls.put(function)
        return self._results.get()

    def _work(self) -> None:
        # It keeps no reference while it waits, or an object's finalizer could run beside the loop.
        outcome: list[Outcome] = []
        while True:
            outcome.append(_outcome_of(self._calls.get()))
            self._results.put(outcome.pop())


def _outcome_of(function: Callable[[], Any]) -> Outcome:
    try:
        return function(), None
    except BaseException as error:  # noqa: BLE001
        return None, error


@cache
def _shared_worker(_number: int) -> _Worker:
    return _Worker()


_idle_workers: list[_Worker] = []
