//! A deposed leader that goes on sending a batch, from a log that its successor has overwritten.

use super::{RpcResult, Store, Types, run};
use openraft::error::{InstallSnapshotError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};
use openraft::raft::{InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::{Config, EmptyNode, Entry, EntryPayload, LogId, Raft, RaftNetwork, RaftNetworkFactory, Vote};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

const CALL_TIME: Duration = Duration::from_millis(10);
const LAST_INDEX: u64 = 9;

/// Node 1 leads five voters, but reaches only node 2. The scripted node 3 wins term 2 with nodes 4 and 5.
#[test]
fn deposed_leader_makes_a_follower_commit_entries_that_were_overwritten() {
    run(async {
        let start = |id, store: &Store, follower| {
            let config = Config { enable_elect: false, ..Config::default() };
            Raft::new(id, config.into(), Link { to: 0, follower }, store.clone(), store.clone())
        };
        let follower_store = Store::default();
        let follower = start(2, &follower_store, None).await.expect("it starts");
        let leader = start(1, &Store::default(), Some(follower.clone())).await.expect("it starts");
        leader.initialize(BTreeSet::from([1, 2, 3, 4, 5])).await.expect("the store is empty");
        leader.wait(None).current_leader(1, "election").await.expect("all grant their votes");
        for _ in 2..=LAST_INDEX {
            leader.client_write_ff(()).await.expect("it leads");
        }
        while follower_store.log.borrow().len() < 4 {
            sleep(CALL_TIME / 2).await;
        }

        let vote = Vote::new_committed(2, 3);
        let log_id = |index| LogId::new(vote.leader_id, index);
        let entries = (1..=LAST_INDEX)
            .map(|index| Entry { log_id: log_id(index), payload: EntryPayload::Blank })
            .collect();
        let request =
            AppendEntriesRequest { vote, prev_log_id: Some(LogId::default()), entries, leader_commit: None };
        assert!(leader.append_entries(request).await.expect("it runs").is_success());
        sleep(CALL_TIME * 10).await;

        // The follower's last entry is from term 2, so node 3 finds that their logs match.
        let last = follower_store.log.borrow().last().map(|entry| entry.log_id);
        assert_eq!(last.map(|log_id| log_id.leader_id), Some(vote.leader_id));
        let heartbeat =
            AppendEntriesRequest { vote, prev_log_id: last, entries: Vec::new(), leader_commit: last };
        assert!(follower.append_entries(heartbeat).await.expect("it runs").is_success());
        follower
            .wait(None)
            .applied_index(last.map(|log_id| log_id.index), "commit")
            .await
            .expect("it applies its log");
        let entry = follower_store.log.borrow()[2].clone();
        assert_eq!((entry.log_id.leader_id.term, entry.payload), (1, EntryPayload::Normal(())));
    });
}

/// Carries one entry in each call, and only to node 2.
#[derive(Clone)]
struct Link {
    to: u64,
    follower: Option<Raft<Types>>,
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Self {
        Self { to, ..self.clone() }
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        let follower = self.follower.as_ref().filter(|_| self.to == 2);
        let follower = follower.ok_or_else(|| Unreachable::new(&std::io::Error::other("no link")))?;
        let partial_end = (request.entries.len() > 1).then(|| request.entries[0].log_id);
        request.entries.truncate(1);
        sleep(CALL_TIME).await;
        let response = follower.append_entries(request).await.expect("it runs");
        let is_partial = response.is_success() && partial_end.is_some();
        Ok(if is_partial { AppendEntriesResponse::PartialSuccess(partial_end) } else { response })
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> RpcResult<VoteResponse<u64>> {
        Ok(VoteResponse { vote: request.vote, vote_granted: true, last_log_id: None })
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        unreachable!("the log is too short for a snapshot")
    }
}
