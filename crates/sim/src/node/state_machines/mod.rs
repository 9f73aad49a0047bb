//! The state machines of all nodes, with identical states stored only once.
//!
//! Nodes apply the same commands in the same order, so nearly every state that a node reaches has
//! already been reached by another node. The State Machine Safety check records the first command
//! applied at each index, and the command's result. Those commands form the shared sequence, and
//! one full state machine is kept at the end of that sequence.
//!
//! A node that follows the shared sequence, including while replaying its log after a crash, needs
//! only an index into the sequence. A node gets its own state machine if the node applies any other
//! command, or must read a state before the end of the sequence. With checks disabled there is no
//! shared sequence, and every node has its own state machine.
//!
//! Sharing does not change behavior: the tests compare this module with one state machine per node.

use crate::contract_types::{Snapshot, StateName, raise_contract_violation};
use crate::node::state_machine::{AppliedRequest, StateMachine};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;
use std::ops::RangeInclusive;
use whitewater_check::checks::{Checks, StateMachineState};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_check::window::Window;

/// The state machines of all nodes.
#[derive(Debug, Default)]
pub(crate) struct StateMachines {
    /// One state machine that all nodes share to save memory. At each index it has applied the command
    /// that the first node to reach that index applied.
    shared_machine: StateMachine,
    /// The state at the first index that the checks have not forgotten. Later states are rebuilt from it.
    oldest_machine: StateMachine,
    node_states: Vec<NodeState>,
    /// The states saved for snapshots, indexed by handle.
    captured_states: Window<CapturedState>,
    /// The metadata that the system under test has attached to saved states, by handle.
    snapshot_metadata: BTreeMap<StateName, Box<[u8]>>,
    /// The handles from `Effects::capture_ignoring_no_ops`. A snapshot of such a state may have a
    /// `last_index` below the state's applied index, if only no-op entries follow.
    pub handles_ignoring_no_ops: BTreeSet<StateName>,
    /// How many values and sessions the full copies among the captured states hold.
    pub copied_item_count: u64,
}

#[derive(Debug)]
enum CapturedState {
    /// A state reached by the same commands as the shared state machine, so only the applied index and
    /// the hash are stored.
    Shared(StateMachineState),
    /// A full copy of the state of a node that had its own state machine.
    FullCopy(Box<StateMachine>),
}

/// One node's state machine, which is either a position in the shared command sequence or a full
/// copy.
#[derive(Debug, Default)]
struct NodeState {
    /// Whether the node has a full state machine of its own, instead of a position in the shared
    /// command sequence.
    has_own_machine: bool,
    /// Whether that state machine has left the shared sequence. Otherwise it exists only to serve reads.
    has_diverged: bool,
    /// The node's state machine. Unless `has_own_machine` is set, only the applied index and the hash
    /// are valid.
    machine: StateMachine,
}

/// The outcome of applying a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ApplyOutcome {
    /// The result returned to the client.
    pub result: Value,
    /// The hash of the state machine after the command was applied.
    pub state_hash: u64,
}

