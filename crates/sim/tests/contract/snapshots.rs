//! Snapshots: capturing state, replacing log entries on disk, and restoring on the same or another node.

use crate::{MS, N1, Probe, ProbeSystem, Script, plan, records, run, run_on, sync_then_send, times};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::{Action, Plan, Target};
use whitewater_scenario::predicate::Predicate;
use whitewater_sim::contract_types::{HardState, Snapshot, StateName};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::scene::ClusterState;
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;

const N2: Target = Target::Nodes(0b10);
const TERM_2_ENTRY: Entry = Entry { term: 2, command: None };

/// Runs one case of a script, as `run` does.
fn run_case(script: Script, case: u64, seed: u64, actions: &[(u64, Action)], settings: &Settings) -> Verdict {
    let actions: Vec<_> = actions.iter().map(|(time, action)| (*time, action.clone(), None)).collect();
    let mut plan = plan(script, &actions);
    plan.seed = seed;
    plan.system.options.insert("case".to_owned(), case);
    Simulation::<ProbeSystem>::new().run(plan, settings).expect("a probe has what is asked for")
}

fn full_trace() -> Settings {
    Settings { keep: Keep::All, max_events: 100_000, ..Settings::default() }
}

/// Settings without checks, for snapshots whose state does not match their index.
fn without_checks() -> Settings {
    Settings { checks: false, ..full_trace() }
}

/// The last log index and the snapshot index that a node recovered at each start, before the recovery phase.
fn recovered_indexes(verdict: &Verdict, node: u8) -> Vec<(u32, u32)> {
    records(verdict, node)
        .filter(|record| record.what == RecordKind::Started)
        .map(|record| (record.a, record.b))
        .collect()
}

fn snapshot(last_index: Index, state: StateName) -> Snapshot {
    Snapshot { last_index, last_term: 1, state }
}

/// At its first start n1 writes and syncs five entries. Returns true on n1's timer event, 20 ms later.
fn writes_five_entries(
    probe: &mut Probe,
    event: Option<&Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) -> bool {
    if event.is_none() && probe.node == NodeId(0) && probe.last_index() == 0 {
        (0..5).for_each(|_| probe.append(effects));
        effects.set_interval_timer(20 * MS);
        effects.sync();
    }
    probe.node == NodeId(0) && matches!(event, Some(Event::Timer(_)))
}

/// n1 captures its state after two entries, and again after four, following a sync. It applies the
/// fifth and restores each capture. Cases 1 and 2 overstate the index of the first or second by one.
pub(super) fn captures_and_restores(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if !writes_five_entries(probe, event.as_ref(), effects) {
        return;
    }
    effects.apply_all(1, [None, None]);
    let after_two = effects.capture();
    effects.apply(3, None);
    effects.sync();
    effects.apply(4, None);
    let after_four = effects.capture();
    effects.apply(5, None);
    for (index, state) in [(2 + probe.case % 2, after_two), (4 + probe.case / 2, after_four), (2, after_two)]
    {
        effects.restore(snapshot(index, state));
        effects.apply(index + 1, None);
    }
    probe.last_applied = 3;
}

#[test]
fn capture_reflects_the_entries_applied_before_it() {
    for case in 0..3 {
        let verdict = run_case(captures_and_restores, case, 1, &[], &full_trace());
        let violated = verdict.violation.as_ref().map(|violated| violated.property);
        assert_eq!(violated, (case > 0).then_some(Property::StateMachineSafety), "case {case}");
    }
    let verdict = run(captures_and_restores, &[]);
    assert_eq!(verdict.markers.count(Marker::SnapshotTaken), 2);
    let restored = records(&verdict, 0)
        .filter(|record| record.what == RecordKind::Restored)
        .map(|record| (record.time / MS, record.a));
    assert_eq!(restored.collect::<Vec<_>>(), [(25, 2), (25, 4), (25, 2)]);
    assert_eq!(times(&verdict, 0, RecordKind::Applied), [20, 20, 20, 25, 25, 25, 25, 25]);
}

#[test]
fn crash_drops_pending_capture_and_restore_effects() {
    for (after, taken, restored) in [(2, 0, 0), (3, 1, 0), (5, 1, 0), (22, 1, 0)] {
        let crash = match after {
            22 => (22, Action::Crash(N1)),
            after => (10, Action::CrashAfterEffects(N1, after)),
        };
        let verdict = run(captures_and_restores, &[crash]);
        let counts =
            [Marker::SnapshotTaken, Marker::SnapshotInstalled].map(|marker| verdict.markers.count(marker));
        assert_eq!(counts, [taken, restored], "{after}");
    }
}

