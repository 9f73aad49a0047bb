//! Tells whether a stage had bad timing, under which Raft promises no progress (§5.6).
//!
//! Nothing here predicts that a cluster will stall. It only decides whether a control run may excuse a stall.

use crate::active_faults::NodeFault;
use crate::recovery::Recovery;
use crate::view::ClusterView;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Action, Plan};
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// An election and a commit each need a round trip, and both must fit into one timeout.
const ROUND_TRIPS_PER_TIMEOUT: Nanos = 2;

/// With good timing, this many messages or fsyncs in a row fit into the shortest timeout, and into the range of timeouts.
const GOOD_LATENCIES_PER_TIMEOUT: Nanos = 20;

/// Returns false for most plans, which need no control run whatever happens.
pub(crate) fn may_need_control(plan: &Plan) -> bool {
    let is_filter_or_drift =
        |action: &Action| matches!(action, Action::Drift(..) | Action::Intercept(..) | Action::Straggle(_));
    let links = plan.network.links.iter().map(|(_, _, link)| link).chain([&plan.network.all]);
    let latency = links.map(|link| link.latency.median()).max().unwrap_or(0);
    let round_trip = latency.saturating_mul(2).saturating_add(plan.disk.sync.median());
    round_trip >= plan.timing.election_timeout_min / ROUND_TRIPS_PER_TIMEOUT
        || random_range(plan).is_some_and(|range| range < round_trip)
        || plan.timeline.iter().any(|entry| entry.standing && is_filter_or_drift(&entry.action))
}

/// The longest latency and fsync of a control run.
pub(super) fn good_latency(view: &ClusterView<'_>) -> Nanos {
    let timeout = view.nodes().map(|node| shortest_timeout(view, node)).min().unwrap_or(0);
    timeout.min(random_range(view.plan).unwrap_or(Nanos::MAX)) / GOOD_LATENCIES_PER_TIMEOUT
}

/// The width of the range of election timeouts. `None` for a fixed timeout, which no latency makes good (§5.2).
fn random_range(plan: &Plan) -> Option<Nanos> {
    let range = plan.timing.election_timeout_max.saturating_sub(plan.timing.election_timeout_min);
    (range > 0).then_some(range)
}

/// The min election timeout, or the node's limit for CheckQuorum if that is shorter.
fn shortest_timeout(view: &ClusterView<'_>, node: NodeId) -> Nanos {
    let limit = view.replica(node).and_then(Observe::leads_unheard);
    view.plan.timing.election_timeout_min.min(limit.unwrap_or(Nanos::MAX))
}

impl Recovery {
    /// Says what is bad about the timing of the current stage. Only the links that have delivered a message in it count.
    pub(super) fn describe_bad_timing(&self, view: &ClusterView<'_>) -> Option<String> {
        if self.control.has_good_timing() || !may_need_control(view.plan) {
            return None;
        }
        let is_used = |&(from, to): &(NodeId, NodeId)| {
            view.delivery_times.last_delivery_time(from, to) > Some(self.stage_start.time)
        };
        let links = Vec::from_iter(
            view.nodes().flat_map(|from| view.nodes().map(move |to| (from, to))).filter(is_used),
        );
        let nodes = links.iter().fold(0, |nodes, (from, to)| nodes | from.bit() | to.bit());
        let round_trip = links.iter().map(|&(from, to)| view.median_round_trip(from, to)).max()?;
        let timeout_of = |node: NodeId| view.on_clock_of(node, shortest_timeout(view, node));
        let fastest = nodes_in_mask(nodes).min_by_key(|node| timeout_of(*node))?;
        // If the leader has lasted, no timeout has ended an election or a term. It may only have ended a request.
        let has_stable_leader = self.stable_leader_with_quorum(view).is_some();
        let drifting_nodes = view.faults.standing(NodeFault::DRIFT) & nodes;
        let has_own_clock = |node: &NodeId| {
            let timeout = view.plan.timing.election_timeout_min;
            nodes_in_mask(nodes)
                .any(|other| view.on_clock_of(other, timeout) != view.on_clock_of(*node, timeout))
        };
        let describe_round_trip = |comparison: &str, limit| {
            format!(
                "a round trip takes {}, {comparison} {}",
                format_duration(round_trip),
                format_duration(limit)
            )
        };
        let timeout = timeout_of(fastest);
        let cause = if round_trip >= timeout {
            describe_round_trip(&format!("and {fastest} can time out after"), timeout)
        } else if has_stable_leader {
            return None;
        } else if round_trip >= timeout / ROUND_TRIPS_PER_TIMEOUT {
            describe_round_trip(&format!("at least half of {fastest}'s shortest timeout of"), timeout)
        } else if let Some(range) = random_range(view.plan).filter(|range| *range < round_trip) {
            describe_round_trip("and election timeouts differ by at most", range)
        } else if let Some(node) = nodes_in_mask(drifting_nodes).find(has_own_clock) {
            format!("a standing `drift` changes the timeouts of {node}")
        } else if links.iter().any(|&(from, to)| view.environment.interceptor.repeats_vote_requests(from, to))
        {
            "a standing `duplicate` repeats vote requests, and so restarts the voters' timers".to_owned()
        } else {
            return None;
        };
        Some(format!("bad timing: {cause} (§5.6)"))
    }
}
