//! Checks that the planted-bug detection reports in the repository, `reports/zoo.json` and
//! `reports/zoo.md`, match the current list of planted bugs.
//!
//! `make zoo` measures the detection results again. `UPDATE_EXPECT=1` only regenerates the Markdown
//! report from the results in the JSON report.

use expect_test::expect_file;
use serde_json::{Value, json};
use std::fs;
use whitewater_campaign::blame_check::BlameCheckTotals;
use whitewater_campaign::shrink::FailingRunSize;
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::{CampaignResult, Detection, DetectionResults};
use whitewater_report::zoo::{BugResult, CheckedBugResult, markdown};
use whitewater_systems::bugs::{self, BUGS, find};

const REPO_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

#[test]
#[ignore = "slow"]
fn checked_in_detection_report_is_up_to_date_for_every_planted_bug() {
    let report_json = read_detection_report();
    let rows: Vec<&Value> = bug_rows(&report_json).filter(|row| !row["bug"].is_null()).collect();
    for bug in BUGS {
        let name = bug.name;
        let row = rows.iter().find(|row| row["bug"] == name);
        let row = row.unwrap_or_else(|| panic!("reports/zoo.json has no row for {name}; run `make zoo`"));
        let expected_fields = [
            ("campaign", json!(bug.campaign())),
            ("properties", bug.properties.iter().map(|property| property.name()).collect()),
            ("section", json!(bug.section)),
            ("seen", json!(bug.seen)),
        ];
        for (field, value) in expected_fields {
            assert_eq!(row[field], value, "reports/zoo.json: `{field}` of {name} is stale; run `make zoo`");
        }
    }
    assert_eq!(rows.len(), BUGS.len(), "reports/zoo.json has extra rows; run `make zoo`");
}

#[test]
#[ignore = "slow"]
fn checked_in_markdown_report_matches_the_json_report() {
    let report_json = read_detection_report();
    let results: Vec<CheckedBugResult> = bug_rows(&report_json).map(parse_bug_row).collect();
    let campaigns_and_seeds = (as_number(&report_json["campaigns"]), as_number(&report_json["seeds"]));
    let markdown_report = markdown(&results, as_str(&report_json["command"]), campaigns_and_seeds);
    expect_file![format!("{REPO_ROOT}/reports/zoo.md")].assert_eq(&markdown_report);
}

fn read_detection_report() -> Value {
    let text = fs::read_to_string(format!("{REPO_ROOT}/reports/zoo.json")).expect("zoo.json is committed");
    serde_json::from_str(&text).expect("zoo.json is JSON")
}

fn bug_rows(report_json: &Value) -> impl Iterator<Item = &Value> {
    report_json["bugs"].as_array().expect("`bugs` is an array").iter()
}

fn as_number<T: TryFrom<u64>>(value: &Value) -> T {
    value.as_u64().and_then(|number| number.try_into().ok()).expect("the field is a count")
}

fn as_str(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

/// Parses one planted bug's results from the JSON report. The bug's description is taken from the
/// current source code instead of the report.
fn parse_bug_row(row: &Value) -> CheckedBugResult {
    let bug = row["bug"].as_str().map(|name| find(name).expect("the bug exists"));
    let campaign = bugs::campaigns().find(|name| row["campaign"] == *name);
    let detection = BugResult {
        bug: bug.map(|bug| bug.name),
        about: bug.map_or("", |bug| bug.about),
        section: bug.map_or("", |bug| bug.section),
        properties: bug.map_or(Vec::new(), |bug| bug.properties.to_vec()),
        seen: bug.map_or(&[], |bug| bug.seen),
        campaign: campaign.expect("the campaign exists"),
        bag: parse_detections(row),
        smallest: row["shrunk"].is_object().then(|| parse_shrunk_run(&row["shrunk"])),
        hunt_ms: 0,
        shrink_ms: 0,
    };
    let blame_totals = row["stories"].as_object().map(|totals_json| BlameCheckTotals {
        told: as_number(&totals_json["told"]),
        named: as_number(&totals_json["named"]),
        false_accusations: as_number(&totals_json["false_accusations"]),
    });
    CheckedBugResult { hunted: detection, stories: blame_totals, untried: as_number(&row["untried"]) }
}

/// Rebuilds one planted bug's detection results from its JSON row. The row stores only the most
/// often violated property and the total run count, which is all that the Markdown report shows.
fn parse_detections(row: &Value) -> DetectionResults {
    let parse_campaign = |campaign_index: usize| {
        let [invariant_detection, safety_detection] =
            [&row["early"], &row["outcome"]].map(|detection_json| {
                let seeds_needed = detection_json["seeds"][campaign_index].as_u64()?;
                Some(Detection { seeds: seeds_needed, what: as_str(&detection_json["mostly"]).to_owned() })
            });
        CampaignResult {
            early: invariant_detection,
            outcome: safety_detection,
            runs: if campaign_index == 0 { as_number(&row["runs"]) } else { 0 },
        }
    };
    let campaign_count = row["first"]["seeds"].as_array().expect("`seeds` is an array").len();
    DetectionResults { campaigns: (0..campaign_count).map(parse_campaign).collect() }
}

fn parse_shrunk_run(run: &Value) -> SmallestRun {
    let [original_size, shrunk_size] = [&run["from"], &run["to"]].map(|size| FailingRunSize {
        steps: as_number(&size["steps"]),
        faults: as_number(&size["faults"]),
        nodes: as_number(&size["nodes"]),
    });
    let seed = as_str(&run["seed"]).parse().expect("the seed is a number");
    SmallestRun {
        seed,
        property: as_str(&run["property"]).parse().expect("the property exists"),
        from: original_size,
        to: shrunk_size,
    }
}
