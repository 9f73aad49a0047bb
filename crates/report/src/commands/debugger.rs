//! Formats the debugger's responses as text.

use crate::commands::breakpoints::{self, append_breakpoint_label, describe_hit};
use crate::sections::explanation;
use crate::sections::headline::violation_heading;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText};
use crate::timeline::append_fields::AppendFields;
use crate::timeline::trace::columns::ShortTraceTable;
use crate::timeline::trace::{
    RecordDescriber, describe_message, format_trace_line, log_lines_after, trace_line_at,
};
use unicode_width::UnicodeWidthStr;
use whitewater_campaign::debug::causes::{CauseLink, InFlightMessage, PendingRequest};
use whitewater_campaign::debug::command::{COMMANDS, CommandSpec};
use whitewater_campaign::debug::paused::{PausedCluster, PausedNode};
use whitewater_campaign::debug::{Debugger, Response, StopReason};
use whitewater_campaign::recording::indexed_trace::begins_step;
use whitewater_campaign::role_name;
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, Nanos, NodeId};
use whitewater_scenario::predicate::SyntaxError;
use whitewater_scenario::text::{format_duration, node_names};
use whitewater_sim::trace::{DiskState, Record};
use whitewater_sim::verdict::Verdict;

/// The maximum number of trace lines or log entries that one debugger response shows.
const MAX_RESPONSE_LINES: usize = 20;

/// The max width of a line of the debugger's help text.
const HELP_WIDTH: usize = 79;

/// The width of the column of headings in the debugger's help text.
const HELP_HEADING_WIDTH: usize = 12;

/// The groups of the help text, each as the name of its first command and its heading.
const HELP_GROUPS: [(&str, &str); 5] =
    [("step", "Move"), ("break", "Stop"), ("print", "Inspect"), ("crash", "Modify"), ("save", "Session")];

/// Formats the debugger prompt: the current step, the virtual time and, if the user has modified
/// the run, the step of the first modification.
#[must_use]
pub fn prompt(debugger: &Debugger) -> String {
    let current_stop = debugger.current_stop();
    let modified_suffix = debugger
        .first_edit_step()
        .map_or(String::new(), |step| format!(", modified at step {}", format_number(step)));
    format!(
        "step {}, {}{modified_suffix}> ",
        format_number(current_stop.step_for_goto()),
        format_duration(current_stop.time)
    )
}

