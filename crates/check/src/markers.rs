//! Coverage markers: notable events, such as split votes, that are counted to show whether a run
//! tested anything.
//!
//! `coverage.rs` counts the markers that the checks can derive. The simulator counts the others,
//! through [`crate::checks::Checks::markers_mut`]: [`Marker::WriteLost`], [`Marker::WriteTorn`],
//! [`Marker::Overtaken`], [`Marker::Duplicate`], [`Marker::CommitInPartition`],
//! [`Marker::Redirected`], [`Marker::RetryFromSession`], [`Marker::SnapshotTaken`] and
//! [`Marker::SnapshotInstalled`].

use std::fmt;

/// A coverage marker: a notable event that a thorough set of runs should contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Marker {
    /// A node became leader.
    LeaderElected,
    /// A node became leader while another node still believed that it was leader.
    TwoLeaders,
    /// Two or more candidates requested votes in a term, and none of them won.
    SplitVote,
    /// A node that had not voted refused its vote because the candidate's log was stale.
    StaleCandidate,
    /// A conflicting suffix was removed from a log.
    Truncated,
    /// A leader crashed with uncommitted entries in its log.
    LeaderLostEntries,
    /// A leader committed an entry of an earlier term together with one of its own term (§5.4.2).
    IndirectCommit,
    /// A crash lost a write that was not fsynced.
    WriteLost,
    /// A crash tore a record: only a part of it reached the disk.
    WriteTorn,
    /// A follower needed more entries than one message carries.
    FollowerBehind,
    /// A message arrived before one that was sent earlier between the same two nodes.
    Overtaken,
    /// A message arrived twice.
    Duplicate,
    /// A message arrived with a stale term.
    StaleTerm,
    /// An entry was committed while a link was cut.
    CommitInPartition,
    /// A node restarted with a log that ends before the cluster's commit index.
    RestartedBehind,
    /// A node redirected a client to another node.
    Redirected,
    /// A retry was deduplicated: it got the session's cached result and was not applied again.
    RetryFromSession,
    /// An entry was committed.
    Commits,
    /// A node crashed.
    Crashes,
    /// A node restarted.
    Restarts,
    /// A node took a snapshot.
    SnapshotTaken,
    /// A running node installed a snapshot. Restoring a snapshot at startup does not count.
    SnapshotInstalled,
}

impl Marker {
    /// The number of coverage markers, for arrays with one element per marker.
    pub const COUNT: usize = 22;

    /// All coverage markers, in declaration order.
    pub const ALL: [Self; Self::COUNT] = [
        Self::LeaderElected,
        Self::TwoLeaders,
        Self::SplitVote,
        Self::StaleCandidate,
        Self::Truncated,
        Self::LeaderLostEntries,
        Self::IndirectCommit,
        Self::WriteLost,
        Self::WriteTorn,
        Self::FollowerBehind,
        Self::Overtaken,
        Self::Duplicate,
        Self::StaleTerm,
        Self::CommitInPartition,
        Self::RestartedBehind,
        Self::Redirected,
        Self::RetryFromSession,
        Self::Commits,
        Self::Crashes,
        Self::Restarts,
        Self::SnapshotTaken,
        Self::SnapshotInstalled,
    ];

    /// The name of the coverage marker in scenario files.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::LeaderElected => "leader_elected",
            Self::TwoLeaders => "two_leaders",
            Self::SplitVote => "split_vote",
            Self::StaleCandidate => "stale_candidate",
            Self::Truncated => "truncated",
            Self::LeaderLostEntries => "leader_lost_entries",
            Self::IndirectCommit => "indirect_commit",
            Self::WriteLost => "write_lost",
            Self::WriteTorn => "write_torn",
            Self::FollowerBehind => "follower_behind",
            Self::Overtaken => "overtaken",
            Self::Duplicate => "duplicate",
            Self::StaleTerm => "stale_term",
            Self::CommitInPartition => "commit_in_partition",
            Self::RestartedBehind => "restarted_behind",
            Self::Redirected => "redirected",
            Self::RetryFromSession => "retry_from_session",
            Self::Commits => "commits",
            Self::Crashes => "crashes",
            Self::Restarts => "restarts",
            Self::SnapshotTaken => "snapshot_taken",
            Self::SnapshotInstalled => "snapshot_installed",
        }
    }

    /// A one-sentence description of the event that the coverage marker counts.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::LeaderElected => "A node became leader.",
            Self::TwoLeaders => "A node became leader before the previous leader stepped down.",
            Self::SplitVote => "A term had several candidates and no winner.",
            Self::StaleCandidate => "A vote was denied because the candidate's log was out of date.",
            Self::Truncated => "A conflicting suffix was removed from a log.",
            Self::LeaderLostEntries => "A leader crashed with uncommitted entries in its log.",
            Self::IndirectCommit => "An entry from an older term was committed along with a newer one.",
            Self::WriteLost => "A crash lost a write that was not fsynced.",
            Self::WriteTorn => "A crash left a torn write.",
            Self::FollowerBehind => "A follower needed more entries than one message carries.",
            Self::Overtaken => "Messages on one link arrived out of order.",
            Self::Duplicate => "A message arrived twice.",
            Self::StaleTerm => "A message arrived with a stale term.",
            Self::CommitInPartition => "An entry was committed while a link was cut.",
            Self::RestartedBehind => "A node restarted with a log shorter than the committed log.",
            Self::Redirected => "A client was redirected to another node.",
            Self::RetryFromSession => "A retried request was deduplicated by its session.",
            Self::Commits => "An entry was committed.",
            Self::Crashes => "A node crashed.",
            Self::Restarts => "A node restarted.",
            Self::SnapshotTaken => "A node took a snapshot.",
            Self::SnapshotInstalled => "A running node installed a snapshot.",
        }
    }

    /// The coverage marker with this name; `None` if there is none.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|marker| marker.name() == name)
    }
}

