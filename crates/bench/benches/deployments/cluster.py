"""The processes of one cluster, on loopback addresses that no other cluster uses."""

from __future__ import annotations

import contextlib
import os
import random
import socket
import subprocess
import time
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from experiments import Experiment
from products import CLIENT_PORT, Address, Product
from relay import Link, Relay

# The kernel kills a process with this prefix when its parent dies, even if it is frozen.
DIE_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL")


class Cluster:
    def __init__(self, product: Product, experiment: Experiment, folder: Path) -> None:
        self.product = product
        self.experiment = experiment
        self.folder = folder
        self.needs_relay = bool(experiment.round_trips or (experiment.fault and experiment.fault.affects_links))
        high, low = divmod(os.getpid(), 256)
        subnet = f"127.{1 + high % 254}.{low}"
        offset = 100 if self.needs_relay else 0
        self.addresses = [Address(f"{subnet}.{node}", f"{subnet}.{node + offset}") for node in experiment.nodes]
        self.relay = Relay(list(self.addresses))
        self.processes: dict[Address, subprocess.Popen[bytes]] = {}

    def address(self, node: int) -> Address:
        return self.addresses[node - 1]

    def process(self, node: int) -> subprocess.Popen[bytes]:
        return self.processes[self.address(node)]

    def link(self, one: int, other: int) -> Link:
        return frozenset((self.address(one), self.address(other)))

    def connect(self, node: int, timeout: float) -> HTTPConnection:
        return HTTPConnection(self.address(node).listening, CLIENT_PORT, timeout=timeout)

    def start(self, node: int) -> None:
        own = self.address(node)
        # Fail here if the address is taken, before anything is written to another program.
        socket.create_server((own.listening, CLIENT_PORT)).close()
        command = self.product.command(self.experiment, own, self.addresses, str(self.folder / own.listening))
        with (self.folder / f"{own.listening}.log").open("ab") as log:
            # Both products would take settings and proxies from the environment.
            environment = {"PATH": os.environ["PATH"]}
            self.processes[own] = subprocess.Popen([*DIE_WITH_PARENT, *command], stdout=log, stderr=log, env=environment)

    def form(self) -> None:
        """Starts the nodes, waits until each accepts a write, and renumbers them so that the leader is node 1."""
        for node in self.experiment.nodes:
            self.start(node)
            # etcd nodes that start together also tick together, and would split the vote too often.
            time.sleep(random.uniform(0, self.experiment.heartbeat))
        deadline = time.monotonic() + 30 * self.experiment.election_timeout
        while (leader := self.working_leader()) is None:
            if time.monotonic() > deadline:
                raise TimeoutError("the cluster did not form")
            time.sleep(0.3)
        random.shuffle(self.addresses)
        self.addresses.sort(key=lambda address: address != leader)
        for (one, other), round_trip in self.experiment.round_trips.items():
            self.relay.delays[self.link(one, other)] = round_trip / 2

    def working_leader(self) -> Address | None:
        """Returns the leader, if there is exactly one and a write succeeds through every node."""
        leaders = []
        for node in self.experiment.nodes:
            try:
                with contextlib.closing(self.connect(node, timeout=1)) as connection:
                    self.product.write(connection)
                    if self.product.is_leader(connection):
                        leaders.append(self.address(node))
            except (OSError, HTTPException):
                return None
        return leaders[0] if len(leaders) == 1 else None

    def elections_won(self) -> int:
        return sum(log.read_bytes().count(self.product.victory) for log in self.folder.glob("*.log"))

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()
        for process in self.processes.values():
            process.wait()
