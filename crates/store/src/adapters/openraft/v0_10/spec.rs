//! What a user says about an openraft log store.

use crate::client::store::BoxError;
use crate::protocol::Limits;
use openraft_0_10::storage::RaftLogStorage;
use openraft_0_10::type_config::alias::{
    DOf, DefaultEntryOf, EntryOf, EntryPayloadOf, LogIdOf, NodeIdOf, NodeOf,
};
use openraft_0_10::{EntryPayload, RaftTypeConfig};
use std::any::{Any, type_name};
use std::collections::BTreeMap;
use std::path::Path;
use whitewater_machine::openraft_0_10::values::{default_membership_entry, default_node, default_node_id};

pub(super) type ConfigOf<S> = <S as OpenraftSpec>::Config;
pub(super) type CommandOf<S> = DOf<ConfigOf<S>>;

/// The commands of an [`OpenraftSpec`]: the type `D` of its `Config`.
pub type OpenraftCommand<S> = CommandOf<S>;

/// Describes an unmodified [`RaftLogStorage`] of openraft 0.10. Implement it for a struct `S`, and test
/// [`Openraft<S>`](super::Openraft).
///
/// Write the methods that return a future as `async fn`. They run on a multi-threaded Tokio runtime, so the
/// store may use `spawn`, `spawn_blocking` and `block_in_place`, but not `spawn_local`.
pub trait OpenraftSpec {
    /// The types from `declare_raft_types!`.
    type Config: RaftTypeConfig<Term: From<u64>>;

    /// The store under test.
    type Storage: RaftLogStorage<Self::Config>;

    /// Whether the store must refuse to open, or load correctly, after a bit of its files is flipped.
    const DETECTS_CORRUPTION: bool = false;

    /// What the store accepts. By default, the text of a command can have any characters up to U+00FF.
    const LIMITS: Limits = Limits::UNKNOWN.binary(true).conflicts(true).max_term(u64::MAX);

    /// Creates the store in the existing folder `dir`, or opens it, as your service does before it calls
    /// `Raft::new`.
    fn open(dir: &Path) -> impl Future<Output = Result<Self::Storage, BoxError>>;

    /// Releases the store's files and stops its threads. The default drops it.
    fn close(_storage: Self::Storage) -> impl Future<Output = Result<(), BoxError>> {
        async { Ok(()) }
    }

    /// Wraps text in a command.
    fn command(text: String) -> CommandOf<Self>;

    /// Returns the text in a command.
    fn text(command: &CommandOf<Self>) -> String;

    /// The ID of the node with this number, from 1 to 4. IDs must ascend. By default, it is the number.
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

    /// Returns the command in an entry, unless it is blank or a membership.
    ///
    /// # Panics
    ///
    /// By default, if `Entry` or `Payload` is a type of your own.
    fn command_in(entry: &EntryOf<Self::Config>) -> Option<&CommandOf<Self>> {
        let payload: Option<&EntryPayloadOf<Self::Config>> = (entry as &dyn Any)
            .downcast_ref::<DefaultEntryOf<Self::Config>>()
            .and_then(|entry| (&entry.payload as &dyn Any).downcast_ref());
        let payload = payload.unwrap_or_else(|| {
            let name = type_name::<EntryOf<Self::Config>>();
            panic!("no default for entries of type `{name}`; implement `command_in`")
        });
        if let EntryPayload::Normal(command) = payload { Some(command) } else { None }
    }
}
