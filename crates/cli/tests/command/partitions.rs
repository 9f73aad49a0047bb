//! Tests that the trace and the `--events` export report the nodes on each side of a network
//! partition, and which links it cuts.

use crate::common::{path_str, stderr, stdout, temp_dir_with, whitewater};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;

/// Runs a scenario with the faults in `timeline`. Returns the text trace at the trace level
/// `trace_level`, and the exported events.
fn run_traced(test_name: &str, node_count: u8, timeline: &Value, trace_level: &str) -> (String, Vec<Value>) {
    let scenario = json!({
        "version": 1, "name": test_name, "about": "Cuts.", "nodes": node_count, "run_for": "4s", "timeline": timeline
    });
    let folder = temp_dir_with(test_name, &[("cuts.json", &scenario.to_string())]);
    let (file, events_file) = (folder.join("cuts.json"), folder.join("events.ndjson"));
    let output = whitewater(&[
        "run",
        path_str(&file),
        "--seed",
        "1",
        "--trace",
        trace_level,
        "--events",
        path_str(&events_file),
    ]);
    // A generated cut may repeat another, which leaves the result incomplete.
    assert!(stdout(&output).contains(": 1 run passed, 0 failed"), "{}", stderr(&output));
    let events = fs::read_to_string(events_file).expect("the events were written");
    (stdout(&output), events.lines().map(|line| serde_json::from_str(line).expect("it is JSON")).collect())
}

fn field_values(events: &[Value], event_kind: &str, field: &str) -> Value {
    events.iter().filter(|event| event["what"] == event_kind).map(|event| event[field].clone()).collect()
}

#[test]
fn healing_one_partition_leaves_an_overlapping_one_active() {
    let timeline = json!([
        { "at": "1s", "do": { "isolate": { "node": "n1" } }, "for": "2s" },
        { "at": "1500ms", "do": { "isolate": { "node": "n2" } }, "for": "500ms" },
    ]);
    for trace_level in ["short", "full"] {
        let (trace, events) = run_traced("partitions-overlap", 3, &timeline, trace_level);
        let (before_first_heal, after_first_heal) =
            trace.split_once("links are still cut (isolated: n1)").expect(&trace);
        assert!(
            !before_first_heal.contains("network heals") && after_first_heal.contains("network heals"),
            "{trace}"
        );
        let expected_cut_links = json!([[["n1", "n2"], ["n1", "n3"], ["n2", "n1"], ["n3", "n1"]], []]);
        assert_eq!(field_values(&events, "healed", "cut_links"), expected_cut_links);
    }
}

#[test]
fn trace_lists_the_nodes_on_each_side_of_a_partition() {
    let timeline = json!([{ "at": "1s", "do": { "partition": { "groups": [["n1", "n4"], ["n3", "n5"]] } } }]);
    let (trace, events) = run_traced("partitions-groups", 5, &timeline, "full");
    assert!(trace.contains("partitioned into n1 n4 | n3 n5 | n2\n"), "{trace}");
    assert_eq!(field_values(&events, "partitioned", "groups"), json!([[["n1", "n4"], ["n3", "n5"], ["n2"]]]));
    assert_eq!(field_values(&events, "partitioned", "nodes"), json!([["n1", "n3", "n4", "n5"]]));
    assert_eq!(field_values(&events, "settling", "cut_links"), json!([[]]));
}

#[test]
fn message_is_dropped_exactly_if_its_link_is_reported_as_cut() {
    for node_count in [5, 12, 35] {
        let every_fourth_node = |first_node: u8| {
            (first_node..=node_count).step_by(4).map(|n| format!("n{n}")).collect::<Vec<_>>()
        };
        let groups = [3, 1, 2].map(every_fourth_node);
        let timeline = json!([
            { "at": "100ms", "do": { "isolate": { "node": "n2", "one_way": "out" } } },
            { "at": "500ms", "do": "heal" },
            { "at": "600ms", "do": { "partition": { "groups": groups } }, "for": "1s" },
            { "at": "1100ms", "do": "ring", "for": "1200ms" },
            { "at": "1200ms", "do": { "isolate": { "node": "n4", "one_way": "in" } }, "for": "200ms" },
            { "at": "2s", "do": { "bridge": { "node": "n3" } } },
            { "at": "3s", "do": { "isolate": { "node": "n5" } }, "standing": true },
        ]);
        let (trace, events) = run_traced("partitions-shapes", node_count, &timeline, "full");
        assert!(trace.contains("recovery check begins, but links are still cut (isolated: n5)"));
        let (mut cut_links, mut dropped_count) = (BTreeSet::new(), 0);
        for event in &events {
            if let Some(links) = event["cut_links"].as_array() {
                cut_links = links.iter().map(|link| (link[0].as_str(), link[1].as_str())).collect();
            } else if event["what"] == "sent" || event["what"] == "cut" {
                let is_cut = cut_links.contains(&(event["node"].as_str(), event["peer"].as_str()));
                assert_eq!(is_cut, event["what"] == "cut", "{node_count} nodes: {event}");
                dropped_count += u32::from(is_cut);
            }
        }
        assert!(dropped_count > 50, "{dropped_count}");
    }
}
