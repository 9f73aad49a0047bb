//! The drivers of the built-in Raft: a correct one, and one for each driver bug seen in real
//! implementations.
//!
//! A driver is the code between the node and the simulator. The bugs themselves are implemented in
//! `effects`. This module lists them and defines the state that they need.

use std::collections::BTreeMap;
use whitewater_check::types::{Command, Entry, Index, Nanos, Term};
use whitewater_raft::types::NodeId;
use whitewater_sim::contract_types::StateName;

/// Selects how effects and events pass between the node and the simulator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Driver {
    /// The correct driver: passes everything on unchanged.
    #[default]
    Honest,
    /// Delays writes of only the term and vote until the end of the step, after its messages.
    VotesBeforeSync,
    /// Syncs at the end of the step, after its messages.
    EntriesBeforeSync,
    /// Syncs a snapshot at the end of the step, after its messages.
    SnapshotsBeforeSync,
    /// Writes two records for a snapshot. The first one replaces the log but has the state of the previous snapshot.
    /// The second one is correct.
    CompactsBeforeSnapshot,
    /// Does not restore the snapshot that a restarted node finds on its disk.
    RestoresNothingAtStart,
    /// Sends a snapshot with the current state instead of the state at its last index.
    SendsNewerState,
    /// Accepts a record that was torn by a crash as complete.
    AcceptsTornRecords,
    /// Applies the whole log at a restart.
    AppliesLogAtStart,
    /// Never applies the entries that a restarted node finds in its log.
    SkipsReplay,
    /// Writes the term without the vote.
    NeverStoresVote,
    /// Leaves old entries on the disk when a write replaces the log suffix with a shorter one.
    ResurrectsTruncated,
    /// When an fsync completes, treats all writes so far as durable, even those issued after it.
    SyncCoversLaterWrites,
    /// Treats a failed write as successful.
    IgnoresWriteErrors,
    /// Acknowledges everything up to the end of the log.
    AcknowledgesLogEnd,
    /// Sends entries with the term of the message instead of their own terms.
    RestampsEntries,
    /// Applies every command, even if its session has applied it before.
    AppliesRetriesTwice,
    /// Applies a command again if it was last applied in another term.
    ForgetsSessions,
    /// Applies a command again if it was last applied before a snapshot was restored.
    SnapshotsWithoutSessions,
    /// Expires client sessions after five minutes without an applied entry, by the local clock.
    ExpiresSessions,
    /// Writes each entry as a separate record, under a single fsync.
    WritesEntriesApart,
    /// Truncates the entries that a snapshot invalidates in a separate record, before the snapshot.
    CutsTailApart,
    /// Keeps a message's entry count in a byte and appends only that many, but acknowledges all.
    CountsEntriesInAByte,
    /// Drops received entries beyond its own batch limit, but acknowledges all.
    TakesAsManyAsItSends,
    /// Restores the snapshot on its disk only if it is configured to take snapshots itself.
    RestoresOnlyItsOwn,
    /// With ReadIndex disabled locally, acknowledges ReadIndex heartbeats from any term.
    ConfirmsAnybody,
    /// Omits the membership from snapshots.
    SnapshotsWithoutMembers,
    /// A leader serves reads from its local state machine, without contacting other nodes.
    ReadsLocally,
    /// Any node serves reads from its local state machine.
    ReadsFromFollowers,
    /// A leader serves reads locally on an overlong lease, after a majority has replied.
    TrustsItsLease,
    /// A leader acknowledges writes as soon as they are in its own log.
    AnswersBeforeCommit,
    /// A node that is not leader redirects clients to itself.
    RedirectsToItself,
    /// The election timeout is always the same.
    SameTimeout,
    /// A candidate has no election timeout.
    CandidateWaits,
    /// The time between heartbeats is longer than any election timeout.
    SlowHeartbeats,
    /// Stops sending to a node that has not replied to several consecutive messages.
    GivesUpOnFollowers,
}

/// Consecutive unanswered requests at which the driver gives up on a node. The last is not sent.
const MAX_UNANSWERED: u32 = 10;

/// Idle time after which [`Driver::ExpiresSessions`] drops all client sessions.
const SESSION_TIMEOUT: Nanos = 300_000_000_000;

