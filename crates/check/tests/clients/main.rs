//! Compares three linearizability checkers on client histories: `Checks`, called the online checker
//! because it checks each reply against the log order during the run; the search in
//! `check_history`; and brute force.
//!
//! The random histories are linearizable by construction, unless a bug is injected. The search must
//! accept every history that the online checker accepts.

mod brute_force;
mod cluster;

use brute_force::has_linearization;
use cluster::{InjectedBug, ModelCluster, RandomAction, RandomCallInput};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::checks::Checks;
use whitewater_check::linearize::{Call, HistoryVerdict, check_history};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;

const LINEARIZABILITY_SEARCH_BUDGET: u64 = 1 << 20;

/// Returns three verdicts: whether `checks` reported a linearizability violation, whether `checks`
/// reported any violation at all, and the result of the linearizability search.
fn collect_verdicts(checks: &Checks) -> (bool, bool, HistoryVerdict) {
    let findings = checks.findings();
    (
        findings.violation_of(Property::Linearizability).is_some(),
        !findings.is_empty(),
        checks.check_history(LINEARIZABILITY_SEARCH_BUDGET),
    )
}

fn is_non_linearizable(verdict: &HistoryVerdict) -> bool {
    matches!(verdict, HistoryVerdict::Illegal { .. })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: if std::env::var_os("LARGE_SAMPLES").is_some() { 20_000 } else { 2_000 },
        rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn bug_free_histories_are_accepted_as_linearizable(
        session_count in 2..5u32,
        key_count in 1..4u32,
        actions in prop::collection::vec(any::<RandomAction>(), 0..48),
    ) {
        let cluster = ModelCluster::run(session_count, key_count, None, &actions);
        prop_assert!(cluster.checks.findings().is_empty(), "{:?}", cluster.checks.findings());
        prop_assert_eq!(cluster.checks.check_history(LINEARIZABILITY_SEARCH_BUDGET), HistoryVerdict::Legal);
    }

    #[test]
    fn linearizability_search_accepts_histories_that_online_checker_accepts(
        session_count in 2..5u32,
        key_count in 1..4u32,
        bug in prop::sample::select(&InjectedBug::ALL[..]),
        actions in prop::collection::vec(any::<RandomAction>(), 0..48),
    ) {
        let cluster = ModelCluster::run(session_count, key_count, Some(bug), &actions);
        let (reported_non_linearizable, has_violation, verdict) = collect_verdicts(&cluster.checks);
        prop_assert!(has_violation || verdict == HistoryVerdict::Legal, "{:?}", cluster.checks.history());
        prop_assert!(verdict != HistoryVerdict::Undecided);
        // Skip the comparison if an exactly-once violation was recorded (only the first safety
        // violation is kept), or if a command is missing from the history that the search reads.
        if !cluster.has_applied_unrequested_command && cluster.checks.findings().violation_of(Property::ExactlyOnce).is_none() {
            prop_assert_eq!(reported_non_linearizable, is_non_linearizable(&verdict), "{:?}", cluster.checks.history());
        }
        prop_assert!(has_violation || cluster.bug_trigger_count == 0, "{:?} did not show", bug);
    }

    #[test]
    fn linearizability_search_agrees_with_brute_force(inputs in prop::collection::vec(any::<RandomCallInput>(), 0..7)) {
        let calls = cluster::build_calls(&inputs);
        let verdict = check_history(&calls, LINEARIZABILITY_SEARCH_BUDGET);
        prop_assert_eq!(verdict == HistoryVerdict::Legal, has_linearization(&calls), "{:?} {:?}", verdict, calls);
        if let HistoryVerdict::Illegal { key, before, stuck: unplaceable_calls, .. } = verdict {
            prop_assert!(!unplaceable_calls.is_empty() && before.len() <= 4);
            let is_call_on_key = |&call: &usize| calls[call].operation.key() == key;
            prop_assert!(before.iter().chain(&unplaceable_calls).all(is_call_on_key));
            prop_assert!(unplaceable_calls.iter().all(|&call| calls[call].answered.is_some()));
        }
    }
}

