//! Simulated annealing: applies a few random mutations at a time, which can help when no single
//! change does.
//!
//! A mutation removes, moves, retargets or adds actions. A cheaper plan replaces the current one.
//! Early on, so may a slightly costlier plan, to escape local minima. Every random draw is keyed,
//! so the search is deterministic.

use crate::shrink::candidate::{RUN_OVERHEAD, randomness_cost};
use crate::shrink::scripted::{time_of, with_constant_delays};
use crate::shrink::simplify::without_nodes;
use crate::shrink::{Candidate, MS, Shrinker};
use std::ops::Range;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, Purpose, between};
use whitewater_scenario::plan::{
    Action, AdminRequest, CrashMode, Direction, Interference, MembershipChange, MessageFilter, Plan,
    ScriptedRequest, Target, TimelineEntry, Trigger,
};

/// The maximum number of mutations before the search restarts from the best plan.
const MAX_MUTATIONS: u64 = 6_000;

/// The initial temperature: the scale, in steps, of the cost increase that a mutation may cause.
/// Half of the mutations may cause none, a quarter half this value, an eighth all of it, and so on.
const INITIAL_TEMPERATURE: u64 = 24;

/// The number of mutations after which the message selectors are recomputed.
const SELECTOR_REFRESH_INTERVAL: usize = 400;

/// The minimum number of per-message faults for which `replace_message_faults` is tried.
const MIN_MESSAGE_FAULTS: usize = 4;

