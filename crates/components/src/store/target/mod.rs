//! The running log store.
//!
//! | module | job |
//! |---|---|
//! | `host` | speaking the log store protocol with one recorded and one plain process |
//! | `runs` | running the seeds of a campaign |
//! | `check`, `replay` | checking the protocol, and running one seed or capsule |
//! | `example` | shrinking, explaining and saving one failing run |
//! | `regression` | running a saved failure as a regression test |

mod check;
mod example;
mod host;
mod regression;
mod replay;
mod responses;
mod runs;

use crate::kind::ClusterDisk;
use crate::kind::component::ComponentError;
use crate::kind::start::StartSettings;
use crate::kind::target::Target;
use crate::store::STORE;
use crate::store::target::host::{StoreHost, StoreProgram};
use std::sync::atomic::AtomicBool;
use whitewater_host::Launcher;
use whitewater_store::internal::{Declarations, probe_limits};

/// The log store under test.
pub(crate) struct StoreTarget<'a> {
    program: StoreProgram,
    stop_flag: &'a AtomicBool,
    /// The disk with which the same command tests a Raft, if it does.
    cluster_disk: Option<ClusterDisk>,
}

pub(super) fn start<'a>(settings: &StartSettings<'a>) -> Result<Box<dyn Target + 'a>, ComponentError> {
    let command = settings.commands[0].as_ref().expect("a store has only one command");
    if !whitewater_host::CAN_RECORD {
        let help = "run this command in a Linux container or virtual machine; to test the rest here, use a project file without `store`";
        return Err(ComponentError::usage("a log store can be tested only on Linux, on x86-64 or arm64")
            .with_help(help));
    }
    let error = |reason: String| command.greeting_error(&STORE, &reason);
    let mut program = Launcher::new(command.line, command.working_dir, settings.timeouts)
        .and_then(StoreProgram::greet)
        .map_err(error)?;
    program.declarations.validate().map_err(error)?;
    program.check_tracing()?;
    let declarations = probe_limits(&mut StoreHost::new(&program, settings.stop_flag));
    program.declarations = declarations;
    Ok(Box::new(StoreTarget { program, stop_flag: settings.stop_flag, cluster_disk: settings.cluster_disk }))
}

impl StoreTarget<'_> {
    pub(crate) fn declarations(&self) -> &Declarations {
        &self.program.declarations
    }
}
