//! Indexes a whole run: every position at which the debugger can stop, and the breakpoint hits.
//!
//! A stop is the end of a step or an action on the cluster. One pass over the run finds all stops,
//! so jumping to one is a table lookup.

use crate::debug::breakpoints::{Breakpoint, BreakpointTracker, Hit};
use crate::recording::node_log::LogReader;
use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{Keep, NodeLog, Record, RecordKind};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::debug_recording::*;

/// A position at which the debugger can stop: the end of a step, or an action on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The number of steps so far.
    pub step: u32,
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The trace length: the number of records so far.
    pub noted: usize,
    /// Which observed cluster state belongs to this stop, counted from 1. 0 if the runner reported
    /// no state.
    pub(crate) state_number: usize,
}

/// The stops and the verdict of a complete run.
#[derive(Clone, Debug)]
pub struct StopIndex {
    /// The stops, in order. There is at least one.
    pub moments: Vec<Stop>,
    /// The verdict, with its trace and its intermediate digests.
    pub verdict: Verdict,
}

pub(crate) fn recording_settings(stop_early: bool) -> Settings {
    Settings { keep: Keep::All, ladder: true, stop_early, ..Settings::default() }
}

/// Runs a plan and returns its stops, the nodes' log lines, and the hits of each breakpoint.
pub(crate) fn record(
    runner: &mut dyn Runner,
    plan: Plan,
    stop_early: bool,
    breakpoints: &[&Breakpoint],
) -> Result<(StopIndex, NodeLog, Vec<Vec<Hit>>), Unsupported> {
    let trackers: Vec<BreakpointTracker> =
        breakpoints.iter().map(|breakpoint| BreakpointTracker::new((*breakpoint).clone())).collect();
    let (collected, log) = ((Vec::new(), trackers), Rc::default());
    let (collected, verdict) = run_observed(
        runner,
        plan,
        &recording_settings(stop_early),
        Some(&log),
        collected,
        |(states, trackers), cluster| {
            let (step, time, trace_len) = (cluster.step(), cluster.time(), cluster.noted());
            states.push(Stop { step, time, noted: trace_len, state_number: states.len() + 1 });
            trackers.iter_mut().for_each(|tracker| tracker.observe(cluster, states.len()));
            ControlFlow::Continue(())
        },
    )?;
    let (states, trackers) = collected;
    let index = StopIndex { moments: to_stops(&states, &verdict), verdict };
    let hits = trackers.into_iter().map(|tracker| index.resolve_hits(tracker.into_hits())).collect();
    Ok((index, log.take(), hits))
}

/// The numbers of the cluster states in which a condition changes from false to true.
pub(crate) fn rising_edges(
    runner: &mut dyn Runner,
    plan: Plan,
    stop_early: bool,
    condition: Condition,
) -> Result<Vec<usize>, Unsupported> {
    let (mut number, mut was_true) = (0, false);
    let (edges, _) = run_observed(
        runner,
        plan,
        &recording_settings(stop_early),
        None,
        Vec::new(),
        move |edges, cluster| {
            let is_true = cluster.satisfies(&condition);
            number += 1;
            edges.extend((is_true && !was_true).then_some(number));
            was_true = is_true;
            ControlFlow::Continue(())
        },
    )?;
    Ok(edges)
}

/// Runs a plan and calls `observe` on every cluster state. Returns what it accumulated in `collected`.
pub(crate) fn run_observed<T: 'static>(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    log: Option<&Rc<Cell<NodeLog>>>,
    collected: T,
    mut observe: impl FnMut(&mut T, &dyn ClusterState) -> ControlFlow<()> + 'static,
) -> Result<(T, Verdict), Unsupported> {
    let collected = Rc::new(RefCell::new(collected));
    let shared = Rc::clone(&collected);
    let on_state = move |cluster: &dyn ClusterState| observe(&mut shared.borrow_mut(), cluster);
    let verdict = runner.watched(plan, settings, Box::new(LogReader { on_state, log: log.cloned() }))?;
    let collected = Rc::into_inner(collected).expect("a spectator goes when its run is over");
    Ok((collected.into_inner(), verdict))
}

/// Converts observed states to stops. A state that only adds action records at the same instant
/// replaces the previous stop. If the trace continues after the last state because the system
/// panicked, the end of the trace is also a stop.
fn to_stops(states: &[Stop], verdict: &Verdict) -> Vec<Stop> {
    let mut stops: Vec<Stop> = Vec::new();
    for state in states {
        let adds_nothing = |last: &&mut Stop| {
            let new_records: &[Record] = &verdict.trace[last.noted..state.noted];
            last.time == state.time && new_records.iter().all(|record| record.what == RecordKind::Act)
        };
        match stops.last_mut().filter(adds_nothing) {
            Some(last) => *last = *state,
            None => stops.push(*state),
        }
    }
    let trace_len = verdict.trace.len();
    if stops.last().is_none_or(|last| last.noted < trace_len) {
        let (step, time) = (verdict.steps, verdict.time);
        stops.push(Stop { step, time, noted: trace_len, state_number: states.len() });
    }
    stops
}

impl StopIndex {
    /// The trace positions of the records that belong to this stop.
    #[must_use]
    pub fn records_of(&self, stop: usize) -> std::ops::Range<usize> {
        let begin = stop.checked_sub(1).map_or(0, |previous| self.moments[previous].noted);
        begin..self.moments[stop].noted
    }

    /// The index of the last stop.
    #[must_use]
    pub fn last(&self) -> usize {
        self.moments.len() - 1
    }

    /// The first stop for which `reached` is true, or else the last stop. `reached` must be monotonic.
    pub(crate) fn first_stop_where(&self, reached: impl Fn(&Stop) -> bool) -> usize {
        self.moments.partition_point(|stop| !reached(stop)).min(self.last())
    }

    /// The stop at which each violation is detected, as (stop index, violation index).
    pub(crate) fn findings(&self) -> impl Iterator<Item = (usize, usize)> {
        self.verdict.failures().enumerate().map(|(index, finding)| {
            let at = finding.at;
            (self.first_stop_where(|stop| stop.step >= at.step && stop.time >= at.time), index)
        })
    }

    /// Converts the state number in each hit to a stop index.
    fn resolve_hits(&self, hits: Vec<Hit>) -> Vec<Hit> {
        let resolve =
            |hit: Hit| Hit { moment: self.first_stop_where(|stop| stop.state_number >= hit.moment), ..hit };
        hits.into_iter().map(resolve).collect()
    }
}
