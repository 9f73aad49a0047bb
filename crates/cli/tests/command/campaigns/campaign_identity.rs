//! `--resume` and `merge` combine results only if they come from the same campaign and system.

use crate::campaigns::fake_system::{FakeRunner, TempProject, fake_scenario, verdict_for_letter};
use crate::campaigns::fuzz::KillOnDrop;
use crate::common::{cli_command, stderr, stdout, temp_dir_with};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use whitewater_sim::verdict::Verdict;

/// Converts a JSON campaign report to the format of older releases, by removing newer fields such
/// as the campaign identity and the checksum.
pub(crate) fn to_legacy_report_format(text: &str) -> String {
    let mut document: Value = serde_json::from_str(text).expect("it is JSON");
    let remove_field =
        |object: &mut Value, field| _ = object.as_object_mut().expect("it is an object").remove(field);
    ["identity", "result", "checksum"].into_iter().for_each(|field| remove_field(&mut document, field));
    document["scenarios"]
        .as_array_mut()
        .into_iter()
        .flatten()
        .for_each(|scenario| remove_field(scenario, "skipped_runs"));
    format!("{document:#}")
}

#[test]
#[ignore = "slow"]
fn time_limited_campaign_is_not_resumed_with_a_different_seed_range() {
    let project = TempProject::new("identity-seeds", &["a-pvpppp"]);
    assert_eq!(project.fuzz("reports", "--for 9m --resume --seeds 3..6").0, 0);
    assert_eq!(project.fuzz("reports", "--for 9m --resume --seeds 1..5").0, 1);
}

#[test]
#[ignore = "slow"]
fn results_are_not_resumed_or_merged_after_the_system_under_test_changes() {
    let mut project = TempProject::new("identity-behaviour", &["a-p"]);
    assert_eq!(project.fuzz("reports", "--seeds 50 --resume").0, 0);
    assert_eq!(project.fuzz("shards/1", "--seeds 50 --shard 1/2").0, 0);
    project.new_runner = || {
        Box::new(FakeRunner(|plan| {
            Ok(Verdict { digest: 7, ..verdict_for_letter(plan, if plan.seed == 49 { 'v' } else { 'p' })? })
        }))
    };
    assert_eq!(project.fuzz("reports", "--seeds 50 --resume").0, 1);
    assert_eq!(project.fuzz("shards/2", "--seeds 50 --shard 2/2").0, 0);
    assert_eq!(project.merge("").0, 2);
}

