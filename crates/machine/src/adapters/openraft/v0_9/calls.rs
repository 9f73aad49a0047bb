//! The calls to a state machine that are specific to openraft 0.9.

use super::builder::BuilderOf;
use super::driver::Driver;
use super::spec::OpenraftSpec;
use super::types::{EntryOf, MetaOf};
use crate::adapters::openraft::failed;
use crate::client::machine::BoxError;
use crate::protocol::Entry;
use openraft::storage::RaftStateMachine;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncSeek, AsyncSeekExt, AsyncWriteExt};

/// How a machine avoids a restart behind its snapshot, if it does not store its state.
pub(super) const RECOVERY_ADVICE: &str = "load the snapshot at start";

impl<S: OpenraftSpec> Driver<S> {
    pub(super) async fn recover(&mut self) -> Result<(), BoxError> {
        let current = self.machine.get_current_snapshot().await.map_err(failed("get_current_snapshot"))?;
        self.loaded_snapshot = current.map(|current| current.meta);
        Ok(())
    }

    pub(super) async fn call_apply(
        &mut self,
        batch: Vec<EntryOf<S>>,
        _proposed: &[Entry],
    ) -> Result<Vec<String>, BoxError> {
        let count = batch.len();
        let results = self.build.alongside(self.machine.apply(batch)).await.map_err(failed("apply"))?;
        if results.len() != count {
            return Err(format!(
                "`apply` returned {} results for {count} entries; return one for each, \
                 including blank and membership entries",
                results.len()
            )
            .into());
        }
        Ok(results.iter().map(|result| format!("{result:?}")).collect())
    }

    pub(super) async fn snapshot_builder(&mut self) -> Result<BuilderOf<S>, BoxError> {
        Ok(self.machine.get_snapshot_builder().await)
    }

    pub(super) async fn read_snapshot(
        &mut self,
        mut snapshot: impl AsyncRead + AsyncSeek + Unpin,
    ) -> Result<Vec<u8>, BoxError> {
        let mut data = Vec::new();
        snapshot.rewind().await.map_err(failed("SnapshotData::seek"))?;
        snapshot.read_to_end(&mut data).await.map_err(failed("SnapshotData::read"))?;
        Ok(data)
    }

    /// Like openraft, this leaves the position at the end of the data.
    pub(super) async fn receive(&mut self, meta: &MetaOf<S>, data: &[u8]) -> Result<(), BoxError> {
        let machine = &mut self.machine;
        let calls = async {
            // A new leader's transfer replaces an unfinished one, whose data is dropped without a shutdown.
            if meta.last_log_id.as_ref().is_some_and(|id| id.index.is_multiple_of(2)) {
                let mut abandoned =
                    machine.begin_receiving_snapshot().await.map_err(failed("begin_receiving_snapshot"))?;
                // It stands for a longer snapshot, which a stream that parses its data may reject.
                _ = abandoned.write_all(&data.repeat(2)).await;
                _ = abandoned.flush().await;
            }
            let mut snapshot =
                machine.begin_receiving_snapshot().await.map_err(failed("begin_receiving_snapshot"))?;
            snapshot.write_all(data).await.map_err(failed("SnapshotData::write"))?;
            snapshot.shutdown().await.map_err(failed("SnapshotData::shutdown"))?;
            machine.install_snapshot(meta, snapshot).await.map_err(failed("install_snapshot"))
        };
        self.build.alongside(calls).await
    }
}
