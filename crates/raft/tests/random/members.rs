//! Randomised tests with membership changes.

use whitewater_raft::{
    Features, IndexedMembers, Members, MembershipError, NodeSet, Rules, State, Stored, Time,
};

use crate::common::cluster::Cluster;
use crate::common::{Command, Server};
use crate::{Coverage, Rng, Simulation, simulate};

const SERVERS: usize = 6;

/// Runs one seed with one to four initial voters. The clock does not advance, so no node ignores
/// a candidate.
fn run(seed: u64, rules: Rules<Command>, single_changes: bool) -> Result<Coverage, String> {
    let mut features = Features::default();
    (features.check_quorum, features.members, features.single_changes) = (true, true, single_changes);
    features.election_timeout_max = Time::MAX;
    let mut rng = Rng(seed);
    features.pre_vote = rng.below(2) == 0;
    let (initial_voters, snapshot_every) = (1 + rng.below(4), [2, 5, u64::MAX][rng.below(3)]);
    let disks = vec![Stored::default(); SERVERS];
    let cluster =
        Cluster::with_features(disks, 1 + rng.below(3), snapshot_every, rules, (features, initial_voters));
    simulate(
        seed,
        Simulation::from_cluster(cluster, rng),
        Simulation::random_event_or_change,
        Simulation::check_liveness_and_change,
    )
}

impl Simulation {
    fn random_event_or_change(&mut self) {
        if self.rng.below(40) > 0 {
            return self.random_event();
        }
        let id = self.cluster.leader().unwrap_or_else(|| self.random_node());
        let (voters, learners) = self.random_members();
        self.step(id, |server| {
            let _ = server.change_members(voters, learners);
        });
    }

    /// Picks a random configuration: about half of the nodes are voters, and some others are learners.
    fn random_members(&mut self) -> (NodeSet, NodeSet) {
        let (voters, others): (Vec<_>, Vec<_>) =
            self.cluster.ids().into_iter().partition(|_| self.rng.below(2) == 0);
        (voters.into_iter().collect(), others.into_iter().filter(|_| self.rng.below(3) == 0).collect())
    }

    /// Checks liveness once faults stop, including that a membership change completes.
    fn check_liveness_and_change(&mut self) {
        self.check_liveness();
        let (voters, learners) = (self.cluster.ids()[1..4].iter().copied().collect(), NodeSet::default());
        let Some(leader) = self.cluster.leader() else { return };
        let change_result =
            self.cluster.step(leader, |server| server.change_members(voters, learners)).unwrap();
        self.check_liveness();
        let leader = self.cluster.leader().and_then(|leader| self.cluster.running(leader));
        let final_members = leader.and_then(|server| server.node.committed_members());
        if final_members != Some(&Members { voters, learners, ..Members::default() }) {
            self.checker
                .violations
                .push(format!("a change in calm water, {change_result:?}, ends with {final_members:?}"));
        }
    }
}

impl Server {
    fn change_members(&mut self, voters: NodeSet, learners: NodeSet) -> Result<u64, MembershipError> {
        self.step(|node, sink| node.change_members(voters, learners, sink))
    }
}

#[test]
fn paper_rules_are_safe_and_live_during_membership_changes() {
    for single_changes in [false, true] {
        let mut total = Coverage::default();
        for seed in 0..100 {
            let coverage = run(seed, Rules::PAPER, single_changes);
            total.add(
                &coverage.unwrap_or_else(|violation| panic!("single changes {single_changes}: {violation}")),
            );
        }
        assert!(total.config_changes > 300, "{total:?}");
        assert!(total.installs > 50, "{total:?}");
        assert!(total.crashed_leaders > 50, "{total:?}");
        assert!(total.truncations > 50, "{total:?}");
    }
}

/// Asserts that, for some seed, these rules cause a violation whose message contains the text.
fn assert_detected(rules: Rules<Command>, single_changes: bool, expected: &str) {
    let mut violations = (0..200).filter_map(|seed| run(seed, rules, single_changes).err());
    assert!(
        violations.any(|violation| violation.contains(expected)),
        "200 seeds and nobody says {expected:?}"
    );
}

#[test]
fn checker_detects_joint_quorum_of_new_voters_only() {
    let electorates = |members: &Members| [members.voters, NodeSet::default()];
    assert_detected(Rules { electorates, ..Rules::PAPER }, false, "durable on");
}

#[test]
fn checker_detects_leaving_joint_configuration_early() {
    assert_detected(Rules { leaves_joint: |_| true, ..Rules::PAPER }, false, "others applied");
}

#[test]
fn checker_detects_overlapping_membership_changes() {
    assert_detected(Rules { may_change: |_| true, ..Rules::PAPER }, true, "lead in term");
}

#[test]
fn checker_detects_configuration_used_only_once_committed() {
    let in_force = |state: &State<Command>, configs: &[IndexedMembers]| {
        configs.iter().rfind(|config| config.index <= state.commit_index).copied().unwrap_or_default()
    };
    assert_detected(Rules { in_force, ..Rules::PAPER }, true, "durable on");
}
