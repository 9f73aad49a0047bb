//! What `test` does around the cluster's campaign. Before it, the regression tests and the components
//! run, because they are quick. After it, new failures are saved as regression tests.

use crate::args::TestArgs;
use crate::campaign::engine::CampaignHooks;
use crate::campaign::retry::regressions::{self, RegressionResults, RegressionTarget};
use crate::commands::test::component::ComponentPlan;
use crate::commands::test::known_failures::record_known_failures;
use crate::error::CliError;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions};
use whitewater_campaign::internal::ComponentResults;
use whitewater_report::internal::ComponentReportExt;
use whitewater_report::test_report::TestReport;

pub(super) struct TestHooks<'a> {
    test_args: &'a TestArgs,
    target: RegressionTarget<'a>,
    component_plans: &'a [ComponentPlan<'a>],
    stop_flag: &'a AtomicBool,
    regression_results: Option<RegressionResults>,
    component_results: Vec<(ComponentResults, CauseCounts)>,
}

impl<'a> TestHooks<'a> {
    pub(super) fn new(
        test_args: &'a TestArgs,
        target: RegressionTarget<'a>,
        component_plans: &'a [ComponentPlan<'a>],
        stop_flag: &'a AtomicBool,
    ) -> Self {
        Self {
            test_args,
            target,
            component_plans,
            stop_flag,
            regression_results: None,
            component_results: Vec::new(),
        }
    }
}

impl CampaignHooks for TestHooks<'_> {
    fn before_campaign(&mut self, options: FuzzOptions) -> bool {
        let Self { test_args, stop_flag, .. } = *self;
        let results = regressions::run_regressions(&self.target, test_args.regressions, options, stop_flag);
        let mut has_failed = self.regression_results.insert(results).has_failure();
        // A component that `--only` leaves out is not named in the result.
        for plan in self.component_plans.iter().filter(|plan| plan.has_runs() || test_args.regressions) {
            let (results, causes) = match has_failed && test_args.fail_fast {
                true => (plan.empty_results.clone(), CauseCounts::default()),
                false => plan.run(),
            };
            has_failed |= !results.failures.is_empty();
            self.component_results.push((results, causes));
        }
        has_failed
    }

    fn after_campaign(&mut self, report: &mut TestReport) -> Result<(), CliError> {
        if let Some(results) = self.regression_results.take() {
            results.add_to_report(report);
        }
        for (results, causes) in self.component_results.drain(..) {
            report.causes.merge(&causes);
            report.add_component(results, &self.target.command_options.program);
        }
        let global_args = self.target.global_args;
        if let Some(project) = global_args.project.as_ref().filter(|_| self.test_args.record_known_failures) {
            record_known_failures(report, project)?;
        }
        regressions::save_regressions(report, global_args)
    }
}
