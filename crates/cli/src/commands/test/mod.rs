//! `test`: runs the saved regression tests, the state machine, the log store, the project's own scenarios and the
//! built-in scenario suite as one campaign.

mod budget;
mod component;
mod gaps;
mod hooks;
mod known_failures;

use crate::args::{GlobalArgs, TestArgs};
use crate::campaign::engine::{Campaign, build_jobs};
use crate::campaign::retry::regressions::RegressionTarget;
use crate::commands::test::budget::TestBudget;
use crate::commands::test::component::{ComponentPlan, PlanSettings, plan_components};
use crate::commands::test::hooks::TestHooks;
use crate::component::Components;
use crate::component::store::CRASHED_FOLDERS;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::{PreparedScenario, load_scenarios, prepare_scenarios, require_unique_names};
use crate::input::load::LoadedScenario;
use crate::input::overrides::{custom_default_system, uses_default_config};
use crate::input::systems::select_system;
use crate::output::eprint;
use crate::project::Project;
use crate::suite::{self, FeatureProbe, SUITE_SCENARIOS, SuiteScenario};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{ClusterDisk, ComponentScenario};
use whitewater_campaign::shard::Shard;
use whitewater_report::format::pluralize;
use whitewater_report::internal::SuiteExt;
use whitewater_report::subject::{shell_quote, start_message};
use whitewater_report::test_report::Suite;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_scenario::predicate::closest_match;
use whitewater_scenario::scenario::{Seeds, top_level_fields};
use whitewater_systems::SystemEntry;

/// Runs the `whitewater test` subcommand.
pub(crate) fn test(
    test_args: &TestArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let project = global_args.project.as_ref();
    if test_args.record_known_failures && project.is_none() {
        return Err(CliError::usage("--record-known-failures needs a project file")
            .with_help("create whitewater.toml, or pass --project"));
    }
    let mut components = Components::start(global_args, stop_flag)?;
    let system = system_under_test(test_args, global_args, systems, !components.is_empty())?;
    let budget = TestBudget::new(test_args, project, system.map_or(EXTERNAL_SYSTEM, |system| system.name))?;
    if let Some(store) = &mut components.store {
        store.crashed_folders = Some(test_args.folder.report_dir.join(CRASHED_FOLDERS));
        store.cluster_disk = system.map(|_| cluster_disk(project));
    }
    let mut plans =
        plan_components(&components, PlanSettings { test_args, global_args, budget: &budget, stop_flag });
    let mut probe = system.map(FeatureProbe::new);
    let (scenarios, suite_size) = match &mut probe {
        Some(probe) => load_cluster_scenarios(test_args, global_args, program, systems, probe)?,
        None => (Vec::new(), SuiteSize::default()),
    };
    project.map_or(Ok(()), |project| check_skipped_names(project, &scenarios))?;
    let fuzz_args = test_args.fuzz_args(Vec::new());
    let command_options = fuzz_args.runs.command_options(program);
    let mut rows = prepare_scenarios(&scenarios, None, &command_options, systems)?;
    let all_jobs = build_jobs(&rows, &test_args.folder.report_dir);
    let mut suite = Suite::new(&test_args.profile, budget.steps, budget.first_seed);
    if let Some((system, probe)) = system.zip(probe.as_mut()) {
        gaps::record_untested_features(&mut suite, &rows, system, probe);
    }
    project.into_iter().for_each(|project| record_excluded_faults(&mut suite, project));
    assign_seeds(&mut rows, &budget, suite_size.total_budget_shares, test_args.only.is_empty(), &mut suite);
    if test_args.regressions {
        rows.clear();
    } else {
        filter_scenarios(&mut rows, suite_size.unloaded_count, test_args, &budget, &mut suite);
        check_selection(&rows, &mut plans, system.is_some(), &mut suite)?;
        check_name_filters(test_args, &scenarios)?;
        print_test_plan(&rows, test_args, &budget, global_args);
    }
    let has_performance_bounds = |row: &PreparedScenario<'_>| {
        suite::find_scenario(&row.scenario_info.file)
            .is_some_and(|suite_entry| suite_entry.has_performance_bounds(budget.system))
    };
    if !uses_default_config(&test_args.changes) && rows.iter().any(has_performance_bounds) {
        suite.add_coverage_gap("performance bounds", "they apply only without [options], [assume] and --set");
    }
    // Add this warning last, so that it is printed directly above the final result.
    record_unused_project(&mut suite, global_args);
    let target = RegressionTarget {
        command_options: &command_options,
        system,
        components: &components,
        global_args,
        overrides: &test_args.changes,
        jobs: &all_jobs,
        report_dir: &test_args.folder.report_dir,
    };
    let suite = (!rows.is_empty()).then_some(suite);
    Campaign { args: &fuzz_args, scenario_rows: &rows, suite, global_args, program, systems, stop_flag }
        .run(&mut TestHooks::new(test_args, target, &plans, stop_flag))
}

