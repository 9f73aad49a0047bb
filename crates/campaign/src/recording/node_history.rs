//! The Raft state and the logs of one node over the course of a run, stored as deltas.
//!
//! Each log change replaces a suffix of the log. The entry at an index therefore comes from the
//! latest change that starts at or below that index.

use crate::recording::FrameIndex;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::trace::DiskState;

/// The recorded history of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeHistory {
    /// Each state of the node, in order, with the point in the run at which the node entered it.
    pub frames: Vec<(FrameIndex, NodeState)>,
    /// The log in memory. Empty while the node is down.
    pub memory: LogHistory,
    /// The durable log.
    pub disk: LogHistory,
}

/// The volatile and durable state of a node at one point of a run.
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
    /// The snapshot index: the last log index that the node's snapshot covers. While the node is down,
    /// this is the index of the snapshot on disk.
    pub covered: Index,
    /// The durable currentTerm.
    pub stored_term: Term,
    /// The durable votedFor.
    pub stored_vote: Option<NodeId>,
    /// The configuration that the node uses.
    pub members: Membership,
}

/// The deadlines of a node's timers. A timer that is not running has `None`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timers {
    /// The time at which the election timer expires, in nanoseconds.
    pub election: Option<Nanos>,
    /// The deadline of the periodic timer, which a leader typically uses for heartbeats.
    pub interval: Option<Nanos>,
}

/// The faults that still affect a node at the end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeFaults {
    /// A bitmask of the peers whose messages cannot reach this node.
    pub unheard: u64,
    /// Whether the process is paused.
    pub paused: bool,
    /// The state of the disk.
    pub disk: DiskState,
}

/// Every version of one Raft log during a run, stored as a list of suffix replacements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogHistory {
    /// The suffix replacements, in chronological order.
    pub changes: Vec<LogChange>,
}

/// One modification of a log: all entries from index `from` on are replaced by `entries`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogChange {
    /// The first frame of the recording at which the log had the new entries.
    pub frame: FrameIndex,
    /// The first log index at which the new log differs from the previous log.
    pub from: Index,
    /// The new entries, starting at index `from`. Empty if the log was only truncated.
    pub entries: Vec<Entry>,
}

impl NodeHistory {
    /// Returns the state of the node at the given point of the run.
    #[must_use]
    pub fn state(&self, frame: FrameIndex) -> NodeState {
        let state_count = self.frames.partition_point(|(valid_from, _)| *valid_from <= frame);
        state_count.checked_sub(1).map_or_else(NodeState::default, |i| self.frames[i].1)
    }

    /// Returns the first point of the run, at or after `start_frame`, at which the node's state satisfies
    /// `predicate`.
    pub fn first_frame_where(
        &self,
        start_frame: FrameIndex,
        predicate: impl Fn(&NodeState) -> bool,
    ) -> Option<FrameIndex> {
        let i = self.frames.partition_point(|(valid_from, _)| *valid_from <= start_frame).saturating_sub(1);
        let matching_state = self.frames.get(i..)?.iter().find(|(_, state)| predicate(state));
        matching_state.map(|(valid_from, _)| (*valid_from).max(start_frame))
    }

    /// Returns the earliest frame since which the node's state has satisfied `predicate` without
    /// interruption, up to `frame`. Returns `None` if the state at `frame` does not satisfy the
    /// predicate.
    pub fn state_matches_since(
        &self,
        frame: FrameIndex,
        predicate: impl Fn(&NodeState) -> bool,
    ) -> Option<FrameIndex> {
        let state_count = self.frames.partition_point(|(valid_from, _)| *valid_from <= frame);
        let matching_states =
            self.frames[..state_count].iter().rev().take_while(|(_, state)| predicate(state));
        matching_states.last().map(|(valid_from, _)| *valid_from)
    }
}

impl LogHistory {
    /// Returns the entry that the log held at `index` at the given point of the run, if any.
    #[must_use]
    pub fn entry(&self, index: Index, frame: FrameIndex) -> Option<Entry> {
        let log_change = self.last_change(index, frame)?;
        log_change.entries.get(usize::try_from(index - log_change.from).ok()?).copied()
    }

