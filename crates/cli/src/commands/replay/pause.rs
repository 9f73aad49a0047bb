//! `replay --pause-at`: runs a seed, and stops before a step for pdb, Delve or gdb.

use crate::error::CliError;
use crate::exit::Exit;
use crate::input::single_run::usage_error;
use crate::output::{Output, eprint};
use crate::program::attach::{trap_if_debugged, wait_for_debugger};
use crate::replay::selection::{SelectedRun, exemption_notes, exit_code_for_verdict};
use std::ops::ControlFlow;
use whitewater_campaign::SeedRequest;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::finding::matching_finding;
use whitewater_check::types::At;
use whitewater_report::debugger::result;
use whitewater_scenario::text::format_duration;
use whitewater_sim::run::Settings;
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_systems::program::{NAME, pause_at_next_event};

struct PauseObserver {
    step: u32,
    is_external_program: bool,
}

impl RunObserver for PauseObserver {
    fn sees(&mut self, _: &dyn ClusterState) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn breakpoint(&self) -> Option<(u32, fn(At))> {
        Some((self.step, if self.is_external_program { pause_external_program } else { pause_this_process }))
    }
}

fn print_pause_notice(At { time, step, node }: At) {
    eprint(format_args!("Paused before step {step}: {node} at {}. Timeouts are off.", format_duration(time)));
}

fn pause_external_program(position: At) {
    print_pause_notice(position);
    pause_at_next_event();
}

fn pause_this_process(position: At) {
    print_pause_notice(position);
    if !trap_if_debugged() {
        wait_for_debugger(std::process::id());
    }
}

/// Runs the selected scenario and seed, pausing before `step`, and prints the result.
pub(super) fn run_with_pause(
    selection: &SelectedRun,
    batch: &Batch<'_>,
    step: u32,
    settings: Settings,
    program: &str,
    mut output: Output,
) -> Result<Exit, CliError> {
    let plan = batch.plan(selection.seed);
    let observer = PauseObserver { step, is_external_program: plan.system.name == NAME };
    let request = SeedRequest { settings, observer: Some(Box::new(observer)), ..SeedRequest::default() };
    let verdict = selection.run(batch, request, program)?;
    output.write_styled(&exemption_notes(batch));
    output.write_styled(&result(&verdict));
    output.finish()?;
    if verdict.steps < step {
        let message =
            format!("the run ends at step {}; choose an earlier step for --pause-at", verdict.steps);
        return Err(usage_error(&selection.loaded_scenario, &message));
    }
    let Some(failure) = selection.loaded_scenario.scenario.recorded_failure() else {
        return Ok(exit_code_for_verdict(&verdict));
    };
    // Match this run to the saved failure by property and step only. Comparing the run digests too
    // would need a second run if the failure was recorded with `--stop early`.
    if matching_finding(&verdict, failure)
        .is_some_and(|violation| u64::from(violation.at.step.max(1)) == failure.step)
    {
        return Ok(Exit::of_failure(failure.property));
    }
    eprint(format_args!(
        "Not reproduced: the capsule records {} at step {}",
        failure.property.name(),
        failure.step
    ));
    Ok(Exit::NotReproduced)
}
