//! Handles Ctrl-C and other termination signals. For a command with partial results, the first signal
//! asks it to stop and write them, and the second exits the process. Other commands exit on the
//! first signal.

use crate::exit::Exit;
use crate::output::eprint;
use crate::program::kill_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Signals within this time of the first count as one, because `timeout` sends two.
const DEBOUNCE: Duration = Duration::from_millis(300);

/// Returns a flag that the first signal sets. Without `has_partial_results`, the first signal exits the process.
pub(crate) fn install_handler(has_partial_results: bool) -> Arc<AtomicBool> {
    let stop = Arc::new(AtomicBool::new(false));
    let stop_flag = Arc::clone(&stop);
    let mut first_signal: Option<Instant> = None;
    let handler = move || {
        let is_repeated = first_signal.get_or_insert_with(Instant::now).elapsed() > DEBOUNCE;
        if stop_flag.swap(true, Ordering::Relaxed) && is_repeated || !has_partial_results {
            kill_all();
            std::process::exit(Exit::Interrupted.code().into());
        }
    };
    if let Err(error) = ctrlc::set_handler(handler) {
        eprint(format_args!(
            "warning: cannot install a signal handler, so Ctrl-C will discard partial results: {error}"
        ));
    }
    stop
}
