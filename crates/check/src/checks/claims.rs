//! Checks what a node claims about a membership change, transfer, read or snapshot, and holds the checkers
//! that decide it.
//!
//! A node's claims are checked at the end of their step, when its commit index and configuration are visible.

use crate::checkers::membership::acknowledged_changes::{AcknowledgedChanges, DurableEntry};
use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::checkers::membership::configurations::{Configurations, IndexedConfig};
use crate::checkers::pre_vote::pre_vote_quorum::PreVoteQuorum;
use crate::checkers::reads::read_quorum::ReadQuorum;
use crate::checkers::snapshots::SnapshotAssembly;
use crate::checkers::transfer::completed_transfers::{CompletedTransfers, TransferClaim};
use crate::checks::Checks;
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo, Observation, Observe};
use crate::types::{At, Command, NodeId, Term};

/// The checkers that verify a node's claims, and the claims of unfinished steps.
#[derive(Clone, Debug, Default)]
pub(super) struct ClaimCheckers {
    pub(super) changes: AcknowledgedChanges,
    pub(super) reads: ReadQuorum,
    pub(super) assemblies: Vec<SnapshotAssembly>,
    pub(super) configurations: Configurations,
    pub(super) transfers: CompletedTransfers,
    pub(super) pre_votes: PreVoteQuorum,
    pending_claims: Vec<(At, Claim)>,
    /// Whether any checker needs [`Checks::delivered`].
    pub(super) tracks_messages: bool,
    /// The nodes that are configured for ReadIndex, and for leases, as sets.
    pub(super) read_index: u64,
    pub(super) leases: u64,
    /// The nodes whose wrong configuration has been reported, as a set.
    pub(super) misconfigured: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Claim {
    Change(Membership, DurableEntry),
    Transfer(NodeId, TransferClaim),
    Read { command: Command, has_lease: bool },
    FollowerRead(Command),
    Snapshot(IndexedConfig),
}

impl ClaimCheckers {
    pub(super) fn reset(&mut self, nodes: usize) {
        self.changes.reset();
        self.reads.reset(nodes);
        self.assemblies.resize_with(nodes, SnapshotAssembly::default);
        self.assemblies.iter_mut().for_each(SnapshotAssembly::clear);
        self.configurations.reset();
        self.transfers.reset(nodes);
        self.pre_votes.reset(nodes);
        self.pending_claims.clear();
        (self.tracks_messages, self.read_index, self.leases, self.misconfigured) = (false, 0, 0, 0);
    }

    /// Returns true if no log has shown a configuration entry. The system may store them in its own format.
    pub(super) fn has_opaque_configurations(&self) -> bool {
        self.configurations.is_empty()
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.assemblies[node.slot()].clear();
        self.transfers.on_crash(node);
        self.pre_votes.on_crash(node);
        self.pending_claims.retain(|(at, _)| at.node != node);
    }

    #[inline(never)]
    pub(super) fn on_send_named(&mut self, at: At, to: NodeId, kind: Kind) {
        match kind.standard_name() {
            "PreVote" => self.pre_votes.on_request(at),
            "TimeoutNow" => self.reads.sent_timeout_now(at, to),
            _ => {}
        }
    }

    #[inline(never)]
    pub(super) fn on_receive_named(&mut self, at: At, from: NodeId, info: &MessageInfo, term: Term) {
        match info.kind.standard_name() {
            "PreVoteReply" => self.pre_votes.on_reply(at, from, info, term),
            "TimeoutNow" => self.pre_votes.mark_transfer_target(at.node),
            _ => {}
        }
    }

    #[inline(never)]
    fn on_deliver(&mut self, at: At, from: NodeId, sent_in: u32, info: &MessageInfo) {
        self.reads.on_receive(at, from, sent_in);
        // A new leader can be heard before the step of its election ends, or crash in that step.
        if self.transfers.has_pending()
            && (matches!(info.kind, Kind::AppendEntries | Kind::InstallSnapshot)
                || info.kind.standard_name() == "Heartbeat")
        {
            self.transfers.record_leader(from, info.term);
        }
        // A snapshot without a chunk number is whole, so stored chunks must not make it look incomplete.
        if info.kind == Kind::InstallSnapshot
            && info.entries == 0
            && self.assemblies[at.node.slot()].has_chunks()
        {
            self.assemblies[at.node.slot()].received_unnumbered(info.prev_log_index);
        }
    }
}

impl Checks {
    /// Like [`Checks::received`], for a message that is known to have been sent in step `sent_in`.
    #[inline]
    pub fn delivered(&mut self, at: At, from: NodeId, sent_in: u32, info: &MessageInfo) {
        self.received(at, from, info);
        if self.claim_checks.tracks_messages {
            self.claim_checks.on_deliver(at, from, sent_in, info);
        }
    }

    pub(super) fn defer_claim(&mut self, at: At, claim: Claim) {
        self.claim_checks.pending_claims.push((at, claim));
        self.features.mark_pending(at.node);
    }

    /// Checks the claims of a step that has ended.
    #[inline(never)]
    pub(super) fn check_claims(
        &mut self,
        node: NodeId,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
    ) {
        let Self { claim_checks, quorums, findings, .. } = self;
        let config_history = |log| ConfigHistory {
            configurations: &claim_checks.configurations,
            log,
            initial: quorums.initial,
        };
        for (at, claim) in claim_checks.pending_claims.extract_if(.., |(at, _)| at.node == node) {
            match claim {
                Claim::Change(members, durable) => {
                    // A system that stores configurations in its own format shows only the one that it uses.
                    let is_opaque = claim_checks.configurations.is_empty()
                        && replica.membership().is_none_or(|used| used != quorums.initial);
                    if quorums.is_dynamic && !is_opaque {
                        let committed = config_history(self.commits.log());
                        claim_checks.changes.on_acknowledge(
                            at,
                            (members, durable),
                            &committed,
                            quorums,
                            findings,
                        );
                    }
                }
                Claim::Transfer(to, claim) => claim_checks.transfers.on_end(at, to, claim, state, findings),
                Claim::Read { command, has_lease } => {
                    // Only a strict lease has known rules. Other lease reads are checked for freshness alone.
                    if let Some(read) =
                        self.history.get(command).filter(|_| !has_lease || replica.has_strict_lease())
                    {
                        claim_checks.reads.check_leader_read(at, &read, quorums, has_lease, findings);
                    }
                }
                Claim::FollowerRead(command) => {
                    if let Some(read) = self.history.get(command) {
                        claim_checks.reads.check_follower_read(at, &read, quorums, findings);
                    }
                }
                Claim::Snapshot(config) => {
                    // Without membership changes, a snapshot need not store a configuration.
                    if quorums.is_dynamic {
                        config_history(self.commits.log()).check_snapshot(at, config, findings);
                    }
                }
            }
        }
    }
}
