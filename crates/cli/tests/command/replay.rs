//! `replay`: capsules that reproduce, capsules that diverge, and invalid capsules.

use crate::common::{CALM_JSON, SCENARIOS, cli_command, path_str, stderr, stdout, temp_dir, whitewater};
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

/// A capsule, with the verdict of the run that it records.
pub(crate) struct CapsuleFixture {
    scenario: Scenario,
    verdict: Verdict,
    found: RecordedFailure,
}

/// Records a capsule of the paper's Figure 8, with the bug that the figure illustrates.
pub(crate) fn figure_8_capsule(settings: Settings) -> CapsuleFixture {
    let file = format!("{SCENARIOS}/paper/figure-8.json");
    let figure_8 =
        Scenario::parse(&file, &fs::read_to_string(&file).expect("it is there")).expect("it is right");
    let mut plan = figure_8.plan(8);
    plan.system.bug = Some("commits-older-term".to_owned());
    let settings = Settings { ladder: true, ..settings };
    let verdict = (SYSTEMS[0].runner)().run(plan.clone(), &settings).expect("the bug is there");
    let Finding { property, at, facts } = verdict.violations().next().expect("the bug shows").clone();
    let found = RecordedFailure {
        property,
        step: at.step.into(),
        time: Some(at.time),
        digest: verdict.digest,
        version: Some("0.0.9".to_owned()),
        system: Some("whitewater".to_owned()),
        facts: facts.into_iter().map(|fact| fact.text).collect(),
        ladder: Some(encode(&verdict.ladder)),
        shrunk_from: None,
    };
    let text = figure_8.resolved_text(&plan, Some(&found));
    let scenario = Scenario::parse("capsule.json", &text).expect("what is resolved is right");
    CapsuleFixture { scenario, verdict, found }
}

impl CapsuleFixture {
    /// The capsule's text, after `change` has modified its `found` section.
    fn to_json(&self, change: impl FnOnce(&mut RecordedFailure)) -> String {
        let mut found = self.found.clone();
        change(&mut found);
        self.scenario.resolved_text(&self.scenario.plan(self.verdict.seed), Some(&found))
    }

    /// Writes the capsule, modified by `change`, to the folder of `test`. Returns the path.
    pub(crate) fn write(&self, test: &str, change: impl FnOnce(&mut RecordedFailure)) -> PathBuf {
        write_capsule(test, &self.to_json(change))
    }

    /// The run's encoded per-step digests (the ladder), with the digest at `index` corrupted.
    fn corrupt_ladder(&self, index: usize) -> String {
        let mut rungs: Vec<StepDigest> = self.verdict.ladder.clone();
        rungs[index].digest ^= 1;
        encode(&rungs)
    }
}

fn write_capsule(test: &str, text: &str) -> PathBuf {
    let file = temp_dir(test).join("capsule.json");
    fs::write(&file, text).expect("it can be written");
    file
}

fn replay(test: &str, capsule: &str, args: &[&str]) -> (Option<i32>, String, String) {
    let file = write_capsule(test, capsule);
    let output = whitewater(&[&["replay", path_str(&file)], args].concat());
    (output.status.code(), stdout(&output), stderr(&output))
}

#[test]
fn reproduced_capsule_exits_with_1_and_prints_the_failure() {
    let fixture = figure_8_capsule(Settings::default());
    let (code, printed, warnings) = replay("same", &fixture.to_json(|_| ()), &[]);
    assert_eq!((code, warnings.as_str()), (Some(1), ""), "{printed}");
    let prefix = "System: built-in Raft (bug: commits-older-term)

FAIL leader is missing a committed entry (leader_completeness, §5.4)
  Seed 8. Steps of the original run:
  step  time  node  event
";
    assert!(printed.starts_with(prefix), "{printed}");
    let command = printed.lines().find(|line| line.starts_with("  whitewater ")).unwrap().trim_start();
    assert!(
        command.starts_with("whitewater replay ") && command.ends_with("/capsule.json --trace short"),
        "{command}"
    );
    let (step, digest) = (fixture.found.step, fixture.found.digest);
    let suffix = format!("\nReproduced: leader_completeness at step {step} (recorded by whitewater 0.0.9)\n");
    assert!(printed.ends_with(&suffix), "{printed}");
    let (_, verbose, _) = replay("same-verbose", &fixture.to_json(|_| ()), &["-v"]);
    assert!(verbose.contains("\nFAIL figure-8  seed 8  failed\n     5 nodes, "), "{verbose}");
    assert!(verbose.contains(&format!(" digest {digest:#018x}\n")), "{verbose}");
}

