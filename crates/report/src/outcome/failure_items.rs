//! Lists the failures of a scenario, one item per distinct failure. The JUnit, GitHub and Markdown
//! reports are all built from these items.
//!
//! A campaign groups violations by their causal trails. Without these groups, there is one item per
//! violated property.

use crate::outcome::status::Status;
use crate::sections::exemptions::{group_hint, waiver_hint};
use crate::sections::failure::describe_divergence;
use crate::sections::headline::{UNMET_HEADING, group_facts, short_heading};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::{RunCount, Summary};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_sim::verdict::{ExpectationResult, Verdict};

/// A distinct failure of one scenario, or a problem with the command as a whole.
#[derive(Clone, Debug)]
pub(crate) struct FailureItem {
    /// The class of the failure.
    pub(crate) status: Status,
    /// What went wrong, in a few words.
    pub(crate) title: String,
    /// The causal trail, latest first. Empty if it is not known.
    pub(crate) trail: String,
    /// The number of failing runs, and of all runs. Empty for a problem of the whole command.
    pub(crate) rate: String,
    /// The seed and step of an example run; in a campaign, the smallest one. Empty if no single run
    /// shows the failure.
    pub(crate) example: String,
    /// The facts, as sentences.
    pub(crate) facts: Vec<String>,
    /// The path of its capsule.
    pub(crate) capsule: Option<String>,
    /// The command that reproduces the failure.
    pub(crate) replay: Option<String>,
}

impl FailureItem {
    /// Creates a failure item that is not tied to a run.
    pub(crate) fn new(status: Status, title: String, fact: String) -> Self {
        let (trail, rate, example) = Default::default();
        Self { status, title, trail, rate, example, facts: vec![fact], capsule: None, replay: None }
    }

    /// Returns the title followed by the failure rate.
    pub(crate) fn headline(&self) -> String {
        if self.rate.is_empty() { self.title.clone() } else { format!("{}, {}", self.title, self.rate) }
    }

    /// A name that is unique within the scenario and the same in every campaign.
    pub(crate) fn name(&self) -> String {
        match self.trail.as_str() {
            "" => self.title.clone(),
            trail => format!("{} after {trail}", self.title),
        }
    }

    /// Returns the facts, the example run and the reproduction command, one per line.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        let example = Some(&self.example).filter(|run| !run.is_empty());
        let example = example.map(|run| format!("example: {run}"));
        self.facts
            .iter()
            .cloned()
            .chain(example)
            .chain(self.replay.iter().map(|line| format!("replay: {line}")))
    }
}

/// Lists the distinct failures of a scenario. `groups` holds the failure groups of the whole
/// campaign, and may be empty.
pub(crate) fn failure_items(
    subject: &Subject,
    summary: &Summary,
    groups: &[FailureGroup],
) -> Vec<FailureItem> {
    let builder = ItemBuilder { subject, summary };
    let is_in_scenario =
        |group: &&FailureGroup| group.scenario == subject.name || group.scenario == subject.file;
    let mut items: Vec<FailureItem> =
        summary.difference.iter().map(|difference| builder.nondeterminism_item(difference)).collect();
    let grouped: Vec<FailureItem> =
        groups.iter().filter(is_in_scenario).map(|group| builder.group_item(group)).collect();
    match grouped.is_empty() {
        true => items.extend(summary.violation.iter().flat_map(|verdict| builder.violation_items(verdict))),
        false => items.extend(grouped),
    }
    // A violation has no group if its rerun, which writes the capsule, was interrupted or passed.
    if summary.violated > 0 && items.iter().all(|item| item.status != Status::Violated) {
        items.extend(
            summary.found.iter().map(|(property, count)| builder.violation_item(*property, *count, None)),
        );
    }
    let is_covered =
        |expectation: &str| groups.iter().filter(is_in_scenario).any(|group| group.covers(expectation));
    let unmet =
        summary.missed.iter().filter(|verdict| !verdict.unmet().all(|result| is_covered(&result.what)));
    items.extend(unmet.map(|verdict| builder.unmet_item(verdict)));
    let results = summary.evaluate(&subject.scenario);
    items.extend(results.never_met().map(|expectation| {
        builder.all_runs_item(expectation.to_owned(), "no run met this expectation".to_owned())
    }));
    let bounds = results.bound_results().filter(|(_, bound)| !bound.held);
    items.extend(bounds.map(|(_, bound)| builder.all_runs_item(bound.what.clone(), bound.sentence())));
    items
}

/// Builds the failure items of one scenario from its summary.
struct ItemBuilder<'a> {
    subject: &'a Subject,
    summary: &'a Summary,
}

