//! Compares three linearizability checkers on client histories: the log-order check, the search in
//! `judge`, and brute force.
//!
//! The random histories are linearizable by construction, unless a bug is planted. The search must
//! accept every history that the log-order check accepts.

mod brute_force;
mod cluster;

use brute_force::has_legal_order;
use cluster::{Bug, CallInput, Cluster, RandomAction};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::checks::Checks;
use whitewater_check::linearize::{Call, HistoryVerdict, check_history};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;

const SEARCH_BUDGET: u64 = 1 << 20;

/// Returns whether the checks reported a linearizability violation, whether they reported any
/// violation, and the result of the search.
fn verdicts(checks: &Checks) -> (bool, bool, HistoryVerdict) {
    let findings = checks.findings();
    (
        findings.of(Property::Linearizability).is_some(),
        !findings.is_empty(),
        checks.check_history(SEARCH_BUDGET),
    )
}

fn is_illegal(judgement: &HistoryVerdict) -> bool {
    matches!(judgement, HistoryVerdict::Illegal { .. })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 20_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn correct_histories_pass_log_order_check_and_search(
        sessions in 2..5u32,
        keys in 1..4u32,
        actions in prop::collection::vec(any::<RandomAction>(), 0..48),
    ) {
        let cluster = Cluster::run(sessions, keys, None, &actions);
        prop_assert!(cluster.checks.findings().is_empty(), "{:?}", cluster.checks.findings());
        prop_assert_eq!(cluster.checks.check_history(SEARCH_BUDGET), HistoryVerdict::Legal);
    }

    #[test]
    fn search_accepts_every_history_that_log_order_check_accepts(
        sessions in 2..5u32,
        keys in 1..4u32,
        bug in prop::sample::select(&Bug::ALL[..]),
        actions in prop::collection::vec(any::<RandomAction>(), 0..48),
    ) {
        let cluster = Cluster::run(sessions, keys, Some(bug), &actions);
        let (reported_illegal, has_violation, judgement) = verdicts(&cluster.checks);
        prop_assert!(has_violation || judgement == HistoryVerdict::Legal, "{:?}", cluster.checks.history());
        prop_assert!(judgement != HistoryVerdict::Undecided);
        // Only the first safety violation is kept, and the search cannot see unrequested commands.
        if !cluster.applied_unrequested && cluster.checks.findings().of(Property::ExactlyOnce).is_none() {
            prop_assert_eq!(reported_illegal, is_illegal(&judgement), "{:?}", cluster.checks.history());
        }
        prop_assert!(has_violation || cluster.trigger_count == 0, "{:?} did not show", bug);
    }

    #[test]
    fn linearizability_search_agrees_with_brute_force(inputs in prop::collection::vec(any::<CallInput>(), 0..7)) {
        let calls = cluster::build_calls(&inputs);
        let judgement = check_history(&calls, SEARCH_BUDGET);
        prop_assert_eq!(judgement == HistoryVerdict::Legal, has_legal_order(&calls), "{:?} {:?}", judgement, calls);
        if let HistoryVerdict::Illegal { key, before, stuck, .. } = judgement {
            prop_assert!(!stuck.is_empty() && before.len() <= 4);
            let is_on_key = |&call: &usize| calls[call].operation.key() == key;
            prop_assert!(before.iter().chain(&stuck).all(is_on_key));
            prop_assert!(stuck.iter().all(|&call| calls[call].answered.is_some()));
        }
    }
}

/// Guards against a vacuous comparison. With fixed random input, each bug triggers often, the
/// log-order check reports it every time, and the search often rejects the history too.
#[test]
fn every_bug_is_detected_by_log_order_check_and_search() {
    let mut rng_state = 1u64;
    let mut next_byte = || {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) as u8
    };
    for bug in Bug::ALL {
        let (mut triggered, mut rejected) = (0, 0);
        for round in 0..600 {
            let actions: Vec<RandomAction> =
                (0..48).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
            let cluster = Cluster::run(2 + round % 3, 1 + round % 2, Some(bug), &actions);
            let (_, has_violation, judgement) = verdicts(&cluster.checks);
            assert!(
                has_violation || cluster.trigger_count == 0,
                "{bug:?} showed in round {round} and was not found"
            );
            triggered += u32::from(cluster.trigger_count > 0);
            rejected += u32::from(is_illegal(&judgement));
        }
        assert!(triggered >= 100, "{bug:?} showed in {triggered} rounds only");
        assert!(rejected >= 30, "the judge rejected {bug:?} in {rejected} rounds only");
    }
}

/// A history of three concurrent clients on one register, with an occasional unanswered call.
fn long_history(call_count: u64) -> Vec<Call> {
    let (mut stored, mut history) = (0, Vec::new());
    for i in 0..call_count {
        let operation = match i % 4 {
            0 => Operation::Get { key: 1 },
            1 => Operation::Put { key: 1, value: i + 1 },
            2 => Operation::Append { key: 1, value: i + 1 },
            _ => Operation::CompareAndSet { key: 1, expected: stored, value: i + 1 },
        };
        let applied = operation.apply(stored);
        stored = applied.stored;
        // Each call starts two calls early and completes two calls late, so five overlap.
        let answered = (i % 500 != 7).then_some((10 * i + 35, applied.result));
        history.push(Call { operation, invoked: (10 * i).saturating_sub(20), answered });
    }
    history
}

#[test]
fn search_decides_20000_calls_on_one_key_within_budget() {
    let mut history = long_history(20_000);
    assert_eq!(check_history(&history, 400_000), HistoryVerdict::Legal);
    let last_read = history.len() - 4;
    assert!(history[last_read].operation.is_read());
    history[last_read].answered = history[last_read].answered.map(|(completed_at, _)| (completed_at, 1));
    let judgement = check_history(&history, 1 << 20);
    let HistoryVerdict::Illegal { key: 1, stuck, .. } = &judgement else { panic!("{judgement:?}") };
    assert!(stuck.contains(&last_read), "{judgement:?}");
}

#[test]
fn search_is_undecided_when_budget_runs_out() {
    let history = long_history(100);
    assert_eq!(check_history(&history, 50), HistoryVerdict::Undecided);
    assert_eq!(check_history(&history, 0), HistoryVerdict::Undecided);
    assert_eq!(check_history(&[], 0), HistoryVerdict::Legal);
}

#[test]
fn non_linearizable_key_is_reported_even_if_another_is_undecided() {
    let mut history = long_history(100);
    history.push(Call { operation: Operation::Get { key: 9 }, invoked: 9_000, answered: Some((9_001, 4)) });
    let stuck = vec![100];
    let expected = HistoryVerdict::Illegal { key: 9, stored: 0, before: vec![], stuck };
    assert_eq!(check_history(&history, 50), expected);
    assert_eq!(check_history(&history, 1_000), expected);
}

#[test]
#[should_panic(expected = "completed at 3 but was invoked at 5")]
fn call_that_completes_before_its_invocation_panics() {
    let call = Call { operation: Operation::Get { key: 1 }, invoked: 5, answered: Some((3, 0)) };
    let _ = check_history(&[call], SEARCH_BUDGET);
}
