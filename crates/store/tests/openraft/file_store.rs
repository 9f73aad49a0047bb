//! The part of the store that is the same in all versions, and its tests.

use super::openraft::{BasicNode, EntryPayload, LogState};
use super::{Config, FIRST_ID, LogEntry, LogId, Openraft, OpenraftSpec, Vote, decode_id};
use crate::variant::*;
use crate::{Calls, Contents, Id, Payload};
use std::collections::BTreeMap;
use std::io;
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::Notify;
use whitewater_store::{BoxError, Entry, Loaded, Store};

pub(super) static LOG_CALLS: Calls = Calls::new();

fn encode_id(id: LogId) -> Id {
    (id.leader_id.term, id.leader_id.node_id, id.index)
}

#[derive(Clone)]
pub(super) struct FileStore<const BUG: u8> {
    dir: PathBuf,
    contents: Arc<Mutex<Contents>>,
    voted: Arc<Notify>,
}

impl<const BUG: u8> FileStore<BUG> {
    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().expect("no holder panics")
    }

    fn save(&self) {
        let write = || self.contents().write(&self.dir).expect("the folder is writable");
        // A real node may run this variant in a local task, where tokio forbids `block_in_place`.
        if BUG == RECORDS_CALLS { write() } else { tokio::task::block_in_place(write) }
    }

    pub(super) fn record(call: &'static str) {
        if BUG == RECORDS_CALLS {
            LOG_CALLS.record(call);
        }
    }

    pub(super) fn committed(&self) -> Option<LogId> {
        Self::record("read_committed");
        self.contents().committed.map(decode_id)
    }

    pub(super) fn set_committed(&self, id: Option<LogId>) {
        Self::record("save_committed");
        self.contents().committed = id.map(encode_id);
    }

    pub(super) fn limited_entries(&self, start: u64, end: u64) -> Vec<LogEntry> {
        Self::record("limited_get_log_entries");
        self.entries(start..end.min(start + if BUG == LIMITED_READ_IS_EMPTY { 0 } else { 2 }))
    }

    pub(super) fn reader(&self) -> Self {
        Self::record("get_log_reader");
        let mut reader = self.clone();
        if BUG == READER_IS_A_COPY {
            reader.contents = Arc::new(self.contents().clone().into());
        }
        reader
    }

    pub(super) fn entries(&self, range: impl RangeBounds<u64>) -> Vec<LogEntry> {
        let decode = |(id, payload): (Id, Payload)| LogEntry {
            log_id: decode_id(id),
            payload: match payload {
                Payload::Blank => EntryPayload::Blank,
                Payload::Command(text) => EntryPayload::Normal(text),
                Payload::Voters(voters) => {
                    let nodes = BTreeMap::from_iter(voters.iter().map(|id| (*id, BasicNode::new(id))));
                    EntryPayload::Membership(nodes.into())
                }
            },
        };
        let contents = self.contents();
        let records = contents.log.range(range).skip((BUG == READS_TOO_LITTLE).into());
        records.map(|(_, record)| decode(record.clone())).collect()
    }

    pub(super) fn state(&self) -> LogState<Config> {
        Self::record("get_log_state");
        let Contents { purged, log, .. } = &*self.contents();
        let last =
            log.values().last().map(|(id, _)| *id).or(purged.filter(|_| BUG != EMPTY_LOG_HAS_NO_LAST_ID));
        LogState { last_purged_log_id: purged.map(decode_id), last_log_id: last.map(decode_id) }
    }

    pub(super) fn vote(&self) -> Option<Vote> {
        self.contents().vote.map(|(term, node, committed)| Vote { committed, ..Vote::new(term, node) })
    }

    pub(super) fn set_vote(&self, vote: &Vote) {
        Self::record("save_vote");
        assert!(self.vote() < Some(*vote), "{vote} is not greater than the saved vote");
        self.contents().vote = Some((vote.leader_id.term, vote.leader_id.node_id, vote.committed));
        self.save();
        self.voted.notify_waiters();
    }

    pub(super) fn add(
        &self,
        entries: impl IntoIterator<Item = LogEntry>,
        callback: impl FnOnce(io::Result<()>) + Send + 'static,
    ) {
        Self::record("append");
        let mut records = BTreeMap::new();
        for entry in entries {
            let payload = match entry.payload {
                EntryPayload::Blank => Payload::Blank,
                EntryPayload::Normal(text) => Payload::Command(text),
                EntryPayload::Membership(membership) => Payload::Voters(membership.voter_ids().collect()),
            };
            records.insert(entry.log_id.index, (encode_id(entry.log_id), payload));
        }
        if BUG != READABLE_ONLY_AFTER_FLUSH {
            self.contents().log.append(&mut records);
        }
        let (store, voted) = (self.clone(), Arc::clone(&self.voted).notified_owned());
        tokio::spawn(async move {
            if matches!(BUG, READABLE_ONLY_AFTER_FLUSH | FLUSHES_WITH_NEXT_VOTE) {
                voted.await;
            }
            store.contents().log.append(&mut records);
            match BUG {
                FAILS_FLUSH => callback(Err(io::Error::other("no space"))),
                DROPS_CALLBACK => drop(callback),
                _ => callback(store.contents().write(&store.dir)),
            }
        });
    }

    pub(super) fn has(&self, id: LogId) -> bool {
        let Contents { purged, log, .. } = &*self.contents();
        log.get(&id.index).map(|record| record.0).or(*purged) == Some(encode_id(id))
    }

    pub(super) fn delete_from(&self, index: u64) {
        Self::record("truncate");
        self.contents().log.split_off(&(index + u64::from(BUG == TRUNCATES_TOO_LITTLE)));
        self.save();
    }

    pub(super) fn delete_up_to(&self, upto: LogId) {
        Self::record("purge");
        self.contents().purge_count += 1;
        self.contents().log.retain(|index, _| *index > upto.index);
        self.contents().purged = (BUG != FORGETS_PURGE).then(|| encode_id(upto));
        self.save();
    }
}

