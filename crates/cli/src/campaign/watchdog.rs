//! Supervises a running campaign: enforces its time limit, shows progress and detects hung threads.

use crate::output::progress::CampaignProgress;
use crate::timeouts::Timeouts;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz::{Fuzz, Results, WorkerStatus};
use whitewater_systems::program;

/// How often the campaign is checked.
const TICK: Duration = Duration::from_millis(100);

/// The interval between checkpoints.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(20);

/// Callbacks that the watchdog invokes while a campaign runs.
pub(crate) trait WatchdogHooks {
    /// Called on every tick, and once at the end.
    fn on_tick(&mut self, _progress: &mut CampaignProgress) {}

    /// Called at each checkpoint interval with the results of a prefix of the seeds. Workers are paused meanwhile.
    fn on_checkpoint(&mut self, _partial: &Results) {}
}

/// No-op hooks.
impl WatchdogHooks for () {}

/// Waits for a campaign to end. Returns the results and the status of each hung worker.
pub(crate) fn supervise(
    mut fuzz: Fuzz,
    stop: &AtomicBool,
    deadline: Option<Instant>,
    mut progress: CampaignProgress,
    hooks: &mut impl WatchdogHooks,
) -> (Results, Vec<WorkerStatus>) {
    let mut detector = HangDetector::default();
    let mut hung = Vec::new();
    let (mut last_checkpoint, mut stopping) = (Instant::now(), false);
    loop {
        let mut paused = false;
        while !fuzz.is_finished() {
            thread::park_timeout(TICK);
            let now = Instant::now();
            stopping |= deadline.is_some_and(|deadline| now >= deadline);
            if stop.load(Ordering::Relaxed) {
                stopping = true;
                fuzz.cancel();
            }
            hooks.on_tick(&mut progress);
            progress.update(&fuzz.progress(), now);
            let statuses = fuzz.worker_statuses();
            hung = detector.hung_workers(&statuses, now);
            // A slow step only pauses the campaign: if it returns after all, the remaining seeds must still run.
            paused |= !hung.is_empty() || now.duration_since(last_checkpoint) >= CHECKPOINT_INTERVAL;
            if stopping || paused {
                fuzz.stop();
            }
            if !hung.is_empty() && statuses.iter().flatten().count() == hung.len() {
                break;
            }
        }
        if stopping || !paused || !fuzz.is_finished() {
            break;
        }
        hooks.on_checkpoint(&fuzz.partial_results());
        fuzz.restart_workers();
        last_checkpoint = Instant::now();
    }
    hooks.on_tick(&mut progress);
    drop(progress);
    let finished = fuzz.is_finished();
    (fuzz.results(), if finished { Vec::new() } else { hung })
}

/// When each thread last made progress.
#[derive(Debug, Default)]
struct HangDetector {
    last_change: Vec<(Option<WorkerStatus>, Instant)>,
}

impl HangDetector {
    /// Records the workers' statuses, and returns those that have made no progress within the timeout.
    fn hung_workers(&mut self, statuses: &[Option<WorkerStatus>], now: Instant) -> Vec<WorkerStatus> {
        self.last_change.resize(statuses.len(), (None, now));
        for (last, status) in self.last_change.iter_mut().zip(statuses) {
            if last.0 != *status {
                *last = (*status, now);
            }
        }
        let timeout = Timeouts::current().watchdog_timeout(program::is_registered());
        let stalled = self.last_change.iter().filter(|(_, since)| now.duration_since(*since) >= timeout);
        stalled.filter_map(|(status, _)| *status).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchdog_uses_the_configured_timeouts() {
        let (start, step) = (Instant::now(), Duration::from_secs(600));
        let timeouts = Timeouts { start_timeout: Some(step * 100), step_timeout: Some(step) };
        let (mut detector, statuses) =
            (HangDetector::default(), [Some(WorkerStatus { job: 0, seed: 7, pulse: (1, 1) })]);
        timeouts.make_current();
        let hung =
            [start, start + step - TICK, start + step].map(|now| detector.hung_workers(&statuses, now).len());
        Timeouts::default().make_current();
        assert_eq!(hung, [0, 0, 1]);
        assert!(timeouts.watchdog_timeout(true) > step * (100 + 64), "a program and all its nodes can start");
    }

    #[test]
    fn only_workers_without_progress_are_hung() {
        let status = |events| Some(WorkerStatus { job: 0, seed: 7, pulse: (3, events) });
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut detector = HangDetector::default();
        assert_eq!(detector.hung_workers(&[status(1), status(1), None], at(0)), []);
        assert_eq!(detector.hung_workers(&[status(2), status(1), None], at(9)), []);
        assert_eq!(detector.hung_workers(&[status(2), status(1), None], at(10)), [status(1).unwrap()]);
        assert_eq!(detector.hung_workers(&[status(2), status(2), None], at(19)), [status(2).unwrap()]);
        assert_eq!(detector.hung_workers(&[status(3), status(2), None], at(20)), []);
    }
}
