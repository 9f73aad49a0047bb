//! The wall-clock limits on the system under test, from the command line or the project file.

use clap::Args;
use std::cell::Cell;
use std::time::Duration;
use whitewater_host as host;
use whitewater_scenario::scenario::duration;

const DEFAULT_START_TIMEOUT: Duration = Duration::from_secs(30);
const DEFAULT_PROGRAM_STEP_TIMEOUT: Duration = Duration::from_secs(5);
const DEFAULT_RUST_STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// The max number of requests to an external program before a run completes its first event: two
/// for the handshake, one to start each of up to 64 nodes, and one for the event. Hang detection
/// must allow time for all of them.
const MAX_STARTUP_ROUND_TRIPS: u32 = 2 + 64 + 1;

thread_local! {
    /// The timeouts of the running command. Thread-local, because `cargo test` can run several
    /// commands in one process.
    static CURRENT_TIMEOUTS: Cell<Timeouts> =
        const { Cell::new(Timeouts { start_timeout: None, step_timeout: None }) };
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct Timeouts {
    /// How long an external program may take to start [default: 30s]
    #[arg(long, global = true, value_name = "TIME", value_parser = parse_timeout)]
    pub(crate) start_timeout: Option<Duration>,
    /// How long a step may take before it counts as a hang [default: 5s; 10s for a Rust adapter]
    #[arg(long, global = true, value_name = "TIME", value_parser = parse_timeout)]
    pub(crate) step_timeout: Option<Duration>,
}

impl Timeouts {
    /// The timeouts of the command that runs on this thread.
    pub(crate) fn current() -> Self {
        CURRENT_TIMEOUTS.get()
    }

    pub(crate) fn set_for_thread(self) {
        CURRENT_TIMEOUTS.set(self);
    }

    /// Fills in each timeout that is not set with the value from `defaults`.
    pub(crate) fn fill_unset_from(self, defaults: Self) -> Self {
        Self {
            start_timeout: self.start_timeout.or(defaults.start_timeout),
            step_timeout: self.step_timeout.or(defaults.step_timeout),
        }
    }

    /// Formats the timeouts that are set as command-line options, each with a leading space.
    pub(crate) fn to_cli_flags(self) -> String {
        let flags = [("start", self.start_timeout), ("step", self.step_timeout)];
        flags
            .into_iter()
            .filter_map(|(name, timeout)| Some(format!(" --{name}-timeout {:?}", timeout?)))
            .collect()
    }

    pub(crate) fn for_programs(self) -> host::Timeouts {
        host::Timeouts {
            start: self.start_timeout.unwrap_or(DEFAULT_START_TIMEOUT),
            step: self.step_timeout.unwrap_or(DEFAULT_PROGRAM_STEP_TIMEOUT),
        }
    }

    /// Returns how long a worker thread may make no progress before it counts as hung. For an external
    /// program, this is long enough for the program's own start and step timeouts to expire first.
    pub(crate) fn watchdog_timeout(self, has_external_program: bool) -> Duration {
        if has_external_program {
            self.for_programs().start
                + self.for_programs().step * MAX_STARTUP_ROUND_TRIPS
                + DEFAULT_RUST_STEP_TIMEOUT
        } else {
            self.step_timeout.unwrap_or(DEFAULT_RUST_STEP_TIMEOUT)
        }
    }
}

/// Parses a wall-clock timeout such as `500ms` or `30s`. It must be at least 1 ms.
pub(crate) fn parse_timeout(text: &str) -> Result<Duration, &'static str> {
    let timeout =
        duration::parse(text).ok().filter(|nanos| *nanos <= duration::DAY).map(Duration::from_nanos);
    timeout
        .filter(|timeout| timeout.as_millis() > 0)
        .ok_or("expected a duration from 1ms to 1440m, such as 500ms or 30s")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_timeout_round_trips_through_its_command_line_flag() {
        for text in ["1ms", "1500us", "1001ms", "90s", "1440m"] {
            let flags =
                Timeouts { start_timeout: None, step_timeout: parse_timeout(text).ok() }.to_cli_flags();
            assert_eq!(parse_timeout(flags.strip_prefix(" --step-timeout ").unwrap()), parse_timeout(text));
        }
        for text in ["", "5", "0s", "-1s", "999us", "1441m"] {
            assert!(parse_timeout(text).is_err(), "{text}");
        }
    }
}
