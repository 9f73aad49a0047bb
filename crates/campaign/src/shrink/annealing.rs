//! Shrinks a failing plan by simulated annealing. Applying a few random mutations at once can make
//! progress where no single change does.
//!
//! A mutation removes, moves, retargets or adds actions. A plan with a lower cost (a measure of its
//! size) replaces the current plan. Early in a round, a slightly costlier plan may also be accepted,
//! to escape local minima. All random values are derived from the plan's seed, so the search is
//! deterministic.

use crate::shrink::candidate::{STARTUP_COST_IN_STEPS, randomness_cost};
use crate::shrink::scripted::{scheduled_time, with_constant_delays};
use crate::shrink::simplify::without_nodes;
use crate::shrink::{Candidate, MS, Shrinker};
use std::ops::Range;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, KeyPurpose, uniform_between};
use whitewater_scenario::plan::{
    Action, AdminRequest, CrashMode, Direction, Interference, MembershipChange, MessageFilter, Plan,
    ScriptedRequest, Target, TimelineEntry, Trigger,
};

/// The maximum number of mutations before the search restarts from the best plan.
const MAX_MUTATIONS_PER_ROUND: u64 = 6_000;

/// The initial annealing temperature, which scales the increase in plan cost that a mutation may cause.
/// The allowed increase is random: 0 with probability 1/2, half the temperature with probability 1/4,
/// the full temperature with probability 1/8, and so on.
const INITIAL_TEMPERATURE: u64 = 24;

/// How many mutations are tried before the list of the run's messages is rebuilt. A mutation that adds
/// a message fault picks its message from that list.
const MESSAGE_FILTER_REFRESH_INTERVAL: usize = 400;

/// The minimum number of faults on individual messages at which the shrinker tries to remove them
/// all at once.
const MIN_MESSAGE_FAULTS_TO_REPLACE: usize = 4;

