//! Hosts the programs that Whitewater tests. This crate reads the real clock, but never prints.
//!
//! | module | job |
//! |---|---|
//! | `allocator` | returning the memory of finished runs to the system |
//! | `process` | starting a program, exchanging lines with it, and cleaning up after it |
//! | `recorder` | observing the file operations of a child process |

#![allow(
    missing_docs,
    missing_debug_implementations,
    reason = "these lints guard a public API, and this crate has none"
)]

mod allocator;
mod process;
mod recorder;

pub use crate::allocator::limit_retained_memory;
pub use crate::process::command_line;
pub use crate::process::connection::{Connection, Launcher};
pub use crate::process::external::{ExternalProcess, LaunchOptions};
pub use crate::process::group::kill_all_programs;
pub use crate::process::scratch::{ScratchFolder, remove_scratch_folders};
pub use crate::process::stderr::has_written_to_stderr;
pub use crate::process::timeouts::Timeouts;
pub use crate::recorder::{CAN_RECORD, OpenWatcher, Recorder, without_reservations};
