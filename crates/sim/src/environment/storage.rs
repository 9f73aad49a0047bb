//! What nodes write to their disks, and what becomes of it.

use crate::contract_types::{HardState, Snapshot, StateName};
use crate::environment::Environment;
use crate::node::disk::Condition;
use crate::node::disk::metadata::Update;
use crate::queue::event::Scheduled;
use crate::record::contents::Content;
use crate::record::trace::{Detail, What};
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_scenario::plan::CrashLeaves;
use whitewater_scenario::predicate::Aspects;

impl Environment {
    pub(crate) fn write(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let process = &mut self.processes[node.slot()];
        if process.disk.condition != Condition::Works {
            return self.fail(node);
        }
        process.disk.write(hard_state, suffix);
        if self.crash_leaves == CrashLeaves::All {
            self.durable_at_once(node, hard_state, None, suffix);
        }
        let (term, from, count) = self.absorb_record(node, hard_state, suffix);
        self.note(node, What::Wrote, Detail { term, a: from, b: count, ..Detail::default() });
        if self.contents.are_wanted() {
            self.keep_written(hard_state, suffix);
        }
    }

    /// Keeps what the last record of the trace says of a disk.
    #[cold]
    pub(crate) fn keep_written(&mut self, hard_state: Option<HardState>, suffix: Option<(Index, &[Entry])>) {
        let record = self.trace.records().len().saturating_sub(1);
        let suffix = suffix.map(|(from, entries)| (from, entries.to_vec()));
        self.contents.add(Content { record, hard_state, suffix, ..Content::default() });
    }

    /// Adds metadata changes to the next record that `node` writes.
    pub(crate) fn stage(&mut self, node: NodeId, update: Update) {
        self.absorb_bytes(node, update.kept.as_deref().unwrap_or_default());
        for (name, value) in &update.values {
            self.absorb_bytes(node, name.as_bytes());
            self.digest.absorb(name.len() as u64, u64::from(value.is_some()));
            self.absorb_bytes(node, value.as_deref().unwrap_or_default());
        }
        for (index, entry) in update.retained.iter().flatten() {
            self.digest.absorb(*index, entry.term);
            self.digest.absorb(u64::from(node.0), entry.command.map_or(0, Command::word));
        }
        if self.log.is_some() {
            update.describe().for_each(|change| self.note_log(node, &format!("disk: next record {change}")));
        }
        self.processes[node.slot()].disk.stage(update);
    }

    /// Shows in the trace which metadata a starting node finds on its disk.
    pub(crate) fn note_metadata(&mut self, node: NodeId) {
        if self.log.is_some() {
            for item in self.processes[node.slot()].disk.metadata().describe() {
                self.note_log(node, &format!("disk: recovered {item}"));
            }
        }
    }

    fn absorb_bytes(&mut self, node: NodeId, bytes: &[u8]) {
        for part in bytes.chunks(8) {
            let word = part.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
            self.digest.absorb(u64::from(node.0) << 8 | part.len() as u64, word);
        }
    }

    /// Adds a record to the digest. Returns its term, the first index that it replaces, and the number of its entries.
    #[inline]
    fn absorb_record(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) -> (Term, Index, u64) {
        let (from, count) = suffix.map_or((0, 0), |(from, entries)| (from, entries.len() as u64));
        let term = hard_state.map_or(0, |state| state.term);
        let vote = hard_state.and_then(|state| state.vote).map_or(0, |vote| u64::from(vote.0) + 1);
        self.digest.absorb(from << 16 | vote << 8 | u64::from(node.0), term << 24 | count);
        if self.checks.handles_pre_vote(node) && hard_state.is_some() {
            self.wrote_in_pre_vote(node);
        }
        (term, from, count)
    }

    pub(crate) fn capture(&mut self, node: NodeId, name: StateName) {
        self.states.capture(node, name);
        self.mark(Marker::SnapshotTaken);
    }

