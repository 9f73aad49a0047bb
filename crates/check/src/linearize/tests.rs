//! Compares the chain algorithm, the general search and brute force, on random calls on one key.

use super::contradiction::{contradiction, history_until, weaken_except};
use super::{Call, KeyResult, chains, imported, observed_values, search, without_appends};
use crate::operation::{Operation, Value};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

#[path = "../../tests/clients/brute_force.rs"]
mod brute_force;

const STEPS: u64 = 1 << 20;

/// Random parameters for one call: its kind, its value, the time from invocation to effect, the time from
/// effect to response, and whether it gets a response and takes effect.
type CallParams = (u8, u8, u8, u8, u8);

/// Generates overlapping calls that take effect in sequence. `flaw_rate` of 256 calls are flawed: they get a
/// wrong result or a shorter interval. The history is legal unless a result is changed. With `distinct`, no
/// two calls write the same value.
fn register_history(distinct: bool, flaw_rate: u8, params: &[CallParams]) -> Vec<Call> {
    let (mut stored, mut results) = (0, vec![0]);
    let mut history = Vec::new();
    for (n, &(kind, value, invoke_lead, response_lag, outcome)) in params.iter().enumerate() {
        let at = 1_000 * (n as u64 + 1);
        let earlier_value = results[usize::from(value) % results.len()];
        let operation = operation(
            kind,
            if distinct { n as u64 + 1 } else { u64::from(value % 3) },
            stored,
            earlier_value,
        );
        let applied = operation.apply(stored);
        // Half of the calls without a response never take effect.
        let is_pending = outcome % 6 == 0;
        stored = if is_pending && outcome % 4 == 0 { stored } else { applied.stored };
        let is_flawed = response_lag.wrapping_mul(31) ^ invoke_lead < flaw_rate;
        let (result, delay) = match (is_flawed, outcome % 3) {
            (false, _) => (applied.result, u64::from(response_lag) * 20),
            (true, 1) => (earlier_value, u64::from(response_lag) * 20),
            (true, _) => (applied.result, 0),
        };
        let invoked = at.saturating_sub(u64::from(invoke_lead) * if is_flawed { 3 } else { 20 }) + n as u64;
        let answered = (at + delay + 500 + n as u64).max(invoked + 1);
        history.push(Call { operation, invoked, answered: (!is_pending).then_some((answered, result)) });
        results.extend([applied.result, applied.stored]);
    }
    history
}

fn operation(kind: u8, value: Value, stored: Value, earlier_value: Value) -> Operation {
    match kind % 8 {
        0..3 => Operation::Get { key: 1 },
        3..5 => Operation::Put { key: 1, value },
        5 => Operation::Append { key: 1, value },
        6 => Operation::CompareAndSet { key: 1, expected: stored, value },
        _ => Operation::CompareAndSet { key: 1, expected: earlier_value, value },
    }
}

/// The result of the chains for a history, and whether it is certain.
fn check_by_chains(calls: &[Call]) -> (KeyResult, bool) {
    let positions: Vec<_> = (0..calls.len()).collect();
    let inferred = observed_values::infer_accesses(calls, &positions, &mut STEPS.clone())
        .expect("there are few unanswered appends");
    let result = chains::linearize(calls, &inferred.accesses);
    let is_certain = inferred.is_certain || result == KeyResult::Linearizable;
    (result, is_certain)
}

fn check_by_search(calls: &[Call]) -> KeyResult {
    search::search(calls, &(0..calls.len()).collect::<Vec<_>>(), STEPS)
}

/// Returns whether the search finds an order, and whether the chains were certain. Fails if the chains are certain and
/// the search disagrees.
fn cross_check(calls: &[Call]) -> (bool, bool) {
    let ((chains, is_certain), search) = (check_by_chains(calls), check_by_search(calls));
    assert_ne!(search, KeyResult::OutOfSteps, "{calls:?}");
    if is_certain {
        assert_eq!(
            chains == KeyResult::Linearizable,
            search == KeyResult::Linearizable,
            "{chains:?} {search:?} {calls:?}"
        );
    }
    if let KeyResult::NotLinearizable(dead_end) = &chains {
        let first = dead_end.stuck.iter().filter_map(|&call| calls[call].answered).min();
        let (first, _) = first.expect("an answered call had to come next");
        assert!(dead_end.stuck.iter().all(|&call| calls[call].invoked <= first), "{dead_end:?} {calls:?}");
        assert!(dead_end.before.iter().all(|call| !dead_end.stuck.contains(call)), "{dead_end:?}");
    }
    (search == KeyResult::Linearizable, is_certain)
}

