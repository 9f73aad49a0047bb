//! Compares the checks with a slow reference checker on small random histories, valid and invalid.
//!
//! The reference keeps the whole history and compares all pairs of observations. Both must agree on
//! the first safety violation and its event, and on the first event that violates each protocol
//! invariant. Valid histories must pass both.

mod cluster;
mod history;
mod members;
mod reference;

use cluster::{Bug, Cluster, Op};
use history::{Event, Verdict, replay};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use reference::{reference_verdict, unambiguous_prefix};
use whitewater_check::property::Property;

fn ops(max_len: usize) -> impl Strategy<Value = Vec<Op>> {
    prop::collection::vec(any::<Op>(), 0..max_len)
}

/// Runs the operations on a model cluster with at most one bug, and returns its history. With
/// snapshots, the history ends where they stop identifying a unique log.
fn generate_history(nodes: usize, takes_snapshots: bool, bug: Option<Bug>, ops: &[Op]) -> Vec<Event> {
    let mut cluster = Cluster::new(nodes, takes_snapshots, bug);
    ops.iter().for_each(|&op| cluster.apply(op));
    unambiguous_prefix(nodes, &cluster.history).to_vec()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn valid_histories_pass_checks_and_reference(nodes in 1..6usize, takes_snapshots: bool, ops in ops(120)) {
        let history = generate_history(nodes, takes_snapshots, None, &ops);
        prop_assert_eq!(reference_verdict(nodes, &history), Verdict::default());
        prop_assert_eq!(replay(nodes, &history), Verdict::default());
    }

    #[test]
    fn checks_and_reference_agree_on_invalid_histories(
        nodes in 1..6usize,
        takes_snapshots: bool,
        bug in prop::sample::select(&Bug::ALL[..]),
        ops in ops(120),
    ) {
        let history = generate_history(nodes, takes_snapshots, Some(bug), &ops);
        prop_assert_eq!(reference_verdict(nodes, &history), replay(nodes, &history));
    }
}

/// A deterministic generator of pseudo-random bytes.
fn random_bytes() -> impl FnMut() -> u8 {
    let mut rng_state = 1u64;
    move || {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) as u8
    }
}

/// Counts snapshot events: persisted with a tail, persisted without one, restored, recovered at a
/// start, installed over a shorter log, and installed over a conflicting log.
fn count_snapshot_events(history: &[Event], nodes: usize) -> [usize; 6] {
    let mut counts = [0; 6];
    let mut logs = vec![vec![]; nodes];
    for event in history {
        match event {
            Event::DiskSnapshot { tail, .. } => counts[usize::from(tail.is_empty())] += 1,
            Event::Restored { .. } => counts[2] += 1,
            Event::Start(_, state) => counts[3] += usize::from(state.snapshot_index > 0),
            Event::Step(n, state) if state.changed_from == Some(state.snapshot_index + 1) => {
                let is_replaced = !state.log.starts_with(&logs[*n]);
                counts[4] += usize::from(state.snapshot_index > logs[*n].len());
                counts[5] += usize::from(is_replaced && state.log.len() == state.snapshot_index);
            }
            Event::Step(..)
            | Event::Crash(_)
            | Event::Sent { .. }
            | Event::Received { .. }
            | Event::HardState { .. }
            | Event::Disk { .. }
            | Event::Applied { .. } => {}
        }
        if let Event::Start(n, state) | Event::Step(n, state) = event {
            logs[*n].clone_from(&state.log);
        }
    }
    counts
}

/// Guards against a vacuous comparison: with fixed random input, valid histories contain every kind
/// of snapshot event.
#[test]
fn generated_histories_cover_every_kind_of_snapshot_event() {
    let mut next_byte = random_bytes();
    let mut totals = [0; 6];
    for round in 0..400 {
        let nodes = 2 + round % 4;
        let ops: Vec<Op> = (0..200).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
        let counts = count_snapshot_events(&generate_history(nodes, true, None, &ops), nodes);
        totals.iter_mut().zip(counts).for_each(|(total, count)| *total += count);
    }
    assert!(totals.iter().all(|&count| count > 2), "{totals:?}");
}

/// Guards against a vacuous comparison: with fixed random input, every bug causes a violation, and
/// every property that the reference checks is violated. It omits those that need clients,
/// extensions, panics or a recovery phase.
#[test]
fn generated_histories_trigger_every_bug_and_checked_property() {
    let mut next_byte = random_bytes();
    let mut violated = vec![];
    for bug in Bug::ALL {
        let mut failures = 0;
        for round in 0..80 {
            let (nodes, takes_snapshots) = (2 + round % 4, round / 4 % 2 == 0);
            let ops: Vec<Op> =
                (0..200).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
            let history = generate_history(nodes, takes_snapshots, Some(bug), &ops);
            let verdict = reference_verdict(nodes, &history);
            assert_eq!(verdict, replay(nodes, &history), "{bug:?}, round {round}");
            failures += usize::from(verdict != Verdict::default());
            violated.extend(verdict.safety_violation.map(|(property, _)| property));
            violated.extend(verdict.invariant_violations.iter().map(|&(property, _)| property));
        }
        assert!(failures > 0, "{bug:?} never showed");
    }
    for property in Property::ALL {
        let tested_elsewhere = [
            Property::AcknowledgedMeansKept,
            Property::Linearizability,
            Property::ExactlyOnce,
            Property::LogOrder,
            Property::PreVoteChangesNothing,
            Property::FreshReads,
            Property::StepsDownInTime,
            Property::PreVoteByTheRule,
            Property::TransferByTheRule,
            Property::StaysWithLeader,
            Property::OneChangeAtATime,
            Property::ChangeAfterOwnCommit,
            Property::OnlyVotersLead,
            Property::MembersFromLog,
            Property::Panicked,
            Property::Progress,
        ];
        let is_covered = !tested_elsewhere.contains(&property);
        assert_eq!(violated.contains(&property), is_covered, "{property}");
    }
}