/// State that faulty drivers need. With the correct driver, most of it keeps its default value.
#[derive(Debug, Default, Hash)]
pub(super) struct BugState {
    /// The log on the node's disk.
    pub(super) disk_log: Vec<Entry>,
    /// The last index of the log that was written.
    pub(super) last_written: Index,
    /// The state in the last snapshot that was written or restored.
    pub(super) snapshot_state: Option<StateName>,
    /// Whether a write has failed. With a correct driver, the process would have stopped.
    pub(super) write_failed: bool,
    /// Whether startup has completed.
    pub(super) started: bool,
    /// The last index that the driver treats as applied after a restart. It ignores the node's `apply` up to there.
    pub(super) skip_apply_up_to: Index,
    /// Each session's latest applied request, since `term` began or a snapshot was restored.
    sessions: BTreeMap<u32, u64>,
    sessions_term: Term,
    /// When an entry was last applied, on this node's clock.
    last_applied_at: Option<Nanos>,
    /// Whether sessions have expired since the state machine was last restored.
    sessions_expired: bool,
    /// The last index of an AppendEntries that was only partly appended, to be acknowledged anyway.
    pub(super) claimed_match_index: Option<Index>,
    /// When each node last replied, on this node's clock.
    last_reply_at: BTreeMap<NodeId, Nanos>,
    /// The number of unanswered requests to each node.
    unanswered: BTreeMap<NodeId, u32>,
}

impl BugState {
    /// Records a write starting at `from`, first extending `entries` with the old entries beyond them so
    /// that those survive on disk. Returns true if there were any.
    pub(super) fn write_keeping_old_tail(&mut self, from: Index, entries: &mut Vec<Entry>) -> bool {
        let tail = self.disk_log.get(from as usize - 1 + entries.len()..).unwrap_or_default();
        let has_old_tail = !tail.is_empty();
        entries.extend_from_slice(tail);
        self.replace_tail(from, entries);
        has_old_tail
    }

    /// Records a write that replaces the log from `from` on.
    pub(super) fn replace_tail(&mut self, from: Index, entries: &[Entry]) {
        self.disk_log.truncate(from as usize - 1);
        self.disk_log.extend_from_slice(entries);
    }

    /// Returns true if the command was applied before in this term. Records it as applied.
    pub(super) fn record_and_check_duplicate(&mut self, term: Term, command: Command) -> bool {
        if term != self.sessions_term {
            self.sessions.clear();
            self.sessions_term = term;
        }
        let previous = self.sessions.insert(command.client(), command.serial());
        previous.is_some_and(|serial| serial >= command.serial())
    }

    /// Drops all sessions if nothing was applied for `SESSION_TIMEOUT`. Returns true if they have expired
    /// at any time since the last restore.
    pub(super) fn expire_sessions(&mut self, now: Nanos) -> bool {
        let previous = self.last_applied_at.replace(now);
        if previous.is_some_and(|previous| now.saturating_sub(previous) > SESSION_TIMEOUT) {
            self.sessions.clear();
            self.sessions_expired = true;
        }
        self.sessions_expired
    }

    /// Drops all sessions, because a restored snapshot replaces them.
    pub(super) fn clear_sessions(&mut self) {
        self.sessions.clear();
        self.sessions_expired = false;
    }

    /// Records a reply from a node.
    pub(super) fn record_reply(&mut self, from: NodeId, now: Nanos) {
        self.last_reply_at.insert(from, now);
        if let Some(count) = self.unanswered.get_mut(&from).filter(|count| **count < MAX_UNANSWERED) {
            *count = 0;
        }
    }

    /// Discards the recorded replies, which belong to an earlier term.
    pub(super) fn on_become_leader(&mut self) {
        self.last_reply_at.clear();
    }

    /// The number of nodes that have replied at or after `since`.
    pub(super) fn count_replied_since(&self, since: Nanos) -> usize {
        self.last_reply_at.values().filter(|replied_at| **replied_at >= since).count()
    }

    /// Counts a request to a node. Returns false if the driver has given up on this node.
    pub(super) fn should_send_to(&mut self, to: NodeId) -> bool {
        let count = self.unanswered.entry(to).or_default();
        *count = (*count + 1).min(MAX_UNANSWERED);
        *count < MAX_UNANSWERED
    }
}
