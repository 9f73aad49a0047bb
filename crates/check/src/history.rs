//! The client history of a run: every operation, in invocation order.
//!
//! It holds what the clients saw, and two facts for the linearizability checker: the highest completed
//! index when an operation was invoked, and the log index at which it took effect. An external checker
//! needs only the operation, the two sequence numbers and the result.

use crate::operation::{Operation, Value};
use crate::types::{At, Command, Index};

#[doc(hidden)]
pub use crate::compat::history::*;

/// An operation with its effect and its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationRecord {
    /// The request's identifier: its session and its serial number.
    pub command: Command,
    /// The requested operation.
    pub operation: Operation,
    /// When the request was first sent. The node in it has no meaning.
    pub invoked: At,
    /// The sequence number of the invocation among all invocations and responses of the run.
    pub invoked_order: u64,
    /// The highest completed index when the request was sent. The operation must take effect after this entry.
    pub bound: Index,
    /// Where the operation took effect; `None` until a node applies it.
    pub effect: Option<Effect>,
    /// The first response that the client received; `None` if it never received one.
    pub answer: Option<Response>,
}

/// The log position at which an operation took effect: its first application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The log index.
    pub index: Index,
    /// The result that the model computes there.
    pub result: Value,
    /// The node that applied it first, and when.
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
        self.answer.and_then(|answer| answer.read_at.or(applied_index))
    }
}

/// All operations of a run, with their effects and responses.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The requested operations, in invocation order.
    invocations: Vec<Invocation>,
    /// The effect and response of each operation. Kept apart from `invocations`, which is all that state
    /// machines read.
    lifecycles: Vec<Lifecycle>,
    /// The position of each operation, by session and then by serial number from 1.
    positions: Vec<Vec<u32>>,
    /// The number of invocations and responses so far.
    event_count: u64,
    /// The highest index that a client response has confirmed.
    highest_completed: Index,
}

/// An operation and its command.
#[derive(Clone, Copy, Debug)]
struct Invocation {
    command: Command,
    operation: Operation,
}

/// What happened to an operation: the other fields of [`OperationRecord`].
#[derive(Clone, Copy, Debug)]
struct Lifecycle {
    invoked: At,
    invoked_order: u64,
    bound: Index,
    /// Index 0, which holds no entry, means that no node has applied the operation. An `Option` would need eight more
    /// bytes.
    effect: Effect,
    answer: Option<Response>,
}

impl Lifecycle {
    fn to_record(self, Invocation { command, operation }: Invocation) -> OperationRecord {
        let Self { invoked, invoked_order, bound, answer, .. } = self;
        let effect = Some(self.effect).filter(|effect| effect.index > 0);
        OperationRecord { command, operation, invoked, invoked_order, bound, effect, answer }
    }
}

impl History {
    /// Every operation, in the order of the requests.
    pub fn operations(&self) -> impl ExactSizeIterator<Item = OperationRecord> {
        self.lifecycles
            .iter()
            .zip(&self.invocations)
            .map(|(lifecycle, invocation)| lifecycle.to_record(*invocation))
    }

    /// The record of a command's operation; `None` if no client sent it.
    #[must_use]
    #[inline]
    pub fn get(&self, command: Command) -> Option<OperationRecord> {
        let position = self.position(command)?;
        Some(self.lifecycles[position].to_record(self.invocations[position]))
    }

    /// The operation of a command; `None` if no client sent it.
    #[inline]
    pub(crate) fn operation(&self, command: Command) -> Option<Operation> {
        Some(self.invocations[self.position(command)?].operation)
    }

    /// Returns true if the command is the latest one of its session.
    #[inline]
    pub(crate) fn is_latest(&self, command: Command) -> bool {
        let session_len = self.positions.get(command.client() as usize).map_or(0, Vec::len);
        command.serial() == session_len as u64
    }

