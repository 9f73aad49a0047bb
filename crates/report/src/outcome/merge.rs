//! Merges the results of a campaign's shards into the result of the unsharded campaign.
//!
//! Shards of different campaigns are rejected, because merging them would be meaningless.

use crate::outcome::record::Record;
use crate::outcome::test_report::{Regressions, TestReport};
use crate::sections::failure_groups::{RetriedFailure, RetryResult};
use crate::subject::{CommandOptions, Subject};
use whitewater_campaign::group::{FailureGroup, FailureGroups};
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Exemptions;

#[doc(hidden)]
pub use crate::compat::merge::*;

/// Merges records into one. Each record comes with a name for error messages.
///
/// # Errors
///
/// Returns an error if there are no records, if two records contain the same seeds, or if they do not belong to the
/// same campaign.
pub fn merge_records(records: Vec<(String, Record)>) -> Result<Record, String> {
    merge_record_stream(records.into_iter().map(Ok))
}

/// Like [`merge_records`], but consumes the records one at a time, so that memory use does not grow with
/// their number.
///
/// # Errors
///
/// As [`merge_records`], and if a record cannot be read.
pub fn merge_record_stream(
    records: impl Iterator<Item = Result<(String, Record), String>>,
) -> Result<Record, String> {
    let reports = records.map(|result| result.map(|(name, record)| (name, record.into())));
    merge_reports(reports, |_| ()).map(|report| report.record)
}

/// Merges whole reports, whose identities must match. Calls `warn` once if it cannot verify that
/// they all tested the same system.
///
/// # Errors
///
/// As [`merge_record_stream`].
pub fn merge_reports(
    mut reports: impl Iterator<Item = Result<(String, TestReport), String>>,
    warn: impl FnOnce(String),
) -> Result<TestReport, String> {
    let (first_name, mut base) = reports.next().ok_or("no reports to merge")??;
    let mut seen_shards = base.record.shards.done.clone();
    widen_to_campaign(&mut base);
    let mut groups = vec![FailureGroups::default(); base.record.subjects.len()];
    add_groups(&mut groups, &base.record.subjects, std::mem::take(&mut base.record.groups));
    let mut warning = None;
    for report in reports {
        let (name, mut other) = report?;
        if let Some(reason) = conflict(&base, &other) {
            return Err(format!("{name} and {first_name} are from different campaigns: {reason}"));
        }
        if let Some(shard) = other.record.shards.done.iter().find(|shard| !seen_shards.insert(**shard)) {
            return Err(format!("{name}: duplicate shard {shard}/{}", base.record.shards.of));
        }
        let unverified =
            |reason| format!("cannot verify that {name} and {first_name} tested the same system: {reason}");
        warning = warning.or_else(|| unverified_reason(&base, &other).map(unverified));
        widen_to_campaign(&mut other);
        add_groups(&mut groups, &base.record.subjects, std::mem::take(&mut other.record.groups));
        merge_into(&mut base, other);
    }
    let record = &mut base.record;
    record.groups = groups.iter().flat_map(FailureGroups::iter).cloned().collect();
    record.earlier.sort_by(|a, b| a.capsule.cmp(&b.capsule));
    record.hung.sort_by(|a, b| (&a.scenario, a.seed).cmp(&(&b.scenario, b.seed)));
    if record.summaries.iter().any(|summary| u128::from(summary.totals.runs) > summary.wanted) {
        return Err(
            "the reports overlap; pass the shards' reports, not the result of an earlier merge".to_owned()
        );
    }
    if record.shards.are_complete() {
        // Drop the identity, so that the output is byte-identical to that of an unsharded campaign.
        base.identity = None;
        if let Some(warning) = warning {
            warn(warning);
        }
    }
    base.keep_suite_examples();
    Ok(base)
}

/// Widens the scope of a shard's report to the whole campaign. An interrupted shard keeps its runs
/// and failures, but does not count as done.
fn widen_to_campaign(report: &mut TestReport) {
    let is_incomplete =
        report.record.shards.single_shard().is_some() && report.unfinished_runs().any(|runs| runs > 0);
    if report.interrupted || is_incomplete {
        report.record.shards.done.clear();
    }
    (report.scope, report.interrupted) = (Shard::WHOLE, false);
}

/// Returns why two reports must not be merged, or `None` if they may be.
#[must_use]
pub fn conflict(base: &TestReport, other: &TestReport) -> Option<String> {
    if let Some(reason) = base.regressions.as_ref().and_then(|lhs| lhs.conflict(other.regressions.as_ref()?))
    {
        return Some(reason);
    }
    if base.suite != other.suite {
        return Some("the profiles, budgets, first seeds or tested features differ".to_owned());
    }
    campaign_mismatch(&base.record, &other.record)
        .or_else(|| exemptions_differ(&base.exemptions, &other.exemptions))
        .or_else(|| match (&base.identity, &other.identity) {
            (Some(lhs), Some(rhs)) => lhs.conflict(rhs),
            (None, None) => None,
            (_, _) => Some("the versions of Whitewater differ".to_owned()),
        })
}

