//! Every measure that a scenario can request, and the results that [`Measure`] cannot name.
//!
//! [`Measure`] cannot get more variants, and the types that hold results by `Measure` cannot get more fields.
//! So one of their histograms carries all other results as its [`MeasureDetails`], which are merged whenever
//! it is. [`Measurements`] hides this from readers.

use crate::bytes::format_bytes;
use crate::model::bound::Bound;
use crate::model::capacity::CapacityMeasure;
use crate::model::measure::{Histogram, Measure, Unit};
use crate::text::format_duration;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use whitewater_check::types::Nanos;

/// A measure with one value per run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RunMeasure {
    /// The sum of the outages above the threshold.
    Downtime,
    /// The longest outage, however short.
    LongestOutage,
    /// The number of elections won after the first.
    LeaderChanges,
    /// The number of times that the highest term rose.
    Terms,
    /// The number of requests that had no answer in time.
    UnansweredRequests,
    /// The messages between nodes, divided by the requests.
    MessagesPerRequest,
    /// The number of leadership transfers that did not make their target the leader.
    FailedTransfers,
}

impl RunMeasure {
    /// All of them.
    pub const ALL: [Self; 7] = [
        Self::Downtime,
        Self::LongestOutage,
        Self::LeaderChanges,
        Self::Terms,
        Self::UnansweredRequests,
        Self::MessagesPerRequest,
        Self::FailedTransfers,
    ];
}

/// Any measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MeasureName {
    /// One with a single value per run.
    PerRun(RunMeasure),
    /// One of the public enum.
    Basic(Measure),
    /// The duration of each successful leadership transfer.
    TransferTime,
    /// One that needs `capacity`.
    Capacity(CapacityMeasure),
}

/// What a measure's values are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// Nanoseconds.
    Time,
    /// A rate per second.
    PerSecond,
    /// Bytes.
    Size,
    /// A number of events.
    Count,
    /// A quotient of two counts, in units of 1 / [`Quantity::RATIO_SCALE`].
    Ratio,
}

impl Quantity {
    /// The value that stands for a ratio of 1.
    pub const RATIO_SCALE: u64 = 1_000;
}

impl MeasureName {
    /// All measures, in the order in which reports list them.
    pub fn all() -> impl Iterator<Item = Self> {
        let per_run = RunMeasure::ALL.map(Self::PerRun).into_iter();
        per_run
            .chain(Measure::ALL.map(Self::Basic))
            .chain([Self::TransferTime])
            .chain(CapacityMeasure::ALL.map(Self::Capacity))
    }

    /// The measure with this name in scenario files.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::all().find(|measure| measure.name() == name)
    }

    /// The measure as the public enum names it, if it does.
    #[must_use]
    pub fn basic(self) -> Option<Measure> {
        if let Self::Basic(measure) = self { Some(measure) } else { None }
    }

    /// Returns true if a plan keeps the measure and its bounds in its `ClientSettings`.
    pub(crate) fn is_client_setting(self) -> bool {
        matches!(self, Self::PerRun(_) | Self::TransferTime)
    }

    pub(crate) fn of_capacity(self) -> Option<CapacityMeasure> {
        if let Self::Capacity(measure) = self { Some(measure) } else { None }
    }

    /// The name in scenario files.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::PerRun(RunMeasure::Downtime) => "downtime",
            Self::PerRun(RunMeasure::LongestOutage) => "longest_outage",
            Self::PerRun(RunMeasure::LeaderChanges) => "leader_changes",
            Self::PerRun(RunMeasure::Terms) => "terms",
            Self::PerRun(RunMeasure::UnansweredRequests) => "unanswered_requests",
            Self::PerRun(RunMeasure::MessagesPerRequest) => "messages_per_request",
            Self::PerRun(RunMeasure::FailedTransfers) => "failed_transfers",
            Self::TransferTime => "transfer_time",
            Self::Basic(measure) => measure.name(),
            Self::Capacity(measure) => measure.name(),
        }
    }

    /// A short definition.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::PerRun(RunMeasure::Downtime) => {
                "The sum of the outages longer than `outage_threshold`; one value per run."
            }
            Self::PerRun(RunMeasure::LongestOutage) => {
                "The longest period in which a client waited and no write was acknowledged; one value per run."
            }
            Self::PerRun(RunMeasure::LeaderChanges) => {
                "The number of elections won after the first, by any node; one value per run."
            }
            Self::PerRun(RunMeasure::Terms) => {
                "The number of times that the highest term of any node rose, with or without a winner; one value per run."
            }
            Self::PerRun(RunMeasure::UnansweredRequests) => {
                "The number of requests without a result within their client's `timeout`; one value per run."
            }
            Self::PerRun(RunMeasure::MessagesPerRequest) => {
                "All messages sent between nodes, divided by the clients' requests; one value per run."
            }
            Self::PerRun(RunMeasure::FailedTransfers) => {
                "The number of leadership transfers that did not elect their target; one value per run."
            }
            Self::TransferTime => {
                "Time from the request for a leadership transfer until it elects its target."
            }
            Self::Basic(measure) => measure.description(),
            Self::Capacity(measure) => measure.description(),
        }
    }

    /// What the values are.
    #[must_use]
    pub fn quantity(self) -> Quantity {
        match self {
            Self::PerRun(
                RunMeasure::LeaderChanges
                | RunMeasure::Terms
                | RunMeasure::UnansweredRequests
                | RunMeasure::FailedTransfers,
            ) => Quantity::Count,
            Self::PerRun(RunMeasure::MessagesPerRequest) => Quantity::Ratio,
            Self::Basic(measure) if measure.unit() == Unit::PerSecond => Quantity::PerSecond,
            Self::PerRun(RunMeasure::Downtime | RunMeasure::LongestOutage)
            | Self::Basic(_)
            | Self::TransferTime
            | Self::Capacity(CapacityMeasure::CatchUpTime) => Quantity::Time,
            Self::Capacity(CapacityMeasure::LinkBytes | CapacityMeasure::LinkQueue) => Quantity::Size,
        }
    }

    /// Formats a value with its unit.
    #[must_use]
    pub fn format_value(self, value: u64) -> String {
        match self.quantity() {
            Quantity::Time => format_duration(value),
            Quantity::PerSecond => format!("{value}/s"),
            Quantity::Size => format_bytes(value),
            Quantity::Count => value.to_string(),
            Quantity::Ratio => (value as f64 / Quantity::RATIO_SCALE as f64).to_string(),
        }
    }
}

