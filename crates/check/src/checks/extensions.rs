//! Feeds the checkers in `checkers::extensions`.
//!
//! A node's claims are checked at the end of their step, when its commit index and configuration are visible.

use crate::checkers::commit_durability::holders;
use crate::checkers::extensions::acknowledged_changes::{AcknowledgedChanges, DurableEntry};
use crate::checkers::extensions::completed_transfers::{CompletedTransfers, TransferClaim};
use crate::checkers::extensions::configuration_use::Lineage;
use crate::checkers::extensions::configurations::{Configurations, Placed};
use crate::checkers::extensions::pre_vote_quorum::PreVoteQuorum;
use crate::checkers::extensions::read_quorum::ReadQuorum;
use crate::checkers::extensions::snapshot_chunks::{Assembly, Chunk};
use crate::checks::Checks;
use crate::exercised::Check;
use crate::finding::statement::Statement;
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::property::Property;
use crate::state::logs::Change;
use crate::state::observations::Seen;
use crate::types::{At, Command, Entry, Index, NodeId, Term};
use std::hash::Hasher;

/// The checkers and the claims of unfinished steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Extensions {
    pub(super) changes: AcknowledgedChanges,
    pub(super) reads: ReadQuorum,
    pub(super) assemblies: Vec<Assembly>,
    configurations: Configurations,
    transfers: CompletedTransfers,
    pub(super) pre_votes: PreVoteQuorum,
    claims: Vec<(At, Claim)>,
    /// Whether any checker needs [`Checks::delivered`].
    follows_messages: bool,
    /// The nodes that are configured for ReadIndex, and for leases, as sets.
    read_index: u64,
    leases: u64,
    /// The nodes whose wrong configuration has been reported, as a set.
    misconfigured: u64,
}

#[derive(Clone, Copy, Debug)]
enum Claim {
    Change(Membership, DurableEntry),
    Transfer(NodeId, TransferClaim),
    Read { command: Command, has_lease: bool },
    FollowerRead(Command),
    Snapshot(Placed),
}

impl Extensions {
    pub(super) fn reset(&mut self, nodes: usize) {
        self.changes.reset();
        self.reads.reset(nodes);
        self.assemblies.resize_with(nodes, Assembly::default);
        self.assemblies.iter_mut().for_each(Assembly::clear);
        self.configurations.reset();
        self.transfers.reset(nodes);
        self.pre_votes.reset(nodes);
        self.claims.clear();
        (self.follows_messages, self.read_index, self.leases, self.misconfigured) = (false, 0, 0, 0);
    }

    /// Returns true if no log has shown a configuration entry. The system may store them in its own format.
    pub(super) fn has_opaque_configurations(&self) -> bool {
        self.configurations.is_empty()
    }

    pub(super) fn crashed(&mut self, node: NodeId) {
        self.assemblies[node.slot()].clear();
        self.transfers.crashed(node);
        self.pre_votes.crashed(node);
        self.claims.retain(|(at, _)| at.node != node);
    }

    #[inline(never)]
    pub(super) fn sent_named(&mut self, at: At, to: NodeId, kind: Kind) {
        match kind.standard_name() {
            "PreVote" => self.pre_votes.requested(at),
            "TimeoutNow" => self.reads.sent_timeout_now(at, to),
            _ => {}
        }
    }

    #[inline(never)]
    pub(super) fn received_named(&mut self, at: At, from: NodeId, brief: &MessageInfo, term: Term) {
        match brief.kind.standard_name() {
            "PreVoteReply" => self.pre_votes.replied(at, from, brief, term),
            "TimeoutNow" => self.pre_votes.mark_target(at.node),
            _ => {}
        }
    }

    #[inline(never)]
    fn delivered(&mut self, at: At, from: NodeId, sent_in: u32, brief: &MessageInfo) {
        self.reads.received(at, from, sent_in);
        // A new leader can be heard before the step of its election ends, or crash in that step.
        if self.transfers.is_open()
            && (matches!(brief.kind, Kind::AppendEntries | Kind::InstallSnapshot)
                || brief.kind.standard_name() == "Heartbeat")
        {
            self.transfers.leads(from, brief.term);
        }
        if brief.kind == Kind::InstallSnapshot
            && brief.entries == 0
            && self.assemblies[at.node.slot()].is_open()
        {
            self.assemblies[at.node.slot()].received_unnumbered(brief.prev_log_index);
        }
    }
}

impl Checks {
    /// The node is configured to serve reads by ReadIndex, or from a lease. Call this before the run starts.
    pub fn serves_reads(&mut self, node: NodeId, has_lease: bool) {
        let Extensions { reads, read_index, leases, follows_messages, .. } = &mut self.extensions;
        reads.enable();
        *follows_messages = true;
        *(if has_lease { leases } else { read_index }) |= node.bit();
    }

