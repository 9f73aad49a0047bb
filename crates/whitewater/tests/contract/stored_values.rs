//! Tests that a crash keeps or loses stored key-value pairs and retained log entries atomically with
//! the disk record that they were written in.

use crate::{NODE_1, SENT_RECORD, ScriptedNode, ScriptedSystem, node_records, script_plan};
use std::collections::BTreeSet;
use whitewater_check::types::{Entry, NodeId};
use whitewater_scenario::plan::{Action, CrashMode, LossDetection};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::{Bounds, Choice, Granularity};
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;

/// Values of the "case" option, which selects how n1 writes its two key-value pairs.
const SEPARATE_RECORDS: u64 = 0;
const SINGLE_RECORD: u64 = 1;
const SYNC_EACH_VALUE: u64 = 2;

/// On a timeout, n1 stores a vote as two key-value pairs, with the values 1 and 2. At each startup, n1
/// sends n2 the sum of the values that survived on disk.
fn stores_vote(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 != 0 || matches!(event, Some(Event::Request { .. })) {
        return;
    }
    if event.is_none() {
        let recovered_sum: u64 = effects.stored_values().map(|(_, value)| u64::from(value[0])).sum();
        assert_eq!(effects.retained_entries().len() as u64, recovered_sum / 2);
        assert!(node.script_case == SEPARATE_RECORDS || recovered_sum != 1, "torn vote");
        if recovered_sum > 0 {
            effects.send(NodeId(1), &(recovered_sum << 32));
        }
        return effects.set_election_timer();
    }
    effects.set_value("deleted", Some(&[8]));
    effects.set_value("vote_term", Some(&[1]));
    effects.set_value("deleted", None);
    match node.script_case {
        SEPARATE_RECORDS => effects.write(None, None),
        SYNC_EACH_VALUE => effects.sync(),
        _ => {}
    }
    effects.set_value("candidate", Some(&[2]));
    effects.retain([(1, Entry { term: 1, command: None })]);
    if node.script_case == SYNC_EACH_VALUE { effects.sync() } else { effects.write(None, None) }
}

#[test]
fn values_in_one_disk_record_survive_a_crash_atomically() {
    let cases: [(u64, CrashMode, Action, &[u32]); 6] = [
        (SEPARATE_RECORDS, CrashMode::Some, Action::Crash(NODE_1), &[0, 1, 3]),
        (SEPARATE_RECORDS, CrashMode::Any, Action::Crash(NODE_1), &[0, 1, 2, 3]),
        (SEPARATE_RECORDS, CrashMode::Nothing, Action::Crash(NODE_1), &[0]),
        (SINGLE_RECORD, CrashMode::Any, Action::Crash(NODE_1), &[0, 3]),
        (SYNC_EACH_VALUE, CrashMode::Nothing, Action::Crash(NODE_1), &[3]),
        (SYNC_EACH_VALUE, CrashMode::All, Action::Wipe(NODE_1, LossDetection::NotRequired), &[0]),
    ];
    let (mut simulation, settings) =
        (Simulation::<ScriptedSystem>::new(), Settings { keep: TraceRetention::All, ..Settings::default() });
    for (script_case, crash_mode, fault, expected_sums) in cases {
        let mut plan = script_plan(
            stores_vote,
            &[(1, Action::Timeout(NODE_1), None), (50, fault, None), (60, Action::Restart(NODE_1), None)],
        );
        plan.disk.crash_leaves = crash_mode;
        plan.system.options.insert("case".to_owned(), script_case);
        let recovered_sums = (0..40).map(|seed| {
            plan.seed = seed;
            let verdict = simulation.run(plan.clone(), &settings).unwrap();
            assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
            node_records(&verdict, 0).find(|record| record.what == SENT_RECORD).map_or(0, |record| record.b)
        });
        assert_eq!(
            Vec::from_iter(recovered_sums.collect::<BTreeSet<_>>()),
            expected_sums,
            "{script_case} {crash_mode:?}"
        );
    }
}

#[test]
fn exhaustive_search_finds_a_vote_torn_by_a_crash_between_two_writes() {
    let bounds = Bounds { timeouts: 1, heartbeats: 0, requests: 0, crashes: 1, copies: None };
    for (script_case, expect_torn_vote) in [(SYNC_EACH_VALUE, true), (SINGLE_RECORD, false)] {
        let (simulation, mut plan) = (Simulation::<ScriptedSystem>::new(), script_plan(stores_vote, &[]));
        plan.system.options.insert("case".to_owned(), script_case);
        let mut explorer = simulation.explorer(&plan, bounds, Granularity::Changes).unwrap().unwrap();
        let (mut visited_states, mut frontier, mut found_torn_vote) =
            (BTreeSet::new(), vec![Vec::<Choice>::new()], false);
        while let Some(path) = frontier.pop() {
            explorer.go(0, &path);
            if format!("{:?}", explorer.judge().unwrap()).contains("torn vote") {
                found_torn_vote = true;
                break;
            }
            let mut visit_successor = |choice, fingerprint| {
                frontier.extend(visited_states.insert(fingerprint).then(|| [&path[..], &[choice]].concat()));
            };
            explorer.look_ahead(&mut visit_successor).unwrap();
        }
        assert_eq!(found_torn_vote, expect_torn_vote, "case {script_case}");
    }
}
