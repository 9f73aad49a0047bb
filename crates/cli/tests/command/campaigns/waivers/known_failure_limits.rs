//! Tests of recording known (accepted) failures in the project file, and of the limits on how often
//! a known failure may occur before the suite fails.

use super::{assert_contains, assert_exit, text_after_prefix};
use crate::common::temp_dir_with;
use std::fs;
use std::path::Path;
use whitewater_report::SUITE_VERSION;

const TEST_COMMAND: &str = "test --budget 100000 --no-shrink";

fn read_project_file(folder: &Path) -> String {
    fs::read_to_string(folder.join("whitewater.toml")).expect("the project exists")
}

#[test]
#[ignore = "slow"]
fn recorded_known_failures_pass_until_one_becomes_more_frequent() {
    let folder = temp_dir_with("known-recorded", &[("whitewater.toml", "# Ours.\nsystem = 'whitewater'\n")]);
    let test_command = format!("{TEST_COMMAND} --bug never-stores-vote");
    // Only a test that runs to the end knows how frequent a failure is.
    assert_contains(
        &assert_exit(1, &folder, &format!("{test_command} --profile ci -v")),
        "  budget = 100000\n",
    );
    fs::remove_dir_all(folder.join("reports")).unwrap();
    let _ = fs::remove_dir_all(folder.join("whitewater-regressions"));
    assert_contains(
        &assert_exit(0, &folder, &format!("{test_command} --record-known-failures")),
        "added persist_before_send: ",
    );
    let recorded_toml = read_project_file(&folder);
    assert!(
        recorded_toml.starts_with("# Ours.\n") && recorded_toml.contains("\nbudget = 100000\n"),
        "{recorded_toml}"
    );
    let text = assert_exit(0, &folder, &format!("{test_command} -v"));
    assert!(text.contains("(limit ") && !text.contains("unbounded"), "{text}");
    assert_exit(0, &folder, &format!("{test_command} --record-known-failures"));
    assert_eq!(read_project_file(&folder), recorded_toml);

    let lower_limit =
        |line: &str| if line.starts_with("runs = ") { "runs = 1\n".to_owned() } else { format!("{line}\n") };
    fs::write(folder.join("whitewater.toml"), recorded_toml.lines().map(lower_limit).collect::<String>())
        .unwrap();
    let text = assert_exit(1, &folder, &test_command);
    assert_contains(&text, "FAIL known failure is more frequent than recorded");
    assert_exit(1, &folder, text_after_prefix(&text, "  whitewater "));
    assert_contains(
        &assert_exit(1, &folder, &format!("{test_command} --format junit")),
        "more frequent than recorded",
    );
}

#[test]
#[ignore = "slow"]
fn known_failure_limit_applies_to_the_total_across_merged_shards() {
    let known_failure_toml = "system = 'whitewater'\n[[known_failure]]\nproperty = 'persist_before_send'\n\
                 cause = 'DiskHolds + Voted on RequestVote'\nreason = 'r'\nruns = 1\nbudget = 16000000\n";
    let folder = temp_dir_with("known-shards", &[("whitewater.toml", known_failure_toml)]);
    let other_failure_flags = ["", " on AppendEntries reply", " on RequestVote reply"]
        .map(|trigger| format!("--known-failure 'persist_before_send: DiskHolds + Voted{trigger}'"))
        .join(" ");
    let test_command =
        format!("test -k first-leader --budget 16000000 --bug never-stores-vote {other_failure_flags}");
    for shard in 1..=3 {
        assert_exit(0, &folder, &format!("{test_command} --shard {shard}/3 --report-dir shards/{shard}"));
    }
    assert_contains(&assert_exit(1, &folder, "merge shards --report-dir merged"), "at most 7 may");
}

#[test]
#[ignore = "slow"]
fn rerecording_a_known_failure_keeps_its_user_written_reason() {
    let known_failure_toml = "system = 'whitewater'\n[[known_failure]]\nproperty = 'progress'\n\
                 cause = 'no leader in suite-small'\nreason = 'votes only once'\n";
    // Skip the liveness scenario: its unmet performance bounds cannot be listed as known failures.
    let project_toml = format!("{known_failure_toml}[profile.default]\nskip = ['liveness']\n");
    let folder = temp_dir_with("known-symptom", &[("whitewater.toml", &project_toml)]);
    let text = assert_exit(0, &folder, "fuzz suite/small --seeds 3 --bug votes-once-and-for-all");
    assert_contains(&text, "1 unbounded known failure would hide");
    assert_contains(&text, "KNOWN: progress");
    let text = assert_exit(
        0,
        &folder,
        &format!("{TEST_COMMAND} --bug votes-once-and-for-all --record-known-failures"),
    );
    assert_contains(&text, "replaced progress: no leader in suite-small");
    assert_contains(
        &read_project_file(&folder),
        "cause = \"no leader; votes are refused\"\nreason = \"votes only once\"",
    );
    assert!(!read_project_file(&folder).contains("suite-small"));
}

