//! Simulated annealing: tries small random changes, a few at a time. They can help when no single change does.
//!
//! A change leaves out, moves, redirects or adds acts. A cheaper plan replaces the current one. At first a slightly
//! more expensive plan may replace it too, because a cheaper one may be close to it. Every random draw has a key, so
//! the search is the same every time.

use crate::shrink::candidate::{RUN, luck};
use crate::shrink::scripted::{calm, time_of};
use crate::shrink::simplify::without_nodes;
use crate::shrink::{Candidate, MS, Shrinker};
use std::ops::Range;
use whitewater_check::types::Nanos;
use whitewater_scenario::chance::{Key, Purpose, between};
use whitewater_scenario::plan::{
    Act, Ask, Change, CrashLeaves, Direction, Due, Interference, MessagePick, Order, Plan, Target,
    TimelineAct,
};

/// The largest number of changes before the search returns to the best plan.
const LENGTH: u64 = 6_000;

/// How much more than the current plan a change may cost at first, in steps. Half of the changes may not cost more, a
/// quarter may cost half of this more, an eighth may cost all of this more, and so on.
const WARMTH: u64 = 24;

/// The number of changes before the list of messages is made again.
const FRESH: usize = 400;

/// A plan with this many faults of single messages is recast.
const MESSAGE_FAULTS: usize = 4;

impl Shrinker<'_> {
    /// Anneals the best plan or, in every other round, one with fewer random parts.
    pub(super) fn improve(&mut self, round: u64, share: u64) {
        let best = self.best.cost;
        let spare = self.spare.take().filter(|spare| luck(&spare.plan) < luck(&self.best.plan));
        let is_spare = spare.is_some() && round.is_multiple_of(2);
        self.now = spare.clone().filter(|_| is_spare).unwrap_or_else(|| self.best.clone());
        let length = (share / (u64::from(self.now.seen.step) + RUN)).min(LENGTH);
        self.anneal(round * LENGTH..round * LENGTH + length);
        if is_spare {
            self.refine_plainly();
            self.spare = Some(self.now.clone());
        } else {
            self.spare = spare;
        }
        if self.best.cost < best {
            self.now = self.best.clone();
            self.refine();
        }
    }

    /// Drops all faults of single messages at once, and changes the remaining acts until the failure shows again.
    /// Such faults often only reproduce the timing of the original run, so none can be left out alone.
    pub(super) fn recast(&mut self, round: u64) {
        let is_message_fault = |act: &TimelineAct| matches!(act.act, Act::Intercept(..));
        let faults = self.best.plan.timeline.iter().filter(|act| is_message_fault(act)).count();
        if faults < MESSAGE_FAULTS || self.goal.is_stall() {
            return;
        }
        self.now = self.best.clone();
        let mut bare = calm(&self.best.plan, MS, MS / 10, self.best.plan.disk.crash_leaves);
        bare.timeline.retain(|act| !is_message_fault(act));
        bare.run_for += 50 * MS;
        let (palette, below) = (self.palette.clone(), self.best.cost);
        let key = Key::new(bare.seed, Purpose::Scenario, (1 << 32) + 1 + round);
        let mut plans = (0..).map(|n| {
            let mut dice = Dice::new(key.subkey(n));
            let mut plan = changed(&bare, &[], &palette, &mut dice);
            for _ in 0..dice.below(3) {
                let (due, act) = (Due::At(near(&plan, &mut dice)), Act::Timeout(one_node(&plan, &mut dice)));
                plan.timeline.push(TimelineAct { due, act, lasts: None, standing: false, note: None });
            }
            changed(&plan, &[], &palette, &mut dice)
        });
        if self.take(&mut plans, below).is_some() {
            self.refine();
        }
    }

    /// Tries the changes with these numbers. The cost may rise a little at first, and less and less later.
    fn anneal(&mut self, all: Range<u64>) {
        let mut n = all.start;
        while n < all.end && !self.is_over() {
            let picks = self.messages();
            let until = (n + FRESH as u64).min(all.end);
            while n < until && !self.is_over() {
                n += self.change(n..until, &all, &picks).unwrap_or(until - n);
            }
        }
    }

    /// Tries the changes with these numbers. Returns how many were tried, up to the one that was taken.
    fn change(&mut self, numbers: Range<u64>, all: &Range<u64>, picks: &[MessagePick]) -> Option<u64> {
        let Candidate { plan, cost, .. } = self.now.clone();
        let palette = self.palette.clone();
        // The changed plan may take longer to show the violation, unless the violation only shows at the end of the
        // run.
        let run_for = if self.is_seen_at_end() { plan.run_for } else { plan.run_for * 2 + 20 * MS };
        let key = Key::new(plan.seed, Purpose::Scenario, 1 << 32);
        let mut changes = numbers.map(|n| {
            let mut dice = Dice::new(key.subkey(n));
            let warmth = WARMTH * (all.end - n) / (all.end - all.start);
            let worse = warmth * u64::from(dice.draw().trailing_zeros()) / 2;
            let plan = changed(&plan, picks, &palette, &mut dice);
            (Plan { run_for, ..plan }, cost.saturating_add(worse))
        });
        self.take_below(&mut changes).map(|place| place as u64 + 1)
    }

    /// The messages of the current run, in the form in which acts select them.
    pub(super) fn messages(&mut self) -> Vec<MessagePick> {
        let run = self.story();
        let story = run.and_then(|run| run.story);
        let acts = story.map(|story| story.messages).unwrap_or_default();
        let pick = |act: TimelineAct| {
            if let Act::Intercept(pick, _) = act.act { Some(pick) } else { None }
        };
        acts.into_iter().filter_map(pick).collect()
    }
}

