"""Runs scenarios on real etcd and Consul clusters, simulates the same files, and compares the results."""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
from fnmatch import fnmatch
from pathlib import Path

import report
import trials
from predictions import load_blind, predict, record_blind
from products import PRODUCTS
from scenario import Scenario, load_scenarios

TOOL_PACKAGES = {"ip": "iproute2", "strace": "strace"} | dict.fromkeys(("setpriv", "unshare", "nsenter"), "util-linux")
PRODUCT_PACKAGES = {"etcd": "etcd-server (Debian 13)", "consul": "consul (Debian 11)"}


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="deployments", description=__doc__)
    add = parser.add_argument
    add("whitewater", type=Path, help="the path of the whitewater command")
    add("--only", nargs="+", metavar="NAME", help="only these experiments, such as kill, 'stall-*' or 'blind/*'")
    add("--product", choices=PRODUCTS, help="only this product")
    add("--saved", type=Path, default="target/deployments/trials.jsonl", metavar="FILE",
        help="the raw trials; a run adds those that are missing (%(default)s)")
    add("--report", type=Path, metavar="FILE", help="where to write the report, if all experiments are selected")
    add("--trials", type=positive, default=12, metavar="N", help="trials per experiment (%(default)s)")
    add("--seeds", type=positive, default=1000, metavar="N", help="seeds per prediction (%(default)s)")
    add("--clusters", type=positive, default=10, metavar="N", help="clusters that run at a time (%(default)s)")
    add("--logs", type=Path, metavar="DIR", help="keep the nodes' logs from one trial of each experiment")
    mode = parser.add_mutually_exclusive_group().add_argument
    mode("--reuse", action="store_true", help="start no clusters, and compare with the saved trials")
    mode("--measure-only", action="store_true", help="only run and save the trials")
    mode("--predict-blind", action="store_true", help="only record predictions for the new files in experiments/blind")
    return parser.parse_args()


def select(scenarios: list[Scenario], patterns: list[str], product: str | None) -> list[Scenario]:
    selected = set()
    for pattern in patterns:
        matches = {each for each in scenarios if fnmatch("blind/" * each.is_blind + each.path.stem, pattern)}
        matches = {each for each in matches if product in (None, each.product)}
        if not matches:
            sys.exit(f"error: no experiment on {product or 'either product'} matches `{pattern}`")
        selected |= matches
    return [scenario for scenario in scenarios if scenario in selected]


def check_host(selected: list[Scenario]) -> None:
    if os.geteuid() != 0:
        sys.exit("error: real trials need root, to create namespaces and TUN devices")
    packages = TOOL_PACKAGES | {scenario.product: PRODUCT_PACKAGES[scenario.product] for scenario in selected}
    for program, package in packages.items():
        if not shutil.which(program):
            sys.exit(f"error: {program} is not on PATH; it is in the package {package}")


def main() -> None:
    # The trials end with this process, and those that are complete are already saved.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    options = parse_arguments()
    scenarios = load_scenarios()
    selected = select(scenarios, options.only or ["*"], options.product)
    if not options.measure_only and not options.whitewater.is_file():
        sys.exit(f"error: {options.whitewater} does not exist; build it, or use `make bench-deployments`")

    recorded = load_blind(scenarios)
    unrecorded = [scenario for scenario in selected if scenario.is_blind and scenario not in recorded]
    if options.predict_blind:
        for scenario, earlier_trials in trials.load(options.saved, unrecorded).items():
            if earlier_trials:
                sys.exit(f"error: {scenario.label} has already been measured, so it cannot be blind")
            record_blind(scenario, predict(options.whitewater, scenario, options.seeds), options.seeds)
        print(f"new blind predictions: {len(unrecorded)}; commit them before you measure")
        return
    if unrecorded:
        sys.exit(f"error: {unrecorded[0].label} has no blind prediction; record it with --predict-blind")

    if not options.reuse:
        check_host(selected)
        if not trials.run(selected, options.saved, options.trials, options.clusters, options.logs):
            sys.exit("error: some trials failed; run the command again to resume, or compare the rest with --reuse")
    if options.measure_only:
        return

    saved = trials.load(options.saved, scenarios)
    comparisons = []
    print(report.HEADER)
    for scenario in selected:
        if saved[scenario]:
            predicted = predict(options.whitewater, scenario, options.seeds)
            comparisons.append(report.Comparison(scenario, saved[scenario], predicted, report.noise_floor(saved)))
            print(comparisons[-1].row(scenario.label), flush=True)
    if missing := [scenario.label for scenario in selected if not saved[scenario]]:
        sys.exit(f"error: {options.saved} has no trials of {', '.join(missing)}")
    if options.report and selected == scenarios:
        options.report.write_text(report.render(comparisons, recorded, options.seeds))


if __name__ == "__main__":
    main()
