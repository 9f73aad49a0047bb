//! The results of the regression tests of `whitewater test`.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind};
use crate::outcome::status::Status;
use crate::sections::headline::{
    FailureSection, Severity, detail_line, fail_line, failure_name, replay_line,
};
use crate::subject::{
    CommandOptions, SystemUnderTest, shell_quote, with_external_program, with_project_flags,
};
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;

/// The result of one regression test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RegressionStatus {
    /// No run of the regression test failed.
    Passed,
    /// At least one run of the regression test failed.
    Failed,
    /// Two runs of the same schedule gave different results.
    Nondeterministic,
    /// A known failure occurred in its runs, or the property that it tests is waived.
    Skipped,
    /// The test's file is corrupt, or the system under test does not support the test.
    CannotRun,
    /// No run of the test failed, but none reached the check that had failed.
    Inconclusive,
}

/// One regression test and its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Regression {
    /// The path of the test's file, relative to the regressions directory.
    pub name: String,
    /// Whether the test passed, failed or did not run.
    pub status: RegressionStatus,
    /// A description of which run failed, which runs passed, or why the test did not run.
    pub evidence: String,
    /// The number of simulation runs that the test performed.
    pub runs: u64,
    /// Why a test that passed had fewer or weaker attempts than usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limitation: Option<String>,
    /// The property that the run violated when it was saved as a regression test.
    pub recorded: Option<String>,
    /// The name of the property that the failing run violated. `None` if that run was not saved as a
    /// capsule (replayable failure file).
    pub property: Option<String>,
    /// The name of the failure of a state machine or a log store. A cluster's follows from `property` and `facts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heading: Option<String>,
    /// The state machine or log store that failed, if the command ran none of its scenarios.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<String>,
    /// The details of the violation of `property`, one line of text each.
    pub facts: Vec<String>,
    /// The file that reproduces the current failure: a capsule (saved failing run) if `property` is
    /// set, otherwise a scenario file.
    pub file: Option<String>,
}

impl Regression {
    /// Creates a result with no runs.
    #[must_use]
    pub fn new(name: &str, status: RegressionStatus, description: String) -> Self {
        let (runs, recorded_property, property, facts, file) = Default::default();
        Self {
            name: name.to_owned(),
            status,
            evidence: description,
            runs,
            limitation: None,
            recorded: recorded_property,
            property,
            heading: None,
            component: None,
            facts,
            file,
        }
    }

    /// Returns true if any run of this regression test failed or was nondeterministic.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        matches!(self.status, RegressionStatus::Failed | RegressionStatus::Nondeterministic)
    }

    fn violated_property(&self) -> Option<Property> {
        self.property.as_ref()?.parse().ok()
    }

    fn failure_name(&self) -> Option<String> {
        self.heading.clone().or_else(|| Some(failure_name(self.violated_property()?, &self.facts)))
    }

    pub(super) fn item(&self, program: &str) -> Item {
        let request = ItemKind::Regression.named(self.title());
        match self.status {
            RegressionStatus::Passed => request.passed(&self.evidence),
            RegressionStatus::Skipped => request.set_aside(&self.evidence),
            RegressionStatus::Inconclusive | RegressionStatus::CannotRun => {
                request.undecided(&self.evidence, None)
            }
            RegressionStatus::Failed | RegressionStatus::Nondeterministic => {
                request.with_problem(self.failure_item(program))
            }
        }
    }

    fn failure_item(&self, program: &str) -> FailureItem {
        assert!(self.has_failed(), "{} is {:?}", self.name, self.status);
        let status = if self.status == RegressionStatus::Nondeterministic {
            Status::Nondeterministic
        } else {
            self.violated_property().map_or(Status::Violated, Status::of_failure)
        };
        let subcommand = match (status, &self.property) {
            (Status::Nondeterministic, _) => "run --twice",
            (_, Some(_)) => "replay",
            (_, None) => "run",
        };
        let mut item = FailureItem::new(status, self.title(), self.evidence.clone());
        item.details.extend(self.failure_name());
        item.details.extend(self.facts.iter().cloned());
        item.replay_command =
            self.file.as_ref().map(|file| format!("{program} {subcommand} {}", shell_quote(file)));
        FailureItem { capsule_path: self.file.clone(), ..item }
    }

    pub(crate) fn title(&self) -> String {
        format!("regression {}", printable(&self.name))
    }
}

