//! Chooses the seeds of the state machine and of the log store for `test`.

use crate::args::{GlobalArgs, TestArgs};
use crate::commands::test::budget::{TestBudget, steps_per_run};
use crate::component::Components;
use crate::component::runs::{Component, ComponentRuns};
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::internal::{ComponentResults, ComponentScenario, RunCounts, ScenarioResults};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_report::format::{pluralize, printable};

/// Runs the seeds of a component, starting from its empty results.
type RunFn<'a> = Box<dyn Fn(ComponentResults) -> (ComponentResults, CauseCounts) + 'a>;

/// One component's part of a test.
pub(super) struct ComponentPlan<'a> {
    /// The results before the first run.
    pub(super) empty_results: ComponentResults,
    run: RunFn<'a>,
}

/// What all plans of one test share.
#[derive(Clone, Copy)]
pub(super) struct PlanSettings<'a> {
    pub(super) test_args: &'a TestArgs,
    pub(super) global_args: &'a GlobalArgs,
    pub(super) budget: &'a TestBudget,
    pub(super) stop_flag: &'a AtomicBool,
}

pub(super) fn plan_components<'a>(
    components: &'a Components<'_>,
    settings: PlanSettings<'a>,
) -> Vec<ComponentPlan<'a>> {
    let machine_plan = components.machine.iter().map(|target| ComponentPlan::new(target, settings));
    machine_plan.chain(components.store.iter().map(|target| ComponentPlan::new(target, settings))).collect()
}

impl<'a> ComponentPlan<'a> {
    fn new(target: &'a impl Component, settings: PlanSettings<'a>) -> Self {
        let PlanSettings { test_args, global_args, budget, stop_flag } = settings;
        let details = target.details();
        let (kind, shard) = (details.kind(), test_args.shard.unwrap_or(Shard::WHOLE));
        let runs = budget.component_runs[kind as usize];
        let (selected, omitted): (Vec<_>, Vec<_>) =
            target.scenarios(runs).into_iter().partition(|(scenario, _)| {
                let is_skipped = budget.skipped_scenarios.iter().any(|name| name == scenario.name());
                !test_args.regressions && !is_skipped && test_args.selects(scenario.name())
            });
        let seeds = Vec::from_iter(selected.iter().map(|(_, runs)| budget.seeds_for(*runs)));
        let scenario_results =
            |((scenario, _), seeds): (&(ComponentScenario, u64), &SeedRange)| ScenarioResults {
                scenario: *scenario,
                runs: RunCounts { wanted: shard.count(*seeds) as u64, ..RunCounts::default() },
            };
        let empty_results = ComponentResults {
            details,
            flags: Vec::new(),
            profile: test_args.profile.clone(),
            budget: runs.saturating_mul(steps_per_run(kind)),
            first_seed: budget.first_seed,
            filtered: !omitted.is_empty(),
            scenarios: selected.iter().zip(&seeds).map(scenario_results).collect(),
            failures: Vec::new(),
            stop_reason: None,
            command: String::new(),
        };
        let run = move |results: ComponentResults| {
            if !seeds.is_empty() && !global_args.quiet {
                let (name, runs) =
                    (printable(results.details.name()), pluralize(results.total_runs().wanted, "run"));
                eprint(format_args!(
                    "Testing {} {name} with {runs}, profile {}",
                    kind.noun(),
                    results.profile
                ));
            }
            let runs = ComponentRuns {
                target,
                seeds: seeds.clone(),
                shard,
                threads: test_args.threads.count(),
                fail_fast: test_args.fail_fast,
                shrinks: !test_args.no_shrink,
                exemptions: &test_args.changes.exemptions.effective_exemptions(),
                // The campaign has already reported it if the folder cannot be written.
                folder: ReportFolder::open(&test_args.folder.report_dir).ok(),
                global_args,
                stop_flag,
            };
            runs.run(results)
        };
        Self { empty_results, run: Box::new(run) }
    }

    pub(super) fn has_runs(&self) -> bool {
        !self.empty_results.scenarios.is_empty()
    }

    pub(super) fn run(&self) -> (ComponentResults, CauseCounts) {
        (self.run)(self.empty_results.clone())
    }
}
