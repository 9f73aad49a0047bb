//! Tests of waivers, which turn off the check of one property for a system that violates the
//! property by design, and of how reports list waived properties.

mod known_failure_limits;
mod known_failures;
mod user_waivers;

use crate::common::{SCENARIOS_DIR, cli_command, stderr, stdout, temp_dir};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_check::property::Property;
use whitewater_cli::command;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;
use whitewater_systems::{SYSTEMS, SystemEntry};

/// The built-in Raft with some property checks turned off. By default it waives the commit rule
/// (§5.4.2). If the const parameter is true, it waives the invariants about reads instead.
struct RaftWithWaivers<const WAIVES_READ_CHECKS: bool = false>(Whitewater);

impl<const WAIVES_READ_CHECKS: bool> System for RaftWithWaivers<WAIVES_READ_CHECKS> {
    type Replica = <Whitewater as System>::Replica;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Whitewater::configure(config).map(Self)
    }

    fn start(&self, state: StartState<'_>, effects: &mut Effects<'_, Self::Replica>) -> Self::Replica {
        self.0.start(state, effects)
    }

    fn waives() -> &'static [Property] {
        if WAIVES_READ_CHECKS {
            &[Property::LogOrder, Property::FreshReads]
        } else {
            &[Property::CommittedByTheRule]
        }
    }
}

const RAFT_WITH_WAIVERS: SystemEntry = SystemEntry {
    name: "liberal",
    about: "Commits as it likes.",
    version: "1",
    supports: &[],
    runner: || Box::new(Simulation::<RaftWithWaivers>::new()),
};

fn run_in_process(args: &[&str], paths: &[&Path]) -> u8 {
    let args = ["whitewater"].iter().chain(args).map(OsString::from);
    let args = args.chain(paths.iter().map(OsString::from)).collect::<Vec<_>>();
    command(args, &[SYSTEMS, &[RAFT_WITH_WAIVERS]].concat(), &AtomicBool::new(false)).code()
}

/// Runs a command line in `folder` and asserts the exit code. Returns stdout followed by stderr.
#[track_caller]
fn assert_exit(expected_code: i32, folder: &Path, command_line: &str) -> String {
    let args = shlex::split(command_line).expect("quotes are closed");
    let output = cli_command(&[]).args(args).current_dir(folder).output().expect("the command starts");
    let text = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(expected_code), "{command_line}\n{text}");
    text
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "no `{expected}` in:\n{text}");
}

/// Finds the last line of `text` that starts with `prefix`, and returns what follows the prefix.
#[track_caller]
fn text_after_prefix<'a>(text: &'a str, prefix: &str) -> &'a str {
    text.lines().rev().find_map(|line| line.strip_prefix(prefix)).expect(text)
}

fn small_scenario_path() -> PathBuf {
    Path::new(SCENARIOS_DIR).join("campaign/small.json")
}

/// Runs 30 seeds with a bug that violates the commit rule. Returns the exit code and the output.
fn run_with_commit_bug(system: &str, format: &str) -> (u8, String) {
    let output_file = temp_dir(&format!("waives-{system}-{format}")).join("out");
    // Setting the system also discards the scenario's options for the built-in Raft, so both systems
    // run with the same configuration.
    let system_override = format!("system={system}");
    let base_args =
        ["run", "--set", &system_override, "--bug", "commits-older-term", "--seeds", "1..30", "-v"];
    let exit_code = run_in_process(
        &[&base_args[..], &["--format", format, "-o"]].concat(),
        &[&output_file, &small_scenario_path()],
    );
    (exit_code, fs::read_to_string(output_file).expect("the report is written"))
}

#[test]
#[ignore = "slow"]
fn waived_property_does_not_fail_and_is_listed_as_waived() {
    let result_for = |system| {
        let (exit_code, text) = run_with_commit_bug(system, "json");
        let document: Value = serde_json::from_str(&text).unwrap();
        let scenario = document["scenarios"][0].clone();
        (
            exit_code,
            scenario["found"][0]["property"].clone(),
            scenario["waived"].clone(),
            scenario["digest"].clone(),
        )
    };
    let (unwaived_result, waived_result) = (result_for("whitewater"), result_for("liberal"));
    assert_eq!(
        (unwaived_result.0, &unwaived_result.1, &unwaived_result.2),
        (1, &json!("committed_by_the_rule"), &Value::Null)
    );
    assert_eq!(
        (waived_result.0, &waived_result.1, &waived_result.2),
        (0, &Value::Null, &json!(["committed_by_the_rule"]))
    );
    assert_eq!(unwaived_result.3, waived_result.3);
    let (_, text) = run_with_commit_bug("liberal", "human");
    assert!(text.contains("\n     waived: committed_by_the_rule\n"), "{text}");
    assert!(text.contains("note: not checked (waived by the system): committed_by_the_rule"), "{text}");
    assert_eq!(text.matches("committed_by_the_rule").count(), 2, "it is not listed as unobservable: {text}");
}

#[test]
#[ignore = "slow"]
fn campaign_and_merged_reports_list_waived_properties() {
    let folder = temp_dir("waives-campaign");
    let (unsharded_dir, merged_dir) = (folder.join("whole"), folder.join("merged"));
    let fuzz_args = ["fuzz", "--system", "liberal", "--bug", "commits-older-term", "--seeds", "20", "-q"];
    assert_eq!(
        run_in_process(
            &[&fuzz_args[..], &["--report-dir"]].concat(),
            &[&unsharded_dir, &small_scenario_path()]
        ),
        0
    );
    assert_eq!(run_in_process(&["merge", "-q", "--report-dir"], &[&merged_dir, &unsharded_dir]), 0);
    let read_summary =
        |report_dir: &Path| fs::read_to_string(report_dir.join("latest/summary.json")).unwrap();
    let document: Value = serde_json::from_str(&read_summary(&unsharded_dir)).unwrap();
    assert_eq!(document["scenarios"][0]["waived"], json!(["committed_by_the_rule"]));
    assert_eq!(read_summary(&unsharded_dir), read_summary(&merged_dir));
}

/// With many keys, most reads from a stale node still return the correct value. Each such read
/// starts a linearizability search, and a run allows only a few. The checker must still find a read
/// that returns a wrong value.
#[test]
#[ignore = "slow"]
fn stale_read_is_still_detected_when_read_invariants_are_waived() {
    let text = r#"{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "4s",
        "system": { "whitewater": { "bug": "reads-locally" } },
        "clients": [{ "count": 30, "every": "20ms", "keys": 1000, "reads": 0.99 }],
        "timeline": [{ "at": "1s", "do": { "isolate": { "node": "leader" } } }] }"#;
    let scenario = Scenario::parse("a.json", text).unwrap();
    let mut nonlinearizable_count = 0;
    for seed in 1..=10 {
        let simulate = |judge| {
            Simulation::<RaftWithWaivers<true>>::new()
                .run(scenario.plan(seed), &Settings { judge, ..Settings::default() })
        };
        let violation = simulate(false).unwrap().violation;
        assert_eq!(violation, simulate(true).unwrap().violation, "seed {seed}");
        nonlinearizable_count += violation
            .iter()
            .flat_map(|violation| &violation.facts)
            .filter(|detail| detail.text.starts_with("these operations have no linearization"))
            .count();
    }
    assert!(nonlinearizable_count > 0);
}
