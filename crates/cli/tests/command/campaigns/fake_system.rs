//! A fake system under test, and a temporary project folder for running the CLI against it. The
//! letters at the end of a scenario's name tell the fake system what result to return for each seed.

use crate::common::{path_str, temp_dir};
use crate::exit_codes::passing_verdict;
use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_check::types::At;
use whitewater_cli::command;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, RecoveryOutcome, Verdict};
use whitewater_systems::SystemEntry;

/// A runner that gets each verdict from the wrapped function instead of simulating. Scenarios whose
/// name starts with "refused" are reported as unsupported.
pub(crate) struct FakeRunner(pub(crate) fn(&Plan) -> Result<Verdict, Unsupported>);

impl Runner for FakeRunner {
    fn run(&mut self, plan: Plan, _: &Settings) -> Result<Verdict, Unsupported> {
        (self.0)(&plan)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        plan.name.starts_with("refused").then(|| Unsupported("not this scenario".to_owned()))
    }
}

/// Returns the verdict scripted for the plan's seed. Seed N uses the N-th letter after the last `-`
/// in the scenario's name:
///
/// - `p`: the run passes.
/// - `v`: the run violates a safety property.
/// - `u`: the run does not meet an expectation of the scenario.
/// - `l`: the run fails the liveness check.
/// - `s`: the run is skipped.
/// - `e`: the liveness check is skipped because recovery is impossible.
/// - `d`: the linearizability check is undecided.
/// - `n`: the run never satisfies a "sometimes" expectation.
pub(crate) fn scripted_verdict(plan: &Plan) -> Result<Verdict, Unsupported> {
    let outcome_letters = plan.name.rsplit('-').next().unwrap_or_default();
    verdict_for_letter(plan, outcome_letters.chars().nth(plan.seed as usize - 1).unwrap_or('p'))
}

pub(crate) fn verdict_for_letter(plan: &Plan, outcome_letter: char) -> Result<Verdict, Unsupported> {
    let position = At { time: 2, step: 2, ..At::default() };
    let violation_of =
        |property| Some(Finding { property, at: position, facts: vec![Fact::new(position, "no")] });
    let unmet_expectation_results = |description: &str, over_seeds| {
        vec![ExpectationResult {
            what: ExpectationKey::from_stored(description),
            remark: None,
            measured: "no".to_owned(),
            held: false,
            over_seeds,
        }]
    };
    Ok(match outcome_letter {
        'v' => Verdict { violation: violation_of(Property::LogMatching), ..passing_verdict(plan) },
        'u' => {
            Verdict { expected: unmet_expectation_results("finally done", false), ..passing_verdict(plan) }
        }
        'n' => {
            Verdict { expected: unmet_expectation_results("sometimes seen", true), ..passing_verdict(plan) }
        }
        'd' => Verdict {
            expected: unmet_expectation_results(
                &ExpectationKey::from(ExpectationKind::SearchFinishes),
                false,
            ),
            ..passing_verdict(plan)
        },
        'l' => Verdict {
            expected: unmet_expectation_results(&ExpectationKey::from(ExpectationKind::Recovery), false),
            stalled: violation_of(Property::Progress),
            settling: RecoveryOutcome::Stalled,
            ..passing_verdict(plan)
        },
        'e' => Verdict { settling: RecoveryOutcome::Impossible, ..passing_verdict(plan) },
        's' => return Err(Unsupported(format!("not seed {}", plan.seed))),
        _ => passing_verdict(plan),
    })
}

/// Returns the JSON of a minimal scenario that runs on the fake system.
pub(crate) fn fake_scenario(name: &str) -> String {
    format!(
        r#"{{ "version": 1, "name": "{name}", "about": "A.", "nodes": 3, "run_for": "1s", "system": "fake" }}"#
    )
}

/// A temporary project folder with a `scenarios` subfolder, and the fake runner that the CLI uses.
pub(crate) struct TempProject {
    pub(crate) root: PathBuf,
    pub(crate) new_runner: fn() -> Box<dyn Runner>,
    pub(crate) stop_requested: AtomicBool,
}

