//! Converts a run with random events into a scripted plan, in which those events are explicit actions.
//!
//! A run's action log lists its faults, timeouts and client requests as timed actions, and the fate of
//! every message. The rest of the plan is made as simple as possible: constant delays, election timers
//! that do not expire by themselves, and no client requests except those in the timeline.

use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::{
    Action, ClientMessage, ClockPlan, CrashMode, LinkPlan, NetworkPlan, Plan, Target, TimelineEntry, Timing,
    Trigger,
};
use whitewater_sim::actions::ActionLog;

const MS: Nanos = 1_000_000;

/// The latency between clients and nodes in a scripted plan that minimizes client latency.
const LOW_CLIENT_LATENCY: Nanos = MS / 10;

/// The virtual time that a scripted plan allows for an election to complete.
const ELECTION_DURATION: Nanos = 50 * MS;

/// A minimum and maximum election timeout so long that election timers never expire by themselves.
pub(super) const DISABLED_ELECTION_TIMEOUT_RANGE: (Nanos, Nanos) = (10_000 * MS, 20_000 * MS);

/// The virtual time at which a timeline entry fires. `Nanos::MAX` if the entry waits for a condition.
pub(super) fn scheduled_time(timeline_entry: &TimelineEntry) -> Nanos {
    match timeline_entry.trigger {
        Trigger::At(time) => time,
        Trigger::When(..) | Trigger::Whenever(..) => Nanos::MAX,
    }
}

/// The log has each request as it arrived, so such a filter must not apply to it again.
fn filters_requests(entry: &TimelineEntry) -> bool {
    entry.action.message_selector().is_some_and(|selector| selector.client == Some(ClientMessage::Request))
}

/// Returns the plan with the faults, election timeouts and client requests that its run had up to `end_time`
/// as explicit timeline actions.
pub(super) fn script_all_events(plan: &Plan, action_log: &ActionLog, end_time: Nanos) -> Plan {
    let logged_event_lists = [&action_log.actions, &action_log.requests, &action_log.timeouts];
    let timeline_entries = logged_event_lists
        .into_iter()
        .flatten()
        .filter(|timeline_entry| {
            scheduled_time(timeline_entry) <= end_time && !filters_requests(timeline_entry)
        })
        .cloned();
    let mut timeline: Vec<TimelineEntry> = timeline_entries.collect();
    timeline.sort_by_key(scheduled_time);
    Plan {
        run_for: end_time,
        settles: false,
        timeline,
        chaos: Vec::new(),
        clients: Vec::new(),
        timing: disable_election_timers(plan.timing),
        ..plan.clone()
    }
}

/// Returns the plan with the faults that its run had up to `end_time` as explicit timeline actions. Timeouts
/// and client requests stay random.
pub(super) fn script_faults(plan: &Plan, action_log: &ActionLog, end_time: Nanos) -> Plan {
    let timeline = action_log
        .actions
        .iter()
        .filter(|timeline_entry| scheduled_time(timeline_entry) <= end_time)
        .cloned()
        .collect();
    Plan { run_for: end_time, settles: false, timeline, chaos: Vec::new(), ..plan.clone() }
}

/// Returns two plans for a run that failed to recover, with its faults as explicit timeline
/// actions. The actions stop before the final fault-free phase, where the simulator restarts nodes
/// itself. Election timers run in both plans; the second also has the run's timeouts as actions.
pub(super) fn script_stalled_run(plan: &Plan, action_log: &ActionLog) -> [Plan; 2] {
    let end_time = plan.run_for.saturating_sub(1);
    let mut scripted_plan =
        Plan { settles: true, run_for: plan.run_for, ..script_faults(plan, action_log, end_time) };
    // Random fault injection may end with a crash that leaves only a minimal quorum. The scripted plan
    // has no random faults, so that crash must be an explicit action.
    let is_final_crash = |timeline_entry: &&TimelineEntry| {
        scheduled_time(timeline_entry) == plan.run_for && matches!(timeline_entry.action, Action::Crash(_))
    };
    let final_crashes = action_log.actions.iter().filter(is_final_crash).filter(|_| !plan.chaos.is_empty());
    scripted_plan.timeline.extend(
        final_crashes
            .map(|timeline_entry| TimelineEntry { trigger: Trigger::At(end_time), ..timeline_entry.clone() }),
    );
    let without_timeouts = scripted_plan.clone();
    scripted_plan.timeline.extend(
        action_log
            .timeouts
            .iter()
            .filter(|timeline_entry| scheduled_time(timeline_entry) <= end_time)
            .cloned(),
    );
    scripted_plan.timeline.sort_by_key(scheduled_time);
    [without_timeouts, scripted_plan]
}

