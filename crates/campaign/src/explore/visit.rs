//! The breadth-first search: distributes states to the workers and merges their results into the
//! tree.

use crate::explore::tree::Tree;
use crate::explore::worker::{ChunkResult, Task, process_task};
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

/// The number of states expanded before the results are merged into the tree.
const STATES_PER_ROUND: usize = 1 << 16;

/// Searches from a checkpoint until the search ends or is stopped. Returns the result and the final
/// checkpoint.
pub(super) fn search_breadth_first(
    search: &Search,
    exemptions: &Exemptions,
    limits: Limits,
    (resume_from, repeats_messages): (SearchCheckpoint, bool),
    should_pause: PauseCheck<'_>,
    on_progress: ProgressCallback<'_>,
) -> Result<(ExploreResult, SearchCheckpoint), Unsupported> {
    thread::scope(|scope| {
        let (mut workers, mut threads) = (Vec::new(), Vec::new());
        for _ in 0..limits.threads.max(1) {
            let ((tasks, task_receiver), (results, chunks)) = (channel(), channel());
            workers.push(WorkerHandle { tasks, chunks });
            threads.push(
                scope.spawn(move || run_worker(search, exemptions, should_pause, &task_receiver, &results)),
            );
        }
        let mut bfs = BreadthFirstSearch {
            search,
            exemptions,
            limits,
            workers,
            explored: initial_result(&resume_from, repeats_messages),
            checkpoint: resume_from,
        };
        let result = bfs.visit_all_levels(on_progress);
        let BreadthFirstSearch { workers, explored, checkpoint, .. } = bfs;
        drop(workers);
        for thread in threads {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        }
        result?;
        Ok((explored, checkpoint))
    })
}

/// The result so far, reconstructed from a checkpoint.
fn initial_result(resume_from: &SearchCheckpoint, repeats_messages: bool) -> ExploreResult {
    let widths = (0..=resume_from.tree.levels.len()).map(|level| resume_from.tree.width(level) as u64);
    ExploreResult {
        end: EndReason::Complete,
        states: resume_from.tree.state_count(),
        levels: widths.collect(),
        visited: resume_from.visited,
        steps: resume_from.steps,
        repeats: repeats_messages,
        violations: Vec::new(),
    }
}

/// The loop of a worker thread: processes tasks until the channel closes.
fn run_worker(
    search: &Search,
    exemptions: &Exemptions,
    should_pause: PauseCheck<'_>,
    tasks: &Receiver<Task>,
    results: &Sender<Result<Vec<ChunkResult>, Unsupported>>,
) -> Result<(), Unsupported> {
    search.with_explorer(exemptions, |explorer| {
        let mut path = Vec::new();
        for task in tasks {
            let result = process_task(explorer, &mut path, &task, should_pause);
            // The tree can be changed only when no thread holds it.
            drop(task);
            if results.send(result).is_err() {
                return;
            }
        }
    })
}

/// The coordinator's channels to and from one worker thread.
struct WorkerHandle {
    tasks: Sender<Task>,
    chunks: Receiver<Result<Vec<ChunkResult>, Unsupported>>,
}

/// Expands a task's states on all workers. Returns the results in state order.
fn expand_states(workers: &[WorkerHandle], task: &Task) -> Result<Vec<ChunkResult>, Unsupported> {
    workers.iter().for_each(|worker| _ = worker.tasks.send(task.clone()));
    let mut chunks = Vec::new();
    for worker in workers {
        // A panicked worker ends the search. Its panic is propagated when the thread is joined.
        let result = worker
            .chunks
            .recv()
            .unwrap_or_else(|_| Err(Unsupported("a worker thread exited unexpectedly".to_owned())));
        chunks.extend(result?);
    }
    chunks.sort_by_key(|chunk| chunk.first);
    Ok(chunks)
}

/// An exploration in progress.
struct BreadthFirstSearch<'a> {
    search: &'a Search,
    exemptions: &'a Exemptions,
    limits: Limits,
    workers: Vec<WorkerHandle>,
    explored: ExploreResult,
    checkpoint: SearchCheckpoint,
}

