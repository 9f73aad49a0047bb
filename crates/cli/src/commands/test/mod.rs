//! `test`: runs the saved regression tests, the state machine, the log store, the project's own scenarios and the
//! built-in scenario suite as one campaign.

mod baseline;
mod budget;
mod gaps;
mod known_failures;
mod rare_causes;

use crate::args::{GlobalArgs, TestArgs};
use crate::campaign::cluster::build_jobs;
use crate::campaign::component::ComponentPart;
use crate::campaign::engine::{Campaign, fuzz_options};
use crate::campaign::part::Part;
use crate::campaign::retry::regressions::{RegressionTarget, save_regressions};
use crate::campaign::scope::{Scope, names_raft, reject_cluster_options};
use crate::commands::test::baseline::{BaselineUse, measure_pace};
use crate::commands::test::budget::{TestBudget, upgrade_budget_divisor};
use crate::commands::test::known_failures::record_known_failures;
use crate::component::start_components;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::paths::file_name;
use crate::input::batches::{
    PreparedScenario, load_scenarios, prepare_scenarios, print_warnings, require_unique_names,
};
use crate::input::load::LoadedScenario;
use crate::input::overrides::uses_default_config;
use crate::input::systems::select_system;
use crate::input::variants::with_variants;
use crate::output::eprint;
use crate::project::Project;
use crate::suite::{
    self, BASELINE_SCENARIOS, FeatureProbe, SUITE_SCENARIOS, SuiteScenario, UPGRADE_SCENARIOS,
};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::shard::Shard;
use whitewater_components::ComponentScenario;
use whitewater_report::format::pluralize;
use whitewater_report::subject::start_message;
use whitewater_report::takes_part_in_baseline;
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
    check_project_for_recording(test_args, project)?;
    let names_raft = names_raft(&test_args.changes, global_args, systems);
    let system = system_under_test(test_args, global_args, systems, names_raft)?;
    let components =
        start_components(&global_args.named_components(), system.is_some(), global_args, stop_flag)?;
    let budget = TestBudget::new(test_args, project, system.map_or(EXTERNAL_SYSTEM, |system| system.name))?;
    let mut parts =
        Vec::from_iter(components.iter().map(|target| budget.component_part(&**target, test_args)));
    // A component that `--only` leaves out is not named in the result.
    parts.retain(|part| part.has_seeds() || test_args.regressions);
    let tested_components = &Vec::from_iter(parts.iter().map(ComponentPart::kind));
    let baseline = BaselineUse::new(test_args, global_args, system, || {
        measure_pace(test_args, program, systems, stop_flag)
    })?;
    let mut probe = system.map(FeatureProbe::new);
    let (scenarios, suite_size) = match &mut probe {
        Some(probe) => load_cluster_scenarios(test_args, global_args, program, systems, probe, &baseline)?,
        None => (Vec::new(), SuiteSize::default()),
    };
    project.map_or(Ok(()), |project| check_skipped_names(project, &scenarios))?;
    let fuzz_args = test_args.fuzz_args(Vec::new());
    let command_options = fuzz_args.runs.command_options(program);
    let mut rows = prepare_scenarios(&scenarios, None, &command_options, systems)?;
    let all_jobs = build_jobs(&rows, &test_args.folder.report_dir);
    let probed = system.zip(probe.as_mut());
    let suite = plan_suite(&mut rows, &suite_size, probed, &budget, &baseline, test_args, global_args);
    check_upgrade_filters(test_args, &scenarios)?;
    if rows.is_empty() && parts.is_empty() && !test_args.regressions {
        return Err(nothing_ran(test_args, &baseline));
    }
    check_name_filters(test_args, &scenarios)?;
    baseline.check_recording(&rows)?;
    announce_random_seeds(&budget);
    let scope =
        Scope { names_raft, tests_cluster: !rows.is_empty() || test_args.regressions, tested_components };
    let mut regressions = RegressionTarget {
        command_options: &command_options,
        system,
        components: &components,
        reported_components: tested_components,
        regressions_only: test_args.regressions,
        global_args,
        overrides: &test_args.changes,
        jobs: &all_jobs,
        report_dir: &test_args.folder.report_dir,
    };
    let (suite, cluster_plan) = (!rows.is_empty()).then(|| (suite, cluster_plan(&rows, test_args))).unzip();
    let campaign = Campaign {
        args: &fuzz_args,
        scenario_rows: &rows,
        estimate_steps: &|job| budget.estimated_steps(job),
        suite,
        untested_parts: scope.untested_parts(global_args, "run without --only and `skip`"),
        cluster_plan,
        can_resume: !(test_args.record_baseline || test_args.record_known_failures),
        global_args,
        program,
        systems,
        stop_flag,
    };
    let first_parts =
        [&mut regressions as &mut dyn Part].into_iter().chain(parts.iter_mut().map(|part| part as _));
    campaign.run(first_parts.collect(), |report| {
        if let Some(project) = project.filter(|_| test_args.record_known_failures) {
            let jobs = build_jobs(&rows, &test_args.folder.report_dir);
            record_known_failures(report, project, jobs, fuzz_options(&fuzz_args), global_args, stop_flag)?;
        }
        save_regressions(report, global_args)?;
        baseline.save(report, |name| is_left_out(name, test_args, &budget))
    })
}

