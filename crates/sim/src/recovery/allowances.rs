//! The table of allowances: every case in which the liveness check is excused, omitted or cut short.
//!
//! Each allowance is a place where a bug could hide. So it needs evidence: an injected fault, a declaration of
//! the system, or behaviour that the simulator has seen. The manual has the same table. Its row about late configurations
//! changes which quorums count, and so is in `ClusterView::quorum_configs_for`.

use crate::recovery::Recovery;
use crate::replica::Ability;
use crate::view::ClusterView;
use whitewater_check::types::NodeId;

/// A queue of events and fsyncs is long if it takes more than this many maximum election timeouts.
const LONG_QUEUE_TIMEOUTS: u64 = 40;

/// The number of round trips allowed for a leadership transfer. A leader may abort a transfer after
/// an election timeout, so the probe can fail only if this many round trips fit into an election
/// timeout.
const ROUND_TRIPS_PER_TRANSFER: u64 = 3;

/// How many reads, and how many writes, each node gets in a burst.
pub(super) const REQUESTS_PER_KIND: usize = 3;

pub(super) const SILENT_LEADER_REASON: &str = "the idle leader fell silent before every node had caught up";
pub(super) const ELECTS_ON_DEMAND_REASON: &str = "the idle cluster elected no leader until a client wrote";
pub(super) const LOAD_SHEDDING_REASON: &str =
    "a healthy leader left some requests of a large burst without a response";

pub(super) const NO_FLOW_CONTROL_REASON: &str =
    "the cluster did not keep up on slow links or nodes; declare flow control to make that a failure";
pub(super) const SLOW_IN_KIT_REASON: &str =
    "the cluster did not keep up on slow links or nodes, which a kit does not require";
pub(super) const NARROW_MARGIN_REASON: &str =
    "a node stayed behind, but its links, disk or state machine had little capacity to spare";
pub(super) const RETRY_STORM_REASON: &str =
    "a retry storm used up the spare capacity; raise the timeout of the clients";
pub(super) const TOO_LONG_REASON: &str =
    "a node was still catching up when the capacity check ended; lengthen run_for";
pub(super) const NO_QUORUM_REASON: &str =
    "the cluster did not catch up, and kept no leader while its quorum was slow or behind";
pub(super) const STALLED_QUORUM_REASON: &str = "a running quorum had stopped committing when the faults ended; expect commits `before_recovery` to make that a failure";
pub(super) const MANY_SNAPSHOTS_REASON: &str = "a node caught up, but installed one snapshot after another with no new fault; keep more entries after a snapshot";
pub(super) const WIPED_FOLLOWER_REASON: &str =
    "a wiped follower was still behind when the capacity check ended";
pub(super) const STANDING_FAULT_REASON: &str =
    "the cluster did not catch up, but a `standing` fault may explain that";
pub(super) const NO_FAILOVER_REASON: &str =
    "the leader was not crashed, because a `standing` message filter may block the next election";
pub(super) const NO_SPARE_NODE_REASON: &str =
    "the leader was not crashed, because a lasting fault leaves no quorum without it";
/// The notes that come from the system's behaviour, and so show a bug unless that is its design.
pub const DESIGN_REASONS: [&str; 10] = [
    SILENT_LEADER_REASON,
    ELECTS_ON_DEMAND_REASON,
    LOAD_SHEDDING_REASON,
    NO_FLOW_CONTROL_REASON,
    SLOW_IN_KIT_REASON,
    NARROW_MARGIN_REASON,
    TOO_LONG_REASON,
    NO_QUORUM_REASON,
    STALLED_QUORUM_REASON,
    MANY_SNAPSHOTS_REASON,
];

/// A case in which a correct cluster may do less than the liveness check otherwise requires.
#[derive(Clone, Copy, Debug)]
pub(super) enum Allowance {
    /// A lasting fault, a wipe or a removed node explains the stall, which is excused. `skip_reasons` names the cause.
    InjectedFault,
    /// No write reaches the leader, so the loaded stage ends.
    NoLoad,
    /// The cluster cannot keep up, so the simulator throttles the clients until the backlog has drained.
    Overload,
    /// A node's queue is so long that, without writes to sync, a leader would answer thousands of stale replies at one
    /// instant. That looks like a message storm, so the idle stage is omitted.
    LongQueue,
    /// The idle cluster has no leader and seeks none, so the idle stage ends with a note.
    ElectsOnDemand,
    /// The idle leader sleeps while a follower is behind, so the idle stage ends with a note.
    Hibernation(NodeId),
    /// The leader appends no no-op, so it needs a write to commit the entries that it has inherited (§5.4.2).
    NoInitialEntry(NodeId),
    /// The leader keeps appending no-ops, so the node need not apply its whole log.
    EndlessNoOps(NodeId),
    /// The node need not respond to clients unless it is the leader.
    SilentFollower(NodeId),
    /// A snapshot may have replaced the entries of writes that this follower forwarded, so it cannot know their results.
    SkippedWrites(NodeId),
    /// The node may drop requests of a large burst, with a note. It must still respond to all of a small one.
    LoadShedding(NodeId),
    /// A lasting fault may block what this leader needs for any request, so no probe sends one.
    BlockedRequests(NodeId),
    /// A lasting fault may make this leader refuse a probe, or lose its leadership during one.
    DegradedCluster(NodeId),
    /// Replies may take so long that a leader aborts a transfer, or steps down.
    SlowRoundTrips,
    /// The node's links, disk or state machine have no wide margin over the load, so it may stay behind, with a note.
    NarrowMargin(NodeId),
    /// The system does not claim flow control, so a failed capacity check is only a note.
    NoFlowControl,
}

