//! A debugger for one run that can go forward and back.
//!
//! [`Debugger::dispatch`] takes a command and returns a structured response, which the caller formats.
//! The debugger records the whole run once and then moves a cursor over its stops. To show the
//! cluster state at a stop, it reruns the plan up to that stop.
//!
//! **Editing the run edits its plan.** The debugger adds an action right after the current stop and
//! records the run again. The earlier part of the run is unchanged, because every random draw has
//! its own key.
//!
//! | subject | module |
//! |---|---|
//! | the stops of a run, indexed in one pass | [`recording`] |
//! | the cluster state at one stop | [`paused`] |
//! | breakpoints | [`breakpoints`], `conditions` |
//! | the causes of a step, pending requests, in-flight messages | [`causes`] |
//! | commands and their parser | [`command`] |
//! | edits to the run | `edits` |

pub mod breakpoints;
pub mod causes;
pub mod command;
mod conditions;
mod edits;
pub mod paused;
pub mod recording;

pub use crate::debug::conditions::Input;

use crate::debug::breakpoints::{Breakpoint, Hit};
use crate::debug::causes::{
    CauseLink, InFlightMessage, PendingRequest, cause_chain, in_flight_messages, pending_requests,
};
use crate::debug::command::{Command, CommandSpec, GotoTarget};
use crate::debug::edits::Edit;
use crate::debug::paused::{PausedCluster, PausedNode};
use crate::debug::recording::{Stop, StopIndex, record, recording_settings, run_observed};
use crate::jobs::batch::Batch;
use crate::why::single_run::explain_single_run;
use crate::why::{Explanation, evaluate_single_run};
use std::ops::ControlFlow;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::types::{Index, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;
use whitewater_sim::trace::NodeLog;

#[doc(hidden)]
pub use crate::compat::debug::*;

/// A debugger for one run.
pub struct Debugger {
    runner: Box<dyn Runner>,
    original_plan: Plan,
    /// The plan of the current run, including all edits.
    plan: Plan,
    /// Whether a protocol invariant violation ends the run.
    stop_early: bool,
    edits: Vec<Edit>,
    stop_index: StopIndex,
    log: NodeLog,
    exemptions: Exemptions,
    /// Whether a single run can fail a `sometimes` expectation.
    checks_sometimes: bool,
    cursor: usize,
    breakpoints: Vec<NumberedBreakpoint>,
    condition_breaks: Vec<ConditionBreak>,
    /// The number given to the most recently added breakpoint. Numbers are never reused.
    last_breakpoint_number: u32,
    /// The most recently shown stop and its cluster state, cached to avoid a rerun.
    cached_cluster: Option<(usize, PausedCluster)>,
}

/// A breakpoint with its number and its hits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NumberedBreakpoint {
    /// The number of the breakpoint, counted from 1.
    pub number: u32,
    /// The breakpoint's condition.
    pub trap: Breakpoint,
    /// All stops of the current run at which the breakpoint triggers.
    pub hits: Vec<Hit>,
}

/// Like [`NumberedBreakpoint`], for any condition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConditionBreak {
    /// The number of the breakpoint, counted from 1.
    pub number: u32,
    /// The condition.
    pub condition: Condition,
    /// All stops of the current run at which the condition becomes true.
    pub moments: Vec<usize>,
}

/// The debugger's response to a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    /// The debugger has stopped, for these reasons.
    Here(Vec<StopReason>),
    /// A list of breakpoints.
    Breaks(Vec<NumberedBreakpoint>),
    /// The number of breakpoints that were deleted.
    Deleted(usize),
    /// The state of all nodes.
    Nodes(Box<PausedCluster>),
    /// The state of one node.
    Node(Box<PausedCluster>, NodeId),
    /// A node's log, starting at an index.
    Log(Box<PausedNode>, Index),
    /// The disk of a node.
    Disk(Box<PausedNode>),
    /// The messages in flight.
    Net(Vec<InFlightMessage>),
    /// The pending client requests.
    Clients(Vec<PendingRequest>),
    /// Show this many lines of the trace up to the current stop.
    Trace(usize),
    /// The steps that caused the current stop, latest first.
    Causes(Vec<CauseLink>),
    /// The explanation of the current run.
    Why(Explanation),
    /// The run was edited and has diverged from the original. The cursor is at the edit.
    Left,
    /// The last change was undone.
    Undone,
    /// The name of a file, and the text of the scenario to write into it.
    Save(String, String),
    /// Show help: for one command, or for all.
    Help(Option<&'static CommandSpec>),
    /// The command failed, with this error message.
    Cannot(String),
    /// The user exits the debugger.
    Quit,
}

