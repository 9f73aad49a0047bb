//! Describes a stall: a sentence for the reader, and causes that say what is stuck.
//!
//! Users commit causes to their project files, so a change to how they are spelled is a breaking change. A cause
//! has no node, number, scenario or stage, so that one bug has few of them.

use crate::replica::System;
use crate::world::World;
use crate::world::liveness::exchanges::MessageClass;
use crate::world::liveness::health::node_list;
use crate::world::liveness::recovery::RecoveryEnd;
use crate::world::liveness::stage::Stage;
use crate::world::liveness::stall::Stall;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::observe::Observe;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// Causes describe the last of this many equal parts of the stage, when transient effects are over.
const STAGE_PARTS: Nanos = 4;

impl<S: System> World<S> {
    /// The liveness violation, if the cluster stalled. It states how long the check waited, what blocked
    /// recovery, and which quorum was available.
    pub(crate) fn stall_finding(&self) -> Option<Finding> {
        let recovery = self.recovery.filter(|recovery| recovery.end == Some(RecoveryEnd::Stalled))?;
        // A failed probe has its own, more specific description.
        if let Some(failure) = &self.probes.failure {
            return Some(failure.finding.clone());
        }
        let at = recovery.stage_start;
        let waited = format_duration(self.environment.now - at.time);
        let text = format!(
            "{} within {waited}: {}, {}",
            Stall::Recovery.title(),
            self.describe_obstacle(),
            self.describe_healthy_quorum()
        );
        Some(Finding { property: Property::Progress, at, facts: vec![Fact::new(at, text)] })
    }

    fn describe_healthy_quorum(&self) -> String {
        let healthy = self.healthy_nodes();
        let halted = healthy & !self.live_nodes();
        if halted != 0 {
            return format!("and {} halted without an injected fault", node_list(halted));
        }
        let quorum = if self.remaining_faults().is_empty() { healthy } else { self.quorum_among(healthy) };
        match (quorum.count_ones(), self.unchallenged_leader()) {
            (_, Some(leader)) if quorum & leader.bit() == 0 => {
                format!("although {leader} is connected to a healthy quorum")
            }
            (2.., _) if self.leader().is_some_and(|leader| quorum & leader.bit() == 0) => {
                format!("although {} are up and could elect another leader", node_list(quorum))
            }
            (1, _) => format!("although {} is up", node_list(quorum)),
            _ => format!("although {} are up and connected", node_list(quorum)),
        }
    }

    /// Describes what the cluster failed to do.
    pub(crate) fn describe_obstacle(&self) -> String {
        let stage = self.stage();
        let Some(leader) = self.leader() else {
            let load = if stage == Some(Stage::Loaded) { " while clients keep writing" } else { "" };
            return format!("there is no leader{load}");
        };
        let lag = match self.lagging_nodes(leader) {
            0 => "the nodes are never all idle at the same time".to_owned(),
            behind => format!("{} did not catch up", node_list(behind)),
        };
        match (stage, self.is_committing()) {
            (Some(Stage::Loaded), _) => format!("leader {leader} commits nothing while clients keep writing"),
            (Some(Stage::Idle), false)
                if self.environment.counters.last_commit_at > self.last_part_start() =>
            {
                let observation = &self.environment.observations[leader.slot()];
                format!(
                    "idle leader {leader} is still committing ({} of {} entries)",
                    observation.commit_index, observation.last_index
                )
            }
            (Some(Stage::Idle), false) => format!("idle leader {leader} does not commit its last entries"),
            (Some(Stage::Idle), true) => format!("leader {leader} is idle but {lag}"),
            (_, false) => format!("leader {leader} does not complete new requests"),
            (_, true) => format!("leader {leader} completes new requests but {lag}"),
        }
    }

    /// When the last part of the stage began.
    fn last_part_start(&self) -> Nanos {
        let (now, began) =
            (self.environment.now, self.recovery.map_or(0, |recovery| recovery.stage_start.time));
        now - (now - began) / STAGE_PARTS
    }

