//! HTML pages for a run and for a campaign. Each page is a single file that needs no network.
//!
//! | part | file |
//! |---|---|
//! | the data of a run | `run` |
//! | recording a run | [`recorded`] |
//! | the log entry and client operations involved in a violation | `highlights` |
//! | outages and faults | `periods` |
//! | lags and queues | `plots` |
//! | compact encoding of numeric columns | `columns` |
//! | a campaign | [`campaign`] |
//! | filling in the template | `template` |
//! | style and scripts | `page/run.html`, `page/run.css`, `page/run/*.js`; `page/campaign.*` |
//!
//! Text from a scenario or from the system under test enters a page only as compressed data or with
//! HTML escaping, so it cannot inject markup.

pub mod campaign;
mod columns;
mod highlights;
mod periods;
mod plots;
pub mod recorded;
mod records;
mod run;
pub(crate) mod template;

use crate::html::template::fill_template;
use crate::sections::headline::violation_heading;
use crate::sections::shrunk::{describe_faults, required_faults_text};
use crate::subject::Subject;
use crate::text::format::{escape_xml, format_number};
use crate::timeline::trace::{
    RecordDescriber, TRACE_COLUMN_HEADINGS, format_trace_line, short_trace_indexes,
};
use std::collections::VecDeque;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::why::Explanation;
use whitewater_check::property::Property;
use whitewater_sim::verdict::Verdict;

/// The maximum number of trace lines in the plain-text view of a run page.
const MAX_TRACE_LINES: usize = 1000;

const STYLESHEET: &str = concat!(include_str!("../../page/base.css"), include_str!("../../page/run.css"));

const PAGE_SCRIPT: &str = concat!(
    include_str!("../../page/run/data.js"),
    include_str!("../../page/run/words.js"),
    include_str!("../../page/run/model.js"),
    include_str!("../../page/run/ticks.js"),
    include_str!("../../page/run/axis.js"),
    include_str!("../../page/run/draw.js"),
    include_str!("../../page/run/spacing.js"),
    include_str!("../../page/run/features.js"),
    include_str!("../../page/run/arrows.js"),
    include_str!("../../page/run/clients.js"),
    include_str!("../../page/run/legend.js"),
    include_str!("../../page/run/plots.js"),
    include_str!("../../page/run/overview.js"),
    include_str!("../../page/run/labels.js"),
    include_str!("../../page/run/panels.js"),
    include_str!("../../page/run/main.js"),
);

/// A recorded run with everything needed to render its page or diagrams.
#[derive(Clone, Copy, Debug)]
pub struct RunView<'a> {
    /// The scenario or capsule (saved failing run) that was run.
    pub subject: &'a Subject,
    /// The result of the run: violations, expectation results and statistics.
    pub verdict: &'a Verdict,
    /// The run's trace records, with the state of each node over time.
    pub recording: &'a Recording,
    /// The explanation of the failure. Has no lines if there is no failure to explain.
    pub explanation: &'a Explanation,
    /// The faults without which the run does not fail, as indexes into the scenario's timeline. Empty if
    /// the required faults were not determined.
    pub needs: &'a [usize],
}

/// The HTML page of a run.
#[must_use]
pub fn run_page(run: &RunView<'_>) -> String {
    let [title, plain_text, encoded_data] = page_parts(run);
    render_page([&title, &plain_text, &encoded_data])
}

/// The placeholders for the parts of a page that depend on the run.
const RUN_PLACEHOLDERS: [&str; 3] = ["@@TITLE@@", "@@TEXT@@", "@@DATA@@"];

/// Returns the values for the placeholders of a run page: the escaped title, the escaped plain-text
/// view and the compressed run data.
fn page_parts(run: &RunView<'_>) -> [String; 3] {
    let title = format!("{}, {}", run.subject.name, seed_label(run));
    [escape_xml(&title), escape_xml(&plain_text_view(run)), run::encode_run(run)]
}

/// Names the seed as the terminal does. A shrunk run has a seed of its own, which the user never asked for.
fn seed_label(run: &RunView<'_>) -> String {
    match run.subject.scenario.recorded_failure().and_then(|failure| failure.shrunk_from.as_ref()) {
        Some(original) => format!("shrunk from seed {}", original.seed),
        None => format!("seed {}", run.verdict.seed),
    }
}

/// Returns the property for whose failure the required faults were determined.
fn failed_property(run: &RunView<'_>) -> Option<Property> {
    let recorded = run.subject.scenario.recorded_failure().map(|failure| failure.property);
    recorded.or_else(|| run.verdict.failures().next().map(|failure| failure.property))
}

fn render_page(parts: [&str; 3]) -> String {
    let [title_replacement, text_replacement, data_replacement] =
        std::array::from_fn(|part_index| (RUN_PLACEHOLDERS[part_index], parts[part_index]));
    let replacements = [
        title_replacement,
        ("@@STYLE@@", STYLESHEET),
        text_replacement,
        data_replacement,
        ("@@SCRIPT@@", PAGE_SCRIPT),
    ];
    fill_template(include_str!("../../page/run.html"), &replacements)
}

/// Formats the plain-text alternative to the diagram: the violations, the failure explanation and the
/// last lines of the trace.
fn plain_text_view(run: &RunView<'_>) -> String {
    let mut text = String::new();
    for violation in run.verdict.violations() {
        text += &format!("{} at step {}\n", violation_heading(violation), violation.at.step);
        violation
            .facts
            .iter()
            .for_each(|detail| text += &format!("    {}, step {}\n", detail.text, detail.at.step));
    }
    for line in &run.explanation.lines {
        let violation_prefix = if line.broken && !line.section.is_empty() { "breaks " } else { "" };
        text += &format!("  step {:>6}  {}  {violation_prefix}{}\n", line.at.step, line.text, line.section);
    }
    if let Some(property) = failed_property(run) {
        let required_faults = describe_faults(&run.subject.scenario.plan(run.verdict.seed), run.needs);
        text += &required_faults_text(&required_faults, property).to_string();
    }
    let timeline = run.subject.timeline(run.verdict.seed);
    let records = run.recording.trace().records();
    let (mut last_indexes, mut omitted_count) = (VecDeque::new(), 0_u64);
    for record_index in short_trace_indexes(records) {
        if last_indexes.len() == MAX_TRACE_LINES {
            last_indexes.pop_front();
            omitted_count += 1;
        }
        last_indexes.push_back(record_index);
    }
    if omitted_count > 0 {
        text += &format!(
            "{} earlier lines omitted; reproduce the run with `{}`\n",
            format_number(omitted_count),
            run.subject.reproduce_command(run.verdict.seed)
        );
    }
    text += &format!("{TRACE_COLUMN_HEADINGS}\n");
    let mut describer = RecordDescriber::new(records, &timeline);
    for record_index in last_indexes {
        text += &format_trace_line(&records[record_index], &describer.describe(record_index));
        text.push('\n');
    }
    text
}
