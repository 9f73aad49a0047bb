//! Describes a liveness stall, both as a sentence for the user and as causes: short, stable strings
//! that identify what is stuck.
//!
//! Users list causes as known failures in their project files, so changing the text of a cause is a
//! breaking change. A cause names no node, number, scenario or stage, so that one bug produces few
//! distinct causes.

use crate::record::admin_requests::AdminCounts;
use crate::recovery::Recovery;
use crate::recovery::allowances::{
    NO_FLOW_CONTROL_REASON, NO_SPARE_NODE_REASON, SLOW_IN_KIT_REASON, STANDING_FAULT_REASON,
    WIPED_FOLLOWER_REASON,
};
use crate::recovery::skip_reasons::nodes_ignoring_candidates;
use crate::recovery::stage::RecoveryStage;
use crate::recovery::stall_text::is_same_stall;
use crate::verdict::RecoveryOutcome;
use crate::verdict::UselessLeader;
use crate::view::ClusterView;
use crate::view::delivery_times::MessageClass;
use crate::view::health::format_node_set;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// A stall is diagnosed from the last 1/N of the recovery stage, when transient effects are over.
/// This constant is N.
const DIAGNOSIS_WINDOW_DIVISOR: Nanos = 4;

/// What the recovery check contributes to the result of a run.
pub(crate) struct RecoveryReport {
    pub outcome: RecoveryOutcome,
    pub stall: Option<StallReport>,
    /// The injected fault that made recovery impossible.
    pub skip_reason: Option<String>,
    /// The first probe or stage that was needed but could not run.
    pub skipped_check: Option<&'static str>,
    /// The counts of administrative requests without those of the probes, if any probe ran.
    pub admin_counts: Option<AdminCounts>,
}

impl RecoveryReport {
    pub(crate) const NOT_REACHED: Self = Self {
        outcome: RecoveryOutcome::NotReached,
        stall: None,
        skip_reason: None,
        skipped_check: None,
        admin_counts: None,
    };
}

pub(crate) struct StallReport {
    pub finding: Finding,
    pub causes: Vec<String>,
    pub useless_leader: Option<UselessLeader>,
    /// How project files of earlier releases list this stall, without the scenario's name.
    pub legacy_symptoms: Vec<&'static str>,
}

impl Recovery {
    pub(crate) fn report(&self, view: &ClusterView<'_>) -> RecoveryReport {
        let outcome = self.outcome.unwrap_or(RecoveryOutcome::NotReached);
        let skipped_check = match self.probes.first_skipped_check {
            Some(NO_FLOW_CONTROL_REASON) if view.declarations.is_kit() => Some(SLOW_IN_KIT_REASON),
            // It follows from the scenario, so it must not hide a note on the system's behaviour.
            note => note.or(self.probes.lacks_spare_node.then_some(NO_SPARE_NODE_REASON)),
        };
        RecoveryReport {
            outcome,
            stall: (outcome == RecoveryOutcome::Stalled).then(|| StallReport {
                finding: self.liveness_violation(view),
                causes: self.stall_causes(view),
                useless_leader: self.useless_leader(view).filter(|_| self.probes.failure.is_none()),
                legacy_symptoms: self.legacy_stall_symptoms(view),
            }),
            skip_reason: self.excuse.clone().filter(|_| outcome == RecoveryOutcome::Impossible),
            // An excuse names the fault behind these notes.
            skipped_check: skipped_check.filter(|note| {
                outcome != RecoveryOutcome::Impossible
                    || ![STANDING_FAULT_REASON, WIPED_FOLLOWER_REASON, NO_SPARE_NODE_REASON].contains(note)
            }),
            admin_counts: self.probes.saved_admin_counts,
        }
    }

    pub(super) fn is_saved_stall(&self, view: &ClusterView<'_>) -> bool {
        // The saved run may have had an excuse for an earlier stage.
        self.saved_stall.as_ref().is_some_and(|saved| {
            view.environment.now > saved.at.time && is_same_stall(saved, &self.liveness_violation(view))
        })
    }

    /// The violation's text says how long the check waited, what blocked recovery, and which quorum was available.
    pub(super) fn liveness_violation(&self, view: &ClusterView<'_>) -> Finding {
        // If the simulator's retry of an unfinished request (a probe) failed, report that failure instead.
        if let Some(probe_failure) = &self.probes.failure {
            return probe_failure.finding.clone();
        }
        let at = self.stage_start;
        let wait_duration_text = format_duration(view.environment.now - at.time);
        let text = format!(
            "{} within {wait_duration_text}: {}, {}{}{}",
            Stall::Recovery.title(),
            self.describe_stall(view),
            self.describe_healthy_quorum(view),
            self.control.describe_failure().unwrap_or_default(),
            self.describe_silent_follower(view).unwrap_or_default()
        );
        Finding::of_stall(Stall::Recovery, at, text)
    }

