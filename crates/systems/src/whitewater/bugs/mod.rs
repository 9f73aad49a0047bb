//! The bug zoo: bugs found in real implementations, which can be planted in the built-in Raft.
//!
//! A bug either replaces one rule in the paper's rule table or uses a faulty [`Driver`]. Each bug
//! lists the section that it violates, the properties that must catch it, public reports of the same
//! bug, and the campaign that must find it. The node's code has no special case for any bug.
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
use crate::whitewater::tables::RuleTables;
use std::mem;
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::rules::{FeatureRules, Rules};
use whitewater_sim::replica::Unsupported;

#[doc(hidden)]
pub use crate::compat::bugs::*;

/// The system in which the bugs can be planted.
pub const SYSTEM: &str = "whitewater";

/// The bugs that can be planted in these systems; empty if the built-in Raft is not among them.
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
    /// The properties that catch the bug. A violation of any one of them is enough.
    pub properties: &'static [Property],
    /// Public reports of the same bug: GitHub issues and pull requests, as `owner/repository#number`.
    /// Empty if none was found.
    pub seen: &'static [&'static str],
    /// The detecting campaign, or the closest one that [`BugCampaign`] has a variant for. [`Bug::campaign`]
    /// returns the campaign that must find the bug.
    pub hunted_in: BugCampaign,
    /// How the bug is injected.
    pub plant: BugInjection,
}

impl Bug {
    /// The name of the campaign that must find the bug: one of [`campaigns`].
    #[must_use]
    pub fn campaign(&self) -> &'static str {
        combined::find(self.name).map_or(self.hunted_in.name(), |_| combined::CAMPAIGN)
    }
}

/// The names of all bug-finding campaigns, including those that have no [`BugCampaign`] variant.
pub fn campaigns() -> impl Iterator<Item = &'static str> + Clone {
    BugCampaign::ALL.into_iter().map(BugCampaign::name).chain([combined::CAMPAIGN])
}

/// A campaign that searches for bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BugCampaign {
    /// Three nodes, short runs.
    Small,
    /// Three nodes with short logs, because snapshots are frequent.
    Snapshots,
    /// Mostly five nodes, for bugs that need more than three nodes or more time.
    Default,
    /// For liveness bugs, which show up over many runs as stalls and exceeded time bounds.
    Liveness,
    /// For bugs in extensions to the paper's basic algorithm, which are enabled in most runs.
    Production,
    /// For membership bugs. Membership changes are frequent.
    Membership,
    /// Clusters with an even number of nodes, and with more than seven.
    Sizes,
    /// Clusters whose nodes have different options.
    Mixed,
    /// Messages delayed until a later term.
    Late,
    /// Leases on clocks that run at very different rates.
    Leases,
    /// Long-running clusters, with high terms, long logs and large messages.
    Aged,
    /// Disks that reorder writes, and clocks that jump. Systems may not assume that either is absent.
    Disorder,
}

impl BugCampaign {
    /// All campaigns.
    pub const ALL: [Self; 12] = [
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
        }
    }
}

/// How a bug is planted.
#[derive(Clone, Copy, Debug)]
pub enum BugInjection {
    /// One rule is replaced. If it is one of the [`FeatureRules`], this function changes nothing: plant the
    /// bug by its name.
    Rule(fn(&mut Rules<Command>)),
    /// The driver is replaced by a faulty one.
    Driver(Driver),
    /// The bugs that the name joins with `+` are planted together.
    Together,
}

/// The bug with this name; `None` if there is none.
#[must_use]
pub fn find(name: &str) -> Option<&'static Bug> {
    BUGS.iter().chain(LATENT_BUGS).find(|bug| bug.name == name)
}

