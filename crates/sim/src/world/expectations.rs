//! Evaluates each expectation at the end of a run.

pub use crate::verdict::{JUDGE_DECIDES, SETTLES, SETTLES_IF_IT_CAN};
pub use whitewater_scenario::text::format_duration;

use crate::replica::System;
use crate::verdict::ExpectationResult;
use crate::verdict::kind::ExpectationKind;
use crate::world::World;
use crate::world::failures::expects_violation;
use crate::world::watch::WatchedExpectation;
use whitewater_check::property::Property;
use whitewater_scenario::measure::{Histogram, Measure, Unit};
use whitewater_scenario::plan::{Bound, Expect, Quantifier};

#[doc(hidden)]
pub use crate::compat::expectations::*;

impl<S: System> World<S> {
    /// Evaluates the plan's expectations and the built-in ones: that every timeline action ran, if the
    /// run ended normally, and that the cluster recovered. `finally` is skipped if the cluster stalled.
    pub(crate) fn evaluate_expectations(&self, has_ended: bool) -> Vec<ExpectationResult> {
        let violated = self.violated_property();
        let stalled = self.stall_finding();
        let is_applicable = |expectation: &&WatchedExpectation| match expectation.quantifier {
            Quantifier::Finally => stalled.is_none() && has_ended,
            Quantifier::BeforeRecovery => expectation.before_recovery.is_some(),
            Quantifier::Sometimes | Quantifier::Never | _ => true,
        };
        let conditions = self.watch.expectations.iter().filter(is_applicable);
        let mut indexed: Vec<_> =
            conditions.map(|expectation| (expectation.index, self.condition_result(expectation))).collect();
        let others = self.plan.expect.iter().enumerate();
        indexed.extend(others.filter_map(|(index, expect)| Some((index, self.evaluate_metric(expect)?))));
        // Restore the scenario's order, which evaluating the two groups separately has lost.
        indexed.sort_by_key(|(index, _)| *index);
        let mut results: Vec<ExpectationResult> = indexed.into_iter().map(|(_, result)| result).collect();
        results.extend(self.skip_reason().map(|reason| ExpectationResult {
            held: true,
            ..unmet_builtin(ExpectationKind::RecoverySkipped, reason)
        }));
        let omitted = self.probes.omitted.map(str::to_owned);
        results.extend(omitted.map(|reason| ExpectationResult {
            held: true,
            ..unmet_builtin(ExpectationKind::ProbeOmitted, reason)
        }));
        // A violation ends the run early, so the timeline and recovery had no chance to complete.
        if violated.is_some() || expects_violation(&self.plan) {
            return results;
        }
        let unexecuted = self.timeline.describe_unexecuted(&self.plan);
        // A run that was cut off at a limit is reported for that, not for its remaining actions.
        if has_ended && !unexecuted.is_empty() {
            results.push(unmet_builtin(ExpectationKind::TimelineRuns, unexecuted.join("; ")));
        }
        if let Some(stalled) = stalled {
            results.extend(
                stalled.facts.into_iter().map(|fact| unmet_builtin(ExpectationKind::Recovery, fact.text)),
            );
        }
        results
    }

    /// The measures that the plan asks for, with their values.
    pub(crate) fn measures(&self) -> Vec<(Measure, Histogram)> {
        let values = |&measure: &Measure| (measure, self.environment.gauges.histogram(measure).clone());
        self.plan.measures.iter().map(values).collect()
    }

    /// The safety property whose violation ended the run.
    pub(crate) fn violated_property(&self) -> Option<Property> {
        self.environment.checks.findings().outcome().map(|finding| finding.property)
    }

    /// Every violated property, most severe first: safety, then liveness, then protocol invariants.
    fn violated_properties(&self) -> Vec<Property> {
        let invariants =
            self.environment.checks.findings().early().iter().map(|violation| violation.finding.property);
        let stalled = self.stall_finding().map(|stalled| stalled.property);
        self.violated_property().into_iter().chain(stalled).chain(invariants).collect()
    }

