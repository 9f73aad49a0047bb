//! The HTML page of a campaign: groups of failures, faults and properties, markers, measures, and planted bugs.
//!
//! The page is made from the files that a campaign leaves: `summary.json`, its capsules and `zoo.json`.

use crate::html::fill::{fill, packed};
use crate::html::{Shown, page_with, parts};
use crate::sections::headline::heading;
use crate::text::format::{counted, escaped};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_scenario::measure::Measure;

const SCRIPT: &str = concat!(include_str!("../../page/run/data.js"), include_str!("../../page/campaign.js"));
const STYLE: &str = concat!(include_str!("../../page/base.css"), include_str!("../../page/campaign.css"));

/// The files of a campaign.
#[derive(Clone, Debug, Default)]
pub struct Left {
    /// The name of its folder.
    pub name: String,
    /// The content of `summary.json`, if there is one.
    pub summary: Option<Value>,
    /// The content of `summary.md`.
    pub words: String,
    /// The capsules by name.
    pub capsules: BTreeMap<String, Value>,
    /// The content of `zoo.json`, if there is one.
    pub zoo: Option<Value>,
    /// The start of the command that replays a capsule. The name of the capsule follows it.
    pub replay: String,
}

/// The runs of a campaign's capsules, which its page can open.
#[derive(Clone, Debug, Default)]
pub struct Runs(BTreeMap<String, [String; 3]>);

impl Runs {
    /// Adds the run of the capsule with this file name.
    pub fn add(&mut self, capsule: &str, run: &Shown<'_>) {
        self.0.insert(capsule.to_owned(), parts(run));
    }
}

/// The page of a campaign.
#[must_use]
pub fn campaign_page(left: &Left) -> String {
    campaign_page_with(left, &Runs::default())
}

/// The page of a campaign, on which failures link to these runs.
#[must_use]
pub fn campaign_page_with(left: &Left, runs: &Runs) -> String {
    let capsules: BTreeMap<&String, BTreeSet<&str>> =
        left.capsules.iter().map(|(name, capsule)| (name, faults(capsule))).collect();
    let mut summary = left.summary.clone();
    if let Some(scenarios) = summary.as_mut().and_then(|summary| summary["scenarios"].as_array_mut()) {
        scenarios
            .iter_mut()
            .filter_map(Value::as_object_mut)
            .for_each(|scenario| _ = scenario.remove("text"));
    }
    let labels = BTreeMap::from(
        Property::ALL.map(|property| (property.name(), (heading(property), property.class_label()))),
    );
    let head = json!({
        "summary": summary,
        "capsules": capsules,
        "zoo": left.zoo,
        "replay": left.replay,
        "about": about(),
        "labels": labels,
        "runs": runs.0,
        // The runs share one copy of the viewer.
        "viewer": (!runs.0.is_empty()).then(|| page_with(["@@PART@@"; 3])),
        "columns": [],
    });
    let data = packed(&[head.to_string().as_bytes(), b"\n"]);
    let (name, words) = (escaped(&title(left)), escaped(&left.words));
    let texts = [
        ("@@TITLE@@", name.as_str()),
        ("@@STYLE@@", STYLE),
        ("@@NAME@@", &name),
        ("@@TEXT@@", &words),
        ("@@DATA@@", &data),
        ("@@SCRIPT@@", SCRIPT),
    ];
    fill(include_str!("../../page/campaign.html"), &texts)
}

/// The title: the scenarios, the number of runs, the system and the bug, as far as they are known. If the folder has no
/// campaign, the title is about planted bugs.
fn title(left: &Left) -> String {
    let Some(summary) = &left.summary else { return format!("planted bugs in {}", left.name) };
    let scenarios = summary["scenarios"].as_array().map_or(&[][..], Vec::as_slice);
    let mut title =
        scenarios.first().and_then(|first| first["shown"].as_str()).unwrap_or(&left.name).to_owned();
    if scenarios.len() > 1 {
        title += &format!(" and {}", counted(scenarios.len() as u64 - 1, "other scenario"));
    }
    title += &format!(": {}", counted(summary["total"]["runs"].as_u64().unwrap_or(0), "run"));
    for (name, before) in [("system", "of"), ("bug", "with bug")] {
        if let Some(asked) = summary["asked"][name].as_str() {
            title += &format!(" {before} {asked}");
        }
    }
    title
}

