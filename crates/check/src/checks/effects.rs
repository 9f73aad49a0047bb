//! Judges the effects that rely on a commit against the disks of the moment at which they happen.
//!
//! A step may apply an entry, reply to its client or send its index as committed, and only then sync it. At the end
//! of that step the disks look right, although a crash in between would have lost the entry.
//!
//! The configuration of that moment may be one that the step has just adopted. So if the disks are not a quorum
//! of any known configuration, the verdict waits until the node can be observed. The disks are not counted again.

use crate::checkers::commit_durability::holders;
use crate::checks::Checks;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo, Observe};
use crate::property::Property;
use crate::state::logs::LONGEST_CHANGE;
use crate::types::{At, Command, Index, NodeId};

/// What is remembered between effects.
#[derive(Clone, Debug, Default)]
pub(super) struct CommitEffects {
    /// The highest index that was found durable on a quorum. Later losses are reported by other checkers.
    durable: Index,
    /// The effect that reached `durable`.
    reached_by: Option<Counted>,
    /// The effects whose verdict waits for their node's configuration.
    pending: Vec<(Counted, Reliance)>,
    /// The replies that preceded both the entry's durability and its application, until a client receives them.
    unapplied: Vec<(Counted, Command)>,
    /// Whether replies are left to the checks at crashes and at the end of the run.
    ignores_replies: bool,
}

/// An effect, and the set of nodes on which its entry was durable at that moment.
#[derive(Clone, Copy, Debug)]
struct Counted {
    at: At,
    index: Index,
    holders: u64,
}

/// How an effect relies on a commit.
#[derive(Clone, Copy, Debug)]
enum Reliance {
    Commit,
    Reply(Command),
}

impl CommitEffects {
    pub(super) fn reset(&mut self) {
        (self.durable, self.reached_by, self.ignores_replies) = (0, None, false);
        self.pending.clear();
        self.unapplied.clear();
    }

    /// The nodes that held the entry at `index` when this step first relied on its commit. All nodes if it did not.
    pub(super) fn holders_in_step(&self, at: At, index: Index) -> u64 {
        let is_same = |first: &Counted| (first.at.step, first.index) == (at.step, index);
        self.reached_by.filter(is_same).map_or(u64::MAX, |first| first.holders)
    }
}

#[doc(hidden)]
impl Checks {
    /// Does not judge replies when they are sent, until the next reset.
    pub fn ignore_replies(&mut self) {
        self.effects.ignores_replies = true;
    }

    /// The node applies the entry at `index`, and is the first to do so.
    #[inline]
    pub fn applies_first(&mut self, at: At, index: Index) {
        self.relies_on_commit(at, index);
    }

    /// The node sends a message that may carry its commit index.
    #[inline]
    pub fn sends_commit_index(&mut self, at: At, message: &MessageInfo) {
        let Some(index) = message.commit_index.filter(|index| *index > 0) else { return };
        // In other messages the field may mean something else, and no receiver commits because of it.
        if message.kind == Kind::AppendEntries || message.kind.standard_name() == "Heartbeat" {
            self.findings.exercise(Check::SentCommitIndex);
            self.relies_on_commit(at, index);
        }
    }

    /// The node sends a client the result of `command`, which confirms the log up to `index`.
    #[inline]
    pub fn replies(&mut self, at: At, command: Command, index: Index) {
        self.findings.observe(Property::AcknowledgedMeansKept);
        if index > self.effects.durable && !self.effects.ignores_replies {
            self.count_disks(at, index, Reliance::Reply(command));
        }
    }

    /// The node's step waits for a sync or ends in a crash. Its effects may reach other nodes before the step ends,
    /// so the configurations that it has adopted count from now on.
    #[inline]
    pub fn suspended(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        if self.quorums.change {
            self.learn_unobserved_configurations(replica);
            self.judge_pending_effects(at.node);
        }
    }
}

impl Checks {
    #[inline]
    fn relies_on_commit(&mut self, at: At, index: Index) {
        // An index that an earlier step showed as committed was judged then.
        if index > self.effects.durable && index > self.commits.last_index() {
            self.count_disks(at, index, Reliance::Commit);
        }
    }

