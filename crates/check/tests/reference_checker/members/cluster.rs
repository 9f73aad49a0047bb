//! A small abstract Raft cluster that changes its members all the time: one voter at a time, by joint consensus, and
//! learners. Its histories are legal by construction, unless it is given a flaw.

use crate::history::{Event, State};
use crate::members::judge::{is_quorum, members_in};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::types::{Command, Entry, Term};

/// What to do next: an action and three numbers to fill it in.
pub(crate) type Op = [u8; 4];

/// One way of changing the members wrongly.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Flaw {
    CountsNewVotersOnly,
    CountsBothHalvesTogether,
    CountsLearners,
    ChangesTwiceAtOnce,
    ChangesBeforeItsFirstCommit,
    LeavesJointEarly,
    UsesMembersWhenCommitted,
    LosesEntries,
}

impl Flaw {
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
    up: bool,
    /// The machine was thrown away.
    gone: bool,
    state: State,
    vote: Option<usize>,
    granted: BTreeSet<usize>,
    disk: Vec<Entry>,
    /// The members that it knows without a log.
    began_with: Membership,
}

/// The cluster and its history so far.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) history: Vec<Event>,
    nodes: Vec<Node>,
    flaw: Option<Flaw>,
    /// The longest log that a node has shown as committed.
    committed: Vec<Entry>,
}

fn has(set: u64, n: usize) -> bool {
    set >> n & 1 == 1
}

fn votes(members: Membership, n: usize) -> bool {
    has(members.voters | members.outgoing, n)
}

impl Cluster {
    pub(crate) fn new(nodes: usize, founders: Membership, flaw: Option<Flaw>) -> Self {
        let node = |n: usize| {
            let began_with = if has(founders.voters, n) { founders } else { Membership::default() };
            let state = State {
                role: Role::Follower,
                term: 0,
                commit: 0,
                applied: 0,
                log: vec![],
                covered: 0,
                changed: None,
                progress: vec![(0, 1); nodes],
                members: Some(began_with),
            };
            let (vote, granted, disk) = (None, BTreeSet::new(), vec![]);
            Node { up: true, gone: false, state, vote, granted, disk, began_with }
        };
        let nodes: Vec<_> = (0..nodes).map(node).collect();
        let history = nodes.iter().enumerate().map(|(n, node)| Event::Start(n, node.state.clone())).collect();
        Self { history, nodes, flaw, committed: vec![] }
    }

    pub(crate) fn apply(&mut self, [action, a, b, c]: Op) {
        let n = usize::from(a) % self.nodes.len();
        if !self.nodes[n].up {
            if action % 4 == 0 && !self.nodes[n].gone {
                self.restart(n);
            }
            return;
        }
        let leads = |&n: &usize| self.nodes[n].up && self.nodes[n].state.role == Role::Leader;
        let leaders: Vec<_> = (0..self.nodes.len()).filter(leads).collect();
        let leader = leaders.get(usize::from(a) % leaders.len().max(1)).copied();
        match (action % 32, leader) {
            (0..3, Some(leader)) if c % 4 < 3 => self.replicate(leader, b, 0),
            (0..3, _) | (_, None) => self.stand(n, b, c % 4 > 0),
            (3..5, _) => self.count_votes(n),
            (5..7, Some(leader)) => self.append(leader, None),
            (7..13, Some(leader)) => self.change(leader, b, c),
            (13..21, Some(leader)) => self.replicate(leader, b, c),
            (21..28, Some(leader)) => self.commit(leader, b, c % 8 == 0),
            (28, _) => self.crash(n),
            (29, _) => self.throw_away(n),
            (30, _) => self.lose(n),
            (_, Some(leader)) => self.crash(leader),
        }
    }

    /// The configurations of a log that a node may have to use, with the lengths of the logs that end with them.
    fn configurations(&self, n: usize, log: &[Entry]) -> Vec<(usize, Membership)> {
        let in_log = log.iter().enumerate().filter_map(|(at, entry)| Some((at + 1, members_in(entry)?)));
        [(0, self.nodes[n].began_with)].into_iter().chain(in_log).collect()
    }

    fn latest(&self, n: usize) -> (usize, Membership) {
        let state = &self.nodes[n].state;
        let is_late = self.flaw == Some(Flaw::UsesMembersWhenCommitted);
        let used = if is_late { state.commit.min(state.log.len()) } else { state.log.len() };
        *self.configurations(n, &state.log[..used]).last().expect("it began with one")
    }

    fn step(&mut self, n: usize) {
        self.nodes[n].state.members = Some(self.latest(n).1);
        let state = &mut self.nodes[n].state;
        if state.commit > self.committed.len() {
            self.committed = state.log.iter().take(state.commit).copied().collect();
        }
        self.history.push(Event::Step(n, state.clone()));
        state.changed = None;
    }