/// The descriptions of all properties, markers and measures that the page may name.
fn about() -> BTreeMap<&'static str, &'static str> {
    let properties = Property::ALL.into_iter().map(|property| (property.name(), property.about()));
    let markers = Marker::ALL.into_iter().map(|marker| (marker.name(), marker.about()));
    let measures = Measure::ALL.into_iter().map(|measure| (measure.name(), measure.about()));
    properties.chain(markers).chain(measures).collect()
}

/// The kinds of faults in the timeline of a capsule, and those that it may draw at random.
fn faults(capsule: &Value) -> BTreeSet<&str> {
    let acts = capsule["timeline"].as_array().into_iter().flatten();
    let chaos = capsule["chaos"].as_array().into_iter().flatten();
    let picks = chaos.flat_map(|chaos| chaos["pick"].as_array().into_iter().flatten());
    let drawn = picks.filter(|pick| pick["weight"].as_f64() != Some(0.0));
    acts.chain(drawn).filter_map(|act| name(&act["do"])).collect()
}

/// The name of an act. In JSON an act is either a string or an object with one key.
fn name(act: &Value) -> Option<&str> {
    act.as_str().or_else(|| act.as_object()?.keys().next().map(String::as_str))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_faults_of_a_capsule_are_those_that_it_can_have() {
        let capsule = json!({
            "timeline": [{ "at": "1s", "do": { "crash": { "node": "n1" } } }, { "at": "2s", "do": "heal" }, { "at": "3s" }],
            "chaos": [{ "pick": [{ "weight": 0, "do": { "wipe": {} } }, { "weight": 2, "do": { "pause": {} } }] }],
        });
        assert_eq!(faults(&capsule), BTreeSet::from(["crash", "heal", "pause"]));
        assert_eq!(faults(&json!({})), BTreeSet::new());
    }

    #[test]
    fn every_name_on_the_page_has_its_meaning() {
        let about = about();
        assert_eq!(
            about.len(),
            Property::ALL.len() + Marker::COUNT + Measure::COUNT,
            "a name means two things"
        );
        assert!(about.values().all(|about| about.len() > 10), "{about:?}");
    }

    #[test]
    fn the_title_says_what_ran() {
        let asked = json!({ "system": null, "bug": "forgets-vote" });
        let mut summary =
            json!({ "asked": asked, "scenarios": [{ "shown": "small" }], "total": { "runs": 1200 } });
        let titled = |summary: &Value| {
            title(&Left { name: "reports".to_owned(), summary: Some(summary.clone()), ..Left::default() })
        };
        assert_eq!(titled(&summary), "small: 1,200 runs with bug forgets-vote");
        summary["scenarios"] = json!([{ "shown": "small" }, { "shown": "default" }, {}]);
        summary["asked"] = json!({ "system": "noraft" });
        assert_eq!(titled(&summary), "small and 2 other scenarios: 1,200 runs of noraft");
        assert_eq!(title(&Left { name: "reports".to_owned(), ..Left::default() }), "planted bugs in reports");
    }

    #[test]
    fn markup_in_a_campaign_stays_data() {
        let summary = json!({ "scenarios": [{ "shown": "</script><img src=x>", "text": "@@DATA@@" }] });
        let left = Left { name: "</title><img>".to_owned(), summary: Some(summary), ..Left::default() };
        let page = campaign_page(&left);
        assert!(!page.contains("<img"), "{page}");
        assert_eq!(page.matches("</script>").count(), 2);
    }
}
