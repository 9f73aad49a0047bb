//! A brute-force linearizability checker: tries every order of the calls, with every subset of the
//! unanswered ones.

use super::Call;
use std::collections::BTreeMap;

/// Whether any order of the calls is legal, all keys together.
pub(crate) fn has_legal_order(calls: &[Call]) -> bool {
    can_complete(calls, &mut Vec::new())
}

/// Whether the partial order is legal, and is complete or can be extended to a complete one.
fn can_complete(calls: &[Call], order: &mut Vec<usize>) -> bool {
    if !is_legal(calls, order) {
        return false;
    }
    let is_remaining = |call: &usize| !order.contains(call);
    let remaining: Vec<_> = (0..calls.len()).filter(is_remaining).collect();
    if remaining.iter().all(|&call| calls[call].answered.is_none()) {
        return true;
    }
    remaining.into_iter().any(|call| {
        order.push(call);
        let is_linearizable = can_complete(calls, order);
        order.pop();
        is_linearizable
    })
}

/// Whether each call in the order returns its recorded result, and comes after every call that
/// completed before it was invoked.
fn is_legal(calls: &[Call], order: &[usize]) -> bool {
    let mut store = BTreeMap::new();
    for (position, &call) in order.iter().enumerate() {
        let Call { operation, invoked, answered } = calls[call];
        let applied = operation.apply(store.get(&operation.key()).copied().unwrap_or(0));
        store.insert(operation.key(), applied.stored);
        let earlier = &order[..position];
        let completed_earlier = |other: &Call| other.answered.is_some_and(|(answered, _)| answered < invoked);
        let violates_real_time =
            (0..calls.len()).any(|other| completed_earlier(&calls[other]) && !earlier.contains(&other));
        if violates_real_time || answered.is_some_and(|(_, result)| result != applied.result) {
            return false;
        }
    }
    true
}
