//! Pairs of bugs that violate safety only together, because another mechanism masks each one alone.
//!
//! A pair's name joins the two bug names with `+`, the form that `--bug` accepts.

use crate::whitewater::bugs::leadership::DATA_LOSS_PROPERTIES;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};

pub(super) const EARLY_TRANSFER_WITHOUT_LOG_CHECK: Bug = Bug {
    name: "hands-over-before-the-answer+trusts-the-heir",
    about: "A leader sends TimeoutNow before the target acknowledges all entries, and voters skip the \
            up-to-date check for a transfer target.",
    section: "thesis §3.10",
    properties: DATA_LOSS_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Production,
    plant: BugInjection::Together,
};

pub(super) const LAGGING_TARGET_WITHOUT_LOG_CHECK: Bug = Bug {
    name: "hands-over-to-a-laggard+trusts-the-heir",
    about: "A leader sends TimeoutNow to a node whose log is behind, and voters skip the up-to-date check \
            for a transfer target.",
    section: "thesis §3.10",
    properties: DATA_LOSS_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Production,
    plant: BugInjection::Together,
};

pub(super) const PRE_VOTE_AND_VOTE_SKIP_LOG_CHECK: Bug = Bug {
    name: "pre-votes-for-any-log+trusts-pre-votes",
    about: "RequestVote relies on PreVote for the up-to-date check, and PreVote skips it too.",
    section: "thesis §9.6",
    properties: DATA_LOSS_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Production,
    plant: BugInjection::Together,
};

pub(super) const STALE_TIMEOUT_NOW_WITHOUT_LOG_CHECK: Bug = Bug {
    name: "obeys-old-leaders+trusts-the-heir",
    about: "A node starts an election on a stale TimeoutNow, and voters skip the up-to-date check for a \
            transfer target.",
    section: "thesis §3.10",
    properties: DATA_LOSS_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Late,
    plant: BugInjection::Together,
};
