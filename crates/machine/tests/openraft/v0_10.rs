//! The ledger as a state machine of openraft 0.10.

#[path = "ledger.rs"]
mod ledger;

use self::ledger::{Builder, Ledger, assert_fails, first_failure};
use crate::{Variant, is};
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias;
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use openraft_0_10 as openraft;
use std::io::{self, Cursor};
use whitewater_machine::openraft_0_10::{Openraft, OpenraftSpec};

// The store's test has the default leader ID.
openraft::declare_raft_types!(
    Config: D = u64, R = u64, NodeId = u32, LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u32>
);

type Entry = alias::EntryOf<Config>;
type LogId = alias::LogIdOf<Config>;
type Membership = alias::StoredMembershipOf<Config>;
type Meta = alias::SnapshotMetaOf<Config>;
type Snapshot = alias::SnapshotOf<Config, Cursor<Vec<u8>>>;

const SEEDS: u64 = 150;

fn meta(last_log_id: Option<LogId>, last_membership: Membership) -> Meta {
    Meta { last_log_id, last_membership }
}

fn snapshot((meta, bytes): (Meta, Vec<u8>)) -> Snapshot {
    Snapshot { meta, snapshot: Cursor::new(bytes) }
}

impl RaftSnapshotBuilder<Config> for Builder {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        Ok(snapshot(self.build().await))
    }
}

impl RaftStateMachine<Config> for Ledger {
    type SnapshotData = Cursor<Vec<u8>>;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok(self.position().await)
    }

    async fn apply<E>(&mut self, mut entries: E) -> io::Result<()>
    where
        E: Stream<Item = io::Result<EntryResponder<Config>>> + Unpin + OptionalSend,
    {
        while let Some((mut entry, responder)) = entries.try_next().await? {
            let is_membership = matches!(entry.payload, EntryPayload::Membership(_));
            if responder.is_none() && !is_membership && is(Variant::ExecutesOnlyForClients) {
                entry.payload = EntryPayload::Blank;
            }
            let result = self.execute(entry).await;
            match responder {
                Some(_) if is_membership && is(Variant::IgnoresMembershipResponder) => {}
                Some(responder) if is(Variant::RespondsLater) => {
                    tokio::spawn(async move { responder.send(result) });
                }
                Some(responder) => responder.send(result),
                None => {}
            }
            if is(Variant::ReadsOneEntry) {
                break;
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        let declines = is(Variant::NeverBuildsSnapshots) || (is(Variant::DefersSnapshots) && !force);
        if declines { None } else { Some(self.builder().await) }
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.builder().await
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Cursor<Vec<u8>>) -> io::Result<()> {
        assert_eq!(snapshot.position(), 0, "a machine may read from the position");
        self.install(meta, snapshot.get_ref()).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.stored_snapshot().map(snapshot))
    }
}

#[test]
fn a_machine_may_defer_responses_and_snapshots() {
    for variant in [Variant::RespondsLater, Variant::DefersSnapshots] {
        assert_eq!(first_failure::<false>(variant), None, "{variant:?}");
    }
}

#[test]
fn state_must_not_depend_on_the_responder() {
    assert_fails::<false>(Variant::ExecutesOnlyForClients, "symptom: State");
}

#[test]
fn broken_contract_names_its_remedy() {
    assert_fails::<false>(Variant::IgnoresMembershipResponder, "call `send` on every responder");
    assert_fails::<false>(Variant::ReadsOneEntry, "read the stream to its end");
    assert_fails::<false>(Variant::NeverBuildsSnapshots, "whenever `force` is set");
}

#[test]
fn a_durable_machine_must_keep_its_snapshot_but_need_not_load_it() {
    assert_eq!(first_failure::<true>(Variant::DoesNotLoadSnapshot), None);
    assert_fails::<true>(Variant::LosesSnapshot, "keep the snapshot on disk");
}
