//! The states and logs of one node over time, stored as changes.
//!
//! Each change to a log replaces a suffix of it. The entry at an index comes from the latest change that begins at or
//! below that index.

use crate::recording::Moment;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::trace::DiskState;

#[doc(hidden)]
pub use crate::compat::recording_node_history::*;

/// The recorded history of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeHistory {
    /// The states of the node, in order, each with the first moment at which it is valid.
    pub frames: Vec<(Moment, NodeState)>,
    /// The log in memory. Empty while the node is down.
    pub memory: LogHistory,
    /// The durable log.
    pub disk: LogHistory,
}

/// The state of a node at a moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeState {
    /// Whether the process is alive.
    pub up: bool,
    /// The incarnation: how many times the process has started.
    pub life: u32,
    /// The node's Raft role.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The commit index.
    pub commit_index: Index,
    /// The index of the last applied entry.
    pub last_applied: Index,
    /// The index of the last entry in memory.
    pub last_index: Index,
    /// The last index that a snapshot covers. While the node is down, this refers to the snapshot on disk.
    pub covered: Index,
    /// The durable currentTerm.
    pub stored_term: Term,
    /// The durable votedFor.
    pub stored_vote: Option<NodeId>,
    /// The configuration that the node uses.
    pub members: Membership,
}

/// The times at which the timers of a node expire, if they are set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timers {
    /// The election timer.
    pub election: Option<Nanos>,
    /// The interval timer.
    pub interval: Option<Nanos>,
}

/// The faults that still affect a node at the end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeFaults {
    /// The nodes whose messages do not reach it, as a bit set.
    pub unheard: u64,
    /// Whether the process is paused.
    pub paused: bool,
    /// The state of the disk.
    pub disk: DiskState,
}

/// A log over time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogHistory {
    /// The changes, in order.
    pub changes: Vec<LogChange>,
}

/// A new suffix of a log, which replaced the old one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogChange {
    /// The first moment with the new suffix.
    pub moment: Moment,
    /// The first index that differs from the log before.
    pub from: Index,
    /// The entries from that index on.
    pub entries: Vec<Entry>,
}

impl NodeHistory {
    /// The state of the node at a moment.
    #[must_use]
    pub fn state(&self, moment: Moment) -> NodeState {
        let end = self.frames.partition_point(|(from, _)| *from <= moment);
        end.checked_sub(1).map_or_else(NodeState::default, |i| self.frames[i].1)
    }

    /// The first moment at or after `since` at which the node's state satisfies the predicate, if any.
    pub fn first_where(&self, since: Moment, predicate: impl Fn(&NodeState) -> bool) -> Option<Moment> {
        let i = self.frames.partition_point(|(from, _)| *from <= since).saturating_sub(1);
        let frame = self.frames.get(i..)?.iter().find(|(_, state)| predicate(state));
        frame.map(|(from, _)| (*from).max(since))
    }

    /// The start of the uninterrupted period up to `moment` in which the state satisfied the predicate.
    /// `None` if the state at `moment` does not satisfy it.
    pub fn true_since(&self, moment: Moment, predicate: impl Fn(&NodeState) -> bool) -> Option<Moment> {
        let end = self.frames.partition_point(|(from, _)| *from <= moment);
        let matching = self.frames[..end].iter().rev().take_while(|(_, state)| predicate(state));
        matching.last().map(|(from, _)| *from)
    }
}

impl LogHistory {
    /// The entry at an index, at a moment. `None` if there is no such entry.
    #[must_use]
    pub fn entry(&self, index: Index, moment: Moment) -> Option<Entry> {
        let change = self.last_change(index, moment)?;
        change.entries.get(usize::try_from(index - change.from).ok()?).copied()
    }

    /// The whole log at a moment, from index 1.
    #[must_use]
    pub fn entries_at(&self, moment: Moment) -> Vec<Entry> {
        let end = self.changes.partition_point(|change| change.moment <= moment);
        let mut entries = Vec::new();
        for change in &self.changes[..end] {
            entries.truncate(change.from as usize - 1);
            entries.extend_from_slice(&change.entries);
        }
        entries
    }

    /// The last change, up to a moment, that wrote or removed the entry at an index. `None` if there is none.
    #[must_use]
    pub fn last_change(&self, index: Index, moment: Moment) -> Option<&LogChange> {
        let end = self.changes.partition_point(|change| change.moment <= moment);
        self.changes[..end].iter().rev().find(|change| change.from <= index)
    }

    /// The first moment after `after` at which the log no longer holds `entry` at an index. `None` if the log keeps it.
    #[must_use]
    pub fn lost_at(&self, index: Index, entry: Entry, after: Moment) -> Option<Moment> {
        let start = self.changes.partition_point(|change| change.moment <= after);
        let overwrites = |change: &&LogChange| {
            change.from <= index && change.entries.get((index - change.from) as usize) != Some(&entry)
        };
        self.changes[start..].iter().find(overwrites).map(|change| change.moment)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(term: Term) -> Entry {
        Entry { term, command: None }
    }

    fn sample_log() -> LogHistory {
        let change = |moment, from, terms: &[Term]| LogChange {
            moment,
            from,
            entries: terms.iter().map(|term| entry(*term)).collect(),
        };
        LogHistory { changes: vec![change(1, 1, &[1, 1]), change(4, 3, &[2]), change(6, 2, &[3])] }
    }

    #[test]
    fn log_history_returns_latest_write_at_each_moment() {
        let log = sample_log();
        let terms =
            |moment| [1, 2, 3].map(|index| log.entry(index, moment).map_or(0, |entry: Entry| entry.term));
        assert_eq!(terms(0), [0, 0, 0]);
        assert_eq!(terms(3), [1, 1, 0]);
        assert_eq!(terms(4), [1, 1, 2]);
        assert_eq!(terms(9), [1, 3, 0], "the third entry went with the second");
        assert_eq!(log.entries_at(5).iter().map(|entry| entry.term).collect::<Vec<_>>(), [1, 1, 2]);
        assert_eq!(log.entries_at(6).iter().map(|entry| entry.term).collect::<Vec<_>>(), [1, 3]);
        assert_eq!(log.last_change(3, 5).map(|change| change.moment), Some(4));
    }

    #[test]
    fn lost_at_finds_when_entry_was_overwritten_or_truncated() {
        let log = sample_log();
        assert_eq!(log.lost_at(2, entry(1), 1), Some(6));
        assert_eq!(log.lost_at(3, entry(2), 4), Some(6));
        assert_eq!(log.lost_at(1, entry(1), 1), None);
    }

    #[test]
    fn node_state_is_valid_until_the_next_change() {
        let state_in_term = |term| NodeState { up: true, term, ..NodeState::default() };
        let history = NodeHistory {
            frames: vec![(2, state_in_term(1)), (5, state_in_term(2)), (7, state_in_term(2))],
            ..NodeHistory::default()
        };
        assert_eq!([0, 2, 4, 5, 9].map(|moment| history.state(moment).term), [0, 1, 1, 2, 2]);
        assert_eq!(history.first_where(0, |state| state.term == 2), Some(5));
        assert_eq!(history.first_where(6, |state| state.term == 2), Some(6));
        assert_eq!(history.first_where(0, |state| state.term == 3), None);
        assert_eq!(history.true_since(8, |state| state.term == 2), Some(5));
        assert_eq!(history.true_since(8, |state| state.term == 1), None);
    }
}
