//! `replay --pause-at`: executes a run exactly once, and stops before a step for pdb, Delve or gdb.

use crate::error::Error;
use crate::exit::Exit;
use crate::input::single_run::usage_error;
use crate::output::{Output, eprint};
use crate::program::attach::{trap_if_debugged, wait_for_debugger};
use crate::replay::selection::{Selection, exemption_notes, verdict_exit};
use std::ops::ControlFlow;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::finding::matching_finding;
use whitewater_check::types::At;
use whitewater_report::debugger::result;
use whitewater_sim::expectations::format_duration;
use whitewater_sim::run::Settings;
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_systems::program::{NAME, pause_at_next_event};

struct Pause {
    step: u32,
    is_external: bool,
}

impl RunObserver for Pause {
    fn sees(&mut self, _: &dyn ClusterState) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn breakpoint(&self) -> Option<(u32, fn(At))> {
        Some((self.step, if self.is_external { pause_program } else { pause_this_process }))
    }
}

fn print_pause_notice(At { time, step, node }: At) {
    eprint(format_args!("Paused before step {step}: {node} at {}. Timeouts are off.", format_duration(time)));
}

fn pause_program(position: At) {
    print_pause_notice(position);
    pause_at_next_event();
}

fn pause_this_process(position: At) {
    print_pause_notice(position);
    if !trap_if_debugged() {
        wait_for_debugger(std::process::id());
    }
}

/// Runs the selection with a pause before `step`, and prints its result.
pub(super) fn run(
    selection: &Selection,
    batch: &Batch<'_>,
    step: u32,
    program: &str,
    mut output: Output,
) -> Result<Exit, Error> {
    let plan = batch.plan(selection.seed);
    let pause = Pause { step, is_external: plan.system.name == NAME };
    let verdict = batch.new_runner().watched(plan, &Settings::default(), Box::new(pause));
    let verdict = verdict.map_err(|refusal| selection.report_unsupported(refusal, batch, program))?;
    output.write_styled(&exemption_notes(batch));
    output.write_styled(&result(&verdict));
    output.finish()?;
    if verdict.steps < step {
        let message =
            format!("the run ends at step {}; choose an earlier step for --pause-at", verdict.steps);
        return Err(usage_error(&selection.loaded, &message));
    }
    let Some(failure) = selection.loaded.scenario.recorded_failure() else {
        return Ok(verdict_exit(&verdict));
    };
    // Digests are not compared: for a capsule recorded with `--stop early`, that would take a second run.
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
