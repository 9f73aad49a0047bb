//! The rules for membership changes (§6, thesis §4), and for who may start an election.
//!
//! - One change at a time: a leader appends a configuration only when the previous one is committed.
//!   This includes the second step of joint consensus. It need not wait if the new configuration still
//!   requires the previous one's quorums: it may change learners, repeat a configuration, or go from a
//!   single voter set to a joint configuration.
//! - Change after own commit: a leader that changes a single voter has committed an entry of its own
//!   term. Otherwise two leaders may change the same configuration in different ways, with disjoint
//!   majorities. A system that activates configurations only on commit is exempt from this rule.
//! - Only voters lead: a node that knows that it was removed or is a learner starts no election. A
//!   removed leader steps down. It may first broadcast its commit index, for up to an election timeout.
//! - Members from log (§6): a node reverts to an earlier configuration if and only if the entry of the
//!   later one is removed from its log.
//!
//! The checkers read the configuration entries in the log, whose commands encode a [`Membership`]. They
//! examine the entries that the step has appended, and the uncommitted ones.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::Membership;
use crate::observe::{Observe, Role};
use crate::property::Property;
use crate::state::logs;
use crate::state::observations::ObservedStep;
use crate::state::quorums::Quorums;
use crate::types::{At, Index, Nanos, NodeId, Term};

/// A configuration in a log.
struct ConfigEntry {
    index: Index,
    term: Term,
    members: Membership,
}

/// Tracks removed leaders and unfinished log truncations.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberChanges {
    /// For each node, the last term in which it led while knowing that it is not a voter, and since when.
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
    fn ends_truncation(&mut self, step: &ObservedStep) -> bool {
        let node = step.at.node;
        if !self.is_truncating(node) && !step.change.is_some_and(logs::LogChange::removes_entries) {
            return false;
        }
        // A follower may truncate in one step and append in a later one. Until then, it may still use
        // the truncated configuration.
        let appends = step.change.is_some_and(|change| change.from <= step.after.last_index);
        let is_complete = appends || step.after.role != Role::Follower;
        self.truncating =
            if is_complete { self.truncating & !node.bit() } else { self.truncating | node.bit() };
        is_complete
    }

    /// Checks a step, given the node's configurations before and after it, and the min election timeout.
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        (before, current): (Membership, Membership),
        timeout: Nanos,
        replica: &(impl Observe + ?Sized),
        quorums: &mut Quorums,
        findings: &mut Findings,
    ) {
        // Some systems resume as leader after a restart, when their earlier commit index is unknown.
        let is_running_leader = step.is_leader() && step.before.term > 0;
        let is_single_change = !current.is_joint() && !before.is_joint() && current.voters != before.voters;
        let from = step.change.map_or(Index::MAX, |change| change.from);
        for change in config_entries(from, step.after.last_index, replica) {
            quorums.record(change.index, change.members);
            // Only check changes that this leader created, not those inherited from earlier terms.
            if is_running_leader && change.term == step.after.term {
                check_one_at_a_time(step, &change, replica, findings);
                // Joint consensus is safe without a commit in this term. A single-node change is not.
                if is_single_change && change.members == current {
                    check_after_own_commit(step, &change, replica, findings);
                }
            }
        }
        let truncated = self.ends_truncation(step);
        // `configuration_use` checks compacted logs.
        if replica.snapshot().0 == 0 && !self.is_truncating(step.at.node) {
            let initial = quorums.initial;
            if truncated {
                check_config_in_log(step, current, initial, replica, findings);
                // Without a truncation, a node has no reason to return to an earlier configuration (§6).
            } else if ![current, initial].contains(&before) && step.before.last_index > 0 {
                check_no_revert(step, (before, current), replica, findings);
            }
        }
        let started_election = step.after.role == Role::Candidate && step.after.term > step.before.term;
        // If the configuration changed in this step, the node may have acted under the previous one.
        if before == current && (started_election || step.stayed_leader()) {
            self.check_only_voters_lead(step, current, timeout, replica, findings);
        }
    }

    fn check_only_voters_lead(
        &mut self,
        step: &ObservedStep,
        current: Membership,
        timeout: Nanos,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        findings.observe(Property::OnlyVotersLead);
        let removed = &mut self.removed[step.at.node.slot()];
        // In openraft, a leader that is demoted to learner keeps leading.
        let eligible = if step.is_leader() { current.all_nodes() } else { current.voters | current.outgoing };
        let is_eligible = eligible & step.at.node.bit() != 0;
        // The node may only have learned in this step that it was removed.
        let first_uncommitted = step.before.commit_index.saturating_add(1);
        if is_eligible || config_entries(first_uncommitted, step.after.last_index, replica).next().is_some() {
            *removed = Default::default();
            return;
        }
        // Using a configuration that is not in the log is a different violation.
        let latest = config_entries(1, step.after.last_index, replica).next_back();
        if latest.is_some_and(|latest| latest.members != current) {
            return;
        }
        let term = step.after.term;
        // Start the grace period once per term, not at every step.
        if removed.0 != term {
            *removed = (term, step.before_at);
        }
        let (_, since) = *removed;
        // A removed leader gets one election timeout to broadcast its commit index.
        if step.is_leader() && step.at.time - since.time < timeout {
            return;
        }
        findings.report(Property::OnlyVotersLead, step.at, || {
            let action = if step.is_leader() { Statement::Leads { term } } else { Statement::Stood { term } };
            vec![
                Evidence::new(since, Statement::KnewMembers { members: current }),
                Evidence::new(step.at, action),
            ]
        });
    }
}

