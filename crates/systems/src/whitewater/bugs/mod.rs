//! The bug zoo: a catalog of Raft bugs, most of them from real implementations, which can be
//! planted (deliberately injected) in the built-in Raft.
//!
//! A bug either replaces one of the node's Raft rules or selects a faulty [`Driver`]. Each bug
//! lists the section of the paper that it violates, the properties that must catch it, public bug
//! reports, and the fuzzing campaign that must find it. The node's code has no special case for
//! any bug.
//!
//! | bugs in | module |
//! |---|---|
//! | terms and votes | `elections` |
//! | the log and the commit index | `replication` |
//! | persistence | `storage` |
//! | snapshots | `snapshots` |
//! | client replies | `clients` |
//! | PreVote, CheckQuorum, leadership transfer | `leadership` |
//! | ReadIndex and lease reads | `reads` |
//! | membership changes | `members` |
//! | combinations of features | `combined` |
//! | liveness, with no safety violation | `progress` |
//! | pairs of bugs that are each safe alone | `pairs` |

mod clients;
mod combined;
mod elections;
mod leadership;
mod members;
mod pairs;
mod progress;
mod reads;
mod replication;
mod snapshots;
mod storage;

use crate::SystemEntry;
use crate::whitewater::Driver;
use std::mem;
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::rules::Rules;
use whitewater_sim::replica::Unsupported;

/// The name of the built-in Raft, the only system in which bugs can be planted.
pub const SYSTEM: &str = "whitewater";

/// Returns all plantable bugs if `systems` includes the built-in Raft, and none otherwise.
#[must_use]
pub fn planted_in(systems: &[SystemEntry]) -> &'static [Bug] {
    if systems.iter().any(|system| system.name == SYSTEM) { BUGS } else { &[] }
}

/// A bug that can be planted in the built-in Raft.
#[derive(Clone, Copy, Debug)]
pub struct Bug {
    /// The name on the command line and in scenario files.
    pub name: &'static str,
    /// A one-sentence description of the bug.
    pub about: &'static str,
    /// The section of the paper that the bug violates.
    pub section: &'static str,
    /// The properties that the bug can violate. A violation of any of them counts as detecting it.
    pub properties: &'static [Property],
    /// Public reports of the same bug: GitHub issues and pull requests, as `owner/repository#number`.
    /// Empty if none was found.
    pub seen: &'static [&'static str],
    /// The fuzzing campaign that searches for this bug.
    pub campaign: BugCampaign,
    /// How the bug is injected.
    pub plant: BugInjection,
}

impl Bug {
    /// The name of the campaign that must find the bug: one of [`campaigns`].
    #[must_use]
    pub fn campaign(&self) -> &'static str {
        self.campaign.name()
    }
}

/// The names of all bug-finding campaigns.
pub fn campaigns() -> impl Iterator<Item = &'static str> + Clone {
    BugCampaign::ALL.into_iter().map(BugCampaign::name)
}

/// A fuzzing campaign (a randomized scenario run with many seeds) that must detect planted bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BugCampaign {
    /// Short runs on three-node clusters.
    Small,
    /// Three-node clusters that take frequent snapshots, so their logs are short.
    Snapshots,
    /// Mostly five nodes, for bugs that need more than three nodes or more time.
    Default,
    /// Runs for liveness bugs, which show up over many seeds as stalls and exceeded time bounds.
    Liveness,
    /// Runs that mostly enable production extensions of Raft, such as PreVote and ReadIndex.
    Production,
    /// Runs with frequent membership changes.
    Membership,
    /// Clusters with an even number of nodes, and clusters with more than seven nodes.
    Sizes,
    /// Clusters whose nodes have different options.
    Mixed,
    /// Runs in which messages are delayed until a later term.
    Late,
    /// Runs with leader leases, on nodes whose clocks run at very different rates.
    Leases,
    /// Long-running clusters, with high terms, long logs and large messages.
    Aged,
    /// Runs in which disks reorder writes and clocks jump. A correct system must tolerate both.
    Disorder,
    /// Runs with several extensions at once, in which one type of message is delayed.
    Combined,
    /// Runs for bugs that damage a part of a follower's state which only a leader reads.
    Aftermath,
}

