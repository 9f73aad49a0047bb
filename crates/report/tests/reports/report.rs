//! Tests of the text and JSON reports on fixture verdicts.

use crate::fixtures::{
    at, bounded_summary, measured_verdict, subject, summary, unmet_verdict, verdict, violated_verdict,
};
use serde_json::Value;
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_report::events;
use whitewater_report::failure::{TraceMode, failure_sections};
use whitewater_report::run_json::{CommandSummary, Document, Env};
use whitewater_report::scenario::{Verbosity, scenario_section};
use whitewater_report::scenario_line::Columns;
use whitewater_report::trace::TraceStyle;
use whitewater_scenario::plan::Bound;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{ExpectationResult, RecoveryOutcome, Verdict};

#[test]
fn scenario_lines_are_aligned_in_columns() {
    let single_seed = SeedRange::single(1);
    let many = SeedRange::new(1, 500).unwrap();
    let (short, long) = (subject("a", single_seed), subject("election/first-leader", many));
    let columns = Columns::of([&short, &long]);
    let first = columns.line(&short, &summary(single_seed, vec![verdict(1)])).to_string();
    let failed = summary(many, vec![violated_verdict(3), verdict(4)]);
    let second = columns.line(&long, &failed).to_string();
    assert_eq!(first, "PASS a                      seed 1\n");
    assert_eq!(second, "FAIL election/first-leader  seeds 1..500  failed in 1 of 2 runs\n");
    let verbose =
        scenario_section(&long, &failed, columns, TraceMode::Nothing, Verbosity::Verbose).to_string();
    let counters = "     5 nodes, 4,620 steps, 2 leaders, 0 faults, 824 client commands\n";
    assert!(verbose.starts_with(&(second + counters)), "{verbose}");
}

#[test]
fn skipped_scenario_line_gives_the_reason() {
    let seeds = SeedRange::single(1);
    let mut refused = Summary::new(seeds);
    refused.record_rejection("noraft has no bug `x` to plant".to_owned());
    let subject = subject("a", seeds);
    let line = Columns::of([&subject]).line(&subject, &refused).to_string();
    assert_eq!(line, "SKIP a  noraft has no bug `x` to plant\n");
}

#[test]
fn violation_report_shows_facts_trace_and_reproduce_command() {
    let seeds = SeedRange::single(7);
    let text = failure_sections(
        &subject("swarm", seeds),
        &summary(seeds, vec![violated_verdict(7)]),
        TraceMode::LastLines,
    )
    .to_string();
    let expected = "
FAIL state machines diverged (state_machine_safety, §5.4.3)
  n1 applied [2] c1#1 (term 1) (step 61)
  n5 applied [2] c2#1 (term 2) (step 87)
  Seed 7.
  Also at step 61: entry from an older term committed (committed_by_the_rule), 3 times
    n1 led term 3 and committed [2] of term 1 by counting
  Drawn values: nodes = 5, network.loss = 0.12
  Last 30 lines, without routine messages:
";
    assert!(text.starts_with(expected), "{text}");
    let trace: Vec<&str> = text.lines().filter(|line| line.contains("applies entry ")).collect();
    assert_eq!(trace.len(), 30);
    assert!(trace[29].ends_with("0.040000s      40  n1   applies entry 40 (c1#40)"), "{}", trace[29]);
    let last = "  whitewater run scenarios/swarm.json --seed 7 --trace short";
    assert_eq!(text.trim_end().lines().last(), Some(last));
}

#[test]
fn failure_trace_describes_timeline_actions() {
    let seeds = SeedRange::single(7);
    let mut verdict = violated_verdict(7);
    verdict.trace[19] = Record { what: RecordKind::Act, a: 1, ..verdict.trace[19] };
    let text =
        failure_sections(&subject("swarm", seeds), &summary(seeds, vec![verdict]), TraceMode::LastLines)
            .to_string();
    let line = "\n     0.020000s      20  --   action 1: crash n2   One falls.\n";
    assert!(text.contains(line), "{text}");
}

