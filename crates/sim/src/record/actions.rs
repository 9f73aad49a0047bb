//! The action log: a run written as timeline actions that reproduce it without random draws.
//!
//! Shrinking needs the action log, because a smaller run cannot reuse the random draws of the
//! original seed. The log records each random fault with the nodes that the fault hit. Compound
//! faults (`swizzle`, `flap`) are recorded as the link stalls and partitions they caused, and the
//! recovery phase as the faults it ended and the nodes it restarted. The log also holds election
//! timeouts, client requests and the outcome of every message.
//!
//! The log omits fsync latencies, clock rates, and which disk records survived a crash. The log is
//! recorded only if the run's settings enable it.

use crate::net::network::SendOutcome;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId, Term};
use whitewater_scenario::plan::{
    Action, Interference, MessageFilter, ScriptedRequest, Target, TimelineEntry, Trigger,
};

/// The actions that reproduce a run without random draws.
#[derive(Clone, Debug, Default)]
pub struct ActionLog {
    /// The faults and other actions applied to the cluster, in order.
    pub actions: Vec<TimelineEntry>,
    /// The election timers that fired.
    pub timeouts: Vec<TimelineEntry>,
    /// The client requests that reached a node.
    pub requests: Vec<TimelineEntry>,
    /// The delay, random loss or duplication of each message, as interception actions. Each action
    /// selects its message by ordinal, so every action can be due at time 0.
    pub messages: Vec<TimelineEntry>,
    /// The number of messages sent so far, by kind, sender, receiver and term.
    sent_message_counts: BTreeMap<(Kind, NodeId, NodeId, Term), u32>,
    /// The serial number of the last command of each client session.
    last_serials: BTreeMap<u32, u64>,
}

impl ActionLog {
    /// Records an action applied to the cluster.
    pub(crate) fn record_action(&mut self, now: Nanos, action: Action, duration: Option<Nanos>) {
        self.actions.push(TimelineEntry { duration, ..timeline_entry_at(now, action) });
    }

    /// Records that `node` handles an election timeout that was due at time `due_time`.
    pub(crate) fn record_timeout(&mut self, due_time: Nanos, node: NodeId) {
        self.timeouts.push(timeline_entry_at(due_time, Action::Timeout(Target::node(node))));
    }

    /// Records that a client request has reached `node`.
    pub(crate) fn record_request(
        &mut self,
        now: Nanos,
        node: NodeId,
        command: Command,
        operation: Operation,
    ) {
        let previous_serial = self.last_serials.get(&command.client()).copied();
        let request = match previous_serial {
            Some(serial) if serial == command.serial() => ScriptedRequest::Again,
            // Skip a delayed copy of an older request, because a scenario can retry only a client's latest
            // request.
            Some(serial) if serial > command.serial() => return,
            Some(_) | None => ScriptedRequest::from_operation(operation),
        };
        self.last_serials.insert(command.client(), command.serial());
        // Sessions are numbered from 0, scripted clients from 1.
        self.requests
            .push(timeline_entry_at(now, Action::Ask(Target::node(node), command.client() + 1, request)));
    }

    /// Records the network's outcome for a sent message.
    #[cold]
    pub(crate) fn record_send(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
        outcome: SendOutcome,
        is_intercepted: bool,
    ) {
        let message_number = self.sent_message_counts.entry((info.kind, from, to, info.term)).or_insert(0);
        *message_number += 1;
        let filter = MessageFilter {
            kind: Some(info.kind),
            from: from.bit(),
            to: to.bit(),
            term: Some(info.term),
            nth: Some(*message_number),
        };
        // Skip a message that a scenario action intercepted, because that action is already logged. Also
        // skip messages that a scenario cannot select: those of `Kind::Other` or term 0.
        if is_intercepted || info.kind == Kind::Other || info.term == 0 {
            return;
        }
        let mut log_message_fault = |interference| {
            self.messages.push(timeline_entry_at(0, Action::Intercept(filter.into(), interference)))
        };
        match outcome {
            // No action is needed: the logged partition that cut the link reproduces the loss.
            SendOutcome::Cut => {}
            SendOutcome::Lost => log_message_fault(Interference::Drop),
            SendOutcome::Arrives { delay, duplicate_delay } => {
                log_message_fault(Interference::Delay(delay));
                duplicate_delay
                    .into_iter()
                    .for_each(|duplicate_delay| log_message_fault(Interference::Duplicate(duplicate_delay)));
            }
        }
    }

    /// Sets the duration of every active fault so that the fault ends at `now`, when the recovery phase
    /// begins. Crashes get no duration, because restarts are recorded as separate actions.
    pub(crate) fn end_active_faults(&mut self, now: Nanos) {
        for timeline_entry in self.actions.iter_mut().filter(|timeline_entry| !timeline_entry.standing) {
            let Trigger::At(time) = timeline_entry.trigger else { continue };
            // Skip a fault whose own duration has already elapsed.
            if timeline_entry.duration.is_some_and(|duration| time.saturating_add(duration) <= now) {
                continue;
            }
            // A throttle without a duration outlasts the other faults.
            if timeline_entry.duration.is_none() && matches!(timeline_entry.action, Action::Throttle(_)) {
                continue;
            }
            let is_crash = matches!(
                timeline_entry.action,
                Action::Crash(_)
                    | Action::CrashAfterEffects(..)
                    | Action::Stop(_)
                    | Action::Kill(_)
                    | Action::Wipe(..)
                    | Action::Restore(..)
            );
            timeline_entry.duration =
                (timeline_entry.action.can_end() && !is_crash).then(|| (now - time).max(1));
        }
    }
}

fn timeline_entry_at(time: Nanos, action: Action) -> TimelineEntry {
    TimelineEntry::new(Trigger::At(time), action)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delayed_older_request_does_not_turn_a_retry_into_a_new_request() {
        let mut log = ActionLog::default();
        for serial in [1, 2, 1, 1, 2, 3] {
            log.record_request(0, NodeId(1), Command::new(0, serial), Operation::Get { key: 0 });
        }
        let is_retry =
            |entry: &TimelineEntry| matches!(entry.action, Action::Ask(_, _, ScriptedRequest::Again));
        assert_eq!(Vec::from_iter(log.requests.iter().map(is_retry)), [false, false, true, false]);
    }
}
