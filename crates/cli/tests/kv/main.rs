//! Tests the node crate's key-value example on real processes: concurrent clients, `kill -9` of leaders, and a history
//! that `whitewater judge` checks. `KV_KILLS` sets the number of kills.
//!
//! The test waits for acknowledged writes, never for a fixed time. Its only deadline bounds a cluster that hangs.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real processes need threads and a clock"
)]
#![allow(clippy::print_stdout, reason = "this test has no harness")]

mod cluster;
mod history;
#[path = "../../../raft/examples/kv/main.rs"]
mod kv;

use std::io::{Read, Write};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use whitewater_raft::service::{BoxError, Saved, Storage, Update};

use crate::cluster::{Cluster, STORAGE_ENV};
use crate::history::History;
use crate::kv::client::Client;
use crate::kv::disk::Disk;
use crate::kv::store::Put;
use crate::kv::wire::{self, Request};

const CLIENTS: usize = 4;
const WRITES_PER_KILL: u64 = 40;
const TIMEOUT: Duration = Duration::from_secs(120);

/// The example's storage with a bug: it stores the term and the vote, but no entries.
struct WithoutLog(Disk);

impl Storage<Put> for WithoutLog {
    fn load(&mut self) -> Result<Saved<Put>, BoxError> {
        self.0.load()
    }

    fn write(&mut self, update: Update<'_, Put>) -> Result<(), BoxError> {
        let has_entries = update.truncate_from().is_some()
            || update.snapshot().is_some_and(|snapshot| snapshot.last_index > 0);
        if has_entries { Ok(()) } else { self.0.write(update) }
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.0.sync()
    }
}

fn eventually<T>(description: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(
            start.elapsed() < TIMEOUT,
            "gave up waiting for {description}; set KV_LOG=1 to see the nodes' errors"
        );
        thread::sleep(Duration::from_millis(2));
    }
}

/// Repeatedly writes and reads a shared key, and writes unique keys. Returns the unique keys whose
/// writes were acknowledged.
fn run_client(
    client_id: usize,
    mut client: Client,
    history: &History,
    is_stopped: &AtomicBool,
) -> Vec<String> {
    let mut acknowledged = Vec::new();
    for round in (0..).take_while(|_| !is_stopped.load(Ordering::SeqCst)) {
        // Rotate the shared key: each write with an unknown outcome makes its history harder to check.
        let shared = format!("shared-{}", history.writes.load(Ordering::SeqCst) / 200);
        let unique = format!("{client_id}-{round}");
        history.put(&mut client, &shared, &unique);
        _ = history.get(&mut client, &shared);
        if history.put(&mut client, &unique, "kept") {
            acknowledged.push(unique);
        }
    }
    acknowledged
}

/// Stops the clients, also when the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Kills leaders under load, and then all nodes. Returns the number of lost writes and the exit code of `judge`.
fn kill_under_load(storage: &'static str, kills: u32) -> (usize, Option<i32>) {
    let (mut cluster, history, is_stopped) =
        (Cluster::start(storage), &History::default(), &AtomicBool::new(false));
    let mut admin = cluster.client();
    let await_writes = || {
        let goal = history.writes.load(Ordering::SeqCst) + WRITES_PER_KILL;
        eventually("writes", || (history.writes.load(Ordering::SeqCst) >= goal).then_some(()));
    };
    let acknowledged: Vec<String> = thread::scope(|scope| {
        let stop = StopOnDrop(is_stopped);
        let clients: Vec<_> = (0..CLIENTS)
            .map(|client_id| (client_id, cluster.client()))
            .map(|(client_id, client)| {
                scope.spawn(move || run_client(client_id, client, history, is_stopped))
            })
            .collect();
        for kill in 1..=kills {
            await_writes();
            eventually("a leader", || admin.call(&Request::Status).ok());
            if kill.is_multiple_of(4) {
                cluster.restart_all();
            } else {
                // The node stays down for a while, so that it must catch up.
                cluster.kill(admin.next_node);
                await_writes();
                cluster.restart(admin.next_node);
            }
        }
        await_writes();
        drop(stop);
        clients.into_iter().flat_map(|client| client.join().expect("no client panics")).collect()
    });
    cluster.restart_all();
    let is_lost = |key: &&String| eventually("a read", || history.get(&mut admin, key).ok()).is_none();
    let lost = acknowledged.iter().filter(is_lost).count();
    let verdict = history.judge(cluster.folder.path());
    println!("{storage}: {kills} kills; {lost} of {} acknowledged keys lost", acknowledged.len());
    println!("{}{}", String::from_utf8_lossy(&verdict.stdout), String::from_utf8_lossy(&verdict.stderr));
    (lost, verdict.status.code())
}

