//! The bug zoo: mistakes that real implementations make, ready to be planted in Whitewater's own node.
//!
//! A bug is either the paper's table with one rule replaced, or a [`Driver`] with a mistake. Each bug names the section
//! that it violates, the properties that must catch it, public reports of the same mistake, and the campaign that must
//! find it. The code of the node has no special case for any bug.
//!
//! | mistakes about | file |
//! |---|---|
//! | terms and votes | `elections` |
//! | the log and the commit index | `replication` |
//! | the disk | `storage` |
//! | snapshots | `snapshots` |
//! | answers to clients | `clients` |
//! | PreVote, CheckQuorum, leadership transfer | `leadership` |
//! | reads without a log entry | `reads` |
//! | changes of the members | `members` |
//! | features in combination | `combined` |
//! | progress, without a violation of safety | `progress` |
//! | two mistakes of which each alone breaks no promise | `pairs` |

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

use crate::Listed;
use crate::whitewater::Driver;
use crate::whitewater::tables::Tables;
use std::mem;
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::rules::{FeatureRules, Rules};
use whitewater_sim::replica::Unsupported;

/// The system in which the bugs can be planted.
pub const SYSTEM: &str = "whitewater";

/// The bugs that can be planted in one of these systems; empty if Whitewater's own node is not among them.
#[must_use]
pub fn planted_in(systems: &[Listed]) -> &'static [Bug] {
    if systems.iter().any(|system| system.name == SYSTEM) { BUGS } else { &[] }
}

/// A mistake that can be planted.
#[derive(Clone, Copy, Debug)]
pub struct Bug {
    /// The name on the command line and in scenario files.
    pub name: &'static str,
    /// A description of the mistake in one sentence.
    pub about: &'static str,
    /// The section of the paper that the mistake violates.
    pub section: &'static str,
    /// The properties that catch the mistake. A violation of any one of them is enough.
    pub properties: &'static [Property],
    /// Public reports of the same mistake: issues and pull requests on GitHub, as `owner/repository#number`. Empty if
    /// no report was found.
    pub seen: &'static [&'static str],
    /// The closest campaign that [`Hunt`] can name. [`Bug::campaign`] is the one that must find the bug.
    pub hunted_in: Hunt,
    /// How the mistake is planted.
    pub plant: Plant,
}

impl Bug {
    /// The name of the campaign that must find the bug: one of [`campaigns`].
    #[must_use]
    pub fn campaign(&self) -> &'static str {
        combined::find(self.name).map_or(self.hunted_in.name(), |_| combined::CAMPAIGN)
    }
}

/// The names of all campaigns that search for bugs, including those that [`Hunt`] cannot name.
pub fn campaigns() -> impl Iterator<Item = &'static str> + Clone {
    Hunt::ALL.into_iter().map(Hunt::name).chain([combined::CAMPAIGN])
}

/// A campaign that searches for bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hunt {
    /// Three nodes, short runs.
    Small,
    /// Three nodes with short logs, because snapshots are frequent.
    Snapshots,
    /// Mostly five nodes, for bugs that need more than three nodes or more time.
    Default,
    /// For bugs that violate no safety property. They show over many runs, as stalls and exceeded time limits.
    Liveness,
    /// For bugs in features that the paper's basic algorithm does not have. They are on in most runs.
    Production,
    /// For bugs in changes of the members, which happen all the time there.
    Membership,
    /// Clusters with an even number of nodes, and with more than seven.
    Sizes,
    /// Nodes that do not have the same options.
    Mixed,
    /// Messages that arrive in another term than that in which they were sent.
    Late,
    /// Leases on clocks that run at very different rates.
    Leases,
    /// Clusters with large terms, long logs and long messages.
    Aged,
    /// Disks that reorder writes, and clocks that jump. Systems are not promised to be spared the one or the other.
    Disorder,
}

impl Hunt {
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
pub enum Plant {
    /// One rule is replaced. If it is one of the [`FeatureRules`], this function changes nothing: plant the
    /// bug by its name.
    Rule(fn(&mut Rules<Command>)),
    /// The driver makes a mistake.
    Driver(Driver),
    /// The bugs that the name consists of are planted together.
    Together,
}

/// The bug with this name; `None` if there is none.
#[must_use]
pub fn find(name: &str) -> Option<&'static Bug> {
    BUGS.iter().chain(HALVES).find(|bug| bug.name == name)
}

