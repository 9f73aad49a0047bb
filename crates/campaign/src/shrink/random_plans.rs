//! Makes up new plans: a few acts at random, of the kinds that the failing run had, in a small cluster.
//!
//! A failure often needs much less than the run in which it was found, and a run of a small cluster is cheap. So this
//! comes first, before the recorded run is taken apart, and again whenever the best plan is still long.

use crate::shrink::candidate::Sighting;
use crate::shrink::scripted::{calm, quiet, time_of};
use crate::shrink::search::{Dice, fresh, near, one_node};
use crate::shrink::simplify::without_nodes;
use crate::shrink::{Candidate, MS, Shrinker};
use std::collections::BTreeSet;
use std::mem::discriminant;
use whitewater_check::observe::Kind;
use whitewater_scenario::chance::{Key, Purpose};
use whitewater_scenario::plan::{Act, Ask, CrashLeaves, Due, Interference, MessagePick, Plan, TimelineAct};
use whitewater_sim::story::Story;

/// If the best plan costs more than this, in steps, any causal trail is accepted.
const FAR: u64 = 300;

/// How much more than the best plan a new plan may cost, in steps. Most of its acts have no effect and can be left out
/// later.
const IDLE: u64 = 150;

/// How many failing plans are made smaller in a round.
const HITS: u32 = 4;

/// The assumed number of steps of a new plan.
const STEPS: u32 = 200;

/// The acts that new plans are made of: one for each kind of act in the failing run.
pub(super) fn palette(story: Option<&Story>) -> Vec<Act> {
    let mut acts: Vec<Act> = Vec::new();
    for act in story.iter().flat_map(|story| &story.acts).map(|act| &act.act) {
        if !acts.iter().any(|known| discriminant(known) == discriminant(act)) {
            acts.push(act.clone());
        }
    }
    acts.extend(story.into_iter().flat_map(rare_messages));
    acts
}

/// Acts on kinds of messages that new plans rarely contain. They apply to all messages of such a kind.
fn rare_messages(story: &Story) -> Vec<Act> {
    let all = |kind| MessagePick { kind: Some(kind), from: u64::MAX, to: u64::MAX, term: None, nth: None };
    let sent = story.messages.iter().filter_map(|act| kind_of(&act.act));
    let rare: BTreeSet<Kind> =
        sent.filter(|kind| matches!(kind, Kind::InstallSnapshot | Kind::Named(_))).collect();
    let late = [Interference::Delay(20 * MS), Interference::Duplicate(20 * MS)];
    rare.into_iter().flat_map(|kind| late.map(|how| Act::Intercept(all(kind), how))).collect()
}

/// The kind of messages that an act selects, if it selects them by kind.
fn kind_of(act: &Act) -> Option<Kind> {
    if let Act::Intercept(pick, _) = act { pick.kind } else { None }
}

impl Shrinker<'_> {
    /// Makes up short plans, and makes those smaller that show the failure. Such a plan ends before the cluster is
    /// made to settle, so it cannot show a stall.
    pub(super) fn invent(&mut self, round: u64, share: u64) {
        if self.goal.is_stall() {
            return;
        }
        if round > 1 && self.best.cost > FAR {
            self.goal.trail = None;
        }
        let plan = if round.is_multiple_of(2) { &self.original } else { &self.best.plan }.clone();
        let worlds = worlds(&plan);
        let picks = self.picks(&worlds);
        let palette = self.palette.clone();
        let key = Key::new(plan.seed, Purpose::Scenario, (2 + round) << 32);
        let (mut next, end) = (0, self.pool.spent + share);
        for _ in 0..HITS {
            self.now = in_world(&worlds[0]);
            let below = self.best.cost.saturating_add(IDLE);
            let mut stories = (next..).map(|n| {
                let world = (n % worlds.len() as u64) as usize;
                let mut dice = Dice::new(key.subkey(n));
                (invented(&worlds[world], &picks[world], &palette, &mut dice), below)
            });
            let mut hit = None;
            self.within(end.saturating_sub(self.pool.spent), |shrinker| {
                hit = shrinker.take_below(&mut stories)
            });
            let Some(place) = hit else { break };
            self.refine();
            next += place as u64 + 1;
        }
    }

    /// The messages that can occur in each cluster.
    fn picks(&mut self, worlds: &[Plan]) -> Vec<Vec<MessagePick>> {
        let messages = |world: &Plan| {
            let mut dice = Dice::new(Key::new(world.seed, Purpose::Scenario, 1 << 32));
            self.now = in_world(&invented(world, &[], &[], &mut dice));
            self.messages()
        };
        worlds.iter().map(messages).collect()
    }
}

