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
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Index, Nanos, NodeId, Term};

/// A log entry that holds a cluster configuration.
struct ConfigEntry {
    index: Index,
    term: Term,
    members: Membership,
}

/// Checks membership changes. Tracks removed leaders and unfinished log truncations.
#[derive(Clone, Debug, Default)]
pub(crate) struct MembershipChangeChecker {
    /// For each node, the last term in which it acted as candidate or leader while knowing that it was
    /// not a voter, and when that began.
    non_voter_since: Vec<(Term, At)>,
    /// A bitmask of the followers that have truncated their log and appended nothing since.
    truncating_nodes: u64,
}

impl MembershipChangeChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.truncating_nodes = 0;
        self.non_voter_since.clear();
        self.non_voter_since.resize(node_count, Default::default());
    }

    /// Returns true if the node may still use a configuration whose entry it has truncated. For
    /// example, hashicorp/raft reverts the configuration only once the truncation is durable.
    pub(crate) fn is_truncating(&self, node: NodeId) -> bool {
        self.truncating_nodes & node.bit() != 0
    }

    /// Updates the node's truncation state. Returns true if this step completes a log truncation.
    fn update_truncation_state(&mut self, step: &ObservedStep) -> bool {
        let node = step.at.node;
        if !self.is_truncating(node) && !step.log_change.is_some_and(logs::LogChange::removes_entries) {
            return false;
        }
        // A follower may truncate in one step and append in a later one. Until then, it may still use
        // the truncated configuration.
        let has_appended =
            step.log_change.is_some_and(|log_change| log_change.from_index <= step.after.last_index);
        let truncation_done = has_appended || step.after.role != Role::Follower;
        self.truncating_nodes = if truncation_done {
            self.truncating_nodes & !node.bit()
        } else {
            self.truncating_nodes | node.bit()
        };
        truncation_done
    }

    /// Checks one step of a node, given its configurations before and after the step and its min
    /// election timeout.
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        (previous_config, current_config): (Membership, Membership),
        election_timeout: Nanos,
        replica: &(impl Observe + ?Sized),
        quorums: &mut QuorumTracker,
        violations: &mut Findings,
    ) {
        // In some implementations a node resumes as leader after a restart. Skip its first step, because
        // its commit index from before the restart is unknown.
        let is_leader_after_startup = step.is_leader() && step.before.term > 0;
        let is_single_node_change = !current_config.is_joint()
            && !previous_config.is_joint()
            && current_config.voters != previous_config.voters;
        let changed_from = step.log_change.map_or(Index::MAX, |log_change| log_change.from_index);
        for config_entry in config_entries(changed_from, step.after.last_index, replica) {
            quorums.record_config(config_entry.index, config_entry.members);
            // Check only configuration entries that this leader created, not those from earlier terms.
            if is_leader_after_startup && config_entry.term == step.after.term {
                check_one_change_at_a_time(step, &config_entry, replica, violations);
                // A single-node membership change is safe only after the leader has committed an entry in its
                // own term. Joint consensus does not need that.
                if is_single_node_change && config_entry.members == current_config {
                    check_committed_in_own_term(step, &config_entry, replica, violations);
                }
            }
        }
        let truncation_ended = self.update_truncation_state(step);
        // This check needs the log's entries, so it applies only to an uncompacted log.
        // `configuration_use.rs` checks nodes that have compacted their log.
        if replica.snapshot().0 == 0 && !self.is_truncating(step.at.node) {
            let initial_config = quorums.initial_config;
            if truncation_ended {
                check_config_in_log(step, current_config, initial_config, replica, violations);
                // Without a truncation, a node has no reason to return to an earlier configuration (§6).
            } else if ![current_config, initial_config].contains(&previous_config)
                && step.before.last_index > 0
            {
                check_config_not_reverted(step, (previous_config, current_config), replica, violations);
            }
        }
        let started_election = step.after.role == Role::Candidate && step.after.term > step.before.term;
        // Skip a step that changed the configuration: the node may have acted under the old configuration.
        if previous_config == current_config && (started_election || step.stayed_leader()) {
            self.check_only_voters_lead(step, current_config, election_timeout, replica, violations);
        }
    }

    fn check_only_voters_lead(
        &mut self,
        step: &ObservedStep,
        current_config: Membership,
        election_timeout: Nanos,
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) {
        violations.mark_checked(Property::OnlyVotersLead);
        let non_voter_since = &mut self.non_voter_since[step.at.node.slot()];
        // In openraft, a leader that is demoted to learner keeps leading.
        let eligible_nodes = if step.is_leader() {
            current_config.all_nodes()
        } else {
            current_config.voters | current_config.outgoing
        };
        let may_hold_role = eligible_nodes & step.at.node.bit() != 0;
        // Use the commit index from before the step, because the node may have learned of its removal only
        // during this step.
        let first_uncommitted = step.before.commit_index.saturating_add(1);
        if may_hold_role || config_entries(first_uncommitted, step.after.last_index, replica).next().is_some()
        {
            *non_voter_since = Default::default();
            return;
        }
        // Using a configuration other than the latest one in the log is reported by a separate check.
        let latest_config = config_entries(1, step.after.last_index, replica).next_back();
        if latest_config.is_some_and(|latest_config| latest_config.members != current_config) {
            return;
        }
        let term = step.after.term;
        // A removed leader's grace period for stepping down starts once per term, not at every step.
        if non_voter_since.0 != term {
            *non_voter_since = (term, step.before_state_since);
        }
        let (_, grace_period_start) = *non_voter_since;
        // A removed leader gets one election timeout to broadcast its commit index.
        if step.is_leader() && step.at.time - grace_period_start.time < election_timeout {
            return;
        }
        violations.report(Property::OnlyVotersLead, step.at, || {
            let role_statement =
                if step.is_leader() { Statement::Leads { term } } else { Statement::Stood { term } };
            vec![
                Evidence::new(grace_period_start, Statement::KnewMembers { members: current_config }),
                Evidence::new(step.at, role_statement),
            ]
        });
    }
}

