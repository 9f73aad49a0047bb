//! Turns a run with random events into a plan that states what happened.
//!
//! The record of a run contains its faults, timeouts and requests as acts with a time, and the fate of every message.
//! The rest of the plan becomes as simple as possible: constant delays, election timers that do not expire by
//! themselves, and clients that only send the requests in the timeline.

use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::chance::Chance;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Act, ClockPlan, CrashLeaves, Due, LinkPlan, NetworkPlan, Plan, Target, TimelineAct, Timing,
};
use whitewater_sim::story::Story;

const MS: Nanos = 1_000_000;

/// The delay of an answer to a nearby client.
const NEAR: Nanos = MS / 10;

/// The time for an election.
const ELECTION: Nanos = 50 * MS;

/// Election timeouts that are longer than any run.
pub(super) const QUIET: (Nanos, Nanos) = (10_000 * MS, 20_000 * MS);

/// The time at which an act is due. An act that waits for a condition counts as due at the end of time.
pub(super) fn time_of(act: &TimelineAct) -> Nanos {
    match act.due {
        Due::At(time) => time,
        Due::When(..) | Due::Whenever(..) => Nanos::MAX,
    }
}

/// The plan with the faults, timeouts and requests of its run written out, up to `end`.
pub(super) fn told(plan: &Plan, story: &Story, end: Nanos) -> Plan {
    let parts = [&story.acts, &story.requests, &story.timeouts];
    let all = parts.into_iter().flatten().filter(|act| time_of(act) <= end).cloned();
    let mut timeline: Vec<TimelineAct> = all.collect();
    timeline.sort_by_key(time_of);
    Plan {
        run_for: end,
        settles: false,
        timeline,
        chaos: Vec::new(),
        clients: Vec::new(),
        timing: quiet(plan.timing),
        ..plan.clone()
    }
}

/// The plan with only the faults of its run written out, up to `end`.
pub(super) fn struck(plan: &Plan, story: &Story, end: Nanos) -> Plan {
    let timeline = story.acts.iter().filter(|act| time_of(act) <= end).cloned().collect();
    Plan { run_for: end, settles: false, timeline, chaos: Vec::new(), ..plan.clone() }
}

/// For a run that does not settle: the plan with its faults written out, up to the time at which the cluster is left
/// alone. Nodes that come back after that do so without an act. Returns two plans. Timers expire by themselves in both;
/// the second one also has the recorded timeouts as acts.
pub(super) fn left_alone(plan: &Plan, story: &Story) -> [Plan; 2] {
    let end = plan.run_for.saturating_sub(1);
    let mut struck = Plan { settles: true, run_for: plan.run_for, ..struck(plan, story, end) };
    // Random faults may end with a crash that leaves a bare quorum. Without `chaos`, it must be an act.
    let is_last_crash = |act: &&TimelineAct| time_of(act) == plan.run_for && matches!(act.act, Act::Crash(_));
    let last_crash = story.acts.iter().filter(is_last_crash).filter(|_| !plan.chaos.is_empty());
    struck.timeline.extend(last_crash.map(|act| TimelineAct { due: Due::At(end), ..act.clone() }));
    let by_themselves = struck.clone();
    struck.timeline.extend(story.timeouts.iter().filter(|act| time_of(act) <= end).cloned());
    struck.timeline.sort_by_key(time_of);
    [by_themselves, struck]
}

/// The plan with the requests written out and without its clients.
pub(super) fn asked(plan: &Plan, story: &Story) -> Plan {
    let requests = story.requests.iter().filter(|act| time_of(act) <= plan.run_for);
    let mut timeline: Vec<TimelineAct> = requests.chain(&plan.timeline).cloned().collect();
    timeline.sort_by_key(time_of);
    Plan { timeline, clients: Vec::new(), ..plan.clone() }
}

/// Like [`told`], with clients close to the nodes. A client that got its answer in time still gets it in time, whatever
/// the delay between nodes.
pub(super) fn told_nearby(plan: &Plan, story: &Story, end: Nanos) -> Plan {
    let mut plan = told(plan, story, end);
    let everybody = (1 << plan.nodes) - 1;
    let near = smooth(&plan.network, NEAR).all;
    let all = std::mem::replace(&mut plan.network.all, near);
    plan.network.links.insert(0, (everybody, everybody, all));
    plan
}

/// Like [`told`], with the original minimum election timeout, on which leases and PreVote depend. The maximum is so
/// long that timers still rarely expire by themselves.
pub(super) fn told_with_leases(plan: &Plan, story: &Story, end: Nanos) -> Plan {
    let election_timeout_max = plan.timing.election_timeout_max.max(30 * QUIET.1);
    Plan { timing: Timing { election_timeout_max, ..plan.timing }, ..told(plan, story, end) }
}

/// The same timing with election timers that do not expire by themselves.
pub(super) fn quiet(timing: Timing) -> Timing {
    Timing { election_timeout_min: QUIET.0, election_timeout_max: QUIET.1, ..timing }
}

/// The plan with only the acts of its last `window`, after an election that `node` starts.
pub(super) fn only_last(plan: &Plan, window: Nanos, node: NodeId) -> Plan {
    let from = plan.run_for.saturating_sub(window);
    let later = |act: &TimelineAct| {
        let time = time_of(act).checked_sub(from)?;
        Some(TimelineAct { due: Due::At(time + ELECTION), ..act.clone() })
    };
    let act = Act::Timeout(Target::node(node));
    let first = TimelineAct { due: Due::At(0), act, lasts: None, standing: false, note: None };
    let timeline = [first].into_iter().chain(plan.timeline.iter().filter_map(later)).collect();
    Plan { timeline, run_for: window + 2 * ELECTION, ..plan.clone() }
}

/// The plan with the fate of every message written out.
pub(super) fn mailed(plan: &Plan, story: &Story, latency: Nanos) -> Plan {
    let timeline = story.messages.iter().chain(&plan.timeline).cloned().collect();
    Plan { timeline, network: smooth(&plan.network, latency), ..plan.clone() }
}

/// The network with the same delay for every message.
pub(super) fn smooth(network: &NetworkPlan, latency: Nanos) -> NetworkPlan {
    let all = LinkPlan::reliable(Distribution::constant(latency));
    let plan = NetworkPlan { all, links: Vec::new(), asymmetry: Chance::NEVER };
    if network.keeps_order() { plan.in_order() } else { plan }
}

/// The plan with constant delays, syncs and clocks.
pub(super) fn calm(plan: &Plan, latency: Nanos, sync: Nanos, leaves: CrashLeaves) -> Plan {
    let mut plan =
        Plan { network: smooth(&plan.network, latency), clock: ClockPlan::default(), ..plan.clone() };
    plan.disk.sync = Distribution::constant(sync);
    plan.disk.crash_leaves = leaves;
    plan
}
