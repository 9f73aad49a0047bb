//! Tests of CheckQuorum: a leader that declares a time limit must step down within that time after
//! losing contact with a quorum.

use crate::{MS, NODE_1, ScriptedNode, ScriptedSystem, script_plan};
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Direction};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;

/// The CheckQuorum time limit that n1 declares, in milliseconds. With a "case" option of 0, n1
/// declares no limit and never steps down.
const CHECK_QUORUM_LIMIT_MS: u64 = 110;

/// Step-down delays, in milliseconds, that far exceed the limit that n1 declares. With
/// `NEVER_STEPS_DOWN_AND_SYNCS`, n1 also syncs its disk every 20 ms.
const NEVER_STEPS_DOWN: u64 = 1_000;
const NEVER_STEPS_DOWN_AND_SYNCS: u64 = 1_001;

/// n1 is leader, and n2 sends n1 a message every 20 ms. n1 checks its clock every 20 ms, and steps
/// down after receiving nothing for as many milliseconds as the "case" option specifies.
#[inline(never)]
pub(super) fn steps_down_after_silence(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match (node.id.0, event) {
        (0, None) => {
            (node.role, node.last_contact) = (Role::Leader, effects.clock());
            node.check_quorum_limit = (node.script_case > 0).then_some(CHECK_QUORUM_LIMIT_MS * MS);
            effects.set_interval_timer(20 * MS);
        }
        (0, Some(Event::Message { .. })) => node.last_contact = effects.clock(),
        (0, Some(Event::Timer(_))) => {
            if node.check_quorum_limit.is_some()
                && effects.clock() - node.last_contact >= node.script_case * MS
            {
                node.role = Role::Follower;
            }
            if node.script_case == NEVER_STEPS_DOWN_AND_SYNCS {
                node.append_entry(effects);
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

/// Isolates the leader n1 at 55 ms, just after n2's message arrives at 50 ms, and then runs `actions`.
fn run_isolated_leader(step_down_after_ms: u64, actions: &[(u64, Action)]) -> Verdict {
    let isolate_leader = (55, Action::Isolate(NODE_1, Direction::Both), None);
    let actions = actions.iter().map(|(time_ms, action)| (*time_ms, action.clone(), None));
    let mut plan = script_plan(
        steps_down_after_silence,
        &[isolate_leader].into_iter().chain(actions).collect::<Vec<_>>(),
    );
    plan.system.options.insert("case".to_owned(), step_down_after_ms);
    plan.clients.clear();
    Simulation::<ScriptedSystem>::new()
        .run(plan, &Settings::default())
        .expect("a probe has what is asked for")
}

fn step_down_violation(verdict: &Verdict) -> Option<&Finding> {
    verdict.failure_of(Property::StepsDownInTime)
}

/// The time in milliseconds at which the checker found that n1 had exceeded its CheckQuorum limit.
fn violation_time_ms(step_down_after_ms: u64, actions: &[(u64, Action)]) -> Option<u64> {
    step_down_violation(&run_isolated_leader(step_down_after_ms, actions))
        .map(|violation| violation.at.time / MS)
}

#[test]
fn isolated_leader_that_exceeds_its_check_quorum_limit_is_a_violation() {
    let verdict = run_isolated_leader(NEVER_STEPS_DOWN, &[]);
    let violation = step_down_violation(&verdict).expect("it never steps down");
    let violation_details: Vec<_> =
        violation.facts.iter().map(|detail| (detail.at.time / MS, detail.text.as_str())).collect();
    assert_eq!(
        violation_details,
        [
            (50, "n1, leader of term 1, last heard from n2"),
            (
                180,
                "n1 is still leader of term 1 after 130ms without hearing from a quorum (heard from none of \
                 the voters it needs); its CheckQuorum limit is 110ms"
            )
        ]
    );
    let invariant_violation = verdict
        .invariant_violations
        .iter()
        .find(|invariant_violation| invariant_violation.finding.property == Property::StepsDownInTime);
    assert_eq!(
        invariant_violation.map(|invariant_violation| invariant_violation.count),
        Some(1),
        "once for each reign"
    );
}

#[test]
fn leader_that_steps_down_at_its_check_quorum_limit_passes() {
    let verdict = run_isolated_leader(CHECK_QUORUM_LIMIT_MS, &[]);
    assert_eq!(step_down_violation(&verdict), None);
    assert!(!verdict.not_observed.contains(&Property::StepsDownInTime));
}

#[test]
fn leader_without_a_check_quorum_limit_need_not_step_down() {
    let verdict = run_isolated_leader(0, &[]);
    assert_eq!(step_down_violation(&verdict), None);
    assert!(verdict.not_observed.contains(&Property::StepsDownInTime));
}

#[test]
fn time_paused_or_syncing_does_not_count_towards_the_check_quorum_limit() {
    assert_eq!(
        violation_time_ms(NEVER_STEPS_DOWN, &[(65, Action::Pause(NODE_1)), (195, Action::Resume(NODE_1))]),
        Some(315)
    );
    // n1 spends 5 of every 25 ms waiting for its disk.
    assert_eq!(violation_time_ms(NEVER_STEPS_DOWN_AND_SYNCS, &[]), Some(200));
}

#[test]
fn check_quorum_limit_is_not_enforced_after_the_leader_clock_rate_changes() {
    assert_eq!(violation_time_ms(NEVER_STEPS_DOWN, &[(65, Action::Drift(NODE_1, 2_000_000))]), None);
}
