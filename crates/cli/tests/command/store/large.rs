//! The bugs that need a long log, a large value or an unusual request are found, and limits are respected.

use super::Project;
use crate::component::assert_contains;

/// For each variant of the segmented store: a scenario, one of its default seeds, and a part of the report.
const DETECTIONS: [(&str, &str, u64, &str); 19] = [
    ("sorts-as-text", "segments", 4, "FAIL log has a gap without any fault"),
    ("removes-forwards", "segments", 4, "FAIL log has a gap after a kill"),
    ("compacts-too-far", "segments", 4, "returns wrong entries"),
    ("short-length", "values", 1, "a value of 65536 bytes"),
    ("seven-bits", "aged", 1, "has other data"),
    ("short-term", "aged", 1, ":42949672"),
    ("drops-kind", "crash", 1, "(kind 0 instead of"),
    ("stale-cache", "aged", 1, "the running store returns wrong entries"),
    ("bypasses-cache+unlimited", "values", 8, "the running store returns wrong entries"),
    ("bypasses-cache", "long", 1, "truncate from "),
    ("strict+lowers-start", "cleanup", 2, "FAIL request fails after a late compaction"),
    ("reads-one-page", "cleanup", 2, "FAIL request fails without any fault"),
    ("forgets-compaction", "aged", 2, "declare `compacts_after_open`"),
    ("strict", "aged", 1, "the entry is out of order"),
    ("strict+refuses-large", "values", 1, "the entry is too large"),
    ("ignores-short-writev", "full-disk", 2, "cut short: the disk is full"),
    ("strict+loses-index", "full-disk", 1, "read fails: no such entry"),
    ("checks-last-write", "full-disk", 1, "a failed or short write is ignored"),
    ("ignores-failed-rename", "full-disk", 1, "Likely cause: a failed rename is ignored"),
];

#[test]
#[ignore = "slow"]
fn every_bug_is_found_and_explained_on_one_screen() {
    let mut mismatches = Vec::new();
    for (bug, scenario, seed, text) in DETECTIONS {
        let project = Project::new(bug, &format!("segmented+{bug}"), 1);
        let (exit, output) =
            project.try_run(&["why", "-q", &format!("store/{scenario}"), "--seed", &seed.to_string()]);
        let is_expected = exit == 1 && output.contains(text) && output.lines().count() <= 24;
        mismatches.extend((!is_expected).then(|| format!("{bug}:\n{output}")));
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
#[ignore = "slow"]
fn long_failure_is_abridged_and_becomes_a_regression_test() {
    let project = Project::new("long", "segmented+loads-one-batch", 1);
    let output = project.run(&["test", "--only", "store/long"], 1);
    assert_contains(&output, "FAIL entries are lost without any fault");
    assert!(output.lines().count() <= 30, "{output}");
    assert_contains(&project.run(&["test", "--regressions"], 1), "the saved steps still fail");
    project.set_store("segmented", 1, "");
    project.run(&["test", "--regressions"], 0);
}

#[test]
#[ignore = "slow"]
fn pass_states_the_sizes_and_the_limits() {
    let output = Project::new("limits", "segmented+refuses-large", 1).run(&["test", "-v"], 0);
    assert_contains(&output, "tested: logs of up to 2,");
    assert_contains(&output, "and values of up to 65,5");
    assert_contains(
        &output,
        "not tested: entries over 16385 bytes, because the store refused such a write (the entry is too large)",
    );
    assert_contains(
        &output,
        "not tested: snapshots over 70000 bytes; to test that, change `max_snapshot_bytes`",
    );
}

#[test]
#[ignore = "slow"]
fn unsynced_file_multiplies_the_crash_states_only_if_recovery_opens_it() {
    let [unread, read] = ["writes-diagnostics", "writes-diagnostics+reads-diagnostics"].map(|variant| {
        let project = Project::new(variant, &format!("segmented+{variant}"), 1);
        project.run(&["test", "--only", "store/crash"], 0);
        project.summary()["store"]["evidence"]["crash_states"].as_u64().unwrap()
    });
    assert!(2 * unread < read, "{unread} {read}");
}

#[test]
#[ignore = "slow"]
fn files_that_pile_up_fail_only_if_a_crash_is_the_reason() {
    let project = Project::new("cleanup", "segmented+archives+stops-at-missing-file", 1);
    let output = project.run(&["test", "--only", "cleanup"], 1);
    for text in ["FAIL old files pile up after a kill", "remove 000000000026.data", "still there: "] {
        assert_contains(&output, text);
    }
    assert_contains(&project.run(&["test", "--regressions"], 3), "the saved steps still fail");
    for (store, has_warning) in [
        ("segmented+archives", false),
        ("segmented+archives+deletes-in-bursts", false),
        ("segmented+archives+keeps-all", true),
        ("segmented+archives+pauses-after-restart", true),
        ("segmented+leaks-if-Less", true),
        ("segmented+leaks-if-Equal", true),
        ("segmented+leaks-if-Greater+lock-file", true),
    ] {
        project.set_store(store, 48, "");
        let output = project.run(&["test", "--only", "cleanup", "-v"], 0);
        assert_eq!(output.contains("not tested: deleting old files"), has_warning, "{output}");
        assert_eq!(output.contains("warning: old files pile up without any fault"), has_warning, "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn late_compaction_fails_a_store_that_declares_nothing() {
    for (store, fails) in [("segmented", false), ("segmented+lowers-start", true)] {
        let project = Project::new(&format!("late-{store}"), store, 48);
        let output = project.run(&["test", "--only", "cleanup"], fails.into());
        assert_eq!(output.contains("FAIL request fails after a late compaction"), fails, "{output}");
        assert_eq!(output.contains("declare `late_compactions` false"), fails, "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn kept_lock_is_a_hang_but_the_cost_of_tracing_is_not() {
    let (project, timeout) = (Project::new("timeouts", "segmented", 1), "step_timeout = '2s'");
    project.set_store("segmented+slow-when-traced", 1, timeout);
    project.run(&["check"], 0);
    project.set_store("segmented+keeps-lock", 1, timeout);
    assert_contains(&project.run(&["check"], 2), "`close` keeps a lock");
}

#[test]
#[ignore = "slow"]
fn segment_that_is_loaded_after_a_kill_must_be_synced_before_the_next_begins() {
    let project = Project::new("rotation", "appending", 1);
    project.run(&["test", "--only", "segments"], 0);
    project.set_store("appending+trusts-page-cache", 1, "");
    assert_contains(
        &project.run(&["test", "--only", "segments"], 1),
        "what is loaded after a kill is not synced",
    );
}
