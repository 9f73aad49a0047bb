//! A small model of a Raft cluster with frequent membership changes: single-voter changes, joint
//! consensus and learners. Its event histories are valid unless a bug is injected.

use crate::history::{Event, NodeState};
use crate::members::reference::{config_in_entry, is_quorum};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Command, Entry, Term};

/// Four random bytes. The first selects an action, and the others select its nodes and options.
pub(crate) type RandomOperation = [u8; 4];

/// A membership bug that can be injected into the model cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum InjectedBug {
    CountsNewVotersOnly,
    MergesOldAndNewVoters,
    CountsLearners,
    AllowsConcurrentConfigChanges,
    ChangesConfigBeforeFirstCommit,
    LeavesJointConfigEarly,
    AdoptsConfigOnCommit,
    LosesDurableEntry,
}

impl InjectedBug {
    pub(crate) const ALL: [Self; 8] = [
        Self::CountsNewVotersOnly,
        Self::MergesOldAndNewVoters,
        Self::CountsLearners,
        Self::AllowsConcurrentConfigChanges,
        Self::ChangesConfigBeforeFirstCommit,
        Self::LeavesJointConfigEarly,
        Self::AdoptsConfigOnCommit,
        Self::LosesDurableEntry,
    ];
}

#[derive(Clone, Debug)]
struct ModelNode {
    is_up: bool,
    /// Whether the node has been shut down permanently and its disk wiped.
    is_decommissioned: bool,
    state: NodeState,
    voted_for: Option<usize>,
    votes_received: BTreeSet<usize>,
    disk_log: Vec<Entry>,
    /// The configuration that this node uses while its log has no configuration entry.
    initial_config: Membership,
}

/// A model Raft cluster, with the history of events that it has produced.
#[derive(Clone, Debug)]
pub(crate) struct ModelCluster {
    pub(crate) history: Vec<Event>,
    nodes: Vec<ModelNode>,
    bug: Option<InjectedBug>,
    /// The longest log prefix that any node has reported as committed.
    committed_log: Vec<Entry>,
}

fn mask_contains(node_bitmask: u64, n: usize) -> bool {
    node_bitmask >> n & 1 == 1
}

fn is_voter(members: Membership, n: usize) -> bool {
    mask_contains(members.voters | members.outgoing, n)
}

impl ModelCluster {
    pub(crate) fn new(node_count: usize, cluster_config: Membership, bug: Option<InjectedBug>) -> Self {
        let new_node = |n: usize| {
            let initial_config =
                if mask_contains(cluster_config.voters, n) { cluster_config } else { Membership::default() };
            let state = NodeState {
                role: Role::Follower,
                term: 0,
                commit_index: 0,
                last_applied: 0,
                log: vec![],
                snapshot_index: 0,
                first_changed_index: None,
                peer_progress: vec![(0, 1); node_count],
                members: Some(initial_config),
            };
            let (voted_for, votes_received, disk_log) = (None, BTreeSet::new(), vec![]);
            ModelNode {
                is_up: true,
                is_decommissioned: false,
                state,
                voted_for,
                votes_received,
                disk_log,
                initial_config,
            }
        };
        let nodes: Vec<_> = (0..node_count).map(new_node).collect();
        let history = nodes.iter().enumerate().map(|(n, node)| Event::Start(n, node.state.clone())).collect();
        Self { history, nodes, bug, committed_log: vec![] }
    }

    pub(crate) fn run_operation(&mut self, [action, random_node, peer_mask, random_option]: RandomOperation) {
        let n = usize::from(random_node) % self.nodes.len();
        if !self.nodes[n].is_up {
            if action % 4 == 0 && !self.nodes[n].is_decommissioned {
                self.restart(n);
            }
            return;
        }
        let is_leader = |&n: &usize| self.nodes[n].is_up && self.nodes[n].state.role == Role::Leader;
        let leaders: Vec<_> = (0..self.nodes.len()).filter(is_leader).collect();
        let leader = leaders.get(usize::from(random_node) % leaders.len().max(1)).copied();
        match (action % 32, leader) {
            (0..3, Some(leader)) if random_option % 4 < 3 => self.replicate(leader, peer_mask, 0),
            (0..3, _) | (_, None) => self.start_election(n, peer_mask, random_option % 4 > 0),
            (3..5, _) => self.count_votes(n),
            (5..7, Some(leader)) => self.append_entry(leader, None),
            (7..13, Some(leader)) => self.propose_config_change(leader, peer_mask, random_option),
            (13..21, Some(leader)) => self.replicate(leader, peer_mask, random_option),
            (21..28, Some(leader)) => self.advance_commit_index(leader, peer_mask, random_option % 8 == 0),
            (28, _) => self.crash(n),
            (29, _) => self.decommission_node(n),
            (30, _) => self.lose_last_entry(n),
            (_, Some(leader)) => self.crash(leader),
        }
    }

