//! Lets several runs share a thread, for a system that spends its time waiting for another process.

/// A closure that performs one run, on a runner of its own.
pub type Task = Box<dyn FnOnce()>;

/// A system that can wait for several runs at once.
pub trait Interleaver {
    /// The number of slots in a session.
    fn limit(&self) -> usize;

    /// Opens a session on this thread.
    fn open(&self) -> Box<dyn Session>;
}

/// Switches between tasks whenever one of them has to wait for the system. Between calls, the thread may perform
/// other runs, which the tasks do not affect. Dropping a session abandons its tasks.
pub trait Session {
    /// Starts a task in a free slot.
    fn start(&mut self, slot: usize, task: Task);

    /// Continues until a task has ended, and returns its slot. At least one task must be in progress.
    ///
    /// # Errors
    ///
    /// If the system has failed. All tasks have then ended, without valid results, and no more can be started.
    fn wait(&mut self) -> Result<usize, Failure>;
}

/// Why a session has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Failure {
    /// The system took longer for the steps of all runs than it may for one. It may only be slow.
    TimedOut,
    /// The system exited or broke the contract. The run in this slot was the first to end because of that.
    Broke(usize),
}
