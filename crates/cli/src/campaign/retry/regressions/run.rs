//! Runs the regression tests on the current system under test, even if they were recorded with
//! another.

use crate::args::{GlobalArgs, OverrideArgs};
use crate::campaign::retry::attempts::{Attempt, SavedFailure};
use crate::campaign::retry::origin::{
    default_plan, is_scenario_edited, judge_as_scenario, plan_for_original_seed, plan_for_retry,
    restore_old_defaults,
};
use crate::campaign::retry::regressions::folder::{
    RegressionContent, StoredRegression, load_own_regressions, owning_test, regressions_dir,
};
use crate::campaign::retry::verdict::{FailedAttempt, RetryVerdict, retry_failures};
use crate::output::eprint;
use crate::output::progress::ProgressKind;
use crate::output::report_folder::ReportFolder;
use std::path::Path;
use std::slice;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::RunnerFactory;
use whitewater_campaign::capsule::{resolved_scenario, single_run_plan};
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_components::{
    ComponentCapsule, ComponentKind, FailedRegression, RegressionRunner, RetestVerdict, Target,
};
use whitewater_report::component_failure_name;
use whitewater_report::format::pluralize;
use whitewater_report::subject::CommandOptions;
use whitewater_report::test_report::{Regression, RegressionStatus, Regressions, TestReport};
use whitewater_scenario::plan::{Claim, FEATURE_OPTIONS, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_systems::SystemEntry;

const ATTEMPTS: [Attempt; 4] =
    [Attempt::AsRecorded, Attempt::ExtendedDuration, Attempt::OriginalSeed, Attempt::NearbySchedules];

/// The system and settings that the regression tests run against.
pub(crate) struct RegressionTarget<'a> {
    pub(crate) command_options: &'a CommandOptions,
    /// `None` if only components are tested.
    pub(crate) system: Option<&'a SystemEntry>,
    pub(crate) components: &'a [Box<dyn Target + 'a>],
    /// The components that the report names, whatever their regression tests find.
    pub(crate) reported_components: &'a [ComponentKind],
    /// Whether the command runs no seeds.
    pub(crate) regressions_only: bool,
    pub(crate) global_args: &'a GlobalArgs,
    pub(crate) overrides: &'a OverrideArgs,
    /// The jobs of the current scenarios. A regression test that has no saved unshrunk run is rebuilt
    /// from the scenario of the same name.
    pub(crate) jobs: &'a [Job],
    /// The report folder, where the runs of failing regression tests are saved.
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

    pub(crate) fn add_to_report(self, report: &mut TestReport) {
        self.causes.into_iter().for_each(|cause| report.causes.add_saved(cause));
        report.exemptions = self.exemptions;
        report.regressions = Some(self.regressions);
    }
}

/// Runs the regression tests, or only this job's part of them under `--shard`.
pub(crate) fn run_regressions(
    target: &RegressionTarget<'_>,
    options: FuzzOptions,
    stop_flag: &AtomicBool,
) -> RegressionResults {
    let (folder, regressions_only) = (regressions_dir(target.global_args), target.regressions_only);
    let tests = find_regressions(target, folder);
    let system_name = target.system.map_or("", |system| system.name);
    let mut regressions =
        Regressions::new(system_name, target.global_args.program.as_deref(), target.command_options);
    (regressions.only, regressions.total) = (regressions_only, tests.len());
    let (mut causes, mut checksum) = (Vec::new(), crc32fast::Hasher::new());
    let mut runners = Vec::from_iter(target.components.iter().map(|component| component.regression_runner()));
    for (index, StoredRegression { name, content }) in (0..).zip(tests) {
        checksum.update(name.as_bytes());
        let is_due =
            index % options.shard.total() + 1 == options.shard.number() && !stop_flag.load(Ordering::Relaxed);
        let result = match (content, target.system) {
            (Ok(RegressionContent::Cluster(scenarios)), Some(system)) => {
                let cluster = ClusterTarget::new(target, system, &scenarios.0);
                let saved_failure = cluster.prepare_saved_failure(&scenarios.0, scenarios.1.as_ref());
                for plan in saved_failure.unshrunk_plan.iter().chain([&saved_failure.recorded_plan]) {
                    checksum.update(Scenario::format_plan(plan, None, "").as_bytes());
                }
                is_due
                    .then(|| target.run_regression(&name, &saved_failure, options, stop_flag, &mut causes))
                    .flatten()
            }
            (Ok(RegressionContent::Component(capsule)), _) => {
                checksum.update(capsule.text.as_bytes());
                is_due
                    .then(|| target.run_component_regression(&name, &capsule, &mut runners, &mut causes))
                    // An interrupted test has no result.
                    .filter(|_| !stop_flag.load(Ordering::Relaxed))
            }
            (Ok(RegressionContent::Cluster(_)), None) => {
                is_due.then(|| unrunnable_regression(&name, "it tests a cluster, but no Raft is named"))
            }
            (Err(reason), _) => is_due.then(|| unrunnable_regression(&name, &reason)),
        };
        regressions.results.extend(result);
    }
    regressions.checksum = checksum.finalize();
    RegressionResults { regressions, causes, exemptions: target.exemptions() }
}

