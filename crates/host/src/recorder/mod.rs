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

pub use platform::{CAN_RECORD, OpenWatcher, Recorder, without_reservations};
