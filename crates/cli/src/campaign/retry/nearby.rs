//! Generates variations of a saved schedule.
//!
//! An unrelated edit shifts a run: an fsync adds time, a message changes which one is the third, and a random
//! draw changes which node times out first. Each variation compensates for some such shifts. It adds no kind
//! of fault, and Raft's safety does not depend on timing (§5.6), so a correct Raft passes every variation.

use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::mix;
use whitewater_scenario::internal::{chaos_actions, timeline_actions};
use whitewater_scenario::plan::{Action, CrashMode, Nth, Plan, TrafficAction, Trigger};

const MILLION: u64 = 1_000_000;

/// The factors by which the timeline is stretched, in percent.
const STRETCH_PERCENTS: [u64; 6] = [100, 100, 125, 150, 200, 80];

/// Returns false if the plan has faults that even a correct Raft survives only in some schedules.
pub(crate) fn is_within_fault_model(plan: &Plan) -> bool {
    let chaos_choices = chaos_actions(plan).filter(|(pick, _)| pick.weight > 0).map(|(_, action)| action);
    let actions = timeline_actions(plan).map(|one| one.action).chain(chaos_choices);
    let option = |name: &'static str| {
        plan.system.options.iter().filter(move |(key, _)| key.ends_with(name)).map(|(_, value)| *value)
    };
    let has_leases = option("lease_reads").any(|value| value > 0);
    let drift = u64::from(plan.clock.drift_ppm);
    let (mut slowest, mut fastest) = (MILLION.saturating_sub(drift), MILLION + drift);
    for action in actions {
        if matches!(action, Action::Wipe(_)) || has_leases && matches!(action, Action::Jump(..)) {
            return false;
        }
        if let Action::Drift(_, rate) = *action {
            (slowest, fastest) = (slowest.min(rate.into()), fastest.max(rate.into()));
        }
    }
    let tolerated_percent = option("lease_drift").min().unwrap_or(0).saturating_add(100);
    plan.disk.crash_leaves != CrashMode::Any
        && (!has_leases || fastest * 100 <= slowest.saturating_mul(tolerated_percent))
}

/// Returns variation `index` of a plan. The result depends only on the arguments.
pub(crate) fn variation(recorded: &Plan, index: u64) -> Plan {
    let mut rng = Rng(mix(recorded.seed, index));
    let mut plan = Plan { seed: rng.below(1 << 32), ..recorded.clone() };
    let (round, stretch) =
        (index / STRETCH_PERCENTS.len() as u64, STRETCH_PERCENTS[index as usize % STRETCH_PERCENTS.len()]);
    let jitter = if round % 2 == 1 { 30 } else { 0 };
    rescale_timeline(&mut plan, |time| {
        scale_by_percent(scale_by_percent(time, stretch), 100 - jitter + rng.below(2 * jitter + 1))
    });
    plan.run_for =
        plan.run_for.saturating_add(plan.run_for / 2).saturating_add(plan.timing.heartbeat.min(plan.run_for));
    if let Distribution::Constant(sync) = &mut plan.disk.sync {
        *sync /= [1, 1, 2, 10][rng.below(4) as usize];
    }
    if round % 4 >= 2 {
        plan.timeline.iter_mut().for_each(|entry| shift_count(&mut entry.act, &mut rng));
        if let Distribution::Constant(latency) = plan.network.all.latency {
            plan.network.all.latency =
                Distribution::uniform(scale_by_percent(latency, 75), scale_by_percent(latency, 125));
        }
    }
    plan
}

/// Changes every interval of the timeline. Actions keep their order.
fn rescale_timeline(plan: &mut Plan, mut rescale: impl FnMut(Nanos) -> Nanos) {
    let mut times = vec![&mut plan.run_for];
    for entry in &mut plan.timeline {
        entry.lasts = entry.lasts.map(|duration| rescale(duration).max(duration.min(MILLION)));
        match &mut entry.due {
            Trigger::At(time) => times.push(time),
            Trigger::When(_, delay) | Trigger::Whenever(_, delay) => *delay = rescale(*delay),
        }
    }
    times.sort();
    let (mut old, mut new): (Nanos, Nanos) = (0, 0);
    for time in times {
        new = new.saturating_add(rescale(*time - old));
        old = std::mem::replace(time, new);
    }
}

/// Slightly shifts the count of an action that triggers on the nth effect or message.
fn shift_count(action: &mut Action, rng: &mut Rng) {
    let shift = [0, 0, 1, 1, 2, -1][rng.below(6) as usize];
    if let Action::CrashAfterEffects(_, effects) = action {
        *effects = effects.saturating_add_signed(shift);
    } else if let Action::Intercept(pick, _) = action {
        pick.nth = pick.nth.map(|nth| nth.saturating_add_signed(shift).max(1));
    } else if let Action::Traffic(TrafficAction::Intercept(messages, _)) = action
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
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = mix(self.0, 1);
        self.0 % bound
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::internal::from_plan;
    use whitewater_scenario::scenario::Scenario;

    fn plan(options: &str, action: &str) -> Plan {
        let text = format!(
            r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "9ms", "beyond_raft": true,
            "system": {{ "whitewater": {{ {options} }} }}, "timeline": [
            {{ "at": "3ms", "do": {{ "pause": {{ "node": "n2" }} }}, "for": "1ms" }},
            {{ "at": "4ms", "do": {{ {action} }} }}] }}"#
        );
        Scenario::parse("a", &text).unwrap().plan(1)
    }

    #[test]
    fn variations_are_valid_and_preserve_action_order() {
        let recorded = plan("", r#""crash": { "node": "n1", "after_effects": 0 }"#);
        for varied in (0..48).map(|index| variation(&recorded, index)) {
            let parsed = from_plan(&varied, "A.").unwrap();
            assert_eq!(parsed.plan(varied.seed), varied);
            let due = (&varied.timeline[0].due, &varied.timeline[1].due);
            assert!(
                matches!(due, (Trigger::At(a), Trigger::At(b)) if a < b && *b < varied.run_for),
                "{due:?}"
            );
        }
    }

    #[test]
    fn faults_outside_the_fault_model_are_detected() {
        let (jump, drift) =
            (r#""jump": { "node": "n1", "by": "1s" }"#, r#""drift": { "node": "n1", "rate": 0.5 }"#);
        for (options, action, is_within) in [
            ("", r#""wipe": { "node": "n1" }"#, false),
            ("", jump, true),
            ("", drift, true),
            (r#""lease_reads": 1"#, jump, false),
            (r#""lease_reads": 1, "lease_drift": 99"#, drift, false),
            (r#""lease_reads": 1, "lease_drift": 100"#, drift, true),
        ] {
            assert_eq!(is_within_fault_model(&plan(options, action)), is_within, "{options} {action}");
        }
    }
}
