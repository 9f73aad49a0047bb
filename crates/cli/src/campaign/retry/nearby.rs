//! Makes schedules near a saved one.
//!
//! An unrelated edit shifts a run: an fsync adds time, a message changes which one is the third, and a random
//! draw changes which node times out first. Each variation compensates for some such shifts. It adds no kind
//! of fault, and Raft's safety does not depend on timing (§5.6), so a correct Raft passes every variation.

use whitewater_check::types::Nanos;
use whitewater_scenario::chance::mix;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::internal::{chaos_actions, timeline_actions};
use whitewater_scenario::plan::{Act, CrashLeaves, Due, Nth, Plan, Traffic};

const MILLION: u64 = 1_000_000;

/// The factors by which the timeline is stretched, in percent.
const STRETCHES: [u64; 6] = [100, 100, 125, 150, 200, 80];

/// Returns false if the plan has faults that even a correct Raft survives only in some schedules.
pub(crate) fn is_within_fault_model(plan: &Plan) -> bool {
    let picks = chaos_actions(plan).filter(|(pick, _)| pick.weight > 0).map(|(_, action)| action);
    let actions = timeline_actions(plan).map(|one| one.action).chain(picks);
    let option = |name: &'static str| {
        plan.system.options.iter().filter(move |(key, _)| key.ends_with(name)).map(|(_, value)| *value)
    };
    let has_leases = option("lease_reads").any(|value| value > 0);
    let drift = u64::from(plan.clock.drift_ppm);
    let (mut slowest, mut fastest) = (MILLION.saturating_sub(drift), MILLION + drift);
    for action in actions {
        if matches!(action, Act::Wipe(_)) || has_leases && matches!(action, Act::Jump(..)) {
            return false;
        }
        if let Act::Drift(_, rate) = *action {
            (slowest, fastest) = (slowest.min(rate.into()), fastest.max(rate.into()));
        }
    }
    let tolerated = option("lease_drift").min().unwrap_or(0).saturating_add(100);
    plan.disk.crash_leaves != CrashLeaves::Any
        && (!has_leases || fastest * 100 <= slowest.saturating_mul(tolerated))
}

/// The variation of a plan with this number. It depends on nothing else.
pub(crate) fn variation(recorded: &Plan, number: u64) -> Plan {
    let mut draws = Draws(mix(recorded.seed, number));
    let mut plan = Plan { seed: draws.below(1 << 32), ..recorded.clone() };
    let (round, stretch) = (number / STRETCHES.len() as u64, STRETCHES[number as usize % STRETCHES.len()]);
    let jitter = if round % 2 == 1 { 30 } else { 0 };
    retime(&mut plan, |time| scaled(scaled(time, stretch), 100 - jitter + draws.below(2 * jitter + 1)));
    plan.run_for =
        plan.run_for.saturating_add(plan.run_for / 2).saturating_add(plan.timing.heartbeat.min(plan.run_for));
    if let Distribution::Constant(sync) = &mut plan.disk.sync {
        *sync /= [1, 1, 2, 10][draws.below(4) as usize];
    }
    if round % 4 >= 2 {
        plan.timeline.iter_mut().for_each(|entry| recount(&mut entry.act, &mut draws));
        if let Distribution::Constant(latency) = plan.network.all.latency {
            plan.network.all.latency = Distribution::uniform(scaled(latency, 75), scaled(latency, 125));
        }
    }
    plan
}

/// Changes every interval of the timeline. Actions keep their order.
fn retime(plan: &mut Plan, mut change: impl FnMut(Nanos) -> Nanos) {
    let mut times = vec![&mut plan.run_for];
    for entry in &mut plan.timeline {
        entry.lasts = entry.lasts.map(|lasts| change(lasts).max(lasts.min(MILLION)));
        match &mut entry.due {
            Due::At(time) => times.push(time),
            Due::When(_, delay) | Due::Whenever(_, delay) => *delay = change(*delay),
        }
    }
    times.sort();
    let (mut old, mut new): (Nanos, Nanos) = (0, 0);
    for time in times {
        new = new.saturating_add(change(*time - old));
        old = std::mem::replace(time, new);
    }
}

/// Moves an action that counts effects or messages to a neighbouring one.
fn recount(action: &mut Act, draws: &mut Draws) {
    let shift = [0, 0, 1, 1, 2, -1][draws.below(6) as usize];
    if let Act::CrashAfterEffects(_, effects) = action {
        *effects = effects.saturating_add_signed(shift);
    } else if let Act::Intercept(pick, _) = action {
        pick.nth = pick.nth.map(|nth| nth.saturating_add_signed(shift).max(1));
    } else if let Act::Traffic(Traffic::Intercept(messages, _)) = action
        && let Nth::Only(nth) | Nth::From(nth) = &mut messages.nth
    {
        *nth = nth.saturating_add_signed(shift).max(1);
    }
}

fn scaled(time: Nanos, percent: u64) -> Nanos {
    time.saturating_mul(percent) / 100
}

/// A deterministic sequence of random numbers.
struct Draws(u64);

impl Draws {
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
    fn variations_are_valid_scenarios_that_keep_the_order_of_actions() {
        let recorded = plan("", r#""crash": { "node": "n1", "after_effects": 0 }"#);
        for varied in (0..48).map(|number| variation(&recorded, number)) {
            let parsed = from_plan(&varied, "A.").unwrap();
            assert_eq!(parsed.plan(varied.seed), varied);
            let due = (&varied.timeline[0].due, &varied.timeline[1].due);
            assert!(matches!(due, (Due::At(a), Due::At(b)) if a < b && *b < varied.run_for), "{due:?}");
        }
    }

    #[test]
    fn faults_that_can_fail_a_correct_raft_are_recognised() {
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