impl BugCampaign {
    /// All campaigns.
    pub const ALL: [Self; 14] = [
        Self::Small,
        Self::Snapshots,
        Self::Default,
        Self::Liveness,
        Self::Production,
        Self::Membership,
        Self::Sizes,
        Self::Mixed,
        Self::Late,
        Self::Leases,
        Self::Aged,
        Self::Disorder,
        Self::Combined,
        Self::Aftermath,
    ];

    /// The name of the campaign and of its scenario file.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Small => "small",
            Self::Snapshots => "snapshots",
            Self::Default => "default",
            Self::Liveness => "liveness",
            Self::Production => "production",
            Self::Membership => "membership",
            Self::Sizes => "sizes",
            Self::Mixed => "mixed",
            Self::Late => "late",
            Self::Leases => "leases",
            Self::Aged => "aged",
            Self::Disorder => "disorder",
            Self::Combined => "combined",
            Self::Aftermath => "aftermath",
        }
    }
}

/// How a bug is planted.
#[derive(Clone, Copy, Debug)]
pub enum BugInjection {
    /// A function that replaces one of the node's rules.
    Rule(fn(&mut Rules<Command>)),
    /// The driver (the code between the Raft node and the simulator) is replaced by a faulty one.
    Driver(Driver),
    /// Several bugs are planted together. This bug's name is their names joined with `+`.
    Together,
}

/// The bug with this name; `None` if there is none.
#[must_use]
pub fn find(name: &str) -> Option<&'static Bug> {
    BUGS.iter().chain(BUGS_HARMLESS_ALONE).find(|bug| bug.name == name)
}

/// Builds the rule table and the driver with the named bugs injected.
pub(super) fn inject_bugs<'a>(
    bug_names: impl Iterator<Item = &'a str>,
) -> Result<(Rules<Command>, Driver), Unsupported> {
    // Rules are compared by function address, and each use of a constant may yield different
    // addresses. So copy every rule table from this one value.
    let paper_rules = Rules::PAPER;
    let (mut rules, mut driver) = (paper_rules, Driver::Honest);
    for name in bug_names {
        let bug = find(name).ok_or_else(|| Unsupported(format!("whitewater has no bug `{name}`")))?;
        let conflicting_component = match bug.plant {
            BugInjection::Rule(replace_rule) => {
                let mut single_bug_rules = paper_rules;
                replace_rule(&mut single_bug_rules);
                let conflicting_rule = single_bug_rules.differing_rules(&paper_rules).find(|rule| {
                    rules.differing_rules(&paper_rules).any(|replaced_rule| replaced_rule == *rule)
                });
                replace_rule(&mut rules);
                conflicting_rule.map(|rule| format!("the rule `{rule}`"))
            }
            BugInjection::Together => None,
            BugInjection::Driver(bug_driver) => {
                (mem::replace(&mut driver, bug_driver) != Driver::Honest).then(|| "the driver".to_owned())
            }
        };
        if let Some(component) = conflicting_component {
            return Err(Unsupported(format!(
                "`{name}` and another planted bug both replace {component}; plant only one of them"
            )));
        }
    }
    Ok((rules, driver))
}

/// Returns the system option that the named bug needs to take effect, and the option's minimum
/// value. Planting the bug sets the option automatically.
#[must_use]
pub fn required_option(name: &str) -> Option<(&'static str, u64)> {
    let feature_campaigns = [
        BugCampaign::Production,
        BugCampaign::Membership,
        BugCampaign::Snapshots,
        BugCampaign::Sizes,
        BugCampaign::Late,
        BugCampaign::Leases,
        BugCampaign::Combined,
        BugCampaign::Aftermath,
    ];
    let bug = find(name).filter(|bug| feature_campaigns.contains(&bug.campaign))?;
    match bug.section {
        "figure 13" => Some(("snapshot_pieces", 3)),
        "thesis §4.1" | "thesis §4.1, corrected in 2015" => Some(("single_changes", 1)),
        "thesis §9.6" => Some(("pre_vote", 1)),
        "thesis §6.2" => Some(("check_quorum", 1)),
        "thesis §6.4" => Some(("read_index", 1)),
        "thesis §6.4.1" | "thesis §4.2.3" => Some(("lease_reads", 1)),
        _ => None,
    }
}

