//! What a user says about an openraft state machine.

use crate::adapters::openraft::default_node_id;
use crate::client::env::Env;
use crate::client::machine::BoxError;
use crate::declarations::Exclusion;
use crate::random::Random;
use openraft::RaftTypeConfig;
use openraft::storage::RaftStateMachine;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite};

pub(super) type CommandOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::D;
pub(super) type NodeIdOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::NodeId;
pub(super) type NodeOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::Node;

/// The commands of an [`OpenraftSpec`]: the type `D` of its `Config`.
pub type OpenraftCommand<S> = CommandOf<S>;

/// Describes how to test an unmodified [`RaftStateMachine`] of openraft 0.9. Implement it for a
/// struct `S`, and test [`Openraft<S>`](super::Openraft). `S` holds any handle through which your service
/// reads the state.
///
/// Write the methods that return a future as `async fn`. They run on a current-thread Tokio runtime.
pub trait OpenraftSpec: Sized + 'static {
    /// The types from `declare_raft_types!`.
    type Config: RaftTypeConfig<
            D: Serialize + DeserializeOwned,
            R: Debug,
            SnapshotData: AsyncRead + AsyncWrite + AsyncSeek + Unpin,
        >;
    /// The state machine under test. For a `RaftStorage`, this is openraft's `Adaptor`.
    type StateMachine: RaftStateMachine<Self::Config>;

    /// Whether the machine keeps its state or its snapshot in [`Env::dir`], and loads it at start.
    const DURABLE: bool = false;
    /// See [`Machine::DEDUPLICATES`](crate::Machine::DEDUPLICATES).
    const DEDUPLICATES: bool = false;
    /// See [`Machine::ROLLING_UPGRADES`](crate::Machine::ROLLING_UPGRADES).
    const ROLLING_UPGRADES: bool = false;
    /// See [`Machine::ROLLBACKS`](crate::Machine::ROLLBACKS).
    const ROLLBACKS: bool = false;
    /// See [`Machine::EXCLUDES`](crate::Machine::EXCLUDES).
    const EXCLUDES: &'static [Exclusion] = &[];

    /// Opens the state machine, as your service does before it calls `Raft::new`.
    fn start(env: &Env) -> impl Future<Output = (Self, Self::StateMachine)>;

    /// Draws a command that is valid in the current state.
    fn command(
        &self,
        machine: &Self::StateMachine,
        random: &mut Random,
    ) -> impl Future<Output = CommandOf<Self>>;

    /// See [`Machine::state`](crate::Machine::state). Leave out the last applied log ID and the
    /// membership, which the adapter reads from `applied_state`.
    fn state(&self, machine: &Self::StateMachine) -> impl Future<Output = impl Debug>;

    /// See [`Machine::invariant`](crate::Machine::invariant).
    fn invariant(&self, _machine: &Self::StateMachine) -> impl Future<Output = Result<(), String>> {
        async { Ok(()) }
    }

    /// The ID of the node with this number, from 1 to 5. By default, it is the number.
    ///
    /// # Panics
    ///
    /// By default, if `NodeId` is neither an unsigned integer nor a string.
    #[must_use]
    fn node_id(number: u8) -> NodeIdOf<Self> {
        default_node_id(number)
    }

    /// What a membership says about the node with this number, such as its address.
    #[must_use]
    fn node(_number: u8) -> NodeOf<Self> {
        Default::default()
    }

    /// Encodes a command, by default as JSON. To test that an upgrade can read the old log, override this
    /// and [`OpenraftSpec::decode`] with the encoding of your storage.
    ///
    /// # Errors
    ///
    /// If the command cannot be encoded.
    fn encode(command: &CommandOf<Self>) -> Result<Vec<u8>, BoxError> {
        Ok(serde_json::to_vec(command)?)
    }

    /// Reverses [`OpenraftSpec::encode`].
    ///
    /// # Errors
    ///
    /// If the bytes are not a command, which fails the run.
    fn decode(bytes: &[u8]) -> Result<CommandOf<Self>, BoxError> {
        Ok(serde_json::from_slice(bytes)?)
    }
}
