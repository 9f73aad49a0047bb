//! Writes the capsule of a counterexample, and explains it.

use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::load_file;
use crate::input::single_run;
use crate::output::report_folder::ReportFolder;
use crate::output::{print_error, report_write_error};
use crate::replay::capsule::explain_capsule;
use std::fs;
use std::path::Path;
use whitewater_campaign::batch::RunnerFactory;
use whitewater_campaign::capsule::{explored_capsule_with, fact_texts};
use whitewater_campaign::explore::Violation;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_report::explanation::ExplainedRun;
use whitewater_report::explore::Counterexample;
use whitewater_report::styled::StyledText;
use whitewater_report::subject::CommandOptions;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// How far an earlier capsule is run past its end, in case its violation now comes later.
const EXTRA_RUN_TIME: Nanos = 1_000_000_000;

/// Writes the capsule of a counterexample. If a smaller capsule that may still reproduce has its name, the
/// new one gets a suffix.
pub(super) fn save_capsule(
    violation: &Violation,
    runner: RunnerFactory,
    exemptions: &Exemptions,
    folder: &ReportFolder,
) -> Result<Counterexample, Error> {
    let property = violation.finding.property;
    let description = format!("Counterexample found by `explore`: {}.", property.heading());
    let Some((text, step)) =
        explored_capsule_with(&violation.plan, property, runner, &description, exemptions)
    else {
        return Err(Error::new(
            Exit::NotReproduced,
            format!(
                "the search found a violation of {} that did not reproduce; the system \
                 is nondeterministic or sensitive to millisecond timing\n  {}",
                property.name(),
                fact_texts(&violation.finding).join("\n  ")
            ),
        ));
    };
    let mut name = format!("{}-{}", violation.plan.name.replace('/', "-"), property.name());
    let read = |name: &str| fs::read_to_string(folder.failures().join(format!("{name}.json")));
    while read(&name).is_ok_and(|old| must_keep_old(&old, &text, runner, exemptions)) {
        name += &format!("-{:08x}", fingerprint(&text) as u32);
    }
    let capsule = folder.save_capsule(&format!("{name}.json"), &text);
    let capsule =
        capsule.map_err(|error| report_write_error(&folder.failures().display().to_string(), &error))?;
    Ok(Counterexample { property, step, capsule })
}

/// Returns true if capsule `old` is smaller than `new`, and still reproduces or is for another system.
fn must_keep_old(old: &str, new: &str, runner: RunnerFactory, exemptions: &Exemptions) -> bool {
    let (Some((plan, failure)), Some((new_plan, new_failure))) = (parse_capsule(old), parse_capsule(new))
    else {
        return false;
    };
    let reproduces = |extra_time: Nanos| {
        let plan = Plan { run_for: plan.run_for + extra_time, ..plan.clone() };
        let mut runner = runner();
        runner.exempt(exemptions);
        let verdict = runner.run(plan, &Settings::default());
        verdict.is_ok_and(|verdict| verdict.failure_of(failure.property).is_some())
    };
    (failure.step, plan.timeline.len()) < (new_failure.step, new_plan.timeline.len())
        && (failure.system != new_failure.system || reproduces(0) || reproduces(EXTRA_RUN_TIME))
}

fn parse_capsule(capsule: &str) -> Option<(Plan, RecordedFailure)> {
    let scenario = Scenario::parse("capsule", capsule).ok()?;
    let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = scenario.seeds() else { return None };
    Some((scenario.plan(seed), scenario.recorded_failure()?.clone()))
}

/// Explains a counterexample, or falls back to the violation's details. Both end with the command
/// that reproduces it.
pub(super) fn explain_counterexample(
    violation: &Violation,
    saved: &Counterexample,
    program: &str,
    systems: &[SystemEntry],
) -> StyledText {
    let file = Path::new(&saved.capsule);
    let explain = || {
        let loaded = load_file(file, None).map_err(print_error).ok()?;
        let (verdict, explanation) = explain_capsule(file, program, systems)?;
        let options = CommandOptions { program: program.to_owned(), ..CommandOptions::default() };
        let subject = single_run::subject(&loaded, verdict.seed, options);
        Some(ExplainedRun { subject: &subject, verdict: &verdict, story: &explanation }.render())
    };
    // An explanation takes several runs, and each would wait for a program that hangs.
    let program_failed =
        saved.property == Property::Panicked && violation.plan.system.name == EXTERNAL_SYSTEM;
    (!program_failed).then(explain).flatten().unwrap_or_else(|| saved.render(&violation.finding, program))
}