/// Bugs that violate safety only in combination with a second bug. See the `pairs` module.
const BUGS_HARMLESS_ALONE: &[Bug] = &[
    leadership::SENDS_TIMEOUT_NOW_BEFORE_ACK,
    leadership::VOTE_RELIES_ON_PRE_VOTE_LOG_CHECK,
    leadership::TRANSFER_VOTE_SKIPS_LOG_CHECK,
];

/// All bugs, sorted by their `name` field.
pub const BUGS: &[Bug] = &[
    storage::ACCEPTS_TORN_RECORD,
    replication::ACKNOWLEDGES_UNVERIFIED_ENTRIES,
    snapshots::ACKNOWLEDGES_SNAPSHOT_BEFORE_SYNC,
    clients::ACKNOWLEDGES_WRITE_BEFORE_COMMIT,
    replication::APPENDS_DUPLICATE_ENTRIES,
    storage::APPLIES_UNCOMMITTED_LOG_ON_RESTART,
    clients::APPLIES_RETRIED_REQUEST_TWICE,
    progress::CANDIDATE_IGNORES_LEADER,
    progress::CANDIDATE_NEVER_RETRIES,
    combined::ACKNOWLEDGES_CONFIG_BEFORE_COMMIT,
    members::CHANGES_MEMBERSHIP_BEFORE_FIRST_COMMIT,
    members::CHANGES_MEMBERSHIP_CONCURRENTLY,
    elections::CLEARS_VOTE_ON_STEP_DOWN,
    replication::COMMIT_INDEX_DECREASES,
    replication::COMMITS_ENTRY_FROM_OLDER_TERM,
    replication::FOLLOWER_COMMITS_UNVERIFIED_ENTRIES,
    snapshots::COMPACTS_LOG_BEFORE_SNAPSHOT_IS_DURABLE,
    elections::COMPARES_INDEXES_AS_U16,
    elections::COMPARES_TERMS_AS_U8,
    reads::CONFIRMS_READ_WITHOUT_QUORUM,
    reads::ACKNOWLEDGES_STALE_READ_HEARTBEAT,
    members::COUNTS_JOINT_CONFIG_AS_ONE_QUORUM,
    elections::COUNTS_DUPLICATE_VOTES,
    replication::ENTRY_COUNT_OVERFLOWS_U8,
    members::QUORUM_COUNTS_LEARNERS,
    members::JOINT_QUORUM_IGNORES_OLD_VOTERS,
    replication::COUNTS_ACKS_FROM_EARLIER_TERM,
    elections::COUNTS_REJECTED_VOTES,
    replication::COMMIT_QUORUM_CAPPED_AT_FOUR,
    elections::ELECTION_QUORUM_CAPPED_AT_FOUR,
    elections::COUNTS_STALE_VOTES,
    storage::LEADER_COUNTS_OWN_UNSYNCED_ENTRY,
    snapshots::TRUNCATES_LOG_IN_SEPARATE_WRITE,
    reads::FORGETS_LEASE_AT_RESTART,
    storage::ACKNOWLEDGES_ENTRIES_BEFORE_FSYNC,
    clients::FORGETS_SESSIONS_ON_LEADER_CHANGE,
    snapshots::FORGETS_SNAPSHOT_TERM,
    storage::REPLIES_BEFORE_PERSISTING_VOTE,
    progress::STOPS_REPLICATING_TO_SILENT_FOLLOWER,
    replication::COMMIT_QUORUM_ROUNDS_HALF_DOWN,
    elections::ELECTION_QUORUM_ROUNDS_HALF_DOWN,
    replication::COMMIT_QUORUM_ACCEPTS_EXACT_HALF,
    elections::ELECTION_QUORUM_ACCEPTS_EXACT_HALF,
    leadership::CHECK_QUORUM_ACCEPTS_EXACT_HALF,
    pairs::EARLY_TRANSFER_WITHOUT_LOG_CHECK,
    leadership::TRANSFERS_LEADERSHIP_TO_LAGGING_NODE,
    pairs::LAGGING_TARGET_WITHOUT_LOG_CHECK,
    replication::HEARTBEATS_SKIP_PREV_LOG_CHECK,
    progress::HEARTBEATS_TOO_SLOW,
    replication::HEARTBEAT_TRUNCATES_LOG,
    replication::ACCEPTS_STALE_LEADER,
    replication::ACCEPTS_STALE_TERM_FROM_CURRENT_LEADER,
    progress::IGNORES_HIGHER_TERM_REPLY,
    members::LEADER_IGNORES_EARLIER_TERM_CONFIG,
    storage::IGNORES_WRITE_ERRORS,
    combined::INHERITED_JOINT_CONFIG_NEVER_LEFT,
    snapshots::SNAPSHOT_DISCARDS_MATCHING_SUFFIX,
    snapshots::SNAPSHOT_KEEPS_CONFLICTING_SUFFIX,
    combined::INSTALL_KEEPS_OLD_SNAPSHOT_STATE,
    snapshots::INSTALLS_OLD_SNAPSHOT,
    replication::KEEPS_CONFLICTING_ENTRIES,
    replication::KEEPS_CONFLICTING_TAIL,
    members::KEEPS_CONFIG_AFTER_LOG_TRUNCATION,
    elections::TRUNCATES_VOTED_FOR_TO_THREE_BITS,
    combined::LATE_PRE_VOTE_STARTS_ELECTION,
    replication::LEADER_TRUNCATES_OWN_LOG,
    members::REMOVED_LEADER_NEVER_STEPS_DOWN,
    progress::LEADER_IGNORES_HIGHER_TERM,
    leadership::CHECK_QUORUM_NEVER_FAILS,
    combined::READ_QUORUM_COUNTS_LEARNERS,
    reads::LEASE_COVERS_HALF_THE_CLOCK_DRIFT,
    reads::LEASE_STARTS_AT_HEARTBEAT_REPLY,
    combined::LEASE_STARTS_AT_HEARTBEAT_RESEND,
    reads::LEASE_GROWS_WITH_DRIFT,
    reads::LEASE_IGNORES_DRIFT,
    reads::LEASE_OUTLIVES_TRANSFER,
    reads::LEASE_DRIFT_MISREAD_AS_PER_MILLE,
    members::LEAVES_JOINT_CONFIG_BEFORE_COMMIT,
    replication::MATCH_INDEX_SET_TO_LEADER_LAST_INDEX,
    snapshots::REAPPENDS_COMPACTED_ENTRIES,
    snapshots::MIXES_CHUNKS_OF_TWO_SNAPSHOTS,
    snapshots::NEVER_RESENDS_SNAPSHOT_CHUNKS,
    storage::NEVER_STORES_VOTE,
    replication::NEXT_INDEX_BELOW_MATCH_INDEX,
    progress::NEXT_INDEX_NEVER_DECREASES,
    leadership::OBEYS_STALE_TIMEOUT_NOW,
    pairs::STALE_TIMEOUT_NOW_WITHOUT_LOG_CHECK,
    reads::READ_QUORUM_COUNTS_STALE_REPLIES,
    leadership::PRE_VOTE_RESETS_ELECTION_TIMER,
    leadership::GRANTS_PRE_VOTE_DESPITE_ACTIVE_LEADER,
    leadership::PRE_VOTE_SKIPS_LOG_CHECK,
    pairs::PRE_VOTE_AND_VOTE_SKIP_LOG_CHECK,
    reads::SERVES_READS_BEFORE_COMMIT_IN_TERM,
    clients::FOLLOWERS_SERVE_LOCAL_READS,
    clients::LEADER_SERVES_READS_WITHOUT_QUORUM,
    progress::REDIRECTS_CLIENTS_TO_ITSELF,
    leadership::REJECTED_PRE_VOTE_TERM_IGNORED,
    progress::DENIES_VOTE_TO_SHORTER_NEWER_LOG,
    members::REMOVED_NODES_START_ELECTIONS,
    progress::ANY_RPC_RESETS_ELECTION_TIMER,
    replication::SENDS_ENTRIES_WITH_CURRENT_TERM,
    snapshots::SKIPS_SNAPSHOT_RESTORE_ON_RESTART,
    snapshots::RESTORES_ONLY_OWN_SNAPSHOTS,
    storage::TRUNCATION_NOT_PERSISTED,
    combined::ROLLBACK_FORGETS_REMOVED_PEER,
    progress::ELECTION_TIMEOUT_NOT_RANDOMIZED,
    snapshots::SNAPSHOT_STATE_NEWER_THAN_ITS_INDEX,
    clients::EXPIRES_SESSIONS_BY_LOCAL_CLOCK,
    replication::SKIPS_PREV_LOG_CHECK,
    storage::SKIPS_LOG_REPLAY_ON_RESTART,
    snapshots::COMPACTS_UNAPPLIED_ENTRIES,
    combined::NEW_SNAPSHOT_RESTARTS_TRANSFER,
    members::SNAPSHOT_OMITS_MEMBERSHIP,
    snapshots::SNAPSHOT_OMITS_CLIENT_SESSIONS,
    storage::ASSUMES_FSYNC_COVERS_LATER_WRITES,
    elections::ADOPTS_LOWER_TERM,
    replication::DROPS_ENTRIES_OVER_BATCH_LIMIT,
    leadership::TRANSFER_NEVER_TIMES_OUT,
    replication::TRUNCATES_MATCHING_ENTRIES,
    clients::LEASE_OUTLASTS_ELECTION_TIMEOUT,
    members::ACTIVATES_CONFIG_ON_APPLY,
    elections::VOTE_IGNORES_LAST_LOG_TERM,
    elections::VOTE_IGNORES_LAST_LOG_INDEX,
    reads::GRANTS_VOTE_DURING_LEADER_LEASE,
    progress::VOTE_NEVER_CLEARED,
    elections::VOTES_TWICE_IN_ONE_TERM,
    elections::VOTES_IF_TERM_OR_INDEX_UP_TO_DATE,
    elections::VOTES_WITHOUT_LOG_CHECK,
    progress::COMMIT_REQUIRES_ALL_VOTERS,
    storage::WRITES_ENTRIES_SEPARATELY,
];

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::per_node::split_bugs;

    #[test]
    fn planted_bug_list_is_sorted_and_has_complete_metadata() {
        assert!(BUGS.windows(2).all(|pair| pair[0].name < pair[1].name));
        assert!(BUGS.len() >= 35, "{} bugs", BUGS.len());
        for Bug { name, about, section, properties, .. } in BUGS {
            assert!(!properties.is_empty() && about.ends_with('.'), "{name}");
            assert!(["§", "figure ", "thesis §"].iter().any(|prefix| section.starts_with(prefix)), "{name}");
        }
        assert_eq!(find("commits-older-term").map(|bug| bug.section), Some("§5.4.2"));
        assert!(find("no-such-bug").is_none());
    }

    #[test]
    fn planting_two_bugs_that_replace_the_same_component_fails() {
        let injection_error =
            |bug_names: &str| inject_bugs(split_bugs(bug_names)).err().map(|Unsupported(message)| message);
        assert_eq!(injection_error("votes-twice+forgets-vote+commits-older-term"), None);
        let (rules, driver) =
            inject_bugs(["votes-twice", "skips-replay"].into_iter()).expect("they get along");
        assert_eq!(
            (rules.differing_rules(&Rules::PAPER).any(|rule| rule == "grant_vote"), driver),
            (true, Driver::SkipsReplay)
        );
        for (bug_names, message) in [
            ("votes-by-index-only+votes-by-term-only", "the rule `log_up_to_date`"),
            ("skips-replay+votes-twice+skips-replay", "the driver"),
            ("snapshot-starts-over+snapshot-starts-over", "the rule `snapshot_patience`"),
            ("votes-twice+typo", "no bug `typo`"),
        ] {
            assert!(
                injection_error(bug_names).is_some_and(|text| text.contains(message)),
                "{bug_names}: {:?}",
                injection_error(bug_names)
            );
        }
    }

    #[test]
    fn most_planted_bugs_cite_a_well_formed_github_issue() {
        let is_github_reference = |reference: &&str| {
            let (repository, number) = reference.split_once('#').unwrap_or_default();
            repository.split('/').filter(|part| !part.is_empty()).count() == 2
                && number.parse::<u32>().is_ok()
        };
        assert!(BUGS.iter().flat_map(|bug| bug.seen).all(is_github_reference));
        let bugs_without_issue = BUGS.iter().filter(|bug| bug.seen.is_empty()).count();
        assert!(bugs_without_issue * 4 <= BUGS.len(), "{bugs_without_issue} of {}", BUGS.len());
    }

    #[test]
    fn planted_liveness_bugs_list_no_safety_property() {
        let is_liveness_bug = |bug: &&Bug| bug.campaign == BugCampaign::Liveness;
        assert!(BUGS.iter().filter(is_liveness_bug).all(|bug| bug.properties == [Property::Progress]));
    }
}
