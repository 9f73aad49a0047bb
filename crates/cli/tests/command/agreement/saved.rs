//! The promise of a saved failure: it fails at once and after a harmless edit, in every command, and passes without its bug.
//!
//! `SAVED_BY` names an earlier release of the command, which then saves the failures.

use super::case::{Folder, Output};
use super::{generate, sample};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_scenario::draws::mix;

const SAMPLE_SIZE: u64 = 12;

/// The settings whose defaults have changed, with their former values.
const OLD_DEFAULTS: [(&str, &str, &str); 3] = [
    ("", "compose_faults", "false"),
    ("", "client_retries", "\"on_timeout\""),
    ("/capacity", "overtaking", "false"),
];

struct Project {
    folder: Folder,
    file: Value,
    /// The option that plants the bug, unless the file does.
    bug: String,
    seed: u64,
}

impl Project {
    fn new(mut file: Value, keeps_bug_in_file: bool) -> Self {
        let options = file["system"].as_object_mut().and_then(|systems| systems.iter_mut().next());
        let (system, bug) = options.map_or(("whitewater".to_owned(), None), |(name, options)| {
            (
                name.clone(),
                options
                    .as_object_mut()
                    .filter(|_| !keeps_bug_in_file)
                    .and_then(|options| options.remove("bug")),
            )
        });
        // Indexing has added `system` to a file with a preset. And earlier releases lack some of the measures.
        file.as_object_mut()
            .expect("a scenario is an object")
            .retain(|field, value| !value.is_null() && field != "measure");
        let folder = Folder::new();
        folder.write("whitewater.toml", format!("system = '{system}'\nscenarios = ['generated.json']"));
        let bug = bug.map_or(String::new(), |bug| format!("--bug {bug}"));
        Self { folder, bug, seed: file["seed"].as_u64().expect("every file has a seed"), file }
    }

    /// Runs `test`, and returns the names of the regressions. With `imitates_upgrade`, they have the former defaults.
    fn save(&self, shrinks: bool, imitates_upgrade: bool) -> Vec<String> {
        let mut file = self.file.clone();
        for (parent, field, value) in OLD_DEFAULTS.into_iter().filter(|_| imitates_upgrade) {
            if let Some(object) = file.pointer_mut(parent).and_then(Value::as_object_mut) {
                object.entry(field).or_insert(value.parse().expect("it is JSON"));
            }
        }
        self.folder.write("generated.json", &file);
        let shrink = if shrinks { "" } else { "--no-shrink" };
        let test = format!("test -k generated --budget 1 --first-seed {} {} {shrink}", self.seed, self.bug);
        match std::env::var("SAVED_BY") {
            Ok(release) => self.folder.run(&release, &test),
            Err(_) => self.folder.whitewater(&test),
        };
        self.folder.write("generated.json", &self.file);
        let mut names = self.folder.files_in("whitewater-regressions");
        for name in names.iter().chain(&self.folder.files_in("reports/failures")).filter(|_| imitates_upgrade)
        {
            let text = self.folder.read(name);
            let lines = text.lines().filter(|line| !line.contains("\"scenario_digest\""));
            self.folder.write(name, Vec::from_iter(lines).join("\n"));
        }
        names.retain(|name| !name.ends_with(".original.json"));
        names
    }

    fn misses_expectation(&self, name: &str) -> bool {
        let capsule: Value = self.folder.read(name).parse().expect("a regression is JSON");
        capsule["found"]["facts"][0].as_str().is_some_and(|fact| fact.starts_with("expected "))
    }

    fn test_regressions(&self, options: &str) -> (Output, Vec<Value>) {
        let output = self.folder.whitewater(&format!("test --regressions --format json {options}"));
        let results = output.json()["regressions"]["results"].as_array().cloned().unwrap_or_default();
        (output, results)
    }

    fn require_failure(&self, when: &str) -> Result<(), (String, String)> {
        let (output, results) = self.test_regressions(&self.bug);
        let not_failed = results.iter().find(|result| result["status"] != "failed");
        require_equal!(not_failed, None::<&Value>, format!("a regression does not fail {when}"));
        require_equal!([1, 3].contains(&output.exit), true, format!("`test` exits wrongly {when}"));
        let fuzz =
            format!("fuzz generated.json --seed {} --no-shrink --format json {}", self.seed + 1, self.bug);
        let retried = self.folder.whitewater(&fuzz).json()["earlier"].as_array().cloned().unwrap_or_default();
        let not_failed = retried.iter().find(|capsule| capsule["fate"] != "fails");
        require_equal!(
            (retried.is_empty(), not_failed),
            (false, None::<&Value>),
            format!("`fuzz` passes {when}")
        );
        Ok(())
    }

    /// A single seed is judged alone, so it can miss an expectation that is meant for many.
    fn require_failure_of_single_seed(&self) -> Result<(), (String, String)> {
        let fuzz = format!(
            "fuzz generated.json --seed {} --no-shrink --format json --report-dir one {}",
            self.seed, self.bug
        );
        self.folder.whitewater(&fuzz);
        let retried = self.folder.whitewater(&fuzz).json()["earlier"].as_array().cloned().unwrap_or_default();
        let not_failed = retried.iter().find(|capsule| capsule["fate"] != "fails");
        require_equal!(not_failed, None::<&Value>, "`fuzz` passes the capsule of a single seed");
        Ok(())
    }

