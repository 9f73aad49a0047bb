//! Client sessions (thesis §6.3): a state machine wrapper that applies a retried command once.
//!
//! Nodes of different releases apply the same log and exchange snapshots. So neither what a command does to the table
//! nor the table's encoding may change, or their states would diverge unnoticed.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;

use crate::service::error::BoxError;
use crate::service::state_machine::StateMachine;
use crate::service::stream::{FrozenState, SnapshotReader};
use crate::types::Index;

/// Begins a snapshot with sessions. A snapshot without it was taken before the state machine was wrapped.
const SNAPSHOT_PREFIX: &[u8] = b"\xffraft sessions 1\xff";

/// A state machine whose results [`Sessions`] can keep for retries.
pub trait SessionStateMachine: StateMachine<Output: Clone> {
    /// How many sessions are kept. The least recently used one expires first. The number determines results, so it
    /// must be the same on all nodes, and must not change while the log has commands with sessions.
    const MAX_SESSIONS: usize = 10_000;

    /// Serializes a result for a snapshot.
    fn encode_output(output: &Self::Output) -> Vec<u8>;

    /// Reverses [`encode_output`](Self::encode_output).
    ///
    /// # Errors
    ///
    /// If the bytes are not a result. That stops the node.
    fn decode_output(bytes: &[u8]) -> Result<Self::Output, BoxError>;
}

/// Identifies one request of one client. [`Raft::open_session`](crate::service::Raft::open_session) returns the first. A retry
/// has the same value, and each new command needs the [`next`](Self::next) one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Session {
    /// The key in the table of sessions.
    client: u64,
    /// The commit index when the session was opened. It distinguishes a new session from an expired one.
    since: Index,
    serial: u64,
}

impl Session {
    /// The session as numbers, to send or store it without `serde`.
    #[must_use]
    pub fn to_words(self) -> [u64; 3] {
        [self.client, self.since, self.serial]
    }

    /// Reverses [`to_words`](Self::to_words).
    #[must_use]
    pub fn from_words([client, since, serial]: [u64; 3]) -> Self {
        Self { client, since, serial }
    }

    /// The session's request with this number. Numbers must increase, and only the latest request may be retried.
    #[must_use]
    pub fn with_serial(self, serial: u64) -> Self {
        Self { serial, ..self }
    }

    /// The session's next request.
    #[must_use]
    pub fn next(self) -> Self {
        // After the last number, a request must be refused as superseded rather than taken for a retry.
        self.with_serial(self.serial.wrapping_add(1))
    }
}

/// A command for [`Sessions`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct SessionCommand<C> {
    /// Without a session, the command is applied each time it is in the log.
    pub session: Option<Session>,
    /// The command for the wrapped state machine.
    pub command: C,
}

impl<C> SessionCommand<C> {
    /// Combines a command with its session.
    pub fn new(session: Option<Session>, command: C) -> Self {
        Self { session, command }
    }
}

/// Why [`Sessions`] did not apply a command. An earlier attempt may have been applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SessionError {
    /// The session may have been dropped to make room for others. Open a new one.
    Expired,
    /// The session has sent a later request.
    Superseded,
    /// The session was opened after the end of this log, so in another cluster or before a forced recovery.
    FromTheFuture,
}

impl fmt::Display for SessionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Expired => {
                "the session has expired, and an earlier attempt may have taken effect; open a new one"
            }
            Self::Superseded => "the session has already sent a later request",
            Self::FromTheFuture => "the session starts after the end of the log; open a new one",
        })
    }
}

impl core::error::Error for SessionError {}

#[derive(Clone, Debug)]
struct LastRequest<R> {
    serial: u64,
    /// The index of the session's latest entry.
    last_used: Index,
    result: R,
}

/// Wraps a state machine, so that a command that is proposed again with the same [`Session`] is not applied again,
/// and returns its first result.
///
/// It restores snapshots that `M` took before it was wrapped. The type of commands changes, so a storage must
/// convert the older entries of its log, with `SessionCommand::new(None, command)`.
#[derive(Clone, Debug)]
pub struct Sessions<M: StateMachine> {
    inner: M,
    by_client: BTreeMap<u64, LastRequest<M::Output>>,
    clients_by_last_use: BTreeMap<Index, u64>,
    /// When the last session that has expired was last used.
    expired_up_to: Index,
}

