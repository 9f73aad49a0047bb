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
use whitewater_components::{ComponentKind, kinds};

/// Merges the test reports of several shards, whose campaign fingerprints must not conflict. Calls
/// `warn` once if the fingerprints do not prove that all shards tested the same system.
///
/// # Errors
///
/// If there are no reports, if two contain the same seeds or belong to different campaigns, or if the iterator yields an error.
pub fn merge_reports(
    mut reports: impl Iterator<Item = Result<(String, TestReport), String>>,
    warn: impl FnOnce(String),
) -> Result<TestReport, String> {
    let (first_name, mut merged) = reports.next().ok_or("no reports to merge")??;
    let mut seen_shards = merged.record.shards.done.clone();
    convert_to_campaign_report(&mut merged);
    let mut groups_by_scenario = vec![FailureGroups::default(); merged.record.subjects.len()];
    add_failure_groups(
        &mut groups_by_scenario,
        &merged.record.subjects,
        std::mem::take(&mut merged.record.groups),
    );
    let mut warning = None;
    for report in reports {
        let (name, mut shard_report) = report?;
        if let Some(reason) = conflict(&merged, &shard_report) {
            return Err(format!("{name} and {first_name} are from different campaigns: {reason}"));
        }
        if let Some(shard) = shard_report.record.shards.done.iter().find(|shard| !seen_shards.insert(**shard))
        {
            return Err(format!("{name}: duplicate shard {shard}/{}", merged.record.shards.of));
        }
        let format_warning =
            |reason| format!("cannot verify that {name} and {first_name} tested the same system: {reason}");
        warning = warning.or_else(|| unverified_reason(&merged, &shard_report).map(format_warning));
        convert_to_campaign_report(&mut shard_report);
        add_failure_groups(
            &mut groups_by_scenario,
            &merged.record.subjects,
            std::mem::take(&mut shard_report.record.groups),
        );
        merge_into(&mut merged, shard_report);
    }
    let record = &mut merged.record;
    record.groups = groups_by_scenario.iter().flat_map(FailureGroups::iter).cloned().collect();
    record.earlier.sort_by(|a, b| a.capsule.cmp(&b.capsule));
    record.hung.sort_by(|a, b| (&a.scenario, a.seed).cmp(&(&b.scenario, b.seed)));
    if record.summaries.iter().any(|summary| u128::from(summary.totals.runs) > summary.wanted) {
        return Err(
            "the reports overlap; pass the shards' reports, not the result of an earlier merge".to_owned()
        );
    }
    if record.shards.are_complete() {
        // Drop the campaign fingerprint, so that the output is byte-identical to that of an unsharded campaign.
        merged.identity = None;
        if let Some(warning) = warning {
            warn(warning);
        }
    }
    merged.drop_extra_explanations();
    Ok(merged)
}

/// Changes the scope of a shard's report from that shard to the whole campaign. An interrupted shard
/// keeps its runs and failures, but is not marked as finished.
fn convert_to_campaign_report(report: &mut TestReport) {
    let is_incomplete =
        report.record.shards.single_shard().is_some() && report.unfinished_runs().any(|runs| runs > 0);
    if report.interrupted || is_incomplete {
        report.record.shards.done.clear();
    }
    // Each shard gets through its own number of seeds in the time, so a campaign wants their sum.
    if report.record.timed {
        let unfinished_runs = Vec::from_iter(report.unfinished_runs());
        for (summary, unfinished_count) in report.record.summaries.iter_mut().zip(unfinished_runs) {
            summary.wanted = u128::from(summary.totals.runs) + unfinished_count;
        }
    }
    (report.assigned_shard, report.interrupted) = (Shard::WHOLE, false);
}

/// Returns the reason why two reports must not be merged, or `None` if merging is allowed.
#[must_use]
pub fn conflict(base: &TestReport, other: &TestReport) -> Option<String> {
    if let Some(reason) =
        base.regressions.as_ref().and_then(|lhs| lhs.merge_conflict(other.regressions.as_ref()?))
    {
        return Some(reason);
    }
    if base.suite != other.suite {
        return Some("the profiles, budgets, first seeds, baselines or tested features differ".to_owned());
    }
    if let Some(kind) = kinds().find(|kind| has_different_component(base, other, kind)) {
        return Some(format!("the {}s, or their budgets or seeds, differ", kind.noun));
    }
    campaign_mismatch(&base.record, &other.record)
        .or_else(|| exemptions_mismatch(&base.exemptions, &other.exemptions))
        .or_else(|| match (&base.identity, &other.identity) {
            (Some(lhs), Some(rhs)) => lhs.conflict(rhs),
            (None, None) => None,
            (_, _) => Some("the versions of Whitewater differ".to_owned()),
        })
}

fn has_different_component(base: &TestReport, other: &TestReport, kind: ComponentKind) -> bool {
    // Earlier releases left no results for the components of a killed shard. It is reported as missing.
    let has_finished = |report: &TestReport| !report.interrupted && !report.record.shards.done.is_empty();
    match (base.component(kind), other.component(kind)) {
        (Some(lhs), Some(rhs)) => !lhs.is_same_campaign(rhs),
        (Some(_), None) => has_finished(other),
        (None, Some(_)) => has_finished(base),
        (None, None) => false,
    }
}

/// For two reports that do not conflict, returns the reason why they cannot be shown to have tested
/// the same system. Returns `None` if both verifiably tested the same system.
#[must_use]
pub fn unverified_reason(base: &TestReport, other: &TestReport) -> Option<&'static str> {
    match (&base.identity, &other.identity) {
        (Some(lhs), Some(rhs)) => lhs.unverified_reason(rhs),
        (_, _) => Some("an older version of Whitewater wrote them"),
    }
}

