//! Tracks which configurations could be in force, from the entries in the logs.
//!
//! The liveness check cannot take a node's word for its configuration: a node that has lost it, or that
//! ignores it, would excuse the stall that it causes.

use crate::node::disk::Disk;
use crate::node::process::Process;
use crate::replica::System;
use crate::world::World;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observation, Observe};
use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The last two configurations of a log.
#[derive(Clone, Copy, Debug)]
struct Recent {
    previous: Membership,
    latest: Membership,
    /// The index of `latest`; 0 for the initial configuration.
    index: Index,
}

impl Recent {
    fn push(&mut self, index: Index, latest: Membership) {
        *self = Self { previous: self.latest, latest, index };
    }

    fn read(&mut self, index: Index, entry: Entry) {
        if let Some(members) = entry.command.and_then(Membership::of) {
            self.push(index, members);
        }
    }
}

/// The configurations in the committed log.
#[derive(Debug)]
pub(crate) struct Committed {
    recent: Recent,
    /// Each earlier configuration, with the index and term of the entry that ended it.
    superseded: Vec<(Membership, Index, Term)>,
    /// The last entry that any node has committed.
    index: Index,
    term: Term,
}

impl Committed {
    pub(crate) fn new(initial: Membership) -> Self {
        let recent = Recent { previous: initial, latest: initial, index: 0 };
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
        look: &Observation,
        processes: &[Process],
    ) -> bool {
        let commit_index = look.commit_index.min(look.last_index);
        if commit_index <= self.index {
            return false;
        }
        let before = self.recent.index;
        if replica.snapshot().0 > self.index {
            let earlier = self.members();
            self.read_compacted(replica, processes);
            self.superseded.extend((self.recent.index != before).then_some((earlier, self.index, self.term)));
        }
        for index in self.index + 1..=commit_index {
            let entry = replica.entry(index);
            self.recent.read(index, entry);
            (self.index, self.term) = (index, entry.term);
            if self.recent.index == index {
                self.superseded.push((self.recent.previous, index, entry.term));
            }
        }
        self.recent.index != before
    }

    /// Reads entries that were committed and compacted in one step, from a disk that still has them.
    fn read_compacted(&mut self, replica: &impl Observe, processes: &[Process]) {
        let (covered, term) = replica.snapshot();
        let has_them =
            |disk: &&Disk| disk.snapshot().last_index <= self.index && term_at(disk, covered) == Some(term);
        if let Some(disk) = processes.iter().map(|process| &process.disk).find(has_them) {
            let compacted = entries_after(disk, self.index).take_while(|(index, _)| *index <= covered);
            compacted.for_each(|(index, entry)| self.recent.read(index, entry));
        } else if let Some(shown) = replica.membership()
            && shown.voters != 0
            && shown != self.members()
        {
            // A single voter may leave no copy of an entry, so its report is the only evidence.
            self.recent.push(covered, shown);
        }
        (self.index, self.term) = (covered, term);
    }
}

impl<S: System> World<S> {
    /// Returns true if wiping `node` would leave a quorum of an earlier configuration unaware of its end.
    /// An empty node passes through all of them as it catches up, so that quorum could elect a leader.
    pub(crate) fn wipe_revives_old_quorum(&self, node: NodeId) -> bool {
        self.roster.committed.superseded.iter().any(|&(members, index, term)| {
            let unaware = self.node_set(|other| {
                let disk = &self.environment.processes[other.slot()].disk;
                disk.snapshot().last_index < index && term_at(disk, index) != Some(term)
            });
            members.has_quorum(unaware | node.bit())
        })
    }

    /// The configurations in which `node` needs a quorum to be elected and to commit; usually both are the
    /// same. `None` if Raft does not require the node to start elections.
    pub(crate) fn configurations_of(&self, node: NodeId) -> Option<[Membership; 2]> {
        let committed = &self.roster.committed;
        let disk = &self.environment.processes[node.slot()].disk;
        let mut recent = committed.recent;
        // Entries of a log that conflicts with the committed one can never take effect.
        if self.roster.founders.is_some() && term_at(disk, committed.index) == Some(committed.term) {
            entries_after(disk, committed.index).for_each(|(index, entry)| recent.read(index, entry));
        }
        let Recent { previous, latest, index } = recent;
        let votes = |members: Membership| (members.voters | members.outgoing) & node.bit() != 0;
        // A system may switch when it applies the entry, as etcd does, but no later.
        if self.environment.looks[node.slot()].last_applied < index && self.membership_at(node) != latest {
            return votes(previous).then_some([previous, latest]);
        }
        // Thesis §4.2.2: a node may be needed as leader until its removal is committed.
        (votes(latest) || votes(committed.members())).then_some([latest; 2])
    }

    /// The nodes whose durable logs allow them to vote for `candidate` (§5.4.1).
    pub(crate) fn may_vote_for(&self, candidate: NodeId) -> u64 {
        let last_entry = |node: NodeId| {
            let disk = &self.environment.processes[node.slot()].disk;
            (term_at(disk, disk.last_index()), disk.last_index())
        };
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
