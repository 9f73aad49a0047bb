//! A new kind of component needs only its own module and an entry in the table to work with every command.
#![cfg(test)]

mod toy;

use std::ffi::OsString;
use std::fs;
use std::sync::atomic::AtomicBool;
use tempfile::TempDir;
use whitewater_components::add_kind;
use whitewater_systems::SYSTEMS;

/// The runs of the default profile, without its stop at the first failure.
const WHOLE_TEST: &str = "test --profile ci --budget 900000";

const SUMMARY: &str = "reports/latest/summary.json";

struct Project(TempDir);

impl Project {
    fn new(build: &str) -> Self {
        add_kind(&toy::TOY);
        let project = Self(TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap());
        project.write("whitewater.toml", "toy = 'build'\n");
        project.write("build.txt", build);
        project
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.0.path().join(file), text).unwrap();
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join(file)).unwrap()
    }

    fn forget_regressions(&self) {
        _ = fs::remove_dir_all(self.0.path().join("whitewater-regressions"));
    }

    /// Runs a command, and checks its exit code and output. `@` stands for the project's folder.
    #[track_caller]
    fn expect(&self, line: &str, exit: u8, text: &str) -> String {
        self.write("output", "");
        let quiet = if line.ends_with(" -v") { "" } else { " -q" };
        let line = format!("whitewater {line}{quiet} --project @ -o @output");
        let to_argument = |word: &str| {
            word.strip_prefix('@').map_or(OsString::from(word), |name| self.0.path().join(name).into())
        };
        let code =
            whitewater_cli::command(line.split(' ').map(to_argument), SYSTEMS, &AtomicBool::new(false))
                .code();
        let output = self.read("output");
        assert!(code == exit && output.contains(text), "`{line}` exited with {code}:\n{output}");
        output
    }
}

#[test]
fn failure_is_explained_shrunk_and_retested_until_it_is_fixed() {
    let project = Project::new("broken");
    project.expect("check", 0, "ok   toy adder");
    project.expect("list scenarios", 0, "toy/          sums");
    project.expect("test", 1, "1 run passed, 1 failed, 98 unfinished; stopped at the first failure");
    project.forget_regressions();
    project.expect(WHOLE_TEST, 1, "FAILED toy adder abacus: 90 runs passed, 10 failed");
    project.expect("why", 1, "shrunk from 3 steps to 1");
    project.expect("replay toy/sums --seed 12 --format json", 1, "\"toy\": \"abacus\"");
    project.write("small.json", &project.expect("shrink toy/sums --seed 12", 0, "\"digits\": [7]"));
    project.expect("replay @small.json", 1, "adds 7");
    project.expect("test --regressions", 1, "the saved steps still fail");
    project.write("build.txt", "correct");
    project.expect("replay @small.json", 5, "no failure");
    project.expect("test", 0, "100 runs passed, 0 failed; 1 regression passed");
    project.expect("fuzz toy --seeds 1", 3, "too few sums");
}

#[test]
fn regression_of_another_component_says_that_it_fails_differently() {
    use whitewater_components::{ComponentCapsule, ComponentCommand, RetestVerdict, StartSettings};
    let (project, stop_flag) = (Project::new("broken"), AtomicBool::new(false));
    let saved = ComponentCapsule::parse(&project.expect("shrink toy/sums --seed 2", 0, "[7]")).unwrap();
    let command =
        ComponentCommand { line: "build", working_dir: Some(project.0.path()), source: String::new() };
    let timeouts = whitewater_host::Timeouts { start: Default::default(), step: Default::default() };
    let target = (toy::TOY.start)(&StartSettings {
        commands: vec![Some(command)],
        timeouts,
        cluster_disk: None,
        stop_flag: &stop_flag,
    })
    .unwrap();
    for (name, symptom, expected) in [
        ("slide rule", "wrong sum", "the saved steps still fail"),
        ("abacus", "hang", "the saved steps now fail differently (before: hang)"),
        ("slide rule", "hang", "it came from another toy adder (slide rule), and now fails differently"),
    ] {
        let saved = ComponentCapsule {
            component_name: name.to_owned(),
            symptom: symptom.to_owned(),
            ..saved.clone()
        };
        let RetestVerdict::Failed(failed) = target.regression_runner()(&saved, &Default::default()).verdict
        else {
            panic!("{name} passes")
        };
        assert!(failed.evidence.starts_with(expected), "{}", failed.evidence);
    }
}

#[test]
fn only_a_whole_test_requires_removing_a_known_failure() {
    let project = Project::new("broken");
    project.expect("test --record-known-failures", 0, "10 with known failures");
    project.expect("test -v", 0, "(limit ");
    project.expect("fuzz suite --seeds 20", 0, "limits apply only to");
    project.expect("fuzz suite --seeds 2,12", 0, "every run of toy/sums had a known failure");
    assert!(
        project
            .read("reports/latest/junit.xml")
            .contains("<skipped message=\"2 of 2 runs had known failures")
    );
    project.write("build.txt", "correct");
    project.expect("test", 3, "it no longer occurs");
    project.expect("fuzz suite --seeds 20", 0, "did not occur");
    let entry = "[[known_failure]]\nproperty = 'progress'\ncause = 'a'\nreason = 'b'\nruns = 1\nbudget = 9\n";
    project.write("whitewater.toml", &(project.read("whitewater.toml") + entry));
    let output = project.expect("run election/first-leader", 0, "2 known failures did not occur");
    assert_eq!(output.matches("known failure").count(), 1, "{output}");
}

