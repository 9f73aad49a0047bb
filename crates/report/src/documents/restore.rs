//! Parses the JSON document of a campaign back into a test report.
//!
//! A document may come from another machine or another version of Whitewater, so every value is
//! validated. Any value that this version would not write is rejected with an error message.

use crate::documents::campaign::{
    CampaignDocumentJson, CampaignScenarioJson, HungRunJson, QuantileBoundJson, RetriedFailureJson,
    UnmetExpectationJson,
};
use crate::documents::campaign_lines::{FORMAT_NAME, FORMAT_VERSION, FailureGroupJson};
use crate::documents::components::read_components;
use crate::documents::histograms::HistogramJson;
use crate::documents::run_json::{
    ExpectationJson, ExpectationResultJson, FailureJson, NondeterminismJson, ViolationCountJson,
};
use crate::documents::totals::TotalsJson;
use crate::encoding::checksum::has_valid_checksum;
use crate::encoding::exemptions::{CauseCountsJson, ExemptionsJson, RunsByReasonJson};
use crate::outcome::record::{Record, Shards};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::admin_requests::AdminOutcomesJson;
use crate::sections::explanation::{ExplanationLineJson, explanation_line_from_json};
use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::sections::measures::MeasureStats;
use crate::subject::{CommandOptions, Subject, with_external_program, with_project_flags};
use crate::text::format::{format_number, printable};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::group::{FailureGroup, ShrinkSummary};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{ExpectationCounts, RunCount, Summary, Totals};
use whitewater_campaign::trail::parse_label;
use whitewater_campaign::why::Explanation;
use whitewater_check::exercised::ExercisedChecks;
use whitewater_check::markers::{Markers, all_markers};
use whitewater_check::property::Property;
use whitewater_components::ComponentResults;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure, MeasureBound, Measurements};
use whitewater_scenario::plan::{Bound, EXTERNAL_SYSTEM};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::admin_requests::{AdminCounts, AdminOutcomes};
use whitewater_sim::verdict::{ExpectationKey, ExpectationResult, RunDetails, Verdict};

#[derive(Deserialize)]
struct FormatHeader {
    format: String,
    version: u32,
}

/// Parses the campaign results from a campaign's JSON document. `command_prefix` starts each
/// reproduction command in the report. `capsule_path_of` maps the file name of a capsule (saved
/// failing run) to a path.
///
/// # Errors
///
/// Returns an error if the text is not a campaign document, has an unsupported version, or is
/// inconsistent.
pub fn restore(
    text: &str,
    command_prefix: &str,
    capsule_path_of: impl Fn(&str) -> String,
) -> Result<Record, String> {
    let TestReport { mut record, interrupted, .. } = restore_report(text, command_prefix, capsule_path_of)?;
    if interrupted && record.timed {
        // `Record` has no interrupted flag. Mark every shard as unfinished to show that the campaign
        // stopped before its time limit.
        record.shards.done.clear();
    }
    Ok(record)
}

