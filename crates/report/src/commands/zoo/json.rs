//! The results for planted bugs as JSON.

use crate::commands::zoo::{Row, early, outcome};
use crate::encoding::tagged::{Tagged, document as json, json_line};
use crate::sections::shrunk::SizeJson;
use serde::Serialize;
use whitewater_campaign::smallest::Smallest;
use whitewater_campaign::truth::Stories;
use whitewater_campaign::zoo::{Bag, Caught, Lens};

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/zoo";

/// The version of this format.
const VERSION: u32 = 1;

/// The results for one bug.
#[derive(Serialize)]
struct RowJson<'a> {
    bug: Option<&'a str>,
    section: &'a str,
    properties: Vec<&'a str>,
    seen: &'a [&'a str],
    campaign: &'a str,
    well: bool,
    runs: u64,
    first: Seen<'a>,
    early: Seen<'a>,
    outcome: Seen<'a>,
    shrunk: Option<SmallestJson>,
    stories: Option<StoriesJson>,
    untried: usize,
}

/// How many explanations of failing runs are true.
#[derive(Serialize)]
struct StoriesJson {
    told: u64,
    named: u64,
    false_accusations: u64,
}

impl From<Stories> for StoriesJson {
    fn from(Stories { told, named, false_accusations }: Stories) -> Self {
        Self { told, named, false_accusations }
    }
}

/// One kind of sighting over all campaigns. Numbers are `null` if too few campaigns found anything.
#[derive(Serialize)]
struct Seen<'a> {
    mostly: Option<&'a str>,
    median: Option<u64>,
    p90: Option<u64>,
    missed: usize,
    /// For each campaign, the number of seeds. `null` if it found nothing.
    seeds: Vec<Option<u64>>,
}

/// The smallest run that shows the bug.
#[derive(Serialize)]
struct SmallestJson {
    seed: String,
    property: &'static str,
    from: SizeJson,
    to: SizeJson,
}

impl From<&Smallest> for SmallestJson {
    fn from(smallest: &Smallest) -> Self {
        let &Smallest { seed, property, from, to } = smallest;
        Self { seed: seed.to_string(), property: property.name(), from: from.into(), to: to.into() }
    }
}

impl<'a> Seen<'a> {
    fn of(bag: &'a Bag, lens: Lens) -> Self {
        Self {
            mostly: bag.mostly(lens),
            median: bag.quantile(lens, 50),
            p90: bag.quantile(lens, 90),
            missed: bag.missed(lens),
            seeds: bag.campaigns.iter().map(|caught| lens(caught).map(|seen| seen.seeds)).collect(),
        }
    }
}

impl<'a> RowJson<'a> {
    fn of(row: &'a impl Row) -> Self {
        let one = row.hunted();
        Self {
            bug: one.bug,
            section: one.section,
            properties: one.properties.iter().map(|property| property.name()).collect(),
            seen: one.seen,
            campaign: one.campaign,
            well: one.is_well(),
            runs: one.bag.runs(),
            first: Seen::of(&one.bag, Caught::first),
            early: Seen::of(&one.bag, early),
            outcome: Seen::of(&one.bag, outcome),
            shrunk: one.smallest.as_ref().map(SmallestJson::from),
            stories: row.stories().map(StoriesJson::from),
            untried: row.untried(),
        }
    }
}

/// The results as one document. Values that depend on the machine are under `env`.
#[must_use]
pub fn document(
    hunted: &[impl Row],
    command: &str,
    (campaigns, seeds): (u64, u64),
    threads: usize,
) -> String {
    let rows: Vec<RowJson<'_>> = hunted.iter().map(RowJson::of).collect();
    let hunts: Vec<u64> = hunted.iter().map(|one| one.hunted().hunt_ms).collect();
    let shrinks: Vec<u64> = hunted.iter().map(|one| one.hunted().shrink_ms).collect();
    json(&serde_json::json!({
        "format": FORMAT,
        "version": VERSION,
        "command": command,
        "campaigns": campaigns,
        "seeds": seeds,
        "bugs": rows,
        "env": {
            "version": env!("CARGO_PKG_VERSION"),
            "threads": threads,
            "elapsed_ms": hunts.iter().chain(&shrinks).sum::<u64>(),
            "bugs_ms": hunts,
            "shrink_ms": shrinks,
        },
    }))
}

/// The results as lines of JSON.
#[must_use]
pub fn json_lines(hunted: &[impl Row]) -> String {
    let line =
        |one| json_line(&Tagged { format: FORMAT, version: VERSION, line: "bug", rest: RowJson::of(one) });
    hunted.iter().map(line).collect()
}
