"""Turns exceptions into the messages that Whitewater shows."""

from __future__ import annotations

import os
import sysconfig
import traceback

_MAX_FRAMES = 5


class UsageError(Exception):
    """The test is set up wrongly. The message gives the place, the cause and the remedy."""


def describe(error: BaseException) -> str:
    """Returns the message, then the user's frames from the innermost outwards."""
    if isinstance(error, UsageError):
        return str(error)
    text = str(error)
    summary = f"{type(error).__name__}: {text}" if text else type(error).__name__
    frames = [
        f"  at {os.path.basename(frame.f_code.co_filename)}:{line} in {frame.f_code.co_name}"
        for frame, line in traceback.walk_tb(error.__traceback__)
        if frame.f_globals.get("__package__") != __package__ and not _is_standard(frame.f_code.co_filename)
    ]
    return "\n".join([summary, *frames[::-1][:_MAX_FRAMES]])


def _is_standard(path: str) -> bool:
    # Installed packages can be inside the standard library's folder, and the store may be one of them.
    return path.startswith(("<frozen ", sysconfig.get_path("stdlib") + os.sep)) and "site-packages" not in path
