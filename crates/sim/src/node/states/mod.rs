//! The state machines of all nodes, with identical states stored only once.
//!
//! Nodes apply the same commands in the same order, so nearly every state that a node reaches has
//! been reached by another node before. The State Machine Safety check records the first command
//! applied at each index, and its result. This is the canonical sequence, and one full state
//! machine is kept at its tip. A node that follows the sequence, also when replaying its log after
//! a crash, needs only an index into it. A node gets its own machine if it applies anything else,
//! or if it must read a state behind the tip. With checks disabled there is no canonical sequence,
//! and every node has its own machine.
//!
//! The sharing is not observable: the tests compare it against one machine per node.

use crate::contract_types::{Snapshot, StateName, contract_violation};
use crate::node::state_machine::{AppliedRequest, StateMachine};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;
use std::ops::RangeInclusive;
use whitewater_check::checks::{Checks, State};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Index, NodeId};

/// The states of all nodes.
#[derive(Debug, Default)]
pub(crate) struct StateMachines {
    /// The machine at the tip of the canonical sequence.
    canonical: StateMachine,
    nodes: Vec<NodeState>,
    /// The captured states, indexed by handle.
    captured: Vec<CapturedState>,
    /// The bytes that the system has attached to captured states.
    attached: BTreeMap<StateName, Box<[u8]>>,
    /// The captured states that a snapshot may label with an index before their trailing no-ops.
    pub ignoring_no_ops: BTreeSet<StateName>,
}

#[derive(Debug)]
enum CapturedState {
    /// A state in the canonical sequence, identified by its index.
    Canonical(State),
    /// A full copy of the state of a node that had diverged.
    Diverged(Box<StateMachine>),
}

/// The state of one node.
#[derive(Debug, Default)]
struct NodeState {
    /// Whether the node has left the canonical sequence.
    diverged: bool,
    /// The node's own machine. Unless it has diverged, only the index and the hash are valid.
    machine: StateMachine,
}

/// The outcome of applying a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ApplyOutcome {
    /// The result returned to the client.
    pub result: Value,
    /// The hash of the state after it.
    pub hash: u64,
}

