//! Supervises a running campaign: enforces its time limit, shows progress and detects hung threads.

use crate::output::progress::CampaignProgress;
use crate::timeouts::Timeouts;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz::{Fuzz, Results, WorkerStatus};
use whitewater_systems::program;

/// How often the watchdog polls the running campaign.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often a running campaign saves its partial results for `--resume`.
pub(super) const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(20);

/// Replaces `CHECKPOINT_INTERVAL` for an external program. A checkpoint waits for the longest of its interleaved runs and
/// restarts its processes, which loses the work of a JIT compiler.
const PROGRAM_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(120);

/// Callbacks that the watchdog invokes while a campaign runs.
pub(crate) trait WatchdogHooks {
    /// Called each time the watchdog polls the campaign, and once more when the campaign ends.
    fn on_tick(&mut self, _progress: &mut CampaignProgress) {}

    /// Called when every worker has ended, whether or not the campaign was interrupted.
    fn on_end(&mut self, _campaign: &Fuzz) {}

    /// Called at each checkpoint interval, while the workers are paused.
    fn on_checkpoint(&mut self, _campaign: &Fuzz) {}
}

/// Callers that need no callbacks pass `()`.
impl WatchdogHooks for () {}

/// Waits for a campaign to end. Returns the results and the status of each hung worker.
pub(crate) fn supervise(
    mut campaign: Fuzz,
    stop_flag: &AtomicBool,
    deadline: Option<Instant>,
    mut progress: CampaignProgress,
    hooks: &mut impl WatchdogHooks,
) -> (Results, Vec<WorkerStatus>) {
    let mut detector = HangDetector::default();
    let mut hung_workers = Vec::new();
    let checkpoint_interval =
        if program::is_registered() { PROGRAM_CHECKPOINT_INTERVAL } else { CHECKPOINT_INTERVAL };
    let (mut last_checkpoint, mut is_stopping) = (Instant::now(), false);
    loop {
        let mut is_pausing = false;
        while !campaign.is_finished() {
            thread::park_timeout(POLL_INTERVAL);
            let now = Instant::now();
            is_stopping |= deadline.is_some_and(|deadline| now >= deadline);
            if stop_flag.load(Ordering::Relaxed) {
                is_stopping = true;
                campaign.cancel();
            }
            hooks.on_tick(&mut progress);
            progress.update(&campaign.progress(), campaign.work(), now);
            let statuses = campaign.worker_statuses();
            hung_workers = detector.hung_workers(&statuses, now);
            // A suspected hang only pauses the campaign. If the slow step does return, the remaining seeds
            // must still run.
            is_pausing |=
                !hung_workers.is_empty() || now.duration_since(last_checkpoint) >= checkpoint_interval;
            if is_stopping || is_pausing {
                campaign.stop();
            }
            if !hung_workers.is_empty() && statuses.iter().flatten().count() == hung_workers.len() {
                break;
            }
        }
        if is_stopping || !is_pausing || !campaign.is_finished() {
            break;
        }
        hooks.on_checkpoint(&campaign);
        campaign.restart_workers();
        last_checkpoint = Instant::now();
    }
    hooks.on_tick(&mut progress);
    drop(progress);
    let is_finished = campaign.is_finished();
    if is_finished {
        hooks.on_end(&campaign);
    }
    (campaign.results(), if is_finished { Vec::new() } else { hung_workers })
}

/// Detects hung workers by tracking when each worker thread last made progress.
#[derive(Debug, Default)]
struct HangDetector {
    last_progress: Vec<(Option<WorkerStatus>, Instant)>,
}

impl HangDetector {
    /// Records the workers' statuses, and returns those that have made no progress within the timeout.
    fn hung_workers(&mut self, statuses: &[Option<WorkerStatus>], now: Instant) -> Vec<WorkerStatus> {
        self.last_progress.resize(statuses.len(), (None, now));
        for (last_seen, status) in self.last_progress.iter_mut().zip(statuses) {
            if last_seen.0 != *status {
                *last_seen = (*status, now);
            }
        }
        let timeout = Timeouts::current().watchdog_timeout(program::is_registered());
        let stalled_workers = self
            .last_progress
            .iter()
            .filter(|(_, last_progress_time)| now.duration_since(*last_progress_time) >= timeout);
        stalled_workers.filter_map(|(status, _)| *status).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worker_counts_as_hung_after_the_configured_step_timeout() {
        let (start, step_timeout) = (Instant::now(), Duration::from_secs(600));
        let timeouts = Timeouts { start_timeout: Some(step_timeout * 100), step_timeout: Some(step_timeout) };
        let (mut detector, statuses) =
            (HangDetector::default(), [Some(WorkerStatus { job: 0, seed: 7, pulse: (1, 1) })]);
        timeouts.set_for_thread();
        let hung_counts = [start, start + step_timeout - POLL_INTERVAL, start + step_timeout]
            .map(|now| detector.hung_workers(&statuses, now).len());
        Timeouts::default().set_for_thread();
        assert_eq!(hung_counts, [0, 0, 1]);
        assert!(
            timeouts.watchdog_timeout(true) > step_timeout * (100 + 64),
            "a program and all its nodes can start"
        );
    }

    #[test]
    fn only_workers_without_progress_are_reported_as_hung() {
        let status = |event_count| Some(WorkerStatus { job: 0, seed: 7, pulse: (3, event_count) });
        let start = Instant::now();
        let time_after_seconds = |seconds| start + Duration::from_secs(seconds);
        let mut detector = HangDetector::default();
        assert_eq!(detector.hung_workers(&[status(1), status(1), None], time_after_seconds(0)), []);
        assert_eq!(detector.hung_workers(&[status(2), status(1), None], time_after_seconds(9)), []);
        assert_eq!(
            detector.hung_workers(&[status(2), status(1), None], time_after_seconds(10)),
            [status(1).unwrap()]
        );
        assert_eq!(
            detector.hung_workers(&[status(2), status(2), None], time_after_seconds(19)),
            [status(2).unwrap()]
        );
        assert_eq!(detector.hung_workers(&[status(3), status(2), None], time_after_seconds(20)), []);
    }
}
