//! The departures from figure 2 that are harmless or only slow. They fail no run: a result names them, and an
//! explanation may show them.

use crate::types::At;

/// A way in which a node departs from figure 2 without risking data or a stable leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure {
    /// A follower restarts its election timer when it refuses a vote.
    RefusalResetsTimer,
    /// A follower restarts its election timer on an AppendEntries of an earlier term.
    StaleRequestResetsTimer,
    /// A node starts an election just after it granted a vote.
    VoteKeepsTimer,
    /// A follower requests pre-votes although it keeps hearing from its leader.
    EarlyPreVote,
    /// A node grants a vote for a term in which the candidate has not asked it.
    StaleVoteRequestGranted,
    /// A candidate answers the leader of its term, and stays a candidate.
    CandidateStays,
    /// A leader keeps sending in its term after it received a later one.
    LaterTermIgnored,
}

impl Departure {
    /// Each departure, with its identifier in JSON and what the node does.
    const TABLE: [(Self, &str, &str); 7] = [
        (
            Self::RefusalResetsTimer,
            "refusal_resets_timer",
            "resets its election timer when it refuses a vote",
        ),
        (
            Self::StaleRequestResetsTimer,
            "stale_request_resets_timer",
            "resets its election timer on an AppendEntries of an earlier term",
        ),
        (Self::VoteKeepsTimer, "vote_keeps_timer", "starts an election just after it granted a vote"),
        (
            Self::EarlyPreVote,
            "early_pre_vote",
            "requests pre-votes although it keeps hearing from its leader",
        ),
        (
            Self::StaleVoteRequestGranted,
            "stale_vote_request_granted",
            "grants a vote on a RequestVote of an earlier term",
        ),
        (
            Self::CandidateStays,
            "candidate_stays",
            "stays a candidate after it answered the leader of its term",
        ),
        (Self::LaterTermIgnored, "later_term_ignored", "keeps leading after it received a later term"),
    ];

    /// Every departure.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::TABLE.into_iter().map(|row| row.0)
    }

    /// The identifier in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::TABLE[self as usize].1
    }

    /// What the node does, as the rest of a sentence whose subject it is.
    #[must_use]
    pub fn behaviour(self) -> &'static str {
        Self::TABLE[self as usize].2
    }
}

/// The departures of one run, each with the last step that showed it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Departures([Option<At>; Departure::TABLE.len()]);

impl Departures {
    /// Each departure that occurred, and the last step that showed it.
    pub fn iter(self) -> impl Iterator<Item = (Departure, At)> {
        Departure::all().zip(self.0).filter_map(|(departure, at)| Some((departure, at?)))
    }

    pub(crate) fn record(&mut self, departure: Departure, at: At) {
        self.0[departure as usize] = Some(at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_in_enum_order() {
        assert!(Departure::all().enumerate().all(|(position, departure)| departure as usize == position));
    }
}
