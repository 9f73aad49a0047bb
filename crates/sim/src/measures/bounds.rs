//! Compares a percentile of a measure with its bound, for one run or for many.

use crate::verdict::ExpectationResult;
use whitewater_scenario::measure::{Group, MeasureBound, Measurements};
use whitewater_scenario::plan::Bound;

/// Returns true if a measured value misses a bound that limits every value.
#[must_use]
pub fn has_value_beyond(bound: MeasureBound, measurements: &Measurements) -> bool {
    bound.limits_every_value()
        && measurements.histograms.get(&bound.measure).is_some_and(|histogram| histogram.count() > 0)
        && !check_measure_bound(bound, measurements, true).held
}

/// Evaluates a bound. It is missed if nothing was measured, so that it cannot pass vacuously.
#[must_use]
pub fn check_measure_bound(
    bound: MeasureBound,
    measurements: &Measurements,
    over_seeds: bool,
) -> ExpectationResult {
    let measure = bound.measure;
    let histogram = measurements.histograms.get(&measure).filter(|histogram| histogram.count() > 0);
    let (value, measured) = match histogram
        .and_then(|values| Some((values.quantile(bound.percent)?, values.count())))
    {
        Some((value, 1)) if measure.group() == Group::PerRun => (Some(value), measure.format_value(value)),
        Some((value, count)) => (Some(value), format!("{} (samples: {count})", measure.format_value(value))),
        None if measurements.is_free_of_outages(measure) => (Some(0), "no outage".to_owned()),
        None => (None, "no samples".to_owned()),
    };
    let held = value.is_some_and(|value| match bound.bound {
        Bound::AtMost(max) => value <= max,
        Bound::AtLeast(min) => value >= min,
    });
    let (Bound::AtMost(limit) | Bound::AtLeast(limit)) = bound.bound;
    // A miss can be smaller than the last digit.
    let measured =
        match value.filter(|value| !held && measure.format_value(*value) == measure.format_value(limit)) {
            Some(value) => format!("just {} {measured}", if value > limit { "over" } else { "under" }),
            None => measured,
        };
    ExpectationResult { over_seeds, ..ExpectationResult::new(bound, held, measured) }
}
