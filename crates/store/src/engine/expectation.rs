//! Which states a store may load after a crash.
//!
//! A node promises nothing until its store has answered `sync`. So the vote, the snapshot and the log must
//! each have a value that they had at or after the last answered `sync`. A batch counts entry by entry, and so
//! does a truncation.

use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{Declarations, EntryId, Loaded, Part, log_text};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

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
    /// The index of the last `compact` request that a crash cannot have undone, once this state is durable.
    #[serde(default)]
    pub(crate) finished_compaction: u64,
    /// During a truncation: its index. The state stands for every log on the way there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) truncating_from: Option<u64>,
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

    pub(crate) fn entry_at(&self, index: u64) -> Option<EntryId> {
        self.log.binary_search_by_key(&index, |entry| entry.index()).ok().map(|position| self.log[position])
    }

    /// Returns true if the log reaches the snapshot's index, but with the entries of an earlier leader (§7).
    pub(crate) fn has_conflict(&self) -> bool {
        self.log
            .last()
            .is_some_and(|last| last.index() >= self.snapshot.index() && last.term() < self.snapshot.term())
    }

    /// Returns true if a store in this state may already have deleted the log from this entry on.
    fn is_optional(&self, entry: EntryId) -> bool {
        let first = self.has_conflict().then(|| self.snapshot.index()).or(self.truncating_from);
        first.is_some_and(|first| entry.index() >= first)
    }

    fn allows_log(&self, loaded: &Self, floor: u64) -> bool {
        let missing = self.log_after(floor).strip_prefix(loaded.log_after(floor));
        missing.is_some_and(|missing| missing.first().is_none_or(|entry| self.is_optional(*entry)))
    }

    pub(crate) fn log_after(&self, index: u64) -> &[EntryId] {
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

    /// A copy for a capsule. Of a state that is no longer allowed, only the entries that the next one lacks matter.
    pub(crate) fn abridged(&self) -> Expectation<'static> {
        let mut states = self.states.to_vec();
        let outdated_count = self.oldest.into_iter().min().unwrap_or(0);
        for (state, next) in states[..outdated_count].iter_mut().zip(&self.states[1..]) {
            state.log.retain(|entry| next.log.binary_search(entry).is_err());
        }
        Expectation { states: states.into(), oldest: self.oldest }
    }

    /// Returns true if a synced compaction has left no entry, and the node does not repeat it. The store must then
    /// know by itself where the log continues.
    pub(crate) fn relies_on_compaction(&self, declared: &Declarations) -> bool {
        let synced = &self.allowed(Part::Log)[0];
        let is_emptied =
            synced.finished_compaction > 0 && synced.log_after(synced.finished_compaction).is_empty();
        is_emptied && declared.keeps(Part::Log) && !declared.repeats_compaction(true)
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

    /// The states that an earlier crash has undone, unless a write was synced after the recovery.
    fn undone_states(&self) -> &[State] {
        let (earlier, later) = self.states.split_at(self.oldest.into_iter().max().unwrap_or(0));
        let (synced, floor) = (&later[0], later[0].snapshot.index());
        let is_equal = |state: &State| {
            (state.vote, state.snapshot) == (synced.vote, synced.snapshot)
                && state.log_after(floor) == synced.log_after(floor)
        };
        earlier.iter().rposition(is_equal).map_or(&[], |position| &earlier[position + 1..])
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
            Part::Log => state.allows_log(loaded, floor),
        };
        // A new write can complete the torn one that it overwrites, as in SQLite's WAL. If nothing was synced in
        // between, the node has promised nothing that depends on the loss. Only a store with the term can show that,
        // but no promise is broken by entries that merely extend the synced log.
        let is_loaded =
            |state: &State| !state.is_partial && Part::ALL.into_iter().all(|part| matches(part, state));
        let synced = &self.allowed(Part::Log)[0];
        let extends_synced_log = || {
            matches(Part::Snapshot, synced) && loaded.log_after(floor).starts_with(synced.log_after(floor))
        };
        if self.undone_states().iter().any(is_loaded)
            && (declared.keeps(Part::Vote) || extends_synced_log())
            && loaded.log.iter().all(|entry| self.has_written(*entry))
            && !loaded.has_conflict()
        {
            return Ok(Irregularity::default());
        }
        // The snapshot comes before the log, because it decides which entries are needed.
        for part in [Part::Vote, Part::Snapshot, Part::Log] {
            if !self.allowed(part).iter().any(|state| matches(part, state)) {
                let was_written = self.states.iter().any(|state| matches(part, state));
                // A torn vote can be completed by the sectors of a later write. It breaks no promise if the node
                // could also cast it now.
                if part == Part::Vote && was_written && loaded.vote > self.allowed(part)[0].vote {
                    continue;
                }
                return Err(self.violation(part, loaded, floor, was_written));
            }
        }
        // The node relies on such a store, and would take the old entries for the successors of the snapshot.
        if declared.discards_conflicts && loaded.has_conflict() && !loaded.log_after(floor).is_empty() {
            let facts = vec![format!(
                "loaded   {}, and the conflicting {}",
                snapshot_text(loaded),
                log_text(loaded.log_after(floor))
            )];
            return Err(Violation::new(Symptom::DeletedEntriesReturn, facts));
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
                let logs =
                    [loaded, &self.allowed(part)[0], self.newest()].map(|state| state.log_after(floor));
                let start = common_start_to_omit(logs);
                let ellipsis = if start > 0 { "… " } else { "" };
                let text = |state: &State| {
                    format!("{ellipsis}{}", log_text(state.log_after(floor).get(start..).unwrap_or_default()))
                };
                self.comparison(symptom, part, loaded, &text)
            }
        }
    }

    /// Classifies a log that is not allowed, although each of its entries was once written.
    fn log_symptom(&self, loaded: &State, floor: u64) -> Symptom {
        let (allowed, log) = (self.allowed(Part::Log), loaded.log_after(floor));
        // An entry that is in every allowed state was synced, and not truncated since.
        let is_required = |entry: &&EntryId| {
            allowed.iter().all(|state| state.log.binary_search(entry).is_ok() && !state.is_optional(**entry))
        };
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
        let synced = text(&self.allowed(part)[0]);
        // A truncation may have undone all that was written since the sync.
        let written = self.allowed(part).iter().rev().map(text).find(|written| *written != synced);
        let mut facts = vec![format!("synced   {synced}")];
        facts.extend(written.map(|written| format!("written  {written}")));
        facts.push(format!("loaded   {}", text(loaded)));
        Violation::new(symptom, facts)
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
        let finished_compaction = self.allowed(Part::Log)[0].finished_compaction;
        State {
            vote: source(Part::Vote).vote,
            snapshot,
            log,
            compacted,
            finished_compaction,
            ..State::default()
        }
    }
}

/// The number of entries to omit from the start of each log, so that a line has room for their first difference.
fn common_start_to_omit(logs: [&[EntryId]; 3]) -> usize {
    let common_len = |log: &[EntryId]| log.iter().zip(logs[0]).take_while(|(a, b)| a == b).count();
    let common = &logs[0][..common_len(logs[1]).min(common_len(logs[2]))];
    if common.chunk_by(|a, b| a.term() == b.term()).count() > 2 { common.len() - 1 } else { 0 }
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
