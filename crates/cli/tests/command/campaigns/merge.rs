//! `merge`: merged shards equal an unsharded campaign, and incompatible shards are rejected.

use crate::campaigns::fuzz::{file_names, small_campaign};
use crate::campaigns::identity::as_older_release;
use crate::common::{path_str, stderr, stdout, temp_dir, whitewater};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

#[test]
fn reports_are_identical_across_thread_counts_and_sharding() {
    let folder = temp_dir("fuzz-bytes");
    for (reports, threads) in [("one", "1"), ("four", "4")] {
        small_campaign(&folder, reports, &["-j", threads]);
    }
    let shards = ["s3", "s1", "s2"].map(|shard| {
        small_campaign(&folder, shard, &["--shard", &format!("{}/3", &shard[1..])]);
        folder.join(shard)
    });
    let merged = folder.join("merged");
    let output = whitewater(&[
        "merge",
        path_str(&shards[0]),
        path_str(&shards[1].join("latest")),
        path_str(&shards[2]),
        "--report-dir",
        path_str(&merged),
        "-q",
    ]);
    assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(1), ""));
    let read = |reports: &str, file: &str| fs::read_to_string(folder.join(reports).join(file)).unwrap();
    let baseline = read("one", "latest/summary.json");
    let document: Value = serde_json::from_str(&baseline).expect("it is one document");
    assert!(document["kinds"].as_array().is_some_and(|kinds| !kinds.is_empty()));
    assert!(document.get("env").is_none() && document.get("shards").is_none());
    for metric in ["steps", "commits"] {
        let (scenario, number) = (&document["scenarios"][0], |value: &Value| value.as_u64().unwrap());
        let histogram = &scenario["per_run"][metric];
        let buckets = histogram["buckets"].as_array().unwrap();
        assert!(buckets.len() > 10, "{metric}: {} buckets", buckets.len());
        let bucket_total: u64 = buckets.iter().map(|bucket| number(&bucket[1])).sum();
        assert_eq!((bucket_total, number(&histogram["count"])), (90, 90), "{metric}");
        assert_eq!(histogram["sum"], number(&scenario["total"][metric]).to_string(), "{metric}");
    }
    // The layout of downloaded CI artifacts: one subfolder per shard.
    let parent = folder.join("all");
    fs::create_dir(&parent).unwrap();
    shards.iter().for_each(|shard| fs::rename(shard, parent.join(shard.file_name().unwrap())).unwrap());
    let output =
        whitewater(&["merge", path_str(&parent), "-q", "--report-dir", path_str(&folder.join("deep"))]);
    assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(1), ""));
    for variant in ["four", "merged", "deep"] {
        assert!(read(variant, "latest/summary.json") == baseline, "{variant} differs");
        let files = file_names(&folder.join("one/failures"));
        assert_eq!(file_names(&folder.join(variant).join("failures")), files);
        for file in files.iter().map(|file| format!("failures/{file}")) {
            assert!(read(variant, &file) == read("one", &file), "{file} of {variant} differs");
        }
    }
}

