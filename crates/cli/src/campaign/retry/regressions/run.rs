//! Runs the regression tests on the current system, whatever system they were recorded with.

use crate::args::{GlobalArgs, OverrideArgs};
use crate::campaign::retry::attempts::{
    Attempt, Outcome, SavedFailure, attempt_all, default_plan, original_plan,
};
use crate::campaign::retry::regressions::folder::{DEFAULT_DIR, StoredTest, load, regressions_dir};
use crate::campaign::retry::rerun::RerunResult;
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::path::Path;
use std::slice;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::capsule::resolved_scenario;
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_report::format::pluralize;
use whitewater_report::subject::CommandOptions;
use whitewater_report::test_report::{Regression, RegressionStatus, Regressions, TestReport};
use whitewater_scenario::plan::{Expect, FEATURES, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_systems::SystemEntry;

const ATTEMPTS: [Attempt; 4] = [Attempt::Recorded, Attempt::Extended, Attempt::OriginalSeed, Attempt::Nearby];

/// The system and settings that the regression tests run against.
pub(crate) struct RegressionTarget<'a> {
    pub(crate) command_options: &'a CommandOptions,
    pub(crate) system: &'a SystemEntry,
    pub(crate) common: &'a GlobalArgs,
    pub(crate) overrides: &'a OverrideArgs,
    /// The current scenarios. A capsule without a saved original run looks up its scenario here.
    pub(crate) jobs: &'a [Job],
    /// The report folder, for the runs that fail.
    pub(crate) report_dir: &'a Path,
}

/// The results of the regression tests.
pub(crate) struct RegressionResults {
    regressions: Regressions,
    causes: Vec<Cause>,
    exemptions: Exemptions,
}

impl RegressionResults {
    pub(crate) fn has_failure(&self) -> bool {
        self.regressions.results.iter().any(Regression::has_failed)
    }

    pub(crate) fn add_to(self, report: &mut TestReport) {
        self.causes.into_iter().for_each(|cause| report.causes.add_saved(cause));
        report.exemptions = self.exemptions;
        report.regressions = Some(self.regressions);
    }
}

/// Runs this shard's share of the regression tests. `regressions_only` is true if the command runs no campaign.
pub(crate) fn run_regressions(
    target: &RegressionTarget<'_>,
    regressions_only: bool,
    options: FuzzOptions,
    stop: &AtomicBool,
) -> RegressionResults {
    let folder = regressions_dir(target.common);
    let tests = load(folder);
    // A folder configured in the project file may not exist yet, or may be misspelt.
    let is_configured = target.common.project.is_some() && !folder.ends_with(DEFAULT_DIR);
    if tests.is_empty() && (regressions_only || is_configured) {
        let (folder, program) = (folder.display(), &target.command_options.program);
        eprint(format_args!(
            "note: no regression tests in {folder}; `{program} test` saves its failures there"
        ));
    } else if !tests.is_empty() && !target.common.quiet {
        eprint(format_args!("Found {} in {}", pluralize(tests.len() as u64, "regression"), folder.display()));
    }
    let (mut regressions, mut causes) = (
        Regressions::new(target.system.name, target.common.program.as_deref(), target.command_options),
        Vec::new(),
    );
    (regressions.only, regressions.total) = (regressions_only, tests.len());
    let mut checksum = crc32fast::Hasher::new();
    for (index, StoredTest { name, content }) in (0..).zip(tests) {
        let saved = content.map(|(capsule, original)| target.load_failure(&capsule, original.as_ref()));
        checksum.update(name.as_bytes());
        if let Ok(saved) = &saved {
            for plan in saved.original.iter().chain([&saved.recorded]) {
                checksum.update(Scenario::format_plan(plan, None, "").as_bytes());
            }
        }
        if index % options.shard.total() + 1 == options.shard.number() && !stop.load(Ordering::Relaxed) {
            regressions.results.extend(match saved {
                Ok(saved) => target.run(&name, &saved, options, stop, &mut causes),
                Err(reason) => Some(cannot_run(&name, &reason)),
            });
        }
    }
    regressions.checksum = checksum.finalize();
    RegressionResults { regressions, causes, exemptions: target.exemptions() }
}

fn cannot_run(name: &str, reason: &str) -> Regression {
    let evidence = format!("cannot run: {reason}; edit or delete the regression");
    Regression::new(name, RegressionStatus::CannotRun, evidence)
}

