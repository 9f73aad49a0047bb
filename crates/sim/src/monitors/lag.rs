//! Looks for followers and reads that the scenario's load may starve. The recovery check then probes the suspects.

use crate::clients::Clients;
use crate::view::ClusterView;
use whitewater_check::types::{Index, Nanos, NodeId, Term};

/// The simulator later tests a follower for starvation if, during the run, the follower makes no
/// progress for this many maximum election timeouts.
const STUCK_FOLLOWER_TIMEOUTS: u32 = 10;

/// Replaces `STUCK_FOLLOWER_TIMEOUTS` for a follower that needs a snapshot from the leader, or has committed entries
/// that it does not apply.
const SUSPECT_FOLLOWER_TIMEOUTS: u32 = 3;

/// The probe runs if a node responds to no read for this many samples, which are a maximum election timeout apart.
const SUSPECT_SAMPLES: u32 = 3;

/// A node's last log index and last applied index.
pub(crate) type LogProgress = (Index, Index);

/// A node that left its reads unanswered while the leader committed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SuspectReader {
    /// The probe asks whichever node leads by then.
    Leader,
    Follower(NodeId),
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Suspects {
    /// The follower most recently found stuck, and how many entries it was behind the commit index.
    pub follower: Option<(NodeId, Index)>,
    pub reader: Option<SuspectReader>,
    /// With `capacity`, since when a running quorum has committed none of its entries.
    pub stalled_since: Option<Nanos>,
}

/// The nodes that could have answered a read since the last sample, but did not.
pub(crate) struct SilentReaders {
    leader: NodeId,
    nodes: u64,
    node_count: u8,
}

/// Detects stuck followers by sampling their log progress once per maximum election timeout while
/// the scenario's clients run.
#[derive(Debug)]
pub(crate) struct LagMonitor {
    next_sample_at: Nanos,
    /// The leader's term and commit index at the last sample.
    last_term_and_commit: (Term, Index),
    /// Each node's log progress, and the number of consecutive samples in which the node was stuck.
    progress_by_node: [(LogProgress, u32); NodeId::MAX],
    pub suspects: Suspects,
}

impl Default for LagMonitor {
    fn default() -> Self {
        Self {
            next_sample_at: 0,
            last_term_and_commit: (0, 0),
            progress_by_node: [((0, 0), 0); NodeId::MAX],
            suspects: Suspects::default(),
        }
    }
}

impl LagMonitor {
    #[inline]
    pub(crate) fn is_due(&self, now: Nanos) -> bool {
        now >= self.next_sample_at
    }

    /// Samples the followers' progress. Pass the result to [`Self::count_silent_readers`].
    #[cold]
    pub(crate) fn sample(&mut self, view: &ClusterView<'_>) -> Option<SilentReaders> {
        self.next_sample_at = view.environment.now.saturating_add(view.plan.timing.election_timeout_max);
        let (leader, term) = view.leader_and_term().filter(|_| view.recovery.is_none())?;
        let commit_index = view.environment.observations[leader.slot()].commit_index;
        let leader_snapshot_index = view.replica(leader).map_or(0, |replica| replica.snapshot().0);
        let (last_term, last_commit_index) =
            std::mem::replace(&mut self.last_term_and_commit, (term, commit_index));
        let is_committing = term == last_term && commit_index > last_commit_index;
        let nodes = view.nodes_where(|node| is_committing && could_answer_read(view, leader, node));
        let readers = SilentReaders { leader, nodes, node_count: view.plan.nodes };
        // A large snapshot looks like no progress at all. The capacity check knows how long it may take.
        if view.environment.capacity.is_modelled {
            return Some(readers);
        }
        // In an overloaded cluster, news of a commit can wait in a queue for as long as the load lasts.
        let is_overloaded = view.has_queued_work();
        for node in view.nodes() {
            let (progress, (last_progress, stuck_samples)) =
                (log_progress_of(view, node), self.progress_by_node[node.slot()]);
            // A node is stuck if it made no progress while the same leader kept committing entries that
            // the node could have received. More entries are no progress for a node that applies none of those it has.
            let could_apply = progress.0 >= last_commit_index && !is_overloaded;
            let is_stuck = (progress == last_progress || progress.1 == last_progress.1 && could_apply)
                && term == last_term
                && (progress.1 + 1..commit_index).contains(&last_commit_index)
                && view.required_followers(leader) & node.bit() != 0;
            let stuck_samples = if is_stuck { stuck_samples + 1 } else { 0 };
            self.progress_by_node[node.slot()] = (progress, stuck_samples);
            if stuck_samples == STUCK_FOLLOWER_TIMEOUTS
                || stuck_samples == SUSPECT_FOLLOWER_TIMEOUTS
                    && (could_apply || progress.0 < leader_snapshot_index)
            {
                self.suspects.follower = Some((node, commit_index - progress.1));
            }
        }
        Some(readers)
    }

    /// The clients keep the counts, because a response resets them.
    pub(crate) fn count_silent_readers(&mut self, readers: &SilentReaders, clients: &mut Clients) {
        for node in (0..readers.node_count).map(NodeId) {
            if clients.request_tracker.sample_unanswered_reads(node, readers.nodes & node.bit() != 0)
                == SUSPECT_SAMPLES
            {
                self.suspects.reader = Some(if node == readers.leader {
                    SuspectReader::Leader
                } else {
                    SuspectReader::Follower(node)
                });
            }
        }
    }
}

fn could_answer_read(view: &ClusterView<'_>, leader: NodeId, node: NodeId) -> bool {
    let requests = &view.environment.clients.request_tracker;
    requests.unanswered_read(node).is_some()
        && (node == leader
            || view.required_followers(leader) & node.bit() != 0 && requests.responds_as_follower(node))
        && !view.has_queued_work()
}

pub(crate) fn log_progress_of(view: &ClusterView<'_>, node: NodeId) -> LogProgress {
    let observation = &view.environment.observations[node.slot()];
    (observation.last_index, observation.last_applied)
}
