//! Which states a store may load after a crash.
//!
//! A node promises nothing until its store has answered `sync`. So the vote, the snapshot and the log must
//! each have a value that they had at or after the last answered `sync`. A batch counts entry by entry, and so
//! does a truncation.

use crate::disk::image::hash_bytes;
use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{Declarations, Entry, Loaded, Part};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// An entry or a snapshot: its index, its term, and the length and a hash of its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct EntryId(u64, u64, u32, u32);

impl EntryId {
    pub(crate) fn of(entry: &Entry) -> Self {
        Self(entry.index, entry.term, entry.data.len() as u32, hash_bytes(entry.data.as_bytes()) as u32)
    }

    pub(crate) fn index(self) -> u64 {
        self.0
    }

    pub(crate) fn len(self) -> u32 {
        self.2
    }

    pub(crate) fn term(self) -> u64 {
        self.1
    }
}

/// The persistent state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct State {
    /// The term and the vote.
    pub(crate) vote: (u64, u64),
    /// The default means none. If the store keeps no snapshots, this one is durable elsewhere.
    pub(crate) snapshot: EntryId,
    /// It includes compacted entries, which a store may keep.
    pub(crate) log: Vec<EntryId>,
    /// The index of the last `compact` request.
    pub(crate) compacted: u64,
    /// True in the middle of a write that a simulated cluster's disk keeps or loses as a whole.
    pub(crate) is_partial: bool,
}

impl State {
    pub(crate) fn of(loaded: &Loaded) -> Self {
        Self {
            vote: (loaded.term, loaded.vote),
            snapshot: loaded.snapshot.as_ref().map(EntryId::of).unwrap_or_default(),
            log: loaded.log.iter().map(EntryId::of).collect(),
            ..Self::default()
        }
    }

    fn log_after(&self, index: u64) -> &[EntryId] {
        &self.log[self.log.iter().take_while(|entry| entry.index() <= index).count()..]
    }
}

/// How an allowed state differs from what a simulated cluster's disk leaves by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Irregularity {
    /// Part of one write survived.
    pub(crate) is_partial: bool,
    /// A write survived, and an earlier one to another part did not.
    pub(crate) is_reordered: bool,
}

/// What a store may load after a crash at one point.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expectation<'a> {
    /// Every state so far, including those of the request in progress. There is at least one.
    pub(crate) states: Cow<'a, [State]>,
    /// For each part, the position of the oldest state whose value it may have.
    pub(crate) oldest: [usize; Part::ALL.len()],
}

