//! Calls a state machine as openraft does, and checks what openraft relies on.

use super::builder::Build;
use super::convert::{self, EntryOf, LogIdOf, MembershipOf, MetaOf, Transfer};
use super::spec::OpenraftSpec;
use crate::client::env::Env;
use crate::client::machine::BoxError;
use crate::protocol::Entry;
use openraft::entry::RaftPayload;
use openraft::storage::RaftStateMachine;
use openraft::{LogIdOptionExt, MessageSummary, RaftLogId, StoredMembership};
use std::fmt::Display;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

/// The result of an entry that an installed snapshot already contained. It is never compared.
const SKIPPED: &str = "InSnapshot";

pub(super) struct Driver<S: OpenraftSpec> {
    /// Declared before the machine, so that it is dropped first: it may use the machine's files.
    pub(super) build: Build<S>,
    pub(super) machine: S::StateMachine,
    pub(super) spec: S,
    env: Env,
    /// What `applied_state` must return.
    pub(super) applied: Option<LogIdOf<S>>,
    pub(super) membership: MembershipOf<S>,
    /// The last entry when the latest snapshot was begun or installed. The next may not be older.
    snapshot_floor: Option<LogIdOf<S>>,
}

impl<S: OpenraftSpec> Driver<S> {
    pub(super) async fn start(env: &Env) -> Result<Self, BoxError> {
        let (spec, mut machine) = S::start(env).await;
        let (applied, membership) = machine.applied_state().await.map_err(failed("applied_state"))?;
        machine.get_current_snapshot().await.map_err(failed("get_current_snapshot"))?;
        Ok(Self {
            build: Build::Idle,
            machine,
            spec,
            env: env.clone(),
            applied,
            membership,
            snapshot_floor: None,
        })
    }

    /// Returns the `Debug` output of each entry's result.
    pub(super) async fn apply(&mut self, entries: &[Entry]) -> Result<Vec<String>, BoxError> {
        let first_index = self.applied.next_index();
        let mut batch = Vec::new();
        // A snapshot that was built late can end after the index at which Whitewater began it.
        for entry in entries.iter().filter(|entry| entry.index() >= first_index) {
            let skipped = first_index + batch.len() as u64..entry.index();
            batch.extend(skipped.map(|index| convert::skipped_entry::<S>(entry.term(), index)));
            batch.push(convert::entry::<S>(entry)?);
        }
        // A replica that applies one entry at a time does so with blank entries too.
        let last = if entries.len() == 1 { batch.pop() } else { None };
        let mut results = self.apply_converted(batch).await?;
        results.extend(self.apply_converted(last.into_iter().collect()).await?);
        let take_result = |entry: &Entry| match entry.index().checked_sub(first_index) {
            Some(offset) => std::mem::take(&mut results[offset as usize]),
            None => SKIPPED.to_owned(),
        };
        Ok(entries.iter().map(take_result).collect())
    }

