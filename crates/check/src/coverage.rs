//! Counts coverage markers (notable events, such as split votes) from the events passed to the
//! checks.
//!
//! This module reports no violations, and no checker depends on it.

use crate::markers::{Marker, Markers, RareEvent};
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::state::commits::{CommitAdvance, CommitStatus};
use crate::state::observations::ObservedStep;
use crate::types::{At, Index, NodeId, Term};

/// The counts of coverage markers (notable events), and the election state needed to detect them.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoverageTracker {
    pub(crate) markers: Markers,
    /// The election with the highest term so far.
    latest_election: Election,
    /// For each node, the last term in which it requested votes.
    last_candidate_terms: Vec<Term>,
    /// For each node, the index of the last configuration entry that it added to its log, or 0.
    last_config_indexes: Vec<Index>,
    /// A bitmask of the nodes with a rare event that no action has followed up yet.
    pub(crate) rare_event_nodes: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Election {
    term: Term,
    candidate_mask: u64,
    has_winner: bool,
}

impl CoverageTracker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.markers = Markers::default();
        self.latest_election = Election::default();
        self.last_candidate_terms.clear();
        self.last_candidate_terms.resize(node_count, 0);
        self.last_config_indexes.clear();
        self.last_config_indexes.resize(node_count, 0);
        self.rare_event_nodes = 0;
    }

    pub(crate) fn on_rare_event(&mut self, node: NodeId, event: RareEvent) {
        self.markers.add_at(Marker::COUNT + event as usize, 1);
        self.rare_event_nodes |= node.bit();
    }

    pub(crate) fn on_config_entry(&mut self, node: NodeId, index: Index) {
        self.last_config_indexes[node.slot()] = index;
    }

    /// Records that a running node removed its entries from `from_index` on.
    pub(crate) fn on_truncation(&mut self, node: NodeId, from_index: Index) {
        if from_index <= self.last_config_indexes[node.slot()] {
            self.last_config_indexes[node.slot()] = 0;
            self.on_rare_event(node, RareEvent::ConfigurationTruncated);
        }
    }

    /// Records an outgoing AppendEntries. `last_index` is the end of the sender's log when last
    /// observed.
    #[inline]
    pub(crate) fn on_send_append_entries(&mut self, info: &MessageInfo, last_index: Index) {
        let last_sent_index = info.prev_log_index.saturating_add(u64::from(info.entries));
        // The message ends before the log does, so the follower needs more than one batch.
        if info.entries > 0 && last_sent_index < last_index {
            self.markers.add(Marker::FollowerBehind);
        }
    }

    /// Records a RequestVote or its reply. `has_voted` returns true if the node has voted in the message's term.
    pub(crate) fn on_send_vote_message(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        has_voted: impl FnOnce() -> bool,
    ) {
        if info.kind == Kind::RequestVote {
            return self.on_vote_request(at.node, info.term);
        }
        let is_current_candidate = self.last_candidate_terms.get(to.slot()) == Some(&info.term);
        // A node that has not voted in this term can only have rejected the candidate for its stale log
        // (§5.4.1).
        if info.granted == Some(false) && is_current_candidate && !has_voted() {
            self.markers.add(Marker::StaleCandidate);
        }
    }

    fn on_vote_request(&mut self, candidate: NodeId, term: Term) {
        self.last_candidate_terms[candidate.slot()] = term;
        let election = &mut self.latest_election;
        if term > election.term {
            // Count a split vote only when a later election begins and the previous election had no winner.
            if election.candidate_mask.count_ones() > 1 && !election.has_winner {
                self.markers.add(Marker::SplitVote);
            }
            *election = Election { term, candidate_mask: 0, has_winner: false };
        }
        // A request for an older term is not part of the tracked election.
        if term == election.term {
            election.candidate_mask |= candidate.bit();
        }
    }

    /// Records a message that arrives at a node whose current term is `term`.
    #[inline]
    pub(crate) fn on_receive(&mut self, info: &MessageInfo, term: Term) {
        // Term 0 means that the message carries no term.
        if info.term > 0 && info.term < term {
            self.markers.add(Marker::StaleTerm);
        }
    }

    /// Counts the elections, truncations and commits in a step. `other_leaders` is a bitmask of the other
    /// nodes that consider themselves leader.
    #[inline(always)]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        other_leaders: u64,
        replica: &(impl Observe + ?Sized),
    ) {
        if step.became_leader() {
            self.markers.add(Marker::LeaderElected);
            self.latest_election.has_winner |= self.latest_election.term == step.after.term;
            if other_leaders != 0 {
                self.markers.add(Marker::TwoLeaders);
            }
        }
        if step.log_change.is_some_and(|change| change.removes_entries()) {
            self.markers.add(Marker::Truncated);
        }
        if let Some(CommitAdvance { index, status: CommitStatus::NewlyCommitted(entry_count), .. }) =
            step.commit
        {
            self.markers.add_many(Marker::Commits, entry_count);
            let (first_term, last_term) = (replica.term(index - entry_count + 1), replica.term(index));
            // The newly committed range starts in an earlier term and ends in the leader's own (§5.4.2).
            if step.is_leader()
                && first_term.is_some()
                && first_term < last_term
                && last_term == Some(step.after.term)
            {
                self.markers.add(Marker::IndirectCommit);
            }
        }
    }

    /// Counts a restart. The node's log ends at `last_index`, and the cluster has committed up to
    /// `commit_index`.
    pub(crate) fn on_restart(&mut self, last_index: Index, commit_index: Index) {
        self.markers.add(Marker::Restarts);
        if last_index < commit_index {
            self.markers.add(Marker::RestartedBehind);
        }
    }

    /// Records a crash. `last_state` is the node's last observed state.
    pub(crate) fn on_crash(&mut self, node: NodeId, last_state: &Observation) {
        // The restart reports the configuration entries that have survived.
        self.last_config_indexes[node.slot()] = 0;
        self.markers.add(Marker::Crashes);
        if last_state.role == Role::Leader && last_state.last_index > last_state.commit_index {
            self.markers.add(Marker::LeaderLostEntries);
        }
    }
}
