//! Compares the production checker (`Checks`) with a slow reference checker on small random
//! histories, both valid and invalid.
//!
//! The reference checker keeps the whole history and compares all pairs of observations. The two
//! checkers must agree on the first safety violation and its event, and on the first event that
//! violates each protocol invariant. Valid histories must pass both checkers.

mod cluster;
mod history;
mod members;
mod reference;

use cluster::{InjectedBug, ModelCluster, RandomOperation};
use history::{Event, FirstViolations, replay_history};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use reference::{reference_verdict, truncate_at_ambiguous_snapshot};
use whitewater_check::property::Property;

fn operations_strategy(max_len: usize) -> impl Strategy<Value = Vec<RandomOperation>> {
    prop::collection::vec(any::<RandomOperation>(), 0..max_len)
}

/// Runs the operations on a model cluster with at most one injected bug, and returns the history.
/// The history is cut off once a snapshot's last index and term could match two different logs.
fn generate_history(
    node_count: usize,
    takes_snapshots: bool,
    bug: Option<InjectedBug>,
    ops: &[RandomOperation],
) -> Vec<Event> {
    let mut cluster = ModelCluster::new(node_count, takes_snapshots, bug);
    ops.iter().for_each(|&op| cluster.run_operation(op));
    truncate_at_ambiguous_snapshot(node_count, &cluster.history).to_vec()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn valid_histories_pass_production_and_reference_checkers(node_count in 1..6usize, takes_snapshots: bool, ops in operations_strategy(120)) {
        let history = generate_history(node_count, takes_snapshots, None, &ops);
        prop_assert_eq!(reference_verdict(node_count, &history), FirstViolations::default());
        prop_assert_eq!(replay_history(node_count, &history), FirstViolations::default());
    }

    #[test]
    fn production_and_reference_checkers_agree_on_histories_with_partial_writes(
        node_count in 2..6usize,
        takes_snapshots: bool,
        bug in prop::option::of(prop::sample::select(&InjectedBug::ALL[..])),
        ops in operations_strategy(120),
    ) {
        let mut cluster = ModelCluster::new(node_count, takes_snapshots, bug);
        cluster.has_partial_writes = true;
        ops.iter().for_each(|&op| cluster.run_operation(op));
        let history = truncate_at_ambiguous_snapshot(node_count, &cluster.history);
        let violations = reference_verdict(node_count, history);
        prop_assert!(bug.is_some() || violations == FirstViolations::default(), "{:?}", violations);
        prop_assert_eq!(violations, replay_history(node_count, history));
    }

    #[test]
    fn production_and_reference_checkers_agree_on_faulty_histories(
        node_count in 1..6usize,
        takes_snapshots: bool,
        bug in prop::sample::select(&InjectedBug::ALL[..]),
        ops in operations_strategy(120),
    ) {
        let history = generate_history(node_count, takes_snapshots, Some(bug), &ops);
        prop_assert_eq!(reference_verdict(node_count, &history), replay_history(node_count, &history));
    }
}

/// A deterministic generator of pseudo-random bytes.
fn random_byte_source() -> impl FnMut() -> u8 {
    let mut rng_state = 1u64;
    move || {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) as u8
    }
}

/// Counts six kinds of snapshot event, in this order: persisted with later entries, persisted
/// without later entries, restored, recovered at startup, installed over a shorter log, and
/// installed over a conflicting log.
fn count_snapshot_events(history: &[Event], node_count: usize) -> [usize; 6] {
    let mut counts = [0; 6];
    let mut previous_logs = vec![vec![]; node_count];
    for event in history {
        match event {
            Event::SnapshotPersisted { log_suffix, .. } => counts[usize::from(log_suffix.is_empty())] += 1,
            Event::SnapshotRestored { .. } => counts[2] += 1,
            Event::Start(_, state) => counts[3] += usize::from(state.snapshot_index > 0),
            Event::Step(n, state) if state.first_changed_index == Some(state.snapshot_index + 1) => {
                let is_log_replaced = !state.log.starts_with(&previous_logs[*n]);
                counts[4] += usize::from(state.snapshot_index > previous_logs[*n].len());
                counts[5] += usize::from(is_log_replaced && state.log.len() == state.snapshot_index);
            }
            Event::Step(..)
            | Event::Crash(_)
            | Event::Sent { .. }
            | Event::Received { .. }
            | Event::HardStatePersisted { .. }
            | Event::LogPersisted { .. }
            | Event::EntryApplied { .. } => {}
        }
        if let Event::Start(n, state) | Event::Step(n, state) = event {
            previous_logs[*n].clone_from(&state.log);
        }
    }
    counts
}

/// Shows that the property tests above exercise snapshots: with fixed random input, valid histories
/// contain every kind of snapshot event.
#[test]
fn generated_histories_cover_every_kind_of_snapshot_event() {
    let mut next_byte = random_byte_source();
    let mut total_counts = [0; 6];
    for round in 0..400 {
        let node_count = 2 + round % 4;
        let ops: Vec<RandomOperation> =
            (0..200).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
        let counts = count_snapshot_events(&generate_history(node_count, true, None, &ops), node_count);
        total_counts.iter_mut().zip(counts).for_each(|(total, count)| *total += count);
    }
    assert!(total_counts.iter().all(|&count| count > 2), "{total_counts:?}");
}

/// Shows that the property tests above are not vacuous: with fixed random input, every injected bug
/// causes a violation, and every property that the reference checker covers is violated. The
/// reference checker omits properties about clients, Raft extensions, panics and liveness.
#[test]
fn random_histories_expose_every_injected_bug_and_violate_every_property() {
    let mut next_byte = random_byte_source();
    let mut violated_properties = vec![];
    for bug in InjectedBug::ALL {
        let mut failing_rounds = 0;
        for round in 0..80 {
            let (node_count, takes_snapshots) = (2 + round % 4, round / 4 % 2 == 0);
            let ops: Vec<RandomOperation> =
                (0..200).map(|_| [next_byte(), next_byte(), next_byte(), next_byte()]).collect();
            let history = generate_history(node_count, takes_snapshots, Some(bug), &ops);
            let verdict = reference_verdict(node_count, &history);
            assert_eq!(verdict, replay_history(node_count, &history), "{bug:?}, round {round}");
            failing_rounds += usize::from(verdict != FirstViolations::default());
            violated_properties.extend(verdict.safety_violation.map(|(property, _)| property));
            violated_properties.extend(verdict.invariant_violations.iter().map(|&(property, _)| property));
        }
        assert!(failing_rounds > 0, "{bug:?} never showed");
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
        assert_eq!(violated_properties.contains(&property), is_covered, "{property}");
    }
}
