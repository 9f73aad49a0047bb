//! Capsules: a failing run as a scenario file that needs nothing else to replay.
//!
//! A capsule is the scenario with every random draw resolved, plus the failure that the run found.
//! A replay continues to the end of the plan, even if the original run ended early.

use crate::jobs::batch::{Batch, RunnerFactory};
use crate::shrink::ShrinkResult;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::ladder::encode;
use whitewater_scenario::plan::{LinkPlan, NetworkPlan, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::{RecordedFailure, ShrunkFrom};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::capsule::*;

/// Returns the capsule text for a run of `plan` that ended in `verdict`, including its intermediate
/// digests. `schema` is the path from the capsule to the JSON schema, for editors.
#[must_use]
pub fn capsule(
    batch: &Batch<'_>,
    plan: &Plan,
    verdict: &Verdict,
    finding: &Finding,
    schema: Option<&str>,
) -> String {
    let recorded = recorded_failure(verdict, finding);
    if recorded.is_unmet_expectation() {
        return add_schema(
            Scenario::format_plan_with(
                &single_run(plan),
                Some(&recorded),
                batch.scenario.about(),
                batch.scenario.exemptions(),
            ),
            schema,
        );
    }
    replace_schema(batch.scenario.resolved_text(plan, Some(&recorded)), schema)
}

/// The plan with a fixed seed, without the expectations that apply to many seeds together.
#[must_use]
pub fn single_run(plan: &Plan) -> Plan {
    Plan { free: false, drawn: Vec::new(), ..plan.clone().without_pooled_expectations() }
}

/// Returns the capsule text for a plan that was shrunk from another run. Reruns the plan to do so.
/// Returns `None` if the run does not violate the property, or the plan exceeds the limits of the
/// scenario format.
#[must_use]
pub fn small_capsule(
    plan: &Plan,
    property: Property,
    runner: RunnerFactory,
    origin: &ShrunkFrom,
    schema: Option<&str>,
) -> Option<String> {
    small_capsule_with(plan, property, runner, origin, schema, &Exemptions::default())
}

/// Like [`small_capsule`], for a run with waivers or known failures. The capsule records them.
#[must_use]
pub fn small_capsule_with(
    plan: &Plan,
    property: Property,
    runner: RunnerFactory,
    origin: &ShrunkFrom,
    schema: Option<&str>,
    exemptions: &Exemptions,
) -> Option<String> {
    shrunk_capsule_text(plan, property, runner, origin, schema, "", exemptions)
}

/// Like [`small_capsule`], for the result of [`shrink`](crate::shrink::shrink). The text also says
/// whether every remaining fault is needed.
#[must_use]
pub fn shrunk_capsule(
    shrunk: &ShrinkResult,
    property: Property,
    runner: RunnerFactory,
    origin: &ShrunkFrom,
    schema: Option<&str>,
) -> Option<String> {
    shrunk_capsule_with(shrunk, property, runner, origin, schema, &Exemptions::default())
}

/// Like [`shrunk_capsule`], for a run with waivers or known failures. The capsule records them.
#[must_use]
pub fn shrunk_capsule_with(
    shrunk: &ShrinkResult,
    property: Property,
    runner: RunnerFactory,
    origin: &ShrunkFrom,
    schema: Option<&str>,
    exemptions: &Exemptions,
) -> Option<String> {
    let minimality_note = match (shrunk.needs_every_fault(), shrunk.needs.is_empty()) {
        (true, _) if has_random_faults(&shrunk.plan.network) => {
            " The network still loses, duplicates or reorders messages at random."
        }
        (true, true) => " No fault is needed.",
        (true, false) => " Every remaining fault is needed.",
        (false, _) => " The shrink budget ran out, so some remaining faults may be unnecessary.",
    };
    shrunk_capsule_text(&shrunk.plan, property, runner, origin, schema, minimality_note, exemptions)
}

fn has_random_faults(network: &NetworkPlan) -> bool {
    network.links.iter().map(|(_, _, link)| link).chain([&network.all]).any(|link| {
        let reliable = LinkPlan::reliable(link.latency.clone());
        *link != reliable && *link != reliable.in_order()
    })
}

/// Returns the capsule text for a shrunk plan. `minimality_note` is appended to its description.
fn shrunk_capsule_text(
    plan: &Plan,
    property: Property,
    runner: RunnerFactory,
    origin: &ShrunkFrom,
    schema: Option<&str>,
    minimality_note: &str,
    exemptions: &Exemptions,
) -> Option<String> {
    let recorded = RecordedFailure {
        shrunk_from: Some(origin.clone()),
        ..rerun_for_failure(plan, property, runner, exemptions)?
    };
    let size_text = match recorded.step {
        step if property == Property::Progress => format!("a run that stalls at step {step}"),
        // The shrinker accepts more steps in return for fewer faults or less randomness.
        step if step > origin.steps => format!("a simpler run of {step} steps"),
        step => format!("{step} of its {} steps", origin.steps),
    };
    let description = format!(
        "Violates {}. Shrunk from seed {} of `{}` to {size_text}.{minimality_note}",
        property.name(),
        origin.seed,
        origin.scenario
    );
    let text =
        add_schema(Scenario::format_plan_with(plan, Some(&recorded), &description, exemptions), schema);
    // A shrunk plan can fall outside the limits of the scenario format, such as a run shorter than 1 ms.
    Scenario::parse("capsule", &text).is_ok().then_some(text)
}

/// Returns the capsule text for a schedule that an exploration found, and the number of steps up to
/// the violation. Returns `None` if a run of the schedule does not violate the property.
#[must_use]
pub fn explored_capsule(
    plan: &Plan,
    property: Property,
    runner: RunnerFactory,
    description: &str,
) -> Option<(String, u64)> {
    explored_capsule_with(plan, property, runner, description, &Exemptions::default())
}

/// Like [`explored_capsule`], for a search with waivers. The capsule records them.
#[must_use]
pub fn explored_capsule_with(
    plan: &Plan,
    property: Property,
    runner: RunnerFactory,
    description: &str,
    exemptions: &Exemptions,
) -> Option<(String, u64)> {
    let recorded = rerun_for_failure(plan, property, runner, exemptions)?;
    Some((Scenario::format_plan_with(plan, Some(&recorded), description, exemptions), recorded.step))
}

/// Reruns a plan and returns its violation of this property, if any.
fn rerun_for_failure(
    plan: &Plan,
    property: Property,
    runner: RunnerFactory,
    exemptions: &Exemptions,
) -> Option<RecordedFailure> {
    let settings = Settings { keep: Keep::Nothing, ladder: true, ..Settings::default() };
    let mut runner = runner();
    runner.exempt(exemptions);
    let verdict = runner.run(plan.clone(), &settings).ok()?;
    Some(recorded_failure(&verdict, verdict.failure_of(property)?))
}

/// Adds the path of the schema to the text of a scenario that has none.
fn add_schema(text: String, schema: Option<&str>) -> String {
    match schema {
        None => text,
        Some(schema) => {
            let schema = schema.replace('\\', "\\\\").replace('"', "\\\"");
            text.replacen("{\n", &format!("{{\n  \"$schema\": \"{schema}\",\n"), 1)
        }
    }
}

/// Converts a violation to the form that a capsule stores.
pub(crate) fn recorded_failure(verdict: &Verdict, finding: &Finding) -> RecordedFailure {
    RecordedFailure {
        property: finding.property,
        step: u64::from(finding.at.step.max(1)),
        time: Some(finding.at.time),
        digest: verdict.digest,
        version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        system: Some(verdict.system.clone()),
        facts: fact_texts(finding),
        ladder: Some(encode(&verdict.ladder)),
        shrunk_from: None,
    }
}

/// Returns the scenario of one run with every random draw resolved. The plan is not run, so the
/// text records no failure.
#[must_use]
pub fn resolved_scenario(batch: &Batch<'_>, seed: u64, schema: Option<&str>) -> String {
    replace_schema(batch.scenario.resolved_text(&batch.plan(seed), None), schema)
}

/// The facts of a finding, as text.
#[must_use]
pub fn fact_texts(finding: &Finding) -> Vec<String> {
    finding.facts.iter().map(|fact| fact.text.clone()).collect()
}

/// Replaces the path of the schema in the text of a scenario file.
fn replace_schema(text: String, schema: Option<&str>) -> String {
    const SCHEMA_PREFIX: &str = "  \"$schema\": ";
    let Some(schema) = schema else { return text };
    let line = |line: &str| match line.starts_with(SCHEMA_PREFIX) {
        true => format!("{SCHEMA_PREFIX}\"{}\",\n", schema.replace('\\', "\\\\").replace('"', "\\\"")),
        false => format!("{line}\n"),
    };
    text.lines().map(line).collect()
}
