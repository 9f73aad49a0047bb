//! Sends the scenario's admin requests to nodes.
//!
//! A membership change addressed to the leader is retried until it completes, because the leader may change.
//! Several changes may be pending at once.

use crate::node::disk::DiskCondition;
use crate::node::process::Input;
use crate::replica::System;
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::targets::draw_nodes;
use crate::world::requests::{ChangeRequest, Replacement, ReplacementStage};
use crate::world::scene::ClusterState;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::draws::Key;
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{Action, AdminRequest, MembershipChange, Target};
use whitewater_scenario::text::nodes_in_mask;

/// A membership change that the administrator retries until it commits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingChange {
    change: MembershipChange,
    /// The position of the change in `AdminRequestLog::changes`.
    change_id: u32,
    /// For the removal that starts a disk replacement, its position in `AdminRequestLog::replacements`.
    replacement: Option<usize>,
}

impl PendingChange {
    /// Returns true if the committed membership `members` already reflects the change.
    fn is_done(&self, members: Option<Membership>) -> bool {
        members.is_some_and(|members| self.change.apply_to(members) == members)
    }
}

impl<S: System> World<S> {
    /// Sends an admin request to `nodes`. `recipient` is the target as written in the action. Returns
    /// `None` if the request cannot be made now.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the plan of a world has no annotations")]
    pub(crate) fn perform_admin_request(
        &mut self,
        nodes: u64,
        recipient: Target,
        request: &AdminRequest,
        key: Key,
    ) -> Option<FollowUp> {
        match request {
            AdminRequest::Transfer(to) => self.start_transfers(nodes, *to, key)?,
            AdminRequest::Members(change) => {
                let change =
                    change.map_targets(|target| self.select_nodes(target, key).map(Target::Nodes))?;
                // A change addressed to the leader is retried across elections. Other targets get one attempt.
                let change_id = match recipient == Target::Leader {
                    true => self.add_pending_change(change, None)?,
                    false => self.add_change(change, false),
                };
                self.for_each_node(nodes, |world, node| world.send_change(node, change_id));
            }
            AdminRequest::ReplaceDisk => self.replace_disks(nodes)?,
            AdminRequest::SwapDisk => self.for_each_node(nodes, |world, node| {
                // Wiping a node whose vote may still count would break even a correct Raft.
                if world.wipe_obstacle(node).is_none() {
                    world.install_disk(node);
                }
            }),
            AdminRequest::Snapshot => self.for_each_node(nodes, |world, node| {
                if world.environment.processes[node.slot()].up {
                    world.log_action(Action::Administer(Target::node(node), AdminRequest::Snapshot), None);
                    world.receive(node, Input::Snapshot);
                }
            }),
            _ => return None,
        }
        Some(FollowUp::Nothing)
    }

    /// Asks each of `nodes` to transfer leadership to a random node matching `to`.
    fn start_transfers(&mut self, nodes: u64, to: Target, key: Key) -> Option<()> {
        let (targets, _) = self.candidates_for(to);
        self.for_each_node(nodes, |world, node| {
            // A node is never its own transfer target.
            let chosen = draw_nodes(targets & !node.bit(), 1, key.subkey(u64::from(node.0)));
            if chosen != 0 && world.environment.processes[node.slot()].up {
                let target = NodeId(chosen.trailing_zeros() as u8);
                // Attribute earlier responses first, so that they are not mistaken for responses to this request.
                world.record_admin_responses();
                world.requests.add_transfer(node, target, world.environment.now);
                // Only a transfer from a leader to a live voter could succeed, so only that one is probed later.
                if let Some(term) = world.term_led_by(node)
                    && chosen & world.live_nodes() & world.membership.committed.members().voters != 0
                {
                    world.requests.unfinished_transfer = Some((target, term));
                }
                world.request_transfer(node, target);
                world.record_admin_responses();
            }
        });
        (targets != 0).then_some(())
    }

    pub(crate) fn request_transfer(&mut self, node: NodeId, target: NodeId) {
        self.log_action(
            Action::Administer(Target::node(node), AdminRequest::Transfer(Target::node(target))),
            None,
        );
        self.receive(node, Input::Transfer(target));
    }

    fn term_led_by(&self, node: NodeId) -> Option<Term> {
        let observation = &self.environment.observations[node.slot()];
        (observation.role == Role::Leader).then_some(observation.term)
    }

