//! Liveness bugs, which violate no safety property: faulty timers, and leaders that cannot replicate.
//!
//! Some of these bugs stall a single run although the cluster could have made progress. Most show
//! up only over many runs with a permanent fault, as elections and client waits that exceed their
//! time bounds.

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::message::Body;
use whitewater_raft::rules::{BackUp, View, adopt_term, back_up, heed_leader};
use whitewater_raft::types::Role;

const LIVENESS_PROPERTIES: &[Property] = &[Property::Progress];

pub(super) const CANDIDATE_IGNORES_LEADER: Bug = Bug {
    name: "candidate-ignores-leader",
    about: "A candidate does not step down on AppendEntries from the leader of its own term.",
    section: "§5.2",
    properties: LIVENESS_PROPERTIES,
    seen: &["sile/noraft#24"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| {
        rules.heed_leader = |view| heed_leader(view) && view.state.role != Role::Candidate;
    }),
};

pub(super) const CANDIDATE_NEVER_RETRIES: Bug = Bug {
    name: "candidate-waits-for-ever",
    about: "A candidate does not restart its election timer, so it never retries a failed election.",
    section: "§5.2",
    properties: LIVENESS_PROPERTIES,
    seen: &["ktoso/akka-raft#31"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Driver(Driver::CandidateWaits),
};

pub(super) const STOPS_REPLICATING_TO_SILENT_FOLLOWER: Bug = Bug {
    name: "gives-up-on-followers",
    about: "A leader stops sending AppendEntries to a follower for good after nine in a row get no reply.",
    section: "§5.3",
    properties: LIVENESS_PROPERTIES,
    seen: &["dgraph-io/dgraph#2707", "canonical/raft#174"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Driver(Driver::GivesUpOnFollowers),
};

pub(super) const HEARTBEATS_TOO_SLOW: Bug = Bug {
    name: "heartbeats-too-slow",
    about: "The heartbeat interval is eight times too long and exceeds the election timeout.",
    section: "§5.6",
    properties: LIVENESS_PROPERTIES,
    seen: &["willemt/raft#48"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Driver(Driver::SlowHeartbeats),
};

pub(super) const IGNORES_HIGHER_TERM_REPLY: Bug = Bug {
    name: "ignores-higher-term-reply",
    about: "A node steps down for a higher term in a request, but not in a reply.",
    section: "figure 2",
    properties: LIVENESS_PROPERTIES,
    seen: &["uwplse/verdi-raft#29"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| {
        rules.adopt_term = |view| adopt_term(view) && !is_reply(&view.message.body);
    }),
};

pub(super) const LEADER_IGNORES_HIGHER_TERM: Bug = Bug {
    name: "leads-on-in-its-term",
    about: "A leader does not step down when it sees a higher term.",
    section: "§5.1",
    properties: LIVENESS_PROPERTIES,
    seen: &["ktoso/akka-raft#52"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| {
        rules.adopt_term = |view| adopt_term(view) && view.state.role != Role::Leader;
    }),
};

pub(super) const NEXT_INDEX_NEVER_DECREASES: Bug = Bug {
    name: "next-index-stuck",
    about: "A leader does not decrease nextIndex when a follower rejects AppendEntries.",
    section: "§5.3",
    properties: LIVENESS_PROPERTIES,
    seen: &["cubefs/cubefs#2428"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| {
        rules.back_up = |view| {
            let next_index = view.state.progress(view.from).map(|progress| progress.next_index);
            next_index.map_or_else(|| back_up(view), |next_index| BackUp { next_index, cut_log_to: None })
        };
    }),
};

pub(super) const REDIRECTS_CLIENTS_TO_ITSELF: Bug = Bug {
    name: "redirects-to-itself",
    about: "A node that is not the leader redirects clients to itself.",
    section: "§8",
    properties: LIVENESS_PROPERTIES,
    seen: &["apache/kvrocks-controller#380", "openark/orchestrator#792"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Driver(Driver::RedirectsToItself),
};

pub(super) const DENIES_VOTE_TO_SHORTER_NEWER_LOG: Bug = Bug {
    name: "refuses-shorter-newer-log",
    about: "The up-to-date check rejects a shorter log even if its last term is higher.",
    section: "§5.4.1",
    properties: LIVENESS_PROPERTIES,
    seen: &["hashicorp/raft#94", "neo4j/neo4j#6289"],
    campaign: BugCampaign::Default,
    plant: BugInjection::Rule(|rules| rules.log_up_to_date = are_term_and_index_both_up_to_date),
};

pub(super) const ANY_RPC_RESETS_ELECTION_TIMER: Bug = Bug {
    name: "resets-timer-on-any-rpc",
    about: "Every request resets the election timer, even a stale or rejected one.",
    section: "§5.2",
    properties: LIVENESS_PROPERTIES,
    seen: &["tikv/raft-rs#14", "nats-io/nats-server#5315", "resetius/miniraft-cpp#28"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| rules.resets_timer = |_, _| true),
};

pub(super) const ELECTION_TIMEOUT_NOT_RANDOMIZED: Bug = Bug {
    name: "same-timeout-for-all",
    about: "The election timeout is not randomized: every node always uses the same value.",
    section: "§5.2",
    properties: LIVENESS_PROPERTIES,
    seen: &["goraft/raft#13"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Driver(Driver::SameTimeout),
};

pub(super) const VOTE_NEVER_CLEARED: Bug = Bug {
    name: "votes-once-and-for-all",
    about: "A node does not clear votedFor when it adopts a new term.",
    section: "§5.2",
    properties: LIVENESS_PROPERTIES,
    seen: &["butaneprotocol/oracles#18"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| rules.remembered_vote = |state, _| state.voted_for),
};

pub(super) const COMMIT_REQUIRES_ALL_VOTERS: Bug = Bug {
    name: "waits-for-everybody",
    about: "A leader commits an entry only when every voter has it, instead of a majority.",
    section: "§5.3",
    properties: LIVENESS_PROPERTIES,
    seen: &["peterbourgon/raft#8", "ben-ng/gaggle#15"],
    campaign: BugCampaign::Liveness,
    plant: BugInjection::Rule(|rules| rules.commit_quorum = |voter_count| voter_count),
};

fn are_term_and_index_both_up_to_date(view: &View<'_, Command>) -> bool {
    let Body::RequestVote { last_log_index, last_log_term } = view.message.body else { return false };
    let log = &view.state.log;
    last_log_term >= log.last_term() && last_log_index >= log.last_index()
}

fn is_reply(body: &Body<'_, Command>) -> bool {
    matches!(body, Body::RequestVoteReply { .. } | Body::AppendEntriesReply(_))
}
