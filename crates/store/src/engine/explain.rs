//! Describes a failure: the requests with their file operations, what the crash lost, and what was loaded.

use crate::disk::Model;
use crate::disk::crash_point::WHOLE;
use crate::disk::image::Change;
use crate::engine::abridge::{Role, Row, abridge};
use crate::engine::diagnose::{Diagnosis, waiver};
use crate::engine::failure::{Failure, Flip};
use crate::engine::history::request_text;
use crate::engine::host::{Event, Operation, WRITEBACK_CALL};
use crate::engine::session::{Crash, Session};
use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{EntryId, Request, log_text};
use serde::{Deserialize, Serialize};

/// The rows that a small terminal has for the requests and the facts together.
const MAX_ROWS: usize = 14;

/// The facts get this many of them. The rest of a stack trace says less than the requests do.
const MIN_FACT_ROWS: usize = 4;
const MAX_FACT_ROWS: usize = 6;

/// The columns that it has for one row.
const MAX_COLUMNS: usize = 74;

/// The marks of file operations start at this column, unless the operation is longer.
const MARK_COLUMN: usize = 44;

const MAX_MESSAGE_LINES: usize = 12;

/// The explanation of a failure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// What went wrong after which fault.
    pub heading: String,
    /// The likely cause.
    pub cause: Option<String>,
    /// How to fix it.
    pub remedy: Option<String>,
    /// The requests, with only as many file operations as fit a small terminal.
    pub why: Vec<String>,
    /// The requests with all of their file operations.
    pub trace: Vec<String>,
    /// What was expected and what was loaded, or the store's message.
    pub facts: Vec<String>,
    /// The weakest model that fails, if the failure needs a crash.
    pub model: Option<String>,
}

/// Explains a failure, with what [`diagnose`](crate::engine::diagnose::diagnose) has found.
#[must_use]
pub fn explain(failure: &Failure, is_shrunk: bool, diagnosis: Option<Diagnosis>) -> Explanation {
    let Failure { session, crash, violation, .. } = failure;
    let needs_crash = !violation.symptom.needs_no_folder() && failure.flip.is_none();
    let mut blocks = Vec::new();
    if let Some(restart) = &session.restart {
        // After a kill, the second crash decides which changes of the first session are lost.
        let marks = if restart.crash.model == Model::Kill {
            (&**session, crash)
        } else {
            (&*restart.session, &restart.crash)
        };
        blocks = request_blocks(&restart.session, restart.crash.point, marks);
        blocks.push(Block::marker(crash_text(&restart.session, &restart.crash)));
    }
    blocks.extend(request_blocks(session, crash.point, (session, crash)));
    blocks.extend(needs_crash.then(|| Block::marker(crash_text(session, crash))));
    blocks.extend(failure.flip.iter().map(|Flip { path, offset, bit }| {
        Block::marker(&format!("bit {bit} of byte {offset} of {path} is flipped"))
    }));
    let mut facts = fact_lines(violation);
    facts.extend(waiver(failure).filter(|_| is_shrunk).map(str::to_owned));
    let fact_rows: usize = facts.iter().map(|fact| fact.chars().count().div_ceil(MAX_COLUMNS)).sum();
    let max_rows = MAX_ROWS - fact_rows.clamp(MIN_FACT_ROWS, MAX_FACT_ROWS);
    Explanation {
        heading: failure.title(),
        cause: diagnosis.map(|(cause, _)| cause.to_owned()),
        remedy: diagnosis.map(|(_, remedy)| remedy.to_owned()),
        trace: blocks.iter().flat_map(Block::full_lines).collect(),
        why: abridge(&fold(&blocks, max_rows, !failure.needs_no_fault()), max_rows),
        facts,
        model: ((needs_crash && !failure.needs_no_fault()) || session.restart.is_some())
            .then(|| failure.model().description().to_owned()),
    }
}

pub(super) fn fact_lines(Violation { symptom, facts, .. }: &Violation) -> Vec<String> {
    let caption = match symptom.needs_no_folder() {
        true if *symptom == Symptom::FilesPileUp => "In the folder:",
        true => "The last request:",
        false => "After the restart:",
    };
    let lines = facts.iter().take(MAX_MESSAGE_LINES).map(|fact| format!("  {fact}"));
    [caption.to_owned()].into_iter().chain(lines).collect()
}

fn crash_text(session: &Session, crash: &Crash) -> &'static str {
    match (crash.model, session.is_closed(crash.point)) {
        (Model::Kill, true) => "the store has closed",
        (Model::Kill, false) => "the process is killed",
        (Model::InOrder | Model::Pages | Model::Sectors | Model::Posix, _) => "the power fails",
    }
}

/// A request and its file operations, or a crash.
struct Block {
    title: String,
    operations: Vec<OperationLine>,
    is_marker: bool,
}

