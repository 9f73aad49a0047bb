//! Handling a PreVote request must not change a node's persistent state or reset its election timer.

use crate::{ScriptedNode, ScriptedSystem, message_names, script_plan};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};

/// The test message (a number) that the scripted nodes report to the checker as a PreVote request.
const PRE_VOTE_REQUEST: u64 = message_names::FIRST_NAMED_MESSAGE + 3;

/// n1 sends a PreVote request to n2. Depending on the "case" option, n2 replies (0), rewrites its
/// unchanged term and vote (1), votes for n1 (2), resets its election timer (3), or starts a timer that was
/// not running (4). The write that n2 makes at startup may not be durable yet.
#[inline(never)]
pub(super) fn answers_a_pre_vote(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    let hard_state_with_vote = |vote| Some(HardState { term: 1, vote });
    match event {
        None if node.id.0 == 0 => effects.send(NodeId(1), &PRE_VOTE_REQUEST),
        None => {
            effects.write(hard_state_with_vote(None), None);
            if node.script_case == 3 {
                effects.set_election_timer();
            }
        }
        Some(Event::Message { .. }) if node.id.0 == 1 => match node.script_case {
            0 => effects.send(NodeId(0), &0),
            1 => effects.write(hard_state_with_vote(None), None),
            2 => effects.write(hard_state_with_vote(Some(NodeId(0))), None),
            _ => effects.set_election_timer(),
        },
        Some(_) => {}
    }
}

/// Runs `answers_a_pre_vote` with the given "case" option, and returns the detail lines of the PreVote
/// violations. Returns `None` if the checker saw no PreVote request.
fn pre_vote_violation_details(script_case: u64) -> Option<Vec<String>> {
    let mut plan = script_plan(answers_a_pre_vote, &[]);
    plan.system.options.insert("case".to_owned(), script_case);
    let verdict = Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).expect("it is a probe");
    let is_pre_vote_violation = |violation: &Finding| violation.property == Property::PreVoteChangesNothing;
    let violation_lines = verdict
        .violations()
        .filter(|violation| is_pre_vote_violation(violation))
        .flat_map(|violation| &violation.facts);
    let was_checked = !verdict.not_observed.contains(&Property::PreVoteChangesNothing);
    was_checked.then(|| violation_lines.map(|detail| detail.text.clone()).collect())
}

#[test]
fn pre_vote_handler_that_leaves_term_and_vote_unchanged_passes() {
    assert_eq!((pre_vote_violation_details(0), pre_vote_violation_details(1)), (Some(vec![]), Some(vec![])));
}

#[test]
fn pre_vote_may_wake_a_node_whose_timer_is_stopped() {
    assert_eq!(pre_vote_violation_details(4), Some(vec![]));
}

#[test]
fn voting_or_resetting_the_timer_on_pre_vote_is_a_violation() {
    let request_detail = "n2 received a PreVote request from n1".to_owned();
    let expected_details =
        |side_effect: &str| Some(vec![request_detail.clone(), format!("n2 {side_effect} while handling it")]);
    assert_eq!(pre_vote_violation_details(2), expected_details("wrote term 1 and a vote for n1"));
    assert_eq!(pre_vote_violation_details(3), expected_details("reset its election timer"));
}
