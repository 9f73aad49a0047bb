"""Runs the scenarios of a baseline on the node and on four libraries, and prints a report in Markdown.

Usage: baseline.py path/to/whitewater

The command needs the features `raft-rs` and `openraft`. The Go adapters need Go 1.27 or later.
"""

from __future__ import annotations

import json
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
SEEDS = 100
# Known bugs of the libraries break these invariants in most runs, without changing what is measured.
WAIVERS = ["--waive=monotonicity", "--waive=fresh_reads"]

# Why the node is more than 1.5 times worse than the better of the Go libraries, by scenario.
REASONS = {
    "bare-quorum": "With CheckQuorum, the follower ignores candidates for a min election timeout of its slow clock, as in etcd. hashicorp/raft makes an exception for the node that it knows as its leader.",
    "compacted-log": "The adapter of `Node` holds back replies while it takes a snapshot. hashicorp/raft sends none, because it keeps the last 10,240 entries on disk.",
    "follower-reads": "The node's followers reject reads, and this scenario's clients do not retry. etcd's forward them to the leader.",
    "large-writes": "hashicorp/raft commits far fewer of the writes.",
    "limited-link": "While a message is in flight, the node holds back fewer than four entries until its reply or the next heartbeat. etcd sends each at once, and so twice as many messages in `calm-three`.",
    "membership": "Both APIs use joint consensus here, which takes two entries; hashicorp/raft needs one. The service API first adds a learner, and its adapter promotes that only when the request is repeated, after 300 ms.",
    "regions-jitter": "The node resends the entries that overtook others. hashicorp/raft has at most two calls in flight, so it sends less, and most writes take longer.",
    "shrinking-quorum": "The service API always uses joint consensus, so it needs a reply from the last follower that it removes.",
    "slow-disk": "`Node` syncs each entry by itself, as etcd's adapter does. The service API shares one fsync among the proposals before a poll.",
}
# This applies in every scenario.
APPLY_LAG_REASON = "The node's followers learn of a commit from the next entry or heartbeat. etcd sends a message for it at once."

Medians = dict[tuple[str, str], str]


def run(folder: Path, *command: str | Path) -> str:
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout


def build_systems(whitewater: Path, folder: Path) -> dict[str, list[str]]:
    """Returns the options that select each system, by its heading."""
    run(folder, ROOT / "crates/clients/go/etcd/build", "etcd-raft")
    run(folder, whitewater, "new", "hashicorp", "--language", "go", "--kit", "hashicorp")
    run(folder / "hashicorp", "sh", "build.sh")
    versions = {item["name"]: item["remark"] for item in json.loads(run(folder, whitewater, "list", "systems", "--format=json"))["items"]}
    return {
        "node": ["--system=whitewater"],
        "service API": ["--system=whitewater-service"],
        "etcd's raft 3.7.0": ["--program=./etcd-raft", "--set=system.program.plain=1"],
        "hashicorp/raft 1.8.0": ["--program=hashicorp/raft-sim", "--set=system.program.plain=1"],
        **{f"{name} {versions[name]}": [f"--system={name}"] for name in ("raft-rs", "openraft")},
    }


def format_value(unit: str, value: float) -> str:
    divisor, suffix = {"ns": (1e6, " ms"), "bytes": (1e3, " kB"), "thousandths": (1e3, ""), "per_second": (1, "/s"), "count": (1, "")}[unit]
    value /= divisor
    return (f"{value:,.0f}" if value >= 100 else f"{value:.3g}") + suffix


def medians_of(name: str, result: dict[str, Any]) -> Medians:
    values: dict[str, list[int]] = {}
    for seed in result["per_seed"]:
        for key in seed.keys() - {"seed"}:
            values.setdefault(key, []).append(seed[key])
    return {
        (name, key): format_value(measure["unit"], statistics.median_high(values[key]))
        for measure in result["measures"]
        for key in (measure["measure"] + suffix for suffix in ("", "_p50", "_p90", "_max"))
        if key in values
    }


def measure(whitewater: Path, folder: Path, options: list[str], scenarios: list[str]) -> Medians:
    medians: Medians = {}
    for scenario in scenarios:
        command = [str(whitewater), "run", scenario, f"--seeds={SEEDS}", "--no-project", "--format=json", "-q", *WAIVERS, *options]
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if "which the system does not declare" in ended.stderr:
            continue
        if not ended.stdout:
            sys.exit(ended.stderr)
        result = json.loads(ended.stdout)["scenarios"][0]
        name = scenario.removeprefix("suite/baseline-")
        medians |= medians_of(name, result)
        medians[name, "failed runs"] = str(SEEDS - result["runs"]["held"])
    return medians


def is_far_behind(measure_name: str, cells: list[str]) -> bool:
    """Returns true if either API, in the first two cells, is over 1.5 times worse than one of the next two."""
    values = [float(re.sub(r"[^0-9.]", "", cell)) for cell in cells[:4]]
    if measure_name == "throughput":
        return max(values[2:]) > 1.5 * min(values[:2])
    return max(values[:2]) > 1.5 * min(values[2:])


def main() -> None:
    whitewater = Path(sys.argv[1]).resolve()
    baseline = json.loads((ROOT / ".ci/baseline/whitewater-baseline.json").read_text(encoding="utf-8"))
    scenarios = [name for name in baseline["systems"]["whitewater"]["scenarios"] if name.startswith("suite/")]
    with tempfile.TemporaryDirectory() as name:
        systems = build_systems(whitewater, Path(name))
        columns = [measure(whitewater, Path(name), options, scenarios) for options in systems.values()]
    print(f"""# The node beside four libraries

Each cell is the median over seeds 1 to {SEEDS} of a [baseline's scenario](../crates/whitewater/docs/reference/test.md#baselines), in virtual time, so it does not depend on the machine.
Lower is better, except for throughput. `make bench-baseline` writes this page.

Every system has the same unstretched schedule, election timeouts of 150-300 ms, its adapter's default options, and those of the scenario's features that it supports.
So a cell describes a library *with our adapter*, which chooses its batching and its timeouts for calls. The invariants `monotonicity` and `fresh_reads` are waived,
because [known findings](found.md) break them. A dash means that the adapter lacks the feature. Rows with only zeros are left out, and `failed runs` is the total of those that broke another check.

| scenario | measure | {" | ".join(systems)} |
|---|---|{"--:|" * len(systems)}""")
    far_behind: dict[str, list[str]] = {}
    late_applies: set[str] = set()
    for row in columns[0]:
        cells = [column.get(row, "-") for column in columns]
        if not set(cells) <= {"0", "-"}:
            print(f"| {row[0]} | {row[1].replace('_', ' ')} | {' | '.join(cells)} |")
        if "-" in cells[:4] or not is_far_behind(row[1], cells):
            continue
        if row[1].startswith("apply_lag"):
            late_applies.add(row[0])
        else:
            far_behind.setdefault(row[0], []).append(row[1].replace("_", " "))
    print("\n## Where the node is more than 1.5 times worse than etcd's raft or hashicorp/raft\n\n| scenario | measures | why |\n|---|---|---|")
    for scenario, names in far_behind.items():
        print(f"| {scenario} | {', '.join(names)} | {REASONS.get(scenario, '**unexplained**')} |")
    if late_applies:
        print(f"| {', '.join(sorted(late_applies))} | apply lag | {APPLY_LAG_REASON} |")


if __name__ == "__main__":
    main()
