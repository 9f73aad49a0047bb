//! A model cluster with only a log and its clients, which reports each event to the checks.
//!
//! Its histories are linearizable by construction: an operation is invoked, is appended to the log
//! or reads the current state, and then completes or stays pending forever. A `Bug` breaks this
//! in one specific way.

use std::collections::BTreeMap;
use whitewater_check::checks::Checks;
use whitewater_check::linearize::Call;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{At, Command, Index, NodeId};

/// A random action: the client, the kind of action, and two arguments.
pub(crate) type RandomAction = [u8; 4];

/// The maximum number of operations in a history.
const MAX_OPERATIONS: usize = 14;

/// A bug that breaks one client-visible guarantee.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    /// A write is acknowledged but never applied.
    LostWrite,
    /// A read is served from a state older than an operation that completed before it began.
    StaleRead,
    /// A retry is applied again.
    DuplicateApplication,
    /// An operation is answered, and takes effect after the next one of its session.
    ReorderedSession,
    /// A read is answered with a value that was never written.
    UnwrittenValue,
    /// A command is applied that no client sent.
    UnrequestedCommand,
}

impl Bug {
    pub(crate) const ALL: [Self; 6] = [
        Self::LostWrite,
        Self::StaleRead,
        Self::DuplicateApplication,
        Self::ReorderedSession,
        Self::UnwrittenValue,
        Self::UnrequestedCommand,
    ];
}

/// A client, with at most one pending operation.
#[derive(Clone, Debug, Default)]
struct Session {
    serial: u64,
    pending: Option<PendingOperation>,
    /// An operation that was acknowledged but is not applied yet.
    deferred: Option<(Command, Operation)>,
    /// Whether its last operation never completes, so that it sends no more.
    is_stuck: bool,
}

#[derive(Clone, Copy, Debug)]
struct PendingOperation {
    command: Command,
    operation: Operation,
    /// The highest index that any client had observed when this operation was invoked.
    observed_index: Index,
    result: Option<(Index, Value)>,
}

/// The model cluster: its state after each log index, and the client sessions.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) checks: Checks,
    /// How often the bug caused a violation that the checks must report.
    pub(crate) trigger_count: u32,
    /// Whether a command that no client sent was applied. The linearizability search cannot see this.
    pub(crate) applied_unrequested: bool,
    sessions: Vec<Session>,
    /// The key-value state after each log index.
    states: Vec<BTreeMap<u32, Value>>,
    /// The highest index that any client has observed.
    observed_index: Index,
    key_count: u32,
    bug: Option<Bug>,
    step: u32,
}

impl Cluster {
    pub(crate) fn run(sessions: u32, key_count: u32, bug: Option<Bug>, actions: &[RandomAction]) -> Self {
        let mut checks = Checks::new();
        checks.reset(1);
        let mut cluster = Self {
            checks,
            trigger_count: 0,
            applied_unrequested: false,
            sessions: vec![Session::default(); sessions as usize],
            states: vec![BTreeMap::new()],
            observed_index: 0,
            key_count,
            bug,
            step: 0,
        };
        actions.iter().for_each(|&action| cluster.perform(action));
        cluster
    }

    fn perform(&mut self, [client_choice, choice, a, b]: RandomAction) {
        let client = usize::from(client_choice) % self.sessions.len();
        let session = &mut self.sessions[client];
        match session.pending {
            _ if session.is_stuck => {}
            None if self.checks.history().operations().len() < MAX_OPERATIONS => {
                self.invoke(client, choice, a, b)
            }
            None => {}
            Some(_) if choice % 16 == 0 => (session.is_stuck, session.pending) = (true, None),
            Some(pending) => match pending.result {
                Some((index, result)) => self.complete(client, pending, result, index, None),
                None if self.trigger_bug(client, pending, choice) => {}
                None if pending.operation.is_read() && choice % 2 == 0 => {
                    let index = self.last_index();
                    let result = self.value_at(pending.operation.key(), index);
                    self.complete(client, pending, result, index, Some(index));
                }
                None => {
                    let (index, result) = self.apply(pending.command, pending.operation);
                    self.sessions[client].pending =
                        Some(PendingOperation { result: Some((index, result)), ..pending });
                    self.apply_deferred(client);
                }
            },
        }
    }

    fn next_step(&mut self) -> At {
        self.step += 1;
        At { time: u64::from(self.step), step: self.step, node: NodeId(0) }
    }

    fn last_index(&self) -> Index {
        self.states.len() as Index - 1
    }

    fn value_at(&self, key: u32, index: Index) -> Value {
        self.states[index as usize].get(&key).copied().unwrap_or(0)
    }

    /// Invokes a new operation. Its value is the command's unique word, and a compare-and-set usually
    /// expects the stored value.
    fn invoke(&mut self, client: usize, choice: u8, a: u8, b: u8) {
        let session = &mut self.sessions[client];
        session.serial += 1;
        let command = Command::new(client as u32, session.serial);
        let (key, value) = (u32::from(a) % self.key_count, command.word());
        let stored = self.value_at(key, self.last_index());
        let operation = match choice % 8 {
            0..4 => Operation::Get { key },
            4..6 => Operation::Put { key, value },
            6 => Operation::Append { key, value },
            _ => Operation::CompareAndSet { key, expected: if b < 200 { stored } else { 0 }, value },
        };
        let at = self.next_step();
        self.checks.invoked(at, command, operation);
        self.sessions[client].pending =
            Some(PendingOperation { command, operation, observed_index: self.observed_index, result: None });
    }

