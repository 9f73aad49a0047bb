//! The results of the regression tests of `whitewater test`.

use crate::outcome::failure_kinds::Kind;
use crate::outcome::status::Status;
use crate::sections::headline::{Severity, detail, fail_line, heading, replay};
use crate::subject::{Asked, Tested, quoted, with_external, with_project_flags};
use crate::text::format::{counted, grouped, printable};
use crate::text::styled::{Page, Style};
use serde::{Deserialize, Serialize};
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_scenario::plan::PROGRAM;

/// The result of one regression test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RegressionStatus {
    /// None of its runs failed.
    Passed,
    /// One of its runs failed.
    Failed,
    /// Two runs of one schedule differ.
    Nondeterministic,
    /// It is a known failure, or its property is waived.
    Skipped,
    /// The file is damaged, or the system refused it.
    CannotRun,
    /// None of its runs failed, but a known failure ended one early.
    Inconclusive,
}

/// One regression test and its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Regression {
    /// The path of its file within the regressions folder.
    pub name: String,
    /// The result.
    pub status: RegressionStatus,
    /// Which run failed, which runs passed, or why it did not run.
    pub evidence: String,
    /// The number of runs.
    pub runs: u64,
    /// The name of the property that the file records.
    pub recorded: Option<String>,
    /// The name of the property that is violated now. `None` if the failing run has no capsule.
    pub property: Option<String>,
    /// The facts of that violation.
    pub facts: Vec<String>,
    /// The file that reproduces the failure now: a capsule if there is a `property`, or else a scenario.
    pub file: Option<String>,
}

impl Regression {
    /// A result without any run.
    #[must_use]
    pub fn new(name: &str, status: RegressionStatus, evidence: String) -> Self {
        let (runs, recorded, property, facts, file) = Default::default();
        Self { name: name.to_owned(), status, evidence, runs, recorded, property, facts, file }
    }

    /// Returns true if one of its runs failed.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        matches!(self.status, RegressionStatus::Failed | RegressionStatus::Nondeterministic)
    }

    fn violated(&self) -> Option<Property> {
        self.property.as_ref()?.parse().ok()
    }

    /// The failure to report, unless it passed, was skipped or was inconclusive.
    pub(crate) fn problem(&self, program: &str) -> Option<Kind> {
        let status = match self.status {
            RegressionStatus::Passed | RegressionStatus::Skipped | RegressionStatus::Inconclusive => {
                return None;
            }
            RegressionStatus::CannotRun => Status::Incomplete,
            RegressionStatus::Nondeterministic => Status::Nondeterministic,
            RegressionStatus::Failed => self.violated().map_or(Status::Violated, Status::of_failure),
        };
        let subcommand = match (status, &self.property) {
            (Status::Nondeterministic, _) => "run --twice",
            (_, Some(_)) => "replay",
            (_, None) => "run",
        };
        let mut kind = Kind::new(status, self.title(), self.evidence.clone());
        kind.facts.extend(self.violated().filter(|one| *one != Property::Progress).map(heading));
        kind.facts.extend(self.facts.iter().cloned());
        kind.replay = self.file.as_ref().map(|file| format!("{program} {subcommand} {}", quoted(file)));
        Some(Kind { capsule: self.file.clone(), ..kind })
    }

    pub(crate) fn title(&self) -> String {
        format!("regression {}", printable(&self.name))
    }
}

/// The regression tests of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Regressions {
    system: String,
    program: Option<String>,
    program_from_project: bool,
    project_flags: Vec<String>,
    bug: Option<String>,
    /// Whether the command ran nothing else.
    pub only: bool,
    /// The number of regression tests in the folder, including those of other shards.
    pub total: usize,
    /// A checksum of the tests, so that shards with different folders are not merged.
    pub checksum: u32,
    /// The results, sorted by name.
    pub results: Vec<Regression>,
    /// The start of the commands in the report.
    #[serde(skip)]
    pub(crate) command: String,
}

/// The numbers of regression tests by result.
#[derive(Debug, Serialize)]
pub(super) struct RegressionCounts {
    passed: u64,
    failed: u64,
    skipped: u64,
    cannot_run: u64,
    inconclusive: u64,
}

impl RegressionCounts {
    pub(super) fn text(&self) -> String {
        let mut text =
            format!("{} passed, {} failed", counted(self.passed, "regression"), grouped(self.failed));
        for (count, what) in [
            (self.skipped, "skipped"),
            (self.inconclusive, "inconclusive"),
            (self.cannot_run, "could not run"),
        ] {
            text.extend((count > 0).then(|| format!(", {} {what}", grouped(count))));
        }
        text
    }
}

