//! Handles Ctrl-C and other signals that ask the process to end. If a command has results before its end, the first
//! signal asks it to stop and write them, and the second signal ends the process. For other commands the first signal
//! ends the process.

use crate::exit::Exit;
use crate::output::say;
use crate::program::end_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Signals that follow the first one within this time are the same wish: `timeout` sends two.
const TOGETHER: Duration = Duration::from_millis(300);

/// Returns a flag that the first signal raises. Without `results`, the first signal ends the process.
pub(crate) fn flag(results: bool) -> Arc<AtomicBool> {
    let flag = Arc::new(AtomicBool::new(false));
    let raised = Arc::clone(&flag);
    let mut first: Option<Instant> = None;
    let handler = move || {
        let is_again = first.get_or_insert_with(Instant::now).elapsed() > TOGETHER;
        if raised.swap(true, Ordering::Relaxed) && is_again || !results {
            end_all();
            std::process::exit(Exit::Interrupted.code().into());
        }
    };
    if let Err(error) = ctrlc::set_handler(handler) {
        say(format_args!(
            "warning: cannot install a signal handler, so Ctrl-C will discard partial results: {error}"
        ));
    }
    flag
}
