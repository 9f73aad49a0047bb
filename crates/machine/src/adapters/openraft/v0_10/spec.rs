//! What a user says about an openraft state machine.

use super::values::{default_membership_entry, default_node, default_node_id, downcast};
use crate::client::env::Env;
use crate::client::machine::BoxError;
use crate::declarations::Exclusion;
use crate::random::Random;
use openraft_0_10::RaftTypeConfig;
use openraft_0_10::storage::RaftStateMachine;
use openraft_0_10::type_config::alias::{self, EntryOf, LogIdOf, NodeIdOf, NodeOf};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::{Any, type_name};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Cursor;
use std::mem::take;

pub(super) type ConfigOf<S> = <S as OpenraftSpec>::Config;
pub(super) type CommandOf<S> = alias::DOf<ConfigOf<S>>;
pub(super) type SnapshotDataOf<S> = alias::SnapshotDataOf<ConfigOf<S>, <S as OpenraftSpec>::StateMachine>;

/// The commands of an [`OpenraftSpec`]: the type `D` of its `Config`.
pub type OpenraftCommand<S> = CommandOf<S>;

/// Describes how to test an unmodified [`RaftStateMachine`] of openraft 0.10. Implement it for a
/// struct `S`, and test [`Openraft<S>`](super::Openraft). `S` holds any handle through which your service
/// reads the state.
///
/// Write the methods that return a future as `async fn`. They run on a current-thread Tokio runtime.
pub trait OpenraftSpec: Sized + 'static {
    /// The types from `declare_raft_types!`. Its `AsyncRuntime` must run on Tokio.
    type Config: RaftTypeConfig<D: Serialize + DeserializeOwned, R: Debug, Term: From<u64>>;
    /// The state machine under test.
    type StateMachine: RaftStateMachine<Self::Config>;

    /// Whether the machine keeps its state or its snapshot in [`Env::dir`].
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
    fn node_id(number: u8) -> NodeIdOf<Self::Config> {
        default_node_id(number)
    }

    /// What a membership says about the node with this number, such as its address.
    ///
    /// # Panics
    ///
    /// By default, if `Node` is a type of your own.
    #[must_use]
    fn node(number: u8) -> NodeOf<Self::Config> {
        default_node(number)
    }

    /// The entry that makes these nodes the voters.
    ///
    /// # Panics
    ///
    /// By default, if `Membership` is a type of your own.
    #[must_use]
    fn membership_entry(
        log_id: LogIdOf<Self::Config>,
        voters: BTreeMap<NodeIdOf<Self::Config>, NodeOf<Self::Config>>,
    ) -> EntryOf<Self::Config> {
        default_membership_entry::<Self::Config>(log_id, voters)
    }

    /// Reads a snapshot's content, as your network does to send it. The default serves `Cursor<Vec<u8>>` and `Vec<u8>`.
    fn send_snapshot(
        &self,
        mut snapshot: SnapshotDataOf<Self>,
    ) -> impl Future<Output = Result<Vec<u8>, BoxError>> {
        let snapshot: &mut dyn Any = &mut snapshot;
        let bytes = match snapshot.downcast_mut::<Cursor<Vec<u8>>>() {
            Some(cursor) => Some(take(cursor.get_mut())),
            None => snapshot.downcast_mut().map(take),
        };
        async { bytes.ok_or_else(unknown_snapshot_type::<Self>) }
    }

    /// Reverses [`OpenraftSpec::send_snapshot`] on the replica that installs the snapshot.
    fn receive_snapshot(
        &self,
        bytes: Vec<u8>,
    ) -> impl Future<Output = Result<SnapshotDataOf<Self>, BoxError>> {
        let snapshot = downcast(Cursor::new(bytes.clone())).or_else(|| downcast(bytes));
        async { snapshot.ok_or_else(unknown_snapshot_type::<Self>) }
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

fn unknown_snapshot_type<S: OpenraftSpec>() -> BoxError {
    let name = type_name::<SnapshotDataOf<S>>();
    format!("no default for snapshots of type `{name}`; implement `send_snapshot` and `receive_snapshot`")
        .into()
}
