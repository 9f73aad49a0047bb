//! Validates individual values: durations and numbers in bounds, non-empty ranges, and
//! distributions.

use crate::duration::{DAY, DisplayDuration, DurationSpec};
use crate::file::distribution::DistributionSpec;
use crate::file::pasted::choice::Quantity;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampleable};
use crate::syntax::diagnostic::Severity;
use crate::syntax::path::JsonPath;
use crate::syntax::problem::Problem;
use crate::validate::Validator;
use std::ops::RangeInclusive;
use whitewater_check::types::Nanos;

impl Validator<'_> {
    pub(super) fn check_distribution(
        &mut self,
        path: &JsonPath<'_>,
        distribution: Option<&DistributionSpec>,
    ) {
        match distribution {
            None => {}
            Some(DistributionSpec::Constant(duration)) => self.check_duration(path, duration, 0..=DAY),
            Some(DistributionSpec::Uniform(low, high)) => {
                let path = path.field("uniform");
                self.check_duration(&path.item(0), low, 0..=DAY);
                self.check_duration(&path.item(1), high, 0..=DAY);
                self.check_bounds_ordered(&path, low, high);
            }
            Some(DistributionSpec::Histogram(spec)) => {
                let reading = spec.read(Quantity::of_field(path));
                let path = path.field("histogram");
                match reading {
                    Err(problem) if self.parsed_cleanly(&path) => self.report_problem(&path, problem.clone()),
                    Err(_) => {}
                    Ok(reading) => {
                        let range = self.byte_range_of(&path);
                        let warning = |text| Problem {
                            severity: Severity::Warning,
                            ..Problem::new(range.clone(), text)
                        };
                        self.problems.extend(reading.warnings.iter().map(warning));
                    }
                }
            }
            Some(DistributionSpec::ExponentialParams(params)) => {
                let path = path.field("exponential");
                self.require_object(&path);
                self.check_duration(&path.field("mean"), &params.mean, 0..=DAY);
            }
            Some(DistributionSpec::LognormalParams(params)) => {
                let path = path.field("lognormal");
                self.require_object(&path);
                self.check_duration(&path.field("median"), &params.median, 1..=DAY);
                self.check_duration(&path.field("p99"), &params.p99, 1..=DAY);
                if self.parsed_cleanly(&path.field("median")) && self.parsed_cleanly(&path.field("p99")) {
                    self.check_bounds_ordered(&path.field("p99"), &params.median, &params.p99);
                }
            }
        }
    }

    /// Reports an error if any seed can sample a `low` that is greater than `high`.
    pub(super) fn check_bounds_ordered(
        &mut self,
        path: &JsonPath<'_>,
        low: &MaybeRandom<DurationSpec>,
        high: &MaybeRandom<DurationSpec>,
    ) {
        if let (Some((_, low)), Some((high, _))) = (low.possible_range(), high.possible_range())
            && low > high
            && self.parsed_cleanly(path)
        {
            let message = format!(
                "the lower bound can be {}, which exceeds the upper bound {}",
                DisplayDuration(low),
                DisplayDuration(high)
            );
            self.report_problem(path, message);
        }
    }

    pub(crate) fn check_duration(
        &mut self,
        path: &JsonPath<'_>,
        value: &MaybeRandom<DurationSpec>,
        allowed_range: RangeInclusive<Nanos>,
    ) {
        let Some((low, high)) = self.checked_range(path, value) else {
            return;
        };
        let (min, max) = (*allowed_range.start(), *allowed_range.end());
        if low < min {
            self.report_problem(
                path,
                format!("expected at least {}, found {}", DisplayDuration(min), DisplayDuration(low)),
            );
        } else if high > max && max == self.min_run_duration {
            let message = format!(
                "{} is after the end of the run (`run_for` is {})",
                DisplayDuration(high),
                DisplayDuration(max)
            );
            self.report_problem(path, message);
        } else if high > max {
            self.report_problem(
                path,
                format!("expected at most {}, found {}", DisplayDuration(max), DisplayDuration(high)),
            );
        }
    }

    pub(super) fn check_integer(
        &mut self,
        path: &JsonPath<'_>,
        value: &MaybeRandom<u64>,
        allowed_range: RangeInclusive<u64>,
    ) {
        let Some((low, high)) = self.checked_range(path, value) else {
            return;
        };
        let found_value = if allowed_range.contains(&low) { high } else { low };
        if !allowed_range.contains(&found_value) {
            let message =
                format!("expected {} to {}, found {found_value}", allowed_range.start(), allowed_range.end());
            self.report_problem(path, message);
        }
    }

    /// Reports an error if any seed can sample a fraction above 0.9 for `value`.
    pub(super) fn check_fraction(&mut self, path: &JsonPath<'_>, value: Option<&MaybeRandom<Probability>>) {
        const MAX_FRACTION: Probability = Probability::from_per_billion(900_000_000);
        let max_value = value.and_then(|value| self.checked_range(path, value)).map_or(0, |(_, high)| high);
        if max_value > MAX_FRACTION.to_per_billion() {
            let found_value = Probability::from_per_billion(max_value);
            self.report_problem(path, format!("expected at most {MAX_FRACTION}, found {found_value}"));
        }
    }

    pub(crate) fn require_nonempty_range<T: Sampleable>(
        &mut self,
        path: &JsonPath<'_>,
        value: Option<&MaybeRandom<T>>,
    ) {
        if let Some(value) = value {
            self.checked_range(path, value);
        }
    }

    /// Returns the min and max possible value. Reports an error if no value is possible.
    pub(super) fn checked_range<T: Sampleable>(
        &mut self,
        path: &JsonPath<'_>,
        value: &MaybeRandom<T>,
    ) -> Option<(u64, u64)> {
        let range = value.possible_range();
        if range.is_none() && self.parsed_cleanly(path) {
            let message = match value {
                MaybeRandom::Between(low, high) => {
                    format!(
                        "empty range: {} is greater than {}",
                        low.to_scenario_text(),
                        high.to_scenario_text()
                    )
                }
                MaybeRandom::Constant(_) | MaybeRandom::OneOf(_) => "expected at least one value".to_owned(),
            };
            self.report_problem(path, message);
        }
        range
    }
}
