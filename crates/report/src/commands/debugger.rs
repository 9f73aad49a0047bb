//! Turns the answers of the debugger into text.

use crate::commands::breakpoints::{self, describe_hit, label};
use crate::sections::explanation;
use crate::sections::headline::heading;
use crate::text::format::{counted, grouped, printable};
use crate::text::styled::{Page, Style};
use crate::timeline::text::columns::Table;
use crate::timeline::text::{line_at, logged_after, message_at};
use unicode_width::UnicodeWidthStr;
use whitewater_campaign::debug::causes::{Airborne, Link, Pending};
use whitewater_campaign::debug::command::{Command, VERBS, Verb};
use whitewater_campaign::debug::still::{NodeStill, Still};
use whitewater_campaign::debug::{Answer, Debugger, Input, Reason};
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, Nanos, NodeId};
use whitewater_scenario::predicate::Mistake;
use whitewater_scenario::text::names;
use whitewater_sim::expectations::span;
use whitewater_sim::trace::{DiskState, Record};
use whitewater_sim::verdict::Verdict;

/// The default number of lines in an answer.
const LINES: usize = 20;

/// The width of the first column of `help`.
const USAGE_WIDTH: usize = 28;

/// The prompt: the step, the time, and the step at which the run was changed, if it was.
#[must_use]
pub fn prompt(debugger: &Debugger) -> String {
    let moment = debugger.moment();
    let left =
        debugger.left_at().map_or(String::new(), |step| format!(", modified at step {}", grouped(step)));
    format!("step {}, {}{left}> ", grouped(moment.step), span(moment.time))
}

/// Like [`answer`], with the breakpoints on conditions that `input` sets or lists.
#[must_use]
pub fn response(debugger: &Debugger, input: &Input, told: &Answer) -> Page {
    let Answer::Breaks(breaks) = told else { return answer(debugger, told) };
    let conditions = debugger.condition_breaks().iter().filter(|one| {
        matches!(input, Input::BreakWhen(condition) if *condition == one.condition)
            || matches!(input, Input::Command(Command::Breaks))
    });
    listed("no breakpoints", breakpoints::lines(breaks, conditions))
}

/// An answer as text.
#[must_use]
pub fn answer(debugger: &Debugger, answer: &Answer) -> Page {
    match answer {
        Answer::Here(reasons) => here(debugger, reasons),
        Answer::Breaks(breaks) => listed("no breakpoints", breakpoints::lines(breaks, [])),
        Answer::Deleted(count) => said(&format!("deleted {}", counted(*count as u64, "breakpoint"))),
        Answer::Nodes(still) => nodes(still),
        Answer::Node(still, node) => one_node(still, *node),
        Answer::Log(node, from) => log(&node.log, node.covered, *from, node),
        Answer::Disk(node) => disk(node),
        Answer::Net(flying) => net(debugger, flying),
        Answer::Clients(pending) => {
            let now = debugger.moment().time;
            listed("no pending requests", pending.iter().map(|one| waits(one, now)))
        }
        Answer::Trace(count) => trace(debugger, *count),
        Answer::Causes(links) => causes(debugger, links),
        Answer::Why(story) => explanation::told(&debugger.recording().verdict, story),
        Answer::Left => left(debugger),
        Answer::Undone => match debugger.left_at() {
            None => said("change undone; back to the original run"),
            Some(_) => said("change undone"),
        },
        Answer::Save(file, _) => said(&format!("saved to {}", printable(file))),
        Answer::Help(None) => help(),
        Answer::Help(Some(verb)) => usage(verb),
        Answer::Cannot(why) => cannot(why),
        Answer::Quit => Page::new(),
    }
}

/// The text for a command that cannot be done.
#[must_use]
pub fn cannot(why: &str) -> Page {
    let mut page = Page::new();
    page.plain("  ").add(Style::Notice, printable(why)).end_line();
    page
}

/// The error in a command, with a mark below its position.
#[must_use]
pub fn mistaken(line: &str, mistake: &Mistake) -> Page {
    const LONGEST: usize = 100;
    let mut page = Page::new();
    page.plain("  ").add(Style::Bad, printable(&mistake.message)).end_line();
    if line.len() <= LONGEST && line.is_char_boundary(mistake.at.min(line.len())) {
        let before = line[..mistake.at.min(line.len())].width();
        let width = line.get(mistake.at..mistake.at + mistake.width).map_or(1, |word| word.width());
        page.plain(format!("    {}", printable(line))).end_line();
        page.plain(format!("    {}{}", " ".repeat(before), "^".repeat(width))).end_line();
    }
    if let Some(help) = &mistake.help {
        page.plain(format!("  {}", printable(help))).end_line();
    }
    page
}