impl TempProject {
    pub(crate) fn new(test_name: &str, scenario_names: &[impl AsRef<str>]) -> Self {
        let project = Self {
            root: temp_dir(test_name),
            new_runner: || Box::new(FakeRunner(scripted_verdict)),
            stop_requested: false.into(),
        };
        scenario_names.iter().for_each(|name| project.add_scenario(name.as_ref()));
        project
    }

    pub(crate) fn add_scenario(&self, name: &str) {
        self.write_file(&format!("scenarios/{name}.json"), &fake_scenario(name));
    }

    pub(crate) fn write_file(&self, file: &str, text: &str) {
        let file = self.root.join(file);
        fs::create_dir_all(file.with_file_name(""))
            .and_then(|()| fs::write(file, text))
            .expect("it can be written");
    }

    pub(crate) fn read_file(&self, file: &str) -> String {
        fs::read_to_string(self.root.join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// Runs a CLI command line in this process, with each `@` replaced by the project's root folder.
    /// Returns the exit code and the output.
    pub(crate) fn run(&self, command_line: &str) -> (u8, String) {
        self.write_file("out", "");
        let system_flag = if command_line.contains("@/scenarios") { "--system fake" } else { "" };
        let command_line = format!("whitewater {command_line} {system_flag} -q -o @/out");
        let args =
            command_line.split_whitespace().map(|arg| OsString::from(arg.replace('@', path_str(&self.root))));
        let fake_system = SystemEntry {
            name: "fake",
            about: "Scripted.",
            version: "1",
            supports: &[],
            runner: self.new_runner,
        };
        (command(args, &[fake_system], &self.stop_requested).code(), self.read_file("out"))
    }

    /// Fuzzes all scenarios of the project, and writes the reports to the subfolder `report_dir`.
    pub(crate) fn fuzz(&self, report_dir: &str, extra_args: &str) -> (u8, String) {
        self.run(&format!("fuzz @/scenarios --no-shrink --report-dir @/{report_dir} {extra_args}"))
    }

    /// Merges the campaign reports in the project's "shards" folder into its "merged" folder.
    pub(crate) fn merge(&self, extra_args: &str) -> (u8, String) {
        self.run(&format!("merge @/shards --report-dir @/merged {extra_args}"))
    }
}

/// Calls `run` once per output format, and asserts that every format names the fake system and is
/// consistent with the exit code. Returns the exit code and the "result" field of the JSON output.
pub(crate) fn assert_formats_agree(run_with_flags: impl Fn(&str) -> (u8, String)) -> (u8, serde_json::Value) {
    let (exit_code, json) = run_with_flags("--format json");
    let output_in_format = |format: &str| {
        let (format_exit_code, text) = run_with_flags(&format!("--format {format}"));
        assert!(
            format_exit_code == exit_code && text.contains("fake"),
            "{format}: exit {format_exit_code}, not {exit_code}: {text}"
        );
        text
    };
    let parse_json = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("it is JSON");
    let last_line = |text: String| text.lines().last().unwrap_or_default().to_owned();
    for document in [parse_json(&json), parse_json(&last_line(output_in_format("ndjson")))] {
        assert_eq!(document["exit"], exit_code);
        assert_eq!(document["result"]["status"] == "passed", exit_code == 0, "{document}");
        assert_eq!(document["result"]["systems"][0], "fake");
    }
    let result_line = last_line(output_in_format("human"));
    assert_eq!(result_line.starts_with("PASSED fake"), exit_code == 0, "{result_line}");
    let junit = output_in_format("junit");
    let xml_tree = roxmltree::Document::parse(&junit).expect("it is XML");
    assert_eq!(xml_tree.root_element().attribute("failures") == Some("0"), exit_code == 0, "{junit}");
    assert!(exit_code != 1 || junit.contains("type=\"violated\""), "{junit}");
    assert_eq!(output_in_format("github").contains("::error "), exit_code != 0);
    (exit_code, parse_json(&json)["result"].take())
}