#[test]
#[ignore = "slow"]
fn entries_of_another_version_are_named_in_every_run() {
    let entry = "system = 'whitewater'\n[[known_failure]]\nproperty = 'leader_completeness'\nreason = 'r'\n\
                 cause = 'CommittedIn + LeadsWithout on RequestVote reply'\nruns = 1\nbudget = 9\n";
    for (suite, is_stale, is_older) in [(3, true, true), (SUITE_VERSION, false, false), (99, true, false)] {
        let folder =
            temp_dir_with("known-versions", &[("whitewater.toml", &format!("{entry}suite = {suite}"))]);
        for command in ["test -k first-leader --for 1s -v", "test -k first-leader --budget 1 -v"] {
            let text = assert_exit(0, &folder, command);
            assert_eq!(text.contains("; stale counts in 1 known failure"), is_stale, "{text}");
            assert_eq!(
                text.contains("may be wrong; run `whitewater test --record-known-failures`"),
                is_stale,
                "{text}"
            );
        }
        let text = assert_exit(
            1,
            &folder,
            "fuzz campaign/small --seeds 4 --bug votes-without-log-check --no-shrink",
        );
        assert_eq!(text.contains("on RequestVote` is newer than your known failures"), is_older, "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn recording_lists_causes_that_only_other_seeds_have() {
    let folder = temp_dir_with("known-rare", &[("whitewater.toml", "system = 'whitewater'\n")]);
    let text = assert_exit(0, &folder, &format!("{TEST_COMMAND} --bug forgets-vote --record-known-failures"));
    assert_contains(&text, " more runs, some causes have occurred only once");
    let rare =
        text.lines().find_map(|line| line.strip_prefix("added ")?.strip_suffix(" (only with other seeds)"));
    let (_, cause) = rare.and_then(|rare| rare.split_once(": ")).unwrap_or_else(|| panic!("{text}"));
    assert_contains(
        &read_project_file(&folder),
        &format!("cause = \"{cause}\"\nreason = \"not fixed yet\"\nruns = 0\n"),
    );
}

#[test]
#[ignore = "slow"]
fn invalid_known_failure_entries_and_flags_are_rejected() {
    let known_failure_toml =
        "[[known_failure]]\nproperty = 'progress'\ncause = 'a'\nreason = 'b'\nruns = 3\n";
    let folder = temp_dir_with("known-invalid", &[("whitewater.toml", known_failure_toml)]);
    assert_contains(&assert_exit(2, &folder, "check"), "missing key `budget`");
    assert_contains(
        &assert_exit(2, &folder, "test --no-project --record-known-failures"),
        "needs a project file",
    );
    assert_contains(&assert_exit(2, &folder, "test -k small --record-known-failures"), "cannot be used with");
}

#[test]
#[ignore = "slow"]
fn run_ended_by_a_known_violation_is_not_counted_as_checking_liveness() {
    let folder = temp_dir_with("known-no-recovery", &[("whitewater.toml", "system = 'whitewater'\n")]);
    let scenario_json = |name: &str, fields: &str| {
        format!(
            r#"{{ "version": 1, "name": "{name}", "about": "A test.", "nodes": 3, "run_for": "1s", "seed": 1, "seeds": "fixed", {fields} }}"#
        )
    };
    let data_loss_fields = r#""beyond_raft": true, "clients": [{ "count": 1, "every": "20ms" }],
        "timeline": [{ "at": "800ms", "do": { "wipe": { "node": "all" } } }]"#;
    fs::create_dir(folder.join("scenarios")).unwrap();
    fs::write(folder.join("scenarios/own-lossy.json"), scenario_json("own-lossy", data_loss_fields)).unwrap();
    fs::write(folder.join("scenarios/own-calm.json"), scenario_json("own-calm", r#""settle": false"#))
        .unwrap();
    let text = assert_exit(1, &folder, "run scenarios/own-lossy.json -v");
    let known_failure_lines = text
        .lines()
        .skip_while(|line| !line.contains("[[known_failure]]"))
        .take_while(|line| line.starts_with("  "));
    fs::write(
        folder.join("whitewater.toml"),
        read_project_file(&folder) + &Vec::from_iter(known_failure_lines).join("\n"),
    )
    .unwrap();
    assert_contains(&assert_exit(3, &folder, "test -k own-"), "no run passed the recovery check");
}
