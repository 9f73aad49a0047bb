//! A slow reference checker for clusters with membership changes. It makes one pass over the
//! history, keeps full copies of all logs and observed states, and counts quorums node by node.

use crate::history::{Event, State};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Term};

/// The properties that the reference checks.
pub(crate) const REFERENCE_PROPERTIES: [Property; 4] = [
    Property::ElectedByAQuorum,
    Property::CommitDurability,
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
];

/// Returns each violated property with the number of its first violating event, counted from 1.
pub(crate) fn reference_verdict(
    initial: Membership,
    nodes: usize,
    history: &[Event],
) -> Vec<(Property, usize)> {
    let node = |n: usize| {
        let config = if initial.all_nodes() >> n & 1 == 1 { initial } else { Membership::default() };
        Node { configs: [config; 2], ..Node::default() }
    };
    let mut checker = ReferenceChecker {
        nodes: (0..nodes).map(node).collect(),
        saw_vote_reply: false,
        votes: vec![],
        elected: vec![],
        committed: vec![],
        durable_prefix: vec![],
        quorum_config: initial,
        committed_config: initial,
        committed_config_indexes: [0; 2],
        known_configs: vec![(0, initial)],
    };
    let mut violations: Vec<(Property, usize)> = vec![];
    for (i, event) in history.iter().enumerate() {
        for property in checker.violated_by(event) {
            if violations.iter().all(|&(reported, _)| reported != property) {
                violations.push((property, i + 1));
            }
        }
    }
    violations.sort_unstable();
    violations
}

/// Whether these nodes include a majority of the voters and, if joint, of the old voters.
pub(super) fn is_quorum(members: Membership, nodes: &BTreeSet<usize>) -> bool {
    let has_majority = |voter_set: u64| {
        let voters: BTreeSet<usize> = (0..64).filter(|n| voter_set >> n & 1 == 1).collect();
        2 * voters.intersection(nodes).count() > voters.len()
    };
    has_majority(members.voters) && (members.outgoing == 0 || has_majority(members.outgoing))
}

/// The configuration in an entry, if it has one.
pub(super) fn members_in(entry: &Entry) -> Option<Membership> {
    entry.command.and_then(Membership::from_command)
}

#[derive(Clone, Debug, Default)]
struct Node {
    /// The last observed state, unless the node has crashed since.
    last_state: Option<State>,
    /// The active configurations at the last two observations, newest first.
    configs: [Membership; 2],
    /// The highest commit index since the node's last start.
    commit: usize,
    disk: Vec<Entry>,
}

struct ReferenceChecker {
    nodes: Vec<Node>,
    /// Whether any vote reply has been observed.
    saw_vote_reply: bool,
    /// The granted votes, as (voter, candidate, term).
    votes: Vec<(usize, usize, Term)>,
    /// The leaders that won a quorum of votes, with their terms.
    elected: Vec<(usize, Term)>,
    /// The longest log prefix that any node has reported as committed.
    committed: Vec<Entry>,
    /// The latest prefix that was durable on a quorum when it was first reported as committed.
    durable_prefix: Vec<Entry>,
    /// The configuration in which the latest such quorum was reached.
    quorum_config: Membership,
    /// The latest committed configuration.
    committed_config: Membership,
    /// The indexes of the last two committed configurations, newest first.
    committed_config_indexes: [usize; 2],
    /// The configurations observed in logs, with their indexes, in order of first observation. Those
    /// before the last two committed ones are dropped.
    known_configs: Vec<(usize, Membership)>,
}