/// Shows that the property tests above are not vacuous. With fixed random input, each injected bug
/// triggers often, the online checker always reports it, and the linearizability search often does.
#[test]
fn every_injected_bug_is_detected_by_both_linearizability_checkers() {
    let mut rng_state = 1u64;
    let mut next_byte = || {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) as u8
    };
    for bug in InjectedBug::ALL {
        let (mut triggered_rounds, mut rejected_rounds) = (0, 0);
        for round in 0..600 {
            let actions: Vec<RandomAction> =
                (0..48).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
            let cluster = ModelCluster::run(2 + round % 3, 1 + round % 2, Some(bug), &actions);
            let (_, has_violation, verdict) = collect_verdicts(&cluster.checks);
            assert!(
                has_violation || cluster.bug_trigger_count == 0,
                "{bug:?} showed in round {round} and was not found"
            );
            triggered_rounds += u32::from(cluster.bug_trigger_count > 0);
            rejected_rounds += u32::from(is_non_linearizable(&verdict));
        }
        assert!(triggered_rounds >= 100, "{bug:?} showed in {triggered_rounds} rounds only");
        assert!(rejected_rounds >= 30, "the judge rejected {bug:?} in {rejected_rounds} rounds only");
    }
}

/// A linearizable history of overlapping calls on one register. One call in 500 has no response.
fn long_history(call_count: u64) -> Vec<Call> {
    let (mut stored_value, mut history) = (0, Vec::new());
    for i in 0..call_count {
        let operation = match i % 4 {
            0 => Operation::Get { key: 1 },
            1 => Operation::Put { key: 1, value: i + 1 },
            2 => Operation::Append { key: 1, value: i + 1 },
            _ => Operation::CompareAndSet { key: 1, expected: stored_value, value: i + 1 },
        };
        let outcome = operation.apply(stored_value);
        stored_value = outcome.stored;
        // Widen each call's time interval in both directions, so that it overlaps its neighbours.
        let answered = (i % 500 != 7).then_some((10 * i + 35, outcome.result));
        history.push(Call { operation, invoked: (10 * i).saturating_sub(20), answered });
    }
    history
}

#[test]
fn linearizability_search_handles_20000_calls_on_one_key_within_budget() {
    let mut history = long_history(20_000);
    assert_eq!(check_history(&history, 400_000), HistoryVerdict::Legal);
    let last_read_position = history.len() - 4;
    assert!(history[last_read_position].operation.is_read());
    history[last_read_position].answered =
        history[last_read_position].answered.map(|(completed_at, _)| (completed_at, 1));
    let verdict = check_history(&history, 1 << 20);
    let HistoryVerdict::Illegal { key: 1, stuck: unplaceable_calls, .. } = &verdict else {
        panic!("{verdict:?}")
    };
    assert!(unplaceable_calls.contains(&last_read_position), "{verdict:?}");
}

#[test]
fn linearizability_search_is_undecided_when_budget_runs_out() {
    let history = long_history(100);
    assert_eq!(check_history(&history, 50), HistoryVerdict::Undecided);
    assert_eq!(check_history(&history, 0), HistoryVerdict::Undecided);
    assert_eq!(check_history(&[], 0), HistoryVerdict::Legal);
}

#[test]
fn non_linearizable_key_is_reported_even_if_another_is_undecided() {
    let mut history = long_history(100);
    history.push(Call { operation: Operation::Get { key: 9 }, invoked: 9_000, answered: Some((9_001, 4)) });
    let unplaceable_calls = vec![100];
    let expected = HistoryVerdict::Illegal { key: 9, stored: 0, before: vec![], stuck: unplaceable_calls };
    assert_eq!(check_history(&history, 50), expected);
    assert_eq!(check_history(&history, 1_000), expected);
}

#[test]
#[should_panic(expected = "completed at 3 but was invoked at 5")]
fn call_that_completes_before_its_invocation_panics() {
    let call = Call { operation: Operation::Get { key: 1 }, invoked: 5, answered: Some((3, 0)) };
    let _ = check_history(&[call], LINEARIZABILITY_SEARCH_BUDGET);
}
