"""Compares the node with that of the last release on a grid of links and loads, and prints a report in Markdown.

Usage: node_grid.py path/to/whitewater path/to/released/whitewater

Exits with 1 if a cell is worse by more than the limit and the noise. A slow link that reorders may be worse, but must not carry too many copies.
"""

from __future__ import annotations

import json
import math
import random
import statistics
import subprocess
import sys
import tempfile
from dataclasses import astuple, dataclass, fields
from pathlib import Path
from typing import Any

CELLS = 400
SEEDS = 30
LIMIT = 1.25
MAX_COPIES = 3
RUN_SECONDS = 10
MEASURES = {"commit_latency_max": "slowest write", "throughput": "throughput"}


@dataclass(frozen=True)
class Cell:
    system: str
    latency_ms: int
    jitter_percent: int
    ordered: bool
    loss_percent: int
    megabytes_per_s: int
    write_bytes: int
    writes_per_s: int
    paused: str
    followers: int

    def is_slow_and_reorders(self) -> bool:
        """Returns true if heartbeats overtake a write. Only copies can show that to the node, and they delay the next writes."""
        return not self.ordered and self.write_bytes > 100_000 * self.megabytes_per_s

    def scenario(self) -> dict[str, Any]:
        latency = 1_000 * self.latency_ms
        link = {"latency": f"{latency}us-{latency + latency * self.jitter_percent // 100}us", "loss": self.loss_percent / 100}
        gap = max(2, 1_000 // self.writes_per_s)
        count = self.writes_per_s * gap // 1_000
        timeline: list[dict[str, Any]] = [{"at": "1ms", "do": {"timeout": {"node": "n1"}}}]
        if self.followers == 1:
            timeline.append({"at": "2ms", "do": {"crash": {"node": "n2"}}})
        if self.paused != "none":
            timeline += [{"at": at, "do": {"pause": {"node": self.paused}}, "for": "400ms"} for at in ("4s", "7s")]
        return {
            "version": 1,
            "name": "cell",
            "nodes": 3,
            "run_for": f"{RUN_SECONDS}s",
            "settle": False,
            "system": {self.system: {"pre_vote": 1, "check_quorum": 1}},
            "election_timeout": ["1s", "2s"],
            "heartbeat": "100ms",
            # `in_order` retransmits what is lost, as TCP does. Without jitter, a link keeps the order and really loses messages.
            "network": {"latency": "1ms", "links": [link], "in_order": self.ordered and self.jitter_percent > 0},
            "capacity": {"command_size": f"{self.write_bytes}B", "link_rate": f"{self.megabytes_per_s}MB/s", "overtaking": not self.ordered},
            # Requests go straight to the leader, so that neither the first election nor a client's retries decide the result.
            "chaos": [{"every": f"{gap // 2}ms-{3 * gap // 2}ms", "pick": [{"do": {"request": {"node": "leader", "count": count}}}]}],
            "timeline": timeline,
            "measure": ["commit_latency", "throughput", "link_bytes"],
        }


def draw_cells() -> list[Cell]:
    """Returns a fixed sample of the cells whose load needs at most half of a link."""
    draw = random.Random(1).choice
    cells: list[Cell] = []
    while len(cells) < CELLS:
        cell = Cell(
            system=draw(["whitewater", "whitewater-service"]),
            latency_ms=draw([1, 5, 20, 50, 150]),
            jitter_percent=draw([0, 10, 50]),
            ordered=draw([True, False]),
            loss_percent=draw([0, 0, 1, 5, 20]),
            megabytes_per_s=draw([1, 10, 100, 100]),
            write_bytes=draw([200, 4_000, 60_000, 500_000]),
            writes_per_s=draw([1, 20, 250, 1_000, 3_000]),
            paused=draw(["none", "none", "leader", "n3"]),
            followers=draw([1, 2, 2]),
        )
        if 2 * cell.write_bytes * cell.writes_per_s <= cell.megabytes_per_s * 1_000_000 and cell not in cells:
            cells.append(cell)
    return cells


def measure(whitewater: str, scenario: Path) -> dict[str, list[float]]:
    """Returns the logarithm of each seed's values, such that higher is worse."""
    command = [whitewater, "run", str(scenario), f"--seeds={SEEDS}", "--no-project", "--format=json", "-q"]
    output = subprocess.run(command, cwd=scenario.parent, stdout=subprocess.PIPE, text=True, check=True).stdout
    seeds = json.loads(output)["scenarios"][0]["per_seed"]
    return {
        "commit_latency_max": [math.log(seed["commit_latency_max"]) for seed in seeds if "commit_latency_max" in seed],
        # The rate is rounded down.
        "throughput": [-math.log(seed["throughput"] + 1) for seed in seeds],
        "link_bytes": [math.log(seed["link_bytes_max"]) for seed in seeds],
    }


def compare(new: list[float], old: list[float]) -> tuple[float, float]:
    """Returns the ratio of the geometric means, and that ratio less two standard errors."""
    difference = statistics.mean(new) - statistics.mean(old)
    error = math.sqrt(statistics.variance(new) / len(new) + statistics.variance(old) / len(old))
    return math.exp(difference), math.exp(difference - 2 * error)


def main() -> None:
    whitewater, released = (str(Path(path).resolve()) for path in sys.argv[1:])
    ratios: dict[str, list[float]] = {}
    worse: list[str] = []
    copies: list[float] = []
    is_failed = False
    with tempfile.TemporaryDirectory() as folder:
        scenario = Path(folder, "cell.json")
        for cell in draw_cells():
            scenario.write_text(json.dumps(cell.scenario()), encoding="utf-8")
            new = measure(whitewater, scenario)
            old = measure(released, scenario)
            if cell.is_slow_and_reorders():
                copies.append(statistics.mean(map(math.exp, new["link_bytes"])) / (cell.write_bytes * cell.writes_per_s * RUN_SECONDS))
            for key, title in MEASURES.items():
                ratio, at_least = compare(new[key], old[key])
                ratios.setdefault(title, []).append(ratio)
                is_failed |= at_least > LIMIT and not cell.is_slow_and_reorders()
                if ratio > LIMIT:
                    worse.append(f"| {' | '.join(map(str, astuple(cell)))} | {title} | {ratio:.2f} | {at_least:.2f} |")
    print(f"""# The node beside the last release

{CELLS} cells are drawn from a grid of latencies (1 to 150 ms), jitter, ordering, loss (up to 20%), link rates, sizes of a write, loads (up to 3,000 per second),
pauses, and one or two followers, for both APIs. Each runs for {RUN_SECONDS} s of virtual time with {SEEDS} seeds and the service's default timeouts, and its faults last throughout.
A ratio compares the geometric means over the seeds. It is above 1 where today's node is worse.

`make bench-grid RELEASED=PATH` writes this page. The path is the `whitewater` command of the last release.

| measure | best ratio | geometric mean | worst ratio | cells better by {LIMIT} times | cells worse by {LIMIT} times |
|---|--:|--:|--:|--:|--:|""")
    for title, values in ratios.items():
        counts = f"{sum(value < 1 / LIMIT for value in values)} | {sum(value > LIMIT for value in values)}"
        print(f"| {title} | {min(values):.2f} | {statistics.geometric_mean(values):.2f} | {max(values):.2f} | {counts} |")
    print(f"\nIn the {len(copies)} cells with a slow link that reorders, the busiest link carries on average up to {max(copies):.1f} times the data that was written.")
    if worse:
        print("\nThese cells are worse. The last column takes two standard errors off the ratio.\n")
        print(f"| {' | '.join(field.name.replace('_', ' ') for field in fields(Cell))} | measure | ratio | at least |")
        print("|---" * (len(fields(Cell)) + 1) + "|--:|--:|")
        print("\n".join(worse))
    sys.exit(is_failed or max(copies) > MAX_COPIES)


if __name__ == "__main__":
    main()
