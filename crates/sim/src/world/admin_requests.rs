//! Sends the scenario's admin requests to nodes: leadership transfers, membership changes, disk
//! replacements and snapshots.
//!
//! A membership change addressed to the leader is retried until it completes, because the leader
//! may change. Several membership changes may be pending at once.

use crate::action_reports::{ActionWait, DiskReplacementWait, NoEffect, Origin};
use crate::active_faults::{ActiveFault, FaultKind, NodeFault};
use crate::node::process::InboxEvent;
use crate::node::selection::pick_random_nodes;
use crate::record::request_outcomes::{DiskReplacement, MembershipChangeRequest, PendingMembershipChange};
use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::applied::Applied;
use crate::world::faults::lifetime;
use crate::world::scene::ClusterState;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::draws::Key;
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{Action, AdminRequest, MembershipChange, Target};
use whitewater_scenario::text::nodes_in_mask;

impl<S: System> World<S> {
    /// Sends an admin request to the nodes in the bitmask `nodes`. `recipient` is the unresolved target
    /// from the scenario, such as "the leader". Returns `None` if the request cannot be made yet.
    pub(crate) fn perform_admin_request(
        &mut self,
        nodes: u64,
        recipient: Target,
        request: &AdminRequest,
        key: Key,
    ) -> Option<Applied> {
        let mut applied = Applied::DONE;
        if matches!(request, AdminRequest::Transfer(_) | AdminRequest::Members(_) | AdminRequest::Snapshot) {
            applied = applied.unless(nodes & self.view().live_nodes() == 0, NoEffect::NodeDown);
        }
        match request {
            AdminRequest::Transfer(target) => {
                let recipients = nodes & self.view().live_nodes();
                let is_to_itself =
                    recipients.is_power_of_two() && self.matching_nodes_and_count(*target).0 == recipients;
                applied = applied.unless(is_to_itself, NoEffect::NoTransferTarget);
                self.start_transfers(nodes, *target, key)?;
            }
            AdminRequest::Members(change) => {
                let change =
                    change.map_targets(|target| self.select_nodes(target, key).map(Target::Nodes))?;
                let is_in_effect =
                    self.view().configs_in_use().all(|members| change.apply_to(members) == members);
                applied = applied.unless(is_in_effect, NoEffect::SameMembers);
                applied.no_effect = applied.no_effect.or_else(|| self.reason_not_to_send(nodes, change));
                // A membership change addressed to the leader is retried across elections. One addressed
                // to any other node is sent only once.
                let change_id = match recipient == Target::Leader {
                    true => self.add_retried_change(change, None)?,
                    false => self.record_membership_change(change, false),
                };
                self.for_each_node(nodes, |world, node| world.send_membership_change(node, change_id));
            }
            AdminRequest::ReplaceDisk => self.replace_disks(nodes)?,
            AdminRequest::SwapDisk => {
                applied = self.try_on_each_node(nodes, NoEffect::UnsafeSwap, |world, node| {
                    // Wiping a node whose vote may still count would break even a correct Raft.
                    let is_safe = world.reason_to_delay_wipe(node).is_none();
                    if is_safe {
                        world.restart_with_empty_disk(node);
                    }
                    is_safe
                });
            }
            AdminRequest::Snapshot => self.for_each_node(nodes, |world, node| {
                if world.environment.processes[node.slot()].is_up {
                    world.log_action(Action::Administer(Target::node(node), AdminRequest::Snapshot), None);
                    world.receive(node, InboxEvent::TakeSnapshot);
                }
            }),
        }
        Some(applied)
    }

