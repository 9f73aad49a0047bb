//! Describes a state machine's run in words: its steps, and what differed.

use crate::kind::results::ComponentExplanation;
use crate::machine::cause::{differences_of, symptom_name};
use crate::machine::diagnose::diagnose;
use crate::machine::steps::{describe_event, node_label, shorten, step_lines};
use whitewater_machine::internal::{
    Difference, EventKind, Failure, Hosts, Outcome, REFERENCE_NODE, Symptom, canonical_text, differences,
};

/// The max number of differences in an explanation.
const MAX_DIFFERENCES: usize = 20;

/// The max number of lines of a machine's message in an explanation.
const MAX_MESSAGE_LINES: usize = 20;

/// Where two long values differ only after this many characters, their common start is shortened.
const MAX_COMMON_PREFIX_CHARS: usize = 24;

/// Explains a failure. If the script is shrunk, pass `hosts`, so that its cause can be diagnosed.
pub(super) fn explain(
    outcome: &Outcome,
    failure: &Failure,
    hosts: Option<&mut Hosts<'_>>,
) -> ComponentExplanation {
    let diagnosis = diagnose(outcome, failure, hosts);
    ComponentExplanation {
        heading: heading(failure),
        cause: diagnosis.map(|(cause, _)| cause.to_owned()),
        remedy: diagnosis.map(|(_, remedy)| remedy.to_owned()).filter(|remedy| !remedy.is_empty()),
        why: step_lines(outcome),
        facts: fact_lines(failure),
    }
}

fn heading(failure: &Failure) -> String {
    match failure.symptom {
        Symptom::State { .. } => "replica states differ".to_owned(),
        Symptom::Result { .. } => "replica results differ".to_owned(),
        Symptom::Retry { .. } => "retried command changes the state".to_owned(),
        Symptom::Invariant(_)
        | Symptom::AppliedIndex { .. }
        | Symptom::StaleIndex { .. }
        | Symptom::Error(_)
        | Symptom::Hang(_)
        | Symptom::Exit(_)
        | Symptom::IgnoredStreamError
        | Symptom::Declines(_)
        | Symptom::Protocol(_) => {
            symptom_name(&Failure { follows_upgrade: false, hazard: None, ..failure.clone() })
        }
    }
}

fn fact_lines(failure: &Failure) -> Vec<String> {
    let Failure { node, index, .. } = *failure;
    let (caption, label) = match &failure.symptom {
        Symptom::State { .. } if node == REFERENCE_NODE => {
            (format!("State at index {index} (- old build, + new build):"), "state")
        }
        Symptom::State { .. } => (format!("State at index {index} (- n1, + n{node}):"), "state"),
        Symptom::Result { .. } if node == REFERENCE_NODE => {
            (format!("Result of entry {index} (- old build, + new build):"), "result")
        }
        Symptom::Result { .. } => (format!("Result of entry {index} (- n1, + n{node}):"), "result"),
        Symptom::Retry { .. } => (format!("State before (-) and after (+) entry {index}:"), "state"),
        Symptom::AppliedIndex { reported, last_given } => {
            return vec![format!(
                "n{node} reports index {reported} as applied, but was given entries only up to {last_given}."
            )];
        }
        Symptom::StaleIndex { reported, stored } => {
            return vec![format!(
                "After the restore, n{node} reported index {reported} as applied, but had stored {stored}."
            )];
        }
        Symptom::IgnoredStreamError => {
            return vec![format!("n{node} reports success, although a write of its snapshot has failed.")];
        }
        Symptom::Invariant(message)
        | Symptom::Declines(message)
        | Symptom::Error(message)
        | Symptom::Hang(message)
        | Symptom::Exit(message)
        | Symptom::Protocol(message) => {
            let lines =
                message.lines().map(str::trim).filter(|line| !line.is_empty()).take(MAX_MESSAGE_LINES);
            let caption = format!("On n{node}, in {}:", failure.call.name());
            return [caption].into_iter().chain(lines.map(|line| format!("  {}", shorten(line)))).collect();
        }
    };
    let lines = difference_lines(&differences_of(failure), label);
    [caption].into_iter().chain(lines.iter().map(|line| format!("  {line}"))).collect()
}

/// Formats differences as `-` and `+` lines. `root_label` stands for the empty path.
fn difference_lines(differences: &[Difference], root_label: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for Difference { path, left, right, .. } in differences.iter().take(MAX_DIFFERENCES) {
        let root = if path.is_empty() || path.starts_with('[') { root_label } else { "" };
        let common_chars =
            left.iter().zip(right).flat_map(|(a, b)| a.chars().zip(b.chars())).take_while(|(a, b)| a == b);
        let skipped_chars = common_chars.count().saturating_sub(MAX_COMMON_PREFIX_CHARS);
        let ellipsis = if skipped_chars > 0 { "…" } else { "" };
        for (sign, value) in [('-', left), ('+', right)] {
            let value =
                value.as_ref().map(|value| shorten(&value.chars().skip(skipped_chars).collect::<String>()));
            lines.extend(value.map(|value| format!("{sign} {root}{} = {ellipsis}{value}", shorten(path))));
        }
    }
    let omitted_count = differences.len().saturating_sub(MAX_DIFFERENCES);
    lines.extend((omitted_count > 0).then(|| format!("… and {omitted_count} or more other paths")));
    lines
}

/// Lists every event of a traced run, with its results, its changes to the state and the machine's output.
pub(super) fn trace_lines(outcome: &Outcome) -> Vec<String> {
    let (mut lines, mut previous_state) = (Vec::new(), None);
    for event in &outcome.events {
        lines.push(format!("{}  {}", node_label(outcome, event), describe_event(outcome, event)));
        let mut details = Vec::from_iter(event.output.lines().map(|line| format!("| {line}")));
        details.extend(
            event.results.iter().map(|result| format!("returns {}", shorten(&canonical_text(result)))),
        );
        if let Some(state) = &event.state {
            let is_start = matches!(event.kind, EventKind::Started | EventKind::Restarted { .. });
            match previous_state.replace(state).filter(|_| !is_start) {
                Some(previous) => {
                    details.extend(difference_lines(&differences(previous, state, ""), "state"))
                }
                None => details.push(format!("state = {}", shorten(&canonical_text(state)))),
            }
        }
        lines.extend(details.iter().map(|detail| format!("      {detail}")));
    }
    lines
}
