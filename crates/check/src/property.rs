//! The catalogue of properties: their names, their class, and the section of the paper that states them.
//!
//! The checker of the same name says how a property is checked.

use std::fmt;
use std::str::FromStr;

/// How a violation relates to what a user of the cluster sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// A user of the cluster suffers from the violation. The first one ends the run.
    Outcome,
    /// A rule whose violation leads to a violated outcome. The finding is recorded and the run goes on.
    Early,
}

/// A property that must hold in every run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Property {
    /// At most one node ever leads in a term.
    ElectionSafety,
    /// A leader never overwrites or deletes entries of its own log.
    LeaderAppendOnly,
    /// Entries with the same index and term are equal and follow the same prefix.
    LogMatching,
    /// A leader holds all entries that were committed in earlier terms.
    LeaderCompleteness,
    /// All replicas apply the same commands in the same order, with the same results.
    StateMachineSafety,
    /// An operation that was acknowledged to a client is never lost.
    AcknowledgedMeansKept,
    /// The answers that clients received have a legal order.
    Linearizability,
    /// A request that the client repeats takes effect once.
    ExactlyOnce,
    /// The cluster serves clients again after the faults end.
    Progress,
    /// The system under test does not panic.
    Panicked,
    /// A leader has votes from a quorum.
    ElectedByAQuorum,
    /// A committed entry is on a quorum of disks.
    CommitDurability,
    /// A leader counts replicas only for entries of its own term.
    CommittedByTheRule,
    /// A node votes once in a term.
    OneVoteATerm,
    /// The term of a node never falls.
    TermsGoUp,
    /// A message promises only what its sender's disk holds.
    PersistBeforeSend,
    /// Commit, applied and match indexes never fall, and stay in their order.
    Monotonicity,
    /// Operations take effect in the order of the log.
    LogOrder,
    /// The log changes that a replica reports are the real changes of its log.
    Audit,
    /// A request for a pre-vote changes nothing on the node that answers it.
    PreVoteChangesNothing,
    /// A read that bypasses the log sees all that was committed when it was asked for.
    FreshReads,
    /// A leader that hears no majority does not lead for longer than it promises.
    StepsDownInTime,
    /// A node grants a pre-vote only to a node that could win its vote, and only if it hears no leader.
    PreVoteByTheRule,
    /// A leader hands over only to a node that has its whole log.
    TransferByTheRule,
    /// A node that hears a leader does not vote for another candidate.
    StaysWithLeader,
    /// A leader begins a change of the members only when the one before is committed.
    OneChangeAtATime,
    /// A leader changes a single voter only when it has committed an entry of its own term.
    ChangeAfterOwnCommit,
    /// A node that knows that it does not vote neither stands for election nor leads on.
    OnlyVotersLead,
    /// A node uses a configuration that its log holds.
    MembersFromLog,
}

impl Property {
    /// All properties: first those of the paper's figure 3, then the other outcomes, then the early ones.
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

    /// The name in files and on the command line, for example `state_machine_safety`.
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

