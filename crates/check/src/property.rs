//! The properties that Whitewater checks: their names, their class (safety or liveness property,
//! or protocol invariant), and the section of the Raft paper that states them.
//!
//! The file of the same name in `checkers/` describes how a property is checked.

use std::fmt;
use std::str::FromStr;

/// Whether a property is a safety or liveness property, or an internal invariant of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PropertyClass {
    /// A safety or liveness property. The first violation ends the run, and a system cannot waive it.
    Outcome,
    /// A protocol invariant: a rule of Raft that usually breaks before a safety property does. A violation
    /// fails the run but does not end it. A system can waive it.
    Early,
}

impl PropertyClass {
    /// The class as reports print it. [`Property::class_label`] also distinguishes liveness from safety.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Outcome => "safety property",
            Self::Early => "protocol invariant",
        }
    }
}

/// A property that must hold in every run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Property {
    /// At most one leader is elected in a term.
    ElectionSafety,
    /// A leader never overwrites or deletes entries in its log.
    LeaderAppendOnly,
    /// If two logs have an entry with the same index and term, they are identical up to it.
    LogMatching,
    /// A leader's log contains every entry committed in an earlier term.
    LeaderCompleteness,
    /// All nodes apply the same commands in order, without gaps, and reach the same state.
    StateMachineSafety,
    /// An operation acknowledged to a client is, and stays, durable on a quorum.
    AcknowledgedMeansKept,
    /// The client history is linearizable.
    Linearizability,
    /// A retried request takes effect once and returns its original result.
    ExactlyOnce,
    /// After faults end, the cluster serves a new request and all live nodes catch up.
    Progress,
    /// The system under test does not panic or break the simulator contract.
    Panicked,
    /// A node that leads or sends entries has a quorum of its term's votes, and no voter's log was more up to date.
    ElectedByAQuorum,
    /// A committed entry is, and stays, durable on a quorum.
    CommitDurability,
    /// A leader advances `commitIndex` only to an entry from its own term.
    CommittedByTheRule,
    /// A node votes for at most one candidate per term, even across restarts.
    OneVoteATerm,
    /// A node's term never decreases, and any term it sent or persisted survives a restart.
    TermsGoUp,
    /// A node persists a term or vote before sending it, and an entry before acknowledging it.
    PersistBeforeSend,
    /// `commitIndex`, `lastApplied` and `matchIndex` never decrease; `lastApplied` <= `commitIndex` <= last
    /// log index. A node acknowledges only entries of its leader's log.
    Monotonicity,
    /// An operation takes effect in log order, after every operation that completed before it was
    /// invoked.
    LogOrder,
    /// A node's log matches the log changes that it reported and, at startup, its durable log.
    Audit,
    /// A PreVote request does not change the receiver's term, vote, role, log or running election timer.
    PreVoteChangesNothing,
    /// A read that bypasses the log sees every entry committed before the read began.
    FreshReads,
    /// With CheckQuorum, a leader that loses its quorum steps down within its declared limit.
    StepsDownInTime,
    /// A node grants a pre-vote only if it has no active leader and the candidate's log is at least as up to
    /// date as its own.
    PreVoteByTheRule,
    /// A leader sends `TimeoutNow` only to a caught-up node, and nodes ignore a stale `TimeoutNow`.
    TransferByTheRule,
    /// A leader sends heartbeats, and a node that hears them starts no election. With CheckQuorum, it also votes for no
    /// other candidate, except during a leadership transfer.
    StaysWithLeader,
    /// A leader appends a configuration only after the previous one is committed.
    OneChangeAtATime,
    /// A leader commits an entry from its own term before it adds or removes a single voter.
    ChangeAfterOwnCommit,
    /// A node that knows it is a learner or was removed starts no election, and a removed leader steps down.
    OnlyVotersLead,
    /// A node's configuration comes from its log, its snapshot or the initial configuration.
    MembersFromLog,
}

impl Property {
    /// All properties: the paper's figure 3, the other safety and liveness properties, then the protocol
    /// invariants.
    pub const ALL: [Self; 29] = [
        Self::ElectionSafety,
        Self::LeaderAppendOnly,
        Self::LogMatching,
        Self::LeaderCompleteness,
        Self::StateMachineSafety,
        Self::AcknowledgedMeansKept,
        Self::Linearizability,
        Self::ExactlyOnce,
        Self::Progress,
        Self::Panicked,
        Self::ElectedByAQuorum,
        Self::CommitDurability,
        Self::CommittedByTheRule,
        Self::OneVoteATerm,
        Self::TermsGoUp,
        Self::PersistBeforeSend,
        Self::Monotonicity,
        Self::LogOrder,
        Self::Audit,
        Self::PreVoteChangesNothing,
        Self::FreshReads,
        Self::StepsDownInTime,
        Self::PreVoteByTheRule,
        Self::TransferByTheRule,
        Self::StaysWithLeader,
        Self::OneChangeAtATime,
        Self::ChangeAfterOwnCommit,
        Self::OnlyVotersLead,
        Self::MembersFromLog,
    ];

