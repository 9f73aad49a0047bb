//! The action log: a run written as timeline actions that reproduce it without random draws.
//!
//! Shrinking needs it, because a smaller run cannot reuse the random draws of a seed. Nemesis faults
//! are recorded with the nodes they hit, swizzles and flaps as the clogs and cuts they caused, and
//! the recovery phase as the faults it ended and the nodes it restarted. The log also has election
//! timeouts, client requests and the outcome of every message. It omits sync latencies, the records
//! that survived crashes, and clock rates. It is recorded only if the run's settings enable it.

use crate::net::network::SendOutcome;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId, Term};
use whitewater_scenario::plan::{
    Action, Interference, MessageFilter, ScriptedRequest, Target, TimelineEntry, Trigger,
};

#[doc(hidden)]
pub use crate::compat::actions::*;

/// The actions that reproduce a run without random draws.
#[derive(Clone, Debug, Default)]
pub struct ActionLog {
    /// The actions applied to the cluster, in order.
    pub acts: Vec<TimelineEntry>,
    /// The election timers that fired.
    pub timeouts: Vec<TimelineEntry>,
    /// The client requests that reached a node.
    pub requests: Vec<TimelineEntry>,
    /// The delay, random loss or duplication of each message. Each action selects its message by
    /// ordinal, so all of them are due at time 0.
    pub messages: Vec<TimelineEntry>,
    /// How many messages there were for each kind, sender, receiver and term.
    sent_counts: BTreeMap<(Kind, NodeId, NodeId, Term), u32>,
    /// The serial of the last command of each session.
    last_serials: BTreeMap<u32, u64>,
}

impl ActionLog {
    /// Records an action applied to the cluster.
    pub(crate) fn record_action(&mut self, now: Nanos, action: Action, duration: Option<Nanos>) {
        self.acts.push(TimelineEntry { lasts: duration, ..action_at(now, action) });
    }

    /// Adds an election timer that was due at `due` and that its process handles now.
    pub(crate) fn record_timeout(&mut self, due: Nanos, node: NodeId) {
        self.timeouts.push(action_at(due, Action::Timeout(Target::node(node))));
    }

    /// Adds a request that reaches a process.
    pub(crate) fn record_request(
        &mut self,
        now: Nanos,
        node: NodeId,
        command: Command,
        operation: Operation,
    ) {
        let last = self.last_serials.insert(command.client(), command.serial());
        let request = match last {
            Some(serial) if serial == command.serial() => ScriptedRequest::Again,
            // A delayed copy of an older request cannot be scripted: only the latest can be retried.
            Some(serial) if serial > command.serial() => return,
            Some(_) | None => ScriptedRequest::from_operation(operation),
        };
        // Sessions are numbered from 0, scripted clients from 1.
        self.requests.push(action_at(now, Action::Ask(Target::node(node), command.client() + 1, request)));
    }

    /// Records the network's outcome for a sent message.
    #[cold]
    pub(crate) fn record_send(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
        outcome: SendOutcome,
        intercepted: bool,
    ) {
        let nth = self.sent_counts.entry((info.kind, from, to, info.term)).or_insert(0);
        *nth += 1;
        let selector = MessageFilter {
            kind: Some(info.kind),
            from: from.bit(),
            to: to.bit(),
            term: Some(info.term),
            nth: Some(*nth),
        };
        // An intercepted message is already covered by its own action, and a scenario cannot select
        // unnamed kinds or term 0.
        if intercepted || info.kind == Kind::Other || info.term == 0 {
            return;
        }
        let mut add =
            |interference| self.messages.push(action_at(0, Action::Intercept(selector, interference)));
        match outcome {
            // The action that cut the link reproduces this loss.
            SendOutcome::Cut => {}
            SendOutcome::Lost => add(Interference::Drop),
            SendOutcome::Arrives { delay, duplicate_delay } => {
                add(Interference::Delay(delay));
                duplicate_delay
                    .into_iter()
                    .for_each(|duplicate_delay| add(Interference::Duplicate(duplicate_delay)));
            }
        }
    }

    /// Ends all active faults at `now`, when the recovery phase begins. Crashes are left open, because
    /// restarts are recorded as separate actions.
    pub(crate) fn end_active_faults(&mut self, now: Nanos) {
        for action in self.acts.iter_mut().filter(|action| !action.standing) {
            let Trigger::At(time) = action.due else { continue };
            // This fault has already ended by itself.
            if action.lasts.is_some_and(|duration| time.saturating_add(duration) <= now) {
                continue;
            }
            let is_crash = matches!(action.act, Action::Crash(_) | Action::CrashAfterEffects(..));
            action.lasts = (action.act.can_end() && !is_crash).then(|| (now - time).max(1));
        }
    }
}

fn action_at(time: Nanos, action: Action) -> TimelineEntry {
    TimelineEntry { due: Trigger::At(time), act: action, lasts: None, standing: false, note: None }
}