/// The results of all regression tests that one `whitewater test` command ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Regressions {
    system: String,
    program: Option<String>,
    program_from_project: bool,
    project_flags: Vec<String>,
    bug: Option<String>,
    /// Whether the command ran only regression tests, and no scenarios.
    pub only: bool,
    /// The number of regression tests in the folder, including those of other shards.
    pub total: usize,
    /// A checksum of the regression test files. Shards whose checksums differ cannot be merged.
    pub checksum: u32,
    /// The results, sorted by name.
    pub results: Vec<Regression>,
    /// The executable and flags that start each reproduction command in the report.
    #[serde(skip)]
    pub(crate) command: String,
}

/// The number of regression tests with each result.
#[derive(Debug, Serialize)]
pub(super) struct RegressionCounts {
    passed: u64,
    failed: u64,
    skipped: u64,
    cannot_run: u64,
    inconclusive: u64,
}

impl RegressionCounts {
    pub(super) fn render(&self) -> String {
        let mut text =
            format!("{} passed, {} failed", pluralize(self.passed, "regression"), format_number(self.failed));
        for (count, label) in [
            (self.skipped, "skipped"),
            (self.inconclusive, "inconclusive"),
            (self.cannot_run, "could not run"),
        ] {
            text.extend((count > 0).then(|| format!(", {} {label}", format_number(count))));
        }
        text
    }
}

impl Regressions {
    /// Creates an empty result set for the named system. `program` is the command that starts the
    /// system, if it is external.
    #[must_use]
    pub fn new(system: &str, program: Option<&str>, options: &CommandOptions) -> Self {
        Self {
            system: system.to_owned(),
            program: program.filter(|_| system == EXTERNAL_SYSTEM).map(str::to_owned),
            program_from_project: system == EXTERNAL_SYSTEM && options.external_program().is_none(),
            project_flags: options.project_flags(),
            bug: options.overrides.bug.clone(),
            only: false,
            total: 0,
            checksum: 0,
            results: Vec::new(),
            command: options.program.clone(),
        }
    }

    pub(crate) fn tested_system(&self) -> SystemUnderTest {
        let system = self.program.as_ref().unwrap_or(&self.system).clone();
        SystemUnderTest { system, bug: self.bug.clone(), is_external: self.program.is_some() }
    }

    /// Returns a copy for the JSON document, with file paths reduced to file names.
    pub(crate) fn with_file_names_only(&self) -> Self {
        self.clone().map_file_paths(str::to_owned)
    }

    /// Restores results that were read from JSON, reversing [`Self::with_file_names_only`]. `resolve_path` maps a
    /// stored file name to its full path.
    pub(crate) fn restore(self, executable: &str, resolve_path: impl Fn(&str) -> String) -> Self {
        let prefix = with_project_flags(executable, &self.project_flags);
        let program_from_flag = self.program.as_ref().filter(|_| !self.program_from_project);
        let command = program_from_flag.map(|program| with_external_program(&prefix, program));
        Self { command: command.unwrap_or(prefix), ..self }.map_file_paths(resolve_path)
    }

    fn map_file_paths(mut self, resolve_path: impl Fn(&str) -> String) -> Self {
        for file in self.results.iter_mut().filter_map(|test| test.file.as_mut()) {
            *file = resolve_path(&Path::new(file).file_name().unwrap_or_default().to_string_lossy());
        }
        self
    }