/// The table of rules and the driver with these bugs.
pub(super) fn planted<'a>(names: impl Iterator<Item = &'a str>) -> Result<(Tables, Driver), Unsupported> {
    // Each use of a constant may give its functions other addresses, so all tables are copies of one value.
    let paper = Rules::PAPER;
    let (mut rules, mut driver) = (paper, Driver::Honest);
    let mut features = FeatureRules::THESIS;
    for name in names {
        let bug = find(name).ok_or_else(|| Unsupported(format!("whitewater has no bug `{name}`")))?;
        if let Some(combined) = combined::find(name) {
            (combined.replace)(&mut features);
        }
        let clash = match bug.plant {
            Plant::Rule(replace) => {
                let mut alone = paper;
                replace(&mut alone);
                let clash =
                    alone.replaced(&paper).find(|rule| rules.replaced(&paper).any(|other| other == *rule));
                replace(&mut rules);
                clash.map(|rule| format!("the rule `{rule}`"))
            }
            Plant::Together => None,
            Plant::Driver(new) => {
                (mem::replace(&mut driver, new) != Driver::Honest).then(|| "the driver".to_owned())
            }
        };
        if let Some(part) = clash {
            return Err(Unsupported(format!(
                "`{name}` and another planted bug both replace {part}; plant only one of them"
            )));
        }
    }
    Ok((Tables { core: rules, features }, driver))
}

