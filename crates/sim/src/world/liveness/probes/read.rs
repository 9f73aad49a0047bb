//! Checks that a leader answers a read, and that a follower or learner answers or rejects one.

use super::attempt::{Attempts, ProbeStatus};
use crate::clients::Request;
use crate::record::trace::RecordKind;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

#[derive(Clone, Copy, Debug)]
pub(super) struct ReadProbe {
    node: NodeId,
    request: Option<Request>,
}

impl<S: System> World<S> {
    /// A probe for a member that left its last read unanswered in the term `since` or later.
    pub(super) fn read_probe(&self, since: Term, current: Term) -> Option<ReadProbe> {
        let members = self.membership.committed.members().all_nodes() & self.available_nodes();
        let reads = &self.environment.clients.reads;
        // Deposed leaders routinely drop their pending reads.
        let is_suspect = |node: &NodeId| {
            reads
                .unanswered(*node)
                .is_some_and(|read| read.term >= if read.at_leader { current } else { since })
        };
        Some(ReadProbe { node: nodes_in_mask(members).find(is_suspect)?, request: None })
    }

    pub(super) fn poll_read(&mut self, probe: &mut ReadProbe, attempts: &mut Attempts) -> ProbeStatus {
        let node = probe.node;
        let members = self.membership.committed.members();
        let is_member = members.all_nodes() & node.bit() != 0;
        // A node that has been removed from the cluster owes no response.
        if !is_member || self.environment.clients.reads.unanswered(node).is_none() {
            return ProbeStatus::Finished;
        }
        if attempts.has_expired(self.environment.now) {
            let role = if members.learners & node.bit() == 0 { "follower" } else { "learner" };
            let failure = match self.leader() == Some(node) {
                true => format!("leader {node} is connected to a healthy quorum, but did not answer"),
                false => format!("{role} {node} is up and connected, but neither answered nor rejected"),
            };
            let detail = format!("{failure} the read in {} attempts", attempts.count);
            let silent_role = if self.leader() == Some(node) { "leader" } else { role };
            return attempts.failed(Stall::Read, node, &format!("{silent_role} is silent"), &detail);
        }
        if self.next_attempt(attempts).is_some() {
            let environment = &mut self.environment;
            if let Some(request) = probe.request {
                environment.record_client(RecordKind::AskedAgain, node, request.command);
            }
            // Every attempt resends the same read, so a late response to an earlier one counts too.
            let request = *probe.request.get_or_insert_with(|| {
                let operation =
                    environment.clients.start_read_probe(node, environment.now, &environment.keys);
                environment.invoke(&operation);
                operation.request
            });
            environment.send_request(request);
        }
        ProbeStatus::Pending
    }
}
