//! The environment model used for exploration, in which no event occurs unless it is chosen.

use crate::explore::ExploreEvent;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Action, ClockPlan, CrashMode, DiskPlan, Interference, LinkPlan, MessageFilter, NetworkPlan, Plan,
    ScriptedRequest, TimelineEntry, Timing, Trigger,
};

/// The time between two choices.
pub(super) const MILLISECOND: Nanos = 1_000_000;

/// Timeouts so long that no timer fires unless it is chosen.
const FROZEN_TIMING: Timing = Timing {
    election_timeout_min: 600_000 * MILLISECOND,
    election_timeout_max: 600_000 * MILLISECOND,
    heartbeat: 60_000 * MILLISECOND,
};

pub(super) const ALL_MESSAGES: MessageFilter =
    MessageFilter { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };

/// The scripted client and its request. It follows no redirects, so a choice involves one node.
pub(super) const CLIENT: u32 = 1;
pub(super) const WRITE: ScriptedRequest = ScriptedRequest::Put(0);

/// How far all clocks advance before an event: a timer fires only after its period. The margin keeps nodes
/// off the exact deadline, where the milliseconds between the events of a capsule would matter.
pub(super) fn clock_advance_before(event: ExploreEvent) -> Option<Nanos> {
    const MARGIN: Nanos = 1_000 * MILLISECOND;
    match event {
        ExploreEvent::Timeout(_) => Some(FROZEN_TIMING.election_timeout_max + MARGIN),
        ExploreEvent::Heartbeat(_) => Some(FROZEN_TIMING.heartbeat + MARGIN),
        ExploreEvent::Request(_) | ExploreEvent::Arrives(_) | ExploreEvent::CopyArrives(_) => None,
        ExploreEvent::Crash(_) | ExploreEvent::Restart(_) => None,
    }
}

/// Nodes start before the timeline can hold their messages. Slow links keep those messages in flight.
pub(super) fn delay_first_messages(plan: &mut Plan) {
    let slow_link = LinkPlan::reliable(Distribution::constant(FROZEN_TIMING.heartbeat));
    plan.network.links = vec![(all_nodes(plan), all_nodes(plan), slow_link)];
}

pub(super) fn all_nodes(plan: &Plan) -> u64 {
    (1 << plan.nodes) - 1
}

/// Derives a plan with the same cluster but no spontaneous events: messages are held, timers never
/// fire, disks and clients have no latency, and a crash loses all unsynced writes.
pub(super) fn exploration_plan(plan: &Plan) -> Plan {
    let zero_latency = || Distribution::constant(0);
    Plan {
        timing: FROZEN_TIMING,
        network: NetworkPlan {
            all: LinkPlan::reliable(zero_latency()),
            links: Vec::new(),
            asymmetry: plan.network.asymmetry,
        },
        disk: DiskPlan { sync: zero_latency(), crash_leaves: CrashMode::Nothing },
        clock: ClockPlan::default(),
        settles: false,
        settle_within: None,
        clients: Vec::new(),
        chaos: Vec::new(),
        measures: Vec::new(),
        expect: Vec::new(),
        timeline: vec![action(0, Action::Intercept(ALL_MESSAGES, Interference::Hold))],
        run_for: MILLISECOND,
        free: false,
        drawn: Vec::new(),
        ..plan.clone()
    }
}

pub(super) fn action(time: Nanos, action: Action) -> TimelineEntry {
    TimelineEntry { due: Trigger::At(time), act: action, lasts: None, standing: false, note: None }
}
