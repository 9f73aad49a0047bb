//! Tests of recording a baseline, and of comparing `test` with it.

use crate::common::{temp_dir_with, unwrapped};
use crate::measures::run_in;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

const FILE: &str = "whitewater-baseline.json";
const TEST: &str = "test -k baseline-calm-three -k mine";
const CALM: &str = "suite/baseline-calm-three";
const MINE: &str = r#"{ version: 1, name: "mine", nodes: 3, run_for: "2s", clients: [{ count: 1, every: "100ms" }],
    network: { loss: 0.01 }, timeline: [{ at: "1s", do: { kill: { node: "leader" } } }], measure: ["failover_time", "throughput"] }"#;

/// A project with a baseline of two scenarios.
fn recorded_project(name: &str) -> PathBuf {
    let folder = temp_dir_with(
        name,
        &[
            ("whitewater.toml", "system = 'whitewater'\n"),
            ("other.toml", "system = 'noraft'\n"),
            ("scenarios/mine.json", MINE),
        ],
    );
    expect(0, &folder, &format!("{TEST} --record-baseline"));
    folder
}

#[track_caller]
fn expect(expected_code: i32, folder: &Path, line: &str) -> String {
    let (code, text, errors) = run_in(folder, line);
    assert_eq!(code, expected_code, "{line}\n{text}{errors}");
    text + &errors
}

/// The exit code and `result.baseline`.
fn compare(folder: &Path, options: &str) -> (i32, Value) {
    let (code, json, errors) = run_in(folder, &format!("{TEST} --format json {options}"));
    (code, serde_json::from_str::<Value>(&json).expect(&errors)["result"]["baseline"].take())
}

fn read(folder: &Path) -> String {
    fs::read_to_string(folder.join(FILE)).unwrap()
}

/// Pretends that every seed had this value.
fn set_recorded(folder: &Path, scenario: &str, key: &str, value: &str) {
    let mut file: Value = serde_json::from_str(&read(folder)).unwrap();
    let line = &mut file["systems"]["whitewater"]["scenarios"][scenario]["measures"][key];
    assert!(line.is_string(), "{key} was not recorded");
    *line = [value; 20].join(" ").into();
    fs::write(folder.join(FILE), file.to_string()).unwrap();
}

fn reasons(comparison: &Value) -> Vec<String> {
    let gaps = comparison["not_compared"].as_array().unwrap().iter();
    gaps.map(|gap| format!("{}: {}", gap["scenario"].as_str().unwrap(), gap["reason"].as_str().unwrap()))
        .collect()
}

#[test]
fn unchanged_system_passes_with_any_seeds_and_records_the_same_file() {
    let folder = recorded_project("baseline-unchanged");
    for first_seed in [1, 100, 200, 300] {
        let expected = json!({ "compared": ["mine", CALM], "worse": [], "better": [], "not_compared": [] });
        assert_eq!(compare(&folder, &format!("--first-seed {first_seed}")), (0, expected));
    }
    let recorded = read(&folder);
    expect(0, &folder, &format!("{TEST} --record-baseline -j 1 --budget 1000"));
    assert_eq!(read(&folder), recorded);
}

