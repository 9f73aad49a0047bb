//! Tests of `--set` command-line overrides of scenario fields: their effect on the run plan, and the
//! positions of their errors.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::scenario::{Diagnostic, Scenario};

const BASE_SCENARIO: &str = r#"{ // A scenario with a little of everything.
  "version": 1, "name": "a", "about": "b", "nodes": 5, "run_for": "8s",
  "network": { "latency": "2ms", },
  "clients": [{ "count": 3, "every": "25ms" }],
  "timeline": [
    { "at": "1s", "do": { "isolate": { "node": "n5" } }, "for": "2s" },
  ],
}
"#;

fn parse_with_overrides(set_arguments: &[&str]) -> Result<Scenario, Vec<Diagnostic>> {
    let settings: Result<Vec<Setting>, _> =
        set_arguments.iter().map(|argument| Setting::parse(argument)).collect();
    Scenario::parse_with("a.json", BASE_SCENARIO, &settings.map_err(|error| vec![*error])?)
}

fn plan_with_overrides(set_arguments: &[&str]) -> Plan {
    parse_with_overrides(set_arguments)
        .unwrap_or_else(|errors| panic!("{set_arguments:?}\n{}", errors[0]))
        .plan(1)
}

#[test]
fn override_replaces_existing_value() {
    assert_eq!(plan_with_overrides(&["run_for=5s"]).run_for, 5_000_000_000);
    assert_eq!(plan_with_overrides(&["nodes = 7"]).nodes, 7);
    assert_eq!(plan_with_overrides(&["nodes=7", "nodes=9"]).nodes, 9, "the last one counts");
    assert_eq!(plan_with_overrides(&["clients[0].count=9"]).clients[0].count, 9);
    assert_eq!(plan_with_overrides(&["clients.0.count=9"]).clients[0].count, 9);
    assert_eq!(plan_with_overrides(&["clients=[]"]).clients.len(), 0);
    assert_eq!(plan_with_overrides(&["name=other"]).name, "other");
    assert_eq!(plan_with_overrides(&["name=\"other\""]).name, "other");
    let partition_plan =
        plan_with_overrides(&["timeline[0].do={\"partition\": {\"groups\": [[\"n1\"], [\"n2\"]]}}"]);
    assert!(
        matches!(&partition_plan.timeline[0].action, whitewater_scenario::plan::Action::Partition(groups) if groups.len() == 2)
    );
    let nested_override_plan = plan_with_overrides(&[
        "timeline[0].do={\"partition\": {\"groups\": [[\"n1\"], [\"n2\"]]}}",
        "timeline.0.do.partition.groups.1.0=n4",
    ]);
    let expected_partition = whitewater_scenario::plan::Action::Partition(vec![0b1, 0b1000]);
    assert_eq!(nested_override_plan.timeline[0].action, expected_partition);
}

#[test]
fn override_adds_missing_field_or_element() {
    assert_eq!(plan_with_overrides(&["network.loss=0.5"]).network.all.loss, Chance::per_billion(500_000_000));
    assert!(!plan_with_overrides(&["seed=7", "seeds=fixed"]).free);
    assert_eq!(plan_with_overrides(&["system.noraft.batch=8"]).system.options["batch"], 8);
    assert_eq!(plan_with_overrides(&["system.raft-rs={}"]).system.name, "raft-rs");
    let per_node_config =
        plan_with_overrides(&["system.noraft.n5.batch=8", "system.noraft.n5.bug=late"]).system;
    assert_eq!((per_node_config.options["n5.batch"], per_node_config.bug.as_deref()), (8, Some("n5.late")));
    assert_eq!(plan_with_overrides(&["disk.sync.uniform=[\"1ms\", \"2ms\"]"]).disk.sync.max(), 2_000_000);
    assert_eq!(plan_with_overrides(&["clients[1]={\"count\": 2, \"every\": \"1s\"}"]).clients.len(), 2);
    assert_eq!(plan_with_overrides(&["clock.drift=0.1"]).clock.drift_ppm, 100_000);
    assert_eq!(
        plan_with_overrides(&["network.asymmetry=0.5"]).network.asymmetry,
        Chance::per_billion(500_000_000)
    );
    assert_eq!(plan_with_overrides(&["clients[0].keys=9"]).clients[0].keys, 9);
    assert_eq!(plan_with_overrides(&["measure=[\"throughput\"]"]).measures.len(), 1);
    assert_eq!(
        plan_with_overrides(&[
            "measure[0]=throughput",
            "expect[0].measured={\"what\": \"throughput\", \"at_least\": 1}"
        ])
        .expect
        .len(),
        1
    );
    let wipe_plan = plan_with_overrides(&[
        "beyond_raft=true",
        "timeline[1]={\"at\": \"1s\", \"do\": {\"wipe\": {\"node\": \"n1\"}}}",
    ]);
    assert_eq!(wipe_plan.timeline.len(), 2);
    let random_fault_plan = plan_with_overrides(&["chaos[0].every=1s", "chaos[0].pick=[{\"do\": \"ring\"}]"]);
    assert_eq!(random_fault_plan.chaos[0].pick.len(), 1);
    assert_eq!(
        plan_with_overrides(&["timeline[0].note=it's a cut"]).timeline[0].note.as_deref(),
        Some("it's a cut")
    );
    assert_eq!(plan_with_overrides(&["about=a \"quoted\" word"]).name, "a");
}