impl fmt::Display for MeasureName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name().replace('_', " "))
    }
}

/// A bound on a percentile of a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MeasureBound {
    /// The measure.
    pub measure: MeasureName,
    /// The percentile.
    pub percent: u8,
    /// The limit.
    pub bound: Bound,
}

impl MeasureBound {
    /// Returns true for an upper bound on the max or a lower bound on the min. One value beyond it is a miss that no
    /// other run can undo.
    #[must_use]
    pub fn limits_every_value(self) -> bool {
        matches!((self.percent, self.bound), (100, Bound::AtMost(_)) | (0, Bound::AtLeast(_)))
    }

    /// What the bound limits.
    #[must_use]
    pub fn statistic(self) -> Statistic {
        let is_low_worse = matches!(self.bound, Bound::AtLeast(_));
        Statistic { measure: self.measure, percent: self.percent, is_low_worse }
    }
}

/// A percentile of a measure, by which runs can be ranked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Statistic {
    /// The measure.
    pub measure: MeasureName,
    /// The percentile.
    pub percent: u8,
    /// Whether the worst run has the lowest value, rather than the highest.
    pub is_low_worse: bool,
}

impl Statistic {
    /// The worst value of a measure: the lowest throughput, and the highest of any other.
    #[must_use]
    pub fn extreme_of(measure: MeasureName) -> Self {
        let is_low_worse = measure.quantity() == Quantity::PerSecond;
        Self { measure, percent: if is_low_worse { 0 } else { 100 }, is_low_worse }
    }

    /// The statistics that describe a measure in one run: its only value, or else its median and its max.
    pub fn per_seed(measure: MeasureName) -> impl Iterator<Item = Self> {
        let lower_percentiles: &[u8] = match measure {
            MeasureName::PerRun(_) | MeasureName::Basic(Measure::Throughput) => &[],
            // One slow request decides the max, and a fault that delays a fifth of them leaves the median alone.
            MeasureName::Basic(Measure::CommitLatency) => &[50, 90],
            MeasureName::Basic(_) | MeasureName::TransferTime | MeasureName::Capacity(_) => &[50],
        };
        let extreme = Self::extreme_of(measure);
        lower_percentiles.iter().map(move |&percent| Self { percent, ..extreme }).chain([extreme])
    }

    /// The name in JSON of one of [`Statistic::per_seed`], such as `terms` or `commit_latency_p50`.
    #[must_use]
    pub fn key(self) -> String {
        let name = self.measure.name();
        match self.percent {
            _ if Self::per_seed(self.measure).count() == 1 => name.to_owned(),
            100 => format!("{name}_max"),
            percent => format!("{name}_p{percent}"),
        }
    }

    /// The inverse of [`Statistic::key`].
    #[must_use]
    pub fn from_key(key: &str) -> Option<Self> {
        let measures = MeasureName::all().filter(|measure| key.starts_with(measure.name()));
        measures.flat_map(Self::per_seed).find(|statistic| statistic.key() == key)
    }
}

/// A run's value of a [`Statistic`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunValue {
    /// The value.
    pub value: u64,
    /// The run's seed.
    pub seed: u64,
}