#[test]
fn replay_honours_the_trace_level() {
    let capsule = figure_8_capsule(Settings::default()).to_json(|_| ());
    let line_count =
        |detail: &str| replay(&format!("form-{detail}"), &capsule, &["--trace", detail]).1.lines().count();
    let (none, short, full) = (line_count("none"), line_count("short"), line_count("full"));
    assert!(none < 30 && none < short && short < full, "{none} {short} {full}");
}

#[test]
fn capsule_stopped_at_an_invariant_violation_reproduces() {
    let fixture = figure_8_capsule(Settings { stop_early: true, ..Settings::default() });
    assert_eq!(fixture.found.property, Property::CommittedByTheRule);
    let (code, printed, _) = replay("early", &fixture.to_json(|_| ()), &[]);
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains("\nReproduced: committed_by_the_rule at step "), "{printed}");
}

#[test]
fn capsule_without_per_step_digests_is_compared_by_final_digest() {
    let fixture = figure_8_capsule(Settings::default());
    assert_eq!(replay("bare", &fixture.to_json(|found| found.ladder = None), &[]).0, Some(1));
    let tamper = |found: &mut RecordedFailure| {
        found.ladder = None;
        found.digest ^= 1;
        found.version = None;
    };
    let (code, printed, _) = replay("bare-other", &fixture.to_json(tamper), &[]);
    assert_eq!(code, Some(5));
    let suffix = "  The digests differ. The capsule has no per-step digests to locate the difference.\n";
    assert!(printed.ends_with(suffix) && printed.contains("   another version\n"), "{printed}");
}

#[test]
fn mismatched_digest_step_or_property_exits_with_5() {
    let fixture = figure_8_capsule(Settings::default());
    let current = format!("leader_completeness at step {}", fixture.found.step);
    let checks_differ = "The events are identical, but the checks give a different result.";
    let digests_differ = "Every step is identical, but the final digests differ.";
    type Change = fn(&mut RecordedFailure);
    let changes: [(&str, Change, &str); 3] = [
        ("digest", |found| found.digest ^= 1 << 40, digests_differ),
        ("step", |found| found.step += 1, checks_differ),
        ("property", |found| found.property = Property::LogMatching, checks_differ),
    ];
    for (name, change, reason) in changes {
        let (code, printed, _) = replay(&format!("other-{name}"), &fixture.to_json(change), &[]);
        assert_eq!(code, Some(5), "{printed}");
        assert!(printed.contains("\nNot reproduced: this run differs from the recorded one\n"), "{printed}");
        assert!(
            printed.contains(&format!("\n  now       {current}   digest {:#018x}", fixture.found.digest)),
            "{printed}"
        );
        assert!(printed.ends_with(&format!("\n  {reason}\n")), "{printed}");
    }
}

#[test]
fn divergence_reports_the_first_differing_step_and_its_trace() {
    let fixture = figure_8_capsule(Settings::default());
    for index in [0, 7, fixture.verdict.ladder.len() - 1] {
        let step = fixture.verdict.ladder[index].step;
        let ladder = fixture.corrupt_ladder(index);
        let (code, printed, _) =
            replay("rung", &fixture.to_json(|found| found.ladder = Some(ladder)), &["--trace", "none"]);
        assert_eq!(code, Some(5), "{printed}");
        let (_, trace) =
            printed.split_once(&format!("The runs diverge at step {step}. In this run:\n")).unwrap();
        let trace = trace.strip_prefix("          time    step  node event\n").expect(&printed);
        let is_in_step = |line: &str| line.split_whitespace().nth(1) == Some(step.to_string().as_str());
        assert!(!trace.is_empty() && trace.lines().all(is_in_step), "{printed}");
    }
}