impl<const BUG: u8> OpenraftSpec for FileStore<BUG> {
    type Config = Config;
    type Storage = Self;

    async fn open(dir: &Path) -> Result<Self, BoxError> {
        Ok(Self {
            dir: dir.to_owned(),
            contents: Arc::new(Contents::read(dir)?.into()),
            voted: Arc::default(),
        })
    }

    fn node(number: u8) -> BasicNode {
        BasicNode::new(number)
    }

    fn command(text: String) -> String {
        text
    }

    fn text(command: &String) -> String {
        command.clone()
    }
}

pub(super) type Correct = Openraft<FileStore<CORRECT>>;

pub(super) fn entries() -> Vec<Entry> {
    vec![Entry::new(1, 1, ""), Entry::new(2, 1, ""), Entry::new(3, 2, "a\0"), Entry::new(4, 2, "b")]
}

/// The error's text, with log IDs as openraft 0.9 writes them.
fn message(error: BoxError) -> String {
    error.to_string().replace("N0.", "N0-").replace("N1.", "N1-")
}

/// Replaces the last entry and purges the first two.
pub(super) fn workload<const BUG: u8>(dir: &Path) -> Result<(), BoxError> {
    let (mut store, _) = Openraft::<FileStore<BUG>>::open(dir)?;
    store.vote(3, 0)?;
    store.vote(3, 1)?;
    store.append(&entries())?;
    store.truncate(4)?;
    store.append(&[Entry::new(4, 3, "c")])?;
    store.compact(2, 1)?;
    store.sync()?;
    store.close()
}

/// Opens a folder that holds [`entries`], after `damage` has changed it.
pub(super) fn open_damaged(damage: impl FnOnce(&mut Contents)) -> Result<Loaded, BoxError> {
    let dir = tempfile::tempdir()?;
    let (mut store, _) = Correct::open(dir.path())?;
    store.append(&entries())?;
    store.close()?;
    let mut contents = Contents::read(dir.path())?;
    damage(&mut contents);
    contents.write(dir.path())?;
    Ok(Correct::open(dir.path())?.1)
}

#[test]
fn reopened_store_loads_what_was_written() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    assert_eq!(Correct::open(dir.path())?.1, Loaded::default());
    workload::<CORRECT>(dir.path())?;
    let (mut store, loaded) = Correct::open(dir.path())?;
    assert_eq!((loaded.term, loaded.vote), (3, 1));
    assert_eq!(loaded.log, [Entry::new(3, 2, "a\0"), Entry::new(4, 3, "c")]);
    store.vote(4, 0)?;
    store.close()?;
    let loaded = Correct::open(dir.path())?.1;
    assert_eq!((loaded.term, loaded.vote), (4, 0));
    Ok(())
}

#[test]
fn log_begins_with_a_membership_and_empty_data_is_no_command() -> Result<(), BoxError> {
    let loaded = open_damaged(|contents| {
        let voters = Payload::Voters([1, 2, 3, 4].into());
        assert_eq!(contents.log[&0], (FIRST_ID, voters.clone()));
        assert_eq!(contents.log[&1], ((1, 1, 1), Payload::Blank));
        assert_eq!(contents.log[&2], ((1, 1, 2), voters));
    })?;
    assert_eq!(loaded.log, entries());
    Ok(())
}

