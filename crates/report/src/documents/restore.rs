//! Reads the document of a campaign.
//!
//! A document may come from another machine and another version. Anything that differs from what this version writes is
//! refused with a reason, and every value is checked.

use crate::documents::campaign::{BoundJson, DocumentJson, EarlierJson, HungJson, MissedJson, ScenarioJson};
use crate::documents::campaign_lines::{FORMAT, KindJson, VERSION};
use crate::documents::histograms::HistogramJson;
use crate::documents::run::{DifferenceJson, ExpectationJson, Failure, FoundJson, MeasuredJson};
use crate::documents::totals::TotalsJson;
use crate::encoding::checksum::is_intact;
use crate::encoding::exemptions::{CausesJson, ExemptionsJson, OmittedProbeJson};
use crate::outcome::record::{Record, Shards};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::admin_requests::OutcomesJson;
use crate::sections::explanation::{LineJson, line_of};
use crate::sections::failure_groups::{Earlier, Fate, Hung};
use crate::sections::measures::Quantiles;
use crate::subject::{Asked, Subject, with_external, with_project_flags};
use crate::text::format::{grouped, printable};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::group::{Group, Smaller};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{Expectation, Found, Limit, Summary, Totals};
use whitewater_campaign::trail::known;
use whitewater_campaign::twice::Difference;
use whitewater_campaign::why::Story;
use whitewater_check::internal::exercised::Exercised;
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::Property;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::{Bound, PROGRAM};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::administered::{Orders, Outcomes};
use whitewater_sim::verdict::{Measured, Verdict};

#[derive(Deserialize)]
struct Head {
    format: String,
    version: u32,
}

/// Reads the record in a document. `program` is the start of the commands in the report. `place` returns the path of a
/// capsule for its name.
///
/// # Errors
///
/// Returns an error if the text is not the document of a campaign, has another version, or contradicts itself.
pub fn restore(text: &str, program: &str, place: impl Fn(&str) -> String) -> Result<Record, String> {
    let TestReport { mut record, interrupted, .. } = restore_report(text, program, place)?;
    if interrupted && record.timed {
        // Nothing else in a record shows that a time limit was not reached.
        record.shards.done.clear();
    }
    Ok(record)
}

/// Like [`restore`], with everything else that the document says about the result.
///
/// # Errors
///
/// As [`restore`], which includes a document that does not match its checksum.
pub fn restore_report(
    text: &str,
    program: &str,
    place: impl Fn(&str) -> String,
) -> Result<TestReport, String> {
    let mut value: Value = serde_json::from_str(text).map_err(|error| format!("not a report: {error}"))?;
    if let Some(why) = strange(&value) {
        return Err(why);
    }
    if !is_intact(&value) {
        return Err("its checksum does not match, so it was damaged or edited".to_owned());
    }
    tame(&mut value);
    let interrupted = value["exit"] == Status::Interrupted.exit_code()
        || value["result"]["status"] == Status::Interrupted.name();
    let document = serde_path_to_error::deserialize(value);
    let mut document: DocumentJson = document.map_err(|error| format!("invalid report: {error}"))?;
    let identity = document.identity.take();
    let regressions = document.regressions.take().map(|all| all.restored(program, &place));
    let suite = document.suite.take();
    let mut causes = document.causes.take().map(CausesJson::restored).transpose()?.unwrap_or_default();
    causes.exercised = document.checks_run.as_deref().map(Exercised::from_names);
    causes.omitted_probes = document.omitted_probes.drain(..).map(OmittedProbeJson::restored).collect();
    let exemptions =
        document.exemptions.take().map(ExemptionsJson::restored).transpose()?.unwrap_or_default();
    let evidence = document
        .earlier
        .iter()
        .filter_map(|one| Some((one.capsule.clone(), one.evidence.clone()?)))
        .collect();
    let skipped: Option<Vec<u128>> = document.scenarios.iter().map(|one| Some(one.skipped_runs?.0)).collect();
    let record = record(document, program, place)?;
    let report = match skipped {
        Some(skipped) => TestReport::counted(record, skipped),
        None => record.into(),
    };
    Ok(TestReport { interrupted, identity, suite, regressions, evidence, causes, exemptions, ..report })
}

