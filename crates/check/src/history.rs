//! The client history of a run: every operation, in invocation order.
//!
//! The history holds what the clients saw. For the linearizability checker, it also holds the
//! highest completed index when each operation was invoked, and the log index at which the
//! operation took effect. An external checker needs only the operation, the two sequence numbers
//! and the result.

use crate::operation::{Operation, Value};
use crate::types::{At, Command, Index};
use crate::window::{ForgottenHistory, Window};

/// Stands for the position of a forgotten operation that follows a retained one of its session.
const FORGOTTEN: u32 = u32::MAX;

/// A client operation, with the log position at which it took effect and the response to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationRecord {
    /// The request's identifier: its session and its serial number.
    pub command: Command,
    /// The requested operation.
    pub operation: Operation,
    /// When the request was first sent. The `node` field is unused.
    pub invoked: At,
    /// The sequence number of the invocation among all invocations and responses of the run.
    pub invoked_order: u64,
    /// The lower bound on the operation's log position: the highest completed index when the request
    /// was sent. The operation must take effect after that entry.
    pub bound: Index,
    /// The log index at which the operation was first applied, and its result; `None` until a node
    /// applies it.
    pub effect: Option<Effect>,
    /// The first response that the client received; `None` if it never received one.
    pub answer: Option<Response>,
}

/// The log position at which an operation took effect: its first application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The log index.
    pub index: Index,
    /// The result that the reference model computes for the operation at this index.
    pub result: Value,
    /// The node that first applied the operation, and when.
    pub at: At,
}

/// The first response that a client received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Response {
    /// The node that replied, and when the client received the response.
    pub at: At,
    /// The sequence number of the response among all invocations and responses of the run.
    pub order: u64,
    /// The result in the response.
    pub result: Value,
    /// For a read that did not go through the log: the index whose state was read.
    pub read_at: Option<Index>,
}

impl OperationRecord {
    /// The index at which the operation completed: the index whose state was read, or that of the applied
    /// entry. `None` if the operation has no response or was never applied.
    #[must_use]
    pub fn completed_index(&self) -> Option<Index> {
        let applied_index = self.effect.map(|effect| effect.index);
        self.answer.and_then(|response| response.read_at.or(applied_index))
    }
}

/// All operations of a run, with their effects and responses.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The requested operations, in invocation order.
    invocations: Vec<Invocation>,
    /// The log position and response of each operation. Stored apart from the invocations, because
    /// state machines read only the invocations.
    lifecycles: Vec<OperationLifecycle>,
    /// Each operation's position in the history, indexed by session and then by serial number minus 1.
    positions_by_session: Vec<Window<u32>>,
    forgotten_count: u64,
    /// The number of invocations and responses so far.
    event_count: u64,
    /// The highest index that a client response has confirmed.
    highest_completed_index: Index,
}

/// A client request: the operation, and the session and serial number that identify it.
#[derive(Clone, Copy, Debug)]
struct Invocation {
    command: Command,
    operation: Operation,
}

/// When an operation was invoked, where in the log it was applied, and the response to it.
#[derive(Clone, Copy, Debug)]
struct OperationLifecycle {
    invoked_at: At,
    invoked_order: u64,
    completed_index_at_invoke: Index,
    /// Where the operation took effect. Index 0 means that no node has applied the operation, which
    /// saves the eight bytes of an `Option`.
    effect: Effect,
    response: Option<Response>,
}

impl OperationLifecycle {
    fn to_record(self, Invocation { command, operation }: Invocation) -> OperationRecord {
        let Self { invoked_at, invoked_order, completed_index_at_invoke, response, .. } = self;
        let effect = Some(self.effect).filter(|effect| effect.index > 0);
        OperationRecord {
            command,
            operation,
            invoked: invoked_at,
            invoked_order,
            bound: completed_index_at_invoke,
            effect,
            answer: response,
        }
    }
}

impl History {
    /// Every operation, in the order of the requests.
    pub fn operations(&self) -> impl ExactSizeIterator<Item = OperationRecord> {
        if self.forgotten_count > 0 {
            ForgottenHistory::unwind();
        }
        self.retained_operations()
    }

