//! A small model of a Raft cluster with frequent membership changes: single-voter, joint consensus
//! and learners. Its histories are valid unless a bug is planted.

use crate::history::{Event, State};
use crate::members::reference::{is_quorum, members_in};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Command, Entry, Term};

/// A random operation: an action and its three arguments.
pub(crate) type Op = [u8; 4];

/// A membership bug that can be planted in the model.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    CountsNewVotersOnly,
    CountsBothHalvesTogether,
    CountsLearners,
    ChangesTwiceAtOnce,
    ChangesBeforeItsFirstCommit,
    LeavesJointEarly,
    UsesMembersWhenCommitted,
    LosesEntries,
}

impl Bug {
    pub(crate) const ALL: [Self; 8] = [
        Self::CountsNewVotersOnly,
        Self::CountsBothHalvesTogether,
        Self::CountsLearners,
        Self::ChangesTwiceAtOnce,
        Self::ChangesBeforeItsFirstCommit,
        Self::LeavesJointEarly,
        Self::UsesMembersWhenCommitted,
        Self::LosesEntries,
    ];
}

#[derive(Clone, Debug)]
struct Node {
    is_up: bool,
    /// Whether the node was wiped and shut down for good.
    is_retired: bool,
    state: State,
    vote: Option<usize>,
    votes_received: BTreeSet<usize>,
    disk_log: Vec<Entry>,
    /// The configuration that it uses while its log has none.
    initial_config: Membership,
}

/// The cluster and its history so far.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) history: Vec<Event>,
    nodes: Vec<Node>,
    bug: Option<Bug>,
    /// The longest log prefix that any node has reported as committed.
    committed: Vec<Entry>,
}

fn contains(set: u64, n: usize) -> bool {
    set >> n & 1 == 1
}

fn is_voter(members: Membership, n: usize) -> bool {
    contains(members.voters | members.outgoing, n)
}

impl Cluster {
    pub(crate) fn new(nodes: usize, initial: Membership, bug: Option<Bug>) -> Self {
        let node = |n: usize| {
            let initial_config = if contains(initial.voters, n) { initial } else { Membership::default() };
            let state = State {
                role: Role::Follower,
                term: 0,
                commit: 0,
                applied: 0,
                log: vec![],
                snapshot_index: 0,
                changed_from: None,
                progress: vec![(0, 1); nodes],
                members: Some(initial_config),
            };
            let (vote, votes_received, disk_log) = (None, BTreeSet::new(), vec![]);
            Node { is_up: true, is_retired: false, state, vote, votes_received, disk_log, initial_config }
        };
        let nodes: Vec<_> = (0..nodes).map(node).collect();
        let history = nodes.iter().enumerate().map(|(n, node)| Event::Start(n, node.state.clone())).collect();
        Self { history, nodes, bug, committed: vec![] }
    }

    pub(crate) fn apply(&mut self, [action, a, b, c]: Op) {
        let n = usize::from(a) % self.nodes.len();
        if !self.nodes[n].is_up {
            if action % 4 == 0 && !self.nodes[n].is_retired {
                self.restart(n);
            }
            return;
        }
        let is_leader = |&n: &usize| self.nodes[n].is_up && self.nodes[n].state.role == Role::Leader;
        let leaders: Vec<_> = (0..self.nodes.len()).filter(is_leader).collect();
        let leader = leaders.get(usize::from(a) % leaders.len().max(1)).copied();
        match (action % 32, leader) {
            (0..3, Some(leader)) if c % 4 < 3 => self.replicate(leader, b, 0),
            (0..3, _) | (_, None) => self.start_election(n, b, c % 4 > 0),
            (3..5, _) => self.count_votes(n),
            (5..7, Some(leader)) => self.append(leader, None),
            (7..13, Some(leader)) => self.change_members(leader, b, c),
            (13..21, Some(leader)) => self.replicate(leader, b, c),
            (21..28, Some(leader)) => self.commit(leader, b, c % 8 == 0),
            (28, _) => self.crash(n),
            (29, _) => self.retire(n),
            (30, _) => self.lose_last_entry(n),
            (_, Some(leader)) => self.crash(leader),
        }
    }

