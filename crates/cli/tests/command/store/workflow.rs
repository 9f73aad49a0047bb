//! A store's failures go through the same workflow as a cluster's.

use super::Project;
use crate::component::assert_contains;
use serde_json::Value;
use std::fs;

const CRASH_ONLY: [&str; 3] = ["test", "--only", "store/crash"];

fn capsule_path(project: &Project) -> String {
    let failures = project.summary()["store"]["failures"].clone();
    let is_loss = |failure: &&Value| failure["property"] == "acknowledged_means_kept";
    let failure = failures.as_array().unwrap().iter().find(is_loss).unwrap();
    format!("reports/failures/{}", failure["capsule"].as_str().unwrap())
}

#[test]
fn failure_is_saved_and_stays_tested_after_its_fix() {
    let project = Project::new("regression", "wal+no-fsync", 1);
    let output = project.run(&CRASH_ONLY, 1);
    assert_contains(&output, "Saved 1 regression in whitewater-regressions (commit this folder)");
    let (capsule, regressions) = (capsule_path(&project), project.regressions());
    assert_contains(&regressions[0], "whitewater-regressions/store-entries-lost-power-");
    assert_contains(&output, &format!("whitewater replay {capsule}\n"));
    assert_contains(
        &project.read("reports/latest/junit.xml"),
        "log store: entries are lost after a power failure",
    );
    assert!(!project.read(&regressions[0]).contains("crashed"));
    assert_contains(&project.run(&["test", "--regressions"], 1), "the saved steps still fail");
    project.run(&CRASH_ONLY, 1);
    assert_eq!(project.regressions(), regressions);

    project.set_store("wal", 1, "");
    assert_contains(&project.run(&["test", "--regressions"], 0), "1 regression");
    assert_contains(&project.run(&["replay", &regressions[0]], 5), "no failure");
    // The fix changes what is written, so it cannot repair the folder that the bug has left.
    assert_contains(
        &project.run(&["replay", &capsule], 1),
        "The steps pass now, but the store still fails on the folder",
    );
    project.write("whitewater.toml", "system = 'whitewater'");
    assert_contains(
        &project.run(&["test", "--regressions"], 3),
        "it tests a log store, but no `store` is set",
    );
}

#[test]
fn replay_lists_every_operation_and_restores_the_crashed_folder() {
    let project = Project::new("replay", "wal+no-fsync", 1);
    project.run(&CRASH_ONLY, 1);
    fs::remove_dir_all(project.path().join("reports/crashed")).unwrap();
    let output = project.run(&["replay", &capsule_path(&project)], 1);
    for line in [
        "    open\n      create log\n",
        "      rename vote.new to vote\n",
        " LOST\n",
        "    -- the power fails --\n",
    ] {
        assert_contains(&output, line);
    }
    let folder =
        project.path().join(output.lines().find_map(|line| line.strip_prefix("  Crashed folder: ")).unwrap());
    assert_eq!(["log", "vote"].map(|name| fs::read(folder.join(name)).unwrap().len()), [0, 40]);
    let json: Value =
        serde_json::from_str(&project.run(&["why", "-q", &capsule_path(&project), "--format", "json"], 1))
            .unwrap();
    assert_eq!((&json["format"], &json["store"]), (&"whitewater/store-run".into(), &"Wal".into()));
    assert_contains(
        &project.run(&["shrink", "store/crash", "--seed", "1"], 0),
        "wrote reports/shrunk/store-",
    );
    assert_contains(&project.run(&["run", "store/crash"], 2), "not a log store's");
    assert_contains(
        &project.run(&["fuzz", "store/crash", "--seeds", "1", "--no-shrink"], 1),
        "FAILED log store",
    );
}

#[test]
fn known_failure_passes_but_hides_no_other_bug() {
    let project = Project::new("known", "wal+vote-in-place", 1);
    project.run(&["test", "--record-known-failures"], 0);
    let text = project.read("whitewater.toml");
    assert_contains(&text, "store: store does not open: vote is damaged");
    assert_contains(&project.run(&CRASH_ONLY, 0), "known");
    project.write("whitewater.toml", &text.replace("vote-in-place", "vote-in-place+no-fsync"));
    assert_contains(&project.run(&CRASH_ONLY, 1), "FAIL entries are lost");
}

