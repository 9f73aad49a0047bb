//! The service's safety decisions, as a table, so that Whitewater can plant bugs in them. Not part of the stable API.

use crate::service::stream::BUFFER_BYTES;
use core::fmt;

use crate::members::Members;
use crate::rules::Rules;
use crate::types::NodeId;

/// The decisions that protect a cluster from lost storage, lost tasks and other clusters.
/// Copy [`ServiceRules::CORRECT`] and replace a field.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct ServiceRules {
    /// The node's rules of flow control, learners and admitted nodes. The other fields of this table are ignored.
    pub node: Rules<()>,
    /// Whether a leader refuses proposals while it sends a snapshot.
    pub waits_for_transfers: bool,
    /// Returns true if a leader with this committed configuration admits a node whose storage is empty.
    pub admits: fn(&Members, NodeId) -> bool,
    /// Returns true if a storage with the first number of writes contains the write with the second number.
    /// The flag says whether the same run of the process made that write in both.
    pub contains_write: fn(u64, u64, bool) -> bool,
    /// Returns true if an empty node stops when others have had it as a voter for long, and no leader has answered.
    pub stops_without_leader: fn() -> bool,
    /// Returns true if another cluster's leader can stop a node, given whether the node's cluster ID is configured.
    pub yields_to_other_cluster: fn(bool) -> bool,
    /// Returns true if a snapshot must start again, given whether its task and any result have been dropped.
    pub is_task_lost: fn(bool) -> bool,
    /// Returns true if a node with the first number of snapshot files, and room for the second, deletes the unused
    /// ones without waiting for a task.
    pub has_too_many_files: fn(usize, usize) -> bool,
    /// How much of a snapshot is collected for one append to its file.
    pub write_buffer_bytes: usize,
    /// A limit besides that in bytes, for chunks that stand for larger ones.
    pub max_chunks_in_flight: u32,
    /// Whether `bootstrap` makes an empty node a cluster of one at once, without asking or listening.
    pub founds_at_once: bool,
    /// Whether a lease is enough to answer an empty node's request to join.
    pub admits_under_lease: bool,
    /// Whether a leader confirms its leadership before it completes a change that appends nothing.
    pub confirms_unchanged_members: bool,
    /// Whether a leader ignores a voter's request to join if that may be older than the configuration.
    pub ignores_old_join_requests: bool,
    /// The number of waiting reads from which a leader refuses more.
    pub max_pending_reads: usize,
}

impl ServiceRules {
    /// The rules without a planted bug.
    pub const CORRECT: Self = Self {
        node: Rules::PAPER,
        waits_for_transfers: false,

        // A learner has made no promise that the cluster relies on.
        admits: |members, node| members.learners.contains(node),
        // A node that restarts from a backup reuses the numbers of the lost writes.
        contains_write: |write_count, write, is_same_run| write <= write_count && is_same_run,
        // The others may have missed its removal, and an empty node is safe.
        stops_without_leader: || false,
        // The storage was checked against the configured ID at the start.
        yields_to_other_cluster: |is_configured| !is_configured,
        is_task_lost: |is_dropped| is_dropped,
        has_too_many_files: |count, max_count| count > max_count,
        write_buffer_bytes: BUFFER_BYTES,
        max_chunks_in_flight: u32::MAX,
        founds_at_once: false,
        // An admission outlasts the lease, and a wrong one loses acknowledged writes.
        admits_under_lease: false,
        confirms_unchanged_members: true,
        ignores_old_join_requests: true,
        max_pending_reads: 1 << 15,
    };

    pub(super) fn node_rules<C>(&self) -> Rules<C> {
        let node = &self.node;
        Rules {
            heartbeat_repeats_entries: node.heartbeat_repeats_entries,
            heartbeat_repeats_chunk: node.heartbeat_repeats_chunk,
            retains_entries: node.retains_entries,
            waits_for_entries_in_flight: node.waits_for_entries_in_flight,
            ignores_rejections_beyond_log: node.ignores_rejections_beyond_log,
            requires_committed_term: node.requires_committed_term,
            awaits_slow_leader: node.awaits_slow_leader,
            limits_learner_lag: node.limits_learner_lag,
            forgets_silent_leader: node.forgets_silent_leader,
            may_vote_for: node.may_vote_for,
            checks_own_log: node.checks_own_log,
            ..Rules::PAPER
        }
    }
}

impl fmt::Debug for ServiceRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServiceRules").finish_non_exhaustive()
    }
}