/// The option without which this bug changes nothing, and the least value that it must have. Planting the bug sets it.
#[must_use]
pub fn needs(name: &str) -> Option<(&'static str, u64)> {
    let has_features =
        [Hunt::Production, Hunt::Membership, Hunt::Snapshots, Hunt::Sizes, Hunt::Late, Hunt::Leases];
    let bug = find(name).filter(|bug| has_features.contains(&bug.hunted_in))?;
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

/// Mistakes that are harmless alone. They are hunted for in pairs.
const HALVES: &[Bug] =
    &[leadership::HANDS_OVER_BEFORE_THE_ANSWER, leadership::TRUSTS_PRE_VOTES, leadership::TRUSTS_THE_HEIR];

/// All bugs, sorted by name.
pub const BUGS: &[Bug] = &[
    storage::ACCEPTS_TORN_RECORD,
    replication::ACKNOWLEDGES_LOG_END,
    snapshots::ACKNOWLEDGES_SNAPSHOT_BEFORE_SYNC,
    clients::ANSWERS_BEFORE_COMMIT,
    replication::APPENDS_BLINDLY,
    storage::APPLIES_LOG_AT_START,
    clients::APPLIES_RETRY_TWICE,
    progress::CANDIDATE_IGNORES_LEADER,
    progress::CANDIDATE_WAITS_FOR_EVER,
    combined::CHANGE_DONE_BEFORE_COMMIT.bug,
    members::CHANGES_BEFORE_ITS_FIRST_COMMIT,
    members::CHANGES_TWICE_AT_ONCE,
    elections::CLEARS_VOTE_ON_STEP_DOWN,
    replication::COMMIT_GOES_BACK,
    replication::COMMITS_OLDER_TERM,
    replication::COMMITS_PAST_NEW_ENTRIES,
    snapshots::COMPACTS_BEFORE_SNAPSHOT,
    elections::COMPARES_INDEXES_BY_TWO_BYTES,
    elections::COMPARES_TERMS_BY_A_BYTE,
    reads::CONFIRMS_ALONE,
    reads::CONFIRMS_ANYBODY,
    members::COUNTS_BOTH_HALVES_TOGETHER,
    elections::COUNTS_DUPLICATE_VOTES,
    replication::COUNTS_ENTRIES_IN_A_BYTE,
    members::COUNTS_LEARNERS,
    members::COUNTS_NEW_VOTERS_ONLY,
    replication::COUNTS_OLD_ACKNOWLEDGEMENTS,
    elections::COUNTS_REFUSALS,
    replication::COUNTS_SEVEN_COPIES_AT_MOST,
    elections::COUNTS_SEVEN_VOTERS_AT_MOST,
    elections::COUNTS_STALE_VOTES,
    storage::COUNTS_UNSYNCED_SELF,
    snapshots::CUTS_TAIL_APART,
    reads::FORGETS_LEASE_AT_RESTART,
    storage::FORGETS_LOG,
    clients::FORGETS_SESSIONS_WITH_THE_LEADER,
    snapshots::FORGETS_SNAPSHOT_TERM,
    storage::FORGETS_VOTE,
    progress::GIVES_UP_ON_FOLLOWERS,
    replication::HALF_IS_A_MAJORITY_OF_COPIES,
    elections::HALF_IS_A_MAJORITY_OF_VOTES,
    replication::HALF_OF_AN_EVEN_CLUSTER_COMMITS,
    elections::HALF_OF_AN_EVEN_CLUSTER_ELECTS,
    leadership::HALF_OF_AN_EVEN_CLUSTER_IS_ENOUGH,
    pairs::HASTE_THAT_IS_TRUSTED,
    leadership::HANDS_OVER_TO_A_LAGGARD,
    pairs::LAGGARD_THAT_IS_TRUSTED,
    replication::HEARTBEATS_SKIP_THE_CHECK,
    progress::HEARTBEATS_TOO_SLOW,
    replication::HEARTBEATS_TRUNCATE,
    replication::HEEDS_OLD_LEADERS,
    replication::HEEDS_OLD_ORDERS_OF_ITS_LEADER,
    progress::IGNORES_HIGHER_TERM_REPLY,
    members::IGNORES_INHERITED_MEMBERS,
    storage::IGNORES_WRITE_ERRORS,
    combined::INHERITED_JOINT_STAYS.bug,
    snapshots::INSTALL_DROPS_TAIL,
    snapshots::INSTALL_KEEPS_CONFLICTING_TAIL,
    snapshots::INSTALLS_OLD_SNAPSHOT,
    replication::KEEPS_CONFLICTING_ENTRIES,
    replication::KEEPS_CONFLICTING_TAIL,
    members::KEEPS_TRUNCATED_MEMBERS,
    elections::KEEPS_VOTE_IN_THREE_BITS,
    combined::LATE_PRE_VOTE_STARTS_ELECTION.bug,
    replication::LEADER_BACKS_UP_ITS_OWN_LOG,
    members::LEADS_AFTER_ITS_REMOVAL,
    progress::LEADS_ON_IN_ITS_TERM,
    leadership::LEADS_WITHOUT_A_MAJORITY,
    combined::LEARNERS_CONFIRM_READS.bug,
    reads::LEASE_ALLOWS_FOR_ONE_CLOCK,
    reads::LEASE_FROM_THE_ANSWER,
    combined::LEASE_FROM_THE_REPEAT.bug,
    reads::LEASE_GROWS_WITH_DRIFT,
    reads::LEASE_IGNORES_DRIFT,
    reads::LEASE_OUTLIVES_TRANSFER,
    reads::LEASE_TAKES_PERCENT_FOR_PERMILLE,
    members::LEAVES_JOINT_EARLY,
    replication::MATCH_FROM_LOG_END,
    snapshots::MISPLACES_COVERED_ENTRIES,
    snapshots::MIXES_SNAPSHOTS,
    snapshots::NEVER_SENDS_A_PIECE_AGAIN,
    storage::NEVER_STORES_VOTE,
    replication::NEXT_INDEX_SINKS,
    progress::NEXT_INDEX_STUCK,
    leadership::OBEYS_OLD_LEADERS,
    pairs::OLD_ORDER_THAT_IS_TRUSTED,
    reads::OLD_ANSWERS_CONFIRM,
    leadership::PRE_VOTE_RESETS_TIMER,
    leadership::PRE_VOTES_AGAINST_ITS_LEADER,
    leadership::PRE_VOTES_FOR_ANY_LOG,
    pairs::NOBODY_COMPARES_LOGS,
    reads::READS_BEFORE_ITS_FIRST_COMMIT,
    clients::READS_FROM_FOLLOWERS,
    clients::READS_LOCALLY,
    progress::REDIRECTS_TO_ITSELF,
    leadership::REFUSED_PRE_VOTE_TEACHES_NO_TERM,
    progress::REFUSES_SHORTER_NEWER_LOG,
    members::REMOVED_SERVERS_STAND,
    progress::RESETS_TIMER_ON_ANY_RPC,
    replication::RESTAMPS_ENTRIES,
    snapshots::RESTORES_NOTHING_AT_START,
    snapshots::RESTORES_ONLY_ITS_OWN,
    storage::RESURRECTS_TRUNCATED,
    progress::SAME_TIMEOUT_FOR_ALL,
    snapshots::SENDS_NEWER_STATE,
    clients::SESSIONS_EXPIRE_BY_THE_CLOCK,
    replication::SKIPS_PREVIOUS_CHECK,
    storage::SKIPS_REPLAY,
    snapshots::SNAPSHOT_COVERS_UNAPPLIED,
    combined::SNAPSHOT_STARTS_OVER.bug,
    members::SNAPSHOT_WITHOUT_MEMBERS,
    snapshots::SNAPSHOT_WITHOUT_SESSIONS,
    storage::SYNC_COVERS_LATER_WRITES,
    elections::TAKES_ANY_TERM,
    replication::TAKES_AS_MANY_AS_IT_SENDS,
    leadership::TRANSFERS_FOR_EVER,
    replication::TRUNCATES_MATCHING,
    clients::TRUSTS_ITS_LEASE,
    members::USES_MEMBERS_WHEN_APPLIED,
    elections::VOTES_BY_INDEX_ONLY,
    elections::VOTES_BY_TERM_ONLY,
    reads::VOTES_DURING_A_LEASE,
    progress::VOTES_ONCE_AND_FOR_ALL,
    elections::VOTES_TWICE,
    elections::VOTES_UNLESS_NEWER_AND_LONGER,
    elections::VOTES_WITHOUT_LOG_CHECK,
    progress::WAITS_FOR_EVERYBODY,
    storage::WRITES_ENTRIES_APART,
];

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::single::each_bug;

    #[test]
    fn bugs_are_in_order_and_name_what_must_catch_them() {
        assert!(BUGS.windows(2).all(|pair| pair[0].name < pair[1].name));
        assert!(BUGS.len() >= 35, "{} bugs", BUGS.len());
        for Bug { name, about, section, properties, .. } in BUGS {
            assert!(!properties.is_empty() && about.ends_with('.'), "{name}");
            assert!(["§", "figure ", "thesis §"].iter().any(|begin| section.starts_with(begin)), "{name}");
        }
        assert_eq!(find("commits-older-term").map(|bug| bug.section), Some("§5.4.2"));
        assert!(find("no-such-bug").is_none());
    }

    #[test]
    fn several_bugs_are_planted_together_unless_they_change_the_same() {
        let refusal = |names: &str| planted(each_bug(names)).err().map(|Unsupported(why)| why);
        assert_eq!(refusal("votes-twice+forgets-vote+commits-older-term"), None);
        let (rules, driver) = planted(["votes-twice", "skips-replay"].into_iter()).expect("they get along");
        assert_eq!(
            (rules.core.replaced(&Rules::PAPER).any(|rule| rule == "grant_vote"), driver),
            (true, Driver::SkipsReplay)
        );
        for (names, why) in [
            ("votes-by-index-only+votes-by-term-only", "the rule `log_up_to_date`"),
            ("skips-replay+votes-twice+skips-replay", "the driver"),
            ("votes-twice+typo", "no bug `typo`"),
        ] {
            assert!(refusal(names).is_some_and(|text| text.contains(why)), "{names}: {:?}", refusal(names));
        }
    }

    #[test]
    fn reports_are_named_as_github_names_them_and_most_bugs_have_one() {
        let is_source = |seen: &&str| {
            let (place, number) = seen.split_once('#').unwrap_or_default();
            place.split('/').filter(|part| !part.is_empty()).count() == 2 && number.parse::<u32>().is_ok()
        };
        assert!(BUGS.iter().flat_map(|bug| bug.seen).all(is_source));
        let unseen = BUGS.iter().filter(|bug| bug.seen.is_empty()).count();
        assert!(unseen * 4 <= BUGS.len(), "{unseen} of {}", BUGS.len());
    }

    #[test]
    fn only_what_keeps_the_cluster_from_its_work_is_hunted_for_with_bounds() {
        let bounded = |bug: &&Bug| bug.hunted_in == Hunt::Liveness;
        assert!(BUGS.iter().filter(bounded).all(|bug| bug.properties == [Property::Progress]));
    }
}