impl RegressionTarget<'_> {
    /// The current waivers and known failures, without those of any scenario.
    fn exemptions(&self) -> Exemptions {
        let system_waivers = self.jobs.first().map(|job| job.batch().system_waivers());
        self.overrides.exemptions.effective().union(&system_waivers.unwrap_or_default())
    }

    fn load_failure(&self, capsule: &Scenario, original: Option<&Scenario>) -> SavedFailure {
        let (failure, plan) = (capsule.recorded_failure(), default_plan(capsule));
        let find_job = |name: &str| self.jobs.iter().find(|job| job.scenario.name() == name);
        let origin = failure.and(find_job(capsule.name()));
        let keeps_expectations = failure.is_none_or(RecordedFailure::is_unmet_expectation);
        let is_unshrunk = failure.is_some_and(|failure| failure.shrunk_from.is_none());
        let original = match original {
            _ if keeps_expectations => origin.map(|job| original_plan(capsule, job)),
            Some(original) => Some(default_plan(original)),
            // A plan with random faults is valid for any seed.
            None if is_unshrunk => Some(Plan { free: !plan.chaos.is_empty(), ..plan.clone() }),
            None => origin.or_else(|| find_job(&format!("suite-{}", capsule.name()))).map(|job| {
                let mut original = original_plan(capsule, job);
                let recorded = self.retarget(plan.clone(), false).system.options;
                original.system.options.extend(recorded.into_iter().filter(|(name, _)| !is_feature(name)));
                original
            }),
        };
        let exemptions = match origin {
            Some(job) => job.scenario.exemptions().clone(),
            None if failure.is_some() => self.exemptions(),
            None => self.overrides.exemptions.apply(capsule.clone()).exemptions().clone(),
        };
        SavedFailure {
            failure: failure.cloned(),
            recorded: self.retarget(plan, keeps_expectations),
            original: original.map(|plan| self.retarget(plan, keeps_expectations)),
            runner: self.system.runner,
            exemptions,
        }
    }

    /// Adapts a plan to the current system, planted bug and project assumptions.
    fn retarget(&self, mut plan: Plan, keeps_expectations: bool) -> Plan {
        if !keeps_expectations {
            plan = plan.without_expectations();
        }
        plan.expect.retain(|expect| !matches!(expect, Expect::Violates(_)));
        plan.system.bug.clone_from(&self.command_options.overrides.bug);
        if plan.system.name != self.system.name {
            // Another system need not have the same tuning options, but the failure may depend on those it has.
            let (system_options, mut runner) = (plan.system.options.clone(), (self.system.runner)());
            plan.system = plan.system.for_system(self.system.name);
            for (name, value) in system_options {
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
        options: FuzzOptions,
        stop: &AtomicBool,
        causes: &mut Vec<Cause>,
    ) -> Option<Regression> {
        let results = attempt_all(slice::from_ref(saved), &ATTEMPTS, options, stop).pop()?;
        let mut result = match &results.outcome {
            Outcome::Interrupted if stop.load(Ordering::Relaxed) => return None,
            Outcome::Interrupted => cannot_run(name, "a run did not finish"),
            Outcome::Rejected(reason) => cannot_run(name, reason),
            Outcome::Failed(attempt, failed) => self.report_failure(name, saved, *attempt, failed),
            Outcome::Passed => match (saved.exemption_reason(&results), results.inconclusive_reason()) {
                (Some(reason), _) => Regression::new(name, RegressionStatus::Skipped, reason),
                (None, Some(reason)) => Regression::new(name, RegressionStatus::Inconclusive, reason),
                (None, None) => {
                    Regression::new(name, RegressionStatus::Passed, saved.pass_evidence(&results))
                }
            },
        };
        result.runs = results.runs();
        result.recorded = saved.property().map(|property| property.name().to_owned());
        causes.extend(results.into_causes());
        Some(result)
    }

    /// Describes a failed run, and stores a file that reproduces it on the current system.
    fn report_failure(
        &self,
        name: &str,
        saved: &SavedFailure,
        attempt: Attempt,
        (job, run): &(Job, RerunResult),
    ) -> Regression {
        let divergent_seed = run.summary.difference.map(|difference| difference.seed);
        let status = if divergent_seed.is_some() {
            RegressionStatus::Nondeterministic
        } else {
            RegressionStatus::Failed
        };
        let (failure, text) =
            saved.current_capsule(attempt, run).filter(|_| divergent_seed.is_none()).unzip();
        let property = failure.as_ref().map(|failure| failure.property);
        let mut result = Regression::new(name, status, saved.failure_evidence(attempt, run, property));
        result.property = property.map(|property| property.name().to_owned());
        result.facts = failure.map(|failure| failure.facts).unwrap_or_default();
        let seed = divergent_seed.or(run.hung_seed).unwrap_or(job.seeds.first());
        let text = text.unwrap_or_else(|| resolved_scenario(&job.batch(), seed, None));
        let file = format!("regression-{}", name.replace('/', "+"));
        let warn = |error| eprint(format_args!("warning: cannot save the current run of {name}: {error}"));
        result.file = ReportFolder::open(self.report_dir)
            .and_then(|folder| folder.save_side_copy(&file, &text))
            .map_err(warn)
            .ok();
        result
    }
}

fn is_feature(option: &str) -> bool {
    FEATURES.iter().any(|feature| option.ends_with(feature))
}