fn announce_random_seeds(budget: &TestBudget) {
    if budget.has_random_seeds {
        eprint(format_args!("random seeds; to reproduce: --first-seed {}", budget.first_seed));
    }
}

fn is_left_out(name: &str, test_args: &TestArgs, budget: &TestBudget) -> bool {
    budget.skips(name) || !test_args.selects(name)
}

fn nothing_ran(test_args: &TestArgs, baseline: &BaselineUse) -> CliError {
    let lacks_baseline = baseline.pace().is_none()
        && BASELINE_SCENARIOS.iter().any(|suite_entry| test_args.selects(&suite_entry.qualified_name()));
    let message = if lacks_baseline && !test_args.only.is_empty() {
        "nothing ran: the selected scenarios need a baseline; record one with --record-baseline"
    } else {
        "nothing ran: no scenario is selected; `test -v` lists them"
    };
    CliError::unprefixed(Exit::NothingRan, [message])
}

fn check_project_for_recording(test_args: &TestArgs, project: Option<&Project>) -> Result<(), CliError> {
    let flags = [
        (test_args.record_known_failures, "--record-known-failures"),
        (test_args.record_baseline, "--record-baseline"),
    ];
    match flags.into_iter().find(|(is_given, _)| *is_given && project.is_none()) {
        None => Ok(()),
        Some((_, flag)) => Err(CliError::usage(format!("{flag} needs a project file"))
            .with_help("create whitewater.toml, which may be empty, or pass --project")),
    }
}

/// Selects the cluster's scenarios and gives them their seeds. The result lists what they leave untested.
fn plan_suite(
    rows: &mut Vec<PreparedScenario<'_>>,
    size: &SuiteSize,
    system: Option<(&SystemEntry, &mut FeatureProbe)>,
    budget: &TestBudget,
    baseline: &BaselineUse,
    test_args: &TestArgs,
    global_args: &GlobalArgs,
) -> Suite {
    let mut suite = Suite::new(&test_args.profile, budget.steps, budget.first_seed);
    if let Some((system, probe)) = system {
        gaps::record_untested_features(&mut suite, rows, system, probe);
    }
    global_args.project.iter().for_each(|project| record_excluded_faults(&mut suite, project));
    let baseline_runs = baseline.runs();
    assign_seeds(rows, budget, size, baseline_runs, test_args.only.is_empty(), &mut suite);
    match test_args.regressions {
        true => rows.clear(),
        false => filter_scenarios(rows, size.unloaded_count, test_args, budget, &mut suite),
    }
    let has_performance_bounds = |row: &PreparedScenario<'_>| {
        suite::find_scenario(&row.scenario_info.file)
            .is_some_and(|suite_entry| suite_entry.has_performance_bounds(budget.system))
    };
    if !uses_default_config(&test_args.changes) && rows.iter().any(has_performance_bounds) {
        suite.add_coverage_gap("performance bounds", "they apply only without [options], [assume] and --set");
    }
    baseline.add_to(&mut suite, |name| is_left_out(name, test_args, budget));
    suite
}

/// The built-in scenarios that the system supports, including those that were not loaded.
#[derive(Default)]
struct SuiteSize {
    total_budget_shares: u64,
    /// The scenarios with two releases have a budget of their own, so that they take no runs from the others.
    upgrade_budget_shares: u64,
    unloaded_count: usize,
}

/// The scenarios with two releases that the product supports. There are none without an old release.
fn upgrade_scenarios(system: &SystemEntry, global_args: &GlobalArgs) -> Vec<&'static SuiteScenario> {
    if system.name != EXTERNAL_SYSTEM || !whitewater_systems::program::has_old_release() {
        return Vec::new();
    }
    let support = global_args.project.as_ref().map(|project| project.upgrade_support).unwrap_or_default();
    let mut probe = FeatureProbe::for_upgrades(system);
    let is_supported =
        |entry: &&SuiteScenario| entry.fits(support) && entry.missing_feature(&mut probe).is_none();
    UPGRADE_SCENARIOS.iter().filter(is_supported).collect()
}

