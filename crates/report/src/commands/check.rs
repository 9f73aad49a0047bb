//! The results of checking scenario files, as text and as JSON.

use crate::encoding::tagged::{Tagged, document as json, json_line};
use crate::text::format::{counted, first_sentence, padded};
use crate::text::styled::{Flow, Page, Style};
use serde::Serialize;
use unicode_width::UnicodeWidthStr;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// An error or a warning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Remark {
    /// `error` or `warning`.
    pub severity: &'static str,
    /// Where the text comes from: a file, or `--set`.
    pub file: String,
    /// The line and the column, counted from 1 in characters. `None` if the remark is about the whole file.
    pub place: Option<(usize, usize)>,
    /// What is wrong, and what was expected.
    pub message: String,
    /// A suggestion for a fix.
    pub help: Option<String>,
}

/// A file that was checked.
#[derive(Clone, Debug, Serialize)]
pub struct Checked {
    file: String,
    /// `None` if the file is not a valid scenario.
    scenario: Option<About>,
    remarks: Vec<Remark>,
}

/// A description of a scenario.
#[derive(Clone, Debug, Serialize)]
struct About {
    name: String,
    /// The name to show to people.
    #[serde(skip)]
    shown: String,
    about: String,
    /// The seed in the file, as a string.
    seed: Option<String>,
    /// Whether the scenario only runs with that seed.
    fixed: bool,
}

impl Checked {
    /// A valid scenario with its warnings. `shown` is its name for people.
    #[must_use]
    pub fn good(file: &str, shown: &str, scenario: &Scenario, warnings: Vec<Remark>) -> Self {
        let (seed, fixed) = match scenario.seeds() {
            Seeds::Fixed(seed) => (Some(seed), true),
            Seeds::Free(seed) => (seed, false),
        };
        let [name, about, shown] = [scenario.name(), scenario.about(), shown].map(str::to_owned);
        let about = About { name, shown, about, seed: seed.map(|seed| seed.to_string()), fixed };
        Self { file: file.to_owned(), scenario: Some(about), remarks: warnings }
    }

    /// A file that is not a valid scenario.
    #[must_use]
    pub fn wrong(file: &str, errors: Vec<Remark>) -> Self {
        Self { file: file.to_owned(), scenario: None, remarks: errors }
    }

    /// Returns true if the file is a valid scenario.
    #[must_use]
    pub fn is_good(&self) -> bool {
        self.scenario.is_some()
    }

    /// The result for this file as a line of JSON.
    #[must_use]
    pub fn json_line(&self) -> String {
        json_line(&Tagged { format: FORMAT, version: VERSION, line: "file", rest: self })
    }
}

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/check";

/// The version of this format.
const VERSION: u32 = 1;

/// The last line of JSON.
#[derive(Serialize)]
struct End {
    summary: Counts,
    exit: u8,
}

#[derive(Serialize)]
struct Counts {
    files: usize,
    ok: usize,
    wrong: usize,
    warnings: usize,
}

impl Counts {
    fn of(files: &[Checked]) -> Self {
        let ok = files.iter().filter(|file| file.is_good()).count();
        let warnings = files.iter().filter(|file| file.is_good()).map(|file| file.remarks.len()).sum();
        Self { files: files.len(), ok, wrong: files.len() - ok, warnings }
    }
}

/// One line for each valid scenario: its name and description. Errors are printed elsewhere.
#[must_use]
pub fn lines(files: &[Checked]) -> Page {
    let about: Vec<&About> = files.iter().filter_map(|file| file.scenario.as_ref()).collect();
    let names = about.iter().map(|about| about.shown.width()).max().unwrap_or(0);
    let seeds = about.iter().map(|about| about.seeds().width()).max().unwrap_or(0);
    let mut page = Page::new();
    for about in about {
        page.plain("  ").add(Style::Good, "ok  ").plain(format!(" {}  ", padded(&about.shown, names)));
        page.add(Style::Dim, format!("{:<seeds$}", about.seeds()));
        let what = format!("  {}", first_sentence(&about.about));
        page.flowing(Style::Plain, Flow::Spare, what).end_line();
    }
    page
}

impl About {
    fn seeds(&self) -> String {
        match (&self.seed, self.fixed) {
            (Some(seed), true) => format!("seed {seed} only"),
            (Some(seed), false) => format!("seed {seed}"),
            (None, _) => "any seed".to_owned(),
        }
    }
}

/// The last line: the totals.
#[must_use]
pub fn last_line(files: &[Checked]) -> Page {
    let Counts { files, ok, wrong, warnings } = Counts::of(files);
    let mut page = Page::new();
    page.add(Style::Strong, format!("  {}, {ok} ok", counted(files as u64, "file")));
    if wrong > 0 {
        page.plain(", ").add(Style::Bad, format!("{wrong} invalid"));
    }
    if warnings > 0 {
        page.plain(", ").add(Style::Notice, counted(warnings as u64, "warning"));
    }
    page.end_line();
    page
}

/// All results as one JSON document.
#[must_use]
pub fn document(files: &[Checked], exit: u8) -> String {
    #[derive(Serialize)]
    struct Document<'a> {
        format: &'static str,
        version: u32,
        files: &'a [Checked],
        #[serde(flatten)]
        end: End,
    }
    let end = End { summary: Counts::of(files), exit };
    let document = Document { format: FORMAT, version: VERSION, files, end };
    json(&document)
}

/// The last line of JSON, with the totals.
#[must_use]
pub fn json_end(files: &[Checked], exit: u8) -> String {
    let rest = End { summary: Counts::of(files), exit };
    json_line(&Tagged { format: FORMAT, version: VERSION, line: "summary", rest })
}
