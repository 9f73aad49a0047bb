//! A fake system whose result for each seed is a letter in the name of the scenario, and a folder to run it in.

use crate::common::{folder, text};
use crate::exits::plain;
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
use whitewater_sim::verdict::{Measured, Settling, Verdict};
use whitewater_systems::Listed;

/// Runs whatever its function returns. It refuses scenarios whose name starts with `refused`.
pub(crate) struct Fake(pub(crate) fn(&Plan) -> Result<Verdict, Unsupported>);

impl Runner for Fake {
    fn run(&mut self, plan: Plan, _: &Settings) -> Result<Verdict, Unsupported> {
        (self.0)(&plan)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        plan.name.starts_with("refused").then(|| Unsupported("not this scenario".to_owned()))
    }
}

/// Seed N takes the N-th letter after the `-`: **p**ass, **v**iolation, **u**nmet, **l**iveness failure, **s**kip,
/// **e**xcused, un**d**ecided, or **n**ot seeing what one of the seeds must see.
pub(crate) fn by_letter(plan: &Plan) -> Result<Verdict, Unsupported> {
    let letters = plan.name.rsplit('-').next().unwrap_or_default();
    with_letter(plan, letters.chars().nth(plan.seed as usize - 1).unwrap_or('p'))
}

pub(crate) fn with_letter(plan: &Plan, letter: char) -> Result<Verdict, Unsupported> {
    let at = At { time: 2, step: 2, ..At::default() };
    let finding = |property| Some(Finding { property, at, facts: vec![Fact::new(at, "no")] });
    let unmet = |what: &str, over_seeds| {
        vec![Measured { what: what.to_owned(), measured: "no".to_owned(), held: false, over_seeds }]
    };
    Ok(match letter {
        'v' => Verdict { violation: finding(Property::LogMatching), ..plain(plan) },
        'u' => Verdict { expected: unmet("finally done", false), ..plain(plan) },
        'n' => Verdict { expected: unmet("sometimes seen", true), ..plain(plan) },
        'd' => Verdict { expected: unmet(JUDGE_DECIDES, false), ..plain(plan) },
        'l' => Verdict {
            expected: unmet(SETTLES, false),
            stalled: finding(Property::Progress),
            settling: Settling::Stalled,
            ..plain(plan)
        },
        'e' => Verdict { settling: Settling::Impossible, ..plain(plan) },
        's' => return Err(Unsupported(format!("not seed {}", plan.seed))),
        _ => plain(plan),
    })
}

/// The text of a scenario for the fake system.
pub(crate) fn scenario(name: &str) -> String {
    format!(
        r#"{{ "version": 1, "name": "{name}", "about": "A.", "nodes": 3, "run_for": "1s", "system": "fake" }}"#
    )
}

/// A folder with scenarios in `scenarios`, and the system that runs them.
pub(crate) struct Project {
    pub(crate) root: PathBuf,
    pub(crate) runner: fn() -> Box<dyn Runner>,
    pub(crate) stop: AtomicBool,
}

impl Project {
    pub(crate) fn new(test: &str, names: &[impl AsRef<str>]) -> Self {
        let project = Self { root: folder(test), runner: || Box::new(Fake(by_letter)), stop: false.into() };
        names.iter().for_each(|name| project.add(name.as_ref()));
        project
    }

    pub(crate) fn add(&self, name: &str) {
        self.write(&format!("scenarios/{name}.json"), &scenario(name));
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

    /// Runs a command line in which `@` stands for the folder. Returns the exit code and the results.
    pub(crate) fn call(&self, line: &str) -> (u8, String) {
        self.write("out", "");
        let system = if line.contains("@/scenarios") { "--system fake" } else { "" };
        let line = format!("whitewater {line} {system} -q -o @/out");
        let args = line.split_whitespace().map(|word| OsString::from(word.replace('@', text(&self.root))));
        let system =
            Listed { name: "fake", about: "Scripted.", version: "1", supports: &[], runner: self.runner };
        (command(args, &[system], &self.stop).code(), self.read("out"))
    }

    /// Fuzzes all scenarios into the folder `reports`.
    pub(crate) fn fuzz(&self, reports: &str, more: &str) -> (u8, String) {
        self.call(&format!("fuzz @/scenarios --no-shrink --report-dir @/{reports} {more}"))
    }

    /// Merges everything below `shards`.
    pub(crate) fn merge(&self, more: &str) -> (u8, String) {
        self.call(&format!("merge @/shards --report-dir @/merged {more}"))
    }
}

/// Runs a command in every format, and asserts that all agree with the exit code and name the system. Returns the exit
/// code and the JSON field `result`.
pub(crate) fn in_every_format(call: impl Fn(&str) -> (u8, String)) -> (u8, serde_json::Value) {
    let (code, json) = call("--format json");
    let output = |format: &str| {
        let (other, text) = call(&format!("--format {format}"));
        assert!(other == code && text.contains("fake"), "{format}: exit {other}, not {code}: {text}");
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