/// Builds the rule tables and the driver with the named bugs injected.
pub(super) fn inject_bugs<'a>(
    names: impl Iterator<Item = &'a str>,
) -> Result<(RuleTables, Driver), Unsupported> {
    // Each use of a constant may yield different function addresses, so copy all tables from one value.
    let paper_rules = Rules::PAPER;
    let (mut rules, mut driver) = (paper_rules, Driver::Honest);
    let mut features = FeatureRules::THESIS;
    for name in names {
        let bug = find(name).ok_or_else(|| Unsupported(format!("whitewater has no bug `{name}`")))?;
        if let Some(combined) = combined::find(name) {
            (combined.replace_feature_rule)(&mut features);
        }
        let conflict = match bug.plant {
            BugInjection::Rule(replace) => {
                let mut single_bug_rules = paper_rules;
                replace(&mut single_bug_rules);
                let conflict = single_bug_rules
                    .differing_rules(&paper_rules)
                    .find(|rule| rules.differing_rules(&paper_rules).any(|other| other == *rule));
                replace(&mut rules);
                conflict.map(|rule| format!("the rule `{rule}`"))
            }
            BugInjection::Together => None,
            BugInjection::Driver(bug_driver) => {
                (mem::replace(&mut driver, bug_driver) != Driver::Honest).then(|| "the driver".to_owned())
            }
        };
        if let Some(component) = conflict {
            return Err(Unsupported(format!(
                "`{name}` and another planted bug both replace {component}; plant only one of them"
            )));
        }
    }
    Ok((RuleTables { core: rules, features }, driver))
}

/// The option that this bug needs to take effect, and its minimum value. Planting the bug sets it.
#[must_use]
pub fn required_option(name: &str) -> Option<(&'static str, u64)> {
    let feature_campaigns = [
        BugCampaign::Production,
        BugCampaign::Membership,
        BugCampaign::Snapshots,
        BugCampaign::Sizes,
        BugCampaign::Late,
        BugCampaign::Leases,
    ];
    let bug = find(name).filter(|bug| feature_campaigns.contains(&bug.hunted_in))?;
    match bug.section {
        "figure 13" => Some(("snapshot_pieces", 3)),
        "thesis §4.1" => Some(("single_changes", 1)),
        "thesis §9.6" => Some(("pre_vote", 1)),
        "thesis §6.2" => Some(("check_quorum", 1)),
        "thesis §6.4" => Some(("read_index", 1)),
        "thesis §6.4.1" | "thesis §4.2.3" => Some(("lease_reads", 1)),
        _ => None,
    }
}

/// Bugs that are harmless alone. Campaigns search for them in pairs.
const LATENT_BUGS: &[Bug] =
    &[leadership::HANDS_OVER_BEFORE_ACK, leadership::TRUSTS_PRE_VOTES, leadership::TRUSTS_TRANSFER_TARGET];