    pub(crate) fn write_snapshot(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        snapshot: Snapshot,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let process = &mut self.processes[node.slot()];
        if process.disk.condition != Condition::Works {
            return self.fail(node);
        }
        process.disk.write_snapshot(hard_state, snapshot, suffix);
        let Snapshot { last_index, last_term, state: name } = snapshot;
        let (at, state) = (self.at(node), self.states.state_in(snapshot));
        if self.checked {
            self.checks.wrote_snapshot(at, last_index, state);
            if let Some(members) = Membership::of_bytes(self.states.attached(name)) {
                self.checks.wrote_snapshot_members(at, last_index, members);
            }
        }
        if self.crash_leaves == CrashLeaves::All {
            self.durable_at_once(node, hard_state, Some(snapshot), suffix);
        }
        self.absorb_record(node, hard_state, suffix);
        self.digest.absorb(last_index << 8 | u64::from(node.0), last_term << 32 ^ name.0);
        let detail = Detail { term: last_term, a: last_index, b: state.applied, ..Detail::default() };
        self.note(node, What::WroteSnapshot, detail);
        if self.contents.are_wanted() {
            self.keep_written(hard_state, suffix);
        }
    }

    pub(crate) fn restore(&mut self, node: NodeId, snapshot: Snapshot) {
        let at = self.at(node);
        let state = self.states.restore_snapshot(node, snapshot);
        if !self.processes[node.slot()].starting {
            self.mark(Marker::SnapshotInstalled);
        }
        if self.checked {
            self.checks.restored(at, snapshot.last_index, state);
        }
        self.news |= Aspects::NUMBERS;
        self.digest.absorb(snapshot.last_index << 8 | u64::from(node.0), state.hash);
        let (a, b) = (snapshot.last_index, state.applied);
        self.note(node, What::Restored, Detail { a, b, ..Detail::default() });
    }

    pub(crate) fn sync(&mut self, node: NodeId, token: Option<u64>) {
        if self.processes[node.slot()].disk.has_to_keep() {
            self.write(node, None, None);
        }
        if self.processes[node.slot()].failed {
            return;
        }
        let process = &mut self.processes[node.slot()];
        if process.disk.condition == Condition::Failing {
            return self.fail(node);
        }
        let key = process.disk_key;
        let done = process.disk.sync(self.now, token, process.step, &self.sync_latency, key);
        process.blocked = token.is_none();
        let life = process.life;
        self.queue.push(done, Scheduled::Synced(node, life).word());
        if token.is_none() {
            self.note(node, What::Syncing, Detail::default());
        } else {
            self.checks.syncs_in_background(node);
        }
    }

    /// Notes that a write or a sync of `node` has failed. The remaining effects of the step do not happen.
    pub(crate) fn fail(&mut self, node: NodeId) {
        let process = &mut self.processes[node.slot()];
        process.failed = true;
        process.disk.keep_no_more();
    }

    /// Tells the checks that the record just written is durable without a sync, because no crash can lose it.
    #[cold]
    fn durable_at_once(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        snapshot: Option<Snapshot>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        if !self.checked {
            return;
        }
        let (at, hard_state) = (self.at(node), hard_state.map(|state| (state.term, state.vote)));
        self.checks.durable(at, hard_state, suffix.filter(|_| snapshot.is_none()));
        if let Some(Snapshot { last_index, last_term, .. }) = snapshot {
            let tail = self.processes[node.slot()].disk.written_log();
            self.checks.durable_snapshot(at, (last_index, last_term), suffix, &tail);
        }
    }

    /// Makes the oldest `records` written records of `node` durable.
    pub(crate) fn land(&mut self, node: NodeId, records: usize) {
        let at = self.at(node);
        let disk = &mut self.processes[node.slot()].disk;
        for _ in 0..records {
            let record = disk.land();
            if self.checked && self.crash_leaves != CrashLeaves::All {
                let hard_state = record.hard_state.map(|state| (state.term, state.vote));
                let suffix = disk.replaced_by(&record);
                self.checks.durable(at, hard_state, suffix.filter(|_| !record.snapshot));
                if record.snapshot {
                    let Snapshot { last_index, last_term, .. } = disk.snapshot();
                    self.checks.durable_snapshot(at, (last_index, last_term), suffix, disk.log());
                }
            }
        }
    }
}
