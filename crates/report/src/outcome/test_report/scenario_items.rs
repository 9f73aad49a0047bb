//! The items of a cluster's scenarios: each scenario or variant, its expectations and its scripted faults.

use crate::outcome::failure_items::{FailureItem, failure_items};
use crate::outcome::items::{Item, ItemKind, ItemPlace, Request};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::no_effect::{action_paths, explain_no_effect};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use std::collections::BTreeSet;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_campaign::{ActionEffects, ActionPlace, EvaluatedExpectation, ExpectationStatus, IdleAction};
use whitewater_scenario::plan::Plan;
use whitewater_sim::NoEffect;
use whitewater_sim::verdict::{ExpectationKey, unmet_cause};

const LEFT_TO_MERGE: &str = "`merge` decides it";
const NEEDS_SEVERAL_SEEDS: &str = "one seed does not decide it";
const ENDED_EARLY: &str = "an accepted or expected failure ended the runs first";

/// The results of one scenario.
#[derive(Clone, Copy)]
pub(super) struct ScenarioResult<'a> {
    report: &'a TestReport,
    position: usize,
    pub(super) subject: &'a Subject,
    pub(super) summary: &'a Summary,
    unfinished_runs: u128,
}

impl TestReport {
    pub(super) fn scenario_results(&self) -> impl Iterator<Item = ScenarioResult<'_>> {
        let results = self.record.results().into_iter().zip(self.unfinished_runs()).enumerate();
        results.map(|(position, ((subject, summary), unfinished_runs))| ScenarioResult {
            report: self,
            position,
            subject,
            summary,
            unfinished_runs,
        })
    }
}

