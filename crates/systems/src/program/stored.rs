//! What a program has named or stored in the current run, besides the state that the simulator models.

use crate::program::protocol::{Entry, Members, Snapshot};
use std::borrow::Cow;
use std::collections::BTreeMap;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::plan::Release;
use whitewater_sim::contract_types::StateName;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Replica;

/// Where on a node's disk an entry is. Retained entries keep the program's own numbering.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EntryPlace {
    Log(Index),
    Retained(Index),
}

#[derive(Clone, Default)]
struct SnapshotDetails {
    payload: Option<String>,
    members: Option<Box<Members>>,
}

/// A copy of a state machine.
#[derive(Clone, Copy)]
pub(super) struct Capture {
    pub(super) state: StateName,
    /// The step in which the program asked for it.
    pub(super) step: u32,
}

/// The simulated disk decides which entries and snapshots survive a crash. Their payloads are looked up here.
#[derive(Default)]
pub(super) struct RunStore {
    /// The copies of state machines, by the name that the program gave to `capture`, and then by its release.
    captured_states: BTreeMap<String, [Option<Capture>; 2]>,
    entry_payloads: BTreeMap<(NodeId, EntryPlace, Term), String>,
    snapshot_details: BTreeMap<(NodeId, Index, String), SnapshotDetails>,
}

impl RunStore {
    /// Returns false if that release has used the name before.
    pub(super) fn record_capture(&mut self, name: &str, release: Release, capture: Capture) -> bool {
        self.captured_states.entry(name.to_owned()).or_default()[release as usize].replace(capture).is_none()
    }

    pub(super) fn has_captures(&self) -> bool {
        !self.captured_states.is_empty()
    }

    /// The state that a snapshot names. Two releases choose their names independently, and a name is passed on in
    /// messages that only they can read, so the index tells which of them is meant.
    pub(super) fn captured_state<R: Replica>(
        &self,
        snapshot: &Snapshot<'_>,
        effects: &Effects<'_, R>,
    ) -> Option<StateName> {
        let [old, new] = *self.captured_states.get(snapshot.state.as_ref())?;
        let Some((old, new)) = old.zip(new) else { return old.or(new).map(|capture| capture.state) };
        let distance = |capture: &Capture| match effects.captured_index(capture.state) {
            // The node has just asked for it, and it waits for an fsync.
            0 if capture.step == effects.step() => (false, 0),
            // A snapshot may end before the no-ops that its state includes.
            index => (index < snapshot.last_index, index.abs_diff(snapshot.last_index)),
        };
        Some(std::cmp::min_by_key(old, new, distance).state)
    }

    #[inline]
    pub(super) fn record_entry(&mut self, node: NodeId, place: EntryPlace, entry: &Entry<'_>) {
        match &entry.payload {
            Some(payload) => _ = self.entry_payloads.insert((node, place, entry.term), payload.to_string()),
            None => _ = self.entry_payloads.remove(&(node, place, entry.term)),
        }
    }

    pub(super) fn record_snapshot(&mut self, node: NodeId, snapshot: &Snapshot<'_>) {
        let details = SnapshotDetails {
            payload: snapshot.payload.as_deref().map(str::to_owned),
            members: snapshot.members.clone(),
        };
        if details.payload.is_some() || details.members.is_some() || !self.snapshot_details.is_empty() {
            self.snapshot_details.insert((node, snapshot.last_index, snapshot.state.to_string()), details);
        }
    }

    /// Adds the payload that `node` wrote with this entry.
    pub(super) fn complete_entry<'a>(&self, node: NodeId, place: EntryPlace, entry: Entry<'a>) -> Entry<'a> {
        Entry {
            payload: self.entry_payloads.get(&(node, place, entry.term)).cloned().map(Cow::Owned),
            ..entry
        }
    }

    /// Adds the payload and the configuration that `node` wrote with this snapshot.
    pub(super) fn complete_snapshot<'a>(&self, node: NodeId, snapshot: Snapshot<'a>) -> Snapshot<'a> {
        let details = self.snapshot_details.get(&(node, snapshot.last_index, snapshot.state.to_string()));
        let SnapshotDetails { payload, members } = details.cloned().unwrap_or_default();
        Snapshot { payload: payload.map(Cow::Owned), members, ..snapshot }
    }
}
