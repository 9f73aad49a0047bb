//! A debugger for one run that can go forward and back.
//!
//! [`Debugger::dispatch`] takes a command and returns a structured response, which the caller
//! formats. The debugger records the whole run once and then moves a cursor over the run's stops. A
//! stop is the end of a simulation step or an injected action. To show the cluster state at a stop,
//! the debugger reruns the plan up to that stop.
//!
//! **Editing the run edits its plan.** The debugger adds an action right after the current stop and
//! records the run again. The earlier part of the run is unchanged, because each random value is
//! derived from a key for that decision and not from a shared stream.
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
mod edits;
pub mod paused;
pub mod recording;

use crate::debug::breakpoints::{Breakpoint, Hit};
use crate::debug::causes::{
    CauseLink, InFlightMessage, PendingRequest, cause_chain, in_flight_messages, pending_requests,
};
use crate::debug::command::{Command, CommandSpec, GotoTarget};
use crate::debug::edits::RunEdit;
use crate::debug::paused::{Capture, CapturedStates, FINAL_STATE, PausedCluster, PausedNode};
use crate::debug::recording::{
    Stop, StopTable, find_hits, full_trace_settings, record_stops, rerun_settings,
};
use crate::jobs::batch::Batch;
use crate::seed::run_plan;
use crate::why::{Explanation, explain_run, request_to_explain};
use std::rc::Rc;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_scenario::from_plan;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;
use whitewater_sim::trace::NodeLog;

/// A debugger that moves forward and backward through one simulated run, and can inject faults.
pub struct Debugger {
    runner: Box<dyn Runner>,
    original_plan: Plan,
    /// The plan of the current run, including all edits.
    plan: Plan,
    /// Whether a protocol invariant violation ends the run.
    stop_on_invariant: bool,
    edits: Vec<RunEdit>,
    stop_table: StopTable,
    node_log: NodeLog,
    exemptions: Exemptions,
    /// Decides which expectations over all seeds this run has to meet. `None` if the plan is no valid scenario.
    scenario: Option<Scenario>,
    cursor: usize,
    breakpoints: Vec<NumberedBreakpoint>,
    /// The number given to the most recently added breakpoint. Numbers are never reused.
    last_breakpoint_number: u32,
    /// The states at and near the position where the cluster was last shown. Any other needs a rerun.
    cached_states: CapturedStates,
}

/// A breakpoint, with the number that identifies it to the user and the positions where it triggers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NumberedBreakpoint {
    /// The number of the breakpoint, counted from 1.
    pub number: u32,
    /// The breakpoint's condition.
    pub trap: Breakpoint,
    /// All positions in the current run at which the breakpoint triggers.
    pub hits: Vec<Hit>,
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
    /// The caller should show this many of the trace lines that precede the current position.
    Trace(usize),
    /// The chain of events that caused the current step, latest first.
    Causes(Vec<CauseLink>),
    /// The explanation of why the current run fails.
    Why(Explanation),
    /// The user's edit was applied, so the run now differs from the original. The cursor is at the edit.
    Left,
    /// The user's most recent edit to the run was undone.
    Undone,
    /// The caller should save a scenario. Holds the file name and the scenario text.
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
    /// A violation is detected at the current position.
    Finding(Box<Finding>),
    /// The start of the run.
    Start,
    /// The end of the run.
    End,
}

impl Debugger {
    /// Records a run of the plan and puts the cursor at its start. With `stop_on_invariant`, a protocol
    /// invariant violation ends the run.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot run the plan.
    pub fn new(runner: Box<dyn Runner>, plan: Plan, stop_on_invariant: bool) -> Result<Self, Unsupported> {
        let scenario = from_plan(&plan, "").ok();
        Self::with_scenario(runner, plan, stop_on_invariant, scenario)
    }

