//! The state machine that the simulator provides to every system: a key-value store with sessions.
//!
//! A session has one pending request at a time and numbers its requests from 1. The state machine
//! keeps each session's last request and result, so a retry that appears in the log a second time
//! changes nothing and returns the original result (thesis §6.3).
//!
//! The state is held only in memory. After a restart, a node applies its log again, or restores a
//! snapshot and applies the entries after the snapshot. A rolling hash over every executed command
//! and result identifies the state.

use std::cmp::Ordering;
use whitewater_check::checks::StateMachineState;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Index};
use whitewater_scenario::draws::mix;

/// A key-value state machine with client sessions.
#[derive(Clone, Debug, Default)]
pub(crate) struct StateMachine {
    /// The last applied index.
    pub last_applied: Index,
    /// The rolling hash of the state at the last applied index.
    pub state_hash: u64,
    /// The stored values, by key.
    values: Vec<Value>,
    /// The last request of each session that took effect.
    last_request_by_session: Vec<AppliedRequest>,
}

/// A client request that the state machine has executed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedRequest {
    serial: u64,
    /// The log index at which the request was executed.
    pub index: Index,
    /// The value that the request returned.
    pub result: Value,
}

impl StateMachine {
    /// Resets to the initial state, reusing the existing allocations.
    pub(crate) fn reset(&mut self) {
        (self.last_applied, self.state_hash) = (0, 0);
        self.values.clear();
        self.last_request_by_session.clear();
    }

    /// Applies the entry at `index` and returns the result. A command that the client's session has
    /// already executed is not executed again, and an entry without a client command changes nothing.
    /// Returns 0 for a retry of a request older than the session's last request, because no client is
    /// waiting for that result.
    pub(crate) fn apply(&mut self, index: Index, request: Option<(Command, Operation)>) -> Value {
        self.last_applied = index;
        let Some((command, operation)) = request else { return 0 };
        let last_request = self.last_request(command.client());
        match last_request.serial.cmp(&command.serial()) {
            Ordering::Less => self.execute(index, command, operation),
            // A retry gets the cached result and is not executed again (thesis §6.3).
            Ordering::Equal => last_request.result,
            Ordering::Greater => 0,
        }
    }

    /// Applies the entry at `index` without session deduplication, so a retried command executes again.
    /// Returns the result.
    pub(crate) fn apply_without_dedup(
        &mut self,
        index: Index,
        command: Command,
        operation: Operation,
    ) -> Value {
        self.last_applied = index;
        self.execute(index, command, operation)
    }

    /// Returns the result that `operation` would have on the current state, without changing the state.
    pub(crate) fn read(&self, operation: Operation) -> Value {
        let value = self.values.get(operation.key() as usize).copied().unwrap_or(0);
        operation.apply(value).result
    }

    /// The index and result of `command`, if it is the last applied command of its session.
    pub(crate) fn cached_result_of(&self, command: Command) -> Option<AppliedRequest> {
        Some(self.last_request(command.client()))
            .filter(|last_request| last_request.serial == command.serial())
    }

    /// Returns true if `command`, or a later command from the same session, has been executed.
    pub(crate) fn has_applied(&self, command: Command) -> bool {
        self.last_request(command.client()).serial >= command.serial()
    }

    /// The last applied index, and the hash of the state.
    pub(crate) fn index_and_hash(&self) -> StateMachineState {
        StateMachineState { applied: self.last_applied, hash: self.state_hash }
    }

    /// How many values and sessions the machine holds.
    pub(crate) fn stored_item_count(&self) -> usize {
        self.values.len() + self.last_request_by_session.len()
    }

    fn last_request(&self, session_id: u32) -> AppliedRequest {
        self.last_request_by_session.get(session_id as usize).copied().unwrap_or_default()
    }

    #[inline]
    fn execute(&mut self, index: Index, command: Command, operation: Operation) -> Value {
        let stored_value = get_or_grow(&mut self.values, operation.key());
        let operation_outcome = operation.apply(*stored_value);
        *stored_value = operation_outcome.stored;
        let last_request =
            AppliedRequest { serial: command.serial(), index, result: operation_outcome.result };
        *get_or_grow(&mut self.last_request_by_session, command.client()) = last_request;
        // The index is not hashed, so no-ops and deduplicated retries leave the hash unchanged.
        self.state_hash = mix(mix(self.state_hash, command.word()), operation_outcome.result);
        operation_outcome.result
    }
}

impl PartialEq for StateMachine {
    fn eq(&self, other: &Self) -> bool {
        (self.last_applied, self.state_hash) == (other.last_applied, other.state_hash)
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
    fn state_hash_depends_on_command_order_and_ignores_no_op_entries() {
        let final_hash = |commands: &[(Command, Operation)], no_op_position: Option<usize>| {
            let mut machine = StateMachine::default();
            for (i, &request) in commands.iter().enumerate() {
                if no_op_position == Some(i) {
                    machine.apply(i as u64, None);
                }
                machine.apply(i as u64 + 1, Some(request));
            }
            machine.state_hash
        };
        let (put_request, append_request) = ((command(0, 1), PUT), (command(1, 1), APPEND));
        assert_eq!(
            final_hash(&[put_request, append_request], None),
            final_hash(&[put_request, append_request], Some(1)),
            "a no-op changes nothing"
        );
        assert_ne!(
            final_hash(&[put_request, append_request], None),
            final_hash(&[append_request, put_request], None)
        );
    }

    #[test]
    fn retry_is_deduplicated_and_returns_the_original_result() {
        let mut machine = StateMachine::default();
        machine.apply(1, Some((command(0, 1), PUT)));
        let first_result = machine.apply(2, Some((command(1, 1), APPEND)));
        let (state_hash, stored_value) = (machine.state_hash, machine.read(GET));
        assert_eq!(machine.apply(3, Some((command(1, 1), APPEND))), first_result);
        assert_eq!(
            (machine.state_hash, machine.read(GET), machine.last_applied),
            (state_hash, stored_value, 3)
        );
        assert_eq!(machine.cached_result_of(command(1, 1)).map(|last_request| last_request.index), Some(2));
        machine.apply_without_dedup(4, command(1, 1), APPEND);
        assert_ne!((machine.state_hash, machine.read(GET)), (state_hash, stored_value));
    }

    #[test]
    fn stale_retry_does_not_overwrite_a_later_write() {
        let mut machine = StateMachine::default();
        machine.apply(1, Some((command(0, 1), PUT)));
        machine.apply(2, Some((command(0, 2), APPEND)));
        let stored_value = machine.read(GET);
        machine.apply(3, Some((command(0, 1), PUT)));
        assert_eq!(machine.read(GET), stored_value);
        assert_eq!(
            (machine.cached_result_of(command(0, 1)), machine.cached_result_of(command(9, 1))),
            (None, None)
        );
    }
}
