//! What a plan stores in its timeline besides actions.

use whitewater_scenario::internal::{
    DecodedAction, DecodedEntry, PlanSettings, chaos_actions, has_partial_writes, timeline_actions,
    timeline_entries,
};
use whitewater_scenario::plan::{Action, Plan, Quantifier, Target};
use whitewater_scenario::scenario::Scenario;

fn plan_with_annotations() -> Plan {
    let text = r#"{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "5s",
        timeline: [{ at: "1s", do: "ring" },
                   { id: "write", at: "2s", do: { request: { node: "n3" } } },
                   { when: "n1.last > n2.last", do: "heal" }],
        chaos: [{ when: "n1.last > n3.last", pick: [{ do: "heal" }, { do: "ring", for: "1s" }] }],
        expect: [{ before_recovery: "logs equal" }] }"#;
    Scenario::parse("annotated.json", text).expect("the scenario is valid").plan(1)
}

#[test]
fn decoded_timeline_actions_keep_their_id_and_trigger_condition() {
    let plan = plan_with_annotations();
    let decoded_action_fields = |decoded_action: DecodedAction<'_>| {
        (
            decoded_action.index,
            decoded_action.action.clone(),
            decoded_action.id.map(str::to_owned),
            decoded_action.trigger().map(|condition| condition.to_string()),
        )
    };
    let expected_fields = [
        (0, Action::Ring, None, None),
        (1, Action::Request(Target::Nodes(0b100), 1), Some("write".to_owned()), None),
        (2, Action::Heal, None, Some("n1.last > n2.last".to_owned())),
    ];
    assert_eq!(Vec::from_iter(timeline_actions(&plan).map(decoded_action_fields)), expected_fields);
}

#[test]
fn expectation_stored_in_timeline_is_not_listed_as_an_action() {
    let mut plan = plan_with_annotations();
    plan.timeline.rotate_right(1);
    let decoded_entries = Vec::from_iter(timeline_entries(&plan));
    let [DecodedEntry::Expectation(Quantifier::BeforeRecovery, condition), ..] = decoded_entries[..] else {
        panic!("the first entry is not the expectation: {decoded_entries:?}");
    };
    assert_eq!(condition.to_string(), "logs equal");
    assert_eq!(Vec::from_iter(timeline_actions(&plan).map(|action| action.index)), [1, 2, 3]);
}

#[test]
fn partial_writes_setting_is_not_an_action_and_survives_a_round_trip() {
    let original_plan = plan_with_annotations();
    let mut plan = original_plan.clone();
    PlanSettings::update(&mut plan, |settings| settings.has_partial_writes = true);
    assert!(has_partial_writes(&plan) && !has_partial_writes(&original_plan));
    assert!(plan.actions().eq(original_plan.actions()));
    assert!(timeline_actions(&plan).eq(timeline_actions(&original_plan)));
    assert!(has_partial_writes(&plan.clone().without_expectations()));
    let text = Scenario::format_plan(&plan, None, "A.");
    assert!(text.contains(r#""disk": { "partial_writes": true }"#), "{text}");
    assert_eq!(Scenario::parse("a.json", &text).expect("the scenario is valid").plan(1), plan);
    PlanSettings::update(&mut plan, |settings| settings.has_partial_writes = false);
    assert_eq!(plan, original_plan);
}

#[test]
fn removing_the_actions_keeps_expectations_and_settings() {
    let mut plan = plan_with_annotations();
    PlanSettings::update(&mut plan, |settings| settings.has_partial_writes = true);
    plan.retain_actions(|_| false);
    assert!(plan.actions().next().is_none() && plan.has_expectations() && has_partial_writes(&plan));
}

#[test]
fn random_fault_actions_are_listed_without_their_trigger_conditions() {
    let plan = plan_with_annotations();
    assert!(chaos_actions(&plan).any(|(fault_choice, action)| fault_choice.act != *action));
    assert_eq!(
        Vec::from_iter(chaos_actions(&plan).map(|(_, action)| action)),
        [&Action::Heal, &Action::Ring]
    );
}
