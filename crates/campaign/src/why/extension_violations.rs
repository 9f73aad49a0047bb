//! Explains violations in membership changes, pre-vote, leadership transfer, snapshots and reads.
//! The checker has already identified the faulty step; this module adds the events that led to it.

use crate::recording::indexed_trace::is_receipt_of;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_node_list, format_quorum_shortfall};
use crate::why::priority::Priority;
use whitewater_check::finding::{Finding, OTHER_TIMEOUT_REMEDY};
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{Command, Index};
use whitewater_sim::trace::{Record, RecordKind};

/// The maximum number of received snapshot chunks that an explanation lists before the restore of a
/// corrupt snapshot.
const MAX_SHOWN_SNAPSHOT_CHUNKS: usize = 6;

/// The contents of an explanation line that blames a step, as `(section, topic, text)`. The section is
/// the part of the Raft paper or thesis that states the broken rule.
type BlameDescription = (&'static str, LineTopic, String);

#[expect(clippy::wildcard_enum_match_arm, reason = "each function selects the statements of one feature")]
impl Explainer<'_> {
    /// Explains a violation in a Raft extension (membership changes, pre-vote, leadership transfer,
    /// snapshots or reads) for which the checker has identified the faulty step. Returns false for any
    /// other violation.
    pub(super) fn explain_raft_feature_violation(&mut self, violation: &Finding) -> bool {
        if self.explain_broken_detection_claim(violation) || self.explain_figure_2_violation(violation) {
            return true;
        }
        let Some((pos, event)) = self.recording.trace().step_start(violation.at.step) else { return false };
        let evidence = self.recording.evidence(violation.property);
        let frame = self.recording.step_end(event.step, event.node);
        let uses_wrong_config = evidence
            .iter()
            .any(|evidence_item| matches!(evidence_item.says, Statement::UsesOtherMembers { .. }));
        // A configuration that a restart lost is reported only at the node's next election.
        let members_before = self.recording.state(event.node, self.recording.frame_before(pos)).members;
        let has_reverted_earlier = matches!(
            evidence,
            [Evidence { says: Statement::ReturnsToMembers { members, .. }, .. }] if *members == members_before
        );
        if (uses_wrong_config || has_reverted_earlier) && self.check_configuration(event.node, frame) {
            return true;
        }
        let violation_formatters = [
            Self::describe_membership_blame,
            Self::describe_election_blame,
            Self::describe_snapshot_blame,
            Self::describe_read_blame,
        ];
        let mut evidence_pairs = evidence.iter().zip(evidence.iter().rev());
        let blame_description = evidence_pairs.find_map(|(evidence_item, other_evidence)| {
            violation_formatters
                .iter()
                .find_map(|describe_blame| describe_blame(self, pos, evidence_item.says, other_evidence))
        });
        let Some((paper_section, topic, text)) = blame_description else { return false };
        // A node that already has a wrong configuration rightly reports a change to it as complete.
        let reports_old_config = evidence.iter().any(
            |item| matches!(item.says, Statement::AcknowledgedMembers { members } if members == members_before),
        );
        if self.check_mixed_snapshot_chunk(evidence)
            || reports_old_config && self.check_configuration(event.node, self.recording.frame_before(pos))
        {
            self.add_line(Priority::VIOLATION_SYMPTOM, pos, paper_section, (topic, text));
        } else if self.lines_of_step(event.step).all(|ranked_line| !ranked_line.line.broken)
            && !(topic == LineTopic::Read && self.is_read_blamed_on_other_node(event.node))
        {
            self.blame_record(pos, paper_section, (topic, text));
        }
        true
    }

    /// If a node appended a chunk of one snapshot to a different, partly received snapshot, blames that
    /// step and returns true. Chunk 1 is never at fault, because it starts a new snapshot.
    fn check_mixed_snapshot_chunk(&mut self, evidence: &[Evidence]) -> bool {
        let Some(&Evidence {
            at: location,
            says: Statement::StoredChunk { number: chunk_number @ 2.., index },
        }) = evidence.first()
        else {
            return false;
        };
        let Some((pos, _)) = self.recording.trace().step_start(location.step) else { return false };
        let text = format!(
            "{} adds chunk {chunk_number} of the snapshot at index {index} to another snapshot",
            location.node
        );
        self.blame_record(pos, "figure 13", text);
        true
    }

    fn describe_membership_blame(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<BlameDescription> {
        use Statement::{
            AcknowledgedMembers, ChangedMembers, CommittedMembers, DisjointQuorums, UsesOtherMembers,
        };
        let event = self.record_at(pos);
        let (node, frame) = (event.node, self.recording.step_end(event.step, event.node));
        let (topic, text) = match (statement, other_evidence.says) {
            (AcknowledgedMembers { members }, CommittedMembers { .. }) => {
                if let Some((index, _)) = self.latest_config(node, Index::MAX, frame) {
                    self.add_config_append_line(node, index, frame);
                }
                (
                    LineTopic::Other,
                    format!("{node} reports the change to {members} as complete, but {other_evidence}"),
                )
            }
            (ChangedMembers { index, members, .. }, DisjointQuorums { previous: previous_config, .. }) => {
                let previous_config = self.describe_config(node, previous_config, frame);
                let text = format!(
                    "{node} appends entry {index} ({members}) directly after {previous_config}; their quorums \
                     need not overlap"
                );
                (LineTopic::Log, text)
            }
            (UsesOtherMembers { members }, _) => {
                let text = format!(
                    "{node} uses {members}{}, but {other_evidence}",
                    self.fields.format_trigger(event)
                );
                return Some(("§6", LineTopic::Configuration, text));
            }
            _ => return None,
        };
        self.add_admin_request_line(pos);
        Some(("§6", topic, text))
    }

    fn describe_election_blame(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<BlameDescription> {
        use Statement::{PreVotesFrom, ReportedTransfer, SkippedPreVote, Stood, StoodOnStalePreVote};
        let (node, trigger_text) =
            (self.record_at(pos).node, self.fields.format_trigger(self.record_at(pos)));
        let (term, reason) = match (statement, other_evidence.says) {
            (ReportedTransfer { to: target }, _) => {
                self.add_transfer_request_line(target, pos);
                let text = format!(
                    "{node} reports the transfer to {target} as complete{trigger_text}, but {other_evidence}"
                );
                return Some(("thesis §3.10", LineTopic::Other, text));
            }
            (Stood { term }, PreVotesFrom { nodes: node_mask, members }) => {
                let config_text = self.describe_config(node, members, self.recording.frame_before(pos));
                (
                    term,
                    format!(
                        "without a quorum (pre-votes: {}; {}; {config_text})",
                        format_node_list(node_mask),
                        format_quorum_shortfall(members, node_mask)
                    ),
                )
            }
            (Stood { term }, SkippedPreVote) => (term, "without a pre-vote for that term".to_owned()),
            (StoodOnStalePreVote { term, .. }, _) => (term, format!("requested before {other_evidence}")),
            _ => return None,
        };
        self.check_stale_pre_vote(pos, term);
        Some((
            "thesis §9.6",
            LineTopic::Vote,
            format!("{node} starts an election for term {term}{trigger_text} {reason}"),
        ))
    }

    fn describe_snapshot_blame(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<BlameDescription> {
        use Statement::{MembersAt, MissingChunk, RestoresSnapshot, SnapshotMembers, StoredChunk};
        let Record { node, step, .. } = *self.record_at(pos);
        match (statement, other_evidence.says) {
            (SnapshotMembers { index, members }, MembersAt { .. }) => {
                let frame = self.recording.step_end(step, node);
                let config_entries =
                    [index, Index::MAX].map(|max_index| self.latest_config(node, max_index, frame));
                config_entries
                    .into_iter()
                    .flatten()
                    .for_each(|(config_index, _)| self.add_config_append_line(node, config_index, frame));
                Some((
                    "§7",
                    LineTopic::Snapshot,
                    format!("{node} writes a snapshot at index {index} with {members}, but {other_evidence}"),
                ))
            }
            (RestoresSnapshot { index }, MissingChunk { .. } | StoredChunk { .. }) => {
                let earlier_records = self.records(0, pos + 1).rev();
                let chunks = earlier_records
                    .filter(|(_, record)| record.node == node && is_receipt_of(record, "InstallSnapshot"));
                for (arrival_pos, chunk) in chunks.take(MAX_SHOWN_SNAPSHOT_CHUNKS) {
                    let text =
                        format!("{node} receives {}'s {}", chunk.peer, self.fields.format_message(chunk));
                    self.add_line(Priority::SNAPSHOT_CHUNK, arrival_pos, "", (LineTopic::StepStart, text));
                }
                Some((
                    "figure 13",
                    LineTopic::Snapshot,
                    format!("{node} restores a snapshot at index {index}, although {other_evidence}"),
                ))
            }
            _ => None,
        }
    }

    fn describe_read_blame(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<BlameDescription> {
        use Statement::{ServedAfterTimeoutNow, ServedUnconfirmed, ServedWithoutLease};
        let node = self.record_at(pos).node;
        let describe_confirmations = |node_mask, members| {
            let config_text = self.describe_config(node, members, self.recording.frame_before(pos));
            format!(
                "only {} ({}; {config_text})",
                format_node_list(node_mask),
                format_quorum_shortfall(members, node_mask)
            )
        };
        let (command, paper_section, reason) = match statement {
            ServedUnconfirmed { command, nodes: node_mask, members } => (
                command,
                self.read_rule_citation(),
                format!("with confirmation from {}", describe_confirmations(node_mask, members)),
            ),
            ServedWithoutLease { command, nodes: node_mask, members } => (
                command,
                "thesis §6.4.1",
                format!(
                    "without a valid lease, which needs replies from a quorum within {}: it has {}; {OTHER_TIMEOUT_REMEDY}",
                    self.describe_min_timeout(),
                    describe_confirmations(node_mask, members)
                ),
            ),
            ServedAfterTimeoutNow { command } => {
                (command, "thesis §6.4.1", format!("with no quorum check, although {other_evidence}"))
            }
            _ => return None,
        };
        self.explain_served_read(command, pos);
        Some((paper_section, LineTopic::Read, format!("{node} serves read {command} {reason}")))
    }

    /// Explains the reply to the read `command` that was sent in the step at trace position `pos`, even
    /// if the reply never reached the client.
    fn explain_served_read(&mut self, command: Command, pos: usize) {
        let mut records = self.recording.trace().step_records(self.record_at(pos).step);
        match records.find(|(_, record)| {
            record.what == RecordKind::Replied && record.event().concerns_command(command)
        }) {
            Some((pos, reply)) => self.explain_read(command, pos, reply),
            None => self.queue_explanation(ExplainTask::ClientResponse(command)),
        }
    }
}
