//! Bugs that need a long log, a large value, a failing disk or a mixed cluster are found, and their fixes pass.

use super::{Project, assert_contains, queue};

fn project(variants: &str, old_variants: Option<&str>) -> Project {
    let project = Project::new(&format!("registry-{variants}-{}", old_variants.is_some()), "");
    set_builds(&project, variants, old_variants);
    project
}

fn set_builds(project: &Project, variants: &str, old_variants: Option<&str>) {
    let line = |key, variants| format!("{key} = '{}'\n", queue::program_of("registry", variants));
    let builds =
        line("machine", variants) + &old_variants.map(|old| line("old_machine", old)).unwrap_or_default();
    // The profile `whole` goes on after a failure.
    let profile = "machine_runs = 200\nskip = ['machine/clock']\n";
    project
        .write("whitewater.toml", &format!("{builds}[profile.default]\n{profile}[profile.whole]\n{profile}"));
}

/// Checks that a scenario fails with a short report that has this text, and that the saved regression fails too.
#[track_caller]
fn assert_found(project: &Project, scenario: &str, expected: &str) {
    let text = project.run(&["test", "--profile=whole", "--only", scenario], 1);
    assert_contains(&text, expected);
    assert!(text.rsplit_once("\nFAIL ").unwrap().1.lines().count() < 24, "{text}");
    project.run(&["test", "--regressions"], 1);
}

#[test]
#[ignore = "slow"]
fn bugs_at_large_sizes_and_numbers_are_found() {
    for (variants, scenario, expected) in [
        ("10-bit-count", "machine/long-log", "applies 1,020 more entries"),
        ("outgrows-snapshots", "machine/long-log", "snapshots fail for good"),
        ("16-bit-index", "replicas", "It passes with small indexes"),
        ("16-bit-length", "replicas", "A value is large"),
        ("expires-in-a-year", "replicas", "waits for 400 d"),
        ("ascii", "replicas", "do not preserve the state"),
    ] {
        assert_found(&project(variants, None), scenario, expected);
    }
}

#[test]
#[ignore = "slow"]
fn state_gets_many_keys_or_the_pass_says_that_it_did_not() {
    let run = |variants, exit| {
        project(variants, None).run(&["fuzz", "machine/long-log", "--seeds", "6", "--no-shrink"], exit)
    };
    assert_contains(&run("any-key+one-page", 1), "FAIL replica states differ");
    assert_contains(&run("one-page", 0), "not tested: states with many keys");
    let text = run("any-key", 0);
    assert!(text.contains("largest collection") && !text.contains("many keys"), "{text}");
}

#[test]
#[ignore = "slow"]
fn old_state_is_migrated_and_a_follower_installs_many_snapshots() {
    let migration = project("any-key+new-format+migrates-one-page", Some("any-key"));
    let text = migration.run(&["fuzz", "machine/upgrade", "--seeds", "1000", "--fail-fast"], 1);
    assert_contains(&text, "the new build misreads the old build's snapshot");
    let text =
        project("any-key+new-format", Some("any-key")).run(&["fuzz", "machine/upgrade", "--seeds", "125"], 0);
    assert_contains(&text, "not tested: upgrades of a collection with over ");
    let text = project("leaks-in-restore", None)
        .run(&["fuzz", "machine/long-log", "--seeds", "10", "--no-shrink"], 1);
    assert_contains(&text, "too many open files");
}

#[test]
#[ignore = "slow"]
fn upgrade_from_the_same_command_is_incomplete() {
    let text = project("same", Some("same")).run(&["test", "--only", "upgrade"], 3);
    assert_contains(&text, "`old_machine` is the same command as `machine`");
}

