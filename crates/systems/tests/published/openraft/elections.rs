//! Clusters of openraft nodes that elect no leader, although a majority is connected.

use super::{RpcResult, Store, Types, run};
use openraft::error::{InstallSnapshotError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};
use openraft::raft::{InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::{Config, EmptyNode, Entry, EntryPayload, Raft, RaftNetwork, RaftNetworkFactory};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A hundred election timeouts.
const LONG_WAIT: Duration = Duration::from_secs(30);

#[test]
fn leader_that_restarts_before_its_removal_is_committed_deadlocks_the_cluster() {
    for restarts in [false, true] {
        run(async {
            let cluster = Cluster::led_by_node_1(2).await;
            cluster.drops_single_voter_entry.set(true);
            timeout(Duration::from_millis(20), cluster.node(1).change_membership([2], false))
                .await
                .expect_err("its last entry is dropped");
            if restarts {
                cluster.node(1).shutdown().await.expect("it runs");
                cluster.start(1).await;
            }
            cluster.drops_single_voter_entry.set(false);
            assert_eq!(cluster.commits_after_a_while().await, !restarts);
        });
    }
}

/// Nodes 2, 3 and 4 are connected, and the leader reaches only node 2.
#[test]
fn leader_without_a_quorum_blocks_elections() {
    run(async {
        let cluster = Cluster::led_by_node_1(5).await;
        cluster.node(5).shutdown().await.expect("it runs");
        cluster.cut_from_node_1.replace(vec![3, 4]);
        assert!(!cluster.commits_after_a_while().await);
        cluster.cut_from_node_1.borrow_mut().push(2);
        assert!(cluster.commits_after_a_while().await);
    });
}

#[derive(Default)]
struct Cluster {
    nodes: RefCell<BTreeMap<u64, Raft<Types>>>,
    stores: BTreeMap<u64, Store>,
    cut_from_node_1: RefCell<Vec<u64>>,
    drops_single_voter_entry: Cell<bool>,
}

impl Cluster {
    async fn led_by_node_1(size: u64) -> Rc<Self> {
        let stores = (1..=size).map(|id| (id, Store::default())).collect();
        let cluster = Rc::new(Self { stores, ..Self::default() });
        for id in 1..=size {
            cluster.start(id).await;
        }
        cluster.node(1).initialize(BTreeSet::from_iter(1..=size)).await.expect("the store is empty");
        sleep(Duration::from_secs(1)).await;
        cluster.node(1).client_write(()).await.expect("it leads");
        cluster
    }

    async fn start(self: &Rc<Self>, id: u64) {
        let store = &self.stores[&id];
        let link = Link { cluster: Rc::clone(self), from: id, to: id };
        let raft = Raft::new(id, Config::default().into(), link, store.clone(), store.clone())
            .await
            .expect("it starts");
        self.nodes.borrow_mut().insert(id, raft);
    }

    fn node(&self, id: u64) -> Raft<Types> {
        self.nodes.borrow()[&id].clone()
    }

    async fn commits_after_a_while(&self) -> bool {
        sleep(LONG_WAIT).await;
        for id in self.stores.keys() {
            if let Ok(Ok(_)) = timeout(LONG_WAIT, self.node(*id).client_write(())).await {
                return true;
            }
        }
        false
    }
}

struct Link {
    cluster: Rc<Cluster>,
    from: u64,
    to: u64,
}

impl Link {
    async fn receiver(&self, is_dropped: bool) -> Result<Raft<Types>, Unreachable> {
        sleep(Duration::from_millis(1)).await;
        let is_cut = self.from.min(self.to) == 1
            && self.cluster.cut_from_node_1.borrow().contains(&self.from.max(self.to));
        if is_cut || is_dropped {
            // The caller's timeout ends the call.
            sleep(LONG_WAIT).await;
            return Err(Unreachable::new(&std::io::Error::other("timed out")));
        }
        Ok(self.cluster.node(self.to))
    }
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Self {
        Self { cluster: Rc::clone(&self.cluster), from: self.from, to }
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        let has_single_voter = |entry: &Entry<Types>| matches!(&entry.payload, EntryPayload::Membership(members) if members.voter_ids().count() == 1);
        let is_dropped =
            self.cluster.drops_single_voter_entry.get() && request.entries.iter().any(has_single_voter);
        self.receiver(is_dropped)
            .await?
            .append_entries(request)
            .await
            .map_err(|error| Unreachable::new(&error).into())
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> RpcResult<VoteResponse<u64>> {
        self.receiver(false).await?.vote(request).await.map_err(|error| Unreachable::new(&error).into())
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        unreachable!("the log is too short for a snapshot")
    }
}
