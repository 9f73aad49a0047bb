//! What a user says about an openraft log store.

use crate::client::store::BoxError;
use crate::protocol::Limits;
use openraft::RaftTypeConfig;
use openraft::storage::RaftLogStorage;
use std::any::{Any, type_name};
use std::path::Path;

pub(super) type CommandOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::D;
pub(super) type NodeIdOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::NodeId;
pub(super) type NodeOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::Node;

/// The commands of an [`OpenraftSpec`]: the type `D` of its `Config`.
pub type OpenraftCommand<S> = CommandOf<S>;

/// Describes an unmodified [`RaftLogStorage`] of openraft 0.9. Implement it for a struct `S`, and test
/// [`Openraft<S>`](super::Openraft).
///
/// Write the methods that return a future as `async fn`. They run on a multi-threaded Tokio runtime, so the
/// store may use `spawn`, `spawn_blocking` and `block_in_place`, but not `spawn_local`.
pub trait OpenraftSpec {
    /// The types from `declare_raft_types!`. The entry type must be the default, because openraft has no
    /// trait that reads the command in an entry.
    type Config: RaftTypeConfig<Entry = openraft::Entry<Self::Config>>;

    /// The store under test. For a `RaftStorage`, this is openraft's `Adaptor`.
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
    /// By default, if `NodeId` is not an unsigned integer.
    #[must_use]
    fn node_id(number: u8) -> NodeIdOf<Self> {
        let candidates: [&dyn Any; 6] = [
            &number,
            &u16::from(number),
            &u32::from(number),
            &u64::from(number),
            &u128::from(number),
            &usize::from(number),
        ];
        candidates.into_iter().find_map(<dyn Any>::downcast_ref).cloned().unwrap_or_else(|| {
            panic!("no default for IDs of type `{}`; implement `node_id`", type_name::<NodeIdOf<Self>>())
        })
    }

    /// What a membership says about the node with this number, such as its address.
    #[must_use]
    fn node(_number: u8) -> NodeOf<Self> {
        Default::default()
    }
}
