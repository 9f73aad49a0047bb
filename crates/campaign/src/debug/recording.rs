//! Indexes a whole run: every position at which the debugger can stop, and the breakpoint hits.
//!
//! A stop is the end of a step or an action on the cluster. One pass over the run finds all stops,
//! so jumping to one is a table lookup.

use crate::debug::breakpoints::{Breakpoint, BreakpointTracker, Hit};
use crate::recording::node_log::NodeLogCollector;
use crate::seed::{SeedRequest, run_plan};
use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{NodeLog, Record, RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

/// A position at which the debugger can stop: the end of a simulation step, or an injected action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The number of steps so far.
    pub step: u32,
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The number of trace records that the run has produced up to this position.
    pub noted: usize,
    /// The sequence number, counted from 1, of the cluster state that the runner reported at this
    /// position. 0 if the runner reported no state.
    pub(crate) state_number: usize,
    /// The step that has just ended. While it waited for an fsync, later steps may have begun.
    pub(crate) ended_step: Option<u32>,
}

impl Stop {
    /// The number by which `goto` reaches a stop: that of the step that has ended there, or else of the latest one.
    #[must_use]
    pub fn step_for_goto(&self) -> u32 {
        self.ended_step.unwrap_or(self.step)
    }
}

/// All positions at which the debugger can stop in a complete run, and the verdict of that run.
#[derive(Clone, Debug)]
pub struct StopTable {
    /// The positions at which the debugger can stop, in run order. Never empty.
    pub stops: Vec<Stop>,
    /// The verdict of the run, including the full trace and the intermediate trace digests.
    pub verdict: Verdict,
}

pub(crate) fn full_trace_settings(stop_on_invariant: bool) -> Settings {
    Settings { keep: TraceRetention::All, ladder: true, stop_early: stop_on_invariant, ..Settings::default() }
}

/// The settings for repeating a run whose trace the debugger already has.
pub(crate) fn rerun_settings(stop_on_invariant: bool) -> Settings {
    Settings { stop_early: stop_on_invariant, ..Settings::default() }
}

/// Runs a plan. Returns the positions at which the debugger can stop, the lines that the nodes
/// logged, and the hits of each breakpoint.
pub(crate) fn record_stops(
    runner: &mut dyn Runner,
    plan: Plan,
    scenario: Option<&Scenario>,
    stop_on_invariant: bool,
    breakpoints: &[&Breakpoint],
) -> Result<(StopTable, NodeLog, Vec<Vec<Hit>>), Unsupported> {
    let trackers: Vec<BreakpointTracker> =
        breakpoints.iter().map(|breakpoint| BreakpointTracker::new((*breakpoint).clone())).collect();
    let (observer_state, node_log) = ((Vec::new(), trackers), Rc::default());
    let mut last_ended_steps = [0; NodeId::MAX];
    let (observer_state, verdict) = run_with_observer(
        runner,
        (plan, scenario),
        &full_trace_settings(stop_on_invariant),
        Some(&node_log),
        observer_state,
        move |(states, trackers), cluster| {
            let mut ended_step = None;
            for (node, last_ended) in (0..cluster.nodes()).map(NodeId).zip(&mut last_ended_steps) {
                let process = cluster.server(node);
                if process.up && !process.blocked && process.step != *last_ended {
                    *last_ended = process.step;
                    ended_step = Some(process.step);
                }
            }
            let (step, time, trace_len) = (cluster.step(), cluster.time(), cluster.noted());
            states.push(Stop { step, time, noted: trace_len, state_number: states.len() + 1, ended_step });
            trackers.iter_mut().for_each(|tracker| tracker.observe(cluster, states.len()));
            ControlFlow::Continue(())
        },
    )?;
    let (states, trackers) = observer_state;
    let stop_table = StopTable { stops: merge_into_stops(&states, &verdict), verdict };
    let hits =
        trackers.into_iter().map(|tracker| stop_table.map_hits_to_stops(tracker.into_hits())).collect();
    Ok((stop_table, node_log.take(), hits))
}

/// Repeats the run of `stop_table`, and returns the hits of a breakpoint.
pub(crate) fn find_hits(
    runner: &mut dyn Runner,
    plan: Plan,
    stop_on_invariant: bool,
    stop_table: &StopTable,
    breakpoint: &Breakpoint,
) -> Result<Vec<Hit>, Unsupported> {
    let mut state_number = 0;
    let observe = move |tracker: &mut BreakpointTracker, cluster: &dyn ClusterState| {
        state_number += 1;
        tracker.observe(cluster, state_number);
        ControlFlow::Continue(())
    };
    let (settings, tracker) = (rerun_settings(stop_on_invariant), BreakpointTracker::new(breakpoint.clone()));
    let (tracker, _) = run_with_observer(runner, (plan, None), &settings, None, tracker, observe)?;
    Ok(stop_table.map_hits_to_stops(tracker.into_hits()))
}

