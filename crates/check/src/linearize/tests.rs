//! Compares the chain algorithm, the general search and brute force, on random calls on one key.

use super::contradiction::{history_until, make_optional_except, minimal_contradiction};
use super::{Call, KeyVerdict, chains, imported, observed_values, search, without_appends};
use crate::operation::{Operation, Value};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

#[path = "../../tests/clients/brute_force.rs"]
mod brute_force;

const STEP_BUDGET: u64 = 1 << 20;

/// Random parameters for one call: its kind, its value, the time from invocation to effect, the time from
/// effect to response, and whether it gets a response and takes effect.
type CallParams = (u8, u8, u8, u8, u8);

/// Generates overlapping calls that take effect in sequence. On average, `corruption_rate` out of 256
/// calls are corrupted: they get a wrong result or a shorter interval. The history is linearizable
/// unless a result was changed. With `has_unique_values`, no two calls write the same value.
fn generate_register_history(
    has_unique_values: bool,
    corruption_rate: u8,
    params: &[CallParams],
) -> Vec<Call> {
    let (mut stored_value, mut past_values) = (0, vec![0]);
    let mut history = Vec::new();
    for (call_number, &(operation_kind, value, time_before_effect, time_after_effect, response_choice)) in
        params.iter().enumerate()
    {
        let effect_time = 1_000 * (call_number as u64 + 1);
        let earlier_value = past_values[usize::from(value) % past_values.len()];
        let operation = make_operation(
            operation_kind,
            if has_unique_values { call_number as u64 + 1 } else { u64::from(value % 3) },
            stored_value,
            earlier_value,
        );
        let outcome = operation.apply(stored_value);
        // Half of the calls without a response never take effect.
        let is_unanswered = response_choice % 6 == 0;
        stored_value = if is_unanswered && response_choice % 4 == 0 { stored_value } else { outcome.stored };
        let is_corrupted = time_after_effect.wrapping_mul(31) ^ time_before_effect < corruption_rate;
        let (result, delay) = match (is_corrupted, response_choice % 3) {
            (false, _) => (outcome.result, u64::from(time_after_effect) * 20),
            (true, 1) => (earlier_value, u64::from(time_after_effect) * 20),
            (true, _) => (outcome.result, 0),
        };
        let invoked_at = effect_time
            .saturating_sub(u64::from(time_before_effect) * if is_corrupted { 3 } else { 20 })
            + call_number as u64;
        let responded_at = (effect_time + delay + 500 + call_number as u64).max(invoked_at + 1);
        history.push(Call {
            operation,
            invoked: invoked_at,
            answered: (!is_unanswered).then_some((responded_at, result)),
        });
        past_values.extend([outcome.result, outcome.stored]);
    }
    history
}

fn make_operation(operation_kind: u8, value: Value, stored_value: Value, earlier_value: Value) -> Operation {
    match operation_kind % 8 {
        0..3 => Operation::Get { key: 1 },
        3..5 => Operation::Put { key: 1, value },
        5 => Operation::Append { key: 1, value },
        6 => Operation::CompareAndSet { key: 1, expected: stored_value, value },
        _ => Operation::CompareAndSet { key: 1, expected: earlier_value, value },
    }
}

/// Runs the search-free algorithm of `chains.rs`. Returns its verdict, and whether the verdict is
/// conclusive.
fn check_by_chains(calls: &[Call]) -> (KeyVerdict, bool) {
    let positions: Vec<_> = (0..calls.len()).collect();
    let inferred = observed_values::infer_accesses(calls, &positions, &mut STEP_BUDGET.clone())
        .expect("there are few unanswered appends");
    let result = chains::linearize_by_chains(calls, &inferred.accesses);
    let is_conclusive = inferred.is_unambiguous || result == KeyVerdict::Linearizable;
    (result, is_conclusive)
}

fn check_by_search(calls: &[Call]) -> KeyVerdict {
    search::search_all_orders(calls, &(0..calls.len()).collect::<Vec<_>>(), STEP_BUDGET)
}

/// Runs both linearizability algorithms. Returns whether the full search finds a linearization, and
/// whether the search-free algorithm was conclusive. Panics if a conclusive verdict disagrees with
/// the full search.
fn compare_algorithms(calls: &[Call]) -> (bool, bool) {
    let ((chain_verdict, is_conclusive), search_verdict) = (check_by_chains(calls), check_by_search(calls));
    assert_ne!(search_verdict, KeyVerdict::OutOfSteps, "{calls:?}");
    if is_conclusive {
        assert_eq!(
            chain_verdict == KeyVerdict::Linearizable,
            search_verdict == KeyVerdict::Linearizable,
            "{chain_verdict:?} {search_verdict:?} {calls:?}"
        );
    }
    if let KeyVerdict::NotLinearizable(dead_end) = &chain_verdict {
        let first_response = dead_end.blocked_calls.iter().filter_map(|&call| calls[call].answered).min();
        let (first_response, _) = first_response.expect("an answered call had to come next");
        assert!(
            dead_end.blocked_calls.iter().all(|&call| calls[call].invoked <= first_response),
            "{dead_end:?} {calls:?}"
        );
        assert!(
            dead_end.preceding_calls.iter().all(|call| !dead_end.blocked_calls.contains(call)),
            "{dead_end:?}"
        );
    }
    (search_verdict == KeyVerdict::Linearizable, is_conclusive)
}