    async fn apply_converted(&mut self, batch: Vec<EntryOf<S>>) -> Result<Vec<String>, BoxError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        for entry in &batch {
            self.applied = Some(entry.get_log_id().clone());
            if let Some(membership) = entry.get_membership() {
                self.membership = StoredMembership::new(self.applied.clone(), membership.clone());
            }
        }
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
        self.check_applied_state("apply").await?;
        Ok(results.iter().map(|result| format!("{result:?}")).collect())
    }

    pub(super) async fn begin_snapshot(&mut self) -> Result<(), BoxError> {
        // Whitewater may abandon a snapshot, but openraft finishes each before it begins the next.
        self.build.finish().await?;
        self.snapshot_floor.clone_from(&self.applied);
        self.build = Build::Pending(self.machine.get_snapshot_builder().await);
        Ok(())
    }

    pub(super) async fn finish_snapshot(&mut self) -> Result<Vec<u8>, BoxError> {
        let built = self.build.finish().await?.ok_or("no snapshot was begun")?;
        self.snapshot_floor = self.snapshot_floor.take().max(built.last_log_id);
        // Followers get the current snapshot: openraft discards the data that the builder returns.
        self.current_snapshot("build_snapshot").await?.encode()
    }

    pub(super) async fn install(&mut self, bytes: &[u8]) -> Result<(), BoxError> {
        let Transfer { source, meta, data } = Transfer::<S>::decode(bytes)?;
        // A snapshot that was built late may have taken the replica past this one, which openraft ignores.
        if meta.last_log_id <= self.applied {
            return Ok(());
        }
        // Whitewater offers a replica a snapshot again only if it restarted at an earlier index. openraft never does.
        if S::DURABLE && (source == self.env.node() || self.env.restores_again()) {
            return Err(format!(
                "restarts at {}, behind its snapshot at {}, which purges the log; \
                 store the state in `apply`, or load the snapshot at start",
                self.applied.summary(),
                meta.last_log_id.summary()
            )
            .into());
        }
        self.build.alongside(receive::<S>(&mut self.machine, &meta, &data)).await?;
        (self.applied, self.membership) = (meta.last_log_id.clone(), meta.last_membership.clone());
        self.snapshot_floor.clone_from(&self.applied);
        self.check_applied_state("install_snapshot").await?;
        let current = self.current_snapshot("install_snapshot").await?;
        // A machine may encode the snapshot again, with its maps in another order.
        if current.meta == meta && sorted(current.data) != sorted(data) {
            return Err("after `install_snapshot`, `get_current_snapshot` returns the installed meta with \
                        other data; store the data too"
                .into());
        }
        Ok(())
    }

    /// Comparing replicas cannot replace this check, because all of them may forget the same thing.
    async fn check_applied_state(&mut self, call: &str) -> Result<(), BoxError> {
        let (applied, membership) =
            self.build.alongside(self.machine.applied_state()).await.map_err(failed("applied_state"))?;
        let (what, found, expected) = if applied != self.applied {
            ("log ID", applied.summary(), self.applied.summary())
        // After a crash, openraft allows the membership to be ahead of the log ID.
        } else if membership != self.membership && membership.log_id() <= &applied {
            ("membership", membership.summary(), self.membership.summary())
        } else {
            return Ok(());
        };
        Err(format!(
            "store the {what} in `{call}`: `applied_state` then returns {found} instead of {expected}"
        )
        .into())
    }

    async fn current_snapshot(&mut self, call: &str) -> Result<Transfer<S>, BoxError> {
        let current = self.build.alongside(self.machine.get_current_snapshot()).await;
        let mut current = current.map_err(failed("get_current_snapshot"))?.ok_or_else(|| {
            format!("after `{call}`, `get_current_snapshot` returns `None`; store the snapshot in `{call}`")
        })?;
        let last = &current.meta.last_log_id;
        if *last < self.snapshot_floor {
            return Err(format!(
                "after `{call}`, `get_current_snapshot` returns {} instead of {}; \
                 store each snapshot, unless a newer one is stored",
                last.summary(),
                self.snapshot_floor.summary()
            )
            .into());
        }
        if *last > self.applied {
            return Err(format!(
                "after `{call}`, `get_current_snapshot` returns {}, which is not applied; use the log ID {}",
                last.summary(),
                self.applied.summary()
            )
            .into());
        }
        let mut data = Vec::new();
        current.snapshot.rewind().await.map_err(failed("SnapshotData::seek"))?;
        current.snapshot.read_to_end(&mut data).await.map_err(failed("SnapshotData::read"))?;
        Ok(Transfer { source: self.env.node(), meta: current.meta, data })
    }
}

/// Like openraft, this leaves the position at the end of the data.
async fn receive<S: OpenraftSpec>(
    machine: &mut S::StateMachine,
    meta: &MetaOf<S>,
    data: &[u8],
) -> Result<(), BoxError> {
    let mut snapshot =
        machine.begin_receiving_snapshot().await.map_err(failed("begin_receiving_snapshot"))?;
    snapshot.write_all(data).await.map_err(failed("SnapshotData::write"))?;
    snapshot.shutdown().await.map_err(failed("SnapshotData::shutdown"))?;
    machine.install_snapshot(meta, snapshot).await.map_err(failed("install_snapshot"))
}

fn failed<E: Display>(call: &'static str) -> impl FnOnce(E) -> BoxError {
    move |error| format!("`{call}` failed: {error}").into()
}

fn sorted(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.sort_unstable();
    bytes
}
