//! Compares the chains, the plain search and a trial of every order, on random calls on one key.

use super::contradiction::{contradiction, until, weakened};
use super::{Call, Found, chains, imported, observed_values, plain, without_appends};
use crate::operation::{Operation, Value};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

#[path = "../../tests/clients/brute.rs"]
mod brute;

const STEPS: u64 = 1 << 20;

/// Random numbers for one call: kind, value, time from invocation to effect, time from effect to answer, and whether it
/// is answered and takes effect.
type Drawn = (u8, u8, u8, u8, u8);

/// Calls that take effect one after the other and overlap. The history is legal, unless a flaw changes an answer.
/// `flaws` of 256 calls have a flaw; the other flaws only shorten the time of the call. With `distinct`, no two calls
/// write the same value.
fn register(distinct: bool, flaws: u8, drawn: &[Drawn]) -> Vec<Call> {
    let (mut stored, mut results) = (0, vec![0]);
    let mut history = Vec::new();
    for (n, &(kind, value, early, late, fate)) in drawn.iter().enumerate() {
        let at = 1_000 * (n as u64 + 1);
        let any = results[usize::from(value) % results.len()];
        let operation =
            operation(kind, if distinct { n as u64 + 1 } else { u64::from(value % 3) }, stored, any);
        let applied = operation.apply(stored);
        // Every other unanswered call never takes effect.
        let unanswered = fate % 6 == 0;
        stored = if unanswered && fate % 4 == 0 { stored } else { applied.stored };
        let flawed = late.wrapping_mul(31) ^ early < flaws;
        let (result, delay) = match (flawed, fate % 3) {
            (false, _) => (applied.result, u64::from(late) * 20),
            (true, 1) => (any, u64::from(late) * 20),
            (true, _) => (applied.result, 0),
        };
        let invoked = at.saturating_sub(u64::from(early) * if flawed { 3 } else { 20 }) + n as u64;
        let answered = (at + delay + 500 + n as u64).max(invoked + 1);
        history.push(Call { operation, invoked, answered: (!unanswered).then_some((answered, result)) });
        results.extend([applied.result, applied.stored]);
    }
    history
}

fn operation(kind: u8, value: Value, stored: Value, any: Value) -> Operation {
    match kind % 8 {
        0..3 => Operation::Get { key: 1 },
        3..5 => Operation::Put { key: 1, value },
        5 => Operation::Append { key: 1, value },
        6 => Operation::CompareAndSet { key: 1, expected: stored, value },
        _ => Operation::CompareAndSet { key: 1, expected: any, value },
    }
}

/// The result of the chains for a history, and whether it is certain.
fn by_chains(calls: &[Call]) -> (Found, bool) {
    let positions: Vec<_> = (0..calls.len()).collect();
    let told = observed_values::told(calls, &positions, &mut STEPS.clone())
        .expect("there are few unanswered appends");
    let found = chains::order(calls, &told.parts);
    let sure = told.sure || found == Found::Order;
    (found, sure)
}

fn by_search(calls: &[Call]) -> Found {
    plain::search(calls, &(0..calls.len()).collect::<Vec<_>>(), STEPS)
}

/// Returns whether the search finds an order, and whether the chains were certain. Fails if the chains are certain and
/// the search disagrees.
fn agreed(calls: &[Call]) -> (bool, bool) {
    let ((chains, sure), search) = (by_chains(calls), by_search(calls));
    assert_ne!(search, Found::OutOfSteps, "{calls:?}");
    if sure {
        assert_eq!(chains == Found::Order, search == Found::Order, "{chains:?} {search:?} {calls:?}");
    }
    if let Found::None(impasse) = &chains {
        let first = impasse.stuck.iter().filter_map(|&call| calls[call].answered).min();
        let (first, _) = first.expect("an answered call had to come next");
        assert!(impasse.stuck.iter().all(|&call| calls[call].invoked <= first), "{impasse:?} {calls:?}");
        assert!(impasse.before.iter().all(|call| !impasse.stuck.contains(call)), "{impasse:?}");
    }
    (search == Found::Order, sure)
}

