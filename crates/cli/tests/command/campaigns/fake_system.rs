//! A fake system whose result for each seed is scripted by a letter in the scenario's name, and a
//! project folder to run it in.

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
use whitewater_sim::expectations::{JUDGE_DECIDES, SETTLES};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::{ExpectationResult, RecoveryOutcome, Verdict};
use whitewater_systems::SystemEntry;

/// A runner that delegates to a function. It refuses scenarios whose name starts with `refused`.
pub(crate) struct FakeRunner(pub(crate) fn(&Plan) -> Result<Verdict, Unsupported>);

impl Runner for FakeRunner {
    fn run(&mut self, plan: Plan, _: &Settings) -> Result<Verdict, Unsupported> {
        (self.0)(&plan)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        plan.name.starts_with("refused").then(|| Unsupported("not this scenario".to_owned()))
    }
}

/// Returns the verdict scripted for the plan's seed. Seed N uses the N-th letter after the `-` in
/// the scenario's name: **p**ass, **v**iolation, **u**nmet expectation, **l**iveness failure,
/// **s**kip, **e**xcused from the liveness check, un**d**ecided, or **n** for a missed `sometimes`.
pub(crate) fn scripted_verdict(plan: &Plan) -> Result<Verdict, Unsupported> {
    let letters = plan.name.rsplit('-').next().unwrap_or_default();
    verdict_for(plan, letters.chars().nth(plan.seed as usize - 1).unwrap_or('p'))
}

pub(crate) fn verdict_for(plan: &Plan, letter: char) -> Result<Verdict, Unsupported> {
    let at = At { time: 2, step: 2, ..At::default() };
    let finding = |property| Some(Finding { property, at, facts: vec![Fact::new(at, "no")] });
    let unmet = |description: &str, over_seeds| {
        vec![ExpectationResult {
            what: description.to_owned(),
            measured: "no".to_owned(),
            held: false,
            over_seeds,
        }]
    };
    Ok(match letter {
        'v' => Verdict { violation: finding(Property::LogMatching), ..passing_verdict(plan) },
        'u' => Verdict { expected: unmet("finally done", false), ..passing_verdict(plan) },
        'n' => Verdict { expected: unmet("sometimes seen", true), ..passing_verdict(plan) },
        'd' => Verdict { expected: unmet(JUDGE_DECIDES, false), ..passing_verdict(plan) },
        'l' => Verdict {
            expected: unmet(SETTLES, false),
            stalled: finding(Property::Progress),
            settling: RecoveryOutcome::Stalled,
            ..passing_verdict(plan)
        },
        'e' => Verdict { settling: RecoveryOutcome::Impossible, ..passing_verdict(plan) },
        's' => return Err(Unsupported(format!("not seed {}", plan.seed))),
        _ => passing_verdict(plan),
    })
}

/// The text of a scenario for the fake system.
pub(crate) fn fake_scenario(name: &str) -> String {
    format!(
        r#"{{ "version": 1, "name": "{name}", "about": "A.", "nodes": 3, "run_for": "1s", "system": "fake" }}"#
    )
}

/// A temporary project: a folder with a `scenarios` subfolder, and the runner to test.
pub(crate) struct Project {
    pub(crate) root: PathBuf,
    pub(crate) runner: fn() -> Box<dyn Runner>,
    pub(crate) stop: AtomicBool,
}

impl Project {
    pub(crate) fn new(test: &str, names: &[impl AsRef<str>]) -> Self {
        let project = Self {
            root: temp_dir(test),
            runner: || Box::new(FakeRunner(scripted_verdict)),
            stop: false.into(),
        };
        names.iter().for_each(|name| project.add_scenario(name.as_ref()));
        project
    }

    pub(crate) fn add_scenario(&self, name: &str) {
        self.write(&format!("scenarios/{name}.json"), &fake_scenario(name));
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        let file = self.root.join(file);
        fs::create_dir_all(file.with_file_name(""))
            .and_then(|()| fs::write(file, text))
            .expect("it can be written");
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.root.join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// Runs a command line, replacing `@` with the project root. Returns the exit code and the output.
    pub(crate) fn run(&self, line: &str) -> (u8, String) {
        self.write("out", "");
        let system = if line.contains("@/scenarios") { "--system fake" } else { "" };
        let line = format!("whitewater {line} {system} -q -o @/out");
        let args = line.split_whitespace().map(|arg| OsString::from(arg.replace('@', path_str(&self.root))));
        let system = SystemEntry {
            name: "fake",
            about: "Scripted.",
            version: "1",
            supports: &[],
            runner: self.runner,
        };
        (command(args, &[system], &self.stop).code(), self.read("out"))
    }

    /// Fuzzes all scenarios, writing to the report folder `reports`.
    pub(crate) fn fuzz(&self, reports: &str, extra: &str) -> (u8, String) {
        self.run(&format!("fuzz @/scenarios --no-shrink --report-dir @/{reports} {extra}"))
    }

    /// Merges all reports under `shards`.
    pub(crate) fn merge(&self, extra: &str) -> (u8, String) {
        self.run(&format!("merge @/shards --report-dir @/merged {extra}"))
    }
}

/// Runs a command in every format, and asserts that all agree with the exit code and name the system. Returns the exit
/// code and the JSON field `result`.
pub(crate) fn assert_formats_agree(run: impl Fn(&str) -> (u8, String)) -> (u8, serde_json::Value) {
    let (code, json) = run("--format json");
    let output = |format: &str| {
        let (other_code, text) = run(&format!("--format {format}"));
        assert!(
            other_code == code && text.contains("fake"),
            "{format}: exit {other_code}, not {code}: {text}"
        );
        text
    };
    let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("it is JSON");
    let last_line = |text: String| text.lines().last().unwrap_or_default().to_owned();
    for document in [parse(&json), parse(&last_line(output("ndjson")))] {
        assert_eq!(document["exit"], code);
        assert_eq!(document["result"]["status"] == "passed", code == 0, "{document}");
        assert_eq!(document["result"]["systems"][0], "fake");
    }
    let line = last_line(output("human"));
    assert_eq!(line.starts_with("PASSED fake"), code == 0, "{line}");
    let junit = output("junit");
    let tree = roxmltree::Document::parse(&junit).expect("it is XML");
    assert_eq!(tree.root_element().attribute("failures") == Some("0"), code == 0, "{junit}");
    assert!(code != 1 || junit.contains("type=\"violated\""), "{junit}");
    assert_eq!(output("github").contains("::error "), code != 0);
    (code, parse(&json)["result"].take())
}
