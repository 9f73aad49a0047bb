//! Tracks which membership configurations could be in effect, based on the entries in the nodes'
//! logs.
//!
//! The liveness check cannot trust the configuration that a node reports. If a buggy node lost or
//! ignored its configuration, the check would see no quorum and would not report the resulting
//! stall.

use crate::node::disk::Disk;
use crate::node::process::Process;
use crate::view::ClusterView;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observation, Observe};
use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The last two configurations of a log.
#[derive(Clone, Copy, Debug)]
struct LastTwoConfigs {
    previous_config: Membership,
    latest_config: Membership,
    /// The log index of the latest configuration's entry; 0 for the initial configuration.
    latest_config_index: Index,
}

impl LastTwoConfigs {
    fn push(&mut self, index: Index, config: Membership) {
        *self =
            Self { previous_config: self.latest_config, latest_config: config, latest_config_index: index };
    }

    fn observe_entry(&mut self, index: Index, entry: Entry) {
        if let Some(members) = entry.command.and_then(Membership::from_command) {
            self.push(index, members);
        }
    }
}

/// The configurations in the committed log.
#[derive(Debug)]
pub(crate) struct CommittedConfigs {
    last_two_configs: LastTwoConfigs,
    /// Each earlier configuration, with the index and term of the configuration entry that replaced it.
    superseded_configs: Vec<(Membership, Index, Term)>,
    /// The highest log index that any node has committed.
    commit_index: Index,
    commit_term: Term,
}

impl CommittedConfigs {
    pub(crate) fn new(initial_config: Membership) -> Self {
        let last_two_configs = LastTwoConfigs {
            previous_config: initial_config,
            latest_config: initial_config,
            latest_config_index: 0,
        };
        Self { last_two_configs, superseded_configs: Vec::new(), commit_index: 0, commit_term: 0 }
    }

    /// Each committed configuration after the first `count` changes, with the index of its entry.
    pub(crate) fn changes_after(&self, count: usize) -> impl Iterator<Item = (Index, Membership)> {
        let changes = &self.superseded_configs[count..];
        let last = changes.last().map(|_| (self.last_two_configs.latest_config_index, self.members()));
        changes.windows(2).map(|pair| (pair[0].1, pair[1].0)).chain(last)
    }

    /// The last committed configuration.
    pub(crate) fn members(&self) -> Membership {
        self.last_two_configs.latest_config
    }

    /// The log index of the last committed configuration entry; 0 for the initial configuration.
    pub(crate) fn config_entry_index(&self) -> Index {
        self.last_two_configs.latest_config_index
    }

    /// Returns true if `node` alone was a quorum of an earlier configuration.
    pub(crate) fn was_sole_voter(&self, node: NodeId) -> bool {
        self.superseded_configs.iter().any(|(members, ..)| members.has_quorum(node.bit()))
    }

    /// A bitmask of the nodes that have been in any committed configuration.
    pub(crate) fn past_and_present_members(&self) -> u64 {
        self.superseded_configs
            .iter()
            .fold(self.members().all_nodes(), |nodes, (members, ..)| nodes | members.all_nodes())
    }

    /// Scans the entries that `replica` has committed before any other node. Returns true if they
    /// include a configuration entry.
    #[inline(never)]
    pub(crate) fn scan_committed_entries(
        &mut self,
        replica: &impl Observe,
        observation: &Observation,
        processes: &[Process],
    ) -> bool {
        // The commit index comes from the system under test and may exceed its log.
        let commit_index = observation.commit_index.min(observation.last_index);
        if commit_index <= self.commit_index {
            return false;
        }
        let old_config_index = self.last_two_configs.latest_config_index;
        // The replica has compacted entries that were not scanned yet, so read those from a disk.
        if replica.snapshot().0 > self.commit_index {
            let old_config = self.members();
            self.read_compacted_entries(replica, processes);
            self.superseded_configs.extend(
                (self.last_two_configs.latest_config_index != old_config_index).then_some((
                    old_config,
                    self.commit_index,
                    self.commit_term,
                )),
            );
        }
        for index in self.commit_index + 1..=commit_index {
            let entry = replica.entry(index);
            self.last_two_configs.observe_entry(index, entry);
            (self.commit_index, self.commit_term) = (index, entry.term);
            if self.last_two_configs.latest_config_index == index {
                self.superseded_configs.push((self.last_two_configs.previous_config, index, entry.term));
            }
        }
        self.last_two_configs.latest_config_index != old_config_index
    }

    /// Scans entries that `replica` committed and compacted within a single step, by reading them from
    /// any disk that still has them.
    fn read_compacted_entries(&mut self, replica: &impl Observe, processes: &[Process]) {
        let (snapshot_index, term) = replica.snapshot();
        let has_compacted_entries = |disk: &&Disk| {
            // By Log Matching (§5.3), a log with the snapshot's last entry also has the entries before it.
            disk.snapshot().last_index <= self.commit_index && term_at(disk, snapshot_index) == Some(term)
        };
        if let Some(disk) = processes.iter().map(|process| &process.disk).find(has_compacted_entries) {
            let compacted_entries =
                entries_after(disk, self.commit_index).take_while(|(index, _)| *index <= snapshot_index);
            compacted_entries.for_each(|(index, entry)| self.last_two_configs.observe_entry(index, entry));
        } else if let Some(reported_config) = replica.membership()
            && reported_config.voters != 0
            && reported_config != self.members()
        {
            // In a single-voter cluster no disk may have the entries any more, so fall back to the
            // configuration that the replica reports.
            self.last_two_configs.push(snapshot_index, reported_config);
        }
        (self.commit_index, self.commit_term) = (snapshot_index, term);
    }
}

