//! Formats the debugger's responses as text.

use crate::commands::breakpoints::{self, describe_hit, label};
use crate::sections::explanation;
use crate::sections::headline::heading;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText};
use crate::timeline::trace::columns::Table;
use crate::timeline::trace::{describe_message, line_at, log_lines_after};
use unicode_width::UnicodeWidthStr;
use whitewater_campaign::debug::causes::{CauseLink, InFlightMessage, PendingRequest};
use whitewater_campaign::debug::command::{COMMANDS, Command, CommandSpec};
use whitewater_campaign::debug::paused::{PausedCluster, PausedNode};
use whitewater_campaign::debug::{Debugger, Input, Response, StopReason};
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, Nanos, NodeId};
use whitewater_scenario::predicate::SyntaxError;
use whitewater_scenario::text::node_names;
use whitewater_sim::expectations::format_duration;
use whitewater_sim::trace::{DiskState, Record};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::debugger::*;

/// The default number of lines in a response.
const MAX_LINES: usize = 20;

/// The width of the first column of `help`.
const USAGE_WIDTH: usize = 28;

/// The prompt: the step, the time, and the step at which the run was changed, if it was.
#[must_use]
pub fn prompt(debugger: &Debugger) -> String {
    let moment = debugger.current_stop();
    let modified = debugger
        .first_edit_step()
        .map_or(String::new(), |step| format!(", modified at step {}", format_number(step)));
    format!("step {}, {}{modified}> ", format_number(moment.step), format_duration(moment.time))
}

/// Like [`answer`], but also lists the conditional breakpoints that `input` sets or asks for.
#[must_use]
pub fn response(debugger: &Debugger, input: &Input, reply: &Response) -> StyledText {
    let Response::Breaks(breakpoints) = reply else { return answer(debugger, reply) };
    let conditions = debugger.condition_breaks().iter().filter(|bp| {
        matches!(input, Input::BreakWhen(condition) if *condition == bp.condition)
            || matches!(input, Input::Command(Command::Breaks))
    });
    join_or("no breakpoints", breakpoints::lines(breakpoints, conditions))
}

/// Formats the debugger's response to a command.
#[must_use]
pub fn answer(debugger: &Debugger, answer: &Response) -> StyledText {
    match answer {
        Response::Here(reasons) => current_step(debugger, reasons),
        Response::Breaks(breakpoints) => join_or("no breakpoints", breakpoints::lines(breakpoints, [])),
        Response::Deleted(count) => text_line(&format!("deleted {}", pluralize(*count as u64, "breakpoint"))),
        Response::Nodes(cluster) => nodes(cluster),
        Response::Node(cluster, node) => node_details(cluster, *node),
        Response::Log(node, from) => log(&node.log, node.covered, *from, node),
        Response::Disk(node) => disk_contents(node),
        Response::Net(in_flight) => in_flight_messages(debugger, in_flight),
        Response::Clients(pending) => {
            let now = debugger.current_stop().time;
            join_or("no pending requests", pending.iter().map(|request| pending_request(request, now)))
        }
        Response::Trace(count) => trace(debugger, *count),
        Response::Causes(links) => causes(debugger, links),
        Response::Why(explanation) => {
            explanation::explanation_text(&debugger.stop_index().verdict, explanation)
        }
        Response::Left => run_modified(debugger),
        Response::Undone => match debugger.first_edit_step() {
            None => text_line("change undone; back to the original run"),
            Some(_) => text_line("change undone"),
        },
        Response::Save(file, _) => text_line(&format!("saved to {}", printable(file))),
        Response::Help(None) => help(),
        Response::Help(Some(command)) => usage(command),
        Response::Cannot(message) => command_error(message),
        Response::Quit => StyledText::new(),
    }
}

/// Formats the error for a command that cannot be executed.
#[must_use]
pub fn command_error(message: &str) -> StyledText {
    let mut text = StyledText::new();
    text.plain("  ").add(Style::Notice, printable(message)).end_line();
    text
}

