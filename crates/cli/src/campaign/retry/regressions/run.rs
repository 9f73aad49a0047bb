//! Runs the regression tests on the current system, whatever system they were recorded with.

use crate::args::{Changes, Common};
use crate::campaign::retry::attempts::{
    Attempt, Outcome, SavedFailure, attempt_all, original_plan, own_plan,
};
use crate::campaign::retry::regressions::folder::{DEFAULT, Stored, load, location};
use crate::campaign::retry::rerun::Rerun;
use crate::output::report_folder::Folder;
use crate::output::say;
use std::path::Path;
use std::slice;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::capsule::written_out;
use whitewater_campaign::fuzz::{How, Job};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_report::result::{Regression, RegressionStatus, Regressions, TestReport};
use whitewater_report::subject::Asked;
use whitewater_report::words::counted;
use whitewater_scenario::plan::{Expect, FEATURES, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::found::Found;
use whitewater_systems::Listed;

const ATTEMPTS: [Attempt; 4] = [Attempt::Recorded, Attempt::Extended, Attempt::OriginalSeed, Attempt::Nearby];

/// What the regression tests run against.
pub(crate) struct Target<'a> {
    pub(crate) asked: &'a Asked,
    pub(crate) system: &'a Listed,
    pub(crate) common: &'a Common,
    pub(crate) changes: &'a Changes,
    /// The current scenarios. A capsule without a saved original run looks for its scenario among them.
    pub(crate) jobs: &'a [Job],
    /// The report folder, for the runs that fail.
    pub(crate) reports: &'a Path,
}

/// The results of the regression tests.
pub(crate) struct Retried {
    regressions: Regressions,
    causes: Vec<Cause>,
    exemptions: Exemptions,
}

impl Retried {
    pub(crate) fn has_failure(&self) -> bool {
        self.regressions.results.iter().any(Regression::has_failed)
    }

    pub(crate) fn add_to(self, report: &mut TestReport) {
        self.causes.into_iter().for_each(|cause| report.causes.add_saved(cause));
        report.exemptions = self.exemptions;
        report.regressions = Some(self.regressions);
    }
}

/// Runs this shard's share of the regression tests. `only` is true if the command runs nothing else.
pub(crate) fn retry(target: &Target<'_>, only: bool, how: How, stop: &AtomicBool) -> Retried {
    let folder = location(target.common);
    let tests = load(folder);
    // A folder that the project names may not exist yet, or may be misspelt.
    let is_named = target.common.project.is_some() && !folder.ends_with(DEFAULT);
    if tests.is_empty() && (only || is_named) {
        let (folder, program) = (folder.display(), &target.asked.program);
        say(format_args!("note: no regression tests in {folder}; `{program} test` saves its failures there"));
    } else if !tests.is_empty() && !target.common.quiet {
        say(format_args!("Found {} in {}", counted(tests.len() as u64, "regression"), folder.display()));
    }
    let (mut regressions, mut causes) =
        (Regressions::new(target.system.name, target.common.program.as_deref(), target.asked), Vec::new());
    (regressions.only, regressions.total) = (only, tests.len());
    let mut checksum = crc32fast::Hasher::new();
    for (index, Stored { name, content }) in (0..).zip(tests) {
        let saved = content.map(|(capsule, original)| target.prepare(&capsule, original.as_ref()));
        checksum.update(name.as_bytes());
        if let Ok(saved) = &saved {
            for plan in saved.original.iter().chain([&saved.recorded]) {
                checksum.update(Scenario::written(plan, None, "").as_bytes());
            }
        }
        if index % how.shard.of() + 1 == how.shard.number() && !stop.load(Ordering::Relaxed) {
            regressions.results.extend(match saved {
                Ok(saved) => target.run(&name, &saved, how, stop, &mut causes),
                Err(why) => Some(cannot_run(&name, &why)),
            });
        }
    }
    regressions.checksum = checksum.finalize();
    Retried { regressions, causes, exemptions: target.exemptions() }
}

fn cannot_run(name: &str, why: &str) -> Regression {
    let evidence = format!("cannot run: {why}; edit or delete the regression");
    Regression::new(name, RegressionStatus::CannotRun, evidence)
}

