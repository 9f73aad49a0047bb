//! What the capacity check may expect of a node, from the scenario's sizes and rates and from the measured load.
//!
//! The estimates are those of a plain Raft, which sends and syncs each entry by itself, overlaps nothing, and
//! waits for a reply after each chunk.

use super::Lag;
use crate::capacity::HEADER_BYTES;
use crate::capacity::pipe::{Pipe, UNLIMITED};
use crate::options::StandardOption;
use crate::recovery::Recovery;
use crate::recovery::time_limits::default_stage_timeout;
use crate::view::ClusterView;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::text::nodes_in_mask;

/// A node must have this many times the capacity that the load needs, and gets this many times the time that it needs.
const MARGIN: u64 = 4;
/// A leader is assumed to send this many entries per round trip, or this many bytes if that is less.
const WINDOW_ENTRIES: u64 = 16;
const WINDOW_BYTES: u64 = 1 << 20;
/// For how many max election timeouts a leader must wait for a message that its heartbeats overtake.
const MAX_OVERTAKEN_TIMEOUTS: Nanos = 2;
/// A leader cannot know the size of a buffer, so it may overflow one that is smaller than this.
const AMPLE_BUFFER_BYTES: u64 = 16 << 20;

fn sum<const N: usize>(times: [Nanos; N]) -> Nanos {
    times.into_iter().fold(0, Nanos::saturating_add)
}

fn time_to_drain<T>(pipe: &Pipe<T>, now: Nanos) -> Nanos {
    pipe.time_for(pipe.queued(now))
}

impl Recovery {
    pub(super) fn time_limit(&self, view: &ClusterView<'_>, node: NodeId, lag: Lag) -> Nanos {
        sum([
            base_time_limit(view),
            lag.queued_time,
            self.needed_time(view, node, lag).saturating_mul(MARGIN),
        ])
    }

    /// The time to receive and restore one snapshot, if there is any, and then the entries that the node lacked.
    pub(super) fn needed_time(&self, view: &ClusterView<'_>, node: NodeId, lag: Lag) -> Nanos {
        let capacity = &view.environment.capacity;
        let entries_time = self.time_per_entry(view, node).saturating_mul(lag.backlog);
        if view.environment.processes.iter().all(|process| process.disk.snapshot().last_index == 0) {
            return entries_time;
        }
        let chunk_count = capacity
            .plan
            .state_size
            .checked_div(capacity.hosts[node.slot()].inbound.chunk_bytes)
            .unwrap_or(1);
        let chunk_round_trip =
            view.environment.mean_round_trip().saturating_add(self.exchange_time(view, node, 0));
        sum([
            entries_time,
            self.exchange_time(view, node, capacity.plan.state_size),
            chunk_round_trip.saturating_mul(chunk_count),
            capacity.restore_time(node),
            capacity.snapshot_time(node),
        ])
    }

    /// Returns true if the load leaves the node idle most of the time, and nothing routine takes it an election timeout.
    pub(in crate::recovery) fn has_wide_margin(&self, view: &ClusterView<'_>, node: NodeId) -> bool {
        let (capacity, timing) = (&view.environment.capacity, &view.plan.timing);
        let elapsed = view.environment.now - self.capacity_check.started_at;
        let snapshot_time = if capacity.has_blocking_snapshots { capacity.snapshot_time(node) } else { 0 };
        let busy_time = sum([
            self.time_per_entry(view, node).saturating_mul(self.load_entry_count(view)),
            self.exchange_time(view, node, 0).saturating_mul(elapsed / timing.heartbeat.max(1)),
            snapshot_time.saturating_mul(capacity.blocking_snapshot_count),
        ]);
        let longest_gap = sum([
            timing.heartbeat,
            view.environment.mean_round_trip(),
            self.time_per_entry(view, node),
            snapshot_time,
        ]);
        // While heartbeats overtake a message, a leader cannot tell it from a lost one, and must send it again at some point.
        let message_bytes = capacity.hosts[node.slot()].inbound.largest_message_bytes;
        let looks_lost = capacity.plan.overtaking
            && self.exchange_time(view, node, message_bytes)
                > view.election_timeouts_to_nanos(MAX_OVERTAKEN_TIMEOUTS);
        busy_time <= elapsed / MARGIN
            && !looks_lost
            && longest_gap <= timing.election_timeout_min
            && (capacity.plan.link_buffer >= AMPLE_BUFFER_BYTES
                || capacity.hosts[node.slot()].inbound.overflow_count == 0)
    }