impl<M: SessionStateMachine> Sessions<M> {
    /// Wraps an empty state machine.
    pub fn new(inner: M) -> Self {
        Self { inner, by_client: BTreeMap::new(), clients_by_last_use: BTreeMap::new(), expired_up_to: 0 }
    }

    /// The wrapped state machine, for reads.
    pub fn inner(&self) -> &M {
        &self.inner
    }

    fn remember(&mut self, client: u64, request: LastRequest<M::Output>) {
        self.clients_by_last_use.insert(request.last_used, client);
        if let Some(earlier_request) = self.by_client.insert(client, request) {
            self.clients_by_last_use.remove(&earlier_request.last_used);
        }
        while self.by_client.len() > M::MAX_SESSIONS
            && let Some((last_used, client)) = self.clients_by_last_use.pop_first()
        {
            self.by_client.remove(&client);
            self.expired_up_to = last_used;
        }
    }

    /// The part of a snapshot that precedes the wrapped state: the prefix, then little-endian 64-bit words, with
    /// each result after its length.
    fn encode_sessions(&self) -> Vec<u8> {
        let mut bytes = SNAPSHOT_PREFIX.to_vec();
        bytes.extend([self.expired_up_to, self.by_client.len() as u64].map(u64::to_le_bytes).as_flattened());
        for (client, LastRequest { serial, last_used, result }) in &self.by_client {
            let result = M::encode_output(result);
            bytes.extend(
                [*client, *serial, *last_used, result.len() as u64].map(u64::to_le_bytes).as_flattened(),
            );
            bytes.extend(result);
        }
        bytes
    }

    fn restore_sessions(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
        (self.by_client, self.clients_by_last_use, self.expired_up_to) = Default::default();
        if reader.skip_prefix(SNAPSHOT_PREFIX)? {
            self.expired_up_to = read_word(reader)?;
            for _ in 0..read_word(reader)? {
                let (client, serial, last_used) =
                    (read_word(reader)?, read_word(reader)?, read_word(reader)?);
                let result_length = read_word(reader)?.try_into()?;
                let result = M::decode_output(reader.read(result_length)?)?;
                self.clients_by_last_use.insert(last_used, client);
                self.by_client.insert(client, LastRequest { serial, last_used, result });
            }
        }
        Ok(())
    }
}

fn read_word(reader: &mut SnapshotReader<'_>) -> Result<u64, BoxError> {
    Ok(u64::from_le_bytes(reader.read(size_of::<u64>())?.try_into()?))
}

impl<M: SessionStateMachine> StateMachine for Sessions<M> {
    type Command = SessionCommand<M::Command>;
    type Output = Result<M::Output, SessionError>;

    fn apply(&mut self, index: Index, SessionCommand { session, command }: &Self::Command) -> Self::Output {
        let Some(Session { client, since, serial }) = *session else {
            return Ok(self.inner.apply(index, command));
        };
        let result = match self.by_client.get(&client) {
            // The test for expiry relies on a session being used only after `since`.
            None if since >= index => return Err(SessionError::FromTheFuture),
            // A session that began before the last expiry may be one that has expired.
            None if since < self.expired_up_to => return Err(SessionError::Expired),
            None => self.inner.apply(index, command),
            Some(last_request) => match serial.cmp(&last_request.serial) {
                Ordering::Greater => self.inner.apply(index, command),
                Ordering::Equal => last_request.result.clone(),
                Ordering::Less => return Err(SessionError::Superseded),
            },
        };
        self.remember(client, LastRequest { serial, last_used: index, result: result.clone() });
        Ok(result)
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut data = self.inner.snapshot();
        data.splice(..0, self.encode_sessions());
        data
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        let mut reader = SnapshotReader::new(data);
        self.restore_sessions(&mut reader)?;
        self.inner.restore(reader.read(reader.remaining() as usize)?)
    }

    fn command_bytes(command: &Self::Command) -> usize {
        size_of::<Option<Session>>() + M::command_bytes(&command.command)
    }

    fn freeze(&self) -> FrozenState {
        let (sessions, inner) = (self.encode_sessions(), self.inner.freeze());
        FrozenState::new(move |writer| {
            writer.write(&sessions)?;
            inner.write_to(writer)
        })
    }

    fn restore_from(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
        self.restore_sessions(reader)?;
        self.inner.restore_from(reader)
    }
}
