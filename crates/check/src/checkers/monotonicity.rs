//! Monotonicity (figure 2): commit and applied indexes never fall between a start of a node and its next crash. A
//! matchIndex never falls while its leader leads the term. Also, matchIndex < nextIndex and applied <= commit <= last.
//!
//! The checker compares an observation with the one before, and remembers the highest matchIndex for each leader and
//! peer. After a step it checks only the peers that sent or received a message in this step. The audit checks all of
//! them.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{Observation, Observe, Role};
use crate::property::Property;
use crate::state::observations::Seen;
use crate::types::{At, Index, NodeId, Term};

/// The matchIndex of each leader and peer, and which of them to check.
#[derive(Clone, Debug, Default)]
pub(crate) struct Monotonicity {
    voters: usize,
    /// One row for each leader, with one entry for each peer.
    matched: Vec<Matched>,
    /// For each node, the peers that it exchanged messages with in its present step, as a set.
    touched: Vec<u64>,
    /// The nodes whose disks were wiped, and their terms at the time.
    wiped: Vec<(NodeId, Term)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Matched {
    index: Index,
    at: At,
}

impl Monotonicity {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.voters = voters;
        self.matched.clear();
        self.matched.resize(voters * voters, Matched::default());
        self.wiped.clear();
        self.touched.clear();
        self.touched.resize(voters, 0);
    }

    /// The present step of `node` receives a message from `peer` or sends one to it.
    #[inline]
    pub(crate) fn touch(&mut self, node: NodeId, peer: NodeId) {
        if peer.slot() < self.voters {
            self.touched[node.slot()] |= peer.bit();
        }
    }

    /// These nodes have joined or left the voters or the learners, according to this leader. It may begin anew with them.
    pub(crate) fn forget(&mut self, leader: NodeId, nodes: u64) {
        let row = &mut self.matched[leader.slot() * self.voters..][..self.voters];
        let gone = |(node, _): &(usize, &mut Matched)| nodes >> node & 1 == 1;
        row.iter_mut().enumerate().filter(gone).for_each(|(_, matched)| *matched = Matched::default());
    }

    /// The node lost the entries that it acknowledged up to `term`. Leaders of those terms may lower its
    /// matchIndex, and repeatedly, because acknowledgements from before the wipe can still be in flight.
    pub(crate) fn wiped(&mut self, node: NodeId, term: Term) {
        self.wiped.push((node, term));
    }

    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.touched[node.slot()] = 0;
    }

    #[inline]
    pub(crate) fn stepped(
        &mut self,
        seen: &Seen,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        findings.observe(Property::Monotonicity);
        let (before, now) = (&seen.before, &seen.now);
        let falls = now.commit_index < before.commit_index || now.last_applied < before.last_applied;
        // Entries that a snapshot covers are committed, even if the node restarted with a lower commit index.
        let ahead = now.last_applied > now.commit_index && now.last_applied > replica.snapshot().0;
        let crosses = ahead || now.commit_index > now.last_index;
        if falls || crosses {
            report(seen, findings);
        }
        if seen.elected() {
            let row = seen.at.node.slot() * self.voters;
            self.matched[row..row + self.voters].fill(Matched::default());
        }
    }

    /// Checks the peers of this step, if the node is leader.
    #[inline]
    pub(crate) fn progress(
        &mut self,
        at: At,
        now: &Observation,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let peers = std::mem::take(&mut self.touched[at.node.slot()]);
        if peers != 0 && now.role == Role::Leader {
            self.peers(at, now.term, peers, replica, findings);
        }
    }

    /// Checks what the leader knows about these peers.
    #[inline(never)]
    pub(crate) fn peers(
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
            self.peer(at, term, peer, replica, findings);
        }
    }

    #[inline]
    fn peer(
        &mut self,
        at: At,
        term: Term,
        peer: NodeId,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let Some(progress) = replica.progress(peer) else { return };
        findings.exercise(Check::MatchIndex);
        let (index, next) = (progress.match_index, progress.next_index);
        let matched = &mut self.matched[at.node.slot() * self.voters + peer.slot()];
        if index < matched.index && !self.wiped.iter().any(|&(node, lost)| node == peer && term <= lost) {
            let before = *matched;
            let fact = move |at, index| Evidence::new(at, Statement::MatchIndex { term, index, peer });
            let facts = move || vec![fact(before.at, before.index), fact(at, index)];
            findings.report(Property::Monotonicity, at, facts);
        } else if next <= index {
            let matched = Statement::MatchIndex { term, index, peer };
            let next = Statement::NextIndex { term, index: next, peer };
            let facts = move || vec![Evidence::new(at, matched), Evidence::new(at, next)];
            findings.report(Property::Monotonicity, at, facts);
        }
        if index > matched.index {
            *matched = Matched { index, at };
        }
    }

    /// Reports a log that changed by more entries than can be true.
    #[cold]
    pub(crate) fn unbelievable(at: At, last_before: Index, last: Index, findings: &mut Findings) {
        let followed = Statement::FollowedUpTo { index: last_before };
        let reported = Statement::ReportedTooFar { last };
        findings.report(Property::Monotonicity, at, || {
            vec![Evidence::new(at, followed), Evidence::new(at, reported)]
        });
    }
}

/// Reports the first of the four rules that the observation violates.
#[cold]
fn report(seen: &Seen, findings: &mut Findings) {
    let (before, now) = (&seen.before, &seen.now);
    let commit = |index| Statement::CommitIndex { index };
    let applied = |index| Statement::AppliedUpTo { index };
    let last = |last| Statement::LogUpTo { last };
    let facts = if now.commit_index < before.commit_index {
        [(seen.before_at, commit(before.commit_index)), (seen.at, commit(now.commit_index))]
    } else if now.last_applied < before.last_applied {
        [(seen.before_at, applied(before.last_applied)), (seen.at, applied(now.last_applied))]
    } else if now.last_applied > now.commit_index {
        [(seen.at, commit(now.commit_index)), (seen.at, applied(now.last_applied))]
    } else {
        [(seen.at, last(now.last_index)), (seen.at, commit(now.commit_index))]
    };
    let facts = || facts.into_iter().map(|(at, says)| Evidence::new(at, says)).collect();
    findings.report(Property::Monotonicity, seen.at, facts);
}
