//! Partial writes in the model cluster: a follower crashes in the middle of replacing its log.

use crate::cluster::{ModelCluster, common_prefix_len};
use crate::history::Event;

impl ModelCluster {
    /// Decides at random whether to persist only some of the steps that make node `n`'s disk match its
    /// log, and crash the node. Returns true if so. A write that needs a snapshot is not interrupted.
    pub(super) fn maybe_interrupt_log_write(&mut self, n: usize, random_choice: usize) -> bool {
        if !self.has_partial_writes || !random_choice.is_multiple_of(3) {
            return false;
        }
        let node = &mut self.nodes[n];
        let prefix_len = common_prefix_len(&node.state.log, &node.disk_log);
        let truncated_count = node.disk_log.len() - prefix_len;
        let step_count = truncated_count + node.state.log.len() - prefix_len;
        if step_count < 2 || prefix_len < node.state.snapshot_index {
            return false;
        }
        let finished_count = 1 + random_choice / 3 % (step_count - 1);
        let kept_len = node.disk_log.len() - finished_count.min(truncated_count);
        let entries = node.state.log[prefix_len..][..finished_count.saturating_sub(truncated_count)].to_vec();
        node.disk_log.truncate(kept_len);
        node.disk_log.extend(&entries);
        self.history.push(Event::LogPersisted { node: n, first_index: kept_len + 1, entries });
        self.crash(n);
        true
    }
}