/// The built-in scenarios that the system supports, including those that were not loaded.
#[derive(Default)]
struct SuiteSize {
    total_budget_shares: u64,
    unloaded_count: usize,
}

/// Loads the project's scenarios, and those of the suite that the system supports.
fn load_cluster_scenarios(
    test_args: &TestArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    probe: &mut FeatureProbe,
) -> Result<(Vec<LoadedScenario>, SuiteSize), CliError> {
    let mut suite_entries: Vec<&SuiteScenario> =
        SUITE_SCENARIOS.iter().filter(|suite_entry| suite_entry.missing_feature(probe).is_none()).collect();
    let total_budget_shares =
        suite_entries.iter().map(|suite_entry| suite_entry.budget_share(probe.system_name)).sum();
    let supported_scenario_count = suite_entries.len();
    // With `--set`, load only the selected scenarios, because the override may be invalid for the
    // others.
    suite_entries.retain(|suite_entry| {
        test_args.changes.settings.is_empty() || test_args.selects(&suite_entry.qualified_name())
    });
    let project_scenarios =
        global_args.project.iter().flat_map(|project| project.scenario_paths.iter().cloned());
    let suite_scenarios = suite_entries.iter().map(|suite_entry| suite_entry.qualified_name().into());
    let fuzz_args = test_args.fuzz_args(project_scenarios.chain(suite_scenarios).collect());
    let scenarios = load_scenarios(&fuzz_args.runs, global_args, program, systems)?;
    reject_capsules(&scenarios)?;
    let mut scenarios = require_unique_names(scenarios)?;
    for scenario in scenarios.iter_mut().filter(|scenario| suite::has_scenario(&scenario.file)) {
        // A suite scenario that the user's options rule out is reported as skipped, not as an error.
        (scenario.name, scenario.is_named_explicitly) = (scenario.file.clone(), false);
    }
    Ok((
        scenarios,
        SuiteSize { total_budget_shares, unloaded_count: supported_scenario_count - suite_entries.len() },
    ))
}

