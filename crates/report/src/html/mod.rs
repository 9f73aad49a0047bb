//! HTML pages for a run and for a campaign. Each page is a single file that needs no network.
//!
//! | part | file |
//! |---|---|
//! | the data of a run | `run` |
//! | recording it | [`recorded`] |
//! | the entry and the client operations that its violation is about | `contested` |
//! | its numbers, in compact columns | `columns` |
//! | a campaign | [`campaign`] |
//! | filling in the template | `fill` |
//! | style and scripts | `page/run.html`, `page/run.css`, `page/run/*.js`; `page/campaign.*` |
//!
//! Text from a scenario or a system is only inserted as compressed data or with its markup escaped.

pub mod campaign;
mod columns;
mod contested;
mod fill;
pub mod recorded;
mod records;
mod run;

use crate::html::fill::{fill, packed};
use crate::sections::headline::heading;
use crate::sections::shrunk::{needed, needs};
use crate::subject::Subject;
use crate::text::format::{escaped, grouped};
use crate::timeline::text::{HEADINGS, line_at, shown};
use whitewater_campaign::film::Film;
use whitewater_campaign::why::Story;
use whitewater_sim::verdict::Verdict;

/// The largest number of trace lines that the page contains as text.
const MOST_LINES: usize = 1000;

const STYLE: &str = concat!(include_str!("../../page/base.css"), include_str!("../../page/run.css"));

const SCRIPT: &str = concat!(
    include_str!("../../page/run/data.js"),
    include_str!("../../page/run/words.js"),
    include_str!("../../page/run/model.js"),
    include_str!("../../page/run/axis.js"),
    include_str!("../../page/run/draw.js"),
    include_str!("../../page/run/spacing.js"),
    include_str!("../../page/run/features.js"),
    include_str!("../../page/run/clients.js"),
    include_str!("../../page/run/labels.js"),
    include_str!("../../page/run/panels.js"),
    include_str!("../../page/run/main.js"),
);

/// A run with everything that its page shows.
#[derive(Clone, Copy, Debug)]
pub struct Shown<'a> {
    /// The scenario or capsule.
    pub subject: &'a Subject,
    /// The verdict on the run.
    pub verdict: &'a Verdict,
    /// The recording of the run.
    pub film: &'a Film,
    /// The explanation, if the run failed.
    pub story: &'a Story,
    /// The positions in the timeline of the faults without which the run would not fail. Empty if this was not tested.
    pub needs: &'a [usize],
}

/// The HTML page of a run.
#[must_use]
pub fn run_page(run: &Shown<'_>) -> String {
    let [title, text, data] = parts(run);
    page_with([&title, &text, &data])
}

/// The placeholders for the parts of a page that depend on the run.
const PLACEHOLDERS: [&str; 3] = ["@@TITLE@@", "@@TEXT@@", "@@DATA@@"];

/// The title, the text version and the data, ready to be inserted.
fn parts(run: &Shown<'_>) -> [String; 3] {
    let title = format!("{}, seed {}", run.subject.name, run.verdict.seed);
    let (head, columns) = run::told(run);
    [escaped(&title), escaped(&in_words(run)), packed(&[head.as_bytes(), b"\n", &columns])]
}

fn page_with(parts: [&str; 3]) -> String {
    let [title, text, data] = std::array::from_fn(|part| (PLACEHOLDERS[part], parts[part]));
    let texts = [title, ("@@STYLE@@", STYLE), text, data, ("@@SCRIPT@@", SCRIPT)];
    fill(include_str!("../../page/run.html"), &texts)
}

/// The run as text, for readers who cannot see the picture: the explanation, and the end of the short trace.
fn in_words(run: &Shown<'_>) -> String {
    let mut text = String::new();
    for finding in run.verdict.found() {
        text += &format!("{} at step {}\n", heading(finding.property), finding.at.step);
        finding.facts.iter().for_each(|fact| text += &format!("    {}, step {}\n", fact.text, fact.at.step));
    }
    for line in &run.story.lines {
        let breaks = if line.broken && !line.section.is_empty() { "breaks " } else { "" };
        text += &format!("  step {:>6}  {}  {breaks}{}\n", line.at.step, line.text, line.section);
    }
    if let Some(finding) = run.verdict.found().next() {
        let needs = needs(&run.subject.scenario.plan(run.verdict.seed), run.needs);
        text += &needed(&needs, finding.property).to_string();
    }
    let timeline = run.subject.timeline(run.verdict.seed);
    let records = run.film.tape().records();
    let places: Vec<usize> = shown(records).collect();
    let skipped = places.len().saturating_sub(MOST_LINES);
    if skipped > 0 {
        text += &format!(
            "{} earlier lines omitted; reproduce the run with `{}`\n",
            grouped(skipped as u64),
            run.subject.again(run.verdict.seed)
        );
    }
    text += &format!("{HEADINGS}\n");
    for place in &places[skipped..] {
        text += &line_at(records, *place, &timeline);
        text.push('\n');
    }
    text
}
