//! Random schedules within the bounds. They run in a real cluster without caching steps or merging
//! states, so they validate a system's fingerprints and give a digest of its behavior.

use crate::explore::cluster::ReplayCluster;
use crate::explore::{Bounds, Choice, ExploreEvent, ScheduleProgress, Table, fingerprint};
use crate::replica::{System, Unsupported};
use whitewater_scenario::draws::mix;

/// The length limit of a schedule, per node.
const EVENTS_PER_NODE: usize = 16;

/// The result of one random schedule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sample {
    /// A hash of all its steps.
    pub digest: u64,
    /// The progress that the schedule made.
    pub reached: ScheduleProgress,
    /// The number of events after which it violated a safety property, if it did.
    pub violated_after: Option<usize>,
}

/// Runs the schedule for `seed`. `results` holds the result of every step of earlier samples; the
/// system is rejected as nondeterministic if a step gives a different result.
pub(super) fn run<S: System>(
    cluster: &mut ReplayCluster<S>,
    mut remaining: Bounds,
    seed: u64,
    results: &mut Table<u64>,
) -> Result<Sample, Unsupported> {
    let mut rng_state = seed;
    let mut random_below = |limit: usize| {
        rng_state = fingerprint(&rng_state);
        (rng_state % limit as u64) as usize
    };
    // Delivering in order elects leaders and commits entries; choosing freely finds the rare branches.
    let in_order_bias = 1 << random_below(5);
    let (mut sample, mut next_undelivered) = (Sample::default(), 0);
    cluster.replay(&[]);
    for length in 1..=EVENTS_PER_NODE * usize::from(cluster.plan().nodes) {
        let state = cluster.state(remaining);
        let events = state.enabled_events();
        if events.is_empty() {
            break;
        }
        let is_next = |event: &&ExploreEvent| matches!(event, ExploreEvent::Arrives(index) if *index >= next_undelivered);
        let next = events.iter().find(is_next).filter(|_| random_below(in_order_bias) > 0);
        // Delivered messages stay in flight in this mode, so the cursor has to move past them.
        if let (Some(ExploreEvent::Arrives(index)), true) = (next, cluster.redelivers) {
            next_undelivered = index.saturating_add(1);
        }
        let chosen = next.copied().unwrap_or_else(|| events[random_below(events.len())]);
        // Mid-step crashes are kept rare, so that most schedules make progress first.
        let crashes = state.may_crash_in(chosen) && random_below(32) == 0;
        let choice =
            Choice { happens: chosen, crash_after: if crashes { 1 + random_below(4) as u8 } else { 0 } };
        let Some(step) = cluster.step(choice) else { break };
        remaining.consume(choice);
        let result = fingerprint(&(step.node, step.shared, &step.sent));
        sample.digest = mix(sample.digest, result);
        if cluster.violation().is_some() {
            sample.violated_after = Some(length);
            break;
        }
        // The explorer's cache assumes that equal keys give equal results. This tests that assumption.
        if *results.entry(state.cache_key(choice)).or_insert(result) != result {
            cluster.report_divergence();
        }
    }
    cluster.check_error().map(|()| Sample { reached: cluster.progress(), ..sample })
}
