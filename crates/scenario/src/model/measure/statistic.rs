//! Percentiles of measures, and bounds on them.

use crate::model::bound::Bound;
use crate::model::measure::{Group, Measure, Quantity};

/// A bound on a percentile of a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MeasureBound {
    /// The measure.
    pub measure: Measure,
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
    pub measure: Measure,
    /// The percentile.
    pub percent: u8,
    /// Whether the worst run has the lowest value, rather than the highest.
    pub is_low_worse: bool,
}

impl Statistic {
    /// The worst value of a measure: the lowest throughput, and the highest of any other.
    #[must_use]
    pub fn extreme_of(measure: Measure) -> Self {
        let is_low_worse = measure.quantity() == Quantity::PerSecond;
        Self { measure, percent: if is_low_worse { 0 } else { 100 }, is_low_worse }
    }

    /// The statistics that describe a measure in one run: its only value, or else its median and its max.
    pub fn per_seed(measure: Measure) -> impl Iterator<Item = Self> {
        let lower_percentiles: &[u8] = if measure.group() == Group::PerRun || measure == Measure::Throughput {
            &[]
        } else if measure == Measure::CommitLatency {
            // One slow request decides the max, and a fault that delays a fifth of them leaves the median alone.
            &[50, 90]
        } else {
            &[50]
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
        let measures = Measure::ALL.into_iter().filter(|measure| key.starts_with(measure.name()));
        measures.flat_map(Self::per_seed).find(|statistic| statistic.key() == key)
    }
}
