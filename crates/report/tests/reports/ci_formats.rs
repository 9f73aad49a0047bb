//! Tests of the machine-readable formats, each checked against the rules of its consumer.

use crate::fixtures::{
    bounded_summary, measured_verdict, subject, summary, unmet_verdict, verdict, violated_verdict,
};
use roxmltree::{Document, Node};
use serde_json::Value;
use std::collections::BTreeSet;
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::group::{FailureGroup, ShrinkSummary};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shrink::RunSize;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::why::Explanation;
use whitewater_check::property::Property;
use whitewater_report::campaign_lines::{
    FailedRun, begin_line, end_line, failed_line, group_line, scenario_line,
};
use whitewater_report::format::format_number;
use whitewater_report::run_json::{CommandSummary, Env};
use whitewater_report::subject::Subject;
use whitewater_report::{github, junit, markdown};
use whitewater_scenario::plan::Bound;
use whitewater_sim::verdict::Verdict;

/// Text with characters that need escaping in every output format.
const SPECIAL_CHARS: &str = "a%b\r\nc: d, e::error::f <g> & \"h\" | `i` *j* \u{1b}[31m]]>";

/// The heading of every [`group`].
const HEADING: &str = "leader is missing a committed entry (leader_completeness)";

fn group(scenario: &str, seed: u64, trail: &[&'static str]) -> FailureGroup {
    FailureGroup {
        scenario: scenario.to_owned(),
        system: "whitewater".to_owned(),
        bug: Some("commits-older-term".to_owned()),
        property: Property::LeaderCompleteness,
        trail: trail.to_vec(),
        runs: 3,
        seed,
        step: 7_837,
        facts: vec!["n4 held [129]".to_owned(), "n1 leads without it".to_owned()],
        capsule: Some("reports/failures/leader-completeness-9f3c.json".to_owned()),
        shrunk: Some(ShrinkSummary {
            from: RunSize { steps: 7_837, faults: 41, nodes: 5 },
            to: RunSize { steps: 87, faults: 1, nodes: 3 },
            needs: vec!["isolate n1 @30ms".to_owned()],
        }),
        story: Explanation::default(),
    }
}

fn range(text: &str) -> SeedRange {
    text.parse().expect("it is a range of seeds")
}

/// Returns four scenarios: one passed, one with two failure groups, one with nondeterminism and unmet
/// expectations, and one skipped.
fn sample_campaign() -> (Vec<(Subject, Summary)>, Vec<FailureGroup>) {
    let seeds = range("1..2");
    let passed = summary(seeds, vec![measured_verdict(1, &[150]), measured_verdict(2, &[250])]);
    let failing = summary(range("1..4"), (1..=4).map(violated_verdict).collect());
    let mut mixed =
        bounded_summary(range("1..3"), Bound::AtMost(1), vec![measured_verdict(1, &[100]), verdict(3)]);
    mixed.add(unmet_verdict(2));
    mixed.add_difference(Difference { seed: 3, step: Some(1_200), digests: (1, 2) });
    let mut refused = Summary::new(seeds);
    refused.record_rejection(SPECIAL_CHARS.to_owned());
    let groups = vec![group("bad", 2, &["vote", "crash"]), group("bad", 3, &[]), group("elsewhere", 1, &[])];
    let with_subject = |(name, summary): (&str, Summary)| (subject(name, seeds), summary);
    (
        vec![("held", passed), ("bad", failing), ("odd", mixed), ("refused", refused)]
            .into_iter()
            .map(with_subject)
            .collect(),
        groups,
    )
}

type Renderer = fn(&[(&Subject, &Summary)], &[FailureGroup]) -> String;

fn render(renderer: Renderer, scenarios: &[(Subject, Summary)], groups: &[FailureGroup]) -> String {
    renderer(&scenarios.iter().map(|(subject, summary)| (subject, summary)).collect::<Vec<_>>(), groups)
}

/// Renders a campaign whose names and facts are all `SPECIAL_CHARS`, without and with failure groups. The two
/// outputs are separated by NUL.
fn render_special_chars(renderer: Renderer) -> String {
    let seeds = range("1..2");
    let mut verdict = violated_verdict(1);
    verdict.violation.as_mut().expect("it is violated").facts[0].text = SPECIAL_CHARS.to_owned();
    let subject =
        Subject { name: SPECIAL_CHARS.to_owned(), file: SPECIAL_CHARS.to_owned(), ..subject("a", seeds) };
    let group = FailureGroup {
        facts: vec![SPECIAL_CHARS.to_owned()],
        capsule: Some(SPECIAL_CHARS.to_owned()),
        ..group(SPECIAL_CHARS, 1, &[])
    };
    let summary = summary(seeds, vec![verdict, unmet_verdict(2)]);
    let scenarios = [(subject, summary)];
    render(renderer, &scenarios, &[]) + "\0" + &render(renderer, &scenarios, &[group])
}

fn elements<'a>(node: Node<'a, 'a>) -> impl Iterator<Item = Node<'a, 'a>> {
    node.children().filter(Node::is_element)
}

