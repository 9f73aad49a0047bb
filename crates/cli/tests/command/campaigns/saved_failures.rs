//! Saved failures: when one no longer reproduces, and when its capsule may be replaced.

use crate::campaigns::fake_system::{FakeRunner, Project, assert_formats_agree, fake_scenario, verdict_for};
use crate::campaigns::fuzz::file_names;
use crate::common::{CALM_JSON, cli_command, stderr, stdout, temp_dir_with};
use std::fs;
use whitewater_sim::run::Runner;

const CAPSULE_PATH: &str = "reports/failures/saved.json";

/// A capsule with seed 99 that ends after 47 ms, shrunk from seed 4.
pub(crate) fn capsule_json(property: &str) -> String {
    let extra_fields = format!(
        r#""47ms", "seed": 99, "seeds": "fixed", "found": {{ "property": "{property}", "step": 9, "digest": "0x1",
        "shrunk_from": {{ "scenario": "a-p", "seed": 4, "steps": 70, "faults": 1, "nodes": 3 }} }}"#
    );
    fake_scenario("a-p").replace("\"1s\"", &extra_fields)
}

pub(crate) fn outcome_letter(fails: bool) -> char {
    if fails { 'v' } else { 'p' }
}

#[test]
fn saved_failure_reproduces_even_if_its_time_seed_or_property_differs() {
    let fails_later = || {
        Box::new(FakeRunner(|plan| {
            verdict_for(plan, outcome_letter(plan.seed == 99 && plan.run_for > 50_000_000))
        })) as Box<dyn Runner>
    };
    let fails_on_original_seed =
        || Box::new(FakeRunner(|plan| verdict_for(plan, outcome_letter(plan.seed == 4)))) as Box<dyn Runner>;
    let fails_on_same_seed =
        || Box::new(FakeRunner(|plan| verdict_for(plan, outcome_letter(plan.seed == 99)))) as Box<dyn Runner>;
    for (runner, property, evidence) in [
        (
            fails_later as fn() -> Box<dyn Runner>,
            "log_matching",
            "still reproduces when run past its recorded end",
        ),
        (fails_on_original_seed, "log_matching", "still reproduces with its original seed 4"),
        (fails_on_same_seed, "election_safety", "now violates log_matching"),
    ] {
        let project = Project { runner, ..Project::new("saved-moved", &["a-p"]) };
        project.write(CAPSULE_PATH, &capsule_json(property));
        assert_eq!(
            assert_formats_agree(|format| project.fuzz("reports", &format!("--seeds 5..6 {format}"))).0,
            1
        );
        let (_, text) = project.fuzz("reports", "--seeds 5..6");
        assert!(text.contains(evidence) && text.contains("reproduced/saved.json"), "{text}");
        assert_eq!(project.run("replay @/reports/reproduced/saved.json").0, 1, "{evidence}");
        assert_eq!(project.read(CAPSULE_PATH), capsule_json(property));
        assert_eq!(project.run("merge @/reports --report-dir @/merged").0, 1);
        assert_eq!(project.run("replay @/merged/failures/saved.json").0, 1);
    }
}

#[test]
fn a_capsule_that_was_added_after_the_checkpoint_is_retried() {
    let project = Project::new("saved-since", &["a-pppv"]);
    assert_eq!(project.fuzz("reports", "--seeds 2 --resume").0, 0);
    project.write(CAPSULE_PATH, &capsule_json("log_matching").replace("a-p", "a-pppv"));
    assert_eq!(project.fuzz("reports", "--seeds 2 --resume").0, 1);
}

#[test]
fn a_shrunk_capsule_survives_resume_no_shrink_and_merge() {
    let folder = temp_dir_with("saved-small", &[]);
    let call =
        |line: &str| cli_command(&line.split(' ').collect::<Vec<_>>()).current_dir(&folder).output().unwrap();
    let fuzz = "fuzz campaign/small --seeds 3 --bug forgets-vote";
    let read_capsules = || {
        let failures = folder.join("reports/failures");
        file_names(&failures)
            .iter()
            .map(|name| fs::read_to_string(failures.join(name)).unwrap())
            .collect::<Vec<_>>()
    };
    let summary = || fs::read_to_string(folder.join("reports/latest/summary.json")).unwrap();
    call(&format!("{fuzz} --resume"));
    let (shrunk, report) = (read_capsules(), summary());
    assert!(shrunk[0].contains("shrunk_from"));
    call(&format!("{fuzz} --resume"));
    assert_eq!(summary(), report);
    let unshrunk_flags = ["--no-shrink --resume", "--no-shrink", "--no-shrink --report-dir other"];
    for line in
        unshrunk_flags.map(|extra| format!("{fuzz} {extra}")).into_iter().chain(["merge other".to_owned()])
    {
        assert_eq!(call(&line).status.code(), Some(1), "{line}");
        assert_eq!(read_capsules(), shrunk, "{line}");
    }
}

#[test]
fn an_unmet_expectation_has_a_capsule_until_its_scenario_is_corrected() {
    let unmet = CALM_JSON.replace(
        r#""leader_within": "2s""#,
        r#""committed_at_least": 999 }, { "sometimes": "n1.role == leader""#,
    );
    let folder = temp_dir_with("saved-unmet", &[("calm.json", &unmet)]);
    let call = |args: &[&str]| cli_command(args).current_dir(&folder).output().unwrap();
    assert_eq!(call(&["fuzz", "calm.json", "--seeds", "9"]).status.code(), Some(3));
    let [name] = &file_names(&folder.join("reports/failures"))[..] else { panic!("one kind of failure") };
    let capsule = format!("reports/failures/{name}");
    for command in ["replay", "why", "run"] {
        let output = call(&[command, &capsule]);
        assert_eq!(output.status.code(), Some(3), "{command}: {}", stdout(&output));
        let printed = stdout(&output);
        assert!(printed.contains("too few client commands committed: "), "{command}: {printed}");
        assert!(
            printed.contains(", expected at least 999") && !printed.contains("n1.role"),
            "{command}: {printed}"
        );
    }
    assert!(stderr(&call(&["shrink", &capsule])).contains("cannot be shrunk"));
    assert!(
        stdout(&call(&["fuzz", "calm.json", "--seeds", "20..20", "-v"])).contains(": still reproduces\n")
    );
    fs::write(folder.join("calm.json"), CALM_JSON).unwrap();
    let output = call(&["fuzz", "calm.json", "--seeds", "2"]);
    assert!(
        output.status.success() && stdout(&output).contains("its scenario has changed"),
        "{}",
        stdout(&output)
    );
}

#[test]
fn a_damaged_capsule_is_an_error() {
    let conflict = format!("<<<<<<< ours\n{}", capsule_json("log_matching"));
    for (file, text) in [(CAPSULE_PATH, conflict.as_str()), ("reports/failures/log-matching-1.json", "")] {
        let project = Project::new("saved-damaged", &["a-p"]);
        project.write(file, text);
        assert_eq!(project.fuzz("reports", "--seeds 1").0, 2, "{file}");
    }
}
