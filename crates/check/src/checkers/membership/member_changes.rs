//! How the members may change (§6, thesis §4), and who may stand for election.
//!
//! - One change at a time: a leader adds a configuration to its log only when the one before is committed. This holds for
//!   the second step of joint consensus, too. A leader need not wait if the new configuration needs the quorums of the one
//!   before: it may change learners, repeat a configuration, or go from a single set of voters to a joint configuration.
//! - Change after own commit: a leader that changes a single voter has committed an entry of its own term. Otherwise two
//!   leaders may change the same configuration in different ways, and their majorities need not have a node in common. A
//!   system that uses a configuration only when it is committed does not need this rule, and is not judged by it.
//! - Only voters lead: a node that knows that it was removed, or that it only learns, does not stand for election. If it
//!   was removed, it steps down. It may first tell the others what is committed, but not for longer than an election timeout.
//! - Members from log (§6): a node goes back to an earlier configuration if the entry of the later one is removed from its
//!   log, and only then.
//!
//! The checkers read the configurations in the log, which are [`Membership`]s in place of a client's command. They look at
//! the entries that the step has added, and at those that are not committed.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::Membership;
use crate::observe::{Observe, Role};
use crate::property::Property;
use crate::state::logs;
use crate::state::observations::Seen;
use crate::state::quorums::Quorums;
use crate::types::{At, Index, Nanos, NodeId, Term};

/// A configuration in a log.
struct Change {
    index: Index,
    term: Term,
    members: Membership,
}

/// What is remembered of leaders that were removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberChanges {
    /// For each node, the last term in which it led although it knew that it does not vote, and since when.
    removed: Vec<(Term, At)>,
    /// The followers that have truncated their log and appended nothing since, as a set.
    truncating: u64,
}

impl MemberChanges {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.truncating = 0;
        self.removed.clear();
        self.removed.resize(nodes, Default::default());
    }

    /// Returns true if the node may still use a truncated configuration. hashicorp/raft reverts it only once
    /// the truncation is durable.
    pub(crate) fn is_truncating(&self, node: NodeId) -> bool {
        self.truncating & node.bit() != 0
    }

    /// Returns true if this step completes a truncation.
    fn ends_truncation(&mut self, seen: &Seen) -> bool {
        let node = seen.at.node;
        if !self.is_truncating(node) && !seen.change.is_some_and(logs::Change::removed) {
            return false;
        }
        let appends = seen.change.is_some_and(|change| change.from <= seen.now.last_index);
        let ends = appends || seen.now.role != Role::Follower;
        self.truncating = if ends { self.truncating & !node.bit() } else { self.truncating | node.bit() };
        ends
    }

    /// Judges a step of a node that used the configuration `before`, and uses `now`. `patience` is the shortest election
    /// timeout.
    pub(crate) fn stepped(
        &mut self,
        seen: &Seen,
        (before, now): (Membership, Membership),
        patience: Nanos,
        replica: &(impl Observe + ?Sized),
        quorums: &mut Quorums,
        findings: &mut Findings,
    ) {
        // Some systems lead again after a restart. What was committed before is not known then.
        let leads_on = seen.leads() && seen.before.term > 0;
        let is_single = !now.is_joint() && !before.is_joint() && now.voters != before.voters;
        let from = seen.change.map_or(Index::MAX, |change| change.from);
        for change in changes(from, seen.now.last_index, replica) {
            quorums.learn(change.index, change.members);
            if leads_on && change.term == seen.now.term {
                one_at_a_time(seen, &change, replica, findings);
                if is_single && change.members == now {
                    after_own_commit(seen, &change, replica, findings);
                }
            }
        }
        let truncated = self.ends_truncation(seen);
        // `configuration_use` checks compacted logs.
        if replica.snapshot().0 == 0 && !self.is_truncating(seen.at.node) {
            let founders = quorums.founders;
            if truncated {
                holds(seen, now, founders, replica, findings);
            } else if ![now, founders].contains(&before) && seen.before.last_index > 0 {
                goes_on(seen, (before, now), replica, findings);
            }
        }
        let stands = seen.now.role == Role::Candidate && seen.now.term > seen.before.term;
        if before == now && (stands || seen.still_leads()) {
            self.only_voters(seen, now, patience, replica, findings);
        }
    }

    fn only_voters(
        &mut self,
        seen: &Seen,
        now: Membership,
        patience: Nanos,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        findings.observe(Property::OnlyVotersLead);
        let removed = &mut self.removed[seen.at.node.slot()];
        // In openraft, a leader that is demoted to learner keeps leading.
        let eligible = if seen.leads() { now.everybody() } else { now.voters | now.outgoing };
        let votes = eligible & seen.at.node.bit() != 0;
        // The node may only have learned in this step that it was removed.
        let after = seen.before.commit_index.saturating_add(1);
        if votes || changes(after, seen.now.last_index, replica).next().is_some() {
            *removed = Default::default();
            return;
        }
        // A node that uses members which its log does not hold has made another mistake.
        let latest = changes(1, seen.now.last_index, replica).next_back();
        if latest.is_some_and(|latest| latest.members != now) {
            return;
        }
        let term = seen.now.term;
        if removed.0 != term {
            *removed = (term, seen.before_at);
        }
        let (_, since) = *removed;
        if seen.leads() && seen.at.time - since.time < patience {
            return;
        }
        findings.report(Property::OnlyVotersLead, seen.at, || {
            let stood = if seen.leads() { Statement::Leads { term } } else { Statement::Stood { term } };
            vec![Evidence::new(since, Statement::KnewMembers { members: now }), Evidence::new(seen.at, stood)]
        });
    }
}