/// Loads the regressions that the command covers, and says how many there are.
fn find_regressions(target: &RegressionTarget<'_>, folder: &Path) -> Vec<StoredRegression> {
    let tests = load_own_regressions(target.global_args);
    let folder = folder.display();
    if tests.is_empty() && target.regressions_only {
        let program = &target.command_options.program;
        eprint(format_args!(
            "note: no regression tests in {folder}; `{program} test` saves its failures there"
        ));
    } else if !tests.is_empty() && !target.global_args.quiet {
        eprint(format_args!("Found {} in {folder}", pluralize(tests.len() as u64, "regression")));
    }
    tests
}

fn unrunnable_regression(name: &str, reason: &str) -> Regression {
    let explanation = format!("cannot run: {reason}; edit or delete the regression");
    Regression::new(name, RegressionStatus::CannotRun, explanation)
}

impl RegressionTarget<'_> {
    /// Returns the waivers and known failures of the command line, the project file and the system
    /// under test. Those declared in scenario files are not included.
    fn exemptions(&self) -> Exemptions {
        let system_waivers = self.jobs.first().map(|job| job.batch().system_waivers());
        self.overrides.exemptions.effective_exemptions().union(&system_waivers.unwrap_or_default())
    }

    fn find_job(&self, scenario_name: &str) -> Option<&Job> {
        self.jobs.iter().find(|job| job.scenario.name() == scenario_name)
    }

    fn run_component_regression(
        &self,
        name: &str,
        capsule: &ComponentCapsule,
        runners: &mut [RegressionRunner<'_>],
        causes: &mut Vec<Cause>,
    ) -> Regression {
        let kind = capsule.kind;
        let Some(position) = self.components.iter().position(|component| component.kind() == kind) else {
            return unrunnable_regression(
                name,
                &format!("it tests a {}, but no `{}` is set", kind.noun, kind.key),
            );
        };
        let details = self.components[position].details();
        // The test functions of one crate share the folder, and each may have another machine or store.
        if self.global_args.only_part.is_some()
            && owning_test(name).is_none()
            && details.name() != capsule.component_name
        {
            let reason = format!("it belongs to the {} {}", kind.noun, capsule.component_name);
            return Regression::new(name, RegressionStatus::Skipped, reason);
        }
        let retest = runners[position](capsule, &self.exemptions());
        let with_status = |status, evidence| Regression::new(name, status, evidence);
        let mut result = match retest.verdict {
            RetestVerdict::Passed(evidence) => with_status(RegressionStatus::Passed, evidence),
            RetestVerdict::Known => {
                with_status(RegressionStatus::Skipped, "its failure is a known failure".to_owned())
            }
            RetestVerdict::Inconclusive(reason) => with_status(RegressionStatus::Inconclusive, reason),
            RetestVerdict::Aborted(reason) => {
                with_status(RegressionStatus::CannotRun, format!("cannot run: {reason}"))
            }
            RetestVerdict::Failed(failed) => {
                let FailedRegression { evidence, failure, capsule } = *failed;
                let mut result = with_status(RegressionStatus::Failed, evidence);
                result.heading = Some(component_failure_name(&failure));
                result.component = (!self.reported_components.contains(&kind)).then(|| details.label());
                result.property = Some(failure.property);
                result.facts.extend(failure.explanation.cause.map(|cause| format!("Likely cause: {cause}.")));
                result.file = self.save_current_run(name, &capsule.text);
                result
            }
        };
        (result.runs, result.recorded) = (retest.runs.into(), Some(capsule.property.clone()));
        causes.extend(retest.causes);
        result
    }

    /// Stores the file that reproduces a test's failure on the current system, and returns its path.
    fn save_current_run(&self, name: &str, text: &str) -> Option<String> {
        let file = format!("regression-{}", name.replace('/', "+"));
        let print_warning =
            |error| eprint(format_args!("warning: cannot save the current run of {name}: {error}"));
        ReportFolder::open(self.report_dir)
            .and_then(|folder| folder.save_as_reproduced(&file, text))
            .map_err(print_warning)
            .ok()
    }

    /// Runs one regression test. Returns `None` if the user interrupted the run.
    fn run_regression(
        &self,
        name: &str,
        saved_failure: &SavedFailure,
        options: FuzzOptions,
        stop_flag: &AtomicBool,
        causes: &mut Vec<Cause>,
    ) -> Option<Regression> {
        let progress = ProgressKind::from_args(self.global_args);
        let retried =
            retry_failures(slice::from_ref(saved_failure), &ATTEMPTS, options, stop_flag, progress).pop()?;
        let mut result = match retried.verdict {
            RetryVerdict::Interrupted if stop_flag.load(Ordering::Relaxed) => return None,
            RetryVerdict::Interrupted => unrunnable_regression(name, "a run did not finish"),
            RetryVerdict::Rejected(reason) => unrunnable_regression(name, &reason),
            RetryVerdict::Failed(failed) => self.report_failure(name, *failed),
            RetryVerdict::Skipped(reason) => Regression::new(name, RegressionStatus::Skipped, reason),
            RetryVerdict::Inconclusive(reason) => {
                Regression::new(name, RegressionStatus::Inconclusive, reason)
            }
            RetryVerdict::Passed(evidence) => {
                let mut result = Regression::new(name, RegressionStatus::Passed, evidence);
                result.limitation = saved_failure.limitation(retried.nearby_runs).map(str::to_owned);
                result
            }
        };
        result.runs = retried.runs;
        result.recorded = saved_failure.property().map(|property| property.name().to_owned());
        causes.extend(retried.causes);
        Some(result)
    }

    /// Describes a failed run, and stores a file that reproduces it on the current system.
    fn report_failure(&self, name: &str, failed: FailedAttempt) -> Regression {
        let FailedAttempt { job, run, capsule, description, .. } = failed;
        let nondeterministic_seed = run.summary.difference.map(|difference| difference.seed);
        let status = if nondeterministic_seed.is_some() {
            RegressionStatus::Nondeterministic
        } else {
            RegressionStatus::Failed
        };
        let (failure, text) = capsule.filter(|_| nondeterministic_seed.is_none()).unzip();
        let property = failure.as_ref().map(|failure| failure.property);
        let mut result = Regression::new(name, status, description);
        result.property = property.map(|property| property.name().to_owned());
        result.facts = failure.map(|failure| failure.facts).unwrap_or_default();
        let seed = nondeterministic_seed.or(run.hung_seed).unwrap_or(job.seeds.first());
        let text = text.unwrap_or_else(|| resolved_scenario(&job.batch(), seed, None));
        result.file = self.save_current_run(name, &text);
        result
    }
}

