//! Turns steps into requests, and records the states that they lead through.
//!
//! The requests are those of a correct node: it enters a term before it stores that term's entries, never
//! reuses an index and term for other data, and compacts only what a durable snapshot covers.

use crate::engine::content::Content;
use crate::engine::expectation::{Expectation, State};
use crate::engine::script::{CATCH_UP_ENTRIES, Step};
use crate::protocol::{Declarations, Entry, EntryId, ORDINARY_BYTES, Part, Request, log_text};
use std::borrow::Cow;
use std::ops::Range;

const NODE_COUNT: u64 = 3;

/// The size of the entry that replaces a log that conflicts with its snapshot.
const REPLACEMENT_BYTES: u32 = 16;

/// What is known once a request has been sent, and once it has been answered.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    /// The number of states that the request may have reached.
    state_count: usize,
    /// After its response: for each part, the oldest state that a store may load.
    oldest: [usize; Part::ALL.len()],
    /// The same, if `sync` also covers what was only loaded.
    strictly_oldest: usize,
}

/// The requests of one life of the store.
#[derive(Clone, Debug)]
pub(crate) struct History {
    pub(crate) requests: Vec<Request>,
    /// For each request, the position of the step that caused it.
    pub(crate) request_steps: Vec<usize>,
    /// The positions of the requests of each [`Step::Fill`]. The states in between are not noted.
    pub(crate) fills: Vec<Range<usize>>,
    /// The position of the first request of a [`Step::LateCompaction`].
    pub(crate) late_compaction: Option<usize>,
    /// One for each request, after one for the time before the first.
    bounds: Vec<Bounds>,
    states: Vec<State>,
    state: State,
    pub(crate) declared: Declarations,
    content: Content,
    step_count: usize,
    /// A term that was lost in a crash is not used again, because its entries may still be on the disk.
    highest_term: u64,
    has_entered_term: bool,
    /// For each part, whether a `sync` makes it durable.
    is_covered_by_sync: [bool; Part::ALL.len()],
}

impl History {
    /// The first life of a store.
    pub(crate) fn new(declared: &Declarations, content: Content) -> Self {
        let empty = Expectation { states: vec![State::default()].into(), oldest: [0; Part::ALL.len()] };
        Self::open(empty, State::default(), declared, content, true)
    }

    /// The life after a crash, in which the store has recovered `state`. `is_durable` is false after a kill,
    /// when the page cache can hold changes that are not on the disk.
    pub(crate) fn resume(
        before: Expectation<'_>,
        state: State,
        (declared, content): (&Declarations, Content),
        is_durable: bool,
    ) -> Self {
        let newest_snapshot = before.newest().snapshot;
        let mut history = Self::open(before, state, declared, content, is_durable);
        if !is_durable {
            history.sync();
        }
        let snapshot = history.state.snapshot;
        if newest_snapshot.index() > snapshot.index() {
            // The crash has lost this snapshot, but its entries are committed, so no others can take their place.
            history.snapshot(newest_snapshot.index(), newest_snapshot.term(), newest_snapshot.len(), None);
        } else {
            history.continue_after_open();
        }
        history
    }

    /// Does what a node does at startup if no valid entry follows its snapshot.
    fn continue_after_open(&mut self) {
        let State { snapshot, finished_compaction, .. } = self.state;
        let lacks_entries = self.state.log_after(snapshot.index()).is_empty() || self.state.has_conflict();
        // A compaction that a real node would not repeat could repair a store that has forgotten it.
        if lacks_entries
            && snapshot.index() > 0
            && self.declared.repeats_compaction(finished_compaction >= snapshot.index())
        {
            self.compact(snapshot);
        }
        self.replace_conflicting_entries();
    }

