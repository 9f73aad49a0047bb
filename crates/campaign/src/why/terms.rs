//! Explains why a node's term decreased (§5.1), or why a node's commitIndex decreased or moved past
//! the end of the log (figure 2).

use crate::recording::FrameIndex;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::facts::Fact::{After, Before, Does};
use crate::why::facts::{Act, State, say};
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{DiskState, RecordKind};

impl Explainer<'_> {
    /// If `node`'s term decreased between two frames, even across a restart, adds the cause to the
    /// explanation and returns true.
    pub(super) fn check_term_decrease(
        &mut self,
        node: NodeId,
        from_frame: FrameIndex,
        to_frame: FrameIndex,
    ) -> bool {
        let states = &self.recording.history(node).frames;
        // A node whose start is blocked, as by a slow restore, has not reported a term yet.
        let recording = self.recording;
        let running_states = states.iter().filter(|(frame, state)| {
            state.up && (state.term > 0 || recording.step_event(node, *frame).is_some())
        });
        let consecutive_states: Vec<_> = running_states
            .clone()
            .zip(running_states.skip(1))
            .filter(|(_, (frame, _))| (from_frame..=to_frame).contains(frame))
            .collect();
        for ((_, state_before), (frame, state_after)) in consecutive_states {
            if state_after.term >= state_before.term {
                continue;
            }
            let event = self.recording.step_event(node, *frame);
            let (trigger_text, paper_section) = match event.map(|(pos, record)| (pos, record.what)) {
                Some((pos, RecordKind::Started)) if state_after.term >= state_after.stored_term => {
                    return self.check_persisted_term_decrease(node, state_before.term, pos);
                }
                Some((_, RecordKind::Started)) => (" at startup".to_owned(), "figure 2"),
                _ => {
                    (event.map_or_else(String::new, |(_, record)| self.fields.format_trigger(record)), "§5.1")
                }
            };
            let text = format!(
                "{node} lowers its term from {} to {}{trigger_text}",
                state_before.term, state_after.term
            );
            self.blame_step(node, *frame, paper_section, text);
            return true;
        }
        false
    }

    /// Explains a node that restarts with a term below `term` because its disk holds the lower term.
    /// Returns true if the cause was found: the disk was wiped, or the node overwrote the higher term
    /// with the lower one.
    fn check_persisted_term_decrease(&mut self, node: NodeId, term: Term, restart_pos: usize) -> bool {
        let previous_start_pos = self.last_record_pos(node, RecordKind::Started, 0, restart_pos).unwrap_or(0);
        if self.report_disk_wipe(node, previous_start_pos, restart_pos, &format!("term {term}")) {
            return true;
        }
        self.check_term_overwrite(node, restart_pos)
    }

    /// Blames `node`'s last write before trace position `end_pos` that lowered the term on its disk, if any.
    pub(super) fn check_term_overwrite(&mut self, node: NodeId, end_pos: usize) -> bool {
        let (mut last_term, mut overwrite) = (0, None);
        for (pos, record) in self.records(0, end_pos).filter(|(_, record)| record.node == node) {
            if matches!(record.what, RecordKind::Started | RecordKind::Disk(DiskState::Wiped)) {
                last_term = record.term.into();
            } else if let Some(term) = self.written_term(pos) {
                overwrite =
                    if term < last_term { Some((pos, record.step, term, last_term)) } else { overwrite };
                last_term = term;
            }
        }
        let Some((pos, step, term, higher_term)) = overwrite else { return false };
        let trigger =
            self.recording.trace().step_start(step).map(|(_, event)| self.fields.format_trigger(event));
        let text =
            say!("{node} persists term {term} after term {higher_term}{}", trigger.unwrap_or_default());
        self.blame_record(pos, "§5.1", text.stating(Does(Act::Record(RecordKind::Wrote))));
        true
    }

    /// The term that the trace record at position `pos` writes, if it is a write of the term and the vote.
    pub(super) fn written_term(&self, pos: usize) -> Option<Term> {
        let record = Some(self.record_at(pos)).filter(|record| record.what == RecordKind::Wrote)?;
        let written_content = || Some(self.recording.content(pos)?.hard_state?.term);
        if record.term > 0 { Some(record.term.into()) } else { written_content() }
    }

    /// Blames the step that `node` finished at `frame` if the step lowered commitIndex or lastApplied,
    /// or moved commitIndex past the end of the log.
    pub(super) fn check_index_regression(&mut self, node: NodeId, frame: FrameIndex) {
        let (state_before, state_after) =
            (self.recording.state(node, frame.saturating_sub(1)), self.recording.state(node, frame));
        let trigger_text = self.describe_trigger(node, frame);
        if state_before.life == state_after.life && state_after.commit_index < state_before.commit_index {
            let text = (
                LineTopic::Commit,
                say!(
                    "{node} lowers commitIndex from {} to {}{trigger_text}",
                    Before(State::CommitIndex(state_before.commit_index)),
                    After(State::CommitIndex(state_after.commit_index))
                ),
            );
            self.blame_step(node, frame, "figure 2", text);
            self.queue_explanation(ExplainTask::Commit(
                node,
                state_before.commit_index,
                frame.saturating_sub(1),
            ));
        } else if state_before.life == state_after.life
            && state_after.last_applied < state_before.last_applied
        {
            let text = say!(
                "{node} lowers lastApplied from {} to {}{trigger_text}",
                Before(State::LastApplied(state_before.last_applied)),
                After(State::LastApplied(state_after.last_applied))
            );
            self.blame_step(node, frame, "figure 2", text);
        } else if state_after.commit_index > state_after.last_index {
            let text = format!(
                "{node} has commitIndex {} but last log index {}{trigger_text}",
                state_after.commit_index, state_after.last_index
            );
            self.blame_step(node, frame, "figure 2", text);
        }
    }
}