    /// Names the remedy for a design like etcd's, whose leader learns of a later term only from vote requests.
    fn describe_silent_follower(&self, view: &ClusterView<'_>) -> Option<String> {
        let (leader, term) = view.leader_and_term()?;
        let since = Some(self.diagnosis_window_start(view));
        let ignores_leader = |node: &NodeId| {
            view.environment.observations[node.slot()].term > term
                && view.delivery_times.last_delivery_time(leader, *node) > since
                && view.delivery_times.last_delivery_time(*node, leader) <= since
        };
        let node = nodes_in_mask(view.required_followers(leader)).find(ignores_leader)?;
        Some(format!(
            "; {node} is in a later term, and no rejection from it reaches {leader} (if it ignores earlier terms by design, list a known failure)"
        ))
    }

    fn describe_healthy_quorum(&self, view: &ClusterView<'_>) -> String {
        let healthy_nodes = view.healthy_nodes();
        let halted_nodes = healthy_nodes & !view.live_nodes();
        if halted_nodes != 0 {
            return format!("and {} halted without an injected fault", format_node_set(halted_nodes));
        }
        let quorum_nodes = if view.describe_remaining_faults().is_empty() {
            healthy_nodes
        } else {
            view.largest_connected_quorum(healthy_nodes)
        };
        match (quorum_nodes.count_ones(), self.stable_leader_with_quorum(view)) {
            (_, Some(leader)) if quorum_nodes & leader.bit() == 0 => {
                format!("although {leader} is connected to a healthy quorum")
            }
            (2.., _) if view.leader().is_some_and(|leader| quorum_nodes & leader.bit() == 0) => {
                format!("although {} are up and could elect another leader", format_node_set(quorum_nodes))
            }
            (1, _) => format!("although {} is up", format_node_set(quorum_nodes)),
            _ => format!("although {} are up and connected", format_node_set(quorum_nodes)),
        }
    }

    fn useless_leader(&self, view: &ClusterView<'_>) -> Option<UselessLeader> {
        let counters = &view.environment.counters;
        if counters.last_election_at > self.diagnosis_window_start(view) {
            let (winner, _) = counters.winning_streak.filter(|(_, wins)| *wins >= 2)?;
            let can_commit = view.can_commit_with(winner, view.healthy_nodes());
            return (!can_commit).then_some(UselessLeader::KeepsWinning(winner));
        }
        let leader = view.leader()?;
        if view.can_commit_with(leader, view.healthy_nodes() | leader.bit()) {
            return None;
        }
        Some(match nodes_ignoring_candidates(view, leader, self.stage_start.time) {
            0 => UselessLeader::Isolated(leader),
            nodes => UselessLeader::Protected(leader, nodes),
        })
    }

    /// Describes what the stalled cluster failed to do: elect a leader, commit, or catch up.
    pub(crate) fn describe_stall(&self, view: &ClusterView<'_>) -> String {
        let (stage, elected_at) = (self.stage, view.environment.counters.last_election_at);
        if let Some(leader) = self.useless_leader(view) {
            return describe_useless_leader(leader);
        }
        let Some(leader) = view.leader() else {
            let client_load_text =
                if stage == RecoveryStage::UnderLoad { " while clients keep writing" } else { "" };
            let was_elected = elected_at > self.stage_start.time;
            let symptom = if was_elected { "no elected leader lasts" } else { "there is no leader" };
            return format!("{symptom}{client_load_text}");
        };
        let lag_text = match self.lagging_nodes(view, leader) {
            0 => "the nodes are never all idle at the same time".to_owned(),
            lagging_nodes => format!("{} did not catch up", format_node_set(lagging_nodes)),
        };
        match (stage, self.has_met_commit_requirement(view)) {
            (RecoveryStage::UnderLoad, _) => {
                let state = &view.environment.observations[leader.slot()];
                let verb = if state.last_applied < state.commit_index { "applies" } else { "commits" };
                // The followers may apply what the leader does not.
                let is_slow = view.environment.counters.last_commit_at > self.diagnosis_window_start(view)
                    && self.passive_stages.load.initial_leader != Some((leader, state.last_applied));
                let amount = if is_slow { "too little" } else { "nothing" };
                format!("leader {leader} {verb} {amount} while clients keep writing")
            }
            (RecoveryStage::Idle, false)
                if view.environment.counters.last_commit_at > self.diagnosis_window_start(view) =>
            {
                let observation = &view.environment.observations[leader.slot()];
                format!(
                    "idle leader {leader} commits too slowly ({} of {} entries)",
                    observation.commit_index, observation.last_index
                )
            }
            (RecoveryStage::Idle, false) => {
                format!("idle leader {leader} does not commit its last entries")
            }
            (RecoveryStage::Idle, true) if self.lagging_nodes(view, leader) == leader.bit() => {
                format!("idle leader {leader} does not apply its last entries")
            }
            (RecoveryStage::Idle, true) if self.is_silent(view, leader) => format!(
                "leader {leader} is idle and silent (if by design, declare `hibernates`) but {lag_text}"
            ),
            (RecoveryStage::Idle, true) if self.is_sending_snapshots(view, leader) => {
                format!("leader {leader} still sends snapshots but {lag_text}")
            }
            (RecoveryStage::Idle, true) => format!("leader {leader} is idle but {lag_text}"),
            (_, false) if elected_at > self.diagnosis_window_start(view) => format!(
                "no leader completes new requests, and {leader} was elected only {} before the limit",
                format_duration(view.environment.now - elected_at)
            ),
            (_, false) => format!("leader {leader} does not complete new requests"),
            (_, true) => format!("leader {leader} completes new requests but {lag_text}"),
        }
    }