fn calls(max_len: usize) -> impl Strategy<Value = Vec<Call>> {
    let params = prop::collection::vec(any::<CallParams>(), 0..max_len);
    let flaw_rate = prop::sample::select(&[0u8, 30, 90][..]);
    (any::<bool>(), flaw_rate, params)
        .prop_map(|(distinct, flaw_rate, params)| register_history(distinct, flaw_rate, &params))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 20_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn chains_and_search_match_brute_force(calls in calls(7)) {
        prop_assert_eq!(cross_check(&calls).0, brute_force::has_legal_order(&calls), "{:?}", calls);
    }

    #[test]
    fn weakening_calls_preserves_linearizability(calls in calls(7), kept: u8) {
        if brute_force::has_legal_order(&calls) {
            let kept: Vec<usize> = (0..calls.len()).filter(|call| kept >> call & 1 == 1).collect();
            prop_assert!(brute_force::has_legal_order(&weaken_except(&calls, &kept)), "{:?} {:?}", kept, calls);
        }
    }

    #[test]
    fn contradiction_is_sufficient_and_minimal(calls in calls(7)) {
        let conflict = contradiction(&calls, 1, STEPS);
        prop_assert_eq!(conflict.is_empty(), brute_force::has_legal_order(&calls), "{:?} {:?}", conflict, calls);
        let responses = calls.iter().filter_map(|call| Some(call.answered?.0));
        let illegal = responses.filter(|&response| !brute_force::has_legal_order(&history_until(&calls, response)));
        if let Some(first) = illegal.min() {
            let known = history_until(&calls, first);
            let invoked = (0..calls.len()).filter(|&call| calls[call].invoked < first);
            let kept = invoked.enumerate().filter(|(_, call)| conflict.contains(call));
            let kept: Vec<usize> = kept.map(|(i, _)| i).collect();
            prop_assert_eq!(kept.len(), conflict.len());
            prop_assert!(!brute_force::has_legal_order(&weaken_except(&known, &kept)), "{:?} {:?}", conflict, calls);
            for call in &kept {
                let subset: Vec<usize> = kept.iter().copied().filter(|other| other != call).collect();
                prop_assert!(brute_force::has_legal_order(&weaken_except(&known, &subset)), "{} {:?} {:?}", call, conflict, calls);
            }
        }
    }

    #[test]
    fn rewriting_appends_preserves_the_verdict(calls in calls(7)) {
        // The rewrite fails if the responses match several sequences of appends.
        let Ok(rewritten) = without_appends(&calls, STEPS) else { return Ok(()) };
        let rewritten: Vec<Call> = rewritten.into_iter().flatten().collect();
        let appends = rewritten.iter().filter(|call| matches!(call.operation, Operation::Append { .. }));
        prop_assert_eq!(appends.count(), 0);
        let legal = brute_force::has_legal_order(&calls);
        prop_assert_eq!(brute_force::has_legal_order(&rewritten), legal, "{:?} {:?}", rewritten, calls);
    }

    #[test]
    fn chains_match_search_on_longer_histories(calls in calls(13)) {
        let _ = cross_check(&calls);
    }
}

/// The comparisons above prove nothing about a case that never occurs. With a fixed seed, the generator must
/// produce legal and illegal histories, both with and without a certain result from the chains.
#[test]
fn generator_covers_legal_illegal_certain_and_uncertain_histories() {
    let mut rng_state = 1u64;
    let mut next = || {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) as u8
    };
    let (mut counts, mut rewritten) = ([[0; 2]; 2], 0);
    for round in 0..4_000 {
        let params: Vec<CallParams> = (0..10).map(|_| (next(), next(), next(), next(), next())).collect();
        let history = register_history(round % 2 == 0, 30, &params);
        let (legal, is_certain) = cross_check(&history);
        counts[usize::from(legal)][usize::from(is_certain)] += 1;
        let is_wrong_put =
            |call: &Call| matches!((call.operation, call.answered), (Operation::Put { .. }, Some((_, 1..))));
        if !history.iter().any(is_wrong_put) {
            let violation = imported::arithmetic_violation(&history, STEPS).unwrap();
            assert_eq!(violation.is_none(), legal, "{history:?}");
        }
        rewritten += usize::from(without_appends(&history, STEPS).is_ok());
    }
    assert!(rewritten > 3_900, "{rewritten}");
    assert!(counts.iter().flatten().all(|&count| count >= 200), "{counts:?}");
}
