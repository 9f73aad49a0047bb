"""Times each feature through the interface that users call, and prints a section of reports/performance.md.

    python3 features.py WHITEWATER [WORD...]

With words, only the rows whose name has one of them are timed. To compare two releases, run it on each.
"""

from __future__ import annotations

import os
import resource
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
CLIENTS = HERE.parent.parent / "clients"
# Nothing was tuned on the seeds from here on.
SEED = 830_001
SHORT_RUN = f"leader-in-minority --seed {SEED}"
LONG_RUN = f"{shlex.quote(str(HERE / 'long-run.json'))} --seed {SEED}"
TEST = f"test -j 1 --first-seed {SEED}"
# A command is repeated until this much CPU time is spent, and the fastest round counts.
MIN_SECONDS = 2.0


class Feature(NamedTuple):
    name: str
    small: str
    large: str
    # A shell command that prepares the folder, and whose time does not count.
    setup: str = "true"
    exit_code: int = 0


def on_runs(name: str, command: str) -> Feature:
    return Feature(name, f"{command} {SHORT_RUN}", f"{command} {LONG_RUN}")


def on_seeds(name: str, command: str, small: int, large: int, exit_code: int = 0) -> Feature:
    small_command, large_command = (f"{command} --seeds {SEED}..{SEED + count - 1}" for count in (small, large))
    return Feature(f"{name}, {small:,} and {large:,} seeds", small_command, large_command, exit_code=exit_code)


def template(language: str, kit: str) -> str:
    return f"whitewater new project --language {language} --kit {kit} && cp -R project/. . && rm -R project"


def raft(name: str, setup: str, flags: str = "", small: str = f"run suite/reads --seed {SEED}") -> Feature:
    """The setup ends with the first command, which builds the project."""
    return Feature(name, f"{small} {flags}", f"{TEST} {flags}", f"{setup} && whitewater {small} {flags}")


def component(name: str, language: str, kit: str) -> Feature:
    return raft(f"{name} in {language}", template(language.lower(), kit), small="check")


def example(folder: str) -> str:
    return f"cp -R {shlex.quote(str(CLIENTS / folder))}/. ."


C_EXAMPLE = f"{example('c')} && cc -O2 -o example example.c"
HASHICORP_KIT = template("go", "hashicorp") + " && sh build.sh"
HISTORIES = f"whitewater run {SHORT_RUN} --history short.ndjson && whitewater run {LONG_RUN} --history long.ndjson"
SHARD = f"whitewater {TEST} --system whitewater --shard"
SHARDS = f"""for shard in $(seq 16); do {SHARD} $shard/16 --report-dir many/$shard; done
for shard in 1 2; do {SHARD} $shard/2 --budget 3000000 --report-dir few/$shard; done"""

FEATURES = [
    on_runs("`run`", "run"),
    on_runs("`why`", "why"),
    on_runs("`report`", "report -o run.html"),
    on_runs("the debugger, to the end and ten steps back", f"replay --exec 'g end; p{'; rs; p' * 10}'"),
    on_runs("`export ndjson`", "export ndjson -o run.ndjson"),
    on_runs("`export chrome-trace`", "export chrome-trace -o run.json"),
    on_runs("`export svg`", "export svg -o run.svg"),
    on_runs("`export mermaid`", "export mermaid -o run.mermaid"),
    Feature("`judge`", "judge short.ndjson", "judge long.ndjson", HISTORIES),
    on_seeds("`fuzz campaign/default`", "fuzz campaign/default -j 1", 100, 10_000),
    on_seeds("the same with a bug to shrink", "fuzz campaign/default -j 1 --bug forgets-vote", 200, 10_000, 1),
    on_seeds("`run --vary`", "run partial-partition -j 1 --vary pre_vote=false,true", 20, 2_000),
    Feature("`explore`, 1 and 2 timeouts", "explore -j 1 --timeouts 1", "explore -j 1 --timeouts 2"),
    Feature("`merge`, 2 and 16 shards", "merge few", "merge many", SHARDS),
    raft("the built-in Raft", "true", "--system whitewater"),
    raft("the C example", C_EXAMPLE, "--program ./example"),
    raft("an upgrade of the C example", C_EXAMPLE, "--program ./example --old-program ./example"),
    raft("the Python example", example("python"), "--program 'python3 raft.py'"),
    raft("the Go template", template("go", "raft")),
    raft("the Java template", template("java", "raft")),
    raft("the asyncio kit", example("python"), "--program 'env PYTHONPATH=. python3 aio/raft_check.py'"),
    # Its known failures are counted for the default seeds.
    Feature("the hashicorp kit", "run election/first-leader", "test -j 1", HASHICORP_KIT),
    Feature(
        "the Rust template, under Cargo",
        f"cargo run -- run suite/reads --seed {SEED}",
        "cargo test",
        template("rust", "raft") + " && cargo build && cargo test --no-run",
    ),
    *(component("a state machine", language, "machine") for language in ("Python", "Go", "Java", "Rust")),
    *(component("a log store", language, "store") for language in ("Python", "Go", "Rust")),
]


def cpu_seconds(script: str, folder: str, exit_code: int) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    result = subprocess.run(script, shell=True, cwd=folder, capture_output=True, text=True, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if result.returncode != exit_code:
        raise SystemExit(f"`{script}` exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def fastest(command: str, folder: str, exit_code: int) -> float:
    program = "" if command.startswith("cargo ") else "whitewater"
    rounds: list[float] = []
    while sum(rounds) < MIN_SECONDS:
        # An earlier round's report and regressions would be more work for the next.
        rounds.append(cpu_seconds(f"rm -rf reports whitewater-regressions; {program} {command}", folder, exit_code))
    return min(rounds)


def main() -> None:
    whitewater, words = Path(sys.argv[1]).resolve(), sys.argv[2:]
    os.environ["PATH"] = f"{whitewater.parent}{os.pathsep}{os.environ['PATH']}"
    print((HERE / "features.md").read_text(encoding="utf-8"), end="")
    for feature in FEATURES:
        if words and not any(word in feature.name for word in words):
            continue
        with tempfile.TemporaryDirectory() as folder:
            cpu_seconds(feature.setup, folder, 0)
            small, large = (fastest(command, folder, feature.exit_code) for command in (feature.small, feature.large))
        print(f"| {feature.name} | {small:.2f} | {large:.2f} |", flush=True)


if __name__ == "__main__":
    main()
