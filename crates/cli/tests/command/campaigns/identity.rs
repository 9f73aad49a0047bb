//! `--resume` and `merge` combine results only if they come from the same campaign and system.

use crate::campaigns::fake_system::{FakeRunner, Project, fake_scenario, verdict_for};
use crate::campaigns::fuzz::KillOnDrop;
use crate::common::{cli_command, stderr, stdout, temp_dir_with};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use whitewater_sim::verdict::Verdict;

/// Converts a report to the format of older releases, which had no identity or checksum.
pub(crate) fn as_older_release(text: &str) -> String {
    let mut document: Value = serde_json::from_str(text).expect("it is JSON");
    let remove =
        |object: &mut Value, field| _ = object.as_object_mut().expect("it is an object").remove(field);
    ["identity", "result", "checksum"].into_iter().for_each(|field| remove(&mut document, field));
    document["scenarios"]
        .as_array_mut()
        .into_iter()
        .flatten()
        .for_each(|scenario| remove(scenario, "skipped_runs"));
    format!("{document:#}")
}

#[test]
fn a_timed_campaign_is_not_resumed_with_other_seeds() {
    let project = Project::new("identity-seeds", &["a-pvpppp"]);
    assert_eq!(project.fuzz("reports", "--for 9m --resume --seeds 3..6").0, 0);
    assert_eq!(project.fuzz("reports", "--for 9m --resume --seeds 1..5").0, 1);
}

#[test]
fn a_system_that_behaves_differently_is_neither_resumed_nor_merged() {
    let mut project = Project::new("identity-behaviour", &["a-p"]);
    assert_eq!(project.fuzz("reports", "--seeds 50 --resume").0, 0);
    assert_eq!(project.fuzz("shards/1", "--seeds 50 --shard 1/2").0, 0);
    project.runner = || {
        Box::new(FakeRunner(|plan| {
            Ok(Verdict { digest: 7, ..verdict_for(plan, if plan.seed == 49 { 'v' } else { 'p' })? })
        }))
    };
    assert_eq!(project.fuzz("reports", "--seeds 50 --resume").0, 1);
    assert_eq!(project.fuzz("shards/2", "--seeds 50 --shard 2/2").0, 0);
    assert_eq!(project.merge("").0, 2);
}