    /// The operations that a long run has not forgotten.
    pub fn retained_operations(&self) -> impl ExactSizeIterator<Item = OperationRecord> {
        self.lifecycles
            .iter()
            .zip(&self.invocations)
            .map(|(lifecycle, invocation)| lifecycle.to_record(*invocation))
    }

    /// The record of a command's operation; `None` if no client sent it.
    #[must_use]
    #[inline]
    pub fn get(&self, command: Command) -> Option<OperationRecord> {
        let position = self.position_of(command)?;
        Some(self.lifecycles[position].to_record(self.invocations[position]))
    }

    /// The operation of a command; `None` if no client sent it.
    #[inline]
    pub(crate) fn operation(&self, command: Command) -> Option<Operation> {
        Some(self.invocations[self.position_of(command)?].operation)
    }

    /// Returns true if the command is the latest one of its session.
    #[inline]
    pub(crate) fn is_latest_in_session(&self, command: Command) -> bool {
        command.serial() == self.last_serial(command.client())
    }

    #[inline]
    fn last_serial(&self, session: u32) -> u64 {
        self.positions_by_session.get(session as usize).map_or(0, Window::end)
    }

    pub(crate) fn operation_count(&self) -> u64 {
        self.forgotten_count + self.retained_count()
    }

    pub(crate) fn retained_count(&self) -> u64 {
        self.invocations.len() as u64
    }

    /// Forgets the operations for which `is_obsolete` returns true, and moves the others together.
    pub(crate) fn forget(&mut self, is_obsolete: impl Fn(&OperationRecord) -> bool) {
        let mut kept_count = 0;
        for old_position in 0..self.invocations.len() {
            let (invocation, lifecycle) = (self.invocations[old_position], self.lifecycles[old_position]);
            let positions = &mut self.positions_by_session[invocation.command.client() as usize];
            let position = positions.get_mut(invocation.command.serial() - 1).expect("it was invoked");
            if is_obsolete(&lifecycle.to_record(invocation)) {
                *position = FORGOTTEN;
                self.forgotten_count += 1;
            } else {
                *position = kept_count as u32;
                self.invocations[kept_count] = invocation;
                self.lifecycles[kept_count] = lifecycle;
                kept_count += 1;
            }
        }
        self.invocations.truncate(kept_count);
        self.lifecycles.truncate(kept_count);
        for positions in &mut self.positions_by_session {
            let count = positions.retained().iter().take_while(|position| **position == FORGOTTEN).count();
            positions.forget_before(positions.start() + count as u64);
        }
    }

    /// Removes all operations and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.invocations.clear();
        self.lifecycles.clear();
        self.positions_by_session.iter_mut().for_each(Window::clear);
        self.forgotten_count = 0;
        (self.event_count, self.highest_completed_index) = (0, 0);
    }

    /// Records a new client request.
    pub(crate) fn record_invocation(&mut self, at: At, command: Command, operation: Operation) {
        let session = command.client() as usize;
        if session >= self.positions_by_session.len() {
            self.positions_by_session.resize_with(session + 1, Window::default);
        }
        let positions_by_session = &mut self.positions_by_session[session];
        assert!(
            command.serial() == positions_by_session.end() + 1,
            "{command} is out of sequence after {} operations of its session",
            positions_by_session.end()
        );
        positions_by_session.push(self.invocations.len() as u32);
        self.event_count += 1;
        self.invocations.push(Invocation { command, operation });
        self.lifecycles.push(OperationLifecycle {
            invoked_at: at,
            invoked_order: self.event_count,
            completed_index_at_invoke: self.highest_completed_index,
            effect: Effect { index: 0, result: 0, at },
            response: None,
        });
    }

    /// Records the log position at which a command took effect.
    #[inline]
    pub(crate) fn record_effect(&mut self, command: Command, effect: Effect) {
        if let Some(position) = self.position_of(command) {
            self.lifecycles[position].effect = effect;
        }
    }

    /// Records a response. A client uses only the first response to a command, so later ones are ignored.
    #[inline]
    pub(crate) fn record_response(
        &mut self,
        at: At,
        command: Command,
        result: Value,
        read_index: Option<Index>,
    ) -> ResponseKind {
        let Some(position) = self.position_of(command) else { return ResponseKind::Unrequested };
        let (lifecycle, invocation) = (&mut self.lifecycles[position], self.invocations[position]);
        if lifecycle.response.is_some() {
            return ResponseKind::Duplicate;
        }
        self.event_count += 1;
        // Only a read can bypass the log, so ignore a read index on any other operation.
        let read_index = read_index.filter(|_| invocation.operation.is_read());
        lifecycle.response = Some(Response { at, order: self.event_count, result, read_at: read_index });
        ResponseKind::FirstResponse(lifecycle.to_record(invocation))
    }

    /// Records that an operation completed at `index`. Later invocations must take effect after it.
    #[inline]
    pub(crate) fn raise_completed_index(&mut self, index: Index) {
        self.highest_completed_index = self.highest_completed_index.max(index);
    }

    /// Like [`History::get`], but a forgotten operation is absent.
    #[must_use]
    pub fn get_retained(&self, command: Command) -> Option<OperationRecord> {
        let positions = self.positions_by_session.get(command.client() as usize)?;
        let offset = command.serial().checked_sub(1 + positions.start())?;
        positions.retained().get(usize::try_from(offset).ok()?).filter(|position| **position != FORGOTTEN)?;
        self.get(command)
    }

    #[inline]
    fn position_of(&self, command: Command) -> Option<usize> {
        let positions_by_session = self.positions_by_session.get(command.client() as usize)?;
        let position = *positions_by_session.get(command.serial().wrapping_sub(1))?;
        if position == FORGOTTEN {
            ForgottenHistory::unwind();
        }
        Some(position as usize)
    }
}