/// Like [`restore`], but returns the whole test report, including regression test results, failure
/// counts by cause, waivers and known failures.
///
/// # Errors
///
/// Fails in the same cases as [`restore`], including a checksum mismatch.
pub fn restore_report(
    text: &str,
    command_prefix: &str,
    capsule_path_of: impl Fn(&str) -> String,
) -> Result<TestReport, String> {
    let mut value: Value = serde_json::from_str(text).map_err(|error| format!("not a report: {error}"))?;
    if let Some(reason) = format_error(&value) {
        return Err(reason);
    }
    if !has_valid_checksum(&value) {
        return Err("its checksum does not match, so it was damaged or edited".to_owned());
    }
    sanitize_strings(&mut value);
    let interrupted = value["exit"] == Status::Interrupted.exit_code()
        || value["result"]["status"] == Status::Interrupted.name();
    let components = read_components(&value)?;
    let document = serde_path_to_error::deserialize(value);
    let mut document: CampaignDocumentJson = document.map_err(|error| format!("invalid report: {error}"))?;
    let (identity, cancelled_runs) = (document.identity.take(), std::mem::take(&mut document.cancelled_runs));
    let regressions = document
        .regressions
        .take()
        .map(|stored_regressions| stored_regressions.restore(command_prefix, &capsule_path_of));
    let (suite, not_tested) = (document.suite.take(), std::mem::take(&mut document.not_tested));
    let restore_component = |results: ComponentResults| {
        let results = results.map_capsules(|name| validate_file_name(name).ok().map(&capsule_path_of));
        ComponentResults { command: with_project_flags(command_prefix, &results.flags), ..results }
    };
    let components = components.into_iter().map(restore_component).collect();
    let mut cause_counts =
        document.causes.take().map(CauseCountsJson::restore).transpose()?.unwrap_or_default();
    cause_counts.exercised = document.checks_run.as_deref().map(ExercisedChecks::from_names);
    cause_counts.omitted_probes = document.omitted_probes.drain(..).map(RunsByReasonJson::restore).collect();
    cause_counts.uncaught_errors = document.uncaught_errors.take();
    cause_counts.departures = document.departures.drain(..).map(RunsByReasonJson::restore).collect();
    let exemptions = document.exemptions.take().map(ExemptionsJson::restore).transpose()?.unwrap_or_default();
    let retry_details = document
        .earlier
        .iter()
        .filter_map(|failure| Some((failure.capsule.clone(), failure.evidence.clone()?)))
        .collect();
    let skipped_runs: Option<Vec<u128>> =
        document.scenarios.iter().map(|json| Some(json.skipped_runs?.0)).collect();
    let record = restore_campaign_record(document, command_prefix, capsule_path_of)?;
    let report = match skipped_runs {
        Some(skipped_runs) => TestReport::with_skipped_runs(record, skipped_runs),
        None => record.into(),
    };
    Ok(TestReport {
        interrupted,
        identity,
        cancelled_runs,
        suite,
        components,
        not_tested,
        regressions,
        evidence: retry_details,
        causes: cause_counts,
        exemptions,
        ..report
    })
}

fn validate_shards(shards: Shards) -> Result<Shards, String> {
    let Shards { of: shard_count, done: finished_shards } = &shards;
    if *shard_count > Shard::MAX_COUNT {
        Err(format!(
            "it is one of {} shards, and the limit is {}",
            format_number(*shard_count),
            format_number(Shard::MAX_COUNT)
        ))
    } else if *shard_count == 0
        || finished_shards.iter().any(|shard_number| Shard::new(*shard_number, *shard_count).is_none())
    {
        Err(format!("invalid report: its shard numbers are not from 1 to {shard_count}"))
    } else {
        Ok(shards)
    }
}

fn restore_campaign_record(
    document: CampaignDocumentJson,
    command_prefix: &str,
    capsule_path_of: impl Fn(&str) -> String,
) -> Result<Record, String> {
    let CampaignDocumentJson {
        asked: options,
        shards,
        scenarios,
        kinds: groups,
        earlier: retried_failures,
        hung: hung_runs,
        ..
    } = document;
    // Documents from older releases name the external program only in their failure groups.
    let program_from_failure_group = groups
        .first()
        .filter(|_| options.system.as_deref() == Some(EXTERNAL_SYSTEM))
        .map(|json| &json.system);
    let external_program =
        options.program.as_ref().or(program_from_failure_group).filter(|_| !options.program_from_project);
    let project_program = options.program.clone().filter(|_| options.program_from_project);
    let command_prefix = &with_project_flags(command_prefix, &options.project_flags);
    let command_prefix = external_program.map_or_else(
        || command_prefix.to_owned(),
        |external_command| with_external_program(command_prefix, external_command),
    );
    let overrides = Overrides { system: options.system, bug: options.bug };
    let (settings, stop_early) = (options.settings, options.stop_early);
    let command_options =
        CommandOptions { program: command_prefix, overrides, settings, stop_early, judge: false };
    let mut record = Record {
        subjects: Vec::new(),
        summaries: Vec::new(),
        groups: groups
            .into_iter()
            .map(|json| restore_failure_group(json, &capsule_path_of))
            .collect::<Result<_, _>>()?,
        earlier: retried_failures
            .into_iter()
            .map(|json| restore_retried_failure(json, &capsule_path_of))
            .collect::<Result<_, _>>()?,
        hung: hung_runs.into_iter().map(restore_hung_run).collect(),
        shards: validate_shards(shards.unwrap_or_else(|| Shards::from_shard(Shard::WHOLE)))?,
        named: options.keep_going,
        timed: options.timed,
    };
    for json in scenarios {
        let (subject, summary) = restore_scenario(json, &command_options)?;
        let scenario = subject.scenario.with_project_program(project_program.clone());
        record.subjects.push(Subject { scenario, ..subject });
        record.summaries.push(summary);
    }
    Ok(record)
}

