//! Regression tests: what `test` saves, and when `test --regressions` passes.

use crate::campaigns::fuzz::names;
use crate::campaigns::saved::{capsule, letter};
use crate::campaigns::scripted::{Fake, Project, in_every_format, scenario, with_letter};
use crate::common::{process, stderr, stdout};
use std::fs;
use whitewater_sim::run::Runner;

const FOLDER: &str = "whitewater-regressions";

/// A project for the fake system with these regression files.
fn project(test: &str, files: &[(&str, &str)]) -> Project {
    let project = Project::new(test, &[""; 0]);
    project.write("whitewater.toml", "system = \"fake\"\n");
    files.iter().for_each(|(name, text)| project.write(&format!("{FOLDER}/{name}"), text));
    project
}

fn retry(project: &Project, reports: &str, more: &str) -> (u8, String) {
    project.call(&format!("test --regressions --project @/whitewater.toml --report-dir @/{reports} {more}"))
}

/// Runs the real command in the folder of a project. Returns the exit code and all output.
fn real(project: &Project, line: &str) -> (i32, String) {
    let output =
        process(&Vec::from_iter(line.split(' '))).current_dir(&project.root).output().expect("it starts");
    (output.status.code().expect("it exits"), stderr(&output) + &stdout(&output))
}

/// The names and texts of the regression files.
fn saved(project: &Project) -> Vec<(String, String)> {
    let with_text = |name: String| (name.clone(), project.read(&format!("{FOLDER}/{name}")));
    names(&project.root.join(FOLDER)).into_iter().map(with_text).collect()
}

/// A project for the built-in Raft with one short scenario, `mine`.
fn built_in(test: &str) -> Project {
    let project = project(test, &[]);
    project.write("whitewater.toml", "scenarios = [\"mine.json\"]\n");
    project.write("mine.json", &scenario("mine").replace("fake", "whitewater"));
    project
}

const FIND: &str = "test -k mine --budget 1000 --bug forgets-vote";

#[test]
fn a_saved_regression_fails_exactly_while_the_bug_exists() {
    let project = built_in("regressions-cycle");
    let (code, found) = real(&project, FIND);
    assert_eq!(code, 1, "{found}");
    let files = saved(&project);
    assert!(matches!(&files[..], [_, (original, _)] if original.ends_with(".original.json")), "{files:?}");
    assert_eq!(real(&project, &format!("{FIND} --first-seed 50 --no-shrink")).0, 1);
    project.write("whitewater.toml", "");
    fs::remove_file(project.root.join("mine.json")).unwrap();
    let (code, text) = real(&project, "test --regressions --bug forgets-vote");
    assert_eq!(code, 1, "{text}");
    let replay = text.lines().find_map(|line| line.split_once("whitewater replay ")).unwrap().1;
    assert_eq!(real(&project, &format!("replay {replay}")).0, 1);
    let (code, fixed) = real(&project, "test --regressions -v");
    assert!(code == 0 && fixed.contains("with its original seed"), "{fixed}");
    let file = format!("{FOLDER}/{}", files[0].0);
    assert_eq!(real(&project, &format!("replay {file}")).0, 1);
    let (code, run) = real(&project, &format!("run {file}"));
    assert!(code == 0 && run.contains("test --regressions"), "{run}");

    let entries = found.lines().filter(|line| line.contains(" = \"") || line.contains("[[known_failure]]"));
    let waiver = "[[waiver]]\nproperty = \"persist_before_send\"\nreason = \"by design\"".to_owned();
    for exemption in [Vec::from_iter(entries).join("\n"), waiver] {
        project.write("whitewater.toml", &exemption);
        let (code, text) = real(&project, "test --regressions --bug forgets-vote");
        assert!(code == 0 && text.contains("0 regressions passed, 0 failed, 1 skipped"), "{text}");
        assert!(text.contains("reason: ") && !text.contains("did not occur"), "{text}");
    }
    assert_eq!(saved(&project), files);
}

#[test]
fn merge_saves_what_one_machine_would_and_shards_save_nothing() {
    let (whole, parts) = (built_in("regressions-whole"), built_in("regressions-parts"));
    real(&whole, &format!("{FIND} --no-shrink"));
    for shard in 1..=2 {
        real(&parts, &format!("{FIND} --no-shrink --shard {shard}/2 --report-dir shards/{shard}"));
    }
    assert!(!parts.root.join(FOLDER).exists());
    for _ in 0..2 {
        assert_eq!(real(&parts, "merge shards").0, 1);
        assert_eq!(saved(&parts), saved(&whole));
    }
}

#[test]
fn a_failure_that_has_moved_is_found_in_the_original_run_or_nearby() {
    let original = scenario("removed").replace("\"1s\"", "\"1s\", \"seed\": 4");
    let files = [("a.json", &*capsule("log_matching")), ("a.original.json", &original)];
    let same_seed: fn() -> Box<dyn Runner> =
        || Box::new(Fake(|plan| with_letter(plan, letter(plan.seed == 4))));
    for (runner, evidence) in [
        (same_seed, "with its original seed 4"),
        (|| Box::new(Fake(|plan| with_letter(plan, letter(plan.seed == 6)))), "in a nearby schedule"),
        (|| Box::new(Fake(|plan| with_letter(plan, letter(plan.seed > 99)))), "in a nearby schedule"),
    ] {
        let project = Project { runner, ..project("regressions-moved", &files) };
        let (code, text) = retry(&project, "reports", "");
        assert!(code == 1 && text.contains(evidence), "{text}");
        assert_eq!(project.call("replay @/reports/reproduced/regression-a.json").0, 1);
    }
}

