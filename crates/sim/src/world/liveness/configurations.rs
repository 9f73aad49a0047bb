//! Tracks which configurations could be in force, from the entries in the logs.
//!
//! The liveness check cannot trust the configuration that a node reports: a node that has lost or
//! ignores its configuration would otherwise excuse the stall that it causes.

use crate::node::disk::Disk;
use crate::node::process::Process;
use crate::replica::System;
use crate::world::World;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observation, Observe};
use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The last two configurations of a log.
#[derive(Clone, Copy, Debug)]
struct RecentConfigs {
    previous: Membership,
    latest: Membership,
    /// The index of `latest`; 0 for the initial configuration.
    index: Index,
}

impl RecentConfigs {
    fn push(&mut self, index: Index, latest: Membership) {
        *self = Self { previous: self.latest, latest, index };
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
    recent: RecentConfigs,
    /// Each earlier configuration, with the index and term of the entry that ended it.
    superseded: Vec<(Membership, Index, Term)>,
    /// The last entry that any node has committed.
    index: Index,
    term: Term,
}

impl CommittedConfigs {
    pub(crate) fn new(initial: Membership) -> Self {
        let recent = RecentConfigs { previous: initial, latest: initial, index: 0 };
        Self { recent, superseded: Vec::new(), index: 0, term: 0 }
    }

    /// The last committed configuration.
    pub(crate) fn members(&self) -> Membership {
        self.recent.latest
    }

    /// The index of the last committed configuration; 0 for the initial one.
    pub(crate) fn members_index(&self) -> Index {
        self.recent.index
    }

    /// Returns true if `node` alone was a quorum of an earlier configuration.
    pub(crate) fn was_sole_voter(&self, node: NodeId) -> bool {
        self.superseded.iter().any(|(members, ..)| members.has_quorum(node.bit()))
    }

    /// Reads the entries that `replica` is the first to commit. Returns true if one is a configuration.
    #[inline(never)]
    pub(crate) fn advance(
        &mut self,
        replica: &impl Observe,
        observation: &Observation,
        processes: &[Process],
    ) -> bool {
        // The commit index comes from the system under test and may exceed its log.
        let commit_index = observation.commit_index.min(observation.last_index);
        if commit_index <= self.index {
            return false;
        }
        let previous_index = self.recent.index;
        // Entries that are already compacted cannot be read from the replica.
        if replica.snapshot().0 > self.index {
            let earlier = self.members();
            self.read_compacted(replica, processes);
            self.superseded
                .extend((self.recent.index != previous_index).then_some((earlier, self.index, self.term)));
        }
        for index in self.index + 1..=commit_index {
            let entry = replica.entry(index);
            self.recent.observe_entry(index, entry);
            (self.index, self.term) = (index, entry.term);
            if self.recent.index == index {
                self.superseded.push((self.recent.previous, index, entry.term));
            }
        }
        self.recent.index != previous_index
    }

    /// Reads entries that were committed and compacted in one step, from a disk that still has them.
    fn read_compacted(&mut self, replica: &impl Observe, processes: &[Process]) {
        let (snapshot_index, term) = replica.snapshot();
        let has_entries = |disk: &&Disk| {
            // By Log Matching (§5.3), a log with the snapshot's last entry also has the entries before it.
            disk.snapshot().last_index <= self.index && term_at(disk, snapshot_index) == Some(term)
        };
        if let Some(disk) = processes.iter().map(|process| &process.disk).find(has_entries) {
            let compacted = entries_after(disk, self.index).take_while(|(index, _)| *index <= snapshot_index);
            compacted.for_each(|(index, entry)| self.recent.observe_entry(index, entry));
        } else if let Some(reported) = replica.membership()
            && reported.voters != 0
            && reported != self.members()
        {
            // A single voter may leave no copy of an entry, so its report is the only evidence.
            self.recent.push(snapshot_index, reported);
        }
        (self.index, self.term) = (snapshot_index, term);
    }
}

impl<S: System> World<S> {
    /// Returns true if wiping `node` would leave a quorum of an earlier configuration unaware of its end.
    /// An empty node passes through all of them as it catches up, so that quorum could elect a leader.
    pub(crate) fn wipe_revives_old_quorum(&self, node: NodeId) -> bool {
        self.membership.committed.superseded.iter().any(|&(members, index, term)| {
            let unaware = self.node_set(|other| {
                let disk = &self.environment.processes[other.slot()].disk;
                disk.snapshot().last_index < index && term_at(disk, index) != Some(term)
            });
            // The wiped node counts as unaware, because it forgets the entry that ended the configuration.
            members.has_quorum(unaware | node.bit())
        })
    }

    /// The configurations in which `node` needs a quorum to be elected and to commit; usually both are the
    /// same. `None` if Raft does not require the node to start elections.
    pub(crate) fn configurations_of(&self, node: NodeId) -> Option<[Membership; 2]> {
        let committed = &self.membership.committed;
        let disk = &self.environment.processes[node.slot()].disk;
        let mut recent = committed.recent;
        // Entries of a log that conflicts with the committed one can never take effect.
        if self.membership.initial_members.is_some() && term_at(disk, committed.index) == Some(committed.term)
        {
            entries_after(disk, committed.index)
                .for_each(|(index, entry)| recent.observe_entry(index, entry));
        }
        let RecentConfigs { previous, latest, index } = recent;
        let is_voter = |members: Membership| (members.voters | members.outgoing) & node.bit() != 0;
        // A system may switch when it applies the entry, as etcd does, but no later.
        if self.environment.observations[node.slot()].last_applied < index
            && self.membership_at(node) != latest
        {
            return is_voter(previous).then_some([previous, latest]);
        }
        // Thesis §4.2.2: a node may be needed as leader until its removal is committed.
        (is_voter(latest) || is_voter(committed.members())).then_some([latest; 2])
    }

    /// The nodes whose durable logs allow them to vote for `candidate` (§5.4.1).
    pub(crate) fn eligible_voters_for(&self, candidate: NodeId) -> u64 {
        let last_entry = |node: NodeId| {
            let disk = &self.environment.processes[node.slot()].disk;
            (term_at(disk, disk.last_index()), disk.last_index())
        };
        // Tuples compare by term first, then by length, as the election restriction does.
        self.node_set(|node| last_entry(node) <= last_entry(candidate))
    }
}

fn term_at(disk: &Disk, index: Index) -> Option<Term> {
    match index.checked_sub(disk.snapshot().last_index)? {
        0 => Some(disk.snapshot().last_term),
        offset => disk.log().get(offset as usize - 1).map(|entry| entry.term),
    }
}

/// The entries after `index`, which must be in the durable log or the last index of its snapshot.
fn entries_after(disk: &Disk, index: Index) -> impl Iterator<Item = (Index, Entry)> {
    (index + 1..).zip(disk.log()[(index - disk.snapshot().last_index) as usize..].iter().copied())
}
