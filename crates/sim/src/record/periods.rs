//! The periods of a run that an overview draws: its outages and its faults.
//!
//! A fault is noted where it takes effect, so scripted and random faults look the same, and roles are already
//! resolved to nodes. `flap` and `swizzle` appear as the isolations and clogs that they cause.

use crate::action_reports::ActionReports;
use crate::record::trace::{DiskState, PartitionShape};
use std::collections::BTreeMap;
use std::ops::Range;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Kind;
use whitewater_check::types::{At, Nanos, NodeId, Term};
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::{ClientMessage, Direction, Endpoint, Interference, Nth, Throttle};
use whitewater_scenario::text::nodes_in_mask;

/// The outages and faults of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Periods {
    /// The periods above the scenario's threshold in which a client waited and no write was acknowledged, in order.
    pub outages: Vec<Range<Nanos>>,
    /// The longest sample of each measure that is a duration, and the first of the failed transfers.
    pub longest: BTreeMap<Measure, Range<Nanos>>,
    /// The faults, ordered by their start. The crashes of the recovery check are not among them.
    pub faults: Vec<FaultPeriod>,
    /// Each committed configuration, and the end of the first step that committed it.
    pub configurations: Vec<(At, Membership)>,
    /// What each action did. Every run has these, even one that keeps no other periods.
    pub actions: ActionReports,
}

impl Periods {
    /// The chosen links that are cut at `time`, as sender and receiver. Unlike partitions, these have no trace records.
    pub fn chosen_cuts_at(&self, time: Nanos) -> impl Iterator<Item = (NodeId, NodeId)> {
        let begun = self.faults.iter().take_while(move |fault| fault.start <= time);
        let cuts = begun.filter(move |fault| time < fault.end).filter_map(|fault| {
            if let FaultEffect::CutLinks(links) = fault.effect { Some(links) } else { None }
        });
        cuts.flat_map(|links| {
            let pairs = nodes_in_mask(links.nodes)
                .flat_map(move |node| nodes_in_mask(links.peers & !node.bit()).map(move |peer| (node, peer)));
            pairs.flat_map(move |(node, peer)| {
                let outbound = (links.direction != Direction::In).then_some((node, peer));
                outbound.into_iter().chain((links.direction != Direction::Out).then_some((peer, node)))
            })
        })
    }

    /// The first time after `time` at which a cut of chosen links begins or ends.
    #[must_use]
    pub fn next_change_of_cuts(&self, time: Nanos) -> Nanos {
        let cuts = self.faults.iter().filter(|fault| matches!(fault.effect, FaultEffect::CutLinks(_)));
        cuts.flat_map(|fault| [fault.start, fault.end])
            .filter(|edge| *edge > time)
            .min()
            .unwrap_or(Nanos::MAX)
    }
}

/// One fault, from when it took effect until it was undone or the run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultPeriod {
    /// When the fault took effect.
    pub start: Nanos,
    /// Equal to `start` for an instant fault, such as a clock jump or the loss of one message.
    pub end: Nanos,
    /// A bitmask of the nodes that the fault hit. For a fault of messages, these are the senders and receivers.
    pub nodes: u64,
    /// The kind of fault.
    pub family: Family,
    /// What the fault did.
    pub effect: FaultEffect,
}