impl StateMachines {
    /// Resets to `node_count` empty state machines, reusing the existing allocations.
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.shared_machine.reset();
        self.oldest_machine.reset();
        self.node_states.resize_with(node_count, NodeState::default);
        self.node_states.iter_mut().for_each(NodeState::reset);
        self.captured_states.clear();
        self.snapshot_metadata.clear();
        self.handles_ignoring_no_ops.clear();
        self.copied_item_count = 0;
    }

    /// Prepares for `checks` to forget the entries before `index`, and forgets the states captured before it.
    pub(crate) fn forget_before(&mut self, index: Index, checks: &Checks) {
        replay_up_to(&mut self.oldest_machine, index, checks);
        let is_old = |handle: &StateName| self.captured_state(*handle).applied < index;
        let old_count = self.state_handles().take_while(is_old).count();
        let first_handle = StateName(self.captured_states.start() + old_count as u64);
        for state in &self.captured_states.retained()[..old_count] {
            if let CapturedState::FullCopy(machine) = state {
                self.copied_item_count -= machine.stored_item_count() as u64;
            }
        }
        self.captured_states.forget_before(first_handle.0);
        self.snapshot_metadata = self.snapshot_metadata.split_off(&first_handle);
        self.handles_ignoring_no_ops = self.handles_ignoring_no_ops.split_off(&first_handle);
    }

    /// Returns a new state handle. The handle refers to the initial state until `capture` is called
    /// with it.
    pub(crate) fn new_handle(&mut self) -> StateName {
        self.captured_states.push(CapturedState::Shared(StateMachineState { applied: 0, hash: 0 }));
        StateName(self.captured_states.end() - 1)
    }

    /// Saves a node's current state under `handle`. The contents are copied only if the node has left the shared sequence.
    pub(crate) fn capture(&mut self, node: NodeId, handle: StateName) {
        let NodeState { has_diverged, machine, .. } = &self.node_states[node.slot()];
        *self.captured_states.get_mut(handle.0).expect("the handle is new") = if *has_diverged {
            self.copied_item_count += machine.stored_item_count() as u64;
            CapturedState::FullCopy(Box::new(machine.clone()))
        } else {
            CapturedState::Shared(machine.index_and_hash())
        };
    }

    /// Attaches bytes to a captured state.
    ///
    /// # Panics
    ///
    /// If the handle is unknown, which is a bug in the system under test.
    pub(crate) fn attach_bytes(&mut self, handle: StateName, bytes: &[u8]) {
        if self.captured_states.get(handle.0).is_none() {
            fail_unknown_handle(handle);
        }
        self.snapshot_metadata.insert(handle, bytes.into());
    }

    /// The bytes attached to a captured state.
    pub(crate) fn snapshot_metadata(&self, handle: StateName) -> &[u8] {
        // Looking up the state unwinds if it is forgotten, and its bytes with it.
        let bytes = self.captured_states.get(handle.0).and_then(|_| self.snapshot_metadata.get(&handle));
        bytes.map_or(&[], |bytes| bytes)
    }

    /// Restores a node's state machine to the state saved under `handle`. Returns that state's applied
    /// index and hash.
    ///
    /// # Panics
    ///
    /// If the handle is unknown, which is a bug in the system under test.
    pub(crate) fn restore(&mut self, node: NodeId, handle: StateName) -> StateMachineState {
        let state = self.captured_state(handle);
        let NodeState { has_own_machine, has_diverged, machine } = &mut self.node_states[node.slot()];
        match self.captured_states.get(handle.0).expect("its state was just read") {
            CapturedState::Shared(StateMachineState { applied: applied_index, hash }) => {
                machine.reset();
                (*has_own_machine, machine.last_applied, machine.state_hash) = (false, *applied_index, *hash);
            }
            CapturedState::FullCopy(captured_machine) => {
                machine.clone_from(captured_machine);
                *has_own_machine = true;
            }
        }
        *has_diverged = *has_own_machine;
        state
    }

    /// Returns the applied index and hash of a snapshot's state. For a state captured ignoring no-ops,
    /// the applied index is lowered to the snapshot's `last_index`. The hash is kept, so the checker
    /// still rejects the snapshot if a command after `last_index` changed the state.
    pub(crate) fn snapshot_state(&self, snapshot: Snapshot) -> StateMachineState {
        let mut state = self.captured_state(snapshot.state);
        // Index 0 denotes the initial state, so never lower the index to 0 for a state that a command has
        // changed.
        if self.handles_ignoring_no_ops.contains(&snapshot.state)
            && (snapshot.last_index > 0 || state.hash == 0)
        {
            state.applied = state.applied.min(snapshot.last_index);
        }
        state
    }

    /// Restores a node's state machine from `snapshot`. Returns the resulting applied index and hash.
    pub(crate) fn restore_snapshot(&mut self, node: NodeId, snapshot: Snapshot) -> StateMachineState {
        let state = StateMachineState {
            applied: self.snapshot_state(snapshot).applied,
            ..self.restore(node, snapshot.state)
        };
        self.node_states[node.slot()].machine.last_applied = state.applied;
        state
    }

    /// The state captured under a handle.
    ///
    /// # Panics
    ///
    /// As [`StateMachines::restore`] does.
    pub(crate) fn captured_state(&self, handle: StateName) -> StateMachineState {
        match self.captured_states.get(handle.0) {
            Some(CapturedState::Shared(state)) => *state,
            Some(CapturedState::FullCopy(machine)) => machine.index_and_hash(),
            None => fail_unknown_handle(handle),
        }
    }

    /// Resets a node's state machine to the initial state, because a crash has lost the node's memory.
    pub(crate) fn reset_node(&mut self, node: NodeId) {
        self.node_states[node.slot()].reset();
    }

    pub(crate) fn state_handles(&self) -> impl Iterator<Item = StateName> {
        (self.captured_states.start()..self.captured_states.end()).map(StateName)
    }

    /// The last index that a node has applied, and the hash of its state.
    pub(crate) fn index_and_hash(&self, node: NodeId) -> StateMachineState {
        self.node_states[node.slot()].machine.index_and_hash()
    }

    /// The hash of a node's state.
    pub(crate) fn state_hash(&self, node: NodeId) -> u64 {
        self.node_states[node.slot()].machine.state_hash
    }

    /// Returns true if two nodes have applied the same commands.
    pub(crate) fn have_same_state(&self, a: NodeId, b: NodeId) -> bool {
        self.node_states[a.slot()].machine == self.node_states[b.slot()].machine
    }

    /// Fast path for applying entries: consumes `commands` as long as each equals the command first
    /// applied at the same index. Calls `on_apply` with each index, command and resulting state hash.
    /// Returns the range of applied indexes, if any.
    #[inline]
    pub(crate) fn apply_shared_prefix(
        &mut self,
        node: NodeId,
        commands: &mut Peekable<impl Iterator<Item = (Index, Option<Command>)>>,
        checks: &Checks,
        mut on_apply: impl FnMut(Index, Option<Command>, u64),
    ) -> Option<RangeInclusive<Index>> {
        let NodeState { has_own_machine, machine, .. } = &mut self.node_states[node.slot()];
        // A node with its own state machine never takes the fast path, because the same command could give
        // a different result on that node.
        let shared_applied_index = if *has_own_machine { 0 } else { self.shared_machine.last_applied };
        let (old_applied_index, mut applied_index) = (machine.last_applied, machine.last_applied);
        while applied_index < shared_applied_index {
            let index = applied_index + 1;
            let Some(first_applied_entry) = checks.first_applied(index) else { break };
            // Leave a command that differs from the first one applied at this index to the slow path, which
            // reports the mismatch to the checker.
            if commands.next_if_eq(&(index, first_applied_entry.command)).is_none() {
                break;
            }
            on_apply(index, first_applied_entry.command, first_applied_entry.state_hash);
            (applied_index, machine.state_hash) = (index, first_applied_entry.state_hash);
        }
        machine.last_applied = applied_index;
        (old_applied_index < applied_index).then(|| old_applied_index + 1..=applied_index)
    }

    /// Slow path for applying an entry that `apply_shared_prefix` did not consume. The caller must report
    /// the entry to the checker. If the node is at the end of the shared command sequence, the entry
    /// extends the sequence. The exception is a command that no client has issued yet: a client may
    /// issue the command later, and replaying the entry would then change the state.
    #[inline(never)]
    pub(crate) fn apply(
        &mut self,
        node: NodeId,
        index: Index,
        command: Option<Command>,
        checks: &Checks,
    ) -> ApplyOutcome {
        let request = pair_with_operation(command, checks);
        let Self { shared_machine, node_states, .. } = self;
        let NodeState { has_own_machine, has_diverged, machine } = &mut node_states[node.slot()];
        let is_up_to_date = machine.last_applied == shared_machine.last_applied
            && checks.last_applied() == shared_machine.last_applied;
        let extends_shared_sequence = is_up_to_date
            && shared_machine.last_applied.checked_add(1) == Some(index)
            && request.is_some() == command.is_some();
        if !*has_diverged && extends_shared_sequence {
            let result = shared_machine.apply(index, request);
            if *has_own_machine {
                machine.apply(index, request);
            }
            (machine.last_applied, machine.state_hash) = (index, shared_machine.state_hash);
            return ApplyOutcome { result, state_hash: shared_machine.state_hash };
        }
        *has_diverged = *has_diverged
            || index > shared_machine.last_applied
            || machine.last_applied.checked_add(1) != Some(index)
            || checks.first_applied(index).is_none_or(|first| first.command != command);
        let machine = self.ensure_own_machine(node, checks);
        let result = machine.apply(index, request);
        ApplyOutcome { result, state_hash: machine.state_hash }
    }

    /// Applies `command` at `index` on `node` without session deduplication; see
    /// [`StateMachine::apply_without_dedup`].
    pub(crate) fn apply_without_dedup(
        &mut self,
        node: NodeId,
        index: Index,
        (command, operation): (Command, Operation),
        checks: &Checks,
    ) -> ApplyOutcome {
        // Skipping deduplication may produce a state that no other node has, so the node needs its own
        // state machine.
        self.node_states[node.slot()].has_diverged = true;
        let machine = self.ensure_own_machine(node, checks);
        let result = machine.apply_without_dedup(index, command, operation);
        ApplyOutcome { result, state_hash: machine.state_hash }
    }

    /// Returns true if `node` has executed `command`, or a later command from the same session.
    pub(crate) fn has_applied(&mut self, node: NodeId, command: Command, checks: &Checks) -> bool {
        self.full_state_machine(node, checks).has_applied(command)
    }

    /// Returns the log index and result of `command` on `node`, if `command` is the last command that
    /// the node applied for the session.
    pub(crate) fn applied_request(
        &mut self,
        node: NodeId,
        command: Command,
        checks: &Checks,
    ) -> Option<AppliedRequest> {
        self.full_state_machine(node, checks).cached_result_of(command)
    }

    /// Evaluates a read on the current state of `node`. Returns the result and the node's last applied
    /// index.
    pub(crate) fn read(&mut self, node: NodeId, operation: Operation, checks: &Checks) -> (Value, Index) {
        let machine = self.full_state_machine(node, checks);
        (machine.read(operation), machine.last_applied)
    }

    /// Returns a state machine that holds the node's full state, building one if necessary.
    fn full_state_machine(&mut self, node: NodeId, checks: &Checks) -> &StateMachine {
        let node_state = &self.node_states[node.slot()];
        // The shared state machine holds only the latest state, so a node that lags behind needs its own
        // copy.
        match !node_state.has_own_machine
            && node_state.machine.last_applied == self.shared_machine.last_applied
        {
            true => &self.shared_machine,
            false => self.ensure_own_machine(node, checks),
        }
    }

    /// Returns the node's own state machine, first building one from the shared state if the node has
    /// none.
    fn ensure_own_machine(&mut self, node: NodeId, checks: &Checks) -> &mut StateMachine {
        let Self { shared_machine, oldest_machine, node_states, .. } = self;
        let NodeState { has_own_machine, machine, .. } = &mut node_states[node.slot()];
        if !std::mem::replace(has_own_machine, true) {
            if machine.last_applied == shared_machine.last_applied {
                *machine = shared_machine.clone();
            } else {
                // The node lags behind the shared state machine, so rebuild the node's state by replaying the
                // commands up to its applied index.
                let applied_index = machine.last_applied;
                if (1..=applied_index).contains(&oldest_machine.last_applied) {
                    machine.clone_from(oldest_machine);
                } else {
                    machine.reset();
                }
                replay_up_to(machine, applied_index, checks);
            }
        }
        machine
    }
}