/// Returns a trace record for `node` at `step`, with a timestamp of `step` milliseconds.
fn record(step: u32, node: u8, what: RecordKind) -> Record {
    let node = NodeId(node);
    Record { time: u64::from(step) * 1_000_000, step, node, what, ..verdict(1).trace[0] }
}

/// Returns the failure report, and the heading and line count of each of its trace sections.
fn trace_sections(verdict: Verdict) -> (String, Vec<(String, usize)>) {
    let seeds = SeedRange::single(7);
    let text =
        failure_sections(&subject("swarm", seeds), &summary(seeds, vec![verdict]), TraceMode::LastLines)
            .to_string();
    let mut sections: Vec<(String, usize)> = Vec::new();
    for line in text.lines() {
        match line.trim_start().split_once(' ') {
            Some(("Trace" | "Last", _)) => sections.push((line.to_owned(), 0)),
            _ if line.contains("s  ") && line.starts_with("     ") => {
                sections.last_mut().expect("lines follow a head").1 += 1
            }
            _ => {}
        }
    }
    (text, sections)
}

#[test]
fn trace_excerpt_shows_old_violating_steps_in_full() {
    let mut violated = violated_verdict(7);
    violated.trace =
        vec![record(61, 4, RecordKind::Sent(Kind::RequestVoteReply)), record(61, 4, RecordKind::Syncing)];
    violated.trace.extend((1_000..1_060).map(|step| record(step, 4, RecordKind::Applied)));
    violated.trace.extend((1_060..1_100).map(|step| record(step, 4, RecordKind::Requested)));
    violated.violation.as_mut().unwrap().at = at(2_000, 1_059);
    let (text, sections) = trace_sections(violated);
    assert!(text.contains("0.061000s      61  n5   -> n1  RequestVote reply term 1"), "{text}");
    assert!(text.contains("0.061000s      61  n5   waits for fsync"), "{text}");
    assert!(!text.contains("receives request"), "{text}");
    assert_eq!(sections.iter().map(|(_, lines)| *lines).collect::<Vec<_>>(), [3, 27], "{text}");
}

#[test]
fn trace_excerpt_prefers_nodes_involved_in_the_violation() {
    let fill_trace = |violated: &mut Verdict, one_in: u32| {
        violated.trace = (100..200)
            .map(|step| record(step, if step.is_multiple_of(one_in) { 4 } else { 2 }, RecordKind::Applied))
            .collect();
    };
    let mut violated = violated_verdict(7);
    fill_trace(&mut violated, 2);
    let (text, filtered) = trace_sections(violated.clone());
    assert!(filtered[0].0.contains("Last 30 lines for n5 and the cluster"), "{text}");
    assert!(!text.contains("  n3   applies"), "{text}");
    fill_trace(&mut violated, 10);
    let (text, unfiltered) = trace_sections(violated);
    assert_eq!(unfiltered[0].1, 30);
    assert!(
        text.contains("  n3   applies") && !unfiltered[0].0.contains("n5"),
        "too few to fill the lines: {text}"
    );
}

#[test]
fn unmet_expectation_shows_the_measured_value() {
    let seeds = SeedRange::new(1, 9).unwrap();
    let text = failure_sections(
        &subject("swarm", seeds),
        &summary(seeds, vec![unmet_verdict(5), unmet_verdict(4)]),
        TraceMode::LastLines,
    )
    .to_string();
    let expected = "
FAIL expectation not met, 2 runs
  expected `logs equal` at the end of the run, but it was false
  Seed 4.
  whitewater run scenarios/swarm.json --seed 4 --trace short

";
    assert_eq!(text, expected);
}

#[test]
fn unmet_expectations_are_listed_unless_a_violation_ended_the_run() {
    let seeds = SeedRange::single(7);
    let lists_unmet = |violation| {
        let verdict = Verdict { expected: unmet_verdict(7).expected, violation, ..violated_verdict(7) };
        let text =
            failure_sections(&subject("swarm", seeds), &summary(seeds, vec![verdict]), TraceMode::Nothing);
        text.to_string().contains("  expected `logs equal` at the end of the run, but it was false\n")
    };
    assert_eq!((lists_unmet(None), lists_unmet(violated_verdict(7).violation)), (true, false));
}

