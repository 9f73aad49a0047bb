//! The slow judge of clusters that change their members. It goes through the history once, keeps every log and every look in
//! full, and counts node by node.

use crate::history::{Event, State};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Term};

/// The properties that it judges.
pub(crate) const JUDGED: [Property; 4] = [
    Property::ElectedByAQuorum,
    Property::CommitDurability,
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
];

/// What was violated, and at which event first, counted from 1.
pub(crate) fn judge(founders: Membership, nodes: usize, history: &[Event]) -> Vec<(Property, usize)> {
    let node = |n: usize| {
        let uses = if founders.everybody() >> n & 1 == 1 { founders } else { Membership::default() };
        Node { uses: [uses; 2], ..Node::default() }
    };
    let mut past = Past {
        nodes: (0..nodes).map(node).collect(),
        told: false,
        votes: vec![],
        elected: vec![],
        committed: vec![],
        counted: vec![],
        counted_by: founders,
        settled: founders,
        settled_at: [0; 2],
        known: vec![(0, founders)],
    };
    let mut first: Vec<(Property, usize)> = vec![];
    for (i, event) in history.iter().enumerate() {
        for property in past.violated_by(event) {
            if first.iter().all(|&(known, _)| known != property) {
                first.push((property, i + 1));
            }
        }
    }
    first.sort_unstable();
    first
}

/// Returns true if a majority of the voters is among these nodes, and of the old voters, too, if there are any.
pub(super) fn is_quorum(members: Membership, nodes: &BTreeSet<usize>) -> bool {
    let agrees = |half: u64| {
        let voters: BTreeSet<usize> = (0..64).filter(|n| half >> n & 1 == 1).collect();
        2 * voters.intersection(nodes).count() > voters.len()
    };
    agrees(members.voters) && (members.outgoing == 0 || agrees(members.outgoing))
}

/// The configuration that an entry stands for.
pub(super) fn members_in(entry: &Entry) -> Option<Membership> {
    entry.command.and_then(Membership::of)
}

#[derive(Clone, Debug, Default)]
struct Node {
    /// The last look, if the node has not crashed since.
    look: Option<State>,
    /// The configurations at the last look and at the look before.
    uses: [Membership; 2],
    /// The highest commit index in this life.
    commit: usize,
    disk: Vec<Entry>,
}

struct Past {
    nodes: Vec<Node>,
    /// Whether the answer to a candidate was seen.
    told: bool,
    /// Voters, candidates and terms.
    votes: Vec<(usize, usize, Term)>,
    /// Nodes that enough others have elected, and the terms.
    elected: Vec<(usize, Term)>,
    /// The longest log that a node has shown as committed.
    committed: Vec<Entry>,
    /// The last log that a quorum had when it was first shown as committed.
    counted: Vec<Entry>,
    /// The configuration in which the last such quorum was one.
    counted_by: Membership,
    /// The last configuration that is committed.
    settled: Membership,
    /// Up to where the log went when it was committed, and when the one before was.
    settled_at: [usize; 2],
    /// The configurations that were seen in logs, with their indexes, in the order in which they were first seen. Those before
    /// the last two committed ones are forgotten.
    known: Vec<(usize, Membership)>,
}

impl Past {
    fn violated_by(&mut self, event: &Event) -> Vec<Property> {
        match event {
            Event::Start(n, state) => {
                (self.nodes[*n].look, self.nodes[*n].commit) = (None, 0);
                self.look(*n, state)
            }
            Event::Step(n, state) => self.look(*n, state),
            Event::Crash(n) => {
                self.nodes[*n].look = None;
                vec![]
            }
            Event::Sent { from, to, brief } => {
                self.told |= brief.kind == Kind::RequestVoteReply;
                if brief.granted == Some(true) {
                    self.votes.push((*from, *to, brief.term));
                }
                vec![]
            }
            Event::Disk { node, from, entries } => {
                let disk = &mut self.nodes[*node].disk;
                let replaces = *from <= disk.len() && *from <= self.counted.len();
                disk.truncate(from - 1);
                disk.extend_from_slice(entries);
                let holders = self.holders(&self.counted);
                // Who was removed never votes again.
                let gone = (0..self.nodes.len()).filter(|n| self.settled.everybody() >> n & 1 == 0);
                let with_gone = holders.iter().copied().chain(gone).collect();
                let is_kept = is_quorum(self.counted_by, &with_gone) || is_quorum(self.settled, &holders);
                let is_lost = replaces && !is_kept;
                is_lost.then_some(Property::CommitDurability).into_iter().collect()
            }
            Event::Received { .. } | Event::HardState { .. } => vec![],
            Event::DiskSnapshot { .. } | Event::Applied { .. } | Event::Restored { .. } => {
                unreachable!("these clusters only elect, change and commit")
            }
        }
    }

