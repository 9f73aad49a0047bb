//! Lets several runs share a thread, for a system that spends its time waiting for another process.

/// A closure that performs one simulation run, using its own `Runner`.
pub type RunTask = Box<dyn FnOnce()>;

/// A system under test that can have several runs in progress on one thread.
pub trait Interleaver {
    /// The maximum number of runs that may share one thread. Each run occupies one numbered slot.
    fn limit(&self) -> usize;

    /// Creates an empty set of runs that will share the calling thread.
    fn open(&self) -> Box<dyn Session>;
}

/// A set of runs (tasks) that share a thread. The session switches to another task whenever a task
/// has to wait for the system under test. Between calls, the thread may perform unrelated runs,
/// which the tasks do not affect. Dropping a session abandons its tasks.
pub trait Session {
    /// Starts a task in a free slot.
    fn start(&mut self, slot: usize, task: RunTask);

    /// Runs tasks until one finishes, and returns the slot of the finished task. At least one task must
    /// be in progress.
    ///
    /// # Errors
    ///
    /// If the system has failed. All tasks have then ended, without valid results, and no more can be started.
    fn wait(&mut self) -> Result<usize, SessionFailure>;

    /// Ends the process that the tasks have used, so that the next task starts a new one. No task may be in progress.
    fn end_process(&mut self);
}

/// Why a session has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SessionFailure {
    /// The system under test took longer for the pending steps of all runs together than the timeout
    /// for a single step. The system is not necessarily hung: it may just be slow.
    TimedOut,
    /// The system under test exited or violated the simulator contract. Holds the slot of the first run
    /// that the failure ended.
    Broke(usize),
}
