//! Drives the openraft adapter on a small store that keeps everything in one file.

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{
    BasicNode, CommittedLeaderId, EntryPayload, LogId, LogState, Membership, OptionalSend, RaftLogReader,
    StorageError, Vote,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io::{self, Cursor};
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use whitewater_store::{BoxError, Entry, Loaded, Openraft, OpenraftSpec, Store};

openraft::declare_raft_types!(Config: D = String, R = ());

type Outcome<T> = Result<T, StorageError<u64>>;

const CORRECT: u8 = 0;
const FAILS_FLUSH: u8 = 1;
const DROPS_CALLBACK: u8 = 2;
const TRUNCATES_TOO_LITTLE: u8 = 3;
const FORGETS_PURGE: u8 = 4;
const READS_TOO_LITTLE: u8 = 5;
const EMPTY_LOG_HAS_NO_LAST_ID: u8 = 6;

/// A log ID as its term, leader and index. Openraft's own types implement serde only with a feature.
type Id = (u64, u64, u64);

fn encode_id(id: LogId<u64>) -> Id {
    (id.leader_id.term, id.leader_id.node_id, id.index)
}

fn decode_id((term, leader, index): Id) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(term, leader), index)
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Payload {
    Blank,
    Command(String),
    Voters(BTreeSet<u64>),
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Contents {
    vote: Option<(u64, u64, bool)>,
    purged: Option<Id>,
    purge_count: u32,
    log: BTreeMap<u64, (Id, Payload)>,
}

impl Contents {
    fn read(dir: &Path) -> io::Result<Self> {
        match dir.join("log").exists() {
            true => Ok(serde_json::from_slice(&std::fs::read(dir.join("log"))?)?),
            false => Ok(Self::default()),
        }
    }

    fn write(&self, dir: &Path) -> io::Result<()> {
        std::fs::write(dir.join("log"), serde_json::to_vec(self)?)
    }
}

#[derive(Clone)]
struct FileStore<const BUG: u8> {
    dir: PathBuf,
    contents: Contents,
}

impl<const BUG: u8> FileStore<BUG> {
    fn save(&self) {
        tokio::task::block_in_place(|| self.contents.write(&self.dir)).expect("the folder is writable");
    }
}

impl<const BUG: u8> RaftLogReader<Config> for FileStore<BUG> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Outcome<Vec<openraft::Entry<Config>>> {
        let decode = |(id, payload): (Id, Payload)| openraft::Entry {
            log_id: decode_id(id),
            payload: match payload {
                Payload::Blank => EntryPayload::Blank,
                Payload::Command(text) => EntryPayload::Normal(text),
                Payload::Voters(voters) => {
                    let nodes = BTreeMap::from_iter(voters.iter().map(|id| (*id, BasicNode::default())));
                    EntryPayload::Membership(Membership::new(vec![voters], nodes))
                }
            },
        };
        let records = self.contents.log.range(range).skip((BUG == READS_TOO_LITTLE).into());
        Ok(records.map(|(_, record)| decode(record.clone())).collect())
    }
}

