"""Seeded randomness, for the command generator and for the machine."""

from __future__ import annotations

import builtins
import os
import random
import sys
from functools import lru_cache
from itertools import accumulate
from typing import TYPE_CHECKING, TypeVar

from .patching import Substitute, replace_everywhere

if TYPE_CHECKING:
    from _typeshed import SupportsLenAndGetItem

T = TypeVar("T")

_WEIGHTS = (1, 4, 16)
_MAX_SKEWED_OPTIONS = 64

# A run uses few values of each type, so that its commands interact. It takes pairs of neighbours, which are related.
_VALUES_PER_RUN = 4
_TEXTS = (
    *("", " ", "a ", "a", "A", "ab", "a/b", "a/", "a:b", "a,b", "a=b", "a b", "a\tb", "a\nb", "a\r\n", "a\0b"),
    *('"', "'", "\\", "%s", "<&>", "a.b", "null", "0", "01", "1", "10", "2"),
    *("\u00e9", "e\u0301", "\u65e5\u672c", "\U0001f30a"),
)
_BYTES = (b"", b"\0", b"\0\0", b"a\0", b"a", b"a\n", b"\r\n", b"\x7f", b"\x80", b"\xff", b"\xff" * 4, b"\xc3(")
_INTEGERS = (
    *(-1, 0, 1, 127, 128, 255, 256, 65_535, 65_536),
    *(2**31 - 1, 2**31, 2**32, 2**53, 2**53 + 1, 2**63 - 1, -(2**63)),
)
_FLOATS = (-0.0, 0.0, 1.0, 0.1, 0.1 + 0.2, -1 / 3, 16_777_217.0, 1e21, sys.float_info.max, 5e-324)
_LETTERS = bytes(ord("a") + byte % 26 for byte in range(256))


class Random(random.Random):
    """The generator that `command` draws from. `client` and `serial` identify the request.

    In about half of the runs, `choice` favours some positions for the whole run (swarm testing). That reaches
    states, such as a full or an empty queue, that uniform choices rarely do. Every option stays possible.
    """

    client = 0
    serial = 0
    upgrading = False
    """The version gate: true while some node still runs the old build. Draw only commands that you log then."""
    _run_seed = 0
    _value_size = 0

    def choice(self, seq: SupportsLenAndGetItem[T]) -> T:
        count = len(seq)
        weights = _cumulative_weights(self._run_seed, count) if 1 < count <= _MAX_SKEWED_OPTIONS else None
        if weights is None:
            return super().choice(seq)
        return seq[self.choices(range(count), cum_weights=weights)[0]]

    def text(self) -> str:
        """Draws an awkward string: empty, or with separators, quotes, control characters or other scripts.

        In a few runs it is large, up to just over 1 MiB.
        """
        return self._large_value().translate(_LETTERS).decode() or self._pick_for_run(_TEXTS)

    def bytes(self) -> builtins.bytes:
        """Like `text`, but the bytes need not be UTF-8."""
        return self._large_value() or self._pick_for_run(_BYTES)

    def integer(self) -> int:
        """Draws an integer at the edge of some type, such as 0, -1, 2^31 or 2^53 + 1."""
        return self._pick_for_run(_INTEGERS)

    def float(self) -> builtins.float:
        """Draws a finite number that loses digits or its sign in a careless encoding."""
        return self._pick_for_run(_FLOATS)

    def _large_value(self) -> builtins.bytes:
        """Makes at most one value of a command large, and not always the first. The others are empty."""
        if not self._value_size or self.randrange(3) == 0:
            return b""
        size, self._value_size = self._value_size, 0
        return self.randbytes(size)

    def _pick_for_run(self, values: tuple[T, ...]) -> T:
        pair, offset = divmod(self.randrange(_VALUES_PER_RUN), 2)
        return values[((self._run_seed >> 24 * pair) + offset) % len(values)]


def for_request(seed: int, run_seed: int, client: int, serial: int, value_size: int = 0) -> Random:
    generator = Random(seed)
    generator.client, generator.serial, generator._run_seed = client, serial, run_seed
    generator._value_size = value_size
    return generator


@lru_cache(maxsize=256)
def _cumulative_weights(run_seed: int, count: int) -> list[int] | None:
    if random.Random(run_seed).random() < 0.5:
        return None
    return list(accumulate(random.Random(f"{run_seed} {count}").choices(_WEIGHTS, k=count)))


def seed_globals(seed: int) -> None:
    # The offset keeps these numbers apart from those of the call's `Random`.
    random.seed(seed + 2**53)


def install() -> None:
    """Derives `os.urandom`, and so `uuid4` and `secrets`, from the global generator, so that failures replay."""
    replace_everywhere([(os.urandom, Substitute("os", "urandom", random.randbytes))])
