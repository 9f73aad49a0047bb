//! Client sessions: retries, expiry, and clients that keep their IDs.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_raft::service::{
    BoxError, Index, Session, SessionCommand, SessionError, SessionStateMachine, Sessions, SnapshotReader,
    StateMachine,
};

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

#[test]
fn retries_return_the_first_result_until_the_session_expires() {
    let (a, b, c) = (Session::new(1, 0), Session::new(2, 0), Session::new(3, 0));
    let mut sessions = Sessions::new(Counter::default());
    for (index, (session, expected)) in (1..).zip([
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
        (Some(Session::new(4, 11)), Err(SessionError::FromTheFuture)),
        (Some(Session::new(5, 11)), Ok(6)),
    ]) {
        assert_eq!(sessions.apply(index, &SessionCommand::new(session, ())), expected, "index {index}");
    }
}

#[test]
fn snapshot_from_before_the_sessions_is_restored() {
    let (mut sessions, command) =
        (Sessions::new(Counter::default()), SessionCommand::new(Some(Session::new(1, 0)), ()));
    sessions.apply(1, &command).unwrap();
    sessions.restore(&Counter(7).snapshot()).unwrap();
    assert_eq!(sessions.apply(2, &command), Ok(8));
}

#[test]
fn sessions_of_one_client_are_independent() {
    let (first, second) = (Session::new(7, 0), Session::new(7, 1));
    let mut sessions = Sessions::new(Counter::default());
    for (index, (session, expected)) in (1..).zip([
        (first, Ok(1)),
        (second, Ok(2)),
        (first.next(), Ok(3)),
        (second, Ok(2)),
        (Session::new(7, 4), Ok(4)),
        (first.next(), Err(SessionError::Expired)),
    ]) {
        assert_eq!(sessions.apply(index, &SessionCommand::new(Some(session), ())), expected, "index {index}");
    }
}

/// Nodes of both releases must get the same state from one log, even if an old client has reused its ID.
#[test]
fn commands_of_commit_6945cbf0_give_its_snapshot() {
    let mut sessions = Sessions::new(Counter::default());
    for (index, (client, since, serial)) in (1..).zip([(6, 0, 1), (7, 1, 1), (7, 2, 1), (8, 3, 1), (7, 1, 2)])
    {
        let session = Session::with_unique_id(client, since).with_serial(serial);
        sessions.apply(index, &SessionCommand::new(Some(session), ())).unwrap();
    }
    let words = [1, 2, 7, 2, 5, 8, 4, 8, 1, 4, 8, 3, 4].map(u64::to_le_bytes);
    assert_eq!(sessions.snapshot(), [b"\xffraft sessions 1\xff", words.as_flattened()].concat());
}

/// A client may rebuild its session from its numbers after an upgrade.
#[test]
fn key_of_a_session_is_stable() {
    assert_eq!(Session::new(7, 1), Session::with_unique_id(0x7ab4_0e09_0f36_3a7a, 1));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    /// Each step sends a request of one of a few sessions, which share two IDs. A second replica is rebuilt from a snapshot before each.
    #[test]
    fn no_request_is_applied_twice_across_expiry_and_snapshots(steps in prop::collection::vec((0..6_u64, 1..4_u64), 0..40)) {
        let (mut sessions, mut restored) = (Sessions::new(Counter::default()), Sessions::new(Counter::default()));
        let (mut starts, mut first_results) = (BTreeMap::new(), BTreeMap::new());
        for (index, (client, serial)) in (1..).zip(steps) {
            let data = restored.freeze().into_bytes().unwrap();
            prop_assert_eq!(&data, &sessions.snapshot());
            restored = Sessions::new(Counter::default());
            restored.restore_from(&mut SnapshotReader::new(&data)).unwrap();

            let session = Session::new(client % 2, *starts.entry(client).or_insert(index - 1)).with_serial(serial);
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