    /// Reconstructs the whole log, from index 1, as of the given point of the run.
    #[must_use]
    pub fn entries_at(&self, frame: FrameIndex) -> Vec<Entry> {
        let change_count = self.changes.partition_point(|log_change| log_change.frame <= frame);
        let mut entries = Vec::new();
        for log_change in &self.changes[..change_count] {
            // The recording of a part of a run lacks the first entries, which are the same on all nodes.
            entries.resize(log_change.from as usize - 1, Entry { term: 0, command: None });
            entries.extend_from_slice(&log_change.entries);
        }
        entries
    }

    /// Returns the most recent log change, at or before `frame`, that wrote or removed the entry at
    /// `index`.
    #[must_use]
    pub fn last_change(&self, index: Index, frame: FrameIndex) -> Option<&LogChange> {
        let change_count = self.changes.partition_point(|log_change| log_change.frame <= frame);
        self.changes[..change_count].iter().rev().find(|log_change| log_change.from <= index)
    }

    /// Returns the first frame later than `start_frame` at which `entry` was overwritten or truncated
    /// at `index`. Returns `None` if the entry stays in the log.
    #[must_use]
    pub fn lost_at(&self, index: Index, entry: Entry, start_frame: FrameIndex) -> Option<FrameIndex> {
        let first_later_change = self.changes.partition_point(|log_change| log_change.frame <= start_frame);
        let removes_entry = |log_change: &&LogChange| {
            log_change.from <= index
                && log_change.entries.get((index - log_change.from) as usize) != Some(&entry)
        };
        self.changes[first_later_change..].iter().find(removes_entry).map(|log_change| log_change.frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noop_entry(term: Term) -> Entry {
        Entry { term, command: None }
    }

    fn log_with_overwritten_suffix() -> LogHistory {
        let new_log_change = |frame, from_index, terms: &[Term]| LogChange {
            frame,
            from: from_index,
            entries: terms.iter().map(|term| noop_entry(*term)).collect(),
        };
        LogHistory {
            changes: vec![
                new_log_change(1, 1, &[1, 1]),
                new_log_change(4, 3, &[2]),
                new_log_change(6, 2, &[3]),
            ],
        }
    }

    #[test]
    fn log_history_returns_entries_as_of_any_point_in_the_run() {
        let log = log_with_overwritten_suffix();
        let terms_at =
            |frame| [1, 2, 3].map(|index| log.entry(index, frame).map_or(0, |entry: Entry| entry.term));
        assert_eq!(terms_at(0), [0, 0, 0]);
        assert_eq!(terms_at(3), [1, 1, 0]);
        assert_eq!(terms_at(4), [1, 1, 2]);
        assert_eq!(terms_at(9), [1, 3, 0], "the third entry went with the second");
        assert_eq!(log.entries_at(5).iter().map(|entry| entry.term).collect::<Vec<_>>(), [1, 1, 2]);
        assert_eq!(log.entries_at(6).iter().map(|entry| entry.term).collect::<Vec<_>>(), [1, 3]);
        assert_eq!(log.last_change(3, 5).map(|log_change| log_change.frame), Some(4));
    }

    #[test]
    fn log_history_finds_when_an_entry_was_overwritten_or_truncated() {
        let log = log_with_overwritten_suffix();
        assert_eq!(log.lost_at(2, noop_entry(1), 1), Some(6));
        assert_eq!(log.lost_at(3, noop_entry(2), 4), Some(6));
        assert_eq!(log.lost_at(1, noop_entry(1), 1), None);
    }

    #[test]
    fn recorded_node_state_stays_valid_until_the_next_state_change() {
        let state_in_term = |term| NodeState { up: true, term, ..NodeState::default() };
        let history = NodeHistory {
            frames: vec![(2, state_in_term(1)), (5, state_in_term(2)), (7, state_in_term(2))],
            ..NodeHistory::default()
        };
        assert_eq!([0, 2, 4, 5, 9].map(|frame| history.state(frame).term), [0, 1, 1, 2, 2]);
        assert_eq!(history.first_frame_where(0, |state| state.term == 2), Some(5));
        assert_eq!(history.first_frame_where(6, |state| state.term == 2), Some(6));
        assert_eq!(history.first_frame_where(0, |state| state.term == 3), None);
        assert_eq!(history.state_matches_since(8, |state| state.term == 2), Some(5));
        assert_eq!(history.state_matches_since(8, |state| state.term == 1), None);
    }
}