impl Shrinker<'_> {
    /// Runs one round of simulated annealing on the smallest failing plan so far. Even rounds use
    /// `less_random_candidate` instead, if there is one: a larger plan with fewer sources of
    /// randomness.
    pub(super) fn anneal_best_plan(&mut self, round: u64, max_work: u64) {
        let best_cost = self.best.cost;
        let less_random_candidate = self
            .less_random_candidate
            .take()
            // The alternative starting plan is kept only because it has fewer sources of randomness
            // than the best plan. Discard it once that is no longer true.
            .filter(|less_random_candidate| {
                randomness_cost(&less_random_candidate.plan) < randomness_cost(&self.best.plan)
            });
        let use_less_random = less_random_candidate.is_some() && round.is_multiple_of(2);
        self.current =
            less_random_candidate.clone().filter(|_| use_less_random).unwrap_or_else(|| self.best.clone());
        // Each mutation is tested by simulating it, so the longer the run, the fewer mutations fit into
        // the budget of simulation steps.
        let mutation_count = (max_work
            / (u64::from(self.current.failure_point.step) + STARTUP_COST_IN_STEPS))
            .min(MAX_MUTATIONS_PER_ROUND);
        // Mutations are derived from their sequence numbers. Give each round its own range of numbers,
        // so that rounds try different mutations.
        self.anneal(round * MAX_MUTATIONS_PER_ROUND..round * MAX_MUTATIONS_PER_ROUND + mutation_count);
        if use_less_random {
            self.simplify_structure();
            self.less_random_candidate = Some(self.current.clone());
        } else {
            self.less_random_candidate = less_random_candidate;
        }
        if self.best.cost < best_cost {
            self.current = self.best.clone();
            self.simplify_all();
        }
    }

    /// Removes all faults on individual messages at once, then mutates the remaining actions until the
    /// failure reappears. Such faults often serve only to reproduce the original run's timing together, so
    /// removing any single one of them loses the failure.
    pub(super) fn retry_without_message_faults(&mut self, round: u64) {
        let is_message_fault =
            |timeline_entry: &TimelineEntry| matches!(timeline_entry.action, Action::Intercept(..));
        let fault_count =
            self.best.plan.timeline.iter().filter(|timeline_entry| is_message_fault(timeline_entry)).count();
        if fault_count < MIN_MESSAGE_FAULTS_TO_REPLACE || self.target_failure.is_stall() {
            return;
        }
        self.current = self.best.clone();
        let mut base_plan =
            with_constant_delays(&self.best.plan, MS, MS / 10, self.best.plan.disk.crash_leaves);
        base_plan.timeline.retain(|timeline_entry| !is_message_fault(timeline_entry));
        // Removing the message faults changes the run's timing, so allow for the failure to occur
        // later.
        base_plan.run_for += 50 * MS;
        let (action_templates, max_cost) = (self.action_templates.clone(), self.best.cost);
        let rng_key = Key::new(base_plan.seed, KeyPurpose::Scenario, (1 << 32) + 1 + round);
        let mut mutated_plans = (0..).map(|mutation_number| {
            let mut rng = KeyedRng::new(rng_key.subkey(mutation_number));
            let mut plan = mutate(&base_plan, &[], &action_templates, &mut rng);
            // A plan that lists every action explicitly usually has its election timers disabled, so
            // add up to two forced election timeouts.
            for _ in 0..rng.next_below(3) {
                let (trigger, action) = (
                    Trigger::At(random_time_near_action(&plan, &mut rng)),
                    Action::Timeout(random_node(&plan, &mut rng)),
                );
                plan.timeline.push(TimelineEntry::new(trigger, action));
            }
            mutate(&plan, &[], &action_templates, &mut rng)
        });
        if self.accept_first_cheaper(&mut mutated_plans, max_cost).is_some() {
            self.simplify_all();
        }
    }

    /// Tries one random mutation for each number in the range, while the annealing temperature falls
    /// linearly to zero.
    fn anneal(&mut self, round_mutation_numbers: Range<u64>) {
        let mut mutation_number = round_mutation_numbers.start;
        while mutation_number < round_mutation_numbers.end && !self.is_out_of_work() {
            let message_filters = self.message_filters_of_run();
            let next_filter_refresh =
                (mutation_number + MESSAGE_FILTER_REFRESH_INTERVAL as u64).min(round_mutation_numbers.end);
            while mutation_number < next_filter_refresh && !self.is_out_of_work() {
                mutation_number += self
                    .try_mutations(
                        mutation_number..next_filter_refresh,
                        &round_mutation_numbers,
                        &message_filters,
                    )
                    .unwrap_or(next_filter_refresh - mutation_number);
            }
        }
    }

    /// Tries one random mutation for each number in `mutation_numbers`, until a mutated plan is accepted. Returns the
    /// number of mutations tried, including the accepted one, or `None` if none was accepted.
    fn try_mutations(
        &mut self,
        mutation_numbers: Range<u64>,
        round_mutation_numbers: &Range<u64>,
        message_filters: &[MessageFilter],
    ) -> Option<u64> {
        let Candidate { plan, cost, .. } = self.current.clone();
        let action_templates = self.action_templates.clone();
        // Give the mutated plan more time to fail, unless the failure is only detected at the end of the
        // run.
        let run_duration = if self.fails_at_end_of_run() { plan.run_for } else { plan.run_for * 2 + 20 * MS };
        let rng_key = Key::new(plan.seed, KeyPurpose::Scenario, 1 << 32);
        let mut mutated_plans = mutation_numbers.map(|mutation_number| {
            let mut rng = KeyedRng::new(rng_key.subkey(mutation_number));
            let temperature = INITIAL_TEMPERATURE * (round_mutation_numbers.end - mutation_number)
                / (round_mutation_numbers.end - round_mutation_numbers.start);
            // The number of trailing zeros of a random number is geometrically distributed, so a large
            // cost increase is rarely allowed.
            let allowed_cost_increase = temperature * u64::from(rng.next_u64().trailing_zeros()) / 2;
            let plan = mutate(&plan, message_filters, &action_templates, &mut rng);
            (Plan { run_for: run_duration, ..plan }, cost.saturating_add(allowed_cost_increase))
        });
        self.accept_first_within_limit(&mut mutated_plans).map(|accepted_index| accepted_index as u64 + 1)
    }

    /// Returns, for each message of the current run, a filter that selects that message.
    pub(super) fn message_filters_of_run(&mut self) -> Vec<MessageFilter> {
        let verdict = self.run_with_action_log();
        let action_log = verdict.and_then(|verdict| verdict.action_log);
        let message_actions = action_log.map(|action_log| action_log.messages).unwrap_or_default();
        message_actions.iter().filter_map(|entry| Some(entry.action.interception()?.0)).collect()
    }
}

