//! Which nodes a leader can rely on, and how busy they are.

use crate::active_faults::NodeFault;
use crate::options::StandardOption;
use crate::replica::Ability;
use crate::view::ClusterView;
use crate::view::faults::DiskWipe;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

impl ClusterView<'_> {
    /// Returns a bitmask of the nodes that a liveness probe may rely on: nodes that are up, have no
    /// injected fault, and are not missing entries after a disk wipe.
    pub(crate) fn available_nodes(&self) -> u64 {
        self.live_nodes() & self.healthy_nodes() & !self.nodes_wiped_since_term(0)
    }

    /// The available nodes whose links to and from `node` no lasting fault touches. The simulator cannot tell which
    /// messages a system needs to serve a request, so any such fault might block it.
    pub(crate) fn nodes_available_to(&self, node: NodeId) -> u64 {
        let (network, interceptor) = (&self.environment.network, &self.environment.interceptor);
        self.available_nodes()
            & self.nodes_where(|peer| {
                peer == node
                    || network.are_connected(node, peer)
                        && !interceptor.may_affect_link(node, peer)
                        && !interceptor.may_affect_link(peer, node)
            })
    }

    /// Returns true if `node` as leader would have a quorum of available nodes, and no node that others hear has a drifting clock.
    pub(crate) fn can_serve_requests(&self, node: NodeId) -> bool {
        let is_heard = |sender| self.nodes().any(|to| to != sender && self.can_send_any_message(sender, to));
        !nodes_in_mask(self.faults.standing(NodeFault::DRIFT))
            .any(|drifting| drifting == node || is_heard(drifting))
            && self.can_commit_with(node, self.nodes_available_to(node))
    }

    /// The nodes that are available to `leader` and support `ability`.
    pub(crate) fn available_nodes_with(&self, leader: NodeId, ability: Ability) -> u64 {
        self.nodes_available_to(leader)
            & self.nodes_where(|node| self.declarations.has_ability(node, ability))
    }

    /// Returns a bitmask of the healthy nodes whose disks were wiped in `term` or later, and whose logs
    /// are still shorter than before the wipe.
    pub(crate) fn nodes_wiped_since_term(&self, term: Term) -> u64 {
        let still_lacks_entries = |wipe: &&DiskWipe| {
            wipe.term >= term
                && self.environment.processes[wipe.node.slot()].disk.last_index() < wipe.last_index
        };
        self.disk_wipes.iter().filter(still_lacks_entries).fold(0, |mask, wipe| mask | wipe.node.bit())
            & self.healthy_nodes()
    }

    /// Returns a bitmask of the wiped nodes that the leader of `term` need not bring up to date.
    pub(crate) fn followers_lost_to_wipes(&self, leader: NodeId, term: Term) -> u64 {
        if StandardOption::RecoverWiped.is_on(&self.plan.system, leader) {
            return 0;
        }
        // A leader never decreases matchIndex (figure 2), so it need not resend entries to a follower that
        // was wiped during its term. Earlier wipes do not count, because matchIndex starts at 0 each term.
        self.nodes_wiped_since_term(term)
    }

    /// Returns a bitmask of the nodes that must catch up: the healthy members connected to the leader,
    /// and the leader itself. Members are the nodes in the committed configuration or in the leader's,
    /// so a leader cannot exempt a committed member by dropping that member from its own configuration.
    pub(crate) fn required_followers(&self, leader: NodeId) -> u64 {
        let members = self.membership.committed_configs.members().all_nodes()
            | self.membership_of_node(leader).all_nodes();
        // The last recovery stage restarts halted nodes, so a member that is down is no longer exempt.
        let expected_nodes = if self.recovery.is_some_and(|phase| phase.expects_all_nodes) {
            members
        } else {
            members & self.live_nodes()
        };
        expected_nodes & self.healthy_nodes() & self.nodes_connected_to_leader(leader)
    }

    pub(crate) fn is_working_leader(&self, leader: NodeId) -> bool {
        // Until it commits an entry of its own term, a leader cannot know which configuration is committed
        // (§8), and so cannot tell a wiped node whether it is a voter.
        let has_committed_in_term = self.replica(leader).is_some_and(|replica| {
            let state = replica.look();
            replica.term(state.commit_index.min(state.last_index)) == Some(state.term)
        });
        has_committed_in_term
            && self.describe_node_fault(leader).is_none()
            && self.can_commit_with(leader, self.healthy_nodes() & self.live_nodes())
    }

    /// The nodes that can restart: their disks are intact and no permanent fault keeps them down.
    pub(crate) fn recoverable_nodes(&self) -> u64 {
        let crashed_nodes = self.faults.standing(NodeFault::Down) | self.faults.gone_nodes;
        let stopped_outdated_nodes = self.environment.lost_state.started_outdated_nodes & !self.live_nodes();
        self.nodes_where(|node| {
            !self.environment.processes[node.slot()].disk.is_corrupted
                && (crashed_nodes | stopped_outdated_nodes) & node.bit() == 0
        })
    }

    /// Returns true if some node has a heartbeat interval or more of fsyncs queued.
    pub(crate) fn has_queued_work(&self) -> bool {
        self.max_queued_work_time() >= self.plan.timing.heartbeat
    }

    /// Estimates how long the busiest node needs to finish its pending syncs, plus one sync for each
    /// event in its inbox.
    pub(crate) fn max_queued_work_time(&self) -> Nanos {
        let (environment, mean_sync_time) = (&self.environment, self.environment.mean_sync_latency());
        let work_times = nodes_in_mask(self.healthy_nodes() & self.live_nodes()).map(|node| {
            let process = &environment.processes[node.slot()];
            mean_sync_time
                .saturating_mul(process.inbox.len() as u64)
                .saturating_add(process.disk.remaining_sync_time(environment.now))
        });
        work_times.max().unwrap_or(0)
    }
}