fn numeric_attribute(node: Node<'_, '_>, name: &str) -> usize {
    node.attribute(name).and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{name} of {node:?}"))
}

fn assert_only_attributes(node: Node<'_, '_>, names: &[&str]) {
    let unexpected = node.attributes().map(|attribute| attribute.name()).find(|name| !names.contains(name));
    assert_eq!(unexpected, None, "of {node:?}");
}

/// Asserts that `text` conforms to the JUnit XML schema that Jenkins and other CI services use.
fn assert_is_junit(text: &str) {
    let document = Document::parse(text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let root = document.root_element();
    assert_eq!(root.tag_name().name(), "testsuites");
    assert_only_attributes(root, &["name", "time", "tests", "failures", "disabled", "errors"]);
    for count in ["tests", "failures", "errors"] {
        let sum: usize = elements(root).map(|suite| numeric_attribute(suite, count)).sum();
        assert_eq!(numeric_attribute(root, count), sum, "{count}");
    }
    let timed =
        |node: &Node<'_, '_>| matches!(node.tag_name().name(), "testsuites" | "testsuite" | "testcase");
    for node in document.descendants().filter(timed) {
        assert_eq!(node.attribute("time"), Some("0"), "a reader without a time shows NaN: {node:?}");
    }
    for suite in elements(root) {
        assert_eq!(suite.tag_name().name(), "testsuite");
        assert!(suite.has_attribute("name") && suite.has_attribute("file"));
        assert_only_attributes(suite, &["name", "file", "time", "tests", "failures", "errors", "skipped"]);
        let cases: Vec<Node<'_, '_>> = elements(suite).collect();
        assert_eq!(cases.len(), numeric_attribute(suite, "tests"));
        for (count, tag) in [("failures", "failure"), ("skipped", "skipped"), ("errors", "error")] {
            let has_tag = |case: &&Node<'_, '_>| elements(**case).any(|inner| inner.tag_name().name() == tag);
            assert_eq!(cases.iter().filter(has_tag).count(), numeric_attribute(suite, count), "{count}");
        }
        let names: BTreeSet<_> =
            cases.iter().map(|case| case.attribute("name").expect("it has a name")).collect();
        assert_eq!(names.len(), cases.len(), "names are told apart: {names:?}");
        cases.into_iter().for_each(assert_is_case);
    }
}

fn assert_is_case(case: Node<'_, '_>) {
    assert_eq!(case.tag_name().name(), "testcase");
    assert!(case.has_attribute("classname"));
    assert_only_attributes(case, &["name", "classname", "time"]);
    for inner in elements(case) {
        match inner.tag_name().name() {
            "failure" => assert_only_attributes(inner, &["type", "message"]),
            "skipped" => assert_only_attributes(inner, &["message"]),
            "system-out" => assert_only_attributes(inner, &[]),
            other => panic!("<{other}> in a case"),
        }
        assert_eq!(elements(inner).count(), 0, "only text is in {inner:?}");
    }
}

#[test]
fn junit_output_is_valid_with_one_case_per_failure() {
    let (scenarios, groups) = sample_campaign();
    let text = render(junit::campaign, &scenarios, &groups);
    assert_is_junit(&text);
    let document = Document::parse(&text).unwrap();
    let names = |name: &str| {
        let suite = elements(document.root_element()).find(|suite| suite.attribute("name") == Some(name));
        elements(suite.unwrap()).map(|case| case.attribute("name").unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(names("held"), ["passing runs"]);
    assert_eq!(names("bad"), [&format!("{HEADING} after vote, crash"), HEADING]);
    let mixed =
        ["nondeterministic", "expectation not met", "election time p50 at most 0.0ms", "passing runs"];
    assert_eq!(names("odd"), mixed);
    assert_eq!(names("refused"), ["runs"]);
    assert!(text.contains(&format!(r#"message="{HEADING}, 3 of 4 runs""#)), "{text}");
    assert!(
        text.contains("replay: whitewater replay reports/failures/leader-completeness-9f3c.json"),
        "{text}"
    );
}

#[test]
fn junit_case_names_do_not_depend_on_seeds() {
    let case_names = |seeds: &str| {
        let seeds = range(seeds);
        let failing = (seeds.first()..=seeds.first() + 1)
            .map(violated_verdict)
            .chain([verdict(seeds.last())])
            .collect();
        let partial = summary(seeds, vec![verdict(seeds.first())]);
        let scenarios = [(subject("bad", seeds), summary(seeds, failing)), (subject("part", seeds), partial)];
        let text = render(junit::campaign, &scenarios, &[]);
        let document = Document::parse(&text).unwrap();
        let cases = document.descendants().filter(|node| node.has_tag_name("testcase"));
        cases.map(|case| case.attribute("name").unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(case_names("1..3"), case_names("1001..1003"));
    assert_eq!(case_names("1..3").len(), 4, "{:?}", case_names("1..3"));
}

#[test]
fn junit_marks_unfinished_runs_as_skipped() {
    let scenarios = [(subject("part", range("1..9")), summary(range("1..9"), vec![verdict(1)]))];
    let text = render(junit::campaign, &scenarios, &[]);
    assert_is_junit(&text);
    assert!(text.contains(r#"<skipped message="1 of 9 runs finished"/>"#), "{text}");
    assert!(text.contains("1 of 1 run passed; total: 2,310 steps"), "{text}");
}

#[test]
fn empty_campaign_gives_valid_junit_and_no_annotations() {
    assert_is_junit(&junit::campaign(&[], &[]));
    assert_eq!(github::campaign(&[], &[]), "");
}

#[test]
fn junit_escapes_special_characters() {
    for text in render_special_chars(junit::campaign).split('\0') {
        assert_is_junit(text);
        let document = Document::parse(text).unwrap();
        let suite = elements(document.root_element()).next().unwrap();
        let expected = SPECIAL_CHARS.replace('\u{1b}', "\u{fffd}");
        assert_eq!(suite.attribute("name"), Some(expected.as_str()));
        let failure = document.descendants().find(|node| node.has_tag_name("failure")).unwrap();
        assert!(failure.text().unwrap().starts_with(&expected), "{:?}", failure.text());
    }
}

/// The properties and the text of a workflow command, unescaped as the runner does it.
fn parse_workflow_command(line: &str) -> (String, Vec<(String, String)>, String) {
    let (head, data) =
        line.strip_prefix("::").and_then(|line| line.split_once("::")).expect("it is a command");
    let (name, properties) = head.split_once(' ').expect("it has properties");
    let unescape_data = |text: &str| text.replace("%0D", "\r").replace("%0A", "\n").replace("%25", "%");
    let unescape_property = |text: &str| unescape_data(&text.replace("%3A", ":").replace("%2C", ","));
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').expect("a property has a value");
        (name.to_owned(), unescape_property(value))
    };
    (name.to_owned(), properties.split(',').map(pair).collect(), unescape_data(data))
}

#[test]
fn github_emits_one_annotation_per_distinct_failure() {
    let (scenarios, groups) = sample_campaign();
    let text = render(github::campaign, &scenarios, &groups);
    let commands: Vec<_> = text.lines().map(parse_workflow_command).collect();
    assert_eq!(commands.len(), 5, "{text}");
    let (name, properties, data) = &commands[0];
    assert_eq!(name, "error");
    let title = format!("bad: {HEADING}, 3 of 4 runs");
    let expected = [("file".to_owned(), "scenarios/bad.json".to_owned()), ("title".to_owned(), title)];
    assert_eq!(properties, &expected);
    let expected = "replay: whitewater replay reports/failures/leader-completeness-9f3c.json\nn4 held [129]\nn1 leads without it\nexample: seed 2, step 7,837";
    assert_eq!(data, expected, "GitHub cuts the end of a long message");
    let last = "replay: whitewater run scenarios/odd.json --seeds 1..2\nexpected election time p50 at most 0.0ms, measured 100.0ms (samples: 1)";
    assert_eq!(commands[4].2, last);
}

#[test]
fn github_annotations_are_capped_at_ten_with_a_notice() {
    let seeds = range("1..9");
    let scenarios: Vec<_> = (0..13)
        .map(|n| (subject(&format!("s{n}"), seeds), summary(seeds, vec![violated_verdict(1)])))
        .collect();
    let lines = |count: usize| {
        let text = render(github::campaign, &scenarios[..count], &[]);
        text.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!((lines(10).len(), lines(11).len(), lines(13).len()), (10, 11, 11));
    assert!(lines(13)[..10].iter().all(|line| line.starts_with("::error file=")));
    assert_eq!(lines(11)[10], "::notice title=whitewater::1 more failure not shown");
    assert_eq!(lines(13)[10], "::notice title=whitewater::3 more failures not shown");
}

#[test]
fn github_annotations_escape_workflow_commands() {
    for text in render_special_chars(github::campaign).split('\0') {
        assert_eq!(text.lines().count(), 2, "{text}");
        for line in text.lines() {
            let (name, properties, _) = parse_workflow_command(line);
            assert_eq!((name.as_str(), properties.len()), ("error", 2), "{line}");
            assert_eq!(properties[0].1, SPECIAL_CHARS);
            assert!(properties[1].1.starts_with(&format!("{SPECIAL_CHARS}: ")), "{line}");
        }
        let (.., data) = parse_workflow_command(text.lines().next().unwrap());
        assert!(data.starts_with("replay: ") && data.contains(&format!("\n{SPECIAL_CHARS}")), "{text}");
    }
}

/// Returns the number of cells in a Markdown table row.
fn cell_count(row: &str) -> usize {
    row.replace("\\\\", "").replace("\\|", "").matches('|').count() - 1
}

/// Asserts that all rows of each table have the same number of cells. Returns the section headings.
fn assert_tables_are_rectangular(text: &str) -> Vec<&str> {
    let mut width = None;
    for line in text.lines() {
        match line.starts_with('|') {
            true => assert_eq!(cell_count(line), *width.get_or_insert(cell_count(line)), "{line}"),
            false => width = None,
        }
    }
    text.lines().filter(|line| line.starts_with('#')).collect()
}

#[test]
fn markdown_lists_failures_scenarios_and_measurements() {
    let (scenarios, groups) = sample_campaign();
    let text = render(markdown::campaign, &scenarios, &groups);
    let headings = assert_tables_are_rectangular(&text);
    let first = "## whitewater: 4 scenarios: 1 passed, 2 failed, 1 skipped";
    assert_eq!(headings, [first, "### Failures", "### Scenarios", "### Measurements"]);
    for row in [
        "| PASS | held | seeds 1..2 | 2 | 2 | 0 | 4,620 | 0 | 824 |",
        "| FAIL | bad | seeds 1..2 | 4 | 0 | 4 | 9,240 | 0 | 1,648 |",
        "| leader is missing a committed entry (leader\\_completeness) after vote, crash | bad | 3 of 4 runs | seed 2, step 7,837 | n4 held \\[129\\]; n1 leads without it | reports/failures/leader-completeness-9f3c.json |",
        "whitewater replay reports/failures/leader-completeness-9f3c.json",
        "whitewater run scenarios/odd.json --seed 3 --twice",
        "| held | steps per run | 2,310 | 2,310 | 2,310 | 2,310 | 2,310 | 2 |",
        "| bad | client commands per run | 412 | 412 | 412 | 412 | 412 | 4 |",
        "| held | election time | 150.9ms | 250.0ms | 250.0ms | 250.0ms | 200.0ms | 2 |",
    ] {
        assert!(text.lines().any(|line| line == row), "{row} is missing in\n{text}");
    }
    assert!(!text.contains("elsewhere"), "{text}");
}

#[test]
fn markdown_omits_failures_section_when_all_pass() {
    let scenarios = [(subject("a", range("1..2")), summary(range("1..2"), vec![verdict(1), verdict(2)]))];
    let text = render(markdown::campaign, &scenarios, &[]);
    assert_eq!(
        assert_tables_are_rectangular(&text),
        ["## whitewater: 1 scenario: 1 passed", "### Scenarios", "### Measurements"]
    );
    assert!(!text.contains("```"), "{text}");
}

#[test]
fn markdown_escapes_special_characters() {
    for text in render_special_chars(markdown::campaign).split('\0') {
        assert_eq!(assert_tables_are_rectangular(text).len(), 4, "{text}");
        let rows = text.lines().filter(|line| line.starts_with('|'));
        let unescaped =
            rows.flat_map(|row| row.match_indices(['<', '`', '*']).map(move |(at, _)| &row[..at]));
        assert!(
            unescaped.clone().count() > 0 && unescaped.clone().all(|before| before.ends_with('\\')),
            "{text}"
        );
        assert!(text.chars().all(|c| c == '\n' || !c.is_control()), "{text:?}");
    }
}

#[test]
fn markdown_lists_at_most_50_failures() {
    let seeds = range("1..9");
    let scenarios = [(subject("a", seeds), summary(seeds, vec![violated_verdict(1)]))];
    let groups: Vec<FailureGroup> = (0..1_000).map(|seed| group("a", seed, &[])).collect();
    let text = render(markdown::campaign, &scenarios, &groups);
    assert_eq!(text.matches("| leader is missing a committed entry (leader\\_completeness) |").count(), 50);
    assert!(text.contains("\nand 950 more failures\n"), "{text}");
}

#[test]
fn oversized_markdown_keeps_failures_and_counts_omitted_rows() {
    let seeds = range("1..9");
    let passed = summary(seeds, vec![measured_verdict(1, &[150]), measured_verdict(2, &[250])]);
    let failing = summary(seeds, vec![violated_verdict(1)]);
    let name = |n: usize| format!("held-{n}-{}", "long".repeat(60));
    let passed: Vec<_> = (0..20).map(|n| (subject(&name(n), seeds), passed.clone())).collect();
    let mut scenarios: Vec<(&Subject, &Summary)> = Vec::new();
    (0..60).for_each(|_| scenarios.extend(passed.iter().map(|(subject, summary)| (subject, summary))));
    let last = subject("bad", seeds);
    scenarios.push((&last, &failing));
    let text = markdown::campaign(&scenarios, &[]);
    assert!(
        text.len() <= markdown::MAX_SUMMARY_BYTES && text.len() > markdown::MAX_SUMMARY_BYTES / 3,
        "{} bytes",
        text.len()
    );
    assert_eq!(assert_tables_are_rectangular(&text).len(), 4);
    let offset_of = |needle: &str| text.find(needle).unwrap_or_else(|| panic!("{needle} is missing"));
    let order = ["Failures", "whitewater run scenarios/bad.json", "| FAIL | bad |", "| PART | held-0-"];
    assert!(order.map(offset_of).is_sorted(), "{}", &text[..2_000]);
    let rows = text.matches("| PART |").count() + 1;
    let omitted_note = format!("\nand {} more scenarios\n", format_number((scenarios.len() - rows) as u64));
    assert!(text.contains(&omitted_note), "no {omitted_note:?} of {rows} rows");
    for max_bytes in [0, 100, 3_000, 50_000] {
        let text = markdown::campaign_within(&scenarios, &[], max_bytes);
        assert!(text.len() <= max_bytes, "{} of {max_bytes} bytes", text.len());
        assert!(max_bytes < 3_000 || text.contains("scenarios/bad.json"), "{text}");
    }
}

#[test]
fn campaign_json_lines_are_tagged_and_carry_results() {
    let (scenarios, groups) = sample_campaign();
    let (failing, summary) = &scenarios[1];
    let failed = FailedRun {
        subject: failing,
        seed: u64::MAX,
        property: Property::LogMatching,
        step: 7,
        capsule: None,
    };
    let env = Env { version: "0.1.0", threads: 2, elapsed_ms: 5 };
    let lines = [
        begin_line(scenarios.iter().map(|(subject, _)| subject)),
        failed_line(failed),
        scenario_line(failing, summary),
        group_line(&groups[0]),
        end_line(CommandSummary::new(std::slice::from_ref(summary), false, 1, env)),
    ];
    let lines = lines.map(|line| {
        assert_eq!((line.matches('\n').count(), line.ends_with('\n')), (1, true), "{line}");
        serde_json::from_str::<Value>(&line).unwrap()
    });
    assert!(lines.iter().all(|line| line["format"] == "whitewater/campaign" && line["version"] == 1));
    let [begin, failed, scenario, group, end] = &lines;
    assert_eq!(begin["scenarios"][1]["file"], "scenarios/bad.json");
    assert_eq!(
        (&failed["seed"], &failed["property"]),
        (&"18446744073709551615".into(), &"log_matching".into())
    );
    assert_eq!((&failed["class"], &failed["capsule"]), (&"outcome".into(), &Value::Null));
    assert_eq!((&scenario["line"], &scenario["runs"]["violated"]), (&"scenario".into(), &4.into()));
    assert_eq!(
        (&group["trail"][1], &group["runs"], &group["seed"]),
        (&"crash".into(), &3.into(), &"2".into())
    );
    assert_eq!((&end["summary"]["violated"], &end["exit"]), (&1.into(), &1.into()));
}

#[test]
fn annotations_fall_back_to_summary_without_failure_groups() {
    let seeds = range("1..2");
    let scenarios = [(
        subject("a", seeds),
        summary(seeds, vec![violated_verdict(1), Verdict { seed: 2, ..unmet_verdict(2) }]),
    )];
    let text = render(github::campaign, &scenarios, &[]);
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