    fn is_sending_snapshots(&self, view: &ClusterView<'_>, leader: NodeId) -> bool {
        let (since, nodes) = (self.diagnosis_window_start(view), self.lagging_nodes(view, leader));
        view.delivery_times.any_delivered_after(since, leader.bit(), nodes, &[MessageClass::Snapshot])
    }

    /// The virtual time at which the last quarter of the current recovery stage began.
    pub(super) fn diagnosis_window_start(&self, view: &ClusterView<'_>) -> Nanos {
        let (now, stage_start_time) = (view.environment.now, self.stage_start.time);
        now - (now - stage_start_time) / DIAGNOSIS_WINDOW_DIVISOR
    }

    /// Returns the causes of a liveness stall. Nodes that are stuck in different ways get separate
    /// causes, so that a known bug cannot hide a new one.
    pub(crate) fn stall_causes(&self, view: &ClusterView<'_>) -> Vec<String> {
        if let Some(probe_failure) = &self.probes.failure {
            return vec![probe_failure.cause.clone()];
        }
        let window_start = self.diagnosis_window_start(view);
        let single_cause = |text: &str| vec![text.to_owned()];
        // Check cluster-wide problems first, because they make every follower look stuck.
        if view.healthy_nodes() & !view.live_nodes() != 0 {
            return single_cause("node halts without a fault");
        }
        if view.environment.counters.last_election_at > window_start {
            return single_cause("leaders keep changing");
        }
        let Some(leader) = view.leader() else { return vec![election_stall_cause(view, window_start)] };
        let last_index = |node: NodeId| view.environment.observations[node.slot()].last_index;
        let lagging_nodes =
            view.required_followers(leader) & view.nodes_where(|node| last_index(node) < last_index(leader));
        let stuck_nodes = match self.has_met_commit_requirement(view) {
            true => self.lagging_nodes(view, leader),
            // The leader committed recently, so which followers block the next commit depends on timing.
            // Blame every follower whose log is shorter than the leader's instead.
            false if view.environment.counters.last_commit_at > window_start && lagging_nodes != 0 => {
                lagging_nodes
            }
            false => match followers_blocking_commit(view, leader) {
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
                followers_blocking_commit(view, leader)
                    .err()
                    .unwrap_or("leader does not commit its last entries"),
            );
        }
        nodes_in_mask(stuck_nodes)
            .map(|node| follower_stall_cause(view, leader, node, window_start))
            .collect()
    }