/// A deterministic random number generator, derived from a key.
pub(super) struct KeyedRng {
    key: Key,
    draw_count: u64,
}

impl KeyedRng {
    pub(super) fn new(key: Key) -> Self {
        Self { key, draw_count: 0 }
    }

    pub(super) fn next_u64(&mut self) -> u64 {
        self.draw_count += 1;
        self.key.draw(self.draw_count)
    }

    /// A random number below `bound`, which must not be 0.
    pub(super) fn next_below(&mut self, bound: usize) -> usize {
        uniform_between(self.next_u64(), 0, bound as u64 - 1) as usize
    }

    pub(super) fn choose<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.next_below(items.len())]
    }
}

/// The plan with a few random mutations.
fn mutate(
    plan: &Plan,
    message_filters: &[MessageFilter],
    action_templates: &[Action],
    rng: &mut KeyedRng,
) -> Plan {
    let mut plan = plan.clone();
    for _ in 0..=rng.next_below(4) {
        mutate_once(&mut plan, message_filters, action_templates, rng);
    }
    // If the plan still has random parts, sometimes make its delays constant, which lowers its cost,
    // or try another seed, which may fail sooner.
    if randomness_cost(&plan) > 0 && rng.next_below(4) == 0 {
        let (latency, fsync_delay) = (rng.choose(&[1, 5, 20]) * MS, rng.choose(&[1, 10, 50]) * MS / 10);
        plan = with_constant_delays(
            &plan,
            latency,
            fsync_delay,
            rng.choose(&[CrashMode::Nothing, CrashMode::All]),
        );
    } else if randomness_cost(&plan) > 0 && rng.next_below(3) == 0 {
        plan.seed = rng.next_u64();
    } else if randomness_cost(&plan) == 0 && !plan.settles && rng.next_below(8) == 0 {
        // Try different constant delays, which change the messages and fsyncs that complete before the
        // violation.
        let (latency, fsync_delay) =
            (rng.choose(&[2, 10, 10, 30]) * MS / 10, rng.choose(&[1, 1, 10, 30, 100]) * MS / 10);
        plan = with_constant_delays(&plan, latency, fsync_delay, plan.disk.crash_leaves);
    }
    if plan.nodes > 1 && plan.chaos.is_empty() && rng.next_below(12) == 0 {
        plan = without_nodes(&plan, 1 << rng.next_below(usize::from(plan.nodes)));
    }
    // Sort the timeline again: mutations append and move actions, but the other shrinking passes expect
    // time order.
    plan.timeline.sort_by_key(scheduled_time);
    plan
}

