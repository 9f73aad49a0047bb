//! Generates new plans: a few random actions, of the kinds in the failing run, in a small cluster.
//!
//! A failure often needs much less than the run in which it was found, and small clusters are cheap
//! to run. This pass therefore precedes delta debugging, and repeats while the best plan is long.

use crate::shrink::annealing::{KeyedRng, random_entry, random_node, random_time_near_action};
use crate::shrink::candidate::FailurePoint;
use crate::shrink::scripted::{disable_election_timers, time_of, with_constant_delays};
use crate::shrink::simplify::without_nodes;
use crate::shrink::{Candidate, MS, Shrinker};
use std::collections::BTreeSet;
use std::mem::discriminant;
use whitewater_check::observe::Kind;
use whitewater_scenario::draws::{Key, Purpose};
use whitewater_scenario::plan::{
    Action, CrashMode, Interference, MessageFilter, Plan, ScriptedRequest, TimelineEntry, Trigger,
};
use whitewater_sim::actions::ActionLog;

/// If the best plan costs more than this, in steps, any causal trail is accepted.
const ANY_TRAIL_COST: u64 = 300;

/// How much more than the best plan a generated plan may cost, in steps. Most of its actions have
/// no effect and can be removed later.
const COST_SLACK: u64 = 150;

/// The maximum number of generated failing plans that are shrunk per round.
const PLANS_PER_ROUND: u32 = 4;

/// The assumed number of steps of a generated plan.
const ASSUMED_STEPS: u32 = 200;

/// The actions that generated plans draw from: one for each kind of action in the failing run.
pub(super) fn action_kinds(log: Option<&ActionLog>) -> Vec<Action> {
    let mut actions: Vec<Action> = Vec::new();
    for action in log.iter().flat_map(|log| &log.acts).map(|action| &action.act) {
        if !actions.iter().any(|existing| discriminant(existing) == discriminant(action)) {
            actions.push(action.clone());
        }
    }
    actions.extend(log.into_iter().flat_map(rare_message_faults));
    actions
}

/// Delay and duplicate faults for message kinds that generated plans rarely contain. Each applies
/// to all messages of its kind.
fn rare_message_faults(log: &ActionLog) -> Vec<Action> {
    let select_all =
        |kind| MessageFilter { kind: Some(kind), from: u64::MAX, to: u64::MAX, term: None, nth: None };
    let sent = log.messages.iter().filter_map(|entry| kind_of(&entry.act));
    let rare: BTreeSet<Kind> =
        sent.filter(|kind| matches!(kind, Kind::InstallSnapshot | Kind::Named(_))).collect();
    let interferences = [Interference::Delay(20 * MS), Interference::Duplicate(20 * MS)];
    rare.into_iter()
        .flat_map(|kind| interferences.map(|interference| Action::Intercept(select_all(kind), interference)))
        .collect()
}

/// The kind of messages that an action selects, if it selects them by kind.
fn kind_of(action: &Action) -> Option<Kind> {
    if let Action::Intercept(selector, _) = action { selector.kind } else { None }
}

impl Shrinker<'_> {
    /// Generates short plans and shrinks those that reproduce the failure. Such a plan has no settle
    /// phase, so it cannot reproduce a stall.
    pub(super) fn try_random_plans(&mut self, round: u64, max_work: u64) {
        if self.target.is_stall() {
            return;
        }
        // The plan is still long after two rounds, so accept any violation of the same property.
        if round > 1 && self.best.cost > ANY_TRAIL_COST {
            self.target.trail = None;
        }
        let plan = if round.is_multiple_of(2) { &self.original } else { &self.best.plan }.clone();
        let clusters = empty_clusters(&plan);
        let selectors = self.message_selectors(&clusters);
        let action_kinds = self.action_kinds.clone();
        let key = Key::new(plan.seed, Purpose::Scenario, (2 + round) << 32);
        let (mut next_index, work_limit) = (0, self.pool.spent + max_work);
        for _ in 0..PLANS_PER_ROUND {
            // The pool derives event limits from the current run, so assume a short one.
            self.current = unrun_candidate(&clusters[0]);
            let max_cost = self.best.cost.saturating_add(COST_SLACK);
            let mut plans = (next_index..).map(|n| {
                let i = (n % clusters.len() as u64) as usize;
                let mut rng = KeyedRng::new(key.subkey(n));
                (random_plan(&clusters[i], &selectors[i], &action_kinds, &mut rng), max_cost)
            });
            let mut accepted = None;
            self.with_budget(work_limit.saturating_sub(self.pool.spent), |shrinker| {
                accepted = shrinker.accept_first_bounded(&mut plans)
            });
            let Some(index) = accepted else { break };
            self.simplify_all();
            // Continue after the accepted plan, so that the next search does not find it again.
            next_index += index as u64 + 1;
        }
    }

    /// For each cluster, selectors for the messages that a sample run sends.
    fn message_selectors(&mut self, clusters: &[Plan]) -> Vec<Vec<MessageFilter>> {
        let selectors_of = |cluster: &Plan| {
            let mut rng = KeyedRng::new(Key::new(cluster.seed, Purpose::Scenario, 1 << 32));
            self.current = unrun_candidate(&random_plan(cluster, &[], &[], &mut rng));
            self.message_selectors_of_run()
        };
        clusters.iter().map(selectors_of).collect()
    }
}

