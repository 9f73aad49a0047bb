//! `test`: runs the saved regressions, the project's scenarios and the suite as one campaign.

mod budget;
mod gaps;
mod record;

use crate::args::{GlobalArgs, Test};
use crate::campaign::engine::{Campaign, Hooks, build_jobs};
use crate::campaign::retry::regressions::{self, RegressionResults, RegressionTarget};
use crate::commands::test::budget::Budget;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::{ScenarioRow, build_rows, load_scenarios, require_unique_names};
use crate::input::load::LoadedScenario;
use crate::input::overrides::{custom_system, has_default_conditions};
use crate::input::systems::select_system;
use crate::output::eprint;
use crate::project::Project;
use crate::suite::{self, ENTRIES, Probe, SuiteEntry};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::FuzzOptions;
use whitewater_campaign::shard::Shard;
use whitewater_report::format::pluralize;
use whitewater_report::internal::SuiteExt;
use whitewater_report::subject::{announcement, quoted};
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::{Seeds, fields};
use whitewater_systems::SystemEntry;

/// Runs the command `test`.
pub(crate) fn test(
    test: &Test,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let project = common.project.as_ref();
    if test.record_known_failures && project.is_none() {
        return Err(Error::usage("--record-known-failures needs a project file")
            .with_help("create whitewater.toml, or pass --project"));
    }
    let system = system_under_test(test, common, systems)?;
    let budget = Budget::new(test, project, system.name)?;
    let mut probe = Probe::new(system);
    let mut entries: Vec<&SuiteEntry> =
        ENTRIES.iter().filter(|entry| entry.missing_feature(&mut probe).is_none()).collect();
    let (total_shares, supported) = (entries.iter().map(|entry| entry.share).sum(), entries.len());
    // `--set` only has to be valid for the selected scenarios.
    entries.retain(|entry| test.changes.settings.is_empty() || is_selected(test, &entry.path()));
    let project_scenarios = project.into_iter().flat_map(|project| project.scenarios.iter().cloned());
    let args =
        test.fuzz_args(project_scenarios.chain(entries.iter().map(|entry| entry.path().into())).collect());
    let loaded = load_scenarios(&args.runs, common, program, systems)?;
    reject_capsules(&loaded)?;
    let mut loaded = require_unique_names(loaded)?;
    for scenario in loaded.iter_mut().filter(|scenario| suite::contains(&scenario.file)) {
        // A suite scenario that the user's options rule out is reported as skipped, not as an error.
        (scenario.name, scenario.is_explicit) = (scenario.file.clone(), false);
    }
    project.map_or(Ok(()), |project| check_skipped_names(project, &loaded))?;
    let command_options = args.runs.command_options(program);
    let mut rows = build_rows(&loaded, None, &command_options, systems)?;
    let all_jobs = build_jobs(&rows, &test.folder.report_dir);
    let mut suite = Suite::new(&test.profile, budget.steps, budget.first_seed);
    gaps::record_gaps(&mut suite, &rows, system, &mut probe);
    if project.is_some_and(|project| project.ordered_links) {
        suite.omit("reordering on a link", "remove `ordered_links` if your transport can reorder");
    }
    if project.is_some_and(|project| project.ordered_writes) {
        suite.omit("reordering of unsynced writes", "remove `ordered_writes` if your storage can reorder");
    }
    assign_seeds(&mut rows, &budget, total_shares, test.only.is_empty(), &mut suite);
    if test.regressions {
        rows.clear();
    } else {
        filter_scenarios(&mut rows, supported - entries.len(), test, &budget, &mut suite)?;
        check_name_filters(test, &loaded)?;
        print_plan(&rows, test, &budget, common);
    }
    let has_bounds = |row: &ScenarioRow<'_>| {
        suite::entry(&row.subject.file).is_some_and(|entry| entry.has_performance_bounds(system.name))
    };
    if !has_default_conditions(&test.changes) && rows.iter().any(has_bounds) {
        suite.omit("performance bounds", "they apply only without [options], [assume] and --set");
    }
    // This comes last, so that it is the line above the result.
    if let Some(file) = &common.unused_project {
        let file = quoted(&file.to_string_lossy());
        suite.omit(format!("THE SYSTEM IN {file}"), format!("pass --project {file}"));
    }
    let target = RegressionTarget {
        command_options: &command_options,
        system,
        common,
        overrides: &test.changes,
        jobs: &all_jobs,
        report_dir: &test.folder.report_dir,
    };
    let record_to = project.filter(|_| test.record_known_failures).map(|project| (project, budget.steps));
    let mut hooks =
        RegressionHooks { target, regressions_only: test.regressions, stop, results: None, record_to };
    let suite = (!test.regressions).then_some(suite);
    Campaign { args: &args, rows: &rows, suite, common, program, systems, stop }.run(&mut hooks)
}

