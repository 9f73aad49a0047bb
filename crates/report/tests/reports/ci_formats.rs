//! Tests of the output formats for CI (JUnit XML, GitHub annotations, Markdown and JSON lines). Each
//! format is checked against the rules of the tool that reads it.

use crate::fixtures::{
    passing_verdict, summary_of_runs, summary_with_election_bound, test_subject, unmet_expectation_verdict,
    verdict_with_elections, violated_verdict,
};
use roxmltree::{Document, Node};
use serde_json::Value;
use std::collections::BTreeSet;
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::group::{FailureGroup, ShrinkSummary};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shrink::FailingRunSize;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::why::Explanation;
use whitewater_check::property::Property;
use whitewater_report::campaign_lines::{
    FailedRun, begin_line, end_line, failed_line, group_line, scenario_line,
};
use whitewater_report::format::format_number;
use whitewater_report::run_json::{CommandSummary, Env};
use whitewater_report::subject::Subject;
use whitewater_report::test_report::TestReport;
use whitewater_report::{github, junit, markdown};
use whitewater_scenario::plan::Bound;
use whitewater_sim::verdict::Verdict;

/// Text with characters that need escaping in every output format.
const SPECIAL_CHARS: &str = "a%b\r\nc: d, e::error::f <g> & \"h\" | `i` *j* \u{1b}[31m]]>";

/// The failure heading that reports print for the failure groups that [`failure_group`] creates.
const FAILURE_HEADING: &str = "leader is missing a committed entry (leader_completeness)";

fn failure_group(scenario_file: &str, seed: u64, causal_trail: &[&'static str]) -> FailureGroup {
    FailureGroup {
        scenario: scenario_file.to_owned(),
        system: "whitewater".to_owned(),
        bug: Some("commits-older-term".to_owned()),
        property: Property::LeaderCompleteness,
        trail: causal_trail.to_vec(),
        runs: 3,
        seed,
        step: 7_837,
        facts: vec!["n4 held [129]".to_owned(), "n1 leads without it".to_owned()],
        unmet: Vec::new(),
        capsule: Some("reports/failures/leader-completeness-9f3c.json".to_owned()),
        shrunk: Some(ShrinkSummary {
            from: FailingRunSize { steps: 7_837, faults: 41, nodes: 5 },
            to: FailingRunSize { steps: 87, faults: 1, nodes: 3 },
            needs: vec!["isolate n1 @30ms".to_owned()],
        }),
        explanation: Explanation::default(),
    }
}

fn seed_range(text: &str) -> SeedRange {
    text.parse().expect("it is a range of seeds")
}

/// Returns four scenarios: one passed, one with two failure groups, one with nondeterminism and unmet
/// expectations, and one skipped.
fn sample_campaign() -> (Vec<(Subject, Summary)>, Vec<FailureGroup>) {
    let seeds = seed_range("1..2");
    let passed_summary =
        summary_of_runs(seeds, vec![verdict_with_elections(1, &[150]), verdict_with_elections(2, &[250])]);
    let failed_summary = summary_of_runs(seed_range("1..4"), (1..=4).map(violated_verdict).collect());
    let mut nondeterministic_summary = summary_with_election_bound(
        seed_range("1..3"),
        Bound::AtMost(1),
        vec![verdict_with_elections(1, &[100]), passing_verdict(3)],
    );
    nondeterministic_summary.add(unmet_expectation_verdict(2));
    nondeterministic_summary.add_difference(Difference { seed: 3, step: Some(1_200), digests: (1, 2) });
    let mut skipped_summary = Summary::new(seeds);
    skipped_summary.record_rejection(SPECIAL_CHARS.to_owned());
    let groups = vec![
        failure_group("bad", 2, &["vote", "crash"]),
        failure_group("bad", 3, &[]),
        failure_group("elsewhere", 1, &[]),
    ];
    let with_subject = |(name, summary): (&str, Summary)| (test_subject(name, seeds), summary);
    (
        vec![
            ("held", passed_summary),
            ("bad", failed_summary),
            ("odd", nondeterministic_summary),
            ("refused", skipped_summary),
        ]
        .into_iter()
        .map(with_subject)
        .collect(),
        groups,
    )
}

type Renderer = fn(&TestReport) -> String;

fn annotations(report: &TestReport) -> String {
    github::report_with_paths(report, str::to_owned)
}

fn job_summary(report: &TestReport) -> String {
    markdown::report_within(report, markdown::MAX_SUMMARY_BYTES)
}

fn report_of(scenarios: &[(Subject, Summary)], groups: &[FailureGroup]) -> TestReport {
    let (subjects, summaries) = scenarios.iter().cloned().unzip();
    let mut report = TestReport::of_scenarios(subjects, summaries);
    report.record.groups = groups.to_vec();
    report
}

fn render(renderer: Renderer, scenarios: &[(Subject, Summary)], groups: &[FailureGroup]) -> String {
    renderer(&report_of(scenarios, groups))
}

/// Renders a campaign whose scenario name, file name and violation details are all `SPECIAL_CHARS`.
/// Returns two renderings separated by NUL: the first without failure groups, the second with one.
fn render_special_chars(renderer: Renderer) -> String {
    let seeds = seed_range("1..2");
    let mut verdict = violated_verdict(1);
    verdict.violation.as_mut().expect("it is violated").facts[0].text = SPECIAL_CHARS.to_owned();
    let subject = Subject {
        name: SPECIAL_CHARS.to_owned(),
        file: SPECIAL_CHARS.to_owned(),
        ..test_subject("a", seeds)
    };
    let group = FailureGroup {
        facts: vec![SPECIAL_CHARS.to_owned()],
        capsule: Some(SPECIAL_CHARS.to_owned()),
        ..failure_group(SPECIAL_CHARS, 1, &[])
    };
    let summary = summary_of_runs(seeds, vec![verdict, unmet_expectation_verdict(2)]);
    let scenarios = [(subject, summary)];
    render(renderer, &scenarios, &[]) + "\0" + &render(renderer, &scenarios, &[group])
}

fn child_elements<'a>(node: Node<'a, 'a>) -> impl Iterator<Item = Node<'a, 'a>> {
    node.children().filter(Node::is_element)
}

