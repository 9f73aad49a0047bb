//! The service API: what it rejects, and what it does when storage fails. The simulator covers the rest.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use whitewater_raft::service::{
    BoxError, Builder, Envelope, Error, Index, MemoryStorage, NodeId, Output, Raft, Role, Saved,
    StateMachine, Storage, Update,
};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const MS: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
struct ByteLog(Vec<u8>);

impl StateMachine for ByteLog {
    type Command = u8;
    type Output = usize;

    fn apply(&mut self, _: Index, byte: &u8) -> usize {
        self.0.push(*byte);
        self.0.len()
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.0 = data.to_vec();
        Ok(())
    }
}

#[derive(Clone, Default)]
struct Disk {
    memory: MemoryStorage<u8>,
    syncs: Arc<AtomicU32>,
    sync_fails: Arc<AtomicBool>,
    /// Corrupts the state when it is loaded.
    corrupt: Option<fn(&mut Saved<u8>)>,
}

impl Storage<u8> for Disk {
    fn load(&mut self) -> Result<Saved<u8>, BoxError> {
        let mut saved = self.memory.load()?;
        self.corrupt.inspect(|corrupt| corrupt(&mut saved));
        Ok(saved)
    }

    fn write(&mut self, update: Update<'_, u8>) -> Result<(), BoxError> {
        self.memory.write(update)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.syncs.fetch_add(1, SeqCst);
        if self.sync_fails.load(SeqCst) { Err("disk full".into()) } else { Ok(()) }
    }
}

struct Cluster {
    nodes: Vec<Raft<ByteLog, Disk>>,
    disks: [Disk; 3],
    now: Duration,
    outcomes: Vec<Output<u8, usize>>,
}

impl Cluster {
    /// Starts three nodes, and elects n1.
    fn new(configure: impl Fn(Builder, NodeId) -> Builder) -> Self {
        let disks: [Disk; 3] = Default::default();
        let start = |(id, disk): (NodeId, &Disk)| {
            configure(Builder::new(id, IDS), id).start(MS, disk.clone(), ByteLog::default()).unwrap()
        };
        let nodes = IDS.into_iter().zip(&disks).map(start).collect();
        let mut cluster = Self { nodes, disks, now: 5_000 * MS, outcomes: Vec::new() };
        cluster.nodes[0].tick(cluster.now).unwrap();
        cluster.deliver(|_| true);
        assert_eq!(cluster.nodes[0].node().role(), Role::Leader);
        cluster
    }

    fn deliver(&mut self, mut should_deliver: impl FnMut(&Envelope<u8>) -> bool) {
        while let Some(output) = self.nodes.iter_mut().find_map(|node| node.poll().unwrap()) {
            if let Output::Send(envelope) = output {
                if should_deliver(&envelope) {
                    self.nodes[usize::from(envelope.to().0)].receive(self.now, envelope).unwrap();
                }
            } else {
                self.outcomes.push(output);
            }
        }
    }

    fn heartbeat(&mut self, leader: usize, should_deliver: impl FnMut(&Envelope<u8>) -> bool) {
        self.now += 100 * MS;
        self.nodes[leader].tick(self.now).unwrap();
        self.deliver(should_deliver);
    }
}

