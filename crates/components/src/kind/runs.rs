//! Runs the seeds of a component on many threads.
//!
//! Outcomes are counted in the order of their seeds, so even a campaign that stops early has the same
//! result for any number of threads.

use crate::kind::ComponentScenario;
use crate::kind::capsule::ComponentCapsule;
use crate::kind::component::{Component, RunFailure, RunOutcome};
use crate::kind::results::{ComponentFailure, ComponentResults, RunCounts};
use crate::kind::resume::Examples;
use crate::kind::schedule::{Job, Schedule, SeedPlan};
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::{fs, thread};
use whitewater_campaign::fuzz::{CauseCounts, CauseOccurrences};
use whitewater_check::exemptions::Cause;

/// The campaign stops when this many runs have ended the program, because each costs a restart.
const MAX_LOST_PROCESSES: u32 = 20;

/// The campaign stops when this many runs have hung, because each costs a timeout.
const MAX_HANGS: u32 = 3;

/// The number of outcomes that may wait to be counted.
const QUEUE_LENGTH: usize = 64;

const FAIL_FAST_REASON: &str = "stopped at the first failure";

/// Receives the progress, the files and the results of a component's runs.
pub trait RunListener {
    /// Called when runs have been counted. Returns true to ask for a checkpoint.
    fn on_progress(&mut self, runs: RunCounts) -> bool;

    /// Receives the results so far, and the causes of the runs since the start or the resumption.
    fn on_checkpoint(&mut self, results: ComponentResults, causes: CauseCounts);

    /// Like `on_checkpoint`, for the final results.
    fn on_end(&mut self, results: ComponentResults, causes: CauseCounts);

    /// Returns the path of the new file, if it could be written.
    fn save_capsule(&self, capsule: &ComponentCapsule) -> Option<String>;

    /// Returns the folder with the files that the capsule contains, if it has any.
    fn unpack(&self, capsule: &ComponentCapsule) -> Option<String>;
}

pub(super) fn run_seeds<C: Component>(
    component: &C,
    plan: &SeedPlan<'_>,
    mut results: ComponentResults,
    mut examples: Examples,
    listener: &mut dyn RunListener,
) {
    results.stop_reason.take_if(|reason| reason.starts_with(FAIL_FAST_REASON) && !plan.fail_fast);
    let open_runs = if results.stop_reason.is_none() { results.total_runs().unfinished() } else { 0 };
    let weights = component.scenarios(results.kind().default_runs);
    let jobs = Mutex::new((0..).zip(Schedule::new(plan, &results, &weights)));
    let next_job = || jobs.lock().unwrap_or_else(PoisonError::into_inner).next();
    let resume_group = |failure: ComponentFailure| {
        let example = examples.take(&failure.symptom);
        let capsule_path = listener.save_capsule(&component.capsule(&example));
        let order = (failure.rank, failure.scenario.position, failure.seed);
        (failure.symptom, Group { runs: failure.runs, example, order, capsule_path })
    };
    let groups = results.failures.drain(..).map(resume_group).collect();
    let causes = CauseCounts::default();
    let mut tally = Tally { component, plan, listener, results, causes, groups, lost_processes: 0, hangs: 0 };
    let worker = thread::scope(|scope| {
        let (sender, receiver) = sync_channel(QUEUE_LENGTH);
        let spawn = |sender| scope.spawn(move || work(component, plan, &next_job, &sender));
        let threads = Vec::from_iter((0..open_runs).take(plan.threads).map(|_| spawn(sender.clone())));
        drop(sender);
        tally.count_in_order(receiver);
        let workers =
            threads.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)));
        Vec::from_iter(workers).pop()
    });
    tally.finish(&mut worker.unwrap_or_else(|| component.worker()));
}

