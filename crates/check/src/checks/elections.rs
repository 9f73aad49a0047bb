//! The checkers of what production systems add to the paper's algorithm. What one of them sees, another one needs: a
//! pre-vote is right or wrong depending on whom the voter hears, and a node that is told to take over may ask for votes.

use crate::checkers::membership::configuration_use::Lineage;
use crate::checkers::pre_vote::pre_vote_by_the_rule::PreVoteByTheRule;
use crate::checkers::pre_vote::pre_vote_changes_nothing::PreVoteChangesNothing;
use crate::checkers::stays_with_leader::StaysWithLeader;
use crate::checkers::transfer::transfer_by_the_rule::TransferByTheRule;
use crate::checks::Checks;
use crate::finding::Findings;
use crate::observe::{MessageInfo, Observation, Observe, Role};
use crate::state::logs::Log;
use crate::state::observations::Seen;
use crate::types::{At, Entry, NodeId, Term};

/// The checkers, and the steps that concern them.
#[derive(Clone, Debug, Default)]
pub(super) struct Features {
    /// The nodes whose unfinished step has a pre-vote, a transfer or a claim to check, as a set.
    busy: u64,
    pub(super) pre_vote: PreVoteChangesNothing,
    pre_vote_by_the_rule: PreVoteByTheRule,
    pub(super) stays_with_leader: StaysWithLeader,
    transfer_by_the_rule: TransferByTheRule,
}

impl Features {
    pub(super) fn reset(&mut self, nodes: usize) {
        self.busy = 0;
        self.pre_vote.reset();
        self.pre_vote_by_the_rule.reset(nodes);
        self.stays_with_leader.reset(nodes);
        self.transfer_by_the_rule.reset();
    }

    /// Returns true if the unfinished step of the node has a pre-vote, a transfer or a claim to check.
    #[inline]
    pub(super) fn concern(&self, node: NodeId) -> bool {
        self.busy & node.bit() != 0
    }

    /// The unfinished step of the node must be checked when it ends.
    pub(super) fn mark_busy(&mut self, node: NodeId) {
        self.busy |= node.bit();
    }

    /// A node sends a message that the paper does not have.
    #[inline(never)]
    pub(super) fn sent(&mut self, at: At, to: NodeId, brief: &MessageInfo) {
        let is_pre_vote = self.pre_vote_by_the_rule.sent(at, to, brief);
        let is_order = self.transfer_by_the_rule.sent(at, to, brief.kind);
        if is_pre_vote {
            self.stays_with_leader.begin();
        }
        if is_order {
            self.stays_with_leader.tells(to, brief.term);
        }
        if is_pre_vote || is_order {
            self.busy |= at.node.bit();
        }
    }

    /// A node is about to handle a message that the paper does not have.
    #[inline(never)]
    pub(super) fn received(
        &mut self,
        at: At,
        from: NodeId,
        brief: &MessageInfo,
        before: &Observation,
        log: &Log,
    ) {
        let is_asked = self.pre_vote.received(at, from, brief.kind, before, log);
        if is_asked || self.transfer_by_the_rule.received(at, from, brief, before.term) {
            self.busy |= at.node.bit();
        }
    }

    /// A step that concerns them is over.
    #[inline(never)]
    pub(super) fn stepped(
        &mut self,
        at: At,
        now: &Observation,
        replica: &(impl Observe + ?Sized),
        log: &Log,
        findings: &mut Findings,
    ) {
        self.busy &= !at.node.bit();
        let asked_by = self.pre_vote.stepped(at, now, log, findings);
        self.pre_vote_by_the_rule.stepped(at, now, asked_by, replica, &self.stays_with_leader, findings);
        if self.transfer_by_the_rule.stepped(at, now, replica, findings) {
            // Others cannot know that the order was an old one.
            self.stays_with_leader.tells(at.node, now.term - 1);
        }
    }

    /// The node crashed, so its unfinished step has no end.
    pub(super) fn crashed(&mut self, at: At) {
        self.busy &= !at.node.bit();
        self.pre_vote.crashed(at.node);
        self.pre_vote_by_the_rule.crashed(at);
        self.stays_with_leader.crashed(at.node);
        self.transfer_by_the_rule.crashed(at.node);
    }
}

impl Checks {
    /// The node's role or term has changed.
    #[inline(never)]
    pub(super) fn follow_election(&mut self, seen: &Seen) {
        let Self { extensions, quorums, findings, .. } = self;
        let at = seen.at;
        if seen.elected() {
            extensions.reads.elected(at);
            extensions.transfers.leads(at.node, seen.now.term);
        }
        // The first observation after a start shows a recovered term, not a new one.
        if seen.now.term <= seen.before.term || self.nodes.up & at.node.bit() == 0 {
            return;
        }
        let leader = self.features.stays_with_leader.follows(at, seen.before.term, seen.before.role);
        extensions.pre_votes.entered_term(seen, findings.triage.handled(at), leader, quorums, findings);
        if quorums.change && seen.now.role == Role::Candidate {
            let log = &self.logs[at.node.slot()].memory;
            let lineage = Lineage { all: &extensions.configurations, log, initial: quorums.founders };
            lineage.started_election(seen, quorums.of(at.node), findings);
        }
    }

    /// The node's disk now holds `term` without a vote, and `appended` from the same write.
    #[cold]
    pub(super) fn persisted_no_vote(&mut self, at: At, term: Term, appended: &[Entry]) {
        let Some(candidate) = self.persist_before_send.durable_vote(at.node, term) else { return };
        let last_index = self.logs[at.node.slot()].memory.last_index();
        let last = || (last_index > 0).then(|| self.entry_in_memory(at.node, last_index)).flatten();
        // With an entry of the term, the up-to-date check rejects all of the term's other candidates.
        if appended.last().copied().or_else(last).is_none_or(|entry| entry.term < term) {
            let leader = self.election_safety.leader_of(term);
            self.one_vote_a_term.withdrew(at, term, candidate, leader, &mut self.findings);
        }
    }
}
