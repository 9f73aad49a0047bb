//! Explains an entry that was treated as committed but is not durable on a quorum (§5.3, thesis
//! §10.2.1).
//!
//! A buggy node may reply to a client, apply an entry or announce a commit, and wait for its fsync
//! only later in the same step. The node's state at the end of such a step looks correct, or is
//! never recorded, so this module checks the order of the trace records within the step.

use crate::recording::indexed_trace::is_send_of;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Command, Index};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// Extracts the supposedly committed entry from the checker's evidence for a violation. Returns
/// where a node relied on the commit, the entry's index, and the client command if a client
/// received a reply.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these statements name the entry")]
fn committed_entry_in_evidence(evidence: &[Evidence]) -> Option<(At, Index, Option<Command>)> {
    evidence.iter().find_map(|evidence_item| match evidence_item.says {
        Statement::AnsweredAsOf { command, index } => Some((evidence_item.at, index, Some(command))),
        Statement::AcknowledgedMembers { .. } => Some((
            evidence_item.at,
            evidence.iter().find_map(|other_evidence| other_evidence.says.index())?,
            None,
        )),
        Statement::Committed { index }
        | Statement::CommittedDurably { index }
        | Statement::WasCommitted { index } => Some((evidence_item.at, index, None)),
        _ => None,
    })
}

