"""Reads the scenario files in `experiments`, and refuses whatever a real trial cannot honour.

A file with a `preset` is an experiment on that product, and one without it is an experiment on each. Times are in seconds.
"""

from __future__ import annotations

import hashlib
import itertools
import json
import math
import re
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]
# The names of a sender and a receiver.
Link = tuple[str, str]

FOLDER = Path(__file__).resolve().with_name("experiments")
DEFAULT_ELECTION_TIMEOUTS = {"etcd": "1s", "consul": "5s"}
# About the time that the router takes to forward a packet.
MIN_LATENCY = 0.0002
FIRST_ENTRY = {"at": "0s", "do": {"timeout": {"node": "n1"}}}
MEASURES = ("longest_outage", "downtime", "commit_latency")
# These are judged by the max `commit_latency` of each run, for which a scenario has no measure.
JUDGED_BY_SLOWEST_REQUEST = ("read-on-slow-follower",)
# The arguments of each action.
NODE_ACTIONS = {"kill": "node", "stop": "node", "pause": "node", "stall_disk": "node", "slow_disk": "node sync"}
LINK_ACTIONS = {
    "isolate": "node peer one_way",
    "partition": "groups",
    "flap": "node peer every",
    "slow_link": "node peer one_way latency jitter loss",
}


def require(condition: object, problem: str) -> None:
    if not condition:
        raise ValueError(problem)


def only(fields: Json, known: str) -> Json:
    require(isinstance(fields, dict), f"`{fields}` must be an object")
    for name in fields:
        require(name in known.split(), f"a real trial cannot honour `{name}`; here it knows: {known}")
    return fields


def seconds(text: object) -> float:
    if not (match := re.fullmatch(r"([\d.]+)(us|ms|s)", str(text))):
        raise ValueError(f"`{text}` must be a fixed duration in us, ms or s")
    return float(match[1]) / {"us": 1e6, "ms": 1e3, "s": 1}[match[2]]


@dataclass(frozen=True)
class ClientGroup:
    name: str
    count: int
    # The time from an answer to the next request or, in an open loop, between two requests.
    pause: float
    is_open_loop: bool
    timeout: float
    reads: float
    node: str | None
    region: str | None


@dataclass(frozen=True)
class Fault:
    kind: str
    earliest: float
    latest: float
    duration: float
    nodes: list[str]
    links: set[Link]
    sync: float
    every: float
    latency: float
    jitter: float
    loss: float