#[derive(Clone)]
struct OperationLine {
    call: &'static str,
    path: String,
    details: String,
    /// What became of its changes, unless they were durable.
    mark: String,
    role: Role,
}

impl OperationLine {
    fn text(&self, is_abridged: bool) -> String {
        let Self { call, path, details, .. } = self;
        let mut operation = format!("  {call} {path}{details}");
        // The terminal must not cut off the mark.
        let room = MAX_COLUMNS.saturating_sub(self.mark.len() + 2).max(MARK_COLUMN);
        if is_abridged && operation.chars().count() > room {
            let paths = Vec::from_iter([&path[..]].into_iter().chain(details.strip_prefix(" to ")));
            let max_chars = (room - format!("  {call}  to ").len()) / paths.len();
            let paths = Vec::from_iter(paths.into_iter().map(|path| shorten(path, max_chars)));
            operation = format!("  {call} {}", paths.join(" to "));
        }
        format!("{operation:<MARK_COLUMN$}  {}", self.mark).trim_end().to_owned()
    }
}

impl Block {
    fn marker(text: &str) -> Self {
        Self { title: format!("-- {text} --"), operations: Vec::new(), is_marker: true }
    }

    fn full_lines(&self) -> Vec<String> {
        let operations = self.operations.iter().map(|operation| operation.text(false));
        [self.title.clone()].into_iter().chain(operations).collect()
    }

    /// One row for each run of similar operations.
    fn operation_rows(&self) -> Vec<Row> {
        let is_similar =
            |a: &OperationLine, b: &OperationLine| (a.call, &a.path, &a.mark) == (b.call, &b.path, &b.mark);
        let row = |run: &[OperationLine]| {
            let details =
                if run.len() > 1 { format!(", {} times", run.len()) } else { run[0].details.clone() };
            Row { role: run[0].role, text: OperationLine { details, ..run[0].clone() }.text(true) }
        };
        self.operations.chunk_by(is_similar).map(row).collect()
    }
}

/// Replaces the middle of a long text with an ellipsis.
fn shorten(text: &str, max_chars: usize) -> String {
    let characters = Vec::from_iter(text.chars());
    let (start_len, end_len) = (max_chars / 2, (max_chars - 1) / 2);
    match characters.len() > max_chars {
        true => characters[..start_len]
            .iter()
            .chain(&['…'])
            .chain(&characters[characters.len() - end_len..])
            .collect(),
        false => text.to_owned(),
    }
}

/// Hides the file operations of the earliest requests that lost nothing, until the rest fits.
fn fold(blocks: &[Block], max_rows: usize, has_fault: bool) -> Vec<Row> {
    let mut ends = Vec::from_iter((0..blocks.len()).filter(|position| blocks[*position].is_marker));
    ends.extend(ends.is_empty().then_some(blocks.len()));
    // The operations before a crash matter most. Without a fault, the last ones matter no more than any others.
    let last_before =
        |end: usize| blocks[..end].iter().rposition(|block| has_fault && !block.operations.is_empty());
    let last_with_operations = Vec::from_iter(ends.into_iter().filter_map(last_before));
    let rows = |hidden_count: usize| {
        let (mut rows, mut can_join) = (Vec::<Row>::new(), false);
        for (position, block) in blocks.iter().enumerate() {
            let is_essential = last_with_operations.contains(&position)
                || block.operations.iter().any(|line| line.role != Role::Operation);
            let operations =
                if position < hidden_count && !is_essential { Vec::new() } else { block.operation_rows() };
            // An operation belongs to the last request of the line above it, so only bare requests share a line.
            let is_bare = position < hidden_count && operations.is_empty() && !block.is_marker;
            let role = if block.is_marker { Role::Marker } else { Role::Request };
            match rows
                .last_mut()
                .filter(|row| can_join && is_bare && row.text.len() + block.title.len() + 2 <= MAX_COLUMNS)
            {
                Some(row) => row.text.extend(["; ", &block.title]),
                None => rows.push(Row { role, text: block.title.clone() }),
            }
            rows.extend(operations);
            can_join = is_bare;
        }
        rows
    };
    let mut candidates = (blocks.len().saturating_sub(max_rows)..blocks.len()).map(rows);
    candidates.find(|rows| rows.len() <= max_rows).unwrap_or_else(|| rows(blocks.len()))
}

