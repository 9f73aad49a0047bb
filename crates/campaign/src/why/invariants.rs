//! Turns the evidence for a violated protocol invariant into lines, each at the step where it happened.

use crate::recording::indexed_trace::received_kind;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{
    format_log_end, format_millis, format_nodes, format_shortfall, format_trigger, role_name,
};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::finding::Finding;
use whitewater_check::membership::Membership;
use whitewater_check::property::Property;
use whitewater_check::statement::{Changed, Evidence, Statement};
use whitewater_check::types::{At, Index};
use whitewater_sim::decoded::TraceEvent;

impl Explainer<'_> {
    /// Explains a violated invariant, unless its step is already blamed. If it is not the primary
    /// failure, it is omitted when other steps are blamed and no line mentions its step.
    pub(super) fn explain_invariant(&mut self, finding: &Finding, main: bool) {
        let evidence = self.recording.evidence(finding.property);
        // A removed leader should have stepped down when it learned of its removal.
        let at = match evidence {
            [removal_learned, Evidence { says: Statement::Leads { .. }, .. }]
                if finding.property == Property::OnlyVotersLead =>
            {
                removal_learned.at
            }
            _ => finding.at,
        };
        let is_mentioned = self.lines_of(at.step).next().is_some();
        let has_blame = self.has_blame();
        if self.lines_of(at.step).any(|ranked| ranked.line.broken) || !main && has_blame && !is_mentioned {
            return;
        }
        if self.explain_feature_violation(finding) {
            return;
        }
        let Some((pos, _)) = self.recording.trace().step_start(at.step) else { return };
        let section = finding.property.section();
        // A node alone is responsible for these. Other violations may result from what other nodes did.
        let local_violation = self
            .index_violation(evidence, at)
            .or_else(|| self.election_violation(evidence, at))
            .or_else(|| self.leadership_violation(evidence, at))
            .or_else(|| self.membership_violation(evidence, at));
        if let Some(text) = local_violation {
            self.blame_at(pos, section, text);
        } else if is_mentioned || has_blame || self.lines.iter().any(|ranked| ranked.topic == Topic::Read) {
            // The verdict states the facts, and other lines give their cause.
        } else if finding.property == Property::PersistBeforeSend {
            self.describe_premature_message(pos)
                .into_iter()
                .for_each(|text| self.add_line(Priority::INVARIANT_VIOLATION, pos, section, text));
        } else if let Some(fact) = finding.facts.last().filter(|fact| fact.at.step == at.step) {
            self.add_line(Priority::INVARIANT_VIOLATION, pos, section, fact.text.clone());
        }
    }

    /// Adds a line about an earlier or later step that the evidence names.
    fn add_context(&mut self, at: At, topic: Topic, text: String) {
        if let Some((pos, _)) = self.recording.trace().step_start(at.step) {
            self.add_line(Priority::VIOLATION_CONTEXT, pos, "", (topic, text));
        }
    }

    fn describe_trigger_at(&self, at: At) -> String {
        self.recording
            .trace()
            .step_start(at.step)
            .map_or_else(String::new, |(_, event)| format_trigger(event))
    }

    /// The nodes whose messages a node received between two of its steps.
    fn senders_between(&self, from: At, to: At) -> u64 {
        let node_records = self
            .records(0, usize::MAX)
            .filter(|(_, record)| record.node == to.node && record.time > from.time && record.step < to.step);
        let messages = node_records
            .filter(|(_, record)| received_kind(record.what).is_some() && record.event().message().is_some());
        messages.fold(0, |set, (_, record)| set | record.peer.bit())
    }

    /// Describes a commitIndex, matchIndex or nextIndex that is too low.
    fn index_violation(&self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{CommitIndex, MatchIndex, NextIndex};
        let (node, cause) = (at.node, self.describe_trigger_at(at));
        let text = match (evidence.first()?.says, evidence.last()?.says) {
            (CommitIndex { index: from }, CommitIndex { index }) => {
                format!("{node} lowers commitIndex from {from} to {index}{cause}")
            }
            (MatchIndex { index: from, .. }, MatchIndex { index, peer, .. }) => {
                format!("{node} lowers matchIndex for {peer} from {from} to {index}{cause}")
            }
            (MatchIndex { index: match_index, .. }, NextIndex { index, peer, .. }) => {
                format!(
                    "{node} sets nextIndex for {peer} to {index}{cause}, although matchIndex is {match_index}"
                )
            }
            _ => return None,
        };
        Some((Topic::Other, text))
    }

    /// Describes a mishandled PreVote, or a vote granted while the node had a live leader.
    fn election_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{AskedWithLog, Heard, PreVotedSoon, PreVotedWithLog, VotedSoon};
        let (first, last, node) = (evidence.first()?, evidence.last()?, at.node);
        let text = match (first.says, last.says) {
            (_, Statement::Changed(changed)) => {
                format!("{node} {}{}", describe_change(changed), self.describe_trigger_at(at))
            }
            (
                AskedWithLog { term: candidate_term, index: last_index },
                PreVotedWithLog { candidate, term, index },
            ) => {
                self.add_context(
                    first.at,
                    Topic::Vote,
                    format!(
                        "{candidate} requests pre-votes; its log {}",
                        format_log_end((last_index, candidate_term))
                    ),
                );
                format!(
                    "{node} grants {candidate} a pre-vote, although its own log {}",
                    format_log_end((index, term))
                )
            }
            (
                Heard { leader, term },
                PreVotedSoon { candidate, after: elapsed } | VotedSoon { candidate, after: elapsed },
            ) => {
                self.depends_on_clocks = true;
                self.add_context(
                    first.at,
                    Topic::Start,
                    format!("{node} hears from {leader}, the leader of term {term}"),
                );
                let vote = if matches!(last.says, VotedSoon { .. }) { "vote" } else { "pre-vote" };
                format!(
                    "{node} grants {candidate} a {vote} {} after hearing from its leader, before \
                 the min election timeout has passed on its clock",
                    format_millis(elapsed)
                )
            }
            _ => return None,
        };
        Some((Topic::Vote, text))
    }

    /// Describes a leader that did not step down, or a leadership transfer that broke its rules.
    fn leadership_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{HandsOver, LastHeard, LeadsUnheard, LeadsWithLog, StandsForOldLeader};
        let (first, node) = (evidence.first()?, at.node);
        let text = match (first.says, evidence.last()?.says) {
            (first_statement, LeadsUnheard { term, waited, promised: limit, .. }) => {
                self.depends_on_clocks = true;
                self.enqueue(Claim::Led(node, term));
                let senders = self.senders_between(first.at, at);
                if let LastHeard { peer, .. } = first_statement {
                    let suffix = match senders & peer.bit() {
                        0 => " for the last time",
                        _ => "; its later messages do not count for CheckQuorum",
                    };
                    self.add_context(first.at, Topic::Other, format!("{node} hears from {peer}{suffix}"));
                }
                let members = self.recording.state(node, self.recording.step_end(at.step, node)).members;
                self.configs_to_check.push((node, self.recording.step_end(at.step, node)));
                self.node_ids()
                    .for_each(|peer| self.add_outage(peer, self.recording.step_end(at.step, node)));
                let senders_text = match senders {
                    0 => "no other node".to_owned(),
                    peers if self.is_quorum(QuorumKind::Read, members, peers | node.bit()) => {
                        "no quorum of its followers".to_owned()
                    }
                    peers => format!(
                        "only {} (with {node}, {})",
                        format_nodes(peers),
                        format_shortfall(members, peers | node.bit())
                    ),
                };
                format!(
                    "{node} does not step down after hearing from {senders_text} for {} (limit {}; {members})",
                    format_millis(waited),
                    format_millis(limit)
                )
            }
            (LeadsWithLog { term, last: last_index }, HandsOver { to, matches: match_index }) => {
                self.enqueue(Claim::Led(node, term));
                let text = format!(
                    "{node} sends TimeoutNow to transfer target {to} before it has caught up \
                 (matchIndex {match_index}, last index {last_index})"
                );
                return Some((Topic::Transfer, text));
            }
            (_, StandsForOldLeader { term, leader, of: stale_term }) => {
                let text = format!(
                    "{node} starts an election for term {term} on {leader}'s stale TimeoutNow from \
                 term {stale_term}"
                );
                return Some((Topic::Vote, text));
            }
            _ => return None,
        };
        Some((Topic::Other, text))
    }

    /// Describes a premature membership change, or the use of a wrong configuration.
    fn membership_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{ChangedMembers, HadCommittedOnly, HadNothingOfItsTerm, KnewMembers};
        use Statement::{Leads, ReturnsToMembers, Stood, UsesMembers};
        let (first, last, node) = (evidence.first()?, evidence.last()?, at.node);
        let moment = self.recording.step_end(at.step, node);
        let describe_removal = |members: Membership| {
            let status = if members.learners & node.bit() == 0 { "not a member" } else { "a learner" };
            format!("{node} is {status} in its committed configuration ({members})")
        };
        Some(match (first.says, last.says) {
            (ChangedMembers { index, members, .. }, HadCommittedOnly { index: commit_index }) => {
                let pending = self.latest_config(node, index - 1, moment);
                pending.into_iter().for_each(|(index, _)| self.enqueue(Claim::Holds(node, index, moment)));
                let pending = pending
                    .map_or_else(String::new, |(index, members)| format!(", entry {index} ({members}),"));
                (
                    Topic::Log,
                    format!(
                        "{node} appends entry {index} ({members}) before the previous \
                 configuration{pending} is committed (commitIndex {commit_index})"
                    ),
                )
            }
            (ChangedMembers { term, index, members }, HadNothingOfItsTerm { .. }) => {
                self.enqueue(Claim::Led(node, term));
                (
                    Topic::Log,
                    format!(
                        "{node} appends configuration entry {index} ({members}) before committing any \
                 entry in term {term}"
                    ),
                )
            }
            (KnewMembers { members }, Leads { term }) => {
                self.add_context(last.at, Topic::Other, format!("{node} is still leader of term {term}"));
                (Topic::Other, describe_removal(members) + " but does not step down")
            }
            (KnewMembers { members }, Stood { term }) => {
                self.add_context(first.at, Topic::Configuration, describe_removal(members));
                self.explain_candidacy(node, term);
                (
                    Topic::Vote,
                    format!(
                        "{node} starts an election for term {term}{}, although it is not a voter",
                        self.describe_trigger_at(at)
                    ),
                )
            }
            (_, UsesMembers { members, .. }) => (Topic::Other, self.explain_absent_config(at, members)),
            (_, ReturnsToMembers { members, from, index }) => {
                self.enqueue(Claim::Holds(node, index, moment));
                let state = self.recording.state(node, moment);
                let snapshot_text = self.snapshot_note(at);
                (
                    Topic::Other,
                    format!(
                        "{node} reverts to {members} as {} in term {}{snapshot_text}, ignoring entry {index} in its \
                 log ({from}; commitIndex {})",
                        role_name(state.role),
                        state.term,
                        state.commit_index
                    ),
                )
            }
            _ => return None,
        })
    }

    /// A phrase for the snapshot that a step restored or wrote, if any.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events involve a snapshot")]
    fn snapshot_note(&self, at: At) -> String {
        let snapshot =
            self.recording.trace().step_records(at.step).find_map(|(_, record)| match record.event() {
                TraceEvent::Restored { last_index, .. } => Some(("restoring", last_index)),
                TraceEvent::WroteSnapshot { last_index, .. } => Some(("writing", last_index)),
                _ => None,
            });
        snapshot.map(|(verb, index)| format!(" after {verb} a snapshot at index {index}")).unwrap_or_default()
    }

    /// Describes the use of a configuration that is not in the log, and explains how its entry was removed.
    fn explain_absent_config(&mut self, at: At, members: Membership) -> String {
        let (node, before) = (at.node, self.recording.step_end(at.step, at.node).saturating_sub(1));
        match self.latest_config(node, Index::MAX, before).filter(|(_, previous)| *previous == members) {
            Some((index, _)) => {
                self.enqueue(Claim::Holds(node, index, before));
                self.enqueue(Claim::Lost(node, index, before));
                format!("{node} keeps using {members} from the deleted entry {index}")
            }
            None => format!("{node} uses {members}, a configuration that is not in its log"),
        }
    }
}

fn describe_change(changed: Changed) -> String {
    match changed {
        Changed::Term { from, to } => format!("moves from term {from} to term {to}"),
        Changed::Role { from, to } => format!("changes from {} to {}", role_name(from), role_name(to)),
        Changed::Log { last: last_index } => format!("changes its log (last index {last_index})"),
        Changed::HardState { term, vote: Some(vote) } => {
            format!("persists term {term} and a vote for {vote}")
        }
        Changed::HardState { term, vote: None } => format!("persists term {term}"),
        Changed::ElectionTimer => "resets its election timer".to_owned(),
    }
}
