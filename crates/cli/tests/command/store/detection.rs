//! Each planted bug is found, shrunk and diagnosed, and the correct log passes.

use super::Project;
use super::stores::bugs::BUGS;
use crate::component::assert_contains;

/// For each bug: a scenario and one of its default seeds, then the heading, the model and the likely cause, if any.
#[rustfmt::skip]
const DETECTIONS: [(&str, &str, u64, &str, &str, &str); 19] = [
    ("no-fsync", "crash", 1, "FAIL entries are lost after a power failure", "order", "a write is not fsynced"),
    ("unflushed-buffer", "crash", 1, "FAIL entries are lost after a kill", "kill", "the data is not yet in the files"),
    ("background-fsync", "crash", 1, "FAIL entries are lost after a power failure", "order", "a write is not fsynced"),
    ("no-checksum", "crash", 2, "FAIL entry is corrupt after a power failure", "pages", "recovery accepts a write"),
    ("refuses-torn-tail", "crash", 2, "FAIL store does not open after a power failure", "order", "recovery rejects a write"),
    ("keeps-torn-tail", "crash", 4, "FAIL next restart loads wrong data after a power failure", "pages", "recovery leaves the remains"),
    ("truncation-not-synced", "crash", 6, "FAIL store does not open after a power failure", "pages", "a truncation is not durable"),
    ("truncation-in-memory", "crash", 6, "without any fault", "", ""),
    ("vote-in-place", "crash", 1, "FAIL store does not open after a kill", "kill", "recovery does not handle an update"),
    ("compacts-in-place", "crash", 6, "FAIL entries are lost after a kill", "kill", "recovery does not handle an update"),
    ("rename-without-fsync", "crash", 1, "after a power failure", "order", "a file is renamed before"),
    ("no-folder-fsync-after-rename", "crash", 1, "is lost after a power failure", "order", "a creation, rename or removal"),
    ("trips-over-temporary-file", "crash", 1, "FAIL store is unusable after a kill", "kill", "recovery does not handle an update"),
    ("ignores-fsync-error", "failed-fsync", 1, "FAIL entries are lost after a failed fsync", "order", "a failed fsync is ignored"),
    ("retries-fsync", "failed-fsync", 1, "FAIL entries are lost after a failed fsync", "order", "a failed fsync is ignored"),
    ("ignores-short-write", "full-disk", 2, "FAIL entries are lost after a full disk", "kill", "a failed or short write"),
    ("drops-corrupt-entries", "flipped-bit", 1, "FAIL entries are lost after a flipped bit", "", "corruption is not detected"),
    ("no-folder-fsync-after-compaction", "crash", 1, "WARN entries are lost under strict POSIX", "posix", "a creation, rename"),
    ("loaded-data-not-synced", "second-crash", 8, "FAIL vote is lost after a kill and a power", "order", "what is loaded after a kill"),
];