    fn open(
        before: Expectation<'_>,
        state: State,
        declared: &Declarations,
        content: Content,
        is_durable: bool,
    ) -> Self {
        let Expectation { states, oldest } = before;
        let strictly_oldest = oldest.into_iter().min().unwrap_or(0);
        let mut history = Self {
            requests: Vec::new(),
            request_steps: Vec::new(),
            bounds: vec![Bounds { state_count: states.len(), oldest, strictly_oldest }],
            highest_term: states.iter().chain([&state]).map(|state| state.vote.0).max().unwrap_or(0),
            states: states.into_owned(),
            state,
            declared: declared.clone(),
            content: Content { is_binary: content.is_binary && declared.takes_binary(), ..content },
            fills: Vec::new(),
            late_compaction: None,
            step_count: 0,
            has_entered_term: false,
            // Most libraries do not sync what they load, so only an atomic store is held to that.
            is_covered_by_sync: [is_durable || declared.atomic; Part::ALL.len()],
        };
        history.note_state(false);
        history.push(Request::Open { dir: String::new() }, is_durable);
        history
    }

    /// Adds the requests of these steps, and closes the store.
    pub(crate) fn run(mut self, steps: &[Step]) -> Self {
        for step in steps {
            self.step_count += 1;
            self.step(step);
        }
        self.push(Request::Close, false);
        self
    }

