//! The results of checking scenario files, as text and as JSON.

use crate::encoding::tagged::{TaggedLine, document as json, json_line};
use crate::text::format::{first_sentence, pad_to_width, pluralize};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::Serialize;
use unicode_width::UnicodeWidthStr;
use whitewater_scenario::scenario::{Scenario, Seeds};

#[doc(hidden)]
pub use crate::compat::check::*;

/// An error or a warning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileDiagnostic {
    /// `error` or `warning`.
    pub severity: &'static str,
    /// Where the text comes from: a file, or `--set`.
    pub file: String,
    /// The position as (line, column), 1-based and in characters. `None` if the diagnostic is about the
    /// whole file.
    pub place: Option<(usize, usize)>,
    /// What is wrong, and what was expected.
    pub message: String,
    /// A suggestion for a fix.
    pub help: Option<String>,
}

/// The result of checking one scenario file.
#[derive(Clone, Debug, Serialize)]
pub struct CheckedFile {
    file: String,
    /// `None` if the file is not a valid scenario.
    scenario: Option<ScenarioInfo>,
    remarks: Vec<FileDiagnostic>,
}

/// The name, description and seed of a valid scenario.
#[derive(Clone, Debug, Serialize)]
struct ScenarioInfo {
    name: String,
    /// The display name.
    #[serde(skip)]
    shown: String,
    about: String,
    /// The seed in the file, as a string.
    seed: Option<String>,
    /// Whether the scenario only runs with that seed.
    fixed: bool,
}

impl CheckedFile {
    /// Creates the result for a valid scenario with its warnings. `display_name` is its display name.
    #[must_use]
    pub fn valid(file: &str, display_name: &str, scenario: &Scenario, warnings: Vec<FileDiagnostic>) -> Self {
        let (seed, fixed) = match scenario.seeds() {
            Seeds::Fixed(seed) => (Some(seed), true),
            Seeds::Free(seed) => (seed, false),
        };
        let [name, about, display_name] =
            [scenario.name(), scenario.about(), display_name].map(str::to_owned);
        let info =
            ScenarioInfo { name, shown: display_name, about, seed: seed.map(|seed| seed.to_string()), fixed };
        Self { file: file.to_owned(), scenario: Some(info), remarks: warnings }
    }

    /// Creates the result for a file that is not a valid scenario.
    #[must_use]
    pub fn invalid(file: &str, errors: Vec<FileDiagnostic>) -> Self {
        Self { file: file.to_owned(), scenario: None, remarks: errors }
    }

    /// Returns true if the file is a valid scenario.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.scenario.is_some()
    }

    /// The result for this file as a line of JSON.
    #[must_use]
    pub fn json_line(&self) -> String {
        json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "file", rest: self })
    }
}

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/check";

/// The version of this format.
const VERSION: u32 = 1;

/// The totals and the exit code, which end the JSON output.
#[derive(Serialize)]
struct SummaryJson {
    summary: FileCounts,
    exit: u8,
}

#[derive(Serialize)]
struct FileCounts {
    files: usize,
    ok: usize,
    wrong: usize,
    warnings: usize,
}

impl FileCounts {
    fn from_files(files: &[CheckedFile]) -> Self {
        let ok = files.iter().filter(|file| file.is_valid()).count();
        let warnings = files.iter().filter(|file| file.is_valid()).map(|file| file.remarks.len()).sum();
        Self { files: files.len(), ok, wrong: files.len() - ok, warnings }
    }
}

/// One line for each valid scenario: its name and description. Errors are printed elsewhere.
#[must_use]
pub fn lines(files: &[CheckedFile]) -> StyledText {
    let scenarios: Vec<&ScenarioInfo> = files.iter().filter_map(|file| file.scenario.as_ref()).collect();
    let name_width = scenarios.iter().map(|info| info.shown.width()).max().unwrap_or(0);
    let seeds_width = scenarios.iter().map(|info| info.seeds_label().width()).max().unwrap_or(0);
    let mut text = StyledText::new();
    for info in scenarios {
        text.plain("  ")
            .add(Style::Good, "ok  ")
            .plain(format!(" {}  ", pad_to_width(&info.shown, name_width)));
        text.add(Style::Dim, format!("{:<seeds_width$}", info.seeds_label()));
        let description = format!("  {}", first_sentence(&info.about));
        text.add_with_wrap(Style::Plain, Wrap::Spare, description).end_line();
    }
    text
}

impl ScenarioInfo {
    fn seeds_label(&self) -> String {
        match (&self.seed, self.fixed) {
            (Some(seed), true) => format!("seed {seed} only"),
            (Some(seed), false) => format!("seed {seed}"),
            (None, _) => "any seed".to_owned(),
        }
    }
}

/// Formats the final line with the counts of valid files, invalid files and warnings.
#[must_use]
pub fn summary_line(files: &[CheckedFile]) -> StyledText {
    let FileCounts { files, ok, wrong: invalid, warnings } = FileCounts::from_files(files);
    let mut text = StyledText::new();
    text.add(Style::Strong, format!("  {}, {ok} ok", pluralize(files as u64, "file")));
    if invalid > 0 {
        text.plain(", ").add(Style::Bad, format!("{invalid} invalid"));
    }
    if warnings > 0 {
        text.plain(", ").add(Style::Notice, pluralize(warnings as u64, "warning"));
    }
    text.end_line();
    text
}

/// All results as one JSON document.
#[must_use]
pub fn document(files: &[CheckedFile], exit: u8) -> String {
    #[derive(Serialize)]
    struct Document<'a> {
        format: &'static str,
        version: u32,
        files: &'a [CheckedFile],
        #[serde(flatten)]
        end: SummaryJson,
    }
    let summary = SummaryJson { summary: FileCounts::from_files(files), exit };
    let document = Document { format: FORMAT, version: VERSION, files, end: summary };
    json(&document)
}

/// The last line of JSON, with the totals.
#[must_use]
pub fn json_summary_line(files: &[CheckedFile], exit: u8) -> String {
    let summary = SummaryJson { summary: FileCounts::from_files(files), exit };
    json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "summary", rest: summary })
}
