//! Turns steps into requests, and records the states that they lead through.
//!
//! The requests are those of a correct node: it enters a term before it stores that term's entries, never
//! reuses an index and term for other data, and compacts only what a durable snapshot covers.

use crate::engine::expectation::{EntryId, Expectation, State, log_text};
use crate::engine::script::{MAX_SIZE, Step};
use crate::protocol::{Declarations, Entry, Part, Request};
use std::borrow::Cow;
use whitewater_machine::internal::{mix, seeded_random};

const NODE_COUNT: u64 = 3;

/// One seed in this many has data with control characters and runs of zeros.
const BINARY_DATA_PERIOD: u64 = 4;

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
    /// One for each request, after one for the time before the first.
    bounds: Vec<Bounds>,
    states: Vec<State>,
    state: State,
    declared: Declarations,
    seed: u64,
    step_count: usize,
    /// A term that was lost in a crash is not used again, because its entries may still be on the disk.
    highest_term: u64,
    has_entered_term: bool,
    /// For each part, whether a `sync` makes it durable.
    is_covered_by_sync: [bool; Part::ALL.len()],
}

impl History {
    /// The first life of a store.
    pub(crate) fn new(declared: &Declarations, seed: u64) -> Self {
        let empty = Expectation { states: vec![State::default()].into(), oldest: [0; Part::ALL.len()] };
        Self::open(empty, State::default(), declared, seed, true)
    }

    /// The life after a crash, in which the store has recovered `state`. `is_durable` is false after a kill,
    /// when the page cache can hold changes that are not on the disk.
    pub(crate) fn resume(
        before: Expectation<'_>,
        state: State,
        (declared, seed): (&Declarations, u64),
        is_durable: bool,
    ) -> Self {
        let newest_snapshot = before.newest().snapshot;
        let mut history = Self::open(before, state, declared, seed, is_durable);
        if !is_durable {
            history.sync();
        }
        let snapshot = history.state.snapshot;
        if newest_snapshot.index() > snapshot.index() {
            // The crash has lost this snapshot, but its entries are committed, so no others can take their place.
            history.snapshot(
                newest_snapshot.index(),
                newest_snapshot.term(),
                newest_snapshot.len().min(MAX_SIZE),
                None,
            );
        } else if history.state.log.last().map_or(0, |entry| entry.index()) < snapshot.index() {
            // The crash came between an installed snapshot and its compaction, or the log is empty.
            history.compact(snapshot);
        }
        history
    }

    fn open(
        before: Expectation<'_>,
        state: State,
        declared: &Declarations,
        seed: u64,
        is_durable: bool,
    ) -> Self {
        let Expectation { states, oldest } = before;
        let strictly_oldest = oldest.into_iter().min().unwrap_or(0);
        let mut history = Self {
            requests: Vec::new(),
            request_steps: Vec::new(),
            bounds: vec![Bounds { state_count: states.len(), oldest, strictly_oldest }],
            highest_term: states.iter().map(|state| state.vote.0).max().unwrap_or(0),
            states: states.into_owned(),
            state,
            declared: declared.clone(),
            seed,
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
            Step::Term { skip } => self.vote(self.highest_term + 1 + u64::from(*skip), false),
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
                let entry_at = |index| self.state.log.iter().copied().find(|entry| entry.index() == index);
                let old_index = self.state.snapshot.index();
                if let Some(last) = entry_at(index).filter(|_| index > old_index) {
                    let kept_from = index.saturating_sub((*keep).into());
                    let compact_to = entry_at(kept_from).filter(|_| kept_from > old_index);
                    self.snapshot(last.index(), last.term(), *size, compact_to);
                }
            }
            Step::Install { size, ahead } => {
                self.enter_term();
                let (index, term) = (self.last_index() + 1 + u64::from(*ahead), self.state.vote.0);
                self.snapshot(index, term, *size, None);
            }
            Step::Sync => self.sync(),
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
        for _ in 0..count {
            self.state.log.pop();
            self.note_state(true);
        }
        if count > 0 {
            self.write(Part::Log, Request::Truncate { index: self.last_index() + 1 });
        }
    }

