//! Faults: what an act does to the cluster, and what follows later.
//!
//! A fault is data. A scenario contains it or the nemesis draws it, and only the world applies it. `apply` says what
//! each act does. If it lasts or has several parts, a [`Sequel`] says what follows.

pub(crate) mod nemesis;
pub(crate) mod node;
pub(crate) mod targets;
pub(crate) mod timeline;
pub(crate) mod traffic;

use crate::net::intercept::{Held, Interceptor};
use crate::net::network::{bridged, grouped, isolated, ring};
use crate::node::disk::Condition;
use crate::queue::event::Scheduled;
use crate::record::decoded::Partition;
use crate::record::trace::{Detail, Shape, What};
use crate::replica::System;
use crate::world::World;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::chance::{Key, between};
use whitewater_scenario::plan::{Act, Direction, Target};
use whitewater_scenario::predicate::Aspects;

/// What follows an act later: its end, or its next part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sequel {
    /// Those of these nodes that are down start again.
    Restart(u64),
    /// These processes continue.
    Resume(u64),
    /// This cut ends.
    Mend(u32),
    /// This interception ends, and the messages that it holds are released.
    LetThrough(u32),
    /// This clog of these nodes ends, and the messages that it holds are released.
    Unclog(u64, u32),
    /// The stall of these disks ends.
    Unstall(u64),
    /// These disks work again, and those of their nodes that have stopped start again.
    Repair(u64),
    /// These clocks run at their own rates again.
    ResetClock(u64),
    /// This node is clogged for this long.
    Clog(NodeId, Nanos),
    /// These nodes are isolated for this long, again and again until this time. The pauses are equally long.
    Flap(u64, Nanos, Nanos),
    /// The administrator asks again for this change, if it is not done.
    AskAgain(u32),
    /// The message in this slot arrives, also through a clog.
    Arrive(u32),
    /// Nothing follows.
    Nothing,
}

impl Sequel {
    /// The sequel as two words for the digest.
    fn words(self) -> (u64, u64) {
        match self {
            Self::Restart(set) => (1, set),
            Self::Resume(set) => (2, set),
            Self::Mend(id) => (3, u64::from(id)),
            Self::Nothing => (4, 0),
            Self::LetThrough(id) => (5, u64::from(id)),
            Self::Unclog(set, _) => (6, set),
            Self::Unstall(set) => (7, set),
            Self::Repair(set) => (8, set),
            Self::ResetClock(set) => (9, set),
            Self::Clog(node, time) => (10, time << 6 | u64::from(node.0)),
            Self::Flap(set, ..) => (11, set),
            Self::AskAgain(number) => (12, u64::from(number)),
            Self::Arrive(slot) => (13, u64::from(slot)),
        }
    }
}

/// The faults that stay in force: nodes as bits, cuts and interceptions by number.
#[derive(Clone, Debug, Default)]
pub(crate) struct Standing {
    pub down: u64,
    pub paused: u64,
    pub stalled: u64,
    pub broken: u64,
    pub drifting: u64,
    pub cuts: Vec<u32>,
    pub interceptions: Vec<u32>,
}

impl Standing {
    /// The faults that these sequels would end.
    pub(crate) fn of(sequels: &[Sequel]) -> Self {
        let mut standing = Self::default();
        for sequel in sequels {
            match *sequel {
                Sequel::Restart(nodes) => standing.down |= nodes,
                Sequel::Resume(nodes) => standing.paused |= nodes,
                Sequel::Unstall(nodes) => standing.stalled |= nodes,
                Sequel::Repair(nodes) => standing.broken |= nodes,
                Sequel::ResetClock(nodes) => standing.drifting |= nodes,
                Sequel::Mend(id) => standing.cuts.push(id),
                Sequel::LetThrough(id) | Sequel::Unclog(_, id) => standing.interceptions.push(id),
                Sequel::Clog(..)
                | Sequel::Flap(..)
                | Sequel::AskAgain(_)
                | Sequel::Arrive(_)
                | Sequel::Nothing => {}
            }
        }
        standing
    }
}