/// Formats a syntax error in a command, with carets under its position.
#[must_use]
pub fn syntax_error(line: &str, error: &SyntaxError) -> StyledText {
    const MAX_ECHO_LEN: usize = 100;
    let mut text = StyledText::new();
    text.plain("  ").add(Style::Bad, printable(&error.message)).end_line();
    if line.len() <= MAX_ECHO_LEN && line.is_char_boundary(error.at.min(line.len())) {
        let column = line[..error.at.min(line.len())].width();
        let width = line.get(error.at..error.at + error.width).map_or(1, |word| word.width());
        text.plain(format!("    {}", printable(line))).end_line();
        text.plain(format!("    {}{}", " ".repeat(column), "^".repeat(width))).end_line();
    }
    if let Some(help) = &error.help {
        text.plain(format!("  {}", printable(help))).end_line();
    }
    text
}

fn text_line(message: &str) -> StyledText {
    let mut text = StyledText::new();
    text.plain(format!("  {message}")).end_line();
    text
}

/// Concatenates `parts`, or returns the line `placeholder` if there are none.
fn join_or(placeholder: &str, parts: impl IntoIterator<Item = StyledText>) -> StyledText {
    let mut joined = StyledText::new();
    parts.into_iter().for_each(|text| _ = joined.append(text));
    if joined.is_empty() { text_line(placeholder) } else { joined }
}

/// Formats the trace records of the current step and the reasons why the debugger stopped.
fn current_step(debugger: &Debugger, reasons: &[StopReason]) -> StyledText {
    let records = &debugger.stop_index().verdict.trace;
    let range = debugger.stop_index().records_of(debugger.cursor());
    let mut text = StyledText::new();
    for index in range.clone() {
        if index < range.start + MAX_LINES {
            text.plain(line_at(records, index, &debugger.plan().timeline)).end_line();
        }
        log_lines_after(records, index, debugger.log()).for_each(|line| _ = text.plain(line).end_line());
    }
    if let Some(omitted) = range.len().checked_sub(MAX_LINES).filter(|omitted| *omitted > 0) {
        text.plain(format!("  and {}", pluralize(omitted as u64, "more line"))).end_line();
    }
    for bp in debugger.condition_breaks().iter().filter(|bp| bp.moments.contains(&debugger.cursor())) {
        label(&mut text, bp.number, &bp.condition.to_string()).end_line();
    }
    reasons.iter().for_each(|cause| _ = text.append(stop_reason(debugger, cause)));
    text
}

fn stop_reason(debugger: &Debugger, stop_reason: &StopReason) -> StyledText {
    let mut text = StyledText::new();
    match stop_reason {
        StopReason::Trap(number, breakpoint, hit) => {
            _ = label(&mut text, *number, &describe_hit(breakpoint, hit))
        }
        StopReason::Finding(violation) => {
            text.plain("  ").add(Style::Bad, "FAIL ").add(Style::Strong, heading(violation.property));
            violation.facts.iter().for_each(|fact| {
                text.end_line().plain(format!("      {}", printable(&fact.text)));
                let at =
                    format!("   at {}, step {}", format_duration(fact.at.time), format_number(fact.at.step));
                text.add(Style::Dim, at);
            });
        }
        StopReason::Start => _ = text.plain("  start of the run"),
        StopReason::End => {
            _ = text.plain(format!("  end of the run: {}", outcome(&debugger.stop_index().verdict)))
        }
    }
    text.end_line();
    text
}

/// Formats the scenario, seed and system of a run, followed by its result.
#[must_use]
pub fn result(verdict: &Verdict) -> StyledText {
    let Verdict { scenario, seed, system, .. } = verdict;
    let mut text = StyledText::new();
    text.plain(printable(&format!("{scenario}, seed {seed}, on `{system}`: ")))
        .plain(outcome(verdict))
        .end_line();
    let facts = verdict.failures().take(1).flat_map(|violation| &violation.facts);
    facts.for_each(|fact| _ = text.append(text_line(&fact.text)));
    text
}