    /// Returns node `n`'s initial configuration (as index 0), followed by every configuration entry in
    /// `log` with its log index.
    fn configurations(&self, n: usize, log: &[Entry]) -> Vec<(usize, Membership)> {
        let configs_in_log =
            log.iter().enumerate().filter_map(|(i, entry)| Some((i + 1, config_in_entry(entry)?)));
        [(0, self.nodes[n].initial_config)].into_iter().chain(configs_in_log).collect()
    }

    fn active_config(&self, n: usize) -> (usize, Membership) {
        let state = &self.nodes[n].state;
        let adopts_on_commit = self.bug == Some(InjectedBug::AdoptsConfigOnCommit);
        let prefix_len =
            if adopts_on_commit { state.commit_index.min(state.log.len()) } else { state.log.len() };
        *self.configurations(n, &state.log[..prefix_len]).last().expect("it began with one")
    }

    fn record_step(&mut self, n: usize) {
        self.nodes[n].state.members = Some(self.active_config(n).1);
        let state = &mut self.nodes[n].state;
        if state.commit_index > self.committed_log.len() {
            self.committed_log = state.log.iter().take(state.commit_index).copied().collect();
        }
        self.history.push(Event::Step(n, state.clone()));
        state.first_changed_index = None;
    }

    /// Whether `nodes` form a quorum in node `n`'s active configuration. An injected bug may miscount.
    fn has_quorum(&self, n: usize, nodes: &BTreeSet<usize>) -> bool {
        let Membership { voters, outgoing, learners } = self.active_config(n).1;
        let members = match self.bug {
            Some(InjectedBug::CountsNewVotersOnly) => Membership { voters, ..Membership::default() },
            Some(InjectedBug::MergesOldAndNewVoters) => {
                Membership { voters: voters | outgoing, ..Membership::default() }
            }
            Some(InjectedBug::CountsLearners) => Membership { voters: voters | learners, outgoing, learners },
            _ => Membership { voters, outgoing, learners },
        };
        is_quorum(members, nodes)
    }

    fn persist_hard_state(&mut self, n: usize) {
        let ModelNode { state, voted_for: vote, .. } = &self.nodes[n];
        self.history.push(Event::HardStatePersisted { node: n, term: state.term, voted_for: *vote });
    }

    fn become_follower(&mut self, n: usize, term: Term) {
        let node = &mut self.nodes[n];
        node.state.role = Role::Follower;
        if term > node.state.term {
            (node.state.term, node.voted_for) = (term, None);
            self.persist_hard_state(n);
        }
    }

    fn persist_log(&mut self, n: usize) {
        let ModelNode { state, disk_log, .. } = &mut self.nodes[n];
        let prefix_len = disk_log.iter().zip(&state.log).take_while(|(a, b)| a == b).count();
        if prefix_len < disk_log.len().max(state.log.len()) {
            disk_log.clone_from(&state.log);
            self.history.push(Event::LogPersisted {
                node: n,
                first_index: prefix_len + 1,
                entries: disk_log[prefix_len..].to_vec(),
            });
        }
    }

