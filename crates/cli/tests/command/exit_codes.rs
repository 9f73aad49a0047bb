//! Tests every exit code of `whitewater run`, using a stub system whose verdict is selected by
//! the `--bug` flag.

use crate::common::{FAULT_FREE_JSON, temp_dir_with};
use serde_json::Value;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_check::finding::{Fact, Finding, InvariantViolation};
use whitewater_check::markers::Markers;
use whitewater_check::property::Property;
use whitewater_check::types::At;
use whitewater_cli::command;
use whitewater_cli::exit::Exit;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure, Measurements};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::{ExpectationKey, ExpectationResult, RecoveryOutcome, RunDetails, Verdict};
use whitewater_systems::SystemEntry;

/// A runner that simulates nothing, and returns a canned verdict selected by the planted bug's
/// name.
struct StubRunner;

static RUN_COUNT: AtomicU64 = AtomicU64::new(0);

impl Runner for StubRunner {
    fn run(&mut self, plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported> {
        let bug = plan.system.bug.as_deref().unwrap_or("none");
        let is_startup_check = settings.max_events == 0;
        let violation_of = |property| {
            let position = At { time: 2, step: 2, ..At::default() };
            Finding { property, at: position, facts: vec![Fact::new(position, "so it is")] }
        };
        let expectation_results = |is_met, over_seeds| {
            let (description, measured) = ("much".to_owned(), "little".to_owned());
            vec![ExpectationResult {
                what: ExpectationKey::from_stored(&description),
                remark: None,
                measured,
                held: is_met,
                over_seeds,
            }]
        };
        let mut verdict = passing_verdict(&plan);
        match bug {
            "none" => {}
            "violates" => verdict.violation = Some(violation_of(Property::LogMatching)),
            "breaks-a-rule" => {
                verdict.invariant_violations =
                    vec![InvariantViolation { finding: violation_of(Property::Monotonicity), count: 1 }]
            }
            "panics" => verdict.violation = Some(violation_of(Property::Panicked)),
            "disappoints" => verdict.expected = expectation_results(false, false),
            "never-sees" => verdict.expected = expectation_results(false, true),
            "wavers" => verdict.digest = RUN_COUNT.fetch_add(1, Ordering::Relaxed),
            "breaks-the-tool" if !is_startup_check => panic!("a mistake of the tool"),
            "breaks-the-tool" => {}
            "hangs" if plan.seed == 7 && !is_startup_check => loop {
                std::thread::park();
            },
            "hangs" => {}
            other => return Err(Unsupported(format!("obedient has no bug `{other}`"))),
        }
        Ok(verdict)
    }
}

pub(crate) fn passing_verdict(plan: &Plan) -> Verdict {
    Verdict {
        scenario: plan.name.clone(),
        seed: plan.seed,
        system: plan.system.name.clone(),
        bug: plan.system.bug.clone(),
        nodes: plan.nodes,
        steps: 3,
        events: 3,
        time: 3,
        digest: plan.seed,
        ladder: Vec::new(),
        faults: 0,
        commits: 0,
        violation: None,
        invariant_violations: Vec::new(),
        expected: Vec::new(),
        not_observed: Vec::new(),
        markers: Markers::default(),
        families: [0; Family::COUNT],
        measures: Measurements {
            histograms: [(Measure::Throughput, Histogram::default())].into(),
            details: None,
        },
        settling: RecoveryOutcome::Settled,
        stalled: None,
        history: None,
        drawn: Vec::new(),
        trace: Vec::new(),
        action_log: None,
        details: RunDetails::default(),
    }
}

/// The systems under test that these tests offer to the CLI: only the stub, `StubRunner`.
pub(crate) const STUB_SYSTEMS: &[SystemEntry] = &[SystemEntry {
    name: "obedient",
    about: "Does as it is told.",
    version: "1",
    supports: &[],
    runner: || Box::new(StubRunner),
}];

/// Runs a fault-free scenario on the stub system. Returns the exit status and the printed output.
pub(crate) fn run_stub(test_name: &str, args: &[&str]) -> (Exit, String) {
    let folder = temp_dir_with(test_name, &[("calm.json", FAULT_FREE_JSON)]);
    let scenario = folder.join("calm.json");
    run_scenarios(&folder, &[scenario], args)
}

fn run_scenarios(folder: &Path, scenarios: &[PathBuf], args: &[&str]) -> (Exit, String) {
    let output_file = folder.join("out");
    let mut argv: Vec<OsString> =
        ["whitewater", "run", "--system", "obedient", "-o"].map(OsString::from).to_vec();
    argv.push(output_file.clone().into());
    argv.extend(scenarios.iter().map(OsString::from));
    argv.extend(args.iter().map(OsString::from));
    let exit_status = command(argv, STUB_SYSTEMS, &AtomicBool::new(false));
    (exit_status, fs::read_to_string(output_file).unwrap_or_default())
}

#[test]
fn passing_run_exits_with_0() {
    let (exit_status, text) = run_stub("held", &[]);
    assert_eq!(exit_status.code(), 0);
    assert_eq!(
        text,
        "PASS calm  seed 1\n     throughput: no samples\nPASSED obedient: 1 run passed, 0 failed\n"
    );
}

#[test]
fn violation_panic_or_broken_invariant_exits_with_1() {
    for bug in ["violates", "breaks-a-rule", "panics"] {
        let (exit_status, text) = run_stub(bug, &["--bug", bug]);
        assert_eq!(exit_status.code(), 1, "{bug}");
        let summary = format!("\nFAILED obedient (bug: {bug}): 0 runs passed, 1 failed\n");
        assert!(text.contains("so it is") && text.ends_with(&summary), "{text}");
        let replay_command =
            text.lines().map(str::trim).find(|line| line.starts_with("whitewater ")).unwrap_or_default();
        assert!(
            replay_command.starts_with("whitewater run ")
                && replay_command.contains("--seed 1 --system obedient"),
            "{replay_command}"
        );
    }
}

#[test]
fn failures_of_several_scenarios_are_listed_with_the_most_severe_last() {
    let scenario_with_bug = |bug: &str| {
        FAULT_FREE_JSON
            .replace("\"nodes\"", &format!(r#""system": {{ "x": {{ "bug": "{bug}" }} }}, "nodes""#))
    };
    let [violating_scenario, unmet_scenario, panicking_scenario, invariant_json] =
        ["violates", "disappoints", "panics", "breaks-a-rule"].map(scenario_with_bug);
    let files = [
        ("a.json", &*violating_scenario),
        ("b.json", &unmet_scenario),
        ("c.json", &panicking_scenario),
        ("d.json", &invariant_json),
        ("e.json", FAULT_FREE_JSON),
    ];
    let folder = temp_dir_with("worst-last", &files);
    let (exit_status, text) = run_scenarios(&folder, std::slice::from_ref(&folder), &[]);
    assert_eq!(exit_status.code(), 1, "{text}");
    let headings: Vec<&str> = text.lines().filter(|line| line.starts_with(char::is_alphabetic)).collect();
    let (summary, lines) = headings.split_last().unwrap();
    let expected = [
        "FAIL a  seed 1  failed",
        "FAIL b  seed 1  failed",
        "FAIL c  seed 1  failed",
        "FAIL d  seed 1  failed",
        "PASS e  seed 1",
        "FAIL expectation not met, in b",
        "FAIL index went backwards or out of bounds (monotonicity, figure 2), in d",
        "FAIL node panicked or broke the contract (panicked), in c",
        "FAIL logs differ at the same index and term (log_matching, §5.3), in a",
    ];
    assert_eq!(lines, expected);
    assert!(summary.starts_with("FAILED ") && summary.ends_with(": 1 run passed, 4 failed"), "{text}");
}

#[test]
fn unsupported_planted_bug_is_an_error_for_a_file_but_undecided_in_a_folder() {
    assert_eq!(run_stub("lacking", &["--bug", "forgets-vote"]).0.code(), 2);
    let folder = temp_dir_with("lacking-folder", &[("a/calm.json", FAULT_FREE_JSON)]);
    let (exit_status, text) = run_scenarios(&folder, &[folder.join("a")], &["--bug", "forgets-vote"]);
    assert_eq!(exit_status.code(), 3);
    let skip_line = "SKIP calm  obedient has no bug `forgets-vote`; see `whitewater list bugs`";
    assert!(text.contains(skip_line), "{text}");
    assert!(
        text.contains("\nINCOMPLETE ") && text.contains(": 0 runs passed, 0 failed, 1 skipped"),
        "{text}"
    );
}

#[test]
fn unknown_bug_exits_with_2_even_for_a_folder() {
    assert_eq!(run_stub("unknown-bug", &["--bug", "unheard-of"]).0.code(), 2);
    let folder = temp_dir_with("unknown-bug-folder", &[("a/calm.json", FAULT_FREE_JSON)]);
    assert_eq!(run_scenarios(&folder, &[folder.join("a")], &["--bug", "unheard-of"]).0.code(), 2);
}

#[test]
fn scenario_with_unsupported_bug_is_undecided_and_others_run() {
    let unknown_bug_json =
        FAULT_FREE_JSON.replace("\"nodes\"", r#""system": { "x": { "bug": "unheard-of" } }, "nodes""#);
    let folder =
        temp_dir_with("mixed", &[("a/calm.json", FAULT_FREE_JSON), ("a/b/strange.json", &unknown_bug_json)]);
    let (exit_status, text) = run_scenarios(&folder, &[folder.join("a")], &[]);
    assert_eq!(exit_status.code(), 3, "{text}");
    assert!(
        text.contains("UNDECIDED b/strange")
            && text.contains("\nINCOMPLETE obedient: 1 run passed, 0 failed, 1 skipped; 1 item undecided\n"),
        "{text}"
    );
}

#[test]
fn unmet_expectation_exits_with_3() {
    let (exit_status, text) = run_stub("unmet", &["--bug", "disappoints"]);
    assert_eq!(exit_status.code(), 3);
    assert!(text.contains("expected much, measured little"), "{text}");
    assert_eq!(run_stub("never-many", &["--bug", "never-sees", "--seeds", "2"]).0.code(), 3);
    assert_eq!(run_stub("never-one", &["--bug", "never-sees"]).0.code(), 0);
}

#[test]
fn nondeterministic_run_exits_with_6() {
    let (exit_status, text) = run_stub("wavers", &["--bug", "wavers", "--twice"]);
    assert_eq!(exit_status.code(), 6);
    assert!(
        text.contains("two runs of seed 1 end with different digests") && text.contains("--twice\n"),
        "{text}"
    );
    assert!(text.contains("Determinism check failed (1 of 1 run)\n"), "{text}");
    let (exit_status, text) = run_stub("steady", &["--twice"]);
    assert_eq!(exit_status.code(), 0);
    assert!(
        text.contains("Determinism check passed (1 run)\nPASSED obedient: 1 run passed, 0 failed\n"),
        "{text}"
    );
    let (_, text) = run_stub("steady-json", &["--twice", "--format", "json"]);
    assert_eq!(serde_json::from_str::<Value>(&text).unwrap()["twice"], true);
}

#[test]
fn internal_error_exits_with_70() {
    assert_eq!(run_stub("tool", &["--bug", "breaks-the-tool"]).0.code(), 70);
}

#[test]
fn interrupted_run_exits_with_130_and_writes_partial_results() {
    let folder = temp_dir_with("raised", &[("calm.json", FAULT_FREE_JSON)]);
    let output_file = folder.join("out");
    let args = [
        "whitewater".into(),
        "run".into(),
        folder.join("calm.json").into(),
        "-o".into(),
        output_file.clone().into(),
    ];
    let args = args.into_iter().chain(["--system", "obedient", "--seeds", "9"].map(OsString::from));
    assert_eq!(command(args, STUB_SYSTEMS, &AtomicBool::new(true)), Exit::Interrupted);
    let text = fs::read_to_string(output_file).unwrap();
    assert!(text.contains("\nINTERRUPTED obedient: 0 runs passed, 0 failed, 9 unfinished;"), "{text}");
}

#[test]
fn interrupted_scenario_validation_exits_with_130() {
    let folder = temp_dir_with("check-raised", &[("calm.json", FAULT_FREE_JSON)]);
    let (scenario, output_file) = (folder.join("calm.json"), folder.join("out"));
    let args = || {
        [
            "whitewater".into(),
            "check".into(),
            scenario.clone().into(),
            "-o".into(),
            output_file.clone().into(),
        ]
    };
    assert_eq!(command(args(), STUB_SYSTEMS, &AtomicBool::new(true)), Exit::Interrupted);
    assert_eq!(fs::read_to_string(&output_file).unwrap(), "  0 files, 0 ok\n");
    assert_eq!(command(args(), STUB_SYSTEMS, &AtomicBool::new(false)), Exit::Held);
}

#[test]
fn fixed_seed_scenario_ignores_the_requested_seed_range() {
    let fixed_seed_json = FAULT_FREE_JSON.replace("\"nodes\"", r#""seed": 8, "seeds": "fixed", "nodes""#);
    let folder = temp_dir_with("story", &[("calm.json", &fixed_seed_json)]);
    let (exit_status, text) = run_scenarios(&folder, &[folder.join("calm.json")], &["--seeds", "1..50"]);
    assert_eq!(exit_status.code(), 0);
    assert!(text.contains("seed 8 (fixed)"), "{text}");
}

#[test]
fn json_output_is_identical_for_any_thread_count() {
    let json_output_with = |test_name: &str, threads: &str| {
        let (exit_status, text) =
            run_stub(test_name, &["--format", "json", "--seeds", "0..99", "-j", threads]);
        assert_eq!(exit_status.code(), 0);
        let mut value: Value = serde_json::from_str(&text).unwrap();
        let object = value.as_object_mut().unwrap();
        assert!(object.remove("env").is_some());
        assert_eq!(object["scenarios"][0]["total"]["runs"], 100);
        value.to_string().replace(test_name, "")
    };
    assert_eq!(json_output_with("json-1", "1"), json_output_with("json-4", "4"));
}

#[test]
fn internal_error_leaves_no_partial_output_file() {
    let folder = temp_dir_with("whole", &[("calm.json", FAULT_FREE_JSON)]);
    run_scenarios(&folder, &[folder.join("calm.json")], &["--bug", "breaks-the-tool"]);
    let names: Vec<_> = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(names, ["calm.json"]);
}

/// If a binary registers only a custom system, scenarios that specify no system run on the custom
/// system, and the `new` subcommand writes that system's name into the scenarios it creates.
#[test]
fn binary_with_only_a_custom_system_uses_it_by_default() {
    let folder = temp_dir_with("own-system", &[("calm.json", FAULT_FREE_JSON)]);
    let file = folder.join("mine.json");
    let path_string = |file: &Path| file.to_str().unwrap().to_owned();
    let exit_status_of = |args: &[&str]| {
        let args = ["mine"].iter().chain(args).map(OsString::from);
        command(args, STUB_SYSTEMS, &AtomicBool::new(false))
    };
    assert_eq!(exit_status_of(&["new", "mine", "-o", &path_string(&file)]), Exit::Held);
    assert!(fs::read_to_string(&file).unwrap().contains("\"system\": \"obedient\""));
    for scenario in [path_string(&file), path_string(&folder.join("calm.json")), "campaign/small".to_owned()]
    {
        assert_eq!(exit_status_of(&["run", &scenario]), Exit::Held, "{scenario}");
    }
}

/// An executable with only noraft, which has snapshots and membership changes, but no leases.
#[test]
fn custom_system_runs_a_built_in_scenario_with_its_features_or_not_at_all() {
    let noraft = whitewater_systems::SYSTEMS.iter().find(|system| system.name == "noraft").unwrap();
    let output_file = temp_dir_with("own-features", &[]).join("out");
    for (scenario, expected) in [
        ("campaign/leases", Exit::Usage),
        ("leadership/stale-lease", Exit::Usage),
        ("campaign/membership", Exit::Held),
        ("campaign/snapshots", Exit::Held),
    ] {
        let args = [
            "mine",
            "run",
            scenario,
            "--seeds",
            "3",
            "--set",
            "min_runs=3",
            "--no-project",
            "-o",
            output_file.to_str().unwrap(),
        ];
        let exit = command(args.map(OsString::from), &[*noraft], &AtomicBool::new(false));
        assert_eq!(exit, expected, "{scenario}: {:?}", fs::read_to_string(&output_file));
    }
}
