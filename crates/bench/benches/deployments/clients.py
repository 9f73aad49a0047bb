"""A client that repeats each request until some node answers it, and the outages that clients see."""

from __future__ import annotations

import math
import random
import select
import threading
import time
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException

from cluster import Cluster
from scenario import ClientGroup

RETRY_PAUSE = 0.01

Connections = dict[str, HTTPConnection]
SETUP_TIMEOUT = 5


@dataclass
class Request:
    is_read: bool
    sent: float
    answered: float = math.inf


class Client:
    def __init__(self, cluster: Cluster, group: ClientGroup) -> None:
        self.cluster, self.group = cluster, group
        self.nodes = [group.node] if group.node else cluster.scenario.nodes
        self.position = random.randrange(len(self.nodes))
        # Each pending request has a connection to every node for itself.
        self.idle_connections = [self.new_connections()]
        for connection in self.idle_connections[0].values():
            connection.connect()
        self.requests: list[Request] = []

    def new_connections(self) -> Connections:
        return {node: self.cluster.connection(self.group.name, node, self.group.timeout) for node in self.nodes}

    def run(self) -> None:
        time.sleep(random.uniform(0, self.group.pause))
        while True:
            connections = self.idle_connections.pop() if self.idle_connections else self.new_connections()
            if self.group.is_open_loop:
                threading.Thread(target=self.complete_request, args=[connections], daemon=True).start()
            else:
                self.complete_request(connections)
            time.sleep(self.group.pause)

    def complete_request(self, connections: Connections) -> None:
        request = Request(random.random() < self.group.reads, time.monotonic())
        self.requests.append(request)
        while not self.attempt(request, connections):
            time.sleep(RETRY_PAUSE)
        request.answered = time.monotonic()
        self.idle_connections.append(connections)

    def attempt(self, request: Request, connections: Connections) -> bool:
        is_round_robin = self.cluster.scenario.is_round_robin
        for _ in self.nodes:
            node = self.nodes[self.position % len(self.nodes)]
            self.position += 1
            # etcd's client reconnects in the background, so a node that has exited does not cost it a round trip.
            if is_round_robin and self.cluster.process(node).poll() is not None:
                continue
            try:
                self.send(connections[node], request)
            except (OSError, HTTPException) as error:
                connections[node].close()
                if is_round_robin and isinstance(error, ConnectionRefusedError):
                    continue
                return False
            if not is_round_robin:
                self.position -= 1
            return True
        return False

    def send(self, connection: HTTPConnection, request: Request) -> None:
        product = self.cluster.product
        deadline = time.monotonic() + self.group.timeout
        # An idle connection is readable only if the node has closed it.
        if not connection.sock or select.select([connection.sock], [], [], 0)[0]:
            connection.close()
            connection.connect()
        connection.sock.settimeout(max(deadline - time.monotonic(), 0))
        (product.read if request.is_read else product.write)(connection)


def outages(requests: list[Request], end: float) -> list[tuple[float, float]]:
    """Returns the start and end of each outage, by the rules of the simulator's `measures/outages.rs`."""
    events = [(moment, request) for request in requests for moment in (request.sent, request.answered) if moment < end]
    periods = []
    # The requests that are neither answered nor overtaken.
    waiting: list[Request] = []
    start: float | None = None
    for now, request in sorted(events, key=lambda event: event[0]):
        if now == request.sent:
            waiting.append(request)
            start = now if start is None else start
            continue
        waiting = [each for each in waiting if each.sent > request.sent or (request.is_read and not each.is_read)]
        if start is not None and (not request.is_read or all(each.is_read for each in waiting)):
            periods.append((start, now))
            start = now if waiting else None
    return periods if start is None else [*periods, (start, end)]