#[test]
fn every_kind_of_worse_measure_fails_with_a_command_that_explains_it() {
    for (scenario, key, value) in [
        ("mine", "failover_time_max", "50ms"),
        ("mine", "failover_time_p50", "50ms"),
        ("mine", "throughput", "100/s"),
        (CALM, "commit_latency_p90", "5ms"),
        (CALM, "commit_latency_p50", "5ms"),
        (CALM, "messages_per_request", "1.5"),
        (CALM, "terms", "0"),
    ] {
        let folder = recorded_project("baseline-worse");
        set_recorded(&folder, scenario, key, value);
        let (code, comparison) = compare(&folder, "");
        let [worse] = &comparison["worse"].as_array().unwrap()[..] else { panic!("{comparison}") };
        assert_eq!((code, &worse["scenario"], &worse["measure"]), (3, &json!(scenario), &json!(key)));
        let explanation = expect(3, &folder, worse["why"].as_str().unwrap());
        assert!(explanation.contains("Steps of the original run"), "{explanation}");
        let text = expect(3, &folder, TEST);
        assert!(
            text.contains(&format!("was {value}, now ")) && text.contains(worse["why"].as_str().unwrap()),
            "{text}"
        );
        let title = format!("{scenario} is worse than the baseline");
        for report in ["junit.xml", "summary.md"] {
            assert!(
                fs::read_to_string(folder.join("reports/latest").join(report)).unwrap().contains(&title),
                "{report}"
            );
        }
    }
}

#[test]
fn throughput_that_may_differ_only_by_its_rounding_is_no_regression() {
    let scenario = r#"{ version: 1, name: "mine", nodes: 3, run_for: "8s", clients: [{ count: 1, every: "400ms" }], measure: ["throughput"] }"#;
    let folder =
        temp_dir_with("baseline-thresholds", &[("whitewater.toml", ""), ("scenarios/mine.json", scenario)]);
    expect(0, &folder, &format!("{TEST} --record-baseline"));
    let recorded: Value = serde_json::from_str(&read(&folder)).unwrap();
    let throughput =
        recorded["systems"]["whitewater"]["scenarios"]["mine"]["measures"]["throughput"].as_str().unwrap();
    assert_eq!(throughput.split(' ').nth(10), Some("2/s"));
    for (value, expected_code) in [("3/s", 0), ("5/s", 3)] {
        set_recorded(&folder, "mine", "throughput", value);
        assert_eq!(compare(&folder, "").0, expected_code, "{value}");
    }
}

#[test]
fn improvement_passes_with_a_note() {
    let folder = recorded_project("baseline-better");
    set_recorded(&folder, "mine", "failover_time_max", "5s");
    set_recorded(&folder, "mine", "throughput", "1/s");
    let (code, comparison) = compare(&folder, "");
    assert_eq!((code, comparison["better"].as_array().unwrap().len()), (0, 2), "{comparison}");
    assert!(unwrapped(&expect(0, &folder, TEST)).contains("run `whitewater test --record-baseline`"));
}

#[test]
fn faster_elections_make_no_measure_worse() {
    let folder = temp_dir_with("baseline-faster", &[("whitewater.toml", "system = 'whitewater'\n")]);
    let test = "test -k baseline-failover -k baseline-reads-election";
    let faster = format!("{test} --set election_timeout=75ms-150ms --set heartbeat=25ms");
    let [slow, mut fast] = [test, &faster].map(|line| {
        expect(0, &folder, &format!("{line} --record-baseline"));
        serde_json::from_str::<Value>(&read(&folder)).unwrap()
    });
    // As if the timeouts were constants of the system, which change no checksum.
    for (name, scenario) in fast["systems"]["whitewater"]["scenarios"].as_object_mut().unwrap() {
        scenario["measures"] = slow["systems"]["whitewater"]["scenarios"][name]["measures"].clone();
    }
    fs::write(folder.join(FILE), fast.to_string()).unwrap();
    assert!(expect(0, &folder, &faster).contains("better than the baseline"));
}

#[test]
fn recording_that_would_be_of_no_use_says_so_before_it_runs() {
    let folder = temp_dir_with("baseline-useless", &[("whitewater.toml", "system = 'whitewater'\n")]);
    let error = expect(2, &folder, "test -k snapshots --record-baseline");
    assert!(error.contains("needs a scenario with measures") && !error.contains("PASSED"), "{error}");
    for (budget, is_too_small) in [(1_000, true), (10_000_000, false)] {
        let text =
            expect(0, &folder, &format!("test -k baseline-calm-three --record-baseline --budget {budget}"));
        assert_eq!(text.contains("warning: a comparison needs 8 seeds"), is_too_small, "{text}");
    }
}