/// A campaign keeps each run's values for so many seeds, so that its memory and its reports stay bounded.
const MAX_LISTED_SEEDS: usize = 1_000;

/// The results of one or more runs, apart from the histograms of each [`Measure`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MeasureDetails {
    /// The values of the other measures.
    pub histograms: BTreeMap<MeasureName, Histogram>,
    /// The bounds on them that apply to all runs together.
    pub bounds: Vec<MeasureBound>,
    /// The worst run by each measure's extreme, and by each bounded percentile.
    pub worst_runs: BTreeMap<Statistic, RunValue>,
    /// The values of [`Statistic::per_seed`] for the lowest seeds whose runs reached the end of `run_for`.
    pub per_seed: BTreeMap<u64, Vec<(Statistic, u64)>>,
    /// Whether a client of the workload sent a request. Otherwise the absence of outages means nothing.
    pub had_requests: bool,
    /// The longest wait for the first leader that was not measured.
    pub longest_start_up: Nanos,
    /// The number of runs that ended during an outage above the threshold.
    pub unfinished_outages: u64,
    /// Whether the histogram with these details exists only to carry them.
    pub has_own_histogram: bool,
}

impl MeasureDetails {
    pub(crate) fn merge(&mut self, other: &Self) {
        for (measure, histogram) in &other.histograms {
            self.histograms.entry(*measure).or_default().merge(histogram);
        }
        if self.bounds.is_empty() {
            self.bounds.clone_from(&other.bounds);
        }
        for (statistic, run) in &other.worst_runs {
            // Ties go to the lowest seed, so that the order of the runs does not matter.
            let badness = |run: &RunValue| {
                (if statistic.is_low_worse { u64::MAX - run.value } else { run.value }, Reverse(run.seed))
            };
            let worst = self.worst_runs.entry(*statistic).or_insert(*run);
            if badness(run) > badness(worst) {
                *worst = *run;
            }
        }
        for (seed, values) in &other.per_seed {
            self.per_seed.insert(*seed, values.clone());
            if self.per_seed.len() > MAX_LISTED_SEEDS {
                self.per_seed.pop_last();
            }
        }
        self.had_requests |= other.had_requests;
        self.longest_start_up = self.longest_start_up.max(other.longest_start_up);
        self.unfinished_outages += other.unfinished_outages;
        self.has_own_histogram |= other.has_own_histogram;
    }

    /// Stores the details with the histograms of a run or a summary.
    pub fn attach_to(mut self, histograms: &mut Vec<(Measure, Histogram)>) {
        self.has_own_histogram = histograms.is_empty();
        if self.has_own_histogram {
            histograms.push((Measure::Throughput, Histogram::default()));
        }
        // The same one in every run, in whichever order the histograms are listed.
        let carrier = histograms.iter_mut().min_by_key(|(measure, _)| *measure);
        carrier.expect("there is a histogram").1.details = Some(Box::new(self));
    }
}

/// A view of all that one or more runs measured.
#[derive(Clone, Debug)]
pub struct Measurements<'a> {
    /// The values of each requested measure.
    pub histograms: BTreeMap<MeasureName, &'a Histogram>,
    /// `None` if the results come from another runner, or from a release that kept no details.
    pub details: Option<&'a MeasureDetails>,
}

impl<'a> Measurements<'a> {
    /// Reads the `measures` of a summary.
    pub fn new(measures: impl IntoIterator<Item = (&'a Measure, &'a Histogram)>) -> Self {
        let mut view = Self { histograms: BTreeMap::new(), details: None };
        for (measure, histogram) in measures {
            if let Some(details) = histogram.details.as_deref() {
                view.details = Some(details);
                view.histograms.extend(details.histograms.iter().map(|(name, values)| (*name, values)));
                if details.has_own_histogram {
                    continue;
                }
            }
            view.histograms.insert(MeasureName::Basic(*measure), histogram);
        }
        view
    }

    /// Reads the `measures` of a verdict.
    #[must_use]
    pub fn of_run(measures: &'a [(Measure, Histogram)]) -> Self {
        Self::new(measures.iter().map(|(measure, histogram)| (measure, histogram)))
    }

    /// Returns true if `measure` lists the outages, clients sent requests, and there was no outage.
    #[must_use]
    pub fn is_free_of_outages(&self, measure: MeasureName) -> bool {
        measure == MeasureName::Basic(Measure::Unavailability)
            && self.histograms.get(&measure).is_some_and(|outages| outages.count() == 0)
            && self.details.is_none_or(|details| details.had_requests)
    }

    /// The run with the worst value of `statistic`.
    #[must_use]
    pub fn worst_run(&self, statistic: Statistic) -> Option<RunValue> {
        self.details?.worst_runs.get(&statistic).copied()
    }
}
