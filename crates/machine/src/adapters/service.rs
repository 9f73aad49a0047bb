//! The adapter for the state machines of `whitewater_raft::service`.

use crate::client::env::Env;
use crate::client::machine::{BoxError, Machine, Snapshot, short_type_name};
use crate::declarations::Exclusion;
use crate::protocol::Entry;
use crate::random::Random;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::{self, Debug};
use whitewater_raft::service::{SnapshotReader, StateMachine};

type CommandOf<S> = <<S as ServiceSpec>::StateMachine as StateMachine>::Command;

/// Describes how to test an unmodified [`StateMachine`]. Implement it for a unit struct `S`, and test
/// [`Service<S>`].
pub trait ServiceSpec {
    /// The state machine under test.
    type StateMachine: StateMachine<Command: Serialize + DeserializeOwned, Output: Debug>;

    /// See [`Machine::DEDUPLICATES`].
    const DEDUPLICATES: bool = false;
    /// See [`Machine::ROLLING_UPGRADES`].
    const ROLLING_UPGRADES: bool = false;
    /// See [`Machine::ROLLBACKS`].
    const ROLLBACKS: bool = false;
    /// See [`Machine::EXCLUDES`].
    const EXCLUDES: &'static [Exclusion] = &[];

    /// Creates an empty state machine.
    fn start(env: &Env) -> Self::StateMachine;

    /// Draws a command that is valid in the current state.
    fn command(machine: &Self::StateMachine, random: &mut Random) -> CommandOf<Self>;

    /// See [`Machine::state`].
    fn state(machine: &Self::StateMachine) -> impl Debug;

    /// See [`Machine::invariant`].
    ///
    /// # Errors
    ///
    /// A description of the violation.
    fn invariant(_machine: &Self::StateMachine) -> Result<(), String> {
        Ok(())
    }

    /// Encodes a command, by default as JSON. To test that an upgrade can read the old log, override this
    /// and [`ServiceSpec::decode`] with the encoding of your storage.
    ///
    /// # Errors
    ///
    /// If the command cannot be encoded.
    fn encode(command: &CommandOf<Self>) -> Result<Vec<u8>, BoxError> {
        Ok(serde_json::to_vec(command)?)
    }

    /// Reverses [`ServiceSpec::encode`].
    ///
    /// # Errors
    ///
    /// If the bytes are not a command, which fails the run.
    fn decode(bytes: &[u8]) -> Result<CommandOf<Self>, BoxError> {
        Ok(serde_json::from_slice(bytes)?)
    }
}

/// The [`Machine`] for a [`ServiceSpec`].
///
/// A node may read a snapshot with either restore method, whichever method wrote it. So the adapter alternates
/// between [`StateMachine::snapshot`] and [`StateMachine::freeze`], and likewise for restores.
pub struct Service<S: ServiceSpec> {
    machine: S::StateMachine,
    /// The index of the last applied command. It chooses the methods, so that a run is reproducible.
    last_index: u64,
}

impl<S: ServiceSpec> Debug for Service<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        S::state(&self.machine).fmt(f)
    }
}

impl<S: ServiceSpec> Machine for Service<S> {
    const DEDUPLICATES: bool = S::DEDUPLICATES;
    const ROLLING_UPGRADES: bool = S::ROLLING_UPGRADES;
    const ROLLBACKS: bool = S::ROLLBACKS;
    const EXCLUDES: &'static [Exclusion] = S::EXCLUDES;

    fn name() -> String {
        short_type_name::<S::StateMachine>()
    }

    fn start(env: &Env) -> Self {
        Self { machine: S::start(env), last_index: 0 }
    }

    fn command(&self, random: &mut Random) -> Vec<u8> {
        S::encode(&S::command(&self.machine, random))
            .unwrap_or_else(|error| panic!("cannot encode the command: {error}"))
    }

    fn describe(command: &[u8]) -> Option<String> {
        // JSON describes itself.
        let is_binary = !command.starts_with(b"{");
        serde_json::to_string(&is_binary.then(|| S::decode(command).ok())??).ok()
    }

    fn apply(&mut self, entry: &Entry) -> impl Debug {
        let command =
            S::decode(entry.command()).unwrap_or_else(|error| panic!("cannot decode the command: {error}"));
        self.last_index = entry.index();
        self.machine.apply(entry.index(), &command)
    }

    fn snapshot(&mut self) -> Snapshot {
        if self.last_index.is_multiple_of(2) {
            return self.machine.snapshot().into();
        }
        let state = self.machine.freeze();
        Snapshot::later(|| {
            state.into_bytes().unwrap_or_else(|error| panic!("cannot write the frozen state: {error}"))
        })
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        // A new replica has no index, so let the data take part in the choice.
        let choice = data.iter().fold(self.last_index, |sum, byte| sum.wrapping_add(u64::from(*byte)));
        let result = match choice.is_multiple_of(2) {
            true => self.machine.restore(data),
            false => {
                let mut reader = SnapshotReader::new(data);
                self.machine.restore_from(&mut reader).and_then(|()| reader.finish())
            }
        };
        result.map_err(|error| error as BoxError)
    }

    fn state(&self) -> impl Debug {
        S::state(&self.machine)
    }

    fn invariant(&self) -> Result<(), String> {
        S::invariant(&self.machine)
    }
}
