//! Tests of capsules (failing runs that `fuzz` saves and later reruns): when a capsule counts as
//! reproduced, and when its file may be replaced.

use crate::campaigns::fake_system::{
    FakeRunner, TempProject, assert_formats_agree, fake_scenario, verdict_for_letter,
};
use crate::campaigns::fuzz::file_names;
use crate::common::{FAULT_FREE_JSON, cli_command, stderr, stdout, temp_dir_with};
use std::fs;
use whitewater_sim::run::Runner;

const SAVED_FAILURE_PATH: &str = "reports/failures/saved.json";

/// Returns the JSON of a capsule (saved failing run) that violates `property`. The run has seed 99,
/// lasts 47 ms, and was shrunk from a run with seed 4.
pub(crate) fn saved_failure_json(property: &str) -> String {
    let extra_fields = format!(
        r#""47ms", "seed": 99, "seeds": "fixed", "found": {{ "property": "{property}", "step": 9, "digest": "0x1",
        "shrunk_from": {{ "scenario": "a-p", "seed": 4, "steps": 70, "faults": 1, "nodes": 3 }} }}"#
    );
    fake_scenario("a-p").replace("\"1s\"", &extra_fields)
}

pub(crate) fn pass_or_fail_letter(fails: bool) -> char {
    if fails { 'v' } else { 'p' }
}

#[test]
#[ignore = "slow"]
fn saved_failure_reproduces_even_if_its_time_seed_or_property_differs() {
    let fails_later = || {
        Box::new(FakeRunner(|plan| {
            verdict_for_letter(plan, pass_or_fail_letter(plan.seed == 99 && plan.run_for > 50_000_000))
        })) as Box<dyn Runner>
    };
    let fails_on_original_seed = || {
        Box::new(FakeRunner(|plan| verdict_for_letter(plan, pass_or_fail_letter(plan.seed == 4))))
            as Box<dyn Runner>
    };
    let fails_on_same_seed = || {
        Box::new(FakeRunner(|plan| verdict_for_letter(plan, pass_or_fail_letter(plan.seed == 99))))
            as Box<dyn Runner>
    };
    for (runner, property, expected_text) in [
        (
            fails_later as fn() -> Box<dyn Runner>,
            "log_matching",
            "still reproduces when run past its recorded end",
        ),
        (fails_on_original_seed, "log_matching", "still reproduces with its original seed 4"),
        (fails_on_same_seed, "election_safety", "now violates log_matching"),
    ] {
        let project = TempProject { new_runner: runner, ..TempProject::new("saved-moved", &["a-p"]) };
        project.write_file(SAVED_FAILURE_PATH, &saved_failure_json(property));
        assert_eq!(
            assert_formats_agree(|format| project.fuzz("reports", &format!("--seeds 5..6 {format}"))).0,
            1
        );
        let (_, text) = project.fuzz("reports", "--seeds 5..6");
        assert!(text.contains(expected_text) && text.contains("reproduced/saved.json"), "{text}");
        assert_eq!(project.run("replay @/reports/reproduced/saved.json").0, 1, "{expected_text}");
        assert_eq!(project.read_file(SAVED_FAILURE_PATH), saved_failure_json(property));
        assert_eq!(project.run("merge @/reports --report-dir @/merged").0, 1);
        assert_eq!(project.run("replay @/merged/failures/saved.json").0, 1);
    }
}

#[test]
#[ignore = "slow"]
fn resumed_campaign_reruns_a_failure_saved_after_its_checkpoint() {
    let project = TempProject::new("saved-since", &["a-pppv"]);
    assert_eq!(project.fuzz("reports", "--seeds 2 --resume").0, 0);
    project.write_file(SAVED_FAILURE_PATH, &saved_failure_json("log_matching").replace("a-p", "a-pppv"));
    assert_eq!(project.fuzz("reports", "--seeds 2 --resume").0, 1);
}

