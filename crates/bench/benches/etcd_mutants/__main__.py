"""Gives a random sample of mechanical mutants of etcd's raft to `whitewater test` and to the library's own tests."""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
GO_CLIENT = HERE.parents[2] / "clients/go"
LIBRARY = "go.etcd.io/raft/v3"
FILES = [
    "raft.go", "log.go", "log_unstable.go", "read_only.go", "tracker/inflights.go", "tracker/progress.go", "tracker/tracker.go",
    "confchange/confchange.go", "confchange/restore.go",
]
# A mutant may loop, and allocate all the while.
LIMITS = ["sh", "-c", 'ulimit -d 4000000; exec "$@"', "sh"]

INTRODUCTION = """\
# Mechanical mutants of etcd's raft

A program changes `go.etcd.io/raft/v3` {version} in one place: it deletes a statement, makes a condition true or false, moves the boundary
of a comparison, or drops a `+ 1` or a `- 1`. It leaves logging and assertions alone. Of {total:,} such edits in the
elections, the log, reads, flow control and membership, {count} were drawn with seed {seed}.

Each goes to the library's own tests, and to `whitewater test --fail-fast` with the default profile, the
[adapter](../crates/whitewater/docs/kits/etcd-raft.md)'s known failures, and a baseline of the unchanged library. `make mutants` writes this page.

| | etcd's tests fail | etcd's tests pass |
|---|--:|--:|
| Whitewater fails | {both} | {ours} |
| Whitewater passes | {theirs} | {neither} |

The blind result for seed 1 was 92 of 150, against 121 for etcd's tests. Two more fail because the adapter also proposes membership changes too early.
[Another report](reach.md#etcds-raft) has the share of these files that the default profile runs.
"""


@dataclass(frozen=True)
class Result:
    name: str
    fails_own_tests: bool
    # The heading of Whitewater's failure, or None after a pass.
    failure: str | None
    # Whether the edit changes a value or skips a statement in any run.
    is_reached: bool = True


def run(folder: Path, *command: str | Path) -> str:
    return subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout


def prepare(folder: Path, whitewater: Path) -> tuple[str, list[str]]:
    """Builds the library's tests and the adapter with every mutant, and returns the version and the mutants."""
    shutil.copytree(GO_CLIENT / "etcd", folder / "etcd", ignore=shutil.ignore_patterns("reports", "whitewater-*"))
    shutil.copytree(GO_CLIENT / "whitewater", folder / "whitewater")
    adapter, library = folder / "etcd", folder / "library"
    run(adapter, "go", "mod", "download", LIBRARY)
    version, source = run(adapter, "go", "list", "-m", "-f", "{{.Version}} {{.Dir}}", LIBRARY).strip().split(" ", 1)
    shutil.copytree(source, library)
    run(folder, "chmod", "-R", "u+w", library)
    shutil.copytree(HERE / "instrument/mutant", library / "mutant")
    run(HERE / "instrument", "go", "build", "-o", folder / "instrument", ".")
    names = run(library, folder / "instrument", f"{LIBRARY}/mutant", *FILES).splitlines()
    run(library, "go", "test", "-c", "-vet=off", "-o", f"{folder}/tests/", "./...")
    run(adapter, "go", "mod", "edit", f"-replace={LIBRARY}={library}")
    run(adapter, whitewater, "test", "--record-baseline")
    return version.removeprefix("v"), names


