//! Evaluates each expectation at the end of a run.

use crate::measures::bounds::{check_measure_bound, has_value_beyond};
use crate::measures::pooled_bounds;
use crate::recovery::diagnosis::RecoveryReport;
use crate::replica::System;
use crate::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Remark};
use crate::world::World;
use crate::world::failures::expects_violation;
use crate::world::watch::{Settlement, WatchedExpectation};
use whitewater_check::property::Property;
use whitewater_scenario::measure::Measurements;
use whitewater_scenario::plan::{Claim, Quantifier};
use whitewater_scenario::predicate::Condition;
use whitewater_scenario::text::format_duration;

impl<S: System> World<S> {
    /// Evaluates the plan's expectations and two built-in ones: that every timeline action ran (only if
    /// the run ended normally, and the scenario is not of the suite), and that the cluster recovered. End-of-run (`finally`) expectations are
    /// skipped if the cluster stalled.
    pub(crate) fn evaluate_expectations(
        &self,
        ended_normally: bool,
        measurements: &Measurements,
        recovery: &RecoveryReport,
    ) -> Vec<ExpectationResult> {
        let violated_property = self.violated_safety_property();
        let stall = recovery.stall.as_ref().map(|stall| stall.finding.clone());
        let is_applicable = |expectation: &&WatchedExpectation| match expectation.quantifier {
            _ if expectation.deadline.as_ref().is_some_and(|deadline| deadline.period().is_none())
                && self.plan.is_of_suite() =>
            {
                false
            }
            _ if expectation.awaits_settlement() => {
                stall.is_none()
                    && ended_normally
                    && self.expectation_watcher.settlement == Settlement::Pending
            }
            Quantifier::Finally => stall.is_none() && ended_normally,
            Quantifier::BeforeRecovery | Quantifier::Eventually => {
                expectation.result_before_recovery.is_some()
            }
            Quantifier::Sometimes | Quantifier::Never | Quantifier::Always => true,
        };
        let applicable_conditions = self.expectation_watcher.expectations.iter().filter(is_applicable);
        let mut indexed_results: Vec<_> = applicable_conditions
            .map(|expectation| (expectation.expectation_index, self.condition_result(expectation)))
            .collect();
        let plan_expectations = self.plan.expect.iter().enumerate();
        indexed_results.extend(plan_expectations.filter_map(|(index, expectation)| {
            Some((index, self.evaluate_run_expectation(expectation, measurements, recovery)?))
        }));
        // Conditions and other expectations were evaluated separately, so restore the scenario's order.
        indexed_results.sort_by_key(|(index, _)| *index);
        let mut results: Vec<ExpectationResult> =
            indexed_results.into_iter().map(|(_, result)| result).collect();
        results.extend_from_slice(&self.monitors.capacity.results);
        let omissions = [
            (ExpectationKind::RecoverySkipped, recovery.skip_reason.as_deref()),
            (ExpectationKind::ProbeOmitted, recovery.skipped_check),
        ];
        for (kind, reason) in omissions {
            results.extend(reason.map(|reason| ExpectationResult::new(kind, true, reason.to_owned())));
        }
        // A violation ends the run early, so the timeline and recovery had no chance to complete.
        if violated_property.is_some() || expects_violation(&self.plan) {
            return results;
        }
        let unexecuted_actions = self.timeline.describe_actions_not_run(&self.plan);
        // If the run hit a resource limit, report only the limit, not the actions that never ran.
        if ended_normally && !unexecuted_actions.is_empty() && !self.plan.is_of_suite() {
            results.push(ExpectationResult::new(
                ExpectationKind::TimelineRuns,
                false,
                unexecuted_actions.join("; "),
            ));
        }
        if let Some(stall) = stall {
            results.extend(
                stall
                    .facts
                    .into_iter()
                    .map(|detail| ExpectationResult::new(ExpectationKind::Recovery, false, detail.text)),
            );
        }
        results
    }

    /// Makes the run fail for each bound of which it has a value beyond the limit.
    pub(crate) fn enforce_limits(&self, results: &mut [ExpectationResult], measurements: &Measurements) {
        for key in pooled_bounds(&self.plan)
            .filter(|bound| has_value_beyond(*bound, measurements))
            .map(ExpectationKey::from)
        {
            for result in results.iter_mut().filter(|result| !result.held && result.what == key) {
                result.over_seeds = false;
            }
        }
    }

    /// The safety property whose violation ended the run.
    pub(crate) fn violated_safety_property(&self) -> Option<Property> {
        self.environment.checks.findings().safety_violation().map(|finding| finding.property)
    }

