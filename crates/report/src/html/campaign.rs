//! The HTML report of a campaign: failure groups, faults and properties, coverage markers,
//! measurements, and the detection results for planted bugs.
//!
//! The page is built from the campaign's output files: `summary.json`, the capsules (saved failing
//! runs) and `zoo.json` (the planted-bug results).

use crate::documents::components::read_components;
use crate::documents::run_json::status_name;
use crate::html::template::{fill_template, gzip_base64};
use crate::html::{RunView, page_parts, render_page};
use crate::sections::component::{distinct_failures, scenario_status};
use crate::sections::headline::{failure_name, property_heading, short_property_heading};
use crate::text::format::{escape_xml, pluralize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::markers::all_markers;
use whitewater_check::property::Property;
use whitewater_components::internal::{ComponentResults, ScenarioResults};
use whitewater_scenario::internal::MeasureName;

const PAGE_SCRIPT: &str =
    concat!(include_str!("../../page/run/data.js"), include_str!("../../page/campaign.js"));
const STYLESHEET: &str =
    concat!(include_str!("../../page/base.css"), include_str!("../../page/campaign.css"));

/// The contents of a campaign's output directory.
#[derive(Clone, Debug, Default)]
pub struct CampaignFiles {
    /// The name of the directory.
    pub name: String,
    /// The content of `summary.json`, if there is one.
    pub summary: Option<Value>,
    /// The text of `summary.md`, the campaign's summary in Markdown.
    pub words: String,
    /// The JSON of each capsule (saved failing run), by file name.
    pub capsules: BTreeMap<String, Value>,
    /// The planted-bug results from `zoo.json`, if that file exists.
    pub zoo: Option<Value>,
    /// The prefix of the command that replays a saved failing run. The page appends the file name.
    pub replay: String,
}

/// Recordings of a campaign's saved failing runs, embedded in the campaign page so that each failure
/// can link to the run viewer.
#[derive(Clone, Debug, Default)]
pub struct EmbeddedRuns(BTreeMap<String, [String; 3]>);

impl EmbeddedRuns {
    /// Embeds the recorded run of a capsule (saved failing run), keyed by the capsule's file name.
    pub fn add(&mut self, capsule_name: &str, run: &RunView<'_>) {
        self.0.insert(capsule_name.to_owned(), page_parts(run));
    }
}

/// Renders the HTML page of a campaign, without embedded runs.
#[must_use]
pub fn campaign_page(files: &CampaignFiles) -> String {
    campaign_page_with_runs(files, &EmbeddedRuns::default())
}

/// Renders the HTML page of a campaign. Each failure links to its recording in `runs`.
#[must_use]
pub fn campaign_page_with_runs(files: &CampaignFiles, runs: &EmbeddedRuns) -> String {
    let fault_kinds_by_capsule: BTreeMap<&String, BTreeSet<&str>> =
        files.capsules.iter().map(|(name, capsule_json)| (name, fault_kinds(capsule_json))).collect();
    let mut summary = files.summary.clone();
    if let Some(scenarios) = summary.as_mut().and_then(|summary| summary["scenarios"].as_array_mut()) {
        scenarios
            .iter_mut()
            .filter_map(Value::as_object_mut)
            .for_each(|scenario| _ = scenario.remove("text"));
    }
    for group in summary.iter_mut().filter_map(|summary| summary.get_mut("kinds")?.as_array_mut()).flatten() {
        let property = group["property"].as_str().and_then(|name| name.parse().ok());
        let details: Vec<String> = serde_json::from_value(group["facts"].clone()).unwrap_or_default();
        // Most failures are named after their property, whose label also has the paper's section.
        let name =
            property.map(|property| (failure_name(property, &details), short_property_heading(property)));
        if let Some((name, _)) = name.filter(|(name, property_name)| name != property_name) {
            group["heading"] = name.into();
        }
    }
    let property_labels = BTreeMap::from(
        Property::ALL.map(|property| (property.name(), (property_heading(property), property.class_label()))),
    );
    let page_json = json!({
        "summary": summary,
        "components": Vec::from_iter(components_of(files).iter().map(component_json)),
        "capsules": fault_kinds_by_capsule,
        "zoo": files.zoo,
        "replay": files.replay,
        "about": descriptions_by_name(),
        "labels": property_labels,
        "runs": runs.0,
        // Embed the run viewer's HTML only once; the page fills in the placeholders for each run.
        "viewer": (!runs.0.is_empty()).then(|| render_page(["@@PART@@"; 3])),
        "columns": [],
    });
    let compressed_data = gzip_base64(&[page_json.to_string().as_bytes(), b"\n"]);
    let (escaped_title, summary_text) = (escape_xml(&page_title(files)), escape_xml(&files.words));
    let replacements = [
        ("@@TITLE@@", escaped_title.as_str()),
        ("@@STYLE@@", STYLESHEET),
        ("@@NAME@@", &escaped_title),
        ("@@TEXT@@", &summary_text),
        ("@@DATA@@", &compressed_data),
        ("@@SCRIPT@@", PAGE_SCRIPT),
    ];
    fill_template(include_str!("../../page/campaign.html"), &replacements)
}

/// A damaged component is left out, like any other field that the page cannot show. The result line still has it.
fn components_of(files: &CampaignFiles) -> Vec<ComponentResults> {
    files.summary.iter().filter_map(|summary| read_components(summary).ok()).flatten().collect()
}

fn component_json(results: &ComponentResults) -> Value {
    let scenario_json = |ScenarioResults { scenario, runs }: &ScenarioResults| {
        let standing = status_name(scenario_status(*runs));
        json!({ "shown": scenario.name(), "standing": standing, "runs": runs.finished(), "failed": runs.failed })
    };
    json!({
        "noun": results.kind().noun,
        "firstSeed": results.first_seed.to_string(),
        "scenarios": Vec::from_iter(results.scenarios.iter().map(scenario_json)),
        "failures": distinct_failures(results, false),
    })
}

/// Returns the page title: the scenarios, the number of runs and, if known, the system and the
/// planted bug. A directory without `summary.json` gets the title "planted bugs in NAME".
fn page_title(files: &CampaignFiles) -> String {
    let Some(summary) = &files.summary else { return format!("planted bugs in {}", files.name) };
    let scenarios = summary["scenarios"].as_array().map_or(&[][..], Vec::as_slice);
    let components = components_of(files);
    let mut names = Vec::from_iter(components.iter().map(|results| results.details.label()));
    let failed =
        scenarios.iter().find(|scenario| matches!(scenario["standing"].as_str(), Some("violated" | "unmet")));
    names.extend(
        failed.or(scenarios.first()).and_then(|scenario| Some(scenario["shown"].as_str()?.to_owned())),
    );
    let mut title = if names.is_empty() { files.name.clone() } else { names.join(", ") };
    if scenarios.len() > 1 {
        title += &format!(" and {}", pluralize(scenarios.len() as u64 - 1, "other scenario"));
    }
    let component_runs = components.iter().map(|results| results.total_runs().finished());
    let runs = component_runs.fold(summary["total"]["runs"].as_u64().unwrap_or(0), u64::saturating_add);
    title += &format!(": {}", pluralize(runs, "run"));
    for (option_name, preposition) in [("system", "of"), ("bug", "with bug")] {
        if let Some(value) = summary["asked"][option_name].as_str() {
            title += &format!(" {preposition} {value}");
        }
    }
    title
}

/// Returns the description of every property, coverage marker and measurement, keyed by name.
fn descriptions_by_name() -> BTreeMap<&'static str, &'static str> {
    let property_descriptions =
        Property::ALL.into_iter().map(|property| (property.name(), property.description()));
    let measure_descriptions = MeasureName::all().map(|measure| (measure.name(), measure.description()));
    property_descriptions.chain(all_markers()).chain(measure_descriptions).collect()
}

/// Returns the kinds of faults that a capsule (saved failing run) injects: the scripted actions in
/// its timeline, and the random actions that have a nonzero weight.
fn fault_kinds(capsule_json: &Value) -> BTreeSet<&str> {
    let timeline_actions = capsule_json["timeline"].as_array().into_iter().flatten();
    let random_fault_rules = capsule_json["chaos"].as_array().into_iter().flatten();
    let weighted_actions = random_fault_rules.flat_map(|rule| rule["pick"].as_array().into_iter().flatten());
    let random_actions =
        weighted_actions.filter(|weighted_action| weighted_action["weight"].as_f64() != Some(0.0));
    timeline_actions.chain(random_actions).filter_map(|action| action_name(&action["do"])).collect()
}

/// Returns the name of an action, which in JSON is either a string or an object with one key.
fn action_name(action: &Value) -> Option<&str> {
    action.as_str().or_else(|| action.as_object()?.keys().next().map(String::as_str))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_kinds_list_scripted_faults_and_enabled_random_faults() {
        let capsule_json = json!({
            "timeline": [{ "at": "1s", "do": { "crash": { "node": "n1" } } }, { "at": "2s", "do": "heal" }, { "at": "3s" }],
            "chaos": [{ "pick": [{ "weight": 0, "do": { "wipe": {} } }, { "weight": 2, "do": { "pause": {} } }] }],
        });
        assert_eq!(fault_kinds(&capsule_json), BTreeSet::from(["crash", "heal", "pause"]));
        assert_eq!(fault_kinds(&json!({})), BTreeSet::new());
    }

    #[test]
    fn every_property_coverage_marker_and_metric_has_a_description() {
        let descriptions = descriptions_by_name();
        assert_eq!(
            descriptions.len(),
            Property::ALL.len() + all_markers().count() + MeasureName::all().count(),
            "a name means two things"
        );
        assert!(descriptions.values().all(|description| description.len() > 10), "{descriptions:?}");
    }

    #[test]
    fn page_title_shows_scenarios_run_count_system_and_bug() {
        let options_json = json!({ "system": null, "bug": "forgets-vote" });
        let mut summary =
            json!({ "asked": options_json, "scenarios": [{ "shown": "small" }], "total": { "runs": 1200 } });
        let title_of = |summary: &Value| {
            page_title(&CampaignFiles {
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
            page_title(&CampaignFiles { name: "reports".to_owned(), ..CampaignFiles::default() }),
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