    fn append(&mut self, sizes: &[u32]) {
        self.enter_term();
        let mut entries = Vec::new();
        for (index, size) in (self.last_index() + 1..).zip(sizes) {
            entries.push(new_entry(self.seed, index, self.state.vote.0, *size));
            self.state.log.extend(entries.last().map(EntryId::of));
            self.note_state(entries.len() < sizes.len());
        }
        self.write(Part::Log, Request::Append { entries });
    }

    /// Compacts up to the snapshot, unless `compact_to` is an earlier entry.
    fn snapshot(&mut self, index: u64, term: u64, size: u32, compact_to: Option<EntryId>) {
        self.sync();
        let snapshot = new_entry(!self.seed, index, term, size);
        self.state.snapshot = EntryId::of(&snapshot);
        self.note_state(false);
        self.write(Part::Snapshot, Request::Snapshot { snapshot });
        self.sync();
        self.compact(compact_to.unwrap_or(self.state.snapshot));
    }

    fn compact(&mut self, last: EntryId) {
        self.state.compacted = last.index();
        self.note_state(false);
        self.write(Part::Log, Request::Compact { index: last.index(), term: last.term() });
    }

    fn sync(&mut self) {
        if self.requests.last() != Some(&Request::Sync) {
            self.push(Request::Sync, true);
        }
    }
}

pub(crate) fn request_text(request: &Request) -> String {
    match request {
        Request::Vote { term, vote: 0 } => format!("term {term}"),
        Request::Vote { term, vote } => format!("vote for n{vote} in term {term}"),
        Request::Append { entries } => {
            format!("append {}", log_text(&Vec::from_iter(entries.iter().map(EntryId::of))))
        }
        Request::Truncate { index } => format!("truncate from {index}"),
        Request::Snapshot { snapshot } => format!("snapshot {}:{}", snapshot.index, snapshot.term),
        Request::Compact { index, .. } => format!("compact up to {index}"),
        Request::Hello { .. } | Request::Open { .. } | Request::Sync | Request::Close => {
            request.name().to_owned()
        }
    }
}