/// The starting point for a cluster in which nothing has run yet.
fn in_world(world: &Plan) -> Candidate {
    let seen = Sighting { step: STEPS, time: world.run_for, events: 2 * u64::from(STEPS) };
    Candidate { plan: world.clone(), seen, cost: u64::MAX }
}

/// Clusters of three nodes, and of five if there were as many, without any acts. Each comes in two versions: with
/// constant delays, and with the random parts of the plan. If disks hold something at the start, there is each of these
/// with empty disks as well.
fn worlds(plan: &Plan) -> Vec<Plan> {
    let empty = Plan {
        timeline: Vec::new(),
        clients: Vec::new(),
        chaos: Vec::new(),
        settles: false,
        timing: quiet(plan.timing),
        ..plan.clone()
    };
    let sizes = [3, 5].into_iter().filter(|size| *size == 3 || *size <= plan.nodes);
    let small = |size| without_nodes(&empty, (size..plan.nodes).fold(0, |gone, node| gone | 1 << node));
    let pair = |world: Plan| [calm(&world, MS, MS / 10, CrashLeaves::Nothing), world];
    let mut worlds: Vec<Plan> = sizes.map(small).flat_map(pair).collect();
    if !plan.stored.is_empty() {
        let new = worlds.iter().map(|world| Plan { stored: Vec::new(), ..world.clone() });
        worlds = new.chain(worlds.iter().cloned()).collect();
    }
    worlds
}

/// Makes up a plan with random acts.
fn invented(world: &Plan, picks: &[MessagePick], palette: &[Act], dice: &mut Dice) -> Plan {
    let mut plan = Plan { seed: dice.draw(), ..world.clone() };
    let at = |time, act| TimelineAct { due: Due::At(time), act, lasts: None, standing: false, note: None };
    for n in 0..4 {
        plan.timeline.push(at(n * 20 * MS, Act::Timeout(one_node(&plan, dice))));
    }
    for _ in 0..4 + dice.below(12) {
        let act = fresh(&plan, picks, palette, dice);
        plan.timeline.push(act);
    }
    if dice.below(2) == 0 {
        ask(&mut plan, dice);
    }
    plan.timeline.sort_by_key(time_of);
    plan.run_for = plan.timeline.last().map_or(0, time_of) + 50 * MS;
    plan
}

/// Adds a write, and a read by another client at the end.
fn ask(plan: &mut Plan, dice: &mut Dice) {
    let end = plan.timeline.iter().map(time_of).max().unwrap_or(0);
    let times = [near(plan, dice), end + dice.of(&[1, 5, 20]) * MS];
    for ((client, ask), time) in (1..).zip([Ask::Put(0), Ask::Get(0)]).zip(times) {
        let act = Act::Ask(one_node(plan, dice), client, ask);
        plan.timeline.push(TimelineAct { due: Due::At(time), act, lasts: None, standing: false, note: None });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn act(act: Act) -> TimelineAct {
        TimelineAct { due: Due::At(0), act, lasts: None, standing: false, note: None }
    }

    fn lost(kind: Kind, nth: u32) -> TimelineAct {
        let pick = MessagePick { kind: Some(kind), from: 1, to: 2, term: Some(1), nth: Some(nth) };
        act(Act::Intercept(pick, Interference::Drop))
    }

    fn story(acts: &[Act], messages: &[Kind]) -> Story {
        let mut story = Story::default();
        story.acts.extend(acts.iter().cloned().map(act));
        story.messages.extend((1..).zip(messages).map(|(nth, kind)| lost(*kind, nth)));
        story
    }

    #[test]
    fn a_word_stands_for_each_kind_of_act() {
        let story = story(&[Act::Heal, Act::Ring, Act::Heal], &[Kind::AppendEntries; 2]);
        assert_eq!(palette(Some(&story)), [Act::Heal, Act::Ring]);
        assert_eq!(palette(None), []);
    }

    #[test]
    fn messages_that_are_rare_in_made_up_stories_are_late_whichever_they_are() {
        let story = story(&[], &[Kind::AppendEntries, Kind::InstallSnapshot, Kind::InstallSnapshot]);
        let all = MessagePick {
            kind: Some(Kind::InstallSnapshot),
            from: u64::MAX,
            to: u64::MAX,
            term: None,
            nth: None,
        };
        let late = [Interference::Delay(20 * MS), Interference::Duplicate(20 * MS)];
        assert_eq!(palette(Some(&story)), late.map(|how| Act::Intercept(all, how)));
    }
}
