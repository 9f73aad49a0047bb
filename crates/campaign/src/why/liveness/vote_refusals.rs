//! Explains why votes are denied (§5.2, §5.4.1). Each reason is derived from the request that the voter received, and
//! from the voter's state in that step.

use crate::recording::indexed_trace::is_send_of;
use crate::why::elections::VotesByVoterAndTerm;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{After, Before, Nth, VotedFor, WhenSent};
use crate::why::facts::{Act, Sentence, State, say};
use crate::why::format::{candidate_name, format_millis, format_nodes};
use crate::why::line_selection::MIN_FOLDED_LINES;
use crate::why::priority::Priority;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

/// For each pair of voter and candidate, only this many of the most recent refusals are checked for a valid reason.
const MAX_CHECKED_REFUSALS: usize = 20;

/// Why a vote was denied. A later variant is more worth showing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// The reply is not sent in the step that handles the request, so the request is unknown.
    Unknown,
    StaleTerm,
    /// The voter leads, or has just heard from a leader (thesis §4.2.3).
    LiveLeader,
    AlreadyVoted,
    VoterLogNewer,
    /// The voter should have granted its vote.
    Unjustified,
}

/// The refusal that stands for all of one voter's refusals of one candidate.
struct Refusal {
    reason: Reason,
    /// What follows "denies its vote".
    clause: Sentence,
    /// How often the voter had refused the candidate, up to and including this time.
    count: usize,
    pos: usize,
}

