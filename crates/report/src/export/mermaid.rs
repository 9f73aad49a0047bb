//! Draws the steps that led to a violation as a Mermaid sequence diagram. GitHub and other Markdown viewers show such a
//! diagram in a fenced block marked `mermaid`.

use crate::export::outline::DiagramContent;
use crate::html::RunView;
use crate::timeline::append_fields::AppendFields;
use crate::timeline::messages::{Delivery, MessageTrip};
use crate::timeline::slice::log_overwrites;
use crate::timeline::trace::describe_message;
use whitewater_campaign::recording::indexed_trace::sent_kind;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;

/// The Mermaid directive that wraps long notes. Unwrapped notes make some diagrams thousands of
/// pixels wide.
const WRAP_DIRECTIVE: &str = "%%{init: {\"sequence\": {\"wrap\": true}}}%%\n";

/// Returns the Mermaid source of a sequence diagram for the run. If the run has no failure
/// explanation, the diagram is an overview of the first faults, elections and commits.
#[must_use]
pub fn diagram(run: &RunView<'_>) -> String {
    let mut text = format!("{WRAP_DIRECTIVE}sequenceDiagram\n");
    (0..run.recording.nodes()).map(NodeId).for_each(|node| text += &format!("    participant {node}\n"));
    diagram_rows(run).into_iter().for_each(|(_, row)| text += &format!("    {row}\n"));
    text + &format!("    %% {}\n", escape_mermaid(&run.subject.tested_system().to_string()))
}

/// Returns the rows for messages and notes, sorted by trace index. At the same index, a message
/// precedes a note.
fn diagram_rows(run: &RunView<'_>) -> Vec<((usize, bool), String)> {
    let recording = run.recording;
    let outline = DiagramContent::from_run(run);
    let message_row = |trip: &MessageTrip| {
        let record_index = if trip.fate == Delivery::Arrived { trip.end } else { trip.sent };
        ((record_index, false), message_arrow(run, trip))
    };
    let mut rows: Vec<_> = outline.messages.iter().map(message_row).collect();
    let all_nodes_span = format!("{},{}", NodeId(0), NodeId(recording.nodes().saturating_sub(1)));
    for (note_number, note) in (1..).zip(&outline.notes) {
        let participants = note.node.map_or_else(|| all_nodes_span.clone(), |node| node.to_string());
        rows.push((
            (note.record_index, true),
            format!("Note over {participants}: {note_number}. {}", escape_mermaid(&note.text)),
        ));
    }
    if let Some(caption) = &outline.overview_caption {
        rows.push(((usize::MAX, true), format!("Note over {all_nodes_span}: {}", escape_mermaid(caption))));
    }
    for (record_index, text) in log_overwrites(recording, run.verdict) {
        let node = recording.trace().records()[record_index].node;
        rows.push(((record_index, true), format!("Note over {node}: {}", escape_mermaid(&text))));
    }
    rows.sort_by_key(|(sort_key, _)| *sort_key);
    rows
}

/// Formats a message as a Mermaid arrow: solid for a request, dashed for a reply, and ending in a
/// cross if the message was not delivered.
fn message_arrow(run: &RunView<'_>, trip: &MessageTrip) -> String {
    let record = &run.recording.trace().records()[trip.sent];
    let kind = sent_kind(record.what).map_or(Kind::Other, |(kind, _)| kind);
    let is_reply = matches!(kind, Kind::RequestVoteReply | Kind::AppendEntriesReply);
    let arrow = match (is_reply, trip.fate == Delivery::Arrived) {
        (false, true) => "->>",
        (true, true) => "-->>",
        (false, false) => "-x",
        (true, false) => "--x",
    };
    let text = describe_message(record, AppendFields::detect(run.recording.trace().records()));
    format!("{}{arrow}{}: {}", record.node, record.peer, escape_mermaid(&text))
}

/// Escapes all characters that have a meaning in Mermaid.
fn escape_mermaid(text: &str) -> String {
    text.replace('#', "#35;")
        .replace(';', "#59;")
        .replace("#35#59;", "#35;")
        .replace('<', "#lt;")
        .replace('>', "#gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mermaid_special_characters_are_escaped() {
        assert_eq!(escape_mermaid("applies c1#3; then <b>"), "applies c1#35;3#59; then #lt;b#gt;");
    }
}