#[test]
fn coverage_goal_met_by_no_seed_is_reported() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let sometimes = |seed| {
        let name = "sometimes truncated".to_owned();
        let expected = vec![ExpectationResult {
            what: name,
            measured: "never".to_owned(),
            held: false,
            over_seeds: true,
        }];
        Verdict { expected, ..verdict(seed) }
    };
    let text = failure_sections(
        &subject("swarm", seeds),
        &summary(seeds, vec![sometimes(1), sometimes(2)]),
        TraceMode::Nothing,
    );
    let expected = "
FAIL expectation over all seeds not met, 2 runs
  no run met `sometimes truncated`; this coverage goal may need more seeds
  whitewater run scenarios/swarm.json --seeds 1..2

";
    assert_eq!(text.to_string(), expected);
}

#[test]
fn exceeded_bound_over_all_seeds_is_reported() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let runs = || vec![measured_verdict(1, &[100, 200]), measured_verdict(2, &[300])];
    let exceeded = bounded_summary(seeds, Bound::AtMost(150_000_000), runs());
    let text = failure_sections(&subject("swarm", seeds), &exceeded, TraceMode::Nothing).to_string();
    let expected = "
FAIL expectation over all seeds not met, 2 runs
  expected election time p50 at most 150.0ms, measured 201.3ms (samples: 3)
  whitewater run scenarios/swarm.json --seeds 1..2

";
    assert_eq!(text, expected);
    let subject = subject("swarm", seeds);
    let line = Columns::of([&subject]).line(&subject, &exceeded).to_string();
    assert_eq!(line, "FAIL swarm  seeds 1..2  expectation over all seeds not met\n");
    let within_bound = bounded_summary(seeds, Bound::AtMost(250_000_000), runs());
    assert!(failure_sections(&subject, &within_bound, TraceMode::Nothing).is_empty());
}

#[test]
fn verbose_output_shows_measures_and_single_run_drawn_values() {
    let text = |seeds: SeedRange, verdicts, verbosity| {
        let (subject, summary) = (subject("swarm", seeds), summary(seeds, verdicts));
        let columns = Columns::of([&subject]);
        let text = scenario_section(&subject, &summary, columns, TraceMode::LastLines, verbosity).to_string();
        text.lines().skip(1).map(|line| line.trim_start().to_owned()).collect::<Vec<_>>()
    };
    let single_run =
        |verbosity| text(SeedRange::single(1), vec![measured_verdict(1, &[150, 250])], verbosity);
    let election =
        "election time  p50 150.9ms  p90 250.0ms  p99 250.0ms  max 250.0ms  mean 200.0ms  2 samples";
    for verbosity in [Verbosity::Quiet, Verbosity::Normal, Verbosity::Alone] {
        assert_eq!(single_run(verbosity), Vec::<String>::new());
    }
    let drawn = "drawn values: chaos[0].swarm disabled (crash, ring)";
    assert_eq!(single_run(Verbosity::Verbose)[1..4], ["faults: crash 2, ring 1", election, drawn]);
    let seeds = SeedRange::new(1, 2).unwrap();
    let many =
        text(seeds, vec![measured_verdict(1, &[150]), measured_verdict(2, &[250])], Verbosity::Verbose);
    assert_eq!(many[1..3], ["faults: crash 4, ring 2", election]);
    assert!(!many.iter().any(|line| line.starts_with("drawn")), "{many:?}");
}

#[test]
fn scenario_line_reports_skipped_liveness_check() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let unrecoverable = Verdict { settling: RecoveryOutcome::Impossible, ..verdict(2) };
    let subject = subject("swarm", seeds);
    let line =
        Columns::of([&subject]).line(&subject, &summary(seeds, vec![verdict(1), unrecoverable])).to_string();
    assert_eq!(line, "PASS swarm  seeds 1..2  liveness check skipped in 1 of 2 runs\n");
}

