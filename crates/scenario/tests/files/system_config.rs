//! The configurations that a scenario can give its system, and their places in the file.

use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::system_config::ConfigPart;

const SCENARIO_HEADER: &str =
    "{\n\"version\": 1, \"name\": \"a\", \"about\": \"A.\", \"nodes\": 3, \"run_for\": \"1s\",";

fn scenario_with_system(system_json: &str) -> Scenario {
    let text = format!("{SCENARIO_HEADER}\n\"system\": {system_json}\n}}");
    Scenario::parse("a.json", &text).expect("the scenario is valid")
}

#[test]
fn system_configs_include_each_listed_option_value_and_range_endpoint() {
    let random_options_json =
        r#"{"x": {"a": {"one_of": [3, 1, 3, 2]}, "b": {"between": [5, 9]}, "c": 7, "bug": "k"}}"#;
    let options: Vec<Vec<u64>> = scenario_with_system(random_options_json)
        .system_configs()
        .iter()
        .map(|config| config.options.values().copied().collect())
        .collect();
    assert_eq!(options, [[1, 5, 7], [2, 5, 7], [3, 5, 7], [1, 9, 7]]);
    let many_values: Vec<u64> = (0..10_000).collect();
    let configs =
        scenario_with_system(&format!(r#"{{"x": {{"a": {{"one_of": {many_values:?}}}}}}}"#)).system_configs();
    assert_eq!((configs.len(), configs.last().map(|config| config.options["a"])), (100, Some(9_999)));
}

#[test]
fn system_config_error_points_at_the_offending_field() {
    let diagnostic_position = |system_json: &str, config_part: ConfigPart| {
        let diagnostic = scenario_with_system(system_json).diagnostic_at(&config_part, "no", None);
        (diagnostic.line, diagnostic.column, diagnostic.width)
    };
    let cluster_wide_json = r#"{"x": {"a": 1, "bug": "k"}}"#;
    assert_eq!(diagnostic_position(cluster_wide_json, ConfigPart::System), (3, 12, 3));
    assert_eq!(diagnostic_position(cluster_wide_json, ConfigPart::Option("a".to_owned())), (3, 18, 6));
    assert_eq!(diagnostic_position(cluster_wide_json, ConfigPart::Bug), (3, 26, 10));
    let per_node_json = r#"{"x": {"n2": {"a": 1, "bug": "k"}}}"#;
    assert_eq!(diagnostic_position(per_node_json, ConfigPart::Option("n2.a".to_owned())), (3, 25, 6));
    assert_eq!(diagnostic_position(per_node_json, ConfigPart::Bug), (3, 33, 10));
    assert_eq!(diagnostic_position(r#""x""#, ConfigPart::System), (3, 11, 3));
    assert_eq!(diagnostic_position(r#""x""#, ConfigPart::Bug), (3, 11, 3));
    let default_system_scenario =
        Scenario::parse("a.json", &format!("{}}}", SCENARIO_HEADER.trim_end_matches(','))).unwrap();
    let diagnostic =
        default_system_scenario.diagnostic_at(&ConfigPart::System, "no", Some("perhaps".to_owned()));
    assert_eq!((diagnostic.line, diagnostic.column, diagnostic.width), (1, 1, 1));
    assert_eq!((diagnostic.message.as_str(), diagnostic.help.as_deref()), ("no", Some("perhaps")));
}

#[test]
fn removing_all_options_and_bugs_leaves_the_default_system_config() {
    let mut config = scenario_with_system(r#"{"x": {"a": 1, "bug": "k"}}"#).system_configs().remove(0);
    for config_part in ConfigPart::all_of(&config.clone()) {
        config_part.remove_from(&mut config);
    }
    assert_eq!(config, scenario_with_system(r#""x""#).system_configs().remove(0));
}