/// Describes the first difference between the configurations of two campaigns, or returns `None` if
/// both results belong to the same campaign.
#[must_use]
pub fn campaign_mismatch(base: &Record, other: &Record) -> Option<String> {
    let describe_if_differs = |aspect: &str, subjects_differ: &dyn Fn(&Subject, &Subject) -> bool| {
        base.subjects
            .iter()
            .zip(&other.subjects)
            .any(|(a, b)| subjects_differ(a, b))
            .then(|| format!("{aspect} differ"))
    };
    let options_of = |subject: &Subject| CommandOptions { program: String::new(), ..subject.asked.clone() };
    // With a time limit, the last seed depends on how far each shard got, so compare only the first.
    let seeds_of = |subject: &Subject| (subject.seeds.first(), (!base.timed).then_some(subject.seeds));
    if base.shards.of != other.shards.of {
        return Some("the shard counts differ".to_owned());
    }
    if !base.subjects.iter().map(Subject::id).eq(other.subjects.iter().map(Subject::id)) {
        return Some("the scenarios differ".to_owned());
    }
    describe_if_differs("the scenario contents", &|a, b| a.scenario.text() != b.scenario.text())
        .or(describe_if_differs("the systems", &|a, b| a.asked.overrides != b.asked.overrides))
        .or(describe_if_differs("the programs", &|a, b| {
            a.external_program().zip(b.external_program()).is_some_and(|(a, b)| a != b)
        }))
        .or(describe_if_differs("the options", &|a, b| options_of(a) != options_of(b)))
        .or_else(|| {
            base.subjects
                .iter()
                .zip(&other.subjects)
                .find_map(|(a, b)| exemptions_mismatch(a.scenario.exemptions(), b.scenario.exemptions()))
        })
        .or(describe_if_differs("the limits", &|_, _| (base.named, base.timed) != (other.named, other.timed)))
        .or(describe_if_differs("the seeds", &|a, b| seeds_of(a) != seeds_of(b)))
}

/// Describes how the waived properties or known failures of two reports differ, if they do. The source
/// and reason of each exemption are ignored, because neither affects a run.
fn exemptions_mismatch(lhs: &Exemptions, rhs: &Exemptions) -> Option<String> {
    let known_failures_of = |exemptions: &Exemptions| {
        Vec::from_iter(
            exemptions.known_failures().iter().map(|failure| (failure.cause.clone(), failure.recorded)),
        )
    };
    if lhs.waived_properties().ne(rhs.waived_properties()) {
        return Some("the waivers differ".to_owned());
    }
    (known_failures_of(lhs) != known_failures_of(rhs)).then(|| "the known failures differ".to_owned())
}

fn merge_into(merged: &mut TestReport, mut shard_report: TestReport) {
    let Record {
        subjects,
        summaries,
        hung: hung_runs,
        shards,
        named: max_listed_seeds,
        timed: has_time_limit,
        ..
    } = &mut merged.record;
    for (scenario_index, summary) in shard_report.record.summaries.iter().enumerate() {
        match has_time_limit {
            true => summaries[scenario_index].wanted += summary.wanted,
            false => summaries[scenario_index].skip_runs(shard_report.skipped_runs[scenario_index]),
        }
        summaries[scenario_index].merge(summary, *max_listed_seeds);
        merged.skipped_runs[scenario_index] += shard_report.skipped_runs[scenario_index];
    }
    for (subject, shard_subject) in subjects.iter_mut().zip(shard_report.record.subjects) {
        if shard_subject.seeds.last() > subject.seeds.last() {
            subject.seeds = shard_subject.seeds;
        }
        if shard_subject.asked.external_program().is_some() {
            subject.asked = shard_subject.asked;
        }
    }
    merged.causes.merge(&shard_report.causes);
    merged.regressions = Regressions::merge(merged.regressions.take(), shard_report.regressions);
    for results in shard_report.components {
        match merged.components.iter_mut().find(|earlier| earlier.kind() == results.kind()) {
            Some(earlier) => earlier.merge(results),
            None => merged.components.push(results),
        }
    }
    hung_runs.extend(shard_report.record.hung);
    shards.done.extend(shard_report.record.shards.done);
    if let (Some(lhs), Some(rhs)) = (&mut merged.identity, shard_report.identity) {
        lhs.merge(rhs);
    }
    for saved_failure in shard_report.record.earlier {
        let retry_details = shard_report.evidence.remove(&saved_failure.capsule);
        merge_retry_result(merged, saved_failure, retry_details);
    }
}

/// Adds each failure group to the groups of its scenario.
fn add_failure_groups(
    groups_by_scenario: &mut [FailureGroups],
    subjects: &[Subject],
    groups: Vec<FailureGroup>,
) {
    for group in groups {
        if let Some(scenario_index) = subjects.iter().position(|subject| subject.id() == group.scenario) {
            groups_by_scenario[scenario_index].add(group);
        }
    }
}

/// Adds the retry result of a saved failure to the merged report, keeping one result per saved
/// failure. If any shard reproduced the failure, that shard's result wins.
fn merge_retry_result(merged: &mut TestReport, saved_failure: RetriedFailure, retry_details: Option<String>) {
    let merged_failures = &mut merged.record.earlier;
    if saved_failure.fate == RetryResult::Fails
        || merged_failures.iter().all(|existing_failure| existing_failure.capsule != saved_failure.capsule)
    {
        merged_failures.retain(|existing_failure| existing_failure.capsule != saved_failure.capsule);
        merged.evidence.extend(retry_details.map(|text| (saved_failure.capsule.clone(), text)));
        merged_failures.push(saved_failure);
    }
}