fn said(what: &str) -> Page {
    let mut page = Page::new();
    page.plain(format!("  {what}")).end_line();
    page
}

/// Joins pages, or shows the text `nothing` if there are none.
fn listed(nothing: &str, pages: impl IntoIterator<Item = Page>) -> Page {
    let mut all = Page::new();
    pages.into_iter().for_each(|page| _ = all.append(page));
    if all.is_empty() { said(nothing) } else { all }
}

/// What happened at the current moment, and why the debugger stopped here.
fn here(debugger: &Debugger, reasons: &[Reason]) -> Page {
    let records = &debugger.recording().verdict.trace;
    let range = debugger.recording().records_of(debugger.cursor());
    let mut page = Page::new();
    for place in range.clone() {
        if place < range.start + LINES {
            page.plain(line_at(records, place, &debugger.plan().timeline)).end_line();
        }
        logged_after(records, place, debugger.log()).for_each(|line| _ = page.plain(line).end_line());
    }
    if let Some(more) = range.len().checked_sub(LINES).filter(|more| *more > 0) {
        page.plain(format!("  and {}", counted(more as u64, "more line"))).end_line();
    }
    for one in debugger.condition_breaks().iter().filter(|one| one.moments.contains(&debugger.cursor())) {
        label(&mut page, one.number, &one.condition.to_string()).end_line();
    }
    reasons.iter().for_each(|why| _ = page.append(reason(debugger, why)));
    page
}

fn reason(debugger: &Debugger, reason: &Reason) -> Page {
    let mut page = Page::new();
    match reason {
        Reason::Trap(number, trap, hit) => _ = label(&mut page, *number, &describe_hit(trap, hit)),
        Reason::Finding(finding) => {
            page.plain("  ").add(Style::Bad, "FAIL ").add(Style::Strong, heading(finding.property));
            finding.facts.iter().for_each(|fact| {
                page.end_line().plain(format!("      {}", printable(&fact.text)));
                let at = format!("   at {}, step {}", span(fact.at.time), grouped(fact.at.step));
                page.add(Style::Dim, at);
            });
        }
        Reason::Start => _ = page.plain("  start of the run"),
        Reason::End => {
            _ = page.plain(format!("  end of the run: {}", outcome(&debugger.recording().verdict)))
        }
    }
    page.end_line();
    page
}

/// Names a run and gives its result.
#[must_use]
pub fn result(verdict: &Verdict) -> Page {
    let Verdict { scenario, seed, system, .. } = verdict;
    let mut page = Page::new();
    page.plain(printable(&format!("{scenario}, seed {seed}, on `{system}`: ")))
        .plain(outcome(verdict))
        .end_line();
    let facts = verdict.failures().take(1).flat_map(|finding| &finding.facts);
    facts.for_each(|fact| _ = page.append(said(&fact.text)));
    page
}

/// The result of a run.
fn outcome(verdict: &Verdict) -> String {
    match verdict.failures().next() {
        None => {
            let clean = format!("no violation in {}", counted(verdict.steps, "step"));
            verdict.unmet().fold(clean, |text, unmet| format!("{text}; {}", printable(&unmet.sentence())))
        }
        Some(finding) => format!("{} at step {}", heading(finding.property), grouped(finding.at.step)),
    }
}

fn left(debugger: &Debugger) -> Page {
    let mut page = here(debugger, &[]);
    page.plain("  ").add(Style::Notice, "run modified");
    page.plain(format!("; new result: {}", outcome(&debugger.recording().verdict))).end_line();
    page
}

/// The nodes, one on each line.
pub(crate) fn nodes(still: &Still) -> Page {
    let mut page = Page::new();
    for node in &still.nodes {
        let look = &node.look;
        page.plain(format!("  {:<3} ", node.node.to_string()));
        page.add(style(node), format!("{:<9}", part(node)));
        // A node that is down has only its disk, which holds neither commitIndex nor lastApplied.
        let (term, commit, applied, last) = match node.server.up {
            true => {
                (look.term, look.commit_index.to_string(), look.last_applied.to_string(), look.last_index)
            }
            false => (node.hard_state.term, "-".to_owned(), "-".to_owned(), last_on_disk(node)),
        };
        page.plain(format!("  term {term:<3} commit {commit:<4} applied {applied:<4} last {last:<4}"));
        let remarks = remarks(node, still.time).join(", ");
        page.plain(format!("  {remarks}").trim_end()).end_line();
    }
    page
}

/// The last index of a node's durable log. The entries that a snapshot covers may be unknown.
fn last_on_disk(node: &NodeStill) -> Index {
    node.covered_on_disk.max(node.stored.len() as Index)
}

