//! Saves the failures of `whitewater test` as regression tests.
//!
//! One bug fails in many scenarios and in many ways, so only a few failures are saved. Existing files
//! are never changed.

use crate::args::GlobalArgs;
use crate::atomic_file::{prepare_folder, write};
use crate::campaign::retry::origin::default_plan;
use crate::campaign::retry::regressions::folder::{
    BY_TEST_DIR, regressions_dir, saving_dir, unshrunk_run_path,
};
use crate::component::read_if_capsule;
use crate::error::CliError;
use crate::files::paths::file_name;
use crate::files::{find_scenarios, read};
use crate::output::{eprint, write_error};
use crate::project::TestedPart;
use crate::project::scaffold::create_gitignore;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use whitewater_campaign::group::FailureGroup;
use whitewater_check::exemptions::ADAPTER_ERROR;
use whitewater_check::property::Property;
use whitewater_components::{ComponentCapsule, ComponentResults, kinds};
use whitewater_report::format::pluralize;
use whitewater_report::record::Record;
use whitewater_report::test_report::{Regression, Suite, TestReport};
use whitewater_scenario::add_source_digest;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// The max number of shrunk failures that one invocation saves as regression tests.
const MAX_SAVED_REGRESSIONS: usize = 3;

/// A second failure of the same property as the most severe failure is also saved if it occurs
/// more than this many times as often per simulated step.
const MIN_FAILURE_RATE_RATIO: u64 = 4;

/// A test's name often matches a pattern that is meant for build output, such as `*.*/` or `*_test`.
const BY_TEST_GITIGNORE: &str = "# Commit these regressions, whatever other rules ignore.\n!*/\n!*.json\n";

/// Saves the failures that no failing regression test covers yet. A single shard saves nothing and
/// leaves saving to `merge`, because all shards must see the same regressions folder.
pub(crate) fn save_regressions(report: &TestReport, global_args: &GlobalArgs) -> Result<(), CliError> {
    let campaign_record = &report.record;
    let is_partial = report.interrupted || !campaign_record.shards.are_complete();
    let Some(regressions) = report.regressions.as_ref().filter(|_| !is_partial) else { return Ok(()) };
    let has_failing_regression = |property: Option<Property>| {
        let matches_property = |regression: &Regression| {
            regression.recorded.as_deref().or(regression.property.as_deref()) == property.map(Property::name)
        };
        let mut cluster_tests =
            regressions.results.iter().filter(|regression| !is_component_test(regression));
        cluster_tests.any(|regression| regression.has_failed() && matches_property(regression))
    };
    let groups = select_failures_to_save(campaign_record)
        .into_iter()
        .filter(|group| !has_failing_regression(Some(group.property)));
    // The user's `--set` overrides can make liveness impossible even for a correct Raft. A regression
    // test saved from such a run would fail forever.
    let has_set_overrides =
        campaign_record.subjects.iter().any(|scenario_info| !scenario_info.asked.settings.is_empty());
    let groups = groups.filter(|group| !has_set_overrides || group.property != Property::Progress);
    // A wrong inspection can cause any violation. And every run finds a bug that needs no fault.
    let is_test_suspect = report.advice.suspects_inspection
        || campaign_record
            .groups
            .iter()
            .flat_map(|group| &group.facts)
            .any(|fact| fact.contains(ADAPTER_ERROR));
    if is_test_suspect {
        eprint("Saved no regression of the Raft, because the mistake may be in its test");
    }
    let groups = groups.filter(|_| !is_test_suspect);
    let hung_run = campaign_record.hung.first().filter(|_| !has_failing_regression(None));
    let hung_run_test = hung_run.and_then(|hung_run| {
        Some(NewRegression::from_plan(
            "hung",
            &campaign_plan(campaign_record, &hung_run.scenario, hung_run.seed)?,
        ))
    });
    let cluster_tests = groups.filter_map(|group| NewRegression::from_failure_group(campaign_record, group));
    let cluster_tests = cluster_tests.chain(hung_run_test).map(|test| (TestedPart::Cluster, test));
    let component_tests = report.components().iter().flat_map(|results| {
        let tests = new_component_tests(results, &regressions.results);
        tests.into_iter().map(|test| (TestedPart::Component(results.kind()), test))
    });
    let root = regressions_dir(global_args);
    let mut saved_count = 0_u64;
    for (part, test) in cluster_tests.chain(component_tests) {
        let folder = saving_dir(part, global_args);
        let failed = |error| write_error(&folder.display().to_string(), &error);
        saved_count += u64::from(test.write(&folder).map_err(failed)?);
        if folder != root {
            create_gitignore(&root.join(BY_TEST_DIR), BY_TEST_GITIGNORE).map_err(failed)?;
        }
    }
    // The files are not named, so that the output calls each failure only by the capsule in its command.
    if saved_count > 0 {
        let tests = pluralize(saved_count, "regression");
        eprint(format_args!("Saved {tests} in {} (commit this folder)", root.display()));
    }
    Ok(())
}

