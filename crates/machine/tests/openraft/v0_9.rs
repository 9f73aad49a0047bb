//! The ledger as a state machine of openraft 0.9.

#[path = "ledger.rs"]
mod ledger;

use self::ledger::{Builder, Ledger, Spec, assert_fails};
use crate::{VARIANT, Variant, is};
use ::openraft;
use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, EntryPayload, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError,
    StoredMembership, TokioRuntime,
};
use serde_json::{Value, json};
use std::cell::Cell;
use std::io::Cursor;
use whitewater_machine::internal::{Host, LocalHost};
use whitewater_machine::{Openraft, OpenraftSpec};

openraft::declare_raft_types!(Config: D = u64, R = u64, NodeId = u32, AsyncRuntime = TokioRuntime);

type Meta = SnapshotMeta<u32, BasicNode>;
type Membership = StoredMembership<u32, BasicNode>;
type StorageResult<T> = Result<T, StorageError<u32>>;
type Entry = openraft::Entry<Config>;
type LogId = openraft::LogId<u32>;

const SEEDS: u64 = 300;

thread_local! {
    static IS_RECEIVING: Cell<bool> = const { Cell::new(false) };
}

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
        let is_receiving = IS_RECEIVING.replace(true);
        assert!(!(is_receiving && is(Variant::KeepsAbandonedTransfer)), "a transfer is in progress");
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Box<Cursor<Vec<u8>>>) -> StorageResult<()> {
        IS_RECEIVING.set(false);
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
fn a_transfer_may_be_abandoned() {
    assert_fails::<false>(Variant::KeepsAbandonedTransfer, "a transfer is in progress");
}

#[test]
fn a_snapshot_that_was_stored_without_its_state_is_not_installed_again() {
    assert_eq!(interrupted_install(Variant::BuilderCopiesState), Value::Null);
    let error = interrupted_install(Variant::DoesNotLoadSnapshot).to_string();
    assert!(error.contains("which openraft does not install again"), "{error}");
}

/// Restarts a replica that has stored a leader's snapshot, sends that again, and returns the error.
fn interrupted_install(variant: Variant) -> Value {
    VARIANT.set(variant);
    let mut host = LocalHost::<Openraft<Spec<true>>>::default();
    let mut call = |mut request: Value| {
        (request["now_ms"], request["seed"]) = (0.into(), 0.into());
        json!(
            host.call(&serde_json::from_value(request).expect("a valid request"))
                .expect("a local host answers")
        )
    };
    call(json!({"call": "start", "node": 2}));
    call(json!({"call": "apply", "entries": [{"index": 1, "term": 1, "time_ms": 0, "command": "NQ=="}]}));
    call(json!({"call": "snapshot"}));
    let data = call(json!({"call": "persist"}))["data"].take();
    // Both replicas share the thread's disk, so this one finds the snapshot there.
    call(json!({"call": "start", "node": 3}));
    call(json!({"call": "restore", "index": 1, "term": 1, "data": data}))["error"].take()
}

#[test]
fn a_durable_machine_must_not_restart_behind_its_snapshot() {
    assert_fails::<true>(Variant::DoesNotLoadSnapshot, "load the snapshot at start");
}
