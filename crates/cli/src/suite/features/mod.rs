//! The scenarios of `whitewater check`: one short run for each feature of a program, with at most one kind of fault.
//!
//! They are too simple for most bugs of a Raft library, so a failure points to the adapter.

use crate::suite::catalog::{FeatureRequirement, SuiteScenario};
use whitewater_check::exercised::OptionalCheck;

/// A scenario that exercises one feature.
pub(crate) struct FeatureCheck {
    pub(crate) scenario: SuiteScenario,
    pub(crate) feature: &'static str,
    /// What adapters most often get wrong about the feature.
    pub(crate) likely_bug: &'static str,
    /// The checks that run only if the feature is in effect. A program that ignores an option passes without them.
    pub(crate) evidence: &'static [OptionalCheck],
}

macro_rules! feature_check {
    ($name:literal, $requirement:expr, $feature:literal, $likely_bug:literal $(, $evidence:ident)?) => {
        FeatureCheck {
            scenario: SuiteScenario::with_text($name, include_str!(concat!($name, ".json")))
                .requiring($requirement),
            feature: $feature,
            likely_bug: $likely_bug,
            evidence: &[$(OptionalCheck::$evidence)?],
        }
    };
}

/// The other checks depend on this one.
pub(crate) static BASIC_CHECK: FeatureCheck = feature_check!(
    "check-basics",
    FeatureRequirement::Nothing,
    "elections and writes",
    "a timer is not set again, `state`, `sync` or `reply` is missing, or `skips_no_ops` is not declared"
);

pub(crate) static PRELOADED_DISK_CHECK: FeatureCheck = feature_check!(
    "check-preloaded-disk",
    FeatureRequirement::Nothing,
    "a preloaded disk",
    "the adapter ignores `term` and `log` at a node's first start, or expects a marker or `payload` that it has not written yet"
);

/// Its number of messages shows whether the leader has flow control.
pub(crate) static LOAD_CHECK: FeatureCheck = feature_check!(
    "check-load",
    FeatureRequirement::Nothing,
    "catching up under load",
    "the leader sends entries only with heartbeats, or too few in each message"
);

pub(crate) static FEATURE_CHECKS: [&FeatureCheck; 12] = [
    &feature_check!(
        "check-restart",
        FeatureRequirement::Nothing,
        "restarts",
        "`start` does not load the term, the vote and the log, or state survives in a global variable"
    ),
    &FeatureCheck {
        scenario: SuiteScenario::with_text("check-restart-vote", include_str!("check-restart-vote.json"))
            .forcing_timeout(),
        feature: "votes across restarts",
        likely_bug: "`start` does not load the vote, or a vote is not written",
        evidence: &[],
    },
    &PRELOADED_DISK_CHECK,
    &feature_check!(
        "check-snapshots",
        FeatureRequirement::AllOptions(&["snapshot_every"]),
        "snapshots",
        "a snapshot is not restored at `start`, or its `last_index` is not the last entry applied before `capture`",
        Snapshots
    ),
    &feature_check!(
        "check-snapshot-request",
        FeatureRequirement::Action("snapshot"),
        "snapshots on request",
        "`take_snapshot` does not write the snapshot as the library's own threshold does"
    ),
    &feature_check!(
        "check-membership",
        FeatureRequirement::AllOptions(&["members"]),
        "membership changes",
        "`members` is missing from an entry, a snapshot or `state`, or `unsupported_changes` is not declared"
    ),
    &feature_check!(
        "check-transfer",
        FeatureRequirement::Action("transfer"),
        "leadership transfer",
        "the target ignores TimeoutNow, or `transferred` reports another outcome than the real one"
    ),
    &feature_check!(
        "check-read-index",
        FeatureRequirement::AllOptions(&["read_index"]),
        "ReadIndex",
        "`answer` is missing, or comes before the read is confirmed and its index is applied",
        ReadConfirmation
    ),
    &feature_check!(
        "check-lease-reads",
        FeatureRequirement::AllOptions(&["lease_reads"]),
        "lease reads",
        "`answer` is missing, or the lease is not measured with `now`",
        LocalReads
    ),
    &feature_check!(
        "check-pre-vote",
        FeatureRequirement::AllOptions(&["pre_vote"]),
        "PreVote",
        "pre-votes are described as `request_vote`; give them the kinds `PreVote` and `PreVoteReply`",
        PreVoteRequests
    ),
    &feature_check!(
        "check-quorum",
        FeatureRequirement::AllOptions(&["check_quorum"]),
        "CheckQuorum",
        "`leads_unheard` is shorter than the library's limit, which is often two election timeouts",
        StepDown
    ),
    &LOAD_CHECK,
];
