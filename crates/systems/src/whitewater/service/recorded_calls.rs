//! The storage and state machine for the service API adapter. The Raft node owns both, but the
//! simulator's effects are only borrowed for one step. So both record the calls that they receive,
//! and the adapter replays the calls against the simulator in order.

use crate::whitewater::members::{decode_members, encode_members, from_membership, to_membership};
use std::cell::RefCell;
use std::rc::Rc;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, NodeId};
use whitewater_raft::service::{
    self as raft, BoxError, LogEntry, Payload, Saved, SavedSnapshot, StateMachine, Storage, Update,
};
use whitewater_scenario::draws::mix;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::replica::StartState;

/// The number of 8-byte words in the data of a snapshot.
pub(super) const SNAPSHOT_SIZE_IN_WORDS: u64 = 8;

/// A call from the node to its storage or state machine.
#[derive(Debug)]
pub(super) enum RecordedCall {
    Write {
        hard_state: Option<HardState>,
        snapshot: Option<Box<SavedSnapshot>>,
        suffix: Option<(Index, Vec<Entry>)>,
    },
    Sync,
    Apply(Index, Command),
    TakeSnapshot,
    RestoreSnapshot(Vec<u8>),
}

pub(super) type SharedCallQueue = Rc<RefCell<Vec<RecordedCall>>>;

#[derive(Debug)]
pub(super) struct RecordingStorage {
    pub(super) calls: SharedCallQueue,
    pub(super) recovered_state: Saved<Command>,
}

#[derive(Debug)]
pub(super) struct RecordingStateMachine {
    pub(super) calls: SharedCallQueue,
    /// Seeds the dummy snapshot data. It differs between nodes and changes with each applied command,
    /// so that no two snapshots have the same data.
    pub(super) snapshot_data_seed: u64,
}

impl Storage<Command> for RecordingStorage {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        Ok(std::mem::take(&mut self.recovered_state))
    }

    fn write(&mut self, update: Update<'_, Command>) -> Result<(), BoxError> {
        let hard_state = update.hard_state().map(|state| HardState {
            term: state.current_term,
            vote: state.voted_for.map(|node| NodeId(node.0)),
        });
        let suffix = update
            .truncate_from()
            .map(|from| (from, update.entries().map(|(_, log_entry)| to_sim_entry(log_entry)).collect()));
        self.calls.borrow_mut().push(RecordedCall::Write {
            hard_state,
            snapshot: update.snapshot().cloned().map(Box::new),
            suffix,
        });
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.calls.borrow_mut().push(RecordedCall::Sync);
        Ok(())
    }
}

impl StateMachine for RecordingStateMachine {
    type Command = Command;
    type Output = Command;

    fn apply(&mut self, index: Index, command: &Command) -> Command {
        self.calls.borrow_mut().push(RecordedCall::Apply(index, *command));
        self.snapshot_data_seed = mix(self.snapshot_data_seed, index);
        *command
    }

    fn snapshot(&self) -> Vec<u8> {
        self.calls.borrow_mut().push(RecordedCall::TakeSnapshot);
        (0..SNAPSHOT_SIZE_IN_WORDS)
            .flat_map(|word_index| mix(self.snapshot_data_seed, word_index).to_le_bytes())
            .collect()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.calls.borrow_mut().push(RecordedCall::RestoreSnapshot(data.to_vec()));
        Ok(())
    }
}

/// Converts an entry to the form that the checkers see.
pub(super) fn to_sim_entry(entry: &LogEntry<Command>) -> Entry {
    let command = entry.command.as_ref().and_then(|payload| match payload {
        Payload::Command(command) => Some(*command),
        Payload::Members(members) => encode_members(members),
        _ => None,
    });
    Entry { term: entry.term, command }
}

/// Encodes a snapshot's data, followed by its membership. The simulator stores these bytes
/// alongside its copy of the state machine.
pub(super) fn encode_snapshot(snapshot: &SavedSnapshot) -> Vec<u8> {
    snapshot
        .data
        .iter()
        .copied()
        .chain(to_membership(&snapshot.members).to_bytes().into_iter().flatten())
        .collect()
}

/// Rebuilds the node's stored state from the simulated disk. `encoded_snapshot` is the output of
/// [`encode_snapshot`] for the latest snapshot, if there is one. `initial_members` is the
/// membership before the first log entry.
pub(super) fn recover_from_disk(
    start_state: &StartState<'_>,
    encoded_snapshot: Option<&[u8]>,
    initial_members: raft::Members,
) -> Saved<Command> {
    let mut recovered_state = Saved::default();
    recovered_state.hard_state = raft::HardState {
        current_term: start_state.hard_state.term,
        voted_for: start_state.hard_state.vote.map(|node| raft::NodeId(node.0)),
    };
    let mut snapshot = SavedSnapshot::default();
    (snapshot.last_index, snapshot.last_term, snapshot.members) =
        (start_state.snapshot.last_index, start_state.snapshot.last_term, initial_members);
    if let Some((data, membership_bytes)) =
        encoded_snapshot.and_then(|bytes| bytes.split_at_checked(8 * SNAPSHOT_SIZE_IN_WORDS as usize))
    {
        snapshot.data = data.to_vec();
        snapshot.members = Membership::from_bytes(membership_bytes).map_or(initial_members, from_membership);
    }
    (snapshot.node, snapshot.checksum) =
        (Some(raft::NodeId(start_state.node.0)), snapshot.compute_checksum());
    // On an empty disk, report no snapshot, so that the node writes the initial voters itself.
    let is_disk_empty = encoded_snapshot.is_none()
        && start_state.log.is_empty()
        && start_state.hard_state == HardState::default();
    recovered_state.snapshot = (!is_disk_empty).then_some(snapshot);
    let to_payload = |command| {
        decode_members(command)
            .map_or(Payload::Command(command), |members| Payload::Members(Box::new(members)))
    };
    let entries = start_state
        .log
        .iter()
        .map(|entry| LogEntry { term: entry.term, command: entry.command.map(to_payload) });
    recovered_state.entries = (start_state.snapshot.last_index + 1..).zip(entries).collect();
    recovered_state
}
