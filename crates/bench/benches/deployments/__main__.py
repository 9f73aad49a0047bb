"""Runs experiments on real etcd and Consul clusters, simulates the same, and writes a report in Markdown."""

from __future__ import annotations

import argparse
import shutil
import sys
from pathlib import Path

import report
import trials
from experiments import EXPERIMENTS, Experiment
from predictions import Outcome, predict
from products import PRODUCTS

CONDA = "micromamba create --name deployments --channel conda-forge etcd=3.4.16 consul=1.7.3"
INSTALL_COMMANDS = {
    "etcd": CONDA,
    "consul": CONDA,
    "strace": "apt-get install strace",
    "setpriv": "apt-get install util-linux",
}


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="deployments", description=__doc__)
    add = parser.add_argument
    add("whitewater", type=Path, help="the path of the whitewater command")
    names = [experiment.name for experiment in EXPERIMENTS]
    add("--only", nargs="+", choices=names, default=names, metavar="NAME", help="the experiments: %(choices)s")
    add("--product", choices=PRODUCTS, help="only this product")
    add("--saved", type=Path, default="target/deployments/trials.jsonl", metavar="FILE",
        help="the raw trials; a run replaces those of its experiments, and puts the scenarios beside them (%(default)s)")
    add("--report", type=Path, metavar="FILE", help="where to write the report (standard output)")
    add("--trials", type=positive, metavar="N", help="trials per experiment (30, or 8 if the outcome is nearly constant)")
    add("--seeds", type=positive, default=1000, metavar="N", help="seeds per prediction (%(default)s)")
    add("--clusters", type=positive, default=14, metavar="N", help="clusters that run at a time (%(default)s)")
    add("--logs", type=Path, metavar="DIR", help="keep the logs of the nodes in this folder")
    mode = parser.add_mutually_exclusive_group().add_argument
    mode("--reuse", action="store_true", help="start no clusters, and report on the saved trials")
    mode("--predict-only", action="store_true", help="only print the predictions")
    mode("--measure-only", action="store_true", help="only run and save the trials")
    return parser.parse_args()


def check_programs(selected: list[tuple[Experiment, str]]) -> None:
    needed = {"setpriv", *(product for _, product in selected)}
    if any(experiment.fault and experiment.fault.kind.endswith("_disk") for experiment, _ in selected):
        needed.add("strace")
    for program in sorted(needed):
        if not shutil.which(program):
            sys.exit(f"error: {program} is not on PATH; install it with `{INSTALL_COMMANDS[program]}`")


def main() -> None:
    options = parse_arguments()
    rows = [row for row in EXPERIMENTS if row.name in options.only]
    selected = [(row, product) for row in rows for product in row.products if options.product in (None, product)]
    if not selected:
        sys.exit(f"error: none of these experiments applies to {options.product}")
    runs_trials = not (options.reuse or options.predict_only)
    if runs_trials:
        check_programs(selected)
    if not options.measure_only and not options.whitewater.is_file():
        sys.exit(f"error: {options.whitewater} does not exist; build it, or use `make bench-deployments`")

    def prediction(row: Experiment, product: str) -> Outcome:
        return predict(options.whitewater, options.saved.parent / "scenarios", row, product, options.seeds)

    if options.predict_only:
        line = "{:26} {:8} {:>9} {:>7} {:>9}"
        print(line.format("experiment", "product", "median ms", "p90 ms", "election"))
        for row, product in selected:
            print(line.format(row.name, product, *report.cells(prediction(row, product))), flush=True)
        return
    if runs_trials and not trials.run(selected, options.saved, options.trials, options.clusters, options.logs):
        sys.exit("error: some trials failed; repeat their experiments with --only, or report on the rest with --reuse")
    if options.measure_only:
        return

    saved = trials.load(options.saved)
    groups = [[trial for trial in saved if trial.key == (row.name, product)] for row, product in selected]
    for (row, product), group in zip(selected, groups):
        if not group:
            sys.exit(f"error: {options.saved} has no trials of {row.name} on {product}; run it with --only {row.name}")
    comparisons = [report.Comparison(*pair, group, prediction(*pair)) for pair, group in zip(selected, groups)]
    page = report.render(comparisons, saved, options.seeds)
    if options.report:
        options.report.write_text(page)
    else:
        print(page, end="")


if __name__ == "__main__":
    main()
