//! The network of a node without peers.

use openraft_0_10::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft_0_10::network::RPCOption;
#[allow(
    deprecated,
    unused_imports,
    reason = "pre-releases need this; in releases, the glob below hides it"
)]
use openraft_0_10::raft::AppendEntriesResponse as AppendResult;
use openraft_0_10::type_config::alias::SnapshotOf;
use openraft_0_10::{RaftNetworkFactory, RaftNetworkV2, RaftTypeConfig};

pub(super) struct NoNetwork;

pub(super) enum NoPeer {}

impl<C: RaftTypeConfig> RaftNetworkFactory<C> for NoNetwork {
    type Network = NoPeer;

    async fn new_client(&mut self, target: C::NodeId, _: &C::Node) -> NoPeer {
        unreachable!("node {target} is not a member")
    }
}

// A glob takes precedence only from an inner scope.
const _: () = {
    use openraft_0_10::raft::*;

    impl<C: RaftTypeConfig> RaftNetworkV2<C> for NoPeer {
        type SnapshotData = ();

        async fn append_entries(
            &mut self,
            _: AppendEntriesRequest<C>,
            _: RPCOption,
        ) -> Result<AppendResult<C>, RPCError<C>> {
            match *self {}
        }

        async fn vote(&mut self, _: VoteRequest<C>, _: RPCOption) -> Result<VoteResponse<C>, RPCError<C>> {
            match *self {}
        }

        async fn full_snapshot(
            &mut self,
            _: C::Vote,
            _: SnapshotOf<C, ()>,
            _: impl Future<Output = ReplicationClosed>,
            _: RPCOption,
        ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
            match *self {}
        }
    }
};
