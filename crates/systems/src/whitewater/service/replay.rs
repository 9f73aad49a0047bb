//! Replays a node's calls to its storage and state machine against the simulator.

use crate::whitewater::service::calls::{Call, Calls, Write};
use crate::whitewater::service::storage::{SNAPSHOT_IS_IN_FILE, decode_snapshot, encode_configuration};
use std::collections::BTreeMap;
use whitewater_check::types::{Index, Nanos};
use whitewater_raft::service::SavedSnapshot;
use whitewater_sim::contract_types::{Snapshot, StateName};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Replica;

#[derive(Debug)]
pub(super) struct Replay {
    calls: Calls,
    /// The node's latest snapshot, whether taken locally or received from the leader.
    pub(super) snapshot: Snapshot,
    /// The simulator's copy of the state machine for each snapshot that this node has stored.
    pub(super) states_by_index: BTreeMap<Index, StateName>,
    /// If the last message received was a snapshot chunk, the simulator's copy of that snapshot's state machine.
    pub(super) received_state: Option<StateName>,
    /// The data of the latest local snapshot, and a copy of the state machine once that has been captured.
    local_snapshot: (Vec<u8>, Option<StateName>),
    /// The last index that the simulator's state machine has applied.
    last_applied: Index,
    pub(super) first_changed_index: Option<Index>,
    /// The time that the next task needs to write its snapshot.
    pub(super) snapshot_time: Nanos,
}

impl Replay {
    pub(super) fn new(calls: Calls, snapshot: Snapshot) -> Self {
        Self {
            calls,
            snapshot,
            states_by_index: BTreeMap::from([(snapshot.last_index, snapshot.state)]),
            received_state: None,
            local_snapshot: (Vec::new(), None),
            last_applied: 0,
            first_changed_index: None,
            snapshot_time: 0,
        }
    }

    /// Replays the calls since the last time. `last_applied` is that of the node.
    pub(super) fn run(&mut self, last_applied: Index, effects: &mut Effects<'_, impl Replica>) {
        let calls = std::mem::take(&mut *self.calls.get());
        let mut calls = calls.into_iter();
        while let Some(call) = calls.next() {
            match call {
                Call::Sync => effects.sync(),
                Call::SetFile(number, content) => effects.set_value(&number.to_string(), content.as_deref()),
                Call::Apply { index, command, is_retry } => {
                    self.apply_no_ops_up_to(index - 1, effects);
                    // The simulator must see it if the node's sessions execute a command twice.
                    if is_retry {
                        effects.apply(index, Some(command))
                    } else {
                        effects.apply_always(index, command)
                    }
                    self.last_applied = index;
                }
                Call::TakeSnapshot(data) => {
                    // A snapshot in memory is written at once. One for a file is taken at the end of a step.
                    let written = if let [Call::Write(write), ..] = calls.as_slice() {
                        write.snapshot.as_ref()
                    } else {
                        None
                    };
                    self.apply_no_ops_up_to(written.map_or(last_applied, |saved| saved.last_index), effects);
                    let (state, snapshot_time) = if written.is_some() {
                        (effects.capture(), 0)
                    } else {
                        effects.capture_in_background()
                    };
                    (self.local_snapshot, self.snapshot_time) = ((data, Some(state)), snapshot_time);
                }
                Call::RestoreSnapshot(data) => {
                    let stored = decode_snapshot(effects.attached(self.snapshot.state));
                    assert!(
                        stored.is_none_or(|(_, stored)| stored == data),
                        "restored other data than it stored"
                    );
                    effects.restore(self.snapshot);
                    self.last_applied = self.snapshot.last_index;
                }
                Call::Write(write) => self.write(write, effects),
            }
        }
        self.apply_no_ops_up_to(last_applied, effects);
    }

    fn write(
        &mut self,
        Write { hard_state, snapshot, suffix, metadata }: Write,
        effects: &mut Effects<'_, impl Replica>,
    ) {
        let suffix = suffix.as_ref().map(|(from, entries)| (*from, &entries[..]));
        self.first_changed_index =
            self.first_changed_index.into_iter().chain(suffix.map(|(from, _)| from)).min();
        metadata.inspect(|metadata| effects.keep(metadata));
        if let Some(saved) = snapshot {
            effects.set_value(SNAPSHOT_IS_IN_FILE, saved.data.is_empty().then_some(&[]));
            self.record_snapshot(&saved, effects);
            effects.write_snapshot(hard_state, self.snapshot, suffix);
        } else if hard_state.is_some() || suffix.is_some() {
            effects.write(hard_state, suffix);
        }
    }

    /// Applies the no-op and configuration entries up to `index`. The service API does not pass such
    /// entries to the state machine.
    fn apply_no_ops_up_to(&mut self, index: Index, effects: &mut Effects<'_, impl Replica>) {
        (self.last_applied + 1..=index).for_each(|index| effects.apply(index, None));
        self.last_applied = self.last_applied.max(index);
    }

    /// Makes `saved` the latest snapshot, and pairs it with a copy of the state machine: its own for a local
    /// snapshot, or the leader's for a received one.
    fn record_snapshot(&mut self, saved: &SavedSnapshot, effects: &mut Effects<'_, impl Replica>) {
        let state = if saved.last_index <= self.last_applied {
            let (data, state) = std::mem::take(&mut self.local_snapshot);
            let state = state.expect("a local snapshot is taken before it is written");
            effects.attach(state, &[encode_configuration(&saved.members), data].concat());
            state
        } else {
            let has_same_members = |state: &StateName| {
                decode_snapshot(effects.attached(*state)).is_none_or(|(members, _)| members == saved.members)
            };
            self.received_state.filter(has_same_members).expect("the snapshot has the leader's configuration")
        };
        self.snapshot = Snapshot { last_index: saved.last_index, last_term: saved.last_term, state };
        self.states_by_index.insert(saved.last_index, state);
    }
}
