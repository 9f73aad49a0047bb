//! Single calls and their order: input validation, storage failures, and snapshots without files.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use whitewater_raft::service::{
    BoxError, Builder, Envelope, Error, Index, Members, MemoryStorage, NodeId, Output, Raft, Role, Saved,
    SavedSnapshot, StateMachine, Storage, Update,
};

const NODE_IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const MILLISECOND: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
struct ByteListStateMachine(Vec<u8>);

impl StateMachine for ByteListStateMachine {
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
struct FaultyStorage {
    memory_storage: MemoryStorage<u8>,
    sync_count: Arc<AtomicU32>,
    should_fail_sync: Arc<AtomicBool>,
    /// If set, this function modifies the saved state each time it is loaded, to simulate corruption.
    corrupt_state: Option<fn(&mut Saved<u8>)>,
}

impl FaultyStorage {
    /// A storage of a cluster that predates metadata, which needs no founding.
    fn of_voter(id: NodeId) -> Self {
        let mut storage = Self::default();
        let snapshot = SavedSnapshot::new(id, (0, 0), Members::of(&NODE_IDS), Vec::new());
        storage.write(Update::new().with_snapshot(&snapshot)).unwrap();
        storage
    }
}

impl Storage<u8> for FaultyStorage {
    fn load(&mut self) -> Result<Saved<u8>, BoxError> {
        let mut saved_state = self.memory_storage.load()?;
        self.corrupt_state.inspect(|corrupt_state| corrupt_state(&mut saved_state));
        Ok(saved_state)
    }

    fn write(&mut self, update: Update<'_, u8>) -> Result<(), BoxError> {
        self.memory_storage.write(update)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.sync_count.fetch_add(1, SeqCst);
        if self.should_fail_sync.load(SeqCst) { Err("disk full".into()) } else { Ok(()) }
    }
}

struct TestCluster {
    nodes: Vec<Raft<ByteListStateMachine, FaultyStorage>>,
    disks: [FaultyStorage; 3],
    now: Duration,
    client_outputs: Vec<Output<u8, usize>>,
}

impl TestCluster {
    /// Starts three nodes, each with the settings that `configure` applies, and elects n1 leader.
    fn new(configure: impl Fn(Builder, NodeId) -> Builder) -> Self {
        let disks = NODE_IDS.map(FaultyStorage::of_voter);
        let start_node = |(id, disk): (NodeId, &FaultyStorage)| {
            configure(Builder::member(id, 1), id)
                .start(MILLISECOND, disk.clone(), ByteListStateMachine::default())
                .unwrap()
        };
        let nodes = NODE_IDS.into_iter().zip(&disks).map(start_node).collect();
        let mut cluster = Self { nodes, disks, now: 5_000 * MILLISECOND, client_outputs: Vec::new() };
        cluster.nodes[0].tick(cluster.now).unwrap();
        cluster.deliver_messages(|_| true);
        assert_eq!(cluster.nodes[0].node().role(), Role::Leader);
        cluster
    }

    fn deliver_messages(&mut self, mut should_deliver: impl FnMut(&Envelope<u8>) -> bool) {
        while let Some(output) = self.nodes.iter_mut().find_map(|node| node.poll().unwrap()) {
            if let Output::Send(envelope) = output {
                if should_deliver(&envelope) {
                    self.nodes[usize::from(envelope.to().0)].receive(self.now, envelope).unwrap();
                }
            } else if !matches!(output, Output::Event(_)) {
                self.client_outputs.push(output);
            }
        }
    }

