"""Injects a fault into a real cluster, and returns when it is over."""

from __future__ import annotations

import os
import signal
import subprocess
import time

from cluster import Cluster
from scenario import Fault

SYNC_CALLS = "fsync,fdatasync"


def sleep_until(moment: float) -> None:
    time.sleep(max(moment - time.monotonic(), 0))


def inject(cluster: Cluster, fault: Fault, start: float) -> None:
    # A fault without an end only has to outlast the trial.
    duration = min(fault.duration, 2 * cluster.scenario.run_for)
    end = start + duration
    sleep_until(start)
    match fault.kind:
        case "kill" | "stop":
            send_signal(cluster, fault, signal.SIGKILL if fault.kind == "kill" else signal.SIGTERM)
            sleep_until(end)
            for node in fault.nodes:
                cluster.process(node).wait()
                cluster.start(node)
        case "pause":
            send_signal(cluster, fault, signal.SIGSTOP)
            sleep_until(end)
            send_signal(cluster, fault, signal.SIGCONT)
        case "stall_disk":
            delay_syncs(cluster, fault, 2 * duration, duration)
        case "slow_disk":
            delay_syncs(cluster, fault, fault.sync, duration)
        case "isolate" | "partition" | "slow_link":
            degrade_links(cluster, fault, end)
        case "flap":
            while time.monotonic() < end:
                degrade_links(cluster, fault, min(start + fault.every, end))
                start += 2 * fault.every
                sleep_until(start)


def send_signal(cluster: Cluster, fault: Fault, number: signal.Signals) -> None:
    for node in fault.nodes:
        cluster.process(node).send_signal(number)


def delay_syncs(cluster: Cluster, fault: Fault, delay: float, duration: float) -> None:
    """Holds each sync call for `delay`. At the end strace detaches, which releases the calls that it still holds."""
    command = ["strace", "--follow-forks", f"--output={os.devnull}", f"--trace={SYNC_CALLS}"]
    command.append(f"--inject={SYNC_CALLS}:delay_enter={round(delay * 1e6)}")
    command += [f"--attach={cluster.process(node).pid}" for node in fault.nodes]
    strace = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    assert strace.stderr
    for _ in fault.nodes:
        if "attached" not in (line := strace.stderr.readline()):
            raise RuntimeError(f"strace cannot trace the nodes: {line}")
    time.sleep(duration)
    strace.terminate()
    strace.communicate()


def degrade_links(cluster: Cluster, fault: Fault, end: float) -> None:
    cluster.router.faults.append(fault)
    sleep_until(end)
    cluster.router.faults.remove(fault)
