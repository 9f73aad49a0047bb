//! Explains the findings whose checker names the misbehaving step, and adds what led to that step.

use crate::recording::tape::receives;
use crate::why::format::{commas, message, occasion, shortfall};
use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::finding::Finding;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{Command, Index};
use whitewater_sim::trace::{Record, What};

/// How many chunks are listed before a faulty snapshot is restored.
const CHUNKS_SHOWN: usize = 6;

/// The section of a broken rule, and the line that blames the step.
type Blame = (&'static str, Topic, String);

#[expect(clippy::wildcard_enum_match_arm, reason = "each function selects the statements of one feature")]
impl Slice<'_> {
    /// Returns true if the finding is of this kind, and explains it.
    pub(super) fn feature_violation(&mut self, finding: &Finding) -> bool {
        let Some((place, event)) = self.film.tape().event(finding.at.step) else { return false };
        let evidence = self.film.evidence(finding.property);
        let moment = self.film.end_of(event.step, event.node);
        let is_misconfigured =
            evidence.iter().any(|one| matches!(one.says, Statement::UsesOtherMembers { .. }));
        if is_misconfigured && self.wrong_configuration(event.node, moment) {
            return true;
        }
        let rules = [Self::bad_change, Self::bad_election, Self::bad_snapshot, Self::bad_read];
        let mut pairs = evidence.iter().zip(evidence.iter().rev());
        let blame =
            pairs.find_map(|(one, other)| rules.iter().find_map(|rule| rule(self, place, one.says, other)));
        let Some((section, topic, text)) = blame else { return false };
        if self.foreign_chunk(evidence) {
            self.tell_of(Priority::SYMPTOM, place, section, (topic, text));
        } else if self.lines_of(event.step).all(|told| !told.line.broken)
            && !(topic == Topic::Read && self.blames_read_index(event.node))
        {
            self.accuse_at(place, section, (topic, text));
        }
        true
    }

    /// Returns true, and blames the step, if a node added a chunk to a snapshot that it does not belong to. The
    /// first chunk cannot be wrong, because it starts a snapshot.
    fn foreign_chunk(&mut self, evidence: &[Evidence]) -> bool {
        let Some(&Evidence { at, says: Statement::StoredChunk { number: number @ 2.., index } }) =
            evidence.first()
        else {
            return false;
        };
        let Some((place, _)) = self.film.tape().event(at.step) else { return false };
        let text =
            format!("{} adds chunk {number} of the snapshot at index {index} to another snapshot", at.node);
        self.accuse_at(place, "figure 13", text);
        true
    }

    fn bad_change(&mut self, place: usize, says: Statement, other: &Evidence) -> Option<Blame> {
        use Statement::{
            AcknowledgedMembers, ChangedMembers, CommittedMembers, DisjointQuorums, UsesOtherMembers,
        };
        let event = self.record(place);
        let (node, moment) = (event.node, self.film.end_of(event.step, event.node));
        let (topic, text) = match (says, other.says) {
            (AcknowledgedMembers { members }, CommittedMembers { .. }) => {
                if let Some((index, _)) = self.configuration(node, Index::MAX, moment) {
                    self.proposed(node, index, moment);
                }
                (Topic::Other, format!("{node} reports the change to {members} as complete, but {other}"))
            }
            (ChangedMembers { index, members, .. }, DisjointQuorums { previous, .. }) => {
                let previous = self.sourced(node, previous, moment);
                let text = format!(
                    "{node} appends entry {index} ({members}) directly after {previous}; their quorums \
                     need not overlap"
                );
                (Topic::Log, text)
            }
            (UsesOtherMembers { members }, _) => {
                let text = format!("{node} uses {members}{}, but {other}", occasion(event));
                return Some(("§6", Topic::Configuration, text));
            }
            _ => return None,
        };
        self.admin_request(place);
        Some(("§6", topic, text))
    }

    fn bad_election(&mut self, place: usize, says: Statement, other: &Evidence) -> Option<Blame> {
        use Statement::{PreVotesFrom, ReportedTransfer, SkippedPreVote, Stood, StoodOnStalePreVote};
        let (node, cause) = (self.record(place).node, occasion(self.record(place)));
        let (term, reason) = match (says, other.says) {
            (ReportedTransfer { to }, _) => {
                self.transfer_request(to, place);
                let text = format!("{node} reports the transfer to {to} as complete{cause}, but {other}");
                return Some(("thesis §3.10", Topic::Other, text));
            }
            (Stood { term }, PreVotesFrom { nodes, members }) => {
                let used = self.sourced(node, members, self.film.before(place));
                (
                    term,
                    format!(
                        "without a quorum (pre-votes: {}; {}; {used})",
                        commas(nodes),
                        shortfall(members, nodes)
                    ),
                )
            }
            (Stood { term }, SkippedPreVote) => (term, "without a pre-vote".to_owned()),
            (StoodOnStalePreVote { term, .. }, _) => (term, format!("requested before {other}")),
            _ => return None,
        };
        self.abandoned_pre_vote(place, term);
        Some((
            "thesis §9.6",
            Topic::Vote,
            format!("{node} starts an election for term {term}{cause} {reason}"),
        ))
    }

    fn bad_snapshot(&mut self, place: usize, says: Statement, other: &Evidence) -> Option<Blame> {
        use Statement::{MembersAt, MissingChunk, RestoresSnapshot, SnapshotMembers, StoredChunk};
        let Record { node, step, .. } = *self.record(place);
        match (says, other.says) {
            (SnapshotMembers { index, members }, MembersAt { .. }) => {
                let moment = self.film.end_of(step, node);
                let entries = [index, Index::MAX].map(|last| self.configuration(node, last, moment));
                entries.into_iter().flatten().for_each(|(entry, _)| self.proposed(node, entry, moment));
                Some((
                    "§7",
                    Topic::Snapshot,
                    format!("{node} writes a snapshot at index {index} with {members}, but {other}"),
                ))
            }
            (RestoresSnapshot { index }, MissingChunk { .. } | StoredChunk { .. }) => {
                let earlier = self.records(0, place + 1).rev();
                let chunks =
                    earlier.filter(|(_, record)| record.node == node && receives(record, "InstallSnapshot"));
                for (arrival, chunk) in chunks.take(CHUNKS_SHOWN) {
                    let text = format!("{node} receives {}'s {}", chunk.peer, message(chunk));
                    self.tell_of(Priority::SNAPSHOT_CHUNK, arrival, "", (Topic::Start, text));
                }
                Some((
                    "figure 13",
                    Topic::Snapshot,
                    format!("{node} restores a snapshot at index {index}, although {other}"),
                ))
            }
            _ => None,
        }
    }

    fn bad_read(&mut self, place: usize, says: Statement, other: &Evidence) -> Option<Blame> {
        use Statement::{ServedAfterTimeoutNow, ServedUnconfirmed, ServedWithoutLease};
        let node = self.record(place).node;
        let backers = |nodes, members| {
            let used = self.sourced(node, members, self.film.before(place));
            format!("only {} ({}; {used})", commas(nodes), shortfall(members, nodes))
        };
        let (command, section, reason) = match says {
            ServedUnconfirmed { command, nodes, members } => {
                (command, self.read_section(), format!("with confirmation from {}", backers(nodes, members)))
            }
            ServedWithoutLease { command, nodes, members } => (
                command,
                "thesis §6.4.1",
                format!(
                    "without a valid lease, which needs recent replies from a quorum: it has {}",
                    backers(nodes, members)
                ),
            ),
            ServedAfterTimeoutNow { command } => {
                (command, "thesis §6.4.1", format!("with no quorum check, although {other}"))
            }
            _ => return None,
        };
        self.served(command, place);
        Some((section, Topic::Read, format!("{node} serves read {command} {reason}")))
    }

    /// Explains the reply to a read in the step that begins at this position, even if it reached no client.
    fn served(&mut self, command: Command, place: usize) {
        let mut step = self.film.tape().of_step(self.record(place).step);
        match step.find(|(_, record)| record.what == What::Replied && record.event().is_about(command)) {
            Some((place, reply)) => self.read(command, place, reply),
            None => self.ask(Claim::Answered(command)),
        }
    }
}