#[test]
fn merged_shards_equal_the_whole_campaign() {
    for command in [WHOLE_TEST, "fuzz suite --seeds 5-60,72"] {
        let project = Project::new("broken");
        project.expect(&format!("{command} --shard 1/2 --report-dir @1"), 0, "shard 1/2");
        project.expect(&format!("{command} --shard 2/2 --report-dir @2"), 1, "shard 2/2");
        project.expect("fuzz suite --seeds 5-9 --shard 2/2 --report-dir @other", 0, "shard 2/2");
        project.expect("merge @1 @other", 2, "");
        project.expect("merge @1", 3, "1 of 2 shards missing");
        project.expect("merge @1 @2", 1, "adds 7");
        let merged = project.read(SUMMARY);
        project.forget_regressions();
        project.expect(command, 1, "adds 7");
        assert_eq!(project.read(SUMMARY), merged);
    }
}

#[test]
fn reports_show_the_runs_and_the_steps() {
    let project = Project::new("broken");
    for options in ["--seeds 30-50 --no-shrink", "--seeds 10"] {
        project.expect(
            &format!("fuzz toy/sums {options} --format junit"),
            1,
            "classname=\"toy\" name=\"wrong sum\"",
        );
    }
    project.expect("report @reports", 0, "<h1>toy adder abacus: 10 runs</h1>");
    let markdown = project.read("reports/latest/summary.md");
    assert!(markdown.contains("  adds 7\n```\n````\n") && markdown.contains("| 10 | 9 | 1 |"), "{markdown}");
}

#[test]
#[ignore = "slow"]
fn time_limit_runs_every_part() {
    let project = Project::new("broken");
    for (settings, names) in
        [("", "FAILED toy adder"), ("system = 'whitewater'", "FAILED built-in Raft, toy adder")]
    {
        project.write("whitewater.toml", &format!("toy = 'build'\n{settings}"));
        // The first seed fails, and runs however slow the computer is.
        project.expect("fuzz suite --seeds 2-9999999999 -k sums -k one-node --for 1s", 1, names);
        project.expect("test --first-seed 2 -k sums -k one-node --for 1s", 1, names);
    }
}

#[test]
fn resumed_campaign_repeats_only_the_reference_runs() {
    for (build, exit, repeated_seeds) in [("correct", 0, &[1, 2, 3][..]), ("broken", 1, &[2, 1, 2, 3])] {
        let project = Project::new(build);
        project.expect(WHOLE_TEST, exit, "");
        let summary = || serde_json::from_str::<serde_json::Value>(&project.read(SUMMARY)).unwrap();
        let mut expected = summary();
        expected["toy"]["resumed_runs"] = 24.into();
        project.forget_regressions();
        project.write("stop-25", "");
        project.expect(&format!("{WHOLE_TEST} -j 1"), 130, "76 unfinished");
        project.write("seeds", "");
        project.expect(
            &format!("{WHOLE_TEST} -j 1 --resume -v"),
            exit,
            "24 runs of the toy adder came from a checkpoint",
        );
        let seeds = Vec::from_iter(project.read("seeds").lines().map(|line| line.parse::<u64>().unwrap()));
        assert_eq!(seeds, [repeated_seeds, &Vec::from_iter(25..=100)].concat());
        for field in ["toy", "causes", "regressions"] {
            assert_eq!(summary()[field], expected[field]);
        }
    }
}

#[test]
fn checkpoint_of_changed_code_is_not_used() {
    for (before, after, exit, text) in
        [("correct", "broken", 1, "90 runs passed"), ("broken", "correct", 0, "100 runs passed")]
    {
        let project = Project::new(before);
        project.write("stop-99", "");
        project.expect(&format!("{WHOLE_TEST} -j 1"), 130, "2 unfinished");
        project.write("build.txt", after);
        project.expect(&format!("{WHOLE_TEST} --resume"), exit, text);
    }
}

#[test]
fn saved_report_names_what_was_left_out() {
    let project = Project::new("correct");
    for (settings, scenario, gap) in [
        ("toy = 'build'", "election/first-leader", "not tested: the toy adder"),
        ("toy = 'build'\nsystem = 'whitewater'", "toy", "not tested: the Raft"),
        ("", "election/first-leader", "not tested: YOUR CODE"),
    ] {
        project.write("whitewater.toml", settings);
        project.expect(&format!("fuzz {scenario} --seeds 2 --report-dir @1"), 0, gap);
        project.expect("merge @1", 0, gap);
    }
}

#[test]
fn failing_regression_names_its_component_although_its_scenarios_are_left_out() {
    let project = Project::new("broken");
    project.expect("test", 1, "");
    project.expect(
        "test --system whitewater -k suite/reads --budget 1",
        1,
        "FAILED built-in Raft, toy adder abacus",
    );
}

#[test]
fn rejected_command_invalidates_a_pass_but_keeps_a_failure() {
    for (build, exit, label) in [("broken", 1, "FAILED"), ("correct", 0, "INTERRUPTED")] {
        let project = Project::new(build);
        project.expect("test", exit, "");
        for arguments in ["store/crash", "toy --bug forgets-vote", "toy --set nodes=3"] {
            project.expect(&format!("fuzz {arguments}"), 2, "");
        }
        assert!(project.read("reports/latest/summary.md").starts_with(&format!("## whitewater: {label}")));
    }
}
