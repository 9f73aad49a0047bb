//! Generates timing variations of a saved schedule.
//!
//! An unrelated code change can perturb a recorded run: an extra fsync delays later events, an
//! extra message changes which message a scripted fault hits, and an extra random draw changes
//! which node times out first. Each variation compensates for some of these perturbations.
//! Variations add no new kinds of fault, and Raft's safety does not depend on timing (§5.6), so a
//! correct Raft passes them all.

use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::{Action, Nth, Plan, Trigger};

const MILLION: u64 = 1_000_000;

/// The percentages by which successive variations scale the times between scripted actions.
const TIMELINE_STRETCH_PERCENTS: [u64; 6] = [100, 100, 125, 150, 200, 80];

/// Returns the timing variation number `variation_index` of a plan. The result is deterministic.
pub(crate) fn vary_plan(recorded_plan: &Plan, variation_index: u64) -> Plan {
    let mut rng = Rng(mix(recorded_plan.seed, variation_index));
    let mut plan = Plan { seed: rng.next_below(1 << 32), ..recorded_plan.clone() };
    let (cycle_number, stretch_percent) = (
        variation_index / TIMELINE_STRETCH_PERCENTS.len() as u64,
        TIMELINE_STRETCH_PERCENTS[variation_index as usize % TIMELINE_STRETCH_PERCENTS.len()],
    );
    let jitter_percent = if cycle_number % 2 == 1 { 30 } else { 0 };
    rescale_timeline(&mut plan, |time| {
        scale_by_percent(
            scale_by_percent(time, stretch_percent),
            100 - jitter_percent + rng.next_below(2 * jitter_percent + 1),
        )
    });
    plan.run_for =
        plan.run_for.saturating_add(plan.run_for / 2).saturating_add(plan.timing.heartbeat.min(plan.run_for));
    if let Distribution::Constant(fsync_latency) = &mut plan.disk.sync {
        *fsync_latency /= [1, 1, 2, 10][rng.next_below(4) as usize];
    }
    if cycle_number % 4 >= 2 {
        plan.timeline
            .iter_mut()
            .for_each(|timeline_entry| vary_trigger_count(&mut timeline_entry.action, &mut rng));
        if let Distribution::Constant(latency) = plan.network.all.latency {
            plan.network.all.latency =
                Distribution::uniform(scale_by_percent(latency, 75), scale_by_percent(latency, 125));
        }
    }
    plan
}

/// Applies `rescale` to every time interval of the plan's timeline. Actions keep their order.
fn rescale_timeline(plan: &mut Plan, mut rescale: impl FnMut(Nanos) -> Nanos) {
    let mut times = vec![&mut plan.run_for];
    for timeline_entry in &mut plan.timeline {
        timeline_entry.duration =
            timeline_entry.duration.map(|duration| rescale(duration).max(duration.min(MILLION)));
        match &mut timeline_entry.trigger {
            Trigger::At(time) => times.push(time),
            Trigger::When(_, delay) | Trigger::Whenever(_, delay) => *delay = rescale(*delay),
        }
    }
    times.sort();
    let (mut old_time, mut new_time): (Nanos, Nanos) = (0, 0);
    for time in times {
        new_time = new_time.saturating_add(rescale(*time - old_time));
        old_time = std::mem::replace(time, new_time);
    }
}

/// For an action that triggers on the nth output effect or message, changes n by a small random
/// amount.
fn vary_trigger_count(action: &mut Action, rng: &mut Rng) {
    let shift = [0, 0, 1, 1, 2, -1][rng.next_below(6) as usize];
    if let Action::CrashAfterEffects(_, effect_count) = action {
        *effect_count = effect_count.saturating_add_signed(shift);
    } else if let Action::Intercept(messages, _) = action
        && let Nth::Only(nth) | Nth::From(nth) = &mut messages.nth
    {
        *nth = nth.saturating_add_signed(shift).max(1);
    }
}

fn scale_by_percent(time: Nanos, percent: u64) -> Nanos {
    time.saturating_mul(percent) / 100
}

/// A deterministic sequence of random numbers.
struct Rng(u64);

impl Rng {
    fn next_below(&mut self, bound: u64) -> u64 {
        self.0 = mix(self.0, 1);
        self.0 % bound
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::from_plan;
    use whitewater_scenario::scenario::Scenario;

    fn plan_with_action(action: &str) -> Plan {
        let text = format!(
            r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "9ms", "beyond_raft": true,
            "timeline": [
            {{ "at": "3ms", "do": {{ "pause": {{ "node": "n2" }} }}, "for": "1ms" }},
            {{ "at": "4ms", "do": {{ {action} }} }}] }}"#
        );
        Scenario::parse("a", &text).unwrap().plan(1)
    }

    #[test]
    fn schedule_variations_are_valid_and_keep_timeline_order() {
        let recorded_plan = plan_with_action(r#""crash": { "node": "n1", "after_effects": 0 }"#);
        for varied_plan in (0..48).map(|variation_index| vary_plan(&recorded_plan, variation_index)) {
            let parsed_scenario = from_plan(&varied_plan, "A.").unwrap();
            assert_eq!(parsed_scenario.plan(varied_plan.seed), varied_plan);
            let triggers = (&varied_plan.timeline[0].trigger, &varied_plan.timeline[1].trigger);
            assert!(
                matches!(triggers, (Trigger::At(a), Trigger::At(b)) if a < b && *b < varied_plan.run_for),
                "{triggers:?}"
            );
        }
    }
}