    /// Appends the command to the log and applies it. The reported hash depends only on the state.
    fn apply(&mut self, command: Command, operation: Operation) -> (Index, Value) {
        let mut state = self.states.last().cloned().unwrap_or_default();
        let applied = operation.apply(state.get(&operation.key()).copied().unwrap_or(0));
        state.insert(operation.key(), applied.stored);
        let mix = |hash: u64, (&key, &value): (&u32, &Value)| {
            (hash ^ value).wrapping_mul(0x2545_f491_4f6c_dd1d).wrapping_add(u64::from(key))
        };
        let hash = state.iter().filter(|&(_, &value)| value != 0).fold(0, mix);
        self.states.push(state);
        let (at, index) = (self.next_step(), self.last_index());
        self.checks.applied(at, index, Some(command), applied.result, hash);
        (index, applied.result)
    }

    fn complete(
        &mut self,
        client: usize,
        pending: PendingOperation,
        result: Value,
        index: Index,
        read_at: Option<Index>,
    ) {
        let at = self.next_step();
        self.checks.answered(at, pending.command, result, read_at);
        self.observed_index = self.observed_index.max(index);
        self.sessions[client].pending = None;
    }

    /// Applies the operation that was acknowledged early, now that its successor has been applied.
    fn apply_deferred(&mut self, client: usize) {
        if let Some((command, operation)) = self.sessions[client].deferred.take() {
            self.apply(command, operation);
        }
    }

    /// Possibly triggers the bug on a pending operation. Returns whether it did.
    fn trigger_bug(&mut self, client: usize, pending: PendingOperation, choice: u8) -> bool {
        let Some(bug) = self.bug.filter(|_| choice % 4 < 2) else { return false };
        let (key, last) = (pending.operation.key(), self.last_index());
        let (is_read, current) = (pending.operation.is_read(), self.value_at(key, last));
        let has_deferred = self.sessions[client].deferred.is_some();
        match bug {
            Bug::LostWrite | Bug::ReorderedSession if !is_read && !has_deferred => {
                if bug == Bug::ReorderedSession {
                    self.sessions[client].deferred = Some((pending.command, pending.operation));
                }
                self.complete(client, pending, pending.operation.apply(current).result, 0, None);
            }
            Bug::StaleRead if is_read && pending.observed_index > 0 => {
                let index = pending.observed_index - 1;
                self.complete(client, pending, self.value_at(key, index), index, Some(index));
            }
            Bug::UnwrittenValue if is_read => {
                self.complete(client, pending, Command::new(77, 7).word(), last, Some(last));
            }
            Bug::DuplicateApplication if matches!(pending.operation, Operation::Append { .. }) => {
                let (index, result) = self.apply(pending.command, pending.operation);
                self.sessions[client].pending =
                    Some(PendingOperation { result: Some((index, result)), ..pending });
                self.apply(pending.command, pending.operation);
            }
            Bug::UnrequestedCommand => {
                let value = Command::new(88, 8).word();
                self.apply(Command::new(88, 8), Operation::Put { key, value });
                self.applied_unrequested = true;
            }
            Bug::LostWrite
            | Bug::StaleRead
            | Bug::DuplicateApplication
            | Bug::ReorderedSession
            | Bug::UnwrittenValue => return false,
        }
        self.trigger_count += 1;
        true
    }
}

/// Random input for one call: key and kind, value, start time, duration and result.
pub(crate) type CallInput = (u8, u8, u8, u8, u8);

/// Builds up to six randomly overlapping calls on two keys. Few values are used, so that many
/// histories are linearizable.
pub(crate) fn build_calls(inputs: &[CallInput]) -> Vec<Call> {
    let call = |(i, &(kind, value, start, duration, result)): (usize, &CallInput)| {
        let (key, value) = (u32::from(kind >> 7 & kind >> 6 & 1), u64::from(value % 3));
        let operation = match kind % 4 {
            0 => Operation::Get { key },
            1 => Operation::Put { key, value },
            2 => Operation::Append { key, value },
            _ => Operation::CompareAndSet { key, expected: u64::from(result % 2), value },
        };
        // The result is one that some small state could have given.
        let stored =
            [0, 1, 2, Operation::Append { key, value: 1 }.apply(1).stored][usize::from(result >> 3) % 4];
        let answered = u64::from(start % 32) * 8 + u64::from(duration) % 128 + 8;
        let invoked = u64::from(start % 32) * 8 + i as u64;
        let answer = (answered * 8 + 7, operation.apply(stored).result);
        Call { operation, invoked: invoked * 8, answered: (duration % 5 != 0).then_some(answer) }
    };
    inputs.iter().enumerate().map(call).collect()
}