impl fmt::Display for Marker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A coverage marker of one node. Such an event may leave state behind that the node reads only as leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RareEvent {
    /// A node removed a configuration entry from its log.
    ConfigurationTruncated,
    /// A node installed a snapshot that ends inside its log.
    InstallInsideLog,
    /// A node crashed in the middle of a step.
    CrashInsideStep,
}

/// The name and the description of each [`RareEvent`], in declaration order.
const RARE_EVENTS: [(&str, &str); 3] = [
    ("configuration_truncated", "A configuration entry was removed from a log."),
    ("install_inside_log", "A node installed a snapshot that ends before its matching log does."),
    ("crash_inside_step", "A node crashed partway through a step."),
];

/// The name and the description of every coverage marker: those of [`Marker::ALL`], and then the rare events.
pub fn all_markers() -> impl Iterator<Item = (&'static str, &'static str)> {
    Marker::ALL.into_iter().map(|marker| (marker.name(), marker.description())).chain(RARE_EVENTS)
}

/// How often each coverage marker (notable event) occurred, in one run or in many.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Markers {
    counts: [u64; Marker::COUNT + RARE_EVENTS.len()],
    occurred_marker_mask: u32,
}

impl Markers {
    /// Counts one occurrence of a coverage marker.
    #[inline]
    pub fn add(&mut self, marker: Marker) {
        self.add_many(marker, 1);
    }

    /// Adds `increment` to the count of a coverage marker.
    #[inline]
    pub fn add_many(&mut self, marker: Marker, increment: u64) {
        self.add_at(marker as usize, increment);
    }

    /// Adds to the count of the marker at this position of [`all_markers`].
    #[inline]
    pub fn add_at(&mut self, position: usize, increment: u64) {
        self.counts[position] += increment;
        self.occurred_marker_mask |= u32::from(increment > 0) << position;
    }

    /// The count of the marker at this position of [`all_markers`].
    #[must_use]
    pub fn count_at(&self, position: usize) -> u64 {
        self.counts[position]
    }

    /// The name and the count of each of [`all_markers`].
    pub fn named_counts(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        all_markers().map(|(name, _)| name).zip(self.counts)
    }

    /// Like [`Markers::nonzero_mask`], for [`all_markers`].
    #[must_use]
    pub fn full_mask(&self) -> u32 {
        self.occurred_marker_mask
    }

    /// How often a coverage marker occurred.
    #[must_use]
    pub fn count(&self, marker: Marker) -> u64 {
        self.counts[marker as usize]
    }

    /// A bitmask of the coverage markers that occurred at least once. Bit `n` stands for element `n` of
    /// [`Marker::ALL`].
    #[must_use]
    pub fn nonzero_mask(&self) -> u32 {
        self.occurred_marker_mask & ((1 << Marker::COUNT) - 1)
    }

    /// Adds the coverage counts of another run.
    pub fn merge(&mut self, other: &Self) {
        for (count, other_count) in self.counts.iter_mut().zip(other.counts) {
            *count += other_count;
        }
        self.occurred_marker_mask |= other.occurred_marker_mask;
    }

    /// Each coverage marker with its count, in the order of [`Marker::ALL`].
    pub fn iter(&self) -> impl Iterator<Item = (Marker, u64)> {
        Marker::ALL.into_iter().zip(self.counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coverage_marker_names_round_trip() {
        for (i, marker) in Marker::ALL.into_iter().enumerate() {
            assert_eq!(marker as usize, i);
            assert_eq!(Marker::from_name(marker.name()), Some(marker));
            assert!(marker.name().chars().all(|c| c.is_ascii_lowercase() || c == '_'));
        }
        assert_eq!(Marker::from_name("elected"), None);
    }

    #[test]
    fn merging_coverage_counts_sums_them_per_event_type() {
        let (mut a, mut b) = (Markers::default(), Markers::default());
        a.add(Marker::Truncated);
        b.add_many(Marker::Truncated, 2);
        b.add(Marker::Crashes);
        a.merge(&b);
        let nonzero_counts: Vec<_> = a.iter().filter(|&(_, count)| count > 0).collect();
        assert_eq!(nonzero_counts, [(Marker::Truncated, 3), (Marker::Crashes, 1)]);
        assert_eq!(a.nonzero_mask(), 1 << Marker::Truncated as u32 | 1 << Marker::Crashes as u32);
    }
}