    /// The identifier used in files and on the command line, for example `state_machine_safety`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ElectionSafety => "election_safety",
            Self::LeaderAppendOnly => "leader_append_only",
            Self::LogMatching => "log_matching",
            Self::LeaderCompleteness => "leader_completeness",
            Self::StateMachineSafety => "state_machine_safety",
            Self::AcknowledgedMeansKept => "acknowledged_means_kept",
            Self::Linearizability => "linearizability",
            Self::ExactlyOnce => "exactly_once",
            Self::Progress => "progress",
            Self::Panicked => "panicked",
            Self::ElectedByAQuorum => "elected_by_a_quorum",
            Self::CommitDurability => "commit_durability",
            Self::CommittedByTheRule => "committed_by_the_rule",
            Self::OneVoteATerm => "one_vote_a_term",
            Self::TermsGoUp => "terms_go_up",
            Self::PersistBeforeSend => "persist_before_send",
            Self::Monotonicity => "monotonicity",
            Self::LogOrder => "log_order",
            Self::Audit => "audit",
            Self::PreVoteChangesNothing => "pre_vote_changes_nothing",
            Self::FreshReads => "fresh_reads",
            Self::StepsDownInTime => "steps_down_in_time",
            Self::PreVoteByTheRule => "pre_vote_by_the_rule",
            Self::TransferByTheRule => "transfer_by_the_rule",
            Self::StaysWithLeader => "stays_with_leader",
            Self::OneChangeAtATime => "one_change_at_a_time",
            Self::ChangeAfterOwnCommit => "change_after_own_commit",
            Self::OnlyVotersLead => "only_voters_lead",
            Self::MembersFromLog => "members_from_log",
        }
    }

    /// The name in prose, for example `state machine safety`.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::ElectionSafety => "election safety",
            Self::LeaderAppendOnly => "leader append-only",
            Self::LogMatching => "log matching",
            Self::LeaderCompleteness => "leader completeness",
            Self::StateMachineSafety => "state machine safety",
            Self::AcknowledgedMeansKept => "acknowledged means kept",
            Self::Linearizability => "linearizability",
            Self::ExactlyOnce => "exactly once",
            Self::Progress => "progress",
            Self::Panicked => "panicked",
            Self::ElectedByAQuorum => "elected by a quorum",
            Self::CommitDurability => "commit durability",
            Self::CommittedByTheRule => "committed by the rule",
            Self::OneVoteATerm => "one vote a term",
            Self::TermsGoUp => "terms go up",
            Self::PersistBeforeSend => "persist before send",
            Self::Monotonicity => "monotonicity",
            Self::LogOrder => "log order",
            Self::Audit => "audit",
            Self::PreVoteChangesNothing => "pre-vote changes nothing",
            Self::FreshReads => "fresh reads",
            Self::StepsDownInTime => "steps down in time",
            Self::PreVoteByTheRule => "pre-vote by the rule",
            Self::TransferByTheRule => "transfer by the rule",
            Self::StaysWithLeader => "stays with leader",
            Self::OneChangeAtATime => "one change at a time",
            Self::ChangeAfterOwnCommit => "change after own commit",
            Self::OnlyVotersLead => "only voters lead",
            Self::MembersFromLog => "members from log",
        }
    }

    /// What went wrong when the property is violated, for example `two leaders in one term`.
    #[must_use]
    pub fn violation_heading(self) -> &'static str {
        match self {
            Self::ElectionSafety => "two leaders in one term",
            Self::LeaderAppendOnly => "leader overwrote its own log",
            Self::LogMatching => "logs differ at the same index and term",
            Self::LeaderCompleteness => "leader is missing a committed entry",
            Self::StateMachineSafety => "state machines diverged",
            Self::AcknowledgedMeansKept => "acknowledged operation is not durable",
            Self::Linearizability => "client history is not linearizable",
            Self::ExactlyOnce => "retried request was not deduplicated",
            Self::Progress => "cluster did not make progress",
            Self::Panicked => "node panicked or broke the contract",
            Self::ElectedByAQuorum => "leader elected without a quorum",
            Self::CommitDurability => "committed entry not durable on a quorum",
            Self::CommittedByTheRule => "entry from an older term committed",
            Self::OneVoteATerm => "node voted twice or erased its vote",
            Self::TermsGoUp => "term went backwards",
            Self::PersistBeforeSend => "message sent before state was persisted",
            Self::Monotonicity => "index went backwards or out of bounds",
            Self::LogOrder => "client result contradicts the log order",
            Self::Audit => "log or snapshot is not what was written",
            Self::PreVoteChangesNothing => "PreVote request changed a node's state",
            Self::FreshReads => "read was stale or unconfirmed",
            Self::StepsDownInTime => "leader without a quorum did not step down",
            Self::PreVoteByTheRule => "pre-vote skipped or mishandled",
            Self::TransferByTheRule => "premature, stale or misreported transfer",
            Self::StaysWithLeader => "vote granted despite an active leader",
            Self::OneChangeAtATime => "more than one membership change at once",
            Self::ChangeAfterOwnCommit => "membership changed too early in a term",
            Self::OnlyVotersLead => "non-voter acted as candidate or leader",
            Self::MembersFromLog => "configuration does not match the log",
        }
    }

    /// The class as reports print it: `liveness` for [`Property::Progress`], otherwise [`PropertyClass::label`].
    #[must_use]
    pub fn class_label(self) -> &'static str {
        if self == Self::Progress { "liveness" } else { self.class().label() }
    }

    /// The section of the extended paper or of the thesis that states the property; empty if neither does.
    #[must_use]
    pub fn paper_section(self) -> &'static str {
        match self {
            Self::ElectionSafety | Self::ElectedByAQuorum | Self::OneVoteATerm => "§5.2",
            Self::LeaderAppendOnly
            | Self::LogMatching
            | Self::AcknowledgedMeansKept
            | Self::CommitDurability => "§5.3",
            Self::LeaderCompleteness => "§5.4",
            Self::StateMachineSafety => "§5.4.3",
            Self::CommittedByTheRule => "§5.4.2",
            Self::TermsGoUp => "§5.1",
            Self::Linearizability | Self::LogOrder => "§8",
            Self::ExactlyOnce => "thesis §6.3",
            Self::Progress => "§5.6",
            Self::PersistBeforeSend | Self::Monotonicity => "figure 2",
            Self::PreVoteChangesNothing | Self::PreVoteByTheRule => "thesis §9.6",
            Self::TransferByTheRule => "thesis §3.10",
            Self::StaysWithLeader => "thesis §4.2.3",
            Self::OneChangeAtATime => "thesis §4.1",
            Self::ChangeAfterOwnCommit => "thesis §4.1, corrected in 2015",
            Self::OnlyVotersLead => "thesis §4.2.2",
            Self::MembersFromLog => "§6",
            Self::FreshReads => "thesis §6.4",
            Self::StepsDownInTime => "thesis §6.2",
            Self::Panicked | Self::Audit => "",
        }
    }

    /// What the property requires, in one sentence.
    #[must_use]
    #[expect(clippy::too_many_lines, reason = "a table with one arm for each property")]
    pub fn description(self) -> &'static str {
        match self {
            Self::ElectionSafety => "At most one leader is elected in a term.",
            Self::LeaderAppendOnly => "A leader never overwrites or deletes entries in its log.",
            Self::LogMatching => {
                "If two logs have an entry with the same index and term, they are identical up to it."
            }
            Self::LeaderCompleteness => "A leader's log contains every entry committed in an earlier term.",
            Self::StateMachineSafety => {
                "All nodes apply the same commands in order, without gaps, and reach the same state."
            }
            Self::AcknowledgedMeansKept => {
                "An operation acknowledged to a client is, and stays, durable on a quorum."
            }
            Self::Linearizability => "The client history is linearizable.",
            Self::ExactlyOnce => "A retried request takes effect once and returns its original result.",
            Self::Progress => {
                "After faults end, the cluster serves a new request and all live nodes catch up."
            }
            Self::Panicked => "The system under test does not panic or break the simulator contract.",
            Self::ElectedByAQuorum => {
                "A node that leads or sends entries has a quorum of its term's votes, and no voter's log was more up to date."
            }
            Self::CommitDurability => "A committed entry is, and stays, durable on a quorum.",
            Self::CommittedByTheRule => "A leader advances commitIndex only to an entry from its own term.",
            Self::OneVoteATerm => "A node votes for at most one candidate per term, even across restarts.",
            Self::TermsGoUp => {
                "A node's term never decreases, any term it sent or persisted survives a restart, and it accepts no AppendEntries of an earlier term."
            }
            Self::PersistBeforeSend => {
                "A node persists a term or vote before sending it, and an entry before acknowledging it."
            }
            Self::Monotonicity => {
                "commitIndex, lastApplied and matchIndex never decrease; lastApplied <= commitIndex (or the snapshot's index) <= \
                 last log index. A reply that advances matchIndex leaves nextIndex above it, and is not older than that entry. \
                 prevLogIndex and each acknowledged entry are in the leader's log."
            }
            Self::LogOrder => {
                "An operation takes effect in log order, after all that completed before it began."
            }
            Self::Audit => "A node's log and snapshot match its reported changes and, at startup, its disk.",
            Self::PreVoteChangesNothing => {
                "A PreVote request does not change the receiver's term, vote, role, log or running election timer."
            }
            Self::FreshReads => {
                "A read that bypasses the log sees every entry committed before the read began."
            }
            Self::StepsDownInTime => {
                "With CheckQuorum, a leader that loses its quorum steps down within its declared limit."
            }
            Self::PreVoteByTheRule => {
                "A node grants a pre-vote only if it has no active leader and the candidate's log is at \
                 least as up to date as its own."
            }
            Self::TransferByTheRule => {
                "A leader sends TimeoutNow only to a caught-up node, and nodes ignore a stale TimeoutNow."
            }
            Self::StaysWithLeader => {
                "A leader sends heartbeats, and a node that hears them starts no election. With CheckQuorum, it also votes \
                 for no other candidate, except during a leadership transfer."
            }
            Self::OneChangeAtATime => {
                "A leader appends a configuration only after the previous one is committed."
            }
            Self::ChangeAfterOwnCommit => {
                "A leader commits an entry from its own term before it adds or removes a single voter."
            }
            Self::OnlyVotersLead => {
                "A node that knows it is a learner or was removed starts no election, and a removed leader steps down."
            }
            Self::MembersFromLog => {
                "A node's configuration comes from its log, its snapshot or the initial configuration."
            }
        }
    }

    /// Whether this is a safety or liveness property, or a protocol invariant.
    #[must_use]
    pub fn class(self) -> PropertyClass {
        match self {
            Self::ElectionSafety
            | Self::LeaderAppendOnly
            | Self::LogMatching
            | Self::LeaderCompleteness
            | Self::StateMachineSafety
            | Self::AcknowledgedMeansKept
            | Self::Linearizability
            | Self::ExactlyOnce
            | Self::Progress
            | Self::Panicked => PropertyClass::Outcome,
            Self::ElectedByAQuorum
            | Self::CommitDurability
            | Self::CommittedByTheRule
            | Self::OneVoteATerm
            | Self::TermsGoUp
            | Self::PersistBeforeSend
            | Self::Monotonicity
            | Self::LogOrder
            | Self::Audit
            | Self::PreVoteChangesNothing
            | Self::FreshReads
            | Self::StepsDownInTime
            | Self::PreVoteByTheRule
            | Self::TransferByTheRule
            | Self::StaysWithLeader
            | Self::OneChangeAtATime
            | Self::ChangeAfterOwnCommit
            | Self::OnlyVotersLead
            | Self::MembersFromLog => PropertyClass::Early,
        }
    }

    /// The bit that stands for this property in a bitmask of properties.
    pub(crate) fn bit(self) -> u32 {
        const { assert!(Self::ALL.len() <= u32::BITS as usize, "property sets need a wider integer") };
        1 << self as u32
    }
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.title())
    }
}

