//! Tests of waivers (disabled property checks) that come from the project file, the command line,
//! or the handshake reply of an external program.

use super::{assert_contains, assert_exit, run_in_process, text_after_prefix};
use crate::common::{FAULT_FREE_JSON, temp_dir, temp_dir_with, unwrapped};
use std::fs;
use whitewater_check::exemptions::{ExemptionSource, Exemptions, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_systems::SYSTEMS;

const FORGETS_VOTE_ARGS: &str = "campaign/small --bug forgets-vote";

#[test]
#[ignore = "slow"]
fn suggested_waiver_flag_applies_only_to_its_own_invocation() {
    let folder = temp_dir("waiver-suggested");
    let command_line = format!("run {FORGETS_VOTE_ARGS} --seeds 3 -q");
    let failure_output = assert_exit(1, &folder, &command_line);
    let waived_command =
        format!("{command_line} {} -o", text_after_prefix(&failure_output, "  If by design: "));
    for (command_line, expected_code) in [(waived_command, 0), (format!("{command_line} -o"), 1)] {
        assert_eq!(
            run_in_process(&Vec::from_iter(command_line.split(' ')), &[&folder.join("out")]),
            expected_code
        );
    }
    assert_contains(
        &assert_exit(2, &folder, &format!("{command_line} --waive log_maching")),
        "did you mean `log_matching`?",
    );
    assert_contains(
        &assert_exit(2, &folder, &format!("{command_line} --waive panicked")),
        "cannot be waived",
    );
}

#[test]
#[ignore = "slow"]
fn every_report_format_shows_the_source_and_reason_of_a_waiver() {
    let project_toml =
        "system = 'whitewater'\n[[waiver]]\nproperty = 'persist_before_send'\nreason = 'battery backed'";
    let folder =
        temp_dir_with("waiver-formats", &[("whitewater.toml", project_toml), ("calm.json", FAULT_FREE_JSON)]);
    let run_shard = |shard: u8, extra_args: &str| {
        assert_exit(
            0,
            &folder,
            &format!(
                "fuzz calm.json --bug forgets-vote --no-shrink --seeds 2 --shard {shard}/2 \
                 --report-dir shards/{shard} {extra_args}"
            ),
        )
    };
    let mut outputs = vec![run_shard(1, ""), run_shard(2, "--format github")];
    outputs.extend(
        ["merge shards --no-project", "report reports/latest -o -"]
            .map(|command_line| assert_exit(0, &folder, command_line)),
    );
    let read_report = |name| fs::read_to_string(folder.join("reports/latest").join(name)).unwrap();
    outputs.extend(["summary.json", "summary.md", "junit.xml"].map(read_report));
    for text in outputs {
        assert_contains(
            &text.replace('\\', ""),
            "(waived by whitewater.toml): persist_before_send; reason: battery backed",
        );
    }
    run_shard(2, "--waive terms_go_up");
    assert_contains(&assert_exit(2, &folder, "merge shards"), "the waivers differ");
}

#[test]
#[ignore = "slow"]
fn run_continues_after_violating_a_waived_safety_property() {
    let folder = temp_dir("waiver-harm");
    let run_args = "campaign/small --bug skips-previous-check --seed 18";
    assert_contains(
        text_after_prefix(&assert_exit(1, &folder, &format!("run {run_args}")), "FAIL "),
        "(log_matching",
    );
    for subcommand in ["run", "fuzz --no-shrink", "why", "shrink --budget 2000 -o small.json"] {
        let text = assert_exit(
            i32::from(!subcommand.starts_with("shrink")),
            &folder,
            &format!("{subcommand} {run_args} --waive log_matching"),
        );
        assert_contains(&text, "SAFETY PROPERTY NOT CHECKED (waived by the command line): log_matching");
        let replay_output = assert_exit(1, &folder, text_after_prefix(&text, "  whitewater "));
        assert_contains(&replay_output, "(acknowledged_means_kept");
        assert_contains(&replay_output, "SAFETY PROPERTY NOT CHECKED");
    }
}

/// Reruns a seed repeatedly, each time disabling the check that just failed. The remaining checks
/// must then cope with logs that diverged long before.
#[test]
#[ignore = "slow"]
fn waiving_earlier_violations_exposes_client_visible_violations() {
    let text = fs::read_to_string(super::small_scenario_path()).unwrap();
    let scenario = Scenario::parse("small.json", &text).unwrap();
    let (mut runner, mut violated_properties) = ((SYSTEMS[0].runner)(), Vec::new());
    for (bug, seed) in ["skips-previous-check", "half-is-a-majority-of-copies"]
        .into_iter()
        .flat_map(|bug| (1..=6).map(move |seed| (bug, seed)))
    {
        let (mut plan, mut waivers, mut last_violation_time) = (scenario.plan(seed), Vec::new(), 0);
        plan.system.bug = Some(bug.to_owned());
        runner.exempt(&Exemptions::default());
        while let Some(violation) = runner.run(plan.clone(), &Settings::default()).unwrap().violation
            && let Ok(waiver) = Waiver::new(violation.property.name(), "", ExemptionSource::CommandLine)
        {
            assert!(
                violation.at.time >= last_violation_time && !waivers.contains(&waiver),
                "{bug}, seed {seed}"
            );
            last_violation_time = violation.at.time;
            violated_properties.push(violation.property);
            waivers.push(waiver);
            runner.exempt(&Exemptions::new(waivers.clone(), []));
        }
    }
    for property in [Property::StateMachineSafety, Property::AcknowledgedMeansKept, Property::Linearizability]
    {
        assert!(violated_properties.contains(&property), "{property} is not in {violated_properties:?}");
    }
}

#[test]
#[ignore = "slow"]
fn state_space_exploration_skips_waived_properties() {
    let folder = temp_dir("waiver-explore");
    let command_line = "explore --bug votes-twice --requests 0 --crashes 0 --steps 6";
    assert_contains(&assert_exit(1, &folder, command_line), "election_safety");
    assert_contains(
        &assert_exit(0, &folder, &format!("{command_line} --waive election_safety")),
        "NOT CHECKED",
    );
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn external_program_can_waive_invariants_but_not_safety_properties() {
    let node_script = r#"while read -r line; do case "$line" in
        '{"hello"'*) echo '{"name":"a","waives":{"'$1'":"by design"}}' ;;
        '{"start"'*) echo '{"state":{"role":"follower","term":0,"commit_index":5,"last_applied":0}}' ;;
        *) echo '{}' ;; esac; done"#;
    let scenario = r#"{"version":1, "name":"a", "about":"A.", "nodes":3, "run_for":"1s", "settle":false}"#;
    let folder = temp_dir_with("waiver-hello", &[("a.sh", node_script), ("a.json", scenario)]);
    let run_with_waiver = |expected_code, property: &str| {
        assert_exit(expected_code, &folder, &format!("run a.json --program 'sh a.sh {property}'"))
    };
    assert_contains(&run_with_waiver(1, "log_order"), "--waive monotonicity");
    assert_contains(&run_with_waiver(0, "monotonicity"), "the system): monotonicity; reason: by design");
    assert_contains(&run_with_waiver(2, "election_safety"), "can waive only protocol invariants");
}

