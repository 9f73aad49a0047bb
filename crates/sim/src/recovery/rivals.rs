//! The excuses for a rival: a node that cannot win, but whose next term ends each election or each new leader's term,
//! because round trips are slow (§5.6).

use crate::active_faults::NodeFault;
use crate::recovery::Recovery;
use crate::view::ClusterView;
use crate::view::delivery_times::MessageClass;
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_in_mask;

pub(super) fn explain_stall_by_rival(recovery: &Recovery, view: &ClusterView<'_>) -> Option<String> {
    let round_trip = view.round_trip();
    if recovery.stable_leader_with_quorum(view).is_some() {
        return None;
    }
    let timing = &view.plan.timing;
    let healthy_nodes = view.healthy_nodes();
    let electable_nodes = view.electable_nodes();
    let since = recovery.diagnosis_window_start(view);
    let requests_votes = |from: u64, to: u64| {
        view.delivery_times.any_delivered_after(since, from, to, &[MessageClass::VoteRequest])
    };
    // With equal clocks, the candidate sooner or later times out twice in a row, and so gets ahead.
    let outruns = |rival: NodeId, candidate: NodeId| {
        let limit = view.longest_electable_round_trip();
        view.faults.standing(NodeFault::DRIFT) & (rival.bit() | candidate.bit()) != 0
            && view.on_clock_of(rival, limit) < view.on_clock_of(candidate, limit)
            && view.on_clock_of(rival, limit) <= view.vote_request_exchange(rival, candidate)
            && requests_votes(rival.bit(), candidate.bit())
            && requests_votes(candidate.bit(), rival.bit())
    };
    let outruns_all = |rival: &NodeId| {
        electable_nodes != 0 && nodes_in_mask(electable_nodes).all(|candidate| outruns(*rival, candidate))
    };
    if let Some(rival) = nodes_in_mask(healthy_nodes & !electable_nodes).find(outruns_all) {
        return Some(format!(
            "{rival} cannot win, but a standing `drift` keeps its term ahead of the others' slow vote requests (§5.6)"
        ));
    }
    let deposes_leaders = |rival: &NodeId| {
        let quorum = view.largest_connected_quorum(healthy_nodes & !rival.bit());
        // A rival that learns each new term ends it within one timeout, and a leader may need two round trips to repair a
        // log before it commits. One that hears nothing falls behind in terms, unless it ends them before their first heartbeat.
        let learns_terms = requests_votes(quorum, rival.bit());
        let needed_time = if learns_terms && view.environment.counters.last_election_at > since {
            round_trip.saturating_mul(3)
        } else {
            round_trip.saturating_add(round_trip / 2)
        };
        nodes_in_mask(quorum).all(|node| view.is_deaf_to(*rival, node))
            && needed_time >= view.on_clock_of(*rival, timing.election_timeout_max)
            && requests_votes(rival.bit(), quorum)
            && requests_votes(quorum, quorum)
    };
    let rival = nodes_in_mask(healthy_nodes).find(deposes_leaders)?;
    Some(format!(
        "a standing fault keeps {rival} from hearing a leader in time, and round trips are too slow to commit between its elections (§5.6)"
    ))
}
