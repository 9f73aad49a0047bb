//! The ledger as a state machine of openraft 0.9.

#[path = "ledger.rs"]
mod ledger;

use self::ledger::{Builder, Ledger, assert_fails};
use crate::{Variant, is};
use ::openraft;
use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, EntryPayload, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError,
    StoredMembership, TokioRuntime,
};
use std::io::Cursor;
use whitewater_machine::{Openraft, OpenraftSpec};

openraft::declare_raft_types!(Config: D = u64, R = u64, NodeId = u32, AsyncRuntime = TokioRuntime);

type Meta = SnapshotMeta<u32, BasicNode>;
type Membership = StoredMembership<u32, BasicNode>;
type StorageResult<T> = Result<T, StorageError<u32>>;
type Entry = openraft::Entry<Config>;
type LogId = openraft::LogId<u32>;

const SEEDS: u64 = 300;

fn meta(last_log_id: Option<LogId>, last_membership: Membership) -> Meta {
    Meta { last_log_id, last_membership, snapshot_id: format!("{last_log_id:?}") }
}

fn snapshot((meta, bytes): (Meta, Vec<u8>)) -> Snapshot<Config> {
    Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }
}

impl RaftSnapshotBuilder<Config> for Builder {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Config>> {
        Ok(snapshot(self.build().await))
    }
}

impl RaftStateMachine<Config> for Ledger {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId>, Membership)> {
        Ok(self.position().await)
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<u64>>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut results = Vec::new();
        for entry in entries {
            let is_omitted = entry.payload == EntryPayload::Blank && is(Variant::OmitsBlankResults);
            let result = self.execute(entry).await;
            results.extend((!is_omitted).then_some(result));
        }
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.builder().await
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Box<Cursor<Vec<u8>>>) -> StorageResult<()> {
        self.install(meta, snapshot.get_ref()).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Config>>> {
        Ok(self.stored_snapshot().map(snapshot))
    }
}

#[test]
fn every_entry_needs_a_result() {
    assert_fails::<false>(Variant::OmitsBlankResults, "returned 1 results for 2 entries");
}

#[test]
fn a_durable_machine_must_not_restart_behind_its_snapshot() {
    assert_fails::<true>(Variant::DoesNotLoadSnapshot, "load the snapshot at start");
}