    /// The node's initial configuration (at index 0) and those in `log`, each with its index.
    fn configurations(&self, n: usize, log: &[Entry]) -> Vec<(usize, Membership)> {
        let in_log = log.iter().enumerate().filter_map(|(i, entry)| Some((i + 1, members_in(entry)?)));
        [(0, self.nodes[n].initial_config)].into_iter().chain(in_log).collect()
    }

    fn active_config(&self, n: usize) -> (usize, Membership) {
        let state = &self.nodes[n].state;
        let uses_committed = self.bug == Some(Bug::UsesMembersWhenCommitted);
        let prefix_len = if uses_committed { state.commit.min(state.log.len()) } else { state.log.len() };
        *self.configurations(n, &state.log[..prefix_len]).last().expect("it began with one")
    }

    fn step(&mut self, n: usize) {
        self.nodes[n].state.members = Some(self.active_config(n).1);
        let state = &mut self.nodes[n].state;
        if state.commit > self.committed.len() {
            self.committed = state.log.iter().take(state.commit).copied().collect();
        }
        self.history.push(Event::Step(n, state.clone()));
        state.changed_from = None;
    }

    /// Whether the nodes form a quorum for node `n`, as counted with the planted bug.
    fn has_quorum(&self, n: usize, nodes: &BTreeSet<usize>) -> bool {
        let Membership { voters, outgoing, learners } = self.active_config(n).1;
        let members = match self.bug {
            Some(Bug::CountsNewVotersOnly) => Membership { voters, ..Membership::default() },
            Some(Bug::CountsBothHalvesTogether) => {
                Membership { voters: voters | outgoing, ..Membership::default() }
            }
            Some(Bug::CountsLearners) => Membership { voters: voters | learners, outgoing, learners },
            _ => Membership { voters, outgoing, learners },
        };
        is_quorum(members, nodes)
    }

    fn store_vote(&mut self, n: usize) {
        let Node { state, vote, .. } = &self.nodes[n];
        self.history.push(Event::HardState { node: n, term: state.term, vote: *vote });
    }

    fn become_follower(&mut self, n: usize, term: Term) {
        let node = &mut self.nodes[n];
        node.state.role = Role::Follower;
        if term > node.state.term {
            (node.state.term, node.vote) = (term, None);
            self.store_vote(n);
        }
    }

    fn sync(&mut self, n: usize) {
        let Node { state, disk_log, .. } = &mut self.nodes[n];
        let prefix_len = disk_log.iter().zip(&state.log).take_while(|(a, b)| a == b).count();
        if prefix_len < disk_log.len().max(state.log.len()) {
            disk_log.clone_from(&state.log);
            self.history.push(Event::Disk {
                node: n,
                from: prefix_len + 1,
                entries: disk_log[prefix_len..].to_vec(),
            });
        }
    }

    /// Starts an election if the node is a voter in the last configuration that it knows to be
    /// committed, or in a later one.
    fn start_election(&mut self, n: usize, voter_mask: u8, counts_votes: bool) {
        let Node { state, .. } = &self.nodes[n];
        let configs = self.configurations(n, &state.log);
        let last_committed = configs
            .iter()
            .rposition(|(config_index, _)| *config_index <= state.commit)
            .expect("it began with one");
        if state.role == Role::Leader
            || !configs[last_committed..].iter().any(|(_, members)| is_voter(*members, n))
        {
            return;
        }
        let node = &mut self.nodes[n];
        (node.state.role, node.state.term) = (Role::Candidate, node.state.term + 1);
        (node.vote, node.votes_received) = (Some(n), BTreeSet::from([n]));
        let term = node.state.term;
        self.store_vote(n);
        self.step(n);
        for voter in
            (0..self.nodes.len()).filter(|&voter| contains(u64::from(voter_mask), voter) && voter != n)
        {
            if self.nodes[voter].is_up && self.nodes[voter].state.term <= term {
                self.vote(voter, n, term);
            }
        }
        if counts_votes {
            self.count_votes(n);
        }
    }

