//! Calls a log store as openraft does, and checks what openraft relies on.
//!
//! The calls follow `storage/helper.rs`, `core/raft_core.rs` and `replication` of openraft 0.9.25 and 0.10.2.

use super::calls::{Log, REPAIRS_LAST_ID, TRUNCATE_CALL};
use super::convert;
use super::openraft::storage::RaftLogStorage;
use super::openraft::{LogIdOptionExt, RaftLogReader};
use super::spec::OpenraftSpec;
use super::types::{self, LogIdOf};
use crate::adapters::openraft::failed;
use crate::client::store::BoxError;
use crate::client::wrong_read::WrongRead;
use crate::protocol::{Entry, EntryId, Loaded, ORDINARY_BYTES, log_text};
use std::ops::Range;
use std::path::Path;

pub(super) struct Driver<S: OpenraftSpec> {
    pub(super) log: Log<S>,
    /// The last purged log ID that `get_log_state` must return.
    purged: Option<LogIdOf<S>>,
    /// The IDs of the entries after it.
    log_ids: Vec<LogIdOf<S>>,
    /// The log ID that was loaded or saved as committed.
    committed: Option<LogIdOf<S>>,
    /// True if the store has loaded a last log ID before its purged one. Openraft then repeats the purge.
    must_repeat_purge: bool,
}

