//! Randomised tests of small clusters. Messages are lost, duplicated and reordered, nodes crash and
//! restart with their durable state, and disks are slow. Some clusters compact their logs. Safety
//! is checked after every step.
//!
//! The random number generator is defined here, so that a seed always gives the same run. The
//! checker that passes the paper's rules must also detect each planted bug, which shows that it
//! can fail. In every test, the harness also checks that nothing is sent before it is durable.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

#[path = "../common/mod.rs"]
mod common;

mod checker;
mod members;
mod planted_bugs;

use checker::{SafetyChecker, has_just_started};
use common::cluster::Cluster;
use common::disk::WriteRecord;
use common::members::parse_members;
use common::{Command, Effect, Server};
use whitewater_raft::{Index, NodeId, Rules, Stored, Timer};

/// The `SplitMix64` random number generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % bound as u64).unwrap()
    }
}

/// Event counts, used to assert that the runs exercised each kind of behaviour.
#[derive(Default, Debug)]
struct Coverage {
    elections: usize,
    commits: usize,
    replies: usize,
    lost_records: usize,
    truncations: usize,
    crashed_leaders: usize,
    snapshots: usize,
    lost_snapshots: usize,
    installs: usize,
    kept_tails: usize,
    restores: usize,
    config_changes: usize,
}

impl Coverage {
    fn add(&mut self, other: &Self) {
        self.elections += other.elections;
        self.commits += other.commits;
        self.replies += other.replies;
        self.lost_records += other.lost_records;
        self.truncations += other.truncations;
        self.crashed_leaders += other.crashed_leaders;
        self.snapshots += other.snapshots;
        self.lost_snapshots += other.lost_snapshots;
        self.installs += other.installs;
        self.kept_tails += other.kept_tails;
        self.restores += other.restores;
        self.config_changes += other.config_changes;
    }

    /// Counts the effects of a node's last step. `last_index` is where its log ended before the step.
    fn record_step(&mut self, server: &Server, last_index: Index) {
        for effect in &server.sink.effects {
            match effect {
                Effect::Write(WriteRecord { suffix: Some((from, _)), .. }) => {
                    self.truncations += usize::from(*from <= last_index);
                }
                Effect::Snapshot(_) => self.snapshots += 1,
                Effect::Restore(_) if has_just_started(server) => self.restores += 1,
                Effect::Restore(snapshot) => {
                    self.installs += 1;
                    self.kept_tails += usize::from(server.node.log().last_index() > snapshot.last_index);
                }
                Effect::Write(_)
                | Effect::Sync
                | Effect::SyncAsync(_)
                | Effect::Send(_)
                | Effect::SetTimer(..)
                | Effect::CancelTimer(_)
                | Effect::Apply(..)
                | Effect::Reply(..)
                | Effect::Read(..)
                | Effect::Transferred(..) => {}
            }
        }
    }
}

struct Simulation {
    cluster: Cluster,
    checker: SafetyChecker,
    rng: Rng,
    coverage: Coverage,
    requests: usize,
    last_indexes: Vec<Index>,
}

impl Simulation {
    fn new(seed: u64, rules: Rules<Command>, snapshot_every: u64) -> Self {
        let mut rng = Rng(seed);
        let disks = vec![Stored::default(); 3 + rng.below(3)];
        let cluster = Cluster::with_snapshots(disks, 1 + rng.below(3), snapshot_every, rules);
        Self::from_cluster(cluster, rng)
    }

    fn with_chunks(self, chunks: u32) -> Self {
        Self { cluster: self.cluster.with_chunks(chunks), ..self }
    }

    fn from_cluster(cluster: Cluster, rng: Rng) -> Self {
        let last_indexes = vec![0; cluster.slots.len()];
        Self {
            cluster,
            checker: SafetyChecker::default(),
            rng,
            coverage: Coverage::default(),
            requests: 0,
            last_indexes,
        }
    }

    fn random_node(&mut self) -> NodeId {
        let servers = self.cluster.ids();
        servers[self.rng.below(servers.len())]
    }