#[test]
#[ignore = "slow"]
fn bugs_in_the_rest_of_a_replicas_life_are_found() {
    for (variants, expected) in [
        ("disk+marks-first", "crashes inside that start"),
        ("disk+rewrites", "crashes inside that snapshot"),
        ("disk+skips-at-shutdown", "a shutdown inside a call"),
        ("clears-on-step-down", "depends on which node leads"),
        ("salt", "differs from one process to the next"),
        ("sheltered+salt", "differs from one process to the next"),
    ] {
        assert_found(&project(variants, None), "replicas", expected);
    }
}

#[test]
#[ignore = "slow"]
#[cfg(target_os = "linux")]
fn missing_fsyncs_ignored_write_errors_and_local_time_are_found() {
    for (variants, expected) in [
        ("disk+no-fsync", "not synced, and lost: write new"),
        ("no-restore+no-folder-fsync", "not synced, and lost: rename"),
        ("disk+returns-io-error", "continues after a failed write"),
    ] {
        assert_found(&project(variants, None), "machine/disk", expected);
    }
    assert_found(&project("zone", None), "replicas", "depends on the local time zone");
    // A replica that restores its snapshot can lose a rename.
    for variants in ["disk+no-folder-fsync", "no-restore"] {
        let text = project(variants, None).run(&["test", "-v"], 0);
        for evidence in ["power failures", "full disks", "interrupted calls", "longest log 1,300 entries"] {
            assert_contains(&text, evidence);
        }
    }
}

#[test]
#[ignore = "slow"]
fn excluded_events_do_not_happen_and_are_named() {
    assert_found(&project("exclusive", None), "replicas", "a snapshot is open");
    assert_found(&project("clock", None), "replicas", "local clock");
    for variants in ["sheltered+exclusive+clock", "sheltered+zone"] {
        let text = project(variants, None).run(&["test", "-v"], 0);
        assert_contains(&text, "excludes: restore_during_snapshot, clock_skew, time_zones");
    }
}

#[test]
#[ignore = "slow"]
fn rolling_upgrade_fails_only_a_machine_with_a_version_gate() {
    assert_contains(&project("gated+clears", Some("")).run(&["test"], 0), " rollbacks");
    assert_found(&project("gated+clears+ignores-gate", Some("")), "rolling", "Hold such commands back");
    let new_format = project("gated+new-format", Some(""));
    assert_found(&new_format, "rolling", "the old build misreads the new build's snapshot");
    assert_found(&new_format, "rolling", "the old build cannot use what the new build has stored");
    let text = project("clears+ignores-gate", Some("")).run(&["test"], 3);
    assert_contains(&text, "INCOMPLETE");
    assert_contains(&text, "the old build fails under a leader with the new one");
}

#[test]
#[ignore = "slow"]
fn reworded_error_is_a_note_and_a_known_result_hides_no_divergence() {
    let project = project("reworded", Some(""));
    assert_contains(&project.run(&["test", "-v"], 0), r#"Err("missing") is now Err("no such key")"#);
    set_builds(&project, "reworded+refuses", Some(""));
    project.run(&["test", "--profile=whole", "--only", "upgrade", "--no-shrink"], 1);
    let summary = project.summary();
    let symptoms = summary["machine"]["failures"].to_string();
    assert_contains(&symptoms, "upgrade: result differs");
    assert_contains(&symptoms, "upgrade: state differs");
}

#[test]
#[ignore = "slow"]
#[cfg(unix)]
fn saved_calls_repeat_a_crash_without_whitewater() {
    let project = project("disk+marks-first", None);
    project.run(&["test", "--only", "replicas"], 1);
    let report = project.run(&["replay", "--debugger", "other"], 1);
    let command = report.lines().find(|line| line.contains("WHITEWATER_CALLS=")).unwrap();
    let repeat = || std::process::Command::new("sh").args(["-c", command]).output().unwrap().stderr;
    let output = String::from_utf8(repeat()).unwrap();
    // Only the files that the crash has left make the next start fail.
    assert_contains(output.split_once(" restarts\n").unwrap().1, "panic");
    assert_eq!(output.as_bytes(), repeat());
}
