//! Tests for regions, presets and the faults that degrade.

use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{ClientRetries, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::setting::Setting;

const MS: u64 = 1_000_000;
const REGIONS: &str = r#"regions: { east: { nodes: ["n1", "n2"], rtt: { west: "70ms", office: "10ms" } },
    west: { nodes: "n3", rtt: { office: { lognormal: { median: "80ms", p99: "200ms" } } } }, office: {} }"#;

fn parse(fields: &str) -> Result<Scenario, String> {
    let text = format!(r#"{{ version: 1, name: "a", nodes: 3, run_for: "5s", {fields} }}"#);
    Scenario::parse("a.json", &text).map_err(|errors| errors[0].message.clone())
}

fn plan(fields: &str) -> Plan {
    parse(fields).expect("the scenario is valid").plan(1)
}

#[test]
fn region_stands_for_its_nodes() {
    for (with_region, with_nodes) in [
        (r#"crash: { node: "east" }"#, r#"crash: { node: ["n1", "n2"] }"#),
        (r#"pause: { node: ["n1", "west"] }"#, r#"pause: { node: ["n1", "n3"] }"#),
        (r#"partition: { groups: ["east", ["west"]] }"#, r#"partition: { groups: [["n1", "n2"], "n3"] }"#),
        (r#"drop: { from: "east", to: "west" }"#, r#"drop: { from: ["n1", "n2"], to: "n3" }"#),
        (r#"isolate: { node: "east" }"#, r#"isolate: { node: ["n1", "n2"], peer: "n3" }"#),
        (
            r#"slow_link: { node: "n1", peer: "west", loss: 0.1 }"#,
            r#"slow_link: { node: "n1", peer: "n3", loss: 0.1 }"#,
        ),
    ] {
        let both = |action| {
            plan(&format!(
                r#"{REGIONS}, timeline: [{{ at: "1s", do: {{ {action} }} }}], chaos: [{{ every: "1s", pick: [{{ do: {{ {action} }} }}] }}]"#
            ))
        };
        assert_eq!(both(with_region), both(with_nodes));
    }
}

#[test]
fn link_takes_half_the_round_trip_unless_it_has_a_latency_of_its_own() {
    let links = r#"[{ from: "n1", loss: 0.5 }, { from: "n3", to: "n2", latency: "1ms" }]"#;
    let network = plan(&format!(r#"{REGIONS}, network: {{ latency: "1ms", links: {links} }}"#)).network;
    for (from, to, latency, is_lossy) in
        [(1, 4, 35, true), (1, 2, 1, true), (4, 1, 35, false), (4, 2, 1, false), (2, 1, 1, false)]
    {
        let link = network
            .links
            .iter()
            .rfind(|link| link.0 & from != 0 && link.1 & to != 0)
            .map_or(&network.all, |link| &link.2);
        assert_eq!(
            (&link.latency, link.loss.to_per_billion() > 0),
            (&Distribution::constant(latency * MS), is_lossy)
        );
    }
}

#[test]
fn deployment_survives_being_written() {
    let scenario = parse(&format!(
        r#"{REGIONS}, preset: "consul", network: {{ links: [{{ to: "east", loss: 0.1 }}] }},
        clients: [{{ count: 1, every: "1s", region: "office" }}, {{ count: 1, think: "1s", node: "n3" }}],
        timeline: [{{ at: "1s", do: {{ flap: {{ node: "east", every: {{ between: ["10ms", "1s"] }} }} }}, for: "1s" }},
            {{ at: "1s", do: {{ isolate: {{ node: "leader", peer: "follower", one_way: "in" }} }} }},
            {{ at: "1s", do: {{ slow_link: {{ node: "n1", jitter: "5ms", loss: 0.25 }} }} }},
            {{ at: "1s", do: {{ slow_disk: {{ node: "west", sync: {{ exponential: {{ mean: "1s" }} }} }} }} }},
            {{ at: "2s", do: {{ stop: {{ node: "leader" }} }}, for: "1s" }}, {{ at: "3s", do: {{ kill: {{ node: "n2" }} }} }}]"#
    ))
    .unwrap();
    let plan = Plan { drawn: Vec::new(), ..scenario.plan(7) };
    for text in [Scenario::format_plan(&plan, None, "a"), scenario.resolved_text(&plan, None)] {
        assert_eq!(Plan { free: true, ..Scenario::parse("b.json", &text).unwrap().plan(7) }, plan, "{text}");
    }
}

#[test]
fn own_fields_override_the_preset() {
    let etcd = plan(r#"preset: "etcd", clients: [{ count: 1, every: "1s" }]"#);
    assert_eq!((etcd.timing.election_timeout_max, etcd.system.options["pre_vote"]), (2_000 * MS, 1));
    assert!(etcd.network.is_ordered() && etcd.client_retries == ClientRetries::RoundRobin);
    assert_eq!(plan(r#"preset: "etcd", system: "whitewater""#).system, etcd.system);

    let own = plan(
        r#"preset: "etcd", election_timeout: "3s", network: { in_order: false }, system: { whitewater: { pre_vote: false } }"#,
    );
    assert_eq!(
        (own.timing.election_timeout_max, own.system.options["pre_vote"], own.network.is_ordered()),
        (6_000 * MS, 0, false)
    );

    // The text of a scenario can be given other overrides later, so it must not keep what the preset has set.
    let text = parse(r#"preset: "etcd""#).unwrap().text().to_owned();
    let consul = Scenario::parse_with("a.json", &text, &[Setting::parse("preset=consul").unwrap()]).unwrap();
    assert_eq!(consul.plan(1), plan(r#"preset: "consul""#));

    let other = parse(r#"preset: "etcd", system: "noraft""#).unwrap();
    assert!(
        other.plan(1).system.options.is_empty() && other.warnings()[0].message.contains("just its timeouts")
    );
}

#[test]
fn mistakes_name_their_remedy() {
    let at = |action: &str| format!(r#"{REGIONS}, timeline: [{{ at: "1s", do: {{ {action} }} }}]"#);
    let client = |place: &str| format!(r#"{REGIONS}, clients: [{{ count: 1, every: "1s", {place} }}]"#);
    for (fields, expected) in [
        (r#"regions: { a: { nodes: ["n1", "n2"] } }"#.to_owned(), "no region has n3"),
        (
            r#"regions: { a: { nodes: ["n1", "n2"] }, b: { nodes: "n3" } }"#.to_owned(),
            "no round-trip time between `a` and `b`",
        ),
        (REGIONS.replace("office: {}", r#"office: { rtt: { east: "1ms" } }"#), "both give"),
        (REGIONS.replace(r#"nodes: "n3""#, r#"nodes: ["n2", "n3"]"#), "another region already has n2"),
        (REGIONS.replace("office", "leader"), "`leader` already selects nodes"),
        (at(r#"crash: { node: "eest" }"#), "did you mean `east`?"),
        (at(r#"crash: { node: "tokyo" }"#), "the regions are east, west, office"),
        (at(r#"isolate: { node: ["east", "west"] }"#), "takes one region"),
        (at(r#"isolate: { node: "office" }"#), "has no nodes"),
        (at(r#"isolate: { node: "n1", peer: "n1" }"#), "no link to itself"),
        (at(r#"slow_link: { node: "n1" }"#), "expected `latency`, `jitter` or `loss`"),
        (at(r#"slow_disk: { node: "n1", sync: { uniform: ["2s", "1s"] } }"#), "exceeds the upper bound"),
        (
            at(r#"slow_disk: { node: "n1", sync: { lognormal: { median: "0s", p99: "1s" } } }"#),
            "expected at least",
        ),
        (client(""), "need a `region` or a `node`"),
        (client(r#"region: "wset""#), "unknown region `wset`"),
        (client(r#"node: ["n1", "n2"]"#), "attached to one node"),
        (r#"preset: "zookeeper""#.to_owned(), "etcd"),
    ] {
        let error = parse(&fields).unwrap_err();
        assert!(error.contains(expected), "{fields}: {error}");
    }
}
