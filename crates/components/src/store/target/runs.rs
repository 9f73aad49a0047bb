//! Runs the seeds of a log store for a campaign.

use crate::kind::ComponentScenario;
use crate::kind::capsule::ComponentCapsule;
use crate::kind::component::{
    Component, ComponentError, Replay, ReplayOptions, Retest, RunFailure, RunInput, RunOutcome,
};
use crate::kind::results::{ComponentFailure, Details};
use crate::store::STORE;
use crate::store::capsule::to_capsule;
use crate::store::details::StoreDetails;
use crate::store::target::example::{Example, cause_of, unpack};
use crate::store::target::host::StoreHost;
use crate::store::target::{StoreTarget, check, regression, replay};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_store::Part;
use whitewater_store::internal::{ErrorKind, Evidence, Failure, Scenario, StoreCapsule, run_seed};

/// The runs of each scenario in the default profile. The first four add up to `store_runs`, and the others come on top.
const SHARES: [(Scenario, u64); 10] = [
    (Scenario::Crash, 16),
    (Scenario::SecondCrash, 16),
    (Scenario::FailedFsync, 8),
    (Scenario::FullDisk, 8),
    (Scenario::FlippedBit, 8),
    (Scenario::Aged, 8),
    (Scenario::Segments, 6),
    (Scenario::Values, 8),
    (Scenario::Long, 2),
    (Scenario::Cleanup, 4),
];
const TOTAL_SHARES: u64 = 48;

impl StoreTarget<'_> {
    fn details_with(&self, evidence: Evidence) -> Box<dyn Details> {
        let declared = self.declarations().clone();
        Box::new(StoreDetails { declared, evidence, cluster_disk: self.cluster_disk })
    }
}

impl Component for StoreTarget<'_> {
    type Worker<'a>
        = StoreHost<'a>
    where
        Self: 'a;
    type Example = Example;
    type Capsule = StoreCapsule;

    fn details(&self) -> Box<dyn Details> {
        self.details_with(Evidence::default())
    }

    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)> {
        let declared = self.declarations();
        let applies = |scenario| {
            (scenario != Scenario::FlippedBit || declared.detects_corruption)
                && (scenario != Scenario::Segments || declared.keeps(Part::Log))
                && (scenario != Scenario::Cleanup
                    || declared.keeps(Part::Log)
                    || declared.keeps(Part::Snapshot))
        };
        // The tolerance of a known failure's recorded count grows with the square root of the runs. If the large
        // scenarios grew faster, they would exceed a count that was recorded without them.
        let large_runs = runs.min(runs.saturating_mul(TOTAL_SHARES).isqrt());
        let shares = SHARES.into_iter().filter(|(scenario, _)| applies(*scenario));
        shares
            .map(|(scenario, share)| {
                let runs = if scenario >= Scenario::Aged { large_runs } else { runs };
                (STORE.scenario(scenario as usize), runs.saturating_mul(share).div_ceil(TOTAL_SHARES))
            })
            .collect()
    }

    fn worker(&self) -> StoreHost<'_> {
        StoreHost::new(&self.program, self.stop_flag)
    }

    fn run_seed(
        &self,
        host: &mut StoreHost<'_>,
        (scenario, seed): (ComponentScenario, u64),
        _: &Exemptions,
    ) -> RunOutcome<Example> {
        let scenario = Scenario::ALL[scenario.position];
        let outcome = run_seed(host, scenario, seed);
        let has_error = |kind| outcome.failures.iter().any(|failure| failure.error_kind() == Some(kind));
        let to_run_failure = |failure: Failure| RunFailure {
            causes: vec![cause_of(&failure)],
            // One bug can have many error messages, so they are not part of the group's name.
            group: failure.heading(),
            rank: failure.rank(),
            example: Example::new(failure, scenario, seed, None),
        };
        RunOutcome {
            is_skipped: false,
            has_hung: has_error(ErrorKind::Hang),
            // Exiting is a common way to refuse a folder, and each run limits its own restarts.
            has_lost_process: has_error(ErrorKind::Protocol),
            fails_for_any_seed: outcome.failures.iter().any(Failure::is_at_first_open),
            details: self.details_with(outcome.evidence),
            aborted: outcome.aborted,
            failures: outcome.failures.into_iter().map(to_run_failure).collect(),
        }
    }

    fn shrink(
        &self,
        host: &mut StoreHost<'_>,
        example: &mut Example,
        exemptions: &Exemptions,
        _: &AtomicBool,
    ) {
        example.shrink(host, &|failure| !exemptions.is_known(&cause_of(failure)));
    }

    fn capsule(&self, example: &Example) -> ComponentCapsule {
        to_capsule(&example.capsule(&self.declarations().name))
    }

    fn explain(&self, host: &mut StoreHost<'_>, example: &Example) -> ComponentFailure {
        example.explain(host, &self.declarations().name)
    }

    fn unpack(&self, capsule: &ComponentCapsule, report_dir: &Path) -> Result<Option<String>, String> {
        unpack(capsule, report_dir)
    }

    fn check(&self) -> Result<String, ComponentError> {
        check::check_store(self)
    }

    fn replay(
        &self,
        input: &RunInput<StoreCapsule>,
        options: ReplayOptions<'_>,
    ) -> Result<Replay, ComponentError> {
        replay::replay(self, input, options)
    }

    fn retest(
        &self,
        host: &mut StoreHost<'_>,
        capsule: &StoreCapsule,
        exemptions: &Exemptions,
    ) -> Retest<Example> {
        regression::retest(host, capsule, exemptions)
    }
}
