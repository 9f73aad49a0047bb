//! What the manual says about each fault: what it hits, and from when to when.
//!
//! Random choices come from the run's action log, which `actions` compares with the file. Durations do not come from
//! the simulator's faults: a fault ends after its `for`, at an explicit repair, or at `run_for` unless it is `standing`.
//! Only the time at which a control run ends the standing filters and drifts comes from the output.

use crate::run::Run;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{
    Action, AdminRequest, ClientMessage, Direction, Interference, LinkEffect, MessageSelector, Nth, Target,
    TimelineEntry, Trigger,
};
use whitewater_sim::trace::{DiskState, RecordKind};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Effect {
    Down,
    /// The node goes down in its next step, or after a transfer.
    GoingDown,
    Paused,
    Disk(DiskState),
    /// The min duration of an fsync.
    SlowDisk(Nanos),
    ClockRate(u32),
    Cut,
    Clogged,
    /// The min latency that is added.
    SlowLink(Nanos),
    Filter(MessageSelector, Interference),
    ClientFilter(ClientMessage, Nth, Interference),
    Straggle,
}

/// What one action does to one node, or to the links from that node to `receivers`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault {
    pub(crate) effect: Effect,
    pub(crate) node: NodeId,
    pub(crate) receivers: u64,
    pub(crate) start: Nanos,
    pub(crate) end: Nanos,
    /// The position in the action log.
    pub(crate) action: usize,
}

pub(crate) fn time_of(logged: &TimelineEntry) -> Nanos {
    let Trigger::At(time) = logged.trigger else { panic!("the action log has only times") };
    time
}

pub(crate) fn mask_of(target: Target) -> u64 {
    if let Target::Nodes(nodes) = target { nodes } else { u64::MAX }
}

/// The logged actions of the scenario, each with the index of the timeline entry that it belongs to, if it is a fault.
pub(crate) fn logged_actions(run: &Run) -> Vec<(&TimelineEntry, Option<usize>)> {
    let mut actions = Vec::from_iter(run.action_log().iter().map(|logged| (logged, None)));
    for record in run.verdict.trace.iter().filter(|record| record.what == RecordKind::Act) {
        let index = record.a as usize - 1;
        let entry = &run.plan.timeline[index];
        let has_duration = |logged: &TimelineEntry| {
            let end =
                |entry: &TimelineEntry| entry.duration.map_or(Nanos::MAX, |duration| record.time + duration);
            end(logged).min(run.plan.run_for) == end(entry).min(run.plan.run_for)
        };
        let nodes = Target::Nodes(run.verdict.details.periods.actions.timeline[index].nodes);
        let kind = |action| {
            effect_of(action).map(|effect| match effect {
                Effect::Filter(selector, interference) => Err((selector.kind, selector.nth, interference)),
                other => Ok(other),
            })
        };
        let is_alike = |action| {
            kind(action) == kind(&entry.action) && Action::target(action).is_none_or(|target| target == nodes)
        };
        if let Some((_, owner)) = actions.iter_mut().find(|(logged, owner)| {
            time_of(logged) == record.time
                && owner.is_none()
                && logged.action.is_fault()
                && logged.action.fault_kind() == entry.action.fault_kind()
                && has_duration(logged)
                && is_alike(&logged.action)
        }) {
            *owner = Some(index);
        }
    }
    actions
}

pub(crate) fn faults_of(run: &Run) -> Vec<Fault> {
    let (plan, mut faults) = (&run.plan, Vec::<Fault>::new());
    let mut actions = logged_actions(run);
    // What follows is the recovery check's doing.
    actions.retain(|(logged, _)| time_of(logged) <= plan.run_for);
    for (position, (logged, entry)) in actions.into_iter().enumerate() {
        let (start, nodes) = (time_of(logged), logged.action.target().map_or(u64::MAX, mask_of));
        for fault in faults.iter_mut().filter(|fault| nodes & fault.node.bit() != 0) {
            if repairs(&logged.action, fault.effect) {
                fault.end = fault.end.min(start);
            }
        }
        let Some(effect) = effect_of(&logged.action) else { continue };
        let end = if !entry.is_some_and(|index| plan.timeline[index].standing) {
            logged.duration.map_or(plan.run_for, |duration| plan.run_for.min(start + duration))
        } else if matches!(effect, Effect::Filter(..) | Effect::ClientFilter(..) | Effect::ClockRate(_)) {
            control_start(run).unwrap_or(Nanos::MAX)
        } else {
            Nanos::MAX
        };
        for node in (0..plan.nodes).map(NodeId) {
            let hit = (0..plan.nodes).map(NodeId).filter(|to| hits(&logged.action, plan.nodes, node, *to));
            let receivers = hit.map(NodeId::bit).sum();
            if receivers != 0 {
                faults.push(Fault { effect, node, receivers, start, end, action: position });
            }
        }
    }
    faults
}

