//! Tests the `raft` crate's key-value example on real processes. Clients run concurrently while
//! leaders are killed with SIGKILL, and the client history is then checked for linearizability.
//! The environment variable `KV_KILLS` sets the number of kills.
//!
//! The tests wait for acknowledged writes, never for a fixed time. The only timeout detects a
//! cluster that hangs.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real processes need threads and a clock"
)]
#![allow(clippy::print_stdout, reason = "this test has no harness")]

mod client;
mod cluster;
mod history;
#[path = "../../../raft/examples/kv/main.rs"]
mod kv;
mod operations;
mod released;

use std::io::{Read, Write};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use whitewater_raft::service::{BoxError, Payload, Saved, Storage, Update};

use crate::cluster::{Cluster, STORAGE_ENV};
use crate::history::History;
use crate::kv::client::Client;
use crate::kv::disk::Disk;
use crate::kv::store::Command;
use crate::kv::wire::{self, Request};

const CLIENT_COUNT: usize = 4;
const WRITES_PER_KILL: u64 = 40;
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The example's disk storage with a planted bug: it persists the term, the vote and the configuration, but
/// loses the commands.
struct LogDroppingStorage(Disk);

impl Storage<Command> for LogDroppingStorage {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        let mut saved = self.0.load()?;
        for (_, entry) in &mut saved.entries {
            entry.command.take_if(|payload| matches!(payload, Payload::Command(_)));
        }
        Ok(saved)
    }

    fn write(&mut self, update: Update<'_, Command>) -> Result<(), BoxError> {
        self.0.write(update)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.0.sync()
    }
}

fn retry_until_some<T>(description: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(start.elapsed() < WAIT_TIMEOUT, "gave up waiting for {description}");
        thread::sleep(Duration::from_millis(2));
    }
}

/// Until `is_stopped` is set, writes and reads a key that all clients share, and writes keys that
/// are unique to this client. Returns the unique keys whose writes were acknowledged.
fn run_client(
    client_id: usize,
    mut client: Client,
    history: &History,
    is_stopped: &AtomicBool,
) -> Vec<String> {
    let mut acknowledged_keys = Vec::new();
    for round in (0..).take_while(|_| !is_stopped.load(Ordering::SeqCst)) {
        // Switch to a new shared key every 200 writes. Each write with an unknown outcome makes the
        // linearizability check of its key more expensive.
        let shared_key = format!("shared-{}", history.acknowledged_writes.load(Ordering::SeqCst) / 200);
        let unique_key = format!("{client_id}-{round}");
        history.put(&mut client, &shared_key, &unique_key);
        _ = history.get(&mut client, &shared_key);
        if history.put(&mut client, &unique_key, "kept") {
            acknowledged_keys.push(unique_key);
        }
    }
    acknowledged_keys
}

/// Sets the clients' stop flag on drop, so that the client threads end even if the test panics.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Kills the leader (or, every fourth time, all nodes) `kill_count` times while clients are writing, and
/// finally restarts all nodes. Returns the number of acknowledged writes that were lost, and the
/// exit code of the linearizability check.
fn kill_under_load(storage_kind: &'static str, kill_count: u32) -> (usize, Option<i32>) {
    let (history, is_stopped) = (&History::default(), &AtomicBool::new(false));
    let mut cluster = Cluster::start(storage_kind);
    let mut admin_client = cluster.client();
    let await_writes = || {
        let target_write_count = history.acknowledged_writes.load(Ordering::SeqCst) + WRITES_PER_KILL;
        retry_until_some("writes", || {
            (history.acknowledged_writes.load(Ordering::SeqCst) >= target_write_count).then_some(())
        });
    };
    let acknowledged_keys: Vec<String> = thread::scope(|scope| {
        let stop_guard = StopOnDrop(is_stopped);
        let client_threads: Vec<_> = (0..CLIENT_COUNT)
            .map(|client_id| (client_id, cluster.client()))
            .map(|(client_id, client)| {
                scope.spawn(move || run_client(client_id, client, history, is_stopped))
            })
            .collect();
        for kill_number in 1..=kill_count {
            await_writes();
            retry_until_some("a leader", || admin_client.call(&Request::Status).ok());
            if kill_number.is_multiple_of(4) {
                cluster.restart_all();
            } else {
                // Keep the leader down while more writes commit, so that it must catch up after restarting.
                cluster.kill(admin_client.next_node);
                await_writes();
                cluster.restart(admin_client.next_node);
            }
        }
        await_writes();
        drop(stop_guard);
        client_threads.into_iter().flat_map(|client| client.join().expect("no client panics")).collect()
    });
    cluster.restart_all();
    let is_lost =
        |key: &&String| retry_until_some("a read", || history.get(&mut admin_client, key).ok()).is_none();
    let lost_count = acknowledged_keys.iter().filter(is_lost).count();
    let check_output = history.check_linearizability(cluster.folder.path());
    println!(
        "{storage_kind}: {kill_count} kills; {lost_count} of {} acknowledged keys lost",
        acknowledged_keys.len()
    );
    println!(
        "{}{}",
        String::from_utf8_lossy(&check_output.stdout),
        String::from_utf8_lossy(&check_output.stderr)
    );
    (lost_count, check_output.status.code())
}

