//! Pauses a run while the user attaches a native debugger.

use crate::output::eprint;
use std::io::stdin;

/// Prints how to attach to the process that hosts the nodes, and waits for Enter.
pub(crate) fn wait_for_debugger(pid: u32) {
    eprint(format_args!(
        "In another terminal, run `gdb -p {pid}` or `dlv attach {pid}`, set a breakpoint \
         and continue.\n\
         Then press Enter here to run the step."
    ));
    if !matches!(stdin().read_line(&mut String::new()), Ok(1..)) {
        eprint("warning: standard input is closed, so the run continues; use --pause-at in a terminal");
    }
}

/// Raises `SIGTRAP` to break into a debugger attached to this process. Returns false if no
/// debugger is detected.
pub(crate) fn trap_if_debugged() -> bool {
    #[cfg(target_os = "linux")]
    {
        use nix::sys::signal::{Signal, raise};
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let tracer_pid = status.lines().find_map(|line| line.strip_prefix("TracerPid:"));
        tracer_pid.is_some_and(|tracer_pid| tracer_pid.trim() != "0") && raise(Signal::SIGTRAP).is_ok()
    }
    #[cfg(not(target_os = "linux"))]
    false
}
