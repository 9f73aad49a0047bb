//! What the command line asks of one run of a component.

use crate::args::choices::{OutputFormat, ShrinkFormat, TraceDetail};
use crate::args::{CliCommand, GlobalArgs, ReplayArgs, RunSelector};
use crate::atomic_file::{prepare_folder, write};
use crate::campaign::retry::regressions::shrinking::prepare_output;
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::report_folder::write_and_return_path;
use crate::output::{eprint, write_error};
use crate::runner::WORK_DIR;
use std::path::{Path, PathBuf};
use whitewater_components::{ComponentCapsule, ComponentKind};

/// What the command line asks for.
pub(super) struct RunRequest<'a> {
    pub(super) selector: &'a RunSelector,
    pub(super) format: OutputFormat,
    /// Where the report goes.
    pub(super) output: Option<&'a Path>,
    pub(super) is_traced: bool,
    /// For `shrink`: the path for the new capsule, if the user gave one.
    pub(super) shrink_to: Option<Option<&'a Path>>,
}

impl<'a> RunRequest<'a> {
    pub(super) fn new(command: &'a CliCommand, kind: ComponentKind, program: &str) -> Result<Self, CliError> {
        let request = if let CliCommand::Why(args) = command {
            let (format, output) = (args.results.format, args.results.output.as_deref());
            Self { selector: &args.which, format, output, is_traced: false, shrink_to: None }
        } else if let CliCommand::Replay(args) = command {
            reject_debugger_options(args)?;
            let (format, output) = (args.results.format, args.results.output.as_deref());
            Self {
                selector: &args.which,
                format,
                output,
                is_traced: args.trace != Some(TraceDetail::None),
                shrink_to: None,
            }
        } else if let CliCommand::Shrink(args) = command {
            let format =
                if args.format == ShrinkFormat::Json { OutputFormat::Json } else { OutputFormat::Human };
            Self {
                selector: &args.which,
                format,
                output: None,
                is_traced: false,
                shrink_to: Some(args.output.as_deref()),
            }
        } else {
            return Err(CliError::usage(format!(
                "this command takes a cluster's scenarios and capsules, not a {}'s",
                kind.noun
            ))
            .with_help(format!(
                "use `{program} test` or `fuzz` for many seeds, and `why`, `replay` or `shrink` for one run"
            )));
        };
        let changes = &request.selector.changes;
        if changes.system.is_some() || !changes.bugs.is_empty() || !changes.settings.is_empty() {
            return Err(CliError::usage(format!(
                "--set, --system and --bug apply to clusters, not to a {}",
                kind.noun
            )));
        }
        Ok(request)
    }

    pub(super) fn exit(&self, has_failed: bool, is_capsule: bool) -> Exit {
        match (has_failed, is_capsule) {
            // Shrinking succeeds if it has a failure to show.
            (true, _) if self.shrink_to.is_some() => Exit::Held,
            (true, _) => Exit::Violated,
            (false, true) => Exit::NotReproduced,
            (false, false) => Exit::Held,
        }
    }

    pub(super) fn default_report_dir(global_args: &GlobalArgs) -> PathBuf {
        if let Some(name) = &global_args.test_name {
            return Path::new(WORK_DIR).join(name);
        }
        global_args.project.as_ref().map(|project| project.folder.clone()).unwrap_or_default().join("reports")
    }

    /// Writes a shrunk capsule to the path that the user gave, or over the input if that is a capsule, or else to
    /// the project's report folder. Returns the path.
    pub(super) fn save_shrunk(
        &self,
        capsule: &ComponentCapsule,
        is_capsule: bool,
        global_args: &GlobalArgs,
    ) -> Result<String, CliError> {
        let path = self.shrink_to.flatten().or(is_capsule.then_some(&self.selector.file)).map(Path::to_owned);
        let default_folder = Self::default_report_dir(global_args).join("shrunk");
        let result = if let Some(path) = &path {
            prepare_output(&self.selector.file, path, true, global_args)?;
            write(path, &capsule.text).map(|()| path.display().to_string())
        } else {
            prepare_folder(&default_folder).and_then(|()| {
                write_and_return_path(&default_folder.join(capsule.file_name()), &capsule.text)
            })
        };
        let file = result
            .map_err(|error| write_error(&path.unwrap_or(default_folder).display().to_string(), &error))?;
        eprint(format_args!("wrote {file}"));
        Ok(file)
    }
}

fn reject_debugger_options(args: &ReplayArgs) -> Result<(), CliError> {
    let wants_debugger = args.interactive
        || args.to.is_some()
        || args.break_at.is_some()
        || args.exec.is_some()
        || args.pause_at.is_some();
    match wants_debugger {
        true => Err(CliError::usage("the debugger works only on clusters").with_help(
            "without these options, `replay` shows every call; for pdb, Delve or gdb, use --debugger",
        )),
        false => Ok(()),
    }
}