#[test]
fn a_nearby_schedule_need_not_meet_the_deadline_of_a_capsule() {
    let runner: fn() -> Box<dyn Runner> =
        || Box::new(Fake(|plan| with_letter(plan, if plan.seed == 99 { 'p' } else { 'l' })));
    let files = [("a.json", &*capsule("log_matching")), ("b.json", &*capsule("progress"))];
    assert_eq!(retry(&Project { runner, ..project("regressions-stall", &files) }, "reports", "").0, 0);
}

#[test]
fn every_format_counts_every_result() {
    assert_eq!(in_every_format(|format| retry(&project("regressions-none", &[]), "reports", format)).0, 4);
    let first_seed = |name| capsule("log_matching").replace("a-p", name).replace("99", "1");
    for (text, exit, count) in [
        (capsule("progress"), 0, "passed"),
        (first_seed("a-v"), 1, "failed"),
        (scenario("a-u"), 3, "failed"),
        (first_seed("a-s"), 3, "cannot_run"),
        ("<<<<<<< ours".to_owned(), 3, "cannot_run"),
    ] {
        let project = project("regressions-formats", &[("a.json", &text)]);
        let (code, json) = retry(&project, "reports", "--format json");
        let result = serde_json::from_str::<serde_json::Value>(&json).unwrap()["result"].take();
        let junit = project.read("reports/latest/junit.xml");
        assert!(junit.contains("regression a.json") && junit.contains("<failure") == (exit != 0), "{junit}");
        assert!(project.read("reports/latest/summary.md").contains(result["text"].as_str().unwrap()));
        assert!(code == exit && result["regressions"][count] == 1, "{code}: {result}");
    }
}

#[test]
fn shards_split_the_regressions_and_merge_needs_all_of_them() {
    let project =
        project("regressions-shards", &[("a.json", &scenario("a-p")), ("b.json", &scenario("b-v"))]);
    let shard = |number: u8| retry(&project, &format!("shards/{number}"), &format!("--shard {number}/3")).0;
    assert_eq!((shard(1), shard(3), project.merge("").0), (0, 0, 3));
    assert_eq!((shard(2), project.merge("").0), (1, 1));
    assert_eq!(project.call("replay @/merged/reproduced/regression-b.json").0, 1);
    retry(&project, "whole", "");
    assert_eq!(project.read("merged/latest/summary.json"), project.read("whole/latest/summary.json"));
    project.write(&format!("{FOLDER}/b.json"), &scenario("b-p"));
    assert_eq!((shard(2), project.merge("").0), (0, 2));
}

#[test]
fn branches_that_shrink_one_failure_differently_do_not_share_a_file_name() {
    let [ours, theirs] = [("ours", ""), ("theirs", " --no-shrink")].map(|(branch, more)| {
        let project = built_in(&format!("regressions-{branch}"));
        assert_eq!(real(&project, &format!("{FIND}{more}")).0, 1);
        project
    });
    let (our_files, their_files) = (saved(&ours), saved(&theirs));
    assert_ne!(our_files[0].1, their_files[0].1);
    assert_ne!(our_files[0].0, their_files[0].0);
    // `merge` does not run the folder's tests, so only the name tells it that this run is saved.
    fs::rename(theirs.root.join("reports"), ours.root.join("theirs")).unwrap();
    assert_eq!(real(&ours, "merge theirs").0, 1);
    assert_eq!(saved(&ours), our_files);
}

#[cfg(unix)]
#[test]
fn a_known_failure_that_ends_its_runs_makes_a_saved_failure_inconclusive() {
    let project = project("regressions-inconclusive", &[]);
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command/program.sh");
    let text = capsule("log_matching").replace("fake", "program").replace("47ms", "1s");
    project.write("whitewater.toml", &format!("program = 'sh \"{script}\" catches'"));
    project.write("a.json", &scenario("a-p").replace("fake", "program"));
    project.write(&format!("{FOLDER}/a.json"), &text);
    project.write("reports/failures/a.json", &text);
    let (code, failed) = real(&project, "run a.json");
    assert_eq!(code, 1, "{failed}");
    let entry = failed.lines().filter(|line| line.contains(" = \"") || line.contains("[[known_failure]]"));
    let file = project.read("whitewater.toml") + "\n" + &Vec::from_iter(entry).join("\n");
    project.write("whitewater.toml", &file);
    for (line, result) in [
        ("test --regressions -v", "0 regressions passed, 0 failed, 1 inconclusive"),
        ("fuzz a.json --seed 1", "SKIP saved failure"),
    ] {
        let (code, text) = real(&project, line);
        assert!(code == 0 && text.contains(result) && !text.contains("no longer reproduces"), "{text}");
        assert!(text.contains("a.json: inconclusive: a known failure ended"), "{text}");
    }
}
