//! The breadth-first search: hands states to the threads, and adds what they find to the tree.

use crate::explore::tree::Tree;
use crate::explore::worker::{Piece, Task, work};
use crate::explore::{End, Explored, Limits, Pause, Progress, Saved, Search, Violation};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Act, Plan};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;

/// How many states are looked at before what was found is added to the tree.
const ROUND: usize = 1 << 16;

/// Searches from `from` until the search ends or is stopped. Returns the result and the last position.
pub(super) fn visit(
    search: &Search,
    exemptions: &Exemptions,
    limits: Limits,
    (from, repeats): (Saved, bool),
    pause: Pause<'_>,
    goes_on: Progress<'_>,
) -> Result<(Explored, Saved), Unsupported> {
    thread::scope(|scope| {
        let (mut crew, mut threads) = (Vec::new(), Vec::new());
        for _ in 0..limits.threads.max(1) {
            let ((tasks, of_thread), (results, pieces)) = (channel(), channel());
            crew.push(Worker { tasks, pieces });
            threads.push(scope.spawn(move || serve(search, exemptions, pause, &of_thread, &results)));
        }
        let mut visit =
            Visit { search, exemptions, limits, crew, explored: begun(&from, repeats), now: from };
        let explored = visit.all_levels(goes_on);
        let Visit { crew, explored: visited, now, .. } = visit;
        drop(crew);
        for thread in threads {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        }
        explored?;
        Ok((visited, now))
    })
}

/// What was found before the exploration goes on from here.
fn begun(from: &Saved, repeats: bool) -> Explored {
    let widths = (0..=from.tree.levels.len()).map(|level| from.tree.width(level) as u64);
    Explored {
        end: End::Complete,
        states: from.tree.states(),
        levels: widths.collect(),
        visited: from.visited,
        steps: from.steps,
        repeats,
        violations: Vec::new(),
    }
}

/// One thread: does its tasks until there are no more.
fn serve(
    search: &Search,
    exemptions: &Exemptions,
    pause: Pause<'_>,
    tasks: &Receiver<Task>,
    results: &Sender<Result<Vec<Piece>, Unsupported>>,
) -> Result<(), Unsupported> {
    search.with_explorer(exemptions, |explorer| {
        let mut way = Vec::new();
        for task in tasks {
            let done = work(explorer, &mut way, &task, pause);
            // The tree can be changed only when no thread holds it.
            drop(task);
            if results.send(done).is_err() {
                return;
            }
        }
    })
}

/// A thread, as the one that adds everything up sees it.
struct Worker {
    tasks: Sender<Task>,
    pieces: Receiver<Result<Vec<Piece>, Unsupported>>,
}

/// Lets the threads look at states. Returns what they find, in the order of the states.
fn look_at(crew: &[Worker], task: &Task) -> Result<Vec<Piece>, Unsupported> {
    crew.iter().for_each(|worker| _ = worker.tasks.send(task.clone()));
    let mut pieces = Vec::new();
    for worker in crew {
        // A thread that has panicked ends the work, and whoever joins it learns why.
        let found = worker
            .pieces
            .recv()
            .unwrap_or_else(|_| Err(Unsupported("a worker thread exited unexpectedly".to_owned())));
        pieces.extend(found?);
    }
    pieces.sort_by_key(|piece| piece.first);
    Ok(pieces)
}

/// An exploration that goes on.
struct Visit<'a> {
    search: &'a Search,
    exemptions: &'a Exemptions,
    limits: Limits,
    crew: Vec<Worker>,
    explored: Explored,
    now: Saved,
}

