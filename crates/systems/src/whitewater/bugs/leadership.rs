//! Bugs in starting elections and retaining leadership: PreVote (thesis §9.6), CheckQuorum (§6.2) and
//! leadership transfer (§3.10).

use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_raft::message::{Body, Extension};
use whitewater_raft::rules::{adopt_term, log_up_to_date, resets_timer};

/// The properties that are violated when a leader lacks committed entries.
pub(super) const DATA_LOSS_PROPERTIES: &[Property] =
    &[Property::LeaderCompleteness, Property::StateMachineSafety, Property::AcknowledgedMeansKept];

pub(super) const CHECK_QUORUM_ACCEPTS_EXACT_HALF: Bug = Bug {
    name: "half-of-an-even-cluster-is-enough",
    about: "CheckQuorum requires only ceil(n/2) nodes, so a leader with two of four does not step down.",
    section: "thesis §6.2",
    properties: &[Property::StepsDownInTime],
    seen: &[],
    campaign: BugCampaign::Sizes,
    plant: BugInjection::Rule(|rules| {
        rules.leads_on = |reachable_count, voter_count| reachable_count >= voter_count.div_ceil(2)
    }),
};

pub(super) const TRANSFERS_LEADERSHIP_TO_LAGGING_NODE: Bug = Bug {
    name: "hands-over-to-a-laggard",
    about: "A leader sends TimeoutNow to a transfer target whose log has not caught up.",
    section: "thesis §3.10",
    properties: &[Property::TransferByTheRule],
    seen: &["redpanda-data/redpanda#2606", "canonical/raft#477", "rabbitmq/ra#636"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.may_take_over = |_, _| true),
};

/// This bug alone loses no data, because voters still check that the transfer target's log is up
/// to date.
pub(super) const SENDS_TIMEOUT_NOW_BEFORE_ACK: Bug = Bug {
    name: "hands-over-before-the-answer",
    about: "A leader sends TimeoutNow once all entries are sent, before the target acknowledges them.",
    section: "thesis §3.10",
    properties: &[Property::TransferByTheRule],
    seen: &[],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.may_take_over = |target_progress, last_index| target_progress.prev_log_index() == last_index;
    }),
};

pub(super) const CHECK_QUORUM_NEVER_FAILS: Bug = Bug {
    name: "leads-without-a-majority",
    about: "CheckQuorum never fails, so a leader that cannot reach a majority does not step down.",
    section: "thesis §6.2",
    properties: &[Property::StepsDownInTime, Property::Progress],
    seen: &["jgroups-extras/jgroups-raft#79", "allengeorge/libraft#6"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.leads_on = |_, _| true),
};

pub(super) const OBEYS_STALE_TIMEOUT_NOW: Bug = Bug {
    name: "obeys-old-leaders",
    about: "A node starts an election on a stale TimeoutNow from a deposed leader.",
    section: "thesis §3.10",
    properties: &[Property::TransferByTheRule],
    seen: &[],
    campaign: BugCampaign::Late,
    plant: BugInjection::Rule(|rules| rules.obeys_timeout_now = |_| true),
};

pub(super) const PRE_VOTE_RESETS_ELECTION_TIMER: Bug = Bug {
    name: "pre-vote-resets-timer",
    about: "A node resets its election timer when it receives a PreVote request.",
    section: "thesis §9.6",
    properties: &[Property::PreVoteChangesNothing],
    seen: &["hashicorp/raft#609"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.resets_timer = |view, granted| {
            let is_pre_vote = matches!(view.message.body, Body::Extension(Extension::PreVote { .. }));
            is_pre_vote || resets_timer(view, granted)
        };
    }),
};

pub(super) const GRANTS_PRE_VOTE_DESPITE_ACTIVE_LEADER: Bug = Bug {
    name: "pre-votes-against-its-leader",
    about: "A node grants a pre-vote although it has recently heard from a leader.",
    section: "thesis §9.6",
    properties: &[Property::PreVoteByTheRule],
    seen: &["sofastack/sofa-jraft#15", "baidu/braft#154", "cockroachdb/cockroach#104042"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.grant_pre_vote = |view, _| whitewater_raft::rules::grant_pre_vote(view, false);
    }),
};

pub(super) const PRE_VOTE_SKIPS_LOG_CHECK: Bug = Bug {
    name: "pre-votes-for-any-log",
    about: "A node grants a pre-vote without checking that the candidate's log is up to date.",
    section: "thesis §9.6",
    properties: &[Property::PreVoteByTheRule],
    seen: &["ClickHouse/NuRaft#134"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.grant_pre_vote =
            |view, has_active_leader| view.message.term >= view.state.current_term && !has_active_leader;
    }),
};

pub(super) const REJECTED_PRE_VOTE_TERM_IGNORED: Bug = Bug {
    name: "refused-pre-vote-teaches-no-term",
    about: "A node ignores the higher term in a PreVote rejection and keeps retrying with its stale term.",
    section: "thesis §9.6",
    properties: &[Property::Progress],
    seen: &["etcd-io/etcd#8243", "databendlabs/openraft#1796", "canonical/raft#279"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.adopt_term = |view| {
            let is_pre_vote_reply =
                matches!(view.message.body, Body::Extension(Extension::PreVoteReply { .. }));
            adopt_term(view) && !is_pre_vote_reply
        };
    }),
};

/// This bug alone is harmless, because a correct PreVote checks that the candidate's log is up to
/// date just before the election.
pub(super) const VOTE_RELIES_ON_PRE_VOTE_LOG_CHECK: Bug = Bug {
    name: "trusts-pre-votes",
    about: "RequestVote skips the up-to-date check and relies on PreVote to have done it.",
    section: "thesis §9.6",
    properties: DATA_LOSS_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.log_up_to_date =
            |view| matches!(view.message.body, Body::RequestVote { .. }) || log_up_to_date(view);
    }),
};

/// This bug alone is harmless, because a correct leader transfers leadership only to a node whose
/// log has caught up.
pub(super) const TRANSFER_VOTE_SKIPS_LOG_CHECK: Bug = Bug {
    name: "trusts-the-heir",
    about: "A node votes for a transfer target without checking that the target's log is up to date.",
    section: "thesis §3.10",
    properties: DATA_LOSS_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.log_up_to_date = |view| {
            let is_transfer_vote =
                matches!(view.message.body, Body::Extension(Extension::TransferVote { .. }));
            is_transfer_vote || log_up_to_date(view)
        };
    }),
};

pub(super) const TRANSFER_NEVER_TIMES_OUT: Bug = Bug {
    name: "transfers-for-ever",
    about: "Leadership transfer never times out, so the leader rejects requests while the target is down.",
    section: "thesis §3.10",
    properties: &[Property::Progress],
    seen: &["databendlabs/openraft#1747"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.gives_transfer_up = |_, _| false),
};
