//! What a crash left of a disk record, with `disk.partial_writes`.

use crate::record::trace::{Record, RecordDetail, saturate_to_u32};
use std::fmt;

/// A step of writing a disk record. The variants are in the order in which the steps happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum WriteStep {
    /// A new term is stored without its vote.
    Term = 1,
    /// The term and the vote are stored.
    HardState = 2,
    /// The snapshot is stored.
    Snapshot = 3,
    /// The last entry of the log is deleted.
    Truncation = 4,
    /// An entry is appended.
    Entry = 5,
}

impl WriteStep {
    /// The step's name in exported traces, such as `hard_state`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Term => "term",
            Self::HardState => "hard_state",
            Self::Snapshot => "snapshot",
            Self::Truncation => "truncation",
            Self::Entry => "entry",
        }
    }
}

/// The part of a disk record that survived a crash. It is durable, and the node loads it as valid data.
///
/// Displays as a clause such as `stops after entry 7, with 2 entries unwritten`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartialWrite {
    /// The last step that became durable.
    pub last_step: WriteStep,
    /// The term that the step stored, the last index of its snapshot, or the index of the entry that it
    /// deleted or appended.
    pub position: u32,
    /// How many of the record's entries were lost.
    pub lost_entries: u32,
}

impl PartialWrite {
    pub(crate) fn new(last_step: WriteStep, position: u64, lost_entries: usize) -> Self {
        Self {
            last_step,
            position: saturate_to_u32(position),
            lost_entries: saturate_to_u32(lost_entries as u64),
        }
    }

    /// The fields of the `Torn` trace record that holds this event.
    pub(crate) fn encode(self) -> RecordDetail {
        let (term, a, b) = (self.last_step as u64, self.position.into(), self.lost_entries.into());
        RecordDetail { term, a, b, ..RecordDetail::default() }
    }

    /// Decodes a `Torn` trace record. Returns `None` for a torn write, whose `term` is 0.
    pub(super) fn decode(record: &Record) -> Option<Self> {
        use WriteStep::{Entry, HardState, Snapshot, Term, Truncation};
        let mut steps = [Term, HardState, Snapshot, Truncation, Entry].into_iter();
        let last_step = steps.find(|step| *step as u32 == record.term)?;
        Some(Self { last_step, position: record.a, lost_entries: record.b })
    }
}

impl fmt::Display for PartialWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let position = self.position;
        match self.last_step {
            WriteStep::Term => write!(f, "stops after term {position}, before its vote"),
            WriteStep::HardState => write!(f, "stops after the hard state of term {position}"),
            WriteStep::Snapshot => write!(f, "stops after the snapshot up to index {position}"),
            WriteStep::Truncation => write!(f, "stops after truncating from index {position}"),
            WriteStep::Entry => write!(f, "stops after entry {position}"),
        }?;
        match self.lost_entries {
            0 => Ok(()),
            1 => f.write_str(", with 1 entry unwritten"),
            entry_count => write!(f, ", with {entry_count} entries unwritten"),
        }
    }
}
