//! The storage and the state machine of the service adapter. The node owns them, but the simulator's effects are only
//! lent for one step. So both record their calls, and the adapter replays those in order.

use crate::whitewater::members::{command_for, members, members_in, shown};
use std::cell::RefCell;
use std::rc::Rc;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, NodeId};
use whitewater_raft::service::{
    self as raft, BoxError, LogEntry, Payload, Saved, SavedSnapshot, StateMachine, Storage, Update,
};
use whitewater_scenario::chance::mix;
use whitewater_sim::replica::StartState;
use whitewater_sim::words::HardState;

/// The number of 8-byte words in the data of a snapshot.
pub(super) const SNAPSHOT_WORDS: u64 = 8;

/// A call of the node.
#[derive(Debug)]
pub(super) enum Call {
    Write {
        hard_state: Option<HardState>,
        snapshot: Option<Box<SavedSnapshot>>,
        suffix: Option<(Index, Vec<Entry>)>,
    },
    Sync,
    Apply(Index, Command),
    Capture,
    Restore(Vec<u8>),
}

pub(super) type Calls = Rc<RefCell<Vec<Call>>>;

#[derive(Debug)]
pub(super) struct Disk {
    pub(super) calls: Calls,
    pub(super) saved: Saved<Command>,
}

#[derive(Debug)]
pub(super) struct Machine {
    pub(super) calls: Calls,
    /// Differs between nodes and changes with each command, so that no two snapshots have the same data.
    pub(super) salt: u64,
}

impl Storage<Command> for Disk {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        Ok(std::mem::take(&mut self.saved))
    }

    fn write(&mut self, update: Update<'_, Command>) -> Result<(), BoxError> {
        let hard_state = update.hard_state().map(|state| HardState {
            term: state.current_term,
            vote: state.voted_for.map(|node| NodeId(node.0)),
        });
        let suffix =
            update.truncate_from().map(|from| (from, update.entries().map(|(_, it)| entry(it)).collect()));
        self.calls.borrow_mut().push(Call::Write {
            hard_state,
            snapshot: update.snapshot().cloned().map(Box::new),
            suffix,
        });
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.calls.borrow_mut().push(Call::Sync);
        Ok(())
    }
}

impl StateMachine for Machine {
    type Command = Command;
    type Output = Command;

    fn apply(&mut self, index: Index, command: &Command) -> Command {
        self.calls.borrow_mut().push(Call::Apply(index, *command));
        self.salt = mix(self.salt, index);
        *command
    }

    fn snapshot(&self) -> Vec<u8> {
        self.calls.borrow_mut().push(Call::Capture);
        (0..SNAPSHOT_WORDS).flat_map(|word| mix(self.salt, word).to_le_bytes()).collect()
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.calls.borrow_mut().push(Call::Restore(data.to_vec()));
        Ok(())
    }
}

/// An entry as the checks see it.
pub(super) fn entry(entry: &LogEntry<Command>) -> Entry {
    let command = entry.command.as_ref().and_then(|payload| match payload {
        Payload::Command(command) => Some(*command),
        Payload::Members(members) => command_for(members),
        _ => None,
    });
    Entry { term: entry.term, command }
}

/// The bytes that are attached to a captured state: the snapshot's data, and then its configuration.
pub(super) fn attachment(snapshot: &SavedSnapshot) -> Vec<u8> {
    snapshot.data.iter().copied().chain(shown(&snapshot.members).to_bytes().into_iter().flatten()).collect()
}

/// What the storage holds at a start. `attached` belongs to its snapshot, and `initial` is the snapshot at index 0.
pub(super) fn recover(
    boot: &StartState<'_>,
    attached: Option<&[u8]>,
    initial: raft::Members,
) -> Saved<Command> {
    let mut saved = Saved::default();
    saved.hard_state = raft::HardState {
        current_term: boot.hard_state.term,
        voted_for: boot.hard_state.vote.map(|node| raft::NodeId(node.0)),
    };
    let mut snapshot = SavedSnapshot::default();
    (snapshot.last_index, snapshot.last_term, snapshot.members) =
        (boot.snapshot.last_index, boot.snapshot.last_term, initial);
    if let Some((data, configuration)) =
        attached.and_then(|bytes| bytes.split_at_checked(8 * SNAPSHOT_WORDS as usize))
    {
        snapshot.data = data.to_vec();
        snapshot.members = Membership::of_bytes(configuration).map_or(initial, members);
    }
    (snapshot.node, snapshot.checksum) = (Some(raft::NodeId(boot.node.0)), snapshot.compute_checksum());
    // On an empty disk, the node stores the initial voters itself.
    let is_empty = attached.is_none() && boot.log.is_empty() && boot.hard_state == HardState::default();
    saved.snapshot = (!is_empty).then_some(snapshot);
    let payload = |command| {
        members_in(command).map_or(Payload::Command(command), |members| Payload::Members(Box::new(members)))
    };
    let entries =
        boot.log.iter().map(|entry| LogEntry { term: entry.term, command: entry.command.map(payload) });
    saved.entries = (boot.snapshot.last_index + 1..).zip(entries).collect();
    saved
}
