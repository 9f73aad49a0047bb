//! Tests of recording a baseline, and of comparing `test` with it.

use crate::common::{temp_dir_with, unwrapped};
use crate::measures::run_in;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use whitewater_scenario::draws::mix;

const FILE: &str = "whitewater-baseline.json";
const TEST: &str = "test -k baseline-calm-three -k mine";
const PROJECT: &str = "system = 'whitewater'\nprofile.default.budget = 1000\n";
const CALM: &str = "suite/baseline-calm-three";
const MINE: &str = r#"{ version: 1, name: "mine", nodes: 3, run_for: "2s", clients: [{ count: 1, every: "100ms" }],
    network: { loss: 0.01 }, timeline: [{ at: "1s", do: { kill: { node: "leader" } } }], measure: ["failover_time", "throughput"] }"#;

/// A project with a baseline of two scenarios.
fn recorded_project(name: &str) -> PathBuf {
    let folder = temp_dir_with(
        name,
        &[("whitewater.toml", PROJECT), ("other.toml", "system = 'noraft'\n"), ("scenarios/mine.json", MINE)],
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
    expect(0, &folder, &format!("{TEST} --record-baseline -j 1 --budget 100000"));
    assert_eq!(read(&folder), recorded);
}

#[test]
#[ignore = "slow"]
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
fn slowdown_is_explained_by_commands_that_pass_once_it_is_undone() {
    for (scenario, option, measure, explanation) in [
        ("baseline-diverged-follower", "snapshot_every = 5", "link_bytes_max", "InstallSnapshot"),
        ("baseline-stale-follower", "entries_per_append = 1", "messages_per_request", "AppendEntries with"),
    ] {
        let folder = temp_dir_with("baseline-undone", &[("whitewater.toml", PROJECT)]);
        expect(0, &folder, &format!("test -k {scenario} --record-baseline"));
        fs::write(folder.join("whitewater.toml"), format!("{PROJECT}options.{option}\n")).unwrap();
        let (_, json, errors) = run_in(&folder, &format!("test -k {scenario} --format json"));
        let report: Value = serde_json::from_str(&json).expect(&errors);
        let changes = report["result"]["baseline"]["worse"].as_array().unwrap();
        let change = changes.iter().find(|change| change["measure"] == measure).expect(&json);
        let text = unwrapped(&expect(3, &folder, change["why"].as_str().unwrap()));
        assert!(text.contains(explanation), "{text}");
        for (project, code) in [(None, 3), (Some(PROJECT), 0)] {
            if let Some(text) = project {
                fs::write(folder.join("whitewater.toml"), text).unwrap();
            }
            for change in changes {
                expect(code, &folder, change["why"].as_str().unwrap());
            }
        }
    }
}

#[test]
fn scenario_of_the_suite_does_not_fail_because_its_trigger_never_comes() {
    let folder = temp_dir_with("baseline-no-trigger", &[("whitewater.toml", PROJECT)]);
    for scenario in ["baseline-bare-quorum", "lost-log"] {
        expect(0, &folder, &format!("run suite/{scenario} --seeds 3 --set election_timeout=9s-10s"));
    }
    let text =
        expect(0, &folder, "test -k baseline-bare-quorum --set election_timeout=9s-10s --record-baseline -v");
    assert!(unwrapped(&text).contains("the end of the timeline of suite/baseline-bare-quorum"), "{text}");
    // What the user writes must still happen.
    let timeline = r#"--set 'timeline=[{"when":"term > 99","do":"heal"}]'"#;
    assert!(expect(3, &folder, &format!("run suite/baseline-bare-quorum {timeline}")).contains("never ran"));
}

#[test]
fn throughput_that_may_differ_only_by_its_rounding_is_no_regression() {
    let scenario = r#"{ version: 1, name: "mine", nodes: 3, run_for: "8s", clients: [{ count: 1, every: "400ms" }], measure: ["throughput"] }"#;
    let folder = temp_dir_with(
        "baseline-thresholds",
        &[("whitewater.toml", PROJECT), ("scenarios/mine.json", scenario)],
    );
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
    assert!(
        unwrapped(&expect(0, &folder, &format!("{TEST} -v")))
            .contains("run `whitewater test --record-baseline`")
    );
}

#[test]
fn faster_elections_make_no_measure_worse() {
    let folder = temp_dir_with("baseline-faster", &[("whitewater.toml", PROJECT)]);
    let test = "test -k baseline-failover -k baseline-reads-election";
    let faster = format!("{test} --set election_timeout=75ms-150ms --set heartbeat=25ms -v");
    expect(0, &folder, &format!("{test} --record-baseline"));
    assert!(expect(0, &folder, &faster).contains("better than the baseline"));
}

#[test]
fn recording_that_would_be_of_no_use_says_so_before_it_runs() {
    let folder = temp_dir_with("baseline-useless", &[("whitewater.toml", PROJECT)]);
    let error = expect(2, &folder, "test -k snapshots --record-baseline");
    assert!(error.contains("needs a scenario with measures") && !error.contains("PASSED"), "{error}");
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

/// The names of the baseline's items that have this verdict, and the exit code.
fn items(folder: &Path, line: &str, verdict: &str) -> (i32, Vec<String>) {
    let (code, json, errors) = run_in(folder, &format!("{line} --format json"));
    let document: Value = serde_json::from_str(&json).expect(&errors);
    let items = document["result"]["items"].as_array().unwrap().iter();
    let items = items.filter(|item| item["kind"] == "baseline_measure" && item["verdict"] == verdict);
    (code, items.map(|item| item["name"].as_str().unwrap().replace(" against the baseline", "")).collect())
}

/// Makes the file what the first release wrote. That had no `setup`, and the checksum of a fitted text.
fn make_old(folder: &Path) {
    let mut file: Value = serde_json::from_str(&read(folder)).unwrap();
    let baseline = file["systems"]["whitewater"].as_object_mut().unwrap();
    baseline.remove("clock_scale").unwrap();
    for scenario in baseline["scenarios"].as_object_mut().unwrap().values_mut() {
        scenario.as_object_mut().unwrap().remove("setup").unwrap();
    }
    baseline["scenarios"][CALM]["checksum"] = "00000000".into();
    fs::write(folder.join(FILE), file.to_string()).unwrap();
}

#[test]
#[ignore = "slow"]
fn no_combination_of_harmless_edits_hides_a_worse_measure() {
    // Each is an addition to the project file, a replacement in the scenario, or an option.
    let edits = [
        ("settle_within = '60s'\n", ("", ""), ""),
        ("options.snapshot_every = 10000\n", ("", ""), ""),
        ("", ("\"2s\"", "\"2000ms\""), ""),
        ("", ("nodes: 3,", "about: 'Words.', /* and a comment */\n nodes: 3,"), ""),
        ("", ("at: \"1s\"", "note: 'Now.', at: \"1s\""), ""),
        ("", ("nodes: 3,", "nodes: 3, expect: [{ committed_at_least: 1 }],"), ""),
        ("", ("", ""), "--budget 10"),
        // The first release stored too little to see through the rest.
        ("assume.atomic_writes = false\n", ("", ""), ""),
        ("assume.ordered_links = true\n", ("", ""), ""),
        ("", ("nodes: 3,", "nodes: 3, pre_vote: true, heartbeat: '40ms', settle: true,"), ""),
        ("", ("count: 1,", "count: 1, timeout: '500ms',"), ""),
        ("", ("", ""), "--set check_quorum=1"),
        ("", ("at: \"1s\"", "id: 'first', at: \"1s\""), ""),
    ];
    for (is_old, edits) in [(true, &edits[..7]), (false, &edits[..])] {
        let folder = recorded_project("baseline-harmless");
        set_recorded(&folder, "mine", "failover_time_max", "50ms");
        set_recorded(&folder, CALM, "commit_latency_p50", "5ms");
        if is_old {
            make_old(&folder);
        }
        let single_edits = (0..edits.len()).map(|position| 1 << position);
        for selection in single_edits.chain((0..4).map(|draw| mix(draw, 0))) {
            let mut project = PROJECT.to_owned();
            let mut scenario = MINE.to_owned();
            let mut line = TEST.to_owned();
            for ((key, (old, new), option), _) in
                edits.iter().zip(0..).filter(|(_, bit)| selection >> bit & 1 == 1)
            {
                project += key;
                scenario = scenario.replacen(old, new, 1);
                line = format!("{line} {option}");
            }
            fs::write(folder.join("whitewater.toml"), &project).unwrap();
            fs::write(folder.join("scenarios/mine.json"), &scenario).unwrap();
            let (code, failed) = items(&folder, &line, "failed");
            assert_eq!(code, 3);
            for name in ["failover_time_max of mine".to_owned(), format!("commit_latency_p50 of {CALM}")] {
                assert!(failed.contains(&name), "{is_old} {name}: {line}\n{project}{scenario}");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn what_cannot_be_compared_is_undecided_until_it_is_recorded() {
    for (old, new, undecided) in [
        ("\"throughput\"", "\"throughput\", \"terms\"", "terms of mine"),
        (", \"throughput\"", "", "throughput of mine"),
        ("nodes: 3,", "nodes: 3, variants: { five: { nodes: 5 } },", "mine (five)"),
        ("loss: 0.01", "loss: 0.02", "mine"),
        ("\"100ms\"", "\"200ms\"", "mine"),
        ("kill:", "pause:", "mine"),
        ("nodes: 3,", "nodes: 3, seed: 1, seeds: 'fixed',", "mine"),
    ] {
        let folder = recorded_project("baseline-undecided");
        fs::write(folder.join("scenarios/mine.json"), MINE.replace(old, new)).unwrap();
        assert_eq!(items(&folder, TEST, "undecided"), (3, vec![undecided.to_owned()]), "{new}");
        assert!(expect(3, &folder, TEST).contains("whitewater test --record-baseline"), "{new}");
        expect(0, &folder, &format!("{TEST} --record-baseline"));
        expect(0, &folder, TEST);
    }
}

#[test]
#[ignore = "slow"]
fn missing_scenario_is_undecided_unless_the_user_or_the_suite_leaves_it_out() {
    let folder = recorded_project("baseline-missing");
    assert_eq!(items(&folder, &format!("{TEST} --set network.loss=0.02"), "undecided").1, ["mine", CALM]);
    assert_eq!(items(&folder, &format!("{TEST} -k baseline-slow-disk"), "undecided"), (0, vec![]));
    assert_eq!(items(&folder, "test -k mine", "set_aside"), (0, vec![CALM.to_owned()]));

    set_recorded(&folder, CALM, "commit_latency_p50", "5ms");
    let skip = format!("{PROJECT}profile.default.skip = ['baseline-calm-three']");
    fs::write(folder.join("whitewater.toml"), skip).unwrap();
    expect(0, &folder, &format!("{TEST} --record-baseline"));
    assert_eq!(items(&folder, TEST, "set_aside"), (0, vec![CALM.to_owned()]));
    fs::write(folder.join("whitewater.toml"), PROJECT).unwrap();
    expect(3, &folder, TEST);

    // As if the suite had changed one scenario, and removed another.
    let mut file: Value = serde_json::from_str(&read(&folder)).unwrap();
    let scenarios = &mut file["systems"]["whitewater"]["scenarios"];
    scenarios["suite/baseline-calm-three-old"] = scenarios[CALM].clone();
    scenarios[CALM]["checksum"] = "00000000".into();
    fs::write(folder.join(FILE), file.to_string()).unwrap();
    expect(0, &folder, TEST);

    fs::remove_file(folder.join("scenarios/mine.json")).unwrap();
    fs::write(folder.join("scenarios/mine-2.json"), MINE.replace("\"mine\"", "'mine-2'")).unwrap();
    assert_eq!(items(&folder, TEST, "undecided"), (3, vec!["mine-2".to_owned(), "mine".to_owned()]));
}

#[test]
fn measure_that_most_seeds_have_lost_is_undecided() {
    let folder = recorded_project("baseline-vanished");
    // The first leader is elected only after the end of the run.
    let slower = MINE.replace("nodes: 3,", "nodes: 3, election_timeout: '3s-6s',");
    fs::write(folder.join("scenarios/mine.json"), slower).unwrap();
    // Its runs also miss an expectation, at which the default profile would stop.
    let whole_test = format!("{TEST} --profile ci");
    assert_eq!(items(&folder, &whole_test, "undecided"), (3, vec!["failover_time of mine".to_owned()]));
}

#[test]
fn recording_names_what_gets_worse() {
    let folder = recorded_project("baseline-record-worse");
    set_recorded(&folder, "mine", "failover_time_max", "50ms");
    let record = format!("{TEST} --record-baseline");
    assert!(expect(0, &folder, &record).contains("worse value: mine, failover time max: was 50ms, now "));
    assert!(!expect(0, &folder, &record).contains("worse"));
}

#[test]
fn runs_that_a_known_failure_ends_leave_nothing_undecided_and_a_failing_system_is_not_recorded() {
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
    assert_eq!(items(&folder, &format!("{test}{}", String::from_iter(known)), "undecided"), (0, vec![]));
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
