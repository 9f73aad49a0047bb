//! Merges the results of the shards of one campaign. The sum is the result that the whole campaign would have had.
//!
//! Shards of different campaigns are refused, because their sum would be meaningless.

use crate::outcome::record::Record;
use crate::outcome::test_report::{Regressions, TestReport};
use crate::sections::failure_groups::{Earlier, Fate};
use crate::subject::{Asked, Subject};
use whitewater_campaign::group::{Group, Groups};
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Exemptions;

/// Merges records into one. Each record comes with a name for error messages.
///
/// # Errors
///
/// Returns an error if there are no records, if two records contain the same seeds, or if they do not belong to the
/// same campaign.
pub fn merged(records: Vec<(String, Record)>) -> Result<Record, String> {
    merged_as_read(records.into_iter().map(Ok))
}

/// Does the same with records that are read one by one, so that the memory does not grow with their number.
///
/// # Errors
///
/// As [`merged`], and if one cannot be read.
pub fn merged_as_read(
    records: impl Iterator<Item = Result<(String, Record), String>>,
) -> Result<Record, String> {
    let reports = records.map(|read| read.map(|(name, record)| (name, record.into())));
    merged_reports(reports, |_| ()).map(|report| report.record)
}

/// Does the same with whole reports, whose identities must match. Calls `warn` once if it cannot be verified that all
/// of them tested the same system.
///
/// # Errors
///
/// As [`merged_as_read`].
pub fn merged_reports(
    mut reports: impl Iterator<Item = Result<(String, TestReport), String>>,
    warn: impl FnOnce(String),
) -> Result<TestReport, String> {
    let (first, mut all) = reports.next().ok_or("no reports to merge")??;
    let mut claimed = all.record.shards.done.clone();
    widen(&mut all);
    let mut groups = vec![Groups::default(); all.record.subjects.len()];
    sort_in(&mut groups, &all.record.subjects, std::mem::take(&mut all.record.groups));
    let mut warning = None;
    for report in reports {
        let (name, mut other) = report?;
        if let Some(why) = conflict(&all, &other) {
            return Err(format!("{name} and {first} are from different campaigns: {why}"));
        }
        if let Some(shard) = other.record.shards.done.iter().find(|shard| !claimed.insert(**shard)) {
            return Err(format!("{name}: duplicate shard {shard}/{}", all.record.shards.of));
        }
        let unverified = |why| format!("cannot verify that {name} and {first} tested the same system: {why}");
        warning = warning.or_else(|| doubt(&all, &other).map(unverified));
        widen(&mut other);
        sort_in(&mut groups, &all.record.subjects, std::mem::take(&mut other.record.groups));
        add(&mut all, other);
    }
    let record = &mut all.record;
    record.groups = groups.iter().flat_map(Groups::iter).cloned().collect();
    record.earlier.sort_by(|a, b| a.capsule.cmp(&b.capsule));
    record.hung.sort_by(|a, b| (&a.scenario, a.seed).cmp(&(&b.scenario, b.seed)));
    if record.summaries.iter().any(|summary| u128::from(summary.totals.runs) > summary.wanted) {
        return Err(
            "the reports overlap; pass the shards' reports, not the result of an earlier merge".to_owned()
        );
    }
    if record.shards.are_complete() {
        // The complete result has the same bytes as that of a single machine.
        all.identity = None;
        if let Some(warning) = warning {
            warn(warning);
        }
    }
    all.keep_suite_examples();
    Ok(all)
}

/// Turns the report of a shard into a part of the whole campaign. A shard that was stopped keeps its runs and its
/// failures, but does not count as done.
fn widen(report: &mut TestReport) {
    let is_short = report.record.shards.only().is_some() && report.unfinished().any(|runs| runs > 0);
    if report.interrupted || is_short {
        report.record.shards.done.clear();
    }
    (report.scope, report.interrupted) = (Shard::WHOLE, false);
}

/// The reason why the results of two reports must not be added up, if there is one.
#[must_use]
pub fn conflict(all: &TestReport, other: &TestReport) -> Option<String> {
    if let Some(why) = all.regressions.as_ref().and_then(|mine| mine.conflict(other.regressions.as_ref()?)) {
        return Some(why);
    }
    if all.suite != other.suite {
        return Some("the profiles, budgets, first seeds or tested features differ".to_owned());
    }
    of_another_campaign(&all.record, &other.record)
        .or_else(|| exemptions_differ(&all.exemptions, &other.exemptions))
        .or_else(|| match (&all.identity, &other.identity) {
            (Some(mine), Some(theirs)) => mine.conflict(theirs),
            (None, None) => None,
            (_, _) => Some("the versions of Whitewater differ".to_owned()),
        })
}

