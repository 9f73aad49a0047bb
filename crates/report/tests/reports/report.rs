//! Tests of the text and JSON reports, using hard-coded run results instead of real simulations.

use crate::fixtures::{
    event_location, passing_verdict, summary_of_runs, summary_with_election_bound, test_subject,
    unmet_expectation_verdict, verdict_with_elections, violated_verdict,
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
use whitewater_sim::verdict::{ExpectationKey, ExpectationResult, RecoveryOutcome, Verdict};

#[test]
fn scenario_result_lines_are_aligned_in_columns() {
    let single_seed = SeedRange::single(1);
    let many_seeds = SeedRange::new(1, 500).unwrap();
    let (short_name_subject, long_name_subject) =
        (test_subject("a", single_seed), test_subject("election/first-leader", many_seeds));
    let columns = Columns::of([&short_name_subject, &long_name_subject]);
    let passed_line = columns
        .line(&short_name_subject, &summary_of_runs(single_seed, vec![passing_verdict(1)]))
        .to_string();
    let failed_summary = summary_of_runs(many_seeds, vec![violated_verdict(3), passing_verdict(4)]);
    let failed_line = columns.line(&long_name_subject, &failed_summary).to_string();
    assert_eq!(passed_line, "PASS a                      seed 1\n");
    assert_eq!(failed_line, "FAIL election/first-leader  seeds 1..500  failed in 1 of 2 runs\n");
    let verbose_text = scenario_section(
        &long_name_subject,
        &failed_summary,
        columns,
        TraceMode::Nothing,
        Verbosity::Verbose,
    )
    .to_string();
    let counters_line = "     5 nodes, 4,620 steps, 2 leaders, 0 faults, 824 client commands\n";
    assert!(verbose_text.starts_with(&(failed_line + counters_line)), "{verbose_text}");
}

#[test]
fn skipped_scenario_line_gives_the_reason() {
    let seeds = SeedRange::single(1);
    let mut skipped_summary = Summary::new(seeds);
    skipped_summary.record_rejection("noraft has no bug `x` to plant".to_owned());
    let subject = test_subject("a", seeds);
    let line = Columns::of([&subject]).line(&subject, &skipped_summary).to_string();
    assert_eq!(line, "SKIP a  noraft has no bug `x` to plant\n");
}

#[test]
fn violation_report_shows_details_trace_and_reproduction_command() {
    let seeds = SeedRange::single(7);
    let text = failure_sections(
        &test_subject("swarm", seeds),
        &summary_of_runs(seeds, vec![violated_verdict(7)]),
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
    let trace_lines: Vec<&str> = text.lines().filter(|line| line.contains("applies entry ")).collect();
    assert_eq!(trace_lines.len(), 30);
    assert!(
        trace_lines[29].ends_with("0.040000s      40  n1   applies entry 40 (c1#40)"),
        "{}",
        trace_lines[29]
    );
    let expected_command = "  whitewater run scenarios/swarm.json --seed 7 --trace short";
    assert_eq!(text.trim_end().lines().last(), Some(expected_command));
}

#[test]
fn failure_trace_describes_faults_scheduled_by_the_scenario() {
    let seeds = SeedRange::single(7);
    let mut verdict = violated_verdict(7);
    verdict.trace[19] = Record { what: RecordKind::Act, a: 1, ..verdict.trace[19] };
    let text = failure_sections(
        &test_subject("swarm", seeds),
        &summary_of_runs(seeds, vec![verdict]),
        TraceMode::LastLines,
    )
    .to_string();
    let expected_line = "\n     0.020000s      20  --   action 1: crash n2   One falls.\n";
    assert!(text.contains(expected_line), "{text}");
}

/// Returns a trace record for `node` at `step`, with a timestamp of `step` milliseconds.
fn trace_record(step: u32, node: u8, kind: RecordKind) -> Record {
    let node = NodeId(node);
    Record { time: u64::from(step) * 1_000_000, step, node, what: kind, ..passing_verdict(1).trace[0] }
}

/// Returns the text of the failure report for `verdict`, and the heading and line count of each
/// trace section in that text.
fn trace_sections(verdict: Verdict) -> (String, Vec<(String, usize)>) {
    let seeds = SeedRange::single(7);
    let text = failure_sections(
        &test_subject("swarm", seeds),
        &summary_of_runs(seeds, vec![verdict]),
        TraceMode::LastLines,
    )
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
fn trace_excerpt_includes_violating_steps_from_early_in_the_run() {
    let mut failed_run = violated_verdict(7);
    failed_run.trace = vec![
        trace_record(61, 4, RecordKind::Sent(Kind::RequestVoteReply)),
        trace_record(61, 4, RecordKind::Syncing),
    ];
    failed_run.trace.extend((1_000..1_060).map(|step| trace_record(step, 4, RecordKind::Applied)));
    failed_run.trace.extend((1_060..1_100).map(|step| trace_record(step, 4, RecordKind::Requested)));
    failed_run.violation.as_mut().unwrap().at = event_location(2_000, 1_059);
    let (text, sections) = trace_sections(failed_run);
    assert!(text.contains("0.061000s      61  n5   -> n1  RequestVote reply term 1"), "{text}");
    assert!(text.contains("0.061000s      61  n5   waits for fsync"), "{text}");
    assert!(!text.contains("receives request"), "{text}");
    assert_eq!(sections.iter().map(|(_, lines)| *lines).collect::<Vec<_>>(), [3, 27], "{text}");
}

#[test]
fn trace_excerpt_prefers_nodes_involved_in_the_violation() {
    let fill_trace = |failed_run: &mut Verdict, involved_every_nth_step: u32| {
        failed_run.trace = (100..200)
            .map(|step| {
                trace_record(
                    step,
                    if step.is_multiple_of(involved_every_nth_step) { 4 } else { 2 },
                    RecordKind::Applied,
                )
            })
            .collect();
    };
    let mut failed_run = violated_verdict(7);
    fill_trace(&mut failed_run, 2);
    let (text, filtered_sections) = trace_sections(failed_run.clone());
    assert!(filtered_sections[0].0.contains("Last 30 lines for n5 and the cluster"), "{text}");
    assert!(!text.contains("  n3   applies"), "{text}");
    fill_trace(&mut failed_run, 10);
    let (text, unfiltered_sections) = trace_sections(failed_run);
    assert_eq!(unfiltered_sections[0].1, 30);
    assert!(
        text.contains("  n3   applies") && !unfiltered_sections[0].0.contains("n5"),
        "too few to fill the lines: {text}"
    );
}

#[test]
fn unmet_expectation_shows_the_measured_value() {
    let seeds = SeedRange::new(1, 9).unwrap();
    let text = failure_sections(
        &test_subject("swarm", seeds),
        &summary_of_runs(seeds, vec![unmet_expectation_verdict(5), unmet_expectation_verdict(4)]),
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
    let lists_unmet_expectation = |violation| {
        let verdict =
            Verdict { expected: unmet_expectation_verdict(7).expected, violation, ..violated_verdict(7) };
        let text = failure_sections(
            &test_subject("swarm", seeds),
            &summary_of_runs(seeds, vec![verdict]),
            TraceMode::Nothing,
        );
        text.to_string().contains("  expected `logs equal` at the end of the run, but it was false\n")
    };
    assert_eq!(
        (lists_unmet_expectation(None), lists_unmet_expectation(violated_verdict(7).violation)),
        (true, false)
    );
}

#[test]
fn sometimes_expectation_that_no_seed_meets_is_reported_as_failure() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let verdict_with_unmet_sometimes = |seed| {
        let name = "sometimes truncated".to_owned();
        let expectation_results = vec![ExpectationResult {
            what: ExpectationKey::from_stored(&name),
            remark: None,
            measured: "never".to_owned(),
            held: false,
            over_seeds: true,
        }];
        Verdict { expected: expectation_results, ..passing_verdict(seed) }
    };
    let text = failure_sections(
        &test_subject("swarm", seeds),
        &summary_of_runs(seeds, vec![verdict_with_unmet_sometimes(1), verdict_with_unmet_sometimes(2)]),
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
fn median_election_time_above_its_limit_is_reported_as_failure() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let verdicts = || vec![verdict_with_elections(1, &[100, 200]), verdict_with_elections(2, &[300])];
    let over_limit_summary = summary_with_election_bound(seeds, Bound::AtMost(150_000_000), verdicts());
    let text =
        failure_sections(&test_subject("swarm", seeds), &over_limit_summary, TraceMode::Nothing).to_string();
    let expected = "
FAIL expectation over all seeds not met, 2 runs
  expected election time p50 at most 150.0ms, measured 200.0ms (samples: 3)
  whitewater run scenarios/swarm.json --seeds 1..2

";
    assert_eq!(text, expected);
    let subject = test_subject("swarm", seeds);
    let line = Columns::of([&subject]).line(&subject, &over_limit_summary).to_string();
    assert_eq!(line, "FAIL swarm  seeds 1..2  expectation over all seeds not met\n");
    let within_bound_summary = summary_with_election_bound(seeds, Bound::AtMost(250_000_000), verdicts());
    assert!(failure_sections(&subject, &within_bound_summary, TraceMode::Nothing).is_empty());
}

#[test]
fn measures_are_shown_by_default_and_random_parameters_only_if_verbose() {
    let detail_lines = |seeds: SeedRange, verdicts, verbosity| {
        let (subject, summary) = (test_subject("swarm", seeds), summary_of_runs(seeds, verdicts));
        let columns = Columns::of([&subject]);
        let text = scenario_section(&subject, &summary, columns, TraceMode::LastLines, verbosity).to_string();
        text.lines().skip(1).map(|line| line.trim_start().to_owned()).collect::<Vec<_>>()
    };
    let single_run_lines = |verbosity| {
        detail_lines(SeedRange::single(1), vec![verdict_with_elections(1, &[150, 250])], verbosity)
    };
    let election_time_line = "election time: p50 150ms, max 250ms (2 samples)";
    assert_eq!(single_run_lines(Verbosity::Quiet), Vec::<String>::new());
    for verbosity in [Verbosity::Normal, Verbosity::Alone] {
        assert_eq!(single_run_lines(verbosity), [election_time_line]);
    }
    let parameters_line = "drawn values: chaos[0].swarm disabled (crash, ring)";
    assert_eq!(
        single_run_lines(Verbosity::Verbose)[1..4],
        ["faults: crash 2, ring 1", election_time_line, parameters_line]
    );
    let seeds = SeedRange::new(1, 2).unwrap();
    let multi_run_lines = detail_lines(
        seeds,
        vec![verdict_with_elections(1, &[150]), verdict_with_elections(2, &[250])],
        Verbosity::Verbose,
    );
    assert_eq!(
        multi_run_lines[1..4],
        [
            "faults: crash 4, ring 2",
            "measure          p50    p90    p99    max   mean  samples  worst seed",
            "election time  150ms  250ms  250ms  250ms  200ms        2"
        ]
    );
    assert!(!multi_run_lines.iter().any(|line| line.starts_with("drawn")), "{multi_run_lines:?}");
}

#[test]
fn scenario_line_reports_skipped_liveness_check() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let unrecoverable_run = Verdict { settling: RecoveryOutcome::Impossible, ..passing_verdict(2) };
    let subject = test_subject("swarm", seeds);
    let line = Columns::of([&subject])
        .line(&subject, &summary_of_runs(seeds, vec![passing_verdict(1), unrecoverable_run]))
        .to_string();
    assert_eq!(line, "PASS swarm  seeds 1..2  a fault or bad timing prevents recovery in 1 of 2 runs\n");
}

#[test]
fn nondeterminism_report_names_first_diverging_step() {
    let seeds = SeedRange::single(3);
    let mut summary = summary_of_runs(seeds, vec![passing_verdict(3)]);
    summary.add_difference(Difference { seed: 3, step: Some(1_200), digests: (1, 2) });
    let text = failure_sections(&test_subject("swarm", seeds), &summary, TraceMode::LastLines).to_string();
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
            &test_subject("swarm", seeds),
            &summary_of_runs(seeds, vec![passing_verdict(3)]),
            TraceMode::All(TraceStyle::Full)
        )
        .is_empty()
    );
}

#[test]
fn json_report_of_failed_run_has_violation_trace_and_exact_64_bit_seed() {
    let seeds = SeedRange::single(u64::MAX);
    let (subject, summary) =
        (test_subject("swarm", seeds), summary_of_runs(seeds, vec![violated_verdict(u64::MAX)]));
    let render_json = |threads| {
        let env = Env { version: "0.1.0", threads, elapsed_ms: 5 };
        let command_summary = CommandSummary::new(std::slice::from_ref(&summary), false, 1, env);
        Document::new(&[(&subject, &summary)], TraceMode::All(TraceStyle::Short), command_summary).to_json()
    };
    let value: Value = serde_json::from_str(&render_json(2)).unwrap();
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
    assert_eq!(without_env(&render_json(2)), without_env(&render_json(1)));
}

#[test]
fn json_report_includes_election_time_statistics_and_limit_check() {
    let seeds = SeedRange::new(1, 2).unwrap();
    let stalled_run = Verdict { settling: RecoveryOutcome::Stalled, ..verdict_with_elections(2, &[300]) };
    let summary = summary_with_election_bound(
        seeds,
        Bound::AtMost(150_000_000),
        vec![verdict_with_elections(1, &[100, 200]), stalled_run],
    );
    let env = Env { version: "0.1.0", threads: 1, elapsed_ms: 5 };
    let command_summary = CommandSummary::new(std::slice::from_ref(&summary), false, 3, env);
    let text =
        Document::new(&[(&test_subject("swarm", seeds), &summary)], TraceMode::Nothing, command_summary)
            .to_json();
    let value: Value = serde_json::from_str(&text).unwrap();
    let scenario = &value["scenarios"][0];
    let measure = &scenario["measures"][0];
    assert_eq!((&measure["measure"], &measure["unit"]), (&"election_time".into(), &"ns".into()));
    let stat_names = ["count", "least", "p50", "p90", "p99", "greatest", "mean"];
    let stat_values = stat_names.map(|name| measure[name].as_u64().unwrap());
    assert_eq!(
        stat_values,
        [3, 100_000_000, 200_000_000, 300_000_000, 300_000_000, 300_000_000, 200_000_000]
    );
    let bound_result = &scenario["expectations"][0];
    assert_eq!((&bound_result["held"], &bound_result["over_seeds"]), (&false.into(), &true.into()));
    assert_eq!(bound_result["measured"], "200.0ms (samples: 3)");
    let total = &value["total"];
    assert_eq!((&total["faults_by_kind"]["crash"], &total["faults_by_kind"]["wipe"]), (&4.into(), &0.into()));
    assert_eq!((&total["stalled"], &total["impossible"]), (&1.into(), &0.into()));
}

#[test]
fn expectation_over_all_seeds_is_null_in_json_until_all_runs_finish() {
    let expectation_result = |seed_range: &str, met_per_run: &[bool], is_cross_seed| {
        let seeds: SeedRange = seed_range.parse().unwrap();
        let to_verdict = |(seed, &passed): (u64, &bool)| {
            let (description, measured_value) = ("something".to_owned(), String::new());
            Verdict {
                expected: vec![ExpectationResult {
                    what: ExpectationKey::from_stored(&description),
                    remark: None,
                    measured: measured_value,
                    held: passed,
                    over_seeds: is_cross_seed,
                }],
                ..passing_verdict(seed)
            }
        };
        let summary = summary_of_runs(seeds, (1..).zip(met_per_run).map(to_verdict).collect());
        let env = Env { version: "0.1.0", threads: 1, elapsed_ms: 5 };
        let command_summary = CommandSummary::new(&[], false, 0, env);
        let text =
            Document::new(&[(&test_subject("swarm", seeds), &summary)], TraceMode::Nothing, command_summary)
                .to_json();
        let value: Value = serde_json::from_str(&text).unwrap();
        value["scenarios"][0]["expectations"][0]["held"].as_bool()
    };
    assert_eq!(expectation_result("1..2", &[true, false], false), Some(false));
    assert_eq!(expectation_result("1..2", &[true, false], true), Some(true));
    assert_eq!(expectation_result("1..2", &[false, false], true), Some(false));
    assert_eq!(expectation_result("1..3", &[true, false], true), None, "a run is missing");
    assert_eq!(expectation_result("1..1", &[false], true), None, "one seed is no campaign");
}

#[test]
fn json_trace_has_header_line_event_lines_and_result_line() {
    let mut failed_run = violated_verdict(7);
    failed_run.trace[0] = Record { what: RecordKind::Act, a: 1, ..failed_run.trace[0] };
    failed_run.trace[1] = Record { cause: 1, ..failed_run.trace[1] };
    failed_run.trace[2] = Record { cause: 3, ..failed_run.trace[2] };
    let lines: Vec<String> =
        events::lines(&test_subject("swarm", SeedRange::single(7)), &failed_run).collect();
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
    let expected_last_line = r#"{"line":"verdict","outcome":"violated","violation":"state_machine_safety","early":["committed_by_the_rule"],"steps":2310,"events":4000,"time_ns":8000000000,"digest":"0x0000000000000abc"}"#;
    assert_eq!(lines[41], format!("{expected_last_line}\n"));
}