/// A target that has a Raft, to which a cluster's regression tests are adapted.
struct ClusterTarget<'a> {
    target: &'a RegressionTarget<'a>,
    system_name: String,
    runner: RunnerFactory,
    bug: Option<String>,
    /// Whether this is the project's system, to which its options apply.
    is_project_system: bool,
}

impl<'a> ClusterTarget<'a> {
    /// A scenario that names another system or plants a bug keeps them in `test`, and so does its regression.
    fn new(target: &'a RegressionTarget<'a>, system: &SystemEntry, capsule: &Scenario) -> Self {
        let job = capsule.recorded_failure().and(target.find_job(capsule.name()));
        let (system_name, bug) = match job.map(|job| plan_for_original_seed(capsule, job).system) {
            Some(config) => (config.name, config.bug),
            None => (system.name.to_owned(), target.command_options.overrides.bug.clone()),
        };
        let runner = job.map_or(system.runner, |job| job.runner);
        Self { target, is_project_system: system_name == system.name, system_name, runner, bug }
    }

    fn prepare_saved_failure(&self, capsule: &Scenario, original: Option<&Scenario>) -> SavedFailure {
        let failure = capsule.recorded_failure();
        let plan = if failure.is_some() { default_plan(capsule) } else { plan_of_plain_scenario(capsule) };
        let scenario_job = failure.and(self.target.find_job(capsule.name()));
        let keeps_expectations = failure.is_none_or(RecordedFailure::is_unmet_expectation);
        let is_unshrunk = failure.is_some_and(|failure| failure.shrunk_from.is_none());
        // `--set` is no edit of the scenario, and does not apply to regressions.
        let unchanged_job = scenario_job.filter(|_| self.target.overrides.settings.is_empty());
        let original = match original {
            _ if keeps_expectations => unchanged_job.map(|job| plan_for_retry(capsule, job)),
            Some(original) => {
                // That file records no failure, so only its capsule shows the defaults of its release.
                let mut original = default_plan(original);
                restore_old_defaults(&mut original, &plan);
                Some(original)
            }
            // Allow other seeds only if the plan injects random faults, which are valid for any seed.
            None if is_unshrunk => Some(Plan { free: !plan.chaos.is_empty(), ..plan.clone() }),
            None => scenario_job.or_else(|| self.target.find_job(&format!("suite-{}", capsule.name()))).map(
                |job| {
                    let mut original = plan_for_original_seed(capsule, job);
                    let recorded_options = self.adapt_plan_to_system(plan.clone(), false).system.options;
                    original
                        .system
                        .options
                        .extend(recorded_options.into_iter().filter(|(name, _)| !is_feature_option(name)));
                    original
                },
            ),
        };
        let exemptions = match scenario_job {
            Some(job) => job.scenario.exemptions().clone(),
            None if failure.is_some() => self.target.exemptions(),
            None => self.target.overrides.exemptions.apply_to_scenario(capsule.clone()).exemptions().clone(),
        };
        let adapt = |mut plan: Plan| {
            if let Some(job) = unchanged_job {
                judge_as_scenario(&mut plan, capsule, job);
            }
            self.adapt_plan_to_system(plan, keeps_expectations)
        };
        SavedFailure {
            failure: failure.cloned(),
            recorded_plan: adapt(plan),
            unshrunk_plan: original.map(adapt),
            is_scenario_edited: unchanged_job.is_some_and(|job| is_scenario_edited(capsule, job)),
            runner_factory: self.runner,
            exemptions,
        }
    }

