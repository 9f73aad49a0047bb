//! A shrinking pass that generates new plans: a few random actions in a small cluster, using the kinds
//! of action that occur in the failing run.
//!
//! A failure often needs far fewer actions than the run in which it was found, and small clusters are
//! cheap to run. This pass therefore runs before delta debugging, and repeats while the best plan is
//! long.

use crate::shrink::annealing::{KeyedRng, random_node, random_time_near_action, random_timeline_entry};
use crate::shrink::candidate::FailurePoint;
use crate::shrink::scripted::{disable_election_timers, scheduled_time, with_constant_delays};
use crate::shrink::simplify::without_nodes;
use crate::shrink::{Candidate, MS, Shrinker};
use std::collections::BTreeSet;
use std::mem::discriminant;
use whitewater_check::observe::Kind;
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::plan::{
    Action, CrashMode, Interference, MessageFilter, Plan, ScriptedRequest, TimelineEntry, Trigger,
};
use whitewater_sim::actions::ActionLog;

/// If the best plan still costs more than this after two rounds, the shrinker accepts any violation of
/// the same property, regardless of the events that caused the violation.
const ANY_CAUSE_COST_THRESHOLD: u64 = 300;

/// How much larger (in cost) than the smallest failing plan so far a randomly generated plan may be and
/// still be accepted. Most actions of a generated plan have no effect and are removed later.
const GENERATED_PLAN_COST_MARGIN: u64 = 150;

/// The maximum number of generated failing plans that are shrunk per round.
const MAX_GENERATED_PLANS_PER_ROUND: u32 = 4;

/// The number of steps that a generated plan is assumed to take, used to set its event limit.
const ASSUMED_STEPS_PER_PLAN: u32 = 200;

/// The actions that generated plans draw from: one for each kind of action in the failing run.
pub(super) fn action_templates(action_log: Option<&ActionLog>) -> Vec<Action> {
    let mut actions: Vec<Action> = Vec::new();
    for action in action_log.iter().flat_map(|action_log| &action_log.actions).map(|action| &action.action) {
        if !actions.iter().any(|existing_action| discriminant(existing_action) == discriminant(action)) {
            actions.push(action.clone());
        }
    }
    actions.extend(action_log.into_iter().flat_map(rare_message_faults));
    actions
}

/// Returns a delay fault and a duplicate fault for each rare message kind in the run: InstallSnapshot and
/// system-specific messages. Each fault applies to all messages of its kind.
fn rare_message_faults(action_log: &ActionLog) -> Vec<Action> {
    let filter_for_kind =
        |kind| MessageFilter { kind: Some(kind), from: u64::MAX, to: u64::MAX, term: None, nth: None };
    let sent_kinds = action_log
        .messages
        .iter()
        .filter_map(|timeline_entry| intercepted_message_kind(&timeline_entry.action));
    let rare_kinds: BTreeSet<Kind> =
        sent_kinds.filter(|kind| matches!(kind, Kind::InstallSnapshot | Kind::Named(_))).collect();
    let message_faults = [Interference::Delay(20 * MS), Interference::Duplicate(20 * MS)];
    rare_kinds
        .into_iter()
        .flat_map(|kind| {
            message_faults.map(|message_fault| Action::Intercept(filter_for_kind(kind).into(), message_fault))
        })
        .collect()
}

/// The kind of messages that an action selects, if it selects them by kind.
fn intercepted_message_kind(action: &Action) -> Option<Kind> {
    if let Action::Intercept(message_filter, _) = action { message_filter.kind } else { None }
}

