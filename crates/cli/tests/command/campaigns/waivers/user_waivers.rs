//! Waivers from the project file, the command line and a program's `hello`.

use super::{assert_exit, assert_has, line_after, run_in_process};
use crate::common::{CALM_JSON, temp_dir, temp_dir_with};
use std::fs;
use whitewater_check::exemptions::{Exemptions, Source, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_systems::SYSTEMS;

const FORGETS_VOTE: &str = "campaign/small --bug forgets-vote";

#[test]
fn suggested_waiver_flag_applies_only_to_its_own_invocation() {
    let folder = temp_dir("waiver-suggested");
    let line = format!("run {FORGETS_VOTE} --seeds 3 -q");
    let failed = assert_exit(1, &folder, &line);
    let waived = format!("{line} {} -o", line_after(&failed, "  If by design: "));
    for (line, code) in [(waived, 0), (format!("{line} -o"), 1)] {
        assert_eq!(run_in_process(&Vec::from_iter(line.split(' ')), &[&folder.join("out")]), code);
    }
    assert_has(
        &assert_exit(2, &folder, &format!("{line} --waive log_maching")),
        "did you mean `log_matching`?",
    );
    assert_has(&assert_exit(2, &folder, &format!("{line} --waive panicked")), "cannot be waived");
}

#[test]
fn waiver_source_and_reason_are_reported_and_shards_must_agree() {
    let file =
        "system = 'whitewater'\n[[waiver]]\nproperty = 'persist_before_send'\nreason = 'battery backed'";
    let folder = temp_dir_with("waiver-formats", &[("whitewater.toml", file), ("calm.json", CALM_JSON)]);
    let shard = |n: u8, extra: &str| {
        assert_exit(
            0,
            &folder,
            &format!(
                "fuzz calm.json --bug forgets-vote --no-shrink --seeds 2 --shard {n}/2 \
                 --report-dir shards/{n} {extra}"
            ),
        )
    };
    let mut texts = vec![shard(1, ""), shard(2, "--format github")];
    texts.extend(
        ["merge shards --no-project", "report reports/latest -o -"].map(|line| assert_exit(0, &folder, line)),
    );
    let read = |name| fs::read_to_string(folder.join("reports/latest").join(name)).unwrap();
    texts.extend(["summary.json", "summary.md", "junit.xml"].map(read));
    for text in texts {
        assert_has(
            &text.replace('\\', ""),
            "(waived by whitewater.toml): persist_before_send; reason: battery backed",
        );
    }
    shard(2, "--waive terms_go_up");
    assert_has(&assert_exit(2, &folder, "merge shards"), "the waivers differ");
}

#[test]
fn a_run_continues_past_a_waived_safety_property_and_reproduces() {
    let folder = temp_dir("waiver-harm");
    let run = "campaign/small --bug skips-previous-check --seed 18";
    assert_has(line_after(&assert_exit(1, &folder, &format!("run {run}")), "FAIL "), "(log_matching");
    for command in ["run", "fuzz --no-shrink", "why", "shrink --budget 2000 -o small.json"] {
        let text = assert_exit(
            i32::from(!command.starts_with("shrink")),
            &folder,
            &format!("{command} {run} --waive log_matching"),
        );
        assert_has(&text, "SAFETY PROPERTY NOT CHECKED (waived by the command line): log_matching");
        let replayed = assert_exit(1, &folder, line_after(&text, "  whitewater "));
        assert_has(&replayed, "(acknowledged_means_kept");
        assert_has(&replayed, "SAFETY PROPERTY NOT CHECKED");
    }
}

/// Waives each violated property in turn, so the remaining checkers see logs that diverged long
/// before.
#[test]
fn waiving_each_violation_in_turn_exposes_client_visible_ones() {
    let text = fs::read_to_string(super::small_scenario()).unwrap();
    let scenario = Scenario::parse("small.json", &text).unwrap();
    let (mut runner, mut violated) = ((SYSTEMS[0].runner)(), Vec::new());
    for (bug, seed) in ["skips-previous-check", "half-is-a-majority-of-copies"]
        .into_iter()
        .flat_map(|bug| (1..=6).map(move |seed| (bug, seed)))
    {
        let (mut plan, mut waivers, mut time) = (scenario.plan(seed), Vec::new(), 0);
        plan.system.bug = Some(bug.to_owned());
        runner.exempt(&Exemptions::default());
        while let Some(violation) = runner.run(plan.clone(), &Settings::default()).unwrap().violation
            && let Ok(waiver) = Waiver::new(violation.property.name(), "", Source::CommandLine)
        {
            assert!(violation.at.time >= time && !waivers.contains(&waiver), "{bug}, seed {seed}");
            time = violation.at.time;
            violated.push(violation.property);
            waivers.push(waiver);
            runner.exempt(&Exemptions::new(waivers.clone(), []));
        }
    }
    for property in [Property::StateMachineSafety, Property::AcknowledgedMeansKept, Property::Linearizability]
    {
        assert!(violated.contains(&property), "{property} is not in {violated:?}");
    }
}

#[test]
fn explore_applies_waivers() {
    let folder = temp_dir("waiver-explore");
    let line = "explore --bug votes-twice --requests 0 --crashes 0 --steps 6";
    assert_has(&assert_exit(1, &folder, line), "election_safety");
    assert_has(&assert_exit(0, &folder, &format!("{line} --waive election_safety")), "NOT CHECKED");
}

#[cfg(unix)]
#[test]
fn a_program_can_waive_an_invariant_but_not_safety() {
    let program = r#"while read -r line; do case "$line" in
        '{"hello"'*) echo '{"name":"a","waives":{"'$1'":"by design"}}' ;;
        '{"start"'*) echo '{"state":{"role":"follower","term":0,"commit_index":5,"last_applied":0}}' ;;
        *) echo '{}' ;; esac; done"#;
    let scenario = r#"{"version":1, "name":"a", "about":"A.", "nodes":3, "run_for":"1s", "settle":false}"#;
    let folder = temp_dir_with("waiver-hello", &[("a.sh", program), ("a.json", scenario)]);
    let run = |code, property: &str| {
        assert_exit(code, &folder, &format!("run a.json --program 'sh a.sh {property}'"))
    };
    assert_has(&run(1, "log_order"), "--waive monotonicity");
    assert_has(&run(0, "monotonicity"), "the system): monotonicity; reason: by design");
    assert_has(&run(2, "election_safety"), "can waive only protocol invariants");
}