impl Shrinker<'_> {
    /// Anneals the best plan or, in every other round, one with fewer random parts.
    pub(super) fn anneal_best(&mut self, round: u64, max_work: u64) {
        let best_cost = self.best.cost;
        let less_random = self
            .less_random
            .take()
            // The alternative is obsolete once the best plan has as little randomness.
            .filter(|less_random| randomness_cost(&less_random.plan) < randomness_cost(&self.best.plan));
        let use_less_random = less_random.is_some() && round.is_multiple_of(2);
        self.current = less_random.clone().filter(|_| use_less_random).unwrap_or_else(|| self.best.clone());
        // A longer run costs more per mutation, so fewer mutations fit into the work limit.
        let mutation_count =
            (max_work / (u64::from(self.current.failure.step) + RUN_OVERHEAD)).min(MAX_MUTATIONS);
        // Each round has its own range of indexes, so that it draws different mutations.
        self.anneal(round * MAX_MUTATIONS..round * MAX_MUTATIONS + mutation_count);
        if use_less_random {
            self.simplify_structure();
            self.less_random = Some(self.current.clone());
        } else {
            self.less_random = less_random;
        }
        if self.best.cost < best_cost {
            self.current = self.best.clone();
            self.simplify_all();
        }
    }

    /// Removes all per-message faults at once, then mutates the remaining actions until the failure
    /// reappears. Such faults often only reproduce the original timing, so none can be removed alone.
    pub(super) fn replace_message_faults(&mut self, round: u64) {
        let is_message_fault = |entry: &TimelineEntry| matches!(entry.act, Action::Intercept(..));
        let fault_count = self.best.plan.timeline.iter().filter(|entry| is_message_fault(entry)).count();
        if fault_count < MIN_MESSAGE_FAULTS || self.target.is_stall() {
            return;
        }
        self.current = self.best.clone();
        let mut base = with_constant_delays(&self.best.plan, MS, MS / 10, self.best.plan.disk.crash_leaves);
        base.timeline.retain(|entry| !is_message_fault(entry));
        // Without the original timing, the failure may occur later.
        base.run_for += 50 * MS;
        let (action_kinds, max_cost) = (self.action_kinds.clone(), self.best.cost);
        let key = Key::new(base.seed, Purpose::Scenario, (1 << 32) + 1 + round);
        let mut plans = (0..).map(|n| {
            let mut rng = KeyedRng::new(key.subkey(n));
            let mut plan = mutate(&base, &[], &action_kinds, &mut rng);
            // Election timers are usually disabled in a scripted plan, so add up to two elections.
            for _ in 0..rng.below(3) {
                let (due, action) = (
                    Trigger::At(random_time_near_action(&plan, &mut rng)),
                    Action::Timeout(random_node(&plan, &mut rng)),
                );
                plan.timeline.push(TimelineEntry {
                    due,
                    act: action,
                    lasts: None,
                    standing: false,
                    note: None,
                });
            }
            mutate(&plan, &[], &action_kinds, &mut rng)
        });
        if self.accept_first(&mut plans, max_cost).is_some() {
            self.simplify_all();
        }
    }

    /// Tries the mutations with these indexes, with a temperature that falls linearly to zero.
    fn anneal(&mut self, all_indexes: Range<u64>) {
        let mut n = all_indexes.start;
        while n < all_indexes.end && !self.is_exhausted() {
            let selectors = self.message_selectors_of_run();
            let refresh_at = (n + SELECTOR_REFRESH_INTERVAL as u64).min(all_indexes.end);
            while n < refresh_at && !self.is_exhausted() {
                n += self.try_mutations(n..refresh_at, &all_indexes, &selectors).unwrap_or(refresh_at - n);
            }
        }
    }

    /// Tries the mutations with these indexes. Returns how many were tried, including the accepted one.
    fn try_mutations(
        &mut self,
        indexes: Range<u64>,
        all_indexes: &Range<u64>,
        selectors: &[MessageFilter],
    ) -> Option<u64> {
        let Candidate { plan, cost, .. } = self.current.clone();
        let action_kinds = self.action_kinds.clone();
        // Give the mutated plan more time to fail, unless the failure is only detected at the end of the
        // run.
        let run_for = if self.fails_at_end() { plan.run_for } else { plan.run_for * 2 + 20 * MS };
        let key = Key::new(plan.seed, Purpose::Scenario, 1 << 32);
        let mut mutants = indexes.map(|n| {
            let mut rng = KeyedRng::new(key.subkey(n));
            let temperature =
                INITIAL_TEMPERATURE * (all_indexes.end - n) / (all_indexes.end - all_indexes.start);
            // The number of trailing zeros is geometrically distributed, so large increases are rare.
            let cost_slack = temperature * u64::from(rng.draw().trailing_zeros()) / 2;
            let plan = mutate(&plan, selectors, &action_kinds, &mut rng);
            (Plan { run_for, ..plan }, cost.saturating_add(cost_slack))
        });
        self.accept_first_bounded(&mut mutants).map(|index| index as u64 + 1)
    }

    /// A selector for each message of the current run.
    pub(super) fn message_selectors_of_run(&mut self) -> Vec<MessageFilter> {
        let run = self.record_actions();
        let log = run.and_then(|run| run.story);
        let entries = log.map(|log| log.messages).unwrap_or_default();
        let selector_of = |entry: TimelineEntry| {
            if let Action::Intercept(selector, _) = entry.act { Some(selector) } else { None }
        };
        entries.into_iter().filter_map(selector_of).collect()
    }
}

/// A deterministic random number generator, derived from a key.
pub(super) struct KeyedRng {
    key: Key,
    counter: u64,
}

impl KeyedRng {
    pub(super) fn new(key: Key) -> Self {
        Self { key, counter: 0 }
    }

    pub(super) fn draw(&mut self) -> u64 {
        self.counter += 1;
        self.key.draw(self.counter)
    }

    /// A random number below `bound`, which must not be 0.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        between(self.draw(), 0, bound as u64 - 1) as usize
    }

    pub(super) fn choose<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}

