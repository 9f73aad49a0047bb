//! Shows the explanation of a failing run, as text and as JSON.

use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::encoding::tagged::{TaggedDocument, TaggedLine, document, json_line};
use crate::sections::headline::{
    UNMET_HEADING, fact_lines, fail_line, heading, replay_line, system_line, unmet_lines,
};
use crate::sections::shrunk::{origin_of, required_faults_text};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::{Deserialize, Serialize};
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::explanation::*;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/why";

/// The version of this format.
const VERSION: u32 = 1;

/// The default width of the table, used unless the terminal has a different width.
const WIDTH: usize = 80;

/// A run and its explanation.
#[derive(Clone, Copy, Debug)]
pub struct ExplainedRun<'a> {
    /// The scenario or capsule.
    pub subject: &'a Subject,
    /// The verdict on the run.
    pub verdict: &'a Verdict,
    /// The explanation.
    pub story: &'a Explanation,
}

#[derive(Serialize)]
struct WhyJson {
    name: String,
    file: String,
    system: String,
    bug: Option<String>,
    seed: DecimalString,
    digest: Digest,
    property: Option<&'static str>,
    facts: Vec<String>,
    why: Vec<LineJson>,
    needs: Option<Vec<String>>,
    replay: String,
    exit: u8,
}

/// A line of an explanation, in JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LineJson {
    text: String,
    section: Option<String>,
    broken: bool,
    node: String,
    step: u32,
    time_ns: u64,
}

impl ExplainedRun<'_> {
    /// Formats the result and the explanation, followed by the command that reproduces the run.
    #[must_use]
    pub fn render(&self) -> StyledText {
        let mut output = system_line(self.subject);
        let origin = origin_of(&self.subject.scenario, self.verdict.seed, self.story);
        output.append(explanation_with_origin(self.verdict, self.story, origin));
        if is_passed(self.verdict) {
            return output;
        }
        output.append(replay_line(&self.subject.reproduce_command(self.verdict.seed)));
        output
    }

    /// The explanation as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, exit: u8) -> String {
        document(&TaggedDocument { format: FORMAT, version: VERSION, rest: self.json_document(exit) })
    }

    /// The explanation as one line of JSON.
    #[must_use]
    pub fn line(&self, exit: u8) -> String {
        json_line(&TaggedLine {
            format: FORMAT,
            version: VERSION,
            line: "why",
            rest: self.json_document(exit),
        })
    }

    fn json_document(&self, exit: u8) -> WhyJson {
        let violation = violation_to_explain(self.verdict);
        let facts =
            violation.into_iter().flat_map(|violation| violation.facts.iter().map(|fact| fact.text.clone()));
        WhyJson {
            name: self.subject.name.clone(),
            file: self.subject.file.clone(),
            system: self.verdict.system.clone(),
            bug: self.verdict.bug.clone(),
            seed: DecimalString(self.verdict.seed),
            digest: Digest(self.verdict.digest),
            property: violation.map(|violation| violation.property.name()),
            facts: facts.collect(),
            why: lines_json(self.story),
            needs: self.story.needs.clone(),
            replay: self.subject.reproduce_command(self.verdict.seed),
            exit,
        }
    }
}

/// Formats the result of a run and its explanation, without the reproduction command.
pub(crate) fn explanation_text(verdict: &Verdict, explanation: &Explanation) -> StyledText {
    explanation_with_origin(verdict, explanation, StyledText::new())
}

/// Like [`explanation_text`], with the line `origin` above the table.
fn explanation_with_origin(verdict: &Verdict, explanation: &Explanation, origin: StyledText) -> StyledText {
    let mut output = StyledText::new();
    let violation = violation_to_explain(verdict);
    if is_passed(verdict) {
        let steps = pluralize(verdict.steps, "step");
        output.plain(format!("Seed {} passed: no violation in {steps}", verdict.seed)).end_line();
        return output;
    }
    match violation {
        Some(violation) => {
            output
                .append(fail_line(&heading(violation.property), ""))
                .append(fact_lines(violation, explanation));
        }
        None => _ = output.append(unmet_section(verdict)),
    }
    output.append(origin).append(explanation_table(explanation));
    if explanation.lines.is_empty() {
        output.plain("  no explanation: the trace does not show a cause").end_line();
    }
    violation
        .iter()
        .for_each(|violation| _ = output.append(required_faults(explanation, violation.property)));
    output
}

/// Lists the faults that are required for the violation. Empty if this was not tested.
pub(crate) fn required_faults(explanation: &Explanation, property: Property) -> StyledText {
    required_faults_text(explanation.needs.as_deref().unwrap_or_default(), property)
}

/// Returns the violation to explain. A stall counts as one only if the scenario expects it; otherwise
/// it is reported as an unmet expectation.
fn violation_to_explain(verdict: &Verdict) -> Option<&Finding> {
    let expected = || verdict.stalled.as_ref().filter(|_| verdict.unmet().next().is_none());
    verdict.violations().next().or_else(expected)
}

/// Returns true if there is nothing to explain.
fn is_passed(verdict: &Verdict) -> bool {
    violation_to_explain(verdict).is_none() && verdict.unmet().next().is_none()
}

/// The expectations that were not met, one on each line.
fn unmet_section(verdict: &Verdict) -> StyledText {
    let title = verdict.stalled.as_ref().map_or(UNMET_HEADING.to_owned(), |stall| heading(stall.property));
    let mut output = fail_line(&title, "");
    output.append(unmet_lines(verdict));
    output
}