#[test]
fn nondeterminism_report_names_first_diverging_step() {
    let seeds = SeedRange::single(3);
    let mut summary = summary(seeds, vec![verdict(3)]);
    summary.add_difference(Difference { seed: 3, step: Some(1_200), digests: (1, 2) });
    let text = failure_sections(&subject("swarm", seeds), &summary, TraceMode::LastLines).to_string();
    let expected = "
FAIL system is nondeterministic
  two runs of seed 3 diverge at step 1,200
  Digests: 0x0000000000000001 and 0x0000000000000002
  Common causes: hash map iteration, the wall clock, unseeded random numbers.
  whitewater run scenarios/swarm.json --seed 3 --twice

";
    assert_eq!(text, expected);
}

#[test]
fn passing_run_has_no_failure_section() {
    let seeds = SeedRange::single(3);
    assert!(
        failure_sections(
            &subject("swarm", seeds),
            &summary(seeds, vec![verdict(3)]),
            TraceMode::All(TraceStyle::Full)
        )
        .is_empty()
    );
}

#[test]
fn run_json_has_all_results_and_keeps_large_seeds_exact() {
    let seeds = SeedRange::single(u64::MAX);
    let (subject, summary) = (subject("swarm", seeds), summary(seeds, vec![violated_verdict(u64::MAX)]));
    let document = |threads| {
        let env = Env { version: "0.1.0", threads, elapsed_ms: 5 };
        let end = CommandSummary::new(std::slice::from_ref(&summary), false, 1, env);
        Document::new(&[(&subject, &summary)], TraceMode::All(TraceStyle::Short), end).to_json()
    };
    let value: Value = serde_json::from_str(&document(2)).unwrap();
    assert_eq!(value.pointer("/format"), Some(&Value::from("whitewater/run")));
    assert_eq!(value.pointer("/exit"), Some(&Value::from(1)));
    assert_eq!(value.pointer("/summary/violated"), Some(&Value::from(1)));
    let scenario = value.pointer("/scenarios/0").unwrap();
    assert_eq!(value.pointer("/twice"), Some(&Value::from(false)));
    assert_eq!(scenario.pointer("/name"), Some(&Value::from("a")), "its own, whatever people are shown");
    assert_eq!(scenario.pointer("/digest"), Some(&Value::from("0x0000000000000abc")));
    assert_eq!(scenario.pointer("/seeds/first"), Some(&Value::from("18446744073709551615")));
    assert_eq!(
        scenario.pointer("/failures/0/violation/property"),
        Some(&Value::from("state_machine_safety"))
    );
    assert_eq!(scenario.pointer("/failures/0/early/0/count"), Some(&Value::from(3)));
    assert_eq!(scenario.pointer("/run/trace").and_then(Value::as_array).map(Vec::len), Some(40));
    assert_eq!(scenario.pointer("/total/markers/truncated"), Some(&Value::from(0)));
    let without_env = |text: &str| text.split("\"env\"").next().map(str::to_owned);
    assert_eq!(without_env(&document(2)), without_env(&document(1)));
}