/// Checks that something will run, and records it if the filters left out the cluster or a whole component.
fn check_selection(
    rows: &[PreparedScenario<'_>],
    plans: &mut [ComponentPlan<'_>],
    has_system: bool,
    suite: &mut Suite,
) -> Result<(), CliError> {
    if rows.is_empty() && !plans.iter().any(ComponentPlan::has_runs) {
        let message = "nothing ran: no scenario is selected; `test -v` lists them";
        return Err(CliError::unprefixed(Exit::NothingRan, [message]));
    }
    // Without a cluster's scenario there is no suite to list the gap, so the other component does.
    let has_unlisted_gap = rows.is_empty() && (has_system || !plans.iter().all(ComponentPlan::has_runs));
    for plan in plans {
        plan.empty_results.filtered |= has_unlisted_gap;
        if !plan.has_runs() {
            suite.add_coverage_gap(
                format!("the {}", plan.empty_results.kind().noun()),
                "run without --only and `skip`",
            );
        }
    }
    Ok(())
}

/// The disk that the project's `[assume]` table gives its cluster.
fn cluster_disk(project: Option<&Project>) -> ClusterDisk {
    ClusterDisk {
        partial_writes: project.is_some_and(|project| !project.assumes_atomic_writes),
        reordered_writes: project.is_none_or(|project| !project.assumes_ordered_writes),
    }
}

/// Notes in the suite's report which faults were not tested because the project file's `[assume]`
/// table rules them out.
fn record_excluded_faults(suite: &mut Suite, project: &Project) {
    if project.assumes_ordered_links {
        suite
            .add_coverage_gap("reordering on a link", "remove `ordered_links` if your transport can reorder");
    }
    if project.assumes_ordered_writes {
        suite.add_coverage_gap(
            "reordering of unsynced writes",
            "remove `ordered_writes` if your storage can reorder",
        );
    }
}

/// If a project file was found in a subfolder but not used, records in the suite's report that its
/// system was not tested.
fn record_unused_project(suite: &mut Suite, global_args: &GlobalArgs) {
    if let Some(file) = &global_args.unused_project {
        let file = shell_quote(&file.to_string_lossy());
        suite.add_coverage_gap(format!("THE SYSTEM IN {file}"), format!("pass --project {file}"));
    }
}

/// Returns the Raft to test, or `None` if only components are tested.
fn system_under_test<'a>(
    test_args: &TestArgs,
    global_args: &GlobalArgs,
    systems: &'a [SystemEntry],
    has_components: bool,
) -> Result<Option<&'a SystemEntry>, CliError> {
    let chosen_system =
        test_args.changes.system.as_deref().or_else(|| global_args.project.as_ref()?.system_name());
    let chosen_system = chosen_system.or(custom_default_system(systems));
    let names_no_system = chosen_system.is_none() && test_args.changes.bugs.is_empty();
    if has_components && (names_no_system || !global_args.covers_cluster()) {
        let has_waivers = !test_args.changes.exemptions.effective_exemptions().waivers().is_empty();
        if !test_args.changes.settings.is_empty() || (has_waivers && names_no_system) {
            return Err(CliError::usage("--set and waivers apply to clusters, but no Raft is tested")
                .with_help(
                    "to accept a failure of a state machine or a log store, list it as a known failure",
                ));
        }
        return Ok(None);
    }
    if names_no_system {
        let reason =
            if global_args.project.is_some() { "the project names no system" } else { "no whitewater.toml" };
        let severity = if global_args.project.is_some() || global_args.project_flags.no_project {
            "note"
        } else {
            "warning"
        };
        eprint(format_args!("{severity}: {reason}, so this tests the built-in Raft"));
        // If there is a project file in a subfolder, a more specific hint is printed elsewhere.
        if global_args.unused_project.is_none() {
            eprint("help: to test your own, put `program = \"COMMAND\"` in whitewater.toml");
        }
    }
    select_system(&test_args.changes, systems).map(Some)
}

/// Divides the step budget among the scenarios. If `may_drop_optional` is set, drops each optional scenario
/// whose share is too small for one run.
fn assign_seeds(
    rows: &mut Vec<PreparedScenario<'_>>,
    budget: &TestBudget,
    total_budget_shares: u64,
    may_drop_optional: bool,
    suite: &mut Suite,
) {
    let suite_entries = || rows.iter().filter_map(|row| suite::find_scenario(&row.scenario_info.file));
    let total_count = rows.len();
    let project_scenario_count = (total_count - suite_entries().count()) as u64;
    rows.retain_mut(|PreparedScenario { scenario_info, batch }| {
        scenario_info.seeds =
            match (scenario_info.scenario.seeds(), suite::find_scenario(&scenario_info.file)) {
                (Seeds::Fixed(_), _) => return true,
                (Seeds::Free(_), None) => {
                    budget.project_scenario_seeds(&scenario_info.scenario, project_scenario_count)
                }
                (Seeds::Free(_), Some(suite_entry)) => {
                    match budget.runs_within_budget_share(
                        suite_entry.estimated_steps(budget.system),
                        suite_entry.budget_share(budget.system),
                        total_budget_shares,
                    ) {
                        0 if suite_entry.is_optional && may_drop_optional => return false,
                        runs => budget.seed_range(&scenario_info.scenario, runs),
                    }
                }
            };
        batch.iter_mut().for_each(|batch| batch.seeds = scenario_info.seeds);
        true
    });
    if rows.len() < total_count {
        let untested_description = pluralize((total_count - rows.len()) as u64, "longer scenario");
        suite.add_coverage_gap(untested_description, "use a larger --profile or --budget");
    }
}

