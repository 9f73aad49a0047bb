//! The pages say what the terminal says: the same result, failures, numbers and commands.

use crate::driver::Browser;
use crate::save_screenshot;
use assert_cmd::Command;
use serde_json::{Value, json};
use std::fs;
use tempfile::TempDir;

const VOTES: &str = "fuzz leader-in-minority --bug votes-twice";
const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command/program.sh");
const CALM: &str = r#"{ version: 1, name: "calm", nodes: 3, run_for: "1s", settle: false }"#;

struct Project(TempDir);

impl Project {
    fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(folder.path().join(name), text).unwrap();
        }
        Self(folder)
    }

    /// Runs a command line, and returns its standard output.
    #[track_caller]
    fn run(&self, expected_code: i32, line: &str) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        command
            .current_dir(self.0.path())
            .args(shlex::split(line.trim_start_matches("whitewater ")).unwrap());
        let output = command.output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(expected_code), "{line}\n{text}{errors}");
        text
    }

    /// Failed items come first, then the undecided ones, and the rest is folded.
    fn assert_items_are_listed(&self, browser: &Browser) {
        let summary = fs::read_to_string(self.0.path().join("reports/latest/summary.json")).unwrap();
        let summary: Value = serde_json::from_str(&summary).unwrap();
        let mut expected = Vec::new();
        for verdict in ["failed", "undecided", "set_aside", "passed"] {
            let items = summary["result"]["items"].as_array().unwrap().iter();
            for item in items.filter(|item| item["verdict"] == verdict) {
                let [name, message] = ["name", "message"].map(|field| item[field].as_str().unwrap());
                expected.push(format!("{verdict} {name}: {message}"));
            }
        }
        let shown = browser.eval(
            "const texts = (selector, prefix) => [...document.querySelectorAll(selector)].map((line) => prefix + line.textContent);
             return [...texts('.problem p:first-child', ''), ...texts('#set_aside p', 'set_aside '), ...texts('#passed p', 'passed ')]",
        );
        assert_eq!(shown, json!(expected));
    }

    /// Opens the page of the last campaign, and checks it against what the campaign printed. Every command on the page
    /// must fail as the campaign did. Returns the page's text.
    #[track_caller]
    fn page_agreeing_with(&self, terminal: &str, exit_code: i32, picture: &str) -> String {
        self.run(0, "report reports -o page.html");
        let browser = Browser::open(1300, 1100, false);
        browser.visit(&self.0.path().join("page.html"));
        browser
            .eval("for (const details of document.querySelectorAll('#kinds details')) details.open = true");
        save_screenshot(&browser, picture);
        let page = browser.eval_text("return document.getElementById('campaign').innerText");
        let lines = || terminal.lines().map(str::trim);
        assert_eq!(page.lines().next(), lines().next_back(), "the results differ");
        self.assert_items_are_listed(&browser);
        let replays = Vec::from_iter(lines().filter(|line| line.starts_with("whitewater ")));
        assert!(!replays.is_empty(), "{terminal}");
        for command in replays {
            // A failure that the terminal does not explain gets `why` there.
            let as_replay = command.replace(" why ", " replay ");
            let on_page = [command, &as_replay].into_iter().find(|command| page.contains(command));
            self.run(exit_code, on_page.unwrap_or_else(|| panic!("{command} is not in\n{page}")));
        }
        page
    }
}

#[test]
fn saved_failures_are_named_and_their_explanations_keep_their_seeds() {
    let project = Project::new(&[]);
    project.run(1, &format!("{VOTES} --seeds 20"));

    let terminal = project.run(1, &format!("{VOTES} --seeds 101..102"));
    let page = project.page_agreeing_with(&terminal, 1, "saved-failures.png");
    let saved = Vec::from_iter(terminal.lines().filter(|line| line.contains("saved failure ")));
    assert!(saved.len() == 2 && saved.iter().all(|line| page.contains(line)), "{terminal}\n{page}");

    let terminal = project.run(1, &format!("{VOTES} --seeds 100..103"));
    let page = project.page_agreeing_with(&terminal, 1, "saved-explanation.png");
    let caption = terminal.lines().find(|line| line.contains("saved earlier")).expect(&terminal);
    assert!(page.contains(caption.trim()), "{caption}\n{page}");
}

#[test]
fn commands_have_the_program_and_a_seed_that_differs_is_named() {
    for (behaviour, exit_code) in [("dies", 1), ("counts", 6)] {
        let project = Project::new(&[("calm.json", CALM)]);
        let program = shlex::try_quote(&format!("sh {PROGRAM} {behaviour}")).unwrap().into_owned();
        let terminal =
            project.run(exit_code, &format!("fuzz calm.json --seeds 2 -j 1 --no-shrink --program {program}"));
        let page = project.page_agreeing_with(&terminal, exit_code, &format!("program-{behaviour}.png"));
        let mut commands = page.lines().filter(|line| line.contains("whitewater "));
        assert!(commands.all(|command| command.contains(" --program ")), "{page}");
    }
}

#[test]
fn measure_that_is_worse_than_its_baseline_has_the_terminals_medians() {
    let project = Project::new(&[("whitewater.toml", "system = 'whitewater'")]);
    let test = "test -k baseline-failover --no-shrink";
    project.run(0, &format!("{test} --record-baseline"));
    let terminal = project.run(3, &format!("{test} --bug redirects-to-itself"));
    let page = project.page_agreeing_with(&terminal, 3, "baseline.png");
    let changes = Vec::from_iter(terminal.lines().map(str::trim).filter(|line| line.contains(": was ")));
    assert!(changes.iter().any(|change| change.starts_with("longest outage")), "{terminal}");
    for change in changes {
        let (_, now) = change.rsplit_once(", now ").unwrap();
        assert!(page.contains(change) && page.contains(&format!("median {now}")), "{change}\n{page}");
    }
}

#[test]
fn undecided_item_has_the_command_that_settles_it() {
    let scenario = r#"{ version: 1, name: "a", nodes: 3, run_for: "2s", clients: [{ count: 1, every: "200ms" }],
        chaos: [{ every: "1s", pick: [{ do: { crash: { node: "leader" } }, for: "200ms" }] }],
        expect: [{ measured: { what: "commit_latency", percent: 99, at_most: "1us" } }] }"#;
    let project = Project::new(&[("a.json", scenario)]);
    let terminal = project.run(3, "fuzz a.json --seeds 3");
    let page = project.page_agreeing_with(&terminal, 3, "undecided.png");
    assert!(page.starts_with("INCOMPLETE") && page.contains("UNDECIDED expectation "), "{page}");
}