    /// Returns why the two result sets cannot be shards of one command, or `None` if they can.
    pub(crate) fn merge_conflict(&self, other: &Self) -> Option<String> {
        if self.tested_system() != other.tested_system() {
            return Some("the systems differ".to_owned());
        }
        let fingerprint = |regressions: &Self| (regressions.only, regressions.total, regressions.checksum);
        (fingerprint(self) != fingerprint(other)).then(|| "the regression tests differ".to_owned())
    }

    /// Combines the regression results of two shards, sorted by test name.
    pub(crate) fn merge(merged: Option<Self>, other: Option<Self>) -> Option<Self> {
        merged.into_iter().chain(other).reduce(|mut merged, other| {
            merged.results.extend(other.results);
            merged.results.sort_by(|a, b| a.name.cmp(&b.name));
            merged
        })
    }

    fn tests_with_status(&self, status: RegressionStatus) -> impl Iterator<Item = &Regression> {
        self.results.iter().filter(move |test| test.status == status)
    }

    pub(super) fn counts(&self) -> RegressionCounts {
        let count = |status| self.tests_with_status(status).count() as u64;
        RegressionCounts {
            passed: count(RegressionStatus::Passed),
            failed: count(RegressionStatus::Failed) + count(RegressionStatus::Nondeterministic),
            skipped: count(RegressionStatus::Skipped),
            cannot_run: count(RegressionStatus::CannotRun),
            inconclusive: count(RegressionStatus::Inconclusive),
        }
    }

    /// Returns the status and error message for a command that ran too few regression tests to pass.
    /// `is_unsharded` is true if the command was meant to run all tests, not one shard of them.
    pub(super) fn too_few_tests_status(&self, is_unsharded: bool) -> Option<(Status, String)> {
        if self.only && self.total == 0 {
            return Some((Status::NothingRan, "no regression tests are saved".to_owned()));
        }
        let missing_tests = self.total.saturating_sub(self.results.len()) as u64;
        (is_unsharded && missing_tests > 0)
            .then(|| (Status::Incomplete, format!("{} did not run", pluralize(missing_tests, "regression"))))
    }

    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let skipped = self.tests_with_status(RegressionStatus::Skipped);
        skipped.map(|test| format!("skipped {}: {}", test.title(), test.evidence))
    }

    /// Says for the result line how many tests passed with fewer attempts than usual, and why.
    pub(super) fn limitations(&self) -> Option<String> {
        let reasons = || self.results.iter().filter_map(|test| test.limitation.as_deref());
        let distinct_reasons = Vec::from_iter(BTreeSet::from_iter(reasons())).join("; ");
        let count = pluralize(reasons().count() as u64, "regression");
        (!distinct_reasons.is_empty())
            .then(|| format!("{count} had fewer attempts than usual ({distinct_reasons})"))
    }

    /// Formats a `PASS` line for each regression test that passed.
    pub(super) fn passed_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        for test in self.tests_with_status(RegressionStatus::Passed) {
            let limitation = test.limitation.as_ref().map_or(String::new(), |reason| format!("; {reason}"));
            let line = format!(" {}: {}{limitation}", test.title(), test.evidence);
            output.add(Style::Good, "PASS").plain(line).end_line();
        }
        output
    }

    pub(super) fn failure_sections(&self) -> impl Iterator<Item = FailureSection> {
        self.results.iter().filter(|test| test.has_failed()).map(|test| {
            let FailureItem { title, replay_command: command, .. } = test.failure_item(&self.command);
            let mut text = match test.failure_name() {
                Some(name) => fail_line(&name, &title),
                None => fail_line(&title, ""),
            };
            let details = [&test.evidence].into_iter().chain(&test.facts);
            details.flat_map(|message| message.lines()).for_each(|line| _ = text.append(detail_line(line)));
            command.iter().for_each(|command| _ = text.append(replay_line(command)));
            let severity = test.violated_property().map_or(Severity::Expectation, Severity::from_property);
            // Without a property, the file is a scenario that records no failure.
            FailureSection { severity, text, capsule: test.property.as_ref().and(test.file.clone()) }
        })
    }
}
