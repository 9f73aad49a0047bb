//! The nemesis: random fault injection according to a scenario's weights.
//!
//! A `chaos` entry fires periodically, or whenever a predicate becomes true, because many bugs show
//! only in the few milliseconds of an election. The time, fault, target and duration of each
//! injection come from independent random draws.

use crate::queue::event::ScheduledEvent;
use crate::replica::System;
use crate::world::World;
use crate::world::faults::FollowUp;
use whitewater_check::types::Nanos;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::draws::{Key, Keys, Purpose, between};
use whitewater_scenario::plan::{Action, Chaos, ChaosTrigger, Plan, TrafficAction};
use whitewater_scenario::predicate::{Aspects, Condition};

/// Indexes of the random draws for one injection, combined with its ordinal.
const DELAY_DRAW: u64 = 0;
const ACTION_DRAW: u64 = 1;
const DURATION_DRAW: u64 = 2;
const TARGET_DRAW: u64 = 3;

/// The state of the nemesis in a run.
#[derive(Debug)]
pub(crate) struct Nemesis {
    streams: Vec<ChaosStream>,
    /// The parts of the cluster state that the trigger predicates read.
    trigger_inputs: Aspects,
    /// The follow-ups of executed actions, indexed by the number in their scheduled event.
    pub follow_ups: Vec<FollowUp>,
    /// The nodes whose clocks were ever set to another rate, as bits.
    pub drifting: u64,
    /// The wipes so far.
    pub wipes: Vec<Wipe>,
    /// The last ID assigned to a cut or interception.
    last_id: u32,
    /// No faults are injected before this time.
    quiet_until: Nanos,
    stopped: bool,
}

#[derive(Debug)]
struct ChaosStream {
    key: Key,
    fired: u64,
    /// How many injections have been scheduled.
    scheduled: u64,
    /// The condition that the entry waits for.
    trigger: Option<Condition>,
    /// Whether the trigger was true at the last check.
    was_true: bool,
    /// The weight of each candidate action.
    weights: Vec<u32>,
}

impl Nemesis {
    pub(crate) fn new(plan: &Plan, keys: &Keys) -> Self {
        let streams = plan.chaos.iter().enumerate().map(|(index, chaos)| {
            let key = keys.key(Purpose::Nemesis, index as u64);
            let weights = chaos.pick.iter().map(|pick| pick.weight).collect();
            ChaosStream { key, fired: 0, scheduled: 0, trigger: chaos.trigger(), was_true: false, weights }
        });
        let reads = plan.chaos.iter().filter_map(Chaos::trigger).map(|trigger| trigger.dependencies());
        Self {
            trigger_inputs: reads.fold(Aspects::NOTHING, |all, reads| all | reads),
            streams: streams.collect(),
            follow_ups: Vec::new(),
            drifting: 0,
            wipes: Vec::new(),
            last_id: 0,
            quiet_until: 0,
            stopped: false,
        }
    }

    /// Draws the delay until the next injection of a `chaos` entry.
    fn draw_delay(&mut self, plan: &Plan, index: usize) -> Nanos {
        let stream = &mut self.streams[index];
        stream.scheduled += 1;
        let bits = (stream.key.draw_pair(stream.scheduled, DELAY_DRAW) >> 32) as u32;
        let (ChaosTrigger::Every(time) | ChaosTrigger::When(_, time)) = &plan.chaos[index].pace;
        // At least 1 ns, or a periodic entry would fire forever without time advancing.
        time.sample(bits).max(1)
    }

    /// Allocates an ID for a cut or interception.
    pub(crate) fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    /// Suspends faults until at least this time.
    pub(crate) fn suspend(&mut self, until: Nanos) {
        self.quiet_until = self.quiet_until.max(until);
    }

    /// Stops injecting faults.
    pub(crate) fn stop(&mut self) {
        self.stopped = true;
    }
}

impl<S: System> World<S> {
    /// Schedules the first injection of each periodic `chaos` entry, and starts recording message kinds
    /// if an action needs them.
    pub(crate) fn schedule_chaos(&mut self) {
        let picks = self.plan.chaos.iter().flat_map(|chaos| &chaos.pick).map(|pick| &pick.act);
        let mut actions = self.plan.timeline.iter().map(|entry| &entry.act).chain(picks);
        self.environment.interceptor.stragglers.enabled =
            actions.any(|action| matches!(action, Action::Traffic(TrafficAction::Straggle(_))));
        for index in 0..self.plan.chaos.len() {
            // Entries with a condition are scheduled when it becomes true.
            if matches!(self.plan.chaos[index].pace, ChaosTrigger::Every(_)) {
                self.schedule_injection(index);
            }
        }
    }