class Scenario:
    def __init__(self, path: Path, product: str) -> None:
        fields = only(
            json.loads(path.read_text()),
            "version name about preset nodes run_for election_timeout heartbeat system network disk regions "
            "clients client_retries timeline measure outage_threshold",
        )
        self.path, self.product = path, product
        self.label = f"{path.stem}/{product}"
        self.about: str = fields.pop("about")
        # Trials and blind predictions are valid only for the parameters that they were made with.
        self.fingerprint = hashlib.sha256(json.dumps([fields, product], sort_keys=True).encode()).hexdigest()[:16]
        self.is_blind = path.parent.name == "blind"
        require("preset" in fields or not self.is_blind, "a blind experiment needs a `preset`")
        require(fields["name"] == path.stem, "`name` must be the name of the file")
        self.nodes = [f"n{number + 1}" for number in range(fields["nodes"])]
        self.run_for = seconds(fields["run_for"])
        self.outage_threshold = seconds(fields.get("outage_threshold", "150ms"))
        judged, *others = fields["measure"]
        require(judged in MEASURES and {*others} <= {*MEASURES, "leader_changes"}, f"the measures are {MEASURES}")
        self.measure: str = "slowest_request" if path.stem in JUDGED_BY_SLOWEST_REQUEST else judged
        self.read_settings(fields)
        self.read_network(fields)
        self.clients = [self.client_group(f"c{number}", group) for number, group in enumerate(fields["clients"], 1)]
        require(fields["timeline"][:1] == [FIRST_ENTRY], f"the timeline must begin with {json.dumps(FIRST_ENTRY)}")
        self.faults = [self.fault(entry) for entry in fields["timeline"][1:]]
        for one, other in itertools.combinations(sorted(self.faults, key=lambda fault: fault.earliest), 2):
            overlap = {*one.nodes} & {*other.nodes} and one.latest + one.duration >= other.earliest
            require(not overlap, f"`{one.kind}` and `{other.kind}` must not overlap on a node")

    def read_settings(self, fields: Json) -> None:
        require(self.product in DEFAULT_ELECTION_TIMEOUTS, "`preset` must be etcd or consul")
        timeout = fields.get("election_timeout", DEFAULT_ELECTION_TIMEOUTS[self.product])
        if isinstance(timeout, list):
            require(seconds(timeout[1]) == 2 * seconds(timeout[0]), "the max election timeout must be twice the min")
            timeout = timeout[0]
        self.election_timeout = seconds(timeout)
        self.heartbeat = seconds(fields.get("heartbeat", "100ms"))
        options = only(fields.get("system", {}), "whitewater").get("whitewater", {})
        self.pre_vote = bool(only(options, "pre_vote").get("pre_vote", True))
        if self.product == "consul":
            require(not {"heartbeat", "system"} & {*fields}, "Consul has no setting for `heartbeat` or `system`")
            require(self.election_timeout in range(1, 11), "Consul's election timeout is 1 to 10 whole seconds")
        require(fields["disk"] == {"sync": "100us"}, 'the data is in memory, so `disk` must be {"sync": "100us"}')
        require(fields.get("client_retries") in (None, "next_node"), "`client_retries` must be next_node, or omitted")
        self.is_round_robin = self.product == "etcd" and "client_retries" not in fields

    def read_network(self, fields: Json) -> None:
        self.latency = seconds(only(fields["network"], "latency")["latency"])
        require(self.latency >= MIN_LATENCY, "`network.latency` must be at least 200us")
        self.regions: dict[str, list[str]] = {}
        self.round_trips: dict[frozenset[str | None], float] = {}
        for name, region in fields.get("regions", {}).items():
            self.regions[name] = self.select(only(region, "nodes rtt").get("nodes", []))
            self.round_trips |= {frozenset((name, other)): seconds(rtt) for other, rtt in region.get("rtt", {}).items()}
        self.region_of = {node: name for name, nodes in self.regions.items() for node in nodes}

    def select(self, target: str | list[str]) -> list[str]:
        if isinstance(target, list):
            return [node for each in target for node in self.select(each)]
        known = {node: [node] for node in self.nodes} | {"all": self.nodes} | self.regions
        require(target in known, f"a real trial cannot select `{target}`; it knows: {' '.join(known)}")
        return known[target]

    def client_group(self, name: str, fields: Json) -> ClientGroup:
        only(fields, "count think every timeout reads node region")
        node = fields.get("node")
        require(node in (None, *self.nodes), "a client's `node` must be one node")
        region = fields.get("region", self.region_of.get(node or ""))
        is_open_loop = "every" in fields
        require(node or self.is_round_robin or not is_open_loop, "`every` needs a `node`, or etcd's round robin")
        pause = seconds(fields["every" if is_open_loop else "think"])
        timeout, reads = seconds(fields.get("timeout", "500ms")), float(fields.get("reads", 0.25))
        return ClientGroup(name, int(fields["count"]), pause, is_open_loop, timeout, reads, node, region)

    def fault(self, entry: Json) -> Fault:
        at = only(entry, "at do for")["at"]
        earliest, latest = map(seconds, only(at, "between")["between"] if isinstance(at, dict) else (at, at))
        actions = NODE_ACTIONS | LINK_ACTIONS
        ((kind, arguments),) = only(entry["do"], " ".join(actions)).items()
        only(arguments, actions[kind])
        return Fault(
            kind,
            earliest,
            latest,
            duration=seconds(entry["for"]) if "for" in entry else math.inf,
            nodes=self.select(arguments["node"]) if kind in NODE_ACTIONS else [],
            links=self.with_clients(self.links(arguments)) if kind in LINK_ACTIONS else set(),
            loss=float(arguments.get("loss", 0)) if kind == "slow_link" else 1,
            **{name: seconds(arguments.get(name, "0s")) for name in ("sync", "every", "latency", "jitter")},
        )

    def links(self, arguments: Json) -> set[Link]:
        pairs = set(itertools.permutations(self.nodes, 2))
        if "groups" in arguments:
            side = {node: index for index, group in enumerate(arguments["groups"]) for node in self.select(group)}
            return {(one, other) for one, other in pairs if side.get(one) != side.get(other)}
        own_region = self.regions.get(str(arguments["node"]), [])
        peers = self.select(arguments.get("peer", [node for node in self.nodes if node not in own_region]))
        outgoing = pairs & set(itertools.product(self.select(arguments["node"]), peers))
        incoming = {(other, one) for one, other in outgoing}
        directions = {None: outgoing | incoming, "out": outgoing, "in": incoming}
        require(arguments.get("one_way") in directions, "`one_way` must be in or out")
        return directions[arguments.get("one_way")]

    def with_clients(self, links: set[Link]) -> set[Link]:
        """A fault that affects the links of all nodes of a region with some node also affects those of its clients."""
        for group, node in itertools.product(self.clients, self.nodes):
            if neighbours := self.regions.get(group.region or ""):
                if all((neighbour, node) in links for neighbour in neighbours):
                    links.add((group.name, node))
                if all((node, neighbour) in links for neighbour in neighbours):
                    links.add((node, group.name))
        return links

    def latencies(self) -> dict[Link, float]:
        regions = {node: self.region_of.get(node) for node in self.nodes}
        regions |= {group.name: group.region for group in self.clients}
        return {
            (one, other): self.round_trips.get(frozenset((regions[one], regions[other])), 2 * self.latency) / 2
            for one, other in itertools.permutations(regions, 2)
        }


def load_scenarios() -> list[Scenario]:
    scenarios = []
    for path in sorted(FOLDER.rglob("*.json"), key=lambda path: path.stem):
        try:
            preset = json.loads(path.read_text()).get("preset")
            scenarios += [Scenario(path, product) for product in ([preset] if preset else DEFAULT_ELECTION_TIMEOUTS)]
        except KeyError as error:
            sys.exit(f"error: {path}: a real trial needs the field {error}")
        except (ValueError, TypeError) as error:
            sys.exit(f"error: {path}: {error}")
    return scenarios
