"""Runs a scenario in Whitewater, and keeps the record of blind predictions."""

from __future__ import annotations

import json
import math
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

from scenario import FOLDER, Json, Scenario

BLIND_RECORD = FOLDER / "blind" / "predictions.jsonl"
EXIT_UNMET_EXPECTATION = 3
# The runs that miss this bound are those with an election.
NO_ELECTION = [{"measured": {"what": "leader_changes", "at_most": 0}}]


@dataclass(frozen=True)
class Outcome:
    median: float
    p90: float
    election_share: float


def summarise(values: list[float], election_share: float) -> Outcome:
    median, p90 = (sorted(values)[math.ceil(len(values) * percent / 100) - 1] for percent in (50, 90))
    return Outcome(median, p90, election_share)


def simulate(whitewater: Path, scenario: Scenario, measure: str, seeds: str) -> tuple[Json, int]:
    """Returns the statistics of the measure, and the number of runs with an election."""
    command = [str(whitewater.resolve()), "run", str(scenario.path), f"--set=preset={scenario.product}", seeds]
    options = ["--set=settle=false", f"--set=expect={json.dumps(NO_ELECTION)}", "--format=json", "--no-project"]
    process = subprocess.run([*command, *options], capture_output=True, text=True, check=False)
    if process.returncode not in (0, EXIT_UNMET_EXPECTATION):
        sys.exit(f"{process.stderr}error: `{' '.join(command)}` exited with {process.returncode}")
    (result,) = json.loads(process.stdout)["scenarios"]
    (no_election,) = result["expectations"]
    return next(each for each in result["measures"] if each["measure"] == measure), no_election["unmet"]


def predict(whitewater: Path, scenario: Scenario, seeds: int) -> Outcome:
    if scenario.measure == "slowest_request":
        runs = [simulate(whitewater, scenario, "commit_latency", f"--seed={seed}") for seed in range(seeds)]
        return summarise([latency["greatest"] / 1e9 for latency, _ in runs], sum(count for _, count in runs) / seeds)
    statistics, elections = simulate(whitewater, scenario, scenario.measure, f"--seeds={seeds}")
    return Outcome(statistics["p50"] / 1e9, statistics["p90"] / 1e9, elections / seeds)


def load_blind(scenarios: list[Scenario]) -> dict[Scenario, Outcome]:
    """Takes all scenarios, so that a blind one cannot be changed or withdrawn after its prediction."""
    blind = {scenario.fingerprint: scenario for scenario in scenarios if scenario.is_blind}
    records = [json.loads(line) for line in BLIND_RECORD.read_text().splitlines()] if BLIND_RECORD.exists() else []
    for record in records:
        if record["fingerprint"] not in blind:
            sys.exit(f"error: {record['label']} was changed or removed after its blind prediction; restore it")
    return {blind[record["fingerprint"]]: Outcome(**record["predicted"]) for record in records}


def record_blind(scenario: Scenario, predicted: Outcome, seeds: int) -> None:
    record = {"label": scenario.label, "fingerprint": scenario.fingerprint, "seeds": seeds}
    with BLIND_RECORD.open("a") as file:
        print(json.dumps({**record, "predicted": asdict(predicted)}), file=file)
