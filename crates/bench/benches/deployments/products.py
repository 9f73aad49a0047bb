"""How to start, query and write to etcd and Consul."""

from __future__ import annotations

import json
import re
import subprocess
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from typing import Protocol

from experiments import Experiment

# These are not the products' defaults, so that a node that listens on all addresses is never mistaken for ours.
CLIENT_PORT, PEER_PORT, GOSSIP_PORT = 24701, 24702, 24703


@dataclass(frozen=True)
class Address:
    """The host on which a node listens, and the one that its peers dial. They differ if there is a relay."""

    listening: str
    advertised: str


def request(connection: HTTPConnection, method: str, path: str, body: bytes | None = None) -> bytes:
    connection.request(method, path, body)
    response = connection.getresponse()
    content = response.read()
    if response.status != 200:
        raise HTTPException(f"{path}: status {response.status}")
    return content


class Product(Protocol):
    title: str
    version_argument: str
    # What a node logs when it wins an election.
    victory: bytes

    def command(self, experiment: Experiment, own: Address, cluster: list[Address], folder: str) -> list[str]: ...

    def is_leader(self, connection: HTTPConnection) -> bool: ...

    def write(self, connection: HTTPConnection) -> None: ...


class Etcd:
    title = "etcd"
    version_argument = "--version"
    victory = b"became leader at term"

    def command(self, experiment: Experiment, own: Address, cluster: list[Address], folder: str) -> list[str]:
        members = (f"{node.listening}=http://{node.advertised}:{PEER_PORT}" for node in cluster)
        options = {
            "name": own.listening,
            "data-dir": folder,
            "logger": "zap",
            "listen-client-urls": f"http://{own.listening}:{CLIENT_PORT}",
            "advertise-client-urls": f"http://{own.listening}:{CLIENT_PORT}",
            "listen-peer-urls": f"http://{own.listening}:{PEER_PORT}",
            "initial-advertise-peer-urls": f"http://{own.advertised}:{PEER_PORT}",
            "initial-cluster": ",".join(members),
            "election-timeout": round(experiment.election_timeout * 1000),
            "heartbeat-interval": round(experiment.heartbeat * 1000),
            "pre-vote": json.dumps(experiment.pre_vote),
        }
        return ["etcd", *(f"--{name}={value}" for name, value in options.items())]

    def is_leader(self, connection: HTTPConnection) -> bool:
        status = json.loads(request(connection, "POST", "/v3/maintenance/status", b"{}"))
        return bool(status.get("leader") == status["header"]["member_id"])

    def write(self, connection: HTTPConnection) -> None:
        request(connection, "POST", "/v3/kv/put", b'{"key": "a2V5", "value": "dmFsdWU="}')


class Consul:
    title = "Consul"
    version_argument = "version"
    victory = b"entering leader state"

    def command(self, experiment: Experiment, own: Address, cluster: list[Address], folder: str) -> list[str]:
        assert experiment.election_timeout % 1 == 0, f"{experiment.election_timeout} is not a raft_multiplier"
        settings = {
            "server": True,
            "node_name": own.listening.replace(".", "-"),
            "data_dir": folder,
            "bind_addr": own.listening,
            "client_addr": own.listening,
            "advertise_addr": own.advertised,
            "bootstrap_expect": len(cluster),
            "retry_join": [f"{node.advertised}:{GOSSIP_PORT}" for node in cluster],
            "retry_interval": "200ms",
            "disable_update_check": True,
        }
        blocks = (
            f"ports {{ http = {CLIENT_PORT} server = {PEER_PORT} serf_lan = {GOSSIP_PORT} serf_wan = -1 dns = -1 }}",
            f"performance {{ raft_multiplier = {experiment.election_timeout:.0f} }}",
            "autopilot { cleanup_dead_servers = false }",
        )
        lines = [*(f"{name} = {json.dumps(value)}" for name, value in settings.items()), *blocks]
        return ["consul", "agent", "-hcl", "\n".join(lines)]

    def is_leader(self, connection: HTTPConnection) -> bool:
        return bool(json.loads(request(connection, "GET", "/v1/agent/self"))["Stats"]["raft"]["state"] == "Leader")

    def write(self, connection: HTTPConnection) -> None:
        request(connection, "PUT", "/v1/kv/key", b"value")


PRODUCTS: dict[str, Product] = {"etcd": Etcd(), "consul": Consul()}


def installed_version(product: str) -> str:
    output = subprocess.check_output([product, PRODUCTS[product].version_argument], text=True)
    return str(re.findall(r"\d+\.\d+\.\d+", output)[0])