impl<S: System> World<S> {
    /// Does `act`, and undoes it after `lasts`. Returns what follows, or `None` if nothing fits its target. In that
    /// case nothing has happened.
    pub(crate) fn perform(&mut self, act: &Act, lasts: Option<Nanos>, luck: Key) -> Option<Sequel> {
        let nodes = self.hits(act, luck)?;
        let deed = self.named(act, nodes);
        let sequel = self.apply(act, nodes, lasts, luck)?;
        deed.into_iter().for_each(|deed| self.tell(deed, lasts));
        self.environment.tally.acts += 1;
        if let Some(family) = act.family() {
            self.environment.tally.faults += 1;
            self.environment.tally.families[family as usize] += 1;
        }
        let (kind, detail) = sequel.words();
        self.environment.digest.absorb(self.environment.now << 4 | kind, detail);
        if let Some(lasts) = lasts.filter(|_| sequel != Sequel::Nothing) {
            self.later(lasts, sequel);
        }
        self.watch();
        Some(sequel)
    }

    /// Schedules what follows an act.
    pub(crate) fn later(&mut self, delay: Nanos, sequel: Sequel) {
        let number = self.nemesis.sequels.len() as u32;
        self.nemesis.sequels.push(sequel);
        self.environment.schedule(delay, Scheduled::Sequel(number));
    }

    /// Does what follows an act, because it is due.
    pub(crate) fn sequel(&mut self, number: u32) {
        match self.nemesis.sequels[number as usize] {
            Sequel::Restart(nodes) => self.restart(nodes),
            Sequel::Resume(nodes) => self.resume(nodes),
            Sequel::Mend(id) => self.mend(id),
            Sequel::LetThrough(id) => self.let_go(|interceptor| interceptor.end(id)),
            Sequel::Unclog(nodes, id) => {
                self.each(nodes, |world, node| {
                    world.environment.note(node, What::Unclogged, Detail::default());
                });
                self.let_go(|interceptor| interceptor.end(id));
            }
            Sequel::Unstall(nodes) => self.each(nodes, Self::unstall),
            Sequel::Repair(nodes) => self.repair(nodes),
            Sequel::ResetClock(nodes) => self.each(nodes, |world, node| world.set_clock_rate(node, None)),
            Sequel::Clog(node, time) => self.clog_for(node, time),
            Sequel::Flap(nodes, every, until) => self.flap(nodes, every, until),
            Sequel::AskAgain(number) => self.ask_again(number),
            Sequel::Arrive(slot) => self.arrive(slot),
            Sequel::Nothing => {}
        }
        self.environment.news = Aspects::ALL;
        self.watch();
    }

    /// The nodes that an act is about to hit, as bits; 0 for an act without a target. `None` if nothing fits the target.
    fn hits(&self, act: &Act, luck: Key) -> Option<u64> {
        let hits_the_living = matches!(act, Act::Crash(_) | Act::CrashAfterEffects(..) | Act::Pause(_));
        match act.target() {
            None => Some(0),
            Some(target) if hits_the_living => self.pick_live(target, luck),
            Some(target) => self.pick(target, luck),
        }
    }

    /// The act as the story records it, with the nodes that it is about to hit. `None` if the run has no story, or if
    /// the story records the consequences of the act instead.
    fn named(&self, act: &Act, nodes: u64) -> Option<Act> {
        self.environment.story.as_ref()?;
        let told_otherwise = matches!(
            act,
            Act::Swizzle(_)
                | Act::Flap(..)
                | Act::Nothing
                | Act::Timeout(_)
                | Act::Request(..)
                | Act::Ask(..)
                | Act::Administer(..)
                | Act::Traffic(_)
        );
        (!told_otherwise).then(|| act.aimed_at(Target::Nodes(nodes)))
    }

