//! Checks that a wiped voter halts once it can reach a working leader, in a system that detects an empty disk.

use crate::environment::Environment;
use crate::view::ClusterView;
use whitewater_check::statement::Statement;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::predicate::StateDependencies;
use whitewater_scenario::text::nodes_in_mask;

/// A wiped voter must halt within this many maximum election timeouts and mean round trips of
/// being able to reach a working leader.
const HALT_LIMIT_ELECTION_TIMEOUTS: Nanos = 5;
const HALT_LIMIT_ROUND_TRIPS: Nanos = 10;

/// The value of `in_contact_since` once the node's failure to halt has been reported.
const REPORTED: Nanos = Nanos::MAX;

/// The wiped voters that can reach a working leader now.
pub(crate) struct WipedVoters {
    leader: Option<NodeId>,
    contacted_nodes: u64,
}

impl WipedVoters {
    pub(crate) fn of(view: &ClusterView<'_>) -> Self {
        let running_voters = view.environment.lost_state.wiped_voters & view.live_nodes();
        let leader = view.leader().filter(|leader| running_voters != 0 && view.is_working_leader(*leader));
        let contacted_nodes = leader.map_or(0, |leader| {
            // A leader whose demotion of the node is not committed yet can neither stop nor admit it.
            let members = view.membership_of_node(leader);
            running_voters
                & view.nodes_connected_to_leader(leader)
                & (members.voters | members.outgoing)
                & view.nodes_where(|node| view.describe_process_fault(node).is_none())
        });
        Self { leader, contacted_nodes }
    }

    /// Reports each one that has outlasted its time limit. Returns true if some must still halt.
    pub(crate) fn check(&self, environment: &mut Environment) -> bool {
        let (now, mut is_waiting) = (environment.now, false);
        for node in nodes_in_mask(environment.lost_state.wiped_voters) {
            let must_halt = self.contacted_nodes & node.bit() != 0;
            let since = &mut environment.lost_state_record(node).in_contact_since;
            let Some(leader) = self.leader.filter(|_| must_halt && *since != Some(REPORTED)) else {
                since.take_if(|since| *since != REPORTED);
                continue;
            };
            let waited = now - *since.get_or_insert(now);
            if waited <= halt_time_limit(environment) {
                is_waiting = true;
                continue;
            }
            environment.lost_state_record(node).in_contact_since = Some(REPORTED);
            let at = environment.current_step_of(node);
            environment.report_wiped_voter(at, Statement::KeptRunningAfterWipe { leader, waited });
            // The stage no longer waits for this node, so check again whether it has ended.
            environment.changed_condition_inputs = StateDependencies::ALL;
        }
        is_waiting
    }
}

fn halt_time_limit(environment: &Environment) -> Nanos {
    let timeouts = environment.timing.election_timeout_max.saturating_mul(HALT_LIMIT_ELECTION_TIMEOUTS);
    timeouts.saturating_add(environment.mean_round_trip().saturating_mul(HALT_LIMIT_ROUND_TRIPS))
}
