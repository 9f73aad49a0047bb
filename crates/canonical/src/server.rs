//! A safe wrapper around one canonical/raft node. All unsafe code in this package is in this file.
//!
//! Terms, indexes and IDs use the library's numbering. `server.h` has the matching C declarations
//! and documents the functions and fields.

use std::ptr::{self, NonNull};
use std::slice;

/// The clock and election timeout that the library may read while it handles an event. Mirrors
/// `struct moment` in C.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventTiming {
    pub(crate) clock_ms: u64,
    pub(crate) election_timeout_ms: u64,
}

/// A log entry.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) kind: u64,
    pub(crate) command: u64,
}

/// The fields of a Raft message, other than its log entries.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Header {
    pub(crate) kind: u64,
    pub(crate) term: u64,
    pub(crate) log_index: u64,
    pub(crate) log_term: u64,
    pub(crate) leader_commit: u64,
    pub(crate) rejected: u64,
    pub(crate) granted: u64,
    pub(crate) pre_vote: u64,
    pub(crate) disrupt_leader: u64,
    pub(crate) state: u64,
}

/// The options and persisted state from which a node starts. Mirrors `struct setup` in C.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct StartConfig {
    pub(crate) id: u64,
    pub(crate) voters: u64,
    pub(crate) term: u64,
    pub(crate) vote: u64,
    pub(crate) heartbeat_ms: u64,
    pub(crate) election_timeout_ms: u64,
    pub(crate) pre_vote: u64,
    pub(crate) snapshot_every: u64,
    pub(crate) snapshot_index: u64,
    pub(crate) snapshot_term: u64,
}

/// A copy of a node's Raft state. Mirrors `struct view` in C.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct RaftState {
    pub(crate) state: u64,
    pub(crate) term: u64,
    pub(crate) commit_index: u64,
    pub(crate) last_applied: u64,
    pub(crate) last_index: u64,
    pub(crate) snapshot_index: u64,
    pub(crate) snapshot_term: u64,
}

/// A leader's replication progress for one follower.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    is_known: u64,
    pub(crate) match_index: u64,
    pub(crate) next_index: u64,
}

/// An operation that the library asks the adapter to perform, in its C layout. `kind` is a value of
/// `enum request_kind` in `server.h`, and determines the meaning of the other fields.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
struct RawRequest {
    kind: u64,
    value: u64,
    command: u64,
    n_entries: u64,
    message: Header,
}

#[repr(C)]
struct RawRequests {
    requests: *const RawRequest,
    n_requests: usize,
    entries: *const Entry,
    n_entries: usize,
}

/// The opaque C type `struct server`.
#[repr(C)]
struct RawServer {
    _fields: [u8; 0],
}

unsafe extern "C" {
    fn server_start(
        setup: *const StartConfig,
        log: *const Entry,
        n: usize,
        now: EventTiming,
    ) -> *mut RawServer;
    fn server_crash(server: *mut RawServer);
    fn server_tick(server: *mut RawServer, now: EventTiming);
    fn server_time_out(server: *mut RawServer, now: EventTiming);
    fn server_receive(
        server: *mut RawServer,
        from: u64,
        message: *const Header,
        entries: *const Entry,
        n: usize,
        now: EventTiming,
    );
    fn server_stored(server: *mut RawServer, now: EventTiming);
    fn server_ask(server: *mut RawServer, command: u64, now: EventTiming) -> i32;
    fn server_requests(server: *const RawServer) -> RawRequests;
    fn server_view(server: *mut RawServer) -> RaftState;
    fn server_leader(server: *mut RawServer) -> u64;
    fn server_entry(server: *const RawServer, index: u64) -> Entry;
    fn server_progress(server: *const RawServer, peer: u64) -> Progress;
}

/// An I/O or state machine operation that the library requests.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    /// Persists a new term and clears the vote.
    SetTerm(u64),
    /// Persists a vote for the given node.
    SetVote(u64),
    /// Sends a message to the given node.
    Send(u64, &'a Header, &'a [Entry]),
    /// Appends entries starting at the given index. [`Server::on_append_durable`] reports when they are durable.
    Append(u64, &'a [Entry]),
    /// Deletes the entries at and after the given index.
    Truncate(u64),
    /// `(index, command)`: applies a committed command.
    Apply(u64, u64),
    /// `(last index, last term)`: snapshots the state machine. Later entries are kept.
    Snapshot(u64, u64),
    /// `(last index, last term, state ID)`: persists a received snapshot and discards the whole log.
    InstallSnapshot(u64, u64, u64),
    /// Restores the state machine from the latest snapshot.
    RestoreSnapshot,
    /// `(index, command)`: tells the client that its command has completed.
    Reply(u64, u64),
}

/// A running node. Dropping it simulates a crash: nothing is closed or written, and no callbacks
/// run.
///
/// The C calls are sound because the pointer comes from `server_start` and is valid until `drop`,
/// and mutating calls take `&mut self`. The C code copies its inputs, and aborts if an index or ID
/// is out of range.
#[derive(Debug)]
pub(crate) struct Server(NonNull<RawServer>);

