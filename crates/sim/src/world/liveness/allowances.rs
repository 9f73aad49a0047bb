//! The table of allowances: every case in which the liveness check is excused, omitted or cut short.
//!
//! Each allowance is a place where a bug could hide. So it needs evidence: an injected fault, a declaration of
//! the system, or behaviour that the simulator has seen. The manual has the same table.

use crate::replica::{Ability, System};
use crate::world::World;
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::types::NodeId;

/// A queue of events and fsyncs is long if it takes more than this many maximum election timeouts.
const LONG_QUEUE_TIMEOUTS: u64 = 40;

pub(super) const SILENT_LEADER_REASON: &str = "the idle leader fell silent before every node had caught up";
pub(super) const ELECTS_ON_DEMAND_REASON: &str = "the idle cluster elected no leader until a client wrote";
pub(super) const LOAD_SHEDDING_REASON: &str =
    "a healthy leader left some requests of a large burst without a response";

pub(super) const NO_FLOW_CONTROL_REASON: &str =
    "the cluster did not keep up on slow links or nodes; declare flow control to make that a failure";
pub(super) const NARROW_MARGIN_REASON: &str =
    "a node stayed behind, but its links, disk or state machine had little capacity to spare";
pub(super) const TOO_LONG_REASON: &str =
    "a node was still catching up when the capacity check ended; lengthen run_for";
pub(super) const NO_QUORUM_REASON: &str =
    "the cluster did not catch up, and kept no leader while its quorum was slow or behind";
pub(super) const MANY_SNAPSHOTS_REASON: &str = "a node caught up, but installed one snapshot after another with no new fault; keep more entries after a snapshot";
pub(super) const STANDING_FAULT_REASON: &str =
    "the cluster did not catch up, but a `standing` fault may explain that";
/// The notes that come from the system's behaviour, and so show a bug unless that is its design.
pub const DESIGN_REASONS: [&str; 8] = [
    SILENT_LEADER_REASON,
    ELECTS_ON_DEMAND_REASON,
    LOAD_SHEDDING_REASON,
    NO_FLOW_CONTROL_REASON,
    NARROW_MARGIN_REASON,
    TOO_LONG_REASON,
    NO_QUORUM_REASON,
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
    /// The node may use its previous configuration until it applies the next one.
    LateConfiguration(NodeId),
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

impl<S: System> World<S> {
    /// Returns true if there is evidence for the allowance now.
    pub(super) fn allows(&self, allowance: Allowance) -> bool {
        let state_of = |node: NodeId| &self.environment.observations[node.slot()];
        match allowance {
            Allowance::InjectedFault => self.find_liveness_skip_reason().is_some(),
            Allowance::NoLoad => self.has_no_load(),
            Allowance::Overload => self.passive_stages.load.overload_reason.is_some(),
            Allowance::LongQueue => {
                self.max_queued_work_time() > self.election_timeouts_to_nanos(LONG_QUEUE_TIMEOUTS)
            }
            Allowance::ElectsOnDemand => self.leader().is_none() && !self.has_active_candidate(),
            // Sleep explains a follower that is behind, but not a leader that has work of its own left.
            Allowance::Hibernation(leader) => {
                // A leader cannot know that a follower has lost its commit index in a restart.
                let has_only_restarted = |node: NodeId| {
                    self.environment.processes[node.slot()].incarnation > 1
                        && state_of(node).last_index == state_of(leader).last_index
                };
                let is_declared = self.systems.for_node(leader).abilities().contains(&Ability::Hibernates);
                (is_declared || self.lagging_nodes(leader) & !self.nodes_where(has_only_restarted) == 0)
                    && self.is_silent(leader)
                    && self.lagging_nodes(leader) & leader.bit() == 0
            }
            // A leader may also append a no-op only if it has inherited uncommitted entries.
            Allowance::NoInitialEntry(leader) => {
                let state = state_of(leader);
                self.lacks_entry_from_own_term(leader, state.term)
                    && (self.observed_design.appends_no_op & leader.bit() == 0
                        || state.commit_index == state.last_index)
            }
            Allowance::EndlessNoOps(node) => self.is_applying_no_op_streak(node),
            Allowance::LateConfiguration(node) => self.observed_design.adopts_on_append & node.bit() == 0,
            Allowance::SilentFollower(node) => {
                !self.environment.clients.request_tracker.responds_as_follower(node)
            }
            Allowance::SkippedWrites(node) => {
                self.environment.clients.request_tracker.installed_since_burst & node.bit() != 0
            }
            Allowance::LoadShedding(node) => self.got_large_burst(node),
            Allowance::BlockedRequests(leader) => !self.can_serve_requests(leader),
            Allowance::DegradedCluster(leader) => {
                self.nodes_available_to(leader) != self.nodes_where(|_| true)
            }
            Allowance::SlowRoundTrips => self.is_transfer_slow(),
            Allowance::NarrowMargin(node) => !self.has_wide_margin(node),
            Allowance::NoFlowControl => self
                .nodes()
                .any(|node| !self.systems.for_node(node).abilities().contains(&Ability::FlowControl)),
        }
    }
}

/// What the nodes have shown about their design in this run, as bitmasks of nodes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ObservedDesign {
    appends_no_op: u64,
    adopts_on_append: u64,
}

impl ObservedDesign {
    /// Records whether a new leader has begun its term with a no-op.
    #[cold]
    pub(crate) fn on_election(&mut self, node: NodeId, replica: &impl Observe, state: &Observation) {
        // A faulty node may report an index beyond its log, so read only an entry that this step has appended.
        let has_appended_one =
            state.changed_from == Some(state.last_index) && state.last_index > replica.snapshot().0;
        if has_appended_one && replica.entry(state.last_index).command.is_none() {
            self.appends_no_op |= node.bit();
        }
    }

    /// Records that a node uses a configuration that no node has committed.
    pub(crate) fn on_uncommitted_config(&mut self, node: NodeId, role: Role) {
        // What a leader does with its own entry does not show what followers do.
        self.adopts_on_append |= if role == Role::Follower { u64::MAX } else { node.bit() };
    }
}
