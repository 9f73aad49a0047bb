//! The nemesis: it draws faults according to the weights that a scenario gives.
//!
//! An entry of `chaos` strikes again and again, or each time that a predicate becomes true: many bugs show only in the
//! few milliseconds of an election. The time, the fault, the nodes and the duration of the n-th strike are drawn at
//! addresses of their own.

use crate::queue::event::Scheduled;
use crate::replica::System;
use crate::world::World;
use crate::world::faults::Sequel;
use whitewater_check::types::Nanos;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::chance::{Key, Keys, Purpose, between};
use whitewater_scenario::plan::{Act, Chaos, Plan, Strikes, Traffic};
use whitewater_scenario::predicate::{Aspects, Condition};

/// The addresses of the draws for one strike, combined with its number. The nodes are drawn with a key of their own.
const WHEN: u64 = 0;
const WHAT: u64 = 1;
const HOW_LONG: u64 = 2;
const WHOM: u64 = 3;

/// The state of the nemesis in a run.
#[derive(Debug)]
pub(crate) struct Nemesis {
    streams: Vec<Stream>,
    /// What is read by the predicates that entries wait for.
    reads: Aspects,
    /// What follows later of acts that were done, by number.
    pub sequels: Vec<Sequel>,
    /// The nodes whose clocks were ever set to another rate, as bits.
    pub drifting: u64,
    /// The wipes so far.
    pub wipes: Vec<Wipe>,
    /// How many cuts and interceptions there were.
    ids: u32,
    /// No faults are injected before this time.
    quiet_until: Nanos,
    stopped: bool,
}

#[derive(Debug)]
struct Stream {
    key: Key,
    strikes: u64,
    /// How many strikes were scheduled.
    scheduled: u64,
    /// The condition that the entry waits for.
    trigger: Option<Condition>,
    /// Whether the predicate that the entry waits for held at the last check.
    held: bool,
    /// The weight of each pick.
    weights: Vec<u32>,
}

impl Nemesis {
    /// The nemesis of a run.
    pub(crate) fn new(plan: &Plan, keys: &Keys) -> Self {
        let streams = plan.chaos.iter().enumerate().map(|(number, chaos)| {
            let key = keys.key(Purpose::Nemesis, number as u64);
            let weights = chaos.pick.iter().map(|pick| pick.weight).collect();
            Stream { key, strikes: 0, scheduled: 0, trigger: chaos.trigger(), held: false, weights }
        });
        let reads = plan.chaos.iter().filter_map(Chaos::trigger).map(|when| when.reads());
        Self {
            reads: reads.fold(Aspects::NOTHING, |all, reads| all | reads),
            streams: streams.collect(),
            sequels: Vec::new(),
            drifting: 0,
            wipes: Vec::new(),
            ids: 0,
            quiet_until: 0,
            stopped: false,
        }
    }

    /// Draws the time until the next strike of an entry.
    fn delay(&mut self, plan: &Plan, number: usize) -> Nanos {
        let stream = &mut self.streams[number];
        stream.scheduled += 1;
        let bits = (stream.key.draw2(stream.scheduled, WHEN) >> 32) as u32;
        let (Strikes::Every(time) | Strikes::When(_, time)) = &plan.chaos[number].pace;
        time.sample(bits).max(1)
    }

    /// A number for the next cut or interception.
    pub(crate) fn next_id(&mut self) -> u32 {
        self.ids += 1;
        self.ids
    }

    /// Suspends faults until at least this time.
    pub(crate) fn suspend(&mut self, until: Nanos) {
        self.quiet_until = self.quiet_until.max(until);
    }

    /// Stops all strikes.
    pub(crate) fn stop(&mut self) {
        self.stopped = true;
    }
}