/// The plan with a few random mutations.
fn mutate(plan: &Plan, selectors: &[MessageFilter], action_kinds: &[Action], rng: &mut KeyedRng) -> Plan {
    let mut plan = plan.clone();
    for _ in 0..=rng.below(4) {
        mutate_once(&mut plan, selectors, action_kinds, rng);
    }
    // Constant delays lower the cost of a random plan, and another seed may fail sooner.
    if randomness_cost(&plan) > 0 && rng.below(4) == 0 {
        let (latency, sync) = (rng.choose(&[1, 5, 20]) * MS, rng.choose(&[1, 10, 50]) * MS / 10);
        plan = with_constant_delays(&plan, latency, sync, rng.choose(&[CrashMode::Nothing, CrashMode::All]));
    } else if randomness_cost(&plan) > 0 && rng.below(3) == 0 {
        plan.seed = rng.draw();
    } else if randomness_cost(&plan) == 0 && !plan.settles && rng.below(8) == 0 {
        // Other delays change which messages and syncs complete before the violation.
        let (latency, sync) =
            (rng.choose(&[2, 10, 10, 30]) * MS / 10, rng.choose(&[1, 1, 10, 30, 100]) * MS / 10);
        plan = with_constant_delays(&plan, latency, sync, plan.disk.crash_leaves);
    }
    if plan.nodes > 1 && plan.chaos.is_empty() && rng.below(12) == 0 {
        plan = without_nodes(&plan, 1 << rng.below(usize::from(plan.nodes)));
    }
    // Mutations append and move entries, and other passes expect the timeline in time order.
    plan.timeline.sort_by_key(time_of);
    plan
}

fn mutate_once(plan: &mut Plan, selectors: &[MessageFilter], action_kinds: &[Action], rng: &mut KeyedRng) {
    let length = plan.timeline.len();
    // An empty timeline can only grow. Other timelines grow occasionally.
    if length == 0 || rng.below(8) == 0 {
        return plan.timeline.push(random_entry(plan, selectors, action_kinds, rng));
    }
    let index = rng.below(length);
    // Remove entries (0-2), move one (3), retarget it (4), change its duration (5), swap two times (6),
    // shift the rest of the timeline (7), or replace one entry. Only removal lowers the cost directly.
    match rng.below(9) {
        0..3 => {
            let end = index + 1 + rng.below(4) * rng.below(3);
            plan.timeline.drain(index..end.min(length));
        }
        3 => {
            let time = random_time_near_action(plan, rng);
            plan.timeline[index].due = Trigger::At(time);
        }
        4 => plan.timeline[index].act = vary_action(&plan.timeline[index].act, plan, rng),
        5 => {
            let entry = &mut plan.timeline[index];
            let durations = [1, 2, 3, 5, 10, 20, 50].map(|ms| ms * MS);
            entry.lasts = entry.act.can_end().then(|| rng.choose(&durations)).filter(|_| rng.below(3) > 0);
        }
        6 => {
            let other = rng.below(length);
            let (a, b) = (plan.timeline[index].due.clone(), plan.timeline[other].due.clone());
            (plan.timeline[index].due, plan.timeline[other].due) = (b, a);
        }
        7 => {
            let offset = rng.choose(&[1, 2, 5, 10, 30]) * MS / 2;
            let later = rng.below(2) == 0;
            for entry in &mut plan.timeline[index..] {
                if let Trigger::At(time) = entry.due {
                    entry.due = Trigger::At(if later { time + offset } else { time.saturating_sub(offset) });
                }
            }
        }
        _ => {
            let due = plan.timeline[index].due.clone();
            plan.timeline[index] = TimelineEntry { due, ..random_entry(plan, selectors, action_kinds, rng) };
        }
    }
}

/// A random time close to one of the plan's actions.
pub(super) fn random_time_near_action(plan: &Plan, rng: &mut KeyedRng) -> Nanos {
    let index = rng.below(plan.timeline.len().max(1));
    let time = plan.timeline.get(index).map_or(0, time_of);
    let offset = rng.choose(&[0, 0, 1, 2, 4, 6, 8, 10, 14, 20, 30, 60]) * MS / 2;
    if rng.below(2) == 0 { time.saturating_add(offset) } else { time.saturating_sub(offset) }
}

pub(super) fn random_node(plan: &Plan, rng: &mut KeyedRng) -> Target {
    Target::Nodes(1 << rng.below(usize::from(plan.nodes)))
}

