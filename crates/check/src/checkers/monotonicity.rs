//! Monotonicity (figure 2): commit and applied indexes never decrease between a node's start and its
//! next crash. A matchIndex never decreases during a leader's term. Also, matchIndex < nextIndex and
//! applied <= commit <= last.
//!
//! The checker compares an observation with the one before, and remembers the highest matchIndex for each leader and
//! peer. After a step it checks only the peers that sent or received a message in this step. The audit checks all of
//! them.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{Observation, Observe, Role};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::types::{At, Index, NodeId, Term};

/// The matchIndex of each leader and peer, and which of them to check.
#[derive(Clone, Debug, Default)]
pub(crate) struct Monotonicity {
    voters: usize,
    /// One row for each leader, with one entry for each peer.
    match_indexes: Vec<MatchRecord>,
    /// For each node, the peers that it exchanged messages with in its current step, as a set.
    active_peers: Vec<u64>,
    /// The nodes whose disks were wiped, and their terms at the time.
    wiped: Vec<(NodeId, Term)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct MatchRecord {
    index: Index,
    at: At,
}

impl Monotonicity {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.voters = voters;
        self.match_indexes.clear();
        self.match_indexes.resize(voters * voters, MatchRecord::default());
        self.wiped.clear();
        self.active_peers.clear();
        self.active_peers.resize(voters, 0);
    }

    /// Records that the current step of `node` exchanges a message with `peer`.
    #[inline]
    pub(crate) fn mark_peer(&mut self, node: NodeId, peer: NodeId) {
        // The system chooses the peer, so it may be outside the cluster.
        if peer.slot() < self.voters {
            self.active_peers[node.slot()] |= peer.bit();
        }
    }

    /// Forgets the matchIndex of nodes that have joined or left this leader's voters or learners, because
    /// the leader may reset their progress.
    pub(crate) fn reset_peers(&mut self, leader: NodeId, nodes: u64) {
        let row = &mut self.match_indexes[leader.slot() * self.voters..][..self.voters];
        let is_reset = |(node, _): &(usize, &mut MatchRecord)| nodes >> node & 1 == 1;
        row.iter_mut().enumerate().filter(is_reset).for_each(|(_, record)| *record = MatchRecord::default());
    }

    /// The node lost the entries that it acknowledged up to `term`. Leaders of those terms may lower its
    /// matchIndex, and repeatedly, because acknowledgements from before the wipe can still be in flight.
    pub(crate) fn on_wipe(&mut self, node: NodeId, term: Term) {
        self.wiped.push((node, term));
    }

    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.active_peers[node.slot()] = 0;
    }

    #[inline]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        findings.observe(Property::Monotonicity);
        let (before, after) = (&step.before, &step.after);
        let decreased = after.commit_index < before.commit_index || after.last_applied < before.last_applied;
        // Entries that a snapshot covers are committed, even if the node restarted with a lower commit index.
        let applied_ahead =
            after.last_applied > after.commit_index && after.last_applied > replica.snapshot().0;
        let out_of_bounds = applied_ahead || after.commit_index > after.last_index;
        if decreased || out_of_bounds {
            report(step, findings);
        }
        // matchIndex is reinitialized after each election (figure 2).
        if step.became_leader() {
            let row = step.at.node.slot() * self.voters;
            self.match_indexes[row..row + self.voters].fill(MatchRecord::default());
        }
    }

    /// Checks the peers of this step, if the node is leader.
    #[inline]
    pub(crate) fn check_progress(
        &mut self,
        at: At,
        after: &Observation,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let peers = std::mem::take(&mut self.active_peers[at.node.slot()]);
        // Only peers that this step exchanged messages with are checked. The audit covers the rest.
        if peers != 0 && after.role == Role::Leader {
            self.check_peers(at, after.term, peers, replica, findings);
        }
    }

    /// Checks the leader's matchIndex and nextIndex for these peers.
    #[inline(never)]
    pub(crate) fn check_peers(
        &mut self,
        at: At,
        term: Term,
        mut peers: u64,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        while peers != 0 {
            let peer = NodeId(peers.trailing_zeros() as u8);
            peers &= peers - 1;
            self.check_peer(at, term, peer, replica, findings);
        }
    }

    #[inline]
    fn check_peer(
        &mut self,
        at: At,
        term: Term,
        peer: NodeId,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let Some(progress) = replica.progress(peer) else { return };
        findings.exercise(Check::MatchIndex);
        let (index, next_index) = (progress.match_index, progress.next_index);
        let highest = &mut self.match_indexes[at.node.slot() * self.voters + peer.slot()];
        // A leader may lower the matchIndex of a peer that has lost its disk.
        if index < highest.index
            && !self.wiped.iter().any(|&(node, wiped_term)| node == peer && term <= wiped_term)
        {
            let before = *highest;
            let match_evidence =
                move |at, index| Evidence::new(at, Statement::MatchIndex { term, index, peer });
            let evidence = move || vec![match_evidence(before.at, before.index), match_evidence(at, index)];
            findings.report(Property::Monotonicity, at, evidence);
        } else if next_index <= index {
            let match_statement = Statement::MatchIndex { term, index, peer };
            let next_statement = Statement::NextIndex { term, index: next_index, peer };
            let evidence =
                move || vec![Evidence::new(at, match_statement), Evidence::new(at, next_statement)];
            findings.report(Property::Monotonicity, at, evidence);
        }
        if index > highest.index {
            *highest = MatchRecord { index, at };
        }
    }

    /// Reports a log that changed by an implausibly large number of entries.
    #[cold]
    pub(crate) fn report_implausible_log(at: At, last_before: Index, last: Index, findings: &mut Findings) {
        let tracked = Statement::FollowedUpTo { index: last_before };
        let reported = Statement::ReportedTooFar { last };
        findings.report(Property::Monotonicity, at, || {
            vec![Evidence::new(at, tracked), Evidence::new(at, reported)]
        });
    }
}

/// Reports the first of the four rules that the observation violates.
#[cold]
fn report(step: &ObservedStep, findings: &mut Findings) {
    let (before, after) = (&step.before, &step.after);
    let commit = |index| Statement::CommitIndex { index };
    let applied = |index| Statement::AppliedUpTo { index };
    let last = |last| Statement::LogUpTo { last };
    let facts = if after.commit_index < before.commit_index {
        [(step.before_at, commit(before.commit_index)), (step.at, commit(after.commit_index))]
    } else if after.last_applied < before.last_applied {
        [(step.before_at, applied(before.last_applied)), (step.at, applied(after.last_applied))]
    } else if after.last_applied > after.commit_index {
        [(step.at, commit(after.commit_index)), (step.at, applied(after.last_applied))]
    } else {
        [(step.at, last(after.last_index)), (step.at, commit(after.commit_index))]
    };
    let evidence = || facts.into_iter().map(|(at, statement)| Evidence::new(at, statement)).collect();
    findings.report(Property::Monotonicity, step.at, evidence);
}
