//! Snapshot bugs (§7): which entries a snapshot covers, which state it contains, when it is
//! durable, and how it affects the log.
//!
//! Snapshot installation and the snapshot's last index are decided by rules in the node's rule table.
//! The driver captures, writes and restores the state.

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::message::Body;
use whitewater_raft::rules::{Install, Splice, View, install, splice};

/// This bug loses no committed data. The snapshot's entries were committed without this follower,
/// and the follower's next fsync makes the snapshot durable too. However, a follower that loses
/// the acknowledged snapshot in a crash may not catch up until a new leader is elected.
pub(super) const ACKNOWLEDGES_SNAPSHOT_BEFORE_SYNC: Bug = Bug {
    name: "acknowledges-snapshot-before-sync",
    about: "A follower acknowledges InstallSnapshot before the snapshot is durable.",
    section: "figure 2",
    properties: &[Property::PersistBeforeSend],
    seen: &["ClickHouse/ClickHouse#111339"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Driver(Driver::SnapshotsBeforeSync),
};

pub(super) const COMPACTS_LOG_BEFORE_SNAPSHOT_IS_DURABLE: Bug = Bug {
    name: "compacts-before-snapshot",
    about: "A node deletes entries from disk before the snapshot that covers them is durable.",
    section: "§7",
    properties: &[Property::StateMachineSafety],
    seen: &["nats-io/nats-server#7043", "databendlabs/openraft#437"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Driver(Driver::CompactsBeforeSnapshot),
};

pub(super) const TRUNCATES_LOG_IN_SEPARATE_WRITE: Bug = Bug {
    name: "cuts-tail-apart",
    about: "A snapshot and its log truncation are separate writes, so a crash can keep only the snapshot.",
    section: "figure 13",
    properties: &[Property::LogMatching, Property::StateMachineSafety, Property::LeaderCompleteness],
    seen: &["prisma-risk/tsoracle#260"],
    campaign: BugCampaign::Disorder,
    plant: BugInjection::Driver(Driver::CutsTailApart),
};

pub(super) const FORGETS_SNAPSHOT_TERM: Bug = Bug {
    name: "forgets-snapshot-term",
    about: "A node with a fully compacted log uses 0 as its last term, so it votes for stale candidates.",
    section: "§5.4.1",
    properties: &[Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["eBay/NuRaft#668"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| rules.log_up_to_date = up_to_date_ignoring_snapshot),
};

pub(super) const SNAPSHOT_DISCARDS_MATCHING_SUFFIX: Bug = Bug {
    name: "install-drops-tail",
    about: "InstallSnapshot discards the entries after the snapshot even when the log matches it.",
    section: "§7",
    properties: &[
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["etcd-io/etcd#1763", "etcd-io/etcd#1837", "camunda/camunda#6092"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| {
        rules.install = |view| install(view).map(|_| Install { keep_tail: false });
    }),
};

pub(super) const SNAPSHOT_KEEPS_CONFLICTING_SUFFIX: Bug = Bug {
    name: "install-keeps-conflicting-tail",
    about: "InstallSnapshot keeps the entries after the snapshot even when the log conflicts with it.",
    section: "§7",
    properties: &[Property::LogMatching],
    seen: &["hashicorp/raft#704"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| {
        rules.install = |view| install(view).map(|_| Install { keep_tail: true });
    }),
};

pub(super) const INSTALLS_OLD_SNAPSHOT: Bug = Bug {
    name: "installs-old-snapshot",
    about: "A follower installs every snapshot it receives, even one older than its own state.",
    section: "§7",
    properties: &[
        Property::Monotonicity,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["databendlabs/openraft#543"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| rules.install = install_any_snapshot),
};

pub(super) const REAPPENDS_COMPACTED_ENTRIES: Bug = Bug {
    name: "misplaces-covered-entries",
    about: "A follower appends entries that its snapshot already covers after it, at the wrong indexes.",
    section: "§5.3",
    properties: &[Property::LogMatching, Property::CommitDurability, Property::StateMachineSafety],
    seen: &["RedisLabs/raft#49"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| {
        rules.splice = |view| reappend_compacted_entries(view).or_else(|| splice(view));
    }),
};

pub(super) const MIXES_CHUNKS_OF_TWO_SNAPSHOTS: Bug = Bug {
    name: "mixes-snapshots",
    about: "A follower combines chunks from two different snapshots.",
    section: "figure 13",
    properties: &[Property::StateMachineSafety],
    seen: &["smg-project/smg#837"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| {
        rules.arrived =
            |_, partial_snapshot| partial_snapshot.map_or(0, |partial_snapshot| partial_snapshot.arrived)
    }),
};

/// With this bug, the leader keeps resending a later chunk, which the follower cannot use without
/// the earlier ones, until the term changes.
pub(super) const NEVER_RESENDS_SNAPSHOT_CHUNKS: Bug = Bug {
    name: "never-sends-a-piece-again",
    about: "A leader never resends earlier snapshot chunks, even if the follower lost them in a restart.",
    section: "figure 13",
    properties: &[Property::Progress],
    seen: &["logcabin/logcabin#174"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| rules.resume_at = u32::max),
};

pub(super) const RESTORES_ONLY_OWN_SNAPSHOTS: Bug = Bug {
    name: "restores-only-its-own",
    about: "On restart, a node that takes no snapshots does not restore one it received from a leader.",
    section: "§7",
    properties: &[Property::StateMachineSafety],
    seen: &[],
    campaign: BugCampaign::Mixed,
    plant: BugInjection::Driver(Driver::RestoresOnlyItsOwn),
};

pub(super) const SKIPS_SNAPSHOT_RESTORE_ON_RESTART: Bug = Bug {
    name: "restores-nothing-at-start",
    about: "A restarted node skips its snapshot and applies later entries to an empty state machine.",
    section: "§7",
    properties: &[Property::StateMachineSafety],
    seen: &["fluree/raft#6"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Driver(Driver::RestoresNothingAtStart),
};

pub(super) const SNAPSHOT_STATE_NEWER_THAN_ITS_INDEX: Bug = Bug {
    name: "sends-newer-state",
    about: "InstallSnapshot carries the leader's current state but the index of its last snapshot.",
    section: "§7",
    properties: &[Property::StateMachineSafety],
    seen: &["deventlab/d-engine#418"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Driver(Driver::SendsNewerState),
};

pub(super) const COMPACTS_UNAPPLIED_ENTRIES: Bug = Bug {
    name: "snapshot-covers-unapplied",
    about: "Taking a snapshot compacts the whole log, including entries that have not been applied.",
    section: "§7",
    properties: &[Property::CommitDurability, Property::StateMachineSafety],
    seen: &["etcd-io/etcd#8091"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Rule(|rules| rules.snapshot_up_to = |state| state.log.last_index()),
};

pub(super) const SNAPSHOT_OMITS_CLIENT_SESSIONS: Bug = Bug {
    name: "snapshot-without-sessions",
    about: "Snapshots omit client sessions, so a retry after a restore is applied again.",
    section: "§8",
    properties: &[Property::ExactlyOnce, Property::StateMachineSafety, Property::Linearizability],
    seen: &["KanishJebaMathewM/Truxify#15677"],
    campaign: BugCampaign::Snapshots,
    plant: BugInjection::Driver(Driver::SnapshotsWithoutSessions),
};

fn install_any_snapshot(view: &View<'_, Command>) -> Option<Install> {
    let Body::InstallSnapshot(snapshot) = view.message.body else { return None };
    let matches_log = view.state.log.term_at(snapshot.last_index) == Some(snapshot.last_term);
    Some(Install { keep_tail: matches_log })
}

fn up_to_date_ignoring_snapshot(view: &View<'_, Command>) -> bool {
    let Body::RequestVote { last_log_index, last_log_term } = view.message.body else { return false };
    let log = &view.state.log;
    let last_term = log.get(log.last_index()).map_or(0, |entry| entry.term);
    (last_log_term, last_log_index) >= (last_term, log.last_index())
}

fn reappend_compacted_entries(view: &View<'_, Command>) -> Option<Splice> {
    let Body::AppendEntries { prev_log_index, entries: [_, ..], .. } = view.message.body else { return None };
    let snapshot_index = view.state.log.snapshot().last_index;
    (prev_log_index < snapshot_index).then_some(Splice {
        from: snapshot_index + 1,
        skip: 0,
        keep_tail: false,
    })
}