    /// Returns true if the nodes are a quorum, as the flaw has it.
    fn decide(&self, n: usize, nodes: &BTreeSet<usize>) -> bool {
        let Membership { voters, outgoing, learners } = self.latest(n).1;
        let members = match self.flaw {
            Some(Flaw::CountsNewVotersOnly) => Membership { voters, ..Membership::default() },
            Some(Flaw::CountsBothHalvesTogether) => {
                Membership { voters: voters | outgoing, ..Membership::default() }
            }
            Some(Flaw::CountsLearners) => Membership { voters: voters | learners, outgoing, learners },
            _ => Membership { voters, outgoing, learners },
        };
        is_quorum(members, nodes)
    }

    fn store_vote(&mut self, n: usize) {
        let Node { state, vote, .. } = &self.nodes[n];
        self.history.push(Event::HardState { node: n, term: state.term, vote: *vote });
    }

    fn follow(&mut self, n: usize, term: Term) {
        let node = &mut self.nodes[n];
        node.state.role = Role::Follower;
        if term > node.state.term {
            (node.state.term, node.vote) = (term, None);
            self.store_vote(n);
        }
    }

    fn sync(&mut self, n: usize) {
        let Node { state, disk, .. } = &mut self.nodes[n];
        let same = disk.iter().zip(&state.log).take_while(|(a, b)| a == b).count();
        if same < disk.len().max(state.log.len()) {
            disk.clone_from(&state.log);
            self.history.push(Event::Disk { node: n, from: same + 1, entries: disk[same..].to_vec() });
        }
    }

    /// A node stands for election if it votes, as far as it can know: in the last configuration that it knows to be
    /// committed, or in one that came later.
    fn stand(&mut self, n: usize, voters: u8, count: bool) {
        let Node { state, .. } = &self.nodes[n];
        let all = self.configurations(n, &state.log);
        let settled = all.iter().rposition(|(since, _)| *since <= state.commit).expect("it began with one");
        if state.role == Role::Leader || !all[settled..].iter().any(|(_, members)| votes(*members, n)) {
            return;
        }
        let node = &mut self.nodes[n];
        (node.state.role, node.state.term) = (Role::Candidate, node.state.term + 1);
        (node.vote, node.granted) = (Some(n), BTreeSet::from([n]));
        let term = node.state.term;
        self.store_vote(n);
        self.step(n);
        for voter in (0..self.nodes.len()).filter(|&voter| has(u64::from(voters), voter) && voter != n) {
            if self.nodes[voter].up && self.nodes[voter].state.term <= term {
                self.vote(voter, n, term);
            }
        }
        if count {
            self.count_votes(n);
        }
    }

    fn vote(&mut self, voter: usize, candidate: usize, term: Term) {
        if self.nodes[voter].state.term < term {
            self.follow(voter, term);
        }
        let end = |n: usize| {
            let log = &self.nodes[n].state.log;
            (log.last().map(|last| last.term), log.len())
        };
        let free = self.nodes[voter].vote.is_none_or(|vote| vote == candidate);
        let granted = free && end(candidate) >= end(voter);
        if granted {
            self.nodes[voter].vote = Some(candidate);
            self.store_vote(voter);
            self.nodes[candidate].granted.insert(voter);
        }
        let kind = Kind::RequestVoteReply;
        let brief = MessageInfo { kind, term, granted: Some(granted), ..MessageInfo::default() };
        self.history.push(Event::Sent { from: voter, to: candidate, brief });
        self.step(voter);
    }

    fn count_votes(&mut self, n: usize) {
        let node = &self.nodes[n];
        if node.state.role == Role::Candidate && self.decide(n, &node.granted) {
            let state = &mut self.nodes[n].state;
            state.role = Role::Leader;
            state.progress.fill((0, state.log.len() + 1));
            self.append(n, None);
        }
    }

    fn append(&mut self, n: usize, command: Option<Command>) {
        let state = &mut self.nodes[n].state;
        state.log.push(Entry { term: state.term, command });
        state.changed = Some(state.log.len());
        self.step(n);
    }

    /// A leader adds a configuration if it may: learners at any time, and a joint configuration whenever it does not have one.
    /// It leaves that, or changes a single voter, only when the last configuration is committed.
    fn change(&mut self, leader: usize, b: u8, c: u8) {
        let state = &self.nodes[leader].state;
        let (since, now) = self.latest(leader);
        let is_settled = since <= state.commit || self.flaw == Some(Flaw::ChangesTwiceAtOnce);
        let has_committed = state.log.iter().take(state.commit).any(|entry| entry.term == state.term)
            || self.flaw == Some(Flaw::ChangesBeforeItsFirstCommit);
        let one = 1 << (usize::from(b) % self.nodes.len());
        let others = u64::from(b) % (1 << self.nodes.len());
        let next = match c % 4 {
            0 if (now.voters | now.outgoing) & one == 0 => Membership { learners: now.learners ^ one, ..now },
            _ if now.is_joint() && (is_settled || self.flaw == Some(Flaw::LeavesJointEarly)) => {
                Membership { outgoing: 0, ..now }
            }
            _ if now.is_joint() => return,
            1 if others != 0 => {
                Membership { voters: others, outgoing: now.voters, learners: now.learners & !others }
            }
            _ if is_settled && has_committed && now.voters != one => {
                Membership { voters: now.voters ^ one, learners: now.learners & !one, outgoing: 0 }
            }
            _ => return,
        };
        for (n, progress) in self.nodes[leader].state.progress.iter_mut().enumerate() {
            if has(next.everybody(), n) && !has(now.everybody(), n) {
                *progress = (0, 1);
            }
        }
        self.append(leader, next.to_command());
    }