/// What a fault does to its nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultEffect {
    /// The nodes are down.
    Crash,
    /// The processes were killed.
    Kill,
    /// The processes were stopped gracefully.
    Stop,
    /// The processes are paused.
    Pause,
    /// Links are cut. For [`PartitionShape::Groups`] the list has every side, and for other shapes it is empty. The
    /// nodes of a bridge are the bridge itself.
    Partition(PartitionShape, Vec<u64>),
    /// The nodes' messages are held back.
    Clog(Direction),
    /// Messages are dropped, held, delayed or duplicated.
    Intercept(FaultedMessages, Interference),
    /// The same happens to messages between the nodes and their clients.
    InterceptClients(ClientMessage, Interference),
    /// One message on each link is late and its retries are dropped. One endpoint may lose all its other messages.
    Straggle(FaultedMessages, Option<Endpoint>),
    /// Chosen links are cut.
    CutLinks(FaultedLinks),
    /// Chosen links are slow or lossy.
    SlowLinks(FaultedLinks),
    /// The disks are slow.
    SlowDisk,
    /// Links, disks or state machines are slowed down.
    Throttle(Throttle),
    /// The disks stall, fail or are full, or they were just damaged or wiped.
    Disk(DiskState),
    /// The disks were replaced by their backups.
    Restore,
    /// The clocks run at this rate, in parts per million.
    Drift(u32),
    /// The clocks jumped forward by this much.
    Jump(Nanos),
    /// The election timers fired early.
    Timeout,
}

/// The links that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultedLinks {
    /// A bitmask of the nodes at one end.
    pub nodes: u64,
    /// A bitmask of the nodes at the other end.
    pub peers: u64,
    /// The affected direction, as seen from `nodes`.
    pub direction: Direction,
}

/// The messages that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultedMessages {
    /// A bitmask of the senders.
    pub from: u64,
    /// A bitmask of the receivers.
    pub to: u64,
    /// `None` stands for every type.
    pub kind: Option<Kind>,
    /// `None` stands for every term.
    pub term: Option<Term>,
    /// Whether the fault hit one message only.
    pub is_single: bool,
}

impl FaultEffect {
    fn family(&self) -> Family {
        match self {
            Self::Crash | Self::Kill | Self::Stop => Family::Crash,
            Self::CutLinks(FaultedLinks { direction: Direction::Both, .. }) => Family::Partition,
            Self::CutLinks(_) => Family::OneWay,
            Self::Pause => Family::Pause,
            Self::Partition(PartitionShape::Isolated, _) => Family::Isolate,
            Self::Partition(PartitionShape::Deaf | PartitionShape::Mute, _) => Family::OneWay,
            Self::Partition(PartitionShape::Groups, _) => Family::Partition,
            Self::Partition(PartitionShape::Bridge, _) => Family::Bridge,
            Self::Partition(PartitionShape::Ring, _) => Family::Ring,
            Self::Clog(_) | Self::Throttle(_) | Self::SlowLinks(_) => Family::Clog,
            Self::Intercept(..) | Self::InterceptClients(..) | Self::Straggle(..) => Family::Intercept,
            Self::Disk(DiskState::Stalled) | Self::SlowDisk => Family::StallDisk,
            Self::Disk(DiskState::Failing | DiskState::Works) => Family::FailDisk,
            Self::Disk(DiskState::Full) => Family::FillDisk,
            Self::Disk(DiskState::Damaged) => Family::Damage,
            Self::Disk(DiskState::Wiped) | Self::Restore => Family::Wipe,
            Self::Drift(_) => Family::Drift,
            Self::Jump(_) => Family::Jump,
            Self::Timeout => Family::Timeout,
        }
    }
}

/// Identifies an active fault. A node has at most one of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FaultKey {
    Crash(NodeId),
    Pause(NodeId),
    DiskStall(NodeId),
    DiskErrors(NodeId),
    Drift(NodeId),
    /// A partition, clog, interception or throttle, by its fault ID.
    Id(u32),
}

/// Collects the faults and membership changes of a run that keeps a trace or an outline.
#[derive(Debug, Default)]
pub(crate) struct FaultLog {
    periods: Vec<FaultPeriod>,
    pub(crate) configurations: Vec<(At, Membership)>,
    /// The position in `periods` of each fault that has not ended.
    active: BTreeMap<FaultKey, usize>,
    /// By fault ID, the faults that take effect only when a message matches.
    waiting: BTreeMap<u32, FaultEffect>,
}

impl FaultLog {
    /// Notes a fault that has no duration.
    pub(crate) fn add_instant(&mut self, now: Nanos, nodes: u64, effect: FaultEffect) {
        self.periods.push(FaultPeriod { start: now, end: now, nodes, family: effect.family(), effect });
    }

