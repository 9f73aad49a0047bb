//! Tests of the report that `whitewater explore` prints after a state-space search.

use whitewater_campaign::explore::{EndReason, ExploreResult};
use whitewater_report::explore::Report;
use whitewater_report::run_json::Env;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Granularity};

#[test]
fn incomplete_search_reports_lower_bound_on_unvisited_states() {
    let scenario_json = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "1s" }"#;
    let plan = &Scenario::parse("a", scenario_json).unwrap().plan(1);
    let env = &Env { version: "0", threads: 1, elapsed_ms: 0 };
    let search_result = &ExploreResult {
        end: EndReason::Stopped,
        states: 400,
        levels: vec![1, 3, 9, 26, 74, 207],
        visited: 30,
        steps: 500,
        repeats: false,
        violations: Vec::new(),
    };
    let report_text = Report {
        plan,
        bounds: Bounds::default(),
        grain: Granularity::Events,
        explored: search_result,
        shown: &[],
        env,
    }
    .text();
    assert!(report_text.ends_with("within 4 events; at least 257 states left to visit."), "{report_text}");
}
