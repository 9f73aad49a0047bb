//! The planted bugs of `whitewater-service`. Each replaces a rule of the service, or is a bug of the code around it.

use whitewater_raft::service::rules::ServiceRules;
use whitewater_sim::replica::Unsupported;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bug {
    /// A leader refuses writes while it sends a snapshot, as if its log were full.
    RefusesWritesDuringTransfer,
    /// Every heartbeat repeats the current snapshot chunk.
    HeartbeatsRepeatChunks,
    /// Every heartbeat repeats the unacknowledged entries.
    HeartbeatsRepeatEntries,
    /// A leader discards the entries after a snapshot while the follower that restores it is silent.
    CompactsDuringRestore,
    /// A leader admits an empty node that is a voter.
    AdmitsEmptyVoter,
    /// A node whose disk was replaced starts as a founder.
    BootstrapsEmptyDisk,
    /// A node whose disk was replaced founds a cluster of its own without asking the other founders.
    FoundsSecondCluster,
    /// A node that was admitted again votes before it has the log.
    VotesBeforeCatchingUp,
    /// A node that was admitted again obeys a TimeoutNow that was sent to its predecessor, before it has the log.
    TakesOverBeforeCatchingUp,
    /// A node never compares its storage with what its peers have seen.
    IgnoresLostWrites,
    /// A node compares only the number of its writes, which it reuses after a restore.
    ComparesOnlyWriteCounts,
    /// A snapshot file is not durable when the log is compacted.
    SkipsSnapshotFileSync,
    /// A node loses the client sessions when it restores a snapshot.
    RestoreForgetsSessions,
    /// All sessions of a client share one entry in the table.
    ConfusesSessions,
    /// A node waits forever for a snapshot whose task was lost.
    WaitsForLostTask,
    /// Only tasks delete unused files, and only after a later snapshot.
    KeepsLeftoverFiles,
    /// Another cluster's leader stops a node that is configured with the right cluster ID.
    YieldsToOldCluster,
    /// An empty node stops because a node other than a leader has it as a voter.
    TrustsOutdatedConfiguration,
    /// A leader admits an empty node on the strength of its lease.
    AdmitsUnderLease,
    /// The rejection of a request of an earlier term can raise nextIndex above the end of the leader's log.
    HeedsOldRejection,
    /// A leader takes a heartbeat that has overtaken entries for their loss.
    ResendsOvertakenEntries,
    /// A node that lacks committed entries starts elections if its uncommitted ones make its log long enough.
    CampaignsWithOldTail,
    /// A deposed leader completes a change to the members that it still has.
    DoneWithoutQuorum,
    /// A late request to join makes a leader report that a healthy voter has lost its state.
    BelievesOldJoinRequest,
    /// A leader that cannot serve reads accepts any number of them.
    QueuesReadsWithoutLimit,
    /// A learner that has kept up once is promoted, however far a burst has left it behind.
    PromotesLaggingLearner,
    /// A learner reports its last leader forever.
    FollowsDeadLeader,
}