    /// What the store may load if it crashes after `answered` responses to `sent` requests. If `is_strict` is set,
    /// a `sync` also covers what was loaded after a kill.
    pub(crate) fn expectation(&self, (answered, sent): (usize, usize), is_strict: bool) -> Expectation<'_> {
        let Bounds { oldest, strictly_oldest, .. } = self.bounds[answered];
        let in_progress = self.bounds[sent];
        let oldest = oldest.map(|oldest| if is_strict { oldest.max(strictly_oldest) } else { oldest });
        Expectation { states: Cow::Borrowed(&self.states[..in_progress.state_count]), oldest }
    }

    /// The max number of entries after the snapshot.
    pub(crate) fn longest_log(&self) -> u64 {
        let lengths = self.states.iter().map(|state| state.log_after(state.snapshot.index()).len() as u64);
        lengths.max().filter(|_| self.declared.keeps(Part::Log)).unwrap_or(0)
    }

    pub(crate) fn largest_value(&self) -> u32 {
        self.requests.iter().map(largest_value).max().unwrap_or(0)
    }

    fn note_state(&mut self, is_partial: bool) {
        self.states.push(State { is_partial, ..self.state.clone() });
    }

    fn push(&mut self, request: Request, makes_durable: bool) {
        let mut bounds = Bounds { state_count: self.states.len(), ..self.bounds[self.requests.len()] };
        if makes_durable {
            bounds.strictly_oldest = self.states.len() - 1;
            for part in Part::ALL.map(|part| part as usize) {
                if self.is_covered_by_sync[part] {
                    bounds.oldest[part] = bounds.strictly_oldest;
                }
            }
        }
        self.bounds.push(bounds);
        self.requests.push(request);
        self.request_steps.push(self.step_count);
    }

    fn write(&mut self, part: Part, request: Request) {
        if self.declared.keeps(part) {
            // A compaction says nothing about the entries after it.
            self.is_covered_by_sync[part as usize] |= !matches!(request, Request::Compact { .. });
            self.push(request, false);
        }
    }

    fn step(&mut self, step: &Step) {
        match step {
            Step::Term { skip } => self.vote(self.highest_term + 1 + skip, false),
            Step::Vote if self.has_entered_term && self.state.vote.1 == 0 => {
                self.vote(self.state.vote.0, true)
            }
            Step::Vote => self.vote(self.highest_term + 1, true),
            Step::Append { sizes } => self.append(sizes),
            Step::Replace { count, sizes } => {
                self.vote(self.highest_term + 1, false);
                self.truncate((*count).into());
                self.append(sizes);
            }
            Step::Snapshot { size, back, keep } => {
                let index = self.last_index().saturating_sub((*back).into());
                let entry_at = |index| self.state.entry_at(index);
                let old_index = self.state.snapshot.index();
                if let Some(last) = entry_at(index).filter(|_| index > old_index) {
                    let kept_from = index.saturating_sub((*keep).into());
                    let compact_to = entry_at(kept_from).filter(|_| kept_from > old_index);
                    self.snapshot(last.index(), last.term(), *size, compact_to);
                }
            }
            Step::Install { size, ahead } => {
                self.enter_term();
                let (index, term) = (self.last_index() + 1 + ahead, self.state.vote.0);
                self.snapshot(index, term, *size, None);
            }
            Step::Conflict { size, back } => {
                let index =
                    self.last_index().saturating_sub((*back).into()).max(self.state.snapshot.index() + 1);
                if self.declared.takes_conflicts() {
                    self.vote(self.highest_term + 1, false);
                    self.snapshot(index, self.highest_term, *size, None);
                }
            }
            Step::Fill { count, batch, size, spread, replaces } => {
                let sizes = Vec::from_iter((0..*count).map(|position| size + position % (spread + 1)));
                self.fill(&sizes, *batch as usize, *replaces);
            }
            Step::CatchUp { size, is_replaced } => self.catch_up(*size, *is_replaced),
            Step::Read { back, count } => self.read(*back as usize, *count as usize),
            Step::LateCompaction => self.compact_late(),
            Step::Reopen => {
                self.sync();
                self.push(Request::Close, false);
                self.push(Request::Open { dir: String::new() }, false);
                self.continue_after_open();
            }
            Step::Sync => self.sync(),
        }
    }

    fn fill(&mut self, sizes: &[u32], batch_len: usize, mut replaced_count: u32) {
        if replaced_count > 0 {
            self.vote(self.highest_term + 1, false);
        }
        self.enter_term();
        self.sync();
        let start = self.requests.len();
        for batch in sizes.chunks(batch_len) {
            self.sync();
            self.truncate(std::mem::take(&mut replaced_count).into());
            let entries = batch.iter().map(|size| self.add_entry(self.state.vote.0, *size)).collect();
            self.write(Part::Log, Request::Append { entries });
        }
        self.note_state(false);
        self.sync();
        self.fills.push(start..self.requests.len());
    }

    fn read(&mut self, back: usize, count: usize) {
        let log = self.state.log_after(self.state.snapshot.index());
        let start = log.len().saturating_sub(back + count);
        let expected = Vec::from_iter(log[start..].iter().copied().take(count));
        let ends = expected.first().zip(expected.last()).map(|(first, last)| (first.index(), last.index()));
        if let Some((first, last)) = ends.filter(|_| self.declared.reads && self.declared.keeps(Part::Log)) {
            // Libraries keep entries in memory until they are durable.
            self.sync();
            self.push(Request::Read { first, last, expected }, false);
        }
    }

    fn add_entry(&mut self, term: u64, size: u32) -> Entry {
        let entry = self.content.entry(self.last_index() + 1, term, size, self.declared.limits.entry_bytes());
        self.state.log.push(EntryId::of(&entry));
        entry
    }

    /// A node deletes the entries behind a conflicting snapshot at the latest when the leader sends its own.
    fn replace_conflicting_entries(&mut self) {
        if self.state.has_conflict() && self.last_index() > self.state.snapshot.index() {
            self.enter_term();
            self.truncate(u64::MAX);
            self.append(&[REPLACEMENT_BYTES]);
        }
    }

    fn last_index(&self) -> u64 {
        self.state.log.last().map_or(0, |entry| entry.index()).max(self.state.snapshot.index())
    }

    fn enter_term(&mut self) {
        if !self.has_entered_term {
            self.vote(self.highest_term + 1, true);
        }
    }

    fn vote(&mut self, term: u64, has_candidate: bool) {
        (self.highest_term, self.has_entered_term) = (term, true);
        // Some stores write the term first, and the vote afterwards.
        self.state.vote = (term, 0);
        self.note_state(has_candidate);
        if has_candidate {
            self.state.vote.1 = 1 + term % NODE_COUNT;
            self.note_state(false);
        }
        self.write(Part::Vote, Request::Vote { term, vote: self.state.vote.1 });
    }

    fn truncate(&mut self, max_count: u64) {
        // The snapshot's entries are committed, so no leader replaces them.
        let count = max_count.min(self.last_index() - self.state.snapshot.index());
        if count > 0 {
            let index = self.last_index() + 1 - count;
            self.states.push(State { is_partial: true, truncating_from: Some(index), ..self.state.clone() });
            self.state.log.retain(|entry| entry.index() < index);
            self.note_state(true);
            self.write(Part::Log, Request::Truncate { index });
        }
    }

    fn append(&mut self, sizes: &[u32]) {
        self.enter_term();
        self.append_with_terms(&Vec::from_iter(sizes.iter().map(|size| (self.state.vote.0, *size))));
    }

    fn catch_up(&mut self, size: u32, is_replaced: bool) {
        // Every other term stays unused, so that one is free for the replacement.
        let batch = Vec::from_iter(
            (1..=CATCH_UP_ENTRIES).map(|number| (self.highest_term + 2 * u64::from(number), size)),
        );
        let (last_term, _) = batch[batch.len() - 1];
        self.vote(last_term, false);
        self.append_with_terms(&batch);
        if is_replaced {
            self.sync();
            self.vote(last_term + 1, false);
            self.truncate(1);
            self.append_with_terms(&[(last_term - 1, size)]);
        }
    }

    fn append_with_terms(&mut self, terms_and_sizes: &[(u64, u32)]) {
        let mut entries = Vec::new();
        for (term, size) in terms_and_sizes {
            entries.push(self.add_entry(*term, *size));
            self.note_state(entries.len() < terms_and_sizes.len());
        }
        self.write(Part::Log, Request::Append { entries });
    }

    /// Compacts up to the snapshot, unless `compact_to` is an earlier entry.
    fn snapshot(&mut self, index: u64, term: u64, size: u32, compact_to: Option<EntryId>) {
        self.sync();
        let content = Content { seed: !self.content.seed, ..self.content };
        let snapshot = content.entry(index, term, size, self.declared.limits.snapshot_bytes());
        self.state.snapshot = EntryId::of(&snapshot);
        self.note_state(false);
        self.write(Part::Snapshot, Request::Snapshot { snapshot });
        self.sync();
        self.compact(compact_to.unwrap_or(self.state.snapshot));
        self.replace_conflicting_entries();
    }

    fn compact(&mut self, last: EntryId) {
        if self.declared.discards_conflicts && self.state.has_conflict() {
            self.state.log.retain(|entry| entry.index() <= last.index());
        }
        (self.state.compacted, self.state.finished_compaction) = (last.index(), last.index());
        self.note_state(false);
        self.write(Part::Log, Request::Compact { index: last.index(), term: last.term() });
    }

    fn compact_late(&mut self) {
        let last = self.state.log.iter().copied().rfind(|entry| entry.index() < self.state.compacted);
        if let Some(last) = last.filter(|_| self.declared.late_compactions != Some(false)) {
            self.late_compaction.get_or_insert(self.requests.len());
            self.write(Part::Log, Request::Compact { index: last.index(), term: last.term() });
        }
    }

    fn sync(&mut self) {
        if self.requests.last() != Some(&Request::Sync) {
            self.push(Request::Sync, true);
        }
    }
}

fn largest_value(request: &Request) -> u32 {
    request.values().iter().map(|entry| entry.data.chars().count() as u32).max().unwrap_or(0)
}

pub(crate) fn request_text(request: &Request) -> String {
    let large_size = Some(largest_value(request)).filter(|size| *size > ORDINARY_BYTES);
    let size = large_size.map(|size| format!(" (a value of {size} bytes)")).unwrap_or_default();
    match request {
        Request::Vote { term, vote: 0 } => format!("term {term}"),
        Request::Vote { term, vote } => format!("vote for n{vote} in term {term}"),
        Request::Append { entries } => {
            format!("append {}{size}", log_text(&Vec::from_iter(entries.iter().map(EntryId::of))))
        }
        Request::Truncate { index } => format!("truncate from {index}"),
        Request::Snapshot { snapshot } => format!("snapshot {}:{}{size}", snapshot.index, snapshot.term),
        Request::Compact { index, .. } => format!("compact up to {index}"),
        Request::Read { first, last, .. } => format!("read {first}-{last}"),
        Request::Hello { .. } | Request::Open { .. } | Request::Sync | Request::Close => {
            request.name().to_owned()
        }
    }
}

#[cfg(test)]
mod tests;