#[test]
fn incompatible_shards_are_rejected() {
    let folder = temp_dir("fuzz-strange");
    for (reports, shard) in [("a", "1/2"), ("b", "2/2"), ("c", "1/3")] {
        small_campaign(&folder, reports, &["--no-shrink", "--shard", shard]);
    }
    small_campaign(&folder, "whole", &["--no-shrink"]);
    small_campaign(&folder, "other", &["--no-shrink", "--shard", "2/2", "--set", "network.loss=0.01"]);
    let report = folder.join("report");
    let merge = |shards: &[&str]| {
        let shards: Vec<PathBuf> = shards.iter().map(|shard| folder.join(shard)).collect();
        let args = shards.iter().map(|shard| path_str(shard));
        let args: Vec<&str> =
            ["merge"].into_iter().chain(args).chain(["-q", "--report-dir", path_str(&report)]).collect();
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
        let (code, errors) = merge(shards);
        assert_eq!(code, Some(2), "{shards:?}");
        assert!(errors.contains(reason) && errors.lines().count() == 1, "{shards:?}: {errors}");
    }
    let (code, errors) = merge(&["b"]);
    assert!(
        matches!(code, Some(1 | 3))
            && errors.starts_with("error: missing or incomplete: shard 1 (of 2)\nhelp: ")
            && errors.contains("`--shard 1/2`"),
        "{code:?} {errors}"
    );
    fs::write(folder.join("a/latest/summary.json"), r#"{ "format": "whitewater/run", "version": 1 }"#)
        .unwrap();
    assert!(merge(&["a"]).1.contains("found whitewater/run version 1"), "{}", merge(&["a"]).1);
}

/// An interrupted shard reports fewer runs. They are merged, but the shard counts as incomplete.
#[test]
fn interrupted_shard_is_reported_as_incomplete() {
    let folder = temp_dir("fuzz-stopped");
    for (reports, shard) in [("a", "1/2"), ("b", "2/2")] {
        small_campaign(&folder, reports, &["--no-shrink", "--shard", shard]);
    }
    let merge = |first: &str, second: &str, report: &str| {
        let [first, second, report] = [first, second, report].map(|name| folder.join(name));
        let output = whitewater(&[
            "merge",
            path_str(&first),
            path_str(&second),
            "-q",
            "--report-dir",
            path_str(&report),
        ]);
        (output.status.code(), stderr(&output))
    };
    let file = folder.join("b/latest/summary.json");
    for file in [&folder.join("a/latest/summary.json"), &file] {
        fs::write(file, as_older_release(&fs::read_to_string(file).unwrap())).unwrap();
    }
    let complete = fs::read_to_string(&file).unwrap();
    let mut stopped: Value = serde_json::from_str(&complete).unwrap();
    let runs = &mut stopped["scenarios"][0]["total"]["runs"];
    assert_eq!(*runs, 45);
    *runs = 30.into();
    fs::write(&file, stopped.to_string()).unwrap();
    let (code, errors) = merge("a", "b", "part");
    assert!(
        code != Some(0) && errors.contains("missing or incomplete: shard 2 (of 2)\n"),
        "{code:?} {errors}"
    );
    fs::write(&file, complete).unwrap();
    let (code, errors) = merge("a", "b", "all");
    assert!(
        code == Some(1) && errors.starts_with("warning: cannot verify") && !errors.contains("missing"),
        "{errors}"
    );
    let (code, errors) = merge("part", "b", "twice");
    assert!(code == Some(2) && errors.contains("the reports overlap"), "{code:?} {errors}");
}

#[test]
#[cfg(unix)]
fn merge_escapes_control_characters_in_shard_reports() {
    let folder = temp_dir("fuzz-hostile");
    small_campaign(&folder, "a", &[]);
    let file = folder.join("a/latest/summary.json");
    let read = |file: &Path| fs::read_to_string(file).unwrap();
    let original = as_older_release(&read(&file));
    let merge = || {
        let report = folder.join("report");
        let output = whitewater(&["merge", path_str(&folder.join("a")), "--report-dir", path_str(&report)]);
        (output.status.code(), stdout(&output) + &stderr(&output))
    };
    for (from, to) in [
        ("\"shown\": \"", "\"shown\": \"\\u001b]0;mine\\u0007\\n"),
        ("\"file\": \"", "\"file\": \"\\u001b[2J"),
        ("\"whitewater/campaign\"", "\"\\u001b[31mcampaign\""),
        ("\"total\": {", "\"total\": \"\\u001b[31m\", \"x\": {"),
    ] {
        let tampered = original.replacen(from, to, 1);
        assert_ne!(tampered, original, "{from}");
        fs::write(&file, tampered).unwrap();
        let (code, printed) = merge();
        assert!(code.is_some() && !printed.is_empty(), "{from}");
        assert!(!printed.contains(['\u{1b}', '\u{7}']), "{from}: {printed:?}");
    }
    fs::write(&file, original.replacen("\"version\": 1", "\"version\": 99", 1)).unwrap();
    let page = folder.join("page.html");
    let output = whitewater(&["report", path_str(&folder.join("a")), "-o", path_str(&page)]);
    assert!(output.status.code() == Some(2) && !page.exists(), "{}", stderr(&output));
    assert!(stderr(&output).contains("found whitewater/campaign version 99"), "{}", stderr(&output));
    fs::remove_file(&file).unwrap();
    std::os::unix::fs::symlink("/dev/zero", &file).unwrap();
    let (code, printed) = merge();
    assert!(code == Some(2) && printed.contains("not a regular file"), "{printed}");
}
