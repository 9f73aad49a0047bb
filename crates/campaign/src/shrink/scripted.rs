//! Converts a run with random events into a scripted plan.
//!
//! A run's action log contains its faults, timeouts and requests as timed actions, and what
//! happened to every message. The rest of the plan is made as simple as possible: constant delays,
//! election timers that do not expire by themselves, and no client requests except those in the
//! timeline.

use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::{
    Action, ClockPlan, CrashMode, LinkPlan, NetworkPlan, Plan, Target, TimelineEntry, Timing, Trigger,
};
use whitewater_sim::actions::ActionLog;

const MS: Nanos = 1_000_000;

/// The latency between a node and a nearby client.
const CLIENT_LATENCY: Nanos = MS / 10;

/// The time allowed for an election.
const ELECTION_TIME: Nanos = 50 * MS;

/// Election timeouts that are longer than any run.
pub(super) const DISABLED_TIMEOUTS: (Nanos, Nanos) = (10_000 * MS, 20_000 * MS);

/// The time at which an entry is due. `Nanos::MAX` for an entry that waits for a condition.
pub(super) fn time_of(entry: &TimelineEntry) -> Nanos {
    match entry.due {
        Trigger::At(time) => time,
        Trigger::When(..) | Trigger::Whenever(..) => Nanos::MAX,
    }
}

/// The plan with the faults, timeouts and requests of its run scripted, up to `end`.
pub(super) fn script_all(plan: &Plan, log: &ActionLog, end: Nanos) -> Plan {
    let parts = [&log.acts, &log.requests, &log.timeouts];
    let entries = parts.into_iter().flatten().filter(|entry| time_of(entry) <= end).cloned();
    let mut timeline: Vec<TimelineEntry> = entries.collect();
    timeline.sort_by_key(time_of);
    Plan {
        run_for: end,
        settles: false,
        timeline,
        chaos: Vec::new(),
        clients: Vec::new(),
        timing: disable_election_timers(plan.timing),
        ..plan.clone()
    }
}

/// The plan with only the faults of its run scripted, up to `end`.
pub(super) fn script_faults(plan: &Plan, log: &ActionLog, end: Nanos) -> Plan {
    let timeline = log.acts.iter().filter(|entry| time_of(entry) <= end).cloned().collect();
    Plan { run_for: end, settles: false, timeline, chaos: Vec::new(), ..plan.clone() }
}

/// For a stalled run: the plan with its faults scripted up to the settle phase, in which nodes
/// restart without an action. Returns two plans. Timers expire by themselves in both; the second
/// also has the recorded timeouts as actions.
pub(super) fn script_stall(plan: &Plan, log: &ActionLog) -> [Plan; 2] {
    let end = plan.run_for.saturating_sub(1);
    let mut scripted = Plan { settles: true, run_for: plan.run_for, ..script_faults(plan, log, end) };
    // Random faults may end with a crash that leaves a bare quorum. Without `chaos`, it must be
    // scripted.
    let is_last_crash =
        |entry: &&TimelineEntry| time_of(entry) == plan.run_for && matches!(entry.act, Action::Crash(_));
    let last_crash = log.acts.iter().filter(is_last_crash).filter(|_| !plan.chaos.is_empty());
    scripted
        .timeline
        .extend(last_crash.map(|entry| TimelineEntry { due: Trigger::At(end), ..entry.clone() }));
    let without_timeouts = scripted.clone();
    scripted.timeline.extend(log.timeouts.iter().filter(|entry| time_of(entry) <= end).cloned());
    scripted.timeline.sort_by_key(time_of);
    [without_timeouts, scripted]
}

/// The plan with its clients replaced by their scripted requests.
pub(super) fn script_requests(plan: &Plan, log: &ActionLog) -> Plan {
    let requests = log.requests.iter().filter(|entry| time_of(entry) <= plan.run_for);
    let mut timeline: Vec<TimelineEntry> = requests.chain(&plan.timeline).cloned().collect();
    timeline.sort_by_key(time_of);
    Plan { timeline, clients: Vec::new(), ..plan.clone() }
}

/// Like [`script_all`], with low latency between clients and nodes. A response that arrived in time still
/// does, whatever the latency between nodes.
pub(super) fn script_all_with_near_clients(plan: &Plan, log: &ActionLog, end: Nanos) -> Plan {
    let mut plan = script_all(plan, log, end);
    let all_nodes = (1 << plan.nodes) - 1;
    let client_link = constant_network(&plan.network, CLIENT_LATENCY).all;
    let node_link = std::mem::replace(&mut plan.network.all, client_link);
    // Clients use the default link. Links between nodes keep the original one through this entry.
    plan.network.links.insert(0, (all_nodes, all_nodes, node_link));
    plan
}

/// Like [`script_all`], with the original minimum election timeout, on which leases and PreVote depend. The maximum is so
/// long that timers still rarely expire by themselves.
pub(super) fn script_all_with_leases(plan: &Plan, log: &ActionLog, end: Nanos) -> Plan {
    let election_timeout_max = plan.timing.election_timeout_max.max(30 * DISABLED_TIMEOUTS.1);
    Plan { timing: Timing { election_timeout_max, ..plan.timing }, ..script_all(plan, log, end) }
}

/// The same timing with election timers that do not expire by themselves.
pub(super) fn disable_election_timers(timing: Timing) -> Timing {
    Timing { election_timeout_min: DISABLED_TIMEOUTS.0, election_timeout_max: DISABLED_TIMEOUTS.1, ..timing }
}

/// The plan with only the actions in its last `window`, preceded by an election that `node` starts.
pub(super) fn keep_suffix(plan: &Plan, window: Nanos, node: NodeId) -> Plan {
    let start = plan.run_for.saturating_sub(window);
    let shift = |entry: &TimelineEntry| {
        // Entries before the window are dropped. The others move to just after the election.
        let time = time_of(entry).checked_sub(start)?;
        Some(TimelineEntry { due: Trigger::At(time + ELECTION_TIME), ..entry.clone() })
    };
    let action = Action::Timeout(Target::node(node));
    let election =
        TimelineEntry { due: Trigger::At(0), act: action, lasts: None, standing: false, note: None };
    let timeline = [election].into_iter().chain(plan.timeline.iter().filter_map(shift)).collect();
    Plan { timeline, run_for: window + 2 * ELECTION_TIME, ..plan.clone() }
}

/// The plan with the delivery or loss of every message scripted.
pub(super) fn script_messages(plan: &Plan, log: &ActionLog, latency: Nanos) -> Plan {
    let timeline = log.messages.iter().chain(&plan.timeline).cloned().collect();
    Plan { timeline, network: constant_network(&plan.network, latency), ..plan.clone() }
}

/// The network with the same delay for every message.
pub(super) fn constant_network(network: &NetworkPlan, latency: Nanos) -> NetworkPlan {
    let link = LinkPlan::reliable(Distribution::constant(latency));
    let plan = NetworkPlan { all: link, links: Vec::new(), asymmetry: Chance::NEVER };
    // A system that was tested on in-order links may depend on them.
    if network.is_ordered() { plan.in_order() } else { plan }
}

/// The plan with constant network latency, constant fsync time and default clocks.
pub(super) fn with_constant_delays(
    plan: &Plan,
    latency: Nanos,
    sync: Nanos,
    crash_leaves: CrashMode,
) -> Plan {
    let mut plan = Plan {
        network: constant_network(&plan.network, latency),
        clock: ClockPlan::default(),
        ..plan.clone()
    };
    plan.disk.sync = Distribution::constant(sync);
    plan.disk.crash_leaves = crash_leaves;
    plan
}
