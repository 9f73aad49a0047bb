//! The model that is explored: an environment in which nothing happens by itself.

use crate::explore::Happens;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Act, Ask, ClockPlan, CrashLeaves, DiskPlan, Due, Interference, LinkPlan, MessagePick, NetworkPlan, Plan,
    TimelineAct, Timing,
};

/// The time between two choices.
pub(super) const MILLISECOND: Nanos = 1_000_000;

/// Timeouts that no schedule reaches.
const NEVER: Timing = Timing {
    election_timeout_min: 600_000 * MILLISECOND,
    election_timeout_max: 600_000 * MILLISECOND,
    heartbeat: 60_000 * MILLISECOND,
};

/// Every message.
pub(super) const ALL: MessagePick =
    MessagePick { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };

/// The client, and what it asks for. It follows no redirects, so a choice involves only one node.
pub(super) const CLIENT: u32 = 1;
pub(super) const WRITE: Ask = Ask::Put(0);

/// How far all clocks advance before an event: a timer fires only after its period. The margin keeps nodes
/// off the exact deadline, where the milliseconds between the events of a capsule would matter.
pub(super) fn time_before(happens: Happens) -> Option<Nanos> {
    const MARGIN: Nanos = 1_000 * MILLISECOND;
    match happens {
        Happens::Timeout(_) => Some(NEVER.election_timeout_max + MARGIN),
        Happens::Heartbeat(_) => Some(NEVER.heartbeat + MARGIN),
        Happens::Request(_) | Happens::Arrives(_) | Happens::CopyArrives(_) => None,
        Happens::Crash(_) | Happens::Restart(_) => None,
    }
}

/// Nodes start before the timeline can hold their messages. Slow links keep those messages in flight.
pub(super) fn delay_first_messages(plan: &mut Plan) {
    let slow = LinkPlan::reliable(Distribution::constant(NEVER.heartbeat));
    plan.network.links = vec![(all_nodes(plan), all_nodes(plan), slow)];
}

pub(super) fn all_nodes(plan: &Plan) -> u64 {
    (1 << plan.nodes) - 1
}

/// The same cluster in surroundings where nothing happens by itself: messages are held, timers do not run out, disks and
/// clients need no time, and a crash loses what was not synced.
pub(super) fn laboratory(plan: &Plan) -> Plan {
    let at_once = || Distribution::constant(0);
    Plan {
        timing: NEVER,
        network: NetworkPlan {
            all: LinkPlan::reliable(at_once()),
            links: Vec::new(),
            asymmetry: plan.network.asymmetry,
        },
        disk: DiskPlan { sync: at_once(), crash_leaves: CrashLeaves::Nothing },
        clock: ClockPlan::default(),
        settles: false,
        settle_within: None,
        clients: Vec::new(),
        chaos: Vec::new(),
        measures: Vec::new(),
        expect: Vec::new(),
        timeline: vec![act(0, Act::Intercept(ALL, Interference::Hold))],
        run_for: MILLISECOND,
        free: false,
        drawn: Vec::new(),
        ..plan.clone()
    }
}

pub(super) fn act(time: Nanos, act: Act) -> TimelineAct {
    TimelineAct { due: Due::At(time), act, lasts: None, standing: false, note: None }
}
