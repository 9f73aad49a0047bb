//! A debugger for one run that can go forward and back.
//!
//! [`Debugger::obey`] takes a command and returns an answer as data; the caller turns it into text. The debugger
//! records the run once, from start to end, and then moves a cursor over the recording. To show the state of the
//! cluster at a moment, it runs the plan again up to that moment.
//!
//! **A change to the run is a change to its plan.** The debugger adds an act right after the current moment and records
//! the run again. The run up to that moment stays the same, because every random draw has a key of its own.
//!
//! | what | file |
//! |---|---|
//! | the moments of a run, found in one pass | [`recording`] |
//! | the cluster at one moment | [`still`] |
//! | the conditions that stop a run | [`breakpoints`], `conditions` |
//! | the causes of a step, pending requests, messages on their way | [`causes`] |
//! | commands and their parser | [`command`] |
//! | changes to the run | `edits` |

pub mod breakpoints;
pub mod causes;
pub mod command;
mod conditions;
mod edits;
pub mod recording;
pub mod still;

pub use crate::debug::breakpoints as traps;
pub use crate::debug::conditions::Input;

use crate::debug::breakpoints::{Hit, Trap};
use crate::debug::causes::{Airborne, Link, Pending, airborne, causes, pending};
use crate::debug::command::{Command, Goal, Verb};
use crate::debug::edits::Edit;
use crate::debug::recording::{Moment, Recording, record, settings, watch};
use crate::debug::still::{NodeStill, Still};
use crate::jobs::batch::Batch;
use crate::why::single_run::explain_alone;
use crate::why::{Story, judge_alone};
use std::ops::ControlFlow;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::types::{Index, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;
use whitewater_sim::trace::NodeLog;

/// A debugger for one run.
pub struct Debugger {
    runner: Box<dyn Runner>,
    /// The plan of the recorded run, without any change.
    recorded: Plan,
    /// The plan of the current run, with all changes.
    plan: Plan,
    /// Whether an early finding ends the run.
    stop_early: bool,
    edits: Vec<Edit>,
    recording: Recording,
    log: NodeLog,
    exemptions: Exemptions,
    /// Whether a single run can fail a `sometimes`.
    judges_sometimes: bool,
    cursor: usize,
    breaks: Vec<Break>,
    condition_breaks: Vec<ConditionBreak>,
    /// How many breaks were ever added.
    numbered: u32,
    /// The cluster at the moment that was shown last, so that it need not be computed again.
    still: Option<(usize, Still)>,
}

/// A condition at which the debugger stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Break {
    /// The number of the break, counted from 1.
    pub number: u32,
    /// The condition.
    pub trap: Trap,
    /// All moments of the current run at which the condition applies.
    pub hits: Vec<Hit>,
}

/// Like [`Break`], for any condition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConditionBreak {
    /// The number of the breakpoint, counted from 1.
    pub number: u32,
    /// The condition.
    pub condition: Condition,
    /// All moments of the current run at which it becomes true.
    pub moments: Vec<usize>,
}

/// The answer to a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// The debugger is at a moment, for these reasons.
    Here(Vec<Reason>),
    /// These are the breaks.
    Breaks(Vec<Break>),
    /// This many breaks were deleted.
    Deleted(usize),
    /// The state of all nodes.
    Nodes(Box<Still>),
    /// The state of one node.
    Node(Box<Still>, NodeId),
    /// The log of a node from an index on.
    Log(Box<NodeStill>, Index),
    /// The disk of a node.
    Disk(Box<NodeStill>),
    /// The messages on their way.
    Net(Vec<Airborne>),
    /// The requests that clients wait for.
    Clients(Vec<Pending>),
    /// Show this many lines of the trace up to the current moment.
    Trace(usize),
    /// The steps that led to the current moment, latest first.
    Causes(Vec<Link>),
    /// The explanation of the current run.
    Why(Story),
    /// A change was made. The debugger is at the moment of the change.
    Left,
    /// The last change was undone.
    Undone,
    /// The name of a file, and the text of the scenario to write into it.
    Save(String, String),
    /// Show help: for one command, or for all.
    Help(Option<&'static Verb>),
    /// The command cannot be done. The text says why.
    Cannot(String),
    /// The user leaves the debugger.
    Quit,
}

/// Why the debugger stopped at a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// A break: its number, its condition and the change that it saw.
    Trap(u32, Trap, Hit),
    /// A finding appears at this moment.
    Finding(Box<Finding>),
    /// This is the first moment.
    Start,
    /// This is the last moment.
    End,
}

