//! Formats the explanation of a failing run (the events that led to the failure) as text and JSON.

use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::encoding::tagged::{TaggedDocument, TaggedLine, json_document, json_line};
use crate::sections::headline::{
    fail_line, named_violation, replay_line, system_line, unmet_expectation_lines, unmet_run_heading,
    violation_detail_lines, violation_fail_lines,
};
use crate::sections::preset::validation_notes;
use crate::sections::shrunk::{required_faults_text, scenario_seed_caption};
use crate::sections::unchecked::unchecked_in_run;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::{Deserialize, Serialize};
use whitewater_campaign::finding::failure_to_report;
use whitewater_campaign::format_millis;
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_sim::verdict::Outcome;
use whitewater_sim::verdict::Verdict;

/// The value of the `format` field in the JSON output of `whitewater why`.
const JSON_FORMAT_NAME: &str = "whitewater/why";

/// The value of the `version` field in the JSON output of `whitewater why`.
const JSON_FORMAT_VERSION: u32 = 1;

/// The width of the explanation table in columns, unless the terminal has a different width.
const DEFAULT_TABLE_WIDTH: usize = 80;

/// A simulation run together with the explanation of its failure.
#[derive(Clone, Copy, Debug)]
pub struct ExplainedRun<'a> {
    /// The scenario or capsule (saved failing run) that was run.
    pub subject: &'a Subject,
    /// The result of the run, including any violations.
    pub verdict: &'a Verdict,
    /// The explanation: the sequence of events that led to the failure.
    pub explanation: &'a Explanation,
}

#[derive(Serialize)]
struct ExplanationJson {
    name: String,
    file: String,
    system: String,
    bug: Option<String>,
    seed: DecimalString,
    digest: Digest,
    property: Option<&'static str>,
    facts: Vec<String>,
    why: Vec<ExplanationLineJson>,
    needs: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    replay: String,
    exit: u8,
}

/// A line of an explanation, in JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ExplanationLineJson {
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
        let seed_caption = scenario_seed_caption(&self.subject.scenario, self.verdict.seed, self.explanation);
        output.append(explanation_with_caption(
            self.verdict,
            named_violation(self.subject, self.verdict),
            self.explanation,
            seed_caption,
        ));
        let notes = match self.verdict.outcome() {
            Outcome::Held => unchecked_in_run(self.subject, self.verdict),
            // A missed bound is a prediction too.
            Outcome::Unmet => validation_notes(std::slice::from_ref(self.subject)).collect(),
            Outcome::Violated => Vec::new(),
        };
        for note in notes {
            output.add(Style::Notice, "note: ").plain(note).end_line();
        }
        if run_passed(self.verdict) {
            return output;
        }
        output.append(replay_line(&self.subject.reproduce_command(self.verdict.seed)));
        output
    }

    /// The explanation as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, exit_code: u8) -> String {
        json_document(&TaggedDocument {
            format: JSON_FORMAT_NAME,
            version: JSON_FORMAT_VERSION,
            rest: self.json_document(exit_code),
        })
    }

    /// The explanation as one line of JSON.
    #[must_use]
    pub fn line(&self, exit_code: u8) -> String {
        json_line(&TaggedLine {
            format: JSON_FORMAT_NAME,
            version: JSON_FORMAT_VERSION,
            line: "why",
            rest: self.json_document(exit_code),
        })
    }

    fn json_document(&self, exit_code: u8) -> ExplanationJson {
        // A capsule records a stall or an unmet expectation under `progress` too.
        let failure = failure_to_report(self.verdict);
        let violation = failure.as_deref();
        let violation_details = violation
            .into_iter()
            .flat_map(|violation| violation.facts.iter().map(|detail| detail.text.clone()));
        ExplanationJson {
            name: self.subject.name.clone(),
            file: self.subject.file.clone(),
            system: self.verdict.system.clone(),
            bug: self.verdict.bug.clone(),
            seed: DecimalString(self.verdict.seed),
            digest: Digest(self.verdict.digest),
            property: violation.map(|violation| violation.property.name()),
            facts: violation_details.collect(),
            why: explanation_lines_json(self.explanation),
            needs: self.explanation.needs.clone(),
            notes: unchecked_in_run(self.subject, self.verdict),
            replay: self.subject.reproduce_command(self.verdict.seed),
            exit: exit_code,
        }
    }
}

