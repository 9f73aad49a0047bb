"""Measures whole commands: `fuzz` with shrinking, the speed of external programs, and reports of long runs.

    python3 commands.py WHITEWATER [--languages FOLDER] [--every N] [--only PART] [--report FILE]

Prints one line per measurement. To compare two releases, run it on each, with that release's folder of clients.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

HERE = Path(__file__).resolve().parent
CRATES = HERE.parent.parent
sys.path.insert(0, str(CRATES / "clients" / "python"))
from test_mistakes import MISTAKES

# The zoo, on which the shrinker was tuned, uses seeds up to 20,000.
FIRST_SEED = 500_001
SEEDS = 200
PROGRAM_SEEDS = 40
SPEED_SEEDS = {"C": 2_000, "Go": 2_000, "Python": 200}
GO_BUGS = {
    "the log is not compared in an election": ("isFree && isUpToDate", "isFree && (isUpToDate || true)"),
    "the vote is not stored": ("Record{Term: term, Vote: vote}", "Record{Term: term}"),
}
LONG_RUN_SECONDS = (150, 600)
LONG_RUN_COMMANDS = (["run", "-q"], ["report", "-o", "run.html"], ["why"], ["replay", "--exec", "g end; p; t"])


class Result(NamedTuple):
    """One campaign, and the size of its worst failure after shrinking."""

    name: str
    seconds: float
    before: int
    steps: int
    faults: int
    nodes: int


def fuzz(whitewater: Path, campaign: str, seeds: int, *arguments: str) -> tuple[float, Any]:
    """Returns the CPU time of a campaign, including that of its programs, and its report."""
    with tempfile.TemporaryDirectory() as folder:
        command = [str(whitewater), "fuzz", f"campaign/{campaign}", "--format", "json", "-q", *arguments]
        command += ["--seeds", f"{FIRST_SEED}..{FIRST_SEED + seeds - 1}"]
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        output = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False).stdout
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, json.loads(output)


def shrink(whitewater: Path, name: str, campaign: str, seeds: int, *arguments: str) -> list[Result]:
    """Returns nothing if no run fails."""
    seconds, report = fuzz(whitewater, campaign, seeds, *arguments)
    kinds = [kind for kind in report["kinds"] if kind.get("shrunk")]
    if not kinds:
        return []
    worst = min(kinds, key=lambda kind: (kind["property"] == "progress", kind["class"] != "outcome", kind["step"]))
    size = worst["shrunk"]["to"]
    result = Result(name, seconds, worst["shrunk"]["from"]["steps"], size["steps"], size["faults"], size["nodes"])
    print(json.dumps(result._asdict()), flush=True)
    return [result]


def built_in(whitewater: Path, every: int) -> list[Result]:
    zoo = json.loads((CRATES.parent / "reports" / "zoo.json").read_text(encoding="utf-8"))
    # `liveness` is judged over all seeds, and the other two campaigns are newer than some releases.
    bugs = [bug for bug in zoo["bugs"] if bug["bug"] and bug["campaign"] not in ("liveness", "combined", "aftermath")]
    runs = (shrink(whitewater, bug["bug"], bug["campaign"], SEEDS, "--bug", bug["bug"]) for bug in bugs[::every])
    return [result for run in runs for result in run]


def build(languages: Path, language: str, folder: Path, edit: tuple[str, str] = ("", "")) -> str:
    """Builds a language's example with one text replaced, and returns its command."""
    copy = Path(tempfile.mkdtemp(dir=folder), "source")
    shutil.copytree(languages / language.lower(), copy)
    source = copy / {"C": "example.c", "Go": "example/main.go", "Python": "raft.py"}[language]
    text = source.read_text(encoding="utf-8")
    if edit[0] not in text:
        raise SystemExit(f"{source.name} no longer contains {edit[0]!r}")
    source.write_text(text.replace(*edit), encoding="utf-8")
    if language == "Python":
        return f'"{sys.executable}" "{source}"'
    compiler = ["cc", "-O2", "-o", "program", source.name] if language == "C" else ["go", "build", "-o", "program"]
    subprocess.run(compiler, cwd=source.parent, check=True)
    return f'"{source.parent / "program"}"'