    fn with_scenario(
        mut runner: Box<dyn Runner>,
        plan: Plan,
        stop_on_invariant: bool,
        scenario: Option<Scenario>,
    ) -> Result<Self, Unsupported> {
        let (stop_table, log, _) =
            record_stops(runner.as_mut(), plan.clone(), scenario.as_ref(), stop_on_invariant, &[])?;
        Ok(Self {
            runner,
            original_plan: plan.clone(),
            plan,
            stop_on_invariant,
            edits: Vec::new(),
            stop_table,
            node_log: log,
            exemptions: Exemptions::default(),
            scenario,
            cursor: 0,
            breakpoints: Vec::new(),
            last_breakpoint_number: 0,
            cached_states: CapturedStates::new(),
        })
    }

    /// Like [`Debugger::new`], but runs the first seed of a batch and applies the waived properties and
    /// known failures of the batch's scenario.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot run the plan.
    pub fn from_batch(batch: &Batch<'_>, stop_on_invariant: bool) -> Result<Self, Unsupported> {
        let (plan, scenario) = (batch.plan(batch.seeds.first()), Some(batch.scenario.clone()));
        let debugger = Self::with_scenario(batch.new_runner(), plan, stop_on_invariant, scenario)?;
        Ok(Self { exemptions: batch.scenario.exemptions().clone(), ..debugger })
    }

    /// The positions at which the debugger can stop in the current run, and the verdict of that run.
    /// Both reflect all edits.
    #[must_use]
    pub fn stop_table(&self) -> &StopTable {
        &self.stop_table
    }

    /// The plan of the current run, including the user's edits.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The lines that the nodes logged in the current run.
    #[must_use]
    pub fn log(&self) -> &NodeLog {
        &self.node_log
    }

    /// The debugger's current position in the run, as an index into [`StopTable::stops`].
    #[must_use]
    pub fn cursor(&self) -> usize {
        self.cursor
    }

    /// The step count, virtual time and trace length at the debugger's current position.
    #[must_use]
    pub fn current_stop(&self) -> &Stop {
        &self.stop_table.stops[self.cursor]
    }

    /// The step after which the user's earliest edit was made. `None` if the run was not edited.
    #[must_use]
    pub fn first_edit_step(&self) -> Option<u32> {
        self.edits.iter().map(|edit| edit.steps_before_edit).min()
    }

    /// Executes a command.
    pub fn dispatch(&mut self, command: &Command) -> Response {
        match command {
            Command::Where => self.move_to(self.cursor),
            Command::Step(count) => self.move_to(self.cursor.saturating_add(*count)),
            Command::Back(count) => self.move_to(self.cursor.saturating_sub(*count)),
            Command::Continue => self.move_to(self.next_halt_position()),
            Command::ReverseContinue => self.move_to(self.previous_halt_position()),
            Command::Go(target) => self.jump_to(*target),
            Command::Break(breakpoint) => self.add_breakpoint(breakpoint),
            Command::Breaks => Response::Breaks(self.breakpoints.clone()),
            Command::Delete(number) => self.delete_breakpoints(*number),
            Command::Print(None) => {
                self.respond_with_cluster(|cluster| Response::Nodes(Box::new(cluster.clone())))
            }
            Command::Print(Some(node)) => {
                self.respond_with_cluster(|cluster| Response::Node(Box::new(cluster.clone()), *node))
            }
            Command::Log(node, first_index) => {
                self.respond_with_node(*node, |node| Response::Log(node, *first_index))
            }
            Command::Disk(node) => self.respond_with_node(*node, Response::Disk),
            Command::Net => self.messages_in_flight().map_or_else(Response::Cannot, Response::Net),
            Command::Clients => Response::Clients(pending_requests(self.trace_so_far())),
            Command::Trace(count) => Response::Trace(*count),
            Command::Why => self.explain(),
            Command::Cause => Response::Causes(cause_chain(self.trace_so_far(), self.current_step())),
            Command::Act(action, duration) => self.inject_action(action, *duration),
            Command::Message(edit, number) => self.edit_message(*edit, *number),
            Command::Undo => self.undo(),
            Command::Save(file) => Response::Save(file.clone(), self.to_scenario_text()),
            Command::Help(command_spec) => Response::Help(*command_spec),
            Command::Quit => Response::Quit,
        }
    }