/// Formats the result of a run and its explanation, without the reproduction command.
pub(crate) fn explanation_text(verdict: &Verdict, explanation: &Explanation) -> StyledText {
    explanation_with_caption(verdict, None, explanation, StyledText::new())
}

/// Like [`explanation_text`], but prints `seed_caption`, a line that names the seed, above the event table.
fn explanation_with_caption(
    verdict: &Verdict,
    named: Option<&Finding>,
    explanation: &Explanation,
    seed_caption: StyledText,
) -> StyledText {
    let mut output = StyledText::new();
    let violation = violation_to_explain(verdict);
    if run_passed(verdict) {
        let steps = pluralize(verdict.steps, "step");
        output.plain(format!("Seed {} passed: no violation in {steps}", verdict.seed)).end_line();
        return output;
    }
    match violation {
        Some(violation) => {
            output
                .append(violation_fail_lines(named.unwrap_or(violation), violation, ""))
                .append(violation_detail_lines(violation, explanation));
        }
        None => _ = output.append(unmet_expectations_section(verdict)),
    }
    output.append(seed_caption).append(explanation_table(explanation));
    if explanation.lines.is_empty() {
        output.plain("  no explanation: the trace does not show a cause").end_line();
    }
    violation
        .iter()
        .for_each(|violation| _ = output.append(required_faults(explanation, violation.property)));
    output
}

/// Lists the injected faults without which the violation does not occur. Empty if the explanation
/// does not record which faults are required.
pub(crate) fn required_faults(explanation: &Explanation, property: Property) -> StyledText {
    required_faults_text(explanation.needs.as_deref().unwrap_or_default(), property)
}

/// Returns the violation to explain. A stall (liveness failure) counts as a violation only if the
/// scenario expects the stall. An unexpected stall is reported as an unmet expectation instead.
fn violation_to_explain(verdict: &Verdict) -> Option<&Finding> {
    let expected_liveness_failure = || verdict.stalled.as_ref().filter(|_| verdict.unmet().next().is_none());
    verdict.violations().next().or_else(expected_liveness_failure)
}

/// Returns true if the run has no violation and met all its expectations.
fn run_passed(verdict: &Verdict) -> bool {
    violation_to_explain(verdict).is_none() && verdict.unmet().next().is_none()
}

/// Formats a failure heading followed by one line for each unmet expectation.
fn unmet_expectations_section(verdict: &Verdict) -> StyledText {
    let mut output = fail_line(&unmet_run_heading(verdict), "");
    output.append(unmet_expectation_lines(verdict));
    output
}

/// Formats the explanation as a table of step, time, node and event, indented by two spaces. Empty
/// if the explanation has no lines.
pub(crate) fn explanation_table(explanation: &Explanation) -> StyledText {
    let mut output = StyledText::new();
    let Some(last_line) = explanation.lines.last() else { return output };
    let step_width =
        explanation.lines.iter().map(|line| format_number(line.at.step).len()).fold("step".len(), usize::max);
    let time_width = format_millis(last_line.at.time).len().max("time".len());
    let format_columns = |step: &str, time: &str, node: &str| {
        format!("  {step:>step_width$}  {time:>time_width$}  {node:<4}  ")
    };
    let header = format_columns("step", "time", "node");
    output.add(Style::Dim, format!("{header}event")).end_line();
    let mut highest_step_shown = 1;
    for line in &explanation.lines {
        // A fault has no step number of its own. It carries the number of the affected node's last step,
        // which may be lower than that of earlier rows. Print `-` in that case.
        let step = if line.at.step >= highest_step_shown || line.broken {
            format_number(line.at.step)
        } else {
            "-".to_owned()
        };
        highest_step_shown = highest_step_shown.max(line.at.step);
        let node_name = line.at.node.to_string();
        let text_after_node = line
            .text
            .strip_prefix(&node_name)
            .and_then(|rest| rest.strip_prefix(' ').or(rest.strip_prefix("'s ")));
        let (node, text) = text_after_node.map_or(("-", line.text.as_str()), |rest| (&node_name, rest));
        output.add(Style::Dim, format_columns(&step, &format_millis(line.at.time), node));
        output.append(format_event_cell(line, text, header.len())).end_line();
    }
    output
}

