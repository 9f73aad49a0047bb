//! Planted bugs are found and diagnosed, correct machines pass, and a pass needs evidence.

use super::{Project, assert_contains, queue};
use unicode_width::UnicodeWidthStr;

/// Checks that the test fails, that every failure is shrunk and has this cause, and that the last fits 80x24.
#[track_caller]
fn assert_found(project: &Project, args: &[&str], cause: &str) {
    let text = project.run(&[&["test"], args].concat(), 1);
    for failure in project.summary()["machine"]["failures"].as_array().unwrap() {
        assert_contains(failure["cause"].as_str().unwrap(), cause);
        assert!(failure["steps"].as_u64().unwrap() <= 12, "{text}");
    }
    let (_, last_failure) = text.rsplit_once("\nFAIL ").unwrap();
    let (section, _) = last_failure.split_once("\n\n").unwrap();
    let advice =
        "To accept these failures until they are fixed, run `whitewater test --record-known-failures`.\n\n";
    assert!(last_failure.replace(advice, "").lines().count() < 24, "{text}");
    assert!(format!("FAIL {section}").lines().all(|line| line.width() <= 80), "{text}");
    assert_contains(section.lines().last().unwrap(), "whitewater replay reports/failures/machine-");
}

fn assert_all_found(cases: &[(&str, &str)]) {
    for (variants, cause) in cases {
        let project = Project::new(variants, variants);
        assert_found(&project, &[], cause);
        // Nodes that differ before any step show a mistake in the test's setup, which is not saved.
        if *variants == "shows-node" {
            continue;
        }
        assert_contains(&project.run(&["test", "--regressions"], 1), " 0 regressions passed");
        // The bug is the last variant.
        project.set_machine(variants.rsplit_once('+').map_or("", |(design, _)| design), "");
        let text = project.run(&["test", "--regressions"], 0);
        assert!(text.trim_end().ends_with(" passed, 0 failed"), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn nondeterministic_apply_is_found() {
    assert_all_found(&[
        ("map-order", "something outside the log"),
        ("clock", "local clock"),
        ("node-id", "node's identity"),
        ("global", "global variable"),
        ("shows-node", "start with different states"),
        ("batch-order", "a batch"),
    ]);
}

#[test]
#[ignore = "slow"]
fn snapshot_bugs_are_found() {
    assert_all_found(&[
        ("omits-field", "do not preserve the state"),
        ("omits-sessions", "do not preserve the state"),
        ("merges", "restore keeps state"),
        ("shallow-copy", "changes while later entries are applied"),
        ("disk+omits-field", "do not preserve the state"),
        ("disk+merges", "restore keeps state"),
    ]);
}

#[test]
#[ignore = "slow"]
fn durability_bugs_are_found() {
    assert_all_found(&[
        ("disk+no-index", "applied twice"),
        ("disk+index-last", "not stored atomically"),
        ("disk+in-place", "cannot start"),
        ("disk+reports-index+off-by-one", "stored index"),
        ("disk+reports-index+forgets-jobs", "restart loses state"),
    ]);
    let project = Project::new("index-first", "disk+index-first");
    assert_contains(&project.run(&["test"], 1), "not stored atomically");
}

#[test]
#[ignore = "slow"]
fn index_that_a_restore_leaves_stale_is_found() {
    let run = |variants: &str, exit| {
        Project::new(variants, &format!("disk+notes-index+{variants}")).run(&["test", "-v"], exit)
    };
    let text = run("stale", 1);
    assert_contains(&text, "FAIL applied index is stale");
    assert_contains(&text, "reported index 0 as applied, but had stored 1");
    for variants in ["updates-index", "restores-in-memory"] {
        assert!(!run(variants, 0).contains("a stale applied index"));
    }
    assert_contains(&run("index-of-start", 0), "not tested: a stale applied index after a restore");
}

#[test]
#[ignore = "slow"]
fn kill_is_named_and_said_to_be_needed_only_if_it_is() {
    for (variants, needs_kill) in [("saves-at-close", true), ("forgets-jobs", false)] {
        let text = Project::new(&format!("kill-{variants}"), &format!("disk+reports-index+{variants}"))
            .run(&["test", "--fail-fast"], 1);
        assert_contains(&text, "n2  is killed and restarts");
        assert_eq!(text.contains("it passes with a clean shutdown"), needs_kill, "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn step_that_only_sets_the_scene_is_not_the_cause() {
    // The wait changes a time in the log, and no replica reads its own clock.
    let text = Project::new("late-jobs", "omits-late-jobs").run(&["test", "--fail-fast"], 1);
    assert_contains(&text, "waits for");
    assert_contains(&text, "Likely cause: a snapshot and a restore do not preserve the state");
}

#[test]
#[ignore = "slow"]
fn bugs_of_a_single_replica_are_found() {
    assert_all_found(&[
        ("no-sessions", "retry takes effect again"),
        ("reuses-ids", "breaks the invariant"),
        ("panics", "apply fails on a command"),
        ("exits", "apply fails on a command"),
    ]);
}

#[test]
#[ignore = "slow"]
fn use_of_the_real_clock_is_found() {
    let project = Project::new("real-clock", "");
    project.write("whitewater.toml", &format!("machine = '{}'", queue::program("real-clock")));
    let text = project.run(&["test", "--only", "machine/clock", "--no-shrink"], 1);
    assert_contains(&text, "waits for one real second");
}

#[test]
#[ignore = "slow"]
fn incompatible_upgrades_are_found() {
    for (new, cause) in [
        ("new-rule", "applies an old entry differently"),
        ("new-result", "applies an old entry differently"),
        ("new-format", "misreads the old build's snapshot"),
    ] {
        let project = Project::new(new, "");
        project.set_upgrade("", new);
        assert_found(&project, &["--only", "upgrade"], cause);
    }
    let project = Project::new("new-files", "");
    project.set_upgrade("disk", "disk+new-files");
    assert_contains(&project.run(&["test", "--only", "upgrade"], 1), "misreads the old build's files");
}

#[test]
#[ignore = "slow"]
fn changed_rule_is_found_without_snapshots_but_a_new_field_passes() {
    let project = Project::new("no-snapshots", "");
    project.set_upgrade("no-snapshots", "no-snapshots+new-field");
    project.run(&["test", "--only", "upgrade"], 0);
    project.set_upgrade("no-snapshots", "no-snapshots+longer-lease");
    assert_found(&project, &["--only", "upgrade"], "applies an old entry differently");
}

#[test]
#[ignore = "slow"]
fn generator_that_changes_the_machine_is_named() {
    let text = Project::new("generator", "generator-writes").run(&["test", "--fail-fast"], 1);
    assert_contains(&text, "Likely cause: the command generator changes the machine.");
    assert_contains(&text, "whitewater replay machine/replicas --seed 1");
}

#[test]
#[ignore = "slow"]
fn pass_says_what_it_could_not_compare() {
    assert_contains(
        &Project::new("declines-often", "declines-often").run(&["test", "-v"], 0),
        "note: the state machine declined",
    );
    assert_contains(
        &Project::new("unread-files", "disk+ignores-files").run(&["test", "-v"], 0),
        "not tested: durable state",
    );
}

#[test]
#[ignore = "slow"]
fn pass_says_if_no_replica_ran_in_another_process() {
    let project = Project::new("one-process", "plain");
    let run = |seeds| project.run(&["fuzz", "machine/replicas", "--seeds", seeds], 0);
    let short = run("30");
    let long = run("200");
    for gap in ["not tested: global variables that differ between processes", "not tested: time zones; raise"]
    {
        assert_contains(&short, gap);
        assert!(!long.contains(gap), "{long}");
    }
}

#[test]
#[ignore = "slow"]
fn correct_machines_pass() {
    for variants in ["plain", "chatty", "runs-ahead", "disk", "disk+reports-index", "disk+runs-ahead"] {
        let text = Project::new(variants, variants).run(&["test", "-v"], 0);
        assert_contains(&text, "PASSED state machine queue: 150 runs passed, 0 failed\n");
        assert_contains(&text, "not tested: upgrades");
        assert_contains(&text, "locks");
        assert_contains(&text, "not tested: what apply does only on the node that proposed");
    }
}

#[test]
#[ignore = "slow"]
fn upgrade_may_add_fields_and_fix_the_old_builds_bugs() {
    let project = Project::new("compatible", "");
    project.set_upgrade("disk", "disk+new-field");
    assert_contains(&project.run(&["test"], 0), "225 runs passed, 0 failed\n");
    project.set_upgrade("omits-field", "");
    assert_contains(&project.run(&["test", "-v"], 0), "in which the old build fails on its own");
    project.set_upgrade("shows-node", "");
    assert_contains(&project.run(&["test"], 3), "the old build fails in every upgrade run");
}

#[test]
#[ignore = "slow"]
fn pass_without_evidence_is_incomplete() {
    for (variants, reason) in [
        ("idle", "no command changed the state"),
        ("rejects", "every command was rejected"),
        ("declines", "every snapshot with data was declined (not implemented)"),
        ("disk+no-files", "wrote no file"),
        ("huge", "exceeds the limit of 4 MiB"),
    ] {
        let text = Project::new(variants, variants).run(&["test"], 3);
        assert_contains(text.lines().last().unwrap(), "INCOMPLETE");
        assert_contains(&text, reason);
    }
}

#[test]
#[ignore = "slow"]
fn hangs_fail_their_runs_and_then_stop_the_test() {
    let text = Project::new("hangs", "hangs")
        .run(&["test", "--profile=whole", "--step-timeout", "2s", "--no-shrink", "-j", "3"], 1);
    assert_contains(&text, "FAIL apply hangs (panicked), 3 runs");
    assert_contains(&text, "did not respond within 2 s");
    assert_contains(&text, "stopped after 3 hangs");
}
