//! Tests that `whitewater export` and `whitewater report` write valid Chrome traces, NDJSON, SVG,
//! Mermaid diagrams and HTML.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

use crate::common::{SCENARIOS_DIR, path_str, stderr, temp_dir, whitewater};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Exports a run in the given format, and returns the file's contents.
fn export_run(format: &str, (scenario, extra_args): RunArgs) -> String {
    // Tests run in parallel and some export the same run, so each call gets its own folder.
    static EXPORT_COUNT: AtomicUsize = AtomicUsize::new(0);
    let file = temp_dir(&format!("export-{}", EXPORT_COUNT.fetch_add(1, Ordering::Relaxed))).join("run");
    let scenario = format!("{SCENARIOS_DIR}/{scenario}");
    let args = ["export", format, &scenario, "-o", path_str(&file)];
    let args: Vec<&str> = args.into_iter().chain(extra_args.iter().copied()).collect();
    let output = whitewater(&args);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    fs::read_to_string(file).unwrap()
}

/// The run to export: a scenario path relative to the scenario folder, and extra CLI arguments.
type RunArgs = (&'static str, &'static [&'static str]);

const FIGURE_8_RUN: RunArgs = ("paper/figure-8.json", &["--bug", "commits-older-term"]);

/// The runs that the export tests use: a short failing run, a run with duplicated and reordered
/// messages, and a run with slow disks.
const SAMPLE_RUNS: [RunArgs; 3] = [
    FIGURE_8_RUN,
    ("network/duplicates-and-reordering.json", &[]),
    ("campaign/small.json", &["--seed", "5", "--set", "run_for=2s"]),
];

/// Converts a trace timestamp from microseconds to nanoseconds, truncating as Perfetto does.
fn timestamp_nanos(value: &Value) -> u64 {
    (value.as_f64().unwrap() * 1000.0) as u64
}

/// The start and end times of the duration events ("slices") in a Chrome trace, keyed by process
/// ID and thread ID.
type SpansByThread = BTreeMap<(u64, u64), Vec<(u64, u64)>>;

fn thread_key(event: &Value) -> (u64, u64) {
    (event["pid"].as_u64().unwrap(), event["tid"].as_u64().unwrap())
}

#[test]
fn chrome_trace_has_one_flow_arrow_per_delivered_message() {
    for run_args in SAMPLE_RUNS {
        let document: Value = serde_json::from_str(&export_run("chrome-trace", run_args)).unwrap();
        let events = document["traceEvents"].as_array().unwrap();
        for event in events {
            assert!(event["ph"].as_str().is_some_and(|event_type| "MXCsfi".contains(event_type)), "{event}");
            assert!(event["name"].is_string() && event["ts"].is_number(), "{event}");
        }
        let events_of_type =
            |event_type: &'static str| events.iter().filter(move |event| event["ph"] == event_type);
        let mut spans_by_thread = SpansByThread::new();
        for span_event in events_of_type("X") {
            let start_ns = timestamp_nanos(&span_event["ts"]);
            spans_by_thread
                .entry(thread_key(span_event))
                .or_default()
                .push((start_ns, start_ns + timestamp_nanos(&span_event["dur"])));
        }
        spans_by_thread.values_mut().for_each(|spans| assert_nested(spans));
        let is_in_one_span = |event: &Value| {
            let time_ns = timestamp_nanos(&event["ts"]);
            spans_by_thread[&thread_key(event)]
                .iter()
                .filter(|(start_ns, end_ns)| *start_ns <= time_ns && time_ns < *end_ns)
                .count()
                == 1
        };
        let mut flow_starts = BTreeMap::new();
        for flow_start in events_of_type("s") {
            assert!(is_in_one_span(flow_start), "no slice, or two: {flow_start}");
            let duplicate = flow_starts.insert(flow_start["id"].as_u64().unwrap(), flow_start);
            assert!(duplicate.is_none(), "two flows have the id of {flow_start}");
        }
        let mut flow_ends = BTreeSet::new();
        for flow_end in events_of_type("f") {
            assert!(is_in_one_span(flow_end) && flow_end["bp"] == "e", "no slice, or two: {flow_end}");
            assert!(
                flow_ends.insert(flow_end["id"].as_u64().unwrap()),
                "two flows have the id of {flow_end}"
            );
            let flow_start = flow_starts[&flow_end["id"].as_u64().unwrap()];
            assert!(
                timestamp_nanos(&flow_start["ts"]) <= timestamp_nanos(&flow_end["ts"]),
                "{flow_start} after {flow_end}"
            );
            assert_eq!((&flow_start["name"], &flow_start["cat"]), (&flow_end["name"], &flow_end["cat"]));
        }
        assert_eq!(flow_starts.len(), flow_ends.len());
        assert_eq!(flow_ends.len(), delivered_message_count(run_args), "{run_args:?}");
    }
}

#[test]
fn chrome_trace_sorts_nodes_and_threads_in_order() {
    let document: Value = serde_json::from_str(&export_run("chrome-trace", FIGURE_8_RUN)).unwrap();
    let events = document["traceEvents"].as_array().unwrap();
    let threads: BTreeSet<(u64, u64)> = events.iter().map(thread_key).collect();
    let processes: BTreeSet<u64> = threads.iter().map(|(process, _)| *process).collect();
    let ids: BTreeSet<u64> = threads.iter().map(|(_, thread)| *thread).chain(processes.clone()).collect();
    assert_eq!((processes.len(), threads.len()), (5, 10));
    assert_eq!(ids.len(), 15, "no thread has the number of a process or of another thread: {threads:?}");
    let mut thread_order: Vec<(u64, u64, &str)> = Vec::new();
    for name_event in events.iter().filter(|event| event["name"] == "thread_name") {
        let sort_index = |metadata_name: &str| {
            let in_process =
                |event: &&Value| event["name"] == metadata_name && event["pid"] == name_event["pid"];
            let is_match = |event: &&Value| {
                in_process(event) && (metadata_name.starts_with('p') || event["tid"] == name_event["tid"])
            };
            events.iter().find(is_match).unwrap()["args"]["sort_index"].as_u64().unwrap()
        };
        let (process, thread) = (sort_index("process_sort_index"), sort_index("thread_sort_index"));
        thread_order.push((process, thread, name_event["args"]["name"].as_str().unwrap()));
    }
    thread_order.sort_unstable();
    let expected = (1..=5).flat_map(|node| [(node, 1, "role"), (node, 2, "steps")]);
    assert_eq!(thread_order, expected.collect::<Vec<_>>());
}

/// Asserts that the time spans of one thread in a Chrome trace are disjoint or properly nested.
fn assert_nested(spans: &mut [(u64, u64)]) {
    spans.sort_by_key(|(start_ns, end_ns)| (*start_ns, u64::MAX - *end_ns));
    let mut open_span_ends: Vec<u64> = Vec::new();
    for (start_ns, end_ns) in spans {
        while open_span_ends.last().is_some_and(|open_end| open_end <= start_ns) {
            open_span_ends.pop();
        }
        assert!(
            open_span_ends.last().is_none_or(|open_end| *end_ns <= *open_end),
            "a slice from {start_ns} to {end_ns} crosses another"
        );
        open_span_ends.push(*end_ns);
    }
}

/// The number of delivered messages, according to the run's NDJSON export.
fn delivered_message_count(run_args: RunArgs) -> usize {
    let lines = export_run("ndjson", run_args);
    let lines = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let received_count = lines.filter(|line| line["what"] == "received").count();
    assert!(received_count > 0, "no message arrived in {run_args:?}");
    received_count
}

#[test]
fn ndjson_header_has_format_and_version() {
    let lines = export_run("ndjson", FIGURE_8_RUN);
    let header: Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert_eq!((&header["format"], &header["version"]), (&Value::from("whitewater/events"), &Value::from(1)));
    assert!(lines.starts_with(whitewater_report::events::JSON_START), "{header}");
}

#[test]
fn svg_diagram_shows_the_explanation_of_the_failure() {
    let svg = export_run("svg", FIGURE_8_RUN);
    let (_, body) = svg.split_once('>').unwrap();
    assert!(body.trim_start().starts_with("<title>figure-8, seed "), "a later title names nothing: {svg}");
    assert!(svg.contains("commits entry 2 (term 2) in term 4 by counting"), "{svg}");
    assert!(svg.contains("n3 overwrites entry 2 (term 2) with an entry from term 3"), "{svg}");
    assert_eq!(svg.matches("leader, term").count(), 2, "n1 and n5 lead");
    let (opening_tags, closing_tags) = (svg.matches("<g ").count(), svg.matches("</g>").count());
    assert!(
        opening_tags == closing_tags && opening_tags > 10,
        "{opening_tags} groups are opened and {closing_tags} closed"
    );
}

#[test]
fn mermaid_diagram_shows_nodes_messages_and_explanation_in_order() {
    let text = export_run("mermaid", FIGURE_8_RUN);
    let prefix = "%%{init: {\"sequence\": {\"wrap\": true}}}%%\nsequenceDiagram\n    participant n1\n";
    assert!(text.starts_with(prefix), "long notes are one line each: {text}");
    let text_offset_of =
        |needle: &str| text.find(needle).unwrap_or_else(|| panic!("no {needle:?} in {text}"));
    let expected_events = [
        "n1-xn5: RequestVote term 4",
        "n1 commits entry 2 (term 2) in term 4",
        "n5 becomes leader",
        "n3 overwrites entry 2",
    ];
    assert!(expected_events.map(text_offset_of).is_sorted(), "{text}");
}

#[test]
fn diagrams_of_a_passing_run_show_its_faults_elections_and_commits() {
    let run_args: RunArgs = ("paper/figure-8.json", &[]);
    for (format, message) in [("mermaid", "n1->>n2: RequestVote term 4"), ("svg", "<g class=\"arrow")] {
        let text = export_run(format, run_args);
        let text_offset_of =
            |needle: &str| text.find(needle).unwrap_or_else(|| panic!("no {needle:?} in {text}"));
        let expected_events =
            ["crash n5", "n1 becomes leader of term 4", "advances commitIndex", "Overview of "];
        assert!(expected_events.map(text_offset_of).is_sorted() && text.contains(message), "{text}");
        assert!(!text.contains("Shown: the first"), "{text}");
    }
}

#[test]
fn svg_diagram_shows_the_terms_of_a_node_in_increasing_order() {
    let svg = export_run("svg", ("partition/split-brain.json", &["--set", "client_retries=on_timeout"]));
    let (_, n1_lane) = svg.split_once(">n1</text>").unwrap();
    let (n1_lane, _) = n1_lane.split_once(">n2</text>").unwrap();
    let terms: Vec<&str> = n1_lane.split("term ").skip(1).filter_map(|rest| rest.split('<').next()).collect();
    // Terms 1 and 3 are labelled twice: once where n1 enters the term, and once at the election.
    assert_eq!(terms, ["0", "1", "1", "2", "3", "3"]);
}

#[test]
fn diagram_of_a_long_run_is_truncated_and_says_so() {
    let text = export_run("mermaid", ("partition/flapping.json", &["--set", "nodes=15"]));
    assert!(text.contains("Shown: the first 20 of ") && text.contains("and the first 100 of "), "{text}");
    assert_eq!(text.matches("\n    Note over ").count(), 21, "20 events and the caption: {text}");
    assert_eq!(text.matches("\n    n").count(), 100, "{text}");
}

#[test]
fn html_report_is_self_contained() {
    let file = temp_dir("report-page").join("run.html");
    let scenario = format!("{SCENARIOS_DIR}/paper/figure-8.json");
    let output = whitewater(&["report", &scenario, "--bug", "commits-older-term", "-o", path_str(&file)]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let page = fs::read_to_string(file).unwrap();
    for external_ref in ["src=", "<link", "@import", "url(", "http://", "https://", "fetch(", "import("] {
        assert!(!page.contains(external_ref), "the page has {external_ref}");
    }
    assert!(!page.contains("@@"), "a mark of the template is left");
    assert!(page.contains("n1 commits entry 2 (term 2) in term 4"), "its words tell the story");
    assert_eq!(page.matches("<script").count(), page.matches("</script>").count());
}

#[test]
fn export_with_invalid_arguments_exits_with_2_and_writes_no_file() {
    let folder = temp_dir("report-refused");
    let file = folder.join("run.html");
    let multi_scenario_output =
        whitewater(&["report", &format!("{SCENARIOS_DIR}/paper"), "-o", path_str(&file)]);
    assert_eq!(multi_scenario_output.status.code(), Some(2), "{}", stderr(&multi_scenario_output));
    assert!(
        stderr(&multi_scenario_output).contains("pass a single file or name"),
        "{}",
        stderr(&multi_scenario_output)
    );
    let scenario = format!("{SCENARIOS_DIR}/paper/figure-8.json");
    let unknown_bug_output =
        whitewater(&["export", "svg", &scenario, "--bug", "no-such-bug", "-o", path_str(&file)]);
    assert_eq!(unknown_bug_output.status.code(), Some(2), "{}", stderr(&unknown_bug_output));
    assert_eq!(fs::read_dir(folder).unwrap().count(), 0, "nothing is left behind");
}
