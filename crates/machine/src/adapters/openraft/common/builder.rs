//! Delays `build_snapshot`, which openraft runs in a task of its own.

use super::openraft::RaftSnapshotBuilder;
use super::openraft::storage::RaftStateMachine;
use super::spec::OpenraftSpec;
use super::types::MetaOf;
use crate::client::machine::BoxError;
use std::pin::pin;
use std::time::Duration;
use tokio::task::unconstrained;
use tokio::time::timeout;

pub(super) type BuilderOf<S> =
    <<S as OpenraftSpec>::StateMachine as RaftStateMachine<<S as OpenraftSpec>::Config>>::SnapshotBuilder;

/// A call that waits this long may need a lock that the builder holds. If it was only slow, the snapshot
/// is built earlier than planned, which openraft may also do.
const STALL_TIME: Duration = Duration::from_millis(5);

/// The progress of the latest snapshot.
pub(super) enum Build<S: OpenraftSpec> {
    Idle,
    Pending(BuilderOf<S>),
    Finished(Result<MetaOf<S>, BoxError>),
}

impl<S: OpenraftSpec> Build<S> {
    /// Awaits a call to the machine, and builds the pending snapshot meanwhile if the call stalls.
    pub(super) async fn alongside<T>(&mut self, call: impl Future<Output = T>) -> T {
        // Tokio would otherwise interrupt a long batch, which would look like a stall.
        let mut call = pin!(unconstrained(call));
        if !matches!(self, Self::Pending(_)) {
            return call.await;
        }
        match timeout(STALL_TIME, &mut call).await {
            Ok(output) => output,
            // The builder may in turn need a lock that the call holds, so both must run.
            Err(_) => tokio::join!(self.run(), call).1,
        }
    }

    /// Returns the meta of the snapshot, if one was begun.
    pub(super) async fn finish(&mut self) -> Result<Option<MetaOf<S>>, BoxError> {
        self.run().await;
        match std::mem::replace(self, Self::Idle) {
            Self::Finished(meta) => meta.map(Some),
            Self::Idle | Self::Pending(_) => Ok(None),
        }
    }

    async fn run(&mut self) {
        if let Self::Pending(builder) = self {
            let meta = builder.build_snapshot().await.map(|snapshot| snapshot.meta);
            *self = Self::Finished(meta.map_err(|error| format!("`build_snapshot` failed: {error}").into()));
        }
    }
}
