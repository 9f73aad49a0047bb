//! Checks that a membership change which a node reported as complete is committed, and stays
//! durable on a quorum (thesis §4.1).

use crate::checkers::commit_durability::nodes_with_durable_prefix;
use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::Membership;
use crate::property::Property;
use crate::state::commits::CommittedLog;
use crate::state::logs::TrackedLog;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Index, NodeId};

/// Tracks requested membership changes, and checks that acknowledged ones are committed and
/// durable.
#[derive(Clone, Debug, Default)]
pub(crate) struct MembershipAckChecker {
    /// One for each configuration that a node was asked for, and has not acknowledged since.
    change_requests: Vec<ChangeRequest>,
    /// The acknowledged membership change with the highest log index. If that entry is durable, so are
    /// all earlier entries.
    highest_ack: Option<(Index, Evidence)>,
}

#[derive(Clone, Copy, Debug)]
struct ChangeRequest {
    node: NodeId,
    members: Membership,
    /// The node's lastApplied at the latest such request.
    last_applied: Index,
    /// The index of the cluster's committed configuration at the first one, which an acknowledgement may still answer.
    config_index: Index,
}

/// The index of a configuration entry, and a bitmask of the nodes on which the entry is durable.
/// The default value means that there is no such entry.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConfigDurability {
    pub(crate) index: Index,
    pub(crate) durable_nodes: u64,
}

impl MembershipAckChecker {
    pub(crate) fn reset(&mut self) {
        self.change_requests.clear();
        self.highest_ack = None;
    }

    pub(crate) fn on_request(
        &mut self,
        node: NodeId,
        members: Membership,
        last_applied: Index,
        config_index: Index,
    ) {
        // A retry replaces the earlier request.
        let config_index =
            self.take_request(node, members).map_or(config_index, |earlier| earlier.config_index);
        self.change_requests.push(ChangeRequest { node, members, last_applied, config_index });
    }

    fn take_request(&mut self, node: NodeId, members: Membership) -> Option<ChangeRequest> {
        let position = self
            .change_requests
            .iter()
            .position(|request| (request.node, request.members) == (node, members))?;
        Some(self.change_requests.swap_remove(position))
    }

    /// Checks an acknowledged membership change. `durability` describes the matching configuration entry
    /// at the time of the acknowledgement. `is_confirmed` says that the node claims to know of all earlier changes.
    pub(crate) fn on_acknowledge(
        &mut self,
        at: At,
        (members, durability): (Membership, ConfigDurability),
        is_confirmed: bool,
        committed_configs: &ConfigHistory<'_>,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        violations.mark_checked(Property::AcknowledgedMeansKept);
        violations.mark_exercised(OptionalCheck::AcknowledgedChanges);
        // Ignore older entries with the same configuration that were superseded before the request.
        let since = self.take_request(at.node, members).map_or(0, |request| {
            request.last_applied.max(if is_confirmed { request.config_index } else { 0 })
        });
        let ack_evidence = Evidence::new(at, Statement::AcknowledgedMembers { members });
        if let Some((index, _)) = committed_configs.configs_since(since).find(|config| config.1 == members) {
            // Use the durability at the time of the acknowledgement, because the node may have synced the
            // entry later in the same step. The initial configuration (index 0) has no entry to lose.
            let is_durable = |index| {
                index == 0
                    || index <= durability.index && quorums.is_quorum_in_any_config(durability.durable_nodes)
            };
            if !committed_configs
                .configs_since(since)
                .any(|config| config.1 == members && is_durable(config.0))
            {
                let (durable_count, voter_count) = quorums.count_voters(if index == durability.index {
                    durability.durable_nodes
                } else {
                    0
                });
                violations.report(Property::AcknowledgedMeansKept, at, || {
                    vec![
                        ack_evidence,
                        Evidence::new(
                            at,
                            Statement::DurableOn { index, disks: durable_count, nodes: voter_count },
                        ),
                    ]
                });
            }
            // Only the highest acknowledged entry is rechecked later, because it covers all earlier entries.
            if index > self.highest_ack.map_or(0, |highest_ack| highest_ack.0) {
                self.highest_ack = Some((index, ack_evidence));
            }
            return;
        }
        // The acknowledged configuration is not in the committed log.
        let (index, members) = committed_configs.config_at(Index::MAX);
        violations.report(Property::AcknowledgedMeansKept, at, || {
            vec![ack_evidence, Evidence::new(at, Statement::CommittedMembers { members, index })]
        });
    }

    /// Checks that the latest acknowledged membership change is still durable on a quorum.
    pub(crate) fn check_durable(
        &self,
        at: At,
        logs: &[TrackedLog],
        commits: &CommittedLog,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        let Some((index, ack_evidence)) = self.highest_ack else { return };
        let durable_nodes = commits
            .hash_at(index)
            .map_or(0, |prefix_hash| nodes_with_durable_prefix(logs, index, prefix_hash));
        if !quorums.is_still_durable(durable_nodes) {
            let (durable_count, voter_count) = quorums.count_voters(durable_nodes);
            violations.report(Property::AcknowledgedMeansKept, at, || {
                vec![
                    ack_evidence,
                    Evidence::new(
                        at,
                        Statement::DurableOn { index, disks: durable_count, nodes: voter_count },
                    ),
                ]
            });
        }
    }
}
