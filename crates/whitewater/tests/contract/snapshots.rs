//! Tests of snapshots: capturing the state machine, replacing log entries on disk, and restoring a
//! snapshot on the same or another node.

use crate::{
    MS, NODE_1, NodeScript, ScriptedNode, ScriptedSystem, node_records, run_script, run_script_in_simulation,
    script_plan, sync_then_send, trace_times_ms,
};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::{Action, Plan, Target};
use whitewater_scenario::predicate::Condition;
use whitewater_sim::contract_types::{HardState, Snapshot, StateName};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

const NODE_2: Target = Target::Nodes(0b10);
const TERM_2_ENTRY: Entry = Entry { term: 2, command: None };

/// Runs a node script with the given "case" option, seed and settings.
fn run_script_case(
    script: NodeScript,
    script_case: u64,
    seed: u64,
    actions: &[(u64, Action)],
    settings: &Settings,
) -> Verdict {
    let actions: Vec<_> = actions.iter().map(|(time_ms, action)| (*time_ms, action.clone(), None)).collect();
    let mut plan = script_plan(script, &actions);
    plan.seed = seed;
    plan.system.options.insert("case".to_owned(), script_case);
    Simulation::<ScriptedSystem>::new().run(plan, settings).expect("a probe has what is asked for")
}

fn full_trace_settings() -> Settings {
    Settings { keep: TraceRetention::All, max_events: 100_000, ..Settings::default() }
}

/// Settings with the safety checks off, for tests whose snapshot state does not match the snapshot's
/// last index.
fn settings_without_checks() -> Settings {
    Settings { checks: false, ..full_trace_settings() }
}

/// The last log index and the snapshot index that a node read from disk at each startup, during the
/// first 400 ms of the run.
fn recovered_indexes(verdict: &Verdict, node: u8) -> Vec<(u32, u32)> {
    node_records(verdict, node)
        .filter(|record| record.what == RecordKind::Started)
        .map(|record| (record.a, record.b))
        .collect()
}

fn snapshot_at(last_index: Index, state: StateName) -> Snapshot {
    Snapshot { last_index, last_term: 1, state }
}

/// At its first start n1 writes and syncs five entries. Returns true on n1's timer event, 20 ms later.
fn write_log_then_wait(
    node: &mut ScriptedNode,
    event: Option<&Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) -> bool {
    if event.is_none() && node.id == NodeId(0) && node.last_index() == 0 {
        (0..5).for_each(|_| node.append_entry(effects));
        effects.set_interval_timer(20 * MS);
        effects.sync();
    }
    node.id == NodeId(0) && matches!(event, Some(Event::Timer(_)))
}

/// n1 captures its state machine after applying two entries, and again after a sync and two more
/// entries. n1 then applies the fifth entry and restores each captured state. A "case" option of 1 or 2
/// makes the last index of the first or second snapshot too high by one.
pub(super) fn captures_and_restores(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if !write_log_then_wait(node, event.as_ref(), effects) {
        return;
    }
    effects.apply_all(1, [None, None]);
    let state_at_index_2 = effects.capture();
    effects.apply(3, None);
    effects.sync();
    effects.apply(4, None);
    let state_at_index_4 = effects.capture();
    effects.apply(5, None);
    for (index, state) in [
        (2 + node.script_case % 2, state_at_index_2),
        (4 + node.script_case / 2, state_at_index_4),
        (2, state_at_index_2),
    ] {
        effects.restore(snapshot_at(index, state));
        effects.apply(index + 1, None);
    }
    node.last_applied = 3;
}

#[test]
fn snapshot_state_contains_exactly_the_entries_applied_before_capture() {
    for script_case in 0..3 {
        let verdict = run_script_case(captures_and_restores, script_case, 1, &[], &full_trace_settings());
        let violated_property = verdict.violation.as_ref().map(|violation| violation.property);
        assert_eq!(
            violated_property,
            (script_case > 0).then_some(Property::StateMachineSafety),
            "case {script_case}"
        );
    }
    let verdict = run_script(captures_and_restores, &[]);
    assert_eq!(verdict.markers.count(Marker::SnapshotTaken), 2);
    let restore_records = node_records(&verdict, 0)
        .filter(|record| record.what == RecordKind::Restored)
        .map(|record| (record.time / MS, record.a));
    assert_eq!(restore_records.collect::<Vec<_>>(), [(25, 2), (25, 4), (25, 2)]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Applied), [20, 20, 20, 25, 25, 25, 25, 25]);
}

