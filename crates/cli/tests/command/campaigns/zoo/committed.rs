//! `reports/zoo.json` and `reports/zoo.md` match the current list of planted bugs.
//!
//! `make zoo` measures the figures. `UPDATE_EXPECT=1` only renders the page from the recorded ones.

use expect_test::expect_file;
use serde_json::{Value, json};
use std::fs;
use whitewater_campaign::blame_check::BlameCheckTotals;
use whitewater_campaign::shrink::RunSize;
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::{CampaignResult, Detection, DetectionResults};
use whitewater_report::zoo::{BugResult, CheckedBugResult, markdown};
use whitewater_systems::bugs::{self, BUGS, find};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

#[test]
fn every_planted_bug_has_a_current_row() {
    let zoo = read_zoo_json();
    let rows: Vec<&Value> = bug_rows(&zoo).filter(|row| !row["bug"].is_null()).collect();
    for bug in BUGS {
        let name = bug.name;
        let row = rows.iter().find(|row| row["bug"] == name);
        let row = row.unwrap_or_else(|| panic!("reports/zoo.json has no row for {name}; run `make zoo`"));
        let current = [
            ("campaign", json!(bug.campaign())),
            ("properties", bug.properties.iter().map(|property| property.name()).collect()),
            ("section", json!(bug.section)),
            ("seen", json!(bug.seen)),
        ];
        for (field, value) in current {
            assert_eq!(row[field], value, "reports/zoo.json: `{field}` of {name} is stale; run `make zoo`");
        }
    }
    assert_eq!(rows.len(), BUGS.len(), "reports/zoo.json has extra rows; run `make zoo`");
}

#[test]
fn zoo_markdown_matches_the_recorded_results() {
    let zoo = read_zoo_json();
    let results: Vec<CheckedBugResult> = bug_rows(&zoo).map(parse_row).collect();
    let size = (as_number(&zoo["campaigns"]), as_number(&zoo["seeds"]));
    let page = markdown(&results, as_str(&zoo["command"]), size);
    expect_file![format!("{ROOT}/reports/zoo.md")].assert_eq(&page);
}

fn read_zoo_json() -> Value {
    let text = fs::read_to_string(format!("{ROOT}/reports/zoo.json")).expect("zoo.json is committed");
    serde_json::from_str(&text).expect("zoo.json is JSON")
}

fn bug_rows(zoo: &Value) -> impl Iterator<Item = &Value> {
    zoo["bugs"].as_array().expect("`bugs` is an array").iter()
}

fn as_number<T: TryFrom<u64>>(value: &Value) -> T {
    value.as_u64().and_then(|number| number.try_into().ok()).expect("the field is a count")
}

fn as_str(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

/// The recorded figures of a row, with the current description of its bug.
fn parse_row(row: &Value) -> CheckedBugResult {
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
    let explanations = row["stories"].as_object().map(|explanations| BlameCheckTotals {
        told: as_number(&explanations["told"]),
        named: as_number(&explanations["named"]),
        false_accusations: as_number(&explanations["false_accusations"]),
    });
    CheckedBugResult { hunted: detection, stories: explanations, untried: as_number(&row["untried"]) }
}

/// Rebuilds the detection results of a row. The file stores only the most frequent property and
/// the total number of runs, which is all that the page shows.
fn parse_detections(row: &Value) -> DetectionResults {
    let campaign = |index: usize| {
        let [early, outcome] = [&row["early"], &row["outcome"]].map(|class| {
            let seeds = class["seeds"][index].as_u64()?;
            Some(Detection { seeds, what: as_str(&class["mostly"]).to_owned() })
        });
        CampaignResult { early, outcome, runs: if index == 0 { as_number(&row["runs"]) } else { 0 } }
    };
    let count = row["first"]["seeds"].as_array().expect("`seeds` is an array").len();
    DetectionResults { campaigns: (0..count).map(campaign).collect() }
}

fn parse_shrunk_run(run: &Value) -> SmallestRun {
    let [from, to] = [&run["from"], &run["to"]].map(|size| RunSize {
        steps: as_number(&size["steps"]),
        faults: as_number(&size["faults"]),
        nodes: as_number(&size["nodes"]),
    });
    let seed = as_str(&run["seed"]).parse().expect("the seed is a number");
    SmallestRun { seed, property: as_str(&run["property"]).parse().expect("the property exists"), from, to }
}