/// Loads the project's scenarios, and those of the suite that the system supports.
fn load_cluster_scenarios(
    test_args: &TestArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    probe: &mut FeatureProbe,
    baseline: &BaselineUse,
) -> Result<(Vec<LoadedScenario>, SuiteSize), CliError> {
    let mut is_supported = |suite_entry: &&SuiteScenario| suite_entry.missing_feature(probe).is_none();
    let mut suite_entries: Vec<&SuiteScenario> = SUITE_SCENARIOS.iter().filter(&mut is_supported).collect();
    // Only a baseline says how much time these scenarios must give the system.
    let baseline_entries: Vec<&SuiteScenario> =
        BASELINE_SCENARIOS.iter().filter(|_| baseline.pace().is_some()).filter(is_supported).collect();
    let upgrade_entries = upgrade_scenarios(select_system(&test_args.changes, systems)?, global_args);
    let [total_budget_shares, upgrade_budget_shares] = [&suite_entries, &upgrade_entries]
        .map(|entries| entries.iter().map(|suite_entry| suite_entry.budget_share(probe.system_name)).sum());
    suite_entries.extend(upgrade_entries);
    // With `--for`, a campaign takes one seed of each scenario in turn, so a bug that a short run finds is reported first.
    suite_entries.sort_by_key(|suite_entry| suite_entry.estimated_steps(probe.system_name));
    suite_entries.extend(baseline_entries);
    let supported_scenario_count = suite_entries.len();
    // With `--set`, load only the selected scenarios, because the override may be invalid for the
    // others.
    suite_entries.retain(|suite_entry| {
        test_args.changes.settings.is_empty() || test_args.selects(&suite_entry.qualified_name())
    });
    let project_scenarios =
        global_args.project.iter().flat_map(|project| project.scenario_paths.iter().cloned());
    let suite_scenarios = suite_entries.iter().map(|suite_entry| suite_entry.qualified_name().into());
    let mut fuzz_args = test_args.fuzz_args(project_scenarios.chain(suite_scenarios).collect());
    fuzz_args.runs.changes.pace = baseline.pace();
    let scenarios = load_scenarios(&fuzz_args.runs, global_args, program, systems)?;
    let warning_count = scenarios.iter().flat_map(LoadedScenario::warnings).count() as u64;
    if global_args.verbose {
        print_warnings(&scenarios, global_args);
    } else if warning_count > 0 && !global_args.quiet {
        eprint(format_args!(
            "note: {} about your scenarios; add -v for the details",
            pluralize(warning_count, "warning")
        ));
    }
    reject_capsules(&scenarios)?;
    let mut scenarios =
        require_unique_names(with_variants(scenarios, &fuzz_args.runs.changes, program, systems)?)?;
    for scenario in &mut scenarios {
        // The project has asked for each of its files, even for a copy of a built-in scenario.
        scenario.is_required = !suite::has_scenario(&scenario.file);
    }
    for scenario in scenarios.iter_mut().filter(|scenario| suite::has_scenario(&scenario.file)) {
        // A suite scenario that the user's options rule out is reported as skipped, not as an error.
        (scenario.name, scenario.is_named_explicitly) = (scenario.file.clone(), false);
    }
    Ok((
        scenarios,
        SuiteSize {
            total_budget_shares,
            upgrade_budget_shares,
            unloaded_count: supported_scenario_count - suite_entries.len(),
        },
    ))
}

/// Notes in the suite's report which faults were not tested because the project file rules them out.
fn record_excluded_faults(suite: &mut Suite, project: &Project) {
    let support = project.upgrade_support;
    for (key, is_supported) in
        [("rolling_upgrades", support.rolling_upgrades), ("rollbacks", support.rollbacks)]
    {
        if !is_supported && whitewater_systems::program::has_old_release() {
            suite.add_coverage_gap(
                key.replace('_', " "),
                format!("remove `{key}` if your product supports them"),
            );
        }
    }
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

/// Returns the Raft to test, or `None` if only components are tested.
fn system_under_test<'a>(
    test_args: &TestArgs,
    global_args: &GlobalArgs,
    systems: &'a [SystemEntry],
    names_raft: bool,
) -> Result<Option<&'a SystemEntry>, CliError> {
    if !global_args.named_components().is_empty() && (!names_raft || !global_args.covers_cluster()) {
        return reject_cluster_options(&test_args.changes, names_raft).map(|()| None);
    }
    select_system(&test_args.changes, systems).map(Some)
}