    fn vote(&mut self, voter: usize, candidate: usize, term: Term) {
        if self.nodes[voter].state.term < term {
            self.become_follower(voter, term);
        }
        let log_end = |n: usize| {
            let log = &self.nodes[n].state.log;
            (log.last().map(|last| last.term), log.len())
        };
        let can_vote = self.nodes[voter].vote.is_none_or(|vote| vote == candidate);
        let granted = can_vote && log_end(candidate) >= log_end(voter);
        if granted {
            self.nodes[voter].vote = Some(candidate);
            self.store_vote(voter);
            self.nodes[candidate].votes_received.insert(voter);
        }
        let kind = Kind::RequestVoteReply;
        let message = MessageInfo { kind, term, granted: Some(granted), ..MessageInfo::default() };
        self.history.push(Event::Sent { from: voter, to: candidate, message });
        self.step(voter);
    }

    fn count_votes(&mut self, n: usize) {
        let node = &self.nodes[n];
        if node.state.role == Role::Candidate && self.has_quorum(n, &node.votes_received) {
            let state = &mut self.nodes[n].state;
            state.role = Role::Leader;
            state.progress.fill((0, state.log.len() + 1));
            self.append(n, None);
        }
    }

    fn append(&mut self, n: usize, command: Option<Command>) {
        let state = &mut self.nodes[n].state;
        state.log.push(Entry { term: state.term, command });
        state.changed_from = Some(state.log.len());
        self.step(n);
    }

    /// Appends a configuration if that is allowed. Learners can change at any time, and a joint
    /// configuration can be entered whenever there is none. Leaving it, or changing a single voter,
    /// requires that the latest configuration is committed.
    fn change_members(&mut self, leader: usize, b: u8, c: u8) {
        let state = &self.nodes[leader].state;
        let (config_index, current) = self.active_config(leader);
        let is_committed = config_index <= state.commit || self.bug == Some(Bug::ChangesTwiceAtOnce);
        let has_committed = state.log.iter().take(state.commit).any(|entry| entry.term == state.term)
            || self.bug == Some(Bug::ChangesBeforeItsFirstCommit);
        let node_bit = 1 << (usize::from(b) % self.nodes.len());
        let new_voters = u64::from(b) % (1 << self.nodes.len());
        let next = match c % 4 {
            0 if (current.voters | current.outgoing) & node_bit == 0 => {
                Membership { learners: current.learners ^ node_bit, ..current }
            }
            _ if current.is_joint() && (is_committed || self.bug == Some(Bug::LeavesJointEarly)) => {
                Membership { outgoing: 0, ..current }
            }
            _ if current.is_joint() => return,
            1 if new_voters != 0 => Membership {
                voters: new_voters,
                outgoing: current.voters,
                learners: current.learners & !new_voters,
            },
            _ if is_committed && has_committed && current.voters != node_bit => Membership {
                voters: current.voters ^ node_bit,
                learners: current.learners & !node_bit,
                outgoing: 0,
            },
            _ => return,
        };
        for (n, progress) in self.nodes[leader].state.progress.iter_mut().enumerate() {
            if contains(next.all_nodes(), n) && !contains(current.all_nodes(), n) {
                *progress = (0, 1);
            }
        }
        self.append(leader, next.to_command());
    }

    /// Replicates the leader's log, or a prefix of it, to the selected followers, and delivers their
    /// replies. Removed nodes can be selected too.
    fn replicate(&mut self, leader: usize, follower_mask: u8, omitted: u8) {
        self.sync(leader);
        for n in (0..self.nodes.len()).filter(|&n| contains(u64::from(follower_mask), n) && n != leader) {
            let State { role, term, log, commit, .. } = self.nodes[leader].state.clone();
            let node = &self.nodes[n];
            if role != Role::Leader || !node.is_up {
                continue;
            }
            if node.state.term > term {
                self.become_follower(leader, node.state.term);
                self.step(leader);
                continue;
            }
            self.become_follower(n, term);
            let omitted = if omitted.is_multiple_of(4) { usize::from(omitted / 8) } else { 0 };
            let length = log.len() - omitted % (log.len() + 1);
            let state = &mut self.nodes[n].state;
            let prefix_len = state.log.iter().zip(&log[..length]).take_while(|(a, b)| a == b).count();
            if prefix_len < length {
                state.log.truncate(prefix_len);
                state.log.extend_from_slice(&log[prefix_len..length]);
                state.changed_from = Some(prefix_len + 1);
            }
            state.commit = state.commit.max(commit.min(length));
            self.sync(n);
            self.step(n);
            let message = MessageInfo { kind: Kind::AppendEntriesReply, term, ..MessageInfo::default() };
            self.history.push(Event::Received { node: leader, from: n, message });
            let (matched, next) = &mut self.nodes[leader].state.progress[n];
            (*matched, *next) = ((*matched).max(length), (*next).max(length + 1));
            self.step(leader);
        }
    }

