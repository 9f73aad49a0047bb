//! All checks of a run: takes each event, updates the shared data, and calls the checkers that the event concerns.
//!
//! The world calls the methods in program order: first what a step sends, stores and applies, then the end of the step.
//! Steps of different nodes may overlap, because a sync blocks one process and not the others. So the data of an
//! unfinished step is kept per node.
//!
//! The *life* of a node lasts from a start of its process to the next crash.

mod audit;
mod claims;
mod effects;
mod elections;
mod membership;
mod pre_vote;
mod reads;
mod results;
mod snapshots;
mod transfer;
mod world;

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
use crate::checkers::linearizability::{Linearizability, nobody_asked};
use crate::checkers::log_matching::LogMatching;
use crate::checkers::membership::member_changes::MemberChanges;
use crate::checkers::monotonicity::Monotonicity;
use crate::checkers::one_vote_a_term::OneVoteATerm;
use crate::checkers::persist_before_send::PersistBeforeSend;
use crate::checkers::reads::fresh_reads::FreshReads;
use crate::checkers::state_machine_safety::{Applied, StateMachineSafety};
use crate::checkers::terms_go_up::TermsGoUp;
use crate::checks::claims::Extensions;
use crate::checks::effects::CommitEffects;
use crate::checks::elections::Features;
use crate::coverage::Coverage;
use crate::finding::Findings;
use crate::finding::statement::Statement;
use crate::history::{Effect, History, Told};
use crate::internal::exercised::Check;
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::operation::{Operation, Value};
use crate::state::commits::{Commit, Commits, News};
use crate::state::logs::{Change, Claim, Log};
use crate::state::observations::{Last, Nodes, Seen};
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
    features: Features,
    extensions: Extensions,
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
    /// The answer of the state machine.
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
        self.extensions.reset(nodes);
        self.quorums.reset(voters);
        self.member_changes.reset(nodes);
        self.fresh_reads.reset();
        self.coverage.reset(nodes);
        self.findings.clear(nodes);
    }

    /// A node has started, for the first time or again, and the first step of its life is over.
    pub fn started(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let now = replica.look();
        let again = self.nodes.started & at.node.bit() != 0;
        self.nodes.forget(at.node);
        let log = &mut self.logs[at.node.slot()];
        log.recover(replica.snapshot());
        self.follow_snapshot(at, replica);
        let log = &self.logs[at.node.slot()];
        let claim = log.claim(&now);
        let change = self.follow_log(at, &now, claim, replica);
        audit::recovered(at, &self.logs[at.node.slot()], now.changed_from, &mut self.findings);
        let seen = self.seen(at, now, change);
        self.terms_go_up.started(&seen, &mut self.findings);
        self.features.stays_with_leader.set_strict_lease(at.node, replica.has_strict_lease());
        if again {
            self.coverage.restarted(now.last_index, self.commits.last_index());
        }
        self.judge_look(&seen, replica);
        self.end_of_step(at, &now, replica);
    }

    /// A node sends a message. Called before the network decides what happens to the message.
    #[inline]
    pub fn sent(&mut self, at: At, to: NodeId, brief: &MessageInfo) {
        let (findings, log) = (&mut self.findings, &self.logs[at.node.slot()]);
        if self.persist_before_send.sent(at, to, brief, log, findings) {
            self.terms_go_up.sent(at, brief.term);
        }
        self.monotonicity.touch(at.node, to);
        match brief.kind {
            Kind::AppendEntries => {
                self.coverage.entries_sent(brief, log.memory.last_index());
                // The node acts as leader now, even if it syncs its vote before the step ends.
                if self.persist_before_send.has_unsynced_vote(at.node, brief.term) {
                    self.judge_own_vote(at, brief.term);
                }
            }
            Kind::RequestVote | Kind::RequestVoteReply => self.sent_in_election(at, to, brief),
            Kind::Named(_) => {
                self.features.sent(at, to, brief);
                self.extensions.sent_named(at, to, brief.kind);
            }
            Kind::AppendEntriesReply => self.features.stays_with_leader.replied(at.node, to),
            Kind::InstallSnapshot | Kind::Other => {}
        }
    }

    #[inline(never)]
    fn sent_in_election(&mut self, at: At, to: NodeId, brief: &MessageInfo) {
        self.elected_by_a_quorum.sent(at, to, brief);
        if brief.kind == Kind::RequestVoteReply && brief.granted == Some(true) {
            self.findings.exercise(Check::Votes);
            self.features.stays_with_leader.votes(at, to, &mut self.findings);
            self.end_backing(at, to, brief.term);
        }
        let votes = &self.one_vote_a_term;
        self.coverage.sent_in_election(at, to, brief, || votes.voted(at.node, brief.term));
        if brief.kind == Kind::RequestVote && self.has_no_own_vote(at.node, brief.term) {
            return;
        }
        let leader = || self.election_safety.leader_of(brief.term);
        self.one_vote_a_term.sent(at, to, brief, leader, &mut self.findings);
    }

    /// The node leads `term`. If it needed its own vote for that, the vote must be durable.
    #[cold]
    fn judge_own_vote(&mut self, at: At, term: Term) {
        if self.elected_by_a_quorum.needs_own_vote(at, term, &self.quorums) {
            self.persist_before_send.counted_own_vote(at, term, &mut self.findings);
        }
    }

    /// Returns true if a candidate is not a voter in its own configuration, and has not persisted a vote for
    /// itself.
    fn has_no_own_vote(&self, node: NodeId, term: Term) -> bool {
        let members = self.quorums.of(node);
        // Without voters, the node's configuration is unknown.
        members.voters != 0
            && (members.voters | members.outgoing) & node.bit() == 0
            && self.persist_before_send.durable_vote(node, term) != Some(node)
    }

    /// A node is about to handle a message. Called at the start of the step.
    #[inline]
    pub fn received(&mut self, at: At, from: NodeId, brief: &MessageInfo) {
        let term = self.nodes.last[at.node.slot()].look.term;
        self.coverage.received(brief, term);
        self.findings.triage.received(at, brief.kind);
        self.features.stays_with_leader.received(at, from, brief, term);
        self.monotonicity.touch(at.node, from);
        if brief.term > term {
            self.extensions.pre_votes.received_higher_term(at.node, brief);
        }
        if let Kind::Named(_) = brief.kind {
            let before = &self.nodes.last[at.node.slot()].look;
            self.features.received(at, from, brief, before, &self.logs[at.node.slot()]);
            self.extensions.received_named(at, from, brief, term);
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
            self.terms_go_up.durable(at, term);
            self.persist_before_send.durable(at, term, vote);
        }
        let Some((from, entries)) = suffix else { return };
        if self.logs[at.node.slot()].became_durable(from, entries) {
            self.disk_replaced(at, from);
        }
        if self.quorums.change {
            self.learn_durable_configurations(at.node, from, entries);
        }
    }

    /// A disk has replaced durable entries from index `from` on.
    fn disk_replaced(&mut self, at: At, from: Index) {
        let Self { commit_durability, logs, commits, quorums, findings, .. } = self;
        commit_durability.replaced(at, from, logs, commits, quorums, findings);
    }

    /// A client sends a new request. The node in `at` has no meaning. Do not call this for a retry, which repeats the
    /// same command.
    ///
    /// # Panics
    ///
    /// If the command is not the next one of its session: serial numbers rise by one from 1.
    #[inline]
    pub fn invoked(&mut self, at: At, command: Command, operation: Operation) {
        self.history.invoked(at, command, operation);
        self.fresh_reads.invoked(command, operation, &self.nodes);
    }

    /// The replica applied the entry at `index`. `result` is the answer of the state machine to the command, 0 without
    /// a command. `state_hash` is the hash of the state after the entry. A command that was applied before must leave
    /// the state as it is and get the same answer.
    #[inline(always)]
    pub fn applied(
        &mut self,
        at: At,
        index: Index,
        command: Option<Command>,
        result: Value,
        state_hash: u64,
    ) {
        let now = Applied { command, result, state_hash, at };
        let first = self.state_machine_safety.applied(index, now, &mut self.findings);
        if let Some(command) = command.filter(|_| first) {
            self.took_effect(index, command, &now);
        }
    }

    /// The replica applied the entries at these indexes, which another node had applied before, with the same results
    /// and states.
    pub fn applied_again(&mut self, at: At, indexes: RangeInclusive<Index>) {
        self.state_machine_safety.applied_again(at, indexes, &mut self.findings);
    }

    /// The client has received an answer from the node in `at`. For a read that did not go through the log, `read_at`
    /// is the index whose state was read. Only the first answer to a command is judged: a client ignores later ones.
    #[inline]
    pub fn answered(&mut self, at: At, command: Command, result: Value, read_at: Option<Index>) {
        let recorded = match self.history.answered(at, command, result, read_at) {
            Told::First(recorded) => recorded,
            Told::Again => return,
            Told::Unasked => {
                let did = Statement::AnsweredUnasked { command };
                return nobody_asked(at, command, did, &mut self.findings);
            }
        };
        let last = self.state_machine_safety.last_index();
        self.linearizability.answered(&recorded, last, &self.history, &mut self.findings);
        self.fresh_reads.answered(&recorded, &mut self.findings);
        self.judge_unapplied_reply(command);
        if let Some(index) = recorded.completed().filter(|&index| index <= last) {
            self.history.complete(index);
            self.acknowledged.answered(at, command, index);
        }
    }

    /// The step is over: all its effects are done. For the first step of a life, call [`Checks::started`] instead.
    #[inline(always)]
    pub fn stepped(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let now = replica.look();
        if now.is_news(&self.nodes.last[at.node.slot()].look) {
            self.changed(at, &now, replica);
        }
        self.end_of_step(at, &now, replica);
    }

    /// The node crashed, in the middle of a step or between two steps: its memory is gone.
    pub fn crashed(&mut self, at: At) {
        self.coverage.crashed(&self.nodes.last[at.node.slot()].look);
        self.nodes.forget(at.node);
        self.state_machine_safety.crashed(at);
        if let Some(first) = self.persist_before_send.crashed(at.node) {
            self.one_vote_a_term.lost_own_votes(at.node, first);
        }
        self.monotonicity.crashed(at.node);
        self.features.crashed(at);
        self.extensions.crashed(at.node);
        self.look_at_acknowledged(at);
    }

    /// The node's disk was emptied: its log, term and vote are gone. The checks still remember how it voted.
    pub fn wiped(&mut self, at: At) {
        self.durable(at, Some((0, None)), Some((1, &[])));
        self.monotonicity.wiped(at.node, self.terms_go_up.wiped(at.node));
        self.look_at_acknowledged(at);
    }

    /// A node that was just wiped had left the cluster. It is a new node, which no earlier vote binds.
    pub fn replaced(&mut self, node: NodeId) {
        self.one_vote_a_term.replaced(node);
    }

    /// Reads the logs of all live replicas and compares them with each other and with the recorded data, entry by
    /// entry.
    pub fn audit<R: Observe + ?Sized>(&mut self, at: At, replicas: &[(NodeId, &R)]) {
        let up = |&(node, _): &(NodeId, &R)| self.nodes.up & node.bit() != 0;
        let live: Vec<(NodeId, &R)> = replicas.iter().copied().filter(up).collect();
        live.iter().for_each(|&(node, replica)| self.audit_snapshot(At { node, ..at }, replica));
        let findings = &mut self.findings;
        let known = |(node, replica): (NodeId, &R)| {
            replica.look().last_index.min(self.logs[node.slot()].memory.last_index())
        };
        let common = audit::common(&live, live.iter().copied().map(known).min().unwrap_or(0));
        for (i, &(node, replica)) in live.iter().enumerate() {
            let at = At { node, ..at };
            audit::log(at, replica, &self.logs[node.slot()], findings);
            let look = replica.look();
            // A node that waits for its disk in the step in which it was elected was not seen as leader.
            let seen = &self.nodes.last[node.slot()].look;
            if look.role == Role::Leader && (seen.role, seen.term) == (look.role, look.term) {
                let everybody = u64::MAX >> (u64::BITS as usize - self.logs.len());
                self.monotonicity.peers(at, look.term, everybody, replica, findings);
            }
            for &(other, other_replica) in &live[..i] {
                let last = known((node, replica)).min(known((other, other_replica)));
                let (one, other) = ((at, replica), (At { node: other, ..at }, other_replica));
                audit::pair(one, other, (common, last), findings);
            }
        }
        audit::commits(at, &self.commits, &self.logs, &self.quorums, findings);
        self.look_at_acknowledged(at);
    }

    /// A command was applied at an index that no node had applied before. Either it takes effect here, or it is a retry
    /// of a command that took effect at a lower index.
    #[inline(never)]
    fn took_effect(&mut self, index: Index, command: Command, now: &Applied) {
        let findings = &mut self.findings;
        let Some(recorded) = self.history.get(command) else {
            return nobody_asked(now.at, command, Statement::AppliedUnasked { command }, findings);
        };
        let Some(Effect { index: earlier, .. }) = recorded.effect else {
            let result = self.linearizability.took_effect(index, recorded.operation);
            return self.history.took_effect(command, Effect { index, result, at: now.at });
        };
        let row = |index| self.state_machine_safety.first(index).expect("lower indexes were applied before");
        let waits = self.history.is_latest(command);
        exactly_once::applied_again((earlier, row(earlier)), row(index - 1), (index, now), waits, findings);
    }

    /// Checks the acknowledged entries again, because a disk or a node may have lost some.
    fn look_at_acknowledged(&mut self, at: At) {
        self.acknowledged.look(at, &self.logs, &self.commits, &self.quorums, &mut self.findings);
        self.extensions.changes.look(at, &self.logs, &self.commits, &self.quorums, &mut self.findings);
    }

    /// Handles an observation that differs from the one before.
    #[inline(never)]
    fn changed(&mut self, at: At, now: &Observation, replica: &(impl Observe + ?Sized)) {
        let anew = self.logs[at.node.slot()].is_covered_anew(replica.snapshot());
        let replaced = if anew { self.follow_snapshot(at, replica) } else { None };
        let log = &self.logs[at.node.slot()];
        let claim = log.claim(now);
        if !claim.honest {
            audit::unreported(at, log.memory.last_index(), now.last_index, &mut self.findings);
        }
        let change = self.follow_log(at, now, claim, replica);
        let seen = self.seen(at, *now, replaced.or(change));
        TermsGoUp::stepped(&seen, &mut self.findings);
        self.judge_look(&seen, replica);
    }

    /// Reads the changed part of the log, unless the change is too large to be believed.
    #[inline]
    fn follow_log(
        &mut self,
        at: At,
        now: &Observation,
        claim: Claim,
        replica: &(impl Observe + ?Sized),
    ) -> Option<Change> {
        let log = &mut self.logs[at.node.slot()];
        if !claim.believable {
            Monotonicity::unbelievable(at, log.memory.last_index(), now.last_index, &mut self.findings);
            return None;
        }
        let log_matching = &mut self.log_matching;
        log.follow(replica, claim.from, now.last_index, |index, entry, id| {
            log_matching.holds(at, index, entry, id);
        })
    }

    /// Combines the observation with the one before. The commit index is followed as far as the log reaches.
    #[inline]
    fn seen(&mut self, at: At, now: Observation, change: Option<Change>) -> Seen {
        let Last { look, at: before_at, committed } = self.nodes.last[at.node.slot()];
        let memory = &self.logs[at.node.slot()].memory;
        let index = now.commit_index;
        let moved = index > committed && index <= now.last_index;
        let commit = memory.id(index).filter(|_| moved).map(|id| {
            let news = self.commits.learn(memory, index);
            if let News::New(_) = news {
                self.fresh_reads.committed(at, now.term, index);
            }
            Commit { after: committed, index, id, news }
        });
        Seen { at, before: look, before_at, now, change, commit }
    }

    /// Runs every checker that judges an observation, outcome properties first.
    #[inline]
    fn judge_look(&mut self, seen: &Seen, replica: &(impl Observe + ?Sized)) {
        if self.quorums.change {
            let before = (self.quorums.of(seen.at.node), self.member_changes.is_truncating(seen.at.node));
            self.follow_members(seen, replica);
            self.follow_configurations(seen, before, replica);
        }
        let findings = &mut self.findings;
        self.election_safety.stepped(seen, findings);
        leader_append_only::stepped(seen, findings);
        self.log_matching.stepped(seen.at, findings);
        self.leader_completeness.stepped(seen, &self.nodes, &self.logs, findings);
        self.elected_by_a_quorum.stepped(seen, &self.quorums, findings);
        self.commit_durability.stepped(seen, &self.logs, &mut self.quorums, findings);
        let held_then = |index| self.effects.holders_in_step(seen.at, index);
        committed_by_the_rule::stepped(seen, &self.logs, &self.quorums, held_then, replica, findings);
        if seen.elected() {
            self.judge_own_vote(seen.at, seen.now.term);
        }
        self.monotonicity.stepped(seen, replica, &mut self.findings);
        let others = self.nodes.leaders & !seen.at.node.bit();
        self.coverage.stepped(seen, others, replica);
        if (seen.now.role, seen.now.term) != (seen.before.role, seen.before.term) {
            self.follow_election(seen);
        }
        self.nodes.remember(seen);
    }

    /// Runs the checkers of messages and peers, which are needed even if the observation shows nothing new.
    #[inline(always)]
    fn end_of_step(&mut self, at: At, now: &Observation, replica: &(impl Observe + ?Sized)) {
        self.judge_pending_effects(at.node);
        let findings = &mut self.findings;
        if self.persist_before_send.has_spoken(at.node) {
            self.persist_before_send.stepped(at, &self.logs[at.node.slot()], replica, findings);
        }
        self.monotonicity.progress(at, now, replica, findings);
        if self.features.concern(at.node) {
            self.features.stepped(at, now, replica, &self.logs[at.node.slot()], findings);
            self.judge_claims(at.node, now, replica);
        }
    }
}
