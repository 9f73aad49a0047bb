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

const ENTRIES: u64 = 192_000;
const COMMAND: [u8; 16] = [7; 16];
const COMPACT_EVERY: u64 = 10_000;

/// Committed entries per CPU second.
pub(crate) fn table() -> Table {
    let mut rows = Vec::new();
    for batch_size in [1, 64] {
        rows.push(BenchCase::new(format!("raft-rs, {batch_size} per batch"), move || {
            run_raft_rs(batch_size)
        }));
        rows.push(BenchCase::new(format!("whitewater-raft, {batch_size} per batch"), move || {
            run_whitewater_raft(batch_size)
        }));
    }
    let measurements = measure_interleaved(&mut rows, 5);
    let description = "Three nodes on one thread, each library with its own in-memory storage, PreVote and CheckQuorum, and no \
                 simulator or serialization. The leader gets a batch of 16-byte commands, and messages are delivered until \
                 none is left. Best of 5 rounds. raft-rs 0.7 also tells followers of each commit at once, which \
                 whitewater-raft leaves to the next message.";
    let mut table = Table::new("The node without I/O", description, &["library", "entries/s", "relative"]);
    for (i, (row, measurement)) in rows.iter().zip(&measurements).enumerate() {
        let relative = measurement.events_per_second() / measurements[i / 2 * 2].events_per_second();
        table.add([
            row.name.clone(),
            format_number(measurement.events_per_second()),
            format!("{relative:.2}"),
        ]);
    }
    table
}

/// Counts the bytes of the applied commands.
struct ByteCounter(u64);

impl StateMachine for ByteCounter {
    /// Shared between copies, like the `Bytes` of raft-rs.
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
    let run = || -> Result<u64, BoxError> {
        let (ids, now) = ([0, 1, 2].map(NodeId), Duration::from_secs(5));
        let start = |id| {
            Builder::new(id, ids).snapshot_every(COMPACT_EVERY).start(
                Duration::ZERO,
                MemoryStorage::default(),
                ByteCounter(0),
            )
        };
        let mut nodes = ids.into_iter().map(start).collect::<Result<Vec<_>, _>>()?;
        let mut network = VecDeque::new();
        nodes[0].campaign(now)?;
        for round in 0..=ENTRIES / batch_size {
            for _ in (0..batch_size).filter(|_| round > 0) {
                nodes[0].propose(now, COMMAND.into())?;
            }
            loop {
                for node in &mut nodes {
                    while let Some(output) = node.poll()? {
                        if let Output::Send(envelope) = output {
                            network.push_back(envelope);
                        }
                    }
                }
                if network.is_empty() {
                    break;
                }
                network
                    .drain(..)
                    .try_for_each(|envelope| nodes[usize::from(envelope.to().0)].receive(now, envelope))?;
            }
        }
        Ok(nodes[0].state_machine().0)
    };
    committed_count(run())
}

fn run_raft_rs(batch_size: u64) -> u64 {
    let run = || -> Result<u64, BoxError> {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let start = |id| {
            // The default size limit allows only one entry per message.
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
        let mut nodes = (1..=3).map(start).collect::<Result<Vec<_>, _>>()?;
        let (mut network, mut applied) = (VecDeque::new(), [0; 3]);
        nodes[0].campaign()?;
        for round in 0..=ENTRIES / batch_size {
            for _ in (0..batch_size).filter(|_| round > 0) {
                nodes[0].propose(Vec::new(), COMMAND.to_vec())?;
            }
            loop {
                for (node, applied) in nodes.iter_mut().zip(&mut applied) {
                    *applied += handle_ready(node, &mut network)?;
                }
                if network.is_empty() {
                    break;
                }
                network.drain(..).try_for_each(|message| nodes[message.to as usize - 1].step(message))?;
            }
            if round.is_multiple_of(COMPACT_EVERY / batch_size) {
                nodes.iter().try_for_each(|node| node.store().wl().compact(node.raft.raft_log.applied))?;
            }
        }
        Ok(applied[0])
    };
    committed_count(run())
}

/// Handles one raft-rs `Ready`. Returns the number of bytes applied.
fn handle_ready(node: &mut RawNode<MemStorage>, network: &mut VecDeque<Message>) -> Result<u64, BoxError> {
    if !node.has_ready() {
        return Ok(0);
    }
    let mut ready = node.ready();
    network.extend(ready.take_messages());
    let committed_entries = ready.take_committed_entries();
    let mut store = node.store().wl();
    store.append(ready.entries())?;
    if let Some(hard_state) = ready.hs() {
        store.set_hardstate(hard_state.clone());
    }
    drop(store);
    network.extend(ready.take_persisted_messages());
    let mut light_ready = node.advance(ready);
    network.extend(light_ready.take_messages());
    let bytes = committed_entries
        .iter()
        .chain(light_ready.committed_entries())
        .map(|entry| entry.data.len() as u64)
        .sum();
    node.advance_apply();
    Ok(bytes)
}

fn committed_count(applied_bytes: Result<u64, BoxError>) -> u64 {
    let entries = applied_bytes.expect("nothing fails in memory") / COMMAND.len() as u64;
    assert_eq!(entries, ENTRIES);
    entries
}
