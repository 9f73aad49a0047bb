//! A state machine that commits to the disk at intervals, and applies nothing meanwhile, as etcd's does.

use whitewater_check::types::Nanos;

/// A bbolt transaction syncs its data, and then the page that points to it.
const FSYNCS_PER_COMMIT: u32 = 2;

#[derive(Debug)]
pub(super) struct Backend {
    /// The time from the end of one commit to the next look for changes.
    interval: Nanos,
    /// When the latest commit ended, or will end.
    free_at: Nanos,
    /// When the next commit starts, if there are changes.
    next_commit: Option<Nanos>,
}

impl Backend {
    pub(super) fn new(interval: Nanos) -> Self {
        assert!(interval > 0, "a backend without an interval is off");
        Self { interval, free_at: 0, next_commit: None }
    }

    /// Returns when an entry that is handed over `now` is applied. `fsync_latency` gives the duration of an fsync from its start.
    pub(super) fn apply(&mut self, now: Nanos, fsync_latency: impl Fn(Nanos) -> Nanos) -> Nanos {
        // Only an apply can notice a commit, so a commit needs no event of its own.
        if let Some(start) = self.next_commit.take_if(|start| *start <= now) {
            self.free_at = (0..FSYNCS_PER_COMMIT).fold(start, |time, _| time + fsync_latency(time));
        }
        let applied_at = now.max(self.free_at);
        let intervals = (applied_at - self.free_at) / self.interval + 1;
        self.next_commit.get_or_insert(self.free_at + intervals * self.interval);
        applied_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apply_waits_for_the_commit_of_earlier_changes() {
        let mut backend = Backend::new(100);
        let applied_at = [30, 90, 150, 400, 950, 5_000].map(|now| backend.apply(now, |_| 400));
        // The commits run from 100 to 900, and from 1,000 to 1,800.
        assert_eq!(applied_at, [30, 90, 900, 900, 950, 5_000]);
    }
}
