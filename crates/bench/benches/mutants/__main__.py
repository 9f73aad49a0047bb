"""Gives mechanical mutants of the C example to `whitewater test`.

Exits with 1 unless each one fails, gets a note, or is listed in survivors.txt with the reason why it is a correct Raft.
"""

import argparse
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from edits import Mutant, mutants_of
from report import render
from trial import CLIENT, Trial, run_trial

# A quarter of the default profile. A survivor runs all of it, so the survivors take most of the time.
BUDGET = 1_000_000


def read_survivors() -> dict[str, str]:
    """Returns the reason for each listed mutant. A reason is followed by its mutants, which are indented."""
    reasons = {}
    reason = ""
    for line in Path(__file__).with_name("survivors.txt").read_text().splitlines():
        if line.startswith("  "):
            reasons[line.strip()] = reason
        elif line and not line.startswith("#"):
            reason = line
    return reasons


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("whitewater", type=Path, help="the command to test")
    parser.add_argument("--report", type=Path, help="write the report to this file")
    parser.add_argument("--sample", type=int, default=1, metavar="N", help="test every Nth of the mutants that are not listed")
    arguments = parser.parse_args()
    reasons = read_survivors()
    mutants = list(mutants_of((CLIENT / "example.c").read_text()))
    problems = [f"listed, but no longer a mutant: {name}" for name in reasons.keys() - {mutant.name for mutant in mutants}]
    if arguments.sample > 1:
        mutants = [mutant for mutant in mutants if mutant.name not in reasons][:: arguments.sample]

    def test(mutant: Mutant) -> Trial | None:
        trial = run_trial(mutant, arguments.whitewater.resolve(), ["--budget", str(BUDGET)])
        if trial and not trial.is_found and mutant.name not in reasons:
            return run_trial(mutant, arguments.whitewater.resolve(), [])
        return trial

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        trials = {mutant: trial for mutant, trial in zip(mutants, pool.map(test, mutants), strict=True) if trial}
    for mutant, trial in trials.items():
        if trial.exit_code != 0 and not trial.is_found:
            problems.append(f"exit {trial.exit_code}: {mutant.name}\n{trial.output}")
        elif trial.is_found and mutant.name in reasons:
            problems.append(f"listed as correct, but fails: {mutant.name}\n{trial.output}")
        elif not trial.is_found and not trial.has_note and mutant.name not in reasons:
            problems.append(f"survives: {mutant.name}")
    if arguments.report:
        arguments.report.write_text(render(trials, reasons, BUDGET))
    print(*problems, f"{len(trials)} mutants, {sum(trial.is_found for trial in trials.values())} found", sep="\n")
    return 1 if problems or not trials else 0


if __name__ == "__main__":
    sys.exit(main())
