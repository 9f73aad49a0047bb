//! Explains why entries and chaos rules did nothing, and warns of triggers that did not wait.

use crate::subject::Subject;
use whitewater_campaign::{ActionEffects, ActionPlace, IdleAction};
use whitewater_scenario::MESSAGE_TRIGGER;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::NoEffect;

/// Each entry of the timeline and each chaos rule, with its path as `--set` names it.
pub(crate) fn action_paths(scenario: &Scenario, plan: &Plan) -> impl Iterator<Item = (ActionPlace, String)> {
    let timeline = (0..plan.timeline.len()).map(ActionPlace::Timeline);
    timeline
        .chain((0..plan.chaos.len()).map(ActionPlace::Chaos))
        .map(|place| (place, action_path(scenario, place)))
}

fn action_path(scenario: &Scenario, place: ActionPlace) -> String {
    match place {
        ActionPlace::Timeline(index) => scenario.path_of_action(index),
        ActionPlace::Chaos(index) => format!("chaos[{index}]"),
    }
}

/// One warning for each reason why actions of the scenario had no effect in any run, unless they are items of the result.
pub(crate) fn no_effect_warnings(subject: &Subject, effects: &ActionEffects) -> Vec<String> {
    let scenario = &subject.scenario;
    // A capsule is the record of a run. The suite cannot be edited, and lists the features that it could not test.
    let is_generated = scenario.recorded_failure().is_some()
        || subject.file.starts_with("suite/") && scenario.name().starts_with("suite-");
    if is_generated
        || effects.no_effect.is_empty() && effects.stale_markers.is_empty()
        || effects.complete_runs == 0
    {
        return Vec::new();
    }
    let plan = scenario.plan(subject.seeds.first());
    let stale_markers =
        effects.stale_markers.iter().filter_map(|index| stale_marker_warning(subject, &plan, *index));
    // A file with random values stands for many scenarios, and an action may be meant for only some of them.
    if subject.requires_faults() || !plan.drawn.is_empty() && effects.complete_runs < scenario.min_runs() {
        return stale_markers.collect();
    }
    let mut places_by_explanation: Vec<(String, Vec<String>)> = Vec::new();
    for action in &effects.no_effect {
        let Some(explanation) = explain_no_effect(action, &plan) else { continue };
        let place = action_path(scenario, action.place);
        match places_by_explanation.iter_mut().find(|(other, _)| *other == explanation) {
            Some((_, places)) => places.push(place),
            None => places_by_explanation.push((explanation, vec![place])),
        }
    }
    let runs = if effects.runs > 1 { " in any run" } else { "" };
    let warnings = places_by_explanation.iter().map(|(explanation, places)| {
        format!("{} of {} had no effect{runs}: {explanation}", places.join(", "), subject.name)
    });
    warnings.chain(stale_markers).collect()
}

fn stale_marker_warning(subject: &Subject, plan: &Plan, index: usize) -> Option<String> {
    let condition = plan.timeline.get(index)?.trigger.condition()?;
    Some(format!(
        "{} of {} did not wait for `{condition}`: a marker stays true, and its event came before the previous entry. \
         To wait for a new one, write a state such as `leader elected`, or a message as in {MESSAGE_TRIGGER}",
        subject.scenario.path_of_action(index),
        subject.name
    ))
}

