//! Compares the search with brute force, on seeded random histories.

use super::frontier::{OverflowPolicy, SearchPassLimits, WorkBudget};
use super::shrink::{make_other_ops_optional, minimal_required_ops};
use super::sweep::{FrontierSearch, find_failing_op};
use super::{BudgetExhausted, RegisterAction, RegisterValue, TimedOp, find_violation};

const STEP_BUDGET: u64 = 1 << 22;

/// Values that are prefixes and concatenations of each other. Writing nil is a delete.
const SAMPLE_VALUES: [RegisterValue<'static>; 6] =
    [Some("a"), Some("b"), None, Some("ab"), Some(""), Some("aa")];

struct TestRng(u64);

impl TestRng {
    fn next_below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }

    fn next_value(&mut self, choice_count: u64) -> RegisterValue<'static> {
        SAMPLE_VALUES[self.next_below(choice_count) as usize]
    }
}

/// The reference model: the value after an action, if the action is possible.
fn apply_action(stored_value: RegisterValue<'_>, action: RegisterAction<'_>) -> Option<Option<String>> {
    match action {
        RegisterAction::Read(read_value) => {
            (read_value == stored_value).then(|| stored_value.map(String::from))
        }
        RegisterAction::Write(new_value) => Some(new_value.map(String::from)),
        RegisterAction::Swap(old_value, new_value) => {
            (old_value == stored_value).then(|| new_value.map(String::from))
        }
        RegisterAction::Append(suffix, result) => {
            let new_value = stored_value.unwrap_or("").to_owned() + suffix;
            result.is_none_or(|result| result == Some(&new_value)).then_some(Some(new_value))
        }
    }
}

/// Checks linearizability by brute force: tries every order of every subset of the operations that
/// includes all required ones.
fn is_linearizable(stored_value: RegisterValue<'_>, ops: &[TimedOp<'_>]) -> bool {
    let can_go_first = |position: usize| {
        let mut remaining_ops = ops.to_vec();
        let op = remaining_ops.remove(position);
        let skips_required_op =
            remaining_ops.iter().any(|other| other.is_required && other.deadline() < op.invoked_at);
        remaining_ops.retain(|other| other.deadline() > op.invoked_at);
        !skips_required_op
            && apply_action(stored_value, op.action)
                .is_some_and(|new_value| is_linearizable(new_value.as_deref(), &remaining_ops))
    };
    ops.iter().all(|op| !op.is_required) || (0..ops.len()).any(can_go_first)
}

struct Workload {
    op_count: u64,
    max_overlap: u64,
    value_count: u64,
    has_appends: bool,
    /// The percentages of operations that time out and that use a stale value, respectively.
    timeout_percent: u64,
    stale_percent: u64,
}

fn random_history(
    rng: &mut TestRng,
    initial_value: RegisterValue<'static>,
    workload: &Workload,
) -> Vec<TimedOp<'static>> {
    let &Workload { op_count, max_overlap, value_count, has_appends, timeout_percent, stale_percent } =
        workload;
    let mut past_values = vec![initial_value];
    let random_op = |op_number: u64| {
        let versions_behind =
            if rng.next_below(100) < stale_percent { rng.next_below(past_values.len() as u64) } else { 0 };
        let (stored_value, value) =
            (past_values[past_values.len() - 1 - versions_behind as usize], rng.next_value(value_count));
        let times_out = rng.next_below(100) < timeout_percent;
        let mut action = match rng.next_below(if has_appends { 9 } else { 6 }) {
            0..3 => RegisterAction::Read(stored_value),
            3..5 => RegisterAction::Write(value),
            5 => RegisterAction::Swap(stored_value, value),
            _ => RegisterAction::Append(value.unwrap_or("a"), None),
        };
        let new_value = apply_action(stored_value, action).unwrap().map(|new_value| &*new_value.leak());
        if let RegisterAction::Append(_, result) = &mut action {
            *result = (!times_out && rng.next_below(4) == 0).then_some(new_value);
        }
        if !times_out || rng.next_below(2) == 0 {
            past_values.push(new_value);
        }
        let invoked_at = 2 * (op_number + max_overlap - rng.next_below(max_overlap)) * op_count + op_number;
        let completed_at =
            (2 * (op_number + max_overlap + rng.next_below(max_overlap)) + 1) * op_count + op_number;
        TimedOp::new(action, invoked_at, (!times_out).then_some(completed_at))
    };
    (0..op_count).map(random_op).collect()
}