impl Server {
    /// Starts a node from its persisted state. `log` excludes the configuration entry.
    pub(crate) fn start(setup: &StartConfig, log: &[Entry], timing: EventTiming) -> Self {
        // SAFETY: Both pointers are valid during the call, and C does not keep them.
        let server = unsafe { server_start(ptr::from_ref(setup), log.as_ptr(), log.len(), timing) };
        Self(NonNull::new(server).expect("C stops the program if there is no memory"))
    }

    /// Runs the library's periodic timer callback, with its clock set to the time in `timing`.
    pub(crate) fn tick(&mut self, timing: EventTiming) {
        // SAFETY: See `Server`.
        unsafe { server_tick(self.0.as_ptr(), timing) }
    }

    /// Forces the election timeout to expire, regardless of its deadline.
    pub(crate) fn fire_election_timeout(&mut self, timing: EventTiming) {
        // SAFETY: See `Server`.
        unsafe { server_time_out(self.0.as_ptr(), timing) }
    }

    /// Delivers a message from the node `from`.
    pub(crate) fn receive(&mut self, from: u64, header: &Header, entries: &[Entry], timing: EventTiming) {
        let header = ptr::from_ref(header);
        // SAFETY: See `Server`. The pointer and the length come from the same slice.
        unsafe { server_receive(self.0.as_ptr(), from, header, entries.as_ptr(), entries.len(), timing) }
    }

    /// Notifies the library that its oldest pending append is durable.
    pub(crate) fn on_append_durable(&mut self, timing: EventTiming) {
        // SAFETY: See `Server`.
        unsafe { server_stored(self.0.as_ptr(), timing) }
    }

    /// Proposes a client command. Returns false if the library rejects it.
    pub(crate) fn propose(&mut self, command: u64, timing: EventTiming) -> bool {
        // SAFETY: See `Server`.
        let error_code = unsafe { server_ask(self.0.as_ptr(), command, timing) };
        error_code == 0
    }

    /// The disk, network and state machine operations that the library requested while it handled the
    /// last event, in order.
    pub(crate) fn requests(&self) -> impl Iterator<Item = Request<'_>> {
        // SAFETY: See `Server`.
        let raw_requests = unsafe { server_requests(self.0.as_ptr()) };
        // SAFETY: The array has `n_requests` items. They do not change until the next event, which
        // takes `&mut self` and so cannot happen while the iterator lives.
        let requests = unsafe { slice_from_c(raw_requests.requests, raw_requests.n_requests) };
        // SAFETY: The array has `n_entries` items, which do not change while `self` is borrowed.
        let mut entries = unsafe { slice_from_c(raw_requests.entries, raw_requests.n_entries) };
        requests.iter().map(move |request| {
            let (request_entries, rest) = entries.split_at(request.n_entries as usize);
            entries = rest;
            request.decode(request_entries)
        })
    }

    /// Returns the node's current Raft state.
    pub(crate) fn raft_state(&self) -> RaftState {
        // SAFETY: See `Server`. The C function only reads. Its pointer is not `const` because the
        // library's getters take non-const pointers.
        unsafe { server_view(self.0.as_ptr()) }
    }

    /// The ID of the current leader, if this node knows it.
    pub(crate) fn leader(&self) -> Option<u64> {
        // SAFETY: See `Server`. The C function only reads the node's state.
        let id = unsafe { server_leader(self.0.as_ptr()) };
        (id != 0).then_some(id)
    }

    /// Returns the entry at `index`, which must be in the log.
    pub(crate) fn entry(&self, index: u64) -> Entry {
        // SAFETY: See `Server`.
        unsafe { server_entry(self.0.as_ptr(), index) }
    }

    /// Replication progress of `peer`; `None` if this node is not the leader or is `peer` itself.
    pub(crate) fn progress(&self, peer: u64) -> Option<Progress> {
        // SAFETY: See `Server`.
        let progress = unsafe { server_progress(self.0.as_ptr(), peer) };
        (progress.is_known != 0).then_some(progress)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // SAFETY: The pointer is valid, and is never used again after `drop`.
        unsafe { server_crash(self.0.as_ptr()) }
    }
}

impl RawRequest {
    fn decode<'a>(&'a self, entries: &'a [Entry]) -> Request<'a> {
        match self.kind {
            1 => Request::SetTerm(self.value),
            2 => Request::SetVote(self.value),
            3 => Request::Send(self.value, &self.message, entries),
            4 => Request::Append(self.value, entries),
            5 => Request::Truncate(self.value),
            6 => Request::Apply(self.value, self.command),
            7 => Request::Snapshot(self.value, self.command),
            8 => Request::InstallSnapshot(self.value, self.command, self.message.state),
            9 => Request::RestoreSnapshot,
            10 => Request::Reply(self.value, self.command),
            kind => unreachable!("server.h has no request {kind}"),
        }
    }
}

/// Views a C array as a slice. The pointer may be null if the array is empty.
///
/// # Safety
///
/// `pointer` points to `len` items that do not change during `'a`, or `len` is 0.
unsafe fn slice_from_c<'a, T>(pointer: *const T, len: usize) -> &'a [T] {
    if len == 0 {
        return &[];
    }
    // SAFETY: The caller guarantees that `pointer` points to `len` items that do not change.
    unsafe { slice::from_raw_parts(pointer, len) }
}