impl Debugger {
    /// Records the run of a plan and stands at its start. With `stop_early`, an early finding ends the run.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot run the plan.
    pub fn new(mut runner: Box<dyn Runner>, plan: Plan, stop_early: bool) -> Result<Self, Unsupported> {
        let (mut recording, log, _) = record(runner.as_mut(), plan.clone(), stop_early, &[])?;
        judge_alone(&mut recording.verdict, false);
        Ok(Self {
            runner,
            recorded: plan.clone(),
            plan,
            stop_early,
            edits: Vec::new(),
            recording,
            log,
            exemptions: Exemptions::default(),
            judges_sometimes: false,
            cursor: 0,
            breaks: Vec::new(),
            condition_breaks: Vec::new(),
            numbered: 0,
            still: None,
        })
    }

    /// Like [`Debugger::new`], for the first seed of a batch, with its waivers and known failures.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot run the plan.
    pub fn of_batch(batch: &Batch<'_>, stop_early: bool) -> Result<Self, Unsupported> {
        let mut debugger = Self::new(batch.new_runner(), batch.plan(batch.seeds.first()), stop_early)?;
        let judges_sometimes = batch.scenario.judges_single_run();
        judge_alone(&mut debugger.recording.verdict, judges_sometimes);
        Ok(Self { exemptions: batch.scenario.exemptions().clone(), judges_sometimes, ..debugger })
    }