#[test]
fn merged_shards_give_the_report_of_one_machine_even_without_the_project() {
    let folder = recorded_project("baseline-shards");
    set_recorded(&folder, "mine", "failover_time_max", "50ms");
    expect(3, &folder, TEST);
    for shard in 1..=3 {
        let text = expect(0, &folder, &format!("{TEST} --shard {shard}/3 --report-dir shards/{shard}"));
        assert!(
            unwrapped(&text).contains("not compared with the baseline until all shards are merged"),
            "{text}"
        );
    }
    expect(3, &folder, "merge shards --report-dir merged");
    for report in ["summary.json", "junit.xml", "summary.md"] {
        let [whole, merged] = ["reports", "merged"]
            .map(|name| fs::read_to_string(folder.join(name).join("latest").join(report)).unwrap());
        assert_eq!(whole, merged, "{report}");
    }
    expect(3, &folder, "merge shards --report-dir merged --no-project");
    set_recorded(&folder, "mine", "failover_time_max", "5s");
    expect(0, &folder, &format!("{TEST} --shard 1/3 --report-dir shards/1"));
    assert!(unwrapped(&expect(2, &folder, "merge shards --report-dir merged")).contains("baselines"));
}

#[test]
fn edit_of_a_scenario_is_either_compared_or_named() {
    let folder = recorded_project("baseline-edits");
    set_recorded(&folder, "mine", "failover_time_max", "50ms");
    for (old, new, expected_code, reason) in [
        ("nodes: 3,", "about: 'Words.', /* and a comment */\n nodes: 3,", 3, None),
        ("at: \"1s\"", "note: 'Now.', at: \"1s\"", 3, None),
        ("nodes: 3,", "nodes: 3, expect: [{ committed_at_least: 1 }],", 3, None),
        ("\"throughput\"", "\"throughput\", \"terms\"", 3, Some("`terms` is new")),
        (", \"throughput\"", "", 3, Some("`throughput` is no longer measured")),
        ("nodes: 3,", "nodes: 3, variants: { five: { nodes: 5 } },", 3, Some("does not run `variants`")),
        ("loss: 0.01", "loss: 0.02", 0, Some("has changed")),
        ("nodes: 3,", "nodes: 3, pre_vote: true,", 0, Some("were `none`, and are now `pre_vote=1`")),
        ("nodes: 3,", "nodes: 3, seed: 1, seeds: 'fixed',", 0, Some("fixed seed")),
    ] {
        fs::write(folder.join("scenarios/mine.json"), MINE.replace(old, new)).unwrap();
        let (code, comparison) = compare(&folder, "");
        assert_eq!(code, expected_code, "{new}: {comparison}");
        let reasons = reasons(&comparison);
        assert_eq!(reasons.len(), reason.iter().len(), "{new}: {reasons:?}");
        assert!(reason.is_none_or(|reason| reasons[0].contains(reason)), "{new}: {reasons:?}");
    }
}

#[test]
fn pass_names_what_it_could_not_compare() {
    let folder = recorded_project("baseline-gaps");
    set_recorded(&folder, CALM, "commit_latency_p50", "5ms");
    for (options, reason) in [
        ("--set heartbeat=40ms", "has changed"),
        ("--set pre_vote=0", "the options were"),
        ("--budget 1000", "fewer than 8 seeds"),
        ("-k baseline-failover --budget 1000", "(new since the recording): suite/baseline-failover;"),
        ("--project other.toml", "the file has none for `noraft`"),
    ] {
        let text = unwrapped(&expect(0, &folder, &format!("{TEST} {options}")));
        assert!(text.contains(reason), "{options}: {text}");
        assert!(
            options.contains("other") || text.contains("NOT COMPARED with the baseline"),
            "{options}: {text}"
        );
    }
    fs::remove_file(folder.join("scenarios/mine.json")).unwrap();
    let text = unwrapped(&expect(0, &folder, "test --budget 1000"));
    assert!(text.contains("(recorded, but removed") && text.contains("): mine;"), "{text}");
}

