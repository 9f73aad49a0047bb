//! Explains a request that a healthy cluster lost among concurrent ones. Messages do not show which request they
//! serve, so the explanation follows the request as far as the trace does, and blames no step.

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{format_trigger, message_name};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Explains the request that `message`, the text of the violation, names.
    pub(super) fn explain_lost_request(&mut self, message: &str, since_pos: usize) {
        let lost_request = self
            .records(since_pos, usize::MAX)
            .rev()
            .filter(|(_, record)| record.what == RecordKind::Requested)
            .filter_map(|(pos, record)| Some((pos, record, record.event().request()?)))
            .find(|(.., request)| message.contains(&format!(" {request},")));
        let Some((pos, &Record { node, step, .. }, request)) = lost_request else { return };
        let text = format!("{node} receives request {request}, which the recovery check sends only once");
        self.add_line(Priority::STUCK_REQUEST, pos, "", (LineTopic::StepStart, text));
        let is_leader = self.recording.state(node, self.recording.moment_before(pos)).role == Role::Leader;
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
            let trigger_text = event.map_or_else(String::new, |(_, event)| format_trigger(event));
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
            self.recording.moments().len() - 1,
            "§8",
            (LineTopic::FinalState, text),
        );
    }
}