impl Regressions {
    /// No results yet, for the system with this name. `program` starts it, if it is external.
    #[must_use]
    pub fn new(system: &str, program: Option<&str>, asked: &Asked) -> Self {
        Self {
            system: system.to_owned(),
            program: program.filter(|_| system == PROGRAM).map(str::to_owned),
            program_from_project: system == PROGRAM && asked.external().is_none(),
            project_flags: asked.project_flags(),
            bug: asked.overrides.bug.clone(),
            only: false,
            total: 0,
            checksum: 0,
            results: Vec::new(),
            command: asked.program.clone(),
        }
    }

    pub(crate) fn tested(&self) -> Tested {
        let system = self.program.as_ref().unwrap_or(&self.system).clone();
        Tested { system, bug: self.bug.clone(), is_external: self.program.is_some() }
    }

    /// The form for a document, which names files without their folder.
    pub(crate) fn stored(&self) -> Self {
        self.clone().with_files(str::to_owned)
    }

    /// The reverse of [`Self::stored`]. `place` gives the path for a file name.
    pub(crate) fn restored(self, executable: &str, place: impl Fn(&str) -> String) -> Self {
        let start = with_project_flags(executable, &self.project_flags);
        let typed = self.program.as_ref().filter(|_| !self.program_from_project);
        let command = typed.map(|program| with_external(&start, program));
        Self { command: command.unwrap_or(start), ..self }.with_files(place)
    }

    fn with_files(mut self, place: impl Fn(&str) -> String) -> Self {
        for file in self.results.iter_mut().filter_map(|one| one.file.as_mut()) {
            *file = place(&Path::new(file).file_name().unwrap_or_default().to_string_lossy());
        }
        self
    }

    /// The reason why these cannot be shards of one command, if there is one.
    pub(crate) fn conflict(&self, other: &Self) -> Option<String> {
        if self.tested() != other.tested() {
            return Some("the systems differ".to_owned());
        }
        let tests = |one: &Self| (one.only, one.total, one.checksum);
        (tests(self) != tests(other)).then(|| "the regression tests differ".to_owned())
    }

    /// Adds the results of another shard.
    pub(crate) fn merged(all: Option<Self>, other: Option<Self>) -> Option<Self> {
        all.into_iter().chain(other).reduce(|mut all, other| {
            all.results.extend(other.results);
            all.results.sort_by(|a, b| a.name.cmp(&b.name));
            all
        })
    }

    fn with_status(&self, status: RegressionStatus) -> impl Iterator<Item = &Regression> {
        self.results.iter().filter(move |one| one.status == status)
    }

    pub(super) fn counts(&self) -> RegressionCounts {
        let count = |status| self.with_status(status).count() as u64;
        RegressionCounts {
            passed: count(RegressionStatus::Passed),
            failed: count(RegressionStatus::Failed) + count(RegressionStatus::Nondeterministic),
            skipped: count(RegressionStatus::Skipped),
            cannot_run: count(RegressionStatus::CannotRun),
            inconclusive: count(RegressionStatus::Inconclusive),
        }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = Kind> {
        self.results.iter().filter_map(|one| one.problem(&self.command))
    }

    /// Why these results are not enough for a pass. `is_whole` is false for a shard.
    pub(super) fn shortfall(&self, is_whole: bool) -> Option<(Status, String)> {
        if self.only && self.total == 0 {
            return Some((Status::NothingRan, "no regression tests are saved".to_owned()));
        }
        let missing = self.total.saturating_sub(self.results.len()) as u64;
        (is_whole && missing > 0)
            .then(|| (Status::Incomplete, format!("{} did not run", counted(missing, "regression"))))
    }

    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let note = |one: &Regression| format!("{}: {}", one.title(), one.evidence);
        let skipped =
            self.with_status(RegressionStatus::Skipped).map(move |one| format!("skipped {}", note(one)));
        skipped.chain(self.with_status(RegressionStatus::Inconclusive).map(note))
    }

    /// One line for each test that passed.
    pub(super) fn passes(&self, verbose: bool) -> Page {
        let mut page = Page::new();
        for one in self.with_status(RegressionStatus::Passed) {
            let evidence = if verbose { one.evidence.clone() } else { counted(one.runs, "run") };
            page.add(Style::Good, "PASS").plain(format!(" {}: {evidence}", one.title())).end_line();
        }
        page
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = (Severity, Page)> {
        self.results.iter().filter_map(|one| {
            let Kind { title, facts, replay: command, .. } = one.problem(&self.command)?;
            let mut page = fail_line(&title, "");
            facts.iter().flat_map(|fact| fact.lines()).for_each(|line| _ = page.append(detail(line)));
            command.iter().for_each(|command| _ = page.append(replay(command)));
            Some((one.violated().map_or(Severity::Expectation, Severity::of), page))
        })
    }
}
