//! Tells whether a stage had bad timing, under which Raft promises no progress (§5.6), and which one thing made it bad.
//!
//! The timing is bad only if it is so for every quorum, by the delays that the run has had. Nothing here predicts that a
//! cluster will stall. It only decides whether a control run may excuse a stall.

use crate::active_faults::NodeFault;
use crate::net::delays::Leg;
use crate::recovery::Recovery;
use crate::recovery::controls::Relief;
use crate::view::ClusterView;
use crate::view::delivery_times::MessageClass;
use crate::view::health::format_node_set;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Action, LinkPlan, Plan};
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// An election and a commit each need a round trip, and both must fit into one timeout.
const ROUND_TRIPS_PER_TIMEOUT: Nanos = 2;

/// With good timing, this many messages or fsyncs in a row fit into the shortest timeout, and into the range of timeouts.
const GOOD_LATENCIES_PER_TIMEOUT: Nanos = 20;

/// Returns false for most plans, which need no control run whatever happens.
pub(crate) fn may_need_control(plan: &Plan) -> bool {
    // The max is far cheaper than the mean.
    may_be_bad(plan, plan.disk.sync.max()) && may_be_bad(plan, plan.disk.sync.estimated_mean())
}

/// The same within a run.
pub(super) fn may_have_bad_timing(view: &ClusterView<'_>) -> bool {
    may_be_bad(view.plan, view.environment.mean_sync_latency())
}

fn may_be_bad(plan: &Plan, fsync: Nanos) -> bool {
    let is_filter_or_drift =
        |action: &Action| matches!(action, Action::Drift(..) | Action::Intercept(..) | Action::Straggle(_));
    // On an ordered link, most messages may wait behind a slow one.
    let highest_median =
        |link: &LinkPlan| if link.is_ordered() { link.latency.max() } else { link.latency.median() };
    let links = plan.network.links.iter().map(|(_, _, link)| link).chain([&plan.network.all]);
    let latency = links.map(highest_median).max().unwrap_or(0);
    // Asymmetry can double a latency.
    let factor = if plan.network.asymmetry.to_per_billion() > 0 { 4 } else { 2 };
    let round_trip = latency.saturating_mul(factor).saturating_add(fsync);
    round_trip >= plan.timing.election_timeout_min / ROUND_TRIPS_PER_TIMEOUT
        || random_range(plan).is_some_and(|range| range < round_trip)
        || plan.timeline.iter().any(|entry| entry.standing && is_filter_or_drift(&entry.action))
}

/// The longest latency or fsync of a control run that shortens them.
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

/// A round trip that is too long for a timer.
#[derive(Clone, Copy, Debug)]
struct SlowExchange {
    leader: NodeId,
    peer: NodeId,
    round_trip: Nanos,
    limit: Limit,
}

#[derive(Clone, Copy, Debug)]
enum Limit {
    /// The timeout of this node.
    Timeout(NodeId, Nanos),
    HalfOfTimeout(NodeId, Nanos),
    /// That timeout, less the leader's heartbeat interval.
    TimeoutAfterHeartbeat(NodeId, Nanos),
    /// The range of election timeouts.
    Range(Nanos),
}

impl SlowExchange {
    fn describe(self) -> String {
        let (comparison, limit) = match self.limit {
            Limit::Timeout(node, timeout) => (format!("and {node} can time out after"), timeout),
            Limit::HalfOfTimeout(node, timeout) => {
                (format!("at least half of {node}'s shortest timeout of"), timeout)
            }
            Limit::TimeoutAfterHeartbeat(node, timeout) => {
                (format!("which with a heartbeat interval reaches {node}'s shortest timeout of"), timeout)
            }
            Limit::Range(range) => ("and election timeouts differ by at most".to_owned(), range),
        };
        let [round_trip, limit] = [self.round_trip, limit].map(format_duration);
        format!("a round trip takes {round_trip} from {} to {}, {comparison} {limit}", self.leader, self.peer)
    }
}

/// The timing of a stage that has timed out.
#[derive(Clone, Copy)]
struct Timing<'a> {
    recovery: &'a Recovery,
    view: &'a ClusterView<'a>,
    /// The nodes whose elections can still depose a leader. Their timers matter even to a quorum without them.
    rivals: u64,
    /// What is taken to be absent, to tell whether it is the cause. The delays of the links are always the measured ones.
    without: Option<Relief>,
}