fn is_component_test(regression: &Regression) -> bool {
    kinds().any(|kind| file_name(&regression.name).starts_with(&format!("{}-", kind.key)))
}

/// Selects one failure of a component for each likely cause that no failing test covers yet.
fn new_component_tests(results: &ComponentResults, regressions: &[Regression]) -> Vec<NewRegression> {
    let mut capsules_by_cause: BTreeMap<&String, Vec<ComponentCapsule>> = BTreeMap::new();
    for failure in results.failures.iter().filter(|failure| failure.reproduces) {
        let text = failure.capsule.as_ref().and_then(|path| read_if_capsule(path.as_ref()));
        let capsules = capsules_by_cause
            .entry(failure.explanation.cause.as_ref().unwrap_or(&failure.symptom))
            .or_default();
        capsules.extend(text.and_then(|text| ComponentCapsule::parse(&text).ok()));
    }
    let is_covered = |capsule: &ComponentCapsule| {
        let is_same_symptom =
            |test: &Regression| file_name(&test.name).starts_with(&capsule.file_name_prefix());
        regressions.iter().any(|test| test.has_failed() && is_same_symptom(test))
    };
    let uncovered_causes =
        capsules_by_cause.into_values().filter(|capsules| !capsules.iter().any(is_covered));
    let smallest_capsules =
        uncovered_causes.filter_map(|capsules| capsules.into_iter().min_by_key(|capsule| capsule.step_count));
    let to_test = |capsule: ComponentCapsule| NewRegression {
        file_name_prefix: format!("{}-", capsule.file_name_prefix()),
        has_unique_prefix: false,
        text: capsule.stable_text,
        original_text: None,
    };
    smallest_capsules
        .filter(|capsule| !capsule.is_setup_error)
        .take(MAX_SAVED_REGRESSIONS)
        .map(to_test)
        .collect()
}

/// Selects the most severe failure, plus one failure for each of the most frequently violated
/// properties. For each property, prefers the scenario with the most failures per step, because
/// that scenario is the most likely to fail again with other seeds.
fn select_failures_to_save(campaign_record: &Record) -> Vec<&FailureGroup> {
    // The most severe failure is chosen among property violations. If there are only unmet
    // expectations, take the first failure instead.
    let Some(worst_group) = campaign_record
        .groups
        .get(Suite::example_indexes(&campaign_record.groups).first().copied().unwrap_or(0))
    else {
        return Vec::new();
    };
    let steps_per_failure = |group: &FailureGroup| {
        let scenario = campaign_record
            .results()
            .into_iter()
            .find(|(scenario_info, _)| scenario_info.id() == group.scenario);
        scenario.map_or(u64::MAX, |(_, summary)| summary.totals.steps / group.runs.max(1))
    };
    let mut groups: Vec<&FailureGroup> = campaign_record.groups.iter().collect();
    groups.sort_by_cached_key(|group| (group.is_unmet_expectation(), steps_per_failure(group)));
    let mut groups_by_property: BTreeMap<Property, (&FailureGroup, u64)> = BTreeMap::new();
    for group in groups {
        let (_, runs) = groups_by_property.entry(group.property).or_insert((group, 0));
        *runs = runs.saturating_add(group.runs);
    }
    let mut ranked_groups: Vec<(&FailureGroup, u64)> = groups_by_property.into_values().collect();
    ranked_groups.sort_by_key(|(_, runs)| Reverse(*runs));
    let is_worth_saving = |group: &&FailureGroup| {
        group.property != worst_group.property
            || steps_per_failure(group) < steps_per_failure(worst_group) / MIN_FAILURE_RATE_RATIO
    };
    let other_groups = ranked_groups.into_iter().map(|(group, _)| group).filter(is_worth_saving);
    [worst_group].into_iter().chain(other_groups).take(MAX_SAVED_REGRESSIONS).collect()
}