impl Explainer<'_> {
    pub(super) fn explain_non_durable_commit(&mut self, violation: &Finding, evidence: &[Evidence]) {
        let Some((commit_location, index, command)) = committed_entry_in_evidence(evidence) else { return };
        let frame = self.recording.step_end(commit_location.step, commit_location.node);
        command.into_iter().for_each(|command| self.queue_explanation(ExplainTask::ClientResponse(command)));
        evidence.iter().for_each(|evidence_item| self.report_durable_copy_count(violation, evidence_item));
        if self.set_investigated_entry(commit_location.node, index, frame).is_some() {
            self.queue_explanation(ExplainTask::Commit(commit_location.node, index, frame));
            let violation_frame = self.recording.step_end(violation.at.step, violation.at.node);
            self.node_ids().for_each(|node| self.enqueue_if_entry_lost(node, violation_frame));
        }
        self.run_explain_tasks();
        self.report_data_loss_fault(violation.at, index);
        if !self.has_blamed_step() {
            self.check_premature_commit(commit_location, index, command);
        }
    }

    /// Adds an explanation line that says how many voters had the entry on disk when the violation was
    /// detected.
    fn report_durable_copy_count(&mut self, violation: &Finding, evidence_item: &Evidence) {
        let (Statement::DurableOn { index, disks: durable_copies, nodes: voter_count }
        | Statement::DiskReplaced { index, disks: durable_copies, nodes: voter_count, .. }) =
            evidence_item.says
        else {
            return;
        };
        let violation_location = violation.at;
        let last_record = self.records(0, usize::MAX).rfind(|(_, record)| {
            record.node == violation_location.node
                && record.time <= violation_location.time
                && record.step <= violation_location.step
        });
        if let Some((pos, _)) = last_record {
            let text = format!("entry {index} is durable on {durable_copies} of {voter_count} voters");
            self.add_line(Priority::VIOLATION_SYMPTOM, pos, "", (LineTopic::FinalState, text));
        }
    }

    /// Adds an explanation line for the crash or disk wipe after which the checker found the entry
    /// missing, unless the explanation already mentions that fault.
    fn report_data_loss_fault(&mut self, location: At, index: Index) {
        let is_crash_or_wipe =
            |record: &Record| matches!(record.what, RecordKind::Crashed | RecordKind::Disk(DiskState::Wiped));
        let data_loss_fault = self.records(0, usize::MAX).rfind(|(_, record)| {
            (record.node, record.time) == (location.node, location.time) && is_crash_or_wipe(record)
        });
        match data_loss_fault.filter(|(pos, _)| {
            self.lines.iter().all(|ranked_line| {
                ranked_line.trace_pos != *pos || ranked_line.topic == LineTopic::FinalState
            })
        }) {
            Some((pos, record)) if record.what == RecordKind::Crashed => {
                self.add_crash_line(Priority::LOST_NODE_STATE, pos, None)
            }
            Some((pos, _)) => {
                _ = self.report_disk_wipe(location.node, pos, pos + 1, &format!("entry {index}"))
            }
            None => {}
        }
    }

    /// Blames a leader that acted on the commit of `index`, in the step given by `location`, before the
    /// entry was durable on a quorum.
    fn check_premature_commit(&mut self, location: At, index: Index, command: Option<Command>) {
        let (recording, node) = (self.recording, location.node);
        let Some((step_start_pos, _)) = recording.trace().step_start(location.step) else { return };
        let Some((pos, use_of_commit)) = self.first_use_of_commit(location.step, index, command) else {
            return;
        };
        let state = recording.state(node, recording.frame_before(step_start_pos));
        // A sole voter can win an election and commit within one step. Any other non-leader just follows
        // the leader's commit index, and is not at fault.
        let is_sole_voter = self.is_quorum(QuorumKind::Election, state.members, node.bit());
        if state.role != Role::Leader && !is_sole_voter {
            return;
        }
        let acks = self.highest_acks_before(node, state.term, pos);
        let acks: Vec<_> = acks.into_iter().filter(|ack| ack.index >= index).collect();
        let log = recording.history(node).memory.entries_at(recording.frame_before(step_start_pos));
        acks.iter().for_each(|ack| self.check_acked_entries(node, index, &log, *ack));
        let acked_peer_mask = acks.iter().fold(0, |node_mask, ack| node_mask | ack.peer.bit());
        let stored_entry = recording.stored_entry(node, index, self.disk_state_frame(node, pos));
        let is_durable = stored_entry.is_some()
            && log.get(index as usize - 1).is_none_or(|entry| stored_entry == Some(*entry));
        let replica_mask = acked_peer_mask | if is_durable { node.bit() } else { 0 };
        let frame = recording.step_end(location.step, node);
        let members = self.config_for_commit(node, index, frame, replica_mask);
        let can_count_acks = is_sole_voter
            || self.are_acks_observable()
            || !self.may_have_received_ack(node, recording.frame_after(pos));
        if !can_count_acks || self.is_quorum(QuorumKind::Commit, members, replica_mask) {
            return;
        }
        if self.blame_unacked_matches(
            node,
            index,
            recording.frame_before(step_start_pos),
            members,
            replica_mask,
        ) != 0
        {
            return;
        }
        // The explanation may already mention this premature reply, apply or commit announcement
        // without blaming the leader. Remove that line, because the one added below has the same text
        // and also names the broken Raft rule.
        self.lines.retain(|ranked_line| ranked_line.line.text != use_of_commit.1);
        if self.is_quorum(QuorumKind::Commit, members, replica_mask | node.bit()) {
            let has_later_fsync = recording
                .trace()
                .step_records(location.step)
                .any(|(record_pos, record)| record_pos > pos && record.what == RecordKind::Syncing);
            let fsync_clause = if has_later_fsync { "; its fsync comes afterwards" } else { "" };
            let (topic, text) = use_of_commit;
            self.report_write_during_fsync(step_start_pos, index);
            let text = format!("{text} before its own copy of that entry is durable{fsync_clause}");
            self.blame_record(pos, "thesis §10.2.1", (topic, text));
        } else {
            let quorum_count_text = self.describe_quorum_tally(
                QuorumKind::Commit,
                "acks",
                (node, frame),
                members,
                acked_peer_mask | node.bit(),
            );
            self.blame_record(
                pos,
                "§5.3",
                (use_of_commit.0, format!("{} {quorum_count_text}", use_of_commit.1)),
            );
        }
    }

    /// Finds the trace record in which `step` first acted on the commit of `index`: the reply to
    /// `command` if a command is given, otherwise the apply or the commit announcement. Returns the
    /// record's position and a description.
    fn first_use_of_commit(
        &self,
        step: u32,
        index: Index,
        command: Option<Command>,
    ) -> Option<(usize, (LineTopic, String))> {
        let find_in_step = |predicate: &dyn Fn(&Record) -> bool| {
            self.recording.trace().step_records(step).find(|(_, record)| predicate(record))
        };
        if let Some(command) = command {
            let (pos, reply) = find_in_step(&|record| {
                record.what == RecordKind::Replied && record.event().concerns_command(command)
            })?;
            let text = format!(
                "{} replies to {command}{} at index {index}",
                reply.node,
                self.describe_operation(command)
            );
            return Some((pos, (LineTopic::Other, text)));
        }
        if let Some((pos, record)) =
            find_in_step(&|record| record.what == RecordKind::Applied && record.event().log_index() == index)
        {
            return Some((pos, (LineTopic::Apply, format!("{} applies entry {index}", record.node))));
        }
        let (pos, send_record) =
            find_in_step(&|record| is_send_of(record, "AppendEntries") || is_send_of(record, "Heartbeat"))?;
        let text = format!(
            "{} announces the commit of entry {index} in its {}",
            send_record.node,
            self.fields.format_message(send_record)
        );
        Some((pos, (LineTopic::Commit, text)))
    }
}