impl Shrinker<'_> {
    /// Generates short random plans and shrinks those that reproduce the failure. Does nothing for a
    /// liveness failure, which is detected only in a final fault-free phase that generated plans lack.
    pub(super) fn try_random_plans(&mut self, round: u64, max_work: u64) {
        if self.target_failure.is_stall() {
            return;
        }
        // If the best plan is still long after two rounds, accept any violation of the same property.
        if round > 1 && self.best.cost > ANY_CAUSE_COST_THRESHOLD {
            self.target_failure.cause_labels = None;
        }
        let plan = if round.is_multiple_of(2) { &self.original_plan } else { &self.best.plan }.clone();
        let base_plans = plans_without_actions(&plan);
        let message_filters = self.message_filters_per_cluster(&base_plans);
        let action_templates = self.action_templates.clone();
        let rng_key = Key::new(plan.seed, KeyPurpose::Scenario, (2 + round) << 32);
        let (mut next_index, work_limit) = (0, self.runner_pool.work_spent + max_work);
        for _ in 0..MAX_GENERATED_PLANS_PER_ROUND {
            // A candidate's event limit is derived from the length of the current run. Generated plans
            // are short, so replace the current run with a short placeholder.
            self.current = placeholder_candidate(&base_plans[0]);
            let max_cost = self.best.cost.saturating_add(GENERATED_PLAN_COST_MARGIN);
            let mut plans = (next_index..).map(|plan_number| {
                let base_plan_index = (plan_number % base_plans.len() as u64) as usize;
                let mut rng = KeyedRng::new(rng_key.subkey(plan_number));
                (
                    random_plan(
                        &base_plans[base_plan_index],
                        &message_filters[base_plan_index],
                        &action_templates,
                        &mut rng,
                    ),
                    max_cost,
                )
            });
            let mut accepted_index = None;
            self.run_with_work_limit(work_limit.saturating_sub(self.runner_pool.work_spent), |shrinker| {
                accepted_index = shrinker.accept_first_within_limit(&mut plans)
            });
            let Some(index) = accepted_index else { break };
            self.simplify_all();
            // Continue after the accepted plan, so that the next iteration does not generate that plan again.
            next_index += index as u64 + 1;
        }
    }

    /// Runs a sample plan on each base plan's cluster, and returns a filter for each message sent.
    fn message_filters_per_cluster(&mut self, base_plans: &[Plan]) -> Vec<Vec<MessageFilter>> {
        let message_filters_of = |base_plan: &Plan| {
            let mut rng = KeyedRng::new(Key::new(base_plan.seed, KeyPurpose::Scenario, 1 << 32));
            self.current = placeholder_candidate(&random_plan(base_plan, &[], &[], &mut rng));
            self.message_filters_of_run()
        };
        base_plans.iter().map(message_filters_of).collect()
    }
}

/// Wraps a plan that has not run yet as a candidate, with an assumed short run length.
fn placeholder_candidate(base_plan: &Plan) -> Candidate {
    let failure_point = FailurePoint {
        step: ASSUMED_STEPS_PER_PLAN,
        time: base_plan.run_for,
        event_count: 2 * u64::from(ASSUMED_STEPS_PER_PLAN),
    };
    Candidate { plan: base_plan.clone(), failure_point, cost: u64::MAX }
}

/// Returns the base plans, without actions, to which random actions are added.
///
/// There is a plan for three nodes, and one for five if `plan` has at least five. Each is returned both
/// with constant delays and with the original random delays. If `plan` has initial disk contents, each
/// is also returned with empty disks.
fn plans_without_actions(plan: &Plan) -> Vec<Plan> {
    let empty_plan = Plan {
        timeline: Vec::new(),
        clients: Vec::new(),
        chaos: Vec::new(),
        settles: false,
        timing: disable_election_timers(plan.timing),
        ..plan.clone()
    };
    let cluster_sizes = [3, 5].into_iter().filter(|size| *size == 3 || *size <= plan.nodes);
    let with_node_count = |size| {
        without_nodes(&empty_plan, (size..plan.nodes).fold(0, |removed_mask, node| removed_mask | 1 << node))
    };
    let constant_and_random_versions =
        |base_plan: Plan| [with_constant_delays(&base_plan, MS, MS / 10, CrashMode::Nothing), base_plan];
    let mut base_plans: Vec<Plan> =
        cluster_sizes.map(with_node_count).flat_map(constant_and_random_versions).collect();
    if !plan.stored.is_empty() {
        let empty_disk_plans =
            base_plans.iter().map(|base_plan| Plan { stored: Vec::new(), ..base_plan.clone() });
        base_plans = empty_disk_plans.chain(base_plans.iter().cloned()).collect();
    }
    base_plans
}

