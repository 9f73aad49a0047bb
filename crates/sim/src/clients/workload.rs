//! Chooses a client's next operation: the key, and what to do with it.
//!
//! Each choice is a random draw keyed by the client and the operation number, so neither other
//! clients nor delays affect it. Each write stores its own command ID, so written values are
//! unique. A compare-and-set expects the value that its client saw last.

use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::Command;
use whitewater_scenario::draws::{Key, between};
use whitewater_scenario::plan::{ClientPlan, ScriptedRequest};

/// Indexes of the random draws for one operation.
const OPERATION_DRAW: u64 = 0;
const KEY_DRAW: u64 = 1;

/// Of eight writes, this many are puts and this many are appends. The others are compare-and-sets.
const PUT_WEIGHT: u64 = 4;
const APPEND_WEIGHT: u64 = 2;

/// The key that a client saw last, and the value of that key.
pub(super) type LastSeen = Option<(u32, Value)>;

/// Returns the client's operation number `op_number`.
pub(super) fn choose_operation(
    plan: &ClientPlan,
    client_key: Key,
    op_number: u64,
    command: Command,
    last_seen: LastSeen,
) -> Operation {
    let operation_key = client_key.subkey(op_number);
    let draw = operation_key.draw(OPERATION_DRAW);
    let (data_key, value) = (choose_key(plan, operation_key.draw(KEY_DRAW)), command.word());
    if plan.reads.happens(draw >> 32, 32) {
        return Operation::Get { key: data_key };
    }
    match draw & 7 {
        roll if roll < PUT_WEIGHT => Operation::Put { key: data_key, value },
        roll if roll < PUT_WEIGHT + APPEND_WEIGHT => Operation::Append { key: data_key, value },
        _ => {
            // Expecting the last value seen gives the compare-and-set a chance to succeed.
            let (key, expected) = last_seen.unwrap_or((data_key, 0));
            Operation::CompareAndSet { key, expected, value }
        }
    }
}

/// Returns the operation for a scripted request, with `value` if it writes; `None` for a retry.
pub(super) fn scripted_operation(
    request: ScriptedRequest,
    value: Value,
    last_seen: LastSeen,
) -> Option<Operation> {
    Some(match request {
        ScriptedRequest::Get(key) => Operation::Get { key },
        ScriptedRequest::Put(key) => Operation::Put { key, value },
        ScriptedRequest::Append(key) => Operation::Append { key, value },
        ScriptedRequest::CompareAndSet(key) => {
            let expected = last_seen.filter(|(seen_key, _)| *seen_key == key).map_or(0, |(_, value)| value);
            Operation::CompareAndSet { key, expected, value }
        }
        ScriptedRequest::Again => return None,
    })
}

/// The value that is stored under the key once `operation` has returned `result`.
pub(super) fn value_after(operation: Operation, result: Value) -> Value {
    match operation {
        Operation::Get { .. } | Operation::Append { .. } => result,
        Operation::Put { value, .. } => value,
        Operation::CompareAndSet { expected, value, .. } => {
            // A compare-and-set returns the previous value, whether or not it succeeded.
            if result == expected { value } else { result }
        }
    }
}

fn choose_key(plan: &ClientPlan, draw: u64) -> u32 {
    let skewed = plan.skew.happens(draw & 0xffff, 16);
    if skewed { 0 } else { between(draw, 0, u64::from(plan.keys.max(1)) - 1) as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::draws::{Chance, Purpose};

    fn sample_operations(plan: &ClientPlan) -> Vec<Operation> {
        let key = Key::new(1, Purpose::Client, 0);
        (1..=4_000)
            .map(|op_number| choose_operation(plan, key, op_number, Command::new(0, op_number), Some((9, 5))))
            .collect()
    }

    fn percentage(operations: &[Operation], predicate: impl Fn(&Operation) -> bool) -> usize {
        operations.iter().filter(|operation| predicate(operation)).count() * 100 / operations.len()
    }

    #[test]
    fn read_ratio_and_key_skew_match_the_plan() {
        let plan = ClientPlan {
            reads: Chance::per_billion(300_000_000),
            skew: Chance::per_billion(500_000_000),
            ..ClientPlan::writers(1, 1)
        };
        let operations = sample_operations(&plan);
        assert!((27..=33).contains(&percentage(&operations, |operation| operation.is_read())));
        let gets: Vec<Operation> = operations.into_iter().filter(|operation| operation.is_read()).collect();
        // Half go to the first key by skew, and a quarter of the other half by chance.
        assert!((57..=68).contains(&percentage(&gets, |operation| operation.key() == 0)));
        assert!(gets.iter().all(|operation| operation.key() < 4));
    }

    #[test]
    fn writes_are_half_puts_quarter_appends_quarter_cas() {
        let operations = sample_operations(&ClientPlan::writers(1, 1));
        assert!((46..=54).contains(&percentage(&operations, |op| matches!(op, Operation::Put { .. }))));
        assert!((21..=29).contains(&percentage(&operations, |op| matches!(op, Operation::Append { .. }))));
        let is_cas = |op: &Operation| matches!(op, Operation::CompareAndSet { key: 9, expected: 5, .. });
        assert!((21..=29).contains(&percentage(&operations, is_cas)));
    }
}
