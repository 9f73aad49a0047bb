//! Describes a state machine's run in words: its steps, and what differed.

use crate::kind::results::ComponentExplanation;
use crate::machine::cause::{differences_of, symptom_name};
use crate::machine::diagnose::diagnose;
use whitewater_machine::internal::{
    CallKind, Commit, Difference, Event, EventKind, Failure, Hosts, Outcome, REFERENCE_NODE, Symptom,
    canonical_text, differences,
};

/// The max number of differences in an explanation.
const MAX_DIFFERENCES: usize = 20;

/// The max number of lines of a machine's message in an explanation.
const MAX_MESSAGE_LINES: usize = 20;

/// The max number of characters of a command or a value. The capsule has the whole command.
const MAX_VALUE_CHARS: usize = 400;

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
        | Symptom::Error(_)
        | Symptom::Hang(_)
        | Symptom::Exit(_)
        | Symptom::Protocol(_) => symptom_name(&Failure { follows_upgrade: false, ..failure.clone() }),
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
        Symptom::Invariant(message)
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

fn shorten(text: &str) -> String {
    text.char_indices()
        .nth(MAX_VALUE_CHARS)
        .map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

/// The number of steps that an explanation of the run lists.
pub(super) fn step_count(outcome: &Outcome) -> usize {
    step_lines(outcome).len()
}

/// One line for each event. Events that read as one step share a line.
fn step_lines(outcome: &Outcome) -> Vec<String> {
    let old_step_count =
        outcome.script.steps.iter().rposition(|step| step.commit().is_some_and(|commit| commit.old));
    // The new build's reference repeats entries that the old build's has already shown.
    let single_entry = |event: &Event| match event.kind {
        EventKind::Applied { last, count: 1, .. } => Some(last),
        EventKind::Committed { step, index, .. } if !event.is_old && Some(step) <= old_step_count => {
            Some(index)
        }
        EventKind::Applied { .. }
        | EventKind::Committed { .. }
        | EventKind::Started
        | EventKind::BeganSnapshot { .. }
        | EventKind::Persisted { .. }
        | EventKind::Restored { .. }
        | EventKind::Crashed { .. }
        | EventKind::Restarted { .. }
        | EventKind::Waited { .. }
        | EventKind::Slept => None,
    };
    let is_one_step = |a: &Event, b: &Event| {
        single_entry(a).and(single_entry(b)).is_some()
            || matches!((a.kind, b.kind), (EventKind::BeganSnapshot { .. }, EventKind::Persisted { .. }))
    };
    let mut groups: Vec<&[Event]> = outcome.events.chunk_by(is_one_step).collect();
    // A first start matters only if the run fails in it.
    let last_group = groups.pop();
    groups.retain(|group| group[0].kind != EventKind::Started);
    let line = |group: &[Event]| {
        let (first, last) = (&group[0], &group[group.len() - 1]);
        let text = match (single_entry(first).zip(single_entry(last)), last.kind) {
            (Some((first, last)), _) if first == last => format!("applies entry {last}"),
            (Some((first, last)), _) => format!("applies entries {first} to {last}"),
            (None, EventKind::Persisted { index, .. }) if group.len() > 1 => {
                format!("takes a snapshot at index {index}")
            }
            (None, _) => describe_event(outcome, last),
        };
        format!("{}  {text}", node_label(outcome, first))
    };
    groups.into_iter().chain(last_group).map(line).collect()
}

fn node_label(outcome: &Outcome, event: &Event) -> String {
    match (outcome.script.needs_old_build(), event.is_old) {
        (false, _) => format!("n{}", event.node),
        (true, true) => format!("n{} old", event.node),
        (true, false) => format!("n{} new", event.node),
    }
}

fn describe_event(outcome: &Outcome, event: &Event) -> String {
    match event.kind {
        EventKind::Started => "starts".to_owned(),
        EventKind::Committed { index, retry_of: Some(original), .. } => {
            format!("applies entry {index}, a retry of entry {original}")
        }
        EventKind::Committed { step, index, .. } => {
            let commit = outcome.script.steps.get(step).and_then(|step| step.commit());
            let term =
                commit.filter(|commit| commit.term > 1).map(|commit| format!(" (term {})", commit.term));
            format!(
                "applies entry {index}{}: {}",
                term.unwrap_or_default(),
                commit.map(describe_commit).unwrap_or_default()
            )
        }
        EventKind::Applied { last, count: 1, .. } => format!("applies entry {last}"),
        EventKind::Applied { first, last, .. } => format!("applies entries {first} to {last} in one batch"),
        EventKind::BeganSnapshot { index } => format!("begins a snapshot at index {index}"),
        EventKind::Persisted { index, .. } => format!("persists the snapshot of index {index}"),
        EventKind::Restored { index, source, .. } if source == event.node => {
            format!("restores its snapshot of index {index}")
        }
        EventKind::Restored { index, source, .. } => {
            format!("installs n{source}'s snapshot of index {index}")
        }
        EventKind::Crashed { call: CallKind::Apply, index, point } => {
            format!("crashes before it finishes entry {index}, at crash point {point}")
        }
        EventKind::Crashed { call, point, .. } => {
            format!("crashes inside that {}, at crash point {point}", call.name())
        }
        EventKind::Restarted { is_clean, is_upgrade, applied } => {
            let shutdown = if is_clean { "shuts down and " } else { "" };
            let build = if is_upgrade { " with the new build" } else { "" };
            let report = applied.map(|index| format!(", and reports index {index} as applied"));
            format!("{shutdown}restarts{build}{}", report.unwrap_or_default())
        }
        EventKind::Waited { ms } => format!("waits for {} of simulated time", describe_wait(ms)),
        EventKind::Slept => "waits for one real second".to_owned(),
    }
}

fn describe_commit(commit: &Commit) -> String {
    let bytes = commit.command.as_ref().map_or(&[][..], |command| &command.0);
    let as_text = || str::from_utf8(bytes).ok().filter(|text| !text.trim_end().contains(char::is_control));
    shorten(&match (&commit.voters, commit.text.as_deref().or_else(as_text)) {
        (Some(voters), _) => format!("a membership change to {voters:?}"),
        (None, Some(text)) => text.trim_end().to_owned(),
        (None, None) => format!("b\"{}\"", bytes.escape_ascii()),
    })
}

fn describe_wait(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let (unit_ms, unit) =
        units.into_iter().find(|(unit_ms, _)| ms.is_multiple_of(*unit_ms)).unwrap_or((1, "ms"));
    format!("{} {unit}", ms / unit_ms)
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
