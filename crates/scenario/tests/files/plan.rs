//! Tests of building a run plan from a scenario file and a seed: default values, sampling of random
//! values, and the scenarios checked into the repository.

use crate::resolve_check::check_derandomized_text;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Measure, MeasureBound};
use whitewater_scenario::plan::{Bound, Claim, ClientPacing, ClientPlan, ClockPlan, InitialState, Plan};
use whitewater_scenario::scenario::{Scenario, Seeds};

const MS: u64 = 1_000_000;

fn scenario_with_fields(json_fields: &str) -> Scenario {
    let text =
        format!("{{\"version\": 1, \"name\": \"a\", \"about\": \"b\", \"run_for\": \"5s\", {json_fields}}}");
    Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

fn plan_with_fields(json_fields: &str) -> Plan {
    scenario_with_fields(json_fields).plan(1)
}

fn chance_per_billion(parts: u64) -> Chance {
    Chance::per_billion(parts)
}

#[test]
fn omitted_fields_get_default_values() {
    let plan = plan_with_fields(r#""nodes": 3"#);
    assert_eq!(
        (plan.name.as_str(), plan.seed, plan.nodes, plan.run_for, plan.free),
        ("a", 1, 3, 5_000 * MS, true)
    );
    assert_eq!(
        (plan.system.name.as_str(), plan.system.options.len(), plan.system.bug),
        ("whitewater", 0, None)
    );
    let timing = plan.timing;
    assert_eq!((timing.election_timeout_min, timing.election_timeout_max), (150 * MS, 300 * MS));
    assert_eq!(timing.heartbeat, 50 * MS);
    assert_eq!(plan.network.all.latency, Distribution::uniform(MS, 10 * MS));
    assert_eq!(plan.network.all.loss, Chance::NEVER);
    assert_eq!(plan.network.all.duplicate, Chance::NEVER);
    assert_eq!(plan.network.all.reorder, Chance::NEVER);
    assert_eq!(plan.network.asymmetry, Chance::NEVER);
    assert_eq!(plan.disk.sync, Distribution::uniform(MS / 10, 2 * MS));
    assert_eq!((plan.clock, plan.measures.len()), (ClockPlan::default(), 0));
    assert!(plan.clients.is_empty() && plan.timeline.is_empty() && plan.chaos.is_empty());
    assert!(plan.expect.is_empty() && plan.drawn.is_empty() && plan.settle_within.is_none());
}

#[test]
fn recovery_timeout_is_sampled_per_seed() {
    let scenario = scenario_with_fields(r#""nodes": 3, "settle_within": { "between": ["1s", "2s"] }"#);
    let recovery_timeouts: Vec<u64> = (0..20).filter_map(|seed| scenario.plan(seed).settle_within).collect();
    assert!(
        recovery_timeouts.len() == 20
            && recovery_timeouts.iter().all(|time| (1_000 * MS..=2_000 * MS).contains(time)),
        "{recovery_timeouts:?}"
    );
    assert!(recovery_timeouts.iter().any(|time| *time != recovery_timeouts[0]), "{recovery_timeouts:?}");
    check_derandomized_text(&scenario, 3).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn per_node_options_are_prefixed_with_node_name() {
    let json_fields =
        r#""nodes": 3, "system": {"x": {"a": 8, "n3": {"a": {"between": [1, 9]}, "bug": "k"}, "n1": {}}}"#;
    let plan = plan_with_fields(json_fields);
    let sampled_value = &plan.drawn[0];
    assert_eq!(sampled_value.0, "system.x.n3.a");
    assert_eq!(plan.system.options["n3.a"].to_string(), sampled_value.1);
    assert_eq!((plan.system.options.len(), plan.system.options["a"]), (2, 8));
    assert_eq!(plan.system.bug.as_deref(), Some("n3.k"));
}

#[test]
fn system_parses_with_or_without_options() {
    assert_eq!(plan_with_fields(r#""nodes": 3, "system": "noraft""#).system.name, "noraft");
    let system = plan_with_fields(
        r#""nodes": 3, "system": {"whitewater": {"entries_per_append": 8, "bug": "forgets-vote"}}"#,
    )
    .system;
    assert_eq!(system.options, BTreeMap::from([("entries_per_append".to_owned(), 8)]));
    assert_eq!(system.bug.as_deref(), Some("forgets-vote"));
}

#[test]
fn link_overrides_inherit_network_defaults() {
    let plan = plan_with_fields(
        r#""nodes": 3, "network": {"latency": "2ms", "loss": 0.5, "links": [
            {"from": "n1", "to": ["n2", "n3"], "latency": {"exponential": {"mean": "9ms"}}},
            {"to": "n1", "loss": 1, "reorder": 0.25}]}"#,
    );
    let [(from_mask, to_mask, first_link), (all_nodes_mask, n1_mask, second_link)] = &plan.network.links[..]
    else {
        panic!("two links")
    };
    assert_eq!((*from_mask, *to_mask, *all_nodes_mask, *n1_mask), (0b001, 0b110, 0b111, 0b001));
    assert_eq!(
        (&first_link.latency, first_link.loss),
        (&Distribution::exponential(9 * MS), chance_per_billion(500_000_000))
    );
    assert_eq!((&second_link.latency, second_link.loss), (&Distribution::constant(2 * MS), Chance::ALWAYS));
    assert_eq!(second_link.reorder, chance_per_billion(250_000_000));
}

#[test]
fn clock_and_network_asymmetry_settings_parse_into_the_plan() {
    let plan = plan_with_fields(
        r#""nodes": 3, "clock": {"drift": 0.25, "offset": "3s"}, "network": {"asymmetry": 0.9}"#,
    );
    assert_eq!(plan.clock, ClockPlan { drift_ppm: 250_000, offset_max: 3_000 * MS });
    assert_eq!(plan.network.asymmetry, chance_per_billion(900_000_000));
    let randomized_scenario = scenario_with_fields(
        r#""nodes": 3, "clock": {"drift": {"between": [0, 0.9]}, "offset": {"one_of": ["1s", "2s"]}},
           "network": {"asymmetry": {"between": [0.1, 0.9]}}"#,
    );
    for seed in 0..50 {
        let plan = randomized_scenario.plan(seed);
        let field_paths: Vec<&str> = plan.drawn.iter().map(|(path, _)| path.as_str()).collect();
        assert_eq!(field_paths, ["network.asymmetry", "clock.drift", "clock.offset"]);
        assert!(plan.clock.drift_ppm <= 900_000 && plan.network.asymmetry <= chance_per_billion(900_000_000));
        assert!([1_000 * MS, 2_000 * MS].contains(&plan.clock.offset_max));
    }
}

#[test]
fn open_and_closed_loop_clients_parse_with_defaults() {
    let plan = plan_with_fields(
        r#""nodes": 3, "clients": [{"count": 2, "every": "25ms"},
            {"count": 3, "every": {"exponential": {"mean": "9ms"}}, "keys": 65536, "reads": 0, "skew": 1},
            {"count": 4, "think": {"uniform": ["1ms", "2ms"]}, "timeout": "2s"}]"#,
    );
    let default_clients =
        ClientPlan { reads: chance_per_billion(250_000_000), ..ClientPlan::writers(2, 25 * MS) };
    assert_eq!(plan.clients[0], default_clients, "four keys, a quarter of reads, half a second");
    let open_loop_clients = ClientPlan {
        count: 3,
        pace: ClientPacing::Every(Distribution::exponential(9 * MS)),
        keys: 65_536,
        reads: Chance::NEVER,
        skew: Chance::ALWAYS,
        timeout: 500 * MS,
    };
    assert_eq!(plan.clients[1], open_loop_clients);
    let closed_loop_clients = ClientPlan {
        count: 4,
        pace: ClientPacing::Think(Distribution::uniform(MS, 2 * MS)),
        ..default_clients
    };
    assert_eq!(plan.clients[2], ClientPlan { timeout: 2_000 * MS, ..closed_loop_clients });
}

#[test]
fn random_client_interval_is_recorded_under_its_json_path() {
    let randomized_scenario = scenario_with_fields(
        r#""nodes": 3, "clients": [{"count": 1, "every": {"between": ["1ms", "9ms"]}}]"#,
    );
    for seed in 0..20 {
        let plan = randomized_scenario.plan(seed);
        assert_eq!(plan.drawn[0].0, "clients[0].every");
        let ClientPacing::Every(Distribution::Constant(interval)) = plan.clients[0].pace else {
            panic!("{plan:?}")
        };
        assert!((MS..=9 * MS).contains(&interval));
    }
}

#[test]
fn initial_node_state_sets_term_and_log() {
    let plan = plan_with_fields(
        r#""nodes": 3, "start": [{"node": "n1", "term": 6, "log": [1, 1, 4, 4, 5]},
            {"node": ["n2", "n3"], "term": 5}]"#,
    );
    let expected = [
        InitialState { nodes: 0b001, term: 6, log: vec![1, 1, 4, 4, 5] },
        InitialState { nodes: 0b110, term: 5, log: Vec::new() },
    ];
    assert_eq!(plan.stored, expected);
}

#[test]
fn raft_figure_7_logs_are_a_valid_initial_state() {
    let plan = plan_with_fields(
        r#""nodes": 7, "start": [{"node": "n1", "term": 7, "log": [1, 1, 1, 4, 4, 5, 5, 6, 6, 6]},
            {"node": "n2", "term": 7, "log": [1, 1, 1, 4, 4, 5, 5, 6, 6]},
            {"node": "n3", "term": 4, "log": [1, 1, 1, 4]},
            {"node": "n4", "term": 7, "log": [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6]},
            {"node": "n5", "term": 7, "log": [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7]},
            {"node": "n6", "term": 4, "log": [1, 1, 1, 4, 4, 4, 4]},
            {"node": "n7", "term": 3, "log": [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]}]"#,
    );
    assert_eq!(plan.stored.len(), 7);
}

#[test]
fn each_expectation_kind_parses_into_the_plan() {
    let plan = plan_with_fields(
        r#""nodes": 3, "expect": [{"violates": "state_machine_safety"}, {"leader_within": "1s"},
            {"committed_at_least": 7}, {"finally": "logs equal"}, {"sometimes": "truncated"},
            {"never": "term > 9"}, {"measured": {"what": "election_time", "percent": 99, "at_most": "1s"}},
            {"measured": {"what": "throughput", "at_least": 100}}],
            "measure": ["throughput", "election_time"]"#,
    );
    let descriptions: Vec<String> = plan
        .expect
        .iter()
        .map(|expectation| match expectation {
            Claim::Violates(property) => format!("violates {}", property.name()),
            Claim::LeaderWithin(time) => format!("leader within {time}"),
            Claim::CommittedAtLeast(command_count) => format!("committed {command_count}"),
            Claim::Condition(quantifier, condition) => format!("{} {condition}", quantifier.name()),
            Claim::Bound(MeasureBound { measure, percent, bound: Bound::AtMost(max) }) => {
                format!("{measure} p{percent} at most {max}")
            }
            Claim::Bound(MeasureBound { measure, percent, bound: Bound::AtLeast(min) }) => {
                format!("{measure} p{percent} at least {min}")
            }
        })
        .collect();
    let expected = [
        "violates state_machine_safety",
        "leader within 1000000000",
        "committed 7",
        "finally logs equal",
        "sometimes truncated",
        "never term > 9",
        "election time p99 at most 1000000000",
        "throughput p50 at least 100",
    ];
    assert_eq!(descriptions, expected);
    assert_eq!(plan.measures, [Measure::Throughput, Measure::ElectionTime]);
}

