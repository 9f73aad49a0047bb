"""Compares the trials with the predictions, and fills in `page.md`."""

from __future__ import annotations

import itertools
import math
from dataclasses import dataclass, replace
from pathlib import Path

from predictions import Outcome, summarise
from products import PRODUCTS
from scenario import FOLDER, Scenario
from trials import Trial

TOLERANCE, CONFIDENCE = 0.15, 0.95
NO_FAULT = "no-fault"
HEADER = """\
| experiment | trials | median ms, real | 95% interval | predicted | p90 ms, real | predicted | election, real | predicted | result |
|---|--:|--:|--:|--:|--:|--:|--:|--:|---|"""


def median_interval(values: list[float]) -> tuple[float, float] | None:
    """The confidence interval from order statistics, which assumes no distribution. It needs six values."""
    count = len(values)
    tails = itertools.accumulate(math.comb(count, below) / 2**count for below in range(count))
    rank = sum(2 * tail <= 1 - CONFIDENCE for tail in tails)
    return (sorted(values)[rank - 1], sorted(values)[-rank]) if rank else None


def noise_floor(saved: dict[Scenario, list[Trial]]) -> float:
    quiet = [trial for scenario, trials in saved.items() if scenario.path.stem == NO_FAULT for trial in trials]
    return max((trial.longest_outage for trial in quiet), default=0)


def ms(seconds: float) -> str:
    return f"{seconds * 1000:.0f}"


@dataclass(frozen=True)
class Comparison:
    scenario: Scenario
    trials: list[Trial]
    predicted: Outcome
    noise_floor: float

    @property
    def values(self) -> list[float]:
        return [trial.value(self.scenario.measure) for trial in self.trials]

    @property
    def real(self) -> Outcome:
        share = sum(trial.leader_changes > 0 for trial in self.trials) / len(self.trials)
        if self.scenario.measure == "commit_latency":
            return summarise([latency for trial in self.trials for latency in trial.latencies], share)
        return summarise(self.values, share)

    @property
    def is_noise(self) -> bool:
        is_small = max(self.real.median, self.predicted.median) <= self.noise_floor
        return is_small and self.scenario.measure != "commit_latency"

    @property
    def is_close(self) -> bool:
        return abs(self.predicted.median - self.real.median) <= TOLERANCE * self.real.median

    @property
    def is_met(self) -> bool:
        interval = median_interval(self.values)
        return self.is_noise or self.is_close or bool(interval and interval[0] <= self.predicted.median <= interval[1])

    def result(self) -> str:
        if self.is_noise:
            return "met (noise floor)"
        error = f"{self.predicted.median / self.real.median - 1:+.0%}" if self.real.median else "not zero"
        return "met" if self.is_close else f"met (interval): {error}" if self.is_met else f"**missed**: {error}"

    def title(self) -> str:
        scenario = self.scenario
        path = scenario.path.relative_to(FOLDER.parents[4])
        measure = "" if scenario.measure == "longest_outage" else f" ({scenario.measure.replace('_', ' ')})"
        return f"[{scenario.about.removesuffix('.')}](../{path}){measure}"

    def row(self, title: str) -> str:
        real, predicted, interval = self.real, self.predicted, median_interval(self.values)
        cells = [title, str(len(self.trials)), ms(real.median), " to ".join(map(ms, interval)) if interval else "none"]
        cells += [ms(predicted.median), ms(real.p90), ms(predicted.p90)]
        cells += [f"{real.election_share:.0%}", f"{predicted.election_share:.0%}", self.result()]
        return f"| {' | '.join(cells)} |"


def section(product: str, comparisons: list[Comparison]) -> str:
    versions = sorted({trial.version for comparison in comparisons for trial in comparison.trials})
    rows = [comparison.row(comparison.title()) for comparison in comparisons]
    return "\n".join([f"## {PRODUCTS[product].title} {', '.join(versions)}\n", HEADER, *rows])


def blind_table(pairs: list[tuple[Comparison, Comparison]]) -> str:
    """Each pair has the recorded prediction for an experiment, and the current one."""
    titles, alignments = HEADER.splitlines()
    rows = [f"{titles} predicted now |", f"{alignments}---|"]
    for recorded, current in pairs:
        median = ms(current.predicted.median)
        now = f"{median}, {'met' if current.is_met else '**missed**'}"
        title = f"{PRODUCTS[recorded.scenario.product].title}: {recorded.title()}"
        rows.append(f"{recorded.row(title)} {'same' if median == ms(recorded.predicted.median) else now} |")
    return "\n".join(rows)


def render(comparisons: list[Comparison], recorded: dict[Scenario, Outcome], seeds: int) -> str:
    trials = [trial for comparison in comparisons for trial in comparison.trials]
    blind = [(replace(each, predicted=recorded[each.scenario]), each) for each in comparisons if each.scenario.is_blind]
    others = [each for each in comparisons if not each.scenario.is_blind]
    by_product = {product: [each for each in others if each.scenario.product == product] for product in PRODUCTS}
    judged = [each for each in others if each.scenario.path.stem != NO_FAULT]
    page = Path(__file__).with_name("page.md").read_text()
    return page.format(
        blind_met=sum(each.is_met for each, _ in blind),
        blind_total=len(blind),
        blind_table=blind_table(blind),
        met=sum(each.is_met for each in judged),
        by_interval=sum(each.is_met and not (each.is_close or each.is_noise) for each in judged),
        by_noise=sum(each.is_noise for each in judged),
        total=len(judged),
        tolerance=TOLERANCE,
        confidence=CONFIDENCE,
        tables="\n\n".join(section(product, rows) for product, rows in by_product.items()),
        noise_floor=ms(comparisons[0].noise_floor),
        trials=len(trials),
        repeats=sum(trial.repeats for trial in trials),
        cores=" or ".join(sorted({str(trial.cores) for trial in trials})),
        seeds=seeds,
    )