/// The configuration entries in this range of a log, except for compacted ones.
fn config_entries<R: Observe + ?Sized>(
    first_index: Index,
    last_index: Index,
    replica: &R,
) -> impl DoubleEndedIterator<Item = ConfigEntry> {
    (first_index.max(replica.snapshot().0.saturating_add(1))..=last_index).filter_map(move |index| {
        let entry = replica.entry(index);
        Some(ConfigEntry { index, term: entry.term, members: Membership::from_command(entry.command?)? })
    })
}

/// Checks that after a truncation, the log still contains the configuration that the node uses.
fn check_config_in_log(
    step: &ObservedStep,
    current_config: Membership,
    initial_config: Membership,
    replica: &(impl Observe + ?Sized),
    violations: &mut Findings,
) {
    violations.mark_checked(Property::MembersFromLog);
    let last_index = step.after.last_index;
    // An empty configuration and the initial one have no log entry.
    if current_config.voters != 0
        && current_config != initial_config
        && !config_entries(1, last_index, replica).any(|config_entry| config_entry.members == current_config)
    {
        violations.report(Property::MembersFromLog, step.at, || {
            vec![Evidence::new(step.at, Statement::UsesMembers { members: current_config, last: last_index })]
        });
    }
}

/// Checks that a node which truncated nothing has not reverted to an earlier configuration.
fn check_config_not_reverted(
    step: &ObservedStep,
    (previous_config, current_config): (Membership, Membership),
    replica: &(impl Observe + ?Sized),
    violations: &mut Findings,
) {
    violations.mark_checked(Property::MembersFromLog);
    let mut later_configs = config_entries(1, step.after.last_index, replica)
        .skip_while(|config_entry| config_entry.members != previous_config);
    if let Some(ConfigEntry { index, .. }) = later_configs.next()
        && later_configs.all(|config_entry| config_entry.members != current_config)
    {
        violations.report(Property::MembersFromLog, step.at, || {
            vec![Evidence::new(
                step.at,
                Statement::ReturnsToMembers { members: current_config, from: previous_config, index },
            )]
        });
    }
}

fn check_one_change_at_a_time(
    step: &ObservedStep,
    new_config: &ConfigEntry,
    replica: &(impl Observe + ?Sized),
    violations: &mut Findings,
) {
    violations.mark_checked(Property::OneChangeAtATime);
    let commit_index = step.after.commit_index;
    let pending_config =
        config_entries(commit_index.saturating_add(1), new_config.index - 1, replica).next_back();
    // With two uncommitted membership changes, the old and new quorums could be disjoint (thesis §4.1).
    if pending_config.is_some_and(|earlier| !includes_quorums_of(earlier.members, new_config.members)) {
        violations.report(Property::OneChangeAtATime, step.at, || {
            vec![
                config_append_evidence(step, new_config),
                Evidence::new(step.at, Statement::HadCommittedOnly { index: commit_index }),
            ]
        });
    }
}

/// Returns true if every quorum of `later` includes a quorum of `earlier`. A leader may then append
/// `later` before `earlier` is committed.
fn includes_quorums_of(earlier: Membership, later: Membership) -> bool {
    let [earlier, later] = [earlier, later].map(|members| (members.outgoing, members.voters));
    earlier == later || earlier == (0, later.0)
}

fn check_committed_in_own_term(
    step: &ObservedStep,
    new_config: &ConfigEntry,
    replica: &(impl Observe + ?Sized),
    violations: &mut Findings,
) {
    violations.mark_checked(Property::ChangeAfterOwnCommit);
    // Terms never decrease along a log, so it is enough to check the last committed entry before
    // the new configuration entry.
    let index = step.after.commit_index.min(new_config.index - 1);
    let committed_term = replica.term(index).unwrap_or(0);
    if committed_term != new_config.term {
        violations.report(Property::ChangeAfterOwnCommit, step.at, || {
            vec![
                config_append_evidence(step, new_config),
                Evidence::new(step.at, Statement::HadNothingOfItsTerm { index, of: committed_term }),
            ]
        });
    }
}

fn config_append_evidence(step: &ObservedStep, new_config: &ConfigEntry) -> Evidence {
    let ConfigEntry { index, term, members } = *new_config;
    Evidence::new(step.at, Statement::ChangedMembers { term, index, members })
}
