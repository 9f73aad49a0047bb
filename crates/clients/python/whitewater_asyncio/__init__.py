"""Tests a Raft that uses asyncio, with its source unchanged. See `whitewater manual asyncio`.

Write an `Adapter`, and pass it to `whitewater_testing.assert_asyncio_raft` in a test, or to `serve` in a script.
"""

from .adapter import Adapter
from .server import serve
from .state import State

__all__ = ["Adapter", "State", "serve"]