    /// Node `n` starts an election, provided that it is a voter in its latest committed configuration
    /// or in a later, uncommitted configuration.
    fn start_election(&mut self, n: usize, voter_mask: u8, counts_votes_immediately: bool) {
        let ModelNode { state, .. } = &self.nodes[n];
        let configs = self.configurations(n, &state.log);
        let last_committed_position = configs
            .iter()
            .rposition(|(config_index, _)| *config_index <= state.commit_index)
            .expect("it began with one");
        if state.role == Role::Leader
            || !configs[last_committed_position..].iter().any(|(_, members)| is_voter(*members, n))
        {
            return;
        }
        let node = &mut self.nodes[n];
        (node.state.role, node.state.term) = (Role::Candidate, node.state.term + 1);
        (node.voted_for, node.votes_received) = (Some(n), BTreeSet::from([n]));
        let term = node.state.term;
        self.persist_hard_state(n);
        self.record_step(n);
        for voter in
            (0..self.nodes.len()).filter(|&voter| mask_contains(u64::from(voter_mask), voter) && voter != n)
        {
            if self.nodes[voter].is_up && self.nodes[voter].state.term <= term {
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
            (log.last().map(|last_entry| last_entry.term), log.len())
        };
        let can_vote = self.nodes[voter].voted_for.is_none_or(|vote| vote == candidate);
        let granted = can_vote && last_term_and_index(candidate) >= last_term_and_index(voter);
        if granted {
            self.nodes[voter].voted_for = Some(candidate);
            self.persist_hard_state(voter);
            self.nodes[candidate].votes_received.insert(voter);
        }
        let kind = Kind::RequestVoteReply;
        let message = MessageInfo { kind, term, granted: Some(granted), ..MessageInfo::default() };
        self.history.push(Event::Sent { from: voter, to: candidate, message });
        self.record_step(voter);
    }

    fn count_votes(&mut self, n: usize) {
        let node = &self.nodes[n];
        if node.state.role == Role::Candidate && self.has_quorum(n, &node.votes_received) {
            let state = &mut self.nodes[n].state;
            state.role = Role::Leader;
            state.peer_progress.fill((0, state.log.len() + 1));
            self.append_entry(n, None);
        }
    }

    fn append_entry(&mut self, n: usize, command: Option<Command>) {
        let state = &mut self.nodes[n].state;
        state.log.push(Entry { term: state.term, command });
        state.first_changed_index = Some(state.log.len());
        self.record_step(n);
    }

    /// The leader appends a random configuration entry, if Raft allows the change. Learners can change
    /// at any time, and joint consensus can begin whenever the configuration is not already joint. To
    /// leave joint consensus or change a single voter, the latest configuration must be committed.
    fn propose_config_change(&mut self, leader: usize, node_bits: u8, change_kind: u8) {
        let state = &self.nodes[leader].state;
        let (config_index, old_config) = self.active_config(leader);
        let is_config_committed = config_index <= state.commit_index
            || self.bug == Some(InjectedBug::AllowsConcurrentConfigChanges);
        let has_committed_in_term =
            state.log.iter().take(state.commit_index).any(|entry| entry.term == state.term)
                || self.bug == Some(InjectedBug::ChangesConfigBeforeFirstCommit);
        let node_bit = 1 << (usize::from(node_bits) % self.nodes.len());
        let new_voters = u64::from(node_bits) % (1 << self.nodes.len());
        let new_config = match change_kind % 4 {
            0 if (old_config.voters | old_config.outgoing) & node_bit == 0 => {
                Membership { learners: old_config.learners ^ node_bit, ..old_config }
            }
            _ if old_config.is_joint()
                && (is_config_committed || self.bug == Some(InjectedBug::LeavesJointConfigEarly)) =>
            {
                Membership { outgoing: 0, ..old_config }
            }
            _ if old_config.is_joint() => return,
            1 if new_voters != 0 => Membership {
                voters: new_voters,
                outgoing: old_config.voters,
                learners: old_config.learners & !new_voters,
            },
            _ if is_config_committed && has_committed_in_term && old_config.voters != node_bit => {
                Membership {
                    voters: old_config.voters ^ node_bit,
                    learners: old_config.learners & !node_bit,
                    outgoing: 0,
                }
            }
            _ => return,
        };
        for (n, progress) in self.nodes[leader].state.peer_progress.iter_mut().enumerate() {
            if mask_contains(new_config.all_nodes(), n) && !mask_contains(old_config.all_nodes(), n) {
                *progress = (0, 1);
            }
        }
        self.append_entry(leader, new_config.to_command());
    }

    /// Sends the leader's log to the nodes in `follower_mask`, which may include removed nodes, and
    /// delivers their replies. The random byte `omit_choice` decides how many entries at the end of
    /// the log are left out.
    fn replicate(&mut self, leader: usize, follower_mask: u8, omit_choice: u8) {
        self.persist_log(leader);
        for n in (0..self.nodes.len()).filter(|&n| mask_contains(u64::from(follower_mask), n) && n != leader)
        {
            let NodeState { role, term, log, commit_index: commit, .. } = self.nodes[leader].state.clone();
            let node = &self.nodes[n];
            if role != Role::Leader || !node.is_up {
                continue;
            }
            if node.state.term > term {
                self.become_follower(leader, node.state.term);
                self.record_step(leader);
                continue;
            }
            self.become_follower(n, term);
            let omitted_count = if omit_choice.is_multiple_of(4) { usize::from(omit_choice / 8) } else { 0 };
            let last_sent_index = log.len() - omitted_count % (log.len() + 1);
            let state = &mut self.nodes[n].state;
            let prefix_len =
                state.log.iter().zip(&log[..last_sent_index]).take_while(|(a, b)| a == b).count();
            if prefix_len < last_sent_index {
                state.log.truncate(prefix_len);
                state.log.extend_from_slice(&log[prefix_len..last_sent_index]);
                state.first_changed_index = Some(prefix_len + 1);
            }
            state.commit_index = state.commit_index.max(commit.min(last_sent_index));
            self.persist_log(n);
            self.record_step(n);
            let message = MessageInfo { kind: Kind::AppendEntriesReply, term, ..MessageInfo::default() };
            self.history.push(Event::Received { node: leader, from: n, message });
            let (match_index, next_index) = &mut self.nodes[leader].state.peer_progress[n];
            (*match_index, *next_index) =
                ((*match_index).max(last_sent_index), (*next_index).max(last_sent_index + 1));
            self.record_step(leader);
        }
    }

    /// The leader commits the entries that a quorum stores, and steps down if it has committed its own
    /// removal. If `leader_crashes` is set, the leader instead sends the new commit index to the nodes in
    /// `follower_mask`, and crashes before its own commit appears in the history.
    fn advance_commit_index(&mut self, leader: usize, follower_mask: u8, leader_crashes: bool) {
        let ModelNode { state, disk_log, .. } = &self.nodes[leader];
        let nodes_with_prefix = |candidate_index: usize| {
            let has_prefix = |n: usize| match n == leader {
                true => disk_log.starts_with(&state.log[..candidate_index]),
                false => state.peer_progress[n].0 >= candidate_index,
            };
            (0..self.nodes.len()).filter(|&n| has_prefix(n)).collect()
        };
        let can_commit = |&candidate_index: &usize| {
            state.log[candidate_index - 1].term == state.term
                && self.has_quorum(leader, &nodes_with_prefix(candidate_index))
        };
        let Some(candidate_index) = (state.commit_index + 1..=state.log.len()).rfind(can_commit) else {
            return;
        };
        if leader_crashes {
            let (term, progress) = (state.term, state.peer_progress.clone());
            for n in
                (0..self.nodes.len()).filter(|&n| mask_contains(u64::from(follower_mask), n) && n != leader)
            {
                let ModelNode { is_up, state, .. } = &mut self.nodes[n];
                if *is_up && state.term == term {
                    state.commit_index = state.commit_index.max(candidate_index.min(progress[n].0));
                    self.record_step(n);
                }
            }
            return self.crash(leader);
        }
        let (config_index, members) = self.active_config(leader);
        let state = &mut self.nodes[leader].state;
        state.commit_index = candidate_index;
        if config_index <= candidate_index && !is_voter(members, leader) {
            state.role = Role::Follower;
        }
        self.record_step(leader);
    }

    fn crash(&mut self, n: usize) {
        self.nodes[n].is_up = false;
        self.history.push(Event::Crash(n));
    }

    fn restart(&mut self, n: usize) {
        let ModelNode { is_up, state, disk_log, .. } = &mut self.nodes[n];
        *is_up = true;
        (state.role, state.commit_index, state.first_changed_index) = (Role::Follower, 0, None);
        state.log.clone_from(disk_log);
        self.nodes[n].state.members = Some(self.active_config(n).1);
        self.history.push(Event::Start(n, self.nodes[n].state.clone()));
    }

    /// Permanently shuts down node `n` and wipes its disk. Does nothing if `n` is a member, or if any
    /// log holds an uncommitted configuration that adds `n`.
    fn decommission_node(&mut self, n: usize) {
        let configs = self.configurations(0, &self.committed_log);
        let (config_index, members) = configs.last().expect("it began with one");
        let has_pending_add = |log: &Vec<Entry>| {
            log.iter()
                .skip(*config_index)
                .filter_map(config_in_entry)
                .any(|members| mask_contains(members.all_nodes(), n))
        };
        let is_being_added =
            self.nodes.iter().any(|node| has_pending_add(&node.disk_log) || has_pending_add(&node.state.log));
        if !mask_contains(members.all_nodes(), n) && !is_being_added {
            self.crash(n);
            self.nodes[n].is_decommissioned = true;
            self.nodes[n].disk_log.clear();
            self.history.push(Event::LogPersisted { node: n, first_index: 1, entries: vec![] });
        }
    }

    /// Drops the last entry from node `n`'s disk, if the injected bug is `InjectedBug::LosesDurableEntry`.
    fn lose_last_entry(&mut self, n: usize) {
        if self.bug == Some(InjectedBug::LosesDurableEntry) && self.nodes[n].disk_log.pop().is_some() {
            let first_index = self.nodes[n].disk_log.len() + 1;
            self.history.push(Event::LogPersisted { node: n, first_index, entries: vec![] });
        }
    }
}