/// The reason why two reports without a conflict might still be about different systems, if there is one.
#[must_use]
pub fn doubt(all: &TestReport, other: &TestReport) -> Option<&'static str> {
    match (&all.identity, &other.identity) {
        (Some(mine), Some(theirs)) => mine.doubt(theirs),
        (_, _) => Some("an older version of Whitewater wrote them"),
    }
}

/// Returns the reason why a record belongs to another campaign, if it does.
#[must_use]
pub fn of_another_campaign(all: &Record, other: &Record) -> Option<String> {
    let differ = |what: &str, differs: &dyn Fn(&Subject, &Subject) -> bool| {
        all.subjects.iter().zip(&other.subjects).any(|(a, b)| differs(a, b)).then(|| format!("{what} differ"))
    };
    let options = |one: &Subject| Asked { program: String::new(), ..one.asked.clone() };
    // A campaign with a time limit reports the last seed that it reached.
    let seeds = |one: &Subject| (one.seeds.first(), (!all.timed).then_some(one.seeds));
    if all.shards.of != other.shards.of {
        return Some("the shard counts differ".to_owned());
    }
    if !all.subjects.iter().map(|one| &one.file).eq(other.subjects.iter().map(|one| &one.file)) {
        return Some("the scenarios differ".to_owned());
    }
    differ("the scenario contents", &|a, b| a.scenario.text() != b.scenario.text())
        .or(differ("the systems", &|a, b| a.asked.overrides != b.asked.overrides))
        .or(differ("the programs", &|a, b| a.external().zip(b.external()).is_some_and(|(a, b)| a != b)))
        .or(differ("the options", &|a, b| options(a) != options(b)))
        .or_else(|| {
            all.subjects
                .iter()
                .zip(&other.subjects)
                .find_map(|(a, b)| exemptions_differ(a.scenario.exemptions(), b.scenario.exemptions()))
        })
        .or(differ("the limits", &|_, _| (all.named, all.timed) != (other.named, other.timed)))
        .or(differ("the seeds", &|a, b| seeds(a) != seeds(b)))
}

/// Sources and reasons do not affect runs, so they may differ.
fn exemptions_differ(mine: &Exemptions, theirs: &Exemptions) -> Option<String> {
    let entries = |all: &Exemptions| {
        Vec::from_iter(all.known_failures().iter().map(|one| (one.cause.clone(), one.recorded)))
    };
    if mine.waived().ne(theirs.waived()) {
        return Some("the waivers differ".to_owned());
    }
    (entries(mine) != entries(theirs)).then(|| "the known failures differ".to_owned())
}

fn add(all: &mut TestReport, mut other: TestReport) {
    let Record { subjects, summaries, hung, shards, named, timed, .. } = &mut all.record;
    for (place, theirs) in other.record.summaries.iter().enumerate() {
        match timed {
            true => summaries[place].wanted += theirs.wanted,
            false => summaries[place].skip_runs(other.skipped[place]),
        }
        summaries[place].merge(theirs, *named);
        all.skipped[place] += other.skipped[place];
    }
    for (subject, theirs) in subjects.iter_mut().zip(other.record.subjects) {
        if theirs.seeds.last() > subject.seeds.last() {
            subject.seeds = theirs.seeds;
        }
        if theirs.asked.external().is_some() {
            subject.asked = theirs.asked;
        }
    }
    all.causes.merge(&other.causes);
    all.regressions = Regressions::merged(all.regressions.take(), other.regressions);
    hung.extend(other.record.hung);
    shards.done.extend(other.record.shards.done);
    if let (Some(mine), Some(theirs)) = (&mut all.identity, other.identity) {
        mine.absorb(theirs);
    }
    for saved in other.record.earlier {
        let evidence = other.evidence.remove(&saved.capsule);
        add_saved(all, saved, evidence);
    }
}

/// Adds groups of failures to those of their scenarios.
fn sort_in(all: &mut [Groups], subjects: &[Subject], groups: Vec<Group>) {
    for group in groups {
        if let Some(place) = subjects.iter().position(|subject| subject.file == group.scenario) {
            all[place].add(group);
        }
    }
}

/// Lists each saved failure once. It still fails if it fails in any report.
fn add_saved(all: &mut TestReport, saved: Earlier, evidence: Option<String>) {
    let known = &mut all.record.earlier;
    if saved.fate == Fate::Fails || known.iter().all(|one| one.capsule != saved.capsule) {
        known.retain(|one| one.capsule != saved.capsule);
        all.evidence.extend(evidence.map(|text| (saved.capsule.clone(), text)));
        known.push(saved);
    }
}
