//! `test`: runs the saved regressions, the project's scenarios and the suite as one campaign.

mod budget;
mod gaps;
mod record;

use crate::args::{Common, Test};
use crate::campaign::engine::{Campaign, Hooks, jobs};
use crate::campaign::retry::regressions::{self, Retried, Target};
use crate::commands::test::budget::Budget;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::{Row, prepare, rows, with_unique_names};
use crate::input::load::Loaded;
use crate::input::overrides::{has_default_conditions, own_system};
use crate::input::systems::selected;
use crate::output::say;
use crate::project::Project;
use crate::suite::{self, ENTRIES, Entry, Probe};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::How;
use whitewater_campaign::shard::Shard;
use whitewater_report::internal::SuiteExt;
use whitewater_report::result::{Suite, TestReport};
use whitewater_report::subject::{announcement, quoted};
use whitewater_report::words::counted;
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::{Seeds, fields};
use whitewater_systems::Listed;

/// Runs the command `test`.
pub(crate) fn test(
    test: &Test,
    common: &Common,
    program: &str,
    systems: &[Listed],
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
    let mut entries: Vec<&Entry> =
        ENTRIES.iter().filter(|entry| entry.missing(&mut probe).is_none()).collect();
    let (shares, supported) = (entries.iter().map(|entry| entry.share).sum(), entries.len());
    // `--set` only has to fit the selected scenarios.
    entries.retain(|entry| test.changes.settings.is_empty() || is_selected(test, &entry.path()));
    let own = project.into_iter().flat_map(|project| project.scenarios.iter().cloned());
    let args = test.campaign(own.chain(entries.iter().map(|entry| entry.path().into())).collect());
    let loaded = prepare(&args.runs, common, program, systems)?;
    reject_capsules(&loaded)?;
    let mut loaded = with_unique_names(loaded)?;
    for one in loaded.iter_mut().filter(|one| suite::contains(&one.file)) {
        // If the user's options rule one out, it is reported as skipped.
        (one.name, one.by_name) = (one.file.clone(), false);
    }
    project.map_or(Ok(()), |project| check_skipped_names(project, &loaded))?;
    let asked = args.runs.asked(program);
    let mut rows = rows(&loaded, None, &asked, systems)?;
    let all_jobs = jobs(&rows, &test.folder.report_dir);
    let mut suite = Suite::new(&test.profile, budget.steps, budget.first_seed);
    gaps::record(&mut suite, &rows, system, &mut probe);
    if project.is_some_and(|project| project.ordered_links) {
        suite.omit("reordering on a link", "remove `ordered_links` if your transport can reorder");
    }
    if project.is_some_and(|project| project.ordered_writes) {
        suite.omit("reordering of unsynced writes", "remove `ordered_writes` if your storage can reorder");
    }
    assign_seeds(&mut rows, &budget, shares, test.only.is_empty(), &mut suite);
    if test.regressions {
        rows.clear();
    } else {
        select(&mut rows, supported - entries.len(), test, &budget, &mut suite)?;
        check_words(test, &loaded)?;
        announce(&rows, test, &budget, common);
    }
    let has_bounds =
        |row: &Row<'_>| suite::entry(&row.subject.file).is_some_and(|entry| entry.keeps_bounds(system.name));
    if !has_default_conditions(&test.changes) && rows.iter().any(has_bounds) {
        suite.omit("performance bounds", "they apply only without [options], [assume] and --set");
    }
    // This comes last, so that it is the line above the result.
    if let Some(file) = &common.unused_project {
        let file = quoted(&file.to_string_lossy());
        suite.omit(format!("THE SYSTEM IN {file}"), format!("pass --project {file}"));
    }
    let target = Target {
        asked: &asked,
        system,
        common,
        changes: &test.changes,
        jobs: &all_jobs,
        reports: &test.folder.report_dir,
    };
    let record = project.filter(|_| test.record_known_failures).map(|project| (project, budget.steps));
    let mut saved = SavedRegressions { target, alone: test.regressions, stop, results: None, record };
    let suite = (!test.regressions).then_some(suite);
    Campaign { args: &args, rows: &rows, suite, common, program, systems, stop }.run(&mut saved)
}

fn system_under_test<'a>(test: &Test, common: &Common, systems: &'a [Listed]) -> Result<&'a Listed, Error> {
    let chosen = test.changes.system.as_deref().or_else(|| common.project.as_ref()?.system_name());
    let chosen = chosen.or(own_system(systems));
    if chosen.is_none() && test.changes.bugs.is_empty() {
        let why = if common.project.is_some() { "the project names no system" } else { "no whitewater.toml" };
        let level =
            if common.project.is_some() || common.project_flags.no_project { "note" } else { "warning" };
        say(format_args!("{level}: {why}, so this tests the built-in Raft"));
        // A project file in a subfolder has its own remedy.
        if common.unused_project.is_none() {
            say("help: to test your own, put `program = \"COMMAND\"` in whitewater.toml");
        }
    }
    selected(&test.changes, systems)
}