impl<S: OpenraftSpec> Driver<S> {
    pub(super) async fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        let log = Log::new(S::open(dir).await?).await;
        let mut driver =
            Self { log, purged: None, log_ids: Vec::new(), committed: None, must_repeat_purge: false };
        match driver.load().await {
            Ok(loaded) => Ok((driver, loaded)),
            Err(error) => {
                // The store's threads must stop before the next folder is opened. The first error says more.
                let _ = driver.log.close().await;
                Err(error)
            }
        }
    }

    /// Reads in the order of openraft's `get_initial_state`.
    async fn load(&mut self) -> Result<Loaded, BoxError> {
        let vote = self.log.read_vote().await?;
        let (term, vote) = convert::term_and_vote::<S>(vote)?;
        self.committed = self.log.storage.read_committed().await.map_err(failed("read_committed"))?;
        let state = self.log.storage.get_log_state().await.map_err(failed("get_log_state"))?;
        let (purged, last) = (state.last_purged_log_id, state.last_log_id);
        if last < purged && !REPAIRS_LAST_ID {
            return Err(format!(
                "`get_log_state` returns {}, so `Raft::new` fails; \
                 end the log no earlier than its purged ID",
                Self::state_text(&purged, &last)
            )
            .into());
        }
        let range = purged.next_index()..last.next_index();
        // Openraft never reads a purged entry, so a store may keep those in any state.
        let entries = match range.is_empty() {
            true => Vec::new(),
            false => {
                let entries = self.log.reader().try_get_log_entries(range.clone()).await;
                entries.map_err(failed("try_get_log_entries"))?
            }
        };
        self.must_repeat_purge = last < purged;
        self.purged = purged;
        self.log_ids = entries.iter().map(types::id_of::<S>).collect();
        let mut log = Vec::from_iter(entries.iter().map(convert::from_openraft::<S>));
        if !log.iter().map(|entry| entry.index).eq(range.clone()) || !self.is_last(&last) {
            return Err(format!(
                "`get_log_state` returns {}, but `try_get_log_entries({range:?})` returns {}",
                Self::state_text(&self.purged, &last),
                entries_text(&log)
            )
            .into());
        }
        self.check_loaded_purge()?;
        // Whitewater reports a damaged ID as a corrupt entry, which says more.
        if self.log_ids.iter().all(convert::is_possible::<S>) && self.log_ids.is_sorted() {
            self.check_loaded_commit()?;
            self.log.check_key_ids(&self.log_ids).await?;
        }
        // Whitewater's log begins at index 1. If entry 0 is damaged, it stays, and is reported as corrupt.
        log.retain(|entry| *entry != initial_entry());
        Ok(Loaded { term, vote, snapshot: None, log })
    }

    /// Whitewater does not see the purged ID, but openraft sends it to followers as `prev_log_id`.
    fn check_loaded_purge(&self) -> Result<(), BoxError> {
        let Some(purged) = &self.purged else { return Ok(()) };
        let is_ahead =
            self.log_ids.first().is_some_and(|first| types::term::<S>(first) < types::term::<S>(purged));
        if is_ahead || !convert::is_possible::<S>(purged) {
            return Err(
                format!("`get_log_state` returns the purged log ID {purged}, which no entry had").into()
            );
        }
        Ok(())
    }

    /// At startup, openraft applies the log up to the committed ID, and fails if an entry is missing.
    fn check_loaded_commit(&self) -> Result<(), BoxError> {
        let is_purged =
            |id: &LogIdOf<S>| id.index < self.purged.next_index() && Some(id) <= self.purged.as_ref();
        match &self.committed {
            Some(id) if !is_purged(id) && !self.log_ids.contains(id) => Err(format!(
                "`read_committed` returns {id}, which is not in the log {}",
                Self::state_text(&self.purged, &self.last())
            )
            .into()),
            Some(_) | None => Ok(()),
        }
    }

    pub(super) async fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        let vote = convert::vote::<S>(term, vote)?;
        self.log.storage.save_vote(&vote).await.map_err(failed("save_vote"))
    }

    pub(super) async fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        let next_index = self.last().next_index();
        // A new follower receives the initial membership with its first entries.
        let initial = (next_index == 0).then(initial_entry);
        let entries = Vec::from_iter(initial.into_iter().chain(entries.iter().cloned()));
        let Some(first) = entries.first() else { return Ok(()) };
        // Whitewater has checked the loaded entries, so only the purged ID can be wrong.
        if first.index != next_index {
            return Err(format!(
                "the log must continue at index {}, but `get_log_state` returned {}",
                first.index,
                Self::state_text(&self.purged, &self.last())
            )
            .into());
        }
        let batch = Vec::from_iter(entries.iter().map(convert::to_openraft::<S>));
        self.log_ids.extend(batch.iter().map(types::id_of::<S>));
        self.log.append(batch).await?;
        // An error here would count as the refusal of a large value, so `read` checks those.
        if entries.iter().all(|entry| entry.data.len() <= ORDINARY_BYTES as usize) {
            self.check_readable(next_index..self.last().next_index(), &entries).await.map_err(WrongRead)?;
        }
        Ok(self.check_log_state("append").await.map_err(WrongRead)?)
    }

    pub(super) async fn truncate(&mut self, index: u64) -> Result<(), BoxError> {
        // The entries behind a conflicting snapshot were deleted before its purge.
        if index == self.last().next_index() {
            return Ok(());
        }
        let position = self.log_ids.iter().position(|id| id.index == index);
        let position =
            position.ok_or_else(|| format!("cannot truncate at {index}, which is not in the log"))?;
        let first_deleted = self.log_ids.split_off(position).swap_remove(0);
        self.log.truncate(self.last(), first_deleted).await?;
        self.check_log_state(TRUNCATE_CALL).await
    }

    pub(super) async fn purge(&mut self, index: u64, term: u64) -> Result<(), BoxError> {
        let id = types::log_id::<S>(term, index);
        match &self.purged {
            Some(purged) if purged.index == index && *purged != id => {
                return Err(
                    format!("`get_log_state` returned the purged log ID {purged} instead of {id}").into()
                );
            }
            // Openraft purges only beyond the purged ID that it knows.
            Some(purged) if purged.index >= index && !self.must_repeat_purge => return Ok(()),
            _ => {}
        }
        // Like `install_full_snapshot`, this first deletes a log that conflicts with the snapshot.
        if self.log_ids.iter().any(|local| local.index == index && *local != id) {
            // The initial membership is committed.
            self.truncate(self.purged.next_index().max(self.committed.next_index()).max(1)).await?;
        }
        // A node commits entries before it takes a snapshot of them, but not before it installs one.
        if self.log_ids.contains(&id) && self.committed.as_ref() < Some(&id) {
            self.committed = Some(id.clone());
            self.log.storage.save_committed(Some(id.clone())).await.map_err(failed("save_committed"))?;
        }
        self.log.storage.purge(id.clone()).await.map_err(failed("purge"))?;
        self.log_ids.retain(|id| id.index > index);
        (self.purged, self.must_repeat_purge) = (Some(id), false);
        self.check_log_state("purge").await
    }

    pub(super) async fn read(&mut self, first: u64, last: u64) -> Result<Vec<Entry>, BoxError> {
        // Openraft looks up one entry with an inclusive range, and replicates through a reader.
        let entries = match first == last {
            true => self
                .log
                .reader()
                .try_get_log_entries(first..=last)
                .await
                .map_err(failed("try_get_log_entries")),
            false => self.log.replicate(first..last + 1).await,
        };
        Ok(entries?.iter().map(convert::from_openraft::<S>).collect())
    }

    fn last(&self) -> Option<LogIdOf<S>> {
        self.log_ids.last().or(self.purged.as_ref()).cloned()
    }

    /// An empty log should end at its purged ID. An earlier ID is accepted if openraft repairs that at
    /// startup, because a failure here would hide every bug that follows a purge.
    fn is_last(&self, last: &Option<LogIdOf<S>>) -> bool {
        *last == self.last()
            || (REPAIRS_LAST_ID && self.log_ids.is_empty() && last.next_index() < self.purged.next_index())
    }

    async fn check_readable(&mut self, range: Range<u64>, written: &[Entry]) -> Result<(), BoxError> {
        for (call, read) in self.log.reads(range.clone()).await? {
            let read = Vec::from_iter(read.iter().map(convert::from_openraft::<S>));
            if read == written {
                continue;
            }
            let (found, expected) = (entries_text(&read), entries_text(written));
            let difference = match found == expected {
                true => "other data; check that `text` reverses `command`".to_owned(),
                false => format!("{found} instead of {expected}"),
            };
            return Err(format!("after `append`, `{call}({range:?})` returns {difference}").into());
        }
        Ok(())
    }

    async fn check_log_state(&mut self, call: &str) -> Result<(), BoxError> {
        let state = self.log.storage.get_log_state().await.map_err(failed("get_log_state"))?;
        if state.last_purged_log_id == self.purged && self.is_last(&state.last_log_id) {
            return Ok(());
        }
        Err(format!(
            "after `{call}`, `get_log_state` returns {} instead of {}",
            Self::state_text(&state.last_purged_log_id, &state.last_log_id),
            Self::state_text(&self.purged, &self.last())
        )
        .into())
    }

    fn state_text(purged: &Option<LogIdOf<S>>, last: &Option<LogIdOf<S>>) -> String {
        let text = |id: &Option<LogIdOf<S>>| id.as_ref().map_or("None".to_owned(), ToString::to_string);
        format!("(purged {}, last {})", text(purged), text(last))
    }
}

/// The membership that begins every log of openraft.
fn initial_entry() -> Entry {
    Entry::new(0, 0, "")
}

/// Formats entries as `index:term`.
fn entries_text(entries: &[Entry]) -> String {
    const MAX_LISTED: usize = 12;
    if entries.len() > MAX_LISTED {
        return log_text(&Vec::from_iter(entries.iter().map(EntryId::of)));
    }
    let ids = Vec::from_iter(entries.iter().map(|entry| format!("{}:{}", entry.index, entry.term)));
    if ids.is_empty() { "no entries".to_owned() } else { ids.join(" ") }
}
