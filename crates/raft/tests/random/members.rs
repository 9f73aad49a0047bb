//! The same water for clusters whose members change.

use whitewater_raft::{Features, Members, NodeSet, Placed, Rules, State, Stored, Time, Unchanged};

use crate::common::cluster::Cluster;
use crate::common::{Command, Server};
use crate::{Dice, Rapids, Seen, ride};

const SERVERS: usize = 6;

/// The first one to four servers found the cluster. Time stands still, so nobody ignores a candidate.
fn run(seed: u64, rules: Rules<Command>, single_changes: bool) -> Result<Seen, String> {
    let mut features = Features::default();
    (features.check_quorum, features.members, features.single_changes) = (true, true, single_changes);
    features.election_timeout_max = Time::MAX;
    let mut dice = Dice(seed);
    features.pre_vote = dice.roll(2) == 0;
    let (founders, snapshot_every) = (1 + dice.roll(4), [2, 5, u64::MAX][dice.roll(3)]);
    let disks = vec![Stored::default(); SERVERS];
    let cluster = Cluster::changing(disks, 1 + dice.roll(3), snapshot_every, rules, (features, founders));
    ride(seed, Rapids::with(cluster, dice), Rapids::happen_or_change, Rapids::progress_and_change)
}

impl Rapids {
    fn happen_or_change(&mut self) {
        if self.dice.roll(40) > 0 {
            return self.happen();
        }
        let id = self.cluster.leader().unwrap_or_else(|| self.server());
        let (voters, learners) = self.members();
        self.step(id, |server| {
            let _ = server.change(voters, learners);
        });
    }

    /// Half of the servers vote, and some of the others learn.
    fn members(&mut self) -> (NodeSet, NodeSet) {
        let (voters, others): (Vec<_>, Vec<_>) =
            self.cluster.ids().into_iter().partition(|_| self.dice.roll(2) == 0);
        (voters.into_iter().collect(), others.into_iter().filter(|_| self.dice.roll(3) == 0).collect())
    }

    /// In calm water, a change is done as well.
    fn progress_and_change(&mut self) {
        self.progress();
        let (voters, learners) = (self.cluster.ids()[1..4].iter().copied().collect(), NodeSet::default());
        let Some(leader) = self.cluster.leader() else { return };
        let begun = self.cluster.step(leader, |server| server.change(voters, learners)).unwrap();
        self.progress();
        let leader = self.cluster.leader().and_then(|leader| self.cluster.up(leader));
        let settled = leader.and_then(|server| server.node.settled_members());
        if settled != Some(&Members { voters, learners, ..Members::default() }) {
            self.judge.wrong.push(format!("a change in calm water, {begun:?}, ends with {settled:?}"));
        }
    }
}

impl Server {
    fn change(&mut self, voters: NodeSet, learners: NodeSet) -> Result<u64, Unchanged> {
        self.step(|node, out| node.change_members(voters, learners, out))
    }
}

#[test]
fn the_rules_hold_while_the_members_change() {
    for single_changes in [false, true] {
        let mut total = Seen::default();
        for seed in 0..100 {
            let seen = run(seed, Rules::PAPER, single_changes);
            total.add(&seen.unwrap_or_else(|wrong| panic!("single changes {single_changes}: {wrong}")));
        }
        assert!(total.changes > 300, "{total:?}");
        assert!(total.installs > 50, "{total:?}");
        assert!(total.crashed_leaders > 50, "{total:?}");
        assert!(total.truncations > 50, "{total:?}");
    }
}

/// Some seed makes the judge object to this table in these words.
fn is_caught(rules: Rules<Command>, single_changes: bool, complaint: &str) {
    let mut objections = (0..200).filter_map(|seed| run(seed, rules, single_changes).err());
    assert!(objections.any(|wrong| wrong.contains(complaint)), "200 seeds and nobody says {complaint:?}");
}

#[test]
fn a_joint_configuration_in_which_only_the_new_voters_decide_is_caught() {
    let electorates = |members: &Members| [members.voters, NodeSet::default()];
    is_caught(Rules { electorates, ..Rules::PAPER }, false, "durable on");
}

#[test]
fn a_joint_configuration_that_is_left_too_early_is_caught() {
    is_caught(Rules { leaves_joint: |_| true, ..Rules::PAPER }, false, "others applied");
}

#[test]
fn a_change_before_the_one_before_is_committed_is_caught() {
    is_caught(Rules { may_change: |_| true, ..Rules::PAPER }, true, "lead in term");
}

#[test]
fn a_configuration_that_is_used_when_it_is_committed_is_caught() {
    let in_force = |state: &State<Command>, known: &[Placed]| {
        known.iter().rfind(|placed| placed.index <= state.commit_index).copied().unwrap_or_default()
    };
    is_caught(Rules { in_force, ..Rules::PAPER }, true, "durable on");
}
