//! The results of checking scenario files, as text and as JSON.

use crate::encoding::tagged::{TaggedLine, json_document as json, json_line};
use crate::text::format::{first_sentence, pad_to_width, pluralize};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::Serialize;
use unicode_width::UnicodeWidthStr;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// An error or a warning about a scenario file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileDiagnostic {
    /// `error` or `warning`.
    pub severity: &'static str,
    /// The source of the offending text: a file path, or `--set` for a command-line override.
    pub file: String,
    /// The position as (line, column), 1-based and in characters. `None` if the diagnostic is about the
    /// whole file.
    pub place: Option<(usize, usize)>,
    /// The error or warning message.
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
    /// The diagnostics: warnings for a valid file, errors for an invalid file.
    remarks: Vec<FileDiagnostic>,
}

/// The name, description and seed of a valid scenario.
#[derive(Clone, Debug, Serialize)]
struct ScenarioInfo {
    name: String,
    /// The name under which the text output lists the scenario.
    #[serde(skip)]
    shown: String,
    /// The description of the scenario.
    about: String,
    /// The random seed that the scenario file specifies, in decimal.
    seed: Option<String>,
    /// Whether the scenario always runs with `seed` and ignores requested seeds.
    fixed: bool,
}

impl CheckedFile {
    /// Creates the check result for a file that contains a valid scenario. `display_name` is the name
    /// under which the text output lists the scenario.
    #[must_use]
    pub fn valid(file: &str, display_name: &str, scenario: &Scenario, warnings: Vec<FileDiagnostic>) -> Self {
        let (seed, has_fixed_seed) = match scenario.seeds() {
            Seeds::Fixed(seed) => (Some(seed), true),
            Seeds::Free(seed) => (seed, false),
        };
        let [name, description, display_name] =
            [scenario.name(), scenario.about(), display_name].map(str::to_owned);
        let scenario_info = ScenarioInfo {
            name,
            shown: display_name,
            about: description,
            seed: seed.map(|seed| seed.to_string()),
            fixed: has_fixed_seed,
        };
        Self { file: file.to_owned(), scenario: Some(scenario_info), remarks: warnings }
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
        json_line(&TaggedLine { format: FORMAT_NAME, version: FORMAT_VERSION, line: "file", rest: self })
    }
}

/// The value of the `format` field in the JSON output of `whitewater check`.
const FORMAT_NAME: &str = "whitewater/check";

/// The value of the `version` field in the JSON output of `whitewater check`.
const FORMAT_VERSION: u32 = 1;

/// The file counts and the process exit code, which come last in the JSON output.
#[derive(Serialize)]
struct CheckSummaryJson {
    summary: FileCounts,
    exit: u8,
}

#[derive(Serialize)]
struct FileCounts {
    files: usize,
    ok: usize,
    /// The number of invalid files.
    wrong: usize,
    warnings: usize,
}

impl FileCounts {
    fn from_files(files: &[CheckedFile]) -> Self {
        let valid_count = files.iter().filter(|file| file.is_valid()).count();
        let warnings = files.iter().filter(|file| file.is_valid()).map(|file| file.remarks.len()).sum();
        Self { files: files.len(), ok: valid_count, wrong: files.len() - valid_count, warnings }
    }
}

/// Formats one line per valid scenario, with the scenario's name, seed and description. Invalid
/// files are skipped; the caller prints their errors.
#[must_use]
pub fn lines(files: &[CheckedFile]) -> StyledText {
    let scenarios: Vec<&ScenarioInfo> = files.iter().filter_map(|file| file.scenario.as_ref()).collect();
    let name_width = scenarios.iter().map(|scenario_info| scenario_info.shown.width()).max().unwrap_or(0);
    let seeds_width =
        scenarios.iter().map(|scenario_info| scenario_info.seeds_label().width()).max().unwrap_or(0);
    let mut text = StyledText::new();
    for scenario_info in scenarios {
        text.plain("  ")
            .add(Style::Good, "ok  ")
            .plain(format!(" {}  ", pad_to_width(&scenario_info.shown, name_width)));
        text.add(Style::Dim, format!("{:<seeds_width$}", scenario_info.seeds_label()));
        let description = format!("  {}", first_sentence(&scenario_info.about));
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
    let FileCounts { files, ok, wrong: invalid_count, warnings } = FileCounts::from_files(files);
    let mut text = StyledText::new();
    text.add(Style::Strong, format!("  {}, {ok} ok", pluralize(files as u64, "file")));
    if invalid_count > 0 {
        text.plain(", ").add(Style::Bad, format!("{invalid_count} invalid"));
    }
    if warnings > 0 {
        text.plain(", ").add(Style::Notice, pluralize(warnings as u64, "warning"));
    }
    text.end_line();
    text
}

/// Formats the results for all checked files as one JSON document.
#[must_use]
pub fn document(files: &[CheckedFile], exit_code: u8) -> String {
    #[derive(Serialize)]
    struct CheckDocumentJson<'a> {
        format: &'static str,
        version: u32,
        files: &'a [CheckedFile],
        #[serde(flatten)]
        end: CheckSummaryJson,
    }
    let summary = CheckSummaryJson { summary: FileCounts::from_files(files), exit: exit_code };
    let document = CheckDocumentJson { format: FORMAT_NAME, version: FORMAT_VERSION, files, end: summary };
    json(&document)
}

/// Formats the last line of the JSON Lines output, which holds the file counts and the exit code.
#[must_use]
pub fn json_summary_line(files: &[CheckedFile], exit_code: u8) -> String {
    let summary = CheckSummaryJson { summary: FileCounts::from_files(files), exit: exit_code };
    json_line(&TaggedLine { format: FORMAT_NAME, version: FORMAT_VERSION, line: "summary", rest: summary })
}
