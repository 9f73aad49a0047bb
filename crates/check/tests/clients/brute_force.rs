//! A brute-force linearizability checker: tries every order of the calls, with every subset of the
//! unanswered ones.

use super::Call;
use std::collections::BTreeMap;

/// Whether the calls have a linearizable order. All keys are checked together, not one by one.
pub(crate) fn has_linearization(calls: &[Call]) -> bool {
    extends_to_linearization(calls, &mut Vec::new())
}

/// Whether `order`, a sequence of indexes into `calls`, is a prefix of a valid linearization.
fn extends_to_linearization(calls: &[Call], order: &mut Vec<usize>) -> bool {
    if !is_legal_order(calls, order) {
        return false;
    }
    let is_remaining = |call_index: &usize| !order.contains(call_index);
    let remaining_calls: Vec<_> = (0..calls.len()).filter(is_remaining).collect();
    if remaining_calls.iter().all(|&call_index| calls[call_index].answered.is_none()) {
        return true;
    }
    remaining_calls.into_iter().any(|call_index| {
        order.push(call_index);
        let is_linearizable = extends_to_linearization(calls, order);
        order.pop();
        is_linearizable
    })
}

/// Whether executing the calls in `order` reproduces every recorded result and respects real time:
/// a call must follow all calls that completed before its invocation.
fn is_legal_order(calls: &[Call], order: &[usize]) -> bool {
    let mut kv_store = BTreeMap::new();
    for (position, &call_index) in order.iter().enumerate() {
        let Call { operation, invoked, answered } = calls[call_index];
        let outcome = operation.apply(kv_store.get(&operation.key()).copied().unwrap_or(0));
        kv_store.insert(operation.key(), outcome.stored);
        let preceding_calls = &order[..position];
        let completed_before_invocation =
            |other_call: &Call| other_call.answered.is_some_and(|(completed_at, _)| completed_at < invoked);
        let violates_real_time = (0..calls.len()).any(|other_index| {
            completed_before_invocation(&calls[other_index]) && !preceding_calls.contains(&other_index)
        });
        if violates_real_time || answered.is_some_and(|(_, result)| result != outcome.result) {
            return false;
        }
    }
    true
}
