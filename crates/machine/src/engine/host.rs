//! What the engine needs from outside. The engine itself uses no process, file or clock.

use crate::protocol::{Declarations, Request, Response};
use std::fmt;
use std::io;
use std::path::PathBuf;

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
