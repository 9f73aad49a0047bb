//! `export` and `report`: the output of each format follows that format's rules.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

use crate::common::{SCENARIOS, path_str, stderr, temp_dir, whitewater};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Exports a run in the given format, and returns the file's contents.
fn export(format: &str, (scenario, extra): RunArgs) -> String {
    // Tests run in parallel and some export the same run, so each call gets its own folder.
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let file = temp_dir(&format!("export-{}", CALLS.fetch_add(1, Ordering::Relaxed))).join("run");
    let scenario = format!("{SCENARIOS}/{scenario}");
    let args = ["export", format, &scenario, "-o", path_str(&file)];
    let args: Vec<&str> = args.into_iter().chain(extra.iter().copied()).collect();
    let output = whitewater(&args);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    fs::read_to_string(file).unwrap()
}

/// A scenario path and extra arguments.
type RunArgs = (&'static str, &'static [&'static str]);

const FIGURE_8: RunArgs = ("paper/figure-8.json", &["--bug", "commits-older-term"]);

/// Varied runs: a short failing one, one with duplicated and reordered messages, and one with slow
/// disks.
const RUNS: [RunArgs; 3] = [
    FIGURE_8,
    ("network/duplicates-and-reordering.json", &[]),
    ("campaign/small.json", &["--seed", "5", "--set", "run_for=2s"]),
];

/// Converts a trace timestamp from microseconds to nanoseconds, truncating as Perfetto does.
fn nanos(value: &Value) -> u64 {
    (value.as_f64().unwrap() * 1000.0) as u64
}

/// The start and end time of each slice, by process and thread ID.
type Slices = BTreeMap<(u64, u64), Vec<(u64, u64)>>;

fn thread_key(event: &Value) -> (u64, u64) {
    (event["pid"].as_u64().unwrap(), event["tid"].as_u64().unwrap())
}

#[test]
fn chrome_trace_has_nested_slices_and_matched_flow_events() {
    for run in RUNS {
        let document: Value = serde_json::from_str(&export("chrome-trace", run)).unwrap();
        let events = document["traceEvents"].as_array().unwrap();
        for event in events {
            assert!(event["ph"].as_str().is_some_and(|phase| "MXCsfi".contains(phase)), "{event}");
            assert!(event["name"].is_string() && event["ts"].is_number(), "{event}");
        }
        let with_phase = |phase: &'static str| events.iter().filter(move |event| event["ph"] == phase);
        let mut slices = Slices::new();
        for slice in with_phase("X") {
            let from = nanos(&slice["ts"]);
            slices.entry(thread_key(slice)).or_default().push((from, from + nanos(&slice["dur"])));
        }
        slices.values_mut().for_each(|slices| assert_nested(slices));
        let is_in_one_slice = |event: &Value| {
            let at = nanos(&event["ts"]);
            slices[&thread_key(event)].iter().filter(|(from, to)| *from <= at && at < *to).count() == 1
        };
        let mut starts = BTreeMap::new();
        for start in with_phase("s") {
            assert!(is_in_one_slice(start), "no slice, or two: {start}");
            let duplicate = starts.insert(start["id"].as_u64().unwrap(), start);
            assert!(duplicate.is_none(), "two flows have the id of {start}");
        }
        let mut ends = BTreeSet::new();
        for end in with_phase("f") {
            assert!(is_in_one_slice(end) && end["bp"] == "e", "no slice, or two: {end}");
            assert!(ends.insert(end["id"].as_u64().unwrap()), "two flows have the id of {end}");
            let start = starts[&end["id"].as_u64().unwrap()];
            assert!(nanos(&start["ts"]) <= nanos(&end["ts"]), "{start} after {end}");
            assert_eq!((&start["name"], &start["cat"]), (&end["name"], &end["cat"]));
        }
        assert_eq!(starts.len(), ends.len());
        assert_eq!(ends.len(), delivered_count(run), "{run:?}");
    }
}

#[test]
fn chrome_trace_sorts_nodes_and_threads_in_order() {
    let document: Value = serde_json::from_str(&export("chrome-trace", FIGURE_8)).unwrap();
    let events = document["traceEvents"].as_array().unwrap();
    let threads: BTreeSet<(u64, u64)> = events.iter().map(thread_key).collect();
    let processes: BTreeSet<u64> = threads.iter().map(|(process, _)| *process).collect();
    let ids: BTreeSet<u64> = threads.iter().map(|(_, thread)| *thread).chain(processes.clone()).collect();
    assert_eq!((processes.len(), threads.len()), (5, 10));
    assert_eq!(ids.len(), 15, "no thread has the number of a process or of another thread: {threads:?}");
    let mut order: Vec<(u64, u64, &str)> = Vec::new();
    for name in events.iter().filter(|event| event["name"] == "thread_name") {
        let sort_index = |metadata: &str| {
            let in_process = |event: &&Value| event["name"] == metadata && event["pid"] == name["pid"];
            let is_match = |event: &&Value| {
                in_process(event) && (metadata.starts_with('p') || event["tid"] == name["tid"])
            };
            events.iter().find(is_match).unwrap()["args"]["sort_index"].as_u64().unwrap()
        };
        let (process, thread) = (sort_index("process_sort_index"), sort_index("thread_sort_index"));
        order.push((process, thread, name["args"]["name"].as_str().unwrap()));
    }
    order.sort_unstable();
    let expected = (1..=5).flat_map(|node| [(node, 1, "role"), (node, 2, "steps")]);
    assert_eq!(order, expected.collect::<Vec<_>>());
}

/// Asserts that the slices of one thread are disjoint or properly nested.
fn assert_nested(slices: &mut [(u64, u64)]) {
    slices.sort_by_key(|(from, to)| (*from, u64::MAX - *to));
    let mut open: Vec<u64> = Vec::new();
    for (from, to) in slices {
        while open.last().is_some_and(|end| end <= from) {
            open.pop();
        }
        assert!(open.last().is_none_or(|end| *to <= *end), "a slice from {from} to {to} crosses another");
        open.push(*to);
    }
}

/// The number of delivered messages, according to the run's NDJSON export.
fn delivered_count(run: RunArgs) -> usize {
    let lines = export("ndjson", run);
    let lines = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let received = lines.filter(|line| line["what"] == "received").count();
    assert!(received > 0, "no message arrived in {run:?}");
    received
}

#[test]
fn ndjson_header_has_format_and_version() {
    let lines = export("ndjson", FIGURE_8);
    let header: Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert_eq!((&header["format"], &header["version"]), (&Value::from("whitewater/events"), &Value::from(1)));
}

#[test]
fn svg_is_well_formed_and_shows_the_explanation() {
    let svg = export("svg", FIGURE_8);
    let (_, body) = svg.split_once('>').unwrap();
    assert!(body.trim_start().starts_with("<title>figure-8, seed "), "a later title names nothing: {svg}");
    assert!(svg.contains("commits entry 2 (term 2) in term 4 by counting"), "{svg}");
    assert!(svg.contains("n3 overwrites entry 2 (term 2) with an entry from term 3"), "{svg}");
    assert_eq!(svg.matches("leader, term").count(), 2, "n1 and n5 lead");
    let (open, close) = (svg.matches("<g ").count(), svg.matches("</g>").count());
    assert!(open == close && open > 10, "{open} groups are opened and {close} closed");
}

#[test]
fn mermaid_diagram_shows_nodes_messages_and_explanation_in_order() {
    let text = export("mermaid", FIGURE_8);
    let prefix = "%%{init: {\"sequence\": {\"wrap\": true}}}%%\nsequenceDiagram\n    participant n1\n";
    assert!(text.starts_with(prefix), "long notes are one line each: {text}");
    let position_of = |needle: &str| text.find(needle).unwrap_or_else(|| panic!("no {needle:?} in {text}"));
    let events = [
        "n1-xn5: RequestVote term 4",
        "n1 commits entry 2 (term 2) in term 4",
        "n5 becomes leader",
        "n3 overwrites entry 2",
    ];
    assert!(events.map(position_of).is_sorted(), "{text}");
}

#[test]
fn diagrams_of_a_passing_run_show_its_faults_elections_and_commits() {
    let run: RunArgs = ("paper/figure-8.json", &[]);
    for (format, message) in [("mermaid", "n1->>n2: RequestVote term 4"), ("svg", "<g class=\"arrow")] {
        let text = export(format, run);
        let position_of =
            |needle: &str| text.find(needle).unwrap_or_else(|| panic!("no {needle:?} in {text}"));
        let events = ["crash n5", "n1 becomes leader of term 4", "advances commitIndex", "Overview of "];
        assert!(events.map(position_of).is_sorted() && text.contains(message), "{text}");
        assert!(!text.contains("Shown: the first"), "{text}");
    }
}

#[test]
fn terms_in_a_lane_never_decrease() {
    let svg = export("svg", ("partition/split-brain.json", &[]));
    let (_, n2) = svg.split_once(">n2</text>").unwrap();
    let (n2, _) = n2.split_once(">n3</text>").unwrap();
    let terms: Vec<&str> = n2.split("term ").skip(1).filter_map(|rest| rest.split('<').next()).collect();
    // The last term labels both the change of term and the election.
    assert_eq!(terms, ["0", "1", "2", "4", "4"]);
}

#[test]
fn overview_diagram_is_truncated_and_reports_what_it_omits() {
    let text = export("mermaid", ("partition/flapping.json", &["--set", "nodes=15"]));
    assert!(text.contains("Shown: the first 20 of ") && text.contains("and the first 100 of "), "{text}");
    assert_eq!(text.matches("\n    Note over ").count(), 21, "20 events and the caption: {text}");
    assert_eq!(text.matches("\n    n").count(), 100, "{text}");
}

#[test]
fn html_report_is_self_contained() {
    let file = temp_dir("report-page").join("run.html");
    let scenario = format!("{SCENARIOS}/paper/figure-8.json");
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
fn multiple_scenarios_or_unknown_bug_exit_with_2_and_write_nothing() {
    let folder = temp_dir("report-refused");
    let file = folder.join("run.html");
    let several = whitewater(&["report", &format!("{SCENARIOS}/paper"), "-o", path_str(&file)]);
    assert_eq!(several.status.code(), Some(2), "{}", stderr(&several));
    assert!(stderr(&several).contains("pass a single file or name"), "{}", stderr(&several));
    let scenario = format!("{SCENARIOS}/paper/figure-8.json");
    let unknown = whitewater(&["export", "svg", &scenario, "--bug", "no-such-bug", "-o", path_str(&file)]);
    assert_eq!(unknown.status.code(), Some(2), "{}", stderr(&unknown));
    assert_eq!(fs::read_dir(folder).unwrap().count(), 0, "nothing is left behind");
}
