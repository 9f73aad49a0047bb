//! Describes a stall: a sentence for the reader, and causes that say what is stuck.
//!
//! Users commit causes to their project files, so a change to how they are spelled is a breaking change. A cause
//! has no node, number, scenario or stage, so that one bug has few of them.

use crate::replica::System;
use crate::world::World;
use crate::world::liveness::exchanges::Topic;
use crate::world::liveness::health::node_list;
use crate::world::liveness::settle::End;
use crate::world::liveness::stage::Stage;
use crate::world::liveness::stall::Stall;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::observe::Observe;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::text::{nodes_of, span};

/// Causes describe the last of this many equal parts of the stage, when transient effects are over.
const PARTS: Nanos = 4;

impl<S: System> World<S> {
    /// The finding that the cluster has stalled, if it has: how long it had, what keeps it from settling, and which
    /// quorum could have settled.
    pub(crate) fn stalled(&self) -> Option<Finding> {
        let settle = self.settle.filter(|settle| settle.end == Some(End::Stalled))?;
        if let Some(failure) = &self.probes.failure {
            return Some(failure.finding.clone());
        }
        let at = settle.began;
        let waited = span(self.environment.now - at.time);
        let text = format!(
            "{} within {waited}: {}, {}",
            Stall::Recovery.title(),
            self.obstacle(),
            self.why_not_excused()
        );
        Some(Finding { property: Property::Progress, at, facts: vec![Fact::new(at, text)] })
    }

    fn why_not_excused(&self) -> String {
        let healthy = self.healthy();
        let halted = healthy & !self.live();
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

    /// What the cluster has failed to do.
    pub(crate) fn obstacle(&self) -> String {
        let stage = self.stage();
        let Some(leader) = self.leader() else {
            let load = if stage == Some(Stage::Loaded) { " while clients keep writing" } else { "" };
            return format!("there is no leader{load}");
        };
        let lag = match self.lagging(leader) {
            0 => "the nodes are never all idle at the same time".to_owned(),
            behind => format!("{} did not catch up", node_list(behind)),
        };
        match (stage, self.is_committing()) {
            (Some(Stage::Loaded), _) => format!("leader {leader} commits nothing while clients keep writing"),
            (Some(Stage::Idle), false) if self.environment.tally.last_commit > self.last_part() => {
                let look = &self.environment.looks[leader.slot()];
                format!(
                    "idle leader {leader} is still committing ({} of {} entries)",
                    look.commit_index, look.last_index
                )
            }
            (Some(Stage::Idle), false) => format!("idle leader {leader} does not commit its last entries"),
            (Some(Stage::Idle), true) => format!("leader {leader} is idle but {lag}"),
            (_, false) => format!("leader {leader} does not complete new requests"),
            (_, true) => format!("leader {leader} completes new requests but {lag}"),
        }
    }

    /// When the last part of the stage began.
    fn last_part(&self) -> Nanos {
        let (now, began) = (self.environment.now, self.settle.map_or(0, |settle| settle.began.time));
        now - (now - began) / PARTS
    }

    /// What is stuck. Each node that is stuck in another way has a cause of its own, so that one hides no other.
    pub(crate) fn stall_causes(&self) -> Vec<String> {
        if let Some(failure) = &self.probes.failure {
            return vec![failure.cause.clone()];
        }
        let since = self.last_part();
        let one = |text: &str| vec![text.to_owned()];
        if self.healthy() & !self.live() != 0 {
            return one("node halts without a fault");
        }
        if self.environment.tally.last_election > since {
            return one("leaders keep changing");
        }
        let Some(leader) = self.leader() else { return vec![self.election_cause(since)] };
        let end = |node: NodeId| self.environment.looks[node.slot()].last_index;
        let behind = self.must_follow(leader) & self.node_set(|node| end(node) < end(leader));
        let stuck = match self.is_committing() {
            true => self.lagging(leader),
            // While commits continue, what the next one waits for is an accident of timing.
            false if self.environment.tally.last_commit > since && behind != 0 => behind,
            false => match self.commit_obstacle(leader) {
                Ok(followers) => followers,
                Err(cause) => return one(cause),
            },
        };
        if stuck == 0 {
            return one("nodes are never idle at the same time");
        }
        // Followers cannot be expected to match a leader that lags behind its own log.
        if stuck & leader.bit() != 0 {
            return one(self
                .commit_obstacle(leader)
                .err()
                .unwrap_or("leader does not commit its last entries"));
        }
        nodes_of(stuck).map(|node| self.follower_cause(leader, node, since)).collect()
    }

    /// The symptoms under which project files of earlier releases list this stall, before the scenario's name.
    pub(crate) fn stall_symptoms(&self) -> Vec<&'static str> {
        const REQUESTS: &str = "requests do not complete";
        const CATCH_UP: &str = "node does not catch up";
        if let Some(failure) = &self.probes.failure {
            return vec![Stall::of(&failure.finding).title()];
        }
        match self.leader() {
            _ if self.healthy() & !self.live() != 0 => vec!["node halted"],
            None => vec!["no leader"],
            // Which of the two applies depends on a write that was not sent.
            Some(_) if matches!(self.stage(), Some(Stage::Loaded | Stage::Idle)) => vec![REQUESTS, CATCH_UP],
            Some(_) if !self.is_committing() => vec![REQUESTS],
            Some(leader) if self.lagging(leader) != 0 => vec![CATCH_UP],
            Some(_) => vec!["nodes are never idle"],
        }
    }

