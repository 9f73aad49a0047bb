//! Measures each expectation at the end of a run.

pub use crate::verdict::{JUDGE_DECIDES, SETTLES, SETTLES_IF_IT_CAN};
pub use whitewater_scenario::text::span;

use crate::replica::System;
use crate::verdict::Measured;
use crate::verdict::kind::ExpectationKind;
use crate::world::World;
use crate::world::failures::expects_violation;
use crate::world::watch::Expected;
use whitewater_check::property::Property;
use whitewater_scenario::measure::{Histogram, Measure, Unit};
use whitewater_scenario::plan::{Bound, Expect, Quantifier};

impl<S: System> World<S> {
    /// Measures every expectation of the plan, and those that every run has: that all acts of the timeline came due, if
    /// the run has ended by itself, and that the cluster settled. `finally` is not judged if the cluster stalled.
    pub(crate) fn measure(&self, has_ended: bool) -> Vec<Measured> {
        let violated = self.violated();
        let stalled = self.stalled();
        let is_judged = |one: &&Expected| match one.quantifier {
            Quantifier::Finally => stalled.is_none() && has_ended,
            Quantifier::BeforeRecovery => one.before_recovery.is_some(),
            Quantifier::Sometimes | Quantifier::Never | _ => true,
        };
        let conditions = self.watch.expected.iter().filter(is_judged);
        let mut numbered: Vec<_> = conditions.map(|one| (one.number, self.measure_condition(one))).collect();
        let others = self.plan.expect.iter().enumerate();
        numbered.extend(others.filter_map(|(number, expect)| Some((number, self.measure_value(expect)?))));
        numbered.sort_by_key(|(number, _)| *number);
        let mut measured: Vec<Measured> = numbered.into_iter().map(|(_, one)| one).collect();
        measured.extend(
            self.excuse()
                .map(|excuse| Measured { held: true, ..own(ExpectationKind::RecoverySkipped, excuse) }),
        );
        let omitted = self.probes.omitted.map(str::to_owned);
        measured.extend(
            omitted.map(|reason| Measured { held: true, ..own(ExpectationKind::ProbeOmitted, reason) }),
        );
        if violated.is_some() || expects_violation(&self.plan) {
            return measured;
        }
        let undone = self.timeline.undone(&self.plan);
        if has_ended && !undone.is_empty() {
            measured.push(own(ExpectationKind::TimelineRuns, undone.join("; ")));
        }
        if let Some(stalled) = stalled {
            measured.extend(stalled.facts.into_iter().map(|fact| own(ExpectationKind::Recovery, fact.text)));
        }
        measured
    }

    /// The measures that the plan asks for, with their values.
    pub(crate) fn measures(&self) -> Vec<(Measure, Histogram)> {
        let values = |&measure: &Measure| (measure, self.environment.gauges.of(measure).clone());
        self.plan.measures.iter().map(values).collect()
    }

    /// The outcome property that ended the run.
    pub(crate) fn violated(&self) -> Option<Property> {
        self.environment.checks.findings().outcome().map(|finding| finding.property)
    }

    /// Every property that was violated, the worst first: the outcome, a stall, and the early ones.
    fn found(&self) -> Vec<Property> {
        let early = self.environment.checks.findings().early().iter().map(|early| early.finding.property);
        let stalled = self.stalled().map(|stalled| stalled.property);
        self.violated().into_iter().chain(stalled).chain(early).collect()
    }