fn part(node: &NodeStill) -> &'static str {
    match (node.server.up, node.look.role) {
        (false, _) => "down",
        (true, Role::Follower) => "follower",
        (true, Role::Candidate) => "candidate",
        (true, Role::Leader) => "leader",
    }
}

fn style(node: &NodeStill) -> Style {
    match (node.server.up, node.look.role) {
        (false, _) => Style::Bad,
        (true, Role::Follower) => Style::Plain,
        (true, Role::Candidate) => Style::Notice,
        (true, Role::Leader) => Style::Good,
    }
}

/// Unusual facts about a node, and when its timers expire.
fn remarks(node: &NodeStill, now: Nanos) -> Vec<String> {
    let NodeStill { server, cut_off, .. } = node;
    let mut remarks = Vec::new();
    let mut remark = |holds: bool, text: String| remarks.extend(holds.then_some(text));
    remark(!server.up, "on disk".to_owned());
    remark(server.paused, "paused".to_owned());
    remark(server.blocked, format!("waiting for fsync in step {}", grouped(server.step)));
    remark(server.inbox > 0, format!("{} queued", counted(server.inbox as u64, "event")));
    remark(*cut_off != 0, format!("cannot reach {}", names(*cut_off)));
    remark(node.disk != DiskState::Works, disk_state(node.disk).to_owned());
    for (timer, due) in [("election timer", server.election), ("interval timer", server.interval)] {
        if let Some(due) = due.filter(|_| server.up) {
            remark(true, format!("{timer} in {}", span(due.saturating_sub(now))));
        }
    }
    remarks
}

fn one_node(still: &Still, node: NodeId) -> Page {
    let node = &still.nodes[node.slot()];
    let NodeStill { look, server, hard_state, stored, unsynced, .. } = node;
    let last = node.log.last().map_or(String::new(), |entry| format!(" (term {})", entry.term));
    let mut page = Page::new();
    let mut line = |label: &str, text: String| {
        page.add(Style::Dim, format!("  {label:<8}")).plain(text).end_line();
    };
    if server.up {
        line(&node.node.to_string(), format!("{} in term {}", part(node), look.term));
        line(
            "log",
            format!(
                "last index {}{last}{}, commitIndex {}, lastApplied {}",
                look.last_index,
                snapshot(node.covered),
                look.commit_index,
                look.last_applied
            ),
        );
    } else {
        line(&node.node.to_string(), format!("down, with term {} on disk", hard_state.term));
        line("log", format!("last index {}{last}{} on disk", last_on_disk(node), snapshot(node.covered)));
    }
    let vote = hard_state.vote.map_or("none".to_owned(), |vote| vote.to_string());
    let unsynced = counted(*unsynced as u64, "unsynced write");
    line(
        "disk",
        format!(
            "term {}, votedFor {vote}, {} durable{}, {unsynced}, {}",
            hard_state.term,
            entries(stored.len()),
            snapshot(node.covered_on_disk),
            disk_state(node.disk)
        ),
    );
    let due = |due: Option<Nanos>| match due.filter(|_| server.up) {
        None => "not set".to_owned(),
        Some(due) => format!("in {}", span(due.saturating_sub(still.time))),
    };
    line("timers", format!("election {}, interval {}", due(server.election), due(server.interval)));
    let started = counted(server.life, "time");
    line(
        "process",
        format!(
            "started {started}, {} queued, clock {}",
            counted(server.inbox as u64, "event"),
            span(server.clock)
        ),
    );
    let shown = [
        (server.paused, "paused".to_owned()),
        (server.blocked, format!("waiting for fsync in step {}", grouped(server.step))),
        (node.cut_off != 0, format!("cannot reach {}", names(node.cut_off))),
    ];
    shown.into_iter().filter(|(holds, _)| *holds).for_each(|(_, text)| line("", text));
    for (peer, progress) in &node.progress {
        line(
            "peer",
            format!(
                "{:<3} matchIndex {:<4} nextIndex {}",
                peer.to_string(),
                progress.match_index,
                progress.next_index
            ),
        );
    }
    page
}

fn entries(count: usize) -> String {
    format!("{} {}", grouped(count as u64), if count == 1 { "entry" } else { "entries" })
}

/// Text about the snapshot that a log begins with, if there is one.
fn snapshot(covered: Index) -> String {
    if covered > 0 { format!(", snapshot at index {covered}") } else { String::new() }
}