/// A sequence of random draws.
pub(super) struct Dice {
    key: Key,
    at: u64,
}

impl Dice {
    /// The sequence that belongs to a key.
    pub(super) fn new(key: Key) -> Self {
        Self { key, at: 0 }
    }

    pub(super) fn draw(&mut self) -> u64 {
        self.at += 1;
        self.key.draw(self.at)
    }

    /// A number below `bound`, which is not 0.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        between(self.draw(), 0, bound as u64 - 1) as usize
    }

    pub(super) fn of<T: Copy>(&mut self, some: &[T]) -> T {
        some[self.below(some.len())]
    }
}

/// The plan with a few random changes.
fn changed(plan: &Plan, picks: &[MessagePick], palette: &[Act], dice: &mut Dice) -> Plan {
    let mut plan = plan.clone();
    for _ in 0..=dice.below(4) {
        change_once(&mut plan, picks, palette, dice);
    }
    if luck(&plan) > 0 && dice.below(4) == 0 {
        let (latency, sync) = (dice.of(&[1, 5, 20]) * MS, dice.of(&[1, 10, 50]) * MS / 10);
        plan = calm(&plan, latency, sync, dice.of(&[CrashLeaves::Nothing, CrashLeaves::All]));
    } else if luck(&plan) > 0 && dice.below(3) == 0 {
        plan.seed = dice.draw();
    } else if luck(&plan) == 0 && !plan.settles && dice.below(8) == 0 {
        // Other delays change which messages and syncs complete before the violation.
        let (latency, sync) = (dice.of(&[2, 10, 10, 30]) * MS / 10, dice.of(&[1, 1, 10, 30, 100]) * MS / 10);
        plan = calm(&plan, latency, sync, plan.disk.crash_leaves);
    }
    if plan.nodes > 1 && plan.chaos.is_empty() && dice.below(12) == 0 {
        plan = without_nodes(&plan, 1 << dice.below(usize::from(plan.nodes)));
    }
    plan.timeline.sort_by_key(time_of);
    plan
}

fn change_once(plan: &mut Plan, picks: &[MessagePick], palette: &[Act], dice: &mut Dice) {
    let length = plan.timeline.len();
    if length == 0 || dice.below(8) == 0 {
        return plan.timeline.push(fresh(plan, picks, palette, dice));
    }
    let place = dice.below(length);
    match dice.below(9) {
        0..3 => {
            let end = place + 1 + dice.below(4) * dice.below(3);
            plan.timeline.drain(place..end.min(length));
        }
        3 => {
            let time = near(plan, dice);
            plan.timeline[place].due = Due::At(time);
        }
        4 => plan.timeline[place].act = varied(&plan.timeline[place].act, plan, dice),
        5 => {
            let act = &mut plan.timeline[place];
            let lasts = [1, 2, 3, 5, 10, 20, 50].map(|ms| ms * MS);
            act.lasts = act.act.can_end().then(|| dice.of(&lasts)).filter(|_| dice.below(3) > 0);
        }
        6 => {
            let other = dice.below(length);
            let (a, b) = (plan.timeline[place].due.clone(), plan.timeline[other].due.clone());
            (plan.timeline[place].due, plan.timeline[other].due) = (b, a);
        }
        7 => {
            let by = dice.of(&[1, 2, 5, 10, 30]) * MS / 2;
            let later = dice.below(2) == 0;
            for act in &mut plan.timeline[place..] {
                if let Due::At(time) = act.due {
                    act.due = Due::At(if later { time + by } else { time.saturating_sub(by) });
                }
            }
        }
        _ => {
            let due = plan.timeline[place].due.clone();
            plan.timeline[place] = TimelineAct { due, ..fresh(plan, picks, palette, dice) };
        }
    }
}

