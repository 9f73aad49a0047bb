//! Shrinking passes that simplify a failing plan: fewer nodes, fewer target nodes per action, shorter
//! and rounder times, and default values for the other settings.

use crate::shrink::candidate::{is_fault, randomness_cost};
use crate::shrink::scripted::{constant_latency_network, scheduled_time, with_constant_delays};
use crate::shrink::{MIN_RUN_FOR, MS, Shrinker};
use std::collections::BTreeSet;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Action, ClockPlan, CrashMode, DiskPlan, MEMBERS_OPTION, NodeNames, Plan, ReleasePlan, SystemConfig,
    Target, TimelineEntry, Timing, Trigger,
};
use whitewater_scenario::predicate::Condition;

/// The heartbeat intervals that the shrinker tries. A longer interval means fewer messages in the run.
const HEARTBEAT_INTERVALS: [Nanos; 3] = [5_000 * MS, 1_000 * MS, 200 * MS];

/// The factors, in eighths, by which the shrinker tries to scale down the times in a plan.
const TIME_SCALE_EIGHTHS: [Nanos; 4] = [1, 2, 4, 6];

impl Shrinker<'_> {
    /// Applies all simplifications until none helps any more.
    pub(super) fn simplify_all(&mut self) {
        self.simplify_structure();
        self.remove_randomness_stepwise();
        if randomness_cost(&self.current.plan) > 0 {
            self.remove_randomness();
        }
    }

    /// Tries to replace each source of randomness (clocks, network latency, fsync time, data lost in a
    /// crash) with a constant, one at a time.
    fn remove_randomness_stepwise(&mut self) {
        while randomness_cost(&self.current.plan) > 0 {
            let plan = self.current.plan.clone();
            let mut candidates = vec![Plan { clock: ClockPlan::default(), ..plan.clone() }];
            // A long constant delay could by itself stop the cluster's progress, which is a different failure.
            let latencies = [MS, 5 * MS].into_iter().filter(|latency| self.is_acceptable_delay(*latency));
            candidates.extend(latencies.map(|latency| Plan {
                network: constant_latency_network(&plan.network, latency),
                ..plan.clone()
            }));
            let fsync_delays = [MS / 10, MS, 5 * MS]
                .into_iter()
                .filter(|fsync_delay| self.is_acceptable_delay(*fsync_delay));
            let fsync_delays = fsync_delays.map(Distribution::constant);
            let disk_plans =
                fsync_delays.map(|fsync_delay| DiskPlan { sync: fsync_delay, ..plan.disk.clone() });
            let crash_modes = [CrashMode::Nothing, CrashMode::All];
            let disk_plans = disk_plans.chain(
                crash_modes.map(|crash_mode| DiskPlan { crash_leaves: crash_mode, ..plan.disk.clone() }),
            );
            candidates.extend(disk_plans.map(|disk| Plan { disk, ..plan.clone() }));
            if self.accept_first_cheaper(&mut candidates.into_iter(), self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Applies all simplifications except those that remove randomness, until the cost stops falling.
    pub(super) fn simplify_structure(&mut self) {
        loop {
            let cost_before = self.current.cost;
            self.remove_actions(1, false);
            self.lengthen_heartbeat_interval();
            self.compress_time();
            self.replace_fault_with_longer_run();
            self.shorten_run();
            if self.target_failure.is_stall() {
                self.remove_random_clients_and_faults();
            }
            self.remove_unneeded_elections();
            self.simplify_actions();
            self.remove_nodes();
            self.shrink_initial_state();
            self.shorten_time_gaps();
            // One simplification can enable another, so repeat until a whole pass gains nothing.
            if self.is_out_of_work() || self.current.cost >= cost_before {
                return;
            }
        }
    }

    /// Tries longer heartbeat intervals, to reduce the number of messages. Skipped for a stall, because a
    /// leader with too few heartbeats could stall the cluster for a different reason.
    pub(super) fn lengthen_heartbeat_interval(&mut self) {
        if self.target_failure.is_stall() {
            return;
        }
        let plan = self.current.plan.clone();
        let with_heartbeat = |heartbeat| Plan { timing: Timing { heartbeat, ..plan.timing }, ..plan.clone() };
        self.accept_first_cheaper(
            &mut HEARTBEAT_INTERVALS.map(with_heartbeat).into_iter(),
            self.current.cost,
        );
    }

    /// Tries to scale down all times in the plan's timeline by the same factor.
    pub(super) fn compress_time(&mut self) {
        let plan = self.current.plan.clone();
        self.accept_first_cheaper(
            &mut TIME_SCALE_EIGHTHS.into_iter().map(|scale_eighths| scale_times(&plan, scale_eighths)),
            self.current.cost,
        );
    }

    /// If the failure is detected only at the end of the run, tries removing one fault and extending the run
    /// by one heartbeat interval. The extra heartbeat may do the job of a fault such as a duplicated message.
    fn replace_fault_with_longer_run(&mut self) {
        if self.target_failure.is_stall() || !self.fails_at_end_of_run() {
            return;
        }
        let plan = self.current.plan.clone();
        let fault_indexes =
            (0..plan.timeline.len()).filter(|&timeline_index| is_fault(&plan.timeline[timeline_index]));
        let mut candidates = fault_indexes.map(|timeline_index| {
            let mut longer_plan = Plan { run_for: plan.run_for + plan.timing.heartbeat, ..plan.clone() };
            longer_plan.timeline.remove(timeline_index);
            longer_plan
        });
        self.accept_first_cheaper(&mut candidates, self.current.cost);
    }

    /// Ends the run as early as possible, if the failure is only detected at the end of the run.
    pub(super) fn shorten_run(&mut self) {
        while self.fails_at_end_of_run() {
            let plan = self.current.plan.clone();
            let run_end = plan.run_for;
            let shorter_durations = TIME_SCALE_EIGHTHS
                .map(|scale_eighths| run_end / 8 * scale_eighths)
                .into_iter()
                .chain([run_end.saturating_sub(MS)]);
            let mut candidates = shorter_durations
                .map(|run_duration| Plan { run_for: run_duration.max(MIN_RUN_FOR), ..plan.clone() });
            if self.accept_first_cheaper(&mut candidates, self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Tries to remove elections that the failure does not need. Each attempt deletes one election timeout
    /// and decrements the later terms in the plan's message filters.
    fn remove_unneeded_elections(&mut self) {
        while !self.is_out_of_work() {
            let plan = self.current.plan.clone();
            let terms: BTreeSet<Term> = plan.timeline.iter().filter_map(message_filter_term).collect();
            let timeout_indexes =
                (0..plan.timeline.len()).filter(|&n| matches!(plan.timeline[n].action, Action::Timeout(_)));
            let timeout_term_pairs = timeout_indexes
                .flat_map(|timeline_index| terms.iter().map(move |term| (timeline_index, *term)));
            let mut candidates = timeout_term_pairs
                .map(|(timeline_index, term)| without_election(&plan, timeline_index, term));
            if self.accept_first_cheaper(&mut candidates, self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Tries to replace each action of the current plan with a simpler one, such as one that targets
    /// fewer nodes.
    fn simplify_actions(&mut self) {
        let mut timeline_index = 0;
        while timeline_index < self.current.plan.timeline.len() && !self.is_out_of_work() {
            let plan = self.current.plan.clone();
            let timeline_entry = &plan.timeline[timeline_index];
            let mut candidates = simpler_timeline_entries(timeline_entry, plan.nodes)
                .into_iter()
                .map(|timeline_entry| with_timeline_entry(&plan, timeline_index, timeline_entry));
            // Simplifying an action does not lower the plan's cost (its size), so also accept a plan of
            // equal cost.
            if self.accept_first_cheaper(&mut candidates, self.current.cost.saturating_add(1)).is_none() {
                timeline_index += 1;
            }
        }
    }

    /// Removes nodes that are not needed, one or two at a time.
    fn remove_nodes(&mut self) {
        while self.current.plan.nodes > 1 {
            let plan = self.current.plan.clone();
            let all_nodes_mask = (1_u64 << plan.nodes) - 1;
            let node_bits: Vec<u64> = (0..plan.nodes).map(|node| 1 << node).collect();
            // Try removing two nodes at once first, so that an odd cluster size stays odd.
            let node_pairs =
                node_bits.iter().flat_map(|a| node_bits.iter().filter(move |b| *b > a).map(move |b| a | b));
            let node_sets_to_remove: Vec<u64> = node_pairs
                .chain(node_bits.iter().copied())
                .filter(|removed_mask| *removed_mask != all_nodes_mask)
                .collect();
            let mut candidates =
                node_sets_to_remove.into_iter().map(|removed_mask| without_nodes(&plan, removed_mask));
            if self.accept_first_cheaper(&mut candidates, self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Moves actions closer together and rounds their times.
    fn shorten_time_gaps(&mut self) {
        let mut timeline_index = 0;
        while timeline_index < self.current.plan.timeline.len() && !self.is_out_of_work() {
            let plan = self.current.plan.clone();
            let mut candidates = with_shorter_gap(&plan, timeline_index);
            // Actions that are closer in time are easier to read, so accept the plan even if its cost
            // (its size) stays the same.
            self.accept_first_cheaper(&mut candidates, self.current.cost.saturating_add(1));
            timeline_index += 1;
        }
        self.round_times();
    }

    fn round_times(&mut self) {
        for timeline_index in 0..self.current.plan.timeline.len() {
            // Accepting a candidate drops the actions after the failure, so this index may be out of range.
            if timeline_index >= self.current.plan.timeline.len() {
                return;
            }
            let plan = self.current.plan.clone();
            let mut candidates = with_rounder_time(&plan, timeline_index);
            self.accept_first_cheaper(&mut candidates, self.current.cost.saturating_add(1));
        }
    }
}

/// A function that derives a variation of a plan.
type PlanVariation = Box<dyn Fn(&Plan) -> Plan>;

/// Returns functions that each restore one setting of a plan: the original seed, the default election
/// timeouts, the default heartbeat interval, and the default delays. They should be tried in that order.
pub(super) fn default_setting_restorers(seed: u64, is_stall: bool) -> [PlanVariation; 4] {
    // Keep the timing of a stalled run, because unusual timeouts may be what causes the stall. In real time, the
    // timing is the program's own.
    let with_timing = move |plan: &Plan, timing| {
        let real_time = plan.timing.real_time;
        let keeps_timing = is_stall || real_time == Some(true);
        Plan {
            timing: if keeps_timing { plan.timing } else { Timing { real_time, ..timing } },
            ..plan.clone()
        }
    };
    [
        Box::new(move |plan| Plan { seed, ..plan.clone() }),
        Box::new(move |plan| {
            with_timing(plan, Timing { heartbeat: plan.timing.heartbeat, ..Timing::DEFAULT })
        }),
        Box::new(move |plan| {
            with_timing(plan, Timing { heartbeat: Timing::DEFAULT.heartbeat, ..plan.timing })
        }),
        Box::new(|plan| with_constant_delays(plan, MS, MS / 10, plan.disk.crash_leaves)),
    ]
}

/// The plan with the timeline entry at this index replaced, sorted by time.
fn with_timeline_entry(plan: &Plan, timeline_index: usize, timeline_entry: TimelineEntry) -> Plan {
    let mut plan = plan.clone();
    plan.timeline[timeline_index] = timeline_entry;
    plan.timeline.sort_by_key(scheduled_time);
    plan
}

/// `None` if the entry waits for a condition, and so has no time that could be changed.
fn fixed_time(timeline_entry: &TimelineEntry) -> Option<Nanos> {
    if let Trigger::At(time) = timeline_entry.trigger { Some(time) } else { None }
}

/// The plans in which the timeline entry at this index follows its predecessor sooner.
fn with_shorter_gap(plan: &Plan, timeline_index: usize) -> impl Iterator<Item = Plan> {
    let previous_time = plan.timeline[..timeline_index].last().map_or(0, scheduled_time);
    let gap = fixed_time(&plan.timeline[timeline_index]).map_or(0, |time| time.saturating_sub(previous_time));
    let shorter_gaps = [0, MS / 10, MS, 2 * MS, 3 * MS, 5 * MS, gap / 4, gap / 2, gap - gap.div_ceil(4)];
    shorter_gaps
        .into_iter()
        .filter(move |new_gap| *new_gap < gap)
        .map(move |new_gap| move_actions_earlier(plan, timeline_index, gap - new_gap))
}

/// The plans in which the timeline entry at this index has a rounder time, the roundest first.
fn with_rounder_time(plan: &Plan, timeline_index: usize) -> impl Iterator<Item = Plan> {
    let rounded_times = fixed_time(&plan.timeline[timeline_index]).into_iter().flat_map(|time| {
        [10 * MS, MS, MS / 10]
            .into_iter()
            // A finer granularity than one that already divides the time cannot give a rounder time.
            .take_while(move |granularity| !time.is_multiple_of(*granularity))
            .flat_map(move |granularity| {
                [Some(time - time % granularity), time.checked_next_multiple_of(granularity)]
            })
    });
    rounded_times.flatten().map(move |time| with_entry_moved_to(plan, timeline_index, time))
}

/// The plan with the timeline entry at this index moved to another time.
fn with_entry_moved_to(plan: &Plan, timeline_index: usize, time: Nanos) -> Plan {
    with_timeline_entry(
        plan,
        timeline_index,
        TimelineEntry { trigger: Trigger::At(time), ..plan.timeline[timeline_index].clone() },
    )
}

/// Returns the plan with the timeline entry at this index, and all later timeline entries, moved earlier
/// by `offset`.
fn move_actions_earlier(plan: &Plan, timeline_index: usize, offset: Nanos) -> Plan {
    let mut plan = plan.clone();
    for timeline_entry in &mut plan.timeline[timeline_index..] {
        if let Trigger::At(time) = timeline_entry.trigger {
            timeline_entry.trigger = Trigger::At(time.saturating_sub(offset));
        }
    }
    plan
}

/// The plan with every time multiplied by `scale_eighths` / 8.
fn scale_times(plan: &Plan, scale_eighths: Nanos) -> Plan {
    let mut plan = plan.clone();
    for timeline_entry in &mut plan.timeline {
        if let Trigger::At(time) = timeline_entry.trigger {
            timeline_entry.trigger = Trigger::At(time / 8 * scale_eighths);
        }
        timeline_entry.duration = timeline_entry.duration.map(|duration| duration / 8 * scale_eighths);
    }
    plan
}

/// The term of the messages that an action selects, if it selects them by term.
fn message_filter_term(timeline_entry: &TimelineEntry) -> Option<Term> {
    if let Action::Intercept(message_filter, _) = &timeline_entry.action { message_filter.term } else { None }
}

/// Returns the plan without the timeline entry at this index. Message filters that name `removed_term` or
/// a later term have their term decremented.
fn without_election(plan: &Plan, timeline_index: usize, removed_term: Term) -> Plan {
    let mut plan = plan.clone();
    plan.timeline.remove(timeline_index);
    for timeline_entry in &mut plan.timeline {
        if let Action::Intercept(message_filter, _) = &mut timeline_entry.action {
            message_filter.term = message_filter
                .term
                .map(|term| if term >= removed_term { term.saturating_sub(1) } else { term });
        }
    }
    plan
}

/// Returns simpler versions of a timeline entry for the shrinker to try, such as the same action on
/// fewer nodes.
fn simpler_timeline_entries(timeline_entry: &TimelineEntry, node_count: u8) -> Vec<TimelineEntry> {
    let mut candidates = Vec::new();
    if let Action::RestartWith(target, options) = &timeline_entry.action
        && options.len() > 1
    {
        candidates.extend(options.keys().map(|name| {
            let mut fewer_options = options.clone();
            fewer_options.remove(name);
            let act = Action::RestartWith(*target, fewer_options);
            TimelineEntry { action: act, ..timeline_entry.clone() }
        }));
    }
    if let Some(Target::Nodes(target_mask)) = timeline_entry.action.target() {
        // Drop one node at a time from the target, but never the last one.
        let removable_node_bits = (0..node_count)
            .map(|node| 1_u64 << node)
            .filter(|node_bit| target_mask & node_bit != 0 && target_mask != *node_bit);
        let targets = removable_node_bits.map(|node_bit| Target::Nodes(target_mask & !node_bit));
        candidates.extend(targets.map(|target| TimelineEntry {
            action: timeline_entry.action.with_target(target),
            ..timeline_entry.clone()
        }));
    }
    if let Action::CrashAfterEffects(target, effect_count) = &timeline_entry.action {
        candidates.push(TimelineEntry { action: Action::Crash(*target), ..timeline_entry.clone() });
        candidates.extend((0..*effect_count).map(|n| TimelineEntry {
            action: Action::CrashAfterEffects(*target, n),
            ..timeline_entry.clone()
        }));
    }
    if let Action::Straggle(late_message_fault) = timeline_entry.action {
        let (mut without_isolation, mut with_rounded_delay) = (late_message_fault, late_message_fault);
        without_isolation.isolate = None;
        with_rounded_delay.takes = late_message_fault.takes.map(|duration| duration / MS * MS);
        let simpler_faults = [without_isolation, with_rounded_delay]
            .into_iter()
            .filter(|simpler_fault| *simpler_fault != late_message_fault);
        candidates.extend(simpler_faults.map(|simpler_fault| TimelineEntry {
            action: Action::Straggle(simpler_fault),
            ..timeline_entry.clone()
        }));
    }
    if timeline_entry.duration.is_some() && timeline_entry.action != Action::Quiet {
        candidates.push(TimelineEntry { duration: None, ..timeline_entry.clone() });
    }
    candidates
}

/// The plan without the nodes in the bit set `removed_mask`. The remaining nodes are renumbered.
pub(super) fn without_nodes(plan: &Plan, removed_mask: u64) -> Plan {
    let renumber_mask = |node_mask: u64| {
        let remaining_nodes = (0..plan.nodes).filter(|node| removed_mask & 1 << node == 0);
        remaining_nodes
            .enumerate()
            .filter(|(_, node)| node_mask & 1 << node != 0)
            .fold(0, |mask, (new_node_index, _)| mask | 1 << new_node_index)
    };
    let renumber_node = |node: NodeId| match renumber_mask(node.bit()) {
        0 => None,
        node_bit => Some(NodeId(u64::trailing_zeros(node_bit) as u8)),
    };
    let renumber_target = |target: Target| {
        let Target::Nodes(node_mask) = target else { return Some(target) };
        Some(renumber_mask(node_mask)).filter(|node_mask| *node_mask != 0).map(Target::Nodes)
    };
    let nodes = plan.nodes - removed_mask.count_ones() as u8;
    let renumber_timeline_entry = |timeline_entry: &TimelineEntry| {
        // Conditions and names are not renumbered, so they could refer to a node that no longer exists.
        let is_too_high =
            |condition: &Condition| condition.highest_node().is_some_and(|node| node.0 >= nodes);
        if timeline_entry.trigger.condition().is_some_and(is_too_high)
            || timeline_entry.trigger.message().is_some()
        {
            return None;
        }
        let act = timeline_entry.action.map_targets(renumber_target)?;
        Some(TimelineEntry { action: act, names: NodeNames::default(), ..timeline_entry.clone() })
    };
    let mut initial_states = plan.stored.clone();
    initial_states
        .iter_mut()
        .for_each(|initial_state| initial_state.nodes = renumber_mask(initial_state.nodes));
    initial_states.retain(|initial_state| initial_state.nodes != 0);
    let mut network = plan.network.clone();
    network
        .links
        .iter_mut()
        .for_each(|(from, to, _)| (*from, *to) = (renumber_mask(*from), renumber_mask(*to)));
    network.links.retain(|(from, to, _)| *from != 0 && *to != 0);
    Plan {
        nodes,
        timeline: plan.timeline.iter().filter_map(renumber_timeline_entry).collect(),
        stored: initial_states,
        releases: ReleasePlan { old_nodes: renumber_mask(plan.releases.old_nodes), ..plan.releases },
        network,
        system: with_fewer_initial_members(plan.system.with_nodes_renumbered(renumber_node), removed_mask),
        ..plan.clone()
    }
}

/// Reduces the initial member count by the number of initial members that were removed.
fn with_fewer_initial_members(mut system: SystemConfig, removed_mask: u64) -> SystemConfig {
    if let Some(member_count) = system.options.get_mut(MEMBERS_OPTION) {
        let initial_members_mask = 1_u64
            .checked_shl(u32::try_from(*member_count).unwrap_or(u32::MAX))
            .map_or(u64::MAX, |first_non_member_bit| first_non_member_bit - 1);
        // The initial configuration needs at least one member.
        *member_count =
            (*member_count - u64::from((removed_mask & initial_members_mask).count_ones())).max(1);
    }
    system
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::NetworkPlan;
    use whitewater_scenario::scenario::Scenario;

    const SAMPLE_SCENARIO: &str = r#"{
        "version": 1, "name": "story", "about": "Terms 1 to 3.", "nodes": 3, "run_for": "80ms",
        "timeline": [
            { "at": "0s", "do": { "timeout": { "node": "n1" } } },
            { "at": "0s", "do": { "drop": { "kind": "append_entries", "from": "n1", "to": "n2", "term": 1, "nth": 1 } } },
            { "at": "16ms", "do": { "timeout": { "node": "n2" } } },
            { "at": "24ms", "do": { "crash": { "node": "n1" } }, "for": "8ms" },
            { "at": "40ms", "do": { "drop": { "kind": "append_entries", "from": "n3", "to": "n2", "term": 3, "nth": 2 } } }
        ]
    }"#;

    fn sample_plan() -> Plan {
        Scenario::parse("story.json", SAMPLE_SCENARIO)
            .unwrap_or_else(|errors| panic!("{}", errors[0]))
            .plan(1)
    }

    #[test]
    fn compressing_a_timeline_scales_action_times_and_fault_durations() {
        let (plan, scaled_plan) = (sample_plan(), scale_times(&sample_plan(), 2));
        let due_times_ms = |plan: &Plan| {
            plan.timeline.iter().map(|timeline_entry| scheduled_time(timeline_entry) / MS).collect::<Vec<_>>()
        };
        assert_eq!(
            (due_times_ms(&plan), due_times_ms(&scaled_plan)),
            (vec![0, 0, 16, 24, 40], vec![0, 0, 4, 6, 10])
        );
        let crash_duration = |plan: &Plan| plan.timeline[3].duration;
        assert_eq!((crash_duration(&plan), crash_duration(&scaled_plan)), (Some(8 * MS), Some(2 * MS)));
    }

    #[test]
    fn only_fixed_times_are_moved_and_rounded() {
        let text = r#"{ "version": 1, "name": "a", "nodes": 3, "run_for": "1s", "timeline": [
            { "at": "24ms", "do": "heal" }, { "when": "leader elected", "do": "heal" }] }"#;
        let plan = Scenario::parse("a", text).unwrap().plan(1);
        let first_time = |plan: Plan| scheduled_time(&plan.timeline[0]);
        assert_eq!(with_shorter_gap(&plan, 0).map(first_time).last(), Some(18 * MS));
        assert_eq!(Vec::from_iter(with_rounder_time(&plan, 0).map(first_time)), [20 * MS, 30 * MS]);
        assert_eq!(with_shorter_gap(&plan, 1).chain(with_rounder_time(&plan, 1)).count(), 0);
        let latest = with_entry_moved_to(&plan, 0, Nanos::MAX);
        assert_eq!((with_shorter_gap(&latest, 0).count(), with_rounder_time(&latest, 0).count()), (9, 3));
    }

    #[test]
    fn removing_a_node_from_a_plan_renumbers_network_link_endpoints() {
        let link = sample_plan().network.all;
        let links = vec![(0b001, 0b010, link.clone()), (0b111, 0b101, link.clone()), (0b100, 0b111, link)];
        let plan = Plan { network: NetworkPlan { links, ..sample_plan().network }, ..sample_plan() };
        let endpoints_without = |removed_mask| {
            without_nodes(&plan, removed_mask)
                .network
                .links
                .iter()
                .map(|link| (link.0, link.1))
                .collect::<Vec<_>>()
        };
        assert_eq!(endpoints_without(0b001), [(0b11, 0b10), (0b10, 0b11)]);
        assert_eq!(endpoints_without(0b100), [(0b01, 0b10), (0b11, 0b01)]);
    }

    #[test]
    fn removing_a_node_from_a_plan_renumbers_per_node_system_options() {
        let mut plan = sample_plan();
        plan.system.options = [("n2.a".to_owned(), 2), ("n3.a".to_owned(), 3)].into();
        let options_without = |removed_mask| without_nodes(&plan, removed_mask).system.options;
        assert_eq!(options_without(0b001), [("n1.a".to_owned(), 2), ("n2.a".to_owned(), 3)].into());
        assert_eq!(options_without(0b010), [("n2.a".to_owned(), 3)].into());
    }

    #[test]
    fn removing_an_election_decrements_later_terms_in_message_filters() {
        let filter_terms =
            |plan: &Plan| plan.timeline.iter().filter_map(message_filter_term).collect::<Vec<_>>();
        for (removed_term, expected_terms) in [(1, [0, 2]), (2, [1, 2]), (3, [1, 2]), (4, [1, 3])] {
            let plan = without_election(&sample_plan(), 2, removed_term);
            assert_eq!(
                (plan.timeline.len(), filter_terms(&plan)),
                (4, expected_terms.to_vec()),
                "without term {removed_term}"
            );
        }
    }
}
