//! Generates projects with one broken item each. No harmless edit and no way to start the test may give exit 0, and every
//! format must name the item.

use crate::common::{cli_command, stderr, stdout, temp_dir_with, unwrapped};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

const CRASH: &str = r#""timeline": [{ "at": "500ms", "do": { "crash": { "node": "leader" } } }]"#;
const CHAOS: &str = r#""chaos": [{ "every": "400ms", "pick": [{ "do": { "crash": { "node": "leader" } }, "for": "100ms" }] }]"#;
const IDLE_DROP: &str = r#""do": { "drop": { "kind": "install_snapshot" } }, "for": "200ms""#;

/// A project whose scenario `mine` has `fields`.
struct Case {
    name: &'static str,
    fields: String,
    /// Tables of the project file.
    tables: &'static str,
    /// Runs in the unedited project, before the edits.
    prepare: fn(&Project),
    /// Further arguments of the commands that gate.
    args: &'static str,
    /// Whether `fuzz` and `run` see the item too.
    is_in_scenario: bool,
    /// The kind of the broken item, and words by which every format names it.
    item: (&'static str, &'static str),
}

fn in_scenario(name: &'static str, fields: String, item: (&'static str, &'static str)) -> Case {
    Case { name, fields, tables: "", prepare: |_| (), args: "", is_in_scenario: true, item }
}

fn latency_bound(percent: u8, limit: &str) -> String {
    format!(
        r#""expect": [{{ "measured": {{ "what": "commit_latency", "percent": {percent}, "at_most": "{limit}" }} }}]"#
    )
}

