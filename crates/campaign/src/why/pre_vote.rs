//! Explains what made a node start an election: a leadership transfer (thesis §3.10) or a pre-vote (§9.6).

use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_send_of};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{candidate_name, format_millis};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// The trace position of the event that made a node start its election for a term.
    pub(super) fn election_start_pos(&self, node: NodeId, term: Term) -> Option<usize> {
        let (_, role_change) = self.records(0, usize::MAX).find(|(_, record)| {
            let is_election = matches!(record.what, RecordKind::Became(Role::Candidate | Role::Leader));
            is_election && (record.node, Term::from(record.term)) == (node, term)
        })?;
        self.recording.trace().step_start(role_change.step).map(|(pos, _)| pos)
    }

    /// Adds an explanation line for the leadership transfer or pre-vote that made `node` start its
    /// election for `term`. A pre-vote is shown only if the cluster still had a leader.
    pub(super) fn explain_election_start(&mut self, node: NodeId, term: Term) {
        let Some(pos) = self.election_start_pos(node, term) else { return };
        let event = self.record_at(pos);
        let text = format!("{node} starts an election for term {term}{}", self.fields.format_trigger(event));
        if is_receipt_of(event, "TimeoutNow") {
            self.add_line(Priority::ELECTION_AFTER_TRANSFER, pos, "thesis §3.10", (LineTopic::Vote, text));
            self.recording
                .trace()
                .send_pos(pos)
                .into_iter()
                .for_each(|send_pos| self.add_timeout_now_line(Priority::TIMEOUT_NOW, send_pos));
        } else if is_receipt_of(event, "PreVoteReply")
            && !self.leaders_at(self.recording.frame_before(pos)).is_empty()
        {
            self.add_line(Priority::ELECTION_AFTER_PRE_VOTE, pos, "thesis §9.6", (LineTopic::Vote, text));
        }
    }

    /// Finds the last pre-vote round that `node` started before trace position `end_pos`. Returns the
    /// round's position, and a bitmask of the node itself and the peers whose grants have arrived.
    pub(super) fn last_pre_vote_round(&self, node: NodeId, end_pos: usize) -> Option<(usize, u64)> {
        let node_records =
            |from_pos| self.records(from_pos, end_pos).filter(move |(_, record)| record.node == node);
        let (start_pos, _) = node_records(0).rfind(|(_, record)| is_send_of(record, "PreVote"))?;
        let grants = node_records(start_pos)
            .filter(|(_, record)| is_receipt_of(record, "PreVoteReply") && is_positive_reply(record));
        Some((start_pos, grants.fold(node.bit(), |node_mask, (_, record)| node_mask | record.peer.bit())))
    }

    /// Checks the step at trace position `pos`, which persists `term` with an empty votedFor. If the
    /// write erases a durable vote, and the node has started a pre-vote since its previous write,
    /// explains both steps and returns true.
    ///
    /// Neither step is blamed: the in-memory votedFor is not recorded, so either step may have cleared
    /// the vote.
    pub(super) fn check_vote_erased_by_pre_vote(&mut self, pos: usize, term: Term) -> bool {
        let (event, previous_frame) = (self.record_at(pos), self.recording.frame_before(pos));
        let (node, state) = (event.node, self.recording.state(event.node, previous_frame));
        let Some(vote) = state.stored_vote.filter(|_| state.stored_term == term) else { return false };
        let write_pos = self.last_record_pos(node, RecordKind::Wrote, 0, pos);
        let since_pos = write_pos.max(self.last_record_pos(node, RecordKind::Started, 0, pos)).unwrap_or(0);
        let pre_vote = self
            .records(since_pos, pos)
            .find(|(_, record)| record.node == node && is_send_of(record, "PreVote"));
        let Some((start_pos, pre_vote_record)) = pre_vote else { return false };
        let vote_text = format!("its vote for {} in term {term}", candidate_name(node, vote));
        let text = format!("{node} starts a pre-vote, which must not clear {vote_text}");
        self.add_line(Priority::POSSIBLY_ERASED_VOTE, start_pos, "thesis §9.6", (LineTopic::Vote, text));
        let text = format!(
            "{node} erases {vote_text} from disk{}; this is its first write since step {}, so it may have \
             cleared the vote there",
            self.fields.format_trigger(event),
            pre_vote_record.step
        );
        self.add_line(Priority::POSSIBLY_ERASED_VOTE, pos, "§5.2", (LineTopic::Vote, text));
        true
    }

    /// Returns the trace position of the last message that `node` received from the leader of `term`
    /// before position `end_pos`.
    pub(super) fn last_leader_contact_pos(&self, node: NodeId, term: Term, end_pos: usize) -> Option<usize> {
        let last_contact = self.records(0, end_pos).rfind(|(_, record)| {
            (record.node, Term::from(record.term)) == (node, term)
                && ["AppendEntries", "InstallSnapshot", "Heartbeat"]
                    .iter()
                    .any(|rpc_name| is_receipt_of(record, rpc_name))
        });
        last_contact.map(|(pos, _)| pos)
    }

    /// Shows the first step between two trace positions that moved `node` to a later term, and so ended its pre-vote.
    fn show_term_change(&mut self, node: NodeId, pre_vote_pos: usize, end_pos: usize) {
        let recording = self.recording;
        let start = recording.frame_before(pre_vote_pos);
        let old_term = recording.state(node, start).term;
        let change = recording.history(node).first_frame_where(start, |state| state.term > old_term);
        if let Some(frame) = change.filter(|frame| *frame <= recording.frame_before(end_pos)) {
            let text = format!(
                "{node} enters term {}{}, which ends its pre-vote for term {}",
                recording.state(node, frame).term,
                self.describe_trigger(node, frame),
                old_term + 1
            );
            self.add_step_line(Priority::VIOLATION_CONTEXT, node, frame, "", (LineTopic::Vote, text));
        }
    }

    /// Checks the step at trace position `pos`, which starts an election for `term`. If the election
    /// rests on a pre-vote that the node should have abandoned on hearing from its leader again, blames
    /// the step and returns true.
    pub(super) fn check_stale_pre_vote(&mut self, pos: usize, term: Term) -> bool {
        let event = self.record_at(pos);
        let node = event.node;
        let pre_vote_round =
            self.last_pre_vote_round(node, pos).filter(|_| is_receipt_of(event, "PreVoteReply"));
        let Some((start_pos, _)) = pre_vote_round else { return false };
        self.add_line(
            Priority::VIOLATION_CONTEXT,
            start_pos,
            "thesis §9.6",
            (LineTopic::Vote, format!("{node} starts a pre-vote")),
        );
        self.show_term_change(node, start_pos, pos);
        let last_contact = self.last_leader_contact_pos(node, term.saturating_sub(1), pos);
        let Some(leader_message_pos) =
            last_contact.filter(|leader_message_pos| *leader_message_pos > start_pos)
        else {
            return false;
        };
        let Record { peer, term: leader_term, time: contact_time, .. } = *self.record_at(leader_message_pos);
        let text = format!("{node} hears from {peer}, the leader of term {leader_term}");
        self.add_line(Priority::VIOLATION_CONTEXT, leader_message_pos, "", (LineTopic::StepStart, text));
        let text = format!(
            "{node} starts an election for term {term}{}, {} after last hearing from {peer}, which ended \
             its pre-vote",
            self.fields.format_trigger(event),
            format_millis(event.time - contact_time)
        );
        self.blame_record(pos, "thesis §9.6", (LineTopic::Vote, text));
        true
    }
}
