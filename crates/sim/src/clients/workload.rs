//! Chooses a client's next operation: which key to access, and whether to get, put, append or
//! compare-and-set.
//!
//! Each random choice depends only on the seed, the client and the operation number, so neither
//! other clients nor delays affect the choice. Each write stores its own command ID, so written
//! values are unique. A compare-and-set expects the value that the client saw last.

use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::Command;
use whitewater_scenario::draws::{Key, uniform_between};
use whitewater_scenario::plan::{ClientPlan, ScriptedRequest};

/// Indexes into an operation's keyed random stream, one for each random decision.
const OPERATION_KIND_DRAW_INDEX: u64 = 0;
const DATA_KEY_DRAW_INDEX: u64 = 1;

/// The number of puts and of appends per eight writes. The remaining writes are compare-and-sets.
const PUT_WEIGHT: u64 = 4;
const APPEND_WEIGHT: u64 = 2;

/// The key that a client saw last, and the value of that key.
pub(super) type LastSeenValue = Option<(u32, Value)>;

/// Chooses the `op_number`th operation of a client at random, as the client's plan specifies.
pub(super) fn choose_operation(
    plan: &ClientPlan,
    client_rng_key: Key,
    op_number: u64,
    command: Command,
    last_seen_value: LastSeenValue,
) -> Operation {
    let operation_rng_key = client_rng_key.subkey(op_number);
    let random_bits = operation_rng_key.draw(OPERATION_KIND_DRAW_INDEX);
    let (data_key, value) = (choose_key(plan, operation_rng_key.draw(DATA_KEY_DRAW_INDEX)), command.word());
    if plan.reads.happens(random_bits >> 32, 32) {
        return Operation::Get { key: data_key };
    }
    match random_bits & 7 {
        write_kind_draw if write_kind_draw < PUT_WEIGHT => Operation::Put { key: data_key, value },
        write_kind_draw if write_kind_draw < PUT_WEIGHT + APPEND_WEIGHT => {
            Operation::Append { key: data_key, value }
        }
        _ => {
            // Expecting the last value seen gives the compare-and-set a chance to succeed.
            let (key, expected) = last_seen_value.unwrap_or((data_key, 0));
            Operation::CompareAndSet { key, expected, value }
        }
    }
}

/// Converts a scripted request to an operation. A write stores `value`. Returns `None` if the
/// request is a retry.
pub(super) fn scripted_operation(
    request: ScriptedRequest,
    value: Value,
    last_seen_value: LastSeenValue,
) -> Option<Operation> {
    Some(match request {
        ScriptedRequest::Get(key) => Operation::Get { key },
        ScriptedRequest::Put(key) => Operation::Put { key, value },
        ScriptedRequest::Append(key) => Operation::Append { key, value },
        ScriptedRequest::CompareAndSet(key) => {
            let expected =
                last_seen_value.filter(|(seen_key, _)| *seen_key == key).map_or(0, |(_, value)| value);
            Operation::CompareAndSet { key, expected, value }
        }
        ScriptedRequest::Again => return None,
    })
}

/// The value that is stored under the key once `operation` has returned `result`.
pub(super) fn stored_value_after(operation: Operation, result: Value) -> Value {
    match operation {
        Operation::Get { .. } | Operation::Append { .. } => result,
        Operation::Put { value, .. } => value,
        Operation::CompareAndSet { expected, value, .. } => {
            // A compare-and-set returns the previous value, whether or not it succeeded.
            if result == expected { value } else { result }
        }
    }
}

fn choose_key(plan: &ClientPlan, random_bits: u64) -> u32 {
    let picks_hot_key = plan.skew.happens(random_bits & 0xffff, 16);
    if picks_hot_key { 0 } else { uniform_between(random_bits, 0, u64::from(plan.keys.max(1)) - 1) as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::draws::{Chance, KeyPurpose};

    fn sample_operations(plan: &ClientPlan) -> Vec<Operation> {
        let rng_key = Key::new(1, KeyPurpose::Client, 0);
        (1..=4_000)
            .map(|op_number| {
                choose_operation(plan, rng_key, op_number, Command::new(0, op_number), Some((9, 5)))
            })
            .collect()
    }

    fn percent_matching(operations: &[Operation], predicate: impl Fn(&Operation) -> bool) -> usize {
        operations.iter().filter(|operation| predicate(operation)).count() * 100 / operations.len()
    }

    #[test]
    fn generated_operations_follow_configured_read_ratio_and_key_skew() {
        let plan = ClientPlan {
            reads: Chance::per_billion(300_000_000),
            skew: Chance::per_billion(500_000_000),
            ..ClientPlan::writers(1, 1)
        };
        let operations = sample_operations(&plan);
        assert!((27..=33).contains(&percent_matching(&operations, |operation| operation.is_read())));
        let read_operations: Vec<Operation> =
            operations.into_iter().filter(|operation| operation.is_read()).collect();
        // Skew sends half of the reads to key 0. The other half is spread evenly over four keys, so about
        // 62.5 % of reads go to key 0.
        assert!((57..=68).contains(&percent_matching(&read_operations, |operation| operation.key() == 0)));
        assert!(read_operations.iter().all(|operation| operation.key() < 4));
    }

    #[test]
    fn writes_are_half_puts_quarter_appends_quarter_cas() {
        let operations = sample_operations(&ClientPlan::writers(1, 1));
        assert!((46..=54).contains(&percent_matching(&operations, |op| matches!(op, Operation::Put { .. }))));
        assert!(
            (21..=29).contains(&percent_matching(&operations, |op| matches!(op, Operation::Append { .. })))
        );
        let is_cas = |op: &Operation| matches!(op, Operation::CompareAndSet { key: 9, expected: 5, .. });
        assert!((21..=29).contains(&percent_matching(&operations, is_cas)));
    }
}
