//! The state of a scenario's `capacity`: the sizes of messages, and the queues of links, disks and state machines.
//!
//! Sizes are only numbers. `environment::capacity` passes messages, fsyncs and work through the queues,
//! `monitors::capacity` measures the result, and `recovery::capacity` judges it.

pub(crate) mod pipe;
pub(crate) mod series;
pub(crate) mod traffic;

use crate::capacity::pipe::{NANOS_PER_SECOND, Pipe, UNLIMITED};
use crate::capacity::series::CapacitySeries;
use crate::capacity::traffic::{InboundTraffic, InstallStreak};
use crate::options::StandardOption;
use crate::queue::event::Resource;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{CapacityPlan, Direction, Plan, Throttle};

/// The size of a message without its entries or its snapshot data.
pub(crate) const HEADER_BYTES: u64 = 64;
/// What an entry has besides its command: an index and a term.
const ENTRY_OVERHEAD_BYTES: u64 = 16;
/// The size of a chunk for as long as the number of chunks is unknown.
const ASSUMED_CHUNK_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, Debug)]
pub(crate) struct QueuedMessage {
    pub slot: u32,
    pub sent_at: Nanos,
    pub latency: Nanos,
}

/// One direction of a link.
#[derive(Debug, Default)]
pub(crate) struct Link {
    /// A lost or held message is `None`, and only takes up time.
    pub pipe: Pipe<Option<QueuedMessage>>,
    /// The latest time at which a transmitted message would have arrived without the queue, and when that one arrives.
    latest_arrival: (Nanos, Nanos),
    pub sent_bytes: u64,
    pub max_queued_bytes: u64,
}

/// The resources of one node.
#[derive(Debug, Default)]
pub(crate) struct Host {
    /// A job is the latency of the fsync that follows the bytes.
    pub disk: Pipe<Nanos>,
    /// Holds the work that blocks the node, in nanoseconds at full speed.
    pub machine: Pipe<()>,
    pub unsynced_bytes: u64,
    /// The adapter's own size for the data of the next message.
    pub next_payload_bytes: Option<u64>,
    pub inbound: InboundTraffic,
    pub install_streak: InstallStreak,
}

/// A throttle whose nodes and peers have been chosen, as bitmasks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ActiveThrottle {
    pub id: u32,
    pub nodes: u64,
    pub peers: u64,
    pub limits: Throttle,
}

#[derive(Debug, Default)]
pub(crate) struct Capacity {
    /// Whether the scenario has `capacity`.
    pub is_modelled: bool,
    /// Whether its limits apply. They end with the capacity check.
    pub is_limited: bool,
    pub plan: CapacityPlan,
    pub hosts: Vec<Host>,
    /// Grouped by sender.
    pub links: Vec<Link>,
    pub throttles: Vec<ActiveThrottle>,
    /// Into how many chunks the system splits a snapshot, once it has shown that.
    pub chunk_count: Option<u64>,
    /// Whether the system has taken a snapshot that blocked a node, and how many since the faults ended.
    pub has_blocking_snapshots: bool,
    pub blocking_snapshot_count: u64,
    /// Kept only for an observer.
    pub series: CapacitySeries,
}

impl Capacity {
    /// Prepares another run, reusing the allocations. The caller must then set the rates.
    pub(crate) fn reset(&mut self, plan: &Plan) {
        let capacity = plan.capacity.as_ref();
        self.series = CapacitySeries::default();
        (self.is_modelled, self.is_limited) = (capacity.is_some(), capacity.is_some());
        let Some(capacity) = capacity else { return };
        self.plan.clone_from(capacity);
        self.plan.overtaking &= !plan.network.is_ordered();
        self.hosts.resize_with(usize::from(plan.nodes), Host::default);
        self.links.resize_with(self.hosts.len().pow(2), Link::default);
        for host in &mut self.hosts {
            host.stop();
            host.install_streak = InstallStreak::default();
        }
        for link in &mut self.links {
            link.pipe.clear();
            (link.latest_arrival, link.sent_bytes, link.max_queued_bytes) = Default::default();
        }
        self.throttles.clear();
        self.chunk_count = plan
            .system
            .options
            .get(StandardOption::SnapshotChunks.name())
            .copied()
            .filter(|count| *count > 0);
        self.has_blocking_snapshots = false;
        self.reset_counts();
    }

