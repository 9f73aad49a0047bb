//! One server of the library behind a safe interface. All unsafe code of this package is in this file.
//!
//! Terms, indexes and server IDs are the library's here. `server.h` says what the functions and the fields mean, and has
//! the same declarations in C.

use std::ptr::{self, NonNull};
use std::slice;

/// What the library may ask of its environment while it handles an event.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) clock_ms: u64,
    pub(crate) election_timeout_ms: u64,
}

/// An entry of a log.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) kind: u64,
    pub(crate) command: u64,
}

/// A message without its entries.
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

/// What the library needs to start a server.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setup {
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

/// The state of a server.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct View {
    pub(crate) state: u64,
    pub(crate) term: u64,
    pub(crate) commit_index: u64,
    pub(crate) last_applied: u64,
    pub(crate) last_index: u64,
    pub(crate) snapshot_index: u64,
    pub(crate) snapshot_term: u64,
}

/// What a leader knows about another server.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    is_known: u64,
    pub(crate) match_index: u64,
    pub(crate) next_index: u64,
}

/// `enum request_kind` and its fields.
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

/// `struct server`, whose fields only C knows.
#[repr(C)]
struct RawServer {
    _fields: [u8; 0],
}

unsafe extern "C" {
    fn server_start(setup: *const Setup, log: *const Entry, n: usize, now: Moment) -> *mut RawServer;
    fn server_crash(server: *mut RawServer);
    fn server_tick(server: *mut RawServer, now: Moment);
    fn server_time_out(server: *mut RawServer, now: Moment);
    fn server_receive(
        server: *mut RawServer,
        from: u64,
        message: *const Header,
        entries: *const Entry,
        n: usize,
        now: Moment,
    );
    fn server_stored(server: *mut RawServer, now: Moment);
    fn server_ask(server: *mut RawServer, command: u64, now: Moment) -> i32;
    fn server_requests(server: *const RawServer) -> RawRequests;
    fn server_view(server: *mut RawServer) -> View;
    fn server_leader(server: *mut RawServer) -> u64;
    fn server_entry(server: *const RawServer, index: u64) -> Entry;
    fn server_progress(server: *const RawServer, peer: u64) -> Progress;
}

/// Something that the library asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    /// Makes a new term durable, without a vote.
    SetTerm(u64),
    /// Makes the vote for this server durable.
    SetVote(u64),
    /// Sends a message to a server.
    Send(u64, &'a Header, &'a [Entry]),
    /// Writes entries from an index on. [`Server::stored`] reports that they are durable.
    Append(u64, &'a [Entry]),
    /// Deletes the log from an index on.
    Truncate(u64),
    /// Applies a command at an index.
    Apply(u64, u64),
    /// Captures the state, and writes a snapshot up to an index, of a term. The entries after it stay.
    Snapshot(u64, u64),
    /// Writes the snapshot up to an index, of a term, that has arrived with the state of this name. No entry stays.
    Install(u64, u64, u64),
    /// Puts the state machine into the state of the last snapshot.
    Restore,
    /// Tells the client that its command is done, at an index.
    Answer(u64, u64),
}

/// A running server. Dropping it is a crash: nothing is closed, written or called back.
///
/// Why the calls of C are sound: the pointer comes from `server_start`, and is valid until `drop`. A call that changes the
/// server takes `&mut self`, so nothing else uses it meanwhile. C copies what it is given, and stops the program if an
/// index or an ID is out of range.
#[derive(Debug)]
pub(crate) struct Server(NonNull<RawServer>);

impl Server {
    /// Starts a server with what its disk holds. The configuration is not in `log`.
    pub(crate) fn start(setup: &Setup, log: &[Entry], now: Moment) -> Self {
        // SAFETY: Both pointers are valid during the call, and C does not keep them.
        let server = unsafe { server_start(ptr::from_ref(setup), log.as_ptr(), log.len(), now) };
        Self(NonNull::new(server).expect("C stops the program if there is no memory"))
    }

    /// Time has passed.
    pub(crate) fn tick(&mut self, now: Moment) {
        // SAFETY: See `Server`.
        unsafe { server_tick(self.0.as_ptr(), now) }
    }

