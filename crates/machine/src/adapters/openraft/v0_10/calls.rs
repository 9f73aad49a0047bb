//! The calls to a state machine that are specific to openraft 0.10.

use super::builder::BuilderOf;
use super::driver::Driver;
use super::responders;
use super::spec::{OpenraftSpec, SnapshotDataOf};
use super::types::{EntryOf, MetaOf};
use crate::adapters::openraft::failed;
use crate::client::machine::BoxError;
use crate::engine::script::LAST_NODE;
use crate::protocol::Entry;
use futures_util::stream;
use openraft_0_10::entry::RaftEntry;
use openraft_0_10::storage::RaftStateMachine;

/// How a machine avoids a restart behind its snapshot, if it does not store its state.
pub(super) const RECOVERY_ADVICE: &str = "keep the snapshot on disk for `get_current_snapshot`";

/// The result of an entry that no client waits for.
const NO_RESPONDER: &str = "NoResponder";

impl<S: OpenraftSpec> Driver<S> {
    /// Like `Raft::new`, this installs the machine's own snapshot if its state is older.
    pub(super) async fn recover(&mut self) -> Result<(), BoxError> {
        let current = self.machine.get_current_snapshot().await.map_err(failed("get_current_snapshot"))?;
        self.loaded_snapshot = current.as_ref().map(|current| current.meta.clone());
        let Some(newer) = current.filter(|current| current.meta.last_log_id > self.applied) else {
            return Ok(());
        };
        self.machine
            .install_snapshot(&newer.meta, newer.snapshot)
            .await
            .map_err(failed("install_snapshot"))?;
        self.check_installed(&newer.meta).await
    }

    pub(super) async fn call_apply(
        &mut self,
        batch: Vec<EntryOf<S>>,
        proposed: &[Entry],
    ) -> Result<Vec<String>, BoxError> {
        let (mut items, mut responses) = (Vec::new(), Vec::new());
        for entry in batch {
            let index = entry.index();
            // No client waits for the first membership, or for a new leader's blank entry.
            let has_client = proposed.binary_search_by_key(&index, Entry::index).is_ok();
            // A follower gets no responders. One replica alternates, so that half of its results are still compared.
            let is_follower = self.env.node() == u64::from(LAST_NODE) && !index.is_multiple_of(2);
            if has_client && is_follower {
                self.env.omit_result(index);
            }
            let (responder, response) = match has_client && !is_follower {
                true => Some(responders::next::<S>().await?).unzip(),
                false => (None, None),
            };
            items.push(Ok((entry, responder)));
            responses.push((index, response));
        }
        let mut items = items.into_iter();
        self.build.alongside(self.machine.apply(stream::iter(&mut items))).await.map_err(failed("apply"))?;
        if let Some(Ok((unread, _))) = items.next() {
            return Err(format!(
                "`apply` returned before entry {}; read the stream to its end",
                unread.index()
            )
            .into());
        }
        let mut results = Vec::new();
        for (index, response) in responses {
            results.push(match response {
                Some(response) => self.build.alongside(response.text(index)).await?,
                None => NO_RESPONDER.to_owned(),
            });
        }
        Ok(results)
    }

    pub(super) async fn snapshot_builder(&mut self) -> Result<BuilderOf<S>, BoxError> {
        // A machine may put off a routine snapshot, but not one that openraft needs.
        for force in [false, true] {
            if let Some(builder) = self.machine.try_create_snapshot_builder(force).await {
                return Ok(builder);
            }
        }
        Err("`try_create_snapshot_builder(true)` returns `None`; return a builder whenever `force` is set"
            .into())
    }

    pub(super) async fn read_snapshot(&mut self, snapshot: SnapshotDataOf<S>) -> Result<Vec<u8>, BoxError> {
        self.build.alongside(self.spec.send_snapshot(snapshot)).await.map_err(failed("send_snapshot"))
    }

    pub(super) async fn receive(&mut self, meta: &MetaOf<S>, data: &[u8]) -> Result<(), BoxError> {
        let snapshot = self.build.alongside(self.spec.receive_snapshot(data.to_vec())).await;
        let install = self.machine.install_snapshot(meta, snapshot.map_err(failed("receive_snapshot"))?);
        self.build.alongside(install).await.map_err(failed("install_snapshot"))
    }
}
