//! Explains why a node's term decreased (§5.1), or why a node's commitIndex decreased or moved past
//! the end of the log (figure 2).

use crate::recording::Moment;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::format_trigger;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// If `node`'s term decreased between two time points, even across a restart, adds the cause to the
    /// explanation and returns true.
    pub(super) fn check_term_decrease(
        &mut self,
        node: NodeId,
        from_time_point: Moment,
        to_time_point: Moment,
    ) -> bool {
        let states = &self.recording.history(node).frames;
        // A node whose start is blocked, as by a slow restore, has not reported a term yet.
        let recording = self.recording;
        let running_states = states.iter().filter(|(time_point, state)| {
            state.up && (state.term > 0 || recording.step_event(node, *time_point).is_some())
        });
        let consecutive_states: Vec<_> = running_states
            .clone()
            .zip(running_states.skip(1))
            .filter(|(_, (time_point, _))| (from_time_point..=to_time_point).contains(time_point))
            .collect();
        for ((_, state_before), (time_point, state_after)) in consecutive_states {
            if state_after.term >= state_before.term {
                continue;
            }
            let event = self.recording.step_event(node, *time_point);
            let (trigger_text, paper_section) = match event.map(|(pos, record)| (pos, record.what)) {
                Some((pos, RecordKind::Started)) if state_after.term >= state_after.stored_term => {
                    return self.check_persisted_term_decrease(node, state_before.term, pos);
                }
                Some((_, RecordKind::Started)) => (" at startup".to_owned(), "figure 2"),
                _ => (event.map_or_else(String::new, |(_, record)| format_trigger(record)), "§5.1"),
            };
            let text = format!(
                "{node} lowers its term from {} to {}{trigger_text}",
                state_before.term, state_after.term
            );
            self.blame_step(node, *time_point, paper_section, text);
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
        let writes_higher_term = |record: &Record| {
            record.node == node && record.what == RecordKind::Wrote && Term::from(record.term) >= term
        };
        let Some((higher_write_pos, _)) =
            self.records(0, restart_pos).rfind(|(_, record)| writes_higher_term(record))
        else {
            return false;
        };
        let writes_lower_term = |record: &Record| {
            let is_write = record.node == node && record.what == RecordKind::Wrote;
            is_write && (1..term).contains(&Term::from(record.term))
        };
        let Some((pos, record)) =
            self.records(higher_write_pos, restart_pos).rfind(|(_, record)| writes_lower_term(record))
        else {
            return false;
        };
        self.blame_record(pos, "§5.1", format!("{node} persists term {} after term {term}", record.term));
        true
    }

    /// Blames the step that `node` finished at `time_point` if the step lowered commitIndex or lastApplied,
    /// or moved commitIndex past the end of the log.
    pub(super) fn check_index_regression(&mut self, node: NodeId, time_point: Moment) {
        let (state_before, state_after) = (
            self.recording.state(node, time_point.saturating_sub(1)),
            self.recording.state(node, time_point),
        );
        let trigger_text = self.describe_trigger(node, time_point);
        if state_before.life == state_after.life && state_after.commit_index < state_before.commit_index {
            let text = (
                LineTopic::Commit,
                format!(
                    "{node} lowers commitIndex from {} to {}{trigger_text}",
                    state_before.commit_index, state_after.commit_index
                ),
            );
            self.blame_step(node, time_point, "figure 2", text);
            self.queue_explanation(ExplainTask::Commit(
                node,
                state_before.commit_index,
                time_point.saturating_sub(1),
            ));
        } else if state_before.life == state_after.life
            && state_after.last_applied < state_before.last_applied
        {
            let text = format!(
                "{node} lowers lastApplied from {} to {}{trigger_text}",
                state_before.last_applied, state_after.last_applied
            );
            self.blame_step(node, time_point, "figure 2", text);
        } else if state_after.commit_index > state_after.last_index {
            let text = format!(
                "{node} has commitIndex {} but last log index {}{trigger_text}",
                state_after.commit_index, state_after.last_index
            );
            self.blame_step(node, time_point, "figure 2", text);
        }
    }
}