    /// The election timer runs out, whenever it was set.
    pub(crate) fn time_out(&mut self, now: Moment) {
        // SAFETY: See `Server`.
        unsafe { server_time_out(self.0.as_ptr(), now) }
    }

    /// A message has arrived.
    pub(crate) fn receive(&mut self, from: u64, header: &Header, entries: &[Entry], now: Moment) {
        let header = ptr::from_ref(header);
        // SAFETY: See `Server`. The entries are as many as C is told.
        unsafe { server_receive(self.0.as_ptr(), from, header, entries.as_ptr(), entries.len(), now) }
    }

    /// The oldest append that was not reported yet is durable.
    pub(crate) fn stored(&mut self, now: Moment) {
        // SAFETY: See `Server`.
        unsafe { server_stored(self.0.as_ptr(), now) }
    }

    /// A client asks for a command. Returns false if the library refuses it.
    pub(crate) fn ask(&mut self, command: u64, now: Moment) -> bool {
        // SAFETY: See `Server`.
        let error = unsafe { server_ask(self.0.as_ptr(), command, now) };
        error == 0
    }

    /// What the library has asked for during the last event, in order.
    pub(crate) fn requests(&self) -> impl Iterator<Item = Request<'_>> {
        // SAFETY: See `Server`.
        let list = unsafe { server_requests(self.0.as_ptr()) };
        // SAFETY: The list has as many items as it says. They stay as they are until the next event, which takes
        // `&mut self` and so cannot happen while the iterator lives.
        let requests = unsafe { items(list.requests, list.n_requests) };
        // SAFETY: As for the requests.
        let mut entries = unsafe { items(list.entries, list.n_entries) };
        requests.iter().map(move |request| {
            let (own, later) = entries.split_at(request.n_entries as usize);
            entries = later;
            request.with(own)
        })
    }

    /// The state of the server.
    pub(crate) fn view(&self) -> View {
        // SAFETY: See `Server`. The function only reads; its argument is not `const` because the library's are not.
        unsafe { server_view(self.0.as_ptr()) }
    }

    /// The leader that the server knows.
    pub(crate) fn leader(&self) -> Option<u64> {
        // SAFETY: As in `view`.
        let id = unsafe { server_leader(self.0.as_ptr()) };
        (id != 0).then_some(id)
    }

    /// The entry at `index`, which the log must have.
    pub(crate) fn entry(&self, index: u64) -> Entry {
        // SAFETY: See `Server`.
        unsafe { server_entry(self.0.as_ptr(), index) }
    }

    /// What this server knows about another one; `None` if it does not lead, or is the other one itself.
    pub(crate) fn progress(&self, peer: u64) -> Option<Progress> {
        // SAFETY: See `Server`.
        let progress = unsafe { server_progress(self.0.as_ptr(), peer) };
        (progress.is_known != 0).then_some(progress)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // SAFETY: Nothing uses the pointer after this.
        unsafe { server_crash(self.0.as_ptr()) }
    }
}

impl RawRequest {
    fn with<'a>(&'a self, entries: &'a [Entry]) -> Request<'a> {
        match self.kind {
            1 => Request::SetTerm(self.value),
            2 => Request::SetVote(self.value),
            3 => Request::Send(self.value, &self.message, entries),
            4 => Request::Append(self.value, entries),
            5 => Request::Truncate(self.value),
            6 => Request::Apply(self.value, self.command),
            7 => Request::Snapshot(self.value, self.command),
            8 => Request::Install(self.value, self.command, self.message.state),
            9 => Request::Restore,
            10 => Request::Answer(self.value, self.command),
            kind => unreachable!("server.h has no request {kind}"),
        }
    }
}

/// An array of C as a slice. An empty one may be a null pointer.
///
/// # Safety
///
/// `first` points to `n` items that do not change during `'a`, or `n` is 0.
unsafe fn items<'a, T>(first: *const T, n: usize) -> &'a [T] {
    if n == 0 {
        return &[];
    }
    // SAFETY: The caller promises what the function asks for.
    unsafe { slice::from_raw_parts(first, n) }
}
