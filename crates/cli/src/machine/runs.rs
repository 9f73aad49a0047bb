//! Runs the seeds of a state machine on many threads.
//!
//! Outcomes are counted in the order of their seeds, so even a campaign that stops early has the same
//! result for any number of threads.

use crate::args::GlobalArgs;
use crate::machine::example::Example;
use crate::machine::{MachineTarget, Worker};
use crate::output::eprint;
use crate::output::progress::RunProgress;
use crate::output::report_folder::ReportFolder;
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::{fs, thread};
use whitewater_campaign::fuzz::{CauseCounts, CauseOccurrences};
use whitewater_campaign::internal::{MachineFailure, MachineResults, causes_of, group_name};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{
    CallKind, Failure, Outcome, REFERENCE_NODE, ScriptKind, Symptom, Verdict,
};

/// The campaign stops when this many runs have ended the program, because each costs a restart.
const MAX_LOST_PROCESSES: u32 = 20;

/// The campaign stops when this many runs have hung, because each costs a timeout.
const MAX_HANGS: u32 = 3;

/// The number of outcomes that may wait to be counted.
const QUEUE_LENGTH: usize = 64;

/// The seeds of a state machine, and how to run them.
pub(crate) struct MachineRuns<'a> {
    pub(crate) target: &'a MachineTarget,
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
type Job = (usize, ScriptKind, u64);

impl MachineRuns<'_> {
    /// Runs the seeds, and adds their results to `results`, which has the scenarios and their run counts.
    pub(crate) fn run(&self, results: MachineResults) -> (MachineResults, CauseCounts) {
        // The runs that wait for the real clock start first, so that the others overlap with them.
        let mut scenarios = Vec::from_iter(
            results
                .scenarios
                .iter()
                .enumerate()
                .map(|(row, results)| (row, results.scenario, results.runs.wanted)),
        );
        scenarios.sort_by_key(|(_, scenario, _)| *scenario != ScriptKind::Clock);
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
        sender: &SyncSender<(u64, Job, Outcome)>,
    ) -> Worker<'_> {
        let (mut worker, mut hang_count) = (self.target.worker(), 0);
        while !self.stop_flag.load(Ordering::Relaxed) {
            let position = next_position.fetch_add(1, Ordering::Relaxed);
            let Some(job @ (_, scenario, seed)) = job_at(position) else { break };
            let outcome = worker.run_seed(scenario, seed);
            // After that many hangs the campaign stops, so another run would only delay the result.
            hang_count += u32::from(any_failure(&outcome).is_some_and(is_hang));
            if sender.send((position, job, outcome)).is_err() || hang_count == MAX_HANGS {
                break;
            }
        }
        worker
    }

    fn save(&self, example: &Example) -> Option<String> {
        let capsule = example.capsule(&self.target.declarations().name);
        let result = self.folder.as_ref()?.save_capsule(&capsule.file_name(), &capsule.to_text());
        result.map_err(|error| eprint(format_args!("warning: cannot save the failing run: {error}"))).ok()
    }
}

fn is_hang(failure: &Failure) -> bool {
    matches!(failure.symptom, Symptom::Hang(_))
}

fn any_failure(outcome: &Outcome) -> Option<&Failure> {
    if let Verdict::Failed(failure) | Verdict::OldBuildFailed(failure) = &outcome.verdict {
        Some(failure)
    } else {
        None
    }
}

/// The failing runs with one symptom.
struct Group {
    runs: u64,
    example: Example,
    capsule_path: Option<String>,
}

/// The results so far.
struct Tally<'r, 'a> {
    runs: &'r MachineRuns<'a>,
    results: MachineResults,
    causes: CauseCounts,
    groups: BTreeMap<String, Group>,
    lost_processes: u32,
    hangs: u32,
}

