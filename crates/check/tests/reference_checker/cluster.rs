//! A small model of a Raft cluster. Its histories are valid unless a bug is planted.
//!
//! Messages are never lost or delayed, except that a candidate may count its votes at any later
//! time. The aim is to interleave terms, votes, logs, commits and crashes in every order that Raft
//! allows.

mod snapshots;

use crate::cluster::snapshots::Snapshot;
use crate::history::{Event, State};
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Command, Entry, Term};

/// A random operation: an action and its three arguments.
pub(crate) type Op = [u8; 4];

/// A bug that can be planted in the model.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    VotesWithoutLogCheck,
    VotesTwice,
    HalfIsEnough,
    VoteNotStored,
    TermFalls,
    CommitsOlderTerm,
    CommitsUncounted,
    CommitsPastNew,
    CommitGoesBack,
    LeaderCutsItsLog,
    LeaderReplacesEntries,
    KeepsConflictingTail,
    SkipsPreviousCheck,
    AcknowledgesUnsynced,
    CutsDurableEntries,
    RecoversLess,
    AppliesOtherCommand,
    AppliesWithGap,
    StatesDiffer,
    MatchGoesBack,
    NextMeetsMatch,
    SnapshotDropsTail,
    SnapshotOfUnknownLog,
    RestoresOtherState,
    RestoresOtherIndex,
}

impl Bug {
    pub(crate) const ALL: [Self; 25] = [
        Self::VotesWithoutLogCheck,
        Self::VotesTwice,
        Self::HalfIsEnough,
        Self::VoteNotStored,
        Self::TermFalls,
        Self::CommitsOlderTerm,
        Self::CommitsUncounted,
        Self::CommitsPastNew,
        Self::CommitGoesBack,
        Self::LeaderCutsItsLog,
        Self::LeaderReplacesEntries,
        Self::KeepsConflictingTail,
        Self::SkipsPreviousCheck,
        Self::AcknowledgesUnsynced,
        Self::CutsDurableEntries,
        Self::RecoversLess,
        Self::AppliesOtherCommand,
        Self::AppliesWithGap,
        Self::StatesDiffer,
        Self::MatchGoesBack,
        Self::NextMeetsMatch,
        Self::SnapshotDropsTail,
        Self::SnapshotOfUnknownLog,
        Self::RestoresOtherState,
        Self::RestoresOtherIndex,
    ];
}

#[derive(Clone, Debug)]
struct Node {
    is_up: bool,
    state: State,
    vote: Option<usize>,
    votes_received: Vec<usize>,
    disk_term: Term,
    disk_vote: Option<usize>,
    disk_log: Vec<Entry>,
    disk_snapshot: Snapshot,
    snapshot: Snapshot,
    /// The hash of its state machine.
    hash: u64,
}

/// The cluster and its history so far.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) history: Vec<Event>,
    nodes: Vec<Node>,
    bug: Option<Bug>,
    /// Whether its nodes take snapshots.
    takes_snapshots: bool,
    /// Whether the current operation may trigger the bug.
    is_bug_armed: bool,
    serial: u64,
}

/// The length of the common prefix of two logs.
fn common_prefix_len(a: &[Entry], b: &[Entry]) -> usize {
    a.iter().zip(b).take_while(|(x, y)| x == y).count()
}

impl Cluster {
    pub(crate) fn new(nodes: usize, takes_snapshots: bool, bug: Option<Bug>) -> Self {
        let state = State {
            role: Role::Follower,
            term: 0,
            commit: 0,
            applied: 0,
            log: vec![],
            snapshot_index: 0,
            changed_from: None,
            progress: vec![(0, 1); nodes],
            members: None,
        };
        let history = (0..nodes).map(|n| Event::Start(n, state.clone())).collect();
        let node = Node {
            is_up: true,
            state,
            vote: None,
            votes_received: vec![],
            disk_term: 0,
            disk_vote: None,
            disk_log: vec![],
            disk_snapshot: Snapshot::default(),
            snapshot: Snapshot::default(),
            hash: 0,
        };
        Self { history, nodes: vec![node; nodes], bug, takes_snapshots, is_bug_armed: false, serial: 0 }
    }