#[test]
fn builder_error_names_the_invalid_setting() {
    let base = || Builder::new(IDS[0], IDS);
    for (builder, expected) in [
        (Builder::new(NodeId(7), IDS), "n8, which is NodeId(7), is not among the voters"),
        (base().election_timeout(Duration::ZERO..=Duration::ZERO), "election_timeout is 0ns to 0ns"),
        (base().election_timeout(500 * MS..=500 * MS), "the max must be above the min"),
        (base().election_timeout(MS..=Duration::MAX), "at most a day"),
        (base().heartbeat(Duration::ZERO), "heartbeat is 0ns"),
        (base().heartbeat(501 * MS), "at most half the min election timeout, which is 1s"),
        (base().entries_per_message(0), "entries_per_message is 0"),
        (base().entries_in_flight(0), "entries_in_flight is 0"),
        (base().snapshot_every(0), "snapshot_every is 0"),
        (base().snapshot_chunk_bytes(0), "snapshot_chunk_bytes is 0"),
    ] {
        let error = builder.start(MS, Disk::default(), ByteLog::default()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn default_leader_steps_down_only_after_losing_quorum() {
    let mut cluster = Cluster::new(|builder, _| builder);
    (0..100).for_each(|_| cluster.heartbeat(0, |_| true));
    let write = cluster.nodes[0].propose(cluster.now, 1).unwrap();
    let read = cluster.nodes[0].read(cluster.now).unwrap();
    (0..25).for_each(|_| cluster.heartbeat(0, |_| false));
    assert!(
        matches!(cluster.outcomes[..], [
        Output::Failed { request: first, error: Error::NotLeader { .. } },
        Output::Failed { request: second, error: Error::OutcomeUnknown },
    ] if (first, second) == (read, write)),
        "{:?}",
        cluster.outcomes
    );
}

#[test]
fn lease_expires_and_clock_regression_is_an_error() {
    let mut cluster = Cluster::new(|builder, _| builder.lease_reads(10));
    cluster.heartbeat(0, |_| true);
    let (leader, now) = (&mut cluster.nodes[0], cluster.now);
    leader.read(now + 900 * MS).unwrap();
    assert!(matches!(leader.poll(), Ok(Some(Output::Readable { .. }))));
    leader.read(now + 910 * MS).unwrap();
    assert!(matches!(leader.poll(), Ok(Some(Output::Send(_)))));
    assert!(matches!(leader.read(now + 900 * MS), Err(Error::ClockWentBack { by }) if by == 10 * MS));
}

#[test]
fn batched_proposals_are_sent_before_their_single_sync() {
    let mut cluster = Cluster::new(|builder, _| builder);
    let syncs = Arc::clone(&cluster.disks[0].syncs);
    syncs.store(0, SeqCst);
    (0..10).for_each(|byte| _ = cluster.nodes[0].propose(cluster.now, byte).unwrap());
    assert!(matches!(cluster.nodes[0].poll(), Ok(Some(Output::Send(_)))) && syncs.load(SeqCst) == 0);
    cluster.deliver(|_| true);
    assert_eq!((cluster.outcomes.len(), syncs.load(SeqCst)), (10, 1));
}

#[test]
fn a_node_whose_sync_fails_acknowledges_nothing_and_stops() {
    let mut cluster = Cluster::new(|builder, _| builder);
    cluster.disks[1].sync_fails.store(true, SeqCst);
    cluster.nodes[0].propose(cluster.now, 1).unwrap();
    let Ok(Some(Output::Send(envelope))) = cluster.nodes[0].poll() else { panic!("nothing was sent") };
    assert!(matches!(cluster.nodes[2].receive(cluster.now, envelope.clone()), Err(Error::Invalid(_))));
    let error = cluster.nodes[1].receive(cluster.now, envelope).unwrap_err();
    assert!(error.is_fatal() && error.to_string() == "the storage failed: disk full");
    cluster.disks[1].sync_fails.store(false, SeqCst);
    assert!(matches!(cluster.nodes[1].poll(), Err(Error::Stopped)));
    assert!(matches!(cluster.nodes[1].tick(cluster.now), Err(Error::Stopped)));
}

#[test]
fn a_restart_keeps_the_stored_voters_and_rejects_an_inconsistent_storage() {
    let mut cluster = Cluster::new(|builder, _| builder);
    cluster.nodes[0].propose(cluster.now, 1).unwrap();
    cluster.deliver(|_| true);
    let disk = cluster.nodes.remove(0).into_storage();
    let restart = |corrupt| {
        Builder::new(IDS[0], [IDS[0]]).start(MS, Disk { corrupt, ..disk.clone() }, ByteLog::default())
    };
    assert_eq!(restart(None).unwrap().members().voters.len(), 3);
    let error = |corrupt| restart(Some(corrupt)).unwrap_err().to_string();
    assert!(
        error(|saved| saved.hard_state.current_term = 0)
            .ends_with("the current term is 0, but the log ends in term 1")
    );
    assert!(
        error(|saved| _ = saved.entries.remove(0)).ends_with("entry 2 (term 1) follows index 0 (term 0)")
    );
    assert!(error(|saved| saved.snapshot = None).ends_with("but no snapshot"));
    assert!(
        error(|saved| saved.snapshot.as_mut().unwrap().members = Default::default())
            .contains("snapshot differs")
    );
    let wrong_node_error = Builder::joining(IDS[1]).start(MS, disk, ByteLog::default()).unwrap_err();
    assert!(
        wrong_node_error.to_string().ends_with("it belongs to n1, and this node is n2"),
        "{wrong_node_error}"
    );
}

#[test]
fn chunks_of_leaders_with_different_chunk_sizes_are_not_mixed() {
    let mut cluster = Cluster::new(|builder, id| builder.snapshot_chunk_bytes(4 + 2 * usize::from(id.0)));
    let without_n3 = |envelope: &Envelope<u8>| envelope.to() != IDS[2];
    (0..18).for_each(|byte| _ = cluster.nodes[0].propose(cluster.now, byte).unwrap());
    (0..2).for_each(|_| cluster.heartbeat(0, without_n3));
    (0..2).for_each(|node| cluster.nodes[node].compact(cluster.now).unwrap());
    let mut chunks = 0..;
    cluster.heartbeat(0, |envelope| without_n3(envelope) || chunks.next() == Some(0));
    cluster.nodes[0].transfer(cluster.now, IDS[1]).unwrap();
    cluster.deliver(without_n3);
    (0..5).for_each(|_| cluster.heartbeat(1, |_| true));
    assert_eq!(cluster.nodes[2].state_machine().0, Vec::from_iter(0..18));
}

#[test]
fn new_node_must_catch_up_as_learner_before_promotion() {
    let mut cluster = Cluster::new(|builder, _| builder);
    let error = cluster.nodes[0].change_members(cluster.now, [IDS[0], NodeId(7)], []).unwrap_err();
    assert!(error.to_string().starts_with("n8 is not a member"), "{error}");
    cluster.nodes[0].change_members(cluster.now, IDS, [NodeId(7)]).unwrap();
    cluster.deliver(|envelope| IDS.contains(&envelope.to()));
    let promoted = cluster.nodes[0].change_members(cluster.now, [IDS[0], NodeId(7)], []);
    assert!(matches!(promoted, Err(Error::LearnerBehind(NodeId(7)))), "{promoted:?}");
}

#[test]
fn a_restarted_follower_honours_a_lease_without_using_leases() {
    let mut cluster = Cluster::new(|builder, id| if id == IDS[0] { builder.lease_reads(0) } else { builder });
    cluster.heartbeat(0, |_| true);
    for id in [IDS[1], IDS[2]] {
        let disk = cluster.nodes.remove(1).into_storage();
        cluster.nodes.push(Builder::new(id, IDS).start(cluster.now, disk, ByteLog::default()).unwrap());
    }
    cluster.nodes[1].campaign(cluster.now).unwrap();
    cluster.deliver(|envelope| envelope.to() != IDS[0]);
    assert_eq!(cluster.nodes[1].node().role(), Role::Follower);
}

#[test]
fn a_wiped_node_that_joins_does_not_vote_and_a_lost_commit_is_fatal() {
    let mut cluster = Cluster::new(|builder, _| builder);
    cluster.nodes[0].propose(cluster.now, 1).unwrap();
    cluster.deliver(|envelope| envelope.to() != IDS[2]);
    for (builder, role) in
        [(Builder::joining(IDS[1]), Role::Follower), (Builder::new(IDS[1], IDS), Role::Leader)]
    {
        cluster.nodes[1] = builder.start(MS, Disk::default(), ByteLog::default()).unwrap();
        cluster.now += 5_000 * MS;
        cluster.nodes[2].campaign(cluster.now).unwrap();
        cluster.deliver(|envelope| envelope.to() != IDS[0]);
        assert_eq!(cluster.nodes[2].node().role(), role);
    }
    cluster.nodes[2].tick(cluster.now + 100 * MS).unwrap();
    let mut results = Vec::new();
    while let Some(Output::Send(envelope)) =
        [2, 0].into_iter().find_map(|node| cluster.nodes[node].poll().ok()?)
    {
        results.push(cluster.nodes[usize::from(envelope.to().0)].receive(cluster.now + 100 * MS, envelope));
    }
    assert!(results.iter().any(|result| matches!(result, Err(Error::Diverged(2)))), "{results:?}");
}
