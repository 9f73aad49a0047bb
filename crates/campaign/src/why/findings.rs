//! Explains violations whose evidence names the faulty step, and adds what led to that step.

use crate::recording::indexed_trace::receives;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{comma_separated, format_message, format_shortfall, format_trigger};
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{Command, Index};
use whitewater_sim::trace::{Record, RecordKind};

/// How many chunks are listed before a faulty snapshot is restored.
const CHUNKS_SHOWN: usize = 6;

/// The section of a broken rule, and the topic and text of the line that blames the step.
type Blame = (&'static str, Topic, String);

#[expect(clippy::wildcard_enum_match_arm, reason = "each function selects the statements of one feature")]
impl Explainer<'_> {
    /// Explains a violation whose evidence names the faulty step. Returns false for any other.
    pub(super) fn explain_feature_violation(&mut self, finding: &Finding) -> bool {
        let Some((pos, event)) = self.recording.trace().step_start(finding.at.step) else { return false };
        let evidence = self.recording.evidence(finding.property);
        let moment = self.recording.step_end(event.step, event.node);
        let is_misconfigured =
            evidence.iter().any(|item| matches!(item.says, Statement::UsesOtherMembers { .. }));
        if is_misconfigured && self.check_configuration(event.node, moment) {
            return true;
        }
        let rules =
            [Self::blame_membership_change, Self::blame_election, Self::blame_snapshot, Self::blame_read];
        let mut pairs = evidence.iter().zip(evidence.iter().rev());
        let blame = pairs.find_map(|(item, other_evidence)| {
            rules.iter().find_map(|rule| rule(self, pos, item.says, other_evidence))
        });
        let Some((section, topic, text)) = blame else { return false };
        if self.check_foreign_chunk(evidence) {
            self.add_line(Priority::SYMPTOM, pos, section, (topic, text));
        } else if self.lines_of(event.step).all(|ranked| !ranked.line.broken)
            && !(topic == Topic::Read && self.blames_read_index(event.node))
        {
            self.blame_at(pos, section, (topic, text));
        }
        true
    }

    /// Returns true, and blames the step, if a node added a chunk to a snapshot that it does not belong to. The
    /// first chunk cannot be wrong, because it starts a snapshot.
    fn check_foreign_chunk(&mut self, evidence: &[Evidence]) -> bool {
        let Some(&Evidence { at, says: Statement::StoredChunk { number: number @ 2.., index } }) =
            evidence.first()
        else {
            return false;
        };
        let Some((pos, _)) = self.recording.trace().step_start(at.step) else { return false };
        let text =
            format!("{} adds chunk {number} of the snapshot at index {index} to another snapshot", at.node);
        self.blame_at(pos, "figure 13", text);
        true
    }

    fn blame_membership_change(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<Blame> {
        use Statement::{
            AcknowledgedMembers, ChangedMembers, CommittedMembers, DisjointQuorums, UsesOtherMembers,
        };
        let event = self.record(pos);
        let (node, moment) = (event.node, self.recording.step_end(event.step, event.node));
        let (topic, text) = match (statement, other_evidence.says) {
            (AcknowledgedMembers { members }, CommittedMembers { .. }) => {
                if let Some((index, _)) = self.latest_config(node, Index::MAX, moment) {
                    self.add_config_append(node, index, moment);
                }
                (
                    Topic::Other,
                    format!("{node} reports the change to {members} as complete, but {other_evidence}"),
                )
            }
            (ChangedMembers { index, members, .. }, DisjointQuorums { previous, .. }) => {
                let previous = self.describe_config(node, previous, moment);
                let text = format!(
                    "{node} appends entry {index} ({members}) directly after {previous}; their quorums \
                     need not overlap"
                );
                (Topic::Log, text)
            }
            (UsesOtherMembers { members }, _) => {
                let text = format!("{node} uses {members}{}, but {other_evidence}", format_trigger(event));
                return Some(("§6", Topic::Configuration, text));
            }
            _ => return None,
        };
        self.add_admin_request(pos);
        Some(("§6", topic, text))
    }

    fn blame_election(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<Blame> {
        use Statement::{PreVotesFrom, ReportedTransfer, SkippedPreVote, Stood, StoodOnStalePreVote};
        let (node, cause) = (self.record(pos).node, format_trigger(self.record(pos)));
        let (term, reason) = match (statement, other_evidence.says) {
            (ReportedTransfer { to }, _) => {
                self.add_transfer_request(to, pos);
                let text =
                    format!("{node} reports the transfer to {to} as complete{cause}, but {other_evidence}");
                return Some(("thesis §3.10", Topic::Other, text));
            }
            (Stood { term }, PreVotesFrom { nodes, members }) => {
                let config = self.describe_config(node, members, self.recording.moment_before(pos));
                (
                    term,
                    format!(
                        "without a quorum (pre-votes: {}; {}; {config})",
                        comma_separated(nodes),
                        format_shortfall(members, nodes)
                    ),
                )
            }
            (Stood { term }, SkippedPreVote) => (term, "without a pre-vote".to_owned()),
            (StoodOnStalePreVote { term, .. }, _) => (term, format!("requested before {other_evidence}")),
            _ => return None,
        };
        self.check_stale_pre_vote(pos, term);
        Some((
            "thesis §9.6",
            Topic::Vote,
            format!("{node} starts an election for term {term}{cause} {reason}"),
        ))
    }

    fn blame_snapshot(
        &mut self,
        pos: usize,
        statement: Statement,
        other_evidence: &Evidence,
    ) -> Option<Blame> {
        use Statement::{MembersAt, MissingChunk, RestoresSnapshot, SnapshotMembers, StoredChunk};
        let Record { node, step, .. } = *self.record(pos);
        match (statement, other_evidence.says) {
            (SnapshotMembers { index, members }, MembersAt { .. }) => {
                let moment = self.recording.step_end(step, node);
                let entries =
                    [index, Index::MAX].map(|max_index| self.latest_config(node, max_index, moment));
                entries
                    .into_iter()
                    .flatten()
                    .for_each(|(config_index, _)| self.add_config_append(node, config_index, moment));
                Some((
                    "§7",
                    Topic::Snapshot,
                    format!("{node} writes a snapshot at index {index} with {members}, but {other_evidence}"),
                ))
            }
            (RestoresSnapshot { index }, MissingChunk { .. } | StoredChunk { .. }) => {
                let earlier_records = self.records(0, pos + 1).rev();
                let chunks = earlier_records
                    .filter(|(_, record)| record.node == node && receives(record, "InstallSnapshot"));
                for (arrival, chunk) in chunks.take(CHUNKS_SHOWN) {
                    let text = format!("{node} receives {}'s {}", chunk.peer, format_message(chunk));
                    self.add_line(Priority::SNAPSHOT_CHUNK, arrival, "", (Topic::Start, text));
                }
                Some((
                    "figure 13",
                    Topic::Snapshot,
                    format!("{node} restores a snapshot at index {index}, although {other_evidence}"),
                ))
            }
            _ => None,
        }
    }

    fn blame_read(&mut self, pos: usize, statement: Statement, other_evidence: &Evidence) -> Option<Blame> {
        use Statement::{ServedAfterTimeoutNow, ServedUnconfirmed, ServedWithoutLease};
        let node = self.record(pos).node;
        let describe_confirmations = |nodes, members| {
            let config = self.describe_config(node, members, self.recording.moment_before(pos));
            format!("only {} ({}; {config})", comma_separated(nodes), format_shortfall(members, nodes))
        };
        let (command, section, reason) = match statement {
            ServedUnconfirmed { command, nodes, members } => (
                command,
                self.read_section(),
                format!("with confirmation from {}", describe_confirmations(nodes, members)),
            ),
            ServedWithoutLease { command, nodes, members } => (
                command,
                "thesis §6.4.1",
                format!(
                    "without a valid lease, which needs recent replies from a quorum: it has {}",
                    describe_confirmations(nodes, members)
                ),
            ),
            ServedAfterTimeoutNow { command } => {
                (command, "thesis §6.4.1", format!("with no quorum check, although {other_evidence}"))
            }
            _ => return None,
        };
        self.explain_served_read(command, pos);
        Some((section, Topic::Read, format!("{node} serves read {command} {reason}")))
    }

    /// Explains the reply to a read in the step that begins at this position, even if it reached no client.
    fn explain_served_read(&mut self, command: Command, pos: usize) {
        let mut records = self.recording.trace().step_records(self.record(pos).step);
        match records
            .find(|(_, record)| record.what == RecordKind::Replied && record.event().is_about(command))
        {
            Some((pos, reply)) => self.explain_read(command, pos, reply),
            None => self.enqueue(Claim::Answered(command)),
        }
    }
}
