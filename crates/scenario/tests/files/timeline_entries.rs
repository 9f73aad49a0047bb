//! The IDs and triggers of a plan's actions.

use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::scenario::Scenario;

#[test]
fn plan_has_the_ids_triggers_and_settings_of_its_file_and_writes_them_again() {
    let text = r#"{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "5s", disk: { partial_writes: true },
        timeline: [{ at: "1s", do: "ring" },
                   { id: "write", at: "2s", do: { request: { node: "n3" } } },
                   { when: "n1.last > n2.last", do: "heal" }],
        chaos: [{ when: "n1.last > n3.last", pick: [{ do: "heal" }, { do: "ring", for: "1s" }] }],
        expect: [{ before_recovery: "logs equal" }] }"#;
    let plan = Scenario::parse("a.json", text).unwrap().plan(1);
    let request = Action::Request(Target::Nodes(0b100), 1);
    assert!(plan.actions().eq(&[Action::Ring, request, Action::Heal, Action::Heal, Action::Ring]));
    assert!(plan.timeline.iter().map(|entry| entry.id.as_deref()).eq([None, Some("write"), None]));
    assert_eq!(plan.timeline[2].trigger.condition().unwrap().to_string(), "n1.last > n2.last");
    assert_eq!(plan.chaos[0].condition().unwrap().to_string(), "n1.last > n3.last");
    assert!(plan.disk.partial_writes);
    assert_eq!(Scenario::parse("b.json", &Scenario::format_plan(&plan, None, "A.")).unwrap().plan(1), plan);
}
