//! The breadth-first search: distributes states to the workers and merges their results into the
//! tree.

use crate::explore::tree::StateTree;
use crate::explore::worker::{ChunkResult, ExpansionTask, expand_claimed_chunks};
use crate::explore::{
    EndReason, ExploreResult, Limits, PauseCheck, ProgressCallback, Search, SearchCheckpoint, Violation,
};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Action, Plan};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;

/// The number of states that the workers expand before their results are merged into the state tree.
const STATES_PER_BATCH: usize = 1 << 16;

/// Searches from a checkpoint until the search ends or is stopped. Returns the result and the final
/// checkpoint.
pub(super) fn search_breadth_first(
    search: &Search,
    exemptions: &Exemptions,
    limits: Limits,
    (resume_from, allows_duplicates): (SearchCheckpoint, bool),
    should_pause: PauseCheck<'_>,
    on_progress: ProgressCallback<'_>,
) -> Result<(ExploreResult, SearchCheckpoint), Unsupported> {
    thread::scope(|scope| {
        let (mut workers, mut threads) = (Vec::new(), Vec::new());
        for _ in 0..limits.threads.max(1) {
            let ((task_sender, task_receiver), (result_sender, result_receiver)) = (channel(), channel());
            workers.push(WorkerHandle { task_sender, result_receiver });
            threads.push(
                scope.spawn(move || {
                    run_worker(search, exemptions, should_pause, &task_receiver, &result_sender)
                }),
            );
        }
        let mut bfs = BreadthFirstSearch {
            search,
            exemptions,
            limits,
            workers,
            explore_result: result_from_checkpoint(&resume_from, allows_duplicates),
            checkpoint: resume_from,
        };
        let result = bfs.visit_all_levels(on_progress);
        let BreadthFirstSearch { workers, explore_result, checkpoint, .. } = bfs;
        drop(workers);
        for thread in threads {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        }
        result?;
        Ok((explore_result, checkpoint))
    })
}

/// Reconstructs the statistics of the search so far from a checkpoint.
fn result_from_checkpoint(resume_from: &SearchCheckpoint, allows_duplicates: bool) -> ExploreResult {
    let level_sizes =
        (0..=resume_from.tree.levels.len()).map(|level| resume_from.tree.level_size(level) as u64);
    ExploreResult {
        end: EndReason::Complete,
        states: resume_from.tree.state_count(),
        levels: level_sizes.collect(),
        visited: resume_from.expanded_state_count,
        steps: resume_from.transition_count,
        repeats: allows_duplicates,
        violations: Vec::new(),
    }
}

/// Runs a worker thread: expands the states of each task it receives, until the channel closes.
fn run_worker(
    search: &Search,
    exemptions: &Exemptions,
    should_pause: PauseCheck<'_>,
    task_receiver: &Receiver<ExpansionTask>,
    result_sender: &Sender<Result<Vec<ChunkResult>, Unsupported>>,
) -> Result<(), Unsupported> {
    search.with_explorer(exemptions, |explorer| {
        let mut path = Vec::new();
        for task in task_receiver {
            let result = expand_claimed_chunks(explorer, &mut path, &task, should_pause);
            // Release the task's reference to the state tree before replying. The coordinator needs
            // exclusive access to the tree to merge the results.
            drop(task);
            if result_sender.send(result).is_err() {
                return;
            }
        }
    })
}

/// The coordinator's channels to and from one worker thread.
struct WorkerHandle {
    task_sender: Sender<ExpansionTask>,
    result_receiver: Receiver<Result<Vec<ChunkResult>, Unsupported>>,
}

/// Has all workers compute the successors of the task's states. Returns the results in state order.
fn expand_states(workers: &[WorkerHandle], task: &ExpansionTask) -> Result<Vec<ChunkResult>, Unsupported> {
    workers.iter().for_each(|worker| _ = worker.task_sender.send(task.clone()));
    let mut chunk_results = Vec::new();
    for worker in workers {
        // A panicked worker ends the search. Its panic is propagated when the thread is joined.
        let result = worker
            .result_receiver
            .recv()
            .unwrap_or_else(|_| Err(Unsupported("a worker thread exited unexpectedly".to_owned())));
        chunk_results.extend(result?);
    }
    chunk_results.sort_by_key(|chunk| chunk.first_state_index);
    Ok(chunk_results)
}

/// An exploration in progress.
struct BreadthFirstSearch<'a> {
    search: &'a Search,
    exemptions: &'a Exemptions,
    limits: Limits,
    workers: Vec<WorkerHandle>,
    explore_result: ExploreResult,
    checkpoint: SearchCheckpoint,
}