    fn advance_and_heartbeat(&mut self, leader: usize, should_deliver: impl FnMut(&Envelope<u8>) -> bool) {
        self.now += 100 * MILLISECOND;
        self.nodes[leader].tick(self.now).unwrap();
        self.deliver_messages(should_deliver);
    }
}

#[test]
fn builder_error_names_the_invalid_setting() {
    let valid_builder = || Builder::member(NODE_IDS[0], 1);
    for (builder, expected) in [
        (valid_builder().election_timeout(Duration::ZERO..=Duration::ZERO), "election_timeout is 0ns to 0ns"),
        (
            valid_builder().election_timeout(500 * MILLISECOND..=500 * MILLISECOND),
            "the max must be above the min",
        ),
        (valid_builder().election_timeout(MILLISECOND..=Duration::MAX), "at most a day"),
        (valid_builder().heartbeat(Duration::ZERO), "heartbeat is 0ns"),
        (valid_builder().heartbeat(501 * MILLISECOND), "at most half the min election timeout, which is 1s"),
        (valid_builder().entries_per_message(0), "entries_per_message is 0"),
        (valid_builder().entries_in_flight(0), "entries_in_flight is 0"),
        (valid_builder().snapshot_every(0), "snapshot_every is 0"),
        (valid_builder().snapshot_chunk_bytes(0), "snapshot_chunk_bytes is 0"),
    ] {
        let error = builder
            .start(MILLISECOND, FaultyStorage::default(), ByteListStateMachine::default())
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn pending_requests_fail_when_leader_loses_contact_with_quorum() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    (0..100).for_each(|_| cluster.advance_and_heartbeat(0, |_| true));
    let write_id = cluster.nodes[0].propose(cluster.now, 1).unwrap();
    let read_id = cluster.nodes[0].read(cluster.now).unwrap();
    (0..25).for_each(|_| cluster.advance_and_heartbeat(0, |_| false));
    assert!(
        matches!(cluster.client_outputs[..], [
        Output::Failed { request: first_failed_id, error: Error::NotLeader { .. } },
        Output::Failed { request: second_failed_id, error: Error::OutcomeUnknown },
    ] if (first_failed_id, second_failed_id) == (read_id, write_id)),
        "{:?}",
        cluster.client_outputs
    );
}

#[test]
fn read_needs_quorum_confirmation_after_lease_expires() {
    let mut cluster = TestCluster::new(|builder, _| builder.lease_reads(10));
    cluster.advance_and_heartbeat(0, |_| true);
    let (leader, now) = (&mut cluster.nodes[0], cluster.now);
    leader.read(now + 900 * MILLISECOND).unwrap();
    assert!(matches!(leader.poll(), Ok(Some(Output::Readable { .. }))));
    leader.read(now + 910 * MILLISECOND).unwrap();
    assert!(matches!(leader.poll(), Ok(Some(Output::Send(_)))));
    assert!(
        matches!(leader.read(now + 900 * MILLISECOND), Err(Error::ClockWentBack { by }) if by == 10 * MILLISECOND)
    );
}

#[test]
fn batched_proposals_are_replicated_before_one_shared_fsync() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    let sync_count = Arc::clone(&cluster.disks[0].sync_count);
    sync_count.store(0, SeqCst);
    (0..10).for_each(|byte| _ = cluster.nodes[0].propose(cluster.now, byte).unwrap());
    assert!(matches!(cluster.nodes[0].poll(), Ok(Some(Output::Send(_)))) && sync_count.load(SeqCst) == 0);
    cluster.deliver_messages(|_| true);
    assert_eq!((cluster.client_outputs.len(), sync_count.load(SeqCst)), (10, 1));
}

#[test]
fn node_stops_permanently_after_fsync_failure() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    cluster.disks[1].should_fail_sync.store(true, SeqCst);
    cluster.nodes[0].propose(cluster.now, 1).unwrap();
    let Ok(Some(Output::Send(envelope))) = cluster.nodes[0].poll() else { panic!("nothing was sent") };
    assert!(matches!(cluster.nodes[2].receive(cluster.now, envelope.clone()), Err(Error::Invalid(_))));
    let error = cluster.nodes[1].receive(cluster.now, envelope).unwrap_err();
    assert!(error.is_fatal() && error.to_string() == "the storage failed: disk full");
    cluster.disks[1].should_fail_sync.store(false, SeqCst);
    assert!(matches!(cluster.nodes[1].poll(), Err(Error::Stopped)));
    assert!(matches!(cluster.nodes[1].tick(cluster.now), Err(Error::Stopped)));
}

