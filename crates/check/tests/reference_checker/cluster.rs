//! A small model of a Raft cluster. Its event histories are valid unless a bug is injected.
//!
//! Messages are never lost or delayed, except that a candidate may count its votes at any later
//! time. The model aims to interleave terms, votes, appends, commits and crashes in every order
//! that Raft allows.

mod partial_writes;
mod snapshots;

use crate::cluster::snapshots::Snapshot;
use crate::history::{Event, NodeState};
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Command, Entry, Term};

/// Four random bytes. The first selects an action, and the others select its nodes and options.
pub(crate) type RandomOperation = [u8; 4];

/// A bug that can be injected into the model cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum InjectedBug {
    VotesWithoutLogCheck,
    VotesTwice,
    ElectedByHalfOfVotes,
    VoteNotPersisted,
    TermDecreases,
    CommitsOldTermEntry,
    CommitsWithoutQuorum,
    CommitsPastLastNewEntry,
    CommitIndexDecreases,
    LeaderTruncatesLog,
    LeaderReplacesEntries,
    KeepsConflictingSuffix,
    SkipsPrevLogCheck,
    AcknowledgesBeforeFsync,
    LosesDurableEntry,
    LosesEntryOnRestart,
    AppliesWrongCommand,
    SkipsEntryOnApply,
    StateMachinesDiverge,
    MatchIndexDecreases,
    NextIndexEqualsMatchIndex,
    SnapshotDropsLogSuffix,
    SnapshotMatchesNoLog,
    RestoresWrongState,
    RestoresWrongAppliedIndex,
}

impl InjectedBug {
    pub(crate) const ALL: [Self; 25] = [
        Self::VotesWithoutLogCheck,
        Self::VotesTwice,
        Self::ElectedByHalfOfVotes,
        Self::VoteNotPersisted,
        Self::TermDecreases,
        Self::CommitsOldTermEntry,
        Self::CommitsWithoutQuorum,
        Self::CommitsPastLastNewEntry,
        Self::CommitIndexDecreases,
        Self::LeaderTruncatesLog,
        Self::LeaderReplacesEntries,
        Self::KeepsConflictingSuffix,
        Self::SkipsPrevLogCheck,
        Self::AcknowledgesBeforeFsync,
        Self::LosesDurableEntry,
        Self::LosesEntryOnRestart,
        Self::AppliesWrongCommand,
        Self::SkipsEntryOnApply,
        Self::StateMachinesDiverge,
        Self::MatchIndexDecreases,
        Self::NextIndexEqualsMatchIndex,
        Self::SnapshotDropsLogSuffix,
        Self::SnapshotMatchesNoLog,
        Self::RestoresWrongState,
        Self::RestoresWrongAppliedIndex,
    ];
}

#[derive(Clone, Debug)]
struct ModelNode {
    is_up: bool,
    state: NodeState,
    voted_for: Option<usize>,
    votes_received: Vec<usize>,
    disk_term: Term,
    disk_voted_for: Option<usize>,
    disk_log: Vec<Entry>,
    disk_snapshot: Snapshot,
    snapshot: Snapshot,
    /// The hash of this node's state machine.
    state_hash: u64,
}

/// A model Raft cluster, with the history of events that it has produced.
#[derive(Clone, Debug)]
pub(crate) struct ModelCluster {
    pub(crate) history: Vec<Event>,
    nodes: Vec<ModelNode>,
    bug: Option<InjectedBug>,
    /// Whether the nodes compact their logs into snapshots.
    takes_snapshots: bool,
    /// Whether a follower may crash in the middle of a log write.
    pub(crate) has_partial_writes: bool,
    /// Whether the injected bug is enabled during the current random operation.
    is_bug_enabled: bool,
    last_serial: u64,
}

/// The length of the common prefix of two logs.
fn common_prefix_len(a: &[Entry], b: &[Entry]) -> usize {
    a.iter().zip(b).take_while(|(x, y)| x == y).count()
}

