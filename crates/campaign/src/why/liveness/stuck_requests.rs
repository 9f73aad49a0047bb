//! Explains a membership change, transfer or read that does not complete on a healthy cluster. Follows the
//! request from node to node, and blames the first step that could have advanced it and did not.

use crate::recording::Moment;
use crate::recording::indexed_trace::receives;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::format_admin_request;
use crate::why::priority::Priority;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Returns true if the stall is a request that does not complete, and a step is blamed for it.
    pub(in crate::why) fn check_stuck_request(&mut self, last_moment: Moment) -> bool {
        let Some(finding) = self.verdict.stalled.as_ref().filter(|_| !self.has_blame()) else { return false };
        let since = self.recording.trace().records().partition_point(|record| record.time < finding.at.time);
        match Stall::of(finding) {
            Stall::Joint => self.check_stuck_joint(finding.at.node, last_moment),
            Stall::Change => self.check_stuck_change(since, last_moment),
            Stall::Transfer => self.check_stuck_transfer(since),
            Stall::Read => self.check_stuck_read(finding.at.node, since),
            Stall::Recovery | Stall::CatchUp | _ => {}
        }
        self.has_blame()
    }

    /// Adds a line for the admin request at this position.
    pub(in crate::why) fn add_admin_request(&mut self, pos: usize) {
        let record = self.record(pos);
        if let Some(request) = format_admin_request(record) {
            self.add_line(
                Priority::REQUEST,
                pos,
                "",
                (Topic::Start, format!("{} is {request}", record.node)),
            );
        }
    }

    /// Adds the request that is stuck, and returns its position: the first one accepted after `since`, or an
    /// earlier one that is still open and causes the refusals, or else the last one refused.
    pub(in crate::why) fn find_stuck_request(
        &mut self,
        request_kind: AdminEvent,
        refusal: AdminEvent,
        since: usize,
    ) -> Option<usize> {
        let is_request = |record: &Record| AdminEvent::of(record) == Some(request_kind);
        let (last_pos, last_request) = self.records(0, usize::MAX).rfind(|(_, record)| is_request(record))?;
        let is_accepted =
            |(pos, record): &(usize, &Record)| is_request(record) && !self.step_reports(*pos, refusal);
        let end_events = [
            AdminEvent::Changed,
            AdminEvent::TransferEnded(Transferred::Done),
            AdminEvent::TransferEnded(Transferred::GaveUp),
        ];
        let node_records =
            self.records(0, since).rev().filter(|(_, record)| record.node == last_request.node);
        let mut open_records = node_records.take_while(|(_, record)| {
            !matches!(record.what, RecordKind::Became(_))
                && AdminEvent::of(record).is_none_or(|event| !end_events.contains(&event))
        });
        let request =
            self.records(since, usize::MAX).find(is_accepted).or_else(|| open_records.find(is_accepted));
        let pos = request.map_or(last_pos, |(pos, _)| pos);
        self.add_admin_request(pos);
        Some(pos)
    }

    /// Returns true if the step that begins at this position reports this result.
    pub(in crate::why) fn step_reports(&self, pos: usize, result: AdminEvent) -> bool {
        self.recording
            .trace()
            .step_records(self.record(pos).step)
            .any(|(_, other)| AdminEvent::of(other) == Some(result))
    }

    /// The first position from `since` on at which a leader knows that `peer` has acked its log up to
    /// the index that `required_index` returns.
    pub(in crate::why) fn caught_up_pos(
        &self,
        peer: NodeId,
        since: usize,
        required_index: impl Fn(Moment) -> Index,
    ) -> Option<usize> {
        let (leader, before) = (self.record(since).node, self.recording.moment_before(since));
        let acked = self.acked_indexes(leader, self.recording.state(leader, before).term, before);
        if acked.iter().any(|(follower, index)| *follower == peer && *index >= required_index(before)) {
            return Some(since);
        }
        let ack = self.records(since, usize::MAX).find(|(pos, record)| {
            (record.node, record.peer, record.granted()) == (leader, peer, Some(true))
                && receives(record, "AppendEntries reply")
                && record.event().log_index() >= required_index(self.recording.moment_before(*pos))
        });
        ack.map(|(pos, _)| pos)
    }
}
