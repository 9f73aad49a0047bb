//! Explains a message that a node sent before persisting the state that the message depends on
//! (figure 2).

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::sent_kind;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{candidate_name, format_entry_range, format_optional_entry};
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::Statement;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Explains a message that a node sent before persisting the state that the message depends on.
    /// Either the sender wrongly believed that the state was durable, or the sender did not wait for
    /// the fsync.
    pub(super) fn explain_unpersisted_send(&mut self, violation: &Finding) {
        let (node, step) = (violation.at.node, violation.at.step);
        let Some((pos, _)) = self.recording.trace().step_start(step) else { return };
        let Some(text) = self.describe_unpersisted_send(pos) else { return };
        if self.check_ignored_disk_error(node, pos + 1) || self.check_recovered_state(node, pos + 1) {
            return self.add_line(Priority::UNPERSISTED_STATE, pos, "figure 2", text);
        }
        self.report_unpersisted_term(node, step);
        self.blame_record(pos, violation.property.paper_section(), text);
    }

    /// Describes the message that was sent before its term, vote or entries were durable (the property
    /// `persist_before_send`). `pos` is the trace position of the sending step.
    pub(super) fn describe_unpersisted_send(&mut self, pos: usize) -> Option<(LineTopic, String)> {
        let evidence = self.recording.evidence(Property::PersistBeforeSend);
        let Record { node, step, .. } = *self.record_at(pos);
        let mut hard_state = None;
        let mut sent_message = None;
        for evidence_item in evidence {
            if let Statement::Acknowledged { index, to: receiver } = evidence_item.says {
                return Some((LineTopic::Log, self.describe_unpersisted_ack(pos, index, receiver)));
            } else if let Statement::DiskHolds { term, vote } = evidence_item.says {
                hard_state = Some((term, vote));
            } else if let Statement::Sent { kind, term, to: receiver } = evidence_item.says {
                sent_message = Some((kind, term, receiver));
            } else if let Statement::Voted { candidate, term } = evidence_item.says {
                let kind = if candidate == node { Kind::RequestVote } else { Kind::RequestVoteReply };
                sent_message = Some((kind, term, candidate));
            }
        }
        let ((kind, term, receiver), (stored_term, vote)) = sent_message.zip(hard_state)?;
        let is_grant = |(_, record): (usize, &Record)| {
            sent_kind(record.what).is_some() && record.granted() == Some(true)
        };
        let is_elected = self
            .recording
            .trace()
            .step_records(step)
            .any(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        let action_text = if kind == Kind::RequestVote && is_elected {
            format!("counts its own vote in term {term}")
        } else if kind == Kind::RequestVote {
            format!("votes for itself in term {term}")
        } else if kind == Kind::RequestVoteReply && self.recording.trace().step_records(step).any(is_grant) {
            format!("votes for {receiver} in term {term}")
        } else if self.record_at(pos).what == RecordKind::Received(Kind::InstallSnapshot) {
            format!("replies to {receiver}'s InstallSnapshot from term {term}")
        } else {
            let text = format!(
                "{node} sends {} to {receiver} before persisting term {term} (on disk: term {stored_term})",
                kind.name()
            );
            return Some((LineTopic::Other, text));
        };
        let vote_text =
            vote.map_or("no vote".to_owned(), |vote| format!("vote for {}", candidate_name(node, vote)));
        let persistence_clause =
            if stored_term < term { "before persisting it" } else { "without persisting the vote" };
        Some((
            LineTopic::Vote,
            format!("{node} {action_text} {persistence_clause} (on disk: term {stored_term}, {vote_text})"),
        ))
    }

    /// Describes an ack of `index` that a follower sent before the entry was durable. `pos` is the
    /// trace position of the sending step.
    pub(super) fn describe_unpersisted_ack(&mut self, pos: usize, index: Index, receiver: NodeId) -> String {
        let (recording, event) = (self.recording, self.record_at(pos));
        let (node, frame) = (event.node, recording.step_end(event.step, event.node));
        if event.what == RecordKind::Received(Kind::InstallSnapshot) {
            return format!("{node} acks {receiver}'s snapshot at index {index} before persisting it");
        }
        self.report_write_during_fsync(pos, index);
        let (memory_log, disk_log) = (
            recording.history(node).memory.entries_at(frame),
            recording.history(node).disk.entries_at(frame),
        );
        let mismatch = (1..=index)
            .zip(memory_log.iter().zip(disk_log))
            .find(|(_, (memory_entry, stored_entry))| *memory_entry != stored_entry);
        match mismatch {
            Some((mismatch_index, (memory_entry, stored_entry))) => format!(
                "{node} acks index {index} to {receiver} with {} in memory but {} on disk",
                format_optional_entry(mismatch_index, Some(*memory_entry)),
                format_optional_entry(mismatch_index, Some(stored_entry))
            ),
            None if recording.step_event(node, frame).is_some()
                && recording.state(node, frame).last_index < index =>
            {
                format!(
                    "{node} acks index {index}{}, but its log only reaches index {}",
                    self.describe_trigger(node, frame),
                    recording.state(node, frame).last_index
                )
            }
            None => format!("{node} acks entry {index} to {receiver} before persisting it"),
        }
    }

    /// If the trace record at `pos` is an fsync completion, checks whether the entry at `index` was
    /// written while that fsync was already running. If so, adds explanation lines saying that the
    /// fsync does not cover the write.
    pub(super) fn report_write_during_fsync(&mut self, pos: usize, index: Index) {
        let Record { node, cause: fsync_step, what: kind, .. } = *self.record_at(pos);
        let Some((fsync_pos, _)) =
            self.recording.trace().step_start(fsync_step).filter(|_| kind == RecordKind::Durable)
        else {
            return;
        };
        for (write_pos, record) in
            self.records(fsync_pos, pos).filter(|(_, record)| record.node == node && record.step > fsync_step)
        {
            let TraceEvent::Wrote { from: Some(first_index), entries: entry_count, .. } = record.event()
            else {
                continue;
            };
            let written_range = Index::from(first_index)..Index::from(first_index) + Index::from(entry_count);
            if written_range.contains(&index) {
                let written_text = format_entry_range(written_range.start, written_range.end - 1);
                self.add_line(
                    Priority::WRITE_DURING_FSYNC,
                    write_pos,
                    "",
                    (
                        LineTopic::Log,
                        format!("{node} writes {written_text} while an earlier fsync is in progress"),
                    ),
                );
                let text = format!(
                    "{node}'s fsync from step {fsync_step} completes; it does not cover {written_text}"
                );
                self.add_line(Priority::WRITE_DURING_FSYNC, pos, "", (LineTopic::StepStart, text));
            }
        }
    }

    /// If `node` entered its current term in a step before `step` without persisting the term there,
    /// adds an explanation line for that earlier step.
    fn report_unpersisted_term(&mut self, node: NodeId, step: u32) {
        let recording = self.recording;
        let step_end = recording.step_end(step, node);
        let term = recording.state(node, step_end).term;
        let is_same_term = |frame: &FrameIndex| recording.state(node, *frame).term == term;
        let term_start_frame = self
            .step_end_frames(node)
            .rev()
            .skip_while(|frame| *frame > step_end)
            .take_while(is_same_term)
            .last();
        let Some(term_start_frame) = term_start_frame.filter(|term_start_frame| *term_start_frame < step_end)
        else {
            return;
        };
        let stored_term = recording.state(node, term_start_frame).stored_term;
        if stored_term < term {
            let text = format!("{node} moves to term {term}, with term {stored_term} still on disk");
            self.add_step_line(Priority::UNPERSISTED_STATE, node, term_start_frame, "figure 2", text);
        }
    }

    /// Checks `node`'s last startup before trace position `pos`. If the node recovered a higher term or
    /// more entries than its disk held, blames the startup and returns true.
    pub(super) fn check_recovered_state(&mut self, node: NodeId, pos: usize) -> bool {
        let is_start = |record: &Record| record.node == node && record.what == RecordKind::Started;
        let Some((start_pos, record)) = self.records(0, pos).rfind(|(_, record)| is_start(record)) else {
            return false;
        };
        let frame = self.recording.step_end(record.step, node);
        let state = self.recording.state(node, frame);
        let (last_index, stored_last_index) = (state.last_index, record.event().log_index());
        // A node may write a term or entries during startup, for example to bootstrap. Such state is new
        // rather than recovered, so it need not have been on disk.
        let startup_writes = || {
            self.recording
                .trace()
                .step_records(record.step)
                .map(|(_, other_record)| other_record)
                .filter(|other_record| other_record.what == RecordKind::Wrote)
        };
        let writes_term = startup_writes().any(|write| Term::from(write.term) >= state.term);
        let writes_log =
            startup_writes().any(|write| matches!(write.event(), TraceEvent::Wrote { entries: 1.., .. }));
        let text = if state.term > state.stored_term && !writes_term {
            format!(
                "{node} recovers term {}, but the last intact record on disk has term {}",
                state.term, state.stored_term
            )
        } else if last_index > stored_last_index
            && !writes_log
            && self.recording.stored_entry(node, last_index, frame).is_none()
        {
            format!(
                "{node} recovers a log up to index {last_index}, but only {stored_last_index} entries are intact on disk"
            )
        } else {
            return false;
        };
        if state.up {
            self.blame_record(start_pos, "figure 2", (LineTopic::StepStart, text));
        }
        state.up
    }

    /// If `node` kept running after a failed write or fsync before trace position `pos`, blames that
    /// step and returns true. After such an error a node cannot know what its disk holds, and must
    /// stop.
    pub(super) fn check_ignored_disk_error(&mut self, node: NodeId, pos: usize) -> bool {
        let is_on_node = |record: &Record| record.node == node;
        let start_record = self
            .records(0, pos)
            .rfind(|(_, record)| is_on_node(record) && record.what == RecordKind::Started);
        let start_pos = start_record.map_or(0, |(pos, _)| pos);
        let is_disk_error = |record: &Record| is_on_node(record) && record.what == RecordKind::Failed;
        let Some((disk_error_pos, _)) =
            self.records(start_pos, pos).rfind(|(_, record)| is_disk_error(record))
        else {
            return false;
        };
        let text = (LineTopic::StepStart, format!("{node}'s disk write fails; {node} ignores the error"));
        self.blame_record(disk_error_pos, "figure 2", text);
        true
    }
}
