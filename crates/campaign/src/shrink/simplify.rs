//! Simplifies a plan: fewer nodes, single targets, shorter and rounder times, and default values for everything else.

use crate::shrink::candidate::{is_fault, luck};
use crate::shrink::scripted::{calm, smooth, time_of};
use crate::shrink::{MS, Shrinker};
use std::collections::BTreeSet;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::internal::{DecodedEntry, timeline_entries};
use whitewater_scenario::plan::{
    Act, ClockPlan, CrashLeaves, DiskPlan, Due, MEMBERS, MessagePick, Order, Plan, SystemConfig, Target,
    TimelineAct, Timing, Traffic,
};

/// Heartbeat intervals to try. Longer ones mean fewer messages.
const HEARTBEATS: [Nanos; 3] = [5_000 * MS, 1_000 * MS, 200 * MS];

/// Fractions to try for all times of a plan, in eighths.
const EIGHTHS: [Nanos; 4] = [1, 2, 4, 6];

/// The timeouts of a scenario that sets none.
const USUAL: Timing =
    Timing { election_timeout_min: 150 * MS, election_timeout_max: 300 * MS, heartbeat: 50 * MS };

impl Shrinker<'_> {
    /// Applies all simplifications until none helps any more.
    pub(super) fn refine(&mut self) {
        self.refine_plainly();
        self.calm_parts();
        if luck(&self.now.plan) > 0 {
            self.calm_down();
        }
    }

    /// Makes the random parts constant, one at a time.
    fn calm_parts(&mut self) {
        while luck(&self.now.plan) > 0 {
            let plan = self.now.plan.clone();
            let mut ways = vec![Plan { clock: ClockPlan::default(), ..plan.clone() }];
            let latencies = [MS, 5 * MS].into_iter().filter(|latency| self.is_short(*latency));
            ways.extend(
                latencies.map(|latency| Plan { network: smooth(&plan.network, latency), ..plan.clone() }),
            );
            let disks = [MS / 10, MS, 5 * MS].into_iter().filter(|sync| self.is_short(*sync));
            let disks = disks.map(Distribution::constant);
            let disks = disks.map(|sync| DiskPlan { sync, ..plan.disk.clone() });
            let leaves = [CrashLeaves::Nothing, CrashLeaves::All];
            let disks =
                disks.chain(leaves.map(|leaves| DiskPlan { crash_leaves: leaves, ..plan.disk.clone() }));
            ways.extend(disks.map(|disk| Plan { disk, ..plan.clone() }));
            if self.take(&mut ways.into_iter(), self.now.cost).is_none() {
                return;
            }
        }
    }

    /// Applies all simplifications except those for random parts.
    pub(super) fn refine_plainly(&mut self) {
        loop {
            let cost = self.now.cost;
            self.leave_out(1, false);
            self.beat_less();
            self.hasten();
            self.end_later();
            self.end_sooner();
            if self.goal.is_stall() {
                self.nothing_comes();
            }
            self.fewer_terms();
            self.simplify();
            self.fewer_nodes();
            self.begin_younger();
            self.close_up();
            if self.is_over() || self.now.cost >= cost {
                return;
            }
        }
    }

    /// Sends fewer heartbeats. Not for a stall, because there a leader needs them.
    pub(super) fn beat_less(&mut self) {
        if self.goal.is_stall() {
            return;
        }
        let plan = self.now.plan.clone();
        let beating = |heartbeat| Plan { timing: Timing { heartbeat, ..plan.timing }, ..plan.clone() };
        self.take(&mut HEARTBEATS.map(beating).into_iter(), self.now.cost);
    }

    /// Shortens all times by the same factor.
    pub(super) fn hasten(&mut self) {
        let plan = self.now.plan.clone();
        self.take(&mut EIGHTHS.into_iter().map(|eighths| hastened(&plan, eighths)), self.now.cost);
    }

    /// Leaves out a fault that the next heartbeat can replace, such as a duplicate, if only the end of the run shows
    /// the failure.
    fn end_later(&mut self) {
        if self.goal.is_stall() || !self.is_seen_at_end() {
            return;
        }
        let plan = self.now.plan.clone();
        let faults = (0..plan.timeline.len()).filter(|&place| is_fault(&plan.timeline[place]));
        let mut ways = faults.map(|place| {
            let mut longer = Plan { run_for: plan.run_for + plan.timing.heartbeat, ..plan.clone() };
            longer.timeline.remove(place);
            longer
        });
        self.take(&mut ways, self.now.cost);
    }

    /// Ends the run as early as possible, if only the end of the run shows the failure.
    pub(super) fn end_sooner(&mut self) {
        while self.is_seen_at_end() {
            let plan = self.now.plan.clone();
            let end = plan.run_for;
            let ends = EIGHTHS.map(|eighths| end / 8 * eighths).into_iter().chain([end.saturating_sub(MS)]);
            let mut ways = ends.map(|run_for| Plan { run_for, ..plan.clone() });
            if self.take(&mut ways, self.now.cost).is_none() {
                return;
            }
        }
    }

    /// Removes terms in which nothing important happens: leaves out a timeout, and acts on messages of later terms then
    /// select the term before.
    fn fewer_terms(&mut self) {
        while !self.is_over() {
            let plan = self.now.plan.clone();
            let terms: BTreeSet<Term> = plan.timeline.iter().filter_map(term_of).collect();
            let timeouts =
                (0..plan.timeline.len()).filter(|&n| matches!(plan.timeline[n].act, Act::Timeout(_)));
            let pairs = timeouts.flat_map(|place| terms.iter().map(move |term| (place, *term)));
            let mut ways = pairs.map(|(place, term)| without_term(&plan, place, term));
            if self.take(&mut ways, self.now.cost).is_none() {
                return;
            }
        }
    }

    /// Makes acts simpler, one at a time.
    fn simplify(&mut self) {
        let mut place = 0;
        while place < self.now.plan.timeline.len() && !self.is_over() {
            let plan = self.now.plan.clone();
            let act = &plan.timeline[place];
            let mut ways = simpler(act, plan.nodes).into_iter().map(|act| with(&plan, place, act));
            if self.take(&mut ways, self.now.cost.saturating_add(1)).is_none() {
                place += 1;
            }
        }
    }

    /// Removes nodes that are not needed, one or two at a time.
    fn fewer_nodes(&mut self) {
        while self.now.plan.nodes > 1 {
            let plan = self.now.plan.clone();
            let all = (1_u64 << plan.nodes) - 1;
            let bits: Vec<u64> = (0..plan.nodes).map(|node| 1 << node).collect();
            let pairs = bits.iter().flat_map(|a| bits.iter().filter(move |b| *b > a).map(move |b| a | b));
            let gone: Vec<u64> = pairs.chain(bits.iter().copied()).filter(|gone| *gone != all).collect();
            let mut ways = gone.into_iter().map(|gone| without_nodes(&plan, gone));
            if self.take(&mut ways, self.now.cost).is_none() {
                return;
            }
        }
    }

    /// Moves acts closer together and rounds their times.
    fn close_up(&mut self) {
        let mut place = 0;
        while place < self.now.plan.timeline.len() && !self.is_over() {
            let plan = self.now.plan.clone();
            let before = place.checked_sub(1).map_or(0, |place| time_of(&plan.timeline[place]));
            let time = time_of(&plan.timeline[place]);
            let gap = time.saturating_sub(before);
            let gaps = [0, MS / 10, MS, 2 * MS, 3 * MS, 5 * MS, gap / 4, gap / 2, gap * 3 / 4];
            let rounder = |new: &Nanos| *new < gap;
            let mut ways = gaps.into_iter().filter(rounder).map(|new| earlier(&plan, place, gap - new));
            self.take(&mut ways, self.now.cost.saturating_add(1));
            place += 1;
        }
        self.round();
    }

    fn round(&mut self) {
        for place in 0..self.now.plan.timeline.len() {
            let Some(act) = self.now.plan.timeline.get(place).cloned() else { return };
            let plan = self.now.plan.clone();
            let time = time_of(&act);
            let grids = [10 * MS, MS, MS / 10].into_iter();
            let times = grids.flat_map(|grid| [time / grid * grid, time.div_ceil(grid) * grid]);
            let mut ways = times.take_while(|new| *new != time).map(|new| moved(&plan, place, new));
            self.take(&mut ways, self.now.cost.saturating_add(1));
        }
    }
}