/// Returns why two non-conflicting reports cannot be verified to have tested the same system, or
/// `None` if they can.
#[must_use]
pub fn unverified_reason(base: &TestReport, other: &TestReport) -> Option<&'static str> {
    match (&base.identity, &other.identity) {
        (Some(lhs), Some(rhs)) => lhs.unverified_reason(rhs),
        (_, _) => Some("an older version of Whitewater wrote them"),
    }
}

/// Returns how the campaigns of two records differ, or `None` if they are the same campaign.
#[must_use]
pub fn campaign_mismatch(base: &Record, other: &Record) -> Option<String> {
    let differ = |aspect: &str, differs: &dyn Fn(&Subject, &Subject) -> bool| {
        base.subjects
            .iter()
            .zip(&other.subjects)
            .any(|(a, b)| differs(a, b))
            .then(|| format!("{aspect} differ"))
    };
    let options = |subject: &Subject| CommandOptions { program: String::new(), ..subject.asked.clone() };
    // A campaign with a time limit reports the last seed that it reached.
    let seeds = |subject: &Subject| (subject.seeds.first(), (!base.timed).then_some(subject.seeds));
    if base.shards.of != other.shards.of {
        return Some("the shard counts differ".to_owned());
    }
    if !base
        .subjects
        .iter()
        .map(|subject| &subject.file)
        .eq(other.subjects.iter().map(|subject| &subject.file))
    {
        return Some("the scenarios differ".to_owned());
    }
    differ("the scenario contents", &|a, b| a.scenario.text() != b.scenario.text())
        .or(differ("the systems", &|a, b| a.asked.overrides != b.asked.overrides))
        .or(differ("the programs", &|a, b| {
            a.external_program().zip(b.external_program()).is_some_and(|(a, b)| a != b)
        }))
        .or(differ("the options", &|a, b| options(a) != options(b)))
        .or_else(|| {
            base.subjects
                .iter()
                .zip(&other.subjects)
                .find_map(|(a, b)| exemptions_differ(a.scenario.exemptions(), b.scenario.exemptions()))
        })
        .or(differ("the limits", &|_, _| (base.named, base.timed) != (other.named, other.timed)))
        .or(differ("the seeds", &|a, b| seeds(a) != seeds(b)))
}

/// Compares the waivers and known failures of two reports. Their sources and reasons are ignored,
/// because they do not affect runs.
fn exemptions_differ(lhs: &Exemptions, rhs: &Exemptions) -> Option<String> {
    let entries = |exemptions: &Exemptions| {
        Vec::from_iter(exemptions.known_failures().iter().map(|known| (known.cause.clone(), known.recorded)))
    };
    if lhs.waived().ne(rhs.waived()) {
        return Some("the waivers differ".to_owned());
    }
    (entries(lhs) != entries(rhs)).then(|| "the known failures differ".to_owned())
}

fn merge_into(base: &mut TestReport, mut other: TestReport) {
    let Record { subjects, summaries, hung, shards, named: max_listed, timed, .. } = &mut base.record;
    for (index, summary) in other.record.summaries.iter().enumerate() {
        match timed {
            true => summaries[index].wanted += summary.wanted,
            false => summaries[index].skip_runs(other.skipped[index]),
        }
        summaries[index].merge(summary, *max_listed);
        base.skipped[index] += other.skipped[index];
    }
    for (subject, incoming) in subjects.iter_mut().zip(other.record.subjects) {
        if incoming.seeds.last() > subject.seeds.last() {
            subject.seeds = incoming.seeds;
        }
        if incoming.asked.external_program().is_some() {
            subject.asked = incoming.asked;
        }
    }
    base.causes.merge(&other.causes);
    base.regressions = Regressions::merge(base.regressions.take(), other.regressions);
    hung.extend(other.record.hung);
    shards.done.extend(other.record.shards.done);
    if let (Some(lhs), Some(rhs)) = (&mut base.identity, other.identity) {
        lhs.merge(rhs);
    }
    for saved in other.record.earlier {
        let evidence = other.evidence.remove(&saved.capsule);
        add_saved_failure(base, saved, evidence);
    }
}

/// Adds each failure group to the groups of its scenario.
fn add_groups(by_scenario: &mut [FailureGroups], subjects: &[Subject], groups: Vec<FailureGroup>) {
    for group in groups {
        if let Some(index) = subjects.iter().position(|subject| subject.file == group.scenario) {
            by_scenario[index].add(group);
        }
    }
}

/// Adds a saved failure without duplicating it. It counts as failing if it fails in any report.
fn add_saved_failure(base: &mut TestReport, saved: RetriedFailure, evidence: Option<String>) {
    let known = &mut base.record.earlier;
    if saved.fate == RetryResult::Fails || known.iter().all(|existing| existing.capsule != saved.capsule) {
        known.retain(|existing| existing.capsule != saved.capsule);
        base.evidence.extend(evidence.map(|text| (saved.capsule.clone(), text)));
        known.push(saved);
    }
}