#[test]
fn replay_reports_a_run_shorter_or_longer_than_recorded() {
    let fixture = figure_8_capsule(Settings::default());
    let rungs = &fixture.verdict.ladder;
    let longer: Vec<StepDigest> =
        rungs.iter().copied().chain([StepDigest { step: 9_999, digest: 7 }]).collect();
    let (code, printed, _) =
        replay("sooner", &fixture.to_json(|found| found.ladder = Some(encode(&longer))), &[]);
    assert_eq!(code, Some(5));
    let suffix = format!(
        "This run ends after {} of {} steps, and is identical until then.\n",
        rungs.len(),
        longer.len()
    );
    assert!(printed.ends_with(&suffix), "{printed}");
    let (last, shorter) = rungs.split_last().unwrap();
    let (code, printed, _) =
        replay("later", &fixture.to_json(|found| found.ladder = Some(encode(shorter))), &[]);
    assert_eq!(code, Some(5));
    assert!(printed.contains(&format!("The runs diverge at step {}.", last.step)), "{printed}");
}

#[test]
fn divergence_in_a_long_run_is_narrowed_to_a_step_interval() {
    let text = r#"{ "version": 1, "name": "long", "about": "Long.", "nodes": 3, "seed": 1, "run_for": "20s",
        "network": { "latency": "500us" }, "clients": [{ "count": 3, "every": "4ms" }] }"#;
    let scenario = Scenario::parse("long.json", text).unwrap();
    let settings = Settings { ladder: true, ..Settings::default() };
    let verdict = (SYSTEMS[0].runner)().run(scenario.plan(1), &settings).unwrap();
    let steps = verdict.ladder.len();
    assert!((65_537..131_073).contains(&steps), "one rung for two steps: {steps}");
    let found = RecordedFailure {
        digest: verdict.digest,
        ladder: Some(encode(&verdict.ladder)),
        ..figure_8_capsule(settings).found
    };
    let fixture = CapsuleFixture { scenario, verdict, found };
    let replay_output = |test: &str, capsule: &str| {
        let (code, printed, _) = replay(test, capsule, &["--trace", "none"]);
        assert_eq!(code, Some(5), "{printed}");
        printed
    };
    let capsule = fixture.to_json(|_| ());
    let (ladder_len, ladder_offset) =
        (fixture.found.ladder.as_ref().unwrap().len(), capsule.find("\"ladder\"").unwrap());
    assert!(ladder_len < 180_000 && ladder_offset < 4_096, "a capsule is small");
    assert!(
        replay_output("long-same", &capsule)
            .ends_with("The events are identical, but the checks give a different result.\n")
    );
    let index = 50_001;
    let ladder = fixture.corrupt_ladder(index);
    let steps = [index - 1, index].map(|index| fixture.verdict.ladder[index].step);
    let report = replay_output("long-other", &fixture.to_json(|found| found.ladder = Some(ladder)));
    let numbers = steps.map(|step| format!("{},{:03}", step / 1_000, step % 1_000));
    let expected =
        format!("The runs diverge between steps {} and {}. In this run:\n", numbers[0], numbers[1]);
    assert!(report.contains(&expected), "{expected}{report}");
}

