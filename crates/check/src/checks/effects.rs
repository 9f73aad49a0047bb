//! Checks effects that rely on a commit against the state of the disks at the moment of the effect.
//!
//! A step may apply an entry, reply to its client or send its index as committed, and only then sync it. At the end
//! of that step the disks look right, although a crash in between would have lost the entry.
//!
//! The configuration of that moment may be one that the step has just adopted. So if the disks are not a quorum
//! of any known configuration, the verdict waits until the node can be observed. The disks are not counted again.

use crate::checkers::commit_durability::durable_holders;
use crate::checks::Checks;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo, Observe};
use crate::property::Property;
use crate::state::logs::MAX_CHANGE_LEN;
use crate::types::{At, Command, Index, NodeId};

/// The state of the checks on effects that rely on a commit.
#[derive(Clone, Debug, Default)]
pub(super) struct CommitEffects {
    /// The highest index that was found durable on a quorum. Later losses are reported by other checkers.
    durable_index: Index,
    /// The effect that raised `durable_index` to its current value.
    reached_by: Option<CountedEffect>,
    /// The effects whose verdict waits for their node's configuration.
    pending: Vec<(CountedEffect, EffectKind)>,
    /// The replies that preceded both the entry's durability and its application, until a client receives them.
    unapplied: Vec<(CountedEffect, Command)>,
    /// Whether replies are checked only at crashes and at the end of the run.
    ignores_replies: bool,
}

/// An effect, and the set of nodes on which its entry was durable at that moment.
#[derive(Clone, Copy, Debug)]
struct CountedEffect {
    at: At,
    index: Index,
    holders: u64,
}

/// The kind of an effect that relies on a commit.
#[derive(Clone, Copy, Debug)]
enum EffectKind {
    Commit,
    Reply(Command),
}

impl CommitEffects {
    pub(super) fn reset(&mut self) {
        (self.durable_index, self.reached_by, self.ignores_replies) = (0, None, false);
        self.pending.clear();
        self.unapplied.clear();
    }

    /// The nodes that held the entry at `index` when this step first relied on its commit. All nodes if it did not.
    pub(super) fn holders_in_step(&self, at: At, index: Index) -> u64 {
        let is_same = |first: &CountedEffect| (first.at.step, first.index) == (at.step, index);
        self.reached_by.filter(is_same).map_or(u64::MAX, |first| first.holders)
    }
}

#[doc(hidden)]
impl Checks {
    /// Disables the durability check of client replies at send time, until the next reset.
    pub fn ignore_replies(&mut self) {
        self.effects.ignores_replies = true;
    }

    /// The node applies the entry at `index`, and is the first to do so.
    #[inline]
    pub fn on_first_apply(&mut self, at: At, index: Index) {
        self.check_commit_effect(at, index);
    }

    /// The node sends a message that may carry its commit index.
    #[inline]
    pub fn sends_commit_index(&mut self, at: At, message: &MessageInfo) {
        let Some(index) = message.commit_index.filter(|index| *index > 0) else { return };
        // In other messages the field may mean something else, and no receiver commits because of it.
        if message.kind == Kind::AppendEntries || message.kind.standard_name() == "Heartbeat" {
            self.findings.exercise(Check::SentCommitIndex);
            self.check_commit_effect(at, index);
        }
    }

    /// The node sends a client the result of `command`, which confirms the log up to `index`.
    #[inline]
    pub fn on_reply(&mut self, at: At, command: Command, index: Index) {
        self.findings.observe(Property::AcknowledgedMeansKept);
        // Up to `durable_index`, the disks have already been counted.
        if index > self.effects.durable_index && !self.effects.ignores_replies {
            self.count_disks(at, index, EffectKind::Reply(command));
        }
    }

    /// The node's step waits for a sync or ends in a crash. Its effects may reach other nodes before the step ends,
    /// so the configurations that it has adopted count from now on.
    #[inline]
    pub fn on_suspend(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        if self.quorums.is_dynamic {
            self.record_unobserved_configs(replica);
            self.check_pending_effects(at.node);
        }
    }
}

impl Checks {
    #[inline]
    fn check_commit_effect(&mut self, at: At, index: Index) {
        // An index that an earlier step reported as committed was checked then.
        if index > self.effects.durable_index && index > self.commits.last_index() {
            self.count_disks(at, index, EffectKind::Commit);
        }
    }