def try_mutant(folder: Path, whitewater: Path, number: int, name: str) -> Result:
    """Number 0 is the unchanged library. It must be tried first, because it lists the mutants that the suite reaches."""
    reached = folder / "reached.txt"

    def attempt(place: Path, *command: str | Path, listing: Path | None = None) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "MUTANT": str(number), "REACHED": str(listing or ""), "NO_COLOR": "1"}
        return subprocess.run([*LIMITS, *command], cwd=place, env=environment, capture_output=True, errors="replace", check=False)

    fails_own_tests = any(
        attempt(folder / "library" / ("" if test.stem == "raft" else test.stem), test, "-test.failfast", "-test.timeout=20s").returncode
        for test in sorted((folder / "tests").iterdir())
    )
    # Runs are deterministic, so these would repeat those of the unchanged library.
    if number and str(number) not in reached.read_text().split():
        return Result(name, fails_own_tests, None, is_reached=False)
    # A failure saves regressions, which the next mutant must not run.
    project = folder / f"mutant-{number}"
    project.mkdir()
    for file in ["whitewater.toml", "whitewater-baseline.json"]:
        shutil.copy(folder / "etcd" / file, project)
    (project / "etcd-raft").symlink_to(folder / "etcd/etcd-raft")
    test = attempt(project, whitewater, "test", "--no-build", "--fail-fast", "--no-shrink", "-j", "1", listing=None if number else reached)
    shutil.rmtree(project)
    if "error: the program exited" in test.stderr:
        return Result(name, fails_own_tests, "the program exited at its start")
    if test.returncode not in (0, 1, 3, 6):
        raise RuntimeError(f"exit {test.returncode}: {name}\n{test.stdout}{test.stderr}")
    headings = re.findall(r"^FAIL (.*)", test.stdout, re.MULTILINE) or test.stdout.splitlines()
    result = Result(name, fails_own_tests, headings[-1] if test.returncode else None)
    print(number, result, file=sys.stderr)
    return result


def read_labels() -> dict[str, str]:
    """Returns the label of each listed mutant. A label is followed by its mutants, which are indented."""
    labels = {}
    label = ""
    for line in (HERE / "survivors.txt").read_text().splitlines():
        if line.startswith("  "):
            labels[line.strip()] = label
        elif line and not line.startswith("#"):
            label = line
    return labels


def render(results: list[Result], version: str, total: int, seed: int) -> str:
    counts = Counter((result.failure is not None, result.fails_own_tests) for result in results)
    lines = [
        INTRODUCTION.format(
            version=version, total=total, count=len(results), seed=seed,
            both=counts[True, True], ours=counts[True, False], theirs=counts[False, True], neither=counts[False, False],
        ),
        "## Only Whitewater fails",
        "",
        *(f"- `{result.name}`: {result.failure}" for result in results if result.failure and not result.fails_own_tests),
        "",
        "## Whitewater passes",
        "",
        "The groups are model-labelled. A star marks the mutants that fail etcd's tests.",
    ]
    labels = read_labels()
    groups: dict[str, list[Result]] = {}
    for result in results:
        if result.failure is None:
            default = "Not examined." if result.is_reached else "No run reaches the edit, or it changes no value. Most are in checks of arguments and invariants."
            groups.setdefault(labels.get(result.name, default), []).append(result)
    for label, members in sorted(groups.items()):
        lines += ["", label, "", *(f"- `{result.name}`{' *' if result.fails_own_tests else ''}" for result in members)]
    return "\n".join(lines) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("whitewater", type=Path, help="the command to test")
    parser.add_argument("--report", type=Path, required=True, help="write the report to this file")
    parser.add_argument("--count", type=int, default=150, help="the size of the sample")
    parser.add_argument("--seed", type=int, default=1, help="selects the sample")
    arguments = parser.parse_args()
    whitewater = arguments.whitewater.resolve()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        version, names = prepare(folder, whitewater)
        control = try_mutant(folder, whitewater, 0, "the unchanged library")
        if control.failure or control.fails_own_tests:
            sys.exit(f"the control fails: {control}")
        numbers = sorted(random.Random(arguments.seed).sample(range(1, len(names) + 1), arguments.count))
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            results = list(pool.map(lambda number: try_mutant(folder, whitewater, number, names[number - 1]), numbers))
    arguments.report.write_text(render(results, version, len(names), arguments.seed))


if __name__ == "__main__":
    main()