    /// Evaluates an expectation; `None` for those that are based on a condition.
    fn evaluate_metric(&self, expect: &Expect) -> Option<ExpectationResult> {
        let counters = &self.environment.counters;
        let run_result = |passed: bool, kind: ExpectationKind<'_>, measured: String| ExpectationResult {
            what: kind.to_string(),
            measured,
            held: passed,
            over_seeds: false,
        };
        Some(match expect {
            Expect::Violates(property) => {
                let violated = self.violated_properties();
                let passed = violated.contains(property);
                let measured = if passed { Some(property) } else { violated.first() };
                let measured = match S::waives().contains(property) {
                    true => "the system waives it",
                    false => measured.map_or("no property was violated", |property| property.name()),
                };
                run_result(passed, ExpectationKind::Violation(property.name()), measured.to_owned())
            }
            Expect::LeaderWithin(limit) => {
                let passed = counters.first_election_at.is_some_and(|time| time <= *limit);
                let measured = counters.first_election_at.map_or("no leader".to_owned(), format_duration);
                run_result(passed, ExpectationKind::LeaderWithin(&format_duration(*limit)), measured)
            }
            Expect::CommittedAtLeast(min) => {
                // Commands issued during recovery, such as probe writes, do not count toward the scenario's goal.
                let commits = counters.commits.saturating_sub(self.commits_during_recovery());
                run_result(
                    commits >= *min,
                    ExpectationKind::CommittedAtLeast(&min.to_string()),
                    commits.to_string(),
                )
            }
            Expect::Measured { measure, percent, bound } => {
                let values = self.environment.gauges.histogram(*measure);
                check_bound(*measure, *percent, *bound, values, self.plan.free)
            }
            Expect::Finally(_) | Expect::Sometimes(_) | Expect::Never(_) => return None,
        })
    }

    /// Evaluates the end-of-run conditions before the recovery phase changes the cluster.
    pub(crate) fn evaluate_before_recovery(&mut self) {
        for position in 0..self.watch.expectations.len() {
            let expected = &self.watch.expectations[position];
            if matches!(expected.quantifier, Quantifier::Finally | Quantifier::BeforeRecovery) {
                self.watch.expectations[position].before_recovery = Some(self.evaluate(expected));
            }
        }
    }

    pub(crate) fn condition_result(&self, expected: &WatchedExpectation) -> ExpectationResult {
        let before = expected.before_recovery.as_ref();
        let frozen = before.filter(|_| expected.quantifier == Quantifier::BeforeRecovery);
        // Prefer results taken earlier, because recovery and probes have changed the cluster since.
        if let Some(measured) = frozen.or(self.probes.result_before_probes(expected.index)) {
            return measured.clone();
        }
        let mut result = self.evaluate(expected);
        // If only the recovery check made the condition false, the scenario is probably at fault.
        if let Some(recovery) =
            self.recovery.filter(|_| !result.held && before.is_some_and(|before| before.held))
        {
            let actual = result.measured.strip_prefix("no: ").unwrap_or("it was false");
            let crash = recovery
                .crashed_leader
                .map(|(node, time)| format!(", which crashed leader {node} at {}", format_duration(time)));
            result.measured = format!(
                "no: {actual}. It was true before the recovery check{}. To check that state, use `before_recovery` in \
                 place of `finally`",
                crash.unwrap_or_default()
            );
        }
        result
    }

    fn evaluate(&self, expected: &WatchedExpectation) -> ExpectationResult {
        let WatchedExpectation { quantifier, condition, first_seen, .. } = expected;
        let first_seen_text = |prefix: &str| {
            first_seen.map_or("never".to_owned(), |time| format!("{prefix} {}", format_duration(time)))
        };
        let (passed, measured) = if *quantifier == Quantifier::Sometimes {
            (first_seen.is_some(), first_seen_text("first at"))
        } else if *quantifier == Quantifier::Never {
            (first_seen.is_none(), first_seen_text("at"))
        } else if condition.holds(&self.view()) {
            (true, "yes".to_owned())
        } else if condition.as_predicate().is_some() {
            (false, "no".to_owned())
        } else {
            (false, format!("no: {}", condition.describe_values(&self.view()).join(", ")))
        };
        // In a randomized scenario, `sometimes` has to hold for one seed only, so the campaign decides.
        let over_seeds = self.plan.free && *quantifier == Quantifier::Sometimes;
        let key = ExpectationKind::Condition(*quantifier, &condition.to_string()).to_string();
        ExpectationResult { what: key, measured, held: passed, over_seeds }
    }
}

/// Compares a quantile of the measured values with a bound. Without samples the expectation fails,
/// so that it cannot pass vacuously.
#[must_use]
pub fn check_bound(
    measure: Measure,
    percent: u8,
    bound: Bound,
    values: &Histogram,
    over_seeds: bool,
) -> ExpectationResult {
    let format = |value: u64| format_measure(measure, value);
    let (passed, limit) = match (bound, values.quantile(percent)) {
        (Bound::AtMost(max), value) => {
            (value.is_some_and(|value| value <= max), format!("at most {}", format(max)))
        }
        (Bound::AtLeast(min), value) => {
            (value.is_some_and(|value| value >= min), format!("at least {}", format(min)))
        }
    };
    let measured = values
        .quantile(percent)
        .map_or("no samples".to_owned(), |value| format!("{} (samples: {})", format(value), values.count()));
    let key = ExpectationKind::Percentile(measure, &format!("{percent} {limit}")).to_string();
    ExpectationResult { what: key, measured, held: passed, over_seeds }
}

/// Formats a value in the unit of its measure.
#[must_use]
pub fn format_measure(measure: Measure, value: u64) -> String {
    match measure.unit() {
        Unit::Nanoseconds => format_duration(value),
        Unit::PerSecond => format!("{value}/s"),
    }
}

/// The failed expectation that the run terminates, with `reason` as its measured text.
pub(crate) fn unmet_termination(reason: String) -> ExpectationResult {
    unmet_builtin(ExpectationKind::Termination, reason)
}

fn unmet_builtin(kind: ExpectationKind<'_>, measured: String) -> ExpectationResult {
    ExpectationResult { what: kind.to_string(), measured, held: false, over_seeds: false }
}
