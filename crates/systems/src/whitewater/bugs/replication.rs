//! Bugs in log replication and commitment (§5.3, §5.4.2): which entries a follower accepts, what it
//! replies, and what the leader concludes from the reply.
//!
//! Most of these bugs replace a rule in the node's rule table. Where there is no rule to replace,
//! the driver (the code between the node and the simulator) modifies a message instead.

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::message::{Body, Verdict};
use whitewater_raft::quorum::majority;
use whitewater_raft::rules::{
    BackUp, Splice, View, back_up, follower_commit, heed_leader, previous_matches, splice,
};
use whitewater_raft::types::Index;

pub(super) const ACKNOWLEDGES_UNVERIFIED_ENTRIES: Bug = Bug {
    name: "acknowledges-log-end",
    about: "A follower acknowledges its whole log instead of only the prefix that AppendEntries verified.",
    section: "figure 2",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["ravendb/ravendb#9325"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::AcknowledgesLogEnd),
};

pub(super) const APPENDS_DUPLICATE_ENTRIES: Bug = Bug {
    name: "appends-blindly",
    about: "A follower appends received entries to the end of its log, even those it already has.",
    section: "§5.3",
    properties: &[Property::LogMatching, Property::StateMachineSafety, Property::CommitDurability],
    seen: &["qdrant/qdrant#1108"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.splice = append_at_log_end),
};

pub(super) const COMMIT_INDEX_DECREASES: Bug = Bug {
    name: "commit-goes-back",
    about: "A follower lets a stale or short AppendEntries decrease its commitIndex.",
    section: "figure 2",
    properties: &[Property::Monotonicity],
    seen: &["bakwc/PySyncObj#166"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.follower_commit = commit_index_allowing_decrease),
};

pub(super) const COMMITS_ENTRY_FROM_OLDER_TERM: Bug = Bug {
    name: "commits-older-term",
    about: "A leader commits an entry from an earlier term by counting replicas (figure 8).",
    section: "§5.4.2",
    properties: &[Property::CommittedByTheRule, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &[
        "logcabin/logcabin#44",
        "async-raft/async-raft#108",
        "bakwc/PySyncObj#169",
        "canonical/raft#336",
        "microsoft/CCF#3971",
    ],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.commits_by_counting = |_, _| true),
};

pub(super) const FOLLOWER_COMMITS_UNVERIFIED_ENTRIES: Bug = Bug {
    name: "commits-past-new-entries",
    about: "A follower advances commitIndex past the last entry that AppendEntries verified.",
    section: "figure 2",
    properties: &[Property::CommitDurability, Property::StateMachineSafety],
    seen: &["atomix/copycat#265", "scylladb/scylladb#9965", "rabbitmq/ra#508"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.follower_commit = commit_up_to_log_end),
};

pub(super) const ENTRY_COUNT_OVERFLOWS_U8: Bug = Bug {
    name: "counts-entries-in-a-byte",
    about: "A follower's 8-bit entry count overflows: it appends 44 of 300 entries but acknowledges all.",
    section: "§5.3",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &[],
    campaign: BugCampaign::Aged,
    plant: BugInjection::Driver(Driver::CountsEntriesInAByte),
};

pub(super) const COUNTS_ACKS_FROM_EARLIER_TERM: Bug = Bug {
    name: "counts-old-acknowledgements",
    about: "A leader counts AppendEntries replies from an earlier term in which it was also leader.",
    section: "§5.1",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &[],
    campaign: BugCampaign::Late,
    plant: BugInjection::Rule(|rules| rules.heeds_answer = |_| true),
};

pub(super) const COMMIT_QUORUM_CAPPED_AT_FOUR: Bug = Bug {
    name: "counts-seven-copies-at-most",
    about: "The commit quorum is capped at four replicas, too few for more than seven nodes.",
    section: "§5.3",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &[],
    campaign: BugCampaign::Sizes,
    plant: BugInjection::Rule(|rules| rules.commit_quorum = |voter_count| majority(voter_count.min(7))),
};

pub(super) const COMMIT_QUORUM_ROUNDS_HALF_DOWN: Bug = Bug {
    name: "half-is-a-majority-of-copies",
    about: "The commit quorum is floor(n/2) instead of a majority.",
    section: "§5.3",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["wenweihu86/raft-java#21"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.commit_quorum = |voter_count| voter_count / 2),
};

