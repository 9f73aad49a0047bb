//! Tests of campaigns that share a report folder.

use crate::component::{ComponentProject, assert_contains};
use std::fs;

const FAILING: &[&str] = &["fuzz", "campaign/small", "--seeds", "4", "--bug", "reads-locally", "--no-shrink"];
const PASSING: &[&str] = &["fuzz", "campaign/small", "--seeds", "1"];

#[track_caller]
fn assert_failure_is_kept(project: &ComponentProject, output: &str) {
    let (_, rest) = output.split_once("an earlier campaign FAILED").expect(output);
    let folder = rest.lines().next().and_then(|line| line.rsplit(' ').next()).expect("it names a folder");
    assert_contains(&project.read(&format!("{folder}/summary.md")), "FAILED");
    assert!(fs::read_dir(project.path().join(folder).join("failures")).is_ok_and(|files| files.count() > 0));
}

#[test]
fn failure_is_kept_unless_the_same_tests_run_again() {
    let project = ComponentProject::new("shared-sequential");
    project.run(FAILING, 1);
    assert!(!project.run(FAILING, 1).contains("an earlier campaign"));
    assert_failure_is_kept(&project, &project.run(PASSING, 0));
    assert!(!project.run(FAILING, 1).contains("an earlier campaign"));
}

#[test]
fn failure_of_another_shard_is_kept_but_not_merged() {
    let project = ComponentProject::new("shared-shards");
    let shard =
        |number| project.try_run(&[FAILING, &["--shard", number, "--report-dir", "shards/a"]].concat());
    assert_eq!(shard("1/2").0, 1);
    assert_failure_is_kept(&project, &shard("2/2").1);
    assert_contains(&project.try_run(&["merge", "shards"]).1, "missing or incomplete: shard 1 ");
}

#[cfg(unix)]
#[test]
fn failure_of_a_concurrent_campaign_is_kept() {
    use crate::common::{cli_command, send_signal, stderr};
    use std::process::Stdio;
    let project = ComponentProject::new("shared-concurrent");
    let args = ["fuzz", "campaign/small", "--seeds", "1..0xffffffff", "--for", "10m", "-j1"];
    let mut command = cli_command(&args);
    let mut other =
        command.current_dir(project.path()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    while !project.path().join("reports/latest").exists() && other.try_wait().unwrap().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    let (exit, _) = project.try_run(FAILING);
    send_signal(&other, "SIGINT");
    let output = other.wait_with_output().unwrap();
    assert_eq!(exit, 1);
    assert_failure_is_kept(&project, &stderr(&output));
}
