//! The debugger's breakpoints as text.

use crate::text::format::counted;
use crate::text::styled::{Page, Style};
use whitewater_campaign::debug::traps::{Hit, Trap, Value, Watched, field_name};
use whitewater_campaign::debug::{Break, ConditionBreak};
use whitewater_check::types::NodeId;

/// One line for each breakpoint, by number.
pub(super) fn lines<'a>(
    breaks: &[Break],
    conditions: impl IntoIterator<Item = &'a ConditionBreak>,
) -> Vec<Page> {
    let what = |trap: &Trap| match trap {
        Trap::Holds(predicate) => predicate.to_string(),
        Trap::Changes(watched) => format!("{} changes", name(*watched)),
    };
    let mut all: Vec<_> = breaks.iter().map(|one| (one.number, what(&one.trap), one.hits.len())).collect();
    all.extend(conditions.into_iter().map(|one| (one.number, one.condition.to_string(), one.moments.len())));
    all.sort();
    let line = |(number, what, hits): (u32, String, usize)| {
        let mut page = Page::new();
        let hits = counted(hits as u64, "hit");
        label(&mut page, number, &what).add(Style::Dim, format!("   {hits} in this run")).end_line();
        page
    };
    all.into_iter().map(line).collect()
}

/// Begins a line about a breakpoint.
pub(super) fn label<'a>(page: &'a mut Page, number: u32, what: &str) -> &'a mut Page {
    page.plain("  ").add(Style::Notice, format!("breakpoint {number}")).plain(format!(": {what}"))
}

/// What a trap saw when it was hit.
pub(super) fn describe_hit(trap: &Trap, hit: &Hit) -> String {
    match trap {
        Trap::Holds(predicate) => predicate.to_string(),
        Trap::Changes(watched) => {
            format!("{} {} -> {}", name(*watched), value(*watched, hit.before), value(*watched, hit.after))
        }
    }
}

fn name(watched: Watched) -> String {
    match watched {
        Watched::Leader => "leader".to_owned(),
        Watched::Highest(field) => field_name(field).to_owned(),
        Watched::OfNode(node, field) => format!("{node}.{}", field_name(field)),
        Watched::Role(node) => format!("{node}.role"),
        Watched::Up(node) => format!("{node}.up"),
    }
}

fn value(watched: Watched, value: Value) -> String {
    match (watched, value) {
        (Watched::Leader, Some(slot)) => NodeId(slot as u8).to_string(),
        (Watched::Leader, None) => "none".to_owned(),
        (Watched::Up(_), up) => if up.is_some() { "up" } else { "down" }.to_owned(),
        (Watched::Role(_), Some(0)) => "follower".to_owned(),
        (Watched::Role(_), Some(1)) => "candidate".to_owned(),
        (Watched::Role(_), Some(_)) => "leader".to_owned(),
        (Watched::Highest(_) | Watched::OfNode(..), Some(number)) => number.to_string(),
        (Watched::Highest(_) | Watched::OfNode(..) | Watched::Role(_), None) => "down".to_owned(),
    }
}