    /// Measures an expectation, unless it is on a condition.
    fn measure_value(&self, expect: &Expect) -> Option<Measured> {
        let tally = &self.environment.tally;
        let once = |held: bool, kind: ExpectationKind<'_>, measured: String| Measured {
            what: kind.to_string(),
            measured,
            held,
            over_seeds: false,
        };
        Some(match expect {
            Expect::Violates(property) => {
                let found = self.found();
                let held = found.contains(property);
                let measured = if held { Some(property) } else { found.first() };
                let measured = match S::waives().contains(property) {
                    true => "the system waives it",
                    false => measured.map_or("no property was violated", |property| property.name()),
                };
                once(held, ExpectationKind::Violation(property.name()), measured.to_owned())
            }
            Expect::LeaderWithin(limit) => {
                let held = tally.first_leader.is_some_and(|time| time <= *limit);
                let measured = tally.first_leader.map_or("no leader".to_owned(), span);
                once(held, ExpectationKind::LeaderWithin(&span(*limit)), measured)
            }
            Expect::CommittedAtLeast(least) => {
                let commits = tally.commits.saturating_sub(self.committed_while_settling());
                once(
                    commits >= *least,
                    ExpectationKind::CommittedAtLeast(&least.to_string()),
                    commits.to_string(),
                )
            }
            Expect::Measured { measure, percent, bound } => {
                let values = self.environment.gauges.of(*measure);
                bounded(*measure, *percent, *bound, values, self.plan.free)
            }
            Expect::Finally(_) | Expect::Sometimes(_) | Expect::Never(_) => return None,
        })
    }

    /// Evaluates the conditions about the end of the run, before the settle phase changes the cluster.
    pub(crate) fn measure_before_recovery(&mut self) {
        for position in 0..self.watch.expected.len() {
            let expected = &self.watch.expected[position];
            if matches!(expected.quantifier, Quantifier::Finally | Quantifier::BeforeRecovery) {
                self.watch.expected[position].before_recovery = Some(self.evaluate(expected));
            }
        }
    }

    pub(crate) fn measure_condition(&self, expected: &Expected) -> Measured {
        let before = expected.before_recovery.as_ref();
        let fixed = before.filter(|_| expected.quantifier == Quantifier::BeforeRecovery);
        if let Some(measured) = fixed.or(self.probes.measured_before(expected.number)) {
            return measured.clone();
        }
        let mut result = self.evaluate(expected);
        if let Some(settle) = self.settle.filter(|_| !result.held && before.is_some_and(|before| before.held))
        {
            let found = result.measured.strip_prefix("no: ").unwrap_or("it was false");
            let crash = settle
                .crashed_leader
                .map(|(node, time)| format!(", which crashed leader {node} at {}", span(time)));
            result.measured = format!(
                "no: {found}. It was true before the recovery check{}. To check that state, use `before_recovery` in \
                 place of `finally`",
                crash.unwrap_or_default()
            );
        }
        result
    }

    fn evaluate(&self, expected: &Expected) -> Measured {
        let Expected { quantifier, condition, first_seen, .. } = expected;
        let seen = |at: &str| first_seen.map_or("never".to_owned(), |time| format!("{at} {}", span(time)));
        let (held, measured) = if *quantifier == Quantifier::Sometimes {
            (first_seen.is_some(), seen("first at"))
        } else if *quantifier == Quantifier::Never {
            (first_seen.is_none(), seen("at"))
        } else if condition.holds(&self.view()) {
            (true, "yes".to_owned())
        } else if condition.as_predicate().is_some() {
            (false, "no".to_owned())
        } else {
            (false, format!("no: {}", condition.values(&self.view()).join(", ")))
        };
        let over_seeds = self.plan.free && *quantifier == Quantifier::Sometimes;
        let what = ExpectationKind::Condition(*quantifier, &condition.to_string()).to_string();
        Measured { what, measured, held, over_seeds }
    }
}

/// Compares a quantile of the measured values with a bound. If there is no value, the bound does not hold: "never too
/// long" says nothing about something that never happened.
#[must_use]
pub fn bounded(
    measure: Measure,
    percent: u8,
    bound: Bound,
    values: &Histogram,
    over_seeds: bool,
) -> Measured {
    let shown = |value: u64| amount(measure, value);
    let (held, limit) = match (bound, values.quantile(percent)) {
        (Bound::AtMost(most), value) => {
            (value.is_some_and(|value| value <= most), format!("at most {}", shown(most)))
        }
        (Bound::AtLeast(least), value) => {
            (value.is_some_and(|value| value >= least), format!("at least {}", shown(least)))
        }
    };
    let measured = values
        .quantile(percent)
        .map_or("no samples".to_owned(), |value| format!("{} (samples: {})", shown(value), values.count()));
    let what = ExpectationKind::Percentile(measure, &format!("{percent} {limit}")).to_string();
    Measured { what, measured, held, over_seeds }
}

/// A measured value in the unit of its measure.
#[must_use]
pub fn amount(measure: Measure, value: u64) -> String {
    match measure.unit() {
        Unit::Nanoseconds => span(value),
        Unit::PerSecond => format!("{value}/s"),
    }
}

/// The expectation that a run ends, which was not met for this reason.
pub(crate) fn never_ended(reason: String) -> Measured {
    own(ExpectationKind::Termination, reason)
}

fn own(kind: ExpectationKind<'_>, measured: String) -> Measured {
    Measured { what: kind.to_string(), measured, held: false, over_seeds: false }
}