    pub(crate) fn apply(&mut self, [action, a, b, c]: Op) {
        let (n, peer) = (usize::from(a) % self.nodes.len(), usize::from(b) % self.nodes.len());
        self.is_bug_armed = c % 2 == 0;
        if !self.nodes[n].is_up {
            if action % 4 == 0 {
                self.restart(n);
            }
            return;
        }
        let any_leader = self.pick_leader(usize::from(a));
        let leader = any_leader.unwrap_or(n);
        match action % 32 {
            0..3 if any_leader.is_some() && c % 4 < 2 => self.replicate(leader, peer, 0),
            0..3 => self.start_election(n, b, c % 3 == 0),
            3..5 => self.count_votes(n),
            5..9 => self.request(leader),
            9..12 => self.sync(leader),
            12..21 => self.replicate(leader, peer, usize::from(c)),
            21..25 => self.commit(leader),
            25..28 => {
                let n = if c % 4 < 2 { n } else { leader };
                self.apply_committed(n);
                if self.takes_snapshots && b % 4 < 3 {
                    self.compact(n, b % 4 < 2);
                }
            }
            28 => self.crash(n),
            29 => self.idle_step(n),
            _ => self.idle_step(leader),
        }
    }

    /// Picks one of the running leaders, if there are any.
    fn pick_leader(&self, pick: usize) -> Option<usize> {
        let is_leader = |&n: &usize| self.nodes[n].is_up && self.nodes[n].state.role == Role::Leader;
        let leaders: Vec<_> = (0..self.nodes.len()).filter(is_leader).collect();
        leaders.get(pick % leaders.len().max(1)).copied()
    }

    fn bug_triggers(&self, bug: Bug) -> bool {
        self.is_bug_armed && self.bug == Some(bug)
    }

    fn step(&mut self, n: usize) {
        self.history.push(Event::Step(n, self.nodes[n].state.clone()));
        self.nodes[n].state.changed_from = None;
    }

    fn send(&mut self, from: usize, to: usize, message: MessageInfo) {
        self.history.push(Event::Sent { from, to, message });
    }

    /// Persists the node's current term and vote, unless the bug skips that.
    fn store_vote(&mut self, n: usize) {
        if self.bug_triggers(Bug::VoteNotStored) {
            return;
        }
        let node = &mut self.nodes[n];
        (node.disk_term, node.disk_vote) = (node.state.term, node.vote);
        self.history.push(Event::HardState { node: n, term: node.disk_term, vote: node.disk_vote });
    }

    fn become_follower(&mut self, n: usize, term: Term) {
        let node = &mut self.nodes[n];
        if term > node.state.term {
            (node.state.term, node.vote) = (term, None);
            self.store_vote(n);
        }
        self.nodes[n].state.role = Role::Follower;
    }

    /// Persists what the disk lacks of the in-memory log: the suffix, and the snapshot if needed.
    fn sync(&mut self, n: usize) {
        let node = &self.nodes[n];
        if common_prefix_len(&node.state.log, &node.disk_log) < node.state.snapshot_index {
            self.store_snapshot(n);
        }
        let node = &mut self.nodes[n];
        let prefix_len = common_prefix_len(&node.state.log, &node.disk_log);
        if prefix_len < node.state.log.len() || prefix_len < node.disk_log.len() {
            let entries = node.state.log[prefix_len..].to_vec();
            node.disk_log.clone_from(&node.state.log);
            self.history.push(Event::Disk { node: n, from: prefix_len + 1, entries });
        }
    }

    fn start_election(&mut self, n: usize, voter_mask: u8, counts_votes: bool) {
        let node = &mut self.nodes[n];
        node.state.role = Role::Candidate;
        node.state.term += 1;
        (node.vote, node.votes_received) = (Some(n), vec![n]);
        let term = node.state.term;
        self.store_vote(n);
        let others: Vec<_> = (0..self.nodes.len()).filter(|&voter| voter != n).collect();
        for &voter in &others {
            self.send(n, voter, MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() });
        }
        self.step(n);
        for voter in others {
            if voter_mask >> voter & 1 == 1 && self.nodes[voter].is_up && self.nodes[voter].state.term <= term
            {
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
            (log.last().map_or(0, |entry| entry.term), log.len())
        };
        let is_up_to_date =
            log_end(candidate) >= log_end(voter) || self.bug_triggers(Bug::VotesWithoutLogCheck);
        let can_vote =
            self.nodes[voter].vote.is_none_or(|vote| vote == candidate) || self.bug_triggers(Bug::VotesTwice);
        let granted = is_up_to_date && can_vote;
        if granted {
            self.nodes[voter].vote = Some(candidate);
            self.store_vote(voter);
            self.nodes[candidate].votes_received.push(voter);
        }
        let granted = Some(granted);
        self.send(
            voter,
            candidate,
            MessageInfo { kind: Kind::RequestVoteReply, term, granted, ..MessageInfo::default() },
        );
        self.step(voter);
    }

