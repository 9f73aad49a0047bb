//! Counts the coverage markers that can be derived from the events passed to the checks.
//!
//! It reports no violations, and no checker reads it.

use crate::markers::{Marker, Markers};
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::state::commits::{Commit, CommitStatus};
use crate::state::observations::ObservedStep;
use crate::types::{At, Index, NodeId, Term};

/// The counts, and the data that is needed to recognise the next marker.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage {
    pub(crate) markers: Markers,
    /// The election with the highest term so far.
    election: Election,
    /// For each node, the last term in which it requested votes.
    candidacy_terms: Vec<Term>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Election {
    term: Term,
    candidates: u64,
    won: bool,
}

impl Coverage {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.markers = Markers::default();
        self.election = Election::default();
        self.candidacy_terms.clear();
        self.candidacy_terms.resize(voters, 0);
    }

    /// A node sends AppendEntries. Its log ended at `last_index` when it was last observed.
    #[inline]
    pub(crate) fn on_send_entries(&mut self, info: &MessageInfo, last_index: Index) {
        let end = info.prev_log_index.saturating_add(u64::from(info.entries));
        // The message ends before the log does, so the follower needs more than one batch.
        if info.entries > 0 && end < last_index {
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
        let is_current_candidate = self.candidacy_terms.get(to.slot()) == Some(&info.term);
        // A node that is free to vote in this term rejects a candidate because of its log (§5.4.1).
        if info.granted == Some(false) && is_current_candidate && !has_voted() {
            self.markers.add(Marker::StaleCandidate);
        }
    }

    fn on_vote_request(&mut self, candidate: NodeId, term: Term) {
        self.candidacy_terms[candidate.slot()] = term;
        let election = &mut self.election;
        if term > election.term {
            // An election counts as a split vote only once a later one begins without it having a winner.
            if election.candidates.count_ones() > 1 && !election.won {
                self.markers.add(Marker::SplitVote);
            }
            *election = Election { term, candidates: 0, won: false };
        }
        // A request for an older term is not part of the tracked election.
        if term == election.term {
            election.candidates |= candidate.bit();
        }
    }

    /// A message arrives at a node that is in `term`.
    #[inline]
    pub(crate) fn on_receive(&mut self, info: &MessageInfo, term: Term) {
        // Term 0 means that the message carries no term.
        if info.term > 0 && info.term < term {
            self.markers.add(Marker::StaleTerm);
        }
    }

    /// A node was observed. `leaders` is the set of other nodes whose role is leader.
    #[inline]
    pub(crate) fn on_step(&mut self, step: &ObservedStep, leaders: u64, replica: &(impl Observe + ?Sized)) {
        if step.became_leader() {
            self.markers.add(Marker::LeaderElected);
            self.election.won |= self.election.term == step.after.term;
            if leaders != 0 {
                self.markers.add(Marker::TwoLeaders);
            }
        }
        if step.change.is_some_and(|change| change.removes_entries()) {
            self.markers.add(Marker::Truncated);
        }
        if let Some(Commit { index, status: CommitStatus::New(entries), .. }) = step.commit {
            self.markers.add_many(Marker::Commits, entries);
            let (first, last) = (replica.term(index - entries + 1), replica.term(index));
            // The newly committed range starts in an earlier term and ends in the leader's own (§5.4.2).
            if step.is_leader() && first.is_some() && first < last && last == Some(step.after.term) {
                self.markers.add(Marker::IndirectCommit);
            }
        }
    }

    /// A node restarted with a log up to `last_index`, and the cluster has committed up to `committed`.
    pub(crate) fn on_restart(&mut self, last_index: Index, committed: Index) {
        self.markers.add(Marker::Restarts);
        if last_index < committed {
            self.markers.add(Marker::RestartedBehind);
        }
    }

    /// A node crashed. `last` is its last observation.
    pub(crate) fn on_crash(&mut self, last: &Observation) {
        self.markers.add(Marker::Crashes);
        if last.role == Role::Leader && last.last_index > last.commit_index {
            self.markers.add(Marker::LeaderLostEntries);
        }
    }
}
