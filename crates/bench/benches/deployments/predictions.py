"""Turns an experiment into a Whitewater scenario, and runs it."""

from __future__ import annotations

import json
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from experiments import Experiment, Fault

# In election timeouts.
EARLIEST_FAULT, LATEST_FAULT = 10, 12
EXIT_UNMET_EXPECTATION = 3
# The action's name for `Fault.time`.
TIME_FIELDS = {"slow_disk": "sync", "slow_link": "latency", "flap": "every"}

Json = dict[str, object]


@dataclass(frozen=True)
class Outcome:
    median: float
    p90: float
    election_share: float


def duration(seconds: float) -> str:
    return f"{seconds * 1000:.10g}ms"


def action(fault: Fault) -> Json:
    names = [f"n{node}" for node in fault.targets]
    if fault.kind == "partition":
        return {"partition": {"groups": [names]}}
    arguments: Json = {"node": names[0] if len(names) == 1 else names}
    if fault.peer:
        arguments["peer"] = f"n{fault.peer}"
    if fault.kind in TIME_FIELDS:
        arguments[TIME_FIELDS[fault.kind]] = duration(fault.time)
    return {fault.kind: arguments}


def timeline(experiment: Experiment) -> list[Json]:
    entries: list[Json] = [{"at": "0s", "do": {"timeout": {"node": "n1"}}}]
    if fault := experiment.fault:
        window = [duration(count * experiment.election_timeout) for count in (EARLIEST_FAULT, LATEST_FAULT)]
        entries.append({"at": {"between": window}, "do": action(fault)})
        if fault.duration:
            entries[-1]["for"] = duration(fault.duration)
    return entries


def client(experiment: Experiment) -> Json:
    fields: Json = {"count": 1, "think": duration(experiment.think), "reads": 0, "timeout": duration(experiment.timeout)}
    if experiment.attached_to:
        fields["node"] = f"n{experiment.attached_to}"
    if experiment.writer_region:
        fields["region"] = f"r{experiment.writer_region}"
    return fields


def region(experiment: Experiment, node: int) -> Json:
    round_trips = {f"r{other}": duration(time) for (one, other), time in experiment.round_trips.items() if one == node}
    return {"nodes": [f"n{node}"], "rtt": round_trips} if round_trips else {"nodes": [f"n{node}"]}


def scenario(experiment: Experiment, product: str) -> Json:
    lead_time = LATEST_FAULT * experiment.election_timeout if experiment.fault else 0
    fields: Json = {
        "version": 1,
        "name": f"{experiment.name}-{product}",
        "preset": product,
        "nodes": experiment.node_count,
        "run_for": duration(lead_time + experiment.observed_time),
        "settle": False,
        "election_timeout": [duration(experiment.election_timeout), duration(2 * experiment.election_timeout)],
        "network": {"latency": "200us"},
        "disk": {"sync": "100us"},
        "clients": [client(experiment)],
        "timeline": timeline(experiment),
        "measure": ["longest_outage", "leader_changes", "commit_latency"],
        # The runs that miss this bound are those with an election.
        "expect": [{"measured": {"what": "leader_changes", "at_most": 0}}],
    }
    if product == "etcd":
        fields["heartbeat"] = duration(experiment.heartbeat)
        if not experiment.pre_vote:
            fields["system"] = {"whitewater": {"pre_vote": False}}
    if experiment.round_trips:
        fields["regions"] = {f"r{node}": region(experiment, node) for node in experiment.nodes}
    return fields


def predict(whitewater: Path, folder: Path, experiment: Experiment, product: str, seeds: int) -> Outcome:
    """Leaves the scenario in `folder`, so that a prediction can be investigated."""
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / f"{experiment.name}-{product}.json"
    path.write_text(json.dumps(scenario(experiment, product), indent=2) + "\n")
    options = ["--seeds", str(seeds), "--format", "json", "--no-project"]
    process = subprocess.run([whitewater.resolve(), "run", path, *options], capture_output=True, text=True, check=False)
    if process.returncode not in (0, EXIT_UNMET_EXPECTATION):
        sys.exit(f"{process.stderr}error: `whitewater run {path} --seeds {seeds}` exited with {process.returncode}")
    (result,) = json.loads(process.stdout)["scenarios"]
    measure = next(measure for measure in result["measures"] if measure["measure"] == experiment.measure)
    (no_election,) = result["expectations"]
    assert no_election["met"] + no_election["unmet"] == seeds, f"{no_election} does not cover {seeds} seeds"
    return Outcome(measure["p50"] / 1e9, measure["p90"] / 1e9, no_election["unmet"] / seeds)