impl ModelCluster {
    pub(crate) fn new(node_count: usize, takes_snapshots: bool, bug: Option<InjectedBug>) -> Self {
        let state = NodeState {
            role: Role::Follower,
            term: 0,
            commit_index: 0,
            last_applied: 0,
            log: vec![],
            snapshot_index: 0,
            first_changed_index: None,
            peer_progress: vec![(0, 1); node_count],
            members: None,
        };
        let history = (0..node_count).map(|n| Event::Start(n, state.clone())).collect();
        let node = ModelNode {
            is_up: true,
            state,
            voted_for: None,
            votes_received: vec![],
            disk_term: 0,
            disk_voted_for: None,
            disk_log: vec![],
            disk_snapshot: Snapshot::default(),
            snapshot: Snapshot::default(),
            state_hash: 0,
        };
        Self {
            history,
            nodes: vec![node; node_count],
            bug,
            takes_snapshots,
            has_partial_writes: false,
            is_bug_enabled: false,
            last_serial: 0,
        }
    }

    pub(crate) fn run_operation(
        &mut self,
        [action, random_node, random_peer, random_option]: RandomOperation,
    ) {
        let (n, peer) =
            (usize::from(random_node) % self.nodes.len(), usize::from(random_peer) % self.nodes.len());
        self.is_bug_enabled = random_option % 2 == 0;
        if !self.nodes[n].is_up {
            if action % 4 == 0 {
                self.restart(n);
            }
            return;
        }
        let live_leader = self.pick_leader(usize::from(random_node));
        let leader = live_leader.unwrap_or(n);
        match action % 32 {
            0..3 if live_leader.is_some() && random_option % 4 < 2 => self.replicate(leader, peer, 0),
            0..3 => self.start_election(n, random_peer, random_option % 3 == 0),
            3..5 => self.count_votes(n),
            5..9 => self.propose_command(leader),
            9..12 => self.persist_log(leader),
            12..21 => self.replicate(leader, peer, usize::from(random_option)),
            21..25 => self.advance_commit_index(leader),
            25..28 => {
                let n = if random_option % 4 < 2 { n } else { leader };
                self.apply_committed(n);
                if self.takes_snapshots && random_peer % 4 < 3 {
                    self.compact(n, random_peer % 4 < 2);
                }
            }
            28 => self.crash(n),
            29 => self.idle_step(n),
            _ => self.idle_step(leader),
        }
    }

    /// Picks one of the running leaders, if there are any.
    fn pick_leader(&self, random_choice: usize) -> Option<usize> {
        let is_leader = |&n: &usize| self.nodes[n].is_up && self.nodes[n].state.role == Role::Leader;
        let leaders: Vec<_> = (0..self.nodes.len()).filter(is_leader).collect();
        leaders.get(random_choice % leaders.len().max(1)).copied()
    }

    fn bug_triggers(&self, bug: InjectedBug) -> bool {
        self.is_bug_enabled && self.bug == Some(bug)
    }

    fn record_step(&mut self, n: usize) {
        self.history.push(Event::Step(n, self.nodes[n].state.clone()));
        self.nodes[n].state.first_changed_index = None;
    }

    fn send(&mut self, from: usize, to: usize, message: MessageInfo) {
        self.history.push(Event::Sent { from, to, message });
    }

    /// Persists node `n`'s current term and vote, unless `InjectedBug::VoteNotPersisted` triggers.
    fn persist_hard_state(&mut self, n: usize) {
        if self.bug_triggers(InjectedBug::VoteNotPersisted) {
            return;
        }
        let node = &mut self.nodes[n];
        (node.disk_term, node.disk_voted_for) = (node.state.term, node.voted_for);
        self.history.push(Event::HardStatePersisted {
            node: n,
            term: node.disk_term,
            voted_for: node.disk_voted_for,
        });
    }

    fn become_follower(&mut self, n: usize, term: Term) {
        let node = &mut self.nodes[n];
        if term > node.state.term {
            (node.state.term, node.voted_for) = (term, None);
            self.persist_hard_state(n);
        }
        self.nodes[n].state.role = Role::Follower;
    }

    /// Makes node `n`'s disk match its in-memory log. Writes the snapshot first if the disk lacks
    /// entries that the snapshot covers.
    fn persist_log(&mut self, n: usize) {
        let node = &self.nodes[n];
        if common_prefix_len(&node.state.log, &node.disk_log) < node.state.snapshot_index {
            self.persist_snapshot(n);
        }
        let node = &mut self.nodes[n];
        let prefix_len = common_prefix_len(&node.state.log, &node.disk_log);
        if prefix_len < node.state.log.len() || prefix_len < node.disk_log.len() {
            let entries = node.state.log[prefix_len..].to_vec();
            node.disk_log.clone_from(&node.state.log);
            self.history.push(Event::LogPersisted { node: n, first_index: prefix_len + 1, entries });
        }
    }