/// The cause and the remedy, or `None` if there is nothing to warn of.
pub(crate) fn explain_no_effect(action: &IdleAction, plan: &Plan) -> Option<String> {
    let text = match action.reason {
        NoEffect::Disabled => return None,
        NoEffect::NeverDue => return explain_never_due(action.place, plan),
        NoEffect::NoMessage if !action.sent.is_empty() => {
            let kinds = Vec::from_iter(action.sent.iter().map(String::as_str)).join(", ");
            return Some(format!(
                "no message matched. Its links carried {kinds}; change `kind`, `term` or the time"
            ));
        }
        NoEffect::NoPartition if !action.continuing.is_empty() => {
            let actions = Vec::from_iter(action.continuing.iter().map(|name| format!("`{name}` continues")));
            let actions = actions.join(" and ");
            return Some(format!("`heal` ends only partitions, so {actions}; end such a fault with `for`"));
        }
        NoEffect::NoChange => "it adds no latency or loss, or keeps the clock's rate; change its values",
        NoEffect::AlreadyInEffect => {
            "another fault did the same for its whole time; change its time or its nodes"
        }
        NoEffect::NotDown => {
            "`restart` starts only a node that is down; for a running one, write \
             \"do\": { \"stop\": { \"node\": \"n1\" } }, \"for\": \"500ms\""
        }
        NoEffect::CannotStart => {
            "the node cannot start from its damaged or outdated disk; use `replace_disk`"
        }
        NoEffect::NotPaused => "the node was not paused; `pause` it first, or `restart` it if it is down",
        NoEffect::NoPartition => "there was no partition to heal; remove the `heal`, or change its time",
        NoEffect::NothingHeld => {
            "no `hold` or `clog` was in effect; remove the `release`, or change its time"
        }
        NoEffect::OlderFilter => {
            "a `drop` or an older filter applied to the same messages; end that one with `for`"
        }
        NoEffect::OrderedLink => {
            "ordered connections never duplicate a message; set `network.in_order` to false"
        }
        NoEffect::TooFewMessages => "too few messages matched; lower `nth` or `from_nth`, or lengthen `for`",
        NoEffect::NoMessage => "no message was sent on its links meanwhile; change `from`, `to` or the time",
        NoEffect::TooLate => "`run_for` ended before it could act; start it earlier",
        NoEffect::NoLink => "a cluster of one node has no links; raise `nodes`",
        NoEffect::NoTimer => {
            "the node had no such timer; `timeout` needs a follower, and `heartbeat` a leader that is not blocked"
        }
        NoEffect::NoElection => {
            "the node started no election; perhaps it is not a voter, stayed blocked, heard from a leader first, or \
             had to wait out a lease, as it does after starting; change the time or the node"
        }
        NoEffect::UnsupportedChange => "the system declares that it cannot make this change; request another",
        NoEffect::NoVoters => "it would leave the cluster without voters; add one first",
        NoEffect::NoStep => {
            "the node took no step in which to crash; lengthen `for`, or remove `after_effects`"
        }
        NoEffect::NoTransferTarget => "the node was to hand over to itself; write \"to\": \"follower\"",
        NoEffect::SameMembers => "the configuration was like that already; check the option `members`",
        NoEffect::UnsafeSwap => "the node was not safely removed; use `replace_disk`",
        NoEffect::NoEarlierRequest => "the client had no request to repeat; send one before `again`",
        NoEffect::NoChaos => "`quiet` suspends only `chaos`, and there is none; remove it",
        NoEffect::NodeDown => "the node was down; change the time or the node",
        NoEffect::NoTarget => {
            "no node, link or message fitted when it was due; change its target or its trigger"
        }
        NoEffect::TooManyDisks => "random faults leave a majority of the disks intact; target fewer nodes",
        NoEffect::Suspended => "it was due only during `quiet`; shorten that",
    };
    Some(text.to_owned())
}

fn explain_never_due(place: ActionPlace, plan: &Plan) -> Option<String> {
    // Outside the suite, an entry of the timeline that never runs is a failure, which has its own explanation.
    let ActionPlace::Chaos(index) = place else {
        return plan
            .is_of_suite()
            .then(|| "it never ran; change its trigger, or lengthen `run_for`".to_owned());
    };
    Some(match plan.chaos.get(index)?.condition() {
        None => "it was never due; shorten `every`, or lengthen `run_for`".to_owned(),
        Some(condition) => format!("`{condition}` did not become true in time; change `when` or `after`"),
    })
}