/// Returns an error message if the document's format or version is not the one this release writes.
fn format_error(document: &Value) -> Option<String> {
    match FormatHeader::deserialize(document) {
        Err(error) => Some(format!("not a report: {error}")),
        Ok(FormatHeader { format, version })
            if (format.as_str(), version) != (FORMAT_NAME, FORMAT_VERSION) =>
        {
            Some(format!(
                "expected format {FORMAT_NAME} version {FORMAT_VERSION}, found {} version {version}",
                printable(&format)
            ))
        }
        Ok(_) => None,
    }
}

/// Replaces control characters and line breaks in every JSON string. The embedded source text of a
/// scenario is left unchanged, because the scenario parser handles such characters.
fn sanitize_strings(value: &mut Value) {
    match value {
        Value::String(text) => *text = printable(text),
        Value::Array(values) => values.iter_mut().for_each(sanitize_strings),
        Value::Object(fields) => {
            let is_scenario = fields.contains_key("shown");
            let fields_to_sanitize = fields.iter_mut().filter(|(name, _)| !is_scenario || *name != "text");
            fields_to_sanitize.for_each(|(_, value)| sanitize_strings(value));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn restore_scenario(
    document: CampaignScenarioJson,
    options: &CommandOptions,
) -> Result<(Subject, Summary), String> {
    let json = document.scenario;
    let scenario = Scenario::parse(&json.file, &document.text).map_err(|errors| {
        format!("invalid report: embedded scenario {}: {}", json.file, errors[0].message)
    })?;
    let exemptions = document.exemptions.map(ExemptionsJson::restore).transpose()?;
    let scenario = scenario.with_exemptions(&exemptions.unwrap_or_default());
    let seeds = SeedRange::new(json.seeds.first.0, json.seeds.last.0);
    let seeds = seeds.ok_or("invalid report: its first seed is above its last seed")?;
    let seeds = json.seeds.list.as_deref().map_or(Ok(seeds), str::parse);
    let seeds = seeds.map_err(|reason| format!("invalid report: {reason}"))?;
    let (name, file, options) = (document.shown, json.file, options.clone());
    let subject = Subject {
        name,
        file,
        variant: document.variant,
        is_required: document.required,
        scenario,
        seeds,
        fixed: json.seeds.own,
        asked: options,
    };
    let mut summary = Summary::new(seeds);
    summary.wanted = document.wanted.0;
    summary.skip_runs(document.skipped_runs.map_or(0, |skipped_runs| skipped_runs.0));
    summary.repeated = document.repeated;
    summary.refused = json.skipped;
    summary.nodes = json.nodes.unwrap_or(summary.nodes);
    summary.digest = json.digest.0;
    (summary.held, summary.violated) = (json.runs.held, json.runs.violated);
    (summary.unmet, summary.differing) = (json.runs.unmet, json.runs.nondeterministic);
    summary.totals = restore_totals(json.total)?;
    let restore_admin_outcomes = |json: Option<AdminOutcomesJson>| {
        json.map_or_else(AdminOutcomes::default, AdminOutcomesJson::restore)
    };
    summary.admin_counts = AdminCounts {
        transfers: restore_admin_outcomes(json.transfers),
        changes: restore_admin_outcomes(json.changes),
    };
    summary.difference = json.nondeterminism.map(restore_nondeterminism);
    summary.effects = document.actions;
    summary.failing = document.failing.into_iter().map(|seed| seed.0).collect();
    summary.expectations = json.expectations.into_iter().map(restore_expectation).collect();
    for ViolationCountJson { property: name, runs, first: first_seed, .. } in json.found {
        summary.found.insert(parse_property(&name)?, RunCount { runs, seed: first_seed.0 });
    }
    for UnmetExpectationJson { what: expectation, runs, first: first_seed } in document.missed {
        summary
            .missed_by
            .insert(ExpectationKey::from_stored(&expectation), RunCount { runs, seed: first_seed.0 });
    }
    let mut details = document.measure_details.map(|json| json.restore(parse_measure)).transpose()?;
    for run in json.per_seed {
        run.restore(details.get_or_insert_default()).map_err(|key| unknown_name_error("measure", &key))?;
    }
    for json in document.bounds {
        summary.bounds.insert(json.place, restore_bound(&json)?);
    }
    let parse_properties =
        |names: &[String]| names.iter().map(|name| parse_property(name)).collect::<Result<Vec<_>, _>>();
    summary.not_observed = parse_properties(&json.not_observed)?;
    summary.waive(&parse_properties(&json.waived)?);
    summary.missed = json.failures.into_iter().next().map(|failure| Box::new(restore_unmet_verdict(failure)));
    summary.measures =
        Measurements { histograms: restore_histograms(&json.measures, &document.histograms)?, details };
    summary.per_run = document.per_run.restore()?;
    summary.declare_saved(&subject.scenario, seeds.first());
    Ok((subject, summary))
}

fn restore_totals(json: TotalsJson) -> Result<Totals, String> {
    let mut coverage_marker_counts = Markers::default();
    for (name, count) in &json.markers {
        let position = all_markers().position(|(marker, _)| marker == name);
        coverage_marker_counts.add_at(position.ok_or_else(|| unknown_name_error("marker", name))?, *count);
    }
    let mut faults_by_family = [0; Family::COUNT];
    for (name, count) in &json.faults_by_kind {
        let family_index = Family::ALL.into_iter().position(|family| family.name() == name);
        faults_by_family[family_index.ok_or_else(|| unknown_name_error("fault", name))?] = *count;
    }
    let TotalsJson {
        runs,
        steps,
        events,
        time_ns: time,
        faults,
        commits,
        stalled: stalled_runs,
        impossible: unrecoverable_runs,
        ..
    } = json;
    Ok(Totals {
        runs,
        steps,
        events,
        time,
        faults,
        families: faults_by_family,
        commits,
        markers: coverage_marker_counts,
        stalled: stalled_runs,
        impossible: unrecoverable_runs,
    })
}

fn restore_expectation(json: ExpectationJson) -> ((usize, ExpectationKey), ExpectationCounts) {
    let ExpectationJson {
        place: expectation_index,
        what: expectation,
        over_seeds,
        met,
        unmet,
        first_met: first_met_seed,
        first_unmet: first_unmet_seed,
        ..
    } = json;
    let (first_met_seed, first_unmet_seed) =
        (first_met_seed.map(|seed| seed.0), first_unmet_seed.map(|seed| seed.0));
    (
        (expectation_index, ExpectationKey::from_stored(&expectation)),
        ExpectationCounts {
            over_seeds,
            met,
            unmet,
            first_met: first_met_seed,
            first_unmet: first_unmet_seed,
        },
    )
}

fn restore_bound(json: &QuantileBoundJson) -> Result<MeasureBound, String> {
    let bound = match (json.at_most, json.at_least) {
        (Some(max), None) => Bound::AtMost(max),
        (None, Some(min)) => Bound::AtLeast(min),
        (_, _) => return Err("invalid report: a bound needs either a minimum or a maximum".to_owned()),
    };
    Ok(MeasureBound { measure: parse_measure(&json.measure)?, percent: json.percent, bound })
}

fn restore_histograms(
    measure_stats: &[MeasureStats],
    histograms: &BTreeMap<String, HistogramJson>,
) -> Result<BTreeMap<Measure, Histogram>, String> {
    let mut measures = BTreeMap::new();
    for MeasureStats { measure: name, numbers: stats, .. } in measure_stats {
        let json = histograms.get(name).ok_or_else(|| unknown_name_error("histogram", name))?;
        measures.insert(parse_measure(name)?, json.restore(name, stats)?);
    }
    Ok(measures)
}

/// Rebuilds the result of a run that did not meet one of its scenario's expectations. Only the
/// fields that reports show are filled in.
fn restore_unmet_verdict(json: FailureJson) -> Verdict {
    let restore_result = |result: ExpectationResultJson| {
        let ExpectationResultJson { what: description, measured, held: is_met, over_seeds } = result;
        ExpectationResult { over_seeds, ..ExpectationResult::from_stored(&description, is_met, measured) }
    };
    Verdict {
        scenario: String::new(),
        seed: json.seed.0,
        system: json.system,
        bug: json.bug,
        nodes: 0,
        steps: json.steps,
        events: 0,
        time: json.time_ns,
        digest: json.digest.0,
        ladder: Vec::new(),
        faults: 0,
        families: [0; Family::COUNT],
        commits: 0,
        violation: None,
        invariant_violations: Vec::new(),
        expected: json.expected.into_iter().map(restore_result).collect(),
        not_observed: Vec::new(),
        markers: Markers::default(),
        measures: Measurements::default(),
        settling: json.settling,
        stalled: None,
        history: None,
        drawn: json.drawn.into_iter().collect(),
        action_log: None,
        trace: Vec::new(),
        details: RunDetails::default(),
    }
}

fn restore_nondeterminism(json: NondeterminismJson) -> Difference {
    Difference { seed: json.seed.0, step: json.step, digests: (json.digests.0.0, json.digests.1.0) }
}

fn restore_failure_group(
    json: FailureGroupJson,
    capsule_path_of: &impl Fn(&str) -> String,
) -> Result<FailureGroup, String> {
    let parse_event = |event: &String| parse_label(event).ok_or_else(|| unknown_name_error("event", event));
    let parse_line = |json: ExplanationLineJson| {
        explanation_line_from_json(json)
            .ok_or_else(|| "invalid report: a line of `why` has no valid node".to_owned())
    };
    let explanation_lines = json.why.into_iter().map(parse_line).collect::<Result<_, _>>()?;
    Ok(FailureGroup {
        scenario: json.scenario,
        system: json.system,
        bug: json.bug,
        property: parse_property(&json.property)?,
        trail: json.trail.iter().map(parse_event).collect::<Result<_, _>>()?,
        runs: json.runs,
        seed: json.seed.0,
        step: json.step,
        unmet: ExpectationResult::from_stored_facts(&json.facts).collect(),
        facts: json.facts,
        capsule: json.capsule.map(|name| validate_file_name(&name).map(capsule_path_of)).transpose()?,
        shrunk: json.shrunk.map(ShrinkSummary::from),
        explanation: Explanation { lines: explanation_lines, needs: None },
    })
}

fn restore_retried_failure(
    json: RetriedFailureJson,
    capsule_path_of: &impl Fn(&str) -> String,
) -> Result<RetriedFailure, String> {
    let retry_result = match (json.fate.as_str(), json.why) {
        ("fails", _) => RetryResult::Fails,
        ("fixed", _) => RetryResult::Fixed,
        ("refused", reason) => RetryResult::Refused(reason.unwrap_or_default()),
        (other, _) => return Err(unknown_name_error("fate", other)),
    };
    let path = capsule_path_of(validate_file_name(&json.capsule)?);
    Ok(RetriedFailure {
        path,
        property: parse_property(&json.property)?,
        capsule: json.capsule,
        fate: retry_result,
    })
}

fn restore_hung_run(json: HungRunJson) -> HungRun {
    HungRun { scenario: json.scenario, seed: json.seed.0, file: None }
}

/// Checks that `name` is a plain file name and cannot refer to another directory.
fn validate_file_name(name: &str) -> Result<&str, String> {
    match name.contains(['/', '\\']) || name.starts_with('.') || name.is_empty() {
        true => Err(format!("invalid report: `{name}` is not a capsule file name")),
        false => Ok(name),
    }
}

fn parse_property(name: &str) -> Result<Property, String> {
    name.parse().map_err(|_| unknown_name_error("property", name))
}

fn parse_measure(name: &str) -> Result<Measure, String> {
    Measure::from_name(name).ok_or_else(|| unknown_name_error("measure", name))
}

fn unknown_name_error(kind: &str, name: &str) -> String {
    format!("unknown {kind} `{}`", printable(name))
}