    /// The leader's log reaches these followers, perhaps without its end. They answer. The leader may send to nodes that it
    /// has removed, too.
    fn replicate(&mut self, leader: usize, to: u8, back: u8) {
        self.sync(leader);
        for n in (0..self.nodes.len()).filter(|&n| has(u64::from(to), n) && n != leader) {
            let State { role, term, log, commit, .. } = self.nodes[leader].state.clone();
            let node = &self.nodes[n];
            if role != Role::Leader || !node.up {
                continue;
            }
            if node.state.term > term {
                self.follow(leader, node.state.term);
                self.step(leader);
                continue;
            }
            self.follow(n, term);
            let back = if back.is_multiple_of(4) { usize::from(back / 8) } else { 0 };
            let length = log.len() - back % (log.len() + 1);
            let state = &mut self.nodes[n].state;
            let same = state.log.iter().zip(&log[..length]).take_while(|(a, b)| a == b).count();
            if same < length {
                state.log.truncate(same);
                state.log.extend_from_slice(&log[same..length]);
                state.changed = Some(same + 1);
            }
            state.commit = state.commit.max(commit.min(length));
            self.sync(n);
            self.step(n);
            let brief = MessageInfo { kind: Kind::AppendEntriesReply, term, ..MessageInfo::default() };
            self.history.push(Event::Received { node: leader, from: n, brief });
            let (matched, next) = &mut self.nodes[leader].state.progress[n];
            (*matched, *next) = ((*matched).max(length), (*next).max(length + 1));
            self.step(leader);
        }
    }

    /// A leader commits what a quorum has. It steps down if it is removed. Or it tells this to others and crashes, before
    /// anybody has seen it.
    fn commit(&mut self, leader: usize, told: u8, crashes: bool) {
        let Node { state, disk, .. } = &self.nodes[leader];
        let holders = |length: usize| {
            let has_it = |n: usize| match n == leader {
                true => disk.starts_with(&state.log[..length]),
                false => state.progress[n].0 >= length,
            };
            (0..self.nodes.len()).filter(|&n| has_it(n)).collect()
        };
        let counts = |&length: &usize| {
            state.log[length - 1].term == state.term && self.decide(leader, &holders(length))
        };
        let Some(length) = (state.commit + 1..=state.log.len()).rfind(counts) else { return };
        if crashes {
            let (term, progress) = (state.term, state.progress.clone());
            for n in (0..self.nodes.len()).filter(|&n| has(u64::from(told), n) && n != leader) {
                let Node { up, state, .. } = &mut self.nodes[n];
                if *up && state.term == term {
                    state.commit = state.commit.max(length.min(progress[n].0));
                    self.step(n);
                }
            }
            return self.crash(leader);
        }
        let (since, members) = self.latest(leader);
        let state = &mut self.nodes[leader].state;
        state.commit = length;
        if since <= length && !votes(members, leader) {
            state.role = Role::Follower;
        }
        self.step(leader);
    }

    fn crash(&mut self, n: usize) {
        self.nodes[n].up = false;
        self.history.push(Event::Crash(n));
    }

    fn restart(&mut self, n: usize) {
        let Node { up, state, disk, .. } = &mut self.nodes[n];
        *up = true;
        (state.role, state.commit, state.changed) = (Role::Follower, 0, None);
        state.log.clone_from(disk);
        self.nodes[n].state.members = Some(self.latest(n).1);
        self.history.push(Event::Start(n, self.nodes[n].state.clone()));
    }

    /// A machine that is no member is thrown away, unless some leader wants to add it.
    fn throw_away(&mut self, n: usize) {
        let all = self.configurations(0, &self.committed);
        let (since, members) = all.last().expect("it began with one");
        let is_wanted = |log: &Vec<Entry>| {
            log.iter().skip(*since).filter_map(members_in).any(|members| has(members.everybody(), n))
        };
        let is_wanted = self.nodes.iter().any(|node| is_wanted(&node.disk) || is_wanted(&node.state.log));
        if !has(members.everybody(), n) && !is_wanted {
            self.crash(n);
            self.nodes[n].gone = true;
            self.nodes[n].disk.clear();
            self.history.push(Event::Disk { node: n, from: 1, entries: vec![] });
        }
    }

    /// A disk loses its last entry.
    fn lose(&mut self, n: usize) {
        if self.flaw == Some(Flaw::LosesEntries) && self.nodes[n].disk.pop().is_some() {
            let from = self.nodes[n].disk.len() + 1;
            self.history.push(Event::Disk { node: n, from, entries: vec![] });
        }
    }
}