fn checked(shards: Shards) -> Result<Shards, String> {
    let Shards { of, done } = &shards;
    if *of > Shard::MAX_COUNT {
        Err(format!("it is one of {} shards, and the limit is {}", grouped(*of), grouped(Shard::MAX_COUNT)))
    } else if *of == 0 || done.iter().any(|number| Shard::new(*number, *of).is_none()) {
        Err(format!("invalid report: its shard numbers are not from 1 to {of}"))
    } else {
        Ok(shards)
    }
}

fn record(document: DocumentJson, program: &str, place: impl Fn(&str) -> String) -> Result<Record, String> {
    let DocumentJson { asked, shards, scenarios, kinds, earlier, hung, .. } = document;
    // Older documents name an external program only in their failures.
    let in_failure =
        kinds.first().filter(|_| asked.system.as_deref() == Some(PROGRAM)).map(|kind| &kind.system);
    let external = asked.program.as_ref().or(in_failure).filter(|_| !asked.program_from_project);
    let project_program = asked.program.clone().filter(|_| asked.program_from_project);
    let program = &with_project_flags(program, &asked.project_flags);
    let program = external.map_or_else(|| program.to_owned(), |command| with_external(program, command));
    let overrides = Overrides { system: asked.system, bug: asked.bug };
    let (settings, stop_early) = (asked.settings, asked.stop_early);
    let whom = Asked { program, overrides, settings, stop_early, judge: false };
    let mut record = Record {
        subjects: Vec::new(),
        summaries: Vec::new(),
        groups: kinds.into_iter().map(|kind| group(kind, &place)).collect::<Result<_, _>>()?,
        earlier: earlier.into_iter().map(|one| failed_before(one, &place)).collect::<Result<_, _>>()?,
        hung: hung.into_iter().map(hung_up).collect(),
        shards: checked(shards.unwrap_or_else(|| Shards::one(Shard::WHOLE)))?,
        named: asked.keep_going,
        timed: asked.timed,
    };
    for one in scenarios {
        let (subject, summary) = scenario(one, &whom)?;
        let scenario = subject.scenario.with_project_program(project_program.clone());
        record.subjects.push(Subject { scenario, ..subject });
        record.summaries.push(summary);
    }
    Ok(record)
}

/// Returns the reason why a document is not one that this version writes, or `None` if it is.
#[must_use]
pub fn strange(document: &Value) -> Option<String> {
    match Head::deserialize(document) {
        Err(error) => Some(format!("not a report: {error}")),
        Ok(Head { format, version }) if (format.as_str(), version) != (FORMAT, VERSION) => Some(format!(
            "expected format {FORMAT} version {VERSION}, found {} version {version}",
            printable(&format)
        )),
        Ok(_) => None,
    }
}