    /// The trace records up to the debugger's current position.
    fn trace_so_far(&self) -> &[whitewater_sim::trace::Record] {
        &self.stop_table.verdict.trace[..self.current_stop().noted]
    }

    /// The number of the simulation step at the debugger's current position.
    fn current_step(&self) -> u32 {
        let positions = self.stop_table.records_of(self.cursor);
        self.stop_table.verdict.trace[positions].last().map_or(self.current_stop().step, |record| record.step)
    }

    fn move_to(&mut self, stop: usize) -> Response {
        self.cursor = stop.min(self.stop_table.last());
        Response::Here(self.stop_reasons())
    }

    fn stop_reasons(&self) -> Vec<StopReason> {
        let cursor = self.cursor;
        let hit_reason = |breakpoint: &NumberedBreakpoint| {
            let hit = breakpoint.hits.iter().find(|hit| hit.position == cursor)?;
            Some(StopReason::Trap(breakpoint.number, breakpoint.trap.clone(), *hit))
        };
        let mut reasons: Vec<StopReason> = self.breakpoints.iter().filter_map(hit_reason).collect();
        let failures: Vec<&Finding> = self.stop_table.verdict.failures().collect();
        let failures_at_cursor = self.stop_table.violation_stops().filter(|(stop, _)| *stop == cursor);
        reasons.extend(
            failures_at_cursor
                .map(|(_, failure_index)| StopReason::Finding(Box::new(failures[failure_index].clone()))),
        );
        reasons.extend((cursor == 0).then_some(StopReason::Start));
        reasons.extend((cursor == self.stop_table.last()).then_some(StopReason::End));
        reasons
    }

    /// Every breakpoint hit, as (breakpoint number, cursor position).
    fn breakpoint_hits(&self) -> impl Iterator<Item = (u32, usize)> {
        self.breakpoints
            .iter()
            .flat_map(|breakpoint| breakpoint.hits.iter().map(|hit| (breakpoint.number, hit.position)))
    }

    /// The cursor positions at which the `continue` command halts: breakpoint hits and violations.
    fn breakpoint_and_violation_positions(&self) -> impl Iterator<Item = usize> {
        let hits = self.breakpoint_hits().map(|(_, stop)| stop);
        hits.chain(self.stop_table.violation_stops().map(|(stop, _)| stop))
    }

    fn next_halt_position(&self) -> usize {
        self.breakpoint_and_violation_positions()
            .filter(|stop| *stop > self.cursor)
            .min()
            .unwrap_or(self.stop_table.last())
    }

    fn previous_halt_position(&self) -> usize {
        self.breakpoint_and_violation_positions().filter(|stop| *stop < self.cursor).max().unwrap_or(0)
    }

    fn jump_to(&mut self, target: GotoTarget) -> Response {
        let stop_table = &self.stop_table;
        let stop = match target {
            GotoTarget::Start => 0,
            GotoTarget::End => stop_table.last(),
            GotoTarget::Step(step) => stop_table.stop_of_step(step),
            GotoTarget::Time(time) => {
                stop_table.stops.partition_point(|stop| stop.time <= time).saturating_sub(1)
            }
            GotoTarget::Hit(number) => {
                match self.breakpoint_hits().find(|(breakpoint_number, _)| *breakpoint_number == number) {
                    Some((_, stop)) => stop,
                    None => return Response::Cannot("the breakpoint is never hit in this run".to_owned()),
                }
            }
            GotoTarget::Violation => match stop_table.violation_stops().next() {
                Some((stop, _)) => stop,
                None => return Response::Cannot("this run has no violation".to_owned()),
            },
        };
        self.move_to(stop)
    }