    fn step(&mut self, id: NodeId, event: impl FnOnce(&mut Server)) {
        if self.cluster.step(id, event).is_some() {
            self.observe(id);
        }
    }

    fn observe(&mut self, id: NodeId) {
        self.checker.check_step(&self.cluster, id);
        let Some(server) = self.cluster.running(id) else { return };
        let last_index = &mut self.last_indexes[usize::from(id.0)];
        self.coverage.record_step(server, *last_index);
        *last_index = server.node.log().last_index();
    }

    /// Runs one random event.
    fn random_event(&mut self) {
        let id = self.random_node();
        match self.rng.below(100) {
            0..55 => self.random_delivery(),
            55..60 => self.step(id, Server::timeout_unless_leader),
            60..68 => self.step(id, Server::heartbeat),
            68..73 => self.request(id),
            73..82 => self.request(self.cluster.leader().unwrap_or(id)),
            82..97 => {
                self.cluster.finish_sync(id);
                self.observe(id);
            }
            97 => self.crash(id),
            _ => self.restart(id),
        }
    }

    /// Delivers, duplicates or drops one of the oldest messages in flight.
    fn random_delivery(&mut self) {
        if self.cluster.in_flight.is_empty() {
            return;
        }
        let position = self.rng.below(self.cluster.in_flight.len().min(6));
        match self.rng.below(20) {
            0 => drop(self.cluster.in_flight.remove(position)),
            1 => {
                let envelope = self.cluster.in_flight[position].clone();
                self.cluster.in_flight.push(envelope);
            }
            _ => {
                let id = self.cluster.deliver(position);
                self.observe(id);
            }
        }
    }

    fn request(&mut self, id: NodeId) {
        self.requests += 1;
        let command = format!("c{}", self.requests);
        self.step(id, |server| {
            let _ = server.request(&command);
        });
    }

    fn crash(&mut self, id: NodeId) {
        let is_leader = self.cluster.leader() == Some(id);
        let surviving_records = self.rng.below(4);
        let unsynced = self.cluster.running(id).map(|server| &server.sink.disk.unsynced);
        let lost = unsynced.into_iter().flatten().skip(surviving_records);
        self.coverage.lost_snapshots += lost.filter(|record| record.snapshot.is_some()).count();
        self.coverage.lost_records += self.cluster.crash(id, surviving_records);
        self.coverage.crashed_leaders += usize::from(is_leader);
    }

    fn restart(&mut self, id: NodeId) {
        if self.cluster.running(id).is_none() {
            self.cluster.restart(id);
            self.observe(id);
        }
    }

    /// Runs without faults: restarts all nodes, delivers every message, and forces election timeouts
    /// until there is a leader.
    fn run_without_faults(&mut self) {
        for id in self.cluster.ids() {
            self.restart(id);
        }
        let checker = &mut self.checker;
        for _ in 0..50 {
            self.cluster.run_until_idle(|cluster, id| checker.check_step(cluster, id));
            match self.cluster.leader() {
                Some(leader) => self.cluster.step(leader, Server::heartbeat),
                None => {
                    let servers = self.cluster.ids();
                    self.cluster.step(servers[self.rng.below(servers.len())], Server::timeout)
                }
            };
        }
        self.cluster.run_until_idle(|cluster, id| checker.check_step(cluster, id));
    }

    /// Checks liveness once faults stop: a new request is answered, and all members reach the same
    /// commit index.
    fn check_liveness(&mut self) {
        self.run_without_faults();
        let Some(leader) = self.cluster.leader() else {
            return self.checker.violations.push("nobody leads in calm water".to_owned());
        };
        let replies = self.checker.replies;
        self.request(leader);
        self.run_without_faults();
        if self.checker.replies == replies {
            self.checker.violations.push("a request in calm water is not answered".to_owned());
        }
        let members = self.cluster.running(leader).unwrap().node.state().members.all_nodes();
        let commits = self.cluster.commit_indexes();
        let commits: Vec<_> = members.iter().map(|member| commits[usize::from(member.0)]).collect();
        if commits.iter().any(|commit| *commit != commits[0]) {
            self.checker.violations.push(format!("commit indexes in calm water: {commits:?}"));
        }
    }
}

