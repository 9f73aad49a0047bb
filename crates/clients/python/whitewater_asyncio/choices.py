"""Draws what a real machine leaves to chance. An option of the same name, set to 0, turns a choice off."""

from __future__ import annotations

import random
from collections.abc import Mapping

CHOICES = (
    "batched_arrivals",
    "early_failures",
    "eof_at_exit",
    "forced_timeouts",
    "late_threads",
    "split_writes",
)

# The kit cannot tell when the recovery check begins, so its delays must never overload a correct Raft.
_MAX_DELAY = 1 / 20
_REST_PER_DELAY = 5


class Choices:
    def __init__(self, seed: str, options: Mapping[str, int], delay_basis: float) -> None:
        self._seed = seed
        self._delay_basis = delay_basis
        # Each has a generator of its own, so that turning one off shifts neither the others nor the Raft's draws.
        self._generators: dict[str, random.Random | None] = {name: None for name in CHOICES if options.get(name, 1)}
        self._rests_until: dict[str, float] = {}

    def is_on(self, name: str) -> bool:
        return name in self._generators

    def draw(self, name: str) -> float:
        """Returns a number from 0 to 1 for a choice that is on."""
        generator = self._generators[name]
        if generator is None:
            generator = self._generators[name] = random.Random(f"{self._seed} {name}")
        return generator.random()

    def happens(self, name: str, probability: float) -> bool:
        return name in self._generators and self.draw(name) < probability

    def delay(self, name: str, probability: float, now: float) -> float:
        """Returns a short time in seconds, or 0."""
        if now < self._rests_until.get(name, 0) or not self.happens(name, probability):
            return 0
        delay = self.draw(name) * _MAX_DELAY * self._delay_basis
        self._rests_until[name] = now + _REST_PER_DELAY * delay
        return delay
