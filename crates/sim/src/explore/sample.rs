//! Runs random schedules within the exploration bounds. The schedules are simulated without caching
//! steps or merging states, so they can validate a system's fingerprints and give a digest of the
//! system's behavior.

use crate::explore::cluster::ReplayCluster;
use crate::explore::{Bounds, Choice, ExploreEvent, FingerprintMap, ScheduleProgress, fingerprint};
use crate::replica::{System, Unsupported};
use whitewater_scenario::draws::mix;

/// A random schedule has at most this many events for each node in the cluster.
const MAX_EVENTS_PER_NODE: usize = 16;

/// The result of one random schedule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sample {
    /// A hash of the results of all steps in the schedule.
    pub digest: u64,
    /// The schedule's counts of elections, commits and acknowledged writes.
    pub reached: ScheduleProgress,
    /// The number of events after which the schedule violated a safety property, or `None` if there was
    /// no violation.
    pub violated_after: Option<usize>,
}

/// Runs the schedule for `seed`. `known_step_results` holds the result of every step of earlier samples; the
/// system is rejected as nondeterministic if a step gives a different result.
pub(super) fn run_random_schedule<S: System>(
    cluster: &mut ReplayCluster<S>,
    mut remaining_budget: Bounds,
    seed: u64,
    known_step_results: &mut FingerprintMap<u64>,
) -> Result<Sample, Unsupported> {
    let mut rng_state = seed;
    let mut random_below = |limit: usize| {
        rng_state = fingerprint(&rng_state);
        (rng_state % limit as u64) as usize
    };
    // Mix two strategies: delivering messages in send order elects leaders and commits entries, while
    // picking events at random reaches rare code paths.
    let random_pick_one_in = 1 << random_below(5);
    let (mut sample, mut next_undelivered_index) = (Sample::default(), 0);
    cluster.replay(&[]);
    for event_count in 1..=MAX_EVENTS_PER_NODE * usize::from(cluster.plan().nodes) {
        let state = cluster.state(remaining_budget);
        let events = state.enabled_events();
        if events.is_empty() {
            break;
        }
        let is_undelivered_message = |event: &&ExploreEvent| matches!(event, ExploreEvent::Arrives(index) if *index >= next_undelivered_index);
        let next_delivery =
            events.iter().find(is_undelivered_message).filter(|_| random_below(random_pick_one_in) > 0);
        // With redelivery, a delivered message stays in flight, so advance the cursor past the message.
        if let (Some(ExploreEvent::Arrives(index)), true) = (next_delivery, cluster.allows_redelivery) {
            next_undelivered_index = index.saturating_add(1);
        }
        let chosen_event = next_delivery.copied().unwrap_or_else(|| events[random_below(events.len())]);
        // Mid-step crashes are kept rare, so that most schedules make progress first.
        let crashes_mid_step = state.may_crash_during(chosen_event) && random_below(32) == 0;
        let choice = Choice {
            happens: chosen_event,
            crash_after: if crashes_mid_step { 1 + random_below(4) as u8 } else { 0 },
        };
        let Some(step) = cluster.step(choice) else { break };
        remaining_budget.deduct_from_budget(choice);
        let result_hash = fingerprint(&(step.node, step.shared_state, &step.sent_messages));
        sample.digest = mix(sample.digest, result_hash);
        if cluster.violation().is_some() {
            sample.violated_after = Some(event_count);
            break;
        }
        // Verify the step cache's assumption that steps with equal cache keys give equal results.
        if *known_step_results.entry(state.cache_key(choice)).or_insert(result_hash) != result_hash {
            cluster.report_nondeterminism();
        }
    }
    cluster.ensure_no_error().map(|()| Sample { reached: cluster.progress(), ..sample })
}
