//! Records file operations with ptrace, which sees every language and needs no privileges for a child process.
//!
//! The recorder attaches after the program has started, and copies no data from its memory. After each system call
//! that can change a file, it reads the result from the file itself. At the end it compares the folder with what
//! it has recorded, so that a change that it missed stops the test.
//!
//! | module | job |
//! |---|---|
//! | `tracer` | the thread that stops and resumes the program's threads |
//! | `registers`, `calls` | the system call at which a thread has stopped, and its meaning |
//! | `procfs` | a thread's descriptors and mappings, and the program's threads |
//! | `session` | turning calls into operations, and injecting errors |
//! | `patch` | changing a call before it runs |
//! | `mappings` | writes that need no call |
//! | `mirror` | the recorder's copy of the folder |
//! | `opens`, `reservations` | saving work in a program that is not traced |
//! | `raw` | the calls that need unsafe code |

mod calls;
mod mappings;
mod mirror;
mod opens;
mod patch;
mod procfs;
mod raw;
mod registers;
mod reservations;
mod session;
mod tracer;

pub use self::opens::OpenWatcher;
pub use self::reservations::without_reservations;

use self::session::Session;
use self::tracer::{Shared, Tracer};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use whitewater_store::internal::{Fault, Image, Inode, Recording};

pub const CAN_RECORD: bool = true;

const WANTED_DESCRIPTORS: u64 = 1 << 16;

/// Traces the descendants of one process. Dropping it kills them.
pub struct Recorder {
    shared: Arc<Shared>,
    /// The identity of the pipe on which the program responds.
    output_pipe: procfs::FileId,
    thread: Option<JoinHandle<()>>,
}

impl Recorder {
    /// Attaches to the descendants of the process `parent_id`, which share its standard output.
    pub fn attach(parent_id: u32) -> Result<Self, String> {
        // The mirror keeps every file open, and a long log can have thousands.
        if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
            _ = setrlimit(Resource::RLIMIT_NOFILE, soft.max(WANTED_DESCRIPTORS).min(hard), hard);
        }
        let parent = Pid::from_raw(parent_id as i32);
        let output =
            procfs::descriptor_metadata(parent, 1).map_err(|error| format!("cannot read /proc: {error}"))?;
        let (shared, (sender, receiver)) = (Arc::<Shared>::default(), mpsc::channel());
        let mut tracer = Tracer::new(Arc::clone(&shared));
        // Only the thread that attaches may control the traced threads.
        let trace = move || {
            _ = sender.send(tracer.attach(parent));
            tracer.run();
        };
        let thread = thread::Builder::new().spawn(trace).map_err(|error| error.to_string())?;
        let recorder = Self { shared, output_pipe: procfs::file_id(&output), thread: Some(thread) };
        receiver.recv().map_err(|error| error.to_string())?.map(|()| recorder)
    }

    /// Starts to record the folder `root`, which has the content `image`.
    pub fn begin(&self, root: &Path, image: &Image, fault: Option<Fault>) -> Result<(), String> {
        let session = Session::new(root, image, fault, self.output_pipe).map_err(|refusal| refusal.0)?;
        self.shared.lock().session = Some(session);
        Ok(())
    }

    /// Compares these mapped pages after every instruction, up to a limit. An empty list ends that.
    pub fn watch(&self, pages: &[(Inode, u64)]) {
        self.shared.lock().session.iter_mut().for_each(|session| session.watch(pages));
    }

    /// Makes the syncs of background threads slow, so that later writes can overlap them.
    pub fn delay_syncs(&self, is_enabled: bool) {
        self.shared.lock().delays_syncs = is_enabled;
    }

    /// Fills the disk after this many more writes. Overwrites fail too, as they can on a copy-on-write file system.
    pub fn fill_disk(&self, good_writes: usize, is_brief: bool) {
        self.shared.lock().session.iter_mut().for_each(|session| session.fill_disk(good_writes, is_brief));
    }

    /// Records that the program's last output was a response.
    pub fn note_response(&self) {
        self.shared.lock().session.iter_mut().for_each(Session::note_response);
    }

    /// Returns the recording, or why it cannot be trusted. `has_closed` is false if a request failed.
    pub fn finish(&self, has_closed: bool) -> Result<Recording, String> {
        let mut state = self.shared.lock_between_calls();
        let session = state.session.take().ok_or("nothing was recorded")?;
        state.refusal.clone().map_or(Ok(()), Err)?;
        session.finish(has_closed).map_err(|refusal| refusal.0)
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.is_ending = true;
        // A descendant may have left the process group that is killed with the program.
        state.threads.iter().for_each(|thread| _ = kill(*thread, Signal::SIGKILL));
        drop(state);
        self.thread.take().into_iter().for_each(|thread| _ = thread.join());
    }
}
