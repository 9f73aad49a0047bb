//! The clock of a program that scales it: by the `time_scale` that it declares, or by itself with `fits_clock`.

use crate::program::link::{REGISTERED_PROGRAM, program_of, request_own_timeout};
use crate::program::protocol::Hello;
use std::sync::OnceLock;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Release, Timing};

pub(super) const MAX_TIME_SCALE: u64 = 1_000_000;

/// Many languages have only signed integers.
const MAX_PROGRAM_TIME: Nanos = i64::MAX as Nanos;

/// The max election timeouts that a scenario can have, up to a day.
const OWN_TIMEOUT_RANGE_MS: (u64, u64) = (2, 24 * 3_600_000);

/// With timeouts further from the scenario's, the old release would elect no leader before it is upgraded, or keep none.
const MAX_TIMEOUT_RATIO: u64 = 4;

/// Returns true if there is a program, and it scales its clock unless a scenario is in real time.
#[must_use]
pub fn scales_clock() -> bool {
    REGISTERED_PROGRAM
        .get()
        .is_some_and(|program| program.hello.fits_clock || program.hello.time_scale > Some(1))
}

/// What a scenario's default max election timeout is on the program's scaled clock.
#[must_use]
pub fn own_max_election_timeout() -> Nanos {
    own_timeout_of(Release::New)
}

/// A time of the scenario as the old release of a kit must be told it. A kit fits its clock to the election timeout in
/// `start`, which would hide that the releases have different timeouts. With this, both clocks run at the same rate.
pub(super) fn in_old_release(time: Nanos) -> Nanos {
    if !Release::ALL.into_iter().filter_map(program_of).all(|program| program.hello.fits_clock) {
        return time;
    }
    let [old, new] = Release::ALL.map(|release| u128::from(own_timeout_of(release)));
    let stretched = Nanos::try_from(u128::from(time) * old / new).unwrap_or(Nanos::MAX);
    stretched.clamp(time / MAX_TIMEOUT_RATIO, time.saturating_mul(MAX_TIMEOUT_RATIO))
}

fn own_timeout_of(release: Release) -> Nanos {
    static TIMEOUTS: [OnceLock<Nanos>; 2] = [const { OnceLock::new() }; 2];
    let default = Timing::DEFAULT.election_timeout_max;
    let Some(program) = program_of(release) else { return default };
    *TIMEOUTS[release as usize].get_or_init(|| {
        // A kit runs the Raft to find out. If that crashes or hangs, so will the first run, which can explain it.
        let answer = program.hello.fits_clock.then(|| request_own_timeout(program).ok()).flatten();
        let scaled_default = TimeScale::of(&program.hello, false).to_program(default);
        let timeout = answer.map_or(scaled_default, |answer| answer.max_election_timeout);
        timeout.div_ceil(1_000_000).clamp(OWN_TIMEOUT_RANGE_MS.0, OWN_TIMEOUT_RANGE_MS.1) * 1_000_000
    })
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TimeScale(u64);

impl TimeScale {
    pub(super) fn of(hello: &Hello, is_real_time: bool) -> Self {
        Self(hello.time_scale.filter(|_| !is_real_time).unwrap_or(1))
    }

    pub(super) fn to_program(self, time: Nanos) -> Nanos {
        time.saturating_mul(self.0).min(MAX_PROGRAM_TIME.max(time))
    }

    /// Rounds up, so that a timer never fires before the program's deadline.
    pub(super) fn to_simulator(self, duration: Nanos) -> Nanos {
        if self.0 == 1 { duration } else { duration.div_ceil(self.0) }
    }
}
