//! `stop` and `kill`: a process ends, but its machine stays up.

use crate::action_reports::ActionWait;
use crate::active_faults::NodeFault;
use crate::clients::Response;
use crate::node::process::{InboxEvent, Shutdown};
use crate::node::selection::pick_random_nodes;
use crate::record::periods::{FaultEffect, FaultKey};
use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::applied::Applied;
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::text::nodes_in_mask;

impl<S: System> World<S> {
    pub(super) fn kill(&mut self, nodes: u64, duration: Option<Nanos>) -> Applied {
        self.log_action(Action::Kill(Target::Nodes(nodes)), duration);
        self.bring_down(nodes, |world, node| {
            world.environment.note_fault(FaultKey::Crash(node), node.bit(), FaultEffect::Kill);
            world.exit(node);
        })
    }

    /// Stops `nodes` gracefully. A leader first transfers leadership to a node that stays, if its system can.
    pub(super) fn stop(&mut self, nodes: u64, duration: Option<Nanos>, key: Key) -> Applied {
        self.log_action(Action::Stop(Target::Nodes(nodes)), duration);
        self.bring_down(nodes, |world, node| {
            world.environment.note_fault(FaultKey::Crash(node), node.bit(), FaultEffect::Stop);
            let system = world.systems.for_node(node);
            let transfers = system.abilities().contains(&Ability::Transfer)
                && system.effective_option("transfer_on_stop") != Some(0)
                && world.environment.observations[node.slot()].role == Role::Leader;
            let is_connected = |peer: NodeId| {
                world.environment.network.are_connected(node, peer)
                    && !world.environment.interceptor.blocks_all_messages(node, peer)
            };
            let candidates = world.view().current_members().voters
                & world.view().live_nodes()
                & !nodes
                & world.view().nodes_where(is_connected);
            match nodes_in_mask(pick_random_nodes(candidates, 1, key)).next().filter(|_| transfers) {
                None => world.exit(node),
                Some(target) => {
                    let process = &mut world.environment.processes[node.slot()];
                    process.shutdown = Shutdown::Stopping;
                    let deadline =
                        world.environment.now.saturating_add(world.plan.timing.election_timeout_max);
                    let poll = FollowUp::PollTransfer(node, process.incarnation, deadline);
                    world.schedule_follow_up(world.plan.timing.heartbeat, poll);
                    world.receive(node, InboxEvent::TransferLeadership(target));
                }
            }
        })
    }

    /// Ends a stopping process if another node leads or it has waited until `deadline`. Like etcd, it looks once per heartbeat.
    pub(super) fn poll_transfer(&mut self, node: NodeId, incarnation: u32, deadline: Nanos) {
        let process = &self.environment.processes[node.slot()];
        // It has crashed or restarted meanwhile.
        if process.shutdown != Shutdown::Stopping || process.incarnation != incarnation {
            return;
        }
        if self.view().leader().is_some_and(|leader| leader != node) || self.environment.now >= deadline {
            let wait = ActionWait::Handover(self.environment.now);
            if let Some(stop) =
                self.faults.on_node(NodeFault::Down, node).filter(|fault| fault.is_exit).last()
            {
                self.environment.action_reports.record_wait(stop.origin, node, wait);
            }
            self.exit(node);
        } else {
            self.schedule_follow_up(
                self.plan.timing.heartbeat,
                FollowUp::PollTransfer(node, incarnation, deadline),
            );
        }
    }

    pub(super) fn exit(&mut self, node: NodeId) {
        self.environment.processes[node.slot()].shutdown = Shutdown::Exited;
        self.environment.clients.exited_nodes |= node.bit();
        self.crash(node);
        // The clients that were waiting see their connections close.
        for command in self.environment.clients.commands_pending_at(node) {
            self.environment.send_response(node, command, Response::Redirect(None));
        }
    }
}