    /// Starts a fault. It replaces an active fault with the same key, unless that has the same effect.
    pub(crate) fn begin(&mut self, now: Nanos, key: FaultKey, nodes: u64, effect: FaultEffect) {
        if self.active.get(&key).is_some_and(|position| self.periods[*position].effect == effect) {
            return;
        }
        self.end(now, key);
        self.active.insert(key, self.periods.len());
        self.add_instant(now, nodes, effect);
    }

    /// Starts an interception. One that counts messages may match much later or never, so it waits for a match.
    pub(crate) fn begin_interception(
        &mut self,
        now: Nanos,
        id: u32,
        messages: FaultedMessages,
        nth: Nth,
        interference: Interference,
    ) {
        let effect = FaultEffect::Intercept(messages, interference);
        if nth == Nth::Every {
            self.begin(now, FaultKey::Id(id), messages.from | messages.to, effect);
        } else {
            self.begin_on_match(id, effect);
        }
    }

    /// Starts a fault when [`Self::on_match`] is first called for it.
    pub(crate) fn begin_on_match(&mut self, id: u32, effect: FaultEffect) {
        self.waiting.insert(id, effect);
    }

    /// Notes that the fault `id` has affected a message.
    pub(crate) fn on_match(&mut self, now: Nanos, id: u32, sender: NodeId, receiver: NodeId) {
        let (from, to) = (sender.bit(), receiver.bit());
        let key = FaultKey::Id(id);
        match self.waiting.remove(&id) {
            Some(FaultEffect::Intercept(messages, interference)) if messages.is_single => {
                let effect = FaultEffect::Intercept(FaultedMessages { from, to, ..messages }, interference);
                self.add_instant(now, from | to, effect);
            }
            Some(effect @ FaultEffect::Intercept(messages, _)) => {
                self.begin(now, key, messages.from | messages.to, effect);
            }
            Some(FaultEffect::Straggle(messages, endpoint)) => {
                let effect = FaultEffect::Straggle(FaultedMessages { from, to, ..messages }, endpoint);
                self.begin(now, key, from | to, effect);
            }
            Some(effect) => unreachable!("only a fault of messages waits for a match: {effect:?}"),
            // A straggle spreads to each link on which a message of its type is sent.
            None => {
                if let Some(period) = self.active.get(&key).map(|position| &mut self.periods[*position])
                    && let FaultEffect::Straggle(messages, _) = &mut period.effect
                {
                    messages.from |= from;
                    messages.to |= to;
                    period.nodes |= from | to;
                }
            }
        }
    }

    /// Ends a fault, if it is active.
    pub(crate) fn end(&mut self, now: Nanos, key: FaultKey) {
        if let Some(position) = self.active.remove(&key) {
            self.periods[position].end = now;
        }
    }

    /// Withdraws an active fault that has had no effect.
    pub(crate) fn discard(&mut self, key: FaultKey) {
        if let Some(position) = self.active.remove(&key) {
            self.periods.remove(position);
            self.active.values_mut().filter(|later| **later > position).for_each(|later| *later -= 1);
        }
    }

    /// The faults so far, of which the active ones end at `now`.
    pub(crate) fn periods(&self, now: Nanos) -> Vec<FaultPeriod> {
        let mut periods = self.periods.clone();
        for position in self.active.values() {
            periods[*position].end = now;
        }
        // One action on several nodes was noted node by node.
        let mut merged: Vec<FaultPeriod> = Vec::new();
        for period in periods {
            let is_per_node = !matches!(period.effect, FaultEffect::Partition(..));
            let mut simultaneous = merged.iter_mut().rev().take_while(|other| other.start == period.start);
            match simultaneous
                .find(|other| is_per_node && other.end == period.end && other.effect == period.effect)
            {
                Some(other) => other.nodes |= period.nodes,
                None => merged.push(period),
            }
        }
        merged
    }
}
