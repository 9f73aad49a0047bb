"""The table of experiments. Each row defines both a real trial and a Whitewater scenario.

Times are in seconds. Nodes are numbered from 1, and node 1 is the leader when the fault starts.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

ETCD, CONSUL = ("etcd",), ("consul",)
BOTH = ETCD + CONSUL
LEADER, FOLLOWER = (1,), (2,)

# These are the names of Whitewater's actions.
Kind = Literal["kill", "stop", "pause", "stall_disk", "slow_disk", "isolate", "partition", "slow_link", "flap"]


@dataclass(frozen=True)
class Fault:
    kind: Kind
    targets: tuple[int, ...]
    # Without a duration, a node that was killed or stopped stays down.
    duration: float = 0
    # Limits `isolate`, `slow_link` and `flap` to the link between the target and this node.
    peer: int | None = None
    # The time of each fsync for `slow_disk`, the extra one-way latency for `slow_link`, and each phase for `flap`.
    time: float = 0

    @property
    def affects_links(self) -> bool:
        return self.kind in ("isolate", "partition", "slow_link", "flap")


@dataclass(frozen=True)
class Experiment:
    name: str
    title: str
    fault: Fault | None = None
    products: tuple[str, ...] = BOTH
    # The products whose outcome is nearly constant, so that a few trials are enough.
    steady: tuple[str, ...] = ()
    node_count: int = 3
    # For Consul this is `raft_multiplier`, so it must be a whole number.
    election_timeout: float = 1
    # Consul has no setting for these two.
    heartbeat: float = 0.1
    pre_vote: bool = True
    # With these, each node is a region. Every pair of nodes needs an entry, with the lower number first.
    round_trips: dict[tuple[int, int], float] = field(default_factory=dict)
    # The only node that the writer uses, and the node whose region it is in.
    attached_to: int | None = None
    writer_region: int | None = None
    think: float = 0.05
    timeout: float = 0.3
    # How long to observe after the fault ends, in election timeouts.
    aftermath: float = 6
    # Use `commit_latency` only without a fault: the simulator also counts the writes before one.
    measure: Literal["longest_outage", "commit_latency"] = "longest_outage"

    @property
    def nodes(self) -> range:
        return range(1, self.node_count + 1)

    @property
    def observed_time(self) -> float:
        return (self.fault.duration if self.fault else 0) + self.aftermath * self.election_timeout

    def trial_count(self, product: str) -> int:
        return 8 if product in self.steady else 30

    def round_trip(self, one: int, other: int) -> float:
        return self.round_trips.get((min(one, other), max(one, other)), 0)


NO_FAULT = Experiment("no-fault", "no fault", aftermath=10)
FAR_LEADER = {(1, 2): 0.08, (1, 3): 0.08, (2, 3): 0.01}

# fmt: off
EXPERIMENTS = (
    NO_FAULT,
    Experiment("kill", "leader killed", Fault("kill", LEADER)),
    Experiment("kill-5", "leader killed, 5 nodes", Fault("kill", LEADER), node_count=5),
    Experiment("stop", "leader gets SIGTERM", Fault("stop", LEADER)),
    Experiment("freeze", "leader frozen for 6 s", Fault("pause", LEADER, 6)),
    Experiment("stall-short", "leader's disk stalls for 0.6 s", Fault("stall_disk", LEADER, 0.6), steady=BOTH),
    Experiment("stall-medium", "leader's disk stalls for 1.3 s", Fault("stall_disk", LEADER, 1.3), steady=CONSUL),
    Experiment("stall-long", "leader's disk stalls for 4 s", Fault("stall_disk", LEADER, 4), steady=CONSUL),
    Experiment("stall-follower", "a follower's disk stalls for 4 s", Fault("stall_disk", FOLLOWER, 4), steady=CONSUL),
    Experiment("stall-followers", "both followers' disks stall for 3 s", Fault("stall_disk", (2, 3), 3), steady=CONSUL),
    Experiment("slow-disk", "leader's fsyncs take 200 ms for 5 s", Fault("slow_disk", LEADER, 5, time=0.2),
               timeout=2, steady=CONSUL),
    Experiment("isolate-leader", "leader isolated for 8 s", Fault("isolate", LEADER, 8)),
    Experiment("isolate-follower", "a follower isolated for 6 s", Fault("isolate", FOLLOWER, 6), aftermath=12),
    Experiment("isolate-follower-plain", "a follower isolated for 6 s, no PreVote", Fault("isolate", FOLLOWER, 6),
               aftermath=12, pre_vote=False, products=ETCD),
    Experiment("cut-link", "link from leader to a follower cut for 8 s", Fault("isolate", LEADER, 8, peer=2)),
    Experiment("partition-5", "leader and a follower cut off for 8 s, 5 nodes", Fault("partition", (1, 2), 8),
               node_count=5),
    Experiment("slow-links", "leader's links 150 ms slower for 5 s", Fault("slow_link", LEADER, 5, time=0.15),
               timeout=2),
    Experiment("regions", "write latency, three regions, far leader", round_trips=FAR_LEADER, attached_to=2,
               writer_region=2, measure="commit_latency", steady=BOTH),
    Experiment("flap-link", "link from leader to a follower flaps every 1.5 s for 9 s",
               Fault("flap", LEADER, 9, peer=2, time=1.5)),
    Experiment("slow-disks", "all fsyncs take 300 ms for 6 s", Fault("slow_disk", (1, 2, 3), 6, time=0.3), timeout=3,
               steady=CONSUL),
    Experiment("kill-two", "leader and a follower killed, 5 nodes, 2 s election timeout, 1 s writer timeout",
               Fault("kill", (1, 2)), node_count=5, election_timeout=2, timeout=1),
    Experiment("stall-quorum", "disks of the leader and two followers stall for 2.5 s, 5 nodes",
               Fault("stall_disk", (1, 2, 3), 2.5), node_count=5, steady=CONSUL),
    Experiment("kill-regions", "leader killed, regions 60 to 140 ms apart, 1 s writer timeout", Fault("kill", LEADER),
               round_trips={(1, 2): 0.06, (1, 3): 0.09, (2, 3): 0.14}, attached_to=2, writer_region=2, timeout=1),
    Experiment("freeze-followers", "both followers frozen for 3 s", Fault("pause", (2, 3), 3)),
)
# fmt: on