/// The configurations at these indexes of a log. Those that a snapshot covers are left out.
fn changes<R: Observe + ?Sized>(
    from: Index,
    to: Index,
    replica: &R,
) -> impl DoubleEndedIterator<Item = Change> {
    (from.max(replica.snapshot().0.saturating_add(1))..=to).filter_map(move |index| {
        let entry = replica.entry(index);
        Some(Change { index, term: entry.term, members: Membership::of(entry.command?)? })
    })
}

/// Entries were removed from the log of a node: it must still hold the members that the node uses.
fn holds(
    seen: &Seen,
    now: Membership,
    founders: Membership,
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    findings.observe(Property::MembersFromLog);
    let last = seen.now.last_index;
    if now.voters != 0 && now != founders && !changes(1, last, replica).any(|change| change.members == now) {
        findings.report(Property::MembersFromLog, seen.at, || {
            vec![Evidence::new(seen.at, Statement::UsesMembers { members: now, last })]
        });
    }
}

/// No entry was removed from the log of a node: it must not go back to members from before those that it used.
fn goes_on(
    seen: &Seen,
    (before, now): (Membership, Membership),
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    findings.observe(Property::MembersFromLog);
    let mut later = changes(1, seen.now.last_index, replica).skip_while(|change| change.members != before);
    if let Some(Change { index, .. }) = later.next()
        && later.all(|change| change.members != now)
    {
        findings.report(Property::MembersFromLog, seen.at, || {
            vec![Evidence::new(seen.at, Statement::ReturnsToMembers { members: now, from: before, index })]
        });
    }
}

fn one_at_a_time(seen: &Seen, own: &Change, replica: &(impl Observe + ?Sized), findings: &mut Findings) {
    findings.observe(Property::OneChangeAtATime);
    let committed = seen.now.commit_index;
    let pending = changes(committed.saturating_add(1), own.index - 1, replica).next_back();
    if pending.is_some_and(|earlier| !needs_quorums_of(earlier.members, own.members)) {
        findings.report(Property::OneChangeAtATime, seen.at, || {
            vec![changed(seen, own), Evidence::new(seen.at, Statement::HadCommittedOnly { index: committed })]
        });
    }
}

/// Returns true if a leader may add `later` before it knows that `earlier` is committed, because `later` needs the quorums of
/// `earlier`, and perhaps others as well.
fn needs_quorums_of(earlier: Membership, later: Membership) -> bool {
    let [earlier, later] = [earlier, later].map(|members| (members.outgoing, members.voters));
    earlier == later || earlier == (0, later.0)
}

fn after_own_commit(seen: &Seen, own: &Change, replica: &(impl Observe + ?Sized), findings: &mut Findings) {
    findings.observe(Property::ChangeAfterOwnCommit);
    // Terms never fall along a log, so the last committed entry before the change tells.
    let index = seen.now.commit_index.min(own.index - 1);
    let of = replica.term(index).unwrap_or(0);
    if of != own.term {
        findings.report(Property::ChangeAfterOwnCommit, seen.at, || {
            vec![changed(seen, own), Evidence::new(seen.at, Statement::HadNothingOfItsTerm { index, of })]
        });
    }
}

fn changed(seen: &Seen, own: &Change) -> Evidence {
    let Change { index, term, members } = *own;
    Evidence::new(seen.at, Statement::ChangedMembers { term, index, members })
}
