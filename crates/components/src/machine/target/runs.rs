//! Runs the seeds of a state machine for a campaign.

use crate::kind::ComponentScenario;
use crate::kind::capsule::ComponentCapsule;
use crate::kind::component::{
    Component, ComponentError, Replay, ReplayOptions, Retest, RunFailure, RunInput, RunOutcome,
};
use crate::kind::results::{ComponentFailure, Details};
use crate::machine::MACHINE;
use crate::machine::capsule::MachineCapsule;
use crate::machine::cause::{causes_of, group_name};
use crate::machine::details::MachineDetails;
use crate::machine::target::example::Example;
use crate::machine::target::program::ProgramHost;
use crate::machine::target::sandbox::TempSandbox;
use crate::machine::target::{MachineTarget, Worker, check, regression, replay};
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{CallKind, Evidence, REFERENCE_NODE, ScriptKind, Symptom, Verdict};

/// There is one run that waits for the real clock for this many others, up to [`MAX_CLOCK_RUNS`].
const RUNS_PER_CLOCK_RUN: u64 = 2_000;
const MAX_CLOCK_RUNS: u64 = 8;

impl MachineTarget {
    fn details_with(&self, evidence: Evidence, old_build_failure: Option<String>) -> Box<dyn Details> {
        let (declared, has_old_build) = (self.declarations().clone(), self.has_old_build());
        Box::new(MachineDetails { declared, has_old_build, evidence, old_build_failure })
    }
}

impl Component for MachineTarget {
    type Worker<'a> = Worker<'a>;
    type Example = Example;
    type Capsule = MachineCapsule;

    fn details(&self) -> Box<dyn Details> {
        self.details_with(Evidence::default(), None)
    }

    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)> {
        let run_count = |scenario| match scenario {
            ScriptKind::Replicas => Some(runs),
            ScriptKind::Upgrade => self.has_old_build().then(|| runs.div_ceil(2)),
            ScriptKind::Clock => (!self.declarations().simulated_clock)
                .then(|| runs.div_ceil(RUNS_PER_CLOCK_RUN).min(MAX_CLOCK_RUNS)),
        };
        let with_runs = |scenario| Some((MACHINE.scenario(scenario as usize), run_count(scenario)?));
        ScriptKind::ALL.into_iter().filter_map(with_runs).collect()
    }

    fn worker(&self) -> Worker<'_> {
        Worker {
            new: ProgramHost::new(&self.new),
            old: self.old.as_ref().map(ProgramHost::new),
            sandbox: TempSandbox::default(),
        }
    }

    fn run_seed(
        &self,
        worker: &mut Worker<'_>,
        (scenario, seed): (ComponentScenario, u64),
        exemptions: &Exemptions,
    ) -> RunOutcome<Example> {
        let scenario = ScriptKind::ALL[scenario.position];
        let outcome = worker.run_seed(scenario, seed);
        let (failure, old_build_failure, aborted) = match &outcome.verdict {
            Verdict::Passed => (None, None, None),
            Verdict::Failed(failure) => (Some(failure), None, None),
            Verdict::OldBuildFailed(failure) => (None, Some(failure), None),
            Verdict::Aborted(reason) => (None, None, Some(reason.clone())),
        };
        let symptom = failure.or(old_build_failure).map(|failure| &failure.symptom);
        let old_cause =
            old_build_failure.and_then(|failure| Some(causes_of(failure).first()?.text().to_owned()));
        let to_run_failure = |example: Example| RunFailure {
            causes: causes_of(example.failure()),
            group: group_name(example.failure(), exemptions),
            rank: 0,
            example,
        };
        RunOutcome {
            details: self.details_with(outcome.evidence.clone(), old_cause),
            is_skipped: old_build_failure.is_some(),
            aborted,
            has_hung: matches!(symptom, Some(Symptom::Hang(_))),
            has_lost_process: matches!(symptom, Some(Symptom::Exit(_) | Symptom::Protocol(_))),
            fails_for_any_seed: failure
                .is_some_and(|failure| failure.node == REFERENCE_NODE && failure.call == CallKind::Start),
            failures: Example::new(outcome, scenario, seed, None).map(to_run_failure).into_iter().collect(),
        }
    }

    fn shrink(
        &self,
        worker: &mut Worker<'_>,
        example: &mut Example,
        exemptions: &Exemptions,
        stop_flag: &AtomicBool,
    ) {
        example.shrink(worker, exemptions, stop_flag);
    }

    fn capsule(&self, example: &Example) -> ComponentCapsule {
        example.capsule(&self.declarations().name)
    }

    fn explain(&self, worker: &mut Worker<'_>, example: &Example) -> ComponentFailure {
        example.explain(worker)
    }

    fn check(&self) -> Result<String, ComponentError> {
        check::check_machine(self)
    }

    fn replay(
        &self,
        input: &RunInput<MachineCapsule>,
        options: ReplayOptions<'_>,
    ) -> Result<Replay, ComponentError> {
        replay::replay(self, input, options)
    }

    fn retest(
        &self,
        worker: &mut Worker<'_>,
        capsule: &MachineCapsule,
        exemptions: &Exemptions,
    ) -> Retest<Example> {
        regression::retest(worker, capsule, exemptions)
    }
}