    /// The causes of a stall. Nodes that are stuck in different ways get separate causes, so that one
    /// bug cannot mask another.
    pub(crate) fn stall_causes(&self) -> Vec<String> {
        if let Some(failure) = &self.probes.failure {
            return vec![failure.cause.clone()];
        }
        let since = self.last_part_start();
        let single_cause = |text: &str| vec![text.to_owned()];
        // Cluster-wide causes come first, because they would make every follower look stuck.
        if self.healthy_nodes() & !self.live_nodes() != 0 {
            return single_cause("node halts without a fault");
        }
        if self.environment.counters.last_election_at > since {
            return single_cause("leaders keep changing");
        }
        let Some(leader) = self.leader() else { return vec![self.election_cause(since)] };
        let last_index = |node: NodeId| self.environment.observations[node.slot()].last_index;
        let behind =
            self.required_followers(leader) & self.node_set(|node| last_index(node) < last_index(leader));
        let stuck = match self.is_committing() {
            true => self.lagging_nodes(leader),
            // While commits continue, what the next one waits for is an accident of timing.
            false if self.environment.counters.last_commit_at > since && behind != 0 => behind,
            false => match self.commit_obstacle(leader) {
                Ok(followers) => followers,
                Err(cause) => return single_cause(cause),
            },
        };
        if stuck == 0 {
            return single_cause("nodes are never idle at the same time");
        }
        // Followers cannot be expected to match a leader that lags behind its own log.
        if stuck & leader.bit() != 0 {
            return single_cause(
                self.commit_obstacle(leader).err().unwrap_or("leader does not commit its last entries"),
            );
        }
        nodes_in_mask(stuck).map(|node| self.follower_cause(leader, node, since)).collect()
    }

