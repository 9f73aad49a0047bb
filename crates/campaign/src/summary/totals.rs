//! Counters and histograms over the runs of a scenario.

use whitewater_check::markers::Markers;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::Histogram;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};

/// Values that are added up over all runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// The number of runs.
    pub runs: u64,
    /// The number of simulation steps: events that a node handled.
    pub steps: u64,
    /// The number of events taken from the simulator's event queue.
    pub events: u64,
    /// Virtual time in nanoseconds.
    pub time: u64,
    /// The number of faults injected into the clusters.
    pub faults: u64,
    /// The number of faults of each kind, in the order of [`Family::ALL`].
    pub families: [u64; Family::COUNT],
    /// Client commands that were applied.
    pub commits: u64,
    /// The named protocol situations, tracked as test coverage, that at least one run reached.
    pub markers: Markers,
    /// The number of runs in which the cluster did not recover after the faults ended, although progress
    /// was possible.
    pub stalled: u64,
    /// The number of runs in which a permanent fault made recovery impossible. These runs do not fail.
    pub impossible: u64,
}

impl Totals {
    /// Adds other totals.
    pub fn merge(&mut self, other: &Self) {
        self.runs += other.runs;
        self.steps += other.steps;
        self.events += other.events;
        self.time = self.time.saturating_add(other.time);
        self.faults += other.faults;
        for (total, count) in self.families.iter_mut().zip(other.families) {
            *total += count;
        }
        self.commits += other.commits;
        self.markers.merge(&other.markers);
        self.stalled += other.stalled;
        self.impossible += other.impossible;
    }

    /// The number of faults of each kind, without the kinds that did not occur.
    pub fn faults_by_kind(&self) -> impl Iterator<Item = (Family, u64)> {
        Family::ALL.into_iter().zip(self.families).filter(|(_, count)| *count > 0)
    }

    pub(super) fn from_verdict(verdict: &Verdict) -> Self {
        Self {
            runs: 1,
            steps: u64::from(verdict.steps),
            events: verdict.events,
            time: verdict.time,
            faults: u64::from(verdict.faults),
            families: verdict.families.map(u64::from),
            commits: verdict.commits,
            markers: verdict.markers,
            stalled: u64::from(verdict.settling == RecoveryOutcome::Stalled),
            impossible: u64::from(verdict.settling == RecoveryOutcome::Impossible),
        }
    }
}

/// Histograms with one sample per run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PerRunHistograms {
    /// The number of simulation steps per run.
    pub steps: Histogram,
    /// The number of applied client commands per run.
    pub commits: Histogram,
}

impl PerRunHistograms {
    /// Adds a run.
    pub(super) fn add(&mut self, verdict: &Verdict) {
        self.steps.add(u64::from(verdict.steps));
        self.commits.add(verdict.commits);
    }

    /// Adds the runs of another summary.
    pub(super) fn merge(&mut self, other: &Self) {
        self.steps.merge(&other.steps);
        self.commits.merge(&other.commits);
    }
}