impl BreadthFirstSearch<'_> {
    /// Visits level after level until no state is left, a property is violated, or a limit is reached.
    fn visit_all_levels(&mut self, on_progress: ProgressCallback<'_>) -> Result<(), Unsupported> {
        loop {
            let level = self.checkpoint.tree.levels.len();
            let violations = self.visit_level(level, on_progress)?;
            if !violations.is_empty() {
                self.explore_result.end = EndReason::Violated;
                self.explore_result.violations = first_violation_per_property(
                    self.search,
                    self.exemptions,
                    &self.checkpoint.tree,
                    level,
                    violations,
                )?;
                return Ok(());
            }
            if self.explore_result.end != EndReason::Complete || self.checkpoint.next_level.is_empty() {
                return Ok(());
            }
            if self.search.most.is_some_and(|max_depth| level >= max_depth) {
                self.explore_result.end = EndReason::Longest;
                return Ok(());
            }
            let next_level = std::mem::take(&mut self.checkpoint.next_level);
            self.explore_result.levels.push(next_level.len() as u64);
            (self.explore_result.visited, self.checkpoint.expanded_state_count) = (0, 0);
            tree_mut(&mut self.checkpoint.tree).levels.push(next_level);
        }
    }

    /// Expands the remaining states at one depth of the search. Returns the index and the violation of
    /// each state that violates a property.
    fn visit_level(
        &mut self,
        level: usize,
        on_progress: ProgressCallback<'_>,
    ) -> Result<Vec<(u32, Finding)>, Unsupported> {
        let Self { limits, workers, explore_result, checkpoint, .. } = self;
        let (level_size, mut violations) = (checkpoint.tree.level_size(level), Vec::new());
        while (checkpoint.expanded_state_count as usize) < level_size {
            let state_range = checkpoint.expanded_state_count as u32
                ..level_size.min(checkpoint.expanded_state_count as usize + STATES_PER_BATCH) as u32;
            let task = ExpansionTask {
                tree: Arc::clone(&checkpoint.tree),
                level,
                state_range,
                claimed_chunk_count: Arc::default(),
            };
            let chunk_results = expand_states(workers, &task)?;
            drop(task);
            let tree = tree_mut(&mut checkpoint.tree);
            let mut program_failure = None;
            for chunk in chunk_results {
                // Workers expand states in chunks. Discard the results of every chunk after an
                // unfinished one, so that states are merged in order and without gaps.
                let is_discarded = u64::from(chunk.first_state_index) != checkpoint.expanded_state_count
                    || program_failure.is_some();
                program_failure = program_failure.or(chunk.program_failure);
                if is_discarded {
                    continue;
                }
                checkpoint.expanded_state_count += chunk.visited_count;
                checkpoint.milestones.merge(chunk.milestones);
                checkpoint.transition_count += chunk.transition_count;
                tree.mark_safety_checked(chunk.safety_checked_hashes);
                let new_states =
                    chunk.successors.into_iter().filter(|(_, fingerprint)| tree.insert(*fingerprint));
                checkpoint.next_level.extend(new_states.map(|(edge, _)| edge));
                violations.extend(chunk.violations);
            }
            (explore_result.visited, explore_result.states, explore_result.steps) =
                (checkpoint.expanded_state_count, tree.state_count(), checkpoint.transition_count);
            if let Some((violation, schedule_len)) = program_failure {
                // If the external program under test failed during a transition out of a state at this
                // depth, the failing schedule is one transition longer than this depth. Report that
                // deeper level of the search as having one state.
                explore_result.levels.extend((schedule_len > level && violations.is_empty()).then_some(1));
                (explore_result.end, explore_result.violations) = (EndReason::Violated, vec![violation]);
                break;
            }
            let exceeds_memory_limit =
                tree.peak_memory_bytes(checkpoint.next_level.len() + 4 * STATES_PER_BATCH) > limits.memory;
            // A checkpoint cannot store violations, so offer none to the callback once a violation
            // has been found.
            if exceeds_memory_limit
                || !on_progress(explore_result, violations.is_empty().then_some(checkpoint))
            {
                explore_result.end =
                    if exceeds_memory_limit { EndReason::Memory } else { EndReason::Stopped };
                break;
            }
        }
        Ok(violations)
    }
}

/// Returns mutable access to the shared state tree. Panics if a worker still holds a reference to it.
fn tree_mut(tree: &mut Arc<StateTree>) -> &mut StateTree {
    Arc::get_mut(tree).expect("no thread has a task")
}

/// For each violated property, returns the first violation found and the schedule that leads to it.
fn first_violation_per_property(
    search: &Search,
    exemptions: &Exemptions,
    tree: &StateTree,
    level: usize,
    violations: Vec<(u32, Finding)>,
) -> Result<Vec<Violation>, Unsupported> {
    let mut first_per_property: Vec<(u32, Finding)> = Vec::new();
    for (state_index, violation) in violations {
        let has_violation_of = |property: Property| {
            first_per_property.iter().any(|(_, earlier_violation)| earlier_violation.property == property)
        };
        if !has_violation_of(violation.property) {
            first_per_property.push((state_index, violation));
        }
    }
    let mut shortest_violations: Vec<Violation> = search.with_explorer(exemptions, |explorer| {
        let mut path = Vec::new();
        let mut to_violation = |(state_index, violation)| {
            tree.write_path_to(level, state_index, &mut path);
            let choices: Vec<_> = tree
                .levels
                .iter()
                .zip(&path)
                .map(|(level_edges, state_index)| level_edges[*state_index as usize].choice)
                .collect();
            explorer.go(0, &choices);
            Violation { finding: violation, plan: explorer.scenario() }
        };
        first_per_property.into_iter().map(&mut to_violation).collect()
    })?;
    shortest_violations
        .iter_mut()
        .for_each(|violation| remove_unneeded_clock_jumps(search, exemptions, violation));
    Ok(shortest_violations)
}

/// Removes all clock jumps from a violating schedule, if the schedule still violates the same property
/// without the jumps.
fn remove_unneeded_clock_jumps(
    search: &Search,
    exemptions: &Exemptions,
    Violation { finding: violation, plan }: &mut Violation,
) {
    let timeline =
        plan.timeline.iter().filter(|timeline_entry| !matches!(timeline_entry.action, Action::Jump(..)));
    let plan_without_jumps = Plan { timeline: timeline.cloned().collect(), ..plan.clone() };
    let verdict = search.new_runner(exemptions).run(plan_without_jumps.clone(), &Settings::default());
    if verdict.is_ok_and(|verdict| verdict.failure_of(violation.property).is_some()) {
        *plan = plan_without_jumps;
    }
}