    /// The recording of the current run, with all changes.
    #[must_use]
    pub fn recording(&self) -> &Recording {
        &self.recording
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

    /// The current moment, as an index into [`Recording::moments`].
    #[must_use]
    pub fn cursor(&self) -> usize {
        self.cursor
    }

    /// The current moment.
    #[must_use]
    pub fn moment(&self) -> &Moment {
        &self.recording.moments[self.cursor]
    }

    /// The step after which the earliest change was made. `None` if the run was not changed.
    #[must_use]
    pub fn left_at(&self) -> Option<u32> {
        self.edits.iter().map(|edit| edit.step).min()
    }

    /// Carries out a command.
    pub fn obey(&mut self, command: &Command) -> Answer {
        match command {
            Command::Where => self.arrive(self.cursor),
            Command::Step(count) => self.arrive(self.cursor.saturating_add(*count)),
            Command::Back(count) => self.arrive(self.cursor.saturating_sub(*count)),
            Command::Continue => self.arrive(self.next_stop()),
            Command::ReverseContinue => self.arrive(self.last_stop()),
            Command::Go(goal) => self.go(*goal),
            Command::Break(trap) => self.add_break(trap),
            Command::Breaks => Answer::Breaks(self.breaks.clone()),
            Command::Delete(number) => self.delete(*number),
            Command::Print(None) => self.look(|still| Answer::Nodes(Box::new(still.clone()))),
            Command::Print(Some(node)) => self.look(|still| Answer::Node(Box::new(still.clone()), *node)),
            Command::Log(node, from) => self.of_node(*node, |node| Answer::Log(node, *from)),
            Command::Disk(node) => self.of_node(*node, Answer::Disk),
            Command::Net => self.net().map_or_else(Answer::Cannot, Answer::Net),
            Command::Clients => Answer::Clients(pending(self.past())),
            Command::Trace(count) => Answer::Trace(*count),
            Command::Why => self.why(),
            Command::Cause => Answer::Causes(causes(self.past(), self.step_here())),
            Command::Act(act, lasts) => self.act(act, *lasts),
            Command::Message(meddling, place) => self.meddle(*meddling, *place),
            Command::Undo => self.undo(),
            Command::Save(file) => Answer::Save(file.clone(), self.written()),
            Command::Help(verb) => Answer::Help(*verb),
            Command::Quit => Answer::Quit,
        }
    }

    /// The trace up to the current moment.
    fn past(&self) -> &[whitewater_sim::trace::Record] {
        &self.recording.verdict.trace[..self.moment().noted]
    }

    /// The step that the current moment belongs to.
    fn step_here(&self) -> u32 {
        let here = self.recording.records_of(self.cursor);
        self.recording.verdict.trace[here].last().map_or(self.moment().step, |record| record.step)
    }

    fn arrive(&mut self, moment: usize) -> Answer {
        self.cursor = moment.min(self.recording.last());
        Answer::Here(self.reasons())
    }

    fn reasons(&self) -> Vec<Reason> {
        let here = self.cursor;
        let hit = |one: &Break| {
            let hit = one.hits.iter().find(|hit| hit.moment == here)?;
            Some(Reason::Trap(one.number, one.trap.clone(), *hit))
        };
        let mut reasons: Vec<Reason> = self.breaks.iter().filter_map(hit).collect();
        let findings: Vec<&Finding> = self.recording.verdict.failures().collect();
        let shown = self.recording.findings().filter(|(moment, _)| *moment == here);
        reasons.extend(shown.map(|(_, place)| Reason::Finding(Box::new(findings[place].clone()))));
        reasons.extend((here == 0).then_some(Reason::Start));
        reasons.extend((here == self.recording.last()).then_some(Reason::End));
        reasons
    }

    /// Every hit: the number of the breakpoint, and the moment.
    fn hits(&self) -> impl Iterator<Item = (u32, usize)> {
        let traps = self.breaks.iter().flat_map(|one| one.hits.iter().map(|hit| (one.number, hit.moment)));
        let conditions = self.condition_breaks.iter();
        traps.chain(conditions.flat_map(|one| one.moments.iter().map(|moment| (one.number, *moment))))
    }

    /// Every moment at which `continue` stops.
    fn stops(&self) -> impl Iterator<Item = usize> {
        let hits = self.hits().map(|(_, moment)| moment);
        hits.chain(self.recording.findings().map(|(moment, _)| moment))
    }

    fn next_stop(&self) -> usize {
        self.stops().filter(|stop| *stop > self.cursor).min().unwrap_or(self.recording.last())
    }

    fn last_stop(&self) -> usize {
        self.stops().filter(|stop| *stop < self.cursor).max().unwrap_or(0)
    }

    fn go(&mut self, goal: Goal) -> Answer {
        let recording = &self.recording;
        let moment = match goal {
            Goal::Start => 0,
            Goal::End => recording.last(),
            Goal::Step(step) => recording.first(|moment| moment.step >= step),
            Goal::Time(time) => {
                recording.moments.partition_point(|moment| moment.time <= time).saturating_sub(1)
            }
            Goal::Hit(number) => match self.hits().find(|(of, _)| *of == number) {
                Some((_, moment)) => moment,
                None => return Answer::Cannot("the breakpoint is never hit in this run".to_owned()),
            },
            Goal::Violation => match recording.findings().next() {
                Some((moment, _)) => moment,
                None => return Answer::Cannot("this run has no violation".to_owned()),
            },
        };
        self.arrive(moment)
    }

    fn add_break(&mut self, trap: &Trap) -> Answer {
        if self.breaks.iter().any(|one| one.trap == *trap) {
            return Answer::Breaks(self.breaks.iter().filter(|one| one.trap == *trap).cloned().collect());
        }
        match record(self.runner.as_mut(), self.plan.clone(), self.stop_early, &[trap]) {
            Ok((_, _, mut hits)) => {
                self.numbered += 1;
                let hits = hits.pop().unwrap_or_default();
                let one = Break { number: self.numbered, trap: trap.clone(), hits };
                self.breaks.push(one.clone());
                Answer::Breaks(vec![one])
            }
            Err(refusal) => Answer::Cannot(refusal.to_string()),
        }
    }

    fn delete(&mut self, number: Option<u32>) -> Answer {
        let before = self.breaks.len() + self.condition_breaks.len();
        self.breaks.retain(|one| number.is_some_and(|number| one.number != number));
        self.condition_breaks.retain(|one| number.is_some_and(|number| one.number != number));
        match before - self.breaks.len() - self.condition_breaks.len() {
            0 => Answer::Cannot("no such breakpoint; see `breaks`".to_owned()),
            gone => Answer::Deleted(gone),
        }
    }

    fn look(&mut self, show: impl FnOnce(&Still) -> Answer) -> Answer {
        match self.still() {
            Ok(still) => show(still),
            Err(why) => Answer::Cannot(why),
        }
    }

    fn of_node(&mut self, node: NodeId, show: impl FnOnce(Box<NodeStill>) -> Answer) -> Answer {
        self.look(|still| show(Box::new(still.nodes[node.slot()].clone())))
    }

    fn net(&mut self) -> Result<Vec<Airborne>, String> {
        let flights = self.still()?.flights.clone();
        Ok(airborne(self.past(), &flights))
    }

    /// Explains the current run. The answer does not depend on the current moment.
    fn why(&mut self) -> Answer {
        match explain_alone(
            self.runner.as_mut(),
            self.plan.clone(),
            &settings(self.stop_early),
            self.judges_sometimes,
        ) {
            Ok((_, story)) => Answer::Why(story),
            Err(refusal) => Answer::Cannot(refusal.to_string()),
        }
    }

    /// The state of the cluster at the current moment. Runs the plan up to that moment if needed.
    fn still(&mut self) -> Result<&Still, String> {
        let place = self.cursor;
        if self.still.as_ref().is_none_or(|(at, _)| *at != place) {
            let scene = self.moment().scene;
            let run = settings(self.stop_early);
            let seen = (0, None);
            let plan = self.plan.clone();
            let (seen, _) =
                watch(self.runner.as_mut(), plan, &run, None, seen, move |(count, still), shown| {
                    *count += 1;
                    if *count == scene {
                        *still = Some(Still::of(shown));
                    }
                    // The runner may show more scenes of the same instant before the run ends.
                    if *count < scene { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
                })
                .map_err(|refusal| refusal.to_string())?;
            let still = seen.1.ok_or("this system does not expose its state")?;
            self.still = Some((place, still));
        }
        let (_, still) = self.still.as_ref().expect("it was just looked at");
        Ok(still)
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
