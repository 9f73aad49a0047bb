//! Validates a file's measures and expectations.

use crate::file::expect::{Expectation, Limit, MeasureBound};
use crate::file::names::MeasureName;
use crate::file::random_value::MaybeRandom;
use crate::measure::Unit;
use crate::syntax::path::Path;
use crate::validate::Checker;

impl Checker<'_> {
    pub(super) fn measures(&mut self, measures: &[MeasureName], path: &Path<'_>) {
        for (index, measure) in measures.iter().enumerate() {
            if measures[..index].contains(measure) {
                self.report(&path.item(index), format!("`{}` is listed twice", measure.0.name()));
            }
        }
    }

    pub(super) fn check_expectation(&mut self, expect: &Expectation, path: &Path<'_>) {
        match expect {
            Expectation::Violates(_) | Expectation::CommittedAtLeast(_) => {}
            Expectation::LeaderWithin(time) => {
                self.time(&path.field("leader_within"), &MaybeRandom::Plain(*time), 1..=self.min_run_for);
            }
            Expectation::BeforeRecovery(condition) => {
                self.condition(&path.field("before_recovery"), condition)
            }
            Expectation::Finally(condition) => self.condition(&path.field("finally"), condition),
            Expectation::Sometimes(condition) => self.condition(&path.field("sometimes"), condition),
            Expectation::Never(condition) => self.condition(&path.field("never"), condition),
            Expectation::Measured(bound) => self.bound(bound, &path.field("measured")),
        }
    }

    fn bound(&mut self, bound: &MeasureBound, path: &Path<'_>) {
        self.check_object(path);
        let MeasureBound { what: measure, percent, at_most, at_least } = bound;
        if !self.scenario.measure.contains(measure) && self.field_is_intact(&Path::Root, "measure") {
            let message = format!("`{}` is not measured: add it to `measure`", measure.0.name());
            self.report(&path.field("what"), message);
        }
        self.check_count(&path.field("percent"), &MaybeRandom::Plain(*percent), 0..=100);
        let has_max = at_most.is_some() || self.field_was_removed(path, "at_most");
        let has_min = at_least.is_some() || self.field_was_removed(path, "at_least");
        if has_max && at_least.is_some() {
            self.report(&path.field("at_least"), "use `at_most` or `at_least`, not both".to_owned());
        } else if !has_max && !has_min {
            self.report(path, "missing bound: expected `at_most` or `at_least`".to_owned());
        }
        for (name, limit) in [("at_most", at_most), ("at_least", at_least)] {
            if let Some(limit) = limit {
                self.limit(&path.field(name), *measure, *limit, path);
            }
        }
    }

    fn limit(&mut self, path: &Path<'_>, measure: MeasureName, limit: Limit, bound_path: &Path<'_>) {
        if limit.matches_unit(measure.0) || !self.is_intact(&bound_path.field("what")) {
            return;
        }
        let name = measure.0.name();
        self.report(
            path,
            match measure.0.unit() {
                Unit::Nanoseconds => {
                    format!("`{name}` is a duration: expected a value such as \"150ms\"")
                }
                Unit::PerSecond => format!("`{name}` is a rate per second: expected a whole number"),
            },
        );
    }
}
