//! The entry point of all checks: takes each event, updates the shared data, and calls the checkers.
//!
//! The simulator calls the methods in program order: first what a step sends, persists and applies, then
//! the end of the step. Steps of different nodes may overlap, because a sync blocks only one process. So
//! the data of an unfinished step is kept per node.

mod audit;
mod claims;
mod effects;
mod elections;
mod membership;
mod pre_vote;
mod reads;
mod results;
mod simulator;
mod snapshots;
mod transfer;

pub use crate::checkers::transfer::completed_transfers::TransferClaim;
pub use crate::types::State;

use crate::checkers::acknowledged::Acknowledged;
use crate::checkers::commit_durability::CommitDurability;
use crate::checkers::committed_by_the_rule;
use crate::checkers::elected_by_a_quorum::ElectedByAQuorum;
use crate::checkers::election_safety::ElectionSafety;
use crate::checkers::exactly_once;
use crate::checkers::leader_append_only;
use crate::checkers::leader_completeness::LeaderCompleteness;
use crate::checkers::linearizability::{Linearizability, report_unrequested};
use crate::checkers::log_matching::LogMatching;
use crate::checkers::membership::member_changes::MemberChanges;
use crate::checkers::monotonicity::Monotonicity;
use crate::checkers::one_vote_a_term::OneVoteATerm;
use crate::checkers::persist_before_send::PersistBeforeSend;
use crate::checkers::reads::fresh_reads::FreshReads;
use crate::checkers::state_machine_safety::{Application, StateMachineSafety};
use crate::checkers::terms_go_up::TermsGoUp;
use crate::checks::claims::ClaimCheckers;
use crate::checks::effects::CommitEffects;
use crate::checks::elections::FeatureCheckers;
use crate::coverage::Coverage;
use crate::finding::Findings;
use crate::finding::statement::Statement;
use crate::history::{Effect, History, ResponseKind};
use crate::internal::exercised::Check;
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::operation::{Operation, Value};
use crate::state::commits::{Commit, CommitStatus, Commits};
use crate::state::logs::{Log, LogChange, ReportedChange};
use crate::state::observations::{LastObservation, Nodes, ObservedStep};
use crate::state::quorums::Quorums;
use crate::types::{At, Command, Entry, Index, NodeId, Term};
use std::ops::RangeInclusive;

/// All checkers of a run, with the data that they share.
#[derive(Clone, Debug, Default)]
pub struct Checks {
    nodes: Nodes,
    logs: Vec<Log>,
    commits: Commits,
    history: History,
    election_safety: ElectionSafety,
    log_matching: LogMatching,
    leader_completeness: LeaderCompleteness,
    state_machine_safety: StateMachineSafety,
    acknowledged: Acknowledged,
    linearizability: Linearizability,
    elected_by_a_quorum: ElectedByAQuorum,
    commit_durability: CommitDurability,
    effects: CommitEffects,
    one_vote_a_term: OneVoteATerm,
    terms_go_up: TermsGoUp,
    persist_before_send: PersistBeforeSend,
    monotonicity: Monotonicity,
    features: FeatureCheckers,
    claim_checks: ClaimCheckers,
    quorums: Quorums,
    member_changes: MemberChanges,
    fresh_reads: FreshReads,
    coverage: Coverage,
    findings: Findings,
}