    /// What each act does to the nodes that it hits. Returns `None` if there is no link to cut, or no node to hand over
    /// to.
    fn apply(&mut self, act: &Act, nodes: u64, lasts: Option<Nanos>, luck: Key) -> Option<Sequel> {
        let mut sequel = Sequel::Nothing;
        match act {
            Act::Crash(_) => sequel = self.hit_each(nodes, Sequel::Restart(nodes), Self::crash),
            Act::CrashAfterEffects(_, effects) => {
                sequel = self.hit_each(nodes, Sequel::Restart(nodes), |world, node| {
                    world.environment.processes[node.slot()].crash_after = Some(*effects);
                });
            }
            Act::Restart(_) => self.restart(nodes),
            Act::Pause(_) => sequel = self.hit_each(nodes, Sequel::Resume(nodes), Self::pause),
            Act::Resume(_) => self.resume(nodes),
            Act::Isolate(_, direction) => sequel = self.isolate(nodes, *direction)?,
            Act::Partition(groups) => sequel = self.cut(Shape::Groups, groups, grouped(groups))?,
            Act::Bridge(_) => {
                let bridge = NodeId(nodes.trailing_zeros() as u8);
                let reaches = bridged(bridge, usize::from(self.plan.nodes));
                sequel = self.cut(Shape::Bridge, &[bridge.bit()], reaches)?;
            }
            Act::Ring => sequel = self.cut(Shape::Ring, &[], ring(usize::from(self.plan.nodes)))?,
            Act::Heal => {
                self.environment.network.heal(&[]);
                self.environment.note_cluster(What::Healed, 0, 0);
            }
            Act::Clog(_, direction) => sequel = self.clog(nodes, *direction),
            Act::Swizzle(_) => self.swizzle(nodes, lasts.unwrap_or(0), luck),
            Act::Flap(_, every) => {
                let until = self.environment.now.saturating_add(lasts.unwrap_or(0));
                self.flap(nodes, (*every).max(1), until);
            }
            Act::StallDisk(_) => sequel = self.hit_each(nodes, Sequel::Unstall(nodes), Self::stall),
            Act::FailDisk(_) => sequel = self.break_disks(nodes, Condition::Failing),
            Act::FillDisk(_) => sequel = self.break_disks(nodes, Condition::Full),
            Act::Damage(_) => self.each(nodes, Self::damage),
            Act::Wipe(_) => sequel = self.hit_each(nodes, Sequel::Restart(nodes), Self::wipe),
            Act::Drift(_, rate) => {
                self.nemesis.drifting |= nodes;
                sequel = self.hit_each(nodes, Sequel::ResetClock(nodes), |world, node| {
                    world.set_clock_rate(node, Some(*rate));
                });
            }
            Act::Jump(_, by) => self.each(nodes, |world, node| world.set_clock_ahead(node, *by)),
            Act::Timeout(_) => self.each(nodes, Self::time_out),
            Act::Intercept(pick, interference) => {
                let id = self.nemesis.next_id();
                self.environment.interceptor.begin(id, *pick, *interference);
                sequel = Sequel::LetThrough(id);
            }
            Act::Release => self.let_go(Interceptor::release),
            Act::Request(_, count) => (0..*count).for_each(|_| self.each(nodes, Self::ask)),
            Act::Ask(_, client, ask) => {
                self.each(nodes, |world, node| world.ask_for(node, *client, *ask));
            }
            Act::Administer(asked, order) => sequel = self.administer(nodes, *asked, order, luck)?,
            Act::Traffic(traffic) => sequel = self.direct(traffic, nodes, lasts, luck)?,
            Act::Nothing => {}
        }
        Some(sequel)
    }

    /// Releases held messages.
    pub(crate) fn let_go(&mut self, release: impl FnOnce(&mut Interceptor) -> Vec<Held>) {
        let released = release(&mut self.environment.interceptor);
        if released.is_empty() {
            return;
        }
        self.environment.note_cluster(What::Released, released.len() as u64, 0);
        self.environment.let_go(released);
    }

    fn isolate(&mut self, nodes: u64, direction: Direction) -> Option<Sequel> {
        let shape = match direction {
            Direction::Both => Shape::Isolated,
            Direction::In => Shape::Deaf,
            Direction::Out => Shape::Mute,
        };
        self.cut(shape, &[nodes], isolated(nodes, direction))
    }

    /// Cuts links around the `named` groups of nodes. Returns `None` if there is no link to cut.
    pub(crate) fn cut(
        &mut self,
        shape: Shape,
        named: &[u64],
        reaches: impl Fn(NodeId) -> u64,
    ) -> Option<Sequel> {
        let id = self.nemesis.next_id();
        if !self.environment.network.cut(id, reaches) {
            return None;
        }
        if self.environment.trace.is_on() {
            let at = At { time: self.environment.now, step: self.environment.steps, node: NodeId(0) };
            for detail in Partition::encode(named, self.plan.nodes) {
                self.environment.trace.note(at, What::Partitioned(shape), detail);
            }
        }
        Some(Sequel::Mend(id))
    }