fn mutate_once(
    plan: &mut Plan,
    message_filters: &[MessageFilter],
    action_templates: &[Action],
    rng: &mut KeyedRng,
) {
    let timeline_len = plan.timeline.len();
    // Add an action with probability 1/8, or always if the timeline is empty.
    if timeline_len == 0 || rng.next_below(8) == 0 {
        return plan.timeline.push(random_timeline_entry(plan, message_filters, action_templates, rng));
    }
    let timeline_index = rng.next_below(timeline_len);
    // Pick a mutation: remove actions (0-2), move an action (3), change its target (4), change its
    // duration (5), swap the times of two actions (6), shift the rest of the timeline (7), or replace an
    // action (8). Only removal lowers the plan's cost directly.
    match rng.next_below(9) {
        0..3 => {
            let end = timeline_index + 1 + rng.next_below(4) * rng.next_below(3);
            plan.timeline.drain(timeline_index..end.min(timeline_len));
        }
        3 => {
            let time = random_time_near_action(plan, rng);
            plan.timeline[timeline_index].trigger = Trigger::At(time);
        }
        4 => {
            plan.timeline[timeline_index].action =
                vary_action(&plan.timeline[timeline_index].action, plan, rng)
        }
        5 => {
            let timeline_entry = &mut plan.timeline[timeline_index];
            let durations = [1, 2, 3, 5, 10, 20, 50].map(|ms| ms * MS);
            timeline_entry.duration = timeline_entry
                .action
                .can_end()
                .then(|| rng.choose(&durations))
                .filter(|_| rng.next_below(3) > 0);
        }
        6 => {
            let other_index = rng.next_below(timeline_len);
            let (a, b) =
                (plan.timeline[timeline_index].trigger.clone(), plan.timeline[other_index].trigger.clone());
            (plan.timeline[timeline_index].trigger, plan.timeline[other_index].trigger) = (b, a);
        }
        7 => {
            let time_shift = rng.choose(&[1, 2, 5, 10, 30]) * MS / 2;
            let shift_later = rng.next_below(2) == 0;
            for timeline_entry in &mut plan.timeline[timeline_index..] {
                if let Trigger::At(time) = timeline_entry.trigger {
                    timeline_entry.trigger = Trigger::At(if shift_later {
                        time + time_shift
                    } else {
                        time.saturating_sub(time_shift)
                    });
                }
            }
        }
        _ => {
            let trigger = plan.timeline[timeline_index].trigger.clone();
            plan.timeline[timeline_index] = TimelineEntry {
                trigger,
                ..random_timeline_entry(plan, message_filters, action_templates, rng)
            };
        }
    }
}

/// A random time close to one of the plan's actions.
pub(super) fn random_time_near_action(plan: &Plan, rng: &mut KeyedRng) -> Nanos {
    let timeline_index = rng.next_below(plan.timeline.len().max(1));
    let time = plan.timeline.get(timeline_index).map_or(0, scheduled_time);
    let time_shift = rng.choose(&[0, 0, 1, 2, 4, 6, 8, 10, 14, 20, 30, 60]) * MS / 2;
    if rng.next_below(2) == 0 { time.saturating_add(time_shift) } else { time.saturating_sub(time_shift) }
}

pub(super) fn random_node(plan: &Plan, rng: &mut KeyedRng) -> Target {
    Target::Nodes(1 << rng.next_below(usize::from(plan.nodes)))
}

/// Returns a random variation of an action: the same action on another node, or on another message
/// between the same nodes.
fn vary_action(action: &Action, plan: &Plan, rng: &mut KeyedRng) -> Action {
    if let Some((message_filter, intercept_effect)) = action.interception() {
        let term = message_filter
            .term
            .filter(|_| rng.next_below(2) == 0)
            .map(|term| uniform_between(rng.next_u64(), 1, term.max(1)));
        let occurrence = message_filter
            .nth
            .map(|occurrence| uniform_between(rng.next_u64(), 1, u64::from(occurrence) + 1) as u32);
        return Action::Intercept(
            MessageFilter { term, nth: occurrence, ..message_filter }.into(),
            intercept_effect,
        );
    }
    let new_target = random_node(plan, rng);
    let is_administrative = matches!(action, Action::Administer(..)) || action.is_operator_action();
    match action.target().filter(|_| is_administrative && rng.next_below(2) == 0) {
        Some(target) => with_new_target(action, target, plan, rng),
        None => action.with_target(new_target),
    }
}