/// n1 writes a snapshot of three of its five entries, then a sixth entry, and syncs neither. After a
/// restart it restores the recovered snapshot and applies the remaining entries.
pub(super) fn writes_unsynced_snapshot(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    let has_recovered = event.is_none() && probe.last_index() > 0;
    if has_recovered && probe.snapshot.last_index > 0 {
        if probe.case == 1 {
            effects.sync();
        }
        effects.restore(probe.snapshot);
    }
    if has_recovered {
        effects.apply_all(probe.snapshot.last_index + 1, probe.log.iter().map(|entry| entry.command));
        probe.last_applied = probe.last_index();
    }
    if writes_five_entries(probe, event.as_ref(), effects) {
        effects.apply_all(1, [None; 3]);
        let taken = snapshot(3, effects.capture());
        effects.apply_all(4, [None; 2]);
        effects.write_snapshot(Some(HardState { term: 1, vote: None }), taken, None);
        probe.last_applied = 5;
        (probe.snapshot, probe.log) = (taken, probe.log.split_off(3));
        probe.append(effects);
    }
}

#[test]
fn unsynced_snapshot_is_lost_or_kept_atomically_in_a_crash() {
    let actions = [(30, Action::Crash(N1)), (40, Action::Restart(N1))];
    let mut outcomes = BTreeSet::new();
    for seed in 0..40 {
        let verdict = run_case(writes_unsynced_snapshot, seed % 2, seed, &actions, &full_trace());
        assert_eq!(verdict.violation, None);
        let recovered = recovered_indexes(&verdict, 0)[1];
        let applied = times(&verdict, 0, RecordKind::Applied).len() as u32;
        assert_eq!(applied, 5 + recovered.0 - recovered.1, "what the snapshot does not stand for");
        let markers =
            [Marker::SnapshotTaken, Marker::SnapshotInstalled].map(|marker| verdict.markers.count(marker));
        assert_eq!(markers, [1, 0], "a start installs nothing");
        outcomes.insert(recovered);
    }
    assert_eq!(outcomes.into_iter().collect::<Vec<_>>(), [(5, 0), (5, 3), (6, 3)], "a prefix of two records");
}

