//! The kinds of `progress` violation.

use whitewater_check::finding::Finding;

/// What a stalled cluster failed to do.
///
/// Except for `Recovery`, the finding's `at` names the node concerned and the start of the probe that failed.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// Elect a leader, complete a write, or bring all members up to date.
    Recovery,
    /// Leave a joint configuration.
    Joint,
    /// Commit a membership change.
    Change,
    /// Make the target of a transfer leader.
    Transfer,
    /// Respond to a read.
    Read,
    /// Advance a lagging follower while clients keep writing.
    CatchUp,
}

impl Stall {
    /// The kind of a `progress` finding.
    #[must_use]
    pub fn of(finding: &Finding) -> Self {
        let text = finding.facts.first().map_or("", |fact| &fact.text);
        let mut kinds = [Self::Joint, Self::Change, Self::Transfer, Self::Read, Self::CatchUp].into_iter();
        kinds.find(|kind| text.starts_with(kind.title())).unwrap_or(Self::Recovery)
    }

    /// The heading of the failure, with which the finding's text starts.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Recovery => "cluster did not recover",
            Self::Joint => "cluster did not leave its joint configuration",
            Self::Change => "membership change did not complete",
            Self::Transfer => "leadership transfer did not complete",
            Self::Read => "read did not complete",
            Self::CatchUp => "follower did not catch up under load",
        }
    }
}