#[test]
fn timed_shards_merge_only_with_equal_seeds_and_no_interruption() {
    let mut project = Project::new("identity-timed", &["a-ps", "refused-p"]);
    project.write(
        "scenarios/fixed.json",
        &fake_scenario("fixed-p").replace("\"nodes\"", r#""seed": 1, "seeds": "fixed", "nodes""#),
    );
    project.fuzz("shards/1", "--for 9m --seeds 1..6 --shard 1/2");
    for (seeds, stop, code) in [("3..6", false, 2), ("1..4", false, 2), ("1..6", false, 0), ("1..6", true, 3)]
    {
        project.stop = stop.into();
        project.fuzz("shards/2", &format!("--for 9m --seeds {seeds} --shard 2/2"));
        let (exit, text) = project.merge("");
        assert_eq!(exit, code, "{seeds} {stop}: {text}");
        assert!(code != 0 || text.ends_with("6 runs passed, 0 failed, 1 skipped\n"), "{text}");
    }
}

#[test]
fn tampered_reports_are_rejected_and_older_formats_are_accepted() {
    let project = Project::new("identity-files", &["a-pv"]);
    let tamper =
        |file: &str| project.write(file, &project.read(file).replace("\"violated\": 1", "\"violated\": 0"));
    project.fuzz("reports", "--seeds 4 --resume");
    tamper("reports/progress");
    assert!(project.fuzz("reports", "--seeds 4 --resume").1.contains("3 runs passed, 1 failed"));
    project.write(
        "reports/progress",
        &format!("00000000000000ff\n{}", as_older_release(&project.read("reports/progress"))),
    );
    assert!(project.fuzz("reports", "--seeds 4 --resume").1.contains("3 runs passed, 1 failed"));
    let files = [1, 2].map(|shard| {
        project.fuzz(&format!("shards/{shard}"), &format!("--seeds 4 --shard {shard}/2"));
        format!("shards/{shard}/latest/summary.json")
    });
    let intact = project.read(&files[1]);
    tamper(&files[1]);
    assert_eq!(project.merge("").0, 2);
    project.write(&files[1], &intact.replace('\n', "\r\n"));
    assert_eq!(project.merge("").0, 1);
    for (file, code) in files.iter().zip([2, 1]) {
        project.write(file, &as_older_release(&project.read(file)));
        assert_eq!(project.merge("").0, code);
    }
    project.write(&files[0], &project.read(&files[0]).replace("\"of\": 2", "\"of\": 1000000000000"));
    assert_eq!(project.run("merge @/shards/1 --report-dir @/merged").0, 2);
    assert_eq!(project.fuzz("shards/1", "--shard 1/1000000000000").0, 2);
}

/// Creates a folder with an external program whose fault is selected by a file that no checksum
/// covers.
fn program_folder(test: &str) -> PathBuf {
    let main = format!("set -- $(cat lib/fault)\n{}", include_str!("../program.sh"));
    let idle = fake_scenario("idle").replace(r#""system": "fake""#, r#""settle": false"#);
    temp_dir_with(test, &[("main.sh", &main), ("lib/util.sh", ""), ("lib/fault", ""), ("idle.json", &idle)])
}

fn run_cli(folder: &Path, line: &str) -> (Option<i32>, String) {
    let output = cli_command(&[])
        .args(shlex::split(line).expect("quotes match"))
        .current_dir(folder)
        .output()
        .expect("it starts");
    (output.status.code(), stdout(&output) + &stderr(&output))
}

const FUZZ_COMMAND: &str = "fuzz idle.json --seeds 4 --no-shrink --program 'sh main.sh'";

#[test]
fn resume_reruns_a_finished_campaign_of_an_external_program() {
    let folder = program_folder("identity-finished");
    let resume = || run_cli(&folder, &format!("{FUZZ_COMMAND} --resume"));
    assert!(resume().1.contains("PASSED program `sh main.sh`: 4 runs"));
    assert!(resume().1.contains("that campaign has finished"));
    fs::write(folder.join("lib/fault"), "catches").unwrap();
    assert_eq!(resume().0, Some(1));
}

#[test]
fn shards_merge_only_if_the_external_program_is_unchanged() {
    let folder = program_folder("identity-program");
    let shard = |fuzz: &str, index| {
        run_cli(&folder, &format!("{fuzz} --shard {index}/2 --report-dir shards/{index}"))
    };
    let assert_merge = |code, expected: &str| {
        let (exit, text) = run_cli(&folder, "merge shards");
        assert!(exit == Some(code) && text.contains(expected), "{exit:?}: {text}");
    };
    shard(FUZZ_COMMAND, 1);
    shard(FUZZ_COMMAND, 2);
    assert_merge(0, "PASSED program `sh main.sh`");
    assert_eq!(shard(&FUZZ_COMMAND.replace("main", "absent"), 2).0, Some(2));
    assert_merge(3, "missing or incomplete: shard 2 (of 2)");
    shard(&FUZZ_COMMAND.replace("main.sh", "main.sh x"), 2);
    assert_merge(2, "the programs differ");
    fs::write(folder.join("lib/fault"), "catches").unwrap();
    shard(FUZZ_COMMAND, 2);
    assert_merge(2, "the same seeds give different runs");
    shard(FUZZ_COMMAND, 1);
    assert_merge(1, "whitewater --program 'sh main.sh' replay reports/failures/");
    fs::write(folder.join("lib/util.sh"), "# edited").unwrap();
    shard(FUZZ_COMMAND, 2);
    assert_merge(2, "file lib/util.sh differs");
}

#[test]
fn killed_campaign_invalidates_the_previous_passing_report() {
    let folder = temp_dir_with("identity-killed", &[]);
    assert_eq!(run_cli(&folder, "fuzz election/first-leader --seeds 1").0, Some(0));
    let mut endless = cli_command(&["fuzz", "campaign/small", "--for", "99m"]);
    let mut child = KillOnDrop(endless.current_dir(&folder).stderr(Stdio::piped()).spawn().unwrap());
    BufReader::new(child.0.stderr.take().unwrap()).read_line(&mut String::new()).unwrap();
    drop(child);
    assert!(fs::read_to_string(folder.join("reports/latest/junit.xml")).unwrap().contains("<failure"));
    assert_eq!(run_cli(&folder, "merge reports --report-dir merged").0, Some(3));
}

#[test]
fn usage_error_invalidates_the_previous_passing_report() {
    let folder = program_folder("identity-no-result");
    for line in [&FUZZ_COMMAND.replace("main", "absent"), "merge absent"] {
        assert_eq!((run_cli(&folder, FUZZ_COMMAND).0, run_cli(&folder, line).0), (Some(0), Some(2)));
        assert!(fs::read_to_string(folder.join("reports/latest/junit.xml")).unwrap().contains("<failure"));
    }
}