/// The first application of an index in a run, and its result.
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
    /// Creates the checks without nodes. Call [`Checks::reset`] before a run.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Resets everything for a new run of `voters` nodes with empty disks and logs. Keeps the allocations.
    ///
    /// # Panics
    ///
    /// If there are no voters, or more than [`NodeId::MAX`].
    pub fn reset(&mut self, voters: u32) {
        let nodes = voters as usize;
        assert!((1..=NodeId::MAX).contains(&nodes), "{nodes} voters; expected 1 to {}", NodeId::MAX);
        self.nodes.reset(nodes);
        self.logs.resize_with(nodes, Log::default);
        self.logs.iter_mut().for_each(Log::clear);
        self.commits.clear();
        self.history.clear();
        self.election_safety.reset();
        self.log_matching.reset();
        self.leader_completeness.reset();
        self.state_machine_safety.reset(nodes);
        self.acknowledged.reset();
        self.linearizability.reset();
        self.elected_by_a_quorum.reset(voters);
        self.commit_durability.reset();
        self.effects.reset();
        self.one_vote_a_term.reset(nodes);
        self.terms_go_up.reset(nodes);
        self.persist_before_send.reset(nodes);
        self.monotonicity.reset(nodes);
        self.features.reset(nodes);
        self.claim_checks.reset(nodes);
        self.quorums.reset(voters);
        self.member_changes.reset(nodes);
        self.fresh_reads.reset();
        self.coverage.reset(nodes);
        self.findings.clear(nodes);
    }

    /// Checks a node at the end of its first step after a start or restart.
    pub fn started(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        let is_restart = self.nodes.started & at.node.bit() != 0;
        // The commit index and the role are volatile, so do not compare them across a restart.
        self.nodes.forget(at.node);
        let log = &mut self.logs[at.node.slot()];
        log.recover(replica.snapshot());
        self.track_snapshot(at, replica);
        let log = &self.logs[at.node.slot()];
        let reported = log.reported_change(&state);
        let change = self.track_log(at, &state, reported, replica);
        audit::check_recovered_log(at, &self.logs[at.node.slot()], state.changed_from, &mut self.findings);
        let step = self.observe_step(at, state, change);
        self.terms_go_up.on_start(&step, &mut self.findings);
        self.features.stays_with_leader.set_strict_lease(at.node, replica.has_strict_lease());
        if is_restart {
            self.coverage.on_restart(state.last_index, self.commits.last_index());
        }
        self.check_observation(&step, replica);
        self.end_of_step(at, &state, replica);
    }

    /// A node sends a message. Called before the network decides what happens to the message.
    #[inline]
    pub fn sent(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        let (findings, log) = (&mut self.findings, &self.logs[at.node.slot()]);
        if self.persist_before_send.on_send(at, to, info, log, findings) {
            // This term is promised but not durable, so a restart must not lose it either.
            self.terms_go_up.on_send(at, info.term);
        }
        self.monotonicity.mark_peer(at.node, to);
        match info.kind {
            Kind::AppendEntries => {
                self.coverage.on_send_entries(info, log.memory.last_index());
                // The node acts as leader now, even if it syncs its vote before the step ends.
                if self.persist_before_send.has_unsynced_vote(at.node, info.term) {
                    self.check_own_vote(at, info.term);
                }
            }
            Kind::RequestVote | Kind::RequestVoteReply => self.on_send_vote_message(at, to, info),
            Kind::Named(_) => {
                self.features.on_send(at, to, info);
                self.claim_checks.on_send_named(at, to, info.kind);
            }
            Kind::AppendEntriesReply => self.features.stays_with_leader.on_reply(at.node, to),
            Kind::InstallSnapshot | Kind::Other => {}
        }
    }

    #[inline(never)]
    fn on_send_vote_message(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        self.elected_by_a_quorum.on_send(at, to, info);
        if info.kind == Kind::RequestVoteReply && info.granted == Some(true) {
            self.findings.exercise(Check::Votes);
            self.features.stays_with_leader.on_vote(at, to, &mut self.findings);
            self.revoke_lease_promises(at, to, info.term);
        }
        let votes = &self.one_vote_a_term;
        self.coverage.on_send_vote_message(at, to, info, || votes.has_voted(at.node, info.term));
        // A candidate that is not a voter casts no vote by requesting votes.
        if info.kind == Kind::RequestVote && self.has_no_own_vote(at.node, info.term) {
            return;
        }
        let leader = || self.election_safety.leader_of(info.term);
        self.one_vote_a_term.on_send(at, to, info, leader, &mut self.findings);
    }

    /// Checks that the leader of `term` has persisted its own vote, if it needed that vote to win.
    #[cold]
    fn check_own_vote(&mut self, at: At, term: Term) {
        if self.elected_by_a_quorum.needs_own_vote(at, term, &self.quorums) {
            self.persist_before_send.check_own_vote(at, term, &mut self.findings);
        }
    }

    /// Returns true if a candidate is not a voter in its own configuration, and has not persisted a vote for
    /// itself.
    fn has_no_own_vote(&self, node: NodeId, term: Term) -> bool {
        let members = self.quorums.config_of(node);
        // Without voters, the node's configuration is unknown.
        members.voters != 0
            && (members.voters | members.outgoing) & node.bit() == 0
            && self.persist_before_send.durable_vote(node, term) != Some(node)
    }

    /// A node is about to handle a message. Called at the start of the step.
    #[inline]
    pub fn received(&mut self, at: At, from: NodeId, info: &MessageInfo) {
        let term = self.nodes.last[at.node.slot()].state.term;
        self.coverage.on_receive(info, term);
        self.findings.triage.on_receive(at, info.kind);
        self.features.stays_with_leader.on_receive(at, from, info, term);
        self.monotonicity.mark_peer(at.node, from);
        // Adopting a received term must not be mistaken for an election without a pre-vote.
        if info.term > term {
            self.claim_checks.pre_votes.on_higher_term(at.node, info);
        }
        if let Kind::Named(_) = info.kind {
            let before = &self.nodes.last[at.node.slot()].state;
            self.features.on_receive(at, from, info, before, &self.logs[at.node.slot()]);
            self.claim_checks.on_receive_named(at, from, info, term);
        }
    }

    /// The node's disk now holds new data: a term and vote, or entries that replace its log from an index on, or both.
    pub fn durable(
        &mut self,
        at: At,
        hard_state: Option<(Term, Option<NodeId>)>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        if let Some((term, vote)) = hard_state {
            // While a node is down, only an injected fault can erase its vote.
            if vote.is_none() && self.nodes.up & at.node.bit() != 0 {
                self.persisted_no_vote(at, term, suffix.map_or(&[], |(_, entries)| entries));
            }
            self.terms_go_up.on_durable(at, term);
            self.persist_before_send.on_durable(at, term, vote);
        }
        let Some((from, entries)) = suffix else { return };
        // Appending cannot lose a committed entry, so only an overwrite requires a recount.
        if self.logs[at.node.slot()].write_durable(from, entries) {
            self.on_disk_overwrite(at, from);
        }
        if self.quorums.is_dynamic {
            self.record_durable_configs(at.node, from, entries);
        }
    }

    /// Rechecks commit durability after a disk has overwritten durable entries from index `from` on.
    fn on_disk_overwrite(&mut self, at: At, from: Index) {
        let Self { commit_durability, logs, commits, quorums, findings, .. } = self;
        commit_durability.on_disk_overwrite(at, from, logs, commits, quorums, findings);
    }

    /// A client sends a new request. The node in `at` has no meaning. Do not call this for a retry, which repeats the
    /// same command.
    ///
    /// # Panics
    ///
    /// If the command is not the next one of its session: serial numbers rise by one from 1.
    #[inline]
    pub fn invoked(&mut self, at: At, command: Command, operation: Operation) {
        self.history.record_invocation(at, command, operation);
        self.fresh_reads.on_invoke(command, operation, &self.nodes);
    }

    /// The replica applied the entry at `index`. `result` is the state machine's result, or 0 without a
    /// command. `state_hash` is the hash of the state after the entry. A command that was applied before
    /// must leave the state unchanged and return the same result.
    #[inline(always)]
    pub fn applied(
        &mut self,
        at: At,
        index: Index,
        command: Option<Command>,
        result: Value,
        state_hash: u64,
    ) {
        let application = Application { command, result, state_hash, at };
        let is_first = self.state_machine_safety.on_apply(index, application, &mut self.findings);
        // The model executes each index once. Other replicas were compared with the first one above.
        if let Some(command) = command.filter(|_| is_first) {
            self.on_first_command_apply(index, command, &application);
        }
    }

    /// The replica applied the entries at these indexes, which another node had applied before, with the same results
    /// and states.
    pub fn applied_again(&mut self, at: At, indexes: RangeInclusive<Index>) {
        self.state_machine_safety.on_reapply(at, indexes, &mut self.findings);
    }

    /// The client has received a response from the node in `at`. For a read that bypassed the log,
    /// `read_at` is the index whose state was read. Only the first response to a command is checked,
    /// because a client ignores later ones.
    #[inline]
    pub fn answered(&mut self, at: At, command: Command, result: Value, read_at: Option<Index>) {
        let record = match self.history.record_response(at, command, result, read_at) {
            ResponseKind::First(record) => record,
            ResponseKind::Duplicate => return,
            ResponseKind::Unrequested => {
                let action = Statement::AnsweredUnasked { command };
                return report_unrequested(at, command, action, &mut self.findings);
            }
        };
        let last_applied = self.state_machine_safety.last_index();
        self.linearizability.on_response(&record, last_applied, &self.history, &mut self.findings);
        self.fresh_reads.on_response(&record, &mut self.findings);
        self.check_unapplied_reply(command);
        // A response for an index that no node has applied was reported above, and confirms nothing.
        if let Some(index) = record.completed_index().filter(|&index| index <= last_applied) {
            self.history.mark_completed(index);
            self.acknowledged.on_response(at, command, index);
        }
    }

    /// Checks a node at the end of a step. For the first step after a start, call [`Checks::started`].
    #[inline(always)]
    pub fn stepped(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        // Many steps, such as heartbeats, change nothing observable, so skip the state checkers.
        if state.has_changed(&self.nodes.last[at.node.slot()].state) {
            self.on_state_change(at, &state, replica);
        }
        self.end_of_step(at, &state, replica);
    }

    /// The node crashed, in the middle of a step or between two steps: its memory is gone.
    pub fn crashed(&mut self, at: At) {
        self.coverage.on_crash(&self.nodes.last[at.node.slot()].state);
        self.nodes.forget(at.node);
        self.state_machine_safety.on_crash(at);
        // A self-vote that was never durable elected no leader, so the node may vote again in that term.
        if let Some(first_term) = self.persist_before_send.on_crash(at.node) {
            self.one_vote_a_term.forget_own_votes(at.node, first_term);
        }
        self.monotonicity.on_crash(at.node);
        self.features.on_crash(at);
        self.claim_checks.on_crash(at.node);
        self.check_acknowledged(at);
    }

    /// The node's disk was wiped: its log, term and vote are lost. The checks still remember its votes.
    pub fn wiped(&mut self, at: At) {
        self.durable(at, Some((0, None)), Some((1, &[])));
        self.monotonicity.on_wipe(at.node, self.terms_go_up.on_wipe(at.node));
        self.check_acknowledged(at);
    }

    /// Treats a wiped node that had left the cluster as a new node, which is not bound by earlier votes.
    pub fn replaced(&mut self, node: NodeId) {
        self.one_vote_a_term.forget_node(node);
    }

    /// Reads the logs of all live replicas and compares them with each other and with the recorded data, entry by
    /// entry.
    pub fn audit<R: Observe + ?Sized>(&mut self, at: At, replicas: &[(NodeId, &R)]) {
        // A crashed node has no in-memory log. Its disk is checked below.
        let is_up = |&(node, _): &(NodeId, &R)| self.nodes.up & node.bit() != 0;
        let live: Vec<(NodeId, &R)> = replicas.iter().copied().filter(is_up).collect();
        live.iter().for_each(|&(node, replica)| self.audit_snapshot(At { node, ..at }, replica));
        let findings = &mut self.findings;
        let known_last_index = |(node, replica): (NodeId, &R)| {
            replica.look().last_index.min(self.logs[node.slot()].memory.last_index())
        };
        // Compare the shared prefix once, instead of once for every pair of logs.
        let common =
            audit::common_prefix(&live, live.iter().copied().map(known_last_index).min().unwrap_or(0));
        for (i, &(node, replica)) in live.iter().enumerate() {
            let at = At { node, ..at };
            audit::check_log(at, replica, &self.logs[node.slot()], findings);
            let state = replica.look();
            // A node that is still waiting for an fsync in the step of its election has not been
            // observed as leader.
            let observed = &self.nodes.last[node.slot()].state;
            if state.role == Role::Leader && (observed.role, observed.term) == (state.role, state.term) {
                let all_nodes = u64::MAX >> (u64::BITS as usize - self.logs.len());
                self.monotonicity.check_peers(at, state.term, all_nodes, replica, findings);
            }
            for &(other, other_replica) in &live[..i] {
                let last = known_last_index((node, replica)).min(known_last_index((other, other_replica)));
                let (node_log, other_log) = ((at, replica), (At { node: other, ..at }, other_replica));
                audit::check_log_pair(node_log, other_log, (common, last), findings);
            }
        }
        audit::check_commits(at, &self.commits, &self.logs, &self.quorums, findings);
        self.check_acknowledged(at);
    }

    /// A command was applied at an index that no node had applied before. Either it takes effect here, or it is a retry
    /// of a command that took effect at a lower index.
    #[inline(never)]
    fn on_first_command_apply(&mut self, index: Index, command: Command, application: &Application) {
        let findings = &mut self.findings;
        let Some(record) = self.history.get(command) else {
            return report_unrequested(
                application.at,
                command,
                Statement::AppliedUnasked { command },
                findings,
            );
        };
        let Some(Effect { index: first_index, .. }) = record.effect else {
            // This is the command's first application, so it is linearized at this index.
            let result = self.linearizability.apply(index, record.operation);
            return self.history.record_effect(command, Effect { index, result, at: application.at });
        };
        let application_at =
            |index| self.state_machine_safety.first(index).expect("lower indexes were applied before");
        let is_latest = self.history.is_latest(command);
        exactly_once::check_duplicate(
            (first_index, application_at(first_index)),
            application_at(index - 1),
            (index, application),
            is_latest,
            findings,
        );
    }

    /// Checks the acknowledged entries again, because a disk or a node may have lost some.
    fn check_acknowledged(&mut self, at: At) {
        self.acknowledged.check_durable(at, &self.logs, &self.commits, &self.quorums, &mut self.findings);
        self.claim_checks.changes.check_durable(
            at,
            &self.logs,
            &self.commits,
            &self.quorums,
            &mut self.findings,
        );
    }

    /// Handles an observation that differs from the one before.
    #[inline(never)]
    fn on_state_change(&mut self, at: At, state: &Observation, replica: &(impl Observe + ?Sized)) {
        // Handle the snapshot first: it may replace the log prefix that the reported change builds on.
        let snapshot_changed = self.logs[at.node.slot()].update_snapshot(replica.snapshot());
        let replaced = if snapshot_changed { self.track_snapshot(at, replica) } else { None };
        let log = &self.logs[at.node.slot()];
        let reported = log.reported_change(state);
        if !reported.is_consistent {
            audit::report_unreported_change(
                at,
                log.memory.last_index(),
                state.last_index,
                &mut self.findings,
            );
        }
        let change = self.track_log(at, state, reported, replica);
        let step = self.observe_step(at, *state, replaced.or(change));
        TermsGoUp::on_step(&step, &mut self.findings);
        self.check_observation(&step, replica);
    }

    /// Reads the changed part of the log, unless the change is implausibly large.
    #[inline]
    fn track_log(
        &mut self,
        at: At,
        state: &Observation,
        reported: ReportedChange,
        replica: &(impl Observe + ?Sized),
    ) -> Option<LogChange> {
        let log = &mut self.logs[at.node.slot()];
        // Reading up to a bogus last index could allocate gigabytes.
        if !reported.is_plausible {
            Monotonicity::report_implausible_log(
                at,
                log.memory.last_index(),
                state.last_index,
                &mut self.findings,
            );
            return None;
        }
        let log_matching = &mut self.log_matching;
        log.read_changes(replica, reported.from, state.last_index, |index, entry, id| {
            log_matching.on_entry(at, index, entry, id);
        })
    }

    /// Pairs the observation with the previous one, and records a new commit if the log reaches it.
    #[inline]
    fn observe_step(&mut self, at: At, state: Observation, change: Option<LogChange>) -> ObservedStep {
        let LastObservation { state: before, at: before_at, committed } = self.nodes.last[at.node.slot()];
        let memory = &self.logs[at.node.slot()].memory;
        let index = state.commit_index;
        // A commit index beyond the log is not recorded. The monotonicity checker reports it.
        let advanced = index > committed && index <= state.last_index;
        let commit = memory.id(index).filter(|_| advanced).map(|id| {
            let status = self.commits.record(memory, index);
            if let CommitStatus::New(_) = status {
                self.fresh_reads.on_commit(at, state.term, index);
            }
            Commit { previous_index: committed, index, id, status }
        });
        ObservedStep { at, before, before_at, after: state, change, commit }
    }

    /// Runs every checker on an observed step, safety properties first.
    #[inline]
    fn check_observation(&mut self, step: &ObservedStep, replica: &(impl Observe + ?Sized)) {
        // Update the configuration first, because the checkers below count quorums in it.
        if self.quorums.is_dynamic {
            let before =
                (self.quorums.config_of(step.at.node), self.member_changes.is_truncating(step.at.node));
            self.track_membership(step, replica);
            self.check_configurations(step, before, replica);
        }
        let findings = &mut self.findings;
        self.election_safety.on_step(step, findings);
        leader_append_only::on_step(step, findings);
        self.log_matching.on_step(step.at, findings);
        self.leader_completeness.on_step(step, &self.nodes, &self.logs, findings);
        self.elected_by_a_quorum.on_step(step, &self.quorums, findings);
        self.commit_durability.on_step(step, &self.logs, &mut self.quorums, findings);
        let holders_at_commit = |index| self.effects.holders_in_step(step.at, index);
        committed_by_the_rule::on_step(step, &self.logs, &self.quorums, holders_at_commit, replica, findings);
        // A candidate may request votes before its own is durable, but must not win with that vote.
        if step.became_leader() {
            self.check_own_vote(step.at, step.after.term);
        }
        self.monotonicity.on_step(step, replica, &mut self.findings);
        let other_leaders = self.nodes.leaders & !step.at.node.bit();
        self.coverage.on_step(step, other_leaders, replica);
        if (step.after.role, step.after.term) != (step.before.role, step.before.term) {
            self.on_role_or_term_change(step);
        }
        // Record the observation last, because the checkers above read the previous one.
        self.nodes.record(step);
    }

    /// Runs the checkers of messages and peers, which are needed even if the observation shows nothing new.
    #[inline(always)]
    fn end_of_step(&mut self, at: At, state: &Observation, replica: &(impl Observe + ?Sized)) {
        self.check_pending_effects(at.node);
        let findings = &mut self.findings;
        if self.persist_before_send.has_pending_acks(at.node) {
            self.persist_before_send.on_step(at, &self.logs[at.node.slot()], replica, findings);
        }
        self.monotonicity.check_progress(at, state, replica, findings);
        if self.features.has_pending(at.node) {
            self.features.on_step(at, state, replica, &self.logs[at.node.slot()], findings);
            self.check_claims(at.node, state, replica);
        }
    }
}
