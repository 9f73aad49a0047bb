//! What `test` does around the cluster's campaign. Before it, the regression tests and the state machine
//! run, because they are quick. After it, new failures are saved as regression tests.

use crate::args::TestArgs;
use crate::campaign::engine::CampaignHooks;
use crate::campaign::retry::regressions::{self, RegressionResults, RegressionTarget};
use crate::commands::test::known_failures::record_known_failures;
use crate::commands::test::machine::MachinePlan;
use crate::error::CliError;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions};
use whitewater_campaign::internal::MachineResults;
use whitewater_report::internal::MachineReportExt;
use whitewater_report::test_report::TestReport;

pub(super) struct TestHooks<'a> {
    test_args: &'a TestArgs,
    target: RegressionTarget<'a>,
    machine_plan: Option<&'a MachinePlan<'a>>,
    stop_flag: &'a AtomicBool,
    regression_results: Option<RegressionResults>,
    machine_results: Option<(MachineResults, CauseCounts)>,
}

impl<'a> TestHooks<'a> {
    pub(super) fn new(
        test_args: &'a TestArgs,
        target: RegressionTarget<'a>,
        machine_plan: Option<&'a MachinePlan<'a>>,
        stop_flag: &'a AtomicBool,
    ) -> Self {
        Self { test_args, target, machine_plan, stop_flag, regression_results: None, machine_results: None }
    }
}

impl CampaignHooks for TestHooks<'_> {
    fn before_campaign(&mut self, options: FuzzOptions) -> bool {
        let Self { test_args, stop_flag, .. } = *self;
        let results = regressions::run_regressions(&self.target, test_args.regressions, options, stop_flag);
        let has_failed = self.regression_results.insert(results).has_failure();
        // A machine that `--only` leaves out is not named in the result.
        let plan = self.machine_plan.filter(|plan| plan.has_runs() || test_args.regressions);
        self.machine_results = plan.map(|plan| match has_failed && test_args.fail_fast {
            true => (plan.empty_results.clone(), CauseCounts::default()),
            false => plan.run(test_args, self.target.global_args, stop_flag),
        });
        has_failed || self.machine_results.as_ref().is_some_and(|(results, _)| !results.failures.is_empty())
    }

    fn after_campaign(&mut self, report: &mut TestReport) -> Result<(), CliError> {
        if let Some(results) = self.regression_results.take() {
            results.add_to_report(report);
        }
        if let Some((results, causes)) = self.machine_results.take() {
            report.causes.merge(&causes);
            report.set_machine(results, &self.target.command_options.program);
        }
        let global_args = self.target.global_args;
        if let Some(project) = global_args.project.as_ref().filter(|_| self.test_args.record_known_failures) {
            record_known_failures(report, project)?;
        }
        regressions::save_regressions(report, global_args)
    }
}
