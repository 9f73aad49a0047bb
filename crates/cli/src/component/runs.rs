//! Runs the seeds of a component on many threads.
//!
//! Outcomes are counted in the order of their seeds, so even a campaign that stops early has the same
//! result for any number of threads.

use crate::args::GlobalArgs;
use crate::output::eprint;
use crate::output::progress::RunProgress;
use crate::output::report_folder::ReportFolder;
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::{fs, thread};
use whitewater_campaign::fuzz::{CauseCounts, CauseOccurrences};
use whitewater_campaign::internal::{
    ComponentCapsule, ComponentDetails, ComponentFailure, ComponentResults, ComponentScenario,
};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_machine::internal::ScriptKind;

/// The campaign stops when this many runs have ended the program, because each costs a restart.
const MAX_LOST_PROCESSES: u32 = 20;

/// The campaign stops when this many runs have hung, because each costs a timeout.
const MAX_HANGS: u32 = 3;

/// The number of outcomes that may wait to be counted.
const QUEUE_LENGTH: usize = 64;

/// A state machine or a log store under test.
pub(crate) trait Component: Sync {
    /// The processes and the folders of one thread.
    type Worker<'a>: Send
    where
        Self: 'a;
    /// A failing run.
    type Example: Send;

    /// The details of the results before the first run.
    fn details(&self) -> ComponentDetails;

    /// The scenarios that apply, each with its share of a profile's `runs`.
    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)>;

    /// Processes start when they are first used.
    fn worker(&self) -> Self::Worker<'_>;

    fn run_seed(
        &self,
        worker: &mut Self::Worker<'_>,
        run: (ComponentScenario, u64),
        exemptions: &Exemptions,
    ) -> RunOutcome<Self::Example>;

    /// Leaves the example unchanged if it is interrupted. The result is no known failure.
    fn shrink(
        &self,
        worker: &mut Self::Worker<'_>,
        example: &mut Self::Example,
        exemptions: &Exemptions,
        stop_flag: &AtomicBool,
    );

    fn capsule(&self, example: &Self::Example) -> ComponentCapsule;

    /// Explains the run, as the example of a group with one run. `capsule` is the path of its file.
    fn explain(
        &self,
        worker: &mut Self::Worker<'_>,
        example: &Self::Example,
        capsule: Option<String>,
    ) -> ComponentFailure;
}

/// The result of one seed.
pub(crate) struct RunOutcome<E> {
    /// With the evidence of only this run.
    pub(crate) details: ComponentDetails,
    /// The run passes if this is empty, unless it is skipped or aborted.
    pub(crate) failures: Vec<RunFailure<E>>,
    /// Whether an old build failed on its own.
    pub(crate) is_skipped: bool,
    /// Why the run could not finish.
    pub(crate) aborted: Option<String>,
    pub(crate) has_hung: bool,
    /// Whether the program exited or broke the protocol.
    pub(crate) has_lost_process: bool,
    /// Whether its failure came before anything that depends on the seed.
    pub(crate) fails_for_any_seed: bool,
}

pub(crate) struct RunFailure<E> {
    /// The failure is known if all of these are.
    pub(crate) causes: Vec<Cause>,
    /// One example is reported for each such name.
    pub(crate) group: String,
    /// A group prefers the example with the lowest rank.
    pub(crate) rank: u8,
    pub(crate) example: E,
}

/// The seeds of a component, and how to run them.
pub(crate) struct ComponentRuns<'a, C> {
    pub(crate) target: &'a C,
    /// The seeds of each scenario in the results, in the same order.
    pub(crate) seeds: Vec<SeedRange>,
    pub(crate) shard: Shard,
    pub(crate) threads: usize,
    pub(crate) fail_fast: bool,
    pub(crate) shrinks: bool,
    pub(crate) exemptions: &'a Exemptions,
    /// `None` if the report folder cannot be written.
    pub(crate) folder: Option<ReportFolder>,
    pub(crate) global_args: &'a GlobalArgs,
    pub(crate) stop_flag: &'a AtomicBool,
}

/// One run: the position of its scenario in the results, the scenario and the seed.
type Job = (usize, ComponentScenario, u64);

