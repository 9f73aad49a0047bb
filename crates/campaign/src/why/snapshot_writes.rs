//! Shows the snapshots that nodes stored, and checks each against the snapshot that was sent, the one that it
//! replaces, and the node's own state (figure 13).

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{After, AtEnd, Before, Does, NeverSince};
use crate::why::facts::{Act, Sentence, State, say};
use crate::why::format::format_entry_range;
use crate::why::priority::Priority;
use crate::why::window::has_start;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// Each check searches the trace, so only this many of the latest writes are checked.
const MAX_CHECKED_WRITES: usize = 60;

/// A snapshot that a node wrote to its disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct SnapshotWrite<'a> {
    pos: usize,
    node: NodeId,
    step: u32,
    index: Index,
    term: Term,
    /// The InstallSnapshot that brought it, with its trace position. `None` if the node took the snapshot itself.
    pub(super) arrival: Option<(usize, &'a Record)>,
}

impl SnapshotWrite<'_> {
    /// Such as `n2 installs n1's snapshot at index 5`.
    pub(super) fn describe(&self) -> Sentence {
        let Self { node, index, term, .. } = *self;
        let text = match self.arrival {
            Some((_, message)) => {
                say!("{node} installs {}'s snapshot at index {index}", message.peer.to_string())
            }
            None => say!("{node} takes a snapshot at index {index}"),
        };
        text.stating(Does(Act::StoresSnapshot(index, term)))
    }
}