impl ItemBuilder<'_> {
    fn rate(&self, runs: u64) -> String {
        format!("{} of {}", format_number(runs), pluralize(self.summary.totals.runs, "run"))
    }

    fn hint(&self, property: Property) -> Option<String> {
        waiver_hint(property, self.summary.found.keys().copied())
    }

    fn group_item(&self, group_item: &FailureGroup) -> FailureItem {
        let program = &self.subject.asked.program;
        let replay_capsule =
            |replay_capsule: &String| format!("{program} replay {}", crate::subject::quoted(replay_capsule));
        let rerun = || self.subject.reproduce_command(group_item.seed);
        FailureItem {
            status: Status::of_failure(group_item.property),
            title: if group_item.is_unmet_expectation() {
                UNMET_HEADING.to_owned()
            } else {
                short_heading(group_item.property)
            },
            trail: group_item.trail.join(", "),
            rate: self.rate(group_item.runs),
            example: seed_and_step(group_item.seed, group_item.step),
            facts: group_facts(group_item)
                .into_iter()
                .chain(group_hint(group_item, self.summary.found.keys().copied()))
                .collect(),
            capsule: group_item.capsule.clone(),
            replay: Some(group_item.capsule.as_ref().map_or_else(rerun, replay_capsule)),
        }
    }

    /// Returns one item per violated safety or liveness property. Invariant violations are precursors of
    /// those, so they are listed only if there is none. The facts come from the run of `verdict`.
    fn violation_items(&self, verdict: &Verdict) -> Vec<FailureItem> {
        let class = self.summary.found.keys().map(|property| property.class()).min();
        let to_item = |(&property, to_item): (&Property, &RunCount)| {
            let sample = verdict.violations().find(|violation| violation.property == property);
            self.violation_item(property, *to_item, sample.map(|violation| (verdict.seed, violation)))
        };
        let worst = self.summary.found.iter().filter(|(property, _)| Some(property.class()) == class);
        let mut items: Vec<FailureItem> = worst.map(to_item).collect();
        let first = verdict.violations().next().map(|first| short_heading(first.property));
        items.sort_by_key(|item| Some(&item.title) != first.as_ref());
        items
    }

    fn violation_item(
        &self,
        property: Property,
        count: RunCount,
        sample: Option<(u64, &Finding)>,
    ) -> FailureItem {
        let fact = |fact: &Fact| format!("{}, step {}", fact.text, format_number(fact.at.step));
        let facts = sample
            .iter()
            .flat_map(|(_, violation)| violation.facts.iter().map(fact))
            .chain(self.hint(property))
            .collect();
        let seed = sample.map_or(count.seed, |(seed, _)| seed);
        let item = self.base_item(Status::Violated, count.runs, seed, self.subject.reproduce_command(seed));
        let with_step = sample.map(|(seed, violation)| seed_and_step(seed, violation.at.step));
        FailureItem {
            title: short_heading(property),
            example: with_step.unwrap_or_else(|| item.example.clone()),
            facts,
            ..item
        }
    }

    fn unmet_item(&self, verdict: &Verdict) -> FailureItem {
        FailureItem {
            title: UNMET_HEADING.to_owned(),
            facts: verdict.unmet().map(ExpectationResult::sentence).collect(),
            ..self.base_item(
                Status::Unmet,
                self.summary.unmet,
                verdict.seed,
                self.subject.reproduce_command(verdict.seed),
            )
        }
    }

    fn nondeterminism_item(&self, nondeterminism_item: &Difference) -> FailureItem {
        let replay = self.subject.rerun_command(nondeterminism_item.seed, "--twice");
        FailureItem {
            title: "nondeterministic".to_owned(),
            facts: vec![describe_divergence(nondeterminism_item)],
            ..self.base_item(
                Status::Nondeterministic,
                self.summary.differing,
                nondeterminism_item.seed,
                replay,
            )
        }
    }

    /// Creates an item with the fields common to all single-run failures.
    fn base_item(&self, status: Status, runs: u64, seed: u64, replay: String) -> FailureItem {
        FailureItem {
            status,
            title: String::new(),
            trail: String::new(),
            rate: self.rate(runs),
            example: format!("seed {seed}"),
            facts: Vec::new(),
            capsule: None,
            replay: Some(replay),
        }
    }

    /// Creates an item for an expectation that is evaluated over all runs together.
    fn all_runs_item(&self, title: String, fact: String) -> FailureItem {
        let totals = &self.summary.totals;
        FailureItem {
            title,
            rate: format!("all {}", pluralize(totals.runs, "run")),
            example: String::new(),
            facts: vec![fact],
            ..self.base_item(
                Status::Unmet,
                totals.runs,
                self.subject.seeds.first(),
                self.subject.rerun_all_command(),
            )
        }
    }
}

fn seed_and_step(seed: u64, step: u32) -> String {
    format!("seed {seed}, step {}", format_number(step))
}