fn new_entry(seed: u64, index: u64, term: u64, size: u32) -> Entry {
    let mut random = seeded_random(mix(mix(seed, index), term));
    let is_binary = seed.is_multiple_of(BINARY_DATA_PERIOD);
    let to_ascii: fn(u8) -> u8 = match random.below(3) {
        // Data that looks like unwritten space confuses a store that finds its end by zeros.
        0 if is_binary => |_| 0,
        1 if is_binary => |byte| byte & 0x7f,
        _ => |byte| b'a' + byte % 26,
    };
    let mut data = Vec::with_capacity(size as usize + size_of::<u64>());
    while data.len() < size as usize {
        data.extend(random.next_u64().to_le_bytes().map(to_ascii));
    }
    data.truncate(size as usize);
    Entry::new(index, term, data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::expectation::Irregularity;
    use crate::engine::script::{Scenario, Script};
    use crate::engine::violation::Symptom;

    /// Syncs entries 1 to 3 in term 1, and then replaces two of them with two of term 2.
    fn replacement(declared: &Declarations) -> History {
        let steps =
            [Step::Append { sizes: vec![5; 3] }, Step::Sync, Step::Replace { count: 2, sizes: vec![5; 2] }];
        History::new(declared, 1).run(&steps)
    }

    fn loaded(vote: (u64, u64), log: &[(u64, u64)]) -> State {
        let log = log.iter().map(|(index, term)| EntryId::of(&new_entry(1, *index, *term, 5))).collect();
        State { vote, log, ..State::default() }
    }

    #[test]
    fn store_may_load_any_state_since_the_last_sync_and_no_other() {
        let declared = Declarations::default();
        let history = replacement(&declared);
        let allowed = |is_partial, is_reordered| Ok(Irregularity { is_partial, is_reordered });
        let cases = [
            (loaded((1, 2), &[(1, 1), (2, 1), (3, 1)]), allowed(false, false)),
            (loaded((2, 0), &[(1, 1), (2, 2), (3, 2)]), allowed(false, false)),
            (loaded((2, 0), &[(1, 1)]), allowed(true, false)),
            (loaded((2, 0), &[(1, 1), (2, 2)]), allowed(true, false)),
            (loaded((1, 2), &[(1, 1), (2, 2), (3, 2)]), allowed(false, true)),
            (loaded((1, 0), &[(1, 1)]), Err(Symptom::VoteLost)),
            (loaded((2, 3), &[(1, 1)]), Err(Symptom::VoteCorrupt)),
            (loaded((2, 0), &[]), Err(Symptom::EntriesLost)),
            (loaded((2, 0), &[(1, 1), (2, 2), (3, 1)]), Err(Symptom::DeletedEntriesReturn)),
            (loaded((2, 0), &[(1, 1), (3, 2)]), Err(Symptom::LogGap)),
            (loaded((2, 0), &[(1, 1), (2, 3)]), Err(Symptom::EntryCorrupt)),
            (
                State { snapshot: EntryId::of(&new_entry(1, 1, 1, 5)), ..loaded((2, 0), &[]) },
                Err(Symptom::SnapshotCorrupt),
            ),
        ];
        let expectation = history.expectation((history.requests.len(), history.requests.len()), false);
        for (state, expected) in cases {
            assert_eq!(
                expectation.judge(&state, &declared).map_err(|violation| violation.symptom),
                expected,
                "{state:?}"
            );
        }
    }

    #[test]
    fn sync_promises_nothing_until_it_is_answered() {
        let declared = Declarations::default();
        let history = replacement(&declared);
        let sync_position = history.requests.iter().position(|request| *request == Request::Sync).unwrap();
        let is_allowed = |answered| {
            history
                .expectation((answered, sync_position + 1), false)
                .judge(&State::default(), &declared)
                .is_ok()
        };
        assert_eq!([is_allowed(sync_position), is_allowed(sync_position + 1)], [true, false]);
    }

    #[test]
    fn requests_are_those_of_a_correct_node() {
        let declared = Declarations::default();
        for seed in 1..=300 {
            let history =
                History::new(&declared, seed).run(&Script::generate(Scenario::Crash, seed, &declared).steps);
            let (mut vote, mut last_index, mut snapshot_index, mut synced_snapshot_index) = ((0, 0), 0, 0, 0);
            for (request, next) in history.requests.iter().zip(&history.requests[1..]) {
                match request {
                    Request::Vote { term, vote: candidate } => {
                        assert!(*term > vote.0 || (*term == vote.0 && vote.1 == 0), "{seed}");
                        vote = (*term, *candidate);
                    }
                    Request::Append { entries } => {
                        assert_eq!((entries[0].index, entries[0].term), (last_index + 1, vote.0), "{seed}");
                        last_index += entries.len() as u64;
                    }
                    Request::Truncate { index } => {
                        assert!(
                            (snapshot_index + 1..=last_index).contains(index) && next.name() == "append",
                            "{seed}"
                        );
                        last_index = index - 1;
                    }
                    Request::Snapshot { snapshot } => {
                        assert!(snapshot.index > snapshot_index, "{seed}");
                        snapshot_index = snapshot.index;
                    }
                    Request::Compact { index, .. } => {
                        assert!(*index <= synced_snapshot_index, "{seed}");
                        last_index = last_index.max(*index);
                    }
                    Request::Sync => synced_snapshot_index = snapshot_index,
                    Request::Hello { .. } | Request::Open { .. } | Request::Close => {}
                }
            }
        }
    }
}
