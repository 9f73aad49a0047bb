//! Bytes that a system keeps besides term, vote and log.

use crate::{MS, N1, Probe, Probing, SENT, plan, records};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Act, CrashLeaves};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;
use whitewater_sim::words::StateName;

/// How n1 keeps the number of its life.
const ALONE: u64 = 0;
const WITH_ENTRY: u64 = 1;
const UNSYNCED: u64 = 2;
const ATTACHED: u64 = 3;
const UNKNOWN: u64 = 4;

/// At each start n1 says what it kept, and keeps one more byte.
#[inline(never)]
pub(super) fn keeps(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if probe.node.0 != 0 || event.is_some() {
        return;
    }
    let mut bytes = effects.kept().to_vec();
    if probe.case == UNKNOWN {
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

/// Three lives of n1.
fn run(case: u64) -> Verdict {
    let acts = [(20, Act::Crash(N1)), (30, Act::Restart(N1)), (50, Act::Crash(N1)), (60, Act::Restart(N1))];
    let mut plan = plan(keeps, &acts.map(|(at, act)| (at, act, None)));
    plan.disk.crash_leaves = CrashLeaves::Nothing;
    plan.system.options.insert("case".to_owned(), case);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<Probing>::new().run(plan, &settings).expect("a probe has what is asked for")
}

/// How many bytes n1 finds at each start.
fn found(case: u64) -> Vec<u32> {
    let verdict = run(case);
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    records(&verdict, 0).filter(|record| record.what == SENT).map(|record| record.b).collect()
}

#[test]
fn kept_bytes_are_there_at_the_next_start_if_a_sync_came_after_them() {
    assert_eq!(found(ALONE), [0, 1, 2]);
    assert_eq!(found(WITH_ENTRY), [0, 1, 2]);
    assert_eq!(found(UNSYNCED), [0, 0, 0]);
}

#[test]
fn attached_bytes_belong_to_a_state() {
    assert_eq!(found(ATTACHED), [5, 5, 5]);
}

#[test]
fn nothing_can_be_attached_to_a_state_that_nobody_captured() {
    let violation = run(UNKNOWN).violation.unwrap();
    assert!(violation.facts[0].text.contains("unknown snapshot state 9"), "{violation:?}");
}

/// Every 20 ms n1 keeps a byte. It stops that when its disk fails, and only writes and syncs from then on.
#[inline(never)]
pub(super) fn keeps_on_a_broken_disk(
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
fn bytes_of_a_record_that_could_not_be_written_are_lost_with_it() {
    let acts = [(10, Act::FailDisk(N1), Some(25)), (90, Act::Crash(N1), None), (95, Act::Restart(N1), None)];
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    let plan = plan(keeps_on_a_broken_disk, &acts);
    let verdict = Simulation::<Probing>::new().run(plan, &settings).unwrap();
    let found = records(&verdict, 0).filter(|record| record.what == SENT).map(|record| record.b);
    assert_eq!(found.collect::<Vec<_>>(), [0, 0]);
}