impl Explainer<'_> {
    /// Adds a line for each voter that denied votes to the `candidates` after trace position `since_pos`. It is about
    /// a refusal without a valid reason, or else about the candidate that was refused most often.
    pub(super) fn report_vote_refusals(&mut self, since_pos: usize, candidates: u64) {
        let mut positions_by_pair: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since_pos, usize::MAX) {
            if is_send_of(record, "RequestVote reply")
                && record.granted() == Some(false)
                && candidates & record.peer.bit() != 0
            {
                positions_by_pair.entry((record.node, record.peer)).or_default().push(pos);
            }
        }
        let votes = self.collect_votes(|_| true);
        let rank = |refusal: &Refusal| (refusal.reason == Reason::Unjustified, refusal.count);
        let mut refusal_by_voter: BTreeMap<NodeId, Refusal> = BTreeMap::new();
        for ((voter, _), mut positions) in positions_by_pair {
            positions.dedup_by_key(|pos| self.record_at(*pos).step);
            let refusals =
                positions.iter().enumerate().rev().take(MAX_CHECKED_REFUSALS).map(|(earlier_count, &pos)| {
                    let (reason, clause) = self.refusal_reason(&votes, pos);
                    Refusal { reason, clause, count: earlier_count + 1, pos }
                });
            let best = refusals.chain(refusal_by_voter.remove(&voter)).max_by_key(rank);
            refusal_by_voter.extend(best.map(|refusal| (voter, refusal)));
        }
        let mut groups: BTreeMap<(NodeId, Reason), Vec<Refusal>> = BTreeMap::new();
        for refusal in refusal_by_voter.into_values() {
            groups.entry((self.record_at(refusal.pos).peer, refusal.reason)).or_default().push(refusal);
        }
        for mut group in groups.into_values() {
            let voters =
                group.iter().fold(0, |voters, refusal| voters | self.record_at(refusal.pos).node.bit());
            let is_folded = group.len() >= MIN_FOLDED_LINES;
            group.sort_by_key(|refusal| refusal.pos);
            for refusal in group.split_off(if is_folded { group.len() - 1 } else { 0 }) {
                self.add_refusal_line(refusal, since_pos, if is_folded { voters } else { 0 });
            }
        }
    }

    /// `voters` is a bitmask of the nodes that refuse the same candidate for the same reason.
    fn add_refusal_line(
        &mut self,
        Refusal { reason, clause, count, pos }: Refusal,
        since_pos: usize,
        voters: u64,
    ) {
        let Record { node, peer: candidate, step, .. } = *self.record_at(pos);
        let nth = Nth { nodes: node.bit(), act: Act::DeniesVote(candidate), since: since_pos, count };
        let denial = say!(
            "{node} denies {candidate} its vote ({} time since {})",
            nth,
            self.describe_period_start(since_pos)
        );
        let decision = denial.text.clone();
        let mut text = say!("{}{}", denial, clause);
        if voters != 0 {
            text = say!("{}; {} deny it for the same reason", text, format_nodes(voters & !node.bit()));
        }
        match reason {
            Reason::Unjustified => {
                let (request_pos, _) = self.recording.trace().step_start(step).expect("the request is known");
                let [(voter_index, voter_term), (index, term)] = self.compared_logs(request_pos);
                let paper_section =
                    if (term, index) > (voter_term, voter_index) { "§5.4.1" } else { "§5.2" };
                self.blame_response(request_pos, paper_section, &decision, (LineTopic::Other, text));
            }
            Reason::VoterLogNewer => self.add_line(Priority::REFUSED_VOTE, pos, "§5.4.1", text),
            // These happen once in many a healthy election.
            Reason::AlreadyVoted | Reason::LiveLeader | Reason::StaleTerm if count > 1 => {
                self.add_line(Priority::REFUSED_VOTE, pos, "§5.2", text);
            }
            Reason::AlreadyVoted | Reason::LiveLeader | Reason::StaleTerm | Reason::Unknown => {}
        }
    }

    /// The end of the voter's log when the request at trace position `request_pos` arrives, and that of the
    /// candidate's when it was sent.
    fn compared_logs(&self, request_pos: usize) -> [(Index, Term); 2] {
        let (recording, Record { node, peer, cause, .. }) = (self.recording, *self.record_at(request_pos));
        // A candidate that crashed in its step was last recorded before it.
        let step_start =
            || recording.trace().step_start(cause).map_or(0, |(pos, _)| recording.frame_before(pos));
        let send_frame = self.finished_step_end(cause, peer).unwrap_or_else(step_start);
        [
            recording.last_log_id(node, recording.frame_before(request_pos)),
            recording.last_log_id(peer, send_frame),
        ]
    }

    /// Returns the reason for the refusal at trace position `pos`, and a clause that states it.
    fn refusal_reason(&self, votes: &VotesByVoterAndTerm, pos: usize) -> (Reason, Sentence) {
        let (recording, Record { node: voter, peer: candidate, step, .. }) =
            (self.recording, *self.record_at(pos));
        let request = recording.trace().step_start(step).filter(|(_, request)| {
            (request.what, request.peer) == (RecordKind::Received(Kind::RequestVote), candidate)
        });
        let Some(((request_pos, request), step_end)) = request.zip(self.finished_step_end(step, voter))
        else {
            return (Reason::Unknown, Sentence::default());
        };
        // The reply may have another term than the request, so the vote is looked up by the request's.
        let (term, state) =
            (Term::from(request.term), recording.state(voter, recording.frame_before(request_pos)));
        if term < state.term {
            return (
                Reason::StaleTerm,
                say!(
                    ": the request is from term {term}, and it is in term {}",
                    Before(State::Term(state.term))
                ),
            );
        }
        let [voter_log, candidate_log] = self.compared_logs(request_pos);
        let logs = if voter_log != candidate_log {
            say!(
                "its log {}, {candidate}'s {}",
                Before(State::LogEnd(voter_log)),
                WhenSent(State::LogEnd(candidate_log))
            )
        } else {
            let text = if voter_log.0 == 0 {
                say!("both logs are empty")
            } else {
                say!("the logs are equally up-to-date")
            };
            text.stating(Before(State::LogEnd(voter_log))).stating(WhenSent(State::LogEnd(candidate_log)))
        };
        if (voter_log.1, voter_log.0) > (candidate_log.1, candidate_log.0) {
            let later_term = recording.state(voter, step_end).term;
            if later_term < term {
                let text = say!(
                    ": {}; it stays in term {}, below the request's term {term}",
                    logs,
                    After(State::Term(later_term))
                );
                return (Reason::VoterLogNewer, text);
            }
            return (Reason::VoterLogNewer, say!(": {}", logs));
        }
        let sent_votes =
            votes.get(&(voter, term)).into_iter().flatten().filter(|(_, vote_pos)| *vote_pos < pos);
        let stored_vote = state.stored_vote.filter(|_| state.stored_term == term);
        if let Some(vote) =
            sent_votes.map(|(vote, _)| *vote).chain(stored_vote).find(|vote| *vote != candidate)
        {
            return (
                Reason::AlreadyVoted,
                say!(": it voted for {} in term {}", candidate_name(voter, vote), VotedFor(vote, term)),
            );
        }
        if let Some(clause) = self.describe_leader_contact(request_pos) {
            return (Reason::LiveLeader, clause);
        }
        (
            Reason::Unjustified,
            say!(
                ", although it has cast no other vote in term {term}; {}{}",
                logs,
                self.unknown_sender_clause(request_pos)
            ),
        )
    }

    /// A clause if the node that receives the request at trace position `request_pos` may believe in a live leader.
    fn describe_leader_contact(&self, request_pos: usize) -> Option<Sentence> {
        let request = self.record_at(request_pos);
        let state = self.recording.state(request.node, self.recording.frame_before(request_pos));
        if state.role == Role::Leader {
            return Some(say!(
                " as {} of term {}",
                Before(State::Role(state.role)),
                Before(State::Term(state.term))
            ));
        }
        let earlier_records = self.records(0, request_pos).rev().map(|(_, record)| record);
        let contact = earlier_records
            .take_while(|record| request.time - record.time <= self.recording.election_timeout_min())
            .find(|record| {
                (record.node, record.what) == (request.node, RecordKind::Received(Kind::AppendEntries))
            })?;
        Some(say!(
            ", {} after an AppendEntries from {}",
            format_millis(request.time - contact.time),
            contact.peer.to_string()
        ))
    }
}