#[test]
#[ignore = "slow"]
fn time_limited_shards_merge_only_if_complete_and_of_one_seed_range() {
    let mut project = TempProject::new("identity-timed", &["a-ps", "refused-p"]);
    project.write_file(
        "scenarios/fixed.json",
        &fake_scenario("fixed-p").replace("\"nodes\"", r#""seed": 1, "seeds": "fixed", "nodes""#),
    );
    project.fuzz("shards/1", "--for 9m --seeds 1..6 --shard 1/2");
    for (seeds, is_interrupted, expected_code) in
        [("3..6", false, 2), ("1..4", false, 2), ("1..6", false, 3), ("1..6", true, 3)]
    {
        project.stop_requested = is_interrupted.into();
        project.fuzz("shards/2", &format!("--for 9m --seeds {seeds} --shard 2/2"));
        let (exit_code, text) = project.merge("");
        assert_eq!(exit_code, expected_code, "{seeds} {is_interrupted}: {text}");
        // In a complete merge, only the seeds that the system refuses are undecided.
        let is_complete = text.ends_with("6 runs passed, 0 failed, 1 skipped; 2 items undecided\n");
        assert_eq!(is_complete, expected_code == 3 && !is_interrupted, "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn edited_checkpoint_or_shard_report_is_not_trusted() {
    let project = TempProject::new("identity-files", &["a-pv"]);
    let hide_violation = |file: &str| {
        project.write_file(file, &project.read_file(file).replace("\"violated\": 1", "\"violated\": 0"))
    };
    project.fuzz("reports", "--seeds 4 --resume");
    hide_violation("reports/progress");
    assert!(project.fuzz("reports", "--seeds 4 --resume").1.contains("3 runs passed, 1 failed"));
    project.write_file(
        "reports/progress",
        &format!("00000000000000ff\n{}", to_legacy_report_format(&project.read_file("reports/progress"))),
    );
    assert!(project.fuzz("reports", "--seeds 4 --resume").1.contains("3 runs passed, 1 failed"));
    let summary_files = [1, 2].map(|shard| {
        project.fuzz(&format!("shards/{shard}"), &format!("--seeds 4 --shard {shard}/2"));
        format!("shards/{shard}/latest/summary.json")
    });
    let intact_summary = project.read_file(&summary_files[1]);
    hide_violation(&summary_files[1]);
    assert_eq!(project.merge("").0, 2);
    project.write_file(&summary_files[1], &intact_summary.replace('\n', "\r\n"));
    assert_eq!(project.merge("").0, 1);
    for (file, expected_code) in summary_files.iter().zip([2, 1]) {
        project.write_file(file, &to_legacy_report_format(&project.read_file(file)));
        assert_eq!(project.merge("").0, expected_code);
    }
    project.write_file(
        &summary_files[0],
        &project.read_file(&summary_files[0]).replace("\"of\": 2", "\"of\": 1000000000000"),
    );
    assert_eq!(project.run("merge @/shards/1 --report-dir @/merged").0, 2);
    assert_eq!(project.fuzz("shards/1", "--shard 1/1000000000000").0, 2);
}

/// Creates a folder with a shell script to test as an external program. The script reads which
/// fault to simulate from `lib/fault`, a file that the campaign's checksums do not cover.
fn external_program_dir(test_name: &str) -> PathBuf {
    let main_script = format!("set -- $(cat lib/fault)\n{}", include_str!("../program.sh"));
    let idle_scenario = fake_scenario("idle").replace(r#""system": "fake""#, r#""settle": false"#);
    temp_dir_with(
        test_name,
        &[("main.sh", &main_script), ("lib/util.sh", ""), ("lib/fault", ""), ("idle.json", &idle_scenario)],
    )
}

fn run_cli(folder: &Path, command_line: &str) -> (Option<i32>, String) {
    let output = cli_command(&[])
        .args(shlex::split(command_line).expect("quotes match"))
        .current_dir(folder)
        .output()
        .expect("it starts");
    (output.status.code(), stdout(&output) + &stderr(&output))
}

const FUZZ_COMMAND: &str = "fuzz idle.json --seeds 4 --no-shrink --program 'sh main.sh'";

#[test]
#[ignore = "slow"]
fn resume_reruns_a_finished_campaign_of_an_external_program() {
    let folder = external_program_dir("identity-finished");
    let resume = || run_cli(&folder, &format!("{FUZZ_COMMAND} --resume"));
    assert!(resume().1.contains("PASSED program `sh main.sh`: 4 runs"));
    assert!(resume().1.contains("that campaign has finished"));
    fs::write(folder.join("lib/fault"), "catches").unwrap();
    assert_eq!(resume().0, Some(1));
}

#[test]
#[ignore = "slow"]
fn shards_merge_only_if_the_external_program_is_unchanged() {
    let folder = external_program_dir("identity-program");
    let run_shard = |fuzz_command: &str, shard_number| {
        run_cli(
            &folder,
            &format!("{fuzz_command} --shard {shard_number}/2 --report-dir shards/{shard_number}"),
        )
    };
    let assert_merge_result = |expected_code, expected: &str| {
        let (exit_code, text) = run_cli(&folder, "merge shards");
        assert!(exit_code == Some(expected_code) && text.contains(expected), "{exit_code:?}: {text}");
    };
    run_shard(FUZZ_COMMAND, 1);
    run_shard(FUZZ_COMMAND, 2);
    assert_merge_result(0, "PASSED program `sh main.sh`");
    assert_eq!(run_shard(&FUZZ_COMMAND.replace("main", "absent"), 2).0, Some(2));
    assert_merge_result(3, "missing or incomplete: shard 2 (of 2)");
    run_shard(&FUZZ_COMMAND.replace("main.sh", "main.sh x"), 2);
    assert_merge_result(2, "the programs differ");
    fs::write(folder.join("lib/fault"), "catches").unwrap();
    run_shard(FUZZ_COMMAND, 2);
    assert_merge_result(2, "the same seeds give different runs");
    run_shard(FUZZ_COMMAND, 1);
    assert_merge_result(1, "whitewater --program 'sh main.sh' replay reports/failures/");
    fs::write(folder.join("lib/util.sh"), "# edited").unwrap();
    run_shard(FUZZ_COMMAND, 2);
    assert_merge_result(2, "file lib/util.sh differs");
}

#[test]
#[ignore = "slow"]
fn killed_campaign_invalidates_the_previous_passing_report() {
    let folder = temp_dir_with("identity-killed", &[]);
    assert_eq!(run_cli(&folder, "fuzz election/first-leader --seeds 1").0, Some(0));
    let mut long_campaign = cli_command(&["fuzz", "campaign/small", "--for", "99m"]);
    let mut child = KillOnDrop(long_campaign.current_dir(&folder).stderr(Stdio::piped()).spawn().unwrap());
    BufReader::new(child.0.stderr.take().unwrap()).read_line(&mut String::new()).unwrap();
    drop(child);
    assert!(fs::read_to_string(folder.join("reports/latest/junit.xml")).unwrap().contains("<failure"));
    assert_eq!(run_cli(&folder, "merge reports --report-dir merged").0, Some(3));
}

#[test]
#[ignore = "slow"]
fn usage_error_invalidates_the_previous_passing_report() {
    let folder = external_program_dir("identity-no-result");
    for command_line in [&FUZZ_COMMAND.replace("main", "absent"), "merge absent"] {
        assert_eq!((run_cli(&folder, FUZZ_COMMAND).0, run_cli(&folder, command_line).0), (Some(0), Some(2)));
        assert!(fs::read_to_string(folder.join("reports/latest/junit.xml")).unwrap().contains("<failure"));
    }
}