/// Returns the action with `target` as its target. A leadership transfer also gets a random new leader,
/// and a membership change gets one voter added or removed.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these acts have more than a target")]
fn with_new_target(action: &Action, target: Target, plan: &Plan, rng: &mut KeyedRng) -> Action {
    let request = match action {
        Action::Administer(_, AdminRequest::Transfer(_)) => AdminRequest::Transfer(random_node(plan, rng)),
        // Add or remove one voter.
        Action::Administer(_, AdminRequest::Members(MembershipChange::Set(voters, learners))) => {
            // Restrict the node masks to this plan's nodes, because the action may come from a larger cluster.
            let all_nodes_mask = u64::MAX >> (64 - plan.nodes);
            let toggled_voters = (voters ^ 1 << rng.next_below(usize::from(plan.nodes))) & all_nodes_mask;
            // A configuration needs at least one voter, and a voter cannot also be a learner.
            let voters = if toggled_voters == 0 { 1 } else { toggled_voters };
            AdminRequest::Members(MembershipChange::Set(voters, learners & all_nodes_mask & !voters))
        }
        _ => return action.with_target(target),
    };
    Action::Administer(target, request)
}

/// A timeline entry with a random action.
pub(super) fn random_timeline_entry(
    plan: &Plan,
    message_filters: &[MessageFilter],
    action_templates: &[Action],
    rng: &mut KeyedRng,
) -> TimelineEntry {
    let target = random_node(plan, rng);
    let (client, kv_store_key) = (1 + rng.next_below(2) as u32, 0);
    // Cases 14 and above intercept a message, so they are possible only if there is a message filter.
    let action = match rng.next_below(if message_filters.is_empty() { 14 } else { 19 }) {
        0..3 => Action::Timeout(target),
        3 => Action::Ask(target, client, ScriptedRequest::Put(kv_store_key)),
        4 => Action::Ask(
            target,
            client,
            rng.choose(&[
                ScriptedRequest::Get(kv_store_key),
                ScriptedRequest::Again,
                ScriptedRequest::Append(kv_store_key),
            ]),
        ),
        5 => Action::Crash(target),
        6 => Action::Restart(target),
        7 | 8 => Action::Isolate(target, rng.choose(&[Direction::Both, Direction::In, Direction::Out])),
        9 if rng.next_below(2) == 0 => Action::Pause(target),
        9 => Action::StallDisk(target),
        10..14 if action_templates.is_empty() => Action::Crash(target),
        10..14 => {
            with_new_target(&action_templates[rng.next_below(action_templates.len())], target, plan, rng)
        }
        14 | 15 => Action::Intercept(rng.choose(message_filters).into(), Interference::Drop),
        16 => Action::Intercept(
            MessageFilter { nth: None, ..rng.choose(message_filters) }.into(),
            Interference::Drop,
        ),
        17 => Action::Intercept(
            rng.choose(message_filters).into(),
            Interference::Delay(rng.choose(&[5, 10, 20, 50]) * MS),
        ),
        _ => Action::Intercept(
            rng.choose(message_filters).into(),
            Interference::Duplicate(rng.choose(&[1, 5, 20]) * MS),
        ),
    };
    let durations = [2, 5, 10, 20, 50].map(|ms| ms * MS);
    let duration = action.can_end().then(|| rng.choose(&durations)).filter(|_| rng.next_below(3) > 0);
    // Schedule a message intercept at time 0. Its filter selects the message by sender, receiver, term
    // and occurrence, so it does not need a time of its own.
    let time = if matches!(action, Action::Intercept(..)) { 0 } else { random_time_near_action(plan, rng) };
    TimelineEntry { duration, ..TimelineEntry::new(Trigger::At(time), action) }
}