#[test]
fn purge_past_the_end_is_checked_but_not_repeated_after_a_restart() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    Correct::open(dir.path())?.0.compact(7, 2)?;
    let (mut store, _) = Correct::open(dir.path())?;
    let error = store.compact(7, 1).map_err(message).unwrap_err();
    assert_eq!(error, "`get_log_state` returned the purged log ID T2-N1-7 instead of T1-N1-7");
    let error = store.append(&[Entry::new(6, 2, "a")]).map_err(message).unwrap_err();
    assert!(error.starts_with("the log must continue at index 6"), "{error}");
    store.compact(7, 2)?;
    store.append(&[Entry::new(8, 2, "a")])?;
    store.sync()?;
    assert_eq!(Correct::open(dir.path())?.1.log, [Entry::new(8, 2, "a")]);
    assert_eq!(Contents::read(dir.path())?.purge_count, 1);
    Ok(())
}

#[test]
fn conflicting_snapshot_deletes_the_log_before_its_purge() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    let (mut store, _) = Correct::open(dir.path())?;
    store.append(&entries())?;
    store.sync()?;
    assert_eq!(store.read_back(2, 3)?, entries()[1..3]);
    store.compact(3, 5)?;
    assert!(Contents::read(dir.path())?.log.is_empty());
    store.truncate(4)?;
    store.append(&[Entry::new(4, 5, "c")])?;
    assert_eq!(store.read_back(4, 4)?, [Entry::new(4, 5, "c")]);
    Ok(())
}

#[test]
fn broken_contract_fails_the_request() {
    type Workload = fn(&Path) -> Result<(), BoxError>;
    let cases: [(Workload, &str); 7] = [
        (workload::<READER_IS_A_COPY>, "`try_get_log_entries(0..5)` returns no entries"),
        (workload::<LIMITED_READ_IS_EMPTY>, "`limited_get_log_entries(0..5)` returns no entries"),
        (workload::<FAILS_FLUSH>, "no space"),
        (workload::<DROPS_CALLBACK>, "`append` failed"),
        (workload::<TRUNCATES_TOO_LITTLE>, "last T2-N1-4) instead of (purged None, last T2-N1-3)"),
        (workload::<FORGETS_PURGE>, "after `purge`, `get_log_state` returns (purged None,"),
        (workload::<READS_TOO_LITTLE>, "returns 1:1 2:1 3:2 4:2 instead of 0:0 1:1 2:1 3:2 4:2"),
    ];
    for (workload, expected) in cases {
        let error = workload(tempfile::tempdir().unwrap().path()).map_err(message).unwrap_err();
        assert!(error.contains(expected), "{error:?} lacks {expected:?}");
    }
}

#[test]
fn inconsistent_store_does_not_open() {
    type Damage = fn(&mut Contents);
    let cases: [(Damage, &str); 7] = [
        (
            |contents| contents.committed = Some((2, 1, 5)),
            "`read_committed` returns T2-N1-5, which is not in",
        ),
        (
            |contents| contents.committed = Some((1, 1, 3)),
            "`read_committed` returns T1-N1-3, which is not in",
        ),
        (|contents| drop(contents.log.remove(&0)), "`try_get_log_entries(0..5)` returns 1:1 2:1 3:2 4:2"),
        (|contents| drop(contents.log.remove(&2)), "`try_get_log_entries(0..5)` returns 0:0 1:1 3:2 4:2"),
        (|contents| contents.purged = Some((1, 0, 2)), "purged log ID T1-N0-2, which no entry had"),
        (|contents| contents.purged = Some((2, 1, 1)), "purged log ID T2-N1-1, which no entry had"),
        (|contents| contents.vote = Some((1, 9, false)), "which was never saved"),
    ];
    for (damage, expected) in cases {
        let error = open_damaged(damage).map_err(message).unwrap_err();
        assert!(error.contains(expected), "{error:?} lacks {expected:?}");
    }
}

#[test]
fn damage_outside_the_text_changes_the_data() {
    let cases = [
        (FIRST_ID, Payload::Blank),
        ((1, 2, 1), Payload::Blank),
        ((1, 1, 1), Payload::Command(String::new())),
        ((1, 1, 2), Payload::Voters([1].into())),
    ];
    for record in cases {
        let index = record.0.2;
        let loaded = open_damaged(|contents| drop(contents.log.insert(index, record))).unwrap();
        let entry = loaded.log.iter().find(|entry| entry.index == index).unwrap();
        assert!(entry.data.starts_with("damaged"), "{entry:?}");
    }
}
