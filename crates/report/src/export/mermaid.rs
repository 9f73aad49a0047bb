//! Draws the steps that led to a violation as a Mermaid sequence diagram. GitHub and other Markdown viewers show such a
//! diagram in a fenced block marked `mermaid`.

use crate::export::outline::Outline;
use crate::html::RunView;
use crate::timeline::messages::{Delivery, MessageTrip};
use crate::timeline::slice::overwritten;
use crate::timeline::trace::describe_message;
use whitewater_campaign::recording::indexed_trace::sent_kind;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;

/// Breaks long notes into lines. Without it, each note is one line and some diagrams are thousands of pixels wide.
const WRAP_DIRECTIVE: &str = "%%{init: {\"sequence\": {\"wrap\": true}}}%%\n";

/// The diagram. For a run without an explanation, it is an overview of the first key events.
#[must_use]
pub fn diagram(run: &RunView<'_>) -> String {
    let mut text = format!("{WRAP_DIRECTIVE}sequenceDiagram\n");
    (0..run.film.nodes()).map(NodeId).for_each(|node| text += &format!("    participant {node}\n"));
    rows(run).into_iter().for_each(|(_, row)| text += &format!("    {row}\n"));
    text + &format!("    %% {}\n", escape(&run.subject.tested_system().to_string()))
}

/// Returns the rows for messages and notes, sorted by trace index. At the same index, a message
/// precedes a note.
fn rows(run: &RunView<'_>) -> Vec<((usize, bool), String)> {
    let recording = run.film;
    let outline = Outline::from_run(run);
    let message = |flight: &MessageTrip| {
        let index = if flight.fate == Delivery::Arrived { flight.end } else { flight.sent };
        ((index, false), arrow(run, flight))
    };
    let mut rows: Vec<_> = outline.messages.iter().map(message).collect();
    let cluster = format!("{},{}", NodeId(0), NodeId(recording.nodes().saturating_sub(1)));
    for (number, note) in (1..).zip(&outline.notes) {
        let participants = note.node.map_or_else(|| cluster.clone(), |node| node.to_string());
        rows.push((
            (note.index, true),
            format!("Note over {participants}: {number}. {}", escape(&note.text)),
        ));
    }
    if let Some(caption) = &outline.caption {
        rows.push(((usize::MAX, true), format!("Note over {cluster}: {}", escape(caption))));
    }
    for (index, text) in overwritten(recording, run.verdict) {
        let node = recording.trace().records()[index].node;
        rows.push(((index, true), format!("Note over {node}: {}", escape(&text))));
    }
    rows.sort_by_key(|(index, _)| *index);
    rows
}

/// A message: a solid line for a request, a dashed one for a reply, with a cross at the end if it did not arrive.
fn arrow(run: &RunView<'_>, flight: &MessageTrip) -> String {
    let record = &run.film.trace().records()[flight.sent];
    let kind = sent_kind(record.what).map_or(Kind::Other, |(kind, _)| kind);
    let is_reply = matches!(kind, Kind::RequestVoteReply | Kind::AppendEntriesReply);
    let arrow = match (is_reply, flight.fate == Delivery::Arrived) {
        (false, true) => "->>",
        (true, true) => "-->>",
        (false, false) => "-x",
        (true, false) => "--x",
    };
    format!("{}{arrow}{}: {}", record.node, record.peer, escape(&describe_message(record)))
}

/// Escapes all characters that have a meaning in Mermaid.
fn escape(text: &str) -> String {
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
    fn escape_encodes_mermaid_special_characters() {
        assert_eq!(escape("applies c1#3; then <b>"), "applies c1#35;3#59; then #lt;b#gt;");
    }
}
