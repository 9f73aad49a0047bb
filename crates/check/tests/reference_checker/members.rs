//! The same for clusters that change their members: the checks must count quorums as a slow judge does, who asks node by
//! node whether it has entry after entry.

mod cluster;
mod judge;

use crate::draws;
use crate::history::{Event, Verdict, replay_with};
use cluster::{Cluster, Flaw, Op};
use judge::{JUDGED, judge};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::membership::Membership;
use whitewater_check::property::Property;

/// Machines, of which some begin as members.
const NODES: usize = 6;

fn play(founders: u32, flaw: Option<Flaw>, ops: &[Op]) -> (Membership, Vec<Event>) {
    let founders = Membership::of_first(founders);
    let mut cluster = Cluster::new(NODES, founders, flaw);
    ops.iter().for_each(|&op| cluster.apply(op));
    (founders, cluster.history)
}

/// What the checks say about the properties that the slow judge knows.
fn checked(founders: Membership, history: &[Event]) -> Vec<(Property, usize)> {
    let Verdict { early, .. } = replay_with(Some(founders), NODES, history);
    early.into_iter().filter(|(property, _)| JUDGED.contains(property)).collect()
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    prop::collection::vec(any::<Op>(), 0..150)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn legal_changes_pass_both(founders in 1..=4_u32, ops in ops()) {
        let (founders, history) = play(founders, None, &ops);
        prop_assert_eq!(judge(founders, NODES, &history), vec![]);
        prop_assert_eq!(replay_with(Some(founders), NODES, &history), Verdict::default());
    }

    #[test]
    fn illegal_changes_are_judged_alike(
        founders in 1..=4_u32,
        flaw in prop::sample::select(&Flaw::ALL[..]),
        ops in ops(),
    ) {
        let (founders, history) = play(founders, Some(flaw), &ops);
        prop_assert_eq!(judge(founders, NODES, &history), checked(founders, &history));
    }
}

/// A comparison of histories in which nobody is ever wrong would mean nothing.
#[test]
fn every_flaw_shows_and_every_property_is_violated() {
    let mut next = draws();
    let mut seen = vec![];
    for flaw in Flaw::ALL {
        let before = seen.len();
        for round in 0..40 {
            let ops: Vec<Op> = (0..200).map(|_| [next(), next(), next(), next()]).collect();
            let (founders, history) = play(1 + round % 4, Some(flaw), &ops);
            let verdict = judge(founders, NODES, &history);
            assert_eq!(verdict, checked(founders, &history), "{flaw:?}, round {round}");
            seen.extend(verdict.iter().map(|&(property, _)| property));
        }
        assert!(seen.len() > before, "{flaw:?} never showed");
    }
    assert!(JUDGED.iter().all(|property| seen.contains(property)), "{seen:?}");
}