#[test]
#[ignore = "slow"]
fn shrunk_saved_failure_is_never_replaced_by_an_unshrunk_run() {
    let folder = temp_dir_with("saved-small", &[]);
    let run_cli = |command_line: &str| {
        cli_command(&command_line.split(' ').collect::<Vec<_>>()).current_dir(&folder).output().unwrap()
    };
    let fuzz_command = "fuzz campaign/small --seeds 3 --bug forgets-vote";
    let read_capsules = || {
        let failures_dir = folder.join("reports/failures");
        file_names(&failures_dir)
            .iter()
            .map(|name| fs::read_to_string(failures_dir.join(name)).unwrap())
            .collect::<Vec<_>>()
    };
    let read_summary = || fs::read_to_string(folder.join("reports/latest/summary.json")).unwrap();
    run_cli(&format!("{fuzz_command} --resume"));
    let (shrunk_capsules, first_summary) = (read_capsules(), read_summary());
    assert!(shrunk_capsules[0].contains("shrunk_from"));
    run_cli(&format!("{fuzz_command} --resume"));
    assert_eq!(read_summary(), first_summary);
    let unshrunk_flags = ["--no-shrink --resume", "--no-shrink", "--no-shrink --report-dir other"];
    for command_line in unshrunk_flags
        .map(|flags| format!("{fuzz_command} {flags}"))
        .into_iter()
        .chain(["merge other".to_owned()])
    {
        assert_eq!(run_cli(&command_line).status.code(), Some(1), "{command_line}");
        assert_eq!(read_capsules(), shrunk_capsules, "{command_line}");
    }
}

#[test]
#[ignore = "slow"]
fn saved_run_with_unmet_expectation_fails_until_its_scenario_changes() {
    let failing_json = FAULT_FREE_JSON.replace(
        r#""leader_within": "2s""#,
        r#""committed_at_least": 999 }, { "sometimes": "n1.role == leader""#,
    );
    let folder = temp_dir_with("saved-unmet", &[("calm.json", &failing_json)]);
    let run_cli = |args: &[&str]| cli_command(args).current_dir(&folder).output().unwrap();
    assert_eq!(run_cli(&["fuzz", "calm.json", "--seeds", "9"]).status.code(), Some(3));
    let [name] = &file_names(&folder.join("reports/failures"))[..] else { panic!("one kind of failure") };
    let capsule_path = format!("reports/failures/{name}");
    for subcommand in ["replay", "why", "run"] {
        let output = run_cli(&[subcommand, &capsule_path]);
        assert_eq!(output.status.code(), Some(3), "{subcommand}: {}", stdout(&output));
        let printed = stdout(&output);
        assert!(printed.contains("too few client commands committed: "), "{subcommand}: {printed}");
        assert!(
            printed.contains(", expected at least 999") && !printed.contains("n1.role"),
            "{subcommand}: {printed}"
        );
    }
    assert!(stderr(&run_cli(&["shrink", &capsule_path])).contains("cannot be shrunk"));
    assert!(
        stdout(&run_cli(&["fuzz", "calm.json", "--seeds", "20..20", "-v"])).contains(": still reproduces\n")
    );
    fs::write(folder.join("calm.json"), FAULT_FREE_JSON).unwrap();
    let output = run_cli(&["fuzz", "calm.json", "--seeds", "2"]);
    assert!(
        output.status.success() && stdout(&output).contains("its scenario has changed"),
        "{}",
        stdout(&output)
    );
}

#[test]
#[ignore = "slow"]
fn corrupt_saved_failure_file_exits_with_2() {
    let merge_conflict = format!("<<<<<<< ours\n{}", saved_failure_json("log_matching"));
    for (file, text) in
        [(SAVED_FAILURE_PATH, merge_conflict.as_str()), ("reports/failures/log-matching-1.json", "")]
    {
        let project = TempProject::new("saved-damaged", &["a-p"]);
        project.write_file(file, text);
        assert_eq!(project.fuzz("reports", "--seeds 1").0, 2, "{file}");
    }
}
