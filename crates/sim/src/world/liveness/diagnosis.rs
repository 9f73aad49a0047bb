//! Describes a liveness stall, both as a sentence for the user and as causes: short, stable strings
//! that identify what is stuck.
//!
//! Users list causes as known failures in their project files, so changing the text of a cause is a
//! breaking change. A cause names no node, number, scenario or stage, so that one bug produces few
//! distinct causes.

use crate::replica::System;
use crate::world::World;
use crate::world::liveness::delivery_times::MessageClass;
use crate::world::liveness::health::format_node_set;
use crate::world::liveness::recovery::RecoveryResult;
use crate::world::liveness::stage::RecoveryStage;
use crate::world::liveness::stall::Stall;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::observe::Observe;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// A stall is diagnosed from the last 1/N of the recovery stage, when transient effects are over.
/// This constant is N.
const DIAGNOSIS_WINDOW_DIVISOR: Nanos = 4;

impl<S: System> World<S> {
    /// Returns the liveness violation, if the cluster stalled. The violation's text says how long the
    /// check waited, what blocked recovery, and which quorum was available.
    pub(crate) fn liveness_violation(&self) -> Option<Finding> {
        let recovery = self.recovery.filter(|recovery| recovery.outcome == Some(RecoveryResult::Stalled))?;
        // If the simulator's retry of an unfinished request (a probe) failed, report that failure instead.
        if let Some(probe_failure) = &self.probes.failure {
            return Some(probe_failure.finding.clone());
        }
        let at = recovery.stage_start;
        let wait_duration_text = format_duration(self.environment.now - at.time);
        let text = format!(
            "{} within {wait_duration_text}: {}, {}",
            Stall::Recovery.title(),
            self.describe_stall(),
            self.describe_healthy_quorum()
        );
        Some(Finding { property: Property::Progress, at, facts: vec![Fact::new(at, text)] })
    }

    fn describe_healthy_quorum(&self) -> String {
        let healthy_nodes = self.healthy_nodes();
        let halted_nodes = healthy_nodes & !self.live_nodes();
        if halted_nodes != 0 {
            return format!("and {} halted without an injected fault", format_node_set(halted_nodes));
        }
        let quorum_nodes = if self.describe_remaining_faults().is_empty() {
            healthy_nodes
        } else {
            self.largest_connected_quorum(healthy_nodes)
        };
        match (quorum_nodes.count_ones(), self.stable_leader_with_quorum()) {
            (_, Some(leader)) if quorum_nodes & leader.bit() == 0 => {
                format!("although {leader} is connected to a healthy quorum")
            }
            (2.., _) if self.leader().is_some_and(|leader| quorum_nodes & leader.bit() == 0) => {
                format!("although {} are up and could elect another leader", format_node_set(quorum_nodes))
            }
            (1, _) => format!("although {} is up", format_node_set(quorum_nodes)),
            _ => format!("although {} are up and connected", format_node_set(quorum_nodes)),
        }
    }

    /// Describes what the stalled cluster failed to do: elect a leader, commit, or catch up.
    pub(crate) fn describe_stall(&self) -> String {
        let stage = self.recovery_stage();
        let Some(leader) = self.leader() else {
            let client_load_text =
                if stage == Some(RecoveryStage::UnderLoad) { " while clients keep writing" } else { "" };
            let was_elected = self.recovery.is_some_and(|recovery| {
                self.environment.counters.last_election_at > recovery.stage_start.time
            });
            let symptom = if was_elected { "no elected leader lasts" } else { "there is no leader" };
            return format!("{symptom}{client_load_text}");
        };
        let lag_text = match self.lagging_nodes(leader) {
            0 => "the nodes are never all idle at the same time".to_owned(),
            lagging_nodes => format!("{} did not catch up", format_node_set(lagging_nodes)),
        };
        match (stage, self.has_met_commit_requirement()) {
            (Some(RecoveryStage::UnderLoad), _) => {
                let state = &self.environment.observations[leader.slot()];
                let verb = if state.last_applied < state.commit_index { "applies" } else { "commits" };
                format!("leader {leader} {verb} nothing while clients keep writing")
            }
            (Some(RecoveryStage::Idle), false)
                if self.environment.counters.last_commit_at > self.diagnosis_window_start() =>
            {
                let observation = &self.environment.observations[leader.slot()];
                format!(
                    "idle leader {leader} commits too slowly ({} of {} entries)",
                    observation.commit_index, observation.last_index
                )
            }
            (Some(RecoveryStage::Idle), false) => {
                format!("idle leader {leader} does not commit its last entries")
            }
            (Some(RecoveryStage::Idle), true) if self.lagging_nodes(leader) == leader.bit() => {
                format!("idle leader {leader} does not apply its last entries")
            }
            (Some(RecoveryStage::Idle), true) if self.is_silent(leader) => format!(
                "leader {leader} is idle and silent (if by design, declare `hibernates`) but {lag_text}"
            ),
            (Some(RecoveryStage::Idle), true) => format!("leader {leader} is idle but {lag_text}"),
            (_, false) => format!("leader {leader} does not complete new requests"),
            (_, true) => format!("leader {leader} completes new requests but {lag_text}"),
        }
    }

