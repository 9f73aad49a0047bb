//! Simplifies a plan: fewer nodes, single targets, shorter and rounder times, and default values for everything else.

use crate::shrink::candidate::{is_fault, randomness_cost};
use crate::shrink::scripted::{constant_network, time_of, with_constant_delays};
use crate::shrink::{MS, Shrinker};
use std::collections::BTreeSet;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::internal::{DecodedEntry, timeline_entries};
use whitewater_scenario::plan::{
    Action, AdminRequest, ClockPlan, CrashMode, DiskPlan, MEMBERS_OPTION, MessageFilter, Plan, SystemConfig,
    Target, TimelineEntry, Timing, TrafficAction, Trigger,
};

/// Heartbeat intervals to try. Longer ones mean fewer messages.
const HEARTBEATS: [Nanos; 3] = [5_000 * MS, 1_000 * MS, 200 * MS];

/// Fractions to try for all times of a plan, in eighths.
const TIME_EIGHTHS: [Nanos; 4] = [1, 2, 4, 6];

/// The timeouts of a scenario that sets none.
const DEFAULT_TIMING: Timing =
    Timing { election_timeout_min: 150 * MS, election_timeout_max: 300 * MS, heartbeat: 50 * MS };

impl Shrinker<'_> {
    /// Applies all simplifications until none helps any more.
    pub(super) fn simplify_all(&mut self) {
        self.simplify_structure();
        self.remove_randomness_stepwise();
        if randomness_cost(&self.current.plan) > 0 {
            self.remove_randomness();
        }
    }

    /// Makes the random parts constant, one at a time.
    fn remove_randomness_stepwise(&mut self) {
        while randomness_cost(&self.current.plan) > 0 {
            let plan = self.current.plan.clone();
            let mut candidates = vec![Plan { clock: ClockPlan::default(), ..plan.clone() }];
            // A long constant delay could cause a stall of its own, which would be a different failure.
            let latencies = [MS, 5 * MS].into_iter().filter(|latency| self.is_short_delay(*latency));
            candidates.extend(
                latencies.map(|latency| Plan {
                    network: constant_network(&plan.network, latency),
                    ..plan.clone()
                }),
            );
            let sync_times = [MS / 10, MS, 5 * MS].into_iter().filter(|sync| self.is_short_delay(*sync));
            let sync_times = sync_times.map(Distribution::constant);
            let disks = sync_times.map(|sync| DiskPlan { sync, ..plan.disk.clone() });
            let crash_leaves = [CrashMode::Nothing, CrashMode::All];
            let disks =
                disks.chain(crash_leaves.map(|crash_leaves| DiskPlan { crash_leaves, ..plan.disk.clone() }));
            candidates.extend(disks.map(|disk| Plan { disk, ..plan.clone() }));
            if self.accept_first(&mut candidates.into_iter(), self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Applies all simplifications except those that remove randomness, until the cost stops falling.
    pub(super) fn simplify_structure(&mut self) {
        loop {
            let cost = self.current.cost;
            self.remove_actions(1, false);
            self.reduce_heartbeats();
            self.compress_time();
            self.replace_fault_with_longer_run();
            self.shorten_run();
            if self.target.is_stall() {
                self.remove_generators();
            }
            self.remove_terms();
            self.simplify_actions();
            self.remove_nodes();
            self.shrink_initial_state();
            self.close_gaps();
            // One simplification can enable another, so repeat until a whole pass gains nothing.
            if self.is_exhausted() || self.current.cost >= cost {
                return;
            }
        }
    }

    /// Tries longer heartbeat intervals. Skipped for a stall, where a leader needs its heartbeats.
    pub(super) fn reduce_heartbeats(&mut self) {
        if self.target.is_stall() {
            return;
        }
        let plan = self.current.plan.clone();
        let with_heartbeat = |heartbeat| Plan { timing: Timing { heartbeat, ..plan.timing }, ..plan.clone() };
        self.accept_first(&mut HEARTBEATS.map(with_heartbeat).into_iter(), self.current.cost);
    }

    /// Shortens all times by the same factor.
    pub(super) fn compress_time(&mut self) {
        let plan = self.current.plan.clone();
        self.accept_first(
            &mut TIME_EIGHTHS.into_iter().map(|eighths| scale_times(&plan, eighths)),
            self.current.cost,
        );
    }

    /// If the failure is only detected at the end of the run, tries replacing a fault, such as a
    /// duplicate, with one more heartbeat interval.
    fn replace_fault_with_longer_run(&mut self) {
        if self.target.is_stall() || !self.fails_at_end() {
            return;
        }
        let plan = self.current.plan.clone();
        let faults = (0..plan.timeline.len()).filter(|&index| is_fault(&plan.timeline[index]));
        let mut candidates = faults.map(|index| {
            let mut longer = Plan { run_for: plan.run_for + plan.timing.heartbeat, ..plan.clone() };
            longer.timeline.remove(index);
            longer
        });
        self.accept_first(&mut candidates, self.current.cost);
    }

    /// Ends the run as early as possible, if the failure is only detected at the end of the run.
    pub(super) fn shorten_run(&mut self) {
        while self.fails_at_end() {
            let plan = self.current.plan.clone();
            let end = plan.run_for;
            let ends =
                TIME_EIGHTHS.map(|eighths| end / 8 * eighths).into_iter().chain([end.saturating_sub(MS)]);
            let mut candidates = ends.map(|run_for| Plan { run_for, ..plan.clone() });
            if self.accept_first(&mut candidates, self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Removes irrelevant terms: deletes an election timeout and decrements the later terms in message
    /// selectors.
    fn remove_terms(&mut self) {
        while !self.is_exhausted() {
            let plan = self.current.plan.clone();
            let terms: BTreeSet<Term> = plan.timeline.iter().filter_map(term_of).collect();
            let timeouts =
                (0..plan.timeline.len()).filter(|&n| matches!(plan.timeline[n].act, Action::Timeout(_)));
            let pairs = timeouts.flat_map(|index| terms.iter().map(move |term| (index, *term)));
            let mut candidates = pairs.map(|(index, term)| without_term(&plan, index, term));
            if self.accept_first(&mut candidates, self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Simplifies the actions, one at a time.
    fn simplify_actions(&mut self) {
        let mut index = 0;
        while index < self.current.plan.timeline.len() && !self.is_exhausted() {
            let plan = self.current.plan.clone();
            let entry = &plan.timeline[index];
            let mut candidates =
                simpler_entries(entry, plan.nodes).into_iter().map(|entry| with_entry(&plan, index, entry));
            // A simpler action has the same cost, so accept equal costs too.
            if self.accept_first(&mut candidates, self.current.cost.saturating_add(1)).is_none() {
                index += 1;
            }
        }
    }

    /// Removes nodes that are not needed, one or two at a time.
    fn remove_nodes(&mut self) {
        while self.current.plan.nodes > 1 {
            let plan = self.current.plan.clone();
            let all_nodes = (1_u64 << plan.nodes) - 1;
            let bits: Vec<u64> = (0..plan.nodes).map(|node| 1 << node).collect();
            // Try pairs first: removing two nodes keeps the parity of the cluster size.
            let pairs = bits.iter().flat_map(|a| bits.iter().filter(move |b| *b > a).map(move |b| a | b));
            let removed: Vec<u64> =
                pairs.chain(bits.iter().copied()).filter(|removed| *removed != all_nodes).collect();
            let mut candidates = removed.into_iter().map(|removed| without_nodes(&plan, removed));
            if self.accept_first(&mut candidates, self.current.cost).is_none() {
                return;
            }
        }
    }

    /// Moves actions closer together and rounds their times.
    fn close_gaps(&mut self) {
        let mut index = 0;
        while index < self.current.plan.timeline.len() && !self.is_exhausted() {
            let plan = self.current.plan.clone();
            let previous_time = index.checked_sub(1).map_or(0, |index| time_of(&plan.timeline[index]));
            let time = time_of(&plan.timeline[index]);
            let gap = time.saturating_sub(previous_time);
            let gaps = [0, MS / 10, MS, 2 * MS, 3 * MS, 5 * MS, gap / 4, gap / 2, gap * 3 / 4];
            let is_smaller = |new_gap: &Nanos| *new_gap < gap;
            let mut candidates =
                gaps.into_iter().filter(is_smaller).map(|new_gap| shift_earlier(&plan, index, gap - new_gap));
            // Closer actions are easier to read even if the cost stays the same, so accept equal costs.
            self.accept_first(&mut candidates, self.current.cost.saturating_add(1));
            index += 1;
        }
        self.round_times();
    }

    fn round_times(&mut self) {
        for index in 0..self.current.plan.timeline.len() {
            // An accepted candidate drops the entries after the failure, so the timeline can shrink.
            let Some(entry) = self.current.plan.timeline.get(index).cloned() else { return };
            let plan = self.current.plan.clone();
            let time = time_of(&entry);
            let grids = [10 * MS, MS, MS / 10].into_iter();
            let times = grids.flat_map(|grid| [time / grid * grid, time.div_ceil(grid) * grid]);
            let mut candidates = times
                // Stop at the first grid that the time is already on: finer grids are no rounder.
                .take_while(|rounded| *rounded != time)
                .map(|rounded| with_entry_at(&plan, index, rounded));
            self.accept_first(&mut candidates, self.current.cost.saturating_add(1));
        }
    }
}

/// A function that derives a variation of a plan.
type Variation = Box<dyn Fn(&Plan) -> Plan>;

/// Changes that restore the original seed and the default timeouts and delays, in the order in which to try them.
pub(super) fn default_setting_variations(seed: u64, is_stall: bool) -> [Variation; 4] {
    // In a stall, unusual timeouts may be the only fault.
    let with_timing = move |plan: &Plan, timing| Plan {
        timing: if is_stall { plan.timing } else { timing },
        ..plan.clone()
    };
    [
        Box::new(move |plan| Plan { seed, ..plan.clone() }),
        Box::new(move |plan| {
            with_timing(plan, Timing { heartbeat: plan.timing.heartbeat, ..DEFAULT_TIMING })
        }),
        Box::new(move |plan| {
            with_timing(plan, Timing { heartbeat: DEFAULT_TIMING.heartbeat, ..plan.timing })
        }),
        Box::new(|plan| with_constant_delays(plan, MS, MS / 10, plan.disk.crash_leaves)),
    ]
}

/// The plan with the timeline entry at this index replaced, sorted by time.
fn with_entry(plan: &Plan, index: usize, entry: TimelineEntry) -> Plan {
    let mut plan = plan.clone();
    plan.timeline[index] = entry;
    plan.timeline.sort_by_key(time_of);
    plan
}

/// The plan with the timeline entry at this index moved to another time.
fn with_entry_at(plan: &Plan, index: usize, time: Nanos) -> Plan {
    with_entry(plan, index, TimelineEntry { due: Trigger::At(time), ..plan.timeline[index].clone() })
}

/// The plan with the entry at this index, and all later ones, moved earlier by a fixed offset.
fn shift_earlier(plan: &Plan, index: usize, offset: Nanos) -> Plan {
    let mut plan = plan.clone();
    for entry in &mut plan.timeline[index..] {
        if let Trigger::At(time) = entry.due {
            entry.due = Trigger::At(time.saturating_sub(offset));
        }
    }
    plan
}

/// The plan with every time multiplied by `eighths` / 8.
fn scale_times(plan: &Plan, eighths: Nanos) -> Plan {
    let mut plan = plan.clone();
    for entry in &mut plan.timeline {
        if let Trigger::At(time) = entry.due {
            entry.due = Trigger::At(time / 8 * eighths);
        }
        entry.lasts = entry.lasts.map(|duration| duration / 8 * eighths);
    }
    plan
}

/// The term of the messages that an action selects, if it selects them by term.
fn term_of(entry: &TimelineEntry) -> Option<Term> {
    if let Action::Intercept(selector, _) = &entry.act { selector.term } else { None }
}

/// The plan without the entry at this index. Message selectors for the removed term or a later one
/// have their term decremented.
fn without_term(plan: &Plan, index: usize, removed_term: Term) -> Plan {
    let mut plan = plan.clone();
    plan.timeline.remove(index);
    for entry in &mut plan.timeline {
        if let Action::Intercept(selector, _) = &mut entry.act {
            selector.term =
                selector.term.map(|term| if term >= removed_term { term.saturating_sub(1) } else { term });
        }
    }
    plan
}

/// Simpler versions of a timeline entry.
fn simpler_entries(entry: &TimelineEntry, nodes: u8) -> Vec<TimelineEntry> {
    let mut candidates = Vec::new();
    if let Some(Target::Nodes(node_set)) = entry.act.target() {
        // Drop one node at a time from the target, but never the last one.
        let members =
            (0..nodes).map(|node| 1_u64 << node).filter(|bit| node_set & bit != 0 && node_set != *bit);
        let targets = members.map(|bit| Target::Nodes(node_set & !bit));
        candidates.extend(
            targets.map(|target| TimelineEntry { act: entry.act.with_target(target), ..entry.clone() }),
        );
    }
    if let Action::CrashAfterEffects(target, effects) = &entry.act {
        candidates.push(TimelineEntry { act: Action::Crash(*target), ..entry.clone() });
        candidates.extend(
            (0..*effects)
                .map(|n| TimelineEntry { act: Action::CrashAfterEffects(*target, n), ..entry.clone() }),
        );
    }
    if let Action::Traffic(TrafficAction::Straggle(straggle)) = entry.act {
        let (mut without_isolation, mut rounded) = (straggle, straggle);
        without_isolation.isolate = None;
        rounded.takes = straggle.takes.map(|duration| duration / MS * MS);
        let changed = [without_isolation, rounded].into_iter().filter(|variant| *variant != straggle);
        candidates.extend(changed.map(|variant| TimelineEntry {
            act: Action::Traffic(TrafficAction::Straggle(variant)),
            ..entry.clone()
        }));
    }
    if entry.lasts.is_some() && entry.act != Action::Traffic(TrafficAction::Quiet) {
        candidates.push(TimelineEntry { lasts: None, ..entry.clone() });
    }
    candidates
}

/// The plan without the nodes in the bit set `removed`. The remaining nodes are renumbered.
pub(super) fn without_nodes(plan: &Plan, removed: u64) -> Plan {
    let remap = |set: u64| {
        let remaining = (0..plan.nodes).filter(|node| removed & 1 << node == 0);
        remaining
            .enumerate()
            .filter(|(_, node)| set & 1 << node != 0)
            .fold(0, |mask, (slot, _)| mask | 1 << slot)
    };
    let renumbered = |node: NodeId| match remap(node.bit()) {
        0 => None,
        bit => Some(NodeId(u64::trailing_zeros(bit) as u8)),
    };
    let remap_entry = |(entry, decoded): (&TimelineEntry, DecodedEntry<'_>)| {
        // Conditions may name the removed nodes, so the smaller plan keeps no annotations.
        let action = match decoded {
            DecodedEntry::Action(decoded_action) => remap_action(decoded_action.action, &remap)?,
            DecodedEntry::Expectation(..) => Action::Nothing,
        };
        Some(TimelineEntry { act: action, ..entry.clone() })
    };
    let mut stored = plan.stored.clone();
    stored.iter_mut().for_each(|stored| stored.nodes = remap(stored.nodes));
    stored.retain(|stored| stored.nodes != 0);
    let mut network = plan.network.clone();
    network.links.iter_mut().for_each(|(from, to, _)| (*from, *to) = (remap(*from), remap(*to)));
    network.links.retain(|(from, to, _)| *from != 0 && *to != 0);
    Plan {
        nodes: plan.nodes - removed.count_ones() as u8,
        timeline: plan.timeline.iter().zip(timeline_entries(plan)).filter_map(remap_entry).collect(),
        stored,
        network,
        system: with_fewer_members(plan.system.renumbered(renumbered), removed),
        ..plan.clone()
    }
}

/// Reduces the initial member count by the number of initial members that were removed.
fn with_fewer_members(mut system: SystemConfig, removed: u64) -> SystemConfig {
    if let Some(members) = system.options.get_mut(MEMBERS_OPTION) {
        let initial_members =
            1_u64.checked_shl(u32::try_from(*members).unwrap_or(u32::MAX)).map_or(u64::MAX, |end| end - 1);
        // The initial configuration needs at least one member.
        *members = (*members - u64::from((removed & initial_members).count_ones())).max(1);
    }
    system
}

/// The action with its nodes renumbered. `None` if all of its nodes were removed.
fn remap_action(action: &Action, remap: &impl Fn(u64) -> u64) -> Option<Action> {
    if let Action::Partition(groups) = action {
        let groups = groups.iter().map(|group| remap(*group)).filter(|group| *group != 0);
        let groups: Vec<u64> = groups.collect();
        return (!groups.is_empty()).then_some(Action::Partition(groups));
    }
    if let Action::Intercept(selector, interference) = action {
        // `u64::MAX` is the wildcard for any node, and must stay one.
        let remap_endpoint = |set: u64| if set == u64::MAX { set } else { remap(set) };
        let selector = MessageFilter {
            from: remap_endpoint(selector.from),
            to: remap_endpoint(selector.to),
            ..*selector
        };
        // If no sender or no receiver is left, the selector can never match.
        return (selector.from != 0 && selector.to != 0)
            .then_some(Action::Intercept(selector, *interference));
    }
    let remap_target = |target: Target| {
        let Target::Nodes(set) = target else { return Some(target) };
        Some(remap(set)).filter(|set| *set != 0).map(Target::Nodes)
    };
    if let Action::Administer(target, request) = action {
        let request = match request {
            AdminRequest::Transfer(to) => AdminRequest::Transfer(remap_target(*to)?),
            AdminRequest::Members(change) => AdminRequest::Members(change.map_targets(remap_target)?),
            AdminRequest::Snapshot | _ => request.clone(),
        };
        return Some(Action::Administer(remap_target(*target)?, request));
    }
    if let Action::Traffic(traffic) = action {
        return traffic.map_targets(remap_target).map(Action::Traffic);
    }
    match action.target() {
        Some(target) => remap_target(target).map(|target| action.with_target(target)),
        None => Some(action.clone()),
    }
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
    fn scale_times_scales_due_times_and_durations() {
        let (plan, scaled) = (sample_plan(), scale_times(&sample_plan(), 2));
        let times = |plan: &Plan| plan.timeline.iter().map(|entry| time_of(entry) / MS).collect::<Vec<_>>();
        assert_eq!((times(&plan), times(&scaled)), (vec![0, 0, 16, 24, 40], vec![0, 0, 4, 6, 10]));
        let duration = |plan: &Plan| plan.timeline[3].lasts;
        assert_eq!((duration(&plan), duration(&scaled)), (Some(8 * MS), Some(2 * MS)));
    }

    #[test]
    fn removing_a_node_renumbers_link_endpoints() {
        let link = sample_plan().network.all;
        let links = vec![(0b001, 0b010, link.clone()), (0b111, 0b101, link.clone()), (0b100, 0b111, link)];
        let plan = Plan { network: NetworkPlan { links, ..sample_plan().network }, ..sample_plan() };
        let endpoints = |removed| {
            without_nodes(&plan, removed)
                .network
                .links
                .iter()
                .map(|link| (link.0, link.1))
                .collect::<Vec<_>>()
        };
        assert_eq!(endpoints(0b001), [(0b11, 0b10), (0b10, 0b11)]);
        assert_eq!(endpoints(0b100), [(0b01, 0b10), (0b11, 0b01)]);
    }

    #[test]
    fn removing_a_node_renumbers_per_node_options() {
        let mut plan = sample_plan();
        plan.system.options = [("n2.a".to_owned(), 2), ("n3.a".to_owned(), 3)].into();
        let options = |removed| without_nodes(&plan, removed).system.options;
        assert_eq!(options(0b001), [("n1.a".to_owned(), 2), ("n2.a".to_owned(), 3)].into());
        assert_eq!(options(0b010), [("n2.a".to_owned(), 3)].into());
    }

    #[test]
    fn removing_a_term_decrements_later_terms_in_selectors() {
        let terms = |plan: &Plan| plan.timeline.iter().filter_map(term_of).collect::<Vec<_>>();
        for (removed_term, expected) in [(1, [0, 2]), (2, [1, 2]), (3, [1, 2]), (4, [1, 3])] {
            let plan = without_term(&sample_plan(), 2, removed_term);
            assert_eq!(
                (plan.timeline.len(), terms(&plan)),
                (4, expected.to_vec()),
                "without term {removed_term}"
            );
        }
    }
}