    /// Every violated property, most severe first: safety, then liveness, then protocol invariants.
    fn violated_properties(&self, recovery: &RecoveryReport) -> Vec<Property> {
        let violated_invariants = self
            .environment
            .checks
            .findings()
            .invariant_violations()
            .iter()
            .map(|violation| violation.finding.property);
        let liveness_property = recovery.stall.as_ref().map(|stall| stall.finding.property);
        self.violated_safety_property()
            .into_iter()
            .chain(liveness_property)
            .chain(violated_invariants)
            .collect()
    }

    /// Evaluates an expectation on a violation, a counter or a metric. Returns `None` for an
    /// expectation on a cluster condition, which `condition_result` evaluates.
    fn evaluate_run_expectation(
        &self,
        expectation: &Claim,
        measurements: &Measurements,
        recovery: &RecoveryReport,
    ) -> Option<ExpectationResult> {
        let counters = &self.environment.counters;
        let make_result =
            |held, measured| ExpectationResult::new(ExpectationKey::of(expectation), held, measured);
        Some(match expectation {
            Claim::Violates(property) => {
                let violated_properties = self.violated_properties(recovery);
                let passed = violated_properties.contains(property);
                let reported_property = if passed { Some(property) } else { violated_properties.first() };
                let measured = match S::waives().contains(property) {
                    true => "the system waives it",
                    false => reported_property.map_or("no property was violated", |property| property.name()),
                };
                make_result(passed, measured.to_owned())
            }
            Claim::LeaderWithin(time_limit) => {
                let passed = counters.first_election_at.is_some_and(|time| time <= *time_limit);
                let measured = counters.first_election_at.map_or("no leader".to_owned(), format_duration);
                let remark = counters.first_election_at.is_none().then_some(Remark::NoLeader);
                ExpectationResult { remark, ..make_result(passed, measured) }
            }
            Claim::CommittedAtLeast(min_commits) => {
                let total = self.environment.clients.committed_request_count;
                let in_time = self.recovery.map_or(total, |recovery| recovery.earlier_commits);
                let commits = match self.expectation_watcher.settlement {
                    _ if in_time >= *min_commits => in_time,
                    Settlement::Pending => total,
                    Settlement::Done(commits) => commits,
                    Settlement::NeedsRepeat => return None,
                };
                if in_time < *min_commits && commits >= *min_commits {
                    let measured = format!("{commits}, but only {in_time} before the recovery check");
                    ExpectationResult { remark: Some(Remark::MetLate), ..make_result(true, measured) }
                } else {
                    make_result(commits >= *min_commits, commits.to_string())
                }
            }
            // The monitor has evaluated those at the end of `run_for`.
            Claim::Bound(bound) if bound.measure.needs_capacity() => return None,
            Claim::Bound(bound) => check_measure_bound(*bound, measurements, self.plan.free),
            Claim::Condition(..) => return None,
        })
    }

    /// Evaluates the end-of-run conditions before the recovery phase changes the cluster.
    pub(crate) fn evaluate_before_recovery(&mut self) {
        for position in 0..self.expectation_watcher.expectations.len() {
            let expectation = &self.expectation_watcher.expectations[position];
            let deadline = expectation.deadline.as_ref();
            if matches!(
                expectation.quantifier,
                Quantifier::Finally | Quantifier::BeforeRecovery | Quantifier::Eventually
            ) {
                let result = self.evaluate_condition(expectation);
                if let Some(period) = deadline.and_then(|deadline| deadline.period()).filter(|_| !result.held)
                {
                    self.environment.action_reports.missed_deadlines.push((result.what.to_string(), period));
                }
                self.expectation_watcher.expectations[position].result_before_recovery = Some(result);
            }
        }
        self.accept_eventual_conditions();
    }

    /// The keys of the expectations that only a repetition of the run can settle.
    pub(crate) fn unsettled_expectations(&self) -> Vec<ExpectationKey> {
        let Some(recovery) =
            self.recovery.filter(|_| self.expectation_watcher.settlement == Settlement::NeedsRepeat)
        else {
            return Vec::new();
        };
        let conditions = self.expectation_watcher.expectations.iter().filter(|it| it.awaits_settlement());
        let counts = self.plan.expect.iter().filter(
            |expectation| matches!(expectation, Claim::CommittedAtLeast(min) if *min > recovery.earlier_commits),
        );
        let claims = conditions.map(|it| Claim::Condition(it.quantifier, it.condition.clone()));
        claims.chain(counts.cloned()).map(|claim| ExpectationKey::of(&claim)).collect()
    }

