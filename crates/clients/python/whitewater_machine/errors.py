"""Turns exceptions into the messages that Whitewater shows."""

from __future__ import annotations

import os
import traceback

_MAX_FRAMES = 5
_HIDDEN_PACKAGES = (__package__, "asyncio")


class UsageError(Exception):
    """The test is set up wrongly. The message gives the place, the cause and the remedy."""


def summary(error: BaseException) -> str:
    text = str(error)
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


def describe(error: BaseException) -> str:
    """Returns the message, then the user's frames from the innermost outwards."""
    if isinstance(error, UsageError):
        return str(error)
    frames = [
        f"  at {os.path.basename(frame.f_code.co_filename)}:{line} in {frame.f_code.co_name}"
        for frame, line in traceback.walk_tb(error.__traceback__)
        if frame.f_globals.get("__package__") not in _HIDDEN_PACKAGES
    ]
    return "\n".join([summary(error), *frames[::-1][:_MAX_FRAMES]])
