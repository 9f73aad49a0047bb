//! Checks that are deferred to the end of a step: acknowledged membership changes, reported
//! leadership transfer outcomes, served reads, snapshot configurations, votes and AppendEntries.
//!
//! These checks need the node's log, commit index and configuration, which are visible only once the
//! step ends.

use crate::checkers::figure_2::{prev_log_index, up_to_date_vote};
use crate::checkers::membership::acknowledged_changes::{ConfigDurability, MembershipAckChecker};
use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::checkers::membership::configurations::{ConfigEntries, IndexedConfig};
use crate::checkers::pre_vote::pre_vote_quorum::PreVoteQuorumChecker;
use crate::checkers::reads::read_quorum::ReadQuorumChecker;
use crate::checkers::snapshots::SnapshotAssembly;
use crate::checkers::transfer::completed_transfers::{ReportedTransferOutcome, TransferOutcomeChecker};
use crate::checks::Checks;
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::types::{At, Command, Index, NodeId, Term};

/// The checkers for membership changes, transfers, reads, snapshots and pre-votes, with the checks
/// that wait for the end of a step.
#[derive(Clone, Debug, Default)]
pub(super) struct DeferredCheckers {
    pub(super) membership_acks: MembershipAckChecker,
    pub(super) read_quorum: ReadQuorumChecker,
    pub(super) snapshot_assemblies: Vec<SnapshotAssembly>,
    pub(super) config_entries: ConfigEntries,
    /// For each node, the last configuration that it adopted before it knew of the commit. Kept across restarts.
    pub(super) early_configs: Vec<Option<IndexedConfig>>,
    pub(super) transfers: TransferOutcomeChecker,
    pub(super) pre_vote_quorum: PreVoteQuorumChecker,
    pending_checks: Vec<(At, DeferredCheck)>,
    /// Whether any checker needs the message deliveries that are passed to [`Checks::on_deliver`].
    pub(super) tracks_deliveries: bool,
    /// Bitmasks of the nodes that are configured for ReadIndex reads and for lease reads, respectively.
    pub(super) read_index_nodes: u64,
    pub(super) lease_nodes: u64,
    /// A bitmask of the nodes that have already been reported for using a wrong configuration.
    pub(super) misconfigured_nodes: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum DeferredCheck {
    MembershipAck(Membership, ConfigDurability),
    TransferOutcome(NodeId, ReportedTransferOutcome),
    LeaderRead {
        command: Command,
        has_lease: bool,
    },
    FollowerRead(Command),
    SnapshotConfig(IndexedConfig),
    /// A vote for this candidate, in this term.
    Vote(NodeId, Term),
    PrevLogIndex(NodeId, MessageInfo),
}

impl DeferredCheckers {
    pub(super) fn reset(&mut self, node_count: usize) {
        self.membership_acks.reset();
        self.read_quorum.reset(node_count);
        self.snapshot_assemblies.resize_with(node_count, SnapshotAssembly::default);
        self.snapshot_assemblies.iter_mut().for_each(SnapshotAssembly::clear);
        self.config_entries.reset();
        self.early_configs.clear();
        self.early_configs.resize(node_count, None);
        self.transfers.reset(node_count);
        self.pre_vote_quorum.reset(node_count);
        self.pending_checks.clear();
        (self.tracks_deliveries, self.read_index_nodes, self.lease_nodes, self.misconfigured_nodes) =
            (false, 0, 0, 0);
    }

    /// Returns true if no configuration entry has been recognised in any log. The system under test may
    /// then encode configurations in its own format.
    pub(super) fn has_opaque_config_entries(&self) -> bool {
        self.config_entries.is_empty()
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.snapshot_assemblies[node.slot()].clear();
        self.transfers.on_crash(node);
        self.pre_vote_quorum.on_crash(node);
        self.pending_checks.retain(|(at, _)| at.node != node);
    }

    #[inline(never)]
    pub(super) fn on_send_nonstandard_message(&mut self, at: At, to: NodeId, kind: Kind) {
        match kind.standard_name() {
            "PreVote" => self.pre_vote_quorum.on_request(at),
            "TimeoutNow" => self.read_quorum.on_send_timeout_now(at, to),
            _ => {}
        }
    }

    #[inline(never)]
    pub(super) fn on_receive_nonstandard_message(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        term: Term,
    ) {
        match info.kind.standard_name() {
            "PreVoteReply" => self.pre_vote_quorum.on_reply(at, from, info, term),
            "TimeoutNow" => self.pre_vote_quorum.mark_transfer_target(at.node),
            _ => {}
        }
    }

