//! The environment model used for exploration, in which only events that the explorer chooses
//! occur.

use crate::explore::ExploreEvent;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Action, ClockPlan, CrashMode, DEFAULT_OUTAGE_THRESHOLD, DiskPlan, Geography, Interference, LinkPlan,
    MessageFilter, NetworkPlan, Plan, ScriptedRequest, TimelineEntry, Timing, Trigger,
};

/// One millisecond, which is the interval between two choices when a schedule becomes a scenario.
pub(super) const MILLISECOND: Nanos = 1_000_000;

/// Timeouts so long that a timer fires only when the explorer chooses to fire it.
const NEVER_FIRING_TIMING: Timing = Timing {
    election_timeout_min: 600_000 * MILLISECOND,
    election_timeout_max: 600_000 * MILLISECOND,
    heartbeat: 60_000 * MILLISECOND,
    real_time: None,
};

pub(super) const ALL_MESSAGES: MessageFilter =
    MessageFilter { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };

/// The scripted client that sends every write. The client ignores leader hints, so each request
/// involves only one node.
pub(super) const SCRIPTED_CLIENT_ID: u32 = 1;
pub(super) const SCRIPTED_WRITE: ScriptedRequest = ScriptedRequest::Put(0);

/// Returns how far all clocks advance before `event`, so that a timer's period has elapsed when the
/// timer fires. The margin keeps clocks away from exact deadlines. Otherwise the millisecond
/// between events in a replayed capsule (saved failing run) could change the outcome.
pub(super) fn clock_advance_before(event: ExploreEvent) -> Option<Nanos> {
    const DEADLINE_MARGIN: Nanos = 1_000 * MILLISECOND;
    match event {
        ExploreEvent::Timeout(_) => Some(NEVER_FIRING_TIMING.election_timeout_max + DEADLINE_MARGIN),
        ExploreEvent::Heartbeat(_) => Some(NEVER_FIRING_TIMING.heartbeat + DEADLINE_MARGIN),
        ExploreEvent::Request(_) | ExploreEvent::Arrives(_) | ExploreEvent::CopyArrives(_) => None,
        ExploreEvent::Crash(_) | ExploreEvent::Restart(_) => None,
    }
}

/// Slows down all links, so that messages sent at startup stay in flight. Nodes send those messages
/// before the timeline's hold action takes effect.
pub(super) fn delay_startup_messages(plan: &mut Plan) {
    let slow_link = LinkPlan::reliable(Distribution::constant(NEVER_FIRING_TIMING.heartbeat));
    plan.network.links = vec![(all_nodes_mask(plan), all_nodes_mask(plan), slow_link)];
}

pub(super) fn all_nodes_mask(plan: &Plan) -> u64 {
    (1 << plan.nodes) - 1
}

/// Derives a plan with the same cluster but no spontaneous events: messages are held, timers never
/// fire, disks and clients have no latency, and a crash loses all unsynced writes.
pub(super) fn exploration_plan(plan: &Plan) -> Plan {
    let zero_latency = || Distribution::constant(0);
    Plan {
        timing: NEVER_FIRING_TIMING,
        network: NetworkPlan {
            all: LinkPlan::reliable(zero_latency()),
            links: Vec::new(),
            asymmetry: plan.network.asymmetry,
        },
        disk: DiskPlan { sync: zero_latency(), crash_leaves: CrashMode::Nothing, partial_writes: false },
        clock: ClockPlan::default(),
        settles: false,
        settle_within: None,
        clients: Vec::new(),
        geography: Geography::default(),
        capacity: None,
        compose_faults: true,
        allow_stale_reads: false,
        chaos: Vec::new(),
        measures: Vec::new(),
        outage_threshold: DEFAULT_OUTAGE_THRESHOLD,
        expect: Vec::new(),
        timeline: vec![timeline_entry_at(0, Action::Intercept(ALL_MESSAGES.into(), Interference::Hold))],
        run_for: MILLISECOND,
        free: false,
        drawn: Vec::new(),
        ..plan.clone()
    }
}

pub(super) fn timeline_entry_at(time: Nanos, action: Action) -> TimelineEntry {
    TimelineEntry::new(Trigger::At(time), action)
}