/// Returns the plan with its random clients replaced by the requests that they sent in the logged run.
pub(super) fn script_requests(plan: &Plan, action_log: &ActionLog) -> Plan {
    let requests =
        action_log.requests.iter().filter(|timeline_entry| scheduled_time(timeline_entry) <= plan.run_for);
    let mut timeline: Vec<TimelineEntry> =
        requests.chain(&plan.timeline).filter(|entry| !filters_requests(entry)).cloned().collect();
    timeline.sort_by_key(scheduled_time);
    Plan { timeline, clients: Vec::new(), ..plan.clone() }
}

/// Like [`script_all_events`], with low latency between clients and nodes. A client response that arrived in
/// time in the original run then still arrives in time, whatever the latency between nodes.
pub(super) fn script_all_with_low_client_latency(
    plan: &Plan,
    action_log: &ActionLog,
    end_time: Nanos,
) -> Plan {
    let mut plan = script_all_events(plan, action_log, end_time);
    let all_nodes_mask = (1 << plan.nodes) - 1;
    let client_link = constant_latency_network(&plan.network, LOW_CLIENT_LATENCY).all;
    let node_link = std::mem::replace(&mut plan.network.all, client_link);
    // Clients use the default link settings, so override the links between nodes with the original settings.
    plan.network.links.insert(0, (all_nodes_mask, all_nodes_mask, node_link));
    plan
}

/// Like [`script_all_events`], but keeps the original minimum election timeout, on which leases and PreVote
/// depend. The maximum election timeout is made so long that timers still rarely expire by themselves.
pub(super) fn script_all_with_original_min_timeout(
    plan: &Plan,
    action_log: &ActionLog,
    end_time: Nanos,
) -> Plan {
    let election_timeout_max = plan.timing.election_timeout_max.max(30 * DISABLED_ELECTION_TIMEOUT_RANGE.1);
    Plan {
        timing: Timing { election_timeout_max, ..plan.timing },
        ..script_all_events(plan, action_log, end_time)
    }
}

/// The same timing with election timers that do not expire by themselves.
pub(super) fn disable_election_timers(timing: Timing) -> Timing {
    Timing {
        election_timeout_min: DISABLED_ELECTION_TIMEOUT_RANGE.0,
        election_timeout_max: DISABLED_ELECTION_TIMEOUT_RANGE.1,
        ..timing
    }
}

/// Returns the plan with only the actions in the last `suffix_duration` nanoseconds of the run, preceded by an
/// election that `node` starts.
pub(super) fn keep_timeline_suffix(plan: &Plan, suffix_duration: Nanos, node: NodeId) -> Plan {
    let suffix_start = plan.run_for.saturating_sub(suffix_duration);
    let move_after_election = |timeline_entry: &TimelineEntry| {
        // Drop the actions before the kept suffix, and move the remaining actions to after the election.
        let time = scheduled_time(timeline_entry).checked_sub(suffix_start)?;
        Some(TimelineEntry { trigger: Trigger::At(time + ELECTION_DURATION), ..timeline_entry.clone() })
    };
    let action = Action::Timeout(Target::node(node));
    let initial_election = TimelineEntry::new(Trigger::At(0), action);
    let timeline =
        [initial_election].into_iter().chain(plan.timeline.iter().filter_map(move_after_election)).collect();
    Plan { timeline, run_for: suffix_duration + 2 * ELECTION_DURATION, ..plan.clone() }
}

/// Returns the plan with an explicit action for each message of the logged run, which fixes when
/// the message arrives or that it is lost.
pub(super) fn script_messages(plan: &Plan, action_log: &ActionLog, latency: Nanos) -> Plan {
    let timeline = action_log.messages.iter().chain(&plan.timeline).cloned().collect();
    Plan { timeline, network: constant_latency_network(&plan.network, latency), ..plan.clone() }
}

/// The network with the same delay for every message.
pub(super) fn constant_latency_network(network: &NetworkPlan, latency: Nanos) -> NetworkPlan {
    let link = LinkPlan::reliable(Distribution::constant(latency));
    let unordered_network = NetworkPlan { all: link, links: Vec::new(), asymmetry: Chance::NEVER };
    // Keep in-order delivery if the original network had it, because the system may depend on it.
    if network.is_ordered() { unordered_network.in_order() } else { unordered_network }
}

/// The plan with constant network latency, constant fsync time and default clocks.
pub(super) fn with_constant_delays(
    plan: &Plan,
    latency: Nanos,
    fsync_delay: Nanos,
    crash_mode: CrashMode,
) -> Plan {
    let mut plan = Plan {
        network: constant_latency_network(&plan.network, latency),
        clock: ClockPlan::default(),
        ..plan.clone()
    };
    plan.disk.sync = Distribution::constant(fsync_delay);
    plan.disk.crash_leaves = crash_mode;
    plan
}
