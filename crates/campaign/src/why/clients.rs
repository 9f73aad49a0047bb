//! Explains the response that a client received (§8): which node replied, which log index the reply
//! was based on, and whether the node could know that its state was up to date.

use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::format_entry_with_command;
use crate::why::priority::Priority;
use crate::why::window::has_start;
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    pub(super) fn explain_response(&mut self, command: Command) {
        let is_for_command = |record: &Record, kind: RecordKind| {
            record.what == kind && record.event().concerns_command(command)
        };
        let response =
            self.records(0, usize::MAX).find(|(_, record)| is_for_command(record, RecordKind::Answered));
        let response_pos = response.map_or(usize::MAX, |(pos, _)| pos);
        let is_replying_node =
            |record: &Record| response.is_none_or(|(_, response)| response.node == record.node);
        // Find the reply that the client accepted: the first reply that the network did not lose.
        let is_reply_lost = |pos: usize| {
            let next_record = self.records(pos + 1, pos + 2).next();
            next_record.is_some_and(|(_, record)| is_for_command(record, RecordKind::AnswerLost))
        };
        let mut replies = self
            .records(0, response_pos)
            .filter(|(_, record)| is_for_command(record, RecordKind::Replied) && is_replying_node(record));
        let reply = replies.find(|(pos, _)| !is_reply_lost(*pos));
        if let Some((pos, reply)) = reply {
            self.explain_reply(command, pos, reply);
        }
    }

    /// Formats the client operation of `command` in parentheses, with a leading space. Returns an empty
    /// string if the client history lacks the command.
    pub(super) fn describe_operation(&self, command: Command) -> String {
        let client_operation =
            self.verdict.history.as_ref().and_then(|history| history.get_retained(command));
        client_operation
            .map_or_else(String::new, |client_operation| format!(" ({})", client_operation.operation))
    }

    /// Explains a node's reply to a client command.
    fn explain_reply(&mut self, command: Command, pos: usize, reply: &Record) {
        let (node, index) = (reply.node, reply.event().log_index());
        let frame = self.recording.step_end(reply.step, node);
        let state = self.recording.state(node, frame);
        let operation_text = self.describe_operation(command);
        let client_operation =
            self.verdict.history.as_ref().and_then(|history| history.get_retained(command));
        let read_index = client_operation
            .and_then(|client_operation| client_operation.answer)
            .and_then(|response| response.read_at);
        if read_index.is_some() {
            return self.explain_read(command, pos, reply);
        }
        let was_applied = self.records(0, pos).any(|(_, record)| {
            let same_request = record.event().request() == reply.event().request();
            record.node == node
                && record.what == RecordKind::Applied
                && same_request
                && record.event().log_index() <= index
        });
        // A node's commitIndex is recorded only when a step ends, so a reply from a step that never
        // finished cannot be checked against it.
        let step_ended = self.recording.frames()[frame].ended == Some((reply.step, node));
        if step_ended && state.up && !was_applied && state.commit_index < index {
            let text = format!(
                "{node} replies to {command}{operation_text} before entry {index} is committed (commitIndex {})",
                state.commit_index
            );
            self.blame_record(pos, "§5.3", text);
            self.queue_explanation(ExplainTask::EntryOrigin(node, index, frame));
        } else if step_ended && state.up && !was_applied && self.was_unapplied(index, pos) {
            let text = format!(
                "{node} replies to {command}{operation_text} before it has applied entry {index}, so there is no result yet; \
                 reply only after the apply"
            );
            self.blame_record(pos, "figure 2", text);
        } else if step_ended
            && client_operation.is_some_and(|client_operation| !client_operation.operation.is_read())
            && let Some(entry) = self.recording.entry(node, index, frame)
            && entry.command != Some(command)
            && self.was_never_applied(pos)
        {
            let text = format!(
                "{node} replies to {command}{operation_text} at index {index}, where its log has {}",
                format_entry_with_command(index, entry)
            );
            self.blame_record(pos, "figure 2", text);
            self.queue_explanation(ExplainTask::Commit(node, index, frame));
        } else {
            let text = format!("{node} replies to {command}{operation_text} at index {index}");
            self.add_line(Priority::CLIENT_REPLY, pos, "§8", text);
            self.queue_explanation(ExplainTask::Commit(node, index, frame));
        }
    }

    /// Returns true if the trace has the whole run, and no node has applied entry `index` before `pos`.
    fn was_unapplied(&self, index: Index, pos: usize) -> bool {
        let is_apply =
            |record: &Record| record.what == RecordKind::Applied && record.event().log_index() >= index;
        has_start(self.recording) && !self.records(0, pos).any(|(_, record)| is_apply(record))
    }

    /// Returns true if the trace has the whole run, and no node has applied the request that the reply at `pos` answers.
    fn was_never_applied(&self, pos: usize) -> bool {
        let is_apply = |record: &Record| {
            record.what == RecordKind::Applied
                && record.event().request() == self.record_at(pos).event().request()
        };
        has_start(self.recording) && !self.records(0, pos).any(|(_, record)| is_apply(record))
    }

    /// Explains a command that is in the log twice: which nodes applied it, and the client's retry.
    /// `changed_state` is true if the second apply changed the state, rather than only the response.
    pub(super) fn explain_duplicate_apply(
        &mut self,
        command: Command,
        first_index_and_node: (Index, NodeId),
        second_index_and_node: (Index, NodeId),
        changed_state: bool,
    ) {
        let is_for_command = |record: &Record| record.event().concerns_command(command);
        let is_apply = |record: &Record, (index, node): (Index, NodeId)| {
            record.what == RecordKind::Applied
                && is_for_command(record)
                && (record.event().log_index(), record.node) == (index, node)
        };
        let first_apply =
            self.records(0, usize::MAX).find(|(_, record)| is_apply(record, first_index_and_node));
        // Take the last apply: the node may also have applied the same entry before a restart, which is
        // legal.
        let second_apply =
            self.records(0, usize::MAX).rfind(|(_, record)| is_apply(record, second_index_and_node));
        if let Some((pos, record)) = first_apply {
            self.add_line(
                Priority::VIOLATION_CONTEXT,
                pos,
                "§8",
                (
                    LineTopic::Apply,
                    format!("{} applies {command} at index {}", record.node, first_index_and_node.0),
                ),
            );
        }
        if let Some((pos, record)) = second_apply {
            let (node, first_index, second_index) =
                (record.node, first_index_and_node.0, second_index_and_node.0);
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
            self.blame_record(pos, "§8", (LineTopic::Apply, text));
            // Deduplication fails if a snapshot omitted the client's session or if the session expired by the
            // clock, so look into both causes.
            self.depends_on_clocks = true;
            let start_pos = self.last_record_pos(node, RecordKind::Started, 0, pos).unwrap_or(0);
            let snapshot_index = self.last_restored_index(node, start_pos, pos);
            if snapshot_index >= first_index {
                self.queue_explanation(ExplainTask::SnapshotRestore(
                    node,
                    snapshot_index,
                    self.recording.frame_after(pos),
                ));
            }
        }
        let append_pos = self.first_append_pos(second_index_and_node.0, command);
        let is_retry = |record: &Record| record.what == RecordKind::AskedAgain && is_for_command(record);
        if let Some((pos, record)) = self.records(0, append_pos).rfind(|(_, record)| is_retry(record)) {
            let text = format!("the client retries {command} at {}", record.node);
            self.add_line(Priority::CLIENT_RETRY, pos, "§8", text);
        }
    }

    /// Returns the trace position at which `command` first appeared at `index` in any node's log, or
    /// `usize::MAX` if it never did.
    fn first_append_pos(&self, index: Index, command: Command) -> usize {
        let append_pos_on_node = |node: NodeId| {
            let log_changes = self.recording.history(node).memory.changes.iter();
            let mut covering_changes = log_changes.filter(|log_change| log_change.from <= index);
            let appending_change = covering_changes.find(|log_change| {
                let entry = log_change.entries.get((index - log_change.from) as usize);
                entry.is_some_and(|entry| entry.command == Some(command))
            });
            appending_change.map(|log_change| self.recording.trace_len(log_change.frame))
        };
        self.node_ids().filter_map(append_pos_on_node).min().unwrap_or(usize::MAX)
    }
}
