//! Each fault is in effect on its nodes for its whole time, and no longer.
//!
//! Nothing is judged at the instant at which a fault begins or ends, because the order within an instant is not promised.

use crate::Finding;
use crate::model::{Effect, Fault, faults_of};
use crate::run::Run;
use std::collections::BTreeMap;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Action, Interference, Nth};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

const ENDS_EARLY: &str = "a fault is not in effect";
const ENDS_LATE: &str = "a fault is in effect outside its time";

/// A node as the trace shows it.
#[derive(Clone, Copy, Debug, Default)]
struct Node {
    is_down: bool,
    /// Whether it has halted or has a disk from which it cannot start.
    may_stay_down: bool,
    is_paused: bool,
    is_stalled: bool,
    has_disk_errors: bool,
    clock_rate: Option<u32>,
    sync_started_at: Option<Nanos>,
}

impl Node {
    fn apply(&mut self, record: &Record) {
        match record.what {
            RecordKind::Started => self.is_down = false,
            RecordKind::Crashed => {
                *self = Self { is_down: true, is_paused: false, sync_started_at: None, ..*self }
            }
            RecordKind::Halted if !self.has_disk_errors => self.may_stay_down = true,
            RecordKind::DidNotStart => self.may_stay_down = true,
            RecordKind::Disk(DiskState::Wiped) if record.b == 1 => self.may_stay_down = true,
            RecordKind::Paused | RecordKind::Resumed => self.is_paused = record.what == RecordKind::Paused,
            RecordKind::Disk(DiskState::Stalled) => self.is_stalled = true,
            RecordKind::Disk(DiskState::Full | DiskState::Failing) => self.has_disk_errors = true,
            RecordKind::Disk(DiskState::Works) => {
                *self = Self { is_stalled: false, has_disk_errors: false, ..*self }
            }
            RecordKind::ClockRate => self.clock_rate = Some(record.a),
            RecordKind::Syncing => self.sync_started_at = Some(record.time),
            _ => {}
        }
    }
}

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    let (faults, mut nodes) = (faults_of(run), vec![Node::default(); run.plan.nodes.into()]);
    let mut edges =
        Vec::from_iter(faults.iter().flat_map(|fault| [fault.start, fault.end]).chain([0, Nanos::MAX]));
    edges.sort_unstable();
    edges.dedup();
    let mut records = run.verdict.trace.iter().peekable();
    let mut messages = Messages::new(run);
    for period in edges.windows(2).take_while(|period| period[0] < run.verdict.time) {
        let is_active = |fault: &&Fault| fault.start <= period[0] && period[0] < fault.end;
        let active = Vec::from_iter((0..run.plan.nodes).map(|node| {
            Vec::from_iter(faults.iter().filter(is_active).filter(|fault| fault.node.0 == node).copied())
        }));
        let mut time = period[0];
        while time < period[1].min(run.verdict.time) {
            while let Some(record) = records.next_if(|record| record.time == time) {
                let node = &mut nodes[record.node.slot()];
                if time > period[0] {
                    check_behaviour(record, node, &active[record.node.slot()])?;
                }
                messages.check(record, &active, time > period[0])?;
                node.apply(record);
            }
            for (slot, node) in nodes.iter().enumerate() {
                check_condition(run, NodeId(slot as u8), time, node, &active[slot])?;
            }
            time = records.peek().map_or(Nanos::MAX, |record| record.time);
        }
    }
    Ok(())
}

fn check_condition(run: &Run, id: NodeId, time: Nanos, node: &Node, faults: &[Fault]) -> Result<(), Finding> {
    let has = |effect| faults.iter().any(|fault| fault.effect == effect);
    let has_disk_errors = has(Effect::Disk(DiskState::Full)) || has(Effect::Disk(DiskState::Failing));
    // The recovery check crashes nodes of its own choice.
    let may_be_down =
        has(Effect::GoingDown) || has_disk_errors || node.may_stay_down || time >= run.plan.run_for;
    let latest_rate = faults
        .iter()
        .rev()
        .find_map(|fault| if let Effect::ClockRate(rate) = fault.effect { Some(rate) } else { None });
    let has_odd_rate =
        node.clock_rate.is_some_and(|rate| rate.abs_diff(1_000_000) > run.plan.clock.drift_ppm);
    for (condition, actual, expected) in [
        ("down", node.is_down, has(Effect::Down) || node.is_down && may_be_down),
        ("paused", node.is_paused, has(Effect::Paused) && !node.is_down),
        ("stalled disk", node.is_stalled, has(Effect::Disk(DiskState::Stalled))),
        ("disk errors", node.has_disk_errors, has_disk_errors),
        (
            "drift",
            latest_rate.map_or(has_odd_rate, |rate| node.clock_rate == Some(rate)),
            latest_rate.is_some(),
        ),
    ] {
        let kind = if expected { ENDS_EARLY } else { ENDS_LATE };
        require!(actual == expected, format!("{kind}: {condition}"), "{id} at {time} ns: {node:?}");
    }
    Ok(())
}

