"""Encodes snapshots. Unlike commands, they are never saved: only the programs under test write them."""

from __future__ import annotations

import pickle
from typing import Any

from .errors import UsageError, summary

# A fixed protocol lets the old and the new program of an upgrade use different versions of Python.
_PROTOCOL = 4


def encode(snapshot: object) -> bytes:
    try:
        return pickle.dumps(bytes(snapshot) if isinstance(snapshot, memoryview) else snapshot, _PROTOCOL)
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise UsageError(
            f"snapshot: {summary(error)}; return bytes, str, a picklable object, or a function that returns one"
        ) from None


def decode(data: bytes) -> Any:
    return pickle.loads(data)
