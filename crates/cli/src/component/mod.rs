//! Tests the *components* of the user's service that need no cluster: its state machine and its log store. Their
//! crates have the engines, and this module supplies the processes, folders and threads.
//!
//! | module | job |
//! |---|---|
//! | `runs` | running the seeds of `test` on many threads |
//! | `regression` | the result of running a saved failure |
//! | `machine`, `store` | each component's protocol, runs and failures |

pub(crate) mod machine;
pub(crate) mod regression;
pub(crate) mod runs;
pub(crate) mod store;

use crate::args::{ComponentCommand, GlobalArgs};
use crate::component::machine::MachineTarget;
use crate::component::store::StoreTarget;
use crate::error::CliError;
use crate::files::read_generated_file;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{ComponentKind, capsule_kind};

/// The components under test.
#[derive(Default)]
pub(crate) struct Components<'a> {
    pub(crate) machine: Option<MachineTarget>,
    pub(crate) store: Option<StoreTarget<'a>>,
}

impl<'a> Components<'a> {
    /// Greets the programs that the options or the project file name.
    ///
    /// # Errors
    ///
    /// Returns an error if a program does not start or does not follow its protocol.
    pub(crate) fn start(global_args: &GlobalArgs, stop_flag: &'a AtomicBool) -> Result<Self, CliError> {
        Ok(Self {
            machine: MachineTarget::start(global_args)?,
            store: StoreTarget::start(global_args, stop_flag)?,
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.machine.is_none() && self.store.is_none()
    }
}

/// Returns the text of a file if it is a component's capsule.
pub(crate) fn read_if_capsule(path: &Path) -> Option<String> {
    path.is_file().then(|| read_generated_file(path).ok())?.filter(|text| capsule_kind(text).is_some())
}

/// The error for a program that does not answer its first `hello`.
fn greeting_error(kind: ComponentKind, command: &ComponentCommand<'_>, reason: &str) -> CliError {
    CliError::usage(format!("the {} `{}` does not answer: {reason}", kind.noun(), command.line)).with_help(
        format!("check {}; `whitewater schema {}` describes the protocol", command.source, kind.key()),
    )
}
