//! Explains a message that was sent before the state it depends on was durable (figure 2).

use crate::recording::Moment;
use crate::recording::indexed_trace::sent_kind;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{candidate_name, format_optional_entry, format_range};
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::Statement;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Explains a message sent before its state was durable: either the sender wrongly believed that it
    /// was, or it did not wait for the fsync.
    pub(super) fn explain_unpersisted_send(&mut self, finding: &Finding) {
        let (node, step) = (finding.at.node, finding.at.step);
        let Some((pos, _)) = self.recording.trace().step_start(step) else { return };
        let Some(text) = self.describe_premature_message(pos) else { return };
        if self.check_ignored_disk_error(node, pos + 1) || self.check_recovered_state(node, pos + 1) {
            return self.add_line(Priority::UNPERSISTED_STATE, pos, "figure 2", text);
        }
        self.report_unpersisted_term(node, step);
        self.blame_at(pos, finding.property.section(), text);
    }

    /// Describes the message that violated `persist_before_send`, in the step that begins at this position.
    pub(super) fn describe_premature_message(&mut self, pos: usize) -> Option<(Topic, String)> {
        let evidence = self.recording.evidence(Property::PersistBeforeSend);
        let Record { node, step, .. } = *self.record(pos);
        let mut hard_state = None;
        let mut message = None;
        for item in evidence {
            if let Statement::Acknowledged { index, to } = item.says {
                return Some((Topic::Log, self.describe_premature_ack(pos, index, to)));
            } else if let Statement::DiskHolds { term, vote } = item.says {
                hard_state = Some((term, vote));
            } else if let Statement::Sent { kind, term, to } = item.says {
                message = Some((kind, term, to));
            } else if let Statement::Voted { candidate, term } = item.says {
                let kind = if candidate == node { Kind::RequestVote } else { Kind::RequestVoteReply };
                message = Some((kind, term, candidate));
            }
        }
        let ((kind, term, to), (stored_term, vote)) = message.zip(hard_state)?;
        let is_grant = |(_, record): (usize, &Record)| {
            sent_kind(record.what).is_some() && record.granted() == Some(true)
        };
        let is_elected = self
            .recording
            .trace()
            .step_records(step)
            .any(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        let action = if kind == Kind::RequestVote && is_elected {
            format!("counts its own vote in term {term}")
        } else if kind == Kind::RequestVote {
            format!("votes for itself in term {term}")
        } else if kind == Kind::RequestVoteReply && self.recording.trace().step_records(step).any(is_grant) {
            format!("votes for {to} in term {term}")
        } else if self.record(pos).what == RecordKind::Received(Kind::InstallSnapshot) {
            format!("replies to {to}'s InstallSnapshot from term {term}")
        } else {
            let text = format!(
                "{node} sends {} to {to} before persisting term {term} (on disk: term {stored_term})",
                kind.name()
            );
            return Some((Topic::Other, text));
        };
        let vote =
            vote.map_or("no vote".to_owned(), |vote| format!("vote for {}", candidate_name(node, vote)));
        let timing = if stored_term < term { "before persisting it" } else { "without persisting the vote" };
        Some((Topic::Vote, format!("{node} {action} {timing} (on disk: term {stored_term}, {vote})")))
    }

    /// Describes an ack of an index that is not durable, in the step that begins at this position.
    pub(super) fn describe_premature_ack(&mut self, pos: usize, index: Index, to: NodeId) -> String {
        let (recording, event) = (self.recording, self.record(pos));
        let (node, moment) = (event.node, recording.step_end(event.step, event.node));
        if event.what == RecordKind::Received(Kind::InstallSnapshot) {
            return format!("{node} acks {to}'s snapshot at index {index} before persisting it");
        }
        self.report_write_during_fsync(pos, index);
        let (memory, disk) = (
            recording.history(node).memory.entries_at(moment),
            recording.history(node).disk.entries_at(moment),
        );
        let mismatch =
            (1..=index).zip(memory.iter().zip(disk)).find(|(_, (in_memory, stored))| *in_memory != stored);
        match mismatch {
            Some((diff_index, (in_memory, stored))) => format!(
                "{node} acks index {index} to {to} with {} in memory but {} on disk",
                format_optional_entry(diff_index, Some(*in_memory)),
                format_optional_entry(diff_index, Some(stored))
            ),
            None if recording.step_event(node, moment).is_some()
                && recording.state(node, moment).last_index < index =>
            {
                format!(
                    "{node} acks index {index}{}, but its log only reaches index {}",
                    self.describe_trigger(node, moment),
                    recording.state(node, moment).last_index
                )
            }
            None => format!("{node} acks entry {index} to {to} before persisting it"),
        }
    }

    /// If an fsync completes at this position, reports a write of the index that it does not cover.
    pub(super) fn report_write_during_fsync(&mut self, pos: usize, index: Index) {
        let Record { node, cause, what: kind, .. } = *self.record(pos);
        let Some((fsync_pos, _)) =
            self.recording.trace().step_start(cause).filter(|_| kind == RecordKind::Durable)
        else {
            return;
        };
        for (write_pos, record) in
            self.records(fsync_pos, pos).filter(|(_, record)| record.node == node && record.step > cause)
        {
            let TraceEvent::Wrote { from: Some(from), entries: count, .. } = record.event() else { continue };
            let range = Index::from(from)..Index::from(from) + Index::from(count);
            if range.contains(&index) {
                let written = format_range(range.start, range.end - 1);
                self.add_line(
                    Priority::OVERLAPPING_WRITE,
                    write_pos,
                    "",
                    (Topic::Log, format!("{node} writes {written} while an earlier fsync is in progress")),
                );
                let text = format!("{node}'s fsync from step {cause} completes; it does not cover {written}");
                self.add_line(Priority::OVERLAPPING_WRITE, pos, "", (Topic::Start, text));
            }
        }
    }

    /// Reports the earlier step in which a node entered its term, if its disk does not hold that term yet.
    fn report_unpersisted_term(&mut self, node: NodeId, step: u32) {
        let recording = self.recording;
        let now = recording.step_end(step, node);
        let term = recording.state(node, now).term;
        let is_same_term = |moment: &Moment| recording.state(node, *moment).term == term;
        let entered_at =
            self.steps_of(node).rev().skip_while(|moment| *moment > now).take_while(is_same_term).last();
        let Some(entered_at) = entered_at.filter(|entered_at| *entered_at < now) else { return };
        let stored_term = recording.state(node, entered_at).stored_term;
        if stored_term < term {
            let text = format!("{node} moves to term {term}, with term {stored_term} still on disk");
            self.add_step_line(Priority::UNPERSISTED_STATE, node, entered_at, "figure 2", text);
        }
    }

    /// Returns true, and blames the startup, if the process running at this trace position recovered
    /// more state than its disk held.
    pub(super) fn check_recovered_state(&mut self, node: NodeId, pos: usize) -> bool {
        let is_start = |record: &Record| record.node == node && record.what == RecordKind::Started;
        let Some((start, record)) = self.records(0, pos).rfind(|(_, record)| is_start(record)) else {
            return false;
        };
        let moment = self.recording.step_end(record.step, node);
        let state = self.recording.state(node, moment);
        let (last_index, stored_index) = (state.last_index, record.event().log_index());
        // What the first step writes, for example to bootstrap the node, was not recovered.
        let writes = || {
            self.recording
                .trace()
                .step_records(record.step)
                .map(|(_, other)| other)
                .filter(|other| other.what == RecordKind::Wrote)
        };
        let writes_term = writes().any(|write| Term::from(write.term) >= state.term);
        let writes_log =
            writes().any(|write| matches!(write.event(), TraceEvent::Wrote { entries: 1.., .. }));
        let text = if state.term > state.stored_term && !writes_term {
            format!(
                "{node} recovers term {}, but the last intact record on disk has term {}",
                state.term, state.stored_term
            )
        } else if last_index > stored_index
            && !writes_log
            && self.recording.stored_entry(node, last_index, moment).is_none()
        {
            format!(
                "{node} recovers a log up to index {last_index}, but only {stored_index} entries are intact on disk"
            )
        } else {
            return false;
        };
        if state.up {
            self.blame_at(start, "figure 2", (Topic::Start, text));
        }
        state.up
    }

    /// After a failed write or fsync, a node cannot know what its disk holds and must stop. Returns
    /// true, and blames it, if the process continued after such a failure, before this trace position.
    pub(super) fn check_ignored_disk_error(&mut self, node: NodeId, pos: usize) -> bool {
        let is_on_node = |record: &Record| record.node == node;
        let start = self
            .records(0, pos)
            .rfind(|(_, record)| is_on_node(record) && record.what == RecordKind::Started);
        let since = start.map_or(0, |(pos, _)| pos);
        let is_failure = |record: &Record| is_on_node(record) && record.what == RecordKind::Failed;
        let Some((failure_pos, _)) = self.records(since, pos).rfind(|(_, record)| is_failure(record)) else {
            return false;
        };
        let text = (Topic::Start, format!("{node}'s disk write fails; {node} ignores the error"));
        self.blame_at(failure_pos, "figure 2", text);
        true
    }
}
