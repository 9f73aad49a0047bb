//! Protects regressions and other files from the output of `shrink`.

use crate::args::GlobalArgs;
use crate::atomic_file::write;
use crate::campaign::retry::regressions::folder::{is_regression, unshrunk_run_path};
use crate::error::CliError;
use crate::output::ownership::is_foreign;
use crate::output::{eprint, write_error};
use std::fs;
use std::path::Path;

/// Checks that the shrunk run of `input` may replace `output`. A regression's smaller run may miss the next bug of
/// its kind, so the run that found the failure is first copied to `NAME.original.json`, which `test` retries too.
pub(crate) fn prepare_output(
    input: &Path,
    output: &Path,
    is_unshrunk: bool,
    global_args: &GlobalArgs,
) -> Result<(), CliError> {
    let is_in_place = output.canonicalize().is_ok_and(|output| input.canonicalize().ok() == Some(output));
    let is_regression = is_regression(output, global_args);
    let refuse = |reason: &str| {
        let message = format!("refusing to overwrite {}: {reason}", output.display());
        Err(CliError::usage(message).with_help("name another file with -o"))
    };
    if !is_in_place && is_regression {
        return refuse("it is a regression");
    }
    if !is_in_place && is_foreign(output) {
        return refuse("it is not a capsule");
    }
    if is_regression && output.to_string_lossy().ends_with(".original.json") {
        return refuse("it is the original of a regression");
    }
    let original = unshrunk_run_path(output);
    if is_regression && is_unshrunk && is_foreign(&original) {
        return refuse(&format!("its original cannot be kept, because {} is no capsule", original.display()));
    }
    if is_regression && is_unshrunk && original.symlink_metadata().is_err() {
        fs::read(output)
            .and_then(|bytes| write(&original, bytes))
            .map_err(|error| write_error(&original.display().to_string(), &error))?;
        eprint(format_args!("kept the original as {}", original.display()));
    }
    Ok(())
}