    /// The virtual time at which the last quarter of the current recovery stage began.
    fn diagnosis_window_start(&self) -> Nanos {
        let (now, stage_start_time) =
            (self.environment.now, self.recovery.map_or(0, |recovery| recovery.stage_start.time));
        now - (now - stage_start_time) / DIAGNOSIS_WINDOW_DIVISOR
    }

    /// Returns the causes of a liveness stall. Nodes that are stuck in different ways get separate
    /// causes, so that a known bug cannot hide a new one.
    pub(crate) fn stall_causes(&self) -> Vec<String> {
        if let Some(probe_failure) = &self.probes.failure {
            return vec![probe_failure.cause.clone()];
        }
        let window_start = self.diagnosis_window_start();
        let single_cause = |text: &str| vec![text.to_owned()];
        // Check cluster-wide problems first, because they make every follower look stuck.
        if self.healthy_nodes() & !self.live_nodes() != 0 {
            return single_cause("node halts without a fault");
        }
        if self.environment.counters.last_election_at > window_start {
            return single_cause("leaders keep changing");
        }
        let Some(leader) = self.leader() else { return vec![self.election_stall_cause(window_start)] };
        let last_index = |node: NodeId| self.environment.observations[node.slot()].last_index;
        let lagging_nodes =
            self.required_followers(leader) & self.nodes_where(|node| last_index(node) < last_index(leader));
        let stuck_nodes = match self.has_met_commit_requirement() {
            true => self.lagging_nodes(leader),
            // The leader committed recently, so which followers block the next commit depends on timing.
            // Blame every follower whose log is shorter than the leader's instead.
            false if self.environment.counters.last_commit_at > window_start && lagging_nodes != 0 => {
                lagging_nodes
            }
            false => match self.followers_blocking_commit(leader) {
                Ok(followers) => followers,
                Err(cause) => return single_cause(cause),
            },
        };
        if stuck_nodes == 0 {
            return single_cause("nodes are never idle at the same time");
        }
        // If the leader has not applied its own log, blame the leader rather than its followers.
        if stuck_nodes & leader.bit() != 0 {
            return single_cause(
                self.followers_blocking_commit(leader)
                    .err()
                    .unwrap_or("leader does not commit its last entries"),
            );
        }
        nodes_in_mask(stuck_nodes).map(|node| self.follower_stall_cause(leader, node, window_start)).collect()
    }

