"""Encodes commands as Python literals.

Saved commands come from files that others may have written, so decoding builds plain data and runs nothing else.
"""

from __future__ import annotations

import ast
import math
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from functools import lru_cache
from typing import Any
from uuid import UUID

from .errors import UsageError, summary

_CONSTRUCTORS: dict[str, Callable[..., object]] = {
    "float": float,
    "set": set,
    "frozenset": frozenset,
    "frozendict": frozendict,
    "bytearray": bytearray.fromhex,
    "Decimal": Decimal,
    "UUID": UUID,
    "date": date.fromisoformat,
    "time": time.fromisoformat,
    "datetime": datetime.fromisoformat,
    "timedelta": timedelta,
}


def encode(value: Any) -> str:
    """Returns text from which `decode` builds an equal value of the same types."""
    kind = type(value)
    if kind is int:
        # Python limits the length of decimal numbers.
        return repr(value) if value.bit_length() < 2000 else hex(value)
    if value is None or kind in (bool, str, bytes) or (kind is float and math.isfinite(value)):
        return repr(value)
    if kind is dict:
        return "{" + ", ".join(f"{encode(key)}: {encode(item)}" for key, item in value.items()) + "}"
    if kind is list:
        return "[" + ", ".join(map(encode, value)) + "]"
    if kind is tuple:
        return "(" + ", ".join(map(encode, value)) + (",)" if len(value) == 1 else ")")
    if kind in (set, frozenset):
        members = "{" + ", ".join(sorted(map(encode, value))) + "}" if value else ""
        return members if members and kind is set else f"{kind.__name__}({members})"
    return f"{kind.__name__}({_arguments(value)})"


def _arguments(value: Any) -> str:
    kind = type(value)
    if kind in (float, Decimal, UUID):
        return repr(str(value))
    if kind is frozendict:
        return encode(dict(value))
    if kind is bytearray:
        return repr(value.hex())
    if kind is timedelta:
        return f"{value.days}, {value.seconds}, {value.microseconds}"
    # ISO 8601 keeps an offset, but not the rules of a named zone.
    if kind is date or (kind in (datetime, time) and isinstance(value.tzinfo, (timezone, type(None)))):
        return repr(value.isoformat())
    raise UsageError(
        f"command: {kind.__name__} is not plain data; return bytes, str, numbers, lists, tuples, sets or dicts, "
        "and build the object in apply=lambda machine, command: ..."
    )


def decode(data: bytes) -> Any:
    """Returns a new copy of the command."""
    try:
        return _build(_parse(data))
    except (SyntaxError, ValueError, TypeError, ArithmeticError, AttributeError, RecursionError) as error:
        raise UsageError(
            f"cannot read the command {data[:60]!r}: {summary(error)}; "
            "if it is from a saved failure of another program, delete that file"
        ) from None


@lru_cache(maxsize=1024)
def _parse(data: bytes) -> ast.expr:
    return ast.parse(data.decode(), "command", "eval").body


def _build(node: ast.expr | None) -> Any:
    if isinstance(node, ast.Constant):
        return node.value
    if isinstance(node, ast.Dict):
        return {_build(key): _build(value) for key, value in zip(node.keys, node.values)}
    if isinstance(node, (ast.List, ast.Tuple, ast.Set)):
        items = [_build(item) for item in node.elts]
        return items if isinstance(node, ast.List) else tuple(items) if isinstance(node, ast.Tuple) else set(items)
    if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.USub):
        return -_build(node.operand)
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in _CONSTRUCTORS:
        return _CONSTRUCTORS[node.func.id](*map(_build, node.args))
    raise ValueError("it is not plain data")
