//! Handling a PreVote request must not change a node's persistent state or reset its election timer.

use crate::{Probe, ProbeSystem, message_names, plan};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};

/// The message with the name `PreVote`.
const PRE_VOTE_REQUEST: u64 = message_names::FIRST_NAMED + 3;

/// n1 sends a PreVote request to n2, whose reaction depends on the case. n2's previous write may not
/// be durable yet.
#[inline(never)]
pub(super) fn answers_a_pre_vote(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    let vote = |vote| Some(HardState { term: 1, vote });
    match event {
        None if probe.node.0 == 0 => effects.send(NodeId(1), &PRE_VOTE_REQUEST),
        None => effects.write(vote(None), None),
        Some(Event::Message { .. }) if probe.node.0 == 1 => match probe.case {
            0 => effects.send(NodeId(0), &0),
            1 => effects.write(vote(None), None),
            2 => effects.write(vote(Some(NodeId(0))), None),
            _ => effects.set_election_timer(),
        },
        Some(_) => {}
    }
}

/// The details of the violations in this case. `None` if no PreVote request was checked.
fn violation_details(case: u64) -> Option<Vec<String>> {
    let mut plan = plan(answers_a_pre_vote, &[]);
    plan.system.options.insert("case".to_owned(), case);
    let verdict = Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).expect("it is a probe");
    let is_pre_vote = |violation: &Finding| violation.property == Property::PreVoteChangesNothing;
    let details = verdict
        .violations()
        .filter(|violation| is_pre_vote(violation))
        .flat_map(|violation| &violation.facts);
    let was_checked = !verdict.not_observed.contains(&Property::PreVoteChangesNothing);
    was_checked.then(|| details.map(|fact| fact.text.clone()).collect())
}

#[test]
fn replying_or_rewriting_the_same_state_on_pre_vote_passes() {
    assert_eq!((violation_details(0), violation_details(1)), (Some(vec![]), Some(vec![])));
}

#[test]
fn voting_or_resetting_the_timer_on_pre_vote_is_a_violation() {
    let request = "n2 received a PreVote request from n1".to_owned();
    let details = |action: &str| Some(vec![request.clone(), format!("n2 {action} while handling it")]);
    assert_eq!(violation_details(2), details("wrote term 1 and a vote for n1"));
    assert_eq!(violation_details(3), details("reset its election timer"));
}
