//! `reports/zoo.json` and `reports/zoo.md` match the current list of planted bugs.
//!
//! `make zoo` measures the figures. `UPDATE_EXPECT=1` only renders the page from the recorded ones.

use expect_test::expect_file;
use serde_json::{Value, json};
use std::fs;
use whitewater_campaign::shrink::Size;
use whitewater_campaign::smallest::Smallest;
use whitewater_campaign::truth::Stories;
use whitewater_campaign::zoo::{Bag, Caught, Sighting};
use whitewater_report::zoo::{Hunted, Looked, markdown};
use whitewater_systems::bugs::{self, BUGS, find};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

#[test]
fn every_planted_bug_has_a_current_row() {
    let zoo = recorded();
    let rows: Vec<&Value> = rows(&zoo).filter(|row| !row["bug"].is_null()).collect();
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
fn the_page_is_fresh() {
    let zoo = recorded();
    let results: Vec<Looked> = rows(&zoo).map(result).collect();
    let size = (number(&zoo["campaigns"]), number(&zoo["seeds"]));
    let page = markdown(&results, string(&zoo["command"]), size);
    expect_file![format!("{ROOT}/reports/zoo.md")].assert_eq(&page);
}

fn recorded() -> Value {
    let text = fs::read_to_string(format!("{ROOT}/reports/zoo.json")).expect("zoo.json is committed");
    serde_json::from_str(&text).expect("zoo.json is JSON")
}

fn rows(zoo: &Value) -> impl Iterator<Item = &Value> {
    zoo["bugs"].as_array().expect("`bugs` is an array").iter()
}

fn number<T: TryFrom<u64>>(value: &Value) -> T {
    value.as_u64().and_then(|number| number.try_into().ok()).expect("the field is a count")
}

fn string(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

/// The recorded figures of a row, with the current description of its bug.
fn result(row: &Value) -> Looked {
    let bug = row["bug"].as_str().map(|name| find(name).expect("the bug exists"));
    let campaign = bugs::campaigns().find(|name| row["campaign"] == *name);
    let hunted = Hunted {
        bug: bug.map(|bug| bug.name),
        about: bug.map_or("", |bug| bug.about),
        section: bug.map_or("", |bug| bug.section),
        properties: bug.map_or(Vec::new(), |bug| bug.properties.to_vec()),
        seen: bug.map_or(&[], |bug| bug.seen),
        campaign: campaign.expect("the campaign exists"),
        bag: campaigns(row),
        smallest: row["shrunk"].is_object().then(|| shrunk(&row["shrunk"])),
        hunt_ms: 0,
        shrink_ms: 0,
    };
    let stories = row["stories"].as_object().map(|stories| Stories {
        told: number(&stories["told"]),
        named: number(&stories["named"]),
        false_accusations: number(&stories["false_accusations"]),
    });
    Looked { hunted, stories, untried: number(&row["untried"]) }
}

/// The file has only the most frequent property and the total of the runs, which is all that the page shows.
fn campaigns(row: &Value) -> Bag {
    let campaign = |index: usize| {
        let [early, outcome] = [&row["early"], &row["outcome"]].map(|class| {
            let seeds = class["seeds"][index].as_u64()?;
            Some(Sighting { seeds, what: string(&class["mostly"]).to_owned() })
        });
        Caught { early, outcome, runs: if index == 0 { number(&row["runs"]) } else { 0 } }
    };
    let count = row["first"]["seeds"].as_array().expect("`seeds` is an array").len();
    Bag { campaigns: (0..count).map(campaign).collect() }
}

fn shrunk(run: &Value) -> Smallest {
    let [from, to] = [&run["from"], &run["to"]].map(|size| Size {
        steps: number(&size["steps"]),
        faults: number(&size["faults"]),
        nodes: number(&size["nodes"]),
    });
    let seed = string(&run["seed"]).parse().expect("the seed is a number");
    Smallest { seed, property: string(&run["property"]).parse().expect("the property exists"), from, to }
}