impl Recovery {
    /// Returns true if there is evidence for the allowance now.
    pub(super) fn allows(&self, view: &ClusterView<'_>, allowance: Allowance) -> bool {
        let state_of = |node: NodeId| &view.environment.observations[node.slot()];
        match allowance {
            Allowance::InjectedFault => self.find_liveness_skip_reason(view).is_some(),
            Allowance::NoLoad => self.has_no_load(view),
            Allowance::Overload => self.passive_stages.load.overload_reason.is_some(),
            Allowance::LongQueue => {
                view.max_queued_work_time() > view.election_timeouts_to_nanos(LONG_QUEUE_TIMEOUTS)
            }
            Allowance::ElectsOnDemand => {
                view.leader().is_none_or(|leader| may_be_lost_to_sleepers(view, leader))
                    && !self.has_active_candidate(view)
            }
            // Sleep explains a follower that is behind, but not a leader that has work of its own left.
            Allowance::Hibernation(leader) => {
                // A leader cannot know that a follower has lost its commit index in a restart.
                let has_only_restarted = |node: NodeId| {
                    view.environment.processes[node.slot()].incarnation > 1
                        && state_of(node).last_index == state_of(leader).last_index
                };
                let is_declared = view.declarations.has_ability(leader, Ability::Hibernates);
                (is_declared || self.lagging_nodes(view, leader) & !view.nodes_where(has_only_restarted) == 0)
                    && self.is_silent(view, leader)
                    && self.lagging_nodes(view, leader) & leader.bit() == 0
            }
            // A leader may also append a no-op only if it has inherited uncommitted entries.
            Allowance::NoInitialEntry(leader) => {
                let state = state_of(leader);
                view.lacks_entry_from_own_term(leader, state.term)
                    && (!view.observed_design.appends_no_op(leader) || state.commit_index == state.last_index)
            }
            Allowance::EndlessNoOps(node) => self.is_applying_no_op_streak(view, node),
            Allowance::SilentFollower(node) => {
                !view.environment.clients.request_tracker.responds_as_follower(node)
            }
            Allowance::SkippedWrites(node) => {
                view.environment.clients.request_tracker.installed_since_burst & node.bit() != 0
            }
            Allowance::LoadShedding(node) => got_large_burst(view, node),
            Allowance::BlockedRequests(leader) => !view.can_serve_requests(leader),
            Allowance::DegradedCluster(leader) => {
                view.nodes_available_to(leader) != view.nodes_where(|_| true)
            }
            Allowance::SlowRoundTrips => is_transfer_slow(view),
            Allowance::NarrowMargin(node) => !self.has_wide_margin(view, node),
            Allowance::NoFlowControl => {
                view.nodes().any(|node| !view.declarations.has_ability(node, Ability::FlowControl))
            }
        }
    }
}

/// Returns true if the leader is cut off from a quorum that may be asleep, and so would not notice.
pub(super) fn may_be_lost_to_sleepers(view: &ClusterView<'_>, leader: NodeId) -> bool {
    view.declarations.has_ability(leader, Ability::Hibernates)
        && !view.can_commit_with(leader, view.healthy_nodes())
}

fn is_transfer_slow(view: &ClusterView<'_>) -> bool {
    view.environment.mean_round_trip().saturating_mul(ROUND_TRIPS_PER_TRANSFER)
        > view.plan.timing.election_timeout_min
}

/// Returns true if `node` got more requests in the last burst than every node must respond to.
fn got_large_burst(view: &ClusterView<'_>, node: NodeId) -> bool {
    let burst = &view.environment.clients.request_tracker.burst;
    burst.iter().filter(|sent| sent.request.to == node).count() > 2 * REQUESTS_PER_KIND
}