fn system_under_test<'a>(
    test: &Test,
    common: &GlobalArgs,
    systems: &'a [SystemEntry],
) -> Result<&'a SystemEntry, Error> {
    let chosen = test.changes.system.as_deref().or_else(|| common.project.as_ref()?.system_name());
    let chosen = chosen.or(custom_system(systems));
    if chosen.is_none() && test.changes.bugs.is_empty() {
        let reason =
            if common.project.is_some() { "the project names no system" } else { "no whitewater.toml" };
        let level =
            if common.project.is_some() || common.project_flags.no_project { "note" } else { "warning" };
        eprint(format_args!("{level}: {reason}, so this tests the built-in Raft"));
        // A project file in a subfolder gets its own hint.
        if common.unused_project.is_none() {
            eprint("help: to test your own, put `program = \"COMMAND\"` in whitewater.toml");
        }
    }
    select_system(&test.changes, systems)
}

/// Divides the budget among the scenarios. With `may_omit`, drops optional ones that get no run.
fn assign_seeds(
    rows: &mut Vec<ScenarioRow<'_>>,
    budget: &Budget,
    total_shares: u64,
    may_omit: bool,
    suite: &mut Suite,
) {
    let entries = || rows.iter().filter_map(|row| suite::entry(&row.subject.file));
    let total = rows.len();
    let project_count = (total - entries().count()) as u64;
    rows.retain_mut(|ScenarioRow { subject, batch }| {
        subject.seeds = match (subject.scenario.seeds(), suite::entry(&subject.file)) {
            (Seeds::Fixed(_), _) => return true,
            (Seeds::Free(_), None) => budget.project_seeds(&subject.scenario, project_count),
            (Seeds::Free(_), Some(entry)) => {
                match budget.runs(entry.cost(budget.system), entry.share, total_shares) {
                    0 if entry.is_optional && may_omit => return false,
                    runs => budget.seeds(&subject.scenario, runs),
                }
            }
        };
        batch.iter_mut().for_each(|batch| batch.seeds = subject.seeds);
        true
    });
    if rows.len() < total {
        let gap = pluralize((total - rows.len()) as u64, "longer scenario");
        suite.omit(gap, "use a larger --profile or --budget");
    }
}

fn is_selected(test: &Test, name: &str) -> bool {
    test.only.is_empty() || test.only.iter().any(|word| name.contains(word))
}

/// Checks that every word of `--only` occurs in the name of a scenario.
fn check_name_filters(test: &Test, loaded: &[LoadedScenario]) -> Result<(), Error> {
    let names =
        || loaded.iter().map(|scenario| scenario.name.clone()).chain(ENTRIES.iter().map(SuiteEntry::path));
    match test.only.iter().find(|word| names().all(|name| !name.contains(*word))) {
        None => Ok(()),
        Some(word) => Err(Error::usage(format!("--only {word} matches no scenario; `test -v` lists them"))),
    }
}