    /// Asks each of `nodes` to transfer leadership to a random node matching `target_selector`.
    fn start_transfers(&mut self, nodes: u64, target_selector: Target, key: Key) -> Option<()> {
        let (eligible_targets, _) = self.matching_nodes_and_count(target_selector);
        self.for_each_node(nodes, |world, node| {
            // A node is never its own transfer target.
            let target_mask =
                pick_random_nodes(eligible_targets & !node.bit(), 1, key.subkey(u64::from(node.0)));
            if target_mask != 0 && world.environment.processes[node.slot()].is_up {
                let target = NodeId(target_mask.trailing_zeros() as u8);
                // Match earlier responses to their requests first, so that none is counted for this one.
                world.record_admin_responses();
                world.admin_requests.add_transfer(node, target, world.environment.now);
                // Only a transfer from a leader to a live voter can succeed. Remember such a transfer, so
                // that the liveness check can retry it if it does not complete.
                if let Some(term) = world.term_if_leader(node)
                    && target_mask
                        & world.view().live_nodes()
                        & world.membership.committed_configs.members().voters
                        != 0
                {
                    world.admin_requests.unfinished_transfer = Some((target, term));
                }
                world.request_transfer(node, target);
                world.record_admin_responses();
            }
        });
        (eligible_targets != 0).then_some(())
    }

    pub(crate) fn request_transfer(&mut self, node: NodeId, target: NodeId) {
        self.log_action(
            Action::Administer(Target::node(node), AdminRequest::Transfer(Target::node(target))),
            None,
        );
        self.receive(node, InboxEvent::TransferLeadership(target));
    }

    fn term_if_leader(&self, node: NodeId) -> Option<Term> {
        let observation = &self.environment.observations[node.slot()];
        (observation.role == Role::Leader).then_some(observation.term)
    }

    /// Records a requested membership change in the request log, and returns the change's ID.
    fn record_membership_change(&mut self, change: MembershipChange, is_retried: bool) -> u32 {
        let committed_members = self.membership.committed_configs.members();
        // A membership change that is already in effect needs no new configuration entry.
        let is_in_effect = change.apply_to(committed_members) == committed_members;
        self.admin_requests.membership_changes.push(MembershipChangeRequest {
            change,
            retries_until_commit: is_retried,
            origin: Origin::OtherAction,
            last_leader_term: None,
            requested_at: self.environment.now,
            completed_at: is_in_effect.then_some(self.environment.now),
            nodes_yet_to_refuse: 0,
            refused: false,
        });
        self.admin_requests.membership_changes.len() as u32 - 1
    }

    fn send_membership_change(&mut self, node: NodeId, change_id: u32) {
        self.record_admin_responses();
        let change = self.admin_requests.membership_changes[change_id as usize].change;
        if self.configuration_to_request(node, change).is_none() {
            self.admin_requests.membership_changes[change_id as usize].refused = true;
            return;
        }
        self.admin_requests.record_change_sent(node, change_id as usize);
        let term = self.term_if_leader(node);
        let request = &mut self.admin_requests.membership_changes[change_id as usize];
        request.last_leader_term = term.or(request.last_leader_term);
        // A change that could not be requested at first may have become possible.
        if let Some(report) = self.environment.action_reports.of(request.origin) {
            report.no_effect.take_if(|reason| {
                request.retries_until_commit
                    && matches!(reason, NoEffect::UnsupportedChange | NoEffect::NoVoters)
            });
        }
        self.request_membership_change(node, change);
        self.record_admin_responses();
    }

    /// Matches newly reported refusals and aborts to the admin requests sent to the node that took the
    /// last step. Called before and after each request, and after every step while a timeline action
    /// with an ID is pending.
    pub(crate) fn record_admin_responses(&mut self) {
        self.admin_requests.match_responses_to_requests(
            self.current_node,
            self.environment.counters.admin_request_counts,
            self.environment.now,
        );
    }

