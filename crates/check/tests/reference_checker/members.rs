//! Compares the production checker (`Checks`) with a slow reference checker on histories with
//! membership changes. The reference checker counts quorums node by node and entry by entry.

mod cluster;
mod reference;

use crate::history::{Event, FirstViolations, replay_with_config};
use crate::random_byte_source;
use cluster::{InjectedBug, ModelCluster, RandomOperation};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use reference::{REFERENCE_PROPERTIES, reference_verdict};
use whitewater_check::membership::Membership;
use whitewater_check::property::Property;

/// The number of nodes. Only some are in the initial configuration.
const NODE_COUNT: usize = 6;

fn generate_history(
    initial_voter_count: u32,
    bug: Option<InjectedBug>,
    ops: &[RandomOperation],
) -> (Membership, Vec<Event>) {
    let initial_config = Membership::with_first_voters(initial_voter_count);
    let mut cluster = ModelCluster::new(NODE_COUNT, initial_config, bug);
    ops.iter().for_each(|&op| cluster.run_operation(op));
    (initial_config, cluster.history)
}

/// The production checker's violations of the properties that the reference checker also covers.
fn reported_violations(initial_config: Membership, history: &[Event]) -> Vec<(Property, usize)> {
    let FirstViolations { invariant_violations: violations, .. } =
        replay_with_config(Some(initial_config), NODE_COUNT, history);
    violations.into_iter().filter(|(property, _)| REFERENCE_PROPERTIES.contains(property)).collect()
}

fn operations_strategy() -> impl Strategy<Value = Vec<RandomOperation>> {
    prop::collection::vec(any::<RandomOperation>(), 0..150)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn valid_membership_changes_pass_production_and_reference_checkers(initial_voter_count in 1..=4_u32, ops in operations_strategy()) {
        let (initial_config, history) = generate_history(initial_voter_count, None, &ops);
        prop_assert_eq!(reference_verdict(initial_config, NODE_COUNT, &history), vec![]);
        prop_assert_eq!(replay_with_config(Some(initial_config), NODE_COUNT, &history), FirstViolations::default());
    }

    #[test]
    fn production_and_reference_checkers_agree_on_faulty_membership_changes(
        initial_voter_count in 1..=4_u32,
        bug in prop::sample::select(&InjectedBug::ALL[..]),
        ops in operations_strategy(),
    ) {
        let (initial_config, history) = generate_history(initial_voter_count, Some(bug), &ops);
        prop_assert_eq!(reference_verdict(initial_config, NODE_COUNT, &history), reported_violations(initial_config, &history));
    }
}

/// Shows that the property tests above are not vacuous: every injected bug causes a violation, and
/// every property that the reference checker covers is violated at least once.
#[test]
fn random_membership_changes_expose_every_injected_bug() {
    let mut next_byte = random_byte_source();
    let mut violated_properties = vec![];
    for bug in InjectedBug::ALL {
        let violations_before = violated_properties.len();
        for round in 0..40 {
            let ops: Vec<RandomOperation> =
                (0..200).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
            let (initial_config, history) = generate_history(1 + round % 4, Some(bug), &ops);
            let verdict = reference_verdict(initial_config, NODE_COUNT, &history);
            assert_eq!(verdict, reported_violations(initial_config, &history), "{bug:?}, round {round}");
            violated_properties.extend(verdict.iter().map(|&(property, _)| property));
        }
        assert!(violated_properties.len() > violations_before, "{bug:?} never showed");
    }
    assert!(
        REFERENCE_PROPERTIES.iter().all(|property| violated_properties.contains(property)),
        "{violated_properties:?}"
    );
}
