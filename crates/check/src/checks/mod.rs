//! The entry point of all checks: takes each event, updates the shared state, and calls the
//! checkers.
//!
//! The simulator calls the methods in program order: first for what a step sends, persists and
//! applies, then for the end of the step. Steps of different nodes may overlap, because an fsync
//! blocks only one process. So the state of an unfinished step is kept per node.

mod audit;
mod deferred;
mod effects;
mod elections;
mod figure_2;
mod forgetting;
mod lost_state;
mod membership;
mod pre_vote;
mod reads;
mod results;
mod simulator;
mod snapshots;
mod transfer;
mod unfinished_steps;

pub use crate::checkers::transfer::completed_transfers::ReportedTransferOutcome;
pub use crate::types::StateMachineState;

use crate::checkers::acknowledged::ClientAckChecker;
use crate::checkers::commit_durability::CommitDurabilityChecker;
use crate::checkers::committed_by_the_rule;
use crate::checkers::elected_by_a_quorum::ElectionQuorumChecker;
use crate::checkers::election_safety::ElectionSafetyChecker;
use crate::checkers::exactly_once;
use crate::checkers::leader_append_only;
use crate::checkers::leader_completeness::LeaderCompletenessChecker;
use crate::checkers::linearizability::{LinearizabilityChecker, report_unrequested_command};
use crate::checkers::log_matching::LogMatchingChecker;
use crate::checkers::membership::member_changes::MembershipChangeChecker;
use crate::checkers::monotonicity::MonotonicityChecker;
use crate::checkers::one_vote_a_term::OneVotePerTermChecker;
use crate::checkers::persist_before_send::PersistBeforeSendChecker;
use crate::checkers::reads::fresh_reads::ReadFreshnessChecker;
use crate::checkers::state_machine_safety::{AppliedEntry, StateMachineSafetyChecker};
use crate::checkers::terms_go_up::TermMonotonicityChecker;
use crate::checks::deferred::{DeferredCheck, DeferredCheckers};
use crate::checks::effects::CommitActionChecker;
use crate::checks::elections::ElectionFeatureCheckers;
use crate::checks::figure_2::Figure2Checkers;
use crate::coverage::CoverageTracker;
use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::Statement;
use crate::history::{Effect, History, ResponseKind};
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::operation::{Operation, Value};
use crate::state::commits::{CommitAdvance, CommitStatus, CommittedLog};
use crate::state::logs::{LogChange, ReportedLogChange, TrackedLog};
use crate::state::observations::{LastObservation, ObservedNodes, ObservedStep};
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Command, Entry, Index, NodeId, Term};
use std::ops::RangeInclusive;

pub use crate::checks::lost_state::DurableState;

/// All checkers of a run, with the data that they share.
#[derive(Clone, Debug, Default)]
pub struct Checks {
    nodes: ObservedNodes,
    logs: Vec<TrackedLog>,
    /// For each node, the last step that wrote to its log.
    last_log_writes: Vec<u32>,
    commits: CommittedLog,
    history: History,
    election_safety: ElectionSafetyChecker,
    log_matching: LogMatchingChecker,
    leader_completeness: LeaderCompletenessChecker,
    state_machine_safety: StateMachineSafetyChecker,
    client_acks: ClientAckChecker,
    linearizability: LinearizabilityChecker,
    election_quorum: ElectionQuorumChecker,
    commit_durability: CommitDurabilityChecker,
    commit_actions: CommitActionChecker,
    one_vote_per_term: OneVotePerTermChecker,
    term_monotonicity: TermMonotonicityChecker,
    persist_before_send: PersistBeforeSendChecker,
    monotonicity: MonotonicityChecker,
    election_features: ElectionFeatureCheckers,
    figure_2: Figure2Checkers,
    deferred: DeferredCheckers,
    quorums: QuorumTracker,
    membership_changes: MembershipChangeChecker,
    fresh_reads: ReadFreshnessChecker,
    coverage: CoverageTracker,
    violations: Findings,
}

/// The outcome of applying a log entry, on the first node that applied it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FirstApplied {
    /// The command; `None` if the entry has none.
    pub command: Option<Command>,
    /// The state machine's result.
    pub result: Value,
    /// The hash of the state after this entry.
    pub state_hash: u64,
}

