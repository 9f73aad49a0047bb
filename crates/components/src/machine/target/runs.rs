//! Runs the seeds of a state machine for a campaign.

use crate::kind::ComponentScenario;
use crate::kind::capsule::ComponentCapsule;
use crate::kind::component::{
    Component, ComponentError, Replay, ReplayOptions, Retest, RunFailure, RunInput, RunOutcome,
};
use crate::kind::results::{ComponentFailure, Details};
use crate::machine::MACHINE;
use crate::machine::capsule::MachineCapsule;
use crate::machine::cause::{causes_of, group_name, symptom_name};
use crate::machine::details::MachineDetails;
use crate::machine::target::example::Example;
use crate::machine::target::program::ProgramHost;
use crate::machine::target::sandbox::TempSandbox;
use crate::machine::target::{MachineTarget, Worker, check, regression, replay};
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_host::CAN_RECORD;
use whitewater_machine::internal::{
    CallKind, Evidence, Exclusion, Hazard, REFERENCE_NODE, ScriptKind, Symptom, Verdict,
};

/// There is one run that waits for the real clock for this many others, up to [`MAX_CLOCK_RUNS`].
const RUNS_PER_CLOCK_RUN: u64 = 2_000;
const MAX_CLOCK_RUNS: u64 = 8;

/// For this many runs of `machine/replicas`, there is one with a long log, and one with disk faults.
const RUNS_PER_LONG_RUN: u64 = 200;
const RUNS_PER_DISK_RUN: u64 = 8;

/// Likewise for rolling upgrades. Without a version gate they cannot fail, so there are fewer.
const RUNS_PER_ROLLING_RUN: u64 = 4;
const RUNS_PER_UNGATED_RUN: u64 = 20;

impl MachineTarget {
    fn details_with(&self, evidence: Evidence) -> MachineDetails {
        let (declared, has_old_build) = (self.declarations().clone(), self.has_old_build());
        let has_equal_builds = self.old.as_ref().is_some_and(|old| old.has_same_command(&self.new));
        MachineDetails { declared, has_old_build, has_equal_builds, evidence, ..MachineDetails::default() }
    }
}

impl Component for MachineTarget {
    type Worker<'a> = Worker<'a>;
    type Example = Example;
    type Capsule = MachineCapsule;

    fn details(&self) -> Box<dyn Details> {
        Box::new(self.details_with(Evidence::default()))
    }

    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)> {
        let declared = self.declarations();
        let has_disk_faults = declared.durable
            && (declared.allows(Exclusion::PowerFailures) || declared.allows(Exclusion::FullDisk));
        let run_count = |scenario| match scenario {
            ScriptKind::LongLog => Some(runs.div_ceil(RUNS_PER_LONG_RUN)),
            ScriptKind::Disk => (has_disk_faults && CAN_RECORD).then(|| runs.div_ceil(RUNS_PER_DISK_RUN)),
            ScriptKind::Rolling => self.has_old_build().then(|| {
                runs.div_ceil(if declared.has_version_gate() {
                    RUNS_PER_ROLLING_RUN
                } else {
                    RUNS_PER_UNGATED_RUN
                })
            }),
            ScriptKind::Replicas => Some(runs),
            ScriptKind::Upgrade => self.has_old_build().then(|| runs.div_ceil(2)),
            ScriptKind::Clock => (!declared.simulated_clock && declared.allows(Exclusion::ClockSkew))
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
        let mut details = self.details_with(outcome.evidence.clone());
        let (mut failure, mut symptom, mut aborted) = (None, None, None);
        match &outcome.verdict {
            Verdict::Passed => {}
            // Without a gate, the generator may draw commands that the service holds back during an upgrade.
            Verdict::Failed(found)
                if found.hazard == Some(Hazard::RollingUpgrade)
                    && !self.declarations().has_version_gate() =>
            {
                details.ungated_failure = Some((seed, symptom_name(found)));
            }
            Verdict::Failed(found) => (failure, symptom) = (Some(found), Some(&found.symptom)),
            Verdict::OldBuildFailed(found) => {
                symptom = Some(&found.symptom);
                details.old_build_failure = causes_of(found).first().map(|cause| cause.text().to_owned());
            }
            Verdict::Skipped(gap) => _ = details.skip_reasons.insert(scenario, gap.clone()),
            Verdict::Aborted(reason) => aborted = Some(reason.clone()),
        }
        let has_failed = failure.is_some();
        let to_run_failure = |example: Example| RunFailure {
            causes: causes_of(example.failure()),
            group: group_name(example.failure(), exemptions),
            rank: 0,
            example,
        };
        RunOutcome {
            details: Box::new(details),
            is_skipped: !has_failed && !matches!(outcome.verdict, Verdict::Passed | Verdict::Aborted(_)),
            aborted,
            has_hung: matches!(symptom, Some(Symptom::Hang(_))),
            has_lost_process: matches!(symptom, Some(Symptom::Exit(_) | Symptom::Protocol(_))),
            fails_for_any_seed: failure
                .is_some_and(|failure| failure.node == REFERENCE_NODE && failure.call == CallKind::Start),
            failures: Example::new(outcome, scenario, seed, None)
                .filter(|_| has_failed)
                .map(to_run_failure)
                .into_iter()
                .collect(),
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