def build_java(languages: Path, folder: Path) -> str:
    """Builds the Java example, and returns the command that its project file has."""
    source, classes = languages / "java", folder / "classes"
    subprocess.run(["javac", "-sourcepath", source, "-d", classes, source / "Raft.java"], check=True)
    return f'java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "{classes}" Raft'


def programs(whitewater: Path, languages: Path, folder: Path, language: str) -> list[Result]:
    bugs = [(name, edit, tuple[str, ...]()) for name, edit in GO_BUGS.items()]
    if language == "Python":
        bugs = [(bug.name, (bug.right, bug.wrong), bug.options) for bug in MISTAKES]
    results = []
    for name, edit, options in bugs:
        program = build(languages, language, folder, edit)
        results += shrink(whitewater, name, "small", PROGRAM_SEEDS, "--program", program, *options)
    return results


def speed(whitewater: Path, languages: Path, folder: Path, language: str) -> str:
    seeds = SPEED_SEEDS[language]
    seconds, report = fuzz(whitewater, "small", seeds, "--program", build(languages, language, folder))
    if report["exit"] != 0:
        raise SystemExit(f"the {language} example failed")
    print(json.dumps({"name": language, "seeds_per_second": seeds / seconds}), flush=True)
    return f"| {language} example | {seeds:,} | {seeds / seconds:,.0f} |\n"


def goroutine_speeds(whitewater: Path, languages: Path, folder: Path) -> str:
    """Returns a row for the goroutine starter, and one for the same Raft behind net/rpc."""
    project = folder / "starter"
    subprocess.run([whitewater, "new", project.name, "--language", "go"], cwd=folder, check=True)
    subprocess.run(["go", "run", "whitewater/simbuild", "-o", "goroutines", "."], cwd=project, check=True)
    shutil.copytree(languages / "go/netrpc/example", project / "raft", dirs_exist_ok=True)
    flags = ["-o", "../net-rpc", "-client", "../whitewater", "-file", "whitewater_raft_test.go"]
    subprocess.run(["go", "run", "whitewater/simbuild", *flags], cwd=project / "raft", check=True)
    return step_costs(whitewater, SEEDS, {f"Go, {name}": f'"{project / name}"' for name in ("goroutines", "net-rpc")})


def asyncio_speeds(whitewater: Path, languages: Path) -> str:
    """Returns a row for the Python example, and one for that of the asyncio kit."""
    folder = (languages / "python").resolve()
    python = f'env "PYTHONPATH={folder}" "{sys.executable}"'
    commands = {f"Python, {file}": f'{python} "{folder / file}"' for file in ("raft.py", "aio/raft_check.py")}
    return step_costs(whitewater, SEEDS, commands)


def step_costs(whitewater: Path, seeds: int, commands: dict[str, str]) -> str:
    rows = ""
    for name, command in commands.items():
        seconds, report = fuzz(whitewater, "small", seeds, "--program", command)
        if report["exit"] != 0:
            raise SystemExit(f"{name} failed")
        steps = report["total"]["steps"]
        rows += f"| {name}: {seconds / steps * 1e6:.0f} µs per step | {seeds:,} | {seeds / seconds:,.0f} |\n"
    return rows


def default_profile(whitewater: Path, name: str, *arguments: str) -> str:
    """Returns a row with the size and the wall time of `whitewater test`."""
    with tempfile.TemporaryDirectory() as folder:
        command = [str(whitewater), "test", "--no-project", "--format", "json", "-q", *arguments]
        started_at = time.monotonic()
        output = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=True).stdout
        seconds = time.monotonic() - started_at
    totals = [scenario["total"] for scenario in json.loads(output)["scenarios"]]
    runs, steps = (sum(total[key] for total in totals) for key in ("runs", "steps"))
    return f"| {name} | {runs:,} | {steps:,} | {seconds:.1f} |\n"