    /// Saves the results that depend on the final state, before the last probes change the cluster.
    pub(super) fn save_final_results(&mut self) {
        for position in 0..self.expectation_watcher.expectations.len() {
            let expectation = &self.expectation_watcher.expectations[position];
            if expectation.quantifier == Quantifier::Finally {
                self.expectation_watcher.expectations[position].settled_result =
                    Some(self.condition_result(expectation));
            }
        }
    }

    fn condition_result(&self, expectation: &WatchedExpectation) -> ExpectationResult {
        let before_recovery = expectation.result_before_recovery.as_ref();
        let saved_result = before_recovery
            .filter(|_| expectation.quantifier != Quantifier::Finally && !expectation.awaits_settlement());
        // Prefer a saved result, because the recovery phase and its liveness checks have changed the
        // cluster.
        if let Some(result) = expectation.settled_result.as_ref().or(saved_result) {
            return result.clone();
        }
        let mut result = self.evaluate_condition(expectation);
        // If the condition held until the recovery phase, the scenario probably checks it at the wrong
        // time. Add a hint to the result.
        if let Some(recovery) = self.recovery.filter(|_| {
            expectation.quantifier == Quantifier::Finally
                && !result.held
                && before_recovery.is_some_and(|earlier_result| earlier_result.held)
        }) {
            let actual_values = result.actual_values();
            let crash_text = recovery
                .crashed_leader
                .map(|(node, time)| format!(", which crashed leader {node} at {}", format_duration(time)));
            result.measured = format!(
                "no: {actual_values}. It was true before the recovery check{}. To check that state, use `before_recovery` in \
                 place of `finally`",
                crash_text.unwrap_or_default()
            );
        }
        result
    }

    /// Describes the current value of a condition, as in `false at 1.200s (term is 3)`.
    pub(crate) fn describe_condition_now(&self, condition: &Condition) -> String {
        let cluster = self.cluster_view();
        let (holds, values) = (condition.holds(&cluster), condition.describe_values(&cluster).join(", "));
        let text = format!("{holds} at {}", format_duration(self.environment.now));
        // A condition such as `logs equal` has no value but its own.
        if values == format!("`{condition}` is {holds}") { text } else { format!("{text} ({values})") }
    }

    pub(crate) fn evaluate_condition(&self, expectation: &WatchedExpectation) -> ExpectationResult {
        let WatchedExpectation { quantifier, condition, first_true_at: first_true_time, .. } = expectation;
        let describe_first_true_time = |prefix: &str| {
            first_true_time.map_or("never".to_owned(), |time| format!("{prefix} {}", format_duration(time)))
        };
        let (passed, measured) = if let Some(deadline) = &expectation.deadline {
            deadline.result(&self.cluster_view())
        } else if *quantifier == Quantifier::Sometimes {
            let is_early = first_true_time.is_some() && *first_true_time < self.timeline.began_at;
            let remark = if is_early { ", before any action of the timeline" } else { "" };
            (first_true_time.is_some(), describe_first_true_time("first at") + remark)
        } else if *quantifier == Quantifier::Never {
            (first_true_time.is_none(), describe_first_true_time("at"))
        } else if *quantifier == Quantifier::Always {
            let counterexample = expectation.counterexample.clone().map(|(_, text)| text);
            let text = if condition.node_names().is_empty() {
                "true throughout run_for"
            } else {
                "true ever since its nodes were named"
            };
            (counterexample.is_none(), counterexample.unwrap_or_else(|| text.to_owned()))
        } else if *quantifier == Quantifier::Eventually {
            self.evaluate_eventual_condition(expectation)
        } else if condition.holds(&self.cluster_view()) {
            (true, "yes".to_owned())
        } else if condition.is_simple() {
            (false, "no".to_owned())
        } else {
            (false, format!("no: {}", condition.describe_values(&self.cluster_view()).join(", ")))
        };
        // In a randomized scenario, a `sometimes` condition needs to hold for only one seed, so it is
        // evaluated over the whole campaign.
        let over_seeds = self.plan.free && *quantifier == Quantifier::Sometimes;
        let remark = match expectation.deadline {
            Some(_) => Some(Remark::HasDeadline),
            None => (passed && expectation.is_overdue).then_some(Remark::MetLate),
        };
        ExpectationResult {
            over_seeds,
            remark,
            ..ExpectationResult::new(ExpectationKey::of_condition(*quantifier, condition), passed, measured)
        }
    }
}
