//! Lists the failures of a scenario, one item per distinct failure.
//!
//! A campaign groups violations by the sequence of events that caused them, and each group becomes
//! one item. If there are no groups, there is one item per violated property.

use crate::outcome::status::Status;
use crate::sections::exemptions::waiver_hint;
use crate::sections::failure::describe_divergence;
use crate::sections::failure::{OverallMiss, describe_overall_misses};
use crate::sections::headline::{failure_group_details, failure_name, short_property_heading, unmet_heading};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::{RunCount, Summary};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_components::ComponentScenario;
use whitewater_scenario::plan::Claim;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, Verdict};

/// A distinct failure of one scenario, or a problem with the whole CLI invocation, such as a missing
/// shard.
#[derive(Clone, Debug)]
pub(crate) struct FailureItem {
    /// The overall status that this failure gives the command, such as `Violated` or `Incomplete`.
    pub(crate) status: Status,
    /// What went wrong, in a few words.
    pub(crate) title: String,
    /// What follows the title to tell the failure from others with that title, such as ` after request_vote`.
    pub(crate) qualifier: String,
    /// The failure rate as text, such as "3 of 100 runs". Empty if the item is not about a scenario.
    pub(crate) failure_rate: String,
    /// The seed and step of an example run. In a campaign, the example is the smallest failing run.
    /// Empty if no single run shows the failure.
    pub(crate) example_run: String,
    /// The details of the failure, one sentence each.
    pub(crate) details: Vec<String>,
    /// The scenario of a component's failure. Its details are then aligned lines, not sentences.
    pub(crate) component_scenario: Option<ComponentScenario>,
    /// The path of the capsule (saved failing run), if one was written.
    pub(crate) capsule_path: Option<String>,
    /// The command that reproduces the failure.
    pub(crate) replay_command: Option<String>,
}

impl FailureItem {
    /// Creates a failure item that is not tied to a run.
    pub(crate) fn new(status: Status, title: String, detail: String) -> Self {
        let (qualifier, failure_rate, example_run) = Default::default();
        Self {
            status,
            title,
            qualifier,
            failure_rate,
            example_run,
            details: vec![detail],
            component_scenario: None,
            capsule_path: None,
            replay_command: None,
        }
    }

    /// Returns the title followed by the failure rate.
    pub(crate) fn headline(&self) -> String {
        if self.failure_rate.is_empty() {
            self.title.clone()
        } else {
            format!("{}, {}", self.title, self.failure_rate)
        }
    }

    /// Returns a name for the failure that is unique within the scenario and stable across campaigns.
    pub(crate) fn name(&self) -> String {
        format!("{}{}", self.title, self.qualifier)
    }

    /// Returns the failure details, the example run and the reproduction command, one per line.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        let example_run = Some(&self.example_run).filter(|run| !run.is_empty());
        let label = if self.status == Status::Incomplete { "to decide it" } else { "replay" };
        let example_line = example_run.map(|run| format!("example: {run}"));
        self.details
            .iter()
            .cloned()
            .chain(example_line)
            .chain(self.replay_command.iter().map(move |command| format!("{label}: {command}")))
    }
}