/// Returns the plan for one scenario and seed of the campaign, without expectations and
/// measurements.
fn campaign_plan(campaign_record: &Record, id: &str, seed: u64) -> Option<Plan> {
    let scenario_info = campaign_record.subjects.iter().find(|scenario_info| scenario_info.id() == id)?;
    let mut plan = Plan { expect: Vec::new(), measures: Vec::new(), ..scenario_info.scenario.plan(seed) };
    scenario_info.asked.overrides.apply(&mut plan);
    Some(plan)
}

/// The file name and contents of a regression test that is about to be saved.
struct NewRegression {
    /// The start of the test's file name: the failure name and a hash of the unshrunk run.
    file_name_prefix: String,
    /// Whether only tests of the same run have this prefix. A component's tests share theirs.
    has_unique_prefix: bool,
    text: String,
    original_text: Option<String>,
}

impl NewRegression {
    /// Builds a regression test that holds only a run plan, with no recorded violation.
    fn from_plan(failure_name: &str, plan: &Plan) -> Self {
        let description = format!("Seed {} of `{}`, which failed ({failure_name}).", plan.seed, plan.name);
        let text = Scenario::format_plan(plan, None, &description);
        let file_name_prefix =
            format!("{}-{:08x}", failure_name.replace('_', "-"), crc32fast::hash(text.as_bytes()));
        Self { file_name_prefix, has_unique_prefix: true, text, original_text: None }
    }

    fn from_failure_group(campaign_record: &Record, group: &FailureGroup) -> Option<Self> {
        let unshrunk_test =
            Self::from_plan(group.name(), &campaign_plan(campaign_record, &group.scenario, group.seed)?);
        let capsule =
            group.capsule.as_ref().and_then(|file| Scenario::parse(file, &read(file.as_ref()).ok()?).ok());
        let Some((capsule, failure)) =
            capsule.as_ref().and_then(|capsule| Some((capsule, capsule.recorded_failure()?)))
        else {
            return (!group.is_unmet_expectation()).then_some(unshrunk_test);
        };
        // Omit an external program's command line and any panic message, because they may contain local
        // paths.
        let violation_details =
            if failure.property == Property::Panicked { Vec::new() } else { failure.facts.clone() };
        let failure =
            RecordedFailure { system: None, ladder: None, facts: violation_details, ..failure.clone() };
        let text = Scenario::format_plan_with(
            &default_plan(capsule),
            Some(&failure),
            capsule.about(),
            capsule.exemptions(),
        );
        Some(Self {
            file_name_prefix: unshrunk_test.file_name_prefix,
            has_unique_prefix: true,
            text: add_source_digest(text, capsule),
            original_text: failure.shrunk_from.is_some().then_some(unshrunk_test.text),
        })
    }

    /// Returns true if the folder already has a test for this run, regardless of how it was shrunk.
    fn is_saved_in(&self, folder: &Path) -> bool {
        let is_same_run = |name: &str| match self.has_unique_prefix {
            true => name.starts_with(&self.file_name_prefix) && !name.ends_with(".original.json"),
            false => name == self.file_name(),
        };
        find_scenarios(&[folder.to_owned()])
            .sources
            .iter()
            .any(|source| is_same_run(&file_name(&source.path)))
    }

    /// Two Git branches can shrink the same run differently. Hashing the content into the file name
    /// avoids a merge conflict between their files.
    fn file_name(&self) -> String {
        format!("{}{:08x}.json", self.file_name_prefix, crc32fast::hash(self.text.as_bytes()))
    }

    /// Writes the test. Returns false if its run is already saved.
    fn write(&self, folder: &Path) -> io::Result<bool> {
        if self.is_saved_in(folder) {
            return Ok(false);
        }
        let file = folder.join(self.file_name());
        prepare_folder(folder)?;
        if let Some(original_text) =
            self.original_text.as_ref().filter(|_| !unshrunk_run_path(&file).exists())
        {
            write(&unshrunk_run_path(&file), original_text)?;
        }
        write(&file, &self.text)?;
        Ok(true)
    }
}
