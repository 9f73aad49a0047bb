//! Client sessions: their identity, retries and expiry.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_raft::service::{
    BoxError, Builder, Error, Index, MemoryStorage, NodeId, Output, Raft, Session, SessionCommand,
    SessionError, SessionStateMachine, Sessions, SnapshotReader, StateMachine,
};

use crate::cluster::{Cluster, HEARTBEAT};

/// Counts its commands, and returns the count.
#[derive(Debug, Default)]
struct Counter(u64);

impl StateMachine for Counter {
    type Command = ();
    type Output = u64;

    fn apply(&mut self, _: Index, (): &()) -> u64 {
        self.0 += 1;
        self.0
    }

    fn snapshot(&self) -> Vec<u8> {
        Self::encode_output(&self.0)
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        Self::decode_output(data).map(|count| self.0 = count)
    }
}

impl SessionStateMachine for Counter {
    const MAX_SESSIONS: usize = 2;

    fn encode_output(count: &u64) -> Vec<u8> {
        count.to_le_bytes().to_vec()
    }

    fn decode_output(bytes: &[u8]) -> Result<u64, BoxError> {
        Ok(u64::from_le_bytes(bytes.try_into()?))
    }
}

fn session(key: u64, since: Index) -> Session {
    Session::from_words([key, since, 1])
}

#[test]
fn retries_return_the_first_result_until_the_session_expires() {
    let a = session(1, 0);
    let b = session(2, 0);
    let c = session(3, 0);
    let mut sessions = Sessions::new(Counter::default());
    for (index, (request, expected)) in (1..).zip([
        (Some(a), Ok(1)),
        (Some(a), Ok(1)),
        (None, Ok(2)),
        (Some(a.next()), Ok(3)),
        (Some(a), Err(SessionError::Superseded)),
        (Some(b), Ok(4)),
        (Some(a.next()), Ok(3)),
        (Some(c), Ok(5)),
        (Some(b), Err(SessionError::Expired)),
        (Some(a.next()), Ok(3)),
        (Some(session(4, 11)), Err(SessionError::FromTheFuture)),
        (Some(session(5, 11)), Ok(6)),
        (Some(session(5, 11).with_serial(u64::MAX)), Ok(7)),
        (Some(session(5, 11).with_serial(u64::MAX).next()), Err(SessionError::Superseded)),
    ]) {
        assert_eq!(sessions.apply(index, &SessionCommand::new(request, ())), expected, "index {index}");
    }
}

#[test]
fn snapshot_from_before_the_sessions_is_restored() {
    let (mut sessions, command) =
        (Sessions::new(Counter::default()), SessionCommand::new(Some(session(1, 0)), ()));
    sessions.apply(1, &command).unwrap();
    sessions.restore(&Counter(7).snapshot()).unwrap();
    assert_eq!(sessions.apply(2, &command), Ok(8));
}

#[test]
fn session_that_is_opened_at_each_start_is_new_even_without_a_random_number() {
    let mut storage = MemoryStorage::default();
    for expected in 1..=5 {
        let now = Duration::from_secs(5);
        let builder = Builder::member(NodeId(0), 7);
        let mut node =
            builder.start(Duration::ZERO, &mut storage, Sessions::new(Counter::default())).unwrap();
        assert!(matches!(node.open_session(), Err(Error::NotLeader { .. })));
        node.bootstrap(Duration::ZERO, [NodeId(0)]).unwrap();
        node.tick(now).unwrap();
        // The commit index is still 0, at which the later sessions would have expired.
        assert!(matches!(node.open_session(), Err(Error::Busy)));
        while node.poll().unwrap().is_some() {}
        let session = node.open_session().unwrap();
        node.propose(now, SessionCommand::new(Some(session), ())).unwrap();
        assert!(
            matches!(node.poll(), Ok(Some(Output::Applied { result: Ok(count), .. })) if count == expected)
        );
    }
}

#[test]
fn all_nodes_open_distinct_sessions() {
    let mut cluster = Cluster::new(|builder| builder);
    let mut keys = BTreeSet::new();
    for id in [0, 0, 1, 1, 2] {
        let session = cluster.call(id, |node, _| node.open_session()).unwrap();
        assert_eq!(Session::from_words(session.to_words()), session);
        assert!(keys.insert(session.to_words()[0]));
    }
}

#[test]
fn follower_that_waits_for_a_snapshot_opens_sessions_at_the_leaders_commit_index() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_every(1));
    cluster.stop(2);
    cluster.propose_many(0, 100);
    cluster.run_for_seconds(3);
    cluster.call(0, Raft::compact).unwrap();
    cluster.links.chunk_time = Duration::from_secs(60);
    cluster.restart(2);
    cluster.run_for(HEARTBEAT * 3);
    let [_, since, _] = cluster.call(2, |node, _| node.open_session()).unwrap().to_words();
    assert!(since == cluster.node(0).status().commit_index && since > cluster.node(2).status().commit_index);
}

/// Nodes of both releases must get the same state from one log, even if an old client has reused its ID.
#[test]
fn commands_of_commit_6945cbf0_give_its_snapshot() {
    let mut sessions = Sessions::new(Counter::default());
    for (index, (client, since, serial)) in (1..).zip([(6, 0, 1), (7, 1, 1), (7, 2, 1), (8, 3, 1), (7, 1, 2)])
    {
        let session = Session::from_words([client, since, serial]);
        sessions.apply(index, &SessionCommand::new(Some(session), ())).unwrap();
    }
    let words = [1, 2, 7, 2, 5, 8, 4, 8, 1, 4, 8, 3, 4].map(u64::to_le_bytes);
    assert_eq!(sessions.snapshot(), [b"\xffraft sessions 1\xff", words.as_flattened()].concat());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    /// Each step sends a request of one of a few sessions. A second replica is rebuilt from a snapshot before each.
    #[test]
    fn no_request_is_applied_twice_across_expiry_and_snapshots(steps in prop::collection::vec((0..6_u64, 1..4_u64), 0..40)) {
        let (mut sessions, mut restored) = (Sessions::new(Counter::default()), Sessions::new(Counter::default()));
        let (mut starts, mut first_results) = (BTreeMap::new(), BTreeMap::new());
        for (index, (client, serial)) in (1..).zip(steps) {
            let data = restored.freeze().into_bytes().unwrap();
            prop_assert_eq!(&data, &sessions.snapshot());
            restored = Sessions::new(Counter::default());
            restored.restore_from(&mut SnapshotReader::new(&data)).unwrap();

            let session = session(client, *starts.entry(client).or_insert(index - 1)).with_serial(serial);
            let (command, count) = (SessionCommand::new(Some(session), ()), sessions.inner().0);
            let result = sessions.apply(index, &command);
            prop_assert_eq!(result, restored.apply(index, &command));
            let is_new = result.is_ok() && !first_results.contains_key(&(client, serial));
            prop_assert_eq!(sessions.inner().0, count + u64::from(is_new));
            if let Ok(result) = result {
                prop_assert_eq!(result, *first_results.entry((client, serial)).or_insert(result));
            }
        }
    }
}
