//! Records the calls of a real openraft node, and compares them with those of both adapters.

use super::file_store::{FileStore, LOG_CALLS};
use super::node::{self, MACHINE_CALLS, Machine, MachineAdapter, MachineSpec, Network};
use super::openraft::{self, BasicNode, EntryPayload, Raft, SnapshotPolicy};
use super::{Config, FIRST_ID, LogEntry, LogId, Openraft, OpenraftSpec, Vote, decode_id};
use crate::variant::RECORDS_CALLS;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::Path;
use whitewater_machine::internal::{Host, LocalHost};
use whitewater_machine::{Env, Random};
use whitewater_store::{BoxError, Entry, Store};

type Log = FileStore<RECORDS_CALLS>;

/// The calls of a follower's first life, of its next start, and of its time as the leader.
type Phases = [Vec<&'static str>; 3];

/// The calls that change nothing. The adapters make more of them, for their checks.
fn is_read(call: &str) -> bool {
    call.starts_with("read_")
        || call.contains("entries")
        || call.starts_with("get_")
        || call == "applied_state"
}

impl MachineSpec for Machine {
    type Config = Config;
    type StateMachine = Self;

    async fn start(_: &Env) -> (Self, Self) {
        Default::default()
    }

    async fn command(&self, _: &Self, _: &mut Random) -> String {
        String::new()
    }

    async fn state(&self, _: &Self) -> impl Debug {}
}

fn id(term: u64, index: u64) -> LogId {
    decode_id((term, 1, index))
}

fn blank(term: u64, index: u64) -> LogEntry {
    LogEntry { log_id: id(term, index), payload: EntryPayload::Blank }
}

async fn start(dir: &Path, machine: &Machine) -> Result<node::Node, BoxError> {
    let config =
        openraft::Config { enable_tick: false, snapshot_policy: SnapshotPolicy::Never, ..Default::default() };
    Ok(Raft::new(2, config.into(), Network, Log::open(dir).await?, machine.clone()).await?)
}

/// A follower replaces an entry, takes a snapshot, and installs one that conflicts with its log. It then restarts, and leads.
async fn library_calls(dir: &Path) -> Result<(Phases, Phases), BoxError> {
    let (machine, leader) = (Machine::default(), |term| Vote::new_committed(term, 1));
    let raft = start(dir, &machine).await?;
    let voters = BTreeMap::from([1, 2].map(|id| (id, BasicNode::new(id))));
    let first = LogEntry { log_id: decode_id(FIRST_ID), payload: EntryPayload::Membership(voters.into()) };
    node::append(&raft, leader(1), None, vec![first, blank(1, 1), blank(1, 2), blank(1, 3)], None).await?;
    node::append(&raft, leader(2), Some(id(1, 2)), vec![blank(2, 3)], Some(id(1, 2))).await?;
    raft.wait(None).applied_index(Some(2), "applies").await?;
    raft.trigger().snapshot().await?;
    raft.wait(None).snapshot(id(1, 2), "takes a snapshot").await?;
    raft.trigger().purge_log(2).await?;
    raft.wait(None).purged(Some(id(1, 2)), "purges").await?;
    let mut snapshot = raft.get_snapshot().await?.ok_or("no snapshot")?;
    snapshot.meta.last_log_id = Some(id(5, 3));
    node::install(&raft, leader(5), snapshot).await?;
    raft.wait(None).purged(Some(id(5, 3)), "installs").await?;
    node::append(&raft, leader(5), Some(id(5, 3)), vec![blank(5, 4)], None).await?;
    raft.shutdown().await?;
    let first_life = (LOG_CALLS.take(), MACHINE_CALLS.take());
    let raft = start(dir, &machine).await?;
    let restart = (LOG_CALLS.take(), MACHINE_CALLS.take());
    node::elect(&raft).await?;
    raft.wait(None).applied_index(Some(5), "leads").await?;
    raft.shutdown().await?;
    Ok(([first_life.0, restart.0, LOG_CALLS.take()], [first_life.1, restart.1, MACHINE_CALLS.take()]))
}

fn store_adapter_calls(dir: &Path) -> Result<Phases, BoxError> {
    let (mut store, _) = Openraft::<Log>::open(dir)?;
    store.vote(1, 1)?;
    store.append(&[1, 2, 3].map(|index| Entry::new(index, 1, "a")))?;
    store.vote(2, 1)?;
    store.truncate(3)?;
    store.append(&[Entry::new(3, 2, "b")])?;
    store.sync()?;
    store.compact(2, 1)?;
    store.vote(5, 1)?;
    store.compact(3, 5)?;
    store.append(&[Entry::new(4, 5, "c")])?;
    store.close()?;
    let first_life = LOG_CALLS.take();
    let (mut store, _) = Openraft::<Log>::open(dir)?;
    let restart = LOG_CALLS.take();
    store.vote(6, 1)?;
    store.append(&[Entry::new(5, 6, "d")])?;
    Ok([first_life, restart, LOG_CALLS.take()])
}

fn machine_adapter_calls() -> Phases {
    let mut host = LocalHost::<MachineAdapter<Machine>>::default();
    let mut call = |mut request: Value| {
        (request["now_ms"], request["seed"]) = (0.into(), 0.into());
        let response = json!(
            host.call(&serde_json::from_value(request).expect("a valid request"))
                .expect("a local host answers")
        );
        assert_eq!(response["error"], Value::Null);
        response
    };
    let start = |node| json!({"call": "start", "node": node});
    let apply = |index| json!({"call": "apply", "entries": [{"index": index, "term": 1, "time_ms": 0, "command": "IiI="}]});
    let mut run_to_snapshot = |node, index| {
        MACHINE_CALLS.take();
        for request in [start(node), apply(index), json!({"call": "snapshot"})] {
            call(request);
        }
        call(json!({"call": "persist"}))["data"].take()
    };
    let data = run_to_snapshot(1, 3);
    run_to_snapshot(2, 2);
    call(json!({"call": "restore", "index": 3, "term": 1, "data": data}));
    let first_life = MACHINE_CALLS.take();
    call(start(2));
    let restart = MACHINE_CALLS.take();
    call(apply(1));
    [first_life, restart, MACHINE_CALLS.take()]
}

#[track_caller]
fn assert_same_order(library: &Phases, adapter: &Phases) {
    let writes = |phases: &Phases| {
        let mut writes = Vec::from_iter(phases[0].iter().copied().filter(|call| !is_read(call)));
        writes.dedup();
        writes
    };
    assert_eq!(writes(library), writes(adapter));
    let first_calls = |phases: &Phases| {
        let is_first = |(position, call): &(usize, &&str)| !phases[1][..*position].contains(call);
        Vec::from_iter(phases[1].iter().enumerate().filter(is_first).map(|(_, call)| *call))
    };
    assert_eq!(first_calls(library), first_calls(adapter));
    let made = adapter.concat();
    assert!(library.concat().iter().all(|call| made.contains(call)), "{library:?}\n{adapter:?}");
}

#[test]
fn adapters_make_the_calls_of_a_node_in_their_order() -> Result<(), BoxError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    // The cluster adapter turns on openraft's feature `singlethreaded`, with which it spawns local tasks.
    let (log_calls, machine_calls) =
        tokio::task::LocalSet::new().block_on(&runtime, library_calls(tempfile::tempdir()?.path()))?;
    drop(runtime);
    assert!(log_calls[2].contains(&"limited_get_log_entries"), "{log_calls:?}");
    assert_same_order(&log_calls, &store_adapter_calls(tempfile::tempdir()?.path())?);
    assert_same_order(&machine_calls, &machine_adapter_calls());
    Ok(())
}
