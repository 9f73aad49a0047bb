//! Compares the built-in Raft's service API with raft-rs: three in-memory nodes, no simulator.

use crate::table::{Table, format_number};
use crate::timing::{BenchCase, measure_interleaved};
use raft::eraftpb::Message;
use raft::storage::MemStorage;
use raft::{Config, RawNode};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use whitewater_raft::service::{BoxError, Builder, Index, MemoryStorage, NodeId, Output, StateMachine};

const ENTRIES_TO_COMMIT: u64 = 192_000;
const COMMAND_PAYLOAD: [u8; 16] = [7; 16];
const ENTRIES_PER_COMPACTION: u64 = 10_000;
const CASES_PER_BATCH_SIZE: usize = 2;

/// Builds a table of committed entries per CPU second, for both libraries and two batch sizes.
pub(crate) fn commit_throughput_table() -> Table {
    let mut bench_cases = Vec::new();
    for batch_size in [1, 64] {
        bench_cases.push(BenchCase::new(format!("raft-rs, {batch_size} per batch"), move || {
            run_raft_rs(batch_size)
        }));
        let name = format!("whitewater-raft, {batch_size} per batch");
        bench_cases.push(BenchCase::new(name, move || run_whitewater_raft(batch_size)));
    }
    let measurements = measure_interleaved(&mut bench_cases, 5);
    let description = "Three nodes on one thread, each library with its own in-memory storage, PreVote and CheckQuorum, and no \
                 simulator or serialization. The leader gets a batch of 16-byte commands, and messages are delivered until \
                 none is left. Best of 5 rounds. raft-rs 0.7 also tells followers of each commit at once, which \
                 whitewater-raft leaves to the next message.";
    let mut table = Table::new("The node without I/O", description, &["library", "entries/s", "relative"]);
    for (i, (bench_case, measurement)) in bench_cases.iter().zip(&measurements).enumerate() {
        let relative_throughput = measurement.events_per_second()
            / measurements[i / CASES_PER_BATCH_SIZE * CASES_PER_BATCH_SIZE].events_per_second();
        table.add_row([
            bench_case.name.clone(),
            format_number(measurement.events_per_second()),
            format!("{relative_throughput:.2}"),
        ]);
    }
    table
}

/// Counts the bytes of the applied commands.
struct ByteCounter(u64);

impl StateMachine for ByteCounter {
    /// Reference-counted, so that cloning a command does not copy its bytes. raft-rs does the same with
    /// `Bytes`.
    type Command = Arc<[u8]>;
    type Output = ();

    fn apply(&mut self, _: Index, command: &Arc<[u8]>) {
        self.0 += command.len() as u64;
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_le_bytes().to_vec()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.0 = u64::from_le_bytes(data.try_into()?);
        Ok(())
    }
}

fn run_whitewater_raft(batch_size: u64) -> u64 {
    let commit_entries = || -> Result<u64, BoxError> {
        let node_ids = [0, 1, 2].map(NodeId);
        let mut now = Duration::from_secs(5);
        let start_node = |id: NodeId| {
            let builder = Builder::member(id, 1).snapshot_every(ENTRIES_PER_COMPACTION);
            builder.start(Duration::ZERO, MemoryStorage::default(), ByteCounter(0))
        };
        let mut nodes = node_ids.into_iter().map(start_node).collect::<Result<Vec<_>, _>>()?;
        let mut in_flight = VecDeque::new();
        nodes[0].bootstrap(now, node_ids)?;
        let mut rounds_left = ENTRIES_TO_COMMIT / batch_size;
        while rounds_left > 0 {
            if nodes[0].members().voters.len() < node_ids.len() {
                now += Duration::from_millis(100);
                nodes[0].tick(now)?;
            } else {
                rounds_left -= 1;
                for _ in 0..batch_size {
                    nodes[0].propose(now, COMMAND_PAYLOAD.into())?;
                }
            }
            loop {
                for node in &mut nodes {
                    while let Some(output) = node.poll()? {
                        if let Output::Send(envelope) = output {
                            in_flight.push_back(envelope);
                        }
                    }
                }
                if in_flight.is_empty() {
                    break;
                }
                in_flight
                    .drain(..)
                    .try_for_each(|envelope| nodes[usize::from(envelope.to().0)].receive(now, envelope))?;
            }
        }
        Ok(nodes[0].state_machine().0)
    };
    assert_all_entries_applied(commit_entries())
}

fn run_raft_rs(batch_size: u64) -> u64 {
    let commit_entries = || -> Result<u64, BoxError> {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let start_node = |id| {
            // raft-rs's default `max_size_per_msg` allows only one entry per message, so raise the limit.
            let config = Config {
                id,
                pre_vote: true,
                check_quorum: true,
                batch_append: true,
                max_size_per_msg: 1 << 20,
                ..Config::default()
            };
            RawNode::new(&config, MemStorage::new_with_conf_state((vec![1, 2, 3], vec![])), &logger)
        };
        let mut nodes = (1..=3).map(start_node).collect::<Result<Vec<_>, _>>()?;
        let (mut in_flight, mut applied_bytes) = (VecDeque::new(), [0; 3]);
        nodes[0].campaign()?;
        for round in 0..=ENTRIES_TO_COMMIT / batch_size {
            for _ in (0..batch_size).filter(|_| round > 0) {
                nodes[0].propose(Vec::new(), COMMAND_PAYLOAD.to_vec())?;
            }
            loop {
                for (node, applied_bytes) in nodes.iter_mut().zip(&mut applied_bytes) {
                    *applied_bytes += handle_ready(node, &mut in_flight)?;
                }
                if in_flight.is_empty() {
                    break;
                }
                in_flight.drain(..).try_for_each(|message| nodes[message.to as usize - 1].step(message))?;
            }
            if round.is_multiple_of(ENTRIES_PER_COMPACTION / batch_size) {
                nodes.iter().try_for_each(|node| node.store().wl().compact(node.raft.raft_log.applied))?;
            }
        }
        Ok(applied_bytes[0])
    };
    assert_all_entries_applied(commit_entries())
}

/// Handles one raft-rs `Ready`. Returns the number of bytes applied.
fn handle_ready(node: &mut RawNode<MemStorage>, in_flight: &mut VecDeque<Message>) -> Result<u64, BoxError> {
    if !node.has_ready() {
        return Ok(0);
    }
    let mut ready = node.ready();
    in_flight.extend(ready.take_messages());
    let committed_entries = ready.take_committed_entries();
    let mut store = node.store().wl();
    store.append(ready.entries())?;
    if let Some(hard_state) = ready.hs() {
        store.set_hardstate(hard_state.clone());
    }
    drop(store);
    in_flight.extend(ready.take_persisted_messages());
    let mut light_ready = node.advance(ready);
    in_flight.extend(light_ready.take_messages());
    let applied_bytes = committed_entries
        .iter()
        .chain(light_ready.committed_entries())
        .map(|entry| entry.data.len() as u64)
        .sum();
    node.advance_apply();
    Ok(applied_bytes)
}

/// Asserts that `applied_bytes` is the total size of `ENTRIES_TO_COMMIT` commands, and returns
/// `ENTRIES_TO_COMMIT`.
fn assert_all_entries_applied(applied_bytes: Result<u64, BoxError>) -> u64 {
    let entry_count = applied_bytes.expect("nothing fails in memory") / COMMAND_PAYLOAD.len() as u64;
    assert_eq!(entry_count, ENTRIES_TO_COMMIT);
    entry_count
}