fn arbitrary_history(max_len: usize) -> impl Strategy<Value = Vec<Call>> {
    let params = prop::collection::vec(any::<CallParams>(), 0..max_len);
    let corruption_rate = prop::sample::select(&[0u8, 30, 90][..]);
    (any::<bool>(), corruption_rate, params).prop_map(|(has_unique_values, corruption_rate, params)| {
        generate_register_history(has_unique_values, corruption_rate, &params)
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: if std::env::var_os("LARGE_SAMPLES").is_some() { 20_000 } else { 2_000 },
        rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn both_linearizability_algorithms_agree_with_brute_force(calls in arbitrary_history(7)) {
        prop_assert_eq!(compare_algorithms(&calls).0, brute_force::has_linearization(&calls), "{:?}", calls);
    }

    #[test]
    fn history_stays_linearizable_when_responses_are_dropped(calls in arbitrary_history(7), kept_mask: u8) {
        if brute_force::has_linearization(&calls) {
            let required_positions: Vec<usize> = (0..calls.len()).filter(|call| kept_mask >> call & 1 == 1).collect();
            prop_assert!(brute_force::has_linearization(&make_optional_except(&calls, &required_positions)), "{:?} {:?}", required_positions, calls);
        }
    }

    #[test]
    fn shrunk_history_is_minimal_and_still_not_linearizable(calls in arbitrary_history(7)) {
        let conflicting_calls = minimal_contradiction(&calls, 1, STEP_BUDGET);
        prop_assert_eq!(conflicting_calls.is_empty(), brute_force::has_linearization(&calls), "{:?} {:?}", conflicting_calls, calls);
        let responses = calls.iter().filter_map(|call| Some(call.answered?.0));
        let non_linearizable_response_times = responses.filter(|&response| !brute_force::has_linearization(&history_until(&calls, response)));
        if let Some(first_response) = non_linearizable_response_times.min() {
            let history_prefix = history_until(&calls, first_response);
            let invoked_calls = (0..calls.len()).filter(|&call| calls[call].invoked < first_response);
            let required_positions = invoked_calls.enumerate().filter(|(_, call)| conflicting_calls.contains(call));
            let required_positions: Vec<usize> = required_positions.map(|(i, _)| i).collect();
            prop_assert_eq!(required_positions.len(), conflicting_calls.len());
            prop_assert!(!brute_force::has_linearization(&make_optional_except(&history_prefix, &required_positions)), "{:?} {:?}", conflicting_calls, calls);
            for call in &required_positions {
                let subset: Vec<usize> = required_positions.iter().copied().filter(|other| other != call).collect();
                prop_assert!(brute_force::has_linearization(&make_optional_except(&history_prefix, &subset)), "{} {:?} {:?}", call, conflicting_calls, calls);
            }
        }
    }

    #[test]
    fn rewriting_appends_as_compare_and_set_preserves_linearizability(calls in arbitrary_history(7)) {
        // The rewrite fails if the responses match several sequences of appends.
        let Ok(rewritten) = without_appends(&calls, STEP_BUDGET) else { return Ok(()) };
        let rewritten: Vec<Call> = rewritten.into_iter().flatten().collect();
        let appends = rewritten.iter().filter(|call| matches!(call.operation, Operation::Append { .. }));
        prop_assert_eq!(appends.count(), 0);
        let is_linearizable = brute_force::has_linearization(&calls);
        prop_assert_eq!(brute_force::has_linearization(&rewritten), is_linearizable, "{:?} {:?}", rewritten, calls);
    }

    #[test]
    fn fast_linearizability_check_matches_full_search_on_longer_histories(calls in arbitrary_history(13)) {
        let _ = compare_algorithms(&calls);
    }
}

/// Guards the property tests against passing vacuously. The generator must produce linearizable and
/// non-linearizable histories, each with and without a conclusive verdict from the search-free
/// algorithm.
#[test]
fn generator_produces_both_linearizable_and_non_linearizable_histories() {
    let mut rng_state = 1u64;
    let mut next_byte = || {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) as u8
    };
    let (mut verdict_counts, mut rewritten_count) = ([[0; 2]; 2], 0);
    for round in 0..4_000 {
        let params: Vec<CallParams> =
            (0..10).map(|_| (next_byte(), next_byte(), next_byte(), next_byte(), next_byte())).collect();
        let history = generate_register_history(round % 2 == 0, 30, &params);
        let (is_linearizable, is_conclusive) = compare_algorithms(&history);
        verdict_counts[usize::from(is_linearizable)][usize::from(is_conclusive)] += 1;
        let is_put_with_nonzero_result =
            |call: &Call| matches!((call.operation, call.answered), (Operation::Put { .. }, Some((_, 1..))));
        if !history.iter().any(is_put_with_nonzero_result) {
            let violation = imported::find_violation_in_calls(&history, STEP_BUDGET).unwrap();
            assert_eq!(violation.is_none(), is_linearizable, "{history:?}");
        }
        rewritten_count += usize::from(without_appends(&history, STEP_BUDGET).is_ok());
    }
    assert!(rewritten_count > 3_900, "{rewritten_count}");
    assert!(verdict_counts.iter().flatten().all(|&count| count >= 200), "{verdict_counts:?}");
}