fn calls(most: usize) -> impl Strategy<Value = Vec<Call>> {
    let drawn = prop::collection::vec(any::<Drawn>(), 0..most);
    let flaws = prop::sample::select(&[0u8, 30, 90][..]);
    (any::<bool>(), flaws, drawn).prop_map(|(distinct, flaws, drawn)| register(distinct, flaws, &drawn))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 20_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn chains_and_search_agree_with_trying_every_order(calls in calls(7)) {
        prop_assert_eq!(agreed(&calls).0, brute::has_legal_order(&calls), "{:?}", calls);
    }

    #[test]
    fn a_legal_history_stays_legal_if_less_is_known_of_some_calls(calls in calls(7), kept: u8) {
        if brute::has_legal_order(&calls) {
            let kept: Vec<usize> = (0..calls.len()).filter(|call| kept >> call & 1 == 1).collect();
            prop_assert!(brute::has_legal_order(&weakened(&calls, &kept)), "{:?} {:?}", kept, calls);
        }
    }

    #[test]
    fn a_contradiction_needs_each_of_its_calls_and_no_others(calls in calls(7)) {
        let few = contradiction(&calls, 1, STEPS);
        prop_assert_eq!(few.is_empty(), brute::has_legal_order(&calls), "{:?} {:?}", few, calls);
        let answers = calls.iter().filter_map(|call| Some(call.answered?.0));
        let illegal = answers.filter(|&answer| !brute::has_legal_order(&until(&calls, answer)));
        if let Some(first) = illegal.min() {
            let known = until(&calls, first);
            let asked = (0..calls.len()).filter(|&call| calls[call].invoked < first);
            let kept = asked.enumerate().filter(|(_, call)| few.contains(call));
            let kept: Vec<usize> = kept.map(|(place, _)| place).collect();
            prop_assert_eq!(kept.len(), few.len());
            prop_assert!(!brute::has_legal_order(&weakened(&known, &kept)), "{:?} {:?}", few, calls);
            for call in &kept {
                let fewer: Vec<usize> = kept.iter().copied().filter(|other| other != call).collect();
                prop_assert!(brute::has_legal_order(&weakened(&known, &fewer)), "{} {:?} {:?}", call, few, calls);
            }
        }
    }

    #[test]
    fn a_history_without_appends_is_legal_if_it_was_legal_with_them(calls in calls(7)) {
        // It gives up if the answers fit several sequences of appends.
        let Ok(rewritten) = without_appends(&calls, STEPS) else { return Ok(()) };
        let rewritten: Vec<Call> = rewritten.into_iter().flatten().collect();
        let appends = rewritten.iter().filter(|call| matches!(call.operation, Operation::Append { .. }));
        prop_assert_eq!(appends.count(), 0);
        let legal = brute::has_legal_order(&calls);
        prop_assert_eq!(brute::has_legal_order(&rewritten), legal, "{:?} {:?}", rewritten, calls);
    }

    #[test]
    fn chains_agree_with_the_search(calls in calls(13)) {
        let _ = agreed(&calls);
    }
}

/// The comparison above proves nothing if one case never occurs. With fixed random numbers, there are legal and illegal
/// histories of both kinds: those whose answers are enough for the chains, and those whose answers are not.
#[test]
fn every_kind_of_history_is_compared() {
    let mut draw = 1u64;
    let mut next = || {
        draw = draw.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (draw >> 33) as u8
    };
    let (mut seen, mut rewritten) = ([[0; 2]; 2], 0);
    for round in 0..4_000 {
        let drawn: Vec<Drawn> = (0..10).map(|_| (next(), next(), next(), next(), next())).collect();
        let history = register(round % 2 == 0, 30, &drawn);
        let (legal, sure) = agreed(&history);
        seen[usize::from(legal)][usize::from(sure)] += 1;
        let is_wrong_put =
            |call: &Call| matches!((call.operation, call.answered), (Operation::Put { .. }, Some((_, 1..))));
        if !history.iter().any(is_wrong_put) {
            let violation = imported::arithmetic_violation(&history, STEPS).unwrap();
            assert_eq!(violation.is_none(), legal, "{history:?}");
        }
        rewritten += usize::from(without_appends(&history, STEPS).is_ok());
    }
    assert!(rewritten > 3_900, "{rewritten}");
    assert!(seen.iter().flatten().all(|&times| times >= 200), "{seen:?}");
}
