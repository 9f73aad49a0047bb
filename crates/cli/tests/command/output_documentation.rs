//! Checks that the manual documents every field and enumerated value of the JSON output.

use crate::common::{CHAOS_JSON, FAULT_FREE_JSON, SCENARIOS_DIR, path_str, temp_dir_with, whitewater};
use crate::exit_codes::run_stub;
use crate::replay::figure_8_failure;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use whitewater_check::markers::Marker;
use whitewater_cli::exit::Exit;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::Measure;
use whitewater_sim::run::Settings;

/// The identifiers that appear between backticks in a page of the manual.
fn documented_names(page: &str) -> BTreeSet<String> {
    let path = format!("{}/../whitewater/docs/reference/{page}", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(path).expect("it is part of the repository");
    let text = text.replace("```", "");
    let code_spans = text.split('`').skip(1).step_by(2);
    let words = code_spans.flat_map(|word| word.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    words.map(str::to_owned).collect()
}

/// Adds every JSON field name in `value` to `names`. Skips the objects "drawn" (randomized scenario
/// settings) and "markers" (coverage counters), whose keys are data, not field names.
fn collect_fields(value: &Value, names: &mut BTreeSet<String>) {
    match value {
        Value::Object(object) => object.iter().for_each(|(name, value)| {
            names.insert(name.clone());
            if name != "drawn" && name != "markers" {
                collect_fields(value, names);
            }
        }),
        Value::Array(values) => values.iter().for_each(|value| collect_fields(value, names)),
        Value::String(_) | Value::Number(_) | Value::Bool(_) | Value::Null => {}
    }
}

/// The field names used in the given JSON or NDJSON texts.
fn field_names(texts: &[String]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for text in texts {
        for value in serde_json::Deserializer::from_str(text).into_iter::<Value>() {
            collect_fields(&value.expect("it is JSON"), &mut names);
        }
    }
    names
}

/// Sample JSON output of each command, in each of its formats.
fn sample_outputs() -> Vec<String> {
    let fixed_seed_json = FAULT_FREE_JSON.replace("\"nodes\"", r#""seed": 8, "seeds": "fixed", "nodes""#);
    let folder = temp_dir_with(
        "artefacts",
        &[
            ("calm.json", FAULT_FREE_JSON),
            ("story.json", &fixed_seed_json),
            ("bad.json", "{"),
            ("stormy.json", CHAOS_JSON),
        ],
    );
    let (fault_free_file, faulty_file) = (folder.join("calm.json"), folder.join("stormy.json"));
    let figure_8 = format!("{SCENARIOS_DIR}/paper/figure-8.json");
    let bug_args = ["--bug", "commits-older-term", "--format", "json"];
    let stdout = |args: &[&str]| String::from_utf8(whitewater(args).stdout).expect("it is text");
    let mut samples = vec![
        stdout(&[&["run", &figure_8][..], &bug_args].concat()),
        stdout(&[&["run", path_str(&faulty_file), "--seeds", "1..20"][..], &bug_args].concat()),
        stdout(&["run", path_str(&fault_free_file), "--trace", "short", "--format", "ndjson"]),
        stdout(&["check", path_str(&folder), "--format", "json"]),
        stdout(&["check", path_str(&folder), "--format", "ndjson"]),
    ];
    for (bug, expected_exit) in [("disappoints", Exit::Unmet), ("wavers", Exit::Nondeterministic)] {
        let (actual_exit, text) =
            run_stub(&format!("sample-{bug}"), &["--bug", bug, "--twice", "--format", "json"]);
        assert_eq!(actual_exit, expected_exit);
        samples.push(text);
    }
    for topic in ["systems", "properties", "faults", "bugs", "markers", "measures"] {
        samples.push(stdout(&["list", topic, "--format", "json"]));
    }
    samples.push(stdout(&["list", "scenarios", path_str(&fault_free_file), "--format", "ndjson"]));
    let capsule_file =
        figure_8_failure(Settings::default()).write("artefacts-capsule", |capsule| capsule.digest ^= 1);
    samples.push(stdout(&["replay", path_str(&capsule_file), "--format", "json"]));
    samples.push(stdout(&[&["why", &figure_8][..], &bug_args].concat()));
    for option in ["--events", "--history"] {
        let file = folder.join("export.ndjson");
        whitewater(&["run", path_str(&faulty_file), "--seed", "3", option, path_str(&file)]);
        samples.push(fs::read_to_string(&file).expect("it was written"));
    }
    let (report_dir, default_scenario) =
        (folder.join("reports"), format!("{SCENARIOS_DIR}/campaign/default.json"));
    let fuzz_args =
        ["fuzz", &default_scenario, "--seeds", "20", "--shard", "1/2", "--report-dir", path_str(&report_dir)];
    for _ in 0..2 {
        samples.push(stdout(&[&fuzz_args, &bug_args[..]].concat()));
    }
    samples
}

#[test]
fn every_json_output_field_is_documented() {
    let names_in_formats_page = documented_names("formats.md");
    let names = field_names(&sample_outputs());
    assert!(names.len() > 120, "only {} fields were seen", names.len());
    for required_field in [
        "nondeterminism",
        "facts",
        "measures",
        "prev_log_index",
        "remarks",
        "example",
        "first_unmet",
        "read_at",
        "fate",
        "trail",
        "buckets",
    ] {
        assert!(names.contains(required_field), "no sample has `{required_field}`");
    }
    let undocumented_names: Vec<&String> = names.difference(&names_in_formats_page).collect();
    assert!(
        undocumented_names.is_empty(),
        "docs/reference/formats.md does not describe {undocumented_names:?}"
    );
}

#[test]
fn every_coverage_marker_fault_family_and_metric_is_documented() {
    let names_in_properties_page = documented_names("properties.md");
    for marker in Marker::ALL.map(Marker::name) {
        assert!(
            names_in_properties_page.contains(marker),
            "docs/reference/properties.md does not describe {marker}"
        );
    }
    let names_in_formats_page = documented_names("formats.md");
    let names = Family::ALL.into_iter().map(Family::name).chain(Measure::ALL.map(Measure::name));
    let undocumented_names: Vec<&str> = names.filter(|name| !names_in_formats_page.contains(*name)).collect();
    assert!(
        undocumented_names.is_empty(),
        "docs/reference/formats.md does not describe {undocumented_names:?}"
    );
}