    #[inline(never)]
    fn count_disks(&mut self, at: At, index: Index, kind: EffectKind) {
        let effect = CountedEffect { at, index, holders: self.holders_now(at.node, index) };
        if self.quorums.is_any_quorum(effect.holders) {
            (self.effects.durable_index, self.effects.reached_by) = (index, Some(effect));
        } else if self.quorums.is_dynamic {
            // The step may have adopted a configuration in which these disks are a quorum.
            self.effects.pending.push((effect, kind));
        } else {
            self.report_not_durable(effect, kind);
        }
    }

    /// The nodes whose disks hold the entry that `node` has at `index`.
    #[inline]
    fn holders_now(&self, node: NodeId, index: Index) -> u64 {
        let holders_of = |id| durable_holders(&self.logs, index, id);
        // A committed entry is identified by the committed log, whatever this node holds.
        if let Some(id) = self.commits.id(index) {
            return holders_of(id);
        }
        let in_memory = self.logs[node.slot()].memory.id(index).map(holders_of);
        if let Some(holders) = in_memory.filter(|holders| self.quorums.is_any_quorum(*holders)) {
            return holders;
        }
        // The node may have written the entry in this step, after its log was last observed.
        let mut candidates = self.logs.iter().filter_map(|log| log.durable(index)).map(holders_of);
        let written = || self.logs[node.slot()].durable(index).map(holders_of);
        candidates
            .find(|holders| self.quorums.is_any_quorum(*holders))
            .or(in_memory)
            .or_else(written)
            .unwrap_or(0)
    }

    #[inline(never)]
    fn record_unobserved_configs(&mut self, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        let first = state.changed_from.unwrap_or(Index::MAX).max(replica.snapshot().0.saturating_add(1));
        // Cap the scan, because a faulty replica may report a huge last index.
        for index in (first..=state.last_index).take(MAX_CHANGE_LEN as usize) {
            if let Some(members) = replica.entry(index).command.and_then(Membership::from_command) {
                self.quorums.record(index, members);
            }
        }
        // A system that stores configurations in its own format shows only the one that it uses.
        if let Some(members) = replica.membership().filter(|_| self.claim_checks.has_opaque_configurations())
        {
            self.quorums.record_used(state.last_index, members);
        }
    }

    /// Checks the deferred effects of a node whose configurations have become known.
    #[inline]
    pub(super) fn check_pending_effects(&mut self, node: NodeId) {
        while let Some(position) = self.effects.pending.iter().position(|(effect, _)| effect.at.node == node)
        {
            let (effect, kind) = self.effects.pending.remove(position);
            // The leader's configuration at that moment is unknown, so any plausible one is accepted.
            if !self.quorums.is_any_quorum(effect.holders) && !self.quorums.is_active_quorum(effect.holders) {
                self.report_not_durable(effect, kind);
            }
        }
    }

    #[cold]
    fn report_not_durable(&mut self, effect: CountedEffect, kind: EffectKind) {
        let index = effect.index;
        match kind {
            EffectKind::Commit => {
                self.report_effect(Property::CommitDurability, effect, Statement::Committed { index })
            }
            // The linearizability check describes this more precisely, unless the entry is applied in time.
            EffectKind::Reply(command) if index > self.state_machine_safety.last_index() => {
                self.effects.unapplied.push((effect, command));
            }
            EffectKind::Reply(command) => self.report_reply(effect, command),
        }
    }

    /// Reports a reply that was sent before its entry was durable, once the client has received it.
    #[inline]
    pub(super) fn check_unapplied_reply(&mut self, command: Command) {
        if let Some(position) = self.effects.unapplied.iter().position(|(_, pending)| *pending == command) {
            let (effect, _) = self.effects.unapplied.swap_remove(position);
            self.report_reply(effect, command);
        }
    }

    fn report_reply(&mut self, effect: CountedEffect, command: Command) {
        let reply = Statement::AnsweredAsOf { command, index: effect.index };
        self.report_effect(Property::AcknowledgedMeansKept, effect, reply);
    }

    fn report_effect(
        &mut self,
        property: Property,
        CountedEffect { at, index, holders }: CountedEffect,
        statement: Statement,
    ) {
        let is_leader = self.nodes.leaders & at.node.bit() != 0;
        let (disks, nodes) = self.quorums.tally_at(at.node, is_leader, holders);
        self.findings.report(property, at, || {
            vec![
                Evidence::new(at, statement),
                Evidence::new(at, Statement::DurableOn { index, disks, nodes }),
            ]
        });
    }
}