impl<'a> Explainer<'a> {
    /// Decodes the trace record at position `pos`, if it writes a snapshot.
    pub(super) fn snapshot_write_at(&self, pos: usize) -> Option<SnapshotWrite<'a>> {
        let Record { node, step, .. } = *self.record_at(pos);
        let TraceEvent::WroteSnapshot { last_index, last_term, applied } = self.record_at(pos).event() else {
            return None;
        };
        let (index, state_index) = (Index::from(last_index), Index::from(applied));
        let start_pos = self.last_record_pos(node, RecordKind::Started, 0, pos).unwrap_or(0);
        let arrival = self.last_record_pos(node, RecordKind::Received(Kind::InstallSnapshot), start_pos, pos);
        // A node may store a received snapshot in a later step, and may take one of its own while it receives one.
        let is_foreign_state =
            state_index > self.applied_index_between(node, start_pos, pos, &[RecordKind::Applied]);
        let arrival = arrival.map(|pos| (pos, self.record_at(pos))).filter(|(_, message)| {
            let is_sent_index =
                self.fields.read(message).last_index().map(|sent| [index, state_index].contains(&sent));
            if message.step == step {
                is_sent_index == Some(true) || is_foreign_state
            } else {
                is_sent_index != Some(false) && is_foreign_state
            }
        });
        Some(SnapshotWrite { pos, node, step, index, term: last_term.into(), arrival })
    }

    /// Blames the first of the latest snapshot writes before trace position `end_pos` that breaks a rule.
    pub(super) fn check_snapshot_writes(&mut self, end_pos: usize) {
        let writes = self.records(0, end_pos).rev().filter_map(|(pos, _)| self.snapshot_write_at(pos));
        let writes = Vec::from_iter(writes.take(MAX_CHECKED_WRITES));
        // Once the cause is known, a further fault of another node would only distract from it.
        let suspects = if self.has_blamed_step() { self.failing_nodes } else { u64::MAX };
        for write in writes.iter().rev().filter(|write| suspects & write.node.bit() != 0) {
            let is_blamed = self
                .lines_of_step(write.step)
                .any(|ranked_line| ranked_line.line.broken && ranked_line.topic == LineTopic::Snapshot);
            if is_blamed
                || self.check_stored_index(write)
                || self.check_stored_term(write)
                || self.check_replaced_state(write)
            {
                return;
            }
        }
    }

    /// Shows `node`'s last snapshot write before trace position `end_pos`, and its restart from that snapshot.
    pub(super) fn show_last_snapshot_write(&mut self, node: NodeId, end_pos: usize) {
        let pos = self.last_record_pos(node, RecordKind::WroteSnapshot, 0, end_pos);
        let Some(write) = pos.and_then(|pos| self.snapshot_write_at(pos)) else { return };
        if let Some(start_pos) = self.last_record_pos(node, RecordKind::Started, write.pos, end_pos) {
            self.show_recovered_state(start_pos);
        }
        if self.check_ineffective_install(&write)
            || self.lines_of_step(write.step).any(|line| line.topic == LineTopic::Snapshot)
        {
            return;
        }
        let text = say!("{}{}", write.describe(), self.describe_effects_of(&write));
        self.add_line(Priority::LAST_WRITE, write.pos, "§7", (LineTopic::Snapshot, text));
    }

    /// The index of the last record of one of these kinds on `node` between two trace positions. Without one, it is 0,
    /// or what the node had applied before the recording began.
    pub(super) fn applied_index_between(
        &self,
        node: NodeId,
        from_pos: usize,
        to_pos: usize,
        kinds: &[RecordKind],
    ) -> Index {
        let mut records = self.records(from_pos, to_pos).map(|(_, record)| record);
        let last = records.rfind(|record| record.node == node && kinds.contains(&record.what));
        let is_from_window_start = from_pos == 0 && !has_start(self.recording);
        let initial_index = if is_from_window_start { self.recording.state(node, 0).last_applied } else { 0 };
        last.map_or(initial_index, |record| record.event().log_index())
    }

    fn check_stored_index(&mut self, write: &SnapshotWrite<'_>) -> bool {
        let Some((_, message)) = write.arrival else { return false };
        let Some(sent_index) = self.fields.read(message).last_index() else { return false };
        let sender = message.peer;
        let is_wrong = sent_index != write.index;
        if is_wrong {
            let text = say!("{}, although {sender} sent index {sent_index}", write.describe());
            self.blame_record(write.pos, "figure 13", (LineTopic::Snapshot, text));
        }
        is_wrong
    }

    /// Checks that the snapshot has the term of its last entry.
    fn check_stored_term(&mut self, write: &SnapshotWrite<'_>) -> bool {
        let SnapshotWrite { pos, node, index, term, .. } = *write;
        let source = match write.arrival {
            Some((arrival_pos, _)) => self.sender_and_send_frame(arrival_pos),
            None => Some((node, self.recording.frame_before(pos))),
        };
        let real_term = source.and_then(|(owner, frame)| self.recording.term_at(owner, index, frame));
        let Some(real_term) = real_term.filter(|real_term| *real_term != term) else { return false };
        let text = say!("{} with term {term}, but entry {index} is from term {real_term}", write.describe());
        let Some((arrival_pos, message)) = write.arrival else {
            // The step may have replaced that entry before it took the snapshot.
            let has_written_log = self.recording.trace().step_records(write.step).any(|(_, record)| {
                matches!(record.event(), TraceEvent::Wrote { from: Some(from), .. } if Index::from(from) <= index)
            });
            if !has_written_log {
                self.blame_record(pos, "§7", (LineTopic::Snapshot, text));
            }
            return !has_written_log;
        };
        let sender = message.peer;
        match self.recording.log_position(message.step).zip(self.recording.trace().send_pos(arrival_pos)) {
            Some(((_, sent_term), send_pos)) if sent_term == term => {
                self.add_line(Priority::LAST_WRITE, pos, "§7", (LineTopic::Snapshot, text));
                let text = say!(
                    "{sender} sends {node} its snapshot at index {index} with term {term}, not {real_term}"
                );
                self.blame_record(send_pos, "figure 13", text.stating(Does(Act::SendsTo(node))));
            }
            Some(((_, sent_term), _)) => {
                let text = say!("{}; {sender} sent lastIncludedTerm {sent_term}", text);
                self.blame_record(pos, "figure 13", (LineTopic::Snapshot, text));
            }
            None => {
                let text = say!("{}; either this is wrong, or {sender} sent a wrong term", text);
                self.add_line(
                    Priority::UNATTRIBUTED_VIOLATION,
                    pos,
                    "figure 13",
                    (LineTopic::Snapshot, text),
                );
            }
        }
        true
    }

    /// Checks that the snapshot is not older than the one on disk, or than the state machine that it replaces.
    fn check_replaced_state(&mut self, write: &SnapshotWrite<'_>) -> bool {
        let SnapshotWrite { pos, node, step, index, .. } = *write;
        let Some((step_pos, _)) = self.recording.trace().step_start(step) else { return false };
        let before = self.recording.state(node, self.recording.frame_before(step_pos));
        let mut step_records = self.recording.trace().step_records(step);
        let text = if before.up && index < before.covered {
            say!(
                "{}, in place of its newer one at index {}",
                write.describe(),
                Before(State::Snapshot(before.covered))
            )
        } else if index < before.last_applied
            && step_records.any(|(_, record)| record.what == RecordKind::Restored)
        {
            say!(
                "{}, although it has applied up to index {}",
                write.describe(),
                Before(State::LastApplied(before.last_applied))
            )
        } else {
            return false;
        };
        self.blame_record(pos, "figure 13", (LineTopic::Snapshot, text));
        true
    }

    /// Blames an install after which a node of a stalled cluster never reaches the snapshot's index.
    fn check_ineffective_install(&mut self, write: &SnapshotWrite<'_>) -> bool {
        let SnapshotWrite { pos, node, step, index, .. } = *write;
        let (recording, last_frame) = (self.recording, self.recording.frames().len() - 1);
        let Some(step_end) = self.finished_step_end(step, node) else { return false };
        let (after, at_end) = (recording.state(node, step_end), recording.state(node, last_frame));
        let had_time = self.inbox_idle_time(node, step_end, last_frame) > recording.election_timeout_max
            && self.is_healthy_at_end(node);
        if write.arrival.is_none() || self.verdict.stalled.is_none() || !had_time || at_end.life != after.life
        {
            return false;
        }
        let is_restored =
            self.records(recording.trace_len(recording.frame_before(pos)), usize::MAX).any(|(_, record)| {
                (record.node, record.what) == (node, RecordKind::Restored)
                    && record.event().log_index() == index
            });
        let text = if at_end.last_applied < index {
            say!(
                "{}, but leaves commitIndex at {} and lastApplied at {}; at the end, lastApplied is {}",
                write.describe(),
                After(State::CommitIndex(after.commit_index)),
                After(State::LastApplied(after.last_applied)),
                AtEnd(node, State::LastApplied(at_end.last_applied))
            )
        } else if !is_restored
            && self.applied_index_between(node, 0, usize::MAX, &[RecordKind::Applied, RecordKind::Restored])
                < index
        {
            say!("{}, but never restores its state machine from it", write.describe())
                .stating(NeverSince(Act::Restores(index), pos))
        } else {
            return false;
        };
        self.blame_record(pos, "figure 13", (LineTopic::Snapshot, text));
        true
    }

    /// A clause about the log and the indexes after the step, as far as they do not follow from the snapshot's index.
    fn describe_effects_of(&self, write: &SnapshotWrite<'_>) -> Sentence {
        let SnapshotWrite { node, step, index, .. } = *write;
        let step_pos = self.recording.trace().step_start(step).map(|(pos, _)| pos);
        let Some((step_pos, step_end)) = step_pos.zip(self.finished_step_end(step, node)) else {
            return Sentence::default();
        };
        let before = self.recording.state(node, self.recording.frame_before(step_pos));
        let after = self.recording.state(node, step_end);
        let mut clause = if after.last_index > index && before.last_index > index {
            say!(", and keeps {}", format_entry_range(index + 1, after.last_index))
        } else if before.last_index > index {
            say!(", and deletes {}", format_entry_range(index + 1, before.last_index))
        } else {
            Sentence::default()
        };
        if after.members != before.members && before.up {
            clause = say!("{}; it now uses {}", clause, After(State::Members(after.members)));
        }
        if after.commit_index.min(after.last_applied) < index {
            let (commit_index, last_applied) =
                (State::CommitIndex(after.commit_index), State::LastApplied(after.last_applied));
            clause = say!(
                "{}; its commitIndex is then {}, and lastApplied {}",
                clause,
                After(commit_index),
                After(last_applied)
            );
        }
        clause
    }
}