    /// Like [`Checks::received`], for a message that is known to have been sent in step `sent_in`.
    #[inline]
    pub fn delivered(&mut self, at: At, from: NodeId, sent_in: u32, brief: &MessageInfo) {
        self.received(at, from, brief);
        if self.extensions.follows_messages {
            self.extensions.delivered(at, from, sent_in, brief);
        }
    }

    /// The node serves a read without the log. `has_leases`: the system declares that it has leases.
    pub fn served_read(&mut self, at: At, command: Command, has_leases: bool) {
        let Extensions { read_index, leases, .. } = self.extensions;
        if self.nodes.leaders & (read_index | leases) & at.node.bit() != 0 {
            self.claim(at, Claim::Read { command, has_lease: has_leases || leases & at.node.bit() != 0 });
        } else if read_index & at.node.bit() != 0 && leases == 0 && !has_leases {
            self.claim(at, Claim::FollowerRead(command));
        }
    }

    /// The node votes for `candidate` in `term`, which ends its part in the leases of earlier leaders.
    pub(super) fn end_backing(&mut self, at: At, candidate: NodeId, term: Term) {
        if self.extensions.reads.is_enabled() {
            for leader in self.nodes.leaders_above(0) {
                if leader != candidate && self.nodes.last[leader.slot()].look.term < term {
                    self.extensions.reads.voted_against(at, leader);
                }
            }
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

    /// The node starts a non-blocking fsync. A follower that does so may hold messages back until it ends.
    #[inline]
    pub fn syncs_in_background(&mut self, node: NodeId) {
        if self.nodes.last[node.slot()].look.role == Role::Follower {
            self.extensions.pre_votes.defers_messages(node);
        }
    }

    /// The node is asked to change the configuration to `members`.
    pub fn change_requested(&mut self, at: At, members: Membership) {
        let applied = self.nodes.last[at.node.slot()].look.last_applied;
        self.extensions.changes.requested(at.node, members, applied);
    }

    /// The node reports that the change to `members` is complete.
    pub fn change_acknowledged(&mut self, at: At, members: Membership) {
        let count = |(index, id)| DurableEntry { index, holders: holders(&self.logs, index, id) };
        let entries = self.extensions.configurations.entries_with(members).map(count);
        // Other logs may hold equal entries that were never committed.
        let durable = entries.max_by_key(|entry| (self.quorums.any(entry.holders), entry.index));
        self.claim(at, Claim::Change(members, durable.unwrap_or_default()));
    }

    /// The node is asked to transfer leadership.
    pub fn transfer_requested(&mut self, at: At, to: NodeId) {
        self.extensions.transfers.requested(at.node, to, self.nodes.last[at.node.slot()].look.term);
        self.extensions.pre_votes.mark_target(to);
        self.extensions.follows_messages = true;
    }

    /// The node reports the outcome of a leadership transfer.
    pub fn transfer_ended(&mut self, at: At, to: NodeId, claim: TransferClaim) {
        self.claim(at, Claim::Transfer(to, claim));
    }

    /// The node writes a snapshot up to `index` that stores this configuration.
    pub fn wrote_snapshot_members(&mut self, at: At, index: Index, members: Membership) {
        self.claim(at, Claim::Snapshot((index, members)));
    }

    /// The node stores chunk `number` of `count` of the snapshot up to `index`. Chunk 1 starts a new file.
    pub fn stored_chunk(&mut self, at: At, index: Index, number: u32, count: u32) {
        self.findings.exercise(Check::SnapshotChunks);
        self.extensions.assemblies[at.node.slot()].store(Chunk { at, index, number, count });
        self.extensions.follows_messages = true;
    }

    /// Hashes the chunks that the node has stored, which are part of its state in an exhaustive search.
    pub fn hash_chunks(&self, node: NodeId, hasher: &mut impl Hasher) {
        self.extensions.assemblies[node.slot()].fingerprint(hasher);
    }

    fn claim(&mut self, at: At, claim: Claim) {
        self.extensions.claims.push((at, claim));
        self.features.mark_busy(at.node);
    }

    /// Checks the claims of a step that has ended.
    #[inline(never)]
    pub(super) fn judge_claims(
        &mut self,
        node: NodeId,
        now: &Observation,
        replica: &(impl Observe + ?Sized),
    ) {
        let Self { extensions, quorums, findings, .. } = self;
        let lineage = |log| Lineage { all: &extensions.configurations, log, initial: quorums.founders };
        for (at, claim) in extensions.claims.extract_if(.., |(at, _)| at.node == node) {
            match claim {
                Claim::Change(members, durable) => {
                    // A system that stores configurations in its own format shows only the one that it uses.
                    let is_opaque = extensions.configurations.is_empty()
                        && replica.membership().is_none_or(|used| used != quorums.founders);
                    if quorums.change && !is_opaque {
                        let committed = lineage(self.commits.log());
                        extensions.changes.acknowledged(
                            at,
                            (members, durable),
                            &committed,
                            quorums,
                            findings,
                        );
                    }
                }
                Claim::Transfer(to, claim) => extensions.transfers.ended(at, to, claim, now, findings),
                Claim::Read { command, has_lease } => {
                    if let Some(read) =
                        self.history.get(command).filter(|_| !has_lease || replica.has_strict_lease())
                    {
                        extensions.reads.served(at, &read, quorums, has_lease, findings);
                    }
                }
                Claim::FollowerRead(command) => {
                    if let Some(read) = self.history.get(command) {
                        extensions.reads.served_by_follower(at, &read, quorums, findings);
                    }
                }
                Claim::Snapshot(placed) => {
                    if quorums.change {
                        lineage(self.commits.log()).wrote_snapshot(at, placed, findings);
                    }
                }
            }
        }
    }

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

    /// Records configurations on a disk: a single voter can append and compact one within a step.
    #[inline(never)]
    pub(super) fn learn_durable_configurations(&mut self, node: NodeId, from: Index, entries: &[Entry]) {
        let log = &self.logs[node.slot()];
        for (offset, entry) in (0..).zip(entries) {
            let index = from.saturating_add(offset);
            if let Some(members) = self.extensions.configurations.learn(index, *entry, || log.durable(index))
            {
                self.quorums.learn(index, members);
            }
        }
    }

    /// Checks the configurations that a step appended, and the one that the node uses in place of `before`.
    #[inline(never)]
    pub(super) fn follow_configurations(
        &mut self,
        seen: &Seen,
        (before, was_truncating): (Membership, bool),
        replica: &(impl Observe + ?Sized),
    ) {
        let Self { extensions, quorums, findings, .. } = self;
        let (at, bit, initial) = (seen.at, seen.at.node.bit(), quorums.founders);
        let (log, covered) = (&self.logs[at.node.slot()].memory, replica.snapshot().0);
        let is_running = self.nodes.up & bit != 0;
        let from = seen.change.map_or(Index::MAX, |change| change.from.max(covered.saturating_add(1)));
        for index in from..log.last_index().min(seen.now.last_index).saturating_add(1) {
            let entry = replica.entry(index);
            let Some(members) = extensions.configurations.learn(index, entry, || log.id(index)) else {
                continue;
            };
            if is_running && seen.leads() && entry.term == seen.now.term {
                Lineage { all: &extensions.configurations, log, initial }.appended(
                    at,
                    entry.term,
                    (index, members),
                    &quorums.sizes,
                    findings,
                );
            }
        }
        let members = quorums.of(at.node);
        if members != before {
            extensions.reads.stopped_using(at, before);
        }
        if covered > 0 {
            findings.observe(Property::MembersFromLog);
        }
        let is_installed = covered > seen.before.commit_index.max(seen.before.last_applied);
        // A configuration may take effect one step after it is applied.
        let index = covered.max(seen.before.last_applied.min(seen.now.last_applied));
        let lineage = Lineage { all: &extensions.configurations, log, initial };
        // `member_changes` checks this in a log without a snapshot.
        let has_truncated =
            seen.change.is_some_and(Change::removed) || self.member_changes.is_truncating(at.node);
        if covered > 0 && members != before && is_running && !has_truncated && !was_truncating {
            lineage.switched(at, seen.before.last_applied, (before, members), findings);
        }
        // A node may persist a snapshot first, and adopt its state and configuration after the fsync.
        // Until then it keeps its own, which it may have adopted in a step that changed nothing else.
        let keeps_own = || members == before || is_running && extensions.configurations.contains(members);
        let is_restoring = seen.now.last_applied.max(seen.now.commit_index) < covered && keeps_own();
        if is_restoring || lineage.allows(at, index, members) || replica.membership().is_none() {
            extensions.misconfigured &= !bit;
        } else if extensions.misconfigured & bit == 0
            && (is_installed || !self.member_changes.is_truncating(at.node))
        {
            extensions.misconfigured |= bit;
            // Without a snapshot, `member_changes` may have reported the same bug more precisely.
            if covered > 0 || !findings.causes().any(|cause| cause.property() == Property::MembersFromLog) {
                lineage.report(at, index, Statement::UsesOtherMembers { members }, findings);
            }
        }
    }
}