impl BreadthFirstSearch<'_> {
    /// Visits level after level until no state is left, a property is violated, or a limit is reached.
    fn visit_all_levels(&mut self, on_progress: ProgressCallback<'_>) -> Result<(), Unsupported> {
        loop {
            let level = self.checkpoint.tree.levels.len();
            let violations = self.visit_level(level, on_progress)?;
            if !violations.is_empty() {
                self.explored.end = EndReason::Violated;
                self.explored.violations =
                    first_violations(self.search, self.exemptions, &self.checkpoint.tree, level, violations)?;
                return Ok(());
            }
            if self.explored.end != EndReason::Complete || self.checkpoint.next_level.is_empty() {
                return Ok(());
            }
            if self.search.most.is_some_and(|max_depth| level >= max_depth) {
                self.explored.end = EndReason::Longest;
                return Ok(());
            }
            let next_level = std::mem::take(&mut self.checkpoint.next_level);
            self.explored.levels.push(next_level.len() as u64);
            (self.explored.visited, self.checkpoint.visited) = (0, 0);
            tree_mut(&mut self.checkpoint.tree).levels.push(next_level);
        }
    }

    /// Visits the rest of a level. Returns the states that violate a property.
    fn visit_level(
        &mut self,
        level: usize,
        on_progress: ProgressCallback<'_>,
    ) -> Result<Vec<(u32, Finding)>, Unsupported> {
        let Self { limits, workers, explored, checkpoint, .. } = self;
        let (width, mut violations) = (checkpoint.tree.width(level), Vec::new());
        while (checkpoint.visited as usize) < width {
            let states =
                checkpoint.visited as u32..width.min(checkpoint.visited as usize + STATES_PER_ROUND) as u32;
            let task =
                Task { tree: Arc::clone(&checkpoint.tree), level, states, chunks_taken: Arc::default() };
            let chunks = expand_states(workers, &task)?;
            drop(task);
            let tree = tree_mut(&mut checkpoint.tree);
            let mut failure = None;
            for chunk in chunks {
                // Drop the chunks after an unfinished one, so that states are merged in order.
                let is_dropped = u64::from(chunk.first) != checkpoint.visited || failure.is_some();
                failure = failure.or(chunk.program_failure);
                if is_dropped {
                    continue;
                }
                checkpoint.visited += chunk.visited;
                checkpoint.reached.merge(chunk.reached);
                checkpoint.steps += chunk.choices;
                tree.mark_checked(chunk.checked);
                let new_states =
                    chunk.successors.into_iter().filter(|(_, fingerprint)| tree.insert(*fingerprint));
                checkpoint.next_level.extend(new_states.map(|(branch, _)| branch));
                violations.extend(chunk.violations);
            }
            (explored.visited, explored.states, explored.steps) =
                (checkpoint.visited, tree.state_count(), checkpoint.steps);
            if let Some((violation, length)) = failure {
                // The failing step may lead to the next level.
                explored.levels.extend((length > level && violations.is_empty()).then_some(1));
                (explored.end, explored.violations) = (EndReason::Violated, vec![violation]);
                break;
            }
            let is_full = tree.peak_bytes(checkpoint.next_level.len() + 4 * STATES_PER_ROUND) > limits.memory;
            // A checkpoint does not store violations, so there is none after a violation was found.
            if is_full || !on_progress(explored, violations.is_empty().then_some(checkpoint)) {
                explored.end = if is_full { EndReason::Memory } else { EndReason::Stopped };
                break;
            }
        }
        Ok(violations)
    }
}

/// Mutable access to the tree. No worker may hold a task.
fn tree_mut(tree: &mut Arc<Tree>) -> &mut Tree {
    Arc::get_mut(tree).expect("no thread has a task")
}

/// The first schedule for each violated property.
fn first_violations(
    search: &Search,
    exemptions: &Exemptions,
    tree: &Tree,
    level: usize,
    violations: Vec<(u32, Finding)>,
) -> Result<Vec<Violation>, Unsupported> {
    let mut per_property: Vec<(u32, Finding)> = Vec::new();
    for (index, finding) in violations {
        let is_known = |property: Property| per_property.iter().any(|(_, other)| other.property == property);
        if !is_known(finding.property) {
            per_property.push((index, finding));
        }
    }
    let mut results: Vec<Violation> = search.with_explorer(exemptions, |explorer| {
        let mut path = Vec::new();
        let mut to_violation = |(index, finding)| {
            tree.path(level, index, &mut path);
            let choices: Vec<_> =
                tree.levels.iter().zip(&path).map(|(states, index)| states[*index as usize].choice).collect();
            explorer.go(0, &choices);
            Violation { finding, plan: explorer.scenario() }
        };
        per_property.into_iter().map(&mut to_violation).collect()
    })?;
    results.iter_mut().for_each(|violation| drop_needless_jumps(search, exemptions, violation));
    Ok(results)
}

/// Removes the clock jumps from a schedule that violates its property without them.
fn drop_needless_jumps(
    search: &Search,
    exemptions: &Exemptions,
    Violation { finding, plan }: &mut Violation,
) {
    let timeline = plan.timeline.iter().filter(|entry| !matches!(entry.act, Action::Jump(..)));
    let without_jumps = Plan { timeline: timeline.cloned().collect(), ..plan.clone() };
    let verdict = search.new_runner(exemptions).run(without_jumps.clone(), &Settings::default());
    if verdict.is_ok_and(|verdict| verdict.failure_of(finding.property).is_some()) {
        *plan = without_jumps;
    }
}