/// When the recovery check ended all standing filters and drifts. A run in which it did is shown only if it fails.
fn control_start(run: &Run) -> Option<Nanos> {
    run.verdict.failures().next()?;
    let ends = run.verdict.details.periods.actions.timeline.iter().flat_map(|report| &report.cut_short);
    ends.map(|(end, _)| *end).filter(|end| *end > run.plan.run_for).min()
}

pub(crate) fn effect_of(action: &Action) -> Option<Effect> {
    Some(match action {
        Action::Crash(_) | Action::Wipe(..) | Action::Kill(_) | Action::Restore(..) => Effect::Down,
        Action::CrashAfterEffects(..) | Action::Stop(_) => Effect::GoingDown,
        Action::Pause(_) => Effect::Paused,
        Action::StallDisk(_) => Effect::Disk(DiskState::Stalled),
        Action::FailDisk(_) => Effect::Disk(DiskState::Failing),
        Action::FillDisk(_) => Effect::Disk(DiskState::Full),
        Action::Drift(_, rate) => Effect::ClockRate(*rate),
        Action::Isolate(..)
        | Action::Partition(_)
        | Action::Bridge(_)
        | Action::Ring
        | Action::Halve
        | Action::PartitionByRole(_)
        | Action::CutQuorum(_) => Effect::Cut,
        Action::Clog(..) => Effect::Clogged,
        Action::Intercept(_, interference) => {
            let selector = action.message_selector()?;
            selector.client.map_or(Effect::Filter(selector, *interference), |message| {
                Effect::ClientFilter(message, selector.nth, *interference)
            })
        }
        Action::Straggle(_) => Effect::Straggle,
        Action::SlowDisk(_, latency) => Effect::SlowDisk(latency.sample(0)),
        Action::Links(links) => match &links.effect {
            LinkEffect::Cut => Effect::Cut,
            LinkEffect::Slow(slowdown) => Effect::SlowLink(slowdown.latency.sample(0)),
            // Its cuts are logged one by one.
            LinkEffect::Flap(_) => return None,
        },
        _ => return None,
    })
}

pub(crate) fn repairs(action: &Action, effect: Effect) -> bool {
    matches!(
        (action, effect),
        (
            Action::Restart(_) | Action::RestartWith(..) | Action::Administer(_, AdminRequest::SwapDisk),
            Effect::Down | Effect::GoingDown
        ) | (Action::Administer(_, AdminRequest::SwapDisk), Effect::Disk(_))
            | (Action::Resume(_), Effect::Paused)
            | (Action::Heal, Effect::Cut)
            | (
                Action::Release,
                Effect::Clogged
                    | Effect::Filter(_, Interference::Hold)
                    | Effect::ClientFilter(.., Interference::Hold)
            )
    )
}

/// Returns true if the action hits the link between two nodes or, for a fault of nodes, the first of them.
fn hits(action: &Action, node_count: u8, from: NodeId, to: NodeId) -> bool {
    let has = |target, node: NodeId| mask_of(target) & node.bit() != 0;
    let is_between = |nodes, peers, direction| {
        direction != Direction::In && has(nodes, from) && has(peers, to)
            || direction != Direction::Out && has(nodes, to) && has(peers, from)
    };
    let distance = |a: u8, b: u8| (b + node_count - a) % node_count;
    match action {
        Action::Isolate(nodes, direction) | Action::Clog(nodes, direction) => {
            is_between(*nodes, Target::All, *direction)
        }
        Action::Links(links) => is_between(links.node, links.peer, links.direction),
        Action::Partition(groups) => {
            groups.iter().any(|group| (group & from.bit() == 0) != (group & to.bit() == 0))
        }
        Action::Bridge(bridge) => {
            let [from, to] = [from, to].map(|node| distance(mask_of(*bridge).trailing_zeros() as u8, node.0));
            from != 0 && to != 0 && (from <= node_count / 2) != (to <= node_count / 2)
        }
        Action::Ring if node_count == 3 => from.0.abs_diff(to.0) == 2,
        // Nearer neighbours already make a majority.
        Action::Ring => 2 * distance(from.0, to.0).min(distance(to.0, from.0)) > node_count / 2 + 1,
        Action::Straggle(_) => true,
        _ => match action.message_selector() {
            Some(selector) if selector.client.is_some() => has(selector.from, from) && has(selector.to, from),
            Some(selector) => is_between(selector.from, selector.to, Direction::Out),
            None => action.target().is_some_and(|nodes| has(nodes, from)),
        },
    }
}
