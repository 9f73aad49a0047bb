//! The state machine that the adapter gives to a node. The simulator holds the real state. This one has the
//! library's client sessions, and dummy snapshot data that the library must store and transfer unchanged.

use crate::whitewater::service::bugs::Bug;
use crate::whitewater::service::calls::{Call, Calls};
use crate::whitewater::service::short_sessions::ShortSessions;
use whitewater_check::types::{Command, Index};
use whitewater_raft::service::{
    BoxError, FrozenState, Session, SessionCommand, SessionStateMachine, Sessions, SnapshotReader,
    StateMachine,
};
use whitewater_scenario::draws::mix;

/// Large enough that many sessions do not multiply the number of chunks, which the scenario has chosen.
const DUMMY_DATA_WORDS: u64 = 512;

/// The size of a snapshot with a few sessions.
pub(super) const TYPICAL_SNAPSHOT_BYTES: usize = 4_400;

/// Commands claim a size up to this one, for the limits in bytes.
pub(super) const MAX_COMMAND_BYTES: u64 = 2_000;

#[derive(Clone, Debug)]
struct DummyState {
    /// Determines the snapshot data, and changes with each executed command.
    seed: u64,
    /// Differs between nodes, so that they serialize the same state differently.
    salt: u64,
    short_sessions: ShortSessions,
}

impl StateMachine for DummyState {
    type Command = Command;
    type Output = Command;

    fn apply(&mut self, index: Index, command: &Command) -> Command {
        self.short_sessions.apply(index, *command);
        self.seed = mix(self.seed, self.salt);
        *command
    }

    fn snapshot(&self) -> Vec<u8> {
        let words = std::iter::once(self.seed).chain((1..DUMMY_DATA_WORDS).map(|word| mix(self.seed, word)));
        let (mut data, table) =
            (Vec::from_iter(words.flat_map(u64::to_le_bytes)), self.short_sessions.snapshot());
        data[size_of::<u64>()..][..table.len()].copy_from_slice(&table);
        data
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        // A scenario's initial snapshot has no data.
        if let Some((seed, rest)) = data.split_first_chunk() {
            self.short_sessions.restore(rest)?;
            self.seed = u64::from_le_bytes(*seed);
            assert!(self.snapshot() == data, "restored other data than any node has written");
        }
        Ok(())
    }
}

impl SessionStateMachine for DummyState {
    /// The simulator's own sessions never expire, and the two must agree. `ShortSessions` covers expiry.
    const MAX_SESSIONS: usize = usize::MAX;

    fn encode_output(command: &Command) -> Vec<u8> {
        command.word().to_le_bytes().to_vec()
    }

    fn decode_output(bytes: &[u8]) -> Result<Command, BoxError> {
        Command::from_word(u64::from_le_bytes(bytes.try_into()?)).ok_or("not a command".into())
    }
}

#[derive(Debug)]
pub(super) struct RecordingStateMachine {
    calls: Calls,
    sessions: Sessions<DummyState>,
    bug: Option<Bug>,
}

impl RecordingStateMachine {
    pub(super) fn new(calls: Calls, salt: u64, bug: Option<Bug>) -> Self {
        Self {
            calls,
            sessions: Sessions::new(DummyState { seed: 0, salt, short_sessions: ShortSessions::new(bug) }),
            bug,
        }
    }

    fn record_restore(&mut self) {
        self.calls.get().push(Call::RestoreSnapshot(self.sessions.snapshot()));
        if self.bug == Some(Bug::RestoreForgetsSessions) {
            self.sessions = Sessions::new(self.sessions.inner().clone());
        }
    }
}

impl StateMachine for RecordingStateMachine {
    type Command = Command;
    /// `None` if the client has since sent a later request.
    type Output = Option<Command>;

    fn apply(&mut self, index: Index, &command: &Command) -> Option<Command> {
        let session = Session::from_words([command.client().into(), 0, command.serial()]);
        let seed_before = self.sessions.inner().seed;
        let result = self.sessions.apply(index, &SessionCommand::new(Some(session), command));
        self.calls.get().push(Call::Apply {
            index,
            command,
            is_retry: self.sessions.inner().seed == seed_before,
        });
        result.ok()
    }

    fn snapshot(&self) -> Vec<u8> {
        let data = self.sessions.snapshot();
        self.calls.get().push(Call::TakeSnapshot(data.clone()));
        data
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.sessions.restore(data).map(|()| self.record_restore())
    }

    fn command_bytes(command: &Command) -> usize {
        (1 + mix(command.word(), 0) % MAX_COMMAND_BYTES) as usize
    }

    fn freeze(&self) -> FrozenState {
        self.calls.get().push(Call::TakeSnapshot(self.sessions.snapshot()));
        let state = self.sessions.freeze();
        FrozenState::new(|writer| {
            // The error is lost, as it is when a `BufWriter` is dropped.
            _ = state.write_to(writer);
            Ok(())
        })
    }

    fn restore_from(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
        self.sessions.restore_from(reader).map(|()| self.record_restore())
    }
}