    /// Explains why an admin request could not be sent. Returns `None` if `action` is of another kind.
    pub(crate) fn admin_request_blocked_reason(&self, action: &Action, key: Key) -> Option<&'static str> {
        if action.is_operator_action() {
            // With suitable targets, only a restart with options can fail.
            let reason = self.select_operator_targets(action, action.target()?, key).err();
            return reason
                .or(Some("the system rejects these options together with those of earlier restarts"));
        }
        let Action::Administer(recipient, request) = action else { return None };
        Some(match self.select_nodes(*recipient, key) {
            None => "no node could take the request",
            Some(_) if !self.admin_targets_exist(action) => "no node matched the role that it names",
            Some(nodes)
                if *request == AdminRequest::ReplaceDisk && self.could_elect_itself_when_empty(nodes) =>
            {
                "the node was once the only voter and could elect itself with an empty disk; use `replace`"
            }
            Some(_) => "it would leave the cluster without voters",
        })
    }

    fn could_elect_itself_when_empty(&self, nodes: u64) -> bool {
        nodes_in_mask(nodes & !self.systems.nodes_with(Ability::ReusesIds))
            .any(|node| self.membership.committed_configs.was_sole_voter(node))
    }

    /// Sends a membership change to the leader, now or as soon as a leader is elected.
    fn request_change_from_leader(
        &mut self,
        change: MembershipChange,
        replacement_index: Option<usize>,
    ) -> Option<()> {
        let change_id = self.add_retried_change(change, replacement_index)?;
        self.view().leader().into_iter().for_each(|leader| self.send_membership_change(leader, change_id));
        Some(())
    }

    /// Starts to replace the disks of `nodes`: each node is removed, wiped, restarted and added again
    /// in its former role. Returns `None` if no voter would remain, or a wiped node could elect itself.
    fn replace_disks(&mut self, nodes: u64) -> Option<()> {
        let members = self.view().current_members();
        if members.voters & !nodes == 0 || self.could_elect_itself_when_empty(nodes) {
            return None;
        }
        for node in nodes_in_mask(nodes) {
            let target = Target::node(node);
            let rejoin_change = match (members.voters & node.bit(), members.learners & node.bit()) {
                (0, 0) => MembershipChange::Remove(target),
                (0, _) => MembershipChange::Learn(target),
                _ => MembershipChange::Add(target),
            };
            let replacement_index = self.admin_requests.disk_replacements.len();
            self.admin_requests.disk_replacements.push(DiskReplacement {
                node,
                rejoin_change,
                stage: DiskReplacementWait::Removal,
                completed: false,
                entry: None,
            });
            self.request_change_from_leader(MembershipChange::Remove(target), Some(replacement_index))?;
        }
        Some(())
    }

    /// What the disk replacement must wait for before `node` can be wiped. `None` if the wipe is safe.
    fn reason_to_delay_wipe(&self, node: NodeId) -> Option<DiskReplacementWait> {
        let committed_configs = &self.membership.committed_configs;
        let includes_node = |members: Membership| members.all_nodes() & node.bit() != 0;
        let has_not_applied_removal = |member: &NodeId| {
            self.environment.observations[member.slot()].last_applied < committed_configs.config_entry_index()
                || includes_node(self.view().membership_of_node(*member))
// A member that is down may have an uncommitted configuration with the node on its disk.
|| !self.environment.processes[member.slot()].is_up
        };
        // A member that has lost its state will never apply the removal, and cannot be elected.
        let working_members =
            committed_configs.members().all_nodes() & !self.environment.lost_state.lost_nodes();
        // Until its removal is committed, the node may be part of a quorum.
        if includes_node(committed_configs.members()) {
            Some(DiskReplacementWait::Removal)
        } else if self.systems.nodes_with(Ability::ReusesIds) & node.bit() != 0 {
            None
        } else if let Some(member) = nodes_in_mask(working_members).find(has_not_applied_removal) {
            Some(DiskReplacementWait::LaggingMember(member))
        } else if self.view().wipe_enables_stale_quorum(node) {
            Some(DiskReplacementWait::StaleQuorumCatchUp)
        } else {
            // Wait for the node's in-flight messages. A leader would take a delayed acknowledgement as
            // proof that the wiped node still has the entries.
            self.cluster_view()
                .flights()
                .iter()
                .any(|message| message.from == node)
                .then_some(DiskReplacementWait::InFlightMessages)
        }
    }

    /// Continues the disk replacements that have waited only for the configuration that was just committed.
    #[cold]
    pub(crate) fn continue_disk_replacements(&mut self) {
        let free_ids = self.systems.nodes_with(Ability::ReusesIds)
            & !self.membership.committed_configs.members().all_nodes();
        for position in 0..self.admin_requests.pending_changes.len() {
            let PendingMembershipChange { change_id, replacement_index, .. } =
                self.admin_requests.pending_changes[position];
            if replacement_index
                .is_some_and(|index| self.admin_requests.disk_replacements[index].node.bit() & free_ids != 0)
            {
                self.schedule_follow_up(0, FollowUp::RetryMembershipChange(change_id));
            }
        }
    }

    /// Records what a disk replacement is waiting for. Returns true if the disk can be swapped now.
    fn prepare_disk_swap(&mut self, replacement_index: usize) -> bool {
        let DiskReplacement { node, entry, .. } = self.admin_requests.disk_replacements[replacement_index];
        let Some(stage) = self.reason_to_delay_wipe(node) else {
            let waits = entry.map(|index| &mut self.environment.action_reports.timeline[index].waits);
            if let Some(waits) = waits
                && let Some((_, ActionWait::Replacement(_, end))) =
                    waits.iter_mut().find(|(other, _)| *other == node)
            {
                *end = Some(self.environment.now);
            }
            return true;
        };
        let origin = entry.map_or(Origin::OtherAction, Origin::Timeline);
        self.environment.action_reports.record_wait(origin, node, ActionWait::Replacement(stage, None));
        self.admin_requests.disk_replacements[replacement_index].stage = stage;
        // Crash the node, so that it stops sending and its in-flight messages can drain.
        if stage == DiskReplacementWait::InFlightMessages && self.environment.processes[node.slot()].is_up {
            self.log_action(Action::Crash(Target::node(node)), None);
            self.crash(node);
            let fault = self.faults.create(FaultKind::Node(NodeFault::Down), node.bit());
            lifetime::begin(self, ActiveFault::part(fault, None));
        }
        false
    }

    /// Restarts a node with an empty, working disk. The action log records `SwapDisk`, which rechecks
    /// safety on replay, instead of a plain wipe. Otherwise shrinking could produce a scenario that
    /// wipes a current member, and even a correct Raft fails that scenario.
    fn restart_with_empty_disk(&mut self, node: NodeId) {
        self.log_action(Action::Administer(Target::node(node), AdminRequest::SwapDisk), None);
        self.wipe_disk(node);
        self.environment.processes[node.slot()].disk.is_corrupted = false;
        self.environment.action_reports.record_effect(Origin::OtherAction, Some(Family::Wipe));
        for condition in [NodeFault::DISK_ERRORS, NodeFault::DiskStall, NodeFault::Down] {
            lifetime::repair(self, condition, node.bit());
        }
    }

    /// Gives a removed node an empty disk, and asks the leader to add the node back in its former role.
    fn swap_disk_and_rejoin(&mut self, replacement_index: usize) {
        let DiskReplacement { node, rejoin_change: rejoin, .. } =
            self.admin_requests.disk_replacements[replacement_index];
        self.restart_with_empty_disk(node);
        self.admin_requests.disk_replacements[replacement_index].stage = DiskReplacementWait::Rejoin;
        // A node that was not a member need not rejoin, so its replacement may already be complete.
        self.admin_requests
            .on_config_committed(self.membership.committed_configs.members(), self.environment.now);
        if !self.admin_requests.disk_replacements[replacement_index].completed {
            self.request_change_from_leader(rejoin, None);
        }
    }

    /// Registers a membership change that is retried until it commits. Returns the change's ID, or
    /// `None` if the change would leave no voters.
    fn add_retried_change(
        &mut self,
        change: MembershipChange,
        replacement_index: Option<usize>,
    ) -> Option<u32> {
        if change.apply_to(self.view().current_members()).voters == 0 {
            return None;
        }
        // Consume the last configuration that a node reported as committed. That report may complete
        // earlier changes, but must not complete the new one.
        let reported_members = self.environment.committed_membership.take();
        self.admin_requests
            .pending_changes
            .retain(|change| change.replacement_index.is_some() || !change.is_reflected_in(reported_members));
        let change_id = self.record_membership_change(change, true);
        self.admin_requests.pending_changes.push(PendingMembershipChange {
            change,
            change_id,
            replacement_index,
        });
        self.schedule_change_retry(change_id);
        Some(change_id)
    }

    /// Why none of the running `nodes` can be asked for `change` now.
    fn reason_not_to_send(&self, nodes: u64, change: MembershipChange) -> Option<NoEffect> {
        let reason_of = |node| match self.configuration_to_request(node, change) {
            None => Some(NoEffect::UnsupportedChange),
            Some(members) => members.to_command().is_none().then_some(NoEffect::NoVoters),
        };
        nodes_in_mask(nodes & self.view().live_nodes()).map(reason_of).min().flatten()
    }

    /// The next configuration for `change` at `node`. `None` if its system does not support the change.
    fn configuration_to_request(&self, node: NodeId, change: MembershipChange) -> Option<Membership> {
        let current_members = self.view().membership_of_node(node);
        self.view().supported_request(node, current_members, change.apply_to(current_members))
    }

    /// Asks `node` to switch to the configuration that results from applying `change` to the node's
    /// current configuration.
    pub(crate) fn request_membership_change(&mut self, node: NodeId, change: MembershipChange) {
        let Some(target_members) = self.configuration_to_request(node, change) else { return };
        let Some(command) =
            target_members.to_command().filter(|_| self.environment.processes[node.slot()].is_up)
        else {
            return;
        };
        let request =
            AdminRequest::Members(MembershipChange::Set(target_members.voters, target_members.learners));
        self.log_action(Action::Administer(Target::node(node), request), None);
        self.receive(node, InboxEvent::ChangeMembership(command));
    }

    fn schedule_change_retry(&mut self, change_id: u32) {
        self.schedule_follow_up(
            self.plan.timing.election_timeout_max,
            FollowUp::RetryMembershipChange(change_id),
        );
    }

    /// Resends a pending membership change to the current leader, or stops retrying if it has
    /// committed.
    pub(crate) fn retry_membership_change(&mut self, change_id: u32) {
        let Some(pending_index) =
            self.admin_requests.pending_changes.iter().position(|change| change.change_id == change_id)
        else {
            return;
        };
        let pending_change = self.admin_requests.pending_changes[pending_index];
        let is_complete = match pending_change.replacement_index {
            Some(replacement_index) => self.recovery.is_none() && self.prepare_disk_swap(replacement_index),
            None => pending_change.is_reflected_in(self.environment.committed_membership),
        };
        // Retries stop when the recovery phase begins. The liveness check retries unfinished changes later.
        if is_complete || self.recovery.is_some() {
            self.admin_requests.pending_changes.remove(pending_index);
            if let Some(replacement_index) =
                pending_change.replacement_index.filter(|_| self.recovery.is_none())
            {
                self.swap_disk_and_rejoin(replacement_index);
            }
            return;
        }
        // Once the node's removal is committed, a disk replacement only waits until the wipe is safe.
        let is_removal_committed = pending_change.replacement_index.is_some()
            && pending_change.is_reflected_in(Some(self.membership.committed_configs.members()));
        if let Some(leader) = self.view().leader().filter(|_| !is_removal_committed) {
            self.send_membership_change(leader, change_id);
        }
        self.schedule_change_retry(change_id);
    }

    /// Returns false if `action` is an admin request that targets a role, such as learner, that no node
    /// currently has.
    pub(crate) fn admin_targets_exist(&self, action: &Action) -> bool {
        let Action::Administer(_, request) = action else { return true };
        let targets = match request {
            AdminRequest::Transfer(target) => vec![*target],
            AdminRequest::Members(change) => change.targets(),
            AdminRequest::Snapshot | AdminRequest::ReplaceDisk | AdminRequest::SwapDisk => Vec::new(),
        };
        targets.into_iter().all(|target| self.matching_nodes_and_count(target).0 != 0)
    }
}