/// The error for a name that is not the name of a property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownProperty(pub String);

impl fmt::Display for UnknownProperty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "unknown property `{}`", self.0)
    }
}

impl std::error::Error for UnknownProperty {}

impl FromStr for Property {
    type Err = UnknownProperty;

    /// Parses a property from its identifier (`log_matching`) or its name in prose (`log matching`).
    fn from_str(text: &str) -> Result<Self, UnknownProperty> {
        let matches_text = |property: &Self| property.name() == text || property.title() == text;
        Self::ALL.into_iter().find(matches_text).ok_or_else(|| UnknownProperty(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn property_names_and_titles_round_trip() {
        for (i, property) in Property::ALL.into_iter().enumerate() {
            assert_eq!(property as usize, i, "{property} is out of order");
            assert_eq!(property.name().parse(), Ok(property));
            assert_eq!(property.title().parse(), Ok(property));
            assert_eq!(property.name(), property.title().replace([' ', '-'], "_"));
            assert!(property.description().ends_with('.'));
            assert!(property.violation_heading().len() <= 42, "the heading of {property} is too long");
        }
    }

    #[test]
    fn unknown_property_error_includes_the_name() {
        let error = "safety".parse::<Property>().unwrap_err();
        assert_eq!(error.to_string(), "unknown property `safety`");
    }
}
