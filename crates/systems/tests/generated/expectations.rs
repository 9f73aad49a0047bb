//! The recovery check decides no expectation but `finally`: the results do not depend on which nodes it crashes, or on
//! what it writes.

use crate::generator::{is_accepted, runner_for};
use crate::{Finding, file_of, sample};
use serde_json::{Value, json};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_sim::verdict::{ExpectationResult, Verdict};

const SAMPLE_SIZE: u64 = 100;

/// What a crash or a write can make true or false.
const PREDICATES: [&str; 12] = [
    "logs equal",
    "leader elected",
    "term == 1",
    "term >= 2",
    "term >= 3",
    "leader == n1",
    "n1.role == follower",
    "n1.commit == leader.commit",
    "count(down) >= 1",
    "count(followers) == 2",
    "restarted_behind",
    "split_vote",
];

fn run(file: &Value) -> Verdict {
    let scenario = Scenario::parse("generated.json", &file.to_string()).expect("the file is valid");
    let plan = scenario.plan(file["seed"].as_u64().expect("every file has a seed"));
    let settings = Settings { keep: TraceRetention::All, max_events: 300_000, ..Settings::default() };
    runner_for(&plan).run(plan, &settings).expect("the system accepts the file")
}

fn with_item(file: &Value, list: &str, item: Value) -> Value {
    let mut file = file.clone();
    file[list] = file[list].as_array().into_iter().flatten().cloned().chain([item]).collect();
    file
}

/// Most files accept all predicates, which one parse shows. Otherwise each half is tried.
fn with_accepted_predicates(file: Value, predicates: &[&str]) -> Value {
    let add = |file, predicate| with_item(&file, "expect", json!({ "eventually": predicate }));
    let extended = predicates.iter().fold(file.clone(), add);
    if is_accepted(&extended) {
        extended
    } else if predicates.len() == 1 {
        file
    } else {
        predicates.chunks(predicates.len().div_ceil(2)).fold(file, with_accepted_predicates)
    }
}

/// The results of `eventually` and `committed_at_least`. `None` if the run ends before they are due.
fn results(verdict: &Verdict) -> Option<Vec<&ExpectationResult>> {
    let is_complete = verdict.failures().next().is_none() && verdict.events < 300_000;
    let is_compared = |result: &&ExpectationResult| {
        result.what.starts_with("eventually") || result.what.starts_with("committed")
    };
    is_complete.then(|| verdict.expected.iter().filter(is_compared).collect())
}

/// Returns true if the check acted differently in the two runs.
fn compare_checks(file: &Value, other: &Value) -> Result<bool, Finding> {
    let [verdict, other_verdict] = [file, other].map(run);
    let Some((results, other_results)) = results(&verdict).zip(results(&other_verdict)) else {
        return Ok(false);
    };
    require!(
        results.len() == other_results.len(),
        "an expectation is not checked",
        "{results:?}, {other_results:?}"
    );
    for (result, other_result) in results.iter().zip(other_results) {
        require!(*result == other_result, "the check's crashes decide", "{result:?}, {other_result:?}");
    }
    let recovery_digest = |file: &Value| {
        let mut file = file.clone();
        file["expect"] = json!([]);
        run(&file).digest
    };
    Ok(recovery_digest(file) != recovery_digest(other))
}

/// Without clients, the first request of a run is the check's. What only that write commits must not count.
fn check_writes(file: &Value) -> Result<(), Finding> {
    let verdict = run(file);
    let is_undisturbed = |kind| !matches!(kind, RecordKind::Asked | RecordKind::Crashed);
    let mut before = verdict.trace.iter().take_while(|record| is_undisturbed(record.what));
    if !before.any(|record| record.what == RecordKind::Settling) || file.get("clients").is_some() {
        return Ok(());
    }
    let position = verdict.trace.iter().position(|record| record.what == RecordKind::Asked);
    let Some((before, after)) = position.map(|position| verdict.trace.split_at(position)) else {
        return Ok(());
    };
    let applied_index = |record: &Record| match record.event() {
        TraceEvent::Applied { index, .. } => Some(index),
        _ => None,
    };
    let applied = before.iter().filter_map(applied_index).max();
    let predicate = format!("applied > {}", applied.unwrap_or(0));
    if after.iter().any(|record| record.what == RecordKind::Applied)
        && !before.iter().any(|record| record.what == RecordKind::Crashed)
    {
        let mut file = file.clone();
        file["expect"] = json!([{ "eventually": predicate }]);
        let verdict = run(&file);
        let is_met = results(&verdict).is_some_and(|results| results.iter().any(|result| result.held));
        require!(!is_met, "the check's writes decide", "{:?}", verdict.expected);
    }
    Ok(())
}

fn judge(number: u64) -> Result<bool, String> {
    let mut file = file_of(number);
    // The count of commits is in the result, whether or not it suffices.
    file["expect"] = json!([{ "committed_at_least": 1 + number % 2 * 1_000_000 }]);
    if !is_accepted(&file) {
        file["expect"] = json!([]);
    }
    let file = with_accepted_predicates(file, &PREDICATES);
    // A rule of random crashes makes the check crash other nodes, and earlier, even if that rule is never due.
    let rule = json!({ "every": "24h", "pick": [{ "do": { "crash": { "node": "random" } }, "for": "1s" }] });
    let other = with_item(&file, "chaos", rule);
    // A system without persistence may refuse crashes.
    if !is_accepted(&other) {
        return Ok(false);
    }
    check_writes(&file)
        .and_then(|()| compare_checks(&file, &other))
        .map_err(|finding| format!("{}: {}\n{file}", finding.kind, finding.details))
}

#[test]
fn recovery_check_decides_no_expectation() {
    let results = sample::judge_all(SAMPLE_SIZE, judge);
    let findings = results
        .iter()
        .filter_map(|(number, result)| Some(format!("scenario {number}: {}\n", result.as_ref().err()?)));
    let report = String::from_iter(findings);
    assert!(report.is_empty(), "\n{report}");
    assert!(results.values().any(|result| *result == Ok(true)) || (results.len() as u64) < SAMPLE_SIZE);
}
