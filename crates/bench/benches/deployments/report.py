"""Compares the trials with the predictions, and fills in `page.md`."""

from __future__ import annotations

import math
from dataclasses import dataclass
from pathlib import Path

from experiments import NO_FAULT, Experiment
from predictions import Outcome
from products import PRODUCTS
from trials import Trial

MEDIAN_TARGET, P90_TARGET, SHARE_TARGET = 0.15, 0.25, 0.20
HEADER = """\
| experiment | trials | median ms, real | predicted | p90 ms, real | predicted | election, real | predicted | result |
|---|--:|--:|--:|--:|--:|--:|--:|---|"""


@dataclass(frozen=True)
class Comparison:
    experiment: Experiment
    product: str
    trials: list[Trial]
    predicted: Outcome

    @property
    def real(self) -> Outcome:
        values = sorted(value for trial in self.trials for value in trial.values)
        median, p90 = (values[math.ceil(len(values) * percent / 100) - 1] for percent in (50, 90))
        return Outcome(median, p90, sum(trial.elections > 0 for trial in self.trials) / len(self.trials))

    def judge(self, noise_floor: float) -> tuple[list[str], list[str]]:
        """Returns the targets that were missed, and the percentiles that are noise."""
        real, predicted = self.real, self.predicted
        misses, noise = [], []
        for name, measured, expected, target in (
            ("median", real.median, predicted.median, MEDIAN_TARGET),
            ("p90", real.p90, predicted.p90, P90_TARGET),
        ):
            if self.experiment.measure == "longest_outage" and max(measured, expected) <= noise_floor:
                noise.append(name)
            elif abs(error := expected / measured - 1) > target:
                misses.append(f"{name} {error:+.0%}")
        if round(abs(difference := predicted.election_share - real.election_share), 6) > SHARE_TARGET:
            misses.append(f"elections {100 * difference:+.0f} points")
        return misses, noise

    def row(self, noise_floor: float) -> str:
        misses, noise = self.judge(noise_floor)
        result = f"**missed**: {', '.join(misses)}" if misses else "met"
        if noise:
            result += f" (noise: {', '.join(noise)})"
        figures = [figure for pair in zip(cells(self.real), cells(self.predicted)) for figure in pair]
        return f"| {self.experiment.title} | {len(self.trials)} | {' | '.join(figures)} | {result} |"


def cells(outcome: Outcome) -> tuple[str, str, str]:
    return f"{outcome.median * 1000:.0f}", f"{outcome.p90 * 1000:.0f}", f"{outcome.election_share:.0%}"


def section(product: str, comparisons: list[Comparison], noise_floor: float) -> str:
    versions = sorted({trial.version for comparison in comparisons for trial in comparison.trials})
    rows = [comparison.row(noise_floor) for comparison in comparisons]
    return "\n".join([f"## {PRODUCTS[product].title} {', '.join(versions)}\n", HEADER, *rows])


def render(comparisons: list[Comparison], saved: list[Trial], seeds: int) -> str:
    noise_floor = max((max(trial.values) for trial in saved if trial.experiment == NO_FAULT.name), default=0)
    trials = [trial for comparison in comparisons for trial in comparison.trials]
    by_product = {product: [each for each in comparisons if each.product == product] for product in PRODUCTS}
    verdicts = [each.judge(noise_floor) for each in comparisons if each.experiment != NO_FAULT]
    page = Path(__file__).with_name("page.md").read_text()
    return page.format(
        met=sum(not misses for misses, _ in verdicts),
        total=len(verdicts),
        median_target=MEDIAN_TARGET,
        p90_target=P90_TARGET,
        share_target=100 * SHARE_TARGET,
        tables="\n\n".join(section(product, rows, noise_floor) for product, rows in by_product.items() if rows),
        noise_floor=f"{noise_floor * 1000:.0f} ms" if noise_floor else "not measured",
        trials=len(trials),
        spoilt=sum(trial.spoilt for trial in trials),
        cores=" or ".join(sorted({str(trial.cores) for trial in trials})),
        seeds=seeds,
    )
