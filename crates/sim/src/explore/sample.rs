//! Random schedules within the bounds. They run in a real cluster, and skip no step and merge no states, so
//! they test the fingerprints of a system and identify its behaviour.

use crate::explore::trial::Trial;
use crate::explore::{Bounds, Choice, Happens, Reached, Table, fingerprint};
use crate::replica::{System, Unsupported};
use whitewater_scenario::chance::mix;

/// The length limit of a schedule, per node.
const EVENTS_PER_NODE: usize = 16;

/// The result of one random schedule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sample {
    /// A hash of all its steps.
    pub digest: u64,
    /// How far it got.
    pub reached: Reached,
    /// The number of events after which it violated a safety property, if it did.
    pub violated_after: Option<usize>,
}

/// Runs the schedule of `seed`. `results` holds the result of every step of earlier samples; the system is
/// refused if the same step has another result now.
pub(super) fn run<S: System>(
    trial: &mut Trial<S>,
    mut left: Bounds,
    seed: u64,
    results: &mut Table<u64>,
) -> Result<Sample, Unsupported> {
    let mut random = seed;
    let mut below = |limit: usize| {
        random = fingerprint(&random);
        (random % limit as u64) as usize
    };
    // Delivering in order elects leaders and commits entries; choosing freely finds the rare branches.
    let calm = 1 << below(5);
    let (mut sample, mut oldest) = (Sample::default(), 0);
    trial.repeat(&[]);
    for length in 1..=EVENTS_PER_NODE * usize::from(trial.plan().nodes) {
        let state = trial.state(left);
        let events = state.events();
        if events.is_empty() {
            break;
        }
        let is_next = |event: &&Happens| matches!(event, Happens::Arrives(number) if *number >= oldest);
        let next = events.iter().find(is_next).filter(|_| below(calm) > 0);
        if let (Some(Happens::Arrives(number)), true) = (next, trial.keeps) {
            oldest = number.saturating_add(1);
        }
        let happens = next.copied().unwrap_or_else(|| events[below(events.len())]);
        let crashes = state.may_crash_in(happens) && below(32) == 0;
        let choice = Choice { happens, crash_after: if crashes { 1 + below(4) as u8 } else { 0 } };
        let Some(step) = trial.step(choice) else { break };
        left.take(choice);
        let result = fingerprint(&(step.node, step.shared, &step.sent));
        sample.digest = mix(sample.digest, result);
        if trial.violated().is_some() {
            sample.violated_after = Some(length);
            break;
        }
        if *results.entry(state.key(choice)).or_insert(result) != result {
            trial.diverged();
        }
    }
    trial.check().map(|()| Sample { reached: trial.reached(), ..sample })
}