/// The `--set` argument, the error's column and width, a fragment of its message, and its help.
type ErrorCase = (&'static str, usize, usize, &'static str, &'static str);

const INVALID_OVERRIDES: &[ErrorCase] = &[
    ("network.los=0.1", 9, 3, "unknown field `los`", "did you mean `loss`?"),
    ("netwrok.loss=0.1", 1, 7, "unknown field `netwrok`", "did you mean `network`?"),
    ("network.loss=7", 14, 1, "a probability from 0 to 1", r#"for a percentage, write "7%""#),
    ("network.loss=NaN", 14, 3, "a probability from 0 to 1", ""),
    ("network.loss=1e999", 14, 5, "number out of range", ""),
    ("run_for=5", 9, 1, "expected a duration such as", r#"add a unit: "5ms" or "5s""#),
    ("run_for=5x", 9, 2, "expected a unit", ""),
    ("run_for=-5s", 9, 3, "expected a duration", ""),
    ("nodes=64", 7, 2, "expected 1 to 63, found 64", ""),
    ("nodes=many", 7, 4, "expected a whole number", ""),
    ("nodes.x=3", 7, 1, "not an object or a list", ""),
    ("clients[2].count=3", 9, 1, "the list has length 1", ""),
    ("clients.count=3", 9, 5, "expected an index such as `[0]`", ""),
    ("network[0]=3", 9, 1, "expected the name of a field", ""),
    ("chaos[1].every=1s", 7, 1, "this list does not exist yet", ""),
    (
        "chaos[0].every=1s",
        10,
        5,
        "missing field `pick`",
        r#"write "chaos": [{ "every": "1s", "pick": [{ "do": { "crash": { "node": "random" } }, "for": "300ms" }] }]"#,
    ),
    ("clock.drift=1", 13, 1, "expected at most 0.9", ""),
    ("clock.drfit=0.1", 7, 5, "unknown field `drfit`", "did you mean `drift`?"),
    ("clients[0].think=1s", 18, 2, "not both", ""),
    ("measure[0]=througput", 12, 9, "unknown measure `througput`", "did you mean `throughput`?"),
    ("timeline[0].standing=maybe", 22, 5, "expected a boolean", ""),
    ("timeline[0].at=9s", 16, 2, "after the end of the run", ""),
    ("timeline[0].do=heel", 16, 4, "unknown name `heel`", "did you mean `heal`?"),
    ("timeline[0].do.isolate.node=n9", 29, 2, "there is no n9", ""),
    ("expect=[{\"finally\": \"leader elected adn logs equal\"}]", 37, 3, "expected `and`, `or`", ""),
    ("expect[0].finally=leader electd", 26, 6, "expected `elected`", "did you mean `elected`?"),
    ("expect=[{]", 10, 1, "key must be a string", ""),
    ("expect=[1,", 11, 1, "EOF", ""),
    ("name=\"x", 8, 1, "EOF", ""),
    ("nodes", 6, 1, "expected `path=value`", ""),
    ("", 1, 1, "expected `path=value`", ""),
    ("=3", 1, 1, "expected the name of a field", ""),
    (".nodes=3", 1, 1, "expected the name of a field", ""),
    ("network..loss=3", 9, 1, "expected the name of a field", ""),
    ("clients[x]=3", 9, 1, "expected an index", ""),
    ("clients[0=3", 10, 1, "expected `]`", ""),
    ("clients[99999999999999999999999]=3", 9, 23, "the index is too large", ""),
    ("no des=3", 4, 3, "expected `.`, `[` or `=`", ""),
];

#[test]
fn invalid_override_error_points_at_the_command_line_argument() {
    for &(argument, column, width, message_fragment, help) in INVALID_OVERRIDES {
        let errors = parse_with_overrides(&[argument]).err().unwrap_or_else(|| panic!("{argument} is taken"));
        let error = &errors[0];
        let position =
            (error.file.as_str(), error.line, error.column, error.width, error.source_line.as_str());
        assert_eq!(position, ("--set", 1, column, width, argument), "\n{error}");
        assert!(error.message.contains(message_fragment), "{argument}\n{error}");
        assert_eq!(error.help.as_deref().unwrap_or(""), help, "{argument}\n{error}");
        assert_eq!(errors.len(), 1, "{argument} {errors:?}");
    }
}

#[test]
fn override_conflicting_with_file_value_reports_position_in_file() {
    let errors = parse_with_overrides(&["nodes=3", "run_for=500ms", "network.los=1"]).unwrap_err();
    let positions: Vec<(&str, usize, usize)> =
        errors.iter().map(|error| (error.file.as_str(), error.line, error.column)).collect();
    assert_eq!(positions, [("a.json", 6, 13), ("a.json", 6, 48), ("--set", 1, 9)]);
}

#[test]
fn every_override_with_an_invalid_path_is_reported() {
    let errors = parse_with_overrides(&["nodes.x=1", "run_for=5s", "clients.x=1"]).unwrap_err();
    let lines: Vec<&str> = errors.iter().map(|error| error.source_line.as_str()).collect();
    assert_eq!(lines, ["nodes.x=1", "clients.x=1"]);
}

#[test]
fn deeply_nested_overrides_are_rejected() {
    let deep_field_path = format!("a{}=1", ".a".repeat(10_000));
    let deep_index_path = format!("a{}=1", "[0]".repeat(10_000));
    let deep_value = format!("a={}", "[".repeat(100_000));
    for argument in [deep_field_path, deep_index_path, deep_value] {
        let errors = parse_with_overrides(&[&argument]).unwrap_err();
        assert_eq!((errors[0].file.as_str(), errors.len()), ("--set", 1), "{}", errors[0].message);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_overrides_never_panic(set_arguments in prop::collection::vec("(nodes|network|clients|timeline|chaos|x)?[a-z0-9.=\\[\\]{}\"é ]{0,12}(=[\\[\\]{}\"0-9a-z]{0,5})?", 0..3)) {
        let set_arguments: Vec<&str> = set_arguments.iter().map(String::as_str).collect();
        if let Err(errors) = parse_with_overrides(&set_arguments) {
            prop_assert!(!errors.is_empty());
        }
    }
}

#[test]
fn typo_error_suggests_closest_name_instead_of_listing_all_names() {
    let first_error = |argument| {
        Scenario::parse_with("a.json", BASE_SCENARIO, &[Setting::parse(argument).unwrap()])
            .unwrap_err()
            .remove(0)
    };
    let typo_error = first_error("timeline[0].do=heel");
    assert_eq!(typo_error.message, "unknown name `heel`");
    assert_eq!(typo_error.help.as_deref(), Some("did you mean `heal`?"));
    assert_eq!(first_error("timeline[0].do=explode").help.as_deref(), Some("see `whitewater list faults`"));
}

#[test]
fn short_name_sets_a_nested_field_or_an_option_of_the_system() {
    assert_eq!(plan_with_overrides(&["loss=0.1"]), plan_with_overrides(&["network.loss=0.1"]));
    for (short, full) in [
        (&["pre_vote=true"][..], r#"system={"whitewater": {"pre_vote": true}}"#),
        (&["n2.snapshot_every=5"], r#"system={"whitewater": {"n2": {"snapshot_every": 5}}}"#),
        (&["system=noraft", "own_option=3"], r#"system={"noraft": {"own_option": 3}}"#),
    ] {
        assert_eq!(plan_with_overrides(short), plan_with_overrides(&[full]), "{short:?}");
    }
    let errors = parse_with_overrides(&["nodez=3"]).unwrap_err();
    assert_eq!(errors[0].help.as_deref(), Some("did you mean `nodes`?"));
}

const VARIANTS: &str =
    r#"variants={"plain": {}, "a, b": {"pre_vote": true, "network": {"loss": 0.1}, "clients[0].count": 1}}"#;

#[test]
fn variant_applies_its_overrides_and_keeps_the_other_fields_of_a_section() {
    let expected = plan_with_overrides(&["pre_vote=true", "network.loss=0.1", "clients.0.count=1"]);
    assert_eq!(plan_with_overrides(&[VARIANTS, "variant=a, b"]), expected);
    assert_eq!(plan_with_overrides(&[VARIANTS, "variant=plain"]), plan_with_overrides(&[]));
    assert_eq!(plan_with_overrides(&[VARIANTS, "variant=a, b", "clients.0.count=7"]).clients[0].count, 7);
    let scenario = parse_with_overrides(&[VARIANTS]).unwrap();
    assert_eq!(scenario.variants(), ["plain", "a, b"]);
    assert!(!scenario.resolved_text(&scenario.plan(1), None).contains("variants"));
}

#[test]
fn error_in_any_variant_is_reported_in_the_file() {
    for (variant, expected) in [
        (r#"{ "run_for": 5 }"#, "in variant `x`: "),
        (r#"{ "clients[4].count": 5 }"#, "in variant `x`: index out of range"),
        (r#"{ "seed": 5 }"#, "in variant `x`: a variant cannot change this"),
    ] {
        let text = BASE_SCENARIO.replacen(
            "\n",
            &format!("\n\"variants\": {{ \"ok\": {{}},\n\"x\": {variant} }},\n"),
            1,
        );
        let errors = Scenario::parse("a.json", &text).unwrap_err();
        assert!(
            errors[0].message.starts_with(expected) && errors[0].to_string().contains("a.json:3:"),
            "{}",
            errors[0]
        );
    }
    let errors = parse_with_overrides(&[VARIANTS, "variant=other"]).unwrap_err();
    assert_eq!(errors[0].message, "unknown variant `other`, expected one of `plain`, `a, b`");
}