    fn count_votes(&mut self, n: usize) {
        let quorum = if self.bug_triggers(Bug::HalfIsEnough) {
            self.nodes.len() / 2
        } else {
            self.nodes.len() / 2 + 1
        };
        let node = &mut self.nodes[n];
        if node.state.role != Role::Candidate || node.votes_received.len() < quorum {
            return;
        }
        node.state.role = Role::Leader;
        let next = node.state.log.len() + 1;
        node.state.progress.fill((0, next));
        self.append(n, None);
        self.step(n);
    }

    fn append(&mut self, n: usize, command: Option<Command>) {
        let state = &mut self.nodes[n].state;
        state.log.push(Entry { term: state.term, command });
        state.changed_from = Some(state.changed_from.unwrap_or(usize::MAX).min(state.log.len()));
    }

    fn new_command(&mut self) -> Option<Command> {
        self.serial += 1;
        Some(Command::new(0, self.serial))
    }

    fn request(&mut self, n: usize) {
        if self.nodes[n].state.role == Role::Leader {
            let command = self.new_command();
            self.append(n, command);
            self.step(n);
        }
    }

    /// Replicates a prefix of the leader's log to a follower, and delivers the follower's reply.
    fn replicate(&mut self, leader: usize, to: usize, length: usize) {
        if self.nodes[leader].state.role != Role::Leader || leader == to || !self.nodes[to].is_up {
            return;
        }
        let (term, follower_term) = (self.nodes[leader].state.term, self.nodes[to].state.term);
        if follower_term > term {
            self.become_follower(leader, follower_term);
            self.step(leader);
            return;
        }
        let leader_log = self.nodes[leader].state.log.clone();
        let omitted = if self.bug_triggers(Bug::CommitsPastNew) { leader_log.len() } else { length / 4 };
        let length = leader_log.len() - omitted % (leader_log.len() + 1);
        let installed = self.needed_snapshot(to, &leader_log, length, self.nodes[leader].snapshot);
        let length = installed.map_or(length, |snapshot| snapshot.index);
        self.send(leader, to, MessageInfo { kind: Kind::AppendEntries, term, ..MessageInfo::default() });
        self.step(leader);
        self.become_follower(to, term);
        match installed {
            Some(snapshot) => self.install(to, &leader_log[..length], snapshot),
            None => self.append_entries(to, &leader_log[..length]),
        }
        let commit =
            if self.bug_triggers(Bug::CommitsPastNew) { self.nodes[to].state.log.len() } else { length };
        let state = &self.nodes[leader].state;
        let commit = state.commit.min(commit);
        let state = &mut self.nodes[to].state;
        state.commit = state.commit.max(commit);
        if !self.bug_triggers(Bug::AcknowledgesUnsynced) {
            self.sync(to);
        }
        let acknowledged = Some(length as u64);
        let message =
            MessageInfo { kind: Kind::AppendEntriesReply, term, acknowledged, ..MessageInfo::default() };
        self.send(to, leader, message);
        self.step(to);
        self.history.push(Event::Received { node: leader, from: to, message });
        let (matched, next) = self.nodes[leader].state.progress[to];
        let matched = if self.bug_triggers(Bug::MatchGoesBack) { length } else { matched.max(length) };
        let next = if self.bug_triggers(Bug::NextMeetsMatch) { matched } else { next.max(matched + 1) };
        self.nodes[leader].state.progress[to] = (matched, next);
        self.step(leader);
    }

    fn append_entries(&mut self, n: usize, leader_log: &[Entry]) {
        let (skips_check, keeps_tail) =
            (self.bug_triggers(Bug::SkipsPreviousCheck), self.bug_triggers(Bug::KeepsConflictingTail));
        let state = &mut self.nodes[n].state;
        let covered = state.snapshot_index.min(leader_log.len());
        let prefix_len = covered + common_prefix_len(&state.log[covered..], &leader_log[covered..]);
        if skips_check && let Some(&last) = leader_log.last() {
            state.log.push(last);
            state.changed_from = Some(state.log.len());
        } else if keeps_tail && prefix_len < leader_log.len().min(state.log.len()) {
            state.log[prefix_len] = leader_log[prefix_len];
            state.changed_from = Some(prefix_len + 1);
        } else if prefix_len < leader_log.len() {
            state.log.truncate(prefix_len);
            state.log.extend_from_slice(&leader_log[prefix_len..]);
            state.changed_from = Some(prefix_len + 1);
        }
    }

