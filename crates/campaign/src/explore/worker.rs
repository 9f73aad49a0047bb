//! The worker threads of an exploration. Each owns a cluster and expands one chunk of states at a
//! time.

use crate::explore::tree::{Branch, Tree};
use crate::explore::{PauseCheck, Violation};
use crate::jobs::batch::RunnerFactory;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::{Bounds, Choice, Explorer, Granularity, ScheduleProgress, Table};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

/// The number of states that a worker takes at a time. Adjacent states share most of their path.
const CHUNK_SIZE: u32 = 512;

/// A range of states of one level to expand.
#[derive(Clone, Debug)]
pub(super) struct Task {
    pub tree: Arc<Tree>,
    pub level: usize,
    pub states: Range<u32>,
    /// The number of chunks that workers have claimed.
    pub chunks_taken: Arc<AtomicU32>,
}

/// The result of expanding one chunk of states.
#[derive(Debug, Default)]
pub(super) struct ChunkResult {
    /// The index of the chunk's first state, used to order the chunks.
    pub first: u32,
    /// States that may be new, with their fingerprints.
    pub successors: Vec<(Branch, u64)>,
    /// The fingerprints of the state projections that were checked and passed.
    pub checked: Vec<u64>,
    /// The states that violate a property.
    pub violations: Vec<(u32, Finding)>,
    /// The number of transitions out of the visited states.
    pub choices: u64,
    /// How many states were visited.
    pub visited: u64,
    /// The protocol milestones that the schedules reached.
    pub reached: ScheduleProgress,
    /// The failure of an external program that ended the chunk, and the length of its schedule.
    pub program_failure: Option<(Violation, usize)>,
}

/// The definition of an exploration: the cluster, the bounds and the system.
#[derive(Clone, Debug)]
pub struct Search {
    /// The cluster. Only the nodes, the system and the disks of this plan are used.
    pub plan: Plan,
    /// How often each kind of event may occur.
    pub bounds: Bounds,
    /// The granularity: what counts as one choice.
    pub grain: Granularity,
    /// The maximum depth, in choices.
    pub most: Option<usize>,
    /// Creates runners for the system under test.
    pub runner: RunnerFactory,
}

impl Search {
    pub(super) fn new_runner(&self, exemptions: &Exemptions) -> Box<dyn Runner> {
        let mut runner = (self.runner)();
        runner.exempt(&exemptions.strict());
        runner
    }

    /// Calls a closure with a new explorer of this cluster.
    ///
    /// # Errors
    ///
    /// If the system cannot run this cluster or does not support exploration.
    pub(super) fn with_explorer<T>(
        &self,
        exemptions: &Exemptions,
        f: impl FnOnce(&mut dyn Explorer) -> T,
    ) -> Result<T, Unsupported> {
        let runner = self.new_runner(exemptions);
        let explorer = runner.explorer(&self.plan, self.bounds, self.grain)?;
        let name = &self.plan.system.name;
        let mut explorer =
            explorer.ok_or_else(|| Unsupported(format!("{name} does not support `explore`")))?;
        Ok(f(explorer.as_mut()))
    }
}

/// Claims and expands chunks of a task until none is left.
pub(super) fn process_task(
    explorer: &mut dyn Explorer,
    path: &mut Vec<u32>,
    task: &Task,
    should_pause: PauseCheck<'_>,
) -> Result<Vec<ChunkResult>, Unsupported> {
    let mut chunks = Vec::new();
    loop {
        let first = task.states.start + CHUNK_SIZE * task.chunks_taken.fetch_add(1, Ordering::Relaxed);
        if first >= task.states.end {
            return Ok(chunks);
        }
        let states = first..task.states.end.min(first + CHUNK_SIZE);
        let mut chunk = ChunkResult { first, ..ChunkResult::default() };
        if let Err(error) = expand_chunk(explorer, path, task, states.clone(), should_pause, &mut chunk) {
            let (finding, plan, length) = explorer.program_failure().ok_or(error)?;
            chunk.program_failure = Some((Violation { finding, plan }, length));
        }
        let is_cut_short = chunk.program_failure.is_some() || chunk.visited < states.len() as u64;
        chunks.push(chunk);
        if is_cut_short {
            // Later chunks would be dropped, so stop all workers from claiming them.
            task.chunks_taken.fetch_max(task.states.len() as u32 / CHUNK_SIZE + 1, Ordering::Relaxed);
        }
    }
}

fn expand_chunk(
    explorer: &mut dyn Explorer,
    current_path: &mut Vec<u32>,
    task: &Task,
    states: Range<u32>,
    should_pause: PauseCheck<'_>,
    chunk: &mut ChunkResult,
) -> Result<(), Unsupported> {
    let Task { tree, level, .. } = task;
    let (mut checked, mut path) = (Table::<()>::default(), Vec::new());
    for index in states {
        if chunk.visited > 0 && should_pause() {
            break;
        }
        chunk.visited += 1;
        tree.path(*level, index, &mut path);
        let shared_prefix = current_path.iter().zip(&path).take_while(|(a, b)| a == b).count();
        let choices: Vec<Choice> =
            (shared_prefix..*level).map(|level| tree.levels[level][path[level] as usize].choice).collect();
        explorer.go(shared_prefix, &choices);
        std::mem::swap(current_path, &mut path);
        let check_key = explorer.judged_by();
        let is_discovered = tree.contains(explorer.fingerprint());
        if !is_discovered || !tree.is_checked(check_key) && !checked.contains_key(&check_key) {
            let finding = explorer.judge()?;
            chunk.reached.merge(explorer.reached().unwrap_or_default());
            if let Some(finding) = finding {
                chunk.violations.push((index, finding));
                continue;
            }
            if !is_discovered {
                let message = "replaying the same events led to a different cluster state: the system \
                           has changed, is not deterministic, or has fingerprints that omit some state";
                return Err(Unsupported(message.to_owned()));
            }
            checked.insert(check_key, ());
            chunk.checked.push(check_key);
        }
        let ChunkResult { successors, choices, .. } = chunk;
        explorer.look_ahead(&mut |choice, fingerprint| {
            *choices += 1;
            if !tree.contains(fingerprint) {
                successors.push((Branch { parent: index, choice }, fingerprint));
            }
        })?;
    }
    Ok(())
}
