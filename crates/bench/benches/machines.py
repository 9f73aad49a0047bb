"""Measures state machine tests on the projects that `whitewater new` writes, and prints a report in Markdown.

Usage: machines.py path/to/whitewater
"""

from __future__ import annotations

import json
import os
import platform
import resource
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

REPEATS = 5
STEPS_PER_RUN = 450
SMALL_STATE, LARGE_STATE = 1_000, 10_000


@dataclass(frozen=True)
class Language:
    name: str
    build: str
    machine: str
    runs: int
    # The edit that makes a new replica start with as many entries as PRELOAD says.
    file: str
    old: str
    new: str


LANGUAGES = [
    Language(
        "rust",
        "cargo build --quiet --release --target-dir target",
        "target/release/rust",
        20_000,
        "src/main.rs",
        "Self::default()",
        'let count = std::env::var("PRELOAD").map_or(0, |count| count.parse().unwrap());'
        "Self { open: (1..=count).map(|id| (id, id.to_string())).collect(), last_id: count }",
    ),
    Language(
        "go",
        "rm -f go.mod && sh build.sh",
        "./machine.test -test.run=TestMachine",
        2_000,
        "fsm.go",
        "func newFSM() *fsm { return &fsm{values: map[string]string{}} }",
        "func newFSM() *fsm { f := &fsm{values: map[string]string{}};"
        'for i := range preload { key := fmt.Sprint(i); f.values[key] = key }; return f }',
    ),
    Language(
        "python",
        "true",
        "python3 machine_check.py",
        1_000,
        "bank.py",
        "self.balances: dict[str, int] = {}",
        'self.balances = {str(i): 0 for i in range(int(__import__("os").environ["PRELOAD"]))}',
    ),
]

GO_PRELOAD = 'package store\nimport ("os"; "strconv")\nvar preload, _ = strconv.Atoi(os.Getenv("PRELOAD"))\n'


def create_project(whitewater: str, language: Language, parent: Path) -> Path:
    new = [whitewater, "new", language.name, "--language", language.name, "--kit", "machine"]
    subprocess.run(new, cwd=parent, check=True, stdout=subprocess.DEVNULL)
    folder = parent / language.name
    source = folder / language.file
    if language.old not in source.read_text():
        sys.exit(f"{language.file} no longer contains `{language.old}`; update {__file__}")
    source.write_text(source.read_text().replace(language.old, language.new))
    if language.name == "go":
        (folder / "preload.go").write_text(GO_PRELOAD)
    subprocess.run(language.build, shell=True, cwd=folder, check=True, stdout=sys.stderr)
    return folder


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def cpu_seconds(whitewater: str, language: Language, folder: Path, runs: int, preload: int) -> float:
    """The CPU time of one passing test, for the command and the machine together."""
    command = [whitewater, "test", "--no-project", "--machine", language.machine, "--only", "replicas", "-q", "-j", "1"]
    command += ["--budget", str(runs * STEPS_PER_RUN), "--format", "json"]
    before = children_cpu_seconds()
    env = {**os.environ, "PRELOAD": str(preload)}
    output = subprocess.run(command, cwd=folder, env=env, check=True, stdout=subprocess.PIPE).stdout
    if json.loads(output)["result"]["runs"]["passed"] != runs:
        sys.exit(f"{language.name}: expected {runs} passing runs")
    return children_cpu_seconds() - before


def measure(whitewater: str, language: Language, folder: Path) -> str:
    speeds, ratios = [], []
    for _ in range(REPEATS):
        speeds.append(language.runs / cpu_seconds(whitewater, language, folder, language.runs, 0))
        small, large = (cpu_seconds(whitewater, language, folder, 20, size) for size in (SMALL_STATE, LARGE_STATE))
        ratios.append(large / small)
    speed = f"{statistics.median(speeds):,.0f} ({min(speeds):,.0f} to {max(speeds):,.0f})"
    return f"| {language.name.capitalize()} | {language.runs:,} | {speed} | {statistics.median(ratios):.1f} |"


def main() -> None:
    whitewater = str(Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory() as parent:
        rows = [measure(whitewater, item, create_project(whitewater, item, Path(parent))) for item in LANGUAGES]
    table = "\n".join(rows)
    print(f"""# State machine tests

`make bench-machines` runs `whitewater test -j 1` on the small machines that `whitewater new --kit machine` writes.
The CPU time is that of the command and the machine together, including their start. The Rust machine is a release build,
and the Go machine uses the deterministic runtime. Each figure is the median of {REPEATS} measurements, with the range in
brackets, on {os.cpu_count()} cores of {platform.machine()}.

The last column is the CPU time of 20 runs with {LARGE_STATE:,} preloaded entries, divided by that with {SMALL_STATE:,}.

| language | runs | runs per CPU second | cost of 10 times the state |
|---|--:|--:|--:|
{table}""")


if __name__ == "__main__":
    main()
