//! The state machine that the simulator provides to every system: a key-value store with sessions.
//!
//! A session has one open request at a time and numbers its requests from 1. The machine keeps the last request of each
//! session with its result. So a retry that comes through the log a second time changes nothing and gets the same
//! answer as the first (thesis §6.3). The state is in memory only: after a restart a node applies its log again, or
//! restores a snapshot and applies the entries after it. A rolling hash identifies the state. It covers every command
//! that took effect, and its result.

use std::cmp::Ordering;
use whitewater_check::checks::State;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Index};
use whitewater_scenario::draws::mix;

/// One state machine.
#[derive(Clone, Debug, Default)]
pub(crate) struct StateMachine {
    /// The last applied index.
    pub applied: Index,
    /// The hash of the state at that index.
    pub hash: u64,
    /// The stored values, by key.
    values: Vec<Value>,
    /// The last request of each session that took effect.
    sessions: Vec<AppliedRequest>,
}

/// A request that took effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedRequest {
    serial: u64,
    /// The index at which it took effect.
    pub index: Index,
    /// Its result.
    pub result: Value,
}

impl StateMachine {
    /// Goes back to the initial state. Keeps the memory.
    pub(crate) fn reset(&mut self) {
        (self.applied, self.hash) = (0, 0);
        self.values.clear();
        self.sessions.clear();
    }

    /// Applies the entry at `index`, unless the session says that its command took effect before. An entry without a
    /// client's command changes nothing. Returns the result. It is 0 for a retry of an older request than the session's
    /// last one, because no client waits for that answer any more.
    pub(crate) fn apply(&mut self, index: Index, request: Option<(Command, Operation)>) -> Value {
        self.applied = index;
        let Some((command, operation)) = request else { return 0 };
        let last = self.last_request(command.client());
        match last.serial.cmp(&command.serial()) {
            Ordering::Less => self.execute(index, command, operation),
            // A retry gets the cached result and is not executed again (thesis §6.3).
            Ordering::Equal => last.result,
            Ordering::Greater => 0,
        }
    }

    /// Applies the entry at `index`, even if the session says that its command took effect before. Returns the result.
    pub(crate) fn apply_always(&mut self, index: Index, command: Command, operation: Operation) -> Value {
        self.applied = index;
        self.execute(index, command, operation)
    }

    /// What reading the key of `operation` returns now.
    pub(crate) fn read(&self, operation: Operation) -> Value {
        let value = self.values.get(operation.key() as usize).copied().unwrap_or(0);
        operation.apply(value).result
    }

    /// The index and result of `command`, if it is the last applied command of its session.
    pub(crate) fn outcome(&self, command: Command) -> Option<AppliedRequest> {
        Some(self.last_request(command.client())).filter(|last| last.serial == command.serial())
    }

    /// Returns true if `command`, or a later one of its session, took effect.
    pub(crate) fn has_applied(&self, command: Command) -> bool {
        self.last_request(command.client()).serial >= command.serial()
    }

    /// The last applied index, and the hash of the state.
    pub(crate) fn state(&self) -> State {
        State { applied: self.applied, hash: self.hash }
    }

    /// How many values and sessions the machine holds.
    #[cfg(test)]
    pub(crate) fn size(&self) -> usize {
        self.values.len() + self.sessions.len()
    }

    fn last_request(&self, session: u32) -> AppliedRequest {
        self.sessions.get(session as usize).copied().unwrap_or_default()
    }

    #[inline]
    fn execute(&mut self, index: Index, command: Command, operation: Operation) -> Value {
        let stored = get_or_grow(&mut self.values, operation.key());
        let applied = operation.apply(*stored);
        *stored = applied.stored;
        let last = AppliedRequest { serial: command.serial(), index, result: applied.result };
        *get_or_grow(&mut self.sessions, command.client()) = last;
        // The index is not hashed, so no-ops and deduplicated retries leave the hash unchanged.
        self.hash = mix(mix(self.hash, command.word()), applied.result);
        applied.result
    }
}

impl PartialEq for StateMachine {
    fn eq(&self, other: &Self) -> bool {
        (self.applied, self.hash) == (other.applied, other.hash)
    }
}

/// Returns the element at `index`, growing the table if necessary.
fn get_or_grow<T: Clone + Default>(table: &mut Vec<T>, index: u32) -> &mut T {
    let index = index as usize;
    if index >= table.len() {
        table.resize(index + 1, T::default());
    }
    &mut table[index]
}

#[cfg(test)]
mod tests {
    use super::*;

    const PUT: Operation = Operation::Put { key: 3, value: 7 };
    const APPEND: Operation = Operation::Append { key: 3, value: 9 };
    const GET: Operation = Operation::Get { key: 3 };

    fn command(client: u32, serial: u64) -> Command {
        Command::new(client, serial)
    }

    #[test]
    fn state_hash_depends_on_command_order_but_not_on_no_ops() {
        let final_hash = |commands: &[(Command, Operation)], no_op_at: Option<usize>| {
            let mut machine = StateMachine::default();
            for (i, &request) in commands.iter().enumerate() {
                if no_op_at == Some(i) {
                    machine.apply(i as u64, None);
                }
                machine.apply(i as u64 + 1, Some(request));
            }
            machine.hash
        };
        let (a, b) = ((command(0, 1), PUT), (command(1, 1), APPEND));
        assert_eq!(final_hash(&[a, b], None), final_hash(&[a, b], Some(1)), "a no-op changes nothing");
        assert_ne!(final_hash(&[a, b], None), final_hash(&[b, a], None));
    }

    #[test]
    fn retry_is_deduplicated_and_returns_the_original_result() {
        let mut machine = StateMachine::default();
        machine.apply(1, Some((command(0, 1), PUT)));
        let first = machine.apply(2, Some((command(1, 1), APPEND)));
        let (hash, stored) = (machine.hash, machine.read(GET));
        assert_eq!(machine.apply(3, Some((command(1, 1), APPEND))), first);
        assert_eq!((machine.hash, machine.read(GET), machine.applied), (hash, stored, 3));
        assert_eq!(machine.outcome(command(1, 1)).map(|last| last.index), Some(2));
        machine.apply_always(4, command(1, 1), APPEND);
        assert_ne!((machine.hash, machine.read(GET)), (hash, stored));
    }

    #[test]
    fn stale_retry_does_not_overwrite_a_later_write() {
        let mut machine = StateMachine::default();
        machine.apply(1, Some((command(0, 1), PUT)));
        machine.apply(2, Some((command(0, 2), APPEND)));
        let stored = machine.read(GET);
        machine.apply(3, Some((command(0, 1), PUT)));
        assert_eq!(machine.read(GET), stored);
        assert_eq!((machine.outcome(command(0, 1)), machine.outcome(command(9, 1))), (None, None));
    }
}