    fn add_breakpoint(&mut self, breakpoint: &Breakpoint) -> Response {
        if let Some(reason) = breakpoint.refusal(&self.plan) {
            return Response::Cannot(reason);
        }
        if self.breakpoints.iter().any(|existing| existing.trap == *breakpoint) {
            return Response::Breaks(
                self.breakpoints.iter().filter(|existing| existing.trap == *breakpoint).cloned().collect(),
            );
        }
        let (runner, plan) = (self.runner.as_mut(), self.plan.clone());
        match find_hits(runner, plan, self.stop_on_invariant, &self.stop_table, breakpoint) {
            Ok(hits) => {
                self.last_breakpoint_number += 1;
                let numbered_breakpoint = NumberedBreakpoint {
                    number: self.last_breakpoint_number,
                    trap: breakpoint.clone(),
                    hits,
                };
                self.breakpoints.push(numbered_breakpoint.clone());
                Response::Breaks(vec![numbered_breakpoint])
            }
            Err(error) => Response::Cannot(error.to_string()),
        }
    }

    fn delete_breakpoints(&mut self, number: Option<u32>) -> Response {
        let count_before = self.breakpoints.len();
        self.breakpoints.retain(|breakpoint| number.is_some_and(|number| breakpoint.number != number));
        match count_before - self.breakpoints.len() {
            0 => Response::Cannot("no such breakpoint; see `breaks`".to_owned()),
            deleted_count => Response::Deleted(deleted_count),
        }
    }

    fn respond_with_cluster(&mut self, make_response: impl FnOnce(&PausedCluster) -> Response) -> Response {
        match self.paused_cluster() {
            Ok(cluster) => make_response(cluster),
            Err(reason) => Response::Cannot(reason),
        }
    }

    fn respond_with_node(
        &mut self,
        node: NodeId,
        make_response: impl FnOnce(Box<PausedNode>) -> Response,
    ) -> Response {
        self.respond_with_cluster(|cluster| make_response(Box::new(cluster.nodes[node.slot()].clone())))
    }

    fn messages_in_flight(&mut self) -> Result<Vec<InFlightMessage>, String> {
        let in_flight = self.paused_cluster()?.flights.clone();
        Ok(in_flight_messages(self.trace_so_far(), &in_flight))
    }

    /// Explains the whole run, regardless of the cursor.
    fn explain(&mut self) -> Response {
        let settings = full_trace_settings(self.stop_on_invariant);
        match run_plan(
            self.runner.as_mut(),
            self.plan.clone(),
            self.scenario.as_ref(),
            request_to_explain(settings),
        ) {
            Ok(run) => Response::Why(explain_run(run, &settings).1),
            Err(error) => Response::Cannot(error.to_string()),
        }
    }

    /// Returns the cluster state at the cursor. Unless that state is cached, reruns the plan up to the
    /// cursor.
    fn paused_cluster(&mut self) -> Result<&PausedCluster, String> {
        // A violation can end the run within a step, whose state only the end shows. After a panic, a node has none.
        let is_at_end = self.cursor == self.stop_table.last()
            && self.stop_table.verdict.failure_of(Property::Panicked).is_none();
        let number = if is_at_end { FINAL_STATE } else { self.current_stop().state_number };
        if !self.cached_states.contains_key(&number) {
            let capture = Capture::new(number, &std::mem::take(&mut self.cached_states));
            let states = Rc::clone(&capture.states);
            let (plan, settings) = (self.plan.clone(), rerun_settings(self.stop_on_invariant));
            self.runner.watched(plan, &settings, Box::new(capture)).map_err(|error| error.to_string())?;
            self.cached_states = states.take();
        }
        self.cached_states.get(&number).ok_or_else(|| "this system does not expose its state".to_owned())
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