/// The explanation as a table, indented by 2. Empty if it has no lines.
pub(crate) fn explanation_table(explanation: &Explanation) -> StyledText {
    let mut output = StyledText::new();
    let Some(last) = explanation.lines.last() else { return output };
    let step_width =
        explanation.lines.iter().map(|line| format_number(line.at.step).len()).fold("step".len(), usize::max);
    let time_width = format_time(last.at.time, last.at.time).len().max("time".len());
    let format_columns = |step: &str, time: &str, node: &str| {
        format!("  {step:>step_width$}  {time:>time_width$}  {node:<4}  ")
    };
    let heading = format_columns("step", "time", "node");
    output.add(Style::Dim, format!("{heading}event")).end_line();
    let mut latest = 1;
    for line in &explanation.lines {
        // A fault is not a step. It carries the number of its node's last step, which may be much older.
        let step =
            if line.at.step >= latest || line.broken { format_number(line.at.step) } else { "-".to_owned() };
        latest = latest.max(line.at.step);
        let name = line.at.node.to_string();
        let rest = line
            .text
            .strip_prefix(&name)
            .and_then(|rest| rest.strip_prefix(' ').or(rest.strip_prefix("'s ")));
        let (node, text) = rest.map_or(("-", line.text.as_str()), |rest| (&name, rest));
        output.add(Style::Dim, format_columns(&step, &format_time(line.at.time, last.at.time), node));
        output.append(event_column(line, text, heading.len())).end_line();
    }
    output
}

/// Formats the event column of a row, word-wrapped with a hanging indent of `indent`.
fn event_column(line: &Line, text: &str, indent: usize) -> StyledText {
    let mut output = StyledText::new();
    let mut column = indent;
    let mut push_word = |gap: &str, style, flow, word: &str| {
        let width = word.chars().count();
        if column > indent && column + gap.len() + width > WIDTH {
            output.add_with_wrap(Style::Plain, Wrap::Soft, format!("\n{:indent$}", ""));
            column = indent;
        }
        let gap = if column > indent { gap } else { "" };
        output.plain(gap).add_with_wrap(style, flow, word);
        column += gap.len() + width;
    };
    let style = if line.broken { Style::Strong } else { Style::Plain };
    split_words(&printable(text)).for_each(|word| push_word(" ", style, Wrap::Words, word));
    if line.broken && !line.section.is_empty() {
        push_word("  ", Style::Bad, Wrap::Whole, &format!("breaks {}", line.section));
    }
    output
}

/// Splits text at spaces, but keeps a short parenthesis such as `(term 2)` together.
fn split_words(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let close = text.find(')').filter(|close| text.starts_with('(') && *close < WIDTH / 3).unwrap_or(0);
        let (word, rest) = text.split_at(text[close..].find(' ').map_or(text.len(), |space| close + space));
        text = rest.trim_start();
        (!word.is_empty() || !text.is_empty()).then_some(word)
    })
}

/// A time in milliseconds, or in seconds if the `last` time in the table is a second or more.
fn format_time(nanos: u64, last: u64) -> String {
    let millis = nanos / 1_000_000;
    match last < 1_000_000_000 {
        true => format!("{millis}ms"),
        false => format!("{}.{:03}s", millis / 1_000, millis % 1_000),
    }
}

/// The lines of an explanation, for JSON.
pub(crate) fn lines_json(explanation: &Explanation) -> Vec<LineJson> {
    let line = |line: &Line| LineJson {
        text: line.text.clone(),
        section: Some(line.section.to_string()).filter(|section| !section.is_empty()),
        broken: line.broken,
        node: line.at.node.to_string(),
        step: line.at.step,
        time_ns: line.at.time,
    };
    explanation.lines.iter().map(line).collect()
}

/// Reads a line of an explanation from JSON. Returns `None` if its node is not valid.
pub(crate) fn line_from_json(json: LineJson) -> Option<Line> {
    let number: u8 = json.node.strip_prefix('n')?.parse().ok()?;
    let at = At { time: json.time_ns, step: json.step, node: NodeId(number.checked_sub(1)?) };
    let section = json.section.unwrap_or_default().into();
    Some(Line { at, text: json.text, section, broken: json.broken })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explanation_table_extracts_node_and_wraps_event_text() {
        let line = |step, millis: u64, text: &str, breaks_rule| Line {
            at: At { time: millis * 1_000_000, step, node: NodeId(0) },
            text: text.to_owned(),
            section: "§5.4.2".into(),
            broken: breaks_rule,
        };
        let rows = vec![
            line(9, 28, "a partition isolates n2", false),
            line(4, 30, "n1's disk is wiped", false),
            line(1200, 1500, "n1 commits entry 2 (term 2) in term 4 by counting replicas (n1, n2)", true),
        ];
        let table = explanation_table(&Explanation { lines: rows, needs: None }).to_string();
        let expected = [
            "   step    time  node  event",
            "      9  0.028s  -     a partition isolates n2",
            "      -  0.030s  n1    disk is wiped",
            "  1,200  1.500s  n1    commits entry 2 (term 2) in term 4 by counting replicas",
            "                       (n1, n2)  breaks §5.4.2",
        ];
        assert_eq!(table.lines().collect::<Vec<_>>(), expected);
        assert!(explanation_table(&Explanation::default()).is_empty());
    }
}