const SWARM_TESTING_FIELDS: &str = r#""nodes": 3, "chaos": [
    {"every": "1s", "swarm": true, "pick": [{"do": {"crash": {"node": "n1"}}},
        {"do": {"crash": {"node": "n2"}}}, {"do": {"pause": {"node": "n1"}}, "weight": 3}, {"do": "ring"},
        {"do": {"isolate": {"node": "n1"}}}, {"do": {"isolate": {"node": "n1", "one_way": "in"}}},
        {"do": "heal"}]},
    {"every": "2s", "swarm": true, "pick": [{"do": {"crash": {"node": "n3"}}}]},
    {"every": "3s", "pick": [{"do": {"crash": {"node": "n3"}}}]}]"#;

/// Maps each fault kind in the scenario's first random fault schedule to whether swarm testing disables
/// that kind for this seed.
fn disabled_fault_kinds(scenario: &Scenario, seed: u64) -> BTreeMap<Family, bool> {
    let plan = scenario.plan(seed);
    let fault_choices = plan.chaos[0].pick.iter();
    fault_choices.filter_map(|choice| Some((choice.action.fault_kind()?, choice.weight == 0))).collect()
}

#[test]
fn swarm_testing_disables_each_fault_kind_independently_in_half_of_seeds() {
    let swarm_scenario = scenario_with_fields(SWARM_TESTING_FIELDS);
    let seed_count = 1_000;
    let disabled_per_seed: Vec<BTreeMap<Family, bool>> =
        (0..seed_count).map(|seed| disabled_fault_kinds(&swarm_scenario, seed)).collect();
    assert_eq!(disabled_per_seed[0].len(), 5);
    let count_both_disabled = |kind_a, kind_b| {
        disabled_per_seed
            .iter()
            .filter(|disabled_by_kind| disabled_by_kind[kind_a] && disabled_by_kind[kind_b])
            .count()
    };
    for kind_a in disabled_per_seed[0].keys() {
        assert!(
            (430..570).contains(&count_both_disabled(kind_a, kind_a)),
            "{kind_a:?} is off in {}",
            count_both_disabled(kind_a, kind_a)
        );
        for kind_b in disabled_per_seed[0].keys().filter(|kind_b| *kind_b > kind_a) {
            assert!(
                (190..310).contains(&count_both_disabled(kind_a, kind_b)),
                "{kind_a:?} and {kind_b:?} are off in {}",
                count_both_disabled(kind_a, kind_b)
            );
        }
    }
}

