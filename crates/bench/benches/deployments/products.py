"""How to start, query, read from and write to etcd and Consul."""

from __future__ import annotations

import json
import re
import subprocess
from http.client import HTTPConnection, HTTPException
from typing import Protocol

from scenario import Scenario

CLIENT_PORT, PEER_PORT, GOSSIP_PORT = 24701, 24702, 24703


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

    def command(self, scenario: Scenario, own: str, cluster: list[str], folder: str) -> list[str]: ...

    def is_leader(self, connection: HTTPConnection) -> bool: ...

    def write(self, connection: HTTPConnection) -> None: ...

    def read(self, connection: HTTPConnection) -> None: ...


class Etcd:
    title = "etcd"
    version_argument = "--version"
    victory = b"became leader at term"

    def command(self, scenario: Scenario, own: str, cluster: list[str], folder: str) -> list[str]:
        members = (f"{node}=http://{node}:{PEER_PORT}" for node in cluster)
        options = {
            "name": own,
            "data-dir": folder,
            "listen-client-urls": f"http://{own}:{CLIENT_PORT}",
            "advertise-client-urls": f"http://{own}:{CLIENT_PORT}",
            "listen-peer-urls": f"http://{own}:{PEER_PORT}",
            "initial-advertise-peer-urls": f"http://{own}:{PEER_PORT}",
            "initial-cluster": ",".join(members),
            "election-timeout": round(scenario.election_timeout * 1000),
            "heartbeat-interval": round(scenario.heartbeat * 1000),
            "pre-vote": json.dumps(scenario.pre_vote),
        }
        return ["etcd", *(f"--{name}={value}" for name, value in options.items())]

    def is_leader(self, connection: HTTPConnection) -> bool:
        status = json.loads(request(connection, "POST", "/v3/maintenance/status", b"{}"))
        return bool(status.get("leader") == status["header"]["member_id"])

    def write(self, connection: HTTPConnection) -> None:
        request(connection, "POST", "/v3/kv/put", b'{"key": "a2V5", "value": "dmFsdWU="}')

    def read(self, connection: HTTPConnection) -> None:
        request(connection, "POST", "/v3/kv/range", b'{"key": "a2V5"}')


class Consul:
    title = "Consul"
    version_argument = "version"
    victory = b"entering leader state"

    def command(self, scenario: Scenario, own: str, cluster: list[str], folder: str) -> list[str]:
        settings = {
            "server": True,
            "node_name": own.replace(".", "-"),
            "data_dir": folder,
            "bind_addr": own,
            "client_addr": own,
            "bootstrap_expect": len(cluster),
            "retry_join": [f"{node}:{GOSSIP_PORT}" for node in cluster],
            "retry_interval": "200ms",
            "disable_update_check": True,
        }
        blocks = (
            f"ports {{ http = {CLIENT_PORT} server = {PEER_PORT} serf_lan = {GOSSIP_PORT} serf_wan = -1 dns = -1 }}",
            f"performance {{ raft_multiplier = {scenario.election_timeout:.0f} }}",
            "autopilot { cleanup_dead_servers = false }",
        )
        lines = [*(f"{name} = {json.dumps(value)}" for name, value in settings.items()), *blocks]
        return ["consul", "agent", "-hcl", "\n".join(lines)]

    def is_leader(self, connection: HTTPConnection) -> bool:
        return bool(json.loads(request(connection, "GET", "/v1/agent/self"))["Stats"]["raft"]["state"] == "Leader")

    def write(self, connection: HTTPConnection) -> None:
        request(connection, "PUT", "/v1/kv/key", b"value")

    def read(self, connection: HTTPConnection) -> None:
        request(connection, "GET", "/v1/kv/key?consistent")


PRODUCTS: dict[str, Product] = {"etcd": Etcd(), "consul": Consul()}


def installed_version(product: str) -> str:
    output = subprocess.check_output([product, PRODUCTS[product].version_argument], text=True)
    return str(re.findall(r"\d+\.\d+\.\d+", output)[0])
