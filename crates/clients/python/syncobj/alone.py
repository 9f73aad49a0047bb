"""Reproduces bugs in PySyncObj 0.3.17 without Whitewater. Exits with status 1 if any is present.

    python3 alone.py [CASE...]

Three nodes use the library's own journal and dump files, with default timeouts and batch sizes. The script
controls the clock and the delivery of messages. As with TCP, a connection never reorders or duplicates them.
"""

from __future__ import annotations

import logging
import pickle
import random
import sys
import tempfile
from collections import defaultdict
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated, syncobj
from pysyncobj.node import Node
from pysyncobj.transport import Transport

NODES = "abc"
HEARTBEAT = 0.11
ELECTION_TIMEOUT = 1.5


class Store(SyncObj):
    def __init__(self, name: str, path: str, transport: Transport) -> None:
        conf = SyncObjConf(autoTick=False, useFork=False, journalFile=path, fullDumpFile=path + ".dump")
        super().__init__(name, NODES, conf, nodeClass=Node, transport=transport)
        self.items: dict[str, bytes] = {}

    @replicated
    def put(self, key: str, value: bytes) -> str:
        self.items[key] = value
        return key


class Cluster:
    """Nodes a, b and c, with a as the first leader."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.nodes: dict[str, Store] = {}
        self.transports: dict[str, Transport] = {}
        self.in_flight: dict[tuple[str, str], list[bytes]] = defaultdict(list)
        self.clocks: dict[str, float] = defaultdict(float)
        self.results: dict[str, str] = {}
        """The result of each put that was reported as successful."""
        for name in NODES:
            self.restart(name)
        self.elect("a", NODES)

    def use_clock(self, name: str) -> None:
        syncobj.monotonicTime = lambda: self.clocks[name]

    def restart(self, name: str) -> None:
        """Kills and restarts a process. Its files are intact."""
        self.use_clock(name)
        self.reset_connections(name)
        transport = self.transports[name] = Transport(None, None, None)
        transport.send = lambda to, message: self.in_flight[name, to.id].append(pickle.dumps(message))
        self.nodes[name] = Store(name, f"{self.folder}/{name}", transport)
        for peer in self.nodes[name].otherNodes:
            transport._onNodeConnected(peer)
        self.tick(name)

    def reset_connections(self, name: str) -> None:
        for link, messages in self.in_flight.items():
            if name in link:
                messages.clear()

    def tick(self, name: str, after: float = 0) -> None:
        self.clocks[name] += after
        self.use_clock(name)
        self.nodes[name].doTick()

    def deliver(self, sender: str, to: str, count: int | None = None, tick: bool = True) -> None:
        """Delivers the oldest `count` messages of a connection, or all of them."""
        self.use_clock(to)
        messages = self.in_flight[sender, to]
        for _ in messages[:count]:
            self.transports[to]._onMessageReceived(Node(sender), pickle.loads(messages.pop(0)))
        if tick:
            self.tick(to)

    def run(self, leader: str, group: str, heartbeats: int = 4) -> None:
        """Lets `group` communicate, while the other nodes are partitioned away."""
        for _ in range(heartbeats):
            self.tick(leader, HEARTBEAT)
            for name in group.replace(leader, ""):
                self.deliver(leader, name)
                self.deliver(name, leader)
        for name in set(NODES) - set(group):
            self.reset_connections(name)

    def elect(self, leader: str, group: str) -> None:
        self.tick(leader, ELECTION_TIMEOUT)
        self.run(leader, group)

    def put(self, name: str, key: str, size: int = 0) -> None:
        def done(result: Any, error: int) -> None:
            if error == FAIL_REASON.SUCCESS:
                self.results[key] = result

        self.nodes[name].put(key, random.randbytes(size), callback=done)
        self.tick(name)

    def write_dump(self, name: str) -> None:
        """Takes a snapshot. The library trims the journal in the next tick."""
        self.nodes[name].forceLogCompaction()
        self.tick(name)

    def resend_twice(self, leader: str, follower: str) -> None:
        """A follower that is behind rejects two heartbeats, and the leader responds to each rejection."""
        for _ in range(2):
            self.tick(leader, HEARTBEAT)
        self.deliver(leader, follower)
        for _ in range(2):
            self.deliver(follower, leader, 1)
            self.tick(leader, HEARTBEAT)

    def lost(self, key: str) -> str | None:
        if key in self.results and not any(key in node.items for node in self.nodes.values()):
            return f"put({key!r}) succeeded, but no node has the key"
        return None


def snapshot_commits(cluster: Cluster) -> str | None:
    cluster.put("a", "x")
    cluster.elect("b", "bc")
    for key in "123":
        cluster.put("b", key, 40_000)
    cluster.run("b", "bc")
    cluster.write_dump("b")
    cluster.run("b", "abc", 1)
    cluster.tick("b", HEARTBEAT)
    cluster.deliver("b", "a", 1)  # The first chunk of the snapshot.
    cluster.run("b", "abc")
    return cluster.lost("x")


def deletes_matching(cluster: Cluster) -> str | None:
    for key in "12":
        cluster.put("a", key, 40_000)
    cluster.put("a", "x")  # This entry is in a second batch.
    cluster.run("a", "a", 1)
    cluster.resend_twice("a", "b")
    cluster.deliver("a", "b", 3)  # Both batches, then the first one again.
    cluster.deliver("b", "a")
    cluster.restart("a")
    cluster.elect("b", "bc")
    cluster.run("b", "abc", 20)
    return cluster.lost("x")


def restart_clears_journal(cluster: Cluster) -> str | None:
    cluster.put("a", "1")
    cluster.run("a", "abc")
    cluster.put("a", "x")
    cluster.run("a", "ab", 1)
    cluster.write_dump("b")
    cluster.restart("b")
    cluster.restart("a")
    cluster.elect("b", "bc")
    cluster.run("b", "abc", 20)
    return cluster.lost("x")


def never_catches_up(cluster: Cluster) -> str | None:
    cluster.put("a", "x")
    cluster.elect("b", "bc")
    for key in range(100):
        cluster.put("b", str(key), 1000)
    cluster.run("b", "bc")
    cluster.run("b", "abc", 500)
    keys = len(cluster.nodes["a"].items)
    return f"after 500 heartbeats, a has {keys} of 100 keys" if keys < 100 else None


def empty_journal(cluster: Cluster) -> str | None:
    for key in "123456":
        cluster.put("a", key)
        cluster.run("a", "ac")
        if key == "3":
            cluster.write_dump("a")
    cluster.resend_twice("a", "b")
    cluster.deliver("a", "b", 3)  # The snapshot in two chunks, and the entries after it.
    cluster.write_dump("b")
    try:
        cluster.deliver("a", "b", 2)  # The same snapshot again.
        cluster.run("a", "abc")
    except IndexError:
        return f"IndexError; b's journal has {cluster.nodes['b']._getRaftLogSize()} entries"
    return None


def request_id(cluster: Cluster) -> str | None:
    cluster.put("b", "old")
    cluster.deliver("b", "a", tick=False)  # The leader stalls with the request in its queue.
    cluster.restart("b")
    cluster.put("b", "x")
    cluster.tick("a", HEARTBEAT)
    cluster.deliver("a", "b", 1)
    cluster.run("a", "abc")
    result = cluster.results.get("x", "x")
    return f"put('x') returned the result of put({result!r})" if result != "x" else None


def main(names: list[str]) -> int:
    data_loss = snapshot_commits, deletes_matching, restart_clears_journal
    others = never_catches_up, empty_journal, request_id
    cases = {case.__name__.replace("_", "-"): case for case in data_loss + others}
    if unknown := set(names) - set(cases):
        print(f"unknown case {min(unknown)}; choose from {', '.join(cases)}", file=sys.stderr)
        return 2
    logging.disable()
    status = 0
    for name in names or cases:
        random.seed(0)
        with tempfile.TemporaryDirectory() as folder:
            failure = cases[name](Cluster(folder))
        print(f"FAIL {name}: {failure}" if failure else f"ok   {name}")
        status |= failure is not None
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
