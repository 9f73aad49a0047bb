//! Validates a scenario file's measures (recorded metrics) and expectations.

use crate::file::expect::{Expectation, MeasureBoundSpec};
use crate::file::random_value::MaybeRandom;
use crate::model::measure::Measure;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;

impl Validator<'_> {
    pub(super) fn check_measures(&mut self, measures: &[Measure], path: &JsonPath<'_>) {
        for (index, measure) in measures.iter().enumerate() {
            if measure.needs_capacity() {
                self.require_capacity(measure.name(), &path.item(index));
            }
            if measures[..index].contains(measure) {
                self.report_problem(&path.item(index), format!("`{}` is listed twice", measure.name()));
            }
        }
    }

    pub(super) fn check_expectation(&mut self, expectation: &Expectation, path: &JsonPath<'_>) {
        match expectation {
            Expectation::Violates(_) | Expectation::CommittedAtLeast(_) => {}
            Expectation::LeaderWithin(deadline) => {
                self.check_duration(
                    &path.field("leader_within"),
                    &MaybeRandom::Constant(*deadline),
                    1..=self.min_run_duration,
                );
            }
            Expectation::BeforeRecovery(condition) => {
                self.check_condition(&path.field("before_recovery"), condition)
            }
            Expectation::Finally(condition) => self.check_condition(&path.field("finally"), condition),
            Expectation::Sometimes(condition) => self.check_condition(&path.field("sometimes"), condition),
            Expectation::Never(condition) => self.check_condition(&path.field("never"), condition),
            Expectation::Always(condition) => self.check_condition(&path.field("always"), condition),
            Expectation::Eventually(condition) => {
                self.check_eventual_condition(&path.field("eventually"), condition)
            }
            Expectation::Measured(bound) => self.check_measure_bound(bound, &path.field("measured")),
        }
    }

    fn check_measure_bound(&mut self, bound: &MeasureBoundSpec, path: &JsonPath<'_>) {
        self.require_object(path);
        let MeasureBoundSpec { what: measure, percent, at_most: max_limit, at_least: min_limit } = bound;
        if !self.scenario.measure.contains(measure) && measure.needs_capacity() {
            self.require_capacity(measure.name(), &path.field("what"));
        }
        self.check_optional_integer(
            &path.field("percent"),
            percent.map(MaybeRandom::Constant).as_ref(),
            0,
            100,
        );
        let has_max = max_limit.is_some() || self.field_was_removed(path, "at_most");
        let has_min = min_limit.is_some() || self.field_was_removed(path, "at_least");
        if has_max && min_limit.is_some() {
            self.report_problem(&path.field("at_least"), "use `at_most` or `at_least`, not both".to_owned());
        } else if !has_max && !has_min {
            self.report_problem(path, "missing bound: expected `at_most` or `at_least`".to_owned());
        }
        for (field_name, limit) in [("at_most", max_limit), ("at_least", min_limit)] {
            // Which units are right is unknown if the measure's name was misspelled.
            if let Some(Err(message)) = limit.as_ref().map(|limit| limit.value_for(*measure))
                && self.parsed_cleanly(&path.field("what"))
            {
                self.report_problem(&path.field(field_name), message);
            }
        }
    }
}