    #[inline(never)]
    fn on_deliver(&mut self, at: At, from: NodeId, send_step: u32, info: &MessageInfo) {
        self.read_quorum.on_receive(at, from, send_step);
        // Infer leadership from the message itself. A new leader's messages can arrive before the step in
        // which it was elected ends, and the leader may crash before that step is observed.
        if self.transfers.has_pending_transfers()
            && (matches!(info.kind, Kind::AppendEntries | Kind::InstallSnapshot)
                || info.kind.standard_name() == "Heartbeat")
        {
            self.transfers.record_leader(from, info.term);
        }
        // An InstallSnapshot without a chunk number carries the whole snapshot. Record that, so that chunks
        // stored earlier do not make the snapshot look incomplete.
        if info.kind == Kind::InstallSnapshot
            && info.entries == 0
            && self.snapshot_assemblies[at.node.slot()].has_chunks()
        {
            self.snapshot_assemblies[at.node.slot()].on_unchunked_snapshot(info.prev_log_index);
        }
    }
}

impl Checks {
    /// Like [`Checks::on_receive`], for a message that is known to have been sent in step `send_step`.
    #[inline]
    pub fn on_deliver(&mut self, at: At, from: NodeId, send_step: u32, info: &MessageInfo) {
        self.on_receive(at, from, info);
        if self.deferred.tracks_deliveries {
            self.deferred.on_deliver(at, from, send_step, info);
        }
    }

    pub(super) fn defer_check(&mut self, at: At, check: DeferredCheck) {
        self.deferred.pending_checks.push((at, check));
        self.election_features.schedule_deferred_checks(at.node);
    }

    /// Runs the checks that were deferred until the end of the node's step.
    #[inline(never)]
    pub(super) fn run_deferred_checks(
        &mut self,
        node: NodeId,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
    ) {
        let Self { deferred, quorums, violations, .. } = self;
        let config_history = |log| ConfigHistory {
            configurations: &deferred.config_entries,
            log,
            initial_config: quorums.initial_config,
            wiped_nodes: quorums.wiped_nodes,
        };
        for (at, check) in deferred.pending_checks.extract_if(.., |(at, _)| at.node == node) {
            match check {
                DeferredCheck::MembershipAck(members, durability) => {
                    // If the system encodes configuration entries in its own format, only the node's active
                    // configuration is visible, and the acknowledgement cannot be checked against the log.
                    let has_opaque_configs = deferred.config_entries.is_empty()
                        && replica
                            .membership()
                            .is_none_or(|active_config| active_config != quorums.initial_config);
                    if quorums.has_dynamic_membership && !has_opaque_configs {
                        let committed_configs = config_history(self.commits.prefix_hashes());
                        deferred.membership_acks.on_acknowledge(
                            at,
                            (members, durability),
                            replica.confirms_unchanged_members(),
                            &committed_configs,
                            quorums,
                            violations,
                        );
                    }
                }
                DeferredCheck::TransferOutcome(to, outcome) => {
                    deferred.transfers.on_transfer_end(at, to, outcome, state, violations)
                }
                DeferredCheck::LeaderRead { command, has_lease } => {
                    // Only leases that follow thesis §6.4.1 exactly can be checked for expiry. Other lease reads
                    // are checked only for staleness.
                    if let Some(read) =
                        self.history.get(command).filter(|_| !has_lease || replica.has_strict_lease())
                    {
                        deferred.read_quorum.check_leader_read(at, &read, quorums, has_lease, violations);
                    }
                }
                DeferredCheck::FollowerRead(command) => {
                    if let Some(read) = self.history.get(command) {
                        deferred.read_quorum.check_follower_read(at, &read, quorums, violations);
                    }
                }
                DeferredCheck::SnapshotConfig(config) => {
                    // Without membership changes, a snapshot need not store a configuration.
                    if quorums.has_dynamic_membership {
                        config_history(self.commits.prefix_hashes()).check_snapshot(at, config, violations);
                    }
                }
                DeferredCheck::Vote(candidate, term) => {
                    let candidacy = &self.nodes.last_observed[candidate.slot()];
                    let log_end = |node: NodeId, index: Index| {
                        let prefix_hash = self.logs[node.slot()].in_memory.hash_at(index)?;
                        let last_term =
                            if index == 0 { 0 } else { self.log_matching.entry(index, prefix_hash)?.term };
                        Some((last_term, index))
                    };
                    // A leader of this term or a later one may have changed either log since the vote was decided.
                    if (candidacy.state.role, candidacy.state.term, state.term)
                        == (Role::Candidate, term, term)
                        && self.election_safety.leader_of(term).is_none()
                        && let Some(voter_log) = log_end(node, self.logs[node.slot()].shared_index())
                        && let Some(candidate_log) = log_end(candidate, candidacy.state.last_index)
                    {
                        up_to_date_vote::check_vote(at, voter_log, candidacy.at, candidate_log, violations);
                    }
                }
                DeferredCheck::PrevLogIndex(to, info) => {
                    prev_log_index::check_request(at, to, &info, state, violations)
                }
            }
        }
    }
}