impl ClusterView<'_> {
    /// Returns true if, after wiping `node`, a quorum of an earlier configuration would lack the entry
    /// that replaced that configuration. A wiped node adopts each earlier configuration as it catches
    /// up, so such a quorum could elect a leader.
    pub(crate) fn wipe_enables_stale_quorum(&self, node: NodeId) -> bool {
        self.membership.committed_configs.superseded_configs.iter().any(|&(members, index, term)| {
            let nodes_missing_entry = self.nodes_where(|peer| {
                let disk = &self.environment.processes[peer.slot()].disk;
                disk.snapshot().last_index < index && term_at(disk, index) != Some(term)
            });
            // Include the wiped node, because the wipe erases the entry that replaced the configuration.
            members.has_quorum(nodes_missing_entry | node.bit())
        })
    }

    /// Returns the configuration in which `node` needs a quorum to be elected, and the one in which it
    /// needs a quorum to commit. The two are usually equal. Returns `None` if Raft does not require the
    /// node to start elections.
    pub(crate) fn quorum_configs_for(&self, node: NodeId) -> Option<[Membership; 2]> {
        let (configs, must_campaign) = self.configs_and_duty_of(node);
        must_campaign.then_some(configs)
    }

    /// The same configurations for any node, since one that is no voter may still lead, and whether it must start elections.
    pub(super) fn configs_and_duty_of(&self, node: NodeId) -> ([Membership; 2], bool) {
        let committed_configs = &self.membership.committed_configs;
        let disk = &self.environment.processes[node.slot()].disk;
        let mut last_two_configs = committed_configs.last_two_configs;
        // Consider the node's uncommitted configuration entries only if its log contains the last
        // committed entry. Entries in a conflicting log can never take effect.
        if self.membership.initial_members.is_some()
            && term_at(disk, committed_configs.commit_index) == Some(committed_configs.commit_term)
        {
            entries_after(disk, committed_configs.commit_index)
                .for_each(|(index, entry)| last_two_configs.observe_entry(index, entry));
        }
        let LastTwoConfigs { previous_config, latest_config, latest_config_index: config_index } =
            last_two_configs;
        let is_voter = |members: Membership| (members.voters | members.outgoing) & node.bit() != 0;
        // A system may adopt a configuration as late as when it applies the entry, as etcd does.
        if self.environment.observations[node.slot()].last_applied < config_index
            && self.membership_of_node(node) != latest_config
            && !self.observed_design.adopts_on_append(node)
        {
            return ([previous_config, latest_config], is_voter(previous_config));
        }
        // Thesis §4.2.2: a node may be needed as leader until its removal is committed.
        ([latest_config; 2], is_voter(latest_config) || is_voter(committed_configs.members()))
    }

    /// The healthy nodes whose logs could win them an election among the healthy nodes.
    pub(crate) fn electable_nodes(&self) -> u64 {
        let healthy_nodes = self.healthy_nodes();
        healthy_nodes
            & self.nodes_where(|node| {
                let voters = healthy_nodes & self.eligible_voters_for(node);
                self.quorum_configs_for(node).is_some_and(|configs| {
                    configs
                        .iter()
                        .all(|config| self.membership.quorum_sizes.is_election_quorum(*config, voters))
                })
            })
    }

    /// Returns true if the configuration that `node` has just adopted is from an uncommitted entry on its disk.
    #[cold]
    pub(crate) fn uses_uncommitted_config(&self, node: NodeId) -> bool {
        let (committed, members) = (&self.membership.committed_configs, self.membership_of_node(node));
        let disk = &self.environment.processes[node.slot()].disk;
        // A node that applies an old entry may adopt a configuration that a pending entry happens to repeat.
        let was_committed = committed.members() == members
            || committed.superseded_configs.iter().any(|config| config.0 == members);
        !was_committed
            && term_at(disk, committed.commit_index).is_some()
            && entries_after(disk, committed.commit_index)
                .any(|(_, entry)| entry.command.and_then(Membership::from_command) == Some(members))
    }

    /// The nodes whose durable logs allow them to vote for `candidate` (§5.4.1).
    pub(crate) fn eligible_voters_for(&self, candidate: NodeId) -> u64 {
        let last_entry = |node: NodeId| {
            let disk = &self.environment.processes[node.slot()].disk;
            (term_at(disk, disk.last_index()), disk.last_index())
        };
        // Tuples compare by last term and then by last index, as the election restriction does.
        self.nodes_where(|node| last_entry(node) <= last_entry(candidate))
    }

    /// The committed configuration, and every configuration in which a node may need a quorum.
    pub(crate) fn configs_in_use(&self) -> impl Iterator<Item = Membership> {
        let node_configs = self.nodes().filter_map(|node| self.quorum_configs_for(node)).flatten();
        node_configs.chain([self.membership.committed_configs.members()])
    }
}

fn term_at(disk: &Disk, index: Index) -> Option<Term> {
    match index.checked_sub(disk.snapshot().last_index)? {
        0 => Some(disk.snapshot().last_term),
        offset => disk.log().get(offset as usize - 1).map(|entry| entry.term),
    }
}

/// Iterates over the durable entries after `index`, which must not be below the snapshot's last
/// index or beyond the end of the log.
fn entries_after(disk: &Disk, index: Index) -> impl Iterator<Item = (Index, Entry)> {
    (index + 1..).zip(disk.log()[(index - disk.snapshot().last_index) as usize..].iter().copied())
}
