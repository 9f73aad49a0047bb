//! Tests that the scenario parts a system does not support are each identified, for all seeds.

use std::collections::BTreeMap;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::support::unsupported_parts;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::system_config::ConfigPart;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SYSTEMS;
use whitewater_systems::whitewater::Whitewater;

fn scenario(system: &str) -> Scenario {
    let text = format!(
        r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s", "system": {system} }}"#
    );
    Scenario::parse("a.json", &text).expect("it is a scenario")
}

/// A runner that requires a `size` option below 10, and accepts at most two options.
struct StrictRunner;

impl Runner for StrictRunner {
    fn run(&mut self, mut plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported> {
        let options = std::mem::take(&mut plan.system.options);
        let reject = |reason: &str| Err(Unsupported(reason.to_owned()));
        match options.get("size") {
            None => reject("what size?"),
            Some(10..) => reject("too large"),
            Some(_) if options.len() > 2 => reject("too much is asked"),
            Some(_) => Simulation::<Whitewater>::new().run(plan, settings),
        }
    }
}

fn rejections(system: &str) -> BTreeMap<ConfigPart, String> {
    unsupported_parts(&scenario(system), || Box::new(StrictRunner)).into_iter().collect()
}

fn option(name: &str) -> ConfigPart {
    ConfigPart::Option(name.to_owned())
}

#[test]
fn each_unsupported_part_is_reported_once() {
    assert_eq!(rejections(r#"{ "whitewater": { "size": 5 } }"#), BTreeMap::new());
    assert_eq!(rejections(r#""whitewater""#), [(ConfigPart::System, "what size?".to_owned())].into());
    let config = r#"{ "whitewater": { "size": { "between": [5, 12] }, "bug": "nobodys" } }"#;
    let expected = [(option("size"), "too large"), (ConfigPart::Bug, "whitewater has no bug `nobodys`")];
    assert_eq!(rejections(config), expected.map(|(part, reason)| (part, reason.to_owned())).into());
    let one_of_config = r#"{ "whitewater": { "size": { "one_of": [5, 11, 6, 12] } } }"#;
    assert_eq!(rejections(one_of_config), [(option("size"), "too large".to_owned())].into());
}

#[test]
fn reported_set_of_unsupported_parts_is_minimal() {
    let too_many = rejections(r#"{ "whitewater": { "a": 1, "b": 1, "c": 1, "size": 5 } }"#);
    assert_eq!(
        too_many,
        [option("a"), option("b")].map(|part| (part, "too much is asked".to_owned())).into()
    );
}

#[test]
fn unsupported_per_node_option_is_reported_with_its_node() {
    let per_node_config =
        r#"{ "whitewater": { "entries_per_append": 2, "n2": { "entries_per_append": 0 } } }"#;
    let parts: Vec<ConfigPart> = unsupported_parts(&scenario(per_node_config), SYSTEMS[0].runner)
        .into_iter()
        .map(|(part, _)| part)
        .collect();
    assert_eq!(parts, [option("n2.entries_per_append")]);
}

#[test]
fn batch_is_rejected_if_any_seed_can_draw_unsupported_value() {
    let config = r#"{ "whitewater": { "entries_per_append": { "between": [1, 65537] } } }"#;
    let (scenario, overrides) = (scenario(config), Overrides::default());
    let batch = Batch {
        scenario: &scenario,
        seeds: SeedRange::single(1),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    assert!(batch.unsupported_reason().is_some_and(|Unsupported(reason)| reason.contains("65537")));
    let same_system = Overrides { system: Some("whitewater".to_owned()), bug: None };
    assert_eq!(Batch { overrides: &same_system, ..batch }.plan(1), batch.plan(1));
    let other_system = Overrides { system: Some("noraft".to_owned()), bug: None };
    let batch = Batch { overrides: &other_system, runner: SYSTEMS[1].runner, ..batch };
    assert_eq!(batch.unsupported_reason(), None, "options do not come along to another system");
}
