//! Sessions that expire, of clients that restart with the same ID.
//!
//! The simulator's clients have one session each, and its state machine executes every new command. So each command
//! also stands for a request to a second, small table of sessions, which is part of every snapshot.

use crate::whitewater::service::bugs::Bug;
use whitewater_check::types::{Command, Index};
use whitewater_raft::service::{
    BoxError, Session, SessionCommand, SessionError, SessionStateMachine, Sessions, StateMachine,
};
use whitewater_scenario::draws::mix;

/// The clients start new sessions after this many entries.
const SESSION_ENTRIES: Index = 4;
/// A request may be a late one of the previous session, so this many executed ones can still be retried.
const RETRYABLE_REQUESTS: usize = 2 * SESSION_ENTRIES as usize;

/// A client ID, a `since` and a serial number.
type Request = [u64; 3];

/// The latest requests that were executed, newest first. The result of a request is the request itself.
#[derive(Clone, Debug, Default)]
struct Executed([Request; RETRYABLE_REQUESTS]);

impl StateMachine for Executed {
    type Command = Request;
    type Output = Request;

    fn apply(&mut self, index: Index, request: &Request) -> Request {
        assert!(!self.0.contains(request), "entry {index} executed {} again", describe(request));
        self.0.rotate_right(1);
        self.0[0] = *request;
        *request
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.iter().flat_map(Self::encode_output).collect()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        for (request, bytes) in self.0.iter_mut().zip(data.chunks(size_of::<Request>())) {
            *request = Self::decode_output(bytes)?;
        }
        Ok(())
    }
}

impl SessionStateMachine for Executed {
    const MAX_SESSIONS: usize = 2;

    fn encode_output(request: &Request) -> Vec<u8> {
        request.map(u64::to_le_bytes).concat()
    }

    fn decode_output(bytes: &[u8]) -> Result<Request, BoxError> {
        Ok(<[_; 3]>::try_from(bytes.as_chunks().0)?.map(u64::from_le_bytes))
    }
}

fn describe([client, since, serial]: &Request) -> String {
    format!("request {serial} of the session that client {client} began at index {since}")
}

#[derive(Clone, Debug)]
pub(super) struct ShortSessions {
    table: Sessions<Executed>,
    /// The key of the session that a client began at an index.
    key_of: fn(u64, Index) -> u64,
}

impl ShortSessions {
    pub(super) fn new(bug: Option<Bug>) -> Self {
        let key_of = if bug == Some(Bug::ConfusesSessions) { |client, _| client } else { mix };
        Self { table: Sessions::new(Executed::default()), key_of }
    }

    /// Applies the request that this entry stands for, and checks its result.
    pub(super) fn apply(&mut self, index: Index, command: Command) {
        let draw = |purpose, bound| mix(mix(command.word(), index), purpose) % bound;
        let since = ((index - 1) / SESSION_ENTRIES).saturating_sub(draw(0, 2)) * SESSION_ENTRIES;
        let request @ [client, _, serial] = [draw(1, 2), since, 1 + draw(2, 3)];
        let session = Session::from_words([(self.key_of)(client, since), since, serial]);
        let result = self.table.apply(index, &SessionCommand::new(Some(session), request));
        let mut executed = self.table.inner().0.iter();
        let is_right = match result {
            Ok(result) => result == request,
            Err(SessionError::Superseded) => {
                executed.any(|other| other[..2] == request[..2] && other[2] > serial)
            }
            // Enough entries must have followed `since` to fill the table and evict one session.
            Err(SessionError::Expired) => index - since > Executed::MAX_SESSIONS as Index + 1,
            Err(_) => false,
        };
        assert!(is_right, "{} got {:?} at index {index}", describe(&request), result.as_ref().map(describe));
    }

    pub(super) fn snapshot(&self) -> Vec<u8> {
        self.table.snapshot()
    }

    /// Restores a snapshot, and ignores any bytes after it.
    pub(super) fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.table.restore(data)
    }
}