/// Makes a variation of a plan.
type Variation = Box<dyn Fn(&Plan) -> Plan>;

/// Changes that restore the original seed and the default timeouts and delays, in the order in which to try them.
pub(super) fn usual_settings(seed: u64, is_stall: bool) -> [Variation; 4] {
    // In a stall, unusual timeouts may be the only fault.
    let timed = move |plan: &Plan, timing| Plan {
        timing: if is_stall { plan.timing } else { timing },
        ..plan.clone()
    };
    [
        Box::new(move |plan| Plan { seed, ..plan.clone() }),
        Box::new(move |plan| timed(plan, Timing { heartbeat: plan.timing.heartbeat, ..USUAL })),
        Box::new(move |plan| timed(plan, Timing { heartbeat: USUAL.heartbeat, ..plan.timing })),
        Box::new(|plan| calm(plan, MS, MS / 10, plan.disk.crash_leaves)),
    ]
}

/// The plan with another act at this position, sorted by time.
fn with(plan: &Plan, place: usize, act: TimelineAct) -> Plan {
    let mut plan = plan.clone();
    plan.timeline[place] = act;
    plan.timeline.sort_by_key(time_of);
    plan
}

/// The plan with the act at this position moved to another time.
fn moved(plan: &Plan, place: usize, time: Nanos) -> Plan {
    with(plan, place, TimelineAct { due: Due::At(time), ..plan.timeline[place].clone() })
}

