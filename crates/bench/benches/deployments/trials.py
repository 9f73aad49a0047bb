"""Runs real trials in parallel, each on a new cluster, and saves them as JSON lines."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import json
import multiprocessing
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from cluster import Cluster
from experiments import Experiment
from faults import inject
from products import PRODUCTS, installed_version
from writer import Writer

PR_SET_PDEATHSIG = 1
MAX_ATTEMPTS = 5


@dataclass(frozen=True)
class Trial:
    experiment: str
    product: str
    version: str
    cores: int | None
    # The attempts that were discarded before this one.
    spoilt: int
    first_node: int
    elections: int
    # Seconds: the longest outage, or the latency of each write.
    values: list[float]

    @property
    def key(self) -> tuple[str, str]:
        return self.experiment, self.product


class Spoilt(Exception):
    """The cluster was not healthy before the fault."""


def observe(cluster: Cluster, cleanup: contextlib.ExitStack) -> tuple[Writer, int, list[float]]:
    """Returns the writer, the number of elections won since the fault began, and the latencies of the writes."""
    experiment = cluster.experiment
    try:
        cluster.form()
    except TimeoutError as error:
        raise Spoilt from error
    won_before = cluster.elections_won()
    # The first election synchronises the nodes' timers. Let them drift apart, and start the fault at a random phase.
    time.sleep(random.uniform(2, 5) * experiment.election_timeout)
    if cluster.working_leader() != cluster.address(1):
        raise Spoilt
    writer = Writer(cluster)
    cleanup.callback(writer.cancel)
    writer.start()
    time.sleep(random.uniform(0.5, 1.5) + random.uniform(0, experiment.think))
    if cluster.elections_won() != won_before:
        raise Spoilt
    start = time.monotonic()
    if experiment.fault:
        inject(cluster, experiment.fault)
    time.sleep(experiment.aftermath * experiment.election_timeout)
    writer.finish()
    latencies = [round(acknowledged - sent, 5) for sent, acknowledged in writer.writes if acknowledged > start]
    return writer, cluster.elections_won() - won_before, latencies


def run_trial(versions: dict[str, str], logs: Path | None, job: tuple[Experiment, str, int]) -> Trial | str:
    """Returns the trial, or the reason why it failed."""
    experiment, product, number = job
    label = f"{experiment.name}-{product}-{number}"
    for spoilt in range(MAX_ATTEMPTS):
        with contextlib.ExitStack() as cleanup:
            folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="whitewater-", dir="/dev/shm")))
            if logs:
                data = shutil.ignore_patterns("*[0-9]")
                cleanup.callback(shutil.copytree, folder, logs / label, ignore=data, dirs_exist_ok=True)
            cluster = Cluster(PRODUCTS[product], experiment, folder)
            if cluster.needs_relay:
                cleanup.enter_context(cluster.relay.running())
            cleanup.callback(cluster.close)
            try:
                writer, elections, latencies = observe(cluster, cleanup)
            except Spoilt:
                continue
            except (OSError, RuntimeError) as error:
                return f"{label}: {error}"
            values = latencies if experiment.measure == "commit_latency" else [max(latencies)]
            cores = os.cpu_count()
            return Trial(experiment.name, product, versions[product], cores, spoilt, writer.first_node, elections, values)
    return f"{label}: the cluster was unhealthy before the fault {MAX_ATTEMPTS} times; see why with --logs"


def prepare_worker() -> None:
    """Makes a worker stop its nodes and delete their data when the main process ends, even by SIGKILL."""
    os.setsid()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)


def load(path: Path) -> list[Trial]:
    return [Trial(**json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


def run(selected: list[tuple[Experiment, str]], path: Path, count: int | None, workers: int, logs: Path | None) -> bool:
    """Replaces the saved trials of the selected experiments, and returns whether all trials were completed."""
    replaced = {(experiment.name, product) for experiment, product in selected}
    kept = [trial for trial in load(path) if trial.key not in replaced]
    versions = {product: installed_version(product) for product in {product for _, product in selected}}
    jobs = [(row, product, number) for row, product in selected for number in range(count or row.trial_count(product))]
    # In random order, every experiment sees the same background load as the one that measures the noise.
    random.shuffle(jobs)
    is_complete = True
    path.parent.mkdir(parents=True, exist_ok=True)
    with multiprocessing.get_context("fork").Pool(workers, prepare_worker) as pool, path.open("w", buffering=1) as file:
        file.writelines(json.dumps(asdict(trial)) + "\n" for trial in kept)
        for done, result in enumerate(pool.imap_unordered(functools.partial(run_trial, versions, logs), jobs), 1):
            if isinstance(result, Trial):
                file.write(json.dumps(asdict(result)) + "\n")
            else:
                print(f"error: {result}", file=sys.stderr)
                is_complete = False
            if done % 50 == 0:
                print(f"{done} of {len(jobs)} trials", file=sys.stderr)
    return is_complete