    /// The section of the extended paper or of the thesis that states the property; empty if neither does.
    #[must_use]
    pub fn section(self) -> &'static str {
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
            Self::OneChangeAtATime | Self::ChangeAfterOwnCommit => "thesis §4.1",
            Self::OnlyVotersLead => "thesis §4.2.2",
            Self::MembersFromLog => "§6",
            Self::FreshReads => "thesis §6.4",
            Self::StepsDownInTime => "thesis §6.2",
            Self::Panicked | Self::Audit => "",
        }
    }

    /// What the property demands, in one sentence.
    #[must_use]
    #[expect(clippy::too_many_lines, reason = "one arm for each property, all in one place")]
    pub fn about(self) -> &'static str {
        match self {
            Self::ElectionSafety => "At most one node ever leads in a term.",
            Self::LeaderAppendOnly => "A leader never overwrites or deletes an entry of its own log.",
            Self::LogMatching => {
                "Entries of the same index and term hold the same command and follow the same prefix."
            }
            Self::LeaderCompleteness => "A leader holds every entry that was committed in an earlier term.",
            Self::StateMachineSafety => {
                "Replicas apply the same command at an index, in order, without gaps, to the same state."
            }
            Self::AcknowledgedMeansKept => {
                "What a client was told is done is durable on a quorum of all disks, and stays so."
            }
            Self::Linearizability => {
                "All that clients were answered fits one order, in which each operation comes after it was \
                 asked for and before it was answered."
            }
            Self::ExactlyOnce => {
                "A request that is applied a second time changes nothing and is answered as the first time."
            }
            Self::Progress => "Once faults end, a new request is answered and all live replicas are equal.",
            Self::Panicked => "The system under test never panics.",
            Self::ElectedByAQuorum => "A leader was granted its term by a quorum of distinct voters.",
            Self::CommitDurability => {
                "An entry that counts as committed is, and stays, durable on a quorum of disks."
            }
            Self::CommittedByTheRule => "A leader moves its commit index only to an entry of its own term.",
            Self::OneVoteATerm => "A node votes for at most one candidate in a term, across restarts too.",
            Self::TermsGoUp => {
                "A term never falls in memory, and none that was sent or stored is forgotten by a restart."
            }
            Self::PersistBeforeSend => {
                "No message carries a term, vote or acknowledgement that its sender's disk does not hold."
            }
            Self::Monotonicity => {
                "Commit, applied and match indexes never go back, and applied <= commit <= last, match < next."
            }
            Self::LogOrder => {
                "Operations take effect in the order of the log, after whatever was done when they were asked \
                 for."
            }
            Self::Audit => "The log that a replica shows is the log that its reported changes add up to.",
            Self::PreVoteChangesNothing => {
                "A node that is asked for a pre-vote keeps its term, vote, role, log, commit index and election timer."
            }
            Self::FreshReads => {
                "A read that is answered without the log sees all that was committed when the client asked for it."
            }
            Self::StepsDownInTime => {
                "A leader that hears no majority does not lead for longer than it promises."
            }
            Self::PreVoteByTheRule => {
                "A node that hears no leader grants pre-votes, and only to nodes whose log is as up-to-date as its own."
            }
            Self::TransferByTheRule => {
                "A leader tells a node to take over only if that node has the leader's whole log."
            }
            Self::StaysWithLeader => {
                "With CheckQuorum, a node that hears a leader votes for nobody else, unless the leader hands over."
            }
            Self::OneChangeAtATime => {
                "A leader adds a configuration to its log only when the one before is committed."
            }
            Self::ChangeAfterOwnCommit => {
                "A leader changes a single voter only when it has committed an entry of its own term."
            }
            Self::OnlyVotersLead => {
                "A node that knows that it was removed, or only learns, neither stands for election nor leads on."
            }
            Self::MembersFromLog => {
                "A node uses the members that an entry of its log or a snapshot holds, or that it began with."
            }
        }
    }

    /// The class: outcome or early.
    #[must_use]
    pub fn class(self) -> Class {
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
            | Self::Panicked => Class::Outcome,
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
            | Self::MembersFromLog => Class::Early,
        }
    }

    /// The set that contains only this property.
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
        write!(f, "no property is called `{}`", self.0)
    }
}

impl std::error::Error for UnknownProperty {}

impl FromStr for Property {
    type Err = UnknownProperty;

    /// Accepts the name or the title.
    fn from_str(text: &str) -> Result<Self, UnknownProperty> {
        let named = |property: &Self| property.name() == text || property.title() == text;
        Self::ALL.into_iter().find(named).ok_or_else(|| UnknownProperty(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_titles_lead_back_to_their_property() {
        for (i, property) in Property::ALL.into_iter().enumerate() {
            assert_eq!(property as usize, i, "{property} is out of order");
            assert_eq!(property.name().parse(), Ok(property));
            assert_eq!(property.title().parse(), Ok(property));
            assert_eq!(property.name(), property.title().replace([' ', '-'], "_"));
            assert!(property.about().ends_with('.'));
        }
    }

    #[test]
    fn other_words_are_refused_by_name() {
        let error = "safety".parse::<Property>().unwrap_err();
        assert_eq!(error.to_string(), "no property is called `safety`");
    }
}
