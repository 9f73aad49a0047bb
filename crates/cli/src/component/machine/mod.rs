//! Tests the user's state machine. `whitewater_machine` runs the scripts.
//!
//! | module | job |
//! |---|---|
//! | `program` | speaking the state machine protocol with a process |
//! | `sandbox` | the folders of durable replicas |
//! | `runs` | running the seeds of `test` |
//! | `example` | shrinking, explaining and saving one failing run |
//! | `regression` | running a saved failure as a regression test |

pub(crate) mod example;
mod program;
pub(crate) mod regression;
mod runs;
mod sandbox;

use crate::args::GlobalArgs;
use crate::component::machine::program::{MachineProgram, ProgramHost};
use crate::component::machine::sandbox::TempSandbox;
use crate::error::CliError;
use whitewater_campaign::internal::ComponentKind;
use whitewater_machine::internal::{Declarations, Host, Hosts, Outcome, ScriptKind, run_seed};

/// The state machine under test, and the old build that it upgrades.
pub(crate) struct MachineTarget {
    new: MachineProgram,
    old: Option<MachineProgram>,
}

impl MachineTarget {
    /// Greets the programs that the options or the project file name. Returns `None` if there are none.
    ///
    /// # Errors
    ///
    /// Returns an error if a program does not start or does not follow the protocol.
    pub(crate) fn start(global_args: &GlobalArgs) -> Result<Option<Self>, CliError> {
        let [new, old, _] = global_args.component_commands();
        match (new, old) {
            _ if !global_args.covers(ComponentKind::Machine) => Ok(None),
            (None, None) => Ok(None),
            (None, Some(_)) => {
                Err(CliError::usage("an old build is given, but no state machine to compare it with")
                    .with_help("set `machine` in whitewater.toml, or pass --machine"))
            }
            (Some(new), old) => Ok(Some(Self {
                new: MachineProgram::greet(&new, global_args.timeouts)?,
                old: old.map(|old| MachineProgram::greet(&old, global_args.timeouts)).transpose()?,
            })),
        }
    }

    pub(crate) fn declarations(&self) -> &Declarations {
        &self.new.declarations
    }

    pub(crate) fn old_declarations(&self) -> Option<&Declarations> {
        self.old.as_ref().map(|old| &old.declarations)
    }

    pub(crate) fn has_old_build(&self) -> bool {
        self.old.is_some()
    }
}

/// The processes and the folders of one thread.
pub(crate) struct Worker<'a> {
    new: ProgramHost<'a>,
    old: Option<ProgramHost<'a>>,
    /// Declared last, so that the processes end before their files are deleted.
    sandbox: TempSandbox,
}

impl Worker<'_> {
    pub(crate) fn hosts(&mut self) -> Hosts<'_> {
        let old = self.old.as_mut().map(|old| old as &mut dyn Host);
        Hosts { new: &mut self.new, old, sandbox: &mut self.sandbox }
    }

    pub(crate) fn run_seed(&mut self, scenario: ScriptKind, seed: u64) -> Outcome {
        let remote_outcome = (scenario == ScriptKind::Replicas).then(|| self.new.run_remotely(seed));
        remote_outcome.flatten().unwrap_or_else(|| run_seed(&mut self.hosts(), scenario, seed))
    }
}