    /// Returns the symptom strings that earlier releases used to list this stall as a known failure.
    /// The caller appends the scenario's name.
    pub(crate) fn legacy_stall_symptoms(&self, view: &ClusterView<'_>) -> Vec<&'static str> {
        const REQUESTS_SYMPTOM: &str = "requests do not complete";
        const CATCH_UP_SYMPTOM: &str = "node does not catch up";
        if let Some(probe_failure) = &self.probes.failure {
            return vec![probe_failure.kind.title()];
        }
        match view.leader() {
            _ if view.healthy_nodes() & !view.live_nodes() != 0 => vec!["node halted"],
            None => vec!["no leader"],
            // Earlier releases chose between these symptoms by whether the simulator's test write completed.
            // The `UnderLoad` and `Idle` stages send no test write, so return both symptoms.
            Some(_) if matches!(self.stage, RecoveryStage::UnderLoad | RecoveryStage::Idle) => {
                vec![REQUESTS_SYMPTOM, CATCH_UP_SYMPTOM]
            }
            Some(_) if !self.has_met_commit_requirement(view) => vec![REQUESTS_SYMPTOM],
            Some(leader) if self.lagging_nodes(view, leader) != 0 => vec![CATCH_UP_SYMPTOM],
            Some(_) => vec!["nodes are never idle"],
        }
    }
}

fn describe_useless_leader(leader: UselessLeader) -> String {
    match leader {
        UselessLeader::KeepsWinning(node) => {
            format!("{node} gets no acknowledgements from a quorum, but keeps winning the elections")
        }
        UselessLeader::Protected(node, voters) => format!(
            "leader {node} is not connected to a quorum, and vote requests are ignored by {}",
            format_node_set(voters)
        ),
        UselessLeader::Isolated(node) => {
            format!("leader {node} is not connected to a quorum, but stays leader")
        }
    }
}

/// The index of the first uncommitted entry from the leader's own term.
pub(super) fn next_index_to_commit(view: &ClusterView<'_>, leader: NodeId) -> Option<Index> {
    let observation = &view.environment.observations[leader.slot()];
    // A leader commits only entries of its own term by counting replicas (§5.4.2).
    (observation.commit_index + 1..=observation.last_index)
        .find(|index| term_at(view, leader, *index) == Some(observation.term))
}

/// Returns a bitmask of the followers that lack the entry that `leader` must commit next. If the
/// leader itself is at fault, returns an error with the stall cause.
pub(super) fn followers_blocking_commit(view: &ClusterView<'_>, leader: NodeId) -> Result<u64, &'static str> {
    let observation = &view.environment.observations[leader.slot()];
    if observation.last_applied < observation.commit_index {
        return Err("leader does not apply committed entries");
    }
    let Some(next_index) = next_index_to_commit(view, leader) else {
        return Err("leader does not append writes, or does not answer them");
    };
    let followers = view.required_followers(leader);
    let nodes_with_entry =
        followers & view.nodes_where(|node| term_at(view, node, next_index) == Some(observation.term));
    // Replication is not the obstacle if a quorum, or every reachable follower, has the entry.
    if view.can_commit_with(leader, nodes_with_entry) || followers == nodes_with_entry {
        return Err("leader does not commit an entry that a quorum has");
    }
    Ok(followers & !nodes_with_entry)
}

/// Builds the stall cause for one follower: what the follower lacks, what the leader sends, and how
/// the follower replies.
fn follower_stall_cause(view: &ClusterView<'_>, leader: NodeId, node: NodeId, window_start: Nanos) -> String {
    let (observation, leader_observation) =
        (&view.environment.observations[node.slot()], &view.environment.observations[leader.slot()]);
    let leader_snapshot_index = view.replica(leader).map_or(0, |replica| replica.snapshot().0);
    let term_at_follower_last_index = |node_id| term_at(view, node_id, observation.last_index);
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
        |class| view.delivery_times.any_delivered_after(window_start, leader.bit(), node.bit(), &[class]);
    let sent_text =
        match (leader_has_sent(MessageClass::AppendWithEntries), leader_has_sent(MessageClass::Snapshot)) {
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
        |class| view.delivery_times.any_delivered_after(window_start, node.bit(), leader.bit(), &[class]);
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
fn election_stall_cause(view: &ClusterView<'_>, window_start: Nanos) -> String {
    let healthy_nodes = view.healthy_nodes();
    // Refusing a candidate with an outdated log is correct (§5.4.1), so ignore such candidates.
    let candidates = view.electable_nodes();
    let candidates_have_sent =
        |class| view.delivery_times.any_delivered_after(window_start, candidates, healthy_nodes, &[class]);
    let candidates_have_received =
        |class| view.delivery_times.any_delivered_after(window_start, healthy_nodes, candidates, &[class]);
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
    let committed_config = view.membership.committed_configs.members();
    let configs_differ = nodes_in_mask(healthy_nodes & committed_config.all_nodes())
        .any(|node| view.membership_of_node(node) != committed_config);
    format!("no leader; {summary}{}", if configs_differ { "; configurations differ" } else { "" })
}

/// The term of the entry at `index` in a live node's log. `None` if the entry is missing or
/// compacted.
fn term_at(view: &ClusterView<'_>, node: NodeId, index: Index) -> Option<u64> {
    let replica = view.replica(node)?;
    (index <= replica.look().last_index).then(|| replica.term(index))?
}