    /// Returns true if the cluster has applied more entries than the node can take in half of the time. Under a light load,
    /// only retries can cause that. A Raft that fails to commit applies too few to get this excuse.
    pub(super) fn is_saturated(&self, view: &ClusterView<'_>, node: NodeId) -> bool {
        let applied_count =
            view.environment.counters.max_applied_index - self.capacity_check.initial_applied_index;
        let elapsed = view.environment.now - self.capacity_check.started_at;
        self.time_per_entry(view, node).saturating_mul(applied_count) > elapsed / 2
    }

    /// Returns true if duplicates are most of what the node was sent, and enough to keep its link busy half of the time.
    pub(super) fn is_flooded(&self, view: &ClusterView<'_>, node: NodeId) -> bool {
        let traffic = &view.environment.capacity.hosts[node.slot()].inbound;
        let useful_bytes =
            traffic.entry_bytes.saturating_add(traffic.snapshot_bytes) - traffic.duplicate_bytes;
        let elapsed = view.environment.now - self.capacity_check.started_at;
        traffic.duplicate_bytes / MARGIN > useful_bytes
            && self.exchange_time(view, node, traffic.duplicate_bytes) > elapsed / 2
    }

    /// The number of requests in this check. Retries do not count, or a bug that delays commits would excuse itself.
    pub(super) fn load_entry_count(&self, view: &ClusterView<'_>) -> u64 {
        operation_count(view) - self.capacity_check.initial_operation_count
    }

    /// The rate of the slowest link from a leader of this check to the node, if that is limited.
    pub(super) fn inbound_rate(&self, view: &ClusterView<'_>, node: NodeId) -> Option<u64> {
        let rates =
            self.leaders_of(node).map(|leader| view.environment.capacity.link(leader, node).pipe.rate());
        rates.min().filter(|rate| *rate != UNLIMITED)
    }

    fn leaders_of(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        nodes_in_mask(self.capacity_check.leaders & !node.bit())
    }

    /// The time to transmit a message to the node, and its reply, over the slowest links with a leader.
    fn exchange_time(&self, view: &ClusterView<'_>, node: NodeId, payload_bytes: u64) -> Nanos {
        let time_for = |from, to, bytes| view.environment.capacity.link(from, to).pipe.time_for(bytes);
        let times = self.leaders_of(node).map(|leader| {
            time_for(leader, node, HEADER_BYTES + payload_bytes).saturating_add(time_for(
                node,
                leader,
                HEADER_BYTES,
            ))
        });
        times.max().unwrap_or(0)
    }

    fn time_per_entry(&self, view: &ClusterView<'_>, node: NodeId) -> Nanos {
        let capacity = &view.environment.capacity;
        let (host, entry_bytes) = (&capacity.hosts[node.slot()], capacity.entry_bytes());
        // A window that the scenario has narrowed is a limit of capacity too.
        let windows = [StandardOption::EntriesPerAppend, StandardOption::MaxInFlight]
            .into_iter()
            .filter_map(|option| option.lowest_limit(&view.plan.system));
        let window = windows.fold((WINDOW_BYTES / entry_bytes).clamp(1, WINDOW_ENTRIES), u64::min);
        sum([
            self.exchange_time(view, node, entry_bytes),
            view.environment.mean_round_trip() / window,
            host.disk.time_for(entry_bytes),
            view.environment.mean_sync_latency(),
            host.machine.time_for(capacity.plan.apply_time),
        ])
    }
}

/// The time for elections and retries, which has nothing to do with sizes.
pub(super) fn base_time_limit(view: &ClusterView<'_>) -> Nanos {
    view.plan.settle_within.unwrap_or(0).max(default_stage_timeout(view, 0))
}

pub(super) fn operation_count(view: &ClusterView<'_>) -> u64 {
    view.environment.checks.operation_count()
}

/// The time until the node has received, written and applied all that is queued for it.
pub(super) fn queued_time(view: &ClusterView<'_>, node: NodeId) -> Nanos {
    let (capacity, now) = (&view.environment.capacity, view.environment.now);
    let (host, process) = (&capacity.hosts[node.slot()], &view.environment.processes[node.slot()]);
    let link_times = view.nodes().map(|peer| time_to_drain(&capacity.link(peer, node).pipe, now));
    sum([
        link_times.max().unwrap_or(0),
        time_to_drain(&host.disk, now),
        time_to_drain(&host.machine, now),
        process.disk.remaining_sync_time(now),
        view.environment.mean_sync_latency().saturating_mul(process.inbox.len() as u64),
    ])
}
