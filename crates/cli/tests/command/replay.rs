//! Tests of `whitewater replay` on capsules (saved failing runs): capsules that reproduce, capsules
//! whose replay diverges from the recorded run, and invalid capsules.

use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir, whitewater,
};
use serde_json::Value;
use std::fs;
use std::io::Read;
use std::path::PathBuf;
use std::process::{Output, Stdio};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::ladder::encode;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{StepDigest, Verdict};
use whitewater_systems::SYSTEMS;

/// A saved failing run for tests to modify, together with the result of the original run.
pub(crate) struct SavedFailureFixture {
    scenario: Scenario,
    verdict: Verdict,
    recorded_failure: RecordedFailure,
}

/// Runs Figure 8 of the Raft paper with a leader that commits an entry from an older term, and
/// returns the failing run as a capsule fixture.
pub(crate) fn figure_8_failure(settings: Settings) -> SavedFailureFixture {
    let file = format!("{SCENARIOS_DIR}/paper/figure-8.json");
    let figure_8 =
        Scenario::parse(&file, &fs::read_to_string(&file).expect("it is there")).expect("it is right");
    let mut plan = figure_8.plan(8);
    plan.system.bug = Some("commits-older-term".to_owned());
    let settings = Settings { ladder: true, ..settings };
    let verdict = (SYSTEMS[0].runner)().run(plan.clone(), &settings).expect("the bug is there");
    let Finding { property, at: position, facts: details } =
        verdict.violations().next().expect("the bug shows").clone();
    let recorded_failure = RecordedFailure {
        property,
        step: position.step.into(),
        time: Some(position.time),
        digest: verdict.digest,
        version: Some("0.0.9".to_owned()),
        system: Some("whitewater".to_owned()),
        facts: details.into_iter().map(|detail| detail.text).collect(),
        ladder: Some(encode(&verdict.ladder)),
        shrunk_from: None,
    };
    let text = figure_8.resolved_text(&plan, Some(&recorded_failure));
    let scenario = Scenario::parse("capsule.json", &text).expect("what is resolved is right");
    SavedFailureFixture { scenario, verdict, recorded_failure }
}

impl SavedFailureFixture {
    /// Returns the saved run as JSON, after applying `edit_failure` to a copy of its recorded failure.
    fn to_json(&self, edit_failure: impl FnOnce(&mut RecordedFailure)) -> String {
        let mut failure = self.recorded_failure.clone();
        edit_failure(&mut failure);
        self.scenario.resolved_text(&self.scenario.plan(self.verdict.seed), Some(&failure))
    }

    /// Applies `edit_failure` to a copy of the recorded failure, and writes the saved run to a
    /// temporary folder named `test_name`. Returns the file's path.
    pub(crate) fn write(&self, test_name: &str, edit_failure: impl FnOnce(&mut RecordedFailure)) -> PathBuf {
        write_failure_file(test_name, &self.to_json(edit_failure))
    }

    /// Returns the run's per-step state hashes, encoded as in a saved failure file, with the hash at
    /// `index` corrupted. A replay compares these hashes to find the step at which it diverges.
    fn corrupt_step_digests(&self, index: usize) -> String {
        let mut step_digests: Vec<StepDigest> = self.verdict.ladder.clone();
        step_digests[index].digest ^= 1;
        encode(&step_digests)
    }
}

fn write_failure_file(test_name: &str, text: &str) -> PathBuf {
    let file = temp_dir(test_name).join("capsule.json");
    fs::write(&file, text).expect("it can be written");
    file
}

fn run_replay(test_name: &str, capsule_json: &str, args: &[&str]) -> (Option<i32>, String, String) {
    let file = write_failure_file(test_name, capsule_json);
    let output = whitewater(&[&["replay", path_str(&file)], args].concat());
    (output.status.code(), stdout(&output), stderr(&output))
}