/// Why the debugger stopped at the current position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// A breakpoint hit: the breakpoint's number, its condition and the observed change.
    Trap(u32, Breakpoint, Hit),
    /// A violation is detected here.
    Finding(Box<Finding>),
    /// The start of the run.
    Start,
    /// The end of the run.
    End,
}

impl Debugger {
    /// Records a run of the plan and puts the cursor at its start. With `stop_early`, a protocol
    /// invariant violation ends the run.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot run the plan.
    pub fn new(mut runner: Box<dyn Runner>, plan: Plan, stop_early: bool) -> Result<Self, Unsupported> {
        let (mut stop_index, log, _) = record(runner.as_mut(), plan.clone(), stop_early, &[])?;
        evaluate_single_run(&mut stop_index.verdict, false);
        Ok(Self {
            runner,
            original_plan: plan.clone(),
            plan,
            stop_early,
            edits: Vec::new(),
            stop_index,
            log,
            exemptions: Exemptions::default(),
            checks_sometimes: false,
            cursor: 0,
            breakpoints: Vec::new(),
            condition_breaks: Vec::new(),
            last_breakpoint_number: 0,
            cached_cluster: None,
        })
    }

    /// Like [`Debugger::new`], for the first seed of a batch, with its waivers and known failures.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot run the plan.
    pub fn from_batch(batch: &Batch<'_>, stop_early: bool) -> Result<Self, Unsupported> {
        let mut debugger = Self::new(batch.new_runner(), batch.plan(batch.seeds.first()), stop_early)?;
        let checks_sometimes = batch.scenario.single_run_can_fail();
        evaluate_single_run(&mut debugger.stop_index.verdict, checks_sometimes);
        Ok(Self { exemptions: batch.scenario.exemptions().clone(), checks_sometimes, ..debugger })
    }

    /// The stops and the verdict of the current run, including all edits.
    #[must_use]
    pub fn stop_index(&self) -> &StopIndex {
        &self.stop_index
    }

    /// The plan of the current run, with all changes.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The lines that the nodes logged in the current run.
    #[must_use]
    pub fn log(&self) -> &NodeLog {
        &self.log
    }

    /// The current stop, as an index into [`StopIndex::moments`].
    #[must_use]
    pub fn cursor(&self) -> usize {
        self.cursor
    }

    /// The stop at the cursor.
    #[must_use]
    pub fn current_stop(&self) -> &Stop {
        &self.stop_index.moments[self.cursor]
    }

    /// The step after which the earliest change was made. `None` if the run was not changed.
    #[must_use]
    pub fn first_edit_step(&self) -> Option<u32> {
        self.edits.iter().map(|edit| edit.step).min()
    }

    /// Executes a command.
    pub fn dispatch(&mut self, command: &Command) -> Response {
        match command {
            Command::Where => self.move_to(self.cursor),
            Command::Step(count) => self.move_to(self.cursor.saturating_add(*count)),
            Command::Back(count) => self.move_to(self.cursor.saturating_sub(*count)),
            Command::Continue => self.move_to(self.next_stop()),
            Command::ReverseContinue => self.move_to(self.previous_stop()),
            Command::Go(target) => self.jump_to(*target),
            Command::Break(breakpoint) => self.add_breakpoint(breakpoint),
            Command::Breaks => Response::Breaks(self.breakpoints.clone()),
            Command::Delete(number) => self.delete(*number),
            Command::Print(None) => self.with_cluster(|cluster| Response::Nodes(Box::new(cluster.clone()))),
            Command::Print(Some(node)) => {
                self.with_cluster(|cluster| Response::Node(Box::new(cluster.clone()), *node))
            }
            Command::Log(node, from) => self.with_node(*node, |node| Response::Log(node, *from)),
            Command::Disk(node) => self.with_node(*node, Response::Disk),
            Command::Net => self.in_flight().map_or_else(Response::Cannot, Response::Net),
            Command::Clients => Response::Clients(pending_requests(self.trace_so_far())),
            Command::Trace(count) => Response::Trace(*count),
            Command::Why => self.explain(),
            Command::Cause => Response::Causes(cause_chain(self.trace_so_far(), self.current_step())),
            Command::Act(action, duration) => self.inject_action(action, *duration),
            Command::Message(edit, number) => self.edit_message(*edit, *number),
            Command::Undo => self.undo(),
            Command::Save(file) => Response::Save(file.clone(), self.to_scenario_text()),
            Command::Help(spec) => Response::Help(*spec),
            Command::Quit => Response::Quit,
        }
    }