    #[inline(never)]
    fn count_disks(&mut self, at: At, index: Index, reliance: Reliance) {
        let counted = Counted { at, index, holders: self.holders_now(at.node, index) };
        if self.quorums.any(counted.holders) {
            (self.effects.durable, self.effects.reached_by) = (index, Some(counted));
        } else if self.quorums.change {
            self.effects.pending.push((counted, reliance));
        } else {
            self.reject(counted, reliance);
        }
    }

    /// The nodes whose disks hold the entry that `node` has at `index`.
    #[inline]
    fn holders_now(&self, node: NodeId, index: Index) -> u64 {
        let of = |id| holders(&self.logs, index, id);
        if let Some(id) = self.commits.id(index) {
            return of(id);
        }
        let own = self.logs[node.slot()].memory.id(index).map(of);
        if let Some(holders) = own.filter(|holders| self.quorums.any(*holders)) {
            return holders;
        }
        // The node may have written the entry in this step, after its log was last observed.
        let mut candidates = self.logs.iter().filter_map(|log| log.durable(index)).map(of);
        let written = || self.logs[node.slot()].durable(index).map(of);
        candidates.find(|holders| self.quorums.any(*holders)).or(own).or_else(written).unwrap_or(0)
    }

    #[inline(never)]
    fn learn_unobserved_configurations(&mut self, replica: &(impl Observe + ?Sized)) {
        let look = replica.look();
        let first = look.changed_from.unwrap_or(Index::MAX).max(replica.snapshot().0.saturating_add(1));
        for index in (first..=look.last_index).take(LONGEST_CHANGE as usize) {
            if let Some(members) = replica.entry(index).command.and_then(Membership::of) {
                self.quorums.learn(index, members);
            }
        }
        // A system that stores configurations in its own format shows only the one that it uses.
        if let Some(members) = replica.membership().filter(|_| self.extensions.has_opaque_configurations()) {
            self.quorums.learn_used(look.last_index, members);
        }
    }

    /// Judges the effects of a node whose configurations are now known.
    #[inline]
    pub(super) fn judge_pending_effects(&mut self, node: NodeId) {
        while let Some(position) = self.effects.pending.iter().position(|(one, _)| one.at.node == node) {
            let (counted, reliance) = self.effects.pending.remove(position);
            if !self.quorums.any(counted.holders) && !self.quorums.any_in_force(counted.holders) {
                self.reject(counted, reliance);
            }
        }
    }

    #[cold]
    fn reject(&mut self, counted: Counted, reliance: Reliance) {
        let index = counted.index;
        match reliance {
            Reliance::Commit => {
                self.report_counted(Property::CommitDurability, counted, Statement::Committed { index })
            }
            // The linearizability check describes this more precisely, unless the entry is applied in time.
            Reliance::Reply(command) if index > self.state_machine_safety.last_index() => {
                self.effects.unapplied.push((counted, command));
            }
            Reliance::Reply(command) => self.report_reply(counted, command),
        }
    }

    /// A client has received the result of `command`.
    #[inline]
    pub(super) fn judge_unapplied_reply(&mut self, command: Command) {
        if let Some(position) = self.effects.unapplied.iter().position(|(_, own)| *own == command) {
            let (counted, _) = self.effects.unapplied.swap_remove(position);
            self.report_reply(counted, command);
        }
    }

    fn report_reply(&mut self, counted: Counted, command: Command) {
        let reply = Statement::AnsweredAsOf { command, index: counted.index };
        self.report_counted(Property::AcknowledgedMeansKept, counted, reply);
    }

    fn report_counted(
        &mut self,
        property: Property,
        Counted { at, index, holders }: Counted,
        effect: Statement,
    ) {
        let leads = self.nodes.leaders & at.node.bit() != 0;
        let (disks, nodes) = self.quorums.share_at(at.node, leads, holders);
        self.findings.report(property, at, || {
            vec![Evidence::new(at, effect), Evidence::new(at, Statement::DurableOn { index, disks, nodes })]
        });
    }
}