/// Checks that a node also acts as its faults say.
fn check_behaviour(record: &Record, node: &Node, faults: &[Fault]) -> Result<(), Finding> {
    let is_step = record.cause > 0 && matches!(record.what, RecordKind::Received(_) | RecordKind::Sent(_))
        || matches!(record.what, RecordKind::ElectionTimeout | RecordKind::Interval | RecordKind::Requested);
    for fault in faults {
        let is_forbidden = match fault.effect {
            Effect::Down => is_step,
            Effect::GoingDown => record.what == RecordKind::Started,
            Effect::Paused => is_step && node.is_paused,
            Effect::Disk(DiskState::Stalled) => record.what == RecordKind::Synced,
            Effect::Disk(_) => record.what == RecordKind::Wrote,
            // A blocked node takes no step until its fsync returns.
            Effect::SlowDisk(latency) => {
                let is_too_soon = |start| start > fault.start && record.time < start + latency;
                is_step && node.sync_started_at.is_some_and(is_too_soon)
            }
            _ => false,
        };
        require!(!is_forbidden, format!("{ENDS_EARLY}: the node acts"), "{record:?} under {fault:?}");
    }
    Ok(())
}

struct Messages {
    /// By sending step, receiver and kind: the time before which no such message may arrive.
    earliest_arrivals: BTreeMap<(u32, NodeId, Kind), Nanos>,
    /// Whether `deliver` or `deliver_copy` takes messages past their faults.
    has_deliveries: bool,
    /// On an ordered connection, a message shares the fate of those before it.
    is_ordered: bool,
    has_tcp: bool,
}

impl Messages {
    fn new(run: &Run) -> Self {
        let has_deliveries = run
            .action_log()
            .iter()
            .any(|logged| matches!(logged.action, Action::Deliver(_) | Action::DeliverCopy(_)));
        Self {
            earliest_arrivals: BTreeMap::new(),
            has_deliveries,
            is_ordered: run.plan.network.all.is_ordered(),
            has_tcp: run.plan.system.options.keys().any(|name| name.contains("tcp_")),
        }
    }

    fn check(&mut self, record: &Record, active: &[Vec<Fault>], is_judged: bool) -> Result<(), Finding> {
        // Admin requests are traced as messages without a cause.
        let Some(kind) = record.what.message().filter(|_| record.cause > 0) else { return Ok(()) };
        if let RecordKind::Received(_) | RecordKind::Severed(_) | RecordKind::Missed(_) = record.what {
            let earliest = self.earliest_arrivals.get(&(record.cause, record.node, kind));
            let is_early = earliest.is_some_and(|time| record.time < *time) && !self.has_deliveries;
            let is_received = record.what == RecordKind::Received(kind);
            require!(
                !(is_early && is_received),
                format!("{ENDS_EARLY}: a message is early"),
                "{record:?}, {earliest:?}"
            );
            return Ok(());
        }
        let selects = |fault: &&Fault| match fault.effect {
            _ if fault.receivers & record.peer.bit() == 0 => false,
            Effect::Filter(selector, _) => {
                selector.kind.is_none_or(|other| other == kind)
                    && selector.term.is_none_or(|term| term == u64::from(record.term))
            }
            effect => {
                matches!(effect, Effect::Cut | Effect::Clogged | Effect::SlowLink(_) | Effect::Straggle)
            }
        };
        let faults = Vec::from_iter(active[record.node.slot()].iter().filter(selects));
        let has_own_time = faults.iter().any(|fault| match fault.effect {
            Effect::Filter(selector, Interference::Delay(_)) => matches!(selector.nth, Nth::Only(_)),
            effect => matches!(effect, Effect::Straggle | Effect::Filter(_, Interference::Duplicate(_))),
        });
        let (mut earliest, mut is_explained) = (record.time, self.is_ordered);
        for fault in faults.iter().filter(|_| is_judged) {
            // A filter that counts messages selects only some.
            let is_certain =
                !matches!(fault.effect, Effect::Filter(selector, _) if selector.nth != Nth::Every);
            let arrival = match fault.effect {
                // TCP sends the message again after the cut.
                Effect::Cut if record.what == RecordKind::Held(kind) && self.has_tcp => fault.end,
                Effect::Cut | Effect::Filter(_, Interference::Drop) => Nanos::MAX,
                Effect::Clogged | Effect::Filter(_, Interference::Hold) => fault.end,
                Effect::SlowLink(latency) if !has_own_time => fault.end.min(record.time + latency),
                // Another fault may set the latency, or send a copy.
                Effect::Filter(_, Interference::Delay(latency)) if faults.len() == 1 => record.time + latency,
                _ => 0,
            };
            earliest = earliest.max(if is_certain { arrival } else { 0 });
            is_explained |= match fault.effect {
                Effect::Clogged | Effect::Filter(_, Interference::Hold) => {
                    record.what == RecordKind::Held(kind)
                }
                Effect::Straggle | Effect::Filter(_, Interference::Drop) => {
                    record.what == RecordKind::Dropped(kind)
                }
                effect => effect == Effect::Cut,
            };
        }
        let arrival = self.earliest_arrivals.entry((record.cause, record.peer, kind)).or_insert(earliest);
        *arrival = earliest.min(*arrival);
        let is_hit = matches!(record.what, RecordKind::Cut(_) | RecordKind::Dropped(_) | RecordKind::Held(_));
        require!(
            !is_hit || is_explained || !is_judged,
            format!("{ENDS_LATE}: a message is hit"),
            "{record:?}"
        );
        Ok(())
    }
}
