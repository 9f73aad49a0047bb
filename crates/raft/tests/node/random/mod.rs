//! Randomised tests of small clusters. Messages are lost, duplicated and reordered, nodes crash and
//! restart with their durable state, and disks are slow. Some clusters compact their logs. Safety
//! is checked after every step.
//!
//! The random number generator is defined here, so that a seed always gives the same run. The
//! safety checker must accept correct Raft and detect each injected bug, which shows that the
//! checker can fail. The harness also checks that no message depends on state that is not durable.

mod checker;
mod members;
mod planted_bugs;

use crate::common::cluster::TestCluster;
use crate::common::disk::WriteRecord;
use crate::common::members::parse_members;
use crate::common::{Command, Effect, TestServer};
use checker::{SafetyChecker, has_just_started};
use whitewater_raft::{Index, NodeId, Rules, Stored, Timer};

/// The `SplitMix64` random number generator.
struct Rng(u64);

impl Rng {
    fn next_below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed_bits = self.0;
        mixed_bits = (mixed_bits ^ (mixed_bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed_bits = (mixed_bits ^ (mixed_bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed_bits ^ (mixed_bits >> 31)) % bound as u64).unwrap()
    }
}

/// How often elections, crashes, snapshots and other events occurred. The tests use these counts to
/// assert that the runs exercised each kind of behaviour.
#[derive(Default, Debug)]
struct EventCounts {
    elections: usize,
    commits: usize,
    client_replies: usize,
    lost_writes: usize,
    truncations: usize,
    crashed_leaders: usize,
    snapshots: usize,
    lost_snapshots: usize,
    snapshot_installs: usize,
    installs_keeping_log_tail: usize,
    snapshot_restores: usize,
    config_changes: usize,
}

impl EventCounts {
    fn add(&mut self, other: &Self) {
        self.elections += other.elections;
        self.commits += other.commits;
        self.client_replies += other.client_replies;
        self.lost_writes += other.lost_writes;
        self.truncations += other.truncations;
        self.crashed_leaders += other.crashed_leaders;
        self.snapshots += other.snapshots;
        self.lost_snapshots += other.lost_snapshots;
        self.snapshot_installs += other.snapshot_installs;
        self.installs_keeping_log_tail += other.installs_keeping_log_tail;
        self.snapshot_restores += other.snapshot_restores;
        self.config_changes += other.config_changes;
    }

    /// Counts the effects of the event that a node has just handled. `previous_last_index` is the node's last
    /// log index before that event.
    fn count_step_effects(&mut self, server: &TestServer, previous_last_index: Index) {
        for effect in &server.sink.effects {
            match effect {
                Effect::Write(WriteRecord { log_suffix: Some((first_index, _)), .. }) => {
                    self.truncations += usize::from(*first_index <= previous_last_index);
                }
                Effect::Snapshot(_) => self.snapshots += 1,
                Effect::Restore(_) if has_just_started(server) => self.snapshot_restores += 1,
                Effect::Restore(snapshot) => {
                    self.snapshot_installs += 1;
                    self.installs_keeping_log_tail +=
                        usize::from(server.node.log().last_index() > snapshot.last_index);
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
                | Effect::TransferFinished(..) => {}
            }
        }
    }
}

struct Simulation {
    cluster: TestCluster,
    checker: SafetyChecker,
    rng: Rng,
    event_counts: EventCounts,
    request_count: usize,
    last_log_indexes: Vec<Index>,
}

impl Simulation {
    fn new(seed: u64, rules: Rules<Command>, snapshot_interval: u64) -> Self {
        let mut rng = Rng(seed);
        let disks = vec![Stored::default(); 3 + rng.next_below(3)];
        let cluster = TestCluster::with_snapshots(disks, 1 + rng.next_below(3), snapshot_interval, rules);
        Self::from_cluster(cluster, rng)
    }

    fn with_snapshot_chunks(self, chunks_per_snapshot: u32) -> Self {
        Self { cluster: self.cluster.with_snapshot_chunks(chunks_per_snapshot), ..self }
    }

    fn from_cluster(cluster: TestCluster, rng: Rng) -> Self {
        let last_log_indexes = vec![0; cluster.nodes.len()];
        Self {
            cluster,
            checker: SafetyChecker::default(),
            rng,
            event_counts: EventCounts::default(),
            request_count: 0,
            last_log_indexes,
        }
    }

