"""Makes `time` and `datetime` show the clock of the current request.

The clock stands still during a call, unless the machine sleeps. C code other than SQLite still reads the real
clock, so the client does not declare `simulated_clock`.
"""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable
from datetime import UTC, date, datetime, tzinfo
from typing import Any

from .patching import Substitute, replace_everywhere, set_class_method

_SECOND = 1_000_000_000

# These wait for real events until a deadline, which a clock that stands still would never reach.
_REAL_TIME_PACKAGES = frozenset(
    "asyncio concurrent multiprocessing queue selectors socket ssl subprocess threading".split()
)

# SQLite keeps a pointer to its callback for the life of the process.
_SQLITE_CALLBACKS: list[object] = []


class Clock:
    def __init__(self) -> None:
        self._now = time.time_ns()
        self._asleep_until = 0
        self._counter_reads = 0

    def cover_sqlite(self) -> bool:
        """Extends the clock to SQLite, once that is loaded. Returns False if this build of Python prevents that."""
        if "_sqlite3" in sys.modules and not _SQLITE_CALLBACKS:
            try:
                from . import sqlite_clock

                _SQLITE_CALLBACKS.append(sqlite_clock.install(sys.modules["_sqlite3"], self._nanoseconds))
            except (ImportError, AttributeError, OSError):
                return False
        return True

    def set(self, now_ms: int) -> None:
        self._now = now_ms * 1_000_000
        self._counter_reads = 0

    def reset(self) -> None:
        """Forgets the sleeps of the previous replica."""
        self._asleep_until = 0

    def install(self) -> None:
        pairs: list[tuple[Any, Any]] = [
            (getattr(time, name), Substitute("time", name, _unless_waiting((getattr(time, name), function))))
            for name, function in self._time_functions().items()
        ]
        methods = (datetime, "now"), (datetime, "utcnow"), (datetime, "today"), (date, "today")
        originals = [getattr(owner, name) for owner, name in methods]
        self._patch_datetime()
        pairs += zip(originals, [getattr(owner, name) for owner, name in methods])
        replace_everywhere(pairs)

    def _nanoseconds(self) -> int:
        return max(self._now, self._asleep_until)

    def _seconds(self) -> float:
        return self._nanoseconds() / _SECOND

    def _counter(self) -> int:
        # Code that measures a rate divides by the difference of two readings.
        self._counter_reads += 1
        return self._nanoseconds() + 1000 * self._counter_reads

    def _time_functions(self) -> dict[str, Callable[..., Any]]:
        real = (time.sleep, time.localtime, time.gmtime, time.ctime, time.asctime, time.strftime)

        def sleep(seconds: float) -> None:
            if seconds < 0 or threading.current_thread() is not threading.main_thread():
                # A background loop would otherwise spin. The real function also rejects a negative length.
                return real[0](seconds)
            self._asleep_until = self._nanoseconds() + max(1, round(seconds * _SECOND))
            return real[0](0) if threading.active_count() > 1 else None

        def or_now(seconds: float | None) -> float:
            return self._seconds() if seconds is None else seconds

        return {
            "time": self._seconds,
            "time_ns": self._nanoseconds,
            "monotonic": self._seconds,
            "monotonic_ns": self._nanoseconds,
            "perf_counter": lambda: self._counter() / _SECOND,
            "perf_counter_ns": self._counter,
            "sleep": sleep,
            "localtime": lambda seconds=None: real[1](or_now(seconds)),
            "gmtime": lambda seconds=None: real[2](or_now(seconds)),
            "ctime": lambda seconds=None: real[3](or_now(seconds)),
            "asctime": lambda moment=None: real[4](moment or real[1](self._seconds())),
            "strftime": lambda pattern, moment=None: real[5](pattern, moment or real[1](self._seconds())),
        }

    def _patch_datetime(self) -> None:
        def now(cls: type[datetime], tz: tzinfo | None = None) -> datetime:
            return cls.fromtimestamp(self._seconds(), tz)

        def utcnow(cls: type[datetime]) -> datetime:
            return now(cls, UTC).replace(tzinfo=None)

        def today(cls: type[date]) -> date:
            return cls.fromtimestamp(self._seconds())

        set_class_method(datetime, now)
        set_class_method(datetime, utcnow)
        set_class_method(date, today)


def _unless_waiting(real_and_simulated: tuple[Callable[..., Any], Callable[..., Any]]) -> Callable[..., Any]:
    def dispatch(*arguments: Any) -> Any:
        real, simulated = real_and_simulated
        # Frame 1 is the `Substitute`. A thread that C code started may have no frame above it.
        caller = sys._getframe(1).f_back
        package = caller.f_globals.get("__name__", "").partition(".")[0] if caller else ""
        return (real if package in _REAL_TIME_PACKAGES else simulated)(*arguments)

    return dispatch