/// Replaces control characters and line breaks in every string. The text of a scenario is not changed, because its
/// parser handles them.
fn tame(value: &mut Value) {
    match value {
        Value::String(text) => *text = printable(text),
        Value::Array(values) => values.iter_mut().for_each(tame),
        Value::Object(fields) => {
            let is_scenario = fields.contains_key("shown");
            let told = fields.iter_mut().filter(|(name, _)| !is_scenario || *name != "text");
            told.for_each(|(_, value)| tame(value));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn scenario(document: ScenarioJson, asked: &Asked) -> Result<(Subject, Summary), String> {
    let json = document.scenario;
    let scenario = Scenario::parse(&json.file, &document.text)
        .map_err(|wrong| format!("invalid report: embedded scenario {}: {}", json.file, wrong[0].message))?;
    let exemptions = document.exemptions.map(ExemptionsJson::restored).transpose()?;
    let scenario = scenario.with_exemptions(&exemptions.unwrap_or_default());
    let seeds = SeedRange::new(json.seeds.first.0, json.seeds.last.0);
    let seeds = seeds.ok_or("invalid report: its first seed is above its last seed")?;
    let seeds = json.seeds.list.as_deref().map_or(Ok(seeds), str::parse);
    let seeds = seeds.map_err(|why| format!("invalid report: {why}"))?;
    let (name, file, asked) = (document.shown, json.file, asked.clone());
    let subject = Subject { name, file, scenario, seeds, fixed: json.seeds.own, asked };
    let mut summary = Summary::new(seeds);
    summary.wanted = document.wanted.0;
    summary.skip_runs(document.skipped_runs.map_or(0, |skipped| skipped.0));
    summary.repeated = document.repeated;
    summary.refused = json.skipped;
    summary.nodes = json.nodes.unwrap_or(summary.nodes);
    summary.digest = json.digest.0;
    (summary.held, summary.violated) = (json.runs.held, json.runs.violated);
    (summary.unmet, summary.differing) = (json.runs.unmet, json.runs.nondeterministic);
    summary.totals = totals(json.total)?;
    let restored = |json: Option<OutcomesJson>| json.map_or_else(Outcomes::default, OutcomesJson::restored);
    summary.orders = Orders { transfers: restored(json.transfers), changes: restored(json.changes) };
    summary.difference = json.nondeterminism.map(difference);
    summary.failing = document.failing.into_iter().map(|seed| seed.0).collect();
    summary.expectations = json.expectations.into_iter().map(expectation).collect();
    for FoundJson { property: name, runs, first, .. } in json.found {
        summary.found.insert(property(&name)?, Found { runs, seed: first.0 });
    }
    for MissedJson { what, runs, first } in document.missed {
        summary.missed_by.insert(what, Found { runs, seed: first.0 });
    }
    for one in document.bounds {
        summary.bounds.insert(one.place, bound(&one)?);
    }
    let named = |names: &[String]| names.iter().map(|name| property(name)).collect::<Result<Vec<_>, _>>();
    summary.not_observed = named(&json.not_observed)?;
    summary.waive(&named(&json.waived)?);
    summary.missed = json.failures.into_iter().next().map(|one| Box::new(missed(one)));
    summary.measures = measures(&json.measures, &document.histograms)?;
    summary.per_run = document.per_run.restored()?;
    Ok((subject, summary))
}

fn totals(json: TotalsJson) -> Result<Totals, String> {
    let mut markers = Markers::default();
    for (name, count) in &json.markers {
        markers.add_many(Marker::from_name(name).ok_or_else(|| unknown("marker", name))?, *count);
    }
    let mut families = [0; Family::COUNT];
    for (name, count) in &json.faults_by_kind {
        let family = Family::ALL.into_iter().position(|family| family.name() == name);
        families[family.ok_or_else(|| unknown("fault", name))?] = *count;
    }
    let TotalsJson { runs, steps, events, time_ns: time, faults, commits, stalled, impossible, .. } = json;
    Ok(Totals { runs, steps, events, time, faults, families, commits, markers, stalled, impossible })
}

fn expectation(json: ExpectationJson) -> ((usize, String), Expectation) {
    let ExpectationJson { place, what, over_seeds, met, unmet, first_met, first_unmet, .. } = json;
    let (first_met, first_unmet) = (first_met.map(|seed| seed.0), first_unmet.map(|seed| seed.0));
    ((place, what), Expectation { over_seeds, met, unmet, first_met, first_unmet })
}

fn bound(json: &BoundJson) -> Result<Limit, String> {
    let bound = match (json.at_most, json.at_least) {
        (Some(most), None) => Bound::AtMost(most),
        (None, Some(least)) => Bound::AtLeast(least),
        (_, _) => return Err("invalid report: a bound needs either a minimum or a maximum".to_owned()),
    };
    Ok(Limit { measure: measure(&json.measure)?, percent: json.percent, bound })
}

fn measures(
    quantiles: &[Quantiles],
    histograms: &BTreeMap<String, HistogramJson>,
) -> Result<BTreeMap<Measure, Histogram>, String> {
    let mut measures = BTreeMap::new();
    for Quantiles { measure: name, numbers, .. } in quantiles {
        let json = histograms.get(name).ok_or_else(|| unknown("histogram", name))?;
        measures.insert(measure(name)?, json.restored(name, numbers)?);
    }
    Ok(measures)
}

/// The verdict on a run that did not meet an expectation. Only the fields that a report shows are filled in.
fn missed(json: Failure) -> Verdict {
    let measured = |one: MeasuredJson| {
        let MeasuredJson { what, measured, held, over_seeds } = one;
        Measured { what, measured, held, over_seeds }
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
        early: Vec::new(),
        expected: json.expected.into_iter().map(measured).collect(),
        not_observed: Vec::new(),
        markers: Markers::default(),
        measures: Vec::new(),
        settling: json.settling,
        stalled: None,
        history: None,
        drawn: json.drawn.into_iter().collect(),
        story: None,
        trace: Vec::new(),
    }
}

fn difference(json: DifferenceJson) -> Difference {
    Difference { seed: json.seed.0, step: json.step, digests: (json.digests.0.0, json.digests.1.0) }
}

fn group(json: KindJson, place: &impl Fn(&str) -> String) -> Result<Group, String> {
    let word = |word: &String| known(word).ok_or_else(|| unknown("event", word));
    let line = |json: LineJson| {
        line_of(json).ok_or_else(|| "invalid report: a line of `why` has no valid node".to_owned())
    };
    let lines = json.why.into_iter().map(line).collect::<Result<_, _>>()?;
    Ok(Group {
        scenario: json.scenario,
        system: json.system,
        bug: json.bug,
        property: property(&json.property)?,
        trail: json.trail.iter().map(word).collect::<Result<_, _>>()?,
        runs: json.runs,
        seed: json.seed.0,
        step: json.step,
        facts: json.facts,
        capsule: json.capsule.map(|name| file_name(&name).map(place)).transpose()?,
        shrunk: json.shrunk.map(Smaller::from),
        story: Story { lines, needs: None },
    })
}

fn failed_before(json: EarlierJson, place: &impl Fn(&str) -> String) -> Result<Earlier, String> {
    let fate = match (json.fate.as_str(), json.why) {
        ("fails", _) => Fate::Fails,
        ("fixed", _) => Fate::Fixed,
        ("refused", why) => Fate::Refused(why.unwrap_or_default()),
        (other, _) => return Err(unknown("fate", other)),
    };
    let path = place(file_name(&json.capsule)?);
    Ok(Earlier { path, property: property(&json.property)?, capsule: json.capsule, fate })
}

fn hung_up(json: HungJson) -> Hung {
    Hung { scenario: json.scenario, seed: json.seed.0, file: None }
}

/// Checks that a text is the name of a file in the same folder, and not a path to another place.
fn file_name(name: &str) -> Result<&str, String> {
    match name.contains(['/', '\\']) || name.starts_with('.') || name.is_empty() {
        true => Err(format!("invalid report: `{name}` is not a capsule file name")),
        false => Ok(name),
    }
}

fn property(name: &str) -> Result<Property, String> {
    name.parse().map_err(|_| unknown("property", name))
}

fn measure(name: &str) -> Result<Measure, String> {
    Measure::from_name(name).ok_or_else(|| unknown("measure", name))
}

fn unknown(what: &str, name: &str) -> String {
    format!("unknown {what} `{}`", printable(name))
}
