"""The processes of one cluster, each in its own network namespace."""

from __future__ import annotations

import contextlib
import os
import random
import subprocess
import time
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from network import SUBNET, Router
from products import CLIENT_PORT, PRODUCTS
from scenario import Scenario


class Unhealthy(Exception):
    """The cluster did not form, or had an election before the first fault."""


class Cluster:
    def __init__(self, scenario: Scenario, folder: Path) -> None:
        self.scenario = scenario
        self.product = PRODUCTS[scenario.product]
        self.folder = folder
        self.members = [f"{SUBNET}.{number}" for number, _ in enumerate(scenario.nodes, 1)]
        clients = {group.name: f"{SUBNET}.{number}" for number, group in enumerate(scenario.clients, 101)}
        self.addresses = dict(zip(scenario.nodes, self.members)) | clients
        self.router = Router(self.members, list(clients.values()))
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def process(self, node: str) -> subprocess.Popen[bytes]:
        return self.processes[self.addresses[node]]

    def log(self, node: str) -> Path:
        return self.folder / f"{self.addresses[node]}.log"

    def connection(self, client: str, node: str, timeout: float) -> HTTPConnection:
        return HTTPConnection(self.addresses[node], CLIENT_PORT, timeout, (self.addresses[client], 0))

    def start(self, node: str) -> None:
        own = self.addresses[node]
        command = ["nsenter", f"--net=/run/netns/{own}"]
        command += self.product.command(self.scenario, own, self.members, str(self.folder / own))
        with self.log(node).open("ab") as log:
            # Both products would take settings and proxies from the environment.
            self.processes[own] = subprocess.Popen(command, stdout=log, stderr=log, env={"PATH": os.environ["PATH"]})

    def form(self) -> None:
        """Starts the nodes, waits until each accepts a write, renames them so that n1 leads, and adds the latencies."""
        for node in self.scenario.nodes:
            self.start(node)
            # etcd nodes that start together also tick together, and would split the vote too often.
            time.sleep(random.uniform(0, self.scenario.heartbeat))
        deadline = time.monotonic() + 20 + 10 * self.scenario.election_timeout
        while (leader := self.working_leader()) is None:
            if time.monotonic() > deadline:
                raise Unhealthy
            time.sleep(0.3)
        leader_first = sorted(self.members, key=lambda address: (address != leader, random.random()))
        self.addresses.update(zip(self.scenario.nodes, leader_first))
        self.router.names = {address: name for name, address in self.addresses.items()}
        self.router.latencies = self.scenario.latencies()

    def working_leader(self) -> str | None:
        """Returns the leader's address, if there is exactly one and a write succeeds through every node."""
        leaders = []
        for node in self.scenario.nodes:
            try:
                with contextlib.closing(self.connection("c1", node, timeout=1)) as connection:
                    self.product.write(connection)
                    if self.product.is_leader(connection):
                        leaders.append(self.addresses[node])
            except (OSError, HTTPException):
                return None
        return leaders[0] if len(leaders) == 1 else None

    def elections_won(self) -> int:
        return sum(self.log(node).read_bytes().count(self.product.victory) for node in self.scenario.nodes)