#[test]
fn replay_that_reproduces_the_saved_failure_exits_with_1() {
    let fixture = figure_8_failure(Settings::default());
    let (exit_code, printed, warnings) = run_replay("same", &fixture.to_json(|_| ()), &[]);
    assert_eq!((exit_code, warnings.as_str()), (Some(1), ""), "{printed}");
    let expected_prefix = "System: built-in Raft (bug: commits-older-term)

FAIL leader is missing a committed entry (leader_completeness, §5.4)
  Seed 8. Steps of the original run:
  step  time  node  event
";
    assert!(printed.starts_with(expected_prefix), "{printed}");
    let replay_command = printed.lines().find(|line| line.starts_with("  whitewater ")).unwrap().trim_start();
    assert!(
        replay_command.starts_with("whitewater replay ")
            && replay_command.ends_with("/capsule.json --trace short"),
        "{replay_command}"
    );
    let (step, digest) = (fixture.recorded_failure.step, fixture.recorded_failure.digest);
    let expected_suffix =
        format!("\nReproduced: leader_completeness at step {step} (recorded by whitewater 0.0.9)\n");
    assert!(printed.ends_with(&expected_suffix), "{printed}");
    let (_, verbose_output, _) = run_replay("same-verbose", &fixture.to_json(|_| ()), &["-v"]);
    assert!(verbose_output.contains("\nFAIL figure-8  seed 8  failed\n     5 nodes, "), "{verbose_output}");
    assert!(verbose_output.contains(&format!(" digest {digest:#018x}\n")), "{verbose_output}");
}

#[test]
fn replay_honours_the_trace_level() {
    let capsule_json = figure_8_failure(Settings::default()).to_json(|_| ());
    let line_count = |trace_level: &str| {
        run_replay(&format!("form-{trace_level}"), &capsule_json, &["--trace", trace_level]).1.lines().count()
    };
    let (no_trace_line_count, short_line_count, full_line_count) =
        (line_count("none"), line_count("short"), line_count("full"));
    assert!(
        no_trace_line_count < 30
            && no_trace_line_count < short_line_count
            && short_line_count < full_line_count,
        "{no_trace_line_count} {short_line_count} {full_line_count}"
    );
}

#[test]
fn saved_run_that_stopped_at_an_invariant_violation_reproduces() {
    let fixture = figure_8_failure(Settings { stop_early: true, ..Settings::default() });
    assert_eq!(fixture.recorded_failure.property, Property::CommittedByTheRule);
    let (exit_code, printed, _) = run_replay("early", &fixture.to_json(|_| ()), &[]);
    assert_eq!(exit_code, Some(1), "{printed}");
    assert!(printed.contains("\nReproduced: committed_by_the_rule at step "), "{printed}");
}

#[test]
fn saved_run_without_per_step_digests_is_compared_by_its_final_digest() {
    let fixture = figure_8_failure(Settings::default());
    assert_eq!(run_replay("bare", &fixture.to_json(|failure| failure.ladder = None), &[]).0, Some(1));
    let corrupt_digest = |failure: &mut RecordedFailure| {
        failure.ladder = None;
        failure.digest ^= 1;
        failure.version = None;
    };
    let (exit_code, printed, _) = run_replay("bare-other", &fixture.to_json(corrupt_digest), &[]);
    assert_eq!(exit_code, Some(5));
    let expected_suffix =
        "  The digests differ. The capsule has no per-step digests to locate the difference.\n";
    assert!(printed.ends_with(expected_suffix) && printed.contains("   another version\n"), "{printed}");
}

#[test]
fn replay_that_differs_from_the_recorded_failure_exits_with_5() {
    let fixture = figure_8_failure(Settings::default());
    let actual_failure = format!("leader_completeness at step {}", fixture.recorded_failure.step);
    let checks_differ_text = "The events are identical, but the checks give a different result.";
    let digests_differ_text = "Every step is identical, but the final digests differ.";
    type FailureEdit = fn(&mut RecordedFailure);
    let cases: [(&str, FailureEdit, &str); 3] = [
        ("digest", |failure| failure.digest ^= 1 << 40, digests_differ_text),
        ("step", |failure| failure.step += 1, checks_differ_text),
        ("property", |failure| failure.property = Property::LogMatching, checks_differ_text),
    ];
    for (name, edit_failure, reason) in cases {
        let (exit_code, printed, _) =
            run_replay(&format!("other-{name}"), &fixture.to_json(edit_failure), &[]);
        assert_eq!(exit_code, Some(5), "{printed}");
        assert!(printed.contains("\nNot reproduced: this run differs from the recorded one\n"), "{printed}");
        assert!(
            printed.contains(&format!(
                "\n  now       {actual_failure}   digest {:#018x}",
                fixture.recorded_failure.digest
            )),
            "{printed}"
        );
        assert!(printed.ends_with(&format!("\n  {reason}\n")), "{printed}");
    }
}

