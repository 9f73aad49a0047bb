//! Judges a response by the request that its node received.
//!
//! A vote request states the candidate's last entry, and AppendEntries states the entry before its own. A response
//! that contradicts the two logs is the receiver's fault only if that statement was true.

use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_send_of};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::{Sentence, say};
use crate::why::format::{format_log_end, message_name};
use crate::why::priority::Priority;
use whitewater_sim::trace::RecordKind;

impl Explainer<'_> {
    /// Explains a response that is wrong for the sender's real log, in the step that began at `request_pos`.
    /// `decision` says what the receiver did, and `text` also says why that is wrong.
    pub(super) fn blame_response(
        &mut self,
        request_pos: usize,
        paper_section: &'static str,
        decision: &str,
        (topic, text): (LineTopic, impl Into<Sentence>),
    ) {
        let text: Sentence = text.into();
        let request = self.record_at(request_pos);
        let is_log_empty =
            self.recording.state(request.node, self.recording.frame_before(request_pos)).last_index == 0;
        if self.recording.log_position(request.step).is_none() {
            let fields =
                if is_receipt_of(request, "AppendEntries") { "prevLogTerm" } else { "last log entry" };
            let text = say!(
                "{}; either this is wrong, or {} sent a wrong {fields} (report `log_position` to see which)",
                text,
                request.peer.to_string()
            );
            self.add_line(Priority::UNATTRIBUTED_VIOLATION, request_pos, paper_section, (topic, text));
        } else if is_log_empty && !is_receipt_of(request, "AppendEntries") {
            // No reported position is behind an empty log. An unreported one can be: a program may send -1.
            self.blame_record(request_pos, paper_section, (topic, text));
        } else if let Some(entry) = self.stated_unwritten_entry(request_pos) {
            let text = format!(
                "{decision}; the request names {entry}, which {} has acked but not written",
                request.peer
            );
            self.add_line(Priority::VIOLATION_SYMPTOM, request_pos, paper_section, (topic, text));
        } else if let Some((send_pos, paper_section, misstatement)) = self.find_misstatement(request_pos) {
            self.blame_record(send_pos, paper_section, misstatement);
            let text = format!("{decision}, misled by the wrong log position");
            self.add_line(Priority::VIOLATION_SYMPTOM, request_pos, paper_section, (topic, text));
        } else {
            self.blame_record(request_pos, paper_section, (topic, text));
        }
    }

    /// A program's log is known from its writes, so its request may truly state an entry that is only in its memory.
    fn stated_unwritten_entry(&self, request_pos: usize) -> Option<String> {
        let (recording, request) = (self.recording, self.record_at(request_pos));
        let (index, term) = recording.log_position(request.step).filter(|_| recording.is_of_program)?;
        let send_pos = recording.trace().send_pos(request_pos)?;
        let has_entry = |node, pos| recording.term_at(node, index, recording.frame_after(pos)) == Some(term);
        let start_pos = self.last_record_pos(request.peer, RecordKind::Started, 0, send_pos).unwrap_or(0);
        let is_acked_unwritten = self.records(start_pos, send_pos).any(|(pos, reply)| {
            reply.node == request.peer
                && is_send_of(reply, "AppendEntries reply")
                && is_positive_reply(reply)
                && self.fields.read(reply).covers(index)
                && has_entry(reply.peer, pos)
                && recording.term_at(reply.node, index, recording.step_end(reply.step, reply.node))
                    != Some(term)
        });
        (is_acked_unwritten && !has_entry(request.peer, send_pos))
            .then(|| format!("entry {index} (term {term})"))
    }

    /// If the request misstates its sender's log, returns where it was sent, the broken rule, and a description.
    fn find_misstatement(&self, request_pos: usize) -> Option<(usize, &'static str, String)> {
        let (recording, request) = (self.recording, self.record_at(request_pos));
        let ((index, term), send_pos) =
            (recording.log_position(request.step)?, recording.trace().send_pos(request_pos)?);
        let (sender, frame) = self.sender_and_send_frame(request_pos)?;
        // A sender that crashed in its step was last recorded before it.
        let frames = [recording.frame_before(send_pos), frame];
        let mut frames = frames.into_iter().filter(|frame| recording.state(sender, *frame).up);
        let (last_frame, name) = (frames.clone().next_back()?, message_name(request));
        if is_receipt_of(request, "AppendEntries") {
            let real_term = if index == 0 { 0 } else { recording.term_at(sender, index, last_frame)? };
            let text = format!(
                "{sender} sends prevLogTerm {term} for entry {index}, which is from term {real_term} in its log"
            );
            return (term != real_term).then_some((send_pos, "§5.3", text));
        }
        let real_end = recording.last_log_id(sender, last_frame);
        let is_true = frames.any(|frame| recording.last_log_id(sender, frame) == (index, term))
            || index > 0 && index == real_end.0 && self.is_entry_unrecorded(sender, index, last_frame);
        let text = format!(
            "{sender} sends {name} with lastLogIndex {index} and lastLogTerm {term}, but its log {}",
            format_log_end(real_end)
        );
        (!is_true).then_some((send_pos, "§5.4.1", text))
    }
}