/// Gives each scenario its part of the budget. With `may_omit`, drops optional ones that it cannot pay for.
fn assign_seeds(rows: &mut Vec<Row<'_>>, budget: &Budget, shares: u64, may_omit: bool, suite: &mut Suite) {
    let entries = || rows.iter().filter_map(|row| suite::entry(&row.subject.file));
    let before = rows.len();
    let own = (before - entries().count()) as u64;
    rows.retain_mut(|Row { subject, batch }| {
        subject.seeds = match (subject.scenario.seeds(), suite::entry(&subject.file)) {
            (Seeds::Fixed(_), _) => return true,
            (Seeds::Free(_), None) => budget.project_seeds(&subject.scenario, own),
            (Seeds::Free(_), Some(entry)) => {
                match budget.runs(entry.cost(budget.system), entry.share, shares) {
                    0 if entry.is_optional && may_omit => return false,
                    runs => budget.seeds(&subject.scenario, runs),
                }
            }
        };
        batch.iter_mut().for_each(|batch| batch.seeds = subject.seeds);
        true
    });
    if rows.len() < before {
        let what = counted((before - rows.len()) as u64, "longer scenario");
        suite.omit(what, "use a larger --profile or --budget");
    }
}

fn is_selected(test: &Test, name: &str) -> bool {
    test.only.is_empty() || test.only.iter().any(|word| name.contains(word))
}

/// Checks that every word of `--only` occurs in the name of a scenario.
fn check_words(test: &Test, loaded: &[Loaded]) -> Result<(), Error> {
    let names = || loaded.iter().map(|one| one.name.clone()).chain(ENTRIES.iter().map(Entry::path));
    match test.only.iter().find(|word| names().all(|name| !name.contains(*word))) {
        None => Ok(()),
        Some(word) => Err(Error::usage(format!("--only {word} matches no scenario; `test -v` lists them"))),
    }
}

/// As a scenario, a capsule would pass while its bug exists.
fn reject_capsules(loaded: &[Loaded]) -> Result<(), Error> {
    let is_capsule = |one: &&Loaded| {
        fields(one.scenario.text()).unwrap_or_default().iter().any(|field| field.name == "found")
    };
    match loaded.iter().find(is_capsule) {
        None => Ok(()),
        Some(one) => {
            Err(Error::usage(format!("{} is a capsule; move it to the regressions folder", one.file)))
        }
    }
}

/// Checks that every `skip` names a scenario.
fn check_skipped_names(project: &Project, loaded: &[Loaded]) -> Result<(), Error> {
    let known = || loaded.iter().map(|one| one.name.as_str()).chain(ENTRIES.iter().map(|entry| entry.name()));
    for (profile, table) in &project.profiles {
        let is_unknown = |name: &&String| !suite::contains(name) && known().all(|known| known != *name);
        if let Some(name) = table.skip.iter().find(is_unknown) {
            let help = nearest(name, known()).map_or_else(
                || "`test -v` lists the scenarios".to_owned(),
                |near| format!("did you mean `{near}`?"),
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
fn select(
    rows: &mut Vec<Row<'_>>,
    not_loaded: usize,
    test: &Test,
    budget: &Budget,
    suite: &mut Suite,
) -> Result<(), Error> {
    let is_skipped = |row: &mut Row<'_>| {
        let name = &row.subject.name;
        budget.skip.iter().any(|skip| skip == name || name.strip_prefix("suite/") == Some(skip))
    };
    let skipped: Vec<String> = rows.extract_if(.., is_skipped).map(|row| row.subject.name).collect();
    if !skipped.is_empty() {
        suite.omit(skipped.join(", "), format!("remove from `skip` in [profile.{}]", test.profile));
    }
    let before = rows.len() + not_loaded;
    rows.retain(|row| is_selected(test, &row.subject.name));
    if rows.is_empty() {
        let message = "nothing ran: no scenario is selected; `test -v` lists them";
        return Err(Error::verbatim(Exit::NothingRan, [message]));
    }
    if rows.len() < before {
        suite.filter((before - rows.len()) as u64);
    }
    Ok(())
}

fn announce(rows: &[Row<'_>], test: &Test, budget: &Budget, common: &Common) {
    if budget.is_random {
        say(format_args!("random seeds; to reproduce: --first-seed {}", budget.first_seed));
    }
    if !common.quiet {
        let subjects: Vec<_> = rows.iter().map(|row| &row.subject).collect();
        let shard = test.shard.filter(|shard| *shard != Shard::WHOLE).map(|shard| format!(", shard {shard}"));
        say(format_args!(
            "{}, profile {}{}",
            announcement(&subjects),
            test.profile,
            shard.unwrap_or_default()
        ));
    }
}

/// Retries the regressions before the campaign, and saves new ones after it.
struct SavedRegressions<'a> {
    target: Target<'a>,
    alone: bool,
    stop: &'a AtomicBool,
    results: Option<Retried>,
    /// The project whose known failures are recorded, and the budget of the suite.
    record: Option<(&'a Project, u64)>,
}

impl Hooks for SavedRegressions<'_> {
    fn before(&mut self, how: How) -> bool {
        self.results.insert(regressions::retry(&self.target, self.alone, how, self.stop)).has_failure()
    }

    fn after(&mut self, report: &mut TestReport) -> Result<(), Error> {
        if let Some(results) = self.results.take() {
            results.add_to(report);
        }
        if let Some((project, budget)) = self.record {
            record::record(report, project, budget)?;
        }
        regressions::save(report, self.target.common)
    }
}
