//! Bugs in terms and voting (§5.1, §5.2, §5.4.1). Each can lead to two leaders in one term, or to a
//! leader that lacks committed entries.
//!
//! Each bug replaces a rule in the node's rule table. Bugs in persisting the vote are in `storage`.

use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::message::Body;
use whitewater_raft::quorum::majority;
use whitewater_raft::rules::View;
use whitewater_raft::types::Role;

pub(super) const CLEARS_VOTE_ON_STEP_DOWN: Bug = Bug {
    name: "clears-vote-on-step-down",
    about: "A node clears votedFor whenever it becomes or stays a follower, even in the same term.",
    section: "§5.2",
    properties: &[Property::OneVoteATerm, Property::ElectionSafety],
    seen: &[
        "ktoso/akka-raft#56",
        "camunda/camunda#5356",
        "hazelcast/hazelcast#16643",
        "etcd-io/etcd#2461",
        "microsoft/CCF#5891",
        "microsoft/CCF#8094",
    ],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.remembered_vote = |_, _| None),
};

pub(super) const COUNTS_DUPLICATE_VOTES: Bug = Bug {
    name: "counts-duplicate-votes",
    about: "A candidate counts a duplicated vote from the same node twice.",
    section: "§5.2",
    properties: &[Property::ElectedByAQuorum, Property::ElectionSafety],
    seen: &["ktoso/akka-raft#45", "xnnyygn/xraft#27"],
    campaign: BugCampaign::Default,
    plant: BugInjection::Rule(|rules| {
        rules.admit_vote = |view| is_granted_vote(view) && view.message.term == view.state.current_term;
    }),
};

pub(super) const COUNTS_REJECTED_VOTES: Bug = Bug {
    name: "counts-refusals",
    about: "A candidate counts every RequestVote reply as a vote, without checking voteGranted.",
    section: "§5.2",
    properties: &[Property::ElectedByAQuorum, Property::ElectionSafety],
    seen: &["jgroups-extras/jgroups-raft#65"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.admit_vote = |view| is_uncounted_voter(view) && view.message.term == view.state.current_term;
    }),
};

pub(super) const COUNTS_STALE_VOTES: Bug = Bug {
    name: "counts-stale-votes",
    about: "A candidate counts votes granted in an earlier term.",
    section: "§5.2",
    properties: &[Property::ElectedByAQuorum, Property::ElectionSafety],
    seen: &["andreev-io/little-raft#44", "ktoso/akka-raft#46", "eatonphil/raft-rs#3"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.admit_vote = |view| is_granted_vote(view) && is_uncounted_voter(view)
    }),
};