    /// The trace up to the current stop.
    fn trace_so_far(&self) -> &[whitewater_sim::trace::Record] {
        &self.stop_index.verdict.trace[..self.current_stop().noted]
    }

    /// The step that the current stop belongs to.
    fn current_step(&self) -> u32 {
        let positions = self.stop_index.records_of(self.cursor);
        self.stop_index.verdict.trace[positions].last().map_or(self.current_stop().step, |record| record.step)
    }

    fn move_to(&mut self, stop: usize) -> Response {
        self.cursor = stop.min(self.stop_index.last());
        Response::Here(self.stop_reasons())
    }

    fn stop_reasons(&self) -> Vec<StopReason> {
        let cursor = self.cursor;
        let hit_reason = |entry: &NumberedBreakpoint| {
            let hit = entry.hits.iter().find(|hit| hit.moment == cursor)?;
            Some(StopReason::Trap(entry.number, entry.trap.clone(), *hit))
        };
        let mut reasons: Vec<StopReason> = self.breakpoints.iter().filter_map(hit_reason).collect();
        let findings: Vec<&Finding> = self.stop_index.verdict.failures().collect();
        let findings_here = self.stop_index.findings().filter(|(stop, _)| *stop == cursor);
        reasons
            .extend(findings_here.map(|(_, index)| StopReason::Finding(Box::new(findings[index].clone()))));
        reasons.extend((cursor == 0).then_some(StopReason::Start));
        reasons.extend((cursor == self.stop_index.last()).then_some(StopReason::End));
        reasons
    }

    /// Every breakpoint hit, as (breakpoint number, stop index).
    fn hits(&self) -> impl Iterator<Item = (u32, usize)> {
        let hits =
            self.breakpoints.iter().flat_map(|entry| entry.hits.iter().map(|hit| (entry.number, hit.moment)));
        let conditions = self.condition_breaks.iter();
        hits.chain(conditions.flat_map(|entry| entry.moments.iter().map(|stop| (entry.number, *stop))))
    }

    /// The stops at which `continue` halts: breakpoint hits and violations.
    fn halting_stops(&self) -> impl Iterator<Item = usize> {
        let hits = self.hits().map(|(_, stop)| stop);
        hits.chain(self.stop_index.findings().map(|(stop, _)| stop))
    }

    fn next_stop(&self) -> usize {
        self.halting_stops().filter(|stop| *stop > self.cursor).min().unwrap_or(self.stop_index.last())
    }

    fn previous_stop(&self) -> usize {
        self.halting_stops().filter(|stop| *stop < self.cursor).max().unwrap_or(0)
    }

    fn jump_to(&mut self, target: GotoTarget) -> Response {
        let stop_index = &self.stop_index;
        let stop = match target {
            GotoTarget::Start => 0,
            GotoTarget::End => stop_index.last(),
            GotoTarget::Step(step) => stop_index.first_stop_where(|stop| stop.step >= step),
            GotoTarget::Time(time) => {
                stop_index.moments.partition_point(|stop| stop.time <= time).saturating_sub(1)
            }
            GotoTarget::Hit(number) => match self.hits().find(|(hit_number, _)| *hit_number == number) {
                Some((_, stop)) => stop,
                None => return Response::Cannot("the breakpoint is never hit in this run".to_owned()),
            },
            GotoTarget::Violation => match stop_index.findings().next() {
                Some((stop, _)) => stop,
                None => return Response::Cannot("this run has no violation".to_owned()),
            },
        };
        self.move_to(stop)
    }

