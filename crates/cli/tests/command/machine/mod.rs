//! Tests of `whitewater test` on a state machine.

mod detection;
mod kv;
mod protocol;
mod queue;
mod workflow;

use crate::common::{cli_command, stderr, stdout, temp_dir};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;

/// A folder whose project file names a state machine.
struct Project(PathBuf);

impl Project {
    /// Creates a project for the queue with these variants. `name` must be unique to the test.
    fn new(name: &str, variants: &str) -> Self {
        let project = Self(temp_dir(&format!("machine-{name}")));
        project.set_machine(variants, "");
        project
    }

    /// Rewrites the project file. `extra` goes below the line `machine`.
    fn set_machine(&self, variants: &str, extra: &str) {
        // The run that waits for the real clock has a test of its own.
        let profile = "[profile.default]\nmachine_runs = 150\nskip = [\"machine/clock\"]";
        self.write(
            "whitewater.toml",
            &format!("machine = '{}'\n{extra}\n{profile}\n", queue::program(variants)),
        );
    }

    fn set_upgrade(&self, old_variants: &str, new_variants: &str) {
        self.set_machine(new_variants, &format!("old_machine = '{}'", queue::program(old_variants)));
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.0.join(file), text).unwrap();
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).unwrap()
    }

    /// Runs the command, and returns its standard error followed by its standard output.
    #[track_caller]
    fn run(&self, args: &[&str], expected_exit: i32) -> String {
        let output = cli_command(args).current_dir(&self.0).output().unwrap();
        let text = stderr(&output) + &stdout(&output);
        assert_eq!(output.status.code(), Some(expected_exit), "{args:?}\n{text}");
        text
    }

    fn summary(&self) -> Value {
        serde_json::from_str(&self.read("reports/latest/summary.json")).unwrap()
    }

    fn regressions(&self) -> Vec<String> {
        let files = fs::read_dir(self.0.join("whitewater-regressions")).into_iter().flatten();
        files.map(|file| format!("whitewater-regressions/{}", file.unwrap().file_name().display())).collect()
    }
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "expected `{expected}` in:\n{text}");
}
