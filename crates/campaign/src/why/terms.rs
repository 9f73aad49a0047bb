//! Explains why a node's term decreased (§5.1), or why its commit index decreased or exceeded its log
//! (figure 2).

use crate::recording::Moment;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::format_trigger;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Returns true, and reports it, if a node's term decreased between two moments, even across a restart.
    pub(super) fn check_term_decrease(&mut self, node: NodeId, from: Moment, to: Moment) -> bool {
        let states = &self.recording.history(node).frames;
        let live = states.iter().filter(|(_, state)| state.up);
        let pairs: Vec<_> =
            live.clone().zip(live.skip(1)).filter(|(_, (moment, _))| (from..=to).contains(moment)).collect();
        for ((_, before), (moment, after)) in pairs {
            if after.term >= before.term {
                continue;
            }
            let event = self.recording.step_event(node, *moment);
            let (trigger, section) = match event.map(|(pos, record)| (pos, record.what)) {
                Some((pos, RecordKind::Started)) if after.term >= after.stored_term => {
                    return self.check_persisted_term_decrease(node, before.term, pos);
                }
                Some((_, RecordKind::Started)) => (" at startup".to_owned(), "figure 2"),
                _ => (event.map_or_else(String::new, |(_, record)| format_trigger(record)), "§5.1"),
            };
            let text = format!("{node} lowers its term from {} to {}{trigger}", before.term, after.term);
            self.blame_step(node, *moment, section, text);
            return true;
        }
        false
    }

    /// For a node that restarts in a lower term because of its disk contents: returns true, and reports
    /// it, if the disk was wiped or the node persisted the lower term after the higher one.
    fn check_persisted_term_decrease(&mut self, node: NodeId, term: Term, start: usize) -> bool {
        let previous = self.last_record(node, RecordKind::Started, 0, start).unwrap_or(0);
        if self.report_disk_wipe(node, previous, start, &format!("term {term}")) {
            return true;
        }
        let writes_higher = |record: &Record| {
            record.node == node && record.what == RecordKind::Wrote && Term::from(record.term) >= term
        };
        let Some((since, _)) = self.records(0, start).rfind(|(_, record)| writes_higher(record)) else {
            return false;
        };
        let writes_lower = |record: &Record| {
            let is_write = record.node == node && record.what == RecordKind::Wrote;
            is_write && (1..term).contains(&Term::from(record.term))
        };
        let Some((pos, record)) = self.records(since, start).rfind(|(_, record)| writes_lower(record)) else {
            return false;
        };
        self.blame_at(pos, "§5.1", format!("{node} persists term {} after term {term}", record.term));
        true
    }

    /// Blames the step that ended at this moment if it lowered commitIndex or lastApplied, or moved
    /// commitIndex past the end of the log.
    pub(super) fn check_index_regression(&mut self, node: NodeId, moment: Moment) {
        let (before, after) =
            (self.recording.state(node, moment.saturating_sub(1)), self.recording.state(node, moment));
        let trigger = self.describe_trigger(node, moment);
        if before.life == after.life && after.commit_index < before.commit_index {
            let text = (
                Topic::Commit,
                format!(
                    "{node} lowers commitIndex from {} to {}{trigger}",
                    before.commit_index, after.commit_index
                ),
            );
            self.blame_step(node, moment, "figure 2", text);
            self.enqueue(Claim::Committed(node, before.commit_index, moment.saturating_sub(1)));
        } else if before.life == after.life && after.last_applied < before.last_applied {
            let text = format!(
                "{node} lowers lastApplied from {} to {}{trigger}",
                before.last_applied, after.last_applied
            );
            self.blame_step(node, moment, "figure 2", text);
        } else if after.commit_index > after.last_index {
            let text = format!(
                "{node} has commitIndex {} but last log index {}{trigger}",
                after.commit_index, after.last_index
            );
            self.blame_step(node, moment, "figure 2", text);
        }
    }
}