impl Visit<'_> {
    /// Visits level by level until nothing is left, something is violated, or a limit is reached.
    fn all_levels(&mut self, goes_on: Progress<'_>) -> Result<(), Unsupported> {
        loop {
            let level = self.now.tree.levels.len();
            let violated = self.level(level, goes_on)?;
            if !violated.is_empty() {
                self.explored.end = End::Violated;
                self.explored.violations =
                    told(self.search, self.exemptions, &self.now.tree, level, violated)?;
                return Ok(());
            }
            if self.explored.end != End::Complete || self.now.next.is_empty() {
                return Ok(());
            }
            if self.search.most.is_some_and(|most| level >= most) {
                self.explored.end = End::Longest;
                return Ok(());
            }
            let next = std::mem::take(&mut self.now.next);
            self.explored.levels.push(next.len() as u64);
            (self.explored.visited, self.now.visited) = (0, 0);
            owned(&mut self.now.tree).levels.push(next);
        }
    }

    /// Visits the rest of a level. Returns the states in which something is violated.
    fn level(&mut self, level: usize, goes_on: Progress<'_>) -> Result<Vec<(u32, Finding)>, Unsupported> {
        let Self { limits, crew, explored, now, .. } = self;
        let (width, mut violated) = (now.tree.width(level), Vec::new());
        while (now.visited as usize) < width {
            let states = now.visited as u32..width.min(now.visited as usize + ROUND) as u32;
            let task = Task { tree: Arc::clone(&now.tree), level, states, taken: Arc::default() };
            let pieces = look_at(crew, &task)?;
            drop(task);
            let tree = owned(&mut now.tree);
            let mut failure = None;
            for piece in pieces {
                // The states after an unfinished piece are dropped, to keep their order.
                let is_dropped = u64::from(piece.first) != now.visited || failure.is_some();
                failure = failure.or(piece.program_failure);
                if is_dropped {
                    continue;
                }
                now.visited += piece.visited;
                now.reached.merge(piece.reached);
                now.steps += piece.choices;
                tree.note_judged(piece.judged);
                let new = piece.found.into_iter().filter(|(_, print)| tree.see(*print));
                now.next.extend(new.map(|(branch, _)| branch));
                violated.extend(piece.violated);
            }
            (explored.visited, explored.states, explored.steps) = (now.visited, tree.states(), now.steps);
            if let Some((violation, length)) = failure {
                // The failing step may lead to the next level.
                explored.levels.extend((length > level && violated.is_empty()).then_some(1));
                (explored.end, explored.violations) = (End::Violated, vec![violation]);
                break;
            }
            let is_full = tree.bytes(now.next.len() + 4 * ROUND) > limits.memory;
            // A checkpoint does not store violations, so there is none after a violation was found.
            if is_full || !goes_on(explored, violated.is_empty().then_some(now)) {
                explored.end = if is_full { End::Memory } else { End::Stopped };
                break;
            }
        }
        Ok(violated)
    }
}

/// The tree, to change it.
fn owned(tree: &mut Arc<Tree>) -> &mut Tree {
    Arc::get_mut(tree).expect("no thread has a task")
}

/// The first schedule for each violated property.
fn told(
    search: &Search,
    exemptions: &Exemptions,
    tree: &Tree,
    level: usize,
    violated: Vec<(u32, Finding)>,
) -> Result<Vec<Violation>, Unsupported> {
    let mut first: Vec<(u32, Finding)> = Vec::new();
    for (number, finding) in violated {
        let is_known = |property: Property| first.iter().any(|(_, other)| other.property == property);
        if !is_known(finding.property) {
            first.push((number, finding));
        }
    }
    let mut violations: Vec<Violation> = search.with_explorer(exemptions, |explorer| {
        let mut way = Vec::new();
        let mut tell = |(number, finding)| {
            tree.way(level, number, &mut way);
            let choices: Vec<_> = tree
                .levels
                .iter()
                .zip(&way)
                .map(|(states, number)| states[*number as usize].choice)
                .collect();
            explorer.go(0, &choices);
            Violation { finding, plan: explorer.scenario() }
        };
        first.into_iter().map(&mut tell).collect()
    })?;
    violations.iter_mut().for_each(|violation| drop_needless_jumps(search, exemptions, violation));
    Ok(violations)
}

/// Removes the clock jumps from a schedule that violates its property without them.
fn drop_needless_jumps(
    search: &Search,
    exemptions: &Exemptions,
    Violation { finding, plan }: &mut Violation,
) {
    let timeline = plan.timeline.iter().filter(|entry| !matches!(entry.act, Act::Jump(..)));
    let plain = Plan { timeline: timeline.cloned().collect(), ..plan.clone() };
    let verdict = search.new_runner(exemptions).run(plain.clone(), &Settings::default());
    if verdict.is_ok_and(|verdict| verdict.found_of(finding.property).is_some()) {
        *plan = plain;
    }
}