#[test]
fn known_failure_that_ends_every_run_is_incomplete() {
    let project = Project::new("all-known", "vote+write+cannot-vote", 1);
    project.run(&["test", "--record-known-failures"], 3);
    assert_contains(&project.run(&["test"], 3), "a known failure ended every run of the log store");
}

#[test]
fn results_are_equal_for_any_threads_and_shards() {
    let project = Project::new("shards", "wal+no-checksum", 12);
    let results = |args: &[&str], exit| {
        _ = fs::remove_dir_all(project.path().join("whitewater-regressions"));
        project.run(args, exit);
        project.summary()["store"].clone()
    };
    // The default profile stops at its first failure, unless it runs as a shard.
    project.set_store("wal+no-checksum", 12, "[profile.whole]\nstore_runs = 12");
    let test = ["test", "--profile=whole", "--only", "store/crash"];
    let whole = results(&[&test[..], &["-j", "1"]].concat(), 1);
    fs::remove_dir_all(project.path().join("whitewater-regressions")).unwrap();
    for shard in ["1", "2"] {
        let options = ["-j", "3", "--shard", &format!("{shard}/2"), "--report-dir", shard];
        project.try_run(&[&test[..], &options].concat());
    }
    assert_eq!(results(&["merge", "1", "2"], 1), whole);
}

#[test]
fn report_names_the_disk_mode_for_the_raft() {
    let project = Project::new("mode", "wal", 6);
    let store_only = [&CRASH_ONLY[..], &["-v"]].concat();
    let needed = "the store can keep part of a write, so your Raft must pass with `atomic_writes = false`";
    assert_contains(&project.run(&store_only, 0), needed);
    let both = ["test", "-v", "--only", "store/crash", "--only", "first-leader", "--budget", "900000"];
    project.set_store("wal", 200, "system = 'whitewater'");
    assert_contains(
        &project.run(&both, 3),
        "the store can keep part of a write, but the Raft was not tested on such a disk",
    );
    project.set_store("wal", 200, "system = 'whitewater'\nassume.atomic_writes = false");
    assert_contains(&project.run(&both, 0), "and the Raft ran with `atomic_writes = false`");
    project.set_store("vote+write", 1, "");
    assert_contains(&project.run(&store_only, 0), "the store kept only whole writes, in order");
}

#[test]
fn check_reports_declarations_and_errors_without_a_fault() {
    let project = Project::new("check", "wal", 1);
    assert_contains(
        &project.run(&["check"], 0),
        "log store Wal follows the protocol, and declares vote, log, snapshot, detects_corruption",
    );
    project.set_store("vote+write+cannot-open", 1, "");
    assert_contains(&project.run(&["check"], 2), "open fails: no licence");
    project.write("whitewater.toml", "store = 'true'");
    assert_contains(&project.run(&["test"], 2), "the log store `true` does not answer");
    assert_contains(&project.run(&["schema", "store"], 0), "# The log store protocol");
}

#[test]
fn format_1_capsule_opens_and_damage_is_explained() {
    let project = Project::new("format", "wal+keeps-torn-tail", 1);
    let text = include_str!("format-1.json");
    project.write("saved.json", text);
    assert_contains(&project.run(&["why", "saved.json"], 1), "FAIL next restart loads wrong data");
    project.set_store("wal", 1, "");
    project.run(&["why", "saved.json"], 5);
    for (old, new, message) in [
        ("\"version\": 1", "\"version\": 2", "update Whitewater"),
        ("\"do\":\"append\"", "\"do\":\"apend\"", "unknown variant `apend`"),
        ("\"sizes\":[", "\"sizes\":[4000000000,", "step 1 needs"),
        (
            "\"steps\": [",
            r#""steps": [{"do":"fill","count":1,"batch":0,"size":1,"spread":0},"#,
            "step 1 needs a `count`",
        ),
        ("\"path\":\"data/log\"", "\"path\":\"data/../../log\"", "not inside a saved folder"),
        ("\"oldest\":[", "\"oldest\":[99", "out of range"),
    ] {
        assert!(text.contains(old), "{old}");
        project.write("saved.json", &text.replacen(old, new, 1));
        assert_contains(&project.run(&["why", "saved.json"], 2), message);
    }
}
