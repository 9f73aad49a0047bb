//! A liveness probe that checks that a leader answers a read, and that a follower or learner either
//! answers or rejects a read.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::clients::Request;
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::controls::Controls;
use crate::recovery::probes::attempt::start_attempt_if_due;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

#[derive(Clone, Copy, Debug)]
pub(super) struct ReadProbe {
    node: NodeId,
    request: Option<Request>,
}

impl Recovery {
    /// Returns a probe that retries a read, if a member among `nodes` left its last read unanswered in term
    /// `min_term` or later.
    pub(super) fn read_probe_if_needed(
        &self,
        view: &ClusterView<'_>,
        nodes: u64,
        min_term: Term,
        current_term: Term,
    ) -> Option<ReadProbe> {
        let available_members = view.membership.committed_configs.members().all_nodes() & nodes;
        let request_tracker = &view.environment.clients.request_tracker;
        // Deposed leaders routinely drop pending reads, so a leader's read counts only in the current term.
        let has_unanswered_read = |node: &NodeId| {
            request_tracker.unanswered_read(*node).is_some_and(|read| match read.received_as_leader {
                true => read.term >= current_term,
                false => read.term >= min_term && !self.allows(view, Allowance::SilentFollower(*node)),
            })
        };
        Some(ReadProbe { node: nodes_in_mask(available_members).find(has_unanswered_read)?, request: None })
    }

    pub(super) fn poll_read_probe(
        &mut self,
        cluster: &mut dyn Controls,
        probe: &mut ReadProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let node = probe.node;
        let view = &cluster.view();
        let members = view.membership.committed_configs.members();
        let is_member = members.all_nodes() & node.bit() != 0;
        // The probe passes if the node has responded, or was removed from the cluster and need not respond.
        let may_be_silent = view.leader() != Some(node) && self.allows(view, Allowance::SilentFollower(node));
        if !is_member
            || may_be_silent
            || view.environment.clients.request_tracker.unanswered_read(node).is_none()
        {
            return ProbeStatus::Finished;
        }
        if attempts.has_expired(view.environment.now) {
            let role = if members.learners & node.bit() == 0 { "follower" } else { "learner" };
            let failure_text = match view.leader() == Some(node) {
                true => format!("leader {node} is connected to a healthy quorum, but did not answer"),
                false => format!("{role} {node} is up and connected, but neither answered nor rejected"),
            };
            let detail = format!("{failure_text} the read in {} attempts", attempts.attempt_count);
            let unresponsive_role = if view.leader() == Some(node) { "leader" } else { role };
            return attempts.timeout_failure(
                Stall::Read,
                node,
                &format!("{unresponsive_role} is silent"),
                &detail,
            );
        }
        if start_attempt_if_due(cluster, attempts).is_some() {
            // Every attempt resends the same read, so a late response to an earlier attempt also counts.
            probe.request = Some(cluster.send_read(node, probe.request));
        }
        ProbeStatus::Pending
    }
}