#[test]
fn restart_rejects_inconsistent_stored_state() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    cluster.nodes[0].propose(cluster.now, 1).unwrap();
    cluster.deliver_messages(|_| true);
    let disk = cluster.nodes.remove(0).into_storage();
    let restart = |corrupt_state| {
        Builder::member(NODE_IDS[0], 2).start(
            MILLISECOND,
            FaultyStorage { corrupt_state, ..disk.clone() },
            ByteListStateMachine::default(),
        )
    };
    assert_eq!(restart(None).unwrap().members().voters.len(), 3);
    let restart_error = |corrupt_state| restart(Some(corrupt_state)).unwrap_err().to_string();
    assert!(
        restart_error(|saved_state| saved_state.hard_state.current_term = 0)
            .ends_with("the current term is 0, but the log ends in term 1")
    );
    assert!(
        restart_error(|saved_state| _ = saved_state.entries.remove(0))
            .ends_with("entry 2 (term 1) follows index 0 (term 0)")
    );
    assert!(restart_error(|saved_state| saved_state.snapshot = None).ends_with("but no snapshot"));
    assert!(
        restart_error(|saved_state| saved_state.snapshot.as_mut().unwrap().members = Default::default())
            .contains("snapshot differs")
    );
    let wrong_node_error = Builder::member(NODE_IDS[1], 2)
        .start(MILLISECOND, disk, ByteListStateMachine::default())
        .unwrap_err();
    assert!(
        wrong_node_error.to_string().ends_with("it belongs to n1, and this node is n2"),
        "{wrong_node_error}"
    );
}

#[test]
fn snapshot_chunks_from_leaders_with_different_chunk_sizes_are_not_mixed() {
    let mut cluster = TestCluster::new(|builder, id| builder.snapshot_chunk_bytes(4 + 2 * usize::from(id.0)));
    let is_not_for_n3 = |envelope: &Envelope<u8>| envelope.to() != NODE_IDS[2];
    (0..18).for_each(|byte| _ = cluster.nodes[0].propose(cluster.now, byte).unwrap());
    (0..2).for_each(|_| cluster.advance_and_heartbeat(0, is_not_for_n3));
    (0..2).for_each(|node| cluster.nodes[node].compact(cluster.now).unwrap());
    let mut chunk_counter = 0..;
    cluster.advance_and_heartbeat(0, |envelope| is_not_for_n3(envelope) || chunk_counter.next() == Some(0));
    cluster.nodes[0].transfer(cluster.now, NODE_IDS[1]).unwrap();
    cluster.deliver_messages(is_not_for_n3);
    (0..5).for_each(|_| cluster.advance_and_heartbeat(1, |_| true));
    assert_eq!(cluster.nodes[2].state_machine().0, Vec::from_iter(0..18));
}

#[test]
fn new_node_must_catch_up_as_learner_before_promotion() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    let error = cluster.nodes[0].change_members(cluster.now, [NODE_IDS[0], NodeId(7)], []).unwrap_err();
    assert!(error.to_string().starts_with("n8 is not a member"), "{error}");
    cluster.nodes[0].change_members(cluster.now, NODE_IDS, [NodeId(7)]).unwrap();
    cluster.deliver_messages(|envelope| NODE_IDS.contains(&envelope.to()));
    let promotion_result = cluster.nodes[0].change_members(cluster.now, [NODE_IDS[0], NodeId(7)], []);
    assert!(matches!(promotion_result, Err(Error::LearnerBehind(NodeId(7)))), "{promotion_result:?}");
}

