//! `shrink`: shrinking a capsule in place, and inputs that cannot be shrunk.

use crate::common::{CALM_JSON, cli_command, path_str, stderr, stdout, temp_dir_with, whitewater};
use crate::replay::figure_8_capsule;
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

/// A budget large enough to shrink the test capsule a little.
const BUDGET: [&str; 4] = ["--budget", "100000", "-j", "2"];

/// Writes the capsule of a failing run, and returns its path.
fn failing_capsule(test: &str) -> PathBuf {
    figure_8_capsule(Settings::default()).write(test, |_| ())
}

#[test]
fn capsule_is_shrunk_in_place_and_violates_the_same_property() {
    let capsule = failing_capsule("shrink-smaller");
    let read = || {
        let text = fs::read_to_string(&capsule).expect("it is there");
        Scenario::parse("capsule.json", &text)
            .expect("it is right")
            .recorded_failure()
            .cloned()
            .expect("it is a capsule")
    };
    let before = read();
    let output = whitewater(&[&["shrink", path_str(&capsule)], &BUDGET[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let after = read();
    let original = after.shrunk_from.expect("it says what it was");
    assert_eq!((after.property, original.steps), (before.property, before.step));
    assert!(after.step < before.step, "{} {}", before.step, after.step);
    let printed = stdout(&output);
    let sizes = format!("  Shrunk: {} -> {} steps, ", before.step, after.step);
    assert!(printed.starts_with(&sizes) && printed.contains("\n  The violation needs: "), "{printed}");
    let replay = format!("\n  whitewater replay {}\n", path_str(&capsule));
    assert!(printed.ends_with(&replay), "{printed}");
    let replayed = whitewater(&["replay", path_str(&capsule)]);
    assert_eq!(replayed.status.code(), Some(1), "{}{}", stdout(&replayed), stderr(&replayed));
}

#[test]
fn shrink_reports_sizes_as_json() {
    let capsule = failing_capsule("shrink-json");
    let output = whitewater(&[&["shrink", path_str(&capsule), "--format", "json"], &BUDGET[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let document: Value = serde_json::from_str(&stdout(&output)).expect("it is JSON");
    assert_eq!(document["format"], "whitewater/shrink");
    assert_eq!(
        (&document["capsule"], &document["exit"]),
        (&Value::from(path_str(&capsule)), &Value::from(0))
    );
    let steps = |end: &str| document["shrunk"][end]["steps"].as_u64().expect("it is a number");
    assert!(0 < steps("to") && steps("to") < steps("from"), "{document}");
}

#[test]
fn passing_invalid_or_missing_input_exits_with_2() {
    let folder = temp_dir_with("shrink-none", &[("calm.json", CALM_JSON), ("broken.json", "{")]);
    let shrink_error = |name: &str| {
        let file = folder.join(name);
        let output = whitewater(&["shrink", path_str(&file)]);
        assert_eq!((output.status.code(), stdout(&output)), (Some(2), String::new()), "{name}");
        stderr(&output)
    };
    let errors = shrink_error("calm.json");
    assert!(errors.contains("calm.json: seed 1 passes, so there is nothing to shrink"), "{errors}");
    assert!(shrink_error("broken.json").contains("broken.json"));
    assert!(shrink_error("missing.json").contains("missing.json"));
}

#[test]
fn unreproduced_capsule_exits_with_5_and_is_left_unchanged() {
    let capsule = failing_capsule("shrink-fixed");
    let before = fs::read_to_string(&capsule).expect("it is there");
    let digest = before.split_once(r#""digest": "0x"#).expect("it has one").1[..16].to_owned();
    for (from, to) in
        [(r#""bug": "commits-older-term""#, r#""bug": "forgets-log""#), (&digest, "0123456789abcdef")]
    {
        let modified = before.replace(from, to);
        assert_ne!(modified, before);
        fs::write(&capsule, &modified).expect("it can be written");
        let output = whitewater(&[&["shrink", path_str(&capsule)], &BUDGET[..]].concat());
        assert_eq!(output.status.code(), Some(5), "{}", stderr(&output));
        assert!(stderr(&output).contains("the failure does not reproduce"), "{}", stderr(&output));
        assert_eq!(fs::read_to_string(&capsule).expect("it is there"), modified, "it is left alone");
    }
}

#[test]
fn capsule_is_not_rewritten_if_it_does_not_shrink() {
    let capsule = failing_capsule("shrink-again");
    let shrink = |budget: &str| {
        let output = whitewater(&["shrink", path_str(&capsule), "--budget", budget]);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        (fs::read_to_string(&capsule).expect("it is there"), stdout(&output), stderr(&output))
    };
    let (shrunk, _, _) = shrink("3000000");
    let annotated = shrunk + "// A note of somebody who has read it.\n";
    fs::write(&capsule, &annotated).expect("it can be written");
    let (unchanged, printed, warnings) = shrink("1");
    assert_eq!(unchanged, annotated, "it was written again");
    let size =
        printed.lines().find_map(|line| line.trim().strip_prefix("Shrunk: ")).expect("it says how small");
    let (from, to) = size.split_once(" -> ").expect("it says from what");
    assert!(to.starts_with(&format!("{from} steps,")), "{printed}");
    assert!(printed.contains("needs"), "{printed}");
    assert!(warnings.contains("stopped after 1 step; a larger --budget"), "{warnings}");
}

/// Passes the capsule as `/proc/self/fd/0` (stdin), because not even root can create files in
/// `/proc`.
#[test]
#[cfg(target_os = "linux")]
fn unwritable_capsule_exits_with_74() {
    let input = fs::File::open(failing_capsule("shrink-unwritable")).expect("it is there");
    let mut command = cli_command(&[&["shrink", "/proc/self/fd/0"], &BUDGET[..]].concat());
    let output = command.stdin(input).output().expect("the command starts");
    assert_eq!(output.status.code(), Some(74), "{}", stderr(&output));
    assert!(stderr(&output).starts_with("error: /proc/self/fd/0: "), "{}", stderr(&output));
}

#[test]
fn shrunk_capsule_notes_remaining_random_network_faults() {
    let folder = temp_dir_with("shrink-random-network", &[]);
    let line = "shrink campaign/default --bug heartbeats-truncate --seed 6 --budget 25000 -j1 -o small.json";
    let output = cli_command(&line.split(' ').collect::<Vec<_>>()).current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let capsule = fs::read_to_string(folder.join("small.json")).unwrap();
    assert!(capsule.contains("reorders messages at random") && !capsule.contains("is needed"), "{capsule}");
}

#[test]
fn a_scenario_is_shrunk_into_a_new_capsule_and_is_never_overwritten() {
    let folder = temp_dir_with("shrink-scenario", &[("calm.json", CALM_JSON)]);
    let run = |line: &str| {
        cli_command(&line.split(' ').collect::<Vec<_>>()).current_dir(&folder).output().expect("it starts")
    };
    let shrink = "shrink calm.json --seed 7 --bug forgets-vote --set nodes=5 --budget 3000 -j1";
    for capsule in ["reports/shrunk/calm-seed-7.json", "reports/shrunk/calm-seed-7-2.json"] {
        let output = run(shrink);
        assert!(output.status.success() && stdout(&output).contains(capsule), "{output:?}");
        let scenario = Scenario::parse(capsule, &fs::read_to_string(folder.join(capsule)).unwrap()).unwrap();
        let original = scenario.recorded_failure().unwrap().shrunk_from.as_ref().unwrap();
        assert_eq!((original.seed, original.nodes), (7, 5));
        assert_eq!(run(&format!("replay {capsule}")).status.code(), Some(1));
        assert_eq!(run(&format!("replay {capsule} --seed 8")).status.code(), Some(2));
    }
    assert_eq!(run(&format!("{shrink} -o ./calm.json")).status.code(), Some(2));
    assert_eq!(fs::read_to_string(folder.join("calm.json")).unwrap(), CALM_JSON);
}

#[cfg(unix)]
#[test]
fn shrinking_keeps_the_message_of_a_panic() {
    let folder = temp_dir_with("shrink-panics", &[("calm.json", CALM_JSON)]);
    let program = format!("sh '{}/tests/command/program.sh' twofold", env!("CARGO_MANIFEST_DIR"));
    let args = ["shrink", "calm.json", "--seed", "1", "--budget", "10000", "-j1", "-o", "small.json"];
    let output = cli_command(&args).args(["--program", &program]).current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let capsule = fs::read_to_string(folder.join("small.json")).unwrap();
    assert!(capsule.contains("shrunk_from") && capsule.contains("too late"), "{capsule}");
}
