//! The threads that run a node's background tasks. They reorder, delay and lose tasks, and read the clock too early.

use std::collections::VecDeque;
use std::time::Duration;
use whitewater_raft::service::{Task, TaskResult};
use whitewater_scenario::draws::mix;

#[derive(Debug, Default)]
pub(super) struct Workers {
    /// A node may stop if it keeps losing tasks, and the recovery check allows for no lasting fault.
    has_lost_task: bool,
}

impl Workers {
    /// Gives the oldest task its turn. If it finishes, returns the time that its worker has read, and its result.
    pub(super) fn run_next(
        &mut self,
        tasks: &mut VecDeque<Task>,
        now: Duration,
    ) -> Option<(Duration, TaskResult)> {
        let task = tasks.pop_front()?;
        match mix(now.as_nanos() as u64, 1) % 16 {
            fate @ 0..2 if !self.has_lost_task => {
                self.has_lost_task = true;
                drop((fate == 0).then(|| task.run()));
                None
            }
            2..5 => {
                tasks.push_back(task);
                None
            }
            5..8 => Some((now.saturating_sub(Duration::from_secs(1)), task.run())),
            _ => Some((now, task.run())),
        }
    }
}
