//! The report of a search.

use whitewater_campaign::explore::{End, Explored};
use whitewater_report::explored::Report;
use whitewater_report::json::Env;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Grain};

#[test]
fn an_incomplete_search_counts_unvisited_states_and_does_not_extrapolate() {
    let text = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "1s" }"#;
    let plan = &Scenario::parse("a", text).unwrap().plan(1);
    let env = &Env { version: "0", threads: 1, elapsed_ms: 0 };
    let explored = &Explored {
        end: End::Stopped,
        states: 400,
        levels: vec![1, 3, 9, 26, 74, 207],
        visited: 30,
        steps: 500,
        repeats: false,
        violations: Vec::new(),
    };
    let text =
        Report { plan, bounds: Bounds::default(), grain: Grain::Events, explored, shown: &[], env }.text();
    assert!(text.ends_with("within 4 events; at least 257 states left to visit."), "{text}");
}
