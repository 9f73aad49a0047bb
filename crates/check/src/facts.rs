//! What only the simulator knows about a step: its timers, its waits, and that it will never end.

use crate::observe::Observe;
use crate::types::{At, Entry, Index, Nanos, NodeId, Term};

/// The inputs of [`Checks`](crate::checks::Checks) that only some rules need. Without the timing, no rule about
/// timers is checked.
pub trait SimulatorFacts {
    /// Sets the scenario's min election timeout and heartbeat interval, until the next reset.
    fn set_timing(&mut self, min_election_timeout: Nanos, heartbeat: Nanos);

    /// Records that the node's next election timeout is the simulator's doing.
    fn on_forced_timeout(&mut self, node: NodeId);

    /// Records that the step `at` has restarted the node's election timer.
    fn on_election_timer_reset(&mut self, at: At);

    /// Records an event after which a node may rightly start an election early: the end of a pause or a disk stall, a new
    /// connection, or a request to a node that does not lead.
    fn on_wake_up(&mut self, node: NodeId);

    /// Records that a started node declares that it may fall silent as an idle leader.
    fn allow_hibernation(&mut self, node: NodeId);

    /// Checks the reason for an election, before `on_send` gets its RequestVote. `waited_until` tells when a node was
    /// last paused or waiting for its disk.
    fn on_election(&mut self, at: At, term: Term, waited_until: &dyn Fn(NodeId) -> Nanos);

    /// Records that the step `at` has written entries or truncated the log.
    fn on_log_write(&mut self, at: At);

    /// Judges the effects of the node's last step, if that step has not ended and never will. Call this before
    /// `on_crash`, and at the end of a run.
    fn on_unfinished_step(&mut self, at: At, replica: &dyn Observe);

    /// Judges the entries of a running node's disk that no restart has loaded. `entries` follow `snapshot_index`. Call this
    /// at the end of a run.
    fn on_final_disk(&mut self, at: At, snapshot_index: Index, entries: &[Entry]);
}