/// Runs jobs until there are none, or the receiver of their outcomes is gone.
fn work<'a, C: Component>(
    component: &'a C,
    plan: &SeedPlan<'_>,
    next_job: &dyn Fn() -> Option<(u64, Job)>,
    sender: &SyncSender<(u64, Job, RunOutcome<C::Example>)>,
) -> C::Worker<'a> {
    let (mut worker, mut hang_count) = (component.worker(), 0);
    let is_interrupted = || plan.stop_flag.load(Ordering::Relaxed);
    // After that many hangs the campaign stops, so another run would only delay the result.
    while !is_interrupted() && hang_count < MAX_HANGS {
        let Some((position, job @ (_, scenario, seed))) = next_job() else { break };
        let outcome = component.run_seed(&mut worker, (scenario, seed), plan.exemptions);
        hang_count += u32::from(outcome.has_hung);
        // The signal may have cut the run short, so `--resume` repeats it.
        if is_interrupted() || sender.send((position, job, outcome)).is_err() {
            break;
        }
    }
    worker
}

/// The failing runs with one symptom.
struct Group<E> {
    runs: u64,
    example: E,
    /// The example's rank, the position of its scenario, and its seed.
    order: (u8, usize, u64),
    capsule_path: Option<String>,
}

impl<E> Group<E> {
    fn explain<C: Component<Example = E>>(
        &self,
        symptom: &str,
        component: &C,
        worker: &mut C::Worker<'_>,
    ) -> ComponentFailure {
        let failure = component.explain(worker, &self.example).with_capsule(self.capsule_path.clone());
        // Shards are merged by the symptom that their runs had, which shrinking may have changed.
        ComponentFailure { symptom: symptom.to_owned(), runs: self.runs, rank: self.order.0, ..failure }
    }
}

/// The results so far.
struct Tally<'a, C: Component> {
    component: &'a C,
    plan: &'a SeedPlan<'a>,
    listener: &'a mut dyn RunListener,
    results: ComponentResults,
    causes: CauseCounts,
    groups: BTreeMap<String, Group<C::Example>>,
    lost_processes: u32,
    hangs: u32,
}

