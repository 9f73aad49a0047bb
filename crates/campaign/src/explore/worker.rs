//! The threads of an exploration. Each has a cluster of its own and takes a few states at a time.

use crate::explore::tree::{Branch, Tree};
use crate::explore::{Pause, Violation};
use crate::jobs::batch::MakeRunner;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::{Bounds, Choice, Explorer, Grain, Reached, Table};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

/// How many states a thread takes at a time. Neighbours have most of their way in common.
const PIECE: u32 = 512;

/// States of one level to look at.
#[derive(Clone, Debug)]
pub(super) struct Task {
    pub tree: Arc<Tree>,
    pub level: usize,
    pub states: Range<u32>,
    /// How many pieces were taken.
    pub taken: Arc<AtomicU32>,
}

/// What a thread has found in one piece.
#[derive(Debug, Default)]
pub(super) struct Piece {
    /// The number of its first state, by which pieces are put in order.
    pub first: u32,
    /// States that may be new, with their fingerprints.
    pub found: Vec<(Branch, u64)>,
    /// Parts of states that were judged and hold.
    pub judged: Vec<u64>,
    /// The states in which something is violated.
    pub violated: Vec<(u32, Finding)>,
    /// How many choices there were.
    pub choices: u64,
    /// How many states were visited.
    pub visited: u64,
    /// How far the schedules have got.
    pub reached: Reached,
    /// The failure of an external program that ended the piece, and the length of its schedule.
    pub program_failure: Option<(Violation, usize)>,
}

/// What an exploration is about.
#[derive(Clone, Debug)]
pub struct Search {
    /// The cluster: the nodes, the system and the disks of this plan count.
    pub plan: Plan,
    /// How often things may happen.
    pub bounds: Bounds,
    /// What counts as one choice.
    pub grain: Grain,
    /// The largest number of choices.
    pub most: Option<usize>,
    /// Makes runners of the system.
    pub runner: MakeRunner,
}

impl Search {
    pub(super) fn new_runner(&self, exemptions: &Exemptions) -> Box<dyn Runner> {
        let mut runner = (self.runner)();
        runner.exempt(&exemptions.strict());
        runner
    }

    /// Lets `work` use an explorer of this cluster.
    ///
    /// # Errors
    ///
    /// If the system cannot run it.
    pub(super) fn with_explorer<T>(
        &self,
        exemptions: &Exemptions,
        work: impl FnOnce(&mut dyn Explorer) -> T,
    ) -> Result<T, Unsupported> {
        let runner = self.new_runner(exemptions);
        let explorer = runner.explorer(&self.plan, self.bounds, self.grain)?;
        let name = &self.plan.system.name;
        let mut explorer =
            explorer.ok_or_else(|| Unsupported(format!("{name} does not support `explore`")))?;
        Ok(work(explorer.as_mut()))
    }
}

/// Looks at the states of a task, piece by piece, until none is left.
pub(super) fn work(
    explorer: &mut dyn Explorer,
    way: &mut Vec<u32>,
    task: &Task,
    pause: Pause<'_>,
) -> Result<Vec<Piece>, Unsupported> {
    let mut pieces = Vec::new();
    loop {
        let first = task.states.start + PIECE * task.taken.fetch_add(1, Ordering::Relaxed);
        if first >= task.states.end {
            return Ok(pieces);
        }
        let states = first..task.states.end.min(first + PIECE);
        let mut piece = Piece { first, ..Piece::default() };
        if let Err(refusal) = look_at(explorer, way, task, states.clone(), pause, &mut piece) {
            let (finding, plan, length) = explorer.program_failure().ok_or(refusal)?;
            piece.program_failure = Some((Violation { finding, plan }, length));
        }
        let is_cut_short = piece.program_failure.is_some() || piece.visited < states.len() as u64;
        pieces.push(piece);
        if is_cut_short {
            // Later pieces would be dropped, so no thread needs to take them.
            task.taken.fetch_max(task.states.len() as u32 / PIECE + 1, Ordering::Relaxed);
        }
    }
}

fn look_at(
    explorer: &mut dyn Explorer,
    here: &mut Vec<u32>,
    task: &Task,
    states: Range<u32>,
    pause: Pause<'_>,
    piece: &mut Piece,
) -> Result<(), Unsupported> {
    let Task { tree, level, .. } = task;
    let (mut judged, mut way) = (Table::<()>::default(), Vec::new());
    for number in states {
        if piece.visited > 0 && pause() {
            break;
        }
        piece.visited += 1;
        tree.way(*level, number, &mut way);
        let kept = here.iter().zip(&way).take_while(|(a, b)| a == b).count();
        let choices: Vec<Choice> =
            (kept..*level).map(|level| tree.levels[level][way[level] as usize].choice).collect();
        explorer.go(kept, &choices);
        std::mem::swap(here, &mut way);
        let print = explorer.judged_by();
        let is_expected = tree.has_seen(explorer.fingerprint());
        if !is_expected || !tree.has_judged(print) && !judged.contains_key(&print) {
            let finding = explorer.judge()?;
            piece.reached.merge(explorer.reached().unwrap_or_default());
            if let Some(finding) = finding {
                piece.violated.push((number, finding));
                continue;
            }
            if !is_expected {
                let why = "replaying the same events led to a different cluster state: the system \
                           has changed, is not deterministic, or has fingerprints that omit some state";
                return Err(Unsupported(why.to_owned()));
            }
            judged.insert(print, ());
            piece.judged.push(print);
        }
        let Piece { found, choices, .. } = piece;
        explorer.look_ahead(&mut |choice, print| {
            *choices += 1;
            if !tree.has_seen(print) {
                found.push((Branch { parent: number, choice }, print));
            }
        })?;
    }
    Ok(())
}
