"""Injects a fault into a real cluster, and returns when it is over."""

from __future__ import annotations

import contextlib
import itertools
import os
import signal
import subprocess
import time

from cluster import DIE_WITH_PARENT, Cluster
from experiments import Fault
from relay import Link

SYNC_CALLS = "fsync,fdatasync"


def inject(cluster: Cluster, fault: Fault) -> None:
    match fault.kind:
        case "kill":
            terminate(cluster, fault, signal.SIGKILL)
        case "stop":
            terminate(cluster, fault, signal.SIGTERM)
        case "pause":
            send_signal(cluster, fault, signal.SIGSTOP)
            time.sleep(fault.duration)
            send_signal(cluster, fault, signal.SIGCONT)
        case "stall_disk":
            delay_syncs(cluster, fault, 2 * fault.duration)
        case "slow_disk":
            delay_syncs(cluster, fault, fault.time)
        case "isolate" | "partition":
            cut_links(cluster, fault, fault.duration)
        case "flap":
            end = time.monotonic() + fault.duration
            while (remaining := end - time.monotonic()) > 0:
                cut_links(cluster, fault, min(fault.time, remaining))
                time.sleep(max(min(fault.time, end - time.monotonic()), 0))
        case "slow_link":
            usual = cluster.relay.delays
            cluster.relay.delays = usual | {link: usual.get(link, 0) + fault.time for link in links(cluster, fault)}
            time.sleep(fault.duration)
            cluster.relay.delays = usual


def send_signal(cluster: Cluster, fault: Fault, number: signal.Signals) -> None:
    for node in fault.targets:
        cluster.process(node).send_signal(number)


def terminate(cluster: Cluster, fault: Fault, number: signal.Signals) -> None:
    send_signal(cluster, fault, number)
    if fault.duration:
        time.sleep(fault.duration)
        for node in fault.targets:
            cluster.process(node).wait()
            cluster.start(node)


def delay_syncs(cluster: Cluster, fault: Fault, delay: float) -> None:
    """Holds each sync call for `delay`. At the end strace detaches, which releases the calls that it still holds."""
    command = [*DIE_WITH_PARENT, "strace", "--follow-forks", f"--output={os.devnull}", f"--trace={SYNC_CALLS}"]
    command.append(f"--inject={SYNC_CALLS}:delay_enter={round(delay * 1e6)}")
    command += [f"--attach={cluster.process(node).pid}" for node in fault.targets]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace, contextlib.ExitStack() as cleanup:
        cleanup.callback(strace.terminate)
        assert strace.stderr
        for _ in fault.targets:
            if "attached" not in (line := strace.stderr.readline()):
                raise RuntimeError(f"strace needs permission to trace the nodes; try as root: {line}")
        time.sleep(fault.duration)
        strace.terminate()
        strace.communicate()


def links(cluster: Cluster, fault: Fault) -> set[Link]:
    others = [fault.peer] if fault.peer else [node for node in cluster.experiment.nodes if node not in fault.targets]
    return {cluster.link(one, other) for one, other in itertools.product(fault.targets, others)}


def cut_links(cluster: Cluster, fault: Fault, duration: float) -> None:
    cluster.relay.cut = links(cluster, fault)
    time.sleep(duration)
    cluster.relay.cut = set()