impl Target<'_> {
    /// The current waivers and known failures, without those of any scenario.
    fn exemptions(&self) -> Exemptions {
        let of_system = self.jobs.first().map(|job| job.batch().system_waivers());
        self.changes.exemptions.current().with(&of_system.unwrap_or_default())
    }

    fn prepare(&self, capsule: &Scenario, original: Option<&Scenario>) -> SavedFailure {
        let (found, plan) = (capsule.found(), own_plan(capsule));
        let named = |name: &str| self.jobs.iter().find(|job| job.scenario.name() == name);
        let origin = found.and(named(capsule.name()));
        let keeps_expectations = found.is_none_or(Found::is_unmet_expectation);
        let is_unshrunk = found.is_some_and(|found| found.shrunk_from.is_none());
        let original = match original {
            _ if keeps_expectations => origin.map(|job| original_plan(capsule, job)),
            Some(original) => Some(own_plan(original)),
            // Random faults are meant for any seed.
            None if is_unshrunk => Some(Plan { free: !plan.chaos.is_empty(), ..plan.clone() }),
            None => origin.or_else(|| named(&format!("suite-{}", capsule.name()))).map(|job| {
                let mut original = original_plan(capsule, job);
                let recorded = self.retarget(plan.clone(), false).system.options;
                original.system.options.extend(recorded.into_iter().filter(|(name, _)| !is_feature(name)));
                original
            }),
        };
        let exemptions = match origin {
            Some(job) => job.scenario.exemptions().clone(),
            None if found.is_some() => self.exemptions(),
            None => self.changes.exemptions.apply(capsule.clone()).exemptions().clone(),
        };
        SavedFailure {
            found: found.cloned(),
            recorded: self.retarget(plan, keeps_expectations),
            original: original.map(|plan| self.retarget(plan, keeps_expectations)),
            runner: self.system.runner,
            exemptions,
        }
    }

    /// The plan for the current system, planted bug and assumptions.
    fn retarget(&self, mut plan: Plan, keeps_expectations: bool) -> Plan {
        if !keeps_expectations {
            plan = plan.without_expectations();
        }
        plan.expect.retain(|expect| !matches!(expect, Expect::Violates(_)));
        plan.system.bug.clone_from(&self.asked.overrides.bug);
        if plan.system.name != self.system.name {
            // Another system need not have the same tuning options, but the failure may depend on those it has.
            let (options, mut runner) = (plan.system.options.clone(), (self.system.runner)());
            plan.system = plan.system.moved_to(self.system.name);
            for (name, value) in options {
                let mut tuned = plan.clone();
                tuned.system.options.insert(name, value);
                if runner.refusal(&tuned).is_none() {
                    plan = tuned;
                }
            }
        }
        if let Some(project) = &self.common.project {
            // The recorded options stay, because other values could hide the bug.
            let recorded = plan.system.options.clone();
            project.constrain(&mut plan);
            plan.system.options.extend(recorded);
        }
        plan
    }

    /// Runs one test. Returns `None` if it was interrupted.
    fn run(
        &self,
        name: &str,
        saved: &SavedFailure,
        how: How,
        stop: &AtomicBool,
        causes: &mut Vec<Cause>,
    ) -> Option<Regression> {
        let attempted = attempt_all(slice::from_ref(saved), &ATTEMPTS, how, stop).pop()?;
        let mut result = match &attempted.outcome {
            Outcome::Interrupted if stop.load(Ordering::Relaxed) => return None,
            Outcome::Interrupted => cannot_run(name, "a run did not finish"),
            Outcome::Refused(why) => cannot_run(name, why),
            Outcome::Failed(attempt, failed) => self.failure(name, saved, *attempt, failed),
            Outcome::Passed => match (saved.exemption(&attempted), attempted.inconclusive()) {
                (Some(why), _) => Regression::new(name, RegressionStatus::Skipped, why),
                (None, Some(why)) => Regression::new(name, RegressionStatus::Inconclusive, why),
                (None, None) => {
                    Regression::new(name, RegressionStatus::Passed, saved.pass_evidence(&attempted))
                }
            },
        };
        result.runs = attempted.runs();
        result.recorded = saved.property().map(|property| property.name().to_owned());
        causes.extend(attempted.into_causes());
        Some(result)
    }

    /// Describes a failed run, and stores a file that reproduces it on the current system.
    fn failure(
        &self,
        name: &str,
        saved: &SavedFailure,
        attempt: Attempt,
        (job, run): &(Job, Rerun),
    ) -> Regression {
        let differing = run.summary.difference.map(|difference| difference.seed);
        let status =
            if differing.is_some() { RegressionStatus::Nondeterministic } else { RegressionStatus::Failed };
        let (found, text) = saved.current_capsule(attempt, run).filter(|_| differing.is_none()).unzip();
        let property = found.as_ref().map(|found| found.property);
        let mut result = Regression::new(name, status, saved.failure_evidence(attempt, run, property));
        result.property = property.map(|property| property.name().to_owned());
        result.facts = found.map(|found| found.facts).unwrap_or_default();
        let seed = differing.or(run.hung_seed).unwrap_or(job.seeds.first());
        let text = text.unwrap_or_else(|| written_out(&job.batch(), seed, None));
        let file = format!("regression-{}", name.replace('/', "+"));
        let warn = |error| say(format_args!("warning: cannot save the current run of {name}: {error}"));
        result.file =
            Folder::open(self.reports).and_then(|folder| folder.keep_aside(&file, &text)).map_err(warn).ok();
        result
    }
}

fn is_feature(option: &str) -> bool {
    FEATURES.iter().any(|feature| option.ends_with(feature))
}