def cost(command: list[str], folder: Path) -> tuple[float, float]:
    """Returns the CPU seconds and the peak megabytes of a command."""
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise SystemExit(f"{command} failed")
    bytes_per_unit = 1 if sys.platform == "darwin" else 1024
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * bytes_per_unit / 1e6


def long_run(whitewater: Path, folder: Path, run_for: int) -> str:
    """Returns a row for each command, with its cost relative to that of the plain run."""
    scenario = [str(HERE / "long-run.json"), "--set", f"run_for={run_for}s"]
    # The commands take turns, so that a change in the machine's load affects them alike.
    rounds = [[cost([str(whitewater), *command, *scenario], folder) for command in LONG_RUN_COMMANDS] for _ in range(3)]
    run_seconds, run_megabytes = min(costs[0] for costs in rounds)
    rows = ""
    for index, command in enumerate(LONG_RUN_COMMANDS):
        seconds, megabytes = min(costs[index] for costs in rounds)
        rows += f"| {run_for} s | `{command[0]}` | {seconds:.2f} | {seconds / run_seconds:.1f} "
        rows += f"| {megabytes:.0f} | {megabytes / run_megabytes:.1f} |\n"
    return rows


def summary(system: str, results: list[Result]) -> str:
    def spread(values: list[int]) -> str:
        ranked = sorted(values)
        return " / ".join(f"{ranked[math.ceil(len(ranked) * share) - 1]:,}" for share in (0.5, 0.9))

    seconds = statistics.geometric_mean(result.seconds for result in results)
    sizes = (spread([getattr(result, field) for result in results]) for field in Result._fields[2:])
    return f"| {system} | {len(results)} | {seconds:.2f} | {' | '.join(sizes)} |\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("whitewater", type=Path)
    parser.add_argument("--languages", type=Path, default=CRATES / "clients")
    parser.add_argument("--every", type=int, default=3, help="measure every Nth bug of the zoo")
    parser.add_argument("--only", choices=["built-in", "Python", "Go", "speed", "kits", "profile", "long"])
    parser.add_argument("--report", type=Path, help="write the tables to this file")
    arguments = parser.parse_args()
    whitewater, languages, shrinking, speeds = arguments.whitewater.resolve(), arguments.languages, "", ""
    with tempfile.TemporaryDirectory() as folder:
        if arguments.only in (None, "built-in"):
            shrinking += summary("built-in Raft", built_in(whitewater, arguments.every))
        for language in ("Python", "Go"):
            if arguments.only in (None, language):
                shrinking += summary(f"{language} example", programs(whitewater, languages, Path(folder), language))
        if arguments.only in (None, "speed"):
            speeds = "".join(speed(whitewater, languages, Path(folder), language) for language in SPEED_SEEDS)
        # Only on request, because it needs a newer Go than the rest.
        if arguments.only == "kits":
            speeds = goroutine_speeds(whitewater, languages, Path(folder)) + asyncio_speeds(whitewater, languages)
        profiles = ""
        if arguments.only in (None, "profile"):
            profiles = default_profile(whitewater, "built-in Raft")
            for language in SPEED_SEEDS:
                program = build(languages, language, Path(folder))
                profiles += default_profile(whitewater, f"{language} example", "--program", program)
            profiles += default_profile(whitewater, "Java starter", "--program", build_java(languages, Path(folder)))
        long_runs = ""
        if arguments.only in (None, "long"):
            long_runs = "".join(long_run(whitewater, Path(folder), run_for) for run_for in LONG_RUN_SECONDS)
    print(shrinking + speeds + profiles + long_runs, end="")
    if arguments.report:
        template = (HERE / "commands.md").read_text(encoding="utf-8")
        report = template.format(shrinking=shrinking, speeds=speeds, profiles=profiles, long_runs=long_runs)
        arguments.report.write_text(report, encoding="utf-8")


if __name__ == "__main__":
    main()
