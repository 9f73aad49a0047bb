"""Calls the user's functions, whatever parameters they take, and whether or not they are async."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from .errors import UsageError

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop


def required_parameters(function: Callable[..., Any]) -> list[str]:
    """Returns the parameters without a default, and one named `env` even if it has a default."""
    return [p.name for p in _parameters(function) if p.default is p.empty or p.name == "env"]


def _parameters(function: Callable[..., Any]) -> list[inspect.Parameter]:
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:
        # Some built-in functions have no signature.
        return []
    return [p for p in parameters if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]


def _entry_field(name: str) -> str | None:
    if name in ("index", "idx") or name.endswith(("_index", "_idx")):
        return "index"
    return name if name in ("term", "time_ms") else None


@lru_cache(maxsize=64)
def _plan(function: Callable[..., Any], bound: int, place: str) -> list[tuple[str | None, str | None]]:
    """Returns each argument's keyword, if it needs one, and the entry's field, or None for the payload."""
    plan: list[tuple[str | None, str | None]] = []
    has_payload = False
    for parameter in _parameters(function)[bound:]:
        field = _entry_field(parameter.name)
        if field is None and has_payload:
            if parameter.default is not parameter.empty:
                continue
            raise UsageError(
                f"{place}: cannot supply the parameter `{parameter.name}`; "
                f"name it index or term, or pass {place}=lambda machine, data, index: ... to serve"
            )
        plan.append((parameter.name if has_payload and parameter.kind != parameter.POSITIONAL_ONLY else None, field))
        has_payload |= field is None
    return plan if has_payload else [*plan, (None, None)]


def with_entry(place: str, function: Callable[..., Any], first: list[Any], payload: Any, entry: dict[str, Any]) -> Any:
    """Calls `function` with `first`, the payload, and the entry's fields for which it has parameters."""
    is_method = inspect.ismethod(function)
    arguments, named = list(first), {}
    # The plan is cached by the plain function, because a bound method would keep its replica alive.
    for keyword, field in _plan(getattr(function, "__func__", function), len(first) + is_method, place):
        value = payload if field is None else entry.get(field)
        if keyword is None:
            arguments.append(value)
        else:
            named[keyword] = value
    return function(*arguments, **named)


class Runner:
    """Runs coroutines on one event loop, which is created only if the program uses asyncio."""

    def __init__(self) -> None:
        self._loop: AbstractEventLoop | None = None
        if "asyncio" in sys.modules:
            # A machine's constructor may ask for the current loop, and asyncio does not create one.
            self._event_loop()

    def finish(self, value: Any) -> Any:
        return self._event_loop().run_until_complete(value) if hasattr(type(value), "__await__") else value

    def cancel_tasks(self) -> None:
        """Ends the background tasks of a replica that is discarded."""
        if self._loop is None:
            return
        import asyncio

        if tasks := asyncio.all_tasks(self._loop):
            for task in tasks:
                task.cancel()
            self.finish(asyncio.gather(*tasks, return_exceptions=True))

    def _event_loop(self) -> AbstractEventLoop:
        if self._loop is None:
            import asyncio

            self._loop = asyncio.new_event_loop()
            asyncio.set_event_loop(self._loop)
        return self._loop