impl Expectation<'_> {
    pub(crate) fn into_owned(self) -> Expectation<'static> {
        Expectation { states: Cow::Owned(self.states.into_owned()), oldest: self.oldest }
    }

    pub(crate) fn newest(&self) -> &State {
        &self.states[self.states.len() - 1]
    }

    /// Returns true if the last term that was synced came with a vote.
    pub(crate) fn has_synced_vote(&self) -> bool {
        self.allowed(Part::Vote)[0].vote.1 != 0
    }

    fn allowed(&self, part: Part) -> &[State] {
        &self.states[self.oldest[part as usize]..]
    }

    /// The index up to which the log may be missing.
    fn floor(&self, loaded: &State, declared: &Declarations) -> u64 {
        if declared.keeps(Part::Snapshot) { loaded.snapshot.index() } else { self.newest().compacted }
    }

    pub(crate) fn judge(&self, loaded: &State, declared: &Declarations) -> Result<Irregularity, Violation> {
        let floor = self.floor(loaded, declared);
        let matches = |part: Part, state: &State| match part {
            _ if !declared.keeps(part) => true,
            Part::Vote => state.vote == loaded.vote,
            Part::Snapshot => state.snapshot == loaded.snapshot,
            Part::Log => state.log_after(floor) == loaded.log_after(floor),
        };
        // The snapshot comes before the log, because it decides which entries are needed.
        for part in [Part::Vote, Part::Snapshot, Part::Log] {
            if !self.allowed(part).iter().any(|state| matches(part, state)) {
                let was_written = self.states.iter().any(|state| matches(part, state));
                return Err(self.violation(part, loaded, floor, was_written));
            }
        }
        // A leader may still send compacted entries to a follower, so they must be intact too.
        let compacted_entries = &loaded.log[..loaded.log.len() - loaded.log_after(floor).len()];
        if declared.keeps(Part::Log) && !compacted_entries.iter().all(|entry| self.has_written(*entry)) {
            return Err(self.violation(Part::Log, loaded, 0, false));
        }
        let window = &self.states[self.oldest.into_iter().min().unwrap_or(0)..];
        let matching =
            || window.iter().filter(|state| Part::ALL.into_iter().all(|part| matches(part, state)));
        let is_whole =
            |part| self.allowed(part).iter().any(|state| !state.is_partial && matches(part, state));
        let irregularity = match matching().next() {
            Some(_) => {
                Irregularity { is_partial: matching().all(|state| state.is_partial), is_reordered: false }
            }
            None => Irregularity { is_partial: !Part::ALL.into_iter().all(is_whole), is_reordered: true },
        };
        if declared.atomic && irregularity != Irregularity::default() {
            let text = |state: &State| format!("{}; {}", vote_text(state), log_text(state.log_after(floor)));
            return Err(self.comparison(Symptom::NotAtomic, Part::Log, loaded, &text));
        }
        Ok(irregularity)
    }

    pub(crate) fn has_written(&self, entry: EntryId) -> bool {
        self.states.iter().rev().any(|state| state.log.binary_search(&entry).is_ok())
    }

    fn violation(&self, part: Part, loaded: &State, floor: u64, was_written: bool) -> Violation {
        match (part, was_written) {
            (Part::Vote, true) => self.comparison(Symptom::VoteLost, part, loaded, &vote_text),
            (Part::Vote, false) => self.comparison(Symptom::VoteCorrupt, part, loaded, &vote_text),
            (Part::Snapshot, _) => {
                let is_lost = was_written || loaded.snapshot == EntryId::default();
                let symptom = if is_lost { Symptom::SnapshotLost } else { Symptom::SnapshotCorrupt };
                self.comparison(symptom, part, loaded, &snapshot_text)
            }
            (Part::Log, _) => {
                let is_intact = loaded.log.iter().all(|entry| self.has_written(*entry));
                let symptom = if is_intact { self.log_symptom(loaded, floor) } else { Symptom::EntryCorrupt };
                self.comparison(symptom, part, loaded, &|state| log_text(state.log_after(floor)))
            }
        }
    }

    /// Classifies a log that is not allowed, although each of its entries was once written.
    fn log_symptom(&self, loaded: &State, floor: u64) -> Symptom {
        let (allowed, log) = (self.allowed(Part::Log), loaded.log_after(floor));
        // An entry that is in every allowed state was synced, and not truncated since.
        let is_required = |entry: &&EntryId| allowed.iter().all(|state| state.log.contains(entry));
        if allowed[0].log_after(floor).iter().filter(is_required).any(|entry| !log.contains(entry)) {
            Symptom::EntriesLost
        } else if log.iter().zip(floor + 1..).any(|(entry, index)| entry.index() != index) {
            Symptom::LogGap
        } else {
            Symptom::DeletedEntriesReturn
        }
    }

    fn comparison(
        &self,
        symptom: Symptom,
        part: Part,
        loaded: &State,
        text: &dyn Fn(&State) -> String,
    ) -> Violation {
        let (synced, written) = (text(&self.allowed(part)[0]), text(self.newest()));
        let mut facts = vec![format!("synced   {synced}")];
        facts.extend((written != synced).then(|| format!("written  {written}")));
        facts.push(format!("loaded   {}", text(loaded)));
        Violation { symptom, facts, error: None }
    }

    /// The state from which a node continues after it has loaded an allowed one.
    pub(crate) fn recovered(&self, loaded: &State, declared: &Declarations) -> State {
        let source = |part| if declared.keeps(part) { loaded } else { self.newest() };
        let (snapshot, floor) = (source(Part::Snapshot).snapshot, self.floor(loaded, declared));
        // Without a log, the entries never mattered, and the snapshot may be older than the newest state's.
        let mut log = if declared.keeps(Part::Log) { loaded.log.clone() } else { Vec::new() };
        // Compacted entries may be stored in any order.
        log.sort_unstable();
        let compacted = self.newest().compacted.min(floor);
        State { vote: source(Part::Vote).vote, snapshot, log, compacted, is_partial: false }
    }
}

fn vote_text(state: &State) -> String {
    match state.vote {
        (term, 0) => format!("term {term}, no vote"),
        (term, vote) => format!("term {term}, vote for n{vote}"),
    }
}

fn snapshot_text(state: &State) -> String {
    match state.snapshot == EntryId::default() {
        true => "no snapshot".to_owned(),
        false => format!("snapshot {}", log_text(&[state.snapshot])),
    }
}

/// Formats entries as `index:term`, and consecutive ones of a term as `first-last:term`.
pub(crate) fn log_text(entries: &[EntryId]) -> String {
    let runs = entries.chunk_by(|a, b| a.term() == b.term() && a.index().checked_add(1) == Some(b.index()));
    let run_text = |run: &[EntryId]| match run {
        [first, .., last] => format!("{}-{}:{}", first.index(), last.index(), first.term()),
        _ => format!("{}:{}", run[0].index(), run[0].term()),
    };
    if entries.is_empty() { "no entries".to_owned() } else { Vec::from_iter(runs.map(run_text)).join(" ") }
}