impl ScenarioResult<'_> {
    pub(super) fn items(&self) -> Vec<Item> {
        let scenario = self.scenario_item();
        // Whatever has failed or stopped the runs may also be why they show nothing about the rest.
        let has_passed = scenario.status == Status::Passed && self.summary.totals.runs > 0;
        let mut items = vec![scenario];
        let mut keys = BTreeSet::new();
        for expectation in self.summary.evaluate(&self.subject.scenario).expectations() {
            // The other keys are the simulator's own checks, which the scenario's item covers.
            if expectation.key.kind().is_declared() && keys.insert(expectation.key) {
                items.extend(self.expectation_item(&expectation, has_passed));
            }
        }
        if has_passed && self.subject.requires_expectations() {
            items.extend(self.ruled_out_items());
        }
        if has_passed && self.subject.requires_faults() {
            items.extend(self.fault_items());
        }
        items
    }

    fn request(&self, kind: ItemKind, name: String) -> Request {
        kind.named(name).at(ItemPlace::Scenario(self.position))
    }

    fn expectation_request(&self, key: &ExpectationKey) -> Request {
        let name = format!("expectation `{}` of {}", key.title(), self.subject.name);
        self.request(ItemKind::Expectation, name)
    }

    fn ruled_out_items(&self) -> Vec<Item> {
        const REASON: &str =
            "ordered connections never duplicate or reorder a message; remove the expectation";
        let keys =
            BTreeSet::from_iter(self.subject.scenario.ruled_out_claims().iter().map(ExpectationKey::of));
        keys.iter().map(|key| self.expectation_request(key).undecided(REASON, None)).collect()
    }

    fn scenario_item(&self) -> Item {
        let Self { report, subject, summary, .. } = *self;
        let kind = if subject.is_variant() { ItemKind::Variant } else { ItemKind::Scenario };
        let request = self.request(kind, subject.name.clone());
        let runs = summary.totals.runs;
        let failure = match summary.evaluate(&subject.scenario).status() {
            ScenarioStatus::Differs => Some(Status::Nondeterministic),
            ScenarioStatus::Violated => Some(Status::Violated),
            ScenarioStatus::Unmet => Some(Status::Unmet),
            ScenarioStatus::Held | ScenarioStatus::Refused | ScenarioStatus::Unfinished => None,
        };
        if let Some(status) = failure {
            let problems = failure_items(subject, summary, &report.record.groups);
            let message = Vec::from_iter(problems.iter().map(FailureItem::headline)).join("; ");
            return Item { problems, ..request.with_status(status, message) };
        }
        match &summary.refused {
            // Whoever names an old release has asked for the scenarios that use it.
            Some(reason) if subject.is_required || report.suite.is_some() && subject.has_two_releases() => {
                request.undecided(self.describe_refusal(reason), None)
            }
            _ if self.unfinished_runs > 0 => {
                let wanted = pluralize(u128::from(runs) + self.unfinished_runs, "run");
                request
                    .with_status(Status::Incomplete, format!("{} of {wanted} finished", format_number(runs)))
            }
            Some(reason) if runs == 0 => request.set_aside(reason),
            None if runs == 0 => request.set_aside("its seeds belong to other shards"),
            _ if self.has_known_failures() => {
                request.passed(format!("{} had no failure but known ones", pluralize(runs, "run")))
            }
            Some(_) | None => request.passed(format!("{} passed", pluralize(runs, "run"))),
        }
    }

    fn has_known_failures(&self) -> bool {
        let causes = &self.report.causes;
        let name = self.subject.scenario.name();
        causes.known.keys().any(|cause| causes.by_scenario.contains_key(&(name.to_owned(), cause.clone())))
    }

    fn describe_refusal(&self, reason: &str) -> String {
        let what = if self.summary.totals.runs == 0 { "it" } else { "some of its seeds" };
        let remedy = match &self.report.suite {
            Some(suite) => {
                format!("add \"{}\" to `skip` in [profile.{}]", self.subject.name, suite.profile())
            }
            None => "leave it out of the command".to_owned(),
        };
        format!("the system cannot run {what}: {reason}; edit the scenario, or {remedy}")
    }

    /// Returns true if the user has asked `run` for one seed of many, which says nothing about the others.
    fn is_single_run(&self) -> bool {
        self.report.is_of_run_command && self.summary.wanted == 1
    }

    /// Returns true if the runs may leave an expectation over many seeds open, although they have missed it so far.
    pub(super) fn may_leave_open(&self, expectation: &EvaluatedExpectation<'_>) -> bool {
        // The `sometimes` of a built-in scenario is our goal for its coverage, and no claim about the user's system.
        let is_coverage_goal = !self.subject.requires_expectations() && expectation.bound.is_none();
        // A scenario that has failed or is unfinished is no pass anyway, except in a shard.
        let has_passed = self.summary.evaluate(&self.subject.scenario).status() == ScenarioStatus::Held;
        is_coverage_goal || self.is_single_run() || !has_passed
    }

    fn expectation_item(&self, expectation: &EvaluatedExpectation<'_>, has_passed: bool) -> Option<Item> {
        let Self { report, subject, summary, .. } = *self;
        let request = self.expectation_request(expectation.key);
        let is_known =
            report.causes.known.contains_key(&unmet_cause(expectation.key, subject.scenario.name()));
        let met = format!("met in {}", pluralize(expectation.counts.met, "run"));
        let measured = expectation.result.as_ref().map(|result| result.measured.clone());
        let item = match expectation.status {
            ExpectationStatus::Missed if !has_passed => {
                let missed = format!("missed in {}", pluralize(expectation.counts.unmet, "run"));
                request.with_status(Status::Unmet, measured.unwrap_or(missed))
            }
            _ if is_known => request.set_aside("its miss is a known failure"),
            ExpectationStatus::Met => request.passed(measured.unwrap_or(met)),
            _ if !has_passed => return None,
            _ if !summary.is_complete() => request.set_aside(LEFT_TO_MERGE),
            ExpectationStatus::Missed => request.set_aside(ENDED_EARLY),
            _ if expectation.result.is_none() && !expectation.is_unmet_sometimes() => {
                if self.has_ended_early() {
                    request.set_aside(ENDED_EARLY)
                } else {
                    let reason = "every run ended before it was due; lengthen `run_for`, or shorten its time";
                    request.undecided(reason, None)
                }
            }
            _ if self.may_leave_open(expectation) => request.set_aside(NEEDS_SEVERAL_SEEDS),
            ExpectationStatus::Inconclusive | ExpectationStatus::NotEvaluated => {
                let miss =
                    measured.map_or("no run has met it".to_owned(), |value| format!("missed, with {value}"));
                // It may be a built-in scenario, but no bound passes while it is missed.
                return Some(self.needs_more_runs(request, &miss));
            }
        };
        subject.requires_expectations().then_some(item)
    }

    fn needs_more_runs(&self, request: Request, finding: &str) -> Item {
        let needed = self.subject.scenario.min_runs().max(2);
        let reason = format!(
            "{finding}, but deciding that takes {needed} runs, and it had {}",
            format_number(self.summary.totals.runs)
        );
        if self.report.record.timed {
            request.undecided(format!("{reason}; raise --for"), None)
        } else {
            request.undecided(reason, Some(self.subject.command_with_more_seeds(needed)))
        }
    }

    /// Returns true if a failure has ended runs before the end of their recovery check, whether or not it fails them.
    pub(super) fn has_ended_early(&self) -> bool {
        self.summary.totals.stalled > 0 || self.effects().is_some_and(|effects| effects.complete_runs == 0)
    }

    /// What the faults did, if that is known of every run. The reports of some releases do not say.
    fn effects(&self) -> Option<&ActionEffects> {
        self.summary.effects.as_ref().filter(|effects| effects.runs >= self.summary.totals.runs)
    }

    fn fault_items(&self) -> Vec<Item> {
        let Some(effects) = self.effects() else { return Vec::new() };
        let plan = self.subject.scenario.plan(self.subject.seeds.first());
        let to_item = |(place, path)| {
            let request = self.request(ItemKind::Fault, format!("{path} of {}", self.subject.name));
            match effects.no_effect.iter().find(|action| action.place == place) {
                None => request.passed("it had an effect"),
                Some(action) => self.idle_fault_item(request, action, effects, &plan),
            }
        };
        action_paths(&self.subject.scenario, &plan).map(to_item).collect()
    }

    fn idle_fault_item(
        &self,
        request: Request,
        action: &IdleAction,
        effects: &ActionEffects,
        plan: &Plan,
    ) -> Item {
        let is_part = self.report.assigned_shard != Shard::WHOLE
            && (self.report.record.timed || !self.summary.is_complete());
        // Such a file stands for many scenarios, and a fault may be meant for only some of them.
        let is_random = !plan.drawn.is_empty() || matches!(action.place, ActionPlace::Chaos(_));
        let has_too_few_runs = is_random && plan.free && effects.runs < self.subject.scenario.min_runs();
        match explain_no_effect(action, plan) {
            None if action.reason == NoEffect::Disabled => {
                request.set_aside("the scenario or the system's declaration leaves it out")
            }
            None => request.set_aside("it never ran, which is a known failure"),
            Some(_) if effects.complete_runs == 0 => request.set_aside(ENDED_EARLY),
            Some(_) if is_part => request.set_aside(LEFT_TO_MERGE),
            Some(_) if is_random && plan.free && self.is_single_run() => {
                request.set_aside(NEEDS_SEVERAL_SEEDS)
            }
            Some(_) if has_too_few_runs => self.needs_more_runs(request, "it has had no effect"),
            Some(explanation) => {
                let runs = if effects.runs > 1 { " in any run" } else { "" };
                request.undecided(format!("it had no effect{runs}: {explanation}"), None)
            }
        }
    }
}
