//! The states and logs of one node over time, stored as changes.
//!
//! Each change to a log replaces a suffix of it. The entry at an index comes from the latest change that begins at or
//! below that index.

use crate::recording::Moment;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::trace::DiskState;

/// Everything that is recorded about a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reel {
    /// The states of the node, in order, each with the first moment at which it is valid.
    pub frames: Vec<(Moment, Frame)>,
    /// The log in memory. Empty while the node is down.
    pub memory: Log,
    /// The durable log.
    pub disk: Log,
}

/// The state of a node at a moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Frame {
    /// Whether the process is alive.
    pub up: bool,
    /// How many times the process has started.
    pub life: u32,
    /// Its role.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The commit index.
    pub commit_index: Index,
    /// The index of the last applied entry.
    pub last_applied: Index,
    /// The index of the last entry in memory.
    pub last_index: Index,
    /// The last index that a snapshot covers: of the log in memory, or of the log on the disk while the node is down.
    pub covered: Index,
    /// The term on the disk.
    pub stored_term: Term,
    /// The vote on the disk.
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

/// Conditions at the end of a run that keep a node from working.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plight {
    /// The nodes whose messages do not reach it, as a bit set.
    pub unheard: u64,
    /// Whether the process is paused.
    pub paused: bool,
    /// The state of the disk.
    pub disk: DiskState,
}

/// A log over time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// The changes, in order.
    pub changes: Vec<Change>,
}

/// A new suffix of a log, which replaced the old one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The first moment with the new suffix.
    pub moment: Moment,
    /// The first index that differs from the log before.
    pub from: Index,
    /// The entries from that index on.
    pub entries: Vec<Entry>,
}

impl Reel {
    /// The state of the node at a moment.
    #[must_use]
    pub fn frame(&self, moment: Moment) -> Frame {
        let until = self.frames.partition_point(|(from, _)| *from <= moment);
        until.checked_sub(1).map_or_else(Frame::default, |row| self.frames[row].1)
    }

    /// The first moment at or after `since` whose state meets the condition `is`. `None` if there is none.
    pub fn first(&self, since: Moment, is: impl Fn(&Frame) -> bool) -> Option<Moment> {
        let row = self.frames.partition_point(|(from, _)| *from <= since).saturating_sub(1);
        let found = self.frames.get(row..)?.iter().find(|(_, frame)| is(frame));
        found.map(|(from, _)| (*from).max(since))
    }

    /// The start of the period up to `moment` in which the state met the condition `is` without a break. `None` if the
    /// state at `moment` does not meet it.
    pub fn since(&self, moment: Moment, is: impl Fn(&Frame) -> bool) -> Option<Moment> {
        let until = self.frames.partition_point(|(from, _)| *from <= moment);
        let held = self.frames[..until].iter().rev().take_while(|(_, frame)| is(frame));
        held.last().map(|(from, _)| *from)
    }
}

impl Log {
    /// The entry at an index, at a moment. `None` if there is no such entry.
    #[must_use]
    pub fn entry(&self, index: Index, moment: Moment) -> Option<Entry> {
        let change = self.writer(index, moment)?;
        change.entries.get(usize::try_from(index - change.from).ok()?).copied()
    }

    /// The whole log at a moment, from index 1.
    #[must_use]
    pub fn whole(&self, moment: Moment) -> Vec<Entry> {
        let until = self.changes.partition_point(|change| change.moment <= moment);
        let mut whole = Vec::new();
        for change in &self.changes[..until] {
            whole.truncate(change.from as usize - 1);
            whole.extend_from_slice(&change.entries);
        }
        whole
    }

    /// The last change, up to a moment, that wrote or removed the entry at an index. `None` if there is none.
    #[must_use]
    pub fn writer(&self, index: Index, moment: Moment) -> Option<&Change> {
        let until = self.changes.partition_point(|change| change.moment <= moment);
        self.changes[..until].iter().rev().find(|change| change.from <= index)
    }

    /// The first moment after `after` at which the log no longer holds `entry` at an index. `None` if the log keeps it.
    #[must_use]
    pub fn lost(&self, index: Index, entry: Entry, after: Moment) -> Option<Moment> {
        let since = self.changes.partition_point(|change| change.moment <= after);
        let other = |change: &&Change| {
            change.from <= index && change.entries.get((index - change.from) as usize) != Some(&entry)
        };
        self.changes[since..].iter().find(other).map(|change| change.moment)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(term: Term) -> Entry {
        Entry { term, command: None }
    }

    fn log() -> Log {
        let change = |moment, from, terms: &[Term]| Change {
            moment,
            from,
            entries: terms.iter().map(|term| entry(*term)).collect(),
        };
        Log { changes: vec![change(1, 1, &[1, 1]), change(4, 3, &[2]), change(6, 2, &[3])] }
    }

    #[test]
    fn a_log_is_what_was_last_put_there() {
        let log = log();
        let terms =
            |moment| [1, 2, 3].map(|index| log.entry(index, moment).map_or(0, |entry: Entry| entry.term));
        assert_eq!(terms(0), [0, 0, 0]);
        assert_eq!(terms(3), [1, 1, 0]);
        assert_eq!(terms(4), [1, 1, 2]);
        assert_eq!(terms(9), [1, 3, 0], "the third entry went with the second");
        assert_eq!(log.whole(5).iter().map(|entry| entry.term).collect::<Vec<_>>(), [1, 1, 2]);
        assert_eq!(log.whole(6).iter().map(|entry| entry.term).collect::<Vec<_>>(), [1, 3]);
        assert_eq!(log.writer(3, 5).map(|change| change.moment), Some(4));
    }

    #[test]
    fn an_entry_is_lost_when_another_one_or_none_stands_there() {
        let log = log();
        assert_eq!(log.lost(2, entry(1), 1), Some(6));
        assert_eq!(log.lost(3, entry(2), 4), Some(6));
        assert_eq!(log.lost(1, entry(1), 1), None);
    }

    #[test]
    fn frames_last_until_the_next() {
        let frame = |term| Frame { up: true, term, ..Frame::default() };
        let reel = Reel { frames: vec![(2, frame(1)), (5, frame(2)), (7, frame(2))], ..Reel::default() };
        assert_eq!([0, 2, 4, 5, 9].map(|moment| reel.frame(moment).term), [0, 1, 1, 2, 2]);
        assert_eq!(reel.first(0, |frame| frame.term == 2), Some(5));
        assert_eq!(reel.first(6, |frame| frame.term == 2), Some(6));
        assert_eq!(reel.first(0, |frame| frame.term == 3), None);
        assert_eq!(reel.since(8, |frame| frame.term == 2), Some(5));
        assert_eq!(reel.since(8, |frame| frame.term == 1), None);
    }
}
