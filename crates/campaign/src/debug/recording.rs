//! Records a whole run: every moment at which the debugger can stop, and the moments at which breaks apply.
//!
//! A moment is the end of a step, or an act on the cluster. One pass over the run finds all of them, so the debugger
//! can then go to any moment with a look into a table.

use crate::debug::breakpoints::{Before, Hit, Trap};
use crate::recording::node_log::LogReader;
use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::Scene;
use whitewater_sim::trace::{Keep, NodeLog, Record, What};
use whitewater_sim::verdict::Verdict;

/// The end of a step, or an act on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// The number of steps so far.
    pub step: u32,
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The number of records in the trace so far.
    pub noted: usize,
    /// The number of the scene that shows this moment, counted from 1. 0 if the runner showed no scene.
    pub(crate) scene: usize,
}

/// A whole run.
#[derive(Clone, Debug)]
pub struct Recording {
    /// The moments at which the debugger can stop, in order. There is at least one.
    pub moments: Vec<Moment>,
    /// The verdict, with its trace and its ladder of digests.
    pub verdict: Verdict,
}

/// The settings of a run that is recorded.
pub(crate) fn settings(stop_early: bool) -> Settings {
    Settings { keep: Keep::All, ladder: true, stop_early, ..Settings::default() }
}

/// Records the run of a plan, the nodes' log lines, and the moments at which each trap applies.
pub(crate) fn record(
    runner: &mut dyn Runner,
    plan: Plan,
    stop_early: bool,
    traps: &[&Trap],
) -> Result<(Recording, NodeLog, Vec<Vec<Hit>>), Unsupported> {
    let waits: Vec<Before> = traps.iter().map(|trap| Before::new((*trap).clone())).collect();
    let (seen, log) = ((Vec::new(), waits), Rc::default());
    let (seen, verdict) =
        watch(runner, plan, &settings(stop_early), Some(&log), seen, |(scenes, waits), scene| {
            let (step, time, noted) = (scene.step(), scene.time(), scene.noted());
            scenes.push(Moment { step, time, noted, scene: scenes.len() + 1 });
            waits.iter_mut().for_each(|wait| wait.look(scene, scenes.len()));
            ControlFlow::Continue(())
        })?;
    let (scenes, waits) = seen;
    let recording = Recording { moments: moments(&scenes, &verdict), verdict };
    let hits = waits.into_iter().map(|wait| recording.placed(wait.into_hits())).collect();
    Ok((recording, log.take(), hits))
}

/// The numbers of the scenes in which a condition becomes true.
pub(crate) fn rising_edges(
    runner: &mut dyn Runner,
    plan: Plan,
    stop_early: bool,
    condition: Condition,
) -> Result<Vec<usize>, Unsupported> {
    let (mut number, mut held) = (0, false);
    let (edges, _) = watch(runner, plan, &settings(stop_early), None, Vec::new(), move |edges, scene| {
        let holds = scene.satisfies(&condition);
        number += 1;
        edges.extend((holds && !held).then_some(number));
        held = holds;
        ControlFlow::Continue(())
    })?;
    Ok(edges)
}

/// Runs a plan, calls `look` with every scene, and returns what `look` collected in `seen`.
pub(crate) fn watch<T: 'static>(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    log: Option<&Rc<Cell<NodeLog>>>,
    seen: T,
    mut look: impl FnMut(&mut T, &dyn Scene) -> ControlFlow<()> + 'static,
) -> Result<(T, Verdict), Unsupported> {
    let seen = Rc::new(RefCell::new(seen));
    let shared = Rc::clone(&seen);
    let sees = move |scene: &dyn Scene| look(&mut shared.borrow_mut(), scene);
    let verdict = runner.watched(plan, settings, Box::new(LogReader { sees, log: log.cloned() }))?;
    let seen = Rc::into_inner(seen).expect("a spectator goes when its run is over");
    Ok((seen.into_inner(), verdict))
}

/// Turns scenes into moments. A scene that only adds records of acts at the same instant replaces the moment before it.
/// If the trace goes on after the last scene, because the system panicked, the end of the trace is a moment, too.
fn moments(scenes: &[Moment], verdict: &Verdict) -> Vec<Moment> {
    let mut moments: Vec<Moment> = Vec::new();
    for scene in scenes {
        let adds_nothing = |last: &&mut Moment| {
            let fresh: &[Record] = &verdict.trace[last.noted..scene.noted];
            last.time == scene.time && fresh.iter().all(|record| record.what == What::Act)
        };
        match moments.last_mut().filter(adds_nothing) {
            Some(last) => *last = *scene,
            None => moments.push(*scene),
        }
    }
    let noted = verdict.trace.len();
    if moments.last().is_none_or(|last| last.noted < noted) {
        let (step, time) = (verdict.steps, verdict.time);
        moments.push(Moment { step, time, noted, scene: scenes.len() });
    }
    moments
}

impl Recording {
    /// The positions in the trace of the records that belong to this moment.
    #[must_use]
    pub fn records_of(&self, moment: usize) -> std::ops::Range<usize> {
        let begin = moment.checked_sub(1).map_or(0, |before| self.moments[before].noted);
        begin..self.moments[moment].noted
    }

    /// The index of the last moment.
    #[must_use]
    pub fn last(&self) -> usize {
        self.moments.len() - 1
    }

    /// The first moment for which `reached` returns true, or else the last moment. `reached` must stay true once it is
    /// true.
    pub(crate) fn first(&self, reached: impl Fn(&Moment) -> bool) -> usize {
        self.moments.partition_point(|moment| !reached(moment)).min(self.last())
    }

    /// The moments at which findings appear, each with the index of its finding.
    pub(crate) fn findings(&self) -> impl Iterator<Item = (usize, usize)> {
        self.verdict.failures().enumerate().map(|(place, finding)| {
            let at = finding.at;
            (self.first(|moment| moment.step >= at.step && moment.time >= at.time), place)
        })
    }

    /// Replaces the number of the scene in each hit by the index of its moment.
    fn placed(&self, hits: Vec<Hit>) -> Vec<Hit> {
        let placed = |hit: Hit| Hit { moment: self.first(|moment| moment.scene >= hit.moment), ..hit };
        hits.into_iter().map(placed).collect()
    }
}