    fn mend(&mut self, id: u32) {
        let network = &mut self.environment.network;
        let older = network.cut_ids().take_while(|cut| *cut != id).count();
        if network.mend(id) {
            let remaining = network.cut_ids().len();
            self.environment.note_cluster(What::Healed, remaining as u64, older as u64 + 1);
        }
    }

    /// Ends every cut but the standing ones, for the settle phase. Returns how many stay in force.
    pub(crate) fn mend_all_but(&mut self, standing: &[u32]) -> usize {
        // The record of the settle phase can say that all cuts end, but not which of them.
        if self.environment.trace.is_on() && !standing.is_empty() {
            let ending: Vec<u32> =
                self.environment.network.cut_ids().filter(|id| !standing.contains(id)).collect();
            ending.into_iter().for_each(|id| self.mend(id));
        }
        self.environment.network.heal(standing);
        self.environment.network.cut_ids().len()
    }

    /// Holds what nodes send or receive, or both, including messages that are already on their way.
    fn clog(&mut self, nodes: u64, direction: Direction) -> Sequel {
        let id = self.nemesis.next_id();
        if direction != Direction::In {
            self.environment.interceptor.clog(id, nodes, u64::MAX);
        }
        if direction != Direction::Out {
            self.environment.interceptor.clog(id, u64::MAX, nodes);
        }
        self.hit_each(nodes, Sequel::Unclog(nodes, id), |world, node| {
            world.environment.note(node, What::Clogged(direction), Detail::default());
        })
    }

    fn clog_for(&mut self, node: NodeId, time: Nanos) {
        if self.settle.is_none() {
            let sequel = self.clog(node.bit(), Direction::Both);
            self.tell(Act::Clog(Target::node(node), Direction::Both), Some(time));
            self.later(time, sequel);
        }
    }

    /// Clogs about half of the nodes, at least one. Each clog begins at a drawn time in the first half of `lasts` and
    /// ends at a drawn time in the second half. So the order of the ends does not depend on the order of the
    /// beginnings.
    fn swizzle(&mut self, nodes: u64, lasts: Nanos, luck: Key) {
        let half = lasts / 2;
        let members: Vec<NodeId> = self.nodes().filter(|node| nodes & node.bit() != 0).collect();
        let last = members.len() - 1;
        let mut any = false;
        for (place, node) in members.into_iter().enumerate() {
            let luck = luck.subkey(u64::from(node.0));
            if luck.draw(0) & 1 == 1 || place == last && !any {
                any = true;
                let begins = between(luck.draw(1), 0, half);
                let ends = between(luck.draw(2), half, lasts);
                self.later(begins, Sequel::Clog(node, ends - begins));
            }
        }
    }

    /// Isolates nodes for a while, and schedules the next time after a pause of the same length.
    fn flap(&mut self, nodes: u64, every: Nanos, until: Nanos) {
        let now = self.environment.now;
        if now >= until || self.settle.is_some() {
            return;
        }
        let cut = self.cut(Shape::Isolated, &[nodes], isolated(nodes, Direction::Both));
        if let Some(mend) = cut {
            self.tell(Act::Isolate(Target::Nodes(nodes), Direction::Both), Some(every.min(until - now)));
            self.later(every.min(until - now), mend);
            self.later(every.saturating_mul(2), Sequel::Flap(nodes, every, until));
        }
    }

    fn break_disks(&mut self, nodes: u64, condition: Condition) -> Sequel {
        self.hit_each(nodes, Sequel::Repair(nodes), |world, node| world.set_condition(node, condition))
    }

    /// Repairs disks, and starts the nodes that have stopped because of them.
    fn repair(&mut self, nodes: u64) {
        self.each(nodes, |world, node| world.set_condition(node, Condition::Works));
        self.restart(nodes);
    }

    fn hit_each(&mut self, nodes: u64, sequel: Sequel, act: impl FnMut(&mut Self, NodeId)) -> Sequel {
        self.each(nodes, act);
        sequel
    }

    pub(crate) fn each(&mut self, nodes: u64, mut act: impl FnMut(&mut Self, NodeId)) {
        for node in self.nodes().filter(|node| nodes & node.bit() != 0) {
            act(self, node);
        }
    }
}
