//! A model cluster that consists only of a log and clients, and reports each event to `Checks`.
//!
//! The model's histories are linearizable by construction: an operation is invoked, is appended to
//! the log or reads the current state, and then completes or stays pending forever. Each `InjectedBug`
//! breaks one client-visible guarantee.

use std::collections::BTreeMap;
use whitewater_check::checks::Checks;
use whitewater_check::linearize::Call;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{At, Command, Index, NodeId};

/// Four random bytes that select a client, the client's next action, the key of a new operation,
/// and whether a compare-and-set expects the stored value.
pub(crate) type RandomAction = [u8; 4];

/// The maximum number of operations in a history.
const MAX_OPERATIONS: usize = 14;

/// A bug that breaks one client-visible guarantee.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum InjectedBug {
    /// A write is acknowledged but never applied.
    LostWrite,
    /// A read is served from a state older than an operation that completed before it began.
    StaleRead,
    /// A write is applied twice, as if a client retry had not been deduplicated.
    DuplicateApplication,
    /// A write is acknowledged, but takes effect only after the same client's next operation.
    ReorderedSession,
    /// A read is answered with a value that was never written.
    UnwrittenValue,
    /// A command is applied that no client sent.
    UnrequestedCommand,
}

impl InjectedBug {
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
struct ClientSession {
    last_serial: u64,
    pending: Option<PendingOperation>,
    /// A write that was acknowledged to the client but is not applied yet.
    deferred_write: Option<(Command, Operation)>,
    /// Whether the client's last operation never completes, so the client sends no more requests.
    is_blocked_forever: bool,
}

#[derive(Clone, Copy, Debug)]
struct PendingOperation {
    command: Command,
    operation: Operation,
    /// The highest log index that any client had observed when this operation was invoked. A read
    /// of an older state would be stale.
    min_visible_index: Index,
    applied_index_and_result: Option<(Index, Value)>,
}

/// The model cluster: its state after each log index, and the client sessions.
#[derive(Debug)]
pub(crate) struct ModelCluster {
    pub(crate) checks: Checks,
    /// How many times the injected bug caused a violation that `Checks` must report.
    pub(crate) bug_trigger_count: u32,
    /// Whether a command that no client sent was applied. Such a command is absent from the client
    /// history, so the linearizability search cannot detect it.
    pub(crate) has_applied_unrequested_command: bool,
    sessions: Vec<ClientSession>,
    /// The key-value state after each log index.
    kv_state_by_index: Vec<BTreeMap<u32, Value>>,
    /// The highest log index that any client has observed.
    max_observed_index: Index,
    key_count: u32,
    bug: Option<InjectedBug>,
    current_step: u32,
}

impl ModelCluster {
    pub(crate) fn run(
        session_count: u32,
        key_count: u32,
        bug: Option<InjectedBug>,
        actions: &[RandomAction],
    ) -> Self {
        let mut checks = Checks::new();
        checks.reset(1);
        let mut cluster = Self {
            checks,
            bug_trigger_count: 0,
            has_applied_unrequested_command: false,
            sessions: vec![ClientSession::default(); session_count as usize],
            kv_state_by_index: vec![BTreeMap::new()],
            max_observed_index: 0,
            key_count,
            bug,
            current_step: 0,
        };
        actions.iter().for_each(|&action| cluster.perform_action(action));
        cluster
    }

    fn perform_action(&mut self, [client_choice, action_choice, key_choice, cas_choice]: RandomAction) {
        let client = usize::from(client_choice) % self.sessions.len();
        let session = &mut self.sessions[client];
        match session.pending {
            _ if session.is_blocked_forever => {}
            None if self.checks.history().operations().len() < MAX_OPERATIONS => {
                self.invoke(client, action_choice, key_choice, cas_choice)
            }
            None => {}
            Some(_) if action_choice % 16 == 0 => {
                (session.is_blocked_forever, session.pending) = (true, None)
            }
            Some(pending) => match pending.applied_index_and_result {
                Some((index, result)) => self.complete(client, pending, result, index, None),
                None if self.try_trigger_bug(client, pending, action_choice) => {}
                None if pending.operation.is_read() && action_choice % 2 == 0 => {
                    let index = self.last_index();
                    let result = self.value_at(pending.operation.key(), index);
                    self.complete(client, pending, result, index, Some(index));
                }
                None => {
                    let (index, result) = self.apply(pending.command, pending.operation);
                    self.sessions[client].pending =
                        Some(PendingOperation { applied_index_and_result: Some((index, result)), ..pending });
                    self.apply_deferred_write(client);
                }
            },
        }
    }

    fn next_step(&mut self) -> At {
        self.current_step += 1;
        At { time: u64::from(self.current_step), step: self.current_step, node: NodeId(0) }
    }

    fn last_index(&self) -> Index {
        self.kv_state_by_index.len() as Index - 1
    }

    fn value_at(&self, key: u32, index: Index) -> Value {
        self.kv_state_by_index[index as usize].get(&key).copied().unwrap_or(0)
    }

    /// Invokes a new operation for `client`. Each write uses a unique value derived from its command
    /// ID. A compare-and-set usually expects the currently stored value.
    fn invoke(&mut self, client: usize, operation_choice: u8, key_choice: u8, cas_choice: u8) {
        let session = &mut self.sessions[client];
        session.last_serial += 1;
        let command = Command::new(client as u32, session.last_serial);
        let (key, value) = (u32::from(key_choice) % self.key_count, command.word());
        let stored_value = self.value_at(key, self.last_index());
        let operation = match operation_choice % 8 {
            0..4 => Operation::Get { key },
            4..6 => Operation::Put { key, value },
            6 => Operation::Append { key, value },
            _ => Operation::CompareAndSet {
                key,
                expected: if cas_choice < 200 { stored_value } else { 0 },
                value,
            },
        };
        let at = self.next_step();
        self.checks.on_invoke(at, command, operation);
        self.sessions[client].pending = Some(PendingOperation {
            command,
            operation,
            min_visible_index: self.max_observed_index,
            applied_index_and_result: None,
        });
    }