/// Describes the first violation of a run or, if there is none, its unmet expectations.
fn outcome(verdict: &Verdict) -> String {
    match verdict.failures().next() {
        None => {
            let passed = format!("no violation in {}", pluralize(verdict.steps, "step"));
            verdict
                .unmet()
                .fold(passed, |summary, unmet| format!("{summary}; {}", printable(&unmet.sentence())))
        }
        Some(violation) => {
            format!("{} at step {}", heading(violation.property), format_number(violation.at.step))
        }
    }
}

fn run_modified(debugger: &Debugger) -> StyledText {
    let mut text = current_step(debugger, &[]);
    text.plain("  ").add(Style::Notice, "run modified");
    text.plain(format!("; new result: {}", outcome(&debugger.stop_index().verdict))).end_line();
    text
}

/// Formats one status line per node.
pub(crate) fn nodes(cluster: &PausedCluster) -> StyledText {
    let mut text = StyledText::new();
    for node in &cluster.nodes {
        let state = &node.look;
        text.plain(format!("  {:<3} ", node.node.to_string()));
        text.add(role_style(node), format!("{:<9}", role_name(node)));
        // Only the durable state of a crashed node is known. commitIndex and lastApplied are volatile.
        let (term, commit, applied, last) = match node.server.up {
            true => {
                (state.term, state.commit_index.to_string(), state.last_applied.to_string(), state.last_index)
            }
            false => (node.hard_state.term, "-".to_owned(), "-".to_owned(), last_on_disk(node)),
        };
        text.plain(format!("  term {term:<3} commit {commit:<4} applied {applied:<4} last {last:<4}"));
        let notes = node_notes(node, cluster.time).join(", ");
        text.plain(format!("  {notes}").trim_end()).end_line();
    }
    text
}

/// The last index of a node's durable log. The entries that a snapshot covers may be unknown.
fn last_on_disk(node: &PausedNode) -> Index {
    node.covered_on_disk.max(node.stored.len() as Index)
}

fn role_name(node: &PausedNode) -> &'static str {
    match (node.server.up, node.look.role) {
        (false, _) => "down",
        (true, Role::Follower) => "follower",
        (true, Role::Candidate) => "candidate",
        (true, Role::Leader) => "leader",
    }
}

fn role_style(node: &PausedNode) -> Style {
    match (node.server.up, node.look.role) {
        (false, _) => Style::Bad,
        (true, Role::Follower) => Style::Plain,
        (true, Role::Candidate) => Style::Notice,
        (true, Role::Leader) => Style::Good,
    }
}

/// Lists a node's abnormal conditions (paused, partitioned, ...) and when its timers expire.
fn node_notes(node: &PausedNode, now: Nanos) -> Vec<String> {
    let PausedNode { server, cut_off, .. } = node;
    let mut notes = Vec::new();
    let mut note_if = |applies: bool, note: String| notes.extend(applies.then_some(note));
    note_if(!server.up, "on disk".to_owned());
    note_if(server.paused, "paused".to_owned());
    note_if(server.blocked, format!("waiting for fsync in step {}", format_number(server.step)));
    note_if(server.inbox > 0, format!("{} queued", pluralize(server.inbox as u64, "event")));
    note_if(*cut_off != 0, format!("cannot reach {}", node_names(*cut_off)));
    note_if(node.disk != DiskState::Works, disk_state(node.disk).to_owned());
    for (timer, due) in [("election timer", server.election), ("interval timer", server.interval)] {
        if let Some(due) = due.filter(|_| server.up) {
            note_if(true, format!("{timer} in {}", format_duration(due.saturating_sub(now))));
        }
    }
    notes
}