fn numeric_attribute(node: Node<'_, '_>, name: &str) -> usize {
    node.attribute(name).and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{name} of {node:?}"))
}

fn assert_only_attributes(node: Node<'_, '_>, allowed_names: &[&str]) {
    let unexpected_attribute =
        node.attributes().map(|attribute| attribute.name()).find(|name| !allowed_names.contains(name));
    assert_eq!(unexpected_attribute, None, "of {node:?}");
}

/// Asserts that `text` conforms to the JUnit XML schema that Jenkins and other CI services use.
fn assert_is_valid_junit(text: &str) {
    let document = Document::parse(text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let root = document.root_element();
    assert_eq!(root.tag_name().name(), "testsuites");
    assert_only_attributes(root, &["name", "time", "tests", "failures", "disabled", "errors"]);
    for attribute in ["tests", "failures", "errors"] {
        let sum: usize = child_elements(root).map(|suite| numeric_attribute(suite, attribute)).sum();
        assert_eq!(numeric_attribute(root, attribute), sum, "{attribute}");
    }
    let needs_time_attribute =
        |node: &Node<'_, '_>| matches!(node.tag_name().name(), "testsuites" | "testsuite" | "testcase");
    for node in document.descendants().filter(needs_time_attribute) {
        assert_eq!(node.attribute("time"), Some("0"), "a reader without a time shows NaN: {node:?}");
    }
    for suite in child_elements(root) {
        assert_eq!(suite.tag_name().name(), "testsuite");
        assert!(suite.has_attribute("name") && suite.has_attribute("file"));
        assert_only_attributes(suite, &["name", "file", "time", "tests", "failures", "errors", "skipped"]);
        let cases = Vec::from_iter(child_elements(suite).filter(|node| !node.has_tag_name("properties")));
        assert_eq!(cases.len(), numeric_attribute(suite, "tests"));
        for (attribute, tag) in [("failures", "failure"), ("skipped", "skipped"), ("errors", "error")] {
            let has_tag =
                |case: &&Node<'_, '_>| child_elements(**case).any(|child| child.tag_name().name() == tag);
            assert_eq!(
                cases.iter().filter(has_tag).count(),
                numeric_attribute(suite, attribute),
                "{attribute}"
            );
        }
        let names: BTreeSet<_> =
            cases.iter().map(|case| case.attribute("name").expect("it has a name")).collect();
        assert_eq!(names.len(), cases.len(), "names are told apart: {names:?}");
        cases.into_iter().for_each(assert_is_junit_testcase);
    }
}

fn assert_is_junit_testcase(case: Node<'_, '_>) {
    assert_eq!(case.tag_name().name(), "testcase");
    assert!(case.has_attribute("classname"));
    assert_only_attributes(case, &["name", "classname", "time"]);
    for child in child_elements(case) {
        match child.tag_name().name() {
            "failure" => assert_only_attributes(child, &["type", "message"]),
            "skipped" => assert_only_attributes(child, &["message"]),
            "system-out" => assert_only_attributes(child, &[]),
            other => panic!("<{other}> in a case"),
        }
        assert_eq!(child_elements(child).count(), 0, "only text is in {child:?}");
    }
}

#[test]
fn junit_output_is_valid_with_one_case_per_failure() {
    let (scenarios, groups) = sample_campaign();
    let text = render(junit::report, &scenarios, &groups);
    assert_is_valid_junit(&text);
    let document = Document::parse(&text).unwrap();
    let case_names_of = |suite_name: &str| {
        let suite =
            child_elements(document.root_element()).find(|suite| suite.attribute("name") == Some(suite_name));
        child_elements(suite.unwrap())
            .filter(|node| node.has_tag_name("testcase"))
            .map(|case| case.attribute("name").unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(case_names_of("held"), ["passing runs"]);
    assert_eq!(case_names_of("bad"), [&format!("{FAILURE_HEADING} after vote, crash"), FAILURE_HEADING]);
    let expected_names = [
        "nondeterministic",
        "expectation not met: finally logs equal",
        "election time p50 at most 0.0ms",
        "passing runs",
    ];
    assert_eq!(case_names_of("odd"), expected_names);
    assert_eq!(case_names_of("refused"), ["runs"]);
    assert!(text.contains(&format!(r#"message="{FAILURE_HEADING}, 3 of 4 runs""#)), "{text}");
    assert!(
        text.contains("replay: whitewater replay reports/failures/leader-completeness-9f3c.json"),
        "{text}"
    );
}

#[test]
fn junit_case_names_do_not_depend_on_seeds() {
    let case_names = |seed_range_text: &str| {
        let seeds = seed_range(seed_range_text);
        let verdicts = (seeds.first()..=seeds.first() + 1)
            .map(violated_verdict)
            .chain([passing_verdict(seeds.last())])
            .collect();
        let partial_summary = summary_of_runs(seeds, vec![passing_verdict(seeds.first())]);
        let scenarios = [
            (test_subject("bad", seeds), summary_of_runs(seeds, verdicts)),
            (test_subject("part", seeds), partial_summary),
        ];
        let text = render(junit::report, &scenarios, &[]);
        let document = Document::parse(&text).unwrap();
        let cases = document.descendants().filter(|node| node.has_tag_name("testcase"));
        cases.map(|case| case.attribute("name").unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(case_names("1..3"), case_names("1001..1003"));
    assert_eq!(case_names("1..3").len(), 5, "{:?}", case_names("1..3"));
}

#[test]
fn junit_marks_unfinished_runs_as_skipped() {
    let scenarios = [(
        test_subject("part", seed_range("1..9")),
        summary_of_runs(seed_range("1..9"), vec![passing_verdict(1)]),
    )];
    let text = render(junit::report, &scenarios, &[]);
    assert_is_valid_junit(&text);
    assert!(text.contains(r#"<skipped message="1 of 9 runs finished"/>"#), "{text}");
    assert!(text.contains("1 of 1 run passed; total: 2,310 steps"), "{text}");
}

#[test]
fn empty_campaign_gives_valid_junit_and_does_not_pass() {
    assert_is_valid_junit(&render(junit::report, &[], &[]));
    assert!(
        render(annotations, &[], &[]).starts_with("::error title=whitewater%3A not everything was tested::")
    );
}

#[test]
fn junit_escapes_special_characters() {
    for text in render_special_chars(junit::report).split('\0') {
        assert_is_valid_junit(text);
        let document = Document::parse(text).unwrap();
        let suite = child_elements(document.root_element()).next().unwrap();
        let expected = SPECIAL_CHARS.replace('\u{1b}', "\u{fffd}");
        assert_eq!(suite.attribute("name"), Some(expected.as_str()));
        let failure = document.descendants().find(|node| node.has_tag_name("failure")).unwrap();
        assert!(failure.text().unwrap().starts_with(&expected), "{:?}", failure.text());
    }
}

/// Parses a GitHub Actions workflow command into its name, properties and message, and unescapes
/// them as the Actions runner does.
fn parse_workflow_command(line: &str) -> (String, Vec<(String, String)>, String) {
    let (name_and_properties, message) =
        line.strip_prefix("::").and_then(|line| line.split_once("::")).expect("it is a command");
    let (name, properties) = name_and_properties.split_once(' ').expect("it has properties");
    let unescape_data = |text: &str| text.replace("%0D", "\r").replace("%0A", "\n").replace("%25", "%");
    let unescape_property = |text: &str| unescape_data(&text.replace("%3A", ":").replace("%2C", ","));
    let parse_property = |assignment: &str| {
        let (name, value) = assignment.split_once('=').expect("a property has a value");
        (name.to_owned(), unescape_property(value))
    };
    (name.to_owned(), properties.split(',').map(parse_property).collect(), unescape_data(message))
}

#[test]
fn github_emits_one_annotation_per_distinct_failure() {
    let (scenarios, groups) = sample_campaign();
    let text = render(annotations, &scenarios, &groups);
    let commands: Vec<_> = text.lines().map(parse_workflow_command).collect();
    assert_eq!(commands.len(), 5, "{text}");
    let (name, properties, message) = &commands[0];
    assert_eq!(name, "error");
    let title = format!("bad: {FAILURE_HEADING}, 3 of 4 runs");
    let expected = [("file".to_owned(), "scenarios/bad.json".to_owned()), ("title".to_owned(), title)];
    assert_eq!(properties, &expected);
    let expected = "replay: whitewater replay reports/failures/leader-completeness-9f3c.json\nn4 held [129]\nn1 leads without it\nexample: seed 2, step 7,837";
    assert_eq!(message, expected, "GitHub cuts the end of a long message");
    let expected_last_message = "replay: whitewater run scenarios/odd.json --seeds 1..2\nexpected election time p50 at most 0.0ms, measured 100.0ms (samples: 1)";
    assert_eq!(commands[4].2, expected_last_message);
}

#[test]
fn github_annotations_are_capped_at_ten_with_a_notice() {
    let seeds = seed_range("1..1");
    let scenarios: Vec<_> = (0..13)
        .map(|n| (test_subject(&format!("s{n}"), seeds), summary_of_runs(seeds, vec![violated_verdict(1)])))
        .collect();
    let annotation_lines = |scenario_count: usize| {
        let text = render(annotations, &scenarios[..scenario_count], &[]);
        text.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(
        (annotation_lines(10).len(), annotation_lines(11).len(), annotation_lines(13).len()),
        (10, 11, 11)
    );
    assert!(annotation_lines(13)[..10].iter().all(|line| line.starts_with("::error file=")));
    assert_eq!(annotation_lines(11)[10], "::notice title=whitewater::1 more failure not shown");
    assert_eq!(annotation_lines(13)[10], "::notice title=whitewater::3 more failures not shown");
}

#[test]
fn github_annotations_escape_workflow_commands() {
    let shown = SPECIAL_CHARS.replace(['\r', '\u{1b}'], " ");
    for text in render_special_chars(annotations).split('\0') {
        assert_eq!(text.lines().count(), 2, "{text}");
        for line in text.lines() {
            let (name, properties, _) = parse_workflow_command(line);
            assert_eq!((name.as_str(), properties.len()), ("error", 2), "{line}");
            assert_eq!(properties[0].1, shown);
            assert!(properties[1].1.starts_with(&format!("{shown}: ")), "{line}");
        }
        let (.., message) = parse_workflow_command(text.lines().next().unwrap());
        assert!(message.starts_with("replay: ") && message.contains(&format!("\n{shown}")), "{text}");
    }
}

/// Returns the number of cells in a Markdown table row.
fn cell_count(row: &str) -> usize {
    row.replace("\\\\", "").replace("\\|", "").matches('|').count() - 1
}

/// Asserts that all rows of each table have the same number of cells. Returns the section headings.
fn assert_tables_are_rectangular(text: &str) -> Vec<&str> {
    let mut column_count = None;
    for line in text.lines() {
        match line.starts_with('|') {
            true => assert_eq!(cell_count(line), *column_count.get_or_insert(cell_count(line)), "{line}"),
            false => column_count = None,
        }
    }
    text.lines().filter(|line| line.starts_with('#')).collect()
}

#[test]
fn markdown_lists_failures_scenarios_and_measurements() {
    let (scenarios, groups) = sample_campaign();
    let text = render(job_summary, &scenarios, &groups);
    let headings = assert_tables_are_rectangular(&text);
    assert!(
        headings[0].starts_with("## whitewater: FAILED built-in Raft: 4 runs passed, 5 failed"),
        "{text}"
    );
    assert_eq!(headings[1..], ["### Failures", "### Scenarios", "### Measurements"]);
    for row in [
        "| PASS | held | seeds 1..2 | 2 | 2 | 0 | 4,620 | 0 | 824 |",
        "| FAIL | bad | seeds 1..2 | 4 | 0 | 4 | 9,240 | 0 | 1,648 |",
        "| leader is missing a committed entry (leader\\_completeness) after vote, crash | bad | 3 of 4 runs | seed 2, step 7,837 | n4 held \\[129\\]; n1 leads without it | reports/failures/leader-completeness-9f3c.json |",
        "whitewater replay reports/failures/leader-completeness-9f3c.json",
        "whitewater run scenarios/odd.json --seed 3 --twice",
        "| held | steps per run | 2,310 | 2,310 | 2,310 | 2,310 | 2,310 | 2 |",
        "| bad | client commands per run | 412 | 412 | 412 | 412 | 412 | 4 |",
        "| held | election time | 150.0ms | 250.0ms | 250.0ms | 250.0ms | 200.0ms | 2 |",
    ] {
        assert!(text.lines().any(|line| line == row), "{row} is missing in\n{text}");
    }
    assert!(!text.contains("elsewhere"), "{text}");
}

#[test]
fn markdown_omits_failures_section_when_all_scenarios_pass() {
    let scenarios = [(
        test_subject("a", seed_range("1..2")),
        summary_of_runs(seed_range("1..2"), vec![passing_verdict(1), passing_verdict(2)]),
    )];
    let text = render(job_summary, &scenarios, &[]);
    assert_eq!(
        assert_tables_are_rectangular(&text),
        ["## whitewater: PASSED built-in Raft: 2 runs passed, 0 failed", "### Scenarios", "### Measurements"]
    );
    assert!(!text.contains("```"), "{text}");
}

#[test]
fn markdown_escapes_special_characters() {
    for text in render_special_chars(job_summary).split('\0') {
        assert_eq!(assert_tables_are_rectangular(text).len(), 4, "{text}");
        let rows = text.lines().filter(|line| line.starts_with('|'));
        let text_before_markup =
            rows.flat_map(|row| row.match_indices(['<', '`', '*']).map(move |(offset, _)| &row[..offset]));
        assert!(
            text_before_markup.clone().count() > 0
                && text_before_markup.clone().all(|prefix| prefix.ends_with('\\')),
            "{text}"
        );
        assert!(text.chars().all(|c| c == '\n' || !c.is_control()), "{text:?}");
    }
}

#[test]
fn markdown_lists_at_most_50_failures() {
    let seeds = seed_range("1..1");
    let scenarios = [(test_subject("a", seeds), summary_of_runs(seeds, vec![violated_verdict(1)]))];
    let groups: Vec<FailureGroup> = (0..1_000).map(|seed| failure_group("a", seed, &[])).collect();
    let text = render(job_summary, &scenarios, &groups);
    assert_eq!(text.matches("| leader is missing a committed entry (leader\\_completeness) |").count(), 50);
    assert!(text.contains("\nand 950 more failures\n"), "{text}");
}

#[test]
fn markdown_over_size_limit_drops_scenario_rows_but_keeps_failures() {
    let seeds = seed_range("1..9");
    let passed_summary =
        summary_of_runs(seeds, vec![verdict_with_elections(1, &[150]), verdict_with_elections(2, &[250])]);
    let failed_summary = summary_of_runs(seeds, vec![violated_verdict(1)]);
    let long_name = |n: usize| format!("held-{n}-{}", "long".repeat(60));
    let passed_scenarios: Vec<_> =
        (0..20).map(|n| (test_subject(&long_name(n), seeds), passed_summary.clone())).collect();
    let mut scenarios = Vec::from_iter(passed_scenarios.iter().cycle().take(1_200).cloned());
    scenarios.push((test_subject("bad", seeds), failed_summary));
    let report = report_of(&scenarios, &[]);
    let text = job_summary(&report);
    assert!(
        text.len() <= markdown::MAX_SUMMARY_BYTES && text.len() > markdown::MAX_SUMMARY_BYTES / 3,
        "{} bytes",
        text.len()
    );
    assert_eq!(assert_tables_are_rectangular(&text).len(), 4);
    let offset_of = |needle: &str| text.find(needle).unwrap_or_else(|| panic!("{needle} is missing"));
    let expected_section_order =
        ["Failures", "whitewater run scenarios/bad.json", "| FAIL | bad |", "| PART | held-0-"];
    assert!(expected_section_order.map(offset_of).is_sorted(), "{}", &text[..2_000]);
    let shown_rows = text.matches("| PART |").count() + 1;
    let omitted_note =
        format!("\nand {} more scenarios\n", format_number((scenarios.len() - shown_rows) as u64));
    assert!(text.contains(&omitted_note), "no {omitted_note:?} of {shown_rows} rows");
    for max_bytes in [0, 100, 3_000, 50_000] {
        let text = markdown::report_within(&report, max_bytes);
        assert!(text.len() <= max_bytes, "{} of {max_bytes} bytes", text.len());
        assert!(max_bytes < 3_000 || text.contains("scenarios/bad.json"), "{text}");
    }
}

#[test]
fn campaign_json_lines_contain_format_version_and_run_results() {
    let (scenarios, groups) = sample_campaign();
    let (failed_subject, summary) = &scenarios[1];
    let failed_run = FailedRun {
        subject: failed_subject,
        seed: u64::MAX,
        property: Property::LogMatching,
        step: 7,
        capsule: None,
    };
    let env = Env { version: "0.1.0", threads: 2, elapsed_ms: 5 };
    let lines = [
        begin_line(scenarios.iter().map(|(subject, _)| subject)),
        failed_line(failed_run),
        scenario_line(failed_subject, summary),
        group_line(&groups[0]),
        end_line(CommandSummary::new(std::slice::from_ref(summary), false, 1, env)),
    ];
    let lines = lines.map(|line| {
        assert_eq!((line.matches('\n').count(), line.ends_with('\n')), (1, true), "{line}");
        serde_json::from_str::<Value>(&line).unwrap()
    });
    assert!(lines.iter().all(|line| line["format"] == "whitewater/campaign" && line["version"] == 1));
    let [begin_json, failed_json, scenario_json, group_json, end_json] = &lines;
    assert_eq!(begin_json["scenarios"][1]["file"], "scenarios/bad.json");
    assert_eq!(
        (&failed_json["seed"], &failed_json["property"]),
        (&"18446744073709551615".into(), &"log_matching".into())
    );
    assert_eq!((&failed_json["class"], &failed_json["capsule"]), (&"outcome".into(), &Value::Null));
    assert_eq!((&scenario_json["line"], &scenario_json["runs"]["violated"]), (&"scenario".into(), &4.into()));
    assert_eq!(
        (&group_json["trail"][1], &group_json["runs"], &group_json["seed"]),
        (&"crash".into(), &3.into(), &"2".into())
    );
    assert_eq!((&end_json["summary"]["violated"], &end_json["exit"]), (&1.into(), &1.into()));
}

#[test]
fn github_annotations_include_failures_that_were_not_grouped() {
    let seeds = seed_range("1..2");
    let scenarios = [(
        test_subject("a", seeds),
        summary_of_runs(
            seeds,
            vec![violated_verdict(1), Verdict { seed: 2, ..unmet_expectation_verdict(2) }],
        ),
    )];
    let text = render(annotations, &scenarios, &[]);
    let commands: Vec<_> = text.lines().map(parse_workflow_command).collect();
    assert_eq!(commands[0].1[1].1, "a: state machines diverged (state_machine_safety), 1 of 2 runs");
    let expected = "replay: whitewater run scenarios/a.json --seed 1 --trace short\nn1 applied [2] c1#1 (term 1), step 61\nn5 applied [2] c2#1 (term 2), step 87\nexample: seed 1, step 87";
    assert_eq!(commands[0].2, expected);
    assert_eq!(commands[1].1[1].1, "a: expectation not met, 1 of 2 runs");
    assert!(
        commands[1].2.contains("\nexpected `logs equal` at the end of the run, but it was false\n"),
        "{text}"
    );
}