/// The plan with this act and all later ones moved earlier by `by`.
fn earlier(plan: &Plan, place: usize, by: Nanos) -> Plan {
    let mut plan = plan.clone();
    for act in &mut plan.timeline[place..] {
        if let Due::At(time) = act.due {
            act.due = Due::At(time.saturating_sub(by));
        }
    }
    plan
}

/// The plan with every time multiplied by `eighths` / 8.
fn hastened(plan: &Plan, eighths: Nanos) -> Plan {
    let mut plan = plan.clone();
    for act in &mut plan.timeline {
        if let Due::At(time) = act.due {
            act.due = Due::At(time / 8 * eighths);
        }
        act.lasts = act.lasts.map(|lasts| lasts / 8 * eighths);
    }
    plan
}

/// The term of the messages that an act selects, if it selects them by term.
fn term_of(act: &TimelineAct) -> Option<Term> {
    if let Act::Intercept(pick, _) = &act.act { pick.term } else { None }
}

/// The plan without the act at this position. Acts on messages of term `from` or later select the term before.
fn without_term(plan: &Plan, place: usize, from: Term) -> Plan {
    let mut plan = plan.clone();
    plan.timeline.remove(place);
    for act in &mut plan.timeline {
        if let Act::Intercept(pick, _) = &mut act.act {
            pick.term = pick.term.map(|term| if term >= from { term.saturating_sub(1) } else { term });
        }
    }
    plan
}

