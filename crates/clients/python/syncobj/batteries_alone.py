"""Reproduces bugs in the batteries of PySyncObj 0.3.17 without Whitewater. Exits with status 1 if any is present.

    python3 batteries_alone.py [CASE...]

Three processes run real nodes, with the library's own threads and TCP transport, on free loopback ports.
As by default, each process has its own hash seed. The script fixes them so that the output is repeatable.
"""

from __future__ import annotations

import logging
import multiprocessing
import os
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from typing import Any

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplList, ReplSet

NODES = range(3)
TIMEOUT = 60
STALL = 1
"""The seconds without progress after which a cluster that keeps raising counts as stalled."""


class Errors(logging.Handler):
    """Keeps the last exception that the library has logged."""

    last: str | None = None

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info:
            self.last = repr(record.exc_info[1])


def run_node(number: int, addresses: list[str], folder: str, pipe: Any) -> None:
    """Evaluates this script's expressions on one node."""
    errors, items, members = Errors(), ReplList(), ReplSet()
    logging.root.addHandler(errors)
    conf = SyncObjConf(fullDumpFile=f"{folder}/{number}", useFork=False, connectionRetryTime=0.2)
    node = SyncObj(addresses[number], addresses, conf, consumers=[items, members])
    while True:
        expression = pipe.recv()
        try:
            pipe.send(eval(expression, {"node": node, "items": items, "members": members, "errors": errors}))
        except KeyError as error:
            pipe.send(error)


def free_addresses() -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in NODES]
        return [f"127.0.0.1:{bound.getsockname()[1]}" for bound in sockets]


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"the cluster made no progress for {TIMEOUT} s")
        time.sleep(0.02)


class Cluster:
    def __init__(self, folder: str) -> None:
        self.folder, self.addresses = folder, free_addresses()
        self.processes: dict[int, Any] = {}
        self.pipes: dict[int, Any] = {}
        for number in NODES:
            self.start(number)

    def start(self, number: int) -> None:
        os.environ["PYTHONHASHSEED"] = str(number + 1)
        context = multiprocessing.get_context("spawn")
        self.pipes[number], pipe = context.Pipe()
        self.processes[number] = context.Process(target=run_node, args=(number, self.addresses, self.folder, pipe))
        self.processes[number].start()

    def kill(self, number: int) -> None:
        self.processes[number].kill()
        self.processes[number].join()

    def close(self) -> None:
        for number in NODES:
            self.kill(number)

    def ask(self, number: int, expression: str) -> Any:
        self.pipes[number].send(expression)
        if not self.pipes[number].poll(TIMEOUT):
            raise TimeoutError(f"node {number} did not finish {expression}")
        return self.pipes[number].recv()

    def ask_all(self, expression: str) -> list[Any]:
        return [self.ask(number, expression) for number in NODES]

    def commit(self, call: str, until: str) -> None:
        """Makes a call on node 0, and waits for a condition on every node."""
        wait_until(lambda: all(self.ask_all("node.isReady()")))
        self.ask(0, call)
        wait_until(lambda: all(self.ask_all(until)))

    def stalled_by(self, call: str) -> str | None:
        """A leader that raises sends nothing more. Its successor does the same, and then no majority is left."""
        applied = max(self.ask_all("node.raftLastApplied"))
        self.ask(0, call)
        self.ask(0, "items.append('later')")

        def errors() -> list[str]:
            return [error for error in self.ask_all("errors.last") if error]

        wait_until(lambda: len(errors()) >= 2 or any(self.ask_all("'later' in items.rawData()")))
        time.sleep(STALL)
        if errors() and max(self.ask_all("node.raftLastApplied")) == applied:
            return f"after {call}, a majority keeps raising {errors()[0]}, and no node applies a later entry"
        return None


def set_pop(cluster: Cluster) -> str | None:
    cluster.commit("members.update(['a', 'b', 'c', 'd'])", until="len(members) == 4")
    cluster.commit("members.pop()", until="len(members) == 3")
    sets = cluster.ask_all("''.join(sorted(members.rawData()))")
    return f"after one pop() from abcd, the nodes have {', '.join(sets)}" if len(set(sets)) > 1 else None


def list_pop(cluster: Cluster) -> str | None:
    cluster.commit("items.append('a')", until="len(items) == 1")
    return cluster.stalled_by("items.pop()")


def remove_missing(cluster: Cluster) -> str | None:
    cluster.commit("members.add('a')", until="len(members) == 1")
    return cluster.stalled_by("members.remove('b')")


def version_after_restart(cluster: Cluster) -> str | None:
    cluster.commit("node.setCodeVersion(1)", until="node.getCodeVersion() == 1")
    cluster.commit("items.append('a')", until="len(items) == 1")
    cluster.commit("items.__setitem__(0, 'b')", until="items[0] == 'b'")
    cluster.ask(0, "node.forceLogCompaction()")
    wait_until(lambda: os.path.exists(f"{cluster.folder}/0"))
    cluster.kill(0)
    cluster.start(0)
    wait_until(lambda: cluster.ask(0, "node.getCodeVersion() == 1 and node.isReady()"))
    if isinstance(cluster.ask(0, "items.__setitem__(0, 'c')"), KeyError):
        return "after a restart from a snapshot, the code version is 1, but items[0] = 'c' raises KeyError"
    return None


def main(names: list[str]) -> int:
    functions = set_pop, list_pop, remove_missing, version_after_restart
    cases = {case.__name__.replace("_", "-"): case for case in functions}
    if unknown := set(names) - set(cases):
        print(f"unknown case {min(unknown)}; choose from {', '.join(cases)}", file=sys.stderr)
        return 2
    status = 0
    for name in names or cases:
        with tempfile.TemporaryDirectory() as folder, closing(Cluster(folder)) as cluster:
            failure = cases[name](cluster)
        print(f"FAIL {name}: {failure}" if failure else f"ok   {name}")
        status |= failure is not None
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