    /// Records a requested change, and returns its number.
    fn add_change(&mut self, change: MembershipChange, is_retried: bool) -> u32 {
        let committed = self.membership.committed.members();
        // A change that is already in effect needs no new configuration entry.
        let completed = change.apply_to(committed) == committed;
        self.requests.changes.push(ChangeRequest {
            change,
            is_retried,
            term: None,
            completed,
            awaiting_nodes: 0,
            refused: false,
        });
        self.requests.changes.len() as u32 - 1
    }

    fn send_change(&mut self, node: NodeId, change_id: u32) {
        self.record_admin_responses();
        self.requests.await_response(node, change_id as usize);
        let term = self.term_led_by(node);
        let request = &mut self.requests.changes[change_id as usize];
        request.term = term.or(request.term);
        let change = request.change;
        self.request_change(node, change);
        self.record_admin_responses();
    }

    /// Attributes new refusals and aborts to the node of the last step. Called around each request, and after
    /// every step while a request with an ID is pending.
    pub(crate) fn record_admin_responses(&mut self) {
        self.requests.attribute_responses(
            self.current_node,
            self.environment.counters.admin_counts,
            self.environment.now,
        );
    }

    /// Why an admin action could not run just now. `None` for other actions.
    pub(crate) fn admin_obstacle(&self, action: &Action, key: Key) -> Option<&'static str> {
        let Action::Administer(recipient, request) = action else { return None };
        Some(match self.select_nodes(*recipient, key) {
            None => "no node could take the request",
            Some(_) if !self.has_admin_targets(action) => "no node matched the role that it names",
            Some(nodes) if *request == AdminRequest::ReplaceDisk && self.includes_sole_voter(nodes) => {
                "the node was once the only voter and could elect itself with an empty disk; use `replace`"
            }
            Some(_) => "it would leave the cluster without voters",
        })
    }

    fn includes_sole_voter(&self, nodes: u64) -> bool {
        nodes_in_mask(nodes).any(|node| self.membership.committed.was_sole_voter(node))
    }

    /// Requests a change from the leader, now or as soon as there is one.
    fn request_from_leader(&mut self, change: MembershipChange, replacement: Option<usize>) -> Option<()> {
        let change_id = self.add_pending_change(change, replacement)?;
        self.leader().into_iter().for_each(|leader| self.send_change(leader, change_id));
        Some(())
    }

    /// Starts to replace the disks of `nodes`: each is removed, wiped, restarted and added again in its
    /// former role. Returns `None` if no voter would remain, or an empty node could elect itself.
    fn replace_disks(&mut self, nodes: u64) -> Option<()> {
        let members = self.current_members();
        if members.voters & !nodes == 0 || self.includes_sole_voter(nodes) {
            return None;
        }
        for node in nodes_in_mask(nodes) {
            let target = Target::node(node);
            let rejoin = match (members.voters & node.bit(), members.learners & node.bit()) {
                (0, 0) => MembershipChange::Remove(target),
                (0, _) => MembershipChange::Learn(target),
                _ => MembershipChange::Add(target),
            };
            let position = self.requests.replacements.len();
            self.requests.replacements.push(Replacement {
                node,
                rejoin,
                stage: ReplacementStage::Removing,
                completed: false,
            });
            self.request_from_leader(MembershipChange::Remove(target), Some(position))?;
        }
        Some(())
    }

    /// The reason why wiping `node` is not yet safe, if any.
    fn wipe_obstacle(&self, node: NodeId) -> Option<ReplacementStage> {
        let committed = &self.membership.committed;
        let includes = |members: Membership| members.all_nodes() & node.bit() != 0;
        let lags = |member: &NodeId| {
            self.environment.observations[member.slot()].last_applied < committed.members_index()
                || includes(self.membership_at(*member))
        };
        // Until its removal is committed, the node may be part of a quorum.
        if includes(committed.members()) {
            Some(ReplacementStage::Removing)
        } else if let Some(member) = nodes_in_mask(committed.members().all_nodes()).find(lags) {
            Some(ReplacementStage::AwaitingMember(member))
        } else if self.wipe_revives_old_quorum(node) {
            Some(ReplacementStage::AwaitingOldQuorum)
        } else {
            // A leader would credit a late acknowledgement from the old disk to the empty one.
            self.view()
                .flights()
                .iter()
                .any(|message| message.from == node)
                .then_some(ReplacementStage::Draining)
        }
    }

    /// Updates the stage of a replacement. Returns true if the disk can be swapped now.
    fn prepare_swap(&mut self, position: usize) -> bool {
        let node = self.requests.replacements[position].node;
        let Some(stage) = self.wipe_obstacle(node) else { return true };
        self.requests.replacements[position].stage = stage;
        // Stop the node, or it could keep sending and its messages would never drain.
        if stage == ReplacementStage::Draining && self.environment.processes[node.slot()].up {
            self.log_action(Action::Crash(Target::node(node)), None);
            self.crash(node);
        }
        false
    }

    /// Restarts a node with an empty, working disk. It is recorded as a guarded action, so that shrinking
    /// cannot turn it into the wipe of a member, which breaks a correct Raft too.
    fn install_disk(&mut self, node: NodeId) {
        self.log_action(Action::Administer(Target::node(node), AdminRequest::SwapDisk), None);
        self.wipe(node);
        self.environment.processes[node.slot()].disk.damaged = false;
        self.set_disk_condition(node, DiskCondition::Healthy);
        self.unstall_disk(node);
        self.environment.counters.faults += 1;
        self.environment.counters.faults_by_kind[Family::Wipe as usize] += 1;
        self.restart(node.bit());
    }

    /// Gives a removed node a new disk, and requests its former role.
    fn swap_disk(&mut self, position: usize) {
        let Replacement { node, rejoin, .. } = self.requests.replacements[position];
        self.install_disk(node);
        self.requests.replacements[position].stage = ReplacementStage::Rejoining;
        // A node that was not a member has no role to regain, so it may be complete already.
        self.requests.on_config_committed(self.membership.committed.members());
        if !self.requests.replacements[position].completed {
            self.request_from_leader(rejoin, None);
        }
    }

    /// Registers a change to retry until it commits. Returns `None` if it would leave no voters.
    fn add_pending_change(&mut self, change: MembershipChange, replacement: Option<usize>) -> Option<u32> {
        if change.apply_to(self.current_members()).voters == 0 {
            return None;
        }
        // A report from before this request must not complete it, so it is used once and cleared.
        let committed = self.environment.committed_membership.take();
        self.membership
            .pending_changes
            .retain(|pending| pending.replacement.is_some() || !pending.is_done(committed));
        let change_id = self.add_change(change, true);
        self.membership.pending_changes.push(PendingChange { change, change_id, replacement });
        self.schedule_change_retry(change_id);
        Some(change_id)
    }

    /// Requests from `node` the membership that results from applying `change` to its current one.
    pub(crate) fn request_change(&mut self, node: NodeId, change: MembershipChange) {
        let desired = change.apply_to(self.membership_at(node));
        let Some(command) = desired.to_command().filter(|_| self.environment.processes[node.slot()].up)
        else {
            return;
        };
        let request = AdminRequest::Members(MembershipChange::Set(desired.voters, desired.learners));
        self.log_action(Action::Administer(Target::node(node), request), None);
        self.receive(node, Input::Change(command));
    }

    fn schedule_change_retry(&mut self, change_id: u32) {
        self.schedule_follow_up(self.plan.timing.election_timeout_max, FollowUp::RetryChange(change_id));
    }

    /// Retries a pending change at the current leader, or completes it if it is done.
    pub(crate) fn retry_change(&mut self, change_id: u32) {
        let Some(index) =
            self.membership.pending_changes.iter().position(|pending| pending.change_id == change_id)
        else {
            return;
        };
        let pending = self.membership.pending_changes[index];
        let is_done = match pending.replacement {
            Some(position) => self.recovery.is_none() && self.prepare_swap(position),
            None => pending.is_done(self.environment.committed_membership),
        };
        // The administrator stops when recovery begins. A probe retries unfinished changes later.
        if is_done || self.recovery.is_some() {
            self.membership.pending_changes.remove(index);
            if let Some(position) = pending.replacement.filter(|_| self.recovery.is_none()) {
                self.swap_disk(position);
            }
            return;
        }
        // Once the removal is committed, a replacement only waits until the wipe is safe.
        let awaits_propagation =
            pending.replacement.is_some() && pending.is_done(Some(self.membership.committed.members()));
        if let Some(leader) = self.leader().filter(|_| !awaits_propagation) {
            self.send_change(leader, change_id);
        }
        self.schedule_change_retry(change_id);
    }

    /// Returns false if `action` is an admin request that names a role which no node has yet.
    pub(crate) fn has_admin_targets(&self, action: &Action) -> bool {
        let Action::Administer(_, request) = action else { return true };
        let targets = match request {
            AdminRequest::Transfer(to) => vec![*to],
            AdminRequest::Members(change) => change.targets(),
            AdminRequest::Snapshot | _ => Vec::new(),
        };
        targets.into_iter().all(|target| self.candidates_for(target).0 != 0)
    }
}