/// The configuration entries in this range of a log, except for compacted ones.
fn config_entries<R: Observe + ?Sized>(
    from: Index,
    to: Index,
    replica: &R,
) -> impl DoubleEndedIterator<Item = ConfigEntry> {
    (from.max(replica.snapshot().0.saturating_add(1))..=to).filter_map(move |index| {
        let entry = replica.entry(index);
        Some(ConfigEntry { index, term: entry.term, members: Membership::from_command(entry.command?)? })
    })
}

/// Checks that after a truncation, the log still contains the configuration that the node uses.
fn check_config_in_log(
    step: &ObservedStep,
    current: Membership,
    initial: Membership,
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    findings.observe(Property::MembersFromLog);
    let last = step.after.last_index;
    // An empty configuration and the initial one have no log entry.
    if current.voters != 0
        && current != initial
        && !config_entries(1, last, replica).any(|change| change.members == current)
    {
        findings.report(Property::MembersFromLog, step.at, || {
            vec![Evidence::new(step.at, Statement::UsesMembers { members: current, last })]
        });
    }
}

/// Checks that a node which truncated nothing has not reverted to an earlier configuration.
fn check_no_revert(
    step: &ObservedStep,
    (before, current): (Membership, Membership),
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    findings.observe(Property::MembersFromLog);
    let mut later =
        config_entries(1, step.after.last_index, replica).skip_while(|change| change.members != before);
    if let Some(ConfigEntry { index, .. }) = later.next()
        && later.all(|change| change.members != current)
    {
        findings.report(Property::MembersFromLog, step.at, || {
            vec![Evidence::new(
                step.at,
                Statement::ReturnsToMembers { members: current, from: before, index },
            )]
        });
    }
}

fn check_one_at_a_time(
    step: &ObservedStep,
    appended: &ConfigEntry,
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    findings.observe(Property::OneChangeAtATime);
    let committed = step.after.commit_index;
    let pending = config_entries(committed.saturating_add(1), appended.index - 1, replica).next_back();
    // A second pending change could form a quorum that is disjoint from the old one (thesis §4.1).
    if pending.is_some_and(|earlier| !needs_quorums_of(earlier.members, appended.members)) {
        findings.report(Property::OneChangeAtATime, step.at, || {
            vec![
                change_evidence(step, appended),
                Evidence::new(step.at, Statement::HadCommittedOnly { index: committed }),
            ]
        });
    }
}

/// Returns true if every quorum of `later` includes a quorum of `earlier`. A leader may then append
/// `later` before `earlier` is committed.
fn needs_quorums_of(earlier: Membership, later: Membership) -> bool {
    let [earlier, later] = [earlier, later].map(|members| (members.outgoing, members.voters));
    earlier == later || earlier == (0, later.0)
}

fn check_after_own_commit(
    step: &ObservedStep,
    appended: &ConfigEntry,
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    findings.observe(Property::ChangeAfterOwnCommit);
    // Terms never decrease along a log, so it is enough to check the last committed entry before
    // the change.
    let index = step.after.commit_index.min(appended.index - 1);
    let committed_term = replica.term(index).unwrap_or(0);
    if committed_term != appended.term {
        findings.report(Property::ChangeAfterOwnCommit, step.at, || {
            vec![
                change_evidence(step, appended),
                Evidence::new(step.at, Statement::HadNothingOfItsTerm { index, of: committed_term }),
            ]
        });
    }
}

fn change_evidence(step: &ObservedStep, appended: &ConfigEntry) -> Evidence {
    let ConfigEntry { index, term, members } = *appended;
    Evidence::new(step.at, Statement::ChangedMembers { term, index, members })
}
