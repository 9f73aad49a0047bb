//! Compares the adapter's calls with those of a real node.

use super::{NODE, Service, ServiceSpec};
use crate::client::store::{BoxError, Store};
use crate::protocol::Entry;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use whitewater_raft::service::{
    Builder, MemoryStorage, Output, Raft, Saved, SnapshotFiles, StateMachine, Storage, Update,
};

#[derive(Default)]
struct Disk {
    storage: MemoryStorage<String>,
    files: BTreeMap<u64, Vec<u8>>,
    calls: Vec<&'static str>,
    drops_metadata_updates: bool,
}

thread_local! {
    static DISK: RefCell<Disk> = RefCell::default();
}

fn record<T>(call: &'static str, work: impl FnOnce(&mut Disk) -> T) -> T {
    DISK.with_borrow_mut(|disk| {
        disk.calls.push(call);
        work(disk)
    })
}

struct Recorded;

impl Storage<String> for Recorded {
    fn load(&mut self) -> Result<Saved<String>, BoxError> {
        record("load", |disk| disk.storage.load())
    }

    fn write(&mut self, update: Update<'_, String>) -> Result<(), BoxError> {
        let has_log = update.truncate_from().is_some();
        let call = match (update.snapshot(), update.metadata()) {
            (Some(_), _) => "write snapshot",
            (None, None) => "write without metadata",
            (None, Some(_)) if has_log || update.hard_state().is_some() => "write",
            (None, Some(_)) => "write only metadata",
        };
        record(call, |disk| {
            let is_dropped = disk.drops_metadata_updates && call == "write only metadata";
            if is_dropped { Ok(()) } else { disk.storage.write(update) }
        })
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        record("sync", |disk| disk.storage.sync())
    }

    fn snapshot_files(&self) -> Option<Box<dyn SnapshotFiles>> {
        Some(Box::new(Self))
    }
}

impl SnapshotFiles for Recorded {
    fn append(&mut self, file: u64, data: &[u8]) -> Result<(), BoxError> {
        record("append to file", |disk| disk.files.entry(file).or_default().extend(data));
        Ok(())
    }

    fn sync(&mut self, _: u64) -> Result<(), BoxError> {
        record("sync file", |_| Ok(()))
    }

    fn read(&mut self, file: u64, offset: u64, buffer: &mut [u8]) -> Result<(), BoxError> {
        record("read file", |disk| {
            buffer.copy_from_slice(&disk.files[&file][offset as usize..][..buffer.len()])
        });
        Ok(())
    }

    fn list(&mut self) -> Result<Vec<u64>, BoxError> {
        record("list files", |disk| Ok(disk.files.keys().copied().collect()))
    }

    fn delete(&mut self, file: u64) -> Result<(), BoxError> {
        record("delete file", |disk| disk.files.remove(&file));
        Ok(())
    }
}

impl ServiceSpec for Recorded {
    type Command = String;
    type Storage = Self;

    fn open(_: &Path) -> Result<Self, BoxError> {
        Ok(Self)
    }

    fn command(text: String) -> String {
        text
    }

    fn text(command: &String) -> String {
        command.clone()
    }
}

impl StateMachine for Recorded {
    type Command = String;
    type Output = ();

    fn apply(&mut self, _: u64, _: &String) {}

    fn snapshot(&self) -> Vec<u8> {
        b"state".to_vec()
    }

    fn restore(&mut self, _: &[u8]) -> Result<(), BoxError> {
        Ok(())
    }
}

fn settle(node: &mut Raft<Recorded, Recorded>, now: Duration) -> Result<(), BoxError> {
    node.tick(now)?;
    while let Some(output) = node.poll()? {
        if let Output::Task(task) = output {
            node.finish_task(now, task.run())?;
        }
    }
    Ok(())
}

/// Twice writes a batch and takes a snapshot, and then restarts.
fn node_calls() -> Result<Vec<&'static str>, BoxError> {
    let now = Duration::from_secs(60);
    let mut node = Builder::member(NODE, 1).start(Duration::ZERO, Recorded, Recorded)?;
    node.bootstrap(now, [NODE])?;
    settle(&mut node, now)?;
    for _ in 0..2 {
        for _ in 0..3 {
            node.propose(now, "a".to_owned())?;
        }
        settle(&mut node, now)?;
        node.compact(now)?;
        settle(&mut node, now)?;
    }
    // The node deletes the replaced file after a later event.
    settle(&mut node, 2 * now)?;
    settle(&mut node, 3 * now)?;
    Builder::member(NODE, 2).start(now, Recorded, Recorded)?;
    Ok(DISK.take().calls)
}

fn adapter_calls() -> Result<Vec<&'static str>, BoxError> {
    let (mut store, _) = Service::<Recorded>::open(Path::new(""))?;
    store.vote(1, 1)?;
    for last in [3, 6] {
        for index in last - 2..=last {
            store.append(&[Entry::new(index, 1, "a")])?;
        }
        store.sync()?;
        store.snapshot(&Entry::new(last, 1, "state"))?;
        store.sync()?;
    }
    assert_eq!(Service::<Recorded>::open(Path::new(""))?.1.snapshot, Some(Entry::new(6, 1, "state")));
    Ok(DISK.take().calls)
}

/// The calls from the last write to a snapshot file until the previous file is deleted.
fn last_snapshot(calls: &[&'static str]) -> Vec<&'static str> {
    let position = |name| calls.iter().rposition(|call| *call == name).unwrap();
    let mut calls = calls[position("append to file")..=position("delete file")].to_vec();
    calls.retain(|call| *call != "list files");
    calls.dedup();
    calls
}

#[test]
fn adapter_makes_the_calls_of_a_node_in_their_order() -> Result<(), BoxError> {
    let (node, adapter) = (node_calls()?, adapter_calls()?);
    assert!(node.contains(&"write only metadata") && node.contains(&"write without metadata"), "{node:?}");
    assert!(node.iter().all(|call| adapter.contains(call)), "{node:?}\n{adapter:?}");
    assert_eq!(last_snapshot(&node), last_snapshot(&adapter));
    Ok(())
}

#[test]
fn storage_that_drops_an_update_with_only_metadata_does_not_open() -> Result<(), BoxError> {
    DISK.with_borrow_mut(|disk| disk.drops_metadata_updates = true);
    let (mut store, _) = Service::<Recorded>::open(Path::new(""))?;
    store.vote(1, 1)?;
    store.append(&[Entry::new(1, 1, "a")])?;
    store.append(&[Entry::new(2, 1, "b")])?;
    let error = Service::<Recorded>::open(Path::new("")).unwrap_err().to_string();
    assert!(error.starts_with("the metadata is from another update"), "{error}");
    Ok(())
}