impl Timing<'_> {
    fn on_clock_of(&self, node: NodeId, duration: Nanos) -> Nanos {
        if self.without == Some(Relief::Drifts) { duration } else { self.view.on_clock_of(node, duration) }
    }

    /// The median delays of a request and of its reply, and a mean fsync: a slow one holds up all that follow it. Without
    /// messages of one sort, a link counts with the others.
    fn round_trip(&self, leader: NodeId, peer: NodeId) -> Nanos {
        const REQUESTS: &[Leg] = &[Leg::VoteRequest, Leg::Append, Leg::OtherRequest];
        const REPLIES: &[Leg] = &[Leg::VoteReply, Leg::AppendReply, Leg::OtherReply];
        let environment = self.view.environment;
        let delay = |from, to, legs, other_legs| {
            let delays = &environment.network.delays;
            delays.median(from, to, legs).or_else(|| delays.median(from, to, other_legs)).unwrap_or(0)
        };
        let fsync = if self.without == Some(Relief::Fsyncs) { 0 } else { environment.mean_sync_latency() };
        delay(leader, peer, REQUESTS, REPLIES)
            .saturating_add(delay(peer, leader, REPLIES, REQUESTS))
            .saturating_add(fsync)
    }

    /// By how much the rivals of `leader` are ahead of `node`: with a faster clock, or with a copy of a vote request that
    /// restarts its timer. A voter that is behind may refuse `leader` for the sake of a rival that it has just heard.
    fn head_start_over(&self, node: NodeId, leader: NodeId) -> Nanos {
        let timeout = self.view.plan.timing.election_timeout_max;
        // No control run can remove the scenario's own `clock`, so shorter latencies would get the credit for that.
        let drifting_nodes = self.view.faults.standing(NodeFault::DRIFT);
        let max_timeout = |node: NodeId| {
            if drifting_nodes & node.bit() == 0 { timeout } else { self.on_clock_of(node, timeout) }
        };
        let head_start = |rival| {
            let delay = |leg| self.view.environment.network.delays.median(rival, node, &[leg]).unwrap_or(0);
            let lateness_of_copy = if self.without == Some(Relief::Duplicates) {
                0
            } else {
                delay(Leg::RepeatedVoteRequest).saturating_sub(delay(Leg::VoteRequest))
            };
            max_timeout(node).saturating_add(lateness_of_copy).saturating_sub(max_timeout(rival))
        };
        nodes_in_mask(self.rivals & !node.bit() & !leader.bit()).map(head_start).max().unwrap_or(0)
    }

    /// Compares a round trip with the timers. If the leader has lasted, a timeout can only have ended a request.
    fn slow_exchange(&self, leader: NodeId, peer: NodeId, has_lasted: bool) -> Option<SlowExchange> {
        let view = self.view;
        let timers = leader.bit() | peer.bit() | if has_lasted { 0 } else { self.rivals };
        let timeouts =
            nodes_in_mask(timers).map(|node| (node, self.on_clock_of(node, shortest_timeout(view, node))));
        let (fastest, timeout) =
            timeouts.min_by_key(|(_, timeout)| *timeout).expect("the leader has a timer");
        let round_trip = self.round_trip(leader, peer);
        let limit = if round_trip >= timeout {
            Limit::Timeout(fastest, timeout)
        } else if has_lasted {
            return None;
        } else if round_trip >= timeout / ROUND_TRIPS_PER_TIMEOUT {
            Limit::HalfOfTimeout(fastest, timeout)
        } else if round_trip.saturating_add(self.on_clock_of(leader, view.plan.timing.heartbeat)) >= timeout {
            Limit::TimeoutAfterHeartbeat(fastest, timeout)
        } else {
            // A head start narrows the range in which the leader can be first from both ends (§5.2).
            let head_start = self.head_start_over(leader, leader).max(self.head_start_over(peer, leader));
            let needed_range = round_trip.saturating_add(head_start.saturating_mul(2));
            let range = random_range(view.plan).map(|range| self.on_clock_of(leader, range));
            Limit::Range(range.filter(|range| *range < needed_range)?)
        };
        Some(SlowExchange { leader, peer, round_trip, limit })
    }

    /// The slow exchanges of `leader` with `peers`, and the peers that have none.
    fn split_peers(&self, leader: NodeId, peers: u64, has_lasted: bool) -> (Vec<SlowExchange>, u64) {
        let others = nodes_in_mask(peers & !leader.bit());
        let slow = Vec::from_iter(others.filter_map(|peer| self.slow_exchange(leader, peer, has_lasted)));
        let timely_peers = slow.iter().fold(peers, |peers, exchange| peers & !exchange.peer.bit());
        (slow, timely_peers)
    }

    /// The exchanges that make the timing bad. There are none if it is good.
    fn slow_exchanges(&self) -> Vec<SlowExchange> {
        let Self { recovery, view, .. } = *self;
        let has_elections =
            view.environment.counters.last_election_at > recovery.diagnosis_window_start(view);
        let stable_leader = recovery.stable_leader_with_quorum(view);
        let slow = match stable_leader.or(view.leader().filter(|_| !has_elections)) {
            Some(leader) => self.hold_up_leader(leader),
            None if has_elections => self.depose_leaders(),
            None => Vec::new(),
        };
        if slow.is_empty() && stable_leader.is_none() { self.hinder_every_quorum() } else { slow }
    }

    /// A lasting leader is held up if it has no timely quorum, or if every node that the stage waits for is slow.
    fn hold_up_leader(&self, leader: NodeId) -> Vec<SlowExchange> {
        let Self { recovery, view, .. } = *self;
        let (mut slow, timely_peers) = self.split_peers(leader, view.healthy_nodes(), true);
        if view.can_commit_with(leader, view.healthy_nodes()) && !view.can_commit_with(leader, timely_peers) {
            return slow;
        }
        let awaited_nodes = match &recovery.probes.failure {
            Some(failure) => failure.finding.at.node.bit(),
            None if recovery.has_met_commit_requirement(view) => recovery.lagging_nodes(view, leader),
            None => 0,
        };
        slow.retain(|exchange| awaited_nodes & timely_peers == 0 && awaited_nodes & exchange.peer.bit() != 0);
        slow
    }

    /// A rival that hears of each leader too late deposes it, whichever quorum has elected it.
    fn depose_leaders(&self) -> Vec<SlowExchange> {
        Vec::from_iter(
            nodes_in_mask(self.rivals).flat_map(|rival| self.split_peers(rival, self.rivals, false).0),
        )
    }

    fn hinder_every_quorum(&self) -> Vec<SlowExchange> {
        let view = self.view;
        let mut all_slow = Vec::new();
        for candidate in nodes_in_mask(view.healthy_nodes()) {
            let Some(configs) = view.quorum_configs_for(candidate) else { continue };
            let is_quorum = |nodes| {
                configs
                    .iter()
                    .all(|members| view.membership.quorum_sizes.can_elect_and_commit(*members, nodes))
            };
            let voters = view.healthy_nodes()
                & view.eligible_voters_for(candidate)
                & view.nodes_where(|node| view.are_connected_despite_delays(candidate, node));
            let (slow, timely_voters) = self.split_peers(candidate, voters, false);
            if is_quorum(timely_voters) {
                return Vec::new();
            }
            // Otherwise no timing would let this node win.
            if is_quorum(voters) {
                all_slow.extend(slow);
            }
        }
        all_slow
    }
}

