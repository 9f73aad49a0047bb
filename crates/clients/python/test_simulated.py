"""Tests of the simulated clock and randomness."""

from __future__ import annotations

import time
import unittest
from types import ModuleType
from typing import Any

import simulated

IMPORTS = "import time, random as rng; from time import monotonic as clock; from random import uniform"


class Probe(simulated.SimulatedNode):
    """Evaluates expressions inside a module that uses the simulated clock and randomness."""

    def __init__(self, seed: int = 1, now: int = 0, imports: str = IMPORTS) -> None:
        settings = {"node": 1, "voters": 1, "heartbeat": 1, "election_timeout": [2, 3], "options": {}}
        super().__init__({**settings, "luck": seed, "now": now, "term": 0, "log": []})
        self.library = ModuleType("library")
        exec(imports, vars(self.library))  # noqa: S102
        simulated.install(self.library)

    def request(self, command: str, read_only: bool) -> None:
        self.result = eval(command, vars(self.library))

    def at(self, seconds: int, expression: str) -> Any:
        self._step("request", {"now": seconds * simulated.SECOND, "command": expression, "read_only": False})
        return self.result


class Tests(unittest.TestCase):
    def test_only_the_library_reads_the_simulated_clock(self) -> None:
        real = time.monotonic
        self.assertEqual(Probe().at(3, "clock(), time.perf_counter(), time.time()"), (3, 3, 1_700_000_003))
        self.assertIs(time.monotonic, real)

    def test_lazy_imports_equal_eager_ones(self) -> None:
        readings = "clock(), time.time(), rng.random(), uniform(0, 1)"
        lazy = Probe(imports=f"lazy import absent; lazy {IMPORTS.replace('; ', '; lazy ')}")
        self.assertEqual(lazy.at(3, readings), Probe().at(3, readings))

    def test_sleep_advances_one_clock_without_drift(self) -> None:
        node = Probe()
        self.assertEqual(node.at(1, "time.sleep(5) or clock()"), 6)
        self.assertEqual(Probe().at(2, "clock()"), 2)
        self.assertEqual([node.at(2, "clock()"), node.at(7, "clock()")], [6, 7])

    def test_random_numbers_depend_only_on_the_seed_and_start_time(self) -> None:
        for draw in "uniform(0, 1)", "rng.seed() or rng.random()", "rng.SystemRandom().random()":
            first = Probe().at(1, draw)
            self.assertEqual(first, Probe().at(1, draw))
            self.assertNotEqual(first, Probe(seed=2).at(1, draw))
            self.assertNotEqual(first, Probe(now=5).at(1, draw))

    def test_misuse_is_an_error(self) -> None:
        node = Probe()
        node.at(1, "clock()")
        self.assertRaisesRegex(RuntimeError, "outside an event", node.library.clock)
        self.assertRaisesRegex(ValueError, "pass the submodule", simulated.install, ModuleType("package"))


if __name__ == "__main__":
    unittest.main()
