//! Calls a state machine as openraft does, and checks what openraft relies on.
//!
//! The calls follow `storage/helper.rs` and `core/sm/worker.rs` of openraft 0.9.25 and 0.10.2. Only the checks make
//! further ones, to `applied_state` and `get_current_snapshot`.

use super::builder::Build;
use super::calls::RECOVERY_ADVICE;
use super::convert::{self, Transfer};
use super::openraft::LogIdOptionExt;
use super::openraft::storage::RaftStateMachine;
use super::spec::OpenraftSpec;
use super::types::{self, EntryOf, LogIdOf, MembershipOf, MetaOf};
use crate::adapters::openraft::failed;
use crate::client::env::Env;
use crate::client::machine::BoxError;
use crate::protocol::Entry;
use std::fmt::Display;

/// The result of an entry that an installed snapshot already contained. It is never compared.
const SKIPPED: &str = "InSnapshot";

pub(super) struct Driver<S: OpenraftSpec> {
    /// Declared before the machine, so that it is dropped first: it may use the machine's files.
    pub(super) build: Build<S>,
    pub(super) machine: S::StateMachine,
    pub(super) spec: S,
    pub(super) env: Env,
    /// What `applied_state` must return.
    pub(super) applied: Option<LogIdOf<S>>,
    pub(super) membership: MembershipOf<S>,
    /// The last entry when the latest snapshot was begun or installed. The next may not be older.
    snapshot_floor: Option<LogIdOf<S>>,
    /// What `get_current_snapshot` returned at the start, until a snapshot is begun.
    pub(super) loaded_snapshot: Option<MetaOf<S>>,
}

impl<S: OpenraftSpec> Driver<S> {
    pub(super) async fn start(env: &Env) -> Result<Self, BoxError> {
        let (spec, mut machine) = S::start(env).await;
        let (applied, membership) = machine.applied_state().await.map_err(failed("applied_state"))?;
        let mut driver = Self {
            build: Build::Idle,
            machine,
            spec,
            env: env.clone(),
            applied,
            membership,
            snapshot_floor: None,
            loaded_snapshot: None,
        };
        driver.recover().await?;
        Ok(driver)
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
        let mut results = self.apply_converted(batch, entries).await?;
        results.extend(self.apply_converted(last.into_iter().collect(), entries).await?);
        let take_result = |entry: &Entry| match entry.index().checked_sub(first_index) {
            Some(offset) => std::mem::take(&mut results[offset as usize]),
            None => SKIPPED.to_owned(),
        };
        Ok(entries.iter().map(take_result).collect())
    }

    /// The entries of `batch` that are not among `proposed` are openraft's own.
    async fn apply_converted(
        &mut self,
        batch: Vec<EntryOf<S>>,
        proposed: &[Entry],
    ) -> Result<Vec<String>, BoxError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        for entry in &batch {
            self.applied = Some(types::id_of::<S>(entry));
            if let Some(membership) = types::membership_in::<S>(entry) {
                self.membership = membership;
            }
        }
        let results = self.call_apply(batch, proposed).await?;
        self.check_applied_state("apply").await?;
        Ok(results)
    }

    pub(super) async fn begin_snapshot(&mut self) -> Result<(), BoxError> {
        // Whitewater may abandon a snapshot, but openraft finishes each before it begins the next.
        self.build.finish().await?;
        self.snapshot_floor.clone_from(&self.applied);
        // A node that has applied nothing since its stored snapshot sends that one, which must have survived the restart.
        self.build = match self.loaded_snapshot.take().filter(|loaded| loaded.last_log_id == self.applied) {
            Some(loaded) => Build::Finished(Ok(loaded)),
            None => Build::Pending(self.snapshot_builder().await?),
        };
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
                 store the state in `apply`, or {RECOVERY_ADVICE}",
                id_text(self.applied.as_ref()),
                id_text(meta.last_log_id.as_ref())
            )
            .into());
        }
        // A crash in `install_snapshot` can leave the snapshot without its state. `update_snapshot` then ignores it.
        if let Some(loaded) =
            self.loaded_snapshot.as_ref().filter(|loaded| loaded.last_log_id >= meta.last_log_id)
        {
            return Err(format!(
                "restarts at {}, behind its snapshot at {}, which openraft does not install again; {RECOVERY_ADVICE}",
                id_text(self.applied.as_ref()),
                id_text(loaded.last_log_id.as_ref())
            )
            .into());
        }
        self.receive(&meta, &data).await?;
        self.check_installed(&meta).await?;
        let current = self.current_snapshot("install_snapshot").await?;
        // A machine may encode the snapshot again, with its maps in another order.
        if current.meta == meta && sorted(current.data) != sorted(data) {
            return Err("after `install_snapshot`, `get_current_snapshot` returns the installed meta with \
                        other data; store the data too"
                .into());
        }
        Ok(())
    }

    pub(super) async fn check_installed(&mut self, meta: &MetaOf<S>) -> Result<(), BoxError> {
        (self.applied, self.membership) = (meta.last_log_id.clone(), meta.last_membership.clone());
        self.snapshot_floor.clone_from(&self.applied);
        self.check_applied_state("install_snapshot").await
    }

    /// Comparing replicas cannot replace this check, because all of them may forget the same thing.
    async fn check_applied_state(&mut self, call: &str) -> Result<(), BoxError> {
        let (applied, membership) =
            self.build.alongside(self.machine.applied_state()).await.map_err(failed("applied_state"))?;
        let (what, found, expected) = if applied != self.applied {
            ("log ID", id_text(applied.as_ref()), id_text(self.applied.as_ref()))
        // After a crash, openraft allows the membership to be ahead of the log ID.
        } else if membership != self.membership && membership.log_id() <= &applied {
            (
                "membership",
                types::membership_text::<S>(&membership),
                types::membership_text::<S>(&self.membership),
            )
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
        let current = current.map_err(failed("get_current_snapshot"))?.ok_or_else(|| {
            format!("after `{call}`, `get_current_snapshot` returns `None`; store the snapshot in `{call}`")
        })?;
        let last = &current.meta.last_log_id;
        if *last < self.snapshot_floor {
            return Err(format!(
                "after `{call}`, `get_current_snapshot` returns {} instead of {}; \
                 store each snapshot, unless a newer one is stored",
                id_text(last.as_ref()),
                id_text(self.snapshot_floor.as_ref())
            )
            .into());
        }
        if *last > self.applied {
            return Err(format!(
                "after `{call}`, `get_current_snapshot` returns {}, which is not applied; use the log ID {}",
                id_text(last.as_ref()),
                id_text(self.applied.as_ref())
            )
            .into());
        }
        let data = self.read_snapshot(current.snapshot).await?;
        Ok(Transfer { source: self.env.node(), meta: current.meta, data })
    }
}

fn id_text(id: Option<impl Display>) -> String {
    id.map_or("None".to_owned(), |id| id.to_string())
}

fn sorted(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.sort_unstable();
    bytes
}
