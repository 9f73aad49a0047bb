//! How reports name the properties that a system waives.

mod frequency;
mod known_failures;
mod user_waivers;

use crate::common::{SCENARIOS, folder, process, stderr, stdout};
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
use whitewater_systems::{Listed, SYSTEMS};

/// Our node without the promise to commit by the rule, or with `READS` without the promises about reads.
struct Liberal<const READS: bool = false>(Whitewater);

impl<const READS: bool> System for Liberal<READS> {
    type Replica = <Whitewater as System>::Replica;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        Whitewater::configure(choice).map(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Self::Replica>) -> Self::Replica {
        self.0.start(boot, effects)
    }

    fn waives() -> &'static [Property] {
        if READS { &[Property::LogOrder, Property::FreshReads] } else { &[Property::CommittedByTheRule] }
    }
}

const LIBERAL: Listed = Listed {
    name: "liberal",
    about: "Commits as it likes.",
    version: "1",
    supports: &[],
    runner: || Box::new(Simulation::<Liberal>::new()),
};

fn whitewater(args: &[&str], paths: &[&Path]) -> u8 {
    let args = ["whitewater"].iter().chain(args).map(OsString::from);
    let args = args.chain(paths.iter().map(OsString::from)).collect::<Vec<_>>();
    command(args, &[SYSTEMS, &[LIBERAL]].concat(), &AtomicBool::new(false)).code()
}

/// Runs a command line in a folder, checks its exit code, and returns all its output.
#[track_caller]
fn exits(code: i32, folder: &Path, line: &str) -> String {
    let words = shlex::split(line).expect("quotes are closed");
    let output = process(&[]).args(words).current_dir(folder).output().expect("the command starts");
    let text = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{line}\n{text}");
    text
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

/// The rest of the last line that starts with `start`.
#[track_caller]
fn after<'a>(text: &'a str, start: &str) -> &'a str {
    text.lines().rev().find_map(|line| line.strip_prefix(start)).expect(text)
}

fn small() -> PathBuf {
    Path::new(SCENARIOS).join("campaign/small.json")
}

/// Runs seeds with the bug that breaks the rule. Returns the exit code and the output.
fn run(system: &str, format: &str) -> (u8, String) {
    let out = folder(&format!("waives-{system}-{format}")).join("out");
    // This replaces the options of the scenario, so that both systems have the same.
    let system = format!("system={system}");
    let fixed = ["run", "--set", &system, "--bug", "commits-older-term", "--seeds", "1..30", "-v"];
    let code = whitewater(&[&fixed[..], &["--format", format, "-o"]].concat(), &[&out, &small()]);
    (code, fs::read_to_string(out).expect("the report is written"))
}

#[test]
fn what_is_waived_is_no_finding_and_stands_beside_what_was_not_observed() {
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
    let (strict, liberal) = (result("whitewater"), result("liberal"));
    assert_eq!((strict.0, &strict.1, &strict.2), (1, &json!("committed_by_the_rule"), &Value::Null));
    assert_eq!((liberal.0, &liberal.1, &liberal.2), (0, &Value::Null, &json!(["committed_by_the_rule"])));
    assert_eq!(strict.3, liberal.3);
    let (_, text) = run("liberal", "human");
    assert!(text.contains("\n     waived: committed_by_the_rule\n"), "{text}");
    assert!(text.contains("note: not checked (waived by the system): committed_by_the_rule"), "{text}");
    assert_eq!(text.matches("committed_by_the_rule").count(), 2, "it is not listed as unobservable: {text}");
}

#[test]
fn a_campaign_and_its_merge_name_what_is_waived() {
    let folder = folder("waives-campaign");
    let (whole, merged) = (folder.join("whole"), folder.join("merged"));
    let fuzz = ["fuzz", "--system", "liberal", "--bug", "commits-older-term", "--seeds", "20", "-q"];
    assert_eq!(whitewater(&[&fuzz[..], &["--report-dir"]].concat(), &[&whole, &small()]), 0);
    assert_eq!(whitewater(&["merge", "-q", "--report-dir"], &[&merged, &whole]), 0);
    let summary = |reports: &Path| fs::read_to_string(reports.join("latest/summary.json")).unwrap();
    let document: Value = serde_json::from_str(&summary(&whole)).unwrap();
    assert_eq!(document["scenarios"][0]["waived"], json!(["committed_by_the_rule"]));
    assert_eq!(summary(&whole), summary(&merged));
}

/// With many keys, most old reads are harmless, and they use up the searches that a run may start.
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
            Simulation::<Liberal<true>>::new()
                .run(scenario.plan(seed), &Settings { judge, ..Settings::default() })
        };
        let violation = run(false).unwrap().violation;
        assert_eq!(violation, run(true).unwrap().violation, "seed {seed}");
        found_at_end += violation
            .iter()
            .flat_map(|one| &one.facts)
            .filter(|fact| fact.text.starts_with("these operations have no linearization"))
            .count();
    }
    assert!(found_at_end > 0);
}
