//! Measures elections and changes of leader.
//!
//! A leader is *in contact* with a node when a message of its own has reached that node, and a later one has
//! come back while the node was still in the leader's term. This needs no knowledge of the system's messages,
//! and no belief of the leader about itself.

use crate::measures::outages::Durations;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{At, Nanos, NodeId, Term};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::text::nodes_in_mask;

/// A message between nodes, as it is received.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Delivery {
    pub from: NodeId,
    pub to: NodeId,
    pub kind: Kind,
    pub sent_step: u32,
    /// The sender's current term.
    pub sender_term: Term,
}

/// What stops a node from leading. Only a paused one can continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    Crash,
    Pause,
    /// It has learned of a higher term.
    StepDown,
    /// It gives up within its own term.
    Resignation,
}

/// The winner of the latest election.
#[derive(Clone, Copy, Debug)]
struct Leader {
    elected: At,
    term: Term,
    /// False once it has crashed or stepped down.
    is_leading: bool,
    stopped: Option<(Nanos, Stop)>,
    /// When it crashed while it was leading.
    crashed_at: Option<Nanos>,
    /// When its last TimeoutNow arrived, or 0.
    handed_over_at: Nanos,
    /// Bitmask of the nodes that have heard from it.
    known_to: u64,
    /// Bitmask of those that have heard from it since their last message to it.
    owing_reply: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct LeadershipTracker {
    pub elections: Durations,
    pub failovers: Durations,
    pub replacements: Durations,
    pub leader_changes: u64,
    /// How often `highest_term` has risen. Some systems skip terms, so its value would not tell.
    pub terms: u64,
    highest_term: Term,
    /// The committed configuration.
    pub members: Membership,
    pub quorum_sizes: QuorumSizes,
    /// The min and max election timeout.
    pub timeouts: (Nanos, Nanos),
    leader: Option<Leader>,
    /// By node: the leader's last contact with it, and the start of its latest candidacy.
    contacts: Vec<Nanos>,
    candidacies: Vec<Option<Nanos>>,
    /// By node: `first_new_candidate` and `first_candidacy`, should its contact turn out to be the last with a quorum.
    firsts_since_contact: Vec<[Option<Nanos>; 2]>,
    /// The first time since the leader's last contact with a quorum that a follower became a candidate, and
    /// that any node started an election. An isolated node starts one after another, but stays a candidate.
    first_new_candidate: Option<Nanos>,
    first_candidacy: Option<Nanos>,
    /// The starts of the measurements that wait for nodes to hear from the new leader.
    failover_start: Option<Nanos>,
    replacement_start: Option<Nanos>,
}

impl LeadershipTracker {
    /// Prepares for another run, keeping the allocations.
    pub(super) fn reset(&mut self, plan: &Plan) {
        let node_count = plan.nodes;
        self.contacts.clear();
        self.contacts.resize(node_count.into(), 0);
        self.candidacies.clear();
        self.candidacies.resize(node_count.into(), None);
        self.firsts_since_contact.clear();
        self.firsts_since_contact.resize(node_count.into(), [None; 2]);
        *self = Self {
            members: plan.initial_members().unwrap_or(Membership::with_first_voters(node_count.into())),
            highest_term: plan.stored.iter().map(|state| state.term).max().unwrap_or(0),
            timeouts: (plan.timing.election_timeout_min, plan.timing.election_timeout_max),
            elections: self.elections.take_cleared(),
            failovers: self.failovers.take_cleared(),
            replacements: self.replacements.take_cleared(),
            contacts: std::mem::take(&mut self.contacts),
            candidacies: std::mem::take(&mut self.candidacies),
            firsts_since_contact: std::mem::take(&mut self.firsts_since_contact),
            ..Self::default()
        };
    }