impl<'a, C: Component> ComponentRuns<'a, C> {
    /// Runs the seeds, and adds their results to `results`, which has the scenarios and their run counts.
    pub(crate) fn run(&self, results: ComponentResults) -> (ComponentResults, CauseCounts) {
        // The runs that wait for the real clock start first, so that the others overlap with them.
        let mut scenarios = Vec::from_iter(
            results
                .scenarios
                .iter()
                .enumerate()
                .map(|(row, results)| (row, results.scenario, results.runs.wanted)),
        );
        scenarios.sort_by_key(|(_, scenario, _)| *scenario != ComponentScenario::Machine(ScriptKind::Clock));
        let job_at = |mut position: u64| {
            scenarios.iter().find_map(|&(row, scenario, run_count)| match position.checked_sub(run_count) {
                Some(rest) => {
                    position = rest;
                    None
                }
                None => Some((row, scenario, self.shard.seed(self.seeds[row], position)?)),
            })
        };
        let thread_count = (self.threads as u64).min(results.total_runs().wanted);
        let mut tally = Tally {
            runs: self,
            results,
            causes: CauseCounts::default(),
            groups: BTreeMap::new(),
            lost_processes: 0,
            hangs: 0,
        };
        let next_position = AtomicU64::new(0);
        let worker = thread::scope(|scope| {
            let (sender, receiver) = sync_channel(QUEUE_LENGTH);
            let (job_at, next_position) = (&job_at, &next_position);
            let spawn = |sender| scope.spawn(move || self.work(job_at, next_position, &sender));
            let threads = Vec::from_iter((0..thread_count).map(|_| spawn(sender.clone())));
            drop(sender);
            tally.count_in_order(receiver);
            let workers =
                threads.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)));
            Vec::from_iter(workers).pop()
        });
        tally.finish(worker)
    }

    /// Runs jobs until there are none, or the receiver of their outcomes is gone.
    fn work(
        &self,
        job_at: &(dyn Fn(u64) -> Option<Job> + Sync),
        next_position: &AtomicU64,
        sender: &SyncSender<(u64, Job, RunOutcome<C::Example>)>,
    ) -> C::Worker<'a> {
        let (mut worker, mut hang_count) = (self.target.worker(), 0);
        while !self.stop_flag.load(Ordering::Relaxed) {
            let position = next_position.fetch_add(1, Ordering::Relaxed);
            let Some(job @ (_, scenario, seed)) = job_at(position) else { break };
            let outcome = self.target.run_seed(&mut worker, (scenario, seed), self.exemptions);
            // After that many hangs the campaign stops, so another run would only delay the result.
            hang_count += u32::from(outcome.has_hung);
            if sender.send((position, job, outcome)).is_err() || hang_count == MAX_HANGS {
                break;
            }
        }
        worker
    }

    fn save(&self, example: &C::Example) -> Option<String> {
        let capsule = self.target.capsule(example);
        let result = self.folder.as_ref()?.save_capsule(&capsule.file_name(), &capsule.to_text());
        result.map_err(|error| eprint(format_args!("warning: cannot save the failing run: {error}"))).ok()
    }
}

/// The failing runs with one symptom.
struct Group<E> {
    runs: u64,
    example: E,
    /// The example's rank, scenario and seed.
    order: (u8, ComponentScenario, u64),
    capsule_path: Option<String>,
}

/// The results so far.
struct Tally<'r, 'a, C: Component> {
    runs: &'r ComponentRuns<'a, C>,
    results: ComponentResults,
    causes: CauseCounts,
    groups: BTreeMap<String, Group<C::Example>>,
    lost_processes: u32,
    hangs: u32,
}

impl<'a, C: Component> Tally<'_, 'a, C> {
    /// Counts outcomes until all have arrived, or one of them stops the campaign.
    fn count_in_order(&mut self, receiver: Receiver<(u64, Job, RunOutcome<C::Example>)>) {
        let total_runs = self.results.total_runs().wanted.into();
        let mut progress = RunProgress::new(total_runs, self.runs.global_args);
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
            progress.update(next_position.into(), total_runs, self.results.total_runs().failed);
        }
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
                if self.runs.exemptions.is_known(cause) { &mut counts.known } else { &mut counts.new };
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
            (self.runs.fail_fast && is_new).then(|| "stopped at the first failure (--fail-fast)".to_owned())
        };
    }

    /// Keeps the first example of each group. Its capsule is saved at once, in case this process is killed.
    fn add_failure(&mut self, failure: RunFailure<C::Example>, scenario: ComponentScenario, seed: u64) {
        let RunFailure { group: name, rank, example, .. } = failure;
        let order = (rank, scenario, seed);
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
        let Some(new_path) = self.runs.save(example) else { return old_path };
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
    fn finish(mut self, worker: Option<C::Worker<'a>>) -> (ComponentResults, CauseCounts) {
        let mut worker = worker.unwrap_or_else(|| self.runs.target.worker());
        for (symptom, Group { runs, mut example, order, mut capsule_path }) in
            std::mem::take(&mut self.groups)
        {
            if self.runs.shrinks {
                self.runs.target.shrink(&mut worker, &mut example, self.runs.exemptions, self.runs.stop_flag);
                capsule_path = self.replace_capsule(capsule_path, &example);
            }
            // Shards are merged by the symptom that their runs had, which shrinking may have changed.
            self.results.failures.push(ComponentFailure {
                symptom,
                runs,
                rank: order.0,
                ..self.runs.target.explain(&mut worker, &example, capsule_path)
            });
        }
        (self.results, self.causes)
    }
}
