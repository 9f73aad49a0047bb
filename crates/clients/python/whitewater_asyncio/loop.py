"""An event loop that runs only when the simulator delivers an event, on a clock that the simulator advances."""

from __future__ import annotations

import asyncio
import itertools
from asyncio import Handle, TimerHandle
from collections import deque
from collections.abc import Callable
from contextvars import Context
from heapq import heapify, heappop, heappush
from math import inf
from typing import Any, NoReturn

from .stacks import describe_error

# Real timers are never exact, and code such as `if now - last > timeout` relies on that.
_LATENESS = 1e-5
# A task that polls with `sleep(0)` never blocks. It gets this many callbacks in a step, and then time passes.
_MAX_CALLBACKS = 5000
_MAX_POLLING_CALLBACKS = 100


class NotSimulatedError(RuntimeError):
    """The Raft has used something that would escape the simulation."""


class _OutsideTimer(TimerHandle):
    """The time of something that happens outside the process: in the kernel, the network or another thread."""

    __slots__ = ()


def _serial_hash(future: Any) -> int:
    """Makes sets of tasks, such as those of `asyncio.wait`, iterate in the same order in every process."""
    if not hasattr(future, "serial"):
        future.serial = next(future.get_loop().serials)
    return int(future.serial)


class _Future(asyncio.Future[Any]):
    __hash__ = _serial_hash


class _Task(asyncio.Task[Any]):
    __hash__ = _serial_hash


class Scheduler:
    """The callbacks, timers and tasks of an event loop."""

    def __init__(self, now: float) -> None:
        self.now = now
        self.serials = itertools.count()
        self.tasks: dict[int, asyncio.Task[Any]] = {}
        self.failure: Exception | None = None
        """Ends the run after this step, even if the Raft has caught it."""
        self.last_error = ""
        self.unreported_errors: list[str] = []
        self._last_handled: object = None
        self._ready: deque[Handle] = deque()
        self._timers: list[tuple[float, int, TimerHandle]] = []
        self._finished: list[asyncio.Future[Any]] = []
        self._budget = _MAX_CALLBACKS
        self._exception_handler: Callable[[Any, dict[str, Any]], object] | None = None

    # ---- For the kit ----

    def run_ready(self) -> None:
        ready, budget = self._ready, self._budget
        while ready and budget:
            budget -= 1
            handle = ready.popleft()
            if not handle._cancelled:
                handle._run()
        self._budget = _MAX_POLLING_CALLBACKS if ready else _MAX_CALLBACKS
        while self._finished:
            task = self._finished.pop()
            # asyncio reports an exception that no one has retrieved only when it collects the task.
            if task._log_traceback and (unretrieved := task.exception()):
                self.log_error(unretrieved)

    def run_timers(self, now: float) -> None:
        self.now = max(self.now, now)
        while self._timers and self._timers[0][0] <= self.now:
            self._ready.append(heappop(self._timers)[2])
        self.run_ready()

    def skip_time(self, seconds: float, is_done: Callable[[], bool]) -> None:
        """Runs the Raft's timers ahead of the rest of the world, for at most this long."""
        began = self.now
        outside = [timer for timer in self._timers if type(timer[2]) is _OutsideTimer]
        self._timers = [timer for timer in self._timers if type(timer[2]) is not _OutsideTimer]
        heapify(self._timers)
        while (deadline := self.next_timer()) <= began + seconds and not (self.failure or is_done()):
            self.run_timers(deadline)
        for deadline, serial, handle in outside:
            heappush(self._timers, (deadline + self.now - began, serial, handle))

    def call_outside(self, delay: float, callback: Any, *arguments: Any) -> TimerHandle:
        """Like `call_later`, but `skip_time` does not bring it closer."""
        return self._schedule(_OutsideTimer, delay, callback, arguments, None)

    def _schedule(
        self: Any, kind: type[TimerHandle], delay: float, callback: Any, arguments: Any, context: Context | None
    ) -> TimerHandle:
        deadline = self.now + delay if delay > 0 else self.now
        handle = kind(deadline, callback, arguments, self, context)
        heappush(self._timers, (deadline + _LATENESS, next(self.serials), handle))
        return handle

    def next_timer(self) -> float:
        timers = self._timers
        while timers and timers[0][2]._cancelled:
            heappop(timers)
        return timers[0][0] if timers else inf

    def next_work(self) -> float:
        return self.now if self._ready else self.next_timer()

    def log_error(self, error: BaseException, is_uncaught: bool = True) -> None:
        """A real loop survives an exception, and many correct Rafts let a task die with its connection."""
        text = describe_error(error)
        print(text)
        if isinstance(error, AssertionError):
            self.fail(error)
        elif not isinstance(error, (ConnectionError, EOFError, asyncio.CancelledError, asyncio.TimeoutError)):
            self.last_error = text
            if is_uncaught:
                self.unreported_errors.append(text)

    def report_unretrieved_error(self, future: asyncio.Future[Any]) -> None:
        """Treats the future's exception like that of a task."""
        future.add_done_callback(self._finished.append)

    def fail(self, error: Exception) -> None:
        self.failure = self.failure or error

    def refuse(self, message: str) -> NoReturn:
        error = NotSimulatedError(describe_error(message))
        self.fail(error)
        raise error

    # ---- The interface of asyncio ----

    def time(self) -> float:
        return self.now

    def call_soon(self: Any, callback: Any, *arguments: Any, context: Context | None = None) -> Any:
        handle = Handle(callback, arguments, self, context)
        self._ready.append(handle)
        return handle

    call_soon_threadsafe = call_soon

    def call_later(self, delay: float, callback: Any, *arguments: Any, context: Context | None = None) -> Any:
        return self._schedule(TimerHandle, delay, callback, arguments, context)

    def call_at(self, when: float, callback: Any, *arguments: Any, context: Context | None = None) -> Any:
        return self.call_later(when - self.now, callback, *arguments, context=context)

    def create_future(self: Any) -> asyncio.Future[Any]:
        return _Future(loop=self)

    def create_task(self: Any, coro: Any, **options: Any) -> asyncio.Task[Any]:
        task = _Task(coro, loop=self, **options)
        self.tasks[hash(task)] = task
        task.add_done_callback(lambda task: self._finished.append(self.tasks.pop(hash(task))))
        return task

    def run_until_complete(self: Any, future: Any) -> Any:
        if asyncio.current_task() is None:
            task = asyncio.ensure_future(future, loop=self)
            self.run_ready()
            if task.done():
                return task.result()
        self.refuse("run_until_complete() cannot wait here; await the coroutine in `async def start`")

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        self.default_exception_handler(context)
        if self._exception_handler:
            try:
                self._exception_handler(self, context)
            except Exception as error:  # noqa: BLE001
                self.log_error(error)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        # `run_ready` has logged the exception of a task. A user's handler may pass an exception on to this one.
        if "exception" in context and "future" not in context and context["exception"] is not self._last_handled:
            self._last_handled = context["exception"]
            self.log_error(context["exception"])

    def set_exception_handler(self, handler: Any) -> None:
        self._exception_handler = handler

    def get_exception_handler(self) -> Any:
        return self._exception_handler

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False

    def get_debug(self) -> bool:
        return False

    def _ignore(self, *arguments: Any, **named: Any) -> Any:
        """These have no meaning here: no signal arrives, and `next_timer` drops the cancelled timers."""

    add_signal_handler = remove_signal_handler = set_debug = _timer_handle_cancelled = _ignore