    /// Records that a node's role or term has changed.
    pub(super) fn on_role_change(&mut self, at: At, old_role: Role, role: Role, term: Term) {
        if term > self.highest_term {
            self.highest_term = term;
            self.terms += 1;
        }
        let is_same_term = self.leader.is_some_and(|leader| leader.term == term);
        self.on_stop(at.node, at.time, if is_same_term { Stop::Resignation } else { Stop::StepDown });
        match role {
            Role::Follower => {}
            Role::Candidate => {
                self.forget_outlived_candidacies(at.time);
                self.candidacies[at.node.slot()] = Some(at.time);
                // A removed node may go on starting elections, but they are not the cluster's.
                if self.members.all_nodes() & at.node.bit() != 0 {
                    self.first_candidacy.get_or_insert(at.time);
                    let if_new = (old_role != Role::Candidate).then_some(at.time);
                    self.first_new_candidate = self.first_new_candidate.or(if_new);
                    for [new_candidate, candidacy] in &mut self.firsts_since_contact {
                        *new_candidate = new_candidate.or(if_new);
                        candidacy.get_or_insert(at.time);
                    }
                }
            }
            // Late votes can elect a node in a term that the cluster has left behind.
            Role::Leader if self.leader.is_some_and(|leader| leader.is_leading && term <= leader.term) => {}
            Role::Leader => self.on_election(at, term),
        }
    }

    /// Records an event that stops a node from leading, if it is the leader.
    pub(super) fn on_stop(&mut self, node: NodeId, now: Nanos, stop: Stop) {
        let Some(leader) = self.leader.filter(|leader| leader.elected.node == node && leader.is_leading)
        else {
            return;
        };
        let stopped = self.stop_since_last_contact(now).or(Some((now, stop)));
        let (is_leading, crashed_at) = (stop == Stop::Pause, (stop == Stop::Crash).then_some(now));
        self.leader = Some(Leader { stopped, is_leading, crashed_at, ..leader });
    }

    /// Records that a paused node continues.
    pub(super) fn on_resume(&mut self, node: NodeId) {
        // Any other leader is back once it is in contact with a quorum.
        if self.is_own_quorum(node)
            && let Some(leader) = self.leader.as_mut().filter(|leader| leader.is_leading)
        {
            leader.stopped = None;
        }
    }

    fn on_election(&mut self, at: At, term: Term) {
        self.forget_outlived_candidacies(at.time);
        // The only voter can win in the step in which it becomes a candidate.
        let at_once = self.is_own_quorum(at.node).then_some(at.time);
        let start = self.election_start().or(self.candidacies[at.node.slot()]).or(at_once);
        if let Some(start) = start {
            self.elections.add(start..at.time);
        }
        if let Some(lost_at) = self.leader_lost_at(at.time) {
            self.leader_changes += 1;
            // If no node has heard from the last winner, the earlier failover continues.
            self.failover_start.get_or_insert(lost_at);
        }
        self.replacement_start = self.replacement_start.or(self.leader_crashed_at());
        (self.first_new_candidate, self.first_candidacy) = (None, None);
        self.candidacies.fill(None);
        self.firsts_since_contact.fill([None; 2]);
        self.contacts.fill(at.time);
        self.leader = Some(Leader {
            elected: at,
            term,
            is_leading: true,
            stopped: None,
            crashed_at: None,
            handed_over_at: 0,
            known_to: at.node.bit(),
            owing_reply: 0,
        });
        // The only voter has no node to tell.
        if self.is_own_quorum(at.node) {
            self.end_failover(at.time, || at.node.bit());
        }
    }

    /// `running_nodes` returns the bitmask of the running nodes.
    #[inline]
    pub(super) fn on_message(&mut self, message: Delivery, now: Nanos, running_nodes: impl FnOnce() -> u64) {
        let Some(leader) = &mut self.leader else { return };
        if matches!(message.kind, Kind::RequestVote | Kind::RequestVoteReply) {
            return;
        }
        if message.to == leader.elected.node {
            if leader.is_leading
                && leader.owing_reply & message.from.bit() != 0
                && message.sender_term == leader.term
            {
                leader.owing_reply &= !message.from.bit();
                self.contacts[message.from.slot()] = now;
                self.firsts_since_contact[message.from.slot()] = [None; 2];
            }
        } else if message.from == leader.elected.node && message.sent_step >= leader.elected.step {
            leader.owing_reply |= message.to.bit();
            leader.known_to |= message.to.bit();
            if matches!(message.kind, Kind::Named(_)) && message.kind.standard_name() == "TimeoutNow" {
                leader.handed_over_at = now;
            }
            if self.failover_start.or(self.replacement_start).is_some() {
                self.end_failover(now, running_nodes);
            }
        }
    }

