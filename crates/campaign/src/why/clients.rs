//! Explains the response that a client received (§8): which node sent it, from which state, and
//! whether that node could know that the state was current.

use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::priority::Priority;
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    pub(super) fn explain_response(&mut self, command: Command) {
        let is_for_command =
            |record: &Record, kind: RecordKind| record.what == kind && record.event().is_about(command);
        let response =
            self.records(0, usize::MAX).find(|(_, record)| is_for_command(record, RecordKind::Answered));
        let until = response.map_or(usize::MAX, |(pos, _)| pos);
        let is_responder =
            |record: &Record| response.is_none_or(|(_, response)| response.node == record.node);
        // A client accepts the first response that reaches it.
        let is_lost = |pos: usize| {
            let next = self.records(pos + 1, pos + 2).next();
            next.is_some_and(|(_, record)| is_for_command(record, RecordKind::AnswerLost))
        };
        let mut replies = self
            .records(0, until)
            .filter(|(_, record)| is_for_command(record, RecordKind::Replied) && is_responder(record));
        let reply = replies.find(|(pos, _)| !is_lost(*pos));
        if let Some((pos, reply)) = reply {
            self.explain_reply(command, pos, reply);
        }
    }

    /// The operation of a command as text, with a space before it.
    pub(super) fn describe_operation(&self, command: Command) -> String {
        let history_op = self.verdict.history.as_ref().and_then(|history| history.get(command));
        history_op.map_or_else(String::new, |history_op| format!(" ({})", history_op.operation))
    }

    /// Explains a node's reply to a client command.
    fn explain_reply(&mut self, command: Command, pos: usize, reply: &Record) {
        let (node, index) = (reply.node, reply.event().log_index());
        let moment = self.recording.step_end(reply.step, node);
        let state = self.recording.state(node, moment);
        let operation = self.describe_operation(command);
        let history_op = self.verdict.history.as_ref().and_then(|history| history.get(command));
        let read_at = history_op.and_then(|history_op| history_op.answer).and_then(|answer| answer.read_at);
        if read_at.is_some() {
            return self.explain_read(command, pos, reply);
        }
        let was_applied = self.records(0, pos).any(|(_, record)| {
            let same_request = record.event().request() == reply.event().request();
            record.node == node
                && record.what == RecordKind::Applied
                && same_request
                && record.event().log_index() <= index
        });
        // The commit index is known only at the end of a step.
        let has_ended = self.recording.moments()[moment].ended == Some((reply.step, node));
        if has_ended && state.up && !was_applied && state.commit_index < index {
            let text = format!(
                "{node} replies to {command}{operation} before entry {index} is committed (commitIndex {})",
                state.commit_index
            );
            self.blame_at(pos, "§5.3", text);
            self.enqueue(Claim::Holds(node, index, moment));
        } else {
            let text = format!("{node} replies to {command}{operation} at index {index}");
            self.add_line(Priority::CLIENT_REPLY, pos, "§8", text);
            self.enqueue(Claim::Committed(node, index, moment));
        }
    }

    /// Explains a command that is in the log twice: which nodes applied it, and the client's retry.
    /// `changed_state` is true if the second apply changed the state, rather than only the response.
    pub(super) fn explain_duplicate_apply(
        &mut self,
        command: Command,
        first: (Index, NodeId),
        second: (Index, NodeId),
        changed_state: bool,
    ) {
        let is_for_command = |record: &Record| record.event().is_about(command);
        let is_apply = |record: &Record, (index, node): (Index, NodeId)| {
            record.what == RecordKind::Applied
                && is_for_command(record)
                && (record.event().log_index(), record.node) == (index, node)
        };
        let first_apply = self.records(0, usize::MAX).find(|(_, record)| is_apply(record, first));
        // The node may have applied the same entry before a restart, which is correct.
        let second_apply = self.records(0, usize::MAX).rfind(|(_, record)| is_apply(record, second));
        if let Some((pos, record)) = first_apply {
            self.add_line(
                Priority::VIOLATION_CONTEXT,
                pos,
                "§8",
                (Topic::Apply, format!("{} applies {command} at index {}", record.node, first.0)),
            );
        }
        if let Some((pos, record)) = second_apply {
            let (node, first_index, second_index) = (record.node, first.0, second.0);
            let text = match changed_state {
                true => {
                    format!(
                        "{node} applies {command} again at index {second_index}, after index {first_index}"
                    )
                }
                false => format!(
                    "{node} returns a different result for {command} at index {second_index} than at index {first_index}"
                ),
            };
            self.blame_at(pos, "§8", (Topic::Apply, text));
            // Two possible causes: a snapshot omitted the client's session, or a clock expired it.
            self.depends_on_clocks = true;
            let start = self.last_record(node, RecordKind::Started, 0, pos).unwrap_or(0);
            let snapshot_index = self.restored_before(node, start, pos);
            if snapshot_index >= first_index {
                self.enqueue(Claim::Restored(node, snapshot_index, self.recording.moment_after(pos)));
            }
        }
        let append_pos = self.first_append_pos(second.0, command);
        let is_retry = |record: &Record| record.what == RecordKind::AskedAgain && is_for_command(record);
        if let Some((pos, record)) = self.records(0, append_pos).rfind(|(_, record)| is_retry(record)) {
            let text = format!("the client retries {command} at {}", record.node);
            self.add_line(Priority::CLIENT_RETRY, pos, "§8", text);
        }
    }

    /// The length of the trace at the moment when a log first held a command at an index.
    fn first_append_pos(&self, index: Index, command: Command) -> usize {
        let appended_on = |node: NodeId| {
            let changes = self.recording.history(node).memory.changes.iter();
            let mut covering = changes.filter(|change| change.from <= index);
            let append = covering.find(|change| {
                let entry = change.entries.get((index - change.from) as usize);
                entry.is_some_and(|entry| entry.command == Some(command))
            });
            append.map(|change| self.recording.trace_len(change.moment))
        };
        self.node_ids().filter_map(appended_on).min().unwrap_or(usize::MAX)
    }
}