#[test]
fn divergence_reports_the_first_differing_step_and_its_trace() {
    let fixture = figure_8_failure(Settings::default());
    for index in [0, 7, fixture.verdict.ladder.len() - 1] {
        let step = fixture.verdict.ladder[index].step;
        let encoded_digests = fixture.corrupt_step_digests(index);
        let (exit_code, printed, _) = run_replay(
            "rung",
            &fixture.to_json(|failure| failure.ladder = Some(encoded_digests)),
            &["--trace", "none"],
        );
        assert_eq!(exit_code, Some(5), "{printed}");
        let (_, trace) =
            printed.split_once(&format!("The runs diverge at step {step}. In this run:\n")).unwrap();
        let trace = trace.strip_prefix("          time    step  node event\n").expect(&printed);
        let is_in_step = |line: &str| line.split_whitespace().nth(1) == Some(step.to_string().as_str());
        assert!(!trace.is_empty() && trace.lines().all(is_in_step), "{printed}");
    }
}

#[test]
fn replay_reports_a_run_shorter_or_longer_than_recorded() {
    let fixture = figure_8_failure(Settings::default());
    let step_digests = &fixture.verdict.ladder;
    let longer_digests: Vec<StepDigest> =
        step_digests.iter().copied().chain([StepDigest { step: 9_999, digest: 7 }]).collect();
    let (exit_code, printed, _) =
        run_replay("sooner", &fixture.to_json(|failure| failure.ladder = Some(encode(&longer_digests))), &[]);
    assert_eq!(exit_code, Some(5));
    let expected_suffix = format!(
        "This run ends after {} of {} steps, and is identical until then.\n",
        step_digests.len(),
        longer_digests.len()
    );
    assert!(printed.ends_with(&expected_suffix), "{printed}");
    let (last_digest, shorter_digests) = step_digests.split_last().unwrap();
    let (exit_code, printed, _) =
        run_replay("later", &fixture.to_json(|failure| failure.ladder = Some(encode(shorter_digests))), &[]);
    assert_eq!(exit_code, Some(5));
    assert!(printed.contains(&format!("The runs diverge at step {}.", last_digest.step)), "{printed}");
}

#[test]
fn divergence_in_a_long_run_is_narrowed_to_a_step_interval() {
    let text = r#"{ "version": 1, "name": "long", "about": "Long.", "nodes": 3, "seed": 1, "run_for": "20s",
        "network": { "latency": "500us" }, "clients": [{ "count": 3, "every": "4ms" }] }"#;
    let scenario = Scenario::parse("long.json", text).unwrap();
    let settings = Settings { ladder: true, ..Settings::default() };
    let verdict = (SYSTEMS[0].runner)().run(scenario.plan(1), &settings).unwrap();
    let step_count = verdict.ladder.len();
    assert!((65_537..131_073).contains(&step_count), "one rung for two steps: {step_count}");
    let recorded_failure = RecordedFailure {
        digest: verdict.digest,
        ladder: Some(encode(&verdict.ladder)),
        ..figure_8_failure(settings).recorded_failure
    };
    let fixture = SavedFailureFixture { scenario, verdict, recorded_failure };
    let replay_output = |test_name: &str, capsule_json: &str| {
        let (exit_code, printed, _) = run_replay(test_name, capsule_json, &["--trace", "none"]);
        assert_eq!(exit_code, Some(5), "{printed}");
        printed
    };
    let capsule_json = fixture.to_json(|_| ());
    let (encoded_digests_len, digests_offset) =
        (fixture.recorded_failure.ladder.as_ref().unwrap().len(), capsule_json.find("\"ladder\"").unwrap());
    assert!(encoded_digests_len < 180_000 && digests_offset < 4_096, "a capsule is small");
    assert!(
        replay_output("long-same", &capsule_json)
            .ends_with("The events are identical, but the checks give a different result.\n")
    );
    let index = 50_001;
    let encoded_digests = fixture.corrupt_step_digests(index);
    let divergence_bounds = [index - 1, index].map(|index| fixture.verdict.ladder[index].step);
    let report =
        replay_output("long-other", &fixture.to_json(|failure| failure.ladder = Some(encoded_digests)));
    let formatted_steps = divergence_bounds.map(|step| format!("{},{:03}", step / 1_000, step % 1_000));
    let expected = format!(
        "The runs diverge between steps {} and {}. In this run:\n",
        formatted_steps[0], formatted_steps[1]
    );
    assert!(report.contains(&expected), "{expected}{report}");
}