    fn end_failover(&mut self, now: Nanos, running_nodes: impl FnOnce() -> u64) {
        if let Some(start) = self.failover_start.take() {
            self.failovers.add(start..now);
        }
        let known_to = self.leader.map_or(0, |leader| leader.known_to);
        let unaware_members = running_nodes() & self.members.all_nodes() & !known_to;
        if let Some(start) = self.replacement_start.take_if(|_| unaware_members == 0) {
            self.replacements.add(start..now);
        }
    }

    fn leader_crashed_at(&self) -> Option<Nanos> {
        self.leader?.crashed_at
    }

    fn is_own_quorum(&self, node: NodeId) -> bool {
        self.quorum_sizes.is_commit_quorum(self.members, node.bit())
    }

    /// The last time at which the leader had been in contact with a quorum. `None` before the first election.
    fn last_contact(&self, now: Nanos) -> Option<Nanos> {
        let Leader { elected, stopped, .. } = self.leader?;
        if self.is_own_quorum(elected.node) {
            return Some(stopped.map_or(now, |(time, _)| time));
        }
        let nodes =
            || nodes_in_mask(self.members.all_nodes()).filter(|node| node.slot() < self.contacts.len());
        let has_quorum_since = |time: &Nanos| {
            let in_contact = nodes().filter(|node| self.contacts[node.slot()] >= *time);
            let nodes = in_contact.fold(elected.node.bit(), |nodes, node| nodes | node.bit());
            self.quorum_sizes.is_commit_quorum(self.members, nodes)
        };
        Some(self.contacts.iter().copied().filter(has_quorum_since).max().unwrap_or(elected.time))
    }

    fn stop_since_last_contact(&self, now: Nanos) -> Option<(Nanos, Stop)> {
        self.leader?.stopped.filter(|(time, _)| Some(*time) >= self.last_contact(now))
    }

    fn forget_outlived_candidacies(&mut self, now: Nanos) {
        let last_contact = self.last_contact(now);
        let slot = self.contacts.iter().position(|contact| Some(*contact) == last_contact);
        let firsts = slot.map_or([None; 2], |slot| self.firsts_since_contact[slot]);
        for (start, first) in
            [&mut self.first_new_candidate, &mut self.first_candidacy].into_iter().zip(firsts)
        {
            // A late reply can complete a contact that lies between two candidacies.
            if start.is_some() && *start < last_contact {
                *start = first;
            }
        }
    }

    fn election_start(&self) -> Option<Nanos> {
        self.first_new_candidate.or(self.first_candidacy)
    }

    /// When the cluster lost its leader, given that it has. `None` before the first election.
    fn leader_lost_at(&self, now: Nanos) -> Option<Nanos> {
        let last_contact = self.last_contact(now)?;
        let was_still_leading = |&(time, stop): &(Nanos, Stop)| match stop {
            Stop::Crash | Stop::Pause => self.first_new_candidate.is_none_or(|start| start >= time),
            // After so long, the higher term is the result of having been lost.
            Stop::StepDown => time - last_contact < self.timeouts.0,
            // So is CheckQuorum, however short its timeout. A leader that leaves for another reason was just in contact.
            Stop::Resignation => false,
        };
        Some(
            self.stop_since_last_contact(now)
                .filter(was_still_leading)
                .map_or(last_contact.max(self.leader?.handed_over_at), |(time, _)| time),
        )
    }

    /// Counts whatever is unfinished with the time that it has taken.
    pub(super) fn finish(&mut self, now: Nanos, has_waiting_clients: bool) {
        self.forget_outlived_candidacies(now);
        // An idle leader may go to sleep, so silence alone does not mean that it is lost.
        let is_missed = has_waiting_clients || self.election_start().is_some();
        let is_leaderless = self.last_contact(now).is_none_or(|last_contact| {
            self.stop_since_last_contact(now).is_some() || is_missed && now - last_contact > self.timeouts.1
        });
        if let Some(start) = self.election_start().filter(|_| is_leaderless) {
            self.elections.add(start..now);
        }
        if let Some(start) = self.failover_start.or(self.leader_lost_at(now).filter(|_| is_leaderless)) {
            self.failovers.add(start..now);
        }
        if let Some(start) = self.replacement_start.or(self.leader_crashed_at()) {
            self.replacements.add(start..now);
        }
    }
}