/// Lists the distinct failures of a scenario. `groups` holds the failure groups of the whole
/// campaign, and may be empty.
pub(crate) fn failure_items(
    subject: &Subject,
    summary: &Summary,
    groups: &[FailureGroup],
) -> Vec<FailureItem> {
    let builder = FailureItemBuilder { subject, summary };
    let is_in_scenario =
        |group: &&FailureGroup| group.scenario == subject.name || group.scenario == subject.id();
    let mut items: Vec<FailureItem> =
        summary.difference.iter().map(|divergence| builder.nondeterminism_item(divergence)).collect();
    let group_items: Vec<FailureItem> =
        groups.iter().filter(is_in_scenario).map(|group| builder.item_for_group(group)).collect();
    match group_items.is_empty() {
        true => items.extend(summary.violation.iter().flat_map(|verdict| builder.violation_items(verdict))),
        false => items.extend(group_items),
    }
    // A campaign creates a failure group when it reruns a failing seed to save it. If that rerun was
    // interrupted or passed, there is no group, so list the violation from the scenario's summary.
    if summary.violated > 0 && items.iter().all(|item| item.status != Status::Violated) {
        items.extend(
            summary
                .found
                .iter()
                .map(|(property, run_count)| builder.item_for_violation(*property, *run_count, None)),
        );
    }
    let has_failure_group = |expectation: &ExpectationKey| {
        groups.iter().filter(is_in_scenario).any(|group| group.reports_unmet_expectation(expectation))
    };
    let ungrouped_misses = summary.missed_by.iter().filter(|(key, _)| !has_failure_group(key));
    items.extend(ungrouped_misses.map(|(key, count)| builder.unmet_expectation_item(key, *count)));
    items.extend(
        describe_overall_misses(subject, summary).into_iter().map(|miss| builder.overall_miss_item(miss)),
    );
    items
}

/// Builds the failure items of one scenario from its summary.
struct FailureItemBuilder<'a> {
    subject: &'a Subject,
    summary: &'a Summary,
}