impl<C: Component> Tally<'_, C> {
    /// Counts outcomes until all have arrived, or one of them stops the campaign.
    fn count_in_order(&mut self, receiver: Receiver<(u64, Job, RunOutcome<C::Example>)>) {
        let (mut early_outcomes, mut next_position) = (BTreeMap::new(), 0);
        for (position, job, outcome) in receiver {
            early_outcomes.insert(position, (job, outcome));
            while let Some((job, outcome)) = early_outcomes.remove(&next_position) {
                next_position += 1;
                self.count(job, outcome);
                if self.results.stop_reason.is_some() {
                    return;
                }
            }
            if self.listener.on_progress(self.results.total_runs()) {
                self.report_checkpoint();
            }
        }
    }

    fn report_checkpoint(&mut self) {
        let mut worker = self.component.worker();
        let failures =
            self.groups.iter().map(|(symptom, group)| group.explain(symptom, self.component, &mut worker));
        let results = ComponentResults { failures: failures.collect(), ..self.results.clone() };
        self.listener.on_checkpoint(results, self.causes.clone());
    }

    fn count(&mut self, (row, scenario, seed): Job, mut outcome: RunOutcome<C::Example>) {
        let has_failed = !outcome.failures.is_empty();
        let mut new_failures = std::mem::take(&mut outcome.failures);
        new_failures.retain(|failure| !self.count_causes(&failure.causes, scenario, seed));
        let is_known = has_failed && new_failures.is_empty();
        self.check_stop_conditions(&outcome, is_known, !new_failures.is_empty());
        self.results.details.merge(outcome.details);
        let counts = &mut self.results.scenarios[row].runs;
        match &outcome.aborted {
            _ if !new_failures.is_empty() => counts.failed += 1,
            Some(_) => {}
            None if outcome.is_skipped => counts.skipped += 1,
            None if is_known => counts.known += 1,
            None => counts.passed += 1,
        }
        if let Some(reason) = outcome.aborted {
            self.results.stop_reason =
                Some(format!("stopped at seed {seed} of {}: {reason}", scenario.name()));
        }
        // A run counts once for each of its groups.
        new_failures.sort_by_key(|failure| (failure.group.clone(), failure.rank));
        new_failures.dedup_by(|later, first| later.group == first.group);
        new_failures.into_iter().for_each(|failure| self.add_failure(failure, scenario, seed));
    }

    /// Returns true if every cause is known.
    fn count_causes(&mut self, causes: &[Cause], scenario: ComponentScenario, seed: u64) -> bool {
        let mut counts = CauseCounts::default();
        for cause in causes {
            let causes =
                if self.plan.exemptions.is_known(cause) { &mut counts.known } else { &mut counts.new };
            causes.insert(cause.clone(), CauseOccurrences::new(1, Some((seed, scenario.name().to_owned()))));
        }
        self.causes.merge(&counts);
        counts.new.is_empty()
    }

    fn check_stop_conditions(&mut self, outcome: &RunOutcome<C::Example>, is_known: bool, is_new: bool) {
        self.lost_processes += u32::from(!is_known && outcome.has_lost_process);
        self.hangs += u32::from(outcome.has_hung);
        self.results.stop_reason = if self.hangs >= MAX_HANGS {
            let build = if outcome.is_skipped { " of the old build" } else { "" };
            Some(format!("stopped after {MAX_HANGS} hangs{build}"))
        } else if outcome.fails_for_any_seed {
            Some("stopped, because every run would fail in the same way".to_owned())
        } else if self.lost_processes >= MAX_LOST_PROCESSES {
            Some(format!("stopped after the program failed {MAX_LOST_PROCESSES} times"))
        } else {
            (self.plan.fail_fast && is_new).then(|| FAIL_FAST_REASON.to_owned())
        };
    }

    /// Keeps the first example of each group. Its capsule is saved at once, in case this process is killed.
    fn add_failure(&mut self, failure: RunFailure<C::Example>, scenario: ComponentScenario, seed: u64) {
        let RunFailure { group: name, rank, example, .. } = failure;
        let order = (rank, scenario.position, seed);
        let group = match self.groups.remove(&name) {
            Some(group) if group.order < order => Group { runs: group.runs + 1, ..group },
            replaced => {
                let (runs, old_path) = replaced.map_or((0, None), |group| (group.runs, group.capsule_path));
                Group {
                    runs: runs + 1,
                    capsule_path: self.replace_capsule(old_path, &example),
                    example,
                    order,
                }
            }
        };
        self.groups.insert(name, group);
    }

    fn replace_capsule(&self, old_path: Option<String>, example: &C::Example) -> Option<String> {
        let Some(new_path) = self.listener.save_capsule(&self.component.capsule(example)) else {
            return old_path;
        };
        // A leftover file does no harm, so an error is ignored.
        old_path
            .filter(|old_path| *old_path != new_path)
            // Two groups can shrink to the same run.
            .filter(|old_path| {
                self.results.failures.iter().all(|other| other.capsule.as_ref() != Some(old_path))
            })
            .into_iter()
            .for_each(|old_path| _ = fs::remove_file(old_path));
        Some(new_path)
    }

    /// Shrinks and explains the example of each symptom.
    fn finish(mut self, worker: &mut C::Worker<'_>) {
        for (symptom, mut group) in std::mem::take(&mut self.groups) {
            if self.plan.shrinks {
                self.component.shrink(worker, &mut group.example, self.plan.exemptions, self.plan.stop_flag);
                group.capsule_path = self.replace_capsule(group.capsule_path, &group.example);
            }
            let crashed_folder = self.listener.unpack(&self.component.capsule(&group.example));
            let failure = group.explain(&symptom, self.component, worker);
            self.results.failures.push(ComponentFailure { crashed_folder, ..failure });
        }
        self.listener.on_end(self.results, self.causes);
    }
}