fn small_history(seed: u64) -> (RegisterValue<'static>, Vec<TimedOp<'static>>) {
    let mut rng = TestRng(seed);
    let initial_value = rng.next_value(6);
    let workload = Workload {
        op_count: 4 + rng.next_below(7),
        max_overlap: 1 + rng.next_below(4),
        value_count: 2 + rng.next_below(5),
        has_appends: rng.next_below(2) == 0,
        timeout_percent: 15 * rng.next_below(3),
        stale_percent: 70,
    };
    (initial_value, random_history(&mut rng, initial_value, &workload))
}

#[test]
fn linearizability_verdict_matches_brute_force_on_random_histories() {
    let (mut verdict_counts, mut wrong_verdict_counts) = ([0; 2], [0; 2]);
    for seed in 0..20_000 {
        let (initial_value, ops) = small_history(seed);
        let expected = is_linearizable(initial_value, &ops);
        verdict_counts[usize::from(expected)] += 1;
        assert_eq!(
            find_violation(initial_value, &ops, STEP_BUDGET).unwrap().is_none(),
            expected,
            "seed {seed}: {ops:?}"
        );
        for max_per_state in [1, 2, usize::MAX] {
            for overflow_policy in [OverflowPolicy::Merge, OverflowPolicy::Drop] {
                let mut limits = SearchPassLimits {
                    max_per_state,
                    overflow_policy,
                    has_overflowed: false,
                    budget: &mut WorkBudget::new(STEP_BUDGET),
                };
                let passed = FrontierSearch::new(initial_value, &ops).run(&mut limits).unwrap().is_none();
                let may_be_wrong =
                    limits.has_overflowed && passed == (overflow_policy == OverflowPolicy::Merge);
                assert!(
                    passed == expected || may_be_wrong,
                    "seed {seed}, {overflow_policy:?} at {max_per_state}: {ops:?}"
                );
                wrong_verdict_counts[usize::from(passed)] += usize::from(passed != expected);
            }
        }
    }
    assert!(verdict_counts.iter().all(|&count| count > 3_000), "{verdict_counts:?}");
    assert!(wrong_verdict_counts.iter().all(|&count| count > 10), "{wrong_verdict_counts:?}");
}

#[test]
fn shrunk_history_is_minimal_and_still_not_linearizable() {
    for seed in 0..5_000 {
        let (initial_value, ops) = small_history(seed);
        let Some(failing_op) =
            find_failing_op(initial_value, &ops, &mut WorkBudget::new(STEP_BUDGET)).unwrap()
        else {
            continue;
        };
        let kept_ops = minimal_required_ops(initial_value, &ops, failing_op, STEP_BUDGET);
        assert!(!is_linearizable(initial_value, &make_other_ops_optional(&ops, &kept_ops)), "seed {seed}");
        for omitted_position in 0..kept_ops.len() {
            let subset = [&kept_ops[..omitted_position], &kept_ops[omitted_position + 1..]].concat();
            assert!(is_linearizable(initial_value, &make_other_ops_optional(&ops, &subset)), "seed {seed}");
        }
    }
}

#[test]
fn small_search_budget_never_gives_wrong_linearizability_verdict() {
    let mut undecided_count = 0;
    for seed in 0..3_000 {
        let (initial_value, ops) = small_history(seed);
        match find_violation(initial_value, &ops, seed % 100) {
            Ok(None) => assert!(is_linearizable(initial_value, &ops), "seed {seed}"),
            Ok(Some(mut kept_ops)) => {
                kept_ops.retain(|&position| ops[position].is_required);
                assert!(
                    !is_linearizable(initial_value, &make_other_ops_optional(&ops, &kept_ops)),
                    "seed {seed}"
                );
            }
            Err(BudgetExhausted) => undecided_count += 1,
        }
    }
    assert!(undecided_count > 100, "{undecided_count}");
}

#[test]
fn stale_read_after_long_history_shrinks_to_three_operations() {
    for (seed, (max_overlap, timeout_percent, has_appends)) in
        (0..).zip([(5, 0, false), (5, 5, false), (12, 0, false), (4, 0, true)])
    {
        let workload = Workload {
            op_count: 2_000,
            max_overlap,
            value_count: 5,
            has_appends,
            timeout_percent,
            stale_percent: 0,
        };
        let mut ops = random_history(&mut TestRng(seed), None, &workload);
        assert_eq!(find_violation(None, &ops, STEP_BUDGET), Ok(None), "seed {seed}");
        let stale_read_actions = [
            RegisterAction::Write(Some("x")),
            RegisterAction::Write(Some("y")),
            RegisterAction::Read(Some("x")),
        ];
        ops.extend(
            (1 << 40..)
                .zip(stale_read_actions)
                .map(|(op_number, action)| TimedOp::new(action, 2 * op_number, Some(2 * op_number + 1))),
        );
        assert_eq!(find_violation(None, &ops, 500_000), Ok(Some(vec![2_000, 2_001, 2_002])), "seed {seed}");
    }
}