impl StateMachines {
    /// Puts `nodes` nodes into the initial state. Keeps the memory.
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.canonical.reset();
        self.nodes.resize_with(nodes, NodeState::default);
        self.nodes.iter_mut().for_each(NodeState::reset);
        self.captured.clear();
        self.attached.clear();
        self.ignoring_no_ops.clear();
    }

    /// Returns a new handle, which refers to the initial state until a state is captured under it.
    pub(crate) fn new_handle(&mut self) -> StateName {
        self.captured.push(CapturedState::Canonical(State { applied: 0, hash: 0 }));
        StateName(self.captured.len() as u64 - 1)
    }

    /// Captures a node's state under a handle. Only a diverged state is copied.
    pub(crate) fn capture(&mut self, node: NodeId, handle: StateName) {
        let NodeState { diverged, machine } = &self.nodes[node.slot()];
        self.captured[handle.0 as usize] = match diverged {
            true => CapturedState::Diverged(Box::new(machine.clone())),
            false => CapturedState::Canonical(machine.state()),
        };
    }

    /// Attaches bytes to a captured state.
    ///
    /// # Panics
    ///
    /// If the handle is unknown, which is a bug in the system under test.
    pub(crate) fn attach(&mut self, handle: StateName, bytes: &[u8]) {
        if handle.0 as usize >= self.captured.len() {
            reject_handle(handle);
        }
        self.attached.insert(handle, bytes.into());
    }

    /// The bytes attached to a captured state.
    pub(crate) fn attached(&self, handle: StateName) -> &[u8] {
        self.attached.get(&handle).map_or(&[], |bytes| bytes)
    }

    /// Puts a node into a captured state, and returns that state.
    ///
    /// # Panics
    ///
    /// If the handle is unknown, which is a bug in the system under test.
    pub(crate) fn restore(&mut self, node: NodeId, handle: StateName) -> State {
        let state = self.captured_state(handle);
        let NodeState { diverged, machine } = &mut self.nodes[node.slot()];
        match &self.captured[handle.0 as usize] {
            CapturedState::Canonical(State { applied, hash }) => {
                machine.reset();
                (*diverged, machine.applied, machine.hash) = (false, *applied, *hash);
            }
            CapturedState::Diverged(other) => {
                machine.clone_from(other);
                *diverged = true;
            }
        }
        state
    }

    /// The state in a snapshot. If it ignores no-ops, it takes the snapshot's lower index and keeps its hash,
    /// so the checkers still reject it if a later command has changed it.
    pub(crate) fn snapshot_state(&self, snapshot: Snapshot) -> State {
        let mut state = self.captured_state(snapshot.state);
        // Index 0 stands for the initial state, so it cannot label a state that a command has changed.
        if self.ignoring_no_ops.contains(&snapshot.state) && (snapshot.last_index > 0 || state.hash == 0) {
            state.applied = state.applied.min(snapshot.last_index);
        }
        state
    }

    /// Puts a node into the state in a snapshot, and returns that state.
    pub(crate) fn restore_snapshot(&mut self, node: NodeId, snapshot: Snapshot) -> State {
        let state =
            State { applied: self.snapshot_state(snapshot).applied, ..self.restore(node, snapshot.state) };
        self.nodes[node.slot()].machine.applied = state.applied;
        state
    }

    /// The state captured under a handle.
    ///
    /// # Panics
    ///
    /// As [`StateMachines::restore`] does.
    pub(crate) fn captured_state(&self, handle: StateName) -> State {
        match usize::try_from(handle.0).ok().and_then(|index| self.captured.get(index)) {
            Some(CapturedState::Canonical(state)) => *state,
            Some(CapturedState::Diverged(machine)) => machine.state(),
            None => reject_handle(handle),
        }
    }

    /// Resets a node to the initial state after it has lost its memory.
    pub(crate) fn reset_node(&mut self, node: NodeId) {
        self.nodes[node.slot()].reset();
    }

    pub(crate) fn handles(&self) -> impl Iterator<Item = StateName> {
        (0..self.captured.len() as u64).map(StateName)
    }

    /// The last index that a node has applied, and the hash of its state.
    pub(crate) fn state(&self, node: NodeId) -> State {
        self.nodes[node.slot()].machine.state()
    }

    /// The hash of a node's state.
    pub(crate) fn hash(&self, node: NodeId) -> u64 {
        self.nodes[node.slot()].machine.hash
    }

    /// Returns true if two nodes have applied the same commands.
    pub(crate) fn agree(&self, a: NodeId, b: NodeId) -> bool {
        self.nodes[a.slot()].machine == self.nodes[b.slot()].machine
    }

    /// Fast path: applies leading `commands` for as long as they match the canonical sequence. Calls
    /// `on_apply` with each one and the resulting state hash. Returns the range of applied indexes, if any.
    #[inline]
    pub(crate) fn apply_canonical(
        &mut self,
        node: NodeId,
        commands: &mut Peekable<impl Iterator<Item = (Index, Option<Command>)>>,
        checks: &Checks,
        mut on_apply: impl FnMut(Index, Option<Command>, u64),
    ) -> Option<RangeInclusive<Index>> {
        let NodeState { diverged, machine } = &mut self.nodes[node.slot()];
        // A diverged node never takes the fast path: the same command could give it another result.
        let canonical_applied = if *diverged { 0 } else { self.canonical.applied };
        let (before, mut applied) = (machine.applied, machine.applied);
        while applied < canonical_applied {
            let index = applied + 1;
            let Some(canonical_entry) = checks.first_applied(index) else { break };
            // Leave a mismatching command to the slow path, which reports it to the checker.
            if commands.next_if_eq(&(index, canonical_entry.command)).is_none() {
                break;
            }
            on_apply(index, canonical_entry.command, canonical_entry.state_hash);
            (applied, machine.hash) = (index, canonical_entry.state_hash);
        }
        machine.applied = applied;
        (before < applied).then(|| before + 1..=applied)
    }

    /// Slow path: applies an entry that `apply_canonical` did not consume, as [`StateMachine::apply`] does. The caller
    /// then reports it to the checker. At the tip, this extends the canonical sequence, unless no client
    /// has issued the command yet: one may still do so, and the command would then change the state.
    #[inline(never)]
    pub(crate) fn apply(
        &mut self,
        node: NodeId,
        index: Index,
        command: Option<Command>,
        checks: &Checks,
    ) -> ApplyOutcome {
        let request = with_operation(command, checks);
        let Self { canonical, nodes, .. } = self;
        let NodeState { diverged, machine } = &mut nodes[node.slot()];
        let is_at_tip = machine.applied == canonical.applied && checks.last_applied() == canonical.applied;
        let extends_canonical = is_at_tip
            && canonical.applied.checked_add(1) == Some(index)
            && request.is_some() == command.is_some();
        if !*diverged && extends_canonical {
            let result = canonical.apply(index, request);
            (machine.applied, machine.hash) = (index, canonical.hash);
            return ApplyOutcome { result, hash: canonical.hash };
        }
        let machine = self.diverge(node, checks);
        let result = machine.apply(index, request);
        ApplyOutcome { result, hash: machine.hash }
    }

    /// A node applies `command` at `index`, as [`StateMachine::apply_always`] does.
    pub(crate) fn apply_always(
        &mut self,
        node: NodeId,
        index: Index,
        (command, operation): (Command, Operation),
        checks: &Checks,
    ) -> ApplyOutcome {
        // Skipping deduplication may produce a state that is not on the canonical sequence.
        let machine = self.diverge(node, checks);
        let result = machine.apply_always(index, command, operation);
        ApplyOutcome { result, hash: machine.hash }
    }

    /// Returns true if `command`, or a later one of its session, took effect on a node.
    pub(crate) fn has_applied(&mut self, node: NodeId, command: Command, checks: &Checks) -> bool {
        self.full_machine(node, checks).has_applied(command)
    }

    /// The index and result of `command` on a node, if it is the last applied one of its session.
    pub(crate) fn outcome(
        &mut self,
        node: NodeId,
        command: Command,
        checks: &Checks,
    ) -> Option<AppliedRequest> {
        self.full_machine(node, checks).outcome(command)
    }

    /// What reading the key of `operation` on a node returns now, and the last index that this includes.
    pub(crate) fn read(&mut self, node: NodeId, operation: Operation, checks: &Checks) -> (Value, Index) {
        let machine = self.full_machine(node, checks);
        (machine.read(operation), machine.applied)
    }

    /// A fully materialized machine with the node's state.
    fn full_machine(&mut self, node: NodeId, checks: &Checks) -> &StateMachine {
        let node_state = &self.nodes[node.slot()];
        // The shared machine holds only the state at the tip. A lagging node needs its own copy.
        match !node_state.diverged && node_state.machine.applied == self.canonical.applied {
            true => &self.canonical,
            false => self.diverge(node, checks),
        }
    }

    /// Gives a node a machine of its own, unless it has one.
    fn diverge(&mut self, node: NodeId, checks: &Checks) -> &mut StateMachine {
        let Self { canonical, nodes, .. } = self;
        let NodeState { diverged, machine } = &mut nodes[node.slot()];
        if !std::mem::replace(diverged, true) {
            if machine.applied == canonical.applied {
                *machine = canonical.clone();
            } else {
                // The node is behind the tip, so rebuild its state by replaying the canonical prefix.
                let applied = machine.applied;
                machine.reset();
                for index in 1..=applied {
                    let command = checks.first_applied(index).and_then(|first| first.command);
                    machine.apply(index, with_operation(command, checks));
                }
            }
        }
        machine
    }
}

impl NodeState {
    /// Returns to the initial state, at the start of the canonical sequence.
    fn reset(&mut self) {
        self.diverged = false;
        self.machine.reset();
    }
}

/// Pairs a command with its operation. `None` for a no-op, or if no client issued the command.
fn with_operation(command: Option<Command>, checks: &Checks) -> Option<(Command, Operation)> {
    let command = command?;
    Some((command, checks.operation(command)?))
}

/// Fails the step: the system used a state handle that the simulator never issued.
fn reject_handle(handle: StateName) -> ! {
    contract_violation(format_args!(
        "unknown snapshot state {}; use a `StateName` returned by `capture`",
        handle.0
    ))
}

#[cfg(test)]
mod tests;
