//! Opaque bytes that a system persists in addition to its term, vote and log.

use crate::{MS, N1, Probe, ProbeSystem, SENT, plan, records};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, CrashMode};
use whitewater_sim::contract_types::StateName;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// The cases: how n1 persists its bytes.
const BYTES_ONLY: u64 = 0;
const WITH_ENTRY: u64 = 1;
const UNSYNCED: u64 = 2;
const ATTACHED: u64 = 3;
const UNKNOWN_STATE: u64 = 4;

/// At each start, n1 sends the number of bytes that it recovered, and persists one more.
#[inline(never)]
pub(super) fn persists_bytes(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 != 0 || event.is_some() {
        return;
    }
    let mut bytes = effects.kept().to_vec();
    if probe.case == UNKNOWN_STATE {
        effects.attach(StateName(9), b"12345");
    }
    if probe.case == ATTACHED {
        let state = effects.capture();
        assert!(effects.attached(state).is_empty());
        effects.attach(state, b"12345");
        bytes = effects.attached(state).to_vec();
    }
    effects.send(NodeId(1), &((bytes.len() as u64) << 32));
    bytes.push(7);
    effects.keep(&bytes);
    if probe.case == WITH_ENTRY {
        probe.append(effects);
    }
    if probe.case != UNSYNCED {
        effects.sync();
    }
}

/// Runs n1 through two crashes and restarts.
fn run(case: u64) -> Verdict {
    let actions = [
        (20, Action::Crash(N1)),
        (30, Action::Restart(N1)),
        (50, Action::Crash(N1)),
        (60, Action::Restart(N1)),
    ];
    let mut plan = plan(persists_bytes, &actions.map(|(at, action)| (at, action, None)));
    plan.disk.crash_leaves = CrashMode::Nothing;
    plan.system.options.insert("case".to_owned(), case);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<ProbeSystem>::new().run(plan, &settings).expect("a probe has what is asked for")
}

/// The number of bytes that n1 recovers at each start.
fn recovered_lengths(case: u64) -> Vec<u32> {
    let verdict = run(case);
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    records(&verdict, 0).filter(|record| record.what == SENT).map(|record| record.b).collect()
}

#[test]
fn persisted_bytes_survive_a_restart_only_if_synced() {
    assert_eq!(recovered_lengths(BYTES_ONLY), [0, 1, 2]);
    assert_eq!(recovered_lengths(WITH_ENTRY), [0, 1, 2]);
    assert_eq!(recovered_lengths(UNSYNCED), [0, 0, 0]);
}

#[test]
fn bytes_attached_to_a_captured_state_can_be_read_back() {
    assert_eq!(recovered_lengths(ATTACHED), [5, 5, 5]);
}

#[test]
fn attaching_to_an_unknown_state_is_a_violation() {
    let violation = run(UNKNOWN_STATE).violation.unwrap();
    assert!(violation.facts[0].text.contains("unknown snapshot state 9"), "{violation:?}");
}

/// n1 persists some bytes every 20 ms. After its disk fails, it only writes empty records and syncs.
#[inline(never)]
pub(super) fn persists_on_failing_disk(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 != 0 {
        return;
    }
    match event {
        None => effects.send(NodeId(1), &((effects.kept().len() as u64) << 32)),
        Some(Event::Timer(_)) if probe.case == 0 => effects.keep(b"lost"),
        Some(Event::Timer(_)) => {}
        _ => {
            probe.case = 1;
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
        (10, Action::FailDisk(N1), Some(25)),
        (90, Action::Crash(N1), None),
        (95, Action::Restart(N1), None),
    ];
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    let plan = plan(persists_on_failing_disk, &actions);
    let verdict = Simulation::<ProbeSystem>::new().run(plan, &settings).unwrap();
    let lengths = records(&verdict, 0).filter(|record| record.what == SENT).map(|record| record.b);
    assert_eq!(lengths.collect::<Vec<_>>(), [0, 0]);
}
