//! The HTML report of a campaign: failure groups, faults and properties, coverage markers,
//! measurements, and the detection results for planted bugs.
//!
//! The page's script only draws. Every verdict, number and command comes from here, and from the code that writes the
//! terminal's.

mod failures;
mod scenarios;

use crate::html::template::{fill_template, gzip_base64};
use crate::html::{RunView, page_parts, render_page};
use crate::outcome::test_report::TestReport;
use crate::sections::scenario_line::has_failed;
use crate::text::format::{escape_xml, pluralize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::markers::all_markers;

const PAGE_SCRIPT: &str =
    concat!(include_str!("../../../page/run/data.js"), include_str!("../../../page/campaign.js"));
const STYLESHEET: &str =
    concat!(include_str!("../../../page/base.css"), include_str!("../../../page/campaign.css"));

/// A campaign's `summary.json`.
#[derive(Clone, Debug)]
pub struct StoredReport {
    /// The results, with commands for the capsules where they are now.
    pub report: TestReport,
    /// The document that they were restored from.
    pub document: Value,
}

impl StoredReport {
    /// The paths of the capsules of all failures.
    #[must_use]
    pub fn capsule_paths(&self) -> BTreeSet<String> {
        self.report.failure_sections(true).into_iter().filter_map(|section| section.capsule).collect()
    }

    /// The result as the campaign reported it, which a later release must not judge anew.
    fn result(&self) -> Value {
        let restored = json!(self.report.conclusion());
        // The oldest documents have no result.
        let mut result =
            self.document.get("result").filter(|result| result.is_object()).unwrap_or(&restored).clone();
        // Commit 8aa84867 and the releases before it stored no items.
        if result["items"].is_null() && result["status"] == restored["status"] {
            result["items"] = restored["items"].clone();
        }
        // A document has no command that names a capsule, because its folder may move.
        let mut commands = BTreeMap::new();
        for item in self.report.items() {
            if let Some(command) = item.problems.into_iter().find_map(|problem| problem.replay_command) {
                commands.insert(item.name, command);
            }
        }
        let items = result.get_mut("items").and_then(Value::as_array_mut).into_iter().flatten();
        for item in items.filter_map(Value::as_object_mut) {
            if let Some(command) = item.get("name").and_then(|name| commands.get(name.as_str()?)) {
                item.entry("command").or_insert(command.as_str().into());
            }
        }
        result
    }

    /// The scenarios, the number of runs and, if known, the system and the planted bug.
    fn title(&self, folder_name: &str) -> String {
        let results = self.report.record.results();
        let components = &self.report.components;
        let mut names = Vec::from_iter(components.iter().map(|results| results.details.label()));
        let failed = results.iter().find(|(subject, summary)| has_failed(subject, summary));
        names.extend(failed.or(results.first()).map(|(subject, _)| subject.name.clone()));
        let mut title = if names.is_empty() { folder_name.to_owned() } else { names.join(", ") };
        if results.len() > 1 {
            title += &format!(" and {}", pluralize(results.len() as u64 - 1, "other scenario"));
        }
        let component_runs = components.iter().map(|results| results.total_runs().finished());
        let runs = results.iter().map(|(_, summary)| summary.totals.runs).chain(component_runs);
        title += &format!(": {}", pluralize(runs.fold(0, u64::saturating_add), "run"));
        for (option_name, preposition) in [("system", "of"), ("bug", "with bug")] {
            if let Some(value) = self.document["asked"][option_name].as_str() {
                title += &format!(" {preposition} {value}");
            }
        }
        title
    }

    fn page_json(&self) -> Value {
        json!({
            "result": self.result(),
            "groups": failures::group_rows(&self.report),
            "failures": failures::other_failures(&self.report),
            "scenarios": scenarios::scenario_rows(&self.report),
            "distributions": scenarios::distributions(&self.report),
            "total": (!self.report.record.subjects.is_empty()).then(|| &self.document["total"]),
        })
    }
}

/// The contents of a campaign's output directory.
#[derive(Clone, Debug, Default)]
pub struct CampaignFiles {
    /// The name of the directory.
    pub name: String,
    /// The content of `summary.json`, if there is one.
    pub summary: Option<StoredReport>,
    /// The text of `summary.md`, the campaign's summary in Markdown.
    pub words: String,
    /// The JSON of each capsule (saved failing run), by its path in the report.
    pub capsules: BTreeMap<String, Value>,
    /// The planted-bug results from `zoo.json`, if that file exists.
    pub zoo: Option<Value>,
}

/// Recordings of a campaign's saved failing runs, embedded in the campaign page so that each failure
/// can link to the run viewer.
#[derive(Clone, Debug, Default)]
pub struct EmbeddedRuns(BTreeMap<String, [String; 3]>);

impl EmbeddedRuns {
    /// Embeds the recorded run of a capsule (saved failing run), keyed by the capsule's path in the report.
    pub fn add(&mut self, capsule_path: &str, run: &RunView<'_>) {
        self.0.insert(capsule_path.to_owned(), page_parts(run));
    }
}

/// Renders the HTML page of a campaign. Each failure links to its recording in `runs`.
#[must_use]
pub fn campaign_page(files: &CampaignFiles, runs: &EmbeddedRuns) -> String {
    let fault_kinds_by_capsule: BTreeMap<&String, BTreeSet<&str>> =
        files.capsules.iter().map(|(path, capsule_json)| (path, fault_kinds(capsule_json))).collect();
    let page_json = json!({
        "campaign": files.summary.as_ref().map(StoredReport::page_json),
        "capsules": fault_kinds_by_capsule,
        "zoo": files.zoo,
        "about": BTreeMap::from_iter(all_markers()),
        "runs": runs.0,
        // Embed the run viewer's HTML only once; the page fills in the placeholders for each run.
        "viewer": (!runs.0.is_empty()).then(|| render_page(["@@PART@@"; 3])),
        "columns": [],
    });
    let compressed_data = gzip_base64(&[page_json.to_string().as_bytes(), b"\n"]);
    let title = match &files.summary {
        Some(summary) => summary.title(&files.name),
        None => format!("planted bugs in {}", files.name),
    };
    let escaped_title = escape_xml(&title);
    let replacements = [
        ("@@TITLE@@", escaped_title.as_str()),
        ("@@STYLE@@", STYLESHEET),
        ("@@NAME@@", &escaped_title),
        ("@@TEXT@@", &escape_xml(&files.words)),
        ("@@DATA@@", &compressed_data),
        ("@@SCRIPT@@", PAGE_SCRIPT),
    ];
    fill_template(include_str!("../../../page/campaign.html"), &replacements)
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
    use whitewater_check::property::Property;
    use whitewater_scenario::measure::Measure;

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
        let properties = Property::ALL.into_iter().map(|property| (property.name(), property.description()));
        let measures = Measure::ALL.into_iter().map(|measure| (measure.name(), measure.description()));
        let descriptions = BTreeMap::from_iter(properties.chain(all_markers()).chain(measures));
        assert_eq!(
            descriptions.len(),
            Property::ALL.len() + all_markers().count() + Measure::ALL.into_iter().count(),
            "a name means two things"
        );
        assert!(descriptions.values().all(|description| description.len() > 10), "{descriptions:?}");
    }

    #[test]
    fn page_without_a_summary_is_titled_after_its_folder_and_escapes_html() {
        let files = CampaignFiles {
            name: "</title><img>".to_owned(),
            words: "</script><img src=x>@@DATA@@".to_owned(),
            ..CampaignFiles::default()
        };
        let page = campaign_page(&files, &EmbeddedRuns::default());
        assert!(page.contains("<h1>planted bugs in &lt;/title&gt;") && !page.contains("<img"), "{page}");
        assert_eq!(page.matches("</script>").count(), 2);
    }
}
