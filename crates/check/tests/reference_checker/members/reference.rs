//! A slow reference checker for clusters with membership changes. It makes one pass over the
//! history, keeps full copies of all logs and observed states, and counts quorums node by node.

use crate::history::{Event, NodeState};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Term};

/// The properties that this reference checker covers.
pub(crate) const REFERENCE_PROPERTIES: [Property; 4] = [
    Property::ElectedByAQuorum,
    Property::CommitDurability,
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
];

/// Returns each violated property with the number of its first violating event, counted from 1.
pub(crate) fn reference_verdict(
    initial_config: Membership,
    node_count: usize,
    history: &[Event],
) -> Vec<(Property, usize)> {
    let new_node = |n: usize| {
        let config =
            if initial_config.all_nodes() >> n & 1 == 1 { initial_config } else { Membership::default() };
        TrackedNode { recent_configs: [config; 2], ..TrackedNode::default() }
    };
    let mut checker = ReferenceChecker {
        nodes: (0..node_count).map(new_node).collect(),
        saw_vote_reply: false,
        granted_votes: vec![],
        elected_leaders: vec![],
        committed_log: vec![],
        durable_prefix: vec![],
        last_quorum_config: initial_config,
        committed_config: initial_config,
        committed_config_indexes: [0; 2],
        known_configs: vec![(0, initial_config)],
    };
    let mut violations: Vec<(Property, usize)> = vec![];
    for (i, event) in history.iter().enumerate() {
        for property in checker.properties_violated_by(event) {
            if violations.iter().all(|&(reported_property, _)| reported_property != property) {
                violations.push((property, i + 1));
            }
        }
    }
    violations.sort_unstable();
    violations
}

/// Whether `nodes` include a majority of the voters. In a joint configuration, they must also
/// include a majority of the old voters.
pub(super) fn is_quorum(members: Membership, nodes: &BTreeSet<usize>) -> bool {
    let has_majority = |voter_bitmask: u64| {
        let voters: BTreeSet<usize> = (0..64).filter(|n| voter_bitmask >> n & 1 == 1).collect();
        2 * voters.intersection(nodes).count() > voters.len()
    };
    has_majority(members.voters) && (members.outgoing == 0 || has_majority(members.outgoing))
}

/// The configuration in an entry, if it has one.
pub(super) fn config_in_entry(entry: &Entry) -> Option<Membership> {
    entry.command.and_then(Membership::from_command)
}

#[derive(Clone, Debug, Default)]
struct TrackedNode {
    /// The last observed state, unless the node has crashed since.
    last_state: Option<NodeState>,
    /// The active configurations at the last two observations, newest first.
    recent_configs: [Membership; 2],
    /// The highest commit index since the node's last start.
    max_commit_index: usize,
    disk_log: Vec<Entry>,
}

struct ReferenceChecker {
    nodes: Vec<TrackedNode>,
    /// Whether any vote reply has been observed.
    saw_vote_reply: bool,
    /// The granted votes, as (voter, candidate, term).
    granted_votes: Vec<(usize, usize, Term)>,
    /// The leaders that won a quorum of votes, with their terms.
    elected_leaders: Vec<(usize, Term)>,
    /// The longest log prefix that any node has reported as committed.
    committed_log: Vec<Entry>,
    /// The latest prefix that was durable on a quorum when it was first reported as committed.
    durable_prefix: Vec<Entry>,
    /// The configuration in which the most recently committed entry was durable on a quorum.
    last_quorum_config: Membership,
    /// The latest committed configuration.
    committed_config: Membership,
    /// The indexes of the last two committed configurations, newest first.
    committed_config_indexes: [usize; 2],
    /// The configurations seen in any node's log, with their log indexes, in order of first appearance.
    /// Configurations older than the last two committed configurations are dropped.
    known_configs: Vec<(usize, Membership)>,
}

