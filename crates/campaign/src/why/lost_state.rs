//! Explains a node that breaks its system's claim to detect an empty or outdated disk.

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, RecordKind};

impl Explainer<'_> {
    /// Blames the step in which a node acted on lost state, or halted without a loss. Returns false for
    /// any other violation.
    pub(super) fn explain_broken_detection_claim(&mut self, violation: &Finding) -> bool {
        let evidence = self.recording.evidence(violation.property);
        let Some((pos, event)) = self.recording.trace().step_start(violation.at.step) else { return false };
        let (node, trigger) = (event.node, self.fields.format_trigger(event));
        let describe = |item: &Evidence| describe_broken_claim(node, item.says, &trigger);
        let Some(text) = evidence.iter().find_map(describe) else { return false };
        for item in evidence {
            if let Statement::SawStateAfterBackup { peer } = item.says
                && let Some((witness_pos, message)) = self.recording.trace().step_start(item.at.step)
            {
                let text = format!(
                    "{} receives {peer}'s {}, sent after changes that {peer}'s backup lacks",
                    item.at.node,
                    self.fields.format_message(message)
                );
                self.add_line(Priority::VIOLATION_CONTEXT, witness_pos, "", (LineTopic::Other, text));
            }
        }
        self.add_disk_loss_line(node, pos);
        self.add_restart_line(node, pos);
        self.blame_record(pos, "", text);
        true
    }

    /// Adds a line for the last wipe or restore of `node`'s disk before trace position `pos`, if any.
    pub(super) fn add_disk_loss_line(&mut self, node: NodeId, pos: usize) {
        if let Some(loss_pos) = self.last_record_pos(node, RecordKind::Disk(DiskState::Wiped), 0, pos) {
            let text = format!("{node}'s disk is {}", self.describe_disk_loss(loss_pos));
            self.add_line(Priority::LOST_NODE_STATE, loss_pos, "", (LineTopic::Crash, text));
        }
    }

    /// Says what happened to a disk in the wipe record at `pos`, which may stand for a restored backup.
    pub(super) fn describe_disk_loss(&self, pos: usize) -> String {
        if let TraceEvent::BackupRestored { term, last_index } = self.record_at(pos).event() {
            format!("restored from a backup (term {term}, last index {last_index})")
        } else {
            "wiped".to_owned()
        }
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "only these statements are about the claim")]
fn describe_broken_claim(node: NodeId, statement: Statement, trigger: &str) -> Option<String> {
    let action = match statement {
        Statement::VotedAfterWipe { candidate, is_pre_vote: false } => format!("votes for {candidate}"),
        Statement::VotedAfterWipe { candidate, is_pre_vote: true } => {
            format!("grants {candidate} a pre-vote")
        }
        Statement::StartedElectionAfterWipe { term } => {
            format!("starts an election for term {term}{trigger}")
        }
        Statement::AcknowledgedAfterWipe { to } => format!("acknowledges entries to {to}"),
        Statement::KeptRunningAfterWipe { leader, waited } => {
            format!("still runs after {} ms of contact with leader {leader}", waited / 1_000_000)
        }
        Statement::IgnoredWitness { witness } => {
            return Some(format!(
                "{node} does not halt{trigger}, although {witness} saw state that {node} has lost"
            ));
        }
        Statement::HaltedWithIntactDisk => {
            return Some(format!(
                "{node} halts{trigger}, although its disk is intact and has reported no error"
            ));
        }
        _ => return None,
    };
    Some(format!("{node} {action}, although it is a voter that lost its disk; it must halt"))
}
