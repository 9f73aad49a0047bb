//! Tests what a node finds on its disk after a crash with `disk.partial_writes`, in each crash mode.

use crate::{NODE_1, ScriptedNode, ScriptedSystem, node_records, script_plan};
use std::collections::BTreeSet;
use whitewater_check::types::Entry;
use whitewater_scenario::plan::{Action, CrashMode};
use whitewater_sim::contract_types::HardState;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

/// On a timeout, n1 writes two records of two entries and blocks on a sync. A third record waits
/// behind the sync.
fn writes_batches(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        None if node.id.0 == 0 => effects.set_election_timer(),
        Some(Event::Timer(_)) if node.log.is_empty() => {
            let batch = [Entry { term: 1, command: None }; 2];
            effects.write(Some(HardState { term: 1, vote: None }), Some((1, &batch)));
            effects.write(None, Some((3, &batch)));
            effects.sync();
            effects.write(None, Some((5, &batch)));
            (node.log, node.first_changed_index) = (batch.repeat(3), Some(1));
        }
        _ => {}
    }
}

/// Crashes n1 during its sync and restarts it, once for each of many seeds.
fn crash_during_sync(crash_mode: CrashMode, has_partial_writes: bool, checks: bool) -> Vec<Verdict> {
    let actions = [(1, Action::Timeout(NODE_1), None), (3, Action::Crash(NODE_1), Some(5))];
    let mut plan = script_plan(writes_batches, &actions);
    (plan.disk.crash_leaves, plan.settles, plan.run_for) = (crash_mode, false, 20 * crate::MS);
    plan.disk.partial_writes = has_partial_writes;
    let mut simulation = Simulation::<ScriptedSystem>::new();
    let settings = Settings { keep: TraceRetention::All, checks, ..Settings::default() };
    let run_seed = |seed| {
        plan.seed = seed;
        simulation.run(plan.clone(), &settings).expect("the plan is supported")
    };
    (0..80).map(run_seed).collect()
}

fn partial_write_count(verdict: &Verdict) -> usize {
    verdict.trace.iter().filter(|record| matches!(record.event(), TraceEvent::PartialWrite { .. })).count()
}

#[test]
fn first_lost_record_may_survive_in_part_in_every_mode_that_loses_records() {
    let cases: [(CrashMode, &[u32], &[u32]); 4] = [
        (CrashMode::Some, &[0, 2, 4], &[0, 1, 2, 3, 4]),
        (CrashMode::Nothing, &[0], &[0, 1]),
        (CrashMode::All, &[4], &[4]),
        (CrashMode::Any, &[0, 2, 4], &[0, 1, 2, 3, 4]),
    ];
    for (crash_mode, atomic_lengths, partial_lengths) in cases {
        for (has_partial_writes, expected_lengths) in [(false, atomic_lengths), (true, partial_lengths)] {
            let recovered_length = |verdict: &Verdict| {
                assert_eq!(verdict.violations().next(), None);
                let restart =
                    node_records(verdict, 0).filter(|record| record.what == RecordKind::Started).last();
                restart.map(|record| record.a)
            };
            let verdicts = crash_during_sync(crash_mode, has_partial_writes, true);
            let lengths: BTreeSet<u32> = verdicts.iter().filter_map(recovered_length).collect();
            assert_eq!(Vec::from_iter(lengths), expected_lengths, "{crash_mode:?} {has_partial_writes}");
        }
    }
}

#[test]
fn digest_changes_only_if_a_record_survives_in_part() {
    for crash_mode in [CrashMode::Some, CrashMode::Nothing, CrashMode::All, CrashMode::Any] {
        let [atomic_runs, partial_runs, unchecked_runs] = [(false, true), (true, true), (true, false)]
            .map(|(has_partial_writes, checks)| crash_during_sync(crash_mode, has_partial_writes, checks));
        for ((atomic, partial), unchecked) in atomic_runs.iter().zip(&partial_runs).zip(&unchecked_runs) {
            assert_eq!(atomic.digest == partial.digest, partial_write_count(partial) == 0, "{crash_mode:?}");
            assert_eq!(partial.digest, unchecked.digest, "{crash_mode:?}");
        }
    }
}

#[test]
fn record_is_never_both_partial_and_torn() {
    for verdict in crash_during_sync(CrashMode::Some, true, true) {
        assert!(verdict.trace.iter().filter(|record| record.what == RecordKind::Torn).count() <= 1);
    }
}
