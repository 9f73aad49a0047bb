//! Capsules: a failing run as a scenario file that needs nothing else to replay.
//!
//! A capsule is the scenario with every random draw written out, together with what the run found. A replay of a
//! capsule goes on to the end of the plan, even if the original run ended early.

use crate::jobs::batch::{Batch, MakeRunner};
use crate::shrink::Shrunk;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::ladder::encode;
use whitewater_scenario::plan::{LinkPlan, NetworkPlan, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::found::{Found, ShrunkFrom};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// Returns the text of a capsule for a run of `plan` that ended in `verdict`, with its ladder of digests. `schema` is
/// the path from the capsule to the schema, for editors.
#[must_use]
pub fn capsule(
    batch: &Batch<'_>,
    plan: &Plan,
    verdict: &Verdict,
    finding: &Finding,
    schema: Option<&str>,
) -> String {
    let found = found(verdict, finding);
    if found.is_unmet_expectation() {
        return with_schema(
            Scenario::written_with(
                &single_run(plan),
                Some(&found),
                batch.scenario.about(),
                batch.scenario.exemptions(),
            ),
            schema,
        );
    }
    pointed(batch.scenario.resolved(plan, Some(&found)), schema)
}

/// The plan with a fixed seed, without the expectations that apply to many seeds together.
#[must_use]
pub fn single_run(plan: &Plan) -> Plan {
    Plan { free: false, drawn: Vec::new(), ..plan.clone().without_pooled_expectations() }
}

/// Returns the text of a capsule for a plan that was shrunk from another run. It runs the plan once more for that.
/// Returns `None` if the run does not violate the property, or the plan is outside the limits of a scenario.
#[must_use]
pub fn small_capsule(
    plan: &Plan,
    property: Property,
    runner: MakeRunner,
    from: &ShrunkFrom,
    schema: Option<&str>,
) -> Option<String> {
    small_capsule_with(plan, property, runner, from, schema, &Exemptions::default())
}

/// Like [`small_capsule`], for a run with waivers or known failures. The capsule records them.
#[must_use]
pub fn small_capsule_with(
    plan: &Plan,
    property: Property,
    runner: MakeRunner,
    from: &ShrunkFrom,
    schema: Option<&str>,
    exemptions: &Exemptions,
) -> Option<String> {
    small(plan, property, runner, from, schema, "", exemptions)
}

/// Like [`small_capsule`], for the result of [`shrink`](crate::shrink::shrink). The text also says what was proven
/// about the faults that are left.
#[must_use]
pub fn shrunk_capsule(
    shrunk: &Shrunk,
    property: Property,
    runner: MakeRunner,
    from: &ShrunkFrom,
    schema: Option<&str>,
) -> Option<String> {
    shrunk_capsule_with(shrunk, property, runner, from, schema, &Exemptions::default())
}

/// Like [`shrunk_capsule`], for a run with waivers or known failures. The capsule records them.
#[must_use]
pub fn shrunk_capsule_with(
    shrunk: &Shrunk,
    property: Property,
    runner: MakeRunner,
    from: &ShrunkFrom,
    schema: Option<&str>,
    exemptions: &Exemptions,
) -> Option<String> {
    let proven = match (shrunk.needs_every_fault(), shrunk.needs.is_empty()) {
        (true, _) if has_random_faults(&shrunk.plan.network) => {
            " The network still loses, duplicates or reorders messages at random."
        }
        (true, true) => " No fault is needed.",
        (true, false) => " Every remaining fault is needed.",
        (false, _) => " The shrink budget ran out, so some remaining faults may be unnecessary.",
    };
    small(&shrunk.plan, property, runner, from, schema, proven, exemptions)
}

fn has_random_faults(network: &NetworkPlan) -> bool {
    network.links.iter().map(|(_, _, link)| link).chain([&network.all]).any(|link| {
        let reliable = LinkPlan::reliable(link.latency.clone());
        *link != reliable && *link != reliable.in_order()
    })
}

/// Returns the text of a small capsule. `proven` is what it says about its faults.
fn small(
    plan: &Plan,
    property: Property,
    runner: MakeRunner,
    from: &ShrunkFrom,
    schema: Option<&str>,
    proven: &str,
    exemptions: &Exemptions,
) -> Option<String> {
    let found = Found { shrunk_from: Some(from.clone()), ..found_again(plan, property, runner, exemptions)? };
    let size = match found.step {
        step if property == Property::Progress => format!("a run that stalls at step {step}"),
        // The shrinker accepts more steps in return for fewer faults or less randomness.
        step if step > from.steps => format!("a simpler run of {step} steps"),
        step => format!("{step} of its {} steps", from.steps),
    };
    let about = format!(
        "Violates {}. Shrunk from seed {} of `{}` to {size}.{proven}",
        property.name(),
        from.seed,
        from.scenario
    );
    let text = with_schema(Scenario::written_with(plan, Some(&found), &about, exemptions), schema);
    // Shrinking can leave the limits of the scenario format, as with a run of less than 1 ms.
    Scenario::parse("capsule", &text).is_ok().then_some(text)
}

/// Returns the text of a capsule for a schedule that an exploration has found, and the number of steps up to the violation.
/// `None` if a run of the schedule does not violate the property.
#[must_use]
pub fn explored_capsule(
    plan: &Plan,
    property: Property,
    runner: MakeRunner,
    about: &str,
) -> Option<(String, u64)> {
    explored_capsule_with(plan, property, runner, about, &Exemptions::default())
}

/// Like [`explored_capsule`], for a search with waivers. The capsule records them.
#[must_use]
pub fn explored_capsule_with(
    plan: &Plan,
    property: Property,
    runner: MakeRunner,
    about: &str,
    exemptions: &Exemptions,
) -> Option<(String, u64)> {
    let found = found_again(plan, property, runner, exemptions)?;
    Some((Scenario::written_with(plan, Some(&found), about, exemptions), found.step))
}

/// Runs a plan, and returns what it finds of this property.
fn found_again(
    plan: &Plan,
    property: Property,
    runner: MakeRunner,
    exemptions: &Exemptions,
) -> Option<Found> {
    let settings = Settings { keep: Keep::Nothing, ladder: true, ..Settings::default() };
    let mut runner = runner();
    runner.exempt(exemptions);
    let verdict = runner.run(plan.clone(), &settings).ok()?;
    Some(found(&verdict, verdict.found_of(property)?))
}

/// Adds the path of the schema to the text of a scenario that has none.
fn with_schema(text: String, schema: Option<&str>) -> String {
    match schema {
        None => text,
        Some(schema) => {
            let schema = schema.replace('\\', "\\\\").replace('"', "\\\"");
            text.replacen("{\n", &format!("{{\n  \"$schema\": \"{schema}\",\n"), 1)
        }
    }
}

/// What a run found, in the form that a capsule stores.
pub(crate) fn found(verdict: &Verdict, finding: &Finding) -> Found {
    Found {
        property: finding.property,
        step: u64::from(finding.at.step.max(1)),
        time: Some(finding.at.time),
        digest: verdict.digest,
        version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        system: Some(verdict.system.clone()),
        facts: facts(finding),
        ladder: Some(encode(&verdict.ladder)),
        shrunk_from: None,
    }
}

/// Returns the scenario of one run with every random draw written out. It does not run the plan, so the text says
/// nothing about findings.
#[must_use]
pub fn written_out(batch: &Batch<'_>, seed: u64, schema: Option<&str>) -> String {
    pointed(batch.scenario.resolved(&batch.plan(seed), None), schema)
}

/// The facts of a finding, as text.
#[must_use]
pub fn facts(finding: &Finding) -> Vec<String> {
    finding.facts.iter().map(|fact| fact.text.clone()).collect()
}

/// Replaces the path of the schema in the text of a scenario file.
fn pointed(text: String, schema: Option<&str>) -> String {
    const SCHEMA: &str = "  \"$schema\": ";
    let Some(schema) = schema else { return text };
    let line = |line: &str| match line.starts_with(SCHEMA) {
        true => format!("{SCHEMA}\"{}\",\n", schema.replace('\\', "\\\\").replace('"', "\\\"")),
        false => format!("{line}\n"),
    };
    text.lines().map(line).collect()
}
