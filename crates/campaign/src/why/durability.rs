//! Explains an entry that counts as committed but is not durable on a quorum (§5.3, thesis §10.2.1).
//!
//! A step may reply, apply or announce a commit and only then wait for its fsync. The node's state at the end of that
//! step looks right, or is never seen, so the order of the records in the trace decides.

use crate::recording::indexed_trace::sends;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::format_message;
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Command, Index};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// Finds the entry that the evidence is about: where it was relied on, its index, and the command
/// whose client got a reply.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these statements name the entry")]
fn committed_entry_in(evidence: &[Evidence]) -> Option<(At, Index, Option<Command>)> {
    evidence.iter().find_map(|item| match item.says {
        Statement::AnsweredAsOf { command, index } => Some((item.at, index, Some(command))),
        Statement::AcknowledgedMembers { .. } => {
            Some((item.at, evidence.iter().find_map(|other| other.says.index())?, None))
        }
        Statement::Committed { index }
        | Statement::CommittedDurably { index }
        | Statement::WasCommitted { index } => Some((item.at, index, None)),
        _ => None,
    })
}

impl Explainer<'_> {
    pub(super) fn explain_not_durable(&mut self, finding: &Finding, evidence: &[Evidence]) {
        let Some((at, index, command)) = committed_entry_in(evidence) else { return };
        let moment = self.recording.step_end(at.step, at.node);
        command.into_iter().for_each(|command| self.enqueue(Claim::Answered(command)));
        evidence.iter().for_each(|item| self.report_durable_count(finding, item));
        if self.set_contested_entry(at.node, index, moment).is_some() {
            self.enqueue(Claim::Committed(at.node, index, moment));
            let now = self.recording.step_end(finding.at.step, finding.at.node);
            self.node_ids().for_each(|node| self.enqueue_if_lost(node, now));
        }
        self.explain_claims();
        self.report_data_loss_fault(finding.at, index);
        if !self.has_blame() {
            self.check_premature_commit(at, index, command);
        }
    }

    /// Adds a line with the number of disks that have the entry when the violation is detected.
    fn report_durable_count(&mut self, finding: &Finding, item: &Evidence) {
        let (Statement::DurableOn { index, disks, nodes }
        | Statement::DiskReplaced { index, disks, nodes, .. }) = item.says
        else {
            return;
        };
        let at = finding.at;
        let last_record = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| record.node == at.node && record.time <= at.time && record.step <= at.step);
        if let Some((pos, _)) = last_record {
            let text = format!("entry {index} is durable on {disks} of {nodes} voters");
            self.add_line(Priority::SYMPTOM, pos, "", (Topic::End, text));
        }
    }

    /// Adds the crash or disk wipe at which the entry was found missing, unless it already has a line.
    fn report_data_loss_fault(&mut self, at: At, index: Index) {
        let is_fault =
            |record: &Record| matches!(record.what, RecordKind::Crashed | RecordKind::Disk(DiskState::Wiped));
        let fault = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| (record.node, record.time) == (at.node, at.time) && is_fault(record));
        match fault.filter(|(pos, _)| {
            self.lines.iter().all(|ranked| ranked.pos != *pos || ranked.topic == Topic::End)
        }) {
            Some((pos, record)) if record.what == RecordKind::Crashed => {
                self.add_crash(Priority::DISK_LOSS, pos, None)
            }
            Some((pos, _)) => _ = self.report_disk_wipe(at.node, pos, pos + 1, &format!("entry {index}")),
            None => {}
        }
    }

    /// Blames a leader that first relied on the commit of `index` in this step without a durable quorum.
    fn check_premature_commit(&mut self, at: At, index: Index, command: Option<Command>) {
        let (recording, node) = (self.recording, at.node);
        let Some((step_start, _)) = recording.trace().step_start(at.step) else { return };
        let Some((pos, effect)) = self.first_effect(at.step, index, command) else { return };
        let state = recording.state(node, recording.moment_before(step_start));
        // A single voter can elect itself in the same step. Other non-leaders only follow the leader.
        let is_sole_voter = self.is_quorum(QuorumKind::Election, state.members, node.bit());
        if state.role != Role::Leader && !is_sole_voter {
            return;
        }
        let acks = self.acks_before(node, state.term, pos);
        let acks: Vec<_> = acks.into_iter().filter(|ack| ack.index >= index).collect();
        let log = recording.history(node).memory.entries_at(recording.moment_before(step_start));
        acks.iter().for_each(|ack| self.check_ack(node, index, &log, *ack));
        let acked_peers = acks.iter().fold(0, |set, ack| set | ack.peer.bit());
        let stored = recording.stored_entry(node, index, self.disk_moment_at(node, pos));
        let is_durable =
            stored.is_some() && log.get(index as usize - 1).is_none_or(|entry| stored == Some(*entry));
        let replica_set = acked_peers | if is_durable { node.bit() } else { 0 };
        let moment = recording.step_end(at.step, node);
        let members = self.commit_config(node, index, moment, replica_set);
        let is_count_known = is_sole_voter
            || self.has_ack_data()
            || !self.may_have_received_ack(node, recording.moment_after(pos));
        if !is_count_known || self.is_quorum(QuorumKind::Commit, members, replica_set) {
            return;
        }
        // The blamed line replaces one that only states the effect.
        self.lines.retain(|ranked| ranked.line.text != effect.1);
        if self.is_quorum(QuorumKind::Commit, members, replica_set | node.bit()) {
            let syncs_later = recording
                .trace()
                .step_records(at.step)
                .any(|(record_pos, record)| record_pos > pos && record.what == RecordKind::Syncing);
            let fsync_note = if syncs_later { "; its fsync comes afterwards" } else { "" };
            let (topic, text) = effect;
            self.report_write_during_fsync(step_start, index);
            let text = format!("{text} before its own copy of that entry is durable{fsync_note}");
            self.blame_at(pos, "thesis §10.2.1", (topic, text));
        } else {
            let tally = self.describe_tally(
                QuorumKind::Commit,
                "replicas",
                (node, moment),
                members,
                acked_peers | node.bit(),
            );
            self.blame_at(pos, "§5.3", (effect.0, format!("{} {tally}", effect.1)));
        }
    }

    /// The reply to `command` in a step or, without one, the step's first use of the commit of `index`.
    fn first_effect(
        &self,
        step: u32,
        index: Index,
        command: Option<Command>,
    ) -> Option<(usize, (Topic, String))> {
        let find_in_step = |predicate: &dyn Fn(&Record) -> bool| {
            self.recording.trace().step_records(step).find(|(_, record)| predicate(record))
        };
        if let Some(command) = command {
            let (pos, reply) = find_in_step(&|record| {
                record.what == RecordKind::Replied && record.event().is_about(command)
            })?;
            let text = format!(
                "{} replies to {command}{} at index {index}",
                reply.node,
                self.describe_operation(command)
            );
            return Some((pos, (Topic::Other, text)));
        }
        if let Some((pos, record)) =
            find_in_step(&|record| record.what == RecordKind::Applied && record.event().log_index() == index)
        {
            return Some((pos, (Topic::Apply, format!("{} applies entry {index}", record.node))));
        }
        let (pos, sent) =
            find_in_step(&|record| sends(record, "AppendEntries") || sends(record, "Heartbeat"))?;
        let text =
            format!("{} announces the commit of entry {index} in its {}", sent.node, format_message(sent));
        Some((pos, (Topic::Commit, text)))
    }
}