#[test]
fn changed_cluster_behaviour_exits_with_5_and_names_the_step() {
    let fixture = figure_8_capsule(Settings::default());
    let capsule = fixture.to_json(|_| ());
    let delayed = capsule.replace("\"at\": \"40ms\"", "\"at\": \"41ms\"");
    assert_ne!(delayed, capsule);
    let (code, printed, _) = replay("later-restart", &delayed, &[]);
    assert_eq!(code, Some(5));
    let diverged_at = printed.lines().find_map(|line| line.strip_prefix("  The runs diverge at step "));
    let diverged_at = diverged_at.and_then(|line| line.strip_suffix(". In this run:"));
    let (restart_step, violation_step) = (20, fixture.found.step);
    assert!(
        (restart_step..violation_step).contains(&diverged_at.unwrap().parse::<u64>().unwrap()),
        "{printed}"
    );
    let (code, printed, _) = replay("mended", &capsule.replace(", \"bug\": \"commits-older-term\"", ""), &[]);
    assert_eq!(code, Some(5), "{printed}");
    assert!(printed.contains("\n  now       no violation in "), "{printed}");
}

#[test]
fn capsule_with_unknown_bug_or_system_exits_with_2() {
    let capsule = figure_8_capsule(Settings::default()).to_json(|_| ());
    let bug = |name: &str| capsule.replace("\"commits-older-term\"", &format!("\"{name}\""));
    let (code, printed, errors) = replay("no-bug", &bug("forgotten"), &[]);
    assert_eq!((code, printed.as_str()), (Some(2), ""));
    assert!(
        errors.contains("`forgotten`") && errors.contains("list bugs") && errors.contains("capsule.json:"),
        "{errors}"
    );
    let unknown_system = capsule.replace("{ \"whitewater\": {", "{ \"elsewhere\": {");
    let (code, _, errors) = replay("no-system", &unknown_system, &[]);
    assert_eq!(code, Some(2));
    assert!(errors.contains("unknown system `elsewhere`; available: whitewater"), "{errors}");
}

#[test]
fn replay_of_a_non_capsule_exits_with_2_and_explains_why() {
    let (code, printed, errors) = replay("no-capsule", CALM_JSON, &[]);
    assert_eq!((code, printed.as_str()), (Some(2), ""));
    assert!(errors.contains("not a capsule: it has no `found` section"), "{errors}");
    assert!(errors.contains("`whitewater run "), "{errors}");
    let capsule = figure_8_capsule(Settings::default()).to_json(|_| ());
    let seedless = capsule.replace("  \"seed\": 8,\n", "").replace("  \"seeds\": \"fixed\",\n", "");
    let (code, _, errors) = replay("no-seed", &seedless, &[]);
    assert_eq!(code, Some(2));
    assert!(errors.contains("invalid capsule: it has no `seed`"), "{errors}");
    let folder = temp_dir("replay-folder");
    for path in [path_str(&folder), "/no/such/capsule.json"] {
        assert_eq!(whitewater(&["replay", path]).status.code(), Some(2), "{path}");
    }
    assert_eq!(whitewater(&["replay"]).status.code(), Some(2));
}

#[test]
fn malformed_per_step_digests_are_rejected() {
    let fixture = figure_8_capsule(Settings::default());
    let valid = fixture.found.ladder.clone().unwrap();
    let truncated = valid[..valid.len() / 8 * 4].to_owned();
    for ladder in ["", "AAAA", "////////", "/////w==", &valid.repeat(2), &truncated, &"A".repeat(200_000)] {
        let text = fixture.to_json(|found| found.ladder = Some(ladder.to_owned()));
        let (code, printed, errors) = replay("hostile", &text, &[]);
        assert_eq!((code, printed.as_str()), (Some(2), ""), "{errors}");
        let line = 1 + text.lines().position(|line| line.contains("\"ladder\"")).unwrap();
        assert!(errors.contains("invalid `ladder`: expected a run's digests in base64"), "{errors}");
        assert!(errors.contains(&format!("capsule.json:{line}:")) && errors.len() < 1_000, "{errors}");
    }
}

