//! Handles Ctrl-C and other termination signals. For a command with partial results, the first signal
//! asks it to stop and write them, and the second exits the process. Other commands exit on the
//! first signal.

use crate::exit::Exit;
use crate::output::eprint;
use crate::program::kill_all_programs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use whitewater_host::remove_scratch_folders;

/// Signals that arrive within this time of the first signal count as one, because the Unix
/// `timeout` utility sends two.
const SIGNAL_DEBOUNCE: Duration = Duration::from_millis(300);

static IS_SUSPENDED: AtomicBool = AtomicBool::new(false);

static HAS_PARTIAL_RESULTS: AtomicBool = AtomicBool::new(false);

/// From now on, the first signal only sets the flag, so that the command can write what it has.
pub(crate) fn keep_partial_results() {
    HAS_PARTIAL_RESULTS.store(true, Ordering::Relaxed);
}

/// Ignores signals during `work`, which waits for an interactive program that handles Ctrl-C itself.
pub(crate) fn ignoring_signals<T>(work: impl FnOnce() -> T) -> T {
    IS_SUSPENDED.store(true, Ordering::Relaxed);
    let result = work();
    IS_SUSPENDED.store(false, Ordering::Relaxed);
    result
}

/// Returns a flag that the first signal sets. Without `has_partial_results`, the first signal exits the process.
pub(crate) fn install_handler(has_partial_results: bool) -> Arc<AtomicBool> {
    HAS_PARTIAL_RESULTS.store(has_partial_results, Ordering::Relaxed);
    let stop_flag = Arc::new(AtomicBool::new(false));
    let handler_flag = Arc::clone(&stop_flag);
    let mut first_signal_time: Option<Instant> = None;
    let handler = move || {
        if IS_SUSPENDED.load(Ordering::Relaxed) {
            return;
        }
        let is_second_signal = first_signal_time.get_or_insert_with(Instant::now).elapsed() > SIGNAL_DEBOUNCE;
        if handler_flag.swap(true, Ordering::Relaxed) && is_second_signal
            || !HAS_PARTIAL_RESULTS.load(Ordering::Relaxed)
        {
            kill_all_programs();
            remove_scratch_folders();
            std::process::exit(Exit::Interrupted.code().into());
        }
    };
    if let Err(error) = ctrlc::set_handler(handler) {
        eprint(format_args!(
            "warning: cannot install a signal handler, so Ctrl-C will discard partial results: {error}"
        ));
    }
    stop_flag
}