/// A test case: the snapshots to write, each a last index and an optional log suffix (first index,
/// count), then the last log index and snapshot index expected after a restart.
type WriteCase = (&'static [(Index, Option<(Index, usize)>)], (u32, u32));

const WRITE_CASES: [WriteCase; 11] = [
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

/// n1 writes the snapshots of a case in `WRITE_CASES`; after a sync if the case number is odd.
pub(super) fn writes_snapshots(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if !writes_five_entries(probe, event.as_ref(), effects) {
        return;
    }
    if probe.case % 2 == 1 {
        effects.sync();
    }
    let state = effects.capture();
    for &(last, suffix) in WRITE_CASES[probe.case as usize / 2].0 {
        let entries = [TERM_2_ENTRY; 4];
        let suffix = suffix.map(|(from, count)| (from, &entries[..count]));
        effects.write_snapshot(None, snapshot(last, state), suffix);
    }
    effects.sync();
}

#[test]
fn snapshot_replaces_covered_entries_and_keeps_the_log_suffix() {
    let actions = [(60, Action::Crash(N1)), (70, Action::Restart(N1))];
    let mut digests = BTreeSet::new();
    for (case, (_, expected)) in WRITE_CASES.iter().enumerate() {
        for sync_first in 0..2 {
            let verdict =
                run_case(writes_snapshots, case as u64 * 2 + sync_first, 1, &actions, &without_checks());
            assert_eq!(recovered_indexes(&verdict, 0), [(0, 0), *expected], "case {case}");
            let written = times(&verdict, 0, RecordKind::WroteSnapshot);
            assert!(written.iter().all(|&time| time == 20 + 5 * sync_first), "{written:?}");
            digests.insert(verdict.digest);
        }
    }
    assert_eq!(digests.len(), WRITE_CASES.len(), "each is another run, whenever the records leave");
}

/// n1 applies the first request and sends the ID of its captured state to the others. They replace
/// their empty logs with the snapshot and restore it after a sync, and again after a restart.
pub(super) fn sends_a_snapshot(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    match event {
        None if probe.snapshot.last_index > 0 => {
            probe.last_applied = probe.snapshot.last_index;
            effects.restore(probe.snapshot);
        }
        Some(Event::Request { command, .. }) if probe.node.0 == 0 && probe.last_applied == 0 => {
            let entry = Entry { term: 1, command: Some(command) };
            effects.write(None, Some((1, &[entry])));
            effects.sync();
            effects.apply(1, Some(command));
            let state = effects.capture();
            [1, 2].into_iter().for_each(|to| effects.send(NodeId(to), &state.0));
            (probe.log, probe.last_applied, probe.changed_from) = (vec![entry], 1, Some(1));
        }
        Some(Event::Message { message: &state, .. }) => {
            let received = snapshot(1, StateName(state));
            effects.write_snapshot(Some(HardState { term: 1, vote: None }), received, None);
            effects.sync();
            effects.restore(received);
            (probe.snapshot, probe.last_applied, probe.changed_from) = (received, 1, Some(2));
        }
        _ => {}
    }
}

#[test]
fn captured_state_restores_on_other_nodes_and_after_restart() {
    let actions = [(250, Action::Crash(N2)), (260, Action::Restart(N2))];
    let verdict = run(sends_a_snapshot, &actions);
    assert_eq!(verdict.violation, None, "equal commands, equal states");
    assert!(
        verdict.early.iter().all(|early| early.finding.property != Property::Audit),
        "{:?}",
        verdict.early
    );
    let applied = times(&verdict, 0, RecordKind::Applied)[0];
    assert!(times(&verdict, 1, RecordKind::Applied).is_empty());
    assert_eq!(times(&verdict, 1, RecordKind::Restored), [applied + 15, 260]);
    assert_eq!(times(&verdict, 2, RecordKind::Restored), [applied + 15]);
    assert_eq!(recovered_indexes(&verdict, 1), [(0, 0), (1, 1)]);
    let counts =
        [Marker::SnapshotTaken, Marker::SnapshotInstalled].map(|marker| verdict.markers.count(marker));
    assert_eq!(counts, [1, 2], "the restart is no install");
}

/// Runs a plan, and collects the result of `extract` for each cluster state.
fn observe_states<T: 'static>(
    plan: Plan,
    settings: &Settings,
    extract: fn(&dyn ClusterState) -> T,
) -> Vec<T> {
    let results = Rc::new(RefCell::new(Vec::new()));
    let shared = Rc::clone(&results);
    let observer = move |cluster: &dyn ClusterState| {
        shared.borrow_mut().push(extract(cluster));
        ControlFlow::Continue(())
    };
    Simulation::<ProbeSystem>::new()
        .watched(plan, settings, Box::new(observer))
        .expect("a probe has what is asked for");
    Rc::into_inner(results).expect("the run is over").into_inner()
}

#[test]
fn entries_covered_by_a_snapshot_stay_visible_to_observers() {
    let states = observe_states(plan(sends_a_snapshot, &[]), &full_trace(), |cluster| {
        let (n1, n2) = (NodeId(0), NodeId(1));
        let equal = cluster.holds(&Predicate::parse("logs equal", &[]).expect("it is a predicate"));
        let first_entries = [n1, n2].map(|node| (cluster.entry(node, 1), cluster.stored_entry(node, 1)));
        let second_entries = [n1, n2].map(|node| (cluster.entry(node, 2), cluster.stored_entry(node, 2)));
        assert_eq!(
            (second_entries, cluster.entry(n2, 0), cluster.stored_entry(n2, 0)),
            ([(None, None); 2], None, None)
        );
        (
            equal,
            first_entries,
            (cluster.covered(n2), cluster.stored(n2).covered, cluster.stored(n2).log.len()),
        )
    });
    let (equal, [on_n1, on_n2], covered) = *states.last().unwrap();
    assert!(equal && on_n1.0.is_some_and(|entry| entry.command.is_some()));
    assert_eq!((on_n1.0, on_n2, covered), (on_n1.1, on_n1, (1, 1, 0)));
    assert!(states.iter().any(|(equal, ..)| !equal), "when only n1 has an entry");
}

#[test]
fn snapshot_run_digest_is_independent_of_checks_and_tracing() {
    let actions = [(250, Action::Crash(N2)), (260, Action::Restart(N2))];
    let n1_restart = [(30, Action::Crash(N1)), (40, Action::Restart(N1))];
    for (script, actions) in [(sends_a_snapshot as Script, &actions), (writes_unsynced_snapshot, &n1_restart)]
    {
        let digest = |checks, keep| {
            let settings = Settings { checks, keep, max_events: 100_000, ..Settings::default() };
            run_case(script, 0, 3, actions, &settings).digest
        };
        let baseline = digest(true, Keep::All);
        for checks in [true, false] {
            for keep in [Keep::Nothing, Keep::All] {
                assert_eq!(digest(checks, keep), baseline, "{checks} {keep:?}");
            }
        }
    }
}

#[test]
fn snapshot_state_ids_reset_between_runs() {
    let mut simulation = Simulation::new();
    let [first, second] = [(); 2].map(|()| run_on(&mut simulation, sends_a_snapshot, &[]));
    assert!(first.markers.count(Marker::SnapshotTaken) > 0);
    assert_eq!((first.digest, first.trace), (second.digest, second.trace));
}

/// In cases 0 and 1, n1 restores a state that was never captured. In later cases it writes a snapshot
/// with a huge index. Odd cases sync first.
pub(super) fn uses_invalid_snapshot(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if !writes_five_entries(probe, event.as_ref(), effects) {
        return;
    }
    if probe.case % 2 == 1 {
        effects.sync();
    }
    match probe.case / 2 {
        0 => effects.restore(snapshot(3, StateName(77))),
        n => {
            let last_index = [1 << 60, Index::MAX - 1, Index::MAX][n as usize - 1];
            let state = effects.capture();
            effects.write_snapshot(None, snapshot(last_index, state), None);
            effects.sync();
            effects.write(None, None);
        }
    }
}

#[test]
fn restoring_an_unknown_state_fails_and_the_runner_stays_usable() {
    for case in 0..2 {
        let violation = run_case(uses_invalid_snapshot, case, 1, &[], &full_trace()).violation.unwrap();
        assert_eq!((violation.property, violation.at.node), (Property::Panicked, NodeId(0)));
        assert_eq!(violation.at.time, (20 + 5 * case) * MS);
        let text = &violation.facts[0].text;
        assert!(text.contains("unknown snapshot state 77"), "{text}");
    }
    let mut simulation = Simulation::new();
    assert!(run_on(&mut simulation, uses_invalid_snapshot, &[]).violation.is_some());
    let rerun = run_on(&mut simulation, sync_then_send, &[]);
    assert_eq!(rerun.digest, run(sync_then_send, &[]).digest);
}

#[test]
fn huge_snapshot_index_is_a_violation_not_a_simulator_crash() {
    let actions = [(60, Action::Crash(N1)), (70, Action::Restart(N1))];
    for case in 2..8 {
        let verdict = run_case(uses_invalid_snapshot, case, 1, &actions, &full_trace());
        let violated = verdict.violation.map(|violated| violated.property);
        assert_eq!(violated, Some(Property::StateMachineSafety), "{case}");
        let unchecked = run_case(uses_invalid_snapshot, case, 1, &actions, &without_checks());
        let panicked = unchecked.violations().any(|violated| violated.property == Property::Panicked);
        assert!(panicked || recovered_indexes(&unchecked, 0).len() == 2, "{case}: the runner goes on");
    }
}

#[test]
fn logs_equal_holds_for_a_lone_node_with_a_huge_snapshot_index() {
    let others = Target::Nodes(0b110);
    for case in [2, 4, 6] {
        let actions = [(50, Action::Crash(others)), (60, Action::Crash(N1)), (70, Action::Restart(N1))];
        let mut plan = plan(uses_invalid_snapshot, &actions.map(|(time, action)| (time, action, None)));
        plan.system.options.insert("case".to_owned(), case);
        let matches = observe_states(plan, &without_checks(), |cluster| {
            let equal = cluster.holds(&Predicate::parse("logs equal", &[]).expect("it is a predicate"));
            equal && cluster.covered(NodeId(0)) > 5 && !cluster.server(NodeId(1)).up
        });
        assert!(matches.contains(&true), "one log is equal to itself");
    }
}

/// n1 writes a snapshot, syncs and sends. It halts if its disk fails.
pub(super) fn stores_on_a_full_disk(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if matches!(event, Some(Event::DiskFailed)) {
        effects.halt();
    }
    if writes_five_entries(probe, event.as_ref(), effects) {
        effects.write_snapshot(None, snapshot(3, StateName(0)), None);
        effects.sync();
        effects.send(NodeId(1), &0);
    }
}

#[test]
fn snapshot_write_fails_on_a_full_or_failed_disk() {
    for action in [Action::FillDisk(N1), Action::FailDisk(N1)] {
        let verdict = run(stores_on_a_full_disk, &[(15, action)]);
        assert_eq!(
            (times(&verdict, 0, RecordKind::Failed), times(&verdict, 0, RecordKind::Halted)),
            (vec![20], vec![20])
        );
        assert!(times(&verdict, 0, RecordKind::WroteSnapshot).is_empty());
        assert!(times(&verdict, 0, crate::SENT).is_empty(), "what follows does not happen");
    }
}