/// The entries of a log from an index on. Entries up to `covered` are in a snapshot.
fn log(log: &[Entry], covered: Index, from: Index, node: &NodeStill) -> Page {
    let from = match usize::try_from(from).unwrap_or(usize::MAX) {
        0 => log.len().saturating_sub(LINES),
        from => from - 1,
    };
    if from >= log.len() {
        return said("no entries");
    }
    let mut page = Page::new();
    page.add(Style::Dim, "  index  term  command      status").end_line();
    if from > 0 {
        page.add(Style::Dim, format!("  ({} omitted)", entries(from))).end_line();
    }
    let there = log.iter().enumerate().skip(from);
    for (place, entry) in there.clone().take(LINES) {
        let index = place as Index + 1;
        let command = entry.command.map_or("no command".to_owned(), |command| command.to_string());
        let known = match (index <= node.look.commit_index, index <= covered) {
            (true, true) => "committed, in a snapshot",
            (true, false) => "committed",
            (false, true) => "in a snapshot",
            (false, false) => "",
        };
        let line = format!("  {index:>5}  {:>4}  {command:<12} {known}", entry.term);
        page.plain(line.trim_end()).end_line();
    }
    let more = there.count().saturating_sub(LINES);
    if more > 0 {
        page.add(Style::Dim, format!("  ({} omitted)", entries(more))).end_line();
    }
    page
}

fn disk(node: &NodeStill) -> Page {
    let vote = node.hard_state.vote.map_or("none".to_owned(), |vote| vote.to_string());
    let unsynced = counted(node.unsynced as u64, "unsynced write");
    let state = disk_state(node.disk);
    let mut page = said(&format!("term {}, votedFor {vote}; {unsynced}; {state}", node.hard_state.term));
    page.append(log(&node.stored, node.covered_on_disk, 0, node));
    page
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

fn net(debugger: &Debugger, flying: &[Airborne]) -> Page {
    let now = debugger.moment().time;
    let trace = &debugger.recording().verdict.trace;
    let one = |airborne: &Airborne| {
        let Airborne { number, place, flight } = airborne;
        let sent: &Record = &trace[*place];
        let due =
            flight.due.map_or("held".to_owned(), |due| format!("due in {}", span(due.saturating_sub(now))));
        let copy = if flight.copy { ", duplicate" } else { "" };
        let mut page = Page::new();
        page.add(Style::Strong, format!("  #{number:<6}"));
        page.plain(format!(
            "{:<3} -> {:<3} {}",
            flight.from.to_string(),
            flight.to.to_string(),
            message_at(sent)
        ));
        let when = format!("   sent at {} in step {}, {due}{copy}", span(sent.time), grouped(flight.sent_in));
        page.add(Style::Dim, when).end_line();
        page
    };
    listed("no messages in flight", flying.iter().map(one))
}

fn waits(pending: &Pending, now: Nanos) -> Page {
    let Pending { client, serial, since, node, asked } = *pending;
    let asked = if asked > 1 { format!(", {}", counted(asked, "attempt")) } else { String::new() };
    said(&format!(
        "c{client}#{serial:<4} sent to {node}, pending for {}{asked}",
        span(now.saturating_sub(since))
    ))
}

/// The last lines of the short trace up to the current moment.
fn trace(debugger: &Debugger, count: usize) -> Page {
    let records = &debugger.recording().verdict.trace;
    let plan = debugger.plan();
    let table = Table::with_log(
        records,
        0..debugger.moment().noted,
        &plan.timeline,
        plan.nodes.into(),
        debugger.log(),
    );
    table.last(count).page("")
}

fn causes(debugger: &Debugger, links: &[Link]) -> Page {
    let records = &debugger.recording().verdict.trace;
    let one = |link: &Link| {
        let mut page = Page::new();
        page.plain(line_at(records, link.place, &debugger.plan().timeline));
        if link.repeated > 0 {
            page.add(Style::Dim, format!("   (after {})", counted(link.repeated, "earlier repeat")));
        }
        page.end_line();
        page
    };
    listed("this step has no recorded cause", links.iter().map(one))
}

fn help() -> Page {
    let mut page = Page::new();
    for verb in &VERBS {
        let names: Vec<&str> = verb.names.iter().copied().take(2).collect();
        let usage = format!("{} {}", names.join(", "), verb.takes);
        page.plain("  ");
        match usage.len() < USAGE_WIDTH {
            true => page.add(Style::Strong, format!("{usage:<USAGE_WIDTH$}")),
            false => page.add(Style::Strong, usage).end_line().plain(" ".repeat(USAGE_WIDTH + 2)),
        };
        page.plain(verb.about).end_line();
    }
    page.plain("  An empty line repeats the last command.").end_line();
    page
}

fn usage(verb: &Verb) -> Page {
    said(&format!("{}   {}", verb.usage(), verb.about))
}