/// Runs one seed. Returns its event counts, or the first violation.
fn run(seed: u64, rules: Rules<Command>, snapshot_every: u64) -> Result<Coverage, String> {
    simulate(
        seed,
        Simulation::new(seed, rules, snapshot_every),
        Simulation::random_event,
        Simulation::check_liveness,
    )
}

fn simulate(
    seed: u64,
    mut sim: Simulation,
    next_event: fn(&mut Simulation),
    check_liveness: fn(&mut Simulation),
) -> Result<Coverage, String> {
    for step in 0..2000 {
        next_event(&mut sim);
        if let Some(violation) = sim.checker.violations.first() {
            return Err(format!("seed {seed}, step {step}: {violation}"));
        }
    }
    check_liveness(&mut sim);
    if let Some(violation) = sim.checker.violations.first() {
        return Err(format!("seed {seed}, after the rapids: {violation}"));
    }
    let Simulation { checker, coverage, .. } = sim;
    let (elections, commits) = (checker.leaders.len(), checker.applied.len());
    let commands = checker.applied.iter().filter_map(|(entry, _)| entry.command.as_ref());
    let config_changes = commands.filter(|command| parse_members(command).is_some()).count();
    Ok(Coverage { elections, commits, replies: checker.replies, config_changes, ..coverage })
}

impl Server {
    fn timeout_unless_leader(&mut self) {
        if self.sink.timers == [Timer::Election] {
            self.timeout();
        }
    }
}

/// Runs the paper's rules on each seed, panics on any violation, and returns the total counts.
fn run_seeds(seeds: u64, snapshot_every: u64) -> Coverage {
    let mut total = Coverage::default();
    for seed in 0..seeds {
        let coverage = run(seed, Rules::PAPER, snapshot_every);
        total.add(
            &coverage.unwrap_or_else(|violation| panic!("a snapshot every {snapshot_every}: {violation}")),
        );
    }
    total
}

#[test]
fn paper_rules_are_safe_under_faults_and_live_afterwards() {
    let total = run_seeds(300, u64::MAX);
    assert_coverage(&total);
    assert_eq!((total.snapshots, total.installs, total.restores), (0, 0, 0));
}

#[test]
fn paper_rules_are_safe_and_live_with_log_compaction() {
    let mut total = Coverage::default();
    for snapshot_every in [1, 2, 3, 5] {
        total.add(&run_seeds(200, snapshot_every));
    }
    assert_coverage(&total);
    assert!(total.snapshots > 5000, "{total:?}");
    assert!(total.lost_snapshots > 200, "{total:?}");
    assert!(total.installs > 1000, "{total:?}");
    assert!(total.kept_tails > 5, "{total:?}");
    assert!(total.restores > 3000, "{total:?}");
}

#[test]
fn chunked_snapshots_are_installed_atomically() {
    let mut installs = 0;
    for seed in 0..400 {
        let sim = Simulation::new(seed, Rules::PAPER, 2 + seed % 3).with_chunks(2 + (seed % 4) as u32);
        let coverage = simulate(seed, sim, Simulation::random_event, Simulation::check_liveness);
        installs += coverage.unwrap_or_else(|violation| panic!("{violation}")).installs;
    }
    assert!(installs > 300, "{installs}");
}

/// Asserts that each kind of event was common. The thresholds are far below the actual counts.
fn assert_coverage(total: &Coverage) {
    assert!(total.elections > 3000, "{total:?}");
    assert!(total.commits > 5000, "{total:?}");
    assert!(total.replies > 1500, "{total:?}");
    assert!(total.lost_records > 100, "{total:?}");
    assert!(total.crashed_leaders > 300, "{total:?}");
    assert!(total.truncations > 500, "{total:?}");
}

#[test]
fn same_seed_gives_same_result() {
    for seed in [1, 2, 3] {
        for snapshot_every in [2, u64::MAX] {
            let outcome = || format!("{:?}", run(seed, Rules::PAPER, snapshot_every));
            assert_eq!(outcome(), outcome());
        }
    }
}