/// Checks that every word of `--only` occurs in the name of a scenario.
fn check_name_filters(test_args: &TestArgs, scenarios: &[LoadedScenario]) -> Result<(), CliError> {
    let names = || {
        scenarios
            .iter()
            .map(|scenario| scenario.name.clone())
            .chain(SUITE_SCENARIOS.iter().map(SuiteScenario::qualified_name))
            .chain(ComponentScenario::all().map(|scenario| scenario.name().to_owned()))
    };
    match test_args.only.iter().find(|word| names().all(|name| !name.contains(*word))) {
        None => Ok(()),
        Some(word) => {
            Err(CliError::usage(format!("--only {word} matches no scenario; `test -v` lists them")))
        }
    }
}

/// Rejects capsules (saved failing runs) among the scenarios. A capsule expects its violation, so
/// as a scenario it would pass as long as the bug exists.
fn reject_capsules(scenarios: &[LoadedScenario]) -> Result<(), CliError> {
    let is_capsule = |scenario: &&LoadedScenario| {
        top_level_fields(scenario.scenario.text())
            .unwrap_or_default()
            .iter()
            .any(|field| field.name == "found")
    };
    match scenarios.iter().find(is_capsule) {
        None => Ok(()),
        Some(scenario) => {
            Err(CliError::usage(format!("{} is a capsule; move it to the regressions folder", scenario.file)))
        }
    }
}

/// Checks that every name in a profile's `skip` list is an existing scenario.
fn check_skipped_names(project: &Project, scenarios: &[LoadedScenario]) -> Result<(), CliError> {
    let known_names = || {
        scenarios
            .iter()
            .map(|scenario| scenario.name.as_str())
            .chain(SUITE_SCENARIOS.iter().map(|suite_entry| suite_entry.name()))
            .chain(ComponentScenario::all().map(|scenario| scenario.name()))
    };
    for (profile, profile_settings) in &project.profiles {
        let is_unknown = |name: &&String| {
            !suite::has_scenario(name) && known_names().all(|known_name| known_name != *name)
        };
        if let Some(name) = profile_settings.skipped_scenarios.iter().find(is_unknown) {
            let help = closest_match(name, known_names()).map_or_else(
                || "`test -v` lists the scenarios".to_owned(),
                |suggestion| format!("did you mean `{suggestion}`?"),
            );
            let key = format!("profile.{profile}.skip");
            return Err(CliError::diagnostics([project.error_at_key(
                &key,
                &format!("unknown scenario `{name}`"),
                Some(help),
            )]));
        }
    }
    Ok(())
}

/// Removes the scenarios excluded by the profile's `skip` list or by `--only`, and records the
/// omissions in the suite's report.
fn filter_scenarios(
    rows: &mut Vec<PreparedScenario<'_>>,
    unloaded_scenario_count: usize,
    test_args: &TestArgs,
    budget: &TestBudget,
    suite: &mut Suite,
) {
    let is_skipped = |row: &mut PreparedScenario<'_>| {
        let name = &row.scenario_info.name;
        budget
            .skipped_scenarios
            .iter()
            .any(|skipped_name| skipped_name == name || name.strip_prefix("suite/") == Some(skipped_name))
    };
    let skipped_names: Vec<String> =
        rows.extract_if(.., is_skipped).map(|row| row.scenario_info.name).collect();
    if !skipped_names.is_empty() {
        suite.add_coverage_gap(
            skipped_names.join(", "),
            format!("remove from `skip` in [profile.{}]", test_args.profile),
        );
    }
    let total_count = rows.len() + unloaded_scenario_count;
    rows.retain(|row| test_args.selects(&row.scenario_info.name));
    if rows.len() < total_count {
        suite.filter((total_count - rows.len()) as u64);
    }
}

fn print_test_plan(
    rows: &[PreparedScenario<'_>],
    test_args: &TestArgs,
    budget: &TestBudget,
    global_args: &GlobalArgs,
) {
    if budget.has_random_seeds {
        eprint(format_args!("random seeds; to reproduce: --first-seed {}", budget.first_seed));
    }
    if !global_args.quiet && !rows.is_empty() {
        let scenarios: Vec<_> = rows.iter().map(|row| &row.scenario_info).collect();
        let shard =
            test_args.shard.filter(|shard| *shard != Shard::WHOLE).map(|shard| format!(", shard {shard}"));
        eprint(format_args!(
            "{}, profile {}{}",
            start_message(&scenarios),
            test_args.profile,
            shard.unwrap_or_default()
        ));
    }
}