#[test]
#[ignore = "slow"]
fn every_planted_bug_is_found_and_explained_on_one_screen() {
    assert_eq!(DETECTIONS.map(|(bug, ..)| bug), BUGS);
    let mut mismatches = Vec::new();
    for (bug, scenario, seed, heading, model, cause) in DETECTIONS {
        let project = Project::new(bug, &format!("wal+{bug}"), 1);
        let (exit, output) =
            project.try_run(&["why", "-q", &format!("store/{scenario}"), "--seed", &seed.to_string()]);
        let model =
            if model.is_empty() { String::new() } else { format!("Weakest model that fails: {model}") };
        let is_expected = exit == i32::from(!heading.starts_with("WARN"))
            && [heading, &model].iter().all(|text| output.contains(text))
            && output.contains(&format!("Likely cause: {cause}")) != cause.is_empty()
            && !output.contains("not shrunk")
            && output.lines().count() <= 22
            && output.lines().all(|line| line.chars().count() <= 80 || line.contains("Crashed folder"));
        mismatches.extend((!is_expected).then(|| format!("{bug}:\n{output}")));
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
#[ignore = "slow"]
fn regression_of_every_planted_bug_fails_until_it_is_fixed() {
    for (bug, scenario, seed, ..) in DETECTIONS.into_iter().filter(|row| !row.3.starts_with("WARN")) {
        let project = Project::new(&format!("regression-{bug}"), &format!("wal+{bug}"), 1);
        project.run(&["test", "--only", &format!("store/{scenario}"), "--first-seed", &seed.to_string()], 1);
        let (exit, text) = project.try_run(&["test", "--regressions"]);
        assert_eq!(exit, if text.contains("(progress)") { 3 } else { 1 }, "{text}");
        assert_contains(&text, " 0 regressions passed");
        project.set_store("wal", 1, "");
        let text = project.run(&["test", "--regressions"], 0);
        assert!(text.trim_end().ends_with(" passed, 0 failed"), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn correct_log_passes_every_scenario() {
    let project = Project::new("correct", "wal", 12);
    let output = project.run(&["test", "-v"], 0);
    assert_contains(&output, "PASSED log store Wal: 22 runs passed");
    assert!(!output.contains("warning") && !output.contains("not reached"), "{output}");
    let evidence = &project.summary()["store"]["evidence"];
    for count in [
        "crash_states",
        "second_crashes",
        "failed_fsyncs",
        "full_disks",
        "failed_renames",
        "flipped_bits",
        "partial_states",
    ] {
        assert!(evidence[count].as_u64().unwrap() > 0, "{count}");
    }
}

#[test]
#[ignore = "slow"]
fn store_that_is_declared_atomic_must_keep_whole_writes() {
    let project = Project::new("atomic", "atomic-wal", 6);
    assert_contains(&project.run(&["test", "--only", "store/crash"], 1), "FAIL write is not atomic");
}

#[test]
#[ignore = "slow"]
fn store_whose_node_retries_must_not_acknowledge_what_a_failed_fsync_has_lost() {
    let output = Project::new("retries", "retried-wal", 12).run(&["test", "--only", "failed-fsync"], 1);
    assert_contains(&output, "Likely cause: the store continues after an error");
    assert_contains(&output, "sync (fails, and is sent again)");
}

#[test]
#[ignore = "slow"]
fn weakness_beyond_ext4_and_xfs_passes_with_a_warning() {
    let project = Project::new("warning", "wal+no-folder-fsync-after-compaction", 1);
    let output = project.run(&["test", "--only", "store/crash", "-v"], 0);
    assert_contains(&output, "warning: entries are lost under strict POSIX rules");
    assert_contains(&output, "why store/crash --seed 1");
}

#[test]
#[ignore = "slow"]
fn lost_data_is_reported_last_although_a_refusal_is_more_frequent() {
    let project = Project::new("ranking", "wal+vote-in-place+no-fsync", 3);
    let output = project.run(&["test", "--only", "store/crash"], 1);
    let position = |heading| output.rfind(heading).unwrap_or_else(|| panic!("{output}"));
    assert!(position("FAIL store does not open after a kill") < position("FAIL entries are lost"));
}

#[test]
#[ignore = "slow"]
fn errors_during_recovery_failed_folder_syncs_and_large_terms_are_tried() {
    for (store, scenario, heading) in [
        (
            "vote+write+starts-empty-on-error",
            "failed-fsync",
            "FAIL open returns wrong data after a failed fsync",
        ),
        ("vote+ignores-folder-error", "failed-fsync", "FAIL vote is lost after a failed fsync"),
        ("vote+write+small-terms", "store/crash", "without any fault"),
    ] {
        let project = Project::new(store, store, 18);
        assert_contains(&project.run(&["test", "--only", scenario], 1), heading);
        assert_contains(&project.run(&["test", "--regressions"], 1), "the saved steps still fail");
    }
}
