//! Checks how a node handled an AppendEntries, against each rule for the receiver (figure 2, §5.3).
//!
//! The content of the message follows from the sender's log at the time of sending. It is compared with the node's log
//! before and after the step. A rule counts as broken only if nothing else in the step can explain the difference. If
//! the sender's log is not known, nothing is reported.

use crate::recording::Moment;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{format_entry, format_full_entry, format_message, format_optional_entry};
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::RecordKind;

/// A received AppendEntries, and the facts about the step that handled it.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReceivedAppend {
    pub(super) node: NodeId,
    pub(super) leader: NodeId,
    pub(super) term: Term,
    /// prevLogIndex, and the index of the last entry in the message.
    pub(super) prev_index: Index,
    pub(super) last_index: Index,
    /// The moments at which the sending step and the receiving step ended.
    pub(super) sent_at: Moment,
    pub(super) moment: Moment,
    /// The last moment before the message arrived.
    pub(super) before: Moment,
    /// The positions in the trace where the message was sent and where it arrived.
    send_pos: usize,
    pos: usize,
    /// The node's reply in this step, if the system reports it: whether it accepts, and up to which index.
    reply: Option<(bool, Index)>,
}

/// A broken rule: which node broke it, its section, and a description.
pub(super) struct RuleViolation {
    violator: Violator,
    section: &'static str,
    text: String,
}

/// Which party to a message broke a rule.
enum Violator {
    Sender,
    Receiver,
    /// One of the two. The trace does not show which.
    Unknown,
}

impl RuleViolation {
    fn by_receiver(section: &'static str, text: String) -> Self {
        Self { violator: Violator::Receiver, section, text }
    }
}

