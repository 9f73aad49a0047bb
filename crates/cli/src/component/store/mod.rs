//! Tests the user's log store. `whitewater_store` chooses and judges the crash states.
//!
//! | module | job |
//! |---|---|
//! | `host` | speaking the log store protocol with one recorded and one plain process |
//! | `runs` | running the seeds of `test` |
//! | `example` | shrinking, explaining and saving one failing run |
//! | `regression` | running a saved failure as a regression test |

pub(crate) mod example;
pub(crate) mod host;
pub(crate) mod regression;
mod runs;

use crate::args::GlobalArgs;
use crate::component::greeting_error;
use crate::component::store::host::StoreProgram;
use crate::error::CliError;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{ClusterDisk, ComponentKind};
use whitewater_host::internal::Launcher;
use whitewater_store::internal::Declarations;

/// The subfolder of a report folder that has the crashed folders.
pub(crate) const CRASHED_FOLDERS: &str = "crashed";

/// The log store under test.
pub(crate) struct StoreTarget<'a> {
    program: StoreProgram,
    stop_flag: &'a AtomicBool,
    /// The disk with which the same command tests a Raft, if it does.
    pub(crate) cluster_disk: Option<ClusterDisk>,
    /// Where to put the crashed folder of each reported failure.
    pub(crate) crashed_folders: Option<PathBuf>,
}

impl<'a> StoreTarget<'a> {
    /// Greets the program that the options or the project file name. Returns `None` if there is none.
    ///
    /// # Errors
    ///
    /// Returns an error if the program does not start, does not follow the protocol or cannot be traced.
    pub(crate) fn start(
        global_args: &GlobalArgs,
        stop_flag: &'a AtomicBool,
    ) -> Result<Option<Self>, CliError> {
        let [.., command] = global_args.component_commands();
        let Some(command) = command.filter(|_| global_args.covers(ComponentKind::Store)) else {
            return Ok(None);
        };
        if !whitewater_host::internal::CAN_RECORD {
            let help = "run this command in a Linux container or virtual machine; to test the rest here, use a project file without `store`";
            return Err(CliError::usage("a log store can be tested only on Linux, on x86-64 or arm64")
                .with_help(help));
        }
        let error = |reason: String| greeting_error(ComponentKind::Store, &command, &reason);
        let program = Launcher::new(command.line, command.working_dir, global_args.timeouts.for_programs())
            .and_then(StoreProgram::greet)
            .map_err(error)?;
        if program.declarations.parts.is_empty() {
            return Err(error("its `parts` are empty, so there is nothing to test".to_owned()));
        }
        program.check_tracing()?;
        Ok(Some(Self { program, stop_flag, cluster_disk: None, crashed_folders: None }))
    }

    pub(crate) fn declarations(&self) -> &Declarations {
        &self.program.declarations
    }
}