impl Checks {
    /// Creates the checkers for an empty cluster. Call [`Checks::reset`] before a run.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Resets everything for a new run of `voter_count` nodes with empty disks and logs. Keeps the allocations.
    ///
    /// # Panics
    ///
    /// If there are no voters, or more than [`NodeId::MAX`].
    pub fn reset(&mut self, voter_count: u32) {
        let node_count = voter_count as usize;
        assert!(
            (1..=NodeId::MAX).contains(&node_count),
            "{node_count} voters; expected 1 to {}",
            NodeId::MAX
        );
        self.nodes.reset(node_count);
        self.logs.resize_with(node_count, TrackedLog::default);
        self.logs.iter_mut().for_each(TrackedLog::clear);
        self.last_log_writes.clear();
        self.last_log_writes.resize(node_count, 0);
        self.commits.clear();
        self.history.clear();
        self.election_safety.reset(node_count);
        self.log_matching.reset();
        self.leader_completeness.reset();
        self.state_machine_safety.reset(node_count);
        self.client_acks.reset();
        self.linearizability.reset();
        self.election_quorum.reset(voter_count);
        self.commit_durability.reset();
        self.commit_actions.reset();
        self.one_vote_per_term.reset(node_count);
        self.term_monotonicity.reset(node_count);
        self.persist_before_send.reset(node_count);
        self.monotonicity.reset(node_count);
        self.election_features.reset(node_count);
        self.figure_2.reset(node_count);
        self.deferred.reset(node_count);
        self.quorums.reset(voter_count);
        self.membership_changes.reset(node_count);
        self.fresh_reads.reset();
        self.coverage.reset(node_count);
        self.violations.clear(node_count);
    }

    /// Checks a node at the end of its first step after a start or restart.
    pub fn on_start(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        let is_restart = self.nodes.started_mask & at.node.bit() != 0;
        // The commit index and the role are volatile, so do not compare them across a restart.
        self.nodes.clear_observation(at.node);
        let log = &mut self.logs[at.node.slot()];
        log.recover_from_disk(replica.snapshot());
        self.track_snapshot(at, replica);
        let log = &self.logs[at.node.slot()];
        let reported_change = log.validate_reported_change(&state);
        let log_change = self.track_log(at, &state, reported_change, replica);
        audit::check_recovered_log(at, &self.logs[at.node.slot()], state.changed_from, &mut self.violations);
        let step = self.observe_step(at, state, log_change);
        self.persist_before_send.on_start(at.node);
        self.term_monotonicity.on_start(&step, &mut self.violations);
        self.election_features.stickiness.set_strict_lease(at.node, replica.has_strict_lease());
        if is_restart {
            self.coverage.on_restart(state.last_index, self.commits.last_index());
        }
        self.check_observation(&step, replica);
        self.check_end_of_step(at, &state, replica);
        self.quorums.restarting_nodes &= !at.node.bit();
    }

