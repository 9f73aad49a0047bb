"""Runs one trial, and prints its measures as JSON, or `null` if the cluster was unhealthy.

`trials.py` starts this as the first process of new PID, mount and network namespaces. However it ends, the kernel
kills the nodes and frees their data and devices, so nothing here cleans up.
"""

from __future__ import annotations

import json
import os
import random
import shutil
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path

from clients import Client, outages
from cluster import Cluster, Unhealthy
from faults import inject, sleep_until
from scenario import Json, Scenario

# Time for the nodes to open their remaining connections, and for TCP to learn the round-trip times.
WARM_UP = 1


def in_background(task: Callable[[], None]) -> None:
    def fail_trial(failure: threading.ExceptHookArgs) -> None:
        traceback.print_exception(failure.exc_value)
        os._exit(1)

    threading.excepthook = fail_trial
    threading.Thread(target=task, daemon=True).start()


def observe(cluster: Cluster) -> Json:
    scenario = cluster.scenario
    in_background(cluster.router.run)
    cluster.form()
    won_before = cluster.elections_won()
    clients = [Client(cluster, group) for group in scenario.clients for _ in range(group.count)]
    time.sleep(WARM_UP)

    start, unix_time = time.monotonic(), time.time()
    end = start + scenario.run_for
    fault_times = [round(random.uniform(fault.earliest, fault.latest), 4) for fault in scenario.faults]
    for client in clients:
        in_background(client.run)
    for fault, at in zip(scenario.faults, fault_times):
        in_background(partial(inject, cluster, fault, start + at))
    # Look a little early, because a `stop` elects a new leader at once.
    sleep_until(start + min(fault_times, default=0) - 0.1)
    if cluster.elections_won() != won_before:
        raise Unhealthy
    sleep_until(end)

    for node in scenario.nodes:
        ends = [at + fault.duration for fault, at in zip(scenario.faults, fault_times) if node in fault.nodes]
        if max(ends, default=0) < scenario.run_for and cluster.process(node).poll() is not None:
            raise RuntimeError(f"{node} exited by itself; see why with --logs")
    requests = [request for client in clients for request in client.requests if request.sent < end]
    periods = [(round(first - start, 4), round(last - first, 4)) for first, last in outages(requests, end)]
    return {
        "unix_time": unix_time,
        "fault_times": fault_times,
        "leader_changes": cluster.elections_won() - won_before,
        "longest_outage": max(length for _, length in periods),
        "outages": [(at, length) for at, length in periods if length > scenario.outage_threshold],
        "latencies": [round(min(request.answered, end) - request.sent, 4) for request in requests],
    }


def main(path: str, product: str, logs: str | None = None) -> None:
    if os.getpid() != 1:
        sys.exit("error: a trial needs its own namespaces; use `make bench-deployments`")
    # This also keeps the names of the namespaces private. With tmpfs, each etcd would preallocate 128 MB.
    subprocess.run(["mount", "--no-mtab", "--types", "ramfs", "trial", "/run"], check=True)
    cluster = Cluster(Scenario(Path(path), product), Path("/run"))
    result = None
    try:
        result = observe(cluster)
    except Unhealthy:
        pass
    finally:
        if logs:
            Path(logs).mkdir(parents=True, exist_ok=True)
            Path(logs, "trial.json").write_text(json.dumps({"addresses": cluster.addresses, **(result or {})}) + "\n")
            for node in cluster.scenario.nodes:
                shutil.copy(cluster.log(node), Path(logs, f"{node}.log"))
    print(json.dumps(result))


if __name__ == "__main__":
    main(*sys.argv[1:])
