//! Checks a node's handling of an AppendEntries against the receiver rules of the Raft paper
//! (figure 2, §5.3).
//!
//! The entries in the message are inferred from the sender's log at the time of sending, and
//! compared with the receiver's log before and after the step. A rule counts as broken only if
//! nothing else in the step can explain a mismatch between these logs. If the sender's log is
//! unknown, no violation is reported.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::sent_kind;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{
    format_entry, format_entry_range, format_entry_with_command, format_optional_entry,
};
use crate::why::priority::Priority;
use std::collections::VecDeque;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::RecordKind;

/// An AppendEntries that a node received, with the timing and the reply of the step that handled
/// the message.
#[derive(Clone, Copy, Debug)]
pub(in crate::why) struct ReceivedAppend {
    pub(in crate::why) node: NodeId,
    pub(in crate::why) leader: NodeId,
    pub(in crate::why) term: Term,
    /// The prevLogIndex of the message.
    pub(in crate::why) prev_index: Index,
    /// The index of the last entry in the message.
    pub(in crate::why) last_index: Index,
    /// The frame at which the leader finished the step that sent the message.
    pub(in crate::why) send_frame: FrameIndex,
    /// The frame at which the receiver finished handling the message.
    pub(in crate::why) step_end_frame: FrameIndex,
    /// The frame of the last cluster state that was recorded before the message arrived.
    pub(in crate::why) frame_before_arrival: FrameIndex,
    /// The trace position at which the message was sent.
    send_pos: usize,
    /// The trace position at which the message arrived.
    arrival_pos: usize,
    /// The receiver's reply as `(success, acknowledged index)`. `None` if the step sent no reply, or one
    /// of unknown success.
    reply: Option<(bool, Option<Index>)>,
}

/// A broken AppendEntries rule: who broke the rule, the section of the Raft paper that states it,
/// and a description.
pub(in crate::why) struct RuleViolation {
    faulty_party: FaultyParty,
    paper_section: &'static str,
    description: String,
}

/// Which party to a message broke a rule.
enum FaultyParty {
    Sender,
    Receiver,
    /// Either the sender or the receiver broke the rule, but the trace does not show which.
    SenderOrReceiver,
    /// The receiver broke the rule, provided that the message had the right prevLogTerm.
    ReceiverUnlessMisled {
        decision: String,
    },
}

impl RuleViolation {
    fn by_receiver(paper_section: &'static str, text: String) -> Self {
        Self { faulty_party: FaultyParty::Receiver, paper_section, description: text }
    }

    fn unless_misled(self, depends_on_prev_term: bool, decision: String) -> Self {
        if depends_on_prev_term {
            Self { faulty_party: FaultyParty::ReceiverUnlessMisled { decision }, ..self }
        } else {
            self
        }
    }
}

