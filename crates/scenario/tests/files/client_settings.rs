//! Tests which client a file gets, and that its client and its measures survive being written.

use whitewater_scenario::plan::ClientRetries;
use whitewater_scenario::scenario::Scenario;

const FOUND: &str =
    r#"found: { property: "election_safety", step: 1, digest: "0x1" }, seed: 1, seeds: "fixed""#;

fn parse(fields: &str) -> Result<Scenario, String> {
    let text = format!(
        r#"{{ version: 1, name: "a", nodes: 3, run_for: "5s", clients: [{{ count: 1, every: "50ms" }}], {fields} }}"#
    );
    Scenario::parse("a.json", &text).map_err(|errors| errors[0].message.clone())
}

fn retries(scenario: &Scenario) -> ClientRetries {
    scenario.plan(1).client_retries
}

#[test]
fn file_keeps_its_client_when_it_is_saved_or_turned_into_a_scenario() {
    let failure = parse(FOUND).unwrap().recorded_failure().cloned();
    for (fields, expected) in [
        ("", ClientRetries::Backoff),
        (r#"seed: 1, seeds: "fixed""#, ClientRetries::Backoff),
        (r#"expect: [{ violates: "election_safety" }]"#, ClientRetries::Backoff),
        (r#"seed: 1, seeds: "fixed", expect: [{ violates: "election_safety" }]"#, ClientRetries::OnTimeout),
        (r#"seed: 1, seeds: "fixed", expect: [{ sometimes: "term > 1" }]"#, ClientRetries::OnTimeout),
        (r#"client_retries: "on_timeout""#, ClientRetries::OnTimeout),
        (FOUND, ClientRetries::OnTimeout),
        (&format!(r#"{FOUND}, client_retries: "backoff""#), ClientRetries::Backoff),
    ] {
        let scenario = parse(fields).unwrap();
        assert_eq!(
            [retries(&scenario), retries(&scenario.clone().expect_recorded_failure())],
            [expected; 2],
            "{fields}"
        );
        for failure in [None, failure.as_ref()] {
            let plan = scenario.plan(1);
            for text in [scenario.resolved_text(&plan, failure), Scenario::format_plan(&plan, failure, "A.")]
            {
                assert_eq!(retries(&Scenario::parse("a.json", &text).unwrap()), expected, "{text}");
            }
        }
    }
}

#[test]
fn per_run_measures_and_their_bounds_survive_a_round_trip() {
    let fields = r#"measure: ["leader_changes", "throughput", "downtime"], outage_threshold: "1s", capacity: {},
        disk: { partial_writes: true }, expect: [{ measured: { what: "downtime", at_most: "2s" } },
        { measured: { what: "leader_changes", at_least: 1 } }, { always: "term < 9" }]"#;
    let plan = parse(fields).unwrap().plan(1);
    assert_eq!(Vec::from_iter(plan.bounds().map(|bound| bound.percent)), [100, 0]);
    assert_eq!(Scenario::parse("a.json", &Scenario::format_plan(&plan, None, "A.")).unwrap().plan(1), plan);
}

#[test]
fn wrong_limit_is_explained_in_the_unit_of_its_measure() {
    for (measure, limit, expected) in [
        ("link_bytes", r#""6000000""#, "size"),
        ("link_bytes", r#""6M""#, "size"),
        ("link_queue", r#""6s""#, "is a size"),
        ("link_bytes", "6000000", "is a size"),
        ("downtime", r#""5GB""#, "is a duration"),
        ("leader_changes", r#""3""#, "is a count"),
        ("throughput", r#""100ms""#, "is a rate"),
    ] {
        let fields = format!(
            r#"capacity: {{}}, measure: ["{measure}"], expect: [{{ measured: {{ what: "{measure}", at_most: {limit} }} }}]"#
        );
        let error = parse(&fields).unwrap_err();
        assert!(error.contains(expected), "{measure} {limit}: {error}");
    }
}