impl NodeState {
    /// Resets to the initial state, in which the node has no state machine of its own.
    fn reset(&mut self) {
        self.has_own_machine = false;
        self.has_diverged = false;
        self.machine.reset();
    }
}

/// Advances `machine` to `last_index` with the commands that were first applied at each index.
fn replay_up_to(machine: &mut StateMachine, last_index: Index, checks: &Checks) {
    for index in machine.last_applied + 1..=last_index {
        let command = checks.first_applied(index).and_then(|first_application| first_application.command);
        // A duplicate changes nothing, and its operation may be forgotten.
        let new_command = command.filter(|command| !machine.has_applied(*command));
        machine.apply(index, pair_with_operation(new_command, checks));
    }
}

/// Pairs a command with its operation. `None` for a no-op, or if no client issued the command.
fn pair_with_operation(command: Option<Command>, checks: &Checks) -> Option<(Command, Operation)> {
    let command = command?;
    Some((command, checks.operation(command)?))
}

/// Fails the step: the system used a state handle that the simulator never issued.
fn fail_unknown_handle(handle: StateName) -> ! {
    raise_contract_violation(format_args!(
        "unknown snapshot state {}; use a `StateName` returned by `capture`",
        handle.0
    ))
}

#[cfg(test)]
mod tests;