const BUGS: [(&str, Bug); 27] = [
    ("refuses-writes-during-transfer", Bug::RefusesWritesDuringTransfer),
    ("heartbeats-repeat-chunks", Bug::HeartbeatsRepeatChunks),
    ("heartbeats-repeat-entries", Bug::HeartbeatsRepeatEntries),
    ("compacts-during-restore", Bug::CompactsDuringRestore),
    ("admits-empty-voter", Bug::AdmitsEmptyVoter),
    ("bootstraps-empty-disk", Bug::BootstrapsEmptyDisk),
    ("founds-second-cluster", Bug::FoundsSecondCluster),
    ("votes-before-catching-up", Bug::VotesBeforeCatchingUp),
    ("takes-over-before-catching-up", Bug::TakesOverBeforeCatchingUp),
    ("ignores-lost-writes", Bug::IgnoresLostWrites),
    ("compares-only-write-counts", Bug::ComparesOnlyWriteCounts),
    ("skips-snapshot-file-sync", Bug::SkipsSnapshotFileSync),
    ("restore-forgets-sessions", Bug::RestoreForgetsSessions),
    ("confuses-sessions", Bug::ConfusesSessions),
    ("waits-for-lost-task", Bug::WaitsForLostTask),
    ("keeps-leftover-files", Bug::KeepsLeftoverFiles),
    ("yields-to-old-cluster", Bug::YieldsToOldCluster),
    ("trusts-outdated-configuration", Bug::TrustsOutdatedConfiguration),
    ("admits-under-lease", Bug::AdmitsUnderLease),
    ("heeds-old-rejection", Bug::HeedsOldRejection),
    ("resends-overtaken-entries", Bug::ResendsOvertakenEntries),
    ("campaigns-with-old-tail", Bug::CampaignsWithOldTail),
    ("done-without-quorum", Bug::DoneWithoutQuorum),
    ("believes-old-join-request", Bug::BelievesOldJoinRequest),
    ("queues-reads-without-limit", Bug::QueuesReadsWithoutLimit),
    ("promotes-lagging-learner", Bug::PromotesLaggingLearner),
    ("follows-dead-leader", Bug::FollowsDeadLeader),
];

impl Bug {
    pub(super) fn named(name: &str) -> Result<Self, Unsupported> {
        BUGS.iter().find(|(bug_name, _)| *bug_name == name).map(|(_, bug)| *bug).ok_or_else(|| {
            let names = BUGS.map(|(name, _)| name).join(", ");
            Unsupported(format!("whitewater-service has no planted bug `{name}`; it has {names}"))
        })
    }

    pub(super) fn rules(self) -> ServiceRules {
        let mut rules = ServiceRules::CORRECT;
        match self {
            Self::RefusesWritesDuringTransfer => rules.waits_for_transfers = true,
            Self::HeartbeatsRepeatChunks => rules.node.heartbeat_repeats_chunk = true,
            Self::HeartbeatsRepeatEntries => rules.node.heartbeat_repeats_entries = true,
            Self::CompactsDuringRestore => rules.node.retains_entries = |_, is_responsive| is_responsive,
            Self::AdmitsEmptyVoter => rules.admits = |members, node| members.all_nodes().contains(node),
            Self::FoundsSecondCluster => rules.founds_at_once = true,
            Self::VotesBeforeCatchingUp => rules.node.may_vote_for = |_, _| true,
            Self::TakesOverBeforeCatchingUp => rules.node.checks_own_log = |is_transfer| !is_transfer,
            Self::IgnoresLostWrites => rules.contains_write = |_, _, _| true,
            Self::ComparesOnlyWriteCounts => {
                rules.contains_write = |write_count, write, _| write <= write_count
            }
            Self::WaitsForLostTask => rules.is_task_lost = |_| false,
            Self::KeepsLeftoverFiles => rules.has_too_many_files = |_, _| false,
            Self::YieldsToOldCluster => rules.yields_to_other_cluster = |_| true,
            Self::TrustsOutdatedConfiguration => rules.stops_without_leader = || true,
            Self::AdmitsUnderLease => rules.admits_under_lease = true,
            Self::HeedsOldRejection => rules.node.ignores_rejections_beyond_log = false,
            Self::ResendsOvertakenEntries => rules.node.waits_for_entries_in_flight = false,
            Self::CampaignsWithOldTail => {
                rules.node.requires_committed_term = false;
                // The backoff alone would end its elections, only later.
                rules.node.awaits_slow_leader = false;
            }
            Self::DoneWithoutQuorum => rules.confirms_unchanged_members = false,
            Self::BelievesOldJoinRequest => rules.ignores_old_join_requests = false,
            Self::QueuesReadsWithoutLimit => rules.max_pending_reads = usize::MAX,
            Self::PromotesLaggingLearner => rules.node.limits_learner_lag = false,
            Self::FollowsDeadLeader => rules.node.forgets_silent_leader = false,
            Self::ConfusesSessions
            | Self::BootstrapsEmptyDisk
            | Self::SkipsSnapshotFileSync
            | Self::RestoreForgetsSessions => {}
        }
        rules
    }
}