#[test]
fn replay_result_is_reported_as_json_or_ndjson() {
    let fixture = figure_8_capsule(Settings::default());
    let ladder = fixture.corrupt_ladder(7);
    let tamper = |found: &mut RecordedFailure| found.ladder = Some(ladder);
    let (same, diverged) = (fixture.write("json-same", |_| ()), fixture.write("json-parted", tamper));
    let replay_json = |file: &PathBuf, format: &str| {
        let output = whitewater(&["replay", path_str(file), "--format", format, "--trace", "none"]);
        let value: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((&value["format"], &value["version"]), (&"whitewater/replay".into(), &1.into()));
        assert_eq!(value["exit"], output.status.code().unwrap());
        value
    };
    let value = replay_json(&same, "json");
    assert_eq!((&value["same"], &value["parting"], &value["exit"]), (&true.into(), &Value::Null, &1.into()));
    assert_eq!(value["capsule"]["digest"], value["now"]["digest"]);
    assert_eq!(
        (&value["capsule"]["whitewater"], &value["now"]["system"]),
        (&"0.0.9".into(), &"whitewater".into())
    );
    assert_eq!(value["scenario"]["failures"][0]["violation"]["step"], value["now"]["step"]);
    let value = replay_json(&diverged, "ndjson");
    assert_eq!(
        (&value["same"], &value["line"], &value["exit"]),
        (&false.into(), &"replay".into(), &5.into())
    );
    let step = fixture.verdict.ladder[7].step;
    assert_eq!((&value["parting"]["first"], &value["parting"]["last"]), (&step.into(), &step.into()));
    assert!(!value["parting"]["trace"].as_array().unwrap().is_empty());
}

#[test]
fn output_flag_writes_a_file_but_never_overwrites_the_capsule() {
    let capsule = figure_8_capsule(Settings::default()).write("replay-out", |_| ());
    let out = capsule.with_file_name("out");
    let replay_to = |out: &str| whitewater(&["replay", path_str(&capsule), "-o", out]);
    assert_eq!(
        (replay_to(path_str(&out)).status.code(), replay_to(path_str(&out)).stdout),
        (Some(1), Vec::new())
    );
    assert!(fs::read_to_string(&out).unwrap().contains("\nReproduced: "));
    let before = fs::read_to_string(&capsule).unwrap();
    assert_eq!(replay_to(path_str(&capsule)).status.code(), Some(2));
    assert_eq!(fs::read_to_string(&capsule).unwrap(), before);
    assert_eq!(replay_to("/no/such/folder/out").status.code(), Some(74));
}

#[test]
fn closed_stdout_pipe_does_not_change_the_replay_exit_code() {
    let capsule = figure_8_capsule(Settings::default()).write("replay-closed", |_| ());
    let args = ["replay", path_str(&capsule), "--trace", "full"];
    let mut child = cli_command(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let mut errors = String::new();
    child.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
    assert_eq!((child.wait().unwrap().code(), errors.as_str()), (Some(1), ""));
}

#[test]
fn run_treats_the_violation_in_a_capsule_as_expected() {
    let fixture = figure_8_capsule(Settings::default());
    let run = |test: &str, capsule: &str, args: &[&str]| -> Output {
        let file = write_capsule(test, capsule);
        whitewater(&[&["run", path_str(&file)], args].concat())
    };
    let output = run("run-capsule", &fixture.to_json(|found| found.step += 1), &[]);
    assert_eq!(output.status.code(), Some(0), "at whatever step: {}", stdout(&output));
    assert!(stdout(&output).contains("violates leader_completeness, as expected"), "{}", stdout(&output));
    let without_bug = fixture.to_json(|_| ()).replace(", \"bug\": \"commits-older-term\"", "");
    let output = run("run-mended", &without_bug, &[]);
    assert_eq!(output.status.code(), Some(3), "{}", stdout(&output));
    let printed = stdout(&output);
    assert!(
        printed.contains("expected a violation of leader_completeness, but no property was violated"),
        "{printed}"
    );
    assert!(printed.contains("\n  whitewater run "), "{printed}");
}
