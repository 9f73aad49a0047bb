//! What a component needs to start.

use crate::kind::component::ComponentError;
use crate::kind::target::Target;
use crate::kind::{ClusterDisk, ComponentKind};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_host::Timeouts;

pub(super) type StartFn = for<'a> fn(&StartSettings<'a>) -> Result<Box<dyn Target + 'a>, ComponentError>;

pub struct StartSettings<'a> {
    /// One for each of the descriptor's `commands`.
    pub commands: Vec<Option<ComponentCommand<'a>>>,
    pub timeouts: Timeouts,
    /// The disk with which the same command tests a Raft, if it does.
    pub cluster_disk: Option<ClusterDisk>,
    pub stop_flag: &'a AtomicBool,
}

/// The command that starts one build of a component.
pub struct ComponentCommand<'a> {
    pub line: &'a str,
    /// `None` means the working directory of this process.
    pub working_dir: Option<&'a Path>,
    /// Where the user gave the command, for error messages.
    pub source: String,
}

impl ComponentCommand<'_> {
    /// The error for a program that does not answer its first `hello`.
    pub(crate) fn greeting_error(&self, kind: ComponentKind, reason: &str) -> ComponentError {
        ComponentError::usage(format!("the {} `{}` does not answer: {reason}", kind.noun, self.line))
            .with_help(format!(
                "check {}; `whitewater schema {}` describes the protocol",
                self.source, kind.key
            ))
    }
}