/// Formats the event column of a row, word-wrapped with a hanging indent of `indent`.
fn format_event_cell(line: &Line, text: &str, indent: usize) -> StyledText {
    let mut output = StyledText::new();
    let mut column = indent;
    let mut push_word = |separator: &str, style, wrap, word: &str| {
        let width = word.chars().count();
        if column > indent && column + separator.len() + width > DEFAULT_TABLE_WIDTH {
            output.add_with_wrap(Style::Plain, Wrap::Soft, format!("\n{:indent$}", ""));
            column = indent;
        }
        let separator = if column > indent { separator } else { "" };
        output.plain(separator).add_with_wrap(style, wrap, word);
        column += separator.len() + width;
    };
    let style = if line.broken { Style::Strong } else { Style::Plain };
    split_words(&printable(text)).for_each(|word| push_word(" ", style, Wrap::Words, word));
    if line.broken && !line.section.is_empty() {
        push_word("  ", Style::Bad, Wrap::Whole, &format!("breaks {}", line.section));
    }
    output
}

/// Splits text at spaces, but keeps a short parenthesized phrase such as `(term 2)` together.
fn split_words(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let closing_paren = text
            .find(')')
            .filter(|closing_paren| text.starts_with('(') && *closing_paren < DEFAULT_TABLE_WIDTH / 3)
            .unwrap_or(0);
        let (word, rest) = text.split_at(
            text[closing_paren..].find(' ').map_or(text.len(), |space_offset| closing_paren + space_offset),
        );
        text = rest.trim_start();
        (!word.is_empty() || !text.is_empty()).then_some(word)
    })
}

/// Converts the lines of an explanation to their JSON form.
pub(crate) fn explanation_lines_json(explanation: &Explanation) -> Vec<ExplanationLineJson> {
    let to_json = |line: &Line| ExplanationLineJson {
        text: line.text.clone(),
        section: Some(line.section.to_string()).filter(|section| !section.is_empty()),
        broken: line.broken,
        node: line.at.node.to_string(),
        step: line.at.step,
        time_ns: line.at.time,
    };
    explanation.lines.iter().map(to_json).collect()
}

/// Converts an explanation line from its JSON form. Returns `None` if the node name is not of the
/// form `n1`, `n2` and so on.
pub(crate) fn explanation_line_from_json(json: ExplanationLineJson) -> Option<Line> {
    let node_number: u8 = json.node.strip_prefix('n')?.parse().ok()?;
    let position = At { time: json.time_ns, step: json.step, node: NodeId(node_number.checked_sub(1)?) };
    let section = json.section.unwrap_or_default().into();
    Some(Line { at: position, text: json.text, section, broken: json.broken })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explanation_table_aligns_step_time_node_and_event_columns() {
        let make_line = |step, millis: u64, text: &str, breaks_rule| Line {
            at: At { time: millis * 1_000_000, step, node: NodeId(0) },
            text: text.to_owned(),
            section: "§5.4.2".into(),
            broken: breaks_rule,
        };
        let rows = vec![
            make_line(9, 28, "a partition isolates n2", false),
            make_line(4, 30, "n1's disk is wiped", false),
            make_line(
                1200,
                1500,
                "n1 commits entry 2 (term 2) in term 4 by counting replicas (n1, n2)",
                true,
            ),
        ];
        let table = explanation_table(&Explanation { lines: rows, needs: None }).to_string();
        let expected = [
            "   step    time  node  event",
            "      9    28ms  -     a partition isolates n2",
            "      -    30ms  n1    disk is wiped",
            "  1,200  1.500s  n1    commits entry 2 (term 2) in term 4 by counting replicas",
            "                       (n1, n2)  breaks §5.4.2",
        ];
        assert_eq!(table.lines().collect::<Vec<_>>(), expected);
        assert!(explanation_table(&Explanation::default()).is_empty());
    }
}