impl FailureItemBuilder<'_> {
    fn format_failure_rate(&self, runs: u64) -> String {
        format!("{} of {}", format_number(runs), pluralize(self.summary.totals.runs, "run"))
    }

    fn waiver_hint_for(&self, property: Property) -> Option<String> {
        waiver_hint(property, self.summary.found.keys().copied())
    }

    fn item_for_group(&self, group: &FailureGroup) -> FailureItem {
        let command_prefix = &self.subject.asked.program;
        let replay_command_for = |capsule_path: &String| {
            format!("{command_prefix} replay {}", crate::subject::shell_quote(capsule_path))
        };
        let rerun_command = || self.subject.reproduce_command(group.seed);
        FailureItem {
            status: Status::of_failure(group.property),
            title: failure_name(group.property, &group.facts),
            qualifier: match &group.trail[..] {
                [_, kind] if group.is_unmet_expectation() => format!(": {kind}"),
                labels if labels.is_empty() || group.is_unmet_expectation() => String::new(),
                labels => format!(" after {}", labels.join(", ")),
            },
            failure_rate: self.format_failure_rate(group.runs),
            example_run: format_seed_and_step(group.seed, group.step),
            details: failure_group_details(group)
                .into_iter()
                .chain(waiver_hint(group.property, self.summary.found.keys().copied()))
                .collect(),
            component_scenario: None,
            capsule_path: group.capsule.clone(),
            replay_command: Some(group.capsule.as_ref().map_or_else(rerun_command, replay_command_for)),
        }
    }

    /// Returns one item per violated safety or liveness property. Protocol invariant violations are early
    /// symptoms of such failures, so they are listed only if no safety or liveness property was violated.
    /// The failure details come from `verdict`.
    fn violation_items(&self, verdict: &Verdict) -> Vec<FailureItem> {
        // The summary also counts the violations that the scenario expects, which fail no run.
        let expected = self.subject.scenario.plan(verdict.seed).expect;
        let unexpected = || {
            self.summary.found.iter().filter(|(property, _)| !expected.contains(&Claim::Violates(**property)))
        };
        let most_severe_class = unexpected().map(|(property, _)| property.class()).min();
        let to_item = |(&property, run_count): (&Property, &RunCount)| {
            let example_violation = verdict.violations().find(|violation| violation.property == property);
            self.item_for_violation(
                property,
                *run_count,
                example_violation.map(|violation| (verdict.seed, violation)),
            )
        };
        let mut most_severe_violations =
            Vec::from_iter(unexpected().filter(|(property, _)| Some(property.class()) == most_severe_class));
        let first_property = verdict.violations().next().map(|violation| violation.property);
        most_severe_violations.sort_by_key(|(property, _)| Some(**property) != first_property);
        most_severe_violations.into_iter().map(to_item).collect()
    }

    fn item_for_violation(
        &self,
        property: Property,
        run_count: RunCount,
        example_violation: Option<(u64, &Finding)>,
    ) -> FailureItem {
        let format_detail =
            |detail: &Fact| format!("{}, step {}", detail.text, format_number(detail.at.step));
        let details = example_violation
            .iter()
            .flat_map(|(_, violation)| violation.facts.iter().map(format_detail))
            .chain(self.waiver_hint_for(property))
            .collect();
        let seed = example_violation.map_or(run_count.seed, |(seed, _)| seed);
        let item =
            self.base_item(Status::Violated, run_count.runs, seed, self.subject.reproduce_command(seed));
        let example_with_step =
            example_violation.map(|(seed, violation)| format_seed_and_step(seed, violation.at.step));
        let facts = example_violation.iter().flat_map(|(_, violation)| &violation.facts);
        FailureItem {
            title: failure_name(property, &Vec::from_iter(facts.map(|fact| fact.text.clone()))),
            example_run: example_with_step.unwrap_or_else(|| item.example_run.clone()),
            details,
            ..item
        }
    }

    fn unmet_expectation_item(&self, key: &ExpectationKey, count: RunCount) -> FailureItem {
        // The summary has the results of only one run.
        let example = self
            .summary
            .missed
            .as_deref()
            .filter(|verdict| verdict.unmet().any(|result| result.what == *key));
        let results =
            Vec::from_iter(example.into_iter().flat_map(Verdict::unmet).filter(|result| result.what == *key));
        let mut details = Vec::from_iter(results.iter().map(|result| result.sentence()));
        let (kind, title) = (key.kind(), key.name());
        details.extend(details.is_empty().then(|| format!("expected: {title}")));
        let seed = example.map_or(count.seed, |verdict| verdict.seed);
        FailureItem {
            title: match kind == ExpectationKind::Recovery {
                true => short_property_heading(Property::Progress),
                false => unmet_heading(results),
            },
            qualifier: if kind == ExpectationKind::Recovery { String::new() } else { format!(": {title}") },
            details,
            ..self.base_item(Status::Unmet, count.runs, seed, self.subject.reproduce_command(seed))
        }
    }

    fn nondeterminism_item(&self, divergence: &Difference) -> FailureItem {
        let replay_command = self.subject.rerun_command(divergence.seed, "--twice");
        FailureItem {
            title: "nondeterministic".to_owned(),
            details: vec![describe_divergence(divergence)],
            ..self.base_item(
                Status::Nondeterministic,
                self.summary.differing,
                divergence.seed,
                replay_command,
            )
        }
    }

    /// Creates an item with the fields common to all single-run failures.
    fn base_item(&self, status: Status, runs: u64, seed: u64, replay_command: String) -> FailureItem {
        FailureItem {
            status,
            title: String::new(),
            qualifier: String::new(),
            failure_rate: self.format_failure_rate(runs),
            example_run: format!("seed {seed}"),
            details: Vec::new(),
            component_scenario: None,
            capsule_path: None,
            replay_command: Some(replay_command),
        }
    }

    fn overall_miss_item(&self, OverallMiss { key, sentence, worst_run }: OverallMiss) -> FailureItem {
        let totals = &self.summary.totals;
        FailureItem {
            title: key.to_string(),
            failure_rate: format!("{} together", pluralize(totals.runs, "run")),
            example_run: String::new(),
            details: [sentence]
                .into_iter()
                .chain(worst_run.map(|(text, command)| format!("{text}: {command}")))
                .collect(),
            ..self.base_item(
                Status::Unmet,
                totals.runs,
                self.subject.seeds.first(),
                self.subject.rerun_all_command(),
            )
        }
    }
}

fn format_seed_and_step(seed: u64, step: u32) -> String {
    format!("seed {seed}, step {}", format_number(step))
}