/// Formats the debugger's response to a command.
#[must_use]
pub fn format_response(debugger: &Debugger, response: &Response) -> StyledText {
    match response {
        Response::Here(stop_reasons) => format_current_step(debugger, stop_reasons),
        Response::Breaks(breakpoints) => {
            concat_or_placeholder("no breakpoints", breakpoints::breakpoint_lines(breakpoints))
        }
        Response::Deleted(count) => text_line(&format!("deleted {}", pluralize(*count as u64, "breakpoint"))),
        Response::Nodes(cluster) => format_node_statuses(cluster),
        Response::Node(cluster, node) => {
            let mut text = format_node_details(cluster, *node);
            text.append(own_fields_hint(debugger, *node));
            text
        }
        Response::Log(node, first_index) => format_log(&node.log, node.covered, *first_index, node),
        Response::Disk(node) => format_disk_contents(node),
        Response::Net(in_flight) => format_in_flight_messages(debugger, in_flight),
        Response::Clients(pending_requests) => {
            let now = debugger.current_stop().time;
            concat_or_placeholder(
                "no pending requests",
                pending_requests.iter().map(|request| format_pending_request(request, now)),
            )
        }
        Response::Trace(count) => format_trace(debugger, *count),
        Response::Causes(causal_chain) => format_causal_chain(debugger, causal_chain),
        Response::Why(explanation) => {
            explanation::explanation_text(&debugger.stop_table().verdict, explanation)
        }
        Response::Left => format_modified_run(debugger),
        Response::Undone => match debugger.first_edit_step() {
            None => text_line("change undone; back to the original run"),
            Some(_) => text_line("change undone"),
        },
        Response::Save(file, _) => text_line(&format!("saved to {}", printable(file))),
        Response::Help(None) => format_help(),
        Response::Help(Some(command)) => format_usage(command),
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

/// Formats a syntax error in a debugger command, with carets under the offending text.
#[must_use]
pub fn syntax_error(line: &str, error: &SyntaxError) -> StyledText {
    const MAX_ECHOED_LINE_LEN: usize = 100;
    let mut text = StyledText::new();
    text.plain("  ").add(Style::Bad, printable(&error.message)).end_line();
    if line.len() <= MAX_ECHOED_LINE_LEN && line.is_char_boundary(error.at.min(line.len())) {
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
fn concat_or_placeholder(placeholder: &str, parts: impl IntoIterator<Item = StyledText>) -> StyledText {
    let mut joined = StyledText::new();
    parts.into_iter().for_each(|text| _ = joined.append(text));
    if joined.is_empty() { text_line(placeholder) } else { joined }
}

/// Formats the trace records of the current step and the reasons why the debugger stopped.
fn format_current_step(debugger: &Debugger, stop_reasons: &[StopReason]) -> StyledText {
    let records = &debugger.stop_table().verdict.trace;
    let step_records = debugger.stop_table().records_of(debugger.cursor());
    let mut text = StyledText::new();
    let mut describer = RecordDescriber::new(records, &debugger.plan().timeline).with_log(debugger.log());
    for record_index in step_records.clone() {
        if record_index < step_records.start + MAX_RESPONSE_LINES {
            text.plain(format_trace_line(&records[record_index], &describer.describe(record_index)))
                .end_line();
        }
        log_lines_after(records, record_index, debugger.log())
            .for_each(|line| _ = text.plain(line).end_line());
    }
    if let Some(omitted_count) =
        step_records.len().checked_sub(MAX_RESPONSE_LINES).filter(|omitted_count| *omitted_count > 0)
    {
        text.plain(format!("  and {}", pluralize(omitted_count as u64, "more line"))).end_line();
    }
    stop_reasons.iter().for_each(|reason| _ = text.append(format_stop_reason(debugger, reason)));
    text
}

fn format_stop_reason(debugger: &Debugger, reason: &StopReason) -> StyledText {
    let mut text = StyledText::new();
    match reason {
        StopReason::Trap(number, breakpoint, hit) => {
            _ = append_breakpoint_label(&mut text, *number, &describe_hit(breakpoint, hit))
        }
        StopReason::Finding(violation) => {
            text.plain("  ").add(Style::Bad, "FAIL ").add(Style::Strong, violation_heading(violation));
            violation.facts.iter().for_each(|detail| {
                text.end_line().plain(format!("      {}", printable(&detail.text)));
                let time_and_step = format!(
                    "   at {}, step {}",
                    format_duration(detail.at.time),
                    format_number(detail.at.step)
                );
                text.add(Style::Dim, time_and_step);
            });
        }
        StopReason::Start => _ = text.plain("  start of the run"),
        StopReason::End => {
            _ = text.plain(format!("  end of the run: {}", describe_outcome(&debugger.stop_table().verdict)))
        }
    }
    text.end_line();
    text
}

/// Formats the scenario, seed and system under test of a run, followed by the run's outcome.
#[must_use]
pub fn result(verdict: &Verdict) -> StyledText {
    let Verdict { scenario, seed, system, .. } = verdict;
    let mut text = StyledText::new();
    text.plain(printable(&format!("{scenario}, seed {seed}, on `{system}`: ")))
        .plain(describe_outcome(verdict))
        .end_line();
    let details = verdict.failures().take(1).flat_map(|violation| &violation.facts);
    details.for_each(|detail| _ = text.append(text_line(&detail.text)));
    text
}

/// Describes the first violation of a run or, if there is none, its unmet expectations.
fn describe_outcome(verdict: &Verdict) -> String {
    match verdict.failures().next() {
        None => {
            let no_violation_text = format!("no violation in {}", pluralize(verdict.steps, "step"));
            verdict.unmet().fold(no_violation_text, |summary, unmet_expectation| {
                format!("{summary}; {}", printable(&unmet_expectation.sentence()))
            })
        }
        Some(violation) => {
            format!("{} at step {}", violation_heading(violation), format_number(violation.at.step))
        }
    }
}

fn format_modified_run(debugger: &Debugger) -> StyledText {
    let mut text = format_current_step(debugger, &[]);
    text.plain("  ").add(Style::Notice, "run modified");
    text.plain(format!("; new result: {}", describe_outcome(&debugger.stop_table().verdict))).end_line();
    text
}

/// Formats one status line per node.
pub(crate) fn format_node_statuses(cluster: &PausedCluster) -> StyledText {
    let mut text = StyledText::new();
    for node in &cluster.nodes {
        let state = &node.look;
        text.plain(format!("  {:<3} ", node.node.to_string()));
        text.add(role_style(node), format!("{:<9}", role_or_down(node)));
        // For a crashed node, show only what is on its disk: commitIndex and lastApplied are lost in a crash.
        let (term, commit_index, last_applied, last_index) = match node.server.up {
            true => {
                (state.term, state.commit_index.to_string(), state.last_applied.to_string(), state.last_index)
            }
            false => (node.hard_state.term, "-".to_owned(), "-".to_owned(), last_durable_index(node)),
        };
        text.plain(format!(
            "  term {term:<3} commit {commit_index:<4} applied {last_applied:<4} last {last_index:<4}"
        ));
        let notes = describe_node_conditions(node, cluster.time).join(", ");
        text.plain(format!("  {notes}").trim_end()).end_line();
    }
    text
}

/// Returns the last index of a node's durable log. The snapshot index is a lower bound, because the
/// stored log may lack the entries that the snapshot covers.
fn last_durable_index(node: &PausedNode) -> Index {
    node.covered_on_disk.max(node.stored.len() as Index)
}

fn role_or_down(node: &PausedNode) -> &'static str {
    if node.server.up { role_name(node.look.role) } else { "down" }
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
fn describe_node_conditions(node: &PausedNode, now: Nanos) -> Vec<String> {
    let PausedNode { server: process, cut_off: unreachable_nodes, .. } = node;
    let mut notes = Vec::new();
    let mut add_note_if = |applies: bool, note: String| notes.extend(applies.then_some(note));
    add_note_if(!process.up, "on disk".to_owned());
    add_note_if(process.paused, "paused".to_owned());
    add_note_if(process.blocked, format!("blocked in step {}", format_number(process.step)));
    add_note_if(process.inbox > 0, format!("{} queued", pluralize(process.inbox as u64, "event")));
    add_note_if(*unreachable_nodes != 0, format!("cannot reach {}", node_names(*unreachable_nodes)));
    add_note_if(node.disk != DiskState::Works, describe_disk_state(node.disk).to_owned());
    for (timer, deadline) in [("election timer", process.election), ("interval timer", process.interval)] {
        if let Some(deadline) = deadline.filter(|_| process.up) {
            add_note_if(true, format!("{timer} in {}", format_duration(deadline.saturating_sub(now))));
        }
    }
    notes
}

/// The simulator sees only what a node reports, so its other fields need the debugger of its language.
fn own_fields_hint(debugger: &Debugger, node: NodeId) -> StyledText {
    let stop = debugger.current_stop();
    let mut later_records = debugger.stop_table().verdict.trace.iter().skip(stop.noted);
    let next_step = later_records
        .find(|record| record.node == node && record.step > stop.step && begins_step(record.what));
    // A modified run has other steps than the one that `--pause-at` would repeat.
    let is_original = debugger.first_edit_step().is_none();
    let mut text = StyledText::new();
    if let Some(Record { step, .. }) = next_step.filter(|_| is_original) {
        text.add(Style::Dim, format!("  for its own fields, replay with `--pause-at {step}`, its next step"))
            .end_line();
    }
    text
}

fn format_node_details(cluster: &PausedCluster, node: NodeId) -> StyledText {
    let node = &cluster.nodes[node.slot()];
    let PausedNode { look: raft_state, server: process, hard_state, stored: durable_log, .. } = node;
    let last_term = node.log.last().map_or(String::new(), |entry| format!(" (term {})", entry.term));
    let mut text = StyledText::new();
    let mut add_row = |label: &str, value: String| {
        text.add(Style::Dim, format!("  {label:<8}")).plain(value).end_line();
    };
    if process.up {
        add_row(&node.node.to_string(), format!("{} in term {}", role_or_down(node), raft_state.term));
        add_row(
            "log",
            format!(
                "last index {}{last_term}{}, commitIndex {}, lastApplied {}",
                raft_state.last_index,
                snapshot_suffix(node.covered),
                raft_state.commit_index,
                raft_state.last_applied
            ),
        );
    } else {
        add_row(&node.node.to_string(), format!("down, with term {} on disk", hard_state.term));
        let (last_index, snapshot) = (last_durable_index(node), snapshot_suffix(node.covered));
        add_row("log", format!("last index {last_index}{last_term}{snapshot} on disk"));
    }
    let vote = hard_state.vote.map_or("none".to_owned(), |vote| vote.to_string());
    let unsynced_writes = pluralize(node.unsynced as u64, "unsynced write");
    add_row(
        "disk",
        format!(
            "term {}, votedFor {vote}, {} durable{}, {unsynced_writes}, {}",
            hard_state.term,
            format_entry_count(durable_log.len()),
            snapshot_suffix(node.covered_on_disk),
            describe_disk_state(node.disk)
        ),
    );
    let format_deadline = |deadline: Option<Nanos>| match deadline.filter(|_| process.up) {
        None => "not set".to_owned(),
        Some(deadline) => format!("in {}", format_duration(deadline.saturating_sub(cluster.time))),
    };
    add_row(
        "timers",
        format!(
            "election {}, interval {}",
            format_deadline(process.election),
            format_deadline(process.interval)
        ),
    );
    let start_count = pluralize(process.life, "time");
    add_row(
        "process",
        format!(
            "started {start_count}, {} queued, clock {}",
            pluralize(process.inbox as u64, "event"),
            format_duration(process.clock)
        ),
    );
    let status_flags = [
        (process.paused, "paused".to_owned()),
        (process.blocked, format!("blocked in step {}", format_number(process.step))),
        (node.cut_off != 0, format!("cannot reach {}", node_names(node.cut_off))),
    ];
    status_flags.into_iter().filter(|(applies, _)| *applies).for_each(|(_, flag)| add_row("", flag));
    for (peer, progress) in &node.progress {
        let (peer, match_index, next_index) = (peer.to_string(), progress.match_index, progress.next_index);
        add_row("peer", format!("{peer:<3} matchIndex {match_index:<4} nextIndex {next_index}"));
    }
    text
}

fn format_entry_count(count: usize) -> String {
    format!("{} {}", format_number(count as u64), if count == 1 { "entry" } else { "entries" })
}

/// Formats ", snapshot at index N". Empty if there is no snapshot.
fn snapshot_suffix(snapshot_index: Index) -> String {
    if snapshot_index > 0 { format!(", snapshot at index {snapshot_index}") } else { String::new() }
}

/// Formats the log entries starting at index `first_index`. Entries up to `snapshot_index` are in a snapshot.
fn format_log(log: &[Entry], snapshot_index: Index, first_index: Index, node: &PausedNode) -> StyledText {
    let skipped_count = match usize::try_from(first_index).unwrap_or(usize::MAX) {
        0 => log.len().saturating_sub(MAX_RESPONSE_LINES),
        first_index => first_index - 1,
    };
    if skipped_count >= log.len() {
        return text_line("no entries");
    }
    let mut text = StyledText::new();
    text.add(Style::Dim, "  index  term  command      status").end_line();
    if skipped_count > 0 {
        text.add(Style::Dim, format!("  ({} omitted)", format_entry_count(skipped_count))).end_line();
    }
    let remaining_entries = log.iter().enumerate().skip(skipped_count);
    for (index, entry) in remaining_entries.clone().take(MAX_RESPONSE_LINES) {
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
    let omitted_count = remaining_entries.count().saturating_sub(MAX_RESPONSE_LINES);
    if omitted_count > 0 {
        text.add(Style::Dim, format!("  ({} omitted)", format_entry_count(omitted_count))).end_line();
    }
    text
}

fn format_disk_contents(node: &PausedNode) -> StyledText {
    let vote = node.hard_state.vote.map_or("none".to_owned(), |vote| vote.to_string());
    let unsynced_writes = pluralize(node.unsynced as u64, "unsynced write");
    let state = describe_disk_state(node.disk);
    let mut text =
        text_line(&format!("term {}, votedFor {vote}; {unsynced_writes}; {state}", node.hard_state.term));
    text.append(format_log(&node.stored, node.covered_on_disk, 0, node));
    text
}

fn describe_disk_state(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "disk healthy",
        DiskState::Stalled => "disk stalled",
        DiskState::Failing => "disk failing",
        DiskState::Full => "disk full",
        DiskState::Damaged => "disk corrupt",
        DiskState::Wiped => "disk wiped",
    }
}

fn format_in_flight_messages(debugger: &Debugger, in_flight: &[InFlightMessage]) -> StyledText {
    let now = debugger.current_stop().time;
    let trace = &debugger.stop_table().verdict.trace;
    let fields = AppendFields::detect(trace);
    let message_line = |message: &InFlightMessage| {
        let InFlightMessage { number: message_id, place: record_index, flight: transit } = message;
        let send_record: &Record = &trace[*record_index];
        let arrival_text = transit.due.map_or("held".to_owned(), |arrival_time| {
            format!("due in {}", format_duration(arrival_time.saturating_sub(now)))
        });
        let duplicate_suffix = if transit.copy { ", duplicate" } else { "" };
        let mut text = StyledText::new();
        text.add(Style::Strong, format!("  #{message_id:<6}"));
        text.plain(format!(
            "{:<3} -> {:<3} {}",
            transit.from.to_string(),
            transit.to.to_string(),
            describe_message(send_record, fields)
        ));
        let timing = format!(
            "   sent at {} in step {}, {arrival_text}{duplicate_suffix}",
            format_duration(send_record.time),
            format_number(transit.sent_in)
        );
        text.add(Style::Dim, timing).end_line();
        text
    };
    concat_or_placeholder("no messages in flight", in_flight.iter().map(message_line))
}

fn format_pending_request(request: &PendingRequest, now: Nanos) -> StyledText {
    let PendingRequest { client, serial: request_number, since: sent_at, node, asked: attempts } = *request;
    let attempts = if attempts > 1 { format!(", {}", pluralize(attempts, "attempt")) } else { String::new() };
    text_line(&format!(
        "c{client}#{request_number:<4} sent to {node}, pending for {}{attempts}",
        format_duration(now.saturating_sub(sent_at))
    ))
}

/// Formats the last `count` rows of the event trace (one column per node), ending at the current
/// step.
fn format_trace(debugger: &Debugger, count: usize) -> StyledText {
    let records = &debugger.stop_table().verdict.trace;
    let plan = debugger.plan();
    let (end, node_count) = (debugger.current_stop().noted, plan.nodes.into());
    let build_table =
        |range| ShortTraceTable::with_log(records, range, &plan.timeline, node_count, debugger.log());
    ShortTraceTable::last_rows(count, end, build_table).render("")
}

fn format_causal_chain(debugger: &Debugger, causal_chain: &[CauseLink]) -> StyledText {
    let records = &debugger.stop_table().verdict.trace;
    let format_cause = |link: &CauseLink| {
        let mut text = StyledText::new();
        text.plain(trace_line_at(records, link.place, &debugger.plan().timeline));
        if link.repeated > 0 {
            text.add(Style::Dim, format!("   (after {})", pluralize(link.repeated, "earlier repeat")));
        }
        text.end_line();
        text
    };
    concat_or_placeholder("this step has no recorded cause", causal_chain.iter().map(format_cause))
}

/// Lists every command with its arguments, in groups that fit one screen together.
fn format_help() -> StyledText {
    const GAP: &str = "   ";
    let heading_of = |command: &CommandSpec| {
        HELP_GROUPS.iter().find(|(name, _)| command.names.contains(name)).map(|(_, heading)| *heading)
    };
    let (mut text, mut column) = (StyledText::new(), 0);
    for command in &COMMANDS {
        let names = command.names[..command.names.len().min(2)].join("|");
        let arguments = format!(" {}", command.takes).trim_end().to_owned();
        let (heading, width) = (heading_of(command), names.len() + arguments.len());
        if heading.is_none() && column + GAP.len() + width <= HELP_WIDTH {
            text.plain(GAP);
            column += GAP.len() + width;
        } else {
            if column > 0 {
                text.end_line();
            }
            let heading = format!("  {}", heading.unwrap_or_default());
            text.plain(format!("{heading:<HELP_HEADING_WIDTH$}"));
            column = HELP_HEADING_WIDTH + width;
        }
        text.add(Style::Strong, names).plain(arguments);
    }
    text.end_line().end_line();
    text.append(text_line("`help COMMAND` explains a command. An empty line repeats the last command."));
    text
}

fn format_usage(command: &CommandSpec) -> StyledText {
    let mut text = StyledText::new();
    text.plain("  ").add(Style::Strong, command.usage()).end_line();
    text.plain(format!("      {}", command.about)).end_line();
    text
}
