//! The story of a run: what happened, written as acts of a timeline that repeat it without random draws.
//!
//! Shrinking needs it, because a smaller run cannot refer to the random draws of a seed. Faults of the nemesis are
//! recorded with the nodes that they hit, swizzles and flaps as the clogs and cuts that they caused, and the settle
//! phase as the faults that it ended and the nodes that it restarted. The story also contains the election timers that
//! fired, the requests of clients, and the fate of every message. It does not contain how long syncs took, what crashes
//! left on disks, and how fast clocks ran. A run has a story only if its settings ask for one.

use crate::net::network::Fate;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId, Term};
use whitewater_scenario::plan::{Act, Ask, Due, Interference, MessagePick, Target, TimelineAct};

/// The acts that make a run happen again without random draws.
#[derive(Clone, Debug, Default)]
pub struct Story {
    /// What was done to the cluster, in the order in which it was done.
    pub acts: Vec<TimelineAct>,
    /// The election timers that fired.
    pub timeouts: Vec<TimelineAct>,
    /// What clients asked nodes for.
    pub requests: Vec<TimelineAct>,
    /// How long each message travelled, and which messages were lost or duplicated by chance. Each act picks its
    /// message by number, so all of them are due at time 0.
    pub messages: Vec<TimelineAct>,
    /// How many messages there were for each kind, sender, receiver and term.
    sent: BTreeMap<(Kind, NodeId, NodeId, Term), u32>,
    /// The serial of the last command of each session.
    asked: BTreeMap<u32, u64>,
}

impl Story {
    /// Adds an act that is done to the cluster.
    pub(crate) fn tell(&mut self, now: Nanos, act: Act, lasts: Option<Nanos>) {
        self.acts.push(TimelineAct { lasts, ..at(now, act) });
    }

    /// Adds an election timer that was due at `due` and that its process handles now.
    pub(crate) fn times_out(&mut self, due: Nanos, node: NodeId) {
        self.timeouts.push(at(due, Act::Timeout(Target::node(node))));
    }

    /// Adds a request that reaches a process.
    pub(crate) fn asks(&mut self, now: Nanos, node: NodeId, command: Command, operation: Operation) {
        let last = self.asked.insert(command.client(), command.serial());
        let ask = match last {
            Some(serial) if serial == command.serial() => Ask::Again,
            Some(serial) if serial > command.serial() => return,
            Some(_) | None => Ask::of(operation),
        };
        self.requests.push(at(now, Act::Ask(Target::node(node), command.client() + 1, ask)));
    }

    /// Adds the fate of a message that is sent.
    #[cold]
    pub(crate) fn sends(
        &mut self,
        from: NodeId,
        to: NodeId,
        brief: &MessageInfo,
        fate: Fate,
        interfered: bool,
    ) {
        let nth = self.sent.entry((brief.kind, from, to, brief.term)).or_insert(0);
        *nth += 1;
        let pick = MessagePick {
            kind: Some(brief.kind),
            from: from.bit(),
            to: to.bit(),
            term: Some(brief.term),
            nth: Some(*nth),
        };
        if interfered || brief.kind == Kind::Other || brief.term == 0 {
            return;
        }
        let mut add = |how| self.messages.push(at(0, Act::Intercept(pick, how)));
        match fate {
            Fate::Cut => {}
            Fate::Lost => add(Interference::Drop),
            Fate::Arrives { delay, copy } => {
                add(Interference::Delay(delay));
                copy.into_iter().for_each(|copy| add(Interference::Duplicate(copy)));
            }
        }
    }

    /// Lets everything that is in force end now, because the settle phase begins. Crashes are left as they are, because
    /// the story records which nodes restart.
    pub(crate) fn settles(&mut self, now: Nanos) {
        for act in self.acts.iter_mut().filter(|act| !act.standing) {
            let Due::At(time) = act.due else { continue };
            if act.lasts.is_some_and(|lasts| time.saturating_add(lasts) <= now) {
                continue;
            }
            let is_crash = matches!(act.act, Act::Crash(_) | Act::CrashAfterEffects(..));
            act.lasts = (act.act.can_end() && !is_crash).then(|| (now - time).max(1));
        }
    }
}

/// An act at a time.
fn at(time: Nanos, act: Act) -> TimelineAct {
    TimelineAct { due: Due::At(time), act, lasts: None, standing: false, note: None }
}