/// Simpler versions of an act.
fn simpler(act: &TimelineAct, nodes: u8) -> Vec<TimelineAct> {
    let mut ways = Vec::new();
    if let Some(Target::Nodes(set)) = act.act.target() {
        let members = (0..nodes).map(|node| 1_u64 << node).filter(|bit| set & bit != 0 && set != *bit);
        let fewer = members.map(|bit| Target::Nodes(set & !bit));
        ways.extend(fewer.map(|target| TimelineAct { act: act.act.aimed_at(target), ..act.clone() }));
    }
    if let Act::CrashAfterEffects(target, effects) = &act.act {
        ways.push(TimelineAct { act: Act::Crash(*target), ..act.clone() });
        ways.extend(
            (0..*effects).map(|n| TimelineAct { act: Act::CrashAfterEffects(*target, n), ..act.clone() }),
        );
    }
    if let Act::Traffic(Traffic::Straggle(straggle)) = act.act {
        let (mut connected, mut rounded) = (straggle, straggle);
        connected.isolate = None;
        rounded.takes = straggle.takes.map(|takes| takes / MS * MS);
        let changed = [connected, rounded].into_iter().filter(|way| *way != straggle);
        ways.extend(
            changed.map(|way| TimelineAct { act: Act::Traffic(Traffic::Straggle(way)), ..act.clone() }),
        );
    }
    if act.lasts.is_some() && act.act != Act::Traffic(Traffic::Quiet) {
        ways.push(TimelineAct { lasts: None, ..act.clone() });
    }
    ways
}

/// The plan without the nodes in `gone`. The other nodes get new numbers.
pub(super) fn without_nodes(plan: &Plan, gone: u64) -> Plan {
    let squeezed = |set: u64| {
        let stay = (0..plan.nodes).filter(|node| gone & 1 << node == 0);
        stay.enumerate().filter(|(_, node)| set & 1 << node != 0).fold(0, |all, (new, _)| all | 1 << new)
    };
    let renumbered = |node: NodeId| match squeezed(node.bit()) {
        0 => None,
        bit => Some(NodeId(u64::trailing_zeros(bit) as u8)),
    };
    let fewer = |(entry, decoded): (&TimelineAct, DecodedEntry<'_>)| {
        // Conditions may name the removed nodes, so the smaller plan keeps no annotations.
        let act = match decoded {
            DecodedEntry::Action(one) => without(one.action, &squeezed)?,
            DecodedEntry::Expectation(..) => Act::Nothing,
        };
        Some(TimelineAct { act, ..entry.clone() })
    };
    let mut stored = plan.stored.clone();
    stored.iter_mut().for_each(|stored| stored.nodes = squeezed(stored.nodes));
    stored.retain(|stored| stored.nodes != 0);
    let mut network = plan.network.clone();
    network.links.iter_mut().for_each(|(from, to, _)| (*from, *to) = (squeezed(*from), squeezed(*to)));
    network.links.retain(|(from, to, _)| *from != 0 && *to != 0);
    Plan {
        nodes: plan.nodes - gone.count_ones() as u8,
        timeline: plan.timeline.iter().zip(timeline_entries(plan)).filter_map(fewer).collect(),
        stored,
        network,
        system: with_fewer_members(plan.system.renumbered(renumbered), gone),
        ..plan.clone()
    }
}

/// The cluster begins with fewer members if some of the first nodes are gone.
fn with_fewer_members(mut system: SystemConfig, gone: u64) -> SystemConfig {
    if let Some(members) = system.options.get_mut(MEMBERS) {
        let founders =
            1_u64.checked_shl(u32::try_from(*members).unwrap_or(u32::MAX)).map_or(u64::MAX, |end| end - 1);
        *members = (*members - u64::from((gone & founders).count_ones())).max(1);
    }
    system
}