    /// Returns the symptom strings that earlier releases used to list this stall as a known failure.
    /// The caller appends the scenario's name.
    pub(crate) fn legacy_stall_symptoms(&self) -> Vec<&'static str> {
        const REQUESTS_SYMPTOM: &str = "requests do not complete";
        const CATCH_UP_SYMPTOM: &str = "node does not catch up";
        if let Some(probe_failure) = &self.probes.failure {
            return vec![Stall::from_finding(&probe_failure.finding).title()];
        }
        match self.leader() {
            _ if self.healthy_nodes() & !self.live_nodes() != 0 => vec!["node halted"],
            None => vec!["no leader"],
            // Earlier releases chose between these symptoms by whether the simulator's test write completed.
            // The `UnderLoad` and `Idle` stages send no test write, so return both symptoms.
            Some(_)
                if matches!(self.recovery_stage(), Some(RecoveryStage::UnderLoad | RecoveryStage::Idle)) =>
            {
                vec![REQUESTS_SYMPTOM, CATCH_UP_SYMPTOM]
            }
            Some(_) if !self.has_met_commit_requirement() => vec![REQUESTS_SYMPTOM],
            Some(leader) if self.lagging_nodes(leader) != 0 => vec![CATCH_UP_SYMPTOM],
            Some(_) => vec!["nodes are never idle"],
        }
    }

    /// The index of the first uncommitted entry from the leader's own term.
    pub(super) fn next_index_to_commit(&self, leader: NodeId) -> Option<Index> {
        let observation = &self.environment.observations[leader.slot()];
        // A leader commits only entries of its own term by counting replicas (§5.4.2).
        (observation.commit_index + 1..=observation.last_index)
            .find(|index| self.term_at(leader, *index) == Some(observation.term))
    }

    /// Returns a bitmask of the followers that lack the entry that `leader` must commit next. If the
    /// leader itself is at fault, returns an error with the stall cause.
    pub(super) fn followers_blocking_commit(&self, leader: NodeId) -> Result<u64, &'static str> {
        let observation = &self.environment.observations[leader.slot()];
        if observation.last_applied < observation.commit_index {
            return Err("leader does not apply committed entries");
        }
        let Some(next_index) = self.next_index_to_commit(leader) else {
            return Err("leader does not append writes, or does not answer them");
        };
        let followers = self.required_followers(leader);
        let nodes_with_entry =
            followers & self.nodes_where(|node| self.term_at(node, next_index) == Some(observation.term));
        // Replication is not the obstacle if a quorum, or every reachable follower, has the entry.
        if self.can_commit_with(leader, nodes_with_entry) || followers == nodes_with_entry {
            return Err("leader does not commit an entry that a quorum has");
        }
        Ok(followers & !nodes_with_entry)
    }

    /// Builds the stall cause for one follower: what the follower lacks, what the leader sends, and how
    /// the follower replies.
    fn follower_stall_cause(&self, leader: NodeId, node: NodeId, window_start: Nanos) -> String {
        let (observation, leader_observation) =
            (&self.environment.observations[node.slot()], &self.environment.observations[leader.slot()]);
        let leader_snapshot_index =
            self.replicas[leader.slot()].as_ref().map_or(0, |replica| replica.snapshot().0);
        let term_at_follower_last_index = |node_id| self.term_at(node_id, observation.last_index);
        // Report only the first follower state that applies, so the order of the branches matters.
        let follower_state = if observation.last_applied < observation.commit_index {
            return "follower does not apply committed entries".to_owned();
        } else if observation.term > leader_observation.term {
            "is in a later term"
        } else if observation.last_index < leader_snapshot_index {
            "is behind the leader's snapshot"
        } else if term_at_follower_last_index(node) != term_at_follower_last_index(leader) {
            "has conflicting entries"
        } else if observation.last_index < leader_observation.last_index {
            if observation.last_index == leader_snapshot_index && leader_snapshot_index > 0 {
                "stops at the leader's snapshot"
            } else {
                "lacks entries"
            }
        } else {
            "does not learn the commit index"
        };
        let leader_has_sent =
            |class| self.delivery_times.any_delivered_after(window_start, leader.bit(), node.bit(), &[class]);
        let sent_text =
            match (leader_has_sent(MessageClass::AppendWithEntries), leader_has_sent(MessageClass::Snapshot))
            {
                (true, true) => "entries and snapshots",
                (true, false) => "entries",
                (false, true) => "snapshots",
                (false, false)
                    if leader_has_sent(MessageClass::Heartbeat) || leader_has_sent(MessageClass::Other) =>
                {
                    "no entries"
                }
                (false, false) => return format!("follower {follower_state}; leader sends nothing"),
            };
        let follower_has_replied_with =
            |class| self.delivery_times.any_delivered_after(window_start, node.bit(), leader.bit(), &[class]);
        let reply_text = match (
            follower_has_replied_with(MessageClass::AppendRejected),
            follower_has_replied_with(MessageClass::AppendAccepted)
                || follower_has_replied_with(MessageClass::Other),
        ) {
            // Report a rejection even if the follower also accepted messages, because it may accept
            // heartbeats while rejecting entries.
            (true, _) => "rejects",
            (false, true) => "accepts",
            (false, false) => "is silent",
        };
        format!("follower {follower_state}; leader sends {sent_text}; follower {reply_text}")
    }

    /// Builds the stall cause for a cluster without a leader, from how voters respond to the candidates
    /// that could win an election.
    fn election_stall_cause(&self, window_start: Nanos) -> String {
        let healthy_nodes = self.healthy_nodes();
        // Refusing a candidate with an outdated log is correct (§5.4.1), so ignore such candidates.
        let candidates = self.electable_nodes();
        let candidates_have_sent = |class| {
            self.delivery_times.any_delivered_after(window_start, candidates, healthy_nodes, &[class])
        };
        let candidates_have_received = |class| {
            self.delivery_times.any_delivered_after(window_start, healthy_nodes, candidates, &[class])
        };
        let describe_outcome = |request_kind: &str, grant, refusal| match (
            candidates_have_received(refusal),
            candidates_have_received(grant),
        ) {
            (true, _) => format!("{request_kind} are refused"),
            (false, true) => format!("{request_kind} are granted or ignored"),
            (false, false) => format!("{request_kind} are ignored"),
        };
        // A real vote request shows that the pre-vote succeeded, so describe the real election first.
        let summary = if candidates_have_sent(MessageClass::VoteRequest) {
            describe_outcome("votes", MessageClass::VoteGrant, MessageClass::VoteRefusal)
        } else if candidates_have_sent(MessageClass::PreVoteRequest) {
            describe_outcome("pre-votes", MessageClass::PreVoteGrant, MessageClass::PreVoteRefusal)
        } else {
            "no node that could win requests votes".to_owned()
        };
        let committed_config = self.membership.committed_configs.members();
        let configs_differ = nodes_in_mask(healthy_nodes & committed_config.all_nodes())
            .any(|node| self.membership_of_node(node) != committed_config);
        format!("no leader; {summary}{}", if configs_differ { "; configurations differ" } else { "" })
    }

    /// The term of the entry at `index` in a live node's log. `None` if the entry is missing or
    /// compacted.
    fn term_at(&self, node: NodeId, index: Index) -> Option<u64> {
        let replica = self.replicas[node.slot()].as_ref()?;
        (index <= replica.look().last_index).then(|| replica.term(index))?
    }
}