impl ReferenceChecker {
    fn properties_violated_by(&mut self, event: &Event) -> Vec<Property> {
        match event {
            Event::Start(n, state) => {
                (self.nodes[*n].last_state, self.nodes[*n].max_commit_index) = (None, 0);
                self.observe_state(*n, state)
            }
            Event::Step(n, state) => self.observe_state(*n, state),
            Event::Crash(n) => {
                self.nodes[*n].last_state = None;
                vec![]
            }
            Event::Sent { from, to, message } => {
                self.saw_vote_reply |= message.kind == Kind::RequestVoteReply;
                if message.granted == Some(true) {
                    self.granted_votes.push((*from, *to, message.term));
                }
                vec![]
            }
            Event::LogPersisted { node, first_index: from, entries } => {
                let disk_log = &mut self.nodes[*node].disk_log;
                let overwrites_committed = *from <= disk_log.len() && *from <= self.durable_prefix.len();
                disk_log.truncate(from - 1);
                disk_log.extend_from_slice(entries);
                let replicas = self.nodes_storing(&self.durable_prefix);
                // A removed node never votes again, so count it as if it still stored the entries.
                let removed_nodes =
                    (0..self.nodes.len()).filter(|n| self.committed_config.all_nodes() >> n & 1 == 0);
                let replica_or_removed_nodes = replicas.iter().copied().chain(removed_nodes).collect();
                let is_still_on_quorum = is_quorum(self.last_quorum_config, &replica_or_removed_nodes)
                    || is_quorum(self.committed_config, &replicas);
                let is_commit_lost = overwrites_committed && !is_still_on_quorum;
                is_commit_lost.then_some(Property::CommitDurability).into_iter().collect()
            }
            Event::Received { .. } | Event::HardStatePersisted { .. } => vec![],
            Event::SnapshotPersisted { .. } | Event::EntryApplied { .. } | Event::SnapshotRestored { .. } => {
                unreachable!("these clusters only elect, change and commit")
            }
        }
    }

    /// The nodes whose durable logs start with `log`.
    fn nodes_storing(&self, log: &[Entry]) -> BTreeSet<usize> {
        (0..self.nodes.len()).filter(|&n| self.nodes[n].disk_log.starts_with(log)).collect()
    }

    fn observe_state(&mut self, n: usize, state: &NodeState) -> Vec<Property> {
        let node = &mut self.nodes[n];
        let previous_state = node.last_state.replace(state.clone());
        let current_config = state.members.expect("these clusters show their members");
        node.recent_configs = [current_config, node.recent_configs[0]];
        let log_before = previous_state.as_ref().map_or(&[][..], |previous_state| &previous_state.log);
        for i in (0..state.log.len()).filter(|&i| log_before.get(..=i) != Some(&state.log[..=i])) {
            config_in_entry(&state.log[i]).into_iter().for_each(|members| self.record_config(i + 1, members));
        }
        let was_leader = |previous_state: &NodeState| {
            previous_state.role == Role::Leader && previous_state.term == state.term
        };
        let is_leader = state.role == Role::Leader;
        let mut violated_properties = vec![];
        if is_leader && previous_state.as_ref().is_some_and(|previous_state| previous_state.term > 0) {
            violated_properties.extend(self.check_config_changes(n, state, log_before));
        }
        if is_leader && !previous_state.as_ref().is_some_and(was_leader) && !self.is_elected(n, state.term) {
            violated_properties.push(Property::ElectedByAQuorum);
        }
        if (self.nodes[n].max_commit_index + 1..=state.log.len()).contains(&state.commit_index) {
            self.nodes[n].max_commit_index = state.commit_index;
            let committed_as_leader = is_leader || previous_state.as_ref().is_some_and(was_leader);
            if !self.committed_log.starts_with(&state.log[..state.commit_index])
                && !self.is_commit_durable(n, state, committed_as_leader)
            {
                violated_properties.push(Property::CommitDurability);
            }
        }
        violated_properties
    }

    fn record_config(&mut self, index: usize, members: Membership) {
        if index >= self.committed_config_indexes[1] && !self.known_configs.contains(&(index, members)) {
            self.known_configs.push((index, members));
        }
    }

