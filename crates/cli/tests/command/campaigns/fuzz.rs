//! Tests of `whitewater fuzz`: results are deterministic, and report files stay intact after errors
//! and interruptions.

use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with,
    whitewater,
};
use crate::exit_codes::STUB_SYSTEMS;
use serde_json::Value;
use std::ffi::OsString;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::atomic::AtomicBool;
use whitewater_cli::command;
use whitewater_cli::exit::Exit;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// A planted bug that fails a few seeds in a hundred.
const BUG_ARGS: [&str; 2] = ["--bug", "votes-by-index-only"];

/// A child process that is killed on drop, so that a campaign cannot outlive a failed test.
pub(crate) struct KillOnDrop(pub(crate) Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

fn small_scenario_path() -> String {
    format!("{SCENARIOS_DIR}/campaign/small.json")
}

/// Fuzzes a fault-free scenario on the stub system. Returns the exit status, the printed output and
/// the report folder.
fn fuzz_stub_system(test_name: &str, args: &[&str]) -> (Exit, String, PathBuf) {
    let folder = temp_dir_with(test_name, &[("calm.json", FAULT_FREE_JSON)]);
    let (output_file, report_dir) = (folder.join("out"), folder.join("reports"));
    let (exit, printed) = fuzz_stub_in_folder(&folder, &report_dir, args);
    assert!(output_file.exists(), "{test_name} has no results");
    (exit, printed, report_dir)
}

fn fuzz_stub_in_folder(folder: &Path, report_dir: &Path, args: &[&str]) -> (Exit, String) {
    let output_file = folder.join("out");
    let mut argv: Vec<OsString> =
        ["whitewater", "fuzz", "--system", "obedient", "--seeds", "1..20", "-o"].map(OsString::from).to_vec();
    argv.extend([
        output_file.clone().into(),
        folder.join("calm.json").into(),
        "--report-dir".into(),
        report_dir.into(),
    ]);
    argv.extend(args.iter().map(OsString::from));
    let exit = command(argv, STUB_SYSTEMS, &AtomicBool::new(false));
    (exit, fs::read_to_string(output_file).unwrap_or_default())
}

pub(crate) fn file_names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("it is a folder");
    let mut names: Vec<String> =
        entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn read_saved_failures(report_dir: &Path) -> Vec<Scenario> {
    let failures_dir = report_dir.join("failures");
    let names = file_names(&failures_dir).into_iter().filter(|name| name.ends_with(".json"));
    let parse_capsule = |name: String| {
        let text = fs::read_to_string(failures_dir.join(&name)).expect("it can be read");
        Scenario::parse(&name, &text).unwrap_or_else(|errors| panic!("{name}: {}", errors[0]))
    };
    names.map(parse_capsule).collect()
}

#[test]
#[ignore = "slow"]
fn passing_campaign_writes_reports_but_saves_no_failures() {
    let (exit, text, report_dir) = fuzz_stub_system("fuzz-held", &["-v"]);
    assert_eq!(exit, Exit::Held);
    assert!(
        text.contains("\nDeterminism check passed (1 run)\n")
            && text.contains("\nSimulated ")
            && text.ends_with(" in 60 steps.\nPASSED obedient: 20 runs passed, 0 failed\n"),
        "{text}"
    );
    assert_eq!(
        file_names(&report_dir.join("latest")),
        ["env.json", "failures", "junit.xml", "summary.json", "summary.md"]
    );
    assert_eq!(
        (read_saved_failures(&report_dir).len(), file_names(&report_dir.join("journal")).len()),
        (0, 0)
    );
    assert_eq!(file_names(&report_dir), ["failures", "journal", "latest"], "nothing half done is left");
}

#[test]
#[ignore = "slow"]
fn violation_is_saved_and_rerun_by_the_next_campaign() {
    let (exit, printed, report_dir) = fuzz_stub_system("fuzz-violated", &["--bug", "violates"]);
    assert_eq!(exit, Exit::Violated);
    let heading = "\nFAIL logs differ at the same index and term (log_matching, §5.3), 20 runs\n";
    assert!(printed.starts_with(&format!("{heading}  so it is\n  Seed 1")), "{printed}");
    let replay_arg = printed.lines().find_map(|line| line.trim().strip_prefix("whitewater replay "));
    let capsule_file = PathBuf::from(replay_arg.expect("there is a line to paste"));
    assert_eq!(read_saved_failures(&report_dir).len(), 1);
    let failure =
        read_saved_failures(&report_dir)[0].recorded_failure().cloned().expect("it says what was found");
    assert_eq!((failure.step, failure.digest, failure.system.as_deref()), (2, 1, Some("obedient")));
    assert!(report_dir.join("latest/failures").join(capsule_file.file_name().unwrap()).exists());
    let folder = report_dir.parent().unwrap();
    let (exit, printed) = fuzz_stub_in_folder(folder, &report_dir, &["--bug", "violates", "-v"]);
    assert_eq!(exit, Exit::Violated);
    assert!(
        printed.contains("\n\nFAIL saved failure log-matching-")
            && printed.contains(": still reproduces\n  whitewater replay ")
            && printed.ends_with("; 1 saved failure reproduced\n"),
        "{printed}"
    );
    let (exit, printed) = fuzz_stub_in_folder(folder, &report_dir, &[]);
    assert_eq!(exit, Exit::Held, "without the bug it is no failure of this campaign: {printed}");
    assert!(!printed.contains("saved failure"), "{printed}");
}

/// If a campaign finds an already saved failure again, but in a run with more steps, it must keep
/// the shorter saved run.
#[test]
#[ignore = "slow"]
fn saved_failure_is_not_replaced_by_a_longer_run() {
    let folder = temp_dir_with("fuzz-known", &[]);
    let report_dir = folder.join("reports");
    let min_failing_step = |seeds: &str| {
        let scenario_path = format!("{SCENARIOS_DIR}/campaign/small.json");
        let bug_args = ["--bug", "commits-older-term", "--report-dir", path_str(&report_dir), "-q"];
        let output = whitewater(&[&["fuzz", &scenario_path, "--seeds", seeds], &bug_args[..]].concat());
        assert_eq!(output.status.code(), Some(1));
        let failing_step = |capsule: Scenario| capsule.recorded_failure().expect("it is a capsule").step;
        read_saved_failures(&report_dir).into_iter().map(failing_step).min().expect("something was found")
    };
    let min_step = min_failing_step("1..60");
    let saved_seeds: Vec<u64> =
        read_saved_failures(&report_dir).iter().map(|capsule| capsule.plan(0).seed).collect();
    let rerun_steps = (1..=60)
        .filter(|seed| !saved_seeds.contains(seed))
        .take(3)
        .map(|seed| min_failing_step(&format!("{seed}..{seed}")));
    assert!(
        rerun_steps.into_iter().all(|step| step == min_step),
        "a larger run took the place of a smaller one"
    );
}

#[test]
#[ignore = "slow"]
fn saved_failure_that_no_longer_reproduces_passes() {
    let folder = temp_dir_with("fuzz-fixed", &[("calm.json", FAULT_FREE_JSON)]);
    let capsule_fields = r#""seed": 8, "seeds": "fixed", "system": { "obedient": {} },
        "found": { "property": "log_matching", "step": 9, "digest": "0x1" }, "nodes""#;
    let failures_dir = folder.join("reports/failures");
    fs::create_dir_all(&failures_dir).unwrap();
    fs::write(
        failures_dir.join("log-matching-00000000.json"),
        FAULT_FREE_JSON.replace("\"nodes\"", capsule_fields),
    )
    .unwrap();
    fs::write(failures_dir.join("broken.json"), "{").unwrap();
    let (exit, printed) = fuzz_stub_in_folder(&folder, &folder.join("reports"), &[]);
    assert_eq!(exit, Exit::Held, "{printed}");
    assert!(
        printed.starts_with("PASS saved failure log-matching-00000000.json: no longer reproduces")
            && printed.matches("saved failure").count() == 1,
        "{printed}"
    );
}

#[test]
#[ignore = "slow"]
fn unmet_expectation_and_nondeterminism_have_distinct_exit_codes() {
    let (exit, printed, report_dir) = fuzz_stub_system("fuzz-unmet", &["--bug", "disappoints"]);
    assert_eq!(read_saved_failures(&report_dir)[0].recorded_failure().map(|failure| failure.step), Some(3));
    assert_eq!(exit, Exit::Unmet);
    assert!(
        printed.contains("\nFAIL expectation not met, 20 runs\n  expected much, measured little\n")
            && printed.contains("\n  Seed 1.\n"),
        "{printed}"
    );
    assert_eq!(fuzz_stub_system("fuzz-never", &["--bug", "never-sees"]).0, Exit::Unmet);
    let (exit, printed, _) = fuzz_stub_system("fuzz-wavers", &["--bug", "wavers"]);
    assert_eq!(exit, Exit::Nondeterministic);
    assert!(
        printed.contains(
            "\nFAIL system is nondeterministic, 1 run\n  two runs of seed 1 end with different digests"
        ),
        "{printed}"
    );
    assert_eq!(
        fuzz_stub_system("fuzz-lacking", &["--bug", "violates", "--keep-going", "2", "-v"])
            .1
            .matches("failing seeds: 1, 2, and 18 more (see --keep-going)\n")
            .count(),
        1
    );
}

#[test]
#[ignore = "slow"]
fn internal_and_usage_errors_have_distinct_exit_codes() {
    let folder =
        temp_dir_with("fuzz-tool", &[("calm.json", FAULT_FREE_JSON), ("a/calm.json", FAULT_FREE_JSON)]);
    let report_dir = folder.join("reports");
    assert_eq!(fuzz_stub_in_folder(&folder, &report_dir, &["--bug", "breaks-the-tool"]).0, Exit::Internal);
    assert_eq!(
        fuzz_stub_in_folder(&folder, &report_dir, &[path_str(&folder.join("a/calm.json"))]).0,
        Exit::Usage
    );
}

#[test]
#[ignore = "slow"]
fn hung_run_fails_the_campaign_and_is_reported_with_its_seed() {
    let (exit, printed, report_dir) = fuzz_stub_system("fuzz-hangs", &["--bug", "hangs", "-j", "2"]);
    assert_eq!(exit, Exit::Violated);
    assert!(printed.contains("\nFAIL system hung, seed 7 of "), "{printed}");
    let file = printed.lines().find_map(|line| line.trim().strip_prefix("whitewater run "));
    let text = fs::read_to_string(file.expect("there is a line to paste")).unwrap();
    let scenario = Scenario::parse("hung.json", &text).expect("it is a scenario");
    assert_eq!((scenario.seeds(), scenario.recorded_failure()), (Seeds::Fixed(7), None));
    let summary = fs::read_to_string(report_dir.join("latest/summary.json")).unwrap();
    let summary: Value = serde_json::from_str(&summary).unwrap();
    assert_eq!((&summary["hung"][0]["seed"], &summary["exit"]), (&"7".into(), &1.into()));
    assert!(summary["total"]["runs"].as_u64().is_some_and(|runs| (6..20).contains(&runs)));
}

#[test]
#[ignore = "slow"]
fn test_that_a_hung_run_has_ended_is_not_compared_with_the_baseline() {
    let folder = temp_dir_with("test-hangs", &[("whitewater.toml", "system = 'obedient'\n")]);
    let [project, output, reports] = ["whitewater.toml", "out", "reports"].map(|name| folder.join(name));
    let test = |options: &[&str]| {
        let paths =
            ["--project", path_str(&project), "-o", path_str(&output), "--report-dir", path_str(&reports)];
        let argv = [&["whitewater", "test", "-k", "baseline-calm", "-j", "1"], &paths[..], options].concat();
        command(
            argv.into_iter().map(OsString::from).collect::<Vec<_>>(),
            STUB_SYSTEMS,
            &AtomicBool::new(false),
        )
    };
    test(&["--record-baseline"]);
    assert_eq!(test(&["--bug", "hangs"]), Exit::Violated);
    let printed = fs::read_to_string(output).unwrap();
    assert!(printed.contains("not compared with the baseline"), "{printed}");
    assert!(!printed.contains("--record-baseline"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn ndjson_reports_failed_runs_before_the_summary() {
    let (_, printed, _) = fuzz_stub_system("fuzz-lines", &["--bug", "violates", "--format", "ndjson"]);
    let lines: Vec<Value> = printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let line_kinds: Vec<&str> = lines.iter().map(|line| line["line"].as_str().unwrap()).collect();
    assert_eq!(line_kinds[0], "begin");
    assert_eq!(line_kinds[1..21], ["failed"; 20]);
    assert_eq!(line_kinds[21..], ["scenario", "kind", "summary"]);
    assert!(lines.iter().all(|line| line["format"] == "whitewater/campaign"));
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow"]
fn unwritable_report_dir_prints_results_and_exits_with_74() {
    let folder = temp_dir_with("fuzz-no-folder", &[("calm.json", FAULT_FREE_JSON)]);
    let file = folder.join("calm.json");
    for report_dir in [file.join("reports"), "/proc/reports".into()] {
        let output = whitewater(&[
            "fuzz",
            path_str(&file),
            "--seeds",
            "2",
            "-q",
            "--report-dir",
            path_str(&report_dir),
        ]);
        assert_eq!(output.status.code(), Some(74));
        assert_eq!(stdout(&output), "PASSED built-in Raft: 2 runs passed, 0 failed\n");
        let errors = stderr(&output);
        assert!(errors.starts_with(&format!("error: cannot write {}: ", report_dir.display())), "{errors}");
        assert_eq!(errors.lines().count(), 1, "{errors}");
    }
    let dev_full = fs::File::options().write(true).open("/dev/full").unwrap();
    let output = cli_command(&[
        "fuzz",
        path_str(&file),
        "--seeds",
        "2",
        "-q",
        "--report-dir",
        path_str(&folder.join("r")),
    ])
    .stdout(Stdio::from(dev_full))
    .output()
    .unwrap();
    assert_eq!(output.status.code(), Some(74));
    assert!(folder.join("r/latest/summary.json").exists(), "what can be written is");
}

/// Fuzzes the scenario `campaign/small` with a planted bug, and returns the exit code. The reports
/// are written to the subfolder `report_dir` of `folder`.
pub(crate) fn fuzz_small_scenario(folder: &Path, report_dir: &str, args: &[&str]) -> Option<i32> {
    let scenario_path = small_scenario_path();
    let report_dir = folder.join(report_dir);
    let base_args = ["fuzz", &scenario_path, "--seeds", "90", "-q", "--report-dir", path_str(&report_dir)];
    let output = whitewater(&[&base_args, &BUG_ARGS[..], args].concat());
    let allowed_codes = if args.contains(&"--shard") { [Some(0), Some(1)] } else { [Some(1); 2] };
    assert!(allowed_codes.contains(&output.status.code()), "{}", stderr(&output));
    output.status.code()
}

/// Resumes a campaign once after an early kill and once after completion. Neither resume may count
/// a run twice, or treat a failure saved by this campaign as one saved by an earlier campaign.
#[test]
#[ignore = "slow"]
fn resumed_campaign_writes_identical_reports() {
    let folder = temp_dir("fuzz-resume");
    let (uninterrupted_dir, resumed_dir) = (folder.join("one"), folder.join("two"));
    let fuzz_command = |report_dir: &Path, args: &[&str]| {
        let base_args = [
            "fuzz",
            &small_scenario_path(),
            "--seeds",
            "150",
            "--no-shrink",
            "--report-dir",
            path_str(report_dir),
        ]
        .map(str::to_owned);
        cli_command(&[&base_args.each_ref().map(String::as_str)[..], &BUG_ARGS, args].concat())
    };
    assert_eq!(fuzz_command(&uninterrupted_dir, &["-q"]).status().unwrap().code(), Some(1));
    let mut killed_child =
        fuzz_command(&resumed_dir, &["-q", "--resume"]).stdout(Stdio::null()).spawn().unwrap();
    let failures_dir = resumed_dir.join("failures");
    while !failures_dir.exists() || !file_names(&failures_dir).iter().any(|name| name.ends_with(".json")) {
        assert!(killed_child.try_wait().unwrap().is_none(), "it ended before it could be killed");
    }
    killed_child.kill().and_then(|()| killed_child.wait()).unwrap();
    for resume_message in ["resuming after 0 runs", "resuming after 150 runs"] {
        let output = fuzz_command(&resumed_dir, &["--resume"]).output().unwrap();
        assert!(
            output.status.code() == Some(1) && stderr(&output).contains(resume_message),
            "{}",
            stderr(&output)
        );
        for file in
            file_names(&uninterrupted_dir.join("failures")).iter().map(|name| format!("failures/{name}"))
        {
            assert!(
                fs::read(uninterrupted_dir.join(&file)).unwrap()
                    == fs::read(resumed_dir.join(&file)).unwrap(),
                "{file} differs"
            );
        }
        let read_summary =
            |report_dir: &Path| fs::read_to_string(report_dir.join("latest/summary.json")).unwrap();
        assert!(read_summary(&uninterrupted_dir) == read_summary(&resumed_dir), "the reports differ");
    }
    for (args, reason) in [
        (&["--shard", "1/2"][..], "the shards differ"),
        (&["--stop", "early"], "the options differ"),
        (&["--set", "network.loss=0.01"], "the scenario contents differ"),
    ] {
        let output = fuzz_command(&resumed_dir, &[args, &["--resume"]].concat()).output().unwrap();
        let messages = stderr(&output);
        assert!(
            messages.contains("starting from the first seed") && messages.contains(reason),
            "{args:?}: {messages}"
        );
        // The previous command overwrote the checkpoint, so rerun the original campaign to restore it.
        assert_eq!(fuzz_command(&resumed_dir, &["-q", "--resume"]).status().unwrap().code(), Some(1));
    }
}

#[test]
#[ignore = "slow"]
fn every_saved_failure_reproduces_when_replayed() {
    let folder = temp_dir("fuzz-replay");
    fuzz_small_scenario(&folder, "reports", &[]);
    let failures_dir = folder.join("reports/failures");
    for name in file_names(&failures_dir) {
        let output = whitewater(&["replay", path_str(&failures_dir.join(&name)), "--trace", "none"]);
        assert_eq!(output.status.code(), Some(1), "{name}: {}", stdout(&output));
    }
}

#[test]
#[ignore = "slow"]
fn time_limited_campaign_reports_the_seeds_it_ran() {
    let folder = temp_dir_with("fuzz-for", &[("calm.json", FAULT_FREE_JSON)]);
    let (file, report_dir) = (folder.join("calm.json"), folder.join("reports"));
    let try_time_limit = |time_limit| {
        let output = whitewater(&[
            "fuzz",
            path_str(&file),
            "--for",
            time_limit,
            "--format",
            "json",
            "--report-dir",
            path_str(&report_dir),
        ]);
        let document: Value = serde_json::from_str(&stdout(&output)).expect("it is one document");
        (document["scenarios"][0]["total"]["runs"].as_u64() > Some(1)).then_some((output, document))
    };
    // Retry with longer time limits, in case the machine is busy.
    let timed_result = ["300ms", "3s", "30s", "5m"].into_iter().find_map(try_time_limit);
    let (output, document) = timed_result.expect("a timed campaign continues after its first run");
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let scenario = &document["scenarios"][0];
    assert_eq!((&scenario["standing"], &document["asked"]["timed"]), (&"held".into(), &true.into()));
    assert_eq!(scenario["seeds"]["last"], scenario["wanted"], "seeds 1 to N, N of them");
    for time_limit in ["0s", "5", "-1s", "soon"] {
        assert_eq!(
            whitewater(&["fuzz", path_str(&file), "--for", time_limit]).status.code(),
            Some(2),
            "{time_limit}"
        );
    }
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn sigint_exits_with_130_and_keeps_partial_results() {
    let folder = temp_dir_with("fuzz-interrupted", &[("calm.json", FAULT_FREE_JSON)]);
    let (file, report_dir) = (folder.join("calm.json"), folder.join("reports"));
    let args =
        ["fuzz", path_str(&file), "--seeds", "0..0xffffffffffffffff", "--report-dir", path_str(&report_dir)];
    let mut child =
        KillOnDrop(cli_command(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines();
    assert_eq!(
        lines.next().unwrap().unwrap(),
        format!("Testing built-in Raft on {}, seeds 0..18446744073709551615", file.display())
    );
    // The first lines have no estimate if few runs have finished.
    let progress_line = lines.by_ref().take(6).map(Result::unwrap).find(|line| line.contains("eta")).unwrap();
    assert!(progress_line.contains(" of 18,446,744,073,709,551,616 runs, eta "), "{progress_line}");
    assert!(progress_line.contains("x real time, after "), "{progress_line}");
    crate::common::send_signal(&child.0, "SIGINT");
    let printed = std::io::read_to_string(child.0.stdout.take().unwrap()).unwrap();
    assert_eq!(child.0.wait().unwrap().code(), Some(130));
    assert!(
        printed.starts_with("PART calm ") && printed.contains(" runs finished\nINTERRUPTED "),
        "{printed}"
    );
    let summary: Value =
        serde_json::from_str(&fs::read_to_string(report_dir.join("latest/summary.json")).unwrap()).unwrap();
    assert_eq!((&summary["exit"], &summary["scenarios"][0]["standing"]), (&130.into(), &"unfinished".into()));
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn interrupted_test_advises_resume_unless_it_was_recording() {
    for (flag, can_resume) in [("--no-shrink", true), ("--record-known-failures", false)] {
        let folder = temp_dir_with("test-interrupted", &[("whitewater.toml", "system = 'whitewater'\n")]);
        let mut command = cli_command(&["test", "-j1", "--budget", "100000000000", flag]);
        command.current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = KillOnDrop(command.spawn().unwrap());
        let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines().map(Result::unwrap);
        lines.find(|line| line.contains("eta ")).unwrap();
        crate::common::send_signal(&child.0, "SIGINT");
        let advice = Vec::from_iter(lines.filter(|line| line.contains("--resume")));
        assert_eq!(!advice.is_empty(), can_resume, "{flag}: {advice:?}");
        assert_eq!(child.0.wait().unwrap().code(), Some(130));
    }
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow"]
fn failures_saved_by_a_killed_campaign_are_rerun_by_the_next_one() {
    use whitewater_report::format::pluralize;
    let folder = temp_dir("fuzz-killed");
    let (scenario_path, report_dir) = (small_scenario_path(), folder.join("reports"));
    let base_args = ["fuzz", scenario_path.as_str(), "--report-dir", path_str(&report_dir), "-j", "2"];
    let args =
        [&base_args, &["--bug", "commits-older-term", "--seeds", "0..0xffffffffffffffff"][..]].concat();
    let mut child =
        KillOnDrop(cli_command(&args).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines();
    let capsule_path = lines.find_map(|line| Some(line.unwrap().split_once(", saved as ")?.1.to_owned()));
    assert!(Path::new(&capsule_path.unwrap()).is_file(), "a failure is shown while the campaign runs");
    drop(child);
    let saved_failures = read_saved_failures(&report_dir);
    assert!(
        !saved_failures.is_empty()
            && saved_failures.iter().all(|capsule| capsule.recorded_failure().is_some())
    );
    let args = [&base_args[..], &["--bug", "commits-older-term", "--seeds", "1"]].concat();
    let output = whitewater(&args);
    assert_eq!(output.status.code(), Some(1));
    let expected_suffix =
        format!("; {} reproduced\n", pluralize(saved_failures.len() as u64, "saved failure"));
    assert!(stdout(&output).ends_with(&expected_suffix), "{}", stdout(&output));
    let messages = stderr(&output);
    assert!(
        (1..=2).contains(&messages.matches("note: an earlier campaign died while running seed ").count()),
        "{messages}"
    );
    assert!(messages.contains(&format!(": whitewater run {scenario_path} --seed ")), "{messages}");
    let mut process_death_notes = messages.lines().filter(|line| line.contains("died"));
    assert!(process_death_notes.all(|line| line.ends_with(" --bug commits-older-term")), "{messages}");
    assert!(!stderr(&whitewater(&args)).contains("died"), "it is said once");
    assert!(
        file_names(&report_dir.join("failures")).iter().all(|name| name.ends_with(".json")),
        "no parts are left"
    );
}
