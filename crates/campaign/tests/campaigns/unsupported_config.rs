//! Tests that each scenario setting (system, option or planted bug) that the system under test does
//! not support is reported, whichever values the seeds draw.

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

fn scenario_with_system(system_json: &str) -> Scenario {
    let text = format!(
        r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s", "system": {system_json} }}"#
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

fn rejection_reasons(system_json: &str) -> BTreeMap<ConfigPart, String> {
    unsupported_parts(&scenario_with_system(system_json), || Box::new(StrictRunner)).into_iter().collect()
}

fn setting_for_option(name: &str) -> ConfigPart {
    ConfigPart::Option(name.to_owned())
}

#[test]
fn each_unsupported_system_setting_is_reported_once() {
    assert_eq!(rejection_reasons(r#"{ "whitewater": { "size": 5 } }"#), BTreeMap::new());
    assert_eq!(rejection_reasons(r#""whitewater""#), [(ConfigPart::System, "what size?".to_owned())].into());
    let config = r#"{ "whitewater": { "size": { "between": [5, 12] }, "bug": "nobodys" } }"#;
    let expected =
        [(setting_for_option("size"), "too large"), (ConfigPart::Bug, "whitewater has no bug `nobodys`")];
    assert_eq!(
        rejection_reasons(config),
        expected.map(|(config_part, reason)| (config_part, reason.to_owned())).into()
    );
    let random_choice_config = r#"{ "whitewater": { "size": { "one_of": [5, 11, 6, 12] } } }"#;
    assert_eq!(
        rejection_reasons(random_choice_config),
        [(setting_for_option("size"), "too large".to_owned())].into()
    );
}

#[test]
fn only_a_minimal_set_of_options_is_reported_as_unsupported() {
    let too_many_options_errors =
        rejection_reasons(r#"{ "whitewater": { "a": 1, "b": 1, "c": 1, "size": 5 } }"#);
    assert_eq!(
        too_many_options_errors,
        [setting_for_option("a"), setting_for_option("b")]
            .map(|config_part| (config_part, "too much is asked".to_owned()))
            .into()
    );
}

#[test]
fn unsupported_per_node_option_is_reported_with_its_node() {
    let per_node_config =
        r#"{ "whitewater": { "entries_per_append": 2, "n2": { "entries_per_append": 0 } } }"#;
    let rejected_settings: Vec<ConfigPart> =
        unsupported_parts(&scenario_with_system(per_node_config), SYSTEMS[0].runner)
            .into_iter()
            .map(|(config_part, _)| config_part)
            .collect();
    assert_eq!(rejected_settings, [setting_for_option("n2.entries_per_append")]);
}

#[test]
fn batch_is_rejected_if_any_seed_can_draw_unsupported_value() {
    let config = r#"{ "whitewater": { "entries_per_append": { "between": [1, 65537] } } }"#;
    let (scenario, overrides) = (scenario_with_system(config), Overrides::default());
    let batch = Batch {
        scenario: &scenario,
        seeds: SeedRange::single(1),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    assert!(batch.unsupported_reason().is_some_and(|Unsupported(reason)| reason.contains("65537")));
    let same_system_override = Overrides { system: Some("whitewater".to_owned()), bug: None };
    assert_eq!(Batch { overrides: &same_system_override, ..batch }.plan(1), batch.plan(1));
    let other_system_override = Overrides { system: Some("noraft".to_owned()), bug: None };
    let batch = Batch { overrides: &other_system_override, runner: SYSTEMS[1].runner, ..batch };
    assert_eq!(batch.unsupported_reason(), None, "options do not come along to another system");
}