    /// Appends the command to the log, applies it, and returns its log index and result. The state
    /// hash reported to `Checks` depends only on the key-value contents.
    fn apply(&mut self, command: Command, operation: Operation) -> (Index, Value) {
        let mut state = self.kv_state_by_index.last().cloned().unwrap_or_default();
        let outcome = operation.apply(state.get(&operation.key()).copied().unwrap_or(0));
        state.insert(operation.key(), outcome.stored);
        let mix_into_hash = |hash: u64, (&key, &value): (&u32, &Value)| {
            (hash ^ value).wrapping_mul(0x2545_f491_4f6c_dd1d).wrapping_add(u64::from(key))
        };
        let hash = state.iter().filter(|&(_, &value)| value != 0).fold(0, mix_into_hash);
        self.kv_state_by_index.push(state);
        let (at, index) = (self.next_step(), self.last_index());
        self.checks.on_apply(at, index, Some(command), outcome.result, hash);
        (index, outcome.result)
    }

    fn complete(
        &mut self,
        client: usize,
        pending: PendingOperation,
        result: Value,
        index: Index,
        read_index: Option<Index>,
    ) {
        let at = self.next_step();
        self.checks.on_response(at, pending.command, result, read_index);
        self.max_observed_index = self.max_observed_index.max(index);
        self.sessions[client].pending = None;
    }

    /// Applies the write that `InjectedBug::ReorderedSession` held back for this client, if there is one.
    fn apply_deferred_write(&mut self, client: usize) {
        if let Some((command, operation)) = self.sessions[client].deferred_write.take() {
            self.apply(command, operation);
        }
    }

    /// Randomly triggers the injected bug on a pending operation. Returns true if the bug triggered.
    fn try_trigger_bug(&mut self, client: usize, pending: PendingOperation, trigger_choice: u8) -> bool {
        let Some(bug) = self.bug.filter(|_| trigger_choice % 4 < 2) else { return false };
        let (key, last_index) = (pending.operation.key(), self.last_index());
        let (is_read, current_value) = (pending.operation.is_read(), self.value_at(key, last_index));
        let has_deferred_write = self.sessions[client].deferred_write.is_some();
        match bug {
            InjectedBug::LostWrite | InjectedBug::ReorderedSession if !is_read && !has_deferred_write => {
                if bug == InjectedBug::ReorderedSession {
                    self.sessions[client].deferred_write = Some((pending.command, pending.operation));
                }
                self.complete(client, pending, pending.operation.apply(current_value).result, 0, None);
            }
            InjectedBug::StaleRead if is_read && pending.min_visible_index > 0 => {
                let index = pending.min_visible_index - 1;
                self.complete(client, pending, self.value_at(key, index), index, Some(index));
            }
            InjectedBug::UnwrittenValue if is_read => {
                self.complete(client, pending, Command::new(77, 7).word(), last_index, Some(last_index));
            }
            InjectedBug::DuplicateApplication if matches!(pending.operation, Operation::Append { .. }) => {
                let (index, result) = self.apply(pending.command, pending.operation);
                self.sessions[client].pending =
                    Some(PendingOperation { applied_index_and_result: Some((index, result)), ..pending });
                self.apply(pending.command, pending.operation);
            }
            InjectedBug::UnrequestedCommand => {
                let value = Command::new(88, 8).word();
                self.apply(Command::new(88, 8), Operation::Put { key, value });
                self.has_applied_unrequested_command = true;
            }
            InjectedBug::LostWrite
            | InjectedBug::StaleRead
            | InjectedBug::DuplicateApplication
            | InjectedBug::ReorderedSession
            | InjectedBug::UnwrittenValue => return false,
        }
        self.bug_trigger_count += 1;
        true
    }
}

/// Five random bytes that select a call's key and operation type, value, start time, duration and
/// result.
pub(crate) type RandomCallInput = (u8, u8, u8, u8, u8);

/// Builds a history of randomly overlapping calls on two keys, one call per input. The calls use
/// only a few distinct values, so that many of the histories are linearizable.
pub(crate) fn build_calls(inputs: &[RandomCallInput]) -> Vec<Call> {
    let build_call = |(i, &(kind_and_key, value, start, duration, result)): (usize, &RandomCallInput)| {
        let (key, value) = (u32::from(kind_and_key >> 7 & kind_and_key >> 6 & 1), u64::from(value % 3));
        let operation = match kind_and_key % 4 {
            0 => Operation::Get { key },
            1 => Operation::Put { key, value },
            2 => Operation::Append { key, value },
            _ => Operation::CompareAndSet { key, expected: u64::from(result % 2), value },
        };
        // Compute the call's result from one of four plausible stored values.
        let stored_value =
            [0, 1, 2, Operation::Append { key, value: 1 }.apply(1).stored][usize::from(result >> 3) % 4];
        let completed_at = u64::from(start % 32) * 8 + u64::from(duration) % 128 + 8;
        let invoked_at = u64::from(start % 32) * 8 + i as u64;
        let response = (completed_at * 8 + 7, operation.apply(stored_value).result);
        Call { operation, invoked: invoked_at * 8, answered: (duration % 5 != 0).then_some(response) }
    };
    inputs.iter().enumerate().map(build_call).collect()
}