fn killed_nodes_lose_no_acknowledged_write() {
    let kills = std::env::var("KV_KILLS").map_or(4, |kills| kills.parse().expect("KV_KILLS is a number"));
    assert_eq!(kill_under_load("disk", kills), (0, Some(0)));
}

fn storage_that_drops_the_log_is_detected() {
    let (lost, verdict) = kill_under_load("without-log", 0);
    assert!(lost > 0 && verdict == Some(1), "{lost} writes lost; judge exited with {verdict:?}");
}

fn new_nodes_can_replace_all_founding_nodes() {
    let (mut cluster, history) = (Cluster::start("disk"), History::default());
    let mut client = cluster.client();
    let run_until_ok = |cluster: &Cluster, arguments: &[&str]| {
        let run = || cluster.command(arguments).output().ok().filter(|output| output.status.success());
        String::from_utf8_lossy(&eventually(arguments[0], run).stdout).into_owned()
    };
    // The new node needs a snapshot, and this one has two chunks.
    let value = "x".repeat(12_000);
    for key in 0..110 {
        eventually("a write", || history.put(&mut client, &key.to_string(), &value).then_some(()));
    }
    cluster.restart(3);
    run_until_ok(&cluster, &["add", "4"]);
    for node in 0..3 {
        run_until_ok(&cluster, &["remove", &(node + 1).to_string()]);
        cluster.kill(node);
    }
    cluster.restart_all();
    assert!(run_until_ok(&cluster, &["status"]).contains("voters {n4}, learners {}"));
    assert_eq!(run_until_ok(&cluster, &["get", "0"]).trim(), value);

    let mut stream = wire::connect(client.addresses[3]).expect("n4 is running");
    stream.write_all(&u32::MAX.to_be_bytes()).expect("the connection is open");
    assert_eq!(stream.read(&mut [0]).ok(), Some(0), "an oversized frame must close the connection");
    run_until_ok(&cluster, &["put", "key", "value"]);
}

fn main() -> ExitCode {
    match std::env::var(STORAGE_ENV).as_deref() {
        Ok("without-log") => return kv::main_with(|path| Disk::open(path).map(WithoutLog)),
        Ok(_) => return kv::main(),
        Err(_) => {}
    }
    let tests: [(&str, fn()); 3] = [
        ("killed_nodes_lose_no_acknowledged_write", killed_nodes_lose_no_acknowledged_write),
        ("storage_that_drops_the_log_is_detected", storage_that_drops_the_log_is_detected),
        ("new_nodes_can_replace_all_founding_nodes", new_nodes_can_replace_all_founding_nodes),
    ];
    // The arguments of Rust's test harness that Cargo and nextest rely on.
    let (flags, filters): (Vec<_>, Vec<_>) =
        std::env::args().skip(1).partition(|argument| argument.starts_with('-'));
    let has_flag = |flag: &str| flags.iter().any(|arg| arg == flag);
    for (name, test) in tests.into_iter().filter(|_| !has_flag("--ignored")) {
        if has_flag("--list") {
            println!("{name}: test");
        } else if filters.is_empty() || filters.iter().any(|filter| name.contains(filter)) {
            test();
            println!("test {name} ... ok");
        }
    }
    ExitCode::SUCCESS
}
