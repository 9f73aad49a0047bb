//! Compares the search with brute force, on seeded random histories.

use super::explain::{minimal_core, require_only};
use super::frontier::{Budget, Limits, Overflow};
use super::sweep::{Sweep, find_offender};
use super::{Action, Op, Text, Undecided, violation};

const STEPS: u64 = 1 << 22;

/// Values that are prefixes and concatenations of each other. Writing nil is a delete.
const VALUES: [Text<'static>; 6] = [Some("a"), Some("b"), None, Some("ab"), Some(""), Some("aa")];

struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }

    fn value(&mut self, choices: u64) -> Text<'static> {
        VALUES[self.below(choices) as usize]
    }
}

/// The reference model: the value after an action, if the action is possible.
fn apply(stored: Text<'_>, action: Action<'_>) -> Option<Option<String>> {
    match action {
        Action::Read(read) => (read == stored).then(|| stored.map(String::from)),
        Action::Write(new) => Some(new.map(String::from)),
        Action::Swap(old, new) => (old == stored).then(|| new.map(String::from)),
        Action::Append(suffix, result) => {
            let new = stored.unwrap_or("").to_owned() + suffix;
            result.is_none_or(|result| result == Some(&new)).then_some(Some(new))
        }
    }
}

/// Tries every order of every subset that contains the required operations.
fn is_linearizable(stored: Text<'_>, ops: &[Op<'_>]) -> bool {
    let can_go_first = |first: usize| {
        let mut rest = ops.to_vec();
        let op = rest.remove(first);
        let skips_required = rest.iter().any(|other| other.required && other.deadline() < op.invoked);
        rest.retain(|other| other.deadline() > op.invoked);
        !skips_required && apply(stored, op.action).is_some_and(|new| is_linearizable(new.as_deref(), &rest))
    };
    ops.iter().all(|op| !op.required) || (0..ops.len()).any(can_go_first)
}

struct Workload {
    length: u64,
    overlap: u64,
    values: u64,
    appends: bool,
    /// The percentages of operations that time out, and that act on an old value.
    timeouts: u64,
    stale: u64,
}

fn random_history(random: &mut Random, initial: Text<'static>, workload: &Workload) -> Vec<Op<'static>> {
    let &Workload { length, overlap, values, appends, timeouts, stale } = workload;
    let mut versions = vec![initial];
    let op = |n: u64| {
        let age = if random.below(100) < stale { random.below(versions.len() as u64) } else { 0 };
        let (stored, value) = (versions[versions.len() - 1 - age as usize], random.value(values));
        let times_out = random.below(100) < timeouts;
        let mut action = match random.below(if appends { 9 } else { 6 }) {
            0..3 => Action::Read(stored),
            3..5 => Action::Write(value),
            5 => Action::Swap(stored, value),
            _ => Action::Append(value.unwrap_or("a"), None),
        };
        let new = apply(stored, action).unwrap().map(|new| &*new.leak());
        if let Action::Append(_, result) = &mut action {
            *result = (!times_out && random.below(4) == 0).then_some(new);
        }
        if !times_out || random.below(2) == 0 {
            versions.push(new);
        }
        let invoked = 2 * (n + overlap - random.below(overlap)) * length + n;
        let completed = (2 * (n + overlap + random.below(overlap)) + 1) * length + n;
        Op::new(action, invoked, (!times_out).then_some(completed))
    };
    (0..length).map(op).collect()
}

fn small_history(seed: u64) -> (Text<'static>, Vec<Op<'static>>) {
    let mut random = Random(seed);
    let initial = random.value(6);
    let workload = Workload {
        length: 4 + random.below(7),
        overlap: 1 + random.below(4),
        values: 2 + random.below(5),
        appends: random.below(2) == 0,
        timeouts: 15 * random.below(3),
        stale: 70,
    };
    (initial, random_history(&mut random, initial, &workload))
}

#[test]
fn sweep_matches_brute_force_and_approximation_errors_are_one_sided() {
    let (mut verdicts, mut wrong_verdicts) = ([0; 2], [0; 2]);
    for seed in 0..20_000 {
        let (initial, ops) = small_history(seed);
        let expected = is_linearizable(initial, &ops);
        verdicts[usize::from(expected)] += 1;
        assert_eq!(violation(initial, &ops, STEPS).unwrap().is_none(), expected, "seed {seed}: {ops:?}");
        for width in [1, 2, usize::MAX] {
            for overflow in [Overflow::Merge, Overflow::Drop] {
                let mut limits =
                    Limits { width, overflow, overflowed: false, budget: &mut Budget::new(STEPS) };
                let passed = Sweep::new(initial, &ops).run(&mut limits).unwrap().is_none();
                let may_err = limits.overflowed && passed == (overflow == Overflow::Merge);
                assert!(passed == expected || may_err, "seed {seed}, {overflow:?} at {width}: {ops:?}");
                wrong_verdicts[usize::from(passed)] += usize::from(passed != expected);
            }
        }
    }
    assert!(verdicts.iter().all(|&count| count > 3_000), "{verdicts:?}");
    assert!(wrong_verdicts.iter().all(|&count| count > 10), "{wrong_verdicts:?}");
}

#[test]
fn shrunk_violation_is_sufficient_and_minimal() {
    for seed in 0..5_000 {
        let (initial, ops) = small_history(seed);
        let Some(offender) = find_offender(initial, &ops, &mut Budget::new(STEPS)).unwrap() else { continue };
        let kept = minimal_core(initial, &ops, offender, STEPS);
        assert!(!is_linearizable(initial, &require_only(&ops, &kept)), "seed {seed}");
        for row in 0..kept.len() {
            let subset = [&kept[..row], &kept[row + 1..]].concat();
            assert!(is_linearizable(initial, &require_only(&ops, &subset)), "seed {seed}");
        }
    }
}

#[test]
fn small_budget_never_gives_wrong_verdict() {
    let mut undecided = 0;
    for seed in 0..3_000 {
        let (initial, ops) = small_history(seed);
        match violation(initial, &ops, seed % 100) {
            Ok(None) => assert!(is_linearizable(initial, &ops), "seed {seed}"),
            Ok(Some(mut kept)) => {
                kept.retain(|&position| ops[position].required);
                assert!(!is_linearizable(initial, &require_only(&ops, &kept)), "seed {seed}");
            }
            Err(Undecided) => undecided += 1,
        }
    }
    assert!(undecided > 100, "{undecided}");
}

#[test]
fn stale_read_after_long_history_shrinks_to_three_operations() {
    for (seed, (overlap, timeouts, appends)) in
        (0..).zip([(5, 0, false), (5, 5, false), (12, 0, false), (4, 0, true)])
    {
        let workload = Workload { length: 2_000, overlap, values: 5, appends, timeouts, stale: 0 };
        let mut ops = random_history(&mut Random(seed), None, &workload);
        assert_eq!(violation(None, &ops, STEPS), Ok(None), "seed {seed}");
        let stale = [Action::Write(Some("x")), Action::Write(Some("y")), Action::Read(Some("x"))];
        ops.extend((1 << 40..).zip(stale).map(|(n, action)| Op::new(action, 2 * n, Some(2 * n + 1))));
        assert_eq!(violation(None, &ops, 500_000), Ok(Some(vec![2_000, 2_001, 2_002])), "seed {seed}");
    }
}