impl<const BUG: u8> RaftLogStorage<Config> for FileStore<BUG> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Outcome<LogState<Config>> {
        let Contents { purged, log, .. } = &self.contents;
        let last =
            log.values().last().map(|(id, _)| *id).or(purged.filter(|_| BUG != EMPTY_LOG_HAS_NO_LAST_ID));
        Ok(LogState { last_purged_log_id: purged.map(decode_id), last_log_id: last.map(decode_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Outcome<()> {
        assert!(self.read_vote().await? < Some(*vote), "{vote} is not greater than the saved vote");
        self.contents.vote = Some((vote.leader_id.term, vote.leader_id.node_id, vote.committed));
        self.save();
        Ok(())
    }

    async fn read_vote(&mut self) -> Outcome<Option<Vote<u64>>> {
        Ok(self.contents.vote.map(|(term, node, committed)| Vote { committed, ..Vote::new(term, node) }))
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Config>) -> Outcome<()>
    where
        I: IntoIterator<Item = openraft::Entry<Config>> + OptionalSend,
    {
        for entry in entries {
            let payload = match entry.payload {
                EntryPayload::Blank => Payload::Blank,
                EntryPayload::Normal(text) => Payload::Command(text),
                EntryPayload::Membership(membership) => Payload::Voters(membership.voter_ids().collect()),
            };
            self.contents.log.insert(entry.log_id.index, (encode_id(entry.log_id), payload));
        }
        let Self { dir, contents } = self.clone();
        tokio::spawn(async move {
            match BUG {
                FAILS_FLUSH => callback.log_io_completed(Err(io::Error::other("no space"))),
                DROPS_CALLBACK => drop(callback),
                _ => callback.log_io_completed(contents.write(&dir)),
            }
        });
        Ok(())
    }

    async fn truncate(&mut self, since: LogId<u64>) -> Outcome<()> {
        assert_eq!(self.contents.log[&since.index].0, encode_id(since));
        self.contents.log.split_off(&(since.index + u64::from(BUG == TRUNCATES_TOO_LITTLE)));
        self.save();
        Ok(())
    }

    async fn purge(&mut self, upto: LogId<u64>) -> Outcome<()> {
        self.contents.purge_count += 1;
        self.contents.log.retain(|index, _| *index > upto.index);
        self.contents.purged = (BUG != FORGETS_PURGE).then(|| encode_id(upto));
        self.save();
        Ok(())
    }
}

impl<const BUG: u8> OpenraftSpec for FileStore<BUG> {
    type Config = Config;
    type Storage = Self;

    async fn open(dir: &Path) -> Result<Self, BoxError> {
        Ok(Self { dir: dir.to_owned(), contents: Contents::read(dir)? })
    }

    fn command(text: String) -> String {
        text
    }

    fn text(command: &String) -> String {
        command.clone()
    }
}

type Correct = Openraft<FileStore<CORRECT>>;

fn entries() -> Vec<Entry> {
    vec![Entry::new(1, 1, ""), Entry::new(2, 1, ""), Entry::new(3, 2, "a\0"), Entry::new(4, 2, "b")]
}

/// Replaces the last entry and purges the first two.
fn workload<const BUG: u8>(dir: &Path) -> Result<(), BoxError> {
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
fn open_damaged(damage: impl FnOnce(&mut Contents)) -> Result<Loaded, BoxError> {
    let dir = tempfile::tempdir()?;
    Correct::open(dir.path())?.0.append(&entries())?;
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
        assert_eq!(contents.log[&0], ((0, 0, 0), voters.clone()));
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
    let error = store.compact(7, 1).unwrap_err().to_string();
    assert_eq!(error, "`get_log_state` returned the purged log ID T2-N1-7 instead of T1-N1-7");
    let error = store.append(&[Entry::new(6, 2, "a")]).unwrap_err().to_string();
    assert!(error.starts_with("the log must continue at index 6"), "{error}");
    store.compact(7, 2)?;
    store.append(&[Entry::new(8, 2, "a")])?;
    assert_eq!(Correct::open(dir.path())?.1.log, [Entry::new(8, 2, "a")]);
    assert_eq!(Contents::read(dir.path())?.purge_count, 1);
    Ok(())
}

#[test]
fn conflicting_snapshot_deletes_the_log_before_its_purge() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    let (mut store, _) = Correct::open(dir.path())?;
    store.append(&entries())?;
    assert_eq!(store.read_back(2, 3)?, entries()[1..3]);
    store.compact(3, 5)?;
    assert!(Contents::read(dir.path())?.log.is_empty());
    store.truncate(4)?;
    store.append(&[Entry::new(4, 5, "c")])?;
    assert_eq!(store.read_back(4, 4)?, [Entry::new(4, 5, "c")]);
    Ok(())
}

#[test]
fn purge_is_repeated_if_the_empty_log_has_no_last_id() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    for _ in 0..2 {
        Openraft::<FileStore<EMPTY_LOG_HAS_NO_LAST_ID>>::open(dir.path())?.0.compact(7, 2)?;
    }
    assert_eq!(Contents::read(dir.path())?.purge_count, 2);
    Ok(())
}

#[test]
fn broken_contract_fails_the_request() {
    type Workload = fn(&Path) -> Result<(), BoxError>;
    let cases: [(Workload, &str); 5] = [
        (workload::<FAILS_FLUSH>, "no space"),
        (workload::<DROPS_CALLBACK>, "`append` failed"),
        (workload::<TRUNCATES_TOO_LITTLE>, "last T2-N1-4) instead of (purged None, last T2-N1-3)"),
        (workload::<FORGETS_PURGE>, "after `purge`, `get_log_state` returns (purged None,"),
        (workload::<READS_TOO_LITTLE>, "returns 1:1 2:1 3:2 4:2 instead of 0:0 1:1 2:1 3:2 4:2"),
    ];
    for (workload, expected) in cases {
        let error = workload(tempfile::tempdir().unwrap().path()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error:?} lacks {expected:?}");
    }
}

#[test]
fn inconsistent_store_does_not_open() {
    type Damage = fn(&mut Contents);
    let cases: [(Damage, &str); 5] = [
        (|contents| drop(contents.log.remove(&0)), "`try_get_log_entries(0..5)` returns 1:1 2:1 3:2 4:2"),
        (|contents| drop(contents.log.remove(&2)), "`try_get_log_entries(0..5)` returns 0:0 1:1 3:2 4:2"),
        (|contents| contents.purged = Some((1, 0, 2)), "purged log ID T1-N0-2, which no entry had"),
        (|contents| contents.purged = Some((3, 1, 2)), "purged log ID T3-N1-2, which no entry had"),
        (|contents| contents.vote = Some((1, 9, false)), "which was never saved"),
    ];
    for (damage, expected) in cases {
        let error = open_damaged(damage).unwrap_err().to_string();
        assert!(error.contains(expected), "{error:?} lacks {expected:?}");
    }
}

#[test]
fn damage_outside_the_text_changes_the_data() {
    let cases = [
        ((0, 0, 0), Payload::Blank),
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
