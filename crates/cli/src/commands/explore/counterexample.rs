//! Saves a counterexample found by `explore` as a capsule (replayable failing run), and explains
//! it.

use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read_generated_file;
use crate::input::load::load_file;
use crate::input::single_run;
use crate::output::report_folder::ReportFolder;
use crate::output::{print_error, write_error};
use crate::replay::capsule::explain_capsule;
use std::path::Path;
use whitewater_campaign::batch::RunnerFactory;
use whitewater_campaign::capsule::{explored_capsule, violation_messages};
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

/// Extra simulated time for replaying a previously saved counterexample, in case its violation
/// occurs later than recorded.
const EXTRA_RUN_TIME: Nanos = 1_000_000_000;

/// Saves a counterexample as a capsule (replayable failing run). If the file name is taken by a
/// smaller capsule that may still reproduce, adds a hash to the new file's name.
pub(super) fn save_capsule(
    violation: &Violation,
    runner_factory: RunnerFactory,
    exemptions: &Exemptions,
    folder: &ReportFolder,
) -> Result<Counterexample, CliError> {
    let property = violation.finding.property;
    let description = format!("Counterexample found by `explore`: {}.", property.violation_heading());
    let Some((text, violation_step)) =
        explored_capsule(&violation.plan, property, runner_factory, &description, exemptions)
    else {
        return Err(CliError::new(
            Exit::NotReproduced,
            format!(
                "the search found a violation of {} that did not reproduce; the system \
                 is nondeterministic or sensitive to millisecond timing\n  {}",
                property.name(),
                violation_messages(&violation.finding).join("\n  ")
            ),
        ));
    };
    let mut name = format!("{}-{}", violation.plan.name.replace('/', "-"), property.name());
    let read_capsule = |name: &str| read_generated_file(&folder.failures_dir().join(format!("{name}.json")));
    while read_capsule(&name)
        .is_ok_and(|old_capsule| must_keep_old_capsule(&old_capsule, &text, runner_factory, exemptions))
    {
        name += &format!("-{:08x}", fingerprint(&text) as u32);
    }
    let capsule = folder.save_capsule(&format!("{name}.json"), &text);
    let capsule =
        capsule.map_err(|error| write_error(&folder.failures_dir().display().to_string(), &error))?;
    Ok(Counterexample { property, step: violation_step, capsule })
}

/// Returns true if the saved run `old_capsule` must not be overwritten by `new_capsule`: it is
/// smaller, and either still reproduces or was recorded with another system.
#[expect(clippy::disallowed_methods, reason = "it only looks for one violation, in an edited plan")]
fn must_keep_old_capsule(
    old_capsule: &str,
    new_capsule: &str,
    runner_factory: RunnerFactory,
    exemptions: &Exemptions,
) -> bool {
    let (Some((plan, failure)), Some((new_plan, new_failure))) =
        (parse_capsule(old_capsule), parse_capsule(new_capsule))
    else {
        return false;
    };
    let reproduces = |extra_time: Nanos| {
        let plan = Plan { run_for: plan.run_for + extra_time, ..plan.clone() };
        let mut runner = runner_factory();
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

/// Explains a counterexample. If no explanation can be built, shows the violation's details
/// instead. In both cases the text ends with the command that reproduces the run.
pub(super) fn explain_counterexample(
    violation: &Violation,
    counterexample: &Counterexample,
    program: &str,
    systems: &[SystemEntry],
) -> StyledText {
    let file = Path::new(&counterexample.capsule);
    let render_explanation = || {
        let loaded_scenario = load_file(file, None).map_err(print_error).ok()?;
        let (verdict, explanation) = explain_capsule(file, program, systems)?;
        let options = CommandOptions { program: program.to_owned(), ..CommandOptions::default() };
        let scenario_info = single_run::scenario_info(&loaded_scenario, verdict.seed, options);
        Some(ExplainedRun { subject: &scenario_info, verdict: &verdict, explanation: &explanation }.render())
    };
    // Do not explain a failure of the external program itself. An explanation takes several runs, and
    // each would wait for a timeout if the program hangs.
    let program_failed =
        counterexample.property == Property::Panicked && violation.plan.system.name == EXTERNAL_SYSTEM;
    (!program_failed)
        .then(render_explanation)
        .flatten()
        .unwrap_or_else(|| counterexample.render(&violation.finding, program))
}
