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
    /// Returns `None` if the system has failed. The tasks in progress must then be repeated alone.
    fn wait(&mut self) -> Option<usize>;
}