impl ReferenceChecker {
    fn violated_by(&mut self, event: &Event) -> Vec<Property> {
        match event {
            Event::Start(n, state) => {
                (self.nodes[*n].last_state, self.nodes[*n].commit) = (None, 0);
                self.observe(*n, state)
            }
            Event::Step(n, state) => self.observe(*n, state),
            Event::Crash(n) => {
                self.nodes[*n].last_state = None;
                vec![]
            }
            Event::Sent { from, to, message } => {
                self.saw_vote_reply |= message.kind == Kind::RequestVoteReply;
                if message.granted == Some(true) {
                    self.votes.push((*from, *to, message.term));
                }
                vec![]
            }
            Event::Disk { node, from, entries } => {
                let disk = &mut self.nodes[*node].disk;
                let replaces = *from <= disk.len() && *from <= self.durable_prefix.len();
                disk.truncate(from - 1);
                disk.extend_from_slice(entries);
                let replicas = self.replicas_of(&self.durable_prefix);
                // A removed node never votes again, so its copy is not needed.
                let removed =
                    (0..self.nodes.len()).filter(|n| self.committed_config.all_nodes() >> n & 1 == 0);
                let with_removed = replicas.iter().copied().chain(removed).collect();
                let is_kept = is_quorum(self.quorum_config, &with_removed)
                    || is_quorum(self.committed_config, &replicas);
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
    fn replicas_of(&self, log: &[Entry]) -> BTreeSet<usize> {
        (0..self.nodes.len()).filter(|&n| self.nodes[n].disk.starts_with(log)).collect()
    }

    fn observe(&mut self, n: usize, state: &State) -> Vec<Property> {
        let node = &mut self.nodes[n];
        let previous = node.last_state.replace(state.clone());
        let current = state.members.expect("these clusters show their members");
        node.configs = [current, node.configs[0]];
        let log_before = previous.as_ref().map_or(&[][..], |previous| &previous.log);
        for i in (0..state.log.len()).filter(|&i| log_before.get(..=i) != Some(&state.log[..=i])) {
            members_in(&state.log[i]).into_iter().for_each(|members| self.record_config(i + 1, members));
        }
        let was_leader = |previous: &State| previous.role == Role::Leader && previous.term == state.term;
        let is_leader = state.role == Role::Leader;
        let mut violated = vec![];
        if is_leader && previous.as_ref().is_some_and(|previous| previous.term > 0) {
            violated.extend(self.check_changes(n, state, log_before));
        }
        if is_leader && !previous.as_ref().is_some_and(was_leader) && !self.is_elected(n, state.term) {
            violated.push(Property::ElectedByAQuorum);
        }
        if (self.nodes[n].commit + 1..=state.log.len()).contains(&state.commit) {
            self.nodes[n].commit = state.commit;
            let as_leader = is_leader || previous.as_ref().is_some_and(was_leader);
            if !self.committed.starts_with(&state.log[..state.commit])
                && !self.is_durable(n, state, as_leader)
            {
                violated.push(Property::CommitDurability);
            }
        }
        violated
    }

    fn record_config(&mut self, index: usize, members: Membership) {
        if index >= self.committed_config_indexes[1] && !self.known_configs.contains(&(index, members)) {
            self.known_configs.push((index, members));
        }
    }

    /// Checks the configurations that a leader has appended since it was last observed.
    fn check_changes(&self, n: usize, state: &State, previous: &[Entry]) -> Vec<Property> {
        let mut violated = vec![];
        let [current, previous_config] = self.nodes[n].configs;
        for i in 0..state.log.len() {
            let Some(members) = members_in(&state.log[i]) else { continue };
            if state.log[i].term != state.term || previous.get(..=i) == Some(&state.log[..=i]) {
                continue;
            }
            // A change may overlap a pending one only if it still requires the pending voters' quorum.
            let must_wait_for = |pending: Membership| {
                let has_same_voters =
                    (pending.voters, pending.outgoing) == (members.voters, members.outgoing);
                let extends_pending = pending.outgoing == 0 && pending.voters == members.outgoing;
                !has_same_voters && !extends_pending
            };
            if state.log[..i]
                .iter()
                .skip(state.commit)
                .filter_map(members_in)
                .next_back()
                .is_some_and(must_wait_for)
            {
                violated.push(Property::OneChangeAtATime);
            }
            let is_single = previous_config.outgoing == 0
                && current.outgoing == 0
                && previous_config.voters != current.voters;
            let mut committed = state.log[..i].iter().take(state.commit);
            if is_single && members == current && committed.all(|entry| entry.term != state.term) {
                violated.push(Property::ChangeAfterOwnCommit);
            }
        }
        violated
    }

    /// Whether a quorum voted for the node. Also true if the system has never reported a vote.
    fn is_elected(&mut self, n: usize, term: Term) -> bool {
        let votes =
            self.votes.iter().filter(|(_, candidate, vote_term)| (*candidate, *vote_term) == (n, term));
        let voters = votes.map(|(voter, _, _)| *voter).chain([n]).collect();
        let is_elected = !self.saw_vote_reply
            || self.elected.contains(&(n, term))
            || self.nodes[n].configs.iter().any(|members| is_quorum(*members, &voters));
        if self.saw_vote_reply && is_elected {
            self.elected.push((n, term));
        }
        is_elected
    }

    /// Whether the node's committed prefix is durable on a quorum. A leader must use its own
    /// configuration. If a follower reports the commit first, another configuration may have been used.
    fn is_durable(&mut self, n: usize, state: &State, as_leader: bool) -> bool {
        let log = &state.log[..state.commit];
        let is_longest = log.starts_with(&self.committed);
        if is_longest {
            self.committed = log.to_vec();
            let last = (0..log.len()).rev().find_map(|i| Some((i + 1, members_in(&log[i])?)));
            if let Some((index, members)) =
                last.filter(|(index, _)| *index != self.committed_config_indexes[0])
            {
                self.committed_config = members;
                self.committed_config_indexes = [index, self.committed_config_indexes[0]];
                self.known_configs
                    .retain(|(known_index, _)| *known_index >= self.committed_config_indexes[1]);
            }
        }
        let replicas = self.replicas_of(log);
        let known_configs = self.known_configs.iter().rev().map(|(_, members)| members);
        let active_configs = self.nodes.iter().flat_map(|node| &node.configs);
        let others = known_configs.chain(active_configs).filter(|_| !as_leader);
        let mut candidates = self.nodes[n].configs.iter().chain(others).chain([&self.committed_config]);
        let Some(members) = candidates.find(|members| is_quorum(**members, &replicas)) else { return false };
        self.quorum_config = *members;
        if is_longest {
            self.durable_prefix = log.to_vec();
        }
        true
    }
}