    /// Checks the configuration entries that leader `n` has appended since its previous observation.
    fn check_config_changes(&self, n: usize, state: &NodeState, previous_log: &[Entry]) -> Vec<Property> {
        let mut violated_properties = vec![];
        let [current_config, previous_config] = self.nodes[n].recent_configs;
        for i in 0..state.log.len() {
            let Some(members) = config_in_entry(&state.log[i]) else { continue };
            if state.log[i].term != state.term || previous_log.get(..=i) == Some(&state.log[..=i]) {
                continue;
            }
            // A new configuration may follow an uncommitted configuration only if it still requires a
            // majority of the uncommitted configuration's voters.
            let needs_commit_of = |pending_config: Membership| {
                let has_same_voters =
                    (pending_config.voters, pending_config.outgoing) == (members.voters, members.outgoing);
                let enters_joint_from_pending =
                    pending_config.outgoing == 0 && pending_config.voters == members.outgoing;
                !has_same_voters && !enters_joint_from_pending
            };
            if state.log[..i]
                .iter()
                .skip(state.commit_index)
                .filter_map(config_in_entry)
                .next_back()
                .is_some_and(needs_commit_of)
            {
                violated_properties.push(Property::OneChangeAtATime);
            }
            let is_single_voter_change = previous_config.outgoing == 0
                && current_config.outgoing == 0
                && previous_config.voters != current_config.voters;
            let mut committed_entries = state.log[..i].iter().take(state.commit_index);
            if is_single_voter_change
                && members == current_config
                && committed_entries.all(|entry| entry.term != state.term)
            {
                violated_properties.push(Property::ChangeAfterOwnCommit);
            }
        }
        violated_properties
    }

    /// Whether a quorum voted for node `n` in `term`. Also true if the history has no vote replies yet,
    /// because the election then cannot be checked.
    fn is_elected(&mut self, n: usize, term: Term) -> bool {
        let votes = self
            .granted_votes
            .iter()
            .filter(|(_, candidate, vote_term)| (*candidate, *vote_term) == (n, term));
        let voters = votes.map(|(voter, _, _)| *voter).chain([n]).collect();
        let is_elected = !self.saw_vote_reply
            || self.elected_leaders.contains(&(n, term))
            || self.nodes[n].recent_configs.iter().any(|members| is_quorum(*members, &voters));
        if self.saw_vote_reply && is_elected {
            self.elected_leaders.push((n, term));
        }
        is_elected
    }

    /// Whether node `n`'s committed log prefix is durable on a quorum. A leader's commit is checked
    /// against the leader's own configuration or the latest committed configuration. A follower's
    /// commit may rely on any recent configuration, because the one that its leader used is unknown.
    fn is_commit_durable(&mut self, n: usize, state: &NodeState, committed_as_leader: bool) -> bool {
        let log = &state.log[..state.commit_index];
        let extends_committed_log = log.starts_with(&self.committed_log);
        if extends_committed_log {
            self.committed_log = log.to_vec();
            let last_config = (0..log.len()).rev().find_map(|i| Some((i + 1, config_in_entry(&log[i])?)));
            if let Some((index, members)) =
                last_config.filter(|(index, _)| *index != self.committed_config_indexes[0])
            {
                self.committed_config = members;
                self.committed_config_indexes = [index, self.committed_config_indexes[0]];
                self.known_configs
                    .retain(|(known_index, _)| *known_index >= self.committed_config_indexes[1]);
            }
        }
        let replicas = self.nodes_storing(log);
        let known_configs = self.known_configs.iter().rev().map(|(_, members)| members);
        let active_configs = self.nodes.iter().flat_map(|node| &node.recent_configs);
        let other_configs = known_configs.chain(active_configs).filter(|_| !committed_as_leader);
        let mut candidate_configs =
            self.nodes[n].recent_configs.iter().chain(other_configs).chain([&self.committed_config]);
        let Some(members) = candidate_configs.find(|members| is_quorum(**members, &replicas)) else {
            return false;
        };
        self.last_quorum_config = *members;
        if extends_committed_log {
            self.durable_prefix = log.to_vec();
        }
        true
    }
}
