//! Records what a child process does to the files in one folder.

#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", all(target_arch = "aarch64", target_env = "gnu"))
))]
#[path = "linux/mod.rs"]
mod platform;
#[cfg(not(all(
    target_os = "linux",
    any(target_arch = "x86_64", all(target_arch = "aarch64", target_env = "gnu"))
)))]
#[path = "unsupported.rs"]
mod platform;

pub(super) use platform::Recorder;

use crate::error::CliError;

pub(super) fn check_platform() -> Result<(), CliError> {
    match platform::IS_SUPPORTED {
        true => Ok(()),
        false => Err(CliError::usage("a log store can be tested only on Linux, on x86-64 or arm64").with_help(
            "run this command in a Linux container or virtual machine; to test the rest here, use a project file \
             without `store`",
        )),
    }
}