pub(super) const COMMIT_QUORUM_ACCEPTS_EXACT_HALF: Bug = Bug {
    name: "half-of-an-even-cluster-commits",
    about: "The commit quorum is ceil(n/2), so two of four nodes can commit an entry.",
    section: "§5.3",
    properties: &[Property::CommitDurability],
    seen: &["andrewjstone/rafter#16", "wenweihu86/raft-java#12"],
    campaign: BugCampaign::Sizes,
    plant: BugInjection::Rule(|rules| rules.commit_quorum = |voter_count| voter_count.div_ceil(2)),
};

pub(super) const HEARTBEATS_SKIP_PREV_LOG_CHECK: Bug = Bug {
    name: "heartbeats-skip-the-check",
    about: "A follower skips the prevLogTerm check when AppendEntries has no entries.",
    section: "§5.3",
    properties: &[Property::CommitDurability, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["cloud-software-foundation/c5#43"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.previous_matches = |view| is_heartbeat(view) || previous_matches(view)
    }),
};

pub(super) const HEARTBEAT_TRUNCATES_LOG: Bug = Bug {
    name: "heartbeats-truncate",
    about: "A follower truncates its log after prevLogIndex when AppendEntries has no entries.",
    section: "§5.3",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["willemt/raft#37"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.splice = |view| if is_heartbeat(view) { truncate_after_prev_index(view) } else { splice(view) };
    }),
};

pub(super) const ACCEPTS_STALE_LEADER: Bug = Bug {
    name: "heeds-old-leaders",
    about: "A follower accepts AppendEntries from an earlier term.",
    section: "§5.1",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["nats-io/nats-server#6951", "vesoft-inc/nebula#685"],
    campaign: BugCampaign::Default,
    plant: BugInjection::Rule(|rules| rules.heed_leader = |_| true),
};

pub(super) const ACCEPTS_STALE_TERM_FROM_CURRENT_LEADER: Bug = Bug {
    name: "heeds-old-orders-of-its-leader",
    about: "A follower accepts requests from an earlier term if the sender is its current leader.",
    section: "§5.1",
    properties: &[Property::CommitDurability, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &[],
    campaign: BugCampaign::Late,
    plant: BugInjection::Rule(|rules| {
        rules.heed_leader = |view| heed_leader(view) || view.state.leader == Some(view.from)
    }),
};

pub(super) const KEEPS_CONFLICTING_ENTRIES: Bug = Bug {
    name: "keeps-conflicting-entries",
    about: "A follower never overwrites an existing entry, even one that conflicts with the leader's.",
    section: "§5.3",
    properties: &[Property::LogMatching, Property::StateMachineSafety, Property::CommitDurability],
    seen: &[],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.splice = append_without_overwriting),
};

pub(super) const KEEPS_CONFLICTING_TAIL: Bug = Bug {
    name: "keeps-conflicting-tail",
    about: "A follower overwrites conflicting entries but does not delete the entries after them.",
    section: "§5.3",
    properties: &[Property::LogMatching],
    seen: &["mofa-org/mofa#1151"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.splice = |view| splice(view).map(|log_update| Splice { keep_tail: true, ..log_update });
    }),
};

pub(super) const LEADER_TRUNCATES_OWN_LOG: Bug = Bug {
    name: "leader-backs-up-its-own-log",
    about: "A leader truncates its own log when it decreases nextIndex after a rejection.",
    section: "§5.3",
    properties: &[Property::LeaderAppendOnly, Property::CommitDurability],
    seen: &[],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| {
        rules.back_up = |view| {
            let next_index_backoff = back_up(view);
            BackUp { cut_log_to: Some(next_index_backoff.next_index - 1), ..next_index_backoff }
        };
    }),
};

