//! `acknowledged_means_kept` (§5.3): an operation that was acknowledged to a client is, and stays,
//! durable on a quorum of disks. The disks of crashed nodes count too.
//!
//! The checker tracks only the highest acknowledged index, because the log prefix hash at that
//! index covers all earlier entries. The disks are checked whenever entries may have been lost: at
//! a crash, when a disk is wiped, and in the audit (the full comparison of all logs).

use crate::checkers::commit_durability::nodes_with_durable_prefix;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::commits::CommittedLog;
use crate::state::logs::TrackedLog;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Command, Index};

/// Checks that the highest log index acknowledged to a client stays durable on a quorum.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientAckChecker {
    highest_ack: Option<ClientAck>,
}

#[derive(Clone, Copy, Debug)]
struct ClientAck {
    index: Index,
    command: Command,
    at: At,
}

impl ClientAckChecker {
    pub(crate) fn reset(&mut self) {
        self.highest_ack = None;
    }

    /// Records that a client received a successful response, which implies that the log is committed up
    /// to `index`.
    #[inline]
    pub(crate) fn on_response(&mut self, at: At, command: Command, index: Index) {
        if self.highest_ack.is_none_or(|ack| index > ack.index) {
            self.highest_ack = Some(ClientAck { index, command, at });
        }
    }

    /// Checks that the highest acknowledged entry is durable on a quorum.
    pub(crate) fn check_durable(
        &self,
        at: At,
        logs: &[TrackedLog],
        commits: &CommittedLog,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        // A read of the initial state (index 0) depends on no entry.
        let Some(ack) = self.highest_ack.filter(|ack| ack.index > 0) else { return };
        violations.mark_checked(Property::AcknowledgedMeansKept);
        let node_bit_if_durable =
            |(node, log): (usize, &TrackedLog)| u64::from(log.has_durable_index(ack.index)) << node;
        let (is_durable, durable_nodes) = match commits.hash_at(ack.index) {
            Some(prefix_hash) => {
                let durable_nodes = nodes_with_durable_prefix(logs, ack.index, prefix_hash);
                (quorums.is_still_durable(durable_nodes), durable_nodes)
            }
            // No node has reported this index as committed, so the expected prefix hash is unknown.
            // Only the length of each durable log can be checked.
            None => {
                let durable_nodes = logs.iter().enumerate().map(node_bit_if_durable).sum();
                (quorums.is_quorum_in_any_config(durable_nodes), durable_nodes)
            }
        };
        if is_durable {
            return;
        }
        violations.report(Property::AcknowledgedMeansKept, at, || {
            let ClientAck { index, command, at: acked_at } = ack;
            let response_statement = Statement::AnsweredAsOf { command, index };
            let (durable_count, voter_count) = quorums.count_voters(durable_nodes);
            let durability_statement =
                Statement::DurableOn { index, disks: durable_count, nodes: voter_count };
            vec![Evidence::new(acked_at, response_statement), Evidence::new(at, durability_statement)]
        });
    }
}