    fn require_same_verdict_on_file(&self, name: &str) -> Result<(), (String, String)> {
        let replayed = self.folder.whitewater(&format!("replay {name} --format json"));
        require_equal!([1, 3].contains(&replayed.exit), true, "`replay` does not reproduce a regression");
        // As a scenario, a capsule expects its violation, but not that its expectations are missed.
        let expected = if self.misses_expectation(name) {
            3
        } else {
            i32::from(has_further_safety_violation(&replayed.json()))
        };
        require_equal!(self.folder.whitewater(&format!("run {name}")).exit, expected, "`run` disagrees");
        Ok(())
    }

    /// Returns false if the scenario also fails without the bug, in the same way as each regression.
    fn require_pass_without_bug(&self) -> Result<bool, (String, String)> {
        let seeds = format!("--seeds {}..{}", self.seed, self.seed + 40);
        let control =
            self.folder.whitewater(&format!("run generated.json {seeds} --format json --trace none"));
        let is_safe_and_live =
            control.json()["scenarios"][0]["found"] == json!([]) && control.json()["total"]["stalled"] == 0;
        let (_, mut results) = self.test_regressions("");
        results.retain(|result| {
            let name = result["name"].as_str().expect("it has a name");
            if self.misses_expectation(&format!("whitewater-regressions/{name}")) {
                control.exit == 0
            } else {
                is_safe_and_live
            }
        });
        // The correct Raft may have an excuse where the bug stalled without one. And a planted bug turns on its feature,
        // whose checks do not run without it.
        let mut unchecked =
            control.json()["scenarios"][0]["not_observed"].as_array().cloned().unwrap_or_default();
        unchecked.push(json!("progress"));
        let is_passed = |result: &&Value| {
            result["status"] == "passed"
                || result["status"] == "inconclusive"
                    && (unchecked.contains(&result["recorded"])
                        || self.do_options_prevent_check(result, &seeds))
        };
        let not_passed = results.iter().find(|result| !is_passed(result));
        require_equal!(not_passed, None::<&Value>, "a regression does not pass without its bug");
        Ok(!results.is_empty())
    }

    /// A regression keeps the options that its seed drew, which may switch off a feature that other seeds have.
    fn do_options_prevent_check(&self, result: &Value, seeds: &str) -> bool {
        let name = result["name"].as_str().expect("it has a name");
        let capsule: Value = self
            .folder
            .read(&format!("whitewater-regressions/{name}"))
            .parse()
            .expect("a regression is JSON");
        let mut file = self.file.clone();
        file["system"] = capsule["system"].clone();
        for options in file["system"].as_object_mut().expect("a capsule names its system").values_mut() {
            options.as_object_mut().expect("a system has options").remove("bug");
        }
        self.folder.write("drawn.json", &file);
        let control =
            self.folder.whitewater(&format!("run drawn.json {seeds} --format json --trace none")).json();
        control["scenarios"][0]["not_observed"]
            .as_array()
            .is_some_and(|names| names.contains(&result["recorded"]))
    }
}

/// A run goes on after it has broken a protocol invariant, so the capsule of one may break a safety property too.
fn has_further_safety_violation(replay: &Value) -> bool {
    let recorded = &replay["capsule"]["property"];
    let is_expected =
        |property: &Value| property == recorded || recorded == "fresh_reads" && property == "linearizability";
    let found = replay["scenario"]["found"].as_array().expect("a replay lists its violations");
    found
        .iter()
        .any(|it| it["class"] == "outcome" && it["property"] != "progress" && !is_expected(&it["property"]))
}

/// Returns what was tested, for the counts.
fn check(number: u64) -> Result<&'static str, (String, String)> {
    let project = Project::new(generate(number), mix(number, 22).is_multiple_of(5));
    let is_other_release = std::env::var("SAVED_BY").is_ok();
    let imitates_upgrade = !is_other_release && mix(number, 20).is_multiple_of(2);
    let names = project.save(mix(number, 21).is_multiple_of(3), imitates_upgrade);
    project.require_failure_of_single_seed()?;
    if names.is_empty() {
        return Ok("nothing saved");
    }
    project.require_failure("at once")?;
    // The run of another release may have changed.
    for name in names.iter().filter(|_| !is_other_release) {
        project.require_same_verdict_on_file(name)?;
    }
    let mut edited = project.file.clone();
    edited["about"] = json!("Edited.");
    project.folder.write("generated.json", format!("// A comment.\n{edited:#}"));
    project.require_failure("after an edit of the layout")?;
    if !project.bug.is_empty() && project.require_pass_without_bug()? {
        return Ok("passed without the bug");
    }
    Ok(if project.misses_expectation(&names[0]) { "missed expectation" } else { "other failure" })
}

#[test]
#[ignore = "slow"]
#[expect(clippy::print_stdout, reason = "a long run shows each finding at once")]
fn saved_failure_fails_until_its_bug_is_fixed() {
    let results = sample::judge_all(SAMPLE_SIZE, |number| {
        check(number).inspect_err(|(kind, details)| {
            println!("scenario {number}: {kind}: {details}\n  {}", generate(number));
        })
    });
    let mut counts = BTreeMap::<_, u32>::new();
    for result in results.into_values() {
        *counts.entry(result.map_err(|(kind, _)| kind)).or_default() += 1;
    }
    println!("{counts:#?}");
    assert!(counts.keys().all(Result::is_ok), "{counts:#?}");
    assert!(counts.keys().any(|result| *result != Ok("nothing saved")), "no scenario failed");
}
