//! Randomised tests with membership changes.

use whitewater_raft::{
    Features, IndexedMembers, Members, MembershipError, NodeSet, Rules, State, Stored, Time,
};

use super::{EventCounts, Rng, Simulation, simulate};
use crate::common::cluster::TestCluster;
use crate::common::{Command, TestServer};

const NODE_COUNT: usize = 6;

/// Simulates one seed with one to four initial voters. The clock never advances, so no node ignores a
/// vote request on the grounds that it has recently heard from a leader.
fn run_membership_seed(
    seed: u64,
    rules: Rules<Command>,
    single_server_changes: bool,
) -> Result<EventCounts, String> {
    let mut features = Features::default();
    (features.check_quorum, features.members, features.single_changes) = (true, true, single_server_changes);
    features.election_timeout_max = Time::MAX;
    let mut rng = Rng(seed);
    features.pre_vote = rng.next_below(2) == 0;
    let (initial_voter_count, snapshot_interval) =
        (1 + rng.next_below(4), [2, 5, u64::MAX][rng.next_below(3)]);
    let disks = vec![Stored::default(); NODE_COUNT];
    let cluster = TestCluster::with_features(
        disks,
        1 + rng.next_below(3),
        snapshot_interval,
        rules,
        (features, initial_voter_count),
    );
    simulate(
        seed,
        Simulation::from_cluster(cluster, rng),
        Simulation::random_event_or_config_change,
        Simulation::check_liveness_with_config_change,
    )
}

impl Simulation {
    fn random_event_or_config_change(&mut self) {
        if self.rng.next_below(40) > 0 {
            return self.random_event();
        }
        let id = self.cluster.leader().unwrap_or_else(|| self.random_node());
        let (voters, learners) = self.random_members();
        self.step_node(id, |server| {
            let _ = server.change_members(voters, learners);
        });
    }

    /// Picks a random configuration: about half of the nodes are voters, and some others are learners.
    fn random_members(&mut self) -> (NodeSet, NodeSet) {
        let (voters, non_voters): (Vec<_>, Vec<_>) =
            self.cluster.node_ids().into_iter().partition(|_| self.rng.next_below(2) == 0);
        (
            voters.into_iter().collect(),
            non_voters.into_iter().filter(|_| self.rng.next_below(3) == 0).collect(),
        )
    }

    /// Checks liveness once faults stop, including that a membership change completes.
    fn check_liveness_with_config_change(&mut self) {
        self.check_liveness();
        let (voters, learners) =
            (self.cluster.node_ids()[1..4].iter().copied().collect(), NodeSet::default());
        let Some(leader) = self.cluster.leader() else { return };
        let change_result =
            self.cluster.step_node(leader, |server| server.change_members(voters, learners)).unwrap();
        self.check_liveness();
        let leader = self.cluster.leader().and_then(|leader| self.cluster.running_server(leader));
        let final_members = leader.and_then(|server| server.node.committed_members());
        if final_members != Some(&Members { voters, learners, ..Members::default() }) {
            self.checker
                .violations
                .push(format!("a change in calm water, {change_result:?}, ends with {final_members:?}"));
        }
    }
}

impl TestServer {
    fn change_members(&mut self, voters: NodeSet, learners: NodeSet) -> Result<u64, MembershipError> {
        self.step(|node, sink| node.change_members(voters, learners, sink))
    }
}

#[test]
fn raft_is_safe_and_live_during_membership_changes() {
    for single_server_changes in [false, true] {
        let mut total_counts = EventCounts::default();
        for seed in 0..100 {
            let event_counts = run_membership_seed(seed, Rules::PAPER, single_server_changes);
            total_counts.add(
                &event_counts.unwrap_or_else(|violation| {
                    panic!("single changes {single_server_changes}: {violation}")
                }),
            );
        }
        assert!(total_counts.config_changes > 300, "{total_counts:?}");
        assert!(total_counts.snapshot_installs > 50, "{total_counts:?}");
        assert!(total_counts.crashed_leaders > 50, "{total_counts:?}");
        assert!(total_counts.truncations > 50, "{total_counts:?}");
    }
}

/// Asserts that, for some seed, the faulty `rules` cause a violation whose message contains
/// `expected_text`.
fn assert_bug_detected(rules: Rules<Command>, single_server_changes: bool, expected_text: &str) {
    let mut violations =
        (0..200).filter_map(|seed| run_membership_seed(seed, rules, single_server_changes).err());
    assert!(
        violations.any(|violation| violation.contains(expected_text)),
        "200 seeds and nobody says {expected_text:?}"
    );
}

#[test]
fn checker_detects_joint_quorum_that_ignores_old_voters() {
    let new_voters_only = |members: &Members| [members.voters, NodeSet::default()];
    assert_bug_detected(Rules { electorates: new_voters_only, ..Rules::PAPER }, false, "durable on");
}

#[test]
fn checker_detects_leaving_joint_configuration_early() {
    assert_bug_detected(Rules { leaves_joint: |_| true, ..Rules::PAPER }, false, "others applied");
}

#[test]
fn checker_detects_overlapping_membership_changes() {
    assert_bug_detected(Rules { may_change: |_| true, ..Rules::PAPER }, true, "lead in term");
}

#[test]
fn checker_detects_configuration_used_only_once_committed() {
    let latest_committed_config = |state: &State<Command>, configs: &[IndexedMembers]| {
        configs.iter().rfind(|config| config.index <= state.commit_index).copied().unwrap_or_default()
    };
    assert_bug_detected(Rules { in_force: latest_committed_config, ..Rules::PAPER }, true, "durable on");
}