fn node_details(cluster: &PausedCluster, node: NodeId) -> StyledText {
    let node = &cluster.nodes[node.slot()];
    let PausedNode { look, server, hard_state, stored, unsynced, .. } = node;
    let last_term = node.log.last().map_or(String::new(), |entry| format!(" (term {})", entry.term));
    let mut text = StyledText::new();
    let mut line = |label: &str, value: String| {
        text.add(Style::Dim, format!("  {label:<8}")).plain(value).end_line();
    };
    if server.up {
        line(&node.node.to_string(), format!("{} in term {}", role_name(node), look.term));
        line(
            "log",
            format!(
                "last index {}{last_term}{}, commitIndex {}, lastApplied {}",
                look.last_index,
                snapshot_suffix(node.covered),
                look.commit_index,
                look.last_applied
            ),
        );
    } else {
        line(&node.node.to_string(), format!("down, with term {} on disk", hard_state.term));
        line(
            "log",
            format!("last index {}{last_term}{} on disk", last_on_disk(node), snapshot_suffix(node.covered)),
        );
    }
    let vote = hard_state.vote.map_or("none".to_owned(), |vote| vote.to_string());
    let unsynced = pluralize(*unsynced as u64, "unsynced write");
    line(
        "disk",
        format!(
            "term {}, votedFor {vote}, {} durable{}, {unsynced}, {}",
            hard_state.term,
            entry_count(stored.len()),
            snapshot_suffix(node.covered_on_disk),
            disk_state(node.disk)
        ),
    );
    let format_due = |due: Option<Nanos>| match due.filter(|_| server.up) {
        None => "not set".to_owned(),
        Some(due) => format!("in {}", format_duration(due.saturating_sub(cluster.time))),
    };
    line(
        "timers",
        format!("election {}, interval {}", format_due(server.election), format_due(server.interval)),
    );
    let started = pluralize(server.life, "time");
    line(
        "process",
        format!(
            "started {started}, {} queued, clock {}",
            pluralize(server.inbox as u64, "event"),
            format_duration(server.clock)
        ),
    );
    let flags = [
        (server.paused, "paused".to_owned()),
        (server.blocked, format!("waiting for fsync in step {}", format_number(server.step))),
        (node.cut_off != 0, format!("cannot reach {}", node_names(node.cut_off))),
    ];
    flags.into_iter().filter(|(applies, _)| *applies).for_each(|(_, flag)| line("", flag));
    for (peer, progress) in &node.progress {
        let (peer, matched, next) = (peer.to_string(), progress.match_index, progress.next_index);
        line("peer", format!("{peer:<3} matchIndex {matched:<4} nextIndex {next}"));
    }
    text
}

fn entry_count(count: usize) -> String {
    format!("{} {}", format_number(count as u64), if count == 1 { "entry" } else { "entries" })
}

/// Formats ", snapshot at index N". Empty if there is no snapshot.
fn snapshot_suffix(snapshot_index: Index) -> String {
    if snapshot_index > 0 { format!(", snapshot at index {snapshot_index}") } else { String::new() }
}

/// Formats the log entries starting at index `from`. Entries up to `snapshot_index` are in a snapshot.
fn log(log: &[Entry], snapshot_index: Index, from: Index, node: &PausedNode) -> StyledText {
    let from = match usize::try_from(from).unwrap_or(usize::MAX) {
        0 => log.len().saturating_sub(MAX_LINES),
        from => from - 1,
    };
    if from >= log.len() {
        return text_line("no entries");
    }
    let mut text = StyledText::new();
    text.add(Style::Dim, "  index  term  command      status").end_line();
    if from > 0 {
        text.add(Style::Dim, format!("  ({} omitted)", entry_count(from))).end_line();
    }
    let remaining = log.iter().enumerate().skip(from);
    for (index, entry) in remaining.clone().take(MAX_LINES) {
        let index = index as Index + 1;
        let command = entry.command.map_or("no command".to_owned(), |command| command.to_string());
        let status = match (index <= node.look.commit_index, index <= snapshot_index) {
            (true, true) => "committed, in a snapshot",
            (true, false) => "committed",
            (false, true) => "in a snapshot",
            (false, false) => "",
        };
        let line = format!("  {index:>5}  {:>4}  {command:<12} {status}", entry.term);
        text.plain(line.trim_end()).end_line();
    }
    let omitted = remaining.count().saturating_sub(MAX_LINES);
    if omitted > 0 {
        text.add(Style::Dim, format!("  ({} omitted)", entry_count(omitted))).end_line();
    }
    text
}