#[test]
fn restarted_follower_honours_leader_lease_even_with_lease_reads_off() {
    let mut cluster =
        TestCluster::new(|builder, id| if id == NODE_IDS[0] { builder.lease_reads(0) } else { builder });
    cluster.advance_and_heartbeat(0, |_| true);
    for id in [NODE_IDS[1], NODE_IDS[2]] {
        let disk = cluster.nodes.remove(1).into_storage();
        cluster
            .nodes
            .push(Builder::member(id, 2).start(cluster.now, disk, ByteListStateMachine::default()).unwrap());
    }
    cluster.nodes[1].campaign(cluster.now).unwrap();
    cluster.deliver_messages(|envelope| envelope.to() != NODE_IDS[0]);
    assert_eq!(cluster.nodes[1].node().role(), Role::Follower);
}

#[test]
fn node_stops_if_an_undetected_loss_has_made_the_logs_diverge() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    let backup = cluster.nodes.remove(1).into_storage();
    let restarted =
        Builder::member(NODE_IDS[1], 3).start(MILLISECOND, backup.clone(), ByteListStateMachine::default());
    cluster.nodes.insert(1, restarted.unwrap());
    cluster.nodes[0].propose(cluster.now, 1).unwrap();
    cluster.deliver_messages(|envelope| envelope.to() != NODE_IDS[2]);
    // Only n1 has seen the write that the backup lacks.
    for (storage, role) in [(FaultyStorage::default(), Role::Follower), (backup, Role::Leader)] {
        let builder = Builder::member(NODE_IDS[1], 2);
        cluster.nodes[1] = builder.start(MILLISECOND, storage, ByteListStateMachine::default()).unwrap();
        cluster.now += 5_000 * MILLISECOND;
        cluster.nodes[2].campaign(cluster.now).unwrap();
        cluster.deliver_messages(|envelope| envelope.to() != NODE_IDS[0]);
        assert_eq!(cluster.nodes[2].node().role(), role);
    }
    cluster.nodes[2].tick(cluster.now + 100 * MILLISECOND).unwrap();
    let mut results = Vec::new();
    while let Some(output) = [2, 0].into_iter().find_map(|node| cluster.nodes[node].poll().ok()?) {
        if let Output::Send(envelope) = output {
            let node = &mut cluster.nodes[usize::from(envelope.to().0)];
            results.push(node.receive(cluster.now + 100 * MILLISECOND, envelope));
        }
    }
    assert!(results.iter().any(|result| matches!(result, Err(Error::Diverged(2)))), "{results:?}");
}

#[cfg(feature = "serde")]
#[test]
fn message_of_a_node_without_an_identity_is_refused() {
    let mut cluster = TestCluster::new(|builder, _| builder);
    let pre_vote = postcard::from_bytes::<Envelope<u8>>(&[0, 1, 0, 5, 0, 0, 0, 0]).unwrap();
    assert!(matches!(cluster.nodes[1].receive(cluster.now, pre_vote), Err(Error::WrongCluster { .. })));
}

#[test]
fn transfer_restarts_if_the_new_leader_has_fewer_chunks_than_have_arrived() {
    let mut cluster = TestCluster::new(|builder, id| builder.snapshot_chunk_bytes(2 + 8 * usize::from(id.0)));
    let is_not_for_n3 = |envelope: &Envelope<u8>| envelope.to() != NODE_IDS[2];
    (0..18).for_each(|byte| _ = cluster.nodes[0].propose(cluster.now, byte).unwrap());
    (0..2).for_each(|_| cluster.advance_and_heartbeat(0, is_not_for_n3));
    (0..2).for_each(|node| cluster.nodes[node].compact(cluster.now).unwrap());
    let mut chunk_counter = 0..;
    cluster.advance_and_heartbeat(0, |envelope| is_not_for_n3(envelope) || chunk_counter.next() < Some(4));
    cluster.nodes[0].transfer(cluster.now, NODE_IDS[1]).unwrap();
    cluster.deliver_messages(is_not_for_n3);
    (0..5).for_each(|_| cluster.advance_and_heartbeat(1, |_| true));
    assert_eq!(cluster.nodes[2].state_machine().0, Vec::from_iter(0..18));
}
