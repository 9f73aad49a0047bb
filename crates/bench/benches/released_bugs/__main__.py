"""Tests the releases that have the bugs of bugs.toml. Exits with 1 unless each bug that has a `failure` is found."""

import argparse
import subprocess
import sys
from pathlib import Path

import tomllib
from build import build
from record import SHORT_BUDGET, Bug, Trials, render
from trial import run_trial


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="for each release's command, output and capsules")
    parser.add_argument("--report", type=Path, required=True, help="write the report to this file")
    arguments = parser.parse_args()
    folder = arguments.folder.resolve()
    bugs = [Bug(**fields) for fields in tomllib.loads(Path(__file__).with_name("bugs.toml").read_text())["bug"]]
    releases = {(bug.library, bug.release) for bug in bugs} | {(bug.library, bug.fixed_in) for bug in bugs if bug.failure}
    trials: Trials = {}
    short_trials: Trials = {}
    for library, version in sorted(releases):
        print(f"testing {library} {version}", file=sys.stderr)
        try:
            command = build(library, version, folder)
        except subprocess.CalledProcessError:
            print(f"skipped: the adapter does not build with {library} {version}", file=sys.stderr)
            continue
        trials[library, version] = run_trial(command, library, folder / "runs" / command.name)
        print(f"  {trials[library, version].cpu_seconds:.0f} CPU seconds", file=sys.stderr)
        if any(bug.failure and (bug.library, bug.release) == (library, version) for bug in bugs):
            short_trials[library, version] = run_trial(command, library, folder / "short-runs" / command.name, "--budget", str(SHORT_BUDGET))
    arguments.report.write_text(render(bugs, trials, short_trials))
    lost = [bug for bug in bugs if bug.failure and bug.result(trials) != "found"]
    for bug in lost:
        print(f"no longer found: {bug.title}")
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main())