fn disk_contents(node: &PausedNode) -> StyledText {
    let vote = node.hard_state.vote.map_or("none".to_owned(), |vote| vote.to_string());
    let unsynced = pluralize(node.unsynced as u64, "unsynced write");
    let state = disk_state(node.disk);
    let mut text = text_line(&format!("term {}, votedFor {vote}; {unsynced}; {state}", node.hard_state.term));
    text.append(log(&node.stored, node.covered_on_disk, 0, node));
    text
}

fn disk_state(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "disk healthy",
        DiskState::Stalled => "disk stalled",
        DiskState::Failing => "disk failing",
        DiskState::Full => "disk full",
        DiskState::Damaged => "disk corrupt",
        DiskState::Wiped => "disk wiped",
    }
}

fn in_flight_messages(debugger: &Debugger, in_flight: &[InFlightMessage]) -> StyledText {
    let now = debugger.current_stop().time;
    let trace = &debugger.stop_index().verdict.trace;
    let message_line = |message: &InFlightMessage| {
        let InFlightMessage { number, place: index, flight } = message;
        let sent: &Record = &trace[*index];
        let due = flight
            .due
            .map_or("held".to_owned(), |due| format!("due in {}", format_duration(due.saturating_sub(now))));
        let duplicate = if flight.copy { ", duplicate" } else { "" };
        let mut text = StyledText::new();
        text.add(Style::Strong, format!("  #{number:<6}"));
        text.plain(format!(
            "{:<3} -> {:<3} {}",
            flight.from.to_string(),
            flight.to.to_string(),
            describe_message(sent)
        ));
        let timing = format!(
            "   sent at {} in step {}, {due}{duplicate}",
            format_duration(sent.time),
            format_number(flight.sent_in)
        );
        text.add(Style::Dim, timing).end_line();
        text
    };
    join_or("no messages in flight", in_flight.iter().map(message_line))
}

fn pending_request(pending: &PendingRequest, now: Nanos) -> StyledText {
    let PendingRequest { client, serial, since, node, asked: attempts } = *pending;
    let attempts = if attempts > 1 { format!(", {}", pluralize(attempts, "attempt")) } else { String::new() };
    text_line(&format!(
        "c{client}#{serial:<4} sent to {node}, pending for {}{attempts}",
        format_duration(now.saturating_sub(since))
    ))
}

/// Formats the last `count` rows of the condensed trace up to the current step.
fn trace(debugger: &Debugger, count: usize) -> StyledText {
    let records = &debugger.stop_index().verdict.trace;
    let plan = debugger.plan();
    let table = Table::with_log(
        records,
        0..debugger.current_stop().noted,
        &plan.timeline,
        plan.nodes.into(),
        debugger.log(),
    );
    table.keep_last(count).render("")
}

fn causes(debugger: &Debugger, links: &[CauseLink]) -> StyledText {
    let records = &debugger.stop_index().verdict.trace;
    let link_line = |link: &CauseLink| {
        let mut text = StyledText::new();
        text.plain(line_at(records, link.place, &debugger.plan().timeline));
        if link.repeated > 0 {
            text.add(Style::Dim, format!("   (after {})", pluralize(link.repeated, "earlier repeat")));
        }
        text.end_line();
        text
    };
    join_or("this step has no recorded cause", links.iter().map(link_line))
}

fn help() -> StyledText {
    let mut text = StyledText::new();
    for command in &COMMANDS {
        let names: Vec<&str> = command.names.iter().copied().take(2).collect();
        let usage = format!("{} {}", names.join(", "), command.takes);
        text.plain("  ");
        match usage.len() < USAGE_WIDTH {
            true => text.add(Style::Strong, format!("{usage:<USAGE_WIDTH$}")),
            false => text.add(Style::Strong, usage).end_line().plain(" ".repeat(USAGE_WIDTH + 2)),
        };
        text.plain(command.about).end_line();
    }
    text.plain("  An empty line repeats the last command.").end_line();
    text
}

fn usage(command: &CommandSpec) -> StyledText {
    text_line(&format!("{}   {}", command.usage(), command.about))
}
