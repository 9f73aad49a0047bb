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
//! | `state` | comparing the text of two states |
//! | `outcome`, `evidence` | the result of a run, and what it exercised |

pub(crate) mod evidence;
pub(crate) mod generate;
pub(crate) mod host;
pub(crate) mod outcome;
mod reference;
mod replica;
pub(crate) mod script;
pub(crate) mod session;
pub(crate) mod state;

use crate::engine::generate::{ScriptKind, generate};
use crate::engine::host::Hosts;
use crate::engine::outcome::{Outcome, Verdict};
use crate::engine::reference::Log;
use crate::engine::replica::Replica;
use crate::engine::script::{REFERENCE_NODE, Script};
use crate::engine::session::{Conditions, RunResult, Session};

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

/// Runs a script. Commands that it does not contain yet are generated.
pub fn run(hosts: &mut Hosts<'_>, script: Script, conditions: Conditions) -> Outcome {
    let mut outcome = run_once(hosts, script, conditions);
    // The new build cannot be blamed for, say, a field that the old build omits from its snapshots. Such
    // a bug also shows if every replica runs the old build.
    if matches!(&outcome.verdict, Verdict::Failed(failure) if failure.follows_upgrade) {
        let old_build_conditions = Conditions { only_old_build: true, ..conditions };
        if let Verdict::OldBuildFailed(failure) =
            run_once(hosts, outcome.script.clone(), old_build_conditions).verdict
        {
            outcome.verdict = Verdict::OldBuildFailed(failure);
        }
    }
    outcome
}

fn run_once(hosts: &mut Hosts<'_>, mut script: Script, conditions: Conditions) -> Outcome {
    let mut session = Session::new(hosts, &script, conditions);
    let verdict = run_steps(&mut session, &mut script).err().map_or(Verdict::Passed, |verdict| *verdict);
    if !matches!(verdict, Verdict::Passed) {
        script.steps.truncate(session.current_step + 1);
    }
    session.finish(script, verdict)
}

fn run_steps(session: &mut Session<'_, '_>, script: &mut Script) -> RunResult {
    let reference_step_count = script.steps.iter().take_while(|step| step.node == REFERENCE_NODE).count();
    let (reference_steps, other_steps) = script.steps.split_at_mut(reference_step_count);
    let log = Log::build(session, reference_steps)?;
    let (mut snapshots, mut first_step) = (Vec::new(), reference_step_count);
    for steps in other_steps.chunk_by(|a, b| a.node == b.node) {
        Replica::run(session, &log, &mut snapshots, steps, first_step)?;
        first_step += steps.len();
    }
    Ok(())
}