    fn start_election(&mut self, n: usize, voter_mask: u8, counts_votes_immediately: bool) {
        let node = &mut self.nodes[n];
        node.state.role = Role::Candidate;
        node.state.term += 1;
        (node.voted_for, node.votes_received) = (Some(n), vec![n]);
        let term = node.state.term;
        self.persist_hard_state(n);
        let peers: Vec<_> = (0..self.nodes.len()).filter(|&voter| voter != n).collect();
        for &voter in &peers {
            self.send(n, voter, MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() });
        }
        self.record_step(n);
        for voter in peers {
            if voter_mask >> voter & 1 == 1 && self.nodes[voter].is_up && self.nodes[voter].state.term <= term
            {
                self.handle_vote_request(voter, n, term);
            }
        }
        if counts_votes_immediately {
            self.count_votes(n);
        }
    }

    fn handle_vote_request(&mut self, voter: usize, candidate: usize, term: Term) {
        if self.nodes[voter].state.term < term {
            self.become_follower(voter, term);
        }
        let last_term_and_index = |n: usize| {
            let log = &self.nodes[n].state.log;
            (log.last().map_or(0, |entry| entry.term), log.len())
        };
        let is_up_to_date = last_term_and_index(candidate) >= last_term_and_index(voter)
            || self.bug_triggers(InjectedBug::VotesWithoutLogCheck);
        let can_vote = self.nodes[voter].voted_for.is_none_or(|vote| vote == candidate)
            || self.bug_triggers(InjectedBug::VotesTwice);
        let granted = is_up_to_date && can_vote;
        if granted {
            self.nodes[voter].voted_for = Some(candidate);
            self.persist_hard_state(voter);
            self.nodes[candidate].votes_received.push(voter);
        }
        let granted = Some(granted);
        self.send(
            voter,
            candidate,
            MessageInfo { kind: Kind::RequestVoteReply, term, granted, ..MessageInfo::default() },
        );
        self.record_step(voter);
    }

    fn count_votes(&mut self, n: usize) {
        let quorum_size = if self.bug_triggers(InjectedBug::ElectedByHalfOfVotes) {
            self.nodes.len() / 2
        } else {
            self.nodes.len() / 2 + 1
        };
        let node = &mut self.nodes[n];
        if node.state.role != Role::Candidate || node.votes_received.len() < quorum_size {
            return;
        }
        node.state.role = Role::Leader;
        let next_index = node.state.log.len() + 1;
        node.state.peer_progress.fill((0, next_index));
        self.append_entry(n, None);
        self.record_step(n);
    }

    fn append_entry(&mut self, n: usize, command: Option<Command>) {
        let state = &mut self.nodes[n].state;
        state.log.push(Entry { term: state.term, command });
        state.first_changed_index =
            Some(state.first_changed_index.unwrap_or(usize::MAX).min(state.log.len()));
    }

    fn new_command(&mut self) -> Option<Command> {
        self.last_serial += 1;
        Some(Command::new(0, self.last_serial))
    }

    fn propose_command(&mut self, n: usize) {
        if self.nodes[n].state.role == Role::Leader {
            let command = self.new_command();
            self.append_entry(n, command);
            self.record_step(n);
        }
    }

    /// Sends the leader's log to a follower, and delivers the follower's reply. The random number
    /// `length_choice` decides how many entries at the end of the log are left out.
    fn replicate(&mut self, leader: usize, follower: usize, length_choice: usize) {
        if self.nodes[leader].state.role != Role::Leader || leader == follower || !self.nodes[follower].is_up
        {
            return;
        }
        let (term, follower_term) = (self.nodes[leader].state.term, self.nodes[follower].state.term);
        if follower_term > term {
            self.become_follower(leader, follower_term);
            self.record_step(leader);
            return;
        }
        let leader_log = self.nodes[leader].state.log.clone();
        let omitted_count = if self.bug_triggers(InjectedBug::CommitsPastLastNewEntry) {
            leader_log.len()
        } else {
            length_choice / 4
        };
        let last_sent_index = leader_log.len() - omitted_count % (leader_log.len() + 1);
        let sent_snapshot =
            self.snapshot_to_send(follower, &leader_log, last_sent_index, self.nodes[leader].snapshot);
        let last_sent_index = sent_snapshot.map_or(last_sent_index, |snapshot| snapshot.last_index);
        self.send(
            leader,
            follower,
            MessageInfo { kind: Kind::AppendEntries, term, ..MessageInfo::default() },
        );
        self.record_step(leader);
        self.become_follower(follower, term);
        match sent_snapshot {
            Some(snapshot) => self.install_snapshot(follower, &leader_log[..last_sent_index], snapshot),
            None => self.append_entries(follower, &leader_log[..last_sent_index]),
        }
        if self.maybe_interrupt_log_write(follower, length_choice) {
            return;
        }
        let commit_limit = if self.bug_triggers(InjectedBug::CommitsPastLastNewEntry) {
            self.nodes[follower].state.log.len()
        } else {
            last_sent_index
        };
        let state = &self.nodes[leader].state;
        let new_commit_index = state.commit_index.min(commit_limit);
        let state = &mut self.nodes[follower].state;
        state.commit_index = state.commit_index.max(new_commit_index);
        if !self.bug_triggers(InjectedBug::AcknowledgesBeforeFsync) {
            self.persist_log(follower);
        }
        let acked_index = Some(last_sent_index as u64);
        let message = MessageInfo {
            kind: Kind::AppendEntriesReply,
            term,
            acknowledged: acked_index,
            ..MessageInfo::default()
        };
        self.send(follower, leader, message);
        self.record_step(follower);
        self.history.push(Event::Received { node: leader, from: follower, message });
        let (match_index, next_index) = self.nodes[leader].state.peer_progress[follower];
        let match_index = if self.bug_triggers(InjectedBug::MatchIndexDecreases) {
            last_sent_index
        } else {
            match_index.max(last_sent_index)
        };
        let next_index = if self.bug_triggers(InjectedBug::NextIndexEqualsMatchIndex) {
            match_index
        } else {
            next_index.max(match_index + 1)
        };
        self.nodes[leader].state.peer_progress[follower] = (match_index, next_index);
        self.record_step(leader);
    }

    fn append_entries(&mut self, n: usize, leader_log: &[Entry]) {
        let (skips_prev_log_check, keeps_suffix) = (
            self.bug_triggers(InjectedBug::SkipsPrevLogCheck),
            self.bug_triggers(InjectedBug::KeepsConflictingSuffix),
        );
        let state = &mut self.nodes[n].state;
        let compacted_len = state.snapshot_index.min(leader_log.len());
        let prefix_len =
            compacted_len + common_prefix_len(&state.log[compacted_len..], &leader_log[compacted_len..]);
        if skips_prev_log_check && let Some(&last_entry) = leader_log.last() {
            state.log.push(last_entry);
            state.first_changed_index = Some(state.log.len());
        } else if keeps_suffix && prefix_len < leader_log.len().min(state.log.len()) {
            state.log[prefix_len] = leader_log[prefix_len];
            state.first_changed_index = Some(prefix_len + 1);
        } else if prefix_len < leader_log.len() {
            state.log.truncate(prefix_len);
            state.log.extend_from_slice(&leader_log[prefix_len..]);
            state.first_changed_index = Some(prefix_len + 1);
        }
    }

    fn advance_commit_index(&mut self, n: usize) {
        let state = &self.nodes[n].state;
        if state.role != Role::Leader {
            return;
        }
        let is_on_quorum = |index: usize| {
            let on_leader_disk = self.nodes[n].disk_log.get(..index) == Some(&state.log[..index]);
            let match_count =
                state.peer_progress.iter().filter(|(match_index, _)| *match_index >= index).count();
            usize::from(on_leader_disk) + match_count > self.nodes.len() / 2
                || self.bug_triggers(InjectedBug::CommitsWithoutQuorum)
        };
        let is_current_term = |index: usize| {
            state.log[index - 1].term == state.term || self.bug_triggers(InjectedBug::CommitsOldTermEntry)
        };
        let new_commit_index =
            (state.commit_index + 1..=state.log.len()).rev().find(|&i| is_on_quorum(i) && is_current_term(i));
        let Some(new_commit_index) = new_commit_index else { return };
        self.nodes[n].state.commit_index = new_commit_index;
        self.record_step(n);
    }

    fn apply_committed(&mut self, n: usize) {
        let skipped_count = usize::from(self.bug_triggers(InjectedBug::SkipsEntryOnApply));
        let state = &self.nodes[n].state;
        for index in state.last_applied + 1 + skipped_count..=state.commit_index.min(state.log.len()) {
            let mut command = self.nodes[n].state.log[index - 1].command;
            if self.bug_triggers(InjectedBug::AppliesWrongCommand) {
                command = self.new_command();
            }
            let mut state_hash = index as u64 * 1000 + command.map_or(0, Command::serial);
            state_hash +=
                u64::from(self.bug_triggers(InjectedBug::StateMachinesDiverge)) * ((n as u64 + 1) << 32);
            self.history.push(Event::EntryApplied { node: n, index, command, state_hash });
            (self.nodes[n].state.last_applied, self.nodes[n].state_hash) = (index, state_hash);
        }
        self.record_step(n);
    }

    fn crash(&mut self, n: usize) {
        self.nodes[n].is_up = false;
        self.history.push(Event::Crash(n));
    }

    fn restart(&mut self, n: usize) {
        let lost_entry_count = usize::from(self.bug_triggers(InjectedBug::LosesEntryOnRestart));
        let node = &mut self.nodes[n];
        node.is_up = true;
        let state = &mut node.state;
        (state.role, state.term, state.commit_index, state.last_applied) =
            (Role::Follower, node.disk_term, 0, 0);
        let snapshot = node.disk_snapshot;
        state.log = node.disk_log
            [..node.disk_log.len() - lost_entry_count.min(node.disk_log.len() - snapshot.last_index)]
            .to_vec();
        (state.first_changed_index, state.snapshot_index) = (None, snapshot.last_index);
        (node.voted_for, node.snapshot, node.state_hash) = (node.disk_voted_for, snapshot, 0);
        if snapshot.last_index > 0 {
            self.restore_snapshot(n, snapshot);
        }
        let state = &mut self.nodes[n].state;
        state.commit_index = snapshot.last_index;
        self.history.push(Event::Start(n, state.clone()));
    }

    /// Records a step in which node `n` does nothing, unless the injected bug corrupts its state.
    fn idle_step(&mut self, n: usize) {
        let is_leader = self.nodes[n].state.role == Role::Leader;
        let state = &mut self.nodes[n].state;
        let has_entries = state.log.len() > state.snapshot_index;
        if is_leader && has_entries && self.bug_triggers(InjectedBug::LeaderReplacesEntries) {
            let state = &mut self.nodes[n].state;
            state.first_changed_index = state.log.pop().map(|_| state.log.len() + 1);
            let command = self.new_command();
            self.append_entry(n, command);
        }
        if self.bug_triggers(InjectedBug::SnapshotMatchesNoLog) {
            self.fabricate_snapshot(n);
        }
        let (term_regresses, truncates_log) = (
            self.bug_triggers(InjectedBug::TermDecreases),
            self.bug_triggers(InjectedBug::LeaderTruncatesLog),
        );
        let (commit_regresses, loses_entry) = (
            self.bug_triggers(InjectedBug::CommitIndexDecreases),
            self.bug_triggers(InjectedBug::LosesDurableEntry),
        );
        let node = &mut self.nodes[n];
        let state = &mut node.state;
        if is_leader && has_entries && truncates_log {
            state.first_changed_index = state.log.pop().map(|_| state.log.len() + 1);
        }
        if term_regresses {
            state.term = state.term.saturating_sub(1);
        }
        if commit_regresses {
            state.commit_index = state.commit_index.saturating_sub(1);
        }
        if loses_entry && node.disk_log.len() > node.disk_snapshot.last_index && node.disk_log.pop().is_some()
        {
            self.history.push(Event::LogPersisted {
                node: n,
                first_index: node.disk_log.len() + 1,
                entries: vec![],
            });
        }
        self.record_step(n);
    }
}