/// Runs a plan and calls `observe` with `observer_state` on every cluster state. Returns the final value
/// of `observer_state` and the verdict of the run.
pub(crate) fn run_with_observer<T: 'static>(
    runner: &mut dyn Runner,
    (plan, scenario): (Plan, Option<&Scenario>),
    settings: &Settings,
    node_log: Option<&Rc<Cell<NodeLog>>>,
    observer_state: T,
    mut observe: impl FnMut(&mut T, &dyn ClusterState) -> ControlFlow<()> + 'static,
) -> Result<(T, Verdict), Unsupported> {
    let observer_state = Rc::new(RefCell::new(observer_state));
    let shared_observer_state = Rc::clone(&observer_state);
    let on_state =
        move |cluster: &dyn ClusterState| observe(&mut shared_observer_state.borrow_mut(), cluster);
    let observer = NodeLogCollector { on_cluster_state: on_state, log_output: node_log.cloned() };
    let request =
        SeedRequest { settings: *settings, observer: Some(Box::new(observer)), ..SeedRequest::default() };
    let verdict = run_plan(runner, plan, scenario, request)?.into_verdict();
    let observer_state = Rc::into_inner(observer_state).expect("a spectator goes when its run is over");
    Ok((observer_state.into_inner(), verdict))
}

/// Converts the observed cluster states to the positions at which the debugger can stop.
///
/// If a state has the same virtual time as the previous position and adds only action records to the
/// trace, the two are merged. If the trace continues after the last state because the system
/// panicked, the end of the trace is added as a position.
fn merge_into_stops(states: &[Stop], verdict: &Verdict) -> Vec<Stop> {
    let mut stops: Vec<Stop> = Vec::new();
    for state in states {
        let is_same_stop = |last_stop: &&mut Stop| {
            let new_records: &[Record] = &verdict.trace[last_stop.noted..state.noted];
            last_stop.time == state.time && new_records.iter().all(|record| record.what == RecordKind::Act)
        };
        match stops.last_mut().filter(is_same_stop) {
            Some(last_stop) => {
                *last_stop = Stop { ended_step: state.ended_step.or(last_stop.ended_step), ..*state }
            }
            None => stops.push(*state),
        }
    }
    let trace_len = verdict.trace.len();
    if stops.last().is_none_or(|last_stop| last_stop.noted < trace_len) {
        let (step, time) = (verdict.steps, verdict.time);
        stops.push(Stop { step, time, noted: trace_len, state_number: states.len(), ended_step: None });
    }
    stops
}

impl StopTable {
    /// The range of trace records that the run produced between the given debugger position and the one
    /// before it.
    #[must_use]
    pub fn records_of(&self, stop: usize) -> std::ops::Range<usize> {
        let first_position = stop.checked_sub(1).map_or(0, |previous_stop| self.stops[previous_stop].noted);
        first_position..self.stops[stop].noted
    }

    /// The index of the last position in the run at which the debugger can stop.
    #[must_use]
    pub fn last(&self) -> usize {
        self.stops.len() - 1
    }

    /// The index of the first debugger position for which `is_at_or_past_target` is true, or else of
    /// the last position. This is a binary search, so once `is_at_or_past_target` is true it must be
    /// true for all later positions.
    pub(crate) fn first_stop_where(&self, is_at_or_past_target: impl Fn(&Stop) -> bool) -> usize {
        self.stops.partition_point(|stop| !is_at_or_past_target(stop)).min(self.last())
    }

    /// The position at which `step` has ended. If it never does, the first position after it has begun.
    pub(crate) fn stop_of_step(&self, step: u32) -> usize {
        let begun = self.first_stop_where(|stop| stop.step >= step);
        begun + self.stops[begun..].iter().position(|stop| stop.ended_step == Some(step)).unwrap_or(0)
    }

    /// For each violation, the cursor position at which it is detected and its index among the verdict's
    /// failures.
    pub(crate) fn violation_stops(&self) -> impl Iterator<Item = (usize, usize)> {
        self.verdict.failures().enumerate().map(|(failure_index, failure)| {
            let detected_at = failure.at;
            let first =
                self.first_stop_where(|stop| stop.step >= detected_at.step && stop.time >= detected_at.time);
            // The fsyncs of several steps can return at one time.
            let end = self.stop_of_step(detected_at.step);
            (if self.stops[end].time == detected_at.time { first.max(end) } else { first }, failure_index)
        })
    }

    /// Converts each breakpoint hit's position from the sequence number of a cluster state to the index
    /// of the position at which the debugger stops for that state.
    fn map_hits_to_stops(&self, hits: Vec<Hit>) -> Vec<Hit> {
        let to_stop_hit = |hit: Hit| Hit {
            position: self.first_stop_where(|stop| stop.state_number >= hit.position),
            ..hit
        };
        hits.into_iter().map(to_stop_hit).collect()
    }
}
