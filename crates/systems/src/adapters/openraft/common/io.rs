//! The state that openraft's log store, state machine and network share with the adapter.
//!
//! These components perform no I/O. They queue openraft's requests in [`IoState`], and the adapter executes the requests in
//! order once openraft is idle. A write with a blocking sync is therefore durable before any later message is sent.

use super::convert::to_sim_index;
use super::openraft::LogState;
use super::options::Openraft;
use super::snapshot::{Applied, StoredSnapshot};
use super::wire::{Response, Wire};
use super::{Habits, LogEntry, LogId, Types, Vote};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;
use tokio::sync::oneshot::Sender;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_sim::contract_types::{Snapshot, Transferred};

#[derive(Debug, Default)]
pub(super) struct IoState {
    /// The entries after `last_purged`.
    pub(super) log: Vec<LogEntry>,
    pub(super) last_purged: Option<LogId>,
    /// The last entry that openraft has reported as committed, or that the node found as such on its disk.
    pub(super) commit: Option<LogId>,
    pub(super) vote: Option<Vote>,
    pub(super) applied: Applied,
    pub(super) snapshot: StoredSnapshot,
    /// The number of chunks in which this node sends a snapshot.
    pub(super) chunk_count: u64,
    /// Whether the state machine must take no time for the rest of this step.
    pub(super) applies_at_once: bool,
    /// The number of snapshots that wait in the queue of the core, for which the same holds.
    pub(super) queued_snapshot_count: u32,
    /// Dropping this ends the state machine's current pause.
    pub(super) apply_pause: Option<Sender<()>>,
    /// I/O requests that the adapter has not executed yet, in order.
    pub(super) pending_requests: Vec<IoRequest>,
    /// The ID of the last RPC that this node sent.
    pub(super) last_request_id: u64,
    /// Response channels of this node's outstanding RPCs, by request ID.
    pub(super) response_senders: BTreeMap<u64, Sender<Rc<Response>>>,
}

impl IoState {
    /// The number of entries, including the purged ones.
    pub(super) fn entry_count(&self) -> u64 {
        to_sim_index(self.last_purged) + self.log.len() as u64
    }

    /// The number of entries in `log` that come before openraft's `index`.
    pub(super) fn position(&self, index: u64) -> usize {
        index.min(self.entry_count()).saturating_sub(to_sim_index(self.last_purged)) as usize
    }
}

/// An I/O operation requested by openraft, or by the application around it.
#[derive(Debug)]
pub(super) enum IoRequest {
    SaveVote(Vote),
    SaveCommit(LogId),
    SavePurge(LogId),
    /// `(first index, entries)`: replaces the log from the first index on with the entries. Does not sync.
    WriteLog(Index, Vec<Entry>),
    Sync,
    /// Syncs without blocking the node, and then notifies the sender's task.
    #[allow(dead_code, reason = "0.9 waits for each write")]
    SyncInBackground(Sender<()>),
    Send(NodeId, Wire),
    Apply(Index, Option<Command>),
    Reply(Command, Index),
    RejectNotLeader(Command, Option<u64>),
    AnswerAt(Index, Command),
    Capture(Applied, Sender<(StoredSnapshot, Nanos)>),
    StoreChunk {
        last_index: Index,
        number: u32,
        count: u32,
    },
    SaveSnapshot(Snapshot),
    Restore(Snapshot),
    MembersChanged(Membership),
    ChangeFailed(Membership),
    TransferEnded(NodeId, Transferred),
}

/// A handle to a node's I/O. Implements openraft's storage, state machine and network traits.
#[derive(Clone, Debug)]
pub(super) struct SimulatedIo(pub(super) Rc<NodeIo>);

#[derive(Debug)]
pub(super) struct NodeIo {
    pub(super) node_id: u64,
    pub(super) options: Openraft,
    pub(super) habits: Habits,
    /// What only this version of openraft needs.
    pub(super) version: super::VersionState,
    pub(super) state: RefCell<IoState>,
}

impl std::ops::Deref for SimulatedIo {
    type Target = NodeIo;

    fn deref(&self) -> &NodeIo {
        &self.0
    }
}

impl NodeIo {
    pub(super) fn enqueue(&self, request: IoRequest) {
        self.state.borrow_mut().pending_requests.push(request);
    }

    pub(super) fn log_state(&self) -> LogState<Types> {
        let state = self.state.borrow();
        let last_log_id = state.log.last().map(|entry| entry.log_id).or(state.last_purged);
        LogState { last_purged_log_id: state.last_purged, last_log_id }
    }

    pub(super) fn read_entries(&self, range: impl RangeBounds<u64>) -> Vec<LogEntry> {
        let state = self.state.borrow();
        let start = match range.start_bound() {
            Bound::Included(&first) => first,
            Bound::Excluded(&excluded_index) => excluded_index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(&last) => last + 1,
            Bound::Excluded(&end) => end,
            Bound::Unbounded => u64::MAX,
        };
        state.log[state.position(start.min(end))..state.position(end)].to_vec()
    }

    pub(super) fn store_vote(&self, vote: Vote) {
        self.state.borrow_mut().vote = Some(vote);
        self.enqueue(IoRequest::SaveVote(vote));
    }

    pub(super) fn store_commit(&self, log_id: Option<LogId>) {
        self.state.borrow_mut().commit = log_id;
        if let Some(log_id) = log_id
            && self.habits.saves_commit
        {
            self.enqueue(IoRequest::SaveCommit(log_id));
        }
    }

    /// Appends the entries without a sync.
    pub(super) fn write_entries(&self, entries: impl IntoIterator<Item = LogEntry>) {
        let mut state = self.state.borrow_mut();
        let next_index = state.entry_count();
        let position = state.log.len();
        state.log.extend(entries);
        let first_index = state.log.get(position).map_or(next_index, |entry| entry.log_id.index);
        assert_eq!(first_index, next_index, "openraft appends right after the end of its log");
        let entries = state.log[position..].iter().map(super::convert::to_sim_entry).collect();
        state.pending_requests.push(IoRequest::WriteLog(first_index + 1, entries));
    }

    /// Removes the entries from openraft's `index` on.
    pub(super) fn truncate_from(&self, index: u64) {
        let mut state = self.state.borrow_mut();
        let position = state.position(index);
        state.log.truncate(position);
        state.pending_requests.extend([IoRequest::WriteLog(index + 1, Vec::new()), IoRequest::Sync]);
    }

    pub(super) fn purge_through(&self, log_id: LogId) {
        let mut state = self.state.borrow_mut();
        let count = state.position(log_id.index + 1);
        state.log.drain(..count);
        state.last_purged = Some(log_id);
        // On the simulated disk, a snapshot removes its own entries when it is written.
        if state.last_purged > state.snapshot.applied.log_id {
            state.pending_requests.push(IoRequest::SavePurge(log_id));
        }
    }
}