    /// The nodes whose disks have all these entries.
    fn holders(&self, log: &[Entry]) -> BTreeSet<usize> {
        (0..self.nodes.len()).filter(|&n| self.nodes[n].disk.starts_with(log)).collect()
    }

    fn look(&mut self, n: usize, state: &State) -> Vec<Property> {
        let node = &mut self.nodes[n];
        let before = node.look.replace(state.clone());
        let now = state.members.expect("these clusters show their members");
        node.uses = [now, node.uses[0]];
        let log_before = before.as_ref().map_or(&[][..], |before| &before.log);
        for at in (0..state.log.len()).filter(|&at| log_before.get(..=at) != Some(&state.log[..=at])) {
            members_in(&state.log[at]).into_iter().for_each(|members| self.learn(at + 1, members));
        }
        let led = |before: &State| before.role == Role::Leader && before.term == state.term;
        let leads = state.role == Role::Leader;
        let mut violated = vec![];
        if leads && before.as_ref().is_some_and(|before| before.term > 0) {
            violated.extend(self.changes(n, state, log_before));
        }
        if leads && !before.as_ref().is_some_and(led) && !self.is_elected(n, state.term) {
            violated.push(Property::ElectedByAQuorum);
        }
        if (self.nodes[n].commit + 1..=state.log.len()).contains(&state.commit) {
            self.nodes[n].commit = state.commit;
            let counted = leads || before.as_ref().is_some_and(led);
            if !self.committed.starts_with(&state.log[..state.commit]) && !self.is_durable(n, state, counted)
            {
                violated.push(Property::CommitDurability);
            }
        }
        violated
    }

    fn learn(&mut self, index: usize, members: Membership) {
        if index >= self.settled_at[1] && !self.known.contains(&(index, members)) {
            self.known.push((index, members));
        }
    }

    /// Judges the configurations that a leader has added since the look before.
    fn changes(&self, n: usize, state: &State, before: &[Entry]) -> Vec<Property> {
        let mut violated = vec![];
        let [now, used] = self.nodes[n].uses;
        for at in 0..state.log.len() {
            let Some(members) = members_in(&state.log[at]) else { continue };
            if state.log[at].term != state.term || before.get(..=at) == Some(&state.log[..=at]) {
                continue;
            }
            // The new members need the voters of the pending configuration, and may need others as well.
            let waits = |pending: Membership| {
                let same = (pending.voters, pending.outgoing) == (members.voters, members.outgoing);
                let joins = pending.outgoing == 0 && pending.voters == members.outgoing;
                !same && !joins
            };
            if state.log[..at].iter().skip(state.commit).filter_map(members_in).next_back().is_some_and(waits)
            {
                violated.push(Property::OneChangeAtATime);
            }
            let is_single = used.outgoing == 0 && now.outgoing == 0 && used.voters != now.voters;
            let mut committed = state.log[..at].iter().take(state.commit);
            if is_single && members == now && committed.all(|entry| entry.term != state.term) {
                violated.push(Property::ChangeAfterOwnCommit);
            }
        }
        violated
    }

    /// Returns true if a quorum voted for the node, or if no vote was ever told.
    fn is_elected(&mut self, n: usize, term: Term) -> bool {
        let votes = self.votes.iter().filter(|(_, candidate, of)| (*candidate, *of) == (n, term));
        let voters = votes.map(|(voter, _, _)| *voter).chain([n]).collect();
        let is_elected = !self.told
            || self.elected.contains(&(n, term))
            || self.nodes[n].uses.iter().any(|members| is_quorum(*members, &voters));
        if self.told && is_elected {
            self.elected.push((n, term));
        }
        is_elected
    }

    /// Returns true if a quorum has what the node shows as committed. A leader counts by the configuration that it uses. If
    /// a follower shows it first, another configuration may have counted.
    fn is_durable(&mut self, n: usize, state: &State, as_leader: bool) -> bool {
        let log = &state.log[..state.commit];
        let is_longest = log.starts_with(&self.committed);
        if is_longest {
            self.committed = log.to_vec();
            let last = (0..log.len()).rev().find_map(|at| Some((at + 1, members_in(&log[at])?)));
            if let Some((index, members)) = last.filter(|(index, _)| *index != self.settled_at[0]) {
                self.settled = members;
                self.settled_at = [index, self.settled_at[0]];
                self.known.retain(|(known, _)| *known >= self.settled_at[1]);
            }
        }
        let holders = self.holders(log);
        let known = self.known.iter().rev().map(|(_, members)| members);
        let in_force = self.nodes.iter().flat_map(|node| &node.uses);
        let others = known.chain(in_force).filter(|_| !as_leader);
        let mut all = self.nodes[n].uses.iter().chain(others).chain([&self.settled]);
        let Some(members) = all.find(|members| is_quorum(**members, &holders)) else { return false };
        self.counted_by = *members;
        if is_longest {
            self.counted = log.to_vec();
        }
        true
    }
}
