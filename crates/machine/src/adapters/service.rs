//! The adapter for the state machines of `whitewater_raft::service`.

use crate::client::env::Env;
use crate::client::machine::{BoxError, Machine, Snapshot, short_type_name};
use crate::protocol::Entry;
use crate::random::Random;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::{self, Debug};
use whitewater_raft::service::StateMachine;

type CommandOf<S> = <<S as ServiceSpec>::StateMachine as StateMachine>::Command;

/// Describes how to test an unmodified [`StateMachine`]. Implement it for a unit struct `S`, and test
/// [`Service<S>`].
pub trait ServiceSpec {
    /// The state machine under test.
    type StateMachine: StateMachine<Command: Serialize + DeserializeOwned, Output: Debug>;

    /// See [`Machine::DEDUPLICATES`].
    const DEDUPLICATES: bool = false;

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
pub struct Service<S: ServiceSpec>(S::StateMachine);

impl<S: ServiceSpec> Debug for Service<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        S::state(&self.0).fmt(f)
    }
}

impl<S: ServiceSpec> Machine for Service<S> {
    const DEDUPLICATES: bool = S::DEDUPLICATES;

    fn name() -> String {
        short_type_name::<S::StateMachine>()
    }

    fn start(env: &Env) -> Self {
        Self(S::start(env))
    }

    fn command(&self, random: &mut Random) -> Vec<u8> {
        S::encode(&S::command(&self.0, random))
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
        self.0.apply(entry.index(), &command)
    }

    fn snapshot(&mut self) -> Snapshot {
        self.0.snapshot().into()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.0.restore(data).map_err(|error| error as BoxError)
    }

    fn state(&self) -> impl Debug {
        S::state(&self.0)
    }

    fn invariant(&self) -> Result<(), String> {
        S::invariant(&self.0)
    }
}
