//! The HTML page of a campaign: groups of failures, faults and properties, markers, measures, and planted bugs.
//!
//! The page is built from a campaign's output files: `summary.json`, the capsules and `zoo.json`.

use crate::html::template::{fill_template, gzip_base64};
use crate::html::{RunView, page_parts, render_page};
use crate::sections::headline::heading;
use crate::text::format::{escape_xml, pluralize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_scenario::measure::Measure;

#[doc(hidden)]
pub use crate::compat::html_campaign::*;

const SCRIPT: &str = concat!(include_str!("../../page/run/data.js"), include_str!("../../page/campaign.js"));
const STYLE: &str = concat!(include_str!("../../page/base.css"), include_str!("../../page/campaign.css"));

/// The contents of a campaign's output directory.
#[derive(Clone, Debug, Default)]
pub struct CampaignFiles {
    /// The name of the directory.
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

/// The recorded runs of a campaign's capsules, embedded so that the page can open them.
#[derive(Clone, Debug, Default)]
pub struct EmbeddedRuns(BTreeMap<String, [String; 3]>);

impl EmbeddedRuns {
    /// Adds the run of the capsule with this file name.
    pub fn add(&mut self, capsule: &str, run: &RunView<'_>) {
        self.0.insert(capsule.to_owned(), page_parts(run));
    }
}

/// The page of a campaign.
#[must_use]
pub fn campaign_page(files: &CampaignFiles) -> String {
    campaign_page_with(files, &EmbeddedRuns::default())
}

/// The page of a campaign, on which failures link to these runs.
#[must_use]
pub fn campaign_page_with(files: &CampaignFiles, runs: &EmbeddedRuns) -> String {
    let capsules: BTreeMap<&String, BTreeSet<&str>> =
        files.capsules.iter().map(|(name, capsule)| (name, fault_kinds(capsule))).collect();
    let mut summary = files.summary.clone();
    if let Some(scenarios) = summary.as_mut().and_then(|summary| summary["scenarios"].as_array_mut()) {
        scenarios
            .iter_mut()
            .filter_map(Value::as_object_mut)
            .for_each(|scenario| _ = scenario.remove("text"));
    }
    let labels = BTreeMap::from(
        Property::ALL.map(|property| (property.name(), (heading(property), property.class_label()))),
    );
    let header = json!({
        "summary": summary,
        "capsules": capsules,
        "zoo": files.zoo,
        "replay": files.replay,
        "about": descriptions(),
        "labels": labels,
        "runs": runs.0,
        // The runs share one copy of the viewer.
        "viewer": (!runs.0.is_empty()).then(|| render_page(["@@PART@@"; 3])),
        "columns": [],
    });
    let data = gzip_base64(&[header.to_string().as_bytes(), b"\n"]);
    let (name, summary_text) = (escape_xml(&title(files)), escape_xml(&files.words));
    let replacements = [
        ("@@TITLE@@", name.as_str()),
        ("@@STYLE@@", STYLE),
        ("@@NAME@@", &name),
        ("@@TEXT@@", &summary_text),
        ("@@DATA@@", &data),
        ("@@SCRIPT@@", SCRIPT),
    ];
    fill_template(include_str!("../../page/campaign.html"), &replacements)
}

/// The title: the scenarios, the number of runs, the system and the bug, as far as they are known. If the folder has no
/// campaign, the title is about planted bugs.
fn title(files: &CampaignFiles) -> String {
    let Some(summary) = &files.summary else { return format!("planted bugs in {}", files.name) };
    let scenarios = summary["scenarios"].as_array().map_or(&[][..], Vec::as_slice);
    let mut title =
        scenarios.first().and_then(|first| first["shown"].as_str()).unwrap_or(&files.name).to_owned();
    if scenarios.len() > 1 {
        title += &format!(" and {}", pluralize(scenarios.len() as u64 - 1, "other scenario"));
    }
    title += &format!(": {}", pluralize(summary["total"]["runs"].as_u64().unwrap_or(0), "run"));
    for (name, preposition) in [("system", "of"), ("bug", "with bug")] {
        if let Some(value) = summary["asked"][name].as_str() {
            title += &format!(" {preposition} {value}");
        }
    }
    title
}

/// The descriptions of all properties, markers and measures that the page may name.
fn descriptions() -> BTreeMap<&'static str, &'static str> {
    let properties = Property::ALL.into_iter().map(|property| (property.name(), property.description()));
    let markers = Marker::ALL.into_iter().map(|marker| (marker.name(), marker.description()));
    let measures = Measure::ALL.into_iter().map(|measure| (measure.name(), measure.description()));
    properties.chain(markers).chain(measures).collect()
}

/// The kinds of faults in the timeline of a capsule, and those that it may draw at random.
fn fault_kinds(capsule: &Value) -> BTreeSet<&str> {
    let actions = capsule["timeline"].as_array().into_iter().flatten();
    let chaos = capsule["chaos"].as_array().into_iter().flatten();
    let picks = chaos.flat_map(|chaos| chaos["pick"].as_array().into_iter().flatten());
    let drawn = picks.filter(|pick| pick["weight"].as_f64() != Some(0.0));
    actions.chain(drawn).filter_map(|action| action_name(&action["do"])).collect()
}

/// Returns the name of an action, which in JSON is either a string or an object with one key.
fn action_name(action: &Value) -> Option<&str> {
    action.as_str().or_else(|| action.as_object()?.keys().next().map(String::as_str))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_kinds_include_timeline_and_nonzero_weight_chaos() {
        let capsule = json!({
            "timeline": [{ "at": "1s", "do": { "crash": { "node": "n1" } } }, { "at": "2s", "do": "heal" }, { "at": "3s" }],
            "chaos": [{ "pick": [{ "weight": 0, "do": { "wipe": {} } }, { "weight": 2, "do": { "pause": {} } }] }],
        });
        assert_eq!(fault_kinds(&capsule), BTreeSet::from(["crash", "heal", "pause"]));
        assert_eq!(fault_kinds(&json!({})), BTreeSet::new());
    }

    #[test]
    fn every_property_marker_and_measure_has_a_description() {
        let by_name = descriptions();
        assert_eq!(
            by_name.len(),
            Property::ALL.len() + Marker::COUNT + Measure::COUNT,
            "a name means two things"
        );
        assert!(by_name.values().all(|description| description.len() > 10), "{by_name:?}");
    }

    #[test]
    fn title_names_scenarios_runs_system_and_bug() {
        let value = json!({ "system": null, "bug": "forgets-vote" });
        let mut summary =
            json!({ "asked": value, "scenarios": [{ "shown": "small" }], "total": { "runs": 1200 } });
        let title_of = |summary: &Value| {
            title(&CampaignFiles {
                name: "reports".to_owned(),
                summary: Some(summary.clone()),
                ..CampaignFiles::default()
            })
        };
        assert_eq!(title_of(&summary), "small: 1,200 runs with bug forgets-vote");
        summary["scenarios"] = json!([{ "shown": "small" }, { "shown": "default" }, {}]);
        summary["asked"] = json!({ "system": "noraft" });
        assert_eq!(title_of(&summary), "small and 2 other scenarios: 1,200 runs of noraft");
        assert_eq!(
            title(&CampaignFiles { name: "reports".to_owned(), ..CampaignFiles::default() }),
            "planted bugs in reports"
        );
    }

    #[test]
    fn campaign_page_escapes_html_in_names() {
        let summary = json!({ "scenarios": [{ "shown": "</script><img src=x>", "text": "@@DATA@@" }] });
        let files = CampaignFiles {
            name: "</title><img>".to_owned(),
            summary: Some(summary),
            ..CampaignFiles::default()
        };
        let page = campaign_page(&files);
        assert!(!page.contains("<img"), "{page}");
        assert_eq!(page.matches("</script>").count(), 2);
    }
}