/// A random time close to an act of the plan.
pub(super) fn near(plan: &Plan, dice: &mut Dice) -> Nanos {
    let place = dice.below(plan.timeline.len().max(1));
    let time = plan.timeline.get(place).map_or(0, time_of);
    let by = dice.of(&[0, 0, 1, 2, 4, 6, 8, 10, 14, 20, 30, 60]) * MS / 2;
    if dice.below(2) == 0 { time.saturating_add(by) } else { time.saturating_sub(by) }
}

pub(super) fn one_node(plan: &Plan, dice: &mut Dice) -> Target {
    Target::Nodes(1 << dice.below(usize::from(plan.nodes)))
}

/// A similar act: on another node, or on an earlier message of the same link.
fn varied(act: &Act, plan: &Plan, dice: &mut Dice) -> Act {
    if let Act::Intercept(pick, how) = act {
        let term = pick.term.filter(|_| dice.below(2) == 0).map(|term| between(dice.draw(), 1, term.max(1)));
        let nth = pick.nth.map(|nth| between(dice.draw(), 1, u64::from(nth) + 1) as u32);
        return Act::Intercept(MessagePick { term, nth, ..*pick }, *how);
    }
    let other = one_node(plan, dice);
    match act.target().filter(|_| matches!(act, Act::Administer(..)) && dice.below(2) == 0) {
        Some(same) => again(act, same, plan, dice),
        None => act.aimed_at(other),
    }
}

/// The same kind of act with another target.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these acts have more than a target")]
fn again(act: &Act, target: Target, plan: &Plan, dice: &mut Dice) -> Act {
    let order = match act {
        Act::Administer(_, Order::Transfer(_)) => Order::Transfer(one_node(plan, dice)),
        // One voter more or less than before.
        Act::Administer(_, Order::Members(Change::Set(voters, learners))) => {
            // The act may be from a plan with more nodes.
            let all = u64::MAX >> (64 - plan.nodes);
            let changed = (voters ^ 1 << dice.below(usize::from(plan.nodes))) & all;
            let voters = if changed == 0 { 1 } else { changed };
            Order::Members(Change::Set(voters, learners & all & !voters))
        }
        _ => return act.aimed_at(target),
    };
    Act::Administer(target, order)
}

/// A new random act.
pub(super) fn fresh(plan: &Plan, picks: &[MessagePick], palette: &[Act], dice: &mut Dice) -> TimelineAct {
    let target = one_node(plan, dice);
    let (client, key) = (1 + dice.below(2) as u32, 0);
    let act = match dice.below(if picks.is_empty() { 14 } else { 19 }) {
        0..3 => Act::Timeout(target),
        3 => Act::Ask(target, client, Ask::Put(key)),
        4 => Act::Ask(target, client, dice.of(&[Ask::Get(key), Ask::Again, Ask::Append(key)])),
        5 => Act::Crash(target),
        6 => Act::Restart(target),
        7 | 8 => Act::Isolate(target, dice.of(&[Direction::Both, Direction::In, Direction::Out])),
        9 if dice.below(2) == 0 => Act::Pause(target),
        9 => Act::StallDisk(target),
        10..14 if palette.is_empty() => Act::Crash(target),
        10..14 => again(&palette[dice.below(palette.len())], target, plan, dice),
        14 | 15 => Act::Intercept(dice.of(picks), Interference::Drop),
        16 => Act::Intercept(MessagePick { nth: None, ..dice.of(picks) }, Interference::Drop),
        17 => Act::Intercept(dice.of(picks), Interference::Delay(dice.of(&[5, 10, 20, 50]) * MS)),
        _ => Act::Intercept(dice.of(picks), Interference::Duplicate(dice.of(&[1, 5, 20]) * MS)),
    };
    let lasts = [2, 5, 10, 20, 50].map(|ms| ms * MS);
    let lasts = act.can_end().then(|| dice.of(&lasts)).filter(|_| dice.below(3) > 0);
    let time = if matches!(act, Act::Intercept(..)) { 0 } else { near(plan, dice) };
    TimelineAct { due: Due::At(time), act, lasts, standing: false, note: None }
}
