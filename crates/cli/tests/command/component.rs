//! Helpers for the tests of state machines and log stores.

use crate::common::{cli_command, stderr, stdout, temp_dir};
use std::fs;
use std::path::{Path, PathBuf};

/// A folder for a project that tests a state machine or a log store.
pub(crate) struct ComponentProject(PathBuf);

impl ComponentProject {
    pub(crate) fn new(name: &str) -> Self {
        Self(temp_dir(name))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        fs::write(self.0.join(file), text).unwrap();
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).unwrap()
    }

    /// Runs the command, and returns its standard error followed by its standard output.
    #[track_caller]
    pub(crate) fn run(&self, args: &[&str], expected_exit: i32) -> String {
        let (exit, text) = self.try_run(args);
        assert_eq!(exit, expected_exit, "{args:?}\n{text}");
        text
    }

    /// Returns the exit code too.
    pub(crate) fn try_run(&self, args: &[&str]) -> (i32, String) {
        let output = cli_command(args).current_dir(&self.0).output().unwrap();
        (output.status.code().unwrap(), stderr(&output) + &stdout(&output))
    }

    pub(crate) fn summary(&self) -> serde_json::Value {
        serde_json::from_str(&self.read("reports/latest/summary.json")).unwrap()
    }

    pub(crate) fn regressions(&self) -> Vec<String> {
        let files = fs::read_dir(self.0.join("whitewater-regressions")).into_iter().flatten();
        files.map(|file| format!("whitewater-regressions/{}", file.unwrap().file_name().display())).collect()
    }
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "expected `{expected}` in:\n{text}");
}