    /// The symptoms under which project files of earlier releases list this stall, before the scenario's name.
    pub(crate) fn stall_symptoms(&self) -> Vec<&'static str> {
        const REQUESTS: &str = "requests do not complete";
        const CATCH_UP: &str = "node does not catch up";
        if let Some(failure) = &self.probes.failure {
            return vec![Stall::of(&failure.finding).title()];
        }
        match self.leader() {
            _ if self.healthy_nodes() & !self.live_nodes() != 0 => vec!["node halted"],
            None => vec!["no leader"],
            // Which of the two applies depends on a write that was not sent.
            Some(_) if matches!(self.stage(), Some(Stage::Loaded | Stage::Idle)) => vec![REQUESTS, CATCH_UP],
            Some(_) if !self.is_committing() => vec![REQUESTS],
            Some(leader) if self.lagging_nodes(leader) != 0 => vec![CATCH_UP],
            Some(_) => vec!["nodes are never idle"],
        }
    }

    /// The first uncommitted entry of the leader's own term.
    pub(super) fn next_to_commit(&self, leader: NodeId) -> Option<Index> {
        let observation = &self.environment.observations[leader.slot()];
        // A leader commits only entries of its own term by counting replicas (§5.4.2).
        (observation.commit_index + 1..=observation.last_index)
            .find(|index| self.term_at(leader, *index) == Some(observation.term))
    }

    /// The followers whose logs keep `leader` from committing, or else what is wrong with the leader itself.
    pub(super) fn commit_obstacle(&self, leader: NodeId) -> Result<u64, &'static str> {
        let observation = &self.environment.observations[leader.slot()];
        if observation.last_applied < observation.commit_index {
            return Err("leader does not apply committed entries");
        }
        let Some(next) = self.next_to_commit(leader) else {
            return Err("leader does not append writes, or does not answer them");
        };
        let followers = self.required_followers(leader);
        let holders = followers & self.node_set(|node| self.term_at(node, next) == Some(observation.term));
        // Replication is not the obstacle if a quorum, or every reachable follower, has the entry.
        if self.can_commit_with(leader, holders) || followers == holders {
            return Err("leader does not commit an entry that a quorum has");
        }
        Ok(followers & !holders)
    }

    /// Describes what a follower lacks, what the leader sends it, and how it replies.
    fn follower_cause(&self, leader: NodeId, node: NodeId, since: Nanos) -> String {
        let (observation, leader_state) =
            (&self.environment.observations[node.slot()], &self.environment.observations[leader.slot()]);
        let compacted = self.replicas[leader.slot()].as_ref().map_or(0, |replica| replica.snapshot().0);
        let last_term = |node_id| self.term_at(node_id, observation.last_index);
        // The order matters: each state is reported only if none of the earlier ones applies.
        let state = if observation.last_applied < observation.commit_index {
            return "follower does not apply committed entries".to_owned();
        } else if observation.term > leader_state.term {
            "is in a later term"
        } else if observation.last_index < compacted {
            "is behind the leader's snapshot"
        } else if last_term(node) != last_term(leader) {
            "has conflicting entries"
        } else if observation.last_index < leader_state.last_index {
            if observation.last_index == compacted && compacted > 0 {
                "stops at the leader's snapshot"
            } else {
                "lacks entries"
            }
        } else {
            "does not learn the commit index"
        };
        let sends = |class| self.deliveries.any_after(since, leader.bit(), node.bit(), &[class]);
        let sent = match (sends(MessageClass::Entries), sends(MessageClass::Snapshot)) {
            (true, true) => "entries and snapshots",
            (true, false) => "entries",
            (false, true) => "snapshots",
            (false, false) if sends(MessageClass::Heartbeat) || sends(MessageClass::Other) => "no entries",
            (false, false) => return format!("follower {state}; leader sends nothing"),
        };
        let replies = |class| self.deliveries.any_after(since, node.bit(), leader.bit(), &[class]);
        let reply = match (
            replies(MessageClass::Rejection),
            replies(MessageClass::Acceptance) || replies(MessageClass::Other),
        ) {
            // One rejection outweighs any acceptance, since heartbeats may succeed while entries do not.
            (true, _) => "rejects",
            (false, true) => "accepts",
            (false, false) => "is silent",
        };
        format!("follower {state}; leader sends {sent}; follower {reply}")
    }

    /// Describes how the vote requests of the nodes that could win an election are answered.
    fn election_cause(&self, since: Nanos) -> String {
        let healthy = self.healthy_nodes();
        let can_win = |node| {
            let voters = healthy & self.eligible_voters_for(node);
            self.configurations_of(node).is_some_and(|configs| {
                configs.iter().all(|config| self.membership.sizes.elects(*config, voters))
            })
        };
        // Refusing a candidate with an outdated log is correct (§5.4.1), so ignore such candidates.
        let candidates = healthy & self.node_set(can_win);
        let sends = |class| self.deliveries.any_after(since, candidates, healthy, &[class]);
        let receives = |class| self.deliveries.any_after(since, healthy, candidates, &[class]);
        let outcome = |request_kind: &str, grant, refusal| match (receives(refusal), receives(grant)) {
            (true, _) => format!("{request_kind} are refused"),
            (false, true) => format!("{request_kind} are granted or ignored"),
            (false, false) => format!("{request_kind} are ignored"),
        };
        // Real vote requests show that the pre-vote succeeded, so they are the later obstacle.
        let summary = if sends(MessageClass::VoteRequest) {
            outcome("votes", MessageClass::VoteGrant, MessageClass::VoteRefusal)
        } else if sends(MessageClass::PreVoteRequest) {
            outcome("pre-votes", MessageClass::PreVoteGrant, MessageClass::PreVoteRefusal)
        } else {
            "no node that could win requests votes".to_owned()
        };
        let committed = self.membership.committed.members();
        let differs =
            nodes_in_mask(healthy & committed.all_nodes()).any(|node| self.membership_at(node) != committed);
        format!("no leader; {summary}{}", if differs { "; configurations differ" } else { "" })
    }

    /// The term of an entry in the log of a live node. `None` if it is missing or compacted.
    fn term_at(&self, node: NodeId, index: Index) -> Option<u64> {
        let replica = self.replicas[node.slot()].as_ref()?;
        (index <= replica.look().last_index).then(|| replica.term(index))?
    }
}