/// Generates a plan with random actions.
fn random_plan(
    base_plan: &Plan,
    message_filters: &[MessageFilter],
    action_templates: &[Action],
    rng: &mut KeyedRng,
) -> Plan {
    let mut plan = Plan { seed: rng.next_u64(), ..base_plan.clone() };
    let timeline_entry_at = |time, action| TimelineEntry::new(Trigger::At(time), action);
    // Election timers do not expire by themselves here, so the plan must trigger its elections.
    for election_number in 0..4 {
        plan.timeline
            .push(timeline_entry_at(election_number * 20 * MS, Action::Timeout(random_node(&plan, rng))));
    }
    for _ in 0..4 + rng.next_below(12) {
        let timeline_entry = random_timeline_entry(&plan, message_filters, action_templates, rng);
        plan.timeline.push(timeline_entry);
    }
    if rng.next_below(2) == 0 {
        add_client_requests(&mut plan, rng);
    }
    plan.timeline.sort_by_key(scheduled_time);
    // Leave time for the last action to take effect.
    plan.run_for = plan.timeline.last().map_or(0, scheduled_time) + 50 * MS;
    plan
}

/// Adds a client write at a random time, and a read by another client after the plan's last action.
fn add_client_requests(plan: &mut Plan, rng: &mut KeyedRng) {
    let last_action_time = plan.timeline.iter().map(scheduled_time).max().unwrap_or(0);
    let request_times = [random_time_near_action(plan, rng), last_action_time + rng.choose(&[1, 5, 20]) * MS];
    for ((client, request), time) in
        (1..).zip([ScriptedRequest::Put(0), ScriptedRequest::Get(0)]).zip(request_times)
    {
        let action = Action::Ask(random_node(plan, rng), client, request);
        plan.timeline.push(TimelineEntry::new(Trigger::At(time), action));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry_for_action(action: Action) -> TimelineEntry {
        TimelineEntry::new(Trigger::At(0), action)
    }

    fn drop_message_entry(kind: Kind, occurrence: u32) -> TimelineEntry {
        let message_filter =
            MessageFilter { kind: Some(kind), from: 1, to: 2, term: Some(1), nth: Some(occurrence) };
        entry_for_action(Action::Intercept(message_filter.into(), Interference::Drop))
    }

    fn action_log_with(actions: &[Action], message_kinds: &[Kind]) -> ActionLog {
        let mut action_log = ActionLog::default();
        action_log.actions.extend(actions.iter().cloned().map(entry_for_action));
        action_log
            .messages
            .extend((1..).zip(message_kinds).map(|(occurrence, kind)| drop_message_entry(*kind, occurrence)));
        action_log
    }

    #[test]
    fn each_action_kind_in_the_failing_run_yields_one_template() {
        let action_log =
            action_log_with(&[Action::Heal, Action::Ring, Action::Heal], &[Kind::AppendEntries; 2]);
        assert_eq!(action_templates(Some(&action_log)), [Action::Heal, Action::Ring]);
        assert_eq!(action_templates(None), []);
    }

    #[test]
    fn random_plans_can_delay_and_duplicate_install_snapshot_messages() {
        let action_log =
            action_log_with(&[], &[Kind::AppendEntries, Kind::InstallSnapshot, Kind::InstallSnapshot]);
        let message_filter = MessageFilter {
            kind: Some(Kind::InstallSnapshot),
            from: u64::MAX,
            to: u64::MAX,
            term: None,
            nth: None,
        };
        let message_faults = [Interference::Delay(20 * MS), Interference::Duplicate(20 * MS)];
        assert_eq!(
            action_templates(Some(&action_log)),
            message_faults.map(|message_fault| Action::Intercept(message_filter.into(), message_fault))
        );
    }
}
