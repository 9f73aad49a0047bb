//! The wall-clock limits on the system under test, from the command line or the project file.

use clap::Args;
use std::cell::Cell;
use std::time::Duration;
use whitewater_scenario::scenario::duration;

const DEFAULT_START: Duration = Duration::from_secs(30);
const DEFAULT_PROGRAM_STEP: Duration = Duration::from_secs(5);
const DEFAULT_RUST_STEP: Duration = Duration::from_secs(10);

/// The watchdog sees no progress during a run's handshake, the start of up to 64 nodes, and its first event.
const STEPS_WITHOUT_PROGRESS: u32 = 2 + 64 + 1;

thread_local! {
    /// Per thread, because `cargo test` can run several commands in one process.
    static CURRENT: Cell<Timeouts> =
        const { Cell::new(Timeouts { start_timeout: None, step_timeout: None }) };
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct Timeouts {
    /// How long an external program may take to start [default: 30s]
    #[arg(long, global = true, value_name = "TIME", value_parser = parse)]
    pub(crate) start_timeout: Option<Duration>,
    /// How long a step may take before it counts as a hang [default: 5s; 10s for a Rust adapter]
    #[arg(long, global = true, value_name = "TIME", value_parser = parse)]
    pub(crate) step_timeout: Option<Duration>,
}

impl Timeouts {
    /// The timeouts of the command that runs on this thread.
    pub(crate) fn current() -> Self {
        CURRENT.get()
    }

    pub(crate) fn make_current(self) {
        CURRENT.set(self);
    }

    /// Takes the values that are not set from `other`.
    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            start_timeout: self.start_timeout.or(other.start_timeout),
            step_timeout: self.step_timeout.or(other.step_timeout),
        }
    }

    /// The flags that set these values, each after a space.
    pub(crate) fn flags(self) -> String {
        let flags = [("start", self.start_timeout), ("step", self.step_timeout)];
        flags.into_iter().filter_map(|(name, time)| Some(format!(" --{name}-timeout {:?}", time?))).collect()
    }

    pub(crate) fn program_start(self) -> Duration {
        self.start_timeout.unwrap_or(DEFAULT_START)
    }

    pub(crate) fn program_step(self) -> Duration {
        self.step_timeout.unwrap_or(DEFAULT_PROGRAM_STEP)
    }

    /// How long a campaign's thread may show no progress. A program's own timeouts must expire first.
    pub(crate) fn watchdog_timeout(self, has_program: bool) -> Duration {
        if has_program {
            self.program_start() + self.program_step() * STEPS_WITHOUT_PROGRESS + DEFAULT_RUST_STEP
        } else {
            self.step_timeout.unwrap_or(DEFAULT_RUST_STEP)
        }
    }
}

/// Parses a timeout.
pub(crate) fn parse(text: &str) -> Result<Duration, &'static str> {
    let time = duration::parse(text).ok().map(Duration::from_nanos);
    time.filter(|time| time.as_millis() > 0)
        .ok_or("expected a duration from 1ms to 1440m, such as 500ms or 30s")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_flags_parse_to_the_same_timeout() {
        for text in ["1ms", "1500us", "1001ms", "90s", "1440m"] {
            let flags = Timeouts { start_timeout: None, step_timeout: parse(text).ok() }.flags();
            assert_eq!(parse(flags.strip_prefix(" --step-timeout ").unwrap()), parse(text));
        }
        for text in ["", "5", "0s", "-1s", "999us", "1441m"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
