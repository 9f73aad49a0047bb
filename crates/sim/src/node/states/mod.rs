//! The states of all nodes' state machines. States that agree are stored once.
//!
//! Replicas apply the same commands in the same order, so nearly every state that a node reaches is one that another
//! node has reached before. The check of State Machine Safety remembers which command was applied first at each index,
//! and its result. These indexes form a line, and one complete machine stands at the end of it. A node that applies the
//! same commands needs only a position on this line and no machine of its own. That includes a node that applies its
//! log again after a crash. A node that applies anything else gets a machine of its own. So does a node that must read
//! a state which the end of the line has already passed. Without checks there is no line, and every node has its own
//! machine.
//!
//! This is invisible from outside: the tests compare it with one machine for each node.

use crate::contract_types::{Snapshot, StateName, breach};
use crate::node::state_machine::{Last, Machine};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;
use std::ops::RangeInclusive;
use whitewater_check::checks::{Checks, State};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Index, NodeId};

/// The states of all nodes.
#[derive(Debug, Default)]
pub(crate) struct States {
    /// The machine at the end of the line. It has applied the first applied command of each index up to there.
    end: Machine,
    places: Vec<Place>,
    /// The captured states, by name.
    captured: Vec<Captured>,
    /// What systems have attached to captured states, by name.
    attached: BTreeMap<StateName, Box<[u8]>>,
    /// The captured states that a snapshot may label with an index before their trailing no-ops.
    pub ignoring_no_ops: BTreeSet<StateName>,
}

/// A captured state.
#[derive(Debug)]
enum Captured {
    /// A state on the line, which its index identifies.
    OnTheLine(State),
    /// The state of a node that had left the line.
    Apart(Box<Machine>),
}

/// The state of one node.
#[derive(Debug, Default)]
struct Place {
    /// Whether the node has left the line.
    apart: bool,
    /// The node's own machine. On the line only its index and its hash are valid.
    machine: Machine,
}

/// What a node gets from applying a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// What the state machine answers.
    pub result: Value,
    /// The hash of the state after it.
    pub hash: u64,
}