/// A similar action: on another node, or on another message of the same link.
fn vary_action(action: &Action, plan: &Plan, rng: &mut KeyedRng) -> Action {
    if let Action::Intercept(selector, interference) = action {
        let term =
            selector.term.filter(|_| rng.below(2) == 0).map(|term| between(rng.draw(), 1, term.max(1)));
        let nth = selector.nth.map(|nth| between(rng.draw(), 1, u64::from(nth) + 1) as u32);
        return Action::Intercept(MessageFilter { term, nth, ..*selector }, *interference);
    }
    let new_target = random_node(plan, rng);
    match action.target().filter(|_| matches!(action, Action::Administer(..)) && rng.below(2) == 0) {
        Some(target) => retarget(action, target, plan, rng),
        None => action.with_target(new_target),
    }
}

/// The same kind of action with another target.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these acts have more than a target")]
fn retarget(action: &Action, target: Target, plan: &Plan, rng: &mut KeyedRng) -> Action {
    let request = match action {
        Action::Administer(_, AdminRequest::Transfer(_)) => AdminRequest::Transfer(random_node(plan, rng)),
        // Add or remove one voter.
        Action::Administer(_, AdminRequest::Members(MembershipChange::Set(voters, learners))) => {
            // The action may come from a plan with more nodes.
            let all_nodes = u64::MAX >> (64 - plan.nodes);
            let toggled = (voters ^ 1 << rng.below(usize::from(plan.nodes))) & all_nodes;
            // A configuration needs at least one voter, and a voter cannot also be a learner.
            let voters = if toggled == 0 { 1 } else { toggled };
            AdminRequest::Members(MembershipChange::Set(voters, learners & all_nodes & !voters))
        }
        _ => return action.with_target(target),
    };
    Action::Administer(target, request)
}

/// A timeline entry with a random action.
pub(super) fn random_entry(
    plan: &Plan,
    selectors: &[MessageFilter],
    action_kinds: &[Action],
    rng: &mut KeyedRng,
) -> TimelineEntry {
    let target = random_node(plan, rng);
    let (client, key) = (1 + rng.below(2) as u32, 0);
    // Choices 14 and up intercept a message, which needs a selector.
    let action = match rng.below(if selectors.is_empty() { 14 } else { 19 }) {
        0..3 => Action::Timeout(target),
        3 => Action::Ask(target, client, ScriptedRequest::Put(key)),
        4 => Action::Ask(
            target,
            client,
            rng.choose(&[ScriptedRequest::Get(key), ScriptedRequest::Again, ScriptedRequest::Append(key)]),
        ),
        5 => Action::Crash(target),
        6 => Action::Restart(target),
        7 | 8 => Action::Isolate(target, rng.choose(&[Direction::Both, Direction::In, Direction::Out])),
        9 if rng.below(2) == 0 => Action::Pause(target),
        9 => Action::StallDisk(target),
        10..14 if action_kinds.is_empty() => Action::Crash(target),
        10..14 => retarget(&action_kinds[rng.below(action_kinds.len())], target, plan, rng),
        14 | 15 => Action::Intercept(rng.choose(selectors), Interference::Drop),
        16 => Action::Intercept(MessageFilter { nth: None, ..rng.choose(selectors) }, Interference::Drop),
        17 => {
            Action::Intercept(rng.choose(selectors), Interference::Delay(rng.choose(&[5, 10, 20, 50]) * MS))
        }
        _ => Action::Intercept(rng.choose(selectors), Interference::Duplicate(rng.choose(&[1, 5, 20]) * MS)),
    };
    let durations = [2, 5, 10, 20, 50].map(|ms| ms * MS);
    let duration = action.can_end().then(|| rng.choose(&durations)).filter(|_| rng.below(3) > 0);
    // An intercept selects its message by link, term and count, so it is installed from the start.
    let time = if matches!(action, Action::Intercept(..)) { 0 } else { random_time_near_action(plan, rng) };
    TimelineEntry { due: Trigger::At(time), act: action, lasts: duration, standing: false, note: None }
}