    /// Checks a message that a node sends. Call this before the network drops, delays or delivers it.
    #[inline]
    pub fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        let (violations, log) = (&mut self.violations, &self.logs[at.node.slot()]);
        if self.persist_before_send.on_send(at, to, info, log, violations) {
            // The node has sent a term that is not durable, but it still must not restart with a lower term.
            self.term_monotonicity.on_send(at, info.term);
        }
        self.monotonicity.record_peer_contact(at.node, to);
        match info.kind {
            Kind::AppendEntries => {
                let last_index = log.in_memory.last_index();
                self.coverage.on_send_append_entries(info, last_index);
                if info.entries > 0 {
                    violations.mark_exercised(OptionalCheck::EntryPositions);
                }
                // The step may have appended entries, so its log is known only when it ends.
                if info.prev_log_index > last_index {
                    self.defer_check(at, DeferredCheck::PrevLogIndex(to, *info));
                }
                self.on_send_as_leader(at, to, info);
                // Sending AppendEntries means that the node already acts as leader, so its vote for itself must be
                // durable now. Syncing the vote later in this step is too late.
                if self.persist_before_send.has_unsynced_self_vote(at.node, info.term) {
                    self.check_self_vote_durable(at, info.term);
                }
            }
            Kind::RequestVote | Kind::RequestVoteReply => self.on_send_vote_message(at, to, info),
            Kind::Named(_) => {
                self.election_features.on_send(at, to, info);
                self.deferred.on_send_nonstandard_message(at, to, info.kind);
                self.figure_2.on_send_other(at, to, info, (&self.nodes, &self.quorums), violations);
            }
            Kind::AppendEntriesReply => {
                self.election_features.stickiness.on_reply(at.node, to);
                self.figure_2.on_send_reply(at, to, info, violations);
            }
            Kind::InstallSnapshot => self.on_send_as_leader(at, to, info),
            Kind::Other => {
                self.figure_2.on_send_other(at, to, info, (&self.nodes, &self.quorums), violations)
            }
        }
    }

    #[inline(always)]
    fn on_send_as_leader(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        self.figure_2.on_send_request(at, to, info.term);
        if self.election_safety.on_send(at, to, info, &mut self.violations) {
            self.election_features.schedule_deferred_checks(at.node);
        }
    }

    #[inline(never)]
    fn on_send_vote_message(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        self.election_quorum.on_send(at, to, info);
        if info.kind == Kind::RequestVote {
            self.election_features.stickiness.on_term(at.node, info.term);
        } else if info.granted == Some(true) {
            self.violations.mark_exercised(OptionalCheck::Votes);
            self.election_features.stickiness.on_vote(at, to, info.term, &mut self.violations);
            self.revoke_lease_grants(at, to, info.term);
        }
        let role = self.nodes.last_observed[at.node.slot()].state.role;
        if info.kind == Kind::RequestVoteReply
            && self.figure_2.on_send_vote(at, to, info, role, &mut self.violations)
        {
            self.defer_check(at, DeferredCheck::Vote(to, info.term));
        }
        let votes = &self.one_vote_per_term;
        self.coverage.on_send_vote_message(at, to, info, || votes.has_voted(at.node, info.term));
        // A candidate that is not a voter casts no vote by requesting votes.
        if info.kind == Kind::RequestVote && self.is_non_voting_candidate(at.node, info.term) {
            return;
        }
        let term_leader = || self.election_safety.leader_of(info.term);
        self.one_vote_per_term.on_send(at, to, info, term_leader, &mut self.violations);
    }

    /// Checks that the leader of `term` has persisted its own vote, if it needed that vote to win.
    #[cold]
    fn check_self_vote_durable(&mut self, at: At, term: Term) {
        // Only the configuration at the election counts. A later one may give the leader's vote more weight.
        if self.persist_before_send.record_unsynced_win(at.node, term)
            && self.election_quorum.needs_own_vote(at, term, &self.quorums)
        {
            self.persist_before_send.check_self_vote_durable(at, term, &mut self.violations);
        }
    }

    /// Returns true if a candidate is not a voter in its own configuration, and has not persisted a vote for
    /// itself.
    fn is_non_voting_candidate(&self, node: NodeId, term: Term) -> bool {
        let members = self.quorums.active_config(node);
        // Without voters, the node's configuration is unknown.
        members.voters != 0
            && (members.voters | members.outgoing) & node.bit() == 0
            && self.persist_before_send.durable_vote(node, term) != Some(node)
    }

    /// Records a message that a node is about to handle. Call this at the start of the step.
    #[inline]
    pub fn on_receive(&mut self, at: At, from: NodeId, info: &MessageInfo) {
        let Observation { term, role, .. } = self.nodes.last_observed[at.node.slot()].state;
        self.coverage.on_receive(info, term);
        self.violations.cause_tracker.on_receive(at, info.kind);
        self.election_features.stickiness.on_receive(at, from, info, (term, role), &self.quorums);
        self.monotonicity.on_receive(at.node, from, info, term);
        self.figure_2.on_receive(at, from, info, (&self.nodes, &self.quorums), &mut self.violations);
        // Adopting a received term must not be mistaken for an election without a pre-vote.
        if info.term > term {
            self.deferred.pre_vote_quorum.on_higher_term(at.node, info);
        } else if info.term < term {
            self.monotonicity.on_stale_message(at, from, info);
        }
        if let Kind::Named(_) = info.kind {
            let before = &self.nodes.last_observed[at.node.slot()].state;
            self.election_features.on_receive(at, from, info, before, &self.logs[at.node.slot()]);
            self.deferred.on_receive_nonstandard_message(at, from, info, term);
            let runs_as_non_leader = self.nodes.running_mask & !self.nodes.leader_mask & from.bit() != 0;
            self.election_features.stickiness.on_named_message(
                (at.node, term),
                from,
                info.kind,
                runs_as_non_leader,
            );
        }
    }

    /// Records that new data is durable on the node's disk: a term and vote, entries that replace the
    /// log from an index on, or both.
    pub fn on_durable(
        &mut self,
        at: At,
        hard_state: Option<(Term, Option<NodeId>)>,
        log_suffix: Option<(Index, &[Entry])>,
    ) {
        if let Some((term, vote)) = hard_state {
            // Check for an erased vote only on a running node. If the node is down, an injected fault erased
            // it.
            if vote.is_none() && self.nodes.running_mask & at.node.bit() != 0 {
                self.check_vote_not_erased(at, term, log_suffix.map_or(&[], |(_, entries)| entries));
            }
            self.term_monotonicity.on_durable(at, term);
            self.persist_before_send.on_durable(at, term, vote);
        }
        let Some((from_index, entries)) = log_suffix else { return };
        // An append cannot lose a committed entry, so recheck commit durability only after an overwrite.
        if self.logs[at.node.slot()].write_durable(from_index, entries) {
            self.on_disk_overwrite(at, from_index);
        }
        if self.quorums.has_dynamic_membership {
            self.record_durable_configs(at.node, from_index, entries);
        }
    }

    /// Rechecks commit durability after a disk has overwritten durable entries from index `from_index` on.
    fn on_disk_overwrite(&mut self, at: At, from_index: Index) {
        let Self { commit_durability, logs, commits, quorums, violations, .. } = self;
        commit_durability.on_disk_overwrite(at, from_index, logs, commits, quorums, violations);
    }

    /// Records a new client request. `at.node` is ignored. Do not call this for a retry, which repeats
    /// the same command.
    ///
    /// # Panics
    ///
    /// If the command is not the next one of its session: serial numbers rise by one from 1.
    #[inline]
    pub fn on_invoke(&mut self, at: At, command: Command, operation: Operation) {
        self.history.record_invocation(at, command, operation);
        self.fresh_reads.on_invoke(command, operation, &self.nodes);
    }

    /// Checks that the node applied the entry at `index` as other nodes did. `result` is the state
    /// machine's result, or 0 without a command. `state_hash` is the hash of the state after the entry.
    /// A command that was applied before must leave the state unchanged and return the same result.
    #[inline(always)]
    pub fn on_apply(
        &mut self,
        at: At,
        index: Index,
        command: Option<Command>,
        result: Value,
        state_hash: u64,
    ) {
        let applied_entry = AppliedEntry { command, result, state_hash, at };
        let is_first_apply = self.state_machine_safety.on_apply(index, applied_entry, &mut self.violations);
        // Update the reference model only for the first application of an index. Later applications are
        // compared with the first one instead.
        if let Some(command) = command.filter(|_| is_first_apply) {
            self.on_first_command_apply(index, command, &applied_entry);
        }
    }

    /// Records that the node applied the entries at `indexes` without running its state machine: the
    /// simulator reused the results and states from when the entries were first applied.
    pub fn on_reapply(&mut self, at: At, indexes: RangeInclusive<Index>) {
        self.state_machine_safety.on_reapply(at, indexes, &mut self.violations);
    }

    /// The client has received a response from the node in `at`. For a read that bypassed the log,
    /// `read_index` is the index whose state was read. Only the first response to a command is checked,
    /// because a client ignores later ones.
    #[inline]
    pub fn on_response(&mut self, at: At, command: Command, result: Value, read_index: Option<Index>) {
        let record = match self.history.record_response(at, command, result, read_index) {
            ResponseKind::FirstResponse(record) => record,
            ResponseKind::Duplicate => return,
            ResponseKind::Unrequested => {
                let reply_statement = Statement::AnsweredUnasked { command };
                return report_unrequested_command(at, command, reply_statement, &mut self.violations);
            }
        };
        let last_applied = self.state_machine_safety.last_applied_index();
        self.linearizability.on_response(&record, last_applied, &self.history, &mut self.violations);
        self.fresh_reads.on_response(&record, &mut self.violations);
        self.check_premature_reply(command);
        // Skip a response for an index that no node has applied. The linearizability checker has already
        // reported it, and it does not prove that anything is committed.
        if let Some(index) = record.completed_index().filter(|&index| index <= last_applied) {
            self.history.raise_completed_index(index);
            self.client_acks.on_response(at, command, index);
        }
    }

    /// Checks a node at the end of a step. For the first step after a start, call [`Checks::on_start`].
    #[inline(always)]
    pub fn on_step(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        // Many steps, such as heartbeats, change nothing observable, so skip the state checkers.
        if state.has_changed(&self.nodes.last_observed[at.node.slot()].state) {
            self.on_state_change(at, &state, replica);
        }
        self.check_end_of_step(at, &state, replica);
    }

    /// Records that the node crashed, during a step or between steps, and lost its in-memory state.
    pub fn on_crash(&mut self, at: At) {
        self.coverage.on_crash(at.node, &self.nodes.last_observed[at.node.slot()].state);
        self.nodes.clear_observation(at.node);
        self.state_machine_safety.on_crash(at);
        // A self-vote that was never durable elected no leader, so the node may vote again in that term.
        if let Some(first_term) = self.persist_before_send.on_crash(at.node) {
            self.one_vote_per_term.forget_self_votes(at.node, first_term);
        }
        self.monotonicity.on_crash(at.node);
        self.quorums.restarting_nodes |= at.node.bit();
        self.election_features.on_crash(at);
        self.figure_2.on_crash(at.node);
        self.deferred.on_crash(at.node);
        self.check_acks_still_durable(at);
    }

    /// Records that the node's disk was wiped, losing its log, term and vote. The votes that it cast
    /// earlier still count.
    pub fn on_wipe(&mut self, at: At) {
        self.quorums.wiped_nodes |= at.node.bit();
        self.on_durable(at, Some((0, None)), Some((1, &[])));
        self.monotonicity.on_wipe(at.node, self.term_monotonicity.on_wipe(at.node));
        self.check_acks_still_durable(at);
    }

    /// Treats a wiped node that had left the cluster as a new node, which is not bound by earlier votes.
    pub fn on_node_replaced(&mut self, node: NodeId) {
        self.one_vote_per_term.forget_node(node);
    }

    /// Reads the logs of all live replicas and compares them with each other and with the recorded data, entry by
    /// entry.
    pub fn audit<R: Observe + ?Sized>(&mut self, at: At, replicas: &[(NodeId, &R)]) {
        // A crashed node has no in-memory log. Its disk is checked below.
        let is_up = |&(node, _): &(NodeId, &R)| self.nodes.running_mask & node.bit() != 0;
        let live_replicas: Vec<(NodeId, &R)> = replicas.iter().copied().filter(is_up).collect();
        live_replicas
            .iter()
            .for_each(|&(node, replica)| self.check_snapshot_last_entry(At { node, ..at }, replica));
        let violations = &mut self.violations;
        let known_last_index = |(node, replica): (NodeId, &R)| {
            replica.look().last_index.min(self.logs[node.slot()].in_memory.last_index())
        };
        // Compare the shared prefix once, instead of once for every pair of logs.
        let common_index = audit::common_prefix_index(
            &live_replicas,
            live_replicas.iter().copied().map(known_last_index).min().unwrap_or(0),
        );
        for (i, &(node, replica)) in live_replicas.iter().enumerate() {
            let at = At { node, ..at };
            audit::check_tracked_log_matches(at, replica, &self.logs[node.slot()], violations);
            let state = replica.look();
            // Skip a new leader that is still blocked in an fsync in the step that elected it. The
            // checker resets its copy of that leader's matchIndex values only when the step ends.
            let last_observed = &self.nodes.last_observed[node.slot()].state;
            if state.role == Role::Leader
                && (last_observed.role, last_observed.term) == (state.role, state.term)
            {
                let all_nodes = u64::MAX >> (u64::BITS as usize - self.logs.len());
                self.monotonicity.check_peers(
                    at,
                    state.term,
                    all_nodes,
                    replica,
                    (&self.nodes, &self.logs),
                    violations,
                );
            }
            for &(other_node, other_replica) in &live_replicas[..i] {
                let last_index =
                    known_last_index((node, replica)).min(known_last_index((other_node, other_replica)));
                let (node_log, other_log) = ((at, replica), (At { node: other_node, ..at }, other_replica));
                audit::check_log_pair(node_log, other_log, (common_index, last_index), violations);
            }
        }
        audit::check_commits_durable(at, &self.commits, &self.logs, &self.quorums, violations);
        self.check_acks_still_durable(at);
    }

    /// Handles a command applied at an index that no node had applied before. Either the command takes
    /// effect here, or it is a retry of a command that took effect at a lower index.
    #[inline(never)]
    fn on_first_command_apply(&mut self, index: Index, command: Command, applied_entry: &AppliedEntry) {
        let violations = &mut self.violations;
        let Some(record) = self.history.get(command) else {
            return report_unrequested_command(
                applied_entry.at,
                command,
                Statement::AppliedUnasked { command },
                violations,
            );
        };
        let Some(Effect { index: first_index, .. }) = record.effect else {
            // This is the command's first application, so it is linearized at this index.
            let result = self.linearizability.apply(index, record.operation);
            return self.history.record_effect(command, Effect { index, result, at: applied_entry.at });
        };
        let applied_entry_at = |index| {
            self.state_machine_safety.first_application(index).expect("lower indexes were applied before")
        };
        let is_latest_in_session = self.history.is_latest_in_session(command);
        exactly_once::check_duplicate(
            (first_index, applied_entry_at(first_index)),
            applied_entry_at(index - 1),
            (index, applied_entry),
            is_latest_in_session,
            violations,
        );
    }

    /// Rechecks that acknowledged entries are durable on a quorum, because a node may have lost
    /// entries.
    fn check_acks_still_durable(&mut self, at: At) {
        self.client_acks.check_durable(at, &self.logs, &self.commits, &self.quorums, &mut self.violations);
        self.deferred.membership_acks.check_durable(
            at,
            &self.logs,
            &self.commits,
            &self.quorums,
            &mut self.violations,
        );
    }

    /// Updates the tracked log and runs the checkers after a step changed the node's observable state.
    #[inline(never)]
    fn on_state_change(&mut self, at: At, state: &Observation, replica: &(impl Observe + ?Sized)) {
        // Handle the snapshot first, because it may replace the log prefix that the changed entries follow.
        let snapshot_changed = self.logs[at.node.slot()].update_snapshot(replica.snapshot());
        let snapshot_log_change = if snapshot_changed { self.track_snapshot(at, replica) } else { None };
        let log = &self.logs[at.node.slot()];
        let reported_change = log.validate_reported_change(state);
        if !reported_change.is_consistent_with_length {
            audit::report_unreported_change(
                at,
                log.in_memory.last_index(),
                state.last_index,
                &mut self.violations,
            );
        }
        let log_change = self.track_log(at, state, reported_change, replica);
        let step = self.observe_step(at, *state, snapshot_log_change.or(log_change));
        TermMonotonicityChecker::on_step(&step, &mut self.violations);
        self.check_observation(&step, replica);
    }

    /// Reads the changed part of the log, unless the change is implausibly large.
    #[inline(always)]
    fn track_log(
        &mut self,
        at: At,
        state: &Observation,
        reported_change: ReportedLogChange,
        replica: &(impl Observe + ?Sized),
    ) -> Option<LogChange> {
        let log = &mut self.logs[at.node.slot()];
        // Reading up to a bogus last index could allocate gigabytes.
        if !reported_change.has_plausible_size {
            MonotonicityChecker::report_huge_log_change(
                at,
                log.in_memory.last_index(),
                state.last_index,
                &mut self.violations,
            );
            return None;
        }
        let log_matching = &mut self.log_matching;
        log.read_changes(
            replica,
            reported_change.from_index,
            state.last_index,
            |index, entry, prefix_hash| {
                log_matching.on_entry(at, index, entry, prefix_hash);
            },
        )
    }

    /// Combines a node's new and previous observations into one step. Also records an advance of the
    /// commit index, if the node's log reaches that index.
    #[inline(always)]
    fn observe_step(&mut self, at: At, state: Observation, log_change: Option<LogChange>) -> ObservedStep {
        let LastObservation { state: before, at: before_at, valid_commit_index: previous_commit_index } =
            self.nodes.last_observed[at.node.slot()];
        let memory_log = &self.logs[at.node.slot()].in_memory;
        let index = state.commit_index;
        // A commit index beyond the log is not recorded. The monotonicity checker reports it.
        let commit_advanced = index > previous_commit_index && index <= state.last_index;
        let commit = commit_advanced.then(|| memory_log.hash_at(index)).flatten().map(|prefix_hash| {
            let status = self.commits.record(memory_log, index);
            if let CommitStatus::NewlyCommitted(_) = status {
                self.fresh_reads.on_commit(at, state.term, index);
            }
            CommitAdvance { previous_index: previous_commit_index, index, prefix_hash, status }
        });
        ObservedStep { at, before, before_state_since: before_at, after: state, log_change, commit }
    }

    /// Runs every checker on an observed step, safety properties first.
    #[inline(always)]
    fn check_observation(&mut self, step: &ObservedStep, replica: &(impl Observe + ?Sized)) {
        // Update the configuration first, because the checkers below count quorums in it.
        if self.quorums.has_dynamic_membership {
            let config_state_before = (
                self.quorums.active_config(step.at.node),
                self.membership_changes.is_truncating(step.at.node),
            );
            self.track_membership(step, replica);
            self.check_configurations(step, config_state_before, replica);
        }
        let must_only_append = self.must_only_append(step.at.node, &step.before, &step.after);
        let violations = &mut self.violations;
        self.election_safety.on_step(step, violations);
        if must_only_append {
            let before = &self.nodes.last_observed[step.at.node.slot()];
            leader_append_only::check(step.at, step.after.term, before, step.log_change, violations);
        }
        if let Some(log_change) = step.log_change {
            self.figure_2.stale_entries.on_log_change(step.at, log_change, replica, violations);
        }
        self.log_matching.on_step(step.at, violations);
        self.leader_completeness.on_step(step, &self.nodes, &self.logs, violations);
        self.election_quorum.on_step(step, &self.quorums, violations);
        self.commit_durability.on_step(step, &self.logs, &mut self.quorums, violations);
        let durable_nodes_at_commit = |index| self.commit_actions.durable_nodes_at_commit(step.at, index);
        committed_by_the_rule::on_step(
            step,
            &self.logs,
            &self.quorums,
            durable_nodes_at_commit,
            replica,
            violations,
        );
        // A candidate may request votes before its vote for itself is durable, but must not become leader
        // by counting that vote.
        if step.became_leader() {
            self.check_self_vote_durable(step.at, step.after.term);
        }
        self.monotonicity.on_step(step, replica, &mut self.violations);
        let other_leaders = self.nodes.leader_mask & !step.at.node.bit();
        self.coverage.on_step(step, other_leaders, replica);
        if (step.after.role, step.after.term) != (step.before.role, step.before.term) {
            self.on_role_or_term_change(step);
        }
        // Record the observation last, because the checkers above read the previous one.
        self.nodes.record_step(step);
    }

    /// Returns true if Leader Append-Only applies to a step. A leader that steps down may have its log truncated by the new
    /// leader in the same step.
    #[inline]
    fn must_only_append(&self, node: NodeId, before: &Observation, after: &Observation) -> bool {
        // Paxos adopts another node's log as it wins, so the step that elects a leader counts only in a system with votes.
        let is_elected_by_votes = || {
            self.nodes.running_mask & node.bit() != 0
                && (self.election_quorum.exposes_vote_grants()
                    || self.quorums.is_election_quorum(node, node.bit()))
        };
        after.role == Role::Leader
            && (before.role == Role::Leader && before.term == after.term || is_elected_by_votes())
    }

    /// Runs the checks on a step's messages and peers. They are needed even if the node's observable
    /// state did not change.
    #[inline(always)]
    fn check_end_of_step(&mut self, at: At, state: &Observation, replica: &(impl Observe + ?Sized)) {
        self.check_pending_effects(at.node);
        let violations = &mut self.violations;
        if self.persist_before_send.has_unchecked_acks(at.node) {
            self.persist_before_send.on_step(at, (&self.nodes, &self.logs), replica, violations);
        }
        self.monotonicity.check_contacted_peers(at, state, replica, (&self.nodes, &self.logs), violations);
        if self.election_features.has_deferred_checks(at.node) {
            self.election_features.on_step(at, state, replica, &self.logs[at.node.slot()], violations);
            self.check_leader_messages(at, replica);
            self.run_deferred_checks(at.node, state, replica);
        }
    }
}