    /// The first uncommitted entry of the leader's own term.
    pub(super) fn next_to_commit(&self, leader: NodeId) -> Option<Index> {
        let look = &self.environment.looks[leader.slot()];
        (look.commit_index + 1..=look.last_index)
            .find(|index| self.term_at(leader, *index) == Some(look.term))
    }

    /// The followers whose logs keep `leader` from committing, or else what is wrong with the leader itself.
    pub(super) fn commit_obstacle(&self, leader: NodeId) -> Result<u64, &'static str> {
        let look = &self.environment.looks[leader.slot()];
        if look.last_applied < look.commit_index {
            return Err("leader does not apply committed entries");
        }
        let Some(next) = self.next_to_commit(leader) else {
            return Err("leader does not append writes, or does not answer them");
        };
        let followers = self.must_follow(leader);
        let holders = followers & self.node_set(|node| self.term_at(node, next) == Some(look.term));
        if self.can_commit_with(leader, holders) || followers == holders {
            return Err("leader does not commit an entry that a quorum has");
        }
        Ok(followers & !holders)
    }

    /// What a follower lacks, what the leader sends it, and how it replies.
    fn follower_cause(&self, leader: NodeId, node: NodeId, since: Nanos) -> String {
        let (look, leading) = (&self.environment.looks[node.slot()], &self.environment.looks[leader.slot()]);
        let compacted = self.replicas[leader.slot()].as_ref().map_or(0, |replica| replica.snapshot().0);
        let last_term = |owner| self.term_at(owner, look.last_index);
        let state = if look.last_applied < look.commit_index {
            return "follower does not apply committed entries".to_owned();
        } else if look.term > leading.term {
            "is in a later term"
        } else if look.last_index < compacted {
            "is behind the leader's snapshot"
        } else if last_term(node) != last_term(leader) {
            "has conflicting entries"
        } else if look.last_index < leading.last_index {
            if look.last_index == compacted && compacted > 0 {
                "stops at the leader's snapshot"
            } else {
                "lacks entries"
            }
        } else {
            "does not learn the commit index"
        };
        let sends = |topic| self.exchanges.any_after(since, leader.bit(), node.bit(), &[topic]);
        let sent = match (sends(Topic::Entries), sends(Topic::Snapshot)) {
            (true, true) => "entries and snapshots",
            (true, false) => "entries",
            (false, true) => "snapshots",
            (false, false) if sends(Topic::Heartbeat) || sends(Topic::Other) => "no entries",
            (false, false) => return format!("follower {state}; leader sends nothing"),
        };
        let replies = |topic| self.exchanges.any_after(since, node.bit(), leader.bit(), &[topic]);
        let reply = match (replies(Topic::Rejection), replies(Topic::Acceptance) || replies(Topic::Other)) {
            (true, _) => "rejects",
            (false, true) => "accepts",
            (false, false) => "is silent",
        };
        format!("follower {state}; leader sends {sent}; follower {reply}")
    }

    /// What becomes of the elections of the nodes that could win.
    fn election_cause(&self, since: Nanos) -> String {
        let healthy = self.healthy();
        let wins = |node| {
            let voters = healthy & self.may_vote_for(node);
            self.configurations_of(node)
                .is_some_and(|both| both.iter().all(|it| self.roster.sizes.elects(*it, voters)))
        };
        let candidates = healthy & self.node_set(wins);
        let sends = |topic| self.exchanges.any_after(since, candidates, healthy, &[topic]);
        let receives = |topic| self.exchanges.any_after(since, healthy, candidates, &[topic]);
        let outcome = |what: &str, grant, refusal| match (receives(refusal), receives(grant)) {
            (true, _) => format!("{what} are refused"),
            (false, true) => format!("{what} are granted or ignored"),
            (false, false) => format!("{what} are ignored"),
        };
        let what = if sends(Topic::VoteRequest) {
            outcome("votes", Topic::VoteGrant, Topic::VoteRefusal)
        } else if sends(Topic::PreVoteRequest) {
            outcome("pre-votes", Topic::PreVoteGrant, Topic::PreVoteRefusal)
        } else {
            "no node that could win requests votes".to_owned()
        };
        let committed = self.roster.committed.members();
        let differs =
            nodes_of(healthy & committed.everybody()).any(|node| self.membership_at(node) != committed);
        format!("no leader; {what}{}", if differs { "; configurations differ" } else { "" })
    }

    /// The term of an entry in the log of a live node. `None` if it is missing or compacted.
    fn term_at(&self, node: NodeId, index: Index) -> Option<u64> {
        let replica = self.replicas[node.slot()].as_ref()?;
        (index <= replica.look().last_index).then(|| replica.term(index))?
    }
}