#[test]
fn replay_with_an_edited_timeline_reports_the_step_where_it_diverges() {
    let fixture = figure_8_failure(Settings::default());
    let capsule_json = fixture.to_json(|_| ());
    let delayed_restart_json = capsule_json.replace("\"at\": \"40ms\"", "\"at\": \"41ms\"");
    assert_ne!(delayed_restart_json, capsule_json);
    let (exit_code, printed, _) = run_replay("later-restart", &delayed_restart_json, &[]);
    assert_eq!(exit_code, Some(5));
    let diverged_at = printed.lines().find_map(|line| line.strip_prefix("  The runs diverge at step "));
    let diverged_at = diverged_at.and_then(|line| line.strip_suffix(". In this run:"));
    let (restart_step, violation_step) = (20, fixture.recorded_failure.step);
    assert!(
        (restart_step..violation_step).contains(&diverged_at.unwrap().parse::<u64>().unwrap()),
        "{printed}"
    );
    let (exit_code, printed, _) =
        run_replay("no-bug", &capsule_json.replace(", \"bug\": \"commits-older-term\"", ""), &[]);
    assert_eq!(exit_code, Some(5), "{printed}");
    assert!(printed.contains("\n  now       no violation in "), "{printed}");
}

#[test]
fn saved_failure_that_names_an_unknown_bug_or_system_exits_with_2() {
    let capsule_json = figure_8_failure(Settings::default()).to_json(|_| ());
    let with_bug_name = |name: &str| capsule_json.replace("\"commits-older-term\"", &format!("\"{name}\""));
    let (exit_code, printed, errors) = run_replay("no-bug", &with_bug_name("forgotten"), &[]);
    assert_eq!((exit_code, printed.as_str()), (Some(2), ""));
    assert!(
        errors.contains("`forgotten`") && errors.contains("list bugs") && errors.contains("capsule.json:"),
        "{errors}"
    );
    let unknown_system_json = capsule_json.replace("{ \"whitewater\": {", "{ \"elsewhere\": {");
    let (exit_code, _, errors) = run_replay("no-system", &unknown_system_json, &[]);
    assert_eq!(exit_code, Some(2));
    assert!(errors.contains("unknown system `elsewhere`; available: whitewater"), "{errors}");
}

#[test]
fn replaying_a_file_that_is_not_a_saved_failure_exits_with_2() {
    let (exit_code, printed, errors) = run_replay("no-capsule", FAULT_FREE_JSON, &[]);
    assert_eq!((exit_code, printed.as_str()), (Some(2), ""));
    assert!(errors.contains("not a capsule: it has no `found` section"), "{errors}");
    assert!(errors.contains("`whitewater replay ") && errors.contains(" --seed N`"), "{errors}");
    let capsule_json = figure_8_failure(Settings::default()).to_json(|_| ());
    let seedless_json = capsule_json.replace("  \"seed\": 8,\n", "").replace("  \"seeds\": \"fixed\",\n", "");
    let (exit_code, _, errors) = run_replay("no-seed", &seedless_json, &[]);
    assert_eq!(exit_code, Some(2));
    assert!(errors.contains("invalid capsule: it has no `seed`"), "{errors}");
    let folder = temp_dir("replay-folder");
    for path in [path_str(&folder), "/no/such/capsule.json"] {
        assert_eq!(whitewater(&["replay", path]).status.code(), Some(2), "{path}");
    }
    assert_eq!(whitewater(&["replay"]).status.code(), Some(2));
}

#[test]
fn malformed_per_step_digests_are_rejected() {
    let fixture = figure_8_failure(Settings::default());
    let valid_digests = fixture.recorded_failure.ladder.clone().unwrap();
    let truncated_digests = valid_digests[..valid_digests.len() / 8 * 4].to_owned();
    for encoded_digests in [
        "",
        "AAAA",
        "////////",
        "/////w==",
        &valid_digests.repeat(2),
        &truncated_digests,
        &"A".repeat(200_000),
    ] {
        let text = fixture.to_json(|failure| failure.ladder = Some(encoded_digests.to_owned()));
        let (exit_code, printed, errors) = run_replay("hostile", &text, &[]);
        assert_eq!((exit_code, printed.as_str()), (Some(2), ""), "{errors}");
        let line_number = 1 + text.lines().position(|line| line.contains("\"ladder\"")).unwrap();
        assert!(errors.contains("invalid `ladder`: expected a run's digests in base64"), "{errors}");
        assert!(errors.contains(&format!("capsule.json:{line_number}:")) && errors.len() < 1_000, "{errors}");
    }
}

