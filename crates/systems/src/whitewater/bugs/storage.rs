//! Persistence bugs (figure 2, "persistent state"): what is durable when a message is sent, and what
//! a node recovers after a restart.
//!
//! In all but one of these bugs, the Raft node requests the right disk operations, but the driver
//! executes them incorrectly. The bugs show up only if a node crashes at the wrong time.

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;

pub(super) const ACCEPTS_TORN_RECORD: Bug = Bug {
    name: "accepts-torn-record",
    about: "Crash recovery accepts a torn record as complete.",
    section: "figure 2",
    properties: &[Property::LogMatching, Property::StateMachineSafety],
    seen: &["hashicorp/raft-wal#10"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::AcceptsTornRecords),
};

pub(super) const APPLIES_UNCOMMITTED_LOG_ON_RESTART: Bug = Bug {
    name: "applies-log-at-start",
    about: "A restarted node applies its whole log, including uncommitted entries.",
    section: "figure 2",
    properties: &[Property::StateMachineSafety],
    seen: &["goraft/raft#69"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::AppliesLogAtStart),
};

pub(super) const LEADER_COUNTS_OWN_UNSYNCED_ENTRY: Bug = Bug {
    name: "counts-unsynced-self",
    about: "A leader counts its own copy of an entry toward the quorum before that copy is durable.",
    section: "thesis §10.2.1",
    properties: &[Property::CommitDurability, Property::AcknowledgedMeansKept],
    seen: &["deventlab/d-engine#329"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Rule(|rules| rules.own_match_index = |state, _| state.log.last_index()),
};

pub(super) const ACKNOWLEDGES_ENTRIES_BEFORE_FSYNC: Bug = Bug {
    name: "forgets-log",
    about: "A node sends messages before fsync, so it acknowledges entries that are not yet durable.",
    section: "figure 2",
    properties: &[
        Property::PersistBeforeSend,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["tikv/tikv#994", "yugabyte/yugabyte-db#32875", "cloud-software-foundation/c5#263"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::EntriesBeforeSync),
};

pub(super) const REPLIES_BEFORE_PERSISTING_VOTE: Bug = Bug {
    name: "forgets-vote",
    about: "A node replies before it persists currentTerm and votedFor.",
    section: "figure 2",
    properties: &[Property::PersistBeforeSend, Property::OneVoteATerm, Property::ElectionSafety],
    seen: &["robustmq/robustmq#2039", "NodeDB-Lab/nodedb#161"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::VotesBeforeSync),
};

pub(super) const IGNORES_WRITE_ERRORS: Bug = Bug {
    name: "ignores-write-errors",
    about: "A node treats a failed disk write as successful.",
    section: "figure 2",
    properties: &[Property::PersistBeforeSend, Property::CommitDurability, Property::AcknowledgedMeansKept],
    seen: &["dotnet/dotNext#100", "deventlab/d-engine#404"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::IgnoresWriteErrors),
};

pub(super) const NEVER_STORES_VOTE: Bug = Bug {
    name: "never-stores-vote",
    about: "A node persists currentTerm but keeps votedFor only in memory.",
    section: "figure 2",
    properties: &[Property::PersistBeforeSend, Property::OneVoteATerm, Property::ElectionSafety],
    seen: &["stateIs0/lu-raft-kv#33", "bakwc/PySyncObj#84"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::NeverStoresVote),
};

pub(super) const TRUNCATION_NOT_PERSISTED: Bug = Bug {
    name: "resurrects-truncated",
    about: "Log truncation is not persisted, so deleted entries reappear after a restart.",
    section: "§5.3",
    properties: &[Property::LogMatching, Property::StateMachineSafety, Property::LeaderCompleteness],
    seen: &["etcd-io/etcd#22442"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::ResurrectsTruncated),
};

pub(super) const SKIPS_LOG_REPLAY_ON_RESTART: Bug = Bug {
    name: "skips-replay",
    about: "A restarted node treats its whole log as applied and never replays it.",
    section: "figure 2",
    properties: &[Property::StateMachineSafety],
    seen: &["MartinKalema/horizontal-scaling-convex#145"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::SkipsReplay),
};

pub(super) const ASSUMES_FSYNC_COVERS_LATER_WRITES: Bug = Bug {
    name: "sync-covers-later-writes",
    about: "When an fsync completes, a node also treats writes issued after it began as durable.",
    section: "thesis §10.2.1",
    properties: &[Property::CommitDurability, Property::AcknowledgedMeansKept],
    seen: &["etcd-io/etcd#1809"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::SyncCoversLaterWrites),
};

pub(super) const WRITES_ENTRIES_SEPARATELY: Bug = Bug {
    name: "writes-entries-apart",
    about: "Entries are written separately under one fsync, so a crash can leave a hole in the log.",
    section: "figure 2",
    properties: &[Property::LogMatching, Property::StateMachineSafety, Property::LeaderCompleteness],
    seen: &[],
    campaign: BugCampaign::Disorder,
    plant: BugInjection::Driver(Driver::WritesEntriesApart),
};
