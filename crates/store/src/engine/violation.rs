//! What is wrong with one recovery or request.

use crate::engine::host::{ErrorKind, StoreError};

/// Later words of an error are often data.
const MAX_ERROR_WORDS: usize = 6;

/// What is wrong with a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Symptom {
    FilesPileUp,
    RejectsWrites,
    DoesNotOpen,
    RequestFails,
    WrongOpen,
    NotAtomic,
    LogGap,
    DeletedEntriesReturn,
    EntryCorrupt,
    SnapshotCorrupt,
    VoteCorrupt,
    WrongAfterWrites,
    SnapshotLost,
    VoteLost,
    EntriesLost,
}

impl Symptom {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::FilesPileUp => "old files pile up",
            Self::RejectsWrites => "store is unusable",
            Self::DoesNotOpen => "store does not open",
            Self::RequestFails => "request fails",
            Self::WrongOpen => "open returns wrong data",
            Self::NotAtomic => "write is not atomic",
            Self::LogGap => "log has a gap",
            Self::DeletedEntriesReturn => "deleted entries return",
            Self::EntryCorrupt => "entry is corrupt",
            Self::SnapshotCorrupt => "snapshot is corrupt",
            Self::VoteCorrupt => "vote is corrupt",
            Self::WrongAfterWrites => "next restart loads wrong data",
            Self::SnapshotLost => "snapshot is lost",
            Self::VoteLost => "vote is lost",
            Self::EntriesLost => "entries are lost",
        }
    }

    /// Returns true if it shows while the store is recorded, so that no crashed folder reproduces it.
    pub(crate) fn needs_no_folder(self) -> bool {
        matches!(self, Self::RequestFails | Self::WrongOpen | Self::FilesPileUp)
    }

    /// The name of the property that a cluster on this store can violate. Reports rank failures by it, so lost
    /// data comes before a refusal to start.
    pub(crate) fn property(self) -> &'static str {
        match self {
            Self::FilesPileUp | Self::RejectsWrites | Self::DoesNotOpen => "progress",
            Self::RequestFails => "panicked",
            Self::WrongAfterWrites
            | Self::NotAtomic
            | Self::LogGap
            | Self::DeletedEntriesReturn
            | Self::EntryCorrupt => "log_matching",
            Self::SnapshotCorrupt => "state_machine_safety",
            Self::VoteCorrupt | Self::VoteLost => "election_safety",
            Self::WrongOpen | Self::SnapshotLost | Self::EntriesLost => "acknowledged_means_kept",
        }
    }
}

/// What is wrong with one recovery or request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) symptom: Symptom,
    /// What was expected and what was loaded, or the store's message.
    pub(crate) facts: Vec<String>,
    pub(crate) error: Option<StoreError>,
    /// Whether the error came from opening a recovered store again, in the process that had closed it.
    pub(crate) is_in_second_open: bool,
}

impl Violation {
    pub(crate) fn new(symptom: Symptom, facts: Vec<String>) -> Self {
        Self { symptom, facts, error: None, is_in_second_open: false }
    }

    pub(crate) fn from_error(symptom: Symptom, call: &str, error: &StoreError) -> Self {
        let verb = match error.kind {
            ErrorKind::WrongRead | ErrorKind::Reported | ErrorKind::Exit => "fails",
            ErrorKind::Hang => "hangs",
            ErrorKind::Protocol => "has an invalid response",
        };
        let facts =
            format!("{call} {verb}: {}", error.message).lines().map(|line| line.trim().to_owned()).collect();
        Self { error: Some(error.clone()), ..Self::new(symptom, facts) }
    }

    /// The first words of the error, without numbers and paths.
    pub(crate) fn error_summary(&self) -> Option<String> {
        let error = self.error.as_ref()?;
        // The first line of an exit has only the status.
        let mut lines = error.message.lines();
        let line = match error.kind {
            ErrorKind::Hang => return Some("hang".to_owned()),
            ErrorKind::Exit => lines.clone().nth(1).or(lines.next()),
            ErrorKind::WrongRead | ErrorKind::Reported | ErrorKind::Protocol => lines.next(),
        };
        let words = line?.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
        let is_plain = |word: &&str| {
            !word.is_empty() && word.chars().all(|c| c.is_ascii_alphabetic() || "_-':".contains(c))
        };
        Some(Vec::from_iter(words.filter(is_plain).take(MAX_ERROR_WORDS)).join(" "))
            .filter(|text| !text.is_empty())
    }

    /// Equal for the violations that one bug is likely to cause under different faults.
    pub(crate) fn signature(&self) -> (Symptom, Option<String>) {
        (self.symptom, self.error_summary())
    }
}