#[test]
fn replay_result_is_reported_as_json_or_ndjson() {
    let fixture = figure_8_failure(Settings::default());
    let encoded_digests = fixture.corrupt_step_digests(7);
    let corrupt_digest = |failure: &mut RecordedFailure| failure.ladder = Some(encoded_digests);
    let (matching_file, diverging_file) =
        (fixture.write("json-same", |_| ()), fixture.write("json-parted", corrupt_digest));
    let replay_json = |file: &PathBuf, format: &str| {
        let output = whitewater(&["replay", path_str(file), "--format", format, "--trace", "none"]);
        let value: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((&value["format"], &value["version"]), (&"whitewater/replay".into(), &1.into()));
        assert_eq!(value["exit"], output.status.code().unwrap());
        value
    };
    let value = replay_json(&matching_file, "json");
    assert_eq!((&value["same"], &value["parting"], &value["exit"]), (&true.into(), &Value::Null, &1.into()));
    assert_eq!(value["capsule"]["digest"], value["now"]["digest"]);
    assert_eq!(
        (&value["capsule"]["whitewater"], &value["now"]["system"]),
        (&"0.0.9".into(), &"whitewater".into())
    );
    assert_eq!(value["scenario"]["failures"][0]["violation"]["step"], value["now"]["step"]);
    let value = replay_json(&diverging_file, "ndjson");
    assert_eq!(
        (&value["same"], &value["line"], &value["exit"]),
        (&false.into(), &"replay".into(), &5.into())
    );
    let step = fixture.verdict.ladder[7].step;
    assert_eq!((&value["parting"]["first"], &value["parting"]["last"]), (&step.into(), &step.into()));
    assert!(!value["parting"]["trace"].as_array().unwrap().is_empty());
}

#[test]
fn replay_output_file_never_overwrites_the_input_file() {
    let capsule_file = figure_8_failure(Settings::default()).write("replay-out", |_| ());
    let output_path = capsule_file.with_file_name("out");
    let replay_to = |output_path: &str| whitewater(&["replay", path_str(&capsule_file), "-o", output_path]);
    assert_eq!(
        (replay_to(path_str(&output_path)).status.code(), replay_to(path_str(&output_path)).stdout),
        (Some(1), Vec::new())
    );
    assert!(fs::read_to_string(&output_path).unwrap().contains("\nReproduced: "));
    let original_json = fs::read_to_string(&capsule_file).unwrap();
    assert_eq!(replay_to(path_str(&capsule_file)).status.code(), Some(2));
    assert_eq!(fs::read_to_string(&capsule_file).unwrap(), original_json);
    assert_eq!(replay_to("/no/such/folder/out").status.code(), Some(74));
}

#[test]
fn closed_stdout_pipe_does_not_change_the_replay_exit_code() {
    let capsule_file = figure_8_failure(Settings::default()).write("replay-closed", |_| ());
    let args = ["replay", path_str(&capsule_file), "--trace", "full"];
    let mut child = cli_command(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let mut errors = String::new();
    child.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
    assert_eq!((child.wait().unwrap().code(), errors.as_str()), (Some(1), ""));
}

#[test]
fn saved_failure_run_as_a_scenario_passes_only_if_its_violation_recurs() {
    let fixture = figure_8_failure(Settings::default());
    let run_as_scenario = |test_name: &str, capsule_json: &str, args: &[&str]| -> Output {
        let file = write_failure_file(test_name, capsule_json);
        whitewater(&[&["run", path_str(&file)], args].concat())
    };
    let output = run_as_scenario("run-capsule", &fixture.to_json(|failure| failure.step += 1), &[]);
    assert_eq!(output.status.code(), Some(0), "at whatever step: {}", stdout(&output));
    assert!(stdout(&output).contains("violates leader_completeness, as expected"), "{}", stdout(&output));
    let bug_free_json = fixture.to_json(|_| ()).replace(", \"bug\": \"commits-older-term\"", "");
    let output = run_as_scenario("run-no-bug", &bug_free_json, &[]);
    assert_eq!(output.status.code(), Some(3), "{}", stdout(&output));
    let printed = stdout(&output);
    assert!(
        printed.contains("expected a violation of leader_completeness, but no property was violated"),
        "{printed}"
    );
    assert!(printed.contains("\n  whitewater run "), "{printed}");
}