/// The act with the new numbers of its nodes. `None` if none of its nodes is left.
fn without(act: &Act, squeezed: &impl Fn(u64) -> u64) -> Option<Act> {
    if let Act::Partition(groups) = act {
        let groups = groups.iter().map(|group| squeezed(*group)).filter(|group| *group != 0);
        let groups: Vec<u64> = groups.collect();
        return (!groups.is_empty()).then_some(Act::Partition(groups));
    }
    if let Act::Intercept(pick, how) = act {
        let ends = |set: u64| if set == u64::MAX { set } else { squeezed(set) };
        let pick = MessagePick { from: ends(pick.from), to: ends(pick.to), ..*pick };
        return (pick.from != 0 && pick.to != 0).then_some(Act::Intercept(pick, *how));
    }
    let left = |target: Target| {
        let Target::Nodes(set) = target else { return Some(target) };
        Some(squeezed(set)).filter(|set| *set != 0).map(Target::Nodes)
    };
    if let Act::Administer(whom, order) = act {
        let order = match order {
            Order::Transfer(to) => Order::Transfer(left(*to)?),
            Order::Members(change) => Order::Members(change.aimed_at(left)?),
            Order::Snapshot | _ => order.clone(),
        };
        return Some(Act::Administer(left(*whom)?, order));
    }
    if let Act::Traffic(traffic) = act {
        return traffic.aimed_at(left).map(Act::Traffic);
    }
    match act.target() {
        Some(target) => left(target).map(|target| act.aimed_at(target)),
        None => Some(act.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::NetworkPlan;
    use whitewater_scenario::scenario::Scenario;

    const STORY: &str = r#"{
        "version": 1, "name": "story", "about": "Terms 1 to 3.", "nodes": 3, "run_for": "80ms",
        "timeline": [
            { "at": "0s", "do": { "timeout": { "node": "n1" } } },
            { "at": "0s", "do": { "drop": { "kind": "append_entries", "from": "n1", "to": "n2", "term": 1, "nth": 1 } } },
            { "at": "16ms", "do": { "timeout": { "node": "n2" } } },
            { "at": "24ms", "do": { "crash": { "node": "n1" } }, "for": "8ms" },
            { "at": "40ms", "do": { "drop": { "kind": "append_entries", "from": "n3", "to": "n2", "term": 3, "nth": 2 } } }
        ]
    }"#;

    fn story() -> Plan {
        Scenario::parse("story.json", STORY).unwrap_or_else(|wrong| panic!("{}", wrong[0])).plan(1)
    }

    #[test]
    fn everything_happens_sooner_by_the_same_measure() {
        let (plan, sooner) = (story(), hastened(&story(), 2));
        let times = |plan: &Plan| plan.timeline.iter().map(|act| time_of(act) / MS).collect::<Vec<_>>();
        assert_eq!((times(&plan), times(&sooner)), (vec![0, 0, 16, 24, 40], vec![0, 0, 4, 6, 10]));
        let lasts = |plan: &Plan| plan.timeline[3].lasts;
        assert_eq!((lasts(&plan), lasts(&sooner)), (Some(8 * MS), Some(2 * MS)));
    }

    #[test]
    fn links_are_those_of_the_nodes_that_are_left() {
        let way = story().network.all;
        let links = vec![(0b001, 0b010, way.clone()), (0b111, 0b101, way.clone()), (0b100, 0b111, way)];
        let plan = Plan { network: NetworkPlan { links, ..story().network }, ..story() };
        let ends =
            |gone| without_nodes(&plan, gone).network.links.iter().map(|l| (l.0, l.1)).collect::<Vec<_>>();
        assert_eq!(ends(0b001), [(0b11, 0b10), (0b10, 0b11)]);
        assert_eq!(ends(0b100), [(0b01, 0b10), (0b11, 0b01)]);
    }

    #[test]
    fn options_of_a_node_stay_with_it() {
        let mut plan = story();
        plan.system.options = [("n2.a".to_owned(), 2), ("n3.a".to_owned(), 3)].into();
        let options = |gone| without_nodes(&plan, gone).system.options;
        assert_eq!(options(0b001), [("n1.a".to_owned(), 2), ("n2.a".to_owned(), 3)].into());
        assert_eq!(options(0b010), [("n2.a".to_owned(), 3)].into());
    }

    #[test]
    fn messages_behind_a_term_that_is_gone_are_of_the_term_before() {
        let terms = |plan: &Plan| plan.timeline.iter().filter_map(term_of).collect::<Vec<_>>();
        for (from, left) in [(1, [0, 2]), (2, [1, 2]), (3, [1, 2]), (4, [1, 3])] {
            let plan = without_term(&story(), 2, from);
            assert_eq!((plan.timeline.len(), terms(&plan)), (4, left.to_vec()), "without term {from}");
        }
    }
}
