//! Tests of `whitewater merge`: merging the shards of a campaign gives the same report as an
//! unsharded campaign, and incompatible shards are rejected.

use crate::campaigns::campaign_identity::to_legacy_report_format;
use crate::campaigns::fuzz::{file_names, fuzz_small_scenario};
use crate::common::{path_str, stderr, stdout, temp_dir, whitewater};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

#[test]
#[ignore = "slow"]
fn reports_are_identical_across_thread_counts_and_sharding() {
    let folder = temp_dir("fuzz-bytes");
    for (report_dir, threads) in [("one", "1"), ("four", "4")] {
        fuzz_small_scenario(&folder, report_dir, &["-j", threads]);
    }
    let shards = ["s3", "s1", "s2"].map(|shard| {
        fuzz_small_scenario(&folder, shard, &["--shard", &format!("{}/3", &shard[1..])]);
        folder.join(shard)
    });
    let merged_dir = folder.join("merged");
    let output = whitewater(&[
        "merge",
        path_str(&shards[0]),
        path_str(&shards[1].join("latest")),
        path_str(&shards[2]),
        "--report-dir",
        path_str(&merged_dir),
        "-q",
    ]);
    assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(1), ""));
    let read_report =
        |report_dir: &str, file: &str| fs::read_to_string(folder.join(report_dir).join(file)).unwrap();
    let baseline_summary = read_report("one", "latest/summary.json");
    let document: Value = serde_json::from_str(&baseline_summary).expect("it is one document");
    assert!(document["kinds"].as_array().is_some_and(|failure_kinds| !failure_kinds.is_empty()));
    assert!(document.get("env").is_none() && document.get("shards").is_none());
    for metric in ["steps", "commits"] {
        let (scenario, as_u64) = (&document["scenarios"][0], |value: &Value| value.as_u64().unwrap());
        let histogram = &scenario["per_run"][metric];
        let buckets = histogram["buckets"].as_array().unwrap();
        assert!(buckets.len() > 10, "{metric}: {} buckets", buckets.len());
        let bucket_total: u64 = buckets.iter().map(|bucket| as_u64(&bucket[1])).sum();
        assert_eq!((bucket_total, as_u64(&histogram["count"])), (90, 90), "{metric}");
        assert_eq!(histogram["sum"], as_u64(&scenario["total"][metric]).to_string(), "{metric}");
    }
    // Arrange the shards as downloaded CI artifacts are arranged: one subfolder per shard.
    let artifacts_dir = folder.join("all");
    fs::create_dir(&artifacts_dir).unwrap();
    shards
        .iter()
        .for_each(|shard| fs::rename(shard, artifacts_dir.join(shard.file_name().unwrap())).unwrap());
    let output = whitewater(&[
        "merge",
        path_str(&artifacts_dir),
        "-q",
        "--report-dir",
        path_str(&folder.join("deep")),
    ]);
    assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(1), ""));
    for other_dir in ["four", "merged", "deep"] {
        assert!(read_report(other_dir, "latest/summary.json") == baseline_summary, "{other_dir} differs");
        let files = file_names(&folder.join("one/failures"));
        assert_eq!(file_names(&folder.join(other_dir).join("failures")), files);
        for file in files.iter().map(|file| format!("failures/{file}")) {
            assert!(
                read_report(other_dir, &file) == read_report("one", &file),
                "{file} of {other_dir} differs"
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn incompatible_shards_are_rejected() {
    let folder = temp_dir("fuzz-strange");
    for (report_dir, shard) in [("a", "1/2"), ("b", "2/2"), ("c", "1/3")] {
        fuzz_small_scenario(&folder, report_dir, &["--no-shrink", "--shard", shard]);
    }
    fuzz_small_scenario(&folder, "whole", &["--no-shrink"]);
    fuzz_small_scenario(&folder, "other", &["--no-shrink", "--shard", "2/2", "--set", "network.loss=0.01"]);
    let merged_dir = folder.join("report");
    let run_merge = |shards: &[&str]| {
        let shards: Vec<PathBuf> = shards.iter().map(|shard| folder.join(shard)).collect();
        let args = shards.iter().map(|shard| path_str(shard));
        let args: Vec<&str> =
            ["merge"].into_iter().chain(args).chain(["-q", "--report-dir", path_str(&merged_dir)]).collect();
        let output = whitewater(&args);
        (output.status.code(), stderr(&output))
    };
    for (shards, reason) in [
        (&["a", "a"][..], "duplicate shard 1/2"),
        (&["a", "c"], "the shard counts differ"),
        (&["a", "whole"], "the shard counts differ"),
        (&["a", "other"], "the scenario contents differ"),
        (&["a", "nowhere"], "cannot read "),
    ] {
        let (exit_code, errors) = run_merge(shards);
        assert_eq!(exit_code, Some(2), "{shards:?}");
        assert!(errors.contains(reason) && errors.lines().count() == 1, "{shards:?}: {errors}");
    }
    let (exit_code, errors) = run_merge(&["b"]);
    assert!(
        matches!(exit_code, Some(1 | 3))
            && errors.starts_with("error: missing or incomplete: shard 1 (of 2)\nhelp: ")
            && errors.contains("`--shard 1/2`"),
        "{exit_code:?} {errors}"
    );
    fs::write(folder.join("a/latest/summary.json"), r#"{ "format": "whitewater/run", "version": 1 }"#)
        .unwrap();
    assert!(run_merge(&["a"]).1.contains("found whitewater/run version 1"), "{}", run_merge(&["a"]).1);
}

/// An interrupted shard has fewer runs than planned. Its runs are merged, but the merge reports the
/// shard as incomplete.
#[test]
#[ignore = "slow"]
fn interrupted_shard_is_reported_as_incomplete() {
    let folder = temp_dir("fuzz-stopped");
    for (report_dir, shard) in [("a", "1/2"), ("b", "2/2")] {
        fuzz_small_scenario(&folder, report_dir, &["--no-shrink", "--shard", shard]);
    }
    let run_merge = |first_shard: &str, second_shard: &str, merged_dir: &str| {
        let [first_shard, second_shard, merged_dir] =
            [first_shard, second_shard, merged_dir].map(|name| folder.join(name));
        let output = whitewater(&[
            "merge",
            path_str(&first_shard),
            path_str(&second_shard),
            "-q",
            "--report-dir",
            path_str(&merged_dir),
        ]);
        (output.status.code(), stderr(&output))
    };
    let file = folder.join("b/latest/summary.json");
    for file in [&folder.join("a/latest/summary.json"), &file] {
        fs::write(file, to_legacy_report_format(&fs::read_to_string(file).unwrap())).unwrap();
    }
    let complete_summary = fs::read_to_string(&file).unwrap();
    let mut partial_summary: Value = serde_json::from_str(&complete_summary).unwrap();
    let run_count = &mut partial_summary["scenarios"][0]["total"]["runs"];
    assert_eq!(*run_count, 45);
    *run_count = 30.into();
    fs::write(&file, partial_summary.to_string()).unwrap();
    let (exit_code, errors) = run_merge("a", "b", "part");
    assert!(
        exit_code != Some(0) && errors.contains("missing or incomplete: shard 2 (of 2)\n"),
        "{exit_code:?} {errors}"
    );
    fs::write(&file, complete_summary).unwrap();
    let (exit_code, errors) = run_merge("a", "b", "all");
    assert!(
        exit_code == Some(1) && errors.starts_with("warning: cannot verify") && !errors.contains("missing"),
        "{errors}"
    );
    let (exit_code, errors) = run_merge("part", "b", "twice");
    assert!(exit_code == Some(2) && errors.contains("the reports overlap"), "{exit_code:?} {errors}");
}

#[test]
#[ignore = "slow"]
#[cfg(unix)]
fn merge_escapes_control_characters_in_shard_reports() {
    let folder = temp_dir("fuzz-hostile");
    fuzz_small_scenario(&folder, "a", &[]);
    let file = folder.join("a/latest/summary.json");
    let read_file = |file: &Path| fs::read_to_string(file).unwrap();
    let original_summary = to_legacy_report_format(&read_file(&file));
    let run_merge = || {
        let merged_dir = folder.join("report");
        let output =
            whitewater(&["merge", path_str(&folder.join("a")), "--report-dir", path_str(&merged_dir)]);
        (output.status.code(), stdout(&output) + &stderr(&output))
    };
    for (pattern, replacement) in [
        ("\"shown\": \"", "\"shown\": \"\\u001b]0;mine\\u0007\\n"),
        ("\"file\": \"", "\"file\": \"\\u001b[2J"),
        ("\"whitewater/campaign\"", "\"\\u001b[31mcampaign\""),
        ("\"total\": {", "\"total\": \"\\u001b[31m\", \"x\": {"),
    ] {
        let tampered_summary = original_summary.replacen(pattern, replacement, 1);
        assert_ne!(tampered_summary, original_summary, "{pattern}");
        fs::write(&file, tampered_summary).unwrap();
        let (exit_code, printed) = run_merge();
        assert!(exit_code.is_some() && !printed.is_empty(), "{pattern}");
        assert!(!printed.contains(['\u{1b}', '\u{7}']), "{pattern}: {printed:?}");
    }
    fs::write(&file, original_summary.replacen("\"version\": 1", "\"version\": 99", 1)).unwrap();
    let html_file = folder.join("page.html");
    let output = whitewater(&["report", path_str(&folder.join("a")), "-o", path_str(&html_file)]);
    assert!(output.status.code() == Some(2) && !html_file.exists(), "{}", stderr(&output));
    assert!(stderr(&output).contains("found whitewater/campaign version 99"), "{}", stderr(&output));
    fs::remove_file(&file).unwrap();
    std::os::unix::fs::symlink("/dev/zero", &file).unwrap();
    let (exit_code, printed) = run_merge();
    assert!(exit_code == Some(2) && printed.contains("not a regular file"), "{printed}");
}
