"""What a module provides to have a library measured."""

import json
import os
import re
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

ROOT = Path(__file__).resolve().parents[4]


@dataclass(frozen=True)
class Statements:
    run: int
    total: int

    @property
    def percent(self) -> int:
        """Rounded down, so that a share below the goal is never shown as reaching it."""
        return 100 * self.run // self.total


@dataclass(frozen=True)
class Reach:
    version: str
    # The files of the library's consensus code.
    files: dict[str, Statements]
    # Each public function, method and setting, and whether the adapter uses it.
    api: dict[str, bool]
    # The adapter's options that have one value in every run.
    fixed_options: list[str]


class Library(Protocol):
    @property
    def title(self) -> str:
        """The heading of its section in the report."""

    def measure(self, whitewater: Path, folder: Path) -> Reach:
        """Builds the adapter in the empty `folder`, and runs the default profile."""


def run_default_profile(command: list[str | Path], folder: Path, environment: Mapping[str, str]) -> list[str]:
    """Runs `command`, which ends in `test` and its options. Returns the options that have one value in every run."""
    test = subprocess.run(
        [*command, "--no-shrink", "--format", "json"], cwd=folder, env={**os.environ, **environment}, stdout=subprocess.PIPE, check=False
    )
    # A failure of the library does not spoil the measurement.
    if test.returncode not in (0, 1, 3):
        raise SystemExit(f"error: `whitewater test` exited with {test.returncode}")
    options: list[str] = []
    for gap in json.loads(test.stdout)["suite"]["not_tested"]:
        if listed := re.fullmatch(r"other values of (.*)", gap["what"]):
            options += listed[1].split(", ")
        options += re.findall(r"(\w+) is always", gap["remedy"])
    return sorted(options)
