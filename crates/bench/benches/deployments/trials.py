"""Runs real trials in parallel, each on a new cluster, and saves them as JSON lines."""

from __future__ import annotations

import json
import os
import random
import statistics
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict, dataclass
from pathlib import Path

from products import installed_version
from scenario import Scenario

MAX_ATTEMPTS = 3
# The kernel kills all processes of a command with this prefix when its parent dies, even by SIGKILL.
CONTAINED = ("setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--pid", "--mount-proc", "--kill-child")
# Clusters that start together would take the CPU from those that are being measured.
START_INTERVAL, START_LOCK = 1, threading.Lock()


@dataclass(frozen=True)
class Trial:
    label: str
    fingerprint: str
    version: str
    cores: int | None
    # The attempts that were discarded before this one.
    repeats: int
    # When the scenario began. The other times are seconds from then.
    unix_time: float
    fault_times: list[float]
    leader_changes: int
    longest_outage: float
    # The start and length of each outage above the threshold.
    outages: list[list[float]]
    latencies: list[float]

    def value(self, measure: str) -> float:
        return {
            "longest_outage": self.longest_outage,
            "downtime": sum(length for _, length in self.outages),
            "commit_latency": statistics.median_low(self.latencies),
            "slowest_request": max(self.latencies),
        }[measure]


def run_trial(scenario: Scenario, version: str, logs: Path | None) -> Trial | str:
    """Returns the trial, or the reason why it failed."""
    script = Path(__file__).with_name("observe.py")
    command = [*CONTAINED, sys.executable, str(script), str(scenario.path), scenario.product]
    if logs:
        command.append(str(logs / scenario.label))
    limit = 60 + 10 * scenario.election_timeout + scenario.run_for
    for repeats in range(MAX_ATTEMPTS):
        with START_LOCK:
            time.sleep(START_INTERVAL)
        try:
            measures = json.loads(subprocess.check_output(command, timeout=limit))
        except subprocess.SubprocessError as error:
            return f"{scenario.label}: {error}"
        if measures:
            return Trial(scenario.label, scenario.fingerprint, version, os.cpu_count(), repeats, **measures)
    return f"{scenario.label}: the cluster was unhealthy before the fault {MAX_ATTEMPTS} times; see why with --logs"


def load(path: Path, scenarios: list[Scenario]) -> dict[Scenario, list[Trial]]:
    saved = [Trial(**json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []
    return {scenario: [each for each in saved if each.fingerprint == scenario.fingerprint] for scenario in scenarios}


def run(scenarios: list[Scenario], path: Path, count: int, workers: int, logs: Path | None) -> bool:
    """Adds trials until each scenario has `count`, and returns whether all were completed."""
    saved = load(path, scenarios)
    versions = {product: installed_version(product) for product in {scenario.product for scenario in scenarios}}
    jobs = [(number, scenario) for scenario in scenarios for number in range(len(saved[scenario]), count)]
    # In shuffled rounds, every experiment sees the same background load as the one that measures the noise.
    jobs.sort(key=lambda job: (job[0], random.random()))
    is_complete = True
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab", buffering=0) as file, ThreadPoolExecutor(workers) as pool:
        futures = [
            pool.submit(run_trial, each, versions[each.product], logs if number == len(saved[each]) else None)
            for number, each in jobs
        ]
        for done, future in enumerate(as_completed(futures), 1):
            if isinstance(result := future.result(), Trial):
                file.write(f"{json.dumps(asdict(result))}\n".encode())
            else:
                print(f"error: {result}", file=sys.stderr)
                is_complete = False
            if done % 50 == 0:
                print(f"{done} of {len(jobs)} trials", file=sys.stderr)
    return is_complete
