//! The timeline: the acts that a scenario lists, each due at a time or when a predicate becomes true.
//!
//! An act with a predicate begins to wait for it when the act before it has been done, or at the start if the scenario
//! says so. An act whose target is a role waits until a node has that role.

use crate::queue::event::Scheduled;
use crate::record::trace::What;
use crate::replica::System;
use crate::world::World;
use crate::world::expectations::span;
use crate::world::faults::Sequel;
use whitewater_check::types::Nanos;
use whitewater_scenario::chance::{Key, Keys, Purpose};
use whitewater_scenario::internal::timeline_actions;
use whitewater_scenario::plan::{Act, Due, Plan, Traffic};
use whitewater_scenario::predicate::{Aspects, Condition};
use whitewater_scenario::scenario::steers;

/// How far an act is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// Its time has not come, or the act before it has not been done.
    Ahead,
    /// It waits for its predicate.
    Armed,
    /// It is due, but no node fits its target yet.
    Waiting,
    /// It has been done.
    Done,
}

/// The state of a plan's timeline.
#[derive(Debug)]
pub(crate) struct Timeline {
    key: Key,
    progress: Vec<Progress>,
    /// The condition that each action waits for.
    triggers: Vec<Option<Condition>>,
    /// Why each admin action could not run when it was last tried.
    obstacles: Vec<Option<&'static str>>,
    /// How many acts wait for something that any step may change.
    restless: usize,
    /// How to undo the acts that stay in force when the cluster settles.
    pub standing: Vec<Sequel>,
}

impl Timeline {
    /// The timeline of a run.
    pub(crate) fn new(plan: &Plan, keys: &Keys) -> Self {
        let key = keys.key(Purpose::Timeline, 0);
        let triggers: Vec<_> = timeline_actions(plan).map(|action| action.trigger()).collect();
        let progress = vec![Progress::Ahead; triggers.len()];
        let obstacles = vec![None; triggers.len()];
        let mut timeline = Self { key, progress, triggers, obstacles, restless: 0, standing: Vec::new() };
        for (number, entry) in plan.actions().enumerate() {
            if number == 0 || matches!(entry.due, Due::Whenever(..)) {
                timeline.arm(number);
            }
        }
        timeline
    }

    /// The acts that are due at a fixed time, with that time.
    pub(crate) fn fixed(&self, plan: &Plan) -> Vec<(u32, Nanos)> {
        let due = |(number, act): (usize, &whitewater_scenario::plan::TimelineAct)| match act.due {
            Due::At(time) => Some((number as u32, time)),
            Due::When(..) | Due::Whenever(..) => None,
        };
        plan.timeline.iter().enumerate().filter_map(due).collect()
    }

    /// The acts that were not done: each with its number, counted from 1, its note, and the reason.
    pub(crate) fn undone(&self, plan: &Plan) -> Vec<String> {
        let undone = (0..plan.timeline.len()).filter(|&place| self.progress[place] != Progress::Done);
        let told = |place: usize| {
            let note = plan.timeline[place].note.as_ref();
            let note = note.map_or_else(String::new, |note| format!(" (\"{}\")", note.replace(steers, " ")));
            format!("timeline action {}{note} never ran: {}", place + 1, self.lacks(plan, place))
        };
        undone.map(told).collect()
    }

    /// Why an act was not done.
    fn lacks(&self, plan: &Plan, place: usize) -> String {
        let is_next = place == 0 || self.progress[place - 1] == Progress::Done;
        let predicate = self.triggers[place].as_ref().map(Condition::to_string).unwrap_or_default();
        match (&plan.timeline[place].due, self.progress[place]) {
            (_, Progress::Waiting) => {
                self.obstacles[place].unwrap_or("no node or message matched its target").to_owned()
            }
            (Due::When(..) | Due::Whenever(..), Progress::Armed) => {
                format!("it was still waiting for `{predicate}` at the end of `run_for`")
            }
            (Due::When(..), _) if !is_next => format!("it was waiting for action {place}"),
            (Due::When(_, after) | Due::Whenever(_, after), _) => {
                format!("it was due {} after `{predicate}`, past the end of `run_for`", span(*after))
            }
            (Due::At(time), _) => format!("it was due at {}, past the end of `run_for`", span(*time)),
        }
    }

    /// Lets an act with a predicate wait for it.
    fn arm(&mut self, number: usize) {
        if self.triggers[number].is_some() {
            self.set(number, Progress::Armed);
        }
    }

    /// Notes that an act has been done. The next one may have waited for that.
    fn done(&mut self, plan: &Plan, number: usize) {
        self.set(number, Progress::Done);
        if plan.timeline.get(number + 1).is_some_and(|act| matches!(act.due, Due::When(..))) {
            self.arm(number + 1);
        }
    }

    fn set(&mut self, number: usize, progress: Progress) {
        let restless = |progress| matches!(progress, Progress::Armed | Progress::Waiting);
        self.restless -= usize::from(restless(self.progress[number]));
        self.restless += usize::from(restless(progress));
        self.progress[number] = progress;
    }
}

impl<S: System> World<S> {
    /// Does an act of the timeline that is due, unless the settle phase has begun.
    pub(crate) fn timeline_act(&mut self, number: u32) {
        if self.settle.is_some() {
            return;
        }
        let number = number as usize;
        let act = self.plan.timeline[number].clone();
        let luck = self.timeline.key.subkey(number as u64);
        let requests = self.request_counts();
        let Some(sequel) = self.perform(&act.act, act.lasts, luck) else {
            self.environment.news = Aspects::ALL;
            self.timeline.obstacles[number] = self.admin_obstacle(&act.act, luck);
            return self.timeline.set(number, Progress::Waiting);
        };
        self.track_completion(number, requests);
        if act.standing {
            self.timeline.standing.push(sequel);
        }
        self.environment.note_cluster(What::Act, number as u64 + 1, 0);
        self.timeline.done(&self.plan, number);
        self.environment.news = Aspects::ALL;
        self.watch();
    }

    /// Schedules the acts whose predicate or target has come true with the last step.
    pub(crate) fn watch_timeline(&mut self) {
        if self.timeline.restless == 0 || self.settle.is_some() {
            return;
        }
        for number in 0..self.plan.timeline.len() {
            match self.timeline.progress[number] {
                Progress::Armed => self.watch_armed(number),
                Progress::Waiting => self.watch_waiting(number),
                Progress::Ahead | Progress::Done => {}
            }
        }
    }

    fn watch_armed(&mut self, number: usize) {
        let Some((_, after)) = self.plan.timeline[number].due.condition() else { return };
        if self.timeline.triggers[number].as_ref().is_some_and(|when| when.holds(&self.view())) {
            self.timeline.set(number, Progress::Ahead);
            self.environment.schedule(after, Scheduled::Act(number as u32));
        }
    }

    fn watch_waiting(&mut self, number: usize) {
        let luck = self.timeline.key.subkey(number as u64);
        let act = &self.plan.timeline[number].act;
        let fits = match act.target() {
            Some(_) if matches!(act, Act::Traffic(Traffic::CutQuorum(_))) => self.can_be_directed(act, luck),
            Some(target) => self.pick(target, luck).is_some() && self.can_be_asked_for(act),
            None => matches!(act, Act::Traffic(_)) && self.can_be_directed(act, luck),
        };
        if fits {
            self.timeline.set(number, Progress::Ahead);
            self.environment.schedule(0, Scheduled::Act(number as u32));
        }
    }
}
