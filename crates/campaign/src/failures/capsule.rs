//! Builds capsules. A capsule is a failing run saved as a self-contained scenario file.
//!
//! The file holds the scenario with every randomized setting fixed to the value that the run used,
//! plus the failure that the run found. A replay continues to the end of the plan, even if the
//! original run ended early.

use crate::jobs::batch::{Batch, RunnerFactory};
use crate::shrink::ShrinkResult;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::add_source_digest;
use whitewater_scenario::ladder::encode;
use whitewater_scenario::plan::{LinkPlan, NetworkPlan, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::{RecordedFailure, ShrunkFrom};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{ExpectationKey, Verdict};

/// Returns the text of a capsule (saved failing run) for a run of `plan` that ended in `verdict`,
/// including the run's intermediate digests. `schema` is the path from the capsule file to the JSON
/// schema, for editors.
#[must_use]
pub fn capsule(
    batch: &Batch<'_>,
    plan: &Plan,
    verdict: &Verdict,
    finding: &Finding,
    schema_path: Option<&str>,
) -> String {
    let failure_record = recorded_failure(verdict, finding);
    if failure_record.is_unmet_expectation() {
        // With its seed fixed, the capsule would also fail for what was expected only of all seeds together.
        let mut plan = Plan { free: false, drawn: Vec::new(), ..plan.clone() };
        let is_open = |key: ExpectationKey| {
            verdict.expected.iter().any(|result| result.over_seeds && result.what == key)
        };
        plan.expect.retain(|claim| !is_open(ExpectationKey::of(claim)));
        let scenario = batch.scenario;
        let text =
            Scenario::format_plan_with(&plan, Some(&failure_record), scenario.about(), scenario.exemptions());
        return add_schema_path(add_source_digest(text, scenario), schema_path);
    }
    replace_schema_path(batch.scenario.resolved_text(plan, Some(&failure_record)), schema_path)
}

/// Returns a copy of the plan for replaying one run: its seed is fixed, and the expectations that
/// only make sense across many seeds are removed.
#[must_use]
pub fn single_run_plan(plan: &Plan) -> Plan {
    Plan { free: false, drawn: Vec::new(), ..plan.clone().without_cross_seed_expectations() }
}

/// Reruns a shrunk plan and returns the text of its capsule, which includes the exemptions. Returns `None` if the
/// run does not violate the property, or if the plan exceeds the limits of the scenario format.
#[must_use]
pub fn small_capsule(
    plan: &Plan,
    property: Property,
    make_runner: RunnerFactory,
    shrunk_from: &ShrunkFrom,
    schema_path: Option<&str>,
    exemptions: &Exemptions,
) -> Option<String> {
    shrunk_scenario_text(plan, property, make_runner, shrunk_from, schema_path, "", exemptions)
}

/// Like [`small_capsule`], for the result of [`shrink`](crate::shrink::shrink). The description also says whether
/// every remaining fault is needed to reproduce the failure.
#[must_use]
pub fn shrunk_capsule(
    shrink_result: &ShrinkResult,
    property: Property,
    make_runner: RunnerFactory,
    shrunk_from: &ShrunkFrom,
    schema_path: Option<&str>,
    exemptions: &Exemptions,
) -> Option<String> {
    let needed_faults_note = match (shrink_result.needs_every_fault(), shrink_result.needs.is_empty()) {
        (true, _) if has_random_faults(&shrink_result.plan.network) => {
            " The network still loses, duplicates or reorders messages at random."
        }
        (true, true) => " No fault is needed.",
        (true, false) => " Every remaining fault is needed.",
        (false, _) => " The shrink budget ran out, so some remaining faults may be unnecessary.",
    };
    shrunk_scenario_text(
        &shrink_result.plan,
        property,
        make_runner,
        shrunk_from,
        schema_path,
        needed_faults_note,
        exemptions,
    )
}

fn has_random_faults(network: &NetworkPlan) -> bool {
    network.links.iter().map(|(_, _, link)| link).chain([&network.all]).any(|link| {
        let reliable_link = LinkPlan::reliable(link.latency.clone());
        *link != reliable_link && *link != reliable_link.in_order()
    })
}

/// Returns the text of a capsule (saved failing run) for a shrunk plan. `needed_faults_note` is appended
/// to the scenario's description.
fn shrunk_scenario_text(
    plan: &Plan,
    property: Property,
    make_runner: RunnerFactory,
    shrunk_from: &ShrunkFrom,
    schema_path: Option<&str>,
    needed_faults_note: &str,
    exemptions: &Exemptions,
) -> Option<String> {
    let failure_record = RecordedFailure {
        shrunk_from: Some(shrunk_from.clone()),
        ..rerun_for_failure(plan, property, make_runner, exemptions)?
    };
    let size_description = match failure_record.step {
        step if property == Property::Progress => format!("a run that stalls at step {step}"),
        // A shrunk run can be longer than the original, because the shrinker accepts more steps in
        // return for fewer faults or less randomness.
        step if step > shrunk_from.steps => format!("a simpler run of {step} steps"),
        step => format!("{step} of its {} steps", shrunk_from.steps),
    };
    let description = format!(
        "Violates {}. Shrunk from seed {} of `{}` to {size_description}.{needed_faults_note}",
        property.name(),
        shrunk_from.seed,
        shrunk_from.scenario
    );
    let text = add_schema_path(
        Scenario::format_plan_with(plan, Some(&failure_record), &description, exemptions),
        schema_path,
    );
    // A shrunk plan can fall outside the limits of the scenario format, such as a run shorter than 1 ms.
    Scenario::parse("capsule", &text).is_ok().then_some(text)
}

/// Returns the text of a capsule for a schedule found by exhaustive search, with its waivers, and the number of steps
/// up to the violation. Returns `None` if a run of the schedule does not violate the property.
#[must_use]
pub fn explored_capsule(
    plan: &Plan,
    property: Property,
    make_runner: RunnerFactory,
    description: &str,
    exemptions: &Exemptions,
) -> Option<(String, u64)> {
    let failure_record = rerun_for_failure(plan, property, make_runner, exemptions)?;
    Some((
        Scenario::format_plan_with(plan, Some(&failure_record), description, exemptions),
        failure_record.step,
    ))
}

/// Reruns a plan and returns its violation of this property, if any.
fn rerun_for_failure(
    plan: &Plan,
    property: Property,
    make_runner: RunnerFactory,
    exemptions: &Exemptions,
) -> Option<RecordedFailure> {
    let settings = Settings { keep: TraceRetention::Nothing, ladder: true, ..Settings::default() };
    let mut runner = make_runner();
    runner.exempt(exemptions);
    let verdict = runner.run(plan.clone(), &settings).ok()?;
    Some(recorded_failure(&verdict, verdict.failure_of(property)?))
}

/// Inserts a `$schema` line into the JSON text of a scenario that does not have one.
fn add_schema_path(text: String, schema_path: Option<&str>) -> String {
    match schema_path {
        None => text,
        Some(schema_path) => {
            let schema_path = schema_path.replace('\\', "\\\\").replace('"', "\\\"");
            text.replacen("{\n", &format!("{{\n  \"$schema\": \"{schema_path}\",\n"), 1)
        }
    }
}

/// Converts a violation to the failure record that is stored in a capsule (saved failing run).
pub(crate) fn recorded_failure(verdict: &Verdict, failure: &Finding) -> RecordedFailure {
    RecordedFailure {
        property: failure.property,
        step: u64::from(failure.at.step.max(1)),
        time: Some(failure.at.time),
        digest: verdict.digest,
        version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        system: Some(verdict.system.clone()),
        facts: violation_messages(failure),
        ladder: Some(encode(&verdict.ladder)),
        shrunk_from: None,
    }
}

/// Returns the scenario text for one seed, with every randomized setting fixed to that seed's value.
/// The plan is not run, so the text records no failure.
#[must_use]
pub fn resolved_scenario(batch: &Batch<'_>, seed: u64, schema_path: Option<&str>) -> String {
    replace_schema_path(batch.scenario.resolved_text(&batch.plan(seed), None), schema_path)
}

/// Returns the text of each statement that describes a violation.
#[must_use]
pub fn violation_messages(finding: &Finding) -> Vec<String> {
    finding.facts.iter().map(|violation_detail| violation_detail.text.clone()).collect()
}

/// Replaces the path of the schema in the text of a scenario file.
fn replace_schema_path(text: String, schema_path: Option<&str>) -> String {
    const SCHEMA_LINE_PREFIX: &str = "  \"$schema\": ";
    let Some(schema_path) = schema_path else { return text };
    let rewrite_line = |text_line: &str| match text_line.starts_with(SCHEMA_LINE_PREFIX) {
        true => {
            format!("{SCHEMA_LINE_PREFIX}\"{}\",\n", schema_path.replace('\\', "\\\\").replace('"', "\\\""))
        }
        false => format!("{text_line}\n"),
    };
    text.lines().map(rewrite_line).collect()
}
