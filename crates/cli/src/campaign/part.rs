//! The interface between the driver of a campaign and its parts.

use crate::args::{FuzzArgs, GlobalArgs};
use crate::campaign::files::CampaignFiles;
use crate::campaign::retry::regressions::{RegressionTarget, run_regressions};
use crate::campaign::state::CampaignState;
use crate::output::campaign::NdjsonStream;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use whitewater_campaign::fuzz::FuzzOptions;
use whitewater_report::test_report::TestReport;

/// One thing that a campaign runs: the regression tests, a component or the cluster.
pub(crate) trait Part {
    /// Whether it has seeds, and so gets a share of a time limit.
    fn has_seeds(&self) -> bool;

    /// Adds its results before the first run, so that even an unfinished report lists it.
    fn register(&self, _state: &mut CampaignState<'_>) {}

    /// Checks that its results in a checkpoint still hold. An error says why they do not.
    fn verify(&mut self, _checkpoint: &TestReport, _context: &PartContext<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Continues from its results in the context's state, and stores the new ones there. Returns true if it failed.
    fn run(
        &mut self,
        time_limit: Option<Duration>,
        context: &mut PartContext<'_>,
        stream: &mut NdjsonStream<'_>,
    ) -> bool;
}

/// What the driver lends to each part.
pub(crate) struct PartContext<'a> {
    pub(super) args: &'a FuzzArgs,
    pub(super) global_args: &'a GlobalArgs,
    pub(super) options: FuzzOptions,
    pub(super) stop_flag: &'a AtomicBool,
    pub(super) state: CampaignState<'a>,
    pub(super) files: CampaignFiles,
}

impl Part for RegressionTarget<'_> {
    fn has_seeds(&self) -> bool {
        false
    }

    fn run(&mut self, _: Option<Duration>, context: &mut PartContext<'_>, _: &mut NdjsonStream<'_>) -> bool {
        context
            .state
            .regressions
            .insert(run_regressions(self, context.options, context.stop_flag))
            .has_failure()
    }
}
