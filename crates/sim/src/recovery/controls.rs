//! All that the recovery check can do to a cluster. Sets of nodes are bitmasks.

use crate::active_faults::{ActiveFault, FaultKind, NodeFault};
use crate::clients::Request;
use crate::monitors::step_down::Resignations;
use crate::view::{ClusterView, RecoveryPhase};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::Interference;

pub(crate) trait Controls {
    fn view(&self) -> ClusterView<'_>;
    fn resignations(&self) -> Resignations;
    fn phase(&mut self) -> &mut RecoveryPhase;
    /// Has `Recovery::on_timer` called after `delay`. Earlier timers stay set.
    fn set_timer(&mut self, delay: Nanos);

    /// Ends the faults of disks and clocks, except for permanent ones.
    fn repair_nodes(&mut self);
    /// Ends one kind of standing fault, or caps the latencies or the fsyncs. Returns the longest delay that it has ended, for
    /// which messages may still be in flight.
    fn relieve(&mut self, relief: Relief, max_latency: Nanos) -> Nanos;
    /// Forgets the delays of the messages so far, and measures those from `since` on.
    fn measure_delays(&mut self, since: Nanos);
    /// Crashes `kept_down_nodes`, and resumes or restarts all others.
    fn run_all_except(&mut self, kept_down_nodes: u64);
    fn crash_nodes(&mut self, nodes: u64);
    fn restart_nodes(&mut self, nodes: u64);
    /// Ends the temporary throttles, and counts traffic from now on.
    fn restore_capacity(&mut self);
    /// Removes all limits of capacity.
    fn lift_capacity(&mut self, discards_queues: bool);

    /// Puts the scenario's load on the cluster again.
    fn start_clients(&mut self);
    fn stop_clients(&mut self);
    /// Sends a write from a client that retries until the write completes.
    fn send_test_write(&mut self) -> Command;
    /// Sends a new read, or repeats an earlier one.
    fn send_read(&mut self, node: NodeId, earlier: Option<Request>) -> Request;
    /// Sends each node a read (true) or a write, without retries. These replace the burst whose responses are tracked.
    fn send_burst(&mut self, requests: &[(NodeId, bool)]);
    fn transfer(&mut self, leader: NodeId, target: NodeId);
    fn change_members(&mut self, leader: NodeId, target: Membership);

    /// Reports each wiped voter that should have halted. Returns true if some still has time to.
    fn check_wiped_voters_halt(&mut self) -> bool;
    /// Returns true if the scenario expects a final configuration or a finished request, which a probe could bring about.
    fn has_fragile_expectations(&self) -> bool;
    fn announce(&mut self, milestone: Milestone);
}

/// The one thing that a control run removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relief {
    Delays,
    Latencies,
    Fsyncs,
    Drifts,
    Duplicates,
    /// Each `drop`, `hold` and `straggle`.
    Filters,
}

impl Relief {
    pub(crate) const OF_TIMING: [Self; 5] =
        [Self::Delays, Self::Latencies, Self::Fsyncs, Self::Drifts, Self::Duplicates];

    pub(crate) fn ends(self, active: &ActiveFault) -> bool {
        match self {
            Self::Delays => matches!(active.fault.kind, FaultKind::Filter(Interference::Delay(_))),
            Self::Duplicates => matches!(active.fault.kind, FaultKind::Filter(Interference::Duplicate(_))),
            Self::Drifts => active.is_like(NodeFault::DRIFT),
            Self::Filters => active.loses_messages(),
            Self::Latencies | Self::Fsyncs => false,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reliefs(u8);

impl Reliefs {
    pub(crate) fn with(self, relief: Relief) -> Self {
        Self(self.0 | 1 << relief as u8)
    }

    pub(crate) fn contains(self, relief: Relief) -> bool {
        self.with(relief) == self
    }
}

/// A point in the recovery check that matters to the scenario's expectations and requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Milestone {
    /// The check causes the elections from here on, so they must not count as a successful transfer.
    ForcesElections,
    /// The standing message filters keep the check from crashing the leader.
    SparesLeader,
    /// Only probes remain, and their changes must not affect what the scenario expects of the final state.
    FinalState,
    /// A probe has taken over the unfinished transfer.
    ProbesTransfer,
    /// A probe has taken over the unfinished membership changes.
    ProbesChange,
}
