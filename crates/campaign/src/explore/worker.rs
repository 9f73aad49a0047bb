//! The worker threads of a state-space search. Each worker owns a simulated cluster and computes the
//! successors of one chunk of states at a time.

use crate::explore::tree::{ParentEdge, StateTree};
use crate::explore::{PauseCheck, Violation};
use crate::jobs::batch::RunnerFactory;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::{Bounds, Choice, Explorer, FingerprintMap, Granularity, ScheduleProgress};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

/// The number of states that a worker claims at a time. Adjacent states share most of their path from
/// the initial state, so a worker replays little to move between them.
const STATES_PER_CHUNK: u32 = 512;

/// A range of states at one search depth, whose successors the workers must compute.
#[derive(Clone, Debug)]
pub(super) struct ExpansionTask {
    pub tree: Arc<StateTree>,
    pub level: usize,
    pub state_range: Range<u32>,
    /// The number of chunks that workers have claimed so far. The range of states is split into chunks
    /// of `STATES_PER_CHUNK`.
    pub claimed_chunk_count: Arc<AtomicU32>,
}

/// The result of expanding one chunk of states.
#[derive(Debug, Default)]
pub(super) struct ChunkResult {
    /// The index of the chunk's first state, used to order the chunks.
    pub first_state_index: u32,
    /// The successor states that were not yet in the state tree, with their fingerprints. May contain
    /// duplicates.
    pub successors: Vec<(ParentEdge, u64)>,
    /// For each state that passed the safety check, a hash of the data that the check read. Other
    /// states with the same hash need not be checked again.
    pub safety_checked_hashes: Vec<u64>,
    /// The index and the violation of each state that violates a property.
    pub violations: Vec<(u32, Finding)>,
    /// The number of transitions out of the visited states.
    pub transition_count: u64,
    /// How many states were visited.
    pub visited_count: u64,
    /// How far Raft got in these schedules: elections, commits and acknowledged requests.
    pub milestones: ScheduleProgress,
    /// Set if the external program under test failed while this chunk was expanded: the violation, and
    /// the length of the schedule that led to it.
    pub program_failure: Option<(Violation, usize)>,
}

/// The definition of an exploration: the cluster, the bounds and the system.
#[derive(Clone, Debug)]
pub struct Search {
    /// The plan that describes the cluster. Only its nodes, system and disks are used.
    pub plan: Plan,
    /// The maximum number of times that each kind of event, such as a timeout, may occur in a schedule.
    pub bounds: Bounds,
    /// The granularity of the search: how much of the execution counts as one scheduling choice.
    pub grain: Granularity,
    /// The maximum search depth, as a number of scheduling choices.
    pub most: Option<usize>,
    /// Creates runners for the system under test.
    pub runner: RunnerFactory,
}

impl Search {
    pub(super) fn new_runner(&self, exemptions: &Exemptions) -> Box<dyn Runner> {
        let mut runner = (self.runner)();
        runner.exempt(&exemptions.without_known_failures());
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
        use_explorer: impl FnOnce(&mut dyn Explorer) -> T,
    ) -> Result<T, Unsupported> {
        let runner = self.new_runner(exemptions);
        let explorer = runner.explorer(&self.plan, self.bounds, self.grain)?;
        let system_name = &self.plan.system.name;
        let mut explorer =
            explorer.ok_or_else(|| Unsupported(format!("{system_name} does not support `explore`")))?;
        Ok(use_explorer(explorer.as_mut()))
    }
}

/// Repeatedly claims a chunk of the task's states and expands it, until no chunk is left.
pub(super) fn expand_claimed_chunks(
    explorer: &mut dyn Explorer,
    current_path: &mut Vec<u32>,
    task: &ExpansionTask,
    should_pause: PauseCheck<'_>,
) -> Result<Vec<ChunkResult>, Unsupported> {
    let mut chunks = Vec::new();
    loop {
        let first_state_index = task.state_range.start
            + STATES_PER_CHUNK * task.claimed_chunk_count.fetch_add(1, Ordering::Relaxed);
        if first_state_index >= task.state_range.end {
            return Ok(chunks);
        }
        let state_range = first_state_index..task.state_range.end.min(first_state_index + STATES_PER_CHUNK);
        let mut chunk = ChunkResult { first_state_index, ..ChunkResult::default() };
        if let Err(error) =
            expand_chunk(explorer, current_path, task, state_range.clone(), should_pause, &mut chunk)
        {
            let (violation, plan, schedule_len) = explorer.program_failure().ok_or(error)?;
            chunk.program_failure = Some((Violation { finding: violation, plan }, schedule_len));
        }
        let is_incomplete = chunk.program_failure.is_some() || chunk.visited_count < state_range.len() as u64;
        chunks.push(chunk);
        if is_incomplete {
            // This chunk of states is incomplete, so the coordinating thread will discard all later
            // chunks. Mark those as claimed, so that the other workers do not expand them.
            task.claimed_chunk_count
                .fetch_max(task.state_range.len() as u32 / STATES_PER_CHUNK + 1, Ordering::Relaxed);
        }
    }
}

fn expand_chunk(
    explorer: &mut dyn Explorer,
    current_path: &mut Vec<u32>,
    task: &ExpansionTask,
    state_range: Range<u32>,
    should_pause: PauseCheck<'_>,
    chunk: &mut ChunkResult,
) -> Result<(), Unsupported> {
    let ExpansionTask { tree, level, .. } = task;
    let (mut safe_hashes_in_chunk, mut target_path) = (FingerprintMap::<()>::default(), Vec::new());
    for state_index in state_range {
        if chunk.visited_count > 0 && should_pause() {
            break;
        }
        chunk.visited_count += 1;
        tree.write_path_to(*level, state_index, &mut target_path);
        let shared_prefix_len = current_path.iter().zip(&target_path).take_while(|(a, b)| a == b).count();
        let choices: Vec<Choice> = (shared_prefix_len..*level)
            .map(|level| tree.levels[level][target_path[level] as usize].choice)
            .collect();
        explorer.go(shared_prefix_len, &choices);
        std::mem::swap(current_path, &mut target_path);
        let safety_inputs_hash = explorer.judged_by();
        let is_discovered = tree.contains(explorer.fingerprint());
        if !is_discovered
            || !tree.is_safety_checked(safety_inputs_hash)
                && !safe_hashes_in_chunk.contains_key(&safety_inputs_hash)
        {
            let violation = explorer.judge()?;
            chunk.milestones.merge(explorer.reached().unwrap_or_default());
            if let Some(violation) = violation {
                chunk.violations.push((state_index, violation));
                continue;
            }
            if !is_discovered {
                let message = "replaying the same events led to a different cluster state: the system \
                           has changed, is not deterministic, or has fingerprints that omit some state";
                return Err(Unsupported(message.to_owned()));
            }
            safe_hashes_in_chunk.insert(safety_inputs_hash, ());
            chunk.safety_checked_hashes.push(safety_inputs_hash);
        }
        let ChunkResult { successors, transition_count, .. } = chunk;
        explorer.look_ahead(&mut |choice, fingerprint| {
            *transition_count += 1;
            if !tree.contains(fingerprint) {
                successors.push((ParentEdge { parent: state_index, choice }, fingerprint));
            }
        })?;
    }
    Ok(())
}
