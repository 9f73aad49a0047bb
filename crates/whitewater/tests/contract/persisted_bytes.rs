//! Tests of the opaque bytes that a node may persist in addition to its term, vote and log.

use crate::{MS, NODE_1, SENT_RECORD, ScriptedNode, ScriptedSystem, node_records, script_plan};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, CrashMode};
use whitewater_sim::contract_types::StateName;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::Verdict;

/// Values of the "case" option, which selects how n1 persists its bytes.
const SYNC_BYTES_ONLY: u64 = 0;
const SYNC_WITH_LOG_ENTRY: u64 = 1;
const SKIP_SYNC: u64 = 2;
const ATTACH_TO_SNAPSHOT: u64 = 3;
const ATTACH_TO_UNKNOWN_STATE: u64 = 4;

/// At each startup, n1 sends n2 the number of bytes recovered from disk, and then persists those bytes
/// plus one more.
#[inline(never)]
pub(super) fn persists_bytes(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 != 0 || event.is_some() {
        return;
    }
    let mut bytes = effects.kept().to_vec();
    if node.script_case == ATTACH_TO_UNKNOWN_STATE {
        effects.attach(StateName(9), b"12345");
    }
    if node.script_case == ATTACH_TO_SNAPSHOT {
        let captured_state = effects.capture();
        assert!(effects.attached(captured_state).is_empty());
        effects.attach(captured_state, b"12345");
        bytes = effects.attached(captured_state).to_vec();
    }
    effects.send(NodeId(1), &((bytes.len() as u64) << 32));
    bytes.push(7);
    effects.keep(&bytes);
    if node.script_case == SYNC_WITH_LOG_ENTRY {
        node.append_entry(effects);
    }
    if node.script_case != SKIP_SYNC {
        effects.sync();
    }
}

/// Runs n1 through two crashes and restarts.
fn run_with_two_restarts(script_case: u64) -> Verdict {
    let actions = [
        (20, Action::Crash(NODE_1)),
        (30, Action::Restart(NODE_1)),
        (50, Action::Crash(NODE_1)),
        (60, Action::Restart(NODE_1)),
    ];
    let mut plan = script_plan(persists_bytes, &actions.map(|(time_ms, action)| (time_ms, action, None)));
    plan.disk.crash_leaves = CrashMode::Nothing;
    plan.system.options.insert("case".to_owned(), script_case);
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    Simulation::<ScriptedSystem>::new().run(plan, &settings).expect("a probe has what is asked for")
}

/// The number of bytes that n1 recovers at each start.
fn recovered_byte_counts(script_case: u64) -> Vec<u32> {
    let verdict = run_with_two_restarts(script_case);
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    node_records(&verdict, 0).filter(|record| record.what == SENT_RECORD).map(|record| record.b).collect()
}

#[test]
fn persisted_bytes_survive_a_restart_only_if_synced() {
    assert_eq!(recovered_byte_counts(SYNC_BYTES_ONLY), [0, 1, 2]);
    assert_eq!(recovered_byte_counts(SYNC_WITH_LOG_ENTRY), [0, 1, 2]);
    assert_eq!(recovered_byte_counts(SKIP_SYNC), [0, 0, 0]);
}

#[test]
fn bytes_attached_to_a_snapshot_state_can_be_read_back() {
    assert_eq!(recovered_byte_counts(ATTACH_TO_SNAPSHOT), [5, 5, 5]);
}

#[test]
fn attaching_bytes_to_an_unknown_snapshot_state_is_a_violation() {
    let violation = run_with_two_restarts(ATTACH_TO_UNKNOWN_STATE).violation.unwrap();
    assert!(violation.facts[0].text.contains("unknown snapshot state 9"), "{violation:?}");
}

/// n1 persists some bytes every 20 ms. After its disk fails, n1 only writes empty records and syncs.
#[inline(never)]
pub(super) fn persists_on_failing_disk(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 != 0 {
        return;
    }
    match event {
        None => effects.send(NodeId(1), &((effects.kept().len() as u64) << 32)),
        Some(Event::Timer(_)) if node.script_case == 0 => effects.keep(b"lost"),
        Some(Event::Timer(_)) => {}
        _ => {
            node.script_case = 1;
            return effects.set_interval_timer(20 * MS);
        }
    }
    effects.write(None, None);
    effects.sync();
    effects.set_interval_timer(20 * MS);
}

#[test]
fn persisted_bytes_are_lost_with_a_failed_write() {
    let actions = [
        (10, Action::FailDisk(NODE_1), Some(25)),
        (90, Action::Crash(NODE_1), None),
        (95, Action::Restart(NODE_1), None),
    ];
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let plan = script_plan(persists_on_failing_disk, &actions);
    let verdict = Simulation::<ScriptedSystem>::new().run(plan, &settings).unwrap();
    let byte_counts =
        node_records(&verdict, 0).filter(|record| record.what == SENT_RECORD).map(|record| record.b);
    assert_eq!(byte_counts.collect::<Vec<_>>(), [0, 0]);
}
