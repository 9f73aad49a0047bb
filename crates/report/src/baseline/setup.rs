//! Tells whether a scenario still puts the same load and faults on the system as when it was recorded.
//!
//! The system's own settings are no part of that: its options, its timeouts, and what the project assumes about its
//! transport and its disk. A change of those is what a comparison judges.

use crate::baseline::{BASELINE_SEEDS, RecordedScenario, is_suite_scenario};
use crate::encoding::checksum::checksum;
use crate::subject::Subject;
use serde_json::{Value, json};
use whitewater_scenario::duration::{self, DisplayDuration};
use whitewater_scenario::plan::{CrashMode, SystemConfig, Timing};
use whitewater_scenario::scenario::Scenario;

/// The fields of a scenario that do not affect what a run measures.
const DESCRIPTIVE_FIELDS: [&str; 10] = [
    "$schema",
    "about",
    "name",
    "seed",
    "measure",
    "expect",
    "min_runs",
    "variants",
    "waivers",
    "known_failures",
];

impl RecordedScenario {
    pub(super) fn has_setup_of(&self, subject: &Subject) -> bool {
        if let Some(setup) = &self.setup {
            return *setup == setup_checksum(subject);
        }
        // The suite's scenarios are as in the only release that stored no `setup`, so only `--set` can change them.
        is_suite_scenario(subject) && subject.asked.settings.is_empty()
            || self.possible_texts(subject).iter().any(|json| json_checksum(json) == self.checksum)
    }

    /// Returns true if the values were measured on a scaled clock, which the scenario no longer has.
    pub(super) fn had_scaled_clock(&self, subject: &Subject) -> bool {
        self.setup.is_none() && subject.scenario.plan(1).timing.real_time == Some(true)
    }

    /// Without a `setup`, only the checksum of the text is known. These are the texts from before the usual edits.
    fn possible_texts(&self, subject: &Subject) -> Vec<Value> {
        let mut current: Value = parse(subject.scenario.text());
        remove_field(&mut current, "real_time");
        let undo_steps: [&dyn Fn(&mut Value); 3] = [
            &|json| remove_field(json, "settle_within"),
            &|json| self.restore_options(json),
            &shorten_durations,
        ];
        let mut texts = vec![current];
        for undo in undo_steps {
            for mut text in texts.clone() {
                undo(&mut text);
                texts.push(text);
            }
        }
        texts
    }

    fn restore_options(&self, json: &mut Value) {
        let systems = json.get_mut("system").and_then(Value::as_object_mut);
        let options = systems.and_then(|systems| systems.values_mut().next()?.as_object_mut());
        let Some(options) = options else { return };
        let recorded = Vec::from_iter(self.options.split(' ').filter_map(|word| word.split_once('=')));
        options.retain(|name, _| recorded.iter().any(|(recorded_name, _)| recorded_name == name));
        for (name, value) in recorded {
            // A range does not show how it was written, and a number may have been `true`.
            if let Ok(value) = value.parse::<u64>()
                && options.get(name).is_none_or(|current| *current != json!(value != 0))
            {
                options.insert(name.to_owned(), value.into());
            }
        }
    }
}

/// The checksum of the plans of the recorded seeds, which no spelling affects.
pub(super) fn setup_checksum(subject: &Subject) -> String {
    // The suite lengthens its runs for a Raft whose timeouts have grown.
    let ignores_length = is_suite_scenario(subject)
        && !subject.asked.settings.iter().any(|setting| setting.starts_with("run_for"));
    let setup_text = |seed| {
        let mut plan = subject.scenario.plan(seed).without_expectations();
        plan.name.clear();
        plan.system = SystemConfig { name: String::new(), options: [].into(), bug: None };
        let real_time = plan.timing.real_time.filter(|is_real_time| !is_real_time);
        plan.timing = Timing { real_time, ..Timing::DEFAULT };
        plan.network = plan.network.in_order();
        if plan.disk.crash_leaves == CrashMode::Any {
            plan.disk.crash_leaves = CrashMode::Some;
        }
        plan.settle_within = None;
        plan.settles = true;
        if ignores_length {
            plan.run_for = 0;
        }
        plan.measures.clear();
        for entry in &mut plan.timeline {
            entry.note = None;
        }
        plan.disk.partial_writes = false;
        without_names(&Scenario::format_plan(&plan, None, ""))
    };
    checksum(&(1..=BASELINE_SEEDS).map(setup_text).collect())
}

/// An expectation may need an entry or its node to have a name. A trigger or an action that uses one still has it.
fn without_names(text: &str) -> String {
    let mut json = parse(text);
    for entry in json.get_mut("timeline").and_then(Value::as_array_mut).into_iter().flatten() {
        remove_field(entry, "id");
        // An object also selects nodes.
        if entry["as"].is_string() {
            remove_field(entry, "as");
        }
    }
    json.to_string()
}

/// The checksum of a scenario's text, which has no comments.
pub(super) fn text_checksum(text: &str) -> String {
    json_checksum(&parse(text))
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).expect("a scenario's text is plain JSON")
}

fn json_checksum(json: &Value) -> String {
    let mut json = json.clone();
    for name in DESCRIPTIVE_FIELDS {
        remove_field(&mut json, name);
    }
    for entry in json.get_mut("timeline").and_then(Value::as_array_mut).into_iter().flatten() {
        remove_field(entry, "note");
    }
    // The checksum of a document tells only whole numbers apart.
    change_scalars(&mut json, &|value| Some(value.as_f64()?.to_string()));
    checksum(&json)
}

fn remove_field(json: &mut Value, name: &str) {
    if let Some(fields) = json.as_object_mut() {
        fields.remove(name);
    }
}

fn shorten_durations(json: &mut Value) {
    change_scalars(json, &|value| Some(DisplayDuration(duration::parse(value.as_str()?).ok()?).to_string()));
}

/// Replaces each scalar for which `change` returns a text.
fn change_scalars(json: &mut Value, change: &dyn Fn(&Value) -> Option<String>) {
    match json {
        Value::Array(items) => {
            for item in items {
                change_scalars(item, change);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                change_scalars(field, change);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            if let Some(text) = change(json) {
                *json = text.into();
            }
        }
    }
}