/// How a response relates to the client's requests.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ResponseKind {
    /// The first response to its command.
    FirstResponse(OperationRecord),
    /// A repeated response, which the client ignores.
    Duplicate,
    /// A response to a command that no client sent.
    Unrequested,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::NodeId;

    const FIRST_STEP: At = At { time: 5, step: 1, node: NodeId(0) };

    #[test]
    fn operations_are_looked_up_by_client_and_serial_number() {
        let mut history = History::default();
        for (client, serial) in [(2, 1), (0, 1), (2, 2)] {
            history.record_invocation(
                FIRST_STEP,
                Command::new(client, serial),
                Operation::Get { key: client },
            );
        }
        let invocation_order =
            |client, serial| history.get(Command::new(client, serial)).map(|record| record.invoked_order);
        assert_eq!(
            [invocation_order(2, 1), invocation_order(0, 1), invocation_order(2, 2)],
            [Some(1), Some(2), Some(3)]
        );
        assert_eq!([invocation_order(1, 1), invocation_order(9, 1), invocation_order(2, 3)], [None; 3]);
    }

    #[test]
    fn history_keeps_first_response_and_highest_completed_index() {
        let (mut history, command) = (History::default(), Command::new(0, 1));
        history.record_invocation(FIRST_STEP, command, Operation::Get { key: 1 });
        assert!(matches!(
            history.record_response(FIRST_STEP, command, 4, Some(7)),
            ResponseKind::FirstResponse(_)
        ));
        assert!(matches!(history.record_response(FIRST_STEP, command, 5, None), ResponseKind::Duplicate));
        assert!(matches!(
            history.record_response(FIRST_STEP, Command::new(1, 1), 5, None),
            ResponseKind::Unrequested
        ));
        assert_eq!(history.get(command).unwrap().completed_index(), Some(7));
        history.raise_completed_index(7);
        history.raise_completed_index(3);
        history.record_invocation(FIRST_STEP, Command::new(0, 2), Operation::Put { key: 1, value: 1 });
        assert_eq!(history.get(Command::new(0, 2)).unwrap().bound, 7);
        history.clear();
        history.record_invocation(FIRST_STEP, command, Operation::Get { key: 1 });
        assert_eq!(history.operations().map(|record| record.bound).collect::<Vec<_>>(), [0]);
    }

    #[test]
    #[should_panic(expected = "c1#3 is out of sequence after 0 operations")]
    fn invocation_with_out_of_sequence_serial_number_panics() {
        History::default().record_invocation(FIRST_STEP, Command::new(0, 3), Operation::Get { key: 1 });
    }
}