#[test]
fn swarm_testing_disables_a_fault_kind_based_only_on_seed_and_kind() {
    let text_with_fewer_faults = SWARM_TESTING_FIELDS
        .replace(r#"{"do": {"pause": {"node": "n1"}}, "weight": 3}, {"do": "ring"},"#, "");
    let (swarm_scenario, scenario_with_fewer_faults) =
        (scenario_with_fields(SWARM_TESTING_FIELDS), scenario_with_fields(&text_with_fewer_faults));
    for seed in 0..200 {
        let plan = swarm_scenario.plan(seed);
        let fault_weight =
            |chaos_index: usize, choice_index: usize| plan.chaos[chaos_index].pick[choice_index].weight;
        assert!(
            fault_weight(0, 0) == fault_weight(0, 1) && fault_weight(0, 0) == fault_weight(1, 0),
            "all crashes of swarms agree"
        );
        assert!([0, 3].contains(&fault_weight(0, 2)) && fault_weight(0, 6) == 1 && fault_weight(2, 0) == 1);
        let disabled_by_kind = disabled_fault_kinds(&swarm_scenario, seed);
        assert!(
            disabled_fault_kinds(&scenario_with_fewer_faults, seed)
                .iter()
                .all(|(kind, is_disabled)| disabled_by_kind[kind] == *is_disabled),
            "{seed}"
        );
    }
}

#[test]
fn plan_records_fault_kinds_disabled_by_swarm_testing() {
    let swarm_scenario = scenario_with_fields(SWARM_TESTING_FIELDS);
    for seed in 0..100 {
        let plan = swarm_scenario.plan(seed);
        let sampled_values: BTreeMap<&str, &str> =
            plan.drawn.iter().map(|(path, value)| (path.as_str(), value.as_str())).collect();
        let disabled_by_kind = disabled_fault_kinds(&swarm_scenario, seed);
        let disabled_names: Vec<&str> = disabled_by_kind
            .iter()
            .filter(|(_, is_disabled)| **is_disabled)
            .map(|(kind, _)| kind.name())
            .collect();
        let disabled_list =
            if disabled_names.is_empty() { "nothing".to_owned() } else { disabled_names.join(", ") };
        assert_eq!(sampled_values["chaos[0].swarm"], format!("{disabled_list} off"));
        assert_eq!(
            sampled_values["chaos[1].swarm"],
            if disabled_by_kind[&Family::Crash] { "crash off" } else { "nothing off" }
        );
        assert_eq!(sampled_values.len(), 2, "{sampled_values:?}");
    }
}

#[test]
fn scenario_accepts_any_seed_unless_its_seed_is_pinned() {
    assert_eq!(scenario_with_fields(r#""nodes": 3"#).seeds(), Seeds::Free(None));
    assert_eq!(scenario_with_fields(r#""nodes": 3, "seed": 7"#).seeds(), Seeds::Free(Some(7)));
    let fixed_seed_scenario = scenario_with_fields(r#""nodes": 3, "seed": 7, "seeds": "fixed""#);
    assert_eq!((fixed_seed_scenario.seeds(), fixed_seed_scenario.plan(7).free), (Seeds::Fixed(7), false));
}

const RANDOMIZED_FIELDS: &str = r#""nodes": {"one_of": [3, 5, 7]}, "system": {"x": {"a": {"between": [1, 1000000]}}},
    "network": {"loss": {"between": [0, 1]}, "latency": {"uniform": ["1ms", {"between": ["2ms", "900ms"]}]}}"#;

#[test]
fn sampled_values_are_determined_by_the_seed() {
    let randomized_scenario = scenario_with_fields(RANDOMIZED_FIELDS);
    assert_eq!(randomized_scenario.plan(7).drawn, randomized_scenario.plan(7).drawn);
    assert_ne!(randomized_scenario.plan(7).drawn, randomized_scenario.plan(8).drawn);
    let field_paths: Vec<String> =
        randomized_scenario.plan(7).drawn.into_iter().map(|(path, _)| path).collect();
    assert_eq!(field_paths, ["nodes", "system.x.a", "network.latency.uniform[1]", "network.loss"]);
}

#[test]
fn making_one_random_value_constant_does_not_change_the_others() {
    let replacements = [
        (r#"{"one_of": [3, 5, 7]}"#, "3"),
        (r#"{"between": [1, 1000000]}"#, "1"),
        (r#"{"between": [0, 1]}"#, "0"),
        (r#"{"between": ["2ms", "900ms"]}"#, r#""2ms""#),
    ];
    for seed in 0..20 {
        let all_sampled_values: BTreeMap<String, String> =
            scenario_with_fields(RANDOMIZED_FIELDS).plan(seed).drawn.into_iter().collect();
        for (random_json, constant_json) in replacements {
            let other_sampled_values =
                scenario_with_fields(&RANDOMIZED_FIELDS.replace(random_json, constant_json)).plan(seed).drawn;
            assert_eq!(other_sampled_values.len(), 3, "{random_json}");
            assert!(
                other_sampled_values.iter().all(|(path, value)| all_sampled_values.get(path) == Some(value)),
                "{random_json}"
            );
        }
    }
}

#[test]
fn recorded_samples_reproduce_the_plan_values() {
    let plan = scenario_with_fields(RANDOMIZED_FIELDS).plan(3);
    let sampled_value_at = |path: &str| {
        plan.drawn.iter().find(|(other_path, _)| other_path == path).map(|(_, value)| value.clone()).unwrap()
    };
    assert_eq!(sampled_value_at("nodes"), plan.nodes.to_string());
    assert_eq!(sampled_value_at("system.x.a"), plan.system.options["a"].to_string());
    let text =
        RANDOMIZED_FIELDS.replace(r#"{"between": [0, 1]}"#, &sampled_value_at("network.loss")).replace(
            r#"{"between": ["2ms", "900ms"]}"#,
            &format!("\"{}\"", sampled_value_at("network.latency.uniform[1]")),
        );
    let resolved_plan = scenario_with_fields(&text).plan(3);
    assert_eq!(resolved_plan.network, plan.network);
}

#[test]
fn sampled_cluster_size_and_loss_rate_cover_their_whole_range() {
    let randomized_scenario = scenario_with_fields(RANDOMIZED_FIELDS);
    let mut cluster_size_counts = [0_u32; 8];
    let (mut min_loss, mut max_loss) = (u64::MAX, 0);
    for seed in 0..600 {
        let plan = randomized_scenario.plan(seed);
        cluster_size_counts[usize::from(plan.nodes)] += 1;
        let loss = plan.network.all.loss.to_per_billion();
        (min_loss, max_loss) = (min_loss.min(loss), max_loss.max(loss));
    }
    assert!([3, 5, 7].iter().all(|&n| cluster_size_counts[n] > 150), "{cluster_size_counts:?}");
    assert!(min_loss < 10_000_000 && max_loss > 990_000_000, "{min_loss} {max_loss}");
}

/// A saved seed reproduces its run only if sampling stays the same, so the expected samples must never
/// change.
#[test]
fn samples_for_a_fixed_seed_match_golden_values() {
    let samples: Vec<String> =
        scenario_with_fields(RANDOMIZED_FIELDS).plan(42).drawn.into_iter().map(|(_, value)| value).collect();
    assert_eq!(samples, GOLDEN_SAMPLES);
}

const GOLDEN_SAMPLES: [&str; 4] = ["7", "503578", "888.122299ms", "0.666596746"];

fn checked_in_scenario_paths() -> Vec<PathBuf> {
    let mut paths = Vec::new();
    let mut folders = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")];
    while let Some(folder) = folders.pop() {
        for dir_entry in folder.read_dir().expect("the folder of scenarios is there") {
            let path = dir_entry.expect("its entries can be read").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "json")
                && !path.ends_with("scenario.schema.json")
            {
                paths.push(path);
            }
        }
    }
    paths.sort();
    paths
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads the committed files; the world does not")]
fn checked_in_scenarios_are_valid_and_have_expectations() {
    let files = checked_in_scenario_paths();
    assert!(files.len() >= 6, "{files:?}");
    let seed_count = if std::env::var_os("LARGE_SAMPLES").is_some() { 50 } else { 10 };
    for path in files {
        let text = std::fs::read_to_string(&path).unwrap();
        let scenario = Scenario::parse(&path.display().to_string(), &text).unwrap_or_else(|errors| {
            panic!("{}", errors.iter().map(|error| format!("{error}\n")).collect::<String>())
        });
        assert_eq!(path.file_stem().unwrap(), scenario.name(), "a file has the name of its scenario");
        assert_ne!(scenario.about(), scenario.name(), "it has no description");
        assert_eq!(scenario.warnings(), [], "{}", scenario.name());
        for seed in 0..seed_count {
            assert!(!scenario.plan(seed).expect.is_empty(), "{}", scenario.name());
            check_derandomized_text(&scenario, seed).unwrap_or_else(|error| panic!("{error}"));
        }
    }
}

#[test]
fn in_order_network_does_not_expect_reordered_or_duplicate_messages() {
    let expectation_count = |in_order: bool| {
        let json_fields = format!(
            r#""nodes": 3, "network": {{"in_order": {in_order}}},
            "expect": [{{"sometimes": "overtaken"}}, {{"sometimes": "duplicate"}}, {{"sometimes": "crashes"}}]"#
        );
        plan_with_fields(&json_fields).expect.len()
    };
    assert_eq!((expectation_count(false), expectation_count(true)), (3, 1));
}

#[test]
fn boolean_system_options_are_equivalent_to_1_and_0() {
    let json_fields = r#""nodes": 3, "system": {"x": {"a": true, "b": false, "n2": {"a": false},
        "c": {"one_of": [false, true, true]}, "d": {"between": [false, true]}}}"#;
    let options = plan_with_fields(json_fields).system.options;
    assert_eq!([options["a"], options["b"], options["n2.a"]], [1, 0, 0]);
    assert_eq!(
        plan_with_fields(json_fields),
        plan_with_fields(&json_fields.replace("true", "1").replace("false", "0"))
    );
}