    /// Schedules an injection for each entry whose trigger just became true. `changed` is what changed.
    pub(crate) fn check_chaos_triggers(&mut self, changed: Aspects) {
        if !self.nemesis.trigger_inputs.intersects(changed) || self.nemesis.stopped {
            return;
        }
        for index in 0..self.plan.chaos.len() {
            let Some(predicate) = &self.nemesis.streams[index].trigger else { continue };
            let holds = predicate.holds(&self.view());
            let was_true = std::mem::replace(&mut self.nemesis.streams[index].was_true, holds);
            // Edge-triggered: a condition that stays true fires only once.
            if holds && !was_true {
                self.schedule_injection(index);
            }
        }
    }

    fn schedule_injection(&mut self, index: usize) {
        let delay = self.nemesis.draw_delay(&self.plan, index);
        self.environment.schedule(delay, ScheduledEvent::Chaos(index as u32));
    }

    /// Fires a `chaos` entry: draws one of its actions and executes it.
    pub(crate) fn inject_chaos(&mut self, index: u32) {
        if self.nemesis.stopped {
            return;
        }
        let stream = &mut self.nemesis.streams[index as usize];
        // Counted even if the injection is skipped, so that skipping does not shift later draws.
        stream.fired += 1;
        let (key, count) = (stream.key, stream.fired);
        let Chaos { pick, pace } = &self.plan.chaos[index as usize];
        let is_periodic = matches!(pace, ChaosTrigger::Every(_));
        if let Some(choice) = weighted_index(&stream.weights, key.draw_pair(count, ACTION_DRAW)) {
            let pick = pick[choice].clone();
            let duration = pick
                .lasts
                .map(|duration| duration.sample((key.draw_pair(count, DURATION_DRAW) >> 32) as u32));
            let target_key = key.subkey(count << 2 | TARGET_DRAW);
            // A quiet period suspends only faults. Other actions continue.
            let is_suspended = self.environment.now < self.nemesis.quiet_until && pick.act.is_fault();
            if !is_suspended && self.is_survivable(&pick.act, target_key) {
                self.perform(&pick.act, duration, target_key);
            }
        }
        if is_periodic {
            self.schedule_injection(index as usize);
        }
    }
}

impl<S: System> World<S> {
    /// Returns true if the action leaves a majority of disks that were never corrupted or wiped.
    fn is_survivable(&self, action: &Action, key: Key) -> bool {
        let (Action::Damage(target) | Action::Wipe(target)) = action else { return true };
        let lost_data = self.node_set(|node| self.environment.processes[node.slot()].disk.ever_lost_data);
        let affected = lost_data | self.select_nodes(*target, key).unwrap_or(0);
        // No Raft can recover once a majority has lost its data, so such a run would test nothing.
        affected.count_ones() <= self.current_members().voters.count_ones().saturating_sub(1) / 2
    }
}

/// Picks an index with probability proportional to its weight; `None` if all weights are 0.
fn weighted_index(weights: &[u32], draw: u64) -> Option<usize> {
    let total: u64 = weights.iter().map(|&weight| u64::from(weight)).sum();
    let mut remaining = between(draw, 0, total.checked_sub(1)?);
    weights.iter().position(|&weight| {
        let is_selected = remaining < u64::from(weight);
        remaining = remaining.saturating_sub(u64::from(weight));
        is_selected
    })
}

/// What a wipe destroyed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wipe {
    pub node: NodeId,
    pub term: Term,
    pub last_index: Index,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weighted_index_follows_the_weights() {
        let key = Key::new(3, Purpose::Nemesis, 0);
        let mut counts = [0; 3];
        for i in 0..4_000 {
            counts[weighted_index(&[1, 0, 3], key.draw(i)).unwrap()] += 1;
        }
        assert!((900..1_100).contains(&counts[0]) && counts[1] == 0, "{counts:?}");
        assert_eq!((weighted_index(&[0, 0], 5), weighted_index(&[], 5)), (None, None));
    }
}