fn killed_nodes_lose_no_acknowledged_write() {
    let kill_count =
        std::env::var("KV_KILLS").map_or(4, |kill_count| kill_count.parse().expect("KV_KILLS is a number"));
    assert_eq!(kill_under_load("disk", kill_count), (0, Some(0)));
}

fn storage_that_drops_the_log_is_detected() {
    let (lost_count, check_exit_code) = kill_under_load("without-log", 0);
    assert!(
        lost_count > 0 && check_exit_code == Some(1),
        "{lost_count} writes lost; judge exited with {check_exit_code:?}"
    );
}

fn new_nodes_can_replace_all_founding_nodes() {
    let (mut cluster, history) = (Cluster::start("disk"), History::default());
    let mut client = cluster.client();
    // Write enough data that the new node must receive a snapshot, and the snapshot needs two chunks.
    let value = "x".repeat(12_000);
    for key in 0..110 {
        retry_until_some("a write", || history.put(&mut client, &key.to_string(), &value).then_some(()));
    }
    cluster.restart(3);
    cluster.retry(&["add", "4"]);
    for node in 0..3 {
        cluster.retry(&["remove", &(node + 1).to_string()]);
        cluster.kill(node);
    }
    cluster.restart_all();
    assert!(cluster.retry(&["status"]).contains("voters {n4}, learners {}"));
    assert_eq!(cluster.retry(&["get", "0"]), value);

    let mut stream = wire::connect(client.addresses[3]).expect("n4 is running");
    stream.write_all(&u32::MAX.to_be_bytes()).expect("the connection is open");
    assert_eq!(stream.read(&mut [0]).ok(), Some(0), "an oversized frame must close the connection");
    cluster.retry(&["put", "key", "value"]);
}

fn main() -> ExitCode {
    match std::env::var(STORAGE_ENV).as_deref() {
        Ok("without-log") => return kv::main_with(|path| Disk::open(path).map(LogDroppingStorage)),
        Ok(_) => return kv::main(),
        Err(_) => {}
    }
    let tests: [(&str, fn()); 3] = [
        ("killed_nodes_lose_no_acknowledged_write", killed_nodes_lose_no_acknowledged_write),
        ("storage_that_drops_the_log_is_detected", storage_that_drops_the_log_is_detected),
        ("new_nodes_can_replace_all_founding_nodes", new_nodes_can_replace_all_founding_nodes),
    ];
    // This binary has no test harness, so it handles the harness arguments that Cargo and nextest use.
    let (flags, filters): (Vec<_>, Vec<_>) =
        std::env::args().skip(1).partition(|argument| argument.starts_with('-'));
    let has_flag = |flag: &str| flags.iter().any(|arg| arg == flag);
    let tests = tests.into_iter().chain(operations::TESTS).chain(client::TESTS).chain(released::TESTS);
    for (name, test_fn) in tests.filter(|_| !has_flag("--ignored")) {
        if has_flag("--list") {
            println!("{name}: test");
        } else if filters.is_empty() || filters.iter().any(|filter| name.contains(filter)) {
            test_fn();
            println!("test {name} ... ok");
        }
    }
    ExitCode::SUCCESS
}