#[test]
fn run_json_includes_measurements_and_bound_results() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let stalled = Verdict { settling: RecoveryOutcome::Stalled, ..measured_verdict(2, &[300]) };
    let summary =
        bounded_summary(seeds, Bound::AtMost(150_000_000), vec![measured_verdict(1, &[100, 200]), stalled]);
    let env = Env { version: "0.1.0", threads: 1, elapsed_ms: 5 };
    let end = CommandSummary::new(std::slice::from_ref(&summary), false, 3, env);
    let text = Document::new(&[(&subject("swarm", seeds), &summary)], TraceMode::Nothing, end).to_json();
    let value: Value = serde_json::from_str(&text).unwrap();
    let scenario = &value["scenarios"][0];
    let measure = &scenario["measures"][0];
    assert_eq!((&measure["measure"], &measure["unit"]), (&"election_time".into(), &"ns".into()));
    let numbers = ["count", "least", "p50", "p90", "p99", "greatest", "mean"];
    let numbers = numbers.map(|name| measure[name].as_u64().unwrap());
    assert_eq!(numbers, [3, 100_000_000, 201_326_591, 300_000_000, 300_000_000, 300_000_000, 200_000_000]);
    let bound = &scenario["expectations"][0];
    assert_eq!((&bound["held"], &bound["over_seeds"]), (&false.into(), &true.into()));
    assert_eq!(bound["measured"], "201.3ms (samples: 3)");
    let total = &value["total"];
    assert_eq!((&total["faults_by_kind"]["crash"], &total["faults_by_kind"]["wipe"]), (&4.into(), &0.into()));
    assert_eq!((&total["stalled"], &total["impossible"]), (&1.into(), &0.into()));
}

#[test]
fn expectation_result_is_null_until_all_runs_finish() {
    let result_of = |seed_range: &str, result_of: &[bool], over_seeds| {
        let seeds: SeedRange = seed_range.parse().unwrap();
        let run = |(seed, &passed): (u64, &bool)| {
            let (what, measured) = ("something".to_owned(), String::new());
            Verdict {
                expected: vec![ExpectationResult { what, measured, held: passed, over_seeds }],
                ..verdict(seed)
            }
        };
        let summary = summary(seeds, (1..).zip(result_of).map(run).collect());
        let env = Env { version: "0.1.0", threads: 1, elapsed_ms: 5 };
        let end = CommandSummary::new(&[], false, 0, env);
        let text = Document::new(&[(&subject("swarm", seeds), &summary)], TraceMode::Nothing, end).to_json();
        let value: Value = serde_json::from_str(&text).unwrap();
        value["scenarios"][0]["expectations"][0]["held"].as_bool()
    };
    assert_eq!(result_of("1..2", &[true, false], false), Some(false));
    assert_eq!(result_of("1..2", &[true, false], true), Some(true));
    assert_eq!(result_of("1..2", &[false, false], true), Some(false));
    assert_eq!(result_of("1..3", &[true, false], true), None, "a run is missing");
    assert_eq!(result_of("1..1", &[false], true), None, "one seed is no campaign");
}

#[test]
fn event_stream_has_header_one_line_per_record_and_verdict() {
    let mut violated = violated_verdict(7);
    violated.trace[0] = Record { what: RecordKind::Act, a: 1, ..violated.trace[0] };
    violated.trace[1] = Record { cause: 1, ..violated.trace[1] };
    violated.trace[2] = Record { cause: 3, ..violated.trace[2] };
    let lines: Vec<String> = events::lines(&subject("swarm", SeedRange::single(7)), &violated).collect();
    assert_eq!(lines.len(), 42);
    let expected = [
        r#"{"format":"whitewater/events","version":1,"line":"header","scenario":"swarm","seed":"7","system":"whitewater","bug":null,"nodes":5}"#,
        r#"{"line":"event","time_ns":1000000,"step":1,"cause":null,"node":null,"what":"act","act":1,"text":"action 1: crash n2   One falls."}"#,
        r#"{"line":"event","time_ns":2000000,"step":2,"cause":1,"node":"n1","what":"applied","index":2,"client":1,"serial":2}"#,
        r#"{"line":"event","time_ns":3000000,"step":3,"cause":null,"node":"n1","what":"applied","index":3,"client":1,"serial":3}"#,
    ];
    for (line, expected) in lines.iter().zip(expected) {
        assert_eq!(line, &format!("{expected}\n"));
    }
    let last = r#"{"line":"verdict","outcome":"violated","violation":"state_machine_safety","early":["committed_by_the_rule"],"steps":2310,"events":4000,"time_ns":8000000000,"digest":"0x0000000000000abc"}"#;
    assert_eq!(lines[41], format!("{last}\n"));
}
