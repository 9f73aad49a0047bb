//! CheckQuorum: a leader that declares a limit must step down within it after losing its quorum.

use crate::{MS, N1, Probe, ProbeSystem, plan};
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Direction};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;

/// The CheckQuorum limit that n1 declares, in milliseconds. In case 0 it declares none and never steps down.
const LIMIT_MS: u64 = 110;

/// In these cases n1 never steps down. In the second one it also syncs every 20 ms.
const NEVER_STEPS_DOWN: u64 = 1_000;
const NEVER_STEPS_DOWN_SYNCING: u64 = 1_001;

/// n1 is leader, and n2 sends it a message every 20 ms. n1 checks its clock every 20 ms, and steps
/// down if it has received nothing for `case` milliseconds.
#[inline(never)]
pub(super) fn leads_until_timeout(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    match (probe.node.0, event) {
        (0, None) => {
            (probe.role, probe.last_contact) = (Role::Leader, effects.clock());
            probe.check_quorum_limit = (probe.case > 0).then_some(LIMIT_MS * MS);
            effects.set_interval_timer(20 * MS);
        }
        (0, Some(Event::Message { .. })) => probe.last_contact = effects.clock(),
        (0, Some(Event::Timer(_))) => {
            if probe.check_quorum_limit.is_some() && effects.clock() - probe.last_contact >= probe.case * MS {
                probe.role = Role::Follower;
            }
            if probe.case == NEVER_STEPS_DOWN_SYNCING {
                probe.append(effects);
                effects.sync();
            }
            effects.set_interval_timer(20 * MS);
        }
        (1, None | Some(Event::Timer(_))) => {
            effects.send(NodeId(0), &0);
            effects.set_interval_timer(20 * MS);
        }
        _ => {}
    }
}

/// Isolates n1 after it last hears from n2 at 50 ms, and then runs `actions`.
fn run(case: u64, actions: &[(u64, Action)]) -> Verdict {
    let isolate = (55, Action::Isolate(N1, Direction::Both), None);
    let actions = actions.iter().map(|(time, action)| (*time, action.clone(), None));
    let mut plan = plan(leads_until_timeout, &[isolate].into_iter().chain(actions).collect::<Vec<_>>());
    plan.system.options.insert("case".to_owned(), case);
    plan.clients.clear();
    Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).expect("a probe has what is asked for")
}

fn step_down_violation(verdict: &Verdict) -> Option<&Finding> {
    verdict.failure_of(Property::StepsDownInTime)
}

/// The time in milliseconds at which the violation of the limit was detected.
fn violation_time(case: u64, actions: &[(u64, Action)]) -> Option<u64> {
    step_down_violation(&run(case, actions)).map(|violation| violation.at.time / MS)
}

#[test]
fn leader_without_quorum_past_its_limit_is_a_violation() {
    let verdict = run(NEVER_STEPS_DOWN, &[]);
    let violation = step_down_violation(&verdict).expect("it never steps down");
    let facts: Vec<_> = violation.facts.iter().map(|fact| (fact.at.time / MS, fact.text.as_str())).collect();
    assert_eq!(
        facts,
        [
            (50, "n1, leader of term 1, last heard from n2"),
            (
                180,
                "n1 is still leader of term 1 after 130ms without hearing from a quorum (heard from none of \
                 the voters it needs); its CheckQuorum limit is 110ms"
            )
        ]
    );
    let invariant =
        verdict.early.iter().find(|invariant| invariant.finding.property == Property::StepsDownInTime);
    assert_eq!(invariant.map(|invariant| invariant.count), Some(1), "once for each reign");
}

#[test]
fn leader_that_steps_down_at_its_limit_passes() {
    let verdict = run(LIMIT_MS, &[]);
    assert_eq!(step_down_violation(&verdict), None);
    assert!(!verdict.not_observed.contains(&Property::StepsDownInTime));
}

#[test]
fn leader_without_a_declared_limit_is_not_checked() {
    let verdict = run(0, &[]);
    assert_eq!(step_down_violation(&verdict), None);
    assert!(verdict.not_observed.contains(&Property::StepsDownInTime));
}

#[test]
fn pauses_and_disk_waits_do_not_count_towards_the_limit() {
    assert_eq!(
        violation_time(NEVER_STEPS_DOWN, &[(65, Action::Pause(N1)), (195, Action::Resume(N1))]),
        Some(315)
    );
    // n1 spends 5 of every 25 ms waiting for its disk.
    assert_eq!(violation_time(NEVER_STEPS_DOWN_SYNCING, &[]), Some(200));
}

#[test]
fn leader_whose_clock_rate_changes_is_not_checked() {
    assert_eq!(violation_time(NEVER_STEPS_DOWN, &[(65, Action::Drift(N1, 2_000_000))]), None);
}