/// A placeholder candidate for a plan that has not been run yet.
fn unrun_candidate(cluster: &Plan) -> Candidate {
    let failure =
        FailurePoint { step: ASSUMED_STEPS, time: cluster.run_for, events: 2 * u64::from(ASSUMED_STEPS) };
    Candidate { plan: cluster.clone(), failure, cost: u64::MAX }
}

/// Plans without actions for three nodes, and for five if the plan has that many. Each comes with
/// constant delays and with the plan's randomness. If the plan has initial disk contents, each also
/// comes with empty disks.
fn empty_clusters(plan: &Plan) -> Vec<Plan> {
    let empty = Plan {
        timeline: Vec::new(),
        clients: Vec::new(),
        chaos: Vec::new(),
        settles: false,
        timing: disable_election_timers(plan.timing),
        ..plan.clone()
    };
    let sizes = [3, 5].into_iter().filter(|size| *size == 3 || *size <= plan.nodes);
    let with_size =
        |size| without_nodes(&empty, (size..plan.nodes).fold(0, |removed, node| removed | 1 << node));
    let both_versions =
        |cluster: Plan| [with_constant_delays(&cluster, MS, MS / 10, CrashMode::Nothing), cluster];
    let mut clusters: Vec<Plan> = sizes.map(with_size).flat_map(both_versions).collect();
    if !plan.stored.is_empty() {
        let empty_disks = clusters.iter().map(|cluster| Plan { stored: Vec::new(), ..cluster.clone() });
        clusters = empty_disks.chain(clusters.iter().cloned()).collect();
    }
    clusters
}

/// Generates a plan with random actions.
fn random_plan(
    cluster: &Plan,
    selectors: &[MessageFilter],
    action_kinds: &[Action],
    rng: &mut KeyedRng,
) -> Plan {
    let mut plan = Plan { seed: rng.draw(), ..cluster.clone() };
    let entry_at = |time, action| TimelineEntry {
        due: Trigger::At(time),
        act: action,
        lasts: None,
        standing: false,
        note: None,
    };
    // Election timers do not expire by themselves here, so the plan must trigger its elections.
    for n in 0..4 {
        plan.timeline.push(entry_at(n * 20 * MS, Action::Timeout(random_node(&plan, rng))));
    }
    for _ in 0..4 + rng.below(12) {
        let entry = random_entry(&plan, selectors, action_kinds, rng);
        plan.timeline.push(entry);
    }
    if rng.below(2) == 0 {
        add_client_requests(&mut plan, rng);
    }
    plan.timeline.sort_by_key(time_of);
    // Leave time for the last action to take effect.
    plan.run_for = plan.timeline.last().map_or(0, time_of) + 50 * MS;
    plan
}

/// Adds a write, and a read by another client at the end.
fn add_client_requests(plan: &mut Plan, rng: &mut KeyedRng) {
    let end = plan.timeline.iter().map(time_of).max().unwrap_or(0);
    let times = [random_time_near_action(plan, rng), end + rng.choose(&[1, 5, 20]) * MS];
    for ((client, request), time) in (1..).zip([ScriptedRequest::Put(0), ScriptedRequest::Get(0)]).zip(times)
    {
        let action = Action::Ask(random_node(plan, rng), client, request);
        plan.timeline.push(TimelineEntry {
            due: Trigger::At(time),
            act: action,
            lasts: None,
            standing: false,
            note: None,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeline_entry(action: Action) -> TimelineEntry {
        TimelineEntry { due: Trigger::At(0), act: action, lasts: None, standing: false, note: None }
    }

    fn drop_entry(kind: Kind, nth: u32) -> TimelineEntry {
        let selector = MessageFilter { kind: Some(kind), from: 1, to: 2, term: Some(1), nth: Some(nth) };
        timeline_entry(Action::Intercept(selector, Interference::Drop))
    }

    fn action_log(actions: &[Action], messages: &[Kind]) -> ActionLog {
        let mut log = ActionLog::default();
        log.acts.extend(actions.iter().cloned().map(timeline_entry));
        log.messages.extend((1..).zip(messages).map(|(nth, kind)| drop_entry(*kind, nth)));
        log
    }

    #[test]
    fn action_kinds_has_one_action_per_kind() {
        let log = action_log(&[Action::Heal, Action::Ring, Action::Heal], &[Kind::AppendEntries; 2]);
        assert_eq!(action_kinds(Some(&log)), [Action::Heal, Action::Ring]);
        assert_eq!(action_kinds(None), []);
    }

    #[test]
    fn action_kinds_delays_and_duplicates_rare_message_kinds() {
        let log = action_log(&[], &[Kind::AppendEntries, Kind::InstallSnapshot, Kind::InstallSnapshot]);
        let selector = MessageFilter {
            kind: Some(Kind::InstallSnapshot),
            from: u64::MAX,
            to: u64::MAX,
            term: None,
            nth: None,
        };
        let interferences = [Interference::Delay(20 * MS), Interference::Duplicate(20 * MS)];
        assert_eq!(
            action_kinds(Some(&log)),
            interferences.map(|interference| Action::Intercept(selector, interference))
        );
    }
}