pub(super) const MATCH_INDEX_SET_TO_LEADER_LAST_INDEX: Bug = Bug {
    name: "match-from-log-end",
    about: "A leader sets matchIndex to its own last index instead of the acknowledged index.",
    section: "figure 2",
    properties: &[
        Property::CommitDurability,
        Property::StateMachineSafety,
        Property::LeaderCompleteness,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["adjoint-io/raft#86", "adjoint-io/raft#130"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.acknowledged = |view| view.state.log.last_index()),
};

pub(super) const NEXT_INDEX_BELOW_MATCH_INDEX: Bug = Bug {
    name: "next-index-sinks",
    about: "A stale rejection decreases nextIndex to matchIndex or below.",
    section: "§5.3",
    properties: &[Property::Monotonicity],
    seen: &["tikv/raft-rs#557", "microsoft/CCF#5630"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.back_up = backtrack_ignoring_match_index),
};

pub(super) const SENDS_ENTRIES_WITH_CURRENT_TERM: Bug = Bug {
    name: "restamps-entries",
    about: "A leader sends entries with its current term instead of their original terms.",
    section: "§5.3",
    properties: &[Property::LogMatching, Property::CommitDurability],
    seen: &["Hoverbear/old-raft-rs#99"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::RestampsEntries),
};

pub(super) const SKIPS_PREV_LOG_CHECK: Bug = Bug {
    name: "skips-previous-check",
    about: "A follower accepts AppendEntries without checking prevLogTerm.",
    section: "§5.3",
    properties: &[Property::LogMatching],
    seen: &["ktoso/akka-raft#32"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.previous_matches = |_| true),
};

pub(super) const DROPS_ENTRIES_OVER_BATCH_LIMIT: Bug = Bug {
    name: "takes-as-many-as-it-sends",
    about: "A follower drops received entries beyond its own batch limit but acknowledges them all.",
    section: "§5.3",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &[],
    campaign: BugCampaign::Mixed,
    plant: BugInjection::Driver(Driver::TakesAsManyAsItSends),
};

pub(super) const TRUNCATES_MATCHING_ENTRIES: Bug = Bug {
    name: "truncates-matching",
    about: "A follower always truncates after prevLogIndex, so a stale request deletes matching entries.",
    section: "§5.3",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["zhebrak/raftos#26", "microsoft/CCF#5991", "lerna-stack/akka-entity-replication#152"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.splice = truncate_after_prev_index),
};

fn is_heartbeat(view: &View<'_, Command>) -> bool {
    matches!(view.message.body, Body::AppendEntries { entries: [], .. })
}

fn commit_index_allowing_decrease(view: &View<'_, Command>) -> Index {
    let Body::AppendEntries { prev_log_index, entries, leader_commit, .. } = view.message.body else {
        return 0;
    };
    leader_commit.min(prev_log_index + entries.len() as Index)
}

fn commit_up_to_log_end(view: &View<'_, Command>) -> Index {
    let Body::AppendEntries { leader_commit, .. } = view.message.body else { return follower_commit(view) };
    view.state.commit_index.max(leader_commit.min(view.state.log.last_index()))
}

fn truncate_after_prev_index(view: &View<'_, Command>) -> Option<Splice> {
    let Body::AppendEntries { prev_log_index, entries, .. } = view.message.body else { return None };
    // Entries that a snapshot covers cannot be replaced.
    let compacted_count = view.state.log.snapshot().last_index.saturating_sub(prev_log_index);
    let skip_count = usize::try_from(compacted_count).unwrap_or(usize::MAX).min(entries.len());
    Some(Splice { from: prev_log_index + compacted_count + 1, skip: skip_count, keep_tail: false })
}

fn append_at_log_end(view: &View<'_, Command>) -> Option<Splice> {
    (!is_heartbeat(view)).then(|| Splice { from: view.state.log.last_index() + 1, skip: 0, keep_tail: false })
}

fn append_without_overwriting(view: &View<'_, Command>) -> Option<Splice> {
    let Body::AppendEntries { prev_log_index, entries, .. } = view.message.body else { return None };
    let last_index = view.state.log.last_index();
    let skip_count = last_index.saturating_sub(prev_log_index) as usize;
    (skip_count < entries.len()).then_some(Splice {
        from: last_index + 1,
        skip: skip_count,
        keep_tail: false,
    })
}

fn backtrack_ignoring_match_index(view: &View<'_, Command>) -> BackUp {
    let Body::AppendEntriesReply(Verdict::Rejected { prev_log_index, conflict_index, .. }) =
        view.message.body
    else {
        return back_up(view);
    };
    BackUp { next_index: conflict_index.min(prev_log_index).max(1), cut_log_to: None }
}
