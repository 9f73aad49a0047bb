//! Checks that leadership can be transferred to an up-to-date voter (thesis §3.10).

use super::attempt::{Attempts, ProbeStatus, describe_responses};
use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// A leader may abort a transfer after an election timeout, so this many round trips must fit into one.
const ROUND_TRIPS: Nanos = 3;

#[derive(Clone, Copy, Debug)]
pub(super) struct TransferProbe {
    target: NodeId,
    /// The run's count of refused transfers at the start of the probe, and at the last attempt.
    refused_before: u64,
    refused: u64,
}

impl<S: System> World<S> {
    /// A probe if the last transfer that could have completed did not, in the term `since` or later.
    pub(super) fn transfer_probe(&mut self, since: Term, leader: NodeId) -> Option<TransferProbe> {
        let (target, _) = self.requests.unfinished_transfer.filter(|(_, term)| *term >= since)?;
        let duration = self.environment.mean_round_trip().saturating_mul(ROUND_TRIPS);
        // On a network this slow, even a correct leader would abort every transfer.
        let is_feasible = duration <= self.plan.timing.election_timeout_min;
        let target = self.transfer_target(leader, target.0).filter(|_| is_feasible)?;
        // Cleared so that the transfer is probed only once.
        self.requests.unfinished_transfer = None;
        let refused = self.environment.counters.admin_counts.transfers.refused;
        Some(TransferProbe { target, refused_before: refused, refused })
    }

    /// The first voter, counting cyclically from `first`, to which `leader` can transfer.
    fn transfer_target(&self, leader: NodeId, first: u8) -> Option<NodeId> {
        let capable_nodes = self.available_with(Ability::Transfer);
        let targets = capable_nodes & self.membership.committed.members().voters & !leader.bit();
        nodes_in_mask(targets)
            // The wrapping subtraction sorts nodes below `first` last.
            .min_by_key(|node| node.0.wrapping_sub(first))
            .filter(|_| capable_nodes & leader.bit() != 0)
    }

    pub(super) fn poll_transfer(
        &mut self,
        probe: &mut TransferProbe,
        attempts: &mut Attempts,
    ) -> ProbeStatus {
        if self.leader() == Some(probe.target) {
            return ProbeStatus::Finished;
        }
        let refused = self.environment.counters.admin_counts.transfers.refused;
        if attempts.has_expired(self.environment.now) {
            let detail = format!(
                "voter {} is up and connected, but did not become leader ({} requests, {} refused)",
                probe.target,
                attempts.count,
                refused - probe.refused_before
            );
            let response_summary = describe_responses(refused - probe.refused_before, attempts.count);
            return attempts.failed(Stall::Transfer, probe.target, response_summary, &detail);
        }
        if let Some(leader) = self.next_attempt(attempts) {
            // A system may rule out particular targets, for example by priority.
            let first = probe.target.0 + u8::from(refused > probe.refused);
            let Some(target) = self.transfer_target(leader, first) else {
                self.probes.omit(Stall::Transfer);
                return ProbeStatus::Finished;
            };
            (probe.target, probe.refused) = (target, refused);
            self.request_transfer(leader, target);
        }
        ProbeStatus::Pending
    }
}
