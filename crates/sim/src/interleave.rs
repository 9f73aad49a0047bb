//! Lets several runs share a thread, for a system that spends its time waiting for another process.

/// A closure that performs one run, on a runner of its own.
pub type Task = Box<dyn FnOnce()>;

/// Switches between several runs on one thread whenever one of them has to wait for the system.
pub trait Interleaver {
    /// The largest number of tasks that are in progress at a time. A further one starts when one has ended.
    fn limit(&self) -> usize;

    /// Completes the tasks, or returns false if their results are not valid and each must be repeated alone.
    fn interleave(&self, tasks: Vec<Task>) -> bool;
}
