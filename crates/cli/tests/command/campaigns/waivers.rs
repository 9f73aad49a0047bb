//! Properties that a system waives, and how reports list them.

mod frequency;
mod known_failures;
mod user_waivers;

use crate::common::{SCENARIOS, cli_command, stderr, stdout, temp_dir};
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

/// The built-in Raft with the commit rule (§5.4.2) waived or, if `READS_SCENARIO` is set, the read
/// invariants.
struct WaivingSystem<const READS: bool = false>(Whitewater);

impl<const READS: bool> System for WaivingSystem<READS> {
    type Replica = <Whitewater as System>::Replica;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Whitewater::configure(config).map(Self)
    }

    fn start(&self, state: StartState<'_>, effects: &mut Effects<'_, Self::Replica>) -> Self::Replica {
        self.0.start(state, effects)
    }

    fn waives() -> &'static [Property] {
        if READS { &[Property::LogOrder, Property::FreshReads] } else { &[Property::CommittedByTheRule] }
    }
}

const WAIVING_SYSTEM: SystemEntry = SystemEntry {
    name: "liberal",
    about: "Commits as it likes.",
    version: "1",
    supports: &[],
    runner: || Box::new(Simulation::<WaivingSystem>::new()),
};

fn run_in_process(args: &[&str], paths: &[&Path]) -> u8 {
    let args = ["whitewater"].iter().chain(args).map(OsString::from);
    let args = args.chain(paths.iter().map(OsString::from)).collect::<Vec<_>>();
    command(args, &[SYSTEMS, &[WAIVING_SYSTEM]].concat(), &AtomicBool::new(false)).code()
}

/// Runs a command line in a folder, checks its exit code, and returns all its output.
#[track_caller]
fn assert_exit(code: i32, folder: &Path, line: &str) -> String {
    let args = shlex::split(line).expect("quotes are closed");
    let output = cli_command(&[]).args(args).current_dir(folder).output().expect("the command starts");
    let text = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{line}\n{text}");
    text
}

#[track_caller]
fn assert_has(text: &str, expected: &str) {
    assert!(text.contains(expected), "no `{expected}` in:\n{text}");
}

/// The rest of the last line that starts with `prefix`.
#[track_caller]
fn line_after<'a>(text: &'a str, prefix: &str) -> &'a str {
    text.lines().rev().find_map(|line| line.strip_prefix(prefix)).expect(text)
}

fn small_scenario() -> PathBuf {
    Path::new(SCENARIOS).join("campaign/small.json")
}

/// Runs 30 seeds with a bug that violates the commit rule. Returns the exit code and the output.
fn run(system: &str, format: &str) -> (u8, String) {
    let out = temp_dir(&format!("waives-{system}-{format}")).join("out");
    // This replaces the options of the scenario, so that both systems have the same.
    let system = format!("system={system}");
    let base_args = ["run", "--set", &system, "--bug", "commits-older-term", "--seeds", "1..30", "-v"];
    let code =
        run_in_process(&[&base_args[..], &["--format", format, "-o"]].concat(), &[&out, &small_scenario()]);
    (code, fs::read_to_string(out).expect("the report is written"))
}

#[test]
fn waived_property_does_not_fail_and_is_listed_as_waived() {
    let result = |system| {
        let (code, text) = run(system, "json");
        let document: Value = serde_json::from_str(&text).unwrap();
        let scenario = document["scenarios"][0].clone();
        (
            code,
            scenario["found"][0]["property"].clone(),
            scenario["waived"].clone(),
            scenario["digest"].clone(),
        )
    };
    let (strict, waiving) = (result("whitewater"), result("liberal"));
    assert_eq!((strict.0, &strict.1, &strict.2), (1, &json!("committed_by_the_rule"), &Value::Null));
    assert_eq!((waiving.0, &waiving.1, &waiving.2), (0, &Value::Null, &json!(["committed_by_the_rule"])));
    assert_eq!(strict.3, waiving.3);
    let (_, text) = run("liberal", "human");
    assert!(text.contains("\n     waived: committed_by_the_rule\n"), "{text}");
    assert!(text.contains("note: not checked (waived by the system): committed_by_the_rule"), "{text}");
    assert_eq!(text.matches("committed_by_the_rule").count(), 2, "it is not listed as unobservable: {text}");
}

#[test]
fn campaign_and_merged_reports_list_waived_properties() {
    let folder = temp_dir("waives-campaign");
    let (unsharded, merged) = (folder.join("whole"), folder.join("merged"));
    let fuzz = ["fuzz", "--system", "liberal", "--bug", "commits-older-term", "--seeds", "20", "-q"];
    assert_eq!(run_in_process(&[&fuzz[..], &["--report-dir"]].concat(), &[&unsharded, &small_scenario()]), 0);
    assert_eq!(run_in_process(&["merge", "-q", "--report-dir"], &[&merged, &unsharded]), 0);
    let summary = |reports: &Path| fs::read_to_string(reports.join("latest/summary.json")).unwrap();
    let document: Value = serde_json::from_str(&summary(&unsharded)).unwrap();
    assert_eq!(document["scenarios"][0]["waived"], json!(["committed_by_the_rule"]));
    assert_eq!(summary(&unsharded), summary(&merged));
}

/// With many keys most outdated reads are harmless, but they use up the run's budget of
/// linearizability searches.
#[test]
fn waiving_log_order_does_not_hide_a_stale_read() {
    let text = r#"{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "4s",
        "system": { "whitewater": { "bug": "reads-locally" } },
        "clients": [{ "count": 30, "every": "20ms", "keys": 1000, "reads": 0.99 }],
        "timeline": [{ "at": "1s", "do": { "isolate": { "node": "leader" } } }] }"#;
    let scenario = Scenario::parse("a.json", text).unwrap();
    let mut found_at_end = 0;
    for seed in 1..=10 {
        let run = |judge| {
            Simulation::<WaivingSystem<true>>::new()
                .run(scenario.plan(seed), &Settings { judge, ..Settings::default() })
        };
        let violation = run(false).unwrap().violation;
        assert_eq!(violation, run(true).unwrap().violation, "seed {seed}");
        found_at_end += violation
            .iter()
            .flat_map(|finding| &finding.facts)
            .filter(|fact| fact.text.starts_with("these operations have no linearization"))
            .count();
    }
    assert!(found_at_end > 0);
}
