//! The running state machine.
//!
//! | module | job |
//! |---|---|
//! | `program` | speaking the state machine protocol with a process |
//! | `recorded` | the process whose files are recorded, for power failures and full disks |
//! | `sandbox` | the folders of durable replicas |
//! | `runs` | running the seeds of a campaign |
//! | `check`, `replay` | checking the protocol, and running one seed or capsule |
//! | `transcript` | saving the calls of a run for a debugger |
//! | `example` | shrinking, explaining and saving one failing run |
//! | `regression` | running a saved failure as a regression test |

mod check;
mod example;
mod program;
mod recorded;
mod regression;
mod replay;
mod runs;
mod sandbox;
mod transcript;

use crate::kind::component::ComponentError;
use crate::kind::start::StartSettings;
use crate::kind::target::Target;
use crate::machine::target::program::{MachineProgram, ProgramHost};
use crate::machine::target::sandbox::TempSandbox;
use whitewater_machine::internal::{Declarations, Host, Hosts, Outcome, ScriptKind, run_seed};

/// The state machine under test, and the old build that it upgrades.
struct MachineTarget {
    new: MachineProgram,
    old: Option<MachineProgram>,
}

pub(super) fn start<'a>(settings: &StartSettings<'a>) -> Result<Box<dyn Target + 'a>, ComponentError> {
    let [Some(new), old] = &settings.commands[..] else {
        return Err(ComponentError::usage("an old build is given, but no state machine to compare it with")
            .with_help("set `machine` in whitewater.toml, or pass --machine"));
    };
    let greet = |command| MachineProgram::greet(command, settings.timeouts);
    Ok(Box::new(MachineTarget { new: greet(new)?, old: old.as_ref().map(greet).transpose()? }))
}

impl MachineTarget {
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
        let remote_outcome = matches!(scenario, ScriptKind::Replicas | ScriptKind::LongLog)
            .then(|| self.new.run_remotely(scenario, seed));
        remote_outcome.flatten().unwrap_or_else(|| run_seed(&mut self.hosts(), scenario, seed))
    }
}