impl<S: System> World<S> {
    /// Schedules the first strike of each entry of `chaos` that does not wait for a predicate, and starts
    /// recording the kinds of messages if an action needs them.
    pub(crate) fn schedule_chaos(&mut self) {
        let picks = self.plan.chaos.iter().flat_map(|chaos| &chaos.pick).map(|pick| &pick.act);
        let mut actions = self.plan.timeline.iter().map(|entry| &entry.act).chain(picks);
        self.environment.interceptor.stragglers.enabled =
            actions.any(|action| matches!(action, Act::Traffic(Traffic::Straggle(_))));
        for number in 0..self.plan.chaos.len() {
            if matches!(self.plan.chaos[number].pace, Strikes::Every(_)) {
                self.schedule_strike(number);
            }
        }
    }

    /// Schedules a strike of each entry whose predicate has just become true. `news` is what has changed.
    pub(crate) fn watch_chaos(&mut self, news: Aspects) {
        if !self.nemesis.reads.meets(news) || self.nemesis.stopped {
            return;
        }
        for number in 0..self.plan.chaos.len() {
            let Some(predicate) = &self.nemesis.streams[number].trigger else { continue };
            let holds = predicate.holds(&self.view());
            let held = std::mem::replace(&mut self.nemesis.streams[number].held, holds);
            if holds && !held {
                self.schedule_strike(number);
            }
        }
    }

    fn schedule_strike(&mut self, number: usize) {
        let delay = self.nemesis.delay(&self.plan, number);
        self.environment.schedule(delay, Scheduled::Chaos(number as u32));
    }

    /// An entry of `chaos` strikes.
    pub(crate) fn strike(&mut self, number: u32) {
        if self.nemesis.stopped {
            return;
        }
        let stream = &mut self.nemesis.streams[number as usize];
        stream.strikes += 1;
        let (key, nth) = (stream.key, stream.strikes);
        let Chaos { pick, pace } = &self.plan.chaos[number as usize];
        let goes_on = matches!(pace, Strikes::Every(_));
        if let Some(which) = weighted(&stream.weights, key.draw2(nth, WHAT)) {
            let pick = pick[which].clone();
            let lasts = pick.lasts.map(|lasts| lasts.sample((key.draw2(nth, HOW_LONG) >> 32) as u32));
            let whom = key.subkey(nth << 2 | WHOM);
            let is_suspended = self.environment.now < self.nemesis.quiet_until && pick.act.does_harm();
            if !is_suspended && self.is_survivable(&pick.act, whom) {
                self.perform(&pick.act, lasts, whom);
            }
        }
        if goes_on {
            self.schedule_strike(number as usize);
        }
    }
}

impl<S: System> World<S> {
    /// Returns true if this act leaves a majority of disks that were never damaged or wiped.
    fn is_survivable(&self, act: &Act, luck: Key) -> bool {
        let (Act::Damage(target) | Act::Wipe(target)) = act else { return true };
        let hurt = self.node_set(|node| self.environment.processes[node.slot()].disk.hurt);
        let all = hurt | self.pick(*target, luck).unwrap_or(0);
        all.count_ones() <= self.members().voters.count_ones().saturating_sub(1) / 2
    }
}

/// Which weight a draw falls on; `None` if all weights are 0.
fn weighted(weights: &[u32], draw: u64) -> Option<usize> {
    let total: u64 = weights.iter().map(|&weight| u64::from(weight)).sum();
    let mut left = between(draw, 0, total.checked_sub(1)?);
    weights.iter().position(|&weight| {
        let here = left < u64::from(weight);
        left = left.saturating_sub(u64::from(weight));
        here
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
    fn picks_fall_as_their_weights_say() {
        let key = Key::new(3, Purpose::Nemesis, 0);
        let mut counts = [0; 3];
        for n in 0..4_000 {
            counts[weighted(&[1, 0, 3], key.draw(n)).unwrap()] += 1;
        }
        assert!((900..1_100).contains(&counts[0]) && counts[1] == 0, "{counts:?}");
        assert_eq!((weighted(&[0, 0], 5), weighted(&[], 5)), (None, None));
    }
}