impl Explainer<'_> {
    /// Returns the AppendEntries that arrived at trace position `pos`. Returns `None` if the record is
    /// something else, or if the trace lacks the message's fields.
    pub(in crate::why) fn append_received_at(&self, pos: usize) -> Option<ReceivedAppend> {
        let trace = self.recording.trace();
        let record = trace.records()[pos];
        if record.what != RecordKind::Received(Kind::AppendEntries) {
            return None;
        }
        let message = self.fields.read(&record);
        let send_pos = trace.send_pos(pos)?;
        let is_append_reply = |kind: RecordKind| kind == RecordKind::Sent(Kind::AppendEntriesReply);
        let reply = trace
            .step_records(record.step)
            .find(|(_, reply_record)| is_append_reply(reply_record.what) && reply_record.peer == record.peer);
        Some(ReceivedAppend {
            node: record.node,
            leader: record.peer,
            term: Term::from(record.term),
            prev_index: message.prev_index()?,
            last_index: message.last_index()?,
            send_frame: self.recording.step_end(trace.records()[send_pos].step, record.peer),
            step_end_frame: self.recording.step_end(record.step, record.node),
            frame_before_arrival: self.recording.frame_before(pos),
            send_pos,
            arrival_pos: pos,
            reply: reply.and_then(|(_, reply_record)| {
                Some((reply_record.granted()?, self.fields.read(reply_record).last_index()))
            }),
        })
    }

    /// Checks how a node handled an AppendEntries. If a Raft rule was broken, adds the violation to the
    /// explanation and returns true.
    pub(in crate::why) fn check_append_rules(&mut self, append: &ReceivedAppend) -> bool {
        let Some(RuleViolation { faulty_party, paper_section, description: text }) =
            self.find_append_violation(append)
        else {
            return false;
        };
        match faulty_party {
            FaultyParty::Sender => self.blame_record(append.send_pos, paper_section, text),
            FaultyParty::Receiver => {
                self.blame_step(append.node, append.step_end_frame, paper_section, (LineTopic::Log, text))
            }
            FaultyParty::ReceiverUnlessMisled { decision } => {
                self.blame_response(append.arrival_pos, paper_section, &decision, (LineTopic::Log, text))
            }
            FaultyParty::SenderOrReceiver => self.add_step_line(
                Priority::UNATTRIBUTED_VIOLATION,
                append.node,
                append.step_end_frame,
                paper_section,
                (LineTopic::Log, text),
            ),
        }
        true
    }

    /// Checks each AppendEntries that `node` handled between two frames and whose last index is at
    /// least `index`. Adds the first rule violation to the explanation, and returns true if there is
    /// one.
    pub(in crate::why) fn check_appends_between(
        &mut self,
        node: NodeId,
        index: Index,
        (from_frame, to_frame): (FrameIndex, FrameIndex),
    ) -> bool {
        for frame in from_frame..=to_frame {
            let Some((pos, record)) = self.recording.step_event(node, frame) else { continue };
            if self.fields.read(record).covers(index)
                && let Some(append) = self.append_received_at(pos)
                && self.check_append_rules(&append)
            {
                return true;
            }
        }
        false
    }

    /// Checks an AppendEntries whose handling was cut short by the end of the run. If the receiver
    /// accepted entries although its entry at prevLogIndex differs from the leader's, blames the step
    /// and returns true.
    pub(in crate::why) fn check_interrupted_append(&mut self, append: &ReceivedAppend) -> bool {
        let Some(RuleViolation { faulty_party, paper_section, description: text }) =
            self.check_prev_entry(append)
        else {
            return false;
        };
        match faulty_party {
            FaultyParty::ReceiverUnlessMisled { decision } => {
                self.blame_response(append.arrival_pos, paper_section, &decision, (LineTopic::Log, text))
            }
            FaultyParty::Sender | FaultyParty::Receiver | FaultyParty::SenderOrReceiver => {
                self.blame_record(append.arrival_pos, paper_section, (LineTopic::Log, text))
            }
        }
        true
    }

    /// Checks the log write of a step that never ended, if that step handled an AppendEntries. Only the write shows what
    /// such a step did.
    pub(in crate::why) fn check_unfinished_append(&mut self, step: u32) {
        let trace = self.recording.trace();
        let Some(append) = trace.step_start(step).and_then(|(pos, _)| self.append_received_at(pos)) else {
            return;
        };
        let ReceivedAppend { node, last_index, .. } = append;
        let write = trace.step_records(step).find_map(|(_, record)| {
            let TraceEvent::Wrote { from: Some(from), entries: count @ 1.., .. } = record.event() else {
                return None;
            };
            Some((Index::from(from), Index::from(from) + Index::from(count) - 1))
        });
        let Some((first, last)) = write.filter(|_| self.finished_step_end(step, node).is_none()) else {
            return;
        };
        // A node may write the entries that it already has again, together with the new ones.
        let old_last_index = self.recording.state(node, append.frame_before_arrival).last_index;
        if last > last_index.max(old_last_index) {
            let text = format!(
                "{node} writes {} on {}, which ends at index {last_index}",
                format_entry_range(first, last),
                self.describe_append(&append)
            );
            self.blame_record(append.arrival_pos, "§5.3", (LineTopic::Log, text));
        } else if last > append.prev_index {
            self.check_interrupted_append(&append);
        }
    }

    /// Formats an AppendEntries with its sender and fields, such as `n1's AppendEntries (term 2, entry
    /// 3)`.
    fn describe_append(&self, append: &ReceivedAppend) -> String {
        format!("{}'s {}", append.leader, self.fields.format_message(self.record_at(append.arrival_pos)))
    }

    fn find_append_violation(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let violation = self.check_step(append)?;
        // A node that holds its replies back, as until an fsync, may have answered an earlier request in this step.
        let may_be_late = append.reply.is_some_and(|(is_accepted, _)| {
            self.unanswered_appends_before(append)
                .any(|earlier| self.must_be_accepted(&earlier) == is_accepted)
        });
        if may_be_late {
            self.check_step(&ReceivedAppend { reply: None, ..*append })
        } else {
            Some(violation)
        }
    }

    fn check_step(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, term, step_end_frame: frame, .. } = *append;
        let state_before = self.recording.state(node, append.frame_before_arrival);
        let state_after = self.recording.state(node, frame);
        let step = self.recording.trace().records()[append.arrival_pos].step;
        // If the node crashed in the middle of the step, no state after the step was recorded, so the rules
        // cannot be checked.
        if self.recording.frames()[frame].ended != Some((step, node)) {
            return None;
        }
        let is_accepted = append.reply.is_some_and(|(is_accepted, _)| is_accepted);
        let changed_log_or_commit =
            self.has_log_change(node, frame) || state_after.commit_index > state_before.commit_index;
        if state_before.term > term {
            let text = format!(
                "{node} accepts {}, although it is in term {}",
                self.describe_append(append),
                state_before.term
            );
            return (is_accepted || changed_log_or_commit).then(|| RuleViolation::by_receiver("§5.1", text));
        }
        if !self.recording.state(leader, append.send_frame).up {
            return None;
        }
        if state_before.role == Role::Leader && state_before.term == term {
            return None;
        }
        match append.reply {
            Some((false, _)) if !changed_log_or_commit => self.check_wrong_rejection(append),
            // A follower may delete the conflicting entry for which it rejects a request.
            Some((false, _))
                if state_after.last_index + 1 == append.prev_index
                    && state_before.last_index >= append.prev_index
                    && state_after.commit_index == state_before.commit_index
                    && self.check_prev_entry(append).is_some() =>
            {
                None
            }
            _ if is_accepted || changed_log_or_commit => self
                .check_prev_entry(append)
                .or_else(|| self.check_resulting_log(append))
                .or_else(|| self.check_acked_index(append)),
            _ => None,
        }
    }

    /// Returns true if `node`'s in-memory log changed in the step that ended at `frame`.
    fn has_log_change(&self, node: NodeId, frame: FrameIndex) -> bool {
        let log_changes = &self.recording.history(node).memory.changes;
        log_changes.binary_search_by_key(&frame, |log_change| log_change.frame).is_ok()
    }

    /// Returns a violation if the node rejected entries that it should have accepted.
    fn check_wrong_rejection(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, prev_index, step_end_frame: frame, .. } = *append;
        if !self.must_be_accepted(append) {
            return None;
        }
        let role = self.recording.state(node, frame).role;
        let decision = format!("{node} rejects {}", self.describe_append(append));
        let text = match role {
            Role::Candidate => format!("{decision} and remains a candidate in the same term"),
            Role::Follower | Role::Leader => {
                format!("{decision}, although its log matches at index {prev_index}")
            }
        };
        let paper_section = if role == Role::Candidate { "§5.2" } else { "§5.3" };
        Some(RuleViolation::by_receiver(paper_section, text).unless_misled(role != Role::Candidate, decision))
    }

    /// Returns true if the request has the receiver's term, and its log matches at prevLogIndex.
    fn must_be_accepted(&self, append: &ReceivedAppend) -> bool {
        let term_at =
            |node, frame| self.recording.entry(node, append.prev_index, frame).map(|entry| entry.term);
        let local_term = term_at(append.node, append.frame_before_arrival);
        let log_matches = append.prev_index == 0
            || local_term.is_some() && local_term == term_at(append.leader, append.send_frame);
        log_matches && self.recording.state(append.node, append.step_end_frame).term == append.term
    }

    /// The earlier requests of the same leader whose replies were still to come, if the receiver answers in order.
    fn unanswered_appends_before(&self, append: &ReceivedAppend) -> impl Iterator<Item = ReceivedAppend> {
        let mut unanswered = VecDeque::new();
        for (pos, record) in
            self.records(0, append.arrival_pos).filter(|(_, record)| record.node == append.node)
        {
            let is_with_leader = record.peer == append.leader;
            if is_with_leader && record.what == RecordKind::Received(Kind::AppendEntries) {
                unanswered.push_back(pos);
            } else if is_with_leader && matches!(sent_kind(record.what), Some((Kind::AppendEntriesReply, _)))
            {
                unanswered.pop_front();
            } else if record.what == RecordKind::Crashed {
                unanswered.clear();
            }
        }
        unanswered.into_iter().filter_map(|pos| self.append_received_at(pos))
    }

    /// Returns a violation if the node accepted entries although its entry at prevLogIndex differs from
    /// the leader's.
    fn check_prev_entry(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, prev_index, send_frame, frame_before_arrival, .. } = *append;
        let local_entry = self.recording.entry(node, prev_index, frame_before_arrival);
        let leader_entry = self.recording.entry(leader, prev_index, send_frame)?;
        let in_snapshot = prev_index <= self.recording.state(node, frame_before_arrival).covered;
        let prev_entry_matches =
            in_snapshot || local_entry.is_some_and(|local_entry| local_entry.term == leader_entry.term);
        (prev_index > 0 && !prev_entry_matches).then(|| {
            let decision = format!("{node} accepts {}", self.describe_append(append));
            let text = format!(
                "{decision}, although it has {} where {leader} has {}",
                format_optional_entry(prev_index, local_entry),
                format_entry(prev_index, leader_entry)
            );
            RuleViolation::by_receiver("§5.3", text).unless_misled(local_entry.is_some(), decision)
        })
    }

    /// Returns a violation if the receiver's log after the step is not the result of applying the
    /// AppendEntries to its previous log.
    fn check_resulting_log(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend {
            node, leader, prev_index, last_index, send_frame, step_end_frame: frame, ..
        } = *append;
        let (before_step, after_step) = (append.frame_before_arrival, frame);
        let local_entry = |index, frame| self.recording.entry(node, index, frame);
        let leader_entry = |index| self.recording.entry(leader, index, send_frame);
        let local_and_leader_terms = |index| {
            (
                local_entry(index, before_step).map(|log_entry| log_entry.term),
                leader_entry(index).map(|log_entry| log_entry.term),
            )
        };
        let conflict_index =
            (prev_index + 1..=last_index).find(|index| matches!(local_and_leader_terms(*index), (Some(local_term), Some(leader_term)) if local_term != leader_term));
        let differs_from_leader = |index: &Index| {
            local_entry(*index, after_step) != leader_entry(*index)
                && !self.is_entry_unrecorded(node, *index, after_step)
        };
        if let Some(index) = (prev_index + 1..=last_index).find(differs_from_leader) {
            return self.diagnose_entry_mismatch(
                append,
                index,
                (local_entry(index, before_step), local_entry(index, after_step)),
                leader_entry(index)?,
            );
        }
        let (old_last_index, new_last_index) = (
            self.recording.state(node, before_step).last_index,
            self.recording.state(node, after_step).last_index,
        );
        if conflict_index.is_none() && new_last_index < old_last_index && new_last_index >= prev_index {
            let first_deleted_index = new_last_index + 1;
            let text = format!(
                "{node} deletes {} on {}, although nothing conflicts",
                format_optional_entry(first_deleted_index, local_entry(first_deleted_index, before_step)),
                self.describe_append(append)
            );
            return Some(RuleViolation::by_receiver("§5.3", text));
        }
        let next_index = last_index + 1;
        let kept_entry = local_entry(next_index, after_step)
            .filter(|kept_entry| local_entry(next_index, before_step) == Some(*kept_entry));
        if let (Some(kept_entry), Some(_)) = (kept_entry, conflict_index) {
            let text = format!(
                "{node} overwrites conflicting entries on {} but keeps its old {} after them",
                self.describe_append(append),
                format_entry(next_index, kept_entry)
            );
            return Some(RuleViolation::by_receiver("§5.3", text));
        }
        let extra_entry_index = (next_index..=new_last_index)
            .find(|index| local_entry(*index, after_step) != local_entry(*index, before_step))?;
        self.check_misplaced_entry(append, extra_entry_index, local_entry(extra_entry_index, after_step)?)
    }

    /// Returns a violation if the receiver acknowledged an index beyond the last entry in the message,
    /// and its log differs from the leader's in that extra range.
    fn check_acked_index(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, last_index, send_frame, step_end_frame: frame, reply, .. } =
            *append;
        let (true, Some(acked_index)) = reply? else { return None };
        let differs_from_leader = |i: &Index| {
            let entries_differ =
                self.recording.entry(node, *i, frame) != self.recording.entry(leader, *i, send_frame);
            entries_differ
                && !self.is_entry_unrecorded(node, *i, frame)
                && !self.is_entry_unrecorded(leader, *i, send_frame)
        };
        let mismatch_index = (last_index + 1..=acked_index).find(differs_from_leader)?;
        let text = format!(
            "{node} acks index {acked_index} in reply to {}; it has {} where {leader} has {}",
            self.describe_append(append),
            format_optional_entry(mismatch_index, self.recording.entry(node, mismatch_index, frame)),
            format_optional_entry(mismatch_index, self.recording.entry(leader, mismatch_index, send_frame))
        );
        Some(RuleViolation::by_receiver("figure 2", text))
    }

    /// Returns true if `node`'s log extends to `index`, but the contents of that entry are unknown.
    /// Logs are recorded between steps, so this happens when one step both appends and compacts the
    /// entry.
    pub(in crate::why) fn is_entry_unrecorded(&self, node: NodeId, index: Index, frame: FrameIndex) -> bool {
        index <= self.recording.state(node, frame).last_index
            && self.recording.entry(node, index, frame).is_none()
    }

    /// Finds the broken rule, if any, when the receiver's entry at `index` after the step differs from
    /// the leader's entry.
    fn diagnose_entry_mismatch(
        &self,
        append: &ReceivedAppend,
        index: Index,
        (entry_before, entry_after): (Option<Entry>, Option<Entry>),
        leader_entry: Entry,
    ) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, term, .. } = *append;
        match entry_after {
            // The receiver kept an entry that has the leader's command and the message's term. The message may
            // have carried exactly that entry, so no violation can be proved.
            Some(kept_entry)
                if entry_before == entry_after
                    && (kept_entry.command, kept_entry.term) == (leader_entry.command, term) =>
            {
                None
            }
            Some(kept_entry) if entry_before == entry_after => {
                (kept_entry.term != leader_entry.term).then(|| {
                    // A program's log is known from its writes, unless it reports the one in its memory.
                    let disk_clause = if self.recording.is_of_program { ", at least on disk" } else { "" };
                    let text = format!(
                        "{node} accepts {} from {leader} but keeps its conflicting {}{disk_clause}",
                        format_entry(index, leader_entry),
                        format_entry(index, kept_entry)
                    );
                    RuleViolation::by_receiver("§5.3", text)
                })
            }
            Some(stored_entry) => self
                .check_misplaced_entry(append, index, stored_entry)
                .filter(|_| {
                    stored_entry.command != leader_entry.command
                        && self.has_altered_entry(append, index, stored_entry)
                })
                .or_else(|| Some(self.altered_entry_violation(append, index, stored_entry, leader_entry))),
            None => {
                let text = format!(
                    "{node} acks {} but appends only up to index {}",
                    self.describe_append(append),
                    index - 1
                );
                append
                    .reply
                    .is_some_and(|(is_accepted, _)| is_accepted)
                    .then(|| RuleViolation::by_receiver("§5.3", text))
            }
        }
    }

    /// Returns true if the receiver, and not the message, must have put `stored_entry` at `index`.
    fn has_altered_entry(&self, append: &ReceivedAppend, index: Index, stored_entry: Entry) -> bool {
        let [old_end, new_end] = [append.frame_before_arrival, append.step_end_frame]
            .map(|frame| self.recording.state(append.node, frame).last_index);
        let sent_entries =
            self.recording.content(append.arrival_pos).and_then(|content| content.carries.as_ref());
        // No contents of the message explain a log that has grown beyond its last entry.
        new_end > old_end.max(append.last_index)
            || sent_entries.is_some_and(|entries| {
                entries.get((index - append.prev_index - 1) as usize) != Some(&stored_entry)
            })
    }

    /// Builds the violation for a follower that stored an entry that differs from the leader's. The
    /// recorded message contents, if available, show whether the sender or the receiver altered the
    /// entry.
    fn altered_entry_violation(
        &self,
        append: &ReceivedAppend,
        index: Index,
        stored_entry: Entry,
        leader_entry: Entry,
    ) -> RuleViolation {
        let ReceivedAppend { node, leader, prev_index, arrival_pos: pos, send_pos, .. } = *append;
        let message_entries = [pos, send_pos]
            .into_iter()
            .find_map(|record_pos| self.recording.content(record_pos)?.carries.as_ref());
        if message_entries.is_none() {
            self.lacks_contents.set(true);
        }
        let (stored_text, leader_entry_text) =
            (format_entry_with_command(index, stored_entry), format_entry_with_command(index, leader_entry));
        let (faulty_party, text) = match message_entries
            .and_then(|entries| entries.get((index - prev_index - 1) as usize))
        {
            Some(sent_entry) if *sent_entry == stored_entry => (
                FaultyParty::Sender,
                format!("{leader} sends {stored_text} to {node}, but its own log has {leader_entry_text}"),
            ),
            Some(sent_entry) => (
                FaultyParty::Receiver,
                format!(
                    "{node} stores {stored_text}, but {leader} sent {}",
                    format_entry_with_command(index, *sent_entry)
                ),
            ),
            None => {
                let text = format!(
                    "{node} stores {stored_text} on {}, but {leader}'s log has {leader_entry_text}; the trace does not show \
                     which of the two the message contained",
                    self.describe_append(append)
                );
                (FaultyParty::SenderOrReceiver, text)
            }
        };
        RuleViolation { faulty_party, paper_section: "§5.3", description: text }
    }

    /// Returns a violation if the node appended one of the message's entries at the wrong index.
    fn check_misplaced_entry(
        &self,
        append: &ReceivedAppend,
        index: Index,
        stored_entry: Entry,
    ) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, prev_index, last_index, send_frame, .. } = *append;
        let leader_index = (prev_index + 1..=last_index)
            .find(|i| self.recording.entry(leader, *i, send_frame) == Some(stored_entry))?;
        let already_had_entry =
            self.recording.entry(node, leader_index, append.frame_before_arrival) == Some(stored_entry);
        let snapshot_index = self.recording.state(node, append.frame_before_arrival).covered;
        let duplicate_entry_text = match already_had_entry {
            _ if leader_index <= snapshot_index => {
                format!(", although its snapshot at index {snapshot_index} covers it")
            }
            true => ", although it already has it".to_owned(),
            false => String::new(),
        };
        let text = format!(
            "{node} appends {leader}'s {} at index {index}{duplicate_entry_text}",
            format_entry_with_command(leader_index, stored_entry)
        );
        (leader_index != index).then(|| RuleViolation::by_receiver("§5.3", text))
    }
}