#[test]
fn runs_that_a_known_failure_ends_are_named_and_a_failing_system_is_not_recorded() {
    let folder = recorded_project("baseline-known");
    // With one timeout for all, the nodes campaign together, and this bug elects two of them.
    let tied = MINE.replace("nodes: 3,", "nodes: 3, election_timeout: '150ms-160ms',");
    fs::write(folder.join("scenarios/mine.json"), tied).unwrap();
    expect(0, &folder, "test -k mine --record-baseline");
    let recorded = read(&folder);
    let test = "test -k mine --bug votes-twice --no-shrink";
    assert!(expect(1, &folder, &format!("{test} --record-baseline")).contains("was not written"));
    assert_eq!(read(&folder), recorded);
    fs::remove_dir_all(folder.join("whitewater-regressions")).unwrap();
    let summary: Value =
        serde_json::from_str(&fs::read_to_string(folder.join("reports/latest/summary.json")).unwrap())
            .unwrap();
    let known = summary["causes"]["new"].as_array().unwrap().iter().map(|cause| {
        format!(
            " --known-failure '{}:{}'",
            cause["property"].as_str().unwrap(),
            cause["cause"].as_str().unwrap()
        )
    });
    let text = unwrapped(&expect(0, &folder, &format!("{test}{}", String::from_iter(known))));
    assert!(text.contains("(a failure ended ") && text.contains("compared with the baseline;"), "{text}");
}

#[test]
fn recording_keeps_other_systems_and_unselected_scenarios() {
    let folder = recorded_project("baseline-shared");
    let before: Value = serde_json::from_str(&read(&folder)).unwrap();
    for options in ["--project other.toml", ""] {
        expect(0, &folder, &format!("test -k baseline-calm-three --record-baseline {options}"));
    }
    let after: Value = serde_json::from_str(&read(&folder)).unwrap();
    assert_eq!(after["systems"]["whitewater"], before["systems"]["whitewater"]);
    assert_eq!(Vec::from_iter(after["systems"].as_object().unwrap().keys()), ["noraft", "whitewater"]);
}

#[test]
fn damaged_file_is_an_error_and_is_never_overwritten() {
    let folder = recorded_project("baseline-damaged");
    let recorded = read(&folder);
    for (text, message) in [
        (String::new(), "damaged baseline"),
        (recorded[..recorded.len() / 2].to_owned(), "damaged baseline"),
        (recorded.replacen("\"mine\"", "\n<<<<<<< HEAD\n\"mine\"", 1), "merge conflict"),
        (recorded.replace("\"version\": 1", "\"version\": 2"), "cannot read version 2"),
        (recorded.replace("\"time_scale\": 1", "\"time_scale\": 0"), "`time_scale` must be"),
        (recorded.replace("\"terms\"", "\"turns\""), "unknown measure `turns`"),
        (recorded.replace("\"terms\": \"", "\"terms\": \"1 "), "more than 20 values"),
        (recorded.replacen("ms ", "mx ", 1), "is no value of"),
        (recorded.replace("\"measures\"", "\"measure\""), "unknown field"),
    ] {
        fs::write(folder.join(FILE), &text).unwrap();
        for options in ["", "--record-baseline"] {
            let error = expect(2, &folder, &format!("{TEST} {options}"));
            assert!(error.contains(FILE) && unwrapped(&error).contains(message), "{message}: {error}");
        }
        assert_eq!(read(&folder), text);
    }
    fs::write(folder.join(FILE), format!("\u{feff}{}", recorded.replace('\n', "\r\n"))).unwrap();
    assert_eq!(reasons(&compare(&folder, "").1), [""; 0]);
}