impl States {
    /// Puts `nodes` nodes into the initial state. Keeps the memory.
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.end.reset();
        self.places.resize_with(nodes, Place::default);
        self.places.iter_mut().for_each(Place::reset);
        self.captured.clear();
        self.attached.clear();
        self.ignoring_no_ops.clear();
    }

    /// Returns a new name. It stands for the initial state until a state is captured under it.
    pub(crate) fn name(&mut self) -> StateName {
        self.captured.push(Captured::OnTheLine(State { applied: 0, hash: 0 }));
        StateName(self.captured.len() as u64 - 1)
    }

    /// Captures the state of a node under a name. On the line this needs no copy.
    pub(crate) fn capture(&mut self, node: NodeId, name: StateName) {
        let Place { apart, machine } = &self.places[node.slot()];
        self.captured[name.0 as usize] = match apart {
            true => Captured::Apart(Box::new(machine.clone())),
            false => Captured::OnTheLine(machine.state()),
        };
    }

    /// Attaches bytes to a name.
    ///
    /// # Panics
    ///
    /// If there is no such name. That is a mistake of the system under test.
    pub(crate) fn attach(&mut self, name: StateName, bytes: &[u8]) {
        if name.0 as usize >= self.captured.len() {
            reject_name(name);
        }
        self.attached.insert(name, bytes.into());
    }

    /// The bytes that are attached to a name.
    pub(crate) fn attached(&self, name: StateName) -> &[u8] {
        self.attached.get(&name).map_or(&[], |bytes| bytes)
    }

    /// Puts a node into a captured state, and returns that state.
    ///
    /// # Panics
    ///
    /// If there is no such name. That is a mistake of the system under test.
    pub(crate) fn restore(&mut self, node: NodeId, name: StateName) -> State {
        let state = self.state_named(name);
        let Place { apart, machine } = &mut self.places[node.slot()];
        match &self.captured[name.0 as usize] {
            Captured::OnTheLine(State { applied, hash }) => {
                machine.reset();
                (*apart, machine.applied, machine.hash) = (false, *applied, *hash);
            }
            Captured::Apart(other) => {
                machine.clone_from(other);
                *apart = true;
            }
        }
        state
    }

    /// The state in a snapshot. If it ignores no-ops, it takes the snapshot's lower index and keeps its hash,
    /// so the checkers still reject it if a later command has changed it.
    pub(crate) fn state_in(&self, snapshot: Snapshot) -> State {
        let mut state = self.state_named(snapshot.state);
        if self.ignoring_no_ops.contains(&snapshot.state) && (snapshot.last_index > 0 || state.hash == 0) {
            state.applied = state.applied.min(snapshot.last_index);
        }
        state
    }

    /// Puts a node into the state in a snapshot, and returns that state.
    pub(crate) fn restore_snapshot(&mut self, node: NodeId, snapshot: Snapshot) -> State {
        let state = State { applied: self.state_in(snapshot).applied, ..self.restore(node, snapshot.state) };
        self.places[node.slot()].machine.applied = state.applied;
        state
    }

    /// The state that was captured under a name.
    ///
    /// # Panics
    ///
    /// As [`States::restore`] does.
    pub(crate) fn state_named(&self, name: StateName) -> State {
        match usize::try_from(name.0).ok().and_then(|place| self.captured.get(place)) {
            Some(Captured::OnTheLine(state)) => *state,
            Some(Captured::Apart(machine)) => machine.state(),
            None => reject_name(name),
        }
    }

    /// Puts a node back to the start of the line, because its memory is lost.
    pub(crate) fn lose(&mut self, node: NodeId) {
        self.places[node.slot()].reset();
    }

    /// The names of all captured states.
    pub(crate) fn names(&self) -> impl Iterator<Item = StateName> {
        (0..self.captured.len() as u64).map(StateName)
    }

    /// The last index that a node has applied, and the hash of its state.
    pub(crate) fn state(&self, node: NodeId) -> State {
        self.places[node.slot()].machine.state()
    }

    /// The hash of a node's state.
    pub(crate) fn hash(&self, node: NodeId) -> u64 {
        self.places[node.slot()].machine.hash
    }

    /// Returns true if two nodes have applied the same commands.
    pub(crate) fn agree(&self, a: NodeId, b: NodeId) -> bool {
        self.places[a.slot()].machine == self.places[b.slot()].machine
    }

    /// Applies the first of these commands on a node, as long as other nodes have applied the same ones at the same
    /// indexes. Calls `each` with every one of them and the hash of the state after it. Returns the range of their
    /// indexes, or `None` if there were none.
    #[inline]
    pub(crate) fn follow(
        &mut self,
        node: NodeId,
        commands: &mut Peekable<impl Iterator<Item = (Index, Option<Command>)>>,
        checks: &Checks,
        mut each: impl FnMut(Index, Option<Command>, u64),
    ) -> Option<RangeInclusive<Index>> {
        let Place { apart, machine } = &mut self.places[node.slot()];
        let end = if *apart { 0 } else { self.end.applied };
        let (before, mut applied) = (machine.applied, machine.applied);
        while applied < end {
            let index = applied + 1;
            let Some(first) = checks.first_applied(index) else { break };
            if commands.next_if_eq(&(index, first.command)).is_none() {
                break;
            }
            each(index, first.command, first.state_hash);
            (applied, machine.hash) = (index, first.state_hash);
        }
        machine.applied = applied;
        (before < applied).then(|| before + 1..=applied)
    }

    /// Applies the entry at `index`, which `follow` has left over, as [`Machine::apply`] does. The caller reports it to
    /// the checks afterwards. At the end of the line the line grows, unless no client has asked for the command yet: a
    /// client may still do that, and then the command changes the state.
    #[inline(never)]
    pub(crate) fn apply(
        &mut self,
        node: NodeId,
        index: Index,
        command: Option<Command>,
        checks: &Checks,
    ) -> Outcome {
        let asked = asked(command, checks);
        let Self { end, places, .. } = self;
        let Place { apart, machine } = &mut places[node.slot()];
        let first = machine.applied == end.applied && checks.last_applied() == end.applied;
        let grows =
            first && end.applied.checked_add(1) == Some(index) && asked.is_some() == command.is_some();
        if !*apart && grows {
            let result = end.apply(index, asked);
            (machine.applied, machine.hash) = (index, end.hash);
            return Outcome { result, hash: end.hash };
        }
        let machine = self.part(node, checks);
        let result = machine.apply(index, asked);
        Outcome { result, hash: machine.hash }
    }

    /// A node applies `command` at `index`, as [`Machine::apply_always`] does.
    pub(crate) fn apply_always(
        &mut self,
        node: NodeId,
        index: Index,
        (command, operation): (Command, Operation),
        checks: &Checks,
    ) -> Outcome {
        let machine = self.part(node, checks);
        let result = machine.apply_always(index, command, operation);
        Outcome { result, hash: machine.hash }
    }

    /// Returns true if `command`, or a later one of its session, took effect on a node.
    pub(crate) fn took_effect(&mut self, node: NodeId, command: Command, checks: &Checks) -> bool {
        self.whole(node, checks).took_effect(command)
    }

    /// How `command` took effect on a node, if it is the last command of its session that did.
    pub(crate) fn outcome(&mut self, node: NodeId, command: Command, checks: &Checks) -> Option<Last> {
        self.whole(node, checks).outcome(command)
    }

    /// What reading the key of `operation` on a node returns now, and the last index that this includes.
    pub(crate) fn read(&mut self, node: NodeId, operation: Operation, checks: &Checks) -> (Value, Index) {
        let machine = self.whole(node, checks);
        (machine.read(operation), machine.applied)
    }

    /// The complete machine with the state of a node.
    fn whole(&mut self, node: NodeId, checks: &Checks) -> &Machine {
        let place = &self.places[node.slot()];
        match !place.apart && place.machine.applied == self.end.applied {
            true => &self.end,
            false => self.part(node, checks),
        }
    }

    /// Gives a node a machine of its own, unless it has one.
    fn part(&mut self, node: NodeId, checks: &Checks) -> &mut Machine {
        let Self { end, places, .. } = self;
        let Place { apart, machine } = &mut places[node.slot()];
        if !std::mem::replace(apart, true) {
            if machine.applied == end.applied {
                *machine = end.clone();
            } else {
                let applied = machine.applied;
                machine.reset();
                for index in 1..=applied {
                    let command = checks.first_applied(index).and_then(|first| first.command);
                    machine.apply(index, asked(command, checks));
                }
            }
        }
        machine
    }
}

impl Place {
    /// Goes to the start of the line, where nothing is applied.
    fn reset(&mut self) {
        self.apart = false;
        self.machine.reset();
    }
}

/// A command with its operation. `None` for an entry without a command, and for a command that no client has asked for.
fn asked(command: Option<Command>, checks: &Checks) -> Option<(Command, Operation)> {
    let command = command?;
    Some((command, checks.operation(command)?))
}

/// Fails the step: the system used a state handle that the simulator never issued.
fn reject_name(name: StateName) -> ! {
    breach(format_args!("unknown snapshot state {}; use a `StateName` returned by `capture`", name.0))
}

#[cfg(test)]
mod tests;
