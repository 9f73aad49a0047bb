//! `replay --pause-at`: executes a run exactly once, and stops before a step for pdb, Delve or gdb.

use crate::error::Error;
use crate::exit::Exit;
use crate::input::single_run::refuse;
use crate::output::{Output, say};
use crate::program::attach::{trap_if_debugged, wait_for_debugger};
use crate::replay::selection::{Selection, exemption_notes, exit_of};
use std::ops::ControlFlow;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::failure::counterpart;
use whitewater_check::types::At;
use whitewater_report::debug::result;
use whitewater_sim::expectations::span;
use whitewater_sim::run::Settings;
use whitewater_sim::scene::{Scene, Spectator};
use whitewater_systems::program::{NAME, pause_at_next_event};

struct Pause {
    step: u32,
    is_external: bool,
}

impl Spectator for Pause {
    fn sees(&mut self, _: &dyn Scene) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn breakpoint(&self) -> Option<(u32, fn(At))> {
        Some((self.step, if self.is_external { pause_program } else { pause_this_process }))
    }
}

fn announce(At { time, step, node }: At) {
    say(format_args!("Paused before step {step}: {node} at {}. Timeouts are off.", span(time)));
}

fn pause_program(at: At) {
    announce(at);
    pause_at_next_event();
}

fn pause_this_process(at: At) {
    announce(at);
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
    let verdict = verdict.map_err(|refusal| selection.refuse(refusal, batch, program))?;
    output.page(&exemption_notes(batch));
    output.page(&result(&verdict));
    output.finish()?;
    if verdict.steps < step {
        let why = format!("the run ends at step {}; choose an earlier step for --pause-at", verdict.steps);
        return Err(refuse(&selection.loaded, &why));
    }
    let Some(found) = selection.loaded.scenario.found() else { return Ok(exit_of(&verdict)) };
    // Digests are not compared: for a capsule recorded with `--stop early`, that would take a second run.
    if counterpart(&verdict, found).is_some_and(|finding| u64::from(finding.at.step.max(1)) == found.step) {
        return Ok(Exit::of_failure(found.property));
    }
    say(format_args!("Not reproduced: the capsule records {} at step {}", found.property.name(), found.step));
    Ok(Exit::NotReproduced)
}
