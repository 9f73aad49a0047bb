//! Formats the debugger's breakpoints as text.

use crate::text::format::pluralize;
use crate::text::styled::{Style, StyledText};
use whitewater_campaign::debug::NumberedBreakpoint;
use whitewater_campaign::debug::breakpoints::{Breakpoint, Hit, Value, WatchedValue, field_name};
use whitewater_check::types::NodeId;

/// Formats one line per breakpoint.
pub(super) fn breakpoint_lines(breakpoints: &[NumberedBreakpoint]) -> Vec<StyledText> {
    let describe_breakpoint = |breakpoint: &Breakpoint| match breakpoint {
        Breakpoint::Holds(predicate) => predicate.to_string(),
        Breakpoint::Changes(watched_value) => format!("{} changes", watched_value_name(*watched_value)),
    };
    let format_line = |breakpoint: &NumberedBreakpoint| {
        let mut text = StyledText::new();
        let hit_count = pluralize(breakpoint.hits.len() as u64, "hit");
        append_breakpoint_label(&mut text, breakpoint.number, &describe_breakpoint(&breakpoint.trap))
            .add(Style::Dim, format!("   {hit_count} in this run"))
            .end_line();
        text
    };
    breakpoints.iter().map(format_line).collect()
}

/// Appends the "breakpoint N: description" prefix of a line.
pub(super) fn append_breakpoint_label<'a>(
    text: &'a mut StyledText,
    number: u32,
    description: &str,
) -> &'a mut StyledText {
    text.plain("  ").add(Style::Notice, format!("breakpoint {number}")).plain(format!(": {description}"))
}

/// Describes a breakpoint hit: the predicate that became true, or the old and new value.
pub(super) fn describe_hit(breakpoint: &Breakpoint, hit: &Hit) -> String {
    match breakpoint {
        Breakpoint::Holds(predicate) => predicate.to_string(),
        Breakpoint::Changes(watched_value) => {
            format!(
                "{} {} -> {}",
                watched_value_name(*watched_value),
                format_watched_value(*watched_value, hit.before),
                format_watched_value(*watched_value, hit.after)
            )
        }
    }
}

fn watched_value_name(watched_value: WatchedValue) -> String {
    match watched_value {
        WatchedValue::Leader => "leader".to_owned(),
        WatchedValue::Highest(field) => field_name(field).to_owned(),
        WatchedValue::OfNode(node, field) => format!("{node}.{}", field_name(field)),
        WatchedValue::Role(node) => format!("{node}.role"),
        WatchedValue::Up(node) => format!("{node}.up"),
    }
}

fn format_watched_value(watched_value: WatchedValue, value: Value) -> String {
    match (watched_value, value) {
        (WatchedValue::Leader, Some(node_index)) => NodeId(node_index as u8).to_string(),
        (WatchedValue::Leader, None) => "none".to_owned(),
        (WatchedValue::Up(_), up_value) => if up_value.is_some() { "up" } else { "down" }.to_owned(),
        (WatchedValue::Role(_), Some(0)) => "follower".to_owned(),
        (WatchedValue::Role(_), Some(1)) => "candidate".to_owned(),
        (WatchedValue::Role(_), Some(_)) => "leader".to_owned(),
        (WatchedValue::Highest(_) | WatchedValue::OfNode(..), Some(number)) => number.to_string(),
        (WatchedValue::Highest(_) | WatchedValue::OfNode(..) | WatchedValue::Role(_), None) => {
            "down".to_owned()
        }
    }
}
