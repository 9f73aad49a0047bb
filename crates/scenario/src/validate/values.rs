//! Validates individual values: durations and numbers in bounds, non-empty ranges, and
//! distributions.

use crate::duration::{DAY, DisplayDuration, Time};
use crate::file::distribution::DistributionSpec;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampleable};
use crate::syntax::path::Path;
use crate::validate::Checker;
use std::ops::RangeInclusive;
use whitewater_check::types::Nanos;

impl Checker<'_> {
    pub(super) fn distribution(&mut self, path: &Path<'_>, distribution: Option<&DistributionSpec>) {
        match distribution {
            None => {}
            Some(DistributionSpec::Constant(time)) => self.time(path, time, 0..=DAY),
            Some(DistributionSpec::Uniform(low, high)) => {
                let path = path.field("uniform");
                self.time(&path.item(0), low, 0..=DAY);
                self.time(&path.item(1), high, 0..=DAY);
                self.check_ordered(&path, low, high);
            }
            Some(DistributionSpec::Exponential(params)) => {
                let path = path.field("exponential");
                self.check_object(&path);
                self.time(&path.field("mean"), &params.mean, 0..=DAY);
            }
            Some(DistributionSpec::Lognormal(params)) => {
                let path = path.field("lognormal");
                self.check_object(&path);
                self.time(&path.field("median"), &params.median, 1..=DAY);
                self.time(&path.field("p99"), &params.p99, 1..=DAY);
                if self.is_intact(&path.field("median")) && self.is_intact(&path.field("p99")) {
                    self.check_ordered(&path.field("p99"), &params.median, &params.p99);
                }
            }
        }
    }

    /// Requires `low` to be at most `high` for every possible sample.
    pub(super) fn check_ordered(
        &mut self,
        path: &Path<'_>,
        low: &MaybeRandom<Time>,
        high: &MaybeRandom<Time>,
    ) {
        if let (Some((_, low)), Some((high, _))) = (low.range(), high.range())
            && low > high
            && self.is_intact(path)
        {
            let message = format!(
                "the lower bound can be {}, which exceeds the upper bound {}",
                DisplayDuration(low),
                DisplayDuration(high)
            );
            self.report(path, message);
        }
    }

    pub(crate) fn time(
        &mut self,
        path: &Path<'_>,
        value: &MaybeRandom<Time>,
        allowed: RangeInclusive<Nanos>,
    ) {
        let Some((low, high)) = self.range(path, value) else {
            return;
        };
        let (min, max) = (*allowed.start(), *allowed.end());
        if low < min {
            self.report(
                path,
                format!("expected at least {}, found {}", DisplayDuration(min), DisplayDuration(low)),
            );
        } else if high > max && max == self.min_run_for {
            let message = format!(
                "{} is after the end of the run (`run_for` is {})",
                DisplayDuration(high),
                DisplayDuration(max)
            );
            self.report(path, message);
        } else if high > max {
            self.report(
                path,
                format!("expected at most {}, found {}", DisplayDuration(max), DisplayDuration(high)),
            );
        }
    }

    pub(super) fn check_count(
        &mut self,
        path: &Path<'_>,
        value: &MaybeRandom<u64>,
        allowed: RangeInclusive<u64>,
    ) {
        let Some((low, high)) = self.range(path, value) else {
            return;
        };
        let actual = if allowed.contains(&low) { high } else { low };
        if !allowed.contains(&actual) {
            let message = format!("expected {} to {}, found {actual}", allowed.start(), allowed.end());
            self.report(path, message);
        }
    }

    /// Requires a fraction to be at most 0.9.
    pub(super) fn check_fraction(&mut self, path: &Path<'_>, value: Option<&MaybeRandom<Probability>>) {
        const MAX_FRACTION: Probability = Probability::per_billion(900_000_000);
        let high = value.and_then(|value| self.range(path, value)).map_or(0, |(_, high)| high);
        if high > MAX_FRACTION.to_per_billion() {
            let actual = Probability::per_billion(high);
            self.report(path, format!("expected at most {MAX_FRACTION}, found {actual}"));
        }
    }

    pub(crate) fn check_optional<T: Sampleable>(&mut self, path: &Path<'_>, value: Option<&MaybeRandom<T>>) {
        if let Some(value) = value {
            self.range(path, value);
        }
    }

    /// Returns the min and max possible value. Reports an error if no value is possible.
    pub(super) fn range<T: Sampleable>(
        &mut self,
        path: &Path<'_>,
        value: &MaybeRandom<T>,
    ) -> Option<(u64, u64)> {
        let range = value.range();
        if range.is_none() && self.is_intact(path) {
            let message = match value {
                MaybeRandom::Between(low, high) => {
                    format!("empty range: {} is greater than {}", low.render(), high.render())
                }
                MaybeRandom::Plain(_) | MaybeRandom::OneOf(_) => "expected at least one value".to_owned(),
            };
            self.report(path, message);
        }
        range
    }
}