#[test]
fn crash_drops_pending_snapshot_captures_and_restores() {
    for (crash_point, snapshots_taken, snapshots_restored) in [(2, 0, 0), (3, 1, 0), (5, 1, 0), (22, 1, 0)] {
        let crash_action = match crash_point {
            22 => (22, Action::Crash(NODE_1)),
            effect_count => (10, Action::CrashAfterEffects(NODE_1, effect_count)),
        };
        let verdict = run_script(captures_and_restores, &[crash_action]);
        let snapshot_counts = [Marker::SnapshotTaken, Marker::SnapshotInstalled]
            .map(|coverage_marker| verdict.markers.count(coverage_marker));
        assert_eq!(snapshot_counts, [snapshots_taken, snapshots_restored], "{crash_point}");
    }
}

/// n1 writes a snapshot of the first three of its five entries, appends a sixth entry, and syncs neither
/// write. After a restart, n1 restores the snapshot found on disk and applies the remaining entries.
pub(super) fn writes_unsynced_snapshot(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    let has_recovered = event.is_none() && node.last_index() > 0;
    if has_recovered && node.snapshot.last_index > 0 {
        if node.script_case == 1 {
            effects.sync();
        }
        effects.restore(node.snapshot);
    }
    if has_recovered {
        effects.apply_all(node.snapshot.last_index + 1, node.log.iter().map(|entry| entry.command));
        node.last_applied = node.last_index();
    }
    if write_log_then_wait(node, event.as_ref(), effects) {
        effects.apply_all(1, [None; 3]);
        let new_snapshot = snapshot_at(3, effects.capture());
        effects.apply_all(4, [None; 2]);
        effects.write_snapshot(Some(HardState { term: 1, vote: None }), new_snapshot, None);
        node.last_applied = 5;
        (node.snapshot, node.log) = (new_snapshot, node.log.split_off(3));
        node.append_entry(effects);
    }
}

#[test]
fn unsynced_snapshot_is_lost_or_kept_atomically_in_a_crash() {
    let actions = [(30, Action::Crash(NODE_1)), (40, Action::Restart(NODE_1))];
    let mut recovered_index_pairs = BTreeSet::new();
    for seed in 0..40 {
        let verdict =
            run_script_case(writes_unsynced_snapshot, seed % 2, seed, &actions, &full_trace_settings());
        assert_eq!(verdict.violation, None);
        let recovered_index_pair = recovered_indexes(&verdict, 0)[1];
        let applied_count = trace_times_ms(&verdict, 0, RecordKind::Applied).len() as u32;
        assert_eq!(
            applied_count,
            5 + recovered_index_pair.0 - recovered_index_pair.1,
            "what the snapshot does not stand for"
        );
        let snapshot_counts = [Marker::SnapshotTaken, Marker::SnapshotInstalled]
            .map(|coverage_marker| verdict.markers.count(coverage_marker));
        assert_eq!(snapshot_counts, [1, 0], "a start installs nothing");
        recovered_index_pairs.insert(recovered_index_pair);
    }
    assert_eq!(
        recovered_index_pairs.into_iter().collect::<Vec<_>>(),
        [(5, 0), (5, 3), (6, 3)],
        "a prefix of two records"
    );
}

