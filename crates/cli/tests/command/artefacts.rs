//! The manual documents every field and enumerated value of the output.

use crate::common::{CALM_JSON, SCENARIOS, STORMY_JSON, path_str, temp_dir_with, whitewater};
use crate::exit_codes::run_stub;
use crate::replay::figure_8_capsule;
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
    let quoted = text.split('`').skip(1).step_by(2);
    let words = quoted.flat_map(|word| word.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    words.map(str::to_owned).collect()
}

/// Collects all field names, except map keys that are data: scenario paths and markers.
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
    let scripted = CALM_JSON.replace("\"nodes\"", r#""seed": 8, "seeds": "fixed", "nodes""#);
    let folder = temp_dir_with(
        "artefacts",
        &[
            ("calm.json", CALM_JSON),
            ("story.json", &scripted),
            ("bad.json", "{"),
            ("stormy.json", STORMY_JSON),
        ],
    );
    let (calm, stormy) = (folder.join("calm.json"), folder.join("stormy.json"));
    let figure_8 = format!("{SCENARIOS}/paper/figure-8.json");
    let bug = ["--bug", "commits-older-term", "--format", "json"];
    let stdout = |args: &[&str]| String::from_utf8(whitewater(args).stdout).expect("it is text");
    let mut samples = vec![
        stdout(&[&["run", &figure_8][..], &bug].concat()),
        stdout(&[&["run", path_str(&stormy), "--seeds", "1..20"][..], &bug].concat()),
        stdout(&["run", path_str(&calm), "--trace", "short", "--format", "ndjson"]),
        stdout(&["check", path_str(&folder), "--format", "json"]),
        stdout(&["check", path_str(&folder), "--format", "ndjson"]),
    ];
    for (bug, exit) in [("disappoints", Exit::Unmet), ("wavers", Exit::Nondeterministic)] {
        let (actual_exit, text) =
            run_stub(&format!("sample-{bug}"), &["--bug", bug, "--twice", "--format", "json"]);
        assert_eq!(actual_exit, exit);
        samples.push(text);
    }
    for topic in ["systems", "properties", "faults", "bugs", "markers", "measures"] {
        samples.push(stdout(&["list", topic, "--format", "json"]));
    }
    samples.push(stdout(&["list", "scenarios", path_str(&calm), "--format", "ndjson"]));
    let capsule =
        figure_8_capsule(Settings::default()).write("artefacts-capsule", |capsule| capsule.digest ^= 1);
    samples.push(stdout(&["replay", path_str(&capsule), "--format", "json"]));
    samples.push(stdout(&[&["why", &figure_8][..], &bug].concat()));
    for option in ["--events", "--history"] {
        let file = folder.join("export.ndjson");
        whitewater(&["run", path_str(&stormy), "--seed", "3", option, path_str(&file)]);
        samples.push(fs::read_to_string(&file).expect("it was written"));
    }
    let (reports, default) = (folder.join("reports"), format!("{SCENARIOS}/campaign/default.json"));
    let fuzz = ["fuzz", &default, "--seeds", "20", "--shard", "1/2", "--report-dir", path_str(&reports)];
    for _ in 0..2 {
        samples.push(stdout(&[&fuzz, &bug[..]].concat()));
    }
    samples
}

#[test]
fn every_json_output_field_is_documented() {
    let documented = documented_names("formats.md");
    let names = field_names(&sample_outputs());
    assert!(names.len() > 120, "only {} fields were seen", names.len());
    for required in [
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
        assert!(names.contains(required), "no sample has `{required}`");
    }
    let missing: Vec<&String> = names.difference(&documented).collect();
    assert!(missing.is_empty(), "docs/reference/formats.md does not describe {missing:?}");
}

#[test]
fn every_marker_fault_family_and_measure_is_documented() {
    let markers = documented_names("properties.md");
    for marker in Marker::ALL.map(Marker::name) {
        assert!(markers.contains(marker), "docs/reference/properties.md does not describe {marker}");
    }
    let documented = documented_names("formats.md");
    let names = Family::ALL.into_iter().map(Family::name).chain(Measure::ALL.map(Measure::name));
    let missing: Vec<&str> = names.filter(|name| !documented.contains(*name)).collect();
    assert!(missing.is_empty(), "docs/reference/formats.md does not describe {missing:?}");
}