impl Recovery {
    /// Says what is bad about the timing of the current stage, and what a control run removes to test that.
    pub(super) fn find_bad_timing(&self, view: &ClusterView<'_>) -> Option<(String, Relief)> {
        if !may_have_bad_timing(view) {
            return None;
        }
        let since = self.diagnosis_window_start(view);
        let is_rival = |node: NodeId| {
            let has_sent = |classes| {
                view.delivery_times.any_delivered_after(since, node.bit(), view.healthy_nodes(), classes)
            };
            // If its vote requests are lost, a candidate spreads its term by refusing the others.
            has_sent(&[MessageClass::VoteRequest])
                || view.environment.observations[node.slot()].role == Role::Candidate
                    && has_sent(&[MessageClass::AppendRejected, MessageClass::VoteRefusal])
        };
        let timing = Timing { recovery: self, view, rivals: view.nodes_where(is_rival), without: None };
        let exchange = timing.slow_exchanges().into_iter().min_by_key(|exchange| exchange.round_trip)?;
        let is_possible = |relief: &Relief| self.control.can_provide(view, *relief);
        let is_cause =
            |relief: &Relief| Timing { without: Some(*relief), ..timing }.slow_exchanges().is_empty();
        let cause = [Relief::Drifts, Relief::Duplicates, Relief::Fsyncs]
            .into_iter()
            .filter(is_possible)
            .find(is_cause);
        let relief = cause.or_else(|| Relief::OF_TIMING.into_iter().find(is_possible))?;
        let reason = match relief {
            Relief::Drifts => {
                let nodes = format_node_set(view.faults.standing(NodeFault::DRIFT));
                format!("a standing `drift` changes the timeouts of {nodes}")
            }
            Relief::Duplicates => {
                "a standing `duplicate` repeats vote requests, and so restarts the voters' timers".to_owned()
            }
            Relief::Delays | Relief::Latencies | Relief::Fsyncs | Relief::Filters => exchange.describe(),
        };
        Some((format!("bad timing: {reason} (§5.6)"), relief))
    }
}
