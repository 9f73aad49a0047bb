//! Explains a request that a healthy cluster did not answer, or answered only without load. Messages do not show which
//! request they serve, so the explanation follows the request as far as the trace does, and blames no step.

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::message_name;
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_sim::decoded::RequestId;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Adds a line for the arrival of the request that `stall` names.
    fn add_probe_request_line(&mut self, stall: &Finding, since_pos: usize) -> Option<(usize, RequestId)> {
        let stalled = stall.stalled_request()?;
        let (pos, request) = self
            .records(since_pos, usize::MAX)
            .rev()
            .filter(|(_, record)| record.what == RecordKind::Requested)
            .filter_map(|(pos, record)| Some((pos, record.event().request()?)))
            .find(|(_, request)| {
                request.client == stalled.client() + 1 && u64::from(request.serial) == stalled.serial()
            })?;
        let text = format!(
            "{} receives request {request}, which the recovery check sends only once",
            self.record_at(pos).node
        );
        self.add_line(Priority::STUCK_REQUEST, pos, "", (LineTopic::StepStart, text));
        Some((pos, request))
    }

    /// Explains a read that was answered only after the clients had stopped.
    pub(super) fn explain_starved_read(&mut self, stall: &Finding, since_pos: usize) {
        let Some((pos, read)) = self.add_probe_request_line(stall, since_pos) else { return };
        let Some((answer_pos, &Record { node, .. })) = self.answer_to(read, pos) else { return };
        let [applied_before, applied_after] = [pos, answer_pos]
            .map(|pos| self.recording.state(node, self.recording.frame_before(pos)).last_applied);
        let text = format!(
            "{node} answers {read}, only after the clients have stopped; since the request it has applied {} entries",
            applied_after.saturating_sub(applied_before)
        );
        self.add_line(Priority::STUCK_REQUEST_CAUSE, answer_pos, "§8", text);
    }

    pub(super) fn answer_to(&self, request: RequestId, since_pos: usize) -> Option<(usize, &Record)> {
        self.records(since_pos, usize::MAX).find(|(_, record)| {
            record.what == RecordKind::Replied && record.event().request() == Some(request)
        })
    }

    /// Explains a request of a burst that got no response.
    pub(super) fn explain_lost_request(&mut self, stall: &Finding, since_pos: usize) {
        let Some((pos, request)) = self.add_probe_request_line(stall, since_pos) else { return };
        let Record { node, step, .. } = *self.record_at(pos);
        let is_leader = self.recording.state(node, self.recording.frame_before(pos)).role == Role::Leader;
        let forwarded = self
            .records(pos, usize::MAX)
            .find(|(_, record)| matches!(record.what, RecordKind::Received(_)) && record.cause == step);
        if let Some((arrival_pos, arrival)) = forwarded.filter(|_| !is_leader) {
            let text =
                format!("{} receives the {} that {node} sent for it", arrival.node, message_name(arrival));
            self.add_line(Priority::STUCK_REQUEST_CAUSE, arrival_pos, "", (LineTopic::StepStart, text));
        }
        let later_records = self.records(pos, usize::MAX).filter(|(_, record)| record.node == node);
        for (later_pos, record) in later_records {
            let Some(other) = record.event().request() else { continue };
            let event = self.recording.trace().step_start(record.step);
            let trigger_text = event.map_or_else(String::new, |(_, event)| self.fields.format_trigger(event));
            if record.what == RecordKind::Replied {
                self.add_line(
                    Priority::CLIENT_REPLY,
                    later_pos,
                    "",
                    format!("{node} answers {other}{trigger_text}"),
                );
            } else if record.what == RecordKind::Applied && other == request {
                self.add_line(
                    Priority::STUCK_REQUEST_CAUSE,
                    later_pos,
                    "",
                    format!("{node} applies {request}, but does not answer it"),
                );
            }
        }
        let text = format!("{node} has neither answered nor rejected {request}");
        self.add_step_line(
            Priority::STUCK_REQUEST,
            node,
            self.recording.frames().len() - 1,
            "§8",
            (LineTopic::FinalState, text),
        );
    }
}