#[test]
fn accepted_stall_names_what_it_skips_and_explains_no_other_failure() {
    let scenario =
        r#"{ version: 1, name: "a", nodes: 3, run_for: "2s", clients: [{ count: 1, every: "50ms" }] }"#;
    let folder = temp_dir_with("waiver-stall", &[("a.json", scenario)]);
    let run = |code, args: &str| {
        assert_exit(code, &folder, &format!("run a.json --bug waits-for-everybody {args}"))
    };
    assert_contains(&run(0, r#"--waive progress --set 'expect=[{"finally":"term>500"}]'"#), "need not meet");
    for (quantifier, is_skipped) in [("finally", true), ("never", false)] {
        let args = format!(r#"--set 'expect=[{{"violates":"progress"}},{{"{quantifier}":"term>500"}}]'"#);
        let note = format!("ended before it was due: `{quantifier} term > 500`");
        assert_eq!(unwrapped(&run(0, &args)).contains(&note), is_skipped, "{quantifier}");
    }
    // This stall comes after the check's first write, by when `eventually` is settled.
    assert_contains(
        &run(3, r#"--waive progress --set 'expect=[{"eventually":"term>500"}]'"#),
        "to end up true",
    );
    for args in [
        r#"--waive progress --set 'expect=[{"never":"term>0"}]'"#,
        r#"--set 'expect=[{"violates":"progress"},{"never":"term>0"}]'"#,
    ] {
        let text = run(3, args);
        assert!(text.contains("FAIL expectation not met") && !text.contains("uncommitted"), "{text}");
        assert_contains(&text, "becomes true");
    }
}
