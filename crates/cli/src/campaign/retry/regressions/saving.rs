//! Saves the failures of `whitewater test` as regression tests.
//!
//! One bug fails in many scenarios and in many ways, so only a few failures are saved. Existing files
//! are never changed.

use crate::args::Common;
use crate::atomic_file::{ready, write};
use crate::campaign::retry::attempts::own_plan;
use crate::campaign::retry::regressions::folder::{location, original_of};
use crate::error::Error;
use crate::files::{find, read};
use crate::output::capsule_store::file_name;
use crate::output::{say, verdict_on};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use whitewater_campaign::group::Group;
use whitewater_check::property::Property;
use whitewater_report::record::Record;
use whitewater_report::result::{Regression, Suite, TestReport};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::found::Found;

/// The largest number of capsules that one command saves.
const MAX_SAVED: usize = 3;

/// If the worst failure is this many times rarer than another of its property, both are saved.
const MUCH_RARER: u64 = 4;

/// Saves the failures that no failing regression test covers yet. Shards leave that to `merge`, because all of
/// them must see the same folder.
pub(crate) fn save(report: &TestReport, common: &Common) -> Result<(), Error> {
    let (record, folder) = (&report.record, location(common));
    let is_partial = report.interrupted || !record.shards.are_complete();
    let Some(regressions) = report.regressions.as_ref().filter(|_| !is_partial) else { return Ok(()) };
    let is_covered = |property: Option<Property>| {
        let covers = |one: &Regression| {
            one.recorded.as_deref().or(one.property.as_deref()) == property.map(Property::name)
        };
        regressions.results.iter().any(|one| one.has_failed() && covers(one))
    };
    let groups = representatives(record).into_iter().filter(|group| !is_covered(Some(group.property)));
    // `--set` can make progress impossible for a correct Raft, and such a regression would fail forever.
    let is_experiment = record.subjects.iter().any(|subject| !subject.asked.settings.is_empty());
    let groups = groups.filter(|group| !is_experiment || group.property != Property::Progress);
    let hang = record.hung.first().filter(|_| !is_covered(None));
    let hang =
        hang.and_then(|hung| Some(NewTest::of_run("hung", &plan_of(record, &hung.scenario, hung.seed)?)));
    for test in groups.filter_map(|group| NewTest::of_group(record, group)).chain(hang) {
        let saved = test.write(folder).map_err(|error| verdict_on(&folder.display().to_string(), &error))?;
        if let Some(file) = saved {
            say(format_args!("Saved regression {} (commit this folder)", file.display()));
        }
    }
    Ok(())
}

/// The worst failure, and one group for each of the most frequent properties. Within a property, the scenario
/// that fails most often per step is preferred, because its other seeds are the most likely to fail again.
fn representatives(record: &Record) -> Vec<&Group> {
    // Unmet expectations are never among the examples.
    let Some(worst) = record.groups.get(Suite::examples(&record.groups).first().copied().unwrap_or(0)) else {
        return Vec::new();
    };
    let steps_per_failure = |group: &Group| {
        let scenario = record.results().into_iter().find(|(subject, _)| subject.file == group.scenario);
        scenario.map_or(u64::MAX, |(_, summary)| summary.totals.steps / group.runs.max(1))
    };
    let mut groups: Vec<&Group> = record.groups.iter().collect();
    groups.sort_by_cached_key(|group| (group.is_unmet_expectation(), steps_per_failure(group)));
    let mut by_property: BTreeMap<Property, (&Group, u64)> = BTreeMap::new();
    for group in groups {
        let (_, runs) = by_property.entry(group.property).or_insert((group, 0));
        *runs = runs.saturating_add(group.runs);
    }
    let mut chosen: Vec<(&Group, u64)> = by_property.into_values().collect();
    chosen.sort_by_key(|(_, runs)| Reverse(*runs));
    let is_useful = |group: &&Group| {
        group.property != worst.property || steps_per_failure(group) < steps_per_failure(worst) / MUCH_RARER
    };
    let others = chosen.into_iter().map(|(group, _)| group).filter(is_useful);
    [worst].into_iter().chain(others).take(MAX_SAVED).collect()
}

/// The plan of a run of the campaign, without expectations.
fn plan_of(record: &Record, file: &str, seed: u64) -> Option<Plan> {
    let subject = record.subjects.iter().find(|subject| subject.file == file)?;
    let mut plan = Plan { expect: Vec::new(), measures: Vec::new(), ..subject.scenario.plan(seed) };
    subject.asked.overrides.apply(&mut plan);
    Some(plan)
}

/// The files of a regression test.
struct NewTest {
    /// The failure and a hash of the run before shrinking. Every file name of this run starts with it.
    prefix: String,
    text: String,
    original: Option<String>,
}

impl NewTest {
    /// A test without a capsule.
    fn of_run(failure: &str, plan: &Plan) -> Self {
        let about = format!("Seed {} of `{}`, which failed ({failure}).", plan.seed, plan.name);
        let text = Scenario::written(plan, None, &about);
        let prefix = format!("{}-{:08x}", failure.replace('_', "-"), crc32fast::hash(text.as_bytes()));
        Self { prefix, text, original: None }
    }

    fn of_group(record: &Record, group: &Group) -> Option<Self> {
        let run = Self::of_run(group.property.name(), &plan_of(record, &group.scenario, group.seed)?);
        let capsule =
            group.capsule.as_ref().and_then(|file| Scenario::parse(file, &read(file.as_ref()).ok()?).ok());
        let Some((capsule, found)) = capsule.as_ref().and_then(|capsule| Some((capsule, capsule.found()?)))
        else {
            return (!group.is_unmet_expectation()).then_some(run);
        };
        // The command of a program and the message of a panic may contain paths of this machine.
        let facts = if found.property == Property::Panicked { Vec::new() } else { found.facts.clone() };
        let found = Found { system: None, ladder: None, facts, ..found.clone() };
        let text =
            Scenario::written_with(&own_plan(capsule), Some(&found), capsule.about(), capsule.exemptions());
        Some(Self { prefix: run.prefix, text, original: found.shrunk_from.is_some().then_some(run.text) })
    }

    /// Returns true if the folder has a test of this run, however it was shrunk.
    fn is_saved_in(&self, folder: &Path) -> bool {
        let is_of_run = |name: &str| name.starts_with(&self.prefix) && !name.ends_with(".original.json");
        find(&[folder.to_owned()]).found.iter().any(|found| is_of_run(&file_name(&found.path)))
    }

    /// Returns the path of the test, unless its run is saved already.
    fn write(&self, folder: &Path) -> io::Result<Option<PathBuf>> {
        if self.is_saved_in(folder) {
            return Ok(None);
        }
        // Two branches can shrink one run differently. Git merges their files only if the same name means
        // the same content.
        let file = folder.join(format!("{}{:08x}.json", self.prefix, crc32fast::hash(self.text.as_bytes())));
        ready(folder)?;
        if let Some(original) = self.original.as_ref().filter(|_| !original_of(&file).exists()) {
            write(&original_of(&file), original)?;
        }
        write(&file, &self.text)?;
        Ok(Some(file))
    }
}
