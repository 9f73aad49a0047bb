//! What operators do to nodes: backups, restores, wipes, upgrades, and restarts with other options.
//!
//! `environment::lost_state` states what a system that detects lost state must do afterwards, and
//! `monitors::lost_nodes` how the recovery phase treats such nodes.

use crate::active_faults::NodeFault;
use crate::node::selection::pick_random_nodes;
use crate::record::decoded::restored_disk_detail;
use crate::record::periods::FaultEffect;
use crate::record::trace::{DiskState, RecordKind};
use crate::replica::{Ability, System};
use crate::view::faults::DiskWipe;
use crate::world::World;
use crate::world::faults::lifetime;
use crate::world::systems::detection_for;
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::{Action, CrashMode, LossDetection, Release, Target};
use whitewater_scenario::text::nodes_in_mask;

impl<S: System> World<S> {
    /// Selects the nodes of `target` on which an operator action is possible, or says why there is none.
    pub(crate) fn select_operator_targets(
        &self,
        action: &Action,
        target: Target,
        key: Key,
    ) -> Result<u64, &'static str> {
        let (matching_nodes, count) = self.matching_nodes_and_count(target);
        let possible_nodes =
            matching_nodes & self.view().nodes_where(|node| self.obstacle_to(action, node).is_none());
        match pick_random_nodes(possible_nodes, count, key) {
            0 => Err(nodes_in_mask(matching_nodes)
                .find_map(|node| self.obstacle_to(action, node))
                .unwrap_or("no node matched its target")),
            nodes => Ok(nodes),
        }
    }

    /// Says why an operator action is not possible on `node` now.
    fn obstacle_to(&self, action: &Action, node: NodeId) -> Option<&'static str> {
        let lost_state = &self.environment.lost_state;
        let is_detected = self.nodes_detecting(action) & node.bit() != 0;
        if !is_detected
            && detection_for(action).is_some_and(|(_, detection)| detection != LossDetection::NotRequired)
        {
            return Some("the node does not declare that it detects this loss of state");
        }
        #[expect(clippy::wildcard_enum_match_arm, reason = "other actions are always possible")]
        match action {
            Action::Backup(_) if !self.environment.has_intact_disk(node) => {
                Some("the disk was empty, damaged or outdated")
            }
            Action::Restore(..) if lost_state.backup_of(node).is_none() => Some("the node had no backup"),
            Action::Restore(..) if lost_state.outdated_nodes & node.bit() != 0 => {
                Some("the disk was already outdated")
            }
            Action::Restore(..) if is_detected && self.may_be_quorum_by_itself(node) => {
                Some("the node could be a quorum by itself, so no peer could reveal the loss")
            }
            Action::Upgrade(_, release) if self.systems.release_of(node) == Some(*release) => {
                Some("the node was already on that release")
            }
            _ => None,
        }
    }

    /// The nodes that declare that they detect the loss of state that `action` causes.
    pub(crate) fn nodes_detecting(&self, action: &Action) -> u64 {
        detection_for(action).map_or(0, |(ability, _)| self.systems.nodes_with(ability))
    }

    /// Returns true if `action` has `if_detected`, and no node declares the detection.
    pub(crate) fn is_skipped_as_undetected(&self, action: &Action) -> bool {
        matches!(detection_for(action), Some((_, LossDetection::SkipIfMissing)))
            && self.nodes_detecting(action) == 0
    }

    /// Returns true if `node` alone is a quorum of a configuration that it could use after a restore.
    fn may_be_quorum_by_itself(&self, node: NodeId) -> bool {
        let backup_log =
            self.environment.lost_state.backup_of(node).into_iter().flat_map(|backup| &backup.image.log);
        let committed_configs = &self.membership.committed_configs;
        let mut configs = backup_log
            .filter_map(|entry| Membership::from_command(entry.command?))
            .chain([committed_configs.members()]);
        committed_configs.was_sole_voter(node)
            || configs.any(|members| self.membership.quorum_sizes.is_election_quorum(members, node.bit()))
    }

    /// Returns true if every configuration in use would still have a quorum with intact state after
    /// `nodes` lost theirs.
    pub(crate) fn keeps_quorums_without(&self, nodes: u64) -> bool {
        let damaged_nodes =
            self.view().nodes_where(|node| self.environment.processes[node.slot()].disk.is_corrupted);
        let lost_nodes = nodes
            | damaged_nodes
            | self.environment.lost_state.lost_nodes()
            | self.environment.empty_replacements();
        self.view()
            .configs_in_use()
            .all(|members| self.membership.quorum_sizes.can_elect_and_commit(members, !lost_nodes))
    }

    /// Records that the disk of the stopped `node` is about to be wiped. `is_detected` says whether the
    /// node declares that it detects this.
    pub(super) fn track_wipe(&mut self, node: NodeId, is_detected: bool) {
        let was_lost = self.environment.lost_state.lost_nodes() & node.bit() != 0;
        if !is_detected && !self.environment.lost_state.is_tracking() {
            return;
        }
        let committed_config = self.membership.committed_configs.members();
        let is_member = self.view().configs_in_use().any(|members| members.all_nodes() & node.bit() != 0);
        let environment = &mut self.environment;
        let at = environment.current_step_of(node);
        let record = environment.lost_state_record(node);
        (record.wiped_at, record.in_contact_since) = (at, None);
        record.backup.iter_mut().for_each(|backup| backup.predates_wipe = true);
        environment.end_revealing_messages(node);
        environment.lost_state.forget_loss(node);
        if !is_detected {
            return;
        }
        if (committed_config.voters | committed_config.outgoing) & node.bit() != 0 {
            environment.lost_state.wiped_voters |= node.bit();
        } else if is_member {
            environment.lost_state.wiped_learners |= node.bit();
        }
        // The checkers already hold the last intact disk of a lost node.
        if environment.checks_enabled && !was_lost {
            environment.checks.on_detectable_loss(node);
        }
    }

    /// Crashes `node` and puts its backup in place of its disk.
    pub(crate) fn restore_backup(&mut self, node: NodeId) {
        // Unsynced writes would be overwritten at once, unless the scenario counts every write as durable.
        if self.environment.crash_mode != CrashMode::All {
            self.environment.processes[node.slot()].disk.discard_unsynced();
        }
        self.crash(node);
        let is_detected = self.systems.nodes_with(Ability::DetectsOutdatedDisk) & node.bit() != 0;
        let environment = &mut self.environment;
        let Some(backup) = environment.lost_state.backup_of(node) else { return };
        let is_outdated =
            backup.predates_wipe || environment.lost_state.changed_since_backup & node.bit() != 0;
        // Nothing that Raft relies on is lost, so there is nothing to detect: this is an ordinary crash.
        if is_detected && !is_outdated {
            return;
        }
        let (image, checker_state) = (backup.image.clone(), backup.checker_state.clone());
        environment.end_revealing_messages(node);
        environment.lost_state.forget_loss(node);
        let disk = &mut environment.processes[node.slot()].disk;
        if is_detected {
            environment.lost_state.outdated_nodes |= node.bit();
        } else {
            // As after a wipe, a leader need not resend the entries that the node had acknowledged.
            self.nemesis.disk_wipes.push(DiskWipe {
                node,
                term: disk.hard_state().term,
                last_index: disk.last_index(),
                is_restore: true,
            });
        }
        disk.restore(image);
        let detail = restored_disk_detail(disk.hard_state().term, disk.last_index());
        environment.note_instant_fault(node.bit(), FaultEffect::Restore);
        environment.trace_node_event(node, RecordKind::Disk(DiskState::Wiped), detail);
        if environment.checks_enabled {
            if is_detected {
                environment.checks.on_detectable_loss(node);
            }
            environment.checks.on_backup_restored(environment.current_step_of(node), &checker_state);
        }
    }

    /// Restarts `nodes` with changed system options, and on `release` if that is set. Returns `None`, and changes nothing,
    /// if the system rejects the options that would result for one of them.
    pub(crate) fn restart_changed(
        &mut self,
        nodes: u64,
        options: &BTreeMap<String, u64>,
        release: Option<Release>,
    ) -> Option<()> {
        let reconfigure =
            |node| Some((node, self.systems.for_restart(&self.plan, node, options, release).ok()?));
        let systems: Vec<(NodeId, S)> = nodes_in_mask(nodes).map(reconfigure).collect::<Option<_>>()?;
        for (node, system) in systems {
            self.crash(node);
            self.systems.replace(node, system);
            if let Some(release) = release {
                let at = At { time: self.environment.now, step: self.environment.step_count, node };
                self.systems
                    .releases
                    .as_mut()
                    .expect("an upgrade has two releases")
                    .record_change(at, release);
            }
            for (name, value) in options {
                // The liveness check and the read checks look options up in the plan.
                self.plan.system.options.insert(format!("{node}.{name}"), *value);
                if self.environment.node_log.is_some() {
                    self.environment.record_node_log_line(node, &format!("option {name} is now {value}"));
                }
            }
            self.environment.checks.on_options_changed(node);
        }
        self.environment.configure_read_checks(&self.plan);
        self.environment.lost_state.detecting_nodes = self.systems.detecting_nodes();
        lifetime::repair(self, NodeFault::Down, nodes);
        Some(())
    }
}
