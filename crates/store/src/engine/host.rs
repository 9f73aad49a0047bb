//! What the engine needs from its surroundings: processes that run the store on real files.

use crate::disk::image::{Change, Image, Inode};
use crate::disk::timeline::Flush;
use crate::protocol::{Declarations, Loaded, Request};
use std::collections::BTreeSet;

/// The call that only starts writeback. It is recorded because stores mistake it for a sync.
pub const WRITEBACK_CALL: &str = "sync_file_range";

/// The second half of a write to a descriptor with `O_DSYNC` or `O_SYNC`.
pub const SYNCHRONOUS_WRITE_CALL: &str = "O_DSYNC";

const MAPPED_DETAILS: &str = " through mmap";

/// Runs the store under test.
#[allow(clippy::missing_errors_doc, reason = "see `Aborted`")]
pub trait Host {
    /// What the store has declared.
    fn declarations(&self) -> &Declarations;

    /// Sends requests to the store on a copy of `start` until one fails, and records its file operations.
    fn record(
        &mut self,
        start: &Image,
        requests: &[Request],
        fault: Option<Fault>,
        watches: &[Watch],
    ) -> Result<Recording, Aborted>;

    /// Copies `image` to a new folder, and has the store open it.
    fn open(&mut self, image: &Image) -> Result<Result<Loaded, StoreError>, Aborted>;

    /// Sends further requests to that store. Returns what the last `open` among them has loaded, or the
    /// position of the first request that failed.
    fn send(&mut self, requests: &[Request]) -> Result<Result<Loaded, (usize, StoreError)>, Aborted>;

    /// Makes the next `open` watch these files of its image.
    fn watch_files(&mut self, paths: Vec<String>);

    /// Those of the watched files that the store has not opened.
    fn unopened_files(&mut self) -> Vec<String>;

    /// Makes the next `open` use a new process.
    fn restart(&mut self);
}

/// Mapped pages that the recorder compares after every instruction of one request.
#[derive(Clone, Debug)]
pub struct Watch {
    /// The position of the request.
    pub request: usize,
    /// The files and the page numbers.
    pub pages: Vec<(Inode, u64)>,
}

/// Why a run can have no result, such as a store that the recorder cannot observe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aborted(pub String);

/// How a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreError {
    /// How the failure showed.
    pub kind: ErrorKind,
    /// The store's message, or a description of its exit or hang.
    pub message: String,
}

/// How a failed request showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The response had an error.
    Reported,
    /// The program exited.
    Exit,
    /// The program did not respond in time.
    Hang,
    /// The response was invalid.
    Protocol,
    /// The response to `read` had other entries than were written.
    WrongRead,
}

/// A failure of one system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The sync with this number, from 0, returns `EIO`. If it is a folder's, so do all later ones.
    FailedSync(usize),
    /// From the call with this number among those that need space, they return `ENOSPC`. If the first is a
    /// write that crosses a page boundary, it is cut short there.
    FullDisk(usize),
    /// The same, but only one call returns `ENOSPC`. A later error then cannot make up for one that is ignored.
    BriefFullDisk(usize),
    /// The rename or link with this number returns `ENOSPC`, as it does if its folder cannot grow.
    FailedRename(usize),
}

/// What happened in one life of the store.
#[derive(Clone, Debug, Default)]
pub struct Recording {
    /// The file operations and the responses without an error, in order.
    pub events: Vec<Event>,
    /// What `open` has loaded.
    pub loaded: Option<Loaded>,
    /// What each later `open` has loaded.
    pub reloaded: Vec<Loaded>,
    /// The positions of the requests that were repeated after an injected error.
    pub retried: Vec<usize>,
    /// How the request after the last response failed.
    pub error: Option<StoreError>,
    /// The number of calls that [`Fault::FailedSync`] can hit.
    pub sync_count: usize,
    /// The number of calls that [`Fault::FullDisk`] can hit.
    pub allocation_count: usize,
    /// The number of calls that [`Fault::FailedRename`] can hit.
    pub rename_count: usize,
    /// Each change of the offset up to which a file has reserved space, after the number of events before it.
    pub reservations: Vec<(usize, Inode, u64)>,
    /// The features that the store asked for, and that the recorder reported as unsupported.
    pub denied: BTreeSet<&'static str>,
    /// The number of instructions that ran under a [`Watch`].
    pub stepped_instructions: u64,
}

/// One entry of a recording.
#[derive(Clone, Debug)]
pub enum Event {
    /// The store changed or synced its files.
    Operation(Operation),
    /// The store answered a request.
    Response,
}

/// One system call, or the changes that a store made through a mapping since the previous call.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The name of the call, such as `write` or `rename`.
    pub call: &'static str,
    /// The file or folder that it concerns.
    pub inode: Option<Inode>,
    /// Its path, relative to the store's folder.
    pub path: String,
    /// What follows the path in a description, such as `, 16 bytes at 0`.
    pub details: String,
    /// What it changed.
    pub changes: Vec<Change>,
    /// What it made durable.
    pub flush: Option<Flush>,
    /// The injected error, such as `EIO`.
    pub injected: Option<&'static str>,
}

impl Operation {
    /// An operation that has no effect yet.
    #[must_use]
    pub fn new(call: &'static str, inode: Option<Inode>, path: String) -> Self {
        Self { call, inode, path, details: String::new(), changes: Vec::new(), flush: None, injected: None }
    }

    /// The changes that a store has made through a mapping.
    #[must_use]
    pub fn mapped_write(inode: Inode, path: String, changes: Vec<Change>) -> Self {
        Self { details: MAPPED_DETAILS.to_owned(), changes, ..Self::new("write", Some(inode), path) }
    }

    pub(crate) fn is_mapped_write(&self) -> bool {
        self.details == MAPPED_DETAILS
    }
}
