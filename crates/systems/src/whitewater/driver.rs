//! The drivers of the built-in Raft: a correct one, and one for each driver bug seen in real
//! implementations.
//!
//! A driver is the code between the Raft node and the simulator. This module lists the faulty
//! drivers and defines the state that they need. Their bugs are implemented in `effects`.

use std::collections::BTreeMap;
use whitewater_check::types::{Command, Entry, Index, Nanos, Term};
use whitewater_raft::types::NodeId;
use whitewater_sim::contract_types::StateName;

/// Selects how effects and events pass between the node and the simulator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Driver {
    /// The correct driver, which passes all events and effects on unchanged.
    #[default]
    Honest,
    /// Delays a write that contains only the term and vote until after the step's messages are sent.
    VotesBeforeSync,
    /// Delays each fsync until after the step's messages are sent.
    EntriesBeforeSync,
    /// Delays the fsync of a snapshot until after the step's messages are sent.
    SnapshotsBeforeSync,
    /// Compacts the log before the new snapshot is on disk. It first writes a record with the new
    /// last index but the previous snapshot's state, and then writes the correct snapshot.
    CompactsBeforeSnapshot,
    /// Does not restore the snapshot that a restarted node finds on its disk.
    RestoresNothingAtStart,
    /// Sends a snapshot with the current state machine contents, which are newer than the
    /// snapshot's last index.
    SendsNewerState,
    /// Accepts a record that was torn by a crash as complete.
    AcceptsTornRecords,
    /// Applies the whole log, including uncommitted entries, after a restart.
    AppliesLogAtStart,
    /// Never applies the entries that a restarted node finds in its log.
    SkipsReplay,
    /// Persists the current term but not the vote.
    NeverStoresVote,
    /// Leaves old entries on the disk when a write replaces the log suffix with a shorter one.
    ResurrectsTruncated,
    /// When an fsync completes, also treats writes issued after the fsync began as durable.
    SyncCoversLaterWrites,
    /// Treats a failed write as successful.
    IgnoresWriteErrors,
    /// Acknowledges the follower's whole log, not only the prefix that AppendEntries verified.
    AcknowledgesLogEnd,
    /// Sends entries with the term of the message instead of their own terms.
    RestampsEntries,
    /// Applies a retried client command again, ignoring the deduplication by client session.
    AppliesRetriesTwice,
    /// Resets client sessions in each term, so a command retried in a later term is applied again.
    ForgetsSessions,
    /// Omits client sessions from snapshots, so a command retried after a restore is applied again.
    SnapshotsWithoutSessions,
    /// Expires client sessions after five minutes without an applied entry, by the local clock.
    ExpiresSessions,
    /// Writes each entry as a separate record, under a single fsync.
    WritesEntriesApart,
    /// Writes the log truncation that a snapshot requires as a separate record, before the snapshot.
    CutsTailApart,
    /// Stores an AppendEntries' entry count in a byte, which overflows. Appends only that many
    /// entries, but acknowledges all of them.
    CountsEntriesInAByte,
    /// Drops received entries beyond this node's own batch limit, but acknowledges all of them.
    TakesAsManyAsItSends,
    /// On restart, restores the snapshot from disk only if this node is configured to take snapshots.
    RestoresOnlyItsOwn,
    /// With ReadIndex disabled locally, acknowledges ReadIndex heartbeats from any term.
    ConfirmsAnybody,
    /// Omits the membership from snapshots.
    SnapshotsWithoutMembers,
    /// A leader serves reads from its local state machine, without contacting other nodes.
    ReadsLocally,
    /// Any node serves reads from its local state machine.
    ReadsFromFollowers,
    /// A leader serves reads locally under a lease that lasts longer than an election takes.
    TrustsItsLease,
    /// A leader acknowledges writes as soon as they are in its own log.
    AnswersBeforeCommit,
    /// A node that is not leader redirects clients to itself.
    RedirectsToItself,
    /// The election timeout is constant instead of randomized.
    SameTimeout,
    /// A candidate sets no election timer, so it never retries a failed election.
    CandidateWaits,
    /// The time between heartbeats is longer than any election timeout.
    SlowHeartbeats,
    /// Stops sending to a node that has not replied to several consecutive messages.
    GivesUpOnFollowers,
}

/// [`Driver::GivesUpOnFollowers`] stops sending to a node when this many consecutive requests are
/// unanswered. The request that reaches the limit is itself dropped.
const MAX_UNANSWERED_REQUESTS: u32 = 10;

/// Idle time after which [`Driver::ExpiresSessions`] drops all client sessions.
const SESSION_TIMEOUT: Nanos = 300_000_000_000;