    fn add_breakpoint(&mut self, breakpoint: &Breakpoint) -> Response {
        if self.breakpoints.iter().any(|entry| entry.trap == *breakpoint) {
            return Response::Breaks(
                self.breakpoints.iter().filter(|entry| entry.trap == *breakpoint).cloned().collect(),
            );
        }
        match record(self.runner.as_mut(), self.plan.clone(), self.stop_early, &[breakpoint]) {
            Ok((_, _, mut hits)) => {
                self.last_breakpoint_number += 1;
                let hits = hits.pop().unwrap_or_default();
                let entry = NumberedBreakpoint {
                    number: self.last_breakpoint_number,
                    trap: breakpoint.clone(),
                    hits,
                };
                self.breakpoints.push(entry.clone());
                Response::Breaks(vec![entry])
            }
            Err(error) => Response::Cannot(error.to_string()),
        }
    }

    fn delete(&mut self, number: Option<u32>) -> Response {
        let count_before = self.breakpoints.len() + self.condition_breaks.len();
        self.breakpoints.retain(|entry| number.is_some_and(|number| entry.number != number));
        self.condition_breaks.retain(|entry| number.is_some_and(|number| entry.number != number));
        match count_before - self.breakpoints.len() - self.condition_breaks.len() {
            0 => Response::Cannot("no such breakpoint; see `breaks`".to_owned()),
            deleted => Response::Deleted(deleted),
        }
    }

    fn with_cluster(&mut self, respond: impl FnOnce(&PausedCluster) -> Response) -> Response {
        match self.paused_cluster() {
            Ok(cluster) => respond(cluster),
            Err(reason) => Response::Cannot(reason),
        }
    }

    fn with_node(&mut self, node: NodeId, respond: impl FnOnce(Box<PausedNode>) -> Response) -> Response {
        self.with_cluster(|cluster| respond(Box::new(cluster.nodes[node.slot()].clone())))
    }

    fn in_flight(&mut self) -> Result<Vec<InFlightMessage>, String> {
        let in_flight = self.paused_cluster()?.flights.clone();
        Ok(in_flight_messages(self.trace_so_far(), &in_flight))
    }

    /// Explains the whole run, regardless of the cursor.
    fn explain(&mut self) -> Response {
        match explain_single_run(
            self.runner.as_mut(),
            self.plan.clone(),
            &recording_settings(self.stop_early),
            self.checks_sometimes,
        ) {
            Ok((_, explanation)) => Response::Why(explanation),
            Err(error) => Response::Cannot(error.to_string()),
        }
    }

    /// The cluster state at the current stop. Reruns the plan up to that stop unless it is cached.
    fn paused_cluster(&mut self) -> Result<&PausedCluster, String> {
        let cursor = self.cursor;
        if self.cached_cluster.as_ref().is_none_or(|(cached_at, _)| *cached_at != cursor) {
            let state_number = self.current_stop().state_number;
            let run_settings = recording_settings(self.stop_early);
            let captured = (0, None);
            let plan = self.plan.clone();
            let (captured, _) = run_observed(
                self.runner.as_mut(),
                plan,
                &run_settings,
                None,
                captured,
                move |(count, cluster), state| {
                    *count += 1;
                    if *count == state_number {
                        *cluster = Some(PausedCluster::capture(state));
                    }
                    // The runner may report further states at the same instant before it stops.
                    if *count < state_number { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
                },
            )
            .map_err(|error| error.to_string())?;
            let cluster = captured.1.ok_or("this system does not expose its state")?;
            self.cached_cluster = Some((cursor, cluster));
        }
        let (_, cluster) = self.cached_cluster.as_ref().expect("it was just looked at");
        Ok(cluster)
    }
}

impl std::fmt::Debug for Debugger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Debugger")
            .field("cursor", &self.cursor)
            .field("edits", &self.edits)
            .finish_non_exhaustive()
    }
}
