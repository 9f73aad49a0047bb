//! The drivers of Whitewater's own node: a correct one, and one for each mistake that drivers of real implementations
//! have made.
//!
//! The driver is the code between the node and the world. The mistakes themselves are in `effects`, where the effects
//! pass. This file lists them, and holds the data that a driver needs to make its mistake.

use std::collections::BTreeMap;
use whitewater_check::types::{Command, Entry, Index, Nanos, Term};
use whitewater_raft::types::NodeId;
use whitewater_sim::words::StateName;

/// A driver: how effects and events pass between the node and the world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Driver {
    /// Passes everything on unchanged.
    #[default]
    Honest,
    /// Writes a record that holds only a term and a vote at the end of the step, after its messages.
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
    /// Sends a snapshot with the present state instead of the state at its last index.
    SendsNewerState,
    /// Treats a record that a crash has torn as a whole one.
    AcceptsTornRecords,
    /// Applies the whole log at a restart.
    AppliesLogAtStart,
    /// Never applies the entries that a restarted node finds in its log.
    SkipsReplay,
    /// Writes the term without the vote.
    NeverStoresVote,
    /// Leaves old entries on the disk if a write replaces the end of the log by fewer entries.
    ResurrectsTruncated,
    /// Treats everything that was written so far as durable when a sync is done.
    SyncCoversLaterWrites,
    /// Treats a failed write as done.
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
    /// Forgets the sessions of clients when its clock says that nothing was applied for five minutes.
    ExpiresSessions,
    /// Writes each entry as a record of its own, and syncs once.
    WritesEntriesApart,
    /// Deletes the entries that a snapshot makes void in a record of its own, before the snapshot.
    CutsTailApart,
    /// Counts the entries of a message in one byte, and takes only so many. It acknowledges all.
    CountsEntriesInAByte,
    /// Takes only as many entries of a message as it would send itself. It acknowledges all.
    TakesAsManyAsItSends,
    /// Restores the snapshot on its disk only if it takes snapshots itself.
    RestoresOnlyItsOwn,
    /// Confirms any leader that asks, unless it uses ReadIndex itself.
    ConfirmsAnybody,
    /// Does not keep the members with the state in a snapshot.
    SnapshotsWithoutMembers,
    /// A leader answers reads from its own state machine, without asking other nodes.
    ReadsLocally,
    /// Any node answers reads from its own state machine.
    ReadsFromFollowers,
    /// A leader answers reads from its own state machine for some time after a majority has answered it.
    TrustsItsLease,
    /// A leader answers writes as soon as they are in its own log.
    AnswersBeforeCommit,
    /// A node that is not leader redirects clients to itself.
    RedirectsToItself,
    /// The election timeout is always the same.
    SameTimeout,
    /// A candidate has no election timeout.
    CandidateWaits,
    /// The time between heartbeats is longer than any election timeout.
    SlowHeartbeats,
    /// Sends nothing more to a node that has not answered several messages in a row.
    GivesUpOnFollowers,
}

/// The number of unanswered requests in a row at which the driver gives up on a node. The last of them is not sent.
const PATIENCE: u32 = 10;

/// The time after which the driver that lets sessions expire forgets them.
const FORGETS_AFTER: Nanos = 300_000_000_000;

/// The data of a driver that makes a mistake. With a correct driver, most of it stays at its default.
#[derive(Debug, Default, Hash)]
pub(super) struct Notes {
    /// The log on the node's disk.
    pub(super) stored: Vec<Entry>,
    /// The last index of the log that was written.
    pub(super) last_written: Index,
    /// The state in the last snapshot that was written or restored.
    pub(super) snapshot: Option<StateName>,
    /// Whether a write has failed. With a correct driver, the process would have stopped.
    pub(super) failed: bool,
    /// Whether the start of the process is over.
    pub(super) started: bool,
    /// The last index that the driver treats as applied after a restart. It ignores the node's `apply` up to there.
    pub(super) applied: Index,
    /// The latest applied request of each session: in the term `term`, or since a snapshot was restored.
    sessions: BTreeMap<u32, u64>,
    term: Term,
    /// When something was last applied, by this node's clock.
    applied_at: Option<Nanos>,
    /// Whether sessions were forgotten since the state machine was last restored.
    expired: bool,
    /// The last index of a request of which only a part was taken.
    pub(super) claimed: Option<Index>,
    /// When each node last answered, by this node's clock.
    heard: BTreeMap<NodeId, Nanos>,
    /// The number of unanswered requests to each node.
    unanswered: BTreeMap<NodeId, u32>,
}

impl Notes {
    /// Records a write that replaces the log from `from` on, and adds to `entries` the old entries after them, so that
    /// these stay on the disk. Returns true if there were any.
    pub(super) fn keep_tail(&mut self, from: Index, entries: &mut Vec<Entry>) -> bool {
        let tail = self.stored.get(from as usize - 1 + entries.len()..).unwrap_or_default();
        let stays = !tail.is_empty();
        entries.extend_from_slice(tail);
        self.replace_tail(from, entries);
        stays
    }

    /// Records a write that replaces the log from `from` on.
    pub(super) fn replace_tail(&mut self, from: Index, entries: &[Entry]) {
        self.stored.truncate(from as usize - 1);
        self.stored.extend_from_slice(entries);
    }

    /// Returns true if the command was applied before in this term. Records it as applied.
    pub(super) fn applies_again(&mut self, term: Term, command: Command) -> bool {
        if term != self.term {
            self.sessions.clear();
            self.term = term;
        }
        let before = self.sessions.insert(command.client(), command.serial());
        before.is_some_and(|serial| serial >= command.serial())
    }

    /// Forgets all sessions if nothing was applied for a long time. Returns true if it ever did.
    pub(super) fn expire(&mut self, now: Nanos) -> bool {
        let before = self.applied_at.replace(now);
        if before.is_some_and(|before| now.saturating_sub(before) > FORGETS_AFTER) {
            self.sessions.clear();
            self.expired = true;
        }
        self.expired
    }

    /// Forgets all sessions, because a snapshot has others.
    pub(super) fn forget_sessions(&mut self) {
        self.sessions.clear();
        self.expired = false;
    }

    /// Records that a node has answered a request.
    pub(super) fn answered(&mut self, from: NodeId, now: Nanos) {
        self.heard.insert(from, now);
        if let Some(count) = self.unanswered.get_mut(&from).filter(|count| **count < PATIENCE) {
            *count = 0;
        }
    }

    /// This node becomes leader: forgets the earlier answers, which were for another term.
    pub(super) fn leads(&mut self) {
        self.heard.clear();
    }

    /// The number of nodes that have answered at or after `since`.
    pub(super) fn heard_since(&self, since: Nanos) -> usize {
        self.heard.values().filter(|heard| **heard >= since).count()
    }

    /// Counts a request to a node. Returns false if the driver has given up on this node.
    pub(super) fn hopes_for(&mut self, to: NodeId) -> bool {
        let count = self.unanswered.entry(to).or_default();
        *count = (*count + 1).min(PATIENCE);
        *count < PATIENCE
    }
}