/// Rejects capsules: run as a scenario, a capsule would pass while its bug exists.
fn reject_capsules(loaded: &[LoadedScenario]) -> Result<(), Error> {
    let is_capsule = |scenario: &&LoadedScenario| {
        fields(scenario.scenario.text()).unwrap_or_default().iter().any(|field| field.name == "found")
    };
    match loaded.iter().find(is_capsule) {
        None => Ok(()),
        Some(scenario) => {
            Err(Error::usage(format!("{} is a capsule; move it to the regressions folder", scenario.file)))
        }
    }
}

/// Checks that every `skip` names a scenario.
fn check_skipped_names(project: &Project, loaded: &[LoadedScenario]) -> Result<(), Error> {
    let known = || {
        loaded.iter().map(|scenario| scenario.name.as_str()).chain(ENTRIES.iter().map(|entry| entry.name()))
    };
    for (profile, table) in &project.profiles {
        let is_unknown = |name: &&String| !suite::contains(name) && known().all(|known| known != *name);
        if let Some(name) = table.skip.iter().find(is_unknown) {
            let help = nearest(name, known()).map_or_else(
                || "`test -v` lists the scenarios".to_owned(),
                |suggestion| format!("did you mean `{suggestion}`?"),
            );
            let key = format!("profile.{profile}.skip");
            return Err(Error::diagnostics([project.error(
                &key,
                &format!("unknown scenario `{name}`"),
                Some(help),
            )]));
        }
    }
    Ok(())
}

/// Applies the profile's `skip` and `--only`, and records what they leave out.
fn filter_scenarios(
    rows: &mut Vec<ScenarioRow<'_>>,
    not_loaded: usize,
    test: &Test,
    budget: &Budget,
    suite: &mut Suite,
) -> Result<(), Error> {
    let is_skipped = |row: &mut ScenarioRow<'_>| {
        let name = &row.subject.name;
        budget.skip.iter().any(|skip| skip == name || name.strip_prefix("suite/") == Some(skip))
    };
    let skipped: Vec<String> = rows.extract_if(.., is_skipped).map(|row| row.subject.name).collect();
    if !skipped.is_empty() {
        suite.omit(skipped.join(", "), format!("remove from `skip` in [profile.{}]", test.profile));
    }
    let total = rows.len() + not_loaded;
    rows.retain(|row| is_selected(test, &row.subject.name));
    if rows.is_empty() {
        let message = "nothing ran: no scenario is selected; `test -v` lists them";
        return Err(Error::verbatim(Exit::NothingRan, [message]));
    }
    if rows.len() < total {
        suite.filter((total - rows.len()) as u64);
    }
    Ok(())
}

fn print_plan(rows: &[ScenarioRow<'_>], test: &Test, budget: &Budget, common: &GlobalArgs) {
    if budget.is_random {
        eprint(format_args!("random seeds; to reproduce: --first-seed {}", budget.first_seed));
    }
    if !common.quiet {
        let subjects: Vec<_> = rows.iter().map(|row| &row.subject).collect();
        let shard = test.shard.filter(|shard| *shard != Shard::WHOLE).map(|shard| format!(", shard {shard}"));
        eprint(format_args!(
            "{}, profile {}{}",
            announcement(&subjects),
            test.profile,
            shard.unwrap_or_default()
        ));
    }
}

/// Retries the regressions before the campaign, and saves new ones after it.
struct RegressionHooks<'a> {
    target: RegressionTarget<'a>,
    regressions_only: bool,
    stop: &'a AtomicBool,
    results: Option<RegressionResults>,
    /// The project whose known failures are recorded, and the budget of the suite.
    record_to: Option<(&'a Project, u64)>,
}

impl Hooks for RegressionHooks<'_> {
    fn before(&mut self, options: FuzzOptions) -> bool {
        self.results
            .insert(regressions::run_regressions(&self.target, self.regressions_only, options, self.stop))
            .has_failure()
    }

    fn after(&mut self, report: &mut TestReport) -> Result<(), Error> {
        if let Some(results) = self.results.take() {
            results.add_to(report);
        }
        if let Some((project, budget)) = self.record_to {
            record::record_known_failures(report, project, budget)?;
        }
        regressions::save_regressions(report, self.target.common)
    }
}
