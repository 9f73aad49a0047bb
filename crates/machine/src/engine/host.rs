//! What the engine needs from outside. The engine itself uses no process, file or clock.

use crate::declarations::Declarations;
use crate::protocol::{Request, Response};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

/// This zone is behind UTC, so its date differs when a run starts. It also has summer time and a half hour.
pub const OTHER_TIME_ZONE: &str = "America/St_Johns";

const NO_RECORDER: &str = "the machine does not run in a process of its own";

/// Runs the replicas of one build of a machine, one at a time.
pub trait Host {
    /// What the machine declares about itself.
    fn declarations(&self) -> &Declarations;

    /// Passes a request to the current replica.
    ///
    /// # Errors
    ///
    /// If there is no valid response.
    fn call(&mut self, request: &Request<'_>) -> Result<Response, HostError>;

    /// Sets whether each replica gets a process of its own, and whether the machine's output is kept.
    fn configure(&mut self, _is_isolated: bool, _keeps_output: bool) {}

    /// Returns what the machine printed during the last call, if it is kept.
    fn take_output(&mut self) -> String {
        String::new()
    }

    /// Returns true if a replica can run in [`OTHER_TIME_ZONE`].
    fn has_other_zone(&self) -> bool {
        false
    }

    /// Chooses the process for the next start.
    ///
    /// # Errors
    ///
    /// Says why the replica cannot be recorded.
    fn place(&mut self, placement: Placement<'_>) -> Result<(), String> {
        if matches!(placement, Placement::Recorded { .. }) { Err(NO_RECORDER.to_owned()) } else { Ok(()) }
    }

    /// Makes a few writes of a recorded replica fail, or only one, after this many more have succeeded.
    fn fill_disk(&mut self, _good_writes: usize, _is_brief: bool) {}

    /// Replaces the files of a recorded replica with what its next process finds.
    ///
    /// # Errors
    ///
    /// Says why the recording cannot be trusted.
    fn end_recording(&mut self, _ending: Ending) -> Result<DiskReport, String> {
        Err(NO_RECORDER.to_owned())
    }

    /// Kills the current replica's process, which may hold locks after an error.
    fn end_process(&mut self) {}
}

/// The kind of process in which a replica starts.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Placement<'a> {
    /// Like the reference's.
    Plain,
    /// Like the reference's, but never the same.
    OtherProcess,
    /// One in [`OTHER_TIME_ZONE`].
    OtherZone,
    /// One whose operations on `dir` are recorded.
    Recorded { dir: &'a Path, is_first_start: bool },
}

/// How the process of a recorded replica ends.
#[derive(Clone, Copy, Debug)]
pub enum Ending {
    /// All its file operations have happened.
    Exit,
    /// It never got the call `stop`.
    Crash {
        /// Selects the last file operation of the call before that. With 0, that call has returned.
        point: u32,
        /// Selects the unsynced changes that are lost: 0 for none, 1 for all, 2 for the data but not the names, and
        /// other numbers at random.
        loss: u32,
    },
}

/// What has happened to the files of a recorded replica.
#[derive(Clone, Debug, Default)]
pub struct DiskReport {
    /// Whether the crash came before the last call returned.
    pub is_inside_call: bool,
    /// If so, the file operation that it followed.
    pub last_operation: String,
    /// Some of the operations whose changes are lost.
    pub lost_operations: Vec<String>,
    /// The first write that met a full disk, and the next few operations that changed something.
    pub from_failed_write: Vec<String>,
}

/// Why a call got no response.
#[derive(Clone, Debug)]
pub enum HostError {
    /// The call did not return within the time limit.
    Hang(String),
    /// The process exited.
    Exit(String),
    /// The response breaks the protocol.
    Protocol(String),
    /// The response exceeds a size limit.
    TooLarge(String),
    /// Testing cannot continue, for a reason that is not the machine's fault.
    Aborted(String),
}

/// The files of a durable replica, and real time. A crash image is a copy of the replica's folder that
/// holds what a killed process would have left.
#[expect(clippy::missing_errors_doc, reason = "each fails if the file system does")]
pub trait Sandbox {
    /// The replica's folder.
    fn replica_dir(&self) -> PathBuf;
    /// The path at which a crash image is created.
    fn image_dir(&self) -> PathBuf;
    /// Leaves an empty folder for the replica, and no crash image.
    fn reset(&mut self) -> io::Result<()>;
    /// Creates a crash image of the replica's folder.
    fn save_image(&mut self) -> io::Result<()>;
    /// Replaces the replica's folder with the crash image.
    fn load_image(&mut self) -> io::Result<()>;
    /// Returns true if the replica's folder is not empty.
    fn has_files(&self) -> bool;
    /// Waits for one real second.
    fn sleep(&mut self);
}

/// The sandbox for runs that need neither files nor real time.
#[derive(Debug)]
pub struct NoSandbox;

impl Sandbox for NoSandbox {
    fn replica_dir(&self) -> PathBuf {
        PathBuf::new()
    }

    fn image_dir(&self) -> PathBuf {
        PathBuf::new()
    }

    fn reset(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn save_image(&mut self) -> io::Result<()> {
        self.reset()
    }

    fn load_image(&mut self) -> io::Result<()> {
        self.reset()
    }

    fn has_files(&self) -> bool {
        false
    }

    fn sleep(&mut self) {}
}

/// Everything that a run uses.
pub struct Hosts<'a> {
    /// The build under test.
    pub new: &'a mut dyn Host,
    /// The build that it upgrades, if there is one.
    pub old: Option<&'a mut dyn Host>,
    /// The folders and the real clock, which both builds share.
    pub sandbox: &'a mut dyn Sandbox,
}

impl fmt::Debug for Hosts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hosts").field("new", self.new.declarations()).finish_non_exhaustive()
    }
}