/// Divides the step budget among the scenarios. If `may_drop_optional` is set, drops each optional scenario
/// whose share is too small for one run. A scenario that takes part in the baseline gets at least `baseline_runs` seeds.
fn assign_seeds(
    rows: &mut Vec<PreparedScenario<'_>>,
    budget: &TestBudget,
    size: &SuiteSize,
    baseline_runs: u64,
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
                    let runs = budget.project_scenario_runs(&scenario_info.scenario, project_scenario_count);
                    let min_runs = if takes_part_in_baseline(scenario_info) { baseline_runs } else { 0 };
                    budget.seed_range(&scenario_info.scenario, runs.max(min_runs))
                }
                (Seeds::Free(_), Some(_)) if takes_part_in_baseline(scenario_info) => {
                    budget.seed_range(&scenario_info.scenario, baseline_runs)
                }
                (Seeds::Free(_), Some(suite_entry)) => {
                    let total_budget_shares = if suite_entry.has_two_releases() {
                        upgrade_budget_divisor() * size.upgrade_budget_shares
                    } else {
                        size.total_budget_shares
                    };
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
        if let Some(seeds) = budget.timed_seeds {
            let budgeted_runs = scenario_info.seeds.count().try_into().unwrap_or(u64::MAX);
            suite.set_budgeted_runs(scenario_info.scenario.name(), budgeted_runs);
            scenario_info.seeds = seeds;
        }
        batch.iter_mut().for_each(|batch| batch.seeds = scenario_info.seeds);
        true
    });
    if rows.len() < total_count {
        let untested_description = pluralize((total_count - rows.len()) as u64, "longer scenario");
        suite.add_coverage_gap(
            untested_description,
            if budget.timed_seeds.is_some() {
                "use a larger --profile"
            } else {
                "use a larger --profile or --budget"
            },
        );
    }
}

/// Checks that every word of `--only` occurs in the name of a scenario.
fn check_name_filters(test_args: &TestArgs, scenarios: &[LoadedScenario]) -> Result<(), CliError> {
    let names = || {
        scenarios
            .iter()
            .flat_map(|scenario| [scenario.name.clone(), file_name(&scenario.file)])
            .chain(suite::all_scenarios().map(SuiteScenario::qualified_name))
            .chain(ComponentScenario::all().map(|scenario| scenario.name().to_owned()))
    };
    match test_args.only.iter().find(|word| names().all(|name| !name.contains(*word))) {
        None => Ok(()),
        Some(word) => {
            Err(CliError::usage(format!("--only {word} matches no scenario; `test -v` lists them")))
        }
    }
}

/// Checks that no word of `--only` asks for an upgrade in vain. Beside another word, it would give a pass.
fn check_upgrade_filters(test_args: &TestArgs, scenarios: &[LoadedScenario]) -> Result<(), CliError> {
    let is_in_vain = |word: &&String| {
        let mut matches =
            suite::all_scenarios().filter(|entry| entry.qualified_name().contains(*word)).peekable();
        matches.peek().is_some()
            && matches.all(SuiteScenario::has_two_releases)
            && scenarios
                .iter()
                .all(|scenario| !scenario.name.contains(*word) && !file_name(&scenario.file).contains(*word))
    };
    match test_args.only.iter().find(is_in_vain) {
        None => Ok(()),
        Some(word) => Err(CliError::usage(format!("--only {word} selects an upgrade that cannot run here"))
            .with_help("it needs `old_program`, a kind of upgrade that the project supports, and features that both releases have")),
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
            .chain(suite::all_scenarios().map(|suite_entry| suite_entry.name()))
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
    let is_skipped = |row: &mut PreparedScenario<'_>| budget.skips(&row.scenario_info.name);
    suite.skip(rows.extract_if(.., is_skipped).map(|row| row.scenario_info.name).collect());
    let total_count = rows.len() + unloaded_scenario_count;
    rows.retain(|row| {
        let scenario = &row.scenario_info;
        test_args.selects(&scenario.name) || test_args.selects(&file_name(&scenario.file))
    });
    if rows.len() < total_count {
        suite.filter((total_count - rows.len()) as u64);
    }
}

fn cluster_plan(rows: &[PreparedScenario<'_>], test_args: &TestArgs) -> String {
    let scenarios: Vec<_> = rows.iter().map(|row| &row.scenario_info).collect();
    let shard =
        test_args.shard.filter(|shard| *shard != Shard::WHOLE).map(|shard| format!(", shard {shard}"));
    format!("{}, profile {}{}", start_message(&scenarios), test_args.profile, shard.unwrap_or_default())
}