/// Joins the answered requests of each fill into one block.
fn join_fills(session: &Session, answered: usize, blocks: &mut Vec<Block>) {
    let is_truncation =
        |position| matches!(session.history.requests.get(position), Some(Request::Truncate { .. }));
    for fill in session
        .history
        .fills
        .iter()
        .rev()
        .map(|fill| fill.start + usize::from(is_truncation(fill.start))..fill.end.min(answered))
        .filter(|fill| fill.len() > 2)
    {
        let entries = Vec::from_iter(
            session.history.requests[fill.clone()].iter().flat_map(Request::values).map(EntryId::of),
        );
        let title = format!("append {} in {} synced batches", log_text(&entries), fill.len().div_ceil(2));
        let operations = blocks.drain(fill.clone()).flat_map(|block| block.operations).collect();
        blocks.insert(fill.start, Block { title, operations, is_marker: false });
    }
}

/// The requests of a session up to `point`. `marks` is the crash that decides what is lost.
fn request_blocks(session: &Session, point: usize, marks: (&Session, &Crash)) -> Vec<Block> {
    let new_block =
        |request| Block { title: request_text(request), operations: Vec::new(), is_marker: false };
    let mut blocks =
        Vec::from_iter(session.history.requests.iter().take(session.answered(point) + 1).map(new_block));
    let mut answered = 0;
    for (number, event) in session.events(point) {
        match event {
            Event::Response => answered += 1,
            Event::Operation(operation) => {
                // A background thread may work on after the last response.
                let position = answered.min(blocks.len() - 1);
                blocks[position].operations.push(operation_line(operation, number, marks));
            }
        }
    }
    for position in session.recording.retried.iter().filter(|position| **position <= answered) {
        blocks[*position].title += " (fails, and is sent again)";
    }
    if let Some(block) = blocks.get_mut(answered) {
        let has_failed = session.recording.error.is_some() && point == session.end();
        match (has_failed, block.operations.is_empty() && answered > 0) {
            (true, _) => block.title += " (fails)",
            // Nothing shows that this request has begun.
            (false, true) => _ = blocks.pop(),
            (false, false) => block.title += " (no response yet)",
        }
    }
    join_fills(session, answered, &mut blocks);
    blocks
}

fn operation_line(
    operation: &Operation,
    event: usize,
    (session, crash): (&Session, &Crash),
) -> OperationLine {
    let start = session.timeline.changes.partition_point(|timed| timed.event < event);
    let changes =
        (start..).zip(&session.timeline.changes[start..]).take_while(|(_, timed)| timed.event == event);
    let lost = Vec::from_iter(
        changes.clone().filter_map(|(position, timed)| Some((&timed.change, *crash.loss.get(&position)?))),
    );
    let is_unsynced = changes.clone().any(|(_, timed)| !timed.is_durable(crash.point, crash.model));
    let loses_all_data = changes
        .filter(|(position, _)| !crash.loss.contains_key(position))
        .all(|(_, timed)| matches!(timed.change, Change::Grow(..)));
    let mark = match (operation.injected, &lost[..]) {
        (Some(error), _) => error.to_owned(),
        (None, []) if is_unsynced && crash.model != Model::Kill => "not synced, kept".to_owned(),
        (None, []) if operation.call == WRITEBACK_CALL => "makes nothing durable".to_owned(),
        (None, []) => String::new(),
        (None, _) if loses_all_data && lost.iter().all(|(_, mask)| *mask == WHOLE) => {
            let keeps_size = lost.len() < operation.changes.len();
            if keeps_size { "LOST, but not the size" } else { "LOST" }.to_owned()
        }
        (None, _) => format!("LOST: {}", lost_parts(&lost, &operation.changes)),
    };
    let role = match (operation.injected, &lost[..]) {
        (Some(_), _) => Role::Error,
        (None, []) => Role::Operation,
        (None, _) => Role::Loss,
    };
    let Operation { call, path, details, .. } = operation.clone();
    OperationLine { call, path, details, mark, role }
}

fn lost_parts(lost: &[(&Change, u8)], changes: &[Change]) -> String {
    let is_growth = |change: &Change| matches!(change, Change::Grow(..));
    let grows = changes.iter().any(is_growth);
    let loses_size =
        lost.iter().any(|(change, _)| Some(*change) == changes.iter().rfind(|change| is_growth(change)));
    let page = |(change, mask): &(&Change, u8)| {
        if let Change::Data(_, number, _) = change { Some((*number, *mask)) } else { None }
    };
    match Vec::from_iter(lost.iter().filter_map(page))[..] {
        [] => "its new size".to_owned(),
        // The file has grown past a lost page, which then reads as zeros or as its old content.
        [(number, WHOLE)] if !loses_size && grows => format!("page {number}, not the size"),
        [(number, WHOLE)] => format!("page {number}"),
        [(number, mask)] if mask.count_ones() == 1 => {
            format!("sector {} of page {number}", mask.trailing_zeros())
        }
        [(number, mask)] => format!("{} sectors of page {number}", mask.count_ones()),
        [(first, _), (second, _)] => format!("pages {first} and {second}"),
        ref pages => format!("{} pages from page {}", pages.len(), pages[0].0),
    }
}
