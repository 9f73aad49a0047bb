//! Compares the checks with a slow reference checker on histories with membership changes. The
//! reference counts quorums node by node and entry by entry.

mod cluster;
mod reference;

use crate::history::{Event, Verdict, replay_with};
use crate::random_bytes;
use cluster::{Bug, Cluster, Op};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use reference::{REFERENCE_PROPERTIES, reference_verdict};
use whitewater_check::membership::Membership;
use whitewater_check::property::Property;

/// The number of nodes. Only some are in the initial configuration.
const NODES: usize = 6;

fn generate_history(initial: u32, bug: Option<Bug>, ops: &[Op]) -> (Membership, Vec<Event>) {
    let initial = Membership::of_first(initial);
    let mut cluster = Cluster::new(NODES, initial, bug);
    ops.iter().for_each(|&op| cluster.apply(op));
    (initial, cluster.history)
}

/// The violations that the checks report, limited to the properties that the reference covers.
fn reported_violations(initial: Membership, history: &[Event]) -> Vec<(Property, usize)> {
    let Verdict { invariant_violations: early, .. } = replay_with(Some(initial), NODES, history);
    early.into_iter().filter(|(property, _)| REFERENCE_PROPERTIES.contains(property)).collect()
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    prop::collection::vec(any::<Op>(), 0..150)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn valid_membership_changes_pass_checks_and_reference(initial in 1..=4_u32, ops in ops()) {
        let (initial, history) = generate_history(initial, None, &ops);
        prop_assert_eq!(reference_verdict(initial, NODES, &history), vec![]);
        prop_assert_eq!(replay_with(Some(initial), NODES, &history), Verdict::default());
    }

    #[test]
    fn checks_and_reference_agree_on_invalid_membership_changes(
        initial in 1..=4_u32,
        bug in prop::sample::select(&Bug::ALL[..]),
        ops in ops(),
    ) {
        let (initial, history) = generate_history(initial, Some(bug), &ops);
        prop_assert_eq!(reference_verdict(initial, NODES, &history), reported_violations(initial, &history));
    }
}

/// Guards against a vacuous comparison, in which no history has a violation.
#[test]
fn generated_changes_trigger_every_bug_and_checked_property() {
    let mut next_byte = random_bytes();
    let mut violated = vec![];
    for bug in Bug::ALL {
        let count_before = violated.len();
        for round in 0..40 {
            let ops: Vec<Op> =
                (0..200).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
            let (initial, history) = generate_history(1 + round % 4, Some(bug), &ops);
            let verdict = reference_verdict(initial, NODES, &history);
            assert_eq!(verdict, reported_violations(initial, &history), "{bug:?}, round {round}");
            violated.extend(verdict.iter().map(|&(property, _)| property));
        }
        assert!(violated.len() > count_before, "{bug:?} never showed");
    }
    assert!(REFERENCE_PROPERTIES.iter().all(|property| violated.contains(property)), "{violated:?}");
}
