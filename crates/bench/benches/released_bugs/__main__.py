"""Tests the releases that have the bugs of bugs.toml. Exits with 1 unless each bug that has a `failure` is found."""

import argparse
import subprocess
import sys
import tomllib
from pathlib import Path

from build import build
from record import Bug, Trials, render
from trial import Trial, run_trial


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("whitewater", type=Path, help="the command that tests the releases in Go")
    parser.add_argument("folder", type=Path, help="for each release's command, output and capsules")
    parser.add_argument("--report", type=Path, required=True, help="write the report to this file")
    arguments = parser.parse_args()
    folder = arguments.folder.resolve()
    bugs = [Bug(**fields) for fields in tomllib.loads(Path(__file__).with_name("bugs.toml").read_text())["bug"]]
    releases = {(bug.library, bug.release) for bug in bugs} | {(bug.library, bug.fixed_in) for bug in bugs if bug.failure}
    trials: Trials = {}
    searches: dict[Bug, Trial] = {}
    for library, version in sorted(releases):
        print(f"testing {library} {version}", file=sys.stderr)
        try:
            release = build(library, version, folder, arguments.whitewater.resolve())
        except subprocess.CalledProcessError:
            print(f"skipped: the adapter does not build with {library} {version}", file=sys.stderr)
            continue
        trial = trials[library, version] = run_trial(release, folder / "runs" / release.name)
        print(f"  {trial.cpu_seconds:.0f} CPU seconds", file=sys.stderr)
        for number, bug in enumerate(bugs, 1):
            if (bug.library, bug.release) == (library, version) and bug.failing_runs(trial):
                others = [f"--known-failure={failure}" for failure in trial.failures if bug.failure not in failure]
                searches[bug] = run_trial(release, folder / "searches" / str(number), "--fail-fast", *others)
    arguments.report.write_text(render(bugs, trials, searches))
    lost = [bug for bug in bugs if bug.failure and bug.result(trials) != "found"]
    for bug in lost:
        print(f"no longer found: {bug.title}")
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main())
