//! Chooses the seeds of the state machine for `test`.

use crate::args::{GlobalArgs, TestArgs};
use crate::commands::test::budget::{STEPS_PER_MACHINE_RUN, TestBudget};
use crate::machine::MachineTarget;
use crate::machine::runs::MachineRuns;
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::internal::{MachineResults, RunCounts, ScenarioResults};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_machine::internal::{Evidence, ScriptKind};
use whitewater_report::format::pluralize;

/// There is one run that waits for the real clock for this many others, up to [`MAX_CLOCK_RUNS`].
const RUNS_PER_CLOCK_RUN: u64 = 2_000;
const MAX_CLOCK_RUNS: u64 = 8;

/// The state machine's part of a test.
pub(super) struct MachinePlan<'a> {
    pub(super) target: &'a MachineTarget,
    /// The results before the first run.
    pub(super) empty_results: MachineResults,
    seeds: Vec<SeedRange>,
}

impl<'a> MachinePlan<'a> {
    pub(super) fn new(target: &'a MachineTarget, test_args: &TestArgs, budget: &TestBudget) -> Self {
        let runs = budget.machine_runs;
        let run_count = |scenario| match scenario {
            ScriptKind::Replicas => Some(runs),
            ScriptKind::Upgrade => target.has_old_build().then(|| runs.div_ceil(2)),
            ScriptKind::Clock => (!target.declarations().simulated_clock)
                .then(|| runs.div_ceil(RUNS_PER_CLOCK_RUN).min(MAX_CLOCK_RUNS)),
        };
        let applicable =
            ScriptKind::ALL.into_iter().filter_map(|scenario| Some((scenario, run_count(scenario)?)));
        let (selected, omitted): (Vec<_>, Vec<_>) = applicable.partition(|(scenario, _)| {
            let is_skipped = budget.skipped_scenarios.iter().any(|name| name == scenario.name());
            !test_args.regressions && !is_skipped && test_args.selects(scenario.name())
        });
        let seeds = Vec::from_iter(selected.iter().map(|(_, runs)| budget.seeds_for(*runs)));
        let shard = test_args.shard.unwrap_or(Shard::WHOLE);
        let scenario_results = |((scenario, _), seeds): (&(ScriptKind, u64), &SeedRange)| ScenarioResults {
            scenario: *scenario,
            runs: RunCounts { wanted: shard.count(*seeds) as u64, ..RunCounts::default() },
        };
        let empty_results = MachineResults {
            declared: target.declarations().clone(),
            flags: Vec::new(),
            profile: test_args.profile.clone(),
            budget: runs.saturating_mul(STEPS_PER_MACHINE_RUN),
            first_seed: budget.first_seed,
            filtered: !omitted.is_empty(),
            has_old_build: target.has_old_build(),
            scenarios: selected.iter().zip(&seeds).map(scenario_results).collect(),
            evidence: Evidence::default(),
            failures: Vec::new(),
            old_build_failure: None,
            stop_reason: None,
            command: String::new(),
        };
        Self { target, empty_results, seeds }
    }

    pub(super) fn has_runs(&self) -> bool {
        !self.seeds.is_empty()
    }

    pub(super) fn run(
        &self,
        test_args: &TestArgs,
        global_args: &GlobalArgs,
        stop_flag: &AtomicBool,
    ) -> (MachineResults, CauseCounts) {
        if self.has_runs() && !global_args.quiet {
            let MachineResults { declared, profile, .. } = &self.empty_results;
            let runs = pluralize(self.empty_results.total_runs().wanted, "run");
            eprint(format_args!("Testing state machine {} with {runs}, profile {profile}", declared.name));
        }
        let runs = MachineRuns {
            target: self.target,
            seeds: self.seeds.clone(),
            shard: test_args.shard.unwrap_or(Shard::WHOLE),
            threads: test_args.threads.count(),
            fail_fast: test_args.fail_fast,
            shrinks: !test_args.no_shrink,
            exemptions: &test_args.changes.exemptions.effective_exemptions(),
            // The campaign has already reported it if the folder cannot be written.
            folder: ReportFolder::open(&test_args.folder.report_dir).ok(),
            global_args,
            stop_flag,
        };
        runs.run(self.empty_results.clone())
    }
}
