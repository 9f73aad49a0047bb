//! Saves the failures of `whitewater test` as regression tests.
//!
//! One bug fails in many scenarios and in many ways, so only a few failures are saved. Existing files
//! are never changed.

use crate::args::GlobalArgs;
use crate::atomic_file::{prepare_folder, write};
use crate::campaign::retry::attempts::default_plan;
use crate::campaign::retry::regressions::folder::{original_path, regressions_dir};
use crate::error::Error;
use crate::files::{find, read};
use crate::output::capsule_store::file_name;
use crate::output::{eprint, report_write_error};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use whitewater_campaign::group::FailureGroup;
use whitewater_check::property::Property;
use whitewater_report::record::Record;
use whitewater_report::test_report::{Regression, Suite, TestReport};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// The largest number of capsules that one command saves.
const MAX_SAVED: usize = 3;

/// If the worst failure is this many times rarer than another of the same property, both are saved.
const RARITY_FACTOR: u64 = 4;

/// Saves the failures that no failing regression test covers yet. Shards leave that to `merge`, because all of
/// them must see the same folder.
pub(crate) fn save_regressions(report: &TestReport, common: &GlobalArgs) -> Result<(), Error> {
    let (record, folder) = (&report.record, regressions_dir(common));
    let is_partial = report.interrupted || !record.shards.are_complete();
    let Some(regressions) = report.regressions.as_ref().filter(|_| !is_partial) else { return Ok(()) };
    let is_covered = |property: Option<Property>| {
        let covers = |regression: &Regression| {
            regression.recorded.as_deref().or(regression.property.as_deref()) == property.map(Property::name)
        };
        regressions.results.iter().any(|regression| regression.has_failed() && covers(regression))
    };
    let groups = representatives(record).into_iter().filter(|group| !is_covered(Some(group.property)));
    // `--set` can make progress impossible for a correct Raft, and such a regression would fail forever.
    let is_experiment = record.subjects.iter().any(|subject| !subject.asked.settings.is_empty());
    let groups = groups.filter(|group| !is_experiment || group.property != Property::Progress);
    let hang = record.hung.first().filter(|_| !is_covered(None));
    let hang = hang
        .and_then(|hung| Some(NewTest::from_run("hung", &campaign_plan(record, &hung.scenario, hung.seed)?)));
    for test in groups.filter_map(|group| NewTest::from_group(record, group)).chain(hang) {
        let saved =
            test.write(folder).map_err(|error| report_write_error(&folder.display().to_string(), &error))?;
        if let Some(file) = saved {
            eprint(format_args!("Saved regression {} (commit this folder)", file.display()));
        }
    }
    Ok(())
}

/// The worst failure, and one group for each of the most frequent properties. Within a property, the scenario
/// that fails most often per step is preferred, because its other seeds are the most likely to fail again.
fn representatives(record: &Record) -> Vec<&FailureGroup> {
    // Unmet expectations are never among the examples.
    let Some(worst) = record.groups.get(Suite::example_indexes(&record.groups).first().copied().unwrap_or(0))
    else {
        return Vec::new();
    };
    let steps_per_failure = |group: &FailureGroup| {
        let scenario = record.results().into_iter().find(|(subject, _)| subject.file == group.scenario);
        scenario.map_or(u64::MAX, |(_, summary)| summary.totals.steps / group.runs.max(1))
    };
    let mut groups: Vec<&FailureGroup> = record.groups.iter().collect();
    groups.sort_by_cached_key(|group| (group.is_unmet_expectation(), steps_per_failure(group)));
    let mut by_property: BTreeMap<Property, (&FailureGroup, u64)> = BTreeMap::new();
    for group in groups {
        let (_, runs) = by_property.entry(group.property).or_insert((group, 0));
        *runs = runs.saturating_add(group.runs);
    }
    let mut chosen: Vec<(&FailureGroup, u64)> = by_property.into_values().collect();
    chosen.sort_by_key(|(_, runs)| Reverse(*runs));
    let is_useful = |group: &&FailureGroup| {
        group.property != worst.property
            || steps_per_failure(group) < steps_per_failure(worst) / RARITY_FACTOR
    };
    let others = chosen.into_iter().map(|(group, _)| group).filter(is_useful);
    [worst].into_iter().chain(others).take(MAX_SAVED).collect()
}

/// The plan of a run of the campaign, without expectations.
fn campaign_plan(record: &Record, file: &str, seed: u64) -> Option<Plan> {
    let subject = record.subjects.iter().find(|subject| subject.file == file)?;
    let mut plan = Plan { expect: Vec::new(), measures: Vec::new(), ..subject.scenario.plan(seed) };
    subject.asked.overrides.apply(&mut plan);
    Some(plan)
}

/// The files of a regression test.
struct NewTest {
    /// The failure name and a hash of the unshrunk run. Every file name for this run starts with it.
    prefix: String,
    text: String,
    original: Option<String>,
}

impl NewTest {
    /// Builds a test from a plan, without a capsule.
    fn from_run(failure: &str, plan: &Plan) -> Self {
        let description = format!("Seed {} of `{}`, which failed ({failure}).", plan.seed, plan.name);
        let text = Scenario::format_plan(plan, None, &description);
        let prefix = format!("{}-{:08x}", failure.replace('_', "-"), crc32fast::hash(text.as_bytes()));
        Self { prefix, text, original: None }
    }

    fn from_group(record: &Record, group: &FailureGroup) -> Option<Self> {
        let run = Self::from_run(group.property.name(), &campaign_plan(record, &group.scenario, group.seed)?);
        let capsule =
            group.capsule.as_ref().and_then(|file| Scenario::parse(file, &read(file.as_ref()).ok()?).ok());
        let Some((capsule, failure)) =
            capsule.as_ref().and_then(|capsule| Some((capsule, capsule.recorded_failure()?)))
        else {
            return (!group.is_unmet_expectation()).then_some(run);
        };
        // The command of a program and the message of a panic may contain paths of this machine.
        let facts = if failure.property == Property::Panicked { Vec::new() } else { failure.facts.clone() };
        let failure = RecordedFailure { system: None, ladder: None, facts, ..failure.clone() };
        let text = Scenario::format_plan_with(
            &default_plan(capsule),
            Some(&failure),
            capsule.about(),
            capsule.exemptions(),
        );
        Some(Self { prefix: run.prefix, text, original: failure.shrunk_from.is_some().then_some(run.text) })
    }

    /// Returns true if the folder already has a test for this run, regardless of how it was shrunk.
    fn is_saved_in(&self, folder: &Path) -> bool {
        let is_same_run = |name: &str| name.starts_with(&self.prefix) && !name.ends_with(".original.json");
        find(&[folder.to_owned()]).sources.iter().any(|entry| is_same_run(&file_name(&entry.path)))
    }

    /// Writes the test and returns its path, or `None` if its run is already saved.
    fn write(&self, folder: &Path) -> io::Result<Option<PathBuf>> {
        if self.is_saved_in(folder) {
            return Ok(None);
        }
        // Two branches can shrink one run differently. Git merges their files only if the same name means
        // the same content.
        let file = folder.join(format!("{}{:08x}.json", self.prefix, crc32fast::hash(self.text.as_bytes())));
        prepare_folder(folder)?;
        if let Some(original) = self.original.as_ref().filter(|_| !original_path(&file).exists()) {
            write(&original_path(&file), original)?;
        }
        write(&file, &self.text)?;
        Ok(Some(file))
    }
}