/// A test case: the snapshots to write, and the expected result. Each snapshot is given by its last
/// index and an optional log suffix as (first index, entry count). The result is the (last log
/// index, snapshot index) that the node must recover after a restart.
type SnapshotWriteCase = (&'static [(Index, Option<(Index, usize)>)], (u32, u32));

const SNAPSHOT_WRITE_CASES: [SnapshotWriteCase; 11] = [
    (&[(3, None)], (5, 3)),
    (&[(5, None)], (5, 5)),
    (&[(3, Some((4, 0)))], (3, 3)),
    (&[(3, Some((5, 1)))], (5, 3)),
    (&[(3, Some((4, 4)))], (7, 3)),
    (&[(9, None)], (9, 9)),
    (&[(9, Some((10, 2)))], (11, 9)),
    (&[(4, None), (4, None)], (5, 4)),
    (&[(3, None), (4, None)], (5, 4)),
    (&[(4, None), (2, None)], (2, 2)),
    (&[(4, None), (2, Some((3, 1)))], (3, 2)),
];

/// n1 writes the snapshots listed in one row of `SNAPSHOT_WRITE_CASES`. Half of the "case" option is the row
/// number, and an odd option makes n1 sync first.
pub(super) fn writes_snapshots(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if !write_log_then_wait(node, event.as_ref(), effects) {
        return;
    }
    if node.script_case % 2 == 1 {
        effects.sync();
    }
    let state = effects.capture();
    for &(last_index, suffix) in SNAPSHOT_WRITE_CASES[node.script_case as usize / 2].0 {
        let entries = [TERM_2_ENTRY; 4];
        let suffix = suffix.map(|(first_index, count)| (first_index, &entries[..count]));
        effects.write_snapshot(None, snapshot_at(last_index, state), suffix);
    }
    effects.sync();
}

#[test]
fn snapshot_replaces_covered_entries_and_keeps_the_log_suffix() {
    let actions = [(60, Action::Crash(NODE_1)), (70, Action::Restart(NODE_1))];
    let mut digests = BTreeSet::new();
    for (script_case, (_, expected_indexes)) in SNAPSHOT_WRITE_CASES.iter().enumerate() {
        for sync_first in 0..2 {
            let verdict = run_script_case(
                writes_snapshots,
                script_case as u64 * 2 + sync_first,
                1,
                &actions,
                &settings_without_checks(),
            );
            assert_eq!(recovered_indexes(&verdict, 0), [(0, 0), *expected_indexes], "case {script_case}");
            let write_times = trace_times_ms(&verdict, 0, RecordKind::WroteSnapshot);
            assert!(write_times.iter().all(|&time_ms| time_ms == 20 + 5 * sync_first), "{write_times:?}");
            digests.insert(verdict.digest);
        }
    }
    assert_eq!(digests.len(), SNAPSHOT_WRITE_CASES.len(), "each is another run, whenever the records leave");
}

/// n1 applies the first client request, captures its state machine, and sends the ID of that state to
/// n2 and n3. Each receiver replaces its empty log with the snapshot and restores the snapshot after a
/// sync, and again after every restart.
pub(super) fn sends_a_snapshot(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        None if node.snapshot.last_index > 0 => {
            node.last_applied = node.snapshot.last_index;
            effects.restore(node.snapshot);
        }
        Some(Event::Request { command, .. }) if node.id.0 == 0 && node.last_applied == 0 => {
            let entry = Entry { term: 1, command: Some(command) };
            effects.write(None, Some((1, &[entry])));
            effects.sync();
            effects.apply(1, Some(command));
            let state = effects.capture();
            [1, 2].into_iter().for_each(|to| effects.send(NodeId(to), &state.0));
            (node.log, node.last_applied, node.first_changed_index) = (vec![entry], 1, Some(1));
        }
        Some(Event::Message { message: &state, .. }) => {
            let received_snapshot = snapshot_at(1, StateName(state));
            effects.write_snapshot(Some(HardState { term: 1, vote: None }), received_snapshot, None);
            effects.sync();
            effects.restore(received_snapshot);
            (node.snapshot, node.last_applied, node.first_changed_index) = (received_snapshot, 1, Some(2));
        }
        _ => {}
    }
}

#[test]
fn snapshot_can_be_restored_on_other_nodes_and_after_a_restart() {
    let actions = [(250, Action::Crash(NODE_2)), (260, Action::Restart(NODE_2))];
    let verdict = run_script(sends_a_snapshot, &actions);
    assert_eq!(verdict.violation, None, "equal commands, equal states");
    assert!(
        verdict
            .invariant_violations
            .iter()
            .all(|invariant_violation| invariant_violation.finding.property != Property::Audit),
        "{:?}",
        verdict.invariant_violations
    );
    let applied_at_ms = trace_times_ms(&verdict, 0, RecordKind::Applied)[0];
    assert!(trace_times_ms(&verdict, 1, RecordKind::Applied).is_empty());
    assert_eq!(trace_times_ms(&verdict, 1, RecordKind::Restored), [applied_at_ms + 15, 260]);
    assert_eq!(trace_times_ms(&verdict, 2, RecordKind::Restored), [applied_at_ms + 15]);
    assert_eq!(recovered_indexes(&verdict, 1), [(0, 0), (1, 1)]);
    let snapshot_counts = [Marker::SnapshotTaken, Marker::SnapshotInstalled]
        .map(|coverage_marker| verdict.markers.count(coverage_marker));
    assert_eq!(snapshot_counts, [1, 2], "the restart is no install");
}