pub(super) const COMPARES_INDEXES_AS_U16: Bug = Bug {
    name: "compares-indexes-by-two-bytes",
    about: "The up-to-date check truncates indexes to 16 bits, so index 65,536 compares below 65,535.",
    section: "§5.4.1",
    properties: &[Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &[],
    campaign: BugCampaign::Aged,
    plant: BugInjection::Rule(|rules| {
        rules.log_up_to_date = |view| {
            let voter_last_position = (view.state.log.last_term(), view.state.log.last_index() as u16);
            view.message
                .body
                .candidate_log()
                .is_some_and(|(term, index)| (term, index as u16) >= voter_last_position)
        };
    }),
};

pub(super) const COMPARES_TERMS_AS_U8: Bug = Bug {
    name: "compares-terms-by-a-byte",
    about: "The up-to-date check truncates terms to 8 bits, so term 256 compares below term 255.",
    section: "§5.4.1",
    properties: &[Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &[],
    campaign: BugCampaign::Aged,
    plant: BugInjection::Rule(|rules| {
        rules.log_up_to_date = |view| {
            let voter_last_position = (view.state.log.last_term() as u8, view.state.log.last_index());
            view.message
                .body
                .candidate_log()
                .is_some_and(|(term, index)| (term as u8, index) >= voter_last_position)
        };
    }),
};

pub(super) const ELECTION_QUORUM_CAPPED_AT_FOUR: Bug = Bug {
    name: "counts-seven-voters-at-most",
    about: "The election quorum is capped at four votes, too few for more than seven nodes.",
    section: "§5.2",
    properties: &[Property::ElectedByAQuorum, Property::ElectionSafety],
    seen: &[],
    campaign: BugCampaign::Sizes,
    plant: BugInjection::Rule(|rules| rules.election_quorum = |voter_count| majority(voter_count.min(7))),
};

pub(super) const ELECTION_QUORUM_ROUNDS_HALF_DOWN: Bug = Bug {
    name: "half-is-a-majority-of-votes",
    about: "The election quorum is floor(n/2) instead of a majority.",
    section: "§5.2",
    properties: &[Property::ElectedByAQuorum, Property::ElectionSafety],
    seen: &["mgodave/barge#64"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.election_quorum = |voter_count| voter_count / 2),
};

pub(super) const ELECTION_QUORUM_ACCEPTS_EXACT_HALF: Bug = Bug {
    name: "half-of-an-even-cluster-elects",
    about: "The election quorum is ceil(n/2), so two of four nodes can elect a leader.",
    section: "§5.2",
    properties: &[Property::ElectedByAQuorum, Property::ElectionSafety],
    seen: &[],
    campaign: BugCampaign::Sizes,
    plant: BugInjection::Rule(|rules| rules.election_quorum = |voter_count| voter_count.div_ceil(2)),
};

pub(super) const TRUNCATES_VOTED_FOR_TO_THREE_BITS: Bug = Bug {
    name: "keeps-vote-in-three-bits",
    about: "Only three bits of votedFor are compared, so a node that voted for n9 can also vote for n1.",
    section: "§5.2",
    properties: &[Property::OneVoteATerm, Property::ElectionSafety],
    seen: &[],
    campaign: BugCampaign::Sizes,
    plant: BugInjection::Rule(|rules| {
        rules.grant_vote = |view| {
            let can_vote = view.state.voted_for.is_none_or(|vote| vote.0 % 8 == view.from.0 % 8);
            view.message.term == view.state.current_term && can_vote
        };
    }),
};

pub(super) const ADOPTS_LOWER_TERM: Bug = Bug {
    name: "takes-any-term",
    about: "A node adopts the term of every message, even one lower than its currentTerm.",
    section: "§5.1",
    properties: &[Property::TermsGoUp, Property::ElectionSafety],
    seen: &["vesoft-inc/nebula#2405", "eliben/raft#14"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.adopt_term = |view| view.message.term != view.state.current_term;
    }),
};

pub(super) const VOTE_IGNORES_LAST_LOG_TERM: Bug = Bug {
    name: "votes-by-index-only",
    about: "The up-to-date check compares only the last log index and ignores the last log term.",
    section: "§5.4.1",
    properties: &[Property::ElectedByAQuorum, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["sile/noraft#22", "streed/simpleRaft#10"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.log_up_to_date = is_candidate_index_up_to_date),
};

pub(super) const VOTE_IGNORES_LAST_LOG_INDEX: Bug = Bug {
    name: "votes-by-term-only",
    about: "The up-to-date check compares only the last log term and ignores the last log index.",
    section: "§5.4.1",
    properties: &[Property::ElectedByAQuorum, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["ravendb/ravendb#6733"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.log_up_to_date = is_candidate_term_up_to_date),
};

pub(super) const VOTES_TWICE_IN_ONE_TERM: Bug = Bug {
    name: "votes-twice",
    about: "A follower ignores votedFor and can vote for several candidates in one term.",
    section: "§5.2",
    properties: &[Property::OneVoteATerm, Property::ElectionSafety],
    seen: &["ravendb/ravendb#4383", "mgodave/barge#69"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.grant_vote =
            |view| view.state.role == Role::Follower && view.message.term == view.state.current_term;
    }),
};

pub(super) const VOTES_IF_TERM_OR_INDEX_UP_TO_DATE: Bug = Bug {
    name: "votes-unless-newer-and-longer",
    about: "The up-to-date check rejects a candidate only if both its last term and last index are lower.",
    section: "§5.4.1",
    properties: &[Property::ElectedByAQuorum, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["markwylde/liferaft#8"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.log_up_to_date =
            |view| is_candidate_term_up_to_date(view) || is_candidate_index_up_to_date(view)
    }),
};

pub(super) const VOTES_WITHOUT_LOG_CHECK: Bug = Bug {
    name: "votes-without-log-check",
    about: "A node grants its vote without checking that the candidate's log is up to date.",
    section: "§5.4.1",
    properties: &[Property::ElectedByAQuorum, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["ktoso/akka-raft#51", "jgroups-extras/jgroups-raft#14"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.log_up_to_date = |_| true),
};

fn is_granted_vote(view: &View<'_, Command>) -> bool {
    matches!(view.message.body, Body::RequestVoteReply { granted: true })
}

/// Returns true if the receiver is a candidate that has not counted this voter yet.
fn is_uncounted_voter(view: &View<'_, Command>) -> bool {
    view.state.role == Role::Candidate && !view.state.votes.contains(&view.from)
}

fn is_candidate_term_up_to_date(view: &View<'_, Command>) -> bool {
    let voter_last_term = view.state.log.last_term();
    view.message.body.candidate_log().is_some_and(|(last_log_term, _)| last_log_term >= voter_last_term)
}

fn is_candidate_index_up_to_date(view: &View<'_, Command>) -> bool {
    let voter_last_index = view.state.log.last_index();
    view.message.body.candidate_log().is_some_and(|(_, last_log_index)| last_log_index >= voter_last_index)
}
