//! Writes the capsule of a counterexample, and explains it.

use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::load_file;
use crate::input::single_run;
use crate::output::report_folder::Folder;
use crate::output::{print_error, verdict_on};
use crate::replay::capsule::story_of;
use std::fs;
use std::path::Path;
use whitewater_campaign::batch::MakeRunner;
use whitewater_campaign::capsule::{explored_capsule_with, facts};
use whitewater_campaign::explore::Violation;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_report::explored::Shown;
use whitewater_report::page::Page;
use whitewater_report::subject::Asked;
use whitewater_report::why::Why;
use whitewater_scenario::plan::{PROGRAM, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::found::Found;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::run::Settings;
use whitewater_systems::Listed;

/// How far an earlier capsule is run past its end, in case its violation now comes later.
const OVERTIME: Nanos = 1_000_000_000;

/// Writes the capsule of a counterexample. If a smaller capsule that may still reproduce has its name, the
/// new one gets a suffix.
pub(super) fn keep(
    violation: &Violation,
    runner: MakeRunner,
    exemptions: &Exemptions,
    folder: &Folder,
) -> Result<Shown, Error> {
    let property = violation.finding.property;
    let about = format!("Counterexample found by `explore`: {}.", property.heading());
    let Some((text, step)) = explored_capsule_with(&violation.plan, property, runner, &about, exemptions)
    else {
        return Err(Error::new(
            Exit::NotReproduced,
            format!(
                "the search found a violation of {} that did not reproduce; the system \
                 is nondeterministic or sensitive to millisecond timing\n  {}",
                property.name(),
                facts(&violation.finding).join("\n  ")
            ),
        ));
    };
    let mut name = format!("{}-{}", violation.plan.name.replace('/', "-"), property.name());
    let read = |name: &str| fs::read_to_string(folder.failures().join(format!("{name}.json")));
    while read(&name).is_ok_and(|old| must_stay(&old, &text, runner, exemptions)) {
        name += &format!("-{:08x}", fingerprint(&text) as u32);
    }
    let capsule = folder.keep(&format!("{name}.json"), &text);
    let capsule = capsule.map_err(|error| verdict_on(&folder.failures().display().to_string(), &error))?;
    Ok(Shown { property, step, capsule })
}

/// Returns true if `old` is a smaller capsule than `new`, and still reproduces or is of another system.
fn must_stay(old: &str, new: &str, runner: MakeRunner, exemptions: &Exemptions) -> bool {
    let (Some((plan, found)), Some((new_plan, new_found))) = (parsed(old), parsed(new)) else { return false };
    let reproduces = |overtime: Nanos| {
        let plan = Plan { run_for: plan.run_for + overtime, ..plan.clone() };
        let mut runner = runner();
        runner.exempt(exemptions);
        let verdict = runner.run(plan, &Settings::default());
        verdict.is_ok_and(|verdict| verdict.found_of(found.property).is_some())
    };
    (found.step, plan.timeline.len()) < (new_found.step, new_plan.timeline.len())
        && (found.system != new_found.system || reproduces(0) || reproduces(OVERTIME))
}

fn parsed(capsule: &str) -> Option<(Plan, Found)> {
    let scenario = Scenario::parse("capsule", capsule).ok()?;
    let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = scenario.seeds() else { return None };
    Some((scenario.plan(seed), scenario.found()?.clone()))
}

/// The explanation of a counterexample, or else its facts. Both end with the command that reproduces it.
pub(super) fn explained(violation: &Violation, shown: &Shown, program: &str, systems: &[Listed]) -> Page {
    let file = Path::new(&shown.capsule);
    let explain = || {
        let loaded = load_file(file, None).map_err(print_error).ok()?;
        let (verdict, story) = story_of(file, program, systems)?;
        let asked = Asked { program: program.to_owned(), ..Asked::default() };
        let subject = single_run::subject(&loaded, verdict.seed, asked);
        Some(Why { subject: &subject, verdict: &verdict, story: &story }.page())
    };
    // An explanation takes several runs, and each would wait for a program that hangs.
    let program_failed = shown.property == Property::Panicked && violation.plan.system.name == PROGRAM;
    (!program_failed).then(explain).flatten().unwrap_or_else(|| shown.page(&violation.finding, program))
}