    /// Removes all operations and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.invocations.clear();
        self.lifecycles.clear();
        self.positions.iter_mut().for_each(Vec::clear);
        (self.event_count, self.highest_completed) = (0, 0);
    }

    /// Records a new client request.
    pub(crate) fn record_invocation(&mut self, at: At, command: Command, operation: Operation) {
        let session = command.client() as usize;
        if session >= self.positions.len() {
            self.positions.resize_with(session + 1, Vec::new);
        }
        let positions = &mut self.positions[session];
        assert!(
            command.serial() == positions.len() as u64 + 1,
            "{command} is out of sequence after {} operations of its session",
            positions.len()
        );
        positions.push(self.invocations.len() as u32);
        self.event_count += 1;
        self.invocations.push(Invocation { command, operation });
        self.lifecycles.push(Lifecycle {
            invoked: at,
            invoked_order: self.event_count,
            bound: self.highest_completed,
            effect: Effect { index: 0, result: 0, at },
            answer: None,
        });
    }

    /// Records where a command took effect.
    #[inline]
    pub(crate) fn record_effect(&mut self, command: Command, effect: Effect) {
        if let Some(position) = self.position(command) {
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
        read_at: Option<Index>,
    ) -> ResponseKind {
        let Some(position) = self.position(command) else { return ResponseKind::Unrequested };
        let (lifecycle, invocation) = (&mut self.lifecycles[position], self.invocations[position]);
        if lifecycle.answer.is_some() {
            return ResponseKind::Duplicate;
        }
        self.event_count += 1;
        // Only a read can bypass the log, so ignore a read index on any other operation.
        let read_at = read_at.filter(|_| invocation.operation.is_read());
        lifecycle.answer = Some(Response { at, order: self.event_count, result, read_at });
        ResponseKind::First(lifecycle.to_record(invocation))
    }

    /// Records that an operation completed at `index`. Later invocations must take effect after it.
    #[inline]
    pub(crate) fn mark_completed(&mut self, index: Index) {
        self.highest_completed = self.highest_completed.max(index);
    }

    #[inline]
    fn position(&self, command: Command) -> Option<usize> {
        let positions = self.positions.get(command.client() as usize)?;
        let row = usize::try_from(command.serial() - 1).ok()?;
        positions.get(row).map(|&position| position as usize)
    }
}

/// How a response relates to the client's requests.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ResponseKind {
    /// The first response to its command.
    First(OperationRecord),
    /// A repeated response, which the client ignores.
    Duplicate,
    /// A response to a command that no client sent.
    Unrequested,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::NodeId;

    const AT: At = At { time: 5, step: 1, node: NodeId(0) };

    #[test]
    fn operations_are_found_by_session_and_serial() {
        let mut history = History::default();
        for (client, serial) in [(2, 1), (0, 1), (2, 2)] {
            history.record_invocation(AT, Command::new(client, serial), Operation::Get { key: client });
        }
        let order =
            |client, serial| history.get(Command::new(client, serial)).map(|record| record.invoked_order);
        assert_eq!([order(2, 1), order(0, 1), order(2, 2)], [Some(1), Some(2), Some(3)]);
        assert_eq!([order(1, 1), order(9, 1), order(2, 3)], [None; 3]);
    }

    #[test]
    fn duplicate_responses_are_ignored_and_completed_index_never_decreases() {
        let (mut history, command) = (History::default(), Command::new(0, 1));
        history.record_invocation(AT, command, Operation::Get { key: 1 });
        assert!(matches!(history.record_response(AT, command, 4, Some(7)), ResponseKind::First(_)));
        assert!(matches!(history.record_response(AT, command, 5, None), ResponseKind::Duplicate));
        assert!(matches!(
            history.record_response(AT, Command::new(1, 1), 5, None),
            ResponseKind::Unrequested
        ));
        assert_eq!(history.get(command).unwrap().completed_index(), Some(7));
        history.mark_completed(7);
        history.mark_completed(3);
        history.record_invocation(AT, Command::new(0, 2), Operation::Put { key: 1, value: 1 });
        assert_eq!(history.get(Command::new(0, 2)).unwrap().bound, 7);
        history.clear();
        history.record_invocation(AT, command, Operation::Get { key: 1 });
        assert_eq!(history.operations().map(|record| record.bound).collect::<Vec<_>>(), [0]);
    }

    #[test]
    #[should_panic(expected = "c1#3 is out of sequence after 0 operations")]
    fn out_of_sequence_serial_panics() {
        History::default().record_invocation(AT, Command::new(0, 3), Operation::Get { key: 1 });
    }
}