    /// Forgets the traffic and the snapshots so far.
    pub(crate) fn reset_counts(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.inbound = InboundTraffic::default());
        self.blocking_snapshot_count = 0;
    }

    #[inline]
    pub(crate) fn link(&self, from: NodeId, to: NodeId) -> &Link {
        &self.links[from.slot() * self.hosts.len() + to.slot()]
    }

    #[inline]
    pub(crate) fn link_mut(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        &mut self.links[from.slot() * self.hosts.len() + to.slot()]
    }

    pub(crate) fn entry_bytes(&self) -> u64 {
        self.plan.command_size + ENTRY_OVERHEAD_BYTES
    }

    /// The size of the entries or the snapshot data in a message.
    #[inline]
    pub(crate) fn payload_bytes(&self, info: &MessageInfo) -> u64 {
        let state_size = self.plan.state_size;
        match (info.kind, info.entries, self.chunk_count) {
            (Kind::AppendEntries, count, _) => u64::from(count) * self.entry_bytes(),
            (Kind::InstallSnapshot, 0, _) => state_size,
            (Kind::InstallSnapshot, _, Some(chunk_count)) => state_size.div_ceil(chunk_count),
            (Kind::InstallSnapshot, _, None) => state_size.min(ASSUMED_CHUNK_BYTES),
            _ => 0,
        }
    }

    /// The number of round trips that a snapshot needs even without limits.
    pub(crate) fn chunks_after_limits(&self) -> u64 {
        let assumed_count = self.plan.state_size / ASSUMED_CHUNK_BYTES;
        if self.is_modelled && !self.is_limited { self.chunk_count.unwrap_or(assumed_count) } else { 0 }
    }

    /// The time in which `node` restores a snapshot.
    pub(crate) fn restore_time(&self, node: NodeId) -> Nanos {
        let Host { disk, machine, .. } = &self.hosts[node.slot()];
        machine.time_for(self.plan.restore_time).saturating_add(disk.time_for(self.plan.state_size))
    }

    /// The time in which `node` takes a snapshot.
    pub(crate) fn snapshot_time(&self, node: NodeId) -> Nanos {
        self.hosts[node.slot()].machine.time_for(self.plan.snapshot_time)
    }

    /// Gives a resource the lowest of the rates that apply to it. Returns the new end of its first job.
    pub(crate) fn update_rate(&mut self, now: Nanos, resource: Resource) -> Option<Nanos> {
        let base_rate = match resource {
            Resource::Link(..) => self.plan.link_rate,
            Resource::Disk(_) => self.plan.disk_rate,
            Resource::Machine(_) => Some(NANOS_PER_SECOND),
        };
        let rates = self.throttles.iter().filter_map(|throttle| throttle.rate_of(resource)).chain(base_rate);
        let rate = rates.min().filter(|_| self.is_limited).unwrap_or(UNLIMITED).max(1);
        match resource {
            Resource::Link(from, to) => self.link_mut(from, to).pipe.set_rate(now, rate),
            Resource::Disk(node) => self.hosts[node.slot()].disk.set_rate(now, rate),
            Resource::Machine(node) => self.hosts[node.slot()].machine.set_rate(now, rate),
        }
    }
}

impl Link {
    /// Returns the delay of a message whose transmission ends now. Messages that were sent far apart leave a queue
    /// together, and their latencies must not reorder them then.
    #[inline]
    pub(crate) fn delay_after_queue(
        &mut self,
        now: Nanos,
        QueuedMessage { sent_at, latency, .. }: QueuedMessage,
    ) -> Nanos {
        let direct_arrival = sent_at.saturating_add(latency);
        if direct_arrival < self.latest_arrival.0 {
            return latency;
        }
        self.latest_arrival = (direct_arrival, self.latest_arrival.1.max(now.saturating_add(latency)));
        self.latest_arrival.1 - now
    }
}

impl Host {
    /// Discards the work of a process that has ended.
    pub(crate) fn stop(&mut self) {
        self.disk.clear();
        self.unsynced_bytes = 0;
        self.abort_step();
    }

    /// Discards what belongs to the current step.
    pub(crate) fn abort_step(&mut self) {
        self.machine.clear();
        self.next_payload_bytes = None;
    }
}

impl ActiveThrottle {
    fn rate_of(&self, resource: Resource) -> Option<u64> {
        let Throttle { direction, link_rate, disk_rate, slowdown, .. } = self.limits;
        let has = |node: NodeId| self.nodes & node.bit() != 0;
        match resource {
            Resource::Link(from, to) => link_rate.filter(|_| {
                direction != Direction::In && has(from) && self.peers & to.bit() != 0
                    || direction != Direction::Out && has(to) && self.peers & from.bit() != 0
            }),
            Resource::Disk(node) => disk_rate.filter(|_| has(node)),
            Resource::Machine(node) => NANOS_PER_SECOND.checked_div(slowdown.filter(|_| has(node))?),
        }
    }
}