/// Runs a plan, and collects the result of `extract` for each cluster state.
fn collect_from_each_state<T: 'static>(
    plan: Plan,
    settings: &Settings,
    extract: fn(&dyn ClusterState) -> T,
) -> Vec<T> {
    let results = Rc::new(RefCell::new(Vec::new()));
    let shared_results = Rc::clone(&results);
    let observer = move |cluster: &dyn ClusterState| {
        shared_results.borrow_mut().push(extract(cluster));
        ControlFlow::Continue(())
    };
    Simulation::<ScriptedSystem>::new()
        .watched(plan, settings, Box::new(observer))
        .expect("a probe has what is asked for");
    Rc::into_inner(results).expect("the run is over").into_inner()
}

#[test]
fn entries_covered_by_a_snapshot_stay_visible_to_observers() {
    let observations =
        collect_from_each_state(script_plan(sends_a_snapshot, &[]), &full_trace_settings(), |cluster| {
            let (n1, n2) = (NodeId(0), NodeId(1));
            let logs_equal = cluster.holds(&Condition::parse("logs equal", &[]).expect("it is a predicate"));
            let first_entries = [n1, n2].map(|node| (cluster.entry(node, 1), cluster.stored_entry(node, 1)));
            let second_entries = [n1, n2].map(|node| (cluster.entry(node, 2), cluster.stored_entry(node, 2)));
            assert_eq!(
                (second_entries, cluster.entry(n2, 0), cluster.stored_entry(n2, 0)),
                ([(None, None); 2], None, None)
            );
            (
                logs_equal,
                first_entries,
                (cluster.covered(n2), cluster.stored(n2).covered, cluster.stored(n2).log.len()),
            )
        });
    let (logs_equal, [n1_entries, n2_entries], n2_snapshot_layout) = *observations.last().unwrap();
    assert!(logs_equal && n1_entries.0.is_some_and(|entry| entry.command.is_some()));
    assert_eq!((n1_entries.0, n2_entries, n2_snapshot_layout), (n1_entries.1, n1_entries, (1, 1, 0)));
    assert!(observations.iter().any(|(logs_equal, ..)| !logs_equal), "when only n1 has an entry");
}

#[test]
fn checks_and_tracing_do_not_change_the_digest_of_a_run_with_snapshots() {
    let actions = [(250, Action::Crash(NODE_2)), (260, Action::Restart(NODE_2))];
    let n1_restart = [(30, Action::Crash(NODE_1)), (40, Action::Restart(NODE_1))];
    for (script, actions) in
        [(sends_a_snapshot as NodeScript, &actions), (writes_unsynced_snapshot, &n1_restart)]
    {
        let digest_with = |checks_enabled, trace_level| {
            let settings = Settings {
                checks: checks_enabled,
                keep: trace_level,
                max_events: 100_000,
                ..Settings::default()
            };
            run_script_case(script, 0, 3, actions, &settings).digest
        };
        let baseline_digest = digest_with(true, TraceRetention::All);
        for checks_enabled in [true, false] {
            for trace_level in [TraceRetention::Nothing, TraceRetention::All] {
                assert_eq!(
                    digest_with(checks_enabled, trace_level),
                    baseline_digest,
                    "{checks_enabled} {trace_level:?}"
                );
            }
        }
    }
}

#[test]
fn snapshot_state_ids_reset_between_runs() {
    let mut simulation = Simulation::new();
    let [first_run, second_run] =
        [(); 2].map(|()| run_script_in_simulation(&mut simulation, sends_a_snapshot, &[]));
    assert!(first_run.markers.count(Marker::SnapshotTaken) > 0);
    assert_eq!((first_run.digest, first_run.trace), (second_run.digest, second_run.trace));
}