    /// Adapts a recorded plan to the current system under test, its planted bug and the constraints in
    /// the project file.
    fn adapt_plan_to_system(&self, mut plan: Plan, keeps_expectations: bool) -> Plan {
        if !keeps_expectations {
            plan = plan.without_expectations();
        }
        plan.system.bug.clone_from(&self.bug);
        if plan.system.name != self.system_name {
            // The failure may depend on the recorded tuning options, so keep each one that the new system
            // accepts.
            let system_options = plan.system.options.clone();
            let mut runner = (self.runner)();
            plan.system = plan.system.for_system(&self.system_name);
            for (name, value) in system_options {
                let mut tuned_plan = plan.clone();
                tuned_plan.system.options.insert(name, value);
                if runner.refusal(&tuned_plan).is_none() {
                    plan = tuned_plan;
                }
            }
        }
        if let Some(project) = self.target.global_args.project.as_ref().filter(|_| self.is_project_system) {
            // Recorded system options take precedence over the project's, because other values could hide the
            // bug.
            let recorded_options = plan.system.options.clone();
            project.constrain_plan(&mut plan);
            plan.system.options.extend(recorded_options);
        }
        plan
    }
}

/// The run of a scenario that records no failure. A plan has no `min_runs`, so this applies what that says about one run.
fn plan_of_plain_scenario(scenario: &Scenario) -> Plan {
    let mut plan = default_plan(scenario);
    // A regression test fails while the violation occurs.
    plan.expect.retain(|expectation| !matches!(expectation, Claim::Violates(_)));
    if scenario.single_run_can_fail() {
        Plan { free: false, ..plan }
    } else if plan.free && plan.chaos.is_empty() && scenario.min_runs() > 1 {
        single_run_plan(&plan)
    } else {
        plan
    }
}

fn is_feature_option(option: &str) -> bool {
    FEATURE_OPTIONS.iter().any(|feature| option.ends_with(feature))
}
