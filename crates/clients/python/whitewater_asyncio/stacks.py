"""Finds the places in the user's code where tasks are blocked, or have failed."""

from __future__ import annotations

import asyncio
import os
import sys
import traceback
from collections import Counter
from collections.abc import Iterable
from types import FrameType
from typing import Any

_STANDARD_LIBRARY = os.path.dirname(os.__file__)
# By the function that the user's code awaits, the most suspicious first.
_WAITS = {
    "a lock": ("acquire", "__aenter__"),
    "room in a queue": ("put",),
    "a connection": ("open_connection", "create_connection"),
    "a reply": ("call",),
    "a future": (),
    "data": ("read", "readline", "readexactly", "readuntil", "__anext__"),
    "an event": ("wait", "wait_for"),
    "a queue": ("get", "join"),
    "clients": ("serve_forever",),
    "a timer": ("sleep",),
}


def blocked_tasks(tasks: Iterable[asyncio.Task[Any]]) -> list[str]:
    places: Counter[tuple[str, str]] = Counter()
    for task in tasks:
        place = awaited = ""
        coroutine: Any = task.get_coro()
        while frame := getattr(coroutine, "cr_frame", None):
            if _is_users(frame):
                place, awaited = _place(frame, frame.f_lineno), ""
            else:
                awaited = awaited or frame.f_code.co_name
            coroutine = coroutine.cr_await
        if place:
            places[next((wait for wait, names in _WAITS.items() if awaited in names), "a future"), place] += 1
    ranked = sorted(places.items(), key=lambda item: (list(_WAITS).index(item[0][0]), item))
    return [f"{n} {'task waits' if n == 1 else 'tasks wait'} for {wait} in {place}" for (wait, place), n in ranked]


def describe_error(error: BaseException | str) -> str:
    """Adds the place of an exception or, to a message, that of the current call."""
    if isinstance(error, str):
        text, frames = error, list(traceback.walk_stack(sys._getframe()))
    else:
        text, frames = f"uncaught {type(error).__name__}: {error}", list(traceback.walk_tb(error.__traceback__))[::-1]
    return next((f"{_place(frame, line)}: {text}" for frame, line in frames if _is_users(frame)), text)


def _is_users(frame: FrameType) -> bool:
    file = frame.f_code.co_filename
    is_standard = file.startswith((_STANDARD_LIBRARY, "<frozen")) and "-packages" not in file
    return not is_standard and not frame.f_globals.get("__name__", "").startswith("whitewater")


def _place(frame: FrameType, line: int) -> str:
    return f"{frame.f_code.co_name} ({os.path.basename(frame.f_code.co_filename)}:{line})"