    fn random_node(&mut self) -> NodeId {
        let node_ids = self.cluster.node_ids();
        node_ids[self.rng.next_below(node_ids.len())]
    }

    fn step_node(&mut self, id: NodeId, event: impl FnOnce(&mut TestServer)) {
        if self.cluster.step_node(id, event).is_some() {
            self.check_and_count_step(id);
        }
    }

    fn check_and_count_step(&mut self, id: NodeId) {
        self.checker.check_step(&self.cluster, id);
        let Some(server) = self.cluster.running_server(id) else { return };
        let last_index = &mut self.last_log_indexes[usize::from(id.0)];
        self.event_counts.count_step_effects(server, *last_index);
        *last_index = server.node.log().last_index();
    }

    /// Runs one random event.
    fn random_event(&mut self) {
        let id = self.random_node();
        match self.rng.next_below(100) {
            0..55 => self.random_delivery(),
            55..60 => self.step_node(id, TestServer::timeout_unless_leader),
            60..68 => self.step_node(id, TestServer::heartbeat_timeout),
            68..73 => self.propose_command(id),
            73..82 => self.propose_command(self.cluster.leader().unwrap_or(id)),
            82..97 => {
                self.cluster.finish_sync(id);
                self.check_and_count_step(id);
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
        let position = self.rng.next_below(self.cluster.in_flight.len().min(6));
        match self.rng.next_below(20) {
            0 => drop(self.cluster.in_flight.remove(position)),
            1 => {
                let envelope = self.cluster.in_flight[position].clone();
                self.cluster.in_flight.push(envelope);
            }
            _ => {
                let id = self.cluster.deliver(position);
                self.check_and_count_step(id);
            }
        }
    }

    fn propose_command(&mut self, id: NodeId) {
        self.request_count += 1;
        let command = format!("c{}", self.request_count);
        self.step_node(id, |server| {
            let _ = server.propose(&command);
        });
    }

    fn crash(&mut self, id: NodeId) {
        let is_leader = self.cluster.leader() == Some(id);
        let surviving_record_count = self.rng.next_below(4);
        let unsynced_records =
            self.cluster.running_server(id).map(|server| &server.sink.disk.unsynced_records);
        let lost_records = unsynced_records.into_iter().flatten().skip(surviving_record_count);
        self.event_counts.lost_snapshots += lost_records.filter(|record| record.snapshot.is_some()).count();
        self.event_counts.lost_writes += self.cluster.crash(id, surviving_record_count);
        self.event_counts.crashed_leaders += usize::from(is_leader);
    }

    fn restart(&mut self, id: NodeId) {
        if self.cluster.running_server(id).is_none() {
            self.cluster.restart(id);
            self.check_and_count_step(id);
        }
    }

    /// Runs without faults: restarts all nodes, delivers every message, and forces election timeouts
    /// until there is a leader.
    fn run_without_faults(&mut self) {
        for id in self.cluster.node_ids() {
            self.restart(id);
        }
        let checker = &mut self.checker;
        for _ in 0..50 {
            self.cluster.run_until_idle(|cluster, id| checker.check_step(cluster, id));
            match self.cluster.leader() {
                Some(leader) => self.cluster.step_node(leader, TestServer::heartbeat_timeout),
                None => {
                    let node_ids = self.cluster.node_ids();
                    self.cluster.step_node(
                        node_ids[self.rng.next_below(node_ids.len())],
                        TestServer::election_timeout,
                    )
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
        let replies_before = self.checker.client_reply_count;
        self.propose_command(leader);
        self.run_without_faults();
        if self.checker.client_reply_count == replies_before {
            self.checker.violations.push("a request in calm water is not answered".to_owned());
        }
        let members = self.cluster.running_server(leader).unwrap().node.state().members.all_nodes();
        let commit_indexes = self.cluster.commit_indexes();
        let commit_indexes: Vec<_> =
            members.iter().map(|member| commit_indexes[usize::from(member.0)]).collect();
        if commit_indexes.iter().any(|commit_index| *commit_index != commit_indexes[0]) {
            self.checker.violations.push(format!("commit indexes in calm water: {commit_indexes:?}"));
        }
    }
}

/// Simulates one seed. Returns the run's event counts, or the first violation.
fn run_seed(seed: u64, rules: Rules<Command>, snapshot_interval: u64) -> Result<EventCounts, String> {
    simulate(
        seed,
        Simulation::new(seed, rules, snapshot_interval),
        Simulation::random_event,
        Simulation::check_liveness,
    )
}

fn simulate(
    seed: u64,
    mut sim: Simulation,
    next_event: fn(&mut Simulation),
    check_liveness: fn(&mut Simulation),
) -> Result<EventCounts, String> {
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
    let Simulation { checker, event_counts, .. } = sim;
    let (elections, commits) = (checker.leader_by_term.len(), checker.applied_entries.len());
    let commands = checker.applied_entries.iter().filter_map(|(entry, _)| entry.command.as_ref());
    let config_changes = commands.filter(|command| parse_members(command).is_some()).count();
    Ok(EventCounts {
        elections,
        commits,
        client_replies: checker.client_reply_count,
        config_changes,
        ..event_counts
    })
}

impl TestServer {
    fn timeout_unless_leader(&mut self) {
        if self.sink.running_timers == [Timer::Election] {
            self.election_timeout();
        }
    }
}

/// Simulates correct Raft on each of the first `seed_count` seeds, and returns the summed event
/// counts. Panics on any violation.
fn run_seeds(seed_count: u64, snapshot_interval: u64) -> EventCounts {
    let mut total_counts = EventCounts::default();
    for seed in 0..seed_count {
        let event_counts = run_seed(seed, Rules::PAPER, snapshot_interval);
        total_counts.add(
            &event_counts
                .unwrap_or_else(|violation| panic!("a snapshot every {snapshot_interval}: {violation}")),
        );
    }
    total_counts
}

#[test]
fn raft_is_safe_under_random_faults_and_live_afterwards() {
    let total_counts = run_seeds(300, u64::MAX);
    assert_event_counts_are_high(&total_counts);
    assert_eq!(
        (total_counts.snapshots, total_counts.snapshot_installs, total_counts.snapshot_restores),
        (0, 0, 0)
    );
}

#[test]
fn raft_is_safe_and_live_with_log_compaction() {
    let mut total_counts = EventCounts::default();
    for snapshot_interval in [1, 2, 3, 5] {
        total_counts.add(&run_seeds(200, snapshot_interval));
    }
    assert_event_counts_are_high(&total_counts);
    assert!(total_counts.snapshots > 5000, "{total_counts:?}");
    assert!(total_counts.lost_snapshots > 200, "{total_counts:?}");
    assert!(total_counts.snapshot_installs > 1000, "{total_counts:?}");
    assert!(total_counts.installs_keeping_log_tail > 5, "{total_counts:?}");
    assert!(total_counts.snapshot_restores > 3000, "{total_counts:?}");
}

#[test]
fn chunked_snapshots_are_installed_atomically() {
    let mut snapshot_installs = 0;
    for seed in 0..400 {
        let sim =
            Simulation::new(seed, Rules::PAPER, 2 + seed % 3).with_snapshot_chunks(2 + (seed % 4) as u32);
        let event_counts = simulate(seed, sim, Simulation::random_event, Simulation::check_liveness);
        snapshot_installs += event_counts.unwrap_or_else(|violation| panic!("{violation}")).snapshot_installs;
    }
    assert!(snapshot_installs > 300, "{snapshot_installs}");
}

/// Asserts that each kind of event occurred often, so that the runs cannot pass by doing nothing.
/// The thresholds are far below the actual counts.
fn assert_event_counts_are_high(total_counts: &EventCounts) {
    assert!(total_counts.elections > 3000, "{total_counts:?}");
    assert!(total_counts.commits > 5000, "{total_counts:?}");
    assert!(total_counts.client_replies > 1500, "{total_counts:?}");
    assert!(total_counts.lost_writes > 100, "{total_counts:?}");
    assert!(total_counts.crashed_leaders > 300, "{total_counts:?}");
    assert!(total_counts.truncations > 500, "{total_counts:?}");
}

#[test]
fn same_seed_gives_same_result() {
    for seed in [1, 2, 3] {
        for snapshot_interval in [2, u64::MAX] {
            let run_once = || format!("{:?}", run_seed(seed, Rules::PAPER, snapshot_interval));
            assert_eq!(run_once(), run_once());
        }
    }
}
