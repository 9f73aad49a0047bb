//! Explains a membership change, leadership transfer or read that does not complete on a healthy
//! cluster. Follows the request from node to node, and blames the first step that could have
//! advanced the request but did not.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::is_receipt_of;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::format_admin_request;
use crate::why::priority::Priority;
use whitewater_check::finding::Stall;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// If the run stalled on a membership change, leadership transfer or read, looks for the step at
    /// fault. Returns true if that explains the stall.
    pub(in crate::why) fn check_stuck_request(&mut self, last_frame: FrameIndex) -> bool {
        let Some(violation) = self.verdict.stalled.as_ref().filter(|_| !self.has_blamed_step()) else {
            return false;
        };
        let since_pos =
            self.recording.trace().records().partition_point(|record| record.time < violation.at.time);
        let stall = violation.stall().unwrap_or(Stall::Recovery);
        match stall {
            Stall::Joint => self.check_stuck_joint_consensus(violation.at.node, last_frame),
            Stall::Change => self.check_stuck_membership_change(since_pos, last_frame),
            Stall::Transfer => self.check_stuck_transfer(since_pos),
            Stall::Read => self.check_stuck_read(violation.at.node, since_pos),
            Stall::LostRequest => {
                self.explain_lost_request(violation, since_pos);
                return true;
            }
            Stall::StarvedRead => {
                self.explain_starved_read(violation, since_pos);
                return true;
            }
            Stall::Capacity | Stall::RepeatedData | Stall::EndlessSnapshots | Stall::BlockedBySlowNode => {
                // A broken rule stalls a cluster whatever its capacity, so that is ruled out first.
                if !self.check_replication_rules(since_pos) {
                    self.explain_lack_of_capacity(stall, violation.at.node, since_pos);
                }
                return true;
            }
            Stall::UnstableLeader => self.blame_resignation(since_pos),
            Stall::Recovery | Stall::CatchUp => {}
        }
        self.has_blamed_step()
    }

    /// Blames the last leader that stepped down on a timer after trace position `since_pos`.
    fn blame_resignation(&mut self, since_pos: usize) {
        let recording = self.recording;
        let timers = self
            .records(since_pos, usize::MAX)
            .rev()
            .filter(|(_, record)| matches!(record.what, RecordKind::Interval | RecordKind::ElectionTimeout));
        for (pos, &Record { node, step, .. }) in timers {
            let [before, after] = [recording.frame_before(pos), recording.step_end(step, node)]
                .map(|frame| recording.state(node, frame));
            if before.role == Role::Leader && (before.role, before.term) != (after.role, after.term) {
                self.queue_explanation(ExplainTask::Election(node, before.term));
                let text = format!(
                    "{node} steps down in term {} on its timer, although it can reach a quorum of {}",
                    before.term, before.members
                );
                return self.blame_record(pos, "thesis §6.2", text);
            }
        }
    }

    /// Adds an explanation line for the admin request, such as a membership change, at trace position
    /// `pos`.
    pub(in crate::why) fn add_admin_request_line(&mut self, pos: usize) {
        let record = self.record_at(pos);
        if let Some(request_text) = format_admin_request(record) {
            self.add_line(
                Priority::STUCK_REQUEST,
                pos,
                "",
                (LineTopic::StepStart, format!("{} is {request_text}", record.node)),
            );
        }
    }

    /// Finds the admin request that is stuck, adds an explanation line for the request, and returns its
    /// trace position.
    ///
    /// In order of preference, picks the first request accepted after position `since_pos`, an earlier
    /// unfinished request that causes later ones to be refused, or the last refused request.
    pub(in crate::why) fn find_stuck_request(
        &mut self,
        request_kind: AdminEvent,
        refusal_event: AdminEvent,
        since_pos: usize,
    ) -> Option<usize> {
        let is_request = |record: &Record| AdminEvent::from_record(record) == Some(request_kind);
        let (last_pos, last_request) = self.records(0, usize::MAX).rfind(|(_, record)| is_request(record))?;
        let is_accepted = |(pos, record): &(usize, &Record)| {
            is_request(record) && !self.step_has_admin_event(*pos, refusal_event)
        };
        let completion_events = [
            AdminEvent::Changed,
            AdminEvent::TransferEnded(Transferred::Done),
            AdminEvent::TransferEnded(Transferred::GaveUp),
        ];
        let node_records =
            self.records(0, since_pos).rev().filter(|(_, record)| record.node == last_request.node);
        let mut records_since_completion = node_records.take_while(|(_, record)| {
            !matches!(record.what, RecordKind::Became(_))
                && AdminEvent::from_record(record).is_none_or(|event| !completion_events.contains(&event))
        });
        let request = self
            .records(since_pos, usize::MAX)
            .find(is_accepted)
            .or_else(|| records_since_completion.find(is_accepted));
        let pos = request.map_or(last_pos, |(pos, _)| pos);
        self.add_admin_request_line(pos);
        Some(pos)
    }

    /// Returns true if the step that begins at trace position `pos` emits the given admin event, such
    /// as a refusal.
    pub(in crate::why) fn step_has_admin_event(&self, pos: usize, admin_event: AdminEvent) -> bool {
        self.recording
            .trace()
            .step_records(self.record_at(pos).step)
            .any(|(_, other_record)| AdminEvent::from_record(other_record) == Some(admin_event))
    }

    /// Returns the first trace position, at or after `since_pos`, at which the leader has an ack from
    /// `peer` that covers the index given by `required_index`. The leader is the node of the record at
    /// `since_pos`.
    pub(in crate::why) fn caught_up_pos(
        &self,
        peer: NodeId,
        since_pos: usize,
        required_index: impl Fn(FrameIndex) -> Index,
    ) -> Option<usize> {
        let (leader, start_frame) = (self.record_at(since_pos).node, self.recording.frame_before(since_pos));
        let acked_indexes =
            self.acked_indexes(leader, self.recording.state(leader, start_frame).term, start_frame);
        if acked_indexes
            .iter()
            .any(|(follower, index)| *follower == peer && *index >= required_index(start_frame))
        {
            return Some(since_pos);
        }
        let ack = self.records(since_pos, usize::MAX).find(|(pos, record)| {
            (record.node, record.peer, record.granted()) == (leader, peer, Some(true))
                && is_receipt_of(record, "AppendEntries reply")
                && self.fields.read(record).covers(required_index(self.recording.frame_before(*pos)))
        });
        ack.map(|(pos, _)| pos)
    }
}