    /// Commits the entries that a quorum has, and steps down if that removes the leader. Alternatively
    /// the leader announces the commit to some followers, and crashes before it is observed itself.
    fn commit(&mut self, leader: usize, follower_mask: u8, crashes: bool) {
        let Node { state, disk_log, .. } = &self.nodes[leader];
        let replicas = |length: usize| {
            let has_prefix = |n: usize| match n == leader {
                true => disk_log.starts_with(&state.log[..length]),
                false => state.progress[n].0 >= length,
            };
            (0..self.nodes.len()).filter(|&n| has_prefix(n)).collect()
        };
        let can_commit = |&length: &usize| {
            state.log[length - 1].term == state.term && self.has_quorum(leader, &replicas(length))
        };
        let Some(length) = (state.commit + 1..=state.log.len()).rfind(can_commit) else { return };
        if crashes {
            let (term, progress) = (state.term, state.progress.clone());
            for n in (0..self.nodes.len()).filter(|&n| contains(u64::from(follower_mask), n) && n != leader) {
                let Node { is_up, state, .. } = &mut self.nodes[n];
                if *is_up && state.term == term {
                    state.commit = state.commit.max(length.min(progress[n].0));
                    self.step(n);
                }
            }
            return self.crash(leader);
        }
        let (config_index, members) = self.active_config(leader);
        let state = &mut self.nodes[leader].state;
        state.commit = length;
        if config_index <= length && !is_voter(members, leader) {
            state.role = Role::Follower;
        }
        self.step(leader);
    }

    fn crash(&mut self, n: usize) {
        self.nodes[n].is_up = false;
        self.history.push(Event::Crash(n));
    }

    fn restart(&mut self, n: usize) {
        let Node { is_up, state, disk_log, .. } = &mut self.nodes[n];
        *is_up = true;
        (state.role, state.commit, state.changed_from) = (Role::Follower, 0, None);
        state.log.clone_from(disk_log);
        self.nodes[n].state.members = Some(self.active_config(n).1);
        self.history.push(Event::Start(n, self.nodes[n].state.clone()));
    }

    /// Wipes and retires a non-member, unless some log has a pending configuration that adds it.
    fn retire(&mut self, n: usize) {
        let configs = self.configurations(0, &self.committed);
        let (config_index, members) = configs.last().expect("it began with one");
        let adds_node = |log: &Vec<Entry>| {
            log.iter()
                .skip(*config_index)
                .filter_map(members_in)
                .any(|members| contains(members.all_nodes(), n))
        };
        let is_being_added =
            self.nodes.iter().any(|node| adds_node(&node.disk_log) || adds_node(&node.state.log));
        if !contains(members.all_nodes(), n) && !is_being_added {
            self.crash(n);
            self.nodes[n].is_retired = true;
            self.nodes[n].disk_log.clear();
            self.history.push(Event::Disk { node: n, from: 1, entries: vec![] });
        }
    }

    /// If that bug is planted, drops the last entry from a node's disk.
    fn lose_last_entry(&mut self, n: usize) {
        if self.bug == Some(Bug::LosesEntries) && self.nodes[n].disk_log.pop().is_some() {
            let from = self.nodes[n].disk_log.len() + 1;
            self.history.push(Event::Disk { node: n, from, entries: vec![] });
        }
    }
}