    fn commit(&mut self, n: usize) {
        let state = &self.nodes[n].state;
        if state.role != Role::Leader {
            return;
        }
        let is_on_quorum = |index: usize| {
            let on_leader_disk = self.nodes[n].disk_log.get(..index) == Some(&state.log[..index]);
            let matched = state.progress.iter().filter(|(matched, _)| *matched >= index).count();
            usize::from(on_leader_disk) + matched > self.nodes.len() / 2
                || self.bug_triggers(Bug::CommitsUncounted)
        };
        let is_current_term = |index: usize| {
            state.log[index - 1].term == state.term || self.bug_triggers(Bug::CommitsOlderTerm)
        };
        let highest =
            (state.commit + 1..=state.log.len()).rev().find(|&i| is_on_quorum(i) && is_current_term(i));
        let Some(highest) = highest else { return };
        self.nodes[n].state.commit = highest;
        self.step(n);
    }

    fn apply_committed(&mut self, n: usize) {
        let gap = usize::from(self.bug_triggers(Bug::AppliesWithGap));
        let state = &self.nodes[n].state;
        for index in state.applied + 1 + gap..=state.commit.min(state.log.len()) {
            let mut command = self.nodes[n].state.log[index - 1].command;
            if self.bug_triggers(Bug::AppliesOtherCommand) {
                command = self.new_command();
            }
            let mut hash = index as u64 * 1000 + command.map_or(0, Command::serial);
            hash += u64::from(self.bug_triggers(Bug::StatesDiffer)) * ((n as u64 + 1) << 32);
            self.history.push(Event::Applied { node: n, index, command, hash });
            (self.nodes[n].state.applied, self.nodes[n].hash) = (index, hash);
        }
        self.step(n);
    }

    fn crash(&mut self, n: usize) {
        self.nodes[n].is_up = false;
        self.history.push(Event::Crash(n));
    }

    fn restart(&mut self, n: usize) {
        let lost_entries = usize::from(self.bug_triggers(Bug::RecoversLess));
        let node = &mut self.nodes[n];
        node.is_up = true;
        let state = &mut node.state;
        (state.role, state.term, state.commit, state.applied) = (Role::Follower, node.disk_term, 0, 0);
        let snapshot = node.disk_snapshot;
        state.log = node.disk_log
            [..node.disk_log.len() - lost_entries.min(node.disk_log.len() - snapshot.index)]
            .to_vec();
        (state.changed_from, state.snapshot_index) = (None, snapshot.index);
        (node.vote, node.snapshot, node.hash) = (node.disk_vote, snapshot, 0);
        if snapshot.index > 0 {
            self.restore(n, snapshot);
        }
        let state = &mut self.nodes[n].state;
        state.commit = snapshot.index;
        self.history.push(Event::Start(n, state.clone()));
    }

    /// Runs a step that does nothing, unless the bug corrupts the node's state in it.
    fn idle_step(&mut self, n: usize) {
        let is_leader = self.nodes[n].state.role == Role::Leader;
        let state = &mut self.nodes[n].state;
        let has_entries = state.log.len() > state.snapshot_index;
        if is_leader && has_entries && self.bug_triggers(Bug::LeaderReplacesEntries) {
            let state = &mut self.nodes[n].state;
            state.changed_from = state.log.pop().map(|_| state.log.len() + 1);
            let command = self.new_command();
            self.append(n, command);
        }
        if self.bug_triggers(Bug::SnapshotOfUnknownLog) {
            self.forge_snapshot(n);
        }
        let (term_regresses, cuts_log) =
            (self.bug_triggers(Bug::TermFalls), self.bug_triggers(Bug::LeaderCutsItsLog));
        let (commit_regresses, loses_entry) =
            (self.bug_triggers(Bug::CommitGoesBack), self.bug_triggers(Bug::CutsDurableEntries));
        let node = &mut self.nodes[n];
        let state = &mut node.state;
        if is_leader && has_entries && cuts_log {
            state.changed_from = state.log.pop().map(|_| state.log.len() + 1);
        }
        if term_regresses {
            state.term = state.term.saturating_sub(1);
        }
        if commit_regresses {
            state.commit = state.commit.saturating_sub(1);
        }
        if loses_entry && node.disk_log.len() > node.disk_snapshot.index && node.disk_log.pop().is_some() {
            self.history.push(Event::Disk { node: n, from: node.disk_log.len() + 1, entries: vec![] });
        }
        self.step(n);
    }
}
