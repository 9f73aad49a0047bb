//! Explains violated protocol invariants. Converts the checker's statements about a violation into
//! explanation lines, each attached to the step that the statement describes.

use crate::recording::indexed_trace::received_kind;
use crate::text::role_name;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_log_end, format_millis, format_nodes, format_quorum_shortfall};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::finding::{Finding, OTHER_TIMEOUT_REMEDY};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::{Changed, Evidence, Statement};
use whitewater_check::types::{At, Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Explains a violated protocol invariant, unless the violating step is already blamed. A secondary
    /// violation (`is_primary_failure` is false) is also skipped if another step is blamed and the explanation does
    /// not mention the violating step.
    pub(super) fn explain_invariant(&mut self, violation: &Finding, is_primary_failure: bool) {
        let evidence = self.recording.evidence(violation.property);
        // A removed leader should have stepped down on learning of its removal, so blame the step in which
        // it learned.
        let location = match evidence {
            [removal_evidence, Evidence { says: Statement::Leads { .. }, .. }]
                if violation.property == Property::OnlyVotersLead =>
            {
                removal_evidence.at
            }
            _ => violation.at,
        };
        let is_step_mentioned = self.lines_of_step(location.step).next().is_some();
        let has_blamed_step = self.has_blamed_step();
        // A wrong matchIndex is the cause of a wrong commit in the same step.
        let is_cause = self.unacknowledged_match(evidence, location).is_some();
        if !is_cause && self.lines_of_step(location.step).any(|ranked_line| ranked_line.line.broken)
            || !is_primary_failure && has_blamed_step && !is_step_mentioned
        {
            return;
        }
        if self.explain_raft_feature_violation(violation) {
            return;
        }
        let Some((pos, _)) = self.recording.trace().step_start(location.step) else { return };
        let paper_section = violation.property.paper_section();
        // The following kinds of violation are the fault of the violating node alone, so its step is
        // blamed. Any other violation may result from what other nodes did.
        let single_node_violation_text = self
            .describe_index_violation(evidence, location)
            .or_else(|| self.describe_election_violation(evidence, location))
            .or_else(|| self.describe_leadership_violation(evidence, location))
            .or_else(|| self.describe_membership_violation(evidence, location));
        if let Some(text) = single_node_violation_text {
            match evidence.last().map(|evidence_item| evidence_item.says) {
                Some(Statement::PreVotedWithLog { candidate, .. }) => {
                    let decision = format!("{} grants {candidate} a pre-vote", location.node);
                    self.blame_response(pos, paper_section, &decision, text);
                }
                _ => self.blame_record(pos, paper_section, text),
            }
        } else if is_step_mentioned
            || has_blamed_step
            || self.lines.iter().any(|ranked_line| ranked_line.topic == LineTopic::Read)
        {
            // Add no line: the failure report already states the violation, and the explanation so far gives
            // its cause.
        } else if violation.property == Property::PersistBeforeSend {
            self.describe_unpersisted_send(pos)
                .into_iter()
                .for_each(|text| self.add_line(Priority::INVARIANT_VIOLATION, pos, paper_section, text));
        } else if let Some(checker_message) =
            violation.facts.last().filter(|checker_message| checker_message.at.step == location.step)
        {
            self.add_line(Priority::INVARIANT_VIOLATION, pos, paper_section, checker_message.text.clone());
        }
    }

    /// Adds an explanation line, without blame, about a related step that happened before or after the
    /// violating step.
    fn add_context_line(&mut self, location: At, topic: LineTopic, text: String) {
        if let Some((pos, _)) = self.recording.trace().step_start(location.step) {
            self.add_line(Priority::VIOLATION_CONTEXT, pos, "", (topic, text));
        }
    }

    fn describe_trigger_at(&self, at: At) -> String {
        self.recording
            .trace()
            .step_start(at.step)
            .map_or_else(String::new, |(_, event)| self.fields.format_trigger(event))
    }

    /// Returns a bitmask of the peers from which a node received messages between its steps `from_step` and
    /// `to_step`.
    fn peers_heard_between(&self, from_step: At, to_step: At) -> u64 {
        let node_records = self.records(0, usize::MAX).filter(|(_, record)| {
            record.node == to_step.node && record.time > from_step.time && record.step < to_step.step
        });
        let messages = node_records
            .filter(|(_, record)| received_kind(record.what).is_some() && record.event().message().is_some());
        messages.fold(0, |node_mask, (_, record)| node_mask | record.peer.bit())
    }

    /// Returns true if the leader has received nothing but votes from `peer` between its election and the end of its step.
    fn has_only_votes_from(&self, at: At, peer: NodeId) -> bool {
        let end_pos = self.recording.trace_len(self.recording.step_end(at.step, at.node));
        let elected_pos = self.last_record_pos(at.node, RecordKind::Became(Role::Leader), 0, end_pos);
        let is_other_message = |record: &Record| {
            (record.node, record.peer) == (at.node, peer)
                && received_kind(record.what).is_some_and(|kind| kind != Kind::RequestVoteReply)
        };
        elected_pos.is_some_and(|pos| !self.records(pos, end_pos).any(|(_, record)| is_other_message(record)))
    }

    /// A nextIndex at or below the matchIndex is right if the matchIndex is too high. Returns that statement instead.
    fn unacknowledged_match(&self, evidence: &[Evidence], at: At) -> Option<Statement> {
        let (Statement::MatchIndex { term, index: index @ 1.., peer }, Statement::NextIndex { .. }) =
            (evidence.first()?.says, evidence.last()?.says)
        else {
            return None;
        };
        self.has_only_votes_from(at, peer).then_some(Statement::UnacknowledgedMatch { peer, term, index })
    }

    /// Shows the ack from before `term` that may have left the leader with this matchIndex for `peer`.
    fn show_ack_of_earlier_term(&mut self, at: At, peer: NodeId, term: Term, index: Index) {
        let end_pos = self.recording.trace_len(self.recording.step_end(at.step, at.node));
        let ack = self.records(0, end_pos).rfind(|(_, record)| {
            (record.node, record.peer, record.granted()) == (at.node, peer, Some(true))
                && record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && Term::from(record.term) < term
                && self.fields.read(record).last_index() == Some(index)
        });
        if let Some((pos, ack)) = ack {
            let text = format!("{} receives {peer}'s {}", at.node, self.fields.format_message(ack));
            self.add_line(Priority::STALE_ACK, pos, "", text);
        }
    }

    /// Describes a commitIndex, matchIndex or nextIndex that is too low.
    pub(super) fn describe_index_violation(
        &mut self,
        evidence: &[Evidence],
        at: At,
    ) -> Option<(LineTopic, String)> {
        use Statement::{CommitIndex, MatchIndex, NextIndex};
        let (node, trigger_text) = (at.node, self.describe_trigger_at(at));
        let statement = self.unacknowledged_match(evidence, at).unwrap_or(evidence.last()?.says);
        let text = match (evidence.first()?.says, statement) {
            (CommitIndex { index: old_index }, CommitIndex { index }) => {
                format!("{node} lowers commitIndex from {old_index} to {index}{trigger_text}")
            }
            (MatchIndex { index: old_index, .. }, MatchIndex { index, peer, .. }) => {
                format!("{node} lowers matchIndex for {peer} from {old_index} to {index}{trigger_text}")
            }
            (_, Statement::UnacknowledgedMatch { peer, term, index }) => {
                self.queue_explanation(ExplainTask::Election(node, term));
                self.show_ack_of_earlier_term(at, peer, term, index);
                let before = self.recording.step_end(at.step, node).saturating_sub(1);
                // A new leader's value does not come from the vote that elected it.
                let is_new = self.recording.state(node, before).role != Role::Leader;
                let trigger_text = if is_new { " from the start of its term" } else { &trigger_text };
                format!(
                    "{node} has matchIndex {index} for {peer}{trigger_text}, although {peer} has not acked that index in term {term}"
                )
            }
            (_, Statement::CountedStaleReply { peer, reply_term, index, entry_term }) => format!(
                "{node} counts {peer}'s reply from term {reply_term} for entry {index}, which is from term {entry_term}"
            ),
            (MatchIndex { index: match_index, .. }, NextIndex { index, peer, .. }) => {
                format!(
                    "{node} sets nextIndex for {peer} to {index}{trigger_text}, although matchIndex is {match_index}"
                )
            }
            _ => return None,
        };
        Some((LineTopic::Other, text))
    }

    /// Describes a mishandled PreVote, or a vote granted while the node had a live leader.
    fn describe_election_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(LineTopic, String)> {
        use Statement::{AskedWithLog, Heard, PreVotedSoon, PreVotedWithLog, VotedSoon};
        let (first_evidence, last_evidence, node) = (evidence.first()?, evidence.last()?, at.node);
        let text = match (first_evidence.says, last_evidence.says) {
            (contact, Statement::VotedAsLeader { candidate, is_pre_vote }) => {
                if let Statement::LastHeard { term, peer } = contact {
                    self.add_context_line(
                        first_evidence.at,
                        LineTopic::StepStart,
                        format!("{node}, leader of term {term}, hears from {peer}"),
                    );
                }
                let vote_kind = if is_pre_vote { "pre-vote" } else { "vote" };
                format!(
                    "{node} grants {candidate} a {vote_kind}, although it is leader and has had a quorum within {}; {OTHER_TIMEOUT_REMEDY}",
                    self.describe_min_timeout()
                )
            }
            (_, Statement::Changed(state_change)) => {
                format!("{node} {}{}", describe_state_change(state_change), self.describe_trigger_at(at))
            }
            (
                AskedWithLog { term: candidate_term, index: last_index },
                PreVotedWithLog { candidate, term, index },
            ) => {
                self.add_context_line(
                    first_evidence.at,
                    LineTopic::Vote,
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
                self.add_context_line(
                    first_evidence.at,
                    LineTopic::StepStart,
                    format!("{node} hears from {leader}, the leader of term {term}"),
                );
                let vote_kind =
                    if matches!(last_evidence.says, VotedSoon { .. }) { "vote" } else { "pre-vote" };
                format!(
                    "{node} grants {candidate} a {vote_kind} {} after hearing from its leader, before \
                     {} has passed on its clock; {OTHER_TIMEOUT_REMEDY}",
                    format_millis(elapsed),
                    self.describe_min_timeout()
                )
            }
            _ => return None,
        };
        Some((LineTopic::Vote, text))
    }

    /// Describes a leader that did not step down after losing its quorum (CheckQuorum), or a premature
    /// or stale TimeoutNow in a leadership transfer.
    fn describe_leadership_violation(
        &mut self,
        evidence: &[Evidence],
        at: At,
    ) -> Option<(LineTopic, String)> {
        use Statement::{HandsOver, LastHeard, LeadsUnheard, LeadsWithLog, StandsForOldLeader};
        let (first_evidence, node) = (evidence.first()?, at.node);
        let text = match (first_evidence.says, evidence.last()?.says) {
            (
                first_statement,
                LeadsUnheard { term, waited: time_without_quorum, promised: step_down_limit, .. },
            ) => {
                self.depends_on_clocks = true;
                self.queue_explanation(ExplainTask::Election(node, term));
                let sender_mask = self.peers_heard_between(first_evidence.at, at);
                if let LastHeard { peer, .. } = first_statement {
                    let contact_clause = match sender_mask & peer.bit() {
                        0 => " for the last time",
                        _ => "; its later messages do not count for CheckQuorum",
                    };
                    self.add_context_line(
                        first_evidence.at,
                        LineTopic::Other,
                        format!("{node} hears from {peer}{contact_clause}"),
                    );
                }
                let members = self.recording.state(node, self.recording.step_end(at.step, node)).members;
                self.configs_to_check.push((node, self.recording.step_end(at.step, node)));
                self.node_ids()
                    .for_each(|peer| self.add_node_outage_line(peer, self.recording.step_end(at.step, node)));
                let senders_text = match sender_mask {
                    0 => "no other node".to_owned(),
                    peer_mask if self.is_quorum(QuorumKind::Read, members, peer_mask | node.bit()) => {
                        "no quorum of its followers".to_owned()
                    }
                    peer_mask => format!(
                        "only {} (with {node}, {})",
                        format_nodes(peer_mask),
                        format_quorum_shortfall(members, peer_mask | node.bit())
                    ),
                };
                format!(
                    "{node} does not step down after hearing from {senders_text} for {} (limit {}; {members})",
                    format_millis(time_without_quorum),
                    format_millis(step_down_limit)
                )
            }
            (LeadsWithLog { term, last: last_index }, HandsOver { to: target, matches: match_index }) => {
                self.queue_explanation(ExplainTask::Election(node, term));
                let text = format!(
                    "{node} sends TimeoutNow to transfer target {target} before it has caught up \
                 (matchIndex {match_index}, last index {last_index})"
                );
                return Some((LineTopic::Transfer, text));
            }
            (_, StandsForOldLeader { term, leader, of: stale_term }) => {
                let text = format!(
                    "{node} starts an election for term {term} on {leader}'s stale TimeoutNow from \
                 term {stale_term}"
                );
                return Some((LineTopic::Vote, text));
            }
            _ => return None,
        };
        Some((LineTopic::Other, text))
    }

    /// Describes a premature membership change, or the use of a wrong configuration.
    fn describe_membership_violation(
        &mut self,
        evidence: &[Evidence],
        at: At,
    ) -> Option<(LineTopic, String)> {
        use Statement::{ChangedMembers, HadCommittedOnly, HadNothingOfItsTerm, KnewMembers};
        use Statement::{Leads, ReturnsToMembers, Stood, UsesMembers};
        let (first, last, node) = (evidence.first()?, evidence.last()?, at.node);
        let frame = self.recording.step_end(at.step, node);
        let describe_removal = |members: Membership| {
            let node_status = if members.learners & node.bit() == 0 { "not a member" } else { "a learner" };
            format!("{node} is {node_status} in its committed configuration ({members})")
        };
        Some(match (first.says, last.says) {
            (ChangedMembers { index, members, .. }, HadCommittedOnly { index: commit_index }) => {
                let pending_config = self.latest_config(node, index - 1, frame);
                pending_config.into_iter().for_each(|(index, _)| {
                    self.queue_explanation(ExplainTask::EntryOrigin(node, index, frame))
                });
                let pending_text = pending_config
                    .map_or_else(String::new, |(index, members)| format!(", entry {index} ({members}),"));
                (
                    LineTopic::Log,
                    format!(
                        "{node} appends entry {index} ({members}) before the previous \
                 configuration{pending_text} is committed (commitIndex {commit_index})"
                    ),
                )
            }
            (ChangedMembers { term, index, members }, HadNothingOfItsTerm { .. }) => {
                self.queue_explanation(ExplainTask::Election(node, term));
                (
                    LineTopic::Log,
                    format!(
                        "{node} appends configuration entry {index} ({members}) before committing any \
                 entry in term {term}"
                    ),
                )
            }
            (KnewMembers { members }, Leads { term }) => {
                let text = format!("{node} is still leader of term {term}");
                self.add_context_line(last.at, LineTopic::Other, text);
                (LineTopic::Other, describe_removal(members) + " but does not step down")
            }
            (KnewMembers { members }, Stood { term }) => {
                self.add_context_line(first.at, LineTopic::Configuration, describe_removal(members));
                self.explain_election_start(node, term);
                (
                    LineTopic::Vote,
                    format!(
                        "{node} starts an election for term {term}{}, although it is not a voter",
                        self.describe_trigger_at(at)
                    ),
                )
            }
            (_, UsesMembers { members, .. }) => {
                (LineTopic::Other, self.explain_config_not_in_log(at, members))
            }
            (_, ReturnsToMembers { members, from: config_in_log, index }) => {
                self.queue_explanation(ExplainTask::EntryOrigin(node, index, frame));
                let state = self.recording.state(node, frame);
                let snapshot_text = self.describe_step_snapshot(at);
                (
                    LineTopic::Other,
                    format!(
                        "{node} reverts to {members} as {} in term {}{snapshot_text}, ignoring entry {index} in its \
                 log ({config_in_log}; commitIndex {})",
                        role_name(state.role),
                        state.term,
                        state.commit_index
                    ),
                )
            }
            _ => return None,
        })
    }

    /// Returns a clause such as ` after restoring a snapshot at index 5` if the given step restored or
    /// wrote a snapshot. Otherwise returns an empty string.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events involve a snapshot")]
    fn describe_step_snapshot(&self, at: At) -> String {
        let snapshot_action =
            self.recording.trace().step_records(at.step).find_map(|(_, record)| match record.event() {
                TraceEvent::Restored { last_index, .. } => Some(("restoring", last_index)),
                TraceEvent::WroteSnapshot { last_index, .. } => Some(("writing", last_index)),
                _ => None,
            });
        snapshot_action
            .map(|(verb, index)| format!(" after {verb} a snapshot at index {index}"))
            .unwrap_or_default()
    }

    /// Describes a node that uses a cluster configuration that is not in its log. If the node deleted
    /// the configuration entry, also queues an explanation of the deletion.
    fn explain_config_not_in_log(&mut self, at: At, members: Membership) -> String {
        let (node, previous_frame) = (at.node, self.recording.step_end(at.step, at.node).saturating_sub(1));
        match self
            .latest_config(node, Index::MAX, previous_frame)
            .filter(|(_, previous_config)| *previous_config == members)
        {
            Some((index, _)) => {
                self.queue_explanation(ExplainTask::EntryOrigin(node, index, previous_frame));
                self.queue_explanation(ExplainTask::EntryLoss(node, index, previous_frame));
                format!("{node} keeps using {members} from the deleted entry {index}")
            }
            None => format!("{node} uses {members}, a configuration that is not in its log"),
        }
    }
}

fn describe_state_change(state_change: Changed) -> String {
    match state_change {
        Changed::Term { from: old_term, to: new_term } => {
            format!("moves from term {old_term} to term {new_term}")
        }
        Changed::Role { from: old_role, to: new_role } => {
            format!("changes from {} to {}", role_name(old_role), role_name(new_role))
        }
        Changed::Log { last: last_index } => format!("changes its log (last index {last_index})"),
        Changed::HardState { term, vote: Some(vote) } => {
            format!("persists term {term} and a vote for {vote}")
        }
        Changed::HardState { term, vote: None } => format!("persists term {term}"),
        Changed::ElectionTimer => "resets its election timer".to_owned(),
    }
}
