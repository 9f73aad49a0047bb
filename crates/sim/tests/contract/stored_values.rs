//! Named values and retained entries survive or are lost in a crash together with their disk record.

use crate::{N1, Probe, ProbeSystem, SENT, plan, records};
use std::collections::BTreeSet;
use whitewater_check::types::{Entry, NodeId};
use whitewater_scenario::plan::{Action, CrashMode};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::{Bounds, Choice, Granularity};
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;

const SEPARATE: u64 = 0;
const ATOMIC: u64 = 1;
const SYNCED: u64 = 2;

/// On a timeout, n1 stores a vote as two values. At each start it sends the sum of those that it recovers.
fn stores_vote(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if probe.node.0 != 0 || matches!(event, Some(Event::Request { .. })) {
        return;
    }
    if event.is_none() {
        let sum: u64 = effects.stored_values().map(|(_, value)| u64::from(value[0])).sum();
        assert_eq!(effects.retained_entries().len() as u64, sum / 2);
        assert!(probe.case == SEPARATE || sum != 1, "torn vote");
        if sum > 0 {
            effects.send(NodeId(1), &(sum << 32));
        }
        return effects.set_election_timer();
    }
    effects.set_value("deleted", Some(&[8]));
    effects.set_value("vote_term", Some(&[1]));
    effects.set_value("deleted", None);
    match probe.case {
        SEPARATE => effects.write(None, None),
        SYNCED => effects.sync(),
        _ => {}
    }
    effects.set_value("candidate", Some(&[2]));
    effects.retain([(1, Entry { term: 1, command: None })]);
    if probe.case == SYNCED { effects.sync() } else { effects.write(None, None) }
}

#[test]
fn values_in_one_record_survive_a_crash_atomically() {
    let table: [(u64, CrashMode, Action, &[u32]); 6] = [
        (SEPARATE, CrashMode::Some, Action::Crash(N1), &[0, 1, 3]),
        (SEPARATE, CrashMode::Any, Action::Crash(N1), &[0, 1, 2, 3]),
        (SEPARATE, CrashMode::Nothing, Action::Crash(N1), &[0]),
        (ATOMIC, CrashMode::Any, Action::Crash(N1), &[0, 3]),
        (SYNCED, CrashMode::Nothing, Action::Crash(N1), &[3]),
        (SYNCED, CrashMode::All, Action::Wipe(N1), &[0]),
    ];
    let (mut simulation, settings) =
        (Simulation::<ProbeSystem>::new(), Settings { keep: Keep::All, ..Settings::default() });
    for (case, crash_mode, fault, expected) in table {
        let mut plan = plan(
            stores_vote,
            &[(1, Action::Timeout(N1), None), (50, fault, None), (60, Action::Restart(N1), None)],
        );
        plan.disk.crash_leaves = crash_mode;
        plan.system.options.insert("case".to_owned(), case);
        let recovered = (0..40).map(|seed| {
            plan.seed = seed;
            let verdict = simulation.run(plan.clone(), &settings).unwrap();
            assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
            records(&verdict, 0).find(|record| record.what == SENT).map_or(0, |record| record.b)
        });
        assert_eq!(Vec::from_iter(recovered.collect::<BTreeSet<_>>()), expected, "{case} {crash_mode:?}");
    }
}

#[test]
fn explore_finds_a_crash_between_two_values() {
    let bounds = Bounds { timeouts: 1, heartbeats: 0, requests: 0, crashes: 1, copies: None };
    for (case, is_torn) in [(SYNCED, true), (ATOMIC, false)] {
        let (simulation, mut plan) = (Simulation::<ProbeSystem>::new(), plan(stores_vote, &[]));
        plan.system.options.insert("case".to_owned(), case);
        let mut explorer = simulation.explorer(&plan, bounds, Granularity::Changes).unwrap().unwrap();
        let (mut visited, mut frontier, mut found_torn_vote) =
            (BTreeSet::new(), vec![Vec::<Choice>::new()], false);
        while let Some(path) = frontier.pop() {
            explorer.go(0, &path);
            if format!("{:?}", explorer.judge().unwrap()).contains("torn vote") {
                found_torn_vote = true;
                break;
            }
            let mut visit = |choice, fingerprint| {
                frontier.extend(visited.insert(fingerprint).then(|| [&path[..], &[choice]].concat()));
            };
            explorer.look_ahead(&mut visit).unwrap();
        }
        assert_eq!(found_torn_vote, is_torn, "case {case}");
    }
}