impl Explainer<'_> {
    /// The AppendEntries received at this trace position. `None` if the record is something else.
    pub(super) fn append_at(&self, pos: usize) -> Option<ReceivedAppend> {
        let trace = self.recording.trace();
        let record = trace.records()[pos];
        if record.what != RecordKind::Received(Kind::AppendEntries) || !self.reports_entries() {
            return None;
        }
        let Payload::AppendEntries { prev_log_index, .. } = record.event().payload()? else { return None };
        let send_pos = trace.send_pos(pos)?;
        let is_reply = |kind: RecordKind| kind == RecordKind::Sent(Kind::AppendEntriesReply);
        let reply = trace
            .step_records(record.step)
            .find(|(_, reply_record)| is_reply(reply_record.what) && reply_record.peer == record.peer);
        Some(ReceivedAppend {
            node: record.node,
            leader: record.peer,
            term: Term::from(record.term),
            prev_index: Index::from(prev_log_index),
            last_index: record.event().log_index(),
            sent_at: self.recording.step_end(trace.records()[send_pos].step, record.peer),
            moment: self.recording.step_end(record.step, record.node),
            before: self.recording.moment_before(pos),
            send_pos,
            pos,
            reply: reply.and_then(|(_, reply_record)| {
                Some((reply_record.granted()?, reply_record.event().log_index()))
            }),
        })
    }

    /// Checks how a node handled an AppendEntries. Returns true, and reports it, if a rule was broken.
    pub(super) fn check_append(&mut self, append: &ReceivedAppend) -> bool {
        let Some(RuleViolation { violator, section, text }) = self.find_violation(append) else {
            return false;
        };
        match violator {
            Violator::Sender => self.blame_at(append.send_pos, section, text),
            Violator::Receiver => self.blame_step(append.node, append.moment, section, (Topic::Log, text)),
            Violator::Unknown => self.add_step_line(
                Priority::UNATTRIBUTED_VIOLATION,
                append.node,
                append.moment,
                section,
                (Topic::Log, text),
            ),
        }
        true
    }

    /// Reports the first step between two moments in which a node broke a rule for an AppendEntries that reaches this
    /// index. Returns true if there is one.
    pub(super) fn check_appends_between(
        &mut self,
        node: NodeId,
        index: Index,
        (from, to): (Moment, Moment),
    ) -> bool {
        for moment in from..=to {
            let Some((pos, record)) = self.recording.step_event(node, moment) else { continue };
            let last_index = record.event().log_index();
            let covers_index =
                record.what == RecordKind::Received(Kind::AppendEntries) && last_index >= index;
            if let Some(append) = self.append_at(pos).filter(|_| covers_index)
                && self.check_append(&append)
            {
                return true;
            }
        }
        false
    }

    /// Checks a step that ended the run and is therefore incomplete. Returns true, and reports it, if the node accepted
    /// entries although its previous entry differs from the leader's.
    pub(super) fn check_unfinished_append(&mut self, append: &ReceivedAppend) -> bool {
        let Some(RuleViolation { section, text, .. }) = self.check_prev_entry(append) else { return false };
        self.blame_at(append.pos, section, (Topic::Log, text));
        true
    }

    /// Describes the message, with its sender and fields.
    fn describe_request(&self, append: &ReceivedAppend) -> String {
        format!("{}'s {}", append.leader, format_message(self.record(append.pos)))
    }

    fn find_violation(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, term, moment, .. } = *append;
        let before = self.recording.state(node, append.before);
        let after = self.recording.state(node, moment);
        let step = self.recording.trace().records()[append.pos].step;
        // After a crash in the middle of the step there is nothing to compare with.
        if self.recording.moments()[moment].ended != Some((step, node)) {
            return None;
        }
        let accepted = append.reply.is_some_and(|(accepted, _)| accepted);
        let has_effect = self.has_log_change(node, moment) || after.commit_index > before.commit_index;
        if before.term > term {
            let text = format!(
                "{node} accepts {}, although it is in term {}",
                self.describe_request(append),
                before.term
            );
            return (accepted || has_effect).then(|| RuleViolation::by_receiver("§5.1", text));
        }
        if !self.recording.state(leader, append.sent_at).up {
            return None;
        }
        if before.role == Role::Leader && before.term == term {
            return None;
        }
        match append.reply {
            Some((false, _)) if !has_effect => self.check_rejection(append),
            _ if accepted || has_effect => self
                .check_prev_entry(append)
                .or_else(|| self.check_resulting_log(append))
                .or_else(|| self.check_acked_index(append)),
            _ => None,
        }
    }

    /// Returns true if the step changed the node's log.
    fn has_log_change(&self, node: NodeId, moment: Moment) -> bool {
        let changes = &self.recording.history(node).memory.changes;
        changes.binary_search_by_key(&moment, |change| change.moment).is_ok()
    }

    /// Returns a violation if the node rejected entries that it should have accepted.
    fn check_rejection(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, term, prev_index, sent_at, moment, before, .. } = *append;
        let local_term = self.recording.entry(node, prev_index, before).map(|log_entry| log_entry.term);
        let leader_term = self.recording.entry(leader, prev_index, sent_at).map(|log_entry| log_entry.term);
        let log_matches = prev_index == 0 || local_term.is_some() && local_term == leader_term;
        let text = match self.recording.state(node, before).role {
            Role::Candidate => {
                format!(
                    "{node} rejects {} and remains a candidate in the same term",
                    self.describe_request(append)
                )
            }
            Role::Follower | Role::Leader => format!(
                "{node} rejects {}, although its log matches at index {prev_index}",
                self.describe_request(append)
            ),
        };
        let section =
            if self.recording.state(node, before).role == Role::Candidate { "§5.2" } else { "§5.3" };
        (log_matches && self.recording.state(node, moment).term == term)
            .then(|| RuleViolation::by_receiver(section, text))
    }

    /// Returns a violation if the node accepted entries although its entry at prevLogIndex differs from
    /// the leader's.
    fn check_prev_entry(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, prev_index, sent_at, before, .. } = *append;
        let local_entry = self.recording.entry(node, prev_index, before);
        let leader_entry = self.recording.entry(leader, prev_index, sent_at)?;
        let in_snapshot = prev_index <= self.recording.state(node, before).covered;
        let is_match =
            in_snapshot || local_entry.is_some_and(|local_entry| local_entry.term == leader_entry.term);
        let text = || {
            format!(
                "{node} accepts {} with prevLogTerm {}, although it has {}",
                self.describe_request(append),
                leader_entry.term,
                format_optional_entry(prev_index, local_entry)
            )
        };
        (prev_index > 0 && !is_match).then(|| RuleViolation::by_receiver("§5.3", text()))
    }

    /// Returns a violation if the log after the step does not follow from the old log and the message.
    fn check_resulting_log(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, prev_index, last_index, sent_at, moment, .. } = *append;
        let (before, after) = (append.before, moment);
        let local_entry = |index, moment| self.recording.entry(node, index, moment);
        let leader_entry = |index| self.recording.entry(leader, index, sent_at);
        let terms = |index| {
            (
                local_entry(index, before).map(|log_entry| log_entry.term),
                leader_entry(index).map(|log_entry| log_entry.term),
            )
        };
        let conflict =
            (prev_index + 1..=last_index).find(|index| matches!(terms(*index), (Some(a), Some(b)) if a != b));
        let is_different = |index: &Index| {
            local_entry(*index, after) != leader_entry(*index) && !self.is_unrecorded(node, *index, after)
        };
        if let Some(index) = (prev_index + 1..=last_index).find(is_different) {
            return self.check_differing_entry(
                append,
                index,
                (local_entry(index, before), local_entry(index, after)),
                leader_entry(index)?,
            );
        }
        let (last_before, last_after) =
            (self.recording.state(node, before).last_index, self.recording.state(node, after).last_index);
        if conflict.is_none() && last_after < last_before && last_after >= prev_index {
            let lost_index = last_after + 1;
            let text = format!(
                "{node} deletes {} on {}, although nothing conflicts",
                format_optional_entry(lost_index, local_entry(lost_index, before)),
                self.describe_request(append)
            );
            return Some(RuleViolation::by_receiver("§5.3", text));
        }
        let next_index = last_index + 1;
        let kept =
            local_entry(next_index, after).filter(|kept| local_entry(next_index, before) == Some(*kept));
        if let (Some(kept), Some(_)) = (kept, conflict) {
            let text = format!(
                "{node} overwrites conflicting entries on {} but keeps its old {} after them",
                self.describe_request(append),
                format_entry(next_index, kept)
            );
            return Some(RuleViolation::by_receiver("§5.3", text));
        }
        let added_index = (next_index..=last_after)
            .find(|index| local_entry(*index, after) != local_entry(*index, before))?;
        self.check_entry_index(append, added_index, local_entry(added_index, after)?)
    }

    /// Returns a violation if the node acknowledged more than the message contained, and its additional
    /// entries differ from the leader's.
    fn check_acked_index(&self, append: &ReceivedAppend) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, last_index, sent_at, moment, reply, .. } = *append;
        let (_, index) = reply.filter(|(accepted, index)| *accepted && *index > last_index)?;
        let differs = |i: &Index| {
            let is_different =
                self.recording.entry(node, *i, moment) != self.recording.entry(leader, *i, sent_at);
            is_different && !self.is_unrecorded(node, *i, moment) && !self.is_unrecorded(leader, *i, sent_at)
        };
        let diff_index = (last_index + 1..=index).find(differs)?;
        let text = format!(
            "{node} acks index {index} in reply to {}; it has {} where {leader} has {}",
            self.describe_request(append),
            format_optional_entry(diff_index, self.recording.entry(node, diff_index, moment)),
            format_optional_entry(diff_index, self.recording.entry(leader, diff_index, sent_at))
        );
        Some(RuleViolation::by_receiver("figure 2", text))
    }

    /// Returns true if the log reaches this index but the recording lacks the entry. This happens when a
    /// snapshot replaces entries in the same step that appended them.
    pub(super) fn is_unrecorded(&self, node: NodeId, index: Index, moment: Moment) -> bool {
        index <= self.recording.state(node, moment).last_index
            && self.recording.entry(node, index, moment).is_none()
    }

    /// Returns a violation if the node has a different entry at this index than the message contained.
    fn check_differing_entry(
        &self,
        append: &ReceivedAppend,
        index: Index,
        (before, after): (Option<Entry>, Option<Entry>),
        leader_entry: Entry,
    ) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, term, .. } = *append;
        match after {
            // If the node holds the same command in the term of the message, the message may have contained exactly
            // that entry.
            Some(kept) if before == after && (kept.command, kept.term) == (leader_entry.command, term) => {
                None
            }
            Some(kept) if before == after => (kept.term != leader_entry.term).then(|| {
                let text = format!(
                    "{node} accepts {} from {leader} but keeps its conflicting {}",
                    format_entry(index, leader_entry),
                    format_entry(index, kept)
                );
                RuleViolation::by_receiver("§5.3", text)
            }),
            Some(stored_entry) => self
                .check_entry_index(append, index, stored_entry)
                .filter(|_| stored_entry.command != leader_entry.command)
                .or_else(|| Some(self.altered_entry_violation(append, index, stored_entry, leader_entry))),
            None => {
                let text = format!(
                    "{node} acks {} but appends only up to index {}",
                    self.describe_request(append),
                    index - 1
                );
                append
                    .reply
                    .is_some_and(|(accepted, _)| accepted)
                    .then(|| RuleViolation::by_receiver("§5.3", text))
            }
        }
    }

    /// Builds the violation for a node that stored a different entry than the leader's log has. The
    /// message contents show which of the two altered it.
    fn altered_entry_violation(
        &self,
        append: &ReceivedAppend,
        index: Index,
        stored_entry: Entry,
        leader_entry: Entry,
    ) -> RuleViolation {
        let ReceivedAppend { node, leader, prev_index, pos, send_pos, .. } = *append;
        let message_entries = [pos, send_pos]
            .into_iter()
            .find_map(|record_pos| self.recording.content(record_pos)?.carries.as_ref());
        let (stored, original) =
            (format_full_entry(index, stored_entry), format_full_entry(index, leader_entry));
        let (violator, text) = match message_entries
            .and_then(|entries| entries.get((index - prev_index - 1) as usize))
        {
            Some(sent_entry) if *sent_entry == stored_entry => (
                Violator::Sender,
                format!("{leader} sends {stored} to {node}, but its own log has {original}"),
            ),
            Some(sent_entry) => (
                Violator::Receiver,
                format!(
                    "{node} stores {stored}, but {leader} sent {}",
                    format_full_entry(index, *sent_entry)
                ),
            ),
            None => {
                let text = format!(
                    "{node} stores {stored} on {}, but {leader}'s log has {original}; the trace does not show \
                     which of the two the message contained",
                    self.describe_request(append)
                );
                (Violator::Unknown, text)
            }
        };
        RuleViolation { violator, section: "§5.3", text }
    }

    /// Returns a violation if the node appended one of the message's entries at the wrong index.
    fn check_entry_index(
        &self,
        append: &ReceivedAppend,
        index: Index,
        stored_entry: Entry,
    ) -> Option<RuleViolation> {
        let ReceivedAppend { node, leader, prev_index, last_index, sent_at, .. } = *append;
        let original_index = (prev_index + 1..=last_index)
            .find(|i| self.recording.entry(leader, *i, sent_at) == Some(stored_entry))?;
        let had_entry = self.recording.entry(node, original_index, append.before) == Some(stored_entry);
        let snapshot_index = self.recording.state(node, append.before).covered;
        let note = match had_entry {
            _ if original_index <= snapshot_index => {
                format!(", although its snapshot at index {snapshot_index} covers it")
            }
            true => ", although it already has it".to_owned(),
            false => String::new(),
        };
        let text = format!(
            "{node} appends {leader}'s {} at index {index}{note}",
            format_full_entry(original_index, stored_entry)
        );
        (original_index != index).then(|| RuleViolation::by_receiver("§5.3", text))
    }
}