/// With a "case" option of 0 or 1, n1 restores a snapshot state that was never captured. With a higher
/// option, n1 writes a snapshot with a huge last index. An odd option makes n1 sync first.
pub(super) fn uses_invalid_snapshot(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if !write_log_then_wait(node, event.as_ref(), effects) {
        return;
    }
    if node.script_case % 2 == 1 {
        effects.sync();
    }
    match node.script_case / 2 {
        0 => effects.restore(snapshot_at(3, StateName(77))),
        huge_index_case => {
            let last_index = [1 << 60, Index::MAX - 1, Index::MAX][huge_index_case as usize - 1];
            let state = effects.capture();
            effects.write_snapshot(None, snapshot_at(last_index, state), None);
            effects.sync();
            effects.write(None, None);
        }
    }
}

#[test]
fn restoring_an_unknown_snapshot_state_fails_only_the_current_run() {
    for script_case in 0..2 {
        let violation = run_script_case(uses_invalid_snapshot, script_case, 1, &[], &full_trace_settings())
            .violation
            .unwrap();
        assert_eq!((violation.property, violation.at.node), (Property::Panicked, NodeId(0)));
        assert_eq!(violation.at.time, (20 + 5 * script_case) * MS);
        let error_text = &violation.facts[0].text;
        assert!(error_text.contains("unknown snapshot state 77"), "{error_text}");
    }
    let mut simulation = Simulation::new();
    assert!(run_script_in_simulation(&mut simulation, uses_invalid_snapshot, &[]).violation.is_some());
    let rerun = run_script_in_simulation(&mut simulation, sync_then_send, &[]);
    assert_eq!(rerun.digest, run_script(sync_then_send, &[]).digest);
}

#[test]
fn huge_snapshot_index_is_a_violation_not_a_simulator_crash() {
    let actions = [(60, Action::Crash(NODE_1)), (70, Action::Restart(NODE_1))];
    for script_case in 2..8 {
        let verdict =
            run_script_case(uses_invalid_snapshot, script_case, 1, &actions, &full_trace_settings());
        let violated_property = verdict.violation.map(|violation| violation.property);
        assert_eq!(violated_property, Some(Property::StateMachineSafety), "{script_case}");
        let run_without_checks =
            run_script_case(uses_invalid_snapshot, script_case, 1, &actions, &settings_without_checks());
        let has_panicked =
            run_without_checks.violations().any(|violation| violation.property == Property::Panicked);
        assert!(
            has_panicked || recovered_indexes(&run_without_checks, 0).len() == 2,
            "{script_case}: the runner goes on"
        );
    }
}

#[test]
fn logs_count_as_equal_if_the_only_live_node_has_a_huge_snapshot_index() {
    let other_nodes = Target::Nodes(0b110);
    for script_case in [2, 4, 6] {
        let actions =
            [(50, Action::Crash(other_nodes)), (60, Action::Crash(NODE_1)), (70, Action::Restart(NODE_1))];
        let mut plan =
            script_plan(uses_invalid_snapshot, &actions.map(|(time_ms, action)| (time_ms, action, None)));
        plan.system.options.insert("case".to_owned(), script_case);
        let condition_per_step = collect_from_each_state(plan, &settings_without_checks(), |cluster| {
            let logs_equal = cluster.holds(&Condition::parse("logs equal", &[]).expect("it is a predicate"));
            logs_equal && cluster.covered(NodeId(0)) > 5 && !cluster.server(NodeId(1)).up
        });
        assert!(condition_per_step.contains(&true), "one log is equal to itself");
    }
}

/// n1 writes a snapshot, syncs, and sends a message to n2. A node halts if its disk fails.
pub(super) fn writes_snapshot_then_sends(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if matches!(event, Some(Event::DiskFailed)) {
        effects.halt();
    }
    if write_log_then_wait(node, event.as_ref(), effects) {
        effects.write_snapshot(None, snapshot_at(3, StateName(0)), None);
        effects.sync();
        effects.send(NodeId(1), &0);
    }
}

#[test]
fn snapshot_write_fails_on_a_full_or_failed_disk() {
    for action in [Action::FillDisk(NODE_1), Action::FailDisk(NODE_1)] {
        let verdict = run_script(writes_snapshot_then_sends, &[(15, action)]);
        assert_eq!(
            (
                trace_times_ms(&verdict, 0, RecordKind::Failed),
                trace_times_ms(&verdict, 0, RecordKind::Halted)
            ),
            (vec![20], vec![20])
        );
        assert!(trace_times_ms(&verdict, 0, RecordKind::WroteSnapshot).is_empty());
        assert!(trace_times_ms(&verdict, 0, crate::SENT_RECORD).is_empty(), "what follows does not happen");
    }
}
