//! Runs scripts on a state machine, and compares its replicas.
//!
//! Raft gives every replica the same log, so a state machine only ever sees starts, entries, snapshots,
//! restores and crashes. A script lists those directly, without a cluster. The reference replica applies
//! every entry in order and does nothing else. The other replicas then run one after another, and are
//! compared with it.
//!
//! | module | job |
//! |---|---|
//! | `script`, `generate` | the steps of a run, and drawing them from a seed |
//! | `host` | what the engine needs from outside: the machine, folders and real time |
//! | `session` | making calls, and turning bad responses into failures |
//! | `reference`, `replica` | running the steps of the reference, and of the other replicas |
//! | `builds` | comparing the old build with the new one |
//! | `hazards` | the events that give a failure a cause of its own |
//! | `state` | comparing the text of two states |
//! | `outcome`, `evidence` | the result of a run, and what it exercised |

mod builds;
pub(crate) mod evidence;
pub(crate) mod generate;
pub(crate) mod hazards;
pub(crate) mod host;
pub(crate) mod outcome;
mod reference;
mod replica;
pub(crate) mod script;
pub(crate) mod session;
pub(crate) mod state;

use crate::engine::generate::{ScriptKind, generate};
use crate::engine::hazards::Hazard;
use crate::engine::host::Hosts;
use crate::engine::outcome::{Event, EventKind, Outcome, Verdict};
use crate::engine::reference::Log;
use crate::engine::replica::Replica;
use crate::engine::script::{REFERENCE_NODE, Script};
use crate::engine::session::{Conditions, RunResult, Session};

/// A failure that depends on map order may pass by chance, so a script runs this often without a hazard.
const ATTEMPTS_WITHOUT_HAZARD: u32 = 4;

/// Generates the script of a seed and runs it. A run that passes returns neither steps nor events.
pub fn run_seed(hosts: &mut Hosts<'_>, kind: ScriptKind, seed: u64) -> Outcome {
    let old_declarations = hosts.old.as_ref().map(|old| old.declarations());
    let script = generate(kind, seed, hosts.new.declarations(), old_declarations);
    let mut outcome = run(hosts, script, Conditions::default());
    if matches!(outcome.verdict, Verdict::Passed) {
        (outcome.script.steps, outcome.events) = (Vec::new(), Vec::new());
    }
    outcome
}

/// Runs a script. Commands that it does not contain yet are generated. If the run fails, the script of the outcome
/// may lack hazards that the failure does not need.
pub fn run(hosts: &mut Hosts<'_>, script: Script, conditions: Conditions) -> Outcome {
    let mut outcome = run_and_blame_build(hosts, script, conditions);
    for hazard in Hazard::ALL {
        let Verdict::Failed(failure) = &mut outcome.verdict else { break };
        let Some(mut milder) = hazard.remove_from(&outcome.script, &stopping_steps(&outcome.events, hazard))
        else {
            continue;
        };
        let attempts = if conditions.assumed_hazard == Some(hazard) { 0 } else { ATTEMPTS_WITHOUT_HAZARD };
        let milder_outcome = (0..attempts).find_map(|attempt| {
            milder.variation = outcome.script.variation.wrapping_add(attempt);
            Some(run_and_blame_build(hosts, milder.clone(), conditions))
                .filter(|other| other.failure().is_some())
        });
        let Some(milder_outcome) = milder_outcome else {
            failure.hazard = Some(hazard);
            break;
        };
        outcome = milder_outcome;
    }
    outcome
}

/// The positions of the steps in which a hazard has ended a replica's process.
fn stopping_steps(events: &[Event], hazard: Hazard) -> Vec<usize> {
    let is_stop = |event: &&Event| match hazard {
        Hazard::Interrupt => matches!(event.kind, EventKind::Interrupted { .. } | EventKind::Halted),
        Hazard::FullDisk | Hazard::StreamError => event.kind == EventKind::Halted,
        Hazard::Rollback | Hazard::RollingUpgrade | Hazard::PowerFailure => false,
    };
    events.iter().filter(is_stop).map(|event| event.step).collect()
}

/// The new build cannot be blamed for, say, a field that the old build omits from its snapshots. Such a bug also
/// shows if every replica runs the old build.
fn run_and_blame_build(hosts: &mut Hosts<'_>, script: Script, conditions: Conditions) -> Outcome {
    let mut outcome = run_once(hosts, script, conditions);
    if let Some(failure) = outcome.failure().filter(|failure| failure.follows_upgrade) {
        let mut script = outcome.script.clone();
        // The old build has failed on a command of the new one. That is its own bug if it logs such commands too.
        if failure.node == REFERENCE_NODE && failure.is_on_old_build {
            script.forget_commands();
        }
        let old_build_conditions = Conditions { only_old_build: true, ..conditions };
        if let Verdict::OldBuildFailed(failure) = run_once(hosts, script, old_build_conditions).verdict {
            outcome.verdict = Verdict::OldBuildFailed(failure);
        }
    }
    outcome
}

/// Like [`run`], but without the further runs that look for what a failure needs.
pub fn run_once(hosts: &mut Hosts<'_>, mut script: Script, conditions: Conditions) -> Outcome {
    let mut session = Session::new(hosts, &script, conditions);
    let verdict = run_steps(&mut session, &mut script).err().map_or(Verdict::Passed, |verdict| *verdict);
    let has_passed = matches!(verdict, Verdict::Passed);
    // A changed result fails only a run whose states agree. Otherwise, accepting it would hide diverging states.
    if has_passed && session.has_changed_result {
        return run_once(hosts, script, Conditions { stops_at_changed_result: true, ..conditions });
    }
    if !has_passed {
        script.steps.truncate(session.current_step + 1);
        // The new build's reference may have been further than the old one's, which failed.
        let step_count = script.steps.len();
        session.events.retain(|event| event.step < step_count);
    }
    session.finish(script, verdict)
}

fn run_steps(session: &mut Session<'_, '_>, script: &mut Script) -> RunResult {
    let log = Log::build(session, script)?;
    let reference_step_count = script.steps.partition_point(|step| step.node == REFERENCE_NODE);
    let other_steps = &script.steps[reference_step_count..];
    let (mut snapshots, mut first_step) = (Vec::new(), reference_step_count);
    for steps in other_steps.chunk_by(|a, b| a.node == b.node) {
        Replica::run(session, &log, &mut snapshots, steps, first_step)?;
        first_step += steps.len();
    }
    Ok(())
}