fn faults_without_effect() -> Vec<Case> {
    vec![
        in_scenario("idle", format!(r#""timeline": [{{ "at": "500ms", {IDLE_DROP} }}]"#), ("fault", "timeline")),
        in_scenario(
            "no-slower",
            r#""timeline": [{ "at": "1s", "do": { "slow_disk": { "node": "n1", "sync": "0ms" } }, "for": "1s" }]"#
                .to_owned(),
            ("fault", "timeline"),
        ),
        in_scenario(
            "at-the-end",
            r#""timeline": [{ "at": "2s", "do": { "isolate": { "node": "leader" } }, "for": "1s" }]"#.to_owned(),
            ("fault", "timeline"),
        ),
        in_scenario(
            "node-is-down",
            r#""timeline": [{ "at": "500ms", "do": { "crash": { "node": "n1" } }, "for": "1s" },
                { "at": "700ms", "do": { "isolate": { "node": "n1" } }, "for": "100ms" }]"#
                .to_owned(),
            ("fault", "timeline"),
        ),
        in_scenario(
            "dropped-anyway",
            r#""timeline": [{ "at": "1100ms", "do": { "hold": { "kind": "append_entries" } }, "for": "100ms" },
                { "at": "1s", "do": { "drop": { "kind": "append_entries" } }, "for": "300ms" }]"#
                .to_owned(),
            ("fault", "timeline"),
        ),
        in_scenario(
            "idle-chaos",
            format!(r#""chaos": [{{ "every": "300ms", "pick": [{{ {IDLE_DROP} }}] }}]"#),
            ("fault", "chaos"),
        ),
    ]
}

fn broken_cases() -> Vec<Case> {
    // Only this variant may fail, because `test` stops at its first failure.
    let bound = latency_bound(100, "70ms");
    let variants =
        format!(r#""variants": {{ "default": {{}}, "Far away": {{ "latency": "40ms-60ms", {bound} }} }}"#);
    let sometimes = r#""expect": [{ "sometimes": "term >= 1000" }]"#;
    let transfer = r#""timeline": [{ "at": "1s", "do": { "transfer": { "to": "n2" } } }]"#;
    let never_due = r#""settle": false, "timeline": [{ "at": "1s", "id": "crash", "do": { "crash": { "node": "n1" } } }],
        "expect": [{ "eventually": "term >= 1000 within 30s of crash" }]"#;
    let mut cases = vec![
        in_scenario("variant", variants, ("variant", "Far away")),
        in_scenario("sometimes", sometimes.to_owned(), ("expectation", "1000")),
        in_scenario("rare", format!("{CHAOS}, {sometimes}"), ("expectation", "1000")),
        in_scenario("bound", format!("{CHAOS}, {}", latency_bound(99, "1ms")), ("expectation", "p99 at most")),
        in_scenario("never-due", never_due.to_owned(), ("expectation", "1000")),
        in_scenario(
            "ruled-out",
            r#""network": { "in_order": true }, "expect": [{ "sometimes": "duplicate" }]"#.to_owned(),
            ("expectation", "duplicate"),
        ),
        in_scenario(
            "without-variant",
            r#""expect": [{ "committed_at_least": 9999 }], "variants": { "a": { "expect": [] } }"#.to_owned(),
            ("expectation", "9999"),
        ),
        Case {
            prepare: |project| project.replace("whitewater.toml", "'whitewater'", "'noraft'"),
            ..in_scenario("unsupported", transfer.to_owned(), ("scenario", "cannot run"))
        },
        Case {
            // Only the saved seed misses the expectation, which is then reworded.
            prepare: |project| {
                project.expect("test -k mine --first-seed 25 --budget 10000", 3);
                project.replace("scenarios/mine.json", "term <= 3", "term < 4");
                project.replace("scenarios/mine.json", r#""run_for""#, r#""seed": 25, "run_for""#);
            },
            is_in_scenario: false,
            ..in_scenario(
                "regression",
                r#""timeline": [{ "at": "1s", "do": { "crash": { "node": "leader" } } }], "expect": [{ "always": "term <= 3" }]"#
                    .to_owned(),
                ("regression", "regression expectation-"),
            )
        },
        Case {
            prepare: |project| project.expect("test -k mine --record-baseline", 0),
            args: "--bug redirects-to-itself",
            is_in_scenario: false,
            ..in_scenario("baseline", format!(r#"{CRASH}, "measure": ["commit_latency"]"#), ("baseline_measure", "baseline"))
        },
        Case {
            tables: "[[known_failure]]\nproperty = 'progress'\ncause = 'unmet `always term <= 1` in mine'\nreason = 'rare'\n\
                     runs = 1\nbudget = 900_000\n",
            is_in_scenario: false,
            ..in_scenario(
                "frequent",
                format!(r#"{CRASH}, "min_runs": 12, "expect": [{{ "always": "term <= 1" }}]"#),
                ("known_failure", "more frequent than recorded"),
            )
        },
    ];
    cases.extend(faults_without_effect());
    cases
}

/// Changes that must not change a result.
#[derive(Debug)]
struct Edits {
    project_line: &'static str,
    budget: u64,
    duration: &'static str,
    is_saved_on_windows: bool,
}

fn edits() -> impl Strategy<Value = Edits> {
    let lines = prop::sample::select(vec![
        "",
        "settle_within = '60s'",
        "scenarios = ['./scenarios/']",
        "# A comment.",
    ]);
    let budgets = prop::sample::select(vec![1, 1_000, 100_000]);
    let durations = prop::sample::select(vec!["2s", "2000ms", "2.0s"]);
    (lines, budgets, durations, any::<bool>()).prop_map(
        |(project_line, budget, duration, is_saved_on_windows)| Edits {
            project_line,
            budget,
            duration,
            is_saved_on_windows,
        },
    )
}

struct Project(PathBuf);

impl Project {
    fn new(folder: &str, fields: &str, tables: &str) -> Self {
        let scenario = |name: &str, fields: &str| {
            format!(
                r#"{{ "version": 1, "name": "{name}", "nodes": 3, "run_for": "2s",
                "clients": [{{ "count": 1, "every": "50ms" }}], {fields} }}"#
            )
        };
        let project_file = format!("system = 'whitewater'\n{tables}");
        Self(temp_dir_with(
            &format!("gate-{folder}"),
            &[
                ("whitewater.toml", &project_file),
                ("scenarios/mine.json", &scenario("mine", fields)),
                ("scenarios/mine-calm.json", &scenario("mine-calm", r#""about": "Nothing happens.""#)),
            ],
        ))
    }

    fn read(&self, file: impl AsRef<Path>) -> String {
        fs::read_to_string(self.0.join(file)).unwrap()
    }

    fn replace(&self, file: &str, old: &str, new: &str) {
        let text = self.read(file);
        assert!(text.contains(old), "{old} is not in {text}");
        fs::write(self.0.join(file), text.replace(old, new)).unwrap();
    }

    fn edit(&self, edits: &Edits) {
        self.replace("scenarios/mine.json", r#""2s""#, &format!(r#""{}""#, edits.duration));
        let text = self.read("whitewater.toml");
        let text = format!("{}\n{text}\n[profile.default]\nbudget = {}\n", edits.project_line, edits.budget);
        fs::write(self.0.join("whitewater.toml"), text).unwrap();
        for file in
            ["whitewater.toml", "scenarios/mine.json"].into_iter().filter(|_| edits.is_saved_on_windows)
        {
            fs::write(self.0.join(file), format!("\u{feff}{}", self.read(file).replace('\n', "\r\n")))
                .unwrap();
        }
    }

    /// Returns the exit code, standard output and standard error.
    fn run(&self, line: &str) -> (i32, String, String) {
        let mut command = cli_command(&Vec::from_iter(line.split_whitespace()));
        command
            .current_dir(&self.0)
            .env("GITHUB_ACTIONS", "true")
            .env("GITHUB_STEP_SUMMARY", self.0.join("summary.md"));
        let output = command.output().unwrap();
        (output.status.code().unwrap(), stdout(&output), stderr(&output))
    }

    fn expect(&self, line: &str, code: i32) {
        let (actual, text, errors) = self.run(line);
        assert_eq!(actual, code, "{line} in {}\n{text}{errors}", self.0.display());
    }

    /// Runs two shards, and returns the command that merges them.
    fn run_shards(&self, line: &str) -> String {
        for shard in 1..=2 {
            self.run(&format!("{line} --shard {shard}/2 --report-dir shards/{shard}"));
        }
        "merge shards".to_owned()
    }
}

/// The ways to gate on a project. Those that end in `--shard` are run in two shards, and merged.
fn commands(is_in_scenario: bool) -> &'static [&'static str] {
    const ALL: [&str; 6] = [
        "test -k mine --no-shrink",
        "test -k mine --no-shrink --shard",
        "fuzz scenarios --seeds 3 --no-shrink",
        "fuzz scenarios --seeds 19 --no-shrink --shard",
        "fuzz scenarios --seeds 21 --no-shrink",
        "run scenarios --seeds 2",
    ];
    &ALL[..if is_in_scenario { ALL.len() } else { 2 }]
}

fn gate(project: &Project, command: &str, args: &str) -> (i32, String, String) {
    let line = match command.strip_suffix(" --shard") {
        Some(command) => project.run_shards(&format!("{command} {args} -j1")),
        None => format!("{command} {args} -j1"),
    };
    let _ = fs::remove_file(project.0.join("summary.md"));
    project.run(&line)
}

fn assert_named_everywhere(project: &Project, case: &Case, command: &str, output: &str, context: &str) {
    let (kind, words) = case.item;
    let (annotations, terminal): (Vec<_>, Vec<_>) =
        output.lines().partition(|line| line.starts_with("::error"));
    let mut formats = vec![
        ("the terminal", unwrapped(&terminal.join(" "))),
        ("the annotations", annotations.concat()),
        ("the Markdown", project.read("summary.md")),
    ];
    if !command.starts_with("run") {
        let junit = project.read("reports/latest/junit.xml");
        let failures = junit.split("<testcase").filter(|case| case.contains("<failure"));
        formats.push(("a failure in JUnit", failures.collect()));
        project.expect("report reports -o page.html", 0);
        formats.push(("the page", project.read("page.html")));
        let document: Value = serde_json::from_str(&project.read("reports/latest/summary.json")).unwrap();
        let items = document["result"]["items"].as_array().unwrap();
        let is_broken = |item: &Value| {
            item["kind"] == kind && (item["verdict"] == "failed" || item["verdict"] == "undecided")
        };
        assert!(items.iter().any(is_broken), "{context}: no {kind} is broken in {items:#?}");
    }
    for (format, text) in formats {
        assert!(text.contains(words), "{context}: {format} does not have `{words}`:\n{text:.3000}");
    }
}

#[test]
#[ignore = "slow"]
fn no_command_passes_a_project_with_a_broken_item() {
    let mut runner = TestRunner::deterministic();
    let mut false_passes = Vec::new();
    for case in broken_cases() {
        for command in commands(case.is_in_scenario) {
            let edits = edits().new_tree(&mut runner).unwrap().current();
            let project = Project::new(case.name, &case.fields, case.tables);
            (case.prepare)(&project);
            project.edit(&edits);
            let (code, output, errors) = gate(&project, command, case.args);
            let context = format!("{} with `{command}` after {edits:?}", case.name);
            if code == 0 {
                false_passes.push(context);
            } else if false_passes.is_empty() {
                assert_eq!(code, 3, "{context}\n{output}{errors}");
                assert_named_everywhere(&project, &case, command, &output, &context);
            }
        }
    }
    assert!(false_passes.is_empty(), "{} false passes: {false_passes:#?}", false_passes.len());
}

#[test]
#[ignore = "slow"]
fn every_command_passes_an_unbroken_project() {
    let mut runner = TestRunner::deterministic();
    let fields = format!(
        r#"{CRASH}, "variants": {{ "slow": {{ "latency": "4ms-6ms" }} }}, "measure": ["commit_latency"], "expect": [
        {{ "never": "n1.role == learner" }}, {{ "never": "n2.role == learner" }}, {{ "never": "n3.role == learner" }},
        {{ "sometimes": "term >= 2" }}, {{ "measured": {{ "what": "commit_latency", "percent": 50, "at_most": "1s" }} }}]"#
    );
    for command in commands(true) {
        let edits = edits().new_tree(&mut runner).unwrap().current();
        let project = Project::new("unbroken", &fields, "");
        project.expect("test -k mine --budget 1 --record-baseline", 0);
        project.edit(&edits);
        let (code, output, errors) = gate(&project, command, "");
        assert_eq!(code, 0, "`{command}` after {edits:?}\n{output}{errors}");
        if command.starts_with("test") {
            assert!(output.lines().count() + errors.lines().count() <= 10, "{errors}{output}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn skip_sets_a_broken_scenario_and_its_variants_aside() {
    for case in broken_cases().into_iter().filter(|case| case.is_in_scenario) {
        let tables = format!("{}[profile.default]\nbudget = 1\nskip = ['mine']\n", case.tables);
        let project = Project::new("skip", &case.fields, &tables);
        (case.prepare)(&project);
        let (code, output, errors) = project.run("test -k mine --format json");
        assert_eq!(code, 0, "{}\n{output}{errors}", case.name);
        let document: Value = serde_json::from_str(&output).unwrap();
        let items = document["result"]["items"].as_array().unwrap();
        assert!(
            items.iter().any(|item| item["name"] == "mine" && item["verdict"] == "set_aside"),
            "{items:#?}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn known_failure_of_a_fixed_bug_is_retired_so_that_the_bug_fails_again() {
    const BUG: &str = "--bug votes-twice --no-shrink";
    let project = Project::new("retired", CRASH, "[profile.default]\nbudget = 100_000\n");
    project.expect(&format!("test {BUG}"), 1);
    project.expect(&format!("test {BUG} --record-known-failures"), 0);
    project.expect(&format!("test {BUG}"), 0);
    let (code, output, _) = project.run("test");
    assert!(code == 3 && output.contains("\n  whitewater test --record-known-failures\n"), "{output}");
    project.expect("test -k mine", 0);
    // An entry that is written by hand has no counts.
    let text = project.read("whitewater.toml");
    let is_count =
        |line: &str| ["runs = ", "budget = 100000", "suite = "].iter().any(|key| line.starts_with(key));
    project.replace(
        "whitewater.toml",
        &text,
        &Vec::from_iter(text.lines().filter(|line| !is_count(line))).join("\n"),
    );
    project.expect("test", 3);
    project.expect("test --record-known-failures", 0);
    assert!(!project.read("whitewater.toml").contains("known_failure"));
    project.expect("test", 0);
    project.expect(&format!("test {BUG}"), 1);
}

#[test]
#[ignore = "slow"]
fn entry_without_counts_must_occur_or_say_that_it_is_rare() {
    let entry = "[profile.default]\nbudget = 900_000\n[[known_failure]]\nproperty = 'progress'\n\
                 cause = 'unmet `always term <= 1` in mine'\nreason = 'r'\n";
    let project = Project::new("uncounted", CRASH, entry);
    let (code, output, _) = project.run("test");
    assert!(code == 3 && unwrapped(&output).contains("add `runs = 0` and `budget = 900000`"), "{output}");
    project.expect("test -k mine", 0);
    project.replace("whitewater.toml", "reason", "runs = 0\nbudget = 900000\nreason");
    project.expect("test", 0);
}

#[test]
fn scenario_with_known_failures_does_not_count_them_as_passed_runs() {
    let entry = "[[known_failure]]\nproperty = 'progress'\ncause = 'unmet `always term <= 1` in mine'\nreason = 'r'\n";
    let fields = format!(r#"{CRASH}, "expect": [{{ "always": "term <= 1" }}]"#);
    let project = Project::new("known-item", &fields, entry);
    let (_, output, _) = project.run("fuzz scenarios --seeds 3 --format json");
    let document: Value = serde_json::from_str(&output).unwrap();
    let items = document["result"]["items"].as_array().unwrap();
    let message = |name: &str| &items.iter().find(|item| item["name"] == name).unwrap()["message"];
    assert_eq!(message("mine"), "3 runs had no failure but known ones");
    assert_eq!(message("mine-calm"), "3 runs passed");
}

#[test]
fn time_limit_keeps_the_limits_of_known_failures() {
    let entry = |runs: u64| {
        format!(
            "[profile.default]\nbudget = 1\n[[known_failure]]\nproperty = 'progress'\n\
             cause = 'unmet `always term <= 1` in mine'\nreason = 'r'\nruns = {runs}\nbudget = 1\n"
        )
    };
    let fields = format!(r#"{CRASH}, "min_runs": 12, "expect": [{{ "always": "term <= 1" }}]"#);
    for (recorded, limit) in [(0, 6), (12, 28)] {
        let project = Project::new("timed", &fields, &entry(recorded));
        let (code, output, _) = project.run("test -k mine.json --for 300ms --format json");
        let document: Value = serde_json::from_str(&output).unwrap();
        let known = &document["result"]["known_failures"][0];
        assert_eq!(known["limit"], limit);
        // The budget pays for 12 runs, which all fail. Further runs must not count against it.
        let runs = known["runs"].as_u64().unwrap();
        assert_eq!(code, if runs == 0 || runs.min(12) > limit { 3 } else { 0 }, "{runs} runs\n{output}");
    }
}