/// The state that faulty drivers need. The correct driver leaves most fields at their defaults.
#[derive(Debug, Default, Hash)]
pub(super) struct FaultyDriverState {
    /// The log on the node's disk.
    pub(super) disk_log: Vec<Entry>,
    /// The last log index written to disk, whether or not it has been fsynced.
    pub(super) last_written_index: Index,
    /// The ID of the state machine contents in the last snapshot that this node wrote or restored.
    pub(super) snapshot_state: Option<StateName>,
    /// Whether a write has failed. With a correct driver, the process would have stopped.
    pub(super) has_write_failed: bool,
    /// Whether the node has finished recovering from its disk after a start or restart.
    pub(super) is_startup_complete: bool,
    /// After a restart, the driver ignores the node's requests to apply entries up to this index.
    pub(super) skip_apply_up_to: Index,
    /// The serial number of each client's latest applied request, for deduplication. Cleared when
    /// the term changes, the sessions expire or a snapshot is restored.
    last_serial_by_client: BTreeMap<u32, u64>,
    /// The term in which the requests in `last_serial_by_client` were applied.
    sessions_term: Term,
    /// When an entry was last applied, on this node's clock.
    last_apply_time: Option<Nanos>,
    /// Whether sessions have expired since the state machine was last restored.
    sessions_expired: bool,
    /// The match index to acknowledge falsely after the driver dropped some entries of an
    /// AppendEntries: the index of the message's last entry.
    pub(super) inflated_match_index: Option<Index>,
    /// When each node last replied, on this node's clock.
    last_reply_at: BTreeMap<NodeId, Nanos>,
    /// The number of unanswered requests to each node.
    unanswered_counts: BTreeMap<NodeId, u32>,
}

impl FaultyDriverState {
    /// Records a log write that starts at `first_index` but fails to truncate: any old entries beyond the
    /// new ones are added to `entries`, so they stay on disk. Returns true if there were such entries.
    pub(super) fn write_keeping_old_suffix(&mut self, first_index: Index, entries: &mut Vec<Entry>) -> bool {
        let old_suffix = self.disk_log.get(first_index as usize - 1 + entries.len()..).unwrap_or_default();
        let has_old_suffix = !old_suffix.is_empty();
        entries.extend_from_slice(old_suffix);
        self.replace_disk_suffix(first_index, entries);
        has_old_suffix
    }

    /// Updates `disk_log` for a write that replaces all entries at and after index `first_index`.
    pub(super) fn replace_disk_suffix(&mut self, first_index: Index, entries: &[Entry]) {
        // After an installed snapshot, the write may begin beyond the old log's end.
        self.disk_log.resize(first_index as usize - 1, Entry { term: 0, command: None });
        self.disk_log.extend_from_slice(entries);
    }

    /// Records `command` as applied in `term`. Returns true if it was already applied in that term.
    pub(super) fn record_and_check_duplicate(&mut self, term: Term, command: Command) -> bool {
        if term != self.sessions_term {
            self.last_serial_by_client.clear();
            self.sessions_term = term;
        }
        let last_serial = self.last_serial_by_client.insert(command.client(), command.serial());
        last_serial.is_some_and(|serial| serial >= command.serial())
    }

    /// Drops all client sessions if no entry was applied for `SESSION_TIMEOUT`. Returns true if the
    /// sessions have expired at any time since a snapshot was last restored.
    pub(super) fn expire_sessions(&mut self, now: Nanos) -> bool {
        let previous_time = self.last_apply_time.replace(now);
        if previous_time.is_some_and(|previous_time| now.saturating_sub(previous_time) > SESSION_TIMEOUT) {
            self.last_serial_by_client.clear();
            self.sessions_expired = true;
        }
        self.sessions_expired
    }

    /// Drops all sessions, because a restored snapshot replaces them.
    pub(super) fn clear_sessions(&mut self) {
        self.last_serial_by_client.clear();
        self.sessions_expired = false;
    }

    /// Records the time of an AppendEntries reply, and resets the sender's count of unanswered
    /// requests unless the count has reached the limit.
    pub(super) fn record_reply(&mut self, from: NodeId, now: Nanos) {
        self.last_reply_at.insert(from, now);
        if let Some(count) =
            self.unanswered_counts.get_mut(&from).filter(|count| **count < MAX_UNANSWERED_REQUESTS)
        {
            *count = 0;
        }
    }

    /// Discards the recorded reply times, which belong to an earlier term as leader.
    pub(super) fn on_become_leader(&mut self) {
        self.last_reply_at.clear();
    }

    /// The number of nodes that have replied at or after `since`.
    pub(super) fn count_replied_since(&self, since: Nanos) -> usize {
        self.last_reply_at.values().filter(|replied_at| **replied_at >= since).count()
    }

    /// Counts a request to node `to`. Returns false if too many requests to `to` went unanswered.
    pub(super) fn count_and_allow_send(&mut self, to: NodeId) -> bool {
        let count = self.unanswered_counts.entry(to).or_default();
        *count = (*count + 1).min(MAX_UNANSWERED_REQUESTS);
        *count < MAX_UNANSWERED_REQUESTS
    }
}
