"""Seeded randomness, for the command generator and for the machine."""

from __future__ import annotations

import os
import random
from functools import lru_cache
from itertools import accumulate
from typing import TYPE_CHECKING, TypeVar

from .patching import Substitute, replace_everywhere

if TYPE_CHECKING:
    from _typeshed import SupportsLenAndGetItem

T = TypeVar("T")

_WEIGHTS = (1, 4, 16)
_MAX_SKEWED_OPTIONS = 64


class Random(random.Random):
    """The generator that `command` draws from. `client` and `serial` identify the request.

    In about half of the runs, `choice` favours some positions for the whole run (swarm testing). That reaches
    states, such as a full or an empty queue, that uniform choices rarely do. Every option stays possible.
    """

    client = 0
    serial = 0
    _run_seed = 0

    def choice(self, seq: SupportsLenAndGetItem[T]) -> T:
        count = len(seq)
        weights = _cumulative_weights(self._run_seed, count) if 1 < count <= _MAX_SKEWED_OPTIONS else None
        if weights is None:
            return super().choice(seq)
        return seq[self.choices(range(count), cum_weights=weights)[0]]


def for_request(seed: int, run_seed: int, client: int, serial: int) -> Random:
    generator = Random(seed)
    generator.client, generator.serial, generator._run_seed = client, serial, run_seed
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