impl Tally<'_, '_> {
    /// Counts outcomes until all have arrived, or one of them stops the campaign.
    fn count_in_order(&mut self, receiver: Receiver<(u64, Job, Outcome)>) {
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

    fn count(&mut self, (row, scenario, seed): Job, outcome: Outcome) {
        self.results.evidence.merge(outcome.evidence.clone());
        let is_known = outcome.failure().is_some_and(|failure| self.count_causes(failure, scenario, seed));
        self.check_stop_conditions(&outcome, is_known);
        let counts = &mut self.results.scenarios[row].runs;
        match &outcome.verdict {
            Verdict::Passed => counts.passed += 1,
            Verdict::Failed(_) if is_known => counts.known += 1,
            Verdict::Failed(_) => {
                counts.failed += 1;
                Example::new(outcome, scenario, seed, None)
                    .into_iter()
                    .for_each(|example| self.add_failure(example));
            }
            Verdict::OldBuildFailed(failure) => {
                counts.skipped += 1;
                let cause = causes_of(failure).first().map(|cause| cause.text().to_owned());
                self.results.old_build_failure =
                    self.results.old_build_failure.take().into_iter().chain(cause).min();
            }
            Verdict::Aborted(reason) => {
                self.results.stop_reason =
                    Some(format!("stopped at seed {seed} of {}: {reason}", scenario.name()));
            }
        }
    }

    /// Returns true if every cause of the failure is known.
    fn count_causes(&mut self, failure: &Failure, scenario: ScriptKind, seed: u64) -> bool {
        let mut counts = CauseCounts::default();
        for cause in causes_of(failure) {
            let causes =
                if self.runs.exemptions.is_known(&cause) { &mut counts.known } else { &mut counts.new };
            causes.insert(cause, CauseOccurrences::new(1, Some((seed, scenario.name().to_owned()))));
        }
        self.causes.merge(&counts);
        counts.new.is_empty()
    }

    fn check_stop_conditions(&mut self, outcome: &Outcome, is_known: bool) {
        let Some(failure) = any_failure(outcome) else { return };
        self.lost_processes +=
            u32::from(!is_known && matches!(failure.symptom, Symptom::Exit(_) | Symptom::Protocol(_)));
        self.hangs += u32::from(is_hang(failure));
        self.results.stop_reason = if self.hangs >= MAX_HANGS {
            let build = if outcome.failure().is_some() { "" } else { " of the old build" };
            Some(format!("stopped after {MAX_HANGS} hangs{build}"))
        } else if outcome
            .failure()
            .is_some_and(|failure| failure.node == REFERENCE_NODE && failure.call == CallKind::Start)
        {
            // Nothing before the first start depends on the seed.
            Some("stopped, because every run would fail in the same way".to_owned())
        } else if self.lost_processes >= MAX_LOST_PROCESSES {
            Some(format!("stopped after the program failed {MAX_LOST_PROCESSES} times"))
        } else {
            let must_stop = self.runs.fail_fast && !is_known && outcome.failure().is_some();
            must_stop.then(|| "stopped at the first failure (--fail-fast)".to_owned())
        };
    }

    /// Keeps the lowest seed of each symptom. Its capsule is saved at once, in case this process is killed.
    fn add_failure(&mut self, example: Example) {
        let symptom = group_name(example.failure(), self.runs.exemptions);
        let group = match self.groups.remove(&symptom) {
            Some(group)
                if (group.example.scenario, group.example.seed) < (example.scenario, example.seed) =>
            {
                Group { runs: group.runs + 1, ..group }
            }
            replaced => {
                let (runs, old_path) = replaced.map_or((0, None), |group| (group.runs, group.capsule_path));
                Group { runs: runs + 1, capsule_path: self.replace_capsule(old_path, &example), example }
            }
        };
        self.groups.insert(symptom, group);
    }

    fn replace_capsule(&self, old_path: Option<String>, example: &Example) -> Option<String> {
        let Some(new_path) = self.runs.save(example) else { return old_path };
        // A leftover file does no harm, so an error is ignored.
        old_path
            .filter(|old_path| *old_path != new_path)
            .into_iter()
            .for_each(|old_path| _ = fs::remove_file(old_path));
        Some(new_path)
    }

    /// Shrinks and explains the example of each symptom.
    fn finish(mut self, worker: Option<Worker<'_>>) -> (MachineResults, CauseCounts) {
        let mut worker = worker.unwrap_or_else(|| self.runs.target.worker());
        for (symptom, Group { runs, mut example, mut capsule_path }) in std::mem::take(&mut self.groups) {
            if self.runs.shrinks {
                example.shrink(&mut worker, self.runs.exemptions, self.runs.stop_flag);
                capsule_path = self.replace_capsule(capsule_path, &example);
            }
            // Shards are merged by the symptom that their runs had, which shrinking may have changed.
            self.results.failures.push(MachineFailure {
                symptom,
                runs,
                ..example.explain(&mut worker, capsule_path)
            });
        }
        (self.results, self.causes)
    }
}