/// All bugs, sorted by their `name` field.
pub const BUGS: &[Bug] = &[
    storage::ACCEPTS_TORN_RECORD,
    replication::ACKNOWLEDGES_LOG_END,
    snapshots::ACKNOWLEDGES_SNAPSHOT_BEFORE_SYNC,
    clients::ANSWERS_BEFORE_COMMIT,
    replication::APPENDS_BLINDLY,
    storage::APPLIES_LOG_AT_START,
    clients::APPLIES_RETRY_TWICE,
    progress::CANDIDATE_IGNORES_LEADER,
    progress::CANDIDATE_NEVER_RETRIES,
    combined::CHANGE_DONE_BEFORE_COMMIT.bug,
    members::CHANGES_MEMBERSHIP_BEFORE_FIRST_COMMIT,
    members::CHANGES_MEMBERSHIP_CONCURRENTLY,
    elections::CLEARS_VOTE_ON_STEP_DOWN,
    replication::COMMIT_INDEX_DECREASES,
    replication::COMMITS_OLDER_TERM,
    replication::COMMITS_PAST_NEW_ENTRIES,
    snapshots::COMPACTS_BEFORE_SNAPSHOT,
    elections::COMPARES_INDEXES_AS_U16,
    elections::COMPARES_TERMS_AS_U8,
    reads::CONFIRMS_READ_WITHOUT_QUORUM,
    reads::CONFIRMS_STALE_LEADER,
    members::COUNTS_JOINT_CONFIG_AS_ONE_QUORUM,
    elections::COUNTS_DUPLICATE_VOTES,
    replication::COUNTS_ENTRIES_IN_A_BYTE,
    members::COUNTS_LEARNERS,
    members::COUNTS_NEW_VOTERS_ONLY,
    replication::COUNTS_OLD_ACKNOWLEDGEMENTS,
    elections::COUNTS_REJECTED_VOTES,
    replication::COUNTS_AT_MOST_SEVEN_REPLICAS,
    elections::COUNTS_AT_MOST_SEVEN_VOTERS,
    elections::COUNTS_STALE_VOTES,
    storage::COUNTS_UNSYNCED_SELF,
    snapshots::TRUNCATES_LOG_IN_SEPARATE_WRITE,
    reads::FORGETS_LEASE_AT_RESTART,
    storage::FORGETS_LOG,
    clients::FORGETS_SESSIONS_ON_LEADER_CHANGE,
    snapshots::FORGETS_SNAPSHOT_TERM,
    storage::FORGETS_VOTE,
    progress::GIVES_UP_ON_FOLLOWERS,
    replication::HALF_IS_A_MAJORITY_OF_COPIES,
    elections::HALF_IS_A_MAJORITY_OF_VOTES,
    replication::HALF_OF_AN_EVEN_CLUSTER_COMMITS,
    elections::HALF_OF_AN_EVEN_CLUSTER_ELECTS,
    leadership::HALF_OF_AN_EVEN_CLUSTER_PASSES_CHECK_QUORUM,
    pairs::EARLY_TRANSFER_WITHOUT_LOG_CHECK,
    leadership::HANDS_OVER_TO_LAGGING_TARGET,
    pairs::LAGGING_TARGET_WITHOUT_LOG_CHECK,
    replication::HEARTBEATS_SKIP_PREV_LOG_CHECK,
    progress::HEARTBEATS_TOO_SLOW,
    replication::HEARTBEATS_TRUNCATE,
    replication::ACCEPTS_STALE_LEADER,
    replication::ACCEPTS_STALE_TERM_FROM_CURRENT_LEADER,
    progress::IGNORES_HIGHER_TERM_REPLY,
    members::IGNORES_INHERITED_MEMBERS,
    storage::IGNORES_WRITE_ERRORS,
    combined::INHERITED_JOINT_CONFIG_NEVER_LEFT.bug,
    snapshots::INSTALL_DROPS_TAIL,
    snapshots::INSTALL_KEEPS_CONFLICTING_TAIL,
    snapshots::INSTALLS_OLD_SNAPSHOT,
    replication::KEEPS_CONFLICTING_ENTRIES,
    replication::KEEPS_CONFLICTING_TAIL,
    members::KEEPS_TRUNCATED_MEMBERS,
    elections::KEEPS_VOTE_IN_THREE_BITS,
    combined::LATE_PRE_VOTE_STARTS_ELECTION.bug,
    replication::LEADER_TRUNCATES_OWN_LOG,
    members::LEADS_AFTER_ITS_REMOVAL,
    progress::LEADER_IGNORES_HIGHER_TERM,
    leadership::LEADS_WITHOUT_A_MAJORITY,
    combined::LEARNERS_CONFIRM_READS.bug,
    reads::LEASE_ALLOWS_HALF_THE_DRIFT,
    reads::LEASE_FROM_REPLY_TIME,
    combined::LEASE_FROM_RESEND_TIME.bug,
    reads::LEASE_GROWS_WITH_DRIFT,
    reads::LEASE_IGNORES_DRIFT,
    reads::LEASE_OUTLIVES_TRANSFER,
    reads::LEASE_TAKES_PERCENT_FOR_PERMILLE,
    members::LEAVES_JOINT_EARLY,
    replication::MATCH_FROM_LOG_END,
    snapshots::MISPLACES_COVERED_ENTRIES,
    snapshots::MIXES_SNAPSHOTS,
    snapshots::NEVER_RESENDS_CHUNKS,
    storage::NEVER_STORES_VOTE,
    replication::NEXT_INDEX_BELOW_MATCH_INDEX,
    progress::NEXT_INDEX_STUCK,
    leadership::OBEYS_STALE_TIMEOUT_NOW,
    pairs::STALE_TIMEOUT_NOW_WITHOUT_LOG_CHECK,
    reads::OLD_REPLIES_CONFIRM_READS,
    leadership::PRE_VOTE_RESETS_TIMER,
    leadership::PRE_VOTES_DESPITE_ACTIVE_LEADER,
    leadership::PRE_VOTES_FOR_ANY_LOG,
    pairs::PRE_VOTE_AND_VOTE_SKIP_LOG_CHECK,
    reads::READS_BEFORE_ITS_FIRST_COMMIT,
    clients::READS_FROM_FOLLOWERS,
    clients::READS_LOCALLY,
    progress::REDIRECTS_TO_ITSELF,
    leadership::REJECTED_PRE_VOTE_TERM_IGNORED,
    progress::REFUSES_SHORTER_NEWER_LOG,
    members::REMOVED_NODES_START_ELECTIONS,
    progress::RESETS_TIMER_ON_ANY_RPC,
    replication::RESTAMPS_ENTRIES,
    snapshots::RESTORES_NOTHING_AT_START,
    snapshots::RESTORES_ONLY_OWN_SNAPSHOTS,
    storage::RESURRECTS_TRUNCATED,
    progress::SAME_TIMEOUT_FOR_ALL,
    snapshots::SENDS_NEWER_STATE,
    clients::SESSIONS_EXPIRE_BY_THE_CLOCK,
    replication::SKIPS_PREV_LOG_CHECK,
    storage::SKIPS_REPLAY,
    snapshots::SNAPSHOT_COVERS_UNAPPLIED,
    combined::SNAPSHOT_TRANSFER_RESTARTS.bug,
    members::SNAPSHOT_WITHOUT_MEMBERS,
    snapshots::SNAPSHOT_WITHOUT_SESSIONS,
    storage::SYNC_COVERS_LATER_WRITES,
    elections::TAKES_LOWER_TERM,
    replication::DROPS_ENTRIES_OVER_BATCH_LIMIT,
    leadership::TRANSFER_NEVER_TIMES_OUT,
    replication::TRUNCATES_MATCHING,
    clients::TRUSTS_OVERLONG_LEASE,
    members::USES_MEMBERS_WHEN_APPLIED,
    elections::VOTES_BY_INDEX_ONLY,
    elections::VOTES_BY_TERM_ONLY,
    reads::VOTES_DURING_A_LEASE,
    progress::VOTE_NEVER_CLEARED,
    elections::VOTES_TWICE,
    elections::VOTES_UNLESS_NEWER_AND_LONGER,
    elections::VOTES_WITHOUT_LOG_CHECK,
    progress::WAITS_FOR_ALL_VOTERS,
    storage::WRITES_ENTRIES_SEPARATELY,
];

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::per_node::split_bugs;

    #[test]
    fn bugs_are_sorted_and_list_properties_and_section() {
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
    fn bugs_combine_unless_they_replace_the_same_rule_or_driver() {
        let error_for =
            |names: &str| inject_bugs(split_bugs(names)).err().map(|Unsupported(message)| message);
        assert_eq!(error_for("votes-twice+forgets-vote+commits-older-term"), None);
        let (rules, driver) =
            inject_bugs(["votes-twice", "skips-replay"].into_iter()).expect("they get along");
        assert_eq!(
            (rules.core.differing_rules(&Rules::PAPER).any(|rule| rule == "grant_vote"), driver),
            (true, Driver::SkipsReplay)
        );
        for (names, message) in [
            ("votes-by-index-only+votes-by-term-only", "the rule `log_up_to_date`"),
            ("skips-replay+votes-twice+skips-replay", "the driver"),
            ("votes-twice+typo", "no bug `typo`"),
        ] {
            assert!(
                error_for(names).is_some_and(|text| text.contains(message)),
                "{names}: {:?}",
                error_for(names)
            );
        }
    }

    #[test]
    fn reports_are_github_references_and_most_bugs_have_one() {
        let is_github_reference = |report: &&str| {
            let (repository, number) = report.split_once('#').unwrap_or_default();
            repository.split('/').filter(|part| !part.is_empty()).count() == 2
                && number.parse::<u32>().is_ok()
        };
        assert!(BUGS.iter().flat_map(|bug| bug.seen).all(is_github_reference));
        let unreported = BUGS.iter().filter(|bug| bug.seen.is_empty()).count();
        assert!(unreported * 4 <= BUGS.len(), "{unreported} of {}", BUGS.len());
    }

    #[test]
    fn liveness_campaign_bugs_violate_only_progress() {
        let is_liveness_bug = |bug: &&Bug| bug.hunted_in == BugCampaign::Liveness;
        assert!(BUGS.iter().filter(is_liveness_bug).all(|bug| bug.properties == [Property::Progress]));
    }
}
